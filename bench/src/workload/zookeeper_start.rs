//! The start of a server that has data, and its memory afterwards.

use std::sync::Arc;

use anyhow::Result;
use zookeeper_client::CreateMode;

use super::{Workload, open_load_sessions};
use crate::product::Product;
use crate::product::zookeeper_servers::ZookeeperServers;
use crate::provider_tree::{ProviderRegistrar, ProviderTree};
use crate::result::{Metric, Sample};
use crate::{host, load};

const PROVIDERS_PER_SERVICE: usize = 100;

/// Restarts of a server with persistent providers.
pub(crate) struct ServerStart {
    servers: ZookeeperServers,
    tree: Arc<ProviderTree>,
}

impl Workload for ServerStart {
    async fn start(product: Product, count: usize) -> Result<ServerStart> {
        let servers = ZookeeperServers::start(product, 1).await?;
        let tree = ProviderTree::new(count, count.div_ceil(PROVIDERS_PER_SERVICE));
        tree.create_directories(&servers.open_session().await?).await?;
        let sessions = open_load_sessions(&servers).await?;
        let registrars = ProviderRegistrar::for_each(&sessions, &tree, CreateMode::Persistent);
        load::send(registrars, count).await?;
        Ok(ServerStart { servers, tree })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        let start_time = self.servers.restart().await?;
        self.tree.check_stored(&self.servers.open_session().await?).await?;
        let mut resident_bytes = 0;
        for process in self.servers.process_ids()? {
            resident_bytes += host::resident_bytes(process)?;
        }
        Ok(vec![
            Metric::StartTime.sample(start_time.as_secs_f64() * 1e3),
            Metric::ResidentMemory.sample(resident_bytes as f64 / 1e6),
        ])
    }
}
