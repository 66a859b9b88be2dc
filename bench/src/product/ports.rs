//! Free ports on 127.0.0.1. They are below the range of outgoing connections, so that a server can restart on its
//! port.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::sync::atomic::{AtomicU16, Ordering};

use anyhow::{Result, bail};

/// The clients of Nacos derive the gRPC port from the HTTP port.
const GRPC_PORT_OFFSET: u16 = 1_000;

const FIRST_PORT: u16 = 15_000;

static NEXT_PORT: AtomicU16 = AtomicU16::new(FIRST_PORT);

/// An address that this run has not used yet. Its [`grpc_address`] is free as well.
pub(crate) fn free_address() -> Result<SocketAddr> {
    loop {
        let port = NEXT_PORT.fetch_add(1, Ordering::Relaxed);
        if port >= FIRST_PORT + GRPC_PORT_OFFSET {
            bail!("no free port from {FIRST_PORT} to {port}");
        }
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if TcpListener::bind(address).is_ok() && TcpListener::bind(grpc_address(address)).is_ok() {
            return Ok(address);
        }
    }
}

/// The address for gRPC that belongs to the HTTP address of a Nacos server.
pub(crate) fn grpc_address(http: SocketAddr) -> SocketAddr {
    SocketAddr::new(http.ip(), http.port() + GRPC_PORT_OFFSET)
}
