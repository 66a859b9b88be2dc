//! One service in two registries, as during a migration. Each Dubbo Java application uses one of them,
//! Rust applications use both. One registry goes down during calls and comes back.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use anyhow::{Result, bail, ensure};
use orana::{Application as Rust, Client, Reference, Value};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease};
use orana_tests::servers::{nacos_server::NacosServer, redis::RedisProcess, shared_server::RestartableServer};
use orana_tests::{
    ServerProduct, ServerSetup, TestScenario, Tier, run_scenario,
    sdk_drill::greeter::{GreeterClient, GreeterProvider, GreeterService},
    tier,
};

const SESSION: Duration = Duration::from_secs(4);
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Pairs of registries: the new one, which is preferred, and the old one. Tier 2 tests the first pair,
/// and the part `releases` tests all.
const MIGRATIONS: [(&str, [StartRegistry; 2]); 3] = [
    ("zookeeper-to-orana", [orana, zookeeper]),
    ("redis-to-zookeeper", [zookeeper, redis]),
    ("zookeeper-to-nacos", [nacos, zookeeper]),
];

type StartRegistry = fn(&TestScenario) -> Result<RunningRegistry>;

/// A running registry, and the newest release of Dubbo Java that supports it.
struct RunningRegistry {
    server: Box<dyn RestartableServer>,
    scheme: &'static str,
    java: DubboRelease,
}

#[tier(interop, upstream, releases)]
fn applications_in_one_or_both_registries_find_each_other_when_a_registry_is_down() {
    let long = Tier::current() == Tier::Releases;
    for (name, [new, old]) in MIGRATIONS.iter().take(if long { MIGRATIONS.len() } else { 1 }) {
        run_scenario(&format!("several-{name}"), 2, |scenario| {
            let runtime = tokio::runtime::Builder::new_multi_thread()
                .worker_threads(2)
                .enable_all()
                .build()?;
            let (new, old) = (new(scenario)?, old(scenario)?);
            runtime.block_on(migrate(scenario, new, &old))
        });
    }
}

fn orana(scenario: &TestScenario) -> Result<RunningRegistry> {
    zookeeper_protocol(scenario, ServerProduct::Orana)
}

fn zookeeper(scenario: &TestScenario) -> Result<RunningRegistry> {
    zookeeper_protocol(scenario, ServerProduct::Zookeeper)
}

fn zookeeper_protocol(scenario: &TestScenario, product: ServerProduct) -> Result<RunningRegistry> {
    let server = scenario.start_server(ServerSetup::new(product).tick(Duration::from_secs(1)))?;
    Ok(RunningRegistry {
        server: Box::new(server),
        scheme: "zookeeper",
        java: DubboRelease::Java33,
    })
}

fn redis(scenario: &TestScenario) -> Result<RunningRegistry> {
    Ok(RunningRegistry {
        server: Box::new(RedisProcess::start(scenario, "redis")?),
        scheme: "redis",
        java: DubboRelease::Java27,
    })
}

fn nacos(scenario: &TestScenario) -> Result<RunningRegistry> {
    Ok(RunningRegistry {
        server: Box::new(NacosServer::start(scenario)?),
        scheme: "nacos",
        java: DubboRelease::Java33,
    })
}

impl RunningRegistry {
    fn url(&self) -> String {
        format!("{}://127.0.0.1:{}", self.scheme, self.server.port())
    }

    /// A Dubbo Java application that only uses this registry.
    fn java<'d>(&self, scenario: &'d TestScenario) -> DubboApplication<'d> {
        DubboApplication::new(scenario, self.java, self.url()).without_centers(SESSION)
    }
}

async fn migrate(scenario: &TestScenario, mut new: RunningRegistry, old: &RunningRegistry) -> Result<()> {
    let java_provider = old.java(scenario).start_provider("java-provider")?;
    let java_consumer = new.java(scenario).start_consumer("java-consumer")?;
    let both = |name: &str| {
        let url = |registry: &RunningRegistry| {
            let (url, session) = (registry.url(), SESSION.as_millis());
            format!("{url}?file-cache=false&recovery-grace=2000&session={session}")
        };
        Rust::new(name)
            .registry(&url(&new))
            .unwrap()
            .registry(&url(old))
            .unwrap()
    };
    let port = scenario.reserve_port()?;
    let provider = both("rust-provider").provider().listen(format!("127.0.0.1:{port}"));
    let provider = provider
        .export(GreeterService::new(GreeterProvider(port)))
        .start()
        .await?;

    let java_provider = tokio::task::block_in_place(|| java_provider.ready())?;
    let mut java_consumer = tokio::task::block_in_place(|| java_consumer.ready())?;
    let shop = both("rust-consumer");
    let merged = consume(&shop, "merge").await?;
    let preferring = consume(&shop, "prefer").await?;
    let all = [port, java_provider.port];
    wait_replies_from(&merged, &all).await?;
    ensure!(
        merged.addresses().len() == 2,
        "each provider must be listed once: {:?}",
        merged.addresses()
    );
    wait_replies_from(&preferring, &[port]).await?;
    tokio::task::block_in_place(|| java_consumer.wait_answered_by(&[port]))?;

    tokio::task::block_in_place(|| new.server.kill())?;
    let lost = Instant::now();
    wait_replies_from(&preferring, &all).await?;
    eprintln!(
        "    the other registry is used {:?} after the first was killed",
        lost.elapsed()
    );
    wait_replies_from(&merged, &all).await?;
    tokio::task::block_in_place(|| new.server.start())?;
    let back = Instant::now();
    wait_replies_from(&preferring, &[port]).await?;
    eprintln!(
        "    the first registry is used again {:?} after it was back",
        back.elapsed()
    );
    wait_replies_from(&merged, &all).await?;
    tokio::task::block_in_place(|| java_consumer.ensure_no_failures())?;
    provider.stop().await;
    Ok(())
}

async fn consume(application: &Rust, cluster: &str) -> Result<Reference> {
    let refer = application
        .consumer()
        .refer::<GreeterClient>()
        .parameter("registry.cluster", cluster)
        .timeout(WAIT_TIMEOUT);
    Ok(refer.await?.reference().clone())
}

/// Calls until exactly these providers reply. Every call must succeed.
async fn wait_replies_from(reference: &Reference, ports: &[u16]) -> Result<()> {
    let wanted: BTreeSet<u16> = ports.iter().copied().collect();
    let until = Instant::now() + WAIT_TIMEOUT;
    loop {
        let mut seen = BTreeSet::new();
        for _ in 0..30 {
            let arguments = [Value::from("Ada"), Value::from(0)];
            let response = reference
                .call("greet", &["java.lang.String", "int"], &arguments)
                .await?;
            let text = response.as_text().unwrap_or_default();
            seen.extend(text.split_whitespace().next().and_then(|port| port.parse::<u16>().ok()));
        }
        if seen == wanted {
            return Ok(());
        }
        if Instant::now() > until {
            bail!("{seen:?} reply instead of {wanted:?} after {WAIT_TIMEOUT:?}");
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
