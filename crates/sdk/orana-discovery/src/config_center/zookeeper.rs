//! The config center in Apache ZooKeeper and compatible servers. It uses the nodes of Dubbo: the
//! text of `KEY` in `GROUP` is the data of the node `/NAMESPACE/config/GROUP/KEY`.
//!
//! # Why the texts are correct
//!
//! 1. The watch of a node is set before its data is read. Both requests use one connection, and
//!    ZooKeeper executes its requests in order. So the next change is reported: creation, new data or
//!    deletion.
//! 2. The event causes a new watch and a new read, one at a time. A later read never returns older data.
//! 3. Changes during a disconnect are not reported. After a reconnect, all watches are set again and all
//!    texts are read again. When the session ends, all watches end, and the policy starts them again in
//!    the next session.
//! 4. Events about nodes that the client may not read can be missed (`backend/zookeeper/watch_audit.rs`).
//!    Therefore each text is read again after some minutes without an event.
//! 5. A new session may be at a lagging server, so reads are provisional until a `sync` has succeeded. After that, the
//!    session's last zxid keeps it away from servers with older data.
//!
//! # Sessions
//!
//! The config center has its own session, even at the same address as the registry. The session
//! of the registry must end as soon as the registry is closed, because its registrations end with it,
//! while texts are needed until the program ends.

mod node_path;
mod node_watcher;

use std::sync::Arc;

use orana_core::{BoxFuture, ServiceUrl};
use orana_zookeeper::{ReplyError, ZooKeeperClient};
use tokio::sync::watch;

use self::node_watcher::{ZooKeeperConfigWatchRequest, read_text};
use super::{ConfigBackend, ConfigContent, ConfigKey, ConfigReceiver};
use crate::backend::reconnect_loop::SessionHandle;
use crate::backend::tls::TLS_PARAMETERS;
use crate::backend::zookeeper::connection_loop;
use crate::backend::zookeeper::node_session::NodeSessionHandler;
use crate::backend::zookeeper::settings::ZooKeeperSettings;
use crate::backend::{BackendDescription, BackendEntry, ConnectionStatus, parameter, zookeeper};
use crate::error::{RegistryError, RegistryErrorKind};

/// The entry in the table of backends.
pub(super) const ENTRY: BackendEntry<dyn ConfigBackend> = BackendEntry {
    scheme: "zookeeper",
    connect,
    check: crate::backend::zookeeper::ENTRY.check,
    description: BackendDescription {
        parameters: &[
            parameter("backup", "", "additional servers of the ensemble: HOST:PORT,HOST:PORT"),
            parameter("namespace", "dubbo", "root node of all groups: /NAMESPACE/config"),
            parameter("password", "", "password for digest authentication"),
            parameter(
                "session",
                "60000 ms",
                "requested session timeout; the server can grant another value",
            ),
            TLS_PARAMETERS[0],
            TLS_PARAMETERS[1],
            TLS_PARAMETERS[2],
            TLS_PARAMETERS[3],
            parameter("username", "", "user for digest authentication"),
            parameter(
                "zookeeper.ensemble.tracker",
                "true",
                "track the members of the ensemble, if they have declared addresses for clients",
            ),
        ],
        ..zookeeper::DESCRIPTION
    },
};

/// Attempts to write a node that another client creates and removes at the same time.
const MAX_WRITE_ATTEMPTS: usize = 5;

/// A ZooKeeper server or ensemble.
struct ZooKeeperConfigBackend {
    settings: Arc<ZooKeeperSettings>,
    session: SessionHandle<ZooKeeperClient, ZooKeeperConfigWatchRequest>,
}

fn connect(url: &ServiceUrl) -> Result<Arc<dyn ConfigBackend>, RegistryError> {
    let settings = Arc::new(ZooKeeperSettings::with_directory(url, &node_path::root_directory(url))?);
    let handler = NodeSessionHandler::new(Arc::clone(&settings));
    Ok(Arc::new(ZooKeeperConfigBackend {
        session: connection_loop::start(&settings, handler)?,
        settings,
    }))
}

impl ConfigBackend for ZooKeeperConfigBackend {
    fn get<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigContent, RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot read", async |client: ZooKeeperClient| {
                    let path = node_path::node_path(&self.settings, key)?;
                    read_text(&self.settings, &path, client.data(&path).await)?
                }),
        )
    }

    fn publish<'a>(&'a self, key: &'a ConfigKey, text: &'a str) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot publish", async |client: ZooKeeperClient| {
                    let path = node_path::node_path(&self.settings, key)?;
                    match write_node(&client, &self.settings, &path, text.as_bytes()).await {
                        Ok(true) => Ok(()),
                        Ok(false) => {
                            let message = "cannot publish: another client keeps creating and removing the same node";
                            let address = Arc::clone(&self.settings.address);
                            Err(RegistryError::new(RegistryErrorKind::Failed, address, message).with_path(path))
                        }
                        Err(error) => Err(self.settings.request_error("cannot publish", &path, error)),
                    }
                }),
        )
    }

    fn replace<'a>(
        &'a self,
        key: &'a ConfigKey,
        before: Option<&'a str>,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        let replace = async move |client: ZooKeeperClient| {
            let path = node_path::node_path(&self.settings, key)?;
            let before = before.unwrap_or_default().as_bytes();
            match replace_node(&client, &self.settings, &path, before, text.as_bytes()).await {
                Err(ReplyError::BadVersion | ReplyError::NodeExists | ReplyError::NoNode) => Ok(false),
                replaced => replaced.map_err(|error| self.settings.request_error("cannot publish", &path, error)),
            }
        };
        Box::pin(self.session.with_client("cannot publish", replace))
    }

    fn remove<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(
            self.session
                .with_client("cannot remove", async |client: ZooKeeperClient| {
                    let path = node_path::node_path(&self.settings, key)?;
                    let removed = match client.delete(&path).await {
                        // The node has children, which are other keys. Without data it counts as absent.
                        Err(ReplyError::NotEmpty) => client.set_data(&path, b"", None).await,
                        removed => removed,
                    };
                    match removed {
                        Ok(()) | Err(ReplyError::NoNode) => Ok(()),
                        Err(error) => Err(self.settings.request_error("cannot remove", &path, error)),
                    }
                }),
        )
    }

    fn watch<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigReceiver, RegistryError>> {
        Box::pin(async {
            let path = node_path::node_path(&self.settings, key)?;
            let (sender, receiver) = ConfigReceiver::channel();
            let request = |ready| ZooKeeperConfigWatchRequest { path, sender, ready };
            self.session.send("cannot watch", request).await?;
            Ok(receiver)
        })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.session.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.session.close())
    }
}

/// Writes a node if its data is `before`. A missing node counts as empty.
async fn replace_node(
    client: &ZooKeeperClient,
    settings: &ZooKeeperSettings,
    path: &str,
    before: &[u8],
    data: &[u8],
) -> Result<bool, ReplyError> {
    match client.data(path).await {
        Ok((present, stat)) if present == before => client.set_data(path, data, Some(stat.version)).await?,
        Err(ReplyError::NoNode) if before.is_empty() => {
            let options = settings.persistent_node();
            client.create_parents(path, options.access).await?;
            client.create(path, data, options).await?;
        }
        Ok(_) => return Ok(false),
        Err(error) => return Err(error),
    }
    Ok(true)
}

/// Writes a node and creates it if necessary, including its parents. Idempotent. Returns `false` if
/// another client created and removed the node during all attempts.
async fn write_node(
    client: &ZooKeeperClient,
    settings: &ZooKeeperSettings,
    path: &str,
    data: &[u8],
) -> Result<bool, ReplyError> {
    let options = settings.persistent_node();
    for _ in 0..MAX_WRITE_ATTEMPTS {
        match client.set_data(path, data, None).await {
            Ok(()) => return Ok(true),
            Err(ReplyError::NoNode) => {}
            Err(error) => return Err(error),
        }
        match client.create(path, data, options).await {
            Ok(()) => return Ok(true),
            Err(ReplyError::NodeExists) => {}
            Err(ReplyError::NoNode) => client.create_parents(path, options.access).await?,
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}
