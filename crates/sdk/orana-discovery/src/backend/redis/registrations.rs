//! Our own registrations at one server, and the decision what a renewal does with each entry. It knows
//! no connection and no clock.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::str;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use super::clock::millis;

/// Number of expiries that are remembered for each entry: the last one at each of several servers, and
/// one whose confirmation may have been lost.
const MAX_EXPIRIES: usize = 8;

/// Limit for the random offset of the expiries of a client.
const MAX_EXPIRY_OFFSET_MS: i64 = 500;

/// Our dynamic URLs at one server, by key and text. Entries that never expire have no owner and are not
/// included. A clone belongs to another server of the same backend and shares the remembered expiries.
#[derive(Clone, Debug, Default)]
pub(super) struct RedisRegistrations {
    /// Milliseconds added to each expiry, so that two registrants of one URL that write at the same moment
    /// can tell their entries apart.
    pub(super) expiry_offset_ms: i64,
    fields_by_key: BTreeMap<Arc<str>, BTreeSet<Arc<str>>>,
    /// The expiries that this process wrote to any server. Two addresses may lead to the same server.
    expiries: Arc<Mutex<WrittenExpiries>>,
}

/// The expiries written to each entry, the newest last.
type WrittenExpiries = HashMap<(Arc<str>, Arc<str>), VecDeque<i64>>;

/// What a renewal does with an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RenewalAction {
    /// Write a new expiry.
    Write,
    /// Another registrant of the same URL has renewed it until after our next renewal.
    Skip,
    /// The entry is missing or had expired. Write it again.
    Restore,
}

/// The result of comparing our registrations with the server.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct RenewalPlan {
    /// Key and field of the entries that have to be written.
    pub(super) entries: Vec<(Arc<str>, Arc<str>)>,
    /// Number of entries that were missing or expired.
    pub(super) missing: usize,
    /// Number of all entries.
    pub(super) total: usize,
}

impl RedisRegistrations {
    /// No registrations, with a random offset.
    pub(super) fn new(session_timeout: Duration) -> RedisRegistrations {
        let max_offset = millis(session_timeout / 8).clamp(1, MAX_EXPIRY_OFFSET_MS);
        RedisRegistrations {
            expiry_offset_ms: fastrand::i64(0..max_offset),
            ..RedisRegistrations::default()
        }
    }

    pub(super) fn clear(&mut self) {
        self.fields_by_key.clear();
        self.expiries.lock().clear();
    }

    pub(super) fn insert(&mut self, key: &Arc<str>, field: &Arc<str>) {
        self.fields_by_key
            .entry(Arc::clone(key))
            .or_default()
            .insert(Arc::clone(field));
    }

    /// Adds a registration whose expiry was written, or may have been.
    pub(super) fn record_expiry(&mut self, key: &Arc<str>, field: &Arc<str>, expiry: i64) {
        self.insert(key, field);
        let mut written = self.expiries.lock();
        let expiries = written.entry((Arc::clone(key), Arc::clone(field))).or_default();
        if expiries.back() != Some(&expiry) {
            expiries.push_back(expiry);
        }
        if expiries.len() > MAX_EXPIRIES {
            expiries.pop_front();
        }
    }

    /// Removes a registration, so that it is no longer renewed.
    pub(super) fn remove(&mut self, key: &Arc<str>, field: &Arc<str>) {
        self.expiries.lock().remove(&(Arc::clone(key), Arc::clone(field)));
        if let Some(fields) = self.fields_by_key.get_mut(key) {
            fields.remove(field);
            if fields.is_empty() {
                self.fields_by_key.remove(key);
            }
        }
    }

    /// The keys with their fields.
    pub(super) fn entries(&self) -> Vec<(Arc<str>, Vec<Arc<str>>)> {
        let keys = self.fields_by_key.iter();
        keys.map(|(key, fields)| (Arc::clone(key), fields.iter().cloned().collect()))
            .collect()
    }

    /// Whether this process wrote the value.
    pub(super) fn is_ours(&self, key: &Arc<str>, field: &Arc<str>, value: &[u8]) -> bool {
        let written = self.expiries.lock();
        let expiries = written.get(&(Arc::clone(key), Arc::clone(field)));
        let value = parse_expiry(value);
        expiries.is_some_and(|expiries| value.is_some_and(|value| expiries.contains(&value)))
    }

    /// Decides about an entry with the value `value` at the server's time `now`; the next renewal is at
    /// `next`.
    pub(super) fn renewal_action(
        &self,
        key: &Arc<str>,
        field: &Arc<str>,
        value: Option<&[u8]>,
        now: i64,
        next: i64,
    ) -> RenewalAction {
        let Some(value) = value else {
            return RenewalAction::Restore;
        };
        match parse_expiry(value) {
            Some(expiry) if expiry < now => RenewalAction::Restore,
            Some(expiry) if expiry > next && !self.is_ours(key, field, value) => RenewalAction::Skip,
            // A value that is not a number has no owner.
            _ => RenewalAction::Write,
        }
    }
}

impl RenewalPlan {
    /// Adds the decision about one entry.
    pub(super) fn add(&mut self, key: &Arc<str>, field: &Arc<str>, action: RenewalAction) {
        self.total += 1;
        self.missing += usize::from(action == RenewalAction::Restore);
        if action != RenewalAction::Skip {
            self.entries.push((Arc::clone(key), Arc::clone(field)));
        }
    }

    /// Whether none of our registrations was left: the server has lost its data, or this client was away
    /// for too long.
    pub(super) fn lost_everything(&self) -> bool {
        self.total > 0 && self.missing == self.total
    }
}

fn parse_expiry(value: &[u8]) -> Option<i64> {
    str::from_utf8(value).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registrations() -> (RedisRegistrations, Arc<str>, Arc<str>) {
        let (key, field) = ("/dubbo/i/providers".into(), "dubbo://h:1/i".into());
        let mut registrations = RedisRegistrations::default();
        registrations.record_expiry(&key, &field, 1000);
        registrations.record_expiry(&key, &field, 2000);
        (registrations, key, field)
    }

    #[test]
    fn an_entry_is_renewed_unless_another_registrant_just_renewed_it() {
        let (registrations, key, field) = registrations();
        let at = |value: Option<&str>| registrations.renewal_action(&key, &field, value.map(str::as_bytes), 1500, 3000);
        assert_eq!(at(Some("2000")), RenewalAction::Write);
        assert_eq!(at(Some("4000")), RenewalAction::Skip);
        // The other registrant's expiry would pass before our next action.
        assert_eq!(at(Some("2999")), RenewalAction::Write);
        assert_eq!(at(Some("soon")), RenewalAction::Write);
        assert_eq!(at(Some("1499")), RenewalAction::Restore);
        assert_eq!(at(None), RenewalAction::Restore);
    }

    #[test]
    fn an_entry_is_ours_if_this_process_wrote_its_value_through_any_server() {
        let (mut registrations, key, field) = registrations();
        assert!(registrations.is_ours(&key, &field, b"2000"));
        // The confirmation of the last write may have been lost.
        assert!(registrations.is_ours(&key, &field, b"1000"));
        assert!(!registrations.is_ours(&key, &field, b"2001"));
        let mut other = registrations.clone();
        other.record_expiry(&key, &field, 2001);
        assert!(registrations.is_ours(&key, &field, b"2001"));
        (0..20).for_each(|expiry| registrations.record_expiry(&key, &field, expiry));
        assert!(!registrations.is_ours(&key, &field, b"2001"));
        registrations.remove(&key, &field);
        assert!(!registrations.is_ours(&key, &field, b"19"));
        assert!(registrations.entries().is_empty());
    }

    #[test]
    fn everything_is_lost_only_if_all_of_some_entries_are_missing() {
        let (key, field): (Arc<str>, Arc<str>) = ("k".into(), "f".into());
        let mut plan = RenewalPlan::default();
        assert!(!plan.lost_everything());
        plan.add(&key, &field, RenewalAction::Restore);
        assert!(plan.lost_everything());
        plan.add(&key, &field, RenewalAction::Skip);
        assert!(!plan.lost_everything());
        assert_eq!(plan.entries.len(), 1);
    }
}
