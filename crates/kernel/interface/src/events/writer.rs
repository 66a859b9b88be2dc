//! The task that writes the event log. It also records what happens to the member itself: starts, shutdowns, elections and
//! the loss of quorum.

use std::sync::Arc;
use std::time::Duration;

use orana_api::timeline::MemberEventKind;
use orana_core::Timestamp;
use orana_member::panic_policy::spawn_blocking;
use orana_member::{MemberHandle, wall_time};
use tokio::sync::watch;

use super::record::LogRecord;
use super::store::EventLog;

/// How often the task looks for something to write.
const INTERVAL: Duration = Duration::from_millis(50);

/// A member's place in its cluster.
#[derive(Clone, Copy, Debug, Default)]
pub struct Standing {
    is_leader: bool,
    /// `None` for a single server, during an election, and until a member has had quorum for the first time.
    has_quorum: Option<bool>,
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

impl Standing {
    fn of(member: &MemberHandle) -> Standing {
        let is_in_cluster = member.has_other_members();
        let has_quorum = member.has_quorum();
        let is_electing = !has_quorum && !member.has_lost_quorum();
        Standing {
            is_leader: is_in_cluster && member.is_leader(),
            has_quorum: (is_in_cluster && !is_electing).then_some(has_quorum),
        }
    }
}

impl EventLog {
    /// Records events of the member and writes all pending records. Blocks.
    fn record(&self, events: &[MemberEventKind], at: Timestamp) {
        for &kind in events {
            self.append(&LogRecord::Member { at, kind });
        }
        self.flush();
    }

    /// Whether this run follows a clean shutdown or a crash. Blocks.
    fn kind_of_start(&self) -> MemberEventKind {
        match self.member_events(1).first() {
            None | Some((_, MemberEventKind::Stopped)) => MemberEventKind::Started,
            Some(_) => MemberEventKind::StartedAfterCrash,
        }
    }
}

/// Runs until the server stops, and then records the shutdown.
pub(crate) async fn write_events(log: Arc<EventLog>, member: MemberHandle, stopping: watch::Receiver<bool>) {
    let started_at = wall_time();
    write(&log, move |log| log.record(&[log.kind_of_start()], started_at)).await;
    let mut standing = Standing::default();
    while !*stopping.borrow() {
        let (current, events) = advance(standing, Standing::of(&member));
        standing = current;
        if !events.is_empty() || log.is_due(wall_time()) {
            write(&log, move |log| log.record(&events, wall_time())).await;
        }
        tokio::time::sleep(INTERVAL).await;
    }
    write(&log, |log| log.record(&[MemberEventKind::Stopped], wall_time())).await;
}

async fn write(log: &Arc<EventLog>, work: impl FnOnce(&EventLog) + Send + 'static) {
    let log = log.clone();
    if let Err(error) = spawn_blocking(move || work(&log)).await {
        tracing::warn!(%error, "cannot write the event log; its latest entries are lost");
    }
}

#[cfg(test)]
mod tests {
    use orana_api::timeline::MemberEventKind::{
        Elected, QuorumLost, QuorumRestored, Started, StartedAfterCrash, Stopped,
    };

    use super::super::store::EventLog;
    use super::*;

    #[test]
    fn a_start_tells_whether_the_previous_run_crashed() {
        let directory = tempfile::tempdir().unwrap();
        for (expected, shuts_down) in [(Started, false), (StartedAfterCrash, true), (Started, false)] {
            let log = EventLog::new(directory.path().join("events"), 32_000);
            assert_eq!(log.kind_of_start(), expected);
            log.record(&[expected], Timestamp::UNIX_EPOCH);
            log.record(shuts_down.then_some(Stopped).as_slice(), Timestamp::UNIX_EPOCH);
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
