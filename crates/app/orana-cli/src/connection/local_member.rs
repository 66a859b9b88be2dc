//! Lets commands on the host of a member find its certificates, so that they need no options for TLS.
//!
//! For each port with TLS, `orana server` listens on an abstract Unix socket that is named after the address of the
//! port. Such a socket needs no directory that server and user share, and ends with the process. It tells only the
//! paths of the certificates and of the data; the permissions of these files decide who can use them.

use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};
use std::os::unix::net::{SocketAddr as UnixAddress, UnixListener, UnixStream};
use std::path::PathBuf;
use std::time::Duration;

use orana_server::config::{ServerConfig, TlsMode};
use orana_tls::{ClientAuthentication, TlsClientFiles, TlsIdentity};
use serde::{Deserialize, Serialize};

const READ_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_RESPONSE_BYTES: u64 = 16 << 10;

/// A port with TLS of a member on this host.
#[derive(Serialize, Deserialize)]
pub(crate) struct LocalPort {
    certificates: PathBuf,
    needs_client_certificate: bool,
    /// Whether the port rejects plain text.
    needs_tls: bool,
    /// Whether the port rejects passwords in plain text, and its certificate is valid for the default address.
    needs_tls_for_logins: bool,
    /// The data directory.
    pub(crate) data: PathBuf,
}

impl LocalPort {
    /// The port at `HOST:PORT`, if it has TLS and belongs to a member on this host.
    pub(crate) fn find(address: &str) -> Option<LocalPort> {
        let addresses = address.to_socket_addrs().ok()?;
        // Only an address of this host can be bound.
        let mut own = addresses.filter(|address| UdpSocket::bind((address.ip(), 0)).is_ok());
        own.find_map(|address| {
            let bound: [IpAddr; 3] = [address.ip(), Ipv4Addr::UNSPECIFIED.into(), Ipv6Addr::UNSPECIFIED.into()];
            bound.into_iter().find_map(|ip| ask((ip, address.port()).into()).ok())
        })
    }

    /// Whether a command without options for TLS uses it. A user who cannot read the CA can still check the
    /// health of a port that allows plain text.
    pub(crate) fn wants_tls(&self) -> bool {
        self.needs_tls || (self.needs_tls_for_logins && File::open(self.certificates.join("ca.pem")).is_ok())
    }

    /// The files with which a client connects.
    pub(crate) fn files(&self) -> TlsClientFiles {
        let of_member = |name| self.needs_client_certificate.then(|| self.certificates.join(name));
        TlsClientFiles {
            ca: Some(self.certificates.join("ca.pem")),
            certificate: of_member("certificate.pem"),
            key: of_member("key.pem"),
        }
    }
}

/// Answers for the port at `address` until the process ends. Does nothing for a port without TLS.
pub(crate) fn announce(protocol: &str, address: SocketAddr, mode: TlsMode, config: &ServerConfig) -> io::Result<()> {
    let Some(certificates) = &config.certificates else {
        return Ok(());
    };
    if mode == TlsMode::Off {
        return Ok(());
    }
    let needs_client_certificate = config.client_certificates == ClientAuthentication::Required;
    let is_valid_here = || TlsIdentity::load(certificates).is_ok_and(|identity| identity.is_valid_for("127.0.0.1"));
    let response = serde_json::to_vec(&LocalPort {
        certificates: std::path::absolute(certificates)?,
        needs_client_certificate,
        needs_tls: mode == TlsMode::Required || needs_client_certificate,
        needs_tls_for_logins: config.needs_tls_for_logins(protocol) && is_valid_here(),
        data: std::path::absolute(&config.data)?,
    })?;
    let listener = UnixListener::bind_addr(&socket_of(address)?)?;
    std::thread::Builder::new()
        .name("local-port".to_owned())
        .spawn(move || {
            loop {
                match listener.accept() {
                    // The answer fits into the buffer of the socket, so no client can block this thread.
                    Ok((mut client, _)) => drop(client.write_all(&response)),
                    // The process is out of file descriptors.
                    Err(_) => std::thread::sleep(READ_TIMEOUT),
                }
            }
        })?;
    Ok(())
}

fn ask(address: SocketAddr) -> io::Result<LocalPort> {
    let member = UnixStream::connect_addr(&socket_of(address)?)?;
    member.set_read_timeout(Some(READ_TIMEOUT))?;
    let mut response = Vec::new();
    member.take(MAX_RESPONSE_BYTES).read_to_end(&mut response)?;
    Ok(serde_json::from_slice(&response)?)
}

#[cfg(target_os = "linux")]
fn socket_of(address: SocketAddr) -> io::Result<UnixAddress> {
    use std::os::linux::net::SocketAddrExt;
    UnixAddress::from_abstract_name(format!("orana/{address}"))
}

#[cfg(not(target_os = "linux"))]
fn socket_of(_: SocketAddr) -> io::Result<UnixAddress> {
    Err(io::ErrorKind::Unsupported.into())
}
