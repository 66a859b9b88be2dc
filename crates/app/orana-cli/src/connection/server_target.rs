//! Decides how a command reaches its server: address, TLS and account. The command line wins against a saved
//! context, and that against what a member on this host tells.

use std::str::FromStr;

use orana_core::{Address, Secret};
use orana_tls::TlsClientFiles;

use crate::args::grammar::read_address;
use crate::connection::contexts::{SavedContext, SavedContexts};

/// The HTTP port of a server with the default settings.
pub(crate) const DEFAULT_PORT: u16 = 7710;

/// `HOST[:PORT]`, or a URL. As in a browser, the port of a URL is 80 or 443 by default.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ServerAddress {
    /// What the scheme says; `None` without one.
    pub(crate) is_encrypted: Option<bool>,
    /// It has a port.
    pub(crate) address: Address<'static>,
    /// The path of the server behind a proxy, such as `/orana`, or nothing.
    pub(crate) prefix: String,
}

/// How the server knows the user.
#[derive(Clone)]
pub(crate) enum Credentials {
    Anonymous,
    Password { user: String, password: Secret },
    Token(Secret),
}

/// A server with all that is needed to use it.
#[derive(Clone)]
pub(crate) struct ServerTarget {
    pub(crate) server: ServerAddress,
    /// `None` for plain text.
    pub(crate) tls: Option<TlsClientFiles>,
    pub(crate) credentials: Credentials,
    /// Whether the credentials may travel without TLS.
    pub(crate) allows_plain: bool,
}

impl FromStr for ServerAddress {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<ServerAddress, &'static str> {
        let (is_encrypted, port, rest) = match text.split_once("://") {
            None => (None, DEFAULT_PORT, text),
            Some(("http", rest)) => (Some(false), 80, rest),
            Some(("https", rest)) => (Some(true), 443, rest),
            Some(_) => return Err("expected HOST[:PORT] or https://HOST:PORT; `--registry` names other products"),
        };
        let (address, prefix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let mut address = read_address(address)?;
        if address.port == 0 {
            address.port = port;
        }
        Ok(ServerAddress {
            is_encrypted,
            address,
            prefix: prefix.trim_end_matches('/').to_owned(),
        })
    }
}

impl ServerAddress {
    /// The saved context of this server; of several, the current one. A token goes to no other server than its own.
    pub(crate) fn context_in<'a>(&self, saved: &'a SavedContexts) -> Option<&'a SavedContext> {
        let mut contexts = saved.current().into_iter().chain(saved.contexts.values());
        contexts.find(|context| {
            context.server.parse().is_ok_and(|other: ServerAddress| {
                let has_scheme = self.is_encrypted.is_none() || self.is_encrypted == other.is_encrypted;
                has_scheme && other.address == self.address && other.prefix == self.prefix
            })
        })
    }
}

impl ServerTarget {
    /// The URL to which the paths of the API are added.
    pub(crate) fn origin(&self) -> String {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        format!("{scheme}://{}{}", self.server.address, self.server.prefix)
    }

    /// Whether no other host can read what is sent to the server.
    pub(crate) fn is_private(&self) -> bool {
        let address = &self.server.address;
        self.tls.is_some() || address.host == "localhost" || address.ip().is_some_and(|ip| ip.is_loopback())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(server: &str) -> ServerTarget {
        let server: ServerAddress = server.parse().unwrap();
        ServerTarget {
            tls: (server.is_encrypted == Some(true)).then(TlsClientFiles::default),
            server,
            credentials: Credentials::Anonymous,
            allows_plain: false,
        }
    }

    #[test]
    fn credentials_need_tls_or_loopback() {
        for (server, origin, is_private) in [
            (
                "https://registry.example/orana/",
                "https://registry.example:443/orana",
                true,
            ),
            ("localhost", "http://localhost:7710", true),
            ("127.0.0.1:1", "http://127.0.0.1:1", true),
            ("::1", "http://[::1]:7710", true),
            ("http://10.0.0.1:7710", "http://10.0.0.1:7710", false),
            ("localhost.example", "http://localhost.example:7710", false),
        ] {
            assert_eq!(target(server).origin(), origin);
            assert_eq!(target(server).is_private(), is_private, "{server}");
        }
    }

    #[test]
    fn a_context_belongs_to_one_server() {
        let mut saved = SavedContexts::default();
        let context = SavedContext {
            server: "https://a:7710".to_owned(),
            ..SavedContext::default()
        };
        saved.contexts.insert("production".to_owned(), context);
        for (server, is_found) in [
            ("a", true),
            ("https://a:7710", true),
            ("http://a:7710", false),
            ("a:7711", false),
            ("a/other", false),
            ("b", false),
        ] {
            assert_eq!(target(server).server.context_in(&saved).is_some(), is_found, "{server}");
        }
    }
}
