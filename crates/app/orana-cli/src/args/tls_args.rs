//! Command-line arguments for servers with TLS.

use std::path::PathBuf;

use clap::Args;
use orana_core::ServiceUrl;
use orana_tls::{TlsClient, TlsClientFiles};

use crate::connection::local_member::LocalPort;
use crate::failure::{CommandError, FailureKind};

/// The files for TLS. Each of them switches TLS on.
// Subcommands inherit these ids, so they must differ from those of other arguments, such as `key`.
#[derive(Args, Default)]
pub(crate) struct TlsArgs {
    /// Connect with TLS
    #[arg(long, global = true, help_heading = "Server")]
    tls: bool,
    /// CA certificate for verifying the server [default: the system CAs]
    #[arg(long, global = true, help_heading = "Server", value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Client certificate, for servers that require mutual TLS
    #[arg(long, global = true, help_heading = "Server", value_name = "FILE")]
    certificate: Option<PathBuf>,
    /// Private key of the client certificate [default: read from the certificate file]
    #[arg(
        id = "tls_key",
        long = "key",
        global = true,
        help_heading = "Server",
        value_name = "FILE"
    )]
    key: Option<PathBuf>,
}

impl TlsArgs {
    /// Whether the arguments switch TLS on.
    pub(crate) fn is_on(&self) -> bool {
        self.tls || self.ca.is_some() || self.certificate.is_some() || self.key.is_some()
    }

    /// Takes `--ca`, so that it no longer counts for this server.
    pub(crate) fn take_ca(&mut self) -> Option<PathBuf> {
        self.ca.take()
    }

    /// The files of the command line.
    pub(crate) fn files(&self) -> TlsClientFiles {
        TlsClientFiles {
            ca: self.ca.clone(),
            certificate: self.certificate.clone(),
            key: self.key.clone(),
        }
    }

    /// The client for the port at `HOST:PORT`; `None` for plain text. A member on this host needs no arguments.
    pub(crate) fn client_for(&self, address: &str) -> Result<Option<TlsClient>, CommandError> {
        if self.is_on() {
            return load_client(&self.files()).map(Some);
        }
        let local = LocalPort::find(address).filter(LocalPort::wants_tls);
        local.map(|port| load_client(&port.files())).transpose()
    }
}

/// Reads the files.
pub(crate) fn load_client(files: &TlsClientFiles) -> Result<TlsClient, CommandError> {
    TlsClient::load(files).map_err(|error| CommandError::new(FailureKind::Usage, error))
}

/// The client for the `ssl-…` parameters in the URL of a registry; `None` for plain text. An invalid value is an
/// error, so that no password is sent without TLS by mistake.
pub(crate) fn client_of_url(url: &ServiceUrl) -> Result<Option<TlsClient>, CommandError> {
    let parameter = |name| url.parameter(name).filter(|value| !value.is_empty());
    let files = TlsClientFiles {
        ca: parameter("ssl-ca").map(PathBuf::from),
        certificate: parameter("ssl-certificate").map(PathBuf::from),
        key: parameter("ssl-key").map(PathBuf::from),
    };
    let message = match parameter("ssl-enabled") {
        Some("true") => return load_client(&files).map(Some),
        None | Some("false") if files == TlsClientFiles::default() => return Ok(None),
        None | Some("false") => "`ssl-ca`, `ssl-certificate` and `ssl-key` need `ssl-enabled=true`".to_owned(),
        Some(other) => format!("invalid value `{other}` of parameter `ssl-enabled`: must be `true` or `false`"),
    };
    Err(CommandError::new(FailureKind::Usage, message))
}
