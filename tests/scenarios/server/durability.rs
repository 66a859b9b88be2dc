//! Acknowledged writes survive `kill -9` at any moment, and the tree has nothing that no client has
//! written.
//!
//! `KILLS` is the number of kills (default 20, 1000 in tier 3). `SEED` repeats a run.

use std::{
    env, fs,
    path::Path,
    process::Command,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, ensure};
use orana_tests::servers::health;
use orana_tests::{ServerProduct, ServerSetup, TestScenario, durability::CrashTest, run_scenario, scenario_size, tier};

const TICK: Duration = Duration::from_millis(100);

#[tier(quick, upstream, kills)]
fn acknowledged_writes_survive_every_kill() {
    run_scenario("durability", 0, run_kills);
}

#[tier(interop, upstream)]
fn the_test_detects_lost_acknowledged_writes() {
    run_scenario("durability-loss", 0, |scenario| {
        let mut server = scenario.start_server(setup()?)?;
        let old = scenario.dir().join("old");
        // Restores the data of the first kill after the second one, as if all writes in between had
        // never been flushed.
        let outcome = CrashTest::start(&mut server, TICK, 1)?.run(2, |data, nth| match nth {
            1 => copy(data, &old),
            _ => fs::remove_dir_all(data)
                .context("the data")
                .and_then(|()| copy(&old, data)),
        });
        let error = outcome.err().context("the loss was not detected")?;
        eprintln!("detected: {error:#}");
        ensure!(format!("{error:#}").starts_with("at kill 2 of 2"), "{error:#}");
        Ok(())
    });
}

fn run_kills(scenario: &TestScenario) -> Result<()> {
    let kills = scenario_size("KILLS", 20, 1_000)?;
    let seed = match number("SEED")? {
        Some(seed) => seed,
        None => SystemTime::now().duration_since(UNIX_EPOCH)?.subsec_nanos().into(),
    };
    eprintln!("SEED={seed} KILLS={kills}");
    let mut server = scenario.start_server(setup()?)?;
    let verdict = CrashTest::start(&mut server, TICK, seed)?
        .run(kills, |_, _| Ok(()))
        .with_context(|| format!("SEED={seed}"))?;
    eprintln!("{verdict}");
    health::ensure_no_panic(server.log())?;
    ensure!(verdict.kills == kills && verdict.answered > kills, "too few writes");
    if server.product() == ServerProduct::Orana {
        let snapshots = health::lines(server.log(), 0, &["snapshot written"]).len();
        eprintln!("{snapshots} snapshots were written");
        ensure!(snapshots >= kills / 2, "only {snapshots} snapshots were written");
    }
    Ok(())
}

/// Frequent snapshots, so that kills interrupt them and the purges that follow.
fn setup() -> Result<ServerSetup> {
    Ok(ServerSetup::new(ServerProduct::under_test())
        .tick(TICK)
        .setting(ServerProduct::Orana, "max-session-timeout", "30s")
        .setting(ServerProduct::Orana, "test-snapshot-log-entries", "20")
        .setting(ServerProduct::Orana, "disk-reserve", "1MiB")
        .setting(ServerProduct::Zookeeper, "maxSessionTimeout", "30000")
        .setting(ServerProduct::Zookeeper, "snapCount", "500"))
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    let copied = Command::new("cp").arg("-a").arg(from).arg(to).status()?;
    ensure!(copied.success(), "{} cannot be copied", from.display());
    Ok(())
}

fn number(variable: &str) -> Result<Option<u64>> {
    match env::var(variable) {
        Ok(text) => Ok(Some(text.parse().with_context(|| format!("{variable} is `{text}`"))?)),
        Err(_) => Ok(None),
    }
}
