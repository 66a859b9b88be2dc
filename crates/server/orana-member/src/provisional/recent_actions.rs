//! Tracks when clients last registered or deregistered something, according to the log. The state alone cannot tell
//! whether a missing registration expired or was removed by its client.

use std::collections::HashMap;

use orana_core::Timestamp;
use orana_state::{Command, CommandAction, CommandOutcome, Zxid};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::overlay::{Subject, is_ending};

/// At least this many subjects are remembered, and at most twice as many.
const GENERATION_SIZE: usize = 100_000;

/// The last command of a client for a subject. Of two actions, the greater one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ClientAction {
    /// As [`Command::client_time`]. For a shared lease, it is that of its last registration, or the highest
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
        let Some(at) = command.client_time() else {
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
}

impl Generations {
    fn get(&self, hash: u64) -> Option<ClientAction> {
        self.current.get(&hash).or(self.previous.get(&hash)).copied()
    }
}
