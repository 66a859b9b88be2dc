//! Applies the [pacing policy](crate::pacing) to the child events of service directories. Only the delivery of an event
//! is delayed: it is queued at once, so it keeps its place among the other events and responses of its connection.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use ahash::RandomState;

use crate::pacing::{PushCost, PushPacer, TopicPace};

/// A client reads all children after an event, and the name of a Dubbo provider is about this long.
const BYTES_PER_CHILD: usize = 400;

/// The service directories whose child watches have fired lately.
pub(super) struct BusyDirectories {
    pacer: Arc<PushPacer>,
    paces: HashMap<Box<str>, TopicPace, RandomState>,
}

/// The one-shot child watches that one change fires.
pub(super) struct ChildEvents<'d> {
    pub(super) directory: &'d str,
    pub(super) watchers: usize,
    pub(super) children: usize,
}

impl BusyDirectories {
    pub(super) fn new(pacer: Arc<PushPacer>) -> BusyDirectories {
        BusyDirectories {
            pacer,
            paces: HashMap::default(),
        }
    }

    /// Records the events, and returns the time until which they may be delayed.
    pub(super) fn hold_until(&mut self, events: &ChildEvents<'_>, now: Instant) -> Option<Instant> {
        let pace = match self.paces.get_mut(events.directory) {
            Some(pace) => pace,
            None => self.paces.entry(events.directory.into()).or_default(),
        };
        let due = self.pacer.due(pace, now);
        let cost = PushCost::of_sending(events.watchers, events.children * BYTES_PER_CHILD);
        self.pacer.record(pace, cost, due, now);
        (due > now).then_some(due)
    }

    /// Forgets directories without recent events.
    pub(super) fn prune(&mut self, now: Instant) {
        self.paces.retain(|_, pace| !self.pacer.is_quiet(pace, now));
        if self.paces.is_empty() {
            self.paces.shrink_to_fit();
        }
    }
}
