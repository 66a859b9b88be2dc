//! Permissions cover what a request becomes: in another protocol, on the network, and in the result of a dry run.

use std::collections::BTreeSet;
use std::net::TcpListener;

use anyhow::{Result, ensure};
use orana_access::matches_wildcards;
use orana_core::percent;
use orana_tests::clients::admin_client::{PASSWORD, registration_path};
use orana_tests::clients::protocol_clients::eureka_instance;
use orana_tests::clients::{http, requests};
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};

use super::client::{PermissionsClient, create_node};
use super::fixture::{PermissionsFixture, REMOTE, TIMEOUT};

/// Names that start within the scopes `cart` and `cart*`, and in which some protocol could find `bank`.
fn hostile_names() -> Vec<String> {
    let mut names = Vec::new();
    for start in [
        "cart",
        "CART",
        "routers:cart:",
        "providers:cart:",
        "configurators:cart::",
    ] {
        for separator in [",", ", ", " ", ":", "@@", "@", "/", "/../", "%2C", ";", "#", "\t", "，"] {
            names.push(format!("{start}{separator}bank"));
        }
    }
    names
}

/// Tries to register an instance under a name through each protocol. A rejection is a valid outcome.
fn register_everywhere(author: &PermissionsClient, names: &[String]) -> Result<()> {
    let ports = author.ports;
    let mut session = author.zookeeper()?;
    for (number, name) in names.iter().enumerate() {
        let port = 10 * number as u16;
        let query = format!("serviceName={}&ip=127.0.0.1&port={}", percent::encode(name), port + 1);
        author
            .http(ports.nacos)
            .request(&format!("POST /nacos/v1/ns/instance?{query}"), "")?;

        let instance = json!({"service": name, "address": format!("127.0.0.1:{}", port + 2), "ttl": "1h"});
        author.api().request("POST /v1/instances", instance)?;

        let instance = json!({"name": "bank", "id": "1", "address": "127.0.0.1", "port": port + 3});
        let _ = create_node(&mut session, &format!("/services/{name}/1"), &instance.to_string());

        let eureka = author.http(ports.eureka).with(http::JSON.trim());
        for app in [name, "cart"] {
            let mut instance = eureka_instance(app, port + 4);
            instance["vipAddress"] = json!(name);
            let line = format!("POST /eureka/apps/{}", percent::encode(&app.to_uppercase()));
            eureka.request(&line, json!({"instance": instance}))?;
        }
    }
    Ok(())
}

/// All names under which Eureka clients find an instance. They split virtual addresses at commas.
fn eureka_names(reader: &PermissionsClient) -> Result<BTreeSet<String>> {
    let listed = reader.http(reader.ports.eureka).expect(200, "GET /eureka/apps", "")?;
    let items = |list: &Value| list.as_array().cloned().unwrap_or_default();
    let mut names = BTreeSet::new();
    for application in items(&listed["applications"]["application"]) {
        for instance in items(&application["instance"]) {
            let addresses = ["vipAddress", "secureVipAddress"].map(|field| instance[field].as_str());
            let parts = addresses.into_iter().flatten().flat_map(|address| address.split(','));
            names.extend(
                parts
                    .chain(instance["app"].as_str())
                    .map(|name| name.trim().to_lowercase()),
            );
        }
    }
    Ok(names)
}

#[tier(basic)]
fn no_name_leads_the_clients_of_another_service_to_an_instance() {
    run_scenario("effects-names", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        for (account, scope) in [("wide", "cart*"), ("narrow", "cart")] {
            register_everywhere(&fixture.add_user(account, "client", scope)?, &hostile_names())?;
        }

        let root = &fixture.root;
        let names = eventually_listed(root)?;
        let is_own = |name: &&String| ["cart*", "*:cart:*"].iter().any(|scope| matches_wildcards(scope, name));
        let foreign = Vec::from_iter(names.iter().filter(|name| !is_own(name)));
        ensure!(foreign.is_empty(), "Eureka clients find instances as {foreign:?}");
        let nacos = root.http(root.ports.nacos);
        let of_nacos = nacos.expect(200, "GET /nacos/v1/ns/instance/list?serviceName=bank", "")?;
        ensure!(of_nacos["hosts"] == json!([]), "{of_nacos}");
        ensure!(root.api().get("instances/bank")?["instances"] == json!([]));
        let node = root.zookeeper()?.call(&requests::exists("/services/bank"))?;
        ensure!(!node.is_ok(), "ZooKeeper clients find `bank`");
        Ok(())
    });
}

/// Eureka's list of all applications follows a registration with a delay.
fn eventually_listed(reader: &PermissionsClient) -> Result<BTreeSet<String>> {
    let last = json!({"service": "cart-last", "address": "127.0.0.1:9", "ttl": "1h"});
    reader.api().expect(201, "POST /v1/instances", last)?;
    eventually(TIMEOUT, || {
        let names = eureka_names(reader)?;
        ensure!(names.contains("cart-last") && names.contains("cart,bank"), "{names:?}");
        Ok(names)
    })
}

#[tier(basic)]
fn a_test_call_reaches_neither_forbidden_networks_nor_another_teams_address() {
    run_scenario("effects-test-calls", 0, |scenario| {
        let settings = [&REMOTE[..], &[("health-check-networks", "127.0.0.1/32")]].concat();
        let fixture = PermissionsFixture::start(scenario, &settings)?;
        let team = fixture.add_user("cart", "operator", "cart*")?;
        let mut sessions = [fixture.root.zookeeper()?, team.zookeeper()?];
        for (interface, host, is_taken, expected) in [
            ("cart.Own", "127.0.0.1", false, None),
            ("cart.Taken", "127.0.0.1", true, Some("registered that address first")),
            ("cart.Named", "localhost", true, Some("registered that address first")),
            ("cart.Outside", "127.0.0.2", false, Some("health-check-networks")),
        ] {
            let target = TcpListener::bind((host.replace("localhost", "127.0.0.1"), 0))?;
            target.set_nonblocking(true)?;
            let address = target.local_addr()?;
            let [of_bank, of_cart] = &mut sessions;
            let register_bank = registration_path("bank.Api", &address.to_string(), "application=bank");
            if is_taken {
                create_node(of_bank, &register_bank, "")?;
            }
            let own = registration_path(interface, &format!("{host}:{}", address.port()), "application=cart");
            create_node(of_cart, &own, "")?;

            let call = json!({"service": interface, "method": "find", "timeout": "200ms"});
            let (status, body) = team.api().request("POST /v1/calls", call)?;
            ensure!(target.accept().is_ok() == expected.is_none(), "{interface}: {body}");
            if let Some(reason) = expected {
                ensure!(
                    status == 403 && body.to_string().contains(reason),
                    "{interface}: {body}"
                );
            }
        }
        Ok(())
    });
}

#[tier(basic)]
fn no_dry_run_of_a_viewer_depends_on_a_secret() {
    run_scenario("effects-secrets", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let viewer = fixture.add_user("eve", "viewer", "")?;
        let mut session = fixture.root.zookeeper()?;
        let provider = registration_path("cart.Api", "127.0.9.1:80", "application=cart&token=s3cr3t");
        create_node(&mut session, &provider, "")?;
        create_node(
            &mut session,
            &registration_path("cart.Api", "127.0.9.2", "application=web"),
            "",
        )?;
        let overrides =
            "configVersion: v3.0\nkey: cart.Api\nconfigs:\n- side: consumer\n  parameters:\n    token: n3wer\n";
        create_node(&mut session, "/dubbo/config/dubbo/cart.Api::.configurators", overrides)?;

        let remaining = |client: &PermissionsClient, guess: &str| -> Result<Value> {
            let line = "PUT /v1/configs/public/dubbo/cart.Api::.condition-router?dry_run";
            let rule = format!("force: true\nconditions: ['=> token={guess}']");
            Ok(client.api().expect(200, line, rule)?["effect"]["instances"]["remain"].take())
        };
        ensure!(remaining(&fixture.root, "s*")? != remaining(&fixture.root, "x*")?);
        ensure!(remaining(&viewer, "s*")? == remaining(&viewer, "x*")?);
        for secret in ["s3cr3t", "n3wer"] {
            let shows = |client: &PermissionsClient| -> Result<bool> {
                Ok(client
                    .api()
                    .get("services/cart.Api/explain")?
                    .to_string()
                    .contains(secret))
            };
            ensure!(shows(&fixture.root)? && !shows(&viewer)?, "{secret}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_missing_scope_never_widens_access() {
    run_scenario("effects-scopes", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &REMOTE)?;
        let api = fixture.root.api();
        for scopes in [
            json!(""),
            json!([""]),
            json!([" "]),
            json!("namespace:dev,"),
            json!(["namespace:"]),
        ] {
            let user = json!({"name": "eve", "password": PASSWORD, "role": "operator", "scopes": scopes});
            let (status, body) = api.request("POST /v1/users", user)?;
            ensure!(status >= 400 && body["field"] == "scopes", "{scopes}: {body}");
        }
        let (status, body) = api.request("POST /v1/service-accounts?scopes=", json!({"name": "eve"}))?;
        ensure!(status >= 400 && body["field"] == "scopes", "{body}");

        fixture.add_namespaces(&["dev"])?;
        for (name, scope, is_warned) in [
            ("a", "namespace:dev", false),
            ("b", "namespace:d*", false),
            ("c", "read:namespace:dve", true),
        ] {
            let created = api.expect(201, "POST /v1/service-accounts", json!({"name": name, "scopes": scope}))?;
            ensure!(
                created["warnings"].is_array() == is_warned,
                "{scope}: {}",
                created["warnings"]
            );
        }
        Ok(())
    });
}
