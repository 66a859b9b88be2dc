//! TLS towards a registry: the parameters in its URL.

use std::path::PathBuf;

use orana_tls::TlsClientFiles;

use super::parameter_reader::ParameterReader;
use super::{UrlParameter, parameter};
use crate::error::RegistryError;

/// The parameters for servers with TLS.
pub(crate) const TLS_PARAMETERS: [UrlParameter; 4] = [
    parameter(
        "ssl-ca",
        "",
        "file with the CA of the servers; by default the system CAs",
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
        ca: file("ssl-ca"),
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
