//! The API shows what clients get: whole versions of configurations, the effect of rules, one count on all pages,
//! the subscribers of all protocols, and no dead services.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields, keep_alive, register_all, registration_path};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::{http, requests};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TestScenario, run_scenario, tier};
use serde_json::{Value, json};

const STOCK: &str = "org.example.Stock";
const SERVICE: &str = "services/org.example.Stock::";
const TIMEOUT: Duration = Duration::from_secs(20);

/// One member with a client of its API and one of its Nacos port.
struct Registry {
    cluster: ProtocolCluster,
    ports: ProtocolPorts,
    api: AdminClient,
    nacos: AdminClient,
}

impl Registry {
    fn start(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<Registry> {
        let cluster = ProtocolCluster::start(scenario, 1, settings)?;
        let ports = cluster.ports[0];
        Ok(Registry {
            cluster,
            ports,
            api: AdminClient::new(ports.http),
            nacos: AdminClient::new(ports.nacos).with(http::FORM.trim()),
        })
    }

    fn wait_for(&self, path: &str, expected: Value) -> Result<()> {
        eventually(TIMEOUT, || ensure_fields(&self.api.get(path)?, expected.clone()))
    }

    fn register_nodes(&self, nodes: &[String]) -> Result<()> {
        let mut owner = RawClient::connect(self.ports.zookeeper, 20_000)?;
        register_all(&mut owner, nodes)?;
        keep_alive(owner);
        Ok(())
    }

    /// Registers an instance of `shop`, which lives for 15 s without beats. `fields` has the address.
    fn register_in_nacos(&self, fields: &str) -> Result<()> {
        let request = format!("POST /nacos/v1/ns/instance?serviceName=shop&{fields}");
        self.nacos.expect(200, &request, "").map(drop)
    }
}

fn provider(number: u8, parameters: &str) -> String {
    registration_path(
        STOCK,
        &format!("10.0.0.{number}:20880"),
        &format!("application=stock&release=3.3.6{parameters}"),
    )
}

fn consumer(number: u8, parameters: &str) -> String {
    registration_path(
        STOCK,
        &format!("10.0.1.{number}"),
        &format!("application=web&release=3.3.6{parameters}"),
    )
}

#[tier(basic)]
fn an_undo_restores_the_whole_version_of_any_size() {
    run_scenario("truth-undo", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        let api = &registry.api;
        let undo = |change: Value| api.expect(200, &format!("POST /v1/changes/{}/undo", change["revision"]), "");
        for namespace in ["public", "dev"] {
            let path = format!("configs/{namespace}/DEFAULT_GROUP/shop");
            let form = format!(
                "tenant={namespace}&group=DEFAULT_GROUP&dataId=shop&content=a:+1&type=yaml&config_tags=x,y&desc=d"
            );
            registry.nacos.expect(200, "POST /nacos/v1/cs/configs", form)?;
            let first = json!({"content": "a: 1", "format": "yaml", "tags": ["x", "y"], "description": "d"});
            undo(api.expect(200, &format!("DELETE /v1/{path}"), "")?)?;
            ensure_fields(&api.get(&path)?, first.clone())?;

            let editor = api.with("If-Match: *");
            let large = "x".repeat(1_500_000);
            editor.expect(200, &format!("PUT /v1/{path}?format=text&tags="), &large)?;
            ensure_fields(
                &api.get(&path)?,
                json!({"format": "text", "tags": [], "description": "d"}),
            )?;
            undo(editor.expect(200, &format!("PUT /v1/{path}?description=small"), "b")?)?;
            ensure_fields(&api.get(&path)?, json!({"bytes": large.len(), "description": "d"}))?;
            ensure_fields(&api.get(&format!("{path}/versions/1"))?, first)?;
            let changes = json!({"entries": [{"action": "undo", "namespaces": [namespace]}]});
            ensure_fields(
                &api.get(&format!("audit?configs=true&namespace={namespace}&size=1"))?,
                changes,
            )?;
        }
        let creator = api.with("If-None-Match: *");
        creator.expect(201, "PUT /v1/configs/dev/G/largest", "x".repeat(10 << 20))?;
        let rejection = creator.expect(413, "PUT /v1/configs/dev/G/larger", "x".repeat((10 << 20) + 1))?;
        ensure_fields(&rejection, json!({"code": "payload_too_large"}))
    });
}

#[tier(basic)]
fn nacos_and_the_api_share_one_config_and_one_history() {
    run_scenario("truth-history", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        registry
            .nacos
            .expect(200, "POST /nacos/v1/cs/configs", "group=G&dataId=a___b&content=one")?;
        let config = registry.api.get("configs/public/G/a___b")?;
        ensure_fields(
            &config,
            json!({"data_id": "a___b", "content": "one", "protocol": "nacos"}),
        )?;
        registry
            .api
            .with("If-Match: *")
            .expect(200, "PUT /v1/configs/public/G/a___b", "two")?;
        let history = "GET /nacos/v1/cs/history?search=accurate&group=G&dataId=a___b";
        ensure_fields(&registry.nacos.expect(200, history, "")?, json!({"totalCount": 2}))?;
        ensure_fields(
            &registry.api.get("configs/public/G/a___b/versions")?,
            json!({"total": 2}),
        )
    });
}

#[tier(basic)]
fn the_state_of_a_service_includes_its_rules() {
    run_scenario("truth-rules", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        let api = &registry.api;
        let providers = (1..=3).map(|number| provider(number, ""));
        registry.register_nodes(&Vec::from_iter(
            providers.chain((1..=9).map(|number| consumer(number, ""))),
        ))?;
        registry.wait_for(SERVICE, json!({"state": "ok", "serving": 3, "consumers": 9}))?;

        let route = json!({"template": "route", "service": STOCK, "then": "region=nowhere", "force": true});
        let change = api.expect(201, "POST /v1/changes", route)?;
        let blocked = api.get(SERVICE)?;
        ensure_fields(
            &blocked,
            json!({"state": "blocked", "blocked_by": {"count": 9, "consumers": ["web@10.0.1.1"]}}),
        )?;
        ensure!(
            blocked["blocked_by"]["rule"].to_string().contains("condition-router"),
            "{blocked}"
        );
        ensure_fields(&api.get("services?state=failing")?, json!({"total": 1}))?;
        let problems = json!([{"kind": "blocked", "consumers": 9}]);
        ensure_fields(
            &api.get("overview")?,
            json!({"failing_services": 1, "problems": problems}),
        )?;
        api.expect(200, &format!("POST /v1/changes/{}/undo", change["revision"]), "")?;
        ensure_fields(&api.get(SERVICE)?, json!({"state": "ok", "blocked_by": null}))?;

        api.expect(
            201,
            "POST /v1/changes",
            json!({"template": "disable", "service": STOCK, "address": "10.0.0.3"}),
        )?;
        let degraded = json!({"state": "degraded", "providers": 3, "serving": 2});
        ensure_fields(&api.get("services")?["services"][0], degraded)?;
        let disabled = json!([{"address": "10.0.0.3:20880", "state": "disabled", "serving": false}]);
        ensure_fields(
            &api.get(&format!("{SERVICE}/instances"))?["instances"],
            disabled.clone(),
        )?;
        ensure_fields(&api.get("addresses/10.0.0.3")?["registrations"], disabled.clone())?;
        ensure_fields(&api.get("applications/stock?q=10.0.0.3")?["instances"], disabled)
    });
}

#[tier(basic)]
fn all_pages_count_alike() {
    run_scenario("truth-counts", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        let api = &registry.api;
        let misfiled = format!("override://0.0.0.0/{STOCK}?category=configurators&timeout=1");
        let mut nodes = vec![
            provider(1, ""),
            provider(2, "&enabled=false"),
            format!("/dubbo/{STOCK}/providers/dubbo%3A%2F%2F10.0.0.3%3A1%2F%9d%b"),
            format!("/dubbo/{STOCK}/providers/{}", percent::encode(&misfiled)),
        ];
        nodes.extend((0..10).map(|number| consumer(1, &format!("&pid=7&reference={number}"))));
        registry.register_nodes(&nodes)?;
        for namespace in ["public", "dev", "test", "stage"] {
            for port in [1, 2] {
                registry.register_in_nacos(&format!("namespaceId={namespace}&ip=10.0.2.1&port={port}&weight=2.5"))?;
            }
        }

        let counts = json!({"state": "degraded", "providers": 2, "serving": 1, "consumers": 1});
        registry.wait_for(SERVICE, counts.clone())?;
        ensure_fields(&api.get("services?q=stock")?["services"][0], counts)?;
        ensure_fields(&api.get(&format!("{SERVICE}/consumers"))?, json!({"total": 1}))?;
        let instances = json!({"total": 2, "instances": [{"state": "disabled"}, {"state": "up"}]});
        ensure_fields(&api.get(&format!("{SERVICE}/instances"))?, instances)?;
        let ignored = api.get(SERVICE)?["ignored"].take();
        ensure!(
            ignored.as_array().map(Vec::len) == Some(2) && ignored.to_string().contains("it is a rule"),
            "{ignored}"
        );

        let total = |rows: &Value| -> u64 {
            let rows = rows.as_array().into_iter().flatten();
            rows.filter_map(|row| row["instances"].as_u64()).sum()
        };
        ensure_fields(
            &api.get("overview")?,
            json!({"services": 5, "applications": 6, "instances": 11}),
        )?;
        ensure!(total(&api.get("applications")?["applications"]) == 11);
        ensure!(total(&api.get("namespaces")?["namespaces"]) == 11);
        ensure_fields(&api.get("applications/shop")?, json!({"total": 8}))?;
        ensure_fields(&api.get("applications/shop?namespace=dev")?, json!({"total": 2}))?;
        let named =
            json!({"id": "shop@DEFAULT_GROUP@dev", "namespace": "dev", "group": "DEFAULT_GROUP", "name": "shop"});
        ensure_fields(
            &api.get("services?namespace=dev")?,
            json!({"total": 1, "services": [named]}),
        )?;
        ensure_fields(
            &api.get("instance-events?namespace=dev")?,
            json!({"total": 2, "entries": [{"namespace": "dev"}]}),
        )?;
        let weighted = json!({"instances": [{"weight": 2.5, "registrations": [{"protocol": "nacos"}]}]});
        ensure_fields(&api.get("services/shop/instances?namespace=dev")?, weighted)
    });
}

#[tier(basic)]
fn an_operator_switches_an_instance_off_and_changes_its_weight() {
    run_scenario("truth-switch", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        let api = &registry.api;
        for port in [1, 2] {
            registry.register_in_nacos(&format!("ip=10.0.2.1&port={port}"))?;
        }
        let change = |fields: Value| api.expect(200, "PUT /v1/services/shop/instances/10.0.2.1:1", fields);
        let off = change(json!({"enabled": false, "reason": "test"}))?;
        ensure_fields(
            &off,
            json!({"state": "disabled", "serving": false, "disabled_by": "127.0.0.1"}),
        )?;
        ensure!(registry.ports.nacos_list("shop")?.len() == 1);
        let entry = json!({"action": "disable instance", "reason": "test", "namespaces": ["public"]});
        ensure_fields(&api.get("audit")?["entries"][0], entry)?;

        ensure_fields(
            &change(json!({"enabled": true, "weight": 2.5}))?,
            json!({"state": "up", "weight": 2.5}),
        )?;
        ensure!(
            registry
                .ports
                .nacos_list("shop")?
                .iter()
                .any(|instance| instance["weight"] == 2.5)
        );
        api.expect(
            422,
            "PUT /v1/services/shop/instances/10.0.2.1:1",
            json!({"check": {"type": "tcp"}}),
        )?;

        let closed = format!("127.0.0.1:{}", scenario.reserve_port()?);
        api.expect(
            201,
            "POST /v1/instances",
            json!({"service": "db", "address": closed, "persistent": true}),
        )?;
        api.expect(
            200,
            &format!("PUT /v1/services/db/instances/{closed}"),
            json!({"check": {"type": "tcp"}}),
        )?;
        registry.wait_for("services/db/instances", json!({"instances": [{"state": "unhealthy"}]}))
    });
}

#[tier(basic)]
fn subscribers_and_listeners_of_all_protocols_count() {
    run_scenario("truth-subscribers", 0, |scenario| {
        let registry = Registry::start(scenario, &[("drain-apply-other", "1ms")])?;
        let api = &registry.api;
        for namespace in ["public", "dev"] {
            for port in [1, 2] {
                registry.register_in_nacos(&format!(
                    "namespaceId={namespace}&ip=10.0.{}.1&port={port}",
                    namespace.len()
                ))?;
            }
        }
        let poller = registry
            .nacos
            .with("User-Agent: Nacos-Java-Client:v1.4.6")
            .with("Client-AppName: web");
        poller.expect(
            200,
            "GET /nacos/v1/ns/instance/list?serviceName=shop&app=web&udpPort=0",
            "",
        )?;
        AdminClient::new(registry.ports.eureka).expect(200, "GET /eureka/apps", "")?;
        ensure_fields(
            &api.get("services/shop")?,
            json!({"consumers": 2, "called_by": ["web"]}),
        )?;
        let of_nacos =
            json!({"registered_through": "nacos", "application": "web", "client_version": "Nacos-Java-Client:v1.4.6"});
        let consumers = json!({"total": 2, "consumers": [of_nacos, {"registered_through": "eureka"}]});
        ensure_fields(&api.get("services/shop/consumers")?, consumers)?;

        // The Eureka client does not see this namespace.
        ensure_fields(&api.get("services/shop?namespace=dev")?, json!({"consumers": 0}))?;
        let drain = api.expect(201, "POST /v1/drains", json!({"address": "10.0.3.1:1", "wait": "20s"}))?;
        ensure_fields(
            &drain,
            json!({"safe": true, "namespaces": ["dev"], "consumers": {"total": 0}}),
        )?;

        registry
            .nacos
            .expect(200, "POST /nacos/v1/cs/configs", "group=G&dataId=shop&content=a")?;
        let md5_of_a = "0cc175b9c0f1b6a831c399e269772661";
        let listener = poller.with("Long-Pulling-Timeout: 30000");
        std::thread::scope(|scope| {
            let form = format!("Listening-Configs=shop%02G%02{md5_of_a}%01");
            scope.spawn(|| listener.request("POST /nacos/v1/cs/configs/listener", form));
            let listeners = json!({"listeners": [{"protocol": "nacos", "application": "web", "current": true}]});
            registry.wait_for("configs/public/G/shop", listeners)?;
            api.expect(200, "DELETE /v1/configs/public/G/shop", "").map(drop)
        })
    });
}

#[tier(basic)]
fn an_empty_service_can_be_removed() {
    run_scenario("truth-removal", 0, |scenario| {
        let registry = Registry::start(scenario, &[("empty-service-timeout", "off")])?;
        let api = &registry.api;
        registry.register_in_nacos("ip=10.0.2.1&port=1")?;
        ensure_fields(
            &api.expect(409, "DELETE /v1/services/shop", "")?,
            json!({"code": "service_in_use"}),
        )?;
        registry.nacos.expect(
            200,
            "DELETE /nacos/v1/ns/instance?serviceName=shop&ip=10.0.2.1&port=1",
            "",
        )?;
        ensure_fields(&api.get("services/shop")?, json!({"state": "unused"}))?;
        api.expect(200, "DELETE /v1/services/shop", "")?;
        ensure_fields(&api.get("services")?, json!({"total": 0}))?;
        ensure_fields(
            &api.get("audit")?["entries"][0],
            json!({"action": "remove service", "subject": "shop"}),
        )
    });
}

#[tier(basic)]
fn dead_services_leave_the_list() {
    run_scenario("truth-dead", 0, |scenario| {
        let registry = Registry::start(scenario, &[("empty-service-timeout", "1s")])?;
        let api = &registry.api;
        for number in 0..=20 {
            let instance = json!({"service": format!("job-{number}"), "id": "a", "address": "10.0.2.1:1", "ttl": "1h"});
            api.expect(201, "POST /v1/instances", instance)?;
        }
        for number in 1..=20 {
            api.expect(204, &format!("DELETE /v1/instances/job-{number}/a"), "")?;
        }
        registry.wait_for("services", json!({"total": 1, "services": [{"id": "job-0"}]}))
    });
}

#[tier(basic)]
fn an_empty_service_stays_until_every_member_reports_its_subscribers() {
    run_scenario("truth-dead-unreachable", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[("empty-service-timeout", "5s")])?;
        let api = AdminClient::new(cluster.ports[0].http);
        let instance = json!({"service": "job", "id": "a", "address": "127.0.2.1:1", "ttl": "1h"});
        api.expect(201, "POST /v1/instances", instance)?;
        cluster.members.terminate(2)?;
        api.expect(204, "DELETE /v1/instances/job/a", "")?;
        std::thread::sleep(Duration::from_secs(15));
        api.expect(200, "GET /v1/services/job", "")?;

        let restarted = Instant::now();
        cluster.members.restart(&[2])?;
        eventually(TIMEOUT, || api.expect(404, "GET /v1/services/job", ""))?;
        ensure!(
            restarted.elapsed() >= Duration::from_secs(5),
            "the timeout did not start over when the member returned"
        );
        Ok(())
    });
}

#[tier(basic)]
fn operators_see_the_weight_that_dubbo_consumers_use() {
    run_scenario("truth-weight", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        registry.register_nodes(&[provider(1, "&weight=200")])?;
        let instance = format!("PUT /v1/{SERVICE}/instances/10.0.0.1:20880");
        let rejection = registry.api.expect(409, &instance, json!({"weight": 7}))?;
        ensure!(rejection.to_string().contains("orana rule set weight"));

        // Nacos resets a weight that the request does not name.
        let update = format!("PUT /nacos/v1/ns/instance?serviceName=providers:{STOCK}::&ip=10.0.0.1&port=20880");
        registry.nacos.expect(200, &update, "")?;
        registry.wait_for(
            &format!("{SERVICE}/instances"),
            json!({"instances": [{"weight": 200.0}]}),
        )
    });
}

#[tier(basic)]
fn a_change_and_the_events_keep_to_their_namespace() {
    run_scenario("truth-namespace", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        let api = &registry.api;
        registry.register_in_nacos("ip=127.0.0.2&port=80&namespaceId=dev")?;
        let disable = json!({"enabled": false});
        let rejection = api.expect(404, "PUT /v1/services/shop/instances/127.0.0.2:80", &disable)?;
        ensure!(rejection.to_string().contains("specify the namespace `dev`"));
        api.expect(404, "DELETE /v1/services/shop", "")?;
        api.expect(
            200,
            "PUT /v1/services/shop@DEFAULT_GROUP@dev/instances/127.0.0.2:80",
            &disable,
        )?;

        registry.register_in_nacos("ip=127.0.0.3&port=80")?;
        let events = api.get("instance-events?subject=shop@DEFAULT_GROUP@dev")?.to_string();
        ensure!(
            events.contains("127.0.0.2") && !events.contains("127.0.0.3"),
            "{events}"
        );
        Ok(())
    });
}

#[tier(basic)]
fn operators_see_and_can_end_a_canary_release_that_has_no_config() {
    run_scenario("truth-canary", 0, |scenario| {
        let Registry { api, nacos, .. } = &Registry::start(scenario, &[])?;
        let config = "/nacos/v1/cs/configs?group=G&dataId=cart";
        nacos.expect(200, &format!("POST {config}&content=all"), "")?;
        api.start_canary(422, "configs/public/G/cart", "nonsense", "some")?;
        nacos.expect(200, &format!("DELETE {config}"), "")?;
        nacos.expect(200, &format!("POST {config}&content=some&betaIps=127.0.0.1"), "")?;

        ensure_fields(&api.get("configs")?, json!({"configs": [{"data_id": "cart"}]}))?;
        ensure_fields(
            &api.get("configs/public/G/cart")?,
            json!({"content": "", "canary_content": "some"}),
        )?;
        api.expect(200, "DELETE /v1/configs/public/G/cart", "")?;
        nacos.expect(404, &format!("GET {config}"), "").map(drop)
    });
}

#[tier(basic)]
fn an_undo_never_writes_substitutes_for_bytes() {
    run_scenario("truth-binary", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        registry
            .nacos
            .expect(200, "POST /nacos/v1/cs/configs?group=G&dataId=gbk&content=a", "")?;
        let mut session = RawClient::connect(registry.ports.zookeeper, 20_000)?;
        for data in [&b"\xd6\xd0"[..], b"text"] {
            ensure!(session.call(&requests::set_data("/dubbo/config/G/gbk", data))?.is_ok());
        }
        let change = &registry.api.get("audit?configs=true")?["entries"][0]["revision"];
        registry
            .api
            .expect(200, &format!("POST /v1/changes/{change}/undo"), "")?;
        ensure_fields(
            &registry.api.get("configs/public/G/gbk")?,
            json!({"content": {"base64": "1tA="}}),
        )
    });
}

#[tier(basic)]
fn nacos_pollers_of_one_host_count_apart_and_only_for_their_version() {
    run_scenario("truth-pollers", 0, |scenario| {
        let registry = Registry::start(scenario, &[])?;
        registry.register_nodes(&[provider(1, "&version=1"), provider(2, "&version=2")])?;
        for (version, port) in [(1, 1), (1, 2), (2, 3)] {
            let query = format!("serviceName=providers:{STOCK}:{version}:&udpPort={port}&app=web{port}");
            registry
                .nacos
                .expect(200, &format!("GET /nacos/v1/ns/instance/list?{query}"), "")?;
        }
        let first = json!({"total": 2, "consumers": [{"application": "web1"}, {"application": "web2"}]});
        registry.wait_for(&format!("services/{STOCK}:1:/consumers"), first)?;
        let second = json!({"total": 1, "consumers": [{"application": "web3"}]});
        registry.wait_for(&format!("services/{STOCK}:2:/consumers"), second)
    });
}

#[tier(basic)]
fn an_account_of_one_namespace_learns_no_names_of_another() {
    run_scenario("truth-names", 0, |scenario| {
        let mut registry = Registry::start(scenario, &[])?;
        registry.register_in_nacos("ip=127.0.0.2&port=80&namespaceId=secret")?;
        let nacos = &registry.nacos;
        nacos.expect(
            200,
            "POST /nacos/v1/console/namespaces?customNamespaceId=secret&namespaceName=n",
            "",
        )?;
        nacos.expect(
            200,
            "POST /nacos/v1/cs/configs?tenant=secret&group=G&dataId=k&content=a",
            "",
        )?;
        let change = registry.api.get("audit?configs=true")?["entries"][0]["revision"].clone();
        let admin = registry.api.set_up(&registry.cluster.members.server(0).data())?;
        let account = json!({"name": "dev", "role": "operator", "scopes": ["namespace:dev"]});
        let limited = registry
            .api
            .with_bearer(&admin.expect(201, "POST /v1/service-accounts", account)?["token"]);

        for (status, line, body) in [
            (200, "GET /nacos/v1/console/namespaces".to_owned(), ""),
            (403, "POST /v1/drains".to_owned(), r#"{"address":"127.0.0.2:80"}"#),
            (403, "GET /v1/services/shop".to_owned(), ""),
            (403, format!("GET /v1/changes/{change}"), ""),
            (403, format!("POST /v1/changes/{change}/undo"), ""),
            (200, "GET /v1/audit".to_owned(), ""),
        ] {
            let response = limited.expect(status, &line, body)?;
            ensure!(!response.to_string().contains("secret"), "{line}: {response}");
        }
        Ok(())
    });
}
