//! The semantics of a Dubbo registry, in one place for clients, server and HTTP API: the tree of the
//! ZooKeeper registry, the categories, which registered URLs a subscription includes, and the identity of a
//! provider.

mod category;
mod protocol;
mod provider_id;
mod selector;
mod subscription;
pub mod tree;

pub use category::{Category, category_matches, selected_categories};
pub use protocol::{CONSUMER_PROTOCOL, EMPTY_PROTOCOL, RuleProtocol, is_reserved_protocol};
pub use provider_id::ProviderId;
pub use selector::{ServiceSelector, selects_several_groups};
