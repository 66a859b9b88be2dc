//! Nacos requests that carry a username and a password instead of a token.

use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::{AdminClient, PASSWORD, ensure_fields};
use orana_tests::clients::http;
use orana_tests::clients::nacos_connection::NacosConnection;
use orana_tests::host::paths;
use orana_tests::{run_scenario, tier};
use orana_wire::nacos::config::{ConfigPublishRequest, NacosConfigKey};
use serde_json::json;

use super::accounts::read_files;
use super::fixture::PermissionsFixture;

const AUTH_ON: (&str, &str) = ("anonymous", "none");
const PUBLISH: &str = "/nacos/v1/cs/configs?group=G&dataId=shop&tenant=";
const WRONG: &str = "invalid username, password or token";

/// Where a request has its credentials.
#[derive(Clone, Copy, Debug)]
enum Placement {
    /// Seata's `nacos-config.sh`: everything is in the query, and the content type is JSON although there is no body.
    Query,
    /// The Node.js config client: in the form, after content of any size.
    Form,
    UsernameInQuery,
    Multipart,
    Headers,
    Grpc,
}

const PLACEMENTS: [Placement; 6] = [
    Placement::Query,
    Placement::Form,
    Placement::UsernameInQuery,
    Placement::Multipart,
    Placement::Headers,
    Placement::Grpc,
];

impl Placement {
    /// Publishes the config `shop`. The error contains the server's response.
    fn publish(self, fixture: &PermissionsFixture, user: &str, password: &str) -> Result<()> {
        let post = |query: &str, headers: &str, body: &str| {
            let (status, text) = http::request(
                fixture.ports.nacos,
                "POST",
                &format!("{PUBLISH}&{query}"),
                headers,
                body,
            )?;
            ensure!(status == 200 && text == "true", "{self:?}: {status} {text}");
            Ok(())
        };
        let encoded = percent::encode(password);
        let login = format!("username={user}&password={encoded}");
        match self {
            Placement::Query => post(&format!("content=query&{login}"), http::JSON, ""),
            Placement::Form => post("", http::FORM, &format!("content={}&{login}", "a".repeat(100_000))),
            Placement::UsernameInQuery => {
                let form = format!("content=split&password={encoded}");
                post(&format!("username={user}"), http::FORM, &form)
            }
            Placement::Multipart => {
                let form = http::multipart(&[("username", user.as_bytes()), ("password", password.as_bytes())]);
                post("content=multipart", http::MULTIPART, str::from_utf8(&form)?)
            }
            Placement::Headers => {
                let headers = format!("Username: {user}\r\nPassword: {password}\r\n");
                post("content=headers", &headers, "")
            }
            Placement::Grpc => {
                let mut connection = NacosConnection::open(fixture.ports.nacos)?;
                connection.set_header("username", user);
                connection.set_header("password", password);
                let key = NacosConfigKey {
                    data_id: "shop".to_owned(),
                    group: "G".to_owned(),
                    tenant: String::new(),
                };
                connection.call(&ConfigPublishRequest::new(key, "grpc")).map(drop)
            }
        }
    }

    fn expect_rejection(self, fixture: &PermissionsFixture, user: &str, password: &str, reason: &str) -> Result<()> {
        let Err(error) = self.publish(fixture, user, password) else {
            bail!("{self:?}: `{user}` was accepted, expected `{reason}`");
        };
        let text = error.to_string();
        ensure!(text.contains(reason) && !text.contains(PASSWORD), "{self:?}: {text}");
        Ok(())
    }
}

#[tier(basic)]
fn a_password_works_until_it_changes_and_is_never_recorded() {
    run_scenario("nacos-passwords", 0, |scenario| {
        let mut fixture = PermissionsFixture::start(scenario, &[AUTH_ON])?;
        let root = fixture.root.api();
        fixture.add_user("viewer", "viewer", "")?;
        fixture.add_user("bank", "client", "bank*")?;
        let new_password = format!("{PASSWORD} &=+%密码");
        for (number, placement) in PLACEMENTS.into_iter().enumerate() {
            let user = format!("user{number}");
            fixture.add_user(&user, "client", "")?;
            placement.publish(&fixture, &user, PASSWORD)?;
            ensure_fields(&root.get("configs/public/G/shop")?, json!({"user": user}))?;
            placement.expect_rejection(&fixture, "viewer", PASSWORD, "`viewer`")?;
            placement.expect_rejection(&fixture, "bank", PASSWORD, "`bank`")?;
            placement.expect_rejection(&fixture, &user, "", "needs a user")?;
            placement.expect_rejection(&fixture, PASSWORD, &user, WRONG)?;

            root.expect(200, &format!("PUT /v1/users/{user}"), json!({"password": new_password}))?;
            placement.expect_rejection(&fixture, &user, PASSWORD, WRONG)?;
            placement.publish(&fixture, &user, &new_password)?;
            root.expect(200, &format!("DELETE /v1/users/{user}"), "")?;
            placement.expect_rejection(&fixture, &user, &new_password, WRONG)?;
        }

        let nacos = AdminClient::new(fixture.ports.nacos);
        let login = format!("username=root&password={PASSWORD}");
        let mut recorded = String::new();
        for (status, request) in [
            (200, "POST /nacos/v1/ns/instance?serviceName=shop&ip=127.0.0.1&port=1"),
            (200, "GET /nacos/v1/ns/instance/list?serviceName=shop"),
            (400, "POST /nacos/v1/ns/instance?port=%"),
            (501, "GET /nacos/v1/unknown?a=b"),
        ] {
            recorded += &nacos.expect(status, &format!("{request}&{login}"), "")?.to_string();
        }
        recorded += &root.get("audit")?.to_string();
        let server = fixture.cluster.members.server(0);
        server.terminate()?;
        recorded += &server.log().text_from(0);
        recorded += &read_files(&server.data())?;
        ensure!(!recorded.contains(PASSWORD), "the password was recorded");
        Ok(())
    });
}

#[tier(basic)]
fn each_wrong_password_counts_as_one_guess() {
    run_scenario("nacos-guesses", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[AUTH_ON])?;
        fixture.add_user("ann", "client", "")?;
        let nacos = AdminClient::new(fixture.ports.nacos);
        nacos.expect(403, "POST /nacos/v1/auth/login?username=ann&password=guess", "")?;
        for (number, placement) in PLACEMENTS.into_iter().cycle().take(9).enumerate() {
            placement.expect_rejection(&fixture, "ann", &format!("guess{number}"), WRONG)?;
        }
        for placement in PLACEMENTS {
            placement.expect_rejection(&fixture, "ann", PASSWORD, "too many failed logins")?;
        }
        // After a 403, the SDK would discard its config snapshots.
        nacos.expect(429, "POST /nacos/v1/auth/login?username=ann&password=another", "")?;
        Ok(())
    });
}

#[tier(basic)]
fn a_token_takes_precedence_and_works_in_a_form() {
    run_scenario("nacos-token-first", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[AUTH_ON])?;
        let nacos = AdminClient::new(fixture.ports.nacos);
        let login = format!("username=root&password={PASSWORD}");
        let session = nacos.expect(200, "POST /nacos/v1/auth/login", &login)?;
        let token = session["accessToken"].as_str().context("a token")?;
        for (status, form) in [
            (200, format!("username=root&password=guess&accessToken={token}")),
            (403, format!("{login}&accessToken=expired")),
            (200, format!("{login}&accessToken=")),
        ] {
            nacos.expect(status, &format!("POST {PUBLISH}&content=a"), form)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn an_open_port_ignores_unknown_users() {
    run_scenario("nacos-open-passwords", 0, |scenario| {
        let fixture = PermissionsFixture::start(scenario, &[])?;
        for placement in PLACEMENTS {
            placement.publish(&fixture, "nacos", "nacos")?;
            placement.publish(&fixture, "", "")?;
            placement.expect_rejection(&fixture, "root", "guess", WRONG)?;
        }
        Ok(())
    });
}

#[tier(basic)]
fn a_remote_password_needs_tls_or_plain_logins() {
    run_scenario("nacos-plain-passwords", 0, |scenario| {
        let out = scenario.dir().join("certificates");
        let mut command = Command::new(paths::orana_binary()?);
        command
            .args(["certificate", "create", "--for", "127.0.0.1", "--out"])
            .arg(&out);
        ensure!(command.output()?.status.success(), "cannot create certificates");
        let certificates = out.join("127.0.0.1").display().to_string();
        let settings = [
            AUTH_ON,
            ("test-remote-clients", "true"),
            ("plain-logins", "http"),
            ("certificates", &certificates),
            ("http-tls", "optional"),
        ];
        let fixture = PermissionsFixture::start(scenario, &settings)?;
        for placement in PLACEMENTS {
            placement.expect_rejection(&fixture, "root", PASSWORD, "`plain-logins`")?;
        }
        Ok(())
    });
}
