//! `orana demo --large`: a fleet that shows how the console behaves with a lot of data.
//!
//! Half of its connections belong to Dubbo applications in ZooKeeper, and half to plain services in Nacos. Each process
//! is a real client that registers and subscribes, but nothing listens at the addresses that it registers.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use orana::Application;
use orana::instance::{InstanceRegistration, InstanceWatch, ServiceInstance};
use orana_api::client::ApiClient;
use orana_api::transfers::{ConflictPolicy, ImportConfigs, TransferFile};
use orana_core::{NamespaceId, percent};
use orana_zookeeper::{ConnectionOptions, NodeAccess, NodeOptions, ReplyError, ZooKeeperClient};
use tokio::task::JoinSet;

use super::environment::{Environment, local_or_localhost};
use super::{failure, with_restarts};
use crate::failure::CommandError;

const DUBBO_APPLICATIONS: usize = 100;
/// Each of their processes has four connections: naming and config, for its registration and for its subscriptions.
const NACOS_APPLICATIONS: usize = 25;
const PROCESSES_PER_APPLICATION: usize = 10;
const INTERFACES: usize = 2_975;
const CALLEES_PER_APPLICATION: usize = 10;
const CONFIGS: usize = 5_000;
const CONFIG_GROUP: &str = "FLEET";
const PARALLEL_STARTS: usize = 32;
const SESSION_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_REPLY_BYTES: usize = 16 << 20;

/// The clients run until this is dropped.
pub(super) struct Fleet {
    _sessions: Vec<DubboSession>,
    _nacos_clients: Vec<NacosClient>,
}

struct DubboSession {
    _client: ZooKeeperClient,
    _watches: JoinSet<Result<(), ReplyError>>,
}

struct NacosClient {
    _application: Application,
    _registration: InstanceRegistration,
    _watches: Vec<InstanceWatch>,
}

#[derive(Clone, Copy)]
struct Process {
    application: usize,
    replica: usize,
}

impl Process {
    fn all(applications: usize) -> impl Iterator<Item = Process> {
        let replicas =
            |application| (0..PROCESSES_PER_APPLICATION).map(move |replica| Process { application, replica });
        (0..applications).flat_map(replicas)
    }

    /// A loopback address, so that a test call stays on this host.
    fn host(self, network: u8) -> Ipv4Addr {
        Ipv4Addr::new(127, network, self.application as u8, self.replica as u8 + 1)
    }

    /// The numbers of the services that its application calls, out of `services`. A few services are very popular.
    fn callees(self, services: usize) -> BTreeSet<usize> {
        let callee = |rank: usize| {
            let choices = services.min(1 << (2 * rank));
            (self.application * 31 + rank * 17) % choices
        };
        (0..CALLEES_PER_APPLICATION).map(callee).collect()
    }
}

fn interface_name(number: usize) -> String {
    let (application, own) = (number % DUBBO_APPLICATIONS, number / DUBBO_APPLICATIONS);
    format!("com.fleet.app{application}.Service{own}")
}

fn nacos_name(application: usize) -> String {
    format!("web-{application}")
}

fn config_name(number: usize) -> String {
    format!("settings-{number}.yaml")
}

/// Returns when all instances are registered and all clients have subscribed.
pub(super) async fn start(api: &ApiClient, environment: &Environment<'_>) -> Result<Fleet, CommandError> {
    import_configs(api, &NamespaceId::from_stored(environment.stage.id)).await?;
    let address = &environment.server.zookeeper.to_string();
    let sessions = stream::iter(Process::all(DUBBO_APPLICATIONS))
        .map(|process| with_restarts(move || register_dubbo(address, process)));
    let clients: Vec<_> = sessions.buffered(PARALLEL_STARTS).try_collect().await?;
    // Only now, so that the watches do not fire for each registration above.
    let sessions = Process::all(DUBBO_APPLICATIONS)
        .zip(clients)
        .map(|(process, client)| watch_dubbo(client, process));
    let sessions = sessions.collect();

    let nacos_clients = stream::iter(Process::all(NACOS_APPLICATIONS)).map(|process| start_nacos(environment, process));
    Ok(Fleet {
        _sessions: sessions,
        _nacos_clients: nacos_clients.buffered(PARALLEL_STARTS).try_collect().await?,
    })
}

/// Writes all configs as one change, like the import of a Nacos database.
async fn import_configs(api: &ApiClient, namespace: &NamespaceId) -> Result<(), CommandError> {
    let file = |number| TransferFile {
        path: format!("{CONFIG_GROUP}/{}", config_name(number)),
        content: format!("server:\n  port: 8080\npool:\n  size: {}\n", number % 50 + 1).into(),
    };
    let import = ImportConfigs {
        namespace: namespace.to_owned(),
        all_namespaces: false,
        archive: None,
        files: (0..CONFIGS).map(file).collect(),
        policy: ConflictPolicy::Abort,
        name: None,
        prune: false,
        planned_at: None,
        dry_run: false,
        reason: Some("Migrate the configs of the fleet".to_owned()),
    };
    api.send(&import).await?;
    Ok(())
}

/// The nodes with which a Dubbo process registers as a provider and as a consumer.
fn dubbo_nodes(process: Process) -> Vec<String> {
    let host = process.host(1);
    let own = format!(
        "application=app-{}&methods=find,save&pid=1&release=3.3.4",
        process.application
    );
    let mut nodes = Vec::new();
    for interface in (process.application..INTERFACES)
        .step_by(DUBBO_APPLICATIONS)
        .map(interface_name)
    {
        let url = format!("dubbo://{host}:20880/{interface}?{own}&interface={interface}&side=provider");
        nodes.push(format!("/dubbo/{interface}/providers/{}", percent::encode(&url)));
    }
    for interface in process.callees(INTERFACES).into_iter().map(interface_name) {
        let url = format!("consumer://{host}/{interface}?{own}&category=consumers&interface={interface}&side=consumer");
        nodes.push(format!("/dubbo/{interface}/consumers/{}", percent::encode(&url)));
    }
    nodes
}

async fn register_dubbo(address: &str, process: Process) -> Result<ZooKeeperClient, CommandError> {
    let options = ConnectionOptions {
        tls: None,
        logins: Vec::new(),
        session_timeout: SESSION_TIMEOUT,
        connect_timeout: SESSION_TIMEOUT,
        idle_timeout: SESSION_TIMEOUT,
        fails_over: false,
        max_reply_bytes: MAX_REPLY_BYTES,
    };
    let client = ZooKeeperClient::connect(address, &options, None)
        .await
        .map_err(failure)?;
    let nodes = dubbo_nodes(process);
    let creations = nodes.iter().map(|path| create_ephemeral(&client, path));
    futures_util::future::try_join_all(creations).await.map_err(failure)?;
    Ok(client)
}

async fn create_ephemeral(client: &ZooKeeperClient, path: &str) -> Result<(), ReplyError> {
    let options = NodeOptions {
        is_ephemeral: true,
        access: NodeAccess::Anyone,
    };
    match client.create(path, b"", options).await {
        Err(ReplyError::NoNode) => {
            client.create_parents(path, NodeAccess::Anyone).await?;
            client.create(path, b"", options).await
        }
        created => created,
    }
}

/// Reads each list and one config again after every change, as Dubbo does, so that a drain can complete.
fn watch_dubbo(client: ZooKeeperClient, process: Process) -> DubboSession {
    let mut watches = JoinSet::new();
    for callee in process.callees(INTERFACES) {
        let client = client.clone();
        let path = format!("/dubbo/{}/providers", interface_name(callee));
        watches.spawn(async move {
            loop {
                let (_, watch) = client.watch_children(&path).await?;
                watch.changed().await;
            }
        });
    }
    let listener = client.clone();
    let path = format!("/dubbo/config/{CONFIG_GROUP}/{}", config_name(process.application));
    watches.spawn(async move {
        loop {
            let (_, watch) = listener.watch_stat(&path).await?;
            watch.changed().await;
        }
    });
    DubboSession {
        _client: client,
        _watches: watches,
    }
}

async fn start_nacos(environment: &Environment<'_>, process: Process) -> Result<NacosClient, CommandError> {
    let name = nacos_name(process.application);
    let host = process.host(2);
    let application = Application::new(&name).registry(&environment.nacos_url(local_or_localhost(host)))?;
    let instance = ServiceInstance::new(&name, &host.to_string(), 8080);
    let registration = with_restarts(|| application.register_instance(&instance)).await?;
    let mut watches = Vec::new();
    for callee in process.callees(NACOS_APPLICATIONS).into_iter().map(nacos_name) {
        watches.push(with_restarts(|| application.instances(&callee)).await?);
    }
    Ok(NacosClient {
        _application: application,
        _registration: registration,
        _watches: watches,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fleet_has_the_documented_size() {
        let nodes = Vec::from_iter(Process::all(DUBBO_APPLICATIONS).flat_map(dubbo_nodes));
        let providers = BTreeSet::from_iter(nodes.iter().filter(|path| path.contains("/providers/")));
        let interfaces = BTreeSet::from_iter(nodes.iter().filter_map(|path| path.split('/').nth(2)));
        let nacos_processes = Process::all(NACOS_APPLICATIONS).count();
        assert_eq!(interfaces.len() + NACOS_APPLICATIONS, 3_000);
        assert_eq!(providers.len() + nacos_processes, 30_000);
        assert_eq!(Process::all(DUBBO_APPLICATIONS).count() + 4 * nacos_processes, 2_000);
    }
}
