//! Shows entries of the event log: when and why instances came, changed and went.

use askama::Template;
use orana_api::Side;
use orana_api::journal::{EventOrigin, Journal, JournalEntry, JournalEvent};

use crate::html::Html;
use crate::link::Link;
use crate::request::PageRequest;
use crate::ui::{self, Level};
use crate::words::Sentence;

#[derive(Template)]
#[template(path = "instances/timeline.html")]
struct TimelineTemplate<'a> {
    request: &'a PageRequest,
    entries: &'a [JournalEntry],
    names_instances: bool,
}

/// `<ol class="timeline">` with one sentence for each entry.
pub(super) fn timeline(request: &PageRequest, entries: &[JournalEntry]) -> Html {
    Html::of(&TimelineTemplate {
        request,
        entries,
        names_instances: true,
    })
}

/// Like [`timeline`], for the page of the instance that all entries are about.
pub(super) fn timeline_of_instance(request: &PageRequest, entries: &[JournalEntry]) -> Html {
    Html::of(&TimelineTemplate {
        request,
        entries,
        names_instances: false,
    })
}

/// This page with the entries before those of a full `journal`. It sets the parameter `to`.
pub(super) fn earlier(request: &PageRequest, journal: &Journal) -> Option<Link> {
    let oldest = journal.entries.last()?;
    (journal.page.total == journal.page.size).then(|| request.here().with("to", oldest.at - 1))
}

pub(super) fn level(event: JournalEvent) -> Level {
    match event {
        JournalEvent::Registered | JournalEvent::Renewed | JournalEvent::Restored => Level::Ok,
        JournalEvent::Changed | JournalEvent::Removed | JournalEvent::Closed => Level::Idle,
        JournalEvent::Drained => Level::Info,
        JournalEvent::SelfPreservation | JournalEvent::MissedHeartbeats | JournalEvent::Disconnected => Level::Warn,
        JournalEvent::Expired | JournalEvent::Hidden => Level::Down,
    }
}

impl TimelineTemplate<'_> {
    fn level(&self, entry: &JournalEntry) -> Level {
        level(entry.event)
    }

    fn event(&self, entry: &JournalEntry) -> Sentence {
        let event = self.request.label("journal-event", entry.event);
        match entry.origin {
            EventOrigin::Cluster => event,
            origin => self.request.label("journal-origin", origin).markup("event", event),
        }
    }

    fn cause(&self, entry: &JournalEntry) -> Sentence {
        match (entry.origin, entry.event) {
            (EventOrigin::Provisional, JournalEvent::SelfPreservation) => self.request.say("journal-why-not-heard"),
            (EventOrigin::OtherSite, JournalEvent::Registered) => self.request.say("journal-why-copy-listed"),
            (EventOrigin::OtherSite, JournalEvent::Removed | JournalEvent::Closed | JournalEvent::Expired) => {
                self.request.say("journal-why-copy-unlisted")
            }
            (_, event) => self.request.label("journal-why", event),
        }
    }

    /// The event log knows the interface, which several services can have, so the link is a search.
    fn subject(&self, entry: &JournalEntry) -> Sentence {
        let address = Link::new("/addresses")
            .segment(&entry.address)
            .in_namespace(&entry.namespace);
        let services = Link::new("/services")
            .with("q", &entry.service)
            .in_namespace(&entry.namespace);
        let sentence = match entry.side {
            Side::Provider => self.request.say("journal-of-provider"),
            Side::Consumer => self.request.say("journal-of-consumer"),
        };
        sentence
            .markup("address", ui::link(address, &entry.address))
            .markup("service", ui::link(services, &entry.service))
            .markup("namespace", self.request.namespace_badge(&entry.namespace))
    }

    fn author(&self, entry: &JournalEntry) -> Option<Sentence> {
        let name = entry.user.as_ref().or(entry.client.as_ref())?;
        Some(match &entry.protocol {
            Some(protocol) => self
                .request
                .say("journal-by-via")
                .with("name", name)
                .markup("protocol", self.request.label("protocol", protocol)),
            None => self.request.say("journal-by").with("name", name),
        })
    }
}
