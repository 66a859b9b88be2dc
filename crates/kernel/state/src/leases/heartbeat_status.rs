//! Leases whose clients renew them much more often than necessary. If such a client stops, the leader reports
//! the lease as silent, so that all members show its instances as unhealthy before the lease ends.

use serde::{Deserialize, Serialize};

use crate::id::LeaseId;
use crate::outcome::{CommandEffect, RejectionReason};
use crate::registry::suspect::SuspicionCause;
use crate::state::State;
use crate::tree::change::TreeChange;

/// When a lease is silent. Snapshots contain the fields by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeartbeatStatus {
    /// Time without a renewal after which the lease is silent, in milliseconds.
    pub after_ms: u32,
    /// Whether it is silent now, as the leader has reported.
    pub has_missed_heartbeats: bool,
}

impl State {
    /// `None` if the lease is never silent.
    pub fn heartbeat_status(&self, lease: LeaseId) -> Option<HeartbeatStatus> {
        self.silences.get(&lease).copied()
    }

    /// The client has registered something and promises to renew the lease in this time. `None` if it does
    /// not.
    pub(crate) fn expect_renewals(&mut self, lease: LeaseId, after_ms: Option<u32>, changes: &mut Vec<TreeChange>) {
        if self.suspicion(lease).is_some()
            || self
                .heartbeat_status(lease)
                .is_some_and(|heartbeat_status| heartbeat_status.has_missed_heartbeats)
        {
            // The lease exists, so this cannot fail.
            let _ = self.report_heartbeat_status(lease, false, changes);
        }
        let heartbeat_status = after_ms.map(|after_ms| HeartbeatStatus {
            after_ms,
            has_missed_heartbeats: false,
        });
        if heartbeat_status == self.heartbeat_status(lease) {
            return;
        }
        match heartbeat_status {
            Some(heartbeat_status) => self.silences.insert(lease, heartbeat_status),
            None => self.silences.remove(&lease),
        }
    }

    /// The registrations of the lease count as changed. A lease that is not silent is under no suspicion either.
    pub(crate) fn report_heartbeat_status(
        &mut self,
        lease: LeaseId,
        has_missed_heartbeats: bool,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        self.lease(lease).ok_or(RejectionReason::LeaseGone)?;
        let is_healed =
            !has_missed_heartbeats && self.end_suspicion(lease, changes) == Some(SuspicionCause::MissedHeartbeats);
        let changed = self
            .heartbeat_status(lease)
            .filter(|heartbeat_status| heartbeat_status.has_missed_heartbeats != has_missed_heartbeats);
        if let Some(heartbeat_status) = changed {
            self.silences.insert(
                lease,
                HeartbeatStatus {
                    has_missed_heartbeats,
                    ..heartbeat_status
                },
            );
        }
        if is_healed || changed.is_some() {
            self.touch_registrations(lease, changes);
        }
        Ok(CommandEffect::HeartbeatStatusReported)
    }

    pub(crate) fn forget_heartbeat_status(&mut self, lease: LeaseId) {
        if self.silences.contains_key(&lease) {
            self.silences.remove(&lease);
        }
    }
}
