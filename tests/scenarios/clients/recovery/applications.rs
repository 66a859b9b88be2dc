//! The applications of the recovery scenarios, and what it means for each of them to work.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::{PASSWORD, USER};
use orana_tests::interop::dubbo::{self, ConsumerProcess, DubboApplication, DubboRelease, ProviderProcess};
use orana_tests::interop::nacos_config_client::NacosConfigClient;
use orana_tests::interop::nacos_sdk::NacosSdk;
use orana_tests::{GoProgram, InteropProcess, InteropProgram, PythonProgram, TestScenario};
use serde_json::json;

use super::Applications;
use super::fixture::{DATA_ID, GROUP, RecoveryFixture, SERVICE};
use crate::clients::eureka_clients::EurekaApplication;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) trait Application {
    /// Fails unless the application is registered and has received the latest changes.
    fn ensure_current(&mut self, fixture: &RecoveryFixture) -> Result<()>;
}

/// The programs that use one Nacos client library.
pub(super) struct NacosLibrary<'p> {
    name: &'static str,
    naming: &'p dyn InteropProgram,
    config: Option<&'p dyn InteropProgram>,
}

struct NacosApplication {
    name: &'static str,
    naming: NacosSdk,
    config: Option<NacosConfigClient>,
    /// The latest rounds whose list and content have arrived. A client reports each only once.
    list_round: u16,
    config_round: u16,
}

/// A plain ZooKeeper client that reads the nodes that it is asked for.
pub(super) struct ZooKeeperReader(InteropProcess);

/// A provider and a consumer for each of Dubbo 2.7 and 3.3, and so for Curator 4 and 5.
pub(super) struct DubboApplications {
    providers: Vec<ProviderProcess>,
    consumers: Vec<ConsumerProcess>,
}

impl<'p> NacosLibrary<'p> {
    pub(super) fn new(
        name: &'static str,
        naming: &'p dyn InteropProgram,
        config: Option<&'p dyn InteropProgram>,
    ) -> Self {
        NacosLibrary { name, naming, config }
    }

    pub(super) fn start(&self, scenario: &TestScenario, fixture: &RecoveryFixture) -> Result<Box<dyn Application>> {
        let name = self.name;
        let address = format!("127.0.0.1:{}", fixture.ports.nacos);
        let mut naming = NacosSdk::start(scenario, self.naming, name, &address, Some((USER, PASSWORD)))?;
        naming.register(name, 80, &[])?;
        naming.subscribe(SERVICE)?;
        let start_config = |program| {
            let mut options = vec![format!("username={USER}"), format!("password={PASSWORD}")];
            match name {
                "node" => options.insert(0, scenario.reserve_port()?.to_string()),
                // With two CPUs, this client's two loops take all threads of its pool, so it would never log in again.
                "java3" => options.push("clientWorkerThreadCount=4".to_owned()),
                _ => {}
            }
            let options = Vec::from_iter(options.iter().map(String::as_str));
            let mut client =
                NacosConfigClient::start(scenario, program, &format!("{name}-config"), &address, &options)?;
            client.wait_until_ready()?;
            client.listen(DATA_ID, GROUP)?;
            anyhow::Ok(client)
        };
        Ok(Box::new(NacosApplication {
            name,
            naming,
            config: self.config.map(start_config).transpose()?,
            list_round: 0,
            config_round: 0,
        }))
    }
}

impl Application for NacosApplication {
    fn ensure_current(&mut self, fixture: &RecoveryFixture) -> Result<()> {
        if self.list_round < fixture.round {
            self.naming.wait_for_ports(SERVICE, &fixture.instance_ports())?;
            self.list_round = fixture.round;
        }
        if let Some(config) = self.config.as_mut().filter(|_| self.config_round < fixture.round) {
            config.wait_for_change(DATA_ID, GROUP, &fixture.content())?;
            self.config_round = fixture.round;
        }
        fixture.ensure_listed(self.name)
    }
}

impl Application for EurekaApplication {
    fn ensure_current(&mut self, fixture: &RecoveryFixture) -> Result<()> {
        let count = self.instances(SERVICE)?.len();
        ensure!(
            count == fixture.instance_ports().len(),
            "{} has {count} instances",
            self.name
        );
        fixture.ensure_listed(self.name)
    }
}

impl ZooKeeperReader {
    pub(super) fn start_all(scenario: &TestScenario, fixture: &RecoveryFixture) -> Result<Applications> {
        let arguments = [
            format!("127.0.0.1:{}", fixture.ports.zookeeper),
            format!("login={USER}:{PASSWORD}"),
        ];
        let kazoo = PythonProgram {
            project: "kazoo",
            script: "login.py",
        };
        let programs: [(&str, &dyn InteropProgram); 2] = [("kazoo", &kazoo), ("go", &GoProgram { project: "zk" })];
        let mut applications = Applications::new();
        for (name, program) in programs {
            let mut process = scenario.start_program(program, name, &arguments)?;
            process.wait_for("CREATED", RESPONSE_TIMEOUT)?;
            applications.push(Box::new(ZooKeeperReader(process)));
        }
        Ok(applications)
    }
}

impl Application for ZooKeeperReader {
    fn ensure_current(&mut self, fixture: &RecoveryFixture) -> Result<()> {
        for (path, expected) in [
            (
                format!("/services/{SERVICE}"),
                format!("{} 0", fixture.instance_ports().len()),
            ),
            (
                format!("/dubbo/config/{GROUP}/{DATA_ID}"),
                format!("0 {}", fixture.content().len()),
            ),
        ] {
            let read = self.0.request(&path, "READ", RESPONSE_TIMEOUT)?;
            ensure!(read.ends_with(&expected), "{} reads {path}: {read}", self.0.name());
        }
        Ok(())
    }
}

impl DubboApplications {
    pub(super) fn start(scenario: &TestScenario, fixture: &RecoveryFixture) -> Result<DubboApplications> {
        let registry = format!("zookeeper://{USER}:{PASSWORD}@127.0.0.1:{}", fixture.ports.zookeeper);
        let releases = [DubboRelease::Java27, DubboRelease::Java33];
        let mut providers = Vec::new();
        let mut consumers = Vec::new();
        for release in releases {
            let application = DubboApplication::new(scenario, release, &registry);
            providers.push(application.start_provider(&format!("provider-{release}"))?.ready()?);
            consumers.push(application.start_consumer(&format!("consumer-{release}"))?.ready()?);
        }
        Ok(DubboApplications { providers, consumers })
    }
}

impl Application for DubboApplications {
    /// Each provider must be registered for an operator to enable it, and each consumer must follow that change.
    fn ensure_current(&mut self, fixture: &RecoveryFixture) -> Result<()> {
        let service = percent::encode(&format!("providers:{}::", dubbo::SERVICE)).to_string();
        for chosen in &self.providers {
            let set_enabled = |port: u16, enabled: bool| {
                let line = format!("PUT /v1/services/{service}/instances/127.0.0.1:{port}");
                fixture.root.expect(200, &line, json!({"enabled": enabled}))
            };
            set_enabled(chosen.port, true)?;
            for other in self.providers.iter().filter(|other| other.port != chosen.port) {
                set_enabled(other.port, false)?;
            }
            for consumer in &mut self.consumers {
                consumer.wait_answered_by(&[chosen.port])?;
            }
        }
        Ok(())
    }
}
