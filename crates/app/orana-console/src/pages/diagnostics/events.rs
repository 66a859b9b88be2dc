//! Shows entries of the event log: when and why instances came, changed and went.

use std::time::Duration;

use askama::Template;
use orana_api::Side;
use orana_api::events::{EventEntry, EventKind, EventList, EventOrigin};

use crate::html::Html;
use crate::link::Link;
use crate::request::PageRequest;
use crate::ui::{self, Level};
use crate::words::Sentence;

#[derive(Template)]
#[template(path = "diagnostics/instances/timeline.html")]
struct TimelineTemplate<'a> {
    request: &'a PageRequest,
    entries: &'a [EventEntry],
    names_instances: bool,
}

/// `<ol class="timeline">` with one sentence for each entry.
pub(super) fn timeline(request: &PageRequest, entries: &[EventEntry]) -> Html {
    Html::of(&TimelineTemplate {
        request,
        entries,
        names_instances: true,
    })
}

/// Like [`timeline`], for the page of the instance that all entries are about.
pub(super) fn timeline_of_instance(request: &PageRequest, entries: &[EventEntry]) -> Html {
    Html::of(&TimelineTemplate {
        request,
        entries,
        names_instances: false,
    })
}

/// What happened to which instance, outside a list.
pub(super) fn sentence(request: &PageRequest, entry: &EventEntry) -> Html {
    let template = TimelineTemplate {
        request,
        entries: &[],
        names_instances: true,
    };
    Html::join([template.event(entry), template.subject(entry)], ": ")
}

/// This page with the entries before those of a full `events`. It sets the parameter `to`.
pub(super) fn earlier(request: &PageRequest, events: &EventList) -> Option<Link> {
    let oldest = events.entries.last()?;
    (events.page.total == events.page.size).then(|| request.here().with("to", oldest.at - Duration::from_millis(1)))
}

pub(super) fn level(event: EventKind) -> Level {
    match event {
        EventKind::Registered | EventKind::Renewed | EventKind::Restored => Level::Ok,
        EventKind::Changed | EventKind::Removed | EventKind::Closed => Level::Idle,
        EventKind::Drained => Level::Info,
        EventKind::SelfPreservation | EventKind::MissedHeartbeats | EventKind::Disconnected => Level::Warn,
        EventKind::Expired | EventKind::Hidden => Level::Down,
        EventKind::PodInService => Level::Ok,
        EventKind::PodNotReady | EventKind::PodTerminating | EventKind::PodGone => Level::Info,
        EventKind::PodEvicted => Level::Warn,
        EventKind::PodOutOfMemory => Level::Down,
    }
}

impl TimelineTemplate<'_> {
    fn level(&self, entry: &EventEntry) -> Level {
        level(entry.event)
    }

    fn event(&self, entry: &EventEntry) -> Sentence {
        let event = self.request.label("events-kind", entry.event);
        match entry.origin {
            EventOrigin::Cluster => event,
            origin => self.request.label("events-origin", origin).markup("event", event),
        }
    }

    fn cause(&self, entry: &EventEntry) -> Sentence {
        match (entry.origin, entry.event) {
            (EventOrigin::Provisional, EventKind::SelfPreservation) => self.request.say("events-why-not-heard"),
            (EventOrigin::OtherSite, EventKind::Registered) => self.request.say("events-why-copy-listed"),
            (EventOrigin::OtherSite, EventKind::Removed | EventKind::Closed | EventKind::Expired) => {
                self.request.say("events-why-copy-unlisted")
            }
            (_, event) => self.request.label("events-why", event),
        }
    }

    /// The service may have been removed, so the link is a search.
    fn subject(&self, entry: &EventEntry) -> Sentence {
        let address = Link::new("/addresses")
            .segment(&entry.address)
            .in_namespace(&entry.namespace);
        let services = Link::new("/services")
            .with("q", &entry.service)
            .in_namespace(&entry.namespace);
        let sentence = match entry.side {
            Side::Provider => self.request.say("events-of-provider"),
            Side::Consumer => self.request.say("events-of-consumer"),
        };
        sentence
            .markup("address", ui::link(address, &entry.address))
            .markup("service", ui::link(services, ui::service_name(&entry.service_id)))
            .markup("namespace", self.request.namespace_badge(&entry.namespace))
    }

    fn author(&self, entry: &EventEntry) -> Option<Sentence> {
        let name = entry.user.as_ref().or(entry.client.as_ref())?;
        Some(match &entry.protocol {
            Some(protocol) => self
                .request
                .say("events-by-via")
                .with("name", name)
                .markup("protocol", self.request.label("protocol", protocol)),
            None => self.request.say("events-by").with("name", name),
        })
    }
}
