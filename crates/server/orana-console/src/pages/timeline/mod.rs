//! The Events page: one timeline of instances, configs, rules, drains and members, grouped by cause.

mod histogram;

use std::collections::BTreeSet;
use std::time::Duration;

use askama::Template;
use orana_api::events::EventEntry;
use orana_api::problems::ProblemSeverity;
use orana_api::timeline::{Delivery, EventType, GetTimeline, Timeline, TimelineEvent};

use super::changes;
use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult};
use crate::request::PageRequest;
use crate::ui::{self, Level};

const PAGE_SIZE: u32 = 200;
const FILTERS: [&str; 5] = ["q", "type", "problems", "from", "to"];
const PERIODS: [&str; 4] = ["1h", "24h", "7d", "30d"];
const TYPES: [EventType; 5] = [
    EventType::Instance,
    EventType::Config,
    EventType::Rule,
    EventType::Drain,
    EventType::Cluster,
];
/// The leases of one host expire within this time of each other.
const CRASH_GAP: Duration = Duration::from_secs(15);
/// A rolling deployment replaces its next instance within this time.
const DEPLOYMENT_GAP: Duration = Duration::from_mins(2);

#[derive(Template)]
#[template(path = "events/timeline.html")]
struct TimelineTemplate<'a> {
    request: &'a PageRequest,
    timeline: &'a Timeline,
    groups: Vec<EventGroup<'a>>,
    histogram: Html,
    export: Link,
    periods: [&'static str; 4],
    types: [EventType; 5],
}

/// Events with one cause, the newest one first. There is at least one.
struct EventGroup<'a> {
    events: Vec<&'a TimelineEvent>,
}

pub(super) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
    if !path.is_empty() {
        return PageResponse::not_found();
    }
    let query = GetTimeline {
        q: request.text("q"),
        namespace: Some(request.namespace.clone()),
        event_type: request.term("type")?,
        problems: request.flag("problems"),
        from: request.parsed("from")?,
        to: request.parsed("to")?,
        size: Some(PAGE_SIZE),
        format: None,
    };
    let timeline = request.call(&query).await?;
    let counted = Vec::from_iter(timeline.events.iter().map(|event| (event.at, event.severity)));
    let end = query.to.map_or(request.now, |to| to.resolve(request.now));
    let export = Link::new("/v1/timeline").with("format", "csv");
    let export = FILTERS
        .into_iter()
        .fold(export, |link, name| link.with(name, request.value(name)));
    let template = TimelineTemplate {
        histogram: histogram::html(request, &counted, end),
        export: export.with("namespace", &request.namespace),
        request,
        timeline: &timeline,
        groups: group_by_cause(&timeline.events),
        periods: PERIODS,
        types: TYPES,
    };
    Page::new(request.say("section-events"), &template).show()
}

fn level_of(severity: ProblemSeverity) -> Level {
    match severity {
        ProblemSeverity::Critical => Level::Down,
        ProblemSeverity::Warning => Level::Warn,
        ProblemSeverity::Info => Level::Idle,
    }
}

/// Whether an earlier event of an instance has the same cause as a later one.
fn has_same_cause(later: &TimelineEvent, earlier: &TimelineEvent) -> bool {
    let (Some(one), Some(other)) = (&later.instance, &earlier.instance) else {
        return false;
    };
    let gap = later.at - earlier.at;
    match (later.severity, earlier.severity) {
        (ProblemSeverity::Critical, ProblemSeverity::Critical) => gap <= CRASH_GAP,
        _ => {
            (later.severity, later.event_type) == (earlier.severity, earlier.event_type)
                && gap <= DEPLOYMENT_GAP
                && (one.service_id == other.service_id || one.address == other.address)
        }
    }
}

fn group_by_cause(events: &[TimelineEvent]) -> Vec<EventGroup<'_>> {
    let mut groups: Vec<EventGroup<'_>> = Vec::new();
    for event in events {
        let has_cause = |group: &&mut EventGroup<'_>| group.events.iter().any(|later| has_same_cause(later, event));
        match groups.iter_mut().rev().find(has_cause) {
            Some(group) => group.events.push(event),
            None => groups.push(EventGroup { events: vec![event] }),
        }
    }
    groups
}

impl EventGroup<'_> {
    fn newest(&self) -> &TimelineEvent {
        self.events[0]
    }

    fn level(&self) -> Level {
        level_of(self.newest().severity)
    }

    fn icon(&self) -> &'static str {
        match self.newest().event_type {
            EventType::Instance => "server",
            EventType::Config => "file",
            EventType::Rule => "rules",
            EventType::Drain => "drain",
            EventType::Cluster => "cluster",
        }
    }

    fn instances(&self) -> impl Iterator<Item = &EventEntry> {
        self.events.iter().filter_map(|event| event.instance.as_ref())
    }
}

impl TimelineTemplate<'_> {
    fn title(&self, group: &EventGroup<'_>) -> Html {
        if group.events.len() == 1 {
            return self.sentence(group.newest());
        }
        let addresses = BTreeSet::from_iter(group.instances().map(|entry| &entry.address));
        let services = BTreeSet::from_iter(group.instances().map(|entry| ui::short_name(&entry.service_id)));
        let sentence = match group.newest().severity {
            ProblemSeverity::Critical => self.request.say("timeline-lost-together"),
            _ => self.request.say("timeline-instances-changed"),
        };
        let sentence = sentence.count(addresses.len()).number("services", services.len());
        sentence
            .with("service", services.first().map_or("", String::as_str))
            .html()
    }

    fn sentence(&self, event: &TimelineEvent) -> Html {
        let request = self.request;
        match (&event.instance, &event.change, &event.member) {
            (Some(entry), ..) => super::events::sentence(request, entry),
            (_, Some(change), _) => changes::sentence(request, change),
            (.., Some(member)) => request
                .label("timeline-member", member.event)
                .with("member", &member.member)
                .html(),
            _ => Html::text(&event.summary),
        }
    }

    /// The title of a group is a button, which must not contain links.
    fn page(&self, event: &TimelineEvent) -> Link {
        match (&event.instance, &event.change) {
            (Some(entry), _) => self.request.link("/addresses").segment(&entry.address),
            (_, Some(change)) => self.request.link("/changes").segment(&change.id),
            _ => self.request.link("/cluster"),
        }
    }

    fn delivery(&self, delivery: &Delivery) -> Html {
        let notified = self.request.say("timeline-delivered").count(delivery.notified);
        let notified = notified.number("total", delivery.notified + delivery.missed);
        let mut parts = vec![notified.with("time", ui::millis(delivery.within_ms)).html()];
        if delivery.late > 0 {
            let late = self.request.say("timeline-late").count(delivery.late);
            parts.push(ui::state(
                Level::Warn,
                late.with("clients", delivery.late_clients.join(", ")),
            ));
        }
        Html::join(parts, " ")
    }

    /// The page with the events before those of a full page. Events of the same millisecond appear on both.
    fn earlier(&self) -> Option<Link> {
        let (newest, oldest) = (self.timeline.events.first()?, self.timeline.events.last()?);
        let to = oldest.at.min(newest.at - Duration::from_millis(1));
        (self.timeline.page.total == self.timeline.page.size).then(|| self.request.here().with("to", to))
    }
}

#[cfg(test)]
mod tests {
    use orana_api::events::{EventKind, EventOrigin};
    use orana_api::{Side, Timestamp};

    use super::*;

    fn event((second, service, severity): (i64, &str, ProblemSeverity)) -> TimelineEvent {
        let at = Timestamp::from_secs(second);
        let instance = EventEntry {
            revision: second,
            at,
            event: EventKind::Expired,
            origin: EventOrigin::Cluster,
            address: format!("h:{second}"),
            namespace: "public".to_owned(),
            service: service.to_owned(),
            service_id: service.to_owned(),
            side: Side::Provider,
            user: None,
            protocol: None,
            client: None,
        };
        TimelineEvent {
            at,
            event_type: EventType::Instance,
            severity,
            summary: String::new(),
            instance: Some(instance),
            change: None,
            member: None,
            delivery: None,
        }
    }

    #[test]
    fn crashes_are_grouped_by_time_and_other_events_by_service() {
        use ProblemSeverity::{Critical, Info};
        let events = [
            (900, "pay", Critical),
            (899, "cart", Info),
            (890, "ship", Critical),
            (860, "pay", Info),
            (800, "cart", Info),
            (100, "cart", Info),
        ];
        let events = events.map(event);
        let seconds = |group: &EventGroup<'_>| Vec::from_iter(group.events.iter().map(|one| one.at.as_secs()));
        let groups = Vec::from_iter(group_by_cause(&events).iter().map(seconds));
        assert_eq!(groups, [vec![900, 890], vec![899, 800], vec![860], vec![100]]);
    }
}
