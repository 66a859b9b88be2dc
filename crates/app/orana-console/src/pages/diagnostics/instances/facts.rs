//! The key facts of an instance in the words of its protocol, and the reason for its state.

use std::collections::BTreeSet;

use orana_api::Protocol;
use orana_api::instance_details::{InstanceDetails, StateCause};
use orana_api::services::HealthCheck;
use orana_api::traffic::{InstanceShare, WeightCause};
use orana_core::Address;

use crate::html::Html;
use crate::request::PageRequest;
use crate::ui;
use crate::words::Sentence;

/// One of the `.figures`.
pub(super) struct Figure {
    pub(super) label: Sentence,
    pub(super) value: Html,
    pub(super) note: Html,
}

/// `share` is what consumers make of the instance.
pub(super) fn figures(request: &PageRequest, details: &InstanceDetails, share: Option<&InstanceShare>) -> [Figure; 5] {
    [
        own_status(request, details),
        sign_of_life(request, details),
        registration(request, details),
        weight(request, details, share),
        running(request, details),
    ]
}

/// The end of the id of the message with the status that Nacos clients read.
fn nacos_status(is_enabled: bool, is_healthy: bool) -> &'static str {
    match (is_enabled, is_healthy) {
        (true, true) => "enabled-healthy",
        (true, false) => "enabled-unhealthy",
        (false, true) => "disabled-healthy",
        (false, false) => "disabled-unhealthy",
    }
}

fn own_status(request: &PageRequest, details: &InstanceDetails) -> Figure {
    let (value, note) = match details.process.registered_through {
        Protocol::Eureka => (Html::text(&details.status), request.say("instances-status-of-eureka")),
        Protocol::Nacos => {
            let status = request.label("instances-status", nacos_status(details.enabled, details.healthy));
            (status.html(), request.say("instances-status-of-nacos"))
        }
        _ if !details.enabled => (
            request.say("instances-state-disabled").html(),
            request.say("instances-status-off"),
        ),
        _ if !details.healthy => (
            request.say("instances-state-unhealthy").html(),
            request.say("instances-status-on"),
        ),
        _ => (
            request.say("instances-status-up").html(),
            request.say("instances-status-on"),
        ),
    };
    Figure {
        label: request.say("instances-own-status"),
        value,
        note: note.html(),
    }
}

pub(crate) fn check_name(request: &PageRequest, check: Option<&HealthCheck>) -> Sentence {
    match check {
        Some(HealthCheck::Tcp) => request.say("instances-check-tcp"),
        Some(HealthCheck::Http { path }) => request.say("instances-check-http-of").with("path", path),
        Some(HealthCheck::None) | None => request.say("instances-check-none"),
    }
}

fn sign_of_life(request: &PageRequest, details: &InstanceDetails) -> Figure {
    let Some(lease_ms) = details.lease_ms else {
        let note = match details.check {
            Some(HealthCheck::None) | None => request.say("instances-check-never"),
            Some(_) => request.say("instances-check-interval"),
        };
        return Figure {
            label: request.say("instances-check"),
            value: check_name(request, details.check.as_ref()).html(),
            note: note.html(),
        };
    };
    let value = match details.renewed_ms_ago {
        Some(age) => request.say("instances-ago").markup("duration", request.duration(age)),
        None => request.say("instances-heartbeat-elsewhere"),
    };
    // The lease of a remote instance is that of its link.
    let label = match details.process.site {
        Some(_) => request.say("sites-last-response"),
        None => request.say("instances-heartbeat"),
    };
    Figure {
        label,
        value: value.html(),
        note: request
            .say("instances-expires")
            .markup("duration", request.duration(lease_ms))
            .html(),
    }
}

fn registration(request: &PageRequest, details: &InstanceDetails) -> Figure {
    let process = &details.process;
    let protocols = process.registrations.iter().map(|one| one.protocol);
    let protocols = BTreeSet::from_iter(protocols);
    let protocols = Html::join(
        protocols
            .into_iter()
            .map(|protocol| request.label("protocol", protocol)),
        ", ",
    );
    let (value, note) = if let Some(site) = &process.site {
        (
            request.say("sites-registered-at").with("site", site),
            request.say("sites-changed-there"),
        )
    } else if details.persistent {
        (request.say("instances-persistent-via"), request.say("instances-stays"))
    } else {
        let address = Address::parse(&process.address);
        let clients = request.link("/clients").with("q", &*address.host);
        (
            request.say("instances-ephemeral-via"),
            request.say("instances-clients-of-host").with("link", clients),
        )
    };
    Figure {
        label: request.say("instances-registration"),
        value: value.markup("protocol", protocols).html(),
        note: note.html(),
    }
}

fn weight(request: &PageRequest, details: &InstanceDetails, share: Option<&InstanceShare>) -> Figure {
    let effective = share
        .map(|share| share.weight)
        .or(details.process.weight)
        .unwrap_or_default();
    let registered = ui::number(details.registered_weight);
    let note = match details.process.weight {
        Some(set) if set != details.registered_weight => {
            request.say("instances-weight-set").with("set", ui::number(set))
        }
        _ => request.say("instances-weight-registered"),
    };
    let value = match share.and_then(|share| share.cause) {
        Some(WeightCause::Rule) => request.say("instances-weight-by-rule"),
        _ => request.say("instances-weight-and-share"),
    };
    let value = value.with("share", ui::percent(share.map_or(0.0, |share| share.share)));
    Figure {
        label: request.say("instances-effective-weight"),
        value: value.with("weight", ui::number(effective)).html(),
        note: note.with("weight", registered).html(),
    }
}

fn running(request: &PageRequest, details: &InstanceDetails) -> Figure {
    let process = &details.process;
    let mut notes = Vec::new();
    if let Some(build) = &process.build {
        notes.push(request.say("instances-revision").with("revision", build));
    }
    if !process.release.is_empty() {
        notes.push(request.say("instances-release").with("release", &process.release));
    } else if process.registered_through == Protocol::Nacos {
        notes.push(
            request
                .say("instances-in-cluster")
                .with("cluster", process.zone.as_deref().unwrap_or("DEFAULT")),
        );
    } else if let Some(zone) = &process.zone {
        notes.push(request.say("instances-in-zone").with("zone", zone));
    }
    if let Some(port) = process.tls_port {
        notes.push(request.say("instances-tls-port").with("port", port));
    }
    let label = if details.persistent {
        request.say("instances-registered-for")
    } else {
        request.say("instances-running-for")
    };
    Figure {
        label,
        value: request.age(process.started_at).html(),
        note: Html::join(notes, ", "),
    }
}

/// The heading of the notice that says why the instance is not up.
pub(super) fn cause_heading(request: &PageRequest, details: &InstanceDetails, cause: StateCause) -> Sentence {
    let process = &details.process;
    request
        .label("instances-cause", cause)
        .with("name", process.disabled_by.as_deref().unwrap_or_default())
        .markup("time", ui::time(process.disabled_at.unwrap_or_default()))
        .markup("check", check_name(request, details.check.as_ref()))
}
