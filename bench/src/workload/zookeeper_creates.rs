//! Registrations over ZooKeeper's protocol, at one server or at all members of a cluster.
//!
//! The sessions of a round end with it, so each round begins with the same empty tree.

use std::sync::Arc;

use anyhow::Result;
use zookeeper_client::CreateMode;

use super::{Workload, open_load_sessions};
use crate::load;
use crate::product::Product;
use crate::product::zookeeper_servers::ZookeeperServers;
use crate::provider_tree::{ProviderRegistrar, ProviderTree};
use crate::result::Sample;

const PROVIDERS_PER_SERVICE: usize = 100;

pub(crate) type SingleServerCreates = EphemeralCreates<1>;
pub(crate) type ClusterCreates = EphemeralCreates<3>;

/// Creates of ephemeral providers, by sessions that are spread over the members.
pub(crate) struct EphemeralCreates<const MEMBERS: usize> {
    servers: ZookeeperServers,
    tree: Arc<ProviderTree>,
}

impl<const MEMBERS: usize> Workload for EphemeralCreates<MEMBERS> {
    async fn start(product: Product, count: usize) -> Result<Self> {
        let servers = ZookeeperServers::start(product, MEMBERS).await?;
        let tree = ProviderTree::new(count, count.div_ceil(PROVIDERS_PER_SERVICE));
        tree.create_directories(&servers.open_session().await?).await?;
        Ok(EphemeralCreates { servers, tree })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        let sessions = open_load_sessions(&self.servers).await?;
        let registrars = ProviderRegistrar::for_each(&sessions, &self.tree, CreateMode::Ephemeral);
        let samples = load::measure(registrars, self.tree.provider_count(), &self.servers.process_ids()?).await?;

        let observers = self.servers.open_sessions(MEMBERS).await?;
        for observer in &observers {
            self.tree.check_stored(observer).await?;
        }
        drop(sessions);
        for observer in &observers {
            self.tree.wait_until_empty(observer).await?;
        }
        Ok(samples)
    }
}
