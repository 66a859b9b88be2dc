//! What a run did and what the applications saw. This file only holds the records; `checks` judges them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::plan::Stack;

/// The time since the start of the run.
pub(super) type Time = Duration;

/// The port of a provider, which no other provider of the run has.
pub(super) type ProviderId = u16;

/// All records of a run.
#[derive(Debug, Default)]
pub(super) struct History {
    /// What the run did, in words. Only the timeline reads these.
    pub(super) notes: Vec<Note>,
    /// Drains and application starts that failed.
    pub(super) failed_operations: Vec<Note>,
    /// When members or the proxy had a fault.
    pub(super) registry_faults: Vec<Range<Time>>,
    pub(super) providers: BTreeMap<ProviderId, ProviderLife>,
    /// The calls of each consumer are in the order in which it made them.
    pub(super) calls: Vec<Call>,
    pub(super) lock_holds: Vec<LockHold>,
    pub(super) writes: Vec<ZnodeWrite>,
    /// The numbers of the znodes that each member has at the end.
    pub(super) stored_znodes: BTreeMap<&'static str, BTreeSet<u64>>,
    /// The highest config version that the publisher has tried to publish.
    pub(super) attempted_version: u64,
    pub(super) config_deliveries: Vec<ConfigDelivery>,
    /// One for each protocol with compare-and-set.
    pub(super) registers: Vec<RegisterHistory>,
    /// One before the first episode, and one after each episode.
    pub(super) surveys: Vec<Survey>,
    pub(super) resources: Vec<ResourceUsage>,
}

#[derive(Debug)]
pub(super) struct Note {
    pub(super) at: Time,
    pub(super) text: String,
}

/// How a provider left service, if it did.
#[derive(Debug)]
pub(super) struct ProviderLife {
    pub(super) stack: Stack,
    pub(super) drain_started: Option<Time>,
    /// When `orana drain --wait` reported that it was safe to stop.
    pub(super) safe_to_stop: Option<Time>,
    pub(super) exit: Option<ProviderExit>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ProviderExit {
    pub(super) at: Time,
    pub(super) kind: ExitKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExitKind {
    Killed,
    /// The provider was asked to deregister and exit.
    Stopped,
}

/// One call of a consumer.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Call {
    /// When the call started.
    pub(super) at: Time,
    pub(super) stack: Stack,
    /// The providers that the consumer's registry client had just before.
    pub(super) listed: BTreeSet<ProviderId>,
    /// `None` if the consumer found no provider to call.
    pub(super) target: Option<ProviderId>,
    pub(super) error: Option<String>,
}

/// A period in which a Curator client had reason to believe that it held the lock.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct LockHold {
    pub(super) client: String,
    pub(super) period: Range<Time>,
}

/// The creation of a numbered znode, which is never retried.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ZnodeWrite {
    pub(super) at: Time,
    pub(super) number: u64,
    pub(super) outcome: WriteOutcome,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteOutcome {
    Acknowledged,
    Rejected,
    Unknown,
}

/// A config version that the listener received. The publisher counts upward.
#[derive(Debug)]
pub(super) struct ConfigDelivery {
    pub(super) at: Time,
    pub(super) version: u64,
}

/// The compare-and-set requests of several clients for one value, and Porcupine's verdict about them.
#[derive(Debug)]
pub(super) struct RegisterHistory {
    pub(super) at: Time,
    pub(super) protocol: String,
    pub(super) successes: u64,
    pub(super) conflicts: u64,
    pub(super) unknown_outcomes: u64,
    /// `Ok`, `Illegal`, or `Unknown` if the checker ran out of time.
    pub(super) verdict: String,
}

/// What members and applications see after the faults of an episode have ended.
#[derive(Debug)]
pub(super) struct Survey {
    pub(super) at: Time,
    pub(super) running: BTreeSet<ProviderId>,
    /// The first config version that was published after the faults.
    pub(super) min_version: u64,
    /// The view of each member and of the applications, or the reason why it has none.
    pub(super) views: BTreeMap<&'static str, Result<View, String>>,
}

#[derive(Debug)]
pub(super) struct View {
    /// The serving providers of all stacks.
    pub(super) listed: BTreeSet<ProviderId>,
    pub(super) config_version: u64,
}

/// What a member's process uses while no fault is active.
#[derive(Clone, Copy, Debug)]
pub(super) struct ResourceUsage {
    pub(super) at: Time,
    pub(super) member: &'static str,
    /// Without the connections that the proxy has open to the member, because clients move between members.
    pub(super) descriptors: u64,
    pub(super) threads: u64,
    pub(super) resident_mib: u64,
}

/// Shares a history between the threads of a run. It uses the system clock, because the applications do, too.
#[derive(Debug)]
pub(super) struct Recorder {
    started: SystemTime,
    history: Mutex<History>,
}

impl ProviderLife {
    pub(super) fn new(stack: Stack) -> ProviderLife {
        ProviderLife {
            stack,
            drain_started: None,
            safe_to_stop: None,
            exit: None,
        }
    }
}

impl Recorder {
    pub(super) fn start() -> Recorder {
        Recorder {
            started: SystemTime::now(),
            history: Mutex::default(),
        }
    }

    pub(super) fn now(&self) -> Time {
        self.started.elapsed().unwrap_or_default()
    }

    /// Converts a timestamp of an application.
    pub(super) fn time_of(&self, unix_millis: u64) -> Time {
        let time = UNIX_EPOCH + Duration::from_millis(unix_millis);
        time.duration_since(self.started).unwrap_or_default()
    }

    pub(super) fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a line to the timeline, and prints it to show progress.
    pub(super) fn note(&self, text: impl Into<String>) {
        let (at, text) = (self.now(), text.into());
        eprintln!("{}  {text}", format_time(at));
        self.history().notes.push(Note { at, text });
    }

    /// Changes the record of a provider. `change` gets the current time.
    pub(super) fn update_provider(&self, id: ProviderId, change: impl FnOnce(&mut ProviderLife, Time)) {
        if let Some(life) = self.history().providers.get_mut(&id) {
            change(life, self.now());
        }
    }
}

/// Minutes and seconds, such as `03:07.5`.
pub(super) fn format_time(time: Time) -> String {
    let seconds = time.as_secs();
    format!("{:02}:{:02}.{}", seconds / 60, seconds % 60, time.subsec_millis() / 100)
}
