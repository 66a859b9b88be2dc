//! The operator commands that use a registry: `services`, `providers`, `consumers`, `watch` and `call`,
//! with registered Dubbo applications.

use std::{
    process::{Command, Output},
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use orana_tests::host::{paths, process::LogFile};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE};
use orana_tests::{InteropProcess, TestScenario, run_scenario, tier};
use serde_json::{Value, json};

#[tier(interop, upstream)]
fn a_dubbo_33_provider_is_listed_watched_and_called() {
    run_scenario("cli-dubbo33", 2, |scenario| {
        check_commands(scenario, DubboRelease::Java33)
    });
}

#[tier(releases, upstream)]
fn a_dubbo_27_provider_is_listed_watched_and_called() {
    run_scenario("cli-dubbo27", 2, |scenario| {
        check_commands(scenario, DubboRelease::Java27)
    });
}

fn check_commands(scenario: &TestScenario, dubbo: DubboRelease) -> Result<()> {
    let server = scenario.start_default_server()?;
    let registry = format!("zookeeper://{}", server.address());
    let ask = |arguments: &[&str]| orana(&[arguments, &["--registry", &registry]].concat());

    let (code, out, error) = ask(&["instance", "list", SERVICE])?;
    ensure!(
        code == Some(3) && out.is_empty(),
        "there is no provider yet: {code:?} {out}"
    );
    ensure!(error.contains(SERVICE), "{error}");
    let (code, out, _) = ask(&["instance", "list", SERVICE, "-o", "json"])?;
    ensure!(
        (code, out.trim()) == (Some(3), "[]"),
        "there is no provider yet: {code:?} {out}"
    );

    let mut watch = Command::new(paths::orana_binary()?);
    watch.args(["instance", "watch", SERVICE, "-o", "json", "--registry", &registry]);
    let mut watch = InteropProcess::start(watch, "watch", LogFile::new(scenario.dir().join("watch.log")))?;

    let application = DubboApplication::new(scenario, dubbo, server.address()).without_centers(Duration::from_secs(6));
    let provider = application.start_provider("provider")?.ready()?;
    let address = format!("127.0.0.1:{}", provider.port);
    let seen = |watch: &mut InteropProcess, event: &str| {
        watch.wait_until(Duration::from_secs(60), |line| {
            let line: Value = serde_json::from_str(line).ok()?;
            (line["event"] == event && line["entry"]["address"] == *address).then_some(())
        })
    };
    seen(&mut watch, "added").context("`watch` reports the provider")?;

    let consumer = application.start_consumer("consumer")?.ready()?;
    let (code, out, _) = ask(&["services", "-o", "json"])?;
    let list: Value = serde_json::from_str(&out)?;
    let counted = json!([{"interface": SERVICE, "group": null, "version": null, "providers": 1, "consumers": 1}]);
    ensure!(code == Some(0) && list["services"] == counted, "{out}");
    let (_, out, _) = ask(&["instance", "list", SERVICE, "-o", "json"])?;
    let list: Value = serde_json::from_str(&out)?;
    ensure!(
        list[0]["address"] == *address && list[0]["application"] == "provider",
        "{out}"
    );
    let url = list[0]["url"].as_str().unwrap_or_default();
    ensure!(url.starts_with(&format!("dubbo://{address}/{SERVICE}?")), "{url}");
    let (_, out, _) = ask(&["service", "consumers", SERVICE, "-o", "json"])?;
    let list: Value = serde_json::from_str(&out)?;
    ensure!(list[0]["application"] == "consumer" && list.get(1).is_none(), "{out}");
    let (_, out, _) = ask(&["instance", "list", SERVICE])?;
    ensure!(out.contains(&address) && out.starts_with("ADDRESS"), "{out}");

    let misspelled = SERVICE.replace("ee", "e");
    let meant = format!("did you mean `{SERVICE}`?");
    for command in [&["instance", "list", &*misspelled][..], &["call", &misspelled, "greet"]] {
        let (code, out, error) = ask(command)?;
        ensure!(
            code == Some(3) && out.is_empty() && error.contains(&meant),
            "{code:?} {out} {error}"
        );
    }

    let response = format!("{} Ada", provider.port);
    let (code, out, error) = ask(&["call", SERVICE, "greet", r#"["Ada", 0]"#])?;
    ensure!(
        (code, out.trim()) == (Some(0), &*json!(response).to_string()),
        "{out}{error}"
    );
    ensure!(error.contains(&address), "the provider is not printed: {error}");
    let types = [
        "--types",
        "java.lang.String,int",
        "--times",
        "20",
        "--concurrency",
        "4",
        "-o",
        "json",
    ];
    let (code, out, _) = orana(
        &[
            &["call", SERVICE, "greet", r#"["Ada", 5]"#, "--address", &address],
            &types[..],
        ]
        .concat(),
    )?;
    let calls: Vec<Value> = out.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    ensure!(code == Some(0) && calls.len() == 20, "{out}");
    for call in calls {
        ensure!(call["result"] == *response && call["provider"] == *address, "{call}");
        ensure!(
            call["elapsed_us"].as_u64().is_some_and(|elapsed| elapsed >= 5_000),
            "{call}"
        );
    }

    let (code, out, error) = ask(&["call", SERVICE, "leave", "[]", "-o", "json"])?;
    let call: Value = serde_json::from_str(&out)?;
    ensure!(code != Some(0) && call["error"]["code"].is_u64(), "{code:?} {out}");
    ensure!(
        call["error"]["message"].is_string() && !error.is_empty(),
        "{out} {error}"
    );
    let (code, out, _) = ask(&[
        "call",
        SERVICE,
        "greet",
        r#"["Ada", 2000]"#,
        "--timeout",
        "200",
        "-o",
        "json",
    ])?;
    let call: Value = serde_json::from_str(&out)?;
    ensure!(code == Some(1) && call["error"]["kind"] == "timeout", "{out}");

    let mut gone = provider.peer;
    gone.stop(Duration::from_secs(30))?;
    seen(&mut watch, "removed").context("`watch` reports that the provider is gone")?;
    drop(consumer);
    Ok(())
}

/// Runs `orana`. Returns exit code, standard output and standard error.
fn orana(arguments: &[&str]) -> Result<(Option<i32>, String, String)> {
    let Output { status, stdout, stderr } = Command::new(paths::orana_binary()?).args(arguments).output()?;
    Ok((status.code(), String::from_utf8(stdout)?, String::from_utf8(stderr)?))
}
