//! The servers in the URL of a registry: its own host, and the list in `backup`.

use std::fmt;

use orana_core::ServiceUrl;

use crate::error::{RegistryError, RegistryErrorKind};

/// Host and port of a server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ServerAddress {
    /// A host name or an IP address, without brackets.
    pub(crate) host: Box<str>,
    /// The port.
    pub(crate) port: u16,
}

/// Parses the servers of `url` in their order, without duplicates. `backup` lists the further servers,
/// usually the parameter of that name. `port` is the default port.
///
/// # Errors
/// [`RegistryErrorKind::Invalid`] with the invalid address.
pub(crate) fn parse_servers(url: &ServiceUrl, backup: &str, port: u16) -> Result<Vec<ServerAddress>, RegistryError> {
    let host = url.host().unwrap_or_default();
    let first = match url.port() {
        // Only an IPv6 address contains colons.
        Some(port) if host.contains(':') && !host.starts_with('[') => format!("[{host}]:{port}"),
        Some(port) => format!("{host}:{port}"),
        None => host.to_owned(),
    };
    let mut servers = Vec::new();
    for text in std::iter::once(first.as_str()).chain(backup.split(',').filter(|text| !text.trim().is_empty())) {
        let server = ServerAddress::parse(text.trim(), port).ok_or_else(|| {
            let message = format!(
                "`{text}` is not a valid address of a {} server",
                url.protocol().unwrap_or("registry")
            );
            RegistryError::new(RegistryErrorKind::Invalid, first.as_str(), message)
        })?;
        if !servers.contains(&server) {
            servers.push(server);
        }
    }
    Ok(servers)
}

/// The servers as text: `host:port,host:port`.
pub(crate) fn join_servers(servers: &[ServerAddress]) -> String {
    servers
        .iter()
        .map(ServerAddress::to_string)
        .collect::<Vec<_>>()
        .join(",")
}

impl ServerAddress {
    /// Parses `HOST:PORT` or `HOST`, with the default port.
    pub(crate) fn parse(text: &str, default: u16) -> Option<ServerAddress> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (host, rest) = rest.split_once(']')?;
                (host, rest.strip_prefix(':').or(rest.is_empty().then_some("")))
            }
            None => match text.rsplit_once(':') {
                // More than one colon without brackets: an IPv6 address without a port.
                Some((host, _)) if host.contains(':') => (text, Some("")),
                Some((host, port)) => (host, Some(port)),
                None => (text, Some("")),
            },
        };
        let port = match port? {
            "" => default,
            port => port.parse().ok().filter(|port| *port != 0)?,
        };
        let plain = !host.is_empty() && !host.contains(['/', ',', '[', ']']);
        plain.then(|| ServerAddress {
            host: host.into(),
            port,
        })
    }
}

impl fmt::Display for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}
