//! The lease that owns the ephemeral instances of one connection. It is granted with the first instance, so
//! that clients that only subscribe need none.
//!
//! The secret of the lease is never sent to a client. It starts with the client's fingerprint, followed by 96 random
//! bits, so that every member can recognize a client that reconnects, at no cost in memory.

use std::sync::Arc;
use std::time::Instant;

use orana_member::panic_policy::Mutex;
use orana_member::{CONNECTION_LEASE_PERIOD, LeaseDeadline, LeaseHolder, MemberError, MemberHandle, UnknownOutcome};
use orana_state::{ClientFingerprint, Command, CommandEffect, LeaseId};

use crate::naming::EarlierWrites;

/// Why there is no lease.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum LeaseError {
    #[error("the connection is closed")]
    Closed,
    #[error("the registry cannot write now: {0}; retry later")]
    Unavailable(#[from] MemberError),
    #[error("the system provides no random numbers: {0}")]
    NoRandomness(getrandom::Error),
}

/// The lease of one connection.
pub(super) struct ConnectionLease {
    member: MemberHandle,
    state: Mutex<LeaseState>,
    /// Locked while a lease is granted, so that there is only one.
    granting: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct LeaseState {
    granted: Option<GrantedLease>,
    is_closed: bool,
    /// The registrations and deregistrations that have started and not succeeded.
    unsettled_writes: usize,
}

struct GrantedLease {
    id: LeaseId,
    deadline: Arc<LeaseDeadline>,
}

impl ConnectionLease {
    pub(super) fn new(member: MemberHandle) -> ConnectionLease {
        ConnectionLease {
            member,
            state: Mutex::default(),
            granting: tokio::sync::Mutex::default(),
        }
    }

    /// The lease, if there is one.
    pub(super) fn current(&self) -> Option<LeaseId> {
        self.state.lock().granted.as_ref().map(|lease| lease.id)
    }

    /// Returns the lease. The first call grants it; `holder` learns when it is lost.
    pub(super) async fn get_or_grant(
        &self,
        holder: &Arc<impl LeaseHolder>,
        client: ClientFingerprint,
    ) -> Result<LeaseId, LeaseError> {
        let _granting = self.granting.lock().await;
        if let Some(lease) = self.current() {
            return Ok(lease);
        }
        let mut secret = [0; 16];
        getrandom::fill(&mut secret).map_err(LeaseError::NoRandomness)?;
        let period_ms = u32::try_from(CONNECTION_LEASE_PERIOD.as_millis()).unwrap_or(u32::MAX);
        let grant = self
            .member
            .instance_lease_grant(period_ms, secret, Some(client), rand::random());
        let outcome = self.member.propose_for_instance(Command::of_server(grant)).await?;
        let Ok(CommandEffect::Granted(id)) = outcome.result else {
            return Err(MemberError::OutcomeUnknown(UnknownOutcome::MissingLease).into());
        };
        let deadline = self.member.lease_deadline(id).ok_or(LeaseError::Closed)?;
        deadline.attach(Arc::downgrade(holder) as _);
        let mut state = self.state.lock();
        if state.is_closed {
            self.member.revoke_instance_lease(id);
            return Err(LeaseError::Closed);
        }
        state.granted = Some(GrantedLease { id, deadline });
        Ok(id)
    }

    /// Starts a registration or deregistration. Unless [`ConnectionLease::settle_write`] follows, its outcome stays unknown.
    pub(super) fn begin_write(&self) -> EarlierWrites {
        let mut state = self.state.lock();
        state.unsettled_writes += 1;
        if state.unsettled_writes == 1 {
            EarlierWrites::Settled
        } else {
            EarlierWrites::Unknown
        }
    }

    /// A registration or deregistration has succeeded.
    pub(super) fn settle_write(&self) {
        self.state.lock().unsettled_writes -= 1;
    }

    /// Renews the lease, if there is one.
    pub(super) fn renew(&self, now: Instant) {
        if let Some(lease) = &self.state.lock().granted {
            lease.deadline.touch(now);
        }
    }

    /// The connection has ended. Returns its lease, which nothing renews any more.
    pub(super) fn close(&self) -> Option<LeaseId> {
        let mut state = self.state.lock();
        state.is_closed = true;
        state.granted.take().map(|lease| lease.id)
    }
}

/// Whether a lease was granted to a connection of a client with this fingerprint.
pub(super) fn was_granted_to(member: &MemberHandle, lease: LeaseId, client: ClientFingerprint) -> bool {
    member.read_instances(|state| state.lease(lease).is_some_and(|lease| lease.client == Some(client)))
}
