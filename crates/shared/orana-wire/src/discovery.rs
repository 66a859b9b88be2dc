//! The records of Dubbo 3's application-level discovery.
//!
//! ```text
//!   mapping:   interface    ─▶ names of the applications that provide it      (mapping.rs)
//!   instance:  application  ─▶ address, and the revision of its services      (instance.rs)
//!   document:  revision     ─▶ services with their parameters                 (metadata_info.rs)
//! ```
//!
//! A consumer reads all three and obtains the same provider URLs that an interface-level registry lists.

mod instance;
mod mapping;
mod metadata_info;
mod metadata_service;
mod plain_instance;

pub use instance::{
    CuratorInstance, InstanceEndpoint, InstanceError, MetadataServiceAddress, ServiceInstance, StorageType,
};
pub use mapping::ApplicationNames;
pub use metadata_info::{MetadataInfo, MetadataInfoError, NO_SERVICES, ServiceInfo};
pub use metadata_service::{MetadataInfoV2, MetadataRequest, ServiceInfoV2};
pub use plain_instance::{CuratorNode, PayloadKind, tls_port_of_node};

/// Parses a JSON object. For a Rust struct, `serde` would accept an array, too.
fn parse_object<'t, T: serde::Deserialize<'t>>(text: &'t [u8]) -> Result<T, String> {
    if text.trim_ascii_start().first() != Some(&b'{') {
        return Err("expected an object".to_owned());
    }
    serde_json::from_slice(text).map_err(|error| error.to_string())
}
