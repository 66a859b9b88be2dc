//! The fork of a member without quorum, together with the changes and renewals that the member has received since. This
//! file reads no clock.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orana_core::Timestamp;
use orana_state::{
    ClientInstance, Command, CommandAction, CommandEffect, CommandOutcome, InstanceObserver, LeaseId, RegistrationKey,
    RegistrationOwner, State, Zxid,
};
use serde::{Deserialize, Serialize};

use super::recent_actions::RecentActions;

/// The memory of a change besides the names and the record in its command.
const CHANGE_BYTES: usize = 400;

pub(super) type Observers = [Arc<dyn InstanceObserver>];

/// The target of a command for a leased instance. The overlay keeps the latest change to each subject.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) enum Subject {
    Lease(LeaseId),
    Registration(RegistrationKey),
    /// All registrations that a client has made for one instance, whichever member knows them.
    Instance(ClientInstance),
}

/// The last command of a client for one subject.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Change {
    pub(super) at: Timestamp,
    pub(super) command: Command,
}

/// An entry with its sequence number, in the order of arrival at this member.
#[derive(Clone, Copy)]
pub(super) struct Numbered<T> {
    pub(super) number: u64,
    pub(super) entry: T,
}

pub(super) struct Overlay {
    /// The fork, which readers see instead of the replicated state.
    pub(super) state: State,
    /// The replicated state from which it was forked.
    pub(super) base: State,
    /// Changes are kept after their leases expire here, because the client may renew them on the side with quorum.
    pub(super) changes: BTreeMap<Subject, Numbered<Change>>,
    /// When each lease in the fork was last renewed at a member of this minority.
    pub(super) renewals: BTreeMap<LeaseId, Numbered<Timestamp>>,
    /// The shared leases that a merge would grant again. This member keeps their deadlines and connections.
    pub(super) retained: BTreeSet<LeaseId>,
    /// The leases in `retained` whose deadlines have not been marked as retained yet.
    pub(super) newly_retained: Vec<LeaseId>,
    /// The leases of `base` that have expired in the fork.
    pub(super) expired: BTreeSet<LeaseId>,
    /// Uniquely identifies this overlay.
    pub(super) id: Zxid,
    pub(super) last_number: u64,
    pub(super) change_bytes: usize,
    pub(super) began_at: Timestamp,
    /// When `base` was current.
    pub(super) based_at: Timestamp,
    /// When this process was last seen to run.
    pub(super) awake_at: Timestamp,
    /// The end of the last pause of this process.
    pub(super) resumed_at: Timestamp,
    /// The last time that clients may have renewed at a leader, which does not report renewals to this overlay.
    pub(super) maybe_led_at: Timestamp,
    /// The fork's zxid when its suspects were last evaluated.
    pub(super) evaluated: Option<Zxid>,
}

impl Subject {
    /// `None` unless the command concerns a registration or its lease.
    pub(super) fn of(action: &CommandAction) -> Option<Subject> {
        match action {
            CommandAction::GrantWithId { lease, .. } | CommandAction::Revoke(lease) => Some(Subject::Lease(*lease)),
            CommandAction::Register(registration) => Subject::of_key(&registration.key),
            CommandAction::Deregister { key, .. } => Subject::of_key(key),
            CommandAction::NoteDeregistration(instance) => Some(Subject::Instance((**instance).clone())),
            _ => None,
        }
    }

    fn of_key(key: &RegistrationKey) -> Option<Subject> {
        (!key.protocol.is_copy()).then(|| Subject::Registration(key.clone()))
    }

    /// The subject that a renewal of this lease refers to. The lease of a single registration cannot be its own
    /// subject, because its ID differs in each fork.
    pub(super) fn renewed_by(state: &State, lease: LeaseId) -> Subject {
        let is_own = state.sole_registration(lease).is_some_and(|sole| sole.client.is_none());
        let key = is_own.then(|| state.registration_keys(lease).pop()).flatten();
        key.map_or(Subject::Lease(lease), Subject::Registration)
    }

    /// When the subject last changed in `state`, if it is a registration there.
    pub(super) fn stored_at(&self, state: &State) -> Option<Timestamp> {
        match self {
            Subject::Lease(_) | Subject::Instance(_) => None,
            Subject::Registration(key) => state.registration(key).map(|stored| stored.changed_at),
        }
    }

    /// An estimate of its memory.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Subject::Lease(_) => size_of::<Subject>(),
            Subject::Instance(instance) => size_of::<Subject>() + instance.name_bytes(),
            Subject::Registration(key) => {
                size_of::<Subject>() + key.namespace.len() + key.directory.len() + key.name.len()
            }
        }
    }

    /// Its lease in a state, if it exists there.
    pub(super) fn lease_in(&self, state: &State) -> Option<LeaseId> {
        match self {
            Subject::Lease(lease) => state.lease(*lease).map(|_| *lease),
            Subject::Registration(key) => state.registration(key)?.lease,
            Subject::Instance(_) => None,
        }
    }
}

/// Whether a command removes its subject.
pub(super) fn is_ending(action: &CommandAction) -> bool {
    matches!(
        action,
        CommandAction::Revoke(_) | CommandAction::Deregister { .. } | CommandAction::NoteDeregistration(_)
    )
}

/// Whether a lease owns only registrations, unlike a ZooKeeper session with its znodes.
pub(super) fn owns_only_registrations(state: &State, lease: LeaseId) -> bool {
    state.owned_paths(lease).next().is_none()
}

impl Change {
    /// Whether this change still reflects what the client wants, judging by `state`.
    pub(super) fn is_in_effect(&self, subject: &Subject, state: &State) -> bool {
        is_ending(&self.command.action) || subject.lease_in(state).is_some()
    }

    pub(super) fn bytes(&self) -> usize {
        let of_subject = Subject::of(&self.command.action).map_or(0, |subject| subject.bytes());
        CHANGE_BYTES + of_subject + self.command.data_len()
    }
}

impl Overlay {
    /// `id` is a [`State::new_fork_zxid`].
    pub(super) fn new(base: State, id: Zxid, now: Timestamp) -> Overlay {
        Overlay {
            state: base.fork(id),
            base,
            changes: BTreeMap::new(),
            renewals: BTreeMap::new(),
            retained: BTreeSet::new(),
            newly_retained: Vec::new(),
            expired: BTreeSet::new(),
            id,
            last_number: 0,
            change_bytes: 0,
            began_at: now,
            based_at: now,
            awake_at: now,
            resumed_at: now,
            maybe_led_at: Timestamp::UNIX_EPOCH,
            evaluated: None,
        }
    }

    /// The estimated memory use, which counts toward the state's size limit.
    pub(super) fn memory_bytes(&self) -> u64 {
        self.state.memory_bytes() + self.change_bytes as u64
    }

    /// Whether the command concerns only leased instances.
    pub(super) fn accepts(&self, action: &CommandAction) -> bool {
        let is_persistent = |key| {
            self.state
                .registration(key)
                .is_some_and(|stored| stored.lease.is_none())
        };
        let is_leased = match action {
            CommandAction::Register(new) => new.owner != RegistrationOwner::Persistent && !is_persistent(&new.key),
            CommandAction::Deregister { key, .. } => !is_persistent(key),
            CommandAction::Revoke(lease) => owns_only_registrations(&self.state, *lease),
            _ => true,
        };
        is_leased && Subject::of(action).is_some()
    }

    /// Applies the command of a client of this member, which [`Overlay::accepts`]. It may have waited for a quorum
    /// since its [`Command::received_at`].
    pub(super) fn write(&mut self, command: &Command, now: Timestamp, observers: &Observers) -> CommandOutcome {
        let last_contact_at = command.received_at.unwrap_or(now);
        let previous = Subject::of(&command.action).and_then(|subject| self.changed_at(&subject));
        if previous.is_some_and(|previous| last_contact_at < previous && previous < now) {
            // A later command of the client has overtaken this one, and has replaced its effect.
            return self.state.clone().apply_command(command, &mut Vec::new());
        }
        let change = Change {
            // The clock of the member that received the previous command may be ahead.
            at: previous.map_or(last_contact_at, |previous| {
                last_contact_at.max(previous + Duration::from_millis(1))
            }),
            command: command.clone(),
        };
        self.apply(change, observers)
    }

    /// Applies another member's change, unless this member's overlay or log has a later change to the same subject. The
    /// other member may have lost quorum much earlier.
    pub(super) fn receive(&mut self, change: Change, actions: &RecentActions, observers: &Observers) {
        let Some(subject) = Subject::of(&change.command.action) else {
            return;
        };
        let is_known = self.changes.get(&subject).is_some_and(|Numbered { entry: known, .. }| {
            known.at > change.at || (known.at == change.at && known.is_in_effect(&subject, &self.state))
        });
        let logged_at = actions.last(&subject).map(|last| last.at);
        let is_outdated = logged_at.or_else(|| subject.stored_at(&self.base)) > Some(change.at);
        if !is_known && !is_outdated && self.accepts(&change.command.action) {
            self.apply(change, observers);
        }
    }

    /// Returns false if the fork has no such lease.
    pub(super) fn renew(&mut self, lease: LeaseId, at: Timestamp, observers: &Observers) -> bool {
        if self.state.lease(lease).is_none() {
            return false;
        }
        if !self.retained.contains(&lease) && self.can_grant_again(lease) {
            self.retained.insert(lease);
            self.newly_retained.push(lease);
        }
        if self.renewed_at(lease) >= Some(at) {
            return true;
        }
        let renewal = self.number(at);
        self.renewals.insert(lease, renewal);
        let has_missed_heartbeats = self
            .state
            .heartbeat_status(lease)
            .is_some_and(|heartbeat_status| heartbeat_status.has_missed_heartbeats);
        if has_missed_heartbeats || self.state.suspicion(lease).is_some() {
            self.report_heartbeat_status(lease, false, at, observers);
        }
        true
    }

    pub(super) fn changed_at(&self, subject: &Subject) -> Option<Timestamp> {
        self.changes.get(subject).map(|change| change.entry.at)
    }

    pub(super) fn renewed_at(&self, lease: LeaseId) -> Option<Timestamp> {
        self.renewals.get(&lease).map(|renewal| renewal.entry)
    }

    /// Whether the client knows the lease's ID and registers instances with it. This excludes ZooKeeper sessions, so an
    /// expired session is never granted again.
    pub(super) fn is_shared(&self, lease: LeaseId) -> bool {
        if crate::simulation::has_bug(crate::simulation::Bug::RevivedSession) && lease.0 < Zxid::ORIGIN.0 {
            return true;
        }
        let is_used = || {
            let keys = self.state.registration_keys(lease);
            keys.iter()
                .any(|key| key.client == Some(lease) && !key.protocol.is_copy())
        };
        self.changes.contains_key(&Subject::Lease(lease)) || is_used()
    }

    /// Only a lease with a random ID can be granted again. The client of any other lease gets a new lease after its
    /// next renewal.
    fn can_grant_again(&self, lease: LeaseId) -> bool {
        lease.0 < Zxid::ORIGIN.0 && owns_only_registrations(&self.state, lease) && self.is_shared(lease)
    }

    /// Removes those of [`Overlay::retained`] that have ended.
    pub(super) fn take_ended_retained(&mut self) -> Vec<LeaseId> {
        let ended = self.retained.extract_if(.., |lease| self.state.lease(*lease).is_none());
        ended.collect()
    }

    pub(super) fn report_heartbeat_status(
        &mut self,
        lease: LeaseId,
        has_missed_heartbeats: bool,
        now: Timestamp,
        observers: &Observers,
    ) {
        let action = CommandAction::ReportHeartbeatStatus {
            lease,
            has_missed_heartbeats,
            term: 0,
        };
        self.execute(&Command::of_server(action), now, observers);
    }

    /// Applies a command to the fork. The leader of a fork has the term 0.
    pub(super) fn execute(&mut self, command: &Command, at: Timestamp, observers: &Observers) -> CommandOutcome {
        self.state.start_entry(0, at);
        self.state.apply_observed(command, &mut Vec::new(), observers)
    }

    fn apply(&mut self, change: Change, observers: &Observers) -> CommandOutcome {
        let outcome = self.execute(&change.command, change.at, observers);
        // The side with quorum may have what the client has removed, even if the fork does not.
        let is_kept = outcome.result.is_ok() || is_ending(&change.command.action);
        let at = change.at;
        if is_kept && let Some(subject) = Subject::of(&change.command.action) {
            self.change_bytes += change.bytes();
            let change = self.number(change);
            if let Some(replaced) = self.changes.insert(subject, change) {
                self.change_bytes -= replaced.entry.bytes();
            }
        }
        if let Ok(CommandEffect::Granted(lease) | CommandEffect::Registered { lease: Some(lease), .. }) = outcome.result
        {
            self.renew(lease, at, observers);
        }
        outcome
    }

    fn number<T>(&mut self, entry: T) -> Numbered<T> {
        self.last_number += 1;
        Numbered {
            number: self.last_number,
            entry,
        }
    }
}
