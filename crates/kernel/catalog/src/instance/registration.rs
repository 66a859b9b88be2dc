//! What one client has said about an instance. Only what lists and counts need is kept parsed.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orana_core::registry::tree;
use orana_core::{Category, ServiceKey, ServiceUrl, Timestamp, percent};
use orana_state::process::{EntryParts, Evidence};
use orana_state::status::{InstanceFacts, Liveness};
use orana_state::{
    Address, ClientProtocol, EntryClass, EntryVersion, InstanceKind, InstanceRecord, InstanceRef, LeaseId,
    RegistrationKey, ServiceDirectory, StoredEntry,
};
use orana_wire::discovery::ServiceInstance;
use serde::Deserialize;

use super::origin::origin_of;
use super::tree_node::{decode_record, read_tree_node, record_of_url};

/// Dubbo's default for the time in which a new provider gets fewer calls.
const DEFAULT_WARM_UP: Duration = Duration::from_mins(10);

/// One registration of an instance.
#[derive(Clone, Debug)]
pub struct Registration {
    /// `None` for ZooKeeper and `dubbo://`.
    pub protocol: Option<ClientProtocol>,
    /// Like `protocol`, but for a remote or mirrored instance the protocol that its client uses over there.
    pub origin: Option<ClientProtocol>,
    /// The clients that can call it.
    pub kind: InstanceKind,
    /// `None` if it is persistent.
    pub lease: Option<LeaseId>,
    /// The lease of the connection that has registered it, if its name does not identify the client.
    pub client: Option<LeaseId>,
    /// When its process first registered it, also on an earlier connection.
    pub registered_at: Timestamp,
    /// The last change.
    pub changed_at: Timestamp,
    /// When the process started, if it says so as Dubbo does, and otherwise `registered_at`.
    pub started_at: Timestamp,
    /// Differs after each change of its data, or of the setting that is laid over them.
    pub version: EntryVersion,
    /// Whether only members without quorum have it.
    pub is_provisional: bool,
    /// What its client registered, as the state classified it.
    pub(crate) reported: InstanceFacts,
    pub(crate) liveness: Liveness,
    /// Whether it is unhealthy only because it is still starting.
    pub(crate) is_starting: bool,
    /// Whether an ACL hides it from clients of other protocols.
    pub(crate) is_protected: bool,
    /// 0 if it is unknown.
    pub(crate) process_id: u32,
    pub(crate) facts: Arc<ProcessFacts>,
    entry: StoredEntry,
}

/// What an entry of a directory is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EntryRole {
    /// An instance that is serving.
    Provider,
    /// A process that calls an interface.
    Consumer,
    /// A URL that changes or routes calls.
    Rule,
}

/// The facts that most registrations of a service have in common.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct ProcessFacts {
    pub(crate) role: EntryRole,
    /// `None` for an instance of an application.
    pub(crate) key: Option<Arc<ServiceKey>>,
    pub(crate) application: Arc<str>,
    /// The version of Dubbo.
    pub(crate) release: Arc<str>,
    /// The protocol of calls, such as `dubbo` or `http`.
    pub(crate) scheme: Box<str>,
    /// Time after the start in which it gets fewer calls.
    pub(crate) warm_up: Duration,
    /// Why the entry does not belong into its directory.
    pub(crate) misfiled: Option<&'static str>,
}

impl Registration {
    /// Returns the address and the registration, or the reason why the entry is no instance.
    pub(crate) fn parse(directory: &str, entry: &InstanceRef<'_>) -> Result<(Address<'static>, Registration), String> {
        let stored = match entry.protocol {
            Some(_) => {
                let record = InstanceRecord::decode(entry.data);
                Some(record.ok_or("its record cannot be read; a newer version may have written it")?)
            }
            None => None,
        };
        let class = entry.class();
        let mut names = directory.rsplit('/');
        let Some(category) = tree::category_of_directory(directory) else {
            let (kind, record) = match entry.kind.zip(stored) {
                Some(registered) => registered,
                None => read_tree_node(directory, &entry.name, Some(entry.data))
                    .zip(class)
                    .map(|((_, record), class)| (class.kind, record))
                    .ok_or("its data is not a Curator instance with the name and ID of this path")?,
            };
            let facts = ProcessFacts::of_application(names.next().unwrap_or_default(), kind, &record);
            let mut registration = Registration::new(entry, kind, facts, Some(&record));
            if let Some(start) = record.metadata.get("timestamp").and_then(|start| start.parse().ok()) {
                registration.started_at = start;
            }
            return Ok((Address::new(record.host, record.port), registration));
        };
        let url =
            ServiceUrl::from_node_name(&entry.name).map_err(|error| format!("its name is not a valid URL: {error}"))?;
        let host = url
            .protocol()
            .and(url.host())
            .ok_or("its URL has no protocol or no host")?;
        let interface = names.nth(1).unwrap_or_default();
        let interface = percent::decode(interface).unwrap_or(interface.into());
        let facts = ProcessFacts::of_url(category, &interface, &url, class)
            .ok_or("its name is not a Dubbo URL of this interface")?;
        let mut registration = Registration::new(entry, InstanceKind::DubboProvider, facts, stored.as_ref());
        registration.started_at = url.number_or("timestamp", entry.registered_at);
        registration.process_id = url.number_or("pid", 0);
        let address = Address::new(host, url.port().unwrap_or(0));
        Ok((address.into_owned(), registration))
    }

    fn new(
        entry: &InstanceRef<'_>,
        kind: InstanceKind,
        facts: ProcessFacts,
        record: Option<&InstanceRecord>,
    ) -> Registration {
        let origin = match entry.protocol {
            Some(ClientProtocol::Site) => origin_of(record.and_then(|record| record.details.as_deref())),
            Some(ClientProtocol::Import) if entry.client.is_some() => Some(ClientProtocol::Nacos),
            local => local,
        };
        Registration {
            protocol: entry.protocol,
            origin,
            kind,
            lease: entry.lease,
            client: entry.client,
            registered_at: entry.registered_at,
            changed_at: entry.changed_at,
            started_at: entry.registered_at,
            version: entry.version,
            reported: entry.class().map_or(InstanceFacts::READY, |class| class.facts),
            liveness: Liveness::Alive,
            is_starting: record.is_some_and(|record| record.is_starting),
            is_provisional: entry.is_provisional(),
            is_protected: false,
            process_id: 0,
            facts: Arc::new(facts),
            entry: entry.stored(),
        }
    }

    /// Reads what can change while name and data stay the same.
    pub(crate) fn watch_state(&mut self, entry: &InstanceRef<'_>, is_directory_protected: bool) {
        self.lease = entry.lease;
        self.liveness = entry.liveness();
        // A URL is a name, which the list of the directory shows.
        let are_data_protected = self.kind != InstanceKind::DubboProvider && entry.is_protected();
        self.is_protected = entry.protocol.is_none() && (is_directory_protected || are_data_protected);
    }

    /// The name of its node: the id of an instance, or the encoded URL.
    pub fn id(&self) -> Cow<'_, str> {
        self.entry.name()
    }

    /// The data of its node, or its encoded record.
    pub(super) fn data(&self) -> &[u8] {
        self.entry.data()
    }

    /// What it reveals about its process.
    pub fn evidence(&self) -> Evidence {
        let parts = EntryParts {
            kind: self.kind,
            protocol: self.protocol,
            name: self.id(),
            data: self.data(),
            connection: self.protocol.map_or(self.lease, |_| self.client),
        };
        parts.evidence()
    }

    /// Identifies it in commands; `None` if it is a node of a ZooKeeper client.
    pub fn key(&self, directory: &ServiceDirectory) -> Option<RegistrationKey> {
        Some(RegistrationKey {
            namespace: directory.namespace.clone(),
            directory: directory.path.clone(),
            name: self.id().into(),
            protocol: self.protocol?,
            client: self.client,
        })
    }

    /// Whether a migration has copied it from Nacos.
    pub fn is_mirrored(&self) -> bool {
        self.protocol == Some(ClientProtocol::Import) && self.client.is_some()
    }

    /// The protocol in answers of the API.
    pub fn registered_through(&self) -> &'static str {
        self.protocol.map_or("zookeeper", ClientProtocol::name)
    }

    /// The URL of an entry of an interface.
    pub fn url(&self) -> Option<ServiceUrl> {
        if self.kind != InstanceKind::DubboProvider {
            return None;
        }
        ServiceUrl::from_node_name(&self.id()).ok()
    }

    /// All that its client has said, without the setting of the instance at `address`.
    pub fn record(&self, address: &Address<'_>) -> InstanceRecord {
        let data = self.entry.data();
        let record = match self.protocol {
            Some(_) => decode_record(&self.id(), data),
            None if self.kind == InstanceKind::DubboProvider => self.url().as_ref().and_then(record_of_url),
            None => read_tree_node("", "", Some(data)).map(|(_, record)| record),
        };
        // `parse` has read the same bytes.
        record.unwrap_or_else(|| InstanceRecord::new(&address.host, address.port, BTreeMap::new()))
    }
}

impl ProcessFacts {
    /// The state decides what is a provider. Returns `None` if the URL is neither a registration nor a rule.
    fn of_url(
        directory: Category,
        interface: &str,
        url: &ServiceUrl,
        class: Option<EntryClass>,
    ) -> Option<ProcessFacts> {
        let scheme = url.protocol().unwrap_or_default();
        let (role, misfiled) = match directory {
            _ if class.is_some_and(|class| class.is_provider) => (EntryRole::Provider, None),
            // Dubbo takes the category from the URL itself, whichever directory has it (`UrlUtils.isConfigurator`).
            Category::Providers | Category::Consumers if url.is_configurator() || url.is_router() => (
                EntryRole::Rule,
                Some("it is a rule, which belongs below `configurators` or `routers`"),
            ),
            Category::Providers | Category::Consumers if class.is_none() => return None,
            Category::Providers => (EntryRole::Rule, Some("its URL has another category than `providers`")),
            Category::Consumers => (EntryRole::Consumer, None),
            _ => (EntryRole::Rule, None),
        };
        // Dubbo has written `release` since 2.7.
        let of_protocol = url
            .parameter("dubbo")
            .map(|version| if version == "2.0.2" { "2.6" } else { version });
        let has_warm_up = role == EntryRole::Provider && url.parameter("timestamp").is_some();
        Some(ProcessFacts {
            role,
            key: Some(Arc::new(ServiceKey::new(
                interface,
                url.parameter("group"),
                url.parameter("version"),
            ))),
            application: url.parameter("application").unwrap_or_default().into(),
            release: url.parameter("release").or(of_protocol).unwrap_or_default().into(),
            scheme: scheme.into(),
            warm_up: if has_warm_up {
                // Dubbo treats a negative value as no warm-up.
                let millis = url
                    .number::<i64>("warmup")
                    .map(|millis| u64::try_from(millis).unwrap_or(0));
                millis.map_or(DEFAULT_WARM_UP, Duration::from_millis)
            } else {
                Duration::ZERO
            },
            misfiled,
        })
    }

    fn of_application(name: &str, kind: InstanceKind, record: &InstanceRecord) -> ProcessFacts {
        #[derive(Deserialize)]
        struct MetadataService {
            release: String,
        }
        let mut facts = ProcessFacts {
            role: EntryRole::Provider,
            key: None,
            application: name.into(),
            release: "".into(),
            scheme: if record.tls_port == Some(record.port) {
                "https"
            } else {
                "http"
            }
            .into(),
            warm_up: Duration::ZERO,
            misfiled: None,
        };
        if kind == InstanceKind::DubboApplication {
            let service = record.metadata.get("dubbo.metadata-service.url-params");
            let service = service.and_then(|text| serde_json::from_str::<MetadataService>(text).ok());
            facts.release = service.map_or(facts.release, |service| service.release.into());
            let endpoints = to_service_instance(name, record.clone()).endpoints();
            facts.scheme = endpoints.first().map_or("dubbo", |endpoint| &endpoint.protocol).into();
        }
        facts
    }
}

pub(crate) fn to_service_instance(application: &str, record: InstanceRecord) -> ServiceInstance {
    ServiceInstance {
        application: application.to_owned(),
        host: record.host,
        port: record.port,
        metadata: record.metadata,
    }
}
