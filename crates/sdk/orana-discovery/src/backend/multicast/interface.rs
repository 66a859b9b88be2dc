//! Chooses the network interface through which the group is joined. The choice is a pure function; the
//! list of interfaces comes from the system.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

/// An address of a network interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NetworkInterface {
    pub(super) name: Box<str>,
    pub(super) ip: IpAddr,
    /// The index of the interface, which IPv6 needs.
    pub(super) index: u32,
    /// Whether the system reports the interface as down.
    pub(super) down: bool,
}

/// All addresses of this host.
pub(super) fn list_interfaces() -> io::Result<Vec<NetworkInterface>> {
    let interfaces = if_addrs::get_if_addrs()?.into_iter();
    let addresses = interfaces.map(|one| NetworkInterface {
        ip: one.ip(),
        index: one.index.unwrap_or_default(),
        down: !one.is_oper_up(),
        name: one.name.into(),
    });
    Ok(addresses.collect())
}

/// The local address from which the system would send to the group, if there is a route.
pub(super) fn routed_address(group: SocketAddr) -> Option<IpAddr> {
    let any = match group {
        SocketAddr::V4(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        SocketAddr::V6(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    // Connecting a UDP socket sends nothing.
    socket.connect(group).ok()?;
    let from = socket.local_addr().ok()?.ip();
    (!from.is_unspecified()).then_some(from)
}

/// Chooses the interface in this order: the configured one, by name or address; the one with the route
/// to the group; the first one that is up and not the loopback interface, as in Dubbo; the loopback
/// interface. The last choice is excluded for IPv6, because Linux has no IPv6 multicast there, and if
/// another interface was used `before`, because all other members are still reachable only outside of
/// this host.
///
/// # Errors
/// A message if the configured interface is missing or down, or if there is no usable one.
pub(super) fn choose<'i>(
    wanted: Option<&str>,
    group: SocketAddr,
    route_address: Option<IpAddr>,
    before: Option<IpAddr>,
    all: &'i [NetworkInterface],
) -> Result<&'i NetworkInterface, String> {
    let family = if group.is_ipv6() { "IPv6" } else { "IPv4" };
    let matching = || all.iter().filter(|one| one.ip.is_ipv6() == group.is_ipv6());
    if let Some(wanted) = wanted {
        let ip = wanted.parse::<IpAddr>().ok();
        let found = matching().find(|one| &*one.name == wanted || Some(one.ip) == ip);
        if let Some(down) = found.filter(|one| one.down) {
            return Err(format!("network interface `{}` ({}) is down", down.name, down.ip));
        }
        return found.ok_or_else(|| {
            let mut available: Vec<_> = matching().map(|one| format!("`{}` ({})", one.name, one.ip)).collect();
            available.dedup();
            format!(
                "no network interface `{wanted}` with an {family} address; available: {}",
                available.join(", ")
            )
        });
    }
    let active = || matching().filter(|one| !one.down);
    let loopback_allowed = before.is_none_or(|before| before.is_loopback());
    let is_usable = |one: &&NetworkInterface| !one.ip.is_loopback() || (loopback_allowed && one.ip.is_ipv4());
    active()
        .find(|one| Some(one.ip) == route_address && is_usable(one))
        .or_else(|| active().find(|one| !one.ip.is_loopback()))
        .or_else(|| active().find(is_usable))
        .ok_or_else(|| {
            format!("this host has no network interface for multicast that is up and has an {family} address")
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interface(name: &str, ip: &str, down: bool) -> NetworkInterface {
        NetworkInterface {
            name: name.into(),
            ip: ip.parse().unwrap(),
            index: 1,
            down,
        }
    }

    fn host() -> Vec<NetworkInterface> {
        vec![
            interface("lo", "127.0.0.1", false),
            interface("lo", "::1", false),
            interface("eth0", "10.0.0.1", true),
            interface("eth1", "10.0.1.1", false),
            interface("eth2", "10.0.2.1", false),
            interface("eth2", "fe80::1", false),
        ]
    }

    fn chosen(wanted: Option<&str>, group: &str, route_address: Option<&str>) -> Result<String, String> {
        let all = host();
        let route_address = route_address.map(|ip| ip.parse().unwrap());
        choose(wanted, group.parse().unwrap(), route_address, None, &all).map(|one| one.ip.to_string())
    }

    #[test]
    fn the_configured_interface_is_found_by_name_or_address() {
        assert_eq!(chosen(Some("eth2"), "224.5.6.7:1", None).unwrap(), "10.0.2.1");
        assert_eq!(chosen(Some("eth2"), "[ff02::1]:1", None).unwrap(), "fe80::1");
        assert_eq!(
            chosen(Some("127.0.0.1"), "224.5.6.7:1", Some("10.0.1.1")).unwrap(),
            "127.0.0.1"
        );
        let error = chosen(Some("eth1"), "[ff02::1]:1", None).unwrap_err();
        assert!(
            error.contains("`eth1`") && error.contains("`eth2` (fe80::1)"),
            "{error}"
        );
    }

    #[test]
    fn the_default_is_the_interface_with_the_route_or_the_first_external_one() {
        assert_eq!(chosen(None, "224.5.6.7:1", Some("10.0.2.1")).unwrap(), "10.0.2.1");
        assert_eq!(chosen(None, "224.5.6.7:1", None).unwrap(), "10.0.1.1");
        assert_eq!(chosen(None, "[ff02::1]:1", None).unwrap(), "fe80::1");
        let loopback = [interface("lo", "127.0.0.1", false)];
        let group = "224.5.6.7:1".parse().unwrap();
        assert_eq!(&*choose(None, group, None, None, &loopback).unwrap().name, "lo");
        assert!(choose(None, group, None, None, &[]).is_err());
        let out = Some("10.0.0.1".parse().unwrap());
        assert!(
            choose(None, group, None, out, &loopback).is_err(),
            "a member does not move from an external interface to the loopback one"
        );
        let error = chosen(Some("eth0"), "224.5.6.7:1", None).unwrap_err();
        assert!(error.contains("down"), "{error}");
        let (loopback, group) = ([interface("lo", "::1", false)], "[ff05::1]:1".parse().unwrap());
        assert!(choose(None, group, Some(loopback[0].ip), None, &loopback).is_err());
        assert!(
            choose(Some("lo"), group, None, None, &loopback).is_ok(),
            "a configured interface is always accepted"
        );
    }
}
