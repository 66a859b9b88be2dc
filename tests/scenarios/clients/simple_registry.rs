//! Our server as the registry of unmodified Dubbo applications with a `dubbo://` address: 2.7.23 and
//! 2.6.12 as providers and consumers, together with applications that use the ZooKeeper port.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use orana_tests::clients::cli_check::{self, ExpectedService};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE, wait_registered};
use orana_tests::{
    JavaProgram, ServerProduct, ServerSetup, TestScenario, TestServer, TreeClient, run_scenario, scenario::eventually,
    tier,
};

const JAVA_26: JavaProgram = JavaProgram {
    project: "dubbo26",
    main: "org.orana.interop.Dubbo26Application",
    with_sources_of: &[],
};

/// Limit until the end of a connection is visible to all applications. It is far below the 40 s after
/// which a silent client is removed.
const REACTION_TIMEOUT: Duration = Duration::from_secs(10);

/// Limit for the registration of an application.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(30);

/// Dubbo 2.7 delays a list that closely follows another one.
const LIST_DELAY: Duration = Duration::from_secs(5);

/// The session timeout of applications that use the ZooKeeper port.
const SESSION: Duration = Duration::from_secs(6);
/// The session timeout of silent clients. Applications must reconnect within it after a restart of the
/// server.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The Dubbo release of an application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OldRelease {
    Java27,
    Java26,
}

struct RegistryServer {
    server: TestServer,
    address: String,
}

impl RegistryServer {
    fn start(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<RegistryServer> {
        let port = scenario.reserve_port()?;
        let address = format!("127.0.0.1:{port}");
        let mut setup = ServerSetup::new(ServerProduct::Orana).setting(ServerProduct::Orana, "dubbo", &address);
        for (key, value) in settings {
            setup = setup.setting(ServerProduct::Orana, key, value);
        }
        let server = scenario.start_server(setup)?;
        Ok(RegistryServer { server, address })
    }

    fn application<'a>(&self, scenario: &'a TestScenario, release: OldRelease) -> DubboApplication<'a> {
        let address = format!("dubbo://{}", self.address);
        let application = match release {
            OldRelease::Java27 => DubboApplication::new(scenario, DubboRelease::Java27, address),
            OldRelease::Java26 => DubboApplication::from_program(scenario, &JAVA_26, address),
        };
        // Failed requests are repeated every second instead of every five.
        application.argument("centers=off").argument("retry=1000")
    }

    fn tree(&self) -> Result<TreeClient> {
        TreeClient::new(self.server.address())
    }
}

#[tier(releases)]
fn applications_of_27_and_26_find_each_other_through_our_server() {
    run_scenario("simple-registry-pairs", 4, |scenario| {
        let registry = RegistryServer::start(scenario, &[])?;
        let tree = registry.tree()?;
        let (java27, java26) = (
            registry.application(scenario, OldRelease::Java27),
            registry.application(scenario, OldRelease::Java26),
        );
        let providers = [
            java27.start_provider("provider27")?,
            java26.start_provider("provider26")?,
        ];
        let consumers = [
            java27.start_consumer("consumer27")?,
            java26.start_consumer("consumer26")?,
        ];
        let [first, second] = providers;
        let (first, mut second) = (first.ready()?, second.ready()?);
        wait_registered(&tree, &[first.port, second.port], REGISTRATION_TIMEOUT)?;
        let mut ready = Vec::new();
        for consumer in consumers {
            ready.push(consumer.ready()?);
        }
        for consumer in &mut ready {
            consumer.wait_answered_by(&[first.port, second.port])?;
        }

        let expected_service = ExpectedService {
            registry: &format!("dubbo://{}", registry.address),
            service: SERVICE,
            ports: &[first.port, second.port],
            call: ("greet", r#"["Ada", 0]"#),
        };
        cli_check::check_cli(expected_service, scenario.dir())?;

        // A killed provider disappears when its connection is closed.
        let start = Instant::now();
        second.peer.process().kill()?;
        let forgotten = wait_registered(&tree, &[first.port], REACTION_TIMEOUT)?;
        for consumer in &mut ready {
            consumer.wait_answered_by(&[first.port])?;
        }
        eprintln!(
            "killed provider: not registered after {forgotten:?}, not called after {:?}",
            start.elapsed()
        );

        // The last provider as well: the consumers must receive an explicitly empty list.
        let mut first = first;
        first.peer.process().kill()?;
        wait_registered(&tree, &[], REACTION_TIMEOUT)?;
        for consumer in &mut ready {
            consumer.wait_until("no provider replies", |calls| calls.ok == 0 && calls.failed > 0)?;
            // Dubbo 2.7 delays a second list for five seconds.
            eventually(REACTION_TIMEOUT + LIST_DELAY, || {
                // The messages of 2.7 and of 2.6.
                let log = consumer.peer.log().tail(1000);
                ensure!(
                    log.contains("No provider available") || log.contains("Forbid consumer"),
                    "{} was not notified that no provider is left",
                    consumer.peer.name()
                );
                Ok(())
            })?;
        }
        Ok(())
    });
}

#[tier(quick)]
fn applications_on_the_zookeeper_port_and_on_the_dubbo_port_see_each_other() {
    run_scenario("simple-registry-mixed", 4, |scenario| {
        let registry = RegistryServer::start(scenario, &[])?;
        let tree = registry.tree()?;
        let simple = registry.application(scenario, OldRelease::Java27);
        let zookeeper =
            DubboApplication::new(scenario, DubboRelease::Java27, registry.server.address()).without_centers(SESSION);
        let providers = [
            simple.start_provider("simple-provider")?,
            zookeeper.start_provider("zookeeper-provider")?,
        ];
        let consumers = [
            simple.start_consumer("simple-consumer")?,
            zookeeper.start_consumer("zookeeper-consumer")?,
        ];
        let [first, second] = providers;
        let (mut first, second) = (first.ready()?, second.ready()?);
        let mut ready = Vec::new();
        for consumer in consumers {
            ready.push(consumer.ready()?);
        }
        wait_registered(&tree, &[first.port, second.port], REGISTRATION_TIMEOUT)?;
        for consumer in &mut ready {
            consumer.wait_answered_by(&[first.port, second.port])?;
        }
        // The tree has the consumers of both kinds.
        eventually(REGISTRATION_TIMEOUT, || {
            let actual = tree.children(&format!("/dubbo/{SERVICE}/consumers"))?;
            ensure!(actual.len() == 2, "the consumers are {actual:?}");
            Ok(())
        })?;
        first.peer.process().kill()?;
        wait_registered(&tree, &[second.port], REACTION_TIMEOUT)?;
        for consumer in &mut ready {
            consumer.wait_answered_by(&[second.port])?;
        }
        Ok(())
    });
}

#[tier(releases)]
fn after_a_restart_all_applications_reconnect_and_a_paused_provider_is_removed() {
    run_scenario("simple-registry-restart", 3, |scenario| {
        let timeout = IDLE_TIMEOUT.as_secs();
        let mut registry = RegistryServer::start(scenario, &[("dubbo-session-timeout", &format!("{timeout}s"))])?;
        let (java27, java26) = (
            registry.application(scenario, OldRelease::Java27),
            registry.application(scenario, OldRelease::Java26),
        );
        let starting = [
            java27.start_provider("provider27")?,
            java26.start_provider("provider26")?,
        ];
        let consumer = java27.start_consumer("consumer27")?;
        let [first, second] = starting;
        let (mut first, mut second) = (first.ready()?, second.ready()?);
        let ports = [first.port, second.port];
        let mut consumer = consumer.ready()?;
        consumer.wait_answered_by(&ports)?;
        consumer.take_totals()?;

        let before = owners(&registry.tree()?)?;
        registry.server.kill()?;
        let calls = consumer.count_for(Duration::from_secs(2))?;
        ensure!(calls.failed == 0 && calls.by.len() == 2, "without a registry: {calls}");
        registry.server.restart()?;
        let start = Instant::now();
        // The registrations survive the restart, and the reconnected applications own them.
        let tree = registry.tree()?;
        eventually(IDLE_TIMEOUT, || {
            let owners = owners(&tree)?;
            ensure!(owners.len() == 2, "registered now: {owners:?}");
            ensure!(
                before.iter().all(|owner| !owners.contains(owner)),
                "the previous sessions still own the registrations"
            );
            Ok(())
        })?;
        eprintln!("both were back {:?} after the restart", start.elapsed());
        thread::sleep((IDLE_TIMEOUT + Duration::from_secs(1)).saturating_sub(start.elapsed()));
        wait_registered(&tree, &ports, Duration::from_secs(1))?;
        consumer.ensure_no_failures()?;

        // A paused provider keeps its connection open but sends nothing.
        first.peer.process().pause()?;
        let forgotten = wait_registered(&tree, &[second.port], IDLE_TIMEOUT + REACTION_TIMEOUT)?;
        eprintln!("a provider that hangs was forgotten after {forgotten:?}");
        ensure!(forgotten > IDLE_TIMEOUT / 2, "forgotten after {forgotten:?} already");
        first.peer.process().resume()?;
        wait_registered(&tree, &ports, REGISTRATION_TIMEOUT)?;
        consumer.wait_answered_by(&ports)?;

        // The consumer is also subscribed to the restarted server.
        second.peer.process().kill()?;
        consumer.wait_answered_by(&[first.port])?;
        Ok(())
    });
}

/// The sessions that own the providers.
fn owners(tree: &TreeClient) -> Result<Vec<i64>> {
    let directory = format!("/dubbo/{SERVICE}/providers");
    let names = tree.children(&directory)?;
    let owners = names.iter().map(|name| tree.owner(&format!("{directory}/{name}")));
    owners.filter_map(Result::transpose).collect()
}
