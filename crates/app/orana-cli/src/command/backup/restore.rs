//! `orana backup restore`: creates a data directory from a backup. It needs no running server.

use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use age::stream::StreamReader;
use age::{Decryptor, IdentityFile};
use chrono::DateTime;
use clap::Args;
use orana_core::Timestamp;
use orana_server::{BackupError, RestorePurpose, RestoredBackup, restore_backup};

use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The beginning of each file that age has encrypted.
const AGE_HEADER: &[u8] = b"age-encryption.org/";

/// Printed after a restore or a recovery.
pub(crate) const EXPIRY_WARNING: &str = "All ZooKeeper sessions expire, and their ephemeral nodes stay for one session timeout. Curator and Dubbo open new \
     sessions; restart any client that does not handle session expiry.";

/// The arguments of `orana backup restore`.
#[derive(Args)]
pub(crate) struct RestoreCommand {
    /// Backup file written by `orana backup create`
    file: PathBuf,
    /// Data directory to create. It must be empty or not exist yet
    #[arg(long, value_name = "DIR", env = "ORANA_DATA")]
    data: PathBuf,
    /// The age identity file that decrypts the backup
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// Restore a copy for practice, which never contacts webhooks, other sites or instances
    #[arg(long)]
    drill: bool,
}

/// Says what the restored cluster will connect to.
fn describe_contacts(restored: &RestoredBackup, purpose: RestorePurpose) -> String {
    if purpose == RestorePurpose::Drill {
        return "This copy is for a drill. It sends no webhooks, follows no site, and neither probes nor calls instances."
            .to_owned();
    }
    let mut contacts = Vec::new();
    for (kind, names) in [
        ("the webhooks", &restored.webhooks),
        ("the sites", &restored.site_links),
    ] {
        if !names.is_empty() {
            contacts.push(format!("{kind} {}", names.join(", ")));
        }
    }
    contacts.push("the instances that have health checks or probes".to_owned());
    format!(
        "Once started, this cluster contacts {}.\nIf the original is still running, restore with `--drill` instead.",
        contacts.join("; ")
    )
}

impl RestoreCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let (file, data) = (self.file.display(), self.data.display());
        let failure = |error: BackupError| match error {
            BackupError::NotEmpty(_) => CommandError::new(FailureKind::Usage, error),
            BackupError::Store(_) => CommandError::new(FailureKind::Failed, error),
            error => CommandError::new(FailureKind::Failed, format_args!("cannot restore `{file}`: {error}")),
        };
        crate::command::keep_new_files_private();
        let mut backup = BufReader::new(File::open(&self.file).map_err(|error| failure(error.into()))?);
        let start = backup.fill_buf().map_err(|error| failure(error.into()))?;
        let purpose = if self.drill {
            RestorePurpose::Drill
        } else {
            RestorePurpose::Recovery
        };
        let restored = match (start.starts_with(AGE_HEADER), &self.identity) {
            (false, _) => restore_backup(&mut backup, &self.data, purpose),
            (true, Some(identity)) => {
                let mut plain = decrypt(backup, identity).map_err(|error| {
                    let message = format!("cannot decrypt `{file}` with `{}`: {error}", identity.display());
                    CommandError::new(FailureKind::Failed, message)
                })?;
                restore_backup(&mut plain, &self.data, purpose)
            }
            (true, None) => {
                let message = format!("`{file}` is encrypted; specify the file with the secret key as `--identity`");
                return Err(CommandError::new(FailureKind::Usage, message));
            }
        };
        let restored = restored.map_err(failure)?;
        let contacts = describe_contacts(&restored, purpose);
        let RestoredBackup { header, cluster, .. } = restored;
        print::text(&format!(
            "restored {} nodes and {} sessions of {} as the new cluster {cluster} in `{data}`\n\n\
             Start one server with this directory. Without other members: `orana server --data {data}`.\n\
             With others, add `--peer` and `--peers` as for a new cluster. They start with empty data directories.\n\n\
             {contacts}\n\n\
             {EXPIRY_WARNING}\n\n\
             Accounts, passwords and tokens are as they were in the backup. Revoke again those that you have revoked since.",
            header.nodes,
            header.leases,
            format_time(header.created),
        ))
    }
}

/// Decrypts while the backup is read, so that no plain copy reaches the disk.
fn decrypt(backup: BufReader<File>, identity: &Path) -> io::Result<StreamReader<BufReader<File>>> {
    let keys = IdentityFile::from_buffer(BufReader::new(File::open(identity)?))?;
    let keys = keys.into_identities().map_err(io::Error::other)?;
    let decryptor = Decryptor::new_buffered(backup).map_err(io::Error::other)?;
    let keys = keys.iter().map(|key| &**key as &dyn age::Identity);
    decryptor.decrypt(keys).map_err(io::Error::other)
}

/// Formats a time in UTC, to the second.
pub(crate) fn format_time(at: Timestamp) -> String {
    let time = DateTime::from_timestamp_millis(at.as_millis());
    time.map_or_else(
        || at.to_string(),
        |time| time.format("%Y-%m-%d %H:%M:%S UTC").to_string(),
    )
}
