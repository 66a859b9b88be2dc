//! Clients that compete for one lock, as ZooKeeper clients do. Never are two of them connected holders.
//!
//! A client believes that it has the lock while its member answers. A frozen member answers nothing, so an answer
//! counts for the moment at which the member has given it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use orana_member::{LeaseHolder, MemberHandle, PendingWakeups};
use orana_state::{
    AclEntry, Command, CommandAction, CommandEffect, CommandOutcome, LeaseId, NodeLifetime, State, WriteOp, Zxid,
};
use tokio::time::sleep;

use super::clients::{ClientAccess, ClientRequest};
use crate::os::random::random;

const PERIOD: Duration = Duration::from_millis(900);
const PING_INTERVAL: Duration = Duration::from_millis(100);

/// The connection of a session.
pub(super) struct SessionConnection {
    lease: LeaseId,
    is_answered: AtomicBool,
    is_closed: AtomicBool,
}

/// A client asks whether its connection is open.
pub(super) struct Ping {
    connection: Arc<SessionConnection>,
    /// The command that has given the lock to the client.
    lock: Option<Zxid>,
}

impl LeaseHolder for SessionConnection {
    fn revoked(&self, _wakeups: &mut PendingWakeups) {
        self.replaced();
    }

    fn replaced(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    fn isolated(&self) {
        self.replaced();
    }

    fn claimed(&self, _state: &State, _wakeups: &mut PendingWakeups) {
        self.is_answered.store(true, Ordering::Relaxed);
    }

    fn vouches_for_locks(&self) -> bool {
        self.is_answered.load(Ordering::Relaxed)
    }
}

/// What the ZooKeeper protocol adapter does with a connect request. `None` if the session is unknown.
pub(super) fn connect(member: &MemberHandle, lease: LeaseId) -> Option<Arc<SessionConnection>> {
    let deadline = member.lease_deadline(lease)?;
    let connection = Arc::new(SessionConnection {
        lease,
        is_answered: AtomicBool::new(false),
        is_closed: AtomicBool::new(false),
    });
    deadline.touch(Instant::now());
    deadline.attach(Arc::downgrade(&connection) as _);
    member.claim_lease(lease);
    Some(connection)
}

/// What the ZooKeeper protocol adapter does with a ping. Returns whether the connection is open.
pub(super) fn respond(access: &ClientAccess, member: &MemberHandle, ping: &Ping) -> bool {
    let connection = &ping.connection;
    let Some(deadline) = member.lease_deadline(connection.lease) else {
        return false;
    };
    let now = Instant::now();
    if !connection.vouches_for_locks()
        || connection.is_closed.load(Ordering::Relaxed)
        || !member.may_serve_lease(connection.lease, &deadline, now)
    {
        return false;
    }
    deadline.touch(now);
    if let Some(lock) = ping.lock {
        access.history.lock().confirm_lock(lock);
    }
    true
}

/// Opens one session after the other.
pub(super) async fn compete(access: Arc<ClientAccess>, client: usize) {
    let mut member = client;
    while !access.is_ending() {
        let grant = CommandAction::Grant {
            period_ms: PERIOD.as_millis() as u32,
            secret: [1; 16],
            client: None,
        };
        let granted = access.write(member, grant).await;
        if let Some(Ok(CommandOutcome {
            result: Ok(CommandEffect::Granted(lease)),
            ..
        })) = granted
        {
            use_session(&access, &mut member, lease).await;
        }
        member = access.next_member(member);
        sleep(PING_INTERVAL).await;
    }
}

/// Takes the lock and keeps it, also at other members, until the client crashes or gives up.
async fn use_session(access: &ClientAccess, member: &mut usize, lease: LeaseId) {
    let crash = Instant::now() + Duration::from_millis(random(1_000..8_000));
    let mut responded_at = Instant::now();
    let mut lock = None;
    while responded_at.elapsed() < PERIOD * 2 {
        let request = |response| ClientRequest::Connect(lease, response);
        let connection = access.call(*member, PING_INTERVAL, request).await.flatten();
        sleep(PING_INTERVAL).await;
        while let Some(connection) = connection.clone() {
            if access.is_ending() || Instant::now() > crash {
                return;
            }
            let request = |response| ClientRequest::Ping(Ping { connection, lock }, response);
            if access.call(*member, PERIOD * 2 / 3, request).await != Some(true) {
                break;
            }
            responded_at = Instant::now();
            if lock.is_none() {
                lock = try_lock(access, *member, lease).await;
            }
            sleep(PING_INTERVAL).await;
        }
        *member = access.next_member(*member);
    }
}

async fn try_lock(access: &ClientAccess, member: usize, lease: LeaseId) -> Option<Zxid> {
    let create = WriteOp::Create {
        path: "/lock".into(),
        data: None,
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Ephemeral,
        sequential: false,
    };
    let command = Command {
        issuer: Some(lease),
        ..Command::of_server(CommandAction::Write(create))
    };
    let request = |response| ClientRequest::Write(command, response);
    let outcome = access.call(member, PERIOD / 3, request).await?.ok()?;
    outcome.result.is_ok().then_some(outcome.zxid)
}
