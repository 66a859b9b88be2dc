//! Our Redis backend with Dubbo Java 2.7.23 and Jedis 3.10 on one redis-server: each sees and calls
//! the providers of the other, and notices killed ones in time.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_core::{Category, ServiceUrl};
use orana_discovery::{Registry, ServiceQuery, Subscription};
use orana_tests::clients::cli_check::{self, ExpectedService};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE};
use orana_tests::servers::redis::RedisProcess;
use orana_tests::{run_scenario, scenario::eventually, sdk::programs::BuiltBinary, tier};
use tokio::runtime::Runtime;

/// Lifetime of a registration that is not renewed.
const SESSION: Duration = Duration::from_secs(6);

/// Tolerance for a busy host.
const SLACK: Duration = Duration::from_secs(2);

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

#[tier(interop)]
fn our_client_and_dubbo_27_see_and_call_each_other() {
    run_scenario("redis-java27", 2, |scenario| {
        let redis = RedisProcess::start(scenario, "redis")?;
        let address = format!("redis://{}", redis.address());
        let java = DubboApplication::new(scenario, DubboRelease::Java27, &address).without_centers(SESSION);
        let program = BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into());
        let rust = DubboApplication::from_program(scenario, &program, &address).without_centers(SESSION);
        let java_provider = java.start_provider("java-provider")?;
        let java_consumer = java.start_consumer("java-consumer")?;
        let rust_provider = rust.start_provider("rust-provider")?.ready()?;
        let rust_consumer = rust.start_consumer("rust-consumer")?;

        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()?;
        let _entered = runtime.enter();
        let registry = format!("{address}?session={}", SESSION.as_millis());
        let registry = Registry::builder(&ServiceUrl::parse(&registry)?).build()?;
        let subscriber_url =
            format!("consumer://127.0.0.1/{SERVICE}?application=ours&category=providers&interface={SERVICE}");
        let mut subscription = runtime.block_on(registry.subscribe(&ServiceUrl::parse(&subscriber_url)?))?;

        let mut java_provider = java_provider.ready()?;
        let (mut java_consumer, mut rust_consumer) = (java_consumer.ready()?, rust_consumer.ready()?);
        let both = [java_provider.port, rust_provider.port];
        wait_for_providers(&runtime, &mut subscription, &both, WAIT_TIMEOUT)?;
        java_consumer.wait_answered_by(&both)?;
        rust_consumer.wait_answered_by(&both)?;

        let expected_service = ExpectedService {
            registry: &address,
            service: SERVICE,
            ports: &both,
            call: ("greet", r#"["Ada", 0]"#),
        };
        cli_check::check_cli(expected_service, scenario.dir())?;

        // Our registrations have the keys and names of Dubbo.
        let providers = format!("/dubbo/{SERVICE}/providers");
        ensure!(redis.hash(&providers)?.len() == 2, "{:?}", redis.hash(&providers)?);
        let consumers = ServiceQuery::from_url(&ServiceUrl::parse(&format!(
            "admin://h/{SERVICE}?category=consumers&group=*"
        ))?)?;
        eventually(WAIT_TIMEOUT, || {
            let consumers = runtime.block_on(registry.lookup(&consumers))?;
            let mut names: Vec<_> = consumers
                .iter()
                .filter_map(|url| url.parameter("application").map(str::to_owned))
                .collect();
            names.sort_unstable();
            ensure!(names == ["java-consumer", "ours", "rust-consumer"], "{names:?}");
            Ok(())
        })?;

        // Longer than a session: renewed registrations stay, and renewals cause no notification.
        java_consumer.take_totals()?;
        rust_consumer.take_totals()?;
        std::thread::sleep(SESSION + SLACK);
        for consumer in [&mut java_consumer, &mut rust_consumer] {
            let calls = consumer.take_totals()?;
            let callees: Vec<_> = calls.by.keys().copied().collect();
            let mut wanted = both.to_vec();
            wanted.sort_unstable();
            ensure!(
                callees == wanted && calls.failed == 0,
                "{}: {calls}",
                consumer.peer.name()
            );
        }

        // A killed provider disappears when its registration expires, even if no console removes it.
        let killed = Instant::now();
        java_provider.peer.process().kill()?;
        wait_for_providers(&runtime, &mut subscription, &both[1..], SESSION + 2 * SLACK)?;
        eprintln!("    a killed Java provider was gone after {:?}", killed.elapsed());
        rust_consumer.wait_answered_by(&both[1..])?;
        ensure!(
            redis.hash(&providers)?.len() == 2,
            "the expired registration was removed"
        );

        // A governance console removes expired registrations and notifies clients that ignore expiries.
        let everything =
            "admin://127.0.0.1/*?category=*&check=false&classifier=*&enabled=*&group=*&interface=*&version=*";
        let _console = runtime.block_on(registry.subscribe(&ServiceUrl::parse(everything)?))?;
        eventually(WAIT_TIMEOUT, || {
            ensure!(
                redis.hash(&providers)?.len() == 1,
                "the expired registration still exists"
            );
            Ok(())
        })?;
        eprintln!("    and cleaned up after {:?}", killed.elapsed());
        java_consumer.wait_answered_by(&both[1..])?;

        // New providers and stopped ones are noticed at once.
        let mut rust_provider = rust_provider;
        let second = java.start_provider("java-second")?.ready()?;
        wait_for_providers(
            &runtime,
            &mut subscription,
            &[second.port, rust_provider.port],
            WAIT_TIMEOUT,
        )?;
        java_consumer.wait_answered_by(&[second.port, rust_provider.port])?;
        rust_provider.peer.stop(WAIT_TIMEOUT)?;
        wait_for_providers(&runtime, &mut subscription, &[second.port], WAIT_TIMEOUT)?;
        java_consumer.wait_answered_by(&[second.port])?;
        runtime.block_on(registry.close());
        Ok(())
    });
}

/// Waits until the providers have exactly these ports.
fn wait_for_providers(
    runtime: &Runtime,
    subscription: &mut Subscription,
    wanted: &[u16],
    timeout: Duration,
) -> Result<()> {
    let mut wanted = wanted.to_vec();
    wanted.sort_unstable();
    let actual = |subscription: &Subscription| {
        let current = subscription.current();
        let providers = current.list(Category::Providers).map(|list| &list.urls);
        let mut ports: Vec<_> = providers
            .into_iter()
            .flat_map(|urls| urls.iter())
            .filter_map(ServiceUrl::port)
            .collect();
        ports.sort_unstable();
        ports
    };
    let reached = async {
        while actual(subscription) != wanted {
            subscription.changed().await.context("the registry was closed")?;
        }
        Ok(())
    };
    runtime
        .block_on(async { tokio::time::timeout(timeout, reached).await })
        .with_context(|| format!("{:?} instead of {wanted:?}", actual(subscription)))?
}
