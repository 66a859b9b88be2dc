//! Three members that reach each other through proxies only, so that a scenario can cut one of them off.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use anyhow::{Result, ensure};

use crate::faults::cluster_drill::TICK;
use crate::scenario::eventually;
use crate::sdk_drill::BlackholeProxy;
use crate::servers::protocol_cluster::ProtocolCluster;
use crate::{ServerProduct, ServerSetup, TestCluster, TestScenario};

const MEMBERS: usize = 3;
/// Each of a member's peers keeps a control connection and a log connection to it.
const INBOUND_CONNECTIONS: usize = 2 * (MEMBERS - 1);
/// Limit for all members to connect to each other on a busy host.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The proxies between the members. Each member has its own proxy to each member.
#[derive(Debug)]
pub struct PeerNetwork {
    proxies: Mutex<BTreeMap<PeerRoute, BlackholeProxy>>,
    /// The peer port of each member.
    ports: Vec<u16>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct PeerRoute {
    from: usize,
    to: usize,
}

impl PeerRoute {
    /// A member also tries the address that the other one reports: the proxy from that one to itself.
    fn reaches(self, member: usize) -> bool {
        self.from == member || self.to == member || self.from == self.to
    }
}

impl PeerNetwork {
    /// Starts the proxies and the members.
    pub fn start(scenario: &TestScenario) -> Result<(TestCluster, PeerNetwork)> {
        let network = PeerNetwork::new(scenario)?;
        let connect = |member, setup| network.connect(member, setup);
        let cluster = TestCluster::start_with(scenario, ServerProduct::Orana, MEMBERS, TICK, connect)?;
        Ok((cluster, network))
    }

    /// Like [`PeerNetwork::start`], with the protocol adapters for all clients.
    pub fn start_with_protocols(scenario: &TestScenario) -> Result<(ProtocolCluster, PeerNetwork)> {
        PeerNetwork::start_with_setup(scenario, |setup| setup)
    }

    /// Like [`PeerNetwork::start_with_protocols`]. `configure` changes the setup of each member.
    pub fn start_with_setup(
        scenario: &TestScenario,
        configure: impl Fn(ServerSetup) -> ServerSetup,
    ) -> Result<(ProtocolCluster, PeerNetwork)> {
        let network = PeerNetwork::new(scenario)?;
        let connect = |member, setup| network.connect(member, configure(setup));
        let cluster = ProtocolCluster::start_with(scenario, MEMBERS, connect)?;
        Ok((cluster, network))
    }

    fn new(scenario: &TestScenario) -> Result<PeerNetwork> {
        let ports: Vec<u16> = (0..MEMBERS).map(|_| scenario.reserve_port()).collect::<Result<_>>()?;
        let mut proxies = BTreeMap::new();
        for from in 0..MEMBERS {
            for (to, port) in ports.iter().enumerate() {
                proxies.insert(PeerRoute { from, to }, BlackholeProxy::new(*port)?);
            }
        }
        let proxies = Mutex::new(proxies);
        Ok(PeerNetwork { proxies, ports })
    }

    /// Makes a member reach the others through its proxies.
    fn connect(&self, from: usize, setup: ServerSetup) -> ServerSetup {
        let proxies = self.proxies();
        let address = |to| format!("127.0.0.1:{}", proxies[&PeerRoute { from, to }].port());
        let peers: Vec<_> = (0..MEMBERS).map(address).collect();
        setup
            .setting(ServerProduct::Orana, "peer", &format!("127.0.0.1:{}", self.ports[from]))
            .setting(ServerProduct::Orana, "peers", &format!("{peers:?}"))
    }

    /// Drops all packets between a member and the others, until [`PeerNetwork::repair`].
    pub fn drop_packets_of(&self, member: usize) -> Result<()> {
        let proxies = self.proxies();
        let cut = proxies.iter().filter(|(route, _)| route.reaches(member));
        thread::scope(|scope| {
            let cutting: Vec<_> = cut.map(|(_, proxy)| scope.spawn(|| proxy.drop_packets())).collect();
            cutting.into_iter().try_for_each(|cut| cut.join().expect("no panic"))
        })
    }

    /// Rejects all packets between a member and the others for good, as a firewall does: open connections fall silent,
    /// and new ones are rejected.
    pub fn reject_packets_of(&self, member: usize) -> Result<()> {
        // A member can tell a firewall from a stopped peer only by connections that were open before.
        eventually(CONNECT_TIMEOUT, || self.ensure_fully_connected())?;
        let proxies = self.proxies();
        let cut = proxies.iter().filter(|(route, _)| route.reaches(member));
        cut.for_each(|(_, proxy)| proxy.reject_packets());
        Ok(())
    }

    /// Closes the connections between a member and the others, and refuses new ones for good. Each side takes the
    /// processes of the other one for dead.
    pub fn close_connections_of(&self, member: usize) {
        self.proxies().retain(|route, _| !route.reaches(member));
    }

    /// Rejects only the connections of the others to a member. Its own connections to them keep working.
    pub fn reject_connections_to(&self, member: usize) {
        self.proxies().retain(|route, _| route.to != member);
    }

    /// Forwards the packets that were dropped.
    pub fn repair(&self) {
        self.proxies().values().for_each(BlackholeProxy::forward_packets);
    }

    fn ensure_fully_connected(&self) -> Result<()> {
        let proxies = self.proxies();
        for member in 0..MEMBERS {
            let inbound = proxies.iter().filter(|(route, _)| route.to == member);
            let count: usize = inbound.map(|(_, proxy)| proxy.established_connections()).sum();
            ensure!(
                count >= INBOUND_CONNECTIONS,
                "member {member} has only {count} peer connections"
            );
        }
        Ok(())
    }

    fn proxies(&self) -> MutexGuard<'_, BTreeMap<PeerRoute, BlackholeProxy>> {
        self.proxies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
