//! Our registry client with Dubbo Java 3.3.6 and 2.7.23 on one ZooKeeper or Orana: each sees the
//! registrations of the other and reads its cache file.

use std::{
    fs,
    net::{Ipv4Addr, TcpListener},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use orana_core::{Category, ServiceUrl, UrlPool};
use orana_discovery::{Registry, Subscription, cache::CacheFile};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE};
use orana_tests::{TestScenario, run_scenario, scenario::eventually, tier};
use tokio::runtime::Runtime;

const SESSION: Duration = Duration::from_secs(6);
const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

#[tier(interop, upstream)]
fn our_client_and_dubbo_33_see_each_other() {
    run_scenario("registry-java33", 2, |scenario| {
        check_both_directions(scenario, DubboRelease::Java33)
    });
}

#[tier(releases, upstream)]
fn our_client_and_dubbo_27_see_each_other() {
    run_scenario("registry-java27", 2, |scenario| {
        check_both_directions(scenario, DubboRelease::Java27)
    });
}

fn check_both_directions(scenario: &TestScenario, dubbo: DubboRelease) -> Result<()> {
    let server = scenario.start_default_server()?;
    let application = DubboApplication::new(scenario, dubbo, server.address()).without_centers(SESSION);
    let (provider, consumer) = (
        application.start_provider("provider")?,
        application.start_consumer("consumer")?,
    );
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    let _entered = runtime.enter();
    let file = scenario.dir().join("ours.cache");
    let registry = Registry::builder(&ServiceUrl::parse(&format!(
        "zookeeper://{}?session={}&file={}&save.file=true",
        server.address(),
        SESSION.as_millis(),
        file.display()
    ))?)
    .build()?;
    let subscriber_url = ServiceUrl::parse(&format!(
        "consumer://127.0.0.1/{SERVICE}?application=ours&category=providers,configurators,routers&interface={SERVICE}&side=consumer"
    ))?;
    let mut subscription = runtime.block_on(registry.subscribe(&subscriber_url))?;
    let mut provider = provider.ready()?;
    let _consumer = consumer.ready()?;
    wait_for_providers(&runtime, &mut subscription, &[provider.port])?;

    // Consumers of both implementations are listed.
    let all_consumers = orana_discovery::ServiceQuery::from_url(&ServiceUrl::parse(&format!(
        "admin://h/{SERVICE}?category=consumers&group=*"
    ))?)?;
    let consumers = eventually(WAIT_TIMEOUT, || {
        let consumers = runtime.block_on(registry.lookup(&all_consumers))?;
        ensure!(consumers.len() == 2, "consumers: {consumers:?}");
        Ok(consumers)
    })?;
    let names: Vec<_> = consumers
        .iter()
        .filter_map(|url| url.parameter("application"))
        .collect();
    ensure!(
        names.contains(&"consumer") && names.contains(&"ours"),
        "consumers: {names:?}"
    );

    // The Java consumer connects to the provider that we register.
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let port = listener.local_addr()?.port();
    listener.set_nonblocking(true)?;
    let ours = ServiceUrl::parse(&format!(
        "dubbo://127.0.0.1:{port}/{SERVICE}?application=ours&dubbo=2.0.2&interface={SERVICE}&methods=greet&release=3.3.6&side=provider"
    ))?;
    let registration = runtime.block_on(registry.register(&ours))?;
    eventually(WAIT_TIMEOUT, || {
        listener
            .accept()
            .context("the Java consumer does not connect to our provider")?;
        Ok(())
    })?;
    wait_for_providers(&runtime, &mut subscription, &[provider.port, port])?;
    runtime.block_on(registration.unregister())?;
    wait_for_providers(&runtime, &mut subscription, &[provider.port])?;

    check_java_cache(scenario, "consumer", provider.port)?;
    // The file is written after subscribers have been notified.
    eventually(WAIT_TIMEOUT, || check_our_cache(scenario, &file, provider.port))?;

    // A killed provider disappears with its session.
    let start = Instant::now();
    provider.peer.process().kill()?;
    wait_for_providers(&runtime, &mut subscription, &[])?;
    ensure!(
        start.elapsed() > SESSION / 3,
        "gone after {:?}, before its session ended",
        start.elapsed()
    );
    runtime.block_on(registry.close());
    Ok(())
}

/// Our reader can parse the cache file of the Java consumer.
fn check_java_cache(scenario: &TestScenario, name: &str, port: u16) -> Result<()> {
    let directory = scenario.dir().join(format!("{name}-home/.dubbo"));
    eventually(WAIT_TIMEOUT, || {
        let file = find_cache_file(&directory)?;
        let cached = CacheFile::new(&file).read(&UrlPool::new())?;
        let urls = cached
            .lists
            .get(SERVICE)
            .with_context(|| format!("{SERVICE} is not in {}", file.display()))?;
        let ports: Vec<_> = urls
            .iter()
            .filter(|url| url.protocol() == Some("dubbo") && url.category() == Some(Category::Providers))
            .filter_map(ServiceUrl::port)
            .collect();
        ensure!(ports == [port], "{ports:?} in {}", file.display());
        Ok(())
    })
}

/// Java can parse our cache file and finds the entries that Dubbo uses.
fn check_our_cache(scenario: &TestScenario, file: &Path, port: u16) -> Result<()> {
    let program = scenario.dir().join("Read.java");
    fs::write(
        &program,
        "public class Read { public static void main(String[] a) throws Exception {\n\
         var p = new java.util.Properties(); try (var in = new java.io.FileInputStream(a[0])) { p.load(in); }\n\
         for (String url : p.getProperty(a[1]).split(\"\\\\s+\")) System.out.println(url); } }\n",
    )?;
    let outcome = Command::new("java").arg(&program).arg(file).arg(SERVICE).output()?;
    let text = String::from_utf8(outcome.stdout)?;
    ensure!(outcome.status.success(), "{}", String::from_utf8_lossy(&outcome.stderr));
    let ports: Vec<_> = text
        .lines()
        .map(ServiceUrl::parse)
        .collect::<Result<Vec<_>, _>>()?
        .iter()
        .filter(|url| url.protocol() == Some("dubbo"))
        .filter_map(ServiceUrl::port)
        .collect();
    ensure!(ports == [port], "Java reads {text}");
    ensure!(
        text.contains("empty://"),
        "the cache file has no entry for the empty list: {text}"
    );
    Ok(())
}

fn find_cache_file(directory: &Path) -> Result<PathBuf> {
    for entry in fs::read_dir(directory).with_context(|| format!("no {}", directory.display()))? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "cache")
            && path
                .file_name()
                .is_some_and(|name| name.to_string_lossy().starts_with("dubbo-registry-"))
        {
            return Ok(path);
        }
    }
    bail!("no cache file in {}", directory.display())
}

/// Waits until the providers have exactly these ports.
fn wait_for_providers(runtime: &Runtime, subscription: &mut Subscription, wanted: &[u16]) -> Result<()> {
    let mut wanted = wanted.to_vec();
    wanted.sort_unstable();
    let actual = |subscription: &Subscription| {
        let current = subscription.current();
        let mut ports: Vec<_> = current
            .providers()
            .into_iter()
            .flat_map(|list| list.iter())
            .filter_map(ServiceUrl::port)
            .collect();
        ports.sort_unstable();
        ports
    };
    runtime
        .block_on(async {
            tokio::time::timeout(WAIT_TIMEOUT, async {
                while actual(subscription) != wanted {
                    subscription.changed().await.context("the registry was closed")?;
                }
                Ok(())
            })
            .await
        })
        .with_context(|| format!("{:?} instead of {wanted:?}", actual(subscription)))?
}
