//! Patroni, which keeps one PostgreSQL of a cluster writable for as long as it holds an ephemeral node.

use anyhow::{Context, Result, ensure};
use orana_tests::faults::peer_network::PeerNetwork;
use orana_tests::scenario::eventually;
use orana_tests::{InteropProcess, PythonProgram, TestScenario, TreeClient, run_scenario, tier};

use super::MAX_WAIT;
use super::background_instances::{BackgroundInstances, SharedServer};

const HOST: PythonProgram = PythonProgram {
    project: "patroni",
    script: "machine.py",
};
const LEADER_NODE: &str = "/service/orders/leader";

/// Patroni with its PostgreSQL.
struct Database {
    peer: InteropProcess,
}

#[tier(interop, upstream)]
fn the_replica_takes_over_from_a_killed_primary() {
    run_scenario("patroni-fail-over", 0, |scenario| {
        let mut server = SharedServer::start(scenario)?;
        let tree = TreeClient::new(server.address())?;
        let (mut primary, mut replica) = start_databases(scenario, &server.address(), &server.address())?;

        let session = tree.owner(LEADER_NODE)?.context("no leader")?;
        server.kill_and_restart()?;
        primary.wait_until_writable()?;
        ensure!(
            tree.owner(LEADER_NODE)? == Some(session),
            "the primary has lost its session"
        );
        ensure!(!replica.accepts_write()?, "two primaries");

        primary.peer.process().kill()?;
        replica.wait_until_writable()?;
        replica.wait_for_first_order()?;
        ensure!(tree.data(LEADER_NODE)?.as_deref() == Some(b"replica".as_slice()));
        server.ensure_background_instances_undisturbed()
    });
}

#[tier(interop)]
fn a_primary_at_a_follower_that_is_isolated_steps_down_first() {
    isolate_the_primary("patroni-follower-cut", |followers, _| followers[0]);
}

#[tier(interop)]
fn a_primary_at_a_leader_that_is_isolated_steps_down_first() {
    isolate_the_primary("patroni-leader-cut", |_, leader| leader);
}

/// The primary reaches only the member that `choose` selects from the followers and the leader. That member keeps
/// running without the others.
fn isolate_the_primary(name: &str, choose: fn(&[usize], usize) -> usize) {
    run_scenario(name, 0, |scenario| {
        let (cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
        let (followers, leader) = cluster.members.roles()?;
        let background_instances = BackgroundInstances::register(cluster.ports[followers[1]])?;
        let cut = choose(&followers, leader);
        let mut quorum = cluster.members.addresses();
        let minority = quorum.remove(cut);
        let (mut primary, mut replica) = start_databases(scenario, &minority, &quorum.join(","))?;

        network.drop_packets_of(cut)?;
        replica.wait_until_writable()?;
        ensure!(!primary.accepts_write()?, "two primaries");

        network.repair();
        replica.execute("create table after_fail_over ()")?;
        let mut were_two_primaries = false;
        eventually(MAX_WAIT, || {
            were_two_primaries |= primary.accepts_write()?;
            primary.execute("select count(*) from after_fail_over")
        })
        .context("the former primary does not follow the new one")?;
        ensure!(!were_two_primaries, "two primaries after the repair");
        replica.wait_until_writable()?;
        background_instances.ensure_undisturbed()
    });
}

/// Starts a primary and its replica, each with its addresses of the registry. Both have the first order.
fn start_databases(scenario: &TestScenario, of_primary: &str, of_replica: &str) -> Result<(Database, Database)> {
    let mut primary = Database::start(scenario, "primary", of_primary)?;
    eventually(MAX_WAIT, || {
        primary.execute("create table if not exists orders (id int)")
    })?;
    let mut replica = Database::start(scenario, "replica", of_replica)?;
    eventually(MAX_WAIT, || replica.execute("select count(*) from orders"))?;
    primary.execute("insert into orders values (1)")?;
    replica.wait_for_first_order()?;
    Ok((primary, replica))
}

impl Database {
    fn start(scenario: &TestScenario, name: &str, zookeeper: &str) -> Result<Database> {
        let database_port = scenario.reserve_port()?.to_string();
        let api_port = scenario.reserve_port()?.to_string();
        let peer = scenario.start_program(&HOST, name, &[name, zookeeper, &database_port, &api_port])?;
        Ok(Database { peer })
    }

    /// Returns the first value of the result.
    fn execute(&mut self, statement: &str) -> Result<String> {
        let response = self.peer.request(statement, "SQL ", MAX_WAIT)?;
        let value = response
            .strip_prefix("ok")
            .with_context(|| format!("`{statement}`: {response}"))?;
        Ok(value.trim().to_owned())
    }

    fn accepts_write(&mut self) -> Result<bool> {
        Ok(self.peer.request("insert into orders values (0)", "SQL ", MAX_WAIT)? == "ok")
    }

    fn wait_until_writable(&mut self) -> Result<()> {
        eventually(MAX_WAIT, || self.execute("insert into orders values (0)")).map(drop)
    }

    fn wait_for_first_order(&mut self) -> Result<()> {
        eventually(MAX_WAIT, || {
            let count = self.execute("select count(*) from orders where id = 1")?;
            ensure!(count == "1", "the first order is missing");
            Ok(())
        })
    }
}
