//! The JSON documents of the server's HTTP API for instances, which `docs/guides/http.md` describes. The limits of
//! the values are in `orana-server`.

use std::collections::BTreeMap;

use orana_core::Revision;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::{Map, Value};

/// The header of a renewed lease that has the [`HttpMemberList`], with commas.
pub const MEMBERS_HEADER: &str = "orana-members";

/// The response to the renewal of a shared lease has this header while the member keeps changes in its memory only.
pub const PROVISIONAL_HEADER: &str = "orana-provisional";

/// The response to the renewal of a shared lease has the number of its instances in this header.
pub const INSTANCES_HEADER: &str = "orana-instances";

/// Registers an instance, or updates it.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InstanceRequest {
    /// The name of the service, or a directory of a Dubbo registry.
    pub service: String,
    /// The id within the service; the address if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// `HOST:PORT`. Not needed in a directory of a Dubbo registry, where the id contains it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The port on which the instance accepts TLS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_port: Option<u16>,
    /// For the clients of the instance.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub metadata: BTreeMap<String, String>,
    /// Time without a renewal after which the instance is removed, such as `15s`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl: Option<String>,
    /// Share of the traffic; 100 if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub weight: Option<f64>,
    /// The lease of several instances, instead of `ttl`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lease: Option<String>,
    /// Whether the instance exists until it is removed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub persistent: bool,
}

/// Why a request was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InstanceRequestError {
    /// The body is not a JSON object.
    #[error("the body is not a JSON object: {0}")]
    Syntax(String),
    /// A field has a wrong value.
    #[error("`{field}`: {reason}")]
    Field {
        /// The name of the field.
        field: String,
        /// What is wrong, or what was expected.
        reason: String,
    },
}

impl InstanceRequestError {
    /// A field with a wrong value.
    pub fn field(field: impl Into<String>, reason: impl Into<String>) -> InstanceRequestError {
        InstanceRequestError::Field {
            field: field.into(),
            reason: reason.into(),
        }
    }
}

impl InstanceRequest {
    /// Decodes the body of a request. `null` is the same as no field.
    ///
    /// # Errors
    /// [`InstanceRequestError`] with the name of the first wrong field.
    pub fn decode(body: &[u8]) -> Result<InstanceRequest, InstanceRequestError> {
        let mut fields: Map<String, Value> =
            serde_json::from_slice(body).map_err(|error| InstanceRequestError::Syntax(error.to_string()))?;
        fields.retain(|_, value| !value.is_null());
        let request = InstanceRequest {
            service: required(take_text(&mut fields, "service")?, "service")?,
            id: take_text(&mut fields, "id")?,
            address: take_text(&mut fields, "address")?,
            tls_port: take_port(&mut fields, "tls_port")?,
            metadata: take_metadata(&mut fields)?,
            ttl: take_text(&mut fields, "ttl")?,
            weight: match fields.remove("weight") {
                None => None,
                Some(Value::Number(weight)) => weight.as_f64(),
                Some(_) => return Err(InstanceRequestError::field("weight", "expected a number")),
            },
            lease: take_text(&mut fields, "lease")?,
            persistent: match fields.remove("persistent") {
                None => false,
                Some(Value::Bool(persistent)) => persistent,
                Some(_) => return Err(InstanceRequestError::field("persistent", "expected `true` or `false`")),
            },
        };
        match fields.into_iter().next() {
            Some((unknown, _)) => {
                let known =
                    "`service`, `id`, `address`, `tls_port`, `metadata`, `ttl`, `weight`, `lease` and `persistent`";
                let name: String = unknown.chars().take(100).collect();
                Err(InstanceRequestError::field(
                    name,
                    format!("unknown field; the fields are {known}"),
                ))
            }
            None => Ok(request),
        }
    }
}

fn required(value: Option<String>, field: &str) -> Result<String, InstanceRequestError> {
    value.ok_or_else(|| InstanceRequestError::field(field, "missing"))
}

fn take_text(fields: &mut Map<String, Value>, field: &str) -> Result<Option<String>, InstanceRequestError> {
    match fields.remove(field) {
        None => Ok(None),
        Some(Value::String(text)) => Ok(Some(text)),
        Some(_) => Err(InstanceRequestError::field(field, "expected a string")),
    }
}

fn take_port(fields: &mut Map<String, Value>, field: &str) -> Result<Option<u16>, InstanceRequestError> {
    let Some(value) = fields.remove(field) else {
        return Ok(None);
    };
    match value.as_u64().map(u16::try_from) {
        Some(Ok(port @ 1..)) => Ok(Some(port)),
        _ => Err(InstanceRequestError::field(field, "expected a port from 1 to 65535")),
    }
}

fn take_metadata(fields: &mut Map<String, Value>) -> Result<BTreeMap<String, String>, InstanceRequestError> {
    let expected = || InstanceRequestError::field("metadata", "expected an object whose values are strings");
    let metadata = match fields.remove("metadata") {
        None => return Ok(BTreeMap::new()),
        Some(Value::Object(metadata)) => metadata,
        Some(_) => return Err(expected()),
    };
    let texts = metadata.into_iter().map(|(key, value)| match value {
        Value::String(text) => Ok((key, text)),
        _ => Err(expected()),
    });
    texts.collect()
}

/// The response to an [`InstanceRequest`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct RegisteredInstance {
    /// The id of the instance.
    pub id: String,
    /// The path for renewals: a `PUT` without a body. `None` if the instance is persistent.
    pub lease: Option<String>,
    /// Time without a renewal after which the instance is removed. Known unless the lease has several
    /// instances.
    pub ttl: Option<String>,
}

/// Requests a lease for several instances.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct LeaseRequest {
    /// Time without a renewal after which the instances are removed, such as `15s`.
    pub ttl: Option<String>,
}

/// A lease of several instances.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct GrantedLease {
    /// The path for renewals, which also identifies the lease in an [`InstanceRequest`].
    pub lease: String,
    /// Time without a renewal after which the instances are removed.
    pub ttl: String,
}

/// The interfaces of a Dubbo registry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InterfaceList {
    /// The directory of the registry.
    pub root: String,
    /// Their names, sorted.
    pub interfaces: Vec<String>,
}

/// The instances of a service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct InstanceList {
    /// The name of the service.
    pub service: String,
    /// Grows with each change of the list.
    pub revision: Revision,
    /// Whether the service has or had instances.
    pub known: bool,
    /// Only in a delta: the ids that are no longer valid. `instances` then has the new and the changed ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub removed: Option<Vec<String>>,
    /// The instances.
    pub instances: Vec<ListedInstance>,
}

impl InstanceList {
    /// Applies the next event of a stream: a complete list, or a delta.
    pub fn apply(&mut self, mut event: InstanceList) {
        if let Some(mut removed) = event.removed.take() {
            removed.sort_unstable();
            self.instances
                .retain(|instance| removed.binary_search(&instance.id).is_err());
            event.instances.splice(..0, self.instances.drain(..));
        }
        *self = event;
    }
}

/// What a client already has of a topic when it opens a stream of events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(untagged)]
pub enum TopicPosition {
    /// The ID of the topic's last event.
    Received(Revision),
    /// The client has received this version of a config, but keeps its previous one.
    Rejected {
        /// The ID of the topic's last event.
        revision: Revision,
        /// The reason, which viewers can see and which must therefore contain no secret. The server keeps 300 bytes.
        rejected: String,
    },
}

impl TopicPosition {
    /// The ID of the topic's last event.
    pub fn revision(&self) -> Revision {
        match self {
            TopicPosition::Received(revision) | TopicPosition::Rejected { revision, .. } => *revision,
        }
    }
}

/// A configuration, a mapping or the metadata of an application.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct StoredDocument {
    /// The path in the tree, such as `/dubbo/config/dubbo/shop.tag-router`.
    pub path: String,
    /// Differs after each change; -1 if the document does not exist.
    pub version: i32,
    /// `None` if the document does not exist.
    pub text: Option<crate::ContentBytes>,
    /// Only in the events of `POST /v1/events`: no quorum has confirmed this config, so it may be out of date. To get a
    /// confirmed one, open the stream again later with `null` as its revision.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub provisional: bool,
}

/// The members of a cluster that have declared an address for clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct HttpMemberList {
    /// `HOST:PORT` of the HTTP API of each member.
    pub members: Vec<String>,
    /// Changes when the cluster starts over with other data. Ends in `;no-quorum` while the member has lost quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
}

/// An instance in an [`InstanceList`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
pub struct ListedInstance {
    /// Unique among the instances that were registered through the same protocol.
    pub id: String,
    /// `HOST:PORT`.
    pub address: String,
    /// The port on which the instance accepts TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls_port: Option<u16>,
    /// Share of the traffic; 100 is the default.
    #[serde(serialize_with = "serialize_number")]
    pub weight: f64,
    /// Whether clients may call the instance.
    pub healthy: bool,
    /// Whether the client missed heartbeats along with many others, so that self-preservation keeps it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspect: bool,
    /// Whether only members without quorum know it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub provisional: bool,
    /// For the clients of the instance.
    pub metadata: BTreeMap<String, String>,
    /// `http`, `eureka`, `nacos` or `zookeeper`.
    pub registered_through: String,
    /// Time until the instance is removed, unless it is renewed. `None` if it does not expire, or if the
    /// server does not know the time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_in_ms: Option<u64>,
}

/// Without a fraction if it is a whole number.
fn serialize_number<S: Serializer>(number: &f64, serializer: S) -> Result<S::Ok, S::Error> {
    let whole = *number as i64;
    if whole as f64 == *number {
        serializer.serialize_i64(whole)
    } else {
        serializer.serialize_f64(*number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_encoded_and_decoded() {
        let request = InstanceRequest {
            service: "shop".to_owned(),
            id: Some("a1".to_owned()),
            address: Some("10.0.0.5:8080".to_owned()),
            tls_port: Some(8443),
            metadata: BTreeMap::from([("zone".to_owned(), "a".to_owned())]),
            ttl: Some("15s".to_owned()),
            weight: Some(50.0),
            lease: Some("/v1/leases/1".to_owned()),
            persistent: true,
        };
        let body = serde_json::to_vec(&request).unwrap();
        assert_eq!(InstanceRequest::decode(&body), Ok(request));
        let least = InstanceRequest::decode(br#"{"service":"a","address":"b:1","id":null}"#).unwrap();
        assert_eq!((least.id, least.ttl, least.weight), (None, None, None));
    }

    #[test]
    fn errors_name_the_field() {
        let field = |body: &str| match InstanceRequest::decode(body.as_bytes()) {
            Err(InstanceRequestError::Field { field, .. }) => field,
            other => format!("{other:?}"),
        };
        for (body, wrong) in [
            ("{}", "service"),
            (r#"{"service":null}"#, "service"),
            (r#"{"service":["a"]}"#, "service"),
            (r#"{"service":"a","persistent":1}"#, "persistent"),
            (r#"{"service":"a","address":1}"#, "address"),
            (r#"{"service":"a","address":"b:1","id":1}"#, "id"),
            (r#"{"service":"a","address":"b:1","ttl":15}"#, "ttl"),
            (r#"{"service":"a","address":"b:1","weight":"1"}"#, "weight"),
            (r#"{"service":"a","address":"b:1","metadata":[]}"#, "metadata"),
            (r#"{"service":"a","address":"b:1","metadata":{"a":1}}"#, "metadata"),
            (r#"{"service":"a","address":"b:1","wait":1}"#, "wait"),
        ] {
            assert_eq!(field(body), wrong, "{body}");
        }
        for body in ["", "[]", "1", "{", "\u{0}"] {
            let rejected = InstanceRequest::decode(body.as_bytes());
            assert!(matches!(rejected, Err(InstanceRequestError::Syntax(_))), "{body}");
        }
    }
}
