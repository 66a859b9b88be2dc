//! Writes registrations to the tree in the same way as Dubbo's ZooKeeper client: parent directories are
//! persistent, the node of the URL belongs to a lease. Each write depends on the current state. If
//! another client changes the tree at the same time, the next write is decided again.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use orana_member::{MemberError, MemberHandle, UnknownOutcome};
use orana_state::audit::USER_SCHEME;
use orana_state::{
    AclEntry, ClientIdentities, ClientIdentity, Command, CommandAction, CommandEffect, CommandOutcome, LeaseId,
    NodeLifetime, RejectionReason, State, WriteOp,
};

use crate::layout::RegistrationNode;

/// Maximum number of attempts if other clients change the same nodes.
const MAX_ATTEMPTS: usize = 8;

/// Why a registration failed.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum RegisterError {
    /// The member did not execute the write.
    #[error("the registry cannot write now: {0}; retry later")]
    Node(#[from] MemberError),
    /// The state rejected the write.
    #[error("the registry refused to write `{path}`: {rejection}")]
    Rejected { path: Arc<str>, rejection: RejectionReason },
    /// Other clients changed the same nodes at every attempt.
    #[error("other clients keep changing `{0}`; retry later")]
    Contested(Arc<str>),
    /// The system provides no random numbers.
    #[error("the system provides no random numbers: {0}")]
    NoRandomness(getrandom::Error),
}

/// Writes registrations for one client address.
pub(crate) struct RegistrationWriter {
    member: MemberHandle,
    identities: ClientIdentities,
    /// Data of the nodes: the client address, as the ZooKeeper clients of Dubbo store it. Only operators
    /// read it.
    data: Vec<u8>,
}

impl RegistrationWriter {
    /// The writes are charged to `account`, if the client has one.
    pub(crate) fn new(member: MemberHandle, peer: IpAddr, account: Option<&str>) -> RegistrationWriter {
        let address = peer.to_canonical().to_string();
        let identity = |scheme: &str, id: &str| ClientIdentity {
            scheme: scheme.into(),
            id: id.into(),
        };
        let user = account.map(|name| identity(USER_SCHEME, name));
        RegistrationWriter {
            member,
            identities: [identity("dubbo", &address), identity("ip", &address)]
                .into_iter()
                .chain(user)
                .collect(),
            data: address.into_bytes(),
        }
    }

    /// Grants a new lease.
    pub(crate) async fn grant(&self, period: Duration) -> Result<LeaseId, RegisterError> {
        let period_ms = u32::try_from(period.as_millis()).unwrap_or(u32::MAX);
        let mut secret = [0; 16];
        getrandom::fill(&mut secret).map_err(RegisterError::NoRandomness)?;
        let outcome = self
            .propose(
                None,
                CommandAction::Grant {
                    period_ms,
                    secret,
                    client: None,
                },
            )
            .await?;
        match outcome.result {
            Ok(CommandEffect::Granted(lease)) => Ok(lease),
            Ok(_) => Err(MemberError::OutcomeUnknown(UnknownOutcome::MissingLease).into()),
            Err(rejection) => Err(rejected_error("a lease", rejection)),
        }
    }

    /// Revokes a lease and removes its nodes.
    pub(crate) async fn revoke(&self, lease: LeaseId) -> Result<(), MemberError> {
        // A lease that has already ended is no error.
        self.propose(None, CommandAction::Revoke(lease)).await.map(drop)
    }

    /// Writes the node of a registration. An ephemeral node belongs to `lease`.
    pub(crate) async fn register(&self, node: &RegistrationNode, lease: Option<LeaseId>) -> Result<(), RegisterError> {
        let issuer = lease.filter(|_| node.lifetime == NodeLifetime::Ephemeral);
        for _ in 0..MAX_ATTEMPTS {
            let next_write = |state: &State| next_write(state, node, issuer, &self.data);
            let Some(action) = self.member.read(next_write) else {
                return Ok(());
            };
            match first_rejection(self.propose(issuer, action).await?) {
                Ok(()) => return Ok(()),
                // Another client changed the tree. Read it again.
                Err(RejectionReason::NodeExists | RejectionReason::NoNode) => {}
                Err(rejection) => return Err(rejected_error(&node.path, rejection)),
            }
        }
        Err(RegisterError::Contested(node.path.clone()))
    }

    /// Removes the node at `path`. A missing node is no error.
    pub(crate) async fn remove(&self, path: &Arc<str>) -> Result<(), RegisterError> {
        if self.member.read(|state| state.node(path).is_none()) {
            return Ok(());
        }
        let outcome = self.propose(None, CommandAction::Write(delete(path))).await?;
        match first_rejection(outcome) {
            Ok(()) | Err(RejectionReason::NoNode) => Ok(()),
            Err(rejection) => Err(rejected_error(path, rejection)),
        }
    }

    async fn propose(&self, issuer: Option<LeaseId>, action: CommandAction) -> Result<CommandOutcome, MemberError> {
        self.member.wait_for_capacity().await;
        let command = Command {
            issuer,
            identities: self.identities.clone(),
            received_at: None,
            payer: None,
            action,
        };
        self.member.propose(command).await
    }
}

fn delete(path: &Arc<str>) -> WriteOp {
    WriteOp::Delete {
        path: path.clone(),
        version: -1,
    }
}

fn rejected_error(path: &str, rejection: RejectionReason) -> RegisterError {
    let path = path.into();
    RegisterError::Rejected { path, rejection }
}

/// Decides the write that creates the node for `owner`, or for no lease if it is persistent. `None` if the
/// node exists already.
fn next_write(state: &State, node: &RegistrationNode, owner: Option<LeaseId>, data: &[u8]) -> Option<CommandAction> {
    let create = WriteOp::CreateWithParents {
        path: node.path.clone(),
        data: Some(data.to_vec()),
        acl: vec![AclEntry::open()],
        lifetime: node.lifetime,
        siblings: Vec::new(),
    };
    match state.node(&node.path).map(|node| node.stat().ephemeral_owner) {
        None => Some(CommandAction::Write(create)),
        Some(current) if current == owner.map_or(0, |lease| lease.0) => None,
        // The node belongs to another lease, or has another lifetime.
        Some(_) => Some(CommandAction::Multi(vec![delete(&node.path), create])),
    }
}

/// Returns the first rejection of a write, or of the operations of a multi.
fn first_rejection(outcome: CommandOutcome) -> Result<(), RejectionReason> {
    let CommandEffect::Multi(parts) = outcome.result? else {
        return Ok(());
    };
    let reasons = parts.into_iter().filter_map(Result::err);
    let mut own =
        reasons.filter(|rejection| !matches!(rejection, RejectionReason::RolledBack | RejectionReason::NotAttempted));
    own.next().map_or(Ok(()), Err)
}

#[cfg(test)]
mod tests {
    use orana_core::{ServiceUrl, Timestamp};
    use orana_state::LogEntry;

    use super::*;

    fn apply(state: &mut State, issuer: Option<LeaseId>, action: CommandAction) -> CommandOutcome {
        let command = Command {
            issuer,
            identities: [].into(),
            received_at: None,
            payer: None,
            action,
        };
        let entry = LogEntry {
            index: state.index() + 1,
            at: Timestamp::from_millis(1),
            commands: vec![command],
        };
        state.apply(&entry).outcomes.remove(0)
    }

    fn create(path: &str, lifetime: NodeLifetime) -> CommandAction {
        CommandAction::Write(WriteOp::Create {
            path: path.into(),
            data: None,
            acl: vec![AclEntry::open()],
            lifetime,
            sequential: false,
        })
    }

    fn lease(state: &mut State) -> LeaseId {
        let grant = CommandAction::Grant {
            period_ms: 1000,
            secret: [0; 16],
            client: None,
        };
        match apply(state, None, grant).result {
            Ok(CommandEffect::Granted(lease)) => lease,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_node_is_created_with_its_directories_and_taken_from_other_owners() {
        let node = RegistrationNode::from_url(&ServiceUrl::parse("dubbo://h:1/a.B").unwrap()).unwrap();
        let mut state = State::new();
        let (mine, other) = (lease(&mut state), lease(&mut state));
        for owner in [Some(other), Some(mine)] {
            let write = next_write(&state, &node, owner, b"h").expect("the node has another owner");
            assert_eq!(first_rejection(apply(&mut state, owner, write)), Ok(()));
            assert_eq!(next_write(&state, &node, owner, b"h"), None);
        }
        assert!(next_write(&state, &node, None, b"h").is_some());
        assert_eq!(
            state.node("/dubbo/a.B/providers").map(|node| node.child_count()),
            Some(1)
        );
    }

    #[test]
    fn the_rejected_operation_of_a_multi_gives_the_reason() {
        let mut state = State::new();
        let delete = WriteOp::Delete {
            path: "/none".into(),
            version: -1,
        };
        let CommandAction::Write(create) = create("/x", NodeLifetime::Persistent) else {
            unreachable!()
        };
        let outcome = apply(&mut state, None, CommandAction::Multi(vec![create, delete]));
        assert_eq!(first_rejection(outcome), Err(RejectionReason::NoNode));
    }
}
