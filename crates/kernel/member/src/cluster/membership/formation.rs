//! Decides what a member with an empty data directory does: form a new cluster, join an existing one, or
//! wait.
//!
//! Two halves that each form a cluster would be two registries with different data. So a cluster forms only if every
//! configured address has responded, all members are empty, and all of them see the same members. Then the member with
//! the smallest ID forms the cluster, and the others wait for its first message.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::peer::{ClusterId, MemberId};

/// The state of a member, as it reports it to others.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PeerPhase {
    /// The data directory is empty.
    Empty {
        /// The members that have answered at the addresses in its own list, with itself.
        seen: BTreeSet<MemberId>,
        /// Number of addresses in its own list.
        expected: usize,
    },
    /// It belongs to a cluster.
    Member(ClusterId),
}

/// The latest answer from an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerResponse {
    /// The address leads back to this member.
    Itself,
    /// Another member has answered.
    Answered(MemberId, PeerPhase),
    /// No answer yet, with the reason.
    Missing(String),
}

/// An entry of the configured list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedPeer {
    /// The address as configured.
    pub address: String,
    /// The latest answer.
    pub response: PeerResponse,
}

/// The next step of an empty member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FormationDecision {
    /// Form a cluster of these members.
    Form(BTreeSet<MemberId>),
    /// Ask the members at these addresses in turn to add this member. Some may be removed or isolated.
    Join {
        /// The addresses.
        addresses: Vec<String>,
        /// The cluster.
        cluster: ClusterId,
    },
    /// Ask again later.
    Wait(WaitReason),
}

/// Why a new cluster cannot form yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WaitReason {
    /// These addresses have not answered, each with the reason.
    Missing(Vec<(String, String)>),
    /// No address leads back to this member.
    NotListed,
    /// Two addresses lead to the same member.
    SameMember(String, String),
    /// Another member has not seen the same members yet, or its list differs.
    ListsDiffer {
        /// The address of the other member.
        address: String,
        /// Number of members that have answered it.
        seen: usize,
        /// Number of addresses in its list.
        expected: usize,
        /// Number of addresses in the list of this member.
        own: usize,
    },
    /// The member with the smallest id forms the cluster.
    FormedBy(MemberId),
    /// The members belong to different clusters.
    SeveralClusters(ClusterId, ClusterId),
}

/// Decides the next step of the empty member `own`.
pub fn decide_formation(own: MemberId, peers: &[ExpectedPeer]) -> FormationDecision {
    let wait = FormationDecision::Wait;
    if let Some((_, cluster)) = clusters(peers).next() {
        return match clusters(peers).find(|(_, other)| *other != cluster) {
            Some((_, other)) => wait(WaitReason::SeveralClusters(cluster, other)),
            None => FormationDecision::Join {
                addresses: clusters(peers).map(|(peer, _)| peer.address.clone()).collect(),
                cluster,
            },
        };
    }
    let missing: Vec<_> = peers
        .iter()
        .filter_map(|peer| match &peer.response {
            PeerResponse::Missing(reason) => Some((peer.address.clone(), reason.clone())),
            _ => None,
        })
        .collect();
    if !missing.is_empty() {
        return wait(WaitReason::Missing(missing));
    }
    let mut members: Vec<(MemberId, &str)> = Vec::new();
    for peer in peers {
        let member = match &peer.response {
            PeerResponse::Answered(member, _) => *member,
            _ => own,
        };
        if let Some((_, first)) = members.iter().find(|(known, _)| *known == member) {
            return wait(WaitReason::SameMember((*first).to_owned(), peer.address.clone()));
        }
        members.push((member, &peer.address));
    }
    let members: BTreeSet<_> = members.into_iter().map(|(member, _)| member).collect();
    if !members.contains(&own) {
        return wait(WaitReason::NotListed);
    }
    let differing = peers.iter().find_map(|peer| match &peer.response {
        PeerResponse::Answered(_, PeerPhase::Empty { seen, expected })
            if *seen != members || *expected != members.len() =>
        {
            Some(WaitReason::ListsDiffer {
                address: peer.address.clone(),
                seen: seen.len(),
                expected: *expected,
                own: members.len(),
            })
        }
        _ => None,
    });
    match (differing, members.first()) {
        (Some(differing), _) => wait(differing),
        (None, Some(first)) if *first != own => wait(WaitReason::FormedBy(*first)),
        _ => FormationDecision::Form(members),
    }
}

fn clusters(peers: &[ExpectedPeer]) -> impl Iterator<Item = (&ExpectedPeer, ClusterId)> {
    peers.iter().filter_map(|peer| match &peer.response {
        PeerResponse::Answered(_, PeerPhase::Member(cluster)) => Some((peer, *cluster)),
        _ => None,
    })
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WaitReason::Missing(missing) => {
                f.write_str("a new cluster forms when all members in `--peers` have responded; missing: ")?;
                for (at, (address, reason)) in missing.iter().enumerate() {
                    write!(f, "{}{address} ({reason})", if at == 0 { "" } else { ", " })?;
                }
                Ok(())
            }
            WaitReason::NotListed => f.write_str(
                "none of the addresses in `--peers` leads to this member; add the address at which the others reach it",
            ),
            WaitReason::SameMember(first, second) => {
                write!(
                    f,
                    "{first} and {second} in `--peers` lead to the same member; remove one of them"
                )
            }
            // It has not asked yet.
            WaitReason::ListsDiffer {
                address, expected: 0, ..
            } => write!(f, "the member at {address} has just started"),
            WaitReason::ListsDiffer {
                address, expected, own, ..
            } if expected != own => write!(
                f,
                "the member at {address} has {expected} addresses in its `--peers`, and this one has {own}; correct one of \
                 the lists"
            ),
            WaitReason::ListsDiffer {
                address,
                seen,
                expected,
                ..
            } if seen < expected => write!(
                f,
                "the member at {address} has responses from {seen} of the {expected} addresses in its `--peers`; its \
                 log says what is missing"
            ),
            WaitReason::ListsDiffer { address, .. } => write!(
                f,
                "the addresses in `--peers` of the member at {address} lead to other members than those of this member; \
                 compare the lists"
            ),
            WaitReason::FormedBy(member) => write!(f, "member {member} forms the cluster"),
            WaitReason::SeveralClusters(first, second) => write!(
                f,
                "the members in `--peers` belong to different clusters, {first} and {second}; correct the list"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(members: &[u64]) -> BTreeSet<MemberId> {
        members.iter().copied().map(MemberId).collect()
    }

    fn peer(address: &str, response: PeerResponse) -> ExpectedPeer {
        ExpectedPeer {
            address: address.to_owned(),
            response,
        }
    }

    fn empty(member: u64, seen: &[u64], expected: usize) -> PeerResponse {
        let seen = set(seen);
        PeerResponse::Answered(MemberId(member), PeerPhase::Empty { seen, expected })
    }

    fn reason(own: u64, peers: &[ExpectedPeer]) -> String {
        match decide_formation(MemberId(own), peers) {
            FormationDecision::Wait(reason) => reason.to_string(),
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn one_member_forms_the_cluster_once_all_see_the_same_members() {
        let peers = [
            peer("a:1", PeerResponse::Itself),
            peer("b:1", empty(2, &[1, 2, 3], 3)),
            peer("c:1", empty(3, &[1, 2, 3], 3)),
        ];
        assert_eq!(
            decide_formation(MemberId(1), &peers),
            FormationDecision::Form(set(&[1, 2, 3]))
        );
        let peers = [
            peer("a:1", empty(1, &[1, 2, 3], 3)),
            peer("b:1", PeerResponse::Itself),
            peer("c:1", empty(3, &[1, 2, 3], 3)),
        ];
        assert!(reason(2, &peers).contains("member 1 forms the cluster"));
    }

    #[test]
    fn no_cluster_forms_while_a_member_is_missing_or_sees_others() {
        let missing = [
            peer("a:1", PeerResponse::Itself),
            peer("b:1", empty(2, &[1, 2], 3)),
            peer("c:1", PeerResponse::Missing("unknown host".into())),
        ];
        let text = reason(1, &missing);
        assert!(text.ends_with("missing: c:1 (unknown host)"), "{text}");
        for (seen, expected) in [(&[1, 2][..], 3), (&[1, 2][..], 2), (&[1, 2, 4][..], 3)] {
            let differing = [
                peer("a:1", PeerResponse::Itself),
                peer("b:1", empty(2, seen, expected)),
                peer("c:1", empty(3, &[1, 2, 3], 3)),
            ];
            assert!(reason(1, &differing).contains("b:1"));
        }
    }

    #[test]
    fn errors_in_the_list_are_named() {
        let twice = [
            peer("a:1", PeerResponse::Itself),
            peer("b:1", empty(2, &[], 3)),
            peer("alias:1", empty(2, &[], 3)),
        ];
        assert!(reason(1, &twice).starts_with("b:1 and alias:1"));
        let unlisted = [peer("b:1", empty(2, &[2], 1))];
        assert!(reason(1, &unlisted).contains("leads to this member"));
    }

    #[test]
    fn an_empty_member_joins_the_cluster_of_the_others() {
        let member = |member, cluster| PeerResponse::Answered(MemberId(member), PeerPhase::Member(ClusterId(cluster)));
        let peers = [
            peer("a:1", PeerResponse::Itself),
            peer("b:1", PeerResponse::Missing("refused".into())),
            peer("c:1", member(3, 9)),
            peer("d:1", member(4, 9)),
        ];
        let expected = FormationDecision::Join {
            addresses: vec!["c:1".into(), "d:1".into()],
            cluster: ClusterId(9),
        };
        assert_eq!(decide_formation(MemberId(1), &peers), expected);
        let two = [peer("b:1", member(2, 8)), peer("c:1", member(3, 9))];
        assert!(reason(1, &two).contains("different clusters"));
    }
}
