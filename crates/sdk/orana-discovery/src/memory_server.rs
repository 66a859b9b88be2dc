//! A product in memory: named servers, client sessions and simulated failures. The registry and the
//! config center differ only in their [`MemoryContent`].

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Weak};

use orana_core::ServiceUrl;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::backend::ConnectionStatus;
use crate::error::{RegistryError, RegistryErrorKind};

/// The content of a server.
pub trait MemoryContent: Default + Send + 'static {
    /// `registry` or `configuration center`.
    const PRODUCT: &'static str;

    /// A watch of a session.
    type Watch: Send;

    /// The servers by name.
    fn servers() -> &'static MemoryServers<Self>;

    /// Sends the complete content to a watch.
    fn send_all(&self, watch: &Self::Watch);

    /// Whether the receiver of a watch was dropped.
    fn is_closed(watch: &Self::Watch) -> bool;

    /// Removes what belongs to sessions that have ended.
    fn sessions_closed(_state: &mut MemoryState<Self>) {}
}

/// The servers of one kind by name.
pub(crate) type MemoryServers<D> = LazyLock<Mutex<HashMap<Arc<str>, Weak<NamedServer<D>>>>>;

/// A server in memory, with methods that simulate failures.
pub struct MemoryServer<D: MemoryContent>(Arc<NamedServer<D>>);

/// A client session.
pub struct MemoryClient<D: MemoryContent> {
    server: Arc<NamedServer<D>>,
    /// The number of the session.
    pub(crate) session: u64,
}

/// A server and its name.
pub struct NamedServer<D: MemoryContent> {
    name: Arc<str>,
    state: Mutex<MemoryState<D>>,
}

/// The state of a server.
pub struct MemoryState<D: MemoryContent> {
    pub(crate) content: D,
    sessions: HashMap<u64, MemorySession<D::Watch>>,
    next_session: u64,
    disconnected: bool,
    rejection: Option<Arc<str>>,
    /// The number of requests that will still fail.
    failures_left: usize,
    requests: usize,
}

struct MemorySession<W> {
    status: watch::Sender<ConnectionStatus>,
    epoch: u64,
    /// The session was lost. The client learns it at the next reconnect.
    lost: bool,
    watches: Vec<W>,
}

impl<D: MemoryContent> MemoryServer<D> {
    /// The server with this name. It exists as long as a handle or a session exists.
    pub fn named(name: &str) -> MemoryServer<D> {
        let mut servers = D::servers().lock();
        if let Some(server) = servers.get(name).and_then(Weak::upgrade) {
            return MemoryServer(server);
        }
        servers.retain(|_, server| server.strong_count() > 0);
        let name = Arc::<str>::from(name);
        let server = Arc::new(NamedServer {
            name: Arc::clone(&name),
            state: Mutex::new(MemoryState {
                content: D::default(),
                sessions: HashMap::new(),
                next_session: 0,
                disconnected: false,
                rejection: None,
                failures_left: 0,
                requests: 0,
            }),
        });
        servers.insert(name, Arc::downgrade(&server));
        MemoryServer(server)
    }

    /// Opens a new session.
    pub fn connect(&self) -> MemoryClient<D> {
        let mut state = self.0.state.lock();
        let session = state.next_session;
        state.next_session += 1;
        let new_session = MemorySession {
            status: watch::Sender::new(state.connection_status(1)),
            epoch: 1,
            lost: false,
            watches: Vec::new(),
        };
        state.sessions.insert(session, new_session);
        MemoryClient {
            server: Arc::clone(&self.0),
            session,
        }
    }

    /// Disconnects all clients. Their sessions remain.
    pub fn disconnect(&self) {
        let mut state = self.0.state.lock();
        state.disconnected = true;
        state.publish_status();
    }

    /// Reconnects all clients. Clients with a valid session receive the complete content again.
    pub fn reconnect(&self) {
        let mut state = self.0.state.lock();
        state.disconnected = false;
        state.accept_sessions();
    }

    /// Ends all sessions and their watches, and removes what belongs to them. Connected clients get a new
    /// session.
    pub fn lose_sessions(&self) {
        self.0.state.lock().lose_sessions();
    }

    /// Deletes all data and sessions, as if the disk was replaced.
    pub fn lose_data(&self) {
        let mut state = self.0.state.lock();
        state.content = D::default();
        state.lose_sessions();
    }

    /// Rejects all clients with this reason, until called with `None`.
    pub fn reject(&self, reason: Option<&str>) {
        let mut state = self.0.state.lock();
        state.rejection = reason.map(Arc::from);
        state.accept_sessions();
    }

    /// Lets the next `requests` requests fail.
    pub fn fail_requests(&self, requests: usize) {
        self.0.state.lock().failures_left = requests;
    }

    /// The number of requests so far.
    pub fn requests(&self) -> usize {
        self.0.state.lock().requests
    }

    /// The number of sessions.
    pub fn sessions(&self) -> usize {
        self.0.state.lock().sessions.len()
    }

    /// The number of active watches.
    pub fn watches(&self) -> usize {
        let state = self.0.state.lock();
        let watches = state.sessions.values().flat_map(|session| &session.watches);
        watches.filter(|watch| !D::is_closed(watch)).count()
    }

    /// Accesses the state directly, even during a simulated failure.
    pub(crate) fn with_state<T>(&self, access: impl FnOnce(&mut MemoryState<D>) -> T) -> T {
        access(&mut self.0.state.lock())
    }

    pub(crate) fn name(&self) -> Arc<str> {
        Arc::clone(&self.0.name)
    }
}

impl<D: MemoryContent> Clone for MemoryServer<D> {
    fn clone(&self) -> MemoryServer<D> {
        MemoryServer(Arc::clone(&self.0))
    }
}

impl<D: MemoryContent> MemoryClient<D> {
    /// Opens a session for `memory://name`.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the URL has no name.
    pub(crate) fn from_url(url: &ServiceUrl) -> Result<MemoryClient<D>, RegistryError> {
        let name = url.host().ok_or_else(|| {
            let message = format!("the {} has no name: use `memory://name`", D::PRODUCT);
            RegistryError::new(RegistryErrorKind::Invalid, "memory", message)
        })?;
        Ok(MemoryServer::named(name).connect())
    }

    /// Runs a request on the state, unless a failure is simulated.
    pub(crate) fn run_request<T>(
        &self,
        operation: &'static str,
        run: impl FnOnce(&mut MemoryState<D>) -> T,
    ) -> Result<T, RegistryError> {
        let mut state = self.server.state.lock();
        state.requests += 1;
        let error = |kind, why: &str| Err(self.error(kind, format!("cannot {operation}: {why}")));
        if !state.sessions.contains_key(&self.session) {
            return error(RegistryErrorKind::Closed, "the session is closed");
        }
        if let Some(reason) = state.rejection.clone() {
            return error(RegistryErrorKind::Rejected, &reason);
        }
        if state.disconnected {
            return error(RegistryErrorKind::Unreachable, "the connection is lost");
        }
        if state.failures_left > 0 {
            state.failures_left -= 1;
            return error(RegistryErrorKind::Failed, "simulated failure");
        }
        Ok(run(&mut state))
    }

    /// Reads the state without a request.
    pub(crate) fn read_state<T>(&self, read: impl FnOnce(&MemoryState<D>) -> T) -> T {
        read(&self.server.state.lock())
    }

    /// Sends the complete content to a new watch and adds it to the session.
    pub(crate) fn add_watch(&self, operation: &'static str, watch: D::Watch) -> Result<(), RegistryError> {
        self.run_request(operation, |state| {
            state.content.send_all(&watch);
            if let Some(session) = state.sessions.get_mut(&self.session) {
                session.watches.retain(|watch| !D::is_closed(watch));
                session.watches.push(watch);
            }
        })
    }

    pub(crate) fn error(&self, kind: RegistryErrorKind, message: impl Into<Arc<str>>) -> RegistryError {
        RegistryError::new(kind, Arc::clone(&self.server.name), message)
    }

    pub(crate) fn status(&self) -> watch::Receiver<ConnectionStatus> {
        match self.server.state.lock().sessions.get(&self.session) {
            Some(session) => session.status.subscribe(),
            None => watch::Sender::new(closed_status()).subscribe(),
        }
    }

    pub(crate) fn end_session(&self) {
        let mut state = self.server.state.lock();
        if let Some(ended) = state.sessions.remove(&self.session) {
            ended.status.send_replace(closed_status());
            D::sessions_closed(&mut state);
        }
    }
}

impl<D: MemoryContent> Drop for MemoryClient<D> {
    fn drop(&mut self) {
        self.end_session();
    }
}

impl<D: MemoryContent> MemoryState<D> {
    /// Calls `send` with each watch if clients are connected. Removes the watches for which it returns
    /// `false`.
    pub(crate) fn notify_watches(&mut self, mut send: impl FnMut(&D, &D::Watch) -> bool) {
        if self.disconnected || self.rejection.is_some() {
            return;
        }
        for session in self.sessions.values_mut() {
            session.watches.retain(|watch| send(&self.content, watch));
        }
    }

    /// Whether a session exists and was not lost.
    pub(crate) fn has_session(&self, session: u64) -> bool {
        self.sessions.get(&session).is_some_and(|session| !session.lost)
    }

    fn lose_sessions(&mut self) {
        for session in self.sessions.values_mut() {
            session.lost = true;
            session.watches.clear();
        }
        D::sessions_closed(self);
        self.accept_sessions();
    }

    /// The connection status of a session with this epoch.
    fn connection_status(&self, epoch: u64) -> ConnectionStatus {
        match (&self.rejection, self.disconnected) {
            (Some(reason), _) => ConnectionStatus::Rejected {
                reason: Arc::clone(reason),
            },
            (None, true) => ConnectionStatus::Disconnected {
                reason: Arc::from("the connection is lost"),
            },
            (None, false) => ConnectionStatus::Connected { epoch },
        }
    }

    fn publish_status(&self) {
        for session in self.sessions.values() {
            let status = self.connection_status(session.epoch);
            session
                .status
                .send_if_modified(|known| std::mem::replace(known, status.clone()) != status);
        }
    }

    /// Reconnects the sessions: lost ones get a new epoch, the others receive the complete content again.
    fn accept_sessions(&mut self) {
        if !self.disconnected && self.rejection.is_none() {
            for session in self.sessions.values_mut() {
                if std::mem::take(&mut session.lost) {
                    session.epoch += 1;
                }
                session.watches.iter().for_each(|watch| self.content.send_all(watch));
            }
        }
        self.publish_status();
    }
}

fn closed_status() -> ConnectionStatus {
    ConnectionStatus::Disconnected {
        reason: Arc::from("the session is closed"),
    }
}
