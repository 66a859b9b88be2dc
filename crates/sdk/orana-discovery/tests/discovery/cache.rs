//! Lists are cached in a file that Dubbo can read.

use std::fs;
use std::path::Path;
use std::time::Duration;

use orana_core::{Category, UrlPool};
use orana_discovery::cache::CacheFile;
use orana_discovery::{Freshness, Registry, RegistryErrorKind, Subscription};
use tokio::time::{Instant, sleep};

use crate::fixture::*;

/// The limit for a save. Only a fault reaches it.
const SAVED: Duration = Duration::from_secs(60);

fn parameters(file: &Path, more: &str) -> String {
    format!("file={}{more}", file.display())
}

#[tokio::test(start_paused = true)]
async fn a_consumer_starts_from_disk_within_a_second_and_is_updated_when_the_registry_returns() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    let server = {
        let (server, registry) = registry("starts_from_disk", &parameters(&file, ""));
        let _one = registry.register(&provider(1)).await.unwrap();
        let _two = registry.register(&provider(2)).await.unwrap();
        let mut subscription = registry.subscribe(&consumer()).await.unwrap();
        wait_for_ports(&mut subscription, &[1, 2]).await;
        within(SAVED, "saved", || file.exists()).await;
        registry.close().await;
        server
    };
    server.disconnect();
    let begun = Instant::now();
    // The default is `check=true`. A cached list is sufficient.
    let (_, registry) = registry("starts_from_disk", &parameters(&file, ""));
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    assert!(begun.elapsed() < Duration::from_secs(1), "{:?}", begun.elapsed());
    let first = subscription.current();
    assert_eq!((ports(&first), first.freshness), (vec![1, 2], Freshness::FromDisk));
    assert!(first.list(Category::Routers).unwrap().urls.is_empty());
    server.reconnect();
    let other = Registry::builder(&url("memory://starts_from_disk")).build().unwrap();
    let _two = other.register(&provider(2)).await.unwrap();
    wait_for_ports(&mut subscription, &[2]).await;
    assert_eq!(subscription.freshness(), Freshness::Fresh);
}

#[tokio::test]
async fn a_rejected_consumer_keeps_its_list_but_does_not_start_from_disk() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    let start = |more| registry("rejected_with_a_cache", &parameters(&file, more));
    let (server, running) = start("");
    let _one = running.register(&provider(1)).await.unwrap();
    let subscription = running.subscribe(&consumer()).await.unwrap();
    within(SAVED, "saved", || file.exists()).await;

    server.reject(Some("no permission"));

    let error = start("").1.subscribe(&consumer()).await.err().unwrap();
    assert_eq!(error.kind(), RegistryErrorKind::Rejected);
    let unchecked = start("&check=false").1.subscribe(&consumer()).await.unwrap();
    assert_eq!(unchecked.freshness(), Freshness::NotReady);
    assert!(Subscription::check_any_allowed([&unchecked].into_iter()).is_err());
    assert!(Subscription::check_any_allowed([&unchecked, &subscription].into_iter()).is_ok());
    assert_eq!(ports(&subscription.current()), [1]);
    assert!(format!("{:?}", running.report()).contains("no permission"));
}

#[tokio::test]
async fn reads_and_writes_the_format_of_dubbo() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    let java = "#Dubbo Registry Cache\n#Tue Nov 25 10:00:00 UTC 2025\n\
        com.a.B=dubbo\\://10.0.0.1\\:20880/com.a.B?application\\=shop&interface\\=com.a.B&side\\=provider \
        empty\\://10.0.0.9/com.a.B?category\\=configurators&interface\\=com.a.B \
        empty\\://10.0.0.9/com.a.B?category\\=routers&interface\\=com.a.B\n\
        com.a.Other\\:1.0=dubbo\\://10.0.0.2\\:20880/com.a.Other?version\\=1.0\n";
    fs::write(&file, java).unwrap();
    let (server, registry) = registry("a_file_of_java", &parameters(&file, "&save.file=true"));
    server.disconnect();
    let subscription = registry.subscribe(&consumer()).await.unwrap();
    assert_eq!(ports(&subscription.current()), [20880]);
    assert!(
        subscription
            .current()
            .list(Category::Configurators)
            .unwrap()
            .urls
            .is_empty()
    );
    server.reconnect();
    let _one = registry.register(&provider(7)).await.unwrap();
    let mut subscription = subscription;
    wait_for_ports(&mut subscription, &[7]).await;
    // The list is saved before the notification, and entries of other services remain.
    let text = fs::read_to_string(&file).unwrap();
    let expected = "#Dubbo Registry Cache\n\
        com.a.Other\\:1.0=dubbo\\://10.0.0.2\\:20880/com.a.Other?version\\=1.0\n\
        com.a.B=dubbo\\://127.0.0.1\\:7/com.a.B?side\\=provider&timestamp\\=1 \
        empty\\://127.0.0.1/com.a.B?category\\=configurators&side\\=consumer \
        empty\\://127.0.0.1/com.a.B?category\\=routers&side\\=consumer\n";
    assert_eq!(text, expected);
}

#[tokio::test]
async fn a_cached_list_is_not_used_for_a_different_query() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    CacheFile::new(&file)
        .save(&[("com.a.B".into(), vec![provider(1)])])
        .unwrap();
    let (server, registry) = registry("another_question", &parameters(&file, "&check=false"));
    server.disconnect();
    let grouped = registry.subscribe(&url("consumer://h/com.a.B?group=g")).await.unwrap();
    assert_eq!(grouped.freshness(), Freshness::NotReady);
    let rules = registry
        .subscribe(&url("consumer://h/com.a.B?category=routers"))
        .await
        .unwrap();
    assert_eq!(rules.freshness(), Freshness::NotReady);
}

#[tokio::test]
async fn a_lookup_is_answered_from_disk_when_the_registry_is_down() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    CacheFile::new(&file)
        .save(&[("com.a.B".into(), vec![provider(1)])])
        .unwrap();
    let (server, registry) = registry("lookup_from_disk", &parameters(&file, ""));
    server.disconnect();
    let query = orana_discovery::ServiceQuery::from_url(&consumer()).unwrap();
    assert_eq!(registry.lookup(&query).await.unwrap(), [provider(1)]);
}

#[tokio::test]
async fn a_corrupt_file_is_renamed_and_has_no_other_effect() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    fs::write(&file, b"\x7fELF\0\0\0").unwrap();
    let (server, registry) = registry("damaged", &parameters(&file, "&check=false"));
    server.disconnect();
    let mut subscription = registry.subscribe(&consumer()).await.unwrap();
    assert_eq!(subscription.freshness(), Freshness::NotReady);
    assert!(directory.path().join("shop.cache.damaged").exists());
    server.reconnect();
    let _one = registry.register(&provider(1)).await.unwrap();
    wait_for_ports(&mut subscription, &[1]).await;
    within(SAVED, "saved", || saved(&file) == [1]).await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_save_is_retried() {
    let directory = tempfile::tempdir().unwrap();
    let blocked = directory.path().join("blocked");
    fs::write(&blocked, "a file where a directory should be").unwrap();
    let file = blocked.join("shop.cache");
    let (_center, registry) = registry("save_again", &parameters(&file, ""));
    let _one = registry.register(&provider(1)).await.unwrap();
    let _subscription = registry.subscribe(&consumer()).await.unwrap();
    sleep(Duration::from_millis(800)).await;
    fs::remove_file(&blocked).unwrap();
    within(SAVED, "saved", || saved(&file) == [1]).await;
}

#[tokio::test]
async fn the_last_change_is_saved_at_shutdown() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    let (_center, registry) = registry("before_the_end", &parameters(&file, ""));
    let _one = registry.register(&provider(1)).await.unwrap();
    let _subscription = registry.subscribe(&consumer()).await.unwrap();
    registry.close().await;
    assert_eq!(saved(&file), [1]);
}

#[tokio::test(start_paused = true)]
async fn a_failed_save_is_retried_at_shutdown() {
    let directory = tempfile::tempdir().unwrap();
    let blocked = directory.path().join("blocked");
    fs::write(&blocked, "a file where a directory should be").unwrap();
    let file = blocked.join("shop.cache");
    let (_center, registry) = registry("save_before_the_end", &parameters(&file, ""));
    let _one = registry.register(&provider(1)).await.unwrap();
    let _subscription = registry.subscribe(&consumer()).await.unwrap();
    sleep(Duration::from_millis(800)).await;
    fs::remove_file(&blocked).unwrap();
    registry.close().await;
    assert_eq!(saved(&file), [1]);
}

#[tokio::test]
async fn several_registries_can_share_a_file() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("shop.cache");
    let mut open = Vec::new();
    for number in 0..4 {
        let (_, registry) = registry(&format!("share_{number}"), &parameters(&file, ""));
        let interface = format!("com.a.S{number}");
        let registration = registry
            .register(&url(&format!("dubbo://h:1/{interface}")))
            .await
            .unwrap();
        let subscription = registry
            .subscribe(&url(&format!("consumer://h/{interface}")))
            .await
            .unwrap();
        open.push((registry, registration, subscription));
    }
    within(SAVED, "all are saved", || {
        CacheFile::new(&file).read(&UrlPool::new()).unwrap().lists.len() == 4
    })
    .await;
}

/// The ports of the interface in the file.
fn saved(file: &Path) -> Vec<u16> {
    let lists = CacheFile::new(file)
        .read(&UrlPool::new())
        .map(|cached| cached.lists)
        .unwrap_or_default();
    let urls = lists.get(INTERFACE).into_iter().flatten();
    urls.filter(|url| url.protocol() == Some("dubbo"))
        .filter_map(|url| url.port())
        .collect()
}
