//! One table of transitions over `dubbo://`, Triple and plain HTTP. Calls are made without retries, and none may fail.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use axum::Router;
use axum::extract::Path;
use axum::response::Redirect;
use axum::routing::{get, post};
use futures_util::future::try_join_all;
use orana::instance::HttpClient;
use orana::{Application, RegisterMode};
use orana_discovery::config_center::MemoryConfigCenter;
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::scenario::eventually;
use orana_tests::sdk_drill::greeter::{Greeter, GreeterClient, GreeterProvider, GreeterService};
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TestScenario, run_scenario, tier};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::server::real_proxies::start_proxy;

/// Only a fault reaches this limit. A provider that needs it to stop reports its running calls.
const LIMIT: Duration = Duration::from_secs(30);
const CALLERS: usize = 8;
/// The time in which a consumer notices that an idle connection is closed.
const CLOSE_TIME: Duration = Duration::from_millis(50);

type Transition = fn(&Fleet<'_>) -> Result<()>;

const TRANSITIONS: [(&str, Transition); 4] = [
    ("a proxy closes an idle connection", close_idle_connection),
    ("another application replaces the only provider", replace_application),
    ("a provider stops without a registry", stop_without_registry),
    ("half of the providers crash without a registry", crash_without_registry),
];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Protocol {
    Dubbo,
    Triple,
    Http,
}

/// A registry, and the protocol of its applications.
struct Fleet<'s> {
    scenario: &'s TestScenario,
    protocol: Protocol,
    /// All applications reach the registry through this proxy.
    link: TcpProxy,
    runtime: Runtime,
}

/// A provider with its own runtime. Dropping it is a crash.
struct RunningProvider {
    /// The port that it registers, and responds with.
    port: u16,
    stop: oneshot::Sender<()>,
    stopped: JoinHandle<Result<()>>,
    runtime: Runtime,
}

#[derive(Clone)]
enum Caller {
    Rpc(GreeterClient),
    Http(HttpClient),
}

impl Caller {
    /// Returns the port of the provider.
    async fn call(&self, millis: i32) -> Result<u16> {
        let response = match self {
            Caller::Rpc(greeter) => greeter.greet(String::new(), millis).await?,
            Caller::Http(http) => http.post(format!("http://shop/{millis}")).send().await?.text().await?,
        };
        response.trim().parse().with_context(|| response.clone())
    }
}

impl RunningProvider {
    fn stop(self) -> Result<()> {
        drop(self.stop);
        self.runtime.block_on(self.stopped)?
    }
}

impl<'s> Fleet<'s> {
    fn run(
        scenario: &'s TestScenario,
        protocol: Protocol,
        transition: impl Fn(&Fleet<'s>) -> Result<()>,
    ) -> Result<()> {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        transition(&Fleet {
            scenario,
            protocol,
            link: TcpProxy::new(cluster.ports[0].zookeeper)?,
            runtime: Runtime::new()?,
        })
    }

    fn application(&self, name: &str) -> Result<Application> {
        Ok(Application::new(name).registry(&format!("zookeeper://{}?file-cache=false", self.link.address()))?)
    }

    fn provide(&self, application: &str) -> Result<RunningProvider> {
        let port = self.scenario.reserve_port()?;
        self.provide_at(application, port, port)
    }

    /// Starts a provider that listens on `own_port` and registers `port`.
    fn provide_at(&self, application: &str, own_port: u16, port: u16) -> Result<RunningProvider> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        let (stop, stopping) = oneshot::channel::<()>();
        let stopping = async { stopping.await.unwrap_or_default() };
        let (address, advertised) = (format!("127.0.0.1:{own_port}"), format!("127.0.0.1:{port}"));
        let stopped = if self.protocol == Protocol::Http {
            let greet =
                move |Path(millis)| async move { GreeterProvider(port).greet(String::new(), millis).await.unwrap() };
            let listener = runtime.block_on(tokio::net::TcpListener::bind(address))?;
            let server = self
                .application("shop")?
                .serve(listener, Router::new().route("/{millis}", post(greet)));
            let server = server
                .advertise(advertised)
                .drain_time(Duration::ZERO)
                .shutdown_on(stopping);
            runtime.spawn(async { Ok(server.await?) })
        } else {
            let scheme = if self.protocol == Protocol::Dubbo {
                "dubbo"
            } else {
                "tri"
            };
            let builder = self
                .application(application)?
                .provider()
                .listen(format!("{scheme}://{address}"));
            let builder = builder.advertise(advertised).parameter("warmup", 1).stop_limit(LIMIT);
            let provider = runtime.block_on(builder.export(GreeterService::new(GreeterProvider(port))).start())?;
            runtime.spawn(async {
                stopping.await;
                let report = provider.stop().await;
                ensure!(report.unfinished == 0, "{report:?}");
                Ok(())
            })
        };
        Ok(RunningProvider {
            port,
            stop,
            stopped,
            runtime,
        })
    }

    /// Starts a consumer, and waits until it has reached these providers.
    fn caller(&self, providers: &[RunningProvider]) -> Result<Caller> {
        let application = self.application("web")?;
        let caller = match self.protocol {
            Protocol::Http => Caller::Http(application.http_client(reqwest::Client::builder().no_proxy().build()?)),
            _ => {
                let reference = application
                    .consumer()
                    .refer::<GreeterClient>()
                    .retries(0)
                    .timeout(LIMIT);
                Caller::Rpc(self.runtime.block_on(reference.check_wait(LIMIT).into_future())?)
            }
        };
        providers
            .iter()
            .try_for_each(|provider| self.reach(&caller, provider))?;
        Ok(caller)
    }

    fn reach(&self, caller: &Caller, provider: &RunningProvider) -> Result<()> {
        eventually(LIMIT, || {
            ensure!(
                self.call(caller, 40)?.contains(&provider.port),
                "{} is not called",
                provider.port
            );
            Ok(())
        })
    }

    /// Makes calls one after the other, and returns the ports that have responded.
    fn call(&self, caller: &Caller, count: usize) -> Result<Vec<u16>> {
        (0..count).map(|_| self.runtime.block_on(caller.call(0))).collect()
    }

    /// Runs `transition` while calls of 10 ms overlap. It gets the number of finished calls.
    fn under_load(&self, caller: &Caller, transition: impl FnOnce(&AtomicUsize) -> Result<()>) -> Result<()> {
        let (is_over, calls) = (AtomicBool::new(false), AtomicUsize::new(0));
        let call_until_over = || async {
            while !is_over.load(Ordering::Relaxed) {
                caller.call(10).await?;
                calls.fetch_add(1, Ordering::Relaxed);
            }
            anyhow::Ok(())
        };
        thread::scope(|scope| {
            let load = scope.spawn(|| {
                self.runtime
                    .block_on(try_join_all((0..CALLERS).map(|_| call_until_over())))
            });
            let outcome = more_calls(&calls, 50)
                .and_then(|()| transition(&calls))
                .and_then(|()| more_calls(&calls, 50));
            is_over.store(true, Ordering::Relaxed);
            load.join().expect("a caller has panicked").and(outcome)
        })
    }
}

fn more_calls(calls: &AtomicUsize, count: usize) -> Result<()> {
    let target = calls.load(Ordering::Relaxed) + count;
    eventually(LIMIT, || {
        ensure!(calls.load(Ordering::Relaxed) >= target, "the calls have stopped");
        Ok(())
    })
}

fn close_idle_connection(fleet: &Fleet<'_>) -> Result<()> {
    let own_port = fleet.scenario.reserve_port()?;
    let proxy = TcpProxy::new(own_port)?;
    let providers = [fleet.provide_at("shop", own_port, proxy.address().port())?];
    let caller = fleet.caller(&providers)?;
    for _ in 0..3 {
        proxy.close_connections();
        thread::sleep(CLOSE_TIME);
        fleet.call(&caller, 5)?;
    }
    Ok(())
}

fn replace_application(fleet: &Fleet<'_>) -> Result<()> {
    let old = fleet.provide("old")?;
    let caller = fleet.caller(std::slice::from_ref(&old))?;
    let mut new = None;
    fleet.under_load(&caller, |_| {
        fleet.reach(&caller, new.insert(fleet.provide("new")?))?;
        old.stop()
    })
}

fn stop_without_registry(fleet: &Fleet<'_>) -> Result<()> {
    let providers = [fleet.provide("shop")?, fleet.provide("shop")?];
    let caller = fleet.caller(&providers)?;
    let [leaving, _staying] = providers;
    fleet.link.cut();
    fleet.under_load(&caller, |_| leaving.stop())
}

fn crash_without_registry(fleet: &Fleet<'_>) -> Result<()> {
    let mut providers = (0..6).map(|_| fleet.provide("shop")).collect::<Result<Vec<_>>>()?;
    let caller = fleet.caller(&providers)?;
    fleet.link.cut();
    for provider in providers.split_off(3) {
        drop(provider.runtime);
    }
    thread::sleep(CLOSE_TIME);
    fleet.call(&caller, 300).map(drop)
}

fn run_transitions(protocol: Protocol) {
    for (name, transition) in TRANSITIONS {
        run_scenario(&format!("transitions-{protocol:?}"), 0, |scenario| {
            Fleet::run(scenario, protocol, transition).context(name)
        });
    }
}

#[tier(basic)]
fn no_transition_fails_a_call_over_dubbo() {
    run_transitions(Protocol::Dubbo);
}

#[tier(basic)]
fn no_transition_fails_a_call_over_triple() {
    run_transitions(Protocol::Triple);
}

#[tier(basic)]
fn no_transition_fails_a_call_over_http() {
    run_transitions(Protocol::Http);
}

/// Starts a provider behind an nginx with these settings, and runs `calls` against it.
fn behind_nginx(fleet: &Fleet<'_>, settings: &str, calls: impl FnOnce(&Caller) -> Result<()>) -> Result<()> {
    let (own_port, port) = (fleet.scenario.reserve_port()?, fleet.scenario.reserve_port()?);
    let home = fleet.scenario.dir().display();
    let directories = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    let directories = directories
        .map(|name| format!("{name}_temp_path {home}/{name};"))
        .concat();
    let (listen, pass) = match fleet.protocol {
        Protocol::Triple => ("http2", "grpc_pass grpc"),
        _ => ("", "proxy_pass http"),
    };
    let config = format!(
        "daemon off; master_process off; pid {home}/nginx.pid; events {{}}
        http {{
            access_log off; {directories} {settings}
            server {{
                listen 127.0.0.1:{port} {listen};
                location / {{ {pass}://127.0.0.1:{own_port}; }}
            }}
        }}"
    );
    let _nginx = start_proxy(fleet.scenario, "nginx", &["-e", "stderr", "-c"], &config, port)?;
    let providers = [fleet.provide_at("shop", own_port, port)?];
    calls(&fleet.caller(&providers)?)
}

/// By default, nginx ends a connection after 1,000 requests.
fn call_through_nginx(fleet: &Fleet<'_>) -> Result<()> {
    behind_nginx(fleet, "", |caller| {
        fleet.under_load(caller, |calls| (0..5).try_for_each(|_| more_calls(calls, 1_000)))
    })
}

/// GOAWAY arrives before the first response of each connection.
fn call_through_nginx_at_once(fleet: &Fleet<'_>) -> Result<()> {
    behind_nginx(fleet, "keepalive_requests 10;", |caller| {
        let calls = try_join_all((0..50).map(|_| caller.call(500)));
        fleet.runtime.block_on(calls).map(drop)
    })
}

fn call_through_nginx_rarely(fleet: &Fleet<'_>) -> Result<()> {
    behind_nginx(fleet, "keepalive_timeout 1; client_header_timeout 1;", |caller| {
        (0..3).try_for_each(|_| {
            std::thread::sleep(Duration::from_millis(4_500));
            fleet.call(caller, 1).map(drop)
        })
    })
}

#[tier(interop)]
fn no_call_fails_when_nginx_ends_its_connections() {
    for protocol in [Protocol::Triple, Protocol::Http] {
        for calls in [
            call_through_nginx,
            call_through_nginx_at_once,
            call_through_nginx_rarely,
        ] {
            run_scenario("transitions-nginx", 0, |scenario| {
                Fleet::run(scenario, protocol, calls).with_context(|| format!("{protocol:?}"))
            });
        }
    }
}

#[tier(basic)]
fn a_migration_rule_switches_between_two_applications_without_a_failed_call() {
    run_scenario("transitions-migration-rule", 0, |scenario| {
        Fleet::run(scenario, Protocol::Dubbo, |fleet| {
            let rules = MemoryConfigCenter::named("transitions");
            let registry = "memory://transitions:1";
            let mut providers = Vec::new();
            for (name, mode, number) in [("old", RegisterMode::Interface, 1), ("new", RegisterMode::Instance, 2)] {
                let application = Application::new(name).registry(registry)?.register_mode(mode);
                let builder = application.provider().listen("127.0.0.1:0");
                let service = GreeterService::new(GreeterProvider(number));
                providers.push(fleet.runtime.block_on(builder.export(service).start())?);
            }
            let consumer = Application::new("web")
                .registry(registry)?
                .register_mode(RegisterMode::All)
                .consumer();
            let reference = consumer.refer::<GreeterClient>().retries(0).timeout(LIMIT);
            let caller = Caller::Rpc(fleet.runtime.block_on(reference.into_future())?);
            fleet.under_load(&caller, |_| {
                for (step, number) in [("FORCE_INTERFACE", 1), ("FORCE_APPLICATION", 2)].repeat(5) {
                    let rule = format!("key: web\nstep: {step}");
                    rules.put("DUBBO_SERVICEDISCOVERY_MIGRATION", "web.migration", &rule)?;
                    eventually(LIMIT, || {
                        ensure!(fleet.call(&caller, 20)? == [number; 20], "{step} has no effect");
                        Ok(())
                    })?;
                }
                Ok(())
            })
        })
    });
}

#[tier(basic)]
fn a_request_that_was_redirected_to_a_dead_host_is_not_sent_again() -> Result<()> {
    for (case, target) in ["http://127.0.0.1:1/", "https://127.0.0.1:1/"].into_iter().enumerate() {
        let redirected = redirect_to_dead_host(case, target);
        Runtime::new()?.block_on(redirected).context(target)?;
    }
    Ok(())
}

async fn redirect_to_dead_host(case: usize, target: &'static str) -> Result<()> {
    let application = Application::new("shop").registry(&format!("memory://redirects-{case}"))?;
    let requests = Arc::new(AtomicUsize::new(0));
    let mut servers = tokio::task::JoinSet::new();
    for _ in 0..2 {
        let requests = Arc::clone(&requests);
        let redirect = move || async move {
            requests.fetch_add(1, Ordering::Relaxed);
            Redirect::to(target)
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        servers.spawn(
            application
                .serve(listener, Router::new().route("/", get(redirect)))
                .into_future(),
        );
    }
    let mut instances = application.instances("shop").await?;
    while instances.current().len() < 2 {
        tokio::time::timeout(LIMIT, instances.changed()).await?;
    }
    let http = application.http_client(reqwest::Client::builder().no_proxy().build()?);
    ensure!(http.get("http://shop/").send().await.is_err());
    ensure!(requests.load(Ordering::Relaxed) == 1, "{requests:?} requests");
    Ok(())
}
