//! Keeps the state within the memory of the process. When the state is full, growth is rejected, while deletions,
//! renewals and reads continue. The writes that applications need in order to register have a reserve above the limit.
//!
//! From 80 % on, the member warns, and an account may take only a [share](orana_state::account_share) of the space that
//! is left, so that it cannot lock the others out. From 90 % on, the versions of deleted configs are dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use orana_core::NamespaceId;
use orana_state::account_share::{Demand, PRESSURE_PERCENT, allowed_bytes, is_within_share, percent_of};
use orana_state::audit::describe_client;
use orana_state::growth::{Growth, GrowthKind, namespace_of_config};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{Area, Command, CommandAction, State};

use crate::error::MemberError;
use crate::proposer::Proposer;
use crate::raft::Leadership;
use crate::replica::IgnoreOutcome;
use crate::runtime::blocking::block_in_place;
use crate::runtime::panic_policy::Mutex;

const CLEANUP_PERCENT: u64 = 90;
/// The versions of deleted configs that survive a cleanup. All namespaces get an equal part.
const GUARANTEED_HISTORY_PERCENT: u64 = 2;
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
        self.bytes >= percent_of(self.max_bytes, PRESSURE_PERCENT)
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

/// How many of the bytes that are proposed but not yet applied count against a further command.
///
/// The state rejects the excess of an account's burst, so that burst must not keep out other accounts, nor the sessions
/// in which they log in. Nothing but this check limits a burst of anonymous writes.
pub(crate) fn counted_in_flight(bytes: u64, kind: GrowthKind, has_account: bool) -> u64 {
    if has_account || kind >= GrowthKind::Session {
        0
    } else {
        bytes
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
        bytes <= percent_of(self.limits.max_bytes, PRESSURE_PERCENT) && self.limits.namespace_quotas.is_empty()
    }

    /// Decides whether a command fits into the state, the share of its account, and the quota of its namespace.
    pub(crate) fn admit(&self, growth: Growth<'_>, demand: Demand) -> Result<(), MemberError> {
        let limit = self.limits.max_bytes;
        let Demand { used, bytes, charged } = demand;
        if used + bytes > allowed_bytes(limit, growth.kind) {
            return Err(MemberError::StateFull { used, limit });
        }
        if !is_within_share(limit, growth.kind, demand) {
            let added = charged.unwrap_or(0);
            return Err(MemberError::AccountShareExceeded { added });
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

    /// Logs the first rejection since the state became nearly full.
    pub(crate) fn log_rejection(&self, error: &MemberError, command: &Command) {
        if !matches!(error, MemberError::QuotaExceeded { .. }) && !self.has_rejected.swap(true, Ordering::Relaxed) {
            let [account, _, client] = describe_client(&command.identities);
            tracing::error!(account, client, "{error}");
        }
    }

    /// At the leader: tells the state from which size on it has to charge growth to accounts.
    pub(crate) fn announce_threshold(&self, proposer: &Proposer) {
        let threshold = percent_of(self.limits.max_bytes, PRESSURE_PERCENT);
        let known = proposer.replica().state.read().pressure_threshold();
        if known != Some(threshold) && (known.is_some() || self.limits.max_bytes < u64::MAX) {
            let command = Command::of_server(CommandAction::SetPressureThreshold(threshold));
            proposer.submit(command, 256, Arc::new(IgnoreOutcome), 0);
        }
    }

    /// Warns, measures the namespaces, and at the leader frees memory. `fork` returns the state with the provisional
    /// registrations, if there are any, because they count toward the quotas.
    pub(crate) fn review(
        &self,
        proposer: &Proposer,
        fork: impl FnOnce() -> Option<State>,
        leader: Leadership,
        now: Instant,
    ) {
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
                let measured = fork().as_ref().unwrap_or(&state).namespace_bytes();
                *self.namespace_bytes.lock() = measured;
            }
            if must_free {
                forget_deleted_configs(proposer, &state, used - percent_of(limit, PRESSURE_PERCENT), limit);
            }
        });
        let pause = MIN_REVIEW_INTERVAL.max(now.elapsed() * REVIEW_PAUSE_FACTOR);
        *self.next_review.lock() = now + pause;
    }
}

/// The versions of one deleted config.
struct DeletedHistory<'s> {
    namespace: &'s str,
    bytes: u64,
}

/// Returns the positions of the histories to remove, the largest first. A namespace keeps `guaranteed(namespace)` bytes, so
/// that an account cannot erase the history of another team by filling the state.
fn choose_histories(
    histories: &[DeletedHistory<'_>],
    wanted_bytes: u64,
    guaranteed: impl Fn(&str) -> u64,
) -> Vec<usize> {
    let mut remaining: BTreeMap<&str, u64> = BTreeMap::new();
    for history in histories {
        *remaining.entry(history.namespace).or_default() += history.bytes;
    }
    let mut positions = Vec::from_iter(0..histories.len());
    positions.sort_by_key(|position| std::cmp::Reverse(histories[*position].bytes));
    let mut freed = 0;
    positions.retain(|position| {
        let DeletedHistory { namespace, bytes } = histories[*position];
        let of_namespace = remaining.entry(namespace).or_default();
        let is_removed = freed < wanted_bytes && *of_namespace > guaranteed(namespace);
        if is_removed {
            *of_namespace -= bytes;
            freed += bytes;
        }
        is_removed
    });
    positions.truncate(MAX_FORGOTTEN_PER_REVIEW);
    positions
}

/// Otherwise the deletion of a configuration would free nothing.
fn forget_deleted_configs(proposer: &Proposer, state: &State, wanted_bytes: u64, limit: u64) {
    let deleted = Vec::from_iter(state.deleted_configs());
    let histories = Vec::from_iter(deleted.iter().map(|(path, bytes)| DeletedHistory {
        namespace: namespace_of_config(path),
        bytes: *bytes,
    }));
    // A client can write to a namespace that nobody has created, so those get no share.
    let mut created = BTreeSet::from_iter(state.record_names(Area::Namespaces, &[]));
    created.insert(PUBLIC_NAMESPACE);
    let share = percent_of(limit, GUARANTEED_HISTORY_PERCENT) / created.len() as u64;
    let guaranteed = |namespace: &str| if created.contains(namespace) { share } else { 0 };
    let mut freed = 0;
    for position in choose_histories(&histories, wanted_bytes, guaranteed) {
        let (path, bytes) = deleted[position];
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

    fn anonymous(used: u64, bytes: u64) -> Demand {
        Demand {
            used,
            charged: None,
            bytes,
        }
    }

    /// Lets one account after the other write until it is rejected. Returns the size of the state after each, in percent.
    fn fill(kinds: &[GrowthKind]) -> Vec<u64> {
        let limits = StateLimits {
            max_bytes: 100_000,
            ..StateLimits::default()
        };
        let guard = StateGuard::new(limits, Instant::now());
        let mut used = 80_000;
        let mut fill_one = |kind: &GrowthKind| {
            let start = used;
            let demand = |used| Demand {
                charged: Some(used - start),
                ..anonymous(used, 10)
            };
            while guard.admit(growth(*kind, "a"), demand(used)).is_ok() {
                used += 10;
            }
            used / 1_000
        };
        kinds.iter().map(&mut fill_one).collect()
    }

    #[test]
    fn an_account_can_use_nearly_everything_but_leaves_room_for_the_next() {
        use GrowthKind::{Control, Data, Directory, Leased};
        assert_eq!(fill(&[Data, Data, Data]), [90, 95, 97]);
        assert_eq!(fill(&[Leased, Data, Directory]), [96, 98, 103]);
        assert_eq!(fill(&[Control, Data, Leased]), [98, 99, 107]);
        assert_eq!(fill(&[Leased, Leased, Directory, Leased]), [96, 105, 107, 112]);
    }

    #[test]
    fn a_burst_in_flight_keeps_out_only_anonymous_writes() {
        for (kind, has_account, expected) in [
            (GrowthKind::Data, true, 0),
            (GrowthKind::Session, false, 0),
            (GrowthKind::Data, false, 100),
            (GrowthKind::Leased, false, 100),
        ] {
            assert_eq!(counted_in_flight(100, kind, has_account), expected, "{kind:?}");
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
                guard
                    .admit(growth(kind, "a"), anonymous(last_admitted - 10, 10))
                    .is_ok(),
                "{kind:?}"
            );
            assert!(
                guard
                    .admit(growth(kind, "a"), anonymous(last_admitted - 10, 11))
                    .is_err(),
                "{kind:?}"
            );
        }
    }

    #[test]
    fn a_cleanup_leaves_each_namespace_its_share_of_history() {
        let histories = [("prod", 80), ("dev", 70), ("dev", 60), ("dev", 50), ("ad-hoc", 10)];
        let histories = histories.map(|(namespace, bytes)| DeletedHistory { namespace, bytes });
        let guaranteed = |namespace: &str| if namespace == "ad-hoc" { 0 } else { 100 };
        for (wanted_bytes, expected) in [(0, &[][..]), (1, &[1]), (1_000, &[1, 2, 4])] {
            assert_eq!(
                choose_histories(&histories, wanted_bytes, guaranteed),
                expected,
                "{wanted_bytes}"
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
            let writes = (0..10).filter(|_| {
                guard
                    .admit(growth(GrowthKind::Data, namespace), anonymous(0, 50))
                    .is_ok()
            });
            assert_eq!(writes.count(), admitted, "{namespace}");
        }
    }
}
