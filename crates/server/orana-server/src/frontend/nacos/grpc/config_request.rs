//! Answers requests for the configuration service.

use std::sync::Arc;

use orana_wire::nacos::config::{ConfigListenContext, NacosConfigKey};
use orana_wire::nacos::server_response::{ChangedConfigs, NoFields, QueriedConfig, encode_failure, encode_success};
use orana_wire::nacos::{ClientRequest, ConfigPublication, Payload};

use super::push_queue::Push;
use super::request::{FAILURE, OVER_LIMIT, RequestContext};
use crate::frontend::nacos::config::{ConfigAuthor, ConfigChange, ConfigError, ConfigId, ReleaseScope};

/// Maximum number of configurations that one connection listens to. Java clients open another connection
/// after 3,000.
const MAX_LISTENED: usize = 20_000;

const QUERIED: &str = "ConfigQueryResponse";
const LISTENED: &str = "ConfigChangeBatchListenResponse";
const NOT_FOUND: i64 = 300;

/// Returns the request if it belongs to another service.
pub(super) async fn answer(
    context: &RequestContext<'_>,
    request: ClientRequest,
) -> Result<Payload, Box<ClientRequest>> {
    Ok(match request {
        ClientRequest::QueryConfig { key, tag } => query(context, &key, &tag),
        ClientRequest::PublishConfig(publication) => {
            let published = publish(context, *publication).await;
            done("ConfigPublishResponse", published)
        }
        ClientRequest::RemoveConfig { key, tag } => {
            let removed = remove(context, &key, tag).await;
            done("ConfigRemoveResponse", removed)
        }
        ClientRequest::ListenToConfigs { listen: true, contexts } => listen(context, contexts),
        ClientRequest::ListenToConfigs { contexts, .. } => {
            let mut configs = context.connection.configs.lock();
            for listened in contexts {
                if let Ok(id) = ConfigId::from_key(&listened.key) {
                    configs.remove(&id);
                }
            }
            encode_success(LISTENED, ChangedConfigs { changed_configs: &[] })
        }
        other => return Err(Box::new(other)),
    })
}

fn done(kind: &str, result: Result<(), ConfigError>) -> Payload {
    match result {
        Ok(()) => encode_success(kind, NoFields {}),
        Err(error) => failure(kind, &error),
    }
}

fn failure(kind: &str, error: &ConfigError) -> Payload {
    encode_failure(kind, FAILURE, error.grpc_code(), &error.to_string())
}

fn query(context: &RequestContext<'_>, key: &NacosConfigKey, tag: &str) -> Payload {
    let id = match ConfigId::from_key(key) {
        Ok(id) => id,
        Err(error) => return failure(QUERIED, &error),
    };
    let releases = context.frontend.configs.read(&id);
    let release = match tag.trim() {
        "" => releases.select(&context.client),
        tag => releases.tagged(tag),
    };
    let Some((scope, text)) = release else {
        return encode_failure(QUERIED, FAILURE, NOT_FOUND, "config data not exist");
    };
    let attributes = &text.attributes;
    let response = QueriedConfig {
        content: &text.content,
        content_type: if attributes.kind.is_empty() {
            "text"
        } else {
            &attributes.kind
        },
        md5: &text.md5(),
        last_modified: text.modified_at,
        encrypted_data_key: Some(&*attributes.encrypted_data_key).filter(|key| !key.is_empty()),
        is_beta: matches!(scope, ReleaseScope::Beta(_)),
        tag: match scope {
            ReleaseScope::Tag(tag) => Some(tag),
            _ => None,
        },
    };
    encode_success(QUERIED, response)
}

async fn publish(context: &RequestContext<'_>, publication: ConfigPublication) -> Result<(), ConfigError> {
    let id = ConfigId::from_key(&publication.key)?;
    let change = ConfigChange::new(publication, &context.client.address);
    context.frontend.configs.publish(&id, &change).await
}

async fn remove(context: &RequestContext<'_>, key: &NacosConfigKey, tag: String) -> Result<(), ConfigError> {
    let id = ConfigId::from_key(key)?;
    if !tag.trim().is_empty() {
        let scope = ReleaseScope::Tag(tag.trim().to_owned());
        return context.frontend.configs.remove_release(&id, &scope).await;
    }
    let author = ConfigAuthor {
        user: String::new(),
        address: context.client.address.clone(),
    };
    context.frontend.configs.remove(&id, &author).await
}

/// The client hears of each change from now on. The response has the keys whose text it does not have yet.
fn listen(context: &RequestContext<'_>, contexts: Vec<ConfigListenContext>) -> Payload {
    let mut changed = Vec::new();
    for ConfigListenContext { key, md5 } in contexts {
        let id = match ConfigId::from_key(&key) {
            Ok(id) => id,
            Err(error) => return failure(LISTENED, &error),
        };
        let mut configs = context.connection.configs.lock();
        if !configs.contains_key(&id) {
            if configs.len() >= MAX_LISTENED {
                let message = format!("one connection can listen to {MAX_LISTENED} configurations");
                return encode_failure(LISTENED, FAILURE, OVER_LIMIT, &message);
            }
            let (pushes, pushed) = (Arc::downgrade(&context.connection.pushes), key.clone());
            let on_change = move || {
                if let Some(pushes) = pushes.upgrade() {
                    pushes.push(Push::Config(pushed.clone()));
                }
            };
            let subscription = context.frontend.configs.listeners.listen(&id, on_change);
            configs.insert(id.clone(), subscription);
        }
        let current = configs.get(&id).map(|subscription| subscription.md5(&context.client));
        if current.is_some_and(|current| current != md5) {
            changed.push(key);
        }
    }
    encode_success(
        LISTENED,
        ChangedConfigs {
            changed_configs: &changed,
        },
    )
}
