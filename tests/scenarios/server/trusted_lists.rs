//! Lists stay right when clients or members fail: a mass expiry is held back, a lost connection is noticed
//! early, and a member without the data refuses to answer. Each test runs on one member and on three, if it
//! can.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::thread::{self, sleep};
use std::time::Duration;

use anyhow::{Result, ensure};
use orana::Application;
use orana::instance::ServiceInstance;
use orana_core::ServiceUrl;
use orana_discovery::Registry;
use orana_tests::clients::admin_client::{AdminClient, ensure_fields};
use orana_tests::clients::http::{self, FORM, JSON};
use orana_tests::clients::raw_client::{ConnectOptions, RawClient};
use orana_tests::clients::requests::{NodeMode, create, exists};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{TreeClient, run_scenario, tier};
use orana_wire::zookeeper::ErrorCode;
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

const TIMEOUT: Duration = Duration::from_secs(15);

#[tier(interop)]
fn clients_that_stop_responding_together_stay_listed_as_suspects() {
    on_one_and_three("mass-expiry", &[("mass-expiry-hold", "14s")], |cluster, near, far| {
        for port in 1..=6 {
            register(near, "never-renewed", port, "4s")?;
        }
        let mut sessions = [7, 8]
            .map(|port| register_session(near, port, 6000))
            .into_iter()
            .collect::<Result<Vec<_>>>()?;
        ensure!(sessions[1].call(&create("/lock", b"", NodeMode::Ephemeral))?.is_ok());
        (1..=6).try_for_each(|port| register(near, "shop", port, "6s"))?;
        // These requests need no disk, so the last signs of life lie close together.
        for session in &mut sessions {
            session.call(&exists("/"))?;
        }
        (1..=6).try_for_each(|port| renew(near, port))?;

        wait_for(far, "shop", 8, 8)?;
        wait_for(far, "never-renewed", 0, 0)?;
        let tree = TreeClient::new(format!("127.0.0.1:{}", far.zookeeper))?;
        ensure!(tree.data("/lock")?.is_none() && tree.children("/services/shop")?.len() == 8);
        ensure!(
            far.eureka_list("shop")?
                .iter()
                .filter(|instance| instance["status"] == "UP")
                .count()
                == 8
        );
        let leader = cluster.members.roles()?.1;
        let leader = cluster.members.server(leader);
        ensure!(leader.status()?["suspects"] == 8);
        ensure!(
            leader
                .http_request("GET", "/metrics", "")?
                .contains("orana_suspect_leases 8")
        );
        ensure!(leader.log().text_from(0).contains("self-preservation activated"));

        // A renewal heals a suspect, and so do a resumed session and a new one.
        renew(near, 1)?;
        let _resumed = RawClient::open(far.zookeeper, &ConnectOptions::resume(4000, sessions[0].session()))?;
        let _new = register_session(near, 8, 4000)?;
        wait_for(far, "shop", 8, 5)?;
        ensure!(
            far.nacos_list("shop")?
                .iter()
                .filter(|host| host["healthy"] == false)
                .count()
                == 5
        );

        // Three clients are no mass, and the time of the suspects ends, too.
        wait_for(far, "shop", 5, 5)?;
        wait_for(far, "shop", 0, 0)
    });
}

#[tier(interop)]
fn unresponsive_connections_of_dubbo_clients_become_suspects() {
    on_one_and_three(
        "mass-expiry-dubbo",
        &[("dubbo-session-timeout", "15s")],
        |_, near, far| {
            // The clients are frozen as soon as this runtime is not driven any more.
            let runtime = Builder::new_current_thread().enable_all().build()?;
            let _clients = runtime.block_on(async {
                let mut clients = Vec::new();
                for port in 1..=6 {
                    let registry =
                        Registry::builder(&ServiceUrl::parse(&format!("dubbo://127.0.0.1:{}", near.dubbo))?).build()?;
                    let url = ServiceUrl::parse(&format!("dubbo://127.0.0.1:{port}/a.Shop?interface=a.Shop"))?;
                    clients.push((registry.register(&url).await?, registry));
                }
                // They answer the first heartbeat. The second one is not due yet.
                tokio::time::sleep(Duration::from_secs(5)).await;
                anyhow::Ok(clients)
            })?;
            sleep(Duration::from_secs(10));
            wait_for(far, "%2Fdubbo%2Fa.Shop%2Fproviders", 6, 6)
        },
    );
}

#[tier(quick)]
fn a_client_whose_connection_was_lost_is_hidden_until_it_returns() {
    on_one_and_three("lost-connection", &[], |_, near, far| {
        let runtime = Runtime::new()?;
        let proxy = TcpProxy::new(near.http)?;
        let application = Application::new("shop").registry(&format!("orana://{}?session=600000", proxy.address()))?;
        let registration =
            runtime.block_on(application.register_instance(&ServiceInstance::new("shop", "127.0.0.1", 1)))?;
        let mut dying = register_session(near, 2, 20_000)?;
        ensure!(dying.call(&create("/lock", b"", NodeMode::Ephemeral))?.is_ok());
        let replaced = register_session(near, 3, 20_000)?;
        let moving = register_session(near, 4, 20_000)?;
        // A script closes its connection after each request.
        (5..=6).try_for_each(|port| register(near, "shop", port, "60s"))?;
        // A member trusts closed connections once it has had quorum for some seconds.
        sleep(Duration::from_secs(6));
        wait_for_ports(far, &[1, 2, 3, 4, 5, 6])?;

        let dying_session = dying.session();
        let moving_session = moving.session();
        drop((runtime, registration, proxy, dying, replaced, moving));
        let _moved = RawClient::open(far.zookeeper, &ConnectOptions::resume(20_000, moving_session))?;
        wait_for_ports(far, &[4, 5, 6])?;
        let tree = TreeClient::new(format!("127.0.0.1:{}", far.zookeeper))?;
        ensure!(tree.data("/services/shop/2")?.is_some() && tree.data("/lock")?.is_some());
        let printed = AdminClient::new(far.http).command("instance list --suspect")?;
        ensure!(printed.matches("lost_connection").count() == 3, "{printed}");

        let _resumed = RawClient::open(far.zookeeper, &ConnectOptions::resume(20_000, dying_session))?;
        let _new = register_session(near, 3, 20_000)?;
        wait_for_ports(far, &[2, 3, 4, 5, 6])
    });
}

#[tier(interop)]
fn the_last_instances_stay_after_a_lost_connection_until_their_sessions_end() {
    on_one_and_three("lost-last", &[], |_, near, far| {
        sleep(Duration::from_secs(6));
        let sessions = (1..=6).map(|port| register_session(near, port, 10_000));
        drop(sessions.collect::<Result<Vec<_>>>()?);
        let api = AdminClient::new(far.http);
        eventually(TIMEOUT, || ensure_fields(&api.get("suspects")?, json!({"total": 6})))?;
        sleep(Duration::from_secs(1));
        wait_for_ports(far, &[1, 2, 3, 4, 5, 6])?;
        wait_for_ports(far, &[])
    });
}

#[tier(interop)]
fn a_hold_needs_more_than_half_of_a_service_and_ends_with_new_instances_or_a_release() {
    on_one_and_three("half-remain", &[], |_, near, far| {
        let mut silent = Vec::new();
        for (service, alive) in [("kept", 6), ("replaced", 2), ("released", 2)] {
            (11..11 + alive).try_for_each(|port| register(near, service, port, "1h"))?;
            (1..=6).try_for_each(|port| register(near, service, port, "6s"))?;
            silent.extend((1..=6).map(|port| format!("/v1/instances/{service}/{port}/lease")));
        }
        for path in &silent {
            ensure!(http::request(near.http, "PUT", path, "", "")?.0 == 204);
        }
        wait_for(far, "kept", 6, 0)?;
        wait_for(far, "replaced", 8, 6)?;
        wait_for(far, "released", 8, 6)?;

        (21..=22).try_for_each(|port| register(near, "replaced", port, "1h"))?;
        wait_for(far, "replaced", 4, 0)?;
        wait_for(far, "released", 8, 6)?;
        let api = AdminClient::new(far.http);
        let printed = api.command("instance evict released --reason crashed")?;
        ensure!(
            printed.contains("evicted 6 suspect instances in namespace `public`"),
            "{printed}"
        );
        wait_for(far, "released", 2, 0)?;
        ensure!(api.get("audit")?.to_string().contains("release suspects"));
        eventually(TIMEOUT, || ensure_fields(&api.get("suspects")?, json!({"total": 0})))
    });
}

#[tier(basic)]
fn an_operator_releases_only_the_suspects_that_it_may_change() {
    run_scenario("release-permissions", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[("lost-connection-grace", "200ms")])?;
        let at = cluster.ports[0];
        let admin = AdminClient::new(at.http).set_up(&cluster.members.server(0).data())?;
        let token = json!({"name": "reader", "role": "operator", "scopes": ["cart", "read:shop"]});
        let reader = admin.with_bearer(&admin.expect(201, "POST /v1/service-accounts", token)?["token"]);
        // After a pause of the server, a closed connection counts as silence.
        let mut port = 0;
        eventually(TIMEOUT, || {
            port += 1;
            drop(register_session(at, port, 20_000)?);
            sleep(Duration::from_secs(1));
            ensure!(admin.get("suspects")?["total"] != 0);
            Ok(())
        })?;
        let released = reader.expect(200, "POST /v1/suspects/release", json!({}))?;
        ensure_fields(&released, json!({"released": 0}))
    });
}

#[tier(basic)]
fn an_instance_that_is_disabled_through_nacos_gets_no_calls_of_other_clients() {
    on_one_and_three("disabled-instance", &[], |_, near, far| {
        let tree = TreeClient::new(format!("127.0.0.1:{}", far.zookeeper))?;
        for (method, enabled, is_serving) in [
            ("POST", true, true),
            ("PUT", false, false),
            ("POST", true, false),
            ("PUT", true, true),
        ] {
            let form = format!("serviceName=shop&ip=127.0.0.1&port=1&enabled={enabled}");
            ensure!(http::request(near.http, method, "/nacos/v1/ns/instance", FORM, &form)?.0 == 200);
            eventually(TIMEOUT, || {
                let is_up = far
                    .eureka_list("shop")?
                    .iter()
                    .any(|instance| instance["status"] == "UP");
                let is_listed = !tree.children("/services/shop")?.is_empty();
                ensure!([is_up, is_listed] == [is_serving; 2], "after {method} {form}");
                Ok(())
            })?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn missed_heartbeats_make_an_instance_unhealthy_only_for_nacos_and_only_without_another_lease() {
    on_one_and_three("missed-beats", &[], |_, near, far| {
        register(near, "shop", 1, "1h")?;
        let metadata = orana_core::percent::encode(
            r#"{"preserved.heart.beat.interval":"500","preserved.heart.beat.timeout":"1000",
                "preserved.ip.delete.timeout":"600000"}"#,
        );
        // The first one is silent no later than the second one.
        for port in [1, 2] {
            let form = format!("serviceName=shop&ip=127.0.0.1&port={port}&metadata={metadata}");
            ensure!(http::request(near.http, "POST", "/nacos/v1/ns/instance", FORM, &form)?.0 == 200);
        }
        eventually(TIMEOUT, || {
            let list = far.nacos_list("shop")?;
            let has = |port, healthy| {
                list.iter()
                    .any(|host| host["port"] == json!(port) && host["healthy"] == json!(healthy))
            };
            ensure!(has(1, true) && has(2, false), "{list:?}");
            Ok(())
        })?;
        let list = far.http_list("shop")?;
        ensure!(
            list.len() == 2 && list.iter().all(|one| one["healthy"] == true),
            "{list:?}"
        );
        eventually(TIMEOUT, || {
            let list = far.eureka_list("shop")?;
            ensure!(
                list.len() == 2 && list.iter().all(|one| one["status"] == "UP"),
                "{list:?}"
            );
            Ok(())
        })
    });
}

#[tier(basic)]
fn a_batch_of_a_eureka_server_keeps_the_order_for_each_instance() {
    on_one_and_three("eureka-batch", &[], |_, near, _| {
        let operation = |action: &str, id: &str| {
            let instance = json!({"instanceId": id, "app": "SHOP", "hostName": id, "ipAddr": "10.0.0.1",
                "status": "UP", "dataCenterInfo": {"name": "MyOwn"}});
            json!({"action": action, "appName": "SHOP", "id": id, "instanceInfo": instance})
        };
        let operations = [("Register", "x"), ("Cancel", "a"), ("Register", "y"), ("Cancel", "x")];
        let batch = json!({"replicationList": operations.map(|(action, id)| operation(action, id))});
        let headers = "Accept: application/json\r\nContent-Type: application/json\r\n";
        let path = "/eureka/peerreplication/batch/";
        let (_, response) = http::request(near.eureka, "POST", path, headers, &batch.to_string())?;
        let results: Value = serde_json::from_str(&response)?;
        let statuses = [0, 1, 2, 3].map(|index| results["responseList"][index]["statusCode"].as_u64());
        ensure!(statuses == [200, 404, 200, 200].map(Some), "{response}");
        let list = near.http_list("shop")?;
        ensure!(list.len() == 1 && list[0]["id"] == "y", "{list:?}");
        Ok(())
    });
}

#[tier(basic)]
fn a_lock_that_contains_an_address_stays_with_its_disconnected_session() {
    run_scenario("lock-with-address", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let ports = cluster.ports[0];
        let tree = TreeClient::new(format!("127.0.0.1:{}", ports.zookeeper))?;
        let mut holder = register_session(ports, 1, 40_000)?;
        let mut rival = register_session(ports, 2, 40_000)?;
        tree.put("/services/jobs", "")?;
        let lock = create(
            "/services/jobs/leader",
            br#"{"address":"127.0.0.1"}"#,
            NodeMode::Ephemeral,
        );
        ensure!(holder.call(&lock)?.is_ok());

        drop(holder);
        // Once the holder's instance is hidden, the server has acted on the lost connection.
        wait_for_ports(ports, &[2])?;
        let reply = rival.call(&lock)?;
        ensure!(reply.header.err == ErrorCode::NodeExists.as_i32(), "{reply:?}");
        ensure!(tree.children("/services/jobs")? == ["leader"]);
        Ok(())
    });
}

#[tier(basic)]
fn metadata_cannot_name_a_class_for_java_clients() {
    on_one_and_three("class-in-metadata", &[], |_, near, far| {
        let body =
            r#"{"service":"shop","id":"a","address":"h:1","ttl":"1h","metadata":{"@class":"a.Evil","b":"kept"}}"#;
        ensure!(http::request(near.http, "POST", "/v1/instances", JSON, body)?.0 == 201);
        let tree = TreeClient::new(format!("127.0.0.1:{}", far.zookeeper))?;
        eventually(TIMEOUT, || {
            let node = String::from_utf8(tree.data("/services/shop/a")?.unwrap_or_default())?;
            for text in [node, json!(far.eureka_list("shop")?).to_string()] {
                ensure!(text.contains("kept") && !text.contains("a.Evil"), "{text}");
            }
            Ok(())
        })
    });
}

#[tier(basic)]
fn a_resumed_stream_reports_a_service_whose_directory_was_removed() {
    on_one_and_three("removed-directory", &[], |_, near, _| {
        let _session = register_session(near, 1, 20_000)?;
        let (_, list) = http::request(near.http, "GET", "/v1/instances/shop", "", "")?;
        let revision = &serde_json::from_str::<Value>(&list)?["revision"];
        let tree = TreeClient::new(format!("127.0.0.1:{}", near.zookeeper))?;
        tree.delete("/services/shop/1")?;
        tree.delete("/services/shop")?;

        let path = format!("/v1/instances/shop?wait=1m&revision={revision}");
        let (status, list) = http::request(near.http, "GET", &path, "", "")?;
        ensure!(status == 200 && list.contains(r#""instances":[]"#), "{status} {list}");
        let mut stream = TcpStream::connect(("127.0.0.1", near.http))?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let head =
            format!("GET /v1/events?topics=service:shop HTTP/1.1\r\nHost: localhost\r\nLast-Event-ID: {revision}");
        stream.write_all(format!("{head}\r\n\r\n").as_bytes())?;
        let mut lines = BufReader::new(stream).lines().map_while(Result::ok).take(30);
        ensure!(lines.any(|line| line.contains(r#""instances":[]"#)), "no event");
        Ok(())
    });
}

#[tier(interop)]
fn a_member_that_has_not_caught_up_gives_no_short_list() {
    run_scenario("not-ready", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let (other, returning) = (cluster.ports[0], cluster.ports[2]);
        for (count, is_wiped) in [(100, false), (200, true)] {
            cluster.members.kill(&[2])?;
            if is_wiped {
                std::fs::remove_dir_all(cluster.members.server(2).data())?;
            }
            (count - 99..=count).try_for_each(|port| register(other, "shop", port, "1h"))?;
            thread::scope(|scope| {
                let readers = [
                    ProtocolPorts::http_list,
                    ProtocolPorts::nacos_list,
                    ProtocolPorts::eureka_list,
                ]
                .map(|list| {
                    scope.spawn(move || {
                        (0..20_000).find_map(|_| {
                            list(&returning, "shop")
                                .inspect_err(|_| sleep(Duration::from_millis(1)))
                                .ok()
                        })
                    })
                });
                cluster.members.restart(&[2])?;
                let first_responses = readers.map(|reader| reader.join().ok().flatten().map(|list| list.len()));
                ensure!(first_responses == [Some(count.into()); 3], "{first_responses:?}");
                Ok(())
            })?;
        }
        Ok(())
    });
}

#[tier(interop)]
fn the_members_share_the_health_checks_and_take_over_those_of_a_lost_member() {
    run_scenario("shared-health-checks", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let (followers, leader) = cluster.members.roles()?;
        let at = cluster.ports[leader];
        // No program listens on these ports.
        let check = |service: &str| {
            for port in 1..=6 {
                let form = format!("serviceName={service}&ip=127.0.0.1&port={port}&ephemeral=false");
                ensure!(http::request(at.http, "POST", "/nacos/v1/ns/instance", FORM, &form)?.0 == 200);
            }
            eventually(TIMEOUT, || {
                let list = at.http_list(service)?;
                ensure!(
                    list.len() == 6 && list.iter().all(|one| one["healthy"] == false),
                    "{list:?}"
                );
                Ok(())
            })
        };
        check("first")?;
        for member in 0..3 {
            eventually(TIMEOUT, || {
                let log = cluster.members.server(member).log().text_from(0);
                ensure!(
                    log.contains("health check of an instance"),
                    "member {member} checks no instance"
                );
                Ok(())
            })?;
        }
        cluster.members.kill(&followers[..1])?;
        check("second")
    });
}

/// The test gets the ports of two followers, or twice those of the only member.
fn on_one_and_three(
    name: &str,
    settings: &[(&str, &str)],
    test: fn(&mut ProtocolCluster, ProtocolPorts, ProtocolPorts) -> Result<()>,
) {
    thread::scope(|scope| {
        for count in [1, 3] {
            scope.spawn(move || {
                run_scenario(&format!("{name}-{count}"), 0, |scenario| {
                    let mut cluster = ProtocolCluster::start(scenario, count, settings)?;
                    let (followers, leader) = cluster.members.roles()?;
                    let [near, far] = [0, 1].map(|index| cluster.ports[*followers.get(index).unwrap_or(&leader)]);
                    test(&mut cluster, near, far)
                })
            });
        }
    });
}

fn register(at: ProtocolPorts, service: &str, port: u16, ttl: &str) -> Result<()> {
    let body = format!(r#"{{"service":"{service}","id":"{port}","address":"127.0.0.1:{port}","ttl":"{ttl}"}}"#);
    ensure!(http::request(at.http, "POST", "/v1/instances", JSON, &body)?.0 == 201);
    Ok(())
}

fn renew(at: ProtocolPorts, port: u16) -> Result<()> {
    ensure!(http::request(at.http, "PUT", &format!("/v1/instances/shop/{port}/lease"), "", "")?.0 == 204);
    Ok(())
}

fn register_session(at: ProtocolPorts, port: u16, timeout_ms: i32) -> Result<RawClient> {
    let mut client = RawClient::connect(at.zookeeper, timeout_ms)?;
    let data =
        orana_wire::discovery::ServiceInstance::new("shop", "127.0.0.1", port).to_plain_json(&port.to_string(), 1);
    ensure!(
        client
            .call(&create(
                &format!("/services/shop/{port}"),
                data.as_bytes(),
                NodeMode::Ephemeral
            ))?
            .is_ok()
    );
    Ok(client)
}

/// Waits until the clients of each protocol get as many instances of `shop`, and HTTP clients exactly these.
fn wait_for_ports(at: ProtocolPorts, ports: &[u16]) -> Result<()> {
    let tree = TreeClient::new(format!("127.0.0.1:{}", at.zookeeper))?;
    eventually(TIMEOUT, || {
        let list = at.http_list("shop")?;
        let has = |port: &u16| list.iter().any(|one| one["address"] == format!("127.0.0.1:{port}"));
        let counts = [
            list.len(),
            at.nacos_list("shop")?.len(),
            at.eureka_list("shop")?.len(),
            tree.children("/services/shop")?.len(),
        ];
        ensure!(
            ports.iter().all(has) && counts == [ports.len(); 4],
            "{counts:?} instead of {ports:?}: {list:?}"
        );
        Ok(())
    })
}

fn wait_for(at: ProtocolPorts, service: &str, listed: usize, suspects: usize) -> Result<()> {
    eventually(TIMEOUT, || {
        let list = at.http_list(service)?;
        let found = (
            list.len(),
            list.iter().filter(|instance| instance["suspect"] == true).count(),
        );
        ensure!(
            found == (listed, suspects),
            "{service}: instances and suspects: {found:?} instead of {listed} and {suspects}"
        );
        Ok(())
    })
}
