//! A cluster of server processes that a scenario kills, freezes, wipes and restarts.

use std::{
    fs,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use anyhow::{Context, Result, ensure};

use crate::servers::test_server::{ServerProduct, ServerSetup, TestServer};
use crate::{TestScenario, scenario::eventually};

/// Maximum time for an election on a busy host.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(20);

/// The members of a cluster, by number. Dropping it kills them.
#[derive(Debug)]
pub struct TestCluster {
    members: Vec<(TestServer, Arc<MemberPort>)>,
    peers: Vec<u16>,
    tick: Duration,
}

/// The client port of a member. Clients learn here whether the scenario has disturbed the member: their
/// connections may end for no other reason.
#[derive(Debug)]
pub struct MemberPort {
    /// The port on 127.0.0.1.
    pub number: u16,
    product: ServerProduct,
    /// Changes with each disturbance. Odd while the member is stopped.
    era: AtomicUsize,
    /// Whether the cluster has no quorum. Then its members disconnect their clients.
    is_isolated: AtomicBool,
}

impl MemberPort {
    /// The port of a member that runs.
    pub fn new(product: ServerProduct, number: u16) -> MemberPort {
        MemberPort {
            number,
            product,
            era: AtomicUsize::new(0),
            is_isolated: AtomicBool::new(false),
        }
    }

    /// A number that stays the same as long as connections to the member must stay open. `None` while the
    /// member is stopped.
    pub fn era(&self) -> Option<usize> {
        let era = self.era.load(Ordering::SeqCst);
        era.is_multiple_of(2).then_some(era)
    }

    /// Whether the member may have closed a connection of `era` by now. ZooKeeper closes all connections when
    /// it has lost its leader.
    pub fn may_disconnect(&self, era: usize) -> bool {
        let is_isolated = self.is_isolated.load(Ordering::SeqCst);
        self.product == ServerProduct::Zookeeper || is_isolated || self.era() != Some(era)
    }

    /// The member may disconnect its clients once, because it has lost its contact to the majority.
    pub fn allow_disconnects(&self) {
        self.era.fetch_add(2, Ordering::SeqCst);
    }
}

impl TestCluster {
    /// Starts `count` members of `product`, which form a cluster.
    pub fn start(scenario: &TestScenario, product: ServerProduct, count: usize, tick: Duration) -> Result<TestCluster> {
        TestCluster::start_with(scenario, product, count, tick, |_, setup| setup)
    }

    /// Like [`TestCluster::start`]. `adjust` changes the setup of the member with a number.
    pub fn start_with(
        scenario: &TestScenario,
        product: ServerProduct,
        count: usize,
        tick: Duration,
        adjust: impl Fn(usize, ServerSetup) -> ServerSetup,
    ) -> Result<TestCluster> {
        let peers: Vec<u16> = (0..count).map(|_| scenario.reserve_port()).collect::<Result<_>>()?;
        let setups = match product {
            ServerProduct::Orana => orana_setups(&peers, tick),
            ServerProduct::Zookeeper => zookeeper_setups(scenario, &peers, tick)?,
        };
        let servers = thread::scope(|scope| {
            let starting = setups
                .into_iter()
                .enumerate()
                .map(|(number, setup)| adjust(number, setup))
                .map(|setup| scope.spawn(|| scenario.start_server(setup)));
            let starting: Vec<_> = starting.collect();
            starting.into_iter().map(join_thread).collect::<Result<Vec<_>>>()
        })?;
        let members = servers.into_iter().map(with_port).collect();
        Ok(TestCluster { members, peers, tick })
    }

    /// A single server, for tests that also run with a cluster.
    pub fn of_one(server: TestServer) -> TestCluster {
        TestCluster {
            members: vec![with_port(server)],
            peers: Vec::new(),
            tick: Duration::ZERO,
        }
    }

    /// Restarts the server of [`TestCluster::of_one`] with a port for other members, so that they can join.
    pub fn restart_with_peer_port(&mut self, scenario: &TestScenario, tick: Duration) -> Result<()> {
        let peer = scenario.reserve_port()?;
        (self.peers, self.tick) = (vec![peer], tick);
        self.terminate(0)?;
        self.server(0).change_setting("peer", &format!("127.0.0.1:{peer}"));
        self.restart(&[0])
    }

    /// Starts a further member, which joins the cluster of member `of`. Returns its number.
    pub fn join(&mut self, scenario: &TestScenario, of: usize) -> Result<usize> {
        let peer = scenario.reserve_port()?;
        let of = self.peers.get(of).context("a member")?;
        let setup = orana_setup(peer, self.tick)
            .setting(ServerProduct::Orana, "join", &format!("127.0.0.1:{of}"))
            .setting(ServerProduct::Orana, "peer-address", &format!("127.0.0.1:{peer}"));
        self.members.push(with_port(scenario.start_server(setup)?));
        self.peers.push(peer);
        Ok(self.members.len() - 1)
    }

    /// The client ports of all members.
    pub fn ports(&self) -> Vec<Arc<MemberPort>> {
        self.members.iter().map(|(_, port)| port.clone()).collect()
    }

    /// The ports for the other members.
    pub fn peer_ports(&self) -> &[u16] {
        &self.peers
    }

    /// The addresses for clients.
    pub fn addresses(&self) -> Vec<String> {
        self.members.iter().map(|(server, _)| server.address()).collect()
    }

    /// The server of a member.
    pub fn server(&mut self, number: usize) -> &mut TestServer {
        &mut self.members[number].0
    }

    /// The running members.
    pub fn running(&self) -> Vec<usize> {
        let running = |number: &usize| self.members[*number].1.era().is_some();
        (0..self.members.len()).filter(running).collect()
    }

    /// The running members that do not lead, and the leader. Waits for an election.
    pub fn roles(&self) -> Result<(Vec<usize>, usize)> {
        let running = self.running();
        eventually(ELECTION_TIMEOUT, || {
            let mut leaders = Vec::new();
            for number in &running {
                let term = self.members[*number].0.leading_term()?;
                leaders.extend(term.map(|term| (term, *number)));
            }
            // A deposed leader may not know yet that there is another one.
            let (_, leader) = leaders.into_iter().max().context("there is no leader")?;
            let followers = running.iter().copied().filter(|number| *number != leader);
            Ok((followers.collect(), leader))
        })
    }

    /// `kill -9` for several members at the same time.
    pub fn kill(&mut self, numbers: &[usize]) -> Result<()> {
        for number in numbers {
            let (server, port) = &mut self.members[*number];
            port.era.fetch_add(1, Ordering::SeqCst);
            server.process()?.signal(crate::host::process::Signal::KILL)?;
        }
        self.update_isolation();
        // Waits for their end.
        numbers.iter().try_for_each(|number| self.members[*number].0.kill())
    }

    /// Kills a member, deletes its data and starts it again.
    pub fn wipe(&mut self, number: usize) -> Result<()> {
        self.kill(&[number])?;
        fs::remove_dir_all(self.server(number).data())?;
        self.restart(&[number])
    }

    /// Freezes a member until [`TestCluster::resume`]. Its connections stay open.
    pub fn pause(&mut self, number: usize) -> Result<()> {
        let (server, port) = &mut self.members[number];
        port.allow_disconnects();
        server.process()?.pause()
    }

    /// Lets a frozen member continue.
    pub fn resume(&mut self, number: usize) -> Result<()> {
        self.server(number).process()?.resume()
    }

    /// Stops a member with SIGTERM.
    pub fn terminate(&mut self, number: usize) -> Result<()> {
        self.members[number].1.era.fetch_add(1, Ordering::SeqCst);
        self.update_isolation();
        let server = self.server(number);
        let status = server.terminate()?;
        ensure!(
            status.success() || server.product() == ServerProduct::Zookeeper,
            "member {number} ended with {status}"
        );
        Ok(())
    }

    /// Starts stopped members at the same time, and returns when they are ready.
    pub fn restart(&mut self, numbers: &[usize]) -> Result<()> {
        thread::scope(|scope| {
            let stopped = self.members.iter_mut().enumerate();
            let stopped = stopped.filter(|(number, _)| numbers.contains(number));
            let start = |(_, (server, port)): (usize, &mut (TestServer, Arc<MemberPort>))| {
                server.restart()?;
                port.era.fetch_add(1, Ordering::SeqCst);
                Ok(())
            };
            let starting: Vec<_> = stopped.map(|member| scope.spawn(move || start(member))).collect();
            starting.into_iter().try_for_each(join_thread)
        })?;
        self.update_isolation();
        Ok(())
    }

    /// Tells clients whether the members may disconnect them, because there is no quorum.
    fn update_isolation(&self) {
        let is_isolated = self.running().len() * 2 <= self.members.len();
        for (_, port) in &self.members {
            if !is_isolated && port.is_isolated.load(Ordering::SeqCst) {
                // The end of a connection that was opened in the meantime may not have been noticed yet.
                port.allow_disconnects();
            }
            port.is_isolated.store(is_isolated, Ordering::SeqCst);
        }
    }
}

fn orana_setups(peers: &[u16], tick: Duration) -> Vec<ServerSetup> {
    let addresses: Vec<_> = peers.iter().map(|peer| format!("\"127.0.0.1:{peer}\"")).collect();
    let all = format!("[{}]", addresses.join(", "));
    let setup = |peer: &u16| orana_setup(*peer, tick).setting(ServerProduct::Orana, "peers", &all);
    peers.iter().map(setup).collect()
}

fn zookeeper_setups(scenario: &TestScenario, peers: &[u16], tick: Duration) -> Result<Vec<ServerSetup>> {
    // Ticks until a slow follower is given up: ten seconds for a start, five later.
    let ticks = |seconds: u128| (seconds * 1000 / tick.as_millis()).to_string();
    let mut common = ServerSetup::new(ServerProduct::Zookeeper)
        .tick(tick)
        .setting(ServerProduct::Zookeeper, "initLimit", &ticks(10))
        .setting(ServerProduct::Zookeeper, "syncLimit", &ticks(5));
    for (id, peer) in (1..).zip(peers) {
        let election = scenario.reserve_port()?;
        let address = format!("127.0.0.1:{peer}:{election}");
        common = common.setting(ServerProduct::Zookeeper, &format!("server.{id}"), &address);
    }
    Ok((1..=peers.len()).map(|id| common.clone().ensemble_id(id)).collect())
}

fn orana_setup(peer: u16, tick: Duration) -> ServerSetup {
    ServerSetup::new(ServerProduct::Orana).tick(tick).setting(
        ServerProduct::Orana,
        "peer",
        &format!("127.0.0.1:{peer}"),
    )
}

fn with_port(server: TestServer) -> (TestServer, Arc<MemberPort>) {
    let port = MemberPort::new(server.product(), server.port());
    (server, Arc::new(port))
}

fn join_thread<T>(thread: thread::ScopedJoinHandle<'_, Result<T>>) -> Result<T> {
    thread.join().map_err(|_| anyhow::anyhow!("a thread panicked"))?
}
