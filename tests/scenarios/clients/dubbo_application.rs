//! Dubbo Java 3.3.6 with application-level registration (`register-mode` `instance` and `all`). The
//! registry is also the config center and the metadata center.

use std::{
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana::{Application, Reference};
use orana_tests::clients::cli_check;
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE, instance_ports, registered_ports};
use orana_tests::servers::nacos_server::NacosServer;
use orana_tests::{
    ServerProduct, ServerSetup, TestScenario, Tier, TreeClient, run_scenario, scenario::eventually,
    sdk::programs::BuiltBinary, tier,
};
use serde_json::Value;
use tokio::runtime::Runtime;

const SESSION: Duration = Duration::from_secs(6);

/// Tolerance for the expiry of a session: the server has a tick of two seconds, and the host may be
/// busy.
const EXPIRY_TOLERANCE: Duration = Duration::from_secs(5);

/// Limit until changes of an application are visible in the registry.
const VISIBLE_TIMEOUT: Duration = Duration::from_secs(30);

/// The application of both providers.
const SHOP: &str = "shop";

#[tier(quick, upstream)]
fn a_consumer_follows_the_instances_of_an_application() {
    run_scenario("dubbo33-instance", 3, |scenario| check_instances(scenario, "instance"));
}

#[tier(releases, upstream)]
fn a_consumer_follows_providers_that_register_both_ways() {
    run_scenario("dubbo33-all", 3, |scenario| check_instances(scenario, "all"));
}

/// With `metadata-type=remote` a provider exports no metadata service, so the consumer can only find the
/// services of an instance in the document that the provider has written to the registry.
#[tier(releases, upstream)]
fn a_consumer_reads_remote_metadata_from_the_registry() {
    run_scenario("dubbo33-remote-metadata", 2, |scenario| {
        let server = scenario.start_default_server()?;
        let tree = TreeClient::new(server.address())?;
        let application =
            DubboApplication::new(scenario, DubboRelease::Java33, server.address()).argument("mode=instance");
        let shop = application
            .clone()
            .argument(format!("name={SHOP}"))
            .argument("metadata=remote");
        let provider = shop.start_provider("provider")?.ready()?;
        eventually(VISIBLE_TIMEOUT, || check_remote_metadata(&tree, provider.port))?;

        let mut consumer = application.start_consumer("consumer")?.ready()?;
        let calls = consumer.count_for(Duration::from_secs(1))?;
        ensure!(
            calls.failed == 0 && calls.by.keys().eq([&provider.port]),
            "with remote metadata: {calls}"
        );
        Ok(())
    });
}

/// Both directions, with the services in the instances or in the registry. Each provider is called once,
/// whatever its registrations are.
#[tier(interop, upstream, releases)]
fn our_sdk_and_dubbo_find_each_other_through_their_instances() {
    run_scenario("dubbo33-instances-of-rust", 2, |scenario| {
        let is_long = Tier::current() == Tier::Releases;
        let cases = [
            ("instance", "remote", "dubbo"),
            ("all", "local", "dubbo"),
            ("instance", "local", "tri"),
            ("all", "remote", "tri"),
        ];
        for (number, product) in ["nacos", "zookeeper", "orana"].into_iter().enumerate() {
            // Tier 2 has one case for each product.
            for case in cases.iter().filter(|case| is_long || **case == cases[number]) {
                let server = match product {
                    "orana" => scenario.start_server(ServerSetup::new(ServerProduct::Orana))?,
                    _ => scenario.start_default_server()?,
                };
                let nacos = (product == "nacos").then(|| NacosServer::start(scenario)).transpose()?;
                let java = nacos
                    .as_ref()
                    .map_or(format!("zookeeper://{}", server.address()), |nacos| {
                        format!("nacos://{}", nacos.address())
                    });
                let rust = if product == "orana" {
                    format!("orana://{}", server.admin())
                } else {
                    java.clone()
                };
                Runtime::new()?
                    .block_on(find_each_other(scenario, &java, &rust, *case))
                    .with_context(|| format!("{product}: {case:?}"))?;
                if nacos.is_none() {
                    let definition =
                        TreeClient::new(server.address())?.data(&format!("/dubbo/metadata/{SERVICE}/provider/rust"))?;
                    let definition: serde_json::Value =
                        serde_json::from_slice(&definition.context("no service definition")?)?;
                    ensure!(definition["methods"][0]["parameterTypes"][1] == "int", "{definition}");
                }
            }
        }
        Ok(())
    });
}

/// Dubbo 2.7 uses only the interface and dubbo-go only instances. The default mode of the SDK serves both.
#[tier(releases, upstream)]
fn our_sdk_works_with_dubbo_2_by_interface_and_with_dubbo_go_by_instance() {
    run_scenario("instances-of-others", 2, |scenario| {
        let server = scenario.start_default_server()?;
        let tree = TreeClient::new(server.address())?;
        let program = BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into());
        let rust = DubboApplication::from_program(scenario, &program, format!("zookeeper://{}", server.address()));
        let ours = rust.start_provider("rust")?.ready()?;
        eventually(VISIBLE_TIMEOUT, || {
            let directories = tree.children(&format!("/dubbo/{SERVICE}"))?;
            ensure!(directories.len() == 4, "the directories are {directories:?}");
            Ok(())
        })?;

        let go = DubboApplication::new(scenario, DubboRelease::Go, server.address()).argument("mode=instance");
        go.start_consumer("go-consumer")?
            .ready()?
            .wait_answered_by(&[ours.port])?;
        let java = DubboApplication::new(scenario, DubboRelease::Java27, server.address());
        let (old, old_consumer) = (java.start_provider("old")?, java.start_consumer("old-consumer")?);
        let old = old.ready()?;
        old_consumer.ready()?.wait_answered_by(&[ours.port, old.port])?;
        let mut consumer = rust.start_consumer("consumer")?.ready()?;
        let theirs = go.start_provider("go")?.ready()?;
        consumer.wait_answered_by(&[ours.port, old.port, theirs.port])?;
        ensure!(!registered_ports(&tree)?.contains(&theirs.port));
        Ok(())
    });
}

/// A rolling restart of Rust providers that are registered as a whole, under 500 calls a second without
/// retries.
#[tier(releases, upstream)]
fn no_call_fails_while_instances_restart_one_after_the_other() {
    run_scenario("rust-instances-restart", 0, |scenario| {
        let server = scenario.start_default_server()?;
        let rust = BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into());
        let registry = format!("zookeeper://{}?register-mode=instance", server.address());
        let rust = DubboApplication::from_program(scenario, &rust, registry);
        let mut providers = Vec::new();
        for name in ["first", "second", "third"] {
            providers.push(rust.start_provider(name)?.ready()?);
        }
        let ports: Vec<_> = providers.iter().map(|provider| provider.port).collect();
        let mut consumer = rust.clone().argument("rate=500").start_consumer("consumer")?.ready()?;
        consumer.wait_answered_by(&ports)?;
        consumer.take_totals()?;
        for provider in &mut providers {
            let status = provider.peer.process().terminate(VISIBLE_TIMEOUT)?;
            ensure!(status.success(), "the provider ended with {status}");
            let name = format!("{}-again", provider.peer.name());
            *provider = rust.start_provider_at(&name, provider.port)?.ready()?;
            consumer.wait_answered_by(&ports)?;
        }
        let calls = consumer.ensure_no_failures()?;
        eprintln!("    {calls}");
        Ok(())
    });
}

async fn find_each_other(
    scenario: &TestScenario,
    java_registry: &str,
    registry: &str,
    (mode, metadata, protocol): (&str, &str, &str),
) -> Result<()> {
    let java = DubboApplication::new(scenario, DubboRelease::Java33, java_registry)
        .argument(format!("mode={mode}"))
        .argument(format!("protocol={protocol}"));
    let port = scenario.reserve_port()?;
    let shop = java
        .clone()
        .argument(format!("name={SHOP}"))
        .argument(format!("metadata={metadata}"));
    let rust = Application::new("rust")
        .registry(&format!("{registry}?register-mode={mode}&file-cache=false"))?
        .parameter("metadata-type", metadata);

    let theirs = shop.start_provider(&format!("provider-{port}"))?.ready()?;
    let reference = rust.consumer().refer_to(SERVICE).check_wait(VISIBLE_TIMEOUT).await?;
    wait_for_providers(&reference, &[theirs.port]).await?;
    let reply = reference
        .call("greet", &["java.lang.String", "int"], &["Rust".into(), 0.into()])
        .await?;
    ensure!(reply.as_text().is_some(), "the reply is {reply:?}");

    let mut consumer = java.start_consumer(&format!("consumer-{port}"))?.ready()?;
    let provider = rust.provider().listen(format!("{protocol}://127.0.0.1:{port}"));
    let provider = provider.export(GreeterService::new(PortGreeter(port))).start().await?;
    wait_for_providers(&reference, &[theirs.port, port]).await?;
    consumer.wait_answered_by(&[theirs.port, port])?;
    let registrations: &[&str] = match mode {
        "all" => &["application", "interface"],
        _ => &["application"],
    };
    let providers = [(SHOP, theirs.port), ("rust", port)];
    cli_check::check_registrations(registry, SERVICE, &providers, registrations, scenario.dir())?;

    provider.stop().await;
    wait_for_providers(&reference, &[theirs.port]).await?;
    consumer.wait_answered_by(&[theirs.port])?;
    rust.close().await;
    Ok(())
}

/// Waits until a reference has exactly these providers, each once.
async fn wait_for_providers(reference: &Reference, ports: &[u16]) -> Result<()> {
    let mut wanted: Vec<_> = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
    wanted.sort_unstable();
    let start = Instant::now();
    loop {
        let mut actual = reference.addresses();
        actual.sort_unstable();
        if actual == wanted {
            return Ok(());
        }
        ensure!(
            start.elapsed() < VISIBLE_TIMEOUT,
            "the providers are {actual:?} instead of {wanted:?}"
        );
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// The service of the Java applications.
#[orana::service(interface = "org.orana.interop.Greeter")]
trait Greeter {
    async fn greet(&self, name: String, delay: i32) -> orana::Result<String>;
}

/// Answers like the provider of the Java application, with its port.
struct PortGreeter(u16);

impl Greeter for PortGreeter {
    async fn greet(&self, name: String, _: i32) -> orana::Result<String> {
        Ok(format!("{} {name}", self.0))
    }
}

/// The instance refers to a metadata document by its revision, and the document has the service with its
/// method.
fn check_remote_metadata(tree: &TreeClient, port: u16) -> Result<()> {
    let instance = tree
        .data(&format!("/services/{SHOP}/127.0.0.1:{port}"))?
        .context("no instance")?;
    let instance: Value = serde_json::from_slice(&instance)?;
    let metadata = &instance["payload"]["metadata"];
    ensure!(
        metadata["dubbo.metadata.storage-type"] == "remote",
        "the instance has no remote metadata: {instance}"
    );
    let revision = metadata["dubbo.metadata.revision"].as_str().context("no revision")?;
    let document = tree
        .data(&format!("/dubbo/metadata/{SHOP}/{revision}"))?
        .with_context(|| format!("no metadata document for revision {revision}"))?;
    let document: Value = serde_json::from_slice(&document)?;
    let service = &document["services"][format!("{SERVICE}:dubbo")];
    ensure!(
        service["name"] == SERVICE && service["params"]["methods"] == "greet",
        "the document does not describe the service: {document}"
    );
    Ok(())
}

/// Calls succeed, a second instance is used, and a killed instance disappears when its session has
/// expired, but not before.
fn check_instances(scenario: &TestScenario, mode: &str) -> Result<()> {
    let server = scenario.start_default_server()?;
    let tree = TreeClient::new(server.address())?;
    // The discovery client uses the given timeout, even if another client has connected first.
    let application = DubboApplication::new(scenario, DubboRelease::Java33, server.address())
        .argument(format!("mode={mode}"))
        .argument(format!("session={}", SESSION.as_millis()));
    let shop = application.clone().argument(format!("name={SHOP}"));

    let first = shop.start_provider("first")?;
    let consumer = application.start_consumer("consumer")?;
    let first = first.ready()?;
    let mut consumer = consumer.ready()?;
    let calls = consumer.count_for(Duration::from_secs(1))?;
    ensure!(
        calls.failed == 0 && calls.by.keys().eq([&first.port]),
        "with one instance: {calls}"
    );
    check_metadata(&tree)?;

    let mut second = shop.start_provider("second")?.ready()?;
    eventually(VISIBLE_TIMEOUT, || expect_instances(&tree, &[first.port, second.port]))?;
    eventually(VISIBLE_TIMEOUT, || {
        let interfaces = registered_ports(&tree)?;
        ensure!(
            interfaces.len() == if mode == "all" { 2 } else { 0 },
            "providers of the interface: {interfaces:?}"
        );
        Ok(())
    })?;
    consumer.wait_answered_by(&[first.port, second.port])?;

    second.peer.process().kill()?;
    thread::sleep(SESSION / 3);
    expect_instances(&tree, &[first.port, second.port]).context("before the session of the killed instance expired")?;
    eventually(SESSION + EXPIRY_TOLERANCE, || expect_instances(&tree, &[first.port]))?;
    consumer.wait_answered_by(&[first.port])?;
    Ok(())
}

fn expect_instances(tree: &TreeClient, ports: &[u16]) -> Result<()> {
    let mut wanted = ports.to_vec();
    wanted.sort_unstable();
    let actual = instance_ports(tree, SHOP)?;
    ensure!(actual == wanted, "the instances are {actual:?} instead of {wanted:?}");
    Ok(())
}

/// The metadata center has the mapping from the service to the application, and the definition of the
/// methods.
fn check_metadata(tree: &TreeClient) -> Result<()> {
    eventually(VISIBLE_TIMEOUT, || {
        let mapping = tree.data(&format!("/dubbo/mapping/{SERVICE}"))?.context("no mapping")?;
        ensure!(
            mapping == SHOP.as_bytes(),
            "the mapping is `{}`",
            String::from_utf8_lossy(&mapping)
        );
        Ok(())
    })?;
    let definition = format!("/dubbo/metadata/{SERVICE}/provider/{SHOP}");
    let definition = eventually(VISIBLE_TIMEOUT, || tree.data(&definition)?.context("no definition"))?;
    ensure!(
        String::from_utf8_lossy(&definition).contains("greet"),
        "the definition does not name the method"
    );
    Ok(())
}
