//! Reads a password, so that it appears neither in the list of processes nor on the screen.

use std::io::{self, BufRead};

use orana_core::Secret;
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};

use crate::failure::{CommandError, FailureKind};

/// The password of a user: from ORANA_PASSWORD, or else from standard input.
pub(crate) fn of_user(user: &str) -> Result<Secret, CommandError> {
    from_environment_or_ask(&format!("Password for {user}"))
}

/// The value of ORANA_PASSWORD, or else the answer to `prompt`.
pub(crate) fn from_environment_or_ask(prompt: &str) -> Result<Secret, CommandError> {
    std::env::var("ORANA_PASSWORD")
        .map(Secret::from)
        .or_else(|_| ask(prompt))
}

/// Reads one line of standard input. A terminal shows `prompt` and hides the input.
pub(crate) fn ask(prompt: &str) -> Result<Secret, CommandError> {
    let read = || {
        let (input, mut line) = (io::stdin(), String::new());
        let Ok(original) = tcgetattr(&input) else {
            return input.lock().read_line(&mut line).map(|_| line);
        };
        let mut silent = original.clone();
        silent.local_modes = (silent.local_modes - LocalModes::ECHO) | LocalModes::ECHONL;
        tcsetattr(&input, OptionalActions::Now, &silent)?;
        eprint!("{prompt}: ");
        let read = input.lock().read_line(&mut line);
        tcsetattr(&input, OptionalActions::Now, &original)?;
        read.map(|_| line)
    };
    let line = read()
        .map_err(|error| CommandError::new(FailureKind::Failed, format_args!("cannot read the password: {error}")))?;
    Ok(line.trim_end_matches(['\r', '\n']).into())
}
