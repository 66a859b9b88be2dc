//! The documents of Eureka's REST interface, and a client-side copy of the registry.
//!
//! The formats are those of Netflix' `LegacyJacksonJson` and `XStreamXml` codecs and of Spring Cloud: a list
//! with one element may be the element itself, a number may be a string, and `$`, `@enabled` and `@class` are
//! keys. A value of an unexpected type counts as absent. An invalid instance is skipped and counted, so that
//! it does not hide the others. HTTP is in `orana-discovery` and `orana-server`.

mod applications;
mod document;
mod fleet;
mod instance;
mod replication;
#[cfg(test)]
mod tests;
mod xml;

pub use applications::{
    Applications, EurekaDecodeError, MAX_INSTANCES, SkippedInstances, decode_application, decode_applications,
    decode_instance, decode_registration,
};
pub use document::{ApplicationsHead, DocumentFormat, InstanceDetail};
pub use fleet::{AppInstanceKey, ApplicationsCache, CachedInstance, InstanceChange, hash_code};
pub use instance::{
    ActionType, DataCenter, InstanceInfo, InstancePort, InstanceStatus, LeaseInfo, MAX_METADATA_ENTRIES,
    MetadataEntries,
};
pub use replication::{
    ReplicatedOperation, ReplicationAction, ReplicationResult, decode_replication, encode_replication_results,
};
