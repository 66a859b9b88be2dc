//! Tests commands that query registries, also several at once: tables, JSON and exit codes. No server is
//! running.

use serde_json::Value;

use crate::scripted::{orana, orana_with};

/// An address without a server.
const DEAD: &str = "zookeeper://127.0.0.1:1?timeout=400";

#[test]
fn an_unknown_scheme_is_rejected_with_the_supported_ones() {
    for command in [
        &["instance", "list", "com.a.B"][..],
        &["service", "consumers", "com.a.B"],
        &["services"],
        &["instance", "watch", "com.a.B"],
        &["call", "com.a.B", "m"],
        &["explain", "com.a.B", "--method", "m"],
    ] {
        let arguments = [command, &["--registry", "consul://127.0.0.1:8500"]].concat();
        let (code, out, error) = orana(&arguments);
        assert_eq!((code, &*out), (2, ""), "{arguments:?} {error}");
        for known in ["consul", "memory", "zookeeper"] {
            assert!(error.contains(known), "{arguments:?} {error}");
        }
    }
}

#[test]
fn an_invalid_url_is_reported_without_its_password() {
    for option in ["--registry", "--config-center"] {
        let url = "zookeeper://alice:p#w0rd@127.0.0.1:1?password=w0rd";
        let (code, _, error) = orana(&["explain", "com.a.B", "--method", "m", option, url]);
        assert!(
            code == 2 && error.contains("zookeeper://***@127.0.0.1:1"),
            "{option} {error}"
        );
        assert!(!error.contains("w0rd"), "{option} {error}");
    }
}

#[test]
fn the_environment_variable_sets_the_registry_for_all_commands() {
    let variables = [("ORANA_REGISTRY", "consul://127.0.0.1:8500")];
    for command in [
        &["instance", "list", "com.a.B"][..],
        &["service", "consumers", "com.a.B"],
        &["instance", "watch", "com.a.B"],
        &["call", "com.a.B", "m"],
        &["explain", "com.a.B", "--method", "m"],
    ] {
        let (code, _, error) = orana_with(&variables, command);
        assert!(code == 2 && error.contains("consul"), "{command:?} {code} {error}");
    }
    // The option overrides the variable, and `--address` uses no registry.
    let with_option = ["call", "com.a.B", "m", "--registry", "memory://cli"];
    assert_eq!(orana_with(&variables, &with_option).0, 3);
    let direct = ["call", "com.a.B", "m", "--address", "127.0.0.1:1"];
    assert_eq!(orana_with(&variables, &direct).0, 4);
    // A server can be started with the same variables.
    let (code, _, error) = orana_with(&variables, &["server", "--config", "/dev/null", "--print-config"]);
    assert_eq!(code, 0, "{error}");
}

#[test]
fn all_commands_support_all_schemes() {
    let empty = |arguments: &[&str]| orana(&[arguments, &["--registry", "memory://cli"]].concat());
    assert_eq!(empty(&["instance", "list", "com.a.B"]).0, 3);
    assert_eq!(empty(&["instance", "list", "com.a.B", "-o", "json"]).1.trim(), "[]");
    assert_eq!(empty(&["service", "consumers", "com.a.B"]).0, 3);
    assert_eq!(empty(&["call", "com.a.B", "m"]).0, 3);
    // An address without a scheme means ZooKeeper.
    let (code, _, error) = orana(&["instance", "list", "com.a.B", "--registry", "127.0.0.1:1"]);
    assert_eq!(code, 4, "{error}");
}

#[test]
fn the_exit_code_is_the_same_for_tables_and_for_json() {
    for (command, expected) in [
        (&["instance", "list", "com.a.B"][..], 3),
        (&["service", "consumers", "com.a.B"], 3),
        (&["services"], 0),
        (&["call", "com.a.B", "m"], 3),
        (&["explain", "com.a.B", "--method", "m"], 3),
    ] {
        for (registry, expected) in [("memory://cli", expected), (DEAD, 4)] {
            for form in [&[][..], &["-o", "json"]] {
                let arguments = [command, &["--registry", registry], form].concat();
                let (code, _, error) = orana(&arguments);
                assert_eq!(code, expected, "{arguments:?} {error}");
            }
        }
    }
}

#[test]
fn call_prints_a_json_object_even_without_a_provider() {
    let call = ["call", "com.a.B", "m", "-o", "json"];
    for (place, expected) in [
        (["--registry", "memory://cli"], 3),
        (["--registry", DEAD], 4),
        (["--address", "127.0.0.1:1"], 4),
    ] {
        let (code, out, error) = orana(&[&call[..], &place].concat());
        assert_eq!((code, out.lines().count()), (expected, 1), "{place:?} {out} {error}");
        let called: Value = serde_json::from_str(&out).unwrap();
        let error_object = &called["error"];
        assert!(
            error_object["code"].is_u64() && error_object["class"].is_null(),
            "{out}"
        );
        assert_eq!(error, format!("error: {}\n", error_object["message"].as_str().unwrap()));
        assert!(
            called["elapsed_us"].is_u64() && called.get("provider").is_some(),
            "{out}"
        );
    }
    // Without `-o json`, only the error is printed.
    assert_eq!(orana(&["call", "com.a.B", "m", "--registry", "memory://cli"]).1, "");
}

#[test]
fn the_state_of_each_registry_is_shown_and_a_partial_failure_has_its_exit_code() {
    let both = ["--registry", "memory://cli-here", "--registry", DEAD];
    let ask = |arguments: &[&str]| orana(&[arguments, &both].concat());
    for command in [
        &["instance", "list", "com.a.B"][..],
        &["service", "consumers", "com.a.B"],
        &["services"],
    ] {
        let (code, out, error) = ask(command);
        assert_eq!(code, 6, "{command:?} {out} {error}");
        let lines: Vec<Vec<&str>> = out.lines().map(|line| line.split_whitespace().collect()).collect();
        assert_eq!(lines[0][..2], ["REGISTRY", "STATE"], "{out}");
        assert_eq!(lines[1], ["memory://cli-here", "up", "0"], "{out}");
        assert_eq!(lines[2][..3], ["zookeeper://127.0.0.1:1", "down", "-"], "{out}");
        assert!(error.contains("1 of 2"), "{error}");
        let (code, out, _) = ask(&[command, &["-o", "json"]].concat());
        let each: Value = serde_json::from_str(&out).unwrap();
        assert_eq!(
            (code, &each["registries"][0]["state"]),
            (6, &Value::from("up")),
            "{out}"
        );
        assert_eq!(each["registries"][0]["count"], 0);
        assert_eq!(each["registries"][1]["state"], "down");
        assert!(each["registries"][1]["reason"].is_string());
    }
    // All registries are up but empty; then all are down.
    let (code, out, error) = orana(&[
        "instance",
        "list",
        "com.a.B",
        "--registry",
        "memory://a",
        "--registry",
        "memory://b",
    ]);
    assert_eq!(code, 3, "{out} {error}");
    let (code, _, error) = orana(&["instance", "list", "com.a.B", "--registry", DEAD, "--registry", DEAD]);
    assert_eq!(code, 4, "{error}");
}

#[test]
fn a_multiple_url_stands_for_all_its_registries() {
    let both = "multiple://h?reference-registry=memory://one&service-registry=memory://two";
    let (code, out, _) = orana(&["instance", "list", "com.a.B", "-o", "json", "--registry", both]);
    let each: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(
        (code, each["registries"].as_array().map(Vec::len)),
        (3, Some(2)),
        "{out}"
    );
}

#[test]
fn passwords_are_never_printed() {
    let secret = "zookeeper://ann:secret@127.0.0.1:1?timeout=300";
    for more in [&[][..], &["--registry", "memory://cli-secret"]] {
        let arguments = [&["instance", "list", "com.a.B", "--registry", secret], more].concat();
        let (_, out, error) = orana(&arguments);
        assert!(!out.contains("secret@") && !error.contains("secret@"), "{out} {error}");
    }
}

#[test]
fn supported_schemes_and_their_parameters_are_listed() {
    let (code, out, _) = orana(&["registries"]);
    assert_eq!(code, 0);
    assert!(
        out.starts_with("SCHEME") && out.contains("zookeeper") && out.contains("memory"),
        "{out}"
    );
    let (code, out, _) = orana(&["registry", "get", "zookeeper"]);
    assert_eq!(code, 0);
    assert!(
        out.contains("2181") && out.contains("backup") && out.contains("retry.period"),
        "{out}"
    );
    let (_, out, _) = orana(&["registries", "-o", "json"]);
    let whole: Value = serde_json::from_str(&out).unwrap();
    let schemes = whole["schemes"].as_array().unwrap();
    let zookeeper = schemes.iter().find(|scheme| scheme["scheme"] == "zookeeper").unwrap();
    assert_eq!(zookeeper["port"], 2181);
    assert!(
        zookeeper["config_center"].is_array() && whole["everywhere"][0]["name"].is_string(),
        "{out}"
    );
    let (code, _, error) = orana(&["registry", "get", "consul"]);
    assert_eq!(code, 3);
    assert!(error.contains("`memory`") && error.contains("`zookeeper`"), "{error}");
}
