//! Bounds the registrations and config writes that are running. This file reads no clock.
//!
//! A write never waits for its turn, because a later write of the same client could overtake it. It either starts at
//! once or is shed, so the limit is reached only when writes are both numerous and slow.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::Overloaded;

/// This many writes may always run. Group commit needs no more to reach its peak.
const ALWAYS_ADMITTED: usize = 1024;
/// More may run while the oldest one is younger than this.
const MAX_AGE: Duration = Duration::from_secs(1);

/// The start of each running write, by a number that grows.
#[derive(Default)]
pub(super) struct RunningWrites {
    started: BTreeMap<u64, Instant>,
    next_number: u64,
}

impl RunningWrites {
    /// Returns the number for [`RunningWrites::finish`].
    pub(super) fn start(&mut self, now: Instant) -> Result<u64, Overloaded> {
        let is_slow = self
            .started
            .first_key_value()
            .is_some_and(|(_, oldest)| now >= *oldest + MAX_AGE);
        if is_slow && self.started.len() >= ALWAYS_ADMITTED {
            return Err(Overloaded);
        }
        self.next_number += 1;
        self.started.insert(self.next_number, now);
        Ok(self.next_number)
    }

    pub(super) fn finish(&mut self, number: u64) {
        self.started.remove(&number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_shed_only_while_many_are_running_and_the_oldest_is_late() {
        for (running, age, is_admitted) in [
            (10, MAX_AGE * 10, true),
            (5_000, MAX_AGE / 2, true),
            (ALWAYS_ADMITTED, MAX_AGE, false),
        ] {
            let start = Instant::now();
            let mut writes = RunningWrites::default();
            let numbers = Vec::from_iter((0..running).map(|_| writes.start(start).unwrap()));
            assert_eq!(writes.start(start + age).is_ok(), is_admitted, "{running} for {age:?}");

            writes.finish(numbers[0]);
            assert!(writes.start(start + age).is_ok());
        }
    }
}
