//! Replaces the Java Nacos server behind HAProxy while real applications and simulated processes keep running.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU16, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::{StreamExt, TryStreamExt};
use orana_core::ServiceUrl;
use orana_discovery::discovery::{InstanceRegistration, PlainServices, ServiceInstance};
use orana_tests::host::paths;
use orana_tests::host::process::ChildProcess;
use orana_tests::interop::dubbo::{ConsumerProcess, DubboApplication, DubboRelease, ProviderProcess};
use orana_tests::interop::nacos_config_client::{self, NacosConfigClient};
use orana_tests::interop::nacos_sdk::{self, NacosSdk};
use orana_tests::scenario::eventually;
use orana_tests::servers::java_nacos::{ADMINISTRATOR, NacosJar, token_key};
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{InteropProcess, InteropProgram, JavaProgram, TestScenario, run_scenario, tier};
use serde_json::Value;
use tokio::runtime::Runtime;

use super::java_releases::{Administrator, Login};
use super::{CHANGE_TIMEOUT, CommandOutput, PASSWORD};

const SPRING: JavaProgram = JavaProgram {
    project: "springcalls",
    main: "org.orana.interop.SpringCalls",
    with_sources_of: &[],
};
/// The user of all applications. Only Nacos is told about it.
const USER: &str = "shop";
const SIMULATED_SERVICES: u16 = 20;
const PROCESSES_PER_SERVICE: u16 = 50;
/// The service that each client library registers and subscribes to.
const SHARED_SERVICE: &str = "clients";
/// A config whose content is a number that only grows.
const COUNTER: (&str, &str) = ("counter", "DEFAULT_GROUP");

/// The ports of the live instances of each service.
type LiveInstances = BTreeMap<String, BTreeSet<u16>>;

#[derive(Clone, Copy, PartialEq)]
enum Side {
    Nacos,
    Orana,
}

/// The only address that the applications know.
struct LoadBalancer {
    port: u16,
    admin_port: u16,
    members: usize,
    _process: ChildProcess,
}

/// The processes that must not notice the migration.
struct Applications {
    callers: Vec<ConsumerProcess>,
    subscribers: Vec<NacosSdk>,
    listeners: Vec<InteropProcess>,
    live: LiveInstances,
    _provider: ProviderProcess,
    _simulated: (Vec<InstanceRegistration>, Runtime),
}

impl LoadBalancer {
    fn start(scenario: &TestScenario, nacos: u16, cluster: &ProtocolCluster) -> Result<LoadBalancer> {
        let (port, admin_port) = (scenario.reserve_port_pair(GRPC_PORT_OFFSET)?, scenario.reserve_port()?);
        let mut config = format!(
            "global\n maxconn 4000\n stats socket ipv4@127.0.0.1:{admin_port} level admin\n\
             defaults\n option redispatch 1\n timeout connect 5s\n timeout client 10m\n timeout server 10m\n"
        );
        for (mode, offset) in [("http", 0), ("tcp", GRPC_PORT_OFFSET)] {
            config += &format!("listen {mode}\n mode {mode}\n bind 127.0.0.1:{}\n", port + offset);
            config += &format!(" server nacos 127.0.0.1:{}\n", nacos + offset);
            for (number, ports) in cluster.ports.iter().enumerate() {
                config += &format!(" server orana{number} 127.0.0.1:{} disabled\n", ports.nacos + offset);
            }
        }
        let file = scenario.dir().join("haproxy.cfg");
        std::fs::write(&file, config)?;
        let process = ChildProcess::start(
            Command::new("/usr/sbin/haproxy").args(["-q", "-db", "-f"]).arg(file),
            "haproxy",
        )?;
        eventually(CHANGE_TIMEOUT, || Ok(TcpStream::connect(("127.0.0.1", port))?))?;
        Ok(LoadBalancer {
            port,
            admin_port,
            members: cluster.ports.len(),
            _process: process,
        })
    }

    fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Open gRPC connections stay where they are.
    fn point_at(&self, side: Side) -> Result<()> {
        let members = (0..self.members).map(|number| (format!("orana{number}"), Side::Orana));
        let mut servers = Vec::from_iter(members.chain([("nacos".to_owned(), Side::Nacos)]));
        servers.sort_by_key(|(_, of)| *of != side);
        for (server, of) in servers {
            let verb = if of == side { "enable" } else { "disable" };
            let mut socket = TcpStream::connect(("127.0.0.1", self.admin_port))?;
            socket.set_read_timeout(Some(CHANGE_TIMEOUT))?;
            // HAProxy can hang on a line that arrives in pieces.
            let line = format!("{verb} server http/{server}; {verb} server tcp/{server}\n");
            socket.write_all(line.as_bytes())?;
            let mut response = String::new();
            socket.read_to_string(&mut response)?;
            ensure!(response.trim().is_empty(), "HAProxy says: {response}");
        }
        Ok(())
    }
}

/// Each process has a connection of its own.
fn simulate_processes(registry: &str, live: &mut LiveInstances) -> Result<(Vec<InstanceRegistration>, Runtime)> {
    let runtime = Runtime::new()?;
    let registries = [ServiceUrl::parse(registry)?];
    let mut instances = Vec::new();
    for number in 0..SIMULATED_SERVICES * PROCESSES_PER_SERVICE {
        let (service, port) = (format!("simulated-{}", number % SIMULATED_SERVICES), 10_000 + number);
        instances.push(ServiceInstance::new(&service, "127.0.0.1", port));
        live.entry(service).or_default().insert(port);
    }
    let registrations = runtime.block_on(async {
        let services = PlainServices::default();
        let registering = futures_util::stream::iter(&instances).map(|one| services.register(&registries, one));
        registering.buffer_unordered(4).try_collect().await
    })?;
    Ok((registrations, runtime))
}

fn newest(program: JavaProgram) -> JavaProgram {
    JavaProgram {
        project: "nacos32",
        ..program
    }
}

impl Applications {
    fn start(scenario: &TestScenario, address: &str) -> Result<Applications> {
        let registry = format!("nacos://{address}?username={USER}&password={PASSWORD}");
        let mut live = LiveInstances::new();
        let dubbo = DubboApplication::new(scenario, DubboRelease::Java33, &registry);
        let provider = dubbo.start_provider("greeter")?.ready()?;
        let mut starting = vec![dubbo.start_consumer("greeted")?];
        for (name, callee) in [("cart", "stock"), ("stock", "cart")] {
            let port = scenario.reserve_port()?;
            live.insert(name.to_owned(), BTreeSet::from([port]));
            let spring = DubboApplication::from_program(scenario, &SPRING, format!("nacos://{address}"))
                .argument(format!("port={port}"))
                .argument(format!("service={callee}"))
                .argument("rate=10")
                .argument("spring.cloud.loadbalancer.cache.enabled=false")
                .argument(format!("spring.cloud.nacos.username={USER}"))
                .argument(format!("spring.cloud.nacos.password={PASSWORD}"));
            starting.push(spring.start_consumer(name)?);
        }
        let callers = starting.into_iter().map(|one| one.ready()).collect::<Result<_>>()?;

        let libraries: [&dyn InteropProgram; 4] = [
            &nacos_sdk::JAVA_1,
            &nacos_sdk::JAVA_2,
            &newest(nacos_sdk::JAVA_3),
            &nacos_sdk::GO,
        ];
        let mut subscribers = Vec::new();
        for (library, port) in libraries.into_iter().zip(1..) {
            let name = format!("subscriber-{port}");
            let mut client = NacosSdk::start(scenario, library, &name, address, Some((USER, PASSWORD)))?;
            client.register(SHARED_SERVICE, port, &[])?;
            live.entry(SHARED_SERVICE.to_owned()).or_default().insert(port);
            subscribers.push(client);
        }
        for client in &mut subscribers {
            client.subscribe(SHARED_SERVICE)?;
            client.wait_for_ports(SHARED_SERVICE, &Vec::from_iter(live[SHARED_SERVICE].iter().copied()))?;
        }

        let libraries: [&dyn InteropProgram; 3] = [
            &nacos_config_client::JAVA_1,
            &newest(nacos_config_client::JAVA_3),
            &nacos_config_client::GO,
        ];
        let arguments = [
            address.to_owned(),
            format!("username={USER}"),
            format!("password={PASSWORD}"),
        ];
        let mut listeners = Vec::new();
        for (number, library) in libraries.into_iter().enumerate() {
            let mut listener = scenario.start_program(library, &format!("listener-{number}"), &arguments)?;
            listener.wait_for("READY", CHANGE_TIMEOUT)?;
            listener.request(
                &format!("LISTEN {} {}", COUNTER.0, COUNTER.1),
                "LISTENING",
                CHANGE_TIMEOUT,
            )?;
            listeners.push(listener);
        }
        Ok(Applications {
            _simulated: simulate_processes(&format!("{registry}&timeout=30000"), &mut live)?,
            _provider: provider,
            callers,
            subscribers,
            listeners,
            live,
        })
    }

    /// Checks what the processes have seen. Each of them must still respond, so none has restarted.
    fn ensure_undisturbed(&mut self, last_version: u64) -> Result<()> {
        for caller in &mut self.callers {
            let calls = caller.ensure_no_failures()?;
            eprintln!("{}: {calls}", caller.peer.name());
        }
        let live = &self.live[SHARED_SERVICE];
        for subscriber in &mut self.subscribers {
            for line in subscriber.peer().take_lines()? {
                if let Some(list) = line.strip_prefix(&format!("LIST {SHARED_SERVICE}")) {
                    let ports = BTreeSet::from_iter(list.split_whitespace().flat_map(str::parse));
                    ensure!(ports == *live, "{} has received `{line}`", subscriber.peer().name());
                }
            }
            ensure!(BTreeSet::from_iter(subscriber.selected_ports(SHARED_SERVICE)?) == *live);
        }
        for listener in &mut self.listeners {
            let mut versions = Vec::new();
            listener.wait_until(CHANGE_TIMEOUT, |line| {
                if let Some(text) = line.strip_prefix(&format!("CHANGED {} {}", COUNTER.0, COUNTER.1)) {
                    versions.push(text.trim().parse::<u64>().unwrap_or_default());
                }
                (versions.last() == Some(&last_version)).then_some(())
            })?;
            ensure!(versions.is_sorted(), "{} has received {versions:?}", listener.name());
            eprintln!("{}: {} of {last_version} versions", listener.name(), versions.len());
        }
        Ok(())
    }
}

/// The live instances that one server does not list as healthy. Fails if it does not respond.
fn missing_instances(server: &Login, live: &LiveInstances) -> Result<Vec<String>> {
    let mut missing = Vec::new();
    for (service, ports) in live {
        let hosts = server.hosts(&format!("serviceName={service}&healthyOnly=true"))?;
        let is_listed = |port: u16| hosts.iter().any(|host| host["port"] == port);
        missing.extend(
            ports
                .iter()
                .filter(|port| !is_listed(**port))
                .map(|port| format!("{service}:{port}")),
        );
    }
    Ok(missing)
}

/// Runs `orana migration` with these arguments, which must succeed.
fn migrate(api: u16, arguments: &str) -> Result<String> {
    let started = Instant::now();
    let mut command = Command::new(paths::orana_binary()?);
    command.arg("migration").args(arguments.split(' ')).env_clear();
    command.env("ORANA_SERVER", format!("127.0.0.1:{api}"));
    command.envs([
        ("ORANA_USER", "admin"),
        ("ORANA_PASSWORD", PASSWORD),
        ("NACOS_PASSWORD", PASSWORD),
    ]);
    let output = CommandOutput::of(command.env("NACOS_TOKEN_KEY", token_key()).stdin(Stdio::null()))?;
    if !arguments.starts_with("status") {
        eprintln!(
            "$ orana migration {arguments} ({:.0?})\n{}",
            started.elapsed(),
            output.text
        );
    }
    output.expect(0, &[])?;
    Ok(output.text)
}

/// The gRPC connections on Nacos and on Orana.
fn connections(api: u16) -> Result<(u64, u64)> {
    let status: Value = serde_json::from_str(&migrate(api, "status --output json")?)?;
    let applications = status["comparison"]["connections"]
        .as_array()
        .context("no comparison")?;
    let sum = |side| applications.iter().filter_map(|one| one[side].as_u64()).sum();
    Ok((sum("on_nacos"), sum("on_orana")))
}

fn wait_for_share(api: u16, percents: std::ops::RangeInclusive<u64>) -> Result<()> {
    eventually(CHANGE_TIMEOUT, || {
        thread::sleep(Duration::from_secs(1));
        let (on_nacos, on_orana) = connections(api)?;
        let percent = on_orana * 100 / (on_nacos + on_orana);
        ensure!(percents.contains(&percent), "{percent} % are on Orana");
        Ok(())
    })
}

fn find_leader(cluster: &ProtocolCluster) -> Result<usize> {
    for (number, ports) in cluster.ports.iter().enumerate() {
        if super::administrator_at(ports.http).get("status")?["role"] == "leader" {
            return Ok(number);
        }
    }
    anyhow::bail!("no member leads")
}

/// Returns the HTTP port of a member that still runs, and stores the Nacos port of the one that it kills.
fn move_back_and_forth(cluster: &mut ProtocolCluster, balancer: &LoadBalancer, killed_port: &AtomicU16) -> Result<u16> {
    let api = cluster.ports[0].http;
    let early = migrate(api, &format!("move 1% --address {}", balancer.address()));
    ensure!(early.is_err_and(|error| error.to_string().contains("point it at Orana first")));
    balancer.point_at(Side::Orana)?;
    for percent in [1, 50, 100] {
        migrate(api, &format!("move {percent}% --address {}", balancer.address()))?;
        wait_for_share(api, percent..=percent + 1)?;
    }
    balancer.point_at(Side::Nacos)?;
    migrate(api, "rollback")?;
    wait_for_share(api, 0..=0)?;
    ensure!(!migrate(api, "check")?.contains("registered by Orana"));

    migrate(api, "two-way --yes")?;
    balancer.point_at(Side::Orana)?;
    let leader = find_leader(cluster)?;
    let api = cluster.ports[(leader + 1) % cluster.ports.len()].http;
    let process = cluster.members.server(leader).process()?.id();
    thread::scope(|threads| {
        let moving = threads.spawn(|| migrate(api, &format!("move 100% --address {}", balancer.address())));
        eventually(CHANGE_TIMEOUT, || wait_for_share(api, 40..=100))?;
        killed_port.store(cluster.ports[leader].nacos, Ordering::SeqCst);
        ensure!(
            Command::new("kill")
                .args(["-9", &process.to_string()])
                .status()?
                .success()
        );
        eprintln!("killed the leader");
        moving.join().expect("the command does not panic")
    })?;
    wait_for_share(api, 100..=100)?;
    Ok(api)
}

fn replace(scenario: &TestScenario, jar: &NacosJar) -> Result<()> {
    let nacos = jar.start(scenario, true)?;
    let public = if jar.major() == 3 { "public" } else { "" };
    Administrator::new(nacos.port, jar)?.create_user(USER, &format!("{public}:*:*"), "rw")?;
    let file = scenario.dir().join("password");
    std::fs::write(&file, PASSWORD)?;
    let settings = [
        ("first-administrator-password-file", &*file.to_string_lossy()),
        ("anonymous", "none"),
    ];
    let mut cluster = ProtocolCluster::start(scenario, 3, &settings)?;
    let balancer = LoadBalancer::start(scenario, nacos.port, &cluster)?;
    let login = [format!("username={USER}"), format!("password={PASSWORD}")];
    let login = login.each_ref().map(String::as_str);
    let mut writer = NacosConfigClient::start(
        scenario,
        &nacos_config_client::JAVA_2,
        "writer",
        &balancer.address(),
        &login,
    )?;
    writer.wait_until_ready()?;
    writer.publish(COUNTER.0, COUNTER.1, "1")?;
    let mut applications = Applications::start(scenario, &balancer.address())?;
    for caller in &mut applications.callers {
        caller.take_totals()?;
    }

    let api = cluster.ports[0].http;
    let source = format!("--from 127.0.0.1:{} --nacos-user {ADMINISTRATOR}", nacos.port);
    migrate(api, &format!("check {source}"))?;
    migrate(api, &format!("start {source}"))?;
    migrate(api, "two-way --yes")?;
    // Each side gets the token that the other one has issued.
    let (of_nacos, of_orana) = (Login::new(nacos.port, USER)?, Login::new(cluster.ports[0].nacos, USER)?);
    let members = cluster.ports.iter().map(|ports| of_nacos.at(ports.nacos));
    let servers = Vec::from_iter(members.chain([of_orana.at(nacos.port)]));
    for server in &servers {
        eventually(CHANGE_TIMEOUT, || {
            let missing = missing_instances(server, &applications.live)?;
            ensure!(missing.is_empty(), "port {} does not list {missing:?}", server.port);
            Ok(())
        })?;
    }

    let (is_done, killed_port) = (AtomicBool::new(false), AtomicU16::new(0));
    let (moved, gaps, version) = thread::scope(|threads| {
        let watching = threads.spawn(|| {
            let mut gaps = Vec::new();
            while !is_done.load(Ordering::Relaxed) {
                for server in &servers {
                    let gap = match missing_instances(server, &applications.live) {
                        Ok(missing) => missing
                            .first()
                            .map(|first| format!("{first} and {} more", missing.len() - 1)),
                        // Only the member that was killed may fail to answer.
                        Err(_) if server.port == killed_port.load(Ordering::SeqCst) => None,
                        Err(error) => Some(format!("anything: {error:#}")),
                    };
                    if let Some(gap) = gap {
                        eprintln!("port {} does not list {gap}", server.port);
                        gaps.push(server.port);
                    }
                    thread::sleep(Duration::from_millis(150));
                }
            }
            gaps
        });
        let writing = threads.spawn(|| {
            let mut version = 1_u64;
            while !is_done.load(Ordering::Relaxed) {
                version += 1;
                // A write can fail during an election.
                if let Err(error) = writer.publish(COUNTER.0, COUNTER.1, &version.to_string()) {
                    eprintln!("{error:#}");
                }
                thread::sleep(Duration::from_millis(500));
            }
            version
        });
        let moved = move_back_and_forth(&mut cluster, &balancer, &killed_port)
            .and_then(|api| migrate(api, "finish --yes").map(|_| api));
        is_done.store(true, Ordering::Relaxed);
        (moved, watching.join().unwrap(), writing.join().unwrap())
    });
    migrate(moved?, "cleanup --yes")?;
    drop(nacos);
    writer.publish(COUNTER.0, COUNTER.1, &(version + 1).to_string())?;
    applications.ensure_undisturbed(version + 1)?;
    ensure!(gaps.is_empty(), "live instances were missing at the ports {gaps:?}");
    Ok(())
}

#[tier(comparison)]
fn no_application_notices_that_the_java_server_is_replaced() -> Result<()> {
    // Nacos 1 has no gRPC.
    for jar in NacosJar::all()?.into_iter().filter(|jar| jar.major() > 1) {
        run_scenario(&format!("replace-nacos-{}", jar.version), 11, |scenario| {
            replace(scenario, &jar)
        });
    }
    Ok(())
}
