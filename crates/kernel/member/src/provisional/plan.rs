//! Decides which commands make the replicated state reflect what the clients of a fork have requested. This file reads
//! no clock.

use std::collections::{BTreeMap, BTreeSet};

use orana_core::Timestamp;
use orana_state::{
    ClientInstance, Command, CommandAction, LeaseId, Registration, RegistrationKey, RegistrationOwner, State, Zxid,
};

use super::overlay::{Change, Numbered, Overlay, Subject, is_ending, owns_only_registrations};
use super::recent_actions::{ClientAction, RecentActions};

/// What the replicated state lacks for one subject.
#[derive(Clone, Debug)]
pub(super) struct MergeStep {
    pub(super) subject: Subject,
    pub(super) kind: StepKind,
    /// When the client sent the request.
    at: Timestamp,
    /// When the replicated state has last changed the subject, if it has it.
    stored_at: Option<Timestamp>,
    /// The last command of the log that the fork contains.
    base: Zxid,
    command: Command,
    /// Set if the step creates a registration whose client may have moved to the side with quorum.
    pub(super) last_contact: Option<LastContact>,
}

/// When this minority has last heard from the client of an instance.
#[derive(Clone, Debug)]
pub(super) struct LastContact {
    /// A [`Subject::Instance`].
    pub(super) instance: Subject,
    at: Timestamp,
    /// When the replicated state has last received the same instance from another connection of the client.
    replaced_at: Option<Timestamp>,
    /// The last deregistration that the fork already reflects. It can concern another Dubbo group at the same address.
    known_deregistration: Option<Timestamp>,
}

impl LastContact {
    /// Whether the client has since registered the instance again on the side with quorum, or has deregistered it
    /// there. The registration that it left behind here would outlast its deregistration.
    pub(super) fn is_outdated(&self, deregistration: Option<ClientAction>) -> bool {
        self.replaced_at.max(deregistration.map(|action| action.at)) > Some(self.at)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum StepKind {
    /// The shared lease is new, or the side with quorum has expired it. Holds the times of its provisional
    /// registrations.
    Grant(Vec<Timestamp>),
    /// The registration is new, or the side with quorum has expired it.
    Create,
    /// The client has changed the registration.
    Update,
    /// The client has repeated the registration. The log must record when, or an earlier deregistration at a third
    /// member would win.
    Repeat,
    /// The client has removed the subject.
    End,
}

impl MergeStep {
    /// Whether the client has done something else on the side with quorum since. `last` is its last action there.
    ///
    /// If the log has a newer registration that the fork missed, the fork's outdated one is not written even after the
    /// newer one expires. The client notices the expiry and registers its current data.
    pub(super) fn is_superseded(&self, last: Option<ClientAction>) -> bool {
        let Some(last) = last else {
            return self.stored_at > Some(self.at);
        };
        let is_missed = last.zxid > self.base;
        match &self.kind {
            StepKind::Grant(times) => last.is_ending || (is_missed && !times.contains(&last.at)),
            StepKind::Create if !last.is_ending => is_missed && last.at > self.at,
            // With equal times, an older command that had waited for a quorum has overwritten this one.
            StepKind::Update => last.at > self.at,
            StepKind::Create | StepKind::Repeat | StepKind::End => last.at >= self.at,
        }
    }

    /// The lease of the connection whose registration this step creates, if its client has since left that connection.
    pub(super) fn abandoned_lease(&self, actions: &RecentActions) -> Option<LeaseId> {
        let Subject::Registration(key) = &self.subject else {
            return None;
        };
        let contact = self.last_contact.as_ref()?;
        let deregistration = actions.last(&contact.instance);
        let unseen = deregistration.filter(|action| Some(action.at) > contact.known_deregistration);
        key.client.filter(|_| contact.is_outdated(unseen))
    }

    /// The command, stamped with the time of the client's request.
    pub(super) fn timed_command(&self) -> Command {
        self.command.clone().received(self.at)
    }
}

impl Overlay {
    /// The steps in the order in which they must be applied, without those that `actions` supersede.
    pub(super) fn plan(&self, replicated: &State, actions: &RecentActions, now: Timestamp) -> Vec<MergeStep> {
        let is_current = |step: &MergeStep| !step.is_superseded(actions.last(&step.subject));
        let mut steps = Vec::new();
        for lease in self.living_leases(now) {
            let mut of_lease = self.plan_lease(lease, replicated);
            let is_grant_superseded = |step: &MergeStep| matches!(step.kind, StepKind::Grant(_)) && !is_current(step);
            if !of_lease.first().is_some_and(is_grant_superseded) {
                steps.append(&mut of_lease);
            }
        }
        let mut endings = Vec::new();
        for (subject, Numbered { entry: change, .. }) in &self.changes {
            let step = |kind| self.step_of_change(kind, subject, change, replicated);
            if is_ending(&change.command.action) {
                endings.push(step(StepKind::End));
                if let Subject::Instance(instance) = subject {
                    endings.extend(self.plan_unseen_endings(instance, change.at, replicated, now));
                }
            } else if let Some(kind) = self.kind_of_change(&change.command.action, replicated, now) {
                steps.push(step(kind));
            }
        }
        // A client that has moved has a registration for each connection, and the log should have its current one last.
        steps.sort_by_key(|step| (!matches!(step.kind, StepKind::Grant(_)), step.at));
        // This comes after the registrations, so that ending a lease does not remove what its client has replaced.
        steps.append(&mut endings);
        steps.retain(is_current);
        steps
    }

    /// The endings of connections that [`Overlay::plan`] omits only because a snapshot does not say when a client sent
    /// its request. Another member may know.
    pub(super) fn undecided_endings(
        &self,
        replicated: &State,
        actions: &RecentActions,
        now: Timestamp,
    ) -> Vec<MergeStep> {
        let mut steps = Vec::new();
        for (subject, change) in &self.changes {
            if let Subject::Instance(instance) = subject {
                steps.extend(self.plan_unseen_endings(instance, change.entry.at, replicated, now));
            }
        }
        steps.retain(|step| {
            matches!(step.subject, Subject::Lease(_))
                && actions.last(&step.subject).is_none()
                && step.is_superseded(None)
        });
        steps
    }

    /// The leases for which [`Overlay::is_living`] is true.
    pub(super) fn living_leases(&self, now: Timestamp) -> impl Iterator<Item = LeaseId> + '_ {
        let leases = self.renewals.keys().copied();
        leases.filter(move |lease| self.is_living(*lease, now))
    }

    /// Whether a lease in the fork was renewed in this minority within its period.
    pub(super) fn is_living(&self, id: LeaseId, now: Timestamp) -> bool {
        let (Some(lease), Some(renewed_at)) = (self.state.lease(id), self.renewed_at(id)) else {
            return false;
        };
        now < renewed_at.max(self.resumed_at) + lease.period()
    }

    /// The IDs that the live leases have in `replicated`, except for leases with missed heartbeats.
    pub(super) fn healthy_leases_in(&self, replicated: &State, now: Timestamp) -> Vec<LeaseId> {
        let has_missed_heartbeats = |lease| {
            self.state
                .heartbeat_status(lease)
                .is_some_and(|heartbeat_status| heartbeat_status.has_missed_heartbeats)
        };
        let healthy = self.living_leases(now).filter(|lease| !has_missed_heartbeats(*lease));
        let stored = healthy.filter_map(|lease| Subject::renewed_by(&self.state, lease).lease_in(replicated));
        stored.collect()
    }

    /// The leases of the replicated state whose instances have left the lists of the fork for lack of renewals.
    pub(super) fn unresponsive_leases(&self, replicated: &State) -> Vec<LeaseId> {
        let hidden = self
            .state
            .suspects()
            .filter(|lease| !self.state.has_listed_providers(*lease));
        let mut silent: BTreeSet<LeaseId> = hidden.chain(self.expired.iter().copied()).collect();
        // A command from the first moment of the outage can be in the log, too.
        for (subject, change) in &self.changes {
            if !is_ending(&change.entry.command.action) && subject.lease_in(&self.state).is_none() {
                let stored = subject.lease_in(replicated);
                silent.extend(stored.filter(|lease| self.state.lease(*lease).is_none()));
            }
        }
        Vec::from_iter(silent)
    }

    /// Replaces the fork by one of a newer state, with the same provisional changes.
    pub(super) fn rebase(&mut self, base: State, actions: &RecentActions, now: Timestamp) {
        let steps = self.plan(&base, actions, now);
        // A later merge must not take an outdated change for the record that the new fork shows.
        let outdated = self.changes.extract_if(.., |subject, change| {
            actions
                .last(subject)
                .is_some_and(|last| !last.is_ending && last.at > change.entry.at)
        });
        self.change_bytes -= outdated.map(|(_, change)| change.entry.bytes()).sum::<usize>();
        let renewals: Vec<(Subject, Numbered<Timestamp>)> = (self.renewals.iter())
            .filter(|(lease, _)| self.state.lease(**lease).is_some())
            .map(|(lease, renewal)| (Subject::renewed_by(&self.state, *lease), *renewal))
            .collect();
        // A removed instance stays removed, unless its client has since registered on the side with quorum.
        let is_unchanged = |lease: &LeaseId| {
            let last = actions.last(&Subject::renewed_by(&base, *lease));
            base.lease(*lease).is_some() && last.is_none_or(|last| last.zxid <= self.base.zxid())
        };
        self.expired.retain(is_unchanged);
        let suspects = self.state.suspects().filter(is_unchanged);
        let suspects: Vec<_> = suspects.map(|id| (id, self.state.listed_directories(id))).collect();
        let mut fork = base.fork(self.state.zxid());
        fork.set_suspects_may_live(self.state.suspects_may_live());
        fork.start_entry(0, self.state.at());
        self.state = fork;
        self.base = base;
        self.based_at = now;
        self.evaluated = None;
        for step in steps {
            self.execute(&step.command, now, &[]);
        }
        let renewals = renewals.into_iter();
        let renewals = renewals.filter_map(|(subject, renewal)| Some((subject.lease_in(&self.state)?, renewal)));
        self.renewals = BTreeMap::from_iter(renewals);
        self.expired.retain(|lease| !self.renewals.contains_key(lease));
        for lease in self.expired.clone() {
            self.order(CommandAction::Expire { lease, term: 0 }, now, &[]);
        }
        for (lease, listed) in suspects {
            let directories = self
                .state
                .listed_directories(lease)
                .difference(&listed)
                .cloned()
                .collect();
            self.order(CommandAction::Preserve { lease, term: 0 }, now, &[]);
            self.order(CommandAction::Hide { lease, directories }, now, &[]);
        }
        // The side with quorum gets no heartbeats from these clients, and may have made them suspects.
        for lease in self.living_leases(now).collect::<Vec<_>>() {
            self.report_heartbeat_status(lease, false, now, &[]);
        }
    }

    /// Creates a living lease and those of its registrations that `replicated` lacks.
    fn plan_lease(&self, id: LeaseId, replicated: &State) -> Vec<MergeStep> {
        let mut steps = Vec::new();
        let Some(lease) = self.state.lease(id) else {
            return steps;
        };
        let keys = self.state.registration_keys(id);
        let period_ms = lease.period_ms;
        let secret = lease.secret;
        let owner = match self.state.heartbeat_status(id) {
            _ if self.is_shared(id) => RegistrationOwner::Lease(id),
            Some(heartbeat_status) => RegistrationOwner::HeartbeatLease {
                unhealthy_after_ms: heartbeat_status.after_ms,
                period_ms,
                secret,
            },
            None => RegistrationOwner::OwnLease { period_ms, secret },
        };
        if owner == RegistrationOwner::Lease(id) && replicated.lease(id).is_none() {
            if !self.retained.contains(&id) {
                return steps;
            }
            let grant = CommandAction::GrantWithId {
                lease: id,
                period_ms,
                secret,
                client: self.state.lease(id).and_then(|lease| lease.client),
            };
            let change = Change {
                at: self.began_at,
                command: Command::of_server_for(self.state.lease_account(id), grant),
            };
            let subjects = keys.iter().cloned().map(Subject::Registration);
            let times = subjects.filter_map(|subject| self.changed_at(&subject)).collect();
            steps.push(self.step_of_change(StepKind::Grant(times), &Subject::Lease(id), &change, replicated));
        }
        for key in keys {
            if !key.protocol.is_copy() && replicated.registration(&key).is_none() {
                steps.extend(self.plan_creation(key, &owner, replicated));
            }
        }
        steps
    }

    /// Ends the registrations that a client made elsewhere before it moved here and deregistered the instance.
    ///
    /// [`MergeStep::is_superseded`] protects later registrations. The time in the state cannot decide that alone,
    /// because another minority may have merged an old registration a moment ago.
    fn plan_unseen_endings(
        &self,
        instance: &ClientInstance,
        at: Timestamp,
        replicated: &State,
        now: Timestamp,
    ) -> Vec<MergeStep> {
        let mut keys = replicated.registrations_of(instance);
        keys.retain(|key| {
            let subject = Subject::Registration(key.clone());
            !self.changes.contains_key(&subject) && key.client.is_none_or(|lease| !self.is_living(lease, now))
        });
        let plan = |key: RegistrationKey| {
            let stored_at = replicated.registration(&key).map(|stored| stored.changed_at);
            // If a connection is alive after all, only the loss of its lease makes its client register again.
            let (subject, action) = match key.client {
                Some(lease) => (Subject::Lease(lease), CommandAction::Revoke(lease)),
                None => (
                    Subject::Registration(key.clone()),
                    CommandAction::Deregister { key, ends_lease: true },
                ),
            };
            let command = Command::of_server(action);
            MergeStep {
                stored_at,
                ..self.step_of_change(StepKind::End, &subject, &Change { at, command }, replicated)
            }
        };
        keys.into_iter().map(plan).collect()
    }

    fn last_contact(&self, subject: &Subject, changed_at: Timestamp, replicated: &State) -> Option<LastContact> {
        let Subject::Registration(key) = subject else {
            return None;
        };
        let instance = self.state.client_instance(key)?;
        let mut others = replicated.registrations_like(key);
        others.retain(|other| {
            let other_key = RegistrationKey {
                client: other.client,
                ..key.clone()
            };
            replicated.client_instance(&other_key).as_ref() == Some(&instance)
        });
        let renewed_at = self.renewed_at(subject.lease_in(&self.state)?);
        let instance = Subject::Instance(instance);
        Some(LastContact {
            known_deregistration: self.changed_at(&instance),
            instance,
            at: renewed_at.map_or(changed_at, |renewed_at| renewed_at.max(changed_at)),
            replaced_at: others.iter().map(|other| other.changed_at).max(),
        })
    }

    fn plan_creation(&self, key: RegistrationKey, owner: &RegistrationOwner, replicated: &State) -> Option<MergeStep> {
        let subject = Subject::Registration(key.clone());
        let change = self.changes.get(&subject).map(|change| &change.entry);
        if let Some(change) = change.filter(|change| !is_ending(&change.command.action)) {
            return Some(self.step_of_change(StepKind::Create, &subject, change, replicated));
        }
        let own = self.state.registration(&key)?;
        let registration = Registration {
            key,
            kind: own.kind,
            record: own.record.to_vec(),
            owner: owner.clone(),
        };
        // A rebase may have written the registration again, long after its client's last heartbeat.
        let renewed_at = own.lease.and_then(|lease| self.renewed_at(lease));
        // The account was credited when the side with quorum expired the lease, so it has to pay again.
        let account = self.state.account_of_leases(own.lease);
        let change = Change {
            at: renewed_at.map_or(own.changed_at, |renewed_at| renewed_at.min(own.changed_at)),
            command: Command::of_server_for(account, CommandAction::Register(registration)),
        };
        Some(self.step_of_change(StepKind::Create, &subject, &change, replicated))
    }

    /// What a provisional registration needs besides [`Overlay::plan_lease`]. Its client may have moved to the side
    /// with quorum, and renew the lease there.
    fn kind_of_change(&self, action: &CommandAction, replicated: &State, now: Timestamp) -> Option<StepKind> {
        let CommandAction::Register(Registration { key, kind, record, .. }) = action else {
            return None;
        };
        if let Some(stored) = replicated.registration(key) {
            let is_same = stored.kind == *kind && stored.record == record;
            return stored
                .lease
                .map(|_| if is_same { StepKind::Repeat } else { StepKind::Update });
        }
        let lease = key.client?;
        (replicated.lease(lease).is_some() && !self.is_living(lease, now)).then_some(StepKind::Create)
    }

    fn step_of_change(&self, kind: StepKind, subject: &Subject, change: &Change, replicated: &State) -> MergeStep {
        let is_creation = kind == StepKind::Create;
        MergeStep {
            last_contact: is_creation
                .then(|| self.last_contact(subject, change.at, replicated))
                .flatten(),
            subject: subject.clone(),
            kind,
            at: change.at,
            stored_at: subject.stored_at(replicated),
            base: self.base.zxid(),
            command: change.command.clone(),
        }
    }
}

/// The command that removes a subject again, if one of the client's earlier commands reached the log after the removal.
pub(super) fn repeated_ending(subject: &Subject, replicated: &State, last: Option<ClientAction>) -> Option<Command> {
    let ending = last.filter(|last| last.is_ending)?;
    subject.lease_in(replicated)?;
    let action = match subject {
        Subject::Lease(lease) => CommandAction::Revoke(*lease),
        Subject::Registration(key) => CommandAction::Deregister {
            key: key.clone(),
            ends_lease: key.client.is_none(),
        },
        Subject::Instance(_) => return None,
    };
    Some(Command::of_server(action).received(ending.at))
}

/// The commands that keep the instances of an unrenewed lease out of the lists. A new leader gives each lease its full
/// period. A ZooKeeper session keeps that time, because its client cannot simply register again.
pub(super) fn retirement(lease: LeaseId, replicated: &State) -> Vec<Command> {
    if !replicated.has_listed_providers(lease) {
        return Vec::new();
    }
    if owns_only_registrations(replicated, lease) {
        return vec![Command::of_server(CommandAction::Revoke(lease))];
    }
    let report = Command {
        issuer: Some(lease),
        ..Command::of_server(CommandAction::ReportDisconnection)
    };
    let directories = Vec::from_iter(replicated.listed_directories(lease));
    vec![report, Command::of_server(CommandAction::Hide { lease, directories })]
}
