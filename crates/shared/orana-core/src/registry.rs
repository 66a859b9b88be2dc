//! The semantics of a Dubbo registry, in one place for clients, server and HTTP API: the tree of the
//! ZooKeeper registry, the categories, which registered URLs a subscription includes, and the identity of a
//! provider.

mod category;
mod empty_parameter;
mod protocol;
mod provider_id;
mod selector;
mod subscription;
pub mod tree;

pub use category::{Category, category_matches, selected_categories};
pub use empty_parameter::empty_parameter_note;
pub use protocol::{CONSUMER_PROTOCOL, EMPTY_PROTOCOL, RuleProtocol, is_reserved_protocol};
pub use provider_id::ProviderId;
pub use selector::{ServiceSelector, selects_several_groups};

/// The header or attachment in which a member sends its cluster ID over the Nacos, Eureka and Dubbo protocols.
/// An unchanged ID tells the SDK that the registry has kept its data.
pub const CLUSTER_ID_HEADER: &str = "orana-cluster-id";

/// The same for ZooKeeper, which has no headers: `getData` on this path returns the ID. The node is not part of the tree.
pub const CLUSTER_ID_PATH: &str = "/zookeeper/orana-cluster-id";

/// Follows the cluster ID, on every protocol, while the member has lost quorum and its lists may be incomplete.
pub const NO_QUORUM_SUFFIX: &str = ";no-quorum";
