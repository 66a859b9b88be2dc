//! Joins the events of instances, the audit log and the events of members into one timeline, with deliveries.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orana_access::Caller;
use orana_api::Side;
use orana_api::events::{EventEntry, EventKind, EventOrigin};
use orana_api::findings::Severity;
use orana_api::timeline::{Delivery, EventType, GetTimeline, MemberEvent, MemberEventKind, Timeline, TimelineEvent};
use orana_catalog::{Records, configs_of};
use orana_configs::{AuditSearch, describe_change_row};
use orana_core::Revision;
use orana_core::audit::{AuditCategory, AuditEvent};
use orana_kernel::Blocking;
use orana_kernel::audit::AuditQuery;
use orana_kernel::events::{DeliveryRecord, EventQuery};
use orana_kernel::search_words::SearchWords;
use orana_member::wall_time;
use orana_state::InstanceEvent;
use orana_state::audit::AuditEntry;
use orana_transport::ApiResult;

use super::{describe, is_crash};
use crate::Diagnostics;

const DRAIN_EVENTS: [InstanceEvent; 2] = [InstanceEvent::Drained, InstanceEvent::Restored];
const TROUBLE_EVENTS: [InstanceEvent; 8] = [
    InstanceEvent::Closed,
    InstanceEvent::Expired,
    InstanceEvent::SelfPreservation,
    InstanceEvent::MissedHeartbeats,
    InstanceEvent::Disconnected,
    InstanceEvent::Hidden,
    InstanceEvent::PodOutOfMemory,
    InstanceEvent::PodEvicted,
];

/// `None` for what changes nothing that clients see, such as a login or an export.
pub(crate) fn type_of_change(entry: &AuditEntry) -> Option<EventType> {
    let event = &entry.note.event;
    let is_read = matches!(
        event,
        AuditEvent::ConfigsExported { .. } | AuditEvent::MethodCalled { .. }
    );
    if is_read || !matches!(event.category(), AuditCategory::Change | AuditCategory::Mapping) {
        return None;
    }
    let first_config = configs_of(entry).next();
    Some(match event {
        _ if event.drain().is_some() => EventType::Drain,
        AuditEvent::RoutingChanged { .. } => EventType::Rule,
        _ if first_config.as_ref().is_some_and(|id| id.is_rule()) => EventType::Rule,
        _ if first_config.is_some() => EventType::Config,
        AuditEvent::RolloutChanged { .. } | AuditEvent::RolloutPolicyChanged { .. } => EventType::Config,
        AuditEvent::GateChanged { .. }
        | AuditEvent::ProbePolicyChanged { .. }
        | AuditEvent::ServiceUpdated(_)
        | AuditEvent::ServiceRemoved(_)
        | AuditEvent::ServiceRetired(_) => EventType::Instance,
        _ if event.address().is_some() => EventType::Instance,
        _ => EventType::Cluster,
    })
}

fn of_instance(entry: EventEntry) -> TimelineEvent {
    let severity = match entry.event {
        // A consumer that crashes harms nobody else.
        _ if entry.side == Side::Consumer || entry.origin == EventOrigin::OtherSite => Severity::Info,
        _ if is_crash(&entry) => Severity::Critical,
        EventKind::SelfPreservation | EventKind::MissedHeartbeats | EventKind::Disconnected => Severity::Warning,
        EventKind::PodOutOfMemory | EventKind::PodEvicted => Severity::Warning,
        _ => Severity::Info,
    };
    let origin = match entry.origin {
        EventOrigin::Cluster => "",
        EventOrigin::Provisional => " (provisional)",
        EventOrigin::OtherSite => " (other site)",
    };
    let in_pod = entry
        .pod
        .as_ref()
        .map(|pod| format!(" in the pod {}", pod.name))
        .unwrap_or_default();
    let EventEntry {
        event,
        side,
        address,
        service_id,
        ..
    } = &entry;
    TimelineEvent {
        at: entry.at,
        event_type: match event {
            EventKind::Drained | EventKind::Restored => EventType::Drain,
            _ => EventType::Instance,
        },
        severity,
        summary: format!("{event}{origin}: {side} {address} of {service_id}{in_pod}"),
        instance: Some(entry),
        change: None,
        member: None,
        delivery: None,
    }
}

fn of_change(records: &Records, entry: &AuditEntry) -> Option<TimelineEvent> {
    let change = describe_change_row(records, entry);
    Some(TimelineEvent {
        at: entry.at,
        event_type: type_of_change(entry)?,
        severity: Severity::Info,
        summary: format!("{}: {}", change.action, change.subject),
        instance: None,
        change: Some(change),
        member: None,
        delivery: None,
    })
}

fn of_member(event: MemberEvent) -> TimelineEvent {
    let (severity, what) = match event.event {
        MemberEventKind::Started => (Severity::Info, "started"),
        MemberEventKind::StartedAfterCrash => (Severity::Warning, "started after an unclean shutdown"),
        MemberEventKind::Stopped => (Severity::Info, "shut down"),
        MemberEventKind::Elected => (Severity::Info, "was elected leader"),
        MemberEventKind::QuorumLost => (Severity::Warning, "lost quorum"),
        MemberEventKind::QuorumRestored => (Severity::Info, "has quorum again"),
    };
    TimelineEvent {
        at: event.at,
        event_type: EventType::Cluster,
        severity,
        summary: format!("member {} {what}", event.member),
        instance: None,
        change: None,
        member: Some(event),
        delivery: None,
    }
}

fn revision_of(event: &TimelineEvent) -> Option<Revision> {
    let of_instance = event.instance.as_ref().filter(|entry| entry.side == Side::Provider);
    let of_change = event.change.as_ref().map(|change| change.revision);
    of_instance.map(|entry| entry.revision).or(of_change)
}

/// One command can change many services. The event of an instance gets the delivery of its own service, and a change the
/// sum of all.
fn add_deliveries(events: &mut [TimelineEvent], records: &[DeliveryRecord]) {
    let mut by_revision: BTreeMap<Revision, Vec<&DeliveryRecord>> = BTreeMap::new();
    for record in records {
        by_revision.entry(record.revision).or_default().push(record);
    }
    for event in events {
        let of_command = revision_of(event).and_then(|revision| by_revision.get(&revision));
        let service_id = event.instance.as_ref().map(|entry| &entry.service_id);
        for record in of_command.into_iter().flatten() {
            if service_id.is_none() || service_id == record.service_id.as_ref() {
                event
                    .delivery
                    .get_or_insert_with(Delivery::default)
                    .add(&record.delivery);
            }
        }
    }
}

impl Diagnostics {
    /// Lists the newest events of all types.
    pub async fn timeline(self: &Arc<Self>, caller: &Caller, request: GetTimeline) -> ApiResult<Timeline> {
        caller.run_large_request(self.collect_timeline(caller, request)).await?
    }

    async fn collect_timeline(self: &Arc<Self>, caller: &Caller, request: GetTimeline) -> ApiResult<Timeline> {
        let pages = self.kernel.pages(&request);
        let limit = pages.size()?;
        let now = wall_time();
        let from = request.from.map(|time| time.resolve(now));
        let to = request.to.map(|time| time.resolve(now));
        let text = request.q.unwrap_or_default();
        let (wanted_type, only_problems) = (request.event_type, request.problems);
        let has_type = move |event_type| wanted_type.is_none_or(|wanted| wanted == event_type);

        let mut events = Vec::new();
        let mut unresponsive_members = BTreeSet::new();
        if has_type(EventType::Instance) || has_type(EventType::Drain) {
            let query = EventQuery {
                words: text.clone(),
                namespace: request.namespace.clone(),
                events: match wanted_type {
                    Some(EventType::Drain) => DRAIN_EVENTS.into(),
                    _ if only_problems => TROUBLE_EVENTS.into(),
                    _ => Vec::new(),
                },
                from,
                to,
                limit,
                ..EventQuery::default()
            };
            let entries = self.kernel.search_events(caller, query).await;
            events.extend(entries.iter().map(describe).map(of_instance));
        }
        if has_type(EventType::Cluster) {
            let words = SearchWords::new(Some(&text));
            let found = self.kernel.member_events().await;
            unresponsive_members.extend(found.silent_members);
            let of_members = found.records.into_iter().map(of_member);
            events.extend(of_members.filter(|event| {
                from <= Some(event.at) && to.is_none_or(|to| event.at <= to) && words.occur_in(&event.summary)
            }));
        }
        let changes = AuditQuery {
            namespace: request.namespace,
            hides_routine: true,
            from,
            to,
            before: None,
            limit: if only_problems { 0 } else { limit },
        };
        let records = self.kernel.records(caller);
        let changes = self.run_job(caller, move |_, _| {
            let search = AuditSearch::new(&text, true);
            let entries = changes.search(&records, |entry| {
                type_of_change(entry).is_some_and(has_type) && search.matches(&records, entry)
            });
            Ok(Vec::from_iter(
                entries.iter().filter_map(|entry| of_change(&records, entry)),
            ))
        });
        events.extend(changes.await?);
        events.retain(|event| has_type(event.event_type) && !(only_problems && event.severity == Severity::Info));
        events.sort_by_key(|event| Reverse(event.at));
        events.truncate(limit);

        let revisions = BTreeSet::from_iter(events.iter().filter_map(revision_of));
        let oldest = events.last().map_or(now, |event| event.at);
        let deliveries = self.kernel.deliveries(caller, revisions, oldest).await;
        unresponsive_members.extend(deliveries.silent_members);
        add_deliveries(&mut events, &deliveries.records);
        let selected = pages.of(&events)?;
        Ok(Timeline {
            page: selected.page,
            events: selected.rows,
            unresponsive_members: Vec::from_iter(unresponsive_members),
        })
    }
}
