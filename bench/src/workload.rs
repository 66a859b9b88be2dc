//! The requests of each benchmark, and the checks of their answers. The same code runs for both products.

pub(crate) mod nacos_http;
pub(crate) mod nacos_pushes;
pub(crate) mod sdk_calls;
pub(crate) mod zookeeper_creates;
pub(crate) mod zookeeper_reads;
pub(crate) mod zookeeper_start;
pub(crate) mod zookeeper_storm;

use anyhow::Result;
use zookeeper_client::Client;

use crate::product::Product;
use crate::product::zookeeper_servers::ZookeeperServers;
use crate::result::Sample;

/// The number of ZooKeeper sessions, HTTP connections or callers of the SDK that send a load.
const CLIENTS: usize = 64;

/// The number of requests that a ZooKeeper session has in flight.
const REQUESTS_PER_SESSION: usize = 4;

/// One product with the requests of one benchmark.
pub(crate) trait Workload: Sized {
    /// Prepares everything that the rounds share. `count` is the size of a round.
    async fn start(product: Product, count: usize) -> Result<Self>;

    /// Sends the requests of one round, and checks the answers.
    async fn round(&mut self) -> Result<Vec<Sample>>;
}

/// Opens the sessions of a load, and returns one handle for each request in flight. A session ends with its last
/// handle.
async fn open_load_sessions(servers: &ZookeeperServers) -> Result<Vec<Client>> {
    let sessions = servers.open_sessions(CLIENTS).await?;
    let handles = sessions.iter().cycle().take(CLIENTS * REQUESTS_PER_SESSION);
    Ok(handles.cloned().collect())
}
