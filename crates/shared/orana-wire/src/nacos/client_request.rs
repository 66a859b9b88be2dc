//! Requests of clients, as a server reads them.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::{Deserializer, IgnoredAny};

use super::config::{ConfigListenContext, NacosConfigKey};
use super::fuzzy_watch::{FuzzyPattern, FuzzyTarget, FuzzyWatchRequest, MAX_FUZZY_MATCHES, MAX_KEY_BYTES};
use super::instance::{Instance, NacosInstanceFields};
use super::naming::{NacosServiceKey, RegisterOp};
use super::payload::Payload;
use super::response::truncate;
use super::{MAX_INSTANCES, MAX_NAMES};
use crate::lenient_json::{JsonScalar, LenientObject, bounded_list, flag, integer, text};

/// Maximum number of labels and of attributes that are read.
const MAX_ENTRIES: usize = 256;

/// A request that is answered at once.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientRequest {
    /// `ServerCheckRequest`, the only one before the connection is set up.
    ServerCheck,
    /// `HealthCheckRequest`.
    HealthCheck,
    /// `ConfigQueryRequest`.
    QueryConfig {
        /// The configuration.
        key: NacosConfigKey,
        /// The release for clients with this tag; empty for none.
        tag: String,
    },
    /// `ConfigPublishRequest`.
    PublishConfig(Box<ConfigPublication>),
    /// `ConfigRemoveRequest`.
    RemoveConfig {
        /// The configuration.
        key: NacosConfigKey,
        /// Only the release for clients with this tag; empty for the whole configuration.
        tag: String,
    },
    /// `ConfigBatchListenRequest`.
    ListenToConfigs {
        /// False if the client stops listening.
        listen: bool,
        /// The configurations with the client's versions.
        contexts: Vec<ConfigListenContext>,
    },
    /// `InstanceRequest`, `PersistentInstanceRequest` and `BatchInstanceRequest`.
    ChangeInstances {
        /// The service.
        service: NacosServiceKey,
        /// The operation.
        operation: RegisterOp,
        /// The instances; one unless this is a batch.
        instances: Vec<Instance>,
        /// Whether they outlive the connection.
        is_persistent: bool,
    },
    /// `ServiceQueryRequest`.
    QueryService {
        /// The service.
        service: NacosServiceKey,
        /// The wanted clusters, separated by commas; empty for all.
        clusters: String,
        /// Whether to leave out the others.
        healthy_only: bool,
    },
    /// `SubscribeServiceRequest`.
    SubscribeService {
        /// The service.
        service: NacosServiceKey,
        /// The wanted clusters, separated by commas; empty for all.
        clusters: String,
        /// False if the subscription ends.
        subscribe: bool,
    },
    /// `ServiceListRequest`.
    ListServices {
        /// Namespace and group.
        service: NacosServiceKey,
        /// From 1 on. Some clients start with 0.
        page: i64,
        /// Names per page.
        size: i64,
    },
    /// `NamingFuzzyWatchRequest` and `ConfigFuzzyWatchRequest`.
    FuzzyWatch(FuzzyWatchRequest),
}

/// What the class of a request tells before its body is read.
pub struct RequestClass {
    name: &'static str,
    /// The class of the response. A refusal must have it too: on an `ErrorResponse`, the Java client throws in
    /// `RpcClient.request`, before the code that logs in again, and then reconnects.
    pub response: &'static str,
    /// What the request makes a server do.
    pub work: RequestWork,
    convert: fn(RequestBody) -> Result<ClientRequest, ClientRequestError>,
}

/// The kinds of work that requests cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestWork {
    /// Reads or subscribes to what the request names.
    Lookup,
    /// Reads the names of all services or configs.
    Search,
    /// Changes an instance or a config.
    Write,
}

/// A configuration to publish.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConfigPublication {
    /// Where.
    pub key: NacosConfigKey,
    /// The new text.
    pub content: String,
    /// The checksum of the text that it replaces; `None` for any.
    pub replaced_md5: Option<String>,
    /// Everything else, by the names of the HTTP parameters: `type`, `desc`, `betaIps`, ….
    pub attributes: BTreeMap<String, String>,
}

/// Why a request cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClientRequestError {
    /// The type of the request, or its operation, is not known.
    #[error("{0} RequestHandler Not Found")]
    UnknownKind(String),
    /// The body is not valid.
    #[error("{0}")]
    Invalid(String),
}

/// A message on the stream of a client.
#[derive(Clone, Debug, PartialEq)]
pub enum ClientMessage {
    /// `ConnectionSetupRequest`, the first message.
    Setup(ConnectionSetup),
    /// The response to a request of the server.
    Acknowledgement {
        /// The id of the server's request.
        request_id: String,
        /// Whether the client has processed it.
        is_success: bool,
    },
    /// Any other type.
    Other,
}

/// What a client tells about itself.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ConnectionSetup {
    /// Name and version.
    #[serde(deserialize_with = "text")]
    pub client_version: String,
    /// The namespace.
    #[serde(deserialize_with = "text")]
    pub tenant: String,
    /// Labels such as `module`.
    #[serde(deserialize_with = "texts")]
    pub labels: BTreeMap<String, String>,
    /// Whether the client waits for a `SetupAckRequest`.
    #[serde(rename = "abilityTable", deserialize_with = "is_present")]
    pub expects_abilities: bool,
}

/// The fields of all requests.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct RequestBody {
    // Configurations.
    #[serde(deserialize_with = "text")]
    data_id: String,
    #[serde(deserialize_with = "text")]
    group: String,
    #[serde(deserialize_with = "text")]
    tenant: String,
    #[serde(deserialize_with = "text")]
    tag: String,
    #[serde(deserialize_with = "text")]
    content: String,
    #[serde(deserialize_with = "text")]
    cas_md5: String,
    #[serde(deserialize_with = "texts")]
    addition_map: BTreeMap<String, String>,
    #[serde(deserialize_with = "flag_or_true")]
    listen: Option<bool>,
    #[serde(deserialize_with = "contexts")]
    config_listen_contexts: Vec<ConfigListenContext>,
    // Services.
    #[serde(deserialize_with = "text")]
    namespace: String,
    #[serde(deserialize_with = "text")]
    service_name: String,
    #[serde(deserialize_with = "text")]
    group_name: String,
    #[serde(rename = "type", deserialize_with = "text")]
    operation: String,
    instance: Option<LenientObject<NacosInstanceFields>>,
    /// `None` for an item without a valid address.
    #[serde(deserialize_with = "instances")]
    instances: Vec<Option<Instance>>,
    #[serde(deserialize_with = "text")]
    cluster: String,
    #[serde(deserialize_with = "text")]
    clusters: String,
    #[serde(deserialize_with = "flag")]
    healthy_only: bool,
    #[serde(deserialize_with = "flag")]
    subscribe: bool,
    #[serde(deserialize_with = "integer")]
    page_no: i64,
    #[serde(deserialize_with = "integer")]
    page_size: i64,
    // Fuzzy watches.
    #[serde(deserialize_with = "text")]
    group_key_pattern: String,
    #[serde(deserialize_with = "keys")]
    received_group_keys: Vec<String>,
    #[serde(deserialize_with = "text")]
    watch_type: String,
    #[serde(deserialize_with = "flag")]
    initializing: bool,
}

impl ClientRequest {
    /// Decodes a request.
    ///
    /// # Errors
    /// The type is unknown, or the body is not JSON or lacks a required part.
    pub fn read(payload: &Payload) -> Result<ClientRequest, ClientRequestError> {
        let class = match payload.kind() {
            "ServerCheckRequest" => return Ok(ClientRequest::ServerCheck),
            "HealthCheckRequest" => return Ok(ClientRequest::HealthCheck),
            kind => RequestClass::named(kind).ok_or_else(|| ClientRequestError::UnknownKind(truncate(kind, 64)))?,
        };
        (class.convert)(read_body(payload).map_err(ClientRequestError::Invalid)?)
    }
}

impl RequestClass {
    /// The class with the name [`Payload::kind`]. `None` for an unknown one, and for the checks of server and connection.
    pub fn named(kind: &str) -> Option<&'static RequestClass> {
        CLASSES.iter().find(|class| class.name == kind)
    }
}

static CLASSES: [RequestClass; 12] = [
    RequestClass {
        name: "ConfigQueryRequest",
        response: "ConfigQueryResponse",
        work: RequestWork::Lookup,
        convert: |body| {
            let (key, tag) = body.config();
            Ok(ClientRequest::QueryConfig { key, tag })
        },
    },
    RequestClass {
        name: "ConfigPublishRequest",
        response: "ConfigPublishResponse",
        work: RequestWork::Write,
        convert: |mut body| {
            Ok(ClientRequest::PublishConfig(Box::new(ConfigPublication {
                content: std::mem::take(&mut body.content),
                replaced_md5: Some(std::mem::take(&mut body.cas_md5)).filter(|md5| !md5.trim().is_empty()),
                attributes: std::mem::take(&mut body.addition_map),
                key: body.config().0,
            })))
        },
    },
    RequestClass {
        name: "ConfigRemoveRequest",
        response: "ConfigRemoveResponse",
        work: RequestWork::Write,
        convert: |body| {
            let (key, tag) = body.config();
            Ok(ClientRequest::RemoveConfig { key, tag })
        },
    },
    RequestClass {
        name: "ConfigBatchListenRequest",
        response: "ConfigChangeBatchListenResponse",
        work: RequestWork::Lookup,
        convert: |body| {
            Ok(ClientRequest::ListenToConfigs {
                listen: body.listen.unwrap_or(true),
                contexts: body.config_listen_contexts,
            })
        },
    },
    RequestClass {
        name: "InstanceRequest",
        response: "InstanceResponse",
        work: RequestWork::Write,
        convert: |body| body.change_instance(false),
    },
    RequestClass {
        name: "PersistentInstanceRequest",
        response: "InstanceResponse",
        work: RequestWork::Write,
        convert: |body| body.change_instance(true),
    },
    RequestClass {
        name: "BatchInstanceRequest",
        response: "BatchInstanceResponse",
        work: RequestWork::Write,
        convert: |mut body| {
            if body.operation != "batchRegisterInstance" {
                return Err(body.unknown_operation());
            }
            // A batch replaces the previous one, so skipping an invalid instance would silently deregister it.
            let instances: Option<_> = body.instances.drain(..).collect();
            Ok(ClientRequest::ChangeInstances {
                operation: RegisterOp::BatchRegisterInstance,
                instances: instances.ok_or_else(missing_address)?,
                is_persistent: false,
                service: body.service(),
            })
        },
    },
    RequestClass {
        name: "ServiceQueryRequest",
        response: "QueryServiceResponse",
        work: RequestWork::Lookup,
        convert: |mut body| {
            Ok(ClientRequest::QueryService {
                clusters: std::mem::take(&mut body.cluster),
                healthy_only: body.healthy_only,
                service: body.service(),
            })
        },
    },
    RequestClass {
        name: "SubscribeServiceRequest",
        response: "SubscribeServiceResponse",
        work: RequestWork::Lookup,
        convert: |mut body| {
            Ok(ClientRequest::SubscribeService {
                clusters: std::mem::take(&mut body.clusters),
                subscribe: body.subscribe,
                service: body.service(),
            })
        },
    },
    RequestClass {
        name: "ServiceListRequest",
        response: "ServiceListResponse",
        work: RequestWork::Search,
        convert: |body| {
            Ok(ClientRequest::ListServices {
                page: body.page_no,
                size: body.page_size,
                service: body.service(),
            })
        },
    },
    RequestClass {
        name: "NamingFuzzyWatchRequest",
        response: "NamingFuzzyWatchResponse",
        work: RequestWork::Search,
        convert: |body| Ok(body.fuzzy_watch(FuzzyTarget::Services)),
    },
    RequestClass {
        name: "ConfigFuzzyWatchRequest",
        response: "ConfigFuzzyWatchResponse",
        work: RequestWork::Search,
        convert: |body| Ok(body.fuzzy_watch(FuzzyTarget::Configs)),
    },
];

fn missing_address() -> ClientRequestError {
    ClientRequestError::Invalid("an instance needs an `ip`, and a `port` from 0 to 65535".to_owned())
}

impl RequestBody {
    fn config(self) -> (NacosConfigKey, String) {
        let key = NacosConfigKey {
            data_id: self.data_id,
            group: self.group,
            tenant: self.tenant,
        };
        (key, self.tag)
    }

    fn service(self) -> NacosServiceKey {
        NacosServiceKey {
            namespace: self.namespace,
            service_name: self.service_name,
            group_name: self.group_name,
        }
    }

    fn change_instance(mut self, is_persistent: bool) -> Result<ClientRequest, ClientRequestError> {
        let operation = match &*self.operation {
            "registerInstance" => RegisterOp::RegisterInstance,
            "deregisterInstance" => RegisterOp::DeregisterInstance,
            _ => return Err(self.unknown_operation()),
        };
        let instance = self.instance.take().and_then(NacosInstanceFields::into_instance);
        let instance = instance.ok_or_else(missing_address)?;
        Ok(ClientRequest::ChangeInstances {
            operation,
            instances: vec![instance],
            is_persistent,
            service: self.service(),
        })
    }

    fn fuzzy_watch(self, target: FuzzyTarget) -> ClientRequest {
        let text = self.group_key_pattern;
        ClientRequest::FuzzyWatch(FuzzyWatchRequest {
            pattern: FuzzyPattern { target, text },
            known: self.received_group_keys,
            is_initializing: self.initializing,
            is_cancelled: self.watch_type == "CANCEL_WATCH",
        })
    }

    fn unknown_operation(&self) -> ClientRequestError {
        ClientRequestError::Invalid(format!("Unsupported request type {}", truncate(&self.operation, 64)))
    }
}

impl ClientMessage {
    /// Decodes a message on the stream.
    ///
    /// # Errors
    /// The body is not JSON.
    pub fn read(payload: &Payload) -> Result<ClientMessage, String> {
        #[derive(Default, Deserialize)]
        #[serde(rename_all = "camelCase", default)]
        struct Acknowledgement {
            #[serde(deserialize_with = "text")]
            request_id: String,
            #[serde(deserialize_with = "integer")]
            result_code: i64,
        }
        let kind = payload.kind();
        if kind == "ConnectionSetupRequest" {
            return read_body(payload).map(ClientMessage::Setup);
        }
        if !kind.ends_with("Response") {
            return Ok(ClientMessage::Other);
        }
        let Acknowledgement {
            request_id,
            result_code,
        } = read_body(payload)?;
        Ok(ClientMessage::Acknowledgement {
            request_id,
            // Some clients leave it out.
            is_success: matches!(result_code, 0 | 200),
        })
    }
}

fn read_body<T: Default + serde::de::DeserializeOwned>(payload: &Payload) -> Result<T, String> {
    match payload.body() {
        [] => Ok(T::default()),
        body => serde_json::from_slice(body)
            .map_err(|error| format!("cannot decode the body of {}: {error}", truncate(payload.kind(), 64))),
    }
}

fn is_present<'de, D: Deserializer<'de>>(from: D) -> Result<bool, D::Error> {
    Ok(Option::<IgnoredAny>::deserialize(from)?.is_some())
}

fn flag_or_true<'de, D: Deserializer<'de>>(from: D) -> Result<Option<bool>, D::Error> {
    Ok(JsonScalar::deserialize(from)?.flag())
}

fn texts<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, String>, D::Error> {
    let entries = Option::<BTreeMap<String, JsonScalar>>::deserialize(from)?.unwrap_or_default();
    let texts = entries.into_iter().take(MAX_ENTRIES);
    Ok(texts
        .filter_map(|(name, value)| Some((name, value.into_text()?)))
        .collect())
}

fn contexts<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<ConfigListenContext>, D::Error> {
    let list = bounded_list(from, MAX_NAMES, Some)?;
    Ok(list.items.unwrap_or_default())
}

fn keys<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<String>, D::Error> {
    let key = |key: JsonScalar| key.into_text().filter(|key| key.len() <= MAX_KEY_BYTES);
    Ok(bounded_list(from, MAX_FUZZY_MATCHES, key)?.items.unwrap_or_default())
}

fn instances<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Option<Instance>>, D::Error> {
    let list = bounded_list(from, MAX_INSTANCES, |fields| {
        Some(NacosInstanceFields::into_instance(fields))
    })?;
    Ok(list.items.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::super::config::{ConfigBatchListenRequest, ConfigPublishRequest};
    use super::super::naming::{InstanceRequest, SubscribeServiceRequest};
    use super::super::setup::{ConnectionPurpose, ConnectionSetupRequest};
    use super::super::{acknowledge, encode_request};
    use super::*;

    fn read(kind: &str, json: &str) -> Result<ClientRequest, ClientRequestError> {
        ClientRequest::read(&Payload::new(kind, json.to_owned(), HashMap::new()))
    }

    fn service() -> NacosServiceKey {
        NacosServiceKey {
            namespace: "public".into(),
            service_name: "shop".into(),
            group_name: "DEFAULT_GROUP".into(),
        }
    }

    #[test]
    fn the_requests_of_our_client_are_read_as_they_were_written() {
        let key = NacosConfigKey {
            data_id: "d".into(),
            group: "g".into(),
            tenant: String::new(),
        };
        let publish = ConfigPublishRequest::new(key.clone(), "text").replacing("0");
        let publish = encode_request(&publish, HashMap::new()).unwrap();
        let expected = ConfigPublication {
            key: key.clone(),
            content: "text".into(),
            replaced_md5: Some("0".into()),
            attributes: BTreeMap::new(),
        };
        assert_eq!(
            ClientRequest::read(&publish),
            Ok(ClientRequest::PublishConfig(Box::new(expected)))
        );

        let contexts = vec![ConfigListenContext { key, md5: "1".into() }];
        let listen = encode_request(&ConfigBatchListenRequest::new(false, contexts.clone()), HashMap::new()).unwrap();
        let expected = ClientRequest::ListenToConfigs {
            listen: false,
            contexts,
        };
        assert_eq!(ClientRequest::read(&listen), Ok(expected));

        let instance = Instance::new("10.0.0.1", 8080, BTreeMap::from([("zone".to_owned(), "a".to_owned())]));
        let register = InstanceRequest::new(service(), RegisterOp::RegisterInstance, instance.clone());
        let expected = ClientRequest::ChangeInstances {
            service: service(),
            operation: RegisterOp::RegisterInstance,
            instances: vec![instance],
            is_persistent: false,
        };
        let register = encode_request(&register, HashMap::new()).unwrap();
        assert_eq!(ClientRequest::read(&register), Ok(expected));

        let subscribe = SubscribeServiceRequest::new(service(), true, "a,b".into());
        let subscribe = encode_request(&subscribe, HashMap::new()).unwrap();
        let expected = ClientRequest::SubscribeService {
            service: service(),
            clusters: "a,b".into(),
            subscribe: true,
        };
        assert_eq!(ClientRequest::read(&subscribe), Ok(expected));
    }

    #[test]
    fn the_messages_of_our_client_are_read_as_they_were_written() {
        let setup = ConnectionSetupRequest::new(ConnectionPurpose::Naming, "ns");
        let body = serde_json::to_vec(&setup).unwrap();
        let payload = Payload::new(ConnectionSetupRequest::KIND, body, HashMap::new());
        let Ok(ClientMessage::Setup(setup)) = ClientMessage::read(&payload) else {
            panic!("{payload:?}")
        };
        assert_eq!((&*setup.tenant, setup.expects_abilities), ("ns", true));
        assert_eq!(setup.labels.get("module").map(String::as_str), Some("naming"));
        let acknowledged = acknowledge("ClientDetectionRequest", "7").unwrap();
        let expected = ClientMessage::Acknowledgement {
            request_id: "7".into(),
            is_success: true,
        };
        assert_eq!(ClientMessage::read(&acknowledged), Ok(expected));
    }

    #[test]
    fn fields_may_be_absent_null_or_of_another_type() {
        for json in [
            "",
            "{}",
            r#"{"dataId":null,"group":7,"additionMap":null,"configListenContexts":{},"instance":[],"listen":"x"}"#,
        ] {
            assert!(read("ConfigQueryRequest", json).is_ok(), "{json}");
            assert!(read("ConfigBatchListenRequest", json).is_ok(), "{json}");
            assert!(read("ServiceListRequest", json).is_ok(), "{json}");
            assert!(
                matches!(read("InstanceRequest", json), Err(ClientRequestError::Invalid(_))),
                "{json}"
            );
        }
        let instance = r#"{"type":"registerInstance","instance":{"ip":"a"}}"#;
        assert!(read("InstanceRequest", instance).is_err(), "there is no port");
        assert_eq!(
            read("LockOperationRequest", "{}"),
            Err(ClientRequestError::UnknownKind("LockOperationRequest".into()))
        );
        let old_setup = Payload::new("ConnectionSetupRequest", r#"{"abilities":{}}"#, HashMap::new());
        assert!(matches!(ClientMessage::read(&old_setup), Ok(ClientMessage::Setup(setup)) if !setup.expects_abilities));
    }
}
