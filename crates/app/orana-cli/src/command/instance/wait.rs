//! `orana instance wait`: returns when an instance is serving and its consumers know it.

use std::time::{Duration, Instant};

use clap::Args;
use orana_api::gates::{GetReadiness, Readiness};

use crate::args::grammar::{parse_address, parse_duration};
use crate::args::namespace_args::ClusterWideArgs;
use crate::args::operator_args::OperatorArgs;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Args)]
pub(crate) struct WaitArgs {
    /// Address of the instance, or a host for all of its instances
    #[arg(value_name = "HOST[:PORT]", value_parser = parse_address)]
    address: String,
    /// Fail after this time
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = parse_duration)]
    timeout: Duration,
    /// Also wait until the server can connect to it, provided that the server can connect to its siblings
    #[arg(long)]
    probe: bool,
    #[command(flatten)]
    namespace: ClusterWideArgs,
    #[command(flatten)]
    client: OperatorArgs,
}

fn is_serving(readiness: &Readiness) -> bool {
    readiness.instances > 0 && readiness.not_serving.is_empty()
}

/// What keeps the consumers from having the instance in their lists; `None` if they all do.
fn obstacle(readiness: &Readiness) -> Option<String> {
    if readiness.instances == 0 {
        Some("it has not registered".to_owned())
    } else if !readiness.not_serving.is_empty() {
        Some(readiness.not_serving.join("; "))
    } else if readiness.notified < readiness.consumers {
        Some(format!(
            "{} of {} consumers have the new list",
            readiness.notified, readiness.consumers
        ))
    } else if readiness.missing_clients {
        Some("the clients of a member are still reconnecting".to_owned())
    } else {
        None
    }
}

impl WaitArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let deadline = Instant::now() + self.timeout;
        let mut question = GetReadiness {
            address: self.address.clone(),
            namespace: self.namespace.resolve(&self.client)?,
            revision: None,
            probe: self.probe,
        };
        let mut notified_at = None;
        let mut shown = String::new();
        loop {
            let readiness = self.client.send_until(deadline, &question)?;
            question.revision = is_serving(&readiness).then(|| question.revision.unwrap_or(readiness.revision));
            let obstacle = obstacle(&readiness);
            // A consumer that subscribes later gets a list with the instance, so only an outage starts the wait again.
            notified_at = notified_at
                .or(obstacle.is_none().then(Instant::now))
                .filter(|_| is_serving(&readiness));
            let is_known = shown.is_empty() && obstacle.is_none() && readiness.is_settled;
            if is_known || notified_at.is_some_and(|at| at.elapsed() >= Duration::from_millis(readiness.apply_ms)) {
                return self.report(&readiness);
            }
            let progress = obstacle.unwrap_or_else(|| "consumers are still applying the list".to_owned());
            if Instant::now() >= deadline {
                let message = format!("timeout: {} is not ready: {progress}", self.address);
                return Err(CommandError::new(FailureKind::Failed, message));
            }
            if progress != shown {
                print::note(format_args!("waiting for {}: {progress}", self.address));
                shown = progress;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn report(&self, readiness: &Readiness) -> Result<(), CommandError> {
        if readiness.is_reachability_unknown {
            print::note(
                "warning: the server can connect to neither this instance nor its siblings, so the probe proves nothing",
            );
        }
        for member in &readiness.unresponsive_members {
            print::note(format_args!(
                "warning: member {member} is not responding, so its clients are not counted"
            ));
        }
        let message = format!(
            "{} is serving; {} of {} consumers have the new list",
            self.address, readiness.notified, readiness.consumers
        );
        self.client.report(readiness, &message)
    }
}
