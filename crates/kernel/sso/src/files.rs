//! Reads the secrets and CA certificates of a provider. They are read when they are used, so that they can be rotated
//! without a restart, and no setting holds a secret.

use std::path::Path;

use orana_api::sso::LoginStep;
use orana_core::Secret;
use orana_tls::{TlsClient, TlsClientFiles};

use crate::failure::LoginFailure;

/// The content of a file without its final line break.
pub(crate) fn read_secret(file: &Path) -> Result<Secret, LoginFailure> {
    let failed = |reason: String| {
        LoginFailure::unavailable(
            LoginStep::Settings,
            format!("cannot use `{}`: {reason}", file.display()),
        )
    };
    let text = std::fs::read_to_string(file).map_err(|error| failed(error.to_string()))?;
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(failed("the file is empty".to_owned())),
        secret => Ok(secret.into()),
    }
}

/// A client that trusts the CAs in the file, or else those of the system. Parsing the latter takes too long for a worker
/// of the runtime.
pub(crate) async fn load_tls_client(ca: Option<&Path>) -> Result<TlsClient, LoginFailure> {
    let files = TlsClientFiles {
        ca: ca.map(Path::to_owned),
        ..TlsClientFiles::default()
    };
    let loaded = tokio::task::spawn_blocking(move || TlsClient::load(&files)).await;
    let loaded = loaded.map_err(|error| LoginFailure::unavailable(LoginStep::Settings, error))?;
    loaded.map_err(|error| LoginFailure::unavailable(LoginStep::Settings, error))
}
