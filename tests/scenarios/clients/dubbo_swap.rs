//! Replaces a running ZooKeeper: Orana imports its tree on another port, the original server is stopped, and
//! Orana takes over its port. No call fails, rules stay in force, and within a minute all applications are
//! registered.
//!
//! In the other scenarios, Orana starts with an empty tree. Dubbo Java creates each directory of the
//! registry only once and remembers that, so it may register below directories that the new server does not
//! have. dubbo-go creates them each time, so it must not run in the scenario of the Java applications.

use std::{
    process::Command,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::host::paths;
use orana_tests::interop::dubbo::{
    ConsumerProcess, DubboApplication, DubboRelease, ProviderProcess, SERVICE, instance_ports, wait_registered,
};
use orana_tests::servers::zookeeper_data::{ensure_same_tree, export_directory, import_directory, list_tree};
use orana_tests::{
    ServerProduct, ServerSetup, TestScenario, TestServer, TreeClient, run_scenario, scenario::eventually, tier,
};
use serde_json::Value;

/// Time in which all applications must have registered again.
const TIME_LIMIT: Duration = Duration::from_secs(60);

/// Longer than consumers delay a new list.
const NOTIFICATION_DELAY: Duration = Duration::from_secs(7);

/// Providers and consumers of Dubbo 3.3 and 2.7 with default settings.
struct JavaApplications<'s> {
    java33: DubboApplication<'s>,
    /// The first one is of Dubbo 3.3, and the only one in the region `near`.
    providers: [ProviderProcess; 2],
    consumer33: ConsumerProcess,
    consumer27: ConsumerProcess,
}

#[tier(interop)]
fn a_zookeeper_is_replaced_under_java_applications_with_default_settings() {
    run_scenario("dubbo-swap-java", 5, |scenario| {
        let mut original = scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper))?;
        let tree = TreeClient::new(original.address())?;
        let mut java = JavaApplications::start(scenario, &original, &tree)?;
        let ports = java.ports();
        let rule = format!("/dubbo/config/dubbo/{SERVICE}::.condition-router");
        tree.put(&rule, &near_rule())?;
        java.consumer27.wait_answered_by(&ports[..1])?;
        java.reset_totals()?;

        let successor = import_server(scenario, &original)?;
        let swapped = Instant::now();
        let successor = take_place(scenario, &mut original, successor)?;
        wait_all_registered(&tree, &ports, 2, swapped)?;
        wait_own_registrations(&successor, swapped)?;
        java.wait_for_instance(&tree, swapped)?;

        // The rule has come along, and the applications follow its changes.
        ensure!(
            tree.data(&rule)? == Some(near_rule().into_bytes()),
            "the rule is missing"
        );
        java.consumer27.take_totals()?;
        java.consumer27.wait_answered_by(&ports[..1])?;
        tree.delete(&rule)?;
        java.consumer27.wait_answered_by(&ports)?;
        java.finish_with_late_provider()
    });
}

#[tier(interop)]
fn a_zookeeper_is_replaced_by_an_empty_tree_under_java_applications() {
    run_scenario("dubbo-swap-java-empty", 5, |scenario| {
        let mut original = scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper))?;
        let tree = TreeClient::new(original.address())?;
        let mut java = JavaApplications::start(scenario, &original, &tree)?;
        java.reset_totals()?;

        let swapped = Instant::now();
        let _successor = replace_server(scenario, &mut original)?;
        wait_all_registered(&tree, &java.ports(), 2, swapped)?;
        java.wait_for_instance(&tree, swapped)?;
        java.finish_with_late_provider()
    });
}

/// The limit that the migration guide states for a server without imported data.
#[tier(interop)]
fn a_consumer_keeps_a_late_provider_only_until_the_empty_tree_has_a_provider_list() {
    run_scenario("dubbo-swap-late-provider", 4, |scenario| {
        let mut original = scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper))?;
        let tree = TreeClient::new(original.address())?;
        let provider_link = TcpProxy::new(original.port())?;
        let application = |registry: String| DubboApplication::new(scenario, DubboRelease::Java27, registry);
        let provider = application(provider_link.address().to_string())
            .start_provider("provider")?
            .ready()?;
        let consumers = application(original.address());
        let mut consumer = consumers.start_consumer("consumer")?.ready()?;
        consumer.take_totals()?;

        provider_link.cut();
        let _successor = replace_server(scenario, &mut original)?;
        wait_all_registered(&tree, &[], 1, Instant::now())?;
        thread::sleep(NOTIFICATION_DELAY);
        consumer.ensure_no_failures()?;

        // A consumer that starts now creates the directory of the providers, and Dubbo believes an empty one.
        let _newcomer = consumers.start_consumer("newcomer")?;
        consumer.wait_until("all calls fail", |calls| calls.ok == 0 && calls.failed > 0)?;
        ensure!(consumer.peer.log().text_from(0).contains("No provider available"));

        provider_link.restore();
        consumer.wait_answered_by(&[provider.port]).map(drop)
    });
}

#[tier(interop)]
fn java_applications_move_in_with_their_sessions_and_back_with_a_changed_rule() {
    run_scenario("dubbo-swap-data", 6, |scenario| {
        let mut original = scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper))?;
        let port = original.port();
        let tree = TreeClient::new(original.address())?;
        let mut java = JavaApplications::start(scenario, &original, &tree)?;
        let [first, second] = java.ports();
        let providers = format!("/dubbo/{SERVICE}/providers");
        let registrations = list_tree(port, &providers)?;
        java.reset_totals()?;

        original.terminate()?;
        let data = scenario.dir().join("imported");
        import_directory(&original.data(), &data, &[])?;
        let mut orana = scenario.start_server(ServerSetup::new(ServerProduct::Orana).data(&data).port(port))?;
        let rule = format!("/dubbo/config/dubbo/{SERVICE}::.condition-router");
        tree.put(&rule, &near_rule())?;
        java.consumer27.wait_answered_by(&[first])?;
        thread::sleep(NOTIFICATION_DELAY);
        ensure_same_tree(&list_tree(port, &providers)?, &registrations)?;
        // ZooKeeper will not know the password of this provider's session.
        let late = java.java33.clone().argument("name=shop-33").argument("region=near");
        let late = late.start_provider("late")?.ready()?;
        java.consumer27.wait_answered_by(&[first, late.port])?;
        let nodes = tree.children(&providers)?;
        let late_node = nodes.iter().find(|name| name.contains(&format!("%3A{}%2F", late.port)));
        let late_node = format!("{providers}/{}", late_node.context("the late provider has no node")?);
        let session_in_orana = tree.owner(&late_node)?;

        orana.terminate()?;
        let returned = scenario.dir().join("returned");
        export_directory(&data, &returned, &["--keep-containers"])?;
        let _successor =
            scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper).data(&returned).port(port))?;
        eventually(TIME_LIMIT, || {
            let session = tree.owner(&late_node)?;
            let is_new = session.is_some() && session != session_in_orana;
            ensure!(is_new, "the late provider has no new session");
            Ok(())
        })?;
        java.consumer27.wait_answered_by(&[first, late.port])?;
        tree.delete(&rule)?;
        java.consumer27.wait_answered_by(&[first, second, late.port])?;
        java.consumer33.wait_answered_by(&[first, late.port])?;
        java.consumer33.ensure_no_failures()?;
        java.consumer27.ensure_no_failures().map(drop)
    });
}

#[tier(releases)]
fn a_zookeeper_is_replaced_under_go_applications() {
    run_scenario("dubbo-swap-go", 1, |scenario| {
        let mut original = scenario.start_server(ServerSetup::new(ServerProduct::Zookeeper))?;
        let tree = TreeClient::new(original.address())?;
        let application = DubboApplication::new(scenario, DubboRelease::Go, original.address());
        let provider: ProviderProcess = application.start_provider("provider")?.ready()?;
        let mut consumer: ConsumerProcess = application.start_consumer("consumer")?.ready()?;
        consumer.take_totals()?;

        let swapped = Instant::now();
        let _successor = replace_server(scenario, &mut original)?;
        wait_all_registered(&tree, &[provider.port], 1, swapped)?;
        // New providers are not tested: dubbo-go 3.3.0 closes its own listener on every reconnect.
        thread::sleep(NOTIFICATION_DELAY);
        eprintln!("{}", consumer.ensure_no_failures()?);
        Ok(())
    });
}

impl<'s> JavaApplications<'s> {
    /// Returns when the consumers call the providers.
    fn start(scenario: &'s TestScenario, server: &TestServer, tree: &TreeClient) -> Result<JavaApplications<'s>> {
        // Dubbo 3 registers both ways by default. Dubbo 2.7 ignores the argument.
        let application = |release| DubboApplication::new(scenario, release, server.address()).argument("mode=all");
        let (java33, java27) = (application(DubboRelease::Java33), application(DubboRelease::Java27));
        let near = java33.clone().argument("region=near");
        let far = java27.clone().argument("region=far");
        let (first, second) = (near.start_provider("shop-33")?, far.start_provider("shop-27")?);
        let (first, second) = (first.ready()?, second.ready()?);
        let ports = [first.port, second.port];
        wait_registered(tree, &ports, TIME_LIMIT)?;
        let consumers = (
            java33.start_consumer("consumer-33")?,
            java27.start_consumer("consumer-27")?,
        );
        let (mut consumer33, mut consumer27) = (consumers.0.ready()?, consumers.1.ready()?);
        // Dubbo 3 prefers providers that are registered by application.
        consumer33.wait_answered_by(&ports[..1])?;
        consumer27.wait_answered_by(&ports)?;
        Ok(JavaApplications {
            java33,
            providers: [first, second],
            consumer33,
            consumer27,
        })
    }

    fn ports(&self) -> [u16; 2] {
        self.providers.each_ref().map(|provider| provider.port)
    }

    fn reset_totals(&mut self) -> Result<()> {
        self.consumer33.take_totals()?;
        self.consumer27.take_totals()?;
        Ok(())
    }

    /// Waits until the first provider is registered by application, too.
    fn wait_for_instance(&self, tree: &TreeClient, swapped: Instant) -> Result<()> {
        let ports = self.ports();
        eventually(TIME_LIMIT.saturating_sub(swapped.elapsed()), || {
            let instances = instance_ports(tree, "shop-33")?;
            ensure!(instances == ports[..1], "the instances are {instances:?}");
            Ok(())
        })
    }

    /// Checks that the consumers use a provider that starts now, and that no call has failed.
    fn finish_with_late_provider(&mut self) -> Result<()> {
        let [first, second] = self.ports();
        // It is another instance of the first application.
        let late = self.java33.clone().argument("name=shop-33");
        let late = late.start_provider("late")?.ready()?;
        self.consumer33.wait_answered_by(&[first, late.port])?;
        self.consumer27.wait_answered_by(&[first, second, late.port])?;
        for consumer in [&mut self.consumer33, &mut self.consumer27] {
            let calls = consumer.ensure_no_failures()?;
            eprintln!("{}: {calls}", consumer.peer.name());
        }
        Ok(())
    }
}

/// Keeps consumers to the first provider.
fn near_rule() -> String {
    format!(
        "configVersion: v3.0\nscope: service\nkey: {SERVICE}\nforce: true\nruntime: true\nenabled: true\nconditions:\n\
         - '=> region=near'\n"
    )
}

/// Starts Orana on another port and imports everything.
fn import_server(scenario: &TestScenario, original: &TestServer) -> Result<TestServer> {
    let data = scenario.dir().join("successor");
    let successor = scenario.start_server(ServerSetup::new(ServerProduct::Orana).data(&data))?;
    let mut import = Command::new(paths::orana_binary()?);
    import.args(["import", "--from", &format!("zookeeper://{}", original.address())]);
    import.args([
        "--zookeeper",
        &successor.address(),
        "--server",
        &successor.admin().to_string(),
    ]);
    let output = import.output()?;
    let (text, error) = (String::from_utf8(output.stdout)?, String::from_utf8(output.stderr)?);
    ensure!(output.status.success(), "{text}{error}");
    eprint!("{text}");
    Ok(successor)
}

/// Stops both servers, and starts Orana on the port of the original with what it has imported.
fn take_place(scenario: &TestScenario, original: &mut TestServer, mut successor: TestServer) -> Result<TestServer> {
    let data = successor.data();
    successor.terminate()?;
    original.terminate()?;
    let setup = ServerSetup::new(ServerProduct::Orana).data(&data);
    scenario.start_server(setup.port(original.port()))
}

/// Waits until each application has replaced the imported copies of its registrations.
fn wait_own_registrations(server: &TestServer, swapped: Instant) -> Result<()> {
    for category in ["providers", "consumers"] {
        let path = format!("/v1/instances/%2Fdubbo%2F{SERVICE}%2F{category}");
        eventually(TIME_LIMIT.saturating_sub(swapped.elapsed()), || {
            let list: Value = serde_json::from_str(&server.http_request("GET", &path, "")?)?;
            let mut instances = list["instances"].as_array().into_iter().flatten();
            let is_own = instances.all(|instance| instance["registered_through"] == "zookeeper");
            ensure!(is_own, "some {category} have not registered: {list}");
            Ok(())
        })?;
    }
    eprintln!(
        "all applications have registered themselves after {:.1?}",
        swapped.elapsed()
    );
    Ok(())
}

/// Stops the original server and starts Orana with an empty directory on its port.
fn replace_server(scenario: &TestScenario, original: &mut TestServer) -> Result<TestServer> {
    original.terminate()?;
    scenario.start_server(ServerSetup::new(ServerProduct::Orana).port(original.port()))
}

/// Waits until exactly these providers and this number of consumers are registered.
fn wait_all_registered(tree: &TreeClient, ports: &[u16], consumers: usize, swapped: Instant) -> Result<()> {
    let time_left = || TIME_LIMIT.saturating_sub(swapped.elapsed());
    wait_registered(tree, ports, time_left())?;
    eprintln!("all providers are registered after {:.1?}", swapped.elapsed());
    eventually(time_left(), || {
        let registered = tree.children(&format!("/dubbo/{SERVICE}/consumers"))?;
        ensure!(registered.len() == consumers, "the consumers are {registered:?}");
        Ok(())
    })?;
    eprintln!("all applications are registered after {:.1?}", swapped.elapsed());
    Ok(())
}
