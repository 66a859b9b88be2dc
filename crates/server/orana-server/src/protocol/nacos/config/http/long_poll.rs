//! The long poll of clients of Nacos 1.x: the response arrives when one of their configurations has changed.

use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use orana_access::ProtocolKind;
use orana_catalog::{ClientLabel, ConfigClient, ConfigListener, ConfigSubscription};
use orana_member::MemberError;
use orana_wire::nacos::config::NacosConfigKey;
use orana_wire::nacos::long_poll::{read_listening_configs, write_changed_configs};
use tokio::sync::Notify;

use super::{ApiVersion, failure};
use crate::protocol::nacos::config::http_request::ConfigRequest;
use crate::protocol::nacos::config::{ConfigError, config_id_of_key};

/// Maximum number of configurations of one request.
const MAX_CONFIGS: usize = 10_000;
/// The response arrives this much earlier than the client gives up.
const MARGIN: Duration = Duration::from_millis(500);
const MIN_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_TIMEOUT: Duration = Duration::from_secs(120);
const QUORUM_CHECK_INTERVAL: Duration = Duration::from_millis(500);

/// A configuration with the version of the client.
struct PolledConfig {
    key: NacosConfigKey,
    md5: String,
    subscription: ConfigSubscription,
}

/// Wakes the request after a change of one of its configurations.
#[derive(Default)]
struct ChangeSignal {
    wakeup: Notify,
    first_change: OnceLock<Instant>,
}

pub(super) async fn listen(request: ConfigRequest) -> Response {
    let changed = Arc::<ChangeSignal>::default();
    let polled = match subscribe(&request, &changed) {
        Ok(polled) => polled,
        Err(error) => return failure(ApiVersion::V1, &error),
    };
    let client = request.client();
    // The client may have a newer version than this member. `None` if this member cannot tell.
    let confirmed_changes = async || {
        let is_certain = find_changed(&polled, &client).is_empty() || request.catalog().confirm_configs().await;
        is_certain.then(|| find_changed(&polled, &client))
    };
    let Some(timeout) = request.header("Long-Pulling-Timeout") else {
        return handle_short_poll(&confirmed_changes().await.unwrap_or_default());
    };
    let timeout = Duration::from_millis(timeout.parse().unwrap_or_default());
    let timeout = timeout.saturating_sub(MARGIN).clamp(MIN_TIMEOUT, MAX_TIMEOUT);
    let has_changed = async {
        loop {
            match confirmed_changes().await {
                Some(keys) if keys.is_empty() => changed.wakeup.notified().await,
                Some(keys) => return keys,
                None => tokio::time::sleep(QUORUM_CHECK_INTERVAL).await,
            }
        }
    };
    let mut stopping = request.adapter.stopping.clone();
    let first_key = polled.first().map(|polled| &polled.key);
    let shed = request
        .catalog()
        .member()
        .shed((request.caller.origin().address, first_key.cloned()));
    let keys = match request.header("Long-Pulling-Timeout-No-Hangup") {
        Some("true") => confirmed_changes().await.unwrap_or_default(),
        _ => tokio::select! {
            keys = has_changed => keys,
            () = tokio::time::sleep(timeout) => Vec::new(),
            () = shed => return failure(ApiVersion::V1, &MemberError::NoQuorum.into()),
            _ = stopping.wait_for(|stopping| *stopping) => Vec::new(),
        },
    };
    if let Some(changed_at) = changed.first_change.get().filter(|_| !keys.is_empty()) {
        request.adapter.grpc.traffic.record_push(changed_at.elapsed());
    }
    write_changed_configs(keys).into_response()
}

fn subscribe(request: &ConfigRequest, changed: &Arc<ChangeSignal>) -> Result<Vec<PolledConfig>, ConfigError> {
    let text = request.parameters.find(&["Listening-Configs"]).unwrap_or_default();
    let contexts =
        read_listening_configs(text).map_err(|error| ConfigError::Invalid(format!("invalid probeModify: {error}")))?;
    if contexts.is_empty() || contexts.len() > MAX_CONFIGS {
        let message = format!("invalid probeModify: 1 to {MAX_CONFIGS} configurations are allowed");
        return Err(ConfigError::Invalid(message));
    }
    // The request is open only while the client has each present text.
    let listener = Arc::new(ConfigListener {
        protocol: ProtocolKind::Nacos,
        address: (request.caller.origin().address, 0).into(),
        label: ClientLabel::new(
            request.header("Client-AppName").unwrap_or_default(),
            request.header("Client-Version").unwrap_or_default(),
        ),
        is_current: true,
        client: Some(request.client()),
    });
    let budget = request.catalog().member().subscription_budget();
    let share = budget.share(request.caller.origin().address);
    let polled = contexts.into_iter().map(|context| {
        let id = config_id_of_key(&context.key)?;
        let changed = changed.clone();
        let on_change = move || {
            changed.first_change.get_or_init(Instant::now);
            changed.wakeup.notify_one();
        };
        Ok(PolledConfig {
            key: context.key,
            md5: context.md5,
            subscription: request
                .catalog()
                .listen(&request.caller, &share, &id, Some(listener.clone()), on_change)?,
        })
    });
    polled.collect()
}

fn find_changed<'p>(polled: &'p [PolledConfig], client: &ConfigClient) -> Vec<&'p NacosConfigKey> {
    let changed = polled
        .iter()
        .filter(|polled| polled.subscription.md5(client) != polled.md5);
    changed.map(|polled| &polled.key).collect()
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
