//! Command-line arguments for servers with TLS.

use std::path::PathBuf;

use clap::Args;
use orana_tls::{TlsClient, TlsClientFiles};

use crate::failure::{CommandError, FailureKind};

/// The files for TLS. Each of them switches TLS on.
#[derive(Args, Default)]
pub(crate) struct TlsArgs {
    /// Connect with TLS
    #[arg(long, global = true)]
    tls: bool,
    /// File with the authority of the server, for TLS [default: the authorities of the system]
    #[arg(long, global = true, value_name = "FILE")]
    ca: Option<PathBuf>,
    /// File with a client certificate, for TLS with servers that require one
    #[arg(long, global = true, value_name = "FILE")]
    certificate: Option<PathBuf>,
    /// File with the private key of the client certificate [default: the file of the certificate]
    #[arg(long, global = true, value_name = "FILE")]
    key: Option<PathBuf>,
}

impl TlsArgs {
    /// Whether the arguments switch TLS on.
    pub(crate) fn is_on(&self) -> bool {
        self.tls || self.ca.is_some() || self.certificate.is_some() || self.key.is_some()
    }

    /// Reads the files.
    pub(crate) fn client(&self) -> Result<TlsClient, CommandError> {
        let files = TlsClientFiles {
            authority: self.ca.clone(),
            certificate: self.certificate.clone(),
            key: self.key.clone(),
        };
        TlsClient::load(&files).map_err(|error| CommandError::new(FailureKind::Usage, error))
    }
}
