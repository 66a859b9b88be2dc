//! Keeps the state within the memory of the process. When it is full, growth is rejected; deletions, renewals and reads
//! go on. What applications need to register has a reserve above the limit.
//!
//! ```text
//!  80 %  a warning      90 %  the versions of deleted configurations go
//!  100 % data    110 % Dubbo's directories    120 % instances, locks    125 % sessions    130 % drains, accounts
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use orana_core::NamespaceId;
use orana_state::growth::{Growth, GrowthKind};
use orana_state::{Command, CommandAction, State};

use crate::error::MemberError;
use crate::proposer::Proposer;
use crate::raft::Leadership;
use crate::replica::IgnoreOutcome;
use crate::runtime::blocking::block_in_place;
use crate::runtime::panic_policy::Mutex;

const WARNING_PERCENT: u64 = 80;
const CLEANUP_PERCENT: u64 = 90;
const MIN_REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a review is this many times as long as the review.
const REVIEW_PAUSE_FACTOR: u32 = 19;
const MAX_FORGOTTEN_PER_REVIEW: usize = 10_000;

/// The limits of the state. All members should have the same ones.
#[derive(Clone, Debug)]
pub struct StateLimits {
    /// The size from which new data is rejected, in bytes.
    pub max_bytes: u64,
    /// The same for single namespaces.
    pub namespace_quotas: NamespaceQuotas,
}

/// The sizes, in bytes, at which namespaces reject new data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamespaceQuotas {
    /// The quotas of specific namespaces.
    pub by_namespace: BTreeMap<NamespaceId, u64>,
    /// The quota of each other namespace, or `None` for no limit.
    pub default: Option<u64>,
}

impl NamespaceQuotas {
    fn is_empty(&self) -> bool {
        self.by_namespace.is_empty() && self.default.is_none()
    }

    fn get(&self, namespace: &str) -> Option<u64> {
        self.by_namespace.get(namespace).copied().or(self.default)
    }
}

impl Default for StateLimits {
    fn default() -> StateLimits {
        StateLimits {
            max_bytes: u64::MAX,
            namespace_quotas: NamespaceQuotas::default(),
        }
    }
}

/// How full the state is.
#[derive(Clone, Copy, Debug)]
pub struct StateUsage {
    /// An estimate of its memory.
    pub bytes: u64,
    /// As in [`StateLimits::max_bytes`].
    pub max_bytes: u64,
}

impl StateUsage {
    /// Whether operators must act before writes are rejected.
    pub fn is_nearly_full(self) -> bool {
        self.bytes >= percent_of(self.max_bytes, WARNING_PERCENT)
    }
}

pub(crate) struct StateGuard {
    limits: StateLimits,
    /// The last measurement of each namespace, and what this member has admitted since.
    namespace_bytes: Mutex<BTreeMap<NamespaceId, u64>>,
    is_nearly_full: AtomicBool,
    /// Whether a rejection was logged since the last warning ended.
    has_rejected: AtomicBool,
    next_review: Mutex<Instant>,
}

fn percent_of(limit: u64, percent: u64) -> u64 {
    (limit / 100).saturating_mul(percent)
}

fn allowed_bytes(limit: u64, kind: GrowthKind) -> u64 {
    match kind {
        GrowthKind::Data => limit,
        GrowthKind::Directory => percent_of(limit, 110),
        GrowthKind::Leased => percent_of(limit, 120),
        GrowthKind::Session => percent_of(limit, 125),
        GrowthKind::Control => percent_of(limit, 130),
    }
}

impl StateGuard {
    pub(crate) fn new(limits: StateLimits, now: Instant) -> StateGuard {
        StateGuard {
            limits,
            namespace_bytes: Mutex::default(),
            is_nearly_full: AtomicBool::new(false),
            has_rejected: AtomicBool::new(false),
            next_review: Mutex::new(now),
        }
    }

    pub(crate) fn max_bytes(&self) -> u64 {
        self.limits.max_bytes
    }

    /// Whether every command fits that brings the state to this size.
    pub(crate) fn has_room(&self, bytes: u64) -> bool {
        bytes <= self.limits.max_bytes && self.limits.namespace_quotas.is_empty()
    }

    /// Decides about a command of `bytes` for a state of `used` bytes.
    pub(crate) fn admit(&self, growth: Growth<'_>, used: u64, bytes: u64) -> Result<(), MemberError> {
        let limit = self.limits.max_bytes;
        if used + bytes > allowed_bytes(limit, growth.kind) {
            let error = MemberError::StateFull { used, limit };
            if !self.has_rejected.swap(true, Ordering::Relaxed) {
                tracing::error!("{error}");
            }
            return Err(error);
        }
        let Some(namespace) = growth.namespace else {
            return Ok(());
        };
        let Some(quota) = self.limits.namespace_quotas.get(namespace) else {
            return Ok(());
        };
        let mut sizes = self.namespace_bytes.lock();
        let used = sizes.get(namespace).copied().unwrap_or(0);
        if used + bytes > allowed_bytes(quota, growth.kind) {
            let namespace = NamespaceId::from_stored(namespace);
            return Err(MemberError::QuotaExceeded { namespace, used, quota });
        }
        sizes.insert(NamespaceId::from_stored(namespace), used + bytes);
        Ok(())
    }

    /// Warns, measures the namespaces, and at the leader frees memory.
    pub(crate) fn review(&self, proposer: &Proposer, leader: Leadership, now: Instant) {
        let used = proposer.replica().memory_bytes();
        let limit = self.limits.max_bytes;
        let is_nearly_full = StateUsage {
            bytes: used,
            max_bytes: limit,
        }
        .is_nearly_full();
        if self.is_nearly_full.swap(is_nearly_full, Ordering::Relaxed) != is_nearly_full {
            if is_nearly_full {
                tracing::warn!(
                    used,
                    limit,
                    "the state has reached 80 % of `max-state-bytes`; delete data, or raise the setting"
                );
            } else {
                self.has_rejected.store(false, Ordering::Relaxed);
                tracing::info!(used, limit, "the state is below 80 % of `max-state-bytes` again");
            }
        }
        let must_free = used >= percent_of(limit, CLEANUP_PERCENT) && leader.is_own();
        let has_quotas = !self.limits.namespace_quotas.is_empty();
        if !(must_free || has_quotas) || now < *self.next_review.lock() {
            return;
        }
        block_in_place(|| {
            let state = proposer.replica().state.read().clone();
            if has_quotas {
                let measured = state.namespace_bytes();
                *self.namespace_bytes.lock() = measured;
            }
            if must_free {
                forget_deleted_configs(proposer, &state, used - percent_of(limit, WARNING_PERCENT));
            }
        });
        let pause = MIN_REVIEW_INTERVAL.max(now.elapsed() * REVIEW_PAUSE_FACTOR);
        *self.next_review.lock() = now + pause;
    }
}

/// Otherwise the deletion of a configuration would free nothing. The largest histories go first.
fn forget_deleted_configs(proposer: &Proposer, state: &State, wanted_bytes: u64) {
    let mut texts: Vec<_> = state.deleted_configs().collect();
    texts.sort_unstable_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
    let mut freed = 0;
    for (path, bytes) in texts.into_iter().take(MAX_FORGOTTEN_PER_REVIEW) {
        if freed >= wanted_bytes {
            break;
        }
        freed += bytes;
        let command = Command::of_server(CommandAction::ForgetDeletedConfig(path.into()));
        proposer.submit(command, 256 + path.len(), Arc::new(IgnoreOutcome), 0);
    }
    if freed > 0 {
        tracing::warn!(
            bytes = freed,
            "the state is nearly full: versions of deleted configurations are removed, and their deletion cannot be undone"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn growth(kind: GrowthKind, namespace: &str) -> Growth<'_> {
        Growth {
            kind,
            namespace: Some(namespace),
        }
    }

    #[test]
    fn what_applications_need_has_a_reserve() {
        let limits = StateLimits {
            max_bytes: 1000,
            ..StateLimits::default()
        };
        let guard = StateGuard::new(limits, Instant::now());
        for (kind, last_admitted) in [
            (GrowthKind::Data, 1000),
            (GrowthKind::Directory, 1100),
            (GrowthKind::Leased, 1200),
            (GrowthKind::Session, 1250),
            (GrowthKind::Control, 1300),
        ] {
            assert!(
                guard.admit(growth(kind, "a"), last_admitted - 10, 10).is_ok(),
                "{kind:?}"
            );
            assert!(
                guard.admit(growth(kind, "a"), last_admitted - 10, 11).is_err(),
                "{kind:?}"
            );
        }
    }

    #[test]
    fn each_namespace_has_its_own_quota() {
        let limits = StateLimits {
            namespace_quotas: NamespaceQuotas {
                by_namespace: [(NamespaceId::from_stored("dev"), 100)].into(),
                default: Some(200),
            },
            ..StateLimits::default()
        };
        let guard = StateGuard::new(limits, Instant::now());
        for (namespace, admitted) in [("dev", 2), ("test", 4), ("public", 4)] {
            let writes = (0..10).filter(|_| guard.admit(growth(GrowthKind::Data, namespace), 0, 50).is_ok());
            assert_eq!(writes.count(), admitted, "{namespace}");
        }
    }
}
