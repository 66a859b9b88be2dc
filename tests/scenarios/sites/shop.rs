//! The application `shop` and its consumers, for each framework and registry of the proof. Consumers call at a steady
//! rate without retries, and providers answer with their port.

use anyhow::{Context, Result};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE, instance_ports, registered_ports};
use orana_tests::sdk::programs::BuiltBinary;
use orana_tests::servers::test_sites::TestSite;
use orana_tests::{JavaProgram, TestScenario, TreeClient};

const SHOP: &str = "shop";
const CALL_RATE: &str = "rate=20";

const SPRING: JavaProgram = JavaProgram {
    project: "springcalls",
    main: "org.orana.interop.SpringCalls",
    with_sources_of: &[],
};

/// Spring's own intervals would make each step take minutes.
const SHORT_SPRING_INTERVALS: [&str; 4] = [
    "spring.cloud.loadbalancer.cache.ttl=1s",
    "eureka.client.registry-fetch-interval-seconds=1",
    "eureka.instance.lease-renewal-interval-in-seconds=2",
    "eureka.instance.lease-expiration-duration-in-seconds=20",
];

/// The protocol of the registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RegistryProtocol {
    Zookeeper,
    Nacos,
    Eureka,
}

/// The framework, and what it registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framework {
    DubboByInterface,
    /// Consumers ask a provider for its services.
    DubboByApplication,
    /// By application; consumers read the services of a provider from the registry.
    DubboWithRemoteMetadata,
    SpringCloud,
}

/// Configures the applications of one scenario.
pub(super) struct ShopApplications<'s> {
    scenario: &'s TestScenario,
    pub(super) framework: Framework,
    protocol: RegistryProtocol,
    sdk: BuiltBinary,
}

impl<'s> ShopApplications<'s> {
    pub(super) fn new(scenario: &'s TestScenario, framework: Framework, protocol: RegistryProtocol) -> Self {
        ShopApplications {
            scenario,
            framework,
            protocol,
            sdk: BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into()),
        }
    }

    /// The name of the service for `orana site policy`.
    pub(super) fn service(&self) -> &'static str {
        match self.framework {
            Framework::DubboByInterface => SERVICE,
            _ => SHOP,
        }
    }

    /// A provider in Java.
    pub(super) fn provider(&self, site: &TestSite) -> DubboApplication<'_> {
        self.named_shop(self.java(site))
    }

    /// A provider of the SDK, if the framework is Dubbo. Otherwise one in Java.
    pub(super) fn other_provider(&self, site: &TestSite) -> DubboApplication<'_> {
        if self.framework == Framework::SpringCloud {
            return self.provider(site);
        }
        let registry = format!("{}?register-mode={}", self.registry(site), self.register_mode());
        self.named_shop(DubboApplication::from_program(self.scenario, &self.sdk, registry))
    }

    fn named_shop<'a>(&self, provider: DubboApplication<'a>) -> DubboApplication<'a> {
        let provider = provider.argument(format!("name={SHOP}"));
        if self.framework == Framework::DubboWithRemoteMetadata {
            return provider.argument("metadata=remote");
        }
        provider
    }

    /// A consumer in Java.
    pub(super) fn consumer(&self, site: &TestSite) -> DubboApplication<'_> {
        let consumer = self.java(site).argument(CALL_RATE);
        match self.framework {
            Framework::SpringCloud => consumer,
            Framework::DubboByInterface => {
                consumer.argument("dubbo.application.service-discovery.migration=FORCE_INTERFACE")
            }
            _ => consumer.argument("dubbo.application.service-discovery.migration=FORCE_APPLICATION"),
        }
    }

    /// A consumer of the SDK on `orana://`, if the framework is Dubbo.
    pub(super) fn sdk_consumer(&self, site: &TestSite) -> Option<DubboApplication<'_>> {
        if self.framework == Framework::SpringCloud {
            return None;
        }
        let registry = format!("orana://127.0.0.1:{}", site.ports().http);
        Some(DubboApplication::from_program(self.scenario, &self.sdk, registry).argument(CALL_RATE))
    }

    /// A consumer of Spring Cloud whose load balancer prefers a zone or a Nacos cluster.
    pub(super) fn consumer_with_preference(&self, site: &TestSite, zone: &str) -> DubboApplication<'_> {
        let consumer = self.consumer(site);
        if self.protocol == RegistryProtocol::Nacos {
            consumer
                .argument("spring.cloud.loadbalancer.nacos.enabled=true")
                .argument(format!("spring.cloud.nacos.discovery.cluster-name={zone}"))
        } else {
            consumer
                .argument("spring.cloud.loadbalancer.configurations=zone-preference")
                .argument(format!("spring.cloud.loadbalancer.zone={zone}"))
        }
    }

    /// The sorted ports of the providers that the clients of a site get.
    pub(super) fn listed_ports(&self, site: &TestSite) -> Result<Vec<u16>> {
        let ports = site.ports();
        let tree = || TreeClient::new(format!("127.0.0.1:{}", ports.zookeeper));
        let (instances, port_pointer) = match (self.framework, self.protocol) {
            (Framework::SpringCloud, RegistryProtocol::Eureka) => (ports.eureka_list(SHOP)?, "/port/$"),
            (Framework::SpringCloud, _) => (ports.nacos_list(SHOP)?, "/port"),
            (Framework::DubboByInterface, _) => return registered_ports(&tree()?),
            _ => return instance_ports(&tree()?, SHOP),
        };
        let mut listed = Vec::new();
        // Eureka lists a drained instance as out of service.
        for instance in instances
            .iter()
            .filter(|instance| instance["status"] != "OUT_OF_SERVICE")
        {
            let port = instance.pointer(port_pointer).and_then(serde_json::Value::as_u64);
            listed.push(port.with_context(|| format!("no port in {instance}"))?.try_into()?);
        }
        listed.sort_unstable();
        Ok(listed)
    }

    fn java(&self, site: &TestSite) -> DubboApplication<'_> {
        if self.framework == Framework::SpringCloud {
            let application = DubboApplication::from_program(self.scenario, &SPRING, self.registry(site));
            return SHORT_SPRING_INTERVALS
                .into_iter()
                .fold(application, DubboApplication::argument);
        }
        DubboApplication::new(self.scenario, DubboRelease::Java33, self.registry(site))
            .argument(format!("mode={}", self.register_mode()))
    }

    fn register_mode(&self) -> &'static str {
        match self.framework {
            Framework::DubboByInterface => "interface",
            _ => "instance",
        }
    }

    fn registry(&self, site: &TestSite) -> String {
        match self.protocol {
            RegistryProtocol::Zookeeper => site.cluster.registry("zookeeper", |ports| ports.zookeeper),
            RegistryProtocol::Nacos => site.cluster.registry("nacos", |ports| ports.nacos),
            RegistryProtocol::Eureka => site.cluster.registry("eureka", |ports| ports.eureka),
        }
    }
}
