//! Our Nacos backends with r-nacos, an implementation of the protocols of Nacos: the contract suites
//! for registries and for config centers, and further situations.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, TcpListener},
    sync::{Arc, Mutex, PoisonError, Weak},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana_core::{BoxFuture, Category, ServiceUrl};
use orana_discovery::{
    RegistryError, RegistryErrorKind, ServiceQuery,
    backend::{BACKENDS, ConnectionStatus, RegistryBackend},
    config_center::{self, CONFIG_BACKENDS, ConfigBackend},
    suite::{self, RegistryTestClient, RegistryUnderTest, ScenarioResult, TestCapability, TestLogin},
};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::servers::nacos_server::{NacosInstance, NacosServer};
use orana_tests::{TestScenario, run_scenario, tier};
use tokio::time::sleep;

/// The server collects changes for half a second and checks for them twice per second. A quarter of
/// this value must be longer than both: this is how long a scenario waits for differences between
/// clients.
const REACTION_TIMEOUT: Duration = Duration::from_secs(5);

/// Number of concurrent scenarios.
const CONCURRENT_SCENARIOS: usize = 4;

/// How often service names are listed. The default is half a minute.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(300);

#[tier(interop, upstream, endurance)]
fn the_registry_passes_the_contract_suite() {
    run_scenario("nacos-registry-suite", 0, |scenario| {
        let product = NacosServers::start(scenario)?;
        let failures = Mutex::new(Vec::new());
        // A runtime for each scenario isolates its clients.
        let play = |scenario: &suite::RegistryScenario| {
            let outcome = run(async { Ok(scenario.run(&product).await) });
            let outcome = outcome.unwrap_or_else(|error| ScenarioResult::Failed(error.to_string()));
            let mut failures = failures.lock().unwrap_or_else(PoisonError::into_inner);
            record_outcome(scenario.name, &outcome, &mut failures);
        };
        // Scenarios mostly wait for the server, so they run concurrently. Scenarios that restart the
        // server run alone at the end. Scenarios with many clients as well, because they delay all
        // other requests on a busy host. Their exit also looks like a proxy restart, which makes Orana keep
        // the instances of any other client that disconnects at that moment.
        let alone = |scenario: &&suite::RegistryScenario| {
            let needs = scenario.needs;
            let is_crowd = ["thousand", "hundred", "eight processes"]
                .iter()
                .any(|word| scenario.name.contains(word));
            is_crowd || needs.contains(&TestCapability::ServerRestart) || needs.contains(&TestCapability::DataLoss)
        };
        let (last, first): (Vec<_>, Vec<_>) = suite::selected_scenarios().partition(alone);
        let queue = Mutex::new(first.into_iter());
        let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
        thread::scope(|scope| {
            for _ in 0..CONCURRENT_SCENARIOS {
                scope.spawn(|| {
                    while let Some(scenario) = next() {
                        play(scenario)
                    }
                });
            }
        });
        last.into_iter().for_each(play);
        let failures = failures.into_inner().unwrap_or_else(PoisonError::into_inner);
        ensure!(failures.is_empty(), "{}", failures.join("\n"));
        Ok(())
    });
}

#[tier(interop, upstream)]
fn the_config_center_passes_the_contract_suite() {
    run_scenario("nacos-config-suite", 0, |scenario| {
        let product = NacosServers::start(scenario)?;
        let mut failures = Vec::new();
        for scenario in config_center::suite::SCENARIOS {
            let outcome = run(async { Ok(scenario.run(&product).await) })?;
            record_outcome(scenario.name, &outcome, &mut failures);
        }
        ensure!(failures.is_empty(), "{}", failures.join("\n"));
        Ok(())
    });
}

fn record_outcome(scenario: &str, outcome: &ScenarioResult, failures: &mut Vec<String>) {
    eprintln!("    {scenario}: {outcome}");
    let expected = match outcome {
        ScenarioResult::Passed(_) => true,
        ScenarioResult::Failed(_) => false,
        ScenarioResult::Unsupported(notion) => UNSUPPORTED.contains(notion),
    };
    if !expected {
        failures.push(format!("{scenario}: {outcome}"));
    }
}

/// Capabilities that this server does not have:
/// - `SessionResume`: in Nacos, too, a session ends with its TCP connection.
/// - `UrlsAtOneAddress`: r-nacos identifies an instance by address and port, and keeps the metadata of
///   the first one until a minute after its end. Nacos itself distinguishes instances with any
///   difference.
/// - `PersistentUrls`: r-nacos connects to persistent instances once a minute and hides them from gRPC
///   clients if that fails. No process listens at the addresses of the suite.
///   [`a_persistent_registration_stays`] uses an open port.
const UNSUPPORTED: [TestCapability; 3] = [
    TestCapability::SessionResume,
    TestCapability::UrlsAtOneAddress,
    TestCapability::PersistentUrls,
];

#[tier(interop, upstream)]
fn registrations_have_the_format_of_dubbo() {
    run_scenario("nacos-layout", 0, |scenario| {
        let server = NacosServer::start(scenario)?;
        run(async {
            let ours = connect(&server, "")?;
            let provider = url("dubbo://127.0.0.1:20880/com.a.B$C?group=g&interface=com.a.B$C&version=1.0.0")?;
            let other = url("dubbo://127.0.0.1:20881/com.a.B$C?group=g&interface=com.a.B$C&version=1.0.0")?;
            let consumer = url("consumer://127.0.0.1/com.a.B$C?category=consumers&group=g&version=1.0.0")?;
            let rule = url("override://0.0.0.0/com.a.B$C?category=configurators&group=g&timeout=7&version=1.0.0")?;
            for url in [&provider, &other, &consumer, &rule] {
                ours.register(url).await?;
            }
            let instances = |service: &str| {
                block_in_place(|| server.instances("DEFAULT_GROUP", &format!("{service}:com.a.B___C:1.0.0:g")))
            };
            let actual = instances("providers")?;
            ensure!(actual.len() == 2, "{actual:?}");
            let first = &actual[0];
            ensure!((first.ip.as_str(), first.port, first.ephemeral) == ("127.0.0.1", 20880, true));
            for (key, value) in [
                ("category", "providers"),
                ("interface", "com.a.B$C"),
                ("path", "com.a.B$C"),
                ("protocol", "dubbo"),
                ("version", "1.0.0"),
            ] {
                ensure!(first.metadata[key] == value, "{:?}", first.metadata);
            }
            ensure!(instances("consumers")?.len() == 1 && instances("configurators")?.len() == 1);

            // One lookup returns all categories. Another namespace has none of them.
            let query = ServiceQuery::from_url(&url("admin://h/com.a.B$C?category=*&group=g&version=1.0.0")?)?;
            let lists = ours.lookup(&query).await?;
            for (category, expected) in [
                (Category::Providers, vec![&provider, &other]),
                (Category::Consumers, vec![&consumer]),
                (Category::Configurators, vec![&rule]),
                (Category::Routers, vec![]),
            ] {
                let list = lists[0].get(category).context("a list")?;
                ensure!(
                    list.len() == expected.len() && expected.iter().all(|url| list.contains(url)),
                    "{list:?}"
                );
            }
            let elsewhere = connect(&server, "namespace=elsewhere&register-consumer-url=false")?;
            ensure!(
                elsewhere.lookup(&query).await?[0]
                    .get(Category::Providers)
                    .is_some_and(|list| list.is_empty())
            );
            // The default of Dubbo: consumers are not registered.
            elsewhere.register(&consumer).await?;
            ensure!(
                elsewhere.lookup(&query).await?[0]
                    .get(Category::Consumers)
                    .is_some_and(|list| list.is_empty())
            );

            ours.unregister(&provider).await?;
            let actual = instances("providers")?;
            ensure!(actual.len() == 1 && actual[0].port == 20881, "{actual:?}");
            ours.close().await;
            wait_empty(&instances, "providers").await
        })
    });
}

#[tier(interop, upstream)]
fn a_persistent_registration_stays() {
    run_scenario("nacos-persistent", 0, |scenario| {
        let server = NacosServer::start(scenario)?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let persistent = url(&format!(
            "dubbo://{}/com.a.Stays?dynamic=false&interface=com.a.Stays",
            listener.local_addr()?
        ))?;
        run(async {
            let (one, other) = (connect(&server, "")?, connect(&server, "")?);
            one.register(&persistent).await?;
            one.register(&persistent).await?;
            one.close().await;
            sleep(Duration::from_secs(1)).await;
            let query = ServiceQuery::from_url(&url("consumer://h/com.a.Stays")?)?;
            let list =
                || async { Ok::<_, RegistryError>(other.lookup(&query).await?[0].get(Category::Providers).cloned()) };
            let actual = list().await?.context("a list")?;
            ensure!(*actual == [persistent.clone()], "{actual:?}");
            other.unregister(&persistent).await?;
            let actual = list().await?.context("a list")?;
            ensure!(actual.is_empty(), "{actual:?}");
            Ok(())
        })
    });
}

/// Nacos 1 has no gRPC port.
#[tier(interop, upstream)]
fn nacos_1_is_rejected_with_a_clear_error() {
    run_scenario("nacos-first-version", 0, |scenario| {
        let port = scenario.reserve_port_pair(1000)?;
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, port))?;
        thread::spawn(move || {
            for mut client in server.incoming().map_while(Result::ok) {
                let mut request = [0; 1024];
                // The response is the same for all requests. The client may have closed the connection.
                let _ = client.read(&mut request);
                let body = "{\"standalone_mode\":\"standalone\",\"version\":\"1.4.2\"}";
                let _ = write!(
                    client,
                    "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{body}",
                    body.len()
                );
            }
        });
        run(async {
            let backend = open(&format!("nacos://127.0.0.1:{port}"))?;
            let error = backend
                .register(&url("dubbo://h:1/com.a.B")?)
                .await
                .err()
                .context("the registration has succeeded")?;
            ensure!(
                error.kind() == RegistryErrorKind::Rejected && !error.retryable(),
                "{error}"
            );
            ensure!(
                error.to_string().contains("Nacos 1.4.2") && error.to_string().contains("2.0"),
                "{error}"
            );
            Ok(())
        })
    });
}

#[tier(interop, upstream)]
fn a_client_uses_the_next_server_and_reports_if_there_is_none() {
    run_scenario("nacos-fail-over", 0, |scenario| {
        let dead = scenario.reserve_port_pair(1000)?;
        let server = Mutex::new(NacosServer::start(scenario)?);
        let lock = || server.lock().unwrap_or_else(PoisonError::into_inner);
        let address = lock().address();
        run(async {
            let backend = open(&format!("nacos://127.0.0.1:{dead}?backup={address}"))?;
            let provider = url("dubbo://127.0.0.1:1/com.a.B")?;
            backend.register(&provider).await?;
            let mut link = backend.connection_status();
            let before = link.borrow().epoch();

            block_in_place(|| lock().kill())?;
            link.wait_for(|link| !link.is_connected()).await?;
            let gone = Instant::now();
            let error = backend
                .register(&provider)
                .await
                .err()
                .context("the registration has succeeded")?;
            ensure!(
                error.kind() == RegistryErrorKind::Unreachable && error.retryable(),
                "{error}"
            );
            ensure!(!error.to_string().contains("secret"), "{error}");

            block_in_place(|| lock().resume())?;
            link.wait_for(|link| link.epoch() > before).await?;
            eprintln!("    connected again {:?} after it was gone", gone.elapsed());
            backend.register(&provider).await?;
            let service = "providers:com.a.B::";
            let actual = block_in_place(|| lock().instances("DEFAULT_GROUP", service))?;
            ensure!(actual.len() == 1, "{actual:?}");
            Ok(())
        })
    });
}

/// A server without authentication, and one with a single user.
struct NacosServers {
    open: Mutex<NacosServer>,
    guarded: Mutex<NacosServer>,
    proxies: Mutex<Vec<Weak<TcpProxy>>>,
}

/// A client whose gRPC connection uses a proxy.
struct ProxiedClient<B: ?Sized> {
    backend: Arc<B>,
    proxy: Arc<TcpProxy>,
}

impl NacosServers {
    fn start(scenario: &TestScenario) -> Result<NacosServers> {
        Ok(NacosServers {
            open: Mutex::new(NacosServer::start(scenario)?),
            guarded: Mutex::new(NacosServer::start_with_login(scenario, "ann", "secret")?),
            proxies: Mutex::default(),
        })
    }

    /// The URL of a client with this login, and its proxy.
    fn proxied_url(&self, login: TestLogin) -> Result<(ServiceUrl, Arc<TcpProxy>)> {
        let (server, user) = match login {
            TestLogin::Anonymous => (&self.open, ""),
            TestLogin::Owner => (&self.guarded, "ann:secret@"),
            TestLogin::WrongCredentials => (&self.guarded, "ann:guess@"),
        };
        let server = server.lock().unwrap_or_else(PoisonError::into_inner);
        let proxy = Arc::new(TcpProxy::new(server.grpc_port())?);
        self.proxies
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push(Arc::downgrade(&proxy));
        let offset = i32::from(proxy.address().port()) - i32::from(server.port());
        let text = format!(
            "nacos://{user}{}?grpc-port-offset={offset}&timeout=30000&lookup-interval={}",
            server.address(),
            LOOKUP_INTERVAL.as_millis()
        );
        Ok((ServiceUrl::parse(&text)?, proxy))
    }

    /// Restarts the server. Needs a multi-threaded runtime.
    fn with_server(&self, what: impl FnOnce(&mut NacosServer) -> Result<()>) -> Result<(), String> {
        // Until r-nacos has read its log, it tells clients that their documents do not exist.
        let proxies = self.proxies.lock().unwrap_or_else(PoisonError::into_inner).clone();
        proxies.iter().filter_map(Weak::upgrade).for_each(|proxy| proxy.cut());
        let result = block_in_place(|| what(&mut self.open.lock().unwrap_or_else(PoisonError::into_inner)));
        proxies
            .iter()
            .filter_map(Weak::upgrade)
            .for_each(|proxy| proxy.restore());
        result.map_err(|error| format!("{error:#}"))
    }
}

impl RegistryUnderTest for NacosServers {
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        let (url, proxy) = self.proxied_url(login).expect("a proxy");
        let row = BACKENDS.iter().find(|row| row.scheme == "nacos");
        let backend = (row.expect("the back-end is built in").connect)(&url)?;
        Ok(Arc::new(ProxiedClient { backend, proxy }))
    }

    fn supports(&self, notion: TestCapability) -> bool {
        !UNSUPPORTED.contains(&notion)
    }

    fn expiry_time(&self) -> Duration {
        // The registrations of a client end with its connection.
        Duration::from_secs(1)
    }

    fn notification_time(&self) -> Duration {
        REACTION_TIMEOUT
    }

    fn delete_all_data(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.with_server(NacosServer::restart_empty) })
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.with_server(NacosServer::restart) })
    }
}

impl RegistryTestClient for ProxiedClient<dyn RegistryBackend> {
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
        Box::pin(expire_session(self.backend.connection_status(), &self.proxy))
    }

    fn crash(&self) {
        self.proxy.cut();
    }
}

impl config_center::suite::ConfigCenterUnderTest for NacosServers {
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn config_center::suite::ConfigTestClient>, RegistryError> {
        let (url, proxy) = self.proxied_url(login).expect("a proxy");
        let row = CONFIG_BACKENDS.iter().find(|row| row.scheme == "nacos");
        let backend = (row.expect("the back-end is built in").connect)(&url)?;
        Ok(Arc::new(ProxiedClient { backend, proxy }))
    }

    fn supports(&self, notion: TestCapability) -> bool {
        !UNSUPPORTED.contains(&notion)
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.with_server(NacosServer::restart) })
    }
}

impl config_center::suite::ConfigTestClient for ProxiedClient<dyn ConfigBackend> {
    fn backend(&self) -> Arc<dyn ConfigBackend> {
        Arc::clone(&self.backend)
    }

    fn disconnect(&self) {
        self.proxy.cut();
    }

    fn reconnect(&self) {
        self.proxy.restore();
    }

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(expire_session(self.backend.connection_status(), &self.proxy))
    }
}

/// Disconnects a proxy until the client notices. The session has ended then.
async fn expire_session(
    mut link: tokio::sync::watch::Receiver<ConnectionStatus>,
    proxy: &TcpProxy,
) -> Result<(), String> {
    proxy.cut();
    let down = link.wait_for(|link| !link.is_connected()).await.map(drop);
    proxy.restore();
    down.map_err(|_| "the back-end was closed".into())
}

fn url(text: &str) -> Result<ServiceUrl> {
    ServiceUrl::parse(text).with_context(|| text.to_owned())
}

fn open(text: &str) -> Result<Arc<dyn RegistryBackend>> {
    let row = BACKENDS.iter().find(|row| row.scheme == "nacos");
    Ok((row.context("the back-end is built in")?.connect)(&url(text)?)?)
}

fn connect(server: &NacosServer, parameters: &str) -> Result<Arc<dyn RegistryBackend>> {
    open(&format!("nacos://{}?{parameters}", server.address()))
}

/// Runs a blocking function on the runtime.
fn block_in_place<T>(what: impl FnOnce() -> Result<T>) -> Result<T> {
    tokio::task::block_in_place(what)
}

/// Waits until a service has no instances.
async fn wait_empty(instances: &impl Fn(&str) -> Result<Vec<NacosInstance>>, service: &str) -> Result<()> {
    let start = Instant::now();
    loop {
        let actual = instances(service)?;
        if actual.is_empty() {
            return Ok(());
        }
        ensure!(start.elapsed() < 4 * REACTION_TIMEOUT, "{actual:?}");
        sleep(Duration::from_millis(50)).await;
    }
}

fn run<T>(scenario: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .context("a runtime")?;
    runtime.block_on(scenario)
}
