//! Reads Dubbo's routing and override rules, and works out what they do to calls.

mod caller_effects;
mod clause_origins;
pub(crate) mod clauses;
pub(crate) mod dry_run;
mod editor;
mod explain;
mod index;
pub(crate) mod legacy_rules;
mod routed_service;
mod shares;
mod templates;
mod tried_methods;
pub(crate) mod unknown_methods;
mod value;

pub(crate) use clause_origins::ServiceClauses;
pub(crate) use dry_run::{DRY_RUN_TIME, RuleComparison};
pub(crate) use editor::{revert_items, set_field};
pub(crate) use index::{ROUTING_KINDS, RuleCache, RuleIndex, RuleRevisions, governs, rule_subject_of};
pub(crate) use routed_service::{describe_consumer_name, rule_subject, subscriber_name, unresponsive_consumers};
pub(crate) use shares::{RoutedShare, routed_shares};
pub(crate) use templates::plan_rule_template;
pub(crate) use value::RuleValue;
