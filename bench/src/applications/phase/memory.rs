//! The server's resident memory per process.
//!
//! The average includes fixed costs and memory that the allocator has kept from earlier peaks.
//! The growth for additional processes excludes both, but is too low if they fit into that kept memory.

use anyhow::Result;
use tokio::time::sleep;

use super::NEEDS_OWN_SERVER;
use crate::applications::meter::resident_bytes;
use crate::applications::result::Figures;
use crate::applications::target::Target;
use crate::applications::testbed::Testbed;

pub(super) async fn run(testbed: &mut Testbed<'_>) -> Result<Figures> {
    if matches!(testbed.target, Target::External(_)) {
        return Ok(Figures::not_measured(NEEDS_OWN_SERVER));
    }
    let processes = testbed.population.plan.processes;
    let loaded = settled_bytes(testbed).await?;
    let mut figures = Figures::default();
    figures.add_number("resident memory with all processes, MB", loaded / 1e6);
    figures.add_number("average per process, KB", loaded / processes as f64 / 1e3);

    let additional = (processes / 4).min(testbed.max_processes - processes);
    if additional == 0 {
        figures.add("per additional process, KB", "no more processes fit");
        return Ok(figures);
    }
    let name = format!("per additional process ({additional} more), KB");
    let plan = &testbed.population.plan;
    let services: Vec<_> = (0..additional).map(|number| plan.small_service(number)).collect();
    let limit = testbed.arguments.limit();
    testbed.population.start_gradually(&services, limit).await?;
    let settled = testbed.wait_until_settled().await;
    if settled.is_reached() {
        let growth = settled_bytes(testbed).await? - loaded;
        figures.add_number(name, growth / additional as f64 / 1e3);
    } else {
        figures.add(name, format!("processes settled: {settled}"));
    }
    testbed.population.shrink_to(processes);
    Ok(figures)
}

async fn settled_bytes(testbed: &Testbed<'_>) -> Result<f64> {
    sleep(testbed.arguments.settle_time()).await;
    Ok(resident_bytes(&testbed.target.process_ids())? as f64)
}
