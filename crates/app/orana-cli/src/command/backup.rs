//! `orana backup create`: saves the state of a running server in a file.

pub(super) mod restore;

use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};

use age::Encryptor;
use clap::{Args, Subcommand};
use orana_server::{BackupChecker, BackupHeader, parse_recipient};
use tempfile::NamedTempFile;

use self::restore::RestoreCommand;
use crate::args::server_args::ServerArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::{print, progress};

/// The verbs of `orana backup`.
#[derive(Subcommand)]
pub(crate) enum BackupCommand {
    /// Save the state of a running server to a file
    Create(Box<CreateArgs>),
    /// Create a data directory from a backup
    Restore(RestoreCommand),
}

impl BackupCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            BackupCommand::Create(arguments) => arguments.run(),
            BackupCommand::Restore(arguments) => arguments.run(),
        }
    }
}

/// The arguments of `orana backup create`.
#[derive(Args)]
pub(crate) struct CreateArgs {
    /// Output file, or `-` for standard output. An existing file is replaced once the backup is complete
    file: PathBuf,
    /// Encrypt the backup to this age public key (age1…); can be repeated
    #[arg(long, value_name = "KEY")]
    recipient: Vec<String>,
    #[command(flatten)]
    server: ServerArgs,
}

impl CreateArgs {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        let encryptor = encryptor(&self.recipient)?;
        if self.file == Path::new("-") {
            if io::stdout().is_terminal() {
                let message = "a backup is not readable on a terminal; redirect the output to a file";
                return Err(CommandError::new(FailureKind::Usage, message));
            }
            let saved = self.save(encryptor, io::stdout(), |error| match CommandError::from(error) {
                CommandError::OutputClosed => {
                    let message = "standard output was closed before the backup was complete";
                    CommandError::new(FailureKind::Failed, message)
                }
                error => error,
            })?;
            print::note(saved);
            return Ok(());
        }
        let mut file = PartialFile::create(&self.file)?;
        let saved = self.save(encryptor, &mut file.file, |error| failure(&self.file, error))?;
        file.complete()?;
        print::text(&format!("{saved} in `{}`", self.file.display()))
    }

    /// Writes the backup to `output`. Returns a sentence about the content. `failed` describes an error of `output`.
    fn save(
        &self,
        encryptor: Option<Encryptor>,
        mut output: impl Write,
        failed: impl Fn(io::Error) -> CommandError,
    ) -> Result<String, CommandError> {
        let saved = match encryptor {
            Some(encryptor) => {
                let mut encrypting = encryptor.wrap_output(&mut output).map_err(&failed)?;
                let saved = self.download(|part| encrypting.write_all(part).map_err(&failed))?;
                encrypting.finish().map_err(&failed)?;
                format!("{saved} encrypted")
            }
            None => self.download(|part| output.write_all(part).map_err(&failed))?,
        };
        output.flush().map_err(&failed)?;
        Ok(saved)
    }

    /// Passes the backup to `write` and checks it. Returns a sentence about the content.
    fn download(&self, mut write: impl FnMut(&[u8]) -> Result<(), CommandError>) -> Result<String, CommandError> {
        let mut checker = BackupChecker::default();
        let failed = |error| CommandError::new(FailureKind::Failed, error);
        let bar = progress::bytes("saving");
        self.server.download("/v1/backup", |part| {
            bar.inc(part.len() as u64);
            checker.update(part).map_err(failed)?;
            write(part)
        })?;
        drop(bar);
        let header = checker.finish().map_err(failed)?;
        if !header.is_current {
            print::note(
                "warning: the server has lost quorum, so writes that it has not received are missing in \
                 this backup",
            );
        }
        Ok(describe(header, checker.bytes()))
    }
}

/// `None` without recipients.
fn encryptor(keys: &[String]) -> Result<Option<Encryptor>, CommandError> {
    if keys.is_empty() {
        return Ok(None);
    }
    let mut recipients = Vec::new();
    for (position, key) in keys.iter().enumerate() {
        // The text is not shown, because it may be the secret key.
        let recipient = parse_recipient(key).ok_or_else(|| {
            let message = format!(
                "`--recipient` number {} is not an age public key; `age-keygen -y KEY_FILE` prints one, which \
                 starts with `age1`",
                position + 1
            );
            CommandError::new(FailureKind::Usage, message)
        })?;
        recipients.push(recipient);
    }
    let encryptor = Encryptor::with_recipients(recipients.iter().map(|one| &**one));
    encryptor
        .map(Some)
        .map_err(|error| CommandError::new(FailureKind::Usage, error))
}

fn describe(header: &BackupHeader, bytes: u64) -> String {
    let BackupHeader {
        nodes, leases, zxid, ..
    } = header;
    format!("saved {nodes} nodes and {leases} sessions up to zxid {zxid:#x} ({bytes} bytes)")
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
                "`{}` is not a file that a backup can replace; choose another name",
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
