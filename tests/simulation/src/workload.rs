//! The applications and operators of a world. They drive the client libraries, and record the results in the history.

pub(crate) mod browser;
pub(crate) mod configs;
pub(crate) mod consumers;
pub(crate) mod fleet;
pub(crate) mod hostile;
pub(crate) mod locks;
pub(crate) mod operator;
pub(crate) mod pods;
pub(crate) mod providers;
pub(crate) mod rules;

use std::time::Duration;

use crate::clients::{Failure, Reply};
use crate::cluster::WRITE_TIMEOUT;
use crate::model::Time;
use crate::model::disturbances::Fault;
use crate::model::history::{History, with_history};
use crate::model::names::Topic;
use crate::model::register::{Outcome, Register};
use crate::os::clock::now;
use crate::os::random::millis;
use crate::timeline::{incident, note};

/// A member does not notice a pause that is shorter than this, so a request can wait that long before its timeout starts.
const UNNOTICED_PAUSE: Duration = Duration::from_secs(3);

/// Records the failure of a request that should succeed in a calm world.
fn record_failure(topic: Topic, action: &str, failure: &Failure) {
    let failure = incident(topic, format!("{action}: {failure}"));
    with_history(|history| history.failed_requests.push(failure));
}

/// Notes the reply. An error is a failure unless it has one of the `expected` codes.
fn record_reply<T>(topic: Topic, action: &str, reply: &Reply<T>, expected: &[i64]) {
    match reply {
        Ok(_) => note(topic, format!("{action}: ok")),
        Err(failure) if expected.iter().any(|code| failure.has_code(*code)) => {
            note(topic, format!("{action}: {failure}"))
        }
        Err(failure) => record_failure(topic, action, failure),
    }
}

fn record_false_report(topic: Topic, description: String) {
    let report = incident(topic, description);
    with_history(|history| history.false_reports.push(report));
}

async fn back_off() {
    tokio::time::sleep(millis(100..700)).await;
}

/// Sends a write, and records it in a register of the model.
async fn record_write<T: Clone + PartialEq, R>(
    register: impl Fn(&mut History) -> &mut Register<T>,
    value: T,
    request: impl Future<Output = Reply<R>>,
) -> Reply<R> {
    let sent = now();
    let index = with_history(|history| register(history).begin(value, sent));
    let reply = Box::pin(request).await;
    let outcome = outcome_of(&reply, sent);
    with_history(|history| register(history).writes[index].outcome = outcome);
    reply
}

/// What the durability guarantee lets a client conclude from the reply that it has just received.
fn outcome_of<T>(reply: &Reply<T>, sent: Time) -> Outcome {
    match reply {
        Ok(_) => Outcome::Acknowledged(now()),
        Err(Failure::Error { message, .. }) if message.contains("outcome unknown") => Outcome::Unknown { until: now() },
        Err(Failure::Error { .. } | Failure::NotConnected(_)) => Outcome::Rejected,
        // No member can tell that a request was delayed on its way there.
        Err(Failure::NoResponse)
            if with_history(|history| history.disturbances.overlaps(Fault::ClientPartition, sent..now())) =>
        {
            Outcome::Unknown { until: Time::MAX }
        }
        Err(Failure::NoResponse) => Outcome::Unknown {
            until: now() + UNNOTICED_PAUSE + WRITE_TIMEOUT,
        },
    }
}
