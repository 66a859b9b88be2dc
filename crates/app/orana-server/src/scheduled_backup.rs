//! Scheduled backups. Each member writes its own files, so that the backups survive the loss of any one host.
//!
//! `schedule.rs` decides when a backup is due and which files expire, `directory.rs` reads and writes the files,
//! and this file is the loop around them.

mod directory;
mod encryption;
mod schedule;

use std::sync::Arc;
use std::time::Duration;

use orana_member::panic_policy::{Mutex, spawn_blocking};
use orana_member::{MemberHandle, wall_time};
use orana_state::audit::scheduled_backup_record;
use orana_state::{Command, CommandAction};
use tokio::time::sleep;

use self::directory::BackupDirectory;
use self::schedule::time_until_due;
use crate::config::ServerConfig;

pub use self::encryption::parse_recipient;
pub(crate) use self::encryption::parse_recipients;

/// The wall clock can jump, so the loop looks at it at least this often. It is also the delay after a failure.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How often a member whose backup is due looks for a quorum.
const QUORUM_INTERVAL: Duration = Duration::from_millis(500);

/// The scheduled backups of this member.
pub(crate) struct BackupScheduler {
    member: MemberHandle,
    directory: BackupDirectory,
    interval: Duration,
    failure: Mutex<Option<String>>,
}

impl BackupScheduler {
    /// `None` if the settings schedule no backups.
    pub(crate) fn new(member: &MemberHandle, config: &ServerConfig) -> Option<Arc<BackupScheduler>> {
        let directory = BackupDirectory {
            path: config.backup_directory.clone()?,
            member: member.status().member.to_string(),
            keep: config.backup_keep,
            recipients: config.backup_recipients.clone(),
            reserve_bytes: config.disk_reserve as u64,
        };
        Some(Arc::new(BackupScheduler {
            member: member.clone(),
            directory,
            interval: config.backup_interval,
            failure: Mutex::default(),
        }))
    }

    /// Why the latest attempt has failed; `None` if it has not.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Writes each backup when it is due. Runs until it is canceled.
    pub(crate) async fn run(self: Arc<Self>) {
        // The files are read only here: a script that moves them away must not cause further backups. If they cannot
        // be read, a backup is due, and reports the reason.
        let scheduler = self.clone();
        let listed = spawn_blocking(move || scheduler.directory.latest_until(wall_time())).await;
        let mut latest = listed.ok().and_then(Result::ok).flatten();
        loop {
            let remaining = time_until_due(latest, self.interval, wall_time());
            if !remaining.is_zero() {
                sleep(remaining.min(CHECK_INTERVAL)).await;
                continue;
            }
            let backup = self.member.back_up().await;
            // Copies of a state that may be old must not displace the earlier backups.
            if !backup.header().is_current {
                sleep(QUORUM_INTERVAL).await;
                continue;
            }
            let created = backup.header().created;
            let size = self.member.state_usage().bytes;
            let scheduler = self.clone();
            let written = spawn_blocking(move || scheduler.directory.write(backup.encode(), created, size)).await;
            match written.unwrap_or_else(|error| Err(error.to_string())) {
                Ok(file) => {
                    tracing::info!(file = %file.display(), "the scheduled backup is complete");
                    latest = Some(created);
                    let record = CommandAction::WriteRecord(scheduled_backup_record(created));
                    self.member.submit_and_forget(Command::of_server(record));
                    let scheduler = self.clone();
                    let removed = spawn_blocking(move || scheduler.directory.remove_expired(&file)).await;
                    self.report(removed.unwrap_or_else(|error| Err(error.to_string())).err());
                }
                Err(reason) => {
                    self.report(Some(reason));
                    sleep(self.interval.min(CHECK_INTERVAL)).await;
                }
            }
        }
    }

    /// Logs a failure once, however often it repeats.
    fn report(&self, failure: Option<String>) {
        let earlier = std::mem::replace(&mut *self.failure.lock(), failure.clone());
        if let Some(reason) = failure
            && earlier.as_ref() != Some(&reason)
        {
            tracing::error!(
                reason,
                "the scheduled backup failed; earlier backups are kept, and the member will retry"
            );
        }
    }
}
