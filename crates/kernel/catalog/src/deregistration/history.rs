//! Remembers recent deregistrations, to tell a repeated request from one that is aimed at another client.
//!
//! The history is in memory and is not replicated, so it works without quorum. A load balancer can send the repeated
//! request to another member, which therefore asks all members before it rejects anything.

use std::collections::VecDeque;
use std::time::Duration;

use orana_core::{Address, Timestamp};
use orana_member::panic_policy::Mutex;
use orana_member::peer::CallError;
use orana_member::{MemberError, MemberHandle, MemberQuery, wall_time};
use orana_state::ClientFingerprint;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3;

/// Longer than the retries and the graceful shutdown of a client.
const RETENTION: Duration = Duration::from_mins(5);
/// At most 1.5 MB. The oldest entry makes room for a new one.
const MAX_ENTRIES: usize = 1 << 16;

/// What a client has withdrawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Withdrawn {
    Persistent,
    Lease,
}

/// Identifies an instance together with the client that withdrew it. Equal on all members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WithdrawalId(u64);

/// The recent deregistrations at this member, oldest first.
#[derive(Default)]
pub(crate) struct WithdrawalHistory {
    entries: Mutex<VecDeque<HistoryEntry>>,
}

struct HistoryEntry {
    id: WithdrawalId,
    withdrawn: Withdrawn,
    at: Timestamp,
}

impl WithdrawalId {
    pub(super) fn new(
        namespace: &str,
        directory: &str,
        address: &Address<'_>,
        client: Option<ClientFingerprint>,
    ) -> WithdrawalId {
        let client = client.map_or([0; 4], |client| client.0);
        let port = address.port.to_le_bytes();
        WithdrawalId(stable_hash(&[
            namespace.as_bytes(),
            directory.as_bytes(),
            address.host.as_bytes(),
            &port,
            &client,
        ]))
    }

    /// Searches the histories of all members.
    ///
    /// # Errors
    /// If only a late member could know of a withdrawal.
    pub(super) async fn find_in_cluster(self, member: &MemberHandle) -> Result<Option<Withdrawn>, MemberError> {
        let answers = member.ask(&self).await;
        let none_late = answers.check_none_late();
        match answers.partial().flatten().max() {
            Some(withdrawn) => Ok(Some(withdrawn)),
            None => none_late.map(|()| None),
        }
    }
}

impl WithdrawalHistory {
    pub(super) fn record(&self, id: WithdrawalId, withdrawn: Withdrawn, at: Timestamp) {
        let mut entries = self.entries.lock();
        if entries.len() >= MAX_ENTRIES {
            entries.pop_front();
        }
        entries.push_back(HistoryEntry { id, withdrawn, at });
    }

    pub(crate) fn respond(&self, id: WithdrawalId) -> Result<Option<Withdrawn>, CallError> {
        Ok(self.find(id, wall_time()))
    }

    /// A linear search is enough, because an ordinary deregistration never gets here.
    fn find(&self, id: WithdrawalId, now: Timestamp) -> Option<Withdrawn> {
        let entries = self.entries.lock();
        let latest = entries.iter().rfind(|entry| entry.id == id)?;
        (now - latest.at < RETENTION).then_some(latest.withdrawn)
    }
}

impl MemberQuery for WithdrawalId {
    const NAME: &'static str = "deregistrations";
    /// An unreachable member must not use up the 3 seconds that an SDK waits for its response.
    const TIMEOUT: Duration = Duration::from_millis(500);
    type Answer = Option<Withdrawn>;
}

/// Members of different versions must compute the same hash during a rolling upgrade.
fn stable_hash(parts: &[&[u8]]) -> u64 {
    let mut hasher = Xxh3::new();
    for part in parts {
        hasher.update(part);
        hasher.update(&[0]);
    }
    hasher.digest()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_is_bounded_by_age_and_by_size() {
        let history = WithdrawalHistory::default();
        history.record(WithdrawalId(1), Withdrawn::Lease, Timestamp::UNIX_EPOCH);
        assert_eq!(
            history.find(WithdrawalId(1), Timestamp::from_millis(1)),
            Some(Withdrawn::Lease)
        );
        assert_eq!(history.find(WithdrawalId(1), Timestamp::UNIX_EPOCH + RETENTION), None);
        for _ in 0..MAX_ENTRIES {
            history.record(WithdrawalId(2), Withdrawn::Lease, Timestamp::UNIX_EPOCH);
        }
        assert_eq!(history.find(WithdrawalId(1), Timestamp::from_millis(1)), None);
    }
}
