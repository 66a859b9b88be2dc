//! Identifies a command in the log, so that an operator can skip it.

use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, io};

use crate::store::StoreError;

/// The place of a command in the log, which is the same on all members. It is written `ENTRY.COMMAND.CHECK`.
/// The last part reveals a typing error, after which one member would skip another command than the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CommandPosition {
    pub(crate) entry: u64,
    /// From 1 on.
    pub(crate) command: usize,
}

/// Why a command cannot be found or skipped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SkipError {
    /// There is no data directory.
    #[error("`{}` is not a data directory of a member; specify the directory that its server uses \
             (`--data`)", .0.display())]
    NoData(PathBuf),
    /// A text is no position.
    #[error("`{0}` is not a position of a command; copy it from the output of `orana cluster skip`")]
    InvalidPosition(String),
    /// The command has taken effect for good.
    #[error("this member has applied the command {0} and has a later snapshot, so it cannot skip it")]
    InSnapshot(CommandPosition),
    /// The member has no reason to skip the command.
    #[error("the command {0} does not stop this member; add `--force` if the other members skip it")]
    NotFailing(CommandPosition),
    /// The file with the positions cannot be used.
    #[error("cannot use `{path}`: {1}", path = .0.display())]
    File(PathBuf, io::Error),
    /// The data directory cannot be used.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The operating system refused to start a thread.
    #[error("cannot start a thread: {0}; raise the process limit (`ulimit -u`)")]
    Threads(io::Error),
}

impl fmt::Display for CommandPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A prime, so that each wrong digit and each exchange of two digits changes the remainder.
        let check = (self.entry % 9973 * 1000 + self.command as u64 % 9973) % 9973;
        write!(f, "{}.{}.{check:04}", self.entry, self.command)
    }
}

impl FromStr for CommandPosition {
    type Err = SkipError;

    fn from_str(text: &str) -> Result<CommandPosition, SkipError> {
        let parse = || {
            let mut numbers = text.split('.');
            Some(CommandPosition {
                entry: numbers.next()?.parse().ok()?,
                command: numbers.next()?.parse().ok().filter(|command| *command > 0)?,
            })
        };
        let position = parse().filter(|position| position.to_string() == text);
        position.ok_or_else(|| SkipError::InvalidPosition(text.to_owned()))
    }
}
