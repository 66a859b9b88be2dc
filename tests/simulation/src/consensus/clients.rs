//! Clients of a simulated cluster. Each is connected to one member, and moves to the next one if it does not
//! answer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use orana_member::membership::{ChangeRequest, MemberRole};
use orana_member::peer::MemberId;
use orana_member::{Completion, LeaseHolder, MemberError, MemberHandle, PendingWakeups};
use orana_state::{
    AclEntry, Command, CommandAction, CommandEffect, CommandOutcome, LeaseId, NodeLifetime, RejectionReason, State,
    WriteOp,
};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{sleep, timeout};

use super::history::{History, SHARED_NODES, shared_path};
use super::linearizability::{NodeAction, NodeResponse};
use super::locks::{self, Ping, SessionConnection};
use super::sessions::Sessions;
use super::watches::WatchingClient;
use crate::os::random::random;

/// Time in which a member tells the leader about a renewal, if it answers reads.
const MAX_REPORT_TIME: Duration = Duration::from_millis(300);

/// A request to a member, with the place for its response.
pub(super) enum ClientRequest {
    Write(Command, oneshot::Sender<Result<CommandOutcome, MemberError>>),
    /// A read that must contain all earlier writes.
    Synchronize(oneshot::Sender<State>),
    Renew(LeaseId, oneshot::Sender<bool>),
    /// The client has moved to this member.
    Resume(LeaseId, oneshot::Sender<Arc<LeaseConnection>>),
    /// A client that competes for the lock connects to this member.
    Connect(LeaseId, oneshot::Sender<Option<Arc<SessionConnection>>>),
    Ping(Ping, oneshot::Sender<bool>),
    /// Makes another member the leader.
    Transfer,
    /// Removes the member at the first address. The one at the second address takes its place, if there is
    /// one.
    Remove(String, Option<String>),
    /// Stops the member in an orderly way.
    Stop,
}

/// State that clients and members share.
pub(super) struct ClientAccess {
    /// One for each member that accepts clients.
    ports: Mutex<Vec<Option<mpsc::UnboundedSender<ClientRequest>>>>,
    handles: Mutex<Vec<Option<MemberHandle>>>,
    pub(super) history: Mutex<History>,
    pub(super) sessions: Mutex<Sessions>,
    /// How often each member has started.
    starts: Mutex<Vec<u64>>,
    /// Set when clients only renew the leases that they have.
    pub(super) is_ending: AtomicBool,
    /// The addresses of members that were removed.
    pub(super) removed: Mutex<Vec<String>>,
}

/// The connection of a client that has a lease.
#[derive(Default)]
pub(super) struct LeaseConnection {
    is_closed: AtomicBool,
}

impl LeaseHolder for LeaseConnection {
    fn revoked(&self, _wakeups: &mut PendingWakeups) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    fn replaced(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    fn isolated(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }
}

impl ClientAccess {
    pub(super) fn new(members: usize) -> ClientAccess {
        ClientAccess {
            ports: Mutex::new((0..members).map(|_| None).collect()),
            handles: Mutex::new((0..members).map(|_| None).collect()),
            history: Mutex::default(),
            sessions: Mutex::default(),
            starts: Mutex::new(vec![0; members]),
            is_ending: AtomicBool::new(false),
            removed: Mutex::default(),
        }
    }

    /// Serves the clients of a member until its process ends.
    pub(super) async fn serve(self: Arc<ClientAccess>, member: usize, handle: MemberHandle) {
        let (port, mut requests) = mpsc::unbounded_channel();
        self.ports.lock()[member] = Some(port);
        self.handles.lock()[member] = Some(handle.clone());
        self.starts.lock()[member] += 1;
        let mut watching = WatchingClient::new(&handle);
        let serving = async {
            while let Some(request) = requests.recv().await {
                if let Err(violation) = handle.read(|state| watching.read(state).and(self.sessions.lock().check(state)))
                {
                    self.history.lock().fail(format!("at member {member}: {violation}"));
                }
                tokio::spawn(execute(self.clone(), handle.clone(), request));
            }
        };
        tokio::select! {
            biased;
            reason = handle.wait_for_failure() => self.history.lock().fail(format!("member {member} has failed: \
             {reason}")),
            () = serving => {}
        }
    }

    /// Makes another member the leader.
    pub(super) fn request_transfer(&self, member: usize) {
        self.request(member, ClientRequest::Transfer);
    }

    /// Asks `member` to remove the member at `address`.
    pub(super) fn request_removal(&self, member: usize, address: String, replacement: Option<String>) {
        self.request(member, ClientRequest::Remove(address, replacement));
    }

    /// Stops a member in an orderly way.
    pub(super) fn request_stop(&self, member: usize) {
        self.request(member, ClientRequest::Stop);
    }

    fn request(&self, member: usize, request: ClientRequest) {
        if let Some(port) = &self.ports.lock()[member] {
            // The process may have ended.
            let _ = port.send(request);
        }
    }

    /// Whether a member accepts clients.
    pub(super) fn is_serving(&self, member: usize) -> bool {
        self.ports.lock()[member].is_some()
    }

    /// The process of the member has ended.
    pub(super) fn disconnect(&self, member: usize) {
        self.ports.lock()[member] = None;
        self.handles.lock()[member] = None;
    }

    /// The next member that accepts clients.
    pub(super) fn next_member(&self, member: usize) -> usize {
        let ports = self.ports.lock();
        let others = (1..ports.len()).map(|distance| (member + distance) % ports.len());
        others
            .into_iter()
            .find(|other| ports[*other].is_some())
            .unwrap_or(member)
    }

    /// The first member that leads, or believes so.
    pub(super) fn leader(&self) -> Option<usize> {
        let handles = self.handles.lock();
        handles
            .iter()
            .position(|handle| handle.as_ref().is_some_and(|handle| handle.is_leader()))
    }

    /// When the leader of the latest term has taken over. It gives each lease its full period.
    fn leading_since(&self) -> Option<Instant> {
        let handles = self.handles.lock();
        let leaders = handles
            .iter()
            .flatten()
            .filter(|handle| handle.is_leader())
            .map(MemberHandle::status);
        Instant::now().checked_sub(leaders.max_by_key(|status| status.term)?.leading_for?)
    }

    /// The latest term that these members know.
    pub(super) fn term(&self, members: &[usize]) -> u64 {
        let handles = self.handles.lock();
        let handles = members.iter().filter_map(|member| handles[*member].as_ref());
        handles.map(|handle| handle.status().term).max().unwrap_or(0)
    }

    /// The members, as one of them sees them: whether each votes, and its address.
    pub(super) fn members(&self, member: usize) -> Vec<(bool, String)> {
        let handles = self.handles.lock();
        let members = handles[member].as_ref().map(MemberHandle::members).unwrap_or_default();
        let members = members.into_iter();
        members
            .map(|(one, addresses)| (one.role != MemberRole::Learner, addresses.peer))
            .collect()
    }

    /// The first member that is still part of the cluster and does not satisfy `condition`.
    pub(super) fn find_exception(&self, condition: fn(&MemberHandle) -> bool) -> Option<usize> {
        let is_exception = |handle: &MemberHandle| handle.removal().is_none() && !condition(handle);
        self.handles
            .lock()
            .iter()
            .position(|handle| handle.as_ref().is_some_and(is_exception))
    }

    /// Differs after each start of a member.
    fn incarnation(&self, member: usize) -> Option<u64> {
        self.is_serving(member).then(|| self.starts.lock()[member])
    }

    pub(super) fn is_ending(&self) -> bool {
        self.is_ending.load(Ordering::Relaxed)
    }

    pub(super) async fn call<T>(
        &self,
        member: usize,
        max_wait: Duration,
        request: impl FnOnce(oneshot::Sender<T>) -> ClientRequest,
    ) -> Option<T> {
        let (sender, response) = oneshot::channel();
        let port = self.ports.lock()[member].clone()?;
        port.send(request(sender)).ok()?;
        timeout(max_wait, response).await.ok()?.ok()
    }

    /// Reads the state of a member with all writes that were acknowledged before.
    pub(super) async fn synchronize(&self, member: usize, max_wait: Duration) -> Option<State> {
        let (before, reads) = self.history.lock().start_read();
        let state = self.call(member, max_wait, ClientRequest::Synchronize).await?;
        self.history.lock().finish_read(&state, before, reads);
        Some(state)
    }

    pub(super) async fn write(
        &self,
        member: usize,
        action: CommandAction,
    ) -> Option<Result<CommandOutcome, MemberError>> {
        let command = Command {
            issuer: None,
            identities: Arc::from([]),
            received_at: None,
            payer: None,
            action,
        };
        let max_wait = Duration::from_secs(3);
        self.call(member, max_wait, |response| ClientRequest::Write(command, response))
            .await
    }
}

async fn execute(access: Arc<ClientAccess>, handle: MemberHandle, request: ClientRequest) {
    // The client may have gone.
    match request {
        ClientRequest::Write(command, response) => _ = response.send(handle.propose(command).await),
        ClientRequest::Synchronize(response) => {
            handle.synchronize(Arc::new(ReadCompletion(Mutex::new(Some(response)))), 0);
        }
        ClientRequest::Renew(lease, response) => {
            // As over a connection, whose messages renew the lease also during an election.
            let deadline = handle.lease_deadline(lease);
            let _ = response.send(deadline.map(|deadline| deadline.touch(Instant::now())).is_some());
        }
        ClientRequest::Resume(lease, response) => {
            if let Some(deadline) = handle.lease_deadline(lease) {
                let connection: Arc<LeaseConnection> = Arc::default();
                let holder: Arc<dyn LeaseHolder> = connection.clone();
                deadline.attach(Arc::downgrade(&holder));
                handle.claim_lease(lease);
                let _ = response.send(connection);
            }
        }
        ClientRequest::Connect(lease, response) => _ = response.send(locks::connect(&handle, lease)),
        ClientRequest::Ping(ping, response) => _ = response.send(locks::respond(&access, &handle, &ping)),
        ClientRequest::Transfer => {
            let members = handle.members().into_iter().map(|(member, _)| member);
            let followers: Vec<_> = members.filter(|member| member.role == MemberRole::Follower).collect();
            if !followers.is_empty() {
                let next = followers[random(0..followers.len() as u64) as usize].member;
                // The member may not be reachable.
                let _ = handle.change_members(ChangeRequest::Transfer(next)).await;
            }
        }
        ClientRequest::Remove(address, replacement) => {
            let members = handle.members();
            let find = |address: &str| -> Option<MemberId> {
                let mut members = members.iter();
                Some(members.find(|(_, addresses)| addresses.peer == address)?.0.member)
            };
            let replacement = replacement.and_then(|address| find(&address));
            let Some(removed) = find(&address) else { return };
            let change = match replacement {
                Some(added) => ChangeRequest::Replace(removed, added),
                None => ChangeRequest::Remove(removed),
            };
            let changed = handle.change_members(change).await;
            super::log(format_args!("{change:?}: {changed:?}"));
            if changed.is_ok() {
                access.removed.lock().push(address);
            }
        }
        ClientRequest::Stop => handle.stop(Duration::from_secs(1)).await,
    }
}

struct ReadCompletion(Mutex<Option<oneshot::Sender<State>>>);

impl Completion for ReadCompletion {
    fn applied(&self, _tag: u64, state: &State, _outcome: CommandOutcome, _wakeups: &mut PendingWakeups) {
        if let Some(response) = self.0.lock().take() {
            let _ = response.send(state.clone());
        }
    }

    fn failed(&self, _tag: u64, _error: &MemberError, _wakeups: &mut PendingWakeups) {
        self.0.lock().take();
    }
}

fn create(path: &str, data: Option<Vec<u8>>) -> CommandAction {
    CommandAction::Write(WriteOp::Create {
        path: path.into(),
        data,
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        sequential: false,
    })
}

/// Creates nodes, writes the shared nodes and reads.
pub(super) async fn write_and_read(access: Arc<ClientAccess>, client: usize) {
    let mut member = client;
    let mut versions = [0; SHARED_NODES];
    for number in 0.. {
        sleep(Duration::from_millis(random(1..100))).await;
        if access.is_ending() {
            return;
        }
        let has_responded = match random(0..5) {
            0 => access.synchronize(member, Duration::from_secs(3)).await.is_some(),
            1 | 2 => write_shared(&access, member, &mut versions).await,
            _ => create_node(&access, member, format!("/{client}-{number}"), Duration::from_secs(3)).await,
        };
        if !has_responded {
            member = access.next_member(member);
        }
    }
}

/// Creates nodes at one member whatever happens, and waits for each response. So most partitions catch a write in flight.
pub(super) async fn write_without_failover(access: Arc<ClientAccess>, member: usize) {
    for number in 0.. {
        sleep(Duration::from_millis(random(1..600))).await;
        if access.is_ending() {
            return;
        }
        create_node(
            &access,
            member,
            format!("/pinned-{member}-{number}"),
            Duration::from_secs(60),
        )
        .await;
    }
}

/// Returns whether the member has executed the command.
async fn create_node(access: &ClientAccess, member: usize, path: String, timeout: Duration) -> bool {
    let before = access.history.lock().newest();
    let command = Command::of_server(create(&path, None));
    let written = access
        .call(member, timeout, |response| ClientRequest::Write(command, response))
        .await;
    let mut history = access.history.lock();
    match written {
        Some(Ok(CommandOutcome { zxid, result: Ok(_) })) => history.create(path, zxid, before),
        Some(Ok(CommandOutcome {
            zxid,
            result: Err(reason),
        })) => {
            history.fail(format!("{path} was created once, but {zxid:#x} was rejected: {reason}"));
        }
        Some(Err(error)) if !error.is_outcome_unknown() => {
            history.reject(path);
            return false;
        }
        Some(Err(_)) => {
            history.time_out(path);
            return false;
        }
        None => return false,
    }
    true
}

/// Writes a shared node. `versions` are those that this client has seen last. Returns whether the member has
/// executed the command.
async fn write_shared(access: &ClientAccess, member: usize, versions: &mut [i32; SHARED_NODES]) -> bool {
    let node = random(0..SHARED_NODES as u64) as usize;
    let version = if random(0..4) == 0 { -1 } else { versions[node] };
    let kind = random(0..8);
    let (before, (action, operation)) = {
        let mut history = access.history.lock();
        let started = history.start(node, |value| match kind {
            0 | 1 => NodeAction::Create { value },
            2 => NodeAction::Delete { version },
            _ => NodeAction::Set { value, version },
        });
        (history.newest(), started)
    };
    let path: Arc<str> = shared_path(node).into();
    let data = |value: u64| Some(value.to_be_bytes().to_vec());
    let command = match action {
        NodeAction::Create { value } => create(&path, data(value)),
        NodeAction::Set { value, version } => CommandAction::Write(WriteOp::SetData {
            path,
            data: data(value),
            version,
        }),
        NodeAction::Delete { version } => CommandAction::Write(WriteOp::Delete { path, version }),
        NodeAction::Read => return true,
    };
    let written = access.write(member, command).await;
    let mut history = access.history.lock();
    let outcome = match written {
        Some(Ok(outcome)) => outcome,
        Some(Err(error)) if !error.is_outcome_unknown() => {
            history.cancel(node, operation);
            return false;
        }
        _ => return false,
    };
    let response = match outcome.result {
        Ok(CommandEffect::Created { stat, .. } | CommandEffect::DataSet(stat)) => {
            versions[node] = stat.version;
            NodeResponse::Written(stat.version)
        }
        Ok(_) => NodeResponse::Deleted,
        Err(reason) => {
            // The next attempt will match sooner or later.
            versions[node] = if reason == RejectionReason::BadVersion {
                versions[node] + 1
            } else {
                0
            };
            NodeResponse::Rejected(reason)
        }
    };
    history.acknowledge(outcome.zxid, before);
    history.finish(node, operation, response);
    true
}

/// Holds one lease after the other, and abandons each after a while.
pub(super) async fn hold_leases(access: Arc<ClientAccess>, client: usize) {
    let mut member = client;
    while !access.is_ending() {
        // A leader that has lost the others believes that it has quorum for half a second. Short leases end in this
        // time.
        let is_short = random(0..3) > 0;
        let period = Duration::from_millis(if is_short { random(500..700) } else { random(800..2_000) });
        let (period_ms, secret) = (period.as_millis() as u32, [1; 16]);
        let grant = match random(0..2) {
            0 => CommandAction::Grant {
                period_ms,
                secret,
                client: None,
            },
            _ => CommandAction::GrantWithId {
                lease: LeaseId::drawn(random(0..u64::MAX)),
                period_ms,
                secret,
                client: None,
            },
        };
        let granted = access.write(member, grant).await;
        if let Some(Ok(CommandOutcome {
            result: Ok(CommandEffect::Granted(lease)),
            ..
        })) = granted
        {
            renew(&access, &mut member, lease, period).await;
        } else {
            member = access.next_member(member);
            sleep(Duration::from_millis(50)).await;
        }
    }
}

/// What a client knows about the renewals of its lease.
#[derive(Default)]
struct LeaseRenewals {
    /// The latest one.
    latest: Option<Instant>,
    /// Renewals of which the leader may not know yet.
    sent: Vec<Instant>,
    /// Renewals of which the leader has known in time.
    known: Vec<Instant>,
    /// The start of the latest leader under which the lease has existed.
    leading_since: Option<Instant>,
}

impl LeaseRenewals {
    fn renew(&mut self, at: Instant) {
        self.latest = Some(at);
        self.sent.push(at);
    }

    /// The member has answered a read that it got at `asked`, as all others since the renewals.
    fn confirm(&mut self, asked: Instant) {
        self.known
            .extend(self.sent.extract_if(.., |renewal| *renewal + MAX_REPORT_TIME < asked));
    }

    /// The client has moved. The leader may not know the latest renewals.
    fn forget_sent(&mut self) {
        self.latest = None;
        self.sent.clear();
    }

    /// Checks that one of these decisions of leaders to end the lease was right.
    fn check_end(&self, mut expiries: Vec<Instant>, period: Duration) -> Result<(), &'static str> {
        // Deadlines have whole milliseconds.
        let period = period - Duration::from_millis(1);
        expiries.retain(|at| self.leading_since.is_none_or(|since| *at >= since + period));
        let is_renewed = |at| {
            self.known
                .iter()
                .any(|&renewal| (renewal + MAX_REPORT_TIME..renewal + period).contains(at))
        };
        if expiries.is_empty() {
            Err("the leader has not given it a full period")
        } else if expiries.iter().all(is_renewed) {
            Err("its client is alive")
        } else {
            Ok(())
        }
    }
}

/// Renews a lease once or twice in its period, and moves if the member does not answer.
async fn renew(access: &ClientAccess, member: &mut usize, lease: LeaseId, period: Duration) {
    access.history.lock().held.insert(lease);
    let end = Instant::now() + Duration::from_millis(random(500..10_000));
    let mut renewals = LeaseRenewals::default();
    let mut connection: Option<Arc<LeaseConnection>> = None;
    let mut incarnation = access.incarnation(*member);
    let is_lazy = random(0..2) == 0;
    while access.is_ending() || Instant::now() < end {
        let now = Instant::now();
        let interval = if is_lazy && !access.is_ending() { 3 } else { 2 } * period / 5;
        if renewals.latest.is_none_or(|latest| now - latest > interval) {
            let renewal = access.call(*member, period / 10, |response| ClientRequest::Renew(lease, response));
            if renewal.await == Some(true) {
                renewals.renew(now);
                tracing::debug!("lease {lease} is renewed at member {member}");
            }
        }
        let (asked, leading_since) = (Instant::now(), access.leading_since());
        let state = access.synchronize(*member, period / 8).await;
        if state.as_ref().is_some_and(|state| state.lease(lease).is_none()) {
            super::log(format_args!("the client of lease {lease} learns that it has ended"));
            let mut history = access.history.lock();
            history.observe(lease);
            if let Err(reason) = renewals.check_end(crate::hooks::expiries(lease), period) {
                history.fail(format!("lease {lease} of {period:?} has ended, but {reason}"));
            }
            history.held.remove(&lease);
            return;
        }
        if state.is_some() {
            renewals.leading_since = renewals.leading_since.max(leading_since);
        }
        let is_closed = connection
            .as_ref()
            .is_some_and(|one| one.is_closed.load(Ordering::Relaxed));
        // A restart between two requests loses the renewals that the member has not reported yet.
        if std::mem::replace(&mut incarnation, access.incarnation(*member)) != incarnation {
            renewals.sent.clear();
        }
        if state.is_some() && !is_closed {
            renewals.confirm(asked);
        } else {
            renewals.forget_sent();
            *member = access.next_member(*member);
            incarnation = access.incarnation(*member);
            let resume = |response| ClientRequest::Resume(lease, response);
            connection = access.call(*member, period / 10, resume).await;
        }
        sleep(period / 10).await;
    }
    let mut history = access.history.lock();
    history.held.remove(&lease);
    history.abandoned.insert(lease);
}
