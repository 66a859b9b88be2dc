//! The providers of a fleet, with the parameters that Dubbo 3 registers.
//!
//! The instances of a service differ as real ones do: in address, process id, start time and pod, in their zone,
//! and in their revision, as during a release.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use orana_core::ServiceUrl;

pub(super) const PORT: u16 = 20_880;

const VERBS: [&str; 6] = ["find", "list", "create", "update", "delete", "count"];
const NOUNS: [&str; 10] = [
    "Order", "Item", "Price", "Customer", "Address", "Invoice", "Payment", "Coupon", "Shipment", "Refund",
];

/// The parameters that all providers share.
const COMMON_PARAMETERS: [(&str, &str); 11] = [
    ("anyhost", "true"),
    ("deprecated", "false"),
    ("dubbo", "2.0.2"),
    ("dynamic", "true"),
    ("generic", "false"),
    ("prefer.serialization", "hessian2,fastjson2"),
    ("release", "3.3.6"),
    ("service-name-mapping", "true"),
    ("side", "provider"),
    ("threads", "200"),
    ("timeout", "3000"),
];

/// The size of a fleet.
#[derive(Clone, Copy)]
pub(super) struct Fleet {
    pub(super) applications: usize,
    /// Processes of each application.
    pub(super) instances: usize,
    /// Services of each application.
    pub(super) interfaces: usize,
}

/// One service of one process.
pub(super) struct Provider {
    pub(super) interface: String,
    /// Nothing listens there, and nothing connects to it.
    pub(super) host: Ipv4Addr,
    pub(super) parameters: BTreeMap<String, String>,
}

impl Fleet {
    pub(super) fn provider_count(self) -> usize {
        self.applications * self.instances * self.interfaces
    }

    pub(super) fn interface_names(self) -> impl Iterator<Item = String> {
        (0..self.applications)
            .flat_map(move |application| (0..self.interfaces).map(move |service| interface_name(application, service)))
    }

    /// The providers of each process.
    pub(super) fn processes(self) -> impl Iterator<Item = Vec<Provider>> {
        (0..self.applications * self.instances).map(move |process| {
            let services = 0..self.interfaces;
            services
                .map(|service| Provider::new(process / self.instances, service, process))
                .collect()
        })
    }
}

impl Provider {
    fn new(application: usize, service: usize, process: usize) -> Provider {
        let interface = interface_name(application, service);
        let methods = NOUNS
            .iter()
            .flat_map(|noun| VERBS.map(|verb| format!("{verb}{noun}Of{application}x{service}")));
        let own = [
            ("application", format!("shop-{application}")),
            ("interface", interface.clone()),
            ("methods", methods.collect::<Vec<_>>().join(",")),
            ("pid", (1_000 + process).to_string()),
            ("pod", format!("shop-{application}-7d4b9c8f6-{:05x}", process * 7_919)),
            ("revision", format!("1.{}.0", 4 + process % 2)),
            ("timestamp", (1_790_000_000_000 + process * 1_009 + service).to_string()),
            ("zone", format!("east-{}", process % 3)),
        ];
        let common = COMMON_PARAMETERS.map(|(name, value)| (name, value.to_owned()));
        let parameters = own.into_iter().chain(common);
        Provider {
            interface,
            host: Ipv4Addr::from_bits(Ipv4Addr::new(127, 1, 0, 1).to_bits() + process as u32),
            parameters: parameters.map(|(name, value)| (name.to_owned(), value)).collect(),
        }
    }

    pub(super) fn to_url(&self) -> ServiceUrl {
        let mut url = ServiceUrl::builder("dubbo", &self.host.to_string())
            .port(PORT)
            .path(&self.interface);
        for (name, value) in &self.parameters {
            url = url.set(name, value);
        }
        url.build()
    }
}

fn interface_name(application: usize, service: usize) -> String {
    format!("com.example.shop{application}.api.OrderService{service}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_instances_of_a_service_share_sixty_methods_and_differ_in_other_parameters() {
        let fleet = Fleet {
            applications: 2,
            instances: 2,
            interfaces: 3,
        };
        let processes: Vec<_> = fleet.processes().collect();
        assert_eq!(processes.iter().flatten().count(), fleet.provider_count());
        let [first, second] = [0, 1].map(|process| &processes[process][0].parameters);
        assert_eq!(first["methods"].split(',').count(), 60);
        let differing: Vec<_> = first.keys().filter(|name| first[*name] != second[*name]).collect();
        assert_eq!(differing, ["pid", "pod", "revision", "timestamp", "zone"]);
    }
}
