//! The forms of the console, sent as a browser without JavaScript sends them, and the numbers that pages and
//! commands show for one state.

mod configs;

use anyhow::{Context, Result, ensure};
use orana_core::percent;
use orana_tests::clients::admin_client::{
    AdminClient, PASSWORD, ensure_fields, keep_alive, register_all, registration_path,
};
use orana_tests::clients::http;
use orana_tests::clients::raw_client::RawClient;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use serde_json::{Value, json};

const STOCK: &str = "org.example.Stock";
const STOCK_PAGE: &str = "/services/org.example.Stock::";

/// Keeps the cookie of the session, and follows redirections.
struct Browser {
    port: u16,
    /// A header line, or nothing.
    cookie: String,
    /// The page that is open.
    path: String,
    html: String,
}

#[tier(basic)]
fn an_operator_logs_in_and_makes_changes_with_forms() {
    run_scenario("console-forms", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 1, &[])?;
        register_stock(&cluster, &[])?;
        let secret = std::fs::read_to_string(cluster.members.server(0).data().join("setup-secret"))?;
        let mut browser = Browser::new(cluster.ports[0].http);
        let account = [("secret", secret.trim()), ("name", "ada"), ("password", PASSWORD)];
        browser
            .submit("/setup", "set_up", &account)?
            .shows(&["Log out", ">ada</a>"])?;
        ensure!(!browser.html.contains(PASSWORD));

        browser.submit(
            "/addresses/drain?address=10.0.0.1",
            "confirm",
            &[("for", "30m"), ("reason", "deployment")],
        )?;
        browser.shows(&["Drained", "deployment", "ada started it"])?;
        browser
            .open(STOCK_PAGE)?
            .shows(&["Degraded", "1 of 2 is serving", "by the drain"])?;
        browser.submit("/addresses/undrain?address=10.0.0.1", "confirm", &[])?;
        browser.open(STOCK_PAGE)?.shows(&["2 of 2 are serving"])?;

        check_rule_templates(&mut browser)?;

        check_accounts(&mut browser)?;
        browser.submit("/login", "log_out", &[])?;
        ensure!(!browser.html.contains("Log out"));
        browser
            .submit("/login", "log_in", &account[1..])?
            .shows(&["Log out", ">ada</a>"])
    });
}

fn check_accounts(browser: &mut Browser) -> Result<()> {
    let token = [("name", "ci"), ("role", "viewer"), ("for", "90d")];
    browser
        .submit("/access/new-service-account", "confirm", &token)?
        .shows(&["Copy the new token of ci now"])?;
    browser
        .submit("/access/service-accounts/ci/remove", "", &[])?
        .shows(&["This cannot be undone"])?;
    browser.open("/access/service-accounts")?.shows(&["In 89 days"])?;
    let bindings = [
        ("role", "viewer"),
        ("role1", "operator"),
        ("scopes1", "namespace:test"),
        ("role2", ""),
    ];
    browser
        .submit("/access/service-accounts/ci", "confirm", &bindings)?
        .shows(&["Viewer", "Operator in", "namespace:test"])?;
    browser
        .open("/access/service-accounts/ci")?
        .shows(&["Other roles in other scopes"])?;
    browser
        .submit("/access/service-accounts/ci/rotate", "confirm", &[])?
        .shows(&["Copy the new token of ci now"])?;
    browser.open("/access/service-accounts")?.shows(&["Revoke token"])?;
    browser
        .submit("/access/service-accounts/ci/remove", "confirm", &[])?
        .shows(&["No service accounts yet"])?;

    let user = [("name", "bob"), ("password", "short")];
    browser
        .submit("/access/new-user", "confirm", &user)?
        .shows(&["The password must have at least 8 characters"])?;
    browser.submit("/access/new-user", "confirm", &[user[0], ("password", PASSWORD)])?;
    let permissions = [("role", "operator"), ("scopes", "namespace:dev")];
    browser
        .submit("/access/users/bob", "confirm", &permissions)?
        .shows(&["bob", "Operator", "namespace:dev"])?;
    browser
        .submit("/access/users/ada/remove", "confirm", &[])?
        .shows(&["is the last administrator"])?;

    let wrong = [("current", "not-the-password"), ("password", PASSWORD)];
    browser
        .submit("/access/password", "confirm", &wrong)?
        .shows(&["The current password is incorrect"])?;
    browser
        .submit("/access/password", "confirm", &[("current", PASSWORD), wrong[1]])?
        .shows(&["Your password was changed"])
}

fn check_rule_templates(browser: &mut Browser) -> Result<()> {
    let timeout = format!("/change?template=timeout&service={STOCK}");
    browser
        .open(&timeout)?
        .shows(&["Currently: <b>1 s</b>", "value=\"reserve\""])?;
    browser
        .submit(&timeout, "confirm", &[("timeout", "soon")])?
        .shows(&["is not valid here", "value=\"soon\""])?;
    browser
        .submit(&timeout, "confirm", &[("timeout", "2500"), ("method", "fnid")])?
        .shows(&["No provider has a method <code>fnid</code>", "name=\"accept\""])?;
    browser
        .submit(&timeout, "preview", &[("timeout", "2500")])?
        .shows(&["checkout", "timeout <b>2.5 s</b>"])?;
    browser
        .submit(&timeout, "confirm", &[("timeout", "2500")])?
        .shows(&["Calls time out after <b>2.5 s</b>", "1 active"])?;
    browser
        .submit(&timeout, "confirm", &[("remove", "true")])?
        .shows(&["No rules apply to this service"])?;

    let route = format!("/change?template=route&service={STOCK}");
    let fields = [("then", "region=nowhere"), ("force", "true"), ("accept", "true")];
    browser
        .submit(&route, "confirm", &fields[..2])?
        .shows(&["I accept that 1 consumer will have no provider"])?;
    browser.submit(&route, "confirm", &fields)?.shows(&[
        "Blocked by a rule",
        "ada's rule sends checkout to <code>region = nowhere</code>",
        "Undo rule",
    ])?;
    browser
        .open("/rules")?
        .shows(&["Leaves 1 consumer without a provider"])?;
    browser.open("/services?state=failing")?.shows(&[STOCK_PAGE])
}

#[tier(basic)]
fn pages_and_commands_show_the_numbers_of_the_api() {
    run_scenario("console-numbers", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let mut entries = vec![
            format!("/dubbo/{STOCK}/providers/%9d%b"),
            registration_path(STOCK, "10.0.0.4:20880", "application=warehouse&enabled=false"),
        ];
        entries.extend((0..10).map(|pid| registration_path(STOCK, "10.0.0.5", &format!("application=web&pid={pid}"))));
        register_stock(&cluster, &entries)?;
        let api = AdminClient::new(cluster.ports[0].http);
        let service = api.get(&STOCK_PAGE[1..])?;
        ensure_fields(&service, json!({"providers": 3, "serving": 2}))?;

        let command = |arguments: &str| Ok::<Value, anyhow::Error>(serde_json::from_str(&api.command(arguments)?)?);
        for (side, list) in [("providers", "instance list"), ("consumers", "service consumers")] {
            let listed = command(&format!("{list} {STOCK} -o json"))?;
            ensure!(json!(listed.as_array().map(Vec::len)) == service[side], "{listed}");
            ensure!(command("services -o json")?["services"][0][side] == service[side]);
        }
        ensure!(api.command("services")?.contains("degraded (2 of 3)"));
        let mut browser = Browser::new(api.port);
        browser.open(STOCK_PAGE)?.shows(&[
            "2 of 3 are serving",
            "Disabled",
            "cannot be used by any consumer",
            "%9d%b",
        ])?;
        browser.open(&format!("{STOCK_PAGE}/consumers"))?;
        ensure!(browser.html.matches("data-row=").count() == service["consumers"]);
        Ok(())
    });
}

#[tier(basic)]
fn an_empty_service_is_removed_by_a_command_or_a_form() {
    run_scenario("console-removal", 0, |scenario| {
        let cluster = ProtocolCluster::start(scenario, 1, &[])?;
        let api = AdminClient::new(cluster.ports[0].http);
        for service in ["cart", "mail"] {
            api.request(
                "POST /v1/instances",
                json!({"service": service, "address": "10.0.0.1:80", "ttl": "1h"}),
            )?;
            ensure!(api.command(&format!("service delete {service}")).is_err());
            api.command(&format!("instance deregister {service} 10.0.0.1:80"))?;
        }
        api.command("service delete cart")?;
        let mut browser = Browser::new(api.port);
        browser.open("/services/mail")?.shows(&["Remove service"])?;
        browser.submit("/services/mail/remove", "confirm", &[])?;
        ensure_fields(&api.get("services")?, json!({"total": 0}))
    });
}

/// Registers two providers, one consumer, and the further nodes.
fn register_stock(cluster: &ProtocolCluster, further: &[String]) -> Result<()> {
    let mut application = RawClient::connect(cluster.ports[0].zookeeper, 20_000)?;
    let nodes = [
        registration_path(STOCK, "10.0.0.1:20880", "application=warehouse&release=3.3.6"),
        registration_path(STOCK, "10.0.0.2:20880", "application=warehouse&release=3.3.6"),
        registration_path(STOCK, "10.0.0.3", "application=checkout&release=3.3.6"),
    ];
    register_all(&mut application, &[&nodes, further].concat())?;
    keep_alive(application);
    Ok(())
}

impl Browser {
    fn new(port: u16) -> Browser {
        Browser {
            port,
            cookie: String::new(),
            path: String::new(),
            html: String::new(),
        }
    }

    fn open(&mut self, path: &str) -> Result<&Browser> {
        self.send("GET", path, "")
    }

    /// Presses the button with this action.
    fn submit(&mut self, path: &str, action: &str, fields: &[(&str, &str)]) -> Result<&Browser> {
        let mut form = format!("do={action}");
        for (name, value) in fields {
            form.push_str(&format!("&{name}={}", percent::encode(value)));
        }
        self.send("POST", path, &form)
    }

    fn send(&mut self, method: &str, path: &str, form: &str) -> Result<&Browser> {
        let headers = format!(
            "Host: localhost\r\nOrigin: http://localhost\r\n{}{}Content-Length: {}",
            self.cookie,
            http::FORM,
            form.len()
        );
        let response = http::exchange(
            self.port,
            &format!("{method} {path} HTTP/1.0\r\n{headers}\r\n\r\n{form}"),
        )?;
        let (head, html) = response.split_once("\r\n\r\n").context("a response without a header")?;
        let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name));
        if let Some((cookie, _)) = header("set-cookie: ").and_then(|cookie| cookie.split_once(';')) {
            self.cookie = if cookie.ends_with('=') {
                String::new()
            } else {
                format!("Cookie: {cookie}\r\n")
            };
        }
        if let Some(target) = header("location: ") {
            return self.open(target);
        }
        path.clone_into(&mut self.path);
        html.clone_into(&mut self.html);
        Ok(self)
    }

    fn shows(&self, texts: &[&str]) -> Result<()> {
        for text in texts {
            ensure!(
                self.html.contains(text),
                "{} does not show `{text}`: {}",
                self.path,
                self.html
            );
        }
        Ok(())
    }
}
