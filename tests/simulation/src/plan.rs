//! The features and faults that a seed enables.
//!
//! Each world gets a small random subset ("swarm testing", Groce et al., 2012). With everything enabled, frequent
//! events would crowd out the long sequences of one kind that many bugs need.

use std::time::Duration;

use crate::model::disturbances::Fault;
use crate::model::names::{Protocol, Service, SiteId, Team};
use crate::os::random::{independently, one_in, pick, random, sample};

#[derive(Debug)]
pub(crate) struct Plan {
    /// With their numbers of members.
    pub(crate) sites: Vec<(SiteId, u8)>,
    pub(crate) has_auth: bool,
    pub(crate) has_balancer: bool,
    /// Whether some clients know only one member, and so stay with it through a partition.
    pub(crate) has_pinned_clients: bool,
    pub(crate) snapshot_entries: u64,
    pub(crate) services: Vec<Service>,
    /// Always includes a Nacos protocol, because only those can reach every service.
    pub(crate) protocols: Vec<Protocol>,
    pub(crate) operations: Vec<Operation>,
    /// The teams that change their config.
    pub(crate) config_teams: Vec<Team>,
    pub(crate) has_lock: bool,
    pub(crate) has_browser: bool,
    /// Whether the world runs `workload/fleet.rs`.
    pub(crate) has_fleet: bool,
    /// Whether the servers follow the pods of `workload/pods.rs`.
    pub(crate) has_pods: bool,
    pub(crate) faults: Vec<Fault>,
    /// Follows each of the `faults` within seconds, and so meets the requests that the first one has left waiting.
    pub(crate) second_fault: Option<Fault>,
    /// The longest time from the start of one fault to the start of the next.
    pub(crate) max_fault_interval: Duration,
    /// Only with `has_auth`.
    pub(crate) hostile: Option<HostileAccount>,
    /// Whether the Nacos gRPC providers register again only on a timer, as nacos-sdk-python 3 does.
    pub(crate) has_redo_timer: bool,
    /// Whether the account of the Eureka consumers sees only some services. Only with `has_auth`.
    pub(crate) has_scoped_pollers: bool,
    /// Whether operators also drain addresses whose provider has just stopped.
    pub(crate) has_late_drains: bool,
    /// Whether the Nacos gRPC providers can reconnect twice in a row, as the Java client does.
    pub(crate) has_double_reconnects: bool,
    /// Whether the world runs `workload/rules.rs`.
    pub(crate) has_rules: bool,
    /// Whether some providers start and stop while the member that they try first is paused.
    pub(crate) has_short_lives: bool,
}

/// The permissions of the hostile account, which is always an operator of its sandbox.
#[derive(Clone, Copy, Debug)]
pub(crate) struct HostileAccount {
    /// Whether its sandbox is some services in production's namespace, instead of a namespace of its own.
    pub(crate) shares_namespace: bool,
    /// Whether it is also a viewer of the development team's namespace.
    pub(crate) views_development: bool,
    /// Whether `max-state-bytes` is so small that it fills the state.
    pub(crate) can_fill_state: bool,
}

/// What happens to a service, apart from providers that start and stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    KillProvider,
    RegisterPersistent,
    Drain,
    Disable,
    SetWeight,
    /// A Nacos script deregisters an instance that it does not own, or registers a persistent one again as ephemeral.
    ForeignWrite,
}

impl Plan {
    pub(crate) fn draw() -> Plan {
        let mut sites = vec![(SiteId::East, pick(&[1, 3, 3, 3, 3, 3, 3, 5]))];
        if one_in(3) {
            sites.push((SiteId::West, pick(&[1, 1, 3])));
        }
        let has_balancer = one_in(2);
        let mut protocols = sample(&[Protocol::NacosGrpc, Protocol::NacosHttp], random(1..3));
        protocols.extend(sample(
            &[Protocol::Eureka, Protocol::Http, Protocol::ZooKeeper],
            random(1..4),
        ));
        let mut operations = vec![
            Operation::KillProvider,
            Operation::RegisterPersistent,
            Operation::Drain,
            Operation::Disable,
            Operation::SetWeight,
            Operation::ForeignWrite,
        ];
        operations.retain(|_| !one_in(3));

        let mut faults = Fault::ALL.to_vec();
        // Most of the server's logic for failures is about these.
        faults.extend([
            Fault::Crash,
            Fault::MemberPartition,
            Fault::MemberPartition,
            Fault::ClientPartition,
        ]);
        faults.retain(|fault| match fault {
            Fault::SitePartition => sites.len() > 1,
            Fault::BalancerRestart => has_balancer,
            _ => true,
        });
        let mut second_faults = vec![Fault::Crash, Fault::Pause];
        if has_balancer {
            second_faults.extend([Fault::BalancerRestart; 2]);
        }
        let mut plan = Plan {
            sites,
            has_auth: !one_in(3),
            has_balancer,
            has_pinned_clients: !has_balancer && one_in(2),
            snapshot_entries: pick(&[20, 200_000]),
            services: sample(&Service::ALL, random(2..4)),
            protocols,
            operations,
            config_teams: sample(&Team::ALL, pick(&[0, 1, 1, 2])),
            has_lock: one_in(3),
            has_browser: one_in(3),
            has_fleet: false,
            has_pods: false,
            faults: sample(&faults, pick(&[0, 1, 1, 1, 2, 2, 3, 4])),
            max_fault_interval: Duration::from_secs(pick(&[10, 25, 60])),
            second_fault: one_in(4).then(|| pick(&second_faults)),
            hostile: None,
            has_redo_timer: false,
            has_scoped_pollers: false,
            has_late_drains: false,
            has_double_reconnects: false,
            has_rules: false,
            has_short_lives: false,
        };
        plan.hostile = (plan.has_auth && one_in(2)).then(|| HostileAccount {
            shares_namespace: one_in(2),
            views_development: one_in(3),
            can_fill_state: one_in(2),
        });
        // Add new choices at the end of this block. The seeds of some planted bugs take long to find.
        independently(|| {
            plan.has_redo_timer = one_in(4);
            plan.has_scoped_pollers = plan.has_auth && one_in(2);
            plan.has_late_drains = one_in(2);
            plan.has_double_reconnects = !plan.has_redo_timer && one_in(3);
            // A full state refuses configs.
            plan.has_rules = one_in(4) && !plan.hostile.is_some_and(|hostile| hostile.can_fill_state);
            plan.has_short_lives = plan.faults.contains(&Fault::Pause) && one_in(2);
        });
        plan
    }

    /// One site with rollouts and a readiness gate. These decide what clients get, so the model of the other services and
    /// configs does not apply.
    pub(crate) fn draw_with_fleet() -> Plan {
        let mut plan = Plan::draw();
        plan.sites.truncate(1);
        plan.faults.retain(|fault| *fault != Fault::SitePartition);
        Plan {
            services: Vec::new(),
            config_teams: Vec::new(),
            has_fleet: true,
            has_rules: false,
            hostile: None,
            ..plan
        }
    }

    /// One site that follows Kubernetes pods, which likewise decide what clients get.
    pub(crate) fn draw_with_pods() -> Plan {
        Plan {
            has_fleet: false,
            has_pods: true,
            ..Plan::draw_with_fleet()
        }
    }

    /// The protocols that the providers and consumers of a service use.
    pub(crate) fn protocols_of(&self, service: Service) -> Vec<Protocol> {
        let supported = service.protocols().iter().copied();
        supported.filter(|protocol| self.protocols.contains(protocol)).collect()
    }
}
