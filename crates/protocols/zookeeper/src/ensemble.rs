//! Describes the cluster in the words of a ZooKeeper ensemble, for the four-letter words. Knows nothing about
//! connections.

use orana_member::MemberStatus;
use orana_member::membership::{MemberAddresses, MemberReport, MemberRole};
use orana_state::ensemble::ensemble_lines;
use orana_state::{EnsembleMember, Zxid};

/// A follower that lacks more log entries than this is not in sync. Under load, a few are always on their
/// way.
const MAX_SYNCED_LAG: u64 = 1000;

/// The cluster, as one of its members sees it.
pub(crate) struct EnsembleReport {
    /// The member that has written the report.
    pub(crate) status: MemberStatus,
    /// All members with the addresses that they report.
    pub(crate) members: Vec<(MemberReport, MemberAddresses)>,
    /// The change with which clients learned of the present members; 0 if they have not.
    pub(crate) version: Zxid,
}

impl EnsembleReport {
    /// The `Mode` of `srvr`, and the `server_state` of `mntr`.
    pub(crate) fn mode(&self) -> &'static str {
        match self.status.role {
            // It serves no clients.
            _ if self.status.removal.is_some() => "removed",
            _ if !self.status.has_quorum => "read-only",
            "leader" => "leader",
            "learner" => "observer",
            _ => "follower",
        }
    }

    /// The `peer_state` of `mntr`.
    pub(crate) fn peer_state(&self) -> &'static str {
        match self.mode() {
            "leader" => "leading - broadcast",
            "follower" => "following - broadcast",
            "observer" => "observing - broadcast",
            _ => "looking",
        }
    }

    /// Number of voters.
    pub(crate) fn quorum_size(&self) -> usize {
        self.count(|member| member.role != MemberRole::Learner)
    }

    /// Rows of `mntr` that only the leader has. Versions before 3.6 call the learners followers, and
    /// monitoring tools look for either name.
    pub(crate) fn leader_rows(&self) -> Vec<(&'static str, u128)> {
        let Some(uptime) = self.status.leading_for.filter(|_| self.mode() == "leader") else {
            return Vec::new();
        };
        let synced = |role: MemberRole| {
            self.count(|member| member.role == role && member.is_reachable && member.lag <= MAX_SYNCED_LAG) as u128
        };
        let others = self.count(|member| member.role != MemberRole::Leader) as u128;
        vec![
            ("learners", others),
            ("followers", others),
            ("synced_followers", synced(MemberRole::Follower)),
            ("synced_observers", synced(MemberRole::Learner)),
            ("pending_syncs", self.status.pending_syncs as u128),
            ("leader_uptime", uptime.as_millis()),
        ]
    }

    /// The lines that `conf` has only for members of an ensemble.
    pub(crate) fn config(&self) -> String {
        let members: Vec<_> = self.members.iter().map(ensemble_member).collect();
        let own = members.iter().find(|member| member.id == self.status.member.0);
        let port = own.and_then(|own| own.peer_address.rsplit_once(':'));
        let port = port.map_or("", |(_, port)| port);
        let is_observer = own.is_some_and(|own| !own.is_voter);
        // A new member has as much time as it needs. A silent leader is replaced within one tick.
        format!(
            "initLimit=0\nsyncLimit=1\nelectionAlg=3\nelectionPort={port}\nquorumPort={port}\npeerType={}\n\
             membership: \n{}version={:x}",
            u8::from(is_observer),
            ensemble_lines(&members),
            self.version.0,
        )
    }

    fn count(&self, is_counted: impl Fn(&MemberReport) -> bool) -> usize {
        self.members.iter().filter(|(member, _)| is_counted(member)).count()
    }
}

/// The member in the words of an ensemble.
fn ensemble_member((report, addresses): &(MemberReport, MemberAddresses)) -> EnsembleMember {
    EnsembleMember {
        id: report.member.0,
        peer_address: addresses.peer.clone(),
        client_address: addresses.client.clone(),
        is_voter: report.role != MemberRole::Learner,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use orana_member::DiskUsage;
    use orana_member::peer::MemberId;

    use super::*;

    fn report(role: &'static str, has_quorum: bool) -> EnsembleReport {
        let member = |id: u64, role, is_reachable, lag| {
            let report = MemberReport {
                member: MemberId(id),
                role,
                is_reachable,
                lag,
            };
            let addresses = MemberAddresses {
                peer: format!("host-{id}:771{id}"),
                client: (id == 2).then(|| "host-2:2181".to_owned()),
            };
            (report, addresses)
        };
        EnsembleReport {
            status: MemberStatus {
                clock_skew_ms: 0,
                state_check: Default::default(),
                member: MemberId(1),
                role,
                term: 3,
                first_log: 1,
                last_log: 9,
                last_applied: 9,
                last_snapshot: 0,
                lag: 0,
                has_quorum,
                removal: None,
                leading_for: (role == "leader").then_some(Duration::from_millis(1500)),
                pending_syncs: 2,
                disk: DiskUsage {
                    log_bytes: 0,
                    snapshot_bytes: 0,
                    file_bytes: None,
                    free_bytes: None,
                },
                writes_rejected: false,
                disk_failure: None,
                uptime: Duration::from_secs(2),
            },
            members: vec![
                member(1, MemberRole::Leader, true, 0),
                member(2, MemberRole::Follower, true, 3),
                member(3, MemberRole::Follower, false, 3),
                member(4, MemberRole::Learner, true, 50_000),
            ],
            version: Zxid(0xab),
        }
    }

    #[test]
    fn each_role_has_the_words_that_monitoring_tools_expect() {
        let words = |role, has_quorum| {
            let report = report(role, has_quorum);
            (report.mode(), report.peer_state())
        };
        assert_eq!(words("leader", true), ("leader", "leading - broadcast"));
        assert_eq!(words("follower", true), ("follower", "following - broadcast"));
        assert_eq!(words("learner", true), ("observer", "observing - broadcast"));
        for role in ["leader", "follower", "candidate", "learner"] {
            assert_eq!(words(role, false), ("read-only", "looking"), "{role} without quorum");
        }
    }

    #[test]
    fn only_a_leader_with_a_quorum_reports_on_its_followers() {
        let rows = report("leader", true).leader_rows();
        let expected = [
            ("learners", 3),
            ("followers", 3),
            ("synced_followers", 1),
            ("synced_observers", 0),
            ("pending_syncs", 2),
            ("leader_uptime", 1500),
        ];
        assert_eq!(rows, expected);
        assert_eq!(report("leader", true).quorum_size(), 3);
        assert!(report("leader", false).leader_rows().is_empty());
        assert!(report("follower", true).leader_rows().is_empty());
    }

    #[test]
    fn the_config_names_all_members() {
        let text = report("leader", true).config();
        assert!(
            text.contains("\nelectionPort=7711\nquorumPort=7711\npeerType=0\nmembership: \n"),
            "{text}"
        );
        assert!(
            text.contains("\nserver.2=host-2:7712:7713:participant;host-2:2181\n"),
            "{text}"
        );
        assert!(
            text.ends_with("\nserver.4=host-4:7714:7715:observer\nversion=ab"),
            "{text}"
        );
    }
}
