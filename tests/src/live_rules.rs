//! Changes rules while calls are made at a steady rate: the changes with the providers that they allow,
//! the calls with the providers that replied, and a check of both. The scenario chooses the pace and
//! the registry.

pub mod calls;
pub mod connections;
pub mod edits;
pub mod operator;
pub mod propagation;

pub use calls::{CallRecord, CallStream};
pub use edits::{AllowedProviders, NodeEdit, RuleEdit, RuleNode, edit_cycle};
pub use operator::RuleOperator;
pub use propagation::PropagationCheck;
