//! Tests of a directory through its public interface, over a simulated network.

use std::collections::HashSet;
use std::sync::atomic::Ordering;

use orana_core::{BoxFuture, EncodedArguments, Invocation, Invoker, ReplyFuture, RpcReply, ServiceKey, ServiceMethod};
use parking_lot::Mutex;

use super::*;
use crate::cluster::{
    self, ClusterContext, FailoverCluster, MultiRegistryInvoker, NoMergers, RegistryReference, RegistrySelector,
};
use crate::cluster_invoker::ClusterInvoker;
use crate::endpoint::Endpoint;
use crate::endpoint::tests::StubInvoker;
use crate::load_balance::LoadBalancers;
use crate::router::{RouterChain, TagRouter};

/// Connects to every address except the unreachable ones, and tracks who holds a connection.
#[derive(Default)]
struct TestNetwork {
    unreachable: Mutex<HashSet<String>>,
    failing: Mutex<HashSet<String>>,
    opened: Mutex<Vec<String>>,
    invokers: Mutex<Vec<std::sync::Weak<FlakyInvoker>>>,
}

/// Fails calls while its address is in `failing`.
struct FlakyInvoker {
    silent: Arc<StubInvoker>,
    net: Arc<TestNetwork>,
}

impl Invoker for FlakyInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.silent.url
    }

    fn invoke<'a>(&'a self, _: &'a Invocation) -> ReplyFuture<'a> {
        Box::pin(async {
            if self.net.failing.lock().contains(&self.silent.url.address()) {
                return Err(RpcError::new(RpcErrorCode::Network, "connection reset"));
            }
            Ok(RpcReply::new(
                orana_core::ReplyLayout::Value,
                self.silent.url.address().into(),
            ))
        })
    }

    fn is_available(&self) -> bool {
        self.silent.is_available()
    }
}

struct TestConnector(Arc<TestNetwork>);

impl Connector for TestConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        Box::pin(async move {
            let address = url.address();
            tokio::time::sleep(url.millis_or("latency", Duration::from_millis(1))).await;
            if self.0.unreachable.lock().contains(&address) {
                return Err(RpcError::new(RpcErrorCode::Network, "connection refused").with_address(address));
            }
            self.0.opened.lock().push(address);
            let flaky = Arc::new(FlakyInvoker {
                silent: StubInvoker::new(url),
                net: Arc::clone(&self.0),
            });
            self.0.invokers.lock().push(Arc::downgrade(&flaky));
            Ok(flaky as Arc<dyn Invoker>)
        })
    }

    fn supports(&self, protocol: &str) -> bool {
        protocol == "dubbo"
    }
}

impl TestNetwork {
    fn of(&self, address: &str) -> Option<Arc<FlakyInvoker>> {
        let invokers = self.invokers.lock();
        let mut alive = invokers.iter().filter_map(std::sync::Weak::upgrade);
        alive.find(|flaky| flaky.silent.url.address() == address)
    }
}

fn urls(texts: &[&str]) -> Arc<[ServiceUrl]> {
    texts.iter().map(|text| ServiceUrl::parse(text).unwrap()).collect()
}

fn directory(net: &Arc<TestNetwork>, consumer: &str) -> Directory {
    let consumer = ServiceUrl::parse(consumer).unwrap();
    let connector = Arc::new(TestConnector(Arc::clone(net)));
    Directory::new(consumer, "registry:1", connector, DirectoryOptions::default())
}

fn ports(directory: &Directory) -> Vec<u16> {
    let list = directory.list().unwrap();
    list.endpoints()
        .iter()
        .map(|endpoint| endpoint.url().port().unwrap())
        .collect()
}

fn call() -> Invocation {
    let method = ServiceMethod::new(ServiceKey::new("i", None, None), "say", "");
    Invocation::new(method.into(), EncodedArguments::empty())
}

/// Waits until all events of the next 20 ms are handled.
async fn settle() {
    tokio::time::sleep(Duration::from_millis(20)).await;
}

#[tokio::test(start_paused = true)]
async fn unchanged_addresses_keep_their_connection_and_removed_ones_are_closed() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, "consumer://me/i");
    directory.notify(urls(&["dubbo://h:1/i", "dubbo://h:2/i"]));
    directory.settled().await;
    settle().await;
    assert_eq!(ports(&directory), [1, 2]);
    directory.notify(urls(&["dubbo://h:3/i", "dubbo://h:2/i", "dubbo://h:2/i"]));
    settle().await;
    assert_eq!(ports(&directory), [3, 2]);
    let mut opened = net.opened.lock().clone();
    opened.sort();
    assert_eq!(opened, ["h:1", "h:2", "h:3"]);
    assert!(net.of("h:1").is_none(), "its connection is closed");
}

#[tokio::test(start_paused = true)]
async fn a_changed_parameter_creates_a_new_endpoint() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, "consumer://me/i");
    directory.notify(urls(&["dubbo://h:1/i?weight=1"]));
    settle().await;
    directory.notify(urls(&["dubbo://h:1/i?weight=2"]));
    settle().await;
    let list = directory.list().unwrap();
    assert_eq!(list.endpoints().len(), 1);
    assert_eq!(list.endpoints()[0].weight("any", crate::EpochMillis(0)), 2);
}

#[tokio::test(start_paused = true)]
async fn one_bad_url_does_not_spoil_the_list() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, "consumer://me/i");
    directory.notify(urls(&[
        "what://h:1/i",
        "dubbo://h/i",
        "dubbo://h:3/i?disabled=true",
        "dubbo://h:4/i",
    ]));
    settle().await;
    assert_eq!(ports(&directory), [4]);
}

#[tokio::test(start_paused = true)]
async fn a_list_without_usable_entries_keeps_only_the_providers_that_are_still_registered() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, "consumer://me/i?protocol=dubbo");
    directory.notify(urls(&["dubbo://h:1/i", "dubbo://h:2/i"]));
    settle().await;
    directory.notify(urls(&["dubbo://h:1/i?disabled=true", "tri://h:2/i"]));
    settle().await;
    assert_eq!(ports(&directory), [1]);
    assert!(net.of("h:2").is_none());
}

#[tokio::test(start_paused = true)]
async fn an_empty_list_forbids_calls_until_the_next_list() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, "consumer://me/i");
    assert_eq!(directory.state(), DirectoryState::Waiting);
    directory.notify(urls(&["dubbo://h:1/i"]));
    settle().await;
    for empty in [urls(&[]), urls(&["empty://h/i"])] {
        directory.notify(empty);
        settle().await;
        let error = directory.list().err().unwrap();
        assert_eq!(error.code(), RpcErrorCode::NoProvider);
        assert!(error.message().contains("registry:1"), "{error}");
        assert!(net.of("h:1").is_none());
        directory.notify(urls(&["dubbo://h:1/i"]));
        settle().await;
        assert_eq!(ports(&directory), [1]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_provider_is_retried_forever() {
    let net = Arc::new(TestNetwork::default());
    net.unreachable.lock().insert("h:1".to_owned());
    let directory = directory(&net, "consumer://me/i");
    directory.notify(urls(&["dubbo://h:1/i", "dubbo://h:2/i"]));
    directory.settled().await;
    settle().await;
    assert_eq!(ports(&directory), [2]);
    tokio::time::sleep(Duration::from_secs(3_600)).await;
    assert_eq!(ports(&directory), [2]);
    net.unreachable.lock().clear();
    tokio::time::sleep(Duration::from_secs(15)).await;
    assert_eq!(ports(&directory), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_call_waits_for_the_successor_of_the_only_provider() {
    let net = Arc::new(TestNetwork::default());
    let directory = Arc::new(directory(&net, "consumer://me/i"));
    directory.notify(urls(&["dubbo://h:1/i"]));
    settle().await;
    directory.notify(urls(&["dubbo://h:2/i?latency=500"]));
    settle().await;
    assert!(net.of("h:1").is_none());
    let reply = invoker_of(&directory, "failfast").invoke(&call()).await.unwrap();
    assert_eq!(reply.bytes(), "h:2");
}

#[tokio::test(start_paused = true)]
async fn the_total_timeout_ends_the_wait_for_a_successor() {
    let net = Arc::new(TestNetwork::default());
    let directory = Arc::new(directory(&net, "consumer://me/i?timeout=60000&total.timeout=100"));
    directory.notify(urls(&["dubbo://h:2/i?latency=500"]));
    settle().await;
    let error = invoker_of(&directory, "failover").invoke(&call()).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network, "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_wait_is_bounded_in_time_and_in_the_number_of_calls() {
    for (timeout, longest) in [(300, 300), (u32::MAX / 2, 5_000)] {
        let directory = Arc::new(directory(
            &Arc::default(),
            &format!("consumer://me/i?timeout={timeout}"),
        ));
        directory.notify(urls(&["dubbo://h:1/i?latency=600000"]));
        let (invoker, start) = (
            Arc::new(invoker_of(&directory, "failfast")),
            tokio::time::Instant::now(),
        );
        let mut calls = tokio::task::JoinSet::new();
        for _ in 0..=crate::call_wait::MAX_WAITING_CALLS {
            let invoker = Arc::clone(&invoker);
            calls.spawn(async move { invoker.invoke(&call()).await.map_err(|_| start.elapsed().as_millis()) });
        }
        let waits = Vec::from_iter(calls.join_all().await.into_iter().map(Result::unwrap_err));
        assert_eq!((waits[0], waits[1], waits[waits.len() - 1]), (0, longest, longest));
    }
}

#[tokio::test(start_paused = true)]
async fn a_tag_falls_back_only_after_its_provider_has_failed_or_the_wait_has_ended() {
    for (gray, reached, wait) in [
        ("h:2/i?latency=200", "h:2", 200),
        ("h:9/i?latency=200", "h:1", 200),
        ("h:2/i?latency=3000", "h:1", 1_000),
    ] {
        let directory = replaced_by(&["dubbo://h:3/i"]).await;
        directory.notify(urls(&["dubbo://h:1/i"]));
        directory.set_governance(GovernanceRules {
            routers: Arc::new(RouterChain::new(vec![Arc::new(TagRouter::new(None))])),
            ..GovernanceRules::default()
        });
        settle().await;
        let start = tokio::time::Instant::now();
        directory.notify(urls(&["dubbo://h:1/i", &format!("dubbo://{gray}&dubbo.tag=gray")]));
        tokio::task::yield_now().await;
        let invoker = invoker_of(&directory, "failfast");
        assert_eq!(invoker.invoke(&call()).await.unwrap().bytes(), "h:1");
        assert!(start.elapsed().is_zero(), "a call without the tag has waited");
        let mut tagged = call();
        tagged.attachments.set("dubbo.tag", "gray");
        assert_eq!(invoker.invoke(&tagged).await.unwrap().bytes(), reached);
        assert_eq!(start.elapsed().as_millis(), wait, "{gray}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_leaves_half_of_a_deadline_to_the_attempt() {
    let directory = replaced_by(&["dubbo://h:2/i?latency=3000"]).await;
    let mut urgent = call();
    urgent.options.deadline = Some(std::time::Instant::now() + Duration::from_millis(800));
    let start = tokio::time::Instant::now();
    invoker_of(&directory, "failfast").invoke(&urgent).await.unwrap_err();
    assert!(start.elapsed().as_millis() <= 401, "{:?}", start.elapsed());
}

fn invoker_of(directory: &Arc<Directory>, strategy: &str) -> ClusterInvoker {
    let context = ClusterContext {
        consumer: directory.consumer(),
        mergers: Arc::new(NoMergers),
    };
    let strategy = cluster::create(strategy, &context).unwrap();
    ClusterInvoker::new(Arc::clone(directory), LoadBalancers::new(), strategy)
}

/// Successors of the provider `h:1` that cannot be called, each with the code and a part of the error. `h:9` refuses
/// connections.
const SUCCESSORS: [(&[&str], RpcErrorCode, &str); 7] = [
    (&[], RpcErrorCode::NoProvider, "none is registered"),
    (&["dubbo://h:9/i"], RpcErrorCode::Network, "h:9: connection refused"),
    (
        &["dubbo://h:2/i?latency=600000"],
        RpcErrorCode::Network,
        "none can be reached",
    ),
    (
        &["what://h:2/i"],
        RpcErrorCode::NoInvokerAfterFilter,
        "h:2: its protocol is not supported",
    ),
    (&["dubbo://h/i"], RpcErrorCode::NoInvokerAfterFilter, "no port"),
    (
        &["dubbo://h:2/i?disabled=true"],
        RpcErrorCode::NoInvokerAfterFilter,
        "h:2: it is disabled",
    ),
    (
        &["mock://h:2/i", "dubbo://h:9/i"],
        RpcErrorCode::Network,
        "none can be reached",
    ),
];

/// A directory in which `successors` have replaced the provider `h:1`.
async fn replaced_by(successors: &[&str]) -> Arc<Directory> {
    let net = Arc::new(TestNetwork::default());
    net.unreachable.lock().insert("h:9".to_owned());
    let directory = Arc::new(directory(&net, "consumer://me/i"));
    directory.notify(urls(&["dubbo://h:1/i"]));
    settle().await;
    directory.notify(urls(successors));
    settle().await;
    assert!(net.of("h:1").is_none(), "{successors:?}: the connection is closed");
    directory
}

#[tokio::test(start_paused = true)]
async fn no_strategy_calls_a_removed_address_and_each_cause_has_its_code() {
    for (successors, code, reason) in SUCCESSORS {
        for (strategy, _) in cluster::CLUSTERS {
            let invoker = invoker_of(&replaced_by(successors).await, strategy);
            let error = invoker.invoke(&call()).await.unwrap_err();
            assert_eq!(error.code(), code, "{strategy}: {error}");
            assert!(error.message().contains(reason), "{strategy}: {error}");
            let is_unavailable = error.status() == orana_core::GrpcStatus::UNAVAILABLE;
            assert_eq!(is_unavailable, code != RpcErrorCode::NoProvider, "{error}");
            assert_eq!(invoker.unavailable_error().code(), code, "the error of `check`");
            assert!(!invoker.is_available());
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_empty_registry_does_not_hide_the_cause_in_another_one() {
    let selectors: [RegistrySelector; 2] = [cluster::select_by_zone, cluster::select_by_preference];
    let reference = |directory: Arc<Directory>| RegistryReference {
        registry: ServiceUrl::parse("zookeeper://r:1").unwrap(),
        invoker: Arc::new(invoker_of(&directory, "failover")),
        is_reachable: Box::new(|| true),
        has_providers: Box::new(move || directory.has_providers()),
    };
    for (successors, code, _) in SUCCESSORS {
        for select in selectors {
            let registries = vec![
                reference(replaced_by(&[]).await),
                reference(replaced_by(successors).await),
            ];
            let invoker = MultiRegistryInvoker::new(ServiceUrl::parse("consumer://me/i").unwrap(), registries, select);
            assert_eq!(
                invoker.invoke(&call()).await.unwrap_err().code(),
                code,
                "{successors:?}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_error_of_an_incomplete_list_says_what_is_awaited() {
    let directory = replaced_by(&[]).await;
    let list = ProviderList {
        awaited: Some("h:2 waits".into()),
        ..ProviderList::default()
    };
    directory.update(list, None);
    let error = directory.list().err().unwrap();
    assert!(error.message().ends_with("h:2 waits"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn after_destroy_the_list_is_an_error() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, "consumer://me/i");
    directory.notify(urls(&["dubbo://h:1/i"]));
    settle().await;
    directory.destroy();
    let error = directory.list().err().unwrap();
    assert_eq!(error.code(), RpcErrorCode::Unknown);
    settle().await;
    assert!(net.of("h:1").is_none());
}

/// Destroys the directory while its task is about to publish.
#[derive(Default)]
struct DestroyingConnector(Mutex<Option<Arc<Directory>>>);

impl Connector for DestroyingConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        Box::pin(async move { Ok(StubInvoker::new(url) as Arc<dyn Invoker>) })
    }

    fn supports(&self, _: &str) -> bool {
        if let Some(directory) = self.0.lock().take() {
            directory.destroy();
        }
        true
    }
}

#[tokio::test(start_paused = true)]
async fn publishing_after_destroy_has_no_effect() {
    let consumer = ServiceUrl::parse("consumer://me/i").unwrap();
    let destroyer = Arc::new(DestroyingConnector::default());
    let connector = Arc::clone(&destroyer) as Arc<dyn Connector>;
    let directory = Arc::new(Directory::new(
        consumer,
        "registry:1",
        connector,
        DirectoryOptions::default(),
    ));
    *destroyer.0.lock() = Some(Arc::clone(&directory));
    directory.notify(urls(&["dubbo://h:1/i"]));
    settle().await;
    assert!(
        destroyer.0.lock().is_none(),
        "the directory was destroyed by its own task"
    );
    assert_eq!(directory.state(), DirectoryState::Destroyed);
    directory.notify(urls(&["dubbo://h:2/i"]));
    settle().await;
    assert_eq!(directory.list().err().unwrap().code(), RpcErrorCode::Unknown);
}

#[tokio::test(start_paused = true)]
async fn failover_tries_other_providers_and_the_error_lists_all_attempts() {
    let net = Arc::new(TestNetwork::default());
    let directory = Arc::new(directory(&net, "consumer://me/i"));
    directory.notify(urls(&["dubbo://h:1/i", "dubbo://h:2/i", "dubbo://h:3/i"]));
    settle().await;
    net.failing.lock().extend(["h:1".to_owned(), "h:2".to_owned()]);
    let invoker = ClusterInvoker::new(
        Arc::clone(&directory),
        LoadBalancers::new(),
        Box::new(FailoverCluster::new(directory.consumer())),
    );
    for _ in 0..50 {
        let reply = invoker.invoke(&call()).await.unwrap();
        assert_eq!(reply.bytes(), "h:3");
    }
    net.failing.lock().insert("h:3".to_owned());
    let error = invoker.invoke(&call()).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::Network);
    for address in ["h:1", "h:2", "h:3"] {
        assert!(error.message().contains(address), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn retries_zero_means_one_attempt() {
    let net = Arc::new(TestNetwork::default());
    let directory = Arc::new(directory(&net, "consumer://me/i?say.retries=0&retries=5"));
    directory.notify(urls(&["dubbo://h:1/i", "dubbo://h:2/i"]));
    settle().await;
    net.failing.lock().insert("h:1".to_owned());
    let invoker = ClusterInvoker::new(
        Arc::clone(&directory),
        LoadBalancers::new(),
        Box::new(FailoverCluster::new(directory.consumer())),
    );
    let mut failed = 0;
    for _ in 0..50 {
        failed += usize::from(invoker.invoke(&call()).await.is_err());
    }
    assert!((10..40).contains(&failed), "{failed}");
}

#[tokio::test(start_paused = true)]
async fn a_disconnected_provider_is_avoided() {
    let net = Arc::new(TestNetwork::default());
    let directory = Arc::new(directory(&net, "consumer://me/i?retries=0"));
    directory.notify(urls(&["dubbo://h:1/i", "dubbo://h:2/i"]));
    settle().await;
    net.of("h:1").unwrap().silent.available.store(false, Ordering::Relaxed);
    net.failing.lock().insert("h:1".to_owned());
    let invoker = ClusterInvoker::new(
        Arc::clone(&directory),
        LoadBalancers::new(),
        Box::new(FailoverCluster::new(directory.consumer())),
    );
    for _ in 0..50 {
        invoker.invoke(&call()).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_can_name_its_provider() {
    let net = Arc::new(TestNetwork::default());
    let directory = Arc::new(directory(&net, "consumer://me/i"));
    directory.notify(urls(&["dubbo://h:1/i", "dubbo://h:2/i"]));
    settle().await;
    let invoker = ClusterInvoker::new(
        Arc::clone(&directory),
        LoadBalancers::new(),
        Box::new(FailoverCluster::new(directory.consumer())),
    );
    let mut call = call();
    call.options.target = Some("h:2".into());
    for _ in 0..20 {
        assert_eq!(invoker.invoke(&call).await.unwrap().bytes(), "h:2");
    }
    call.options.target = Some("h:9".into());
    let error = invoker.invoke(&call).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::NoInvokerAfterFilter);
}

#[tokio::test(start_paused = true)]
async fn with_several_groups_an_available_one_is_called() {
    let net = Arc::new(TestNetwork::default());
    let directory = Arc::new(directory(&net, "consumer://me/i?group=*"));
    directory.notify(urls(&[
        "dubbo://h:1/i?group=a",
        "dubbo://h:2/i?group=b",
        "dubbo://h:3/i?group=b",
    ]));
    settle().await;
    let invoker = ClusterInvoker::new(
        Arc::clone(&directory),
        LoadBalancers::new(),
        Box::new(FailoverCluster::new(directory.consumer())),
    );
    for _ in 0..20 {
        assert_eq!(invoker.invoke(&call()).await.unwrap().bytes(), "h:1");
    }
    net.of("h:1").unwrap().silent.available.store(false, Ordering::Relaxed);
    for _ in 0..20 {
        assert_ne!(invoker.invoke(&call()).await.unwrap().bytes(), "h:1");
    }
}

#[tokio::test(start_paused = true)]
async fn each_version_and_group_at_a_port_has_its_own_breaker_that_survives_other_changes() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, "consumer://me/i?group=*&version=*");
    let notify = |more: &str| {
        let services = ["version=1.0", "version=2.0", "version=1.0&group=b"];
        let breakers = "circuitbreaker=true&circuitbreaker.calls=4&circuitbreaker.minimum=4";
        let url = |service| ServiceUrl::parse(&format!("dubbo://h:1/i?{service}&{breakers}{more}")).unwrap();
        directory.notify(services.map(url).into());
    };
    let admitting = || {
        let list = directory.list().unwrap();
        let admits = |endpoint: &Arc<Endpoint>| endpoint.accepts_call("say", std::time::Instant::now());
        list.endpoints().iter().map(admits).collect::<Vec<_>>()
    };
    notify("");
    settle().await;
    assert_eq!(admitting(), [true, true, true]);
    let first = Arc::clone(&directory.list().unwrap().endpoints()[0]);
    for _ in 0..4 {
        let now = std::time::Instant::now();
        let call = first.start_call("say", now).unwrap().unwrap();
        call.finish(crate::call_outcome::CallOutcome::Timeout, now);
    }
    assert_eq!(admitting(), [false, true, true]);
    notify("&weight=7");
    settle().await;
    assert_eq!(admitting(), [false, true, true]);
}

#[tokio::test(start_paused = true)]
async fn the_first_call_has_slower_providers_but_does_not_wait_for_dead_ones() {
    let directory = directory(&Arc::default(), "consumer://c/i");
    directory.notify(urls(&[
        "dubbo://h:1/i",
        "dubbo://h:2/i?latency=100",
        "dubbo://h:3/i?latency=3000",
    ]));
    directory.settled().await;
    assert_eq!(ports(&directory), [1, 2]);
}
