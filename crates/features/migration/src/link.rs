//! Each member's session with Nacos. The leader mirrors through it, and every member forwards writes.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use orana_api::client::{ApiClient, HttpSettings};
use orana_api::migration::NacosSource;
use orana_core::ServiceUrl;
use orana_kernel::SystemCaller;
use orana_member::panic_policy::Mutex;
use orana_tls::{TlsClient, TlsClientFiles};
use tokio::time::{Instant, sleep, sleep_until};

use crate::Migration;
use crate::error::MirrorError;
use crate::nacos_api::{ApiVersion, NacosApi, NacosConnection, NacosError, ServerState};
use crate::record::MigrationRecord;

/// The application name of Orana's own connections and subscriptions.
pub(crate) const APPLICATION: &str = "orana-migration";

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_RESPONSE_BYTES: usize = 256 << 20;
const MAX_NODES: usize = 32;
const RECORD_INTERVAL: Duration = Duration::from_millis(200);
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// A node that has restarted lists only the instances whose clients have returned. They all do within this time.
const SETTLE_TIME: Duration = Duration::from_secs(20);
/// At most 500 changes per second reach Nacos, not counting heartbeats.
const WRITE_INTERVAL: Duration = Duration::from_millis(2);

/// A working session.
pub(crate) struct Link {
    /// The node that gets all requests but those about connections. Reads from one node never go back.
    pub(crate) api: NacosApi,
    pub(crate) nodes: Vec<NacosApi>,
    pub(crate) state: ServerState,
    /// The address of `api` for the SDK's client; `None` with TLS, whose settings that client reads from files.
    pub(crate) grpc_url: Option<ServiceUrl>,
    /// The metadata value that marks this cluster's copies.
    pub(crate) cluster: String,
    source: NacosSource,
    renew_at: Option<Instant>,
    settled_at: Instant,
    next_write: Mutex<Instant>,
}

/// What this member knows about Nacos.
#[derive(Clone, Default)]
pub(crate) enum LinkState {
    #[default]
    NoMigration,
    Up(Arc<Link>),
    Down(MirrorError),
}

fn client_of(node: &str, ca: Option<&str>) -> Result<ApiClient, MirrorError> {
    let (scheme, address) = node.split_once("://").unwrap_or(("http", node));
    let has_port = address
        .rsplit_once(':')
        .is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let is_valid = ["http", "https"].contains(&scheme) && has_port && !address.contains(['/', '@', '?']);
    if !is_valid {
        return Err(MirrorError::new(
            "expected each address as `HOST:PORT` or `https://HOST:PORT`",
        ));
    }
    let tls = (scheme == "https").then(|| match ca {
        Some(pem) => TlsClient::with_ca_certificates(pem),
        None => TlsClient::load(&TlsClientFiles::default()),
    });
    let settings = HttpSettings {
        tls: tls
            .transpose()
            .map_err(|error| MirrorError::new(format!("cannot use the CA of Nacos: {error}")))?,
        ..HttpSettings::new(REQUEST_TIMEOUT, MAX_RESPONSE_BYTES)
    };
    Ok(ApiClient::new(format!("{scheme}://{address}"), settings))
}

/// One client for each node. It connects to none, so an error is a mistake in `source`.
pub(crate) fn clients_of(source: &NacosSource) -> Result<Vec<ApiClient>, MirrorError> {
    if !(1..=MAX_NODES).contains(&source.nodes.len()) {
        return Err(MirrorError::new(format!("expected 1 to {MAX_NODES} nodes")));
    }
    let clients = source.nodes.iter().map(|node| client_of(node, source.ca.as_deref()));
    clients.collect()
}

fn grpc_url(node: &str, user: Option<(&str, &str)>) -> Option<ServiceUrl> {
    let address = node.strip_prefix("http://").unwrap_or(node);
    let url = ServiceUrl::parse(&format!("nacos://{address}"))
        .ok()
        .filter(|_| !address.contains("://"))?;
    let (name, password) = user.unwrap_or_default();
    Some(
        url.edit()
            .extend([("app-name", APPLICATION), ("username", name), ("password", password)])
            .build(),
    )
}

impl Link {
    /// Logs in at the first node that responds. `cluster` is the ID of this cluster.
    pub(crate) async fn open(source: &NacosSource, cluster: String) -> Result<Link, MirrorError> {
        let clients = clients_of(source)?;
        let password = source.password.as_ref().map_or("", |password| password.expose());
        let user = source.username.as_deref().map(|name| (name, password));
        let mut failure = NacosError::NoAdministrator;
        for (node, client) in source.nodes.iter().zip(&clients) {
            // This needs no login, and a login at Orana itself would fail with a misleading error.
            if let Ok(state) = NacosApi::of_orana(client.clone(), ApiVersion::V1).server_state().await {
                check_state(&state, &cluster)?;
            }
            let mut api = match NacosApi::connect(client.clone(), user).await {
                Ok(api) => api,
                // Another attempt would count as another failed login.
                Err(error @ NacosError::WrongPassword) => return Err(error.into()),
                Err(error) => {
                    failure = error;
                    continue;
                }
            };
            let state = api.server_state().await?;
            api.may_be_rnacos = state.version.is_empty();
            let now = Instant::now();
            return Ok(Link {
                state,
                nodes: clients.iter().map(|client| api.at(client.clone())).collect(),
                grpc_url: grpc_url(node, user),
                renew_at: api.login().and_then(|login| now.checked_add(login.ttl / 2)),
                api,
                cluster,
                source: source.clone(),
                settled_at: now,
                next_write: Mutex::new(now),
            });
        }
        Err(failure.into())
    }

    /// Fails if the node does not respond, has forgotten the login, or has turned out to be this cluster.
    async fn probe(&self) -> Result<(), MirrorError> {
        check_state(&self.api.server_state().await?, &self.cluster)?;
        self.api.namespaces().await?;
        Ok(())
    }

    /// Fails unless `address` leads to this cluster. Returns it without its scheme.
    pub(crate) async fn check_own_address<'a>(&self, address: &'a str) -> Result<&'a str, MirrorError> {
        let api = NacosApi::of_orana(client_of(address, self.source.ca.as_deref())?, ApiVersion::V1);
        if api.server_state().await?.orana_cluster.as_ref() != Some(&self.cluster) {
            let reason = format!("`{address}` does not lead to this cluster; point it at Orana first");
            return Err(MirrorError::new(reason));
        }
        Ok(address.split_once("://").map_or(address, |(_, rest)| rest))
    }

    /// Whether an instance that Nacos does not list is really gone.
    pub(crate) fn is_settled(&self) -> bool {
        self.settled_at <= Instant::now()
    }

    /// Waits for the turn of one change.
    pub(crate) async fn pace(&self) {
        let turn = {
            let mut next = self.next_write.lock();
            *next = Instant::now().max(*next) + WRITE_INTERVAL;
            *next - WRITE_INTERVAL
        };
        sleep_until(turn).await;
    }

    /// The error for each node that does not respond.
    pub(crate) async fn silent_nodes(&self) -> Vec<MirrorError> {
        let answers = join_all(self.nodes.iter().map(NacosApi::server_state)).await;
        let errors = answers.into_iter().filter_map(Result::err);
        errors
            .filter(NacosError::is_unreachable)
            .map(MirrorError::from)
            .collect()
    }

    /// The connections of all nodes without Orana's own, each with its node; `None` if Nacos cannot list them. A node
    /// that is down has none, and must not keep clients from returning to the others.
    pub(crate) async fn connections(&self) -> Result<Option<Vec<(&NacosApi, NacosConnection)>>, MirrorError> {
        let mut all = Vec::new();
        let answers = join_all(self.nodes.iter().map(NacosApi::connections)).await;
        let has_answer = answers.iter().any(Result::is_ok);
        for (node, answer) in self.nodes.iter().zip(answers) {
            let connections = match answer {
                Ok(Some(connections)) => connections,
                Ok(None) => return Ok(None),
                Err(error) if error.is_unreachable() && has_answer => continue,
                Err(error) => return Err(error.into()),
            };
            all.extend(
                connections
                    .into_iter()
                    .filter(|one| one.app_name != APPLICATION)
                    .map(|one| (node, one)),
            );
        }
        Ok(Some(all))
    }
}

fn check_state(state: &ServerState, cluster: &str) -> Result<(), MirrorError> {
    if state.orana_cluster.as_deref() == Some(cluster) {
        let reason = "the address of Nacos leads to this cluster; name the nodes of Nacos by their own addresses";
        return Err(MirrorError::new(reason));
    }
    Ok(())
}

impl Migration {
    pub(crate) fn link(&self) -> Result<Arc<Link>, MirrorError> {
        match self.link.lock().clone() {
            LinkState::Up(link) => Ok(link),
            LinkState::Down(error) => Err(error),
            LinkState::NoMigration => Err(MirrorError::new("this member is still connecting to Nacos")),
        }
    }

    pub(crate) async fn open_link(&self, source: &NacosSource) -> Result<Link, MirrorError> {
        self.kernel.check_outbound().map_err(MirrorError::new)?;
        Link::open(source, self.kernel.members().cluster_id()).await
    }

    /// Runs until it is dropped.
    pub(crate) async fn keep_link(&self, system: &SystemCaller) {
        loop {
            let before = self.link.lock().clone();
            let state = match MigrationRecord::current(system).filter(MigrationRecord::is_mirroring) {
                Some(record) => self
                    .renew_link(&before, &record.source)
                    .await
                    .map_or_else(LinkState::Down, LinkState::Up),
                None => LinkState::NoMigration,
            };
            let pause = match (&before, &state) {
                (_, LinkState::NoMigration) => RECORD_INTERVAL,
                (LinkState::Down(_), _) | (_, LinkState::Up(_)) => PROBE_INTERVAL,
                (_, LinkState::Down(error)) => {
                    tracing::warn!(%error, "cannot reach Nacos; retrying");
                    RECORD_INTERVAL
                }
            };
            *self.link.lock() = state;
            sleep(pause).await;
        }
    }

    async fn renew_link(&self, before: &LinkState, source: &NacosSource) -> Result<Arc<Link>, MirrorError> {
        let settled_at = match before {
            LinkState::Up(link) if link.source != *source => Instant::now() + SETTLE_TIME,
            LinkState::Up(link) if link.renew_at.is_some_and(|at| at <= Instant::now()) => link.settled_at,
            LinkState::Up(link) => return link.probe().await.map(|()| link.clone()),
            LinkState::Down(_) => Instant::now() + SETTLE_TIME,
            LinkState::NoMigration => Instant::now(),
        };
        let link = self.open_link(source).await?;
        Ok(Arc::new(Link { settled_at, ..link }))
    }
}
