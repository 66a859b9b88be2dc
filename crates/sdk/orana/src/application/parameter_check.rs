//! Finds the parameters of an address that have no effect. A misspelled scope or credential is an error, because the
//! program would otherwise run in another namespace or without its login, and nothing would say so.

use orana_core::{ServiceUrl, is_secret_name};
use orana_discovery::backend::{BACKENDS, BackendDescription, COMMON_PARAMETERS};
use orana_discovery::config_center::CONFIG_BACKENDS;

/// The parameters that select a scope or a login, each with the names that other clients have for it.
const CRITICAL: [(&str, &[&str]); 5] = [
    (
        "namespace",
        &["ns", "namespaceid", "namespacename", "tenant", "tenantid"],
    ),
    ("group", &["groupname", "groupid"]),
    ("username", &["user", "login"]),
    ("password", &["pass", "passwd", "pwd"]),
    ("ssl-enabled", &["ssl", "tls", "tlsenabled"]),
];

/// What the SDK reads from the address of every registry, besides the parameters that the backends describe.
const OF_EVERY_REGISTRY: [&str; 7] = [
    "application",
    "metadata-report",
    "metadata-type",
    "register-mode",
    "registry",
    "registry-type",
    "use-as-config-center",
];
const OF_EVERY_CONFIG_CENTER: [&str; 7] = [
    "application",
    "check",
    "file-cache",
    "group",
    "retry.period",
    "retry.times",
    "timeout",
];

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Finding {
    Error(String),
    Warning(String),
}

/// The parameters that have an effect in the address of a registry. `None` for a backend that the program has added.
pub(super) fn of_registry(url: &ServiceUrl) -> Option<Vec<&'static str>> {
    let scheme = url
        .parameter("registry")
        .filter(|_| crate::register_mode::is_application_registry(url));
    let scheme = scheme.or(url.protocol())?;
    let entry = BACKENDS.iter().find(|entry| entry.scheme == scheme)?;
    let mut known = names(entry.description);
    known.extend(COMMON_PARAMETERS.iter().map(|parameter| parameter.name));
    known.extend(OF_EVERY_REGISTRY);
    // The same address serves as the config center.
    let center = CONFIG_BACKENDS.iter().filter(|entry| entry.scheme == scheme);
    known.extend(center.flat_map(|entry| names(entry.description)));
    known.retain(|name| (scheme, *name) != ("zookeeper", "namespace"));
    Some(known)
}

/// The same for a config center.
pub(super) fn of_config_center(url: &ServiceUrl) -> Option<Vec<&'static str>> {
    let entry = CONFIG_BACKENDS
        .iter()
        .find(|entry| Some(entry.scheme) == url.protocol())?;
    Some([names(entry.description), OF_EVERY_CONFIG_CENTER.to_vec()].concat())
}

fn names(description: BackendDescription) -> Vec<&'static str> {
    description.parameters.iter().map(|parameter| parameter.name).collect()
}

pub(super) fn findings(url: &ServiceUrl, known: &[&str]) -> Vec<Finding> {
    let scheme = url.protocol().unwrap_or_default();
    // After an unescaped `&` in a secret, its rest looks like a parameter.
    let has_secret = url
        .parameters()
        .any(|(key, _)| is_secret_name(key) && known.contains(&key));
    let unknown = url.parameters().map(|(key, _)| key).filter(|key| !known.contains(key));
    let judge = |key: &str| {
        let meant = CRITICAL
            .iter()
            .find(|(name, aliases)| *name != key && (is_near(key, name) || aliases.contains(&&*normalize(key))));
        let similar = known.iter().find(|name| is_near(key, name));
        match (meant, similar) {
            (Some((name, _)), _) => Finding::Error(format!("unknown parameter `{key}`; did you mean `{name}`?")),
            (_, Some(name)) => Finding::Warning(format!("unknown parameter `{key}`; did you mean `{name}`?")),
            _ if has_secret && !CRITICAL.iter().any(|(name, _)| *name == key) => Finding::Warning(format!(
                "a parameter has no effect with `{scheme}://`; if the password contains `&`, write it percent-encoded as \
                 `USER:PASSWORD@HOST`"
            )),
            _ => Finding::Warning(format!("the parameter `{key}` has no effect with `{scheme}://`")),
        }
    };
    let ignores_path = matches!(scheme, "orana" | "nacos") && url.path().is_some_and(|path| !path.is_empty());
    let of_path =
        ignores_path.then(|| format!("the path has no effect with `{scheme}://`; did you mean `?namespace=`?"));
    unknown.map(judge).chain(of_path.map(Finding::Warning)).collect()
}

/// Ignores case and separators.
fn normalize(name: &str) -> String {
    name.replace(['-', '_', '.'], "").to_ascii_lowercase()
}

fn is_near(given: &str, name: &str) -> bool {
    let max_edits = if name.len() < 8 { 1 } else { 2 };
    strsim::damerau_levenshtein(&normalize(given), &normalize(name)) <= max_edits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_near_miss_of_a_scope_or_credential_is_an_error_and_the_rest_a_warning() {
        for (address, expected) in [
            (
                "orana://h?namespace=staging&check=false&username=a&password=b&client-address=::1",
                "",
            ),
            (
                "nacos://h?namespace=a&group=b&on-empty=keep&register-mode=all&ssl-enabled=true",
                "",
            ),
            ("service-discovery-registry://h?registry=nacos&namespace=a", ""),
            (
                "nacos://h?namspace=staging",
                "Error(\"unknown parameter `namspace`; did you mean `namespace`?",
            ),
            ("nacos://h?Namespace=staging", "Error"),
            ("nacos://h?namespaceId=staging", "Error"),
            ("orana://h?gruop=a", "Error"),
            ("zookeeper://h?user=a", "Error"),
            ("eureka://h?pasword=a", "Error"),
            ("orana://h:1/prod", "Warning(\"the path has no effect"),
            ("orana://h?ssl=true", "Error"),
            (
                "nacos://h?timeuot=5",
                "Warning(\"unknown parameter `timeuot`; did you mean `timeout`?",
            ),
            (
                "zookeeper://h?namespace=staging",
                "Warning(\"the parameter `namespace` has no effect with `zookeeper://`",
            ),
            ("eureka://h?group=a", "Warning(\"the parameter `group` has no effect"),
            ("nacos://h?password=hun&ter2", "Warning(\"a parameter has no effect"),
        ] {
            let url = ServiceUrl::parse(address).unwrap();
            let found = findings(&url, &of_registry(&url).unwrap());
            let found = found.iter().map(|finding| format!("{finding:?}")).collect::<String>();
            assert!(
                found.starts_with(expected) && found.is_empty() == expected.is_empty(),
                "{address}: {found}"
            );
        }
    }
}
