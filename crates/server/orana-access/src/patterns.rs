//! Binds an account to namespaces, groups, services and paths. Every protocol maps its names to a namespace
//! and a path of the tree, so one check serves all of them.

use orana_core::percent;
use serde::{Deserialize, Serialize};

const MAX_PATTERNS: usize = 100;
const MAX_PATTERN_BYTES: usize = 256;
const DEFAULT_GROUP: &str = "DEFAULT_GROUP";

/// Patterns of the form `KIND:TEXT`, with the wildcards `*` and `?`. Without any, everything is allowed.
///
/// A place is allowed if it matches a `path`, or one pattern of each other kind that is present. A
/// `namespace` also limits the paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessPatterns(Vec<String>);

/// Compares without regard to the case of ASCII letters, because Eureka has names in capitals.
pub fn matches_wildcards(pattern: &str, text: &str) -> bool {
    matches_with(pattern, text, |one, other| one.eq_ignore_ascii_case(&other))
}

fn matches_with(pattern: &str, text: &str, is_equal: fn(char, char) -> bool) -> bool {
    let (mut pattern, mut text, mut last_star) = (pattern.chars(), text.chars(), None);
    loop {
        let before = text.clone();
        match (pattern.next(), text.next(), &mut last_star) {
            (None, None, _) => return true,
            (Some('*'), ..) => (last_star, text) = (Some((pattern.clone(), before.clone())), before),
            (Some(wanted), Some(found), _) if wanted == '?' || is_equal(wanted, found) => {}
            // The last `*` takes one more character.
            (_, Some(_), Some((after_star, rest))) => {
                rest.next();
                (pattern, text) = (after_star.clone(), rest.clone());
            }
            _ => return false,
        }
    }
}

/// The interface or application that the key of a rule names; any other key itself.
pub fn subject_of_key(key: &str) -> &str {
    let is_rule =
        |kind: &str| kind.ends_with("-router") || matches!(kind, "configurators" | "migration" | "MESHAPPRULE");
    match key.rsplit_once('.') {
        Some((subject, kind)) if is_rule(kind) => subject.split(':').next().unwrap_or(subject),
        _ => key,
    }
}

impl AccessPatterns {
    /// Checks patterns. One without a kind is a `service`, which matches interfaces, applications and keys.
    ///
    /// # Errors
    /// The reason why a pattern is invalid.
    pub fn parse(texts: &[String]) -> Result<AccessPatterns, String> {
        if texts.len() > MAX_PATTERNS || texts.iter().any(|text| text.len() > MAX_PATTERN_BYTES) {
            return Err(format!(
                "expected at most {MAX_PATTERNS} patterns of at most {MAX_PATTERN_BYTES} bytes"
            ));
        }
        let parse = |text: &String| match text.split_once(':').unwrap_or(("service", text)) {
            ("service" | "application", name) => Ok(format!("service:{name}")),
            ("namespace" | "group", _) => Ok(text.clone()),
            ("path", path) if path.starts_with('/') => Ok(text.trim_end_matches('/').to_owned()),
            _ => Err(format!(
                "`{text}` is none of `service:NAME`, `group:NAME`, `namespace:NAME` and `path:/PATH`"
            )),
        };
        texts.iter().map(parse).collect::<Result<_, _>>().map(AccessPatterns)
    }

    /// The patterns, each with its kind.
    pub fn texts(&self) -> &[String] {
        &self.0
    }

    /// Whether everything is allowed.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn of_kind(&self, kind: &str) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .filter_map(move |pattern| pattern.strip_prefix(kind)?.strip_prefix(':'))
    }

    fn allows(&self, kind: &str, name: &str) -> bool {
        let matches = |pattern| match kind {
            "service" => matches_wildcards(pattern, name),
            _ => matches_with(pattern, name, |one, other| one == other),
        };
        self.of_kind(kind).next().is_none() || self.of_kind(kind).any(matches)
    }

    /// Whether the patterns for namespaces allow this one.
    pub fn include_namespace(&self, namespace: &str) -> bool {
        // Services of Nacos that have no place in the tree are in `NAMESPACE@nacos`.
        self.allows("namespace", namespace.trim_end_matches("@nacos"))
    }

    /// Whether the place is allowed.
    pub fn permit(&self, namespace: &str, path: &str) -> bool {
        if self.is_empty() {
            return true;
        }
        if !self.include_namespace(namespace) {
            return false;
        }
        let below = format!("{path}/");
        if self
            .of_kind("path")
            .any(|pattern| matches_with(&format!("{pattern}/*"), &below, |one, other| one == other))
        {
            return true;
        }
        if self.of_kind("service").chain(self.of_kind("group")).next().is_none() {
            return self.of_kind("path").next().is_none();
        }
        let names: Vec<_> = path
            .split('/')
            .skip(1)
            .take(4)
            .map(|name| percent::decode(name).unwrap_or(name.into()))
            .collect();
        let (group, service) = match names.iter().map(|name| &**name).collect::<Vec<_>>()[..] {
            [root @ "services", name, ..] => (root, name),
            [root, "config", application, "dubbo.properties"] if application != "dubbo" => (root, application),
            [root, "config", "DUBBO_SERVICEDISCOVERY_MIGRATION", key] => (root, subject_of_key(key)),
            [_, "config", group, key] => (group, subject_of_key(key)),
            [root, "mapping" | "metadata", name, ..] => (root, name),
            [_, "config" | "mapping" | "metadata", ..] | ["zookeeper", ..] | [_] | [] => return false,
            [root, name, ..] => (root, name),
        };
        self.allows("service", service)
            && self.allows(
                "group",
                if matches!(group, "dubbo" | "services") {
                    DEFAULT_GROUP
                } else {
                    group
                },
            )
    }

    /// Whether `path` is a directory above allowed places. Clients must be able to find and create those.
    pub fn lead_through(&self, path: &str) -> bool {
        let is_root =
            |root| root == "dubbo" || (root != "services" && self.of_kind("group").any(|group| group == root));
        let is_shared = match path.split('/').skip(1).collect::<Vec<_>>()[..] {
            ["" | "services"] => true,
            [root] | [root, "config" | "mapping" | "metadata"] => is_root(root),
            [root, "config", group] => is_root(root) && subject_of_key(group) == group,
            _ => false,
        };
        is_shared
            || self
                .of_kind("path")
                .any(|pattern| pattern.strip_prefix(path).is_some_and(|rest| rest.starts_with('/')))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_select_places() {
        for (patterns, namespace, path, is_allowed) in [
            ("shop*", "public", "/services/SHOP-web/a1", true),
            ("shop*", "public", "/services/stock", false),
            ("s?op", "dev", "/dubbo/config/dubbo/shop.tag-router", true),
            ("shop", "public", "/dubbo/config/shop/dubbo.properties", true),
            ("shop", "public", "/dubbo/config/dubbo/dubbo.properties", false),
            ("*.B$C", "public", "/dubbo/a.B%24C/providers", true),
            (
                "a.*.C",
                "public",
                "/dubbo/config/dubbo/a.b.C.C:1.0:g.configurators",
                true,
            ),
            ("config", "public", "/dubbo/config/dubbo", false),
            ("group:pay", "public", "/pay/a.B/providers", true),
            ("group:pay shop", "public", "/services/shop", false),
            ("namespace:dev", "dev@nacos", "/g/x", true),
            ("namespace:dev", "DEV", "/g/x", false),
            ("namespace:dev path:/locks", "public", "/locks", false),
            ("path:/locks", "public", "/locks/a/b", true),
            ("path:/locks", "public", "/locksmith", false),
            ("path:/locks", "public", "/services/shop", false),
        ] {
            let parsed = AccessPatterns::parse(&patterns.split(' ').map(str::to_owned).collect::<Vec<_>>()).unwrap();
            assert_eq!(
                parsed.permit(namespace, path),
                is_allowed,
                "{patterns}: {namespace} {path}"
            );
        }
    }
}
