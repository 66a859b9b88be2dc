//! Creates the administrator of `first-administrator-password-file`, for servers that start without a terminal.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use orana_accounts::Accounts;
use orana_api::ProblemCode;
use orana_kernel::SystemCaller;

use super::ServerError;

const NAME: &str = "admin";
const BYTE_ORDER_MARK: char = '\u{feff}';
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Waits for a quorum. The file is read only if there is no administrator, so it can be deleted afterwards. The
/// members of a cluster can do this at the same time, and the first one writes.
pub(super) async fn create(system: &SystemCaller, accounts: &Accounts, file: &Path) -> Result<(), ServerError> {
    let failed = |reason: String| ServerError::FirstAdministrator {
        file: file.to_owned(),
        reason,
    };
    loop {
        if accounts.has_administrator() {
            return Ok(());
        }
        // A new member knows the users of its cluster only after it has caught up.
        if system.member().has_quorum() && system.member().catch_up().await.is_ok() && !accounts.has_administrator() {
            let text = std::fs::read_to_string(file).map_err(|error| failed(error.to_string()))?;
            let password = text.trim_end_matches(['\r', '\n']).to_owned();
            // No one could type such a password, and a corrected file would not be read.
            if password.contains(['\r', '\n']) || password.starts_with(BYTE_ORDER_MARK) {
                return Err(failed("expected one line, without a byte order mark".to_owned()));
            }
            match accounts.create_first_administrator(system, NAME, password.into()).await {
                Ok(()) => return Ok(()),
                Err(error) if error.code() == ProblemCode::Unavailable => {
                    tracing::debug!(%error, "cannot create the first administrator yet");
                }
                Err(error) => return Err(failed(error.to_string())),
            }
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

/// For a member of a cluster, which must serve its clients also while it has no quorum.
pub(super) async fn create_in_background(system: SystemCaller, accounts: Arc<Accounts>, file: PathBuf) {
    if let Err(error) = create(&system, &accounts, &file).await {
        tracing::error!(%error, "the server runs without an administrator");
    }
}
