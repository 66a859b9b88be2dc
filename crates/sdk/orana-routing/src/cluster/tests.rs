//! Tests of all cluster strategies, with simulated providers and a paused clock.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use orana_core::{BoxFuture, Connector, Invoker, ReplyLayout, RpcError, RpcErrorCode, RpcReply};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::*;
use crate::cluster_invoker::ClusterInvoker;
use crate::directory::Directory;
use crate::load_balance::LoadBalancers;
use crate::testing::call_with;

/// How a provider responds to calls.
#[derive(Clone)]
enum Behavior {
    Reply,
    AnswerAfter(Duration),
    Fail(RpcErrorCode),
    FailAfter(Duration, RpcErrorCode),
    Throw,
    AnswerNull,
}

/// The behavior of each provider by port, and the ports of all calls in order.
#[derive(Default)]
struct TestNetwork {
    behaviors: Mutex<HashMap<u16, Behavior>>,
    called: Mutex<Vec<u16>>,
    cancelled: AtomicUsize,
}

struct Provider {
    url: ServiceUrl,
    network: Arc<TestNetwork>,
}

struct Connections(Arc<TestNetwork>);

/// Counts a call that is dropped before it has finished.
struct CancelCounter<'a>(&'a AtomicUsize, bool);

impl Drop for CancelCounter<'_> {
    fn drop(&mut self) {
        if self.1 {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }
}

impl Invoker for Provider {
    fn url(&self) -> &ServiceUrl {
        &self.url
    }

    fn invoke<'a>(&'a self, _: &'a Invocation) -> ReplyFuture<'a> {
        Box::pin(async {
            let port = self.url.port().unwrap();
            self.network.called.lock().push(port);
            let mut counter = CancelCounter(&self.network.cancelled, true);
            let behaviors = self.network.behaviors.lock().get(&port).cloned();
            let response = || Ok(RpcReply::new(ReplyLayout::Value, port.to_string().into()));
            let outcome = match behaviors.unwrap_or(Behavior::Reply) {
                Behavior::Reply => response(),
                Behavior::AnswerAfter(time) => {
                    tokio::time::sleep(time).await;
                    response()
                }
                Behavior::AnswerNull => Ok(RpcReply::null()),
                Behavior::Fail(code) => Err(RpcError::new(code, "simulated failure")),
                Behavior::FailAfter(time, code) => {
                    tokio::time::sleep(time).await;
                    Err(RpcError::new(code, "simulated failure"))
                }
                Behavior::Throw => Err(RpcError::java_exception("org.Sold", "out")),
            };
            counter.1 = false;
            outcome
        })
    }
}

impl Connector for Connections {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        let provider = self.connect_if_open(url);
        Box::pin(async { Ok(provider.unwrap()) })
    }

    fn connect_if_open(&self, url: &ServiceUrl) -> Option<Arc<dyn Invoker>> {
        Some(Arc::new(Provider {
            url: url.clone(),
            network: Arc::clone(&self.0),
        }))
    }

    fn supports(&self, _: &str) -> bool {
        true
    }
}

/// Creates a reference with the parameters `query`, its strategy included, to providers at these ports.
async fn reference(
    query: &str,
    providers: &[&str],
    behaviors: &[(u16, Behavior)],
) -> (Arc<TestNetwork>, ClusterInvoker) {
    let network = Arc::new(TestNetwork::default());
    network.behaviors.lock().extend(behaviors.iter().cloned());
    let consumer = ServiceUrl::parse(&format!("consumer://me/i?{query}")).unwrap();
    let urls = providers
        .iter()
        .map(|provider| ServiceUrl::parse(&format!("dubbo://h:{provider}")).unwrap());
    let directory = Directory::fixed(
        consumer.clone(),
        urls.collect(),
        Arc::new(Connections(Arc::clone(&network))),
    );
    directory.settled().await;
    let parts = ClusterContext {
        consumer: &consumer,
        mergers: Arc::new(CommaMerger),
    };
    let cluster = create(consumer.parameter("cluster").unwrap_or(DEFAULT), &parts).unwrap();
    (
        network,
        ClusterInvoker::new(Arc::new(directory), LoadBalancers::new(), cluster),
    )
}

/// Merges texts with commas.
struct CommaMerger;

impl ResultMerger for CommaMerger {
    fn merge(&self, _: &Invocation, replies: Vec<RpcReply>) -> Result<RpcReply, RpcError> {
        let texts: Vec<&[u8]> = replies.iter().map(|reply| &**reply.bytes()).collect();
        Ok(RpcReply::new(ReplyLayout::Value, texts.join(&b","[..]).into()))
    }
}

impl MergerFactory for CommaMerger {
    fn get(&self, name: Option<&str>) -> Option<Arc<dyn ResultMerger>> {
        let known = name.is_none_or(|name| name == "commas");
        known.then(|| Arc::new(CommaMerger) as _)
    }

    fn names(&self) -> Vec<String> {
        vec!["commas".to_owned()]
    }
}

async fn say(invoker: &ClusterInvoker) -> Result<String, RpcError> {
    let reply = invoker.invoke(&call_with("say", &[])).await?;
    Ok(String::from_utf8(reply.bytes().to_vec()).unwrap())
}

const NETWORK: Behavior = Behavior::Fail(RpcErrorCode::Network);

#[tokio::test(start_paused = true)]
async fn failover_retries_after_a_network_error_but_not_after_an_exception() {
    let (network, invoker) = reference("", &["1/i", "2/i"], &[(1, NETWORK)]).await;
    for _ in 0..20 {
        assert_eq!(say(&invoker).await.unwrap(), "2");
    }
    assert!(network.called.lock().contains(&1));

    let (network, invoker) = reference("", &["1/i", "2/i"], &[(1, Behavior::Throw), (2, Behavior::Throw)]).await;
    assert_eq!(
        say(&invoker).await.unwrap_err().exception().unwrap().class.as_ref(),
        "org.Sold"
    );
    assert_eq!(network.called.lock().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn failover_uses_retries_of_method_consumer_and_provider() {
    for (consumer, provider, attempts) in [
        ("", "", 3),
        ("retries=0", "", 1),
        ("retries=4", "", 5),
        ("", "retries=0", 1),
        ("say.retries=1&retries=9", "", 2),
        ("retries=9", "say.retries=1&methods=say", 2),
        ("retries=-1", "", 1),
    ] {
        let provider = format!("1/i?{provider}");
        let (network, invoker) = reference(consumer, &[&provider], &[(1, NETWORK)]).await;
        say(&invoker).await.unwrap_err();
        assert_eq!(network.called.lock().len(), attempts, "{consumer} {provider}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_total_timeout_ends_retries() {
    let (network, invoker) = reference("total.timeout=0&retries=50", &["1/i"], &[(1, NETWORK)]).await;
    say(&invoker).await.unwrap_err();
    assert_eq!(network.called.lock().len(), 1);
}

/// Uses the real clock, because deadlines are `std::time::Instant`s.
#[tokio::test]
async fn attempts_continue_until_the_total_timeout_and_the_error_names_it() {
    let slow = Behavior::FailAfter(Duration::from_millis(30), RpcErrorCode::Network);
    let query = "total.timeout=100&timeout=60000&retries=90";
    let (network, invoker) = reference(query, &["1/i", "2/i"], &[(1, slow.clone()), (2, slow)]).await;
    let started_at = Instant::now();
    let error = say(&invoker).await.unwrap_err();
    assert!(started_at.elapsed() >= Duration::from_millis(100), "{error}");
    // At most four attempts fit into the time; a busy host makes fewer.
    let attempts = network.called.lock().len();
    assert!((1..=4).contains(&attempts), "{attempts}");
    let reason = "not retried: the call deadline was exceeded";
    assert!(error.message().contains(reason), "{error}");
}

#[tokio::test(start_paused = true)]
async fn the_retry_budget_limits_the_load_of_an_outage() {
    let (network, invoker) = reference(
        "retry.budget=10&retries=2",
        &["1/i", "2/i"],
        &[(1, NETWORK), (2, NETWORK)],
    )
    .await;
    for _ in 0..100 {
        say(&invoker).await.unwrap_err();
    }
    let calls = network.called.lock().len();
    assert!((110..=125).contains(&calls), "{calls}");
    assert!(say(&invoker).await.unwrap_err().message().contains("budget"));
}

#[tokio::test(start_paused = true)]
async fn failfast_makes_one_attempt() {
    let (network, invoker) = reference("cluster=failfast", &["1/i", "2/i"], &[(1, NETWORK), (2, NETWORK)]).await;
    let error = say(&invoker).await.unwrap_err();
    assert_eq!((error.code(), network.called.lock().len()), (RpcErrorCode::Network, 1));
}

#[tokio::test(start_paused = true)]
async fn failsafe_returns_null_for_a_failure_but_not_for_an_exception_or_a_missing_provider() {
    let (_, invoker) = reference("cluster=failsafe", &["1/i"], &[(1, NETWORK)]).await;
    assert!(invoker.invoke(&call_with("say", &[])).await.unwrap().is_null());
    let (_, invoker) = reference("cluster=failsafe", &["1/i"], &[(1, Behavior::Throw)]).await;
    assert!(say(&invoker).await.unwrap_err().exception().is_some());
    let (_, invoker) = reference("cluster=failsafe", &["1/i"], &[]).await;
    invoker.directory().notify(Arc::new([]));
    invoker.directory().settled().await;
    tokio::time::sleep(Duration::from_millis(1)).await;
    assert_eq!(say(&invoker).await.unwrap_err().code(), RpcErrorCode::NoProvider);
}

#[tokio::test(start_paused = true)]
async fn failback_retries_every_five_seconds_until_success() {
    let (network, invoker) = reference("cluster=failback", &["1/i"], &[(1, NETWORK)]).await;
    assert!(invoker.invoke(&call_with("say", &[])).await.unwrap().is_null());
    let calls = || network.called.lock().len();
    assert_eq!(calls(), 1);
    tokio::time::sleep(Duration::from_millis(5_100)).await;
    assert_eq!(calls(), 2);
    network.behaviors.lock().insert(1, Behavior::Reply);
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(calls(), 3);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(calls(), 3);
}

#[tokio::test(start_paused = true)]
async fn failback_stops_after_its_retries_and_limits_waiting_calls() {
    let (network, invoker) = reference("cluster=failback&retries=2&failbacktasks=5", &["1/i"], &[(1, NETWORK)]).await;
    for _ in 0..20 {
        invoker.invoke(&call_with("say", &[])).await.unwrap();
    }
    tokio::time::sleep(Duration::from_secs(120)).await;
    let calls = network.called.lock().len();
    assert_eq!(calls, 30, "20 calls and 2 retries for each of the 5 that waited");
}

#[tokio::test(start_paused = true)]
async fn failback_limits_waiting_calls_during_a_long_outage() {
    let (network, invoker) = reference("cluster=failback&retries=90&failbacktasks=5", &["1/i"], &[(1, NETWORK)]).await;
    for _ in 0..600 {
        invoker.invoke(&call_with("say", &[])).await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    let retries = network.called.lock().len() - 600;
    assert!(
        (50..=60).contains(&retries),
        "5 calls every 5 seconds for one minute: {retries}"
    );
}

#[tokio::test(start_paused = true)]
async fn failback_without_retries_only_hides_the_failure() {
    let (network, invoker) = reference("cluster=failback&retries=0", &["1/i"], &[(1, NETWORK)]).await;
    invoker.invoke(&call_with("say", &[])).await.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(network.called.lock().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn failback_retries_end_with_the_reference() {
    let (network, invoker) = reference("cluster=failback", &["1/i"], &[(1, NETWORK)]).await;
    invoker.invoke(&call_with("say", &[])).await.unwrap();
    drop(invoker);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(network.called.lock().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn failback_retries_calls_in_parallel() {
    let (network, invoker) = reference("cluster=failback", &["1/i"], &[(1, NETWORK)]).await;
    for _ in 0..100 {
        invoker.invoke(&call_with("say", &[])).await.unwrap();
    }
    let slow = Behavior::AnswerAfter(Duration::from_secs(3));
    network.behaviors.lock().insert(1, slow);
    tokio::time::sleep(Duration::from_millis(5_100)).await;
    assert_eq!(network.called.lock().len(), 200, "all retries run at the same time");
    drop(invoker);
    tokio::time::sleep(Duration::from_millis(10)).await;
    assert_eq!(
        network.cancelled.load(Ordering::Relaxed),
        100,
        "the retries end with the reference"
    );
}

#[tokio::test(start_paused = true)]
async fn forking_returns_the_first_answer_and_cancels_the_other_calls() {
    let slow = Behavior::AnswerAfter(Duration::from_millis(500));
    let quick = Behavior::AnswerAfter(Duration::from_millis(5));
    let behaviors = [(1, slow), (2, NETWORK), (3, quick)];
    let (network, invoker) = reference("cluster=forking&forks=3", &["1/i", "2/i", "3/i"], &behaviors).await;
    let started_at = Instant::now();
    assert_eq!(say(&invoker).await.unwrap(), "3");
    assert_eq!(started_at.elapsed(), Duration::from_millis(5));
    let mut called = network.called.lock().clone();
    called.sort_unstable();
    assert_eq!(called, [1, 2, 3]);
    assert_eq!(network.cancelled.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn forking_calls_two_providers_by_default_and_all_for_zero() {
    for (query, forks) in [
        ("", 2),
        ("&forks=0", 3),
        ("&forks=-1", 3),
        ("&forks=50", 3),
        ("&say.forks=1", 1),
    ] {
        let all = [(1, NETWORK), (2, NETWORK), (3, NETWORK)];
        let (network, invoker) = reference(&format!("cluster=forking{query}"), &["1/i", "2/i", "3/i"], &all).await;
        let error = say(&invoker).await.unwrap_err();
        assert_eq!(error.code(), RpcErrorCode::Network);
        assert_eq!(network.called.lock().len(), forks, "{query}");
    }
}

#[tokio::test(start_paused = true)]
async fn forking_fails_after_its_timeout() {
    let slow = Behavior::AnswerAfter(Duration::from_secs(500));
    let behaviors = [(1, slow.clone()), (2, slow)];
    let (_, invoker) = reference("cluster=forking&timeout=300", &["1/i", "2/i"], &behaviors).await;
    assert_eq!(say(&invoker).await.unwrap_err().code(), RpcErrorCode::Timeout);
}

#[tokio::test(start_paused = true)]
async fn broadcast_calls_all_providers_and_fails_if_one_fails() {
    let (network, invoker) = reference("cluster=broadcast", &["1/i", "2/i", "3/i"], &[]).await;
    assert_eq!(say(&invoker).await.unwrap(), "3");
    assert_eq!(*network.called.lock(), [1, 2, 3]);
    let (network, invoker) = reference("cluster=broadcast", &["1/i", "2/i", "3/i"], &[(1, NETWORK)]).await;
    assert_eq!(say(&invoker).await.unwrap_err().code(), RpcErrorCode::Network);
    assert_eq!(*network.called.lock(), [1, 2, 3]);
}

#[tokio::test(start_paused = true)]
async fn broadcast_stops_at_the_configured_share_of_failures() {
    let four = ["1/i", "2/i", "3/i", "4/i"];
    let failing = [(1, NETWORK), (2, NETWORK), (3, NETWORK), (4, NETWORK)];
    for (percent, called) in [("50", 2), ("25", 1), ("100", 4), ("0", 4), ("101", 4), ("-1", 4)] {
        let query = format!("cluster=broadcast&broadcast.fail.percent={percent}");
        let (network, invoker) = reference(&query, &four, &failing).await;
        say(&invoker).await.unwrap_err();
        assert_eq!(network.called.lock().len(), called, "{percent}");
    }
}

#[tokio::test(start_paused = true)]
async fn available_calls_the_first_provider() {
    let (_, invoker) = reference("cluster=available", &["1/i", "2/i"], &[]).await;
    assert_eq!(say(&invoker).await.unwrap(), "1");
}

#[tokio::test(start_paused = true)]
async fn mergeable_merges_the_results_in_the_order_of_the_groups() {
    let groups = ["1/i?group=a", "2/i?group=b", "3/i?group=b", "4/i?group=c"];
    let query = "cluster=mergeable&group=*&merger=true";
    let behaviors = [(3, Behavior::AnswerNull), (2, Behavior::AnswerNull)];
    let (_, invoker) = reference(query, &groups, &behaviors).await;
    assert_eq!(say(&invoker).await.unwrap(), "1,4");
    let (_, invoker) = reference(query, &groups[..1], &[]).await;
    assert_eq!(say(&invoker).await.unwrap(), "1");
    let (_, invoker) = reference(
        "cluster=mergeable&group=*&say.merger=commas",
        &groups,
        &[(4, Behavior::Throw)],
    )
    .await;
    assert!(matches!(&*say(&invoker).await.unwrap(), "1,2" | "1,3"));
    let (_, invoker) = reference(query, &groups, &[(4, NETWORK)]).await;
    assert_eq!(say(&invoker).await.unwrap_err().code(), RpcErrorCode::Network);
    let (_, invoker) = reference("cluster=mergeable&group=*&merger=unheard", &groups, &[]).await;
    assert!(say(&invoker).await.unwrap_err().message().contains("supported: commas"));
}

#[tokio::test(start_paused = true)]
async fn mergeable_without_a_merger_calls_one_group() {
    let (network, invoker) = reference("cluster=mergeable&group=*", &["1/i?group=a", "2/i?group=b"], &[]).await;
    assert_eq!(say(&invoker).await.unwrap(), "1");
    assert_eq!(network.called.lock().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_unknown_strategy_is_not_created() {
    let consumer = ServiceUrl::parse("consumer://h/i").unwrap();
    let parts = ClusterContext {
        consumer: &consumer,
        mergers: Arc::new(NoMergers),
    };
    assert!(create("failure", &parts).is_none());
}

struct FixedInvoker(ServiceUrl, bool);

impl Invoker for FixedInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.0
    }

    fn invoke<'a>(&'a self, _: &'a Invocation) -> ReplyFuture<'a> {
        Box::pin(async { Ok(RpcReply::new(ReplyLayout::Value, self.0.address().into())) })
    }

    fn is_available(&self) -> bool {
        self.1
    }
}

async fn through(registries: &[(&str, bool)], attachments: &[(&str, &str)]) -> Result<String, RpcErrorCode> {
    let registered = |(url, up): &(&str, bool)| {
        let url = ServiceUrl::parse(url).unwrap();
        RegistryReference {
            invoker: Arc::new(FixedInvoker(url.clone(), *up)),
            registry: url,
            is_reachable: Box::new(|| true),
            has_providers: if *up { Box::new(|| true) } else { Box::new(|| false) },
        }
    };
    let consumer = ServiceUrl::parse("consumer://me/i").unwrap();
    let registries = registries.iter().map(registered).collect();
    let zones = MultiRegistryInvoker::new(consumer, registries, select_by_zone);
    let mut invocation = call_with("say", &[]);
    for (name, text) in attachments {
        invocation.attachments.set(*name, *text);
    }
    let reply = zones.invoke(&invocation).await.map_err(|error| error.code())?;
    Ok(String::from_utf8(reply.bytes().to_vec()).unwrap())
}

#[tokio::test]
async fn zone_aware_uses_the_preferred_registry_then_the_zone_then_any() {
    let plain = ("zookeeper://a:1?zone=east&weight=0", true);
    let west = ("zookeeper://b:2?zone=west", true);
    let preferred = ("zookeeper://c:3?preferred=true", true);
    let in_zone = [("registry_zone", "west")];
    assert_eq!(through(&[plain, west, preferred], &in_zone).await.unwrap(), "c:3");
    assert_eq!(
        through(&[plain, west, (preferred.0, false)], &in_zone).await.unwrap(),
        "b:2"
    );
    assert_eq!(through(&[plain, (west.0, false)], &in_zone).await.unwrap(), "a:1");
    let forced = [("registry_zone", "west"), ("registry_zone_force", "true")];
    assert_eq!(
        through(&[plain, (west.0, false)], &forced).await,
        Err(RpcErrorCode::NoInvokerAfterFilter)
    );
    for _ in 0..50 {
        assert_eq!(
            through(&[plain, west], &[]).await.unwrap(),
            "b:2",
            "the other registry has weight 0"
        );
    }
    assert_eq!(through(&[(plain.0, false), (west.0, false)], &[]).await.unwrap(), "a:1");
}

struct TextAnswers;

impl MockAnswers for TextAnswers {
    fn respond<'a>(&'a self, _: &'a Invocation, action: &'a MockAction) -> ReplyFuture<'a> {
        Box::pin(async move {
            match action {
                MockAction::Return(_) => Ok(RpcReply::new(ReplyLayout::Value, format!("{action:?}").into())),
                MockAction::Throw(Some(class)) => Err(RpcError::java_exception(&**class, "mocked")),
                _ => Err(RpcError::new(RpcErrorCode::Unknown, "no such implementation")),
            }
        })
    }
}

async fn mocked(mock: &str, behaviors: Behavior) -> (usize, Result<String, RpcError>) {
    let (network, invoker) = reference("retries=0", &["1/i"], &[(1, behaviors)]).await;
    let consumer = ServiceUrl::parse("consumer://me/i")
        .unwrap()
        .edit()
        .set("mock", mock)
        .build();
    let mocked = MockClusterInvoker::new(Arc::new(invoker), move || consumer.clone(), Arc::new(TextAnswers));
    let outcome = mocked.invoke(&call_with("say", &[])).await;
    let text = |reply: RpcReply| String::from_utf8(reply.bytes().to_vec()).unwrap();
    let calls = network.called.lock().len();
    (calls, outcome.map(text))
}

#[tokio::test(start_paused = true)]
async fn a_forced_mock_replaces_the_call_and_a_fail_mock_only_a_failure() {
    let (calls, response) = mocked("force:return null", Behavior::Reply).await;
    assert_eq!((calls, response.unwrap().contains("Null")), (0, true));
    let (calls, response) = mocked("fail:return null", Behavior::Reply).await;
    assert_eq!((calls, &*response.unwrap()), (1, "1"));
    let (calls, response) = mocked("fail:return null", NETWORK).await;
    assert_eq!((calls, response.unwrap().contains("Null")), (1, true));
    let (_, response) = mocked("return null", Behavior::Throw).await;
    assert!(
        response.unwrap_err().exception().is_some(),
        "an exception of the service is not a failure"
    );
    let (_, response) = mocked("throw com.x.Y", NETWORK).await;
    assert_eq!(response.unwrap_err().exception().unwrap().class.as_ref(), "com.x.Y");
    let (_, response) = mocked("true", NETWORK).await;
    let error = response.unwrap_err();
    assert!(
        error.message().contains("no such implementation") && error.message().contains("simulated failure"),
        "{error}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_provider_with_an_open_breaker_is_avoided_and_fails_calls_if_it_is_alone() {
    let query = "retries=0&circuitbreaker=true&circuitbreaker.minimum=4&circuitbreaker.calls=10";
    let (network, invoker) = reference(query, &["1/i", "2/i"], &[(1, NETWORK)]).await;
    let mut failed = 0;
    for _ in 0..200 {
        failed += usize::from(say(&invoker).await.is_err());
    }
    assert!((4..=10).contains(&failed), "{failed}");
    assert_eq!(network.called.lock().iter().filter(|port| **port == 1).count(), failed);

    let (network, invoker) = reference(query, &["1/i"], &[(1, NETWORK)]).await;
    for _ in 0..50 {
        say(&invoker).await.unwrap_err();
    }
    let error = say(&invoker).await.unwrap_err();
    assert_eq!(error.code(), RpcErrorCode::LimitExceeded);
    assert!(error.message().contains("circuit breaker of say is open"), "{error}");
    assert!(network.called.lock().len() <= 10);
}

/// Notifies a list in which the only provider has another weight.
async fn reweigh(invoker: &ClusterInvoker, weight: usize) {
    let url = ServiceUrl::parse(&format!("dubbo://h:1/i?weight={weight}")).unwrap();
    invoker.directory().notify([url].into());
    tokio::time::sleep(Duration::from_millis(10)).await;
    let list = invoker.directory().list().unwrap();
    let current = list.endpoints()[0].url().parameter("weight").map(str::to_owned);
    assert_eq!(current, Some(weight.to_string()));
}

#[tokio::test(start_paused = true)]
async fn a_breaker_opens_and_stays_open_when_other_parameters_change() {
    let query = "retries=0&circuitbreaker=true&circuitbreaker.minimum=4";
    let (network, invoker) = reference(query, &["1/i"], &[(1, NETWORK)]).await;
    for weight in 1..20 {
        say(&invoker).await.unwrap_err();
        reweigh(&invoker, weight).await;
    }
    assert_eq!(network.called.lock().len(), 4);
}

#[tokio::test(start_paused = true)]
async fn running_calls_count_for_actives_when_other_parameters_change() {
    let slow = Behavior::AnswerAfter(Duration::from_secs(1));
    let (network, invoker) = reference("retries=0&actives=2&timeout=100", &["1/i"], &[(1, slow)]).await;
    let invoker = Arc::new(invoker);
    let mut calls = tokio::task::JoinSet::new();
    for weight in 1..5 {
        let calling = Arc::clone(&invoker);
        calls.spawn(async move { say(&calling).await.map_err(|error| error.code()) });
        tokio::task::yield_now().await;
        reweigh(&invoker, weight).await;
    }
    let mut ends = calls.join_all().await;
    ends.sort_by_key(Result::is_err);
    let rejected = Err(RpcErrorCode::LimitExceeded);
    assert_eq!(
        ends,
        [Ok("1".to_owned()), Ok("1".to_owned()), rejected.clone(), rejected]
    );
    assert_eq!(network.called.lock().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_failing_provider_is_ejected_but_never_more_than_half_of_all() {
    let all = ["1/i", "2/i", "3/i", "4/i"];
    let query = "retries=0&outlier=true&outlier.consecutive=3";
    let (network, invoker) = reference(query, &all, &[(1, NETWORK)]).await;
    for _ in 0..200 {
        let _ = say(&invoker).await;
    }
    assert_eq!(network.called.lock().iter().filter(|port| **port == 1).count(), 3);

    let failing = [(1, NETWORK), (2, NETWORK), (3, NETWORK), (4, NETWORK)];
    let (network, invoker) = reference(query, &all, &failing).await;
    for _ in 0..200 {
        let _ = say(&invoker).await;
    }
    let mut called: Vec<u16> = network.called.lock().iter().rev().take(50).copied().collect();
    called.sort_unstable();
    called.dedup();
    assert_eq!(called.len(), 2, "half of the providers are never ejected");
}
