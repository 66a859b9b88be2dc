//! The progress of a drain in words.

use orana_api::drains::{Drain, DrainState, DrainStatus, MissingConsumer};
use orana_api::site_drains::{FollowerDrain, FollowerDrainState};

use crate::args::namespace_args::describe_namespaces;
use crate::terminal::table_cell::TableCell;

/// The address, or the site.
pub(super) fn subject(drain: &Drain) -> String {
    match &drain.whole_site {
        Some(site) => format!("site {site}"),
        None => drain.address.clone(),
    }
}

/// One line, which ends with what the operator may do now.
pub(super) fn describe(status: &DrainStatus) -> String {
    let consumers = &status.consumers;
    let mut parts = vec![format!(
        "{} of {} consumers have the new list",
        consumers.notified, consumers.total
    )];
    parts.extend(status.followers.iter().map(describe_follower));
    if !status.taken_over_by.is_empty() {
        parts.push(format!("taken over by {}", status.taken_over_by.join(", ")));
    }
    if status.drain.whole_site.is_none() {
        let calls = status.calls_last_minute.map(|calls| calls.to_string());
        parts.push(format!(
            "calls in the last minute: {}",
            calls.as_deref().unwrap_or("unknown")
        ));
    }
    let silent = status.unresponsive_members.iter();
    parts.extend(silent.map(|member| format!("member {member} is not responding")));
    parts.push(headline(status));
    let namespaces = describe_namespaces(&status.drain.namespace);
    format!(
        "{} is drained in {namespaces}: {}",
        subject(&status.drain),
        parts.join("; ")
    )
}

fn describe_follower(follower: &FollowerDrain) -> String {
    let FollowerDrain { site, consumers, .. } = follower;
    match follower.state {
        FollowerDrainState::Notifying | FollowerDrainState::Notified => {
            format!("{} of {} in site {site}", consumers.notified, consumers.total)
        }
        FollowerDrainState::Unverified => format!("a member of site {site} is not responding"),
        FollowerDrainState::NoResponse => format!(
            "site {site} is not responding, and may keep its copy until {} (if that site is gone: `orana site forget \
             {site}`)",
            follower.waits_until.text()
        ),
        FollowerDrainState::Expired => format!("site {site} has not confirmed, but its copy should have expired"),
    }
}

fn headline(status: &DrainStatus) -> String {
    match (status.state, &status.drain.remote_site) {
        (DrainState::Safe, None) => "safe to stop".to_owned(),
        (DrainState::Safe, Some(site)) => {
            format!("no calls from this site; drain it in site {site} before you stop it")
        }
        (DrainState::Unverified, _) if status.has_nacos_subscribers => {
            "unverified: consumers on Nacos may still call it".to_owned()
        }
        (DrainState::Unverified, _) => "unverified: their clients may still call it".to_owned(),
        (DrainState::Applying, _) => "consumers are still applying the list".to_owned(),
        (DrainState::Notifying, _) => {
            let mut names: Vec<_> = status.consumers.missing.iter().map(consumer_name).collect();
            for follower in &status.followers {
                let is_open = matches!(
                    follower.state,
                    FollowerDrainState::Notifying | FollowerDrainState::NoResponse
                );
                if is_open && follower.consumers.missing.is_empty() {
                    names.push(format!("site {}", follower.site));
                }
            }
            let interrupted = status.members_missing_clients.iter();
            names.extend(interrupted.map(|member| format!("the clients of member {member} to reconnect or poll")));
            if names.is_empty() {
                "waiting for its clients to fail over".to_owned()
            } else {
                format!("waiting for {}", names.join(", "))
            }
        }
    }
}

fn consumer_name(consumer: &MissingConsumer) -> String {
    let mut name = format!("{} {}", consumer.protocol, consumer.client);
    if let Some(application) = &consumer.application {
        name = format!("{application} {name}");
    }
    if let Some(site) = &consumer.site {
        name = format!("{name} in site {site}");
    }
    name
}

/// What can make calls fail although the drain is safe.
pub(super) fn warnings(status: &DrainStatus) -> Vec<String> {
    let mut warnings = Vec::new();
    if !status.serves_elsewhere.is_empty() {
        let others = status.serves_elsewhere.join(", ");
        warnings.push(format!("the address is still serving in {others}"));
    }
    for follower in status.followers.iter().filter(|one| !one.without_provider.is_empty()) {
        let services = follower.without_provider.join(", ");
        warnings.push(format!("site {} has no instance of {services} left", follower.site));
    }
    warnings
}
