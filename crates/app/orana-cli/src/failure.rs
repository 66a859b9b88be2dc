//! Errors of commands and their exit codes.

pub(crate) mod client_failure;
pub(crate) mod manual_section;
pub(crate) mod zookeeper_failure;

use std::fmt::{self, Display};
use std::io;
use std::process::ExitCode;

use crate::failure::manual_section::ManualSection;
use crate::terminal::print;

/// The exit codes, for `--help`.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  success
  1  error
  2  invalid command line or configuration
  3  service, node or provider not found
  4  connection failed
  5  access denied
  6  incomplete result: some registries failed, or some services or configs were skipped";

/// The kind of an error. The number is the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailureKind {
    /// Any other error.
    Failed = 1,
    /// Invalid command line or configuration.
    Usage = 2,
    /// The requested service or node does not exist.
    NotFound = 3,
    /// The server or provider is unreachable.
    Unreachable = 4,
    /// Access was denied.
    Forbidden = 5,
    /// Some of several registries failed, some services cannot be read, or an export leaves configurations out.
    Partial = 6,
}

/// Why a command ended early.
#[derive(Debug)]
pub(crate) enum CommandError {
    /// An error with a message.
    Message(FailureKind, ErrorMessage),
    /// The reader of standard output has closed it, as `head` does. This is no error.
    OutputClosed,
}

/// It is displayed without its section, so that warnings and notes about retries do not repeat the reference.
#[derive(Debug)]
pub(crate) struct ErrorMessage {
    pub(crate) text: String,
    /// The section of the manual to read if the command ends with this error.
    section: Option<ManualSection>,
}

impl CommandError {
    pub(crate) fn new(kind: FailureKind, message: impl Display) -> CommandError {
        let text = message.to_string();
        CommandError::Message(kind, ErrorMessage { text, section: None })
    }

    /// Refers the user to a section of the manual.
    pub(crate) fn with_section(mut self, section: Option<ManualSection>) -> CommandError {
        if let CommandError::Message(_, message) = &mut self {
            message.section = section;
        }
        self
    }

    /// The error for an unknown name. `noun` is the command that lists the known names.
    pub(crate) fn no_such(noun: &str, name: &str) -> CommandError {
        let message = format!("there is no {noun} `{name}`; see `orana {noun} list`");
        CommandError::new(FailureKind::NotFound, message)
    }

    /// The message, without the exit code.
    pub(crate) fn message(&self) -> &str {
        match self {
            CommandError::Message(_, message) => &message.text,
            CommandError::OutputClosed => "standard output was closed",
        }
    }

    /// Prints the message to standard error and returns the exit code.
    pub(crate) fn report(self) -> ExitCode {
        match self {
            CommandError::Message(kind, message) => {
                match message.section {
                    Some(section) => print::note(format_args!("error: {message}; see {section}")),
                    None => print::note(format_args!("error: {message}")),
                }
                ExitCode::from(kind as u8)
            }
            CommandError::OutputClosed => ExitCode::SUCCESS,
        }
    }
}

impl Display for ErrorMessage {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

/// Converts an error of standard output.
impl From<io::Error> for CommandError {
    fn from(error: io::Error) -> CommandError {
        match error.kind() {
            io::ErrorKind::BrokenPipe => CommandError::OutputClosed,
            _ => CommandError::new(
                FailureKind::Failed,
                format_args!("cannot write to standard output: {error}"),
            ),
        }
    }
}
