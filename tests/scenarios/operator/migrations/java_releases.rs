//! What moves from each release of the Java Nacos server, apart from connections: operators' changes, users and tokens.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::sync::Mutex;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::java_nacos::{ADMINISTRATOR, NacosJar, token_key};
use orana_tests::{TestScenario, run_scenario, tier};
use orana_wire::nacos::content_md5;
use serde_json::Value;

use super::mirror::LONG_LEASE;
use super::{CHANGE_TIMEOUT, CommandOutput, MigrationServer, PASSWORD};

/// The code with which a server asks the sender of a heartbeat to register.
const NOT_REGISTERED: &str = "20404";
const CART: &str = "namespaceId=dev&serviceName=cart";
/// It has the names of both versions of the API.
const SETTINGS: &str = "tenant=dev&namespaceId=dev&group=SHOP&groupName=SHOP&dataId=shop.yaml";

/// A user who has logged in at the HTTP port of Nacos or Orana.
#[derive(Clone)]
pub(super) struct Login {
    pub(super) port: u16,
    token: String,
}

/// The administrator of Nacos, whose paths depend on the release.
pub(super) struct Administrator {
    login: Login,
    major: u32,
}

impl Login {
    pub(super) fn new(port: u16, user: &str) -> Result<Login> {
        Login::with_password(port, user, PASSWORD)
    }

    fn with_password(port: u16, user: &str, password: &str) -> Result<Login> {
        let form = format!("username={user}&password={password}");
        let (status, body) = http::request(port, "POST", "/nacos/v1/auth/users/login", http::FORM, &form)?;
        ensure!(status == 200, "{user} cannot log in: {status} {body}");
        let token = serde_json::from_str::<Value>(&body)?["accessToken"].take();
        let token = token.as_str().context("no token")?.to_owned();
        Ok(Login { port, token })
    }

    /// Sends the same token to another server.
    pub(super) fn at(&self, port: u16) -> Login {
        Login { port, ..self.clone() }
    }

    /// `path` is below `/nacos/`, and has parameters. Fails unless the status is 200.
    fn send(&self, method: &str, path: &str, headers: &str) -> Result<String> {
        let target = format!("/nacos/{path}&accessToken={}", self.token);
        let (status, body) = http::request(self.port, method, &target, headers, "")?;
        ensure!(status == 200, "{method} {path}: {status} {body}");
        Ok(body)
    }

    /// The instances that clients get.
    pub(super) fn hosts(&self, query: &str) -> Result<Vec<Value>> {
        let list = self.send("GET", &format!("v1/ns/instance/list?{query}"), "")?;
        Ok(serde_json::from_value(
            serde_json::from_str::<Value>(&list)?["hosts"].take(),
        )?)
    }

    fn wait_for_carts(&self, ports_and_weights: &[(u64, f64)]) -> Result<()> {
        eventually(CHANGE_TIMEOUT, || {
            let hosts = self.hosts(CART)?;
            let describe = |host: &Value| host["port"].as_u64().zip(host["weight"].as_f64());
            let mut found = Vec::from_iter(hosts.iter().filter_map(describe));
            found.sort_by_key(|(port, _)| *port);
            ensure!(found == ports_and_weights, "port {} lists {found:?}", self.port);
            Ok(())
        })
    }

    fn change_cart(&self, method: &str, port: u16) -> Result<String> {
        self.send(
            method,
            &format!("v1/ns/instance?{CART}&ip=127.0.0.1&port={port}&{LONG_LEASE}"),
            "",
        )
    }

    fn wait_for_settings(&self, expected: &str) -> Result<()> {
        eventually(CHANGE_TIMEOUT, || {
            let found = self.send("GET", &format!("v1/cs/configs?{SETTINGS}"), "")?;
            ensure!(found == expected, "port {} serves `{found}`", self.port);
            Ok(())
        })
    }

    fn publish(&self, content: &str, headers: &str) -> Result<String> {
        self.send("POST", &format!("v1/cs/configs?{SETTINGS}&content={content}"), headers)
    }
}

impl Administrator {
    pub(super) fn new(port: u16, jar: &NacosJar) -> Result<Administrator> {
        Ok(Administrator {
            login: Login::with_password(port, ADMINISTRATOR, jar.password())?,
            major: jar.major(),
        })
    }

    fn send(&self, method: &str, [before_3, since_3]: [&str; 2], query: &str, headers: &str) -> Result<String> {
        let path = if self.major == 3 { since_3 } else { before_3 };
        self.login.send(method, &format!("{path}?{query}"), headers)
    }

    /// Creates a user with one permission.
    pub(super) fn create_user(&self, name: &str, resource: &str, action: &str) -> Result<()> {
        let permission = format!("role=of-{name}&resource={resource}&action={action}");
        for (paths, query) in [
            (
                ["v1/auth/users", "v3/auth/user"],
                format!("username={name}&password={PASSWORD}"),
            ),
            (
                ["v1/auth/roles", "v3/auth/role"],
                format!("username={name}&role=of-{name}"),
            ),
            (["v1/auth/permissions", "v3/auth/permission"], permission),
        ] {
            self.send("POST", paths, &query, "")?;
        }
        Ok(())
    }

    fn publish(&self, query: &str, headers: &str) -> Result<String> {
        self.send("POST", ["v1/cs/configs", "v3/admin/cs/config"], query, headers)
    }

    fn fill(&self) -> Result<()> {
        let namespace = "customNamespaceId=dev&namespaceId=dev&namespaceName=Development&namespaceDesc=Trials";
        self.send(
            "POST",
            ["v1/console/namespaces", "v3/admin/core/namespace"],
            namespace,
            "",
        )?;
        self.create_user("shop", "dev:*:*", "rw")?;
        self.create_user("auditor", "dev:*:*", "r")?;
        let pattern = "role=of-auditor&resource=dev:*:naming/c*t&action=rw";
        self.send("POST", ["v1/auth/permissions", "v3/auth/permission"], pattern, "")?;
        self.publish(&format!("{SETTINGS}&content=first"), "")?;
        let trial = "group=SHOP&groupName=SHOP&dataId=trial.yaml&content=a";
        self.publish(trial, "")?;
        self.publish(&format!("{trial}b"), "betaIps: 127.0.0.9\r\n")?;

        let database = "namespaceId=dev&serviceName=database&ip=127.0.0.1&port=1&ephemeral=false";
        self.login.send("POST", &format!("v1/ns/instance?{database}"), "")?;
        for port in 1..=3 {
            self.login.change_cart("POST", port)?;
        }
        self.login.wait_for_carts(&[(1, 1.0), (2, 1.0), (3, 1.0)])?;
        for change in ["port=2&weight=3", "port=3&enabled=false"] {
            let query = format!("{CART}&ip=127.0.0.1&{change}&{LONG_LEASE}");
            self.send("PUT", ["v1/ns/instance", "v3/admin/ns/instance"], &query, "")?;
        }
        let threshold = format!("{CART}&protectThreshold=0.25&ephemeral=true");
        self.send("PUT", ["v1/ns/service", "v3/admin/ns/service"], &threshold, "")?;
        self.login.wait_for_carts(&[(1, 1.0), (2, 3.0)])
    }
}

/// An operator edits a copy in Nacos, another one disables an instance in Orana, and both HTTP clients return.
fn return_after_edits(
    administrator: &Administrator,
    on_nacos: &Login,
    on_orana: &Login,
    status: impl Fn() -> Result<CommandOutput>,
) -> Result<()> {
    let stock = "namespaceId=dev&serviceName=stock";
    let instance = |port: u16| format!("{stock}&ip=127.0.0.1&port={port}");
    let wait_for = |side: &Login, expected: &[u64]| {
        eventually(CHANGE_TIMEOUT, || {
            let ports = BTreeSet::from_iter(side.hosts(stock)?.iter().filter_map(|host| host["port"].as_u64()));
            ensure!(ports.iter().eq(expected), "port {} lists {ports:?}", side.port);
            Ok(())
        })
    };
    let server = Mutex::new(Some(on_orana));
    let send_heartbeats = || {
        while let Some(side) = { *server.lock().unwrap() } {
            for port in [1, 2] {
                let response = side.send(
                    "PUT",
                    &format!(
                        "v1/ns/instance/beat?{}",
                        instance(port).replace("=stock", "=DEFAULT_GROUP@@stock")
                    ),
                    "",
                )?;
                if response.contains(NOT_REGISTERED) {
                    side.send("POST", &format!("v1/ns/instance?{}", instance(port)), "")?;
                }
            }
            thread::sleep(Duration::from_secs(1));
        }
        anyhow::Ok(())
    };
    let edit_and_return = || {
        wait_for(on_nacos, &[1, 2])?;
        on_orana.send("PUT", &format!("v1/ns/instance?{}&enabled=false", instance(2)), "")?;
        wait_for(on_nacos, &[1])?;
        // The console of Nacos sends all metadata back.
        let metadata = on_nacos.hosts(stock)?[0]["metadata"].to_string();
        let edit = format!("{}&weight=5&metadata={}", instance(1), percent::encode(&metadata));
        administrator.send("PUT", ["v1/ns/instance", "v3/admin/ns/instance"], &edit, "")?;
        if administrator.major > 1 {
            eventually(CHANGE_TIMEOUT, || {
                status()?.expect(0, &["weight or metadata of 127.0.0.1:1 differ"])
            })?;
        }

        *server.lock().unwrap() = Some(on_nacos);
        eventually(CHANGE_TIMEOUT, || status()?.expect(0, &["0 of", "and 1 on Orana"]))?;
        for side in [on_nacos, on_orana] {
            let hosts = side.hosts(stock)?;
            ensure!(
                hosts.len() == 1 && hosts[0]["port"] == 1,
                "port {} lists {hosts:?}",
                side.port
            );
        }
        Ok(())
    };
    thread::scope(|threads| {
        let heartbeats = threads.spawn(send_heartbeats);
        let outcome = edit_and_return();
        *server.lock().unwrap() = None;
        heartbeats.join().unwrap().and(outcome)
    })
}

fn mirror(scenario: &TestScenario, jar: &NacosJar) -> Result<()> {
    let nacos = jar.start(scenario, true)?;
    let administrator = Administrator::new(nacos.port, jar)?;
    administrator.fill()?;
    let orana = MigrationServer::start_with_administrator(scenario, &[("anonymous", "none")])?;
    let migrate = |arguments: &str| {
        let mut command = orana.command(&format!("migration {arguments} --user admin"))?;
        let output = CommandOutput::of(command.env("NACOS_PASSWORD", jar.password()).stdin(Stdio::null()))?;
        eprintln!("$ orana migration {arguments}\n{}", output.text);
        anyhow::Ok(output)
    };
    let source = format!("--from 127.0.0.1:{} --nacos-user {ADMINISTRATOR}", nacos.port);
    migrate(&format!("check {source} --nacos-password guess"))?.expect(1, &["username or password"])?;
    migrate(&format!("check {source}"))?.expect(1, &["NACOS_TOKEN_KEY"])?;
    migrate(&format!("check {source} --nacos-token-key {}", "A".repeat(44)))?.expect(1, &["does not sign"])?;
    let start = format!("start {source} --nacos-token-key {}", token_key());
    migrate(&start)?.expect(0, &["trial.yaml has a beta release", "auditor loses the permission"])?;

    let on_nacos = Login::new(nacos.port, "shop")?;
    let on_orana = on_nacos.at(orana.nacos_port);
    on_orana.wait_for_carts(&[(1, 1.0), (2, 3.0)])?;
    on_orana.wait_for_settings("first")?;
    let service = on_orana.send("GET", &format!("v1/ns/service?{CART}"), "")?;
    ensure!(service.contains(r#""protectThreshold":0.25"#), "{service}");
    administrator.publish(&format!("{SETTINGS}&content=second"), "")?;
    on_orana.wait_for_settings("second")?;
    ensure!(on_orana.publish("refused", "").is_err());

    migrate("two-way --yes")?.expect(0, &[])?;
    let auditor = Login::new(orana.nacos_port, "auditor")?;
    auditor.at(nacos.port).wait_for_settings("second")?;
    ensure!(auditor.publish("refused", "").is_err() && auditor.change_cart("POST", 9).is_err());
    let outside = on_orana.send("GET", "v1/cs/configs?group=SHOP&dataId=trial.yaml", "");
    ensure!(outside.is_err(), "a user has read outside of its namespace");
    let token = Value::from(administrator.login.token.clone());
    AdminClient::new(orana.server.admin().port())
        .with_bearer(&token)
        .expect(401, "GET /v1/migration", "")?;

    on_orana.publish("third", &format!("casMd5: {}\r\n", content_md5("second")))?;
    ensure!(
        on_orana
            .publish("refused", &format!("casMd5: {}\r\n", content_md5("second")))
            .is_err()
    );
    on_nacos.wait_for_settings("third")?;
    on_orana.change_cart("POST", 4)?;
    for side in [&on_nacos, &on_orana] {
        side.wait_for_carts(&[(1, 1.0), (2, 3.0), (4, 1.0)])?;
    }
    return_after_edits(&administrator, &on_nacos, &on_orana, || {
        orana.run("migration --user admin")
    })?;
    migrate("finish --yes")?.expect(1, &["beta release"])?;
    migrate("rollback --force")?.expect(0, &["stage: one-way"])?;
    on_nacos.wait_for_carts(&[(1, 1.0), (2, 3.0)])?;

    migrate("finish --yes --force")?.expect(0, &[])?;
    migrate("cleanup --yes")?.expect(0, &[])?;
    on_orana.publish("fourth", "")?;
    on_nacos.wait_for_settings("third")?;
    let shop = Login::new(orana.nacos_port, "shop")?;
    ensure!(
        shop.at(nacos.port).hosts(CART).is_err(),
        "Orana still issues tokens of Nacos"
    );
    shop.wait_for_carts(&[(4, 1.0)])?;
    ensure!(shop.hosts("namespaceId=dev&serviceName=database")?.len() == 1);

    administrator.send("DELETE", ["v1/auth/users", "v3/auth/user"], "username=auditor", "")?;
    migrate(&start)?.expect(0, &[])?;
    eventually(CHANGE_TIMEOUT, || {
        orana
            .run("migration --user admin")?
            .expect(0, &["from an earlier migration"])
    })
}

#[tier(comparison)]
fn settings_users_and_tokens_move_from_each_release() -> Result<()> {
    for jar in NacosJar::all()? {
        run_scenario(&format!("mirror-nacos-{}", jar.version), 1, |scenario| {
            mirror(scenario, &jar)
        });
    }
    Ok(())
}
