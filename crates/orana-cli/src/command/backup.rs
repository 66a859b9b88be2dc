//! `orana backup`: saves the state of a running server in a file.

use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use orana_server::{BackupChecker, BackupHeader};
use tempfile::NamedTempFile;

use crate::failure::{CommandError, FailureKind};
use crate::print;
use crate::server_args::ServerArgs;

/// The arguments of `orana backup`.
#[derive(Args)]
pub(crate) struct BackupCommand {
    /// The file, or `-` for standard output. An existing file is replaced once the backup is complete
    file: PathBuf,
    #[command(flatten)]
    server: ServerArgs,
}

impl BackupCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        if self.file == Path::new("-") {
            if io::stdout().is_terminal() {
                let message = "a backup is not readable on a terminal; redirect the output to a file";
                return Err(CommandError::new(FailureKind::Usage, message));
            }
            let saved = self.save(|part| match print::bytes(part) {
                Err(CommandError::OutputClosed) => {
                    let message = "standard output was closed before the backup was complete";
                    Err(CommandError::new(FailureKind::Failed, message))
                }
                written => written,
            })?;
            print::note(saved);
            return Ok(());
        }
        let mut file = PartialFile::create(&self.file)?;
        let saved = self.save(|part| file.write(part))?;
        file.complete()?;
        print::text(&format!("{saved} in `{}`", self.file.display()))
    }

    /// Passes the backup to `write` and checks it. Returns a sentence about the content.
    fn save(&self, mut write: impl FnMut(&[u8]) -> Result<(), CommandError>) -> Result<String, CommandError> {
        let mut checker = BackupChecker::default();
        let failed = |error| CommandError::new(FailureKind::Failed, error);
        self.server.download("/v1/backup", |part| {
            checker.update(part).map_err(failed)?;
            write(part)
        })?;
        let header = checker.finish().map_err(failed)?;
        if !header.is_current {
            print::note(
                "warning: the server has no contact to a majority, so writes that it has not received are missing in \
                 this backup",
            );
        }
        Ok(describe(header, checker.bytes()))
    }
}

fn describe(header: &BackupHeader, bytes: u64) -> String {
    let BackupHeader {
        nodes, leases, zxid, ..
    } = header;
    format!("saved {nodes} nodes and {leases} sessions up to zxid {zxid} ({bytes} bytes)")
}

/// A file beside the final one, which it replaces in one step. It is deleted if the command fails.
struct PartialFile {
    file: NamedTempFile,
    target: PathBuf,
}

impl PartialFile {
    /// The file contains the secrets of sessions. It is always a new one with an unpredictable name, so that
    /// its owner is the only user that can read it, even in a directory where others can write.
    fn create(target: &Path) -> Result<PartialFile, CommandError> {
        let (Some(name), false) = (
            target.file_name(),
            fs::metadata(target).is_ok_and(|found| !found.is_file()),
        ) else {
            let message = format!(
                "`{}` is no file that a backup can replace; choose another name",
                target.display()
            );
            return Err(CommandError::new(FailureKind::Usage, message));
        };
        let file = tempfile::Builder::new()
            .prefix(name)
            .suffix(".part")
            .tempfile_in(directory(target));
        Ok(PartialFile {
            file: file.map_err(|error| failure(target, error))?,
            target: target.to_owned(),
        })
    }

    fn write(&mut self, part: &[u8]) -> Result<(), CommandError> {
        self.file.write_all(part).map_err(|error| failure(&self.target, error))
    }

    /// Makes the file durable and gives it its name.
    fn complete(self) -> Result<(), CommandError> {
        let PartialFile { file, target } = self;
        let synced = file.as_file().sync_all();
        let renamed = synced.and_then(|()| file.persist(&target).map_err(|error| error.error));
        let completed = renamed.and_then(|_| File::open(directory(&target))?.sync_all());
        completed.map_err(|error| failure(&target, error))
    }
}

/// The directory of a file.
fn directory(file: &Path) -> &Path {
    let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty());
    directory.unwrap_or(Path::new("."))
}

fn failure(path: &Path, error: io::Error) -> CommandError {
    CommandError::new(
        FailureKind::Failed,
        format_args!("cannot write `{}`: {error}", path.display()),
    )
}
