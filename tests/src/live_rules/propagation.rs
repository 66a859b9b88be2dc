//! Checks that calls follow the rules of their time, and measures how long a change takes to show. Gets
//! calls and changes as arguments and reads no clock.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::calls::CallRecord;
use super::edits::{AllowedProviders, ProviderPorts};

/// A change counts as visible if the probability that the observed calls avoid excluded providers by
/// chance is below one in 10⁹. This value is the exponent of *e*.
const MIN_EVIDENCE: f64 = 20.7;

/// Number of calls that must follow the old rules when a change has no effect.
const CALLS_WITHOUT_CHANGE: f64 = 20.0;

/// Checks the calls of one change after the other.
#[derive(Debug)]
pub struct PropagationCheck {
    before: AllowedProviders,
    now: AllowedProviders,
    /// Earlier calls may follow older rules.
    floor: Instant,
    /// Start of the current change.
    since: Instant,
    shown: Option<Instant>,
    /// The end of the call that proved the change visible. An earlier call can still follow the old rules, because
    /// calls finish out of order, and the first calls of the evidence may have avoided a provider by chance.
    confirmed: Option<Instant>,
    /// Evidence so far that the change is visible, and the first call that supports it.
    evidence: f64,
    first: Option<Instant>,
}

impl PropagationCheck {
    /// Starts without a change.
    pub fn new(now: AllowedProviders, since: Instant) -> PropagationCheck {
        PropagationCheck {
            before: now.clone(),
            now,
            floor: since,
            since,
            shown: Some(since),
            confirmed: Some(since),
            evidence: 0.0,
            first: None,
        }
    }

    /// Starts a change at `since`. The change before must be visible.
    pub fn start_change(&mut self, then: AllowedProviders, since: Instant) {
        self.floor = self.confirmed.take().unwrap_or(self.since);
        self.before = std::mem::replace(&mut self.now, then);
        self.since = since;
        self.shown = None;
        self.evidence = 0.0;
        self.first = None;
    }

    /// Whether the change affects any provider.
    pub fn changes_providers(&self) -> bool {
        self.before != self.now
    }

    /// Time from the change to the first call that follows it. `None` while the change may not be
    /// visible.
    pub fn shown_after(&self) -> Option<Duration> {
        self.shown.map(|shown| shown.saturating_duration_since(self.since))
    }

    /// Records a call.
    ///
    /// # Errors
    /// If the call failed, or if no rule of its time allows its provider.
    pub fn record_call(&mut self, call: &CallRecord) -> Result<()> {
        let response = match &call.response {
            Ok(response) => *response,
            Err(error) => bail!("a call failed: {error}"),
        };
        if call.started < self.floor {
            return Ok(());
        }
        let of = |expected: &AllowedProviders| match call.canary {
            true => expected.canary.clone(),
            false => expected.plain.clone(),
        };
        let (before, now) = (of(&self.before), of(&self.now));
        let (was, is) = (allows(&before, response), allows(&now, response));
        let late = self.confirmed.is_some_and(|confirmed| call.started >= confirmed);
        if !is && (!was || late) {
            bail!(
                "a call (gray: {}) reached {response:?}, {:?} after a change from {before:?} to {now:?}, visible after {:?}",
                call.canary,
                call.started.saturating_duration_since(self.since),
                self.shown_after()
            );
        }
        if self.shown.is_none() && call.started >= self.since {
            self.update_evidence(call, &before, &now, was, is);
            self.confirmed = self.shown.map(|_| call.finished);
        }
        Ok(())
    }

    fn update_evidence(&mut self, call: &CallRecord, before: &ProviderPorts, now: &ProviderPorts, was: bool, is: bool) {
        if is && !was {
            self.shown = Some(call.finished);
        } else if !is {
            self.evidence = 0.0;
            self.first = None;
        } else if before != now || !self.changes_providers() {
            let stay = before.intersection(now).count() as f64 / before.len().max(1) as f64;
            self.evidence += match self.changes_providers() {
                // If no provider is excluded, only a new provider shows the change.
                true => -stay.max(f64::MIN_POSITIVE).ln(),
                false => MIN_EVIDENCE / CALLS_WITHOUT_CHANGE,
            };
            let first = *self.first.get_or_insert(call.started);
            if self.evidence >= MIN_EVIDENCE {
                self.shown = Some(first);
            }
        }
    }
}

fn allows(members: &ProviderPorts, response: Option<u16>) -> bool {
    match response {
        Some(port) => members.contains(&port),
        None => members.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn both(ports: &[u16]) -> AllowedProviders {
        let members: ProviderPorts = ports.iter().copied().collect();
        AllowedProviders {
            plain: members.clone(),
            canary: members,
        }
    }

    fn at(start: Instant, millis: u64, response: Option<u16>) -> CallRecord {
        CallRecord {
            started: start + Duration::from_millis(millis),
            finished: start + Duration::from_millis(millis),
            canary: false,
            response: Ok(response),
        }
    }

    #[test]
    fn a_new_provider_makes_a_change_visible_and_excludes_the_old_ones() {
        let start = Instant::now();
        let mut verdict = PropagationCheck::new(both(&[1, 2]), start);
        verdict.record_call(&at(start, 1, Some(1))).unwrap();
        verdict.start_change(both(&[3]), start + Duration::from_millis(10));
        verdict.record_call(&at(start, 12, Some(2))).unwrap();
        assert_eq!(verdict.shown_after(), None);
        verdict.record_call(&at(start, 15, Some(3))).unwrap();
        assert_eq!(verdict.shown_after(), Some(Duration::from_millis(5)));
        verdict.record_call(&at(start, 14, Some(1))).unwrap();
        assert!(verdict.record_call(&at(start, 16, Some(1))).is_err());
    }

    #[test]
    fn a_provider_counts_as_excluded_once_chance_cannot_explain_its_absence() {
        let start = Instant::now();
        let mut verdict = PropagationCheck::new(both(&[1, 2]), start);
        verdict.start_change(both(&[1]), start);
        verdict.record_call(&at(start, 1, Some(1))).unwrap();
        verdict.record_call(&at(start, 2, Some(2))).unwrap();
        for millis in 3..32 {
            verdict.record_call(&at(start, millis, Some(1))).unwrap();
            assert_eq!(verdict.shown_after(), None);
        }
        verdict.record_call(&at(start, 32, Some(1))).unwrap();
        assert_eq!(verdict.shown_after(), Some(Duration::from_millis(3)));
        verdict.record_call(&at(start, 4, Some(2))).unwrap();
        assert!(verdict.record_call(&at(start, 33, Some(2))).is_err());
        assert!(verdict.record_call(&at(start, 33, None)).is_err());
    }

    #[test]
    fn a_failed_call_does_not_count_as_forbidden() {
        let start = Instant::now();
        let mut verdict = PropagationCheck::new(both(&[1]), start);
        verdict.start_change(both(&[]), start);
        verdict.record_call(&at(start, 1, None)).unwrap();
        assert!(verdict.shown_after().is_some());
        let mut call = at(start, 2, None);
        call.response = Err("lost".into());
        assert!(verdict.record_call(&call).is_err());
    }
}
