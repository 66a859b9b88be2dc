//! Measures the memory that a consumer needs for the lists of a large fleet. The result does not depend
//! on the registry server; Orana's own is used.

use std::env;
use std::process::Command;
use std::time::Duration;

use anyhow::Result;
use orana_tests::peer::PeerProcess;
use orana_tests::ports;
use orana_tests::process::LogFile;
use orana_tests::test_server::{ServerProduct, ServerSetup, TestServer};
use serde_json::json;

use bench_registry::memory_usage::MemoryUsage;

/// Goal for the heap memory per URL, in bytes. A missed goal is printed and does not fail the run.
const GOAL_BYTES: f64 = 300.0;

const REPLY_TIMEOUT: Duration = Duration::from_secs(300);

/// Settings of the measurement.
pub(crate) struct MemorySettings {
    pub(crate) interfaces: usize,
    pub(crate) addresses: usize,
    pub(crate) threads: usize,
}

/// Runs the measurement and prints the results.
pub(crate) fn run(settings: &MemorySettings) -> Result<()> {
    let home = tempfile::tempdir()?;
    let port = ports::claim()?;
    let admin = ports::claim()?;
    let setup = ServerSetup::new(ServerProduct::Orana).port(port.number());
    let server = TestServer::start(setup, admin.number(), home.path())?;
    // The long timeouts keep the session alive on a busy machine.
    let registry = format!("zookeeper://{}?timeout=60000&session=60000", server.address());
    let start = |role: &str| {
        let mut command = Command::new(env::current_exe()?);
        command.args([
            "--threads",
            &settings.threads.to_string(),
            role,
            "--registry",
            &registry,
        ]);
        command.args(["--interfaces", &settings.interfaces.to_string()]);
        command.args(["--addresses", &settings.addresses.to_string()]);
        PeerProcess::start(command, role, LogFile::new(home.path().join(format!("{role}.log"))))
    };
    let mut fleet = start("fleet")?;
    let (fleet_before, fleet_after): (MemoryUsage, MemoryUsage) =
        serde_json::from_str(&fleet.wait_for("HELD", REPLY_TIMEOUT)?)?;
    let mut holder = start("holder")?;
    let (before, after, rested, seconds): (MemoryUsage, MemoryUsage, MemoryUsage, f64) =
        serde_json::from_str(&holder.wait_for("HELD", REPLY_TIMEOUT)?)?;

    #[allow(clippy::cast_precision_loss, reason = "bytes for each")]
    let each = |less: u64, more: u64| (more as f64 - less as f64) / (settings.interfaces * settings.addresses) as f64;
    let counted = each(before.counted, rested.counted);
    println!(
        "{} provider URLs in the lists of a consumer: {} interfaces × {} addresses, received in {seconds:.1} s",
        settings.interfaces * settings.addresses,
        settings.interfaces,
        settings.addresses
    );
    println!(
        "  heap bytes per URL        {counted:>8.0}   goal ≤ {GOAL_BYTES}: {}",
        if counted <= GOAL_BYTES { "reached" } else { "MISSED" }
    );
    println!(
        "  resident bytes per URL    {:>8.0}",
        each(before.resident, rested.resident)
    );
    println!(
        "  the same without pause    {:>8.0}",
        each(before.resident, after.resident)
    );
    println!(
        "  maximum resident per URL  {:>8.0}",
        each(before.resident, rested.peak)
    );
    println!("the process that registers them");
    println!(
        "  heap bytes per URL        {:>8.0}",
        each(fleet_before.counted, fleet_after.counted)
    );
    println!(
        "  resident bytes per URL    {:>8.0}",
        each(fleet_before.resident, fleet_after.resident)
    );
    println!(
        "{}",
        json!({ "memory": {
            "interfaces": settings.interfaces, "addresses": settings.addresses, "seconds": seconds, "before": before,
            "after": after, "rested": rested, "registered_before": fleet_before, "registered_after": fleet_after,
        } })
    );
    Ok(())
}
