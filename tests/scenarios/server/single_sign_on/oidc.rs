//! Logins against Keycloak, in Chromium. Keycloak is at `localhost` and the console at `127.0.0.1`, so the browser treats
//! the callback as a request from another site. Keycloak takes long to start, so one scenario has all the steps.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::host::process::LogFile;
use orana_tests::scenario::eventually;
use orana_tests::servers::keycloak::Keycloak;
use orana_tests::{InteropProcess, NodeProgram, TestScenario, run_scenario, tier};
use serde_json::{Value, json};

use super::fixture::{SsoFixture, TIMEOUT, expect_output, new_certificates, secret_file};

/// Has characters that need form encoding.
const CLIENT_SECRET: &str = "secret+of:the%client";
const BROWSER_TIMEOUT: Duration = Duration::from_secs(180);
const BROWSER: NodeProgram = NodeProgram {
    project: "console",
    script: "remote_control.js",
};

/// `ada` and `root` are in the group `shop`, and `eve` is in none.
fn realm(redirect_url: &str) -> Value {
    let user = |name: &str, groups: &[&str]| {
        json!({
            "username": name, "enabled": true, "groups": groups,
            "email": format!("{name}@example.com"), "firstName": name, "lastName": name,
            "credentials": [{"type": "password", "value": PASSWORD}],
        })
    };
    json!({
        "id": "staff", "realm": "staff", "enabled": true,
        "groups": [{"name": "shop"}],
        "users": [user("ada", &["shop"]), user("root", &["shop"]), user("eve", &[])],
        "clients": [{
            "id": "orana", "clientId": "orana", "secret": CLIENT_SECRET, "redirectUris": [redirect_url],
            "attributes": {"pkce.code.challenge.method": "S256"},
            "protocolMappers": [groups_mapper(true)],
        }],
    })
}

fn groups_mapper(is_in_id_token: bool) -> Value {
    json!({
        "id": "groups", "name": "groups", "protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper",
        "config": {
            "claim.name": "groups", "full.path": "false",
            "id.token.claim": is_in_id_token.to_string(), "userinfo.token.claim": "true",
        },
    })
}

struct Browser {
    process: InteropProcess,
    console: String,
}

impl Browser {
    fn act(&mut self, action: Value) -> Result<Value> {
        let page = self.process.request(&action.to_string(), "PAGE ", BROWSER_TIMEOUT)?;
        Ok(serde_json::from_str(&page)?)
    }

    /// Logs in with a new browser profile, and returns the page on which that ends.
    fn log_in(&mut self, user: &str) -> Result<Value> {
        self.act(json!(["restart"]))?;
        self.act(json!([
            "open",
            format!("{}/login?next=/access/personal-token", self.console)
        ]))?;
        self.act(json!(["follow", "text=Log in with single sign-on"]))?;
        self.authenticate(user)
    }

    fn authenticate(&mut self, user: &str) -> Result<Value> {
        self.act(json!(["fill", "#username", user]))?;
        self.act(json!(["fill", "#password", PASSWORD]))?;
        self.act(json!(["follow", "#kc-login"]))
    }

    /// Logs in again with the session that the browser has at Keycloak.
    fn log_in_again(&mut self) -> Result<Value> {
        self.act(json!(["open", format!("{}/login/oidc?next=/access", self.console)]))
    }
}

fn expect_text(page: &Value, expected: &str) -> Result<()> {
    let text = page["text"].as_str().unwrap_or_default();
    ensure!(text.contains(expected), "expected `{expected}` on {page}");
    Ok(())
}

/// A text in responses, and its replacement of the same length.
type Forgery = Arc<Mutex<Option<(String, String)>>>;

/// Forwards connections from `port` to `target` until the process exits.
fn relay(port: u16, target: u16) -> Result<Forgery> {
    fn copy(mut from: TcpStream, mut to: TcpStream, forgery: &Forgery) {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            let bytes = &mut buffer[..length];
            // A part of a key's modulus can also occur in its certificate, which comes first.
            while let Some((text, forged)) = &*forgery.lock().unwrap()
                && let Some(at) = bytes.windows(text.len()).position(|window| window == text.as_bytes())
            {
                bytes[at..at + text.len()].copy_from_slice(forged.as_bytes());
            }
            if to.write_all(bytes).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Write);
    }
    let listener = TcpListener::bind(("127.0.0.1", port))?;
    let forgery = Forgery::default();
    let shared = forgery.clone();
    thread::spawn(move || -> std::io::Result<()> {
        loop {
            let (client, _) = listener.accept()?;
            let server = TcpStream::connect(("127.0.0.1", target))?;
            let (requests_from, requests_to, forgery) = (client.try_clone()?, server.try_clone()?, shared.clone());
            thread::spawn(move || copy(requests_from, requests_to, &Forgery::default()));
            thread::spawn(move || copy(server, client, &forgery));
        }
    });
    Ok(forgery)
}

struct OidcScenario<'s> {
    scenario: &'s TestScenario,
    keycloak: Keycloak,
    fixture: SsoFixture,
    browser: Browser,
}

#[tier(interop)]
fn people_log_in_through_keycloak_and_forgeries_are_rejected() {
    run_scenario("sso-oidc", 2, |scenario| {
        let certificates = new_certificates(scenario, "certificates")?;
        let balancer = scenario.reserve_port()?;
        let redirect_url = format!("http://127.0.0.1:{balancer}/login/oidc/callback");
        let keycloak = Keycloak::start(scenario, &realm(&redirect_url), &certificates)?;
        let settings = [
            (
                "oidc-issuer",
                &*format!("https://localhost:{}/realms/staff", keycloak.https_port),
            ),
            ("oidc-ca", &certificates.join("ca.pem").display().to_string()),
            ("oidc-client-id", "orana"),
            (
                "oidc-client-secret-file",
                &secret_file(scenario, "oidc-secret", CLIENT_SECRET)?,
            ),
            ("oidc-redirect-url", &redirect_url),
        ];
        let fixture = SsoFixture::start(scenario, 3, &settings)?;
        // Each login starts at the first member, and its callback reaches the second.
        relay(balancer, fixture.cluster.ports[1].http)?;
        let browser = Browser {
            process: scenario.start_program(&BROWSER, "browser", &[] as &[&str])?,
            console: format!("http://127.0.0.1:{}", fixture.root.port),
        };
        let mut test = OidcScenario {
            scenario,
            keycloak,
            fixture,
            browser,
        };
        test.a_person_needs_a_group_with_a_role().context("roles")?;
        test.a_callback_works_once_and_in_one_browser().context("replay")?;
        test.the_login_test_prints_identity_groups_and_roles()
            .context("login test")?;
        let token = test.a_personal_token_logs_the_cli_in().context("personal token")?;
        test.keys_and_claims_can_change().context("key rotation")?;
        test.tokens_for_another_audience_or_issuer_are_rejected()
            .context("claims")?;
        test.a_wrong_signature_is_rejected(&settings).context("signature")?;

        test.keycloak.peer.process().kill()?;
        token.get("services")?;
        let login = json!({"name": "root", "password": PASSWORD});
        test.fixture.anonymous(2).expect(200, "POST /v1/session", login)?;
        let encoded = orana_core::percent::encode(CLIENT_SECRET);
        let header = orana_api::client::basic_authorization("orana", &encoded);
        let forms = [CLIENT_SECRET, &*encoded, header.to_str()?.trim_start_matches("Basic ")];
        for member in 0..3 {
            let log = test.fixture.cluster.members.server(member).log().text_from(0);
            ensure!(!forms.iter().any(|secret| log.contains(secret)));
        }
        test.browser.process.stop(TIMEOUT).map(drop)
    });
}

impl OidcScenario<'_> {
    fn a_person_needs_a_group_with_a_role(&mut self) -> Result<()> {
        expect_text(&self.browser.log_in("ada")?, "oidc:ada is in no group that has a role")?;
        let group = json!({"name": "oidc:shop", "role": "operator"});
        self.fixture.root.expect(201, "POST /v1/groups", group)?;
        expect_text(&self.browser.log_in_again()?, "You are logged in as oidc:ada: Operator")?;
        self.fixture.expect_audit_entry(&[r#""user":"oidc:ada""#, "OIDC"])?;

        expect_text(&self.browser.log_in("eve")?, "oidc:eve is in no group that has a role")?;
        // The provider's `root` is not the local administrator.
        expect_text(
            &self.browser.log_in("root")?,
            "You are logged in as oidc:root: Operator",
        )?;
        let page = self.browser.act(json!([
            "open",
            format!("{}/login/oidc?next=//example.com", self.browser.console)
        ]))?;
        ensure!(
            page["url"]
                .as_str()
                .is_some_and(|url| url.starts_with("http://127.0.0.1:"))
        );
        Ok(())
    }

    fn a_callback_works_once_and_in_one_browser(&mut self) -> Result<()> {
        let recorded = self.browser.log_in("ada")?["callback"].take();
        let url = recorded["url"].as_str().context("a callback")?;
        let (_, query) = url.split_once('?').context("a query")?;
        let cookies = format!("Cookie: {}", recorded["cookies"].as_str().context("cookies")?);
        for member in 0..3 {
            let replay = self.fixture.anonymous(member).with(&cookies);
            let page = replay.expect(401, &format!("GET /login/oidc/callback?{query}"), "")?;
            ensure!(page.to_string().contains("code-exchange"), "{page}");
        }

        // An attacker logs in but keeps the callback, to plant its session in the browser of someone else.
        self.browser.act(json!(["restart"]))?;
        let anonymous = self.fixture.anonymous(0);
        let started = anonymous.expect(200, "POST /v1/session/oidc", "{}")?;
        self.browser.act(json!(["open", started["authorization_url"]]))?;
        let page = self.browser.authenticate("ada")?;
        expect_text(&page, "rejected at the step callback")?;
        ensure!(!page["url"].to_string().contains("code="), "{page}");

        // A stolen code does not fit another login, because the PKCE verifier differs.
        let parameter = |url: &Value, name: &str| {
            let mut parameters = url.as_str().unwrap_or_default().split(['?', '&']);
            parameters
                .find(|one| one.starts_with(name))
                .map(str::to_owned)
                .context("a parameter")
        };
        let own = anonymous.expect(200, "POST /v1/session/oidc", "{}")?;
        let callback = [
            parameter(&page["callback"]["url"], "code=")?,
            parameter(&own["authorization_url"], "state=")?,
        ];
        let injection = json!({"login_secret": own["login_secret"], "callback": callback.join("&")});
        anonymous.expect(401, "POST /v1/session/oidc/callback", injection)?;
        self.fixture.expect_audit_entry(&["code-exchange", "PKCE"])
    }

    fn the_login_test_prints_identity_groups_and_roles(&mut self) -> Result<()> {
        let command = self.fixture.root_command("auth test-login --oidc")?;
        let mut cli = InteropProcess::start(command, "test-login", LogFile::new(self.scenario.dir().join("cli.log")))?;
        let url = eventually(TIMEOUT, || {
            let printed = cli.log().text_from(0);
            let url = printed
                .split_inclusive('\n')
                .find(|line| line.starts_with("https://") && line.ends_with('\n'));
            url.map(str::to_owned).context("no URL yet")
        })?;
        self.browser.act(json!(["restart"]))?;
        self.browser.act(json!(["open", url.trim()]))?;
        let page = self.browser.authenticate("ada")?;
        expect_text(&page, "Copy the URL of this page")?;
        cli.send_line(page["url"].as_str().context("a URL")?)?;
        let lines = cli.finish(TIMEOUT)?;
        for expected in [
            "user:    oidc:ada",
            "group:   oidc:shop (operator)",
            "roles:   operator",
        ] {
            ensure!(lines.iter().any(|line| line == expected), "{lines:?}");
        }
        Ok(())
    }

    fn a_personal_token_logs_the_cli_in(&mut self) -> Result<AdminClient> {
        self.browser.log_in("ada")?;
        let page = self.browser.act(json!(["follow", "text=Generate token"]))?;
        let mut words = page["text"].as_str().unwrap_or_default().split_whitespace();
        let token = words.find(|word| word.starts_with("session.")).context("a token")?;
        let login = format!("login 127.0.0.1:{} --sso", self.fixture.cluster.ports[2].http);
        let expected = ["/access/personal-token", "as oidc:ada (operator)"];
        expect_output(self.fixture.command(&login)?, token, 0, &expected)?;
        expect_output(self.fixture.command("auth can-i operate")?, "", 0, &["yes"])?;

        self.fixture
            .root
            .expect(200, "PUT /v1/groups/oidc:shop", json!({"role": "viewer"}))?;
        let client = self.fixture.anonymous(2).with_bearer(&json!(token));
        eventually(TIMEOUT, || {
            ensure_fields(&client.get("session")?, json!({"role": "viewer"}))
        })?;
        Ok(client)
    }

    fn set_algorithm(&self, algorithm: &str) -> Result<()> {
        let attributes = json!({"attributes": {"id.token.signed.response.alg": algorithm}});
        self.keycloak
            .administer("PUT staff/clients/orana", &attributes)
            .map(drop)
    }

    fn expect_login(&mut self) -> Result<()> {
        expect_text(&self.browser.log_in_again()?, "You are logged in as oidc:ada")
    }

    fn expect_rejected_token(&mut self, reason: &str) -> Result<()> {
        expect_text(&self.browser.log_in_again()?, "rejected at the step id-token")?;
        self.fixture.expect_audit_entry(&[reason])
    }

    fn keys_and_claims_can_change(&mut self) -> Result<()> {
        let active_key = |keycloak: &Keycloak| {
            anyhow::Ok(keycloak.administer("GET staff/keys", &Value::Null)?["active"]["RS256"].take())
        };
        let old_key = active_key(&self.keycloak)?;
        let key = json!({
            "name": "rotated", "providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider",
            "config": {"priority": ["1000"]},
        });
        self.keycloak.administer("POST staff/components", &key)?;
        ensure!(active_key(&self.keycloak)? != old_key);
        self.expect_login()?;

        self.set_algorithm("HS256")?;
        self.expect_rejected_token("not signed with RS256")?;
        for algorithm in ["ES256", "PS256", "RS256"] {
            self.set_algorithm(algorithm)?;
            self.expect_login().context(algorithm)?;
        }

        // From here on, only the userinfo endpoint has the groups.
        let mapper = "PUT staff/clients/orana/protocol-mappers/models/groups";
        self.keycloak.administer(mapper, &groups_mapper(false))?;
        self.expect_login()
    }

    fn tokens_for_another_audience_or_issuer_are_rejected(&mut self) -> Result<()> {
        let mappers = "staff/clients/orana/protocol-mappers/models";
        let mapper = json!({
            "id": "audience", "name": "audience", "protocol": "openid-connect",
            "protocolMapper": "oidc-hardcoded-claim-mapper",
            "config": {"claim.name": "aud", "claim.value": "another-client", "id.token.claim": "true"},
        });
        self.keycloak.administer(&format!("POST {mappers}"), &mapper)?;
        self.expect_rejected_token("the audience of the ID token")?;
        self.keycloak
            .administer(&format!("DELETE {mappers}/audience"), &Value::Null)?;

        // Keycloak now calls itself by another name. A member notices when its copy of the metadata expires.
        let rename = |url: &str| {
            self.keycloak
                .administer("PUT staff", &json!({"attributes": {"frontendUrl": url}}))
        };
        rename(&format!("https://127.0.0.1:{}", self.keycloak.https_port))?;
        let mut root = self.fixture.root.clone();
        root.port = self.fixture.cluster.ports[2].http;
        eventually(2 * TIMEOUT, || {
            let failure = root.expect(200, "POST /v1/login-tests/oidc", "{}")?["failure"].take();
            ensure!(failure["step"] == "discovery" && failure.to_string().contains("but `oidc-issuer` is"));
            Ok(())
        })?;
        rename("").map(drop)
    }

    /// Another server reaches Keycloak without TLS, so that a relay can replace a part of the published key.
    fn a_wrong_signature_is_rejected(&mut self, settings: &[(&str, &str)]) -> Result<()> {
        let (provider, console) = (self.scenario.reserve_port()?, self.scenario.reserve_port()?);
        let forgery = relay(provider, self.keycloak.http_port)?;
        let issuer = format!("http://localhost:{provider}/realms/staff");
        let redirect_url = format!("http://127.0.0.1:{console}/login/oidc/callback");
        let client = json!({"redirectUris": [redirect_url]});
        self.keycloak.administer("PUT staff/clients/orana", &client)?;
        let changes = [("oidc-issuer", &*issuer), ("oidc-redirect-url", &redirect_url)];
        let fixture = SsoFixture::start(self.scenario, 1, &[settings, &changes].concat())?;
        fixture
            .root
            .expect(201, "POST /v1/groups", json!({"name": "oidc:shop"}))?;
        relay(console, fixture.root.port)?;
        self.browser.console = format!("http://127.0.0.1:{console}");
        expect_text(&self.browser.log_in("ada")?, "You are logged in as oidc:ada")?;

        let active = self.keycloak.administer("GET staff/keys", &Value::Null)?["active"]["RS256"].take();
        let published =
            AdminClient::new(provider).expect(200, "GET /realms/staff/protocol/openid-connect/certs", "")?;
        let mut keys = published["keys"].as_array().context("keys")?.iter();
        let modulus = keys.find(|key| key["kid"] == active).and_then(|key| key["n"].as_str());
        let part = &modulus.context("the active key")?[100..116];
        *forgery.lock().unwrap() = Some((part.to_owned(), "A".repeat(part.len())));
        expect_text(&self.browser.log_in_again()?, "rejected at the step id-token")?;
        fixture.expect_audit_entry(&["the signature of the ID token is wrong"])
    }
}
