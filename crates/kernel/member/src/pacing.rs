//! The one policy for how often the subscribers of a topic are told of its changes. A topic is a service directory in
//! ZooKeeper, a Nacos service or a Eureka list. This file reads no clock.
//!
//! The first change goes out at once. A change that follows it within the topic's *window* waits for the end of that
//! window, together with all others. The window is proportional to the cost of the previous push, and never exceeds
//! `max-push-delay`.
//!
//! All topics share a budget. When they exceed it together, all windows grow until it holds again. One topic can use
//! only half of the budget, so a large service never lengthens the window of a small one by itself.

use std::ops::Add;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// The CPU time to notify one subscriber and to handle its acknowledgment or read.
const TIME_PER_SUBSCRIBER: Duration = Duration::from_micros(50);
const SEND_NANOS_PER_BYTE: u64 = 2;
const ENCODE_NANOS_PER_BYTE: u64 = 20;

/// Even the cheapest topic is coalesced, because each push makes its clients rebuild their routing tables.
const MIN_WINDOW: Duration = Duration::from_millis(50);
/// One topic may use a quarter of a core.
const WINDOW_PER_COST: u32 = 4;
/// All topics together may use half of a core.
const BUDGET_PER_COST: u32 = 2;
/// Pushes may be this far ahead of the budget before any window grows.
const BURST: Duration = Duration::from_secs(1);
/// Each further step of this length doubles all windows.
const DEBT_PER_DOUBLING: Duration = Duration::from_millis(200);
/// Bounds the debt, so that windows are back to normal two seconds after a storm.
const MAX_DOUBLINGS: u32 = 10;

/// The estimated CPU time of pushing one version of a topic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PushCost(Duration);

/// The budget that all topics of one member share.
pub struct PushPacer {
    max_delay: Duration,
    budget: Mutex<Budget>,
}

#[derive(Default)]
struct Budget {
    /// The time of the first push. All windows are aligned to it.
    origin: Option<Instant>,
    /// The pushes so far have used up the budget until this time.
    spent_until: Option<Instant>,
}

/// The latest push of one topic.
#[derive(Clone, Copy, Debug, Default)]
pub struct TopicPace {
    /// In the future while events are held back.
    pushed_at: Option<Instant>,
    cost: PushCost,
}

impl PushCost {
    /// The cost of sending `bytes` to each of `subscribers`.
    pub fn of_sending(subscribers: usize, bytes: usize) -> PushCost {
        let each = TIME_PER_SUBSCRIBER + Duration::from_nanos(bytes as u64 * SEND_NANOS_PER_BYTE);
        PushCost(each.saturating_mul(u32::try_from(subscribers).unwrap_or(u32::MAX)))
    }

    /// The cost of encoding and compressing a list of `bytes`, which all subscribers share.
    pub fn of_encoding(bytes: usize) -> PushCost {
        PushCost(Duration::from_nanos(bytes as u64 * ENCODE_NANOS_PER_BYTE))
    }

    /// A cost that was measured and not estimated.
    pub fn measured(time: Duration) -> PushCost {
        PushCost(time)
    }
}

impl Add for PushCost {
    type Output = PushCost;

    fn add(self, other: PushCost) -> PushCost {
        PushCost(self.0.saturating_add(other.0))
    }
}

impl PushPacer {
    /// No change is held back for longer than `max_delay`. Zero turns coalescing off.
    pub fn new(max_delay: Duration) -> PushPacer {
        PushPacer {
            max_delay,
            budget: Mutex::default(),
        }
    }

    /// The time at which the subscribers of `topic` should be told of a change that happens `now`.
    pub fn due(&self, topic: &TopicPace, now: Instant) -> Instant {
        let Some(pushed_at) = topic.pushed_at else { return now };
        if pushed_at > now {
            return pushed_at;
        }
        let window = self.window(topic.cost, now);
        if now - pushed_at >= window {
            return now;
        }
        // Aligned windows let a client of many topics get its pushes together. ZooKeeper events keep their order, so
        // with separate windows, the first due event would release all others, and few would be coalesced.
        let origin = self.budget.lock().origin.unwrap_or(now);
        let elapsed = now.saturating_duration_since(origin).as_nanos() % window.as_nanos();
        now + window - Duration::from_nanos(elapsed as u64)
    }

    /// Records a push that leaves at `due`, which is `now` or a result of [`PushPacer::due`].
    pub fn record(&self, topic: &mut TopicPace, cost: PushCost, due: Instant, now: Instant) {
        let earlier = if topic.pushed_at == Some(due) {
            topic.cost
        } else {
            PushCost::default()
        };
        *topic = TopicPace {
            pushed_at: Some(due),
            cost: earlier + cost,
        };
        let max_cost = self.max_delay / WINDOW_PER_COST;
        let charge = (topic.cost.0.min(max_cost) - earlier.0.min(max_cost)) * BUDGET_PER_COST;
        let mut budget = self.budget.lock();
        budget.origin.get_or_insert(now);
        let spent_until = budget.spent_until.map_or(now, |until| until.max(now)) + charge;
        budget.spent_until = Some(spent_until.min(now + BURST + DEBT_PER_DOUBLING * MAX_DOUBLINGS));
    }

    /// Whether a change that happens `now` would be held back. Clients that poll may then get the previous version.
    pub fn is_within_window(&self, topic: &TopicPace, now: Instant) -> bool {
        self.due(topic, now) > now
    }

    /// Whether the latest push of `topic` can no longer delay a change, so that it may be forgotten.
    pub(crate) fn is_quiet(&self, topic: &TopicPace, now: Instant) -> bool {
        topic.pushed_at.is_none_or(|at| now >= at + self.max_delay)
    }

    fn window(&self, cost: PushCost, now: Instant) -> Duration {
        let spent_until = self.budget.lock().spent_until.unwrap_or(now);
        let debt = spent_until.saturating_duration_since(now + BURST);
        let doublings = debt.div_duration_f32(DEBT_PER_DOUBLING).ceil() as u32;
        let wanted = cost.0.saturating_mul(WINDOW_PER_COST << doublings.min(MAX_DOUBLINGS));
        let mut window = MIN_WINDOW;
        while window < wanted.min(self.max_delay) {
            window *= 2;
        }
        window.min(self.max_delay)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_DELAY: Duration = Duration::from_secs(1);

    fn millis(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    /// Changes each topic every 10 ms for 20 s. Returns how often each one was pushed.
    fn count_pushes(pacer: &PushPacer, costs: &[PushCost], start: Instant) -> Vec<usize> {
        let mut topics = vec![TopicPace::default(); costs.len()];
        let mut counts = vec![0; costs.len()];
        for step in 0..2_000 {
            let now = start + millis(10 * step);
            for ((topic, cost), count) in topics.iter_mut().zip(costs).zip(&mut counts) {
                let due = pacer.due(topic, now);
                assert!(due - now <= MAX_DELAY);
                if topic.pushed_at != Some(due) {
                    pacer.record(topic, *cost, due, now);
                    *count += 1;
                }
            }
        }
        counts
    }

    #[test]
    fn the_first_change_is_due_at_once_and_the_next_one_waits_in_proportion_to_the_cost() {
        for (subscribers, bytes, max_delay, due_ms) in [
            (1, 300, MAX_DELAY, 50),
            (500, 300, MAX_DELAY, 200),
            (100, 300_000, MAX_DELAY, 400),
            (2_000, 8_000, MAX_DELAY, 800),
            (10_000, 150_000, MAX_DELAY, 1_000),
            (10_000, 150_000, millis(30), 30),
            (10_000, 150_000, Duration::ZERO, 10),
        ] {
            let pacer = PushPacer::new(max_delay);
            let mut topic = TopicPace::default();
            let start = Instant::now();
            assert_eq!(pacer.due(&topic, start), start);

            pacer.record(&mut topic, PushCost::of_sending(subscribers, bytes), start, start);

            let due = pacer.due(&topic, start + millis(10));
            assert_eq!(due - start, millis(due_ms), "{subscribers} subscribers");
            assert_eq!(pacer.due(&topic, start + MAX_DELAY), start + MAX_DELAY);
        }
    }

    #[test]
    fn a_large_topic_does_not_delay_a_small_one() {
        let small = PushCost::of_sending(100, 3_000);
        let large = PushCost::of_sending(50_000, 1 << 20);
        let alone = count_pushes(&PushPacer::new(MAX_DELAY), &[small], Instant::now());
        let together = count_pushes(&PushPacer::new(MAX_DELAY), &[small, large], Instant::now());
        assert_eq!(together, [alone[0], 21]);
    }

    #[test]
    fn many_busy_topics_stay_near_the_budget_and_the_windows_recover() {
        let pacer = PushPacer::new(MAX_DELAY);
        let start = Instant::now();
        let cost = PushCost::of_sending(20, 3_000);

        let pushes: usize = count_pushes(&pacer, &[cost; 200], start).iter().sum();

        let spent = cost.0 * pushes as u32;
        assert!(spent > millis(8_000) && spent < millis(12_000), "{spent:?} in 20 s");
        assert_eq!(pacer.window(cost, start + millis(22_000)), MIN_WINDOW);
    }
}
