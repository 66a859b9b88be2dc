//! Tracks which version of a service one subscriber has, and the state of its next push. A subscriber has no queue: it
//! gets the newest list whenever it is ready for another, so at most one push per subscription is in flight.
//!
//! ```text
//!  New ─▶ Idle ── its list differs ──▶ Queued ── the stream takes the newest list ──▶ Sent
//!          ▲                                                                            │
//!          └───────────────────────── acknowledged, rejected or timed out ──────────────┘
//! ```

use orana_catalog::DeliveryReceipt;
use orana_core::{Revision, Timestamp};

/// One version of the list of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ListVersion {
    /// Equal for lists that look the same to a subscriber.
    pub(super) content: u64,
    /// The list contains all changes up to this revision.
    pub(super) revision: Revision,
}

/// The position of one subscriber.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cursor {
    /// The content that the client is known to hold.
    content: Option<u64>,
    /// The client has acknowledged a list with all changes up to this revision.
    revision: Revision,
    stage: Stage,
    /// Whether it needs a push even if the content is the same.
    must_repeat: bool,
    acknowledged_at: Option<Timestamp>,
    /// When the first push after that acknowledgment was queued.
    pending_since: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Stage {
    /// Waits for a list that was read after it subscribed. An older one would undo the response to its request.
    #[default]
    New,
    Idle,
    Queued,
    Sent(ListVersion),
}

impl Cursor {
    /// The topic has a list that is recent enough for this subscriber.
    pub(super) fn activate(&mut self) {
        if self.stage == Stage::New {
            self.stage = Stage::Idle;
        }
    }

    /// Whether the subscriber is ready for a push, and would see a difference or is due for a repeat.
    pub(super) fn needs(&self, latest: ListVersion) -> bool {
        self.stage == Stage::Idle && (self.must_repeat || self.content != Some(latest.content))
    }

    /// Whether the cursor is still right if the client takes this content from the response to a query.
    pub(super) fn agrees_with(&self, content: u64) -> bool {
        match self.stage {
            Stage::New => true,
            Stage::Idle => self.content == Some(content),
            Stage::Queued => false,
            Stage::Sent(version) => version.content == content,
        }
    }

    /// Asks for one more push, in addition to any that is in flight.
    pub(super) fn request_repeat(&mut self) {
        self.must_repeat = true;
    }

    pub(super) fn note_queued(&mut self, now: Timestamp) {
        self.pending_since.get_or_insert(now);
        self.stage = Stage::Queued;
    }

    pub(super) fn note_sent(&mut self, version: ListVersion) {
        // From now on, the client can hold either list.
        self.content = None;
        self.must_repeat = false;
        self.stage = Stage::Sent(version);
    }

    /// The push in flight was acknowledged, or else refused or not answered in time.
    pub(super) fn note_outcome(&mut self, is_acknowledged: bool, now: Timestamp) {
        let Stage::Sent(version) = self.stage else { return };
        if is_acknowledged {
            self.content = Some(version.content);
            self.revision = version.revision;
            self.acknowledged_at = Some(now);
            self.pending_since = None;
        }
        self.stage = Stage::Idle;
    }

    pub(super) fn receipt(&self) -> DeliveryReceipt {
        DeliveryReceipt {
            version: None,
            received_at: self.acknowledged_at,
            pending_since: self.pending_since,
        }
    }

    /// The revision up to which the client has all changes; `None` if it has the present list. `is_fresh` says that the
    /// service has not changed since `latest` was read.
    pub(super) fn revision(&self, latest: Option<ListVersion>, is_fresh: bool) -> Option<Revision> {
        match latest.filter(|latest| self.content == Some(latest.content)) {
            Some(_) if is_fresh => None,
            Some(latest) => Some(latest.revision),
            None => Some(self.revision),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(content: u64, revision: Revision) -> ListVersion {
        ListVersion { content, revision }
    }

    fn holding(version: ListVersion) -> Cursor {
        let mut cursor = Cursor::default();
        cursor.note_sent(version);
        cursor.note_outcome(true, Timestamp::UNIX_EPOCH);
        cursor
    }

    #[test]
    fn a_push_in_flight_does_not_count_as_the_repeat() {
        let version = ListVersion {
            content: 1,
            revision: Revision(1),
        };
        let mut cursor = Cursor::default();
        cursor.note_sent(version);
        cursor.request_repeat();
        cursor.note_outcome(true, Timestamp::UNIX_EPOCH);
        assert!(cursor.needs(version));

        cursor.note_sent(version);
        cursor.note_outcome(true, Timestamp::UNIX_EPOCH);
        assert!(!cursor.needs(version));
    }

    #[test]
    fn a_subscriber_needs_a_push_only_if_it_is_ready_and_may_hold_another_list() {
        let held = version(1, Revision(10));
        let mut activated = Cursor::default();
        activated.activate();
        let mut in_flight = holding(held);
        in_flight.note_sent(version(2, Revision(11)));
        let mut timed_out = in_flight;
        timed_out.note_outcome(false, Timestamp::UNIX_EPOCH);
        for (case, cursor, latest, expected) in [
            ("new", Cursor::default(), held, false),
            ("activated", activated, held, true),
            (
                "same content at a later revision",
                holding(held),
                version(1, Revision(12)),
                false,
            ),
            ("other content", holding(held), version(2, Revision(11)), true),
            ("a push is in flight", in_flight, version(3, Revision(12)), false),
            (
                "the unanswered push may have arrived",
                timed_out,
                version(1, Revision(12)),
                true,
            ),
        ] {
            assert_eq!(cursor.needs(latest), expected, "{case}");
        }
    }

    #[test]
    fn a_subscriber_is_current_only_if_no_change_is_held_back_or_unacknowledged() {
        let cursor = holding(version(1, Revision(10)));
        for (case, latest, is_fresh, expected) in [
            ("nothing has changed", version(1, Revision(10)), true, None),
            ("a change is being coalesced", version(1, Revision(12)), false, Some(12)),
            ("a push is due", version(2, Revision(12)), true, Some(10)),
        ] {
            assert_eq!(
                cursor.revision(Some(latest), is_fresh),
                expected.map(Revision),
                "{case}"
            );
        }
        assert_eq!(Cursor::default().revision(None, false), Some(Revision(0)));
    }

    #[test]
    fn a_subscriber_lags_from_the_first_push_that_it_misses() {
        let mut cursor = holding(version(1, Revision::ZERO));
        for (second, is_acknowledged, received, pending) in
            [(20, false, 0, Some(20)), (40, false, 0, Some(20)), (60, true, 60, None)]
        {
            let now = Timestamp::from_secs(second);
            cursor.note_queued(now);
            cursor.note_sent(version(2, Revision(second)));
            cursor.note_outcome(is_acknowledged, now);
            assert_eq!(cursor.receipt().received_at, Some(Timestamp::from_secs(received)));
            assert_eq!(cursor.receipt().pending_since, pending.map(Timestamp::from_secs));
        }
    }
}
