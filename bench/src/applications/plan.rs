//! The services, subscriptions, metadata and configs of the simulated processes. Equal sizes give an equal plan.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use fastrand::Rng;
use orana_wire::nacos::Instance;
use orana_wire::nacos::config::NacosConfigKey;
use orana_wire::nacos::naming::{
    InstanceRequest, NacosServiceKey, RegisterOp, ServiceQueryRequest, SubscribeServiceRequest,
};

const LARGE_SERVICE_INSTANCES: usize = 500;
const SMALL_SERVICE_INSTANCES: usize = 10;

/// Small services per process. Every process also subscribes to the large service.
const SUBSCRIPTIONS: usize = 10;

const GROUP: &str = "DEFAULT_GROUP";
const INSTANCE_PORT: u16 = 8080;
const SEED: u64 = 0x6f72_616e_6100_0000;

const FIRST_PROCESS_IP: Ipv4Addr = Ipv4Addr::new(127, 1, 0, 1);

/// The services of a run, and their popularity.
pub(super) struct Plan {
    pub(super) processes: usize,
    /// Fewer than 500 in a small run.
    pub(super) large_instances: usize,
    /// For each small service, the sum of the weights up to it. The weight of rank `n` is `1 / n` (Zipf's law).
    cumulative_popularity: Vec<f64>,
}

/// The large service, or a small one by its rank in popularity, from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ServiceId(pub(super) usize);

/// One process.
#[derive(Debug, PartialEq)]
pub(super) struct ProcessPlan {
    /// The source address of its connections, and the address of its instance.
    pub(super) ip: Ipv4Addr,
    pub(super) service: ServiceId,
    pub(super) subscriptions: Vec<ServiceId>,
}

impl Plan {
    /// There must be at least one process.
    pub(super) fn new(processes: usize) -> Plan {
        let large_instances = LARGE_SERVICE_INSTANCES.min(processes / 4);
        let small_services = (processes - large_instances).div_ceil(SMALL_SERVICE_INSTANCES);
        let cumulative_popularity = (1..=small_services).scan(0.0, |sum, rank| {
            *sum += 1.0 / rank as f64;
            Some(*sum)
        });
        Plan {
            processes,
            large_instances,
            cumulative_popularity: cumulative_popularity.collect(),
        }
    }

    pub(super) fn services(&self) -> impl Iterator<Item = ServiceId> {
        (0..=self.cumulative_popularity.len()).map(ServiceId)
    }

    /// Deals the small services out in turn.
    pub(super) fn small_service(&self, number: usize) -> ServiceId {
        ServiceId(1 + number % self.cumulative_popularity.len())
    }

    /// The service of each initial process, with the large service first.
    pub(super) fn initial_services(&self) -> Vec<ServiceId> {
        let small = (0..self.processes - self.large_instances).map(|number| self.small_service(number));
        let large = std::iter::repeat_n(ServiceId::LARGE, self.large_instances);
        large.chain(small).collect()
    }

    /// Like [`Plan::initial_services`], in an order without a pattern.
    pub(super) fn shuffled_services(&self) -> Vec<ServiceId> {
        let mut services = self.initial_services();
        Rng::with_seed(SEED).shuffle(&mut services);
        services
    }

    /// Each process of a run has its own `number`.
    pub(super) fn process(&self, number: usize, service: ServiceId) -> ProcessPlan {
        let mut random = Rng::with_seed(SEED + number as u64);
        let mut subscriptions = vec![ServiceId::LARGE];
        while subscriptions.len() <= SUBSCRIPTIONS.min(self.cumulative_popularity.len()) {
            let drawn = self.draw_small_service(&mut random);
            if !subscriptions.contains(&drawn) {
                subscriptions.push(drawn);
            }
        }
        ProcessPlan {
            ip: nth_ip(FIRST_PROCESS_IP, number),
            service,
            subscriptions,
        }
    }

    fn draw_small_service(&self, random: &mut Rng) -> ServiceId {
        let total = self.cumulative_popularity.last().expect("a plan has a small service");
        let point = random.f64() * total;
        ServiceId(1 + self.cumulative_popularity.partition_point(|sum| *sum < point))
    }
}

impl ServiceId {
    pub(super) const LARGE: ServiceId = ServiceId(0);

    /// Also the name of the application.
    pub(super) fn name(self) -> String {
        match self {
            ServiceId::LARGE => "orders".to_owned(),
            ServiceId(rank) => format!("app-{rank}"),
        }
    }

    /// The configs that the application imports: a shared one, its own, and that of its profile.
    pub(super) fn configs(self) -> [NacosConfigKey; 3] {
        let name = self.name();
        ["common", &name, &format!("{name}-prod")].map(config_key)
    }
}

pub(super) fn nth_ip(first: Ipv4Addr, number: usize) -> Ipv4Addr {
    Ipv4Addr::from_bits(first.to_bits() + number as u32)
}

/// Registers or deregisters an instance. Each `revision` has different metadata.
pub(super) fn instance_request(service: &str, operation: RegisterOp, ip: Ipv4Addr, revision: usize) -> InstanceRequest {
    // The random pod name keeps a list from compressing better than a real one.
    let mut random = Rng::with_seed(SEED + u64::from(ip.to_bits()));
    let metadata = BTreeMap::from([
        ("preserved.register.source".to_owned(), "SPRING_CLOUD".to_owned()),
        ("pod".to_owned(), format!("{:08x}", random.u32(..))),
        ("version".to_owned(), format!("2.{}.{revision}", random.u8(..3))),
        ("zone".to_owned(), random.char('a'..='c').to_string()),
    ]);
    let instance = Instance::new(&ip.to_string(), INSTANCE_PORT, metadata);
    InstanceRequest::new(service_key(service), operation, instance)
}

pub(super) fn subscribe_request(service: &str) -> SubscribeServiceRequest {
    SubscribeServiceRequest::new(service_key(service), true, String::new())
}

pub(super) fn query_request(service: &str) -> ServiceQueryRequest {
    ServiceQueryRequest::new(service_key(service), String::new(), false, 0)
}

pub(super) fn config_key(name: &str) -> NacosConfigKey {
    NacosConfigKey {
        data_id: format!("{name}.yaml"),
        group: GROUP.to_owned(),
        tenant: String::new(),
    }
}

/// About 1 KB of YAML.
pub(super) fn config_content(key: &NacosConfigKey) -> String {
    let settings = (0..40).map(|number| format!("  setting-{number}: value-{number}\n"));
    format!("# {}\nsettings:\n{}", key.data_id, settings.collect::<String>())
}

fn service_key(service: &str) -> NacosServiceKey {
    NacosServiceKey {
        namespace: "public".to_owned(),
        service_name: service.to_owned(),
        group_name: GROUP.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn two_thousand_processes_form_one_large_and_150_small_services() {
        let plan = Plan::new(2_000);
        let initial = plan.initial_services();
        let size = |service| initial.iter().filter(|other| **other == service).count();
        let sizes: Vec<_> = plan.services().map(size).collect();
        assert_eq!(sizes[0], 500);
        assert_eq!(sizes[1..], [10; 150]);
    }

    #[test]
    fn a_process_always_gets_the_same_eleven_distinct_subscriptions() {
        let process = Plan::new(2_000).process(7, ServiceId(3));
        assert_eq!(process, Plan::new(2_000).process(7, ServiceId(3)));
        assert_eq!(BTreeSet::from_iter(&process.subscriptions).len(), 11);
        assert!(process.subscriptions.contains(&ServiceId::LARGE));
    }

    #[test]
    fn with_few_services_a_process_subscribes_to_all() {
        assert_eq!(Plan::new(40).process(0, ServiceId::LARGE).subscriptions.len(), 4);
    }

    #[test]
    fn popularity_is_inversely_proportional_to_rank() {
        let plan = Plan::new(2_000);
        let mut random = Rng::with_seed(1);
        let draws: Vec<_> = (0..100_000).map(|_| plan.draw_small_service(&mut random)).collect();
        let count = |rank| draws.iter().filter(|drawn| **drawn == ServiceId(rank)).count() as f64;
        assert!((count(1) / count(10) - 10.0).abs() < 1.0);
    }
}
