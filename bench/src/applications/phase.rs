//! The phases of a run. Each starts when all processes have settled, and ends within a limit.

mod change;
mod cold_start;
mod failover;
mod memory;
mod overload;
mod releases;
mod restart;
mod rolling;

use anyhow::Result;
use clap::ValueEnum;

pub(super) use self::overload::MAX_CLIENTS as MAX_OVERLOAD_CLIENTS;
use super::result::{Figures, PhaseResult};
use super::testbed::Testbed;

/// The reason why some phases skip an external server.
const NEEDS_OWN_SERVER: &str = "needs an Orana cluster that the benchmark has started";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Phase {
    /// All processes start at once. Without this phase they start gradually
    ColdStart,
    /// The server's resident memory per process
    Memory,
    /// One change of the large service reaches all subscribers
    Change,
    /// A rolling deployment replaces a fifth of the large service
    Rolling,
    /// The same behind a readiness gate
    GatedRolling,
    /// A staged rollout changes the config that all processes share
    Rollout,
    /// All members stop and start again
    Restart,
    /// The leader is killed
    Failover,
    /// Requests arrive at up to four times the rate that the server can handle
    Overload,
}

impl Phase {
    pub(super) async fn run(self, testbed: &mut Testbed<'_>) -> Result<PhaseResult> {
        let figures = self.measure(testbed).await;
        // The exit of a member explains other errors.
        testbed.check()?;
        Ok(PhaseResult {
            name: self.name(),
            figures: figures?,
        })
    }

    pub(super) fn name(self) -> String {
        let value = self.to_possible_value().expect("no phase is skipped");
        value.get_name().to_owned()
    }

    async fn measure(self, testbed: &mut Testbed<'_>) -> Result<Figures> {
        let settled = testbed.wait_until_settled().await;
        if !settled.is_reached() {
            return Ok(Figures::not_measured(format!("processes settled: {settled}")));
        }
        testbed.population.context.take_counters();
        testbed.population.expected.take_disappeared();
        match self {
            Phase::ColdStart => cold_start::run(testbed).await,
            Phase::Memory => memory::run(testbed).await,
            Phase::Change => change::run(testbed).await,
            Phase::Rolling => rolling::run(testbed).await,
            Phase::GatedRolling => releases::run_gated_rolling(testbed).await,
            Phase::Rollout => releases::run_rollout(testbed).await,
            Phase::Restart => restart::run(testbed).await,
            Phase::Failover => failover::run(testbed).await,
            Phase::Overload => overload::run(testbed).await,
        }
    }
}
