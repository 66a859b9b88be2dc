//! Two of three members are killed. Applications with their default settings start, register and are called. The
//! members return, and no call fails.
//!
//! The outage lasts five minutes in the part `endurance`, and otherwise hardly longer than the starts.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients};
use orana_tests::interop::dubbo::{ConsumerProcess, DubboApplication, DubboRelease, ProviderProcess, SERVICE};
use orana_tests::scenario::eventually;
use orana_tests::sdk::programs::BuiltBinary;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{InteropProcess, JavaProgram, TestScenario, run_scenario, scenario_size, tier};

const MAX_WAIT: Duration = Duration::from_secs(180);
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// The outage goes on for this time after the last start. It is longer than the lease of a Nacos client.
const MIN_OUTAGE_CALLS: Duration = Duration::from_secs(20);

const ALIBABA: JavaProgram = JavaProgram {
    project: "alibaba",
    main: "org.orana.interop.AlibabaApplication",
    with_sources_of: &[],
};
const NETFLIX: JavaProgram = JavaProgram {
    project: "eurekaclient",
    main: "org.orana.interop.EurekaApplication",
    with_sources_of: &["eurekaclient"],
};

#[tier(interop, endurance)]
fn spring_cloud_applications_start_and_are_called_without_quorum() {
    run_scenario("outage-spring", 2, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let config = [
            ("group", "DEFAULT_GROUP"),
            ("dataId", "alibaba.properties"),
            ("content", "greeting=hello"),
        ];
        let survivor = cluster.members.roles()?.0[0];
        ProtocolClients::new(cluster.ports[survivor])?.nacos("POST cs/configs", &config)?;

        let outage = Outage::begin(&mut cluster, survivor)?;
        let mut netflix = start_netflix(scenario, &cluster)?;
        let mut alibaba = start_alibaba(scenario, &cluster)?;
        // Nacos' client draws four members for its first read. If all are down, its listener gets the text later.
        eventually(MAX_WAIT, || {
            let greeting = alibaba.request("PROPERTY greeting", "VALUE", MAX_WAIT)?;
            ensure!(greeting.ends_with("hello"), "the configuration is missing: {greeting}");
            Ok(())
        })?;
        // The client of Eureka fetches its lists every 30 s.
        for name in ["netflix", "alibaba"] {
            eventually(MAX_WAIT, || {
                thread::sleep(CHECK_INTERVAL);
                let found = netflix.request(name, "END", MAX_WAIT)?;
                ensure!(found.ends_with('1'), "Spring Cloud Netflix does not find `{name}`");
                Ok(())
            })?;
        }
        outage.pass(&mut cluster, || {
            for caller in [&mut netflix, &mut alibaba] {
                // A failed call ends its program.
                caller.request("CALL netflix 1", "CALLED", MAX_WAIT)?;
                caller.request("CALL alibaba 1", "CALLED", MAX_WAIT)?;
            }
            Ok(())
        })
    });
}

#[tier(interop, endurance)]
fn known_applications_of_dubbo_and_the_sdk_start_and_are_called_without_quorum() {
    run_scenario("outage-dubbo-sdk", 2, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let dubbo = dubbo_on_nacos(scenario, &cluster);
        let program = sdk_program();
        let sdk = DubboApplication::from_program(scenario, &program, cluster.registry("orana", |ports| ports.http));
        dubbo.start_provider("shop")?.ready()?.peer.stop(MAX_WAIT)?;
        sdk.start_provider("stock")?.ready()?.peer.stop(MAX_WAIT)?;

        let survivor = cluster.members.roles()?.0[0];
        let outage = Outage::begin(&mut cluster, survivor)?;
        let provider = dubbo.start_provider("shop")?.ready()?;
        let mut consumer = start_caller(&dubbo, "dubbo-consumer", &provider)?;
        let sdk_provider = sdk.start_provider("stock")?.ready()?;
        let mut sdk_consumer = start_caller(&sdk, "sdk-consumer", &sdk_provider)?;
        wait_for_response(&mut consumer, &sdk_provider)?;
        wait_for_response(&mut sdk_consumer, &provider)?;
        outage.pass(&mut cluster, || Ok(()))?;

        ensure_called(&mut consumer, &provider)?;
        ensure_called(&mut sdk_consumer, &sdk_provider)
    });
}

/// The mapping from an interface to its applications is a configuration, which they cannot publish.
#[tier(interop)]
fn new_applications_of_dubbo_and_the_sdk_are_called_by_their_interface_without_quorum() {
    run_scenario("outage-dubbo-new", 2, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let dubbo = dubbo_on_nacos(scenario, &cluster);
        let survivor = cluster.members.roles()?.1;
        let outage = Outage::begin(&mut cluster, survivor)?;
        let provider = dubbo.start_provider("newcomer")?.ready()?;
        let mut consumer = start_caller(&dubbo, "dubbo-consumer", &provider)?;
        let program = sdk_program();
        let sdk = DubboApplication::from_program(scenario, &program, cluster.registry("orana", |ports| ports.http));
        let sdk_provider = sdk.start_provider("stock")?.ready()?;
        let mut sdk_consumer = start_caller(&sdk, "sdk-consumer", &sdk_provider)?;
        outage.pass(&mut cluster, || Ok(()))?;

        ensure_called(&mut consumer, &provider)?;
        ensure_called(&mut sdk_consumer, &sdk_provider)?;
        let clients = ProtocolClients::new(cluster.ports[survivor])?;
        let mapping = clients.nacos("GET cs/configs", &[("dataId", SERVICE), ("group", "mapping")])?;
        let names = mapping.as_str().context("a text")?;
        ensure!(names.contains("newcomer") && names.contains("stock"), "{names}");
        Ok(())
    });
}

/// The time in which only one member runs.
struct Outage {
    survivor: usize,
    lost: Vec<usize>,
    began: Instant,
}

impl Outage {
    fn begin(cluster: &mut ProtocolCluster, survivor: usize) -> Result<Outage> {
        let lost = Vec::from_iter((0..3).filter(|member| *member != survivor));
        cluster.members.kill(&lost)?;
        Ok(Outage {
            survivor,
            lost,
            began: Instant::now(),
        })
    }

    /// Repeats `call` until the outage has ended, and until the leases from its time would have expired. No instance
    /// may leave the lists meanwhile, and all members must have the same ones in the end.
    fn pass(self, cluster: &mut ProtocolCluster, mut call: impl FnMut() -> Result<()>) -> Result<()> {
        let outage = Duration::from_secs(scenario_size("OUTAGE_SECONDS", 0, 300)? as u64);
        // The leases of Eureka last 90 s, the others at most 30 s.
        let aftermath = Duration::from_secs(scenario_size("AFTERMATH_SECONDS", 35, 130)? as u64);
        let ports = cluster.ports[self.survivor];
        let expected = serving(ports)?;
        eprintln!("    after {:.1?}: {expected:?}", self.began.elapsed());
        let mut observe = |end: Instant| -> Result<()> {
            while Instant::now() < end {
                call()?;
                let found = serving(ports)?;
                // The SDK registers a new application when it has published the mapping.
                let is_complete = expected.iter().all(|service| found.contains(service));
                ensure!(is_complete, "after {:.1?}: {found:?}", self.began.elapsed());
                thread::sleep(CHECK_INTERVAL);
            }
            Ok(())
        };
        observe((self.began + outage).max(Instant::now() + MIN_OUTAGE_CALLS)).context("without quorum")?;
        let status = AdminClient::new(ports.http).get("status")?;
        ensure!(status["provisional"]["registrations"].as_u64() >= Some(2), "{status}");
        eprintln!("    the members return after {:.1?}", self.began.elapsed());

        cluster.members.restart(&self.lost)?;
        observe(Instant::now() + aftermath).context("after the return of the majority")?;
        let expected = serving(ports)?;
        for ports in &cluster.ports {
            let status = AdminClient::new(ports.http).get("status")?;
            ensure!(status["provisional"].is_null(), "{status}");
            let found = serving(*ports)?;
            ensure!(found == expected, "a member lists {found:?}");
        }
        Ok(())
    }
}

/// Each service with providers that are serving, and their number.
fn serving(ports: ProtocolPorts) -> Result<Vec<(String, u64)>> {
    let list = AdminClient::new(ports.http).get("services")?;
    let mut services = Vec::new();
    for service in list["services"].as_array().context("a list")? {
        let count = service["serving"].as_u64().context("a number")?;
        if count > 0 {
            services.push((service["id"].as_str().context("an id")?.to_owned(), count));
        }
    }
    Ok(services)
}

fn sdk_program() -> BuiltBinary {
    BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into())
}

/// Dubbo 3 registers interfaces and the application by default.
fn dubbo_on_nacos<'a>(scenario: &'a TestScenario, cluster: &ProtocolCluster) -> DubboApplication<'a> {
    let registry = cluster.registry("nacos", |ports| ports.nacos);
    let application = DubboApplication::new(scenario, DubboRelease::Java33, registry);
    application.argument("mode=all")
}

fn start_caller(application: &DubboApplication<'_>, name: &str, provider: &ProviderProcess) -> Result<ConsumerProcess> {
    // The timeout of calls is no setting of the registry, and a busy host needs a longer one.
    let application = application.clone().argument("rate=20").argument("timeout=20000");
    let mut consumer = application.start_consumer(name)?.ready()?;
    wait_for_response(&mut consumer, provider)?;
    Ok(consumer)
}

fn wait_for_response(consumer: &mut ConsumerProcess, provider: &ProviderProcess) -> Result<()> {
    let expectation = format!("a response of {}", provider.peer.name());
    consumer.wait_until(&expectation, |calls| calls.by.contains_key(&provider.port))?;
    Ok(())
}

/// The consumer still calls the provider, and none of its calls has failed.
fn ensure_called(consumer: &mut ConsumerProcess, provider: &ProviderProcess) -> Result<()> {
    wait_for_response(consumer, provider)?;
    let calls = consumer.ensure_no_failures()?;
    eprintln!("    {}: {calls}", consumer.peer.name());
    Ok(())
}

fn start_netflix(scenario: &TestScenario, cluster: &ProtocolCluster) -> Result<InteropProcess> {
    let members = cluster.ports.iter();
    let urls = Vec::from_iter(members.map(|ports| format!("http://{HOST}:{}/eureka/", ports.eureka)));
    let settings = [
        format!("--eureka.client.service-url.defaultZone={}", urls.join(",")),
        format!("--eureka.instance.hostname={HOST}"),
        "--serve=true".to_owned(),
    ];
    start_spring(scenario, &NETFLIX, "netflix", &settings)
}

fn start_alibaba(scenario: &TestScenario, cluster: &ProtocolCluster) -> Result<InteropProcess> {
    let members = cluster.addresses(|ports| ports.nacos);
    let settings = [
        format!("--spring.cloud.nacos.server-addr={members}"),
        format!("--spring.cloud.nacos.discovery.ip={HOST}"),
        "--spring.config.import=nacos:alibaba.properties".to_owned(),
        format!("--server.address={HOST}"),
    ];
    start_spring(scenario, &ALIBABA, "alibaba", &settings)
}

fn start_spring(
    scenario: &TestScenario,
    program: &JavaProgram,
    name: &str,
    settings: &[String],
) -> Result<InteropProcess> {
    let mut arguments = vec![
        format!("--server.port={}", scenario.reserve_port()?),
        format!("--spring.application.name={name}"),
    ];
    arguments.extend_from_slice(settings);
    let mut peer = scenario.start_program(program, name, &arguments)?;
    peer.wait_for("READY", MAX_WAIT)?;
    Ok(peer)
}
