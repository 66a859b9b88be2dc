//! Unmodified applications in three sites with delay between them. The consumers are in `east`, and call without
//! retries while their providers are drained and killed, links are cut, and sites restart.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::sites::LinkState;
use orana_tests::interop::dubbo::{ConsumerProcess, ProviderProcess};
use orana_tests::scenario::eventually;
use orana_tests::servers::test_sites::{SITE_TIMEOUT, TestLink, TestSite, link_all};
use orana_tests::{TestScenario, run_scenario, tier};

use super::shop::{Framework, RegistryProtocol, ShopApplications};

/// In each direction.
const LINK_DELAY: Duration = Duration::from_millis(40);

/// That of the Dubbo consumers.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The Spring consumers keep a list for one second.
const SETTINGS: [(&str, &str); 1] = [("drain-apply-other", "5s")];

#[tier(interop)]
fn dubbo_by_interface_on_zookeeper_uses_other_sites() {
    prove(
        "sites-interface",
        Framework::DubboByInterface,
        RegistryProtocol::Zookeeper,
    );
}

#[tier(interop)]
fn dubbo_by_application_on_nacos_uses_other_sites() {
    prove(
        "sites-application",
        Framework::DubboByApplication,
        RegistryProtocol::Nacos,
    );
}

#[tier(interop)]
fn dubbo_with_remote_metadata_on_nacos_uses_other_sites() {
    prove(
        "sites-metadata",
        Framework::DubboWithRemoteMetadata,
        RegistryProtocol::Nacos,
    );
}

#[tier(interop)]
fn dubbo_with_remote_metadata_on_zookeeper_uses_other_sites() {
    prove(
        "sites-metadata-zk",
        Framework::DubboWithRemoteMetadata,
        RegistryProtocol::Zookeeper,
    );
}

#[tier(interop)]
fn spring_cloud_on_nacos_uses_other_sites() {
    prove("sites-spring-nacos", Framework::SpringCloud, RegistryProtocol::Nacos);
}

#[tier(interop)]
fn spring_cloud_on_eureka_uses_other_sites() {
    prove("sites-spring-eureka", Framework::SpringCloud, RegistryProtocol::Eureka);
}

fn prove(name: &str, framework: Framework, protocol: RegistryProtocol) {
    let jvms = if framework == Framework::SpringCloud { 5 } else { 3 };
    run_scenario(name, jvms, |scenario| {
        let applications = ShopApplications::new(scenario, framework, protocol);
        let mut proof = SiteFixture::start(scenario, &applications).context("without a local provider")?;
        let local = proof.start_local_provider().context("with a local provider")?;
        proof.drain_local_provider(&local).context("during a local drain")?;
        proof.list_both(&local).context("with the policy `both`")?;
        proof.kill_local_provider(local).context("after the kill")?;
        proof.drain_remote_provider().context("during a remote drain")?;
        proof.partition_restart_and_heal().context("around the cut")
    });
}

/// The sites, the providers in `west` and `north`, and the consumers in `east`.
struct SiteFixture<'a> {
    applications: &'a ShopApplications<'a>,
    consumers: Vec<ConsumerProcess>,
    in_west: ProviderProcess,
    in_north: ProviderProcess,
    east: TestSite,
    west: TestSite,
    north: TestSite,
    between_east_and_west: Vec<TestLink>,
    _links_of_north: Vec<TestLink>,
}

impl<'a> SiteFixture<'a> {
    /// No provider has ever registered in `east`, so its consumers depend on all that the links bring.
    fn start(scenario: &TestScenario, applications: &'a ShopApplications<'a>) -> Result<SiteFixture<'a>> {
        let members = if applications.framework == Framework::DubboByInterface {
            3
        } else {
            1
        };
        let east = TestSite::start_with(scenario, "east", members, &SETTINGS)?;
        let west = TestSite::start_with(scenario, "west", 1, &SETTINGS)?;
        let north = TestSite::start_with(scenario, "north", 1, &SETTINGS)?;
        let between_east_and_west = link_all(&[&east, &west], LINK_DELAY)?;
        let mut links_of_north = link_all(&[&north, &east], LINK_DELAY)?;
        links_of_north.extend(link_all(&[&north, &west], LINK_DELAY)?);

        let in_west = applications.provider(&west).start_provider("west")?.ready()?;
        let in_north = applications.other_provider(&north).start_provider("north")?.ready()?;
        let mut consumers = vec![applications.consumer(&east).start_consumer("consumer")?.ready()?];
        if let Some(of_sdk) = applications.sdk_consumer(&east) {
            consumers.push(of_sdk.start_consumer("sdk-consumer")?.ready()?);
        }
        let mut proof = SiteFixture {
            applications,
            consumers,
            in_west,
            in_north,
            east,
            west,
            north,
            between_east_and_west,
            _links_of_north: links_of_north,
        };
        proof.migrate_without_failure(&proof.remote_ports())?;
        Ok(proof)
    }

    fn start_local_provider(&mut self) -> Result<ProviderProcess> {
        let mut local = self.applications.provider(&self.east);
        if self.applications.framework == Framework::SpringCloud {
            local = local
                .argument("spring.cloud.nacos.discovery.cluster-name=east")
                .argument("eureka.instance.metadata-map.zone=east");
        }
        let local = local.start_provider("east")?.ready()?;
        self.migrate_without_failure(&[local.port])?;
        Ok(local)
    }

    /// It is the last one of its site, and needs no `--force`.
    fn drain_local_provider(&mut self, local: &ProviderProcess) -> Result<()> {
        let drain = format!("drain 127.0.0.1:{}", local.port);
        self.east.command(&format!("{drain} --wait"))?;
        self.ensure_not_called(local.port)?;
        self.migrate_without_failure(&self.remote_ports())?;
        self.east.command(&format!("{drain} --end"))?;
        self.migrate_without_failure(&[local.port])
    }

    fn list_both(&mut self, local: &ProviderProcess) -> Result<()> {
        let policy = format!("site policy update {}", self.applications.service());
        self.east.command(&format!("{policy} both"))?;
        self.migrate_without_failure(&[local.port, self.in_west.port, self.in_north.port])?;
        if self.applications.framework == Framework::SpringCloud {
            // Only the local provider names its zone. The others get theirs from the link.
            for (zone, port) in [("east", local.port), ("west", self.in_west.port)] {
                let consumer = self.applications.consumer_with_preference(&self.east, zone);
                let mut consumer = consumer.start_consumer(&format!("prefers-{zone}"))?.ready()?;
                consumer.wait_answered_by(&[port])?;
                let calls = consumer.ensure_no_failures()?;
                ensure!(calls.by.keys().eq([&port]), "no preference for {zone}: {calls}");
            }
        }
        self.east.command(&format!("{policy} fallback"))?;
        self.migrate_without_failure(&[local.port])
    }

    /// Calls fail while the dead provider is listed. The list that drops it has the remote ones.
    fn kill_local_provider(&mut self, mut local: ProviderProcess) -> Result<()> {
        local.peer.process().kill()?;
        let mut listed = eventually(SITE_TIMEOUT, || {
            // Each read has a connection of its own. Many that close together look like a failed network.
            thread::sleep(Duration::from_secs(1));
            let listed = self.applications.listed_ports(&self.east)?;
            ensure!(listed != [local.port], "the dead provider is listed alone");
            Ok(listed)
        })?;
        listed.retain(|port| *port != local.port);
        ensure!(listed == self.remote_ports(), "the next list has {listed:?}");
        self.resume_with(&self.remote_ports())
    }

    /// The wait in `west` includes the consumers in `east`.
    fn drain_remote_provider(&mut self) -> Result<()> {
        let drain = format!("drain 127.0.0.1:{}", self.in_west.port);
        self.west.command(&format!("{drain} --wait"))?;
        self.ensure_not_called(self.in_west.port)?;
        self.west.command(&format!("{drain} --end"))?;
        self.migrate_without_failure(&self.remote_ports())
    }

    /// `west` replaces its provider while `east` cannot hear of it.
    fn partition_restart_and_heal(&mut self) -> Result<()> {
        for link in &self.between_east_and_west {
            link.relay.cut();
        }
        self.east.restart()?;
        self.east
            .wait_for_link("west", |link| link.state == LinkState::NoResponse)?;
        self.wait_listed(&self.east, &self.remote_ports())?;
        self.migrate_without_failure(&self.remote_ports())?;

        self.in_west.peer.process().kill()?;
        self.west.restart()?;
        let successor = self
            .applications
            .other_provider(&self.west)
            .start_provider("west-successor")?;
        self.in_west = successor.ready()?;
        for link in &self.between_east_and_west {
            link.relay.restore();
        }

        self.wait_listed(&self.east, &self.remote_ports())?;
        self.wait_listed(&self.west, &[self.in_west.port])?;
        self.wait_listed(&self.north, &[self.in_north.port])?;
        self.wait_for_exact_copies()?;
        self.resume_with(&self.remote_ports())
    }

    /// Each site has one copy of each living provider, from the site at which that has registered.
    fn wait_for_exact_copies(&self) -> Result<()> {
        let provider_counts = [("east", 0), ("west", 1), ("north", 1)];
        for site in [&self.east, &self.west, &self.north] {
            for (other, count) in provider_counts.into_iter().filter(|(other, _)| *other != site.name) {
                site.wait_for_link(other, |link| {
                    link.state == LinkState::Following && link.instance_count == count
                })?;
            }
        }
        Ok(())
    }

    fn remote_ports(&self) -> [u16; 2] {
        let mut ports = [self.in_west.port, self.in_north.port];
        ports.sort_unstable();
        ports
    }

    fn wait_listed(&self, site: &TestSite, ports: &[u16]) -> Result<()> {
        eventually(SITE_TIMEOUT, || {
            let listed = self.applications.listed_ports(site)?;
            ensure!(listed == ports, "{} lists {listed:?} instead of {ports:?}", site.name);
            Ok(())
        })
    }

    /// Waits until exactly these providers answer. Fails if a call has failed since the previous step.
    fn migrate_without_failure(&mut self, ports: &[u16]) -> Result<()> {
        for consumer in &mut self.consumers {
            consumer.wait_answered_by(ports)?;
            let calls = consumer.ensure_no_failures()?;
            eprintln!("{} calls {ports:?}; on the way: {calls}", consumer.peer.name());
        }
        Ok(())
    }

    /// Waits until exactly these providers answer and no call fails any longer.
    fn resume_with(&mut self, ports: &[u16]) -> Result<()> {
        for consumer in &mut self.consumers {
            consumer.wait_answered_by(ports)?;
        }
        // A call that was on its way to the dead provider fails only now.
        thread::sleep(CALL_TIMEOUT * 2);
        for consumer in &mut self.consumers {
            consumer.wait_answered_by(ports)?;
            let calls = consumer.take_totals()?;
            eprintln!(
                "{} has resumed with {ports:?}; on the way: {calls}",
                consumer.peer.name()
            );
        }
        Ok(())
    }

    /// A drain that is safe promises this at once.
    fn ensure_not_called(&mut self, port: u16) -> Result<()> {
        for consumer in &mut self.consumers {
            let calls = consumer.count_for(Duration::from_secs(1))?;
            let name = consumer.peer.name();
            ensure!(
                !calls.by.contains_key(&port),
                "{name} calls {port} after a safe drain: {calls}"
            );
        }
        Ok(())
    }
}
