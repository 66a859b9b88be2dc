//! Copies the rules of a service as `override://` and `route://` entries for Dubbo 2.6, which has no
//! config center. Later versions ignore entries with `compatible_config`.

use std::collections::BTreeSet;

use orana_catalog::{ConfigId, Exception, Listing, View};
use orana_core::registry::{RuleProtocol, tree};
use orana_core::{ServiceKey, ServiceUrl, UrlBuilder, percent, split_host_port};
use orana_state::{AclEntry, NodeLifetime, ServiceDirectory, WriteOp};

use super::index::rule_subject_of;
use super::routed_service::is_before_dubbo_27;
use super::value::RuleValue;

const MARK: &str = "compatible_config";
/// Each pair of an address and an application needs a copy with all parameters.
const MAX_COPY_BYTES: usize = 4 << 20;
/// An estimate of the parts that all copies have.
const FRAME_BYTES: usize = 256;

/// One item of an override rule.
struct OverrideItem<'a> {
    addresses: Vec<&'a str>,
    applications: Vec<&'a str>,
    parameters: Vec<(&'a str, &'a str)>,
}

impl<'a> OverrideItem<'a> {
    /// The items that Dubbo 2.6 can express.
    fn all(document: &'a RuleValue) -> Vec<OverrideItem<'a>> {
        let items = document.get("configs").items().iter();
        items
            .filter(|item| !item.is_disabled() && !item.has("match"))
            .map(OverrideItem::read)
            .collect()
    }

    fn read(item: &'a RuleValue) -> OverrideItem<'a> {
        let first_list = |keys: &[&str], default| {
            let mut lists = keys.iter().map(|key| item.texts(key));
            lists.find(|list| !list.is_empty()).unwrap_or_else(|| vec![default])
        };
        let parameters = item.get("parameters").entries();
        OverrideItem {
            addresses: first_list(&["providerAddresses", "addresses"], "0.0.0.0"),
            applications: first_list(&["applications"], "*"),
            parameters: parameters
                .filter_map(|(name, value)| Some((name, value.text()?)))
                .collect(),
        }
    }

    fn copy_bytes(&self) -> usize {
        let longest_name = self
            .addresses
            .iter()
            .chain(&self.applications)
            .map(|name| name.len())
            .max();
        let parameters: usize = self
            .parameters
            .iter()
            .map(|(name, value)| name.len() + value.len() + 6)
            .sum();
        let each = FRAME_BYTES + 2 * longest_name.unwrap_or_default() + parameters;
        each.saturating_mul(self.addresses.len())
            .saturating_mul(self.applications.len())
    }
}

fn are_too_large(items: &[OverrideItem<'_>]) -> bool {
    items
        .iter()
        .map(OverrideItem::copy_bytes)
        .fold(0, usize::saturating_add)
        > MAX_COPY_BYTES
}

/// Whether the copies of a rule would be too large.
pub fn has_too_many_copies(text: &str) -> bool {
    are_too_large(&OverrideItem::all(&RuleValue::parse(text)))
}

fn copy_url(service: &ServiceKey, protocol: &str, category: &str, address: &str) -> UrlBuilder {
    // Dubbo compares the host as text, so it keeps the spelling of the rule.
    let (host, port) = split_host_port(address);
    let parts = [("group", service.group()), ("version", service.version())];
    ServiceUrl::builder(protocol, host)
        .port(port.unwrap_or(0))
        .path(service.interface())
        .extend(parts.into_iter().filter_map(|(name, value)| Some((name, value?))))
        .set("category", category)
        .set("dynamic", false)
        .set(MARK, true)
}

fn copies(service: &ServiceKey, category: &str, document: &RuleValue) -> Vec<ServiceUrl> {
    let items = OverrideItem::all(document);
    if document.is_disabled() || are_too_large(&items) {
        return Vec::new();
    }
    let mut copies = Vec::new();
    for condition in document.texts("conditions") {
        let route = copy_url(service, RuleProtocol::Route.name(), category, "0.0.0.0")
            .set("router", RuleProtocol::Condition.name())
            .set("runtime", true);
        copies.push(
            route
                .set("force", document.says("force", "true"))
                .set("rule", percent::encode(condition))
                .build(),
        );
    }
    for item in &items {
        for address in &item.addresses {
            for application in &item.applications {
                let url = copy_url(service, RuleProtocol::Override.name(), category, address)
                    .extend(item.parameters.iter().copied());
                copies.push(url.set("application", application).build());
            }
        }
    }
    copies
}

/// The writes that make the copies of a rule agree with its new text. Only ZooKeeper clients need them, so only
/// the namespace `public` has any.
pub fn update_copies(view: &View, id: &ConfigId, text: &str) -> Vec<WriteOp> {
    let state = view.records().unfiltered_state(Exception::LegacyRuleCopies);
    let key = id.dubbo_key();
    let (subject, kind) = rule_subject_of(&key);
    let category = match kind {
        _ if !id.is_rule() || !id.namespace.is_public() => return Vec::new(),
        "configurators" => "configurators",
        "condition-router" => "routers",
        _ => return Vec::new(),
    };
    let [interface, version, group] = subject.split(':').collect::<Vec<_>>()[..] else {
        return Vec::new();
    };
    let service = ServiceKey::new(interface, Some(group), Some(version));
    let read = |category| {
        let path = tree::category_path(tree::DEFAULT_ROOT, interface, category);
        Listing::read(state, &ServiceDirectory::public(&path), None)
    };
    let rules = read(category);
    let is_copy = |url: &ServiceUrl| url.parameter(MARK).is_some() && url.service_key().as_ref() == Some(&service);
    let entries = rules.instances().flat_map(|rule| &rule.registrations);
    let present = entries.filter(|entry| entry.protocol.is_none() && entry.url().is_some_and(|url| is_copy(&url)));
    let present: BTreeSet<String> = present.map(|entry| entry.id().into_owned()).collect();
    if present.is_empty()
        && !read("consumers")
            .instances()
            .any(|consumer| is_before_dubbo_27(consumer.release()))
    {
        return Vec::new();
    }

    let wanted = copies(&service, category, &RuleValue::parse(text));
    let wanted: BTreeSet<String> = wanted.iter().map(ServiceUrl::to_node_name).collect();
    let path = |name| format!("{}/{name}", rules.directory.path).into();
    let removed = present.difference(&wanted).map(|name| WriteOp::Delete {
        path: path(name),
        version: -1,
    });
    let added = wanted.difference(&present).map(|name| WriteOp::CreateWithParents {
        path: path(name),
        data: Some(Vec::new()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        siblings: Vec::new(),
    });
    removed.chain(added).collect()
}

#[cfg(test)]
mod tests {
    use orana_core::NamespaceId;

    use super::*;
    use orana_kernel::fixture::view_of;

    #[test]
    fn a_rule_is_copied_only_for_consumers_before_dubbo_27() {
        let text = "configs:\n- addresses: [a, b]\n  parameters: {timeout: 5}\n- enabled: false\n";
        let id = ConfigId::of_rule(&NamespaceId::public(), "a.B::.configurators").unwrap();
        for (version, expected) in [("dubbo=2.0.2", 2), ("dubbo=2.0.2&release=2.7.23", 0)] {
            let view = view_of(&[&format!("consumer://c/a.B?category=consumers&{version}")]);
            assert_eq!(update_copies(&view, &id, text).len(), expected, "{version}");
        }
    }
}
