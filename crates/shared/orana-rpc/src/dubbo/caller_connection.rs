//! The connection of a call as seen by the service: address of the caller, end of the connection, and
//! callbacks.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use ahash::AHashMap;
use orana_core::{RpcError, RpcErrorCode, ServiceUrl};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::callback::{Callback, CallbackInner};
use super::connection_handle::ConnectionHandle;
use super::server::ServerConnectionControl;

/// The connection of a caller (`org.apache.dubbo.remoting.Channel`). Clones refer to the same connection and
/// do not keep it open.
#[derive(Clone)]
pub struct CallerConnection(Arc<CallerConnectionInner>);

struct CallerConnectionInner {
    id: u64,
    address: SocketAddr,
    handle: Weak<ConnectionHandle>,
    certificate_name: std::sync::OnceLock<Arc<str>>,
    closed: watch::Sender<bool>,
    is_unresponsive: AtomicBool,
    was_heard: AtomicBool,
    /// The callbacks in use.
    callbacks: Mutex<AHashMap<CallbackKey, Weak<CallbackInner>>>,
}

/// The interface, and the id set by the caller.
type CallbackKey = (Box<str>, i32);

/// A new id for a connection of any server, unique in this process.
pub(crate) fn next_connection_id() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

impl CallerConnection {
    /// Creates the connection of the caller at `address`.
    pub(super) fn new(address: SocketAddr, handle: Weak<ConnectionHandle>) -> CallerConnection {
        CallerConnection(Arc::new(CallerConnectionInner {
            id: next_connection_id(),
            address,
            handle,
            certificate_name: std::sync::OnceLock::new(),
            closed: watch::Sender::new(false),
            is_unresponsive: AtomicBool::new(false),
            was_heard: AtomicBool::new(false),
            callbacks: Mutex::default(),
        }))
    }

    /// An id that is unique in this process.
    pub fn id(&self) -> u64 {
        self.0.id
    }

    /// The address of the caller.
    pub fn address(&self) -> SocketAddr {
        self.0.address
    }

    pub(super) fn set_certificate_name(&self, name: Arc<str>) {
        self.0.certificate_name.get_or_init(|| name);
    }

    pub(crate) fn certificate_name(&self) -> Option<&Arc<str>> {
        self.0.certificate_name.get()
    }

    /// Whether the connection is open.
    pub fn is_open(&self) -> bool {
        !*self.0.closed.borrow()
    }

    /// Whether the caller has sent anything, even a heartbeat, since the previous call of this method.
    pub fn take_was_heard(&self) -> bool {
        self.0.was_heard.swap(false, Ordering::Relaxed)
    }

    /// Whether the server has closed the connection because the caller did not answer heartbeats.
    pub fn is_unresponsive(&self) -> bool {
        self.0.is_unresponsive.load(Ordering::Acquire)
    }

    /// Waits until the connection ends for any reason. A service uses it to remove state that is bound to the
    /// connection.
    pub async fn closed(&self) {
        let mut ended = self.0.closed.subscribe();
        // `wait_for` fails only if the sender is dropped, and `self` holds the sender.
        let _ = ended.wait_for(|ended| *ended).await;
    }

    /// Closes the connection. Queued responses and callbacks are sent first, as long as the caller reads
    /// them.
    pub fn close(&self) {
        if let Some(handle) = self.handle() {
            handle.close();
        }
    }

    /// The number of callbacks of `interface` in use.
    pub fn callbacks(&self, interface: &str) -> usize {
        let mut callbacks = self.0.callbacks.lock();
        callbacks.retain(|_, callback| callback.strong_count() > 0);
        callbacks.keys().filter(|(known, _)| **known == *interface).count()
    }

    /// Returns the callback with this id. Fails if `limit` other callbacks of the interface are in use.
    /// Repeated calls return the same callback.
    pub(crate) fn callback(
        &self,
        interface: &str,
        id: i32,
        limit: usize,
        url: impl FnOnce() -> ServiceUrl,
    ) -> Result<Callback, RpcError> {
        let mut callbacks = self.0.callbacks.lock();
        let key: CallbackKey = (interface.into(), id);
        if let Some(known) = callbacks.get(&key).and_then(Callback::upgrade) {
            return Ok(known);
        }
        callbacks.retain(|_, callback| callback.strong_count() > 0);
        let in_use = callbacks.keys().filter(|(known, _)| **known == *interface).count();
        if in_use >= limit {
            let message = format!(
                "the connection already has {in_use} callbacks of `{interface}`, the limit set by the parameter `callbacks`"
            );
            return Err(RpcError::new(RpcErrorCode::LimitExceeded, message));
        }
        let callback = Callback::new(self.clone(), url(), interface, id);
        callbacks.insert(key, callback.downgrade());
        Ok(callback)
    }

    pub(super) fn handle(&self) -> Option<Arc<ConnectionHandle>> {
        self.0.handle.upgrade().filter(|_| self.is_open())
    }

    pub(super) fn mark_heard(&self) {
        self.0.was_heard.store(true, Ordering::Relaxed);
    }

    pub(super) fn mark_silent(&self) {
        self.0.is_unresponsive.store(true, Ordering::Release);
    }

    pub(super) fn mark_closed(&self) {
        self.0.closed.send_replace(true);
    }
}

impl PartialEq for CallerConnection {
    fn eq(&self, other: &CallerConnection) -> bool {
        self.id() == other.id()
    }
}

impl Eq for CallerConnection {}

impl fmt::Debug for CallerConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CallerConnection")
            .field("id", &self.0.id)
            .field("address", &self.0.address)
            .field("open", &self.is_open())
            .finish_non_exhaustive()
    }
}
