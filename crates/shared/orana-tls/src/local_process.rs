//! Recognizes the process at the other end of a connection on this host. Every user can connect to a port
//! on loopback, so the address alone proves nothing.

#[cfg(any(test, not(target_os = "linux")))]
mod lsof;
#[cfg(target_os = "linux")]
mod proc_tables;

use std::io;
use std::net::SocketAddr;

#[cfg(not(target_os = "linux"))]
use self::lsof::owner;
#[cfg(target_os = "linux")]
use self::proc_tables::owner;

/// Whether the socket at `client`, which is connected to `server`, belongs to a process of this host with
/// the user of this process, or to root.
///
/// # Errors
/// The system does not tell the owners of connections.
pub fn is_trusted_process(client: SocketAddr, server: SocketAddr) -> io::Result<bool> {
    let own_user = rustix::process::geteuid().as_raw();
    Ok(owner(client, server)?.is_some_and(|user| user == 0 || user == own_user))
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, TcpListener, TcpStream};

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
}
