//! The operator commands `ls`, `get` and `stat` against either server, and `check_services` and `status`
//! against the admin API of Orana.

use std::process::{Command, Output};

use anyhow::{Result, ensure};
use orana_tests::host::paths;
use orana_tests::{ServerProduct, ServerSetup, TestScenario, TreeClient, run_scenario, tier};
use serde_json::{Value, json};

#[tier(basic, upstream)]
fn nodes_are_listed_read_and_described_through_the_zookeeper_protocol() {
    run_scenario("cli-nodes", 0, check_nodes);
}

#[tier(basic, upstream)]
fn registrations_are_shown_as_services() {
    run_scenario("cli-services", 0, check_services);
}

fn check_nodes(scenario: &TestScenario) -> Result<()> {
    let server = scenario.start_default_server()?;
    let tree = TreeClient::new(server.address())?;
    tree.put("/shop/b", "second")?;
    tree.put("/shop/a", "first")?;
    let ask = |command: &str, path: &str, more: &[&str]| {
        let registry = format!("zookeeper://{}", server.address());
        orana(&[&["znode", command, path, "--registry", &registry], more].concat())
    };

    ensure!(ask("list", "/shop", &[])? == (Some(0), "a\nb\n".into()));
    ensure!(ask("list", "/shop/a", &[])? == (Some(0), String::new()));
    ensure!(ask("get", "/shop/a", &[])? == (Some(0), "first\n".into()));

    let (_, out) = ask("stat", "/shop", &["-o", "json"])?;
    let stat: Value = serde_json::from_str(&out)?;
    ensure!(stat["path"] == "/shop" && stat["stat"]["numChildren"] == 2, "{out}");
    let (_, out) = ask("get", "/shop/a", &["-o", "json"])?;
    let node: Value = serde_json::from_str(&out)?;
    ensure!(node["data"] == "first" && node["stat"]["dataLength"] == 5, "{out}");

    for command in ["list", "get", "stat"] {
        ensure!(ask(command, "/absent", &[])? == (Some(3), String::new()), "{command}");
    }
    Ok(())
}

fn check_services(scenario: &TestScenario) -> Result<()> {
    // Only Orana has this API, whatever the tier tests.
    let server = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
    let tree = TreeClient::new(server.address())?;
    let node = |protocol: &str, host: &str, more: &str| {
        format!("{protocol}%3A%2F%2F{host}%2Fcom.shop.Cart%3Finterface%3Dcom.shop.Cart{more}")
    };
    for host in ["10.0.0.1%3A20880", "10.0.0.2%3A20880"] {
        tree.put(
            &format!(
                "/dubbo/com.shop.Cart/providers/{}",
                node("dubbo", host, "%26version%3D1.0.0")
            ),
            "",
        )?;
    }
    tree.put(
        &format!(
            "/dubbo/com.shop.Cart/consumers/{}",
            node("consumer", "10.0.0.3", "%26version%3D1.0.0")
        ),
        "",
    )?;
    let admin = server.admin().to_string();

    let (code, out) = orana(&["services", "-o", "json", "--server", &admin])?;
    let list: Value = serde_json::from_str(&out)?;
    ensure!(code == Some(0) && list["total"] == 1, "{out}");
    let cart = json!({
        "interface": "com.shop.Cart", "group": null, "version": "1.0.0", "providers": 2, "consumers": 1,
        "id": "com.shop.Cart:1.0.0:", "namespace": "public", "registry_group": "DEFAULT_GROUP",
        "state": "ok", "serving": 2,
    });
    ensure!(list["services"] == json!([cart]), "{out}");

    let (code, out) = orana(&["status", "-o", "json", "--server", &admin])?;
    let status: Value = serde_json::from_str(&out)?;
    ensure!(
        code == Some(0) && status["role"].is_string() && status["version"].is_string(),
        "{out}"
    );
    Ok(())
}

/// Runs `orana`. Returns exit code and standard output.
fn orana(arguments: &[&str]) -> Result<(Option<i32>, String)> {
    let Output { status, stdout, .. } = Command::new(paths::orana_binary()?).args(arguments).output()?;
    Ok((status.code(), String::from_utf8(stdout)?))
}
