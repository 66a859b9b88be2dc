//! Tests of the connection queue: order, cancellation and outdated results.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use orana_core::BoxFuture;
use tokio::time::{Instant, sleep};

use super::*;
use crate::directory::{Directory, DirectoryOptions};
use crate::endpoint::tests::StubInvoker;

/// How long a connection attempt to a dead address takes.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
const SOON: Duration = Duration::from_millis(20);

/// Connects to `up…` at once and to `slow…` after five seconds. Attempts to other hosts fail after three
/// seconds.
#[derive(Default)]
struct TestNetwork {
    attempts: AtomicUsize,
    under_way: Arc<AtomicUsize>,
    /// While set, all hosts are unreachable.
    unreachable: AtomicBool,
    faulty: AtomicBool,
}

struct RunningGuard(Arc<AtomicUsize>);

impl Drop for RunningGuard {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

struct TestConnector(Arc<TestNetwork>);

impl Connector for TestConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, ConnectResult> {
        Box::pin(async move {
            self.0.attempts.fetch_add(1, Ordering::Relaxed);
            self.0.under_way.fetch_add(1, Ordering::Relaxed);
            let _under_way = RunningGuard(Arc::clone(&self.0.under_way));
            assert!(!self.0.faulty.load(Ordering::Relaxed), "a bug in the protocol code");
            let host = url.host().unwrap();
            if self.0.unreachable.load(Ordering::Relaxed) || !(host.starts_with("up") || host.starts_with("slow")) {
                sleep(CONNECT_TIMEOUT).await;
                return Err(RpcError::new(RpcErrorCode::Network, "no response"));
            }
            if host.starts_with("slow") {
                sleep(Duration::from_secs(5)).await;
            }
            Ok(StubInvoker::new(url) as Arc<dyn Invoker>)
        })
    }

    fn supports(&self, _: &str) -> bool {
        true
    }
}

fn directory(net: &Arc<TestNetwork>, opening_at_once: usize) -> Directory {
    let consumer = ServiceUrl::parse("consumer://me/i").unwrap();
    let options = DirectoryOptions {
        max_concurrent_connects: opening_at_once,
        ..DirectoryOptions::default()
    };
    Directory::new(
        consumer,
        "registry:1",
        Arc::new(TestConnector(Arc::clone(net))),
        options,
    )
}

fn at(host: &str) -> ServiceUrl {
    ServiceUrl::parse(&format!("dubbo://{host}:1/i")).unwrap()
}

fn dead(count: usize) -> Vec<ServiceUrl> {
    (0..count).map(|number| at(&format!("dead{number}"))).collect()
}

fn is_up(directory: &Directory, host: &str) -> bool {
    let list = directory.list();
    list.is_ok_and(|list| {
        list.endpoints()
            .iter()
            .any(|endpoint| endpoint.url().host() == Some(host))
    })
}

#[tokio::test(start_paused = true)]
async fn removed_addresses_do_not_delay_listed_ones() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, 2);
    directory.notify(dead(100).into());
    sleep(SOON).await;
    assert_eq!(net.under_way.load(Ordering::Relaxed), 2);
    directory.notify([at("up")].into());
    sleep(SOON).await;
    assert!(is_up(&directory, "up"));
    assert_eq!(
        net.under_way.load(Ordering::Relaxed),
        0,
        "attempts to removed addresses are cancelled"
    );
    sleep(10 * CONNECT_TIMEOUT).await;
    assert_eq!(
        net.attempts.load(Ordering::Relaxed),
        3,
        "queued attempts are cancelled too"
    );
}

#[tokio::test(start_paused = true)]
async fn retries_of_dead_addresses_leave_slots_for_new_ones() {
    let net = Arc::new(TestNetwork::default());
    let directory = directory(&net, 4);
    let mut listed = dead(50);
    directory.notify(listed.clone().into());
    sleep(Duration::from_secs(300)).await;
    for number in 0..10 {
        let new = format!("up{number}");
        listed.push(at(&new));
        directory.notify(listed.clone().into());
        sleep(SOON).await;
        assert!(is_up(&directory, &new), "{new}");
        assert_eq!(net.under_way.load(Ordering::Relaxed), 2);
        sleep(Duration::from_millis(1_234)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn many_unreachable_providers_are_all_reconnected_when_the_network_is_back() {
    let net = Arc::new(TestNetwork::default());
    net.unreachable.store(true, Ordering::Relaxed);
    let directory = directory(&net, 4);
    directory.notify((0..50).map(|number| at(&format!("up{number}"))).collect());
    sleep(Duration::from_secs(300)).await;
    net.unreachable.store(false, Ordering::Relaxed);
    sleep(Duration::from_secs(20)).await;
    assert_eq!(directory.list().unwrap().endpoints().len(), 50);
}

#[tokio::test(start_paused = true)]
async fn the_result_of_a_cancelled_attempt_does_not_count_for_a_later_one() {
    let net = Arc::new(TestNetwork::default());
    net.unreachable.store(true, Ordering::Relaxed);
    let directory = directory(&net, 4);
    directory.notify([at("slow")].into());
    sleep(SOON).await;
    directory.notify([at("dead")].into());
    sleep(SOON).await;
    net.unreachable.store(false, Ordering::Relaxed);
    let again = Instant::now();
    directory.notify([at("slow")].into());
    sleep(CONNECT_TIMEOUT).await;
    tokio::time::timeout(Duration::from_secs(1), directory.settled())
        .await
        .expect_err("the newest attempt is still running");
    sleep(Duration::from_millis(5_100).saturating_sub(again.elapsed())).await;
    assert!(is_up(&directory, "slow"));
    assert_eq!(net.attempts.load(Ordering::Relaxed), 3);
}

#[tokio::test(start_paused = true)]
async fn an_attempt_that_panics_is_retried() {
    let net = Arc::new(TestNetwork::default());
    net.faulty.store(true, Ordering::Relaxed);
    let directory = directory(&net, 4);
    directory.notify([at("up")].into());
    directory.settled().await;
    assert!(!is_up(&directory, "up"));
    net.faulty.store(false, Ordering::Relaxed);
    sleep(Duration::from_secs(2)).await;
    assert!(is_up(&directory, "up"));
}
