//! Tracks when clients last registered or deregistered something, according to the log. The state alone cannot tell
//! whether a missing registration expired or was removed by its client.

use std::collections::HashMap;

use orana_core::Timestamp;
use orana_state::{Command, CommandAction, CommandOutcome, LeaseId, RegistrationKey, State, Zxid};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::overlay::{Overlay, Subject, is_ending};

/// At least this many subjects are remembered, and at most twice as many.
const GENERATION_SIZE: usize = 100_000;

/// The last command of a client for a subject. Of two actions, the greater one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ClientAction {
    /// As [`Command::received_at`]. For a shared lease, it is that of its last registration, or the highest
    /// time if the lease has ended, because nothing undoes that.
    pub(super) at: Timestamp,
    pub(super) is_ending: bool,
    /// Its position in the log.
    pub(super) zxid: Zxid,
}

/// The actions in the log entries that this process has applied.
#[derive(Default)]
pub(crate) struct RecentActions {
    generations: Mutex<Generations>,
    hasher: ahash::RandomState,
}

/// By the hashes of the subjects, whose names can be long.
#[derive(Default)]
struct Generations {
    current: HashMap<u64, ClientAction>,
    previous: HashMap<u64, ClientAction>,
}

impl RecentActions {
    /// Called for each command of the log.
    pub(crate) fn record(&self, command: &Command, outcome: &CommandOutcome) {
        let Some(at) = command.received_at else {
            return;
        };
        if crate::simulation::has_bug(crate::simulation::Bug::BlindMerge) {
            return;
        }
        let action = ClientAction {
            at,
            is_ending: is_ending(&command.action),
            zxid: outcome.zxid,
        };
        match (&command.action, Subject::of(&command.action)) {
            // A client can remove something that exists only in a minority.
            (CommandAction::Revoke(_), Some(subject)) => self.insert(
                &subject,
                ClientAction {
                    at: Timestamp::MAX,
                    ..action
                },
            ),
            (_, Some(subject)) if action.is_ending => self.insert(&subject, action),
            (CommandAction::Register(registration), Some(subject)) if outcome.result.is_ok() => {
                self.insert(&subject, action);
                if let Some(lease) = registration.key.client {
                    self.insert(&Subject::Lease(lease), action);
                }
            }
            _ => {}
        }
    }

    fn insert(&self, subject: &Subject, action: ClientAction) {
        let hash = self.hasher.hash_one(subject);
        let mut generations = self.generations.lock();
        if generations.get(hash) > Some(action) {
            return;
        }
        if generations.current.len() >= GENERATION_SIZE {
            generations.previous = std::mem::take(&mut generations.current);
        }
        generations.current.insert(hash, action);
    }

    /// A snapshot has replaced entries that may contain later actions.
    pub(crate) fn clear(&self) {
        *self.generations.lock() = Generations::default();
    }

    pub(super) fn last(&self, subject: &Subject) -> Option<ClientAction> {
        let hash = self.hasher.hash_one(subject);
        self.generations.lock().get(hash)
    }

    /// The shared leases that registered the name of `key` before its own lease did. `state` is the fork of `overlay`,
    /// if there is one.
    ///
    /// The order in the state is not enough, because an earlier request can arrive later: from another minority, or
    /// after it has waited for quorum.
    pub(super) fn earlier_leases(
        &self,
        key: &RegistrationKey,
        state: &State,
        overlay: Option<&Overlay>,
    ) -> Vec<LeaseId> {
        let requested_at = |client: Option<LeaseId>| {
            let subject = Subject::Registration(RegistrationKey { client, ..key.clone() });
            let logged_at = self.last(&subject).map(|action| action.at);
            logged_at.max(overlay.and_then(|overlay| overlay.changed_at(&subject)))
        };
        let own_time = requested_at(key.client);
        let mut oldest_first = state.registrations_like(key).into_iter().map(|other| other.client);
        let mut earlier = Vec::from_iter(oldest_first.by_ref().take_while(|client| *client != key.client));
        earlier.extend(oldest_first.filter(|client| requested_at(*client).is_some_and(|at| Some(at) < own_time)));
        earlier.into_iter().flatten().collect()
    }
}

impl Generations {
    fn get(&self, hash: u64) -> Option<ClientAction> {
        self.current.get(&hash).or(self.previous.get(&hash)).copied()
    }
}
