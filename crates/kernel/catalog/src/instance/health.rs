//! Explains the [`ServingStatus`] of an instance to operators: who disabled it, which check failed, and whether it is
//! still warming up. The status itself is decided in `orana-state`.

use std::fmt;

use orana_core::Timestamp;
use orana_state::gate::HoldReason;
use orana_state::pod::PodPhase;
use orana_state::setting::StatusOverride;
use orana_state::status::{NotServingReason, ServingStatus, SuspectReason, UnlistedReason};

use super::{Instance, Registration};

/// The health of an instance. It displays as a sentence with the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// It is serving.
    Up,
    /// It has just started.
    Starting(StartPhase),
    /// Its lease has run out. It stays listed, because many clients missed heartbeats at the same time.
    Suspect,
    /// Its client has lost its connection. It stays listed, because too few other instances remain.
    Disconnected,
    /// Its client may have exited. It is out of the lists until the client returns.
    Hidden,
    /// It does not work.
    Unhealthy(UnhealthyCause),
    /// It must not get calls.
    Disabled(DisabledCause),
    /// A drain has taken its address out of all lists.
    Drained,
    /// Its Kubernetes pod is out of service.
    Pod {
        /// Why the pod is out of service.
        phase: PodPhase,
        /// Whether the instance stays listed, because too few others are serving.
        is_listed: bool,
    },
}

/// How far a new instance is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartPhase {
    /// Its client reports that it is not serving yet.
    NotReady,
    /// The readiness gate keeps it out of all lists.
    Gated(HoldReason),
    /// Dubbo's consumers send it a growing share of the calls.
    WarmingUp,
}

/// Why an instance counts as unhealthy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnhealthyCause {
    /// Its client says so.
    Reported,
    /// Its client has missed heartbeats. Only Nacos clients are told, because during a network failure the other
    /// clients would drop the instances before self-preservation starts.
    MissedHeartbeats,
    /// It has failed the check with this description.
    FailedCheck(String),
}

/// Why an instance is disabled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DisabledCause {
    /// Its client has registered it so.
    Registered,
    /// Its client or an operator has set its weight to 0.
    ZeroWeight {
        /// Whether only its Dubbo URL says so. Consumers still receive that URL, because a rule can change its weight.
        is_in_url: bool,
    },
    /// An operator or a script has disabled it.
    Operator {
        /// The user, or the address of an anonymous client.
        by: String,
        /// When the instance was disabled.
        at: Timestamp,
    },
}

/// The health of an instance as one of its registrations describes it.
pub fn health(instance: &Instance, registration: &Registration, now: Timestamp) -> Health {
    let warm_up = registration.facts.warm_up;
    let is_warming_up = !warm_up.is_zero() && now < registration.started_at + warm_up;
    let of_pod = |is_listed| {
        let outage = instance.setting.as_ref().and_then(|setting| setting.pod_outage());
        let phase = outage.map_or(PodPhase::Unknown, |outage| outage.phase);
        Health::Pod { phase, is_listed }
    };
    match instance.status_of(registration) {
        ServingStatus::Suspect(SuspectReason::Pod) => of_pod(true),
        ServingStatus::Unlisted(UnlistedReason::Pod) => of_pod(false),
        ServingStatus::Serving if is_warming_up => Health::Starting(StartPhase::WarmingUp),
        ServingStatus::Serving => Health::Up,
        ServingStatus::Suspect(SuspectReason::SelfPreservation | SuspectReason::Partitioned) => Health::Suspect,
        ServingStatus::Suspect(SuspectReason::LostConnection) => Health::Disconnected,
        ServingStatus::Suspect(SuspectReason::MissedHeartbeats) => Health::Unhealthy(UnhealthyCause::MissedHeartbeats),
        ServingStatus::NotServing(reason) => explain(reason, instance, registration),
        ServingStatus::Unlisted(UnlistedReason::Drained) => Health::Drained,
        ServingStatus::Unlisted(UnlistedReason::Hidden) => Health::Hidden,
        ServingStatus::Unlisted(UnlistedReason::Gated) => {
            let hold = instance.setting.as_ref().and_then(|setting| setting.hold.as_ref());
            Health::Starting(StartPhase::Gated(hold.map_or(HoldReason::Delay, |hold| hold.reason)))
        }
    }
}

fn explain(reason: NotServingReason, instance: &Instance, registration: &Registration) -> Health {
    match reason {
        NotServingReason::DisabledByOperator => {
            let set = status_override(instance, registration);
            let (by, at) = set.map(|set| (set.by.clone(), set.at)).unwrap_or_default();
            Health::Disabled(DisabledCause::Operator { by, at })
        }
        NotServingReason::DisabledByClient => Health::Disabled(DisabledCause::Registered),
        NotServingReason::FailedCheck => {
            let outcome = instance.setting.as_ref().and_then(|setting| setting.checked.as_ref());
            let check = outcome.map(|outcome| outcome.check.clone()).unwrap_or_default();
            Health::Unhealthy(UnhealthyCause::FailedCheck(check))
        }
        NotServingReason::ReportedUnhealthy if registration.is_starting => Health::Starting(StartPhase::NotReady),
        NotServingReason::ReportedUnhealthy => Health::Unhealthy(UnhealthyCause::Reported),
        NotServingReason::ZeroWeight => Health::Disabled(DisabledCause::ZeroWeight {
            is_in_url: instance.effective_facts(registration).has_weight,
        }),
    }
}

pub(super) fn status_override<'i>(instance: &'i Instance, registration: &Registration) -> Option<&'i StatusOverride> {
    let setting = instance.setting.as_ref()?;
    setting.override_for(registration.protocol, &registration.id())
}

impl Health {
    /// Whether consumers other than Nacos clients have the instance in their lists.
    pub fn is_listed(&self) -> bool {
        match self {
            Health::Up | Health::Suspect | Health::Disconnected => true,
            Health::Starting(phase) => *phase == StartPhase::WarmingUp,
            Health::Unhealthy(cause) => *cause == UnhealthyCause::MissedHeartbeats,
            Health::Disabled(cause) => *cause == DisabledCause::ZeroWeight { is_in_url: true },
            Health::Hidden | Health::Drained => false,
            Health::Pod { is_listed, .. } => *is_listed,
        }
    }

    /// Lower for a better health.
    pub(super) fn rank(&self) -> u8 {
        match self {
            Health::Up | Health::Starting(StartPhase::WarmingUp) => 0,
            Health::Suspect | Health::Disconnected | Health::Unhealthy(UnhealthyCause::MissedHeartbeats) => 1,
            Health::Pod { is_listed: true, .. } => 1,
            Health::Starting(StartPhase::NotReady | StartPhase::Gated(_)) => 2,
            Health::Unhealthy(_) => 3,
            Health::Disabled(_) | Health::Drained => 4,
            Health::Hidden | Health::Pod { .. } => 5,
        }
    }
}

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Health::Up => f.write_str("it is serving"),
            Health::Starting(StartPhase::NotReady) => f.write_str("its client reports that it is starting"),
            Health::Starting(StartPhase::Gated(reason)) => f.write_str(match reason {
                HoldReason::FirstProbe => "the readiness gate holds it until its first probe",
                HoldReason::NotReady | HoldReason::TimedOut => {
                    "the readiness gate holds it, because its readiness probe fails"
                }
                HoldReason::Delay => "the readiness gate holds it for a fixed delay",
            }),
            Health::Starting(StartPhase::WarmingUp) => f.write_str("it is warming up and gets fewer calls"),
            Health::Suspect => f.write_str("it missed its heartbeats, but self-preservation keeps it listed"),
            Health::Disconnected => {
                f.write_str("its client has lost its connection, but too few other instances remain")
            }
            Health::Hidden => f.write_str("its client may have exited, so it is hidden until the client reconnects"),
            Health::Unhealthy(UnhealthyCause::Reported) => f.write_str("its client reports that it is down"),
            Health::Unhealthy(UnhealthyCause::MissedHeartbeats) => f.write_str("its client has missed heartbeats"),
            Health::Unhealthy(UnhealthyCause::FailedCheck(check)) => write!(f, "its health check has failed: {check}"),
            Health::Disabled(DisabledCause::Registered) => f.write_str("its client has registered it as disabled"),
            Health::Disabled(DisabledCause::Operator { by, .. }) => write!(f, "`{by}` disabled it"),
            Health::Disabled(DisabledCause::ZeroWeight { .. }) => f.write_str("its weight is 0"),
            Health::Drained => f.write_str("its address is drained"),
            Health::Pod { phase, is_listed } => {
                f.write_str(match phase {
                    PodPhase::Failing => "its pod fails its readiness probe",
                    PodPhase::Terminating { .. } | PodPhase::Stranded => "its pod is terminating",
                    PodPhase::Gone => "its pod was deleted or has finished",
                    PodPhase::Starting | PodPhase::Ready | PodPhase::Unknown => "its pod is not ready yet",
                })?;
                f.write_str(if *is_listed {
                    ", but too few other instances are serving"
                } else {
                    ""
                })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use orana_state::setting::{CheckOutcome, InstanceSetting, OverrideStatus};
    use orana_state::status::Liveness;

    use super::*;
    use crate::fixture::Fixture;

    fn set(instance: &mut Instance, change: impl FnOnce(&mut InstanceSetting)) {
        change(Arc::make_mut(instance.setting.get_or_insert_default()));
    }

    fn override_to(instance: &mut Instance, status: OverrideStatus) {
        let status_override = StatusOverride {
            status,
            by: "ann".into(),
            at: Timestamp::from_millis(5),
            holders: BTreeSet::new(),
        };
        set(instance, |setting| setting.status_override = Some(status_override));
    }

    fn check(instance: &mut Instance, is_healthy: bool) {
        let check = "TCP".to_owned();
        set(instance, |setting| {
            setting.checked = Some(CheckOutcome { is_healthy, check })
        });
    }

    #[test]
    fn the_first_reason_that_applies_decides() {
        let mut fixture = Fixture::default();
        fixture.create_url("providers", "dubbo://h:1/a.B?timestamp=1000&warmup=500");
        let listing = fixture.listing("/dubbo/a.B/providers");
        let provider = listing.instances().next().expect("a provider");
        assert_eq!(
            provider.health(Timestamp::from_millis(1499)),
            Health::Starting(StartPhase::WarmingUp)
        );
        let by_ann = DisabledCause::Operator {
            by: "ann".into(),
            at: Timestamp::from_millis(5),
        };
        type Change = fn(&mut Instance);
        let cases: [(Change, Health); 14] = [
            (
                |one| set(one, |setting| setting.weight = Some(0.0)),
                Health::Disabled(DisabledCause::ZeroWeight { is_in_url: false }),
            ),
            (|_| {}, Health::Up),
            (
                |one| one.registrations[0].liveness = Liveness::Suspect(SuspectReason::MissedHeartbeats),
                Health::Unhealthy(UnhealthyCause::MissedHeartbeats),
            ),
            (
                |one| one.registrations[0].liveness = Liveness::Suspect(SuspectReason::SelfPreservation),
                Health::Suspect,
            ),
            (
                |one| one.registrations[0].reported.is_healthy = false,
                Health::Unhealthy(UnhealthyCause::Reported),
            ),
            (
                |one| one.registrations[0].reported.is_enabled = false,
                Health::Disabled(DisabledCause::Registered),
            ),
            (
                |one| check(one, false),
                Health::Unhealthy(UnhealthyCause::FailedCheck("TCP".into())),
            ),
            (
                |one| override_to(one, OverrideStatus::OutOfService),
                Health::Disabled(by_ann),
            ),
            (
                |one| one.registrations[0].liveness = Liveness::Suspect(SuspectReason::LostConnection),
                Health::Disconnected,
            ),
            (|one| one.registrations[0].liveness = Liveness::Hidden, Health::Hidden),
            (|one| one.is_drained = true, Health::Drained),
            (
                |one| {
                    one.registrations[0].reported.is_healthy = false;
                    one.registrations[0].is_starting = true;
                },
                Health::Starting(StartPhase::NotReady),
            ),
            (
                |one| {
                    one.registrations[0].reported.is_enabled = false;
                    override_to(one, OverrideStatus::Up);
                },
                Health::Up,
            ),
            (
                |one| {
                    one.registrations[0].reported.is_healthy = false;
                    check(one, true);
                },
                Health::Up,
            ),
        ];
        for (change, expected) in cases {
            let mut instance = provider.clone();
            change(&mut instance);
            assert_eq!(instance.health(Timestamp::from_millis(1500)), expected);
        }
    }
}
