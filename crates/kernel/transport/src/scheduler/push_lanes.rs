//! The pushes that are due, and the slots that bound how many are in flight. This file reads no clock.
//!
//! Each topic has a lane, and the lanes take turns, so the subscribers of a small service do not wait behind those of a
//! large one. A lane has at most one entry for each subscriber, which bounds its length.
//!
//! A slot is free again when its push is written to its connection. All slots are also freed at the end of each period,
//! so a subscriber that has stopped reading delays the others for no longer than that.

use std::time::Duration;

use tokio::time::Instant;

use super::PushKey;
use super::minimum_rate::MinimumRate;
use super::round_robin::RoundRobin;

/// Bounds the pushes that wait in the queues of their connections.
const SLOTS: usize = 128;
/// If no subscriber reads, 6,400 pushes per second still go out.
const SLOT_PERIOD: Duration = Duration::from_millis(20);
/// However busy the server is, 500 pushes per second go out.
const MIN_RATE_INTERVAL: Duration = Duration::from_millis(2);
/// The pushes of a round. A write passes the run queue several times, and each time waits for at most one such batch.
const BATCH: usize = 16;
/// The pushes of a round that has also released requests.
const SHARED_BATCH: usize = 8;

/// What pushes compete with in one round.
#[derive(Clone, Copy, Debug)]
pub(super) enum Pressure {
    None,
    WaitingRequests,
    /// The run queue is long.
    Backlog,
}

/// The period in which a slot was taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct SlotPeriod(Option<Instant>);

pub(super) struct PushLanes<P> {
    lanes: RoundRobin<RoundRobin<P>>,
    period: SlotPeriod,
    in_flight: usize,
    rate: MinimumRate,
}

impl<P> Default for PushLanes<P> {
    fn default() -> Self {
        PushLanes {
            lanes: RoundRobin::default(),
            period: SlotPeriod::default(),
            in_flight: 0,
            rate: MinimumRate::default(),
        }
    }
}

impl<P> PushLanes<P> {
    pub(super) fn insert(&mut self, key: PushKey, push: P, now: Instant) {
        if self.is_empty() {
            self.rate.restart(now);
        }
        let lane = self.lanes.entries.entry(key.topic).or_default();
        lane.entries.insert(key.subscriber, push);
    }

    pub(super) fn remove(&mut self, key: PushKey) -> Option<P> {
        let lane = self.lanes.entries.get_mut(&key.topic)?;
        let push = lane.entries.remove(&key.subscriber);
        if lane.entries.is_empty() {
            self.lanes.entries.remove(&key.topic);
        }
        push
    }

    /// Takes the pushes of one round. Each has a slot of the returned period.
    pub(super) fn release(&mut self, pressure: Pressure, now: Instant) -> (Vec<P>, SlotPeriod) {
        if self.period.0.is_none_or(|start| now >= start + SLOT_PERIOD) {
            self.period = SlotPeriod(Some(now));
            self.in_flight = 0;
        }
        let guaranteed = self.rate.take(MIN_RATE_INTERVAL, now);
        let wanted = match pressure {
            Pressure::None => BATCH,
            Pressure::WaitingRequests => guaranteed + SHARED_BATCH,
            Pressure::Backlog => guaranteed,
        };
        let turns = wanted.min(SLOTS - self.in_flight);
        let pushes = Vec::from_iter(std::iter::from_fn(|| self.take_next()).take(turns));
        self.in_flight += pushes.len();
        (pushes, self.period)
    }

    /// Returns whether enough slots are free now to be worth another round.
    pub(super) fn free_slot(&mut self, period: SlotPeriod) -> bool {
        if period != self.period {
            return false;
        }
        self.in_flight -= 1;
        self.in_flight == SLOTS / 2 && !self.is_empty()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lanes.entries.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.lanes.entries.values().map(|lane| lane.entries.len()).sum()
    }

    fn take_next(&mut self) -> Option<P> {
        let topic = self.lanes.advance()?;
        let subscriber = self.lanes.entries.get_mut(&topic)?.advance()?;
        self.remove(PushKey { topic, subscriber })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LARGE: u64 = 1;
    const SMALL: u64 = 2;

    fn insert(lanes: &mut PushLanes<(u64, u64)>, topic: u64, subscribers: u64, now: Instant) {
        for subscriber in 0..subscribers {
            lanes.insert(PushKey { topic, subscriber }, (topic, subscriber), now);
        }
    }

    /// Runs rounds without pressure until the slots are taken.
    fn release_all(lanes: &mut PushLanes<(u64, u64)>, now: Instant) -> Vec<(u64, u64)> {
        let rounds = (0..SLOTS).map(|_| lanes.release(Pressure::None, now).0);
        rounds
            .inspect(|pushes| assert!(pushes.len() <= BATCH))
            .flatten()
            .collect()
    }

    #[test]
    fn a_slot_is_freed_by_its_write_or_by_the_end_of_its_period() {
        let start = Instant::now();
        let mut lanes = PushLanes::default();
        insert(&mut lanes, LARGE, 10_000, start);

        assert_eq!(release_all(&mut lanes, start).len(), SLOTS);
        let (_, period) = lanes.release(Pressure::None, start);

        lanes.free_slot(period);
        assert_eq!(lanes.release(Pressure::None, start).0.len(), 1);

        let later = start + SLOT_PERIOD;
        assert_eq!(release_all(&mut lanes, later).len(), SLOTS);
        lanes.free_slot(period);
        assert!(
            lanes.release(Pressure::None, later).0.is_empty(),
            "that slot was already free"
        );
    }

    #[test]
    fn a_small_topic_does_not_wait_behind_a_large_one() {
        let start = Instant::now();
        let mut lanes = PushLanes::default();
        insert(&mut lanes, LARGE, 10_000, start);
        lanes.release(Pressure::None, start);
        insert(&mut lanes, SMALL, 5, start);

        let (pushes, _) = lanes.release(Pressure::None, start + SLOT_PERIOD);

        assert_eq!(pushes.iter().take(10).filter(|(topic, _)| *topic == SMALL).count(), 5);
    }

    #[test]
    fn every_subscriber_gets_its_turn_although_the_topic_keeps_changing() {
        let start = Instant::now();
        let mut lanes = PushLanes::default();
        let mut reached = std::collections::BTreeSet::new();
        for round in 0..8 {
            let now = start + SLOT_PERIOD * round;
            insert(&mut lanes, LARGE, 1_000, now);
            assert_eq!(lanes.len(), 1_000);
            reached.extend(release_all(&mut lanes, now));
        }
        assert_eq!(reached.len(), 1_000);
    }

    #[test]
    fn pushes_yield_to_requests_but_do_not_starve() {
        let start = Instant::now();
        let mut lanes = PushLanes::default();
        insert(&mut lanes, LARGE, 10_000, start);
        let rounds = (1..=100).map(|round| lanes.release(Pressure::Backlog, start + Duration::from_millis(10 * round)));
        assert_eq!(rounds.map(|(pushes, _)| pushes.len()).sum::<usize>(), 500);
    }
}
