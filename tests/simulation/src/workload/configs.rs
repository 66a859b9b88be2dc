//! Publishes a config through every protocol, with canaries and undo, while applications listen to it.

use std::net::Ipv4Addr;
use std::rc::Rc;

use serde_json::json;
use tokio::time::sleep;

use super::{back_off, record_failure, record_reply, record_write};
use crate::clients::api::ConsoleClient;
use crate::clients::http::HttpClient;
use crate::clients::nacos_grpc::NacosGrpcClient;
use crate::clients::nacos_http::NacosHttpClient;
use crate::clients::route::Route;
use crate::clients::zookeeper::CuratorClient;
use crate::clients::{ConfigListener, Reply, text};
use crate::cluster::{Port, Site};
use crate::model::Time;
use crate::model::history::{Config, ConfigView, Listener, Version, with_history};
use crate::model::names::{ConfigId, Protocol, Team, Topic};
use crate::model::register::{ReadWindow, Register};
use crate::os::clock::now;
use crate::os::host::Host;
use crate::os::process::Process;
use crate::os::random::{millis, one_in, pick, random};
use crate::timeline::note;

struct Publisher {
    site: Rc<Site>,
    id: ConfigId,
    canary_host: Ipv4Addr,
    last_version: Version,
    grpc: NacosGrpcClient,
    zookeeper: CuratorClient,
}

/// Starts the publisher, which stops at `end`, and one listener per protocol.
pub(crate) fn start(site: &Rc<Site>, team: Team, end: Time) -> Vec<Process> {
    let id = ConfigId { site: site.id, team };
    with_history(|history| _ = history.config(id));
    let route = || site.application_route(team);
    let canary_host = site.new_client_host();
    let mut processes = vec![
        start_listener(
            &canary_host,
            id,
            pick(&[Protocol::NacosGrpc, Protocol::NacosHttp]),
            route(),
            true,
        ),
        start_listener(&site.new_client_host(), id, Protocol::NacosGrpc, route(), false),
        start_listener(&site.new_client_host(), id, Protocol::NacosHttp, route(), false),
        start_listener(
            &site.new_client_host(),
            id,
            Protocol::Console,
            site.operator_route(team),
            false,
        ),
    ];
    if team == Team::Production {
        processes.push(start_listener(
            &site.new_client_host(),
            id,
            Protocol::ZooKeeper,
            route(),
            false,
        ));
    }
    let publisher = Publisher {
        site: site.clone(),
        id,
        canary_host: canary_host.ip,
        last_version: 0,
        grpc: NacosGrpcClient::new(route()),
        zookeeper: CuratorClient::new(route()),
    };
    processes.push(Process::start(&site.new_client_host(), publisher.run(end)));
    processes
}

pub(crate) fn start_listener(
    host: &Rc<Host>,
    config: ConfigId,
    protocol: Protocol,
    route: Route,
    is_in_canary: bool,
) -> Process {
    let listener = Listener {
        host: host.ip,
        config,
        protocol,
        is_in_canary,
        views: Vec::new(),
        reads_without_quorum: Vec::new(),
    };
    match protocol {
        Protocol::NacosGrpc => Process::start(host, listen(listener, NacosGrpcClient::new(route))),
        Protocol::NacosHttp => Process::start(host, listen(listener, NacosHttpClient::new(route))),
        Protocol::ZooKeeper => Process::start(host, listen(listener, CuratorClient::new(route))),
        Protocol::Console => Process::start(host, listen(listener, ConsoleClient::new(route))),
        Protocol::NacosPersistent | Protocol::Eureka | Protocol::Http => {
            unreachable!("{protocol:?} has no config client")
        }
    }
}

async fn listen(listener: Listener, mut client: impl ConfigListener) {
    let (topic, name) = (
        Topic::Config(listener.config),
        format!("{:?} listener", listener.protocol),
    );
    // Curator reads again in each new session. The Nacos clients read only after a change notice.
    let reads_unprompted = listener.protocol == Protocol::ZooKeeper;
    let index = with_history(|history| {
        history.listeners.push(listener);
        history.listeners.len() - 1
    });
    let mut noted: Option<ConfigView> = None;
    loop {
        match client.next_config().await {
            Ok((contact, view)) => {
                let previous = noted.replace(view);
                if previous != Some(view) {
                    note(topic, format!("{name} at {} has {view:?}", contact.member));
                }
                let is_older = previous.is_some_and(|previous| view.content < previous.content);
                if (reads_unprompted || client.has_insisted()) && is_older && !is_writable(contact.member).await {
                    with_history(|history| history.listeners[index].reads_without_quorum.push(contact.at));
                }
                with_history(|history| history.listeners[index].views.push((contact, view)));
            }
            Err(failure) => {
                record_failure(topic, &name, &failure);
                back_off().await;
            }
        }
    }
}

async fn is_writable(member: Ipv4Addr) -> bool {
    let route = Route {
        servers: vec![member],
        user: None,
        team: Team::Production,
    };
    let mut http = HttpClient::new(route, Port::Api);
    http.call("GET", "/health/writable").await.is_ok()
}

/// Often no time at all, so that the next request finds a follower that lacks the previous write.
async fn think() {
    sleep(if one_in(3) { millis(0..2) } else { millis(2..6_000) }).await;
}

async fn record_content<T>(
    id: ConfigId,
    version: Version,
    action: &str,
    request: impl Future<Output = Reply<T>>,
) -> Reply<T> {
    let reply = record_write(|history| &mut history.config(id).content, version, request).await;
    record_reply(Topic::Config(id), &format!("{action} version {version}"), &reply, &[]);
    reply
}

impl Publisher {
    async fn run(mut self, end: Time) {
        while now() < end {
            // The reply is in the history, and a failure only ends this step.
            let _ = self.step().await;
            think().await;
        }
    }

    async fn step(&mut self) -> Reply<()> {
        let id = self.id;
        let is_encrypted = one_in(3);
        match random(0..6) {
            0 => self.publish_and_undo().await,
            1 if self.certain(|config| &config.canary) == Some(None) => self.release_canary(is_encrypted).await,
            2 if id.team == Team::Production => {
                let version = self.new_version(false);
                record_content(id, version, "ZooKeeper writes", self.zookeeper.publish(version))
                    .await
                    .map(drop)
            }
            3 => {
                let version = self.new_version(is_encrypted);
                record_content(
                    id,
                    version,
                    "Nacos HTTP publishes",
                    self.nacos_http().publish(version, is_encrypted, None),
                )
                .await
                .map(drop)
            }
            _ => {
                let version = self.new_version(is_encrypted);
                record_content(
                    id,
                    version,
                    "Nacos gRPC publishes",
                    self.grpc.publish(version, is_encrypted),
                )
                .await
                .map(drop)
            }
        }
    }

    async fn publish_and_undo(&mut self) -> Reply<()> {
        let id = self.id;
        let before = self
            .certain(|config| &config.content)
            .zip(self.certain(|config| &config.description));
        let version = self.new_version(false);
        let mut console = self.site.console(id.team);
        let publish = async {
            if one_in(2) {
                return record_content(id, version, "the console publishes", console.publish(version, None)).await;
            }
            let request = record_content(
                id,
                version,
                "the console describes and publishes",
                console.publish(version, Some(version)),
            );
            record_write(|history| &mut history.config(id).description, version, request).await
        };
        // An operator's publish ends a canary release, and an undo does not bring it back.
        let change = record_write(|history| &mut history.config(id).canary, None, publish).await?;
        let Some((content, description)) = before.filter(|_| one_in(2)) else {
            return Ok(());
        };
        think().await;
        with_history(|history| history.config(id).reverts.push(now()));
        let mut console = self.site.console(id.team);
        let path = format!("/v1/changes/{}/undo", text(&change.json()["id"]));
        let request = record_content(
            id,
            content,
            "the console undoes that, back to",
            console.http.send_json("POST", &path, json!({})),
        );
        record_write(|history| &mut history.config(id).description, description, request)
            .await
            .map(drop)
    }

    async fn release_canary(&mut self, is_encrypted: bool) -> Reply<()> {
        let id = self.id;
        let version = self.new_version(is_encrypted);
        let mut nacos = self.nacos_http();
        let request = nacos.publish(version, is_encrypted, Some(self.canary_host));
        let reply = record_write(|history| &mut history.config(id).canary, Some(version), request).await;
        record_reply(
            Topic::Config(id),
            &format!("Nacos starts a canary with version {version}"),
            &reply,
            &[],
        );
        reply?;
        think().await;

        let mut console = self.site.console(id.team);
        let path = console.config_path() + "/rollout";
        if one_in(3) {
            with_history(|history| history.config(id).reverts.push(now()));
            let reply = record_write(
                |history| &mut history.config(id).canary,
                None,
                console.http.send_json("PATCH", &path, json!({"action": "abort"})),
            )
            .await;
            record_reply(Topic::Config(id), "the console stops the canary", &reply, &[]);
            return reply.map(drop);
        }
        let request = record_content(
            id,
            version,
            "the console promotes",
            console
                .http
                .send_json("PATCH", &path, json!({"action": "promote", "force": true})),
        );
        record_write(|history| &mut history.config(id).canary, None, request)
            .await
            .map(drop)
    }

    fn nacos_http(&self) -> NacosHttpClient {
        NacosHttpClient::new(self.site.application_route(self.id.team))
    }

    fn new_version(&mut self, is_encrypted: bool) -> Version {
        self.last_version += 1;
        if is_encrypted {
            with_history(|history| history.config(self.id).encrypted.insert(self.last_version));
        }
        self.last_version
    }

    /// The committed value, unless a write is in doubt. The model could not predict an undo or a promotion then.
    fn certain<T: Clone + PartialEq>(&self, register: fn(&Config) -> &Register<T>) -> Option<T> {
        with_history(|history| {
            let latest = ReadWindow {
                horizon: Time::MAX,
                ..history.disturbances.read_window(now())
            };
            register(history.config(self.id)).certain(&latest)
        })
    }
}
