//! A data directory of an earlier release opens with the data of every protocol adapter.
//!
//! `tests/golden/make-directory.py` has written the same data twice: under the name `old` into a snapshot, and
//! under the name `new` into the log after it.

use std::fs::{self, File};

use anyhow::{Context, Result, ensure};
use flate2::read::GzDecoder;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::{http, requests};
use orana_tests::host::paths;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TreeClient, run_scenario, tier};
use serde_json::{Value, json};

/// Must stay readable for ever.
const ARCHIVE: &str = "tests/golden/directory-c540cde0.tar.gz";

/// One of the two copies of the data, on the running server.
struct GoldenData {
    name: &'static str,
    /// The first three numbers of its addresses.
    network: &'static str,
    ports: ProtocolPorts,
    api: AdminClient,
    tree: TreeClient,
}

#[tier(basic)]
fn a_directory_of_c540cde0_opens_with_everything_in_it() {
    run_scenario("upgrade", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let server = cluster.members.server(0);
        server.terminate()?;
        let archive = File::open(paths::repository().join(ARCHIVE))?;
        tar::Archive::new(GzDecoder::new(archive)).unpack(scenario.dir())?;
        fs::remove_dir_all(server.data())?;
        fs::rename(scenario.dir().join("data"), server.data())?;
        server.restart()?;
        let ports = cluster.ports[0];
        let api = log_in(ports.http, "root")?;
        for (name, network) in [("old", "10.0.1"), ("new", "10.0.2")] {
            let data = GoldenData {
                name,
                network,
                ports,
                api: api.clone(),
                tree: TreeClient::new(format!("127.0.0.1:{}", ports.zookeeper))?,
            };
            data.check_all().with_context(|| format!("the data `{name}`"))?;
        }
        let problems = api.get("overview")?["problems"].to_string();
        ensure!(!problems.contains("undecodable"), "{problems}");
        Ok(())
    });
}

fn log_in(port: u16, user: &str) -> Result<AdminClient> {
    let anonymous = AdminClient::new(port);
    let session = anonymous.expect(200, "POST /v1/session", json!({"name": user, "password": PASSWORD}))?;
    Ok(anonymous.with_bearer(&session["session_token"]))
}

/// Fails unless the rows have these fields, in the order of their field `key`.
fn ensure_rows(mut rows: Vec<Value>, key: &str, expected: Value) -> Result<()> {
    rows.sort_by_key(|row| row[key].to_string());
    ensure!(
        Some(rows.len()) == expected.as_array().map(Vec::len),
        "expected {expected}: {rows:?}"
    );
    ensure_fields(&rows.into(), expected)
}

impl GoldenData {
    fn check_all(&self) -> Result<()> {
        self.check_tree()?;
        self.check_nacos_services()?;
        self.check_eureka()?;
        self.check_instances_and_drain()?;
        self.check_configs()?;
        self.check_history()?;
        self.check_accounts()
    }

    fn host(&self, number: u8) -> String {
        format!("{}.{number}", self.network)
    }

    /// Reads a path below `/nacos/v1/`. An answer that is no JSON is a string.
    fn nacos(&self, target: &str) -> Result<Value> {
        let (status, body) = http::request(self.ports.nacos, "GET", &format!("/nacos/v1/{target}"), "", "")?;
        ensure!(status == 200, "{target}: {status} {body}");
        Ok(serde_json::from_str(&body).unwrap_or(body.into()))
    }

    fn check_tree(&self) -> Result<()> {
        let name = self.name;
        let directory = format!("/dubbo/org.example.{name}.Stock/providers");
        let mut are_ephemeral = Vec::new();
        for provider in self.tree.children(&directory)? {
            let owner = self.tree.owner(&format!("{directory}/{provider}"))?;
            are_ephemeral.push(owner.is_some_and(|session| session != 0));
        }
        are_ephemeral.sort_unstable();
        ensure!(are_ephemeral == [false, true], "{are_ephemeral:?}");
        let expected =
            json!({"providers": 2, "consumers": 1, "rules": [format!("org.example.{name}.Stock::.configurators")]});
        ensure_fields(
            &self.api.get(&format!("services/org.example.{name}.Stock::"))?,
            expected,
        )?;

        let protected = format!("/{name}-protected");
        ensure!(self.tree.data(&protected)? == Some(b"read only".to_vec()));
        let mut stranger = RawClient::connect(self.ports.zookeeper, 10_000)?;
        ensure!(!stranger.call(&requests::set_data(&protected, b""))?.is_ok());
        Ok(())
    }

    fn check_nacos_services(&self) -> Result<()> {
        let name = self.name;
        let namespaces = self.nacos("console/namespaces")?;
        let mut namespaces = namespaces["data"].as_array().into_iter().flatten();
        let namespace = namespaces
            .find(|row| row["namespace"] == name)
            .context("no namespace")?;
        ensure_fields(
            namespace,
            json!({"namespaceShowName": format!("Name of {name}"), "namespaceDesc": "for tests"}),
        )?;

        let cart = format!("namespaceId={name}&groupName=SHOP&serviceName=cart");
        let expected = json!([{"ip": self.host(11), "weight": 2.5, "ephemeral": true, "metadata": {"a": "b"}}]);
        ensure_rows(
            self.ports
                .nacos_list(&format!("cart&namespaceId={name}&groupName=SHOP"))?,
            "ip",
            expected,
        )?;
        let disabled = self.nacos(&format!("ns/instance?{cart}&ip={}&port=80", self.host(12)))?;
        ensure_fields(&disabled, json!({"enabled": false, "weight": 4.0}))?;
        let settings = json!({"protectThreshold": 0.25, "metadata": {"owner": "ada"}});
        ensure_fields(&self.nacos(&format!("ns/service?{cart}"))?, settings)?;

        let expected = json!([{"ip": self.host(13), "ephemeral": false, "clusterName": "east"}]);
        ensure_rows(
            self.ports.nacos_list(&format!("database&namespaceId={name}"))?,
            "ip",
            expected,
        )?;
        let cluster = json!({"name": "east", "defaultCheckPort": 5432, "healthChecker": {"type": "NONE"}, "metadata": {"rack": "7"}});
        let database = self.nacos(&format!("ns/service?namespaceId={name}&serviceName=database"))?;
        ensure_fields(&database, json!({"clusters": [cluster]}))
    }

    fn check_eureka(&self) -> Result<()> {
        let expected = json!([
            {"instanceId": "mail-21", "status": "UP", "securePort": {"$": 443}, "metadata": {"zone": "east"}},
            {"instanceId": "mail-22", "status": "OUT_OF_SERVICE", "ipAddr": self.host(22)},
        ]);
        ensure_rows(
            self.ports.eureka_list(&format!("{}-mail", self.name))?,
            "instanceId",
            expected,
        )
    }

    fn check_instances_and_drain(&self) -> Result<()> {
        let address = |number| format!("{}:80", self.host(number));
        let expected = json!([
            {"address": address(31), "weight": 50, "metadata": {"a": "b"}},
            {"address": address(32), "expires_in_ms": null},
            {"address": address(33)},
        ]);
        let service = format!("{}-search", self.name);
        ensure_rows(self.ports.http_list(&service)?, "address", expected)?;
        let drain = format!("drains/{}", self.host(34));
        ensure_fields(&self.api.get(&drain)?, json!({"by": "root", "reason": "deployment"}))?;
        self.api.expect(200, &format!("DELETE /v1/{drain}"), "")?;
        ensure!(self.ports.http_list(&service)?.len() == 4);
        Ok(())
    }

    fn check_configs(&self) -> Result<()> {
        let name = self.name;
        let expected = json!({
            "content": "size: 2", "format": "yaml", "description": "the cart", "tags": ["a", "b"], "application": "cart",
            "canary_addresses": ["10.9.9.9"],
        });
        ensure_fields(&self.api.get(&format!("configs/{name}/SHOP/cart.yaml"))?, expected)?;
        let canary = self.nacos(&format!(
            "cs/configs?tenant={name}&group=SHOP&dataId=cart.yaml&beta=true"
        ))?;
        ensure_fields(&canary, json!({"data": {"content": "size: 3"}}))?;
        for (group, key, text) in [
            ("SHOP", "cart.yaml", "size: 2"),
            ("DEFAULT_GROUP", &format!("{name}___odd"), "odd name"),
            ("dubbo", &format!("{name}.properties"), "written=zookeeper"),
            ("shop", &format!("{name}.properties"), "size=2"),
        ] {
            let namespace = if group == "SHOP" { name } else { "public" };
            ensure!(
                self.nacos(&format!("cs/configs?tenant={namespace}&group={group}&dataId={key}"))? == text,
                "{key}"
            );
            ensure_fields(
                &self.api.get(&format!("configs/{namespace}/{group}/{key}"))?,
                json!({"content": text}),
            )?;
        }
        let rule = self
            .api
            .get(&format!("rules/org.example.{name}.Stock::.configurators"))?;
        ensure!(rule["content"].to_string().contains("timeout: 2500"), "{rule}");
        Ok(())
    }

    fn check_history(&self) -> Result<()> {
        let name = self.name;
        for (configuration, first) in [
            (format!("{name}/SHOP/cart.yaml"), "size: 1"),
            (format!("public/shop/{name}.properties"), "size=1"),
        ] {
            ensure_fields(
                &self.api.get(&format!("configs/{configuration}/versions/1"))?,
                json!({"content": first}),
            )?;
        }
        let history = self.nacos(&format!(
            "cs/history?search=accurate&tenant={name}&group=SHOP&dataId=cart.yaml"
        ))?;
        ensure_fields(&history, json!({"totalCount": 2}))?;
        let change = json!({"action": "timeout", "user": "root", "reason": "slow"});
        ensure_fields(
            &self.api.get(&format!("changes?q={name}.Stock"))?,
            json!({"changes": [change]}),
        )
    }

    fn check_accounts(&self) -> Result<()> {
        let name = self.name;
        let user = format!("{name}-user");
        ensure_fields(
            &log_in(self.ports.http, &user)?.get("session")?,
            json!({"name": user, "role": "operator"}),
        )?;
        ensure_fields(
            &self.api.get(&format!("users?q={user}"))?,
            json!({"users": [{"scopes": ["service:shop*"]}]}),
        )?;
        let secret = self.tree.data(&format!("/{name}-token"))?.context("no token")?;
        let program = self.api.with_bearer(&String::from_utf8(secret)?.into());
        ensure_fields(&program.get("session")?, json!({"role": "viewer"}))
    }
}
