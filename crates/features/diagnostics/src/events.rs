//! The event log: when and why instances came, changed and went. Each member keeps its own, and a request joins
//! them.

mod deliveries;
mod timeline;

use std::sync::Arc;

use orana_access::Caller;
use orana_api::events::{EventEntry, EventKind, EventList, EventOrigin, ListEvents};
use orana_api::processes::Pod;
use orana_api::{Side, TextList};
use orana_core::{NamespaceId, percent};
use orana_kernel::events::{EventQuery, StoredEvent};
use orana_member::wall_time;
use orana_state::{ChangeOrigin, InstanceEvent};
use orana_transport::ApiResult;

use crate::Diagnostics;

pub(crate) use deliveries::DeliveryTracker;
pub(crate) use timeline::type_of_change;

/// Whether an instance went without a deregistration. A client that closes its own session or lease has not crashed.
pub(crate) fn is_crash(entry: &EventEntry) -> bool {
    match entry.event {
        EventKind::Expired | EventKind::Hidden => true,
        EventKind::Closed => entry.protocol.is_none(),
        _ => false,
    }
}

fn describe_event(event: InstanceEvent) -> EventKind {
    match event {
        InstanceEvent::Registered => EventKind::Registered,
        InstanceEvent::Changed => EventKind::Changed,
        InstanceEvent::Removed => EventKind::Removed,
        InstanceEvent::Closed => EventKind::Closed,
        InstanceEvent::Expired => EventKind::Expired,
        InstanceEvent::SelfPreservation => EventKind::SelfPreservation,
        InstanceEvent::MissedHeartbeats => EventKind::MissedHeartbeats,
        InstanceEvent::Renewed => EventKind::Renewed,
        InstanceEvent::Drained => EventKind::Drained,
        InstanceEvent::Restored => EventKind::Restored,
        InstanceEvent::Disconnected => EventKind::Disconnected,
        InstanceEvent::Hidden => EventKind::Hidden,
        InstanceEvent::PodNotReady => EventKind::PodNotReady,
        InstanceEvent::PodTerminating => EventKind::PodTerminating,
        InstanceEvent::PodGone => EventKind::PodGone,
        InstanceEvent::PodInService => EventKind::PodInService,
        InstanceEvent::PodOutOfMemory => EventKind::PodOutOfMemory,
        InstanceEvent::PodEvicted => EventKind::PodEvicted,
    }
}

pub(crate) fn describe(entry: &StoredEvent<String>) -> EventEntry {
    let name = entry.service_name();
    let (origin, author) = match entry.origin {
        ChangeOrigin::Log => (EventOrigin::Cluster, entry.client.clone()),
        ChangeOrigin::Provisional => (EventOrigin::Provisional, entry.client.clone()),
        ChangeOrigin::OtherSite => (EventOrigin::OtherSite, Default::default()),
    };
    let [user, protocol, client] = author.map(|text| Some(text).filter(|text| !text.is_empty()));
    EventEntry {
        revision: entry.revision,
        at: entry.at,
        event: describe_event(entry.event),
        origin,
        address: entry.address().to_string(),
        namespace: NamespaceId::from_stored(entry.client_namespace()),
        service: percent::decode(name).unwrap_or(name.into()).into_owned(),
        service_id: entry.service_id().to_string(),
        side: if entry.is_consumer() {
            Side::Consumer
        } else {
            Side::Provider
        },
        pod: entry
            .pod
            .clone()
            .map(|[name, workload, node]| Pod { name, workload, node }),
        user,
        protocol,
        client,
    }
}

/// The event log knows directories, so the id of a service also stands for its name or its interface.
fn subjects_of(text: &str) -> Vec<String> {
    let TextList(mut subjects) = TextList::split(text);
    for subject in subjects.clone() {
        let name = subject.rsplitn(3, '@').nth(2).unwrap_or(&subject);
        let parts: Vec<&str> = name.split(':').collect();
        let directory_name = if let [interface, _, _] = parts[..] {
            interface
        } else {
            name
        };
        if directory_name != subject {
            subjects.push(directory_name.to_owned());
        }
    }
    subjects
}

/// The namespace in the id of a service, if the text has one subject.
fn namespace_of(text: &str) -> Option<NamespaceId> {
    let parts: Vec<&str> = text.rsplitn(3, '@').collect();
    match parts[..] {
        [namespace, _, _] if !text.contains(',') => Some(NamespaceId::from_stored(namespace)),
        _ => None,
    }
}

impl Diagnostics {
    /// Lists the newest entries of the event log.
    pub async fn list_events(self: &Arc<Self>, caller: &Caller, request: ListEvents) -> ApiResult<EventList> {
        let pages = self.kernel.pages(&request);
        let now = wall_time();
        let subject = request.subject.as_deref().unwrap_or_default();
        let query = EventQuery {
            subjects: subjects_of(subject),
            namespace: request.namespace.or_else(|| namespace_of(subject)),
            from: request.from.map(|time| time.resolve(now)),
            to: request.to.map(|time| time.resolve(now)),
            limit: pages.size()?,
            ..EventQuery::default()
        };
        let selected = pages.describing(&self.kernel.search_events(caller, query).await, describe)?;
        Ok(EventList {
            page: selected.page,
            entries: selected.rows,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_a_service_stands_for_its_directory() {
        for (text, expected) in [
            ("", &[][..]),
            ("10.0.0.1:80,shop", &["10.0.0.1:80", "shop"]),
            ("a.B:1:", &["a.B:1:", "a.B"]),
            ("shop@G@dev", &["shop@G@dev", "shop"]),
        ] {
            assert_eq!(subjects_of(text), expected, "{text}");
        }
    }
}
