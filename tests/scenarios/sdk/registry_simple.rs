//! Our backend for registries that are Dubbo services: the contract suite with registries on Dubbo
//! 2.7.23 and 2.6.12 and with our server, and invalid notifications. Also callback arguments between
//! Rust and Dubbo in both directions.

use std::{
    collections::HashMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use orana_core::{
    BoxFuture, Category, EncodedArguments, Invocation, Invoker, RpcError, RpcReply, ServiceKey, ServiceMethod,
    ServiceUrl,
};
use orana_discovery::{
    RegistryError, RegistryErrorKind, ServiceQuery,
    backend::{BACKENDS, ConnectionStatus, RegistryBackend},
    suite::{self, RegistryTestClient, RegistryUnderTest, ScenarioResult, TestCapability, TestLogin},
};
use orana_rpc::{
    Context, MethodDefinition, Service, ServiceDefinition, decode_arguments, decode_reply,
    dubbo::{Callback, RpcServer, ServerOptions},
    encode_arguments, encode_reply,
};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::servers::{
    shared_server::{RestartableServer, SharedServer},
    test_server,
};
use orana_tests::{
    InteropProcess, JavaProgram, ServerSetup, TestScenario, TestServer, run_scenario, scenario::eventually, tier,
};

/// The Dubbo release of the registry, which determines its notifications.
#[derive(Debug, Clone, Copy)]
enum RegistryRelease {
    /// 2.7.23, which pushes all categories of a subscription together.
    Java27,
    /// 2.6.12, which pushes each category separately, and no empty ones.
    Java26,
}

/// Limit for the start of a registry while others start as well.
const START_TIMEOUT: Duration = Duration::from_secs(90);
/// Limit for actions that need new connections.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// The registry closes a silent connection after three heartbeats, and checks once per heartbeat.
const EXPIRY_TIMEOUT: Duration = Duration::from_secs(12);
/// The session timeout of our server for silent clients and after its own restart.
const SESSION: Duration = Duration::from_secs(6);

#[tier(releases, endurance)]
fn the_back_end_passes_the_contract_suite_with_a_registry_on_dubbo_27() {
    run_scenario("registry-simple27", 1, |scenario| {
        on_dubbo(scenario, RegistryRelease::Java27)
    });
}

#[tier(releases, endurance)]
fn the_back_end_passes_the_contract_suite_with_a_registry_on_dubbo_26() {
    run_scenario("registry-simple26", 1, |scenario| {
        on_dubbo(scenario, RegistryRelease::Java26)
    });
}

#[tier(interop, endurance)]
fn the_back_end_passes_the_contract_suite_with_our_server() {
    run_scenario("registry-simple-orana", 0, |scenario| {
        let product = RegistryProduct {
            server: SharedServer::new(OranaRegistry::launch(scenario)?),
            expiry_timeout: SESSION,
            persistent: true,
        };
        run_contract_suite(&product, &[TestCapability::Credentials, TestCapability::SessionResume])
    });
}

fn on_dubbo(scenario: &TestScenario, exporter: RegistryRelease) -> Result<()> {
    let product = RegistryProduct {
        server: SharedServer::new(DubboRegistry::launch(scenario, exporter)?),
        expiry_timeout: EXPIRY_TIMEOUT,
        persistent: false,
    };
    run_contract_suite(
        &product,
        &[
            TestCapability::PersistentUrls,
            TestCapability::Credentials,
            TestCapability::SessionResume,
        ],
    )
}

/// Runs the contract suite. `foreign` are the capabilities that the product does not have.
/// Registrations end with their connection, and there is no authentication.
fn run_contract_suite(product: &dyn RegistryUnderTest, foreign: &[TestCapability]) -> Result<()> {
    let mut failures = Vec::new();
    let mut unsupported = Vec::new();
    for scenario in suite::selected_scenarios() {
        let outcome = run(async { Ok(scenario.run(product).await) })?;
        eprintln!("    {}: {outcome}", scenario.name);
        match outcome {
            ScenarioResult::Passed(_) => {}
            ScenarioResult::Unsupported(notion) => unsupported.push(notion),
            ScenarioResult::Failed(_) => failures.push(format!("{}: {outcome}", scenario.name)),
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    unsupported.dedup();
    ensure!(
        unsupported == foreign,
        "unsupported are {unsupported:?} instead of {foreign:?}"
    );
    Ok(())
}

#[tier(interop)]
fn invalid_notifications_are_skipped_and_reported_once() {
    run_scenario("registry-simple-noise", 1, |scenario| {
        let mut registry = DubboRegistry::launch(scenario, RegistryRelease::Java27)?;
        let port = registry.port;
        let peer = registry.peer.as_mut().context("the registry is running")?;
        run(async {
            let backend = connect(&format!("dubbo://127.0.0.1:{port}?heartbeat=2500"))?;
            wait_connected(&*backend).await?;
            let interface = "com.example.Noise";
            let good = ServiceUrl::parse(&format!("dubbo://127.0.0.1:1/{interface}?interface={interface}"))?;
            backend.register(&good).await?;
            let query = query(&format!("consumer://127.0.0.1/{interface}?category=providers"))?;
            let mut watching = backend.watch(&query).await?;
            let first = watching.try_recv().context("the first lists")?;
            ensure!(
                first
                    .get(Category::Providers)
                    .is_some_and(|list| **list == [good.clone()]),
                "{first:?}"
            );
            tokio::task::block_in_place(|| peer.request("NOISE", "DONE", RECONNECT_TIMEOUT))?;
            let (mut skipped, mut list) = (String::new(), vec![good.clone()]);
            while skipped.is_empty() {
                let next = tokio::time::timeout(RECONNECT_TIMEOUT, watching.recv()).await;
                let snapshot = next.context("no notification")?.context("the watch ended")?;
                ensure!(
                    &*snapshot.interface == interface,
                    "a snapshot of {}",
                    snapshot.interface
                );
                skipped = snapshot.skipped.first.as_deref().unwrap_or_default().to_owned();
                if let Some(providers) = snapshot.get(Category::Providers) {
                    ensure!(
                        **providers == [good.clone()],
                        "the providers have changed: {providers:?}"
                    );
                }
            }
            eprintln!("    skipped: {skipped}");
            ensure!(skipped.contains("entry 1 of the list"), "{skipped}");
            // The subscription still works.
            let other = good.edit().port(2).build();
            backend.register(&other).await?;
            while list.len() != 2 {
                let next = tokio::time::timeout(RECONNECT_TIMEOUT, watching.recv()).await;
                let snapshot = next.context("no notification")?.context("the watch ended")?;
                list = snapshot
                    .get(Category::Providers)
                    .map(|list| list.to_vec())
                    .unwrap_or_default();
            }
            Ok(())
        })
    });
}

#[tier(interop)]
fn ten_thousand_urls_arrive_in_one_notification() {
    run_scenario("registry-simple-many", 1, |scenario| {
        let registry = DubboRegistry::launch(scenario, RegistryRelease::Java27)?;
        let port = registry.port;
        run(async {
            let (one, other) = (
                connect(&format!("dubbo://127.0.0.1:{port}?heartbeat=2500"))?,
                connect(&format!("dubbo://127.0.0.1:{port}?heartbeat=2500"))?,
            );
            wait_connected(&*one).await?;
            wait_connected(&*other).await?;
            let interface = "com.example.TenThousand";
            let publish = async |port: u32| {
                let text = format!(
                    "dubbo://10.0.{}.{}:{port}/{interface}?application=many&interface={interface}&side=provider",
                    port / 256,
                    port % 256
                );
                one.register(&ServiceUrl::parse(&text)?).await?;
                anyhow::Ok(())
            };
            let all: Vec<u32> = (1..=10_000).collect();
            for some in all.chunks(200) {
                join_all(some.iter().map(|port| publish(*port))).await?;
            }
            let query = query(&format!("consumer://127.0.0.1/{interface}"))?;
            let start = Instant::now();
            let mut watching = other.watch(&query).await?;
            let first = watching.try_recv().context("the first lists")?;
            eprintln!("    10,000 urls after {:?}", start.elapsed());
            ensure!(
                first.get(Category::Providers).is_some_and(|list| list.len() == 10_000),
                "of 10,000: {:?}",
                first.get(Category::Providers).map(|list| list.len())
            );
            let start = Instant::now();
            publish(10_001).await?;
            let mut length = 10_000;
            while length != 10_001 {
                let next = tokio::time::timeout(RECONNECT_TIMEOUT, watching.recv()).await;
                let snapshot = next.context("nothing was pushed")?.context("the watch ended")?;
                length = snapshot.get(Category::Providers).map_or(0, |list| list.len());
            }
            eprintln!("    10,001 urls were pushed after {:?}", start.elapsed());
            Ok(())
        })
    });
}

#[tier(interop)]
fn the_next_address_is_used_when_the_registry_is_gone() {
    run_scenario("registry-simple-several", 2, |scenario| {
        let mut first = DubboRegistry::launch(scenario, RegistryRelease::Java26)?;
        let mut second = DubboRegistry::launch(scenario, RegistryRelease::Java27)?;
        let url = format!(
            "dubbo://127.0.0.1:{}?backup=127.0.0.1:{}&heartbeat=2500&reconnect.period=300",
            first.port, second.port
        );
        run(async {
            let backend = connect(&url)?;
            let epoch = wait_connected(&*backend).await?;
            let good = ServiceUrl::parse("dubbo://127.0.0.1:1/com.example.Several")?;
            backend.register(&good).await?;
            tokio::task::block_in_place(|| first.kill())?;
            let mut link = backend.connection_status();
            let start = Instant::now();
            let next = link.wait_for(|link| link.epoch().is_some_and(|next| next > epoch));
            tokio::time::timeout(RECONNECT_TIMEOUT, next)
                .await
                .context("the next address was not tried")??;
            eprintln!("    the next answers after {:?}", start.elapsed());
            // The second registry has no data.
            let query = query("consumer://127.0.0.1/com.example.Several")?;
            let known = backend.lookup(&query).await?;
            ensure!(
                known[0].get(Category::Providers).is_some_and(|list| list.is_empty()),
                "{known:?}"
            );
            backend.register(&good).await?;
            tokio::task::block_in_place(|| second.kill())?;
            tokio::time::timeout(RECONNECT_TIMEOUT, link.wait_for(|link| !link.is_connected())).await??;
            let error = backend
                .register(&good)
                .await
                .err()
                .context("the registration has succeeded")?;
            ensure!(
                error.kind() == RegistryErrorKind::Unreachable && error.retryable(),
                "{error}"
            );
            Ok(())
        })
    });
}

/// A registry on Dubbo that the suite can restart.
struct DubboRegistry<'d> {
    scenario: &'d TestScenario,
    exporter: RegistryRelease,
    port: u16,
    peer: Option<InteropProcess>,
    starts: usize,
}

impl<'d> DubboRegistry<'d> {
    fn launch(scenario: &'d TestScenario, exporter: RegistryRelease) -> Result<DubboRegistry<'d>> {
        let mut exported = DubboRegistry {
            scenario,
            exporter,
            port: scenario.reserve_port()?,
            peer: None,
            starts: 0,
        };
        exported.start()?;
        Ok(exported)
    }
}

impl RestartableServer for DubboRegistry<'_> {
    fn port(&self) -> u16 {
        self.port
    }

    fn kill(&mut self) -> Result<()> {
        self.peer
            .take()
            .context("the registry is not running")?
            .process()
            .kill()
    }

    fn start(&mut self) -> Result<()> {
        let (project, custom) = match self.exporter {
            RegistryRelease::Java27 => ("simple27", "full"),
            RegistryRelease::Java26 => ("simple26", "category"),
        };
        let program = JavaProgram {
            project,
            main: "org.orana.interop.simple.Registry",
            with_sources_of: &["simpleregistry"],
        };
        self.starts += 1;
        let name = format!("{project}-{}", self.starts);
        let mut peer = self
            .scenario
            .start_program(&program, &name, &[self.port.to_string().as_str(), custom])?;
        peer.wait_for("READY", START_TIMEOUT)?;
        self.peer = Some(peer);
        Ok(())
    }

    fn data(&self) -> PathBuf {
        self.scenario.dir().join("nothing")
    }
}

/// Our server with its Dubbo registry port.
struct OranaRegistry {
    server: TestServer,
    port: u16,
}

impl OranaRegistry {
    fn launch(scenario: &TestScenario) -> Result<OranaRegistry> {
        let port = scenario.reserve_port()?;
        let address = format!("127.0.0.1:{port}");
        let session = format!("{}s", SESSION.as_secs());
        let setup = ServerSetup::new(test_server::ServerProduct::Orana)
            .without_mass_expiry_hold()
            .setting(test_server::ServerProduct::Orana, "dubbo", &address)
            .setting(test_server::ServerProduct::Orana, "dubbo-session-timeout", &session);
        Ok(OranaRegistry {
            server: scenario.start_server(setup)?,
            port,
        })
    }
}

impl RestartableServer for OranaRegistry {
    fn port(&self) -> u16 {
        self.port
    }

    fn kill(&mut self) -> Result<()> {
        self.server.kill()
    }

    fn start(&mut self) -> Result<()> {
        self.server.restart().map(drop)
    }

    fn data(&self) -> PathBuf {
        self.server.data()
    }
}

struct RegistryProduct<S> {
    server: SharedServer<S>,
    expiry_timeout: Duration,
    persistent: bool,
}

/// A client behind a proxy.
struct ProxiedClient {
    backend: Arc<dyn RegistryBackend>,
    proxy: TcpProxy,
}

impl<S: RestartableServer> RegistryUnderTest for RegistryProduct<S> {
    fn connect(&self, _: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        let proxy = self.server.proxy().expect("a proxy");
        let backend = connect(&format!(
            "dubbo://{}?heartbeat=2500&reconnect.period=200",
            proxy.address()
        ))?;
        Ok(Arc::new(ProxiedClient { backend, proxy }))
    }

    fn supports(&self, notion: TestCapability) -> bool {
        match notion {
            TestCapability::PersistentUrls => self.persistent,
            notion => matches!(
                notion,
                TestCapability::Reconnect
                    | TestCapability::SessionExpiry
                    | TestCapability::UrlsAtOneAddress
                    | TestCapability::ServerRestart
                    | TestCapability::ClientCrash
                    | TestCapability::DataLoss
            ),
        }
    }

    fn expiry_time(&self) -> Duration {
        self.expiry_timeout
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.server.restart() })
    }

    fn delete_all_data(&self) -> BoxFuture<'_, Result<(), String>> {
        match self.persistent {
            true => Box::pin(async { self.server.wipe() }),
            // These registries only store data in memory.
            false => self.restart(),
        }
    }
}

impl RegistryTestClient for ProxiedClient {
    fn backend(&self) -> Arc<dyn RegistryBackend> {
        Arc::clone(&self.backend)
    }

    fn disconnect(&self) {
        self.proxy.cut();
    }

    fn reconnect(&self) {
        self.proxy.restore();
    }

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.proxy.cut();
            self.proxy.restore();
            Ok(())
        })
    }

    fn crash(&self) {
        self.proxy.cut();
    }
}

fn connect(url: &str) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let row = BACKENDS
        .iter()
        .find(|row| row.scheme == "dubbo")
        .expect("the back-end is built in");
    (row.connect)(&ServiceUrl::parse(url).expect("a URL"))
}

async fn wait_connected(backend: &dyn RegistryBackend) -> Result<u64> {
    let mut link = backend.connection_status();
    let wait_connected = tokio::time::timeout(RECONNECT_TIMEOUT, link.wait_for(ConnectionStatus::is_connected)).await;
    let link = wait_connected.context("not connected")??;
    link.epoch().context("up without an epoch")
}

fn query(text: &str) -> Result<ServiceQuery> {
    Ok(ServiceQuery::from_url(&ServiceUrl::parse(text)?)?)
}

/// Runs all futures concurrently.
async fn join_all(futures: impl Iterator<Item = impl Future<Output = Result<()>>>) -> Result<()> {
    let mut futures: Vec<_> = futures.map(Box::pin).collect();
    std::future::poll_fn(|cx| {
        let mut failed = None;
        futures.retain_mut(|future| match future.as_mut().poll(cx) {
            std::task::Poll::Pending => true,
            std::task::Poll::Ready(done) => {
                failed = failed.take().or(done.err());
                false
            }
        });
        match failed {
            Some(error) => std::task::Poll::Ready(Err(error)),
            None if futures.is_empty() => std::task::Poll::Ready(Ok(())),
            None => std::task::Poll::Pending,
        }
    })
    .await
}

fn run<T>(scenario: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .context("a runtime")?;
    runtime.block_on(scenario)
}

const TELLER: &str = "org.orana.interop.simple.CallbackService";
const LISTENER: &str = "org.orana.interop.simple.CallbackService$Listener";

/// A Rust service that calls back its callers.
struct Teller {
    definition: ServiceDefinition,
    callbacks: Arc<Mutex<HashMap<i32, Callback>>>,
}

impl Service for Teller {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let words: Option<String> = decode_arguments(arguments, None).next()?;
            let context = Context::current().expect("a call is being served");
            let callback = context.callback(1)?.expect("the caller can be called back");
            if method == 1 {
                self.callbacks.lock().expect("no panic").remove(&callback.id());
                return encode_reply(&());
            }
            let response = call_back(&callback, &words.unwrap_or_default()).await?;
            self.callbacks.lock().expect("no panic").insert(callback.id(), callback);
            encode_reply(&response)
        })
    }
}

async fn call_back(callback: &Callback, words: &str) -> Result<String, RpcError> {
    let method = ServiceMethod::new(ServiceKey::parse(callback.interface()), "onWords", "Ljava/lang/String;");
    let arguments = encode_arguments(|arguments| arguments.push(words))?;
    decode_reply(&callback.invoke(&Invocation::new(Arc::new(method), arguments)).await?)
}

#[tier(interop)]
fn a_rust_service_calls_back_a_java_caller() {
    run_scenario("callbacks-java27", 1, |scenario| {
        check_callbacks(scenario, None)?;
        check_callbacks(scenario, Some("blue"))
    });
}

fn check_callbacks(scenario: &TestScenario, group: Option<&str>) -> Result<()> {
    let callbacks = Arc::new(Mutex::new(HashMap::new()));
    let text = "java.lang.String";
    let definition = ServiceDefinition::new(
        TELLER,
        vec![
            MethodDefinition::new("watch", [text, LISTENER], text),
            MethodDefinition::new("forget", [text, LISTENER], "void"),
        ],
    );
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let server = runtime.block_on(RpcServer::bind("127.0.0.1:0", ServerOptions::default()))?;
    let port = server.local_addr().port().to_string();
    let mut url = ServiceUrl::builder("dubbo", "127.0.0.1")
        .path(TELLER)
        .set("timeout", 20_000);
    url = group.into_iter().fold(url, |url, group| url.set("group", group));
    let teller = Teller {
        definition,
        callbacks: Arc::clone(&callbacks),
    };
    let _exported = server.serve(url.build(), Arc::new(teller))?;
    let program = JavaProgram {
        project: "simple27",
        main: "org.orana.interop.simple.CallbackConsumer",
        with_sources_of: &["simpleregistry"],
    };
    let arguments: Vec<&str> = std::iter::once(port.as_str()).chain(group).collect();
    let mut java = scenario.start_program(&program, &format!("caller-{}", group.unwrap_or("none")), &arguments)?;
    java.wait_for("READY", START_TIMEOUT)?;
    java.send_line("WATCH hello")?;
    ensure!(java.wait_for("TOLD", RECONNECT_TIMEOUT)? == "hello");
    let response = java.wait_for("ANSWER", RECONNECT_TIMEOUT)?;
    ensure!(response == "heard hello", "{response}");
    let callback = callbacks
        .lock()
        .expect("no panic")
        .values()
        .next()
        .cloned()
        .context("the callback is stored")?;
    for number in 0..20 {
        let words = format!("number {number}");
        let response = runtime.block_on(call_back(&callback, &words))?;
        ensure!(response == format!("heard {words}"), "{response}");
        ensure!(java.wait_for("TOLD", RECONNECT_TIMEOUT)? == words);
    }
    java.send_line("FORGET")?;
    let response = java.wait_for("ANSWER", RECONNECT_TIMEOUT)?;
    ensure!(response == "forgotten", "{response}");
    ensure!(
        callbacks.lock().expect("no panic").is_empty(),
        "the callback is still stored"
    );
    match runtime.block_on(call_back(&callback, "still there?")) {
        Err(error) => eprintln!("    after the caller has released the callback: {error}"),
        Ok(response) => bail!("a released callback returned `{response}`"),
    }
    let connection = callback.connection().clone();
    java.process().kill()?;
    eventually(RECONNECT_TIMEOUT, || {
        ensure!(!connection.is_open(), "the connection of a killed caller is still open");
        Ok(())
    })
}
