//! Bounds the memory of buffers over all connections. Beyond the limit, it closes the connection whose bytes weigh
//! most. The weight is size times age, summed for each address: an ordinary client has few bytes, or has them
//! briefly.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use orana_member::panic_policy::Mutex;

use super::settings::TransportSettings;
use super::{AdmittedClient, PortKind};

/// The limits of connections and requests cover a buffer of this size. So ordinary requests take no lock.
pub(crate) const UNCOUNTED_BYTES: usize = 8 << 10;
/// For a buffer of ZooKeeper or `dubbo://` before the login. HTTP has its own limit. A Nacos client sends its token
/// within its first request, which can be a large configuration.
const MAX_BYTES_BEFORE_LOGIN: usize = 256 << 10;

/// The buffers of one direction.
pub(super) struct ByteBudget {
    setting: &'static str,
    limit: usize,
    /// The part for connections without a login.
    limit_before_login: usize,
    table: Mutex<BufferTable>,
}

#[derive(Default)]
struct BufferTable {
    buffers: HashMap<u64, CountedBuffer>,
    /// How many buffers refer to each piece of shared memory.
    users: HashMap<SharedMemory, usize>,
    total: usize,
    total_before_login: usize,
}

/// Identifies bytes that several connections may send, such as a cached list. They count once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct SharedMemory {
    address: usize,
    length: usize,
}

struct CountedBuffer {
    client: Arc<AdmittedClient>,
    bytes: usize,
    /// When the buffer appeared, or last shrank.
    since: Instant,
    is_before_login: bool,
    shared: Option<SharedMemory>,
}

/// Counts one buffer until it is dropped.
#[derive(Debug)]
pub struct ByteClaim {
    client: Arc<AdmittedClient>,
    is_response: bool,
    /// Its key in the table and its size, while it counts.
    counted: Option<(u64, usize)>,
    shared: Option<SharedMemory>,
}

struct ClaimedBytes {
    // Dropped first, because the allocator may hand out the address again.
    _claim: ByteClaim,
    bytes: Bytes,
}

impl ByteBudget {
    pub(super) fn of_requests(config: &TransportSettings) -> ByteBudget {
        ByteBudget::new("max-received-bytes", config.received_bytes_limit())
    }

    pub(super) fn of_responses(config: &TransportSettings) -> ByteBudget {
        ByteBudget::new("max-unread-bytes", config.max_unread_bytes)
    }

    fn new(setting: &'static str, limit: usize) -> ByteBudget {
        ByteBudget {
            setting,
            limit,
            limit_before_login: limit / 4,
            table: Mutex::default(),
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.table.lock().total
    }

    /// Adds or replaces a buffer, and closes connections until the limits hold.
    fn record(&self, id: u64, mut buffer: CountedBuffer) {
        let now = buffer.since;
        let mut table = self.table.lock();
        if let Some(previous) = table.remove(id).filter(|previous| previous.bytes <= buffer.bytes) {
            buffer.since = previous.since;
        }
        table.insert(id, buffer);
        let mut evicted = Vec::new();
        while table.total > self.limit || table.total_before_login > self.limit_before_login {
            let only_before_login = table.total_before_login > self.limit_before_login;
            let Some(client) = table.heaviest(only_before_login, now) else {
                break;
            };
            // Its task frees the memory in a moment. Until then, no second connection must pay for it.
            table.remove_client(&client);
            evicted.push((client, only_before_login));
        }
        drop(table);
        for (client, only_before_login) in evicted {
            let (holders, part) = if only_before_login {
                ("clients without a login", "a quarter of ")
            } else {
                ("all clients", "")
            };
            client.close(format_args!(
                "the buffers of {holders} exceed {part}`{}` ({}), and this one has held the most",
                self.setting, self.limit
            ));
        }
    }
}

impl BufferTable {
    fn insert(&mut self, id: u64, buffer: CountedBuffer) {
        let is_first = buffer.shared.is_none_or(|memory| {
            let users = self.users.entry(memory).or_default();
            *users += 1;
            *users == 1
        });
        if is_first {
            self.total += buffer.bytes;
        }
        if buffer.is_before_login {
            self.total_before_login += buffer.bytes;
        }
        self.buffers.insert(id, buffer);
    }

    fn remove(&mut self, id: u64) -> Option<CountedBuffer> {
        let buffer = self.buffers.remove(&id)?;
        let is_last = buffer.shared.is_none_or(|memory| {
            let others = self.users.remove(&memory).map_or(0, |users| users - 1);
            if others > 0 {
                self.users.insert(memory, others);
            }
            others == 0
        });
        if is_last {
            self.total -= buffer.bytes;
        }
        if buffer.is_before_login {
            self.total_before_login -= buffer.bytes;
        }
        Some(buffer)
    }

    fn remove_client(&mut self, client: &AdmittedClient) {
        let of_client = self.buffers.iter().filter(|(_, buffer)| buffer.client.id == client.id);
        let ids: Vec<u64> = of_client.map(|(id, _)| *id).collect();
        for id in ids {
            self.remove(id);
        }
    }

    /// The heaviest connection of the heaviest address.
    fn heaviest(&self, only_before_login: bool, now: Instant) -> Option<Arc<AdmittedClient>> {
        let all = self.buffers.values();
        let candidates = all.filter(|buffer| buffer.is_before_login || !only_before_login);
        let group = self.heaviest_key(candidates.clone(), AdmittedClient::group, now)?;
        let mut of_group = candidates.filter(|buffer| buffer.client.group() == group);
        let id = self.heaviest_key(of_group.clone(), |client| client.id, now)?;
        of_group.find_map(|buffer| (buffer.client.id == id).then(|| buffer.client.clone()))
    }

    fn heaviest_key<'b, K: Eq + Hash>(
        &self,
        buffers: impl Iterator<Item = &'b CountedBuffer>,
        key: fn(&AdmittedClient) -> K,
        now: Instant,
    ) -> Option<K> {
        let mut weights: HashMap<K, u128> = HashMap::new();
        for buffer in buffers {
            let users = buffer.shared.and_then(|memory| self.users.get(&memory).copied());
            let bytes = buffer.bytes / users.unwrap_or(1);
            let age = now.saturating_duration_since(buffer.since).as_millis() + 1;
            *weights.entry(key(&buffer.client)).or_default() += bytes as u128 * age;
        }
        let heaviest = weights.into_iter().max_by_key(|(_, weight)| *weight);
        heaviest.map(|(key, _)| key)
    }
}

impl AdmittedClient {
    /// A claim for received bytes. It is empty at first.
    pub fn claim_received(self: &Arc<Self>) -> ByteClaim {
        self.claim(false)
    }

    pub(super) fn claim(self: &Arc<Self>, is_response: bool) -> ByteClaim {
        ByteClaim {
            client: self.clone(),
            is_response,
            counted: None,
            shared: None,
        }
    }

    /// Counts a part of a response until the connection has sent all of it.
    pub(crate) fn count_unsent(self: &Arc<Self>, bytes: Bytes) -> Bytes {
        if bytes.len() <= UNCOUNTED_BYTES {
            return bytes;
        }
        let mut claim = self.claim(true);
        claim.set_shared(&bytes);
        Bytes::from_owner(ClaimedBytes { _claim: claim, bytes })
    }
}

impl ByteClaim {
    /// Reports the present size of the buffer. This can close its connection, or another one.
    pub fn set(&mut self, bytes: usize) {
        if bytes <= UNCOUNTED_BYTES {
            self.release();
        } else if self.counted.is_none_or(|(_, counted)| counted != bytes) {
            self.set_at(bytes, Instant::now());
        }
    }

    /// Reports bytes that count once, however many connections send them. They must outlive this claim.
    pub(super) fn set_shared(&mut self, bytes: &[u8]) {
        self.shared = Some(SharedMemory {
            address: bytes.as_ptr().addr(),
            length: bytes.len(),
        });
        self.set(bytes.len());
    }

    pub(super) fn set_at(&mut self, bytes: usize, now: Instant) {
        let client = &self.client;
        let is_before_login = !client.is_logged_in();
        let has_small_login = client.port == PortKind::ZooKeeper || client.port.speaks_dubbo();
        if is_before_login && has_small_login && bytes > MAX_BYTES_BEFORE_LOGIN {
            client.close(format_args!(
                "it has more than {MAX_BYTES_BEFORE_LOGIN} bytes in a buffer before a login"
            ));
        }
        if client.is_closed() {
            return self.release();
        }
        let id = self.counted.map_or_else(|| client.admission.next_id(), |(id, _)| id);
        self.counted = Some((id, bytes));
        let buffer = CountedBuffer {
            client: client.clone(),
            bytes,
            since: now,
            is_before_login,
            shared: self.shared,
        };
        self.budget().record(id, buffer);
    }

    fn release(&mut self) {
        if let Some((id, _)) = self.counted.take() {
            self.budget().table.lock().remove(id);
        }
    }

    fn budget(&self) -> &ByteBudget {
        let admission = &self.client.admission;
        if self.is_response {
            &admission.unsent
        } else {
            &admission.received
        }
    }
}

impl Drop for ByteClaim {
    fn drop(&mut self) {
        self.release();
    }
}

impl AsRef<[u8]> for ClaimedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
