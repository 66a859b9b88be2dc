//! The networks that companies have: proxies, a prefix of paths, aliases, and other ports for gRPC.

use std::io::Write;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::port_client::{PortClient, TestedPort};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use orana_wire::dubbo::JavaPackage;
use orana_wire::nacos::config::{ConfigPublishRequest, NacosConfigKey};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(20);
pub(super) const OPEN_TO_ALL: (&str, &str) = ("anonymous", "zookeeper,dubbo,http,nacos,eureka");
const TRUSTED: (&str, &str) = ("trusted-proxies", "127.0.0.1");
const PROVIDER: &str = "dubbo://10.1.1.1:20880/org.example.Shop?interface=org.example.Shop";

/// Forwards one connection to `port`, after a header of the PROXY protocol. Returns its own port.
fn relay(port: u16, client: &str) -> Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let own = listener.local_addr()?.port();
    let header = format!("PROXY TCP4 {client} 127.0.0.1 {own} {port}\r\n");
    let copy = |mut from: &TcpStream, mut to: &TcpStream| {
        let _ = std::io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Write);
    };
    thread::spawn(move || {
        let (near, _) = listener.accept()?;
        let mut far = TcpStream::connect(("127.0.0.1", port))?;
        far.write_all(header.as_bytes())?;
        thread::scope(|scope| {
            scope.spawn(|| copy(&near, &far));
            copy(&far, &near);
        });
        anyhow::Ok(())
    });
    Ok(own)
}

fn config_key(data_id: &str) -> NacosConfigKey {
    NacosConfigKey {
        data_id: data_id.to_owned(),
        group: "shop".to_owned(),
        tenant: String::new(),
    }
}

/// Sends a request that needs a role to `number`. Where the protocol can, it writes the configuration `name`.
pub(super) fn use_port(port: TestedPort, number: u16, name: &str) -> Result<()> {
    let api = AdminClient::new(number);
    match port {
        TestedPort::ZooKeeper => {
            let mut client = RawClient::connect(number, 20_000)?;
            for directory in ["/dubbo", "/dubbo/config", "/dubbo/config/dubbo"] {
                client.call(&requests::create(directory, b"", NodeMode::Persistent))?;
            }
            let path = format!("/dubbo/config/dubbo/{name}");
            ensure!(
                client
                    .call(&requests::create(&path, b"a=1", NodeMode::Persistent))?
                    .is_ok()
            );
            Ok(())
        }
        TestedPort::Dubbo => DubboRegistryClient::connect(number, JavaPackage::Apache)?.register(PROVIDER),
        TestedPort::NacosGrpc => {
            let request = ConfigPublishRequest::new(config_key(name), "a=1");
            NacosConnection::open_at(number)?.call(&request).map(drop)
        }
        TestedPort::Http | TestedPort::Nacos => api
            .expect(
                200,
                "POST /nacos/v1/cs/configs",
                format!("dataId={name}&group=shop&content=a"),
            )
            .map(drop),
        TestedPort::Eureka => api.expect(200, "GET /eureka/apps", "").map(drop),
    }
}

/// Checks the address of the client that has used a port with [`use_port`].
pub(super) fn ensure_audited(api: &AdminClient, port: TestedPort, name: &str, client: &str) -> Result<()> {
    if matches!(port, TestedPort::Dubbo | TestedPort::Eureka) {
        return Ok(());
    }
    let entries = api.get(&format!("audit?q={name}"))?;
    ensure_fields(&entries["entries"][0], json!({"client": client})).with_context(|| format!("{port:?}"))
}

#[tier(basic)]
fn a_forwarded_request_never_has_the_permissions_of_a_local_one() {
    run_scenario("proxies-local", 0, |scenario| {
        let marks = [
            "X-Forwarded-For: 127.0.0.1",
            "X-Forwarded-Proto: https",
            "X-Forwarded-Host: localhost",
            "Forwarded: for=127.0.0.1",
            "X-Real-IP: 127.0.0.1",
            "Via: 1.1 proxy",
        ];
        for settings in [&[][..], &[TRUSTED]] {
            let cluster = ProtocolCluster::start(scenario, 1, settings)?;
            let ports = cluster.ports[0];
            for port in TestedPort::ALL {
                let number = port.number(ports);
                use_port(port, number, &format!("local-{port:?}")).with_context(|| format!("{port:?}"))?;
                if !settings.is_empty() {
                    let forwarded = use_port(port, relay(number, "127.0.0.1")?, &format!("forwarded-{port:?}"));
                    ensure!(forwarded.is_err(), "{port:?} serves a forwarded client as a local one");
                }
                for (path, mark) in port.path().into_iter().flat_map(|path| marks.map(|mark| (path, mark))) {
                    let (status, _) = AdminClient::new(number)
                        .with(mark)
                        .request(&format!("GET {path}"), "")?;
                    ensure!(matches!(status, 401 | 403), "{path} with {mark}: {status}");
                }
            }
        }
        // A port that is open to all still keeps its backup.
        let cluster = ProtocolCluster::start(scenario, 1, &[OPEN_TO_ALL, TRUSTED])?;
        let api = AdminClient::new(cluster.ports[0].http);
        api.expect(200, "GET /v1/backup", "")?;
        for mark in marks {
            let (status, _) = api.with(mark).request("GET /v1/backup", "")?;
            ensure!(matches!(status, 401 | 403), "{mark}: {status}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn the_proxy_protocol_names_the_client_on_all_ports() {
    run_scenario("proxies-protocol", 0, |scenario| {
        let settings = [OPEN_TO_ALL, TRUSTED, ("max-connections-per-address", "1")];
        let cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let ports = cluster.ports[0];
        let api = AdminClient::new(ports.http);
        for (host, port) in (1..).zip(TestedPort::ALL) {
            let client = format!("10.1.0.{host}");
            let name = format!("by-{host}");
            use_port(port, relay(port.number(ports), &client)?, &name).with_context(|| format!("{port:?}"))?;
            ensure_audited(&api, port, &name, &client)?;

            let greet =
                || PortClient::connect_to(port, relay(port.number(ports), &format!("10.2.0.{host}"))?, 1)?.greet();
            let _first = greet()?;
            // Until the server has noted the login, the second one displaces the first.
            let mut others = Vec::new();
            eventually(TIMEOUT, || {
                let second = greet().map(|other| others.push(other));
                ensure!(second.is_err(), "{port:?} does not limit the forwarded address");
                Ok(())
            })?;
        }
        // This client has written the header itself.
        let forger = AdminClient::new(relay(ports.nacos, "10.3.0.1")?).with("X-Forwarded-For: 10.6.6.6");
        forger.expect(200, "POST /nacos/v1/cs/configs", "dataId=forged&group=shop&content=a")?;
        ensure_audited(&api, TestedPort::Nacos, "forged", "10.3.0.1")
    });
}

#[tier(basic)]
fn forwarded_headers_count_for_subscribers_and_logins() {
    run_scenario("proxies-headers", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[("anonymous", "nacos,http"), TRUSTED])?;
        let ports = cluster.ports[0];
        let from = |port, client: &str| AdminClient::new(port).with(&format!("X-Forwarded-For: 10.6.6.6, {client}"));
        let api = AdminClient::new(ports.http);
        api.expect(
            201,
            "POST /v1/instances",
            json!({"service": "shop", "address": "10.1.1.1:80"}),
        )?;
        for client in ["10.1.0.1", "10.1.0.2", "10.1.0.3"] {
            from(ports.nacos, client).expect(200, "GET /nacos/v1/ns/instance/list?serviceName=shop&udpPort=0", "")?;
        }
        ensure_fields(&api.get("services/shop")?, json!({"consumers": 3}))?;

        api.set_up(&cluster.members.server(0).data())?;
        let log_in = |client: &AdminClient, name: &str, password: &str| {
            let response = client.request("POST /v1/session", json!({"name": name, "password": password}));
            response.map(|(status, _)| status)
        };
        let secure = |client| from(ports.http, client).with("X-Forwarded-Proto: https");
        ensure!(log_in(&from(ports.http, "10.1.0.1"), "root", PASSWORD)? == 403);
        let guesser = secure("10.1.0.9");
        let mut guesses = (0..200).map(|number| log_in(&guesser, &format!("user{number}"), "wrong"));
        ensure!(guesses.any(|status| status.is_ok_and(|status| status == 429)));
        ensure!(log_in(&secure("10.1.0.1"), "root", PASSWORD)? < 300);
        Ok(())
    });
}

#[tier(basic)]
fn console_and_api_work_below_a_prefix() {
    run_scenario("proxies-prefix", 0, |scenario| {
        let settings = [("http-prefix", "/tools/orana"), ("anonymous", "none"), TRUSTED];
        let mut cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let port = cluster.ports[0].http;
        let root = AdminClient::new(port).set_up(&cluster.members.server(0).data())?;
        root.expect(
            201,
            "POST /tools/orana/v1/instances",
            json!({"service": "shop", "address": "10.1.1.1:80"}),
        )?;
        let send = |line: &str, headers: &str, body: &str| {
            let length = body.len();
            let fixed = "Host: localhost\r\nX-Forwarded-For: 10.1.0.1\r\nX-Forwarded-Proto: https";
            http::exchange(
                port,
                &format!("{line} HTTP/1.0\r\n{fixed}\r\n{headers}Content-Length: {length}\r\n\r\n{body}"),
            )
        };
        let redirect = send("GET /tools/orana/services", "", "")?;
        ensure!(
            redirect.contains("location: /tools/orana/login?next=%2Fservices"),
            "{redirect}"
        );
        let form = format!("do=log_in&name=root&password={PASSWORD}&next=/services");
        let login = send("POST /tools/orana/login", "Origin: https://localhost\r\n", &form)?;
        ensure!(login.contains("location: /tools/orana/services"), "{login}");
        let cookie = login
            .lines()
            .find_map(|line| line.strip_prefix("set-cookie: "))
            .context("a cookie")?;
        ensure!(
            cookie.starts_with("__Secure-") && cookie.contains("; Secure") && cookie.contains("; Path=/tools/orana;"),
            "{cookie}"
        );

        let cookie = format!("Cookie: {}\r\n", cookie.split(';').next().unwrap_or_default());
        for page in [
            "",
            "/services",
            "/services/shop",
            "/applications",
            "/configs",
            "/monitor",
            "/cluster",
            "/clients",
            "/tree",
            "/access",
        ] {
            let html = send(&format!("GET /tools/orana{page}"), &cookie, "")?;
            ensure!(html.starts_with("HTTP/1.0 200"), "{page}: {html}");
            for attribute in ["href=\"", "action=\"", "src=\""] {
                for target in html.split(attribute).skip(1).filter(|target| target.starts_with('/')) {
                    ensure!(target.starts_with("/tools/orana/"), "{page}: {attribute}{target:.60}");
                }
            }
        }
        ensure!(send("GET /health/ready", "", "")?.starts_with("HTTP/1.0 200"));
        Ok(())
    });
}

#[tier(basic)]
fn applications_may_use_an_alias_and_browsers_the_names_in_the_certificate() {
    run_scenario("proxies-names", 0, |scenario| {
        let request = CertificateRequest {
            members: vec!["registry.example.com".to_owned()],
            ..CertificateRequest::default()
        };
        let created = create_certificates(&scenario.dir().join("certificates"), &request)?;
        let directory = created.members[0].display().to_string();
        let cluster = ProtocolCluster::start(scenario, 1, &[("certificates", &directory)])?;
        for port in TestedPort::ALL {
            let Some(path) = port.path() else { continue };
            for (host, agent, status) in [
                ("nacos-server:8848", "Nacos-Java-Client:v2.5.1", 200),
                ("nacos-server:8848", "Mozilla/5.0", 421),
                ("registry.example.com", "Mozilla/5.0", 200),
            ] {
                let request = format!("GET {path} HTTP/1.0\r\nHost: {host}\r\nUser-Agent: {agent}\r\n\r\n");
                let response = http::exchange(port.number(cluster.ports[0]), &request)?;
                ensure!(
                    response.starts_with(&format!("HTTP/1.0 {status}")),
                    "{request}{response}"
                );
            }
        }
        Ok(())
    });
}

#[tier(basic)]
fn grpc_works_on_the_nacos_port_and_on_a_port_of_choice() {
    run_scenario("proxies-grpc", 0, |scenario| {
        let chosen = scenario.reserve_port()?;
        for setting in [format!("127.0.0.1:{chosen}"), "off".to_owned()] {
            let cluster = ProtocolCluster::start(scenario, 1, &[("nacos-grpc", &setting)])?;
            let ProtocolPorts { nacos, .. } = cluster.ports[0];
            ensure!(TcpStream::connect(("127.0.0.1", nacos + GRPC_PORT_OFFSET)).is_err());
            if setting != "off" {
                use_port(TestedPort::NacosGrpc, chosen, "chosen")?;
            }
            let connection = NacosConnection::open_at(nacos)?;
            connection.call(&ConfigPublishRequest::new(config_key("shared"), "by-grpc"))?;
            let path = "/nacos/v1/cs/configs?dataId=shared&group=shop";
            ensure!(http::request(nacos, "GET", path, "", "")?.1 == "by-grpc");
            let response = connection.post_form(path, "content=by-http2")?;
            ensure!(response == (200, "true".to_owned()), "{response:?}");
            ensure!(http::request(nacos, "GET", path, "", "")?.1 == "by-http2");
        }
        Ok(())
    });
}
