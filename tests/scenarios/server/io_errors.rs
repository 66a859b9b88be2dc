//! The disk fails during writes. The server goes on answering reads, rejects writes and names the reason.
//! After the repair it accepts writes without a restart, and all acknowledged writes exist.
//!
//! `SEED` repeats the operations, but not the moment of the failure.

use std::{
    env, thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::{
    raw_client::RawClient,
    requests::{self, NodeMode},
};
use orana_tests::faults::disks::failing::{DiskFailure, FailingDisk};
use orana_tests::servers::health;
use orana_tests::{ServerProduct, ServerSetup, TestServer, durability::CrashTest, run_scenario, tier};
use orana_wire::zookeeper::ErrorCode;

/// Number of failures.
const ROUNDS: usize = 3;
const TICK: Duration = Duration::from_millis(100);
const SESSION_MS: i32 = 20_000;
/// How long clients write after the repair.
const WRITE_TIME: Duration = Duration::from_millis(500);
/// Limit until the server notices a failure.
const REACTION_TIMEOUT: Duration = Duration::from_secs(8);
/// Limit until the server writes again after the repair.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(20);

#[tier(disks)]
fn a_device_that_rejects_writes_leaves_reads_and_loses_no_acknowledged_write() {
    run_failures("io-device", DiskFailure::Device);
}

#[tier(disks)]
fn a_file_system_shutdown_leaves_reads_and_loses_no_acknowledged_write() {
    run_failures("io-shutdown", DiskFailure::Shutdown);
}

#[tier(disks)]
fn a_read_only_file_system_leaves_reads_and_loses_no_acknowledged_write() {
    run_failures("io-readonly", DiskFailure::ReadOnly);
}

fn run_failures(name: &str, failure: DiskFailure) {
    run_scenario(name, 0, |scenario| {
        let mut disk = FailingDisk::mount(name, failure)?;
        // Frequent snapshots, so that failures interrupt them and the purges that follow.
        let setup = ServerSetup::new(ServerProduct::Orana)
            .data(&disk.path().join("data"))
            .tick(TICK)
            .setting(ServerProduct::Orana, "max-session-timeout", "30s")
            .setting(ServerProduct::Orana, "test-snapshot-log-entries", "20")
            .setting(ServerProduct::Orana, "disk-reserve", "1MiB");
        let mut server = scenario.start_server(setup)?;
        let seed = seed()?;
        eprintln!("SEED={seed}");
        let verdict = CrashTest::start(&mut server, TICK, seed)?
            .run_with(ROUNDS, |server, _| fail_and_repair(server, &mut disk, failure))
            .with_context(|| format!("SEED={seed}"))?;
        eprintln!("{verdict}");
        ensure!(verdict.answered > 50 * ROUNDS, "too few writes");
        health::ensure_healthy(&mut server)
    });
}

/// Makes the disk fail during writes. The server must answer reads, and continue by itself after the repair.
/// Then it is killed, so that the content of the disk is checked.
fn fail_and_repair(server: &mut TestServer, disk: &mut FailingDisk, failure: DiskFailure) -> Result<()> {
    let (before, port) = (server.log().length(), server.port());
    let mut client = RawClient::connect(port, SESSION_MS)?;
    let mut writer = RawClient::connect(port, SESSION_MS)?;
    // No flush may be in progress. Linux reports some flushes as successful if they coincide with such
    // an intervention, unlike with a real failure.
    server.process()?.pause()?;
    disk.fail()?;
    server.process()?.resume()?;
    // The other clients may all have closed their sessions. This write reaches the log and changes nothing.
    writer.send(&requests::delete("/missing"))?;
    let message = health::wait_for_line(server.log(), before, &["ERROR", "is failing"], REACTION_TIMEOUT)?;
    eprintln!("{message}");
    let place = disk.path().join("data");
    ensure!(
        message.contains(&*place.to_string_lossy()),
        "no directory in: {message}"
    );

    for reader in [&mut client, &mut RawClient::connect(port, SESSION_MS)?] {
        ensure!(
            reader.call(&requests::exists("/"))?.is_ok(),
            "{failure:?}: a client cannot read"
        );
        let rejected = reader.call(&requests::create("/rejected", b"", NodeMode::Persistent))?;
        let expected = ErrorCode::OperationTimeout.as_i32();
        ensure!(
            rejected.header.err == expected,
            "{failure:?}: a write was answered with {:?}",
            rejected.header
        );
    }
    let text = server.four_letter_word("srvr")?;
    ensure!(text.contains("Mode: read-only"), "{text}");
    ensure!(
        server.status()?["disk"]["failure"].is_string(),
        "the status does not name the failure"
    );

    disk.repair()?;
    health::wait_for_line(server.log(), before, &["has recovered"], RECOVERY_TIMEOUT)?;
    ensure!(
        !client.call(&requests::exists("/rejected"))?.is_ok(),
        "a refused write has taken effect"
    );
    let created = client.call(&requests::create("/ephemeral", b"", NodeMode::Ephemeral))?;
    ensure!(
        created.is_ok(),
        "the session cannot write after the repair: {:?}",
        created.header
    );
    client.close()?;
    // The other clients write again.
    thread::sleep(WRITE_TIME);
    health::ensure_healthy(server)?;
    server.kill()
}

fn seed() -> Result<u64> {
    match env::var("SEED") {
        Ok(text) => Ok(text.parse().with_context(|| format!("SEED is `{text}`"))?),
        Err(_) => Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.subsec_nanos().into()),
    }
}
