//! The operations that a Eureka server passes on to its peers, in batches.

use serde::Deserialize;

use super::EurekaDecodeError;
use super::document::{DocumentFormat, InstanceDetail};
use super::instance::{InstanceFields, InstanceInfo, InstanceStatus};
use crate::lenient_json::{JsonScalar, LenientObject, text};

/// An operation of a client of another server.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicatedOperation {
    /// The name of the application in upper case.
    pub app: String,
    /// The instance id.
    pub id: String,
    /// What the client has done. `None` for an unknown operation.
    pub action: Option<ReplicationAction>,
    /// As in [`InstanceInfo::last_dirty`].
    pub last_dirty: Option<u64>,
    /// The status, for a change of it.
    pub status: Option<InstanceStatus>,
    /// The status that an operator has set, if the other server knows one.
    pub overridden_status: Option<InstanceStatus>,
    /// The instance, if it was registered.
    pub instance: Option<InstanceInfo>,
}

/// The kind of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicationAction {
    /// A lease was renewed.
    Heartbeat,
    /// An instance was registered.
    Register,
    /// An instance was removed.
    Cancel,
    /// An operator has set a status.
    StatusUpdate,
    /// An operator has given up this status.
    DeleteStatusOverride,
}

/// The result of one operation.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicationResult {
    /// The status code that the operation would have had on its own.
    pub status: u16,
    /// The instance of this server, if it is newer.
    pub instance: Option<InstanceInfo>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ReplicationBatch {
    replication_list: Vec<OperationFields>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct OperationFields {
    #[serde(default, deserialize_with = "text")]
    app_name: String,
    #[serde(default, deserialize_with = "text")]
    id: String,
    #[serde(default, deserialize_with = "text")]
    action: String,
    last_dirty_timestamp: Option<JsonScalar>,
    #[serde(default, deserialize_with = "text")]
    status: String,
    #[serde(default, deserialize_with = "text")]
    overridden_status: String,
    instance_info: Option<LenientObject<InstanceFields>>,
}

/// Decodes a batch.
///
/// # Errors
/// The body is not a batch.
pub fn decode_replication(bytes: &[u8]) -> Result<Vec<ReplicatedOperation>, EurekaDecodeError> {
    let batch: ReplicationBatch =
        serde_json::from_slice(bytes).map_err(|error| EurekaDecodeError::Json(error.to_string()))?;
    Ok(batch.replication_list.into_iter().map(OperationFields::build).collect())
}

/// Encodes the results, in the order of the operations.
pub fn encode_replication_results(results: &[ReplicationResult]) -> String {
    let mut text = String::from("{\"responseList\":[");
    for (at, result) in results.iter().enumerate() {
        if at > 0 {
            text.push(',');
        }
        text.push_str(&format!("{{\"statusCode\":{}", result.status));
        if let Some(instance) = &result.instance {
            text.push_str(",\"responseEntity\":");
            text.push_str(&DocumentFormat::Json.bare_instance(instance, InstanceDetail::Full));
        }
        text.push('}');
    }
    text.push_str("]}");
    text
}

impl OperationFields {
    fn build(self) -> ReplicatedOperation {
        use ReplicationAction::{Cancel, DeleteStatusOverride, Heartbeat, Register, StatusUpdate};
        let action = match self.action.as_str() {
            "Heartbeat" => Some(Heartbeat),
            "Register" => Some(Register),
            "Cancel" => Some(Cancel),
            "StatusUpdate" => Some(StatusUpdate),
            "DeleteStatusOverride" => Some(DeleteStatusOverride),
            _ => None,
        };
        ReplicatedOperation {
            app: self.app_name.to_uppercase(),
            id: self.id,
            action,
            last_dirty: self.last_dirty_timestamp.and_then(|number| number.integer()),
            status: InstanceStatus::from_name(&self.status),
            overridden_status: InstanceStatus::from_name(&self.overridden_status),
            instance: self.instance_info.and_then(|fields| fields.0.build_registration().ok()),
        }
    }
}
