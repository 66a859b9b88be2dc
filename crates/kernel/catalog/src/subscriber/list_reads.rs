//! The subscribers without a connection of their own: HTTP clients that poll lists, or receive them in a stream.

use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use ahash::RandomState;
use orana_access::Caller;
use orana_core::Revision;
use orana_member::panic_policy::Mutex;
use orana_state::{LeaseId, ServiceDirectory};

use super::clients::{ClientCollector, DeliveryReceipt, SubscriptionTarget};
use super::{ClientKey, ClientLabel, ClientSubscriptions, ListProgress, POLL_TIMEOUT, Subscriber, SubscriberIndex};

/// For the clients that poll. The reads of streams end with their subscriptions.
const MAX_READS: usize = 500_000;

/// The last list that each HTTP client has received.
#[derive(Default)]
pub struct ListReads {
    clients: Mutex<ReadTable>,
    hasher: RandomState,
}

#[derive(Default)]
struct ReadTable {
    by_client: HashMap<ClientKey, ClientReads, RandomState>,
    /// By the hash of a directory: its readers, each with the key of the read in [`ClientReads::lists`].
    by_directory: SubscriberIndex<u64, (ClientKey, u64)>,
    reads: usize,
    /// The part of `reads` of each address.
    by_address: HashMap<IpAddr, usize, RandomState>,
}

struct ClientReads {
    caller: Caller,
    label: ClientLabel,
    lease: Option<LeaseId>,
    polls: bool,
    first_read_at: Instant,
    /// By the hash of directory and service.
    lists: HashMap<u64, LastRead, RandomState>,
}

struct LastRead {
    directory: Option<ServiceDirectory>,
    directory_hash: u64,
    service: Option<Arc<str>>,
    revision: Revision,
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
    pub revision: Revision,
    /// The lease that owns the registrations of the client.
    pub lease: Option<LeaseId>,
}

impl LastRead {
    fn is_recent(&self, now: Instant) -> bool {
        now < self.at + POLL_TIMEOUT
    }
}

impl ClientReads {
    /// Whether a read still makes the client a subscriber. The table is only pruned from time to time.
    fn is_subscribed(&self, last: &LastRead, now: Instant) -> bool {
        !self.polls || last.is_recent(now)
    }
}

impl ListReads {
    /// Notes a read. `label` is called for a new client.
    pub fn record(&self, read: &ListRead<'_>, now: Instant, label: impl FnOnce() -> ClientLabel) {
        let origin = read.caller.origin();
        let hash = self.hasher.hash_one((read.directory, read.service));
        let directory_hash = self.hasher.hash_one(read.directory);
        let table = &mut *self.clients.lock();
        // An address gets half of what the others leave.
        let of_address = table.by_address.get(&origin.address).copied().unwrap_or(0);
        let has_room = !read.polls || table.reads + of_address < MAX_READS;
        let key = (
            origin.protocol,
            (origin.address, read.port).into(),
            read.caller.account_name(),
        );
        if !has_room && !table.by_client.contains_key(&key) {
            return;
        }
        let client = table.by_client.entry(key.clone()).or_insert_with(|| ClientReads {
            caller: read.caller.clone(),
            label: label(),
            lease: read.lease,
            polls: read.polls,
            first_read_at: now,
            lists: HashMap::default(),
        });
        let is_new = !client.lists.contains_key(&hash);
        if has_room || !is_new {
            let last = LastRead {
                directory: read.directory.cloned(),
                directory_hash,
                service: read.service.cloned(),
                revision: read.revision,
                at: now,
            };
            client.lists.insert(hash, last);
            if is_new {
                table.by_directory.insert(directory_hash, (key, hash));
            }
            if is_new && read.polls {
                table.reads += 1;
                *table.by_address.entry(origin.address).or_default() += 1;
            }
        }
    }

    /// The stream of a client has ended.
    pub fn forget(&self, caller: &Caller, port: u16) {
        let origin = caller.origin();
        let key = (origin.protocol, (origin.address, port).into(), caller.account_name());
        let table = &mut *self.clients.lock();
        for (hash, last) in table.by_client.remove(&key).into_iter().flat_map(|client| client.lists) {
            table.by_directory.remove(&last.directory_hash, &(key.clone(), hash));
        }
    }

    pub(crate) fn prune(&self, now: Instant) {
        let table = &mut *self.clients.lock();
        table.by_client.retain(|key, client| {
            if client.polls {
                for (hash, last) in client.lists.extract_if(|_, last| !last.is_recent(now)) {
                    table.by_directory.remove(&last.directory_hash, &(key.clone(), hash));
                }
            }
            !client.lists.is_empty()
        });
        let mut by_address: HashMap<IpAddr, usize, RandomState> = HashMap::default();
        for ((_, address, _), client) in table.by_client.iter().filter(|(_, client)| client.polls) {
            *by_address.entry(address.ip()).or_default() += client.lists.len();
        }
        table.reads = by_address.values().sum();
        table.by_address = by_address;
    }

    /// Whether a client reads all applications at once, as Eureka clients do.
    pub(super) fn has_readers_of_all_applications(&self) -> bool {
        let all = self.hasher.hash_one(None::<&ServiceDirectory>);
        self.clients.lock().by_directory.get(&all).next().is_some()
    }

    /// `applications` are the positions of the directories that are in the list of all applications.
    pub(super) fn subscribers(
        &self,
        directories: &[ServiceDirectory],
        applications: &[usize],
        now: Instant,
    ) -> Vec<ClientSubscriptions> {
        let hash = |directory: Option<&ServiceDirectory>| self.hasher.hash_one(directory);
        let single = (0..directories.len()).map(|position| (hash(Some(&directories[position])), vec![position]));
        let table = self.clients.lock();
        let mut found = BTreeMap::new();
        for (directory_hash, positions) in single.chain([(hash(None), applications.to_vec())]) {
            for (key, read_hash) in table.by_directory.get(&directory_hash) {
                let Some(client) = table.by_client.get(key) else {
                    continue;
                };
                let last = client.lists.get(read_hash);
                let Some(last) = last.filter(|last| client.is_subscribed(last, now)) else {
                    continue;
                };
                let poll_age = client.polls.then(|| now.saturating_duration_since(last.at));
                let subscriptions = found
                    .entry((key, last.revision, &last.service, poll_age))
                    .or_insert_with(|| ClientSubscriptions {
                        subscriber: Subscriber {
                            protocol: key.0,
                            address: key.1,
                            account: key.2.clone(),
                            label: client.label.clone(),
                            progress: ListProgress::Through(last.revision),
                            lease: client.lease,
                            service: last.service.clone(),
                            selector: None,
                        },
                        directories: Vec::new(),
                        poll_age,
                    });
                subscriptions.directories.extend(positions.iter().filter(|position| {
                    let directory = &directories[**position];
                    client.caller.sees(&directory.namespace, &directory.path)
                }));
            }
        }
        found.into_values().filter(|one| !one.directories.is_empty()).collect()
    }

    pub(super) fn collect_clients(&self, collector: &mut ClientCollector<'_>, now: Instant) {
        let wall_now = orana_member::wall_time();
        let wall_time_of = |instant| wall_now - now.saturating_duration_since(instant);
        for ((protocol, address, account), reads) in &self.clients.lock().by_client {
            let lists = reads.lists.values();
            let mut lists = lists.filter(|last| reads.is_subscribed(last, now)).peekable();
            if lists.peek().is_none() {
                continue;
            }
            let mut client = collector.http_client(*protocol, *address, account.clone());
            client.describe(&reads.label);
            if reads.polls {
                client.set_connection(wall_time_of(reads.first_read_at), None);
            }
            for last in lists {
                client.add_subscription(|| {
                    let subject = match last.directory.clone() {
                        Some(directory) => SubscriptionTarget::List {
                            directory,
                            service: last.service.clone(),
                            clusters: String::new(),
                        },
                        None => SubscriptionTarget::AllApplications,
                    };
                    (subject, Some(last.revision))
                });
                client.set_receipt(DeliveryReceipt {
                    received_at: reads.polls.then(|| wall_time_of(last.at)),
                    ..DeliveryReceipt::default()
                });
            }
        }
    }
}
