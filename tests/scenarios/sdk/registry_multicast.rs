//! Our multicast backend: the contract suite, malformed datagrams, and Dubbo Java 3.3.6 and 2.7.23 in
//! the same group. Each test runs in a private network, because multicast would leave the host
//! otherwise.

use std::{
    net::{Ipv4Addr, UdpSocket},
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use orana_core::{BoxFuture, Category, ServiceUrl};
use orana_discovery::{
    Registry, RegistryError, RegistryErrorKind, ServiceQuery, Subscription,
    backend::{BACKENDS, ConnectionStatus, RegistryBackend, SnapshotReceiver},
    suite::{RegistryTestClient, RegistryUnderTest, SCENARIOS, ScenarioResult, TestCapability, TestLogin},
};
use orana_tests::clients::cli_check::{self, ExpectedService};
use orana_tests::host::network::{self, MULTICAST_ON_LOOPBACK, NetworkHost, ProgramOnHost};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE};
use orana_tests::servers::health;
use orana_tests::{TestScenario, run_scenario, scenario::eventually, sdk::programs::BuiltBinary, tier};
use tokio::runtime::Runtime;

const GROUP: &str = "multicast://224.5.6.7:1234";
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// The shortest interval for repetitions. A provider without three repetitions is removed in the
/// fourth.
const REPEAT_INTERVAL: Duration = Duration::from_millis(500);

/// How often the port of a provider is checked when it may have been killed.
const SESSION: Duration = Duration::from_secs(2);

#[tier(interop, endurance)]
fn the_back_end_passes_the_contract_suite() -> Result<()> {
    run_isolated("the_back_end_passes_the_contract_suite", None, |_| {
        run_contract_suite(GROUP)
    })
}

#[tier(namespaces)]
fn an_ipv6_group_works() -> Result<()> {
    run_isolated("an_ipv6_group_works", None, |_| {
        // The loopback device does not carry IPv6 multicast.
        network::shell(
            "ip link add cable type veth peer name far; ip addr add fd00:91::1/64 dev cable nodad; ip link set cable up; \
             ip link set far up",
        )?;
        let group = "multicast://[ff05::5:6:7]:1234";
        let plain = [
            "a registered url is visible within a second",
            "changes are visible in their order",
            "a subscriber of all interfaces learns of new ones",
        ];
        run_suite(&MulticastGroup::new(group, Duration::from_secs(30)), |name| {
            plain.contains(&name)
        })
    })
}

#[tier(interop)]
fn our_client_and_dubbo_33_find_each_other() -> Result<()> {
    run_isolated(
        "our_client_and_dubbo_33_find_each_other",
        Some(DubboRelease::Java33),
        |scenario| check_both_directions(scenario, DubboRelease::Java33),
    )
}

#[tier(releases)]
fn our_client_and_dubbo_27_find_each_other() -> Result<()> {
    run_isolated(
        "our_client_and_dubbo_27_find_each_other",
        Some(DubboRelease::Java27),
        |scenario| check_both_directions(scenario, DubboRelease::Java27),
    )
}

#[tier(namespaces)]
fn two_hosts_use_unicast_responses_on_request() -> Result<()> {
    run_isolated(
        "two_hosts_use_unicast_responses_on_request",
        Some(DubboRelease::Java33),
        two_hosts,
    )
}

#[tier(interop)]
fn malformed_datagrams_change_nothing_and_use_no_memory() -> Result<()> {
    run_isolated("malformed_datagrams_change_nothing_and_use_no_memory", None, |_| {
        check_malformed_datagrams()
    })
}

#[tier(namespaces)]
fn the_configured_network_interface_is_used() -> Result<()> {
    run_isolated("the_configured_network_interface_is_used", None, |_| check_interfaces())
}

/// Runs a scenario in a private network with multicast on the loopback device. `peer` is the Dubbo
/// release of the applications, if there are any.
fn run_isolated(name: &str, peer: Option<DubboRelease>, test: impl FnOnce(&TestScenario) -> Result<()>) -> Result<()> {
    if !network::is_isolated() {
        if let Some(peer) = peer {
            // The program must be built outside, because the private network has no access to package
            // repositories.
            peer.program().command(tempfile::tempdir()?.path())?;
        }
        return network::run_test_inside(MULTICAST_ON_LOOPBACK);
    }
    let jvms = peer.map_or(0, |peer| 2 * peer.jvm_count());
    run_scenario(&format!("multicast-{name}"), jvms, test);
    Ok(())
}

// ---- Contract suite ----

/// Runs all scenarios but those about killed providers with rare repetitions, so that the ports of the
/// suite, where no process listens, are not checked during a scenario. Then runs the others with the
/// shortest interval.
fn run_contract_suite(group: &str) -> Result<()> {
    let rare_repetitions = MulticastGroup::new(group, Duration::from_secs(30));
    let mut foreign: Vec<TestCapability> = SCENARIOS
        .iter()
        .filter_map(|scenario| {
            scenario
                .needs
                .iter()
                .find(|notion| !rare_repetitions.supports(**notion))
        })
        .copied()
        .collect();
    foreign.dedup();
    // There is no server to restart, to wipe or to log in to, and no session that could expire. The
    // socket of a member has no connection to cut; `two_hosts` disconnects the network.
    use TestCapability::{ClientCrash, Credentials, DataLoss, Reconnect, ServerRestart, SessionExpiry, SessionResume};
    ensure!(
        foreign
            == [
                Credentials,
                SessionResume,
                Reconnect,
                SessionExpiry,
                ClientCrash,
                ServerRestart,
                DataLoss
            ],
        "unsupported are {foreign:?}"
    );
    run_suite(&rare_repetitions, |_| true)?;
    let about_crashes = [
        "a crashed provider disappears with its session",
        "if one of two processes at the same address leaves, the other remains",
    ];
    run_suite(&MulticastGroup::new(group, REPEAT_INTERVAL), |name| {
        about_crashes.contains(&name)
    })
}

fn run_suite(group: &MulticastGroup, wanted: impl Fn(&str) -> bool) -> Result<()> {
    let mut failures = Vec::new();
    let selected: Vec<_> = SCENARIOS.iter().filter(|scenario| wanted(scenario.name)).collect();
    ensure!(!selected.is_empty(), "no scenario has one of these names");
    for scenario in selected {
        let outcome = run(async { Ok(scenario.run(group).await) })?;
        eprintln!("    {}: {outcome}", scenario.name);
        if matches!(outcome, ScenarioResult::Failed(_)) {
            failures.push(format!("{}: {outcome}", scenario.name));
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// A multicast group for the contract suite.
struct MulticastGroup {
    url: String,
    repeat_interval: Duration,
}

/// A member that the suite can stop.
struct GroupMember(Mutex<Option<Arc<dyn RegistryBackend>>>);

impl MulticastGroup {
    fn new(group: &str, repeat_interval: Duration) -> MulticastGroup {
        MulticastGroup {
            url: format!("{group}?answers=200&repeat={}", repeat_interval.as_millis()),
            repeat_interval,
        }
    }
}

impl RegistryUnderTest for MulticastGroup {
    fn connect(&self, _: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        Ok(Arc::new(GroupMember(Mutex::new(Some(connect(&self.url)?)))))
    }

    fn supports(&self, notion: TestCapability) -> bool {
        match notion {
            TestCapability::PersistentUrls | TestCapability::UrlsAtOneAddress => true,
            TestCapability::ClientCrash => self.repeat_interval == REPEAT_INTERVAL,
            _ => false,
        }
    }

    fn expiry_time(&self) -> Duration {
        // Repetitions can be late by a tenth.
        self.repeat_interval * 5
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("there is no server".into()) })
    }
}

impl RegistryTestClient for GroupMember {
    fn backend(&self) -> Arc<dyn RegistryBackend> {
        let backend = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        backend.clone().expect("the member is running")
    }

    fn disconnect(&self) {}

    fn reconnect(&self) {}

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { Err("there is no session".into()) })
    }

    fn crash(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

// ---- Dubbo Java ----

fn check_both_directions(scenario: &TestScenario, dubbo: DubboRelease) -> Result<()> {
    let rust_program = BuiltBinary(PathBuf::from(env!("CARGO_BIN_EXE_sdk-drill")));
    let java = DubboApplication::new(scenario, dubbo, GROUP).argument("centers=off");
    let rust = DubboApplication::from_program(
        scenario,
        &rust_program,
        format!("{GROUP}?session={}", SESSION.as_millis()),
    );
    let runtime = runtime()?;
    let _entered = runtime.enter();
    // Without repetitions: registrations must arrive at once, and killed providers are detected by
    // their ports.
    let registry = registry(&format!("{GROUP}?repeat=0&session={}", SESSION.as_millis()))?;
    let mut early = runtime.block_on(registry.subscribe(&consumer(SERVICE)?))?;
    ensure!(ports(&early).is_empty(), "unexpected providers: {:?}", ports(&early));

    // A Java registration reaches earlier and later subscribers.
    let mut provider = java.start_provider("java-provider")?.ready()?;
    let asking = java.start_consumer("java-consumer")?;
    wait_for_providers(&runtime, &mut early, &[provider.port])?;
    let mut java_consumer = asking.ready()?;
    let (late, mut late_one) =
        subscribe_with_first_list(&runtime, &format!("{GROUP}?repeat=0&clean=false"), provider.port)?;
    java_consumer.wait_answered_by(&[provider.port])?;

    // Java calls a Rust provider, and Rust calls Java.
    let began = Instant::now();
    let mut rust_provider = rust.start_provider("rust-provider")?.ready()?;
    let both = [provider.port, rust_provider.port];
    java_consumer.wait_answered_by(&both)?;
    eprintln!("    Java calls a Rust provider {:?} after its start", began.elapsed());
    wait_for_providers(&runtime, &mut early, &both)?;
    let mut rust_consumer = rust.start_consumer("rust-consumer")?.ready()?;
    rust_consumer.wait_answered_by(&both)?;

    let expected_service = ExpectedService {
        registry: GROUP,
        service: SERVICE,
        ports: &both,
        call: ("greet", r#"["Ada", 0]"#),
    };
    cli_check::check_cli(expected_service, scenario.dir())?;

    // Lists consumers, and all interfaces.
    let consumers = ServiceQuery::from_url(&url(&format!("admin://h/{SERVICE}?category=consumers&group=*"))?)?;
    let names = eventually(WAIT_TIMEOUT, || {
        let consumers = runtime.block_on(registry.lookup(&consumers))?;
        let of = |url: &ServiceUrl| url.parameter("application").map(str::to_owned);
        let names: Vec<_> = consumers.iter().filter_map(of).collect();
        let all = ["java-consumer", "rust-consumer"];
        ensure!(
            all.iter().all(|name| names.iter().any(|known| known == name)),
            "{names:?}"
        );
        Ok(names)
    })?;
    eprintln!("    consumers: {names:?}");
    let every = ServiceQuery::from_url(&url(
        "admin://h/*?category=*&classifier=*&enabled=*&group=*&interface=*&version=*",
    )?)?;
    let all = runtime.block_on(registry.lookup(&every))?;
    ensure!(
        all.iter().any(|url| url.port() == Some(provider.port)) && all.len() >= 4,
        "of every interface: {all:?}"
    );

    // An orderly stop is announced.
    java_consumer.take_totals()?;
    rust_consumer.take_totals()?;
    rust_provider.peer.stop(WAIT_TIMEOUT)?;
    java_consumer.wait_answered_by(&[provider.port])?;
    rust_consumer.wait_answered_by(&[provider.port])?;
    wait_for_providers(&runtime, &mut early, &[provider.port])?;

    // A killed provider is detected by its port.
    let killed = Instant::now();
    provider.peer.process().kill()?;
    wait_for_providers(&runtime, &mut early, &[])?;
    let took = killed.elapsed();
    eprintln!("    a killed provider was gone after {took:?}");
    // Without port checks it would stay forever.
    ensure!(took < SESSION * 4, "a killed provider disappeared only after {took:?}");
    ensure!(
        ports(&late_one) == [provider.port],
        "a registry without `clean` must keep the provider"
    );
    // A new provider on the same port is found, whether the old one was removed before or not.
    let again = java.start_provider_at("java-again", provider.port)?.ready()?;
    wait_for_providers(&runtime, &mut early, &[again.port])?;
    java_consumer.wait_answered_by(&[again.port])?;
    runtime.block_on(late_one.changed()).context("closed")?;
    runtime.block_on(registry.close());
    runtime.block_on(late.close());
    Ok(())
}

// ---- Two hosts ----

fn two_hosts(scenario: &TestScenario) -> Result<()> {
    // Multicast uses the cable instead of the loopback device.
    network::shell("ip route del 224.0.0.0/4 dev lo")?;
    let host = NetworkHost::connect("cable", "10.91.0.1/24", "10.91.0.2/24")?;
    let java = RemoteDubbo::new(scenario, &host);
    let provider_port = scenario.reserve_port()?;
    let mut provider = java.start("provider", "java-provider", &[format!("port={provider_port}")])?;
    provider.wait_for("READY", Duration::from_secs(90))?;

    // This socket has joined no group, so it only receives unicast.
    let alone = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 1234))?;
    let mut buffer = [0; 4096];
    for (unicast, heard) in [(true, true), (false, false)] {
        let question = format!(
            "subscribe consumer://10.91.0.1/{SERVICE}?category=providers&interface={SERVICE}&unicast={unicast}\n"
        );
        // A missing message needs a shorter timeout.
        let timeout = if heard {
            WAIT_TIMEOUT
        } else {
            Duration::from_millis(1500)
        };
        alone.set_read_timeout(Some(timeout))?;
        alone.send_to(question.as_bytes(), "224.5.6.7:1234")?;
        let response = alone.recv_from(&mut buffer);
        let told = response.map(|(length, from)| (String::from_utf8_lossy(&buffer[..length]).into_owned(), from));
        match (&told, heard) {
            (Ok((text, from)), true) => ensure!(
                text.starts_with("register dubbo://10.91.0.2") && from.ip() == Ipv4Addr::new(10, 91, 0, 2),
                "{text} from {from}"
            ),
            (Err(_), false) => {}
            _ => bail!("with unicast={unicast}: {told:?}"),
        }
    }
    drop(alone);

    // Our client requests unicast responses, and also sends them to a Java consumer.
    let runtime = runtime()?;
    let _entered = runtime.enter();
    let (alone, _) = subscribe_with_first_list(&runtime, &format!("{GROUP}?unicast=true&repeat=0"), provider_port)?;
    runtime.block_on(alone.close());
    // Several members on one host need multicast responses.
    let ours = registry(&format!("{GROUP}?repeat=1000&session=60000"))?;
    let mut subscription = runtime.block_on(ours.subscribe(&consumer(SERVICE)?))?;
    let rust_program = BuiltBinary(PathBuf::from(env!("CARGO_BIN_EXE_sdk-drill")));
    let rust =
        DubboApplication::from_program(scenario, &rust_program, format!("{GROUP}?repeat=0")).argument("host=10.91.0.1");
    let rust_provider = rust.start_provider("rust-provider")?.ready()?;
    // After all repetitions of registrations, so that only a response can reach the consumer.
    std::thread::sleep(Duration::from_secs(6));
    let mut consumer = java.start("consumer", "java-consumer", &[])?;
    consumer.wait_for("READY", Duration::from_secs(90))?;
    let both = [provider_port, rust_provider.port];
    eventually(WAIT_TIMEOUT, || {
        let line = consumer.request("COUNT", "CALLS", WAIT_TIMEOUT)?;
        let by = |port: &u16| line.contains(&format!(" {port}="));
        ensure!(both.iter().all(by), "{line}");
        Ok(())
    })?;

    // A disconnected network removes no provider. The lists are updated after the reconnect.
    let link = connect(&format!("{GROUP}?answers=100"))?;
    runtime.block_on(wait_joined(&*link))?;
    host.cut()?;
    let cut = Instant::now();
    provider.process().kill()?;
    runtime.block_on(async {
        let mut link = link.connection_status();
        tokio::time::timeout(WAIT_TIMEOUT, link.wait_for(|link| !link.is_connected())).await??;
        anyhow::Ok(())
    })?;
    eprintln!("    an interface that is down was noticed after {:?}", cut.elapsed());
    // Longer than the four repetitions after which a silent provider is removed.
    std::thread::sleep(Duration::from_secs(13));
    let known = ports(&subscription);
    ensure!(known == sorted(both), "without a network the providers are {known:?}");
    host.restore()?;
    let reconnected = Instant::now();
    wait_for_providers(&runtime, &mut subscription, &[rust_provider.port])?;
    eprintln!(
        "    one that died meanwhile was gone {:?} after the cable was back",
        reconnected.elapsed()
    );
    let another = java.start("provider", "java-again", &[format!("port={provider_port}")])?;
    wait_for_providers(&runtime, &mut subscription, &both)?;
    drop(another);
    runtime.block_on(ours.close());
    Ok(())
}

/// Opens a registry whose first list has this provider. A subscription waits half a second for
/// responses. Dubbo may take longer on a busy host, so that another attempt is necessary.
fn subscribe_with_first_list(runtime: &Runtime, text: &str, port: u16) -> Result<(Registry, Subscription)> {
    eventually(WAIT_TIMEOUT, || {
        let registry = registry(text)?;
        let subscriber_url = Instant::now();
        let subscription = runtime.block_on(registry.subscribe(&consumer(SERVICE)?))?;
        let first = ports(&subscription);
        if first != [port] {
            runtime.block_on(registry.close());
            bail!("the first list is {first:?}");
        }
        eprintln!("    the first list took {:?}", subscriber_url.elapsed());
        Ok((registry, subscription))
    })
}

fn sorted(mut ports: [u16; 2]) -> [u16; 2] {
    ports.sort_unstable();
    ports
}

/// Dubbo Java 3.3 on another host.
struct RemoteDubbo<'d> {
    scenario: &'d TestScenario,
    host: &'d NetworkHost,
}

impl<'d> RemoteDubbo<'d> {
    fn new(scenario: &'d TestScenario, host: &'d NetworkHost) -> RemoteDubbo<'d> {
        RemoteDubbo { scenario, host }
    }

    fn start(&self, role: &str, name: &str, more: &[String]) -> Result<orana_tests::InteropProcess> {
        let mut arguments = vec![
            role.to_owned(),
            format!("registry={GROUP}"),
            format!("name={name}"),
            "centers=off".to_owned(),
            "host=10.91.0.2".to_owned(),
        ];
        arguments.extend_from_slice(more);
        let program = DubboRelease::Java33.program();
        self.scenario.start_program(
            &ProgramOnHost {
                host: self.host,
                program,
            },
            name,
            &arguments,
        )
    }
}

// ---- Malformed datagrams ----

fn check_malformed_datagrams() -> Result<()> {
    const I: &str = "com.example.Noise";
    run(async {
        let member = connect(&format!("{GROUP}?answers=100&repeat=0&clean=false"))?;
        let other = connect(&format!("{GROUP}?answers=100"))?;
        wait_joined(&*member).await?;
        wait_joined(&*other).await?;
        let query = ServiceQuery::from_url(&url(&format!("admin://h/{I}?category=*"))?)?;
        let mut watching = member.watch(&query).await?;
        let before = health::resident_mib(std::process::id())?;
        tokio::task::block_in_place(send_malformed_datagrams)?;
        // All datagrams are read within a moment. The list must not exceed its limit.
        let last = loop {
            match tokio::time::timeout(Duration::from_secs(2), watching.recv()).await {
                Ok(Some(snapshot)) => drop(snapshot),
                Ok(None) => bail!("the watch has ended"),
                Err(_) => {
                    break member
                        .lookup(&ServiceQuery::from_url(&url("admin://h/com.example.Nobody")?)?)
                        .await?;
                }
            }
        };
        ensure!(last.len() == 1, "{last:?}");
        other
            .register(&url(&format!(
                "dubbo://127.0.0.1:1/{I}?category=routers&interface={I}"
            ))?)
            .await?;
        told(&mut watching, |list| {
            list.get(Category::Routers).is_some_and(|list| list.len() == 1)
        })
        .await?;
        let grown = health::resident_mib(std::process::id())?.saturating_sub(before);
        eprintln!("    memory has grown by {grown} MiB");
        ensure!(grown < 48, "memory has grown by {grown} MiB");
        let long = url(&format!("dubbo://127.0.0.1:1/{I}?interface={I}&k={}", "v".repeat(2048)))?;
        match member.register(&long).await {
            Err(error) if error.kind() == RegistryErrorKind::Invalid && error.to_string().contains("at most 2048") => {}
            other => bail!("a URL that exceeds a datagram: {other:?}"),
        }
        Ok(())
    })
}

/// Sends malformed datagrams, and more registrations than the limit.
fn send_malformed_datagrams() -> Result<()> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
    let group = "224.5.6.7:1234";
    let odd: [&[u8]; 8] = [
        b"",
        b"\0\0\0",
        b"register",
        b"register \xff\xfe\xfd",
        b"register dubbo://127.0.0.1:99999/com.example.Noise\n",
        b"register empty://127.0.0.1/com.example.Noise?category=providers\n",
        b"NOTIFY * HTTP/1.1\r\nHOST: 239.255.255.250:1900\r\n\r\n",
        b"subscribe consumer://127.0.0.1/com.example.Noise?category=mine\n",
    ];
    for nth in 0..20_000usize {
        let datagram = odd[nth % odd.len()];
        socket.send_to(datagram, group)?;
        let others = format!(
            "register dubbo://127.0.0.1:1/com.example.Other{nth}?k={}\n",
            "v".repeat(1000)
        );
        socket.send_to(others.as_bytes(), group)?;
        let ours = format!(
            "register dubbo://10.0.{}.{}:1/com.example.Noise?nth={nth}\n",
            nth / 250,
            nth % 250
        );
        socket.send_to(ours.as_bytes(), group)?;
        if nth % 16 == 0 {
            std::thread::sleep(Duration::from_millis(1));
        }
    }
    socket.send_to(&vec![b'x'; 60_000], group)?;
    Ok(())
}

// ---- Network interfaces ----

fn check_interfaces() -> Result<()> {
    const I: &str = "com.example.Interface";
    for (name, address) in [("one", "10.92.0.1/24"), ("two", "10.92.1.1/24")] {
        network::shell(&format!(
            "ip link add {name} type veth peer name {name}-far; ip addr add {address} dev {name}; ip link set {name} up; \
             ip link set {name}-far up"
        ))?;
    }
    run(async {
        let by_name = connect(&format!("{GROUP}?answers=100&network.interface=one"))?;
        let by_address = connect(&format!("{GROUP}?answers=100&network.interface=10.92.0.1"))?;
        let elsewhere = connect(&format!("{GROUP}?answers=100&network.interface=two"))?;
        // By default the routing table selects the interface.
        network::shell("ip route replace 224.0.0.0/4 dev two")?;
        let routed = connect(&format!("{GROUP}?answers=100"))?;
        for member in [&by_name, &by_address, &elsewhere, &routed] {
            wait_joined(&**member).await?;
        }
        by_name.register(&url(&format!("dubbo://10.92.0.1:1/{I}"))?).await?;
        elsewhere.register(&url(&format!("dubbo://10.92.1.1:2/{I}"))?).await?;
        let query = ServiceQuery::from_url(&url(&format!("consumer://h/{I}"))?)?;
        let mut seen = Vec::new();
        for member in [&by_address, &routed] {
            let lists = member.lookup(&query).await?;
            let providers = lists.iter().filter_map(|snapshot| snapshot.get(Category::Providers));
            let ports: Vec<_> = providers
                .flat_map(|list| list.iter().filter_map(ServiceUrl::port))
                .collect();
            seen.push(ports);
        }
        ensure!(seen == [[1], [2]], "{seen:?}");

        let nowhere = connect(&format!("{GROUP}?network.interface=three"))?;
        let mut link = nowhere.connection_status();
        let down = link
            .wait_for(|link| matches!(link, ConnectionStatus::Disconnected { .. }))
            .await?
            .clone();
        let ConnectionStatus::Disconnected { reason } = down else {
            bail!("{down:?}")
        };
        ensure!(
            reason.contains("`three`") && reason.contains("`one` (10.92.0.1)"),
            "{reason}"
        );
        match nowhere.register(&url(&format!("dubbo://10.92.0.1:1/{I}"))?).await {
            Err(error) if error.kind() == RegistryErrorKind::Unreachable && error.retryable() => Ok(()),
            other => bail!("without an interface: {other:?}"),
        }
    })
}

// ---- Helper functions ----

fn url(text: &str) -> Result<ServiceUrl> {
    ServiceUrl::parse(text).with_context(|| format!("`{text}`"))
}

fn consumer(interface: &str) -> Result<ServiceUrl> {
    url(&format!(
        "consumer://127.0.0.1/{interface}?application=ours&category=providers,configurators,routers&interface={interface}\
         &side=consumer"
    ))
}

fn connect(url: &str) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let row = BACKENDS
        .iter()
        .find(|row| row.scheme == "multicast")
        .expect("the back-end is built in");
    (row.connect)(&ServiceUrl::parse(url).expect("a url"))
}

/// A registry without delays for shorter lists.
fn registry(text: &str) -> Result<Registry> {
    let url = url(&format!("{text}&file-cache=false&recovery-grace=0"))?;
    Ok(Registry::builder(&url).build()?)
}

async fn wait_joined(backend: &dyn RegistryBackend) -> Result<()> {
    let mut link = backend.connection_status();
    let up = tokio::time::timeout(WAIT_TIMEOUT, link.wait_for(ConnectionStatus::is_connected)).await;
    up.context("the member has not joined the group")??;
    Ok(())
}

/// Waits until a snapshot meets `wanted`.
async fn told(
    watching: &mut SnapshotReceiver,
    wanted: impl Fn(&orana_discovery::ServiceSnapshot) -> bool,
) -> Result<()> {
    tokio::time::timeout(WAIT_TIMEOUT, async {
        loop {
            let snapshot = watching.recv().await.context("the watch has ended")?;
            if wanted(&snapshot) {
                return Ok(());
            }
        }
    })
    .await
    .context("no matching snapshot")?
}

fn ports(subscription: &Subscription) -> Vec<u16> {
    let current = subscription.current();
    let urls = current.providers().into_iter().flat_map(|list| list.iter());
    let mut ports: Vec<_> = urls.filter_map(ServiceUrl::port).collect();
    ports.sort_unstable();
    ports
}

/// Waits until the providers have exactly these ports.
fn wait_for_providers(runtime: &Runtime, subscription: &mut Subscription, wanted: &[u16]) -> Result<()> {
    let mut wanted = wanted.to_vec();
    wanted.sort_unstable();
    runtime
        .block_on(async {
            tokio::time::timeout(WAIT_TIMEOUT, async {
                while ports(subscription) != wanted {
                    subscription.changed().await.context("the registry was closed")?;
                }
                Ok(())
            })
            .await
        })
        .with_context(|| format!("{:?} instead of {wanted:?}", ports(subscription)))?
}

fn runtime() -> Result<Runtime> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    runtime.context("a runtime")
}

fn run<T>(scenario: impl Future<Output = Result<T>>) -> Result<T> {
    runtime()?.block_on(scenario)
}
