//! The clients that subscribe to a list or listen to a config, whichever protocol and member they use.

pub(crate) mod clients;
mod index;
mod list_reads;
mod selector_encoding;

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_access::ProtocolKind;
use orana_core::registry::tree;
use orana_core::{Revision, ServiceSelector};
use orana_member::MemberError;
use orana_member::peer::CallError;
use orana_member::{MemberAnswer, MemberQuery};
use orana_state::{ClientProtocol, LeaseId, ServiceDirectory};
use serde::{Deserialize, Serialize};

use self::clients::{ClientCollector, ClientsQuery};
use crate::{Catalog, ConfigId, Instance, ListReader, ServiceId};

pub use self::index::SubscriberIndex;
pub use self::list_reads::{ListRead, ListReads};

const MAX_LABEL_BYTES: usize = 100;
/// Eureka clients poll every 30 s and Nacos clients every 10 s. A client that misses a round has left.
const POLL_TIMEOUT: Duration = Duration::from_secs(40);

/// The protocol, address and account of a client.
type ClientKey = (ProtocolKind, SocketAddr, Option<Arc<str>>);

/// The application and version that a client reports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientLabel {
    /// The name of its application.
    pub application: Option<String>,
    /// Its library and version.
    pub version: Option<String>,
}

/// How recent a subscriber's list is. A more recent one compares as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ListProgress {
    /// The list has every change up to this revision, and may lack later ones.
    Through(Revision),
    /// No change is waiting to reach the client.
    Current,
}

impl ListProgress {
    /// Whether the list reflects the change with this revision.
    pub fn includes(self, revision: Revision) -> bool {
        self >= ListProgress::Through(revision)
    }
}

/// A client that subscribes to a list of instances.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subscriber {
    /// Its protocol.
    pub protocol: ProtocolKind,
    /// The client's address. A polling client uses many connections, so its port is its push port, or 0.
    pub address: SocketAddr,
    /// Tells apart the HTTP clients behind one NAT address. `None` for anonymous clients and for other connections.
    pub account: Option<Arc<str>>,
    /// The application and version that the client reports.
    pub label: ClientLabel,
    /// How recent the client's list is.
    pub progress: ListProgress,
    /// The lease that owns its registration as a consumer.
    pub lease: Option<LeaseId>,
    /// The subscribed [`ServiceId::name`]; `None` if the client reads all versions and groups in the directory.
    pub service: Option<Arc<str>>,
    /// The services that it has asked for, if its protocol sends a selector to the server, as `dubbo://` does.
    #[serde(with = "selector_encoding")]
    pub selector: Option<ServiceSelector>,
}

/// A subscriber with the directories that it subscribes to.
#[derive(Debug, Serialize, Deserialize)]
pub struct ClientSubscriptions {
    /// The client.
    pub subscriber: Subscriber,
    /// Indexes into the directories of the query.
    pub directories: Vec<usize>,
    /// The time since the client read these lists; `None` if it does not poll.
    pub poll_age: Option<Duration>,
}

/// The subscribers of all members.
#[derive(Debug, Default)]
pub struct SubscriberReport {
    /// The subscribers of each directory in the query, sorted by protocol and address.
    pub by_directory: Vec<Vec<Arc<Subscriber>>>,
    /// The addresses of the members that did not answer.
    pub unresponsive_members: Vec<String>,
    /// The addresses of the members whose clients may be reconnecting or between two polls, for example after a restart,
    /// each with the time until those clients are known again.
    pub members_missing_clients: Vec<(String, Duration)>,
    /// The addresses of the members that push these lists to Nacos 1.x clients over UDP.
    pub members_with_udp_clients: Vec<String>,
    /// Whether a member is too busy to let its missing clients subscribe again.
    pub has_overloaded_member: bool,
}

/// One member's response to a [`SubscribersQuery`].
#[derive(Serialize, Deserialize)]
struct MemberSubscribers {
    subscriptions: Vec<ClientSubscriptions>,
    missing_clients_for: Duration,
    is_overloaded: bool,
}

impl ClientSubscriptions {
    fn gets_udp_pushes(&self) -> bool {
        let Subscriber { protocol, address, .. } = self.subscriber;
        protocol == ProtocolKind::Nacos && self.poll_age.is_some() && address.port() != 0
    }
}

/// A client that listens to a config.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ConfigListener {
    /// Its protocol.
    pub protocol: ProtocolKind,
    /// Its connection.
    pub address: SocketAddr,
    /// Its [account](orana_access::Caller::account_name).
    pub account: Option<Arc<str>>,
    /// The application and version that the client reports.
    pub label: ClientLabel,
    /// Whether the client has the latest change. A ZooKeeper client counts as current once it sets its watch again.
    pub is_current: bool,
    /// Why it cannot use the latest change. Only clients of the HTTP API report that.
    pub rejection: Option<String>,
    /// What decides which release it gets; `None` if its protocol has no canary releases.
    pub client: Option<crate::ConfigClient>,
}

/// A protocol adapter whose clients keep a connection. Its functions may block.
pub trait SubscriberSource: Send + Sync {
    /// Adds all its clients, with what they follow. A client must be described before its subscriptions are added,
    /// because the scope can select clients by their application.
    fn collect_clients(&self, collector: &mut ClientCollector<'_>);

    /// The adapter's clients that subscribe to any of these directories.
    fn subscribers(&self, _directories: &[ServiceDirectory]) -> Vec<ClientSubscriptions> {
        Vec::new()
    }

    /// The adapter's clients that listen to a config.
    fn listeners(&self, _config: &ConfigId) -> Vec<ConfigListener> {
        Vec::new()
    }
}

/// Asks a member for the subscribers of these directories.
#[derive(Serialize, Deserialize)]
struct SubscribersQuery {
    directories: Vec<ServiceDirectory>,
    /// A member that has not applied this revision does not answer.
    revision: Revision,
}

/// Asks a member for the listeners of each of these configs.
#[derive(Serialize, Deserialize)]
struct ListenersQuery(Vec<ConfigId>);

impl MemberQuery for SubscribersQuery {
    const NAME: &'static str = "subscribers";
    type Answer = MemberSubscribers;
}

impl MemberQuery for ListenersQuery {
    const NAME: &'static str = "config-listeners";
    type Answer = Vec<Vec<ConfigListener>>;
}

impl ClientLabel {
    /// Ignores empty values and Nacos' placeholders, and truncates long values.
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
    pub fn client(&self) -> ClientKey {
        (self.protocol, self.address, self.account.clone())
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

/// The protocols through which the owner of a registration can subscribe. A subscriber that uses any other protocol is
/// a different process, even on the same host.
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

/// The listeners of several configs, at the members that have answered.
pub struct Listeners {
    /// The listeners of each config, in the order of the request.
    pub by_config: Vec<Vec<ConfigListener>>,
    /// The peer addresses of the members that did not answer.
    pub silent_members: Vec<String>,
    /// An error if a silent member still has its clients. Check it before you decide anything from the listeners.
    pub none_late: Result<(), MemberError>,
}

impl Catalog {
    /// Lets a protocol adapter name its subscribers and listeners, as long as it exists.
    pub fn add_source(&self, source: Weak<dyn SubscriberSource>) {
        self.sources.lock().push(source);
    }

    /// The clients of all members that subscribe to these directories. A member that has not applied `revision` counts
    /// as unresponsive.
    pub async fn subscribers(&self, directories: &[ServiceDirectory], revision: Revision) -> SubscriberReport {
        let query = SubscribersQuery {
            directories: directories.to_vec(),
            revision,
        };
        let started = Instant::now();
        let answers = self.member.ask(&query).await;
        let unresponsive_members = answers.silent_addresses();
        let query_time = started.elapsed();
        let mut subscriptions = Vec::new();
        let mut members_missing_clients = Vec::new();
        let mut members_with_udp_clients = Vec::new();
        let has_overloaded_member = answers.received.iter().any(|answer| answer.value.is_overloaded);
        for MemberAnswer {
            address: member,
            value: response,
        } in answers.received
        {
            if !response.missing_clients_for.is_zero() {
                members_missing_clients.push((member.clone(), response.missing_clients_for));
            }
            let of_member = response.subscriptions;
            if of_member.iter().any(ClientSubscriptions::gets_udp_pushes) {
                members_with_udp_clients.push(member);
            }
            subscriptions.extend(of_member);
        }
        SubscriberReport {
            by_directory: by_directory(subscriptions, directories.len(), query_time),
            unresponsive_members,
            members_missing_clients,
            members_with_udp_clients,
            has_overloaded_member,
        }
    }

    /// The listeners of several configs, with one request to each member.
    pub async fn listeners(&self, configs: &[ConfigId]) -> Listeners {
        let answers = self.member.ask(&ListenersQuery(configs.to_vec())).await;
        let silent_members = answers.silent_addresses();
        let none_late = answers.check_none_late();
        let mut by_config = vec![Vec::new(); configs.len()];
        for response in answers.partial() {
            for (listeners, of_member) in by_config.iter_mut().zip(response) {
                listeners.extend(of_member);
            }
        }
        for listeners in &mut by_config {
            listeners.sort_by_key(|listener| (listener.protocol, listener.address));
        }
        Listeners {
            by_config,
            silent_members,
            none_late,
        }
    }

    fn sources(&self) -> Vec<Arc<dyn SubscriberSource>> {
        self.sources.lock().iter().filter_map(Weak::upgrade).collect()
    }

    /// The clients of this member that subscribe to these directories. Blocks.
    pub fn own_subscribers(&self, directories: &[ServiceDirectory]) -> Vec<ClientSubscriptions> {
        self.find_subscribers(directories, false)
    }

    /// Eureka clients do not depend on an application without listed instances. They still count if the caller
    /// `awaits_change`, because they may not have seen the last instance leave.
    fn find_subscribers(&self, directories: &[ServiceDirectory], awaits_change: bool) -> Vec<ClientSubscriptions> {
        let is_in_eureka_list = |directory: &ServiceDirectory| {
            directory.namespace.is_public() && tree::is_application_directory(&directory.path) && {
                let listing = self.index.listing(directory);
                // Polling clients keep a drained instance in their list until they poll again.
                let is_plain = |instance: &Instance| instance.is_drained && !instance.is_dubbo_application();
                awaits_change || listing.instances().any(is_plain) || !listing.listed(ListReader::Eureka).is_empty()
            }
        };
        let mut applications = Vec::new();
        if self.list_reads.has_readers_of_all_applications() {
            applications.extend((0..directories.len()).filter(|position| is_in_eureka_list(&directories[*position])));
        }
        let mut found = self.list_reads.subscribers(directories, &applications, Instant::now());
        for source in self.sources() {
            found.extend(source.subscribers(directories));
        }
        found
    }

    /// The clients of this member that listen to a config. Blocks.
    pub fn own_listeners(&self, config: &ConfigId) -> Vec<ConfigListener> {
        let mut listeners = self.feed.configs.listeners(config);
        for source in self.sources() {
            listeners.extend(source.listeners(config));
        }
        listeners
    }
}

/// A client that polls may have asked several members. It holds the list from its last poll, which is not the newest
/// one if that member was behind. The members measured the ages of the polls up to `query_time` apart, so the older
/// list counts if two polls are closer than that.
fn by_directory(
    mut responses: Vec<ClientSubscriptions>,
    directories: usize,
    query_time: Duration,
) -> Vec<Vec<Arc<Subscriber>>> {
    fn identity(one: &Subscriber) -> impl Ord {
        (one.protocol, one.address, &one.account, &one.service, &one.selector)
    }
    responses.sort_unstable_by(|one, other| {
        let (one, other) = (&one.subscriber, &other.subscriber);
        let newest_first = other.progress.cmp(&one.progress);
        identity(one).cmp(&identity(other)).then(newest_first)
    });
    let mut lists: Vec<Vec<Arc<Subscriber>>> = vec![Vec::new(); directories];
    // The poll age of the last subscriber in each list.
    let mut last_ages: Vec<Option<Duration>> = vec![None; directories];
    for response in responses {
        let subscriber = Arc::new(response.subscriber);
        for position in response.directories {
            let (Some(list), Some(last_age)) = (lists.get_mut(position), last_ages.get_mut(position)) else {
                continue;
            };
            if list.last().is_some_and(|last| identity(last) == identity(&subscriber)) {
                let ages = response.poll_age.zip(*last_age);
                let may_be_later = ages.is_some_and(|(age, last_age)| age.saturating_sub(query_time) <= last_age);
                if !may_be_later {
                    continue;
                }
                list.pop();
            }
            list.push(subscriber.clone());
            *last_age = response.poll_age;
        }
    }
    lists
}

impl Catalog {
    /// Tells the other members about this member's subscribers, listeners and clients.
    pub(crate) fn answer_subscriber_queries(self: &Arc<Self>) {
        self.member.answer(self, Catalog::report_subscribers);
        self.member.answer(self, |catalog, ListenersQuery(configs)| {
            Ok(configs.iter().map(|config| catalog.own_listeners(config)).collect())
        });
        self.member
            .answer(self, |catalog, ClientsQuery(scope)| Ok(catalog.own_clients(&scope)));
    }

    fn report_subscribers(&self, query: SubscribersQuery) -> Result<MemberSubscribers, CallError> {
        if self.revision() < query.revision {
            return Err(CallError::Behind);
        }
        let awaits_change = query.revision > Revision::ZERO;
        Ok(MemberSubscribers {
            subscriptions: self.find_subscribers(&query.directories, awaits_change),
            // This comes second, so that a client that has just left the subscriptions is counted here.
            missing_clients_for: self.member.missing_clients_for(POLL_TIMEOUT),
            is_overloaded: self.member.is_overloaded(Instant::now()),
        })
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
                account: None,
                label: ClientLabel::default(),
                progress: ListProgress::Through(Revision(revision)),
                lease: None,
                service: None,
                selector: Some(ServiceSelector::new(orana_core::ServiceKey::parse(key))),
            },
            directories: vec![0],
            poll_age: None,
        };
        let lists = by_directory(
            vec![subscription("a/a.B", 9), subscription("b/a.B", 0)],
            1,
            Duration::ZERO,
        );
        assert_eq!(
            lists[0].iter().map(|one| one.progress).min(),
            Some(ListProgress::Through(Revision::ZERO))
        );
    }

    fn poll(revision: i64, age_ms: u64) -> ClientSubscriptions {
        ClientSubscriptions {
            subscriber: Subscriber {
                protocol: ProtocolKind::Eureka,
                address: ([10, 0, 0, 1], 0).into(),
                account: None,
                label: ClientLabel::default(),
                progress: ListProgress::Through(Revision(revision)),
                lease: None,
                service: None,
                selector: None,
            },
            directories: vec![1, 7],
            poll_age: Some(Duration::from_millis(age_ms)),
        }
    }

    #[test]
    fn a_client_that_polls_several_members_counts_once_with_its_last_list() {
        let mut neighbor = poll(9, 0);
        neighbor.subscriber.account = Some("bank".into());
        for (case, polls, expected) in [
            (
                "the last is the newest",
                vec![poll(3, 900), poll(9, 0), poll(5, 500)],
                vec![9],
            ),
            (
                "the last member was behind",
                vec![poll(3, 900), poll(9, 500), poll(5, 0)],
                vec![5],
            ),
            (
                "a later poll has caught up",
                vec![poll(9, 900), poll(5, 500), poll(9, 0)],
                vec![9],
            ),
            ("the order is unknown", vec![poll(9, 0), poll(5, 10)], vec![5]),
            (
                "another account is another client",
                vec![poll(3, 500), neighbor],
                vec![3, 9],
            ),
        ] {
            let lists = by_directory(polls, 2, Duration::from_millis(10));
            assert!(lists[0].is_empty(), "{case}");
            assert_eq!(
                Vec::from_iter(lists[1].iter().map(|one| one.progress)),
                Vec::from_iter(expected.into_iter().map(Revision).map(ListProgress::Through)),
                "{case}"
            );
        }
    }
}
