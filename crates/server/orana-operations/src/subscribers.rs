//! The clients that follow a list, and the revision that each has read. A drain is complete when all of them
//! have the list without the instance.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use ahash::RandomState;
use orana_access::Frontend;
use orana_core::registry::tree;
use orana_member::panic_policy::Mutex;
use orana_state::{LeaseId, ServiceDirectory};
use serde::{Deserialize, Serialize};

const MAX_READS: usize = 500_000;
/// Eureka clients poll every 30 s and Nacos clients every 10 s. A client that misses a round has left.
const POLL_TIMEOUT: Duration = Duration::from_secs(40);

/// A client that follows a list.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ServiceSubscriber {
    /// Its protocol.
    pub frontend: Frontend,
    /// Its connection. The port is 0 for a client that polls, because it uses many connections.
    pub address: SocketAddr,
    /// Its list contains all changes up to this revision; `i64::MAX` if it has the present list.
    pub revision: i64,
    /// The lease that owns its registration as a consumer.
    pub lease: Option<LeaseId>,
}

/// A client that follows a configuration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ConfigListener {
    /// Its protocol.
    pub frontend: Frontend,
    /// Its connection.
    pub address: SocketAddr,
    /// Whether it was told of the latest change.
    pub current: bool,
}

/// Keeps the oldest revision of each client.
pub(crate) fn by_client(mut subscribers: Vec<ServiceSubscriber>) -> Vec<ServiceSubscriber> {
    subscribers.sort_unstable();
    subscribers.dedup_by_key(|subscriber| (subscriber.frontend, subscriber.address));
    subscribers
}

/// Front-end, client and the hash of the directory.
type ReadKey = (Frontend, SocketAddr, u64);

/// The last list that each HTTP client has received: its revision and the time.
#[derive(Default)]
pub struct ListReads {
    reads: Mutex<HashMap<ReadKey, (i64, Instant), RandomState>>,
    hasher: RandomState,
}

impl ListReads {
    /// The directory of a client that reads all applications at once.
    pub const ALL_APPLICATIONS: [&str; 2] = ["public", "/services"];

    /// A client has received the list at `[namespace, directory]`. With port 0 it counts as a subscriber
    /// while it polls, otherwise until [`ListReads::forget`].
    pub fn record(&self, frontend: Frontend, client: SocketAddr, directory: [&str; 2], revision: i64, now: Instant) {
        let (key, mut reads) = ((frontend, client, self.hasher.hash_one(directory)), self.reads.lock());
        if reads.len() < MAX_READS || reads.contains_key(&key) {
            reads.insert(key, (revision, now));
        }
    }

    /// The stream of a client has ended.
    pub fn forget(&self, frontend: Frontend, client: SocketAddr, directory: [&str; 2]) {
        self.reads
            .lock()
            .remove(&(frontend, client, self.hasher.hash_one(directory)));
    }

    pub(crate) fn prune(&self, now: Instant) {
        self.reads
            .lock()
            .retain(|(_, client, _), (_, at)| client.port() != 0 || now < *at + POLL_TIMEOUT);
    }

    pub(crate) fn subscribers(&self, directories: &[ServiceDirectory], now: Instant) -> Vec<ServiceSubscriber> {
        self.prune(now);
        let places = directories
            .iter()
            .map(|directory| [&*directory.namespace, &*directory.path]);
        let has_application = directories
            .iter()
            .any(|directory| tree::is_application_directory(&directory.path));
        let hashes: std::collections::BTreeSet<_> = places
            .chain(has_application.then_some(ListReads::ALL_APPLICATIONS))
            .map(|place| self.hasher.hash_one(place))
            .collect();
        let reads = self.reads.lock();
        let found = reads.iter().filter(|((.., hash), _)| hashes.contains(hash));
        found
            .map(|(&(frontend, address, _), &(revision, _))| ServiceSubscriber {
                frontend,
                address,
                revision,
                lease: None,
            })
            .collect()
    }
}
