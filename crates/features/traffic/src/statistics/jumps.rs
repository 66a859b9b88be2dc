//! Finds the services whose calls have begun to fail. It reads only the reports, so that the overview never waits
//! for Prometheus.
//!
//! One small query finds the methods that fail now. Only for those, the minutes before are read.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use orana_access::Caller;
use orana_catalog::Service;
use orana_core::{NamespaceId, Timestamp};
use orana_kernel::lookup::services_in;
use orana_member::wall_time;

use super::query::{minute_of, start_of_minute};
use super::{CallTotals, GroupBy, INCOMPLETE_MINUTES, SeriesQuery, service};
use crate::Traffic;

/// The minutes that count as the present, besides the running one.
const RECENT_MINUTES: u32 = INCOMPLETE_MINUTES + 1;
/// The store has single minutes for this time. Errors that last longer are usual.
const COMPARED_MINUTES: u32 = 120;
const MIN_CALLS: u64 = 20;
const MIN_ERRORS: u32 = 5;
const MIN_SHARE: f64 = 0.05;
/// The present share of errors must be this many times the usual one.
const MIN_FACTOR: f64 = 3.0;
const MAX_METHODS: usize = 20;

/// A service whose calls fail much more often than before.
pub struct ErrorJump {
    /// The id of the service.
    pub service: String,
    /// The namespace of the service.
    pub namespace: NamespaceId,
    /// `None` if several methods fail. The shares are then those of these methods together.
    pub method: Option<String>,
    /// From 0 to 1.
    pub error_share: f64,
    /// The share before the jump.
    pub usual_share: f64,
    /// When its error rate rose.
    pub since: Timestamp,
}

struct MethodJump {
    recent: CallTotals,
    usual: CallTotals,
    /// In minutes since 1970.
    since: u32,
}

struct FailingMethod {
    service: Arc<Service>,
    method: String,
    errors: u32,
}

fn share(totals: &CallTotals) -> f64 {
    f64::from(totals.errors) / totals.calls.max(1) as f64
}

fn is_failing(totals: &CallTotals) -> bool {
    totals.calls >= MIN_CALLS && totals.errors >= MIN_ERRORS && share(totals) >= MIN_SHARE
}

fn sum<'a>(minutes: impl Iterator<Item = (&'a u32, &'a CallTotals)>) -> CallTotals {
    let mut sum = CallTotals::default();
    minutes.for_each(|(_, totals)| sum.add(totals));
    sum
}

/// `minutes` has the calls of one method in the last [`COMPARED_MINUTES`] before the minute `now`.
fn find_jump(minutes: &BTreeMap<u32, CallTotals>, now: u32) -> Option<MethodJump> {
    let recent = sum(minutes.range(now - RECENT_MINUTES..));
    if !is_failing(&recent) {
        return None;
    }
    let bad = minutes
        .iter()
        .rev()
        .take_while(|(_, totals)| share(totals) >= share(&recent) / 2.0);
    let (&since, _) = bad.last()?;
    let usual = sum(minutes.range(..since));
    let has_always_failed = usual.calls == 0 && since <= now - COMPARED_MINUTES + RECENT_MINUTES;
    if has_always_failed || share(&recent) < MIN_FACTOR * share(&usual) {
        return None;
    }
    Some(MethodJump { recent, usual, since })
}

/// `methods` is not empty.
fn describe(service: &Service, methods: &[(String, MethodJump)]) -> ErrorJump {
    let mut recent = CallTotals::default();
    let mut usual = CallTotals::default();
    let mut since = u32::MAX;
    for (_, jump) in methods {
        recent.add(&jump.recent);
        usual.add(&jump.usual);
        since = since.min(jump.since);
    }
    ErrorJump {
        service: service.id.to_string(),
        namespace: service.id.namespace.clone(),
        method: match methods {
            [(only, _)] => Some(only.clone()),
            _ => None,
        },
        error_share: share(&recent),
        usual_share: share(&usual),
        since: start_of_minute(since),
    }
}

impl Traffic {
    /// The jumps in the services that the caller may see, in one namespace or in all.
    pub async fn error_jumps(self: &Arc<Self>, caller: &Caller, namespace: Option<&NamespaceId>) -> Vec<ErrorJump> {
        if !service::is_offered(self) {
            return Vec::new();
        }
        let now = minute_of(wall_time());
        let mut failing = self.failing_methods(caller, namespace, now).await;
        failing.sort_by_key(|one| Reverse(one.errors));
        failing.truncate(MAX_METHODS);
        failing.sort_by(|one, other| one.service.id.cmp(&other.service.id));

        let mut jumps = Vec::new();
        for of_service in failing.chunk_by(|one, other| one.service.id == other.service.id) {
            let mut methods = Vec::new();
            for one in of_service {
                if let Some(jump) = find_jump(&self.minutes_of(one, now).await, now) {
                    methods.push((one.method.clone(), jump));
                }
            }
            if let Some(first) = of_service.first()
                && !methods.is_empty()
            {
                jumps.push(describe(&first.service, &methods));
            }
        }
        jumps
    }

    async fn failing_methods(&self, caller: &Caller, namespace: Option<&NamespaceId>, now: u32) -> Vec<FailingMethod> {
        let query = SeriesQuery {
            by: GroupBy::Method,
            is_by_namespace: true,
            namespace: namespace.cloned(),
            from: now - RECENT_MINUTES,
            to: now + 1,
            step: RECENT_MINUTES + 1,
            ..SeriesQuery::default()
        };
        // Only Prometheus can fail.
        let mut points = self.read_points(&query, None).await.unwrap_or_default();
        points.retain(|_, steps| is_failing(&sum(steps.iter())));
        if points.is_empty() {
            return Vec::new();
        }
        let Ok(view) = self.kernel.view(caller).await else {
            return Vec::new();
        };
        let mut failing = Vec::new();
        for service in services_in(&view, namespace) {
            let prefix = format!("{} {} ", service.id.namespace, service.id.short_name());
            for (name, steps) in points.range(prefix.clone()..) {
                let Some(method) = name.strip_prefix(&prefix) else {
                    break;
                };
                failing.push(FailingMethod {
                    service: service.clone(),
                    method: method.to_owned(),
                    errors: sum(steps.iter()).errors,
                });
            }
        }
        failing
    }

    async fn minutes_of(&self, failing: &FailingMethod, now: u32) -> BTreeMap<u32, CallTotals> {
        let query = SeriesQuery {
            namespace: Some(failing.service.id.namespace.clone()),
            service: Some(failing.service.id.short_name().into_owned()),
            method: Some(failing.method.clone()),
            from: now - COMPARED_MINUTES,
            to: now + 1,
            step: 1,
            ..SeriesQuery::default()
        };
        let mut points = self.read_points(&query, None).await.unwrap_or_default();
        points.pop_first().map(|(_, minutes)| minutes).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u32 = 1_000;

    /// The minutes since the jump. Each run has its minutes, and the calls and errors of each; the last one ends now.
    fn age_of_jump(runs: &[(u32, u64, u32)]) -> Option<u32> {
        let mut minutes = BTreeMap::new();
        for &(length, calls, errors) in runs.iter().rev() {
            for _ in 0..length {
                let totals = CallTotals {
                    calls,
                    errors,
                    ..CallTotals::default()
                };
                minutes.insert(NOW - 1 - minutes.len() as u32, totals);
            }
        }
        find_jump(&minutes, NOW).map(|jump| NOW - jump.since)
    }

    #[test]
    fn a_jump_is_many_errors_where_there_were_few() {
        for (case, runs, expected) in [
            ("a jump", vec![(50, 100, 0), (12, 100, 21)], Some(12)),
            ("from a high level", vec![(50, 100, 8), (5, 100, 60)], Some(5)),
            ("a new method", vec![(4, 100, 50)], Some(4)),
            ("one failure", vec![(50, 1, 0), (1, 1, 1)], None),
            ("few calls", vec![(50, 3, 0), (5, 3, 3)], None),
            ("a small share", vec![(50, 1_000, 0), (5, 1_000, 20)], None),
            ("a small rise", vec![(50, 100, 9), (5, 100, 20)], None),
            ("always so", vec![(120, 100, 30)], None),
            ("it is over", vec![(50, 100, 0), (9, 100, 90), (1, 100, 0)], None),
        ] {
            assert_eq!(age_of_jump(&runs), expected, "{case}");
        }
    }
}
