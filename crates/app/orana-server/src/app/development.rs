//! The startup check and the log banner of development mode. `AnonymousPolicy` grants its permissions.

use std::path::Path;

use orana_access::Account;
use orana_member::{SkipError, StoppedMember};

use super::ServerError;
use super::http_port::HttpPort;

/// Whether the data directory of a stopped server contains a user or a token. A missing directory contains none.
/// Blocks while it loads the snapshot and replays the log in memory.
///
/// # Errors
/// If the directory is in use or cannot be read.
pub fn has_accounts(data: &Path) -> Result<bool, SkipError> {
    let state = match StoppedMember::open(data) {
        Err(SkipError::NoData(_)) => return Ok(false),
        opened => opened?.final_state()?,
    };
    Ok(Account::any_exists(&state))
}

/// Runs before the member starts, so that nothing is appended to the log of a directory that is rejected.
pub(super) fn check_data_directory(data: &Path) -> Result<(), ServerError> {
    if has_accounts(data).map_err(|error| ServerError::Start(error.into()))? {
        return Err(ServerError::AccountsInDevelopment(data.to_owned()));
    }
    Ok(())
}

pub(super) fn log_banner(data: &Path, ports: &[HttpPort]) {
    tracing::warn!(
        "DEVELOPMENT MODE: no authentication. Anyone who can reach this server can read and change all data. Do not \
         use it in production"
    );
    tracing::info!("data is kept in `{}`", data.display());
    for url in ports.iter().filter_map(HttpPort::console_url) {
        tracing::info!("the console is at {url}");
    }
}
