//! Finds the registrations of one connection in one directory. Each registration of a Nacos client replaces those, and both
//! the connection and the directory can have thousands of others. The index follows from the names, so no snapshot has it.

use std::collections::BTreeSet;

use triomphe::Arc;

use crate::id::LeaseId;
use crate::tree::node::NodeSlot;

/// A write while a clone exists copies one of them.
const SHARDS: usize = 256;

/// The connection in a registration's name, its directory, and the registration.
type Entry = (LeaseId, NodeSlot, NodeSlot);

#[derive(Clone)]
pub(crate) struct ClientIndex(Vec<Arc<BTreeSet<Entry>>>);

impl Default for ClientIndex {
    fn default() -> ClientIndex {
        ClientIndex(vec![Arc::default(); SHARDS])
    }
}

impl ClientIndex {
    pub(super) fn insert(&mut self, client: LeaseId, directory: NodeSlot, registration: NodeSlot) {
        Arc::make_mut(&mut self.0[shard_of(client)]).insert((client, directory, registration));
    }

    pub(super) fn remove(&mut self, client: LeaseId, directory: NodeSlot, registration: NodeSlot) {
        Arc::make_mut(&mut self.0[shard_of(client)]).remove(&(client, directory, registration));
    }

    pub(crate) fn registrations(&self, client: LeaseId, directory: NodeSlot) -> impl Iterator<Item = NodeSlot> {
        let all = (client, directory, NodeSlot::ROOT)..=(client, directory, NodeSlot::NONE);
        self.0[shard_of(client)]
            .range(all)
            .map(|(.., registration)| *registration)
    }
}

fn shard_of(client: LeaseId) -> usize {
    client.0.cast_unsigned() as usize % SHARDS
}
