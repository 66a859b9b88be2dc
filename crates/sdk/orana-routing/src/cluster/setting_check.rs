//! Detects settings without effect in overrides, such as a non-numeric timeout. They are still applied, as
//! in Dubbo, and logged as warnings.

use super::{CLUSTERS, MockAction, MockRule};

/// Keys with integer values, for a service or a method (`say.timeout`).
const INTEGER_KEYS: [&str; 8] = [
    "actives",
    "connections",
    "executes",
    "forks",
    "retries",
    "timeout",
    "warmup",
    "weight",
];

/// Names of the strategy that combines several registries. `cluster` accepts them too.
const REGISTRY_CLUSTERS: [&str; 2] = ["zone-aware", "zoneAware"];

/// Longer values are truncated in messages.
const MAX_SHOWN_CHARS: usize = 100;

/// Returns why `value` has no effect for `key`, or `None` if it is valid or the key is unknown.
pub fn check_setting(key: &str, value: &str) -> Option<String> {
    let value = value.trim();
    // An empty value removes the previous one.
    if value.is_empty() {
        return None;
    }
    let (method, name) = match key.rsplit_once('.') {
        Some((method, name)) => (Some(method), name),
        None => (None, key),
    };
    // The prefix is a method or `default`. Keys such as `dubbo.x.timeout` belong to other programs.
    if method.is_some_and(|method| method.contains('.')) {
        return None;
    }
    if INTEGER_KEYS.contains(&name) && value.parse::<i64>().is_err() {
        return Some(format!(
            "`{key}` is `{}`, which is not an integer; the value has no effect",
            truncate(value)
        ));
    }
    let known =
        |cluster: &str| CLUSTERS.iter().any(|(known, _)| *known == cluster) || REGISTRY_CLUSTERS.contains(&cluster);
    match name {
        "cluster" if matches!(method, None | Some("default")) && !known(value) => {
            let names: Vec<_> = CLUSTERS.iter().map(|(known, _)| *known).collect();
            Some(format!(
                "unknown cluster `{}`; supported: {}",
                truncate(value),
                names.join(", ")
            ))
        }
        "mock" => match MockRule::parse(value) {
            // A class name has a package. A name without dots only works if the program defines a mock
            // with that name.
            MockRule::Force(MockAction::Implementation(Some(named)))
            | MockRule::Fail(MockAction::Implementation(Some(named)))
                if !named.contains('.') =>
            {
                Some(format!(
                    "`{key}` is `{}`, which is neither `return …` nor `throw …`; it only works if the application \
                     defines a mock with this name",
                    truncate(value)
                ))
            }
            _ => None,
        },
        _ => None,
    }
}

/// Truncates a value for a message.
fn truncate(value: &str) -> String {
    match value.char_indices().nth(MAX_SHOWN_CHARS) {
        Some((end, _)) => format!("{}…", value.get(..end).unwrap_or_default()),
        None => value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_without_effect_is_reported() {
        let problem = |key: &str, value: &str| check_setting(key, value).unwrap_or_default();
        assert!(problem("cluster", "nonsense").contains("failover"));
        for (key, value) in [
            ("weight", "heavy"),
            ("say.weight", "1.5"),
            ("default.timeout", "soon"),
            ("mock", "nonsense"),
            ("say.mock", "force:retrun null"),
        ] {
            assert!(problem(key, value).contains(value), "{key}={value}");
        }
    }

    #[test]
    fn a_long_value_is_truncated() {
        assert!(check_setting("weight", &"9".repeat(10_000)).unwrap().len() < 300);
    }

    #[test]
    fn valid_values_and_unknown_keys_are_accepted() {
        for (key, value) in [
            ("cluster", "failfast"),
            ("cluster", "zone-aware"),
            ("registry.cluster", "merge"),
            ("weight", "0"),
            ("weight", ""),
            ("retries", "-1"),
            ("mock", "force:return null"),
            ("mock", "true"),
            ("mock", "fail:com.a.ShopMock"),
            ("color", "loud"),
            ("dubbo.x.timeout", "soon"),
        ] {
            assert_eq!(check_setting(key, value), None, "{key}={value}");
        }
    }
}
