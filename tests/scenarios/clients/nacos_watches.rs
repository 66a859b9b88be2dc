//! Fuzzy watches of nacos-client 3, and the lists of clients that consoles read. The client is connected to
//! one member of three, and the requests go to another one.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::http;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{InteropProcess, JavaProgram, run_scenario, scenario::eventually, tier};
use orana_wire::nacos::content_md5;
use serde_json::{Value, json};

const WATCHER: JavaProgram = JavaProgram {
    project: "nacos3",
    main: "org.orana.interop.NacosFuzzyPeer",
    with_sources_of: &["nacosclient"],
};
const TIMEOUT: Duration = Duration::from_secs(60);

/// The body of a successful response; a text if it is not JSON.
fn send(port: u16, method: &str, path: &str) -> Result<Value> {
    let (status, body) = http::request(port, method, &format!("/nacos/{path}"), "", "")?;
    ensure!(status == 200, "{method} {path}: {status} {body}");
    Ok(serde_json::from_str(&body).unwrap_or(Value::String(body)))
}

/// Publishes or removes a persistent instance and a configuration with this name.
fn change(port: u16, method: &str, name: &str) -> Result<()> {
    eventually(TIMEOUT, || {
        let instance = format!("v1/ns/instance?serviceName={name}&ip=127.0.0.1&port=1&ephemeral=false");
        send(port, method, &instance)?;
        send(
            port,
            method,
            &format!("v1/cs/configs?dataId={name}&group=G&content=c&desc=d"),
        )
        .map(drop)
    })
}

/// Waits for these events in any order. Events of the first lists can arrive late.
fn expect_events(watcher: &mut InteropProcess, expected: &[&str]) -> Result<()> {
    let mut missing: BTreeSet<_> = expected.iter().copied().collect();
    while !missing.is_empty() {
        let event = watcher
            .wait_for("EVENT", TIMEOUT)
            .with_context(|| format!("missing: {missing:?}"))?;
        let is_initial = event.starts_with("ADD_") && event.ends_with(" shop-1");
        ensure!(missing.remove(&*event) || is_initial, "unexpected: {event}");
    }
    Ok(())
}

#[tier(interop)]
fn a_pattern_reports_new_and_removed_names_also_after_a_restart() {
    run_scenario("nacos-watches", 1, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        let (own, other) = (cluster.ports[0].nacos, cluster.ports[1].nacos);
        for name in ["shop-1", "watcher", "stock"] {
            change(own, "POST", name)?;
        }
        let mut watcher = scenario.start_program(&WATCHER, "watcher", &[&format!("127.0.0.1:{own}"), "shop*"])?;
        let first = watcher.wait_for("READY", TIMEOUT)?;
        ensure!(first == "[public@@DEFAULT_GROUP@@shop-1] [shop-1+G+public]", "{first}");
        for name in ["stock-2", "shop-2"] {
            change(other, "POST", name)?;
        }
        expect_events(&mut watcher, &["ADD_SERVICE shop-2", "ADD_CONFIG shop-2"])?;
        change(other, "DELETE", "shop-2")?;
        expect_events(&mut watcher, &["DELETE_SERVICE shop-2", "DELETE_CONFIG shop-2"])?;
        check_clients(own, other)?;
        check_configs(other)?;

        cluster.members.server(0).kill()?;
        change(other, "DELETE", "shop-1")?;
        change(other, "POST", "shop-3")?;
        let members = send(other, "GET", "v1/core/cluster/nodes")?;
        let states = members["data"]
            .as_array()
            .context("members")?
            .iter()
            .map(|member| &member["state"]);
        ensure!(
            states.clone().count() == 3 && states.filter(|state| *state == "UP").count() == 2,
            "{members}"
        );
        cluster.members.server(0).restart()?;
        expect_events(
            &mut watcher,
            &[
                "DELETE_SERVICE shop-1",
                "DELETE_CONFIG shop-1",
                "ADD_SERVICE shop-3",
                "ADD_CONFIG shop-3",
            ],
        )
    });
}

fn check_clients(own: u16, other: u16) -> Result<()> {
    let client =
        |port, path: &str| Ok::<_, anyhow::Error>(send(port, "GET", &format!("v2/ns/client{path}"))?["data"].take());
    let subscribers = send(other, "GET", "v1/ns/service/subscribers?serviceName=watcher")?;
    ensure!(
        subscribers["count"] == 1 && subscribers["subscribers"][0]["ip"] == "127.0.0.1",
        "{subscribers}"
    );
    let subscribers = client(other, "/service/subscriber/list?serviceName=watcher")?;
    let id = subscribers[0]["clientId"].as_str().context("a subscriber")?;
    let publishers = client(own, "/service/publisher/list?serviceName=watcher&port=9")?;
    ensure!(
        publishers == json!([{"clientId": id, "ip": "10.0.0.9", "port": 9, "cluster": "DEFAULT"}]),
        "{publishers}"
    );
    let all = client(own, "/list")?;
    let has = |id: &str| all.as_array().is_some_and(|all| all.contains(&id.into()));
    ensure!(has(id) && has("127.0.0.1:1#false"), "{all}");
    let described = client(own, &format!("?clientId={id}"))?;
    ensure!(described["version"] == "Nacos-Java-Client:v3.0.3", "{described}");
    for list in ["publish", "subscribe"] {
        let services = client(own, &format!("/{list}/list?clientId={id}"))?;
        ensure!(
            services[0]["serviceName"] == "watcher" && services[1].is_null(),
            "{services}"
        );
    }
    ensure!(http::request(own, "GET", "/nacos/v2/ns/client?clientId=x", "", "")?.0 == 404);
    change(other, "DELETE", "stock-2")?;
    send(other, "POST", "v1/ns/instance?serviceName=watcher&ip=127.0.0.1&port=2")?;
    eventually(TIMEOUT, || {
        let pushes = send(own, "GET", "v1/ns/operator/push/state")?;
        ensure!(
            pushes["succeed"].as_u64() > Some(0) && pushes["ratio"] == 1.0,
            "{pushes}"
        );
        Ok(())
    })?;
    ensure!(send(own, "GET", "v1/ns/operator/switches")?["clientBeatInterval"] == 5000);
    ensure!(
        http::request(
            own,
            "PUT",
            "/nacos/v1/ns/operator/switches?entry=check&value=false",
            "",
            ""
        )?
        .0 == 501
    );
    Ok(())
}

fn check_configs(port: u16) -> Result<()> {
    eventually(TIMEOUT, || {
        let listeners = send(port, "GET", "v1/cs/configs/listener?dataId=watcher&group=G")?;
        // The keys are the addresses that the clients declare, which depend on the host.
        let checksums = listeners["lisentersGroupkeyStatus"].as_object().context("listeners")?;
        ensure!(checksums.values().eq([&json!(content_md5("c"))]), "{listeners}");
        Ok(())
    })?;
    ensure!(send(port, "GET", "v1/cs/configs/catalog?dataId=stock&group=G")?["data"]["desc"] == "d");
    let id_of = |name: &str| {
        let all = send(port, "GET", "v1/cs/history/configs?tenant=")?;
        let found = all
            .as_array()
            .context("a list")?
            .iter()
            .find(|config| config["dataId"] == name);
        Ok::<_, anyhow::Error>(found.and_then(|config| config["id"].as_str().map(str::to_owned)))
    };
    let id = id_of("stock")?.context("the configuration is not listed")?;
    send(port, "DELETE", &format!("v1/cs/configs?delType=ids&ids=1,{id}"))?;
    ensure!(id_of("stock")?.is_none() && id_of("watcher")?.is_some());
    Ok(())
}
