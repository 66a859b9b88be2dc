//! Decides whether an expired lease is part of a mass expiry, which triggers self-preservation. If many clients miss
//! heartbeats within one renewal interval, the network is the likely cause, and their instances may still work.
//! If they all run on one host while others keep renewing, that host is the likely cause, and they expire on time.
//! `instance_counter.rs` decides which of them stay. This file reads no clock.

use std::collections::BTreeSet;
use std::time::Duration;

use orana_state::{LeaseId, RegistrationRef, State};

/// Maximum number of time windows that one sweep examines. Clients choose their intervals, and each one needs
/// a window of its own.
const MAX_WINDOWS: usize = 32;

/// When self-preservation starts, and how long it lasts.
#[derive(Clone, Debug)]
pub struct MassExpiryConfig {
    /// The minimum number of clients that must miss heartbeats together.
    pub min_clients: usize,
    /// Instances leave a list on suspicion only while this percentage of the instances of their service remains.
    pub min_remaining_percent: usize,
    /// How long registrations stay after the end of their lease. Zero disables self-preservation.
    pub hold: Duration,
    /// Reads the record of a registration that has a lease of its own.
    pub describe_client: fn(&RegistrationRef<'_>) -> Option<ClientDescription>,
}

/// The client of a registration.
#[derive(Clone, Debug)]
pub struct ClientDescription {
    /// Equal for all registrations of one process.
    pub address: String,
    /// `None` if the client does not name it.
    pub renewal_interval: Option<Duration>,
}

/// A lease whose client used to renew it, and has missed a renewal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LateLease {
    pub(crate) id: LeaseId,
    pub(crate) renewed_ms: i64,
    pub(crate) period_ms: u32,
}

/// One session, connection or process.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ClientKey {
    Lease(LeaseId),
    Process(String),
}

/// The time in which clients missed heartbeats at the same time.
#[derive(Clone, Copy, Debug)]
struct OutageWindow {
    start_ms: i64,
    interval_ms: i64,
}

/// The decisions of the leader. It remembers outages, because their leases expire one after the other.
pub(crate) struct MassExpiryDetector {
    config: MassExpiryConfig,
    outages: Vec<OutageWindow>,
}

impl Default for MassExpiryConfig {
    fn default() -> MassExpiryConfig {
        MassExpiryConfig {
            min_clients: 5,
            min_remaining_percent: 50,
            hold: Duration::from_secs(600),
            describe_client: |_| None,
        }
    }
}

impl OutageWindow {
    /// Whether a client stopped renewing during this outage. The window is wider than the one that has found the
    /// outage, because renewals arrive with delays.
    fn covers(self, client: OutageWindow) -> bool {
        let start = self.start_ms - client.interval_ms;
        (start..=self.start_ms + self.interval_ms * 3 / 2).contains(&client.start_ms)
    }
}

/// Whether the `silent` clients have all registered the same host, while a client on another host keeps renewing.
fn is_loss_of_one_host<'l>(state: &State, silent: impl Iterator<Item = &'l LateLease>, late: &[LateLease]) -> bool {
    let mut hosts = silent.flat_map(|lease| state.registered_hosts(lease.id));
    let Some(lost_host) = hosts.next() else {
        return false;
    };
    if hosts.any(|host| host != lost_host) {
        return false;
    }
    let late = BTreeSet::from_iter(late.iter().map(|lease| lease.id));
    let leases = state.leases().map(|(id, _)| id);
    let mut renewing = leases.filter(|id| !late.contains(id) && state.suspicion(*id).is_none());
    renewing.any(|id| state.registered_hosts(id).any(|host| host != lost_host))
}

impl MassExpiryDetector {
    pub(crate) fn new(config: MassExpiryConfig) -> MassExpiryDetector {
        MassExpiryDetector {
            config,
            outages: Vec::new(),
        }
    }

    /// The leases among `expired` (sorted) whose clients missed heartbeats together with other clients. `late` is
    /// sorted by the last renewal.
    pub(crate) fn select(
        &mut self,
        state: &State,
        expired: &[LeaseId],
        late: &[LateLease],
        now_ms: i64,
    ) -> BTreeSet<LeaseId> {
        // Nacos has the longest usual lease: six renewal intervals.
        self.outages
            .retain(|outage| now_ms - outage.start_ms < 8 * outage.interval_ms);
        let mut together = BTreeSet::new();
        let mut examined = BTreeSet::new();
        for lease in late.iter().filter(|lease| expired.binary_search(&lease.id).is_ok()) {
            let window = self.window(state, lease);
            let similar_windows = (window.interval_ms, window.start_ms / (window.interval_ms / 10).max(1));
            let is_new = !self.is_covered(window) && examined.len() < MAX_WINDOWS && examined.insert(similar_windows);
            if is_new && self.is_outage(state, window, late) {
                self.outages.push(window);
            }
            if self.is_covered(window) {
                together.insert(lease.id);
            }
        }
        together
    }

    /// False if [`MassExpiryDetector::select`] selects nothing.
    pub(crate) fn may_select(&self, late: &[LateLease]) -> bool {
        !self.config.hold.is_zero() && (!self.outages.is_empty() || late.len() >= self.config.min_clients)
    }

    fn is_covered(&self, window: OutageWindow) -> bool {
        self.outages.iter().any(|outage| outage.covers(window))
    }

    /// Whether enough clients with registrations stopped renewing during the window.
    fn is_outage(&self, state: &State, window: OutageWindow, late: &[LateLease]) -> bool {
        let during = window.start_ms..=window.start_ms + window.interval_ms;
        let is_in_window = |lease: &&LateLease| during.contains(&lease.renewed_ms);
        let mut clients = BTreeSet::new();
        for lease in late.iter().filter(is_in_window) {
            if state.registered_services(lease.id).next().is_some() {
                clients.insert(self.client(state, lease.id));
            }
            if clients.len() >= self.config.min_clients {
                return !is_loss_of_one_host(state, late.iter().filter(is_in_window), late);
            }
        }
        false
    }

    /// One renewal interval, from the last renewal of the lease.
    fn window(&self, state: &State, lease: &LateLease) -> OutageWindow {
        let client = self.describe(state, lease.id);
        let named = client.and_then(|client| client.renewal_interval);
        let period = Duration::from_millis(lease.period_ms.into());
        OutageWindow {
            start_ms: lease.renewed_ms,
            interval_ms: named.map_or(period / 3, |named| named.min(period)).as_millis() as i64,
        }
    }

    fn client(&self, state: &State, lease: LeaseId) -> ClientKey {
        self.describe(state, lease)
            .map_or(ClientKey::Lease(lease), |client| ClientKey::Process(client.address))
    }

    fn describe(&self, state: &State, lease: LeaseId) -> Option<ClientDescription> {
        (self.config.describe_client)(&state.sole_registration(lease)?)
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

    const PERIOD_MS: u32 = 15_000;

    /// Service, process, and the time of the last renewal if the client has stopped renewing.
    type TestInstance = (usize, usize, Option<i64>);

    /// Lets the silent instances expire in turn, and counts those of a mass expiry.
    fn count_together(instances: impl Iterator<Item = TestInstance>) -> usize {
        count_on_hosts(instances, |process| process)
    }

    /// Like [`count_together`], with the host of each process.
    fn count_on_hosts(instances: impl Iterator<Item = TestInstance>, host_of: fn(usize) -> usize) -> usize {
        let (mut state, mut silent) = (State::new(), Vec::new());
        for (service, process, renewed_ms) in instances {
            let host = format!("10.0.0.{}", host_of(process));
            let action = CommandAction::Register(Registration {
                key: RegistrationKey {
                    namespace: NamespaceId::public(),
                    directory: format!("/services/{service}").into(),
                    name: process.to_string().into(),
                    protocol: ClientProtocol::Http,
                    client: None,
                },
                kind: InstanceKind::Plain,
                record: InstanceRecord::new(&host, 8000 + process as u16, Default::default()).encode(),
                owner: RegistrationOwner::OwnLease {
                    period_ms: PERIOD_MS,
                    secret: [0; 16],
                },
            });
            let id = LeaseId(state.apply_command(&Command::of_server(action), &mut Vec::new()).zxid.0);
            silent.extend(renewed_ms.map(|renewed_ms| LateLease {
                id,
                renewed_ms,
                period_ms: PERIOD_MS,
            }));
        }
        let mut detector = MassExpiryDetector::new(MassExpiryConfig {
            describe_client: |registration| {
                Some(ClientDescription {
                    address: registration.name.to_string(),
                    renewal_interval: None,
                })
            },
            ..MassExpiryConfig::default()
        });
        let held = silent.iter().enumerate().map(|(index, lease)| {
            let now_ms = lease.renewed_ms + i64::from(PERIOD_MS);
            detector.select(&state, &[lease.id], &silent[index..], now_ms).len()
        });
        held.sum()
    }

    /// One service, whose first clients stop renewing `gap_ms` apart.
    fn service(clients: usize, silent: usize, gap_ms: i64) -> impl Iterator<Item = TestInstance> {
        (0..clients).map(move |index| (0, index, (index < silent).then_some(index as i64 * gap_ms)))
    }

    #[test]
    fn five_clients_are_a_mass() {
        assert_eq!(count_together(service(100, 5, 1200)), 5);
        assert_eq!(count_together(service(4, 4, 0)), 0);
    }

    #[test]
    fn clients_that_go_one_after_another_expire() {
        assert_eq!(count_together(service(20, 20, 1300)), 0);
    }

    #[test]
    fn a_process_with_many_services_counts_once() {
        assert_eq!(
            count_together((0..200).map(|service| (service, service % 4, Some(0)))),
            0
        );
        assert_eq!(
            count_together((0..200).map(|service| (service, service % 5, Some(0)))),
            200
        );
    }

    #[test]
    fn the_clients_of_one_host_expire_while_others_keep_renewing() {
        assert_eq!(count_on_hosts(service(10, 8, 0), |process| process / 8), 0);
        assert_eq!(count_on_hosts(service(10, 8, 0), |process| process / 4), 8, "two hosts");
        assert_eq!(count_on_hosts(service(8, 8, 0), |_| 1), 8, "no client renews");
        assert_eq!(count_on_hosts(service(10, 8, 0), |_| 1), 8, "the host is alive");
    }
}
