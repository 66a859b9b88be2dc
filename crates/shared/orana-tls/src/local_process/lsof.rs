//! Asks `lsof` for the owner of a connection, on systems without `/proc`, such as macOS. Unless this process is
//! one of root, `lsof` sees only the processes of the same user, so a client of root is unknown.

use std::io;
use std::net::SocketAddr;
use std::process::{Command, Stdio};

/// The answer decides about permissions, so `PATH` must not choose the program.
const PROGRAM: &str = if cfg!(target_os = "macos") {
    "/usr/sbin/lsof"
} else {
    "/usr/bin/lsof"
};

/// The user id of the socket at `from` that is connected to `to`.
pub(super) fn owner(from: SocketAddr, to: SocketAddr) -> io::Result<Option<u32>> {
    let mut lsof = Command::new(PROGRAM);
    lsof.args(["-n", "-P", "-w", "-Fun", "-sTCP:ESTABLISHED"]);
    lsof.arg(format!("-iTCP:{}", from.port())).stdin(Stdio::null());
    // The exit status is 1 if no socket matches, too.
    let output = lsof
        .output()
        .map_err(|error| io::Error::new(error.kind(), format!("cannot run `{PROGRAM}`: {error}")))?;
    Ok(find_owner(&String::from_utf8_lossy(&output.stdout), from, to))
}

/// Each line is one field, named by its first letter: `p` starts a process, `u` is its user, and `n` is one of
/// its connections.
fn find_owner(fields: &str, from: SocketAddr, to: SocketAddr) -> Option<u32> {
    let mut user = None;
    for line in fields.lines() {
        match line.split_at_checked(1) {
            Some(("p", _)) => user = None,
            Some(("u", id)) => user = id.parse().ok(),
            Some(("n", connection)) => {
                if let Some((local, remote)) = connection.split_once("->")
                    && is_address(local, from)
                    && is_address(remote, to)
                {
                    return user;
                }
            }
            _ => {}
        }
    }
    None
}

fn is_address(text: &str, address: SocketAddr) -> bool {
    let canonical = |address: SocketAddr| (address.ip().to_canonical(), address.port());
    text.parse().is_ok_and(|parsed| canonical(parsed) == canonical(address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_owner_is_the_user_of_the_calling_side() {
        let fields = "p7\nu501\nf9\nn127.0.0.1:7710->127.0.0.1:50001\nf10\nn127.0.0.1:7710->127.0.0.1:50002\n\
                      p8\nu502\nf3\nn127.0.0.1:50001->127.0.0.1:7710\nf4\nn[::1]:50003->[::1]:7710\n\
                      p9\nf3\nn127.0.0.1:50004->127.0.0.1:7710\n";
        for (from, to, expected) in [
            ("127.0.0.1:50001", "127.0.0.1:7710", Some(502)),
            ("[::ffff:127.0.0.1]:50001", "[::ffff:127.0.0.1]:7710", Some(502)),
            ("[::1]:50003", "[::1]:7710", Some(502)),
            // Only the side of the server is visible.
            ("127.0.0.1:50002", "127.0.0.1:7710", None),
            ("127.0.0.1:50001", "127.0.0.1:2181", None),
            ("127.0.0.1:50004", "127.0.0.1:7710", None),
        ] {
            let owner = find_owner(
                fields,
                from.parse().expect("an address"),
                to.parse().expect("an address"),
            );
            assert_eq!(owner, expected, "{from} to {to}");
        }
    }

    mod interop {
        use std::net::{Ipv4Addr, TcpListener, TcpStream};

        use super::*;

        #[test]
        #[ignore = "needs lsof; run `cargo xtask interop`"]
        fn lsof_names_the_user_of_a_client_while_it_is_connected() -> io::Result<()> {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
            let server = listener.local_addr()?;
            let client = TcpStream::connect(server)?;
            let (_accepted, address) = listener.accept()?;
            assert_eq!(owner(address, server)?, Some(rustix::process::geteuid().as_raw()));
            drop(client);
            assert_eq!(owner(address, server)?, None);
            Ok(())
        }
    }
}
