//! One instance joins or leaves the large service. The time runs from its request until the last process has the list.

use std::time::{Duration, Instant};

use anyhow::Result;
use orana_wire::nacos::naming::RegisterOp;
use tokio::time::sleep;

use crate::applications::bystander::BYSTANDER_IP;
use crate::applications::plan::{self, ServiceId};
use crate::applications::population::Convergence;
use crate::applications::result::Figures;
use crate::applications::testbed::Testbed;
use crate::result::RoundSummary;

/// In each round, the instance joins and leaves.
const ROUNDS: usize = 3;

/// Keeps a server from coalescing a change with the previous one.
const PAUSE_BEFORE_CHANGE: Duration = Duration::from_secs(3);

pub(super) async fn run(testbed: &Testbed<'_>) -> Result<Figures> {
    let meter = testbed.start_meter()?;
    let mut changes = Vec::new();
    while changes.len() < 2 * ROUNDS && changes.iter().copied().all(Convergence::is_reached) {
        changes.push(change(testbed, RegisterOp::RegisterInstance).await?);
        changes.push(change(testbed, RegisterOp::DeregisterInstance).await?);
    }

    let mut figures = Figures::default();
    let mut seconds = Vec::new();
    for change in &changes {
        match change {
            Convergence::Reached(elapsed) => seconds.push(elapsed.as_secs_f64()),
            Convergence::Missed { .. } => figures.add("a change did not reach all subscribers", change),
        }
    }
    if seconds.len() == changes.len() {
        let summary = crate::report::median_and_spread(RoundSummary::of(&seconds)?);
        figures.add(
            format!("until all subscribers have it, median of {}, s", changes.len()),
            summary,
        );
    }
    figures.append(meter.finish(&testbed.population)?);
    Ok(figures)
}

async fn change(testbed: &Testbed<'_>, operation: RegisterOp) -> Result<Convergence> {
    sleep(PAUSE_BEFORE_CHANGE).await;
    let expected = &testbed.population.expected;
    match operation {
        RegisterOp::DeregisterInstance => expected.remove(ServiceId::LARGE, BYSTANDER_IP),
        _ => expected.add(ServiceId::LARGE, BYSTANDER_IP),
    }
    let request = plan::instance_request(&ServiceId::LARGE.name(), operation, BYSTANDER_IP, 0);
    let (registered, arrived) = tokio::join!(
        testbed.bystander.naming.require(&request),
        testbed.wait_for(Instant::now(), |process| process.naming.has_right_lists()),
    );
    registered.map(|()| arrived)
}
