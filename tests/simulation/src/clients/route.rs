//! How a client reaches its site: through a list of members or one load balancer, and with which account.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::net::TcpStream;

use super::{Failure, Reply};
use crate::cluster::{Port, balancer};
use crate::model::history::Contact;
use crate::model::names::Team;
use crate::os::clock::now;
use crate::os::host::current_ip;
use crate::os::random::random;

pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(crate) struct Route {
    /// The client uses the first one until it fails.
    pub(crate) servers: Vec<Ipv4Addr>,
    /// `None` for an anonymous client.
    pub(crate) user: Option<&'static str>,
    /// The team whose namespace the client uses.
    pub(crate) team: Team,
}

impl Route {
    pub(super) fn address(&self, port: Port) -> SocketAddr {
        port.at(self.servers[0])
    }

    pub(super) fn fail_over(&mut self) {
        self.servers.rotate_left(1);
    }

    pub(crate) fn pick_random_server(&mut self) {
        let steps = random(0..self.servers.len() as u64);
        self.servers.rotate_left(steps as usize);
    }

    pub(super) async fn connect(&self, port: Port) -> Reply<TcpStream> {
        let address = self.address(port);
        match tokio::time::timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            Ok(connected) => connected.map_err(|error| Failure::NotConnected(format!("{address}: {}", error.kind()))),
            Err(_) => Err(Failure::NotConnected(format!("{address}: timeout"))),
        }
    }

    pub(super) fn is_balanced(&self, port: Port) -> bool {
        balancer::backend_of(current_ip(), self.address(port)).is_some()
    }

    /// The member that has just responded.
    pub(super) fn contact(&self, port: Port) -> Contact {
        Contact {
            member: balancer::backend_of(current_ip(), self.address(port)).unwrap_or(self.servers[0]),
            at: now(),
        }
    }
}
