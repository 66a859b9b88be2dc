//! Where the consumer of `call` and `explain` finds providers and rules.
//!
//! Both commands always run the SDK's own routing. Unless the user names another registry, they copy the service from
//! the server into an in-memory registry, so that every flag works the same way in every namespace. If that copy
//! would be incomplete, they subscribe through `orana://` instead where it is available.

use std::collections::BTreeSet;
use std::net::{IpAddr, ToSocketAddrs, UdpSocket};

use orana_api::configs::{GetConfig, ListConfigs, ListRules};
use orana_api::explain::GetServiceUrls;
use orana_api::services::{DEFAULT_GROUP, ServiceKind};
use orana_api::{MASK, MAX_PAGE_SIZE};
use orana_core::{NamespaceId, ServiceKey, ServiceUrl};
use orana_discovery::backend::{MemoryBackend, MemoryRegistry, RegistryBackend};
use orana_discovery::config_center::MemoryConfigCenter;

use crate::args::server_args::ServerArgs;
use crate::args::service_name::ServiceName;
use crate::args::source_args::SourceArgs;
use crate::discovery::consumer::ConsumerArgs;
use crate::discovery::registry::{Registries, block_on};
use crate::discovery::server_service::{ServerServices, all_pages};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The config group in which Dubbo looks for rules and global properties.
const DUBBO_GROUP: &str = "dubbo";
const PROPERTIES_DATA_ID: &str = "dubbo.properties";

/// The registries of a consumer. Must outlive the consumer, because it owns the snapshot.
pub(crate) struct ConsumerSource {
    pub(crate) registries: Registries,
    snapshot: Option<ServiceSnapshot>,
}

struct ServiceSnapshot {
    /// Where else to look, if the service has no providers.
    hint: Option<String>,
    has_masked_token: bool,
    _registry: MemoryBackend,
    _configs: MemoryConfigCenter,
}

impl ConsumerSource {
    /// Reads the service. Also sets the consumer's default host, which the SDK cannot derive from a snapshot.
    pub(crate) fn open(source: &SourceArgs, consumer: &mut ConsumerArgs) -> Result<ConsumerSource, CommandError> {
        let live = |registries| ConsumerSource {
            registries,
            snapshot: None,
        };
        if let Some(registries) = source.other_products_for(&consumer.name)? {
            return Ok(live(registries));
        }
        let server = &source.server;
        let namespace = source.namespace_of(&consumer.name)?;
        // The SDK selects group and version itself, and reports the other ones if none matches.
        let interface = ServiceName::of_interface(consumer.name.key.interface());
        let found = ServerServices::find(server, &interface, Some(namespace.clone()))?;
        let mut services: Vec<_> = found
            .services
            .iter()
            .filter(|service| service.kind == ServiceKind::Interface)
            .collect();
        let groups: BTreeSet<&str> = services.iter().map(|service| service.group.as_str()).collect();
        let group = consumer
            .name
            .registry_group
            .as_deref()
            .unwrap_or_else(|| implied_group(&groups));
        services.retain(|service| service.group == group);

        let application = consumer.caller().0;
        let subscription = source.server_as_registry(&namespace, &consumer.name)?;
        // With ZooKeeper, a registry group keeps its rules under its own root, where the config API does not see them.
        if consumer.name.registry_group.is_some()
            && let Some(registry) = subscription
        {
            return Ok(live(registry));
        }
        let mut urls = Vec::new();
        let mut subjects = BTreeSet::from([application, interface.key.interface()]);
        for service in services {
            let entries = server.send(&GetServiceUrls {
                id: service.id.clone(),
                namespace: Some(namespace.clone()),
                group: None,
            })?;
            // A provider rejects a call with a masked token.
            let is_incomplete =
                entries.has_application_providers || entries.providers.iter().any(|url| url.contains(MASK));
            if is_incomplete && let Some(registry) = subscription {
                return Ok(live(registry));
            }
            if entries.has_application_providers {
                print::note(format_args!(
                    "note: some providers registered only their application, so their interface parameters are \
                     unknown; to include them, use `--registry 'nacos://HOST:8848?namespace={namespace}'`"
                ));
            }
            urls.extend(entries.providers.into_iter().chain(entries.rules));
            subjects.extend(service.provided_by.iter().map(String::as_str));
        }
        let configs = match (copy_configs(server, &namespace, application, &subjects), subscription) {
            // An anonymous client may be allowed to read Dubbo's rules, but not to list configs.
            (Err(CommandError::Message(FailureKind::Forbidden, _)), Some(registry)) => return Ok(live(registry)),
            (configs, _) => configs?,
        };
        let snapshot = ServiceSnapshot {
            hint: if urls.is_empty() { found.hint() } else { None },
            has_masked_token: urls.iter().any(|url| is_token_masked(url)),
            _registry: copy_urls(&namespace, &urls)?,
            _configs: configs,
        };
        consumer.default_host = local_ip(&server.target()?.server.address.to_string()).map(|ip| ip.to_string());
        Ok(ConsumerSource {
            registries: Registries::new(vec![format!("memory://{}", snapshot_name(&namespace))]),
            snapshot: Some(snapshot),
        })
    }

    /// Whether some provider requires a token that the server hides from this account.
    pub(crate) fn has_masked_token(&self) -> bool {
        self.snapshot.as_ref().is_some_and(|snapshot| snapshot.has_masked_token)
    }

    /// Suggests another name or namespace for a service without providers.
    pub(crate) async fn suggest(&self, service: &ServiceKey) -> Option<String> {
        match self.snapshot.as_ref().and_then(|snapshot| snapshot.hint.clone()) {
            Some(hint) => Some(hint),
            None => self.registries.suggest(service).await,
        }
    }
}

/// The registry group of a name that has none: the only group with the interface, or else the default group.
fn implied_group<'a>(groups: &BTreeSet<&'a str>) -> &'a str {
    match groups.first() {
        Some(only) if groups.len() == 1 => only,
        _ => DEFAULT_GROUP,
    }
}

fn is_token_masked(url: &str) -> bool {
    ServiceUrl::parse(url).is_ok_and(|url| url.parameter("token") == Some(MASK))
}

fn copy_urls(namespace: &NamespaceId, urls: &[String]) -> Result<MemoryBackend, CommandError> {
    let registry = MemoryRegistry::named(&snapshot_name(namespace)).connect();
    block_on(async {
        for url in urls {
            let url = ServiceUrl::parse(url).map_err(|error| CommandError::new(FailureKind::Failed, error))?;
            registry.register(&url).await?;
        }
        Ok(())
    })?;
    Ok(registry)
}

/// Copies the `dubbo.properties` of the calling `application`, and the rules of the `subjects`, which are interfaces
/// and applications.
fn copy_configs(
    server: &ServerArgs,
    namespace: &NamespaceId,
    application: &str,
    subjects: &BTreeSet<&str>,
) -> Result<MemoryConfigCenter, CommandError> {
    let query = |page| ListRules {
        namespace: Some(namespace.to_owned()),
        page: Some(page),
        size: Some(MAX_PAGE_SIZE),
        ..ListRules::default()
    };
    let rules = all_pages(server, query, |list| (list.page, list.rules))?;
    let mut names: Vec<_> = rules.into_iter().map(|rule| rule.config.name).collect();
    // Properties are listed as configs, and so is any rule type that the server does not recognize.
    for group in [DUBBO_GROUP, application] {
        let query = |page| ListConfigs {
            namespace: Some(namespace.to_owned()),
            group: Some(group.to_owned()),
            page: Some(page),
            size: Some(MAX_PAGE_SIZE),
            ..ListConfigs::default()
        };
        let configs = all_pages(server, query, |list| (list.page, list.configs))?;
        names.extend(configs.into_iter().map(|config| config.name));
    }
    names.retain(|name| name.data_id == PROPERTIES_DATA_ID || subjects.contains(rule_subject(&name.data_id)));

    let center = MemoryConfigCenter::named(&snapshot_name(namespace));
    for name in names {
        let stored = server.send(&GetConfig { config: name.clone() })?;
        // Dubbo decodes rules the same way, and the snapshot is never written back.
        let content = String::from_utf8_lossy(stored.content.as_bytes());
        center.put(&name.group, &name.data_id, &content)?;
    }
    Ok(center)
}

/// The host in the snapshot's `memory://` URL. The SDK shows it in explanations and errors.
fn snapshot_name(namespace: &NamespaceId) -> String {
    let id = namespace.replace(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_', "-");
    format!("namespace-{id}")
}

/// The interface or application in a data ID such as `a.Stock:1.0:.configurators` or `shop.tag-router`.
fn rule_subject(data_id: &str) -> &str {
    let subject = data_id.rsplit_once('.').map_or(data_id, |(subject, _)| subject);
    subject.split_once(':').map_or(subject, |(interface, _)| interface)
}

/// The local address used to reach `HOST:PORT`. Connecting a UDP socket sends nothing.
fn local_ip(server: &str) -> Option<IpAddr> {
    let server = server.to_socket_addrs().ok()?.min_by_key(|address| address.is_ipv6())?;
    let socket = UdpSocket::bind(if server.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" }).ok()?;
    socket.connect(server).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
