//! Decides which commands bring a replicated state to what the clients of a fork have asked for. This file reads no
//! clock. Times are in milliseconds since 1970.

use std::collections::BTreeMap;

use orana_state::{
    Command, CommandAction, Lease, LeaseId, Registration, RegistrationKey, RegistrationOwner, RegistrationRef, State,
    Zxid,
};

use super::overlay::{Numbered, Overlay, Subject, is_ending, owns_only_registrations};
use super::recent_actions::{ClientAction, RecentActions};

/// What the replicated state lacks for one subject.
#[derive(Clone, Debug)]
pub(super) struct MergeStep {
    pub(super) subject: Subject,
    pub(super) kind: StepKind,
    /// When the client has last shown that it wants this.
    pub(super) at: i64,
    /// When the replicated state has last changed the subject, if it has it.
    pub(super) stored_at: Option<i64>,
    pub(super) command: Command,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepKind {
    /// The subject is new, or the majority has expired it.
    Create,
    /// Its client has changed it.
    Update,
    /// Its client has ended it.
    End,
}

impl MergeStep {
    /// Whether the client has done something else at the majority since. `last` is its last action there.
    pub(super) fn is_superseded(&self, last: Option<ClientAction>) -> bool {
        match (self.kind, last) {
            (StepKind::Create, Some(last)) => last.is_ending && last.at >= self.at,
            (StepKind::Update | StepKind::End, Some(last)) => last.at >= self.at,
            (_, None) => self.stored_at > Some(self.at),
        }
    }

    /// The command with the time of its client.
    pub(super) fn timed_command(&self) -> Command {
        self.command.clone().with_client_time(self.at)
    }
}

impl Overlay {
    /// The steps in the order in which they must be applied, without those that `actions` supersede.
    pub(super) fn plan(&self, replicated: &State, actions: &RecentActions, now: i64) -> Vec<MergeStep> {
        let mut steps = Vec::new();
        for (lease, renewed_at) in self.living_leases(now) {
            self.plan_lease(lease, renewed_at, replicated, &mut steps);
        }
        // After the registrations, so that a lease does not end with what its client has replaced.
        for (subject, change) in &self.changes {
            if is_ending(&change.entry.command.action) {
                steps.push(MergeStep {
                    subject: subject.clone(),
                    kind: StepKind::End,
                    at: change.entry.at,
                    stored_at: stored_at(replicated, subject),
                    command: change.entry.command.clone(),
                });
            }
        }
        steps.retain(|step| !step.is_superseded(actions.last(&step.subject)));
        steps
    }

    /// The leases whose clients this minority has heard within their periods, with the time of that.
    pub(super) fn living_leases(&self, now: i64) -> impl Iterator<Item = (LeaseId, i64)> + '_ {
        self.renewals.iter().filter_map(move |(id, renewal)| {
            let period_ms = i64::from(self.state.lease(*id)?.period_ms);
            (now - renewal.entry.max(self.resumed_at) < period_ms).then_some((*id, renewal.entry))
        })
    }

    /// The leases from before the outage whose instances have left the lists of the fork for lack of renewals.
    pub(super) fn silent_leases(&self) -> Vec<LeaseId> {
        let hidden = self
            .state
            .suspects()
            .filter(|lease| !self.state.has_listed_providers(*lease));
        hidden.chain(self.lapsed.iter().copied()).collect()
    }

    /// Replaces the fork by one of a newer state, with the same provisional changes.
    pub(super) fn rebase(&mut self, base: State, actions: &RecentActions, now: i64) {
        let steps = self.plan(&base, actions, now);
        let renewals: Vec<(Subject, Numbered<i64>)> = (self.renewals.iter())
            .map(|(lease, renewal)| (Subject::renewed_by(&self.state, *lease), *renewal))
            .collect();
        let mut fork = base.fork(self.state.zxid());
        fork.set_suspects_may_live(self.state.suspects_may_live());
        fork.start_entry(0, self.state.at());
        self.state = fork;
        self.base = base;
        self.based_at = now;
        self.lapsed.clear();
        self.judged = None;
        for step in steps {
            self.execute(&step.command, now, &[]);
        }
        let renewals = renewals.into_iter();
        let renewals = renewals.filter_map(|(subject, renewal)| Some((subject.lease_in(&self.state)?, renewal)));
        self.renewals = BTreeMap::from_iter(renewals);
        // The majority does not hear these clients, and may have put them under suspicion.
        for (lease, _) in self.living_leases(now).collect::<Vec<_>>() {
            self.report_silence(lease, false, now, &[]);
        }
    }

    fn plan_lease(&self, id: LeaseId, renewed_at: i64, replicated: &State, steps: &mut Vec<MergeStep>) {
        let Some(lease) = self.state.lease(id) else {
            return;
        };
        let mut keys = self.state.registration_keys(id, None);
        keys.retain(|key| !key.protocol.is_copy());
        // A ZooKeeper session is neither, so none returns after its expiry.
        let is_shared = self.changes.contains_key(&Subject::Lease(id)) || keys.iter().any(|key| key.client == Some(id));
        if is_shared && replicated.lease(id).is_none() {
            // Only a drawn id can be granted again. The client of another one gets a new lease after its next renewal.
            if id.0 >= Zxid::ORIGIN.0 || !owns_only_registrations(&self.state, id) {
                return;
            }
            steps.push(MergeStep {
                subject: Subject::Lease(id),
                kind: StepKind::Create,
                at: renewed_at,
                stored_at: None,
                command: Command::of_server(CommandAction::GrantDrawn {
                    lease: id,
                    period_ms: lease.period_ms,
                    secret: lease.secret,
                }),
            });
        }
        let holder = Holder {
            id,
            lease,
            is_shared,
            renewed_at,
        };
        steps.extend(
            keys.into_iter()
                .filter_map(|key| self.plan_registration(key, &holder, replicated)),
        );
    }

    fn plan_registration(&self, key: RegistrationKey, holder: &Holder<'_>, replicated: &State) -> Option<MergeStep> {
        let own = self.state.registration(&key)?;
        let stored = replicated.registration(&key);
        let subject = Subject::Registration(key.clone());
        let change = self.changes.get(&subject).map(|change| &change.entry);
        let written_at = change.map_or(own.changed_at, |change| change.at);
        let (kind, at) = match &stored {
            // The renewal of a shared lease says nothing about one of its registrations.
            None if holder.is_shared => (StepKind::Create, written_at),
            None => (StepKind::Create, holder.renewed_at),
            Some(stored) if change.is_some() && self.differs(&own, stored, replicated) => {
                (StepKind::Update, written_at)
            }
            Some(_) => return None,
        };
        let command = match change {
            Some(change) => change.command.clone(),
            None => Command::of_server(CommandAction::Register(Registration {
                key,
                kind: own.kind,
                record: own.record.to_vec(),
                owner: self.owner(holder),
            })),
        };
        Some(MergeStep {
            subject,
            kind,
            at,
            stored_at: stored.map(|stored| stored.changed_at),
            command,
        })
    }

    fn differs(&self, own: &RegistrationRef<'_>, stored: &RegistrationRef<'_>, replicated: &State) -> bool {
        let period = |state: &State, lease: Option<LeaseId>| Some(state.lease(lease?)?.period_ms);
        own.kind != stored.kind
            || own.record != stored.record
            || period(&self.state, own.lease) != period(replicated, stored.lease)
    }

    fn owner(&self, holder: &Holder<'_>) -> RegistrationOwner {
        let Lease { period_ms, secret, .. } = *holder.lease;
        match self.state.silence(holder.id) {
            _ if holder.is_shared => RegistrationOwner::Lease(holder.id),
            Some(silence) => RegistrationOwner::BeatLease {
                silence_ms: silence.after_ms,
                period_ms,
                secret,
            },
            None => RegistrationOwner::OwnLease { period_ms, secret },
        }
    }
}

/// A living lease of the fork.
struct Holder<'s> {
    id: LeaseId,
    lease: &'s Lease,
    /// Whether its client knows its id, and can use it for several registrations.
    is_shared: bool,
    renewed_at: i64,
}

fn stored_at(replicated: &State, subject: &Subject) -> Option<i64> {
    match subject {
        Subject::Lease(_) => None,
        Subject::Registration(key) => replicated.registration(key).map(|stored| stored.changed_at),
    }
}

/// The command that ends a subject again. It is needed if an earlier command of the client has reached the log after
/// the ending.
pub(super) fn repeated_ending(subject: &Subject, replicated: &State, last: Option<ClientAction>) -> Option<Command> {
    let ending = last.filter(|last| last.is_ending)?;
    subject.lease_in(replicated)?;
    let action = match subject {
        Subject::Lease(lease) => CommandAction::Revoke(*lease),
        Subject::Registration(key) => CommandAction::Deregister {
            key: key.clone(),
            ends_lease: key.client.is_none(),
        },
    };
    Some(Command::of_server(action).with_client_time(ending.at))
}

/// The commands that keep the instances of a silent lease out of the lists. A new leader gives each lease its full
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
