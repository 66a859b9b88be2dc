//! Namespace selection, output formats and merged commands, tested against the demo.

use serde_json::Value;

use crate::demo::{Demo, column};
use crate::scripted::{orana, orana_with};

#[test]
fn instances_of_every_protocol_are_listed_in_every_format() {
    let demo = Demo::start();
    demo.text("instance register pay 10.0.0.5:80 --id pay-1 --ttl 1h --once");
    let everything = demo.text("instances");
    for (service, count) in [
        ("pay", 1),
        ("mall-report", 2),
        ("mall-search", 3),
        ("com.shop.StockService", 3),
    ] {
        let instances = demo.json(&format!("instance list {service}"));
        let addresses = column(&instances, "address");
        assert_eq!(addresses.len(), count, "{service}");
        assert!(
            addresses.iter().all(|address| everything.contains(address)),
            "{everything}"
        );
        let instance = demo.json(&format!("instance get {service} {}", addresses[0]));
        assert_eq!(instance["address"], addresses[0]);
    }
    assert!(demo.text("instance list pay -o wide").contains("pay-1"));
    assert!(demo.text("services -o wide").contains("com.shop.StockService::"));
    let nouns = "services instances applications configs rules namespaces problems events audit clients znodes cluster sites registries";
    for command in nouns.split(' ').chain(["status", "drain", "whoami", "version"]) {
        let json = demo.json(command);
        let fields = json.get(0).unwrap_or(&json).as_object().expect("an object");
        let yaml = demo.text(&format!("{command} -o yaml"));
        assert!(
            fields.keys().all(|field| yaml.contains(&format!("{field}:"))),
            "{command}: {yaml}"
        );
    }
    assert_eq!(demo.json("version")["server"], env!("CARGO_PKG_VERSION"));
    assert_eq!(orana(&["version", "--client", "--server", "127.0.0.1:1"]).0, 0);
    let (code, output, _) = orana(&["version", "--server", "127.0.0.1:1"]);
    assert_eq!(code, 4);
    assert!(
        output.contains(concat!("client: ", env!("CARGO_PKG_VERSION"))),
        "{output}"
    );
}

#[test]
fn a_context_has_a_default_namespace_and_writes_print_it() {
    let demo = Demo::start();
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
    let home = directory.path().to_str().expect("text");
    let run = |line: &str| orana_with(&[("HOME", home)], &line.split(' ').collect::<Vec<_>>());
    let text = |line: &str| {
        let (code, out, error) = run(line);
        assert_eq!(code, 0, "{line}: {error}");
        out
    };
    let namespaces = |flags: &str| {
        let instances: Value =
            serde_json::from_str(&text(&format!("instance list mall-search -o json{flags}"))).expect("JSON");
        let mut namespaces = column(&instances, "namespace");
        namespaces.dedup();
        namespaces.join(" ")
    };
    // Logging in again must not switch to another context of the same server.
    text(&format!("login {} --name first", demo.address("http")));
    text(&format!("login {} --name second -n staging", demo.address("http")));
    assert_eq!(namespaces(""), "staging");
    assert_eq!(run("context update -n nowhere").0, 3);
    text("context update -n 开发环境");
    text("login");
    assert_eq!(namespaces(""), "dev");
    assert_eq!(namespaces(" -n public"), "public");
    assert_eq!(namespaces(" -A"), "dev public staging");
    let (code, _, error) = run("instance list mall-report");
    assert!(
        code == 3 && error.contains("registered in namespace `public`"),
        "{error}"
    );

    let dump = "INSERT INTO config_info (tenant_id, group_id, data_id, content) VALUES ('other','G','a','b');";
    std::fs::write(directory.path().join("dump.sql"), dump).expect("a file");
    let (_, _, note) = run(&format!("config import {home}/dump.sql --dry-run"));
    assert!(note.contains("will be written to namespace `dev`; use -A"), "{note}");

    let instances = demo.json("instance list mall-search -n dev");
    let address = column(&instances, "address")[0];
    std::fs::write(directory.path().join("content"), "a: 1\n").expect("a file");
    for write in [
        &format!("config put new.yaml -f {home}/content"),
        "config delete new.yaml",
        "config rollback new.yaml 1",
        "config clone new.yaml --to-group COPY",
        &format!("config put payment-service.yaml -f {home}/content --canary zone=canary"),
        "rollout abort payment-service.yaml",
        "rule set retries 1 --service com.shop.OrderService",
        &format!("instance update mall-search {address} --weight 2"),
        "instance evict",
        "site policy update mall-search local",
        &format!("drain {address} -n dev"),
        &format!("drain {address}@dev --end"),
    ] {
        let out = text(write);
        assert!(out.contains("in namespace `dev`"), "{write}: {out}");
    }
    assert!(text(&format!("drain {address}")).contains("in all namespaces"));
    let registered = text("instance register pay h:1 --once");
    assert!(registered.contains("in namespace `dev`"), "{registered}");
    assert!(text("instance list pay").contains("h:1"));
    assert!(!text("instance list -n public").contains("h:1"));
    assert!(text("instance deregister pay h:1").contains("in namespace `dev`"));
}

#[test]
fn call_and_explain_work_the_same_way_in_every_namespace() {
    let demo = Demo::start();
    for namespace in ["public", "dev"] {
        let service = format!("com.shop.OrderService -n {namespace}");
        demo.text(&format!(
            "rule set route region=nowhere --force --when lane=closed --service {service} --yes"
        ));
        for command in [
            format!(r#"explain {service} --method create --args ["tea",2]"#),
            format!(r#"call {service} create ["tea",2] --times 2 --attachment trace=1"#),
        ] {
            demo.text(&command);
            let (code, _, error) = demo.run(&format!("{command} --parameter lane=closed"));
            assert!(code == 3 && error.contains("region=nowhere"), "{command}: {error}");
        }
        let call = demo.json(&format!(r#"call {service} create ["tea",2] --via-server"#));
        assert!(call["result"].is_number(), "{call}");
        let (code, _, error) = demo.run(&format!("explain com.shop.OrdrService --method create -n {namespace}"));
        assert!(code == 3 && error.contains("did you mean"), "{error}");
    }
}
