//! What `orana import` and `orana export` share for the data directory of a ZooKeeper: its address, the report and
//! the errors.

use std::path::Path;

use orana_migration::zookeeper_data::{MigrationError, MigrationReport};
use orana_server::BackupError;

use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The directory in `zookeeper-data:DIR`; `None` for any other address.
pub(crate) fn directory_of(address: &str) -> Result<Option<&Path>, CommandError> {
    match address.strip_prefix("zookeeper-data:") {
        Some("") => Err(usage_error("specify the `dataDir` of ZooKeeper: `zookeeper-data:DIR`")),
        directory => Ok(directory.map(Path::new)),
    }
}

/// Prints the warnings, and returns the rest of the report for a sentence that starts with a verb.
pub(crate) fn describe(report: &MigrationReport) -> String {
    for warning in &report.warnings {
        print::note(format_args!("warning: {warning}"));
    }
    let mut text = format!(
        "{} nodes ({} ephemeral) and {} sessions up to zxid {:#x}",
        report.nodes, report.ephemeral_nodes, report.sessions, report.zxid
    );
    if let Some(timeout_ms) = report.shortest_timeout_ms {
        text.push_str(&format!("\nthe shortest session timeout is {timeout_ms} ms"));
    }
    text
}

pub(crate) fn failure(error: MigrationError) -> CommandError {
    let kind = match error {
        MigrationError::NoData(_)
        | MigrationError::NoLog(_)
        | MigrationError::NotEmpty(_)
        | MigrationError::Backup(BackupError::NotEmpty(_)) => FailureKind::Usage,
        _ => FailureKind::Failed,
    };
    CommandError::new(kind, error)
}

pub(crate) fn usage_error(message: &str) -> CommandError {
    CommandError::new(FailureKind::Usage, message)
}
