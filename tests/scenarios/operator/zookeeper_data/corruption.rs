//! Data directories after a crash, and corrupted ones: the import has all acknowledged changes, or it fails.

use std::fs::{self, File};
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use orana_migration::zookeeper_data::{MigrationError, MigrationWarning, ZooKeeperDirectories, ZooKeeperImport};
use orana_tests::{run_scenario, tier};
use orana_wire::zookeeper::data::DataError;

use super::golden::GoldenDirectory;

const HEADER_BYTES: usize = 16;

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) -> Result<()> {
    let mut bytes = fs::read(path)?;
    change(&mut bytes);
    Ok(fs::write(path, bytes)?)
}

/// Where the zeros after the last record begin.
fn end_of_records(log: &[u8]) -> usize {
    log.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

fn corruption_of(result: Result<ZooKeeperImport, MigrationError>) -> Result<DataError> {
    match result {
        Err(MigrationError::Corrupt { source, .. }) => Ok(source),
        Err(other) => bail!("the error is: {other}"),
        Ok(import) => bail!("the import succeeds: {:?}", import.report()),
    }
}

#[tier(basic)]
fn what_a_crash_leaves_behind_is_imported_with_a_warning() {
    run_scenario("zookeeper-data-crash", 0, |scenario| {
        for line in ["3.6", "3.7", "3.9"] {
            let golden = GoldenDirectory::copy(scenario, line, line)?;
            let last = golden.read()?.report().zxid;
            edit(&golden.newest("snapshot")?, |bytes| bytes.truncate(bytes.len() / 2))?;
            edit(&golden.newest("log")?, |bytes| {
                let end = end_of_records(bytes);
                bytes[end - 5..end].fill(0);
            })?;
            File::create(golden.files.join(format!("log.{last:x}")))?;

            let import = golden.read()?;
            let report = import.report();
            ensure!(import.is_verified() && report.zxid == last - 1, "{line}: {report:?}");
            let warnings = &report.warnings[..];
            let names_both = matches!(
                warnings,
                [
                    MigrationWarning::SkippedSnapshot(..),
                    MigrationWarning::IncompleteTransaction(_),
                    ..
                ]
            );
            ensure!(names_both, "{line}: {warnings:?}");
        }
        Ok(())
    });
}

#[tier(basic)]
fn corruption_before_the_end_of_a_log_is_rejected() {
    run_scenario("zookeeper-data-corruption", 0, |scenario| {
        let golden = GoldenDirectory::copy(scenario, "3.9", "zookeeper")?;
        for snapshot in golden.list("snapshot")? {
            fs::remove_file(snapshot)?;
        }
        let first_log = golden.list("log")?.remove(0);
        let intact = fs::read(&first_log)?;
        // The first 50 bytes cover the checksum, the length and the content of the first record.
        for position in HEADER_BYTES..HEADER_BYTES + 50 {
            edit(&first_log, |bytes| bytes[position] ^= 0x10)?;
            let corruption = corruption_of(golden.read()).with_context(|| format!("byte {position}"))?;
            ensure!(
                corruption == DataError::CorruptRecord(HEADER_BYTES),
                "{position}: {corruption}"
            );
            fs::write(&first_log, &intact)?;
        }
        edit(&first_log, |bytes| bytes[HEADER_BYTES..200].fill(0))?;
        ensure!(corruption_of(golden.read())? == DataError::CorruptRecord(HEADER_BYTES));
        Ok(())
    });
}

#[tier(basic)]
fn missing_transactions_are_rejected() {
    run_scenario("zookeeper-data-gaps", 0, |scenario| {
        let golden = GoldenDirectory::copy(scenario, "3.9", "gap")?;
        for snapshot in golden.list("snapshot")? {
            fs::remove_file(snapshot)?;
        }
        fs::remove_file(&golden.list("log")?[1])?;
        ensure!(matches!(corruption_of(golden.read())?, DataError::Gap { .. }));

        // Only the name of the corrupted snapshot tells how far the server had come.
        let golden = GoldenDirectory::copy(scenario, "3.9", "short")?;
        for snapshot in &golden.list("snapshot")?[1..] {
            edit(snapshot, |bytes| bytes[100] ^= 1)?;
        }
        for log in &golden.list("log")?[1..] {
            fs::remove_file(log)?;
        }
        ensure!(matches!(corruption_of(golden.read())?, DataError::ShortLog { .. }));
        Ok(())
    });
}

#[tier(basic)]
fn logs_in_another_directory_must_be_named() {
    run_scenario("zookeeper-data-log-directory", 0, |scenario| {
        let golden = GoldenDirectory::copy(scenario, "3.8", "snapshots")?;
        let complete = golden.read()?;
        let logs = GoldenDirectory::copy(scenario, "3.8", "logs")?;
        for file in [golden.list("log")?, logs.list("snapshot")?].concat() {
            fs::remove_file(file)?;
        }
        let data_dir = scenario.dir().join("snapshots");
        let alone = ZooKeeperImport::read(&ZooKeeperDirectories::new(&data_dir, None));
        ensure!(matches!(alone, Err(MigrationError::NoLog(_))));
        let both = ZooKeeperDirectories::new(&data_dir, Some(&scenario.dir().join("logs")));
        ensure!(ZooKeeperImport::read(&both)?.report() == complete.report());
        Ok(())
    });
}

#[cfg(target_os = "linux")]
#[tier(basic)]
fn a_log_that_a_process_has_open_allows_only_a_rehearsal() {
    run_scenario("zookeeper-data-running", 0, |scenario| {
        let golden = GoldenDirectory::copy(scenario, "3.5", "zookeeper")?;
        let _open = File::open(golden.newest("log")?)?;
        ensure!(matches!(golden.read(), Err(MigrationError::StillRunning(_))));
        ZooKeeperImport::rehearse(&ZooKeeperDirectories::new(&golden.files, None))?;
        Ok(())
    });
}
