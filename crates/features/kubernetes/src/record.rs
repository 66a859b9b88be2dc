//! Decides what the record of an IP address becomes when a pod is seen there. Events can be late or repeated, and a finished
//! pod still shows an address that another pod has by now.

use std::time::Duration;

use orana_core::Timestamp;
use orana_state::pod::{Pod, PodPhase};

/// How far the clock of a node may be ahead of Orana's.
pub(crate) const MAX_CLOCK_SKEW: Duration = Duration::from_secs(30);

/// What to write to the record of an address.
#[derive(Debug, PartialEq)]
pub(crate) enum RecordChange {
    /// Nothing.
    Keep,
    /// This pod.
    Write(Pod),
    /// First the end of the previous pod, so that its instances are hidden, and then its successor.
    Replace { ended: Box<Pod>, successor: Pod },
}

/// `pod`, found to be gone at `at`.
pub(crate) fn ended(pod: Pod, at: Timestamp) -> Pod {
    Pod {
        phase: PodPhase::Gone,
        until: pod.until.or(Some(at)),
        ..pod
    }
}

pub(crate) fn record_change(stored: Option<&Pod>, seen: Pod) -> RecordChange {
    match stored {
        Some(stored) if stored.identity.uid == seen.identity.uid => match continued(stored, seen) {
            same if same == *stored => RecordChange::Keep,
            changed => RecordChange::Write(changed),
        },
        // Nothing tells when this pod gave up the address, or what has had it since.
        _ if seen.phase == PodPhase::Gone => RecordChange::Keep,
        None => RecordChange::Write(allowing_skew(seen, None)),
        Some(stored) => {
            let has_outlived = stored.phase.is_ending() && !seen.phase.is_ending();
            if seen.since < stored.since && !has_outlived {
                RecordChange::Keep
            } else if stored.phase == PodPhase::Gone {
                RecordChange::Write(allowing_skew(seen, stored.until))
            } else {
                RecordChange::Replace {
                    ended: ended(stored.clone(), seen.since).into(),
                    successor: seen,
                }
            }
        }
    }
}

/// Moves the start of a pod back, but not into the time in which a previous pod had the address.
fn allowing_skew(pod: Pod, free_since: Option<Timestamp>) -> Pod {
    let earliest = pod.since - MAX_CLOCK_SKEW;
    Pod {
        since: free_since.unwrap_or(earliest).clamp(earliest, pod.since),
        ..pod
    }
}

/// A later state of the same pod.
fn continued(stored: &Pod, seen: Pod) -> Pod {
    // A pod that has lost its address can get the same one again.
    if stored.phase == PodPhase::Gone && !seen.phase.is_ending() {
        return Pod {
            since: stored.since,
            ..seen
        };
    }
    let phase = match (stored.phase, seen.phase) {
        (PodPhase::Gone, _) => PodPhase::Gone,
        (before, next) if before.is_ending() && !next.is_ending() => before,
        (PodPhase::Ready | PodPhase::Failing, PodPhase::Starting) => PodPhase::Failing,
        (_, next) => next,
    };
    Pod {
        phase,
        since: stored.since,
        until: stored.until.or(seen.until),
        disruption: seen.disruption.or(stored.disruption),
        ..seen
    }
}

#[cfg(test)]
mod tests {
    use orana_state::pod::PodIdentity;
    use orana_state::pod::PodPhase::{Failing, Gone, Ready, Starting, Unknown};

    use super::RecordChange::{Keep, Replace, Write};
    use super::*;

    const TERMINATING: PodPhase = PodPhase::Terminating { is_ready: true };

    fn pod(uid: &str, phase: PodPhase, since: i64) -> Pod {
        Pod {
            identity: PodIdentity {
                uid: uid.to_owned(),
                ..PodIdentity::default()
            },
            phase,
            since: Timestamp::from_secs(since),
            until: (phase == Gone).then_some(Timestamp::from_secs(50)),
            sources: Vec::new(),
            names: Vec::new(),
            disruption: None,
            pre_stop: None,
        }
    }

    #[test]
    fn a_pod_never_returns_from_its_termination() {
        for (stored, seen, expected) in [
            (Ready, Ready, None),
            (Starting, Ready, Some(Ready)),
            (Ready, Starting, Some(Failing)),
            (Failing, Starting, None),
            (Unknown, Starting, Some(Starting)),
            (Ready, TERMINATING, Some(TERMINATING)),
            (TERMINATING, Ready, None),
            (TERMINATING, Gone, Some(Gone)),
            (Gone, TERMINATING, None),
            (Gone, Starting, Some(Starting)),
        ] {
            // A pod whose node's clock is ahead has another start each time that it is seen.
            let change = record_change(Some(&pod("a", stored, 10)), pod("a", seen, 20));
            let expected = expected.map_or(Keep, |phase| Write(pod("a", phase, 10)));
            assert_eq!(change, expected, "{stored:?} {seen:?}");
        }
    }

    #[test]
    fn an_address_belongs_to_its_newest_pod() {
        let replaced = |successor: Pod| Replace {
            ended: ended(pod("a", Ready, 10), successor.since).into(),
            successor,
        };
        for (stored, seen, expected) in [
            (None, pod("b", Gone, 20), Keep),
            (None, pod("b", Ready, 40), Write(pod("b", Ready, 10))),
            (Some(Gone), pod("b", Ready, 60), Write(pod("b", Ready, 50))),
            (Some(Gone), pod("b", Ready, 90), Write(pod("b", Ready, 60))),
            (Some(Ready), pod("b", Gone, 20), Keep),
            (Some(Ready), pod("b", Ready, 5), Keep),
            (Some(Gone), pod("b", TERMINATING, 5), Keep),
            (Some(Gone), pod("b", Starting, 5), Write(pod("b", Starting, 5))),
            (Some(Ready), pod("b", Starting, 20), replaced(pod("b", Starting, 20))),
        ] {
            let stored = stored.map(|phase| pod("a", phase, 10));
            assert_eq!(record_change(stored.as_ref(), seen), expected, "{stored:?}");
        }
    }
}
