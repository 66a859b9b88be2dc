//! `/metrics` and the page Cluster: each protocol adapter is counted, and the troubles of a member raise a signal.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_api::cluster::{GetClusterHealth, GetMetricHistory};
use orana_api::findings::{Finding, FindingKind, ReportedFinding};
use orana_api::overview::GetOverview;
use orana_core::Timestamp;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::{ProtocolClients, eureka_instance};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::host::syscall_trace::SyscallTracer;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use orana_wire::dubbo::JavaPackage;
use orana_wire::nacos::config::{ConfigPublishRequest, ConfigQueryRequest, NacosConfigKey};
use orana_wire::nacos::naming::{NacosServiceKey, SubscribeServiceRequest};
use orana_wire::zookeeper::ClientRequest;

const TIMEOUT: Duration = Duration::from_secs(40);
const PROTOCOLS: [&str; 5] = ["zookeeper", "nacos", "eureka", "dubbo", "http"];

/// The samples of one scrape, by name with labels.
struct Scrape(BTreeMap<String, f64>);

impl Scrape {
    fn of(ports: ProtocolPorts) -> Result<Scrape> {
        let (status, text) = http::request(ports.http, "GET", "/metrics", "", "")?;
        ensure!(status == 200 && text.ends_with("# EOF\n"), "{status} {text}");
        let mut samples = BTreeMap::new();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (name, value) = line.rsplit_once(' ').context("a sample")?;
            ensure!(
                samples.insert(name.to_owned(), value.parse()?).is_none(),
                "twice: {name}"
            );
        }
        Ok(Scrape(samples))
    }

    fn get(&self, name: &str) -> Result<f64> {
        self.0.get(name).copied().with_context(|| format!("no sample {name}"))
    }

    fn of_protocol(&self, name: &str, protocol: &str) -> Result<f64> {
        self.get(&format!("orana_{name}{{protocol=\"{protocol}\"}}"))
    }
}

fn problem(clients: &ProtocolClients, kind: FindingKind) -> Result<ReportedFinding> {
    let problems = clients.operate(&GetOverview::default())?.problems;
    let found = problems.iter().find(|problem| problem.kind() == kind);
    found.cloned().with_context(|| format!("no {kind} in {problems:?}"))
}

fn page_shows(ports: ProtocolPorts, path: &str, text: &str) -> Result<()> {
    let (_, html) = http::request(ports.http, "GET", path, "", "")?;
    ensure!(html.contains(text), "{path} lacks `{text}`: {html}");
    Ok(())
}

fn config_key(data_id: &str) -> NacosConfigKey {
    NacosConfigKey {
        data_id: data_id.to_owned(),
        group: "SHOP".to_owned(),
        tenant: String::new(),
    }
}

#[tier(basic)]
fn each_protocol_counts_its_connections_requests_errors_and_pushes() {
    run_scenario("metrics-protocols", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[("max-session-timeout", "10m")])?;
        let ports = cluster.ports[0];
        let clients = ProtocolClients::new(ports)?;
        let grpc = NacosConnection::open(ports.nacos)?;
        let before = Scrape::of(ports)?;
        let errors_in = |scrape: &Scrape, protocol: &str| {
            let total = |scrape: &Scrape| scrape.of_protocol("protocol_errors_total", protocol);
            anyhow::Ok(total(scrape)? - total(&before)?)
        };

        // One subscriber for each protocol adapter. What does not exist is no error.
        let mut session = RawClient::connect(ports.zookeeper, 600_000)?;
        session.call(&ClientRequest::Exists(requests::with_watch("/flag")))?;
        let service = NacosServiceKey {
            namespace: "public".to_owned(),
            service_name: "shop".to_owned(),
            group_name: "DEFAULT_GROUP".to_owned(),
        };
        grpc.call(&SubscribeServiceRequest::new(service, true, String::new()))?;
        let _missing = grpc.call(&ConfigQueryRequest::new(config_key("absent")));
        let mut dubbo = DubboRegistryClient::connect(ports.dubbo, JavaPackage::Apache)?;
        dubbo.subscribe("consumer://10.0.0.9/org.example.Stock?category=providers", 1)?;
        dubbo.next_notification(TIMEOUT)?;
        let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, ports.http))?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(b"GET /v1/events?topics=service:shop HTTP/1.0\r\nHost: localhost\r\n\r\n")?;
        let mut events = BufReader::new(stream).lines().map_while(Result::ok);
        events.find(|line| line.contains('{')).context("the first list")?;
        clients.eureka("GET apps", "")?;
        let _idle = TcpStream::connect((Ipv4Addr::LOCALHOST, ports.eureka))?;
        let quiet = Scrape::of(ports)?;
        for protocol in PROTOCOLS {
            ensure!(errors_in(&quiet, protocol)? == 0.0, "{protocol}");
            for name in ["protocol_clients", "subscribers", "subscriptions"] {
                ensure!(quiet.of_protocol(name, protocol)? == 1.0, "{name} of {protocol}");
            }
        }

        // One error and one change for each.
        session.call(&requests::create("no-slash", b"", NodeMode::Persistent))?;
        ensure!(grpc.call(&ConfigPublishRequest::new(config_key(""), "text")).is_err());
        ensure!(clients.try_nacos("POST ns/instance", "", &[])?.0 == 400);
        ensure!(clients.try_eureka("POST apps/SHOP", "{")?.0 == 400);
        ensure!(dubbo.register("no url").is_err());
        let stranger = AdminClient::new(ports.http).with("Authorization: Bearer wrong");
        stranger.expect(401, "GET /v1/status", "")?;
        session.call(&requests::create("/flag", b"", NodeMode::Persistent))?;
        clients.register_in_eureka(&eureka_instance("shop", 8080))?;
        let disabled = [
            ("serviceName", "cart"),
            ("ip", "10.0.0.2"),
            ("port", "80"),
            ("enabled", "false"),
        ];
        clients.nacos("POST ns/instance", &disabled)?;
        grpc.call(&ConfigPublishRequest::new(config_key("shop.yaml"), "a: 1"))?;

        eventually(TIMEOUT, || {
            let after = Scrape::of(ports)?;
            for protocol in PROTOCOLS {
                let errors = errors_in(&after, protocol)?;
                ensure!(
                    errors == if protocol == "nacos" { 2.0 } else { 1.0 },
                    "{errors} errors of {protocol}"
                );
                ensure!(
                    after.of_protocol("protocol_requests_total", protocol)? > errors,
                    "{protocol}"
                );
                ensure!(
                    after.of_protocol("protocol_connections", protocol)? >= 1.0,
                    "{protocol}"
                );
                for name in ["protocol_pushes_total", "protocol_push_delay_seconds_count"] {
                    let has_pushed = after.of_protocol(name, protocol)? > 0.0;
                    ensure!(has_pushed == (protocol != "eureka"), "{name} of {protocol}");
                }
            }
            // Prometheus computes no quantile without this bucket.
            ensure!(after.get(r#"orana_protocol_push_delay_seconds_bucket{le="+Inf",protocol="nacos"}"#)? > 0.0);
            ensure!(after.of_protocol("logins_failed_total", "http")? == 1.0);
            ensure!(after.get("orana_instances{health=\"up\"}")? == 1.0);
            ensure!(after.get("orana_instances{health=\"disabled\"}")? == 1.0);
            let services = clients.operate(&GetOverview::default())?.services;
            ensure!(after.get("orana_services")? == services as f64 && after.get("orana_configs")? == 1.0);
            for name in [
                "orana_disk_flush_duration_seconds_count",
                "orana_commit_duration_seconds_count",
            ] {
                ensure!(after.get(name)? > before.get(name)?, "{name}");
            }
            ensure!(after.0.keys().eq(before.0.keys()), "clients have added series");
            Ok(())
        })?;

        // Each attempt has its own first scrape, because the servers of other tests share this process and its files.
        eventually(TIMEOUT, || {
            let without = Scrape::of(ports)?.get("process_open_fds")?;
            let connect = |_| TcpStream::connect((Ipv4Addr::LOCALHOST, ports.http));
            let connections = (0..20).map(connect).collect::<Result<Vec<_>, _>>()?;
            let with = Scrape::of(ports)?.get("process_open_fds")?;
            ensure!(
                with >= without + connections.len() as f64,
                "{without} open files, then {with}"
            );
            Ok(())
        })
    });
}

#[tier(basic)]
fn certificates_backups_and_a_nearly_full_state_are_reported() {
    run_scenario("metrics-maintenance", 0, |scenario| {
        let directory = scenario.dir().join("certificates");
        let request = CertificateRequest {
            members: vec!["localhost".to_owned()],
            aliases: Vec::new(),
            clients: Vec::new(),
        };
        create_certificates(&directory, &request)?;
        let of_server = directory.join("localhost").display().to_string();
        let settings = [
            ("certificates", &*of_server),
            ("http-tls", "optional"),
            ("zookeeper-tls", "optional"),
            ("max-state-bytes", "16MiB"),
        ];
        let cluster = ProtocolCluster::start(scenario, 1, &settings)?;
        let ports = cluster.ports[0];
        let clients = ProtocolClients::new(ports)?;
        let scrape = Scrape::of(ports)?;
        let expiry = scrape.get("orana_certificate_expiry_timestamp_seconds{certificate=\"member\"}")?;
        let member = clients.operate(&GetClusterHealth {})?.members.remove(0);
        ensure!(expiry > 2e9 && member.load.certificate_expires_at <= Some(Timestamp::from_secs(expiry as i64)));
        ensure!(
            scrape.get("orana_last_backup_age_seconds").is_err(),
            "there was no backup"
        );
        page_shows(ports, "/cluster", "There is no backup yet")?;

        ensure!(http::request(ports.http, "GET", "/v1/backup", "", "")?.0 == 200);
        eventually(TIMEOUT, || Scrape::of(ports)?.get("orana_last_backup_age_seconds"))?;
        page_shows(ports, "/cluster", "The last backup began")?;

        ensure!(problem(&clients, FindingKind::StorageNearLimit).is_err());
        let mut session = RawClient::connect(ports.zookeeper, 20_000)?;
        for number in 0..28 {
            session.call(&requests::create(
                &format!("/{number}"),
                &vec![1; 500_000],
                NodeMode::Persistent,
            ))?;
        }
        let full = problem(&clients, FindingKind::StorageNearLimit)?;
        ensure!(
            matches!(full.finding, Finding::StorageNearLimit { percent: 80.., .. }),
            "{full:?}"
        );
        page_shows(ports, "/cluster", "% full")
    });
}

#[tier(quick)]
fn the_cluster_page_says_when_the_next_failure_stops_writes_and_draws_each_member() {
    run_scenario("metrics-cluster", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let ports = cluster.ports[0];
        let clients = ProtocolClients::new(ports)?;
        eventually(TIMEOUT, || {
            page_shows(
                ports,
                "/cluster",
                "3 of 3 members are up. Writes would survive one failure.",
            )
        })?;

        // Only the second member gets these requests, and the first one shows them.
        let second = ProtocolClients::new(cluster.ports[1])?;
        let center = second.operate(&GetClusterHealth {})?;
        let query = GetMetricHistory {
            member: Some(center.member.clone()),
        };
        eventually(TIMEOUT, || {
            second.eureka("GET apps", "")?;
            let history = clients.operate(&query)?;
            let latest = history.samples.last().context("no sample")?;
            ensure!(history.member == center.member && latest.requests > 0.0 && latest.clients["eureka"] == 1);
            Ok(())
        })?;
        let lost = center.members.iter().find(|member| member.id == center.member);
        let lost = &lost.context("the second member")?.name;
        page_shows(ports, &format!("/cluster?member={lost}"), "Push delay, p99")?;

        cluster.members.kill(&[1])?;
        eventually(TIMEOUT, || {
            page_shows(
                ports,
                "/cluster",
                "2 of 3 members are up; the next failure stops writes.",
            )
        })?;
        page_shows(ports, "/cluster", &format!("{lost} is not responding"))?;
        let first_seen = problem(&clients, FindingKind::Unreachable)?;
        ensure!(first_seen.subject == *lost && first_seen.at.is_some(), "{first_seen:?}");

        cluster.members.kill(&[2])?;
        eventually(TIMEOUT, || problem(&clients, FindingKind::NoQuorum))?;
        page_shows(
            ports,
            "/cluster",
            "1 of 3 members are available; registrations are provisional",
        )
    });
}

/// `strace` delays the flushes of the real server.
#[tier(interop)]
fn a_slow_disk_is_a_problem_until_it_is_fast_again() {
    run_scenario("metrics-slow-disk", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let clients = ProtocolClients::new(ports)?;
        let mut session = RawClient::connect(ports.zookeeper, 20_000)?;
        session.call(&requests::create("/counter", b"", NodeMode::Persistent))?;
        ensure!(Scrape::of(ports)?.get("orana_disk_slow")? == 0.0);

        let process = cluster.members.server(0).process()?.id();
        let tracer = SyscallTracer::delay_flushes(process, &scenario.dir().join("trace"), Duration::from_secs(2))?;
        let slow = eventually(TIMEOUT, || {
            session.call(&requests::set_data("/counter", b"slow"))?;
            problem(&clients, FindingKind::SlowDisk)
        })?;
        ensure!(
            matches!(slow.finding, Finding::SlowDisk { flush_ms: 2_000.., .. }) && slow.at.is_some(),
            "{slow:?}"
        );
        let scrape = Scrape::of(ports)?;
        ensure!(scrape.get("orana_disk_slow")? == 1.0);
        for name in ["orana_disk_flush_duration_seconds", "orana_commit_duration_seconds"] {
            let fast = scrape.get(&format!("{name}_bucket{{le=\"1.0\"}}"))?;
            ensure!(scrape.get(&format!("{name}_count"))? >= fast + 2.0, "{name}");
        }
        page_shows(ports, "/cluster", "A disk flush takes")?;

        tracer.stop()?;
        eventually(TIMEOUT, || {
            session.call(&requests::set_data("/counter", b"fast"))?;
            ensure!(
                problem(&clients, FindingKind::SlowDisk).is_err(),
                "the disk is still slow"
            );
            Ok(())
        })
    });
}
