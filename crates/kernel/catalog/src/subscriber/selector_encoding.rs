//! Encodes a subscriber's selector for other members. The parts are sent separately, because the text form of a key is
//! ambiguous if a group contains `/`.

use orana_core::{ServiceKey, ServiceSelector};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

#[derive(Serialize, Deserialize)]
struct SelectorParts {
    interface: String,
    group: Option<String>,
    version: Option<String>,
}

pub(super) fn serialize<S: Serializer>(selector: &Option<ServiceSelector>, serializer: S) -> Result<S::Ok, S::Error> {
    let key = selector.as_ref().map(ServiceSelector::as_key);
    let parts = key.map(|key| SelectorParts {
        interface: key.interface().to_owned(),
        group: key.group().map(str::to_owned),
        version: key.version().map(str::to_owned),
    });
    parts.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<ServiceSelector>, D::Error> {
    let parts = Option::<SelectorParts>::deserialize(deserializer)?;
    let key = parts.map(|parts| ServiceKey::new(&parts.interface, parts.group.as_deref(), parts.version.as_deref()));
    Ok(key.map(ServiceSelector::new))
}
