//! Watches rule documents in a config center. A failed subscription is retried until it succeeds.
//! Does not parse rules.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, BoxStream, SelectAll, StreamExt};
use orana_core::ServiceKey;
use orana_discovery::RegistryErrorKind;
use orana_discovery::config_center::{ConfigCenter, ConfigSubscription, ConfigValue};
use tokio::time::{sleep, timeout};

use super::document_kind::RuleDocumentKind;

/// How long a reference or service waits for a document before it starts without it.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(3);

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The current content of a rule document. It is never unknown.
pub(crate) struct RuleChange {
    pub(crate) kind: RuleDocumentKind,
    pub(crate) key: Arc<str>,
    pub(crate) value: ConfigValue,
}

/// A stream of changed documents. Dropping it ends the subscriptions.
pub(crate) type RuleChangeStream = SelectAll<BoxStream<'static, RuleChange>>;

/// Subscribes to documents of the given kinds. Returns the content that is known already, and a stream of
/// changes.
pub(crate) async fn watch_documents(
    config_center: &ConfigCenter,
    kinds: &[RuleDocumentKind],
    application: &str,
    service: &ServiceKey,
) -> (Vec<RuleChange>, RuleChangeStream) {
    let one = |kind: RuleDocumentKind| async move {
        let key: Arc<str> = kind.key(application, service).into();
        let subscription = timeout(SUBSCRIBE_TIMEOUT, config_center.subscribe(kind.group(), &key)).await;
        match &subscription {
            Ok(Ok(_)) => {}
            Ok(Err(error)) => {
                tracing::warn!(%error, rule = %key, %service, "cannot read a rule document; retrying in the \
                                                               background, the rule is not in effect");
            }
            Err(_) => {
                tracing::warn!(rule = %key, %service, config_center = config_center.address(), "config center is not \
                                                                                                responding; retrying \
                                                                                                in the background, the \
                                                                                                rule is not in effect");
            }
        }
        (kind, key, subscription.ok().and_then(Result::ok))
    };
    let subscriptions = join_all(kinds.iter().map(|kind| one(*kind))).await;
    let (mut now, mut changes) = (Vec::new(), RuleChangeStream::new());
    for (kind, key, subscription) in subscriptions {
        let value = subscription.as_ref().map(ConfigSubscription::current);
        now.extend(value.filter(ConfigValue::is_known).map(|value| RuleChange {
            kind,
            key: Arc::clone(&key),
            value,
        }));
        changes.push(changes_of(config_center.clone(), kind, key, subscription));
    }
    (now, changes)
}

/// Yields each change of a document. Without a `subscription`, subscribes first and then also yields the
/// current content. Ends if the config center has been closed.
fn changes_of(
    config_center: ConfigCenter,
    kind: RuleDocumentKind,
    key: Arc<str>,
    subscription: Option<ConfigSubscription>,
) -> BoxStream<'static, RuleChange> {
    let next = move |subscription: Option<ConfigSubscription>| {
        let (config_center, key) = (config_center.clone(), Arc::clone(&key));
        async move {
            let (mut subscription, current) = match subscription {
                Some(subscription) => (subscription, None),
                None => {
                    let subscription = retry_subscribe(&config_center, kind.group(), &key).await?;
                    let current = Some(subscription.current()).filter(ConfigValue::is_known);
                    (subscription, current)
                }
            };
            let value = match current {
                Some(value) => value,
                None => subscription.changed().await?,
            };
            Some((RuleChange { kind, key, value }, Some(subscription)))
        }
    };
    stream::unfold(subscription, next).boxed()
}

/// Repeats a failed subscription until it succeeds. `None` if the config center has been closed.
async fn retry_subscribe(config_center: &ConfigCenter, group: &str, key: &str) -> Option<ConfigSubscription> {
    loop {
        sleep(RETRY_DELAY).await;
        match config_center.subscribe(group, key).await {
            Ok(subscription) => return Some(subscription),
            Err(error) if error.kind() == RegistryErrorKind::Closed => return None,
            Err(error) => tracing::debug!(%error, rule = %key, "rule document still cannot be read"),
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;
    use orana_discovery::config_center::MemoryConfigCenter;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_failed_document_subscription_is_retried() {
        arrives_after_reconnect("converging", true).await;
    }

    #[tokio::test(start_paused = true)]
    async fn an_unknown_document_is_no_change_until_the_center_answers() {
        arrives_after_reconnect("unknown", false).await;
    }

    async fn arrives_after_reconnect(name: &str, check: bool) {
        let memory = MemoryConfigCenter::named(name);
        memory.disconnect();
        let url = ServiceUrl::parse(&format!("memory://{name}?check={check}&timeout=500")).unwrap();
        let config_center = ConfigCenter::builder(&url).build().unwrap();
        let service = ServiceKey::new("com.a.B", None, None);
        let (now, mut changes) =
            watch_documents(&config_center, &[RuleDocumentKind::ServiceOverrides], "shop", &service).await;
        assert!(now.is_empty() && changes.len() == 1);
        memory.reconnect();
        memory.put("dubbo", "com.a.B::.configurators", "enabled: true").unwrap();
        let change = tokio::time::timeout(Duration::from_secs(10), async {
            loop {
                let change = changes.next().await.unwrap();
                if change.value.text.is_some() {
                    break change;
                }
            }
        });
        assert_eq!(change.await.unwrap().value.text.as_deref(), Some("enabled: true"));
        config_center.close().await;
    }
}
