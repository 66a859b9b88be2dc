//! The normalized address of an instance or a host.
//!
//! Clients spell one address in many ways: Java writes `[2001:db8:0:0:0:0:0:1%eth0]` where Go writes `2001:db8::1`.
//! Everything that compares addresses uses [`Address`]. Text that must keep a client's spelling goes through
//! [`split_host_port`] and [`join_host_port`] instead. Host names are never resolved.

use std::borrow::Cow;
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;

/// The limit of DNS (RFC 1035).
const MAX_HOST_NAME_BYTES: usize = 255;

/// A host and a port, or a whole host. All spellings of an address are equal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct Address<'a> {
    /// A lowercase host name, an IPv4 address, or an IPv6 address in the form of RFC 5952, without brackets.
    ///
    /// An IPv4-mapped address becomes IPv4. A zone ID is dropped, because it names a network interface of the host
    /// that wrote it and means nothing elsewhere.
    pub host: Cow<'a, str>,
    /// 0 for a whole host, and for a consumer.
    pub port: u16,
}

/// The text is not `HOST`, `HOST:PORT` or `[IPV6]:PORT` with a port from 1 to 65535.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected HOST or HOST:PORT, such as 10.0.0.9, shop-1:20880 or [::1]:20880")]
pub struct InvalidAddress;

impl<'a> Address<'a> {
    /// Normalizes `host`, which can be any text. An IPv4 address or a lowercase name needs no allocation.
    pub fn new(host: impl Into<Cow<'a, str>>, port: u16) -> Self {
        let mut host: Cow<'a, str> = host.into();
        if host
            .bytes()
            .any(|byte| matches!(byte, b':' | b'[' | b']' | b'A'..=b'Z'))
        {
            host = Cow::Owned(normalize_host(&host));
        }
        Self { host, port }
    }

    /// Reads `HOST`, `HOST:PORT` or `[IPV6]:PORT`, and treats any other text as a host. To validate a user's input,
    /// use [`str::parse`] instead.
    pub fn parse(text: &'a str) -> Self {
        let (host, port) = split_host_port(text);
        Self::new(host, port.unwrap_or(0))
    }

    /// Copies the host if it is borrowed.
    pub fn into_owned(self) -> Address<'static> {
        Address {
            host: Cow::Owned(self.host.into_owned()),
            port: self.port,
        }
    }

    /// Another port of the same host.
    pub fn with_port(&self, port: u16) -> Address<'_> {
        Address {
            host: Cow::Borrowed(&*self.host),
            port,
        }
    }

    /// Whether `other` is this address, or an address of this host.
    pub fn covers(&self, other: &Address<'_>) -> bool {
        self.host == other.host && (self.port == 0 || self.port == other.port)
    }

    /// The IP address, or `None` for a host name.
    pub fn ip(&self) -> Option<IpAddr> {
        self.host.parse().ok()
    }

    /// The host as it appears in a URL: an IPv6 address has brackets.
    pub fn url_host(&self) -> Cow<'_, str> {
        with_brackets(&self.host)
    }
}

impl FromStr for Address<'static> {
    type Err = InvalidAddress;

    fn from_str(text: &str) -> Result<Self, InvalidAddress> {
        let (host, port) = split_host_port(text);
        let is_valid_host = match host.strip_prefix('[') {
            Some(rest) => rest.strip_suffix(']').and_then(parse_ipv6).is_some(),
            None => is_host_name(host) || parse_ipv6(host).is_some(),
        };
        // Port 0 would stand for the whole host.
        if !is_valid_host || port == Some(0) {
            return Err(InvalidAddress);
        }
        Ok(Self::new(host.to_owned(), port.unwrap_or(0)))
    }
}

impl fmt::Display for Address<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            0 => f.write_str(&self.host),
            port => write!(f, "{}:{port}", self.url_host()),
        }
    }
}

/// Splits `HOST[:PORT]`. The host keeps its spelling, including brackets. An IPv6 address without brackets has no port.
pub fn split_host_port(text: &str) -> (&str, Option<u16>) {
    let Some((host, port)) = text.rsplit_once(':') else {
        return (text, None);
    };
    let is_whole_host = !host.contains(':') || host.ends_with(']');
    match port.parse::<u16>() {
        Ok(number) if is_whole_host && !port.starts_with('+') => (host, Some(number)),
        _ => (text, None),
    }
}

/// Writes `HOST:PORT`. The host keeps its spelling, except that an IPv6 address gets exactly one pair of brackets.
pub fn join_host_port(host: &str, port: u16) -> String {
    format!("{}:{port}", with_brackets(without_brackets(host)))
}

fn normalize_host(host: &str) -> String {
    let host = without_brackets(host);
    match parse_ipv6(host) {
        Some(ip) => ip.to_canonical().to_string(),
        None => host.to_ascii_lowercase(),
    }
}

/// Reads `IPV6` or `IPV6%ZONE`.
fn parse_ipv6(host: &str) -> Option<Ipv6Addr> {
    match host.split_once('%') {
        Some((ip, zone)) if is_host_name(zone) => ip.parse().ok(),
        _ => host.parse().ok(),
    }
}

fn is_host_name(text: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
    (1..=MAX_HOST_NAME_BYTES).contains(&text.len()) && text.bytes().all(is_allowed)
}

fn without_brackets(host: &str) -> &str {
    host.trim_matches(['[', ']'])
}

fn with_brackets(host: &str) -> Cow<'_, str> {
    if host.contains(':') {
        Cow::Owned(format!("[{host}]"))
    } else {
        Cow::Borrowed(host)
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use proptest::prelude::*;

    use super::*;

    fn spellings(ip: Ipv6Addr) -> Vec<String> {
        let full = ip.segments().map(|segment| format!("{segment:x}")).join(":");
        let padded = ip.segments().map(|segment| format!("{segment:04X}")).join(":");
        let mut spellings = Vec::new();
        for digits in [ip.to_string(), full, padded] {
            for zone in ["", "%eth0", "%3", "%25en0"] {
                spellings.push(format!("{digits}{zone}"));
                spellings.push(format!("[{digits}{zone}]"));
            }
        }
        spellings
    }

    fn assert_normalized(spelling: &str, port: u16, expected_host: &str) {
        let address = Address::new(spelling, port).into_owned();
        assert_eq!(address.host, expected_host, "{spelling}");
        assert_eq!(Address::parse(spelling), address.with_port(0));
        for text in [join_host_port(spelling, port), address.to_string()] {
            assert_eq!(Address::parse(&text), address);
            assert_eq!(text.parse::<Address<'static>>(), Ok(address.clone()));
        }
    }

    /// Half of the segments are zero, so that there is something to compress.
    fn segments() -> impl Strategy<Value = [u16; 8]> {
        proptest::array::uniform8(prop_oneof![Just(0_u16), any::<u16>()])
    }

    proptest! {
        #[test]
        fn all_spellings_of_an_ipv6_address_are_equal(segments in segments(), port in 1..=u16::MAX) {
            let ip = Ipv6Addr::from(segments);
            for spelling in spellings(ip) {
                assert_normalized(&spelling, port, &ip.to_canonical().to_string());
            }
        }

        #[test]
        fn an_ipv4_mapped_address_is_the_ipv4_address(bits in any::<u32>(), port in 1..=u16::MAX) {
            let ip = Ipv4Addr::from(bits);
            for spelling in spellings(ip.to_ipv6_mapped()) {
                assert_normalized(&spelling, port, &ip.to_string());
            }
        }

        #[test]
        fn host_names_ignore_case(name in "[a-zA-Z0-9._-]{1,30}", port in 1..=u16::MAX) {
            assert_normalized(&name, port, &name.to_lowercase());
        }

        #[test]
        fn normalizing_any_text_twice_changes_nothing(text in r"[\[\]:%.01aFé]{0,12}") {
            let once = Address::new(text.as_str(), 1);
            assert_eq!(Address::new(&*once.host, 1), once);
        }
    }

    #[test]
    fn common_addresses_are_not_copied() {
        for text in ["10.0.0.1:80", "10.0.0.1", "shop-1.example:80"] {
            let address = Address::parse(text);
            assert!(matches!(address.host, Cow::Borrowed(_)), "{text}");
            assert!(matches!(address.url_host(), Cow::Borrowed(_)), "{text}");
        }
    }

    #[test]
    fn malformed_input_is_rejected() {
        for text in [
            "",
            ":80",
            "h:",
            "h:0",
            "h:+1",
            "h:65536",
            "[h]:80",
            "[::1]:0",
            "[::1",
            "[[::1]]",
            "fe80::1%eth0:80",
        ] {
            assert_eq!(text.parse::<Address<'static>>(), Err(InvalidAddress), "{text}");
        }
    }
}
