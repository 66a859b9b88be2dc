//! Where a client comes from. What a proxy says about address and scheme counts only if the proxy is trusted. That
//! any proxy has said something always counts: such a client is not local.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use axum::http::{HeaderMap, HeaderName, header};
use ipnet::IpNet;
use orana_access::{ClientOrigin, ProtocolKind};
use orana_wire::proxy::ProxyHeader;

/// The way on which a connection or a request has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientRoute {
    /// The client, as far as trusted proxies tell it. Headers name no port, so it is that of the connection.
    pub client: SocketAddr,
    /// The address on which the server has accepted the connection.
    pub server: SocketAddr,
    pub(super) is_loopback_port: bool,
    /// Whether the client uses TLS, with the server or with a trusted proxy.
    pub(crate) is_encrypted: bool,
    /// The trusted proxy from which the connection comes.
    pub proxy: Option<IpAddr>,
    /// Whether any proxy says that it has forwarded the client.
    pub(crate) is_forwarded: bool,
}

/// The addresses that count as one for limits: an IPv4 address, or an IPv6 network of 64 bits, of which one
/// host can use any address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct AddressGroup(IpAddr);

/// The setting `trusted-proxies`.
pub(super) struct TrustedProxies(pub(super) Vec<IpNet>);

impl ClientRoute {
    /// The origin for the access control.
    pub fn origin(self, protocol: ProtocolKind) -> ClientOrigin {
        ClientOrigin {
            protocol,
            address: self.client.ip(),
            is_loopback_port: self.is_loopback_port && !self.is_forwarded,
            is_encrypted: self.is_encrypted,
            is_proxied: self.proxy.is_some(),
        }
    }

    /// The route after the header of a trusted proxy.
    pub(super) fn follow(self, header: ProxyHeader) -> ClientRoute {
        ClientRoute {
            client: header.client.unwrap_or(self.client),
            is_encrypted: header.is_encrypted,
            is_forwarded: true,
            ..self
        }
    }
}

impl AddressGroup {
    pub(super) fn of(address: IpAddr) -> AddressGroup {
        AddressGroup(orana_core::client_network(address))
    }

    /// Lowers its count, and removes the entry at zero.
    pub(super) fn count_down(self, counts: &mut HashMap<AddressGroup, usize>) {
        match counts.get_mut(&self) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(counts.remove(&self)),
        }
    }
}

impl TrustedProxies {
    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|network| network.contains(&address.to_canonical()))
    }

    /// The route of a request with these headers on a connection with `route`.
    pub(super) fn follow_headers(&self, mut route: ClientRoute, headers: &HeaderMap) -> ClientRoute {
        if !headers.keys().any(is_of_proxy) {
            return route;
        }
        route.is_forwarded = true;
        // After a header of the PROXY protocol, this is the client, and it has written the headers itself.
        let peer = route.client.ip();
        if !self.contains(peer) {
            return route;
        }
        let listed = self.first_stranger(peer, &items(headers, "x-forwarded-for"));
        let standard = self.first_stranger(peer, &forwarded_values(headers, "for"));
        // A proxy that writes one header passes the other one on, so a client can have invented either. Such a
        // client must not get the proxy's own address, where its failed logins would lock out a local administrator.
        let client = match (listed, standard) {
            (Some(listed), Some(standard)) if listed != standard => Ipv4Addr::UNSPECIFIED.into(),
            _ => listed.or(standard).unwrap_or(peer),
        };
        route.client.set_ip(client);
        let first_schemes = [items(headers, "x-forwarded-proto"), forwarded_values(headers, "proto")];
        let schemes: Vec<_> = first_schemes.iter().filter_map(|schemes| schemes.first()).collect();
        if !schemes.is_empty() {
            route.is_encrypted = schemes.iter().all(|scheme| scheme.eq_ignore_ascii_case("https"));
        }
        route
    }

    /// Reads the hops from the right, as long as a trusted proxy has written them. `None` if there are none.
    fn first_stranger(&self, peer: IpAddr, hops: &[&str]) -> Option<IpAddr> {
        let mut client = peer;
        for hop in hops.iter().rev() {
            match parse_hop(hop) {
                Some(address) if self.contains(client) => client = address,
                _ => break,
            }
        }
        (!hops.is_empty()).then_some(client)
    }
}

fn is_of_proxy(name: &HeaderName) -> bool {
    let name = name.as_str();
    name.starts_with("x-forwarded-") || matches!(name, "forwarded" | "via" | "x-real-ip")
}

/// The items of all headers with this name. One that is no text is empty, so it cannot hide what follows it.
fn items<'h>(headers: &'h HeaderMap, name: &str) -> Vec<&'h str> {
    let values = headers.get_all(name).into_iter();
    let items = values.flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    items
        .map(|item| str::from_utf8(item).unwrap_or_default().trim())
        .collect()
}

/// One parameter of each element of `Forwarded` (RFC 7239); empty where an element lacks it. Returns nothing if all
/// lack it.
fn forwarded_values<'h>(headers: &'h HeaderMap, wanted: &str) -> Vec<&'h str> {
    let value_in = |element: &'h str| {
        let mut pairs = element.split(';').filter_map(|pair| pair.trim().split_once('='));
        let found = pairs.find(|(name, _)| name.eq_ignore_ascii_case(wanted));
        found.map_or("", |(_, value)| value.trim_matches('"'))
    };
    let mut values: Vec<_> = items(headers, header::FORWARDED.as_str())
        .into_iter()
        .map(value_in)
        .collect();
    if values.iter().all(|value| value.is_empty()) {
        values.clear();
    }
    values
}

fn parse_hop(hop: &str) -> Option<IpAddr> {
    let with_port = || hop.parse::<SocketAddr>().ok().map(|address| address.ip());
    let address = hop.trim_matches(['[', ']']).parse().ok().or_else(with_port)?;
    Some(address.to_canonical())
}

/// Whether only this host can reach the address.
pub fn is_loopback(address: SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follow(peer: &str, lines: &str) -> ClientRoute {
        let proxies = TrustedProxies(vec!["10.0.0.0/24".parse().unwrap()]);
        let mut headers = HeaderMap::new();
        for (name, value) in lines.lines().filter_map(|line| line.split_once(": ")) {
            headers.append(
                name.parse::<HeaderName>().unwrap(),
                value.as_bytes().try_into().unwrap(),
            );
        }
        let route = ClientRoute {
            client: SocketAddr::new(peer.parse().unwrap(), 1),
            server: "127.0.0.1:2".parse().unwrap(),
            is_loopback_port: true,
            is_encrypted: false,
            proxy: None,
            is_forwarded: false,
        };
        proxies.follow_headers(route, &headers)
    }

    #[test]
    fn the_client_is_the_first_address_from_the_right_that_is_no_trusted_proxy() {
        for (peer, headers, client) in [
            ("10.0.0.1", "x-forwarded-for: 1.1.1.1", "1.1.1.1"),
            ("::ffff:10.0.0.1", "x-forwarded-for: 1.1.1.1:80", "1.1.1.1"),
            ("10.0.0.1", "x-forwarded-for: 6.6.6.6, 1.1.1.1, 10.0.0.2", "1.1.1.1"),
            (
                "10.0.0.1",
                "x-forwarded-for: 6.6.6.6\nx-forwarded-for: 1.1.1.1",
                "1.1.1.1",
            ),
            ("10.0.0.1", "x-forwarded-for: é, 1.1.1.1", "1.1.1.1"),
            ("10.0.0.1", "x-forwarded-for: 6.6.6.6, unknown", "10.0.0.1"),
            ("10.0.0.1", "x-forwarded-for: 10.0.0.3, 10.0.0.2", "10.0.0.3"),
            ("10.0.0.1", "forwarded: for=6.6.6.6, proto=http;For=\"[::7]:80\"", "::7"),
            ("10.0.0.1", "forwarded: for=6.6.6.6, proto=http", "10.0.0.1"),
            (
                "10.0.0.1",
                "forwarded: for=1.1.1.1\nx-forwarded-for: 1.1.1.1",
                "1.1.1.1",
            ),
            (
                "10.0.0.1",
                "forwarded: for=1.1.1.1\nx-forwarded-for: 6.6.6.6",
                "0.0.0.0",
            ),
            ("10.0.1.1", "x-forwarded-for: 6.6.6.6", "10.0.1.1"),
        ] {
            assert_eq!(follow(peer, headers).client.ip().to_string(), client, "{headers}");
        }
    }

    #[test]
    fn only_a_trusted_proxy_can_say_that_the_client_uses_tls() {
        for (peer, headers, is_encrypted) in [
            ("10.0.0.1", "x-forwarded-proto: https", true),
            ("10.0.0.1", "forwarded: for=1.1.1.1;proto=https", true),
            ("10.0.0.1", "x-forwarded-proto: http\nforwarded: proto=https", false),
            ("10.0.0.1", "x-forwarded-for: 1.1.1.1", false),
            ("10.0.1.1", "x-forwarded-proto: https", false),
        ] {
            assert_eq!(follow(peer, headers).is_encrypted, is_encrypted, "{headers}");
        }
    }

    #[test]
    fn one_ipv6_network_is_one_address() {
        let group = |address: &str| AddressGroup::of(address.parse().unwrap());
        assert_eq!(group("2001:db8::1"), group("2001:db8::ffff:2"));
        assert_ne!(group("2001:db8::1"), group("2001:db8:0:1::1"));
        assert_ne!(group("::ffff:10.0.0.1"), group("::ffff:10.0.0.2"));
    }
}
