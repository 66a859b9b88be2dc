//! The members of the cluster, as features see them: their status, and queries to them. It gives no access to the state.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_member::membership::{MemberAddresses, MemberReport};
use orana_member::peer::CallError;
use orana_member::{
    Answers, ClusterReport, MemberError, MemberHandle, MemberQuery, MemberStatus, ProvisionalStatus, StateUsage,
    WatchStats, WriteTimings,
};
use orana_state::StateStats;

/// This member's view of its cluster.
pub struct Members {
    member: MemberHandle,
    http_address: Option<SocketAddr>,
}

impl Members {
    pub(crate) fn new(member: MemberHandle, http_address: Option<SocketAddr>) -> Members {
        Members { member, http_address }
    }

    /// Answers queries of the type `Q` with `respond` for as long as `owner` lives. `respond` may block.
    pub fn answer<Q: MemberQuery, T: Send + Sync + 'static>(
        &self,
        owner: &Arc<T>,
        respond: fn(&T, Q) -> Result<Q::Answer, CallError>,
    ) {
        self.member.answer(owner, respond);
    }

    /// Sends a query to all members, including this one.
    pub async fn ask<Q: MemberQuery>(&self, query: &Q) -> Answers<Q::Answer> {
        self.member.ask(query).await
    }

    /// Like [`Members::ask`], but waits at most `timeout` for the other members.
    pub async fn ask_within<Q: MemberQuery>(&self, query: &Q, timeout: Duration) -> Answers<Q::Answer> {
        self.member.ask_within(query, timeout).await
    }

    /// The name under which operators know the member with this peer address. A standalone server has no peer address, so
    /// its HTTP address stands in.
    pub fn name_of(&self, peer_address: &str) -> String {
        match self.http_address {
            Some(address) if peer_address.is_empty() => address.to_string(),
            _ => peer_address.to_owned(),
        }
    }

    /// The ID of the cluster.
    pub fn cluster_id(&self) -> String {
        self.member.cluster_id().to_string()
    }

    /// The name of this member.
    pub fn own_name(&self) -> String {
        let id = self.member.status().member;
        let own = self.list().into_iter().find(|(report, _)| report.member == id);
        self.name_of(own.as_ref().map_or("", |(_, addresses)| &addresses.peer))
    }

    /// All members, as this member knows them.
    pub fn list(&self) -> Vec<(MemberReport, MemberAddresses)> {
        self.member.members()
    }

    /// All members with their load, as the leader sees them.
    pub async fn report(&self) -> ClusterReport {
        self.member.cluster_report().await
    }

    /// Whether this member is the leader and has quorum, so that it should do the work that only one member does.
    pub fn is_in_charge(&self) -> bool {
        self.member.is_leader() && self.member.has_quorum()
    }

    /// Whether this member can reach a quorum.
    pub fn has_quorum(&self) -> bool {
        self.member.has_quorum()
    }

    /// Like [`Members::has_quorum`], with the reason.
    ///
    /// # Errors
    /// If there is no quorum.
    pub fn check_quorum(&self) -> Result<(), MemberError> {
        self.member.check_quorum()
    }

    /// Checks that this member accepts writes.
    ///
    /// # Errors
    /// If it has no quorum, or its disk is full or failing.
    pub fn check_writable(&self) -> Result<(), MemberError> {
        self.member.check_writable()
    }

    /// Whether the cluster has more than one member.
    pub fn has_other_members(&self) -> bool {
        self.member.has_other_members()
    }

    /// What this member has registered without quorum; `None` if it serves only the replicated state.
    pub fn provisional_status(&self) -> Option<ProvisionalStatus> {
        self.member.provisional_status()
    }

    /// Whether the lists of this member contain provisional changes.
    pub fn is_provisional(&self) -> bool {
        self.member.is_provisional()
    }

    /// Whether provisional registrations are enabled.
    pub fn minorities_may_register(&self) -> bool {
        self.member.minorities_may_register()
    }

    /// The status of this member.
    pub fn own_status(&self) -> MemberStatus {
        self.member.status()
    }

    /// The size of the state, and its limit.
    pub fn state_usage(&self) -> StateUsage {
        self.member.state_usage()
    }

    /// The numbers of nodes and leases.
    pub fn state_stats(&self) -> StateStats {
        self.member.state_stats()
    }

    /// The numbers of this member's watches.
    pub fn watch_stats(&self) -> WatchStats {
        self.member.watch_stats()
    }

    /// The durations of this member's flushes and commits.
    pub fn timings(&self) -> &WriteTimings {
        self.member.timings()
    }
}
