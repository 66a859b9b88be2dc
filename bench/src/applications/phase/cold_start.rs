//! All processes start at the same moment, against a server that has seen none of them.

use std::time::Instant;

use anyhow::Result;

use crate::applications::result::Figures;
use crate::applications::testbed::Testbed;

pub(super) async fn run(testbed: &mut Testbed<'_>) -> Result<Figures> {
    let meter = testbed.start_meter()?;
    let started_at = Instant::now();
    for service in testbed.population.plan.shuffled_services() {
        testbed.population.start(service);
    }
    let converging = async {
        tokio::join!(
            testbed.wait_for(started_at, |process| process.naming.is_registered()),
            testbed.wait_for(started_at, |process| process.naming.has_right_lists()),
        )
    };
    let ((registered, listed), bystander) = testbed.bystander.during(converging).await?;

    let mut figures = Figures::default();
    figures.add("until all are registered, s", registered);
    figures.add("until all lists are right, s", listed);
    figures.append(bystander);
    figures.append(meter.finish(&testbed.population)?);
    Ok(figures)
}
