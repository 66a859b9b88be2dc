//! The cost of the readiness gate and of a staged rollout. The simulated processes have no health endpoint, so both
//! proceed on time alone, and the cost of the probes themselves is not included.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use orana_api::TimeSpan;
use orana_api::configs::ConfigName;
use orana_api::gates::{DeleteGate, GateSettings, SetGate};
use orana_api::rollouts::{GetRollout, RolloutPolicy, RolloutState, StartRollout};
use orana_core::NamespaceId;
use tokio::time::sleep;

use super::{NEEDS_OWN_SERVER, rolling};
use crate::applications::plan;
use crate::applications::result::Figures;
use crate::applications::target::Target;
use crate::applications::testbed::Testbed;

const NAMESPACE: &str = "public";
const GATE_DELAY: TimeSpan = TimeSpan(Duration::from_secs(1));
const BAKE_TIME: TimeSpan = TimeSpan(Duration::from_secs(5));

/// The phase `rolling` behind a gate for the whole namespace.
pub(super) async fn run_gated_rolling(testbed: &mut Testbed<'_>) -> Result<Figures> {
    let Target::Started(cluster) = &testbed.target else {
        return Ok(Figures::not_measured(NEEDS_OWN_SERVER));
    };
    let api = cluster.administrator().await?;
    let gate = SetGate {
        namespace: NamespaceId::from_stored(NAMESPACE),
        service: None,
        settings: GateSettings {
            probe: Some(false),
            delay: Some(GATE_DELAY),
            ..GateSettings::default()
        },
    };
    api.send(&gate).await?;
    let figures = rolling::run(testbed).await?;
    api.send(&DeleteGate {
        namespace: gate.namespace,
        service: None,
    })
    .await?;
    Ok(figures)
}

/// Rolls out the config that every process listens to.
pub(super) async fn run_rollout(testbed: &Testbed<'_>) -> Result<Figures> {
    let Target::Started(cluster) = &testbed.target else {
        return Ok(Figures::not_measured(NEEDS_OWN_SERVER));
    };
    let api = cluster.administrator().await?;
    let key = plan::config_key("common");
    let start = StartRollout {
        config: ConfigName::new(NAMESPACE, &key.group, &key.data_id),
        content: plan::config_content(&key) + "# changed\n",
        if_match: Some("*".to_owned()),
        policy: RolloutPolicy {
            bake: Some(BAKE_TIME),
            time_only: Some(true),
            ..RolloutPolicy::default()
        },
        ..StartRollout::default()
    };
    let progress = GetRollout {
        config: start.config.clone(),
        content: false,
    };
    let roll_out = async {
        api.send(&start).await?;
        loop {
            sleep(Duration::from_secs(1)).await;
            let rollout = api.send(&progress).await?.rollout;
            if rollout.state != RolloutState::Running {
                return anyhow::Ok(rollout);
            }
        }
    };
    let meter = testbed.start_meter()?;
    let (rollout, latencies) = Arc::clone(&testbed.bystander).during(roll_out).await?;
    let rollout = rollout?;

    let mut figures = Figures::default();
    figures.add("state at the end", rollout.state);
    figures.add_count("instances in the last stage", rollout.stages[rollout.stage].instances);
    figures.append(latencies);
    figures.append(meter.finish(&testbed.population)?);
    Ok(figures)
}
