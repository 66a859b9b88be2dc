//! Prometheus finds the instances of all protocols, at `/v1/prometheus/targets` and at the paths of Nacos.

use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields, register_all, registration_path};
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::manual::manual_page::ManualPage;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolPorts;
use orana_tests::{run_scenario, tier};
use orana_wire::zookeeper::{Acl, ClientRequest};
use serde_json::{Value, json};

use super::fixture::{PrometheusServer, SecuredCluster, TIMEOUT};

/// Registers an instance that needs no beats for an hour.
fn register_in_nacos(ports: ProtocolPorts, fields: &[(&str, &str)], mut metadata: Value) -> Result<()> {
    metadata["preserved.heart.beat.timeout"] = "3600000".into();
    metadata["preserved.ip.delete.timeout"] = "3600000".into();
    let metadata = metadata.to_string();
    let fields = [fields, &[("ip", HOST), ("metadata", &*metadata)]].concat();
    ProtocolClients::new(ports)?.nacos("POST ns/instance", &fields)?;
    Ok(())
}

/// Metadata with names that Prometheus rejects or obeys, and a secret.
fn hostile_metadata() -> Value {
    json!({"a.b": "1", "a-b": "2", "9 区": "3", "__address__": "192.0.2.1:1", "..scheme..": "ftp", "password": "x"})
}

/// Each target with the values of these labels, sorted.
fn targets(client: &AdminClient, path: &str, labels: &[&str]) -> Result<Vec<String>> {
    let list = client.expect(200, &format!("GET {path}"), "")?;
    let mut lines = Vec::new();
    for group in list.as_array().context("a list")? {
        for target in group["targets"].as_array().context("targets")? {
            let values = [target]
                .into_iter()
                .chain(labels.iter().map(|name| &group["labels"][name]));
            let values: Vec<_> = values.filter_map(Value::as_str).collect();
            lines.push(values.join(" "));
        }
    }
    lines.sort();
    Ok(lines)
}

/// One process for each protocol. Returns the session that keeps those of ZooKeeper.
fn register_applications(server: &SecuredCluster) -> Result<RawClient> {
    let ports = server.cluster.ports[0];
    let spring = json!({
        "preserved.register.source": "SPRING_CLOUD",
        "management.port": "8081",
        "management.endpoints.web.base-path": "/manage",
    });
    let shop = [("serviceName", "shop"), ("port", "8080"), ("clusterName", "east")];
    register_in_nacos(ports, &shop, spring)?;
    let cart = [("serviceName", "G@@cart"), ("port", "8082"), ("namespaceId", "dev")];
    register_in_nacos(ports, &cart, hostile_metadata())?;

    let mut bank = eureka_instance("bank", 8083);
    bank["status"] = "DOWN".into();
    bank["metadata"] = json!({"management.port": "8083"});
    ProtocolClients::new(ports)?.register_in_eureka(&bank)?;

    let mail = json!({"service": "mail", "address": "127.0.0.1:8084", "ttl": "1h"});
    server.root.expect(201, "POST /v1/instances", mail)?;
    let drain = json!({"address": "127.0.0.1:8084", "force": true});
    server.root.expect(201, "POST /v1/drains", drain)?;

    let mut session = RawClient::connect(ports.zookeeper, 600_000)?;
    let providers = ["org.example.Stock", "org.example.Price"]
        .map(|interface| registration_path(interface, "127.0.0.2:20880", "application=stock&release=3.3.6&warmup=0"));
    register_all(&mut session, &providers)?;

    // An ACL hides this one from all but administrators.
    session.call(&requests::create("/services", b"", NodeMode::Persistent))?;
    session.call(&requests::create("/services/vault", b"", NodeMode::Persistent))?;
    let data = json!({"name": "vault", "id": "1", "address": HOST, "port": 8085, "registrationTimeUTC": 1}).to_string();
    let mut node = requests::create_record("/services/vault/1", data.as_bytes(), NodeMode::Persistent);
    node.acl = Some(vec![Acl::new(31, "digest", "stranger:c2VjcmV0LWhhc2g=")]);
    ensure!(session.call(&ClientRequest::Create(node))?.is_ok());
    Ok(session)
}

fn viewer(server: &SecuredCluster, name: &str, scopes: &[&str]) -> Result<AdminClient> {
    let fields = json!({"name": name, "role": "viewer", "scopes": scopes});
    let token = server.root.expect(201, "POST /v1/service-accounts", fields)?;
    Ok(server.root.with_bearer(&token["token"]))
}

#[tier(basic)]
fn each_process_that_the_caller_may_read_is_one_target() {
    run_scenario("discovery-targets", 0, |scenario| {
        let server = SecuredCluster::start(scenario, "server", 1)?;
        let _session = register_applications(&server)?;
        let reader = viewer(&server, "all", &[])?;
        let labels = [
            "__metrics_path__",
            "application",
            "orana_namespace",
            "__meta_orana_state",
        ];
        let all = targets(&reader, "/v1/prometheus/targets", &labels)?;
        let expected = [
            "127.0.0.1:8081 /manage/prometheus shop up",
            "127.0.0.1:8082 /metrics cart dev up",
            "127.0.0.1:8083 /actuator/prometheus bank unhealthy",
            "127.0.0.1:8084 /metrics mail drained",
            "127.0.0.2:22222 /metrics stock up",
        ];
        ensure!(all == expected, "{all:?}");

        let of_dev = viewer(&server, "dev", &["read:namespace:dev"])?;
        for (client, query, expected) in [
            (&reader, "namespace=dev", "127.0.0.1:8082 /metrics"),
            (&reader, "group=G&path=/stats", "127.0.0.1:8082 /stats"),
            (&reader, "application=mail,vault", "127.0.0.1:8084 /metrics"),
            (&reader, "kind=dubbo3&port=9", "127.0.0.2:9 /metrics"),
            (&of_dev, "", "127.0.0.1:8082 /metrics"),
            (&server.root, "application=vault", "127.0.0.1:8085 /metrics"),
        ] {
            let found = targets(client, &format!("/v1/prometheus/targets?{query}"), &labels[..1])?;
            ensure!(found == [expected], "{query}: {found:?}");
        }
        for query in ["kind=java", "aplication=shop"] {
            reader.expect(422, &format!("GET /v1/prometheus/targets?{query}"), "")?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn the_paths_of_nacos_have_its_addresses_and_labels() {
    run_scenario("discovery-nacos", 0, |scenario| {
        let server = SecuredCluster::start(scenario, "server", 1)?;
        let _session = register_applications(&server)?;
        let nacos = AdminClient::new(server.cluster.ports[0].nacos);
        let all = targets(&nacos, "/nacos/prometheus", &["__meta_clusterName", "management_port"])?;
        let expected = [
            "127.0.0.1:8080 east 8081",
            "127.0.0.1:8082 DEFAULT",
            "127.0.0.1:8083 DEFAULT 8083",
            "127.0.0.1:8084 DEFAULT",
            "127.0.0.2:20880 DEFAULT",
        ];
        ensure!(all == expected, "{all:?}");

        let of_dev = viewer(&server, "dev", &["read:namespace:dev"])?;
        for (client, path, expected) in [
            (&nacos, "/namespaceId/dev", "127.0.0.1:8082"),
            (&nacos, "/namespaceId/dev/service/cart", "127.0.0.1:8082"),
            (&nacos, "/namespaceId/public/service/shop", "127.0.0.1:8080"),
            (&nacos, "/namespaceId/dev/service/shop", ""),
            (&nacos, "/namespaceId/unknown", ""),
            (&of_dev, "/", "127.0.0.1:8082"),
        ] {
            let found = targets(client, &format!("/nacos/prometheus{path}"), &[])?;
            ensure!(found.join(" ") == expected, "{path}: {found:?}");
        }

        let list = nacos.expect(200, "GET /nacos/prometheus/namespaceId/dev", "")?;
        let expected = json!({"a_b": "2", "_9__": "3", "__address__": null, "__scheme__": null, "password": null});
        ensure_fields(&list[0]["labels"], expected)
    });
}

/// Starts an application that has one metric at `path`, and rejects requests with credentials. Returns its port. Its
/// thread ends with the process of the tests.
fn serve_metric(path: &'static str) -> Result<String> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let port = listener.local_addr()?.port();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().map_while(Result::ok) {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join("\n");
            let is_right = head.starts_with(&format!("GET {path} ")) && !head.contains("Authorization");
            let status = if is_right { "200 OK" } else { "404 Not Found" };
            // Prometheus asks again.
            let _ = write!(
                stream,
                "HTTP/1.0 {status}\r\nContent-Type: text/plain\r\n\r\norders 7\n"
            );
        }
    });
    Ok(port.to_string())
}

fn wait_for_series(prometheus: &PrometheusServer, query: &str, count: usize) -> Result<()> {
    eventually(TIMEOUT, || {
        let series = prometheus.query(query)?;
        ensure!(series.len() == count, "{query}: {series:?}");
        Ok(())
    })
}

#[tier(interop)]
fn prometheus_finds_and_reads_applications_with_the_jobs_of_the_manual() {
    run_scenario("discovery-prometheus", 0, |scenario| {
        let server = SecuredCluster::start(scenario, "server", 1)?;
        let ports = server.cluster.ports[0];
        let spring =
            json!({"management.port": serve_metric("/shop/actuator/prometheus")?, "management.context-path": "/shop"});
        register_in_nacos(ports, &[("serviceName", "shop"), ("port", "1")], spring)?;
        let cart_port = serve_metric("/actuator/prometheus")?;
        let cart = [("serviceName", "cart"), ("port", &*cart_port), ("namespaceId", "dev")];
        let mut metadata = hostile_metadata();
        metadata["preserved.register.source"] = "SPRING_CLOUD".into();
        metadata["team"] = "red".into();
        register_in_nacos(ports, &cart, metadata)?;
        let mail_address = format!("{HOST}:{}", serve_metric("/metrics")?);
        let mail = json!({"service": "mail", "address": mail_address, "ttl": "1h"});
        server.root.expect(201, "POST /v1/instances", mail)?;

        let directory = scenario.dir().join("prometheus");
        let mut config = server.configure_prometheus(&directory)?;
        // The jobs continue the list at the end of the file.
        for job in ManualPage::read("docs/operate/prometheus-discovery.md")?.blocks("yaml") {
            let job = job.replace("a:7710", &format!("localhost:{}", ports.http));
            let job = job.replace("a:8848", &format!("localhost:{}", ports.nacos));
            config.extend(job.replace("15s", "2s").lines().map(|line| format!("  {line}\n")));
        }
        let prometheus = PrometheusServer::start(scenario, &directory, &config)?;
        wait_for_series(&prometheus, r#"orders{job="applications"}"#, 3)?;
        wait_for_series(&prometheus, r#"orders{job="nacos-dev",a_b="2",team="red"}"#, 1)?;
        wait_for_series(&prometheus, r#"orders{job="spring"}"#, 2)?;
        wait_for_series(
            &prometheus,
            r#"orders{job="spring",orana_namespace="dev",team="red"}"#,
            1,
        )?;

        // The job `spring` drops a drained instance, and the other one keeps it.
        let drain = json!({"address": format!("{HOST}:{cart_port}"), "force": true});
        server.root.expect(201, "POST /v1/drains", drain)?;
        wait_for_series(&prometheus, r#"orders{job="spring"}"#, 1)?;
        wait_for_series(&prometheus, r#"orders{job="applications"}"#, 3)
    });
}
