//! What `GET /v1/services/{id}/urls` hides, and how `orana call` reports it.

use anyhow::{Context, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::registration_path;
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use serde_json::json;

use super::client::{create_node, set_list, stranger_only};
use super::fixture::{PermissionsFixture, TIMEOUT};

#[tier(basic)]
fn only_administrators_read_rule_urls_that_an_acl_protects() {
    run_scenario("permissions-rule-urls", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[])?;
        let viewer = fixture.add_user("vera", "viewer", "")?.api();
        let operator = fixture.add_user("otto", "operator", "")?.api();
        let mut session = fixture.root.zookeeper()?;
        for (interface, category, scheme) in [("a.Stock", "configurators", "override"), ("a.Cart", "routers", "route")]
        {
            let provider = registration_path(interface, "127.0.0.1:1", "application=shop");
            create_node(&mut session, &provider, "")?;
            let directory = format!("/dubbo/{interface}/{category}");
            let rule = format!("{scheme}://0.0.0.0/{interface}?category={category}&name=confidential");
            create_node(&mut session, &format!("{directory}/{}", percent::encode(&rule)), "")?;
            let urls = format!("services/{interface}::/urls");
            eventually(TIMEOUT, || {
                ensure!(viewer.get(&urls)?["rules"].to_string().contains("confidential"));
                Ok(())
            })?;

            ensure!(session.call(&set_list(&directory, stranger_only()))?.is_ok());
            for account in [&viewer, &operator] {
                eventually(TIMEOUT, || account.expect(403, &format!("GET /v1/{urls}"), ""))?;
            }
            let rules = fixture.root.api().get(&urls)?["rules"].to_string();
            ensure!(rules.contains("confidential"), "{rules}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_call_warns_if_the_provider_token_is_masked() {
    run_scenario("permissions-masked-token", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[])?;
        let api = fixture.root.api();
        api.expect(201, "POST /v1/namespaces?id=dev", "")?;
        let metadata = json!({
            "application": "shop", "interface": "a.Stock", "path": "a.Stock", "protocol": "dubbo",
            "side": "provider", "methods": "find", "token": "confidential",
        });
        let instance = "serviceName=providers:a.Stock::&namespaceId=dev&ip=127.0.0.1&port=1";
        let register = format!(
            "POST /nacos/v1/ns/instance?{instance}&metadata={}",
            percent::encode(&metadata.to_string())
        );
        for (role, is_warned) in [("viewer", true), ("operator", false)] {
            let created = api.expect(201, "POST /v1/service-accounts", json!({"name": role, "role": role}))?;
            let token = created["token"].as_str().context("a token")?;
            fixture.root.http(fixture.ports.nacos).expect(200, &register, "")?;
            // Nothing listens at the provider's address, so the error has the command's standard error.
            let outcome = api.command(&format!("call a.Stock find -n dev --token {token}"));
            let error = outcome.err().context("the call must fail")?.to_string();
            ensure!(
                error.contains("hidden from your account") == is_warned,
                "{role}: {error}"
            );
        }
        Ok(())
    });
}
