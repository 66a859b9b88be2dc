//! Remembers what Orana has written to one service in Nacos, to make sense of the next reads.
//!
//! Nacos shows a write after a delay. It also lays what an operator has saved for an address over every registration there. So
//! a write can stay without effect, and after an edit of a copy, a client's own registration can have the mark of that copy.

use std::collections::BTreeMap;
use std::time::Duration;

use orana_core::Address;
use orana_wire::nacos::Instance;
use tokio::time::Instant;

use crate::copies::{CopyChange, Sides, without_mark};

/// Nacos shows a change in its lists after half a second, or later under load.
pub(crate) const LIST_DELAY: Duration = Duration::from_secs(3);
/// How long a write is remembered after Nacos has last listed a copy at its address.
const MEMORY: Duration = Duration::from_secs(120);
/// With the default timeouts, an HTTP client is overdue by then unless it still sends its heartbeats to Orana.
const OVERDUE_TIME: Duration = Duration::from_secs(12);

/// The latest write for each address.
#[derive(Default)]
pub(crate) struct RecentWrites(BTreeMap<Address<'static>, Write>);

struct Write {
    /// `None` if the copy was removed or handed back.
    copy: Option<Instance>,
    /// A read that starts from then on shows the write.
    shown_at: Instant,
    /// The start of the first read that has not found a copy since.
    missed_at: Option<Instant>,
}

impl RecentWrites {
    pub(crate) fn note(&mut self, address: Address<'static>, copy: Option<Instance>, now: Instant) {
        let write = Write {
            copy,
            shown_at: now + LIST_DELAY,
            missed_at: None,
        };
        self.0.insert(address, write);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// When a read can show a write that the one from `read_at` could not.
    pub(crate) fn next_read(&self, read_at: Instant) -> Option<Instant> {
        let times = self.0.values().map(|write| write.shown_at);
        times.filter(|shown_at| read_at < *shown_at).min()
    }

    /// Corrects what a read that has started at `read_at` has found.
    pub(crate) fn correct(&mut self, sides: &mut Sides, read_at: Instant) {
        // A previous leader has written these.
        for (address, copy) in &sides.marked {
            self.0.entry(address.clone()).or_insert_with(|| Write {
                copy: Some(copy.clone()),
                shown_at: read_at,
                missed_at: None,
            });
        }
        for (address, write) in &mut self.0 {
            let found = sides.marked.remove(address);
            let copy = if read_at < write.shown_at {
                write.copy.clone()
            } else {
                write.missed_at = found.is_none().then(|| write.missed_at.unwrap_or(read_at));
                found
            };
            match (copy, &write.copy) {
                (Some(copy), Some(_)) => drop(sides.marked.insert(address.clone(), copy)),
                // The mark has outlived the copy, so it is an operator's, and the instance is a client's.
                (Some(instance), None) => drop(sides.remote.entry(address.clone()).or_insert(without_mark(instance))),
                (None, _) => {}
            }
        }
        self.0
            .retain(|_, write| write.missed_at.is_none_or(|at| read_at < at + MEMORY));
    }

    /// Whether to make a change now. `is_over_http` is about the client that has registered the instance in Orana.
    pub(crate) fn allows(&self, change: &CopyChange, sides: &Sides, is_over_http: bool, now: Instant) -> bool {
        let CopyChange::Register(copy) = change else {
            return true;
        };
        let address = change.address();
        let Some(write) = self.0.get(&address).filter(|write| write.copy.is_some()) else {
            return true;
        };
        match sides.marked.get(&address) {
            // Repeating a write that an operator's edit overrides would only hide the difference.
            Some(listed) => !listed.healthy || write.copy.as_ref() != Some(copy),
            // The client may have returned to Nacos and deregistered, which removes the copy.
            None => !is_over_http || write.missed_at.is_none_or(|at| at + OVERDUE_TIME <= now),
        }
    }
}

#[cfg(test)]
mod random_moves;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::copies::{address_of, with_mark};

    const CLUSTER: &str = "c1";

    fn copy(weight: f64) -> Instance {
        let instance = Instance::new("10.0.0.1", 80, BTreeMap::new());
        with_mark(Instance { weight, ..instance }, CLUSTER)
    }

    /// Writes a copy with weight 1 or removes it, and reads `listed` some seconds later.
    fn read_after(is_registered: bool, seconds: u64, listed: Option<Instance>) -> (RecentWrites, Sides, Instant) {
        let (mut writes, start) = (RecentWrites::default(), Instant::now());
        writes.note(address_of(&copy(1.0)), is_registered.then(|| copy(1.0)), start);
        let mut sides = Sides::of_nacos(listed.as_slice(), CLUSTER);
        let read_at = start + Duration::from_secs(seconds);
        writes.correct(&mut sides, read_at);
        (writes, sides, read_at)
    }

    #[test]
    fn a_read_counts_once_it_can_show_the_write() {
        for (is_registered, seconds, is_listed, expected) in [
            (true, 1, false, "copy"),
            (true, 5, false, "nothing"),
            (true, 5, true, "copy"),
            (false, 1, true, "nothing"),
            (false, 5, false, "nothing"),
            (false, 5, true, "client"),
            (false, 500, true, "client"),
        ] {
            let (_, sides, _) = read_after(is_registered, seconds, is_listed.then(|| copy(1.0)));
            let found = match (sides.marked.len(), sides.remote.len()) {
                (0, 0) => "nothing",
                (1, 0) => "copy",
                (0, 1) => "client",
                _ => "both",
            };
            assert_eq!(found, expected, "{is_registered} {seconds} {is_listed}");
        }
    }

    #[test]
    fn a_copy_is_not_registered_again_if_that_is_futile_or_may_undo_a_deregistration() {
        for (listed_weight, wanted_weight, is_over_http, seconds_later, is_allowed) in [
            (Some(3.0), 1.0, false, 0, false),
            (Some(3.0), 2.0, false, 0, true),
            (None, 1.0, false, 0, true),
            (None, 1.0, true, 0, false),
            (None, 1.0, true, 12, true),
        ] {
            let (writes, sides, read_at) = read_after(true, 5, listed_weight.map(copy));
            let (change, now) = (
                CopyChange::Register(copy(wanted_weight)),
                read_at + Duration::from_secs(seconds_later),
            );
            assert_eq!(
                writes.allows(&change, &sides, is_over_http, now),
                is_allowed,
                "{listed_weight:?} {wanted_weight} {is_over_http} {seconds_later}"
            );
        }
    }
}
