//! The reference model of instances: which ones a consumer may have in its list, and which ones it must have.

use std::ops::Range;
use std::time::Duration;

use super::Time;
use super::disturbances::Fault;
use super::history::{Contact, History, Provider};
use super::names::{InstanceId, Protocol};
use super::register::ReadWindow;

/// The interval of heartbeats, keepalives and polls. All timeouts are shorter than in production, to keep worlds short.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
/// The lease or session timeout that clients ask for.
pub(crate) const LEASE: Duration = Duration::from_secs(10);
/// How long self-preservation lasts.
pub(crate) const SELF_PRESERVATION: Duration = Duration::from_secs(10);
/// The lease of a Nacos gRPC connection, which the server chooses.
pub(crate) const CONNECTION_LEASE: Duration = Duration::from_secs(40);
/// How long a member asks the others if the only connection that it had from the load balancer has closed.
const LONE_CONNECTION_GRACE: Duration = Duration::from_secs(8);
/// For this long after a Nacos gRPC client has reconnected, a closed connection may mean that it has reconnected again.
const FAILOVER_TIME: Duration = Duration::from_secs(10);
/// How long its instances then wait for it.
const FAILOVER_GRACE: Duration = Duration::from_secs(5);
/// For an election, and for the next check of the deadlines.
const EXPIRY_DELAY: Duration = Duration::from_secs(5);
/// Leases stay paused for this long after an overload.
const OVERLOAD_AFTERMATH: Duration = Duration::from_secs(8);
/// An unhealthy persistent instance passes three health checks within this time after it starts again.
const HEALTH_RECOVERY: Duration = Duration::from_secs(25);
/// A client that has not had a response for longer does not count as reaching a member.
pub(crate) const MAX_SILENCE: Duration = Duration::from_secs(5);
/// An operator's override ends this long after the last registration of its instance.
const OVERRIDE_RETENTION: Duration = Duration::from_secs(60);

impl Provider {
    pub(crate) fn new(instance: InstanceId, protocol: Protocol, started: Time) -> Provider {
        Provider {
            instance,
            protocol,
            started,
            registrations: Vec::new(),
            heartbeats: Vec::new(),
            lease_losses: Vec::new(),
            is_awaiting_redo: false,
            in_doubt_until: Time::ZERO,
            stopped: None,
            deregistered: None,
            exited: None,
        }
    }

    pub(crate) fn is_running(&self, at: Time) -> bool {
        self.started <= at && self.stopped.is_none_or(|stopped| at < stopped)
    }

    /// How long a member waits for a Nacos gRPC client whose connection closes at `closed`.
    fn failover_grace(&self, closed: Time) -> Duration {
        match self.registrations[..] {
            [_, .., repeated] if closed < repeated.at + FAILOVER_TIME => FAILOVER_GRACE,
            _ => Duration::ZERO,
        }
    }

    /// The heartbeats that cover a period, or `None` if there was a gap.
    pub(crate) fn heartbeats_covering(&self, period: Range<Time>) -> Option<&[Contact]> {
        let first = self.heartbeats.iter().rposition(|contact| contact.at <= period.start)?;
        let end = self.heartbeats.partition_point(|contact| contact.at <= period.end);
        let covering = &self.heartbeats[first..(end + 1).min(self.heartbeats.len())];
        let is_regular = covering.windows(2).all(|pair| pair[1].at - pair[0].at <= MAX_SILENCE);
        let covered = covering.first()?.at..covering.last()?.at + HEARTBEAT_INTERVAL;
        let has_kept_lease = !self.lease_losses.iter().any(|at| covered.contains(at));
        (is_regular && has_kept_lease && covered.end >= period.end).then_some(covering)
    }
}

impl History {
    /// The time by which the cluster must have removed the provider's registration.
    pub(crate) fn removal_deadline(&self, provider: &Provider) -> Time {
        let faults = &self.disturbances;
        let deregistered = provider.deregistered.map(|contact| contact.at);
        if provider.protocol == Protocol::NacosPersistent {
            let is_final =
                |at: &Time| provider.in_doubt_until < *at && !faults.overlaps(Fault::Restore, Time::ZERO..Time::MAX);
            return deregistered.filter(is_final).unwrap_or(Time::MAX);
        }
        // During a disturbance, a deregistration may be provisional and get lost. Then only the lease is a bound.
        if let Some(at) = deregistered.filter(|at| faults.is_calm(*at)) {
            return at;
        }
        let exited = provider.exited.unwrap_or(Time::MAX);
        let lease = match provider.protocol {
            Protocol::NacosGrpc if provider.is_awaiting_redo => CONNECTION_LEASE,
            Protocol::NacosGrpc if faults.is_calm(exited) && faults.is_calm(exited.saturating_add(EXPIRY_DELAY)) => {
                let delay = self.balancer_detection_delay(provider, exited);
                return exited.saturating_add(delay.max(provider.failover_grace(exited)));
            }
            Protocol::NacosGrpc => CONNECTION_LEASE,
            _ => LEASE,
        };
        let expiry = lease + SELF_PRESERVATION + EXPIRY_DELAY;
        let deadline = faults.after_quiet(exited, expiry);
        let mut overloads = self.overloads.iter();
        if overloads.any(|overload| overload.start <= deadline && exited <= overload.end + OVERLOAD_AFTERMATH) {
            return faults.after_quiet(exited, OVERLOAD_AFTERMATH + expiry);
        }
        deadline
    }

    /// A member can tell a crash from a restart of the load balancer only if another connection stays open.
    fn balancer_detection_delay(&self, provider: &Provider, exited: Time) -> Duration {
        let member = provider.heartbeats.last().map(|contact| contact.member);
        let connected = self.consumers.iter().filter(|consumer| {
            consumer.site == provider.instance.site
                && matches!(consumer.protocol, Protocol::NacosGrpc | Protocol::ZooKeeper)
        });
        let latest_views =
            connected.filter_map(|consumer| consumer.views.iter().rfind(|view| view.contact.at < exited));
        let witnesses = Vec::from_iter(latest_views.map(|view| view.contact.member));
        let has_witness = member.is_some_and(|member| witnesses.contains(&member));
        let exits = self.providers.iter().filter_map(|other| other.exited);
        match exits.filter(|at| at.abs_diff(exited) <= HEARTBEAT_INTERVAL).count() {
            _ if has_witness || !self.has_balancer => Duration::ZERO,
            ..=1 if !witnesses.is_empty() => LONE_CONNECTION_GRACE,
            _ => CONNECTION_LEASE,
        }
    }

    /// Whether a provider that has reconnected, but not yet registered again, can rely on its earlier registration.
    pub(crate) fn keeps_registration(&self, provider: &Provider, at: Time) -> bool {
        let Some(registered) = provider.registrations.last() else {
            return false;
        };
        // A registration during a disturbance may be provisional.
        self.disturbances.is_calm(registered.at)
            && !self.disturbances.overlaps(Fault::Restore, registered.at..at)
            && provider.lease_losses.iter().all(|lost| *lost < registered.at)
            && provider
                .heartbeats
                .last()
                .is_some_and(|last| at - last.at <= MAX_SILENCE)
    }

    pub(crate) fn may_be_registered(&self, instance: InstanceId, window: &ReadWindow) -> bool {
        let mut providers = self.providers_of(instance);
        providers.any(|provider| provider.started <= window.at && self.removal_deadline(provider) >= window.horizon)
    }

    /// Whether a provider registered before the window, and has reached members throughout it.
    pub(crate) fn is_alive(&self, provider: &Provider, window: &ReadWindow) -> bool {
        if !provider.is_running(window.at) || self.may_be_deregistered_by_predecessor(provider, window) {
            return false;
        }
        if provider.protocol == Protocol::NacosPersistent {
            let is_binding = |contact: &Contact| contact.at < window.horizon && !window.restored.contains(&contact.at);
            return provider.registrations.iter().any(is_binding) && !self.may_still_be_unhealthy(provider, window);
        }
        provider.heartbeats_covering(window.horizon..window.at).is_some()
    }

    /// A persistent registration that outlived its process fails its health checks, and the next process inherits that.
    fn may_still_be_unhealthy(&self, provider: &Provider, window: &ReadWindow) -> bool {
        let may_have_stayed = |earlier: &Provider| {
            let is_final = |deregistered: Contact| {
                earlier.in_doubt_until < deregistered.at && !window.restored.contains(&deregistered.at)
            };
            earlier.protocol == Protocol::NacosPersistent
                && earlier.started < provider.started
                && !earlier.deregistered.is_some_and(is_final)
        };
        window.horizon < self.disturbances.after_quiet(provider.started, HEALTH_RECOVERY)
            && self.providers_of(provider.instance).any(may_have_stayed)
    }

    /// HTTP protocols identify an instance by its address alone, so a late request of the previous process hits the next.
    pub(crate) fn may_be_deregistered_by_predecessor(&self, provider: &Provider, window: &ReadWindow) -> bool {
        let is_permanent = provider.protocol == Protocol::NacosPersistent;
        (is_permanent || !self.disturbances.is_calm(window.at))
            && self.providers_of(provider.instance).any(|other| {
                other.started < provider.started && other.stopped.is_some() && other.in_doubt_until > provider.started
            })
    }

    /// Whether operators let the instance serve; `None` if either is possible.
    pub(crate) fn is_in_service(&self, instance: InstanceId, window: &ReadWindow) -> Option<bool> {
        let overrides = self.overrides.get(&instance)?;
        let mut stops = self.providers_of(instance).filter_map(|provider| provider.stopped);
        // A server that starts with its clock ahead must assume that it was down for that long.
        let retention = if self.started_with_clock_ahead.is_some_and(|at| at <= window.at) {
            Duration::ZERO
        } else {
            OVERRIDE_RETENTION
        };
        let may_have_ended = stops.any(|stopped| stopped + retention <= window.at);
        let unless_ended = |value: Option<bool>, default| value.filter(|value| !may_have_ended || *value == default);
        let conditions = [
            overrides.is_drained.certain(window).map(|is_drained| !is_drained),
            unless_ended(overrides.is_enabled.certain(window), true),
            unless_ended(overrides.has_weight.certain(window), instance.has_weight()),
        ];
        if conditions.contains(&Some(false)) {
            Some(false)
        } else if conditions.contains(&None) {
            None
        } else {
            Some(true)
        }
    }

    pub(crate) fn may_serve(&self, instance: InstanceId, window: &ReadWindow) -> bool {
        self.may_be_registered(instance, window) && self.is_in_service(instance, window) != Some(false)
    }

    pub(crate) fn must_serve(&self, instance: InstanceId, window: &ReadWindow) -> bool {
        self.is_in_service(instance, window) == Some(true)
            && self
                .providers_of(instance)
                .any(|provider| self.is_alive(provider, window))
    }
}
