//! Reads the status in the metadata of a plain Curator instance, and skips all other entries.

use orana_core::spring_metadata::is_up;
use serde::Deserialize;

use crate::registry::status::InstanceFacts;

#[derive(Deserialize)]
struct Instance {
    payload: Option<Payload>,
    /// Orana writes the metadata here when its readers expect no payload.
    metadata: Option<Payload>,
}

/// Spring Cloud nests the entries in `metadata`. Other clients put them directly into the payload.
#[derive(Deserialize)]
struct Payload {
    metadata: Option<Metadata>,
    instance_status: Option<String>,
}

#[derive(Deserialize)]
struct Metadata {
    instance_status: Option<String>,
}

/// A payload can be any JSON value. An instance whose payload has another shape asks for calls.
pub(super) fn facts(data: &[u8]) -> InstanceFacts {
    let Some(metadata) = read_metadata(data) else {
        return InstanceFacts::READY;
    };
    InstanceFacts {
        is_enabled: metadata.instance_status.as_deref().is_none_or(is_up),
        ..InstanceFacts::READY
    }
}

fn read_metadata(data: &[u8]) -> Option<Metadata> {
    let instance: Instance = serde_json::from_slice(data).ok()?;
    let payload = instance.payload.or(instance.metadata)?;
    Some(payload.metadata.unwrap_or(Metadata {
        instance_status: payload.instance_status,
    }))
}
