//! Compares the desired state with the actual state of a registry and decides the next step. A state
//! machine: events and the time go in, steps come out. It does not know URLs or sockets; an item is an
//! id.
//!
//! Rules:
//!
//! - Steps start only while the registry is connected.
//! - At most one step per item runs at a time. A request during a step is decided when the step ends.
//! - A new session makes all items due immediately.
//! - After a failure, the item is due again after the retry period, with jitter.
//! - A registration that another client has removed is repeated, with a backoff if that keeps happening.

#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use orana_core::jitter;
use tokio::time::Instant;

use crate::restore_backoff::RestoreBackoff;

/// How failed steps are retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetryPolicy {
    /// The time between two attempts. Jitter changes it by up to 20 %.
    pub period: Duration,
    /// How often a failed step is retried before it is given up until the next session. `None` for
    /// unlimited.
    pub times: Option<u32>,
}

impl RetryPolicy {
    /// The delay after the given number of consecutive failures, or `None` if no retry is left. `chance`
    /// in `0.0..1.0` selects the jitter.
    pub(crate) fn delay(&self, failures: u32, chance: f64) -> Option<Duration> {
        let again = self.times.is_none_or(|times| failures <= times);
        again.then(|| with_jitter(self.period, chance))
    }
}

/// Identifies an item of the desired state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct ItemId(u64);

/// The kind of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ItemKind {
    /// A registered URL. A dynamic one disappears with its session.
    Registration { dynamic: bool },
    /// A watched query.
    Watch,
}

/// An operation to execute now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReconcileStep {
    pub(crate) item: ItemId,
    pub(crate) action: ReconcileAction,
    /// The session in which the step runs.
    pub(crate) epoch: u64,
    /// Identifies this attempt, so that the result of an outdated attempt is recognized.
    pub(crate) attempt: u64,
}

/// The operation of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReconcileAction {
    Register,
    Unregister,
    Watch,
}

/// The result of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepOutcome {
    Succeeded,
    /// A retry can succeed.
    Failed,
    /// A retry cannot succeed.
    Impossible,
}

/// The consequence of a finished step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepDecision {
    /// The item has its desired state.
    Settled,
    /// The item was released and is gone.
    Removed,
    /// The next attempt starts at this time. It is now if the desired state has changed.
    RetryAt { at: Instant },
    /// No further attempt in this session.
    GivenUp,
    /// The result belongs to an outdated attempt.
    Stale,
}

/// All items and the connection.
#[derive(Debug)]
pub(crate) struct Reconciler {
    epoch: Option<u64>,
    /// The previous session. Tells a reconnect from a new session.
    last_epoch: Option<u64>,
    items: HashMap<ItemId, DesiredItem>,
    /// All items with pending work, by time. Mirrors `DesiredItem::due`.
    due: BTreeSet<(Instant, ItemId)>,
    /// Running steps. Never more than `limit`, so that a new session does not flood the registry.
    running: usize,
    limit: usize,
    next_id: u64,
    next_attempt: u64,
    /// Items that disappeared without a step, for [`Reconciler::take_removed`].
    removed: Vec<ItemId>,
}

#[derive(Debug)]
struct DesiredItem {
    kind: ItemKind,
    wanted: bool,
    retry: RetryPolicy,
    actual: ActualState,
    running: Option<ReconcileStep>,
    /// The attempt whose stream the watch currently reads.
    reading: Option<u64>,
    failures: u32,
    given_up: bool,
    due: Option<Instant>,
    removals: RestoreBackoff,
}

/// The state of an item in the registry, as far as known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ActualState {
    Absent,
    /// A step failed; the item may or may not exist.
    Uncertain {
        epoch: u64,
    },
    /// The item exists, or the watch is running.
    Present {
        epoch: u64,
    },
}

enum ReconcileDecision {
    Nothing,
    Remove,
    Run(ReconcileAction),
}

impl Reconciler {
    /// A disconnected reconciler without items. At most `limit` steps run at the same time.
    pub(crate) fn new(limit: usize) -> Reconciler {
        Reconciler {
            epoch: None,
            last_epoch: None,
            items: HashMap::new(),
            due: BTreeSet::new(),
            running: 0,
            limit,
            next_id: 0,
            next_attempt: 0,
            removed: Vec::new(),
        }
    }

    /// The connection is up in session `epoch`, or down. A new session makes all items due. A reconnect
    /// in the same session makes only incomplete items due.
    pub(crate) fn connection_changed(&mut self, epoch: Option<u64>, now: Instant) {
        if self.epoch == epoch {
            return;
        }
        self.epoch = epoch;
        let Some(epoch) = epoch else { return };
        let new_session = self.last_epoch != Some(epoch);
        self.last_epoch = Some(epoch);
        let ids: Vec<ItemId> = self.items.keys().copied().collect();
        for id in ids {
            if let Some(item) = self.items.get_mut(&id) {
                if new_session {
                    item.failures = 0;
                    item.given_up = false;
                }
                if !item.given_up {
                    schedule(&mut self.due, id, item, now);
                }
            }
        }
    }

    /// Adds an item.
    pub(crate) fn add(&mut self, kind: ItemKind, retry: RetryPolicy, now: Instant) -> ItemId {
        let id = ItemId(self.next_id);
        self.next_id += 1;
        let mut item = DesiredItem {
            kind,
            wanted: true,
            retry,
            actual: ActualState::Absent,
            running: None,
            reading: None,
            failures: 0,
            given_up: false,
            due: None,
            removals: RestoreBackoff::default(),
        };
        schedule(&mut self.due, id, &mut item, now);
        self.items.insert(id, item);
        id
    }

    /// Adds an item again that was released but not yet removed.
    pub(crate) fn restore(&mut self, id: ItemId, now: Instant) {
        self.set_wanted(id, true, now);
    }

    /// Releases an item. Returns `true` if it is already gone and its id is invalid.
    pub(crate) fn release(&mut self, id: ItemId, now: Instant) -> bool {
        self.set_wanted(id, false, now);
        let Some(item) = self.items.get(&id) else { return true };
        // A watch ends when its stream is dropped, even without a connection.
        let gone = match item.kind {
            ItemKind::Watch => true,
            ItemKind::Registration { .. } => item.actual == ActualState::Absent && item.running.is_none(),
        };
        if gone {
            self.remove(id);
        }
        gone
    }

    /// Returns the next step that is due at `now`. Call it until it returns `None`.
    pub(crate) fn next_step(&mut self, now: Instant) -> Option<ReconcileStep> {
        let epoch = self.epoch?;
        while self.running < self.limit {
            let &(at, id) = self.due.first()?;
            if at > now {
                return None;
            }
            self.due.remove(&(at, id));
            let Some(item) = self.items.get_mut(&id) else { continue };
            item.due = None;
            if item.running.is_some() {
                // Wait for the running step to finish, unless it is a watch from an old session.
                match item.kind {
                    ItemKind::Watch if item.running.is_some_and(|step| step.epoch != epoch) => {
                        item.running = None;
                        self.running -= 1;
                    }
                    _ => continue,
                }
            }
            match item.decide(epoch) {
                ReconcileDecision::Nothing => {}
                ReconcileDecision::Remove => {
                    self.remove(id);
                    self.removed.push(id);
                }
                ReconcileDecision::Run(operation) => {
                    let attempt = self.next_attempt;
                    self.next_attempt += 1;
                    let step = ReconcileStep {
                        item: id,
                        action: operation,
                        epoch,
                        attempt,
                    };
                    item.running = Some(step);
                    if operation == ReconcileAction::Watch {
                        item.reading = Some(attempt);
                        item.actual = ActualState::Absent;
                    }
                    self.running += 1;
                    return Some(step);
                }
            }
        }
        None
    }

    /// When to call [`Reconciler::next_step`] again if no event happens before.
    pub(crate) fn next_wakeup(&self) -> Option<Instant> {
        if self.epoch.is_none() || self.running >= self.limit {
            return None;
        }
        self.due.first().map(|&(at, _)| at)
    }

    /// A step has ended. The step of a watch ends when its first lists have arrived or failed. `chance`
    /// in `0.0..1.0` selects the jitter.
    pub(crate) fn step_finished(
        &mut self,
        step: ReconcileStep,
        outcome: StepOutcome,
        now: Instant,
        chance: f64,
    ) -> StepDecision {
        let epoch = self.epoch;
        let Some(item) = self.items.get_mut(&step.item) else {
            return StepDecision::Stale;
        };
        if item.running.is_none_or(|running| running.attempt != step.attempt) {
            return StepDecision::Stale;
        }
        item.running = None;
        self.running -= 1;
        if outcome == StepOutcome::Succeeded {
            item.failures = 0;
            item.actual = match step.action {
                ReconcileAction::Register | ReconcileAction::Watch => ActualState::Present { epoch: step.epoch },
                ReconcileAction::Unregister => ActualState::Absent,
            };
            return match item.decide(epoch.unwrap_or(step.epoch)) {
                ReconcileDecision::Nothing => StepDecision::Settled,
                ReconcileDecision::Remove => {
                    self.remove(step.item);
                    StepDecision::Removed
                }
                ReconcileDecision::Run(_) => {
                    schedule(&mut self.due, step.item, item, now);
                    StepDecision::RetryAt { at: now }
                }
            };
        }
        match step.action {
            ReconcileAction::Register => item.actual = ActualState::Uncertain { epoch: step.epoch },
            ReconcileAction::Unregister => {}
            ReconcileAction::Watch => item.reading = None,
        }
        // If the desired state or the session has changed meanwhile, the failure is no reason to wait.
        let same = matches!(item.decide(step.epoch), ReconcileDecision::Run(operation) if operation == step.action);
        if !same || epoch.is_some_and(|epoch| epoch != step.epoch) {
            if item.actual == ActualState::Absent && !item.wanted {
                self.remove(step.item);
                return StepDecision::Removed;
            }
            schedule(&mut self.due, step.item, item, now);
            return StepDecision::RetryAt { at: now };
        }
        item.failures += 1;
        let pause = item.retry.delay(item.failures, chance);
        let Some(pause) = pause.filter(|_| outcome != StepOutcome::Impossible) else {
            item.given_up = true;
            return StepDecision::GivenUp;
        };
        let at = now + pause;
        schedule(&mut self.due, step.item, item, at);
        StepDecision::RetryAt { at }
    }

    /// The stream of a watch has ended. `lasted` is false if it ended too early to be useful; a retry is
    /// then delayed, so that it cannot become a busy loop.
    pub(crate) fn stream_closed(
        &mut self,
        step: ReconcileStep,
        lasted: bool,
        now: Instant,
        chance: f64,
    ) -> StepDecision {
        let Some(item) = self.items.get_mut(&step.item) else {
            return StepDecision::Stale;
        };
        if item.reading != Some(step.attempt) || item.running.is_some() {
            return StepDecision::Stale;
        }
        item.reading = None;
        item.actual = ActualState::Absent;
        // The stream ended with its session, which is no failure.
        let at = if lasted || self.epoch != Some(step.epoch) {
            now
        } else {
            now + with_jitter(item.retry.period, chance)
        };
        schedule(&mut self.due, step.item, item, at);
        StepDecision::RetryAt { at }
    }

    /// The registry lacks the URL that `step` has registered. Returns the time until it is registered again; `None`
    /// if the item is no longer wanted, or another step is due anyway.
    pub(crate) fn registration_removed(&mut self, step: ReconcileStep, now: Instant, chance: f64) -> Option<Duration> {
        let epoch = step.epoch;
        let item = self.items.get_mut(&step.item)?;
        if !item.wanted || item.running.is_some() || item.actual != (ActualState::Present { epoch }) {
            return None;
        }
        if self.last_epoch != Some(epoch) {
            return None;
        }
        item.actual = ActualState::Uncertain { epoch };
        let delay = item.removals.next_delay(now, chance);
        schedule(&mut self.due, step.item, item, now + delay);
        Some(delay)
    }

    /// Returns the items that [`Reconciler::next_step`] has removed since the last call.
    pub(crate) fn take_removed(&mut self) -> Vec<ItemId> {
        std::mem::take(&mut self.removed)
    }

    /// Prepares the end of the session: drops all items except the persistent URLs that must still be
    /// unregistered.
    pub(crate) fn retain_unregistrations(&mut self) {
        let paid = |item: &DesiredItem| item.wanted || item.kind != ItemKind::Registration { dynamic: false };
        let ids: Vec<ItemId> = self
            .items
            .iter()
            .filter(|(_, item)| paid(item))
            .map(|(id, _)| *id)
            .collect();
        ids.into_iter().for_each(|id| self.remove(id));
    }

    /// Whether all items have their desired state.
    pub(crate) fn is_settled(&self) -> bool {
        self.epoch.is_some_and(|epoch| {
            self.items
                .values()
                .all(|item| item.running.is_none() && matches!(item.decide(epoch), ReconcileDecision::Nothing))
        })
    }

    /// Whether a persistent URL must still be unregistered and this is possible now.
    pub(crate) fn has_pending_unregistrations(&self) -> bool {
        self.epoch.is_some()
            && self.items.values().any(|item| {
                !item.wanted
                    && !item.given_up
                    && item.kind == ItemKind::Registration { dynamic: false }
                    && item.failures == 0
            })
    }

    fn set_wanted(&mut self, id: ItemId, wanted: bool, now: Instant) {
        if let Some(item) = self.items.get_mut(&id)
            && item.wanted != wanted
        {
            item.wanted = wanted;
            // An earlier unregistration may have succeeded although it reported a failure. So the URL
            // must be registered again before the caller gets a success.
            if let (true, ItemKind::Registration { .. }, ActualState::Present { epoch }) =
                (wanted, item.kind, item.actual)
            {
                item.actual = ActualState::Uncertain { epoch };
            }
            item.failures = 0;
            item.given_up = false;
            schedule(&mut self.due, id, item, now);
        }
    }

    fn remove(&mut self, id: ItemId) {
        if let Some(item) = self.items.remove(&id) {
            if let Some(at) = item.due {
                self.due.remove(&(at, id));
            }
            if item.running.is_some() {
                self.running -= 1;
            }
        }
    }
}

impl DesiredItem {
    fn decide(&self, epoch: u64) -> ReconcileDecision {
        match (self.kind, self.wanted, self.actual) {
            (_, true, ActualState::Present { epoch: held }) if held == epoch => ReconcileDecision::Nothing,
            (ItemKind::Registration { .. }, true, _) => ReconcileDecision::Run(ReconcileAction::Register),
            (ItemKind::Watch, true, _) => ReconcileDecision::Run(ReconcileAction::Watch),
            (ItemKind::Watch, false, _) | (_, false, ActualState::Absent) => ReconcileDecision::Remove,
            // It disappeared with its session.
            (
                ItemKind::Registration { dynamic: true },
                false,
                ActualState::Present { epoch: held } | ActualState::Uncertain { epoch: held },
            ) if held != epoch => ReconcileDecision::Remove,
            (ItemKind::Registration { .. }, false, _) => ReconcileDecision::Run(ReconcileAction::Unregister),
        }
    }
}

fn schedule(due: &mut BTreeSet<(Instant, ItemId)>, id: ItemId, item: &mut DesiredItem, at: Instant) {
    if let Some(before) = item.due.replace(at) {
        due.remove(&(before, id));
    }
    due.insert((at, id));
}

fn with_jitter(period: Duration, chance: f64) -> Duration {
    jitter(period, 0.8..1.2, chance)
}
