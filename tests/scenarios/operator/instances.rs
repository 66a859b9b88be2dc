//! Drains, changes and statistics of instances that have equal names and addresses in two namespaces. The forms are
//! sent as a browser without JavaScript sends them, and the lists of clients show their effect.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::protocol_clients::{ProtocolClients, eureka_instance};
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(20);
const DEV_SHOP: &str = "shop@DEFAULT_GROUP@dev";

/// A server whose namespaces `public` and `dev` have the service `shop` at the ports 1 and 2 of one host.
struct TwinShops {
    data: PathBuf,
    clients: ProtocolClients,
    api: AdminClient,
    monitor: u16,
}

fn with_shops(name: &str, test: impl FnOnce(&TwinShops) -> Result<()>) {
    run_scenario(name, 0, |scenario| {
        let monitor = scenario.reserve_port()?;
        let address = format!("127.0.0.1:{monitor}");
        let mut cluster = ProtocolCluster::start(scenario, 1, &[("drain-apply-other", "1ms"), ("monitor", &address)])?;
        let shops = TwinShops {
            clients: ProtocolClients::new(cluster.ports[0])?,
            api: AdminClient::new(cluster.ports[0].http),
            data: cluster.members.server(0).data(),
            monitor,
        };
        shops.api.expect(201, "POST /v1/namespaces", json!({"id": "dev"}))?;
        for namespace in ["public", "dev"] {
            shops.register(namespace, "shop", "1")?;
            shops.register(namespace, "shop", "2")?;
        }
        test(&shops)
    });
}

impl TwinShops {
    /// The instance stays healthy for an hour without beats.
    fn register(&self, namespace: &str, service: &str, port: &str) -> Result<()> {
        let metadata = json!({"zone": "east", "preserved.heart.beat.timeout": "3600000", "preserved.ip.delete.timeout": "3600000"});
        let metadata = metadata.to_string();
        let fields = [
            ("namespaceId", namespace),
            ("serviceName", service),
            ("ip", "127.0.0.1"),
            ("port", port),
            ("metadata", &metadata),
        ];
        self.clients.nacos("POST ns/instance", &fields).map(drop)
    }

    /// What a Nacos client gets, sorted by port.
    fn hosts(&self, namespace: &str, service: &str) -> Result<Vec<Value>> {
        let list = self.clients.nacos(
            "GET ns/instance/list",
            &[("namespaceId", namespace), ("serviceName", service)],
        )?;
        let mut hosts = list["hosts"].as_array().context("a list of hosts")?.clone();
        hosts.sort_by_key(|host| host["port"].as_u64());
        Ok(hosts)
    }

    fn ensure_ports(&self, public: &[u64], dev: &[u64]) -> Result<()> {
        for (namespace, expected) in [("public", public), ("dev", dev)] {
            let hosts = self.hosts(namespace, "shop")?;
            let ports: Vec<u64> = hosts.iter().filter_map(|host| host["port"].as_u64()).collect();
            ensure!(ports == expected, "{namespace} lists {ports:?}");
        }
        Ok(())
    }

    /// Checks the status and the texts of the answer. A change that was made has the status 303.
    fn send(&self, status: u16, line: &str, form: &str, texts: &[&str]) -> Result<()> {
        let browser = self
            .api
            .with("Origin: http://localhost")
            .with("Content-Type: application/x-www-form-urlencoded");
        let page = browser.expect(status, line, form)?;
        let html = page.as_str().context("a page")?;
        ensure!(
            !html.contains('⟦') && !html.contains("{$"),
            "{line} lacks a translation: {html}"
        );
        for text in texts {
            ensure!(html.contains(text), "{line} does not show `{text}`: {html}");
        }
        Ok(())
    }

    fn shows(&self, path: &str, texts: &[&str]) -> Result<()> {
        self.send(200, &format!("GET {path}"), "", texts)
    }

    fn confirm(&self, path: &str, form: &str) -> Result<()> {
        self.send(303, &format!("POST {path}"), &format!("do=confirm&{form}"), &[])
    }
}

#[tier(basic)]
fn a_drain_in_one_namespace_leaves_the_others_alone() {
    with_shops("instances-drains", |shops| {
        let api = &shops.api;
        let review = "/addresses/drain?address=127.0.0.1:1&namespace=dev";
        shops.shows(review, &["Only in dev", "It is still serving in"])?;
        shops.confirm(review, "reason=upgrade")?;
        shops.ensure_ports(&[1, 2], &[2])?;
        let drain = json!({"id": "127.0.0.1:1@dev", "namespace": "dev", "serves_elsewhere": ["public"], "safe": true});
        ensure_fields(&api.get("drains/127.0.0.1:1?wait=20s")?, drain)?;
        shops.shows(
            &format!("/instances/{DEV_SHOP}/127.0.0.1:1"),
            &["Drained here, but still in use", "upgrade"],
        )?;
        shops.shows("/instances/shop/127.0.0.1:1", &["Serving"])?;
        for (list, namespace, has_drain) in [
            ("drains", "dev", true),
            ("drains", "public", false),
            ("audit", "dev", true),
            ("audit", "public", false),
            ("instance-events", "dev", true),
            ("instance-events", "public", false),
        ] {
            let response = api.get(&format!("{list}?namespace={namespace}"))?.to_string();
            let mentions_drain = response.contains("127.0.0.1:1@dev") || response.contains("\"drained\"");
            ensure!(mentions_drain == has_drain, "{list} of {namespace}: {response}");
        }

        // Each namespace has its own last instance, and its own drains to end.
        api.expect(
            409,
            "POST /v1/drains",
            json!({"address": "127.0.0.1:2", "namespace": "dev"}),
        )?;
        api.expect(404, "DELETE /v1/drains/127.0.0.1:1?namespace=public", "")?;
        shops.confirm("/addresses/drain?address=127.0.0.1:2", "")?;
        shops.ensure_ports(&[1], &[2])?;
        ensure_fields(
            &api.get("instances/shop")?,
            json!({"instances": [{"address": "127.0.0.1:1"}]}),
        )?;
        shops.confirm("/addresses/undrain?address=127.0.0.1", "")?;
        shops.ensure_ports(&[1, 2], &[2])?;

        // A drain in all namespaces neither replaces nor ends that of one.
        shops.confirm("/addresses/drain?address=127.0.0.1:1", "scope=all")?;
        shops.ensure_ports(&[2], &[2])?;
        shops.confirm("/addresses/undrain?drain=127.0.0.1:1", "")?;
        shops.ensure_ports(&[1, 2], &[2])?;
        api.command("drain 127.0.0.1:1@dev --end")?;
        shops.ensure_ports(&[1, 2], &[1, 2])?;

        api.expect(
            201,
            "POST /v1/drains",
            json!({"address": "127.0.0.1:1", "namespace": "dev", "for": "1s"}),
        )?;
        eventually(TIMEOUT, || shops.ensure_ports(&[1, 2], &[1, 2]))
    });
}

#[tier(basic)]
fn several_addresses_are_evaluated_together() {
    with_shops("instances-bulk-drain", |shops| {
        let review = "/addresses/drain?address=127.0.0.1:1&address=127.0.0.1:2";
        shops.shows(review, &["Drain 2 addresses", "Consumers would have no provider"])?;
        shops.send(409, &format!("POST {review}"), "do=confirm", &["Confirm the warning"])?;
        shops.ensure_ports(&[1, 2], &[1, 2])?;
        shops.confirm(review, "force=true")?;
        shops.ensure_ports(&[], &[1, 2])?;
        shops.confirm(&review.replace("drain", "undrain"), "")?;
        shops.ensure_ports(&[1, 2], &[1, 2])?;
        shops.send(
            404,
            "POST /addresses/drain?address=127.0.0.9",
            "do=confirm",
            &["Drain in advance"],
        )
    });
}

#[tier(basic)]
fn an_operator_of_one_namespace_changes_only_its_instances() {
    with_shops("instances-permissions", |shops| {
        let database = json!({"address": "127.0.0.1:3", "check": {"type": "none"}});
        shops.api.expect(201, "POST /v1/services/shop/instances", &database)?;
        let admin = shops.api.set_up(&shops.data)?;
        let login = |account: Value| {
            anyhow::Ok(admin.with_bearer(&admin.expect(201, "POST /v1/service-accounts", account)?["token"]))
        };
        let limited = login(json!({"name": "dev", "role": "operator", "scopes": ["namespace:dev"]}))?;
        let viewer = login(json!({"name": "viewer", "role": "viewer"}))?;
        for rejected in [&limited, &viewer] {
            rejected.expect(
                403,
                "POST /v1/drains",
                json!({"address": "127.0.0.1:1", "namespace": "public"}),
            )?;
            rejected.expect(
                403,
                "POST /v1/services/shop/instances",
                json!({"address": "127.0.0.1:4"}),
            )?;
            rejected.expect(
                403,
                "DELETE /v1/services/shop/instances/127.0.0.1:3?namespace=public",
                "",
            )?;
        }
        let preview = limited.get("drain-preview?addresses=127.0.0.1:1")?;
        ensure!(!preview.to_string().contains("public"), "{preview}");
        let drain = limited.expect(
            201,
            "POST /v1/drains",
            json!({"address": "127.0.0.1:1", "namespace": "dev"}),
        )?;
        ensure_fields(&drain, json!({"serves_elsewhere": []}))?;
        shops.ensure_ports(&[1, 2, 3], &[2])?;

        let path = "services/shop/instances/127.0.0.1:3";
        admin.expect(
            200,
            &format!("PUT /v1/{path}"),
            json!({"metadata": {"password": "hunter2"}}),
        )?;
        ensure!(admin.get(path)?.to_string().contains("hunter2"));
        ensure!(!viewer.get(path)?.to_string().contains("hunter2"));
        Ok(())
    });
}

#[tier(basic)]
fn clients_get_the_weight_and_the_metadata_of_the_form() {
    with_shops("instances-edit", |shops| {
        let page = format!("/instances/{DEV_SHOP}/127.0.0.1:1");
        let edit = format!("{page}/edit");
        let first = |namespace: &str| {
            shops
                .hosts(namespace, "shop")?
                .into_iter()
                .next()
                .context("an instance")
        };
        let form = "weight=3&key=zone&value=west&key=owner&value=ada&key=&value=";
        shops.send(
            200,
            &format!("POST {edit}"),
            &format!("do=preview&{form}"),
            &["50 %", "<b>75 %</b>", "<b>west</b>"],
        )?;
        ensure_fields(&first("dev")?, json!({"weight": 1.0}))?;
        shops.confirm(&edit, form)?;
        ensure_fields(
            &first("dev")?,
            json!({"weight": 3.0, "metadata": {"zone": "west", "owner": "ada"}}),
        )?;
        ensure_fields(
            &first("public")?,
            json!({"weight": 1.0, "metadata": {"zone": "east", "owner": null}}),
        )?;
        shops.shows(
            &page,
            &[
                "Enabled, healthy",
                "Set to 3, registered with 1",
                "was east",
                "Last heartbeat",
            ],
        )?;

        shops.send(
            422,
            &format!("POST {edit}"),
            "do=confirm&weight=-1",
            &["from 0 to 10000"],
        )?;
        shops.confirm(&edit, "weight=1&key=zone&value=east&removed=owner")?;
        ensure_fields(
            &first("dev")?,
            json!({"weight": 1.0, "metadata": {"zone": "east", "owner": null}}),
        )?;

        shops.confirm(&format!("{page}/disable"), "")?;
        shops.ensure_ports(&[1, 2], &[2])?;
        shops.shows(&page, &["Disabled, healthy", "disabled it at"])?;
        shops.send(
            409,
            &format!("POST /instances/{DEV_SHOP}/127.0.0.1:2/disable"),
            "do=confirm",
            &["I accept"],
        )?;
        shops.confirm(&format!("{page}/enable"), "")?;
        shops.ensure_ports(&[1, 2], &[1, 2])?;

        shops.clients.register_in_eureka(&eureka_instance("report", 7))?;
        shops
            .clients
            .eureka("PUT apps/REPORT/eureka-7/status?value=OUT_OF_SERVICE", "")?;
        shops.shows("/instances/report/127.0.0.1:7", &["OUT_OF_SERVICE", "Eureka"])
    });
}

#[tier(basic)]
fn a_persistent_instance_is_added_checked_and_removed() {
    with_shops("instances-persistent", |shops| {
        let form = "service=ledger&address=127.0.0.1:1&weight=2.5&cluster=EAST&check=none&key=role&value=primary";
        shops.confirm("/instances/new?namespace=dev", form)?;
        let expected = json!([{"weight": 2.5, "clusterName": "EAST", "ephemeral": false, "healthy": true, "metadata": {"role": "primary"}}]);
        ensure_fields(&Value::Array(shops.hosts("dev", "ledger")?), expected)?;
        ensure!(shops.hosts("public", "ledger")?.is_empty());
        shops.send(
            409,
            "POST /instances/new?namespace=dev",
            &format!("do=confirm&{form}"),
            &["already"],
        )?;

        // Nothing listens at this port.
        let page = "/instances/ledger@DEFAULT_GROUP@dev/127.0.0.1:1";
        shops.confirm(&format!("{page}/check"), "check=tcp")?;
        eventually(TIMEOUT, || {
            shops.shows(
                page,
                &["Enabled, unhealthy", "is failing its health check", "Since <time"],
            )
        })?;

        shops.confirm(&format!("{page}/delete"), "reason=moved")?;
        ensure!(shops.hosts("dev", "ledger")?.is_empty());
        let entry = json!({"entries": [{"action": "remove instance", "reason": "moved"}]});
        ensure_fields(&shops.api.get("audit?namespace=dev")?, entry)?;
        eventually(TIMEOUT, || shops.shows(page, &["Not registered", "Deregistered"]))?;
        shops
            .api
            .expect(409, "DELETE /v1/services/shop/instances/127.0.0.1:1", "")
            .map(drop)
    });
}

#[tier(basic)]
fn the_calls_of_equal_services_stay_in_their_namespaces() {
    with_shops("instances-monitor", |shops| {
        shops.register("public", "providers:a.Stock::", "11")?;
        shops.register("dev", "providers:a.Stock::", "12")?;
        for (origin, method, rest) in [
            (
                "127.0.0.1:11",
                "find",
                "application=stock&consumer=127.0.0.1&success=100",
            ),
            ("127.0.0.1:12", "find", "application=stock&consumer=127.0.0.1&success=7"),
            (
                "127.0.0.1:12",
                "reserve",
                "application=stock&consumer=127.0.0.1&success=10&failure=30",
            ),
            ("127.0.0.1", "find", "application=cart&provider=127.0.0.1:12&success=7"),
        ] {
            let report = format!("count://{origin}/a.Stock/{method}?interface=a.Stock&method={method}&{rest}");
            DubboRegistryClient::report_calls(shops.monitor, &report)?;
        }
        for (query, calls) in [
            ("namespace=public", 100),
            ("namespace=dev", 47),
            ("service=a.Stock::@DEFAULT_GROUP@dev", 47),
            ("by=service", 147),
        ] {
            let top = shops.api.get(&format!("monitor/top?{query}"))?;
            ensure_fields(&top, json!({"total": 1, "rows": [{"calls": calls}]}))?;
        }
        shops.shows(
            "/monitor?namespace=dev",
            &[
                "47 calls",
                "The 2 busiest methods",
                "Stock.reserve",
                "By caller",
                "cart",
            ],
        )?;
        ensure_fields(
            &shops.api.get("monitor/top?namespace=public&side=consumer")?,
            json!({"total": 0}),
        )?;
        shops.shows("/monitor?service=a.Other::", &["dubbo.monitor.protocol=registry"])?;

        // The lists and the overview read the reports once the monitor has registered itself.
        eventually(TIMEOUT, || {
            let service = shops.api.get("services/a.Stock::?namespace=dev")?;
            ensure!(service["errors"] == 30, "{service}");
            Ok(())
        })?;
        for (namespace, has_jump) in [("dev", true), ("public", false)] {
            let overview = shops.api.get(&format!("overview?namespace={namespace}"))?.to_string();
            ensure!(overview.contains("reserve") == has_jump, "{overview}");
        }
        Ok(())
    });
}
