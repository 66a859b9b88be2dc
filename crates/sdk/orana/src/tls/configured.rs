//! TLS from Dubbo's keys `dubbo.ssl.*`. Each key of a side switches TLS on for that side, and an incomplete set is an
//! error, so that no connection lacks TLS by mistake.

use super::{ClientTls, ServerTls, tls_error};
use crate::config::Settings;
use crate::setup_error::SetupResult;

/// The files of one side.
struct ConfiguredFiles<'a> {
    /// The certificate and its private key.
    identity: Option<(&'a str, &'a str)>,
    /// The CAs of the other side.
    ca_certificates: Option<&'a str>,
}

impl ClientTls {
    /// The TLS that the settings `dubbo.ssl.client-…` describe. `None` without such settings.
    pub(crate) fn configured(ssl: &Settings) -> SetupResult<Option<ClientTls>> {
        let files = ConfiguredFiles::of(ssl, "client")?;
        let server_name = text(ssl, "client-server-name");
        if files.identity.is_none() && files.ca_certificates.is_none() && server_name.is_none() {
            return Ok(None);
        }
        let mut tls = match files.ca_certificates {
            Some(ca_certificates) => ClientTls::trusting(ca_certificates)?,
            None => ClientTls::trusting_system()?,
        };
        if let Some((certificate, key)) = files.identity {
            tls = tls.certificate(certificate, key)?;
        }
        if let Some(name) = server_name {
            tls = tls.server_name(name);
        }
        Ok(Some(tls))
    }
}

impl ServerTls {
    /// The TLS that the settings `dubbo.ssl.server-…` describe. `None` without such settings.
    pub(crate) fn configured(ssl: &Settings) -> SetupResult<Option<ServerTls>> {
        let files = ConfiguredFiles::of(ssl, "server")?;
        match (files.identity, files.ca_certificates) {
            (None, None) => Ok(None),
            (None, Some(_)) => Err(tls_error(
                "`dubbo.ssl.server-trust-cert-collection-path` needs `dubbo.ssl.server-key-cert-chain-path`",
            )),
            (Some((certificate, key)), None) => ServerTls::load(certificate, key).map(Some),
            (Some((certificate, key)), Some(ca_certificates)) => {
                let tls = ServerTls::load(certificate, key)?;
                tls.require_client_certificate(ca_certificates).map(Some)
            }
        }
    }
}

impl<'a> ConfiguredFiles<'a> {
    /// `side` is `client` or `server`.
    fn of(ssl: &'a Settings, side: &str) -> SetupResult<ConfiguredFiles<'a>> {
        let value = |name: &str| text(ssl, &format!("{side}-{name}"));
        if value("key-password").is_some() {
            return Err(tls_error(&format!(
                "`dubbo.ssl.{side}-key-password` is not supported; decrypt the key with `openssl pkey`"
            )));
        }
        let identity = match (value("key-cert-chain-path"), value("private-key-path")) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            (None, None) => None,
            (Some(_), None) | (None, Some(_)) => {
                return Err(tls_error(&format!(
                    "set both `dubbo.ssl.{side}-key-cert-chain-path` and `dubbo.ssl.{side}-private-key-path`"
                )));
            }
        };
        Ok(ConfiguredFiles {
            identity,
            ca_certificates: value("trust-cert-collection-path"),
        })
    }
}

fn text<'a>(ssl: &'a Settings, key: &str) -> Option<&'a str> {
    ssl.text(key).filter(|text| !text.is_empty())
}
