//! The naming API of Nacos at `orana server`, request by request, as scripts and old clients use it.

use std::{net::TcpListener, thread, time::Duration};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::http;
use orana_tests::servers::nacos_server::{NacosProduct, NacosServer};
use orana_tests::{run_scenario, scenario::eventually, tier};
use serde_json::Value;

const INSTANCE: &str = "/nacos/v1/ns/instance";
const SERVICE: &str = "/nacos/v1/ns/service";

/// Sends requests and checks their status.
struct Client(NacosServer);

impl Client {
    /// The body of a successful response.
    fn send(&self, method: &str, path: &str, fields: &[(&str, &str)]) -> Result<String> {
        let (status, body) = self.0.request(method, path, fields)?;
        ensure!(status == 200, "{method} {path} {fields:?}: {status} {body}");
        Ok(body)
    }

    fn json(&self, method: &str, path: &str, fields: &[(&str, &str)]) -> Result<Value> {
        let body = self.send(method, path, fields)?;
        serde_json::from_str(&body).with_context(|| format!("{method} {path}: {body}"))
    }

    fn done(&self, method: &str, path: &str, fields: &[(&str, &str)]) -> Result<()> {
        let body = self.send(method, path, fields)?;
        ensure!(body == "ok", "{method} {path} {fields:?}: {body}");
        Ok(())
    }

    fn rejected(&self, status: u16, method: &str, path: &str, fields: &[(&str, &str)]) -> Result<()> {
        let (found, body) = self.0.request(method, path, fields)?;
        ensure!(found == status, "{method} {path} {fields:?}: {found} {body}");
        Ok(())
    }

    /// `PORT` of healthy and `-PORT` of unhealthy instances.
    fn list(&self, service: &str) -> Result<Vec<i64>> {
        let list = self.json("GET", &format!("{INSTANCE}/list"), &[("serviceName", service)])?;
        let hosts = list["hosts"].as_array().context("hosts")?;
        let mut ports: Vec<i64> = hosts
            .iter()
            .filter_map(|host| Some(host["port"].as_i64()? * if host["healthy"] == true { 1 } else { -1 }))
            .collect();
        ports.sort_unstable();
        Ok(ports)
    }
}

fn with_server(name: &str, test: impl FnOnce(Client) -> Result<()>) {
    run_scenario(name, 0, |scenario| {
        test(Client(NacosServer::start_product(scenario, NacosProduct::Orana)?))
    });
}

#[tier(basic)]
fn instances_live_by_their_heartbeats() {
    with_server("nacos-beats", |client| {
        let beat = format!("{INSTANCE}/beat");
        let light = |port| [("serviceName", "shop"), ("ip", "10.0.0.1"), ("port", port)];
        let unknown = client.json("PUT", &beat, &light("1"))?;
        ensure!(unknown["code"] == 20404, "{unknown}");
        let complete = r#"{"ip":"10.0.0.1","port":1,"serviceName":"DEFAULT_GROUP@@shop","metadata":{},"cpu":1}"#;
        let registered = client.json("PUT", &beat, &[("serviceName", "shop"), ("beat", complete)])?;
        ensure!(
            registered["code"] == 10200 && registered["lightBeatEnabled"] == true,
            "{registered}"
        );
        let fast = r#"{"preserved.heart.beat.interval":"500","preserved.heart.beat.timeout":"1500","preserved.ip.delete.timeout":"4000"}"#;
        client.done("POST", INSTANCE, &[&light("2")[..], &[("metadata", fast)]].concat())?;
        let renewed = client.json("PUT", &beat, &light("2"))?;
        ensure!(renewed["clientBeatInterval"] == 500, "{renewed}");
        ensure!(client.list("shop")? == [1, 2]);
        let expect = |ports: &[i64]| {
            eventually(Duration::from_secs(6), || {
                let found = client.list("shop")?;
                ensure!(found == ports, "{found:?} instead of {ports:?}");
                Ok(())
            })
        };
        expect(&[-2, 1])?;
        client.json("PUT", &beat, &light("2"))?;
        expect(&[1, 2])?;
        expect(&[-2, 1])?;
        expect(&[1])?;
        ensure!(client.json("PUT", &beat, &light("2"))?["code"] == 20404);
        client.done("DELETE", INSTANCE, &light("1"))?;
        client.done("DELETE", INSTANCE, &light("1"))?;
        ensure!(client.list("shop")?.is_empty());
        Ok(())
    });
}

#[tier(basic)]
fn operators_change_instances_and_services() {
    with_server("nacos-operators", |client| {
        let shop = |port| [("serviceName", "shop"), ("ip", "10.0.0.1"), ("port", port)];
        client.done("POST", INSTANCE, &[&shop("1")[..], &[("metadata", "zone=a")]].concat())?;
        client.done("POST", INSTANCE, &[&shop("2")[..], &[("weight", "2.5")]].concat())?;
        let get = || client.json("GET", INSTANCE, &shop("1"));
        ensure!(
            get()?["metadata"]["zone"] == "a" && get()?["weight"] == 1.0,
            "{}",
            get()?
        );
        client.done("PATCH", INSTANCE, &[&shop("1")[..], &[("metadata", "zone=b")]].concat())?;
        // A new registration does not undo it.
        client.done("POST", INSTANCE, &[&shop("1")[..], &[("metadata", "zone=c")]].concat())?;
        ensure!(get()?["metadata"]["zone"] == "b", "{}", get()?);
        client.done("PUT", INSTANCE, &[&shop("1")[..], &[("enabled", "false")]].concat())?;
        ensure!(client.list("shop")? == [2]);
        client.rejected(404, "PATCH", INSTANCE, &[&shop("3")[..], &[("weight", "1")]].concat())?;

        client.rejected(400, "POST", SERVICE, &[("serviceName", "shop")])?;
        client.rejected(400, "DELETE", SERVICE, &[("serviceName", "shop")])?;
        client.done("POST", SERVICE, &[("serviceName", "planned"), ("groupName", "west")])?;
        let pages = |group: &str, page: &str, size: &str| {
            let fields = [("groupName", group), ("pageNo", page), ("pageSize", size)];
            Ok::<_, anyhow::Error>(client.json("GET", &format!("{SERVICE}/list"), &fields)?.to_string())
        };
        ensure!(pages("west", "0", "2147483647")? == r#"{"count":1,"doms":["planned"]}"#);
        ensure!(pages("", "1", "10")? == r#"{"count":1,"doms":["shop"]}"#);
        ensure!(pages("", "2", "10")? == r#"{"count":1,"doms":[]}"#);
        client.done("DELETE", SERVICE, &[("serviceName", "west@@planned")])?;
        client.rejected(400, "GET", SERVICE, &[("serviceName", "west@@planned")])?;

        // Too few healthy instances: all are listed as healthy.
        client.done("POST", INSTANCE, &[&shop("3")[..], &[("healthy", "false")]].concat())?;
        ensure!(client.list("shop")? == [-3, 2]);
        client.done("PUT", SERVICE, &[("serviceName", "shop"), ("protectThreshold", "0.5")])?;
        ensure!(client.list("shop")? == [2, 3]);
        let catalog = client.json(
            "GET",
            "/nacos/v1/ns/catalog/services",
            &[("pageNo", "1"), ("pageSize", "10")],
        )?;
        ensure!(catalog["serviceList"][0]["ipCount"] == 3, "{catalog}");
        Ok(())
    });
}

#[tier(basic)]
fn persistent_instances_are_checked() {
    with_server("nacos-checks", |client| {
        let listener = TcpListener::bind(("127.0.0.1", 0))?;
        let port = listener.local_addr()?.port();
        let text = port.to_string();
        let fields = [
            ("serviceName", "db"),
            ("ip", "127.0.0.1"),
            ("port", &*text),
            ("ephemeral", "false"),
        ];
        client.done("POST", INSTANCE, &fields)?;
        thread::sleep(Duration::from_secs(3));
        let port = i64::from(port);
        ensure!(client.list("db")? == [port]);
        drop(listener);
        let expect = |port: i64| {
            eventually(Duration::from_secs(12), || {
                let found = client.list("db")?;
                ensure!(found == [port], "{found:?} instead of {port}");
                Ok(())
            })
        };
        expect(-port)?;
        let _listener = TcpListener::bind(("127.0.0.1", u16::try_from(port)?))?;
        expect(port)
    });
}

#[tier(basic)]
fn newer_versions_have_envelopes_and_wrong_requests_clear_errors() {
    with_server("nacos-versions", |client| {
        let shop = [("serviceName", "shop"), ("ip", "10.0.0.1"), ("port", "1")];
        let response = client.json("POST", "/nacos/v2/ns/instance", &shop)?;
        ensure!(response["code"] == 0 && response["data"] == "ok", "{response}");
        let list = client.json("GET", "/nacos/v2/ns/instance/list", &[("serviceName", "shop")])?;
        ensure!(list["data"]["hosts"][0]["port"] == 1, "{list}");
        let list = client.json("GET", "/nacos/v3/client/ns/instance/list", &[("serviceName", "shop")])?;
        ensure!(list["data"][0]["port"] == 1, "{list}");
        let beat = [
            ("serviceName", "shop"),
            ("ip", "10.0.0.1"),
            ("port", "2"),
            ("heartBeat", "true"),
        ];
        ensure!(client.json("POST", "/nacos/v3/client/ns/instance", &beat)?["code"] == 21003);

        let login = client.json("POST", "/nacos/v1/auth/login", &[("username", "a"), ("password", "b")])?;
        ensure!(
            login["accessToken"].is_string() && login["tokenTtl"].is_u64(),
            "{login}"
        );
        ensure!(client.json("GET", "/nacos/v1/ns/operator/metrics", &[])?["status"] == "UP");
        let namespaces = "/nacos/v1/console/namespaces";
        let dev = [("customNamespaceId", "dev"), ("namespaceName", "Development")];
        ensure!(client.send("POST", namespaces, &dev)? == "true" && client.send("POST", namespaces, &dev)? == "false");
        let listed = client.json("GET", namespaces, &[])?;
        ensure!(listed["data"][1]["namespaceShowName"] == "Development", "{listed}");
        client.done("POST", INSTANCE, &[&shop[..], &[("namespaceId", "dev")]].concat())?;
        client.done("DELETE", INSTANCE, &shop)?;
        let in_dev = [("serviceName", "shop"), ("namespaceId", "dev")];
        let list = client.json("GET", &format!("{INSTANCE}/list"), &in_dev)?;
        ensure!(list["hosts"].as_array().is_some_and(|hosts| hosts.len() == 1), "{list}");

        let long = "x".repeat(1 << 20);
        for name in ["", "@@", "@@x", "a@@", "a b", "\u{5546}", &long] {
            let fields = [("serviceName", name), ("ip", "10.0.0.1"), ("port", "1")];
            client.rejected(400, "POST", INSTANCE, &fields)?;
        }
        for (field, value) in [
            ("port", "65536"),
            ("port", "x"),
            ("weight", "-1"),
            ("weight", "heavy"),
            ("metadata", "a"),
            ("clusterName", "a/b"),
            ("namespaceId", "a/b"),
            ("groupName", "a b"),
        ] {
            let mut fields = vec![("serviceName", "shop"), ("ip", "10.0.0.1")];
            fields.extend((field != "port").then_some(("port", "1")));
            fields.push((field, value));
            client.rejected(400, "POST", INSTANCE, &fields)?;
        }
        client.rejected(501, "GET", "/nacos/v1/ns/nothing", &[])?;
        for odd in ["a:b", "a%b", "a/b", "..", &"x".repeat(500)] {
            let fields = [("serviceName", odd), ("ip", "10.0.0.1"), ("port", "1")];
            client.done("POST", INSTANCE, &fields)?;
            ensure!(client.list(odd)? == [1], "{odd}");
        }
        Ok(())
    });
}

/// nacos-sdk-cpp sends this header with every naming request, and never decodes a response.
#[tier(basic)]
fn a_long_list_is_plain_json_although_the_client_offers_gzip() {
    run_scenario("nacos-plain-list", 0, |scenario| {
        let client = Client(NacosServer::start_product(scenario, NacosProduct::Orana)?);
        for port in 1..=50 {
            let instance = [
                ("serviceName", "shop"),
                ("ip", "127.0.0.1"),
                ("port", &port.to_string()),
            ];
            client.done("POST", INSTANCE, &instance)?;
        }

        let path = format!("{INSTANCE}/list?serviceName=shop");
        let (_, body) = http::request(
            client.0.port(),
            "GET",
            &path,
            "Accept-Encoding: gzip,deflate,sdch\r\n",
            "",
        )?;

        let list: Value = serde_json::from_str(&body).context("the list is not plain JSON")?;
        ensure!(list["hosts"].as_array().map(Vec::len) == Some(50), "{list}");
        Ok(())
    });
}

#[tier(basic)]
fn the_capabilities_of_the_ai_registry_are_not_found() {
    run_scenario("nacos-ai-capabilities", 0, |scenario| {
        let server = NacosServer::start_product(scenario, NacosProduct::Orana)?;
        let (status, _) = server.request("GET", "/nacos/v3/client/ai/capabilities", &[])?;
        ensure!(status == 404, "status {status}");
        Ok(())
    });
}
