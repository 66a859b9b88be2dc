//! Puts a problem into English for the command line and webhooks. The console has its own, translated sentences.

use orana_api::overview::{OpenProblem, OpenProblemKind as Kind};

/// What is wrong, then its cause or what to do.
pub(crate) fn summarize(problem: &OpenProblem) -> String {
    let mut parts = vec![statement(problem)];
    parts.extend(problem.cause.iter().map(ToString::to_string));
    let differences = problem.near_match.iter().flat_map(|near_match| &near_match.differences);
    parts.extend(differences.map(ToString::to_string));
    parts.extend(problem.hint.iter().map(ToString::to_string));
    parts.join("; ")
}

fn statement(problem: &OpenProblem) -> String {
    let subject = &problem.subject;
    let count = problem.count.unwrap_or_default();
    let total = problem.total.unwrap_or_default();
    let reason = problem.reason.as_deref().unwrap_or_default();
    let client = problem.application.as_deref().unwrap_or("a client");
    match problem.kind {
        Kind::Unreachable => format!("member {subject} is not responding"),
        Kind::ReadOnly => format!("member {subject} rejects writes, because its disk is full or failing"),
        Kind::NoQuorum => "the cluster has lost quorum".to_owned(),
        Kind::SlowDisk => format!("a disk flush takes {count} ms on member {subject}"),
        Kind::StorageNearLimit => format!("the state is {count} % full; delete data, or raise `max-state-bytes`"),
        Kind::CertificateExpiry => format!("the certificate of member {subject} expires within 30 days"),
        Kind::NoAdministrator => "no administrator has been created".to_owned(),
        Kind::BackupFailed => format!("the scheduled backup of member {subject} has failed: {reason}"),
        Kind::WebhookFailing => format!("the webhook {subject} gets no notifications: {reason}"),
        Kind::TaskFailed => format!("background tasks have failed on member {subject}: {reason}"),
        Kind::ClockSkew => format!("the clock of member {subject} is off by {count} s"),
        Kind::StateOutvoted => format!("the state of member {subject} differs from that of a quorum"),
        Kind::StateDisputed => format!("the state of member {subject} differs from that of another member"),
        Kind::SiteLinkDown => format!("the link to site {subject} is down: {reason}"),
        Kind::Undecodable => format!("the record {subject} cannot be read"),
        Kind::NoProvider => format!("{subject} has no instances (consumers: {count})"),
        Kind::NoneServing => format!("no instance of {subject} is serving"),
        Kind::Blocked => format!("the rule {reason} leaves consumers of {subject} without a provider"),
        Kind::Degraded => format!("only {count} of {total} instances of {subject} are serving"),
        Kind::ErrorJump => format!("the error rate of {subject} has risen"),
        Kind::RemoteOnly => format!("only instances at other sites serve {subject}: {reason}"),
        Kind::InstancesLost => {
            let down = problem.services.iter().filter(|service| service.serving == 0);
            let names = Vec::from_iter(down.take(5).map(|service| service.id.as_str())).join(", ");
            format!("{total} services are down after losing their instances at the same time: {names}")
        }
        Kind::Expired => format!("registrations on host {subject} have expired; a process may have crashed"),
        Kind::SelfPreservation => format!("self-preservation keeps the instances on host {subject}; check the network"),
        Kind::Invalid => format!("the rule {subject} has an error"),
        Kind::NoMatch => format!("no registered process reads the rule {subject}"),
        Kind::Misplaced => format!("the rule {subject} is not in the group `dubbo`, where Dubbo reads it"),
        Kind::Drained => format!("{subject} is drained"),
        Kind::CanaryRelease => format!("a canary release of {subject} is in progress"),
        Kind::RolloutPaused => format!("the rollout of {subject} is paused until an operator resumes or aborts it"),
        Kind::RolloutRolledBack => format!("the rollout of {subject} was rolled back"),
        Kind::UnresolvedSubscription => format!("{client} cannot find {subject}"),
        Kind::ConfigNotFound => format!("{client} cannot find the config {subject}"),
        Kind::StaleClient => format!("{subject} has not received a change of {reason} for more than a minute"),
        Kind::ClientRejected => format!("requests of {subject} keep being rejected: {reason}"),
        Kind::ClientReconnecting => format!(
            "{subject} has lost its registration {count} times in ten minutes; check for restarts, pauses and proxy timeouts"
        ),
        Kind::StrayNamespace => format!(
            "clients use the namespace name {subject} as an ID, which puts them into a separate namespace; set their \
             namespace to {reason}; `orana instance list -n id:{subject}` shows them"
        ),
        Kind::AddressConflict => {
            format!("clients on several hosts register {subject}: {reason}; set the IP address that each one registers")
        }
    }
}
