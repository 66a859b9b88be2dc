//! The statistical rule that compares error ratios, and the counts that it works on.
//!
//! One group is *worse* than another if the lower bound of its ratio is above the other's upper bound by a margin. The
//! bounds are Wilson score intervals, and wide ones, because the rule is applied again every few seconds. The manual states
//! its error rates, which a test here simulates.

use orana_api::rollouts::{RequestCounts, WatchedInstance, WatchedRequests};

use super::decision::{Baseline, NOISE_RATIO};

/// A group with fewer requests is not compared.
pub(super) const MIN_REQUESTS: u64 = 10;
const MIN_ERRORS: u64 = 5;
/// The width of an interval, in standard deviations.
const DEVIATIONS: f64 = 2.5;
/// Instances differ a little even with the same content.
const MARGIN: f64 = 0.01;
/// The past is a weaker reference than the baseline, because the traffic changes too.
const MARGIN_OVER_TIME: f64 = 0.05;
/// A burst can straddle two readings.
const IGNORED_BURSTS: usize = 2;
/// With this many requests, a stage replaces the older counts as the reference.
const MIN_REFERENCE_REQUESTS: u64 = 100;
/// Counters that fall by less have not been reset: a reading can be a little too low.
const MAX_READING_ERROR: u64 = 20;

/// The requests of the canaries and the baseline of one service.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Comparison {
    pub(super) canaries: RequestCounts,
    pub(super) baseline: RequestCounts,
    canaries_before: RequestCounts,
    baseline_before: RequestCounts,
    canary_bursts: RequestCounts,
}

/// The lower and upper bound of the true error ratio.
fn bounds(counts: RequestCounts) -> (f64, f64) {
    let (requests, ratio) = (counts.requests as f64, counts.ratio());
    let squared = DEVIATIONS * DEVIATIONS;
    let center = requests * ratio + squared / 2.0;
    let spread = DEVIATIONS * (requests * ratio * (1.0 - ratio) + squared / 4.0).sqrt();
    (
        (center - spread) / (requests + squared),
        (center + spread) / (requests + squared),
    )
}

fn is_worse(one: RequestCounts, other: RequestCounts, margin: f64) -> bool {
    one.requests >= MIN_REQUESTS && one.errors >= MIN_ERRORS && bounds(one).0 > bounds(other).1 + margin
}

impl Comparison {
    pub(super) fn of<'i>(instances: impl Iterator<Item = &'i WatchedInstance>) -> Comparison {
        let mut sums = Comparison::default();
        for (instance, requests) in instances.filter_map(|one| Some((one, one.requests.as_ref()?))) {
            if instance.canary_since.is_some() {
                sums.canaries = sums.canaries + requests.during;
                sums.canaries_before = sums.canaries_before + requests.before;
                sums.canary_bursts = requests
                    .bursts
                    .iter()
                    .fold(sums.canary_bursts, |sum, burst| sum + *burst);
            } else {
                sums.baseline = sums.baseline + requests.during;
                sums.baseline_before = sums.baseline_before + requests.before;
            }
        }
        sums
    }

    /// What the baseline shows, if the canaries have failed too many requests for more than a moment.
    pub(super) fn find_failure(self) -> Option<Baseline> {
        self.judge(self.canaries - self.canary_bursts)
    }

    /// Whether the canaries would be failing if their bursts counted. The next readings will tell.
    pub(super) fn is_suspicious(self) -> bool {
        self.judge(self.canaries).is_some()
    }

    fn judge(self, canaries: RequestCounts) -> Option<Baseline> {
        let has_risen = is_worse(canaries, self.canaries_before, MARGIN_OVER_TIME);
        if self.baseline.requests < MIN_REQUESTS {
            return has_risen.then_some(Baseline::Absent);
        }
        let is_shared = is_worse(self.baseline, self.baseline_before, MARGIN_OVER_TIME)
            && canaries.ratio() <= self.baseline.ratio() * NOISE_RATIO as f64;
        if is_shared {
            return has_risen.then_some(Baseline::Failing);
        }
        // A canary on a bad host has always had more errors.
        let is_as_before = is_worse(self.canaries_before, self.baseline_before, MARGIN)
            && !is_worse(canaries, self.canaries_before, MARGIN);
        (is_worse(canaries, self.baseline, MARGIN) && !is_as_before).then_some(Baseline::Passing)
    }
}

/// Whether an instance has had so many errors that they could hide those of a change. They may be from a past incident.
pub(super) fn has_past_errors(instance: &WatchedInstance) -> bool {
    instance
        .requests
        .as_ref()
        .is_some_and(|requests| requests.before.ratio() > MARGIN_OVER_TIME)
}

/// Stores a reading of the counters, and returns the requests since the previous one.
pub(super) fn take_interval(requests: &mut WatchedRequests, counters: RequestCounts) -> RequestCounts {
    if counters.requests.saturating_add(MAX_READING_ERROR) < requests.counters.requests {
        requests.counters = RequestCounts::default();
    }
    let mut interval = counters - requests.counters;
    requests.counters = requests.counters + interval;
    interval.requests = interval.requests.max(interval.errors);
    requests.latest = Some(interval);
    interval
}

/// Adds an interval to the current stage.
pub(super) fn count_interval(requests: &mut WatchedRequests, interval: RequestCounts) {
    requests.during = requests.during + interval;
    requests.bursts.extend((interval.errors > 0).then_some(interval));
    requests.bursts.sort_by_key(|burst| std::cmp::Reverse(burst.errors));
    requests.bursts.truncate(IGNORED_BURSTS);
}

/// Starts counting for a new stage. `is_reference` says that the requests so far show how the previous content does.
pub(super) fn restart_count(requests: &mut WatchedRequests, is_reference: bool) {
    let during = std::mem::take(&mut requests.during);
    requests.bursts.clear();
    if is_reference && (during.requests >= MIN_REFERENCE_REQUESTS || is_worse(requests.before, during, MARGIN)) {
        requests.before = during;
    } else if is_reference {
        requests.before = requests.before + during;
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;

    use super::*;

    fn counts(errors: u64, requests: u64) -> RequestCounts {
        RequestCounts { requests, errors }
    }

    #[test]
    fn canaries_are_compared_with_the_baseline_and_with_their_past() {
        let (clean, noisy, broken) = (counts(0, 1_000), counts(20, 1_000), counts(1_000, 1_000));
        let (bad, none) = (counts(200, 1_000), counts(0, 0));
        for (canaries, canaries_before, baseline, baseline_before, expected) in [
            (broken, clean, clean, clean, Some(Baseline::Passing)),
            (broken, none, clean, none, Some(Baseline::Passing)),
            (bad, noisy, noisy, noisy, Some(Baseline::Passing)),
            (noisy, noisy, noisy, noisy, None),
            (noisy, clean, noisy, clean, None),
            (counts(1, 10), clean, clean, clean, None),
            (counts(9, 9), clean, clean, clean, None),
            (counts(10, 10), clean, counts(0, 30), clean, Some(Baseline::Passing)),
            (bad, bad, clean, clean, None),
            (broken, bad, clean, clean, Some(Baseline::Passing)),
            // A past outage of all instances excuses nothing.
            (bad, bad, clean, bad, Some(Baseline::Passing)),
            (broken, clean, broken, clean, Some(Baseline::Failing)),
            (broken, clean, counts(600, 1_000), clean, Some(Baseline::Failing)),
            (broken, clean, bad, clean, Some(Baseline::Passing)),
            (clean, clean, broken, clean, None),
            (bad, noisy, none, none, Some(Baseline::Absent)),
            (noisy, clean, none, none, None),
        ] {
            let comparison = Comparison {
                canaries,
                baseline,
                canaries_before,
                baseline_before,
                canary_bursts: none,
            };
            assert_eq!(comparison.find_failure(), expected, "{comparison:?}");
        }
    }

    #[test]
    fn counters_that_start_again_lose_nothing_and_a_low_reading_invents_nothing() {
        let mut requests = WatchedRequests {
            counters: counts(5, 100),
            ..WatchedRequests::default()
        };
        for (reading, expected) in [
            (counts(6, 110), counts(1, 10)),
            (counts(6, 107), counts(0, 0)),
            (counts(6, 110), counts(0, 0)),
            (counts(3, 4), counts(3, 4)),
            (counts(9, 8), counts(6, 6)),
        ] {
            assert_eq!(take_interval(&mut requests, reading), expected, "{reading:?}");
        }
    }

    #[test]
    fn recent_requests_replace_the_errors_of_a_past_incident() {
        for (during, expected) in [(counts(0, 40), counts(0, 40)), (counts(1, 4), counts(401, 1_404))] {
            let mut requests = WatchedRequests {
                before: counts(400, 1_400),
                during,
                ..WatchedRequests::default()
            };
            restart_count(&mut requests, true);
            assert_eq!(requests.before, expected);
        }
    }

    /// The share of the requests that fail: at all instances, and at the canary in each of its seconds.
    struct Traffic {
        name: &'static str,
        usual: f64,
        of_canary: fn(second: u64) -> f64,
    }

    /// The second in which the first stage of four instances stops, if it does within five minutes.
    fn simulate(traffic: &Traffic, rate: u64, random: &mut fastrand::Rng) -> Option<u64> {
        let mut serve = |seconds: std::ops::Range<u64>, ratio: &dyn Fn(u64) -> f64| {
            let requests = (seconds.end - seconds.start) * rate;
            let failing = seconds.map(|second| {
                let ratio = ratio(second);
                (0..rate).filter(|_| ratio > 0.0 && random.f64() < ratio).count() as u64
            });
            counts(failing.sum(), requests)
        };
        let mut instances = [true, false, false, false].map(|is_canary| WatchedInstance {
            canary_since: is_canary.then_some(orana_core::Timestamp::UNIX_EPOCH),
            requests: Some(WatchedRequests {
                before: counts((traffic.usual * 3_600.0) as u64 * rate, 3_600 * rate),
                ..WatchedRequests::default()
            }),
            ..WatchedInstance::default()
        });
        (4..=300).step_by(4).find(|&second| {
            for instance in &mut instances {
                let interval = match instance.canary_since {
                    Some(_) => serve(second - 4..second, &traffic.of_canary),
                    None => serve(second - 4..second, &|_| traffic.usual),
                };
                count_interval(instance.requests.as_mut().unwrap(), interval);
            }
            Comparison::of(instances.iter()).find_failure().is_some()
        })
    }

    #[test]
    fn the_manual_states_the_simulated_rates() {
        const RUNS: usize = 1_000;
        let traffic = |name, usual, of_canary| Traffic { name, usual, of_canary };
        let mut random = fastrand::Rng::with_seed(1);
        let mut rows = Vec::new();
        for traffic in [
            traffic("2% → 2%", 0.02, |_| 0.02),
            traffic("20% → 20%", 0.2, |_| 0.2),
            traffic(
                "100% for 3 s",
                0.0,
                |second| if (7..10).contains(&second) { 1.0 } else { 0.0 },
            ),
            traffic("0% → 100%", 0.0, |_| 1.0),
            traffic("2% → 20%", 0.02, |_| 0.2),
            traffic("2% → 10%", 0.02, |_| 0.1),
            traffic("2% → 5%", 0.02, |_| 0.05),
            traffic("0% → 2%", 0.0, |_| 0.02),
        ] {
            let mut row = String::new();
            for rate in [1, 10, 100] {
                let mut stops = Vec::from_iter((0..RUNS).filter_map(|_| simulate(&traffic, rate, &mut random)));
                stops.sort_unstable();
                let is_good = (traffic.of_canary)(0) == traffic.usual;
                let wrong = if is_good { stops.len() } else { RUNS - stops.len() };
                write!(row, " {:.1}%", wrong as f64 * 100.0 / RUNS as f64).unwrap();
                if !is_good && stops.len() > RUNS / 2 {
                    write!(row, " ({} s)", stops[RUNS / 2]).unwrap();
                }
                row += " |";
            }
            rows.push((traffic.name, row));
        }
        for page in ["docs/guides/rollouts.md", "docs/zh-CN/guides/rollouts.md"] {
            let text = std::fs::read_to_string(format!("{}/../../../{page}", env!("CARGO_MANIFEST_DIR"))).unwrap();
            let table = Vec::from_iter(
                text.lines()
                    .filter(|line| line.starts_with('|') && line.contains("% |") || line.ends_with(" s) |")),
            );
            let is_stated =
                table.len() == rows.len() && table.iter().zip(&rows).all(|(line, (_, row))| line.ends_with(row));
            assert!(is_stated, "{page} should have these rows: {rows:#?}");
        }
    }
}
