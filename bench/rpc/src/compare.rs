//! Runs the same load with Orana and with Dubbo Java in turns, and prints a table with ratios.

use std::env;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use orana_tests::program::{JavaProgram, java};
use serde_json::json;

use crate::processes::{CallLoad, LoadResult, ProcessPair};

const CALLERS: [u32; 3] = [1, 64, 256];

const JAVA: JavaProgram = JavaProgram {
    project: "dubbo33",
    main: "org.example.peer.EchoProvider",
    with_sources_of: &[],
};

/// Settings of the measurement.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ComparisonSettings {
    pub(crate) rounds: u32,
    pub(crate) seconds: u32,
    pub(crate) threads: usize,
    pub(crate) orana_only: bool,
}

/// Runs the measurement and prints the results.
pub(crate) fn run(part: &str, settings: ComparisonSettings) -> Result<()> {
    let home = tempfile::tempdir()?;
    // The goals are ratios of calls per second with one caller and with many.
    let (scheme, rival, loads, goals): (_, _, &[_], _) = match part {
        "dubbo" => ("dubbo", "java", &["text", "order"], (2.5, 4.0)),
        "tri" => ("tri", "java", &["text", "order"], (2.0, 4.0)),
        _ => ("tri", "tonic", &["note"], (0.95, 0.95)),
    };
    let mut orana = rust_pair(settings.threads, "provider", scheme)?;
    let mut other = match settings.orana_only {
        true => None,
        false if rival == "tonic" => Some(rust_pair(settings.threads, "tonic-provider", "http")?),
        false => Some(java_pair(home.path(), scheme)?),
    };
    println!(
        "{:<12}{:<8}{:>12}{:>10}{:>10}{:>14}{:>10}{:>8}",
        part, "", "calls/s", "p50 µs", "p99 µs", "CPU s/million", "RSS MiB", "failed"
    );
    // The compiler of Java needs much longer for the code of Triple than for that of `dubbo://`.
    if let Some(java) = other.as_mut().filter(|_| part == "tri") {
        java.run(CallLoad {
            what: "text",
            callers: 64,
            warm_seconds: 35,
            seconds: 1,
        })?;
    }
    let mut rows = Vec::new();
    for what in loads {
        for callers in CALLERS {
            let load = |warm_seconds| CallLoad {
                what,
                callers,
                warm_seconds,
                seconds: settings.seconds,
            };
            let (mut orana_result, mut other_result) = (None, None);
            for round in 0..settings.rounds {
                // Java needs a longer warm-up in the first round, for its compiler.
                let warm = if round == 0 && rival == "java" { 5 } else { 1 };
                if let Some(other) = &mut other {
                    other_result = Some(better(other_result, other.run(load(warm))?));
                }
                orana_result = Some(better(orana_result, orana.run(load(1))?));
            }
            let orana_result = orana_result.context("no round was run")?;
            row(what, callers, "orana", &orana_result);
            if let Some(other_result) = &other_result {
                row(what, callers, rival, other_result);
                let rate = orana_result.measured.calls_per_second / other_result.measured.calls_per_second;
                let goal = if callers == 1 { goals.0 } else { goals.1 };
                let p99 = orana_result.measured.p99_us / other_result.measured.p99_us;
                let memory = orana_result.resident_mib / other_result.resident_mib;
                let verdict = |reached| if reached { "reached" } else { "MISSED" };
                println!(
                    "{:<20}{:>11.1}x{:>9.2}x{:>9.2}x{:>13.2}x{:>9.2}x   goals: {goal}x {}{}",
                    format!("  orana / {rival}"),
                    rate,
                    orana_result.measured.p50_us / other_result.measured.p50_us,
                    p99,
                    orana_result.cpu_seconds_per_million / other_result.cpu_seconds_per_million,
                    memory,
                    verdict(rate >= goal),
                    match rival {
                        "java" => format!(
                            ", p99 1/3 {}, memory 1/10 {}",
                            verdict(p99 <= 1.0 / 3.0),
                            verdict(memory <= 0.1)
                        ),
                        _ => String::new(),
                    },
                );
            }
            rows.push(json!({
                "what": what, "callers": callers, "orana": figures(&orana_result), rival: other_result.as_ref().map(figures),
            }));
        }
    }
    println!("{}", json!({ "part": part, "rows": rows }));
    Ok(())
}

/// Provider and consumer of this program.
fn rust_pair(threads: usize, provider: &str, scheme: &str) -> Result<ProcessPair> {
    let program = env::current_exe()?;
    let command = |arguments: &[&str]| {
        let mut command = Command::new(&program);
        command.args(["--threads", &threads.to_string()]).args(arguments);
        command
    };
    ProcessPair::start(command(&[provider]), |address| {
        command(&["consumer", "--address", &format!("{scheme}://{address}")])
    })
}

/// Provider and consumer of Dubbo Java 3.3.6. The JVM may use its optimising compiler, unlike in tests.
fn java_pair(home: &Path, scheme: &str) -> Result<ProcessPair> {
    let class_path = JAVA.class_path()?;
    let command = |main: &str, arguments: &[&str]| {
        let mut command = java(home);
        command.args([
            "-Xmx1g",
            "-XX:TieredStopAtLevel=4",
            "-XX:-UseSerialGC",
            "-XX:+UseParallelGC",
        ]);
        command
            .args(["-cp", &class_path, main, "--protocol", scheme])
            .args(arguments);
        command
    };
    let port = std::net::TcpListener::bind("127.0.0.1:0")?
        .local_addr()?
        .port()
        .to_string();
    let provider = command("org.example.peer.EchoProvider", &["--port", &port, "--threads", "400"]);
    ProcessPair::start(provider, |address| {
        command(
            "org.example.peer.EchoLoad",
            &["--address", &format!("{scheme}://{address}")],
        )
    })
}

fn better(known: Option<LoadResult>, new: LoadResult) -> LoadResult {
    match known {
        Some(known) if known.measured.calls_per_second >= new.measured.calls_per_second => known,
        _ => new,
    }
}

fn row(what: &str, callers: u32, name: &str, result: &LoadResult) {
    println!(
        "{:<12}{name:<8}{:>12.0}{:>10.0}{:>10.0}{:>14.2}{:>10.1}{:>8}",
        format!("{what} x{callers}"),
        result.measured.calls_per_second,
        result.measured.p50_us,
        result.measured.p99_us,
        result.cpu_seconds_per_million,
        result.resident_mib,
        result.measured.failed,
    );
}

fn figures(result: &LoadResult) -> serde_json::Value {
    json!({
        "calls_per_second": result.measured.calls_per_second, "p50_us": result.measured.p50_us,
        "p99_us": result.measured.p99_us, "failed": result.measured.failed,
        "cpu_seconds_per_million": result.cpu_seconds_per_million, "resident_mib": result.resident_mib,
    })
}
