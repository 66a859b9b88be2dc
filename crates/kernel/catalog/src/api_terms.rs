//! Translates the kernel's types into those of the HTTP API, so that all routes use the same words for them.

use orana_access::ProtocolKind;
use orana_api::processes::InstanceState;
use orana_api::status::ProvisionalChanges;
use orana_api::{Protocol, cluster};
use orana_member::membership::MemberRole;
use orana_member::{MemberHandle, StateCheck, wall_time};
use orana_state::pod::PodPhase;

use crate::instance::Health;

/// The role of a member in answers of the API.
pub fn describe_member_role(role: MemberRole) -> cluster::MemberRole {
    match role {
        MemberRole::Leader => cluster::MemberRole::Leader,
        MemberRole::Follower => cluster::MemberRole::Follower,
        MemberRole::Learner => cluster::MemberRole::Learner,
    }
}

/// The result of a member's digest comparison in answers of the API.
pub fn describe_state_check(check: StateCheck) -> cluster::StateCheck {
    match check {
        StateCheck::Unchecked => cluster::StateCheck::Unchecked,
        StateCheck::Matches => cluster::StateCheck::Matches,
        StateCheck::Disputed => cluster::StateCheck::Disputed,
        StateCheck::Outvoted => cluster::StateCheck::Outvoted,
    }
}

/// `None` while the member serves the replicated state.
pub fn describe_provisional(member: &MemberHandle) -> Option<ProvisionalChanges> {
    let status = member.provisional_status()?;
    Some(ProvisionalChanges {
        duration_ms: (wall_time() - status.since).as_millis() as u64,
        registrations: status.registrations,
        deregistrations: status.deregistrations,
        others_may_lead: status.others_may_lead,
        merging: status.is_merging,
    })
}

/// The protocol of a connection in answers of the API.
pub fn describe_protocol_kind(protocol: ProtocolKind) -> Protocol {
    match protocol {
        ProtocolKind::ZooKeeper => Protocol::ZooKeeper,
        ProtocolKind::Nacos => Protocol::Nacos,
        ProtocolKind::Eureka => Protocol::Eureka,
        ProtocolKind::Dubbo => Protocol::Dubbo,
        ProtocolKind::Http => Protocol::Http,
    }
}

/// The state of an instance in answers of the API.
pub fn describe_health(health: &Health) -> InstanceState {
    match health {
        Health::Up => InstanceState::Up,
        Health::Starting(_) => InstanceState::Starting,
        Health::Suspect | Health::Disconnected | Health::Hidden => InstanceState::Suspect,
        Health::Unhealthy(_) => InstanceState::Unhealthy,
        Health::Disabled(_) => InstanceState::Disabled,
        Health::Drained => InstanceState::Drained,
        Health::Pod { is_listed: true, .. } => InstanceState::Suspect,
        Health::Pod { phase, .. } if phase.is_ending() => InstanceState::Terminating,
        Health::Pod {
            phase: PodPhase::Failing,
            ..
        } => InstanceState::Unhealthy,
        Health::Pod { .. } => InstanceState::Starting,
    }
}
