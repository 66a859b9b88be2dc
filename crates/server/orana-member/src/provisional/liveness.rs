//! Decides what becomes of the leases in a fork whose clients are not heard. This file reads no clock.
//!
//! ```text
//!  its client has registered here, or has nowhere else to go ─▶ expires
//!  its client may renew at another member ─▶ a suspect ─▶ hidden while enough other instances are known to live
//! ```

use std::collections::{BTreeMap, BTreeSet};

use orana_state::{Command, CommandAction, LeaseId, ProviderEntry, ServiceDirectory, State};

use super::overlay::{Observers, Overlay, Subject, is_ending};

/// After a longer time without a review, the process was paused and could not hear its clients.
const MAX_REVIEW_GAP_MS: i64 = 5000;
/// The time for which the end of something is kept that the replicated state does not have. The majority may have
/// got it during the outage, and its lease has ended there by then.
const UNKNOWN_ENDING_MS: i64 = 600_000;

/// What a review depends on, besides the overlay.
#[derive(Clone, Copy)]
pub(super) struct ReviewSituation {
    /// Milliseconds since 1970.
    pub(super) now: i64,
    pub(super) others_may_lead: bool,
    pub(super) min_remaining_percent: usize,
}

enum LeaseVerdict {
    /// Its client has missed its beats.
    Silent,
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
    pub(super) fn review(&mut self, situation: ReviewSituation, observers: &Observers) {
        let now = situation.now;
        if now - std::mem::replace(&mut self.reviewed_at, now) > MAX_REVIEW_GAP_MS {
            self.resumed_at = now;
        }
        let leases = self.state.leases();
        let verdicts = leases.filter_map(|(id, lease)| Some((id, self.judge(id, lease.period_ms, situation)?)));
        for (lease, verdict) in verdicts.collect::<Vec<_>>() {
            match verdict {
                LeaseVerdict::Silent => self.report_silence(lease, true, now, observers),
                LeaseVerdict::Suspect => self.order(CommandAction::HoldBack { lease, term: 0 }, now, observers),
                LeaseVerdict::Expired => {
                    self.order(CommandAction::Expire { lease, term: 0 }, now, observers);
                    if self.base.lease(lease).is_some() {
                        self.lapsed.insert(lease);
                    }
                }
            }
        }
        if self.judged != Some(self.state.zxid()) {
            self.hide_spare_suspects(situation, observers);
            self.forget_ended(now);
            self.judged = Some(self.state.zxid());
        }
    }

    fn judge(&self, lease: LeaseId, period_ms: u32, situation: ReviewSituation) -> Option<LeaseVerdict> {
        let renewed_at = self.renewed_at(lease);
        let quiet_ms = situation.now - renewed_at.unwrap_or(self.based_at).max(self.resumed_at);
        let period_ms = i64::from(period_ms);
        if quiet_ms < period_ms {
            let silence = self.state.silence(lease).filter(|_| renewed_at.is_some())?;
            let has_fallen_silent = !silence.is_silent && quiet_ms >= i64::from(silence.after_ms);
            return has_fallen_silent.then_some(LeaseVerdict::Silent);
        }
        if self.state.is_suspect(lease) {
            return None;
        }
        let is_provisional =
            || self.base.lease(lease).is_none() || self.changes.contains_key(&Subject::renewed_by(&self.state, lease));
        if renewed_at.is_some() && (!situation.others_may_lead || is_provisional()) {
            return Some(LeaseVerdict::Expired);
        }
        let is_overdue = situation.now - self.based_at >= period_ms;
        (is_overdue && self.state.has_listed_providers(lease)).then_some(LeaseVerdict::Suspect)
    }

    fn hide_spare_suspects(&mut self, situation: ReviewSituation, observers: &Observers) {
        let now = situation.now;
        for (lease, lists) in lists_of_suspects(&self.state, situation.min_remaining_percent) {
            if !lists.needed.is_subset(&self.state.listed_directories(lease)) {
                // Only the end of a suspicion shows hidden registrations.
                self.report_silence(lease, false, now, observers);
                self.order(CommandAction::HoldBack { lease, term: 0 }, now, observers);
            }
            let mut directories = self.state.listed_directories(lease);
            directories.retain(|directory| lists.spare.contains(directory) && !lists.needed.contains(directory));
            if !directories.is_empty() {
                let directories = Vec::from_iter(directories);
                self.order(CommandAction::Hide { lease, directories }, now, observers);
            }
        }
    }

    /// Drops the entries of what the fork does not have any more.
    fn forget_ended(&mut self, now: i64) {
        let state = &self.state;
        let base = &self.base;
        self.renewals.retain(|lease, _| state.lease(*lease).is_some());
        let outdated = self.changes.extract_if(.., |subject, change| {
            if is_ending(&change.entry.command.action) {
                now - change.entry.at > UNKNOWN_ENDING_MS && subject.lease_in(base).is_none()
            } else {
                subject.lease_in(state).is_none()
            }
        });
        self.change_bytes -= outdated.map(|(_, change)| change.entry.bytes()).sum::<usize>();
    }

    fn order(&mut self, action: CommandAction, now: i64, observers: &Observers) {
        self.execute(&Command::of_server(action), now, observers);
    }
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

/// The services of which at least this percentage of the instances is known to live.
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
