//! The probes of Nacos, Eureka and ZooKeeper pass without a login, with the bodies of the originals.

use anyhow::{Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::scenario::eventually;
use orana_tests::servers::eureka::EurekaServer;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{ServerProduct, TestServer, run_scenario, tier};
use serde_json::{Value, json};

use super::fixture::TIMEOUT;

const UP: &str = r#"{"status":"UP"}"#;
const OK_IN_ENVELOPE: &str = r#"{"code":0,"message":"success","data":"ok"}"#;
const UP_IN_ENVELOPE: &str = r#"{"code":0,"message":"success","data":"UP"}"#;
const UP_IN_OLD_ENVELOPE: &str = r#"{"code":200,"message":null,"data":"UP"}"#;
const STATUS_IN_ENVELOPE: &str = r#"{"code":0,"message":"success","data":{"status":"UP"}}"#;

/// The paths with their bodies, as the sources of Nacos 2.5.1 and 3.0.3 have them.
const OF_NACOS: &[(&str, &str)] = &[
    ("/nacos/actuator/health", UP),
    ("/nacos/actuator/health/liveness", UP),
    ("/nacos/actuator/health/readiness", UP),
    ("/nacos/v1/cs/health", "UP"),
    ("/nacos/v1/console/health/liveness", "OK"),
    ("/nacos/v1/console/health/readiness", "OK"),
    ("/nacos/v1/core/cluster/health", UP_IN_OLD_ENVELOPE),
    ("/nacos/v1/core/cluster/self/health", UP_IN_OLD_ENVELOPE),
    ("/nacos/v1/ns/operator/metrics", UP),
    ("/nacos/v1/ns/operator/metrics?onlyStatus=true", UP),
    ("/nacos/v1/ns/ops/metrics", UP),
    ("/nacos/v2/console/health/liveness", OK_IN_ENVELOPE),
    ("/nacos/v2/console/health/readiness", OK_IN_ENVELOPE),
    ("/nacos/v2/core/cluster/node/self/health", UP_IN_ENVELOPE),
    ("/nacos/v2/ns/operator/metrics", STATUS_IN_ENVELOPE),
    ("/nacos/v2/ns/ops/metrics", STATUS_IN_ENVELOPE),
    ("/nacos/v3/admin/core/cluster/node/self/health", UP_IN_ENVELOPE),
    ("/nacos/v3/admin/core/state/liveness", OK_IN_ENVELOPE),
    ("/nacos/v3/admin/core/state/readiness", OK_IN_ENVELOPE),
    ("/nacos/v3/admin/ns/ops/metrics", STATUS_IN_ENVELOPE),
    ("/nacos/v3/console/health/liveness", OK_IN_ENVELOPE),
    ("/v3/console/health/liveness", OK_IN_ENVELOPE),
    ("/v3/console/health/readiness", OK_IN_ENVELOPE),
];

const OF_EUREKA: &[(&str, &str)] = &[
    ("/actuator/health", UP),
    ("/actuator/health/liveness", UP),
    ("/actuator/health/readiness", UP),
    ("/actuator/info", "{}"),
];

/// These need no login in Nacos either. Their bodies describe the server.
const STATES_OF_NACOS: [&str; 3] = [
    "/nacos/v1/ns/health/server",
    "/nacos/v1/console/server/state",
    "/nacos/v3/admin/core/state",
];

/// Whether a client without permissions gets an answer at this path of Nacos.
pub(crate) fn is_open_to_probes(path: &str) -> bool {
    STATES_OF_NACOS.contains(&path) || OF_NACOS.iter().any(|(known, _)| *known == path)
}

fn parse(body: &str) -> Value {
    serde_json::from_str(body).unwrap_or_else(|_| body.into())
}

/// Each probe on the port of its product and on the HTTP port, and the words of ZooKeeper.
fn check_all_pass(ports: ProtocolPorts, server: &TestServer) -> Result<()> {
    for (own_port, probes) in [(ports.nacos, OF_NACOS), (ports.eureka, OF_EUREKA)] {
        for (path, expected) in probes {
            let with_old_token = AdminClient::new(own_port).with("Authorization: Bearer expired");
            for client in [AdminClient::new(own_port), AdminClient::new(ports.http), with_old_token] {
                let body = client.expect(200, &format!("GET {path}"), "")?;
                ensure!(body == parse(expected), "{path}: {body}");
            }
        }
    }
    for path in STATES_OF_NACOS {
        AdminClient::new(ports.nacos).expect(200, &format!("GET {path}"), "")?;
    }
    for (word, expected) in [("ruok", "imok"), ("srvr", "\nMode: "), ("mntr", "zk_server_state\t")] {
        let response = server.four_letter_word(word)?;
        ensure!(response.contains(expected), "{word}: {response}");
    }
    Ok(())
}

#[tier(basic)]
fn probes_pass_on_a_secured_server_and_tell_nothing_about_its_data() {
    run_scenario("probes-secured", 0, |scenario| {
        let settings = [
            ("test-remote-clients", "true"),
            ("anonymous", "none"),
            ("plain-logins", "nacos,http"),
        ];
        let mut cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let ports = cluster.ports[0];
        let server = cluster.members.server(0);
        let root = eventually(TIMEOUT, || AdminClient::new(ports.http).set_up(&server.data()))?;
        let instance = json!({"service": "shop", "address": "10.0.0.1:80", "ttl": "1h"});
        root.expect(201, "POST /v1/instances", instance)?;
        check_all_pass(ports, server)?;

        let nacos = AdminClient::new(ports.nacos);
        nacos.expect(200, "HEAD /nacos/actuator/health/", "")?;
        AdminClient::new(ports.eureka).expect(200, "GET /health", "")?;
        let state = nacos.expect(200, "GET /nacos/v1/console/server/state", "")?;
        ensure!(state["auth_enabled"] == "true", "{state}");

        let counts = "GET /nacos/v1/ns/operator/metrics?onlyStatus=false";
        nacos.expect(403, counts, "")?;
        ensure_fields(
            &root.expect(200, counts, "")?,
            json!({"status": "UP", "serviceCount": 1}),
        )?;
        for (client, expected) in [(&nacos, "total services: 0"), (&root, "total services: 1")] {
            let greeting = client.expect(200, "GET /nacos/v1/ns/health/server", "")?;
            ensure!(greeting.to_string().contains(expected), "{greeting}");
        }
        Ok(())
    });
}

#[tier(basic, upstream)]
fn a_eureka_server_answers_its_probes() {
    let is_upstream = ServerProduct::under_test() != ServerProduct::Orana;
    run_scenario("probes-eureka", usize::from(is_upstream), |scenario| {
        let server = if is_upstream {
            // Spring Boot enables the probes by itself in Kubernetes.
            let settings = [
                "--management.endpoint.health.probes.enabled=true",
                "--management.endpoints.web.exposure.include=health,info",
            ];
            EurekaServer::launch(scenario, &settings)?
        } else {
            EurekaServer::launch_orana(scenario)?
        };
        let client = AdminClient::new(server.port());
        for (path, expected) in OF_EUREKA {
            let body = eventually(TIMEOUT, || client.expect(200, &format!("GET {path}"), ""))?;
            ensure!(body.is_object(), "{path}: {body}");
            ensure_fields(&body, parse(expected))?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn probes_pass_without_quorum_and_only_liveness_passes_after_a_removal() {
    run_scenario("probes-cluster", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let first = AdminClient::new(cluster.ports[0].http);
        let remove = format!("cluster remove-member 127.0.0.1:{}", cluster.members.peer_ports()[2]);
        eventually(TIMEOUT, || first.command(&remove))?;

        let removed = AdminClient::new(cluster.ports[2].http);
        eventually(TIMEOUT, || removed.expect(503, "GET /health/ready", ""))?;
        for (path, _) in OF_NACOS.iter().chain(OF_EUREKA) {
            let is_liveness = path.ends_with("/liveness") || path.ends_with("/info");
            removed.expect(if is_liveness { 200 } else { 503 }, &format!("GET {path}"), "")?;
        }
        // Prometheus keeps its targets after an error, and would drop them after an empty list.
        for line in ["GET /v1/prometheus/targets", "GET /nacos/prometheus"] {
            removed.expect(503, line, "")?;
        }
        let metrics = removed.expect(200, "GET /metrics", "")?;
        ensure!(metrics.as_str().is_some_and(|text| text.contains("\norana_up 0\n")));

        cluster.members.kill(&[1])?;
        eventually(TIMEOUT, || first.expect(503, "GET /health/writable", ""))?;
        check_all_pass(cluster.ports[0], cluster.members.server(0))?;
        first.get("prometheus/targets").map(drop)
    });
}
