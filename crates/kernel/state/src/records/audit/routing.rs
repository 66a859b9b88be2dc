//! Finds the changes to rule URLs and mappings among the writes of a command. They decide where Dubbo consumers send
//! their calls, but are not configs and have no versions. Every protocol ends up here, because this looks at the
//! effects of a command. Writing something again that is already there is no change.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use orana_core::audit::{AuditEvent, MAX_LIST_ITEMS, RoutingChange, RoutingChangeKind};
use orana_core::registry::tree;
use orana_core::{Category, NamespaceId, PUBLIC_NAMESPACE, ServiceUrl, percent};

use crate::path;
use crate::records::history::legacy_mapping;
use crate::registry::classify::provider_url::is_provider;
use crate::registry::registration::{RegistrationName, directory_of_change};
use crate::state::State;
use crate::tree::change::{ChangeKind, TreeChange};

/// Each node below it is named after an interface, and contains its applications, separated by commas.
const MAPPING_PREFIX: &str = "/dubbo/mapping/";

/// A larger mapping is audited by its size, because a small command can delete many of them.
const MAX_COMPARED_BYTES: usize = 4 << 10;

/// A node or registration that steers traffic.
struct RoutingNode<'c> {
    namespace: &'c str,
    /// The path that decides who may see the change.
    path: &'c str,
    interface: Cow<'c, str>,
    content: Content<'c>,
}

enum Content<'c> {
    /// The name of the node is the rule. This is its URL, with secrets masked.
    RuleUrl(String),
    /// Dubbo builds the rule from the metadata of the instance with this name.
    RuleInstance(Cow<'c, str>),
    /// The data of the node lists the applications.
    Mapping,
    /// The node maps the interface to this application.
    LegacyMapping(&'c str),
}

/// All writes of one command to one node.
struct NodeWrites<'c> {
    node: RoutingNode<'c>,
    first: &'c TreeChange,
    last: &'c TreeChange,
}

/// Keeps the first changes and counts the others, because one mapping can list a megabyte of names.
#[derive(Default)]
struct ChangeList {
    changes: Vec<RoutingChange>,
    count: u64,
}

impl<'c> RoutingNode<'c> {
    fn at(path: &'c str) -> Option<RoutingNode<'c>> {
        let mapping = |interface: &'c str, content| RoutingNode {
            namespace: PUBLIC_NAMESPACE,
            path,
            interface: interface.into(),
            content,
        };
        if let Some(interface) = path.strip_prefix(MAPPING_PREFIX).filter(|name| !name.contains('/')) {
            return Some(mapping(interface, Content::Mapping));
        }
        if let Some((interface, application)) = legacy_mapping(path) {
            return Some(mapping(interface, Content::LegacyMapping(application)));
        }
        if let Some((namespace, rest)) = directory_of_change(path) {
            let (directory, node) = path::split(rest)?;
            return RoutingNode::rule(namespace, directory, RegistrationName::parse(node.into())?.name);
        }
        let (directory, name) = path::split(path).filter(|_| path.starts_with('/'))?;
        RoutingNode::rule(PUBLIC_NAMESPACE, directory, name.into())
    }

    fn rule(namespace: &'c str, directory: &'c str, name: Cow<'c, str>) -> Option<RoutingNode<'c>> {
        let (parent, directory_name) = path::split(directory)?;
        let (interface, content) = match tree::category_of_directory(directory) {
            Some(Category::Consumers) => return None,
            Some(Category::Providers) if has_usual_encoding(&name) && is_provider(&name) => return None,
            // Dubbo takes the category from the URL, whichever directory contains it.
            Some(_) => {
                let url = match ServiceUrl::from_node_name(&name) {
                    Ok(url) if url.is_configurator() || url.is_router() => url.to_string(),
                    // Dubbo has no limit for the number of parameters, so it may obey what we cannot parse.
                    Err(_) if name.len() > MAX_COMPARED_BYTES => format!("a URL of {} bytes", name.len()),
                    _ => return None,
                };
                (path::split(parent)?.1, Content::RuleUrl(url))
            }
            None => (interface_of_rule_service(directory_name)?, Content::RuleInstance(name)),
        };
        Some(RoutingNode {
            namespace,
            path: directory,
            interface: percent::decode(interface).unwrap_or(interface.into()),
            content,
        })
    }
}

/// Whether a node's name is encoded as Dubbo does it. Only then can its protocol and category be read without decoding it:
/// `%6Fverride` is `override`, too.
fn has_usual_encoding(name: &str) -> bool {
    let bytes = name.as_bytes();
    let Some([next_to_last, last]) = bytes.last_chunk() else {
        return false;
    };
    // This runs for every provider that comes or goes. Without an early exit, the compiler checks many bytes at once.
    let is_separator = |byte: &u8| matches!(byte, b':' | b'?' | b'&' | b'=');
    let has_separator = bytes.iter().fold(false, |found, byte| found | is_separator(byte));
    let escapes = bytes.iter().zip(&bytes[1..]).zip(&bytes[2..]);
    let has_unusual_escape = escapes.fold(false, |found, ((first, high), low)| {
        found | ((*first == b'%') & !is_usual_escape(*high, *low))
    });
    !has_separator && !has_unusual_escape && *next_to_last != b'%' && *last != b'%'
}

/// Whether these are uppercase hexadecimal digits, and stand for neither a letter nor a digit.
fn is_usual_escape(high: u8, low: u8) -> bool {
    let is_digit = |digit: u8| digit.is_ascii_digit() | matches!(digit, b'A'..=b'F');
    let value = |digit: u8| (digit & 0xf) + 9 * u8::from(digit > b'9');
    is_digit(high) & is_digit(low) & !(value(high) << 4 | value(low)).is_ascii_alphanumeric()
}

/// The interface in the name of a Nacos service such as `configurators:INTERFACE::`.
fn interface_of_rule_service(name: &str) -> Option<&str> {
    let rest = name.strip_prefix("configurators:").or(name.strip_prefix("routers:"))?;
    rest.split(':').next()
}

fn applications(list: &str) -> BTreeSet<&str> {
    let names = list.split(',').map(str::trim);
    names.filter(|name| !name.is_empty()).collect()
}

impl ChangeList {
    fn push(&mut self, writes: &NodeWrites<'_>, kind: RoutingChangeKind, value: &str) {
        self.count += 1;
        if self.changes.len() < MAX_LIST_ITEMS {
            let is_protected = |change: &TreeChange| change.acl.is_some() || change.parent_acl.is_some();
            self.changes.push(RoutingChange {
                kind,
                namespace: NamespaceId::from_stored(writes.node.namespace),
                path: writes.node.path.to_owned(),
                interface: writes.node.interface.to_string(),
                value: value.to_owned(),
                protected: is_protected(writes.first) || is_protected(writes.last),
            });
        }
    }

    fn push_mapping(&mut self, writes: &NodeWrites<'_>, before: &[u8], after: &[u8]) {
        if before == after {
            return;
        }
        if before.len().max(after.len()) > MAX_COMPARED_BYTES {
            let describe = |list: &[u8]| format!("a list of {} bytes", list.len());
            self.push(writes, RoutingChangeKind::MappingRemoved, &describe(before));
            return self.push(writes, RoutingChangeKind::MappingAdded, &describe(after));
        }
        let (before, after) = (String::from_utf8_lossy(before), String::from_utf8_lossy(after));
        let (before, after) = (applications(&before), applications(&after));
        for application in after.difference(&before) {
            self.push(writes, RoutingChangeKind::MappingAdded, application);
        }
        for application in before.difference(&after) {
            self.push(writes, RoutingChangeKind::MappingRemoved, application);
        }
    }
}

impl State {
    /// Describes how the applied `changes` of one command affect rule URLs and mappings; `None` if they do not.
    pub(super) fn routing_event(&self, changes: &[TreeChange]) -> Option<AuditEvent> {
        let mut by_path: BTreeMap<&str, NodeWrites<'_>> = BTreeMap::new();
        for change in changes.iter().filter(|change| !change.entry.is_touch) {
            if let Some(writes) = by_path.get_mut(&*change.path) {
                writes.last = change;
            } else if let Some(node) = RoutingNode::at(&change.path) {
                let (first, last) = (change, change);
                by_path.insert(&change.path, NodeWrites { node, first, last });
            }
        }
        // Mappings must not push a rule out of the list.
        let mut nodes = Vec::from_iter(by_path.into_values());
        nodes.sort_by_key(|writes| matches!(writes.node.content, Content::Mapping | Content::LegacyMapping(_)));

        let mut list = ChangeList::default();
        for writes in &nodes {
            self.list_changes(writes, &mut list);
        }
        let ChangeList { changes, count } = list;
        (count > 0).then_some(AuditEvent::RoutingChanged { changes, count })
    }

    fn list_changes(&self, writes: &NodeWrites<'_>, list: &mut ChangeList) {
        use RoutingChangeKind::{MappingAdded, MappingRemoved, RuleAdded, RuleRemoved};
        let existed = writes.first.kind != ChangeKind::Created;
        let exists = writes.last.kind != ChangeKind::Deleted;
        match (&writes.node.content, existed, exists) {
            (Content::Mapping, ..) => {
                let before = if existed { writes.first.data() } else { &[] };
                list.push_mapping(writes, before, self.stored_text(writes.node.path));
            }
            (_, false, false) | (Content::RuleUrl(_) | Content::LegacyMapping(_), true, true) => {}
            (Content::RuleUrl(url), false, true) => list.push(writes, RuleAdded, url),
            (Content::RuleUrl(url), true, false) => list.push(writes, RuleRemoved, url),
            (Content::RuleInstance(name), _, true) => list.push(writes, RuleAdded, name),
            (Content::RuleInstance(name), true, false) => list.push(writes, RuleRemoved, name),
            (Content::LegacyMapping(application), false, true) => list.push(writes, MappingAdded, application),
            (Content::LegacyMapping(application), true, false) => list.push(writes, MappingRemoved, application),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AclEntry, Command, CommandAction, NodeLifetime, WriteOp};

    #[test]
    fn an_unusual_encoding_does_not_hide_a_rule_among_the_providers() {
        for (name, is_rule) in [
            ("dubbo%3A%2F%2Fh%3A1%2Fa.B%3Fside%3Dprovider", false),
            ("dubbo%3a%2f%2fh%3a1%2fa.B", false),
            ("%6Fverride%3A%2F%2F0.0.0.0%2Fa.B%3Fdisabled%3Dtrue", true),
            ("dubbo%3A%2F%2Fh%3A1%2Fa.B%3Fcategory%3dconfigurators", true),
            ("dubbo%3A%2F%2Fh%3A1%2Fa.B%3Fcategory=configurators", true),
        ] {
            let path = format!("/dubbo/a.B/providers/{name}");
            assert_eq!(RoutingNode::at(&path).is_some(), is_rule, "{name}");
        }
    }

    #[test]
    fn an_escape_is_usual_only_as_dubbo_would_write_it() {
        for byte in 0..=u8::MAX {
            let is_needed = !byte.is_ascii_alphanumeric();
            assert_eq!(has_usual_encoding(&format!("a%{byte:02X}")), is_needed, "{byte}");
        }
        for name in ["a%3a", "a%3", "a%", "a%G0", "a%%3A", "a=b", "%"] {
            assert!(!has_usual_encoding(name), "{name}");
        }
    }

    fn create(path: &str, data: &str) -> WriteOp {
        WriteOp::CreateWithParents {
            path: path.into(),
            data: Some(data.into()),
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        }
    }

    fn set(path: &str, data: &str) -> WriteOp {
        WriteOp::SetData {
            path: path.into(),
            data: Some(data.into()),
            version: -1,
        }
    }

    fn delete(path: &str) -> WriteOp {
        WriteOp::Delete {
            path: path.into(),
            version: -1,
        }
    }

    fn url_path(category: &str, url: &str) -> String {
        format!("/dubbo/a.B/{category}/{}", percent::encode(url))
    }

    /// Applies the writes as one command, and returns the text of its audit entry; empty if it has none.
    fn apply(state: &mut State, writes: Vec<WriteOp>) -> String {
        let outcome = state.apply_command(&Command::of_server(CommandAction::Multi(writes)), &mut Vec::new());
        let entry = state.audit_log().next().filter(|entry| entry.zxid == outcome.zxid);
        entry.map(|entry| entry.note.event.to_string()).unwrap_or_default()
    }

    #[test]
    fn only_urls_that_dubbo_reads_as_rules_are_audited() {
        for (category, url, is_audited) in [
            ("configurators", "override://0.0.0.0/a.B?timeout=1", true),
            ("routers", "route://0.0.0.0/a.B?rule=x", true),
            ("providers", "override://0.0.0.0/a.B?timeout=1", true),
            ("providers", "dubbo://h:1/a.B?category=routers", true),
            ("providers", "dubbo://h:1/a.B", false),
            ("consumers", "consumer://h/a.B?category=consumers", false),
            ("routers", "rack-7", false),
        ] {
            let (mut state, path) = (State::new(), url_path(category, url));
            let entries = [create(&path, ""), delete(&path)].map(|write| apply(&mut state, vec![write]));
            let expected = ["add", "remove"].map(|verb| format!("{verb} rule URL {url} of a.B"));
            assert_eq!(entries, if is_audited { expected } else { Default::default() });
        }
    }

    #[test]
    fn a_rule_is_recorded_once_and_without_its_secrets() {
        let (mut state, path) = (State::new(), url_path("configurators", "override://h/a.B?token=sesame"));
        let entry = apply(&mut state, vec![create(&path, "")]);
        assert!(entry.contains("token=") && !entry.contains("sesame"), "{entry}");
        assert_eq!(apply(&mut state, vec![delete(&path), create(&path, "")]), "");
    }

    #[test]
    fn a_mapping_is_audited_only_when_its_applications_change() {
        let (path, legacy) = ("/dubbo/mapping/a.B", "/dubbo/config/mapping/a.B/shop");
        let mut state = State::new();
        for (write, expected) in [
            (create(path, "shop"), "add mapping shop of a.B"),
            (set(path, "shop"), ""),
            (set(path, "shop,pay"), "add mapping pay of a.B"),
            (set(path, "pay, shop"), ""),
            (set(path, "pay,evil"), "change routing evil of a.B, shop of a.B"),
            (delete(path), "remove mapping evil of a.B, pay of a.B"),
            (create(legacy, "1700000000000"), "add mapping shop of a.B"),
            (set(legacy, "1700000000001"), ""),
            (delete(legacy), "remove mapping shop of a.B"),
        ] {
            assert_eq!(apply(&mut state, vec![write]), expected);
        }
    }

    #[test]
    fn other_writes_of_the_same_command_do_not_hide_a_rule() {
        let names = Vec::from_iter((0..100).map(|number| format!("app{number}"))).join(",");
        let writes = vec![
            create("/dubbo/config/dubbo/a", "text"),
            create("/dubbo/mapping/a.B", &names),
            create("/zone/a.B/routers/route%3A%2F%2Fh%2Fa.B", ""),
        ];
        let mut state = State::new();
        let entry = apply(&mut state, writes);
        assert!(
            entry.starts_with("change routing route://h/a.B") && entry.ends_with("and 69 more"),
            "{entry}"
        );
        assert_eq!(state.audit_entry(state.zxid()).unwrap().configs.len(), 1);
    }

    #[test]
    fn a_flood_of_mappings_evicts_no_other_entry() {
        let mut state = State::new();
        let rule = apply(&mut state, vec![create(&url_path("routers", "route://h/a.B"), "")]);
        apply(&mut state, vec![create("/dubbo/mapping/a.B", "")]);
        // Together, these entries are larger than their area.
        for flood in 0..1200 {
            let names = (0..16).map(|number| format!("{flood}-{number}-{}", "x".repeat(200)));
            apply(
                &mut state,
                vec![set("/dubbo/mapping/a.B", &Vec::from_iter(names).join(","))],
            );
        }
        assert!(state.audit_log().count() < 1200);
        assert_eq!(state.audit_log().last().unwrap().note.event.to_string(), rule);
    }
}
