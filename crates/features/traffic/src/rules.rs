//! Reads Dubbo's routing and override rules, and works out what they do to calls.

mod application_routes;
mod caller_effects;
mod clause_origins;
pub mod clauses;
pub mod dry_run;
mod editor;
mod explain;
mod index;
pub mod legacy_rules;
mod masked_input;
mod routed_service;
mod shares;
mod templates;
mod tried_methods;
pub(crate) mod unknown_methods;
mod value;

pub use clause_origins::ServiceClauses;
pub use clauses::PlacedClause;
pub use dry_run::{DRY_RUN_TIME, RuleComparison, RuleEvaluation};
pub use editor::{EditRejection, revert_items, set_field};
pub(crate) use index::RuleCache;
pub use index::{ROUTING_KINDS, RuleIndex, RuleRevisions, StoredRule, governs, rule_subject_of};
pub use masked_input::masked_rules;
pub use routed_service::{
    RoutedConsumer, RoutedProvider, RoutedService, describe_consumer_name, rule_subject, subscriber_name,
    unresponsive_consumers,
};
pub use shares::{RoutedShare, routed_shares};
pub use templates::{RuleTemplatePlan, plan_rule_template};
pub use unknown_methods::warn_of_unknown_methods;
pub use value::RuleValue;
