//! What a client makes the server hold has a bound. At the bound, that client gets an error and the others go on.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::clients::protocol_clients::{HOST, ProtocolClients, eureka_instance};
use orana_tests::clients::raw_client::RawClient;
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};
use orana_tests::{run_scenario, tier};
use orana_wire::dubbo::url::JavaPackage;
use orana_wire::nacos::Instance;
use orana_wire::nacos::config::{ConfigBatchListenRequest, ConfigListenContext, NacosConfigKey};
use orana_wire::nacos::naming::{InstanceRequest, NacosServiceKey, RegisterOp, SubscribeServiceRequest};
use orana_wire::zookeeper::{ClientRequest, ErrorCode};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(30);
const SESSION_MS: i32 = 20_000;

fn with_server(
    name: &str,
    settings: &[(&str, &str)],
    test: impl FnOnce(&mut ProtocolCluster, &ProtocolClients) -> Result<()>,
) {
    run_scenario(name, 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, settings)?;
        let clients = ProtocolClients::new(cluster.ports[0])?;
        test(&mut cluster, &clients)
    });
}

/// Fails unless the request has failed with this text.
fn ensure_rejected<T>(result: Result<T>, reason: &str) -> Result<()> {
    let Err(error) = result else {
        bail!("the request was accepted; expected `{reason}`")
    };
    ensure!(format!("{error:#}").contains(reason), "expected `{reason}`: {error:#}");
    Ok(())
}

fn call(client: &mut RawClient, request: &ClientRequest<'_>) -> Result<()> {
    let code = client.call(request)?.header.err;
    ensure!(code != ErrorCode::OperationTimeout.as_i32(), "operation timeout");
    ensure!(code == 0 || code == ErrorCode::NoNode.as_i32(), "error {code}");
    Ok(())
}

fn service(name: &str) -> NacosServiceKey {
    NacosServiceKey {
        namespace: "public".into(),
        group_name: "DEFAULT_GROUP".into(),
        service_name: name.into(),
    }
}

fn publish(clients: &ProtocolClients, namespace: &str, key: &str, text: &str) -> Result<Value> {
    let fields = [
        ("tenant", namespace),
        ("dataId", key),
        ("group", "G"),
        ("content", text),
    ];
    clients.nacos("POST cs/configs", &fields)
}

type Register = fn(&ProtocolClients, u16, &str) -> Result<()>;

/// Registers an instance of `shop` with a port and a value in its metadata.
const REGISTRARS: [(&str, Register); 4] = [
    ("HTTP", |clients, port, value| {
        let instance =
            json!({"service": "shop", "address": format!("{HOST}:{port}"), "ttl": "1h", "metadata": {"a": value}});
        clients.http("POST /v1/instances", &instance.to_string()).map(drop)
    }),
    ("Nacos HTTP", |clients, port, value| {
        let metadata = json!({"a": value}).to_string();
        let fields = [
            ("serviceName", "shop"),
            ("ip", HOST),
            ("port", &port.to_string()),
            ("metadata", &metadata),
        ];
        clients.nacos("POST ns/instance", &fields).map(drop)
    }),
    ("Nacos gRPC", |clients, port, value| {
        let instance = Instance::new(HOST, port, BTreeMap::from([("a".to_owned(), value.to_owned())]));
        let request = InstanceRequest::new(service("shop"), RegisterOp::RegisterInstance, instance);
        NacosConnection::open(clients.ports.nacos)?.call(&request).map(drop)
    }),
    ("Eureka", |clients, port, value| {
        let mut instance = eureka_instance("shop", port);
        instance["metadata"] = json!({"a": value});
        clients.register_in_eureka(&instance)
    }),
];

#[tier(basic)]
fn a_full_server_rejects_data_and_keeps_registering_until_data_are_deleted() {
    with_server("state-limit", &[("max-state-bytes", "4MiB")], |cluster, clients| {
        let text = "x".repeat(50_000);
        let mut writer = RawClient::connect(clients.ports.zookeeper, SESSION_MS)?;
        call(&mut writer, &requests::create("/counter", b"1", NodeMode::Persistent))?;
        let published = (0..100).take_while(|key| publish(clients, "", &format!("k{key}"), &text).is_ok());
        let published = published.count();
        ensure!(
            (30..45).contains(&published),
            "{published} texts fit, each with one version"
        );

        ensure_rejected(publish(clients, "dev", "other", &text), "max-state-bytes")?;
        // A node has no history, so it may fit where a configuration does not.
        for path in ["/rest-1", "/rest-2", "/rest-3"] {
            writer.call(&requests::create(path, text.as_bytes(), NodeMode::Persistent))?;
        }
        let create = requests::create("/data", text.as_bytes(), NodeMode::Persistent);
        ensure_rejected(call(&mut writer, &create), "operation timeout")?;
        let grow = requests::set_data("/counter", text.as_bytes());
        ensure_rejected(call(&mut writer, &grow), "operation timeout")?;
        call(&mut writer, &requests::set_data("/counter", b"2"))?;
        for (port, (protocol, register)) in (1..).zip(REGISTRARS) {
            register(clients, port, &text).context(protocol)?;
        }
        let mut session = RawClient::connect(clients.ports.zookeeper, SESSION_MS)?;
        call(&mut session, &requests::create("/lock", b"", NodeMode::Ephemeral))?;
        let mut dubbo = DubboRegistryClient::connect(clients.ports.dubbo, JavaPackage::Apache)?;
        dubbo.register("dubbo://127.0.0.1:1/a.Shop?interface=a.Shop")?;
        let api = AdminClient::new(clients.ports.http);
        api.command("drain 127.0.0.1:1 --force")?;
        ensure!(api.get("self-check")?.to_string().contains("max-state-bytes"));

        for key in 0..published {
            clients.nacos("DELETE cs/configs", &[("dataId", &format!("k{key}")), ("group", "G")])?;
        }
        call(&mut writer, &create)?;
        ensure!(
            cluster
                .members
                .server(0)
                .log()
                .text_from(0)
                .contains("write rejected: the registry holds")
        );
        Ok(())
    });
}

#[tier(basic)]
fn the_versions_of_deleted_configs_do_not_keep_a_server_full() {
    with_server("state-history", &[("max-state-bytes", "4MiB")], |_, clients| {
        let text = |version: usize| format!("{version}{}", "x".repeat(100_000));
        let versions = (0..100).take_while(|version| publish(clients, "", "a", &text(*version)).is_ok());
        ensure!(versions.count() < 100);
        // The text itself frees only a little.
        clients.nacos("DELETE cs/configs", &[("dataId", "a"), ("group", "G")])?;
        eventually(TIMEOUT, || publish(clients, "", "b", &"x".repeat(500_000)).map(drop))
    });
}

#[tier(basic)]
fn a_quota_stops_only_its_namespace() {
    with_server("namespace-quota", &[("namespace-quotas", "dev=1MiB")], |_, clients| {
        let text = "x".repeat(100_000);
        let rejection = (0..20).find_map(|key| publish(clients, "dev", &format!("k{key}"), &text).err());
        ensure_rejected(
            Err::<(), _>(rejection.context("the quota has no effect")?),
            "the namespace `dev`",
        )?;
        let metadata = json!({"a": "x".repeat(200_000)}).to_string();
        let register = |name: &str| {
            let fields = [
                ("namespaceId", "dev"),
                ("serviceName", name),
                ("ip", HOST),
                ("port", "1"),
                ("ephemeral", "false"),
                ("metadata", &metadata),
            ];
            clients.nacos("POST ns/instance", &fields)
        };
        // The second name has no path in the tree.
        for name in ["a", "a/b"] {
            ensure_rejected(register(name), "the namespace `dev`")?;
        }
        (0..20).try_for_each(|key| publish(clients, "test", &format!("k{key}"), &text).map(drop))?;
        let instance = [
            ("namespaceId", "dev"),
            ("serviceName", "shop"),
            ("ip", HOST),
            ("port", "1"),
        ];
        clients.nacos("POST ns/instance", &instance).map(drop)
    });
}

#[tier(basic)]
fn one_address_cannot_take_the_room_for_all_leases() {
    with_server("lease-share", &[("max-state-bytes", "1MiB")], |_, clients| {
        let grant = || clients.http("POST /v1/leases", r#"{"ttl":"1h"}"#);
        (0..500).try_for_each(|_| grant().map(drop))?;
        ensure_rejected(grant(), "500 leases")?;
        publish(clients, "", "a", "text").map(drop)
    });
}

#[tier(basic)]
fn a_small_request_does_not_multiply_a_large_instance() {
    with_server("multiplied-instance", &[], |_, clients| {
        let mut instance = eureka_instance("shop", 1);
        instance["lastDirtyTimestamp"] = json!("9999");
        for id in 0..40 {
            instance["instanceId"] = json!(format!("id-{id}"));
            clients.register_in_eureka(&instance)?;
        }
        let beat =
            json!({"action": "Heartbeat", "appName": "SHOP", "id": "id-0", "lastDirtyTimestamp": 1, "status": "UP"});
        let batch = json!({"replicationList": vec![beat; 100]});
        let response = clients
            .eureka("POST peerreplication/batch/", &batch.to_string())?
            .to_string();
        ensure!(
            response.matches("\"statusCode\":409").count() == 100 && response.matches("instanceId").count() == 32,
            "{response}"
        );

        let metadata = json!({"a": "x".repeat(200_000)}).to_string();
        clients.nacos(
            "PUT ns/instance",
            &[
                ("serviceName", "shop"),
                ("ip", HOST),
                ("port", "1"),
                ("metadata", &metadata),
            ],
        )?;
        ensure!(clients.ports.eureka_list("shop")?.len() == 5);
        Ok(())
    });
}

#[tier(interop)]
fn a_command_that_is_too_large_for_the_members_is_rejected() {
    run_scenario("large-command", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 3, &[("max-request-bytes", "40MiB")])?;
        let mut client = RawClient::connect(cluster.ports[0].zookeeper, SESSION_MS)?;
        let reply = client.call(&requests::create("/large", &vec![0; 33 << 20], NodeMode::Persistent))?;
        ensure!(reply.header.err == ErrorCode::BadArguments.as_i32());
        call(&mut client, &requests::create("/small", b"", NodeMode::Persistent))
    });
}

/// Keeps subscriptions alive.
type Subscriptions = Box<dyn std::any::Any>;
type Subscribe = fn(ProtocolPorts, &[String]) -> Result<Subscriptions>;

/// Each way in which one connection follows many names.
const SUBSCRIBERS: [(&str, &str, Subscribe); 6] = [
    ("ZooKeeper", "operation timeout", |ports, names| {
        let mut client = RawClient::connect(ports.zookeeper, SESSION_MS)?;
        for name in names {
            let path = format!("/{}", name.repeat(8));
            call(&mut client, &ClientRequest::Exists(requests::with_watch(&path)))?;
        }
        Ok(Box::new(client))
    }),
    ("dubbo://", SHARE_SETTING, |ports, names| {
        let mut client = DubboRegistryClient::connect(ports.dubbo, JavaPackage::Apache)?;
        for (listener, name) in (1..).zip(names) {
            client.subscribe(&format!("consumer://127.0.0.1/{name}?interface={name}"), listener)?;
        }
        Ok(Box::new(client))
    }),
    ("Nacos services", SHARE_SETTING, |ports, names| {
        let connection = NacosConnection::open(ports.nacos)?;
        for name in names {
            connection.call(&SubscribeServiceRequest::new(service(name), true, String::new()))?;
        }
        Ok(Box::new(connection))
    }),
    ("Nacos listeners", SHARE_SETTING, |ports, names| {
        let context = |name: &String| ConfigListenContext {
            key: NacosConfigKey {
                data_id: name.clone(),
                group: "G".to_owned(),
                tenant: String::new(),
            },
            md5: String::new(),
        };
        let connection = NacosConnection::open(ports.nacos)?;
        connection.call(&ConfigBatchListenRequest::new(
            true,
            names.iter().map(context).collect(),
        ))?;
        Ok(Box::new(connection))
    }),
    ("Nacos long poll", SHARE_SETTING, |ports, names| {
        let keys: String = names.iter().map(|name| format!("{name}\x02G\x02\x01")).collect();
        let response =
            ProtocolClients::new(ports)?.nacos("POST cs/configs/listener", &[("Listening-Configs", &keys)])?;
        Ok(Box::new(response))
    }),
    ("event stream", SHARE_SETTING, |ports, names| {
        let topics: BTreeMap<_, _> = names
            .iter()
            .map(|name| (format!("service:{name}"), Value::Null))
            .collect();
        Ok(Box::new(open_stream(ports, &json!(topics))?))
    }),
];
const SHARE_SETTING: &str = "max-subscription-bytes";

fn open_stream(ports: ProtocolPorts, topics: &Value) -> Result<BufReader<TcpStream>> {
    let body = topics.to_string();
    let mut stream = TcpStream::connect((HOST, ports.http))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let head = format!(
        "POST /v1/events HTTP/1.0\r\nHost: localhost\r\nContent-Length: {}\r\n",
        body.len()
    );
    stream.write_all(format!("{head}{}\r\n{body}", http::JSON).as_bytes())?;
    let mut reader = BufReader::new(stream);
    let mut status = String::new();
    reader.read_line(&mut status)?;
    if !status.contains(" 200 ") {
        bail!("{status}{}", std::io::read_to_string(reader)?);
    }
    Ok(reader)
}

#[tier(basic)]
fn a_client_with_too_many_subscriptions_is_rejected_and_the_others_subscribe() {
    let settings = [(SHARE_SETTING, "3MiB")];
    with_server("subscription-share", &settings, |cluster, clients| {
        let names = |prefix: &str, count: usize| -> Vec<String> {
            (0..count)
                .map(|number| format!("{prefix}{number}{}", "x".repeat(100)))
                .collect()
        };
        for (protocol, reason, subscribe) in SUBSCRIBERS {
            ensure_rejected(subscribe(clients.ports, &names("rejected", 2000)), reason).context(protocol)?;
            eventually(TIMEOUT, || {
                let metrics = cluster.members.server(0).http_request("GET", "/metrics", "")?;
                ensure!(
                    metrics.contains("orana_subscription_bytes 0\n"),
                    "{protocol} has left subscriptions"
                );
                Ok(())
            })?;
        }

        let [.., (_, _, follow)] = SUBSCRIBERS;
        let greedy = (0..10).map_while(|round| follow(clients.ports, &names(&format!("greedy{round}-"), 250)).ok());
        let greedy: Vec<Subscriptions> = greedy.collect();
        ensure!((1..10).contains(&greedy.len()));
        for (protocol, _, subscribe) in SUBSCRIBERS {
            subscribe(clients.ports, &names("modest", 20)).context(protocol)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn large_metadata_are_rejected_and_a_list_that_is_too_large_fails_alone() {
    with_server("large-metadata", &[], |cluster, clients| {
        for (port, (protocol, register)) in (1..).zip(REGISTRARS) {
            ensure_rejected(register(clients, port, &"x".repeat(300_000)), "bytes of metadata").context(protocol)?;
            register(clients, port, &"x".repeat(100_000)).context(protocol)?;
        }

        let subscriber = NacosConnection::open(clients.ports.nacos)?;
        let own = Instance::new(HOST, 1, BTreeMap::new());
        subscriber.call(&InstanceRequest::new(
            service("cart"),
            RegisterOp::RegisterInstance,
            own,
        ))?;
        let subscribe = |name| subscriber.call(&SubscribeServiceRequest::new(service(name), true, String::new()));
        subscribe("shop")?;
        let [(_, register), ..] = REGISTRARS;
        (10..55).try_for_each(|port| register(clients, port, &"x".repeat(250_000)))?;
        eventually(TIMEOUT, || {
            ensure!(
                cluster
                    .members
                    .server(0)
                    .log()
                    .text_from(0)
                    .contains("keep their previous list")
            );
            Ok(())
        })?;
        ensure_rejected(subscribe("shop"), "reduce the metadata")?;
        subscribe("cart")?;
        ensure!(clients.ports.nacos_list("cart")?.len() == 1);
        Ok(())
    });
}

#[tier(basic)]
fn a_search_returns_a_page_of_limited_size() {
    with_server("search-page", &[], |_, clients| {
        let text = "x".repeat(6 << 20);
        (0..3).try_for_each(|key| publish(clients, "", &format!("k{key}"), &text).map(drop))?;
        let search = |size| {
            clients.nacos(
                "GET cs/configs",
                &[("search", "blur"), ("pageNo", "1"), ("pageSize", size)],
            )
        };
        ensure_rejected(search("100"), "smaller `pageSize`")?;
        ensure!(search("1")?["totalCount"] == 3);
        Ok(())
    });
}
