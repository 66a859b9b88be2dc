//! Matches the address of a URL against an address expression of a rule (`NetUtils.matchIpExpression`).
//!
//! | expression | matches |
//! |---|---|
//! | `*`, `*.*.*.*` | every host, host names included |
//! | `10.0.0.0/8`, `fd00::/8` | all addresses of a network; a port is not allowed |
//! | `10.0.*.1-63`, `fd00:0:0:0:0:0:0:1-ff` | each segment is any value, an inclusive range, or one value |
//! | `10.0.0.1`, `fd00::1` | one address |
//! | `10.0.0.1:20880`, `[fd00::1]:20880` | one address, or segments, at that port only |
//! | `0.0.0.0:20880` | every host at that port |
//!
//! An IPv6 address with ranges or stars needs all eight segments. Any other text matches nothing. Java
//! does the same and logs an error at each call. This module does not resolve host names, as Java does: a
//! provider that registers a host name only matches `*` and expressions for its port.

use std::net::IpAddr;
use std::ops::RangeInclusive;

/// The address of a URL, parsed once and compared with any number of expressions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ParsedAddress {
    ip: Option<IpAddr>,
    /// 0 if the URL has no port.
    port: u16,
}

/// A parsed address expression.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AddressPattern {
    /// Every host and port.
    Any,
    /// Every host at this port.
    AnyHostAtPort(u16),
    /// A network: all addresses that share the first `bits` bits with `base`.
    Network { base: IpAddr, bits: u32 },
    /// One address.
    Exact { ip: IpAddr, port: Option<u16> },
    /// The allowed values of each of the four octets or eight segments.
    Segments {
        ranges: Vec<RangeInclusive<i32>>,
        port: Option<u16>,
    },
    /// Not a valid expression; matches nothing.
    Invalid,
}

impl ParsedAddress {
    /// Parses the host of a URL, with or without the brackets of IPv6.
    pub(crate) fn new(host: &str, port: Option<u16>) -> ParsedAddress {
        ParsedAddress {
            ip: strip_brackets(host).parse().ok().map(|ip: IpAddr| ip.to_canonical()),
            port: port.unwrap_or(0),
        }
    }
}

impl AddressPattern {
    /// Parses an expression. An invalid one becomes [`AddressPattern::Invalid`].
    pub(crate) fn new(text: &str) -> AddressPattern {
        // Java trims all expressions except networks.
        if let Some((base, bits)) = text.split_once('/') {
            return parse_network(base, bits).unwrap_or(AddressPattern::Invalid);
        }
        let text = text.trim();
        if matches!(text, "*" | "*.*.*.*") {
            return AddressPattern::Any;
        }
        let Some((host, port)) = split_port(text) else {
            return AddressPattern::Invalid;
        };
        if let (Some(port), "0.0.0.0") = (port, host) {
            return AddressPattern::AnyHostAtPort(port);
        }
        parse_address(host, port).unwrap_or(AddressPattern::Invalid)
    }

    /// Returns a remark for the author of a rule if `text` is no expression.
    pub(crate) fn problem(text: &str) -> Option<String> {
        (AddressPattern::new(text) == AddressPattern::Invalid).then(|| {
            let shown: String = text.chars().take(60).collect();
            format!("`{shown}` is not an IP address, range or network; Rust applications match no IP address with it")
        })
    }

    /// Returns true if the expression matches `address`.
    pub(crate) fn matches(&self, address: &ParsedAddress) -> bool {
        let at = |port: &Option<u16>| port.is_none_or(|port| port == address.port);
        match (self, address.ip) {
            (AddressPattern::Any, _) => true,
            (AddressPattern::AnyHostAtPort(port), _) => *port == address.port,
            (AddressPattern::Network { base, bits }, Some(ip)) => same_network(*base, ip, *bits),
            (AddressPattern::Exact { ip: one, port }, Some(ip)) => *one == ip && at(port),
            (AddressPattern::Segments { ranges, port }, Some(IpAddr::V4(ip))) => {
                at(port) && contain(ranges, ip.octets())
            }
            (AddressPattern::Segments { ranges, port }, Some(IpAddr::V6(ip))) => {
                at(port) && contain(ranges, ip.segments())
            }
            _ => false,
        }
    }
}

fn contain<const N: usize>(ranges: &[RangeInclusive<i32>], segments: [impl Into<i32>; N]) -> bool {
    let mut pairs = ranges.iter().zip(segments);
    ranges.len() == N && pairs.all(|(range, segment)| range.contains(&segment.into()))
}

/// Removes the brackets that an IPv6 address has in a URL.
pub(crate) fn strip_brackets(host: &str) -> &str {
    host.strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
        .unwrap_or(host)
}

fn parse_network(base: &str, bits: &str) -> Option<AddressPattern> {
    let base: IpAddr = strip_brackets(base).parse().ok()?;
    Some(AddressPattern::Network {
        base: base.to_canonical(),
        // A prefix longer than the address means the whole address.
        bits: bits.parse().ok()?,
    })
}

/// Returns true if both addresses agree in their first `bits` bits. Addresses are compared as numbers,
/// so `::/0` matches IPv4 addresses too, as in Java.
fn same_network(base: IpAddr, ip: IpAddr, bits: u32) -> bool {
    let (base, width) = to_bits(base);
    let rest = width.saturating_sub(bits);
    base.checked_shr(rest) == to_bits(ip).0.checked_shr(rest)
}

/// Returns an address as a number, with its width in bits.
fn to_bits(ip: IpAddr) -> (u128, u32) {
    match ip {
        IpAddr::V4(ip) => (ip.to_bits().into(), 32),
        IpAddr::V6(ip) => (ip.to_bits(), 128),
    }
}

/// Splits off the port. Returns `None` if the port is invalid.
fn split_port(text: &str) -> Option<(&str, Option<u16>)> {
    let (host, port) = match text.strip_prefix('[') {
        Some(rest) => {
            let (host, rest) = rest.split_once(']')?;
            let port = match rest {
                "" => None,
                _ => Some(rest.strip_prefix(':')?),
            };
            (host, port)
        }
        None => match text.split_once(':') {
            // A second colon means an IPv6 address without brackets, which cannot have a port.
            Some((_, rest)) if rest.contains(':') => (text, None),
            Some((host, port)) => (host, Some(port)),
            None => (text, None),
        },
    };
    let port = match port {
        Some(text) => {
            let port: u16 = text.parse().ok()?;
            // Java compares ports as text, so `090` and `+90` match nothing.
            (port.to_string() == text).then_some(Some(port))?
        }
        None => None,
    };
    Some((host, port))
}

fn parse_address(host: &str, port: Option<u16>) -> Option<AddressPattern> {
    if !host.contains(['*', '-']) {
        return host.parse().ok().map(|ip| AddressPattern::Exact { ip, port });
    }
    let (separator, count, radix) = if host.contains(':') { (':', 8, 16) } else { ('.', 4, 10) };
    // Trailing empty segments are dropped, as Java's `split` does.
    let segments = host.trim_end_matches(separator).split(separator);
    let ranges: Vec<_> = segments.map(|text| parse_segment(text, radix)).collect::<Option<_>>()?;
    (ranges.len() == count).then_some(AddressPattern::Segments { ranges, port })
}

/// Parses `*`, an inclusive range, which may be empty, or one value.
fn parse_segment(text: &str, radix: u32) -> Option<RangeInclusive<i32>> {
    let number = |text: &str| i32::from_str_radix(text, radix).ok();
    if text == "*" {
        return Some(0..=i32::MAX);
    }
    if let Some((first, last)) = text.split_once('-') {
        return Some(number(first)?..=number(last)?);
    }
    let value = number(text)?;
    // Java compares with the shortest lowercase form, but accepts a zero of up to four digits.
    let shortest = if radix == 16 {
        format!("{value:x}")
    } else {
        value.to_string()
    };
    let same = text == shortest || (value == 0 && text.len() <= 4 && text.bytes().all(|digit| digit == b'0'));
    same.then_some(value..=value)
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use proptest::prelude::*;

    use super::*;

    fn matches(pattern: &str, host: &str, port: u16) -> bool {
        AddressPattern::new(pattern).matches(&ParsedAddress::new(host, Some(port)))
    }

    #[test]
    fn a_network_matches_addresses_with_the_same_prefix() {
        assert!(matches("192.168.1.0/24", "192.168.1.255", 1));
        assert!(!matches("192.168.1.0/24", "192.168.2.0", 1));
        // The base does not have to be the first address of the network.
        assert!(matches("192.168.1.77/26", "192.168.1.64", 1) && !matches("192.168.1.77/26", "192.168.1.63", 1));
        assert!(matches("10.1.2.3/32", "10.1.2.3", 1) && !matches("10.1.2.3/32", "10.1.2.2", 1));
        assert!(matches("10.1.2.3/99", "10.1.2.3", 1) && !matches("10.1.2.3/99", "10.1.2.2", 1));
        assert!(matches("0.0.0.0/0", "255.255.255.255", 1) && !matches("0.0.0.0/0", "fd00::1", 1));
        assert!(matches("::/0", "fd00::1", 1) && matches("::/0", "10.0.0.1", 1) && !matches("::/32", "fd00::1", 1));
        assert!(matches("234e:0:4567::3d:ee/80", "234e:0:4567::9:1", 1));
        assert!(!matches("234e:0:4567::3d:ee/80", "234e:0:4567:0:1::", 1));
        assert!(matches("fd00::/8", "[fdff::1]", 1));
    }

    #[test]
    fn a_network_with_a_port_or_blanks_is_invalid() {
        for text in [
            "10.0.0.0/8:20880",
            "10.0.0.0/8 ",
            " 10.0.0.0/8",
            "10.0.0.0/",
            "/8",
            "10.0.0.0/-1",
            "h/8",
            "a/b/c",
        ] {
            assert_eq!(AddressPattern::new(text), AddressPattern::Invalid, "{text}");
        }
    }

    #[test]
    fn a_segment_is_a_star_a_range_or_a_value() {
        assert!(matches("192.168.1.1-63", "192.168.1.1", 9) && matches("192.168.1.1-63", "192.168.1.63", 9));
        assert!(!matches("192.168.1.1-63", "192.168.1.64", 9) && !matches("192.168.1.1-63", "192.168.1.0", 9));
        assert!(matches("192.168.*.1-63", "192.168.77.5", 9));
        assert!(matches("*.*.*.5", "1.2.3.5", 9) && !matches("*.*.*.5", "1.2.3.6", 9));
        assert!(matches("10.000.0.*", "10.0.0.7", 9));
        assert!(matches("234e:0:4567:0:0:0:3d:0-ee", "234e:0:4567::3d:e", 9));
        assert!(!matches("234e:0:4567:0:0:0:3d:0-ee", "234e:0:4567::3d:ff", 9));
        assert!(matches(" 10.0.0.* ", "10.0.0.7", 9) && matches("10.0.0.*.", "10.0.0.7", 9));
    }

    #[test]
    fn an_address_matches_in_every_notation() {
        assert!(matches("10.0.0.1", "10.0.0.1", 9) && !matches("10.0.0.1", "10.0.0.11", 9));
        assert!(matches("fd00::1", "fd00:0:0:0:0:0:0:1", 9) && matches("[FD00::1]", "[fd00::1]", 9));
    }

    #[test]
    fn an_expression_with_a_port_matches_that_port_only() {
        assert!(matches("10.0.0.1:20880", "10.0.0.1", 20880) && !matches("10.0.0.1:20880", "10.0.0.1", 20881));
        assert!(matches("192.168.1.*:90", "192.168.1.7", 90) && !matches("192.168.1.*:90", "192.168.1.7", 91));
        assert!(matches("[fd00::1]:90", "fd00::1", 90) && !matches("[fd00::1]:90", "fd00::1", 91));
        assert!(matches("[234e:0:4567:0:0:0:3d:*]:90", "234e:0:4567::3d:e", 90));
        assert!(!AddressPattern::new("10.0.0.1:90").matches(&ParsedAddress::new("10.0.0.1", None)));
        for port in ["*", "090", "+90", "", "x", "70000"] {
            assert_eq!(
                AddressPattern::new(&format!("10.0.0.1:{port}")),
                AddressPattern::Invalid,
                "{port}"
            );
        }
    }

    #[test]
    fn a_star_matches_every_host_and_zeros_with_a_port_every_host_at_that_port() {
        assert!(matches("*", "10.0.0.1", 9) && matches("*.*.*.*", "fd00::1", 9) && matches("*", "a-host", 9));
        assert!(matches("0.0.0.0:9", "10.0.0.1", 9) && matches("0.0.0.0:9", "a-host", 9));
        assert!(!matches("0.0.0.0:9", "10.0.0.1", 8) && !matches("0.0.0.0", "10.0.0.1", 9));
    }

    #[test]
    fn addresses_of_the_other_ip_version_do_not_match() {
        assert!(!matches("10.0.0.*", "fd00::1", 9) && !matches("fd00::*", "10.0.0.1", 9));
        assert!(!matches("10.0.0.1", "fd00::1", 9) && !matches("fd00::1", "10.0.0.1", 9));
        // An IPv4-mapped IPv6 address counts as IPv4.
        assert!(matches("10.0.0.*", "::ffff:10.0.0.1", 9));
    }

    #[test]
    fn an_invalid_expression_matches_nothing() {
        for text in [
            "",
            " ",
            "a-host",
            "10.0.0",
            "10.0.0.*.1",
            "10.0.*",
            "10.0.0.-5",
            "10.0.0.1-2-3",
            "10.0.0.x-9",
            "10.0.0.5*",
            "010.0.0.*",
            "fd00::*",
            "fd00:*",
            "0:0:0:0:0:0:0:00000-",
            "FD00:0:0:0:0:0:0:*",
            "[fd00::1",
            "[fd00::1]9",
            "10.0.0.99999999999-1",
            "10.0.0.1:2:3",
        ] {
            let pattern = AddressPattern::new(text);
            assert_eq!(pattern, AddressPattern::Invalid, "{text}");
            assert!(!pattern.matches(&ParsedAddress::new("10.0.0.1", Some(9))));
        }
        assert!(!matches("10.0.0.9-1", "10.0.0.5", 9));
    }

    #[test]
    fn expressions_match_the_same_addresses_as_in_dubbo() {
        let cases = include_str!("address_match/golden.txt")
            .lines()
            .filter(|line| !line.starts_with('#'));
        let mut count = 0;
        for case in cases {
            let [pattern, host, port, expected] = case.split('|').collect::<Vec<_>>()[..] else {
                panic!("{case}");
            };
            assert_eq!(
                matches(pattern, host, port.parse().unwrap()).to_string(),
                expected,
                "{case}"
            );
            count += 1;
        }
        assert_eq!(count, 300);
    }

    proptest! {
        #[test]
        fn no_expression_and_no_host_panics(text in "[0-9a-f.:*/\\[\\]-]{0,40}|\\PC{0,20}", host in "\\PC{0,20}") {
            let pattern = AddressPattern::new(&text);
            pattern.matches(&ParsedAddress::new(&host, None));
            pattern.matches(&ParsedAddress::new("10.0.0.1", Some(1)));
            pattern.matches(&ParsedAddress::new("fd00::1", Some(1)));
        }

        #[test]
        fn an_address_matches_itself_and_each_of_its_networks(ip: [u8; 4], bits in 0u32..=32) {
            let ip = Ipv4Addr::from(ip).to_string();
            prop_assert!(matches(&ip, &ip, 1));
            let network = format!("{ip}/{bits}");
            prop_assert!(matches(&network, &ip, 1));
        }

        #[test]
        fn an_ipv6_address_matches_itself_and_each_of_its_networks(ip: [u16; 8], bits in 0u32..=128) {
            let ip = Ipv6Addr::from(ip);
            prop_assume!(ip.to_ipv4_mapped().is_none());
            let ip = ip.to_string();
            prop_assert!(matches(&ip, &ip, 1));
            let network = format!("{ip}/{bits}");
            prop_assert!(matches(&network, &ip, 1));
        }
    }
}
