//! The Events page: one timeline of instances, configs, rules, drains and members, grouped by cause.

mod histogram;

use std::collections::BTreeSet;
use std::time::Duration;

use askama::Template;
use orana_api::Timestamp;
use orana_api::events::EventEntry;
use orana_api::findings::ReportedFinding;
use orana_api::findings::Severity;
use orana_api::problems::ListProblems;
use orana_api::timeline::{Delivery, EventType, GetTimeline, Timeline, TimelineEvent};
use orana_core::audit::{AuditEvent, ConfigName, RolloutStep};

use crate::html::Html;
use crate::link::Link;
use crate::page::{Page, PageResponse, PageResult};
use crate::pages::configs::changes;
use crate::request::PageRequest;
use crate::ui::{self, ChartMark, Level};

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
const MAX_NAMED_SERVICES: usize = 3;
const MAX_MARKS: usize = 2;

#[derive(Template)]
#[template(path = "diagnostics/events/timeline.html")]
struct TimelineTemplate<'a> {
    request: &'a PageRequest,
    timeline: &'a Timeline,
    groups: Vec<EventGroup<'a>>,
    /// The same search without the filter by type.
    all_types: &'a Timeline,
    problems: Vec<ReportedFinding>,
    end: Timestamp,
    export: Link,
    periods: [&'static str; 4],
    types: [EventType; 5],
}

/// Events with one cause, the newest one first. There is at least one.
struct EventGroup<'a> {
    events: Vec<&'a TimelineEvent>,
}

pub(crate) async fn open(request: &PageRequest, path: &[&str]) -> PageResult {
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
    let all_types = match query.event_type {
        Some(_) => Some(
            request
                .call_quietly(&GetTimeline {
                    event_type: None,
                    ..query.clone()
                })
                .await?,
        ),
        None => None,
    };
    let problems = problems_after(request, &timeline).await;
    let end = query.to.map_or(request.now, |to| to.resolve(request.now));
    let export = Link::new("/v1/timeline").with("format", "csv");
    let export = FILTERS
        .into_iter()
        .fold(export, |link, name| link.with(name, request.value(name)));
    let template = TimelineTemplate {
        all_types: all_types.as_ref().unwrap_or(&timeline),
        problems,
        end,
        export: export.with("namespace", &request.namespace),
        request,
        timeline: &timeline,
        groups: group_by_cause(&timeline.events),
        periods: PERIODS,
        types: TYPES,
    };
    Page::new(request.say("section-events"), &template).show()
}

/// The open problems, if the timeline has a crash that can have caused one.
async fn problems_after(request: &PageRequest, timeline: &Timeline) -> Vec<ReportedFinding> {
    if timeline.events.iter().all(|event| event.severity != Severity::Critical) {
        return Vec::new();
    }
    let namespace = Some(request.namespace.clone());
    let list = request
        .call_quietly(&ListProblems {
            namespace,
            ..ListProblems::default()
        })
        .await;
    list.map(|list| [list.problems, list.muted].concat())
        .unwrap_or_default()
}

/// Whether there may be earlier events.
fn is_full(timeline: &Timeline) -> bool {
    timeline.page.total == timeline.page.size
}

fn level_of(severity: Severity) -> Level {
    match severity {
        Severity::Critical => Level::Down,
        Severity::Warning => Level::Warn,
        Severity::Info => Level::Idle,
    }
}

/// The config whose rollout has taken a step, and whether that step was its start.
fn rollout_step(event: &TimelineEvent) -> Option<(&ConfigName, bool)> {
    match event.change.as_ref()?.event.as_ref()? {
        AuditEvent::RolloutChanged { config, step } => Some((config, *step == RolloutStep::Started)),
        AuditEvent::RolloutCompleted(config) => Some((config, false)),
        _ => None,
    }
}

/// Whether an earlier step belongs to the rollout of a group, which is complete once it has its start.
fn continues_rollout(group: &EventGroup<'_>, earlier: &TimelineEvent) -> bool {
    let oldest = group.events.last().and_then(|event| rollout_step(event));
    let config = rollout_step(earlier).map(|(config, _)| config);
    oldest.is_some_and(|(own, is_start)| !is_start && Some(own) == config)
}

/// Whether an earlier event of an instance has the same cause as a later one.
fn has_same_cause(later: &TimelineEvent, earlier: &TimelineEvent) -> bool {
    let (Some(one), Some(other)) = (&later.instance, &earlier.instance) else {
        return false;
    };
    let gap = later.at - earlier.at;
    match (later.severity, earlier.severity) {
        (Severity::Critical, Severity::Critical) => gap <= CRASH_GAP,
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
        let has_cause = |group: &&mut EventGroup<'_>| {
            continues_rollout(group, event) || group.events.iter().any(|later| has_same_cause(later, event))
        };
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

    /// The IDs of the services that lost their last instance in these events, and are still down.
    fn down_services<'p>(&self, problems: &'p [ReportedFinding]) -> Vec<&'p str> {
        let is_close = |at: Timestamp| {
            self.events
                .iter()
                .any(|event| at.max(event.at) - at.min(event.at) <= CRASH_GAP)
        };
        let caused = problems
            .iter()
            .filter(|problem| self.level() == Level::Down && problem.at.is_some_and(is_close));
        let down = caused.flat_map(ReportedFinding::down_services);
        down.map(|(id, _)| id)
            .filter(|id| self.instances().any(|entry| entry.service_id == *id))
            .collect()
    }
}

impl TimelineTemplate<'_> {
    fn summary(&self) -> Html {
        let count = if is_full(self.timeline) {
            self.request.say("timeline-summary-latest")
        } else {
            self.request.say("timeline-summary")
        };
        let worst = self.groups.iter().min_by_key(|group| group.level());
        let worst = worst.filter(|group| group.level() <= Level::Warn).map(|group| {
            let sentence = self.request.say("timeline-most-severe");
            sentence
                .markup("event", self.title(group).without_tags())
                .markup("time", ui::exact_time(group.newest().at))
        });
        Html::join([count.count(self.timeline.events.len())].into_iter().chain(worst), " ")
    }

    /// The number of events of one type, or of all. A full page gives only a lower bound.
    fn count(&self, wanted: Option<&EventType>) -> String {
        let is_chosen = wanted.is_some_and(|wanted| self.request.value("type") == wanted.to_string());
        let timeline = if is_chosen { self.timeline } else { self.all_types };
        let events = timeline.events.iter();
        match events
            .filter(|event| wanted.is_none_or(|wanted| *wanted == event.event_type))
            .count()
        {
            count if !is_full(timeline) => count.to_string(),
            0 => String::new(),
            count => format!("{count}+"),
        }
    }

    /// Its labels name the most severe groups, or else the latest changes.
    fn histogram(&self) -> Html {
        let is_notable = |group: &&EventGroup<'_>| group.level() <= Level::Warn || group.newest().instance.is_none();
        let mut notable = Vec::from_iter(self.groups.iter().filter(is_notable));
        notable.sort_by_key(|group| group.level());
        if notable.first().is_some_and(|worst| worst.level() <= Level::Warn) {
            notable.retain(|group| group.level() <= Level::Warn);
        }
        let mut marks = Vec::from_iter(notable.into_iter().take(MAX_MARKS).map(|group| ChartMark {
            at: group.newest().at,
            label: self.title(group).without_tags(),
        }));
        marks.sort_by_key(|mark| mark.at);
        let counted = Vec::from_iter(self.timeline.events.iter().map(|event| (event.at, event.severity)));
        histogram::html(self.request, &counted, &marks, self.end)
    }

    /// The times of the oldest and the newest event.
    fn span(&self) -> Option<(Timestamp, Timestamp)> {
        Some((self.timeline.events.last()?.at, self.timeline.events.first()?.at))
    }

    fn service_names<'i>(&self, ids: impl IntoIterator<Item = &'i str>) -> Html {
        let names = BTreeSet::from_iter(ids.into_iter().map(ui::short_name));
        let named = Html::join(names.iter().take(MAX_NAMED_SERVICES).map(Html::text), ", ");
        match names.len().saturating_sub(MAX_NAMED_SERVICES) {
            0 => named,
            more => self
                .request
                .say("timeline-and-more")
                .markup("names", named)
                .count(more)
                .html(),
        }
    }

    fn consequence(&self, group: &EventGroup<'_>) -> Option<Html> {
        let down = group.down_services(&self.problems);
        let sentence = self.request.say("timeline-went-down");
        (!down.is_empty()).then(|| sentence.markup("services", self.service_names(down)).html())
    }

    /// The second line of a group: what its events were, the author's reason, and the delivery.
    fn details(&self, group: &EventGroup<'_>) -> Html {
        let mut parts = Vec::new();
        if group.events.len() > 1 {
            for kind in BTreeSet::from_iter(group.instances().map(|entry| entry.event)) {
                let count = group.instances().filter(|entry| entry.event == kind).count();
                parts.push(Html::join(
                    [self.request.label("events-kind", kind).html(), Html::text(count)],
                    " × ",
                ));
            }
        }
        let newest = group.newest();
        parts.extend(newest.change.iter().flat_map(|change| &change.reason).map(Html::text));
        parts.extend(newest.delivery.iter().map(|delivery| self.delivery(delivery)));
        Html::join(parts, " · ")
    }

    fn title(&self, group: &EventGroup<'_>) -> Html {
        if group.newest().instance.is_none() || group.events.len() == 1 {
            return self.sentence(group.newest());
        }
        let addresses = BTreeSet::from_iter(group.instances().map(|entry| &entry.address));
        let services = self.service_names(group.instances().map(|entry| entry.service_id.as_str()));
        let sentence = match group.newest().severity {
            Severity::Critical => self.request.say("timeline-lost-together"),
            _ => self.request.say("timeline-instances-changed"),
        };
        sentence.count(addresses.len()).markup("services", services).html()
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
        is_full(self.timeline).then(|| self.request.here().with("to", to))
    }
}

#[cfg(test)]
mod tests {
    use orana_api::Side;
    use orana_api::events::{EventKind, EventOrigin};
    use orana_core::{NamespaceId, Revision};

    use super::*;

    fn event((second, service, severity): (i64, &str, Severity)) -> TimelineEvent {
        let at = Timestamp::from_secs(second);
        let instance = EventEntry {
            pod: None,
            revision: Revision(second),
            at,
            event: EventKind::Expired,
            origin: EventOrigin::Cluster,
            address: format!("h:{second}"),
            namespace: NamespaceId::public(),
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
        use Severity::{Critical, Info};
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
