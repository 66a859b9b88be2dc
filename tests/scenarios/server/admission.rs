//! The limits that all client ports share. At each of them, the client that causes it pays, and the others are served.

use std::collections::{HashMap, VecDeque};
use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD};
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::{self, NacosConnection};
use orana_tests::clients::port_client::{HTTP2_START, PortClient, TestedPort, http2_call, http2_data, http2_get};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::raw_connection::{RawConnector, allow_many_descriptors};
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::host::paths;
use orana_tests::host::process::{ChildProcess, LogFile};
use orana_tests::scenario::eventually;
use orana_tests::servers::health;
use orana_tests::servers::nacos_server::GRPC_PORT_OFFSET;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TestScenario, run_scenario, tier};
use orana_wire::nacos::Payload;
use orana_wire::nacos::setup::HealthCheckRequest;
use orana_wire::zookeeper::request::AuthRequest;
use orana_wire::zookeeper::{ClientRequest, MultiOp};

const TIMEOUT: Duration = Duration::from_secs(30);

struct Server {
    cluster: ProtocolCluster,
    ports: ProtocolPorts,
}

impl Server {
    fn start(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<Server> {
        let cluster = ProtocolCluster::start(scenario, 1, settings)?;
        let ports = cluster.ports[0];
        Ok(Server { cluster, ports })
    }

    fn greet(&self, port: TestedPort, host: u8) -> Result<PortClient> {
        let client = PortClient::connect(port, self.ports, host)?;
        client.greet().with_context(|| format!("{port:?} from host {host}"))
    }

    /// Fails unless the log has a warning with `words` about this host.
    fn expect_warning(&mut self, host: u8, words: &str) -> Result<()> {
        let peer = format!("peer=127.9.0.{host}:");
        health::wait_for_line(
            self.cluster.members.server(0).log(),
            0,
            &["WARN", &peer, words],
            TIMEOUT,
        )
        .map(drop)
    }

    fn metric(&self, name: &str) -> Result<usize> {
        let (_, text) = http::request(self.ports.http, "GET", "/metrics", "", "")?;
        let value = text
            .lines()
            .find_map(|line| line.strip_prefix(&format!("orana_{name} ")));
        Ok(value.with_context(|| format!("no metric `{name}`"))?.parse()?)
    }
}

fn wait_until_closed(clients: &mut [PortClient], at_least: usize) -> Result<()> {
    eventually(TIMEOUT, || {
        let open: Vec<_> = clients
            .iter_mut()
            .filter_map(|client| (!client.is_closed()).then(|| format!("{client:?}")))
            .collect();
        ensure!(clients.len() - open.len() >= at_least, "still open: {open:?}");
        Ok(())
    })
}

#[tier(basic)]
fn all_ports_share_the_limits_of_connections() {
    run_scenario("admission-connections", 0, |scenario| {
        let settings = [("max-connections", "12"), ("max-connections-per-address", "6")];
        let mut server = Server::start(scenario, &settings)?;
        let mut held = Vec::new();
        for (host, rejected, limit) in [
            (1, 1, "`max-connections-per-address` (6)"),
            (2, 3, "`max-connections` (12)"),
        ] {
            for port in TestedPort::ALL {
                held.push(server.greet(port, host)?);
            }
            eventually(TIMEOUT, || {
                // The request for the metric has a role, or is beyond the limit.
                ensure!(server.metric("client_connections_without_login")? == 0);
                Ok(())
            })?;
            for port in TestedPort::ALL {
                ensure!(server.greet(port, rejected).is_err(), "{port:?} ignores {limit}");
            }
            server.expect_warning(rejected, limit)?;
        }
        let (status, reason) = http::request(server.ports.http, "GET", "/v1/instances/shop", "", "")?;
        ensure!(
            status == 503 && reason.contains("`max-connections`"),
            "{status} {reason}"
        );
        // Silent connections cannot take the connections for operators and probes.
        let silent = (0..40).map(|number| PortClient::connect(TestedPort::Http, server.ports, 4 + number % 4));
        let _silent = silent.collect::<Result<Vec<_>>>()?;
        for probe in [
            "/health/live",
            "/nacos/actuator/health",
            "/v1/status",
            "/v1/clients",
            "/services",
        ] {
            ensure!(
                http::request(server.ports.http, "GET", probe, "", "")?.0 == 200,
                "{probe}"
            );
        }
        ensure!(!held.iter_mut().any(PortClient::is_closed));
        held.clear();
        eventually(TIMEOUT, || server.greet(TestedPort::ZooKeeper, 1).map(drop))
    });
}

#[tier(basic)]
fn equal_long_polls_share_their_subscriptions_and_each_gets_its_response() {
    run_scenario("admission-long-polls", 0, |scenario| {
        let server = Server::start(scenario, &[])?;
        let poll = |host: u8| {
            // Each client has the keys in another order.
            let keys = (0..200).map(|number| format!("key{}%02G%02%01", (number + usize::from(host)) % 200));
            let form = format!("Listening-Configs={}", String::from_iter(keys));
            let head = format!(
                "POST /nacos/v1/cs/configs/listener HTTP/1.1\r\nLong-Pulling-Timeout: 100000\r\n\
                 Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n\r\n",
                form.len()
            );
            let mut client = PortClient::connect(TestedPort::Nacos, server.ports, host)?;
            client.send([head, form].concat().as_bytes());
            let listeners = "/v1/configs/public/G/key7/listeners";
            eventually(TIMEOUT, || {
                let (_, listed) = http::request(server.ports.http, "GET", listeners, "", "")?;
                ensure!(listed.contains(&format!("127.9.0.{host}")), "{listed}");
                Ok(())
            })?;
            anyhow::Ok(client)
        };
        let mut clients = vec![poll(1)?];
        let of_one = server.metric("subscription_bytes")?;
        for host in 2..=5 {
            clients.push(poll(host)?);
        }
        ensure!(of_one > 0 && server.metric("subscription_bytes")? == of_one);

        let publish = "/nacos/v1/cs/configs?dataId=key7&group=G&content=new";
        ensure!(http::request(server.ports.nacos, "POST", publish, "", "")?.0 == 200);

        for client in &mut clients {
            let mut response = Vec::new();
            while !response.ends_with(b"key7%02G%01") {
                response.extend(client.read(1)?);
            }
        }
        eventually(TIMEOUT, || {
            ensure!(server.metric("subscription_bytes")? == 0);
            Ok(())
        })
    });
}

#[tier(basic)]
fn unresponsive_connections_give_way_to_clients() {
    run_scenario("admission-unresponsive", 0, |scenario| {
        let server = Server::start(scenario, &[("max-connections", "30"), ("handshake-timeout", "1h")])?;
        let mut served = Vec::new();
        for flooded in TestedPort::ALL {
            let flood = (0..60).map(|number| PortClient::connect(flooded, server.ports, 10 + number % 5));
            let mut flood = flood.collect::<Result<Vec<_>>>()?;
            wait_until_closed(&mut flood, 30)?;
            served.push(server.greet(flooded, 1)?);
        }
        ensure!(!served.iter_mut().any(PortClient::is_closed));
        Ok(())
    });
}

#[tier(basic)]
fn connections_without_a_login_are_closed_and_idle_clients_stay() {
    run_scenario("admission-logins", 0, |scenario| {
        let settings = [
            ("anonymous", "none"),
            ("handshake-timeout", "1s"),
            ("dubbo-session-timeout", "3s"),
        ];
        let mut server = Server::start(scenario, &settings)?;
        let ports = server.ports;
        let root = AdminClient::new(ports.http).set_up(&server.cluster.members.server(0).data())?;
        let mut zookeeper = RawClient::connect(ports.zookeeper, 20_000)?;
        let proof = format!("root:{PASSWORD}");
        zookeeper.call(&ClientRequest::Auth(AuthRequest {
            kind: 0,
            scheme: Some("digest".into()),
            auth: Some(proof.as_bytes()),
        }))?;
        let mut script = PortClient::connect(TestedPort::Http, ports, 1)?;
        script.send(format!("GET /v1/status HTTP/1.1\r\n{}\r\n", root.headers()).as_bytes());
        // Such a client sends its token only when it has a request.
        let nacos = NacosConnection::open(ports.nacos)?;

        let mut strangers = Vec::new();
        for port in TestedPort::ALL {
            strangers.push(PortClient::connect(port, ports, 2)?);
            if port != TestedPort::NacosGrpc {
                strangers.push(server.greet(port, 3)?);
            }
        }
        let mut without_stream = PortClient::connect(TestedPort::NacosGrpc, ports, 4)?;
        without_stream.send(&[HTTP2_START, &http2_call(1, "/Request/request")].concat());
        strangers.push(without_stream);
        let all = strangers.len();
        wait_until_closed(&mut strangers, all)?;
        server.expect_warning(2, "`handshake-timeout`")?;
        server.expect_warning(4, "no login within 6s")?;

        ensure!(zookeeper.call(&requests::exists("/"))?.is_ok() && !script.is_closed());
        nacos.call(&HealthCheckRequest {}).map(drop)
    });
}

#[tier(basic)]
fn incomplete_requests_share_one_budget_that_is_small_before_a_login() {
    run_scenario("admission-bytes", 0, |scenario| {
        // Of requests with 60,000 bytes, 17 fit into the budget, and 4 into its quarter.
        for (anonymous, fitting) in [("loopback", 17), ("none", 4)] {
            let settings = [
                ("anonymous", anonymous),
                ("max-received-bytes", "1MiB"),
                ("max-request-bytes", "100KiB"),
                ("handshake-timeout", "1h"),
            ];
            let mut server = Server::start(scenario, &settings)?;
            for (host, port) in (1..).zip(TestedPort::ALL) {
                let mut senders = Vec::new();
                for _ in 0..30 {
                    let mut sender = server.greet(port, host)?;
                    sender.send(&port.incomplete_request(60_000));
                    senders.push(sender);
                }
                wait_until_closed(&mut senders, 30 - fitting)?;
                server.expect_warning(host, "`max-received-bytes`")?;
                server.greet(port, 100)?;
            }
        }
        Ok(())
    });
}

#[tier(basic)]
fn incomplete_bodies_count_and_a_stranger_may_send_only_a_small_one() {
    run_scenario("admission-bodies", 0, |scenario| {
        let mut server = Server::start(scenario, &[("max-received-bytes", "4MiB")])?;
        let body = "a".repeat(900_000);
        for (host, path) in (1..).zip([
            "/v1/instances",
            "/nacos/v1/cs/configs",
            "/v1/documents/dubbo/config/a/b",
        ]) {
            let method = if path.contains("documents") { "PUT" } else { "POST" };
            let mut senders = Vec::new();
            for _ in 0..8 {
                let mut sender = PortClient::connect(TestedPort::Http, server.ports, host)?;
                sender.send(format!("{method} {path} HTTP/1.1\r\nContent-Length: 1000000\r\n\r\n{body}").as_bytes());
                senders.push(sender);
            }
            wait_until_closed(&mut senders, 4)?;
            server.expect_warning(host, "`max-received-bytes`")?;
        }

        let mut closed = Server::start(scenario, &[("anonymous", "none")])?;
        let (status, reason) = http::request(closed.ports.nacos, "POST", "/nacos/v1/auth/login", http::FORM, &body)?;
        ensure!(status == 400 && reason.contains("before a login"), "{status} {reason}");
        ensure!(http::request(closed.ports.http, "POST", "/v1/session", http::JSON, &body)?.0 == 413);
        let mut stranger = closed.greet(TestedPort::ZooKeeper, 1)?;
        stranger.send(&orana_tests::clients::raw_connection::frame(1_000_000, body.as_bytes()));
        closed.expect_warning(1, "before a login")
    });
}

#[tier(basic)]
fn unread_responses_cost_their_client_the_connection() {
    run_scenario("admission-unread", 0, |scenario| {
        let mut server = Server::start(scenario, &[("max-unread-bytes", "32MiB")])?;
        let ports = server.ports;
        let mut zookeeper = RawClient::connect(ports.zookeeper, 20_000)?;
        let text = "a".repeat(500_000);
        AdminClient::new(ports.nacos).expect(
            200,
            "POST /nacos/v1/cs/configs",
            format!("dataId=d&group=g&content={text}"),
        )?;

        // No client widens its window of 64 KiB.
        let path = "/nacos/v1/cs/configs?dataId=d&group=g";
        let gets: Vec<u8> = (0..90).flat_map(|number| http2_get(2 * number + 1, path)).collect();
        for (host, port) in [(1, TestedPort::Http), (2, TestedPort::Nacos)] {
            let mut reader = PortClient::connect(port, ports, host)?;
            reader.send(&[HTTP2_START, &gets].concat());
            server.expect_warning(host, "`max-unread-bytes`")?;
        }
        let message =
            |kind, body: &str| nacos_connection::frame(&Payload::new(kind, body.as_bytes().to_vec(), HashMap::new()));
        // Each connection has a limit of its own, too.
        let query = message("ConfigQueryRequest", r#"{"dataId":"d","group":"g"}"#);
        let mut readers = Vec::new();
        for _ in 0..6 {
            // On a slow host, the requests above overload the server, which then sheds new gRPC connections.
            let mut reader = eventually(TIMEOUT, || server.greet(TestedPort::NacosGrpc, 3))?;
            reader.send(&http2_data(1, &message("ConnectionSetupRequest", "{}"), false));
            readers.push(reader);
        }
        eventually(TIMEOUT, || {
            let status = AdminClient::new(ports.nacos).expect(200, "GET /nacos/v2/ns/client/list", "")?;
            ensure!(
                status["data"].as_array().is_some_and(|clients| clients.len() == 6),
                "{status}"
            );
            Ok(())
        })?;
        for reader in &mut readers {
            for stream in (3..).step_by(2).take(15) {
                reader.send(&[http2_call(stream, "/Request/request"), http2_data(stream, &query, true)].concat());
            }
        }
        server.expect_warning(3, "`max-unread-bytes`")?;
        ensure!(http::request(ports.nacos, "GET", path, "", "")?.1 == text);

        // The whole reply stays in memory, although the socket has taken a part.
        zookeeper.call(&requests::create("/large", text.as_bytes(), NodeMode::Persistent))?;
        let reads = (0..40).map(|_| MultiOp::GetData(requests::without_watch("/large")));
        let reads = ClientRequest::MultiRead(reads.collect());
        zookeeper.send(&reads)?;
        eventually(TIMEOUT, || {
            ensure!(server.metric("zookeeper_unread_bytes")? >= 40 * text.len());
            Ok(())
        })?;
        ensure!(RawClient::connect(ports.zookeeper, 20_000)?.call(&reads).is_err());
        zookeeper.receive(TIMEOUT)?;
        Ok(())
    });
}

#[tier(basic)]
fn one_address_has_a_bounded_number_of_long_polls() {
    run_scenario("admission-polls", 0, |scenario| {
        let settings = [
            ("max-connections-per-address", "4"),
            ("test-max-requests-per-connection", "4"),
            ("anonymous", "http"),
            ("trusted-proxies", "127.0.0.1,127.9.0.200"),
        ];
        let mut server = Server::start(scenario, &settings)?;
        let path = "/v1/instances/shop?wait=2m&revision=0";
        let mut multiplexer = PortClient::connect(TestedPort::Http, server.ports, 1)?;
        multiplexer.send(HTTP2_START);
        let mut streams = (1..).step_by(2);
        eventually(TIMEOUT, || {
            multiplexer.send(&http2_get(streams.next().context("a stream")?, path));
            ensure!(server.metric("client_requests_rejected_total")? > 0);
            Ok(())
        })?;
        server.expect_warning(1, "4 open requests")?;

        let mut polls = Vec::new();
        for _ in 0..10 {
            let mut poll = PortClient::connect(TestedPort::Http, server.ports, 200)?;
            poll.send(format!("GET {path} HTTP/1.1\r\nX-Forwarded-For: 127.9.0.2\r\n\r\n").as_bytes());
            polls.push(poll);
        }
        server.expect_warning(2, "4 open requests")?;
        let probe = |client| AdminClient::new(server.ports.http).with(&format!("X-Forwarded-For: {client}"));
        probe("127.9.0.2").expect(429, "GET /health/live", "")?;
        probe("127.9.0.3").expect(200, "GET /health/live", "").map(drop)
    });
}

#[tier(quick)]
fn one_address_has_a_bounded_number_of_sessions_without_a_login() {
    run_scenario("admission-sessions", 0, |scenario| {
        let settings = [
            ("anonymous", "none"),
            ("min-session-timeout", "10m"),
            ("max-session-timeout", "10m"),
        ];
        let mut server = Server::start(scenario, &settings)?;
        let opened = (0..1100).take_while(|_| server.greet(TestedPort::ZooKeeper, 1).is_ok());
        ensure!(opened.count() == 1000);
        server.expect_warning(1, "1000 sessions that have not logged in")?;
        server.greet(TestedPort::ZooKeeper, 2).map(drop)
    });
}

#[tier(basic)]
fn the_log_names_a_wrong_protocol() {
    run_scenario("admission-protocols", 0, |scenario| {
        use TestedPort::{Dubbo, Eureka, Http, Nacos, NacosGrpc, ZooKeeper};
        let mut server = Server::start(scenario, &[])?;
        let protocols: [(&str, Vec<u8>, &[TestedPort]); 6] = [
            ("the ZooKeeper protocol", ZooKeeper.first_request(), &[ZooKeeper]),
            ("the Dubbo protocol", Dubbo.first_request(), &[Dubbo]),
            ("HTTP", Http.first_request(), &[Http, Nacos, Eureka]),
            (
                "gRPC or HTTP/2",
                NacosGrpc.first_request(),
                &[Http, Nacos, Eureka, NacosGrpc],
            ),
            ("TLS", b"\x16\x03\x01\x02\x00\x01".to_vec(), &[]),
            ("the PROXY protocol", b"PROXY UNKNOWN\r\n".to_vec(), &[]),
        ];
        let mut hosts = 1..;
        for (name, bytes, serving) in protocols {
            let others = TestedPort::ALL.into_iter().filter(|port| !serving.contains(port));
            for (port, host) in others.zip(&mut hosts) {
                let mut client = PortClient::connect(port, server.ports, host)?;
                client.send(&bytes);
                server.expect_warning(host, &format!("it speaks {name} on"))?;
            }
        }
        Ok(())
    });
}

#[tier(quick)]
fn clients_cannot_take_the_files_of_the_store() {
    run_scenario("admission-files", 0, |scenario| {
        let ports = ProtocolPorts {
            zookeeper: scenario.reserve_port()?,
            dubbo: scenario.reserve_port()?,
            http: scenario.reserve_port()?,
            nacos: scenario.reserve_port_pair(GRPC_PORT_OFFSET)?,
            eureka: scenario.reserve_port()?,
        };
        let log = LogFile::new(scenario.dir().join("orana.log"));
        let mut command = Command::new("sh");
        command
            .args(["-c", "ulimit -n 256 && exec \"$@\"", "sh"])
            .arg(paths::orana_binary()?);
        command.args(["server", "--test-snapshot-log-entries", "20"]);
        let ProtocolPorts {
            zookeeper,
            dubbo,
            http,
            nacos,
            eureka,
        } = ports;
        for (key, port) in [
            ("zookeeper", zookeeper),
            ("dubbo", dubbo),
            ("http", http),
            ("nacos", nacos),
            ("eureka", eureka),
        ] {
            command.arg(format!("--{key}=127.0.0.1:{port}"));
        }
        command
            .current_dir(scenario.dir())
            .stdout(log.open()?)
            .stderr(log.open()?);
        let _server = ChildProcess::start(command.env_remove("ORANA_BIN"), "orana")?;
        health::wait_for_line(&log, 0, &["ready zookeeper="], TIMEOUT)?;

        let mut writer = RawClient::connect(zookeeper, 40_000)?;
        let clients = (0..400).zip(TestedPort::ALL.into_iter().cycle());
        let greet = |(number, port): (u32, _)| PortClient::connect(port, ports, 1 + (number % 200) as u8)?.greet();
        let held: Vec<_> = clients.map(greet).filter_map(Result::ok).collect();
        ensure!(held.len() >= 120, "only {} clients were served", held.len());
        health::wait_for_line(&log, 0, &["WARN", "128 connections", "open file limit"], TIMEOUT)?;
        for number in 0..100 {
            let path = format!("/node-{number}");
            ensure!(
                writer
                    .call(&requests::create(&path, b"", NodeMode::Persistent))?
                    .is_ok()
            );
        }
        ensure!(!log.text_from(0).contains("Too many open files"));
        Ok(())
    });
}

#[tier(quick)]
fn unresponsive_connections_to_the_peer_ports_keep_no_member_out() {
    run_scenario("admission-peers", 0, |scenario| {
        allow_many_descriptors(4000)?;
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        cluster.members.terminate(2)?;
        let connectors = cluster.members.peer_ports()[..2]
            .iter()
            .map(|port| RawConnector::new(*port));
        let connectors = connectors.collect::<Result<Vec<_>>>()?;
        let mut silent = VecDeque::new();
        let mut flood = |count| {
            for connector in connectors.iter().cycle().take(count) {
                silent.extend(connector.connect_from(Ipv4Addr::new(127, 9, 0, 1)));
            }
            silent.drain(..silent.len().saturating_sub(1300));
        };
        flood(1300);
        let is_done = AtomicBool::new(false);
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_done.load(Relaxed) {
                    flood(20);
                    std::thread::sleep(Duration::from_millis(10));
                }
            });
            let returned = cluster.members.restart(&[2]).and_then(|_| {
                let api = AdminClient::new(cluster.ports[2].http);
                eventually(TIMEOUT, || api.expect(200, "GET /health/writable", ""))
            });
            is_done.store(true, Relaxed);
            returned.map(drop)
        })
    });
}
