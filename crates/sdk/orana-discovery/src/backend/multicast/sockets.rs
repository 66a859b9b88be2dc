//! The two UDP sockets of a member: one receives from the group, the other sends. They do not interpret
//! datagrams.
//!
//! Several processes of one host share the receiving port. Each of them sends from a port of its own, so
//! that it recognizes its own datagrams when the group returns them.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};

use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;

use super::interface::{self, NetworkInterface};
use super::settings::MulticastSettings;

/// Requested size of the receive buffer. The system may grant less.
const RECEIVE_BUFFER: usize = 4 << 20;

/// The open sockets.
#[derive(Debug)]
pub(super) struct GroupSockets {
    /// Receives datagrams to the group and to this host.
    pub(super) receiver: UdpSocket,
    sender: UdpSocket,
    /// The group, with the scope id of the interface for IPv6.
    group: SocketAddr,
    /// The port from which this member sends.
    port: u16,
    /// The address of the network interface.
    pub(super) host: IpAddr,
    /// All addresses of this host.
    local_addresses: Vec<IpAddr>,
}

/// Whether the network interface is still the right one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum InterfaceStatus {
    /// It is up and would be chosen again.
    Current,
    /// Another interface would be chosen now, for example because it has the route to the group and was
    /// down before.
    Changed,
    /// It is down or has lost its address, and there is no other one.
    Unavailable(String),
}

impl GroupSockets {
    /// Opens the sockets and joins the group; `before` is the address of the previously used interface.
    ///
    /// # Errors
    /// The system call that failed, or the missing interface.
    pub(super) fn open(settings: &MulticastSettings, before: Option<IpAddr>) -> Result<GroupSockets, String> {
        let (interface, all) = choose_interface(settings, before)?;
        let group = settings.group;
        let opened = match (group.ip(), interface.ip) {
            (IpAddr::V4(ip), IpAddr::V4(host)) => open_v4(ip, group.port(), host, settings.ttl),
            (IpAddr::V6(ip), _) => open_v6(ip, group.port(), interface.index, settings.ttl),
            (IpAddr::V4(_), IpAddr::V6(_)) => Err(io::Error::other(
                "the network interface has no address of the group's family",
            )),
        };
        let message = |error| {
            format!(
                "cannot join the group through interface `{}` ({}): {error}",
                interface.name, interface.ip
            )
        };
        let (receiver, sender, group) = opened.map_err(message)?;
        let receiver = UdpSocket::from_std(receiver.into()).map_err(message)?;
        let sender = UdpSocket::from_std(sender.into()).map_err(message)?;
        Ok(GroupSockets {
            port: sender.local_addr().map_err(message)?.port(),
            receiver,
            sender,
            group,
            host: interface.ip,
            local_addresses: all.iter().map(|one| one.ip).collect(),
        })
    }

    /// Checks the network interface.
    pub(super) fn interface_status(&self, settings: &MulticastSettings) -> InterfaceStatus {
        match choose_interface(settings, Some(self.host)) {
            Ok((interface, _)) if interface.ip == self.host => InterfaceStatus::Current,
            Ok(_) => InterfaceStatus::Changed,
            Err(reason) => InterfaceStatus::Unavailable(reason),
        }
    }

    /// Whether an address belongs to this host.
    pub(super) fn is_local(&self, ip: IpAddr) -> bool {
        self.local_addresses.contains(&ip)
    }

    /// Whether a datagram was sent by this member itself.
    pub(super) fn is_echo(&self, from: SocketAddr) -> bool {
        from.port() == self.port && self.is_local(from.ip())
    }

    /// Sends a datagram to the group.
    ///
    /// # Errors
    /// The error of the system; `WouldBlock` if the send buffer is full.
    pub(super) fn send_to_group(&self, datagram: &[u8]) -> io::Result<()> {
        self.sender.try_send_to(datagram, self.group).map(drop)
    }

    /// Sends a datagram to the group's port on one host.
    ///
    /// # Errors
    /// The error of the system.
    pub(super) fn send_to_host(&self, host: IpAddr, datagram: &[u8]) -> io::Result<()> {
        let to = match (host, self.group) {
            // A link-local address needs the scope id of the interface.
            (IpAddr::V6(ip), SocketAddr::V6(group)) => {
                SocketAddr::V6(SocketAddrV6::new(ip, group.port(), 0, group.scope_id()))
            }
            _ => SocketAddr::new(host, self.group.port()),
        };
        self.sender.try_send_to(datagram, to).map(drop)
    }
}

/// Chooses the network interface for the group. Returns it with all addresses of this host.
fn choose_interface(
    settings: &MulticastSettings,
    before: Option<IpAddr>,
) -> Result<(NetworkInterface, Vec<NetworkInterface>), String> {
    let all =
        interface::list_interfaces().map_err(|error| format!("cannot list the interfaces of this host: {error}"))?;
    let (group, wanted) = (settings.group, settings.interface.as_deref());
    let interface = interface::choose(wanted, group, interface::routed_address(group), before, &all)?.clone();
    Ok((interface, all))
}

fn open_v4(group: Ipv4Addr, port: u16, host: Ipv4Addr, ttl: u8) -> io::Result<(Socket, Socket, SocketAddr)> {
    let receiver = receiving_socket(Domain::IPV4)?;
    // Without this, the socket also receives other groups that any process of this host has joined on
    // the same port.
    #[cfg(target_os = "linux")]
    receiver.set_multicast_all_v4(false)?;
    receiver.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)).into())?;
    receiver.join_multicast_v4(&group, &host)?;
    let sender = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
    sender.set_nonblocking(true)?;
    sender.set_multicast_if_v4(&host)?;
    sender.set_multicast_ttl_v4(ttl.into())?;
    for socket in [&receiver, &sender] {
        socket.set_multicast_loop_v4(true)?;
    }
    sender.bind(&SocketAddr::from((host, 0)).into())?;
    Ok((receiver, sender, SocketAddr::from((group, port))))
}

fn open_v6(group: Ipv6Addr, port: u16, interface: u32, ttl: u8) -> io::Result<(Socket, Socket, SocketAddr)> {
    let receiver = receiving_socket(Domain::IPV6)?;
    receiver.set_only_v6(true)?;
    #[cfg(target_os = "linux")]
    receiver.set_multicast_all_v6(false)?;
    receiver.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)).into())?;
    receiver.join_multicast_v6(&group, interface)?;
    let sender = Socket::new(Domain::IPV6, Type::DGRAM, Some(Protocol::UDP))?;
    sender.set_nonblocking(true)?;
    sender.set_only_v6(true)?;
    sender.set_multicast_if_v6(interface)?;
    sender.set_multicast_hops_v6(ttl.into())?;
    for socket in [&receiver, &sender] {
        socket.set_multicast_loop_v6(true)?;
    }
    sender.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)).into())?;
    Ok((
        receiver,
        sender,
        SocketAddr::V6(SocketAddrV6::new(group, port, 0, interface)),
    ))
}

/// Creates a socket that shares its port with other processes of this host.
fn receiving_socket(domain: Domain) -> io::Result<Socket> {
    let socket = Socket::new(domain, Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_nonblocking(true)?;
    socket.set_reuse_address(true)?;
    // Other Unix systems need this to share the port. Linux needs only `SO_REUSEADDR`, which is all that
    // Java sets there.
    #[cfg(all(unix, not(target_os = "linux")))]
    socket.set_reuse_port(true)?;
    // A smaller buffer loses more datagrams under load, but it works.
    let _ = socket.set_recv_buffer_size(RECEIVE_BUFFER);
    Ok(socket)
}
