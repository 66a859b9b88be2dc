//! The files of scheduled backups. All functions block. An error is a sentence for the operator, with the path.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use orana_core::Timestamp;

use crate::encryption::encryptor;
use crate::schedule::{expired, file_name, time_of};

/// The directory of `backup-directory`, as one member uses it.
pub(crate) struct BackupDirectory {
    pub(crate) path: PathBuf,
    /// The id of the member.
    pub(crate) member: String,
    /// The number of its backups that remain.
    pub(crate) keep: usize,
    /// Public keys of age; empty for no encryption.
    pub(crate) recipients: Vec<String>,
    /// The space that a backup leaves free. The data directory may be on the same disk, and rejects writes below it.
    pub(crate) reserve_bytes: u64,
}

impl BackupDirectory {
    /// The time of the latest backup of this member that is not after `now`.
    pub(crate) fn latest_until(&self, now: Timestamp) -> Result<Option<Timestamp>, String> {
        let names = self.names()?;
        let times = names.iter().filter_map(|name| time_of(name, &self.member));
        Ok(times.filter(|time| *time <= now).max())
    }

    /// Writes a backup of about `bytes`, and returns its path. The file gets its name when it is durable.
    pub(crate) fn write(
        &self,
        parts: impl Iterator<Item = Vec<u8>>,
        created: Timestamp,
        bytes: u64,
    ) -> Result<PathBuf, String> {
        let name = file_name(&self.member, created, !self.recipients.is_empty());
        let target = self.path.join(name);
        // The name is always the same, so that crashes leave at most one such file.
        let partial = self.path.join(format!(".orana-{}.part", self.member));
        let write = || {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.path)?;
            // `create_new` reports a file that could not be removed.
            let _ = fs::remove_file(&partial);
            self.check_space(bytes)?;
            let file = OpenOptions::new()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(&partial)?;
            self.fill(file, parts)?.sync_all()?;
            fs::rename(&partial, &target)?;
            File::open(&self.path)?.sync_all()
        };
        if let Err(error) = write() {
            // The next attempt removes it otherwise.
            let _ = fs::remove_file(&partial);
            return Err(format!("cannot write to `{}`: {error}", self.path.display()));
        }
        Ok(target)
    }

    /// Deletes the oldest backups of this member. Only a backup that was just `written` allows that.
    pub(crate) fn remove_expired(&self, written: &Path) -> Result<(), String> {
        let written = written.file_name().unwrap_or_default().to_string_lossy();
        // One file that cannot be deleted must not keep all others, which would fill the disk.
        let mut outcome = Ok(());
        for name in expired(&self.names()?, &self.member, &written, self.keep) {
            let file = self.path.join(name);
            let removed = fs::remove_file(&file);
            outcome = outcome.and(removed.map_err(|error| format!("cannot delete `{}`: {error}", file.display())));
        }
        outcome
    }

    fn fill(&self, mut file: File, mut parts: impl Iterator<Item = Vec<u8>>) -> io::Result<File> {
        if self.recipients.is_empty() {
            parts.try_for_each(|part| file.write_all(&part))?;
            return Ok(file);
        }
        let mut encrypting = encryptor(&self.recipients)?.wrap_output(file)?;
        parts.try_for_each(|part| encrypting.write_all(&part))?;
        encrypting.finish()
    }

    fn check_space(&self, bytes: u64) -> io::Result<()> {
        let disk = rustix::fs::statvfs(&self.path)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) < self.reserve_bytes.saturating_add(bytes) {
            return Err(io::Error::other(
                "the backup would leave less free space than `disk-reserve`",
            ));
        }
        Ok(())
    }

    fn names(&self) -> Result<Vec<String>, String> {
        let read = || -> io::Result<Vec<String>> {
            let mut names = Vec::new();
            for entry in fs::read_dir(&self.path)? {
                names.extend(entry?.file_name().into_string().ok());
            }
            Ok(names)
        };
        read().map_err(|error| format!("cannot read `{}`: {error}", self.path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_cannot_be_deleted_does_not_keep_the_others() {
        let root = tempfile::tempdir().unwrap();
        let directory = BackupDirectory {
            path: root.path().to_owned(),
            member: "a1".to_owned(),
            keep: 1,
            recipients: Vec::new(),
            reserve_bytes: 0,
        };
        let write = |created| directory.write([b"state".to_vec()].into_iter(), created, 5).unwrap();
        let stuck = file_name("a1", Timestamp::from_millis(1_000), false);
        fs::create_dir(root.path().join(&stuck)).unwrap();
        let old = write(Timestamp::from_millis(2_000));
        let new = write(Timestamp::from_millis(3_000));
        assert!(directory.remove_expired(&new).unwrap_err().contains(&stuck));
        assert!(!old.exists() && new.exists());
    }

    #[test]
    fn a_backup_that_would_use_the_reserve_leaves_the_directory_as_it_is() {
        let root = tempfile::tempdir().unwrap();
        let mut directory = BackupDirectory {
            path: root.path().join("backups"),
            member: "a1".to_owned(),
            keep: 1,
            recipients: Vec::new(),
            reserve_bytes: 0,
        };
        let parts = || [b"state".to_vec()].into_iter();
        let first = directory.write(parts(), Timestamp::from_millis(1_000), 5).unwrap();
        directory.reserve_bytes = u64::MAX;
        let failure = directory.write(parts(), Timestamp::from_millis(2_000), 5).unwrap_err();
        assert!(failure.contains("`disk-reserve`"), "{failure}");
        assert_eq!(
            directory.names().unwrap(),
            [file_name("a1", Timestamp::from_millis(1_000), false)]
        );
        assert_eq!(fs::read(first).unwrap(), b"state");
        assert_eq!(
            directory.latest_until(Timestamp::from_millis(1_000)),
            Ok(Some(Timestamp::from_millis(1_000)))
        );
        assert_eq!(directory.latest_until(Timestamp::from_millis(999)), Ok(None));
    }
}
