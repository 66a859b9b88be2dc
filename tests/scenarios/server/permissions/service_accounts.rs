//! Generated tokens and their rotation, and the passwords that applications bring from another registry.

use anyhow::{Context, ensure};
use orana_tests::clients::admin_client::ensure_fields;
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::scenario::eventually;
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};

use super::client::PermissionsClient;
use super::fixture::{PermissionsFixture, TIMEOUT};

#[tier(basic)]
fn a_rotation_keeps_both_tokens_valid_until_one_is_revoked() {
    run_scenario("token-rotation", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[("anonymous", "none")])?;
        let root = fixture.root.api();
        let client_of = |created: &Value| {
            let token = created["token"].as_str().context("a token")?;
            anyhow::Ok(PermissionsClient::with_password(fixture.ports, "shop", token))
        };
        let created = root.expect(
            201,
            "POST /v1/service-accounts",
            json!({"name": "shop", "role": "client"}),
        )?;
        let old = client_of(&created)?;
        let mut old_session = old.zookeeper()?;
        ensure!(
            old_session
                .call(&requests::create("/old", b"", NodeMode::Ephemeral))?
                .is_ok()
        );
        let old_id = created["tokens"][0]["id"].as_str().context("an ID")?;
        let revocation = format!("DELETE /v1/service-accounts/shop/tokens/{old_id}");
        root.expect(409, &revocation, "")?;

        let new = client_of(&root.expect(201, "POST /v1/service-accounts/shop/tokens", "{}")?)?;
        root.expect(409, "POST /v1/service-accounts/shop/tokens", "{}")?;
        let expect_used = |expected: [bool; 2]| {
            eventually(TIMEOUT, || {
                let tokens = root.get("service-accounts")?["service_accounts"][0]["tokens"].take();
                ensure!(
                    [0, 1].map(|token| tokens[token]["used_at"].is_number()) == expected,
                    "{tokens}"
                );
                Ok(())
            })
        };
        expect_used([true, false])?;
        let mut new_session = new.zookeeper()?;
        new.grpc()?;
        old.grpc()?;
        expect_used([true, true])?;
        ensure!(old_session.call(&requests::exists("/old"))?.is_ok());

        root.expect(200, &revocation, "")?;
        old.api().expect(401, "GET /v1/services", "")?;
        eventually(TIMEOUT, || {
            ensure!(!new_session.call(&requests::exists("/old"))?.is_ok());
            Ok(())
        })?;
        root.expect(200, "PUT /v1/service-accounts/shop", json!({"role": "viewer"}))?;
        ensure_fields(&new.api().get("session")?, json!({"role": "viewer"}))?;
        root.expect(200, "DELETE /v1/service-accounts/shop", "")?;
        new.api().expect(401, "GET /v1/services", "").map(drop)
    });
}

#[tier(basic)]
fn only_an_application_keeps_a_short_password() {
    run_scenario("short-passwords", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[("anonymous", "none")])?;
        let root = fixture.root.api();
        let user = |role| json!({"name": "nacos", "password": "nacos", "role": role});
        root.expect(422, "POST /v1/users", user("operator"))?;
        ensure_fields(
            &root.expect(201, "POST /v1/users", user("client"))?,
            json!({"short_password": true}),
        )?;
        PermissionsClient::with_password(fixture.ports, "nacos", "nacos").grpc()?;
        ensure!(root.get("self-check")?.to_string().contains("short password"));
        let team = fixture.add_user("team", "viewer", "service:shop")?;
        ensure!(!team.api().get("self-check")?.to_string().contains("short password"));
        root.expect(422, "PUT /v1/users/nacos", json!({"role": "admin"}))
            .map(drop)
    });
}
