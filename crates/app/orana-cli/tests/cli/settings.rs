//! Tests the settings of `orana server` without starting one.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};

/// Runs `orana server` in a new directory with this `orana.toml`, these environment variables and these
/// arguments.
fn server(
    name: &str,
    file: Option<&str>,
    variables: &[(&str, &str)],
    arguments: &[&str],
) -> (Option<i32>, String, String) {
    let dir = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&dir);
    fs::create_dir_all(&dir).expect("a directory");
    if let Some(text) = file {
        fs::write(dir.join("orana.toml"), text).expect("a file");
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_orana"));
    command
        .arg("server")
        .args(arguments)
        .env_clear()
        .envs(variables.iter().copied())
        .current_dir(&dir);
    let Output { status, stdout, stderr } = command.output().expect("it starts");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("text");
    (status.code(), text(stdout), text(stderr))
}

#[test]
fn printed_settings_have_their_origins() {
    let (code, out, error) = server(
        "printed",
        Some("tick-time = \"1s\"\nmax-connections = 5\n"),
        &[("ORANA_MAX_CONNECTIONS", "6"), ("ORANA_LOG_FORMAT", "json")],
        &[
            "--print-config",
            "--log-format",
            "text",
            "--reconfig",
            "--zookeeper",
            "0.0.0.0:2181",
        ],
    );
    assert_eq!((code, error.as_str()), (Some(0), ""));
    let origin = |key: &str| {
        let line = out
            .lines()
            .find(|line| line.starts_with(&format!("{key} = ")))
            .expect("a line");
        let (value, origin) = line.split_once("  # ").expect("an origin");
        (value.trim().to_owned(), origin.to_owned())
    };
    assert_eq!(
        origin("tick-time"),
        ("tick-time = \"1s\"".into(), "orana.toml:1".into())
    );
    assert_eq!(
        origin("max-connections"),
        ("max-connections = 6".into(), "ORANA_MAX_CONNECTIONS".into())
    );
    assert_eq!(
        origin("log-format"),
        ("log-format = \"text\"".into(), "--log-format".into())
    );
    assert_eq!(origin("reconfig"), ("reconfig = true".into(), "--reconfig".into()));
    assert_eq!(origin("http"), ("http = \"127.0.0.1:7710\"".into(), "default".into()));
}

#[test]
fn an_invalid_config_exits_with_code_two_and_a_solution() {
    for (name, file, variables, arguments, expected) in [
        (
            "file",
            Some("htp = \"off\""),
            &[][..],
            &[][..],
            "unknown key `htp` (orana.toml:1); did you mean `http`?",
        ),
        ("flag", None, &[][..], &["--zokeeper", "off"][..], "--zookeeper"),
        (
            "value",
            None,
            &[][..],
            &["--tick-time", "2"][..],
            "invalid value `2` for `tick-time` (--tick-time)",
        ),
        (
            "negative",
            None,
            &[][..],
            &["--max-connections", "-1"][..],
            "invalid value `-1`",
        ),
        (
            "remote",
            None,
            &[][..],
            &["--monitor", "192.0.2.1:7070"][..],
            "add `dubbo` to `anonymous`",
        ),
        (
            "absent",
            None,
            &[][..],
            &["--config", "absent.toml"][..],
            "cannot read `absent.toml`",
        ),
    ] {
        let (code, out, error) = server(name, file, variables, arguments);
        assert_eq!((code, out.as_str()), (Some(2), ""), "{name}: {error}");
        assert!(error.contains(expected), "{name}: {error}");
    }
}

#[test]
fn variables_of_images_and_start_scripts_are_reported_and_ignored() {
    let variables = ["HOME", "VERSION", "HOST", "PORT"].map(|name| format!("ORANA_{name}"));
    let given: Vec<(&str, &str)> = variables.iter().map(|name| (name.as_str(), "1")).collect();
    let (code, out, error) = server("images", None, &given, &["--print-config"]);
    assert_eq!((code, error.as_str()), (Some(0), ""));
    for name in variables {
        assert!(
            out.contains(&format!("# ignored an unknown variable `{name}`")),
            "{out}"
        );
    }
}

#[test]
fn the_config_option_replaces_the_default_file() {
    let (code, out, _) = server(
        "named",
        Some("nonsense"),
        &[],
        &["--config", "/dev/null", "--print-config"],
    );
    assert_eq!(code, Some(0));
    assert!(out.lines().all(|line| line.ends_with("# default")), "{out}");
}

#[test]
fn help_lists_each_setting_with_its_variable() {
    let (code, out, _) = server("help", None, &[], &["--help"]);
    assert_eq!(code, Some(0));
    for key in orana_server::config::KEYS {
        let is_listed = out.contains(&format!("--{}", key.name)) && out.contains(&key.variable());
        assert_eq!(is_listed, !key.is_for_tests(), "{}", key.name);
    }
    assert!(!out.contains("test-upgrade-format"), "{out}");
}
