//! Tests the commands that show or call a service, against a running `orana server` with real
//! registrations and rules.

use std::process::Command;
use std::time::{SystemTime, UNIX_EPOCH};

use orana::{Application, Export, Provider};
use orana_core::ServiceUrl;
use orana_discovery::config_center::ConfigCenter;
use orana_discovery::{Registration, Registry};
use serde_json::Value;
use tokio::runtime::Runtime;

use crate::running::Server;

#[orana::service(interface = "com.a.Stock")]
trait Stock {
    async fn find(&self, item: String) -> orana::Result<String>;
}

struct Shelf;

impl Stock for Shelf {
    async fn find(&self, item: String) -> orana::Result<String> {
        Ok(item)
    }
}

/// A server with a client that registers services and stores rules.
struct Registrations {
    runtime: Runtime,
    registry: Registry,
    config_center: ConfigCenter,
    /// Keeps the URLs registered.
    registered: Vec<Registration>,
    url: String,
    server: Server,
}

impl Registrations {
    fn start(name: &str) -> Registrations {
        let server = Server::start(name, &["--http", "127.0.0.1:0"]);
        let url = format!("zookeeper://{}", server.address("zookeeper"));
        let runtime = Runtime::new().expect("a runtime");
        let parsed = ServiceUrl::parse(&format!("{url}?file-cache=false")).expect("a url");
        let (registry, config_center) = runtime.block_on(async {
            let registry = Registry::builder(&parsed).build().expect("a registry");
            (
                registry,
                ConfigCenter::builder(&parsed).build().expect("a config center"),
            )
        });
        Registrations {
            runtime,
            registry,
            config_center,
            registered: Vec::new(),
            url,
            server,
        }
    }

    fn register(&mut self, url: &ServiceUrl) {
        let registration = self.runtime.block_on(self.registry.register(url));
        self.registered.push(registration.expect("a registration"));
    }

    fn publish(&self, group: &str, key: &str, text: &str) {
        let published = self.runtime.block_on(self.config_center.publish(group, key, text));
        published.expect("the server stores the document");
    }

    /// Starts a real provider of `com.a.Stock`.
    fn provide(&self) -> Provider {
        let provider = Application::new("stock").registry(&self.url).unwrap().provider();
        let provider = provider
            .listen("127.0.0.1:0")
            .export(Export::from(StockService::new(Shelf)));
        self.runtime.block_on(provider.start()).expect("the provider starts")
    }

    /// Runs a command with `--registry`.
    fn orana(&self, arguments: &[&str]) -> (i32, String, String) {
        orana(&[arguments, &["--registry", &self.url]].concat())
    }
}

/// Runs the binary without environment variables. Returns exit code, standard output and standard error.
fn orana(arguments: &[&str]) -> (i32, String, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_orana"))
        .args(arguments)
        .env_clear()
        .output()
        .expect("the binary runs");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    (
        output.status.code().expect("an exit code"),
        text(output.stdout),
        text(output.stderr),
    )
}

fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).expect("a url")
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).expect("a JSON document")
}

const DISABLE: &str = "configVersion: v3.0\nkey: com.a.Stock\nscope: service\nconfigs:\n- side: consumer\n  parameters: { disabled: true }\n";

#[test]
fn a_call_reaches_only_providers_that_explain_names() {
    let registrations = Registrations::start("governance-call");
    let _provider = registrations.provide();
    let call = ["call", "com.a.Stock", "find", r#"["x"]"#];
    let explain = ["explain", "com.a.Stock", "--method", "find"];
    let (code, out, error) = registrations.orana(&call);
    assert_eq!((code, &*out), (0, "\"x\"\n"), "{error}");
    assert_eq!(registrations.orana(&explain).0, 0);

    for (key, document) in [
        (
            "com.a.Stock::.condition-router",
            "force: true\nconditions: [ '=> region = nowhere' ]\n",
        ),
        ("com.a.Stock::.configurators", DISABLE),
    ] {
        registrations.publish("dubbo", key, document);
        for command in [&explain[..], &call] {
            let (code, _, error) = registrations.orana(command);
            assert_eq!(code, 3, "{key} {command:?} {error}");
        }
        let removed = registrations.config_center.remove("dubbo", key);
        registrations
            .runtime
            .block_on(removed)
            .expect("the server removes the document");
    }
    // The rule applies to one caller only.
    let rule = "force: true\nconditions: [ 'application = shop => region = nowhere' ]\n";
    registrations.publish("dubbo", "com.a.Stock::.condition-router", rule);
    assert_eq!(registrations.orana(&call).0, 0);
    for command in [&explain[..], &call] {
        let (code, _, error) = registrations.orana(&[command, &["--application", "shop"]].concat());
        assert_eq!(code, 3, "{command:?} {error}");
    }
}

#[test]
fn control_characters_of_registered_values_are_escaped() {
    let mut registrations = Registrations::start("governance-escape");
    let forged = "evil\u{1b}[31m\n127.9.0.9:1  shop\u{9b}2J";
    let provider = url("dubbo://127.9.0.1:20880/com.a.Stock?methods=find")
        .edit()
        .set("application", forged);
    registrations.register(&provider.build());
    let consumer = url("consumer://127.9.0.2/com.a.Stock?category=consumers")
        .edit()
        .set("application", forged);
    registrations.register(&consumer.build());
    let service = url("dubbo://127.9.0.1:20880/com.a.Other?methods=find")
        .edit()
        .set("group", forged);
    registrations.register(&service.build());
    for command in [
        &["instance", "list", "com.a.Stock"][..],
        &["instance", "list", "com.a.Stock", "-o", "json"],
        &["service", "consumers", "com.a.Stock"],
        &["services"],
        &["services", "-o", "json"],
        &["explain", "com.a.Stock", "--method", "find", "--application", forged],
        &["explain", "com.a.Other", "--method", "find"],
        &["call", "com.a.Other", "find"],
    ] {
        let (_, out, error) = registrations.orana(command);
        for printed in [&out, &error] {
            let control = |character: char| character.is_control() && character != '\n';
            assert!(!printed.contains(control), "{command:?} {printed:?}");
            assert!(
                !printed.lines().any(|line| line.starts_with("127.9.0.9:1")),
                "{command:?} {printed}"
            );
        }
    }
    let (_, out, _) = registrations.orana(&["instance", "list", "com.a.Stock"]);
    assert!(out.contains(r"evil\u{1b}[31m\n127.9.0.9:1  shop\u{9b}2J"), "{out}");
    let (_, out, _) = registrations.orana(&["instance", "list", "com.a.Stock", "-o", "json"]);
    assert_eq!(json(&out)[0]["application"], forged);
}

#[test]
fn every_command_reports_a_wrong_password() {
    let mut registrations = Registrations::start("governance-password");
    // The services are protected, their common parent is not.
    registrations.register(&url("dubbo://127.9.0.1:20880/com.a.Stock?methods=find"));
    registrations.registered.clear();
    let host = registrations.url.replace("zookeeper://", "");
    let registry = url(&format!("zookeeper://alice:secret@{host}?file-cache=false"));
    let provider = url("dubbo://127.9.0.1:20880/com.a.Secret?methods=find");
    let _registered = registrations.runtime.block_on(async {
        let registry = Registry::builder(&registry).build().expect("a registry");
        registry.register(&provider).await.expect("a registration")
    });
    let ask = |command: &[&str], password: &str| {
        let registry = format!("zookeeper://alice:{password}@{host}");
        orana(&[command, &["--registry", &registry]].concat())
    };
    for command in [
        &["services"][..],
        &["services", "-o", "json"],
        &["instance", "list", "com.a.Secret"],
        &["service", "consumers", "com.a.Secret"],
        &["explain", "com.a.Secret", "--method", "find"],
    ] {
        let (code, out, error) = ask(command, "wrong");
        assert_eq!((code, &*out), (5, ""), "{command:?} {error}");
        assert!(error.contains("not authorized"), "{command:?} {error}");
    }
    let (code, out, error) = ask(&["services"], "secret");
    assert!(code == 0 && out.contains("com.a.Secret"), "{out} {error}");
}

#[test]
fn services_of_another_user_are_reported_as_missing() {
    let mut registrations = Registrations::start("governance-missing");
    registrations.register(&url("dubbo://127.9.0.1:20880/com.a.Stock?methods=find"));
    let secret = url(&format!("{}?file-cache=false", registrations.url));
    let secret = secret.edit().user("alice").password("secret").build();
    let provider = url("dubbo://127.9.0.1:20880/com.a.Secret?methods=find");
    let _registered = registrations.runtime.block_on(async {
        let registry = Registry::builder(&secret).build().expect("a registry");
        registry.register(&provider).await.expect("a registration")
    });
    for format in [&[][..], &["-o", "json"]] {
        let (code, out, error) = registrations.orana(&[&["services"], format].concat());
        assert_eq!(code, 6, "{out} {error}");
        assert!(out.contains("com.a.Stock") && !out.contains("com.a.Secret"), "{out}");
        assert!(
            error.contains("unreadable services: 1") && error.contains("/com.a.Secret/"),
            "{error}"
        );
    }
}

#[test]
fn a_disabled_last_provider_is_explained_for_new_and_for_running_consumers() {
    let mut registrations = Registrations::start("governance-disabled");
    registrations.register(&url("dubbo://127.9.0.1:20880/com.a.Stock?methods=find"));
    registrations.publish("dubbo", "com.a.Stock::.configurators", DISABLE);
    let (code, out, error) = registrations.orana(&["explain", "com.a.Stock", "--method", "find"]);
    assert_eq!(code, 3, "{out} {error}");
    assert!(out.contains("running consumers keep calling"), "{out}");
    let (code, out, error) = registrations.orana(&["instance", "list", "com.a.Stock"]);
    assert_eq!(code, 0, "{error}");
    assert!(out.contains("no (override)"), "{out}");
    assert!(error.contains("running consumers keep calling"), "{error}");
    let (_, out, _) = registrations.orana(&["instance", "list", "com.a.Stock", "-o", "json"]);
    assert_eq!(json(&out)[0]["enabled"], false, "{out}");
}

#[test]
fn static_entries_beside_a_live_provider_have_one_row_with_their_age() {
    let mut registrations = Registrations::start("governance-static");
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .expect("a time")
        .as_millis();
    let days_ago = |days: u128| (now - days * 86_400_000).to_string();
    let entry = |address: &str, dynamic: bool, days: u128| {
        let text = format!("dubbo://{address}/com.a.Stock?methods=find&dynamic={dynamic}&pid={days}");
        url(&text).edit().set("timestamp", days_ago(days)).build()
    };
    for entry in [
        entry("127.9.0.1:20880", true, 1),
        entry("127.9.0.1:20880", false, 400),
        entry("127.9.0.1:20880", false, 300),
        entry("127.9.0.2:20880", true, 1),
    ] {
        registrations.register(&entry);
    }
    let (_, out, error) = registrations.orana(&["instance", "list", "com.a.Stock"]);
    let rows: Vec<&str> = out.lines().skip(1).collect();
    assert_eq!(rows.len(), 3, "{out} {error}");
    let is_static: Vec<bool> = rows.iter().map(|row| row.contains("static, 300 days old")).collect();
    assert_eq!(is_static, [false, true, false], "{out}");
    let (_, out, _) = registrations.orana(&["instance", "list", "com.a.Stock", "-o", "json"]);
    let dynamic: Vec<bool> = json(&out)
        .as_array()
        .expect("a list")
        .iter()
        .map(|one| one["dynamic"] == true)
        .collect();
    assert_eq!(dynamic, [true, false, true], "{out}");

    let (code, out, error) = registrations.orana(&["explain", "com.a.Stock", "--method", "find", "-o", "json"]);
    let explained = json(&out);
    let (_, text, _) = registrations.orana(&["explain", "com.a.Stock", "--method", "find"]);
    assert!(text.contains("static entry, "), "{text}");
    let addresses: Vec<&Value> = explained["candidates"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|one| &one["address"])
        .collect();
    assert_eq!(
        (code, addresses),
        (0, vec![&"127.9.0.1:20880".into(), &"127.9.0.2:20880".into()]),
        "{out} {error}"
    );
}

#[test]
fn the_command_line_is_stronger_than_properties_of_the_config_center() {
    let mut registrations = Registrations::start("governance-properties");
    registrations.register(&url("dubbo://127.9.0.1:20880/com.a.Stock?methods=find"));
    let properties = "dubbo.registry.address=zookeeper://127.0.0.1:1\n\
                      dubbo.registries.other.address=zookeeper://127.0.0.1:2\n\
                      dubbo.application.name=other\ndubbo.config-center.address=zookeeper://127.0.0.1:3\n\
                      dubbo.consumer.group=other\ndubbo.consumer.version=9\n\
                      dubbo.reference.com.a.Stock.group=other\ndubbo.reference.com.a.Stock.version=9\n\
                      dubbo.reference.com.a.Stock.url=dubbo://127.0.0.1:4\n\
                      dubbo.reference.com.a.Stock.retries=7\ndubbo.consumer.timeout=4321\n";
    registrations.publish("dubbo", "dubbo.properties", properties);
    let explain = ["explain", "com.a.Stock", "--method", "find", "--application", "shop"];
    let (code, out, error) = registrations.orana(&explain);
    assert_eq!(code, 0, "{out} {error}");
    let head = out.lines().next().expect("a line");
    assert!(
        head.contains("called by shop at") && head.contains(&registrations.url.replace("zookeeper://", "")),
        "{out}"
    );
    assert!(
        out.contains("127.9.0.1:20880"),
        "the registered provider is found: {out}"
    );
    assert!(out.contains("4321 ms"), "other properties apply: {out}");
}

#[test]
fn the_server_explains_a_call_with_the_settings_of_the_real_consumer() {
    let mut registrations = Registrations::start("governance-consumer");
    for entry in [
        "dubbo://127.9.0.1:20880/com.a.Stock?application=stock&methods=find&region=east",
        "dubbo://127.9.0.2:20880/com.a.Stock?application=stock&methods=find&region=west&dubbo.tag=gray",
        "consumer://127.9.1.1/com.a.Stock?application=shop&category=consumers&side=consumer&timeout=300",
    ] {
        registrations.register(&url(entry));
    }
    registrations.publish(
        "dubbo",
        "dubbo.properties",
        "dubbo.consumer.timeout=4321\ndubbo.consumer.retries=1\n",
    );
    registrations.publish("batch", "dubbo.properties", "dubbo.consumer.retries=7\n");
    let route = "force: true\nconditions: [ 'arguments[0] = vip => region = nowhere' ]\n";
    registrations.publish("dubbo", "com.a.Stock::.condition-router", route);
    let explain = |options: &str| {
        let server = registrations.server.address("http");
        let line = format!("explain com.a.Stock --method find -o json --server {server} {options}");
        let (_, out, error) = orana(&Vec::from_iter(line.split_whitespace()));
        serde_json::from_str::<Value>(&out).expect(&error)
    };
    for (options, pointer, expected) in [
        ("", "/timeout/value", Value::from(300)),
        ("--application shop --host 127.9.1.9", "/timeout/value", 300.into()),
        ("--application shop --parameter timeout=50", "/timeout/value", 50.into()),
        ("--application batch", "/timeout/value", 4321.into()),
        ("--application batch", "/retries/value", 7.into()),
        ("", "/candidates/0/address", "127.9.0.1:20880".into()),
        (
            "--attachment dubbo.tag=gray",
            "/candidates/0/address",
            "127.9.0.2:20880".into(),
        ),
        (r#"--args ["vip"]"#, "/candidates", Value::Array(Vec::new())),
    ] {
        let explanation = explain(options);
        assert_eq!(
            explanation.pointer(pointer),
            Some(&expected),
            "{options}: {explanation}"
        );
    }
}

#[test]
fn an_unknown_method_is_an_error_with_the_known_methods() {
    let registrations = Registrations::start("governance-method");
    let _provider = registrations.provide();
    for command in [
        &["explain", "com.a.Stock", "--method", "nope"][..],
        &["explain", "com.a.Stock", "--method", "nope", "-o", "json"],
        &["call", "com.a.Stock", "nope"],
    ] {
        let (code, out, error) = registrations.orana(command);
        assert_eq!(code, 3, "{command:?} {out} {error}");
        assert!(
            error.contains("no provider has a method `nope`") && error.contains("find"),
            "{command:?} {error}"
        );
        assert!(!out.contains("serves `nope`"), "{out}");
    }
}

#[test]
fn an_unreachable_config_center_is_an_error_that_names_it() {
    let mut registrations = Registrations::start("governance-center");
    registrations.register(&url("dubbo://127.9.0.1:20880/com.a.Stock?methods=find"));
    for command in [
        &["explain", "com.a.Stock", "--method", "find"][..],
        &["call", "com.a.Stock", "find"],
    ] {
        let (code, out, error) = registrations.orana(&[command, &["--config-center", "127.0.0.1:1"]].concat());
        assert_eq!((code, &*out), (4, ""), "{command:?} {error}");
        assert!(error.contains("127.0.0.1:1"), "{command:?} {error}");
    }
}

#[test]
fn the_mock_of_a_disabled_item_applies_and_is_explained() {
    let registrations = Registrations::start("governance-mock");
    let _provider = registrations.provide();
    let document = "configVersion: v3.0\nkey: com.a.Stock\nscope: service\nconfigs:\n\
                    - side: consumer\n  enabled: false\n  parameters: { mock: 'force:return 1' }\n";
    registrations.publish("dubbo", "com.a.Stock::.configurators", document);
    let explain = ["explain", "com.a.Stock", "--method", "find"];
    let (code, out, error) = registrations.orana(&[&explain[..], &["-o", "json"]].concat());
    assert_eq!(
        (code, &json(&out)["mock"]["value"]),
        (0, &"force:return 1".into()),
        "{out} {error}"
    );
    let (_, out, _) = registrations.orana(&explain);
    assert!(out.contains("`enabled: false` of an item"), "{out}");
    let (code, out, error) = registrations.orana(&["call", "com.a.Stock", "find", r#"["x"]"#]);
    assert_eq!((code, out.trim()), (0, "1"), "{error}");
}

#[test]
fn the_reason_for_an_empty_explanation_is_printed_once() {
    let registrations = Registrations::start("governance-reason");
    let (code, out, error) = registrations.orana(&["explain", "com.a.Stock", "--method", "find"]);
    assert_eq!(code, 3);
    let printed = format!("{out}{error}").to_lowercase();
    assert_eq!(printed.matches("no provider").count(), 1, "{printed}");
}

/// Such entries come from clients that write every parameter. Dubbo's consumers do not call them either.
#[test]
fn every_command_says_why_a_provider_with_an_empty_group_is_not_called() {
    let mut registrations = Registrations::start("governance-empty-group");
    registrations.register(&url("dubbo://127.9.0.1:20880/com.a.Stock?group=&methods=find"));
    let commands: [(&[&str], i32); 3] = [
        (&["instance", "list", "com.a.Stock"], 0),
        (&["explain", "com.a.Stock", "--method", "find"], 3),
        (&["call", "com.a.Stock", "find"], 3),
    ];
    for (arguments, expected) in commands {
        let (code, out, error) = registrations.orana(arguments);
        assert_eq!(code, expected, "{arguments:?}: {out} {error}");
        let reason = "127.9.0.1:20880 is not called by consumers without a group";
        assert!(format!("{out}{error}").contains(reason), "{arguments:?}: {out} {error}");
    }
}
