//! One host that runs `orana server`, with the controls of a service manager.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use orana_kubernetes::PodApi;
use orana_server::config::{ConfigSources, ServerConfig};
use tokio::sync::Notify;

use super::api_server::ApiServer;
use super::{PASSWORD, Port, WRITE_TIMEOUT, balancer};
use crate::model::history::{Contact, with_history};
use crate::model::instances::SELF_PRESERVATION;
use crate::model::names::{SiteId, Topic};
use crate::os::clock::now;
use crate::os::disk::{self, ProcessExit};
use crate::os::host::Host;
use crate::os::network::loopback_alias;
use crate::os::process::Process;
use crate::os::script::wait_for;
use crate::plan::Plan;
use crate::timeline::{incident, note};

/// The time between `SIGTERM` and `SIGKILL`.
const GRACE_PERIOD: Duration = Duration::from_secs(10);
/// How long a starting member waits for a leader before it serves clients without quorum.
const LEADER_WAIT: Duration = Duration::from_secs(3);

pub(crate) struct Member {
    pub(crate) host: Rc<Host>,
    settings: Vec<(String, String)>,
    follows_pods: bool,
    directory: RefCell<PathBuf>,
    server: RefCell<Option<RunningServer>>,
}

struct RunningServer {
    process: Process,
    is_ready: Rc<Cell<bool>>,
    shutdown: Rc<Notify>,
}

impl Member {
    pub(super) fn new(ip: Ipv4Addr, site: SiteId, members: &[Ipv4Addr], plan: &Plan) -> Rc<Member> {
        let password_file = disk::new_path();
        std::fs::write(&password_file, PASSWORD).expect("a writable directory");
        let all_protocols = "zookeeper,nacos,eureka,http";
        let is_state_small = plan.hostile.is_some_and(|hostile| hostile.can_fill_state);
        let mut settings = vec![
            ("site", site.name().to_owned()),
            ("zookeeper", Port::ZooKeeper.at(ip).to_string()),
            ("http", Port::Api.at(ip).to_string()),
            ("nacos", Port::Nacos.at(ip).to_string()),
            ("eureka", Port::Eureka.at(ip).to_string()),
            ("trusted-proxies", format!("{}/32", balancer::address(site))),
            (
                "anonymous",
                if plan.has_auth { "none" } else { all_protocols }.to_owned(),
            ),
            ("plain-logins", all_protocols.to_owned()),
            ("first-administrator-password-file", password_file.display().to_string()),
            ("write-timeout", format!("{WRITE_TIMEOUT:?}")),
            ("mass-expiry-hold", format!("{SELF_PRESERVATION:?}")),
            ("mass-expiry-clients", "2".to_owned()),
            ("drain-apply-dubbo", "500ms".to_owned()),
            ("drain-apply-other", "500ms".to_owned()),
            ("test-snapshot-log-entries", plan.snapshot_entries.to_string()),
            // The defaults of these depend on the real host. A hostile account leaves each other account at least 1 % of
            // the state for configs, and the teams publish about 20 KB.
            (
                "max-state-bytes",
                if is_state_small { "3MiB" } else { "256MiB" }.to_owned(),
            ),
            ("max-subscription-bytes", "256MiB".to_owned()),
            ("max-connections", "500".to_owned()),
        ];
        if members.len() > 1 {
            let peers: Vec<_> = members.iter().copied().map(peer_address).collect();
            settings.extend([("peer", peer_address(ip)), ("peers", peers.join(","))]);
        }
        Rc::new(Member {
            host: Host::new(ip),
            settings: settings
                .into_iter()
                .map(|(name, value)| (name.to_owned(), value))
                .collect(),
            follows_pods: plan.has_pods,
            directory: RefCell::new(disk::new_path()),
            server: RefCell::default(),
        })
    }

    /// Does nothing if the server is running.
    pub(crate) fn start(&self) {
        if self.is_running() {
            return;
        }
        note(Topic::Cluster, format!("member {} starts", self.host.ip));
        let start = Contact {
            member: self.host.ip,
            at: now(),
        };
        let clock_offset = self.host.clock_offset_seconds.get();
        let has_peers = self.settings.iter().any(|(name, _)| name == "peers");
        with_history(|history| {
            if clock_offset > 0 {
                history.started_with_clock_ahead.get_or_insert(start.at);
            }
            history.member_starts.push(start);
        });
        let mut flags = self.settings.clone();
        flags.push(("data".to_owned(), self.directory.borrow().display().to_string()));
        let config = ServerConfig::load(&ConfigSources {
            flags,
            ..ConfigSources::default()
        })
        .expect("valid settings")
        .config;
        let (is_ready, shutdown) = (Rc::new(Cell::new(false)), Rc::new(Notify::new()));
        let ready_flag = is_ready.clone();
        let on_ready = move || {
            ready_flag.set(true);
            let is_alone = !has_peers || now() > start.at + LEADER_WAIT;
            if clock_offset < 0 && is_alone {
                with_history(|history| history.starts_in_the_past.push(start));
            }
        };
        let process = Process::start(&self.host, serve(config, self.follows_pods, on_ready, shutdown.clone()));
        self.server.replace(Some(RunningServer {
            process,
            is_ready,
            shutdown,
        }));
    }

    pub(crate) fn is_running(&self) -> bool {
        self.server.borrow().is_some()
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.server
            .borrow()
            .as_ref()
            .is_some_and(|server| server.is_ready.get())
    }

    pub(crate) fn kill(&self, exit: ProcessExit) {
        note(Topic::Cluster, format!("member {} is down: {exit:?}", self.host.ip));
        self.directory
            .replace_with(|directory| disk::recover_directory(directory, exit));
        self.server.take();
    }

    pub(crate) async fn stop(&self) {
        note(Topic::Cluster, format!("member {} gets SIGTERM", self.host.ip));
        if let Some(server) = &*self.server.borrow() {
            server.shutdown.notify_one();
        }
        wait_for(GRACE_PERIOD, || {
            self.server
                .borrow()
                .as_ref()
                .is_none_or(|server| server.process.is_finished())
        })
        .await;
        self.kill(ProcessExit::Killed);
    }

    pub(crate) fn pause(&self, duration: Duration) {
        if let Some(server) = &*self.server.borrow() {
            note(
                Topic::Cluster,
                format!("member {} is paused for {duration:?}", self.host.ip),
            );
            server.process.pause_until(now() + duration);
        }
    }

    /// Kills the server and gives the host an empty disk. Returns the new data directory.
    pub(crate) fn replace_disk(&self) -> PathBuf {
        self.kill(ProcessExit::Killed);
        note(Topic::Cluster, format!("member {} has an empty disk", self.host.ip));
        self.directory.replace(disk::new_path());
        self.directory.borrow().clone()
    }
}

pub(crate) fn peer_address(host: Ipv4Addr) -> String {
    Port::Peer.at(loopback_alias(host)).to_string()
}

async fn serve(config: ServerConfig, follows_pods: bool, on_ready: impl FnOnce(), shutdown: Rc<Notify>) {
    let pod_api = follows_pods.then(|| Arc::new(ApiServer) as Arc<dyn PodApi>);
    if let Err(error) = orana_server::run_with_pod_api(config, pod_api, shutdown.notified(), |_| on_ready()).await {
        let exit = incident(Topic::Cluster, format!("the server exits: {error}"));
        with_history(|history| history.server_exits.push(exit));
    }
}
