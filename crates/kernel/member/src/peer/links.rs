//! Keeps connections to all other members. A member that is not reachable is dialed again until it is
//! removed.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use orana_core::Backoff;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::connection::{ConnectionEnd, PeerConnection, PeerError};
use super::handshake::{ClusterId, ConnectionPurpose, HandshakeRejection, MemberId, PeerHello};
use super::transport::PeerTransport;

/// Maximum time for connecting to one address.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before the second attempt. It doubles up to [`MAX_RETRY_DELAY`].
const MIN_RETRY_DELAY: Duration = Duration::from_millis(20);
const MAX_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Interval at which a connection is tested.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// Time without a response after which a connection is replaced.
const MAX_IDLE_TIME: Duration = Duration::from_secs(5);

/// The purposes for which a connection is always open.
const PERMANENT: [ConnectionPurpose; 2] = [ConnectionPurpose::Control, ConnectionPurpose::Log];

/// The state of a connection that is kept open.
#[derive(Clone)]
pub enum LinkState {
    /// Never connected, or connecting again after this error.
    Connecting(PeerError),
    /// Connected.
    Up(Arc<PeerConnection>),
    /// The connection has just ended.
    Ended(ConnectionEnd),
}

/// Connections to all other members.
pub struct PeerLinks {
    shared: Arc<SharedLinks>,
    members: Mutex<HashMap<MemberId, MemberLinks>>,
}

struct SharedLinks {
    transport: Arc<dyn PeerTransport>,
    hello: watch::Sender<PeerHello>,
    /// The addresses that the operator gave to this member, with the member that answered there last. They
    /// come before addresses that other members report, because they are known to work from this host.
    configured: Mutex<BTreeMap<String, Option<MemberId>>>,
}

/// The connections to one member, one for each of [`PERMANENT`].
struct MemberLinks {
    address: watch::Sender<String>,
    links: [Link; 2],
}

struct Link {
    state: watch::Receiver<LinkState>,
    /// Whether the last connection has timed out or was reset.
    was_interrupted: Arc<AtomicBool>,
    task: JoinHandle<()>,
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl PeerLinks {
    /// `configured` are the addresses of members that the operator gave to this member.
    pub fn new(transport: Arc<dyn PeerTransport>, hello: PeerHello, configured: &[String]) -> PeerLinks {
        let configured = configured.iter().map(|address| (address.clone(), None)).collect();
        PeerLinks {
            shared: Arc::new(SharedLinks {
                transport,
                hello: watch::Sender::new(hello),
                configured: Mutex::new(configured),
            }),
            members: Mutex::default(),
        }
    }

    /// This member's handshake message.
    pub fn hello(&self) -> PeerHello {
        self.shared.hello.borrow().clone()
    }

    /// Sets the cluster that this member belongs to from now on.
    pub fn set_cluster(&self, cluster: Option<ClusterId>) {
        let hello = &self.shared.hello;
        hello.send_if_modified(|hello| std::mem::replace(&mut hello.cluster, cluster) != cluster);
    }

    /// Sets the newest format that the log may contain. Members that cannot read it are rejected.
    pub fn set_used_log_format(&self, format: u32) {
        let hello = &self.shared.hello;
        hello.send_if_modified(|hello| std::mem::replace(&mut hello.used_log_format, format) != format);
    }

    /// Replaces the list of other members. Each has the address that it reports for itself.
    pub fn set_members(&self, members: &BTreeMap<MemberId, String>) {
        let mut links = self.members.lock();
        links.retain(|member, _| members.contains_key(member));
        for (member, address) in members {
            match links.get(member) {
                Some(known) => known.set_address(address),
                None => _ = links.insert(*member, MemberLinks::start(&self.shared, *member, address.clone())),
            }
        }
    }

    /// A member reports another address than the list of members has. It counts until the list changes.
    pub fn set_address(&self, member: MemberId, address: &str) {
        if let Some(known) = self.members.lock().get(&member) {
            known.set_address(address);
        }
    }

    /// Opens a connection to a member for the time of a large transfer.
    ///
    /// # Errors
    /// The error of the last address that was tried.
    pub async fn open(&self, member: MemberId, purpose: ConnectionPurpose) -> Result<PeerConnection, PeerError> {
        let address = self
            .members
            .lock()
            .get(&member)
            .map(|links| links.address.borrow().clone());
        self.shared.dial(member, purpose, &address.unwrap_or_default()).await
    }

    /// Connects to an address whose member is not known yet.
    ///
    /// # Errors
    /// [`PeerError`]
    pub async fn open_address(&self, address: &str) -> Result<PeerConnection, PeerError> {
        self.shared.dial_address(address, ConnectionPurpose::Control).await
    }

    /// Connects to the configured addresses without naming a cluster, so that the members of other clusters
    /// answer, too.
    pub(crate) async fn open_configured(&self) -> Vec<PeerConnection> {
        let hello = PeerHello {
            cluster: None,
            purpose: Some(ConnectionPurpose::Control),
            ..self.hello()
        };
        let addresses: Vec<String> = self.shared.configured.lock().keys().cloned().collect();
        let opening = addresses
            .iter()
            .map(|address| PeerConnection::open(&*self.shared.transport, address, &hello, CONNECT_TIMEOUT));
        join_all(opening).await.into_iter().flatten().collect()
    }

    /// Follows the state of a permanent connection. `None` if there is no such member.
    pub fn watch(&self, member: MemberId, purpose: ConnectionPurpose) -> Option<watch::Receiver<LinkState>> {
        let at = PERMANENT.iter().position(|permanent| *permanent == purpose)?;
        let members = self.members.lock();
        Some(members.get(&member)?.links.get(at)?.state.clone())
    }

    /// Whether the process of a member does not run, as far as this one can know: its host refuses connections. A
    /// firewall can do that, too, but it does not close the connections that were open.
    pub(crate) fn is_down(&self, member: MemberId) -> bool {
        let members = self.members.lock();
        let Some(MemberLinks { links, .. }) = members.get(&member) else {
            return false;
        };
        let is_refused =
            |link: &Link| matches!(&*link.state.borrow(), LinkState::Connecting(error) if error.is_refused_by_system());
        // A process that is killed resets each connection with unread data.
        let is_interrupted = |link: &Link| link.was_interrupted.load(Ordering::Relaxed);
        links.iter().all(is_refused) && !links.iter().all(is_interrupted)
    }

    /// Calls a method over a permanent connection. Fails at once if the member is not connected.
    ///
    /// # Errors
    /// [`PeerError`]
    pub async fn call(
        &self,
        member: MemberId,
        purpose: ConnectionPurpose,
        method: u8,
        body: Vec<u8>,
        timeout: Duration,
    ) -> Result<Vec<u8>, PeerError> {
        self.connected(member, purpose)?.call(method, body, timeout).await
    }

    /// The permanent connection to a member.
    ///
    /// # Errors
    /// [`PeerError::Unreachable`] if it is not connected.
    pub fn connected(&self, member: MemberId, purpose: ConnectionPurpose) -> Result<Arc<PeerConnection>, PeerError> {
        match self.watch(member, purpose).map(|state| state.borrow().clone()) {
            Some(LinkState::Up(connection)) => Ok(connection),
            Some(LinkState::Connecting(error)) => Err(error),
            Some(LinkState::Ended(_)) => Err(PeerError::Disconnected),
            None => Err(not_connected(member, "it is not a member")),
        }
    }
}

fn not_connected(member: MemberId, reason: &str) -> PeerError {
    PeerError::Unreachable {
        address: format!("member {member}"),
        reason: reason.to_owned(),
        is_refused: false,
    }
}

impl MemberLinks {
    fn start(shared: &Arc<SharedLinks>, member: MemberId, address: String) -> MemberLinks {
        let (address, addresses) = watch::channel(address);
        let links = PERMANENT.map(|purpose| {
            let (state, current) = watch::channel(LinkState::Connecting(not_connected(member, "no connection yet")));
            let was_interrupted = Arc::<AtomicBool>::default();
            let keeping = keep_connected(
                shared.clone(),
                member,
                purpose,
                addresses.clone(),
                state,
                was_interrupted.clone(),
            );
            Link {
                state: current,
                was_interrupted,
                task: tokio::spawn(keeping),
            }
        });
        MemberLinks { address, links }
    }

    fn set_address(&self, address: &str) {
        self.address.send_if_modified(|current| {
            let changed = current != address;
            address.clone_into(current);
            changed
        });
    }
}

/// Repeats this member's handshake regularly, and at once if it has changed. A member that was removed before the
/// others knew its cluster learns it in this way, because they close the connection.
///
/// Returns when the other member no longer responds. The system keeps a connection to a host that has lost
/// its power for a quarter of an hour.
async fn renew_handshakes(connection: &PeerConnection, mut hello: watch::Receiver<PeerHello>) {
    loop {
        // Usually the wait times out without a change.
        let _ = tokio::time::timeout(PROBE_INTERVAL, hello.changed()).await;
        let current = hello.borrow_and_update().clone();
        if let Err(PeerError::TimedOut(_)) = connection.renew_hello(&current, MAX_IDLE_TIME).await {
            return;
        }
    }
}

/// Keeps one connection open until the task is aborted.
async fn keep_connected(
    shared: Arc<SharedLinks>,
    member: MemberId,
    purpose: ConnectionPurpose,
    mut address: watch::Receiver<String>,
    state: watch::Sender<LinkState>,
    was_interrupted: Arc<AtomicBool>,
) {
    let mut backoff = Backoff::new(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
    loop {
        let reported = address.borrow_and_update().clone();
        let hello = shared.hello.subscribe();
        match shared.dial(member, purpose, &reported).await {
            Ok(connection) => {
                backoff.reset();
                let connection = Arc::new(connection);
                state.send_replace(LinkState::Up(connection.clone()));
                let end = tokio::select! {
                    end = connection.ended() => end,
                    () = renew_handshakes(&connection, hello) => ConnectionEnd::TimedOut,
                };
                if purpose == ConnectionPurpose::Control {
                    tracing::info!(%member, ?end, "the connection to a member was closed");
                }
                was_interrupted.store(!end.is_orderly(), Ordering::Relaxed);
                state.send_replace(LinkState::Ended(end));
                // Whether the address now refuses connections shows whether the process has exited.
                continue;
            }
            Err(error) => {
                let is_new = !matches!(&*state.borrow(), LinkState::Connecting(last) if *last == error);
                if is_new && purpose == ConnectionPurpose::Control {
                    tracing::warn!(%member, "cannot connect to a member, will retry: {error}");
                }
                state.send_replace(LinkState::Connecting(error));
            }
        }
        tokio::select! {
            () = tokio::time::sleep(backoff.next_delay()) => {}
            Ok(()) = address.changed() => backoff.reset(),
        }
    }
}

impl SharedLinks {
    /// Tries the configured addresses that may lead to `member`, then the address that it reports.
    async fn dial(
        &self,
        member: MemberId,
        purpose: ConnectionPurpose,
        reported: &str,
    ) -> Result<PeerConnection, PeerError> {
        let configured: Vec<String> = {
            let configured = self.configured.lock();
            let candidates = configured
                .iter()
                .filter(|(_, last)| last.is_none_or(|last| last == member));
            candidates.map(|(address, _)| address.clone()).collect()
        };
        // A rejection tells the operator what to do, especially one from the member itself. Otherwise the error for the
        // reported address has the cause, because the first attempt also dials this member and the others.
        let priority = |address: &str, error: &PeerError| match error {
            PeerError::Rejected(HandshakeRejection::Cluster { by, .. }) => 3 + u8::from(*by == member),
            PeerError::Rejected(rejection) if *rejection != HandshakeRejection::Itself => 2,
            _ => u8::from(address == reported),
        };
        let (mut highest, mut failure) = (0, not_connected(member, "its address is not known"));
        // Dial concurrently, because the address of a member that is down may not respond at all.
        let mut dialing: FuturesUnordered<_> = configured
            .iter()
            .map(|address| async move { (address, self.dial_member(member, address, purpose).await) })
            .collect();
        while let Some((address, dialed)) = dialing.next().await {
            match dialed {
                Ok(connection) => return Ok(connection),
                Err(error) if priority(address, &error) < highest => {}
                Err(error) => (highest, failure) = (priority(address, &error), error),
            }
        }
        if reported.is_empty() || configured.iter().any(|address| address == reported) {
            return Err(failure);
        }
        self.dial_member(member, reported, purpose).await
    }

    async fn dial_member(
        &self,
        member: MemberId,
        address: &str,
        purpose: ConnectionPurpose,
    ) -> Result<PeerConnection, PeerError> {
        let connection = self.dial_address(address, purpose).await?;
        let found = connection.peer().member;
        if found == member {
            return Ok(connection);
        }
        Err(PeerError::Unreachable {
            address: address.to_owned(),
            reason: format!("member {found} is at that address, not {member}"),
            is_refused: false,
        })
    }

    async fn dial_address(&self, address: &str, purpose: ConnectionPurpose) -> Result<PeerConnection, PeerError> {
        let hello = PeerHello {
            purpose: Some(purpose),
            ..self.hello.borrow().clone()
        };
        let dialed = PeerConnection::open(&*self.transport, address, &hello, CONNECT_TIMEOUT).await;
        let member = match &dialed {
            Ok(connection) => connection.peer().member,
            Err(PeerError::Rejected(HandshakeRejection::Itself)) => hello.member,
            Err(_) => return dialed,
        };
        if let Some(last) = self.configured.lock().get_mut(address) {
            *last = Some(member);
        }
        dialed
    }
}
