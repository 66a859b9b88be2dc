//! The self-preservation threshold: instances that are only suspected to be dead leave a list only while enough
//! instances of their service remain. This file reads no clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use orana_core::Timestamp;
use orana_state::{LeaseId, ProviderEntry, ServiceDirectory, State, SuspicionCause};

use crate::leases::mass_expiry::LateLease;

/// A service's loss window closes once none of its instances has been suspect for this long.
const LOSS_WINDOW_GAP: Duration = Duration::from_secs(60);

/// The services that have suspect instances, or had some recently.
pub(crate) struct ServiceLossWindows {
    min_remaining_percent: usize,
    lost_connection_grace: Duration,
    loss_windows: BTreeMap<(ServiceDirectory, String), LossWindow>,
}

#[derive(Clone, Copy, Default)]
struct LossWindow {
    /// The number of instances before the window opened, which the state no longer knows once some are removed.
    instances: usize,
    seen_at: Timestamp,
}

/// Counts the instances of one state, each directory at most once.
pub(crate) struct InstanceCounter<'c> {
    loss_windows: &'c mut ServiceLossWindows,
    state: &'c State,
    /// For each late or suspect lease, the time at which its client probably exited.
    suspect_since: BTreeMap<LeaseId, Timestamp>,
    /// For each counted directory, the leases whose entries must stay in it.
    needed: BTreeMap<ServiceDirectory, BTreeSet<LeaseId>>,
    now: Timestamp,
}

/// The lists that contain the providers of one lease.
pub(crate) struct RemovalDecision {
    /// The lists that have enough other instances.
    pub(crate) removable: Vec<ServiceDirectory>,
    /// Whether any other list still needs these providers.
    pub(crate) is_needed: bool,
}

/// The instances of one service.
#[derive(Debug, PartialEq)]
struct InstanceCount {
    /// The number of instances before the first one became suspect.
    before: usize,
    remaining: usize,
}

/// `None` if no instance is suspect.
fn count_instances(entries: &[ProviderEntry], suspect_since: &BTreeMap<LeaseId, Timestamp>) -> Option<InstanceCount> {
    let suspected_at = |entry: &ProviderEntry| suspect_since.get(&entry.lease?).copied();
    let start = entries.iter().filter_map(suspected_at).min()?;
    let mut before = BTreeSet::new();
    let mut remaining = BTreeSet::new();
    for entry in entries {
        let is_unconfirmed = suspected_at(entry).is_some();
        if is_unconfirmed || entry.registered_at <= start {
            before.insert(&entry.instance);
        }
        if !is_unconfirmed {
            remaining.insert(&entry.instance);
        }
    }
    Some(InstanceCount {
        before: before.len(),
        remaining: remaining.len(),
    })
}

/// The time from the first missed renewal to the end of a lease.
fn unhealthy_after(period_ms: u32) -> Duration {
    Duration::from_millis(u64::from(period_ms) * 2 / 3)
}

impl ServiceLossWindows {
    pub(crate) fn new(min_remaining_percent: usize, lost_connection_grace: Duration) -> ServiceLossWindows {
        ServiceLossWindows {
            min_remaining_percent,
            lost_connection_grace,
            loss_windows: BTreeMap::new(),
        }
    }

    /// `clock_ms` is the current reading of the monotonic clock that `late` uses.
    pub(crate) fn instance_counter<'c>(
        &'c mut self,
        state: &'c State,
        late: &[LateLease],
        clock_ms: i64,
        now: Timestamp,
    ) -> InstanceCounter<'c> {
        self.loss_windows
            .retain(|_, loss_window| now - loss_window.seen_at < LOSS_WINDOW_GAP);
        let mut suspect_since = BTreeMap::new();
        for lease in late {
            let silence = Duration::from_millis(u64::try_from(clock_ms - lease.renewed_ms).unwrap_or(0));
            let end = now - silence + Duration::from_millis(u64::from(lease.period_ms));
            suspect_since.insert(lease.id, end - unhealthy_after(lease.period_ms));
        }
        for (id, suspicion) in state.suspicions() {
            let delay = match suspicion.cause {
                SuspicionCause::MissedHeartbeats => state
                    .lease(id)
                    .map_or(Duration::ZERO, |lease| unhealthy_after(lease.period_ms)),
                SuspicionCause::LostConnection => self.lost_connection_grace,
            };
            suspect_since.insert(id, suspicion.since - delay);
        }
        InstanceCounter {
            loss_windows: self,
            state,
            suspect_since,
            needed: BTreeMap::new(),
            now,
        }
    }
}

impl InstanceCounter<'_> {
    pub(crate) fn evaluate(&mut self, lease: LeaseId) -> RemovalDecision {
        let mut decision = RemovalDecision {
            removable: Vec::new(),
            is_needed: false,
        };
        for directory in self.state.listed_directories(lease) {
            if !self.needed.contains_key(&directory) {
                let needed = self.count(&directory);
                self.needed.insert(directory.clone(), needed);
            }
            if self.needed[&directory].contains(&lease) {
                decision.is_needed = true;
            } else {
                decision.removable.push(directory);
            }
        }
        decision
    }

    /// Returns the leases of the services with too few instances. There is no way to tell which of those instances
    /// still work, so all of them stay listed.
    fn count(&mut self, directory: &ServiceDirectory) -> BTreeSet<LeaseId> {
        let mut services: BTreeMap<_, Vec<ProviderEntry>> = BTreeMap::new();
        for entry in self.state.provider_entries(directory) {
            services.entry(entry.service.clone()).or_default().push(entry);
        }
        let mut needed = BTreeSet::new();
        for (service, entries) in services {
            let Some(count) = count_instances(&entries, &self.suspect_since) else {
                continue;
            };
            let loss_window = self
                .loss_windows
                .loss_windows
                .entry((directory.clone(), service))
                .or_default();
            loss_window.instances = loss_window.instances.max(count.before);
            loss_window.seen_at = self.now;
            if count.remaining * 100
                < loss_window
                    .instances
                    .saturating_mul(self.loss_windows.min_remaining_percent)
            {
                needed.extend(entries.iter().filter_map(|entry| entry.lease));
            }
        }
        needed
    }
}

#[cfg(test)]
mod tests {
    use orana_core::NamespaceId;
    use orana_state::{
        ClientProtocol, Command, CommandAction, InstanceKind, InstanceRecord, Registration, RegistrationKey,
        RegistrationOwner,
    };

    use super::*;

    struct Registry {
        state: State,
        loss_windows: ServiceLossWindows,
        now: Timestamp,
    }

    impl Registry {
        fn new() -> Registry {
            Registry {
                state: State::new(),
                loss_windows: ServiceLossWindows::new(50, Duration::from_secs(3)),
                now: Timestamp::UNIX_EPOCH,
            }
        }

        /// Each command takes a second.
        fn apply(&mut self, issuer: Option<LeaseId>, action: CommandAction) -> LeaseId {
            self.now += Duration::from_secs(1);
            self.state.start_entry(0, self.now);
            let command = Command {
                issuer,
                ..Command::of_server(action)
            };
            LeaseId(self.state.apply_command(&command, &mut Vec::new()).zxid.0)
        }

        /// One process for each port, with an instance of each service.
        fn register(&mut self, services: &[&str], ports: std::ops::Range<u16>) -> Vec<LeaseId> {
            let mut leases = Vec::new();
            for port in ports {
                let grant = CommandAction::Grant {
                    period_ms: 30_000,
                    secret: [0; 16],
                    client: None,
                };
                let lease = self.apply(None, grant);
                for service in services {
                    let registration = Registration {
                        key: RegistrationKey {
                            namespace: NamespaceId::public(),
                            directory: format!("/services/{service}").into(),
                            name: lease.to_string().into(),
                            protocol: ClientProtocol::Http,
                            client: None,
                        },
                        kind: InstanceKind::Plain,
                        record: InstanceRecord::new("h", port, BTreeMap::new()).encode(),
                        owner: RegistrationOwner::Lease(lease),
                    };
                    self.apply(None, CommandAction::Register(registration));
                }
                leases.push(lease);
            }
            self.now += Duration::from_secs(5);
            leases
        }

        fn disconnect(&mut self, leases: &[LeaseId]) {
            for lease in leases {
                self.apply(Some(*lease), CommandAction::ReportDisconnection);
            }
        }

        fn evaluate(&mut self, lease: LeaseId) -> RemovalDecision {
            self.loss_windows
                .instance_counter(&self.state, &[], 0, self.now)
                .evaluate(lease)
        }
    }

    #[test]
    fn instances_go_while_half_of_the_earlier_ones_remain() {
        for (instances, lost, new, is_needed) in [
            (20, 6, 0, false),
            (20, 10, 0, false),
            (20, 11, 0, true),
            (20, 12, 2, false),
            (20, 20, 9, true),
            (20, 20, 10, false),
            (1, 1, 0, true),
            (1, 1, 1, false),
        ] {
            let mut registry = Registry::new();
            let leases = registry.register(&["shop"], 0..instances);
            registry.disconnect(&leases[..lost]);
            registry.register(&["shop"], 100..100 + new);
            assert_eq!(
                registry.evaluate(leases[0]).is_needed,
                is_needed,
                "{lost} of {instances}, {new} new"
            );
        }
    }

    #[test]
    fn each_service_of_a_process_has_its_own_count() {
        let mut registry = Registry::new();
        registry.register(&["shop"], 0..3);
        let lost = registry.register(&["shop", "cart"], 3..4);
        registry.disconnect(&lost);
        let decision = registry.evaluate(lost[0]);
        assert!(decision.is_needed);
        assert_eq!(decision.removable, [ServiceDirectory::public("/services/shop")]);
    }

    #[test]
    fn removed_instances_count_until_the_loss_window_ends() {
        let mut registry = Registry::new();
        let leases = registry.register(&["shop"], 0..8);
        registry.disconnect(&leases[..4]);
        assert!(!registry.evaluate(leases[0]).is_needed);
        for lease in &leases[..4] {
            registry.apply(None, CommandAction::Revoke(*lease));
        }
        registry.disconnect(&leases[4..5]);
        assert!(registry.evaluate(leases[4]).is_needed);
        registry.now += LOSS_WINDOW_GAP;
        assert!(!registry.evaluate(leases[4]).is_needed);
    }
}
