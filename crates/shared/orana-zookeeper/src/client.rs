//! The requests of a connection. All of them exist in ZooKeeper 3.4, except where their text says otherwise.

use std::sync::Arc;

use orana_wire::zookeeper::request::{AddWatchRequest, CreateRequest, PathAndVersion, PathAndWatch, SetDataRequest};
use orana_wire::zookeeper::{Acl, ClientRequest, MultiOp, MultiResult, ServerReply, Stat, acl};
use tokio::sync::{mpsc, oneshot};
use tokio::task::AbortHandle;

use crate::connection_state::{RawReply, SharedConnection};
use crate::connection_task;
use crate::error::{ConnectionError, ReplyError};
use crate::handshake::{self, ConnectionOptions, ResumableSession};
use crate::watches::{EventSink, EventWatch, MAX_QUEUED_EVENTS, OneShotWatch, WatchGuard, WatchScope};

const ANY_VERSION: i32 = -1;
/// The mode of a watch that remains, and reports all nodes below its path.
const PERSISTENT_RECURSIVE: i32 = 1;

/// One connection to a server. Clones share it. Dropping the last clone closes the socket, but not the session.
///
/// A request is queued when its future is first polled, and the server executes requests in that order. Each
/// request fails with a [`ReplyError`], at the latest when the server has been silent for too long.
#[derive(Clone)]
pub struct ZooKeeperClient {
    connection: Arc<SharedConnection>,
    _task: Arc<ConnectionTask>,
}

/// How a node is created.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeOptions {
    /// Whether the node ends with the session.
    pub is_ephemeral: bool,
    /// Who may use it.
    pub access: NodeAccess,
}

/// The ACL of a new node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeAccess {
    /// Every client has all permissions.
    Anyone,
    /// Only clients with a login of this connection have permissions.
    Creator,
}

/// Aborts the task when it is dropped.
struct ConnectionTask(AbortHandle);

impl Drop for ConnectionTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl ZooKeeperClient {
    /// Connects to `address`, which is `HOST:PORT`, and opens a session or continues `resumed`. Starts the task of
    /// the connection in the current runtime.
    ///
    /// # Errors
    /// The server is unreachable, or rejects the session or a login.
    pub async fn connect(
        address: &str,
        options: &ConnectionOptions,
        resumed: Option<&ResumableSession>,
    ) -> Result<ZooKeeperClient, ConnectionError> {
        // Boxed, because the TLS handshake is large.
        let (socket, session) = Box::pin(handshake::open(address, options, resumed)).await?;
        let connection = Arc::new(SharedConnection::new(session));
        let task = tokio::spawn(connection_task::serve(socket, Arc::clone(&connection), session.timeout));
        Ok(ZooKeeperClient {
            connection,
            _task: Arc::new(ConnectionTask(task.abort_handle())),
        })
    }

    /// The session as it is now.
    pub fn session(&self) -> ResumableSession {
        self.connection.session()
    }

    /// Waits for the end of the connection and returns its reason.
    pub async fn closed(&self) -> ConnectionError {
        self.connection.ended().await
    }

    /// Whether the connection has ended.
    pub fn is_closed(&self) -> bool {
        self.connection.has_ended()
    }

    /// Ends the session, which deletes its ephemeral nodes. Returns whether the server has confirmed that.
    pub async fn close_session(&self) -> bool {
        self.connection.send(&ClientRequest::CloseSession).await.is_ok()
    }

    /// Sends any requests at once and returns one reply for each. Watches that they set report to
    /// [`ZooKeeperClient::observe_events`].
    ///
    /// # Errors
    /// The reason why the connection ended before the last reply.
    pub async fn exchange(&self, requests: &[ClientRequest<'_>]) -> Result<Vec<RawReply>, ConnectionError> {
        let receivers: Vec<_> = requests.iter().map(|request| self.connection.send(request)).collect();
        let mut replies = Vec::with_capacity(receivers.len());
        for receiver in receivers {
            match receiver.await {
                Ok(reply) => replies.push(reply),
                Err(_) => return Err(self.closed().await),
            }
        }
        Ok(replies)
    }

    /// All events of the connection from now on. A second call ends the first watch.
    pub fn observe_events(&self) -> EventWatch {
        let (sender, events) = mpsc::channel(MAX_QUEUED_EVENTS);
        self.connection.observe(EventSink::Each(sender));
        EventWatch { events, _guard: None }
    }

    // --------------------------------------------------------------------------------------------

    /// Makes the server catch up with the leader before it executes later requests.
    pub async fn sync(&self, path: &str) -> Result<(), ReplyError> {
        self.write(&ClientRequest::Sync(Some(path.into()))).await
    }

    /// The stat of a node; `None` if it does not exist.
    pub async fn stat(&self, path: &str) -> Result<Option<Stat>, ReplyError> {
        stat_of(&self.send(&ClientRequest::Exists(read(path, false))).await?)
    }

    /// The same, with a watch for the creation, the next write or the deletion of the node.
    pub async fn watch_stat(&self, path: &str) -> Result<(Option<Stat>, OneShotWatch), ReplyError> {
        let request = ClientRequest::Exists(read(path, true));
        let (reply, watch) = self.send_with_watch(&request, path, WatchScope::Node).await?;
        Ok((stat_of(&reply)?, watch))
    }

    /// The data of a node. It is empty if the node has none.
    pub async fn data(&self, path: &str) -> Result<(Vec<u8>, Stat), ReplyError> {
        data_of(&self.send(&ClientRequest::GetData(read(path, false))).await?)
    }

    /// The data of a node, with a watch for its next write or its deletion.
    pub async fn watch_data(&self, path: &str) -> Result<(Vec<u8>, OneShotWatch), ReplyError> {
        let request = ClientRequest::GetData(read(path, true));
        let (reply, watch) = self.send_with_watch(&request, path, WatchScope::Node).await?;
        let (data, _) = data_of(&reply)?;
        Ok((data, watch))
    }

    /// The names of the children of a node.
    pub async fn children(&self, path: &str) -> Result<Vec<String>, ReplyError> {
        children_of(&self.send(&ClientRequest::GetChildren(read(path, false))).await?)
    }

    /// The same, with a watch for the next change of the names, or the deletion of the node.
    pub async fn watch_children(&self, path: &str) -> Result<(Vec<String>, OneShotWatch), ReplyError> {
        let request = ClientRequest::GetChildren(read(path, true));
        let (reply, watch) = self.send_with_watch(&request, path, WatchScope::Children).await?;
        Ok((children_of(&reply)?, watch))
    }

    /// Watches a node and all nodes below it, whether they exist or not. Needs ZooKeeper 3.6.
    pub async fn watch_subtree(&self, path: &str) -> Result<EventWatch, ReplyError> {
        let request = ClientRequest::AddWatch(AddWatchRequest {
            path: Some(path.into()),
            mode: PERSISTENT_RECURSIVE,
        });
        let (sender, events) = mpsc::channel(MAX_QUEUED_EVENTS);
        let sink = EventSink::Each(sender);
        let (reply, guard) = self.send_with_sink(&request, path, WatchScope::Subtree, sink).await?;
        reply.result()?;
        Ok(EventWatch {
            events,
            _guard: Some(guard),
        })
    }

    // --------------------------------------------------------------------------------------------

    /// Creates a node below an existing one.
    pub async fn create(&self, path: &str, data: &[u8], options: NodeOptions) -> Result<(), ReplyError> {
        self.write(&ClientRequest::Create(creation(path, data, options))).await
    }

    /// Creates the missing ancestors of `path`, as persistent nodes without data.
    pub async fn create_parents(&self, path: &str, access: NodeAccess) -> Result<(), ReplyError> {
        let options = NodeOptions {
            is_ephemeral: false,
            access,
        };
        // From the bottom up, because the client may lack the permission to create nodes near the root.
        let mut missing = Vec::new();
        let mut child = path;
        while let Some((parent, _)) = child.rsplit_once('/').filter(|(parent, _)| !parent.is_empty()) {
            match self.create(parent, b"", options).await {
                Ok(()) | Err(ReplyError::NodeExists) => break,
                Err(ReplyError::NoNode) => missing.push(parent),
                Err(error) => return Err(error),
            }
            child = parent;
        }
        for parent in missing.into_iter().rev() {
            match self.create(parent, b"", options).await {
                Ok(()) | Err(ReplyError::NodeExists) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Deletes a node and creates it again in one transaction, so that no list lacks it.
    pub async fn replace(&self, path: &str, data: &[u8], options: NodeOptions) -> Result<(), ReplyError> {
        let request = ClientRequest::Multi(vec![
            MultiOp::Delete(deletion(path)),
            MultiOp::Create(creation(path, data, options)),
        ]);
        let reply = self.send(&request).await?;
        let ServerReply::Multi(results) = reply.result()? else {
            return Err(ReplyError::InvalidReply);
        };
        // The operations before the failed one have the code 0.
        let failure = results.iter().find_map(|result| match result {
            MultiResult::Error(code) if *code != 0 => Some(ReplyError::from_code(*code)),
            _ => None,
        });
        failure.map_or(Ok(()), Err)
    }

    /// Writes the data of a node, if it has the `version`. `None` stands for any version.
    pub async fn set_data(&self, path: &str, data: &[u8], version: Option<i32>) -> Result<(), ReplyError> {
        let request = ClientRequest::SetData(SetDataRequest {
            path: Some(path.into()),
            data: Some(data),
            version: version.unwrap_or(ANY_VERSION),
        });
        self.write(&request).await
    }

    /// Deletes a node without children.
    pub async fn delete(&self, path: &str) -> Result<(), ReplyError> {
        self.write(&ClientRequest::Delete(deletion(path))).await
    }

    // --------------------------------------------------------------------------------------------

    async fn send(&self, request: &ClientRequest<'_>) -> Result<RawReply, ReplyError> {
        let reply = self.connection.send(request).await;
        reply.map_err(|_| ReplyError::ConnectionLost)
    }

    async fn write(&self, request: &ClientRequest<'_>) -> Result<(), ReplyError> {
        self.send(request).await?.result().map(drop)
    }

    async fn send_with_watch(
        &self,
        request: &ClientRequest<'_>,
        path: &str,
        scope: WatchScope,
    ) -> Result<(RawReply, OneShotWatch), ReplyError> {
        let (sender, fired) = oneshot::channel();
        let sink = EventSink::Once { _fired: sender };
        let (reply, guard) = self.send_with_sink(request, path, scope, sink).await?;
        Ok((reply, OneShotWatch { fired, _guard: guard }))
    }

    async fn send_with_sink(
        &self,
        request: &ClientRequest<'_>,
        path: &str,
        scope: WatchScope,
        sink: EventSink,
    ) -> Result<(RawReply, WatchGuard), ReplyError> {
        let (id, reply) = self.connection.send_with_watch(request, path, scope, sink);
        let guard = WatchGuard {
            connection: Arc::clone(&self.connection),
            id,
        };
        let reply = reply.await.map_err(|_| ReplyError::ConnectionLost)?;
        Ok((reply, guard))
    }
}

fn read(path: &str, watch: bool) -> PathAndWatch<'_> {
    PathAndWatch {
        path: Some(path.into()),
        watch,
    }
}

fn creation<'a>(path: &'a str, data: &'a [u8], options: NodeOptions) -> CreateRequest<'a> {
    let entry = match options.access {
        NodeAccess::Anyone => Acl::open_unsafe(),
        NodeAccess::Creator => Acl::new(acl::ALL, "auth", ""),
    };
    CreateRequest {
        path: Some(path.into()),
        data: Some(data),
        acl: Some(vec![entry]),
        flags: i32::from(options.is_ephemeral),
        ttl: None,
    }
}

fn deletion(path: &str) -> PathAndVersion<'_> {
    PathAndVersion {
        path: Some(path.into()),
        version: ANY_VERSION,
    }
}

fn stat_of(reply: &RawReply) -> Result<Option<Stat>, ReplyError> {
    match reply.result() {
        Ok(ServerReply::Stat(stat)) => Ok(Some(stat)),
        Ok(_) => Err(ReplyError::InvalidReply),
        Err(ReplyError::NoNode) => Ok(None),
        Err(error) => Err(error),
    }
}

fn data_of(reply: &RawReply) -> Result<(Vec<u8>, Stat), ReplyError> {
    match reply.result()? {
        ServerReply::Data(data, stat) => Ok((data.unwrap_or_default().to_vec(), stat)),
        _ => Err(ReplyError::InvalidReply),
    }
}

fn children_of(reply: &RawReply) -> Result<Vec<String>, ReplyError> {
    match reply.result()? {
        ServerReply::Children(names) => Ok(names.into_iter().map(String::from).collect()),
        _ => Err(ReplyError::InvalidReply),
    }
}
