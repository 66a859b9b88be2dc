//! Answers requests for the configuration service.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

use orana_access::ProtocolKind;
use orana_api::instances::PROVISIONAL_HEADER;
use orana_catalog::{Audience, ConfigId, ConfigListener, ListenerSource};
use orana_member::simulation::{Bug, has_bug};
use orana_wire::nacos::config::{ConfigListenContext, NacosConfigKey};
use orana_wire::nacos::server_response::{ChangedConfigs, NoFields, QueriedConfig, encode_failure, encode_success};
use orana_wire::nacos::{ClientRequest, ConfigPublication, Payload};

use super::client_connection::ClientConnection;
use super::request::{FAILURE, OVER_LIMIT, RequestContext};
use super::response::Response;
use crate::config::{
    self, ConfigError, EncodedContent, Publisher, config_id_of_key, find_release, format_of, listened_config,
};

/// Maximum number of configurations that one connection listens to. Java clients open another connection
/// after 3,000.
const MAX_LISTENED: usize = 20_000;

const NOT_FOUND: i64 = 300;

/// Describes a client among the listeners of a configuration.
struct ListeningConnection {
    connection: Weak<ClientConnection>,
    key: Arc<NacosConfigKey>,
    /// Each request of a connection has its own credentials. These are the ones that subscribed.
    account: Option<Arc<str>>,
}

impl ListenerSource for ListeningConnection {
    fn listeners(&self, _: &ConfigId) -> Vec<ConfigListener> {
        let Some(connection) = self.connection.upgrade() else {
            return Vec::new();
        };
        let client = connection.config_client(connection.config_tag.lock().clone());
        let configs = connection.configs.lock();
        let listener = configs.get(&self.key).map(|subscription| ConfigListener {
            protocol: ProtocolKind::Nacos,
            address: connection.peer,
            account: self.account.clone(),
            label: connection.label(),
            is_current: subscription.is_current(&client),
            rejection: None,
            client: Some(client),
        });
        Vec::from_iter(listener)
    }

    fn is_listed_by_adapter(&self) -> bool {
        true
    }
}

/// Returns the request if it belongs to another service.
pub(super) async fn respond(
    context: &RequestContext<'_>,
    request: ClientRequest,
) -> Result<Response, Box<ClientRequest>> {
    let response = match request {
        ClientRequest::QueryConfig { key, tag } => return Ok(query(context, &key, &tag).await),
        // Boxed, so that the futures of cheap reads stay small.
        ClientRequest::PublishConfig(publication) => done(context, Box::pin(publish(context, *publication)).await),
        ClientRequest::RemoveConfig { key, tag } => done(context, Box::pin(remove(context, &key, tag)).await),
        ClientRequest::ListenToConfigs { listen: true, contexts } => listen(context, contexts).await,
        ClientRequest::ListenToConfigs { contexts, .. } => {
            for listened in contexts {
                context.connection.stop_listening(&listened.key);
            }
            encode_success(context.response_kind, ChangedConfigs { changed_configs: &[] })
        }
        other => return Err(Box::new(other)),
    };
    Ok(response.into())
}

fn done(context: &RequestContext<'_>, result: Result<(), ConfigError>) -> Payload {
    let kind = context.response_kind;
    match result {
        Ok(()) => encode_success(kind, NoFields {}),
        Err(_) if has_bug(Bug::UnwrittenConfig) => encode_success(kind, NoFields {}),
        Err(error) => failure(kind, &error),
    }
}

fn failure(kind: &str, error: &ConfigError) -> Payload {
    encode_failure(kind, FAILURE, error.grpc_code(), &error.to_string())
}

async fn query(context: &RequestContext<'_>, key: &NacosConfigKey, tag: &str) -> Response {
    if let Ok(id) = config_id_of_key(key)
        && let Err(error) = context.adapter.catalog.refresh_config(&context.caller, &id).await
    {
        return failure(context.response_kind, &error.into()).into();
    }
    let is_current = match context.adapter.catalog.prepare_config_read().await {
        Ok(is_current) => is_current,
        Err(error) => return failure(context.response_kind, &error.into()).into(),
    };
    let mut response = read_release(context, key, tag);
    // For Orana's SDK. Nacos clients ignore the headers of a response.
    if !is_current
        && let Response::Plain(payload) | Response::Config(payload, _) = &mut response
        && let Some(metadata) = &mut payload.metadata
    {
        metadata.headers.insert(PROVISIONAL_HEADER.to_owned(), true.to_string());
    }
    response
}

fn read_release(context: &RequestContext<'_>, key: &NacosConfigKey, tag: &str) -> Response {
    let read = |id| Ok(context.adapter.catalog.read_config(&context.caller, &id)?);
    let config = match config_id_of_key(key).and_then(read) {
        Ok(config) => config,
        Err(error) => return failure(context.response_kind, &error).into(),
    };
    let release = find_release(&config, &context.config_client(), tag.trim());
    let content = release.map(|release| EncodedContent::of(&context.adapter.catalog, &config, release));
    if let Some(subscription) = context.connection.configs.lock().get_mut(key) {
        subscription.note_md5(content.as_ref().map_or("", EncodedContent::md5));
    }
    let Some((release, content)) = release.zip(content) else {
        return encode_failure(context.response_kind, FAILURE, NOT_FOUND, "config data not exist").into();
    };
    let version = &release.stored.version;
    let response = QueriedConfig {
        content_type: format_of(version),
        md5: content.md5(),
        last_modified: release.stored.modified_at.as_millis(),
        encrypted_data_key: Some(&*version.data_key).filter(|key| !key.is_empty()),
        is_beta: matches!(
            release.audience,
            Some(Audience::Addresses(_) | Audience::Label(_) | Audience::Stage(_))
        ),
        tag: match release.audience {
            Some(Audience::Tag(tag)) => Some(tag),
            _ => None,
        },
    };
    Response::Config(encode_success(context.response_kind, response), content)
}

async fn publish(context: &RequestContext<'_>, publication: ConfigPublication) -> Result<(), ConfigError> {
    let id = config_id_of_key(&publication.key)?;
    config::publish(
        &context.adapter.catalog,
        &context.caller,
        &id,
        publication,
        Publisher::Sdk,
    )
    .await
}

async fn remove(context: &RequestContext<'_>, key: &NacosConfigKey, tag: String) -> Result<(), ConfigError> {
    let id = config_id_of_key(key)?;
    let tag = tag.trim();
    let audience = (!tag.is_empty()).then(|| Audience::Tag(tag.to_owned()));
    config::remove(&context.adapter.catalog, &context.caller, &id, audience).await
}

/// The client hears of each change from now on. The response has the keys whose text it does not have yet.
async fn listen(context: &RequestContext<'_>, contexts: Vec<ConfigListenContext>) -> Payload {
    let connection = context.connection;
    let client = context.config_client();
    connection.config_tag.lock().clone_from(&client.tag);
    let mut changed = Vec::new();
    for ConfigListenContext { key, md5 } in contexts {
        let Some(id) = listened_config(&context.caller, &key) else {
            connection.note_skipped_key(&context.caller, key);
            continue;
        };
        match subscribe(context, &key, &id, &md5) {
            Ok(()) => changed.push(key),
            Err(response) => return *response,
        }
    }
    let differs = |key: &NacosConfigKey| {
        let configs = connection.configs.lock();
        configs.get(key).is_some_and(|one| !one.is_current(&client))
    };
    changed.retain(differs);
    // The client may have a newer version than this member.
    if !changed.is_empty() && !context.adapter.catalog.confirm_current().await {
        connection.has_withheld_changes.store(true, Ordering::Relaxed);
        changed.clear();
    }
    changed.retain(differs);
    let changed_configs = &changed;
    encode_success(context.response_kind, ChangedConfigs { changed_configs })
}

/// Records the checksum that the client has. The error is the response to the whole request.
fn subscribe(context: &RequestContext<'_>, key: &NacosConfigKey, id: &ConfigId, md5: &str) -> Result<(), Box<Payload>> {
    let mut configs = context.connection.configs.lock();
    if !configs.contains_key(key) {
        if configs.len() >= MAX_LISTENED {
            let message = format!("one connection can listen to {MAX_LISTENED} configurations");
            return Err(encode_failure(context.response_kind, FAILURE, OVER_LIMIT, &message).into());
        }
        let connection = Arc::downgrade(context.connection);
        let key = Arc::new(key.clone());
        let source = Arc::new(ListeningConnection {
            connection: connection.clone(),
            key: key.clone(),
            account: context.caller.account_name(),
        });
        let notified_key = key.clone();
        let on_change = move || {
            if let Some(connection) = connection.upgrade() {
                connection.notify_listener(&notified_key);
            }
        };
        let catalog = &context.adapter.catalog;
        let listening = catalog.listen(&context.caller, &context.connection.share, id, source, on_change);
        configs.insert(
            key,
            listening.map_err(|error| failure(context.response_kind, &error.into()))?,
        );
    }
    if let Some(subscription) = configs.get_mut(key) {
        subscription.note_md5(md5);
    }
    Ok(())
}
