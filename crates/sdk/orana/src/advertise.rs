//! Selects the address that a provider advertises.
//!
//! In this order: the address set in code, Dubbo's environment variables, the listen address, the local
//! address of the route to a registry, or of the default route if no registry's name resolves.
//! Loopback addresses and the Docker bridge are not selected,
//! because other hosts cannot reach them. Loopback is used if the registry itself is on loopback, or
//! if no other process reads the registry.

mod given_address;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;

use futures_util::future::join_all;
use orana_core::ServiceUrl;
use tokio::net::lookup_host;
use tokio::time::timeout;

use self::given_address::{AddressUse, GivenAddress};
use crate::setup_error::{SetupError, SetupResult};

/// How long the start waits for the DNS lookup of a registry.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);

/// Everything that the selection depends on.
#[derive(Clone, Debug, Default)]
pub(crate) struct AddressSources {
    /// The host set in code.
    pub(crate) configured: Option<String>,
    /// The host set in the environment.
    pub(crate) environment: Option<String>,
    /// The listen address.
    pub(crate) listening: Option<IpAddr>,
    /// The network route to each registry.
    pub(crate) routes: Vec<RegistryRoute>,
    /// Stands in if there is no such route. The name of a headless Kubernetes Service does not resolve during an outage.
    pub(crate) default_route: Option<RegistryRoute>,
    /// Whether other processes read the registrations: there is a registry, and it is not only in
    /// memory.
    pub(crate) shared: bool,
}

/// The network route to a registry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RegistryRoute {
    pub(crate) from: IpAddr,
    pub(crate) to: IpAddr,
    /// Whether the route uses the Docker bridge of a host. Other hosts cannot reach that address.
    pub(crate) bridge: bool,
}

/// The error if no address can be advertised.
pub(crate) const NO_ADDRESS: &str = "no address found that other hosts can reach: listen on a reachable address \
                               (`0.0.0.0` for all addresses of this host), pass one to `advertise`, or set \
                               DUBBO_IP_TO_REGISTRY";

/// The host and the port under which a server that listens at `listening` registers in `registries`.
///
/// `configured` is the `host` or `host:port` set in code. `protocol` is the scheme of a Dubbo provider. It is `None`
/// for another server, for which `DUBBO_PORT_TO_REGISTRY` does not count.
///
/// # Errors
/// `configured` or a variable is invalid, or other hosts can reach none of the known addresses.
pub(crate) async fn advertised_address(
    configured: Option<&str>,
    protocol: Option<&str>,
    listening: SocketAddr,
    registries: &[ServiceUrl],
) -> SetupResult<(String, u16)> {
    let in_code = GivenAddress::parse("advertise", configured.unwrap_or_default(), AddressUse::Advertise)?;
    let variables = variables(protocol, AddressUse::Advertise)?;
    let routes = join_all(registries.iter().map(route_to)).await;
    let sources = AddressSources {
        configured: in_code.host,
        environment: variables.host,
        listening: Some(listening.ip()),
        routes: routes.into_iter().flatten().collect(),
        default_route: default_route(),
        shared: registries.iter().any(is_shared),
    };
    let no_address = || SetupError::invalid(NO_ADDRESS).with_subject(format!("a server at {listening}"));
    let host = choose_host(&sources).ok_or_else(no_address)?;
    Ok((host, in_code.port.or(variables.port).unwrap_or(listening.port())))
}

/// The host that a consumer registers, if the code or a variable names one.
pub(crate) fn consumer_host(configured: Option<&str>) -> SetupResult<Option<String>> {
    let in_code = GivenAddress::parse("host", configured.unwrap_or_default(), AddressUse::Advertise)?;
    Ok(in_code.host.or(variables(None, AddressUse::Advertise)?.host))
}

/// What `DUBBO_IP_TO_BIND` and `DUBBO_PORT_TO_BIND` say for a provider with this protocol.
pub(crate) fn listen_variables(protocol: &str) -> SetupResult<GivenAddress> {
    variables(Some(protocol), AddressUse::Listen)
}

fn variables(protocol: Option<&str>, purpose: AddressUse) -> SetupResult<GivenAddress> {
    GivenAddress::from_variables(&|name| std::env::var_os(name), protocol, purpose)
}

/// Selects the host. `None` if other hosts could reach none of the known addresses.
pub(crate) fn choose_host(known: &AddressSources) -> Option<String> {
    let explicit = known
        .configured
        .iter()
        .chain(&known.environment)
        .find(|host| !host.is_empty());
    if let Some(host) = explicit {
        return Some(host.clone());
    }
    let local_registry = known.routes.iter().any(|route| route.to.is_loopback());
    if let Some(listening) = known.listening
        && !listening.is_unspecified()
    {
        // A provider that listens on one address can only be called there. On loopback, that excludes
        // consumers of a registry elsewhere.
        let reachable = !listening.is_loopback() || local_registry || known.routes.is_empty();
        return reachable.then(|| host_text(listening));
    }
    let fallback = known.default_route.filter(|_| known.shared && known.routes.is_empty());
    if let Some(route) = known.routes.iter().chain(&fallback).find(|route| is_usable(route)) {
        return Some(host_text(route.from));
    }
    let local = known.routes.iter().find(|route| route.to.is_loopback());
    let unshared = || (!known.shared).then(|| host_text(Ipv4Addr::LOCALHOST.into()));
    local.map(|route| host_text(route.to)).or_else(unshared)
}

/// Whether other processes read the registry at `url`.
pub(crate) fn is_shared(url: &ServiceUrl) -> bool {
    ![url.protocol(), url.parameter("registry")].contains(&Some("memory"))
}

/// The route to the registry at `url`. Sends no packet to the registry. `None` if its name cannot be
/// resolved within a second.
pub(crate) async fn route_to(url: &ServiceUrl) -> Option<RegistryRoute> {
    if !is_shared(url) {
        // The host of an in-memory registry is not a network name.
        return None;
    }
    let host = url.host()?;
    let port = url.port().unwrap_or(9);
    let known = lookup_host((host.trim_matches(['[', ']']), port));
    look_up_route(timeout(RESOLVE_TIMEOUT, known).await.ok()?.ok()?.next()?)
}

/// The route to addresses that are reserved for documentation, and so have no route of their own. Sends no packet.
pub(crate) fn default_route() -> Option<RegistryRoute> {
    look_up_route((Ipv4Addr::new(203, 0, 113, 1), 9).into())
        .or_else(|| look_up_route((Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1), 9).into()))
}

fn look_up_route(to: SocketAddr) -> Option<RegistryRoute> {
    let any: IpAddr = match to {
        SocketAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        SocketAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    // Connecting a datagram socket only looks up the route.
    socket.connect(to).ok()?;
    let from = socket.local_addr().ok()?.ip();
    Some(RegistryRoute {
        from,
        to: to.ip(),
        bridge: is_bridge(from),
    })
}

/// Whether other hosts can reach the source address of the route.
fn is_usable(route: &RegistryRoute) -> bool {
    !route.from.is_loopback() && !route.from.is_unspecified() && !route.bridge
}

/// Whether a local address belongs to the Docker bridge. Inside a container, the same network is a
/// normal route.
fn is_bridge(address: IpAddr) -> bool {
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default();
    interfaces
        .iter()
        .any(|one| one.ip() == address && one.name == "docker0")
}

fn host_text(address: IpAddr) -> String {
    match address {
        IpAddr::V4(v4) => v4.to_string(),
        IpAddr::V6(v6) => format!("[{v6}]"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route(from: &str, to: &str) -> RegistryRoute {
        RegistryRoute {
            from: from.parse().unwrap(),
            to: to.parse().unwrap(),
            bridge: false,
        }
    }

    fn everything() -> AddressSources {
        AddressSources {
            configured: Some("said".to_owned()),
            environment: Some("variable".to_owned()),
            listening: Some("10.1.1.1".parse().unwrap()),
            routes: vec![route("10.2.2.2", "10.9.9.9")],
            default_route: Some(route("10.3.3.3", "203.0.113.1")),
            shared: true,
        }
    }

    #[test]
    fn the_more_explicit_address_wins() {
        let mut known = everything();
        assert_eq!(choose_host(&known).unwrap(), "said");
        known.configured = None;
        assert_eq!(choose_host(&known).unwrap(), "variable");
        known.environment = Some(String::new());
        assert_eq!(choose_host(&known).unwrap(), "10.1.1.1");
        known.listening = Some("0.0.0.0".parse().unwrap());
        assert_eq!(choose_host(&known).unwrap(), "10.2.2.2");
        known.routes.clear();
        assert_eq!(choose_host(&known).unwrap(), "10.3.3.3");
    }

    #[test]
    fn loopback_is_advertised_only_for_a_registry_on_loopback() {
        let known = |routes| AddressSources {
            listening: Some("0.0.0.0".parse().unwrap()),
            routes,
            shared: true,
            ..AddressSources::default()
        };
        assert_eq!(
            choose_host(&known(vec![route("127.0.0.1", "127.0.0.1")])).unwrap(),
            "127.0.0.1"
        );
        let in_container = route("172.17.0.2", "172.17.0.1");
        assert_eq!(choose_host(&known(vec![in_container])).unwrap(), "172.17.0.2");
        let on_host = RegistryRoute {
            bridge: true,
            ..route("172.17.0.1", "172.17.0.2")
        };
        assert_eq!(choose_host(&known(vec![on_host])), None);
        assert_eq!(choose_host(&known(vec![])), None);
        let both = vec![route("127.0.0.1", "127.0.0.1"), route("10.2.2.2", "10.9.9.9")];
        assert_eq!(choose_host(&known(both)).unwrap(), "10.2.2.2");
    }

    #[test]
    fn a_provider_on_loopback_is_not_registered_in_a_remote_registry() {
        let known = |routes| AddressSources {
            listening: Some("127.0.0.1".parse().unwrap()),
            routes,
            ..AddressSources::default()
        };
        assert_eq!(choose_host(&known(vec![route("10.2.2.2", "10.9.9.9")])), None);
        assert_eq!(
            choose_host(&known(vec![route("127.0.0.1", "127.0.0.1")])).unwrap(),
            "127.0.0.1"
        );
        assert_eq!(
            choose_host(&known(vec![])).unwrap(),
            "127.0.0.1",
            "without a registry any address is fine"
        );
    }

    #[test]
    fn loopback_is_advertised_if_no_other_process_reads_the_registry() {
        let sources = |shared| AddressSources {
            listening: Some("0.0.0.0".parse().unwrap()),
            shared,
            ..AddressSources::default()
        };
        assert_eq!(choose_host(&sources(false)).unwrap(), "127.0.0.1");
        assert_eq!(
            choose_host(&sources(true)),
            None,
            "an unresolved registry can be on another host"
        );
    }

    #[tokio::test]
    async fn the_route_to_a_registry_on_loopback_is_loopback() {
        let url = ServiceUrl::parse("zookeeper://127.0.0.1:2181").unwrap();
        assert_eq!(route_to(&url).await, Some(route("127.0.0.1", "127.0.0.1")));
    }

    #[tokio::test]
    async fn the_name_of_an_in_memory_registry_is_not_resolved() {
        let url = ServiceUrl::parse("memory://localhost").unwrap();
        assert_eq!(route_to(&url).await, None);
    }

    #[test]
    fn an_ipv6_address_is_bracketed() {
        let known = AddressSources {
            listening: Some("fd00::1".parse().unwrap()),
            ..AddressSources::default()
        };
        assert_eq!(choose_host(&known).unwrap(), "[fd00::1]");
    }
}
