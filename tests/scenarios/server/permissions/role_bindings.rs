//! Accounts with different roles in different scopes.

use anyhow::{Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields, register_all, registration_path};
use orana_tests::clients::http;
use orana_tests::{TestScenario, run_scenario, tier};
use serde_json::json;

use super::client::PermissionsClient;
use super::fixture::PermissionsFixture;

const CONTENT: &str = "size=5\npassword=hunter2\n";

/// Returns a user who is an operator in `test` and a viewer in `prod`. Both namespaces have the config `G/app`.
fn start(scenario: &TestScenario) -> Result<(PermissionsFixture, PermissionsClient)> {
    let fixture = PermissionsFixture::start(scenario, &[("anonymous", "none")])?;
    fixture.add_namespaces(&["test", "prod"])?;
    let creating = fixture.root.api().with("If-None-Match: *");
    creating.expect(201, "PUT /v1/configs/prod/G/app", CONTENT)?;
    creating.expect(201, "PUT /v1/configs/test/G/app", "password=for-tests\n")?;
    let tester = fixture.add_user_with("tess", "operator=namespace:test viewer=namespace:prod")?;
    Ok((fixture, tester))
}

fn replace(api: &AdminClient, namespace: &str, content: &str) -> Result<u16> {
    let path = format!("configs/{namespace}/G/app");
    let etag = api.get(&path)?["etag"].as_str().unwrap_or_default().to_owned();
    let response = api
        .with(&format!("If-Match: {etag}"))
        .request(&format!("PUT /v1/{path}"), content)?;
    Ok(response.0)
}

#[tier(basic)]
fn an_operator_of_one_namespace_gets_no_secrets_of_the_one_that_it_only_views() {
    run_scenario("bindings-secrets", 0, |scenario| {
        let (fixture, tester) = start(scenario)?;
        let api = tester.api();
        ensure!(api.get("configs/test/G/app")?.to_string().contains("for-tests"));
        ensure!(api.get("configs/prod/G/app")?.to_string().contains("size=5"));
        ensure!(replace(&api, "test", "password=new\n")? == 200 && replace(&api, "prod", "size=6\n")? == 403);

        let clone = |dry_run| json!({"namespace": "prod", "to": "test", "policy": "overwrite", "dry_run": dry_run});
        for (line, body) in [
            ("GET /v1/configs/prod/G/app", String::new()),
            ("GET /v1/configs/prod/G/app/versions/1", String::new()),
            ("GET /v1/transfers/compare?namespace=test&with=prod", String::new()),
            ("POST /v1/transfers/clone", clone(true).to_string()),
            ("POST /v1/transfers/clone", clone(false).to_string()),
            ("GET /v1/configs/test/G/app", String::new()),
        ] {
            let (status, response) = api.request(line, body)?;
            ensure!(
                status != 422 && !response.to_string().contains("hunter2"),
                "{line}: {response}"
            );
        }
        api.expect(403, "POST /v1/transfers/export?namespace=prod", "")?;
        ensure_fields(&api.get("configs?q=hunter2")?, json!({"total": 0}))?;

        let nacos = tester.http(fixture.ports.nacos);
        nacos.expect(200, "GET /nacos/v1/cs/configs?tenant=test&group=G&dataId=app", "")?;
        nacos.expect(403, "GET /nacos/v1/cs/configs?tenant=prod&group=G&dataId=app", "")?;
        for namespace in api.get("namespaces")?["namespaces"].as_array().into_iter().flatten() {
            ensure!(
                (namespace["read_only"] == true) == (namespace["id"] == "prod"),
                "{namespace}"
            );
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_mask_is_never_written_over_its_secret() {
    run_scenario("bindings-mask", 0, |scenario| {
        let (fixture, _) = start(scenario)?;
        let root = fixture.root.api();
        ensure!(replace(&root, "prod", "size=6\npassword=******\n")? == 422);
        ensure!(root.get("configs/prod/G/app")?.to_string().contains("hunter2"));
        ensure!(replace(&root, "prod", &format!("{CONTENT}banner=******\n"))? == 200);
        Ok(())
    });
}

#[tier(basic)]
fn can_i_explains_each_binding() {
    run_scenario("bindings-can-i", 0, |scenario| {
        let (fixture, tester) = start(scenario)?;
        let api = tester.api();
        for (query, allowed, effects) in [
            (
                "permission=operate&in=test&resource=config:app",
                true,
                ["allows", "role_too_low"],
            ),
            ("permission=read&in=prod", true, ["out_of_scope", "allows"]),
            (
                "permission=read-secrets&in=prod&resource=service:shop",
                false,
                ["out_of_scope", "role_too_low"],
            ),
            ("permission=administer", false, ["role_too_low", "role_too_low"]),
        ] {
            let expected = json!({"allowed": allowed, "bindings": effects.map(|effect| json!({"effect": effect}))});
            ensure_fields(&api.get(&format!("session/permissions?{query}"))?, expected.clone())?;
            let by_root = fixture
                .root
                .api()
                .get(&format!("session/permissions?{query}&user=tess"))?;
            ensure_fields(&by_root, expected)?;
        }
        api.expect(403, "GET /v1/session/permissions?permission=read&user=root", "")?;

        let login = api.expect(200, "POST /v1/session", json!({"name": "tess", "password": PASSWORD}))?;
        let token = login["session_token"].as_str().unwrap_or_default();
        let can_i = |question: &str| api.command(&format!("auth can-i {question} --token {token}"));
        let answer = can_i("operate config:app -n test")?;
        ensure!(
            answer.starts_with("yes") && answer.contains("operator=namespace:test: allows it"),
            "{answer}"
        );
        let denial = can_i("operate config:app -n prod");
        ensure!(denial.is_err_and(|error| error.to_string().contains("no role binding grants operate")));
        Ok(())
    });
}

/// The HTML of a console page.
fn page(client: &PermissionsClient, port: u16, path: &str) -> Result<String> {
    let (status, html) = http::request(port, "GET", path, client.api().headers(), "")?;
    ensure!(status == 200, "{path}: {status} {html}");
    Ok(html)
}

#[tier(basic)]
fn the_console_offers_only_the_actions_that_the_bindings_allow() {
    run_scenario("bindings-console", 0, |scenario| {
        let (fixture, tester) = start(scenario)?;
        let reader = fixture.add_user_with("rita", "operator=namespace:test reader=namespace:prod")?;
        let of_shop = fixture.add_user_with("sam", "viewer operator=service:shop")?;
        let unlimited = fixture.add_user_with("una", "operator viewer=namespace:prod")?;
        let root = fixture.root.api().with("If-None-Match: *");
        root.expect(201, "PUT /v1/configs/prod/G/shop", CONTENT)?;
        for name in ["shop", "bank"] {
            let register = format!("POST /nacos/v1/ns/instance?serviceName={name}&ip=10.0.0.1&port=1&ephemeral=false");
            fixture.root.http(fixture.ports.nacos).expect(200, &register, "")?;
        }
        for (client, path, action, is_offered) in [
            (&tester, "/configs?namespace=test", "/transfer/export", true),
            (&tester, "/configs?namespace=prod", "/transfer/export", false),
            (&tester, "/configs/prod/G/app", "/transfer/clone", false),
            (&tester, "/configs/prod/G/app", "/app/delete", false),
            (&tester, "/configs/test/G/app", "/app/delete", true),
            (&reader, "/configs/prod/G/app", "/transfer/export", true),
            (&of_shop, "/configs/prod/G/shop", "/shop/delete", true),
            (&of_shop, "/configs/prod/G/app", "/app/delete", false),
            (&of_shop, "/services/shop", "/addresses/drain", true),
            (&of_shop, "/services/bank", "/addresses/drain", false),
            (&tester, "/namespaces", "/namespaces/new", false),
            (&unlimited, "/namespaces", "/namespaces/new", true),
        ] {
            let html = page(client, fixture.ports.http, path)?;
            ensure!(html.contains(action) == is_offered, "{path} and {action}: {html}");
        }
        reader
            .api()
            .expect(200, "POST /v1/transfers/export?namespace=prod", "")?;
        Ok(())
    });
}

#[tier(basic)]
fn the_account_form_suggests_existing_scopes() {
    run_scenario("bindings-form", 0, |scenario| {
        let (fixture, _) = start(scenario)?;
        let mut provider = fixture.root.zookeeper()?;
        let providers = [
            registration_path("a.B", "h:1", "application=stock"),
            registration_path("a.B", "h:2", "application=st*"),
        ];
        register_all(&mut provider, &providers)?;
        let html = page(&fixture.root, fixture.ports.http, "/access/new-user")?;
        for scope in ["namespace:prod", "group:G", "service:a.B", "service:stock"] {
            ensure!(html.contains(&format!("<option value=\"{scope}\">")), "{scope}: {html}");
        }
        ensure!(!html.contains("service:st*"));
        Ok(())
    });
}
