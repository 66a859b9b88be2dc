//! Reads and writes the tree of a server like an operator, with an ordinary client. Each call opens a
//! new connection, so that it also works after a restart of the server.

use std::{future::Future, time::Duration};

use anyhow::{Context, Result};
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};
use zookeeper_client::{Acls, Client, CreateMode, Error};

/// The client gives up on a request after two fifths of this time. On a busy host, an unoptimized server needs several
/// seconds for the largest requests.
const SESSION_TIMEOUT: Duration = Duration::from_secs(40);

/// Accesses the tree of a server.
#[derive(Debug)]
pub struct TreeClient {
    address: String,
    /// `USER:PASSWORD`
    login: Option<String>,
    runtime: Runtime,
}

impl TreeClient {
    /// The tree of the server at `address`.
    pub fn new(address: impl Into<String>) -> Result<TreeClient> {
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
        Ok(TreeClient {
            address: address.into(),
            login: None,
            runtime,
        })
    }

    /// Logs in on each connection, with the scheme `digest`.
    pub fn with_login(mut self, user: &str, password: &str) -> TreeClient {
        self.login = Some(format!("{user}:{password}"));
        self
    }

    /// The sorted names of the children. Empty if the node does not exist.
    pub fn children(&self, path: &str) -> Result<Vec<String>> {
        let mut names = self.with_client(async |client| match client.list_children(path).await {
            Err(Error::NoNode) => Ok(Vec::new()),
            response => Ok(response?),
        })?;
        names.sort();
        Ok(names)
    }

    /// The data of a node, or `None` if it does not exist.
    pub fn data(&self, path: &str) -> Result<Option<Vec<u8>>> {
        self.with_client(async |client| match client.get_data(path).await {
            Err(Error::NoNode) => Ok(None),
            response => Ok(Some(response?.0)),
        })
    }

    /// The session that owns a node, 0 for persistent nodes. `None` if the node does not exist.
    pub fn owner(&self, path: &str) -> Result<Option<i64>> {
        self.with_client(async |client| Ok(client.check_stat(path).await?.map(|stat| stat.ephemeral_owner)))
    }

    /// Writes the data of a node. Creates the node and its parents if necessary.
    pub fn put(&self, path: &str, content: &str) -> Result<()> {
        let made = CreateMode::Persistent.with_acls(Acls::anyone_all());
        self.with_client(
            async |client| match client.set_data(path, content.as_bytes(), None).await {
                Err(Error::NoNode) => {
                    if let Some((above, _)) = path.rsplit_once('/').filter(|(above, _)| !above.is_empty()) {
                        client.mkdir(above, &made).await?;
                    }
                    client.create(path, content.as_bytes(), &made).await?;
                    Ok(())
                }
                response => Ok(response.map(drop)?),
            },
        )
    }

    /// Deletes a node.
    pub fn delete(&self, path: &str) -> Result<()> {
        self.with_client(async |client| Ok(client.delete(path, None).await?))
    }

    fn with_client<T>(&self, question: impl AsyncFnOnce(Client) -> Result<T>) -> Result<T> {
        self.runtime.block_on(within(async {
            let mut connector = Client::connector()
                .with_session_timeout(SESSION_TIMEOUT)
                .with_fail_eagerly();
            if let Some(login) = &self.login {
                connector = connector.with_auth("digest", login.as_bytes());
            }
            let client = connector
                .connect(&self.address)
                .await
                .with_context(|| format!("cannot reach {}", self.address))?;
            question(client).await
        }))
    }
}

/// The metadata in the data of an instance node, with Spring's payload or without a payload.
pub fn instance_metadata(node: &Value) -> &Value {
    match &node["payload"] {
        Value::Null => &node["metadata"],
        payload => &payload["metadata"],
    }
}

async fn within<T>(question: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::time::timeout(Duration::from_secs(20), question)
        .await
        .context("no answer from the server")?
}
