//! What a member records about itself: starts, shutdowns, elections and the loss of quorum.

use std::path::Path;

use orana_api::timeline::{MemberEvent, MemberEventKind};
use orana_core::Timestamp;
use orana_kernel::fair_share::Charge;
use orana_member::panic_policy::Mutex;
use orana_member::{MemberQuery, QueryEncoding};
use serde::{Deserialize, Serialize};

use super::recent_log::RecentLog;

const MAX_EVENTS: usize = 200;

pub(crate) struct MemberLog {
    log: RecentLog<(Timestamp, MemberEventKind)>,
    /// `None` until this run has recorded its start.
    previous: Mutex<Option<Standing>>,
}

/// A member's place in its cluster.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Standing {
    pub(crate) is_leader: bool,
    /// `None` for a single server, during an election, and until a member has had quorum for the first time.
    pub(crate) has_quorum: Option<bool>,
}

/// Returns the standing to remember, and the events that lead to it.
fn advance(previous: Standing, mut current: Standing) -> (Standing, Vec<MemberEventKind>) {
    let mut events = Vec::new();
    match (previous.has_quorum, current.has_quorum) {
        (None, Some(false)) | (_, None) => current.has_quorum = previous.has_quorum,
        (Some(true), Some(false)) => events.push(MemberEventKind::QuorumLost),
        (Some(false), Some(true)) => events.push(MemberEventKind::QuorumRestored),
        _ => {}
    }
    if current.is_leader && !previous.is_leader {
        events.push(MemberEventKind::Elected);
    }
    (current, events)
}

/// Asks a member what it has recorded about itself.
#[derive(Serialize, Deserialize)]
pub(crate) struct MemberEventsQuery;

impl MemberQuery for MemberEventsQuery {
    const NAME: &'static str = "member-events";
    const ENCODING: QueryEncoding = QueryEncoding::Json;
    type Answer = Vec<MemberEvent>;
}

impl MemberLog {
    pub(crate) fn open(directory: &Path) -> MemberLog {
        MemberLog {
            log: RecentLog::open(directory.join("member.jsonl"), MAX_EVENTS, |_| Charge::one(None, "")),
            previous: Mutex::default(),
        }
    }

    /// The events since the previous call. The first call returns the start.
    pub(crate) fn observe(&self, current: Standing) -> Vec<MemberEventKind> {
        let mut previous = self.previous.lock();
        let (standing, mut events) = advance(previous.unwrap_or_default(), current);
        if previous.replace(standing).is_none() {
            let start = match self.log.find(|_| true).first() {
                None | Some((_, MemberEventKind::Stopped)) => MemberEventKind::Started,
                Some(_) => MemberEventKind::StartedAfterCrash,
            };
            events.insert(0, start);
        }
        events
    }

    /// Blocks.
    pub(crate) fn record(&self, events: &[MemberEventKind], now: Timestamp) {
        let records = Vec::from_iter(events.iter().map(|event| (now, *event)));
        if let Err(error) = self.log.append(&records) {
            tracing::debug!(%error, "cannot write the events of this member");
        }
    }

    /// The newest one first.
    pub(crate) fn events(&self, member: &str) -> Vec<MemberEvent> {
        let describe = |(at, event)| MemberEvent {
            at,
            member: member.to_owned(),
            event,
        };
        self.log.find(|_| true).into_iter().map(describe).collect()
    }
}

#[cfg(test)]
mod tests {
    use orana_api::timeline::MemberEventKind::{
        Elected, QuorumLost, QuorumRestored, Started, StartedAfterCrash, Stopped,
    };

    use super::*;

    #[test]
    fn a_start_tells_whether_the_previous_run_crashed() {
        let directory = tempfile::tempdir().unwrap();
        for (expected, shuts_down) in [(Started, false), (StartedAfterCrash, true), (Started, false)] {
            let log = MemberLog::open(directory.path());
            let mut events = log.observe(Standing::default());
            assert_eq!(events, [expected]);
            events.extend(shuts_down.then_some(Stopped));
            log.record(&events, Timestamp::UNIX_EPOCH);
        }
    }

    #[test]
    fn waiting_for_the_first_quorum_or_for_an_election_is_no_loss() {
        let mut standing = Standing::default();
        for (is_leader, has_quorum, expected) in [
            (false, Some(false), &[][..]),
            (false, Some(true), &[]),
            (false, None, &[]),
            (false, Some(true), &[]),
            (false, None, &[]),
            (false, Some(false), &[QuorumLost]),
            (true, Some(true), &[QuorumRestored, Elected]),
            (true, Some(true), &[]),
        ] {
            let (next, events) = advance(standing, Standing { is_leader, has_quorum });
            assert_eq!(events, expected);
            standing = next;
        }
    }
}
