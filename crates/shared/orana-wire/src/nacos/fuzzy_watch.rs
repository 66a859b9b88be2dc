//! Fuzzy watches of Nacos 3: a client learns which services or configurations with matching names exist.
//!
//! Source: `FuzzyGroupKeyPattern`, `NamingFuzzyWatch*` and `ConfigFuzzyWatch*` of Nacos 3.0.3.

use std::borrow::Cow;

use serde::Serialize;
use serde_json::{Value, json};

/// Maximum number of names that one watch reports, as in Nacos.
pub const MAX_FUZZY_MATCHES: usize = 500;
/// Maximum size of a pattern and of a key. Valid names are shorter.
pub(super) const MAX_KEY_BYTES: usize = 1024;

/// The kind of the watched names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FuzzyTarget {
    /// Services.
    Services,
    /// Configurations.
    Configs,
}

/// `NamingFuzzyWatchRequest` or `ConfigFuzzyWatchRequest`.
#[derive(Clone, Debug, PartialEq)]
pub struct FuzzyWatchRequest {
    /// The watched names.
    pub pattern: FuzzyPattern,
    /// The keys that the client knows already.
    pub known: Vec<String>,
    /// Whether the client waits for the end of the first list.
    pub is_initializing: bool,
    /// Whether the watch ends.
    pub is_cancelled: bool,
}

/// Selects names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FuzzyPattern {
    /// The kind of the names.
    pub target: FuzzyTarget,
    /// `NAMESPACE>>GROUP>>NAME`. Group and name can begin and end with `*`.
    pub text: String,
}

/// A message of the server to a watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FuzzyNotice<K> {
    /// Keys of the first list.
    Initial(Vec<K>),
    /// The first list is complete.
    Initialized,
    /// A name exists now.
    Added(K),
    /// A name no longer exists.
    Removed(K),
}

impl FuzzyPattern {
    /// Namespace, group and name. `None` if the pattern is invalid.
    pub fn parts(&self) -> Option<[&str; 3]> {
        let (namespace, rest) = self
            .text
            .split_once(">>")
            .filter(|_| self.text.len() <= MAX_KEY_BYTES)?;
        let (group, name) = rest.split_once(">>").filter(|_| namespace.trim() == namespace)?;
        Some([if namespace.is_empty() { "public" } else { namespace }, group, name])
    }

    /// The key of a name in the namespace of the pattern. `None` if the name does not match.
    pub fn key(&self, group: &str, name: &str) -> Option<String> {
        let [namespace, groups, names] = self.parts()?;
        (matches(groups, group) && matches(names, name)).then(|| match self.target {
            FuzzyTarget::Services => [namespace, group, name].join("@@"),
            // Valid names contain neither `+` nor `%`, so they need no escapes.
            FuzzyTarget::Configs => [name, group, namespace].join("+"),
        })
    }

    /// The type, the module and the fields of the request that carries a notice.
    pub fn encode<K: Serialize>(&self, notice: &FuzzyNotice<K>) -> (&'static str, &'static str, Value) {
        let ([sync, change, module], [key_field, change_field], [added, removed]) = match self.target {
            FuzzyTarget::Services => (
                [
                    "NamingFuzzyWatchSyncRequest",
                    "NamingFuzzyWatchChangeNotifyRequest",
                    "naming",
                ],
                ["serviceKey", "changedType"],
                ["ADD_SERVICE", "DELETE_SERVICE"],
            ),
            FuzzyTarget::Configs => (
                [
                    "ConfigFuzzyWatchSyncRequest",
                    "ConfigFuzzyWatchChangeNotifyRequest",
                    "config",
                ],
                ["groupKey", "changeType"],
                ["ADD_CONFIG", "DELETE_CONFIG"],
            ),
        };
        let list = |sync_type: &str, keys: &[K]| {
            let contexts: Vec<_> = keys
                .iter()
                .map(|key| json!({key_field: key, "changedType": added}))
                .collect();
            let fields = json!({
                "syncType": sync_type,
                "groupKeyPattern": self.text,
                "contexts": contexts,
                "totalBatch": 1,
                "currentBatch": 1,
            });
            (sync, module, fields)
        };
        // The Java client ignores the removal of a service in a list.
        let single = |key: &K, kind: &str| {
            let fields = json!({"syncType": "FUZZY_WATCH_RESOURCE_CHANGED", key_field: key, change_field: kind});
            (change, module, fields)
        };
        match notice {
            FuzzyNotice::Initial(keys) => list("FUZZY_WATCH_INIT_NOTIFY", keys),
            FuzzyNotice::Initialized => list("FINISH_FUZZY_WATCH_INIT_NOTIFY", &[]),
            FuzzyNotice::Added(key) => single(key, added),
            FuzzyNotice::Removed(key) => single(key, removed),
        }
    }
}

/// The client checks each notice with the same rules, in which a `*` in the middle matches nothing.
fn matches(pattern: &str, name: &str) -> bool {
    let fixed = match pattern.trim_matches('*') {
        inner if inner.contains('*') => Cow::Owned(inner.replace('*', "")),
        inner => Cow::Borrowed(inner),
    };
    match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (true, true) => name.contains(&*fixed),
        (true, false) => name.ends_with(&*fixed),
        (false, true) => name.starts_with(&*fixed),
        (false, false) => pattern == name && !pattern.contains('*'),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_counts_only_at_the_ends() {
        let key = |target, text: &str| {
            FuzzyPattern {
                target,
                text: text.to_owned(),
            }
            .key("G", "shop")
        };
        assert_eq!(key(FuzzyTarget::Configs, ">>G>>shop").as_deref(), Some("shop+G+public"));
        for text in ["n>>*>>*", "n>>G>>sh*", "n>>G*>>*op", "n>>*G>>*ho*"] {
            assert_eq!(
                key(FuzzyTarget::Services, text).as_deref(),
                Some("n@@G@@shop"),
                "{text}"
            );
        }
        for text in [
            "n>>g>>*",
            "n>>G>>s*p",
            "n>>G>>ho*",
            "n>>G>>*ho",
            "n>>G>>sho",
            "n>>*",
            "",
        ] {
            assert_eq!(key(FuzzyTarget::Services, text), None, "{text}");
        }
    }
}
