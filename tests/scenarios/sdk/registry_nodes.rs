//! Features of our ZooKeeper backend that depend on the tree: foreign nodes, nodes of dead sessions,
//! unreadable nodes, thousands of directories, and the time until a registration is visible.

use std::{
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use orana_core::{Category, ServiceUrl};
use orana_discovery::{
    ServiceQuery, ServiceSnapshot,
    backend::{BACKENDS, ConnectionStatus, RegistryBackend, SnapshotReceiver},
};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::{ServerProduct, ServerSetup, TestServer, TreeClient, run_scenario, tier};
use tokio::time::timeout;

const REACTION_TIMEOUT: Duration = Duration::from_secs(20);
/// Less than the interval of the periodic reads that find missed changes.
const NOTIFICATION_TIMEOUT: Duration = Duration::from_secs(5);
const SERVICE: &str = "com.example.nodes.Greeter";

#[tier(basic, upstream)]
fn nodes_that_are_not_urls_are_skipped() {
    run_scenario("registry-junk", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        let tree = TreeClient::new(subject.address())?;
        let directory = format!("/dubbo/{SERVICE}/providers");
        let long = "x".repeat(900_000);
        for invalid in [
            "config",
            "dubbo%3A%2F%2Fh%zz",
            "%FF",
            "empty%3A%2F%2F0.0.0.0%2Fi",
            &long,
        ] {
            tree.put(&format!("{directory}/{invalid}"), "")?;
        }
        tree.put("/dubbo/config/dubbo", "none of ours")?;
        run(async {
            let (registrant, subscriber) = (connect(&subject, "").await?, connect(&subject, "").await?);
            registrant
                .register(&url(&format!("foo://127.0.0.1:1/{SERVICE}"))?)
                .await?;
            let mut watching = watch(&subscriber, SERVICE).await?;
            let first = watching.try_recv().context("no snapshot")?;
            ensure!(ports(&first) == [1], "{:?}", first.categories);
            ensure!(first.skipped.count == 5, "{:?}", first.skipped.count);
            let reason = first.skipped.first.context("no reason")?;
            ensure!(reason.starts_with(&directory) && reason.len() < 1000, "{reason}");
            // A foreign node that is created later.
            let client = subject.address();
            thread::scope(|scope| {
                scope
                    .spawn(|| TreeClient::new(client)?.put(&format!("{directory}/later"), ""))
                    .join()
            })
            .map_err(|_| anyhow::anyhow!("the thread panicked"))??;
            registrant.register(&provider(2)?).await?;
            let snapshot = wait_for_providers(&mut watching, &[1, 2]).await?;
            ensure!(snapshot.skipped.count == 6, "{:?}", snapshot.skipped.count);

            let query = query("admin://h/*?category=*&group=*")?;
            let names: Vec<_> = subscriber
                .lookup(&query)
                .await?
                .into_iter()
                .map(|s| s.interface.to_string())
                .collect();
            ensure!(names == [SERVICE], "interfaces: {names:?}");
            Ok(())
        })
    });
}

/// An ephemeral node of a dead session is replaced in one transaction, so the provider never
/// disappears.
#[tier(interop, upstream)]
fn the_node_of_a_dead_session_is_replaced_without_a_gap() {
    run_scenario("registry-leftover", 0, |scenario| {
        let subject =
            scenario.start_server(ServerSetup::new(ServerProduct::under_test()).tick(Duration::from_secs(1)))?;
        let proxy = TcpProxy::new(subject.port())?;
        let tree = TreeClient::new(subject.address())?;
        let path = format!("/dubbo/{SERVICE}/providers/{}", provider(1)?.to_node_name());
        let (watching, again) = run(async {
            let dead = connect_url(&format!("zookeeper://{}?session=4000", proxy.address())).await?;
            dead.register(&provider(1)?).await?;
            let subscriber = connect(&subject, "").await?;
            let mut watching = watch(&subscriber, SERVICE).await?;
            wait_for_providers(&mut watching, &[1]).await?;
            proxy.cut();
            let again = connect(&subject, "").await?;
            again.register(&provider(1)?).await?;
            again.register(&provider(1)?).await?;
            // Longer than the dead session lives.
            let deadline = Instant::now() + Duration::from_secs(7);
            while let Ok(snapshot) = timeout(deadline.saturating_duration_since(Instant::now()), watching.recv()).await
            {
                let snapshot = snapshot.context("the watch ended")?;
                ensure!(
                    ports(&snapshot) == [1],
                    "the provider was missing: {:?}",
                    snapshot.categories
                );
            }
            Ok((watching, again))
        })?;
        let owner = tree.owner(&path)?.context("the node is missing")?;
        ensure!(owner != 0, "the node has no owner");
        drop((watching, again));
        Ok(())
    });
}

#[tier(basic, upstream)]
fn a_chroot_and_a_dead_server_are_supported() {
    run_scenario("registry-members", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        let dead = scenario.reserve_port()?;
        let tree = TreeClient::new(subject.address())?;
        run(async {
            let address = subject.address();
            let backend = connect_url(&format!(
                "zookeeper://127.0.0.1:{dead}?backup={address}/apps/one&group=shop"
            ))
            .await?;
            backend.register(&provider(1)?).await?;
            let mut watching = watch(&backend, SERVICE).await?;
            wait_for_providers(&mut watching, &[1]).await?;
            backend.register(&provider(2)?).await?;
            wait_for_providers(&mut watching, &[1, 2]).await?;
            let directory = format!("/apps/one/shop/{SERVICE}/providers");
            ensure!(tree_children(&tree, &directory)?.len() == 2);
            // Closing the session deletes its nodes at once.
            backend.close().await;
            ensure!(
                tree_children(&tree, &directory)?.is_empty(),
                "the session outlived its close"
            );
            Ok(())
        })
    });
}

/// Another client registers with an ACL of its own, in directories that are open to all. The
/// node is listed, but newer servers only notify a persistent watch if its owner may read the node.
#[tier(basic, upstream)]
fn unreadable_nodes_are_noticed() {
    run_scenario("registry-hidden", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        run(async {
            let (anonymous, owner) = (connect(&subject, "").await?, connect(&subject, "ann:secret@").await?);
            anonymous.register(&provider(1)?).await?;
            let mut watching = watch(&anonymous, SERVICE).await?;
            wait_for_providers(&mut watching, &[1]).await?;
            owner.register(&provider(2)?).await?;
            let snapshot = timeout(Duration::from_secs(20), next_matching(&mut watching, &[1, 2])).await;
            snapshot.context("the first hidden node was not noticed")??;
            // After the first hidden node, changes are noticed as soon as others.
            owner.register(&provider(3)?).await?;
            let snapshot = timeout(NOTIFICATION_TIMEOUT, next_matching(&mut watching, &[1, 2, 3])).await;
            snapshot.context("a later hidden node was not noticed at once")??;
            owner.unregister(&provider(2)?).await?;
            let snapshot = timeout(NOTIFICATION_TIMEOUT, next_matching(&mut watching, &[1, 3])).await;
            snapshot.context("the removal of a hidden node was not noticed at once")??;
            Ok(())
        })
    });
}

#[tier(basic, upstream)]
fn deleted_directories_are_created_again() {
    run_scenario("registry-operator", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        let tree = TreeClient::new(subject.address())?;
        run(async {
            let backend = connect(&subject, "").await?;
            backend.register(&provider(1)?).await?;
            let mut watching = watch(&backend, SERVICE).await?;
            wait_for_providers(&mut watching, &[1]).await?;
            backend.unregister(&provider(1)?).await?;
            wait_for_providers(&mut watching, &[]).await?;
            let delete_directories = || {
                let interface = format!("/dubbo/{SERVICE}");
                for category in tree.children(&interface)? {
                    tree.delete(&format!("{interface}/{category}"))?;
                }
                tree.delete(&interface)
            };
            thread::scope(|scope| scope.spawn(delete_directories).join())
                .map_err(|_| anyhow::anyhow!("the thread panicked"))??;
            backend.register(&provider(2)?).await?;
            wait_for_providers(&mut watching, &[2]).await?;
            Ok(())
        })
    });
}

/// The paths are longer than one request to restore watches may be. The session continues nevertheless.
#[tier(interop, upstream)]
fn a_thousand_subscriptions_share_their_tasks_and_are_restored_after_a_disconnect() {
    run_scenario("registry-thousand-interfaces", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        let proxy = TcpProxy::new(subject.port())?;
        run(async {
            let subscriber = connect_url(&format!("zookeeper://{}", proxy.address())).await?;
            let registrant = connect(&subject, "").await?;
            let interface = |nth: usize| format!("com.example.many.Service{nth}");
            let mut queries = Vec::new();
            for nth in 0..1000 {
                let text = format!(
                    "consumer://h/{}?category=providers,configurators,routers",
                    interface(nth)
                );
                queries.push(query(&text)?);
            }
            let own = url(&format!("consumer://127.0.0.1/{}?category=consumers", interface(0)))?;
            subscriber.register(&own).await?;
            let before = tokio::runtime::Handle::current().metrics().num_alive_tasks();
            let mut watches = watch_all(&subscriber, &queries).await?;
            let tasks = tokio::runtime::Handle::current().metrics().num_alive_tasks();
            ensure!(tasks <= before, "{tasks} tasks instead of {before}");

            proxy.cut();
            wait_disconnected(&subscriber).await?;
            let text = format!("dubbo://127.0.0.1:1/{}?side=provider", interface(500));
            registrant.register(&url(&text)?).await?;
            let start = Instant::now();
            proxy.restore();
            let mut link = subscriber.connection_status();
            timeout(REACTION_TIMEOUT, link.wait_for(ConnectionStatus::is_connected))
                .await
                .context("not connected again")??;
            eprintln!("    connected again in {:?}", start.elapsed());
            wait_for_providers(watches.get_mut(500).context("a watch")?, &[1]).await?;
            ensure!(link.borrow().epoch() == Some(1), "the session has ended");
            let listed = registrant
                .lookup(&query(&format!("admin://h/{}?category=consumers", interface(0)))?)
                .await?;
            ensure!(
                listed
                    .iter()
                    .filter_map(|snapshot| snapshot.get(Category::Consumers))
                    .any(|list| list.contains(&own))
            );
            Ok(())
        })
    });
}

/// Measures the time from the start of `register` to the list at the subscriber.
#[tier(interop, upstream)]
fn each_of_many_registrations_is_seen() {
    run_scenario("registry-latency", 0, |scenario| {
        let subject = scenario.start_default_server()?;
        run(async {
            let (registrant, subscriber) = (connect(&subject, "").await?, connect(&subject, "").await?);
            for port in 1..=100 {
                registrant.register(&provider(port)?).await?;
            }
            let mut watching = watch(&subscriber, SERVICE).await?;
            let mut known = watching.try_recv().context("no snapshot")?;
            for port in 101..=600 {
                let url = provider(port)?;
                registrant.register(&url).await?;
                while known.get(Category::Providers).is_none_or(|list| !list.contains(&url)) {
                    let snapshot = timeout(REACTION_TIMEOUT, watching.recv()).await.context("not seen")?;
                    known.merge(snapshot.context("the watch ended")?);
                }
            }
            Ok(())
        })
    });
}

async fn connect(subject: &TestServer, user: &str) -> Result<Arc<dyn RegistryBackend>> {
    connect_url(&format!("zookeeper://{user}{}", subject.address())).await
}

async fn connect_url(text: &str) -> Result<Arc<dyn RegistryBackend>> {
    let row = BACKENDS
        .iter()
        .find(|row| row.scheme == "zookeeper")
        .context("no such row")?;
    let backend = (row.connect)(&url(text)?)?;
    let mut link = backend.connection_status();
    timeout(REACTION_TIMEOUT, link.wait_for(ConnectionStatus::is_connected))
        .await
        .context("not connected")??;
    Ok(backend)
}

async fn wait_disconnected(backend: &Arc<dyn RegistryBackend>) -> Result<()> {
    let mut link = backend.connection_status();
    timeout(REACTION_TIMEOUT, link.wait_for(|link| !link.is_connected()))
        .await
        .context("still up")??;
    Ok(())
}

async fn watch_all(backend: &Arc<dyn RegistryBackend>, queries: &[ServiceQuery]) -> Result<Vec<SnapshotReceiver>> {
    let start = Instant::now();
    let mut watches = Vec::new();
    for query in queries {
        watches.push(backend.watch(query).await?);
    }
    eprintln!("    {} watches began in {:?}", queries.len(), start.elapsed());
    Ok(watches)
}

async fn watch(backend: &Arc<dyn RegistryBackend>, interface: &str) -> Result<SnapshotReceiver> {
    Ok(backend
        .watch(&query(&format!("consumer://h/{interface}?category=*"))?)
        .await?)
}

/// Waits until the providers have exactly these ports.
async fn wait_for_providers(watching: &mut SnapshotReceiver, wanted: &[u16]) -> Result<ServiceSnapshot> {
    timeout(REACTION_TIMEOUT, next_matching(watching, wanted))
        .await
        .with_context(|| format!("no snapshot with {wanted:?}"))?
}

async fn next_matching(watching: &mut SnapshotReceiver, wanted: &[u16]) -> Result<ServiceSnapshot> {
    loop {
        let snapshot = watching.recv().await.context("the watch ended")?;
        if snapshot.get(Category::Providers).is_some() && ports(&snapshot) == wanted {
            return Ok(snapshot);
        }
    }
}

fn ports(snapshot: &ServiceSnapshot) -> Vec<u16> {
    let providers = snapshot
        .get(Category::Providers)
        .into_iter()
        .flat_map(|list| list.iter());
    let mut ports: Vec<_> = providers.filter_map(ServiceUrl::port).collect();
    ports.sort_unstable();
    ports
}

fn provider(port: u16) -> Result<ServiceUrl> {
    url(&format!(
        "dubbo://127.0.0.1:{port}/{SERVICE}?interface={SERVICE}&side=provider"
    ))
}

fn query(text: &str) -> Result<ServiceQuery> {
    Ok(ServiceQuery::from_url(&url(text)?)?)
}

fn url(text: &str) -> Result<ServiceUrl> {
    Ok(ServiceUrl::parse(text)?)
}

/// `TreeClient` blocks and has a runtime of its own, so it needs another thread.
fn tree_children(tree: &TreeClient, path: &str) -> Result<Vec<String>> {
    thread::scope(|scope| scope.spawn(|| tree.children(path)).join())
        .map_err(|_| anyhow::anyhow!("the thread panicked"))?
}

fn run<T>(scenario: impl Future<Output = Result<T>>) -> Result<T> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()?;
    runtime.block_on(async {
        timeout(Duration::from_secs(120), scenario)
            .await
            .context("the scenario is stuck")?
    })
}
