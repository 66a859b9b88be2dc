//! Calls without retries while providers, applications, tags, rules and overrides change, in simulated time. Connections and
//! reads of rules are slow, and some providers are dead. Each route has a live provider at all times, so no call may fail,
//! leave its route, or run twice. `SEED=N` repeats one run.

use std::collections::HashMap;
use std::time::Duration;

use orana_core::rule::MigrationSettings;
use orana_core::{
    BoxFuture, ConnectionState, Connector, EncodedArguments, Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode,
    RpcReply, ServiceMethod,
};
use orana_discovery::backend::ConnectionStatus;
use orana_discovery::config_center::{
    ConfigBackend, ConfigContent, ConfigKey, ConfigReceiver, MemoryConfigBackend, MemoryConfigCenter,
};
use orana_discovery::{CategoryList, Freshness, ListStatus, RegistryError, ServiceLists, SkippedEntries};
use orana_routing::cluster::{self, ClusterContext, NoMergers};
use orana_routing::load_balance::LoadBalancers;
use orana_routing::{ClusterInvoker, DirectoryOptions};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::*;
use crate::governance::{CodeRules, RegistrationKind};

const SEEDS: u64 = 40;
const BURSTS: usize = 10;
/// A rule of the providing application assigns `gray`, and providers register `blue` themselves.
const TAGS: [&str; 3] = ["", "gray", "blue"];
const APPLICATIONS: [&str; 2] = ["old", "new"];
const STRATEGIES: [&str; 5] = ["failover", "failfast", "failsafe", "available", "mergeable"];
/// How long a consumer may still use a tag that a provider has given up: one read of rules for each change of a burst.
const TAG_DELAY: Duration = Duration::from_millis(700);

/// A connection or a read takes this long.
fn latency() -> Duration {
    Duration::from_millis(fastrand::u64(..200))
}

#[derive(Clone, Copy)]
struct Provider {
    port: u16,
    application: usize,
    tag: &'static str,
    is_dead: bool,
}

impl Provider {
    fn url(&self) -> ServiceUrl {
        let host = format!("10.0.{}.{}", self.application, u8::from(self.tag == "gray"));
        let url = ServiceUrl::builder("dubbo", &host).port(self.port).path("i");
        let url = url
            .set("application", APPLICATIONS[self.application])
            .set("dead", self.is_dead);
        url.extend((self.tag == "blue").then_some(("dubbo.tag", self.tag)))
            .build()
    }
}

/// The providers' side of the network.
#[derive(Default)]
struct Network {
    /// The port and the time of each execution, by call.
    executions: Mutex<HashMap<String, Vec<(u16, Instant)>>>,
    connections: Mutex<Vec<Weak<Connection>>>,
}

struct SlowConnector(Arc<Network>);

struct Connection {
    url: ServiceUrl,
    network: Arc<Network>,
    /// The peer has sent GOAWAY, which only the next call notices.
    is_closing: Mutex<bool>,
    open_at: Mutex<Instant>,
}

impl Connector for SlowConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        Box::pin(async move {
            if url.flag_or("dead", false) {
                sleep(fastrand::choice([latency(), Duration::from_secs(3)]).unwrap()).await;
                return Err(RpcError::new(RpcErrorCode::Network, "not connected"));
            }
            sleep(latency()).await;
            let connection = Arc::new(Connection {
                url: url.clone(),
                network: Arc::clone(&self.0),
                is_closing: Mutex::new(false),
                open_at: Mutex::new(Instant::now()),
            });
            self.0.connections.lock().push(Arc::downgrade(&connection));
            Ok(connection as _)
        })
    }

    fn supports(&self, _: &str) -> bool {
        true
    }
}

impl Invoker for Connection {
    fn url(&self) -> &ServiceUrl {
        &self.url
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> ReplyFuture<'a> {
        Box::pin(async move {
            if std::mem::take(&mut *self.is_closing.lock()) {
                *self.open_at.lock() = Instant::now() + latency();
                return Err(RpcError::new(RpcErrorCode::Network, "GOAWAY").with_unsent(true));
            }
            if !self.is_available() {
                return Err(RpcError::new(RpcErrorCode::Network, "not connected").with_unsent(true));
            }
            let call = invocation.attachments.get("call").unwrap().to_owned();
            let execution = (self.url.port().unwrap(), Instant::now());
            self.network.executions.lock().entry(call).or_default().push(execution);
            match invocation.attachments.get("lost") {
                Some(_) => Err(RpcError::new(RpcErrorCode::Network, "the response is lost")),
                None => Ok(RpcReply::null()),
            }
        })
    }

    fn is_available(&self) -> bool {
        *self.open_at.lock() <= Instant::now()
    }

    fn connection_state(&self) -> ConnectionState {
        match self.is_available() {
            true => ConnectionState::Open,
            false => ConnectionState::Connecting(Box::pin(sleep_until(*self.open_at.lock()))),
        }
    }
}

/// Delays the first read of each rule.
struct SlowCenter(MemoryConfigBackend);

impl ConfigBackend for SlowCenter {
    fn get<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigContent, RegistryError>> {
        self.0.get(key)
    }

    fn publish<'a>(&'a self, key: &'a ConfigKey, text: &'a str) -> BoxFuture<'a, Result<(), RegistryError>> {
        self.0.publish(key, text)
    }

    fn replace<'a>(
        &'a self,
        key: &'a ConfigKey,
        before: Option<&'a str>,
        text: &'a str,
    ) -> BoxFuture<'a, Result<bool, RegistryError>> {
        self.0.replace(key, before, text)
    }

    fn remove<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<(), RegistryError>> {
        self.0.remove(key)
    }

    fn watch<'a>(&'a self, key: &'a ConfigKey) -> BoxFuture<'a, Result<ConfigReceiver, RegistryError>> {
        Box::pin(async move {
            sleep(latency()).await;
            self.0.watch(key).await
        })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.0.connection_status()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.0.close()
    }
}

/// The registry, the config center and what has happened so far.
struct World {
    providers: Vec<Provider>,
    last_port: u16,
    lists: watch::Sender<Arc<Notification>>,
    rules: MemoryConfigCenter,
    network: Arc<Network>,
    /// The tags of each port, each with its start.
    tags: HashMap<u16, Vec<(&'static str, Instant)>>,
}

impl World {
    fn new_provider(&mut self, application: usize, tag: &'static str) -> Provider {
        self.last_port += 1;
        self.tags.insert(self.last_port, vec![(tag, Instant::now())]);
        Provider {
            port: self.last_port,
            application,
            tag,
            is_dead: false,
        }
    }

    /// One provider for each tag. They stay at the beginning of the list.
    fn main_providers(&mut self, application: usize) -> Vec<Provider> {
        Vec::from(TAGS.map(|tag| self.new_provider(application, tag)))
    }

    fn publish(&self, providers: &[Provider], is_being_read: bool) {
        let list = CategoryList {
            category: Category::Providers,
            urls: providers.iter().map(Provider::url).collect(),
            status: ListStatus::Listed,
        };
        let lists = ServiceLists {
            interface: "i".into(),
            lists: vec![list],
            skipped: SkippedEntries {
                is_being_read,
                ..SkippedEntries::default()
            },
        };
        self.lists.send_replace(Arc::new(Notification {
            services: vec![Arc::new(lists)],
            freshness: Freshness::Fresh,
        }));
    }

    fn write_tag_rule(&self, application: usize) {
        let force = fastrand::bool();
        let rule = format!("{{force: {force}, tags: [{{name: gray, addresses: ['10.0.{application}.1']}}]}}");
        let key = format!("{}.tag-router", APPLICATIONS[application]);
        self.rules.put("dubbo", &key, &rule).unwrap();
    }

    async fn change(&mut self) {
        let application = self.providers[0].application;
        let (main, tag) = (fastrand::usize(..TAGS.len()), fastrand::choice(TAGS).unwrap());
        match fastrand::u8(..9) {
            0 => self.providers[main] = self.new_provider(application, TAGS[main]),
            1 => self.providers = self.main_providers(fastrand::usize(..2)),
            // The other application takes over. The rule of only one applies, so the old one keeps no gray provider.
            2 => {
                let mut next = self.main_providers(1 - application);
                next.extend(
                    self.providers
                        .iter()
                        .filter(|one| one.tag != "gray" && fastrand::bool()),
                );
                self.providers = next;
            }
            3 => {
                let provider = self.new_provider(application, tag);
                let is_dead = fastrand::bool();
                self.providers.push(Provider { is_dead, ..provider });
            }
            4 => {
                self.providers.swap(0, 2);
                for (position, tag) in [(0, ""), (2, "blue")] {
                    self.providers[position].tag = tag;
                    let history = self.tags.get_mut(&self.providers[position].port).unwrap();
                    history.push((tag, Instant::now()));
                }
            }
            // A successor has a new revision of its metadata.
            5 => {
                let mut known = self.providers.clone();
                known.remove(main);
                self.publish(&known, true);
                sleep(latency()).await;
                self.providers[main] = self.new_provider(application, TAGS[main]);
            }
            6 => self.write_tag_rule(fastrand::usize(..2)),
            7 => {
                let parameters = format!("{{connections: {}}}", fastrand::u8(1..9));
                let rule = format!(
                    "{{scope: service, key: i, enabled: true, configs: [{{side: consumer, parameters: {parameters}}}]}}"
                );
                self.rules.put("dubbo", "i::.configurators", &rule).unwrap();
            }
            _ => {
                let connections = self.network.connections.lock();
                for connection in connections.iter().filter_map(Weak::upgrade) {
                    *connection.is_closing.lock() = true;
                }
            }
        }
        self.publish(&self.providers, false);
    }

    /// Whether the port has had this tag shortly before `at`.
    fn had_tag(&self, port: u16, tag: &str, at: Instant) -> bool {
        let history = &self.tags[&port];
        let ends = history.iter().skip(1).map(|(_, start)| *start).chain([at]);
        let mut periods = history.iter().zip(ends);
        periods.any(|((had, start), end)| *had == tag && *start <= at && at <= end + TAG_DELAY)
    }

    async fn start_consumer(&self) -> (Arc<ClusterInvoker>, AbortOnDropHandle<()>) {
        let url = ServiceUrl::parse("consumer://me/i?interface=i&side=consumer&retries=0&timeout=3000").unwrap();
        let connector = Arc::new(SlowConnector(Arc::clone(&self.network)));
        let directory = Arc::new(Directory::new(
            url.clone(),
            "test",
            connector,
            DirectoryOptions::default(),
        ));
        let memory = self.rules.clone();
        let center = ConfigCenter::builder(&ServiceUrl::parse("slow://rules?file-cache=false").unwrap())
            .backend("slow", move |_| Ok(Arc::new(SlowCenter(memory.connect()))));
        let updater = DirectoryUpdater::new(
            &directory,
            ServiceKey::new("i", None, None),
            "web",
            ConsumerRules::new("me", CodeRules::default()),
            Some(center.build().unwrap()),
            RuleObserver::default(),
            MergedRegistries::new([RegistrationKind::Interface], MigrationSettings::default(), 0),
        );
        let mut lists = self.lists.subscribe();
        lists.mark_changed();
        let notifications = stream::unfold(lists, |mut lists| async move {
            lists.changed().await.ok()?;
            let notification = Arc::clone(&lists.borrow_and_update());
            Some(((0, notification), lists))
        });
        let task = updater.await.follow(stream::select_all([notifications.boxed()]));
        let context = ClusterContext {
            consumer: &url,
            mergers: Arc::new(NoMergers),
        };
        let strategy = cluster::create(fastrand::choice(STRATEGIES).unwrap(), &context).unwrap();
        (
            Arc::new(ClusterInvoker::new(directory, LoadBalancers::new(), strategy)),
            task,
        )
    }
}

async fn run(seed: u64) {
    fastrand::seed(seed);
    let mut world = World {
        providers: Vec::new(),
        last_port: 0,
        lists: watch::Sender::new(Arc::new(Notification::not_ready())),
        rules: MemoryConfigCenter::named(&format!("transitions {seed}")),
        network: Arc::default(),
        tags: HashMap::new(),
    };
    (0..APPLICATIONS.len()).for_each(|application| world.write_tag_rule(application));
    world.providers = world.main_providers(0);
    world.publish(&world.providers, false);
    let (invoker, _updater) = world.start_consumer().await;

    let method = Arc::new(ServiceMethod::new(ServiceKey::new("i", None, None), "say", ""));
    let mut calls = JoinSet::new();
    let make_calls = async {
        for number in 0..u32::MAX {
            sleep(Duration::from_millis(10)).await;
            let (tag, is_lost) = (fastrand::choice(TAGS).unwrap(), number % 50 == 0);
            let mut call = Invocation::new(Arc::clone(&method), EncodedArguments::empty());
            call.attachments.set("call", number.to_string());
            call.attachments.set("dubbo.tag", tag);
            if is_lost {
                call.attachments.set("lost", "true");
            }
            let invoker = Arc::clone(&invoker);
            calls.spawn(async move { (number, tag, invoker.invoke(&call).await.err().filter(|_| !is_lost)) });
        }
    };
    let make_changes = async {
        for _ in 0..BURSTS {
            for _ in 0..fastrand::u8(1..=3) {
                sleep(latency() / 2).await;
                world.change().await;
            }
            sleep(Duration::from_millis(1_500)).await;
        }
    };
    tokio::select! {
        () = make_calls => {}
        () = make_changes => {}
    }

    for (number, tag, error) in calls.join_all().await {
        assert!(error.is_none(), "seed {seed}, call {number}: {error:?}");
        let executions = world.network.executions.lock().remove(&number.to_string());
        let Some(&[(port, at)]) = executions.as_deref() else {
            panic!("seed {seed}: call {number} has not run exactly once: {executions:?}");
        };
        assert!(
            world.had_tag(port, tag, at),
            "seed {seed}: call {number} with the tag `{tag}` has reached {:?}",
            world.tags[&port]
        );
    }
}

#[tokio::test(start_paused = true)]
async fn no_call_fails_leaves_its_route_or_runs_twice_because_something_is_briefly_not_ready() {
    let seeds = match std::env::var("SEED") {
        Ok(seed) => vec![seed.parse().unwrap()],
        Err(_) => Vec::from_iter(0..SEEDS),
    };
    for seed in seeds {
        run(seed).await;
    }
}
