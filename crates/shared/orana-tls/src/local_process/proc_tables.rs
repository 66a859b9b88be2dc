//! Reads the owner of a connection from the tables of Linux in `/proc`.

use std::fs;
use std::io;
use std::net::{IpAddr, SocketAddr};

/// The TCP connections of this host with their owners. The second table is missing without IPv6.
const CONNECTION_TABLES: [&str; 2] = ["/proc/self/net/tcp", "/proc/self/net/tcp6"];

/// The state of a connection that both sides keep open. The system reports every closed socket as one of
/// root.
const ESTABLISHED: &str = "01";

/// The user id of the socket at `from` that is connected to `to`.
pub(super) fn owner(from: SocketAddr, to: SocketAddr) -> io::Result<Option<u32>> {
    for path in CONNECTION_TABLES {
        let table = match fs::read_to_string(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && path != CONNECTION_TABLES[0] => continue,
            table => table?,
        };
        if let Some(owner) = find_owner(&table, from, to) {
            return Ok(owner.parse().ok());
        }
    }
    Ok(None)
}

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

/// An address as in the tables: numbers of four bytes in the order of the CPU. The table for IPv6 has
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
    use std::net::Ipv4Addr;

    use super::*;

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
