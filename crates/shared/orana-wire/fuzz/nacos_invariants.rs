//! Invariants of decoding Nacos messages: decoding terminates, and a decoded value survives encoding
//! and decoding.
//!
//! The fuzz targets, `tests/wire/corpus.rs` and `tests/wire/nacos_properties.rs` check them.

use std::collections::HashMap;

use orana_core::{ServiceUrl, UrlPool, percent};
use orana_wire::nacos::config::{ConfigChangeBatchListenResponse, ConfigQueryResponse};
use orana_wire::nacos::long_poll::{read_listening_configs, write_changed_configs};
use orana_wire::nacos::naming::{
    BatchInstanceResponse, InstanceResponse, QueryServiceResponse, ServiceListResponse, SubscribeServiceResponse,
};
use orana_wire::nacos::setup::{HealthCheckResponse, ServerCheckResponse};
use orana_wire::nacos::{
    ClientMessage, ClientRequest, ClientRequestError, FormFields, Instance, LoginToken, MAX_INSTANCES, NacosResponse,
    Payload, PushRequest, ServiceName, acknowledge, config_name, decode_response, server_version,
};

/// A message from a server.
pub(crate) fn payload(bytes: &[u8]) {
    let Ok(payload) = Payload::read(bytes) else {
        return;
    };
    assert_eq!(Payload::read(&payload.write()).as_ref(), Ok(&payload));
    if let Ok(Some(pushed)) = PushRequest::read(&payload) {
        let acknowledged = acknowledge(payload.kind(), &pushed.request_id).expect("a request has an answer");
        assert_eq!(PushRequest::read(&acknowledged), Ok(None));
    }
    fn read<A: NacosResponse>(payload: &Payload) {
        let named = Payload::new(A::KIND, payload.body().to_vec(), HashMap::new());
        for payload in [payload, &named] {
            let _ = decode_response::<A>(payload);
        }
    }
    read::<ServerCheckResponse>(&payload);
    read::<HealthCheckResponse>(&payload);
    read::<InstanceResponse>(&payload);
    read::<BatchInstanceResponse>(&payload);
    read::<SubscribeServiceResponse>(&payload);
    read::<QueryServiceResponse>(&payload);
    read::<ServiceListResponse>(&payload);
    read::<ConfigQueryResponse>(&payload);
    read::<ConfigChangeBatchListenResponse>(&payload);
    let _ = ClientMessage::read(&payload);
    // A server reads the same body as each kind of request.
    for kind in REQUESTS {
        let named = Payload::new(kind, payload.body().to_vec(), HashMap::new());
        let read = ClientRequest::read(&named);
        assert!(!matches!(read, Err(ClientRequestError::UnknownKind(_))), "{kind}");
    }
}

const REQUESTS: [&str; 12] = [
    "ConfigQueryRequest",
    "ConfigPublishRequest",
    "ConfigRemoveRequest",
    "ConfigBatchListenRequest",
    "InstanceRequest",
    "PersistentInstanceRequest",
    "BatchInstanceRequest",
    "ServiceQueryRequest",
    "SubscribeServiceRequest",
    "ServiceListRequest",
    "NamingFuzzyWatchRequest",
    "ConfigFuzzyWatchRequest",
];

/// A list of instances, a service name, a registered URL, a form, or an HTTP response.
pub(crate) fn service(bytes: &[u8]) {
    if let Ok(login) = LoginToken::read(bytes) {
        assert!(!login.token.is_empty());
    }
    assert!(server_version(bytes).is_none_or(|version| version.chars().count() <= 33));
    let body = [br#"{"resultCode":200,"serviceInfo":"#, bytes, b"}"].concat();
    let payload = Payload::new("SubscribeServiceResponse", body, HashMap::new());
    let pool = UrlPool::new();
    if let Ok(response) = decode_response::<SubscribeServiceResponse>(&payload)
        && let Some(hosts) = response.service_info.and_then(|info| info.hosts)
    {
        assert!(hosts.instances.len() <= MAX_INSTANCES);
        for url in hosts.instances.iter().filter_map(|instance| instance.url(&pool).ok()) {
            returns(&url, &pool);
        }
    }
    let Ok(text) = std::str::from_utf8(bytes) else {
        return;
    };
    form(text);
    if let Ok(listened) = read_listening_configs(text) {
        let keys = listened.iter().map(|context| &context.key);
        assert_eq!(write_changed_configs(keys).is_empty(), listened.is_empty());
    }
    if let Some(name) = ServiceName::parse(text) {
        // `$` is escaped as `___`, which is ambiguous next to a `_`. The name sent to a server is the
        // same in both readings.
        let name = name.to_string();
        assert_eq!(ServiceName::parse(&name).map(|name| name.to_string()), Some(name));
    }
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "_-.:".contains(letter);
    assert!(config_name(text).chars().all(is_letter));
    if let Ok(url) = ServiceUrl::parse(text) {
        returns(&url, &pool);
    }
}

/// The fields of a form are the same as if each name and value were decoded alone.
fn form(text: &str) {
    let pairs = text.split('&').filter(|pair| !pair.is_empty());
    let pairs = pairs.map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    let decode = |text| percent::decode(text).ok();
    let expected: Option<Vec<_>> = pairs
        .map(|(name, value)| Some((decode(name)?, decode(value)?)))
        .collect();
    let mut fields = FormFields::default();
    match (fields.add(text), expected.filter(|pairs| pairs.len() <= 200)) {
        (Ok(()), Some(pairs)) => {
            for (name, _) in &pairs {
                let first = pairs.iter().find(|(other, _)| other == name);
                assert_eq!(fields.get(name), first.map(|(_, value)| &**value));
            }
        }
        (Err(_), None) => {}
        (added, expected) => panic!("{added:?} for {expected:?}"),
    }
}

/// A registered URL survives the round trip if its text describes it completely.
fn returns(url: &ServiceUrl, pool: &UrlPool) {
    let is_text = ServiceUrl::parse(&url.full_text()).as_ref() == Ok(url);
    let is_registered = url.protocol().is_some_and(|protocol| protocol != "empty");
    if is_text && is_registered {
        let instance = Instance::from_url(url);
        assert_eq!(instance.url(pool).as_ref(), Ok(url), "{instance:?}");
    }
}
