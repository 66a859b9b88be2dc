//! One table of outages, for Dubbo services and for plain HTTP services, through each protocol of the server.

use std::fs;
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use axum::Router;
use axum::routing::get;
use orana::Application;
use orana::instance::HttpClient;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::scenario::eventually;
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TestScenario, run_scenario, tier};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

const TIMEOUT: Duration = Duration::from_secs(90);
const OUTAGE: Duration = Duration::from_secs(4);

type Outage = fn(&mut Registry) -> Result<()>;

const OUTAGES: [(&str, Outage); 4] = [
    ("start during an outage", start_during_an_outage),
    ("provider disconnected", the_only_provider_loses_its_connection),
    ("empty disk", the_server_restarts_with_an_empty_disk),
    ("another scope", a_cache_serves_only_its_own_scope),
];

#[tier(interop)]
fn both_kinds_of_services_survive_the_outages_of_orana() {
    run_table("orana");
}

#[tier(interop)]
fn both_kinds_of_services_survive_the_outages_of_nacos() {
    run_table("nacos");
}

#[tier(interop)]
fn both_kinds_of_services_survive_the_outages_of_zookeeper() {
    run_table("zookeeper");
}

#[tier(interop)]
fn both_kinds_of_services_survive_the_outages_of_eureka() {
    run_table("eureka");
}

#[tier(basic)]
fn a_caller_that_reconnects_does_not_retain_a_drained_instance() {
    run_scenario("sdk-outages-drain", 0, |scenario| {
        // A drain waits for reconnecting clients, so the protocols run side by side.
        thread::scope(|scope| {
            let mut runs = Vec::new();
            for scheme in ["orana", "nacos", "zookeeper", "eureka", "dubbo"] {
                let registry = Registry::start(scenario, scheme, scheme)?;
                runs.push(scope.spawn(move || drain_around_a_reconnect(&registry).context(scheme)));
            }
            runs.into_iter().try_for_each(|run| run.join().ok().context("a panic")?)
        })
    });
}

#[tier(interop)]
fn a_member_without_quorum_treats_an_unknown_token_as_an_outage() {
    run_scenario("sdk-outages-token", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let ports = cluster.ports[0];
        let expect = |starts: bool| {
            for (scheme, port) in [
                ("orana", ports.http),
                ("nacos", ports.nacos),
                ("zookeeper", ports.zookeeper),
                ("eureka", ports.eureka),
            ] {
                let login = "username=web&password=orana_web_unknown";
                let address = format!("{scheme}://127.0.0.1:{port}?{login}&check=false&file-cache=false");
                eventually(TIMEOUT, || {
                    let error = Caller::start(&address).err();
                    ensure!(error.is_none() == starts, "{scheme}: {error:?}");
                    Ok(())
                })?;
            }
            anyhow::Ok(())
        };
        expect(false)?;
        cluster.members.kill(&[1, 2])?;
        expect(true)
    });
}

#[tier(interop)]
fn a_load_balancer_restart_fails_no_call_in_a_secured_cluster() {
    run_scenario("sdk-outages-balancer", 0, |scenario| {
        for scheme in ["orana", "nacos", "zookeeper", "eureka"] {
            let settings = [("anonymous", "none")];
            let mut registry = Registry {
                cluster: ProtocolCluster::start(scenario, 3, &settings)?,
                scheme,
                cache_file: scenario.dir().join(scheme),
            };
            restart_load_balancer(&mut registry).context(scheme)?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn the_first_call_waits_for_a_slow_registry() {
    run_scenario("sdk-outages-slow", 0, |scenario| {
        let mut registry = Registry::start(scenario, "orana", "slow")?;
        let address = format!("orana://127.0.0.1:{}?file-cache=false", registry.port());
        let _provider = Provider::start(&address)?;
        let caller = Caller::start(&format!("{address}&check=false"))?;

        registry.cluster.members.pause(0)?;
        thread::scope(|scope| {
            let call = scope.spawn(|| caller.call_http());
            thread::sleep(Duration::from_secs(1));
            registry.cluster.members.resume(0)?;
            call.join().ok().context("a panic")?.map(drop)
        })
    });
}

fn run_table(scheme: &'static str) {
    run_scenario(&format!("sdk-outages-{scheme}"), 0, |scenario| {
        for (name, outage) in OUTAGES {
            outage(&mut Registry::start(scenario, scheme, name)?).context(name)?;
        }
        Ok(())
    });
}

/// One provider is drained while the caller is disconnected, and the other one after it has reconnected.
fn drain_around_a_reconnect(registry: &Registry) -> Result<()> {
    // `dubbo://` has no plain services.
    let has_plain_services = registry.scheme != "dubbo";
    let (proxy, proxied) = registry.proxied_address()?;
    let address = match has_plain_services {
        true => registry.address(""),
        false => format!("orana://127.0.0.1:{}?file-cache=false", registry.cluster.ports[0].http),
    };
    let providers = [Provider::start(&address)?, Provider::start(&address)?];
    let caller = Caller::start(&format!("{proxied}&recovery-grace=600000"))?;
    for provider in &providers {
        caller.wait_for_call(Caller::call_dubbo, provider)?;
        if has_plain_services {
            caller.wait_for_call(Caller::call_http, provider)?;
        }
    }
    let admin = AdminClient::new(registry.cluster.ports[0].http);
    let wait_for_connection = |expected: bool| {
        eventually(TIMEOUT, || {
            let status = caller.app.status();
            ensure!(status.is_connected() == expected, "{status:?}");
            Ok(())
        })
    };

    proxy.cut();
    wait_for_connection(false)?;
    for port in [providers[0].port, providers[0].dubbo.address().port()] {
        admin.command(&format!("drain 127.0.0.1:{port} --force"))?;
    }
    proxy.restore();
    wait_for_connection(true)?;
    let printed = admin.command("drain 127.0.0.1 --force --wait")?;

    ensure!(printed.contains("safe to stop"), "{printed}");
    let calls = [caller.call_dubbo(), caller.call_http()];
    ensure!(calls.iter().all(Result::is_err), "{calls:?}");
    Ok(())
}

/// All clients lose their connections at once. The caller returns first, and gets no help from `recovery-grace`.
fn restart_load_balancer(registry: &mut Registry) -> Result<()> {
    let data = registry.cluster.members.server(0).data();
    let admin = eventually(TIMEOUT, || {
        AdminClient::new(registry.cluster.ports[0].http).set_up(&data)
    })?;
    let account = admin.expect(
        201,
        "POST /v1/service-accounts",
        json!({"name": "shop", "role": "client"}),
    )?;
    let token = account["token"].as_str().context("a token")?;
    let login = format!("&username=shop&password={token}");
    let (provider_proxy, address) = registry.proxied_address()?;
    // A member recognizes a restart by at least ten closed connections.
    let providers = Result::<Vec<_>>::from_iter((0..6).map(|_| Provider::start(&format!("{address}{login}"))))?;
    let (caller_proxy, address) = registry.proxied_address()?;
    let caller = Caller::start(&format!("{address}{login}"))?;
    providers.iter().try_for_each(|provider| caller.wait_for(provider))?;
    // Self-preservation keeps only instances that have been renewed.
    thread::sleep(OUTAGE);

    caller.call_during(|| {
        provider_proxy.cut();
        caller_proxy.cut();
        thread::sleep(Duration::from_secs(1));
        caller_proxy.restore();
        thread::sleep(OUTAGE);
        provider_proxy.restore();
        thread::sleep(OUTAGE);
        Ok(())
    })?;
    providers.iter().try_for_each(|provider| caller.wait_for(provider))
}

fn start_during_an_outage(registry: &mut Registry) -> Result<()> {
    let _first = Provider::start(&registry.address(""))?;
    Caller::start(&registry.address(""))?.leave_cache()?;

    registry.cluster.members.kill(&[0])?;
    let second = Provider::start(&registry.address("&check=false"))?;
    let caller = Caller::start(&registry.address("&check=false"))?;
    caller.call()?;
    let readiness = orana_tests::clients::http::request(second.port, "GET", "/actuator/health/readiness", "", "")?;
    ensure!(readiness.0 == 200, "{readiness:?}");
    ensure!(!second.is_registered() && !caller.app.status().is_connected());

    registry.cluster.members.restart(&[0])?;
    caller.wait_for(&second)?;
    eventually(TIMEOUT, || {
        let status = caller.app.status();
        ensure!(second.is_registered() && status.is_connected(), "{status:?}");
        Ok(())
    })
}

fn the_only_provider_loses_its_connection(registry: &mut Registry) -> Result<()> {
    let (proxy, proxied) = registry.proxied_address()?;
    let provider = Provider::start(&proxied)?;
    let caller = Caller::start(&registry.address("&on-empty=keep"))?;
    caller.wait_for(&provider)?;
    caller.call_during(|| {
        proxy.cut();
        thread::sleep(OUTAGE);
        proxy.restore();
        Ok(())
    })
}

fn the_server_restarts_with_an_empty_disk(registry: &mut Registry) -> Result<()> {
    // The caller is back first, so it sees a registry without the provider.
    let (proxy, proxied) = registry.proxied_address()?;
    let provider = Provider::start(&proxied)?;
    let caller = Caller::start(&registry.address(""))?;
    caller.wait_for(&provider)?;
    caller.call_during(|| {
        proxy.cut();
        registry.cluster.members.wipe(0)?;
        thread::sleep(OUTAGE);
        proxy.restore();
        Ok(())
    })?;
    Caller::start(&registry.address("&file-cache=false"))?.wait_for(&provider)
}

fn a_cache_serves_only_its_own_scope(registry: &mut Registry) -> Result<()> {
    let (prod, staging) = match registry.scheme {
        "zookeeper" => ("&group=prod", "&group=staging"),
        "eureka" => ("", "&context-path=/staging"),
        _ => ("&namespace=prod", "&namespace=staging"),
    };
    let _provider = Provider::start(&registry.address(prod))?;
    Caller::start(&registry.address(prod))?.leave_cache()?;

    registry.cluster.members.kill(&[0])?;
    let stranger = Caller::start(&registry.address(&format!("{staging}&check=false")))?;
    ensure!(stranger.call_dubbo().is_err() && stranger.call_http().is_err());
    Caller::start(&registry.address(&format!("{prod}&check=false")))?
        .call()
        .map(drop)
}

struct Registry {
    cluster: ProtocolCluster,
    scheme: &'static str,
    cache_file: PathBuf,
}

impl Registry {
    fn start(scenario: &TestScenario, scheme: &'static str, name: &str) -> Result<Registry> {
        let directory = scenario.dir().join(name.replace(' ', "-"));
        fs::create_dir_all(&directory)?;
        Ok(Registry {
            cluster: ProtocolCluster::start(
                scenario,
                1,
                &[("lost-connection-grace", "1s"), ("drain-apply-other", "5s")],
            )?,
            scheme,
            cache_file: directory.join("cache"),
        })
    }

    fn port(&self) -> u16 {
        let ports = self.cluster.ports[0];
        match self.scheme {
            "orana" => ports.http,
            "nacos" => ports.nacos,
            "eureka" => ports.eureka,
            "dubbo" => ports.dubbo,
            _ => ports.zookeeper,
        }
    }

    fn address(&self, parameters: &str) -> String {
        self.address_at(self.port(), parameters)
    }

    fn address_at(&self, port: u16, parameters: &str) -> String {
        let intervals = match self.scheme {
            "eureka" => "&registry-fetch-interval=200&lease-renewal-interval=1000",
            "nacos" | "dubbo" => "",
            _ => "&session=2000",
        };
        let (scheme, file) = (self.scheme, self.cache_file.display());
        format!("{scheme}://127.0.0.1:{port}?file={file}&retry.period=500{intervals}{parameters}")
    }

    fn proxied_address(&self) -> Result<(TcpProxy, String)> {
        if self.scheme != "nacos" {
            let proxy = TcpProxy::new(self.port())?;
            let address = self.address_at(proxy.address().port(), "");
            return Ok((proxy, address));
        }
        let proxy = TcpProxy::new(self.port() + GRPC_PORT_OFFSET)?;
        let offset = i32::from(proxy.address().port()) - i32::from(self.port());
        Ok((proxy, self.address(&format!("&grpc-port-offset={offset}"))))
    }
}

#[orana::service(interface = "org.example.Shop")]
trait Shop {
    async fn port(&self) -> orana::Result<i32>;
}

struct AtPort(u16);

impl Shop for AtPort {
    async fn port(&self) -> orana::Result<i32> {
        Ok(self.0.into())
    }
}

/// A process with a service of each kind. Both answer with its HTTP port.
struct Provider {
    port: u16,
    applications: [Application; 2],
    dubbo: orana::Provider,
    _runtime: Runtime,
}

impl Provider {
    fn start(registry: &str) -> Result<Provider> {
        let runtime = Runtime::new()?;
        let web = Application::new("shop").registry(registry)?;
        let rpc = Application::new("shop-dubbo").registry(registry)?;
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
        let port = listener.local_addr()?.port();
        let router = Router::new().route("/port", get(move || async move { port.to_string() }));
        runtime.spawn(
            web.serve(listener, router)
                .shutdown_on(std::future::pending())
                .into_future(),
        );
        let provider = rpc
            .provider()
            .listen("127.0.0.1:0")
            .export(ShopService::new(AtPort(port)));
        let dubbo = runtime.block_on(provider.start())?;
        eventually(TIMEOUT, || {
            let health = orana_tests::clients::http::request(port, "GET", "/actuator/health", "", "")?;
            ensure!(health.0 == 200, "{health:?}");
            Ok(())
        })?;
        Ok(Provider {
            port,
            applications: [web, rpc],
            dubbo,
            _runtime: runtime,
        })
    }

    fn is_registered(&self) -> bool {
        self.applications.iter().all(|app| app.status().is_registered())
    }
}

struct Caller {
    app: Application,
    dubbo: ShopClient,
    http: HttpClient,
    runtime: Runtime,
}

impl Caller {
    fn start(registry: &str) -> Result<Caller> {
        let runtime = Runtime::new()?;
        let app = Application::new("web").registry(registry)?;
        let reference = app.consumer().refer::<ShopClient>().check(false);
        Ok(Caller {
            dubbo: runtime.block_on(reference.into_future())?,
            http: app.http_client(reqwest::Client::builder().no_proxy().build()?),
            app,
            runtime,
        })
    }

    fn call_dubbo(&self) -> Result<u16> {
        Ok(self.runtime.block_on(self.dubbo.port())?.try_into()?)
    }

    fn call_http(&self) -> Result<u16> {
        self.runtime
            .block_on(async { Ok(self.http.get("http://shop/port").send().await?.text().await?.parse()?) })
    }

    fn call(&self) -> Result<[u16; 2]> {
        Ok([self.call_dubbo().context("Dubbo")?, self.call_http().context("HTTP")?])
    }

    fn wait_for(&self, provider: &Provider) -> Result<()> {
        self.wait_for_call(Caller::call_dubbo, provider)?;
        self.wait_for_call(Caller::call_http, provider)
    }

    fn wait_for_call(&self, call: fn(&Caller) -> Result<u16>, provider: &Provider) -> Result<()> {
        eventually(TIMEOUT, || {
            ensure!(call(self)? == provider.port, "another provider has answered");
            Ok(())
        })
    }

    /// Runs once, and stops.
    fn leave_cache(self) -> Result<()> {
        eventually(TIMEOUT, || self.call())?;
        self.runtime.block_on(self.app.close());
        Ok(())
    }

    /// No call may fail during `fault`, or in the second after it.
    fn call_during(&self, fault: impl FnOnce() -> Result<()> + Send) -> Result<()> {
        thread::scope(|scope| {
            let fault = scope.spawn(fault);
            let mut until = Instant::now();
            while !fault.is_finished() || Instant::now() < until {
                self.call()?;
                if !fault.is_finished() {
                    until = Instant::now() + Duration::from_secs(1);
                }
                thread::sleep(Duration::from_millis(20));
            }
            fault.join().ok().context("a panic")?
        })
    }
}
