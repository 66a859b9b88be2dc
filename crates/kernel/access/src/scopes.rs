//! Binds an account to namespaces, groups, services and paths. Every protocol maps its names to a namespace
//! and a path of the tree, so one check serves all of them.

use orana_core::{Category, NamespaceId, percent};
use orana_state::registration::PUBLIC_NAMESPACE;
use serde::{Deserialize, Serialize};

const MAX_SCOPES: usize = 100;
const MAX_SCOPE_BYTES: usize = 256;
const DEFAULT_GROUP: &str = "DEFAULT_GROUP";

/// The prefix of the patterns that allow only reading.
const READ_PREFIX: &str = "read:";

/// The scopes of an account: patterns of the form `KIND:TEXT` for reading and writing, and `read:KIND:TEXT` for reading
/// only, with the wildcards `*` and `?`. Without any, everything is allowed.
///
/// Each of the two sets allows a resource if it matches a `path`, or one pattern of each other kind that is present. A
/// `namespace` also limits the paths. The set for reading has the namespaces of the other one unless it names its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AccessScopes(Vec<String>);

/// The patterns for writing, or those for reading only.
#[derive(Clone, Copy)]
struct ScopeSet<'p> {
    all: &'p [String],
    /// Empty, or [`READ_PREFIX`].
    prefix: &'static str,
}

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

/// The interface in a name such as `configurators:INTERFACE::`, which Dubbo clients of Nacos follow beside the
/// providers; any other name itself.
fn subject_of_service(name: &str) -> &str {
    match name.split_once(':') {
        Some((category, rest)) if Category::from_name(category).is_some() => rest.split(':').next().unwrap_or(rest),
        _ => name,
    }
}

fn normalize(text: &str) -> Result<String, String> {
    let (prefix, pattern) = match text.strip_prefix(READ_PREFIX) {
        Some(pattern) => (READ_PREFIX, pattern),
        None => ("", text.strip_prefix("write:").unwrap_or(text)),
    };
    match pattern.split_once(':').unwrap_or(("service", pattern)) {
        // A script with an unset variable must not create a wider account than it meant to.
        (_, "") => Err(format!(
            "the scope `{text}` has no name; to grant a role everywhere, give no scope, or a binding without scopes"
        )),
        ("service" | "application", name) => Ok(format!("{prefix}service:{name}")),
        ("namespace" | "group", _) => Ok(format!("{prefix}{pattern}")),
        ("path", path) if path.starts_with('/') => Ok(format!("{prefix}{}", pattern.trim_end_matches('/'))),
        _ => Err(format!(
            "`{text}` is none of `service:NAME`, `group:NAME`, `namespace:NAME` and `path:/PATH`, with or without \
             `read:` before it"
        )),
    }
}

impl AccessScopes {
    /// Checks patterns. One without a kind is a `service`, which matches interfaces, applications and keys.
    ///
    /// # Errors
    /// The reason why a pattern is invalid.
    pub fn parse(texts: &[String]) -> Result<AccessScopes, String> {
        if texts.len() > MAX_SCOPES || texts.iter().any(|text| text.len() > MAX_SCOPE_BYTES) {
            return Err(format!(
                "expected at most {MAX_SCOPES} scopes of at most {MAX_SCOPE_BYTES} bytes"
            ));
        }
        texts
            .iter()
            .map(|text| normalize(text))
            .collect::<Result<_, _>>()
            .map(AccessScopes)
    }

    /// The patterns, each with its kind.
    pub fn texts(&self) -> &[String] {
        &self.0
    }

    /// The patterns of the kind `namespace` that match none of these namespaces.
    pub fn unmatched_namespaces<'s>(&'s self, existing: &'s [NamespaceId]) -> impl Iterator<Item = &'s str> {
        let patterns = self.0.iter().map(|text| text.strip_prefix(READ_PREFIX).unwrap_or(text));
        let matches = |pattern: &str, id: &NamespaceId| matches_with(pattern, id, |one, other| one == other);
        patterns
            .filter_map(|pattern| pattern.strip_prefix("namespace:"))
            .filter(move |pattern| !existing.iter().any(|id| matches(pattern, id)))
    }

    /// Whether everything is allowed.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether the place may be changed.
    pub fn permit_writing(&self, namespace: &str, path: &str) -> bool {
        self.is_empty() || self.set("").is_some_and(|set| set.permit(namespace, path))
    }

    /// Whether any place of this namespace may be changed.
    pub fn permit_writing_in(&self, namespace: &str) -> bool {
        self.is_empty() || self.set("").is_some_and(|set| set.include_namespace(namespace))
    }

    /// Whether the place may be read.
    pub fn permit_reading(&self, namespace: &str, path: &str) -> bool {
        self.is_empty() || self.sets().any(|set| set.permit(namespace, path))
    }

    /// Whether the patterns for namespaces allow this one.
    pub fn include_namespace(&self, namespace: &str) -> bool {
        self.is_empty() || self.sets().any(|set| set.include_namespace(namespace))
    }

    /// Whether a pattern of the kind `namespace` matches this one.
    pub fn scope_namespace(&self, namespace: &str) -> bool {
        self.sets()
            .any(|set| set.of_kind("namespace").next().is_some() && set.allows("namespace", namespace))
    }

    /// Whether a pattern for writing is this very name, as opposed to a wildcard or a group that includes it.
    pub(crate) fn name_service(&self, name: &str) -> bool {
        self.set("")
            .is_some_and(|set| set.of_kind("service").any(|pattern| pattern.eq_ignore_ascii_case(name)))
    }

    /// Whether `path` is a directory of the tree above allowed places. Clients must be able to find and create those.
    pub fn lead_through(&self, path: &str) -> bool {
        self.sets()
            .any(|set| set.include_namespace(PUBLIC_NAMESPACE) && set.lead_through(path))
    }

    /// `None` if the account has no such pattern.
    fn set(&self, prefix: &'static str) -> Option<ScopeSet<'_>> {
        let is_member = |pattern: &String| pattern.starts_with(READ_PREFIX) == (prefix == READ_PREFIX);
        self.0
            .iter()
            .any(is_member)
            .then_some(ScopeSet { all: &self.0, prefix })
    }

    fn sets(&self) -> impl Iterator<Item = ScopeSet<'_>> {
        ["", READ_PREFIX].into_iter().filter_map(|prefix| self.set(prefix))
    }
}

impl ScopeSet<'_> {
    fn of_kind(&self, kind: &str) -> impl Iterator<Item = &str> {
        self.all
            .iter()
            .filter_map(move |pattern| pattern.strip_prefix(self.prefix)?.strip_prefix(kind)?.strip_prefix(':'))
    }

    fn allows(&self, kind: &str, name: &str) -> bool {
        let matches = |pattern| match kind {
            "service" => matches_wildcards(pattern, name),
            _ => matches_with(pattern, name, |one, other| one == other),
        };
        self.of_kind(kind).next().is_none() || self.of_kind(kind).any(matches)
    }

    fn include_namespace(&self, namespace: &str) -> bool {
        let has_own = self.of_kind("namespace").next().is_some();
        let set = if has_own {
            *self
        } else {
            ScopeSet { prefix: "", ..*self }
        };
        set.allows("namespace", NamespaceId::owner_of(namespace))
    }

    fn permit(&self, namespace: &str, path: &str) -> bool {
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
            [root @ "services", name, ..] => (root, subject_of_service(name)),
            [root, "config", application, "dubbo.properties"] if application != "dubbo" => (root, application),
            [root, "config", "DUBBO_SERVICEDISCOVERY_MIGRATION", key] => (root, subject_of_key(key)),
            [_, "config", group, key] => (group, subject_of_key(key)),
            [root, "mapping" | "metadata", name, ..] => (root, name),
            [_, "config" | "mapping" | "metadata", ..] | ["zookeeper", ..] | [_] | [] => return false,
            [root, name, ..] => (root, subject_of_service(name)),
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

    fn lead_through(&self, path: &str) -> bool {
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
    fn a_grant_for_reading_allows_no_write() {
        for (scopes, namespace, service, may_read, may_write) in [
            ("shop read:bank", "public", "shop", true, true),
            ("write:shop read:bank", "public", "bank", true, false),
            ("shop read:bank", "public", "mail", false, false),
            ("read:*", "dev", "shop", true, false),
            ("read:path:/ shop", "public", "mail", true, false),
            ("namespace:dev shop read:bank", "dev", "bank", true, false),
            ("namespace:dev shop read:bank", "public", "bank", false, false),
            ("namespace:dev read:namespace:public", "public", "bank", true, false),
            ("namespace:dev read:namespace:public", "dev", "bank", true, true),
            ("namespace:dev read:namespace:public", "test", "bank", false, false),
        ] {
            let parsed = AccessScopes::parse(&scopes.split(' ').map(str::to_owned).collect::<Vec<_>>()).unwrap();
            let path = format!("/services/{service}");
            assert_eq!(
                (
                    parsed.permit_reading(namespace, &path),
                    parsed.permit_writing(namespace, &path)
                ),
                (may_read, may_write),
                "{scopes}: {namespace} {service}"
            );
        }
    }

    #[test]
    fn scopes_select_resources() {
        for (scopes, namespace, path, is_allowed) in [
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
            ("a.B", "public", "/services/configurators:a.B::", true),
            ("a.B", "public", "/services/providers:a.B", true),
            ("config*", "public", "/services/configurators:a.B::", false),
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
            let parsed = AccessScopes::parse(&scopes.split(' ').map(str::to_owned).collect::<Vec<_>>()).unwrap();
            assert_eq!(
                parsed.permit_writing(namespace, path),
                is_allowed,
                "{scopes}: {namespace} {path}"
            );
        }
    }

    fn scopes_of(text: &str) -> AccessScopes {
        let texts: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        AccessScopes::parse(&texts).unwrap()
    }

    #[test]
    fn an_account_has_at_most_100_scopes_of_known_kinds() {
        for (case, text, count, is_valid) in [
            ("a name without a kind", "shop", 1, true),
            ("a path for reading", "read:path:/locks", 1, true),
            ("an empty scope", "", 1, false),
            ("an empty name", "namespace:", 1, false),
            ("an empty scope for reading", "read:", 1, false),
            ("a relative path", "path:locks", 1, false),
            ("a misspelled kind", "namespaces:dev", 1, false),
            ("a misspelled kind for reading", "read:groups:pay", 1, false),
            ("the most scopes", "shop", 100, true),
            ("one scope too many", "shop", 101, false),
            ("the longest scope", "a".repeat(256).as_str(), 1, true),
            ("one byte too long", "a".repeat(257).as_str(), 1, false),
        ] {
            let texts = vec![text.to_owned(); count];
            assert_eq!(AccessScopes::parse(&texts).is_ok(), is_valid, "{case}");
        }
    }

    #[test]
    fn an_account_uses_only_the_namespaces_of_its_scopes() {
        for (case, scopes, namespace, may_read, may_write) in [
            ("no scopes", "", "dev", true, true),
            ("no namespace scope", "shop", "dev", true, true),
            ("its namespace", "namespace:dev shop", "dev", true, true),
            ("a longer name", "namespace:dev", "dev2", false, false),
            ("a wildcard", "namespace:dev*", "dev2", true, true),
            ("only read scopes", "read:shop", "dev", true, false),
            ("an inherited limit", "namespace:dev read:bank", "prod", false, false),
            ("read-only", "namespace:dev read:namespace:prod", "prod", true, false),
        ] {
            let scopes = scopes_of(scopes);
            assert_eq!(scopes.include_namespace(namespace), may_read, "{case}");
            assert_eq!(scopes.permit_writing_in(namespace), may_write, "{case}");
        }
    }

    #[test]
    fn a_client_passes_through_the_directories_above_its_scopes() {
        for (case, scopes, path, expected) in [
            ("the root", "shop", "/", true),
            ("all applications", "shop", "/services", true),
            ("all interfaces", "shop", "/dubbo", true),
            ("a config group", "shop", "/dubbo/config/dubbo", true),
            ("another application", "shop", "/services/bank", false),
            ("another config", "shop", "/dubbo/config/dubbo/bank.yaml", false),
            ("its group", "group:pay", "/pay", true),
            ("another group", "group:pay", "/mail", false),
            ("above its path", "path:/locks/shop/a", "/locks/shop", true),
            ("beside its path", "path:/locks/shop/a", "/locks/bank", false),
            ("a prefix of a name", "path:/locks/shop", "/lock", false),
            ("the tree is only in `public`", "namespace:dev shop", "/dubbo", false),
        ] {
            assert_eq!(scopes_of(scopes).lead_through(path), expected, "{case}");
        }
    }
}
