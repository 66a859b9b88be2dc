//! Leases whose clients renew them much more often than necessary. If such a client stops, the leader reports
//! the lease as silent, so that all members show its instances as unhealthy before the lease ends.

use serde::{Deserialize, Serialize};

use crate::change::TreeChange;
use crate::id::LeaseId;
use crate::outcome::{CommandEffect, RefusalReason};
use crate::state::State;
use crate::suspect::SuspicionCause;

/// When a lease is silent. Snapshots contain the fields by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseSilence {
    /// Time without a renewal after which the lease is silent, in milliseconds.
    pub after_ms: u32,
    /// Whether it is silent now, as the leader has reported.
    pub is_silent: bool,
}

impl State {
    /// `None` if the lease is never silent.
    pub fn silence(&self, lease: LeaseId) -> Option<LeaseSilence> {
        self.silences.get(&lease).copied()
    }

    /// The client has registered something and promises to renew the lease in this time. `None` if it does
    /// not.
    pub(crate) fn expect_renewals(&mut self, lease: LeaseId, after_ms: Option<u32>, changes: &mut Vec<TreeChange>) {
        if self.suspicion(lease).is_some() || self.silence(lease).is_some_and(|silence| silence.is_silent) {
            // The lease exists, so this cannot fail.
            let _ = self.report_silence(lease, false, changes);
        }
        let silence = after_ms.map(|after_ms| LeaseSilence {
            after_ms,
            is_silent: false,
        });
        if silence == self.silence(lease) {
            return;
        }
        match silence {
            Some(silence) => self.silences.insert(lease, silence),
            None => self.silences.remove(&lease),
        }
    }

    /// The registrations of the lease count as changed. A lease that is not silent is under no suspicion either.
    pub(crate) fn report_silence(
        &mut self,
        lease: LeaseId,
        is_silent: bool,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RefusalReason> {
        self.lease(lease).ok_or(RefusalReason::LeaseGone)?;
        let is_healed = !is_silent && self.end_suspicion(lease, changes) == Some(SuspicionCause::Silence);
        let changed = self.silence(lease).filter(|silence| silence.is_silent != is_silent);
        if let Some(silence) = changed {
            self.silences.insert(lease, LeaseSilence { is_silent, ..silence });
        }
        if is_healed || changed.is_some() {
            self.touch_registrations(lease, changes);
        }
        Ok(CommandEffect::SilenceReported)
    }

    pub(crate) fn forget_silence(&mut self, lease: LeaseId) {
        if self.silences.contains_key(&lease) {
            self.silences.remove(&lease);
        }
    }
}
