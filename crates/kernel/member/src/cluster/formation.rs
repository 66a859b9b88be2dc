//! Forms a cluster with the configured members, or joins theirs, and tells the others the addresses of this
//! member.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::{CALL_TIMEOUT, ClusterMember, MEMBERSHIP_INTERVAL, decode, encode, timeout_of};
use crate::cluster::membership::{
    ChangeError, ExpectedPeer, FormationDecision, MemberAddresses, PeerPhase, PeerResponse, WaitReason,
    decide_formation,
};
use crate::error::StartError;
use crate::peer::{CallError, CallResult, ClusterId, HandshakeRejection, MemberId, PeerError, PeerService};
use crate::raft::{Leadership, method};
use crate::start_progress::StartProgress;
use crate::store::{MemberIdentity, StoreError};

/// How often a member polls its peers while a cluster forms.
const FORMATION_INTERVAL: Duration = Duration::from_millis(100);
/// Interval at which a waiting member repeats its reason in the log.
const WAITING_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The status that others receive while this member has no cluster.
#[derive(Default)]
pub(super) struct FormationStatus {
    seen: BTreeSet<MemberId>,
    expected: usize,
    /// The addresses of this member.
    addresses: MemberAddresses,
    /// The cluster that another member is about to form.
    adopted: Option<ClusterId>,
}

/// The answer to [`method::STATUS`].
#[derive(Serialize, Deserialize)]
pub(super) struct PeerStatus {
    phase: PeerPhase,
    /// The addresses that the member reports for itself.
    addresses: MemberAddresses,
}

/// The request [`method::ADOPT`].
#[derive(Serialize, Deserialize)]
pub(super) struct NewCluster {
    cluster: ClusterId,
    members: BTreeSet<MemberId>,
}

/// The request [`method::JOIN`].
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct JoinRequest {
    member: MemberId,
    addresses: MemberAddresses,
}

/// Why an attempt to form or join a cluster failed. The member logs it and tries again.
#[derive(Debug, thiserror::Error)]
enum FormationError {
    #[error("this member belongs to no cluster; set `--peers` or `--join`")]
    NoPeers,
    #[error("set `--peer-address` to the address at which the others reach this member")]
    NoPeerAddress,
    #[error(
        "this member holds data of cluster {0}, to which its peers do not belong; check `--peers`, or move its data \
         directory away to add it as a new member"
    )]
    OtherCluster(ClusterId),
    #[error("{0}")]
    Waiting(WaitReason),
    #[error("{address} does not agree: {source}")]
    NotAdopted { address: String, source: PeerError },
    #[error("cannot join the cluster of {address}: {source}")]
    NotJoined { address: String, source: ChangeError },
    #[error("{}", describe_all(.0))]
    Several(Vec<FormationError>),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Start(#[from] StartError),
}

fn describe_all(errors: &[FormationError]) -> String {
    let mut messages: Vec<String> = errors.iter().map(ToString::to_string).collect();
    messages.dedup();
    messages.join("; ")
}

impl ClusterMember {
    /// Sets the addresses that the others are told. An empty peer address is replaced by the one in the list
    /// of members that leads back to this member.
    pub(crate) fn set_addresses(&self, addresses: MemberAddresses) {
        self.formation.lock().addresses = addresses;
    }

    pub(super) fn status(&self) -> PeerStatus {
        let formation = self.formation.lock();
        // A member with a log is not empty, even if it is still joining. If the store fails, so does `adopt`.
        let phase = match self.hello().cluster.or_else(|| self.cluster_of_log().ok()?) {
            Some(cluster) => PeerPhase::Member(cluster),
            None => PeerPhase::Empty {
                seen: formation.seen.clone(),
                expected: formation.expected,
            },
        };
        PeerStatus {
            phase,
            addresses: formation.addresses.clone(),
        }
    }

    /// Another member is about to form a cluster with this one.
    pub(super) fn adopt(&self, new: &NewCluster) -> CallResult {
        let mut formation = self.formation.lock();
        if self.hello().cluster.is_some() || formation.seen != new.members {
            return Err(CallError::FormationConflict);
        }
        self.check_log_belongs_to(new.cluster).map_err(|error| match error {
            FormationError::Store(error) => CallError::storage(error),
            _ => CallError::FormationConflict,
        })?;
        self.save_cluster(new.cluster).map_err(CallError::storage)?;
        formation.adopted = Some(new.cluster);
        Ok(Vec::new())
    }

    /// Forms a cluster with the members at `peers`, or joins theirs. Returns once this member belongs to it.
    pub(crate) async fn find_cluster(
        &self,
        peers: &[String],
        join: Option<&str>,
        progress: &watch::Sender<StartProgress>,
    ) -> Result<(), StartError> {
        // The entry that adds this member may have been lost in a leader change. If the member kept its cluster ID, its
        // peers would then reject it as a removed member.
        if self.raft.has_member(self.member) && !self.has_joined() {
            self.links.set_cluster(None);
        }
        // One id for all attempts. A busy member can try again before its engine reports that the last attempt has
        // succeeded, and another member would then adopt an id that the cluster does not have.
        let new_cluster = ClusterId(getrandom::u64().map_err(StartError::Random)?);
        let previous_cluster = self.cluster_of_log()?;
        let mut last_reason = String::new();
        let mut logged = Instant::now();
        while !self.has_joined() && self.removal().is_none() {
            let attempt = match (join, self.ask_peers(peers).await) {
                (Some(address), _) => self.join(address).await,
                (None, peers) if peers.is_empty() => Err(FormationError::NoPeers),
                (None, peers) => match decide_formation(self.member, &peers) {
                    FormationDecision::Form(members) => self.form(new_cluster, members, &peers).await,
                    FormationDecision::Join { addresses, .. } => self.join_any(&addresses).await,
                    FormationDecision::Wait(reason) => Err(match (reason, previous_cluster) {
                        (WaitReason::FormedBy(_), Some(previous)) => FormationError::OtherCluster(previous),
                        (reason, _) => FormationError::Waiting(reason),
                    }),
                },
            };
            if let Err(reason) = attempt.map_err(|error| error.to_string())
                && (reason != last_reason || logged.elapsed() > WAITING_LOG_INTERVAL)
            {
                let state = StartProgress::WaitingForMembers(reason.clone());
                tracing::info!("{state}");
                progress.send_replace(state);
                (last_reason, logged) = (reason, Instant::now());
            }
            tokio::time::sleep(FORMATION_INTERVAL).await;
        }
        Ok(())
    }

    /// Whether this member belongs to a cluster. Until the entry that adds it is committed, it can be lost
    /// with its leader.
    pub(super) fn has_joined(&self) -> bool {
        let committed = self.raft.find_in_members(self.member);
        self.is_voter() || committed.is_some_and(|(_, is_member)| is_member)
    }

    /// Asks all configured addresses at the same time.
    async fn ask_peers(&self, peers: &[String]) -> Vec<ExpectedPeer> {
        let asked = join_all(peers.iter().map(|address| async move {
            let response = match self.ask(address).await {
                Ok((member, status)) => PeerResponse::Answered(member, status.phase),
                Err(PeerError::Rejected(HandshakeRejection::Itself)) => PeerResponse::Itself,
                // The caller includes the address in its message.
                Err(PeerError::Unreachable { reason, .. }) => PeerResponse::Missing(reason),
                Err(error) => PeerResponse::Missing(error.to_string()),
            };
            ExpectedPeer {
                address: address.clone(),
                response,
            }
        }));
        let asked = asked.await;
        let mut formation = self.formation.lock();
        formation.expected = peers.len();
        formation.seen = BTreeSet::new();
        for peer in &asked {
            match &peer.response {
                PeerResponse::Itself => {
                    formation.seen.insert(self.member);
                    if formation.addresses.peer.is_empty() {
                        formation.addresses.peer.clone_from(&peer.address);
                    }
                }
                PeerResponse::Answered(member, _) => _ = formation.seen.insert(*member),
                PeerResponse::Missing(_) => {}
            }
        }
        asked
    }

    async fn ask(&self, address: &str) -> Result<(MemberId, PeerStatus), PeerError> {
        let connection = self.links.open_address(address).await?;
        let status = connection.call(method::STATUS, Vec::new(), CALL_TIMEOUT).await?;
        Ok((connection.peer().member, decode(&status)?))
    }

    /// Forms a cluster after all other members have agreed.
    async fn form(
        &self,
        cluster: ClusterId,
        members: BTreeSet<MemberId>,
        peers: &[ExpectedPeer],
    ) -> Result<(), FormationError> {
        self.check_log_belongs_to(cluster)?;
        let mut addresses = BTreeMap::from([(self.member, self.formation.lock().addresses.clone())]);
        let new = NewCluster {
            cluster,
            members: members.clone(),
        };
        for peer in peers {
            let PeerResponse::Answered(member, _) = &peer.response else {
                continue;
            };
            let agreeing = async {
                let connection = self.links.open_address(&peer.address).await?;
                let body = encode(&new)?;
                connection.call(method::ADOPT, body, CALL_TIMEOUT).await?;
                self.ask(&peer.address).await
            };
            let (_, status) = agreeing.await.map_err(|source| FormationError::NotAdopted {
                address: peer.address.clone(),
                source,
            })?;
            let mut reported = status.addresses;
            if reported.peer.is_empty() {
                reported.peer.clone_from(&peer.address);
            }
            addresses.insert(*member, reported);
        }
        // Entries may have arrived in the meantime.
        self.check_log_belongs_to(cluster)?;
        self.save_cluster(cluster)?;
        self.formation.lock().adopted = Some(cluster);
        let others = addresses.iter().filter(|(member, _)| **member != self.member);
        let others = others
            .map(|(member, addresses)| (*member, addresses.peer.clone()))
            .collect();
        self.links.set_members(&others);
        tracing::info!(%cluster, members = members.len(), "forming a new cluster");
        self.raft.initialize(addresses).await.map_err(FormationError::Start)
    }

    async fn join_any(&self, addresses: &[String]) -> Result<(), FormationError> {
        let mut reasons = Vec::new();
        for address in addresses {
            match self.join(address).await {
                Ok(()) => return Ok(()),
                Err(reason) => reasons.push(reason),
            }
        }
        Err(FormationError::Several(reasons))
    }

    async fn join(&self, address: &str) -> Result<(), FormationError> {
        let request = JoinRequest {
            member: self.member,
            addresses: self.formation.lock().addresses.clone(),
        };
        if request.addresses.peer.is_empty() {
            return Err(FormationError::NoPeerAddress);
        }
        let failed = |source| FormationError::NotJoined {
            address: address.to_owned(),
            source,
        };
        let connection = self.links.open_address(address).await;
        let connection = connection.map_err(ChangeError::Peer).map_err(failed)?;
        // A peer that gets its cluster ID after the handshake would add this member without telling it the ID.
        let cluster = connection
            .peer()
            .cluster
            .ok_or(ChangeError::NoCluster)
            .map_err(failed)?;
        self.check_log_belongs_to(cluster)?;
        // This precedes the call, because this member receives the log even if the response is lost.
        self.save_cluster(cluster)?;
        self.formation.lock().adopted = Some(cluster);
        // The member may have to ask the leader.
        let timeout = CALL_TIMEOUT + timeout_of(method::JOIN);
        let joining = async {
            let response = connection.call(method::JOIN, encode(&request)?, timeout).await?;
            decode::<Result<(), ChangeError>>(&response)?
        };
        joining.await.map_err(failed)
    }

    /// Saves the cluster that this member belongs to.
    pub(crate) fn confirm_cluster(&self) -> Result<(), StartError> {
        let known = self
            .raft
            .store()?
            .member()?
            .and_then(|identity| identity.cluster)
            .map(ClusterId);
        let adopted = self.formation.lock().adopted;
        let cluster = match adopted.or(known) {
            Some(cluster) => cluster,
            // It was a cluster of one until now.
            None => ClusterId(getrandom::u64().map_err(StartError::Random)?),
        };
        self.save_cluster(cluster)?;
        self.links.set_cluster(Some(cluster));
        Ok(())
    }

    /// Fails if this member has received entries from another cluster, which it can do before it has fully joined.
    /// Raft would take them for the entries of `cluster` that have the same term and index.
    fn check_log_belongs_to(&self, cluster: ClusterId) -> Result<(), FormationError> {
        match self.cluster_of_log()? {
            Some(own) if own != cluster => Err(FormationError::OtherCluster(own)),
            _ => Ok(()),
        }
    }

    /// The cluster that this member's log comes from; `None` if it has no log.
    fn cluster_of_log(&self) -> Result<Option<ClusterId>, StoreError> {
        let store = self.raft.store()?;
        if !store.has_log()? {
            return Ok(None);
        }
        Ok(store.member()?.and_then(|identity| identity.cluster).map(ClusterId))
    }

    /// The cluster ID takes effect once this member has a log. It is saved first, in case the process exits in between.
    fn save_cluster(&self, cluster: ClusterId) -> Result<(), StoreError> {
        let identity = MemberIdentity {
            member: self.member.0,
            cluster: Some(cluster.0),
        };
        crate::runtime::blocking::block_in_place(|| self.raft.store()?.save_member(identity))
    }

    /// Adds a new member to the cluster, or changes the addresses of a member. A new one votes once it has
    /// received the log.
    pub(super) async fn add(&self, request: JoinRequest) -> Result<(), ChangeError> {
        self.hello().cluster.ok_or(ChangeError::NoCluster)?;
        // Update the link first, because electing the leader that changes the member list may need that member's vote.
        self.links.set_address(request.member, &request.addresses.peer);
        match self.raft.leader() {
            Leadership::Own { .. } => {}
            Leadership::Other { leader, .. } => return self.request_change(leader, method::JOIN, &request).await,
            Leadership::Unknown => return Err(ChangeError::NoLeader),
        }
        let JoinRequest { member, addresses } = request;
        match self.addresses_of(member) {
            None => {
                tracing::info!(%member, address = addresses.peer, "a new member joins the cluster");
                self.raft.add_learner(member, addresses).await
            }
            Some(known) if known != addresses => {
                tracing::info!(%member, address = addresses.peer, client_address = addresses.client, "a member has other addresses");
                self.raft.set_addresses(member, addresses).await
            }
            Some(_) => Ok(()),
        }
    }

    /// Tells all other members the addresses of this one. They may have no leader until they can connect to
    /// this member, and this member does not know the leader until the leader can connect to it.
    async fn add_through_others(&self, request: &JoinRequest) -> Result<(), ChangeError> {
        let members = self.raft.members().into_iter().map(|(report, _)| report.member);
        let others = members.filter(|other| *other != self.member);
        let responses = join_all(others.map(|other| self.request_change(other, method::JOIN, request)));
        let no_member = Err(ChangeError::NoOtherMember);
        responses.await.into_iter().reduce(Result::or).unwrap_or(no_member)
    }

    /// The addresses of a member, as the others know them. `None` if there is no such member.
    fn addresses_of(&self, member: MemberId) -> Option<MemberAddresses> {
        let mut members = self.raft.members().into_iter();
        members
            .find(|(report, _)| report.member == member)
            .map(|(_, addresses)| addresses)
    }
}

/// Tells the cluster the addresses of this member, if they have changed or if this was a cluster of one.
pub(super) async fn announce_addresses(member: Arc<ClusterMember>, peers: Vec<String>) {
    loop {
        if member.formation.lock().addresses.peer.is_empty() {
            let asked = member.ask_peers(&peers).await;
            let is_missing = |peer: &ExpectedPeer| matches!(peer.response, PeerResponse::Missing(_));
            // The name of this member may not resolve yet.
            if member.formation.lock().addresses.peer.is_empty() && asked.iter().any(is_missing) {
                tokio::time::sleep(MEMBERSHIP_INTERVAL).await;
                continue;
            }
        }
        let addresses = member.formation.lock().addresses.clone();
        if addresses.peer.is_empty() || member.addresses_of(member.member).as_ref() == Some(&addresses) {
            return;
        }
        let request = JoinRequest {
            member: member.member,
            addresses,
        };
        let announced = match member.raft.leader() {
            Leadership::Own { .. } => member.add(request).await,
            _ => member.add_through_others(&request).await,
        };
        if let Err(reason) = announced {
            tracing::debug!(%reason, "the addresses of this member are not known to the others yet");
        }
        tokio::time::sleep(MEMBERSHIP_INTERVAL).await;
    }
}
