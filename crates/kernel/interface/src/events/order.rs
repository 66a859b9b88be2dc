//! Joins the entries of several members into one list.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use orana_core::Timestamp;
use orana_state::{ChangeOrigin, InstanceEvent};

use super::store::StoredEvent;

/// Each member of a minority notes a provisional event at its own time. The times differ by less than this.
const SAME_EVENT_WINDOW: Duration = Duration::from_secs(1);

/// Each event once, the newest one first. The entries of the log keep its order. Provisional ones have no place in
/// the log, so their time decides.
pub fn join_entries(entries: Vec<StoredEvent<String>>) -> Vec<StoredEvent<String>> {
    let (provisional, mut logged): (Vec<_>, Vec<_>) = entries
        .into_iter()
        .partition(|entry| entry.origin == ChangeOrigin::Provisional);
    logged.sort_unstable_by(|one, other| other.cmp(one));
    logged.dedup();
    let mut provisional = without_repetitions(provisional).into_iter().peekable();
    let mut joined = Vec::new();
    for entry in logged {
        while let Some(later) = provisional.next_if(|next| next.at > entry.at) {
            joined.push(later);
        }
        joined.push(entry);
    }
    joined.extend(provisional);
    joined
}

/// Sorts provisional entries, the newest one first.
fn without_repetitions(mut entries: Vec<StoredEvent<String>>) -> Vec<StoredEvent<String>> {
    // The sort is stable, so the events of one millisecond keep the order of their member.
    entries.sort_by_key(|entry| Reverse(entry.at));
    let mut latest: BTreeMap<_, (InstanceEvent, Timestamp)> = BTreeMap::new();
    entries.retain(|entry| {
        let instance = (
            entry.namespace.clone(),
            entry.directory.clone(),
            entry.address().to_string(),
        );
        let is_repeated = latest
            .get(&instance)
            .is_some_and(|(event, at)| *event == entry.event && *at - entry.at < SAME_EVENT_WINDOW);
        if !is_repeated {
            latest.insert(instance, (entry.event, entry.at));
        }
        !is_repeated
    });
    entries
}

#[cfg(test)]
mod tests {
    use orana_core::Revision;
    use orana_state::InstanceEvent::{Expired, Registered, Removed};

    use super::*;

    /// Revision, time, event and port. The revision 0 is provisional.
    type Row = (i64, i64, InstanceEvent, u16);

    fn join(rows: &[Row]) -> Vec<Row> {
        let entries = rows.iter().map(|&(revision, at, event, port)| StoredEvent {
            pod: None,
            revision: Revision(revision),
            at: Timestamp::from_millis(at),
            event,
            namespace: "public".to_owned(),
            directory: "/services/shop".to_owned(),
            version: String::new(),
            group: String::new(),
            host: "h".to_owned(),
            port,
            client: Default::default(),
            account: None,
            origin: match revision {
                0 => ChangeOrigin::Provisional,
                _ => ChangeOrigin::Log,
            },
        });
        let joined = join_entries(entries.collect()).into_iter();
        joined
            .map(|entry| (entry.revision.0, entry.at.as_millis(), entry.event, entry.port))
            .collect()
    }

    #[test]
    fn provisional_entries_stand_at_their_time_between_those_of_the_log() {
        let before = (1, 1_000, Registered, 1);
        let outage = (0, 5_000, Registered, 2);
        let merge = (2, 9_000, Registered, 2);
        let next_outage = (0, 12_000, Removed, 2);
        assert_eq!(
            join(&[outage, before, merge, next_outage, merge, before]),
            [next_outage, merge, outage, before]
        );
    }

    #[test]
    fn an_event_that_two_members_of_a_minority_have_noted_is_listed_once() {
        let expiry = (0, 5_100, Expired, 1);
        let of_other_instance = (0, 5_050, Expired, 2);
        let at_other_member = (0, 5_000, Expired, 1);
        let earlier_expiry = (0, 1_000, Expired, 1);
        assert_eq!(
            join(&[expiry, of_other_instance, earlier_expiry, at_other_member]),
            [expiry, of_other_instance, earlier_expiry]
        );
        let restart = [(0, 30, Registered, 1), (0, 20, Removed, 1), (0, 10, Registered, 1)];
        assert_eq!(join(&restart), restart);
    }
}
