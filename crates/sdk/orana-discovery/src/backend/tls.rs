//! TLS towards a registry: the parameters in its URL, and the handshake.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use orana_tls::{TlsClient, TlsClientFiles, TlsClientStream};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::parameter_reader::ParameterReader;
use super::server_address::ServerAddress;
use super::{UrlParameter, parameter};
use crate::error::RegistryError;

/// Timeout for a connection to a server, and then for the handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The parameters for servers with TLS.
pub(crate) const TLS_PARAMETERS: [UrlParameter; 4] = [
    parameter(
        "ssl-ca",
        "",
        "file with the authority of the servers; by default the authorities of the system",
    ),
    parameter(
        "ssl-certificate",
        "",
        "file with the certificate of this client, if servers require one",
    ),
    parameter("ssl-enabled", "false", "connect with TLS"),
    parameter(
        "ssl-key",
        "",
        "file with the private key of this client; by default the file of the certificate",
    ),
];

/// An invalid value is an error, so that no connection lacks TLS by mistake.
pub(super) fn parse_tls(parameters: &ParameterReader<'_>) -> Result<Option<TlsClientFiles>, RegistryError> {
    let file = |name| parameters.get(name).map(PathBuf::from);
    let files = TlsClientFiles {
        authority: file("ssl-ca"),
        certificate: file("ssl-certificate"),
        key: file("ssl-key"),
    };
    match parameters.get("ssl-enabled") {
        Some("true") => Ok(Some(files)),
        None | Some("false") if files == TlsClientFiles::default() => Ok(None),
        None | Some("false") => {
            Err(parameters.invalid("`ssl-ca`, `ssl-certificate` and `ssl-key` need `ssl-enabled=true`"))
        }
        Some(other) => Err(parameters.invalid(format!(
            "invalid value `{other}` of parameter `ssl-enabled`: must be `true` or `false`"
        ))),
    }
}

/// Connects to `server` and makes the handshake. The files are read each time, so that renewed certificates
/// are used.
pub(super) async fn connect(server: &ServerAddress, files: &TlsClientFiles) -> io::Result<TlsClientStream> {
    let client = TlsClient::load(files).map_err(io::Error::other)?;
    let no_response = |_| io::Error::new(io::ErrorKind::TimedOut, "no response");
    let stream = TcpStream::connect((&*server.host, server.port));
    let stream = timeout(CONNECT_TIMEOUT, stream).await.map_err(no_response)??;
    stream.set_nodelay(true)?;
    let handshake = client.connect(&server.host, stream);
    timeout(CONNECT_TIMEOUT, handshake).await.map_err(no_response)?
}
