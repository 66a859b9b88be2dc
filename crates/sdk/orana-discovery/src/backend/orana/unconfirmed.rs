//! The changes of a session that only a member without quorum may have. It loses them if it restarts, while the
//! lease from before the outage goes on. So the session repeats them on each new connection, until a renewal shows
//! that their member has quorum.

use std::collections::HashMap;
use std::sync::Arc;

use orana_api::instances::InstanceRequest;
use parking_lot::Mutex;

/// A request for one instance of the lease of a session.
#[derive(Debug, PartialEq)]
pub(super) enum LeaseChange {
    Register(Box<InstanceRequest>),
    Deregister { service: String, id: String },
}

/// The last change of each instance. Connections are named by their numbers within the session.
#[derive(Default)]
pub(super) struct UnconfirmedChanges(Mutex<HashMap<InstanceKey, Entry>>);

/// The service and the id.
pub(super) type InstanceKey = (String, String);

struct Entry {
    change: Arc<LeaseChange>,
    /// The connection that has acknowledged it. `None` if the repetition of an earlier change can have overtaken it.
    connection: Option<u64>,
}

impl LeaseChange {
    pub(super) fn key(&self) -> InstanceKey {
        match self {
            LeaseChange::Register(request) => {
                let id = request.id.as_ref().or(request.address.as_ref());
                (request.service.clone(), id.cloned().unwrap_or_default())
            }
            LeaseChange::Deregister { service, id } => (service.clone(), id.clone()),
        }
    }
}

impl UnconfirmedChanges {
    /// Whether an earlier change of the same instance waits for its repetition, or is being repeated.
    pub(super) fn can_be_overtaken(&self, change: &LeaseChange, connection: u64) -> bool {
        let entries = self.0.lock();
        let earlier = entries.get(&change.key());
        earlier.is_some_and(|entry| entry.connection != Some(connection))
    }

    /// Records an acknowledged change. Without a connection, it is repeated in any case.
    pub(super) fn insert(&self, change: LeaseChange, connection: Option<u64>) {
        let change = Arc::new(change);
        self.0.lock().insert(change.key(), Entry { change, connection });
    }

    /// The changes that this connection has not acknowledged.
    pub(super) fn due(&self, connection: u64) -> Vec<Arc<LeaseChange>> {
        self.select(|entry| entry.connection != Some(connection))
    }

    /// The changes that this connection has acknowledged.
    pub(super) fn acknowledged(&self, connection: u64) -> Vec<Arc<LeaseChange>> {
        self.select(|entry| entry.connection == Some(connection))
    }

    /// Records a repetition, unless a later change has replaced this one.
    pub(super) fn mark_repeated(&self, change: &Arc<LeaseChange>, connection: u64) {
        if let Some(entry) = self.0.lock().get_mut(&change.key())
            && Arc::ptr_eq(&entry.change, change)
        {
            entry.connection = Some(connection);
        }
    }

    /// Forgets a change, unless a later one has replaced it.
    pub(super) fn remove(&self, change: &Arc<LeaseChange>) {
        let key = change.key();
        let mut entries = self.0.lock();
        if entries
            .get(&key)
            .is_some_and(|entry| Arc::ptr_eq(&entry.change, change))
        {
            entries.remove(&key);
        }
    }

    fn select(&self, is_wanted: impl Fn(&Entry) -> bool) -> Vec<Arc<LeaseChange>> {
        let entries = self.0.lock();
        let wanted = entries.values().filter(|entry| is_wanted(entry));
        wanted.map(|entry| Arc::clone(&entry.change)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn registration() -> LeaseChange {
        LeaseChange::Register(Box::new(InstanceRequest {
            service: "shop".to_owned(),
            address: Some("a:1".to_owned()),
            ..InstanceRequest::default()
        }))
    }

    fn deregistration() -> LeaseChange {
        LeaseChange::Deregister {
            service: "shop".to_owned(),
            id: "a:1".to_owned(),
        }
    }

    #[test]
    fn a_change_is_due_on_each_new_connection_until_it_is_confirmed() {
        let changes = UnconfirmedChanges::default();
        changes.insert(registration(), Some(0));
        assert!(changes.due(0).is_empty());
        assert!(changes.acknowledged(1).is_empty());
        changes.mark_repeated(&changes.due(1)[0], 1);
        assert!(changes.due(1).is_empty());
        assert_eq!(changes.due(2).len(), 1);
        changes.remove(&changes.acknowledged(1)[0]);
        assert!(changes.due(2).is_empty());
    }

    #[test]
    fn a_change_during_the_repetition_of_an_earlier_one_is_repeated_after_it() {
        let changes = UnconfirmedChanges::default();
        changes.insert(registration(), Some(0));
        assert!(!changes.can_be_overtaken(&deregistration(), 0));
        let earlier = changes.due(1).remove(0);
        assert!(changes.can_be_overtaken(&deregistration(), 1));
        changes.insert(deregistration(), None);
        changes.mark_repeated(&earlier, 1);
        changes.remove(&earlier);
        assert_eq!(changes.due(1), [Arc::new(deregistration())]);
    }
}
