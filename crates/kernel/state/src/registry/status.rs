//! The one definition of "serving". Lists, drains, self-preservation, site failover and the console all ask
//! [`serving_status`]. This file knows nothing about the state; `status_inputs.rs` looks up the arguments.

use serde::{Deserialize, Serialize};

/// What a client registered about its instance, as far as it decides the status. Snapshots store the fields by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceFacts {
    /// False for Nacos' `enabled=false`, Eureka's `OUT_OF_SERVICE`, and a Spring `instance_status` other than `UP`.
    pub is_enabled: bool,
    /// False for Nacos' `healthy=false`, and for Eureka's `DOWN`, `STARTING` and `UNKNOWN`.
    pub is_healthy: bool,
    /// Whether the weight is above 0.
    pub has_weight: bool,
    /// Consumers read this from the registration itself, so overriding the status or the weight does not lift it.
    pub restriction: Option<Restriction>,
}

/// How a registration tells its consumers not to call it. Consumers evaluate this themselves, so it stays listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Restriction {
    /// `enabled=false` or `disabled=true` in a Dubbo URL.
    DisabledInUrl,
    /// `weight=0`, or a negative weight, in a Dubbo URL.
    ZeroWeightInUrl,
}

/// Whether the client that owns a registration is still there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Liveness {
    /// The client renews its lease, or the registration is persistent.
    Alive,
    /// The client may have exited.
    Suspect(SuspectReason),
    /// The client may have exited, and the service has enough other instances to do without this one.
    Hidden,
}

/// What the Kubernetes pod of an instance means for it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PodStanding {
    /// The pod is ready, or the instance belongs to no known pod.
    #[default]
    InService,
    /// The pod is unready, terminating or gone.
    Out,
    /// The pod was evicted from an unreachable node, so only its heartbeats tell whether it is still running.
    OutUnlessAlive,
    /// The pod is out of service, but too few other instances are serving.
    Needed,
}

/// What operators, health checks and Kubernetes decided about an instance. `None` keeps the value that the client registered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OperatorOverrides {
    /// Whether a drain covers the address.
    pub is_drained: bool,
    /// Whether the readiness gate holds the instance.
    pub is_gated: bool,
    /// Whether its pod is in service.
    pub pod: PodStanding,
    /// Replaces [`InstanceFacts::is_enabled`].
    pub is_enabled: Option<bool>,
    /// Replaces [`InstanceFacts::is_healthy`] with the result of a health check.
    pub is_healthy: Option<bool>,
    /// Replaces [`InstanceFacts::has_weight`].
    pub has_weight: Option<bool>,
}

/// Whether an instance gets calls, and if not, why.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServingStatus {
    /// The instance gets calls and is known to be alive. Safety checks count only these instances.
    Serving,
    /// The instance still gets calls, but it may be gone.
    Suspect(SuspectReason),
    /// The instance gets no calls. A list marks it if the protocol has a field for that, and otherwise omits it.
    NotServing(NotServingReason),
    /// The instance is in no list.
    Unlisted(UnlistedReason),
}

/// Why the client of an instance may have exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SuspectReason {
    /// The client missed heartbeats, but its lease has not run out yet.
    MissedHeartbeats,
    /// The client lost its connection and has not reconnected.
    LostConnection,
    /// The lease ran out, and self-preservation keeps the instance.
    SelfPreservation,
    /// This member is isolated from the members that probably receive the client's heartbeats.
    Partitioned,
    /// See [`PodStanding::Needed`].
    Pod,
}

/// Why an instance gets no calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotServingReason {
    /// An operator set a status other than `UP`.
    DisabledByOperator,
    /// The client registered the instance as disabled.
    DisabledByClient,
    /// The instance failed its health check.
    FailedCheck,
    /// The client reports that the instance is down or still starting.
    ReportedUnhealthy,
    /// The client or an operator set the weight to 0.
    ZeroWeight,
}

/// Why an instance is in no list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnlistedReason {
    /// A drain covers its address.
    Drained,
    /// See [`Liveness::Hidden`].
    Hidden,
    /// It is a new process, and the readiness gate holds it.
    Gated,
    /// Its pod is out of service.
    Pod,
}

/// Decides the status of one registration. The first reason that applies wins.
pub fn serving_status(facts: InstanceFacts, liveness: Liveness, overrides: OperatorOverrides) -> ServingStatus {
    if overrides.is_drained {
        return ServingStatus::Unlisted(UnlistedReason::Drained);
    }
    let is_pod_out = match overrides.pod {
        PodStanding::Out => true,
        PodStanding::OutUnlessAlive => liveness != Liveness::Alive,
        PodStanding::InService | PodStanding::Needed => false,
    };
    match (liveness, not_serving_reason(facts, overrides)) {
        _ if is_pod_out => ServingStatus::Unlisted(UnlistedReason::Pod),
        (Liveness::Hidden, _) => ServingStatus::Unlisted(UnlistedReason::Hidden),
        _ if overrides.is_gated => ServingStatus::Unlisted(UnlistedReason::Gated),
        (_, Some(reason)) => ServingStatus::NotServing(reason),
        (Liveness::Suspect(reason), None) => ServingStatus::Suspect(reason),
        (Liveness::Alive, None) if overrides.pod == PodStanding::Needed => ServingStatus::Suspect(SuspectReason::Pod),
        (Liveness::Alive, None) => ServingStatus::Serving,
    }
}

/// Whether a list may present the instance as one to call. Lists do not enforce a [`Restriction`]: a Dubbo rule can
/// override a URL.
pub fn is_listed_as_callable(mut facts: InstanceFacts, liveness: Liveness, overrides: OperatorOverrides) -> bool {
    facts.restriction = None;
    serving_status(facts, liveness, overrides).is_callable()
}

fn not_serving_reason(registered: InstanceFacts, overrides: OperatorOverrides) -> Option<NotServingReason> {
    let facts = registered.with_overrides(overrides);
    if overrides.is_enabled == Some(false) {
        Some(NotServingReason::DisabledByOperator)
    } else if !facts.is_enabled || facts.restriction == Some(Restriction::DisabledInUrl) {
        Some(NotServingReason::DisabledByClient)
    } else if overrides.is_healthy == Some(false) {
        Some(NotServingReason::FailedCheck)
    } else if !facts.is_healthy {
        Some(NotServingReason::ReportedUnhealthy)
    } else if !facts.has_weight || facts.restriction == Some(Restriction::ZeroWeightInUrl) {
        Some(NotServingReason::ZeroWeight)
    } else {
        None
    }
}

impl InstanceFacts {
    /// An instance whose client asks for calls.
    pub const READY: InstanceFacts = InstanceFacts {
        is_enabled: true,
        is_healthy: true,
        has_weight: true,
        restriction: None,
    };

    /// The values in effect, for protocols that report each of them in a field of its own.
    #[must_use]
    pub fn with_overrides(self, overrides: OperatorOverrides) -> InstanceFacts {
        InstanceFacts {
            is_enabled: overrides.is_enabled.unwrap_or(self.is_enabled),
            is_healthy: overrides.is_healthy.unwrap_or(self.is_healthy),
            has_weight: overrides.has_weight.unwrap_or(self.has_weight),
            ..self
        }
    }
}

impl ServingStatus {
    /// Whether the instance gets calls and is known to be alive.
    pub fn is_serving(self) -> bool {
        self == ServingStatus::Serving
    }

    /// Whether consumers are told to call the instance, even though it may be gone.
    pub fn is_callable(self) -> bool {
        matches!(self, ServingStatus::Serving | ServingStatus::Suspect(_))
    }

    /// Whether a local instance with this status keeps its service from failing over to another site. A partition
    /// between members says nothing about the instance, so it causes no failover.
    pub fn prevents_failover(self) -> bool {
        matches!(
            self,
            ServingStatus::Serving | ServingStatus::Suspect(SuspectReason::Partitioned)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::NotServingReason::{DisabledByClient, DisabledByOperator, FailedCheck, ReportedUnhealthy, ZeroWeight};
    use super::ServingStatus::{NotServing, Serving, Suspect, Unlisted};
    use super::*;

    const READY: InstanceFacts = InstanceFacts::READY;
    const WEIGHTLESS: InstanceFacts = InstanceFacts {
        has_weight: false,
        ..READY
    };

    #[test]
    fn overrides_replace_what_the_client_registered_except_in_a_url() {
        let disabled = InstanceFacts {
            is_enabled: false,
            ..READY
        };
        let down = InstanceFacts {
            is_healthy: false,
            ..READY
        };
        let url = |restriction| InstanceFacts {
            restriction: Some(restriction),
            ..READY
        };
        let none = OperatorOverrides::default();
        let enabled = |value| OperatorOverrides {
            is_enabled: Some(value),
            ..none
        };
        let checked = |value| OperatorOverrides {
            is_healthy: Some(value),
            ..none
        };
        let weighted = |value| OperatorOverrides {
            has_weight: Some(value),
            ..none
        };
        for (facts, overrides, expected) in [
            (READY, none, Serving),
            (disabled, none, NotServing(DisabledByClient)),
            (down, none, NotServing(ReportedUnhealthy)),
            (WEIGHTLESS, none, NotServing(ZeroWeight)),
            (READY, enabled(false), NotServing(DisabledByOperator)),
            (READY, checked(false), NotServing(FailedCheck)),
            (READY, weighted(false), NotServing(ZeroWeight)),
            (disabled, enabled(true), Serving),
            (down, checked(true), Serving),
            (WEIGHTLESS, weighted(true), Serving),
            (down, enabled(true), NotServing(ReportedUnhealthy)),
            (down, weighted(false), NotServing(ReportedUnhealthy)),
            (WEIGHTLESS, enabled(true), NotServing(ZeroWeight)),
            (
                url(Restriction::DisabledInUrl),
                enabled(true),
                NotServing(DisabledByClient),
            ),
            (
                url(Restriction::ZeroWeightInUrl),
                weighted(true),
                NotServing(ZeroWeight),
            ),
        ] {
            assert_eq!(
                serving_status(facts, Liveness::Alive, overrides),
                expected,
                "{facts:?} {overrides:?}"
            );
        }
    }

    #[test]
    fn only_an_instance_that_would_be_serving_is_a_suspect() {
        let none = OperatorOverrides::default();
        let drained = OperatorOverrides {
            is_drained: true,
            ..none
        };
        let lost = SuspectReason::LostConnection;
        for (facts, liveness, overrides, expected) in [
            (READY, Liveness::Suspect(lost), none, Suspect(lost)),
            (WEIGHTLESS, Liveness::Suspect(lost), none, NotServing(ZeroWeight)),
            (WEIGHTLESS, Liveness::Hidden, none, Unlisted(UnlistedReason::Hidden)),
            (READY, Liveness::Hidden, drained, Unlisted(UnlistedReason::Drained)),
            (READY, Liveness::Alive, drained, Unlisted(UnlistedReason::Drained)),
        ] {
            assert_eq!(serving_status(facts, liveness, overrides), expected);
        }
    }
}
