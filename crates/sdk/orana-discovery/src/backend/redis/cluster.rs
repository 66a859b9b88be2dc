//! Redis Cluster. The crate `redis` finds the nodes and follows redirections; this file gives it our sockets.
//!
//! The loss of any master's socket fails the whole connection, although the crate could replace it. A master that
//! has died may have lost writes and messages, so the session has to renew and read everything.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use futures_util::future::try_join_all;
use parking_lot::Mutex;
use redis::aio::ConnectionLike;
use redis::cluster::ClusterClient;
use redis::cluster_async::{ClusterConnection, Connect};
use redis::cluster_routing::{
    MultipleNodeRoutingInfo, ResponsePolicy, Route, RoutingInfo, SingleNodeRoutingInfo, Slot, SlotAddr,
};
use redis::{
    Arg, AsyncConnectionConfig, Cmd, ConnectionAddr, ConnectionInfo, IntoConnectionInfo, Pipeline, RedisError,
    RedisFuture, RedisResult, Value, cmd,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::failure::RedisConnectionError;
use super::server_connection::{ServerConnection, pipeline, role_name};
use super::settings::RedisSettings;
use super::socket::SocketMonitor;
use crate::backend::reconnect_loop::SessionError;
use crate::backend::server_address::ServerAddress;

/// How often the crate repeats a command. After that, the session reconnects.
const MAX_RETRIES: u32 = 5;
/// The delays between them while the cluster is busy, in milliseconds.
const MIN_RETRY_DELAY_MS: u64 = 50;
const MAX_RETRY_DELAY_MS: u64 = 500;
/// Bounds the sockets that a server can make us open by announcing nodes. Redis Cluster is made for 1000 nodes, and
/// the crate may open a new connection before it drops the old one.
const MAX_NODE_CONNECTIONS: usize = 2000;

/// The connectors of all open clusters. The crate passes no context to [`Connect`] but the credentials, so it
/// gets the key in this table as its user name.
static CONNECTORS: Mutex<BTreeMap<String, Weak<NodeConnector>>> = Mutex::new(BTreeMap::new());
static NEXT_CONNECTOR: AtomicU64 = AtomicU64::new(0);

/// The connections to all nodes of a cluster.
pub(super) struct RedisCluster {
    nodes: ClusterConnection<NodeConnection>,
    connector: Arc<NodeConnector>,
}

/// Opens the connections of one cluster.
struct NodeConnector {
    key: String,
    settings: Arc<RedisSettings>,
    monitor: Arc<SocketMonitor>,
    /// One permit for each open connection.
    permits: Arc<Semaphore>,
}

/// The connection to one node.
#[derive(Clone)]
struct NodeConnection {
    server: ServerConnection,
    /// Whether the node has confirmed a `WATCH` since the last transaction.
    is_watching: Arc<AtomicBool>,
    _permit: Arc<OwnedSemaphorePermit>,
}

impl RedisCluster {
    /// Connects to the nodes that `seed` knows. Their sockets report to `monitor`.
    pub(super) async fn connect(
        settings: &Arc<RedisSettings>,
        seed: &ServerAddress,
        monitor: &Arc<SocketMonitor>,
    ) -> Result<RedisCluster, RedisConnectionError> {
        let connector = Arc::new(NodeConnector {
            key: NEXT_CONNECTOR.fetch_add(1, Ordering::Relaxed).to_string(),
            settings: Arc::clone(settings),
            monitor: Arc::clone(monitor),
            permits: Arc::new(Semaphore::new(MAX_NODE_CONNECTIONS)),
        });
        CONNECTORS
            .lock()
            .insert(connector.key.clone(), Arc::downgrade(&connector));
        let client = ClusterClient::builder([(seed.host.to_string(), seed.port)])
            .username(&connector.key)
            .retries(MAX_RETRIES)
            .min_retry_wait(MIN_RETRY_DELAY_MS)
            .max_retry_wait(MAX_RETRY_DELAY_MS)
            .build()?;
        let nodes = client.get_async_generic_connection::<NodeConnection>();
        let nodes = monitor.supervise(settings.request_timeout, nodes).await?;
        Ok(RedisCluster { nodes, connector })
    }

    /// Sends each command to the master of its first argument. Commands for one slot run in their order.
    pub(super) async fn send_all(&self, commands: &[Cmd]) -> RedisResult<Vec<Value>> {
        // All clients ask the same master for the time.
        let keyless_slot = Slot::for_key(&*self.connector.settings.root);
        let mut queues: HashMap<Slot, Vec<(usize, Cmd)>> = HashMap::new();
        for (position, command) in commands.iter().enumerate() {
            let slot = word(command, 1).map_or(keyless_slot, Slot::for_key);
            queues.entry(slot).or_default().push((position, command.clone()));
        }
        let mut sends = Vec::new();
        for (slot, queue) in queues {
            sends.push(self.send_queue(slot, queue));
        }
        let replies: BTreeMap<usize, Value> = try_join_all(sends).await?.into_iter().flatten().collect();
        Ok(replies.into_values().collect())
    }

    /// No pipeline, because a redirection holds for one command only while a slot moves.
    async fn send_queue(&self, slot: Slot, queue: Vec<(usize, Cmd)>) -> RedisResult<Vec<(usize, Value)>> {
        let mut nodes = self.nodes.clone();
        let mut replies = Vec::new();
        for (position, command) in queue {
            let reply = nodes.route_command(command, RoutingInfo::SingleNode(master_of(slot)));
            replies.push((position, Box::pin(reply).await?));
        }
        Ok(replies)
    }

    /// Waits until each master has answered.
    pub(super) async fn ping(&mut self) -> RedisResult<Value> {
        let masters = (MultipleNodeRoutingInfo::AllMasters, Some(ResponsePolicy::AllSucceeded));
        self.nodes
            .route_command(cmd("PING"), RoutingInfo::MultiNode(masters))
            .await
    }

    /// Sends commands together to the master of `slot`.
    pub(super) async fn send_to(&mut self, slot: Slot, commands: &[Cmd]) -> RedisResult<Vec<Value>> {
        self.nodes
            .route_pipeline(pipeline(commands), 0, commands.len(), master_of(slot))
            .await
    }
}

fn master_of(slot: Slot) -> SingleNodeRoutingInfo {
    SingleNodeRoutingInfo::SpecificNode(Route::with_slot(slot, SlotAddr::Master))
}

/// The name of a command at position 0, or one of its arguments.
fn word(command: &Cmd, position: usize) -> Option<&[u8]> {
    match command.args_iter().nth(position)? {
        Arg::Simple(word) => Some(word),
        _ => None,
    }
}

/// One slot of each master in the reply to `CLUSTER SLOTS`. `None` if the reply is invalid.
pub(super) fn slot_of_each_master(reply: &Value) -> Option<Vec<Slot>> {
    let mut masters = Vec::new();
    let mut slots = Vec::new();
    for range in reply.as_sequence()? {
        let [Value::Int(first), _, master, ..] = range.as_sequence()? else {
            return None;
        };
        if !masters.contains(&master) {
            masters.push(master);
            slots.push(Slot::new(u16::try_from(*first).ok()?)?);
        }
    }
    Some(slots)
}

impl NodeConnector {
    async fn connect(&self, node: &ServerAddress) -> Result<NodeConnection, SessionError> {
        let permit = Arc::clone(&self.permits).try_acquire_owned().map_err(|_| {
            SessionError::Unreachable(format!(
                "the cluster needs more than {MAX_NODE_CONNECTIONS} connections; check its `CLUSTER SLOTS`"
            ))
        })?;
        let mut server = ServerConnection::open(&self.settings, node).await?;
        server.authenticate(&self.settings).await?;
        // The crate connects to the replicas, too. Their failures do not matter.
        let role = server.request(&cmd("ROLE")).await?;
        if role_name(&role) != Some("slave") {
            server.monitor.join(Arc::clone(&self.monitor));
        }
        Ok(NodeConnection {
            server,
            is_watching: Arc::default(),
            _permit: Arc::new(permit),
        })
    }
}

impl Drop for NodeConnector {
    fn drop(&mut self) {
        CONNECTORS.lock().remove(&self.key);
    }
}

async fn connect_node(info: RedisResult<ConnectionInfo>) -> RedisResult<NodeConnection> {
    let info = info?;
    let key = info.redis_settings().username().unwrap_or_default();
    let connector = CONNECTORS.lock().get(key).and_then(Weak::upgrade);
    let (Some(connector), ConnectionAddr::Tcp(host, port)) = (connector, info.addr()) else {
        return Err(io::Error::other("the connection to the cluster is closed").into());
    };
    let node = ServerAddress {
        host: host.as_str().into(),
        port: *port,
    };
    connector.connect(&node).await.map_err(|error| {
        let (SessionError::Rejected(reason) | SessionError::Unreachable(reason)) = error;
        RedisError::from(io::Error::other(format!("node {node}: {reason}")))
    })
}

impl Connect for NodeConnection {
    fn connect_with_config<'a, T>(info: T, _: AsyncConnectionConfig) -> RedisFuture<'a, NodeConnection>
    where
        T: IntoConnectionInfo + Send + 'a,
    {
        Box::pin(connect_node(info.into_connection_info()))
    }
}

impl ConnectionLike for NodeConnection {
    fn req_packed_command<'a>(&'a mut self, command: &'a Cmd) -> RedisFuture<'a, Value> {
        Box::pin(async move {
            let reply = self.server.commands.send_packed_command(command).await?;
            if matches!(word(command, 0), Some(b"WATCH")) && reply == Value::Okay {
                self.is_watching.store(true, Ordering::Relaxed);
            }
            Ok(reply)
        })
    }

    fn req_packed_commands<'a>(
        &'a mut self,
        pipeline: &'a Pipeline,
        offset: usize,
        count: usize,
    ) -> RedisFuture<'a, Vec<Value>> {
        let first = pipeline.cmd_iter().next().and_then(|command| word(command, 0));
        // The crate repeats a transaction at the new master of a slot. Nothing is watched there, so the
        // transaction counts as aborted.
        if matches!(first, Some(b"MULTI")) && !self.is_watching.swap(false, Ordering::Relaxed) {
            return Box::pin(std::future::ready(Ok(vec![Value::Nil; count])));
        }
        self.server.commands.req_packed_commands(pipeline, offset, count)
    }

    fn get_db(&self) -> i64 {
        0
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[tokio::test]
    async fn a_transaction_does_not_run_at_a_node_that_has_not_seen_its_watch() {
        // A server that would never reply.
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = orana_core::ServiceUrl::parse(&format!("redis://{}", listener.local_addr().unwrap())).unwrap();
        let settings = RedisSettings::from_url(&url).unwrap();
        let mut node = NodeConnection {
            server: ServerConnection::open(&settings, &settings.servers[0]).await.unwrap(),
            is_watching: Arc::default(),
            _permit: Arc::new(Arc::new(Semaphore::new(1)).try_acquire_owned().unwrap()),
        };
        let transaction = pipeline(&[cmd("MULTI"), cmd("EXEC")]);
        let replies = node.req_packed_commands(&transaction, 0, 2).now_or_never();
        assert_eq!(replies.unwrap().unwrap(), [Value::Nil, Value::Nil]);
    }

    #[tokio::test]
    async fn no_socket_is_opened_above_the_limit() {
        // A server that would never reply.
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = orana_core::ServiceUrl::parse(&format!("redis://{}", listener.local_addr().unwrap())).unwrap();
        let connector = NodeConnector {
            key: "limit".to_owned(),
            settings: Arc::new(RedisSettings::from_url(&url).unwrap()),
            monitor: Arc::default(),
            permits: Arc::new(Semaphore::new(1)),
        };
        let node = &connector.settings.servers[0];
        let mut first = Box::pin(connector.connect(node));
        assert!(first.as_mut().now_or_never().is_none());
        let rejected = connector.connect(node).now_or_never();
        assert!(matches!(rejected, Some(Err(SessionError::Unreachable(reason))) if reason.contains("more than")));
        drop(first);
        assert!(connector.connect(node).now_or_never().is_none());
    }

    #[test]
    fn a_master_with_several_ranges_is_searched_once() {
        let range = |first: i64, port: i64| {
            let master = Value::Array(vec![Value::BulkString("h".into()), Value::Int(port)]);
            Value::Array(vec![Value::Int(first), Value::Int(first + 9), master])
        };
        let slots = slot_of_each_master(&Value::Array(vec![range(0, 1), range(10, 2), range(20, 1)]));
        assert_eq!(slots.unwrap(), [Slot::new(0).unwrap(), Slot::new(10).unwrap()]);
        assert_eq!(slot_of_each_master(&Value::Array(vec![range(20_000, 1)])), None);
    }
}
