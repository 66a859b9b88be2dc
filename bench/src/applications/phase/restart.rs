//! All members stop and start again with their data, while the processes keep running.

use std::time::Instant;

use anyhow::Result;
use tokio::time::sleep;

use super::NEEDS_OWN_SERVER;
use crate::applications::client::ConnectionId;
use crate::applications::process::SimulatedProcess;
use crate::applications::result::Figures;
use crate::applications::target::Target;
use crate::applications::testbed::Testbed;

pub(super) async fn run(testbed: &mut Testbed<'_>) -> Result<Figures> {
    let Target::Started(cluster) = &mut testbed.target else {
        return Ok(Figures::not_measured(NEEDS_OWN_SERVER));
    };
    let mut figures = Figures::default();
    let stopping_at = Instant::now();
    cluster.stop().await?;
    figures.add_number("shutdown of the server, s", stopping_at.elapsed().as_secs_f64());

    // A process that has not noticed the restart yet looks settled, but has an older connection.
    let first_new_connection = ConnectionId::next();
    let has_reconnected = |process: &SimulatedProcess| process.is_connected(|open| open.id > first_new_connection);
    let started_at = Instant::now();
    cluster.spawn_stopped_members()?;
    let meter = testbed.start_meter()?;
    let (registered, recovered) = tokio::join!(
        testbed.wait_for(started_at, |process| has_reconnected(process)
            && process.naming.is_registered()),
        testbed.wait_for(started_at, |process| has_reconnected(process) && process.is_settled()),
    );
    sleep(testbed.arguments.settle_time()).await;

    figures.add("from its start until all are registered again, s", registered);
    figures.add("from its start until all have recovered, s", recovered);
    figures.append(meter.finish(&testbed.population)?);
    Ok(figures)
}
