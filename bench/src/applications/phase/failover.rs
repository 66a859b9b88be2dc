//! The leader is killed, and its clients move to the other members. No list changes, so the clients that stay need no
//! push.

use std::time::{Duration, Instant};

use anyhow::Result;
use tokio::time::sleep;

use super::NEEDS_OWN_SERVER;
use crate::applications::client::ConnectionId;
use crate::applications::process::SimulatedProcess;
use crate::applications::result::Figures;
use crate::applications::target::Target;
use crate::applications::testbed::Testbed;

/// A smaller cluster loses quorum with its leader.
const MIN_MEMBERS: usize = 3;

/// The load balancer closes the connections of a killed member within this time.
const DISCONNECTION_TIME: Duration = Duration::from_secs(1);

/// A process at the moment before the kill.
struct ProcessBefore {
    connection: Option<ConnectionId>,
    pushes: usize,
}

pub(super) async fn run(testbed: &mut Testbed<'_>) -> Result<Figures> {
    let Target::Started(cluster) = &mut testbed.target else {
        return Ok(Figures::not_measured(NEEDS_OWN_SERVER));
    };
    if testbed.arguments.members.get() < MIN_MEMBERS {
        return Ok(Figures::not_measured("needs --members 3"));
    }
    // Late pushes of the previous phase must not count.
    sleep(testbed.arguments.settle_time()).await;
    let leader = cluster.find_leader().await?;
    let note = |process: &SimulatedProcess| ProcessBefore {
        connection: process.naming.rpc.latest_connection(),
        pushes: process.naming.pushes(),
    };
    let before: Vec<_> = testbed.population.processes().map(note).collect();
    testbed.population.context.take_counters();

    let killed_at = Instant::now();
    cluster.kill(leader)?;
    let meter = testbed.start_meter()?;
    // Behind a load balancer, a process that has not noticed the kill looks like a client of another member.
    if testbed.arguments.haproxy {
        sleep(DISCONNECTION_TIME).await;
    }
    let has_recovered =
        |process: &SimulatedProcess| process.is_connected(|open| open.server != leader) && process.is_settled();
    let recovered = testbed.wait_for(killed_at, has_recovered).await;
    sleep(testbed.arguments.settle_time()).await;

    let mut figures = Figures::default();
    figures.add("until all have recovered, s", recovered);
    figures.append(push_figures(testbed, &before));
    figures.append(meter.finish(&testbed.population)?);
    if let Target::Started(cluster) = &mut testbed.target {
        cluster.spawn_stopped_members()?;
        cluster.wait_until_ready().await?;
    }
    Ok(figures)
}

fn push_figures(testbed: &Testbed<'_>, before: &[ProcessBefore]) -> Figures {
    let mut figures = Figures::default();
    for (has_moved, group) in [(true, "clients that reconnected"), (false, "clients that stayed")] {
        let processes = testbed.population.processes().zip(before);
        let pushes: Vec<_> = processes
            .filter(|(process, before)| (process.naming.rpc.latest_connection() != before.connection) == has_moved)
            .map(|(process, before)| process.naming.pushes() - before.pushes)
            .collect();
        figures.add_count(group, pushes.len());
        figures.add_count(format!("pushes to {group}"), pushes.iter().sum());
    }
    figures
}
