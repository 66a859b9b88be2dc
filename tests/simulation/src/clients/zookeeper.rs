//! A ZooKeeper client as Dubbo and Spring Cloud use it through Curator. It resumes its session at the next server, opens
//! a new one after an expiry, and reads again only when a watch fires or it has reconnected.

use std::collections::BTreeMap;
use std::pin::Pin;

use orana_zookeeper::{
    ConnectionError, ConnectionOptions, NodeAccess, NodeOptions, OneShotWatch, ReplyError, ResumableSession,
    ZooKeeperClient,
};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::http::{decode, encode};
use super::registration::Registration;
use super::route::{CONNECT_TIMEOUT, Route};
use super::{
    ConfigListener, DATA_ID, Failure, GROUP, Registrar, Reply, Subscriber, join_address, list_view, parse_version,
    text, url_address, version_text,
};
use crate::cluster::{PASSWORD, Port};
use crate::model::Time;
use crate::model::history::{ConfigView, Contact, ListView, Version};
use crate::model::instances::{HEARTBEAT_INTERVAL, LEASE};
use crate::model::names::{INTERFACE, Service};
use crate::os::clock::now;
use crate::os::host::current_ip;
use crate::os::random::pick;

const EPHEMERAL: NodeOptions = NodeOptions {
    is_ephemeral: true,
    access: NodeAccess::Anyone,
};

pub(crate) struct CuratorClient {
    route: Route,
    connection: Option<ZooKeeperClient>,
    /// The session to resume, and when its connection was lost.
    suspended: Option<(ResumableSession, Time)>,
    /// The session that has created this client's ephemeral node.
    node_owner: Option<i64>,
    /// Completes when the cache has to be read again. `None` if it has to be now.
    watch: Option<Pin<Box<dyn Future<Output = ()>>>>,
    /// The addresses of the last list, by znode name.
    addresses: BTreeMap<String, String>,
    config: ConfigView,
}

impl From<ReplyError> for Failure {
    fn from(error: ReplyError) -> Failure {
        match error {
            ReplyError::ConnectionLost => Failure::NoResponse,
            error => Failure::Error {
                code: 0,
                message: error.to_string(),
            },
        }
    }
}

impl CuratorClient {
    pub(crate) fn new(route: Route) -> CuratorClient {
        CuratorClient {
            route,
            connection: None,
            suspended: None,
            node_owner: None,
            watch: None,
            addresses: BTreeMap::new(),
            config: ConfigView::default(),
        }
    }

    pub(crate) async fn publish(&mut self, version: Version) -> Reply<Contact> {
        self.connect()
            .await?
            .set_data(&config_path(), version_text(version).as_bytes(), None)
            .await?;
        Ok(self.contact())
    }

    /// Creates an ephemeral node. Returns false if another session has it.
    pub(crate) async fn acquire(&mut self, path: &str, data: &[u8]) -> Reply<bool> {
        let connection = self.connect().await?;
        let session = connection.session().id;
        let mut created = connection.create(path, data, EPHEMERAL).await;
        if matches!(created, Err(ReplyError::NoNode)) {
            connection.create_parents(path, NodeAccess::Anyone).await?;
            created = connection.create(path, data, EPHEMERAL).await;
        }
        let is_owner = match created {
            // An earlier attempt may have succeeded without a response.
            Err(ReplyError::NodeExists) => connection
                .stat(path)
                .await?
                .is_some_and(|stat| stat.ephemeral_owner == session),
            created => created.map(|()| true)?,
        };
        self.node_owner = is_owner.then_some(session);
        Ok(is_owner)
    }

    /// Pings the server. Returns whether the session that has created the ephemeral node is still alive.
    pub(crate) async fn confirm_ownership(&mut self) -> Reply<bool> {
        let connection = self.connect().await?;
        connection.stat("/").await?;
        Ok(self.node_owner == Some(connection.session().id))
    }

    /// Closes the session, which deletes its ephemeral node.
    pub(crate) async fn close(self) {
        if let Some(connection) = self.connection {
            connection.close_session().await;
        }
    }

    fn contact(&self) -> Contact {
        self.route.contact(Port::ZooKeeper)
    }

    /// Returns the current connection, or resumes the session on a new one.
    pub(crate) async fn connect(&mut self) -> Reply<ZooKeeperClient> {
        if let Some(closed) = self.connection.take_if(|connection| connection.is_closed()) {
            self.suspended = Some((closed.session(), now()));
            self.watch = None;
        }
        if let Some(connection) = &self.connection {
            return Ok(connection.clone());
        }
        // Curator gives a session up when it has been disconnected for the whole timeout.
        self.suspended.take_if(|(_, since)| now() > *since + LEASE);
        let options = ConnectionOptions {
            tls: None,
            logins: Vec::from_iter(self.route.user.map(|user| format!("{user}:{PASSWORD}"))),
            session_timeout: LEASE,
            connect_timeout: CONNECT_TIMEOUT,
            idle_timeout: LEASE * 2 / 3,
            fails_over: false,
            max_reply_bytes: 1 << 20,
        };
        self.route.fail_over();
        let address = self.route.address(Port::ZooKeeper).to_string();
        loop {
            match ZooKeeperClient::connect(&address, &options, self.suspended.as_ref().map(|(session, _)| session))
                .await
            {
                Ok(connection) => return Ok(self.connection.insert(connection).clone()),
                Err(ConnectionError::SessionRejected) if self.suspended.is_some() => self.suspended = None,
                Err(error) => return Err(Failure::NotConnected(format!("{address}: {error}"))),
            }
        }
    }

    /// Waits for the watch. Returns the connection if the cache has to be read again, and `None` after a keepalive.
    async fn wait_for_change(&mut self) -> Reply<Option<ZooKeeperClient>> {
        if let Some(watch) = &mut self.watch
            && timeout(HEARTBEAT_INTERVAL, watch).await.is_ok()
        {
            self.watch = None;
        }
        let connection = self.connect().await?;
        if self.watch.is_none() {
            return Ok(Some(connection));
        }
        connection.stat("/").await?;
        Ok(None)
    }

    /// A Dubbo consumer registers its own URL, whose group and version may be patterns.
    async fn announce_consumer(&mut self, group: &str) -> Reply<()> {
        if self.confirm_ownership().await? {
            return Ok(());
        }
        let (host, group, version) = (current_ip(), pick(&[group, "a,b", "*"]), pick(&["1.0", "*"]));
        let url = format!(
            "consumer://{host}/{INTERFACE}?application=cart&category=consumers&group={group}&interface={INTERFACE}\
             &side=consumer&timestamp={}&version={version}",
            now().as_millis()
        );
        self.acquire(&format!("/dubbo/{INTERFACE}/consumers/{}", encode(&url)), &[])
            .await
            .map(drop)
    }
}

fn config_path() -> String {
    format!("/dubbo/config/{GROUP}/{DATA_ID}")
}

fn directory(service: Service) -> String {
    match service.dubbo_group() {
        Some(_) => format!("/dubbo/{INTERFACE}/providers"),
        None => format!("/services/{}", service.name()),
    }
}

/// The path and the data of a provider's node.
fn node(registration: &Registration) -> (String, String) {
    let service = registration.instance.service;
    if service.dubbo_group().is_some() {
        let parameters: Vec<_> = registration
            .metadata
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect();
        let url = format!(
            "dubbo://{}/{INTERFACE}?{}",
            registration.authority(),
            parameters.join("&")
        );
        return (
            format!("{}/{}", directory(service), encode(&url)),
            registration.host.clone(),
        );
    }
    let (id, class) = if service.is_dubbo() {
        (
            registration.authority(),
            "org.apache.dubbo.registry.zookeeper.ZookeeperInstance",
        )
    } else {
        (
            format!("process-{}", current_ip()),
            "org.springframework.cloud.zookeeper.discovery.ZookeeperInstance",
        )
    };
    let instance = json!({
        "name": service.name(),
        "id": id,
        "address": registration.host,
        "port": registration.port(),
        "payload": {"@class": class, "id": id, "name": service.name(), "metadata": registration.metadata},
        "registrationTimeUTC": 1,
        "serviceType": "DYNAMIC",
    });
    (format!("{}/{id}", directory(service)), instance.to_string())
}

/// Lists a directory with a watch, or watches for its creation.
async fn watch_directory(connection: &ZooKeeperClient, path: &str) -> Reply<(Vec<String>, OneShotWatch)> {
    loop {
        match connection.watch_children(path).await {
            Err(ReplyError::NoNode) => {}
            listed => return Ok(listed?),
        }
        if let (None, watch) = connection.watch_stat(path).await? {
            return Ok((Vec::new(), watch));
        }
    }
}

/// The address of a child node, unless it belongs to another group or is gone.
async fn read_address(connection: &ZooKeeperClient, service: Service, name: &str) -> Reply<Option<String>> {
    if let Some(group) = service.dubbo_group() {
        let url = decode(name);
        let is_in_group = url
            .split(['?', '&'])
            .any(|parameter| parameter.strip_prefix("group=") == Some(group));
        return Ok(is_in_group.then(|| url_address(&url)));
    }
    let data = match connection.data(&format!("{}/{name}", directory(service))).await {
        Err(ReplyError::NoNode) => return Ok(None),
        read => read?.0,
    };
    let instance: Value = serde_json::from_slice(&data).unwrap_or_default();
    Ok(Some(join_address(text(&instance["address"]), &instance["port"])))
}

impl Registrar for CuratorClient {
    async fn register(&mut self, registration: &Registration) -> Reply<Contact> {
        let (path, data) = node(registration);
        // Dubbo deletes a node that an earlier session has left behind.
        while !self.acquire(&path, data.as_bytes()).await? {
            self.deregister(registration).await?;
        }
        Ok(self.contact())
    }

    async fn heartbeat(&mut self, _registration: &Registration) -> Reply<Option<Contact>> {
        Ok(self.confirm_ownership().await?.then(|| self.contact()))
    }

    async fn deregister(&mut self, registration: &Registration) -> Reply<Contact> {
        match self.connect().await?.delete(&node(registration).0).await {
            Ok(()) | Err(ReplyError::NoNode) => Ok(self.contact()),
            Err(error) => Err(error.into()),
        }
    }

    async fn disconnected(&mut self) {
        if let Some(connection) = &self.connection {
            connection.closed().await;
        }
    }
}

impl Subscriber for CuratorClient {
    async fn next_list(&mut self, service: Service) -> Reply<ListView> {
        if let Some(connection) = self.wait_for_change().await? {
            if let Some(group) = service.dubbo_group() {
                self.announce_consumer(group).await?;
            }
            let (names, watch) = watch_directory(&connection, &directory(service)).await?;
            let mut addresses = BTreeMap::new();
            for name in names {
                // A znode can be deleted between the two reads. The guarantees apply to the list that the server sent,
                // which included it, and the deletion has already triggered the watch for the next list.
                let address = read_address(&connection, service, &name).await?;
                if let Some(address) = address.or_else(|| self.addresses.get(&name).cloned()) {
                    addresses.insert(name, address);
                }
            }
            self.addresses = addresses;
            self.watch = Some(Box::pin(watch.changed()));
        }
        Ok(list_view(self.contact(), self.addresses.values().cloned()))
    }
}

impl ConfigListener for CuratorClient {
    async fn next_config(&mut self) -> Reply<(Contact, ConfigView)> {
        if let Some(connection) = self.wait_for_change().await? {
            let (content, watch) = connection.watch_data(&config_path()).await?;
            self.config.content = parse_version(&String::from_utf8_lossy(&content));
            self.watch = Some(Box::pin(watch.changed()));
        }
        Ok((self.contact(), self.config))
    }
}
