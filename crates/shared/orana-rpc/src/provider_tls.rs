//! TLS towards providers, for `dubbo://` and `tri://`: the handshake, and errors that say what to correct.
//!
//! As in Dubbo 3.3, the consumer decides: with TLS it encrypts every connection, whatever a provider has
//! registered. Otherwise everyone who can write to the registry could switch the encryption off.

use std::fmt;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{RpcError, RpcErrorCode, ServiceUrl};
use orana_tls::{HandshakeFailure, TlsClient, TlsClientStream};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The parameter with which a provider says that it expects TLS.
pub const SSL_ENABLED: &str = "ssl-enabled";

/// The end of the error if a provider rejects this consumer.
const REJECTION_HINT: &str = "; it may require a client certificate, or may not trust that of this consumer";

/// How a consumer encrypts its connections.
#[derive(Clone, Debug)]
pub struct ProviderTls {
    /// The trusted CAs, and the certificate of the consumer.
    pub client: TlsClient,
    /// The name that the certificate of each provider must have. `None` for the host in its URL.
    pub server_name: Option<Arc<str>>,
}

impl ProviderTls {
    /// Makes the handshake with the provider at `address` (`host:port`), within `limit`.
    pub(crate) async fn handshake(
        &self,
        address: &str,
        socket: TcpStream,
        limit: Duration,
    ) -> Result<TlsClientStream, RpcError> {
        let name = self.server_name.as_deref().unwrap_or_else(|| host_of(address));
        // On the heap, because the handshake would enlarge the task of each connection, also without TLS.
        match timeout(limit, Box::pin(self.client.connect(name, socket))).await {
            Ok(connected) => connected.map_err(handshake_error),
            // A Java provider without TLS reads the handshake as a telnet command, and waits for its end.
            Err(_) => Err(network_error(format!(
                "no TLS handshake within {limit:?}; the provider may not use TLS"
            ))),
        }
    }
}

/// Refuses to send plain text to a provider that has registered with TLS.
pub(crate) fn check_plain_text(url: &ServiceUrl) -> Result<(), RpcError> {
    if !url.flag_or(SSL_ENABLED, false) {
        return Ok(());
    }
    let message = "the provider requires TLS (`ssl-enabled=true`), but this consumer has no TLS settings";
    Err(network_error(message.to_owned()))
}

/// The error for a connection that ends between the handshake and the first answer. With TLS 1.3, a client learns
/// only then that the server does not accept its certificate.
pub(crate) fn rejected_after_handshake(reason: impl fmt::Display) -> RpcError {
    network_error(format!(
        "the provider closed the connection after the TLS handshake ({reason}){REJECTION_HINT}"
    ))
}

fn handshake_error(error: io::Error) -> RpcError {
    let hint = match HandshakeFailure::of(&error) {
        HandshakeFailure::UnknownCa => "; no CA that this consumer trusts has signed the certificate",
        HandshakeFailure::WrongName => "; set the server name to a name in the certificate of the provider",
        HandshakeFailure::Rejected => REJECTION_HINT,
        HandshakeFailure::OtherProtocol | HandshakeFailure::Closed => "; the provider may not use TLS",
        HandshakeFailure::InvalidCertificate | HandshakeFailure::Other => "",
    };
    network_error(format!("the TLS handshake failed: {error}{hint}")).with_source(error)
}

fn network_error(message: String) -> RpcError {
    RpcError::new(RpcErrorCode::Network, message)
}

/// The host of `host:port`, without the brackets of an IPv6 address.
fn host_of(address: &str) -> &str {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_server_name_is_the_host() {
        for (address, host) in [
            ("10.0.0.5:20880", "10.0.0.5"),
            ("[::1]:20880", "::1"),
            ("stock.internal:1", "stock.internal"),
        ] {
            assert_eq!(host_of(address), host);
        }
    }
}
