//! The clients that follow a list or a configuration, whichever protocol and member they use.

pub(crate) mod clients;
mod selector_encoding;

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use ahash::RandomState;
use orana_access::{Caller, ProtocolKind};
use orana_core::ServiceSelector;
use orana_core::registry::tree;
use orana_member::MemberQueryHandler;
use orana_member::panic_policy::Mutex;
use orana_member::peer::CallError;
use orana_state::{ClientProtocol, LeaseId, ServiceDirectory};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use self::clients::{ClientCollector, ClientScope};
use crate::{Catalog, ConfigId, Instance, ListReader, ServiceId};

/// Of the questions between members.
pub(crate) const TOPIC: &str = "catalog";

/// For the clients that poll. The reads of streams end with their subscriptions.
const MAX_READS: usize = 500_000;
const MAX_LABEL_BYTES: usize = 100;
/// Eureka clients poll every 30 s and Nacos clients every 10 s. A client that misses a round has left.
const POLL_TIMEOUT: Duration = Duration::from_secs(40);

/// What a client has said about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientLabel {
    /// The name of its application.
    pub application: Option<String>,
    /// Its library and version.
    pub version: Option<String>,
}

/// A client that follows a list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscriber {
    /// Its protocol.
    pub protocol: ProtocolKind,
    /// Its connection. A client that polls uses many connections; it has its port for pushes, or 0.
    pub address: SocketAddr,
    /// What it has said about itself.
    pub label: ClientLabel,
    /// Its list contains all changes up to this revision; `i64::MAX` if it has the present list.
    pub revision: i64,
    /// The lease that owns its registration as a consumer.
    pub lease: Option<LeaseId>,
    /// The [`ServiceId::name`] that it follows, unless it reads all versions and groups in the directory.
    pub service: Option<Arc<str>>,
    /// The services that it has asked for, if its protocol sends a selector to the server, as `dubbo://` does.
    #[serde(with = "selector_encoding")]
    pub selector: Option<ServiceSelector>,
}

/// A subscriber with the directories that it follows.
#[derive(Debug, Serialize, Deserialize)]
pub struct ClientSubscriptions {
    /// The client.
    pub subscriber: Subscriber,
    /// Positions in the list of the question.
    pub directories: Vec<usize>,
}

/// The subscribers of all members.
#[derive(Debug, Default)]
pub struct SubscriberReport {
    /// For each directory of the question, sorted by protocol and address.
    pub by_directory: Vec<Vec<Arc<Subscriber>>>,
    /// The addresses of the members that did not answer.
    pub unresponsive_members: Vec<String>,
    /// The addresses of the members whose clients may be reconnecting or between two polls, for example after a restart,
    /// each with the time until those clients are known again.
    pub members_missing_clients: Vec<(String, Duration)>,
}

/// One member's response to [`Query::Subscribers`].
#[derive(Serialize, Deserialize)]
struct MemberSubscribers {
    subscriptions: Vec<ClientSubscriptions>,
    missing_clients_for: Duration,
}

/// A client that follows a configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ConfigListener {
    /// Its protocol.
    pub protocol: ProtocolKind,
    /// Its connection.
    pub address: SocketAddr,
    /// What it has said about itself.
    pub label: ClientLabel,
    /// Whether it has the latest change. A ZooKeeper client has it when it watches again.
    pub is_current: bool,
    /// What decides which release it gets; `None` if its protocol has no canary releases.
    pub client: Option<crate::ConfigClient>,
}

/// A protocol adapter whose clients keep a connection. Its functions may block.
pub trait SubscriberSource: Send + Sync {
    /// Adds all its clients, with what they follow.
    fn collect_clients(&self, collector: &mut ClientCollector<'_>);

    /// Its clients that follow any of these directories.
    fn subscribers(&self, _directories: &[ServiceDirectory]) -> Vec<ClientSubscriptions> {
        Vec::new()
    }

    /// Its clients that follow a configuration.
    fn listeners(&self, _config: &ConfigId) -> Vec<ConfigListener> {
        Vec::new()
    }
}

/// A question to each member.
#[derive(Serialize, Deserialize)]
enum Query {
    Subscribers {
        directories: Vec<ServiceDirectory>,
        /// A member that has not applied this revision does not answer.
        revision: i64,
    },
    Listeners(ConfigId),
    Clients(ClientScope),
}

impl ClientLabel {
    /// Leaves out empty texts and the placeholders of Nacos, and shortens long ones.
    pub fn new(application: &str, version: &str) -> ClientLabel {
        let known = |text: &str| {
            let is_known = !matches!(text, "" | "unknown" | "-");
            is_known.then(|| text[..text.floor_char_boundary(MAX_LABEL_BYTES)].to_owned())
        };
        ClientLabel {
            application: known(application),
            version: known(version),
        }
    }
}

impl Subscriber {
    /// Equal for all subscriptions of one client.
    pub fn client(&self) -> (ProtocolKind, SocketAddr) {
        (self.protocol, self.address)
    }

    /// Whether it has subscribed with `interface=*`. Such a client does not depend on any particular service, so it
    /// neither makes an empty service a problem nor prevents its removal.
    pub(crate) fn selects_any_interface(&self) -> bool {
        self.selector
            .as_ref()
            .is_some_and(|selector| selector.as_key().interface() == ServiceSelector::ANY)
    }

    /// Whether a subscriber of the directory of `service` follows this service.
    pub fn subscribes_to(&self, service: &ServiceId) -> bool {
        let selects = |selector: &ServiceSelector| service.key().is_some_and(|key| selector.matches(key));
        self.service.as_ref().is_none_or(|name| *name == service.name) && self.selector.as_ref().is_none_or(selects)
    }
}

/// Finds the subscriptions of a registered consumer.
pub(crate) struct ByClient<'s> {
    by_lease: BTreeMap<LeaseId, &'s Subscriber>,
    /// A client that polls has no lease in common with its registration.
    by_host: BTreeMap<(IpAddr, ProtocolKind), &'s Subscriber>,
}

impl<'s> ByClient<'s> {
    pub(crate) fn new(subscribers: impl Iterator<Item = &'s Subscriber>) -> ByClient<'s> {
        let mut by_lease = BTreeMap::new();
        let mut by_host = BTreeMap::new();
        for subscriber in subscribers {
            match subscriber.lease {
                Some(lease) => by_lease.insert(lease, subscriber),
                None => by_host.insert(
                    (subscriber.address.ip().to_canonical(), subscriber.protocol),
                    subscriber,
                ),
            };
        }
        ByClient { by_lease, by_host }
    }

    pub(crate) fn find(&self, consumer: &Instance) -> impl Iterator<Item = &'s Subscriber> {
        let leases = consumer
            .registrations
            .iter()
            .filter_map(|registration| registration.lease);
        let host = consumer.address.host.parse::<IpAddr>().ok();
        let protocols = consumer
            .registrations
            .iter()
            .flat_map(|registration| protocols_of(registration.protocol));
        let of_host = protocols.filter_map(move |protocol| self.by_host.get(&(host?, *protocol)));
        leases
            .filter_map(|lease| self.by_lease.get(&lease))
            .chain(of_host)
            .copied()
    }
}

/// The protocol adapters at which the client of a registration subscribes. A subscriber of another one is another
/// process, even on the same host.
fn protocols_of(protocol: Option<ClientProtocol>) -> &'static [ProtocolKind] {
    match protocol {
        None => &[ProtocolKind::ZooKeeper, ProtocolKind::Dubbo],
        Some(ClientProtocol::Nacos) => &[ProtocolKind::Nacos],
        Some(ClientProtocol::Eureka) => &[ProtocolKind::Eureka],
        Some(ClientProtocol::Http) => &[ProtocolKind::Http],
        // A copy does not name the protocol of its client.
        Some(ClientProtocol::Import | ClientProtocol::Site) => &ProtocolKind::ALL,
    }
}

/// The last list that each HTTP client has received.
#[derive(Default)]
pub struct ListReads {
    clients: Mutex<ReadTable>,
    hasher: RandomState,
}

#[derive(Default)]
struct ReadTable {
    by_client: HashMap<(ProtocolKind, SocketAddr), ClientReads, RandomState>,
    reads: usize,
    /// The part of `reads` of each address.
    by_address: HashMap<IpAddr, usize, RandomState>,
}

struct ClientReads {
    caller: Caller,
    label: ClientLabel,
    lease: Option<LeaseId>,
    polls: bool,
    /// By the hash of directory and service.
    lists: HashMap<u64, LastRead, RandomState>,
}

struct LastRead {
    directory: Option<ServiceDirectory>,
    directory_hash: u64,
    service: Option<Arc<str>>,
    revision: i64,
    at: Instant,
}

/// A client has received a list.
pub struct ListRead<'r> {
    /// The client.
    pub caller: &'r Caller,
    /// Tells the clients of one host apart; 0 if nothing does.
    pub port: u16,
    /// Whether the client is a subscriber while it polls. Otherwise it is one until [`ListReads::forget`].
    pub polls: bool,
    /// As in [`Subscriber::service`].
    pub service: Option<&'r Arc<str>>,
    /// `None` for all applications at once, as Eureka clients read them.
    pub directory: Option<&'r ServiceDirectory>,
    /// The list contains all changes up to this revision.
    pub revision: i64,
    /// The lease that owns the registrations of the client.
    pub lease: Option<LeaseId>,
}

impl ListReads {
    /// Notes a read. `label` is called for a new client.
    pub fn record(&self, read: &ListRead<'_>, now: Instant, label: impl FnOnce() -> ClientLabel) {
        let origin = read.caller.origin();
        let hash = self.hasher.hash_one((read.directory, read.service));
        let mut table = self.clients.lock();
        // An address gets half of what the others leave.
        let of_address = table.by_address.get(&origin.address).copied().unwrap_or(0);
        let has_room = !read.polls || table.reads + of_address < MAX_READS;
        let key = (origin.protocol, (origin.address, read.port).into());
        if !has_room && !table.by_client.contains_key(&key) {
            return;
        }
        let client = table.by_client.entry(key).or_insert_with(|| ClientReads {
            caller: read.caller.clone(),
            label: label(),
            lease: read.lease,
            polls: read.polls,
            lists: HashMap::default(),
        });
        let is_new = !client.lists.contains_key(&hash);
        if has_room || !is_new {
            let last = LastRead {
                directory: read.directory.cloned(),
                directory_hash: self.hasher.hash_one(read.directory),
                service: read.service.cloned(),
                revision: read.revision,
                at: now,
            };
            client.lists.insert(hash, last);
            if is_new && read.polls {
                table.reads += 1;
                *table.by_address.entry(origin.address).or_default() += 1;
            }
        }
    }

    /// The stream of a client has ended.
    pub fn forget(&self, caller: &Caller, port: u16) {
        let origin = caller.origin();
        let key = (origin.protocol, (origin.address, port).into());
        self.clients.lock().by_client.remove(&key);
    }

    pub(crate) fn prune(&self, now: Instant) {
        let mut table = self.clients.lock();
        table.by_client.retain(|_, client| {
            if client.polls {
                client.lists.retain(|_, last| now < last.at + POLL_TIMEOUT);
            }
            !client.lists.is_empty()
        });
        let mut by_address: HashMap<IpAddr, usize, RandomState> = HashMap::default();
        for ((_, address), client) in table.by_client.iter().filter(|(_, client)| client.polls) {
            *by_address.entry(address.ip()).or_default() += client.lists.len();
        }
        table.reads = by_address.values().sum();
        table.by_address = by_address;
    }

    /// `applications` are the positions of the directories that are in the list of all applications.
    fn subscribers(&self, directories: &[ServiceDirectory], applications: &[usize]) -> Vec<ClientSubscriptions> {
        let hashes = directories
            .iter()
            .map(|directory| self.hasher.hash_one(Some(directory)));
        let mut positions: HashMap<u64, Vec<usize>, RandomState> = HashMap::default();
        for (position, hash) in hashes.enumerate() {
            positions.entry(hash).or_default().push(position);
        }
        positions.insert(self.hasher.hash_one(None::<&ServiceDirectory>), applications.to_vec());
        let mut found = Vec::new();
        for ((protocol, address), client) in &self.clients.lock().by_client {
            let mut by_revision: BTreeMap<_, Vec<usize>> = BTreeMap::new();
            for last in client.lists.values() {
                for position in positions.get(&last.directory_hash).into_iter().flatten() {
                    let directory = &directories[*position];
                    if client.caller.sees(&directory.namespace, &directory.path) {
                        by_revision
                            .entry((last.revision, &last.service))
                            .or_default()
                            .push(*position);
                    }
                }
            }
            found.extend(
                by_revision
                    .into_iter()
                    .map(|((revision, service), directories)| ClientSubscriptions {
                        subscriber: Subscriber {
                            protocol: *protocol,
                            address: *address,
                            label: client.label.clone(),
                            revision,
                            lease: client.lease,
                            service: service.clone(),
                            selector: None,
                        },
                        directories,
                    }),
            );
        }
        found
    }
}

impl Catalog {
    /// Lets a protocol adapter name its subscribers and listeners, as long as it exists.
    pub fn add_source(&self, source: Weak<dyn SubscriberSource>) {
        self.sources.lock().push(source);
    }

    /// The clients of all members that follow these directories. A member that has not applied `revision` counts
    /// as silent.
    pub async fn subscribers(&self, directories: &[ServiceDirectory], revision: i64) -> SubscriberReport {
        let query = Query::Subscribers {
            directories: directories.to_vec(),
            revision,
        };
        let (responses, unresponsive_members) = self.query_members::<MemberSubscribers>(&query).await;
        let mut subscriptions = Vec::new();
        let mut members_missing_clients = Vec::new();
        for (member, response) in responses {
            subscriptions.extend(response.subscriptions);
            if !response.missing_clients_for.is_zero() {
                members_missing_clients.push((member, response.missing_clients_for));
            }
        }
        SubscriberReport {
            by_directory: by_directory(subscriptions, directories.len()),
            unresponsive_members,
            members_missing_clients,
        }
    }

    /// The clients of all members that follow a configuration. Leaves out members that do not answer.
    pub async fn config_listeners(&self, config: &ConfigId) -> Vec<ConfigListener> {
        let (listeners, _) = self.ask_for_listeners(config).await;
        listeners
    }

    /// [`Catalog::config_listeners`], and the addresses of the members that did not answer.
    pub async fn ask_for_listeners(&self, config: &ConfigId) -> (Vec<ConfigListener>, Vec<String>) {
        let (mut listeners, silent) = self
            .ask_members::<ConfigListener>(&Query::Listeners(config.clone()))
            .await;
        listeners.sort_by_key(|listener| (listener.protocol, listener.address));
        (listeners, silent)
    }

    /// The rows of all members, and the addresses of the members that did not answer.
    async fn ask_members<T: DeserializeOwned>(&self, query: &Query) -> (Vec<T>, Vec<String>) {
        let (responses, silent) = self.query_members::<Vec<T>>(query).await;
        (responses.into_iter().flat_map(|(_, rows)| rows).collect(), silent)
    }

    /// The response of each member with its address, and the addresses of the members that did not answer.
    async fn query_members<T: DeserializeOwned>(&self, query: &Query) -> (Vec<(String, T)>, Vec<String>) {
        // Writing to memory cannot fail.
        let query = postcard::to_allocvec(query).unwrap_or_default();
        let mut rows = Vec::new();
        let mut silent = Vec::new();
        for response in self.member.query_members(TOPIC, &query).await {
            match response
                .result
                .ok()
                .and_then(|bytes| postcard::from_bytes::<T>(&bytes).ok())
            {
                Some(body) => rows.push((response.address, body)),
                None => silent.push(response.address),
            }
        }
        // The responses come in the order of their arrival.
        rows.sort_by(|(one, _), (other, _)| one.cmp(other));
        silent.sort();
        (rows, silent)
    }

    fn sources(&self) -> Vec<Arc<dyn SubscriberSource>> {
        self.sources.lock().iter().filter_map(Weak::upgrade).collect()
    }

    fn own_subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ClientSubscriptions> {
        let is_in_eureka_list = |directory: &ServiceDirectory| {
            directory.namespace.is_public() && tree::is_application_directory(&directory.path) && {
                let listing = self.index.listing(directory);
                // A drained instance was in the list until its clients have polled.
                let is_plain = |instance: &Instance| instance.is_drained && !instance.is_dubbo_application();
                listing.instances().any(is_plain) || !listing.listed(ListReader::Eureka).is_empty()
            }
        };
        let applications = (0..directories.len()).filter(|position| is_in_eureka_list(&directories[*position]));
        self.list_reads.prune(Instant::now());
        let mut found = self
            .list_reads
            .subscribers(directories, &applications.collect::<Vec<_>>());
        for source in self.sources() {
            found.extend(source.subscribers(directories));
        }
        found
    }
}

/// A client that polls may have asked several members. Its newest list counts.
fn by_directory(responses: Vec<ClientSubscriptions>, directories: usize) -> Vec<Vec<Arc<Subscriber>>> {
    let mut lists: Vec<Vec<Arc<Subscriber>>> = vec![Vec::new(); directories];
    for following in responses {
        let subscriber = Arc::new(following.subscriber);
        for position in following.directories {
            if let Some(list) = lists.get_mut(position) {
                list.push(subscriber.clone());
            }
        }
    }
    for list in &mut lists {
        list.sort_by_cached_key(|one| {
            (
                one.client(),
                one.service.clone(),
                one.selector.clone(),
                std::cmp::Reverse(one.revision),
            )
        });
        list.dedup_by(|one, other| {
            one.client() == other.client() && one.service == other.service && one.selector == other.selector
        });
    }
    lists
}

impl MemberQueryHandler for Catalog {
    fn respond(&self, query: &[u8]) -> Result<Vec<u8>, CallError> {
        let response = match postcard::from_bytes(query).map_err(CallError::invalid_message)? {
            Query::Clients(scope) => postcard::to_allocvec(&self.own_clients(&scope)),
            Query::Subscribers { revision, .. } if self.revision() < revision => {
                return Err(CallError::Behind);
            }
            Query::Subscribers { directories, .. } => postcard::to_allocvec(&MemberSubscribers {
                subscriptions: self.own_subscribers(&directories),
                // Second, so that a client that has just left the subscriptions is counted here.
                missing_clients_for: self.member.missing_clients_for(POLL_TIMEOUT),
            }),
            Query::Listeners(config) => {
                let sources = self.sources();
                let listeners = sources.iter().flat_map(|source| source.listeners(&config));
                let listeners: Vec<_> = listeners.chain(self.feed.configs.listeners(&config)).collect();
                postcard::to_allocvec(&listeners)
            }
        };
        response.map_err(CallError::invalid_message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_current_subscription_does_not_hide_a_stale_one_with_another_selector() {
        let subscription = |key: &str, revision| ClientSubscriptions {
            subscriber: Subscriber {
                protocol: ProtocolKind::Dubbo,
                address: ([10, 0, 0, 1], 1).into(),
                label: ClientLabel::default(),
                revision,
                lease: None,
                service: None,
                selector: Some(ServiceSelector::new(orana_core::ServiceKey::parse(key))),
            },
            directories: vec![0],
        };
        let lists = by_directory(vec![subscription("a/a.B", 9), subscription("b/a.B", 0)], 1);
        assert_eq!(lists[0].iter().map(|one| one.revision).min(), Some(0));
    }

    #[test]
    fn a_client_that_polls_several_members_counts_once_with_its_newest_list() {
        let following = |revision| ClientSubscriptions {
            subscriber: Subscriber {
                protocol: ProtocolKind::Eureka,
                address: ([10, 0, 0, 1], 0).into(),
                label: ClientLabel::default(),
                revision,
                lease: None,
                service: None,
                selector: None,
            },
            directories: vec![1, 7],
        };
        let lists = by_directory(vec![following(3), following(9), following(5)], 2);
        let revisions = |list: &Vec<Arc<Subscriber>>| list.iter().map(|one| one.revision).collect::<Vec<_>>();
        assert_eq!(lists.iter().map(revisions).collect::<Vec<_>>(), [vec![], vec![9]]);
    }
}
