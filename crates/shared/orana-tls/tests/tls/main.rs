//! Tests of TLS connections with created certificates.

mod client_port;
mod handshake;
