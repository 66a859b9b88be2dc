//! The JSON documents with which `orana import` copies live registrations to a server.

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Copies registrations, and removes earlier copies.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct CopyRequest {
    /// The path of the lease that owns the copies, as in [`GrantedLease`](crate::instances::GrantedLease).
    pub lease: String,
    /// Registrations in the other registry.
    pub copies: Vec<RegistrationCopy>,
    /// Earlier copies whose originals exist no longer.
    pub removed: Vec<RegistrationCopy>,
}

/// A registration in another registry, as its clients see it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(tag = "from", deny_unknown_fields)]
pub enum RegistrationCopy {
    /// An ephemeral node.
    #[serde(rename = "zookeeper")]
    ZooKeeper {
        /// Its path.
        path: String,
        /// Its data.
        data: String,
    },
    /// An ephemeral instance.
    #[serde(rename = "nacos")]
    Nacos {
        /// The id of its namespace; empty for `public`.
        namespace: String,
        /// `GROUP@@SERVICE`.
        service: String,
        /// The JSON object in the list of the service.
        instance: Value,
    },
    /// An instance.
    #[serde(rename = "eureka")]
    Eureka {
        /// The body of its registration.
        registration: String,
        /// Its application and its id.
        name: String,
    },
}

impl RegistrationCopy {
    /// Names the registration in messages.
    pub fn name(&self) -> String {
        match self {
            RegistrationCopy::ZooKeeper { path, .. } => path.clone(),
            RegistrationCopy::Eureka { name, .. } => name.clone(),
            RegistrationCopy::Nacos { service, instance, .. } => {
                let ip = instance.get("ip").and_then(Value::as_str).unwrap_or_default();
                let port = instance.get("port").and_then(Value::as_u64).unwrap_or_default();
                format!("{service} at {ip}:{port}")
            }
        }
    }
}

/// The answer to a [`CopyRequest`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct CopyResponse {
    /// The number of copies. Instances that their clients have registered here need none.
    pub copied: usize,
    /// The registrations that were not copied for another reason.
    pub refused: Vec<RefusedCopy>,
}

/// A registration that was not copied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RefusedCopy {
    /// As in [`RegistrationCopy::name`].
    pub name: String,
    /// Why not.
    pub reason: String,
}
