//! Tests the simulator itself: with each deliberate bug, some seed must violate an invariant.

use std::sync::atomic::{AtomicBool, Ordering};

use orana_member::simulation::Bug;

use crate::model::disturbances::Fault;
use crate::model::names::{Protocol, Service, SiteId};
use crate::os::random::set_seed;
use crate::plan::{Operation, Plan};
use crate::replay::WorldKind;
use crate::search::{Report, in_parallel};

/// Each bug with a seed that catches it. If a change to the server makes the seed miss, the check searches for another
/// one and prints it; put that one here to keep the check fast.
const PLANTED_BUGS: [(Bug, u64); 25] = [
    (Bug::BlindMerge, 710_017),
    (Bug::LingeringConnection, 3_695_612),
    (Bug::MistakenReconnect, 11_937),
    (Bug::DroppedOverlay, 5322),
    (Bug::UnfilteredView, 20),
    (Bug::HastyDrain, 49),
    (Bug::LostPush, 0),
    (Bug::IgnoredTimeSetback, 1_798_850_154_792),
    (Bug::AbandonedRegistration, 421_472),
    (Bug::StaleSiteCopy, 49),
    (Bug::UnwrittenConfig, 1906),
    (Bug::ErasedDescription, 21),
    (Bug::OutdatedConfigRead, 184),
    (Bug::SplitVirtualAddress, 48),
    (Bug::UnmaskedDryRun, 16),
    (Bug::BlindRollout, 6),
    (Bug::EagerGate, 6),
    (Bug::ForgottenPod, 62),
    (Bug::VolatileVote, 3),
    (Bug::EarlyAcknowledgement, 235),
    (Bug::DeposedRevocation, 611),
    (Bug::UnfencedLock, 347),
    (Bug::RevivedSession, 23),
    (Bug::ResentTimedOutWrite, 7),
    (Bug::AcceptedDelayedWrite, 79),
];
const MAX_ATTEMPTS: usize = 200;

pub(crate) fn parse(name: &str) -> Result<Bug, String> {
    let bugs = PLANTED_BUGS.map(|(bug, _)| bug);
    bugs.into_iter()
        .find(|bug| format!("{bug:?}") == name)
        .ok_or_else(|| format!("expected one of {bugs:?}"))
}

/// Returns whether every bug was caught.
pub(crate) fn check() -> bool {
    let are_all_caught = AtomicBool::new(true);
    in_parallel(PLANTED_BUGS.into_iter(), |(bug, first)| {
        let mut seeds = (first..)
            .filter(|seed| WorldKind::of(*seed) == WorldKind::of(first))
            .filter(|seed| can_expose(*seed, bug))
            .take(MAX_ATTEMPTS);
        if !seeds.any(|seed| catches(seed, bug)) {
            println!("no seed catches {bug:?}");
            are_all_caught.store(false, Ordering::Relaxed);
        }
    });
    are_all_caught.into_inner()
}

/// Whether the plan of the seed has the features and faults that reach the bug. This only shortens the search.
fn can_expose(seed: u64, bug: Bug) -> bool {
    set_seed(seed);
    let plan = Plan::draw();
    // These worlds take longer, and few planted bugs need them.
    let needs_hostile = matches!(bug, Bug::UnfilteredView | Bug::SplitVirtualAddress);
    if plan.hostile.is_some() && WorldKind::of(seed) == WorldKind::Deployment && !needs_hostile {
        return false;
    }
    let has_only_partitions = plan.sites == [(SiteId::East, 3)] && plan.faults == [Fault::MemberPartition];
    match bug {
        Bug::DroppedOverlay => has_only_partitions && plan.has_pinned_clients,
        Bug::BlindMerge => {
            has_only_partitions
                && !plan.has_balancer
                && plan.second_fault.is_none()
                && plan.max_fault_interval.as_secs() < 60
        }
        Bug::UnwrittenConfig => !plan.config_teams.is_empty() && plan.faults == [Fault::FullDisk],
        Bug::UnfilteredView => plan.hostile.is_some(),
        Bug::SplitVirtualAddress => {
            plan.hostile.is_some_and(|hostile| hostile.shares_namespace)
                && plan.protocols.contains(&Protocol::Eureka)
                && plan.services.contains(&Service::Shop)
        }
        Bug::OutdatedConfigRead => has_only_partitions && plan.has_balancer && !plan.config_teams.is_empty(),
        Bug::UnmaskedDryRun => plan.has_rules && plan.has_auth,
        Bug::HastyDrain => plan.faults.is_empty() && plan.operations.contains(&Operation::Drain),
        Bug::LostPush => plan.faults.is_empty() && plan.protocols.contains(&Protocol::NacosGrpc),
        Bug::IgnoredTimeSetback => {
            plan.sites == [(SiteId::East, 1)]
                && plan.faults == [Fault::ClockJump]
                && plan.second_fault == Some(Fault::Crash)
                && plan.protocols.contains(&Protocol::NacosGrpc)
        }
        Bug::AbandonedRegistration => {
            plan.sites == [(SiteId::East, 3)]
                && plan.faults == [Fault::Pause]
                && plan.has_short_lives
                && !plan.has_auth
                && !plan.has_balancer
                && plan.second_fault.is_none()
                && !plan.protocols.contains(&Protocol::ZooKeeper)
                && !plan.protocols.contains(&Protocol::NacosGrpc)
        }
        Bug::MistakenReconnect => {
            plan.has_double_reconnects
                && plan.sites == [(SiteId::East, 3)]
                && plan.faults == [Fault::RollingRestart]
                && plan.protocols.contains(&Protocol::NacosGrpc)
        }
        Bug::StaleSiteCopy => plan.faults.is_empty() && plan.sites.len() > 1,
        Bug::LingeringConnection => {
            let protocols = [Protocol::NacosGrpc, Protocol::ZooKeeper];
            plan.sites == [(SiteId::East, 3)]
                && plan.faults == [Fault::Crash]
                && plan.second_fault == Some(Fault::BalancerRestart)
                && plan.max_fault_interval.as_secs() <= 10
                && protocols.iter().all(|protocol| plan.protocols.contains(protocol))
        }
        // The other kinds of worlds have no plan.
        _ => true,
    }
}

/// A seed that also fails without the bug proves nothing.
fn catches(seed: u64, bug: Bug) -> bool {
    let report = Report::of(seed, Some(bug));
    let violation = report.violation().filter(|_| Report::of(seed, None).has_passed());
    violation
        .inspect(|violation| println!("seed {seed} catches {bug:?}: {violation}"))
        .is_some()
}
