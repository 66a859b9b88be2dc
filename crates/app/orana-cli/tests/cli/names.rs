//! Each name that a command prints is accepted by the others, and risky changes ask first.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use crate::demo::{Demo, column};

/// The first line of `orana instance watch`.
fn watch(demo: &Demo, service: &str) -> String {
    let mut process = Command::new(env!("CARGO_BIN_EXE_orana"))
        .args(["instance", "watch", service, "--server", demo.address("http")])
        .env_clear()
        .stdout(Stdio::piped())
        .spawn()
        .expect("the binary runs");
    let mut line = String::new();
    let read = BufReader::new(process.stdout.take().expect("standard output")).read_line(&mut line);
    process.kill().expect("the process ends");
    process.wait().expect("its status");
    read.expect("a line");
    line
}

#[test]
fn each_printed_name_of_a_service_is_accepted() {
    let demo = Demo::start();
    let services = demo.json("services -A");
    let ids = column(&services["services"], "id");
    let stock: Vec<_> = ids.iter().filter(|id| id.contains("StockService")).collect();
    let search: Vec<_> = ids.iter().filter(|id| id.contains("mall-search")).collect();
    assert_eq!((stock.len(), search.len()), (3, 3), "{ids:?}");
    for id in stock.iter().chain(&search) {
        for command in [
            "instance list",
            "service consumers",
            "service get",
            "event list",
            "resource list",
        ] {
            let out = demo.text(&format!("{command} {id}"));
            assert!(out.lines().count() > 1, "{command} {id}: {out}");
        }
        assert!(watch(&demo, id).contains("127.0.0."), "{id}");
    }
    for id in stock {
        let providers = demo.json(&format!("instance list {id}"));
        let addresses = column(&providers, "address");
        let explanation = demo.json(&format!("explain {id} --method query"));
        let mut candidates = column(&explanation["candidates"], "address");
        candidates.sort_unstable();
        assert_eq!(candidates, addresses, "{id}");
        let call = demo.json(&format!(r#"call {id} query "tea""#));
        assert_eq!(call["result"], 120, "{id}");
        assert!(addresses.contains(&call["provider"].as_str().expect("an address")));
        demo.text(&format!("rule set retries 1 --service {id} --dry-run"));
        demo.text(&format!("service top {id}"));
    }
    let (code, _, error) = demo.run("instance list mall-search@DEFAULT_GROUP@dev -n staging");
    assert!(code == 2 && error.contains("`dev`"), "{error}");
}

#[test]
fn printed_addresses_namespaces_and_times_are_accepted() {
    let demo = Demo::start();
    let providers = demo.json("instance list com.shop.StockService -n 开发环境");
    let address = column(&providers, "address")[0];
    for line in [
        format!("instance list --address {address} -n dev"),
        format!("event list {address} -n dev"),
        format!("drain {address} -n 开发环境 --for 1h"),
        "drain -n dev".to_owned(),
        format!("drain {address} -n dev --end"),
        format!(r#"call com.shop.StockService query "cup" --address {address} --timeout 1m -o json"#),
    ] {
        let out = demo.text(&line);
        assert!(out.contains(address), "{line}: {out}");
    }
    let audit = demo.text("audit");
    let time = audit
        .split_whitespace()
        .find(|word| word.ends_with('Z'))
        .expect("a time");
    assert!(demo.text(&format!("audit --since {time}")).contains(time));

    for command in [
        "services",
        "instance list a.B",
        "explain a.B --method m",
        "problems",
        "rule",
        "drain",
        "service top",
    ] {
        let (code, _, error) = demo.run(&format!("-n prod {command}"));
        assert!(code == 3 && error.contains("dev (开发环境)"), "{command}: {error}");
    }
    for line in [
        "drain a --wait --timeout 30",
        "drain a --for 30",
        "audit --since 30",
        "drain a:b",
    ] {
        assert_eq!(demo.run(line).0, 2, "{line}");
    }
}

#[test]
fn a_change_that_cuts_off_consumers_or_names_no_method_needs_a_yes() {
    let demo = Demo::start();
    let service = "--service com.shop.OrderService -n staging";
    for (change, risk) in [
        (
            "route region=north --force --when application=mall-gateway",
            "mall-gateway@",
        ),
        ("timeout 2s --method craete", "craete"),
    ] {
        let (code, _, error) = demo.run(&format!("rule set {change} {service}"));
        assert!(code == 1 && error.contains(risk) && error.contains("--yes"), "{error}");
        assert_eq!(demo.json("rule -n staging")["total"], 0);
        demo.text(&format!("rule set {change} {service} --dry-run"));
        let made = demo.json(&format!("rule set {change} {service} --yes"));
        assert_eq!(demo.json("rule list -n staging")["total"], 1);
        demo.text(&format!("undo {}", made["id"].as_str().expect("an id")));
    }
    assert!(
        demo.text(&format!("rule set timeout 2s {service}"))
            .contains("orana undo")
    );
}
