//! A value that clients write, without always learning the outcome. The register knows which values a read may return.

use std::ops::Range;

use super::Time;

/// What the client has learned about its write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Acknowledged(Time),
    Rejected,
    /// It may have taken effect, but if so, it is ordered before every write that is sent after `until`.
    Unknown {
        until: Time,
    },
}

#[derive(Clone, Debug)]
pub(crate) struct Write<T> {
    pub(crate) value: T,
    pub(crate) sent: Time,
    pub(crate) outcome: Outcome,
}

#[derive(Clone, Debug)]
pub(crate) struct Register<T> {
    /// In the order in which they were sent. The first one is the initial value.
    pub(crate) writes: Vec<Write<T>>,
}

/// How stale a read may be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReadWindow {
    /// The read must reflect the writes that were acknowledged before this time.
    pub(crate) horizon: Time,
    /// When the client got the response.
    pub(crate) at: Time,
    /// A restore from backup may have discarded the writes that were acknowledged in this period.
    pub(crate) restored: Range<Time>,
}

impl<T: Clone + PartialEq> Register<T> {
    pub(crate) fn new(value: T) -> Register<T> {
        let initial = Write {
            value,
            sent: Time::ZERO,
            outcome: Outcome::Acknowledged(Time::ZERO),
        };
        Register { writes: vec![initial] }
    }

    /// Records a write that has no response yet, and returns its index.
    pub(crate) fn begin(&mut self, value: T, sent: Time) -> usize {
        let outcome = Outcome::Unknown { until: Time::MAX };
        self.writes.push(Write { value, sent, outcome });
        self.writes.len() - 1
    }

    /// The values that a read may return.
    pub(crate) fn possible(&self, window: &ReadWindow) -> Vec<T> {
        let is_binding = |write: &&Write<T>| match write.outcome {
            Outcome::Acknowledged(at) => at < window.horizon && !window.restored.contains(&at),
            _ => false,
        };
        let overwritten_before = self
            .writes
            .iter()
            .rfind(is_binding)
            .map_or(Time::ZERO, |write| write.sent);
        let may_be_visible = |write: &&Write<T>| match write.outcome {
            Outcome::Acknowledged(end) | Outcome::Unknown { until: end } => {
                write.sent <= window.at && end >= overwritten_before
            }
            Outcome::Rejected => false,
        };
        self.writes
            .iter()
            .filter(may_be_visible)
            .map(|write| write.value.clone())
            .collect()
    }

    /// The value that a read must return, if there is only one.
    pub(crate) fn certain(&self, window: &ReadWindow) -> Option<T> {
        let mut values = self.possible(window);
        values.dedup();
        values.pop().filter(|_| values.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_returns_the_last_binding_write_or_a_concurrent_one() {
        let time = Time::from_secs;
        let mut register = Register::new('a');
        for (value, sent, outcome) in [
            ('b', 10, Outcome::Acknowledged(time(11))),
            ('x', 20, Outcome::Rejected),
            ('c', 30, Outcome::Unknown { until: time(45) }),
            ('d', 40, Outcome::Acknowledged(time(41))),
            ('e', 50, Outcome::Acknowledged(time(51))),
        ] {
            let index = register.begin(value, time(sent));
            register.writes[index].outcome = outcome;
        }
        for (horizon, at, restored, expected) in [
            (5, 5, 0..0, "a"),
            (5, 10, 0..0, "ab"),
            (25, 25, 0..0, "b"),
            (35, 35, 0..0, "bc"),
            (48, 48, 0..0, "cd"),
            (60, 60, 0..0, "e"),
            (60, 60, 49..55, "cde"),
        ] {
            let window = ReadWindow {
                horizon: time(horizon),
                at: time(at),
                restored: time(restored.start)..time(restored.end),
            };
            assert_eq!(String::from_iter(register.possible(&window)), expected, "{window:?}");
        }
    }
}
