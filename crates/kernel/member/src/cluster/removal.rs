//! Detects that this member was removed from the cluster, or that the configured members form another cluster. In both
//! cases this member no longer receives their writes, so it must not serve clients.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::{ClusterMember, MEMBERSHIP_INTERVAL, RESPONSE_TIMEOUT, decode};
use crate::error::StartError;
use crate::peer::{ConnectionPurpose, HandshakeRejection, MemberId, PeerError, PeerService};
use crate::raft::method;
use crate::runtime::blocking::block_in_place;
use crate::runtime::supervisor::Supervisor;

/// Number of successive checks that must have the same result. A member that has just joined is rejected until
/// the others know it.
const REQUIRED_CHECKS: usize = 3;
/// How long a conflict with another cluster is tolerated, so that the server that started later exits first.
const OTHER_CLUSTER_GRACE: Duration = Duration::from_secs(10);

impl ClusterMember {
    /// Starts to watch whether this member was removed while it did not run.
    pub(crate) fn watch_removal(self: &Arc<Self>, tasks: &Supervisor) -> Result<(), StartError> {
        let hello = self.hello();
        if let (Some(cluster), Some((removed_from, since))) = (hello.cluster, self.raft.store()?.removal()?)
            && cluster.0 == removed_from
        {
            self.accept_removal(HandshakeRejection::Removed {
                cluster,
                member: self.member,
                since,
            });
        }
        tasks.spawn_once("removal-detection", watch_removal(self.clone()));
        Ok(())
    }

    /// The message for the operator if this member was removed.
    pub(crate) fn removal(&self) -> Option<&HandshakeRejection> {
        self.removal.get()
    }

    /// Whether another member has excluded this one. Then the data of this member may be out of date.
    pub(super) fn is_excluded(&self) -> bool {
        let members = self.raft.members();
        members.iter().any(|(one, _)| self.find_exclusion(one.member).is_some())
    }

    /// The rejection that proves the removal. A single member may lag behind and not know this one yet. It is
    /// right if its list of members is newer than the one of this member, or if this member knows the same
    /// list.
    fn find_removal(&self) -> Option<HandshakeRejection> {
        let (known_since, is_known_member) = self.raft.find_in_members(self.member)?;
        let members = self.raft.members();
        let others = members.iter().map(|(one, _)| one.member);
        let others: Vec<_> = others.filter(|other| *other != self.member).collect();
        let exclusions: Vec<_> = others.iter().filter_map(|other| self.find_exclusion(*other)).collect();
        let is_majority = exclusions.len() > others.len() / 2;
        let is_proof = |since: u64| {
            is_majority
                || match is_known_member {
                    true => since > known_since,
                    // This member has received the write that removes it.
                    false => since >= known_since,
                }
        };
        let proof = exclusions.into_iter().find(|(since, _)| is_proof(*since));
        proof.map(|(_, rejection)| rejection)
    }

    /// Why `other` has excluded this member, and the position in the log of its list of members.
    fn find_exclusion(&self, other: MemberId) -> Option<(u64, HandshakeRejection)> {
        let Err(PeerError::Rejected(rejection)) = self.links.connected(other, ConnectionPurpose::Control) else {
            return None;
        };
        let since = match rejection {
            HandshakeRejection::Removed { member, since, .. } if member == self.member => since,
            // A previous version was started after the upgrade of all members.
            HandshakeRejection::LogFormat { readable, .. } if readable == self.links.hello().log_format => 0,
            // Quorum was lost for good, and a new cluster was created from the data of `other`. An unrelated member at
            // a wrong address proves nothing.
            HandshakeRejection::Cluster { by, .. } if by == other && !self.has_quorum() => u64::MAX,
            _ => return None,
        };
        Some((since, rejection))
    }

    /// Checks that no other cluster accepts writes at the configured addresses, if this member is alone. It
    /// needs no other vote, so nothing else would stop it.
    pub(crate) async fn check_other_clusters(&self) -> Result<(), HandshakeRejection> {
        if self.raft.members().len() > 1 {
            return Ok(());
        }
        self.find_other_cluster().await.map_or(Ok(()), Err)
    }

    /// Looks for another cluster with quorum at the configured addresses.
    pub(crate) async fn find_other_cluster(&self) -> Option<HandshakeRejection> {
        for connection in self.links.open_configured().await {
            // The members that a recovery has left behind have no quorum.
            if let Err(rejection @ HandshakeRejection::Cluster { .. }) = connection.peer().check(&self.hello())
                && let Ok(response) = connection.call(method::HAS_QUORUM, Vec::new(), RESPONSE_TIMEOUT).await
                && decode(&response) == Ok(true)
            {
                return Some(rejection);
            }
        }
        None
    }

    /// Stops serving clients.
    pub(super) fn accept_removal(&self, rejection: HandshakeRejection) {
        tracing::error!("this member no longer serves clients: {rejection}");
        if let HandshakeRejection::Removed { cluster, since, .. } = rejection
            && let Err(error) = block_in_place(|| self.raft.store()?.save_removal(cluster.0, since))
        {
            tracing::warn!(%error, "cannot save that this member was removed; it will ask the others after a restart");
        }
        // Keep the first reason.
        let _ = self.removal.set(rejection);
        self.replica.lease_deadlines.disconnect_all();
        self.links.set_members(&BTreeMap::new());
        self.raft.stop_clock();
    }
}

/// Ends once this member was removed.
pub(super) async fn watch_removal(member: Arc<ClusterMember>) {
    let mut checks = 0;
    while member.removal().is_none() {
        tokio::time::sleep(MEMBERSHIP_INTERVAL).await;
        match member.find_removal() {
            None => checks = 0,
            Some(_) if checks + 1 < REQUIRED_CHECKS => checks += 1,
            Some(rejection) => member.accept_removal(rejection),
        }
    }
}

/// Finds another cluster that was not reachable at the start. Ends once this member has others.
pub(super) async fn watch_other_clusters(member: Arc<ClusterMember>) {
    let mut failing_since = None;
    while member.removal().is_none() && member.raft.members().len() == 1 {
        tokio::time::sleep(MEMBERSHIP_INTERVAL).await;
        match member.check_other_clusters().await {
            Ok(()) => failing_since = None,
            Err(_) if failing_since.get_or_insert_with(Instant::now).elapsed() < OTHER_CLUSTER_GRACE => {}
            Err(rejection) => member.accept_removal(rejection),
        }
    }
}
