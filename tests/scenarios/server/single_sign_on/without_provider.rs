//! What needs no working provider: the management of groups, and everything local while the providers are down.

use std::net::TcpListener;
use std::thread;

use anyhow::{Context, bail, ensure};
use orana_access::OidcAttempt;
use orana_api::sso::TEST_STATE_PREFIX;
use orana_tests::clients::admin_client::{PASSWORD, ensure_fields};
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};

use super::fixture::{SsoFixture, new_certificates};

#[tier(basic)]
fn an_administrator_manages_the_role_bindings_of_groups() {
    run_scenario("sso-groups", 0, |scenario| {
        let fixture = SsoFixture::start(scenario, 1, &[])?;
        let root = &fixture.root;
        for invalid in [
            json!({"name": "ops"}),
            json!({"name": "oidc:ops", "role": "drainer", "scopes": "shop"}),
            json!({"name": "oidc:ops", "role": "admin", "scopes": "shop"}),
        ] {
            root.expect(422, "POST /v1/groups", invalid)?;
        }
        root.expect(422, "POST /v1/users", json!({"name": "oidc:ada", "password": PASSWORD}))?;

        root.expect(201, "POST /v1/groups", json!({"name": "ldap:CN=Ops, DC=example"}))?;
        root.expect(409, "POST /v1/groups", json!({"name": "ldap:cn=ops,dc=example"}))?;
        root.expect(201, "POST /v1/groups", json!({"name": "oidc:/shop/dev"}))?;
        let change = json!({"role": "operator", "scopes": "namespace:test"});
        root.expect(200, "PUT /v1/groups/oidc:%2Fshop%2Fdev", change)?;
        root.expect(200, "DELETE /v1/groups/ldap:cn=ops,dc=EXAMPLE", "")?;

        let bindings = json!([{"role": "operator", "scopes": ["namespace:test"]}]);
        let expected = json!({"total": 1, "groups": [{"name": "oidc:/shop/dev", "bindings": bindings}]});
        ensure_fields(&root.get("groups")?, expected)?;
        for page in ["/access/groups", "/access/groups/oidc:%2Fshop%2Fdev"] {
            let page = root.expect(200, &format!("GET {page}"), "")?.to_string();
            ensure!(page.contains("oidc:/shop/dev") && page.contains("namespace:test"));
        }
        fixture.expect_audit_entry(&["change group", "oidc:/shop/dev", "operator=namespace:test"])
    });
}

#[tier(basic)]
fn local_accounts_work_while_the_providers_are_down_or_hang() {
    run_scenario("sso-outage", 0, |scenario| {
        let silent_directory = TcpListener::bind("127.0.0.1:0")?;
        let ca = new_certificates(scenario, "certificates")?.join("ca.pem");
        let settings = [
            (
                "oidc-issuer",
                &*format!("http://127.0.0.1:{}", scenario.reserve_port()?),
            ),
            ("oidc-client-id", "orana"),
            ("oidc-redirect-url", "http://localhost/login/oidc/callback"),
            ("ldap-url", &format!("ldap://{}", silent_directory.local_addr()?)),
            ("ldap-user-base", "dc=example"),
            ("ldap-ca", &ca.display().to_string()),
        ];
        let fixture = SsoFixture::start(scenario, 1, &settings)?;
        let anonymous = fixture.anonymous(0);
        let waiting = anonymous.clone();
        let ldap_login =
            thread::spawn(move || waiting.request("POST /v1/session", json!({"name": "ada", "password": "x"})));
        let (connection, _) = silent_directory.accept()?;

        anonymous.expect(200, "POST /v1/session", json!({"name": "root", "password": PASSWORD}))?;
        let account = json!({"name": "shop", "role": "client"});
        let token = fixture.root.expect(201, "POST /v1/service-accounts", account)?["token"].take();
        anonymous.expect(200, "POST /v1/session", json!({"name": "shop", "password": token}))?;
        anonymous.with_bearer(&token).get("services")?;
        let expired = json!({"name": "shop", "password": "orana_shop_expired"});
        anonymous.expect(401, "POST /v1/session", expired)?;
        ensure!(!ldap_login.is_finished(), "local logins have waited for the directory");

        drop(connection);
        let (status, problem) = ldap_login.join().ok().context("a panic")??;
        ensure!(status == 502 && !problem.to_string().contains("127.0.0.1"), "{problem}");
        let page = anonymous.expect(502, "GET /login/oidc", "")?.to_string();
        ensure!(page.contains("discovery") && page.contains("password"), "{page}");
        let test = fixture.root.expect(200, "POST /v1/login-tests/oidc", "{}")?;
        ensure_fields(&test, json!({"failure": {"step": "discovery"}}))
    });
}

/// A callback that belongs to its login, whose secret starts with `prefix`.
fn matching_callback(prefix: &str) -> Value {
    let secret = format!("{prefix}secret");
    let state = OidcAttempt::new(secret.clone().into()).state();
    json!({"login_secret": secret, "callback": format!("code=a&state={state}")})
}

#[tier(basic)]
fn oidc_logins_have_their_own_limit_and_exclude_login_tests() {
    run_scenario("sso-oidc-limits", 0, |scenario| {
        const CALLBACK: &str = "POST /v1/session/oidc/callback";
        let settings = [
            (
                "oidc-issuer",
                &*format!("http://127.0.0.1:{}", scenario.reserve_port()?),
            ),
            ("oidc-client-id", "orana"),
            ("oidc-redirect-url", "http://localhost/login/oidc/callback"),
        ];
        let fixture = SsoFixture::start(scenario, 1, &settings)?;
        let anonymous = fixture.anonymous(0);
        let repeat_until_throttled = |request: &str, body: &dyn Fn(usize) -> Value| {
            for number in 0..1_000 {
                if anonymous.request(request, body(number))?.0 == 429 {
                    return Ok(());
                }
            }
            bail!("`{request}` is never throttled")
        };

        anonymous.expect(401, CALLBACK, matching_callback(TEST_STATE_PREFIX))?;
        fixture.expect_audit_entry(&["a login test cannot start a session"])?;

        let guess = |number: usize| json!({"name": format!("user-{number}"), "password": "guess"});
        repeat_until_throttled("POST /v1/session", &guess)?;
        // The provider is down, so 502 means that the login was admitted.
        anonymous.expect(502, CALLBACK, matching_callback(""))?;
        repeat_until_throttled(CALLBACK, &|_| matching_callback(""))
    });
}

#[tier(basic)]
fn forged_callbacks_cause_a_bounded_number_of_writes() {
    run_scenario("sso-flood", 0, |scenario| {
        const REQUESTS: i64 = 400;
        let settings = [
            (
                "oidc-issuer",
                &*format!("http://127.0.0.1:{}", scenario.reserve_port()?),
            ),
            ("oidc-client-id", "orana"),
            ("oidc-redirect-url", "http://localhost/login/oidc/callback"),
        ];
        let fixture = SsoFixture::start(scenario, 1, &settings)?;
        let revision = || fixture.root.get("users")?["revision"].as_i64().context("a revision");
        let before = revision()?;
        for number in 0..REQUESTS {
            let forged = json!({"login_secret": number.to_string(), "callback": "code=a&state=b"});
            fixture
                .anonymous(0)
                .expect(401, "POST /v1/session/oidc/callback", forged)?;
            fixture.anonymous(0).expect(502, "POST /v1/session/oidc", "{}")?;
        }
        let writes = revision()? - before;
        ensure!(writes < REQUESTS * 3 / 4, "{writes} writes");
        Ok(())
    });
}
