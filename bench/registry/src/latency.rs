//! Measures the time from a registration in Apache ZooKeeper until a consumer has the new list. Dubbo
//! Java and Orana register in turns, so other load on the machine affects both.

use std::env;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result};
use bench_registry::pair::PeerPair;
use orana_tests::ports;
use orana_tests::program::{JavaProgram, java};
use orana_tests::test_server::{ServerProduct, ServerSetup, TestServer};
use serde_json::json;

/// Goals in milliseconds. A missed goal is printed and does not fail the run.
const GOAL_P50_MS: f64 = 2.0;
const GOAL_P99_MS: f64 = 10.0;

const JAVA: JavaProgram = JavaProgram {
    project: "dubbo33",
    main: "org.example.peer.RegistryPeer",
    with_sources_of: &[],
};

/// Settings of the measurement.
pub(crate) struct LatencySettings {
    /// Measured registrations of each client.
    pub(crate) registrations: u16,
    /// Registrations of each client before the measurement.
    pub(crate) warm: u16,
    pub(crate) pause: Duration,
    pub(crate) threads: usize,
    pub(crate) orana_only: bool,
}

/// Runs the measurement and prints the results.
pub(crate) fn run(settings: &LatencySettings) -> Result<()> {
    let home = tempfile::tempdir()?;
    let port = ports::claim()?;
    let admin = ports::claim()?;
    let setup = ServerSetup::new(ServerProduct::Zookeeper).port(port.number());
    let zookeeper = TestServer::start(setup, admin.number(), home.path())?;
    let registry = format!("zookeeper://{}", zookeeper.address());
    let mut pairs = Vec::new();
    if !settings.orana_only {
        pairs.push(PeerPair::start("java", home.path(), |role| {
            java_client(home.path(), role, &registry)
        })?);
    }
    pairs.push(PeerPair::start("orana", home.path(), |role| {
        orana_client(settings.threads, role, &registry)
    })?);

    for nth in 0..settings.warm + settings.registrations {
        for pair in &mut pairs {
            pair.measure_change(20_000 + nth, nth >= settings.warm)
                .with_context(|| format!("{}, registration {nth}", pair.name))?;
            sleep(settings.pause);
        }
    }

    println!(
        "time from registration to the consumer's list, through ZooKeeper; {} registrations each, ms",
        settings.registrations
    );
    println!(
        "{:<8}{:>10}{:>10}{:>10}{:>14}{:>14}{:>16}{:>16}",
        "", "p50", "p99", "max", "removal p50", "removal p99", "registered p50", "registered p99"
    );
    let rows: Vec<_> = pairs.into_iter().map(PeerPair::into_times).collect();
    for (name, row) in &rows {
        println!(
            "{name:<8}{:>10.2}{:>10.2}{:>10.2}{:>14.2}{:>14.2}{:>16.2}{:>16.2}",
            row.added.at(0.5),
            row.added.at(0.99),
            row.added.at(1.0),
            row.removed.at(0.5),
            row.removed.at(0.99),
            row.answered.at(0.5),
            row.answered.at(0.99),
        );
    }
    if let [(_, theirs), (_, ours)] = rows.as_slice() {
        println!(
            "orana / java: p50 {:.2}, p99 {:.2}, max {:.2}",
            ours.added.at(0.5) / theirs.added.at(0.5),
            ours.added.at(0.99) / theirs.added.at(0.99),
            ours.added.at(1.0) / theirs.added.at(1.0),
        );
    }
    if let Some((_, ours)) = rows.last() {
        for (part, goal) in [(0.5, GOAL_P50_MS), (0.99, GOAL_P99_MS)] {
            let verdict = if ours.added.at(part) <= goal {
                "reached"
            } else {
                "MISSED"
            };
            println!("goal p{} ≤ {goal} ms: {verdict}", part * 100.0);
        }
    }
    let figures = rows.iter().map(|(name, row)| {
        json!({
            "side": name, "registrations": row.added.count(), "p50_ms": row.added.at(0.5),
            "p99_ms": row.added.at(0.99), "max_ms": row.added.at(1.0), "removal_p50_ms": row.removed.at(0.5),
            "removal_p99_ms": row.removed.at(0.99), "registered_p50_ms": row.answered.at(0.5),
            "registered_p99_ms": row.answered.at(0.99),
        })
    });
    println!("{}", json!({ "latency": figures.collect::<Vec<_>>() }));
    Ok(())
}

/// A client of this program.
fn orana_client(threads: usize, role: &str, registry: &str) -> Result<Command> {
    let mut command = Command::new(env::current_exe()?);
    command.args(["--threads", &threads.to_string(), role]);
    command.args(["--registry", registry, "--interface", "org.example.peer.ListedByOrana"]);
    Ok(command)
}

/// A client of Dubbo Java 3.3.6. The JVM may use its optimising compiler, unlike in tests.
fn java_client(home: &Path, role: &str, registry: &str) -> Result<Command> {
    let class_path = JAVA.class_path()?;
    let home = home.join(format!("java-{role}"));
    std::fs::create_dir_all(&home)?;
    let mut command = java(&home);
    command.args([
        "-Xmx1g",
        "-XX:TieredStopAtLevel=4",
        "-XX:-UseSerialGC",
        "-XX:+UseParallelGC",
    ]);
    command.args(["-cp", &class_path, JAVA.main, "--role", role]);
    command.args(["--registry", registry, "--interface", "org.example.peer.ListedByJava"]);
    Ok(command)
}
