//! Recognises the process at the other end of a connection on this machine. Every user can connect to a port
//! on loopback, so the address alone proves nothing.

use std::fs;
use std::io;
use std::net::{IpAddr, SocketAddr};

/// The TCP connections of this machine with their owners. The second table is missing without IPv6.
const CONNECTION_TABLES: [&str; 2] = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];

/// The state of a connection that both sides keep open. The system reports every closed socket as one of
/// root.
const ESTABLISHED: &str = "01";

/// Whether the socket at `client`, which is connected to `server`, belongs to a process of this machine with
/// the user of this process, or to root.
///
/// # Errors
/// The system does not tell the owners of connections.
pub fn is_trusted_process(client: SocketAddr, server: SocketAddr) -> io::Result<bool> {
    let user = rustix::process::geteuid().as_raw().to_string();
    for path in CONNECTION_TABLES {
        let table = match fs::read_to_string(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && path != CONNECTION_TABLES[0] => continue,
            table => table?,
        };
        if let Some(owner) = find_owner(&table, client, server) {
            return Ok(owner == "0" || owner == user);
        }
    }
    Ok(false)
}

/// The user id of the socket at `from` that is connected to `to`.
fn find_owner(table: &str, from: SocketAddr, to: SocketAddr) -> Option<&str> {
    let (from, to) = (kernel_notations(from), kernel_notations(to));
    // Number, local address, remote address, state, queues, timer, retransmits, user, …
    table.lines().find_map(|line| {
        let mut row = line.split_ascii_whitespace().skip(1);
        let is_searched = from.iter().any(|from| row.clone().next() == Some(from))
            && to.iter().any(|to| row.clone().nth(1) == Some(to))
            && row.clone().nth(2) == Some(ESTABLISHED);
        is_searched.then(|| row.nth(6)).flatten()
    })
}

/// An address as in the tables: numbers of four bytes in the order of the processor. The table for IPv6 has
/// the longer notation of IPv4 addresses.
fn kernel_notations(address: SocketAddr) -> Vec<String> {
    let octets = match address.ip().to_canonical() {
        IpAddr::V4(ip) => vec![ip.octets().to_vec(), ip.to_ipv6_mapped().octets().to_vec()],
        IpAddr::V6(ip) => vec![ip.octets().to_vec()],
    };
    let notation = |octets: Vec<u8>| {
        let numbers = octets.as_chunks().0.iter().map(|number| u32::from_ne_bytes(*number));
        let ip: String = numbers.map(|number| format!("{number:08X}")).collect();
        format!("{ip}:{:04X}", address.port())
    };
    octets.into_iter().map(notation).collect()
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr, TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_process_of_the_same_user_is_trusted_while_it_is_connected() {
        for (listening, called) in [
            (IpAddr::from(Ipv4Addr::LOCALHOST), IpAddr::from(Ipv4Addr::LOCALHOST)),
            (Ipv6Addr::UNSPECIFIED.into(), Ipv4Addr::LOCALHOST.into()),
            (
                Ipv6Addr::UNSPECIFIED.into(),
                Ipv4Addr::LOCALHOST.to_ipv6_mapped().into(),
            ),
        ] {
            let listener = TcpListener::bind((listening, 0)).expect("a port");
            let port = listener.local_addr().expect("an address").port();
            let client = TcpStream::connect((called, port)).expect("a connection");
            let (accepted, address) = listener.accept().expect("a connection");
            let own = accepted.local_addr().expect("an address");
            assert!(is_trusted_process(address, own).expect("a table"), "{called}");
            drop(client);
            assert!(!is_trusted_process(address, own).expect("a table"), "{called}");
        }
    }

    #[test]
    #[cfg(target_endian = "little")]
    fn a_closed_socket_has_no_owner() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n   \
                     0: 0100007F:C001 0100007F:0885 01 00000000:00000000 00:00000000 00000000  1001        0 17 1\n   \
                     1: 0100007F:C002 0100007F:0885 05 00000000:00000000 03:00000000 00000000     0        0 0 3\n";
        let owner = |port| {
            let address = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
            find_owner(table, address(port), address(0x885))
        };
        assert_eq!(
            (owner(0xc001), owner(0xc002), owner(0xc003)),
            (Some("1001"), None, None)
        );
    }
}
