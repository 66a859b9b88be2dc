//! Searches the event logs of all members, and leaves out what the caller may not see.
//!
//! Each member records the events of the replicated log, so the other members only fill the gaps in this member's log. A
//! silent member therefore hides at most its own provisional events and deliveries.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use orana_access::Caller;
use orana_api::timeline::MemberEvent;
use orana_catalog::Exception;
use orana_core::{NamespaceId, Revision, Timestamp};
use orana_member::{MemberQuery, QueryEncoding};
use orana_state::InstanceEvent;
use serde::{Deserialize, Serialize};

use super::order::join_entries;
use super::record::{DeliveryRecord, LogRecord};
use super::store::{EventQuery, StoredEvent};
use crate::fair_share::truncate_fairly;
use crate::kernel::Kernel;
use crate::system::SystemCaller;

/// The most events about itself that a member reports.
const MAX_MEMBER_EVENTS: usize = 200;

/// Records that only the member that wrote them has. The events of instances differ, because every member logs them.
pub struct MemberRecords<T> {
    /// The records of the members that answered.
    pub records: Vec<T>,
    /// The peer addresses of the other members.
    pub silent_members: Vec<String>,
}

#[derive(Serialize, Deserialize)]
struct InstanceEventsQuery(EventQuery);

#[derive(Serialize, Deserialize)]
struct MemberEventsQuery;

#[derive(Serialize, Deserialize)]
struct DeliveriesQuery {
    revisions: BTreeSet<Revision>,
    from: Timestamp,
}

impl MemberQuery for InstanceEventsQuery {
    const NAME: &'static str = "instance-events";
    const ENCODING: QueryEncoding = QueryEncoding::Json;
    type Answer = Vec<StoredEvent<String>>;
}

impl MemberQuery for MemberEventsQuery {
    const NAME: &'static str = "member-events";
    type Answer = Vec<MemberEvent>;
}

impl MemberQuery for DeliveriesQuery {
    const NAME: &'static str = "deliveries";
    type Answer = Vec<DeliveryRecord>;
}

impl Kernel {
    pub(crate) fn answer_event_queries(self: &Arc<Self>) {
        let members = self.members();
        members.answer(self, |kernel, InstanceEventsQuery(query)| {
            Ok(kernel.event_log.search(&query))
        });
        members.answer(self, |kernel, query: DeliveriesQuery| {
            Ok(kernel.event_log.deliveries(&query.revisions, query.from))
        });
        members.answer(self, |kernel, MemberEventsQuery| {
            let member = kernel.members().own_name();
            let describe = |(at, event)| MemberEvent {
                at,
                member: member.clone(),
                event,
            };
            Ok(kernel
                .event_log
                .member_events(MAX_MEMBER_EVENTS)
                .into_iter()
                .map(describe)
                .collect())
        });
    }

    /// The events of instances that the caller may see, each once, the newest one first.
    pub async fn search_events(&self, caller: &Caller, mut query: EventQuery) -> Vec<StoredEvent<String>> {
        query.scopes = caller
            .reading_bindings()
            .map(|binding| binding.scopes.clone())
            .collect();
        let limit = query.limit;
        let is_shared = query.limit_of_a_share.is_some();
        let answers = self.members().ask(&InstanceEventsQuery(query)).await;
        let records = self.records(caller);
        let is_visible = |entry: &StoredEvent<String>| {
            caller.sees(&entry.namespace, &entry.directory)
                && !records.is_protected_directory(&entry.namespace, &entry.directory)
        };
        let mut entries = join_entries(answers.partial().flatten().filter(is_visible).collect());
        if is_shared {
            truncate_fairly(&mut entries, limit, StoredEvent::charge);
        } else {
            entries.truncate(limit);
        }
        if !caller.sees_everything() {
            entries
                .iter_mut()
                .for_each(|entry| hide_drain_author(entry, caller.name()));
        }
        entries
    }

    /// The matching events of all accounts, from the members that answer within `timeout`. They are in no order, and can
    /// repeat.
    pub async fn unfiltered_events(
        &self,
        _: Exception,
        query: EventQuery,
        timeout: Duration,
    ) -> Vec<StoredEvent<String>> {
        let answers = self.members().ask_within(&InstanceEventsQuery(query), timeout).await;
        answers.partial().flatten().collect()
    }

    /// The starts, shutdowns and elections of all members, the newest one first. Every viewer may see them.
    pub async fn member_events(&self) -> MemberRecords<MemberEvent> {
        let answers = self.members().ask(&MemberEventsQuery).await;
        let silent_members = answers.silent_addresses();
        let mut records = Vec::from_iter(answers.partial().flatten());
        records.sort_by(|one, other| (other.at, &other.member).cmp(&(one.at, &one.member)));
        MemberRecords {
            records,
            silent_members,
        }
    }

    /// How the changes with these revisions reached the clients of each member. No change may be older than `from`.
    pub async fn deliveries(
        &self,
        caller: &Caller,
        revisions: BTreeSet<Revision>,
        from: Timestamp,
    ) -> MemberRecords<DeliveryRecord> {
        let answers = self.members().ask(&DeliveriesQuery { revisions, from }).await;
        let records = self.records(caller);
        let is_visible = |record: &DeliveryRecord| {
            let is_protected = match &record.config {
                Some(id) => records.is_protected(id),
                None => records.is_protected_directory(&record.namespace, &record.path),
            };
            !caller.is_guest() && caller.sees(&record.namespace, &record.path) && !is_protected
        };
        MemberRecords {
            silent_members: answers.silent_addresses(),
            records: answers.partial().flatten().filter(is_visible).collect(),
        }
    }
}

impl SystemCaller {
    /// Adds a delivery to this member's event log.
    pub fn record_delivery(&self, record: DeliveryRecord) {
        self.kernel().event_log.append(&LogRecord::Delivery(record));
    }

    /// The namespaces in which the latest drain of an address up to `revision` took out instances. Blocks.
    pub fn drained_namespaces(&self, address: &str, revision: Revision) -> BTreeSet<NamespaceId> {
        self.kernel().event_log.drained_namespaces(address, revision)
    }
}

/// A drain covers an address, and anyone can register there. That must not reveal the account and the host of another
/// team's pipeline.
fn hide_drain_author(entry: &mut StoredEvent<String>, viewer: &str) {
    let [user, ..] = &entry.client;
    if matches!(entry.event, InstanceEvent::Drained | InstanceEvent::Restored) && user != viewer {
        entry.client = Default::default();
    }
}

#[cfg(test)]
mod tests {
    use orana_state::ChangeOrigin;
    use orana_state::registration::PUBLIC_NAMESPACE;

    use super::*;

    #[test]
    fn only_its_author_sees_who_drained() {
        for (event, viewer, expected) in [
            (InstanceEvent::Drained, "ann", "ann"),
            (InstanceEvent::Drained, "eve", ""),
            (InstanceEvent::Restored, "eve", ""),
            (InstanceEvent::Registered, "eve", "ann"),
        ] {
            let mut entry = StoredEvent {
                pod: None,
                revision: Revision(1),
                at: orana_core::Timestamp::UNIX_EPOCH,
                event,
                namespace: PUBLIC_NAMESPACE.to_owned(),
                directory: "/services/shop".to_owned(),
                version: String::new(),
                group: String::new(),
                host: "h".to_owned(),
                port: 1,
                client: ["ann", "ann", "ann"].map(str::to_owned),
                origin: ChangeOrigin::Log,
                account: None,
            };
            hide_drain_author(&mut entry, viewer);
            assert_eq!(entry.client, [expected; 3], "{event:?} {viewer}");
        }
    }
}
