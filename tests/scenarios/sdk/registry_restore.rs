//! What a running program has registered is in the registry, whoever deletes it, unless a drain hides it.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_core::ServiceUrl;
use orana_discovery::discovery::{InstanceRegistration, PlainServices, ServiceInstance, application_registry};
use orana_discovery::{Registration, Registry};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests;
use orana_tests::host::process::LogFile;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{TestScenario, TreeClient, run_scenario, tier};
use orana_wire::zookeeper::request::SetAclRequest;
use orana_wire::zookeeper::{Acl, ClientRequest, acl};
use serde_json::json;
use tokio::runtime::Runtime;
use tracing::{Dispatch, Level, dispatcher};

/// Less than the session timeout of the clients, which must not be what restores a record.
const TIMEOUT: Duration = Duration::from_secs(30);
const INTERFACE: &str = "shop.Cart";
const PROVIDERS: &str = "/dubbo/shop.Cart/providers";
const MAPPING: &str = "/dubbo/mapping/shop.Cart";
const REMOVAL_WARNING: &str = "another client has removed a registration of this application";

/// A program with its registrations and its log.
struct RunningProgram {
    registrations: Vec<(Registration, Registry)>,
    instances: Vec<InstanceRegistration>,
    log: LogFile,
    runtime: Runtime,
}

impl RunningProgram {
    fn start(scenario: &TestScenario, name: &str) -> Result<RunningProgram> {
        let log = LogFile::new(scenario.dir().join(format!("{name}.log")));
        let lines = tracing_subscriber::fmt().with_ansi(false).with_max_level(Level::INFO);
        let dispatch = Dispatch::new(lines.with_writer(Arc::new(log.open()?)).finish());
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            // The guard would undo this, and it is meant to last as long as the thread.
            .on_thread_start(move || std::mem::forget(dispatcher::set_default(&dispatch)))
            .enable_all()
            .build()?;
        Ok(RunningProgram {
            registrations: Vec::new(),
            instances: Vec::new(),
            log,
            runtime,
        })
    }

    /// Registers the URLs in one session.
    fn register(&mut self, registry: &ServiceUrl, urls: &[&ServiceUrl]) -> Result<()> {
        let _entered = self.runtime.enter();
        let registry = Registry::builder(registry).build()?;
        for url in urls {
            let registration = self.runtime.block_on(registry.register(url))?;
            self.registrations.push((registration, registry.clone()));
        }
        Ok(())
    }

    /// Registers the application `cart`, with its document in the registry.
    fn register_application(&mut self, registry: &ServiceUrl, url: &ServiceUrl) -> Result<()> {
        let registry = application_registry(registry).context("a product with applications")?;
        self.register(&registry.edit().set("metadata-type", "remote").build(), &[url])
    }

    /// Registers a plain instance of `web`.
    fn register_instance(&mut self, registry: &ServiceUrl, host: &str) -> Result<()> {
        let instance = ServiceInstance::new("web", host, 8080);
        let services = PlainServices::default();
        let registered = services.register(std::slice::from_ref(registry), &instance);
        self.instances.push(self.runtime.block_on(registered)?);
        Ok(())
    }

    /// Registers all kinds of records for 10.0.0.1 in ZooKeeper. Returns their paths.
    fn register_everything(&mut self, address: &str, tree: &TreeClient) -> Result<Vec<String>> {
        let registry = registry_url("zookeeper", address, "")?;
        let url = provider("10.0.0.1")?;
        self.register(&registry, &[&url])?;
        self.register_application(&registry, &url)?;
        self.register_instance(&registry, "10.0.0.1")?;
        let revisions = tree.children("/dubbo/metadata/cart")?;
        Ok(vec![
            node_of(&url),
            "/services/cart/10.0.0.1:20880".to_owned(),
            "/services/web/10.0.0.1:8080".to_owned(),
            format!("/dubbo/metadata/cart/{}", revisions.first().context("no document")?),
            // Restoring the mapping also rewrites the document a moment later, which could hide a deletion.
            MAPPING.to_owned(),
        ])
    }

    fn count_lines(&self, text: &str) -> usize {
        self.log.text_from(0).matches(text).count()
    }
}

fn registry_url(scheme: &str, address: &str, parameters: &str) -> Result<ServiceUrl> {
    let text = format!("{scheme}://{address}?file-cache=false&timeout=30000{parameters}");
    Ok(ServiceUrl::parse(&text)?)
}

fn provider(host: &str) -> Result<ServiceUrl> {
    let text = format!("dubbo://{host}:20880/{INTERFACE}?application=cart&interface={INTERFACE}&side=provider");
    Ok(ServiceUrl::parse(&text)?)
}

fn node_of(url: &ServiceUrl) -> String {
    format!("{PROVIDERS}/{}", url.to_node_name())
}

fn wait_for_node(tree: &TreeClient, path: &str) -> Result<i64> {
    eventually(TIMEOUT, || tree.owner(path)?.with_context(|| format!("no node {path}")))
}

fn wait_for_mapping(tree: &TreeClient, names: &str) -> Result<()> {
    eventually(TIMEOUT, || {
        let data = tree.data(MAPPING)?.unwrap_or_default();
        ensure!(data == names.as_bytes(), "{}", String::from_utf8_lossy(&data));
        Ok(())
    })
}

#[tier(basic, upstream)]
fn each_node_that_is_deleted_by_hand_returns_with_a_log_line() {
    run_scenario("restore-deleted", 0, |scenario| {
        let server = scenario.start_default_server()?;
        let tree = TreeClient::new(server.address())?;
        let mut program = RunningProgram::start(scenario, "program")?;
        for path in program.register_everything(&server.address(), &tree)? {
            tree.delete(&path)?;
            wait_for_node(&tree, &path)?;
        }
        tree.put(MAPPING, "other")?;
        wait_for_mapping(&tree, "other,cart")?;
        for (text, count) in [
            (REMOVAL_WARNING, 2),
            ("has lost the instance", 1),
            ("has lost the mapping of `shop.Cart`", 2),
            ("has lost the metadata document", 1),
        ] {
            ensure!(program.count_lines(text) == count, "{text}: {}", program.log.tail(30));
        }
        Ok(())
    });
}

#[tier(basic)]
fn the_log_says_why_an_instance_cannot_return() {
    run_scenario("restore-rejected", 0, |scenario| {
        let server = scenario.start_default_server()?;
        let tree = TreeClient::new(server.address())?;
        let mut program = RunningProgram::start(scenario, "program")?;
        program.register_everything(&server.address(), &tree)?;
        let permit = |permissions: i32| -> Result<()> {
            let request = ClientRequest::SetAcl(SetAclRequest {
                path: Some("/services/cart".into()),
                acl: Some(vec![Acl::new(permissions, "world", "anyone")]),
                version: -1,
            });
            RawClient::connect(server.port(), 20_000)?.call(&request)?;
            Ok(())
        };
        let instance = "/services/cart/10.0.0.1:20880";

        permit(acl::ALL & !acl::CREATE)?;
        tree.delete(instance)?;
        eventually(TIMEOUT, || {
            ensure!(program.count_lines("not authorized") > 0, "{}", program.log.tail(30));
            Ok(())
        })?;
        permit(acl::ALL)?;
        wait_for_node(&tree, instance)?;
        Ok(())
    });
}

/// The server rejects a session that has seen a later transaction than its own last one.
#[tier(basic, upstream)]
fn everything_returns_when_the_server_restarts_without_its_data() {
    run_scenario("restore-empty", 0, |scenario| {
        let mut server = scenario.start_default_server()?;
        let tree = TreeClient::new(server.address())?;
        // The checks below open sessions, which are transactions. They must not let the new server catch up.
        let mut writer = RawClient::connect(server.port(), 20_000)?;
        for _ in 0..200 {
            writer.call(&requests::set_data("/", b""))?;
        }
        let mut program = RunningProgram::start(scenario, "program")?;
        let paths = program.register_everything(&server.address(), &tree)?;

        server.terminate()?;
        fs::remove_dir_all(server.data())?;
        server.restart()?;
        eventually(TIMEOUT, || {
            ensure!(program.count_lines("epoch=2") >= 2, "{}", program.log.tail(30));
            Ok(())
        })?;
        for path in &paths {
            wait_for_node(&tree, path)?;
        }
        Ok(())
    });
}

#[tier(basic, upstream)]
fn two_programs_with_one_url_do_not_take_the_node_from_each_other() {
    run_scenario("restore-twins", 0, |scenario| {
        let server = scenario.start_default_server()?;
        let tree = TreeClient::new(server.address())?;
        let registry = registry_url("zookeeper", &server.address(), "")?;
        let shared = provider("10.0.0.1")?;
        let marker = provider("10.0.0.2")?;
        let mut first = RunningProgram::start(scenario, "first")?;
        first.register(&registry, &[&shared, &marker])?;
        let mut second = RunningProgram::start(scenario, "second")?;
        second.register(&registry, &[&shared])?;

        // When the marker is back, the first program has also seen the replacement of the shared node.
        tree.delete(&node_of(&marker))?;
        let first_session = wait_for_node(&tree, &node_of(&marker))?;
        ensure!(wait_for_node(&tree, &node_of(&shared))? != first_session);
        ensure!(first.count_lines(REMOVAL_WARNING) == 1, "{}", first.log.tail(30));

        let (registration, _) = second.registrations.pop().context("a registration")?;
        second.runtime.block_on(registration.unregister())?;
        ensure!(wait_for_node(&tree, &node_of(&shared))? == first_session);
        Ok(())
    });
}

#[tier(basic, upstream)]
fn a_persistent_url_that_an_operator_deletes_stays_away() {
    run_scenario("restore-persistent", 0, |scenario| {
        let server = scenario.start_default_server()?;
        let tree = TreeClient::new(server.address())?;
        let persistent = provider("10.0.0.1")?.edit().set("dynamic", "false").build();
        let marker = provider("10.0.0.2")?;
        let mut program = RunningProgram::start(scenario, "program")?;
        let registry = registry_url("zookeeper", &server.address(), "")?;
        program.register(&registry, &[&persistent, &marker])?;
        tree.delete(&node_of(&persistent))?;
        tree.delete(&node_of(&marker))?;
        wait_for_node(&tree, &node_of(&marker))?;
        ensure!(program.count_lines(REMOVAL_WARNING) == 1, "{}", program.log.tail(30));
        ensure!(tree.owner(&node_of(&persistent))?.is_none());
        Ok(())
    });
}

#[tier(basic)]
fn a_drained_provider_stays_drained_and_a_disabled_one_keeps_its_rule() {
    run_scenario("restore-drained", 0, |scenario| {
        let server = scenario.start_default_server()?;
        let tree = TreeClient::new(server.address())?;
        let operator = AdminClient::new(server.admin().port());
        let mut program = RunningProgram::start(scenario, "program")?;
        let paths = program.register_everything(&server.address(), &tree)?;
        let marker = provider("10.0.0.2")?;
        program.register(&registry_url("zookeeper", &server.address(), "")?, &[&marker])?;
        let rule = format!("override://10.0.0.2:20880/{INTERFACE}?category=configurators&disabled=true&dynamic=false");
        let rule = format!(
            "/dubbo/{INTERFACE}/configurators/{}",
            ServiceUrl::parse(&rule)?.to_node_name()
        );
        tree.put(&rule, "")?;
        let listed = || -> Result<usize> {
            let lists = [PROVIDERS, "/services/cart", "/services/web"].map(|directory| tree.children(directory));
            let names = lists.into_iter().collect::<Result<Vec<_>>>()?.concat();
            Ok(names.iter().filter(|name| name.contains("10.0.0.1")).count())
        };

        // Watchers see the drain as a deletion.
        operator.expect(201, "POST /v1/drains", json!({"address": "10.0.0.1", "force": true}))?;
        tree.delete(&node_of(&marker))?;
        wait_for_node(&tree, &node_of(&marker))?;
        ensure!(program.count_lines(" again in ") == 1, "{}", program.log.tail(30));
        ensure!(listed()? == 0);
        ensure!(tree.owner(&rule)?.is_some(), "the rule has gone");

        for path in &paths[..3] {
            tree.delete(path)?;
            wait_for_node(&tree, path)?;
        }
        ensure!(listed()? == 0, "a restored node has escaped its drain");
        operator.expect(200, "DELETE /v1/drains/10.0.0.1", "")?;
        ensure!(listed()? == 3);
        Ok(())
    });
}

#[tier(basic)]
fn records_of_the_http_api_return_after_their_removal_and_stay_drained() {
    run_scenario("restore-http", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let tree = TreeClient::new(cluster.members.server(0).address())?;
        let operator = AdminClient::new(cluster.ports[0].http);
        let registry = registry_url("orana", &cluster.addresses(|ports| ports.http), "&session=6000")?;
        let removed = provider("10.0.0.1")?;
        let drained = provider("10.0.0.2")?;
        let mut program = RunningProgram::start(scenario, "program")?;
        program.register(&registry, &[&removed, &drained])?;
        program.register_application(&registry, &removed)?;
        operator.expect(201, "POST /v1/drains", json!({"address": "10.0.0.2", "force": true}))?;

        // The lease goes on, because it has another instance.
        let directory = PROVIDERS.replace('/', "%2F");
        let id = removed.to_node_name().replace('%', "%25");
        operator.expect(204, &format!("DELETE /v1/instances/{directory}/{id}?force=true"), "")?;
        wait_for_node(&tree, &node_of(&removed))?;
        ensure!(tree.children(PROVIDERS)? == [removed.to_node_name()]);
        ensure!(program.count_lines(REMOVAL_WARNING) == 1, "{}", program.log.tail(30));

        operator.expect(
            204,
            "DELETE /v1/instances/%2Fservices%2Fcart/10.0.0.1:20880?force=true",
            "",
        )?;
        wait_for_node(&tree, "/services/cart/10.0.0.1:20880")?;
        tree.delete(MAPPING)?;
        wait_for_mapping(&tree, "cart")
    });
}

#[tier(basic)]
fn a_plain_instance_outlasts_its_removal_with_each_protocol() {
    run_scenario("restore-plain", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let mut program = RunningProgram::start(scenario, "program")?;
        let nacos = "/nacos/v1/ns/instance?serviceName=web&ip=10.0.0.2&port=8080";
        let api = "/v1/instances/web/10.0.0.1:8080?force=true";
        let eureka = "/eureka/apps/WEB/10.0.0.3:web:8080";
        for (scheme, port, host, removal, expected) in [
            ("orana", ports.http, "10.0.0.1", api, 204),
            // The next two requests do not own the program's lease.
            ("orana", ports.http, "10.0.0.4", "/v1/instances/web/10.0.0.4:8080", 404),
            ("nacos", ports.nacos, "10.0.0.2", nacos, 409),
            ("eureka", ports.eureka, "10.0.0.3", eureka, 200),
        ] {
            let parameters = "&session=6000&lease-renewal-interval=1000";
            program.register_instance(&registry_url(scheme, &format!("127.0.0.1:{port}"), parameters)?, host)?;
            let (status, body) = AdminClient::new(port).request(&format!("DELETE {removal}"), "")?;
            ensure!(status == expected, "{scheme}: {status} {body}");
            eventually(TIMEOUT, || {
                let instances = ports.http_list("web")?;
                let address = format!("{host}:8080");
                ensure!(instances.iter().any(|one| one["address"] == address), "{scheme}");
                Ok(())
            })?;
        }
        Ok(())
    });
}
