//! The leader is killed, and its clients move to the other members. No list changes, so the clients that stay need no
//! push.

use std::time::Instant;

use anyhow::Result;
use tokio::time::sleep;

use super::NEEDS_OWN_SERVER;
use crate::applications::process::SimulatedProcess;
use crate::applications::result::Figures;
use crate::applications::target::Target;
use crate::applications::testbed::Testbed;

/// A smaller cluster loses quorum with its leader.
const MIN_MEMBERS: usize = 3;

/// A process at the moment before the kill.
struct ProcessBefore {
    must_move: bool,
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
        must_move: process
            .naming
            .rpc
            .healthy_connection()
            .is_some_and(|open| open.server == leader),
        pushes: process.naming.pushes(),
    };
    let before: Vec<_> = testbed.population.processes().map(note).collect();
    testbed.population.context.take_counters();

    let killed_at = Instant::now();
    cluster.kill(leader)?;
    let meter = testbed.start_meter()?;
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
    for (must_move, group) in [(true, "clients of the leader"), (false, "clients of other members")] {
        let processes = testbed.population.processes().zip(before);
        let pushes: Vec<_> = processes
            .filter(|(_, before)| before.must_move == must_move)
            .map(|(process, before)| process.naming.pushes() - before.pushes)
            .collect();
        figures.add_count(group, pushes.len());
        figures.add_count(format!("pushes to {group}"), pushes.iter().sum());
    }
    figures
}
