//! What the protocol adapters do with the requests of clients with leased instances. It runs in the process of a
//! member.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use orana_state::{Command, CommandAction, CommandEffect, LeaseId, RegistrationKey, RejectionReason, State, Zxid};

use super::clients::ClientAccess;
use super::system::random;
use crate::{LeaseDeadline, LeaseHolder, MemberHandle, PendingWakeups};

pub(super) enum InstanceRequest {
    /// Asks for a shared lease with this period in milliseconds.
    Grant(u32),
    /// The same for a lease that ends with its connection.
    Connect(u32),
    /// Opens a ZooKeeper session.
    OpenSession(u32),
    Write(CommandAction),
    RenewInstance(RegistrationKey),
    RenewLease(LeaseId),
    Ping(Arc<InstanceConnection>),
    Close(Arc<InstanceConnection>),
}

pub(super) enum InstanceResponse {
    Done(Receipt),
    /// The client must register again.
    Unknown,
    /// The request may still take effect.
    Failed,
    /// The request has no effect.
    Rejected,
}

/// What the simulation knows about an answer. A real client knows less.
#[derive(Default)]
pub(super) struct Receipt {
    /// Of the command, if there was one. That of a fork is higher than all of the log.
    pub(super) zxid: Zxid,
    /// The last command of the log in the fork, if a fork has answered.
    pub(super) fork_base: Option<Zxid>,
    /// Whether the command has waited for a quorum before. It can still reach the log then.
    pub(super) has_late_copy: bool,
    pub(super) lease: Option<LeaseId>,
    pub(super) connection: Option<Arc<InstanceConnection>>,
}

/// A connection that owns a lease.
pub(super) struct InstanceConnection {
    lease: LeaseId,
    deadline: Arc<LeaseDeadline>,
    is_closed: AtomicBool,
}

impl LeaseHolder for InstanceConnection {
    fn revoked(&self, _wakeups: &mut PendingWakeups) {
        self.replaced();
    }

    fn replaced(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
    }

    fn isolated(&self) {
        self.replaced();
    }
}

pub(super) async fn respond(
    access: &ClientAccess,
    member: &MemberHandle,
    request: InstanceRequest,
) -> InstanceResponse {
    let grant = |period_ms| member.instance_lease_grant(period_ms, [1; 16], random(0..u64::MAX));
    match request {
        InstanceRequest::Grant(period_ms) => write(access, member, grant(period_ms)).await,
        InstanceRequest::Connect(period_ms) => connect(member, write(access, member, grant(period_ms)).await),
        InstanceRequest::OpenSession(period_ms) => match member.propose(Command::of_server(grant(period_ms))).await {
            Ok(outcome) => connect(member, done(outcome.zxid, outcome.result.ok(), Receipt::default())),
            Err(_) => InstanceResponse::Failed,
        },
        InstanceRequest::Write(action) => write(access, member, action).await,
        InstanceRequest::RenewInstance(key) => renew(member, |state| state.registration(&key)?.lease).await,
        InstanceRequest::RenewLease(lease) => renew(member, |state| state.lease(lease).map(|_| lease)).await,
        InstanceRequest::Ping(connection) if connection.is_closed.load(Ordering::Relaxed) => InstanceResponse::Unknown,
        InstanceRequest::Ping(connection) => {
            connection.deadline.touch(Instant::now());
            InstanceResponse::Done(receipt(member))
        }
        InstanceRequest::Close(connection) => {
            member.revoke_instance_lease(connection.lease);
            InstanceResponse::Done(receipt(member))
        }
    }
}

fn receipt(member: &MemberHandle) -> Receipt {
    Receipt {
        fork_base: member.read_instances(|state| state.is_fork().then(|| state.replicated_zxid())),
        ..Receipt::default()
    }
}

fn done(zxid: Zxid, effect: Option<CommandEffect>, receipt: Receipt) -> InstanceResponse {
    let lease = match effect {
        Some(CommandEffect::Granted(lease)) => Some(lease),
        _ => None,
    };
    InstanceResponse::Done(Receipt { zxid, lease, ..receipt })
}

async fn write(access: &ClientAccess, member: &MemberHandle, action: CommandAction) -> InstanceResponse {
    let was_provisional = member.provisional_status().is_some_and(|status| !status.is_merging);
    let is_registration = matches!(action, CommandAction::Register(_));
    let outcome = match member.propose_for_instance(Command::of_server(action.clone())).await {
        Ok(outcome) => outcome,
        Err(error) if error.is_outcome_unknown() => return InstanceResponse::Failed,
        Err(_) => return InstanceResponse::Rejected,
    };
    if is_registration && outcome.result == Err(RejectionReason::LeaseGone) {
        return InstanceResponse::Unknown;
    }
    let is_provisional = outcome.zxid > member.read(State::zxid);
    // Each registration has a new record.
    if let CommandAction::Register(new) = &action
        && was_provisional
        && member.read(|state| {
            state
                .registration(&new.key)
                .is_some_and(|stored| stored.record == new.record)
        })
    {
        let promise = format!("ZooKeeper clients see the provisional {}", new.key.name);
        access.history.lock().fail(promise);
    }
    let receipt = Receipt {
        has_late_copy: is_provisional && !was_provisional,
        ..if is_provisional {
            receipt(member)
        } else {
            Receipt::default()
        }
    };
    done(outcome.zxid, outcome.result.ok(), receipt)
}

fn connect(member: &MemberHandle, granted: InstanceResponse) -> InstanceResponse {
    let InstanceResponse::Done(mut receipt) = granted else {
        return granted;
    };
    let Some((lease, deadline)) = receipt.lease.and_then(|id| Some((id, member.lease_deadline(id)?))) else {
        return InstanceResponse::Rejected;
    };
    let connection = Arc::new(InstanceConnection {
        lease,
        deadline,
        is_closed: AtomicBool::new(false),
    });
    connection.deadline.attach(Arc::downgrade(&connection) as _);
    receipt.connection = Some(connection);
    InstanceResponse::Done(receipt)
}

async fn renew(member: &MemberHandle, find: impl Fn(&State) -> Option<LeaseId>) -> InstanceResponse {
    if member.check_renewals().is_err() {
        return InstanceResponse::Rejected;
    }
    if member.read_instances(&find).is_none() && member.catch_up_with_instances().await.is_err() {
        return InstanceResponse::Rejected;
    }
    let Some(lease) = member.read_instances(&find) else {
        return InstanceResponse::Unknown;
    };
    match member.renew_lease(lease, Instant::now()) {
        Ok(true) => InstanceResponse::Done(receipt(member)),
        Ok(false) => InstanceResponse::Unknown,
        Err(_) => InstanceResponse::Rejected,
    }
}
