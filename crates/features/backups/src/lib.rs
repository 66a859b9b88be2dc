//! Scheduled backups. Each member writes its own files, so that the backups survive the loss of any one host.
//!
//! `schedule.rs` decides when a backup is due and which files expire, `directory.rs` reads and writes the files,
//! and this file is the loop around them.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod directory;
mod encryption;
mod schedule;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use orana_kernel::SystemCaller;
use orana_member::panic_policy::{Mutex, spawn_blocking};
use orana_member::supervisor::Supervisor;
use orana_member::wall_time;
use orana_state::CommandAction;
use orana_state::audit::scheduled_backup_record;
use tokio::time::sleep;

use self::directory::BackupDirectory;
use self::schedule::time_until_due;

pub use self::encryption::{parse_recipient, parse_recipients};

/// The wall clock can jump, so the loop looks at it at least this often. It is also the delay after a failure.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// How often a member whose backup is due looks for a quorum.
const QUORUM_INTERVAL: Duration = Duration::from_millis(500);

/// The `backup-…` settings.
pub struct BackupSettings {
    /// Where the files go.
    pub directory: PathBuf,
    /// The time between two backups.
    pub interval: Duration,
    /// How many backups this member keeps.
    pub keep: usize,
    /// The public keys of age for which backups are encrypted; empty for no encryption.
    pub recipients: Vec<String>,
    /// The free space that a backup must leave on its disk, in bytes.
    pub reserve_bytes: u64,
}

/// The scheduled backups of this member.
pub struct BackupScheduler {
    directory: BackupDirectory,
    interval: Duration,
    failure: Mutex<Option<String>>,
}

impl BackupScheduler {
    /// Spawns the task that writes the backups.
    pub fn start(settings: BackupSettings, system: &SystemCaller, tasks: &Supervisor) -> Arc<BackupScheduler> {
        let scheduler = Arc::new(BackupScheduler {
            directory: BackupDirectory {
                path: settings.directory,
                member: system.member().status().member.to_string(),
                keep: settings.keep,
                recipients: settings.recipients,
                reserve_bytes: settings.reserve_bytes,
            },
            interval: settings.interval,
            failure: Mutex::default(),
        });
        system.spawn(tasks, "scheduled-backup", &scheduler, BackupScheduler::run);
        scheduler
    }

    /// Why the latest attempt has failed; `None` if it has not.
    pub fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Writes each backup when it is due. Runs until it is canceled.
    async fn run(self: Arc<Self>, system: SystemCaller) {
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
            let backup = system.member().back_up().await;
            // Copies of a state that may be old must not displace the earlier backups.
            if !backup.header().is_current {
                sleep(QUORUM_INTERVAL).await;
                continue;
            }
            let created = backup.header().created;
            let size = system.member().state_usage().bytes;
            let scheduler = self.clone();
            let written = spawn_blocking(move || scheduler.directory.write(backup.encode(), created, size)).await;
            match written.unwrap_or_else(|error| Err(error.to_string())) {
                Ok(file) => {
                    tracing::info!(file = %file.display(), "the scheduled backup is complete");
                    latest = Some(created);
                    let record = CommandAction::WriteRecord(scheduled_backup_record(created));
                    system.submit(record);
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
