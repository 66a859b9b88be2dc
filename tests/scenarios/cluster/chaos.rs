//! Short runs of the chaos test: real applications use three members behind HAProxy. `cargo xtask chaos` runs longer.

use anyhow::Result;
use orana_tests::chaos::{
    self,
    plan::{Episode, RandomEpisodes},
};
use orana_tests::host::network;
use orana_tests::{TestScenario, run_scenario, tier};

/// Starts with a partition, a paused leader, a proxy restart during a rolling restart, and a killed provider.
const SEED: u64 = 9;

fn run_episodes(name: &str, episodes: impl Iterator<Item = Episode>) -> Result<()> {
    if !network::is_isolated() {
        chaos::build_programs()?;
        return network::run_test_inside("");
    }
    run_scenario(name, chaos::JVM_PERMITS, |scenario| chaos::run(scenario, episodes));
    Ok(())
}

/// No provider exits without a drain here, so the checks allow no failed call at all.
#[tier(interop)]
fn a_rolling_deployment_during_a_rolling_restart_fails_no_call() -> Result<()> {
    run_episodes("chaos-deployment", [Episode::DEPLOYMENT_DURING_RESTART].into_iter())
}

#[tier(interop)]
fn the_guarantees_hold_under_the_first_faults_of_a_fixed_seed() -> Result<()> {
    run_episodes("chaos-seed", RandomEpisodes::new(SEED).take(4))
}

fn run_release(name: &str, test: fn(&TestScenario) -> Result<()>) -> Result<()> {
    if !network::is_isolated() {
        chaos::build_release_programs()?;
        return network::run_test_inside("");
    }
    run_scenario(name, chaos::JVM_PERMITS, test);
    Ok(())
}

#[tier(interop)]
fn a_rollout_to_spring_takes_back_a_bad_value_and_pauses_in_a_shared_outage() -> Result<()> {
    run_release("release-rollout", chaos::releases::roll_out)
}

#[tier(interop)]
fn a_rollout_to_spring_is_judged_by_its_failed_requests() -> Result<()> {
    run_release("release-spring-errors", chaos::releases::compare_spring_errors)
}

#[tier(interop)]
fn a_rollout_to_dubbo_is_judged_by_its_failed_calls() -> Result<()> {
    run_release("release-dubbo-errors", chaos::releases::compare_dubbo_errors)
}

#[tier(interop)]
fn a_deployment_of_slow_starters_fails_calls_only_without_the_readiness_gate() -> Result<()> {
    run_release("release-gate", chaos::releases::deploy)
}

#[tier(interop)]
fn a_rust_service_rejects_a_bad_value_and_restarts_while_the_cluster_is_down() -> Result<()> {
    run_release("release-rust-service", chaos::rust_service::run)
}

#[tier(interop)]
fn a_rolling_update_in_kubernetes_fails_calls_only_if_pods_are_not_followed() -> Result<()> {
    run_release("release-pods", chaos::pods::roll)
}
