//! Three members that reach each other through proxies only, so that a scenario can cut one of them off.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

use anyhow::Result;

use crate::cluster_drill::TICK;
use crate::sdk_drill::BlackholeProxy;
use crate::{ServerProduct, TestCluster, TestScenario};

const MEMBERS: usize = 3;

/// The proxies between the members. Each member has its own proxy to each member.
#[derive(Debug)]
pub struct PeerNetwork(Mutex<BTreeMap<PeerRoute, BlackholeProxy>>);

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
        let ports: Vec<u16> = (0..MEMBERS).map(|_| scenario.reserve_port()).collect::<Result<_>>()?;
        let mut proxies = BTreeMap::new();
        for from in 0..MEMBERS {
            for (to, port) in ports.iter().enumerate() {
                proxies.insert(PeerRoute { from, to }, BlackholeProxy::new(*port)?);
            }
        }
        let orana = ServerProduct::Orana;
        let cluster = TestCluster::start_with(scenario, orana, MEMBERS, TICK, |from, setup| {
            let address = |to| format!("127.0.0.1:{}", proxies[&PeerRoute { from, to }].port());
            let peers: Vec<_> = (0..MEMBERS).map(address).collect();
            setup
                .setting(orana, "peer", &format!("127.0.0.1:{}", ports[from]))
                .setting(orana, "peers", &format!("{peers:?}"))
        })?;
        Ok((cluster, PeerNetwork(Mutex::new(proxies))))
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

    /// Resets the connections between a member and the others, and refuses new ones for good. A firewall that
    /// rejects packets does the same.
    pub fn reject_packets_of(&self, member: usize) {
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

    fn proxies(&self) -> MutexGuard<'_, BTreeMap<PeerRoute, BlackholeProxy>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
