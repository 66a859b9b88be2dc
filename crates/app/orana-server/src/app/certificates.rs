//! The certificates of this server, and how each port uses them.

use std::sync::Arc;

use orana_member::supervisor::Supervisor;
use orana_tls::{TlsError, TlsIdentity, TlsPolicy};

use super::ServerError;
use crate::config::{ServerConfig, TlsMode};

/// Loads the certificates, if there are any, and keeps them up to date until the server stops.
pub(super) fn load_identity(config: &ServerConfig, tasks: &Supervisor) -> Result<Option<Arc<TlsIdentity>>, TlsError> {
    let Some(directory) = &config.certificates else {
        return Ok(None);
    };
    let identity = Arc::new(TlsIdentity::load(directory)?);
    tasks.spawn_restarting("certificate-reload", &identity, |identity| async move {
        identity.reload_changes().await;
    });
    Ok(Some(identity))
}

/// How a port for clients uses TLS; `None` if it does not.
pub(super) fn tls_policy(
    mode: TlsMode,
    identity: Option<&Arc<TlsIdentity>>,
    config: &ServerConfig,
) -> Result<Option<Arc<TlsPolicy>>, ServerError> {
    match (mode, identity) {
        (TlsMode::Off, _) => Ok(None),
        (_, None) => Err(ServerError::NoCertificates),
        (mode, Some(identity)) => Ok(Some(Arc::new(TlsPolicy {
            identity: identity.clone(),
            accepts_plain_text: mode == TlsMode::Optional,
            authentication: config.client_certificates,
            timeout: config.transport.handshake_timeout,
        }))),
    }
}
