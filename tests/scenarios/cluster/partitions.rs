//! One member is isolated. A client that can reach the majority ends up there, whichever protocol it uses. The
//! folder `provisional` has the registrations of those that cannot.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana::Application;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::clients::{http, requests};
use orana_tests::faults::peer_network::PeerNetwork;
use orana_tests::interop::nacos_config_client::{self, NacosConfigClient};
use orana_tests::interop::nacos_sdk::{self, NacosSdk};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TestScenario, run_scenario, tier};
use orana_wire::dubbo::JavaPackage;
use orana_wire::nacos::content_md5;
use orana_wire::nacos::setup::HealthCheckRequest;
use serde_json::json;
use tokio::runtime::Runtime;

const MAX_WAIT: Duration = Duration::from_secs(45);
const SESSION_MS: i32 = 20_000;

#[derive(Clone, Copy, Debug)]
enum PartitionKind {
    Drop,
    Reject,
    /// The member reaches the others, but they do not reach it.
    OneWay,
}

impl PartitionKind {
    fn isolate(self, network: &PeerNetwork, member: usize) -> Result<()> {
        match self {
            PartitionKind::Drop => network.drop_packets_of(member)?,
            PartitionKind::Reject => network.reject_packets_of(member)?,
            PartitionKind::OneWay => network.reject_connections_to(member),
        }
        Ok(())
    }
}

/// Says whether the member still serves a connection or a waiting request.
type IsServed = Box<dyn FnMut() -> bool>;
type Connect = fn(ProtocolPorts) -> Result<IsServed>;

/// Each way in which a client waits for changes.
const SUBSCRIBERS: [(&str, Connect); 6] = [
    ("ZooKeeper", |ports| {
        // An isolated member opens a session only for a client that keeps asking.
        let mut client = eventually(MAX_WAIT, || Ok(RawClient::connect(ports.zookeeper, SESSION_MS)?))?;
        Ok(Box::new(move || client.call(&requests::exists("/")).is_ok()))
    }),
    ("dubbo://", |ports| {
        let mut client = DubboRegistryClient::connect(ports.dubbo, JavaPackage::Apache)?;
        let query = "consumer://127.0.0.1/a.Service?interface=a.Service";
        client.subscribe(query, 1)?;
        Ok(Box::new(move || client.lookup(query).is_ok()))
    }),
    ("Nacos gRPC", |ports| {
        let connection = NacosConnection::open(ports.nacos)?;
        Ok(Box::new(move || connection.call(&HealthCheckRequest {}).is_ok()))
    }),
    ("Nacos long poll", |ports| {
        let headers = format!("{}Long-Pulling-Timeout: 120000\r\n", http::FORM);
        let form = "Listening-Configs=absent%02DEFAULT_GROUP%02%01";
        waiting_request(ports.nacos, "POST /nacos/v1/cs/configs/listener", &headers, form)
    }),
    ("HTTP long poll", |ports| {
        let list = ProtocolClients::new(ports)?.http("GET /v1/instances/absent", "")?;
        let line = format!("GET /v1/instances/absent?wait=2m&revision={}", list["revision"]);
        waiting_request(ports.http, &line, "", "")
    }),
    ("event stream", |ports| {
        waiting_request(ports.http, "GET /v1/events?topics=service:shop", "", "")
    }),
];

/// The request is served until its connection ends.
fn waiting_request(port: u16, line: &str, headers: &str, body: &str) -> Result<IsServed> {
    let mut stream = TcpStream::connect((HOST, port))?;
    let length = body.len();
    let request = format!("{line} HTTP/1.0\r\nHost: localhost\r\n{headers}Content-Length: {length}\r\n\r\n{body}");
    stream.write_all(request.as_bytes())?;
    stream.set_read_timeout(Some(Duration::from_millis(50)))?;
    Ok(Box::new(move || stream.read_to_end(&mut Vec::new()).is_err()))
}

fn connect_all(ports: ProtocolPorts) -> Result<Vec<(&'static str, IsServed)>> {
    let connect = |(name, connect): (&'static str, Connect)| Ok((name, connect(ports).context(name)?));
    SUBSCRIBERS.into_iter().map(connect).collect()
}

/// The names of the subscribers that are served.
fn served(subscribers: &mut [(&'static str, IsServed)]) -> Vec<&'static str> {
    let served = subscribers.iter_mut();
    served
        .filter_map(|(name, is_served)| is_served().then_some(*name))
        .collect()
}

/// Gets the number of a member, and the function that cuts it off.
type PartitionTest = fn(&TestScenario, &ProtocolCluster, usize, &dyn Fn() -> Result<()>) -> Result<()>;

pub(super) fn for_each_partition(name: &str, jvms: usize, test: PartitionTest) {
    thread::scope(|scope| {
        for kind in [PartitionKind::Drop, PartitionKind::Reject, PartitionKind::OneWay] {
            scope.spawn(move || {
                run_scenario(&format!("{name}-{kind:?}"), jvms, |scenario| {
                    let (cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
                    let member = cluster.members.roles()?.0[0];
                    test(scenario, &cluster, member, &|| kind.isolate(&network, member))
                });
            });
        }
    });
}

#[tier(quick)]
fn every_subscriber_and_every_renewal_is_shed() {
    for_each_partition("partition", 0, |_, cluster, member, isolate| {
        let ports = cluster.ports[member];
        let clients = ProtocolClients::new(ports)?;
        let nacos_instance = [("serviceName", "shop"), ("ip", HOST), ("port", "1")];
        clients.nacos("POST ns/instance", &nacos_instance)?;
        clients.register_in_eureka(&eureka_instance("shop", 2))?;
        let http_instance = json!({"service": "shop", "id": "3", "address": "127.0.0.1:3", "ttl": "1h"});
        clients.http("POST /v1/instances", &http_instance.to_string())?;
        let mut subscribers = connect_all(ports)?;
        ensure!(served(&mut subscribers).len() == SUBSCRIBERS.len());

        isolate()?;
        eventually(MAX_WAIT, || {
            let staying = served(&mut subscribers);
            ensure!(staying.is_empty(), "{staying:?} stay at the member");
            Ok(())
        })?;
        for expected in [[503, 503, 503], [200, 200, 204]] {
            let renewals = [
                clients.try_nacos("PUT ns/instance/beat", "", &nacos_instance)?.0,
                clients.try_eureka("PUT apps/SHOP/eureka-2", "")?.0,
                http::request(ports.http, "PUT", "/v1/instances/shop/3/lease", "", "")?.0,
            ];
            ensure!(renewals == expected, "{renewals:?}");
        }
        let polls = [
            clients.try_eureka("GET apps/delta", "")?,
            clients.try_eureka("GET apps/delta", "")?,
        ];
        ensure!(polls.map(|(status, _)| status) == [503, 200]);

        // A load balancer can send a client back here, so it is shed again.
        let mut returned = connect_all(ports)?;
        ensure!(served(&mut returned).len() == SUBSCRIBERS.len());
        eventually(MAX_WAIT, || {
            let staying = served(&mut returned);
            ensure!(staying.is_empty(), "{staying:?} stay after their return");
            Ok(())
        })?;
        Ok(())
    });
}

#[tier(quick)]
fn a_publish_that_failed_in_a_partition_does_not_undo_a_later_rollback() {
    run_scenario("partition-late-write", 0, |scenario| {
        let (cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
        let (followers, leader) = cluster.members.roles()?;
        let isolated = ProtocolClients::new(cluster.ports[followers[0]])?;
        let connected = ProtocolClients::new(cluster.ports[leader])?;
        let config = |data_id, content| [("dataId", data_id), ("group", "SHOP"), ("content", content)];
        isolated.nacos("POST cs/configs", &config("limit", "1"))?;

        network.drop_packets_of(followers[0])?;
        let (status, body) = isolated.try_nacos("POST cs/configs", "", &config("limit", "2"))?;
        ensure!(status == 503, "{status}: {body}");
        connected.nacos("POST cs/configs", &config("limit", "2"))?;
        connected.nacos("POST cs/configs", &config("limit", "3"))?;

        network.repair();
        // The writes of a member keep their order, so nothing older is in flight after this one.
        eventually(MAX_WAIT, || isolated.nacos("POST cs/configs", &config("marker", "1")))?;
        let (_, content) = isolated.try_nacos("GET cs/configs", "", &[("dataId", "limit"), ("group", "SHOP")])?;
        ensure!(content == "3", "the content is `{content}` again");
        Ok(())
    });
}

#[tier(quick)]
fn an_isolated_member_acknowledges_no_write_that_only_matches_its_stale_data() {
    run_scenario("partition-no-op", 0, |scenario| {
        let (cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
        let (followers, _) = cluster.members.roles()?;
        let ports = cluster.ports[followers[0]];
        ProtocolClients::new(ports)?.register_in_eureka(&eureka_instance("shop", 2))?;
        let instance = format!("PUT /v1/services/shop/instances/{HOST}:2");
        let nacos_instance = format!("PUT /nacos/v1/ns/instance?serviceName=shop&ip={HOST}&port=2&enabled=true");
        let nacos_service = "PUT /nacos/v1/ns/service?serviceName=shop&protectThreshold=0.5";
        let writes = [
            (ports.http, instance.as_str(), json!({"enabled": true})),
            (ports.http, "PUT /v1/services/shop/sites", json!({"policy": "local"})),
            (ports.http, "PUT /v1/configs/public/SHOP/limit", json!(1)),
            (ports.nacos, nacos_instance.as_str(), json!({})),
            (ports.nacos, nacos_service, json!({})),
            (ports.eureka, "DELETE /eureka/apps/SHOP/eureka-2/status", json!({})),
        ];
        let api = AdminClient::new(ports.http);
        api.with("If-None-Match: *").expect(201, writes[2].1, "1")?;
        let expect_all = |status| {
            writes.iter().try_for_each(|(port, line, body)| {
                let client = AdminClient::new(*port).with("If-Match: *");
                client.expect(status, line, body).map(drop)
            })
        };
        expect_all(200)?;

        network.drop_packets_of(followers[0])?;
        eventually(MAX_WAIT, || api.expect(503, "GET /health/writable", ""))?;

        // The majority may have changed any of these by now.
        expect_all(503)
    });
}

#[tier(interop)]
fn a_publish_that_waited_for_a_paused_member_does_not_undo_a_later_one() {
    run_scenario("pause-late-write", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let (followers, leader) = cluster.members.roles()?;
        let paused = cluster.ports[followers[0]];
        let config = |data_id, content| [("dataId", data_id), ("group", "SHOP"), ("content", content)];

        cluster.members.pause(followers[0])?;
        let form = "dataId=limit&group=SHOP&content=2";
        let mut is_waiting = waiting_request(paused.nacos, "POST /nacos/v1/cs/configs", http::FORM, form)?;
        // Longer than a Nacos client waits.
        thread::sleep(Duration::from_secs(4));
        ProtocolClients::new(cluster.ports[leader])?.nacos("POST cs/configs", &config("limit", "3"))?;
        cluster.members.resume(followers[0])?;

        let resumed = ProtocolClients::new(paused)?;
        eventually(MAX_WAIT, || {
            ensure!(!is_waiting(), "the old request has no response");
            resumed.nacos("POST cs/configs", &config("marker", "1"))
        })?;
        let (_, content) = resumed.try_nacos("GET cs/configs", "", &[("dataId", "limit"), ("group", "SHOP")])?;
        ensure!(content == "3", "the content is `{content}`");
        Ok(())
    });
}

#[tier(interop)]
fn a_drain_names_the_member_that_it_cannot_ask() {
    for_each_partition("partition-drain", 0, |_, cluster, member, isolate| {
        let api = AdminClient::new(cluster.ports[cluster.members.roles()?.1].http);
        let instance = json!({"service": "shop", "address": "127.0.0.1:1", "ttl": "1h"});
        api.expect(201, "POST /v1/instances", instance)?;
        let line = "GET /v1/events?topics=service:shop";
        let _subscriber = waiting_request(cluster.ports[member].http, line, "", "")?;
        isolate()?;
        let printed = api.command("drain 127.0.0.1:1 --force")?;
        let status = api.get("drains/127.0.0.1:1?wait=5s")?;
        let silent = status["unresponsive_members"].as_array().context("a list")?;
        ensure!(silent.len() == 1 && status["safe"] == false, "{status}");
        ensure!(!printed.contains("safe to stop"), "{printed}");
        Ok(())
    });
}

#[tier(basic)]
fn an_isolated_member_serves_a_config_but_does_not_move_its_listener_back() {
    run_scenario("partition-listener", 0, |scenario| {
        let (cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
        let (followers, leader) = cluster.members.roles()?;
        let isolated = ProtocolClients::new(cluster.ports[followers[0]])?;
        let config = |content| [("dataId", "limit"), ("group", "SHOP"), ("content", content)];
        isolated.nacos("POST cs/configs", &config("1"))?;
        network.drop_packets_of(followers[0])?;
        ProtocolClients::new(cluster.ports[leader])?.nacos("POST cs/configs", &config("2"))?;

        let changes_for = |content: &str| -> Result<String> {
            let listened = format!("limit\u{2}SHOP\u{2}{}\u{1}", content_md5(content.as_bytes()));
            let headers = "Long-Pulling-Timeout: 30000\r\nLong-Pulling-Timeout-No-Hangup: true\r\n";
            let fields = [("Listening-Configs", listened.as_str())];
            Ok(isolated.try_nacos("POST cs/configs/listener", headers, &fields)?.1)
        };
        ensure!(changes_for("2")?.trim().is_empty(), "the listener is sent back");
        eventually(MAX_WAIT, || {
            ensure!(isolated.try_nacos("GET cs/configs", "", &config("")[..2])? == (200, "1".to_owned()));
            Ok(())
        })?;
        network.repair();
        eventually(MAX_WAIT, || {
            ensure!(changes_for("1")?.contains("limit") && changes_for("2")?.trim().is_empty());
            Ok(())
        })
    });
}

#[tier(releases)]
fn real_clients_follow_the_quorum() {
    for_each_partition("partition-clients", 3, |scenario, cluster, member, isolate| {
        let nacos = cluster.addresses(|ports| ports.nacos);
        let quorum = ProtocolClients::new(cluster.ports[cluster.members.roles()?.1])?;
        let publish = |text| {
            let fields = [("dataId", "shop.yaml"), ("group", "G"), ("content", text)];
            quorum.nacos("POST cs/configs", &fields)
        };
        publish("before")?;
        let mut namings = Vec::new();
        for (port, program) in [(1, &nacos_sdk::JAVA_1), (2, &nacos_sdk::JAVA_2)] {
            let mut naming = NacosSdk::start(scenario, program, &format!("naming-{port}"), &nacos, None)?;
            naming.register("shop", port, &[])?;
            naming.subscribe("shop")?;
            namings.push(naming);
        }
        let mut config = NacosConfigClient::start(scenario, &nacos_config_client::JAVA_3, "config", &nacos, &[])?;
        config.wait_until_ready()?;
        config.listen("shop.yaml", "G")?;
        // The clients above choose their member. These ones start at the isolated member.
        let runtime = Runtime::new()?;
        let ports = cluster.ports[member];
        let mut watches = Vec::new();
        // A client is shed once, so its next address must be another member.
        let others = |port_of: fn(&ProtocolPorts) -> u16| {
            let others = cluster.ports.iter().filter(|other| other.http != ports.http);
            Vec::from_iter(others.map(|other| format!("{HOST}:{}", port_of(other)))).join(",")
        };
        for registry in [
            format!("orana://{HOST}:{}", ports.http),
            format!("nacos://{HOST}:{}?backup={}", ports.nacos, others(|ports| ports.nacos)),
            format!(
                "zookeeper://{HOST}:{}?backup={}",
                ports.zookeeper,
                others(|ports| ports.zookeeper)
            ),
        ] {
            let application = Application::new("web").registry(&registry)?;
            let watch = runtime.block_on(application.instances("shop"))?;
            watches.push((registry, application, watch));
        }

        isolate()?;
        publish("during")?;
        let instance = json!({"service": "shop", "address": "127.0.0.1:3", "ttl": "1h"});
        quorum.http("POST /v1/instances", &instance.to_string())?;
        let since = Instant::now();
        // Longer than the lease of a Nacos instance.
        while since.elapsed() < Duration::from_secs(40) {
            let list = quorum.ports.nacos_list("shop")?;
            let healthy = list.iter().filter(|host| host["healthy"] == true).count();
            ensure!(healthy == 3, "after {:.1?}: {list:?}", since.elapsed());
            thread::sleep(Duration::from_millis(200));
        }
        config.wait_for_change("shop.yaml", "G", "during")?;
        for naming in &mut namings {
            naming.wait_for_ports("shop", &[1, 2, 3])?;
        }
        for (registry, _, watch) in &watches {
            ensure!(watch.current().len() == 3, "{registry}: {:?}", watch.current());
        }
        Ok(())
    });
}
