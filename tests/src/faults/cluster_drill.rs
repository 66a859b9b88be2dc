//! Drills with three members: sessions write while a scenario disturbs members, and afterwards every member
//! must have exactly what was acknowledged.

use std::time::Duration;

use anyhow::{Result, ensure};
use orana_wire::zookeeper::ClientRequest;

use crate::clients::{node_writer::NodeWriter, raw_client::RawClient};
use crate::servers::health;
use crate::{
    ServerProduct, TestCluster, TestScenario,
    durability::check::{FoundTree, read_tree},
    run_scenario,
    scenario::eventually,
};

/// Sessions last from one to ten seconds.
pub const TICK: Duration = Duration::from_millis(500);
/// The session timeout of writers, in milliseconds.
pub const SESSION_MS: i32 = 10_000;
/// How long sessions write before and after a failure.
pub const WRITE_TIME: Duration = Duration::from_millis(300);
/// Maximum time until a new member has the log.
const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs a scenario with three members of `product`.
///
/// # Panics
/// If the scenario fails, like any test.
pub fn run_cluster(
    name: &str,
    product: ServerProduct,
    test: impl FnOnce(&TestScenario, &mut TestCluster) -> Result<()>,
) {
    let start = |scenario: &TestScenario| Ok((TestCluster::start(scenario, product, 3, TICK)?, ()));
    run_cluster_with(name, start, |scenario, cluster, ()| test(scenario, cluster));
}

/// Like [`run_cluster`], with the cluster that `start` returns. The second result of `start` is passed to
/// `test`.
///
/// # Panics
/// If the scenario fails, like any test.
pub fn run_cluster_with<T>(
    name: &str,
    start: impl FnOnce(&TestScenario) -> Result<(TestCluster, T)>,
    test: impl FnOnce(&TestScenario, &mut TestCluster, &T) -> Result<()>,
) {
    run_scenario(name, 0, |scenario| {
        let (mut cluster, parts) = start(scenario)?;
        test(scenario, &mut cluster, &parts)?;
        for number in cluster.running() {
            health::ensure_healthy(cluster.server(number))?;
        }
        Ok(())
    });
}
/// Opens `count` sessions, which are distributed over the members `at`.
pub fn writers(cluster: &TestCluster, name: &str, at: &[usize], count: usize) -> Result<Vec<NodeWriter>> {
    let members = at.iter().cycle().take(count).enumerate();
    let writers = members.map(|(nth, at)| {
        let directory = format!("/{name}-{nth}");
        NodeWriter::start(cluster.ports(), *at, &directory, SESSION_MS)
    });
    writers.collect()
}

/// Ends the sessions after these checks: no session was lost, and all running members have exactly the
/// written nodes. Returns the longest wait of a writer.
pub fn finish(cluster: &TestCluster, mut writers: Vec<NodeWriter>) -> Result<Duration> {
    writers.iter_mut().try_for_each(NodeWriter::ensure_alive)?;
    let trees = cluster
        .running()
        .into_iter()
        .map(|number| trees(cluster, number, &writers));
    let trees: Vec<_> = trees.collect::<Result<_>>()?;
    ensure!(
        trees.windows(2).all(|pair| pair[0] == pair[1]),
        "the members have different trees"
    );
    for (tree, writer) in trees.iter().flatten().zip(&writers) {
        let written = (0..writer.written()).map(|number| format!("{}/{number}", writer.directory()));
        let lost: Vec<_> = written.filter(|path| !tree.contains_key(path)).collect();
        ensure!(lost.is_empty(), "acknowledged nodes are lost: {lost:?}");
        ensure!(
            tree.len() == writer.written() + 1,
            "{} has unknown nodes",
            writer.directory()
        );
    }
    let longest = writers.iter().map(NodeWriter::longest_wait).max().unwrap_or_default();
    let (written, moves) = writers.iter().fold((0, 0), |(written, moves), writer| {
        (written + writer.written(), moves + writer.moves())
    });
    eprintln!("{written} nodes written, longest wait {longest:.0?}, {moves} sessions continued at another member");
    writers.into_iter().try_for_each(NodeWriter::close)?;
    Ok(longest)
}

/// The directories of the writers, as a member sees them.
fn trees(cluster: &TestCluster, number: usize, writers: &[NodeWriter]) -> Result<Vec<FoundTree>> {
    let mut client = RawClient::connect(cluster.ports()[number].number, SESSION_MS)?;
    ensure!(client.call(&ClientRequest::Sync(Some("/".into())))?.is_ok());
    let trees = writers.iter().map(|writer| read_tree(&mut client, writer.directory()));
    let trees = trees.collect::<Result<_>>()?;
    client.close()?;
    Ok(trees)
}

/// Waits until leaders have said of `count` new members that they vote.
pub fn wait_for_new_voters(cluster: &mut TestCluster, count: usize) -> Result<()> {
    eventually(JOIN_TIMEOUT, || {
        let members = cluster.running().into_iter();
        let said = members.map(|number| {
            let log = cluster.server(number).log();
            health::lines(log, 0, &["was promoted to voter"]).len()
        });
        let found: usize = said.sum();
        ensure!(found >= count, "{found} of {count} new members vote");
        Ok(())
    })
}
