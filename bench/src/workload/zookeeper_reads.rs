//! Reads over ZooKeeper's protocol: the data of a node, and the providers of a service.

use std::sync::Arc;

use anyhow::{Result, ensure};
use zookeeper_client::{Acls, Client, CreateMode};

use super::{Workload, open_load_sessions};
use crate::load::{self, Caller};
use crate::product::Product;
use crate::product::zookeeper_servers::ZookeeperServers;
use crate::provider_tree::{ProviderRegistrar, ProviderTree};
use crate::result::Sample;

const DATA_NODES: usize = 100;
const DATA_BYTES: usize = 200;

const SERVICES: usize = 20;
const PROVIDERS_PER_SERVICE: usize = 50;

/// `getData` of small nodes.
pub(crate) struct DataReads {
    readers: Vec<DataReader>,
    servers: ZookeeperServers,
    count: usize,
}

/// `getChildren` of services.
pub(crate) struct ListReads {
    readers: Vec<ListReader>,
    servers: ZookeeperServers,
    count: usize,
}

#[derive(Clone)]
struct DataReader {
    session: Client,
}

#[derive(Clone)]
struct ListReader {
    session: Client,
    tree: Arc<ProviderTree>,
}

impl Workload for DataReads {
    async fn start(product: Product, count: usize) -> Result<DataReads> {
        let servers = ZookeeperServers::start(product, 1).await?;
        let writer = servers.open_session().await?;
        let options = CreateMode::Persistent.with_acls(Acls::anyone_all());
        for node in 0..DATA_NODES {
            writer.create(&data_path(node), &data(node), &options).await?;
        }
        let sessions = open_load_sessions(&servers).await?;
        Ok(DataReads {
            readers: sessions.into_iter().map(|session| DataReader { session }).collect(),
            servers,
            count,
        })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        load::measure(self.readers.clone(), self.count, &self.servers.process_ids()?).await
    }
}

impl Caller for DataReader {
    async fn call(&mut self, number: usize) -> Result<()> {
        let node = number % DATA_NODES;
        let (read, _) = self.session.get_data(&data_path(node)).await?;
        ensure!(read == data(node), "node {node} has other data than was written");
        Ok(())
    }
}

impl Workload for ListReads {
    async fn start(product: Product, count: usize) -> Result<ListReads> {
        let servers = ZookeeperServers::start(product, 1).await?;
        let tree = ProviderTree::new(SERVICES * PROVIDERS_PER_SERVICE, SERVICES);
        tree.create_directories(&servers.open_session().await?).await?;
        let sessions = open_load_sessions(&servers).await?;
        let registrars = ProviderRegistrar::for_each(&sessions, &tree, CreateMode::Persistent);
        load::send(registrars, tree.provider_count()).await?;
        let reader = |session| ListReader {
            session,
            tree: Arc::clone(&tree),
        };
        Ok(ListReads {
            readers: sessions.into_iter().map(reader).collect(),
            servers,
            count,
        })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        load::measure(self.readers.clone(), self.count, &self.servers.process_ids()?).await
    }
}

impl Caller for ListReader {
    async fn call(&mut self, number: usize) -> Result<()> {
        let service = number % SERVICES;
        let names = self.session.list_children(self.tree.directory(service)).await?;
        self.tree.check_list(service, &names)
    }
}

fn data_path(node: usize) -> String {
    format!("/node-{node}")
}

fn data(node: usize) -> [u8; DATA_BYTES] {
    [node as u8; DATA_BYTES]
}
