//! Prepares a copy of the state for a new cluster, when a backup is restored or quorum is lost for good.
//!
//! Clients of the earlier cluster reconnect with the last zxid that they have seen, which may be newer than
//! the copy. A server rejects a client that has seen more than itself. And it repeats only the events of
//! changes with a higher zxid. So the zxids of the new cluster are above all earlier ones, and each node
//! counts as changed: clients with a watch read it again.

use orana_core::Timestamp;

use crate::id::Zxid;
use crate::leases::members::Members;
use crate::state::State;
use crate::{Area, Command, CommandAction, RecordWrite};

/// The key in [`Area::Backups`] of the record that marks a drill.
const DRILL: [&str; 1] = ["drill"];

/// New clusters start at a zxid that grows with the time. No cluster makes so many changes per millisecond,
/// so all earlier clusters are below, even those that were restored from the same backup.
const ZXIDS_PER_MS: i64 = 1 << 10;

/// A clock before 2020 is wrong.
const MIN_TIME: Timestamp = Timestamp::from_millis(1_577_836_800_000);

/// The distance to the zxids of the copy if the clock is wrong. It puts the cluster twelve days ahead of one
/// that is restored by a correct clock.
const MIN_DISTANCE: i64 = 1 << 40;

impl State {
    /// Whether this is a copy that was restored for a drill. It must not contact the webhooks, sites and instances that it
    /// knows, because they belong to the original.
    pub fn is_drill(&self) -> bool {
        self.record(Area::Backups, &DRILL).is_some()
    }

    /// Sets [`State::is_drill`], before a new cluster starts from this state.
    pub fn set_drill(&mut self, is_drill: bool) {
        if is_drill != self.is_drill() {
            let write = RecordWrite::new(Area::Backups, &DRILL, is_drill.then(Vec::new));
            self.apply_command(&Command::of_server(CommandAction::WriteRecord(write)), &mut Vec::new());
        }
    }

    /// Raises all zxids, and forgets the members. Leases stay for one period, so that no list becomes empty, but they are
    /// [orphaned](crate::Lease::is_orphaned). `random` separates the session IDs of two restores with a wrong clock.
    pub fn prepare_for_new_cluster(&mut self, now: Timestamp, random: u8) {
        let by_time = Zxid::ORIGIN
            .0
            .saturating_add(now.as_millis().saturating_mul(ZXIDS_PER_MS));
        let by_distance = self.zxid.0.saturating_add(MIN_DISTANCE + (i64::from(random) << 32));
        // A clock far in the future must not use up the zxids.
        let is_plausible = now >= MIN_TIME && self.zxid.0 < by_time && by_time < Zxid::ORIGIN.0 * 2;
        self.zxid = Zxid(if is_plausible { by_time } else { by_distance });
        let zxid = self.zxid;
        self.tree.change_all(|node| (node.mzxid, node.pzxid) = (zxid, zxid));
        self.members = Members::default();
        let leases = Vec::from_iter(self.leases().map(|(id, _)| id));
        for id in leases {
            if let Some(lease) = self.leases.get_mut(&id) {
                lease.is_orphaned = true;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{AclEntry, Command, CommandAction, CommandEffect, MemberBatch, NodeLifetime, WriteOp};

    /// In 2026.
    const NOW: Timestamp = Timestamp::from_millis(1_780_000_000_000);

    fn perform(state: &mut State, member: u64, action: CommandAction) -> CommandEffect {
        let number = state.last_batch(member).map_or(0, |last| last.number + 1);
        assert!(state.start_batch(member, MemberBatch { incarnation: 1, number }));
        let command = Command {
            issuer: None,
            identities: [].into(),
            received_at: None,
            payer: None,
            action,
        };
        state
            .apply_command(&command, &mut Vec::new())
            .result
            .expect("an effect")
    }

    fn create(path: &str) -> CommandAction {
        CommandAction::Write(WriteOp::Create {
            path: path.into(),
            data: None,
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            sequential: false,
        })
    }

    #[test]
    fn a_new_cluster_is_ahead_of_all_earlier_ones_and_repeats_all_events() {
        let mut backup = State::new();
        perform(&mut backup, 1, create("/a"));
        let (mut first, mut second) = (backup.clone(), backup.clone());
        first.prepare_for_new_cluster(NOW, 0);
        assert!(first.zxid().0 - backup.zxid().0 >= MIN_DISTANCE);
        let stat = first.node("/a").expect("a node").stat();
        assert_eq!((stat.mzxid, stat.pzxid), (first.zxid(), first.zxid()));
        assert_eq!(stat.czxid, backup.node("/a").expect("a node").stat().czxid);
        // Clients have seen a thousand changes, then the same backup is restored again.
        (0..1000).for_each(|number| _ = perform(&mut first, 1, create(&format!("/{number}"))));
        second.prepare_for_new_cluster(NOW + Duration::from_millis(1), 0);
        assert!(second.zxid() > first.zxid());
        // The same after a recovery of the restored cluster.
        first.prepare_for_new_cluster(NOW + Duration::from_millis(2), 0);
        backup.prepare_for_new_cluster(NOW + Duration::from_millis(3), 0);
        assert!(backup.zxid() > first.zxid());
        assert!(State::decode(second.encode()).is_ok());
        // JSON numbers of browsers have 53 bits.
        assert!(second.zxid().0 < 1 << 53);
        for wrong in [Timestamp::MIN, Timestamp::UNIX_EPOCH, Timestamp::MAX] {
            let before = second.zxid();
            second.prepare_for_new_cluster(wrong, 0);
            assert_eq!(second.zxid().0 - before.0, MIN_DISTANCE, "{wrong}");
        }
    }

    #[test]
    fn leases_stay_as_orphans_without_a_member() {
        let mut state = State::new();
        let grant = CommandAction::Grant {
            period_ms: 1000,
            secret: [7; 16],
            client: None,
        };
        let CommandEffect::Granted(lease) = perform(&mut state, 1, grant) else {
            panic!("no lease");
        };
        let attach = CommandAction::Attach {
            lease,
            attachments: 0,
            period_ms: 1000,
        };
        perform(&mut state, 2, attach);
        state.prepare_for_new_cluster(NOW, 0);
        assert_eq!(state.lease(lease).map(|lease| lease.is_orphaned), Some(true));
        assert_eq!((state.attachments(lease), state.last_batch(2)), (0, None));
        assert!(state.start_batch(
            3,
            MemberBatch {
                incarnation: 9,
                number: 0
            }
        ));
        assert!(!state.has_moved(lease));
    }
}
