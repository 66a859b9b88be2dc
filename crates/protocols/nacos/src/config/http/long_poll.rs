//! The long poll of clients of Nacos 1.x: the response arrives when one of their configurations has changed.

use std::collections::HashSet;
use std::time::Duration;

use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use orana_access::ProtocolKind;
use orana_catalog::{ClientLabel, ConfigListener};
use orana_member::MemberError;
use orana_transport::http::timeouts::MAX_POLL_WAIT;
use orana_wire::nacos::config::NacosConfigKey;
use orana_wire::nacos::long_poll::{read_listening_configs, write_changed_configs};

use super::{ApiVersion, failure};
use crate::config::http_request::ConfigRequest;
use crate::config::polled_configs::LongPoll;
use crate::config::{ConfigError, config_id_of_key};

/// Maximum number of configurations of one request.
const MAX_CONFIGS: usize = 10_000;
/// The response arrives this much earlier than the client gives up.
const MARGIN: Duration = Duration::from_millis(500);
const MIN_TIMEOUT: Duration = Duration::from_secs(10);
const QUORUM_CHECK_INTERVAL: Duration = Duration::from_millis(500);

pub(super) async fn listen(request: ConfigRequest) -> Response {
    let (poll, held) = match open(&request) {
        Ok(opened) => opened,
        Err(error) => return failure(ApiVersion::V1, &error),
    };
    let client = request.client();
    let timeout = request.header("Long-Pulling-Timeout");
    let timeout = timeout.map(|millis| Duration::from_millis(millis.parse().unwrap_or_default()));
    let must_not_wait = request.header("Long-Pulling-Timeout-No-Hangup") == Some("true");
    let address = request.caller.origin().address;
    let adapter = request.adapter.clone();
    let caller = request.caller.clone();
    // The form with all keys is not needed while the request waits.
    drop(request);
    // The client may have a newer version than this member. `None` if this member cannot tell.
    let confirmed_changes = async || {
        let is_certain = poll.changed_keys(&client).is_empty() || adapter.catalog.confirm_current().await;
        let keys = poll.changed_keys(&client);
        if !is_certain {
            for id in keys
                .iter()
                .filter(|key| held.contains(**key))
                .filter_map(|key| config_id_of_key(key).ok())
            {
                adapter.catalog.note_other_version(&caller, &id);
            }
        }
        is_certain.then_some(keys)
    };
    let Some(timeout) = timeout else {
        return handle_short_poll(&confirmed_changes().await.unwrap_or_default());
    };
    if must_not_wait {
        return write_changed_configs(confirmed_changes().await.unwrap_or_default()).into_response();
    }
    let mut changes = poll.changes();
    let mut changed_at = None;
    let has_changed = async {
        loop {
            match confirmed_changes().await {
                Some(keys) if keys.is_empty() => {
                    // The sender lives as long as the poll.
                    let _ = changes.changed().await;
                    changed_at = *changes.borrow_and_update();
                }
                Some(keys) => return keys,
                None => tokio::time::sleep(QUORUM_CHECK_INTERVAL).await,
            }
        }
    };
    let mut stopping = adapter.stopping.clone();
    let shed = adapter.catalog.member().shed((address, poll.first_key().cloned()));
    let keys = tokio::select! {
        keys = has_changed => keys,
        () = tokio::time::sleep(timeout.saturating_sub(MARGIN).clamp(MIN_TIMEOUT, MAX_POLL_WAIT)) => Vec::new(),
        () = shed => return failure(ApiVersion::V1, &MemberError::NoQuorum.into()),
        _ = stopping.wait_for(|stopping| *stopping) => Vec::new(),
    };
    if let Some(changed_at) = changed_at.filter(|_| !keys.is_empty()) {
        adapter.grpc.traffic.record_push(changed_at.elapsed());
    }
    write_changed_configs(keys).into_response()
}

/// Also returns the keys of which the client has a version, if this member has no quorum.
fn open(request: &ConfigRequest) -> Result<(LongPoll, HashSet<NacosConfigKey>), ConfigError> {
    let text = request.parameters.find(&["Listening-Configs"]).unwrap_or_default();
    let contexts =
        read_listening_configs(text).map_err(|error| ConfigError::Invalid(format!("invalid probeModify: {error}")))?;
    if contexts.is_empty() || contexts.len() > MAX_CONFIGS {
        let message = format!("invalid probeModify: 1 to {MAX_CONFIGS} configurations are allowed");
        return Err(ConfigError::Invalid(message));
    }
    // The request is open only while the client has each present text.
    let listener = ConfigListener {
        protocol: ProtocolKind::Nacos,
        address: (request.caller.origin().address, 0).into(),
        account: request.caller.account_name(),
        label: ClientLabel::new(
            request.header("Client-AppName").unwrap_or_default(),
            request.header("Client-Version").unwrap_or_default(),
        ),
        is_current: true,
        rejection: None,
        client: Some(request.client()),
    };
    let polls = &request.adapter.long_polls;
    let mut held = HashSet::new();
    if !request.catalog().member().has_quorum() {
        held.extend(
            contexts
                .iter()
                .filter(|context| !context.md5.is_empty())
                .map(|context| context.key.clone()),
        );
    }
    Ok((
        polls.open(request.catalog(), &request.caller, contexts, listener)?,
        held,
    ))
}

/// Clients that do not wait find the keys in the headers.
fn handle_short_poll(keys: &[&NacosConfigKey]) -> Response {
    let old: String = keys
        .iter()
        .map(|key| format!("{}:{};", key.data_id, key.group))
        .collect();
    let new = write_changed_configs(keys.iter().copied());
    let mut response = StatusCode::OK.into_response();
    for (name, value) in [("probe-modify-response", old), ("probe-modify-response-new", new)] {
        if let Ok(value) = HeaderValue::from_str(&value) {
            response.headers_mut().insert(HeaderName::from_static(name), value);
        }
    }
    response
}
