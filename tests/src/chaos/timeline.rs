//! Prints a history for people: the faults, the calls of each episode, and the violations, in the order of time.

use std::ops::Range;
use std::time::Duration;

use super::checks::Violation;
use super::history::{History, Time, WriteOutcome, format_time};
use super::plan::Stack;

/// Equal violations that are at most this far apart share a line.
const MAX_REPEAT_GAP: Duration = Duration::from_secs(5);

/// A violation and its repetitions.
struct RepeatedViolation<'v> {
    first: &'v Violation,
    last_at: Time,
    count: usize,
}

/// `violations` must be in the order of time.
pub(super) fn render(history: &History, violations: &[Violation]) -> String {
    let mut lines = Vec::from_iter(history.notes.iter().map(|note| (note.at, note.text.clone())));
    let mut episode_start = Time::ZERO;
    for survey in &history.surveys {
        lines.push((survey.at, describe_calls(history, episode_start..survey.at)));
        episode_start = survey.at;
    }
    let repeated = merge_repetitions(violations);
    lines.extend(repeated.iter().map(|each| (each.first.at, each.describe())));
    lines.sort_by_key(|(at, _)| *at);

    let mut text = String::from("Timeline\n");
    for (at, line) in lines {
        text.push_str(&format!("{}  {line}\n", format_time(at)));
    }
    format!("{text}\n{}\nviolations: {}\n", describe_totals(history), repeated.len())
}

fn describe_calls(history: &History, period: Range<Time>) -> String {
    let counts = Stack::ALL.map(|stack| {
        let calls = history.calls.iter();
        let calls = calls.filter(|call| call.stack == stack && period.contains(&call.at));
        let failed = calls.clone().filter(|call| call.error.is_some()).count();
        format!("{stack} {} ({failed} failed)", calls.count())
    });
    format!("calls: {}", counts.join(", "))
}

fn describe_totals(history: &History) -> String {
    let writes = |outcome| history.writes.iter().filter(|write| write.outcome == outcome).count();
    let usage = history.resources.iter();
    let registers = history.registers.iter().map(|register| {
        format!(
            "compare-and-set over {}: {} successes, {} conflicts, {} unknown",
            register.protocol, register.successes, register.conflicts, register.unknown_outcomes
        )
    });
    [
        describe_calls(history, Time::ZERO..Time::MAX),
        format!(
            "znode writes: {} acknowledged, {} rejected, {} unknown",
            writes(WriteOutcome::Acknowledged),
            writes(WriteOutcome::Rejected),
            writes(WriteOutcome::Unknown)
        ),
        Vec::from_iter(registers).join("\n"),
        format!("lock holds: {}", history.lock_holds.len()),
        format!("config versions received: {}", history.config_deliveries.len()),
        format!(
            "members between episodes: {} file descriptors, {} threads, {} MiB",
            describe_range(usage.clone().map(|usage| usage.descriptors)),
            describe_range(usage.clone().map(|usage| usage.threads)),
            describe_range(usage.map(|usage| usage.resident_mib))
        ),
    ]
    .join("\n")
}

fn describe_range(values: impl Iterator<Item = u64> + Clone) -> String {
    match values.clone().min().zip(values.max()) {
        Some((lowest, highest)) => format!("{lowest} to {highest}"),
        None => "unknown".to_owned(),
    }
}

fn merge_repetitions(violations: &[Violation]) -> Vec<RepeatedViolation<'_>> {
    let mut merged: Vec<RepeatedViolation<'_>> = Vec::new();
    for violation in violations {
        let earlier = merged.iter_mut().rfind(|each| each.first.text == violation.text);
        match earlier.filter(|earlier| violation.at <= earlier.last_at + MAX_REPEAT_GAP) {
            Some(earlier) => {
                earlier.last_at = violation.at;
                earlier.count += 1;
            }
            None => merged.push(RepeatedViolation {
                first: violation,
                last_at: violation.at,
                count: 1,
            }),
        }
    }
    merged
}

impl RepeatedViolation<'_> {
    fn describe(&self) -> String {
        let line = format!("VIOLATION of {:?}: {}", self.first.guarantee, self.first.text);
        match self.count {
            1 => line,
            count => format!("{line} ({count} times, until {})", format_time(self.last_at)),
        }
    }
}
