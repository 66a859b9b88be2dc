//! The findings about instances that several features need: why one is not serving, and whether it is reachable.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use orana_access::Caller;
use orana_api::findings::Finding;
use orana_catalog::{DisabledCause, Health, Instance, ProbeOwner, Service, StartPhase, UnhealthyCause};
use orana_core::Timestamp;
use orana_state::AccountId;
use orana_state::pod::PodPhase;

use crate::Kernel;

/// `None` if the instance is serving. A fault has the severity `Warning`, and what is intended has `Info`.
pub fn why_not_serving(instance: &Instance) -> Option<Finding> {
    let health = instance.health(Timestamp::MAX);
    let address = || instance.address.to_string();
    Some(match health {
        Health::Up | Health::Starting(StartPhase::WarmingUp) => return None,
        Health::Starting(_) => Finding::Starting { address: address() },
        Health::Suspect | Health::Unhealthy(UnhealthyCause::MissedHeartbeats) => {
            Finding::MissedHeartbeats { address: address() }
        }
        Health::Disconnected | Health::Hidden => Finding::Disconnected { address: address() },
        Health::Unhealthy(UnhealthyCause::Reported) => Finding::ReportedDown { address: address() },
        Health::Unhealthy(UnhealthyCause::FailedCheck(_)) => Finding::FailedCheck { address: address() },
        Health::Disabled(DisabledCause::Registered) => Finding::DisabledByClient { address: address() },
        Health::Disabled(DisabledCause::Operator { by, .. }) => Finding::DisabledByOperator {
            address: address(),
            user: by.to_string(),
        },
        Health::Disabled(DisabledCause::ZeroWeight { .. }) => Finding::ZeroWeight { address: address() },
        Health::Pod { phase, .. } if phase.is_ending() => Finding::PodTerminating { address: address() },
        Health::Pod {
            phase: PodPhase::Failing,
            ..
        } => Finding::PodNotReady { address: address() },
        Health::Pod { .. } => Finding::Starting { address: address() },
        Health::Drained => Finding::Drained {
            address: address(),
            reason: None,
            ends_at: None,
        },
    })
}

/// One example of each reason why these instances are not serving. Faults come first.
pub fn reasons_for_absence<'i>(instances: impl Iterator<Item = &'i Instance>) -> Vec<Finding> {
    let mut kinds = BTreeSet::new();
    let all = instances.filter_map(why_not_serving);
    let mut reasons = Vec::from_iter(all.filter(|reason| kinds.insert(reason.kind())));
    reasons.sort_by_key(Finding::severity);
    reasons
}

/// `attempts` has each address with whether a connection succeeded. A registry often has no route to pods, so a failure
/// counts only beside a success.
fn judge_reachability(service: String, attempts: Vec<(String, bool)>) -> Finding {
    let reached = attempts.iter().filter(|(_, is_reached)| *is_reached).count();
    let failed = attempts.into_iter().filter(|(_, is_reached)| !is_reached);
    let addresses = Vec::from_iter(failed.map(|(address, _)| address));
    match (reached, addresses.len()) {
        (0, _) => Finding::ReachabilityUnknown { service },
        (_, 0) => Finding::InstancesReachable { service, reached },
        _ => Finding::InstancesUnreachable {
            service,
            addresses,
            reached,
        },
    }
}

impl Kernel {
    /// Tries to connect to these providers of a service, which takes about a second. The caller bounds their number.
    pub async fn test_reachability(&self, caller: &Caller, service: &Service, providers: &[&Instance]) -> Finding {
        let account = caller.account_name().as_deref().map(AccountId::new);
        let owner = &ProbeOwner::new(account, &service.id.namespace);
        let mut attempts = Vec::new();
        for provider in providers {
            let address = service.called_address(provider).into_owned();
            attempts.push(async move {
                let is_reached = self.catalog.can_connect(owner.clone(), &address).await?;
                Some((address.to_string(), is_reached))
            });
        }
        let attempts = join_all(attempts).await.into_iter().flatten().collect();
        judge_reachability(service.id.to_string(), attempts)
    }
}

#[cfg(test)]
mod tests {
    use orana_api::findings::FindingKind;

    use super::*;

    #[test]
    fn an_instance_is_unreachable_only_if_a_sibling_is_reachable() {
        for (results, expected) in [
            (&[true, false][..], FindingKind::InstancesUnreachable),
            (&[true, true], FindingKind::InstancesReachable),
            (&[false, false], FindingKind::ReachabilityUnknown),
            (&[], FindingKind::ReachabilityUnknown),
        ] {
            let attempts = results.iter().map(|is_reached| (String::new(), *is_reached));
            assert_eq!(
                judge_reachability(String::new(), attempts.collect()).kind(),
                expected,
                "{results:?}"
            );
        }
    }
}
