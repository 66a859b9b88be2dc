//! Decides for an entry of the registry's list whether a consumer can call it, and with which URL
//! (`DefaultProviderURLMergeProcessor`, `RegistryDirectory.mergeUrl`).

use orana_core::registry::EMPTY_PROTOCOL;
use orana_core::{Connector, ServiceUrl};

use crate::governance::GovernanceRules;

/// Parameters about the threads of the provider, which mean nothing to a consumer. `default.NAME` is
/// removed too.
const PROVIDER_ONLY: [&str; 7] = [
    "threadname",
    "threadpool",
    "corethreads",
    "threads",
    "queues",
    "alive",
    "transporter",
];

/// Parameters that describe the provider. The consumer's value is ignored.
const PROVIDER_WINS: [&str; 5] = ["release", "dubbo", "methods", "timestamp", "dubbo.tag"];

/// Parameters for which the provider's value wins if there is one.
const PROVIDER_WINS_IF_SET: [&str; 3] = ["group", "version", "generic"];

/// Parameters whose values are joined, the provider's first.
const JOINED_VALUES: [&str; 2] = ["reference.filter", "invoker.listener"];

/// Returns the URL with which `consumer` calls `provider`. Method and interface parameters of the
/// consumer win. Identity and start time come from the provider, and `remote.application` is the
/// provider's application. A provider cannot set a `mock` for its consumers.
pub fn merge_urls(provider: &ServiceUrl, consumer: &ServiceUrl) -> ServiceUrl {
    let mut url = provider.edit();
    for name in PROVIDER_ONLY.iter().chain(&["mock"]) {
        // `remove` also removes `default.NAME`. The check avoids work, since most providers have
        // neither.
        if provider.parameter(name).is_some() {
            url = url.remove(name);
        }
    }
    if let Some(application) = provider.parameter("application") {
        url = url.set("remote.application", application);
    }
    for (key, value) in consumer.parameters() {
        let provider_wins =
            PROVIDER_WINS.contains(&key) || (PROVIDER_WINS_IF_SET.contains(&key) && provider.parameter(key).is_some());
        if provider_wins || CONSUMER_ONLY.contains(&key) {
            continue;
        }
        match provider.parameter(key) {
            Some(own) if JOINED_VALUES.contains(&key) && !own.is_empty() => {
                url = url.set(key, format!("{own},{value}"))
            }
            _ => url = url.set(key, value),
        }
    }
    if provider.path().is_none()
        && let Some(interface) = consumer.interface()
    {
        // Providers older than version 1.0 register without a path.
        url = url.path(interface);
    }
    url.build()
}

/// Parameters about the consumer's own registration. In a provider URL they would describe the provider.
const CONSUMER_ONLY: [&str; 3] = ["category", "check", "side"];

/// Returns why `consumer` cannot use a provider URL, or `None` if it can.
pub(crate) fn unusable_reason(
    url: &ServiceUrl,
    consumer: &ServiceUrl,
    connector: &dyn Connector,
) -> Option<&'static str> {
    let Some(protocol) = url.protocol() else {
        return Some("it has no protocol");
    };
    if protocol == EMPTY_PROTOCOL {
        return Some("it is an `empty://` marker in a list with other entries");
    }
    if url.host().is_none() || url.port().is_none() {
        return Some("it has no host or no port");
    }
    let accepted = consumer.parameter("protocol").filter(|accepted| !accepted.is_empty());
    if let Some(accepted) = accepted
        && !accepted.split(',').any(|name| name.trim() == protocol)
    {
        return Some("the consumer accepts only other protocols");
    }
    if !connector.supports(protocol) {
        return Some("its protocol is not supported");
    }
    None
}

/// Returns the URL with which `consumer` calls a provider: both URLs merged, with overrides applied.
/// `mock` is removed, because only the consumer's own URL may set it.
pub(crate) fn merge_for_consumer(
    provider: &ServiceUrl,
    consumer: &ServiceUrl,
    governance: &GovernanceRules,
) -> ServiceUrl {
    let url = governance.configure(merge_urls(provider, consumer));
    match url.parameter("mock") {
        Some(_) => url.edit().remove("mock").build(),
        None => url,
    }
}

/// Returns true if a merged URL is disabled, by its provider or by an override.
pub(crate) fn is_disabled(url: &ServiceUrl) -> bool {
    match url.parameter("disabled") {
        Some(disabled) => disabled == "true",
        None => url.parameter("enabled") == Some("false"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    #[test]
    fn the_consumer_wins_except_for_the_identity_of_the_provider() {
        let provider = url(
            "dubbo://h:1/i?application=shop&timeout=5&threads=9&default.threads=8&mock=return&group=g&methods=a,b&timestamp=7&release=3.3.6",
        );
        let consumer = url(
            "consumer://me/i?application=web&timeout=9&retries=0&group=*&methods=a&timestamp=8&release=2.7&category=consumers&check=false&side=consumer&mock=fail",
        );
        let url = merge_urls(&provider, &consumer);
        let value = |key| url.parameter(key);
        assert_eq!(value("application"), Some("web"));
        assert_eq!(value("remote.application"), Some("shop"));
        assert_eq!(value("timeout"), Some("9"));
        assert_eq!(value("retries"), Some("0"));
        assert_eq!(value("group"), Some("g"));
        assert_eq!(value("methods"), Some("a,b"));
        assert_eq!(value("timestamp"), Some("7"));
        assert_eq!(value("release"), Some("3.3.6"));
        assert_eq!(value("threads").or(value("default.threads")), None);
        assert_eq!(value("category").or(value("check")), None);
        assert_eq!(
            (url.host(), url.port(), url.protocol()),
            (Some("h"), Some(1), Some("dubbo"))
        );
    }

    #[test]
    fn filters_of_both_sides_are_joined_and_a_missing_path_becomes_the_interface() {
        let provider = url("dubbo://h:1?reference.filter=a");
        let consumer = url("consumer://me/org.Shop?reference.filter=b&interface=org.Shop");
        let url = merge_urls(&provider, &consumer);
        assert_eq!(url.parameter("reference.filter"), Some("a,b"));
        assert_eq!(url.path(), Some("org.Shop"));
    }

    #[test]
    fn a_provider_cannot_set_a_mock() {
        let provider = url("dubbo://h:1/i?mock=force:return+null");
        assert_eq!(merge_urls(&provider, &url("consumer://me/i")).parameter("mock"), None);
    }
}
