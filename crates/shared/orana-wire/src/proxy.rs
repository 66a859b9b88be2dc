//! The PROXY protocol of HAProxy, versions 1 and 2: a header before the first byte of a client, with which a proxy
//! names that client. This module does not decide whether to believe it.
//!
//! Source: "The PROXY protocol, Versions 1 & 2", sections 2.1 and 2.2.

use std::net::{IpAddr, SocketAddr};

const TEXT_SIGNATURE: &[u8] = b"PROXY ";
const BINARY_SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";

/// Maximum length of a header of version 1.
const MAX_TEXT_BYTES: usize = 107;
/// Maximum length of any header. Version 2 allows 64 KiB, but proxies send a few hundred bytes.
pub const MAX_HEADER_BYTES: usize = 2048;

/// The version in the upper half of a byte, and the command in its lower half.
const LOCAL_COMMAND: u8 = 0x20;
const PROXY_COMMAND: u8 = 0x21;
const IPV4_FAMILY: u8 = 1;
const IPV6_FAMILY: u8 = 2;
/// The field about TLS, and the flag in its first byte for a client that uses it.
const TLS_FIELD: u8 = 0x20;
const CLIENT_USES_TLS: u8 = 0x01;

/// What a proxy says about a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProxyHeader {
    /// `None` for a connection of the proxy itself, or of a client without an IP address.
    pub client: Option<SocketAddr>,
    /// Whether the client has reached the proxy with TLS. Only version 2 can say so.
    pub is_encrypted: bool,
    /// Length of the header in bytes.
    pub length: usize,
}

/// What the first bytes of a connection are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProxyPreamble {
    /// They belong to another protocol.
    Absent,
    /// More bytes are needed.
    Incomplete,
    /// A header.
    Header(ProxyHeader),
}

/// The connection begins with the signature of the protocol, but no valid header follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid header of the PROXY protocol: {0}")]
pub struct ProxyHeaderError(&'static str);

/// Reads the first bytes of a connection.
///
/// # Errors
/// The header is malformed, or longer than [`MAX_HEADER_BYTES`].
pub fn decode(bytes: &[u8]) -> Result<ProxyPreamble, ProxyHeaderError> {
    let header = if bytes.starts_with(TEXT_SIGNATURE) {
        decode_text(bytes)?
    } else if let Some(rest) = bytes.strip_prefix(BINARY_SIGNATURE) {
        decode_binary(rest)?
    } else if TEXT_SIGNATURE.starts_with(bytes) || BINARY_SIGNATURE.starts_with(bytes) {
        None
    } else {
        return Ok(ProxyPreamble::Absent);
    };
    Ok(header.map_or(ProxyPreamble::Incomplete, ProxyPreamble::Header))
}

fn decode_text(bytes: &[u8]) -> Result<Option<ProxyHeader>, ProxyHeaderError> {
    let mut pairs = bytes.windows(2).take(MAX_TEXT_BYTES - 1);
    let Some(end) = pairs.position(|pair| pair == b"\r\n") else {
        if bytes.len() >= MAX_TEXT_BYTES {
            return Err(ProxyHeaderError("the line is too long"));
        }
        return Ok(None);
    };
    let line = String::from_utf8_lossy(bytes.get(TEXT_SIGNATURE.len()..end).unwrap_or_default());
    let client = match *line.split(' ').collect::<Vec<_>>() {
        ["UNKNOWN", ..] => None,
        ["TCP4" | "TCP6", source, _, port, _] => match (source.parse(), port.parse()) {
            (Ok(source), Ok(port)) => Some(SocketAddr::new(source, port)),
            _ => return Err(ProxyHeaderError("the source is no address with a port")),
        },
        _ => return Err(ProxyHeaderError("expected a protocol, two addresses and two ports")),
    };
    Ok(Some(ProxyHeader {
        client,
        is_encrypted: false,
        length: end + 2,
    }))
}

/// `bytes` follow the signature.
fn decode_binary(bytes: &[u8]) -> Result<Option<ProxyHeader>, ProxyHeaderError> {
    let Some((&[command, transport, high, low], rest)) = bytes.split_first_chunk() else {
        return Ok(None);
    };
    let body_bytes = usize::from(u16::from_be_bytes([high, low]));
    let length = BINARY_SIGNATURE.len() + 4 + body_bytes;
    if length > MAX_HEADER_BYTES {
        return Err(ProxyHeaderError("it is too long"));
    }
    let Some(body) = rest.get(..body_bytes) else {
        return Ok(None);
    };
    let source = match (command, transport >> 4) {
        (PROXY_COMMAND, IPV4_FAMILY) => Some(split_source::<4>(body)?),
        (PROXY_COMMAND, IPV6_FAMILY) => Some(split_source::<16>(body)?),
        (PROXY_COMMAND | LOCAL_COMMAND, _) => None,
        _ => return Err(ProxyHeaderError("unknown version or command")),
    };
    Ok(Some(ProxyHeader {
        client: source.map(|(client, _)| client),
        is_encrypted: source.is_some_and(|(_, fields)| names_tls(fields)),
        length,
    }))
}

/// Returns the source, and the fields after the two addresses of `N` bytes and their ports.
fn split_source<const N: usize>(body: &[u8]) -> Result<(SocketAddr, &[u8]), ProxyHeaderError>
where
    IpAddr: From<[u8; N]>,
{
    let split = || {
        let (source, rest) = body.split_first_chunk::<N>()?;
        let (&[high, low, _, _], fields) = rest.get(N..)?.split_first_chunk::<4>()?;
        let port = u16::from_be_bytes([high, low]);
        Some((SocketAddr::new(IpAddr::from(*source), port), fields))
    };
    split().ok_or(ProxyHeaderError("the addresses are incomplete"))
}

fn names_tls(mut fields: &[u8]) -> bool {
    while let Some((&[kind, high, low], rest)) = fields.split_first_chunk()
        && let Some((value, rest)) = rest.split_at_checked(u16::from_be_bytes([high, low]).into())
    {
        if kind == TLS_FIELD {
            return value.first().is_some_and(|flags| flags & CLIENT_USES_TLS != 0);
        }
        fields = rest;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    const IPV4: &[u8] = b"\x0a\x00\x00\x07\x0a\x00\x00\x01\x9c\x40\x08\x85";

    fn binary(command: u8, transport: u8, body: &[u8]) -> Vec<u8> {
        let length = u16::try_from(body.len()).unwrap().to_be_bytes();
        [BINARY_SIGNATURE, &[command, transport], &length, body].concat()
    }

    #[test]
    fn a_header_names_the_client_once_it_is_complete() {
        let ipv6 = [&[0; 15][..], &[7], &[0; 16], b"\x9c\x40\x08\x85"].concat();
        let with_tls = [IPV4, b"\x04\x00\x01x", b"\x20\x00\x05\x01\0\0\0\0"].concat();
        let text = |line: &str| line.as_bytes().to_vec();
        for (bytes, client, is_encrypted) in [
            (
                text("PROXY TCP4 10.0.0.7 10.0.0.1 40000 2181\r\n"),
                "10.0.0.7:40000",
                false,
            ),
            (text("PROXY TCP6 ::7 ::1 40000 2181\r\n"), "[::7]:40000", false),
            (text("PROXY UNKNOWN\r\n"), "", false),
            (binary(0x21, 0x11, IPV4), "10.0.0.7:40000", false),
            (binary(0x21, 0x21, &ipv6), "[::7]:40000", false),
            (binary(0x21, 0x11, &with_tls), "10.0.0.7:40000", true),
            (binary(0x20, 0x00, b""), "", false),
            (binary(0x20, 0x11, IPV4), "", false),
        ] {
            for end in 0..bytes.len() {
                assert_eq!(decode(&bytes[..end]), Ok(ProxyPreamble::Incomplete), "{bytes:?}");
            }
            let expected = ProxyHeader {
                client: client.parse().ok(),
                is_encrypted,
                length: bytes.len(),
            };
            let followed = [&bytes[..], b"ruok\r\n"].concat();
            assert_eq!(decode(&followed), Ok(ProxyPreamble::Header(expected)));
        }
    }

    #[test]
    fn other_protocols_have_no_header() {
        for bytes in [&b"PO"[..], b"PRI * HTTP/2.0", b"PROPFIND /", b"\0", b"\x16", b"\r\nGET"] {
            assert_eq!(decode(bytes), Ok(ProxyPreamble::Absent), "{bytes:?}");
        }
    }

    #[test]
    fn a_malformed_header_is_an_error() {
        for bytes in [
            b"PROXY TCP4 host 10.0.0.1 1 2\r\n".to_vec(),
            b"PROXY TCP4 10.0.0.7 10.0.0.1 70000 2\r\n".to_vec(),
            b"PROXY \r\n".to_vec(),
            [TEXT_SIGNATURE, &[b'1'; 200], b"\r\n"].concat(),
            binary(0x31, 0x11, IPV4),
            binary(0x21, 0x21, IPV4),
            binary(0x21, 0x11, &[0; 5000]),
        ] {
            assert!(decode(&bytes).is_err(), "{bytes:?}");
        }
    }
}
