//! Names the protocol of a connection by its first bytes, so that the log can explain a client at the wrong port.

use super::PortKind;

/// So many bytes tell the protocols apart.
pub(super) const SIGNATURE_BYTES: usize = 4;

/// A protocol that clients are known to speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DetectedProtocol {
    Tls,
    Http1,
    Http2,
    Dubbo,
    ZooKeeper,
    Proxy,
}

impl DetectedProtocol {
    /// `None` if the bytes show no known protocol. The protocol adapter then reports what is wrong with them.
    pub(super) fn of(first: &[u8]) -> Option<DetectedProtocol> {
        Some(match first {
            [0x16, 3, ..] => DetectedProtocol::Tls,
            [0xda, 0xbb, ..] => DetectedProtocol::Dubbo,
            b"PRI " => DetectedProtocol::Http2,
            b"GET " | b"HEAD" | b"POST" | b"PUT " | b"DELE" | b"PATC" | b"OPTI" => DetectedProtocol::Http1,
            b"PROX" | b"\r\n\r\n" => DetectedProtocol::Proxy,
            // The lengths of a connect request.
            [0, 0, 0, 44 | 45] => DetectedProtocol::ZooKeeper,
            _ => return None,
        })
    }

    /// Checks that a port serves this protocol. The error is for the log.
    pub(super) fn check(self, port: PortKind, has_tls: bool) -> Result<(), String> {
        let (is_served, name, hint) = match self {
            DetectedProtocol::Tls => (has_tls, "TLS", "disable it in the client, or enable it for this port"),
            DetectedProtocol::Http1 => (port.speaks_http1(), "HTTP", "use the port `http`, `nacos` or `eureka`"),
            DetectedProtocol::Http2 => (
                port.speaks_http1() || port == PortKind::NacosGrpc,
                "gRPC or HTTP/2",
                "Nacos clients add 1,000 to the port in their settings",
            ),
            DetectedProtocol::Dubbo => (
                port.speaks_dubbo(),
                "the Dubbo protocol",
                "check the scheme of its registry address, such as `zookeeper://`",
            ),
            DetectedProtocol::ZooKeeper => (
                port == PortKind::ZooKeeper,
                "the ZooKeeper protocol",
                "use the port `zookeeper`",
            ),
            DetectedProtocol::Proxy => (false, "the PROXY protocol", "add its address to `trusted-proxies`"),
        };
        if is_served {
            return Ok(());
        }
        Err(format!("it speaks {name} on the port `{}`; {hint}", port.setting()))
    }
}
