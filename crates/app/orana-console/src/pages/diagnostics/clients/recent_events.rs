//! The latest events of one process: its connections, what it has received, and the events of its host's instances.

use std::cmp::Reverse;

use orana_api::Timestamp;
use orana_api::clients::{ClientDetails, UseKind};
use orana_api::events::ListEvents;

use crate::html::Html;
use crate::pages::diagnostics::events;
use crate::request::PageRequest;
use crate::ui::{self, Level};

const MAX_EVENTS: u32 = 8;
/// Bounds the search of the event log.
const PERIOD: &str = "24h";

pub(super) struct RecentEvent {
    pub(super) at: Timestamp,
    pub(super) level: Level,
    pub(super) title: Html,
    pub(super) detail: Html,
}

/// The newest one first.
pub(super) async fn load(request: &PageRequest, details: &ClientDetails) -> Vec<RecentEvent> {
    let query = ListEvents {
        subject: Some(details.host.clone()),
        from: PERIOD.parse().ok(),
        size: Some(MAX_EVENTS),
        ..ListEvents::default()
    };
    let logged = request
        .call_quietly(&query)
        .await
        .into_iter()
        .flat_map(|list| list.entries);
    let mut recent = Vec::from_iter(logged.map(|entry| RecentEvent {
        at: entry.at,
        level: events::level(entry.event),
        title: request.label("events-kind", entry.event).html(),
        detail: Html::text(format!("{} · {}", ui::short_name(&entry.service_id), entry.address)),
    }));
    let followed = details
        .uses
        .iter()
        .filter(|row| matches!(row.kind, UseKind::Listens | UseKind::Subscribes));
    recent.extend(followed.filter_map(|row| {
        Some(RecentEvent {
            at: row.since?,
            level: Level::Idle,
            detail: super::held(request, row)?,
            title: request
                .say("clients-received")
                .with("name", ui::short_name(&row.name))
                .html(),
        })
    }));
    recent.extend(details.connections.iter().filter_map(|one| {
        Some(RecentEvent {
            at: one.client.since?,
            level: Level::Idle,
            title: request
                .say("clients-connected-to")
                .with("member", one.client.member.as_ref()?)
                .html(),
            detail: request.label("protocol", one.client.protocol).html(),
        })
    }));
    recent.sort_by_key(|event| Reverse(event.at));
    recent.truncate(MAX_EVENTS as usize);
    recent
}
