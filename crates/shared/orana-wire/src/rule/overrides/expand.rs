//! Expands an item to single overrides: one for each address and each application or service
//! (`ConfigParser.serviceItemToUrls`, `appItemToUrls`). The limits apply to the whole document.

use std::collections::HashMap;
use std::fmt::Write as _;
use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_core::rule::{Override, RuleError, RuleScope};

use super::override_url::{self, parse_override_url};
use super::{ANYHOST, OverrideHeader, OverrideItem};
use crate::rule::document::{RuleDocument, truncate};
use crate::rule::limits;
use crate::rule::yaml::YamlNode;

/// Appends the overrides of an item. `bytes` counts the size of all URLs of the document.
pub(super) fn expand_item(
    document: &mut RuleDocument<'_>,
    node: &YamlNode,
    config: &OverrideHeader,
    item: &OverrideItem,
    overrides: &mut Vec<Override>,
    bytes: &mut usize,
) -> Result<(), RuleError> {
    let (services, applications) = match config.scope {
        RuleScope::Service => (vec![Arc::clone(&config.key)], item.applications.clone()),
        RuleScope::Application if item.services.is_empty() => (vec!["*".into()], vec![Arc::clone(&config.key)]),
        RuleScope::Application => (item.services.clone(), vec![Arc::clone(&config.key)]),
    };
    if services.iter().any(|service| service.is_empty()) {
        return Err(document.error(node, "`services` contains an empty entry"));
    }
    let applications: Vec<Option<&str>> = match applications.is_empty() {
        true => vec![None],
        false => applications.iter().map(|application| Some(&**application)).collect(),
    };
    let hosts = AddressesByHost::new(&item.addresses);
    let mut unsafe_keys = 0;
    for address in &item.addresses {
        for service in &services {
            for application in &applications {
                let text = build_override_url(config, item, &hosts, address, service, *application);
                *bytes += text.len();
                if overrides.len() == limits::OVERRIDES || *bytes > limits::OVERRIDE_BYTES {
                    let reason = format!(
                        "the document expands to too many overrides, the limits are {} overrides and {} bytes",
                        limits::OVERRIDES,
                        limits::OVERRIDE_BYTES
                    );
                    return Err(document.error(node, reason));
                }
                let url = ServiceUrl::parse(&text).map_err(|error| {
                    document.error(node, format!("invalid override url `{}`: {error}", truncate(&text)))
                })?;
                unsafe_keys += url.parameters().filter(|(key, _)| override_url::is_unsafe(key)).count();
                let mut one = parse_override_url(&url, document.at(node.at), text.into())
                    .map_err(|reason| document.error(node, reason))?;
                one.matching.clone_from(&item.matching);
                overrides.push(one);
            }
        }
    }
    if unsafe_keys > 0 {
        let names = override_url::UNSAFE_KEYS.join("`, `");
        document.warn(
            node.at,
            format!("the parameters `{names}` cannot be set by a rule, ignored"),
        );
    }
    Ok(())
}

/// The URL that Dubbo creates from an item for one address, service and application.
fn build_override_url(
    config: &OverrideHeader,
    item: &OverrideItem,
    hosts: &AddressesByHost<'_>,
    address: &str,
    service: &str,
    application: Option<&str>,
) -> String {
    let mut text = format!("override://{address}/");
    // As in Dubbo, a separator at the first position does not end the group or start a version.
    let (group, rest) = match service.find('/').filter(|at| *at > 0) {
        Some(at) => (service.get(..at), service.get(at + 1..).unwrap_or_default()),
        None => (None, service),
    };
    let (interface, version) = match rest.find(':').filter(|at| *at > 0) {
        Some(at) => (rest.get(..at).unwrap_or_default(), rest.get(at + 1..)),
        None => (rest, None),
    };
    text.push_str(interface);
    text.push('?');
    let mut put = |key: &str, value: &str| {
        // Writing to a `String` does not fail.
        let _ = write!(text, "{key}={value}&");
    };
    if let Some(group) = group {
        put("group", group);
    }
    if let Some(version) = version {
        put("version", version);
    }
    put("category", "dynamicconfigurators");
    if let Some(side) = &item.side {
        put("side", side);
    }
    for (key, value) in &item.parameters {
        put(key, value);
    }
    if !item.provider_addresses.is_empty() {
        put("providerAddresses", &item.provider_addresses.join(","));
    } else if item.side.as_deref() == Some("provider") {
        put("providerAddresses", &hosts.matching(address).join(","));
    }
    // Of two equal keys the last one wins, so the keys of the document follow the parameters.
    if let (RuleScope::Application, Some(application)) = (config.scope, application) {
        put("application", application);
    }
    put("enabled", item.enabled);
    if config.scope == RuleScope::Application {
        put("category", "appdynamicconfigurators");
    }
    put("configVersion", &config.version);
    if let (RuleScope::Service, Some(application)) = (config.scope, application) {
        put("application", application);
    }
    text.pop();
    text
}

/// The addresses of an item, indexed by host.
struct AddressesByHost<'a> {
    all: &'a [Arc<str>],
    /// The indexes of the addresses with a host. Each complete address is a key as well.
    indexes: HashMap<&'a str, Vec<usize>>,
}

impl<'a> AddressesByHost<'a> {
    fn new(all: &'a [Arc<str>]) -> AddressesByHost<'a> {
        let mut places: HashMap<&str, Vec<usize>> = HashMap::new();
        for (position, address) in all.iter().enumerate() {
            places.entry(host(address)).or_default().push(position);
            if host(address) != &**address {
                places.entry(address).or_default().push(position);
            }
        }
        AddressesByHost { all, indexes: places }
    }

    /// The addresses that can belong to a provider at `address`. Java writes all addresses into each
    /// URL. The addresses of other hosts have no effect there, and a thousand addresses would become a
    /// million.
    fn matching(&self, address: &str) -> Vec<&'a str> {
        if host(address) == ANYHOST {
            return self.all.iter().map(|address| &**address).collect();
        }
        let here = [host(address), address, ANYHOST];
        let mut places: Vec<_> = here
            .iter()
            .filter_map(|host| self.indexes.get(host))
            .flatten()
            .copied()
            .collect();
        places.sort_unstable();
        places.dedup();
        places
            .into_iter()
            .filter_map(|position| self.all.get(position))
            .map(|address| &**address)
            .collect()
    }
}

fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}
