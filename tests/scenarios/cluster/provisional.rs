//! A member without quorum registers leased instances by itself. The scenarios are tables over all protocols:
//! each has one instance for each of them, whose port tells the protocol and the role in the scenario.

mod client;
mod isolated;
mod members_down;
mod rules;
mod sdk;
mod subscribers;

use std::collections::BTreeSet;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_tests::clients::http;
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::{ProtocolCluster, ProtocolPorts};

const MAX_WAIT: Duration = Duration::from_secs(45);
/// Longer than any scenario.
const LONG_LEASE: Duration = Duration::from_secs(600);
/// A little longer than a member lets writes wait.
const ELECTION_TIME: Duration = Duration::from_secs(5);
/// Limit for a finished merge to show up in all lists. It is shorter than any lease, so that an instance that the merge
/// wrongly restored cannot expire unnoticed.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Stops members as their hosts would see a crash: their ports refuse connections.
fn stop(cluster: &mut ProtocolCluster, members: &[usize]) -> Result<()> {
    members.iter().try_for_each(|member| cluster.members.terminate(*member))
}

/// Waits until a member has been without quorum for longer than an election takes.
fn wait_for_outage(cluster: &mut ProtocolCluster, member: usize) -> Result<()> {
    eventually(MAX_WAIT, || {
        let summary = cluster.members.server(member).four_letter_word("srvr")?;
        ensure!(summary.contains("Mode: read-only"), "the member has a majority");
        Ok(())
    })?;
    thread::sleep(ELECTION_TIME);
    Ok(())
}

/// Waits until an isolated member sheds its clients.
fn wait_for_rejections(member: ProtocolPorts) -> Result<()> {
    eventually(MAX_WAIT, || {
        let (status, _) = http::request(member.eureka, "GET", "/eureka/apps/delta", "", "")?;
        ensure!(status == 503, "the member serves each poll");
        Ok(())
    })
}

/// The ports in the list of each protocol, which must be the same.
fn listed(member: ProtocolPorts, service: &str) -> Result<BTreeSet<u16>> {
    let mut http = BTreeSet::new();
    for instance in member.http_list(service)? {
        let address = instance["address"].as_str().and_then(|address| address.split_once(':'));
        http.insert(address.context("an address")?.1.parse()?);
    }
    let number = |port: &serde_json::Value| port.to_string().trim_matches('"').parse::<u16>();
    let nacos = member.nacos_list(service)?;
    let nacos: BTreeSet<u16> = nacos
        .iter()
        .map(|host| number(&host["port"]))
        .collect::<Result<_, _>>()?;
    let eureka = member.eureka_list(service)?;
    let eureka: BTreeSet<u16> = eureka
        .iter()
        .map(|one| number(&one["port"]["$"]))
        .collect::<Result<_, _>>()?;
    ensure!(
        http == nacos && http == eureka,
        "HTTP lists {http:?}, Nacos {nacos:?}, Eureka {eureka:?}"
    );
    Ok(http)
}

fn ensure_listed(member: ProtocolPorts, service: &str, expected: &BTreeSet<u16>) -> Result<()> {
    let ports = listed(member, service)?;
    ensure!(ports == *expected, "`{service}` has {ports:?} instead of {expected:?}");
    Ok(())
}

fn wait_for_list(member: ProtocolPorts, service: &str, expected: &BTreeSet<u16>) -> Result<()> {
    eventually(MAX_WAIT, || ensure_listed(member, service, expected))
}

/// Waits until all members have quorum and have finished merging, and then until each member has this list.
fn wait_for_merge(cluster: &mut ProtocolCluster, service: &str, expected: &BTreeSet<u16>) -> Result<()> {
    eventually(MAX_WAIT, || {
        for member in cluster.members.running() {
            let status = cluster.members.server(member).status()?;
            ensure!(status["cluster"]["quorum"] == true, "member {member} has no quorum");
            ensure!(status["provisional"].is_null(), "member {member} is still merging");
        }
        Ok(())
    })?;
    eventually(REPLICATION_TIMEOUT, || {
        let mut members = cluster.members.running().into_iter();
        members.try_for_each(|member| ensure_listed(cluster.ports[member], service, expected))
    })
}
