//! A rolling deployment replaces a fifth of the large service, while the bystander measures unrelated requests.
//!
//! The replacements keep a fixed pace, so that a slow server gets the same changes as a fast one.

use std::sync::Arc;

use anyhow::Result;
use tokio::time::interval;

use crate::applications::plan::ServiceId;
use crate::applications::population::Convergence;
use crate::applications::result::Figures;
use crate::applications::testbed::Testbed;

pub(super) async fn run(testbed: &mut Testbed<'_>) -> Result<Figures> {
    let replacements = testbed.population.plan.large_instances / 5;
    let meter = testbed.start_meter()?;
    let bystander = Arc::clone(&testbed.bystander);
    let (settled, latencies) = bystander.during(deploy(testbed, replacements)).await?;

    let mut figures = Figures::default();
    figures.add_count("instances replaced", replacements);
    figures.add("from the last replacement until all have settled, s", settled);
    figures.append(latencies);
    figures.append(meter.finish(&testbed.population)?);
    Ok(figures)
}

async fn deploy(testbed: &mut Testbed<'_>, replacements: usize) -> Convergence {
    let mut steps = interval(testbed.arguments.replacement_interval() / 2);
    for _ in 0..replacements {
        steps.tick().await;
        testbed.population.start(ServiceId::LARGE);
        steps.tick().await;
        testbed.population.stop_oldest(ServiceId::LARGE);
    }
    testbed.wait_until_settled().await
}
