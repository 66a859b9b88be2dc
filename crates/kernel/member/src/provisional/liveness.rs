//! Decides what happens to the leases in a fork whose clients miss heartbeats. This file reads no clock.
//!
//! ```text
//!  its client has registered here, or has nowhere else to go ─▶ expires
//!  its client may renew at another member ─▶ a suspect ─▶ hidden while enough other instances are known to live
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use orana_core::Timestamp;
use orana_state::{Command, CommandAction, LeaseId, ProviderEntry, ServiceDirectory, State};

use super::overlay::{Observers, Overlay, Subject};

/// A longer gap between runs of the overlay task means that the process was paused and received no heartbeats.
const MAX_AWAKE_GAP: Duration = Duration::from_millis(1500);
/// How long a change is kept if neither the fork nor its base has its subject. The side with quorum may have received
/// that subject during the outage.
const UNKNOWN_SUBJECT_RETENTION: Duration = Duration::from_mins(10);

/// What a review depends on, besides the overlay.
#[derive(Clone, Copy)]
pub(super) struct ReviewContext {
    pub(super) now: Timestamp,
    pub(super) others_may_lead: bool,
}

/// A decision to hide a suspect from lists, or to list it again.
pub(super) struct SuspectOrder {
    lease: LeaseId,
    /// Whether the suspect is hidden from a list that now needs it.
    is_shown_again: bool,
    hidden_from: Vec<ServiceDirectory>,
}

enum LeaseDecision {
    /// Its client has missed heartbeats.
    MissedHeartbeats,
    Expired,
    Suspect,
}

/// The lists of one suspect.
#[derive(Default)]
struct SuspectLists {
    needed: BTreeSet<ServiceDirectory>,
    spare: BTreeSet<ServiceDirectory>,
}

impl Overlay {
    /// Called several times in a second. After a pause of the process, each lease gets its full period.
    pub(super) fn note_awake(&mut self, now: Timestamp) {
        if now - std::mem::replace(&mut self.awake_at, now) > MAX_AWAKE_GAP {
            self.resumed_at = now;
        }
    }

    /// The leases for [`Overlay::review`]. Visits all leases.
    pub(super) fn late_leases(&self, situation: ReviewContext) -> Vec<LeaseId> {
        let leases = self.state.leases().map(|(id, _)| id);
        leases.filter(|id| self.evaluate(*id, situation).is_some()).collect()
    }

    /// Expires these leases or marks them as suspects, unless they were renewed in the meantime.
    pub(super) fn review(&mut self, leases: &[LeaseId], situation: ReviewContext, observers: &Observers) {
        let now = situation.now;
        for &lease in leases {
            match self.evaluate(lease, situation) {
                Some(LeaseDecision::MissedHeartbeats) => self.report_heartbeat_status(lease, true, now, observers),
                Some(LeaseDecision::Suspect) => self.order(CommandAction::Preserve { lease, term: 0 }, now, observers),
                Some(LeaseDecision::Expired) => {
                    self.order(CommandAction::Expire { lease, term: 0 }, now, observers);
                    if self.base.lease(lease).is_some() {
                        self.expired.insert(lease);
                    }
                }
                None => {}
            }
        }
    }

    /// A copy of the fork for [`suspect_orders`], if it has changed since the last one.
    pub(super) fn take_unevaluated(&mut self) -> Option<State> {
        let zxid = self.state.zxid();
        (self.evaluated.replace(zxid) != Some(zxid)).then(|| self.state.clone())
    }

    fn evaluate(&self, lease: LeaseId, situation: ReviewContext) -> Option<LeaseDecision> {
        let period = self.state.lease(lease)?.period();
        let renewed_at = self.renewed_at(lease);
        let silence = situation.now - renewed_at.unwrap_or(self.based_at).max(self.resumed_at);
        if silence < period {
            let heartbeat_status = self.state.heartbeat_status(lease).filter(|_| renewed_at.is_some())?;
            let has_stopped_renewing = !heartbeat_status.has_missed_heartbeats
                && silence >= Duration::from_millis(u64::from(heartbeat_status.after_ms));
            return has_stopped_renewing.then_some(LeaseDecision::MissedHeartbeats);
        }
        if self.state.is_suspect(lease) {
            return None;
        }
        let is_provisional =
            || self.base.lease(lease).is_none() || self.changes.contains_key(&Subject::renewed_by(&self.state, lease));
        if renewed_at.is_some() && is_provisional() {
            return Some(LeaseDecision::Expired);
        }
        if renewed_at.is_some() && !situation.others_may_lead {
            // The client may have been at a leader that has only just failed, so it gets a full period to return.
            return (situation.now - self.maybe_led_at >= period).then_some(LeaseDecision::Expired);
        }
        let is_late = situation.now - self.based_at >= period;
        (is_late && self.state.has_listed_providers(lease)).then_some(LeaseDecision::Suspect)
    }

    /// Applies the decisions, except for leases that were renewed in the meantime.
    pub(super) fn follow_orders(&mut self, orders: &[SuspectOrder], now: Timestamp, observers: &Observers) {
        for order in orders {
            let lease = order.lease;
            if !self.state.is_suspect(lease) {
                continue;
            }
            if order.is_shown_again {
                // Hidden registrations are listed again only when their lease stops being a suspect.
                self.report_heartbeat_status(lease, false, now, observers);
                self.order(CommandAction::Preserve { lease, term: 0 }, now, observers);
            }
            if !order.hidden_from.is_empty() {
                let directories = order.hidden_from.clone();
                self.order(CommandAction::Hide { lease, directories }, now, observers);
            }
        }
    }

    /// Drops the entries whose subjects are no longer in the fork. Visits all entries.
    pub(super) fn forget_ended(&mut self, now: Timestamp) {
        let state = &self.state;
        let base = &self.base;
        self.renewals.retain(|lease, _| state.lease(*lease).is_some());
        let outdated = self.changes.extract_if(.., |subject, change| {
            now - change.entry.at > UNKNOWN_SUBJECT_RETENTION
                && subject.lease_in(state).is_none()
                && subject.lease_in(base).is_none()
        });
        self.change_bytes -= outdated.map(|(_, change)| change.entry.bytes()).sum::<usize>();
    }

    pub(super) fn order(&mut self, action: CommandAction, now: Timestamp, observers: &Observers) {
        self.execute(&Command::of_server(action), now, observers);
    }
}

/// Decides which suspects of a fork leave or enter lists. Visits all services with suspects.
pub(super) fn suspect_orders(fork: &State, min_remaining_percent: usize) -> Vec<SuspectOrder> {
    let mut orders = Vec::new();
    for (lease, lists) in lists_of_suspects(fork, min_remaining_percent) {
        let listed = fork.listed_directories(lease);
        let is_shown_again = !lists.needed.is_subset(&listed);
        let spare = lists.spare.difference(&lists.needed);
        let hidden_from = spare.filter(|directory| is_shown_again || listed.contains(directory));
        let order = SuspectOrder {
            lease,
            is_shown_again,
            hidden_from: hidden_from.cloned().collect(),
        };
        if order.is_shown_again || !order.hidden_from.is_empty() {
            orders.push(order);
        }
    }
    orders
}

fn lists_of_suspects(state: &State, min_remaining_percent: usize) -> BTreeMap<LeaseId, SuspectLists> {
    let directories = state.suspects().flat_map(|lease| state.registered_services(lease));
    let mut lists: BTreeMap<LeaseId, SuspectLists> = BTreeMap::new();
    for directory in directories.collect::<BTreeSet<_>>() {
        let entries = state.provider_entries(&directory);
        let sufficient = services_with_enough_instances(state, &entries, min_remaining_percent);
        for entry in &entries {
            let Some(suspect) = entry.lease.filter(|lease| state.is_suspect(*lease)) else {
                continue;
            };
            let lists = lists.entry(suspect).or_default();
            if sufficient.contains(entry.service.as_str()) {
                lists.spare.insert(directory.clone());
            } else {
                lists.needed.insert(directory.clone());
            }
        }
    }
    lists
}

/// The services in which at least the given percentage of instances is known to be alive.
fn services_with_enough_instances<'e>(
    state: &State,
    entries: &'e [ProviderEntry],
    percent: usize,
) -> BTreeSet<&'e str> {
    let mut services: BTreeMap<&str, BTreeMap<&str, bool>> = BTreeMap::new();
    for entry in entries {
        let lives = entry.lease.is_none_or(|lease| state.suspicion(lease).is_none());
        let instances = services.entry(&entry.service).or_default();
        *instances.entry(&entry.instance).or_default() |= lives;
    }
    services.retain(|_, instances| {
        let living = instances.values().filter(|lives| **lives).count();
        living * 100 >= instances.len() * percent
    });
    services.into_keys().collect()
}
