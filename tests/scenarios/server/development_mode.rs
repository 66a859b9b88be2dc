//! `orana server --dev`. Clients count as remote here, as they do when they reach a container.

use anyhow::{Context, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::clients::http;
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::json;

const SETTINGS: [(&str, &str); 2] = [("dev", "true"), ("test-remote-clients", "true")];
const CONFIG: &str = "/nacos/v1/cs/configs?dataId=app.yaml&group=G";

#[tier(basic)]
fn anyone_can_change_everything_but_accounts() {
    run_scenario("development-access", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &SETTINGS)?;
        let ports = cluster.ports[0];
        let server = cluster.members.server(0);
        ensure!(
            server
                .log()
                .text_from(0)
                .contains("DEVELOPMENT MODE: no authentication")
        );
        ensure!(!server.data().join("setup-secret").exists());
        for (port, path) in [
            (ports.http, "/"),
            (ports.nacos, "/nacos"),
            (ports.nacos, "/nacos/"),
            (ports.nacos, "/access"),
        ] {
            let (status, page) = http::request(port, "GET", path, "", "")?;
            ensure!(status == 200 && page.contains("Development mode"), "{path}: {page}");
            ensure!(!page.contains("/login") && !page.contains("/setup"), "{path}: {page}");
        }

        let api = AdminClient::new(ports.nacos);
        ensure_fields(&api.get("session")?, json!({"role": "admin", "needs_setup": false}))?;
        ensure!(http::binary_request(ports.nacos, "GET", "/v1/backup", "", &[])?.0 == 200);
        // Applications and scripts keep the credentials of other environments.
        api.with("Authorization: Bearer orana_ci_old")
            .expect(201, "POST /v1/namespaces", json!({"id": "dev"}))?;
        let login = "username=nacos&password=nacos";
        ensure!(http::request(ports.nacos, "POST", "/nacos/v1/auth/login", http::FORM, login)?.0 == 200);

        for (line, body) in [
            ("POST /v1/users", json!({"name": "eve", "password": PASSWORD})),
            ("POST /v1/service-accounts", json!({"name": "eve"})),
            (
                "POST /v1/setup",
                json!({"secret": "x", "name": "eve", "password": PASSWORD}),
            ),
        ] {
            let rejection = api.expect(403, line, body)?.to_string();
            ensure!(rejection.contains("development mode has no users"), "{rejection}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn the_console_shares_the_root_context_path_with_the_nacos_api() {
    run_scenario("development-root-context", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("dev", "true"), ("nacos-context-path", "/")])?;
        for (path, text) in [
            ("/", "Development mode"),
            ("/access", "Development mode"),
            ("/v1/session", "development_mode"),
            ("/v1/console/namespaces", "namespaceShowName"),
        ] {
            let (status, body) = http::request(cluster.ports[0].nacos, "GET", path, "", "")?;
            ensure!(status == 200 && body.contains(text), "{path}: {body}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn data_survives_restarts_and_is_rejected_once_it_has_accounts() {
    run_scenario("development-data", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[("dev", "true")])?;
        let ports = cluster.ports[0];
        let server = cluster.members.server(0);
        http::request(ports.nacos, "POST", CONFIG, http::FORM, "content=kept")?;
        for dev in ["true", "false"] {
            server.terminate()?;
            server.change_setting("dev", dev);
            server.restart()?;
            ensure!(http::request(ports.nacos, "GET", CONFIG, "", "")?.1 == "kept");
        }
        ensure!(
            !http::request(ports.http, "GET", "/", "", "")?
                .1
                .contains("Development mode")
        );
        ensure!(http::request(ports.nacos, "GET", "/v1/session", "", "")?.0 == 404);

        AdminClient::new(ports.http).set_up(&server.data())?;
        server.terminate()?;
        server.change_setting("dev", "true");
        let rejection = server.restart().err().context("development mode has started")?;
        ensure!(
            format!("{rejection:#}").contains("it has users or tokens"),
            "{rejection:#}"
        );
        Ok(())
    });
}

#[tier(basic)]
fn every_listener_rejects_foreign_pages_but_applications_may_use_any_host_name() {
    run_scenario("development-browsers", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &SETTINGS)?;
        let ports = cluster.ports[0];
        let get = |port: u16, path: &str, host: &str, headers: &str| {
            http::exchange(
                port,
                &format!("GET {path} HTTP/1.0\r\nHost: {host}\r\n{headers}\r\n\r\n"),
            )
        };
        for (port, path) in [
            (ports.http, "/v1/services"),
            (ports.nacos, "/v1/services"),
            (ports.nacos, "/nacos/v1/ns/instance/list?serviceName=pay"),
            (
                ports.nacos,
                "/nacos/v1/console/namespaces?username=nacos&password=nacos",
            ),
            (ports.eureka, "/eureka/apps"),
        ] {
            for (host, header, status) in [
                ("nacos:8848", "User-Agent: Nacos-Java-Client:v2.5.1", "200"),
                ("localhost:18848", "Origin: http://localhost:18848", "200"),
                (
                    "10.0.0.5:8848",
                    "User-Agent: Mozilla/5.0\r\nReferer: http://10.0.0.5:8848/search?q=`a`",
                    "200",
                ),
                ("evil.example.com:8848", "User-Agent: Mozilla/5.0", "421"),
                ("evil.example.com:8848", "Accept-Language: en", "421"),
                ("localhost:8848", "Origin: http://evil.example.com", "403"),
                ("localhost:8848", "Sec-Fetch-Site: cross-site", "403"),
                ("localhost:8848", "Sec-Fetch-Site: same-site", "403"),
                (
                    "10.0.0.5:8848",
                    "User-Agent: Mozilla/5.0\r\nReferer: http://evil.example.com/",
                    "403",
                ),
            ] {
                let response = get(port, path, host, header)?;
                ensure!(
                    response.split(' ').nth(1) == Some(status),
                    "{path}, {host}, {header}: {response}"
                );
            }
            let unattributed = get(port, path, "10.0.0.5:8848", "User-Agent: Mozilla/5.0")?;
            ensure!(unattributed.contains("cross-origin-resource-policy: same-origin"));
        }
        for link in [
            "Sec-Fetch-Site: cross-site\r\nSec-Fetch-Dest: document",
            "User-Agent: Mozilla/5.0\r\nReferer: http://wiki.example.com/\r\nAccept: text/html",
        ] {
            ensure!(get(ports.nacos, "/nacos", "localhost", link)?.contains("Development mode"));
            ensure!(get(ports.nacos, CONFIG, "localhost", link)?.starts_with("HTTP/1.0 403"));
        }
        // Any page can submit this form. The last request only succeeds if the first one created nothing.
        let form = "customNamespaceId=dev&namespaceName=dev&username=nacos&password=nacos";
        let create = |headers: &str| http::request(ports.nacos, "POST", "/nacos/v1/console/namespaces", headers, form);
        ensure!(create(&format!("Origin: http://evil.example.com\r\n{}", http::FORM))?.0 == 403);
        ensure!(create(http::FORM)?.1 == "true");
        // The other listeners close a connection that starts with HTTP/1.
        for port in [ports.zookeeper, ports.dubbo, ports.nacos + GRPC_PORT_OFFSET] {
            let response = get(port, CONFIG, "evil.example.com", "User-Agent: Mozilla/5.0").unwrap_or_default();
            ensure!(response.is_empty(), "{port}: {response}");
        }
        Ok(())
    });
}
