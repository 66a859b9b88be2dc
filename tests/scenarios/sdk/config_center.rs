//! Our config center with real servers: the contract suite for all its backends, on the server
//! under test and on a server without persistent watches; and features that only a tree has.

use std::{
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana_core::{BoxFuture, ServiceUrl};
use orana_discovery::{
    Freshness, RegistryError,
    backend::ConnectionStatus,
    config_center::{
        CONFIG_BACKENDS, ConfigBackend, ConfigCenter, ConfigCenterFactory, ConfigSubscription, ConfigValue,
        DEFAULT_GROUP,
        suite::{ConfigCenterUnderTest, ConfigTestClient, SCENARIOS},
    },
    suite::{ScenarioResult, TestCapability, TestLogin},
};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::servers::shared_server::{self, OldZooKeeper, RestartableServer, SESSION_TIMEOUT, SharedServer};
use orana_tests::{TestServer, TreeClient, run_scenario, tier};
use tokio::time::timeout;

const REACTION_TIMEOUT: Duration = Duration::from_secs(20);

#[tier(interop, upstream)]
fn the_config_center_passes_the_contract_suite() {
    run_scenario("config-suite", 0, |scenario| {
        run_contract_suite(shared_server::start_subject(scenario)?)
    });
}

/// ZooKeeper 3.5 has no persistent watches. It replies with an error and closes the connection.
#[tier(interop, upstream)]
fn the_config_center_passes_the_contract_suite_without_persistent_watches() {
    run_scenario("config-suite-old", 1, |scenario| {
        run_contract_suite(OldZooKeeper::launch(scenario)?)
    });
}

/// Dubbo and dubbo-admin store rules in the group `dubbo`, and the properties of an application in its
/// own group.
#[tier(basic, upstream)]
fn what_an_operator_writes_into_the_tree_is_followed() {
    run_scenario("config-tree", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        let tree = TreeClient::new(subject.address())?;
        tree.put("/dubbo/config/dubbo/dubbo.properties", "dubbo.registry.check=false\n")?;
        run(async {
            let center = connect_center(&format!("zookeeper://{}", subject.address()))?;
            let colon_key = "com.example.Greeter:1.0.0:.condition-router";
            let mut rule = center.subscribe(DEFAULT_GROUP, colon_key).await?;
            let mut shop = center.subscribe("shop", "dubbo.properties").await?;
            let global = center.get(DEFAULT_GROUP, "dubbo.properties").await?;
            ensure!(global.as_deref() == Some("dubbo.registry.check=false\n"), "{global:?}");
            ensure!(rule.current().text.is_none() && rule.current().freshness == Freshness::Fresh);

            let path = format!("/dubbo/config/dubbo/{colon_key}");
            for text in ["force: true\n", "force: false\n"] {
                on_other_thread(|| tree.put(&path, text))?;
                wait_for_value(&mut rule, |value| value.text.as_deref() == Some(text)).await?;
            }
            on_other_thread(|| tree.put("/dubbo/config/shop/dubbo.properties", "a=b"))?;
            wait_for_value(&mut shop, |value| value.text.as_deref() == Some("a=b")).await?;
            on_other_thread(|| tree.delete(&path))?;
            wait_for_value(&mut rule, |value| value.text.is_none()).await?;
            // Documents that we write are at the path that Dubbo reads.
            center.publish(DEFAULT_GROUP, colon_key, "enabled: false").await?;
            let data = on_other_thread(|| tree.data(&path))?;
            ensure!(data.as_deref() == Some(b"enabled: false"), "{data:?}");
            Ok(())
        })
    });
}

#[tier(basic, upstream)]
fn data_that_is_not_text_is_reported_and_the_previous_text_stays() {
    run_scenario("config-no-text", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        run(async {
            let center = connect_center(&format!("zookeeper://{}", subject.address()))?;
            center.publish(DEFAULT_GROUP, "a.tag-router", "good").await?;
            let mut rule = center.subscribe(DEFAULT_GROUP, "a.tag-router").await?;
            put_bytes(&subject, "/dubbo/config/dubbo/a.tag-router", b"\xff\xfe").await?;
            let value = wait_for_value(&mut rule, |value| value.problem.is_some()).await?;
            ensure!(value.text.as_deref() == Some("good"), "{value:?}");
            let problem = value.problem.context("a problem")?;
            ensure!(problem.contains("/dubbo/config/dubbo/a.tag-router"), "{problem}");
            center.publish(DEFAULT_GROUP, "a.tag-router", "better").await?;
            let value = wait_for_value(&mut rule, |value| value.text.as_deref() == Some("better")).await?;
            ensure!(value.problem.is_none(), "{value:?}");
            Ok(())
        })
    });
}

#[tier(basic, upstream)]
fn a_registry_is_also_a_config_center_in_its_own_group() {
    run_scenario("config-of-registry", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        let dead = scenario.reserve_port()?;
        let tree = TreeClient::new(subject.address())?;
        run(async {
            let registry = url(&format!(
                "zookeeper://127.0.0.1:{dead}?backup={}&group=shop",
                subject.address()
            ))?;
            let centers = ConfigCenterFactory::default();
            let at = ConfigCenter::url_from_registry(&registry).context("a ZooKeeper registry is a config center")?;
            let (one, other) = (centers.get(&at)?, centers.get(&at)?);
            ensure!(centers.in_use().len() == 1);
            let mut rule = one.subscribe(DEFAULT_GROUP, "a.configurators").await?;
            other.publish(DEFAULT_GROUP, "a.configurators", "text").await?;
            wait_for_value(&mut rule, |value| value.text.as_deref() == Some("text")).await?;
            let data = on_other_thread(|| tree.data("/shop/config/dubbo/a.configurators"))?;
            ensure!(data.as_deref() == Some(b"text"), "{data:?}");
            other.close().await;
            // The text from above may arrive first.
            let ended = async { while rule.changed().await.is_some() {} };
            timeout(REACTION_TIMEOUT, ended)
                .await
                .context("the other client was not closed")?;
            // A later `get` opens a new client.
            ensure!(centers.get(&at)?.get(DEFAULT_GROUP, "a.configurators").await?.is_some());
            Ok(())
        })
    });
}

/// The paths are longer than one request to restore watches may be. The session continues nevertheless.
#[tier(interop, upstream)]
fn two_thousand_subscriptions_are_restored_after_a_disconnect() {
    run_scenario("config-two-thousand", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        let proxy = TcpProxy::new(subject.port())?;
        run(async {
            let name =
                |nth: usize| format!("com.example.many.configuration.Service{nth:04}:1.0.0:group.condition-router");
            let center = connect_center(&format!("zookeeper://{}?retry.period=200", proxy.address()))?;
            let writer = connect_center(&format!("zookeeper://{}", subject.address()))?;
            let start = Instant::now();
            let mut subscriptions = Vec::new();
            for nth in 0..2000 {
                subscriptions.push(center.subscribe(DEFAULT_GROUP, &name(nth)).await?);
            }
            eprintln!("    2000 subscriptions began in {:?}", start.elapsed());
            let mut link = center.connection_status();
            let before = link.borrow().epoch();
            proxy.cut();
            timeout(REACTION_TIMEOUT, link.wait_for(|link| !link.is_connected()))
                .await
                .context("still up")??;
            writer.publish(DEFAULT_GROUP, &name(7), "meanwhile").await?;
            let start = Instant::now();
            proxy.restore();
            timeout(REACTION_TIMEOUT, link.wait_for(ConnectionStatus::is_connected))
                .await
                .context("not connected again")??;
            ensure!(
                center.connection_status().borrow().epoch() == before,
                "the session has ended"
            );
            let [changed, other] = subscriptions.get_disjoint_mut([7, 1999])?;
            wait_for_value(changed, |value| value.text.as_deref() == Some("meanwhile")).await?;
            eprintln!("    back after {:?}", start.elapsed());
            while !center.is_settled() {
                ensure!(start.elapsed() < REACTION_TIMEOUT, "not everything is watched again");
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            writer.publish(DEFAULT_GROUP, &name(1999), "later").await?;
            wait_for_value(other, |value| value.text.as_deref() == Some("later")).await?;
            Ok(())
        })
    });
}

/// Measures the time from the start of `publish` to the value at the subscriber.
#[tier(interop, upstream)]
fn each_of_many_changes_is_seen() {
    run_scenario("config-latency", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        run(async {
            let address = format!("zookeeper://{}", subject.address());
            let (writer, reader) = (connect_center(&address)?, connect_center(&address)?);
            let mut rule = reader.subscribe(DEFAULT_GROUP, "a.tag-router").await?;
            for change in 0..500 {
                let text = change.to_string();
                writer.publish(DEFAULT_GROUP, "a.tag-router", &text).await?;
                wait_for_value(&mut rule, |value| value.text.as_deref() == Some(&*text)).await?;
            }
            Ok(())
        })
    });
}

fn run_contract_suite<S: RestartableServer>(server: S) -> Result<()> {
    let server = ServerUnderTest(SharedServer::new(server));
    let mut failures = Vec::new();
    for scenario in SCENARIOS {
        // A runtime for each scenario isolates its clients.
        let outcome = run(async { Ok(scenario.run(&server).await) })?;
        eprintln!("    {}: {outcome}", scenario.name);
        if !matches!(outcome, ScenarioResult::Passed(_)) {
            failures.push(format!("{}: {outcome}", scenario.name));
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// The server under test for the contract suite.
struct ServerUnderTest<S>(SharedServer<S>);

/// A client behind a proxy.
struct ProxiedClient {
    backend: Arc<dyn ConfigBackend>,
    proxy: TcpProxy,
}

impl<S: RestartableServer> ConfigCenterUnderTest for ServerUnderTest<S> {
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn ConfigTestClient>, RegistryError> {
        let proxy = self.0.proxy().expect("a proxy");
        let (user, namespace) = match login {
            TestLogin::Anonymous => ("", "dubbo"),
            TestLogin::Owner => ("ann:secret@", "owned"),
            TestLogin::WrongCredentials => ("ann:guess@", "owned"),
        };
        let text = format!(
            "zookeeper://{user}{}?namespace={namespace}&session={}",
            proxy.address(),
            SESSION_TIMEOUT.as_millis()
        );
        let row = CONFIG_BACKENDS
            .iter()
            .find(|row| row.scheme == "zookeeper")
            .expect("the back-end is built in");
        let backend = (row.connect)(&ServiceUrl::parse(&text).expect("a URL"))?;
        Ok(Arc::new(ProxiedClient { backend, proxy }))
    }

    fn supports(&self, _: TestCapability) -> bool {
        true
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async { self.0.restart() })
    }
}

impl ConfigTestClient for ProxiedClient {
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
        Box::pin(async {
            shared_server::expire_session(&self.proxy).await;
            Ok(())
        })
    }
}

fn connect_center(text: &str) -> Result<ConfigCenter> {
    Ok(ConfigCenter::builder(&url(text)?).build()?)
}

async fn wait_for_value(
    subscription: &mut ConfigSubscription,
    holds: impl Fn(&ConfigValue) -> bool,
) -> Result<ConfigValue> {
    let wait = async {
        let mut value = subscription.current();
        while !holds(&value) {
            value = subscription.changed().await.context("the center was closed")?;
        }
        Ok(value)
    };
    let result = timeout(REACTION_TIMEOUT, wait).await;
    result.map_err(|_| anyhow::anyhow!("no notification; the current value is {:?}", subscription.current()))?
}

/// `TreeClient` blocks and has a runtime of its own, so it needs another thread.
fn on_other_thread<T: Send>(act: impl FnOnce() -> Result<T> + Send) -> Result<T> {
    thread::scope(|scope| scope.spawn(act).join()).map_err(|_| anyhow::anyhow!("the thread panicked"))?
}

/// Writes data that is not text.
async fn put_bytes(subject: &TestServer, path: &str, data: &[u8]) -> Result<()> {
    let client = zookeeper_client::Client::connect(&subject.address()).await?;
    client.set_data(path, data, None).await?;
    Ok(())
}

fn url(text: &str) -> Result<ServiceUrl> {
    Ok(ServiceUrl::parse(text)?)
}

fn run<T>(scenario: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .context("a runtime")?;
    runtime.block_on(scenario)
}
