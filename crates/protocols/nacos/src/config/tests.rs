//! Tests the configuration service on a real member.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use orana_access::Caller;
use orana_catalog::{Audience, Catalog, ConfigClient, ConfigId};
use orana_member::MemberHandle;
use orana_state::{AclEntry, Command, CommandAction, NodeLifetime, WriteOp};
use orana_wire::nacos::{ConfigPublication, content_md5};

use super::search::ConfigSearch;
use super::{ConfigError, Publisher, config_id, history};
use crate::tests::start_catalog;

/// A catalog and one client of it.
struct TestService {
    catalog: Arc<Catalog>,
    member: MemberHandle,
    caller: Caller,
}

impl TestService {
    async fn publish(&self, id: &ConfigId, publication: &ConfigPublication) -> Result<(), ConfigError> {
        super::publish(&self.catalog, &self.caller, id, publication.clone(), Publisher::Sdk).await
    }

    async fn remove(&self, id: &ConfigId, audience: Option<Audience>) -> Result<(), ConfigError> {
        super::remove(&self.catalog, &self.caller, id, audience).await
    }
}

async fn service(dir: &Path) -> TestService {
    let (catalog, _, caller) = start_catalog(dir).await;
    TestService {
        member: catalog.member().clone(),
        catalog,
        caller,
    }
}

fn id(tenant: &str, group: &str, data_id: &str) -> ConfigId {
    config_id(tenant, group, data_id).expect("a valid id")
}

fn change(content: &str, replaced_md5: Option<&str>, attributes: &[(&str, &str)]) -> ConfigPublication {
    let attributes = attributes
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    ConfigPublication {
        content: content.to_owned(),
        replaced_md5: replaced_md5.map(str::to_owned),
        attributes: attributes.collect::<BTreeMap<_, _>>(),
        ..ConfigPublication::default()
    }
}

fn text(service: &TestService, id: &ConfigId) -> Option<String> {
    let config = service
        .catalog
        .read_config(&service.caller, id)
        .expect("a configuration");
    config.version().map(|version| version.content.display().into_owned())
}

/// Writes as a ZooKeeper client.
async fn write(member: &MemberHandle, path: &str, data: Option<&str>) {
    let path: Arc<str> = path.into();
    let exists = member.read(|state| state.node(&path).is_some());
    let operation = match data {
        None => WriteOp::Delete { path, version: -1 },
        Some(data) if exists => WriteOp::SetData {
            path,
            data: Some(data.as_bytes().to_vec()),
            version: -1,
        },
        Some(data) => WriteOp::CreateWithParents {
            path,
            data: Some(data.as_bytes().to_vec()),
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            siblings: Vec::new(),
        },
    };
    let command = Command {
        issuer: None,
        identities: [].into(),
        received_at: None,
        payer: None,
        action: CommandAction::Write(operation),
    };
    let outcome = member.propose(command).await.expect("an outcome");
    outcome.result.expect("the write is valid");
}

#[tokio::test]
async fn zookeeper_and_nacos_clients_share_configs() {
    let dir = tempfile::tempdir().expect("a directory");
    let service = service(dir.path()).await;
    let rule = id("", "dubbo", "shop.condition-router");
    service
        .publish(&rule, &change("a", None, &[]))
        .await
        .expect("published");
    let data = |path: &str| {
        service
            .member
            .read(|state| state.node(path)?.data().map(<[u8]>::to_vec))
    };
    assert_eq!(
        data("/dubbo/config/dubbo/shop.condition-router").as_deref(),
        Some(&b"a"[..])
    );
    write(&service.member, "/dubbo/config/dubbo/shop.condition-router", Some("b")).await;
    assert_eq!(text(&service, &rule).as_deref(), Some("b"));

    let mapping = id("public", "mapping", "com.a.B___C");
    write(&service.member, "/dubbo/mapping/com.a.B$C", Some("shop")).await;
    assert_eq!(text(&service, &mapping).as_deref(), Some("shop"));
    let result = service.publish(&mapping, &change("shop,pay", Some("0"), &[])).await;
    assert_eq!(result, Err(ConfigError::Replaced));
    let replaced = change("shop,pay", Some(&content_md5("shop")), &[]);
    service
        .publish(&mapping, &replaced)
        .await
        .expect("the checksum is right");
    assert_eq!(data("/dubbo/mapping/com.a.B$C").as_deref(), Some(&b"shop,pay"[..]));

    let document = r#"{"app":"shop","revision":"1a","services":{}}"#;
    let metadata = id("", "1a", "shop");
    service
        .publish(&metadata, &change(document, None, &[]))
        .await
        .expect("published");
    assert_eq!(data("/dubbo/metadata/shop/1a").as_deref(), Some(document.as_bytes()));
    service
        .publish(&metadata, &change("no document", None, &[]))
        .await
        .expect("published");
    assert_eq!(text(&service, &metadata).as_deref(), Some("no document"));
    assert!(
        data("/dubbo/metadata/shop/1a").is_some(),
        "Dubbo's ZooKeeper clients still need it"
    );

    service.remove(&rule, None).await.expect("removed");
    service.remove(&rule, None).await.expect("it is gone already");
    assert_eq!(
        (text(&service, &rule), data("/dubbo/config/dubbo/shop.condition-router")),
        (None, None)
    );
}

#[tokio::test]
async fn a_text_is_replaced_only_if_it_is_the_expected_one() {
    let dir = tempfile::tempdir().expect("a directory");
    let service = service(dir.path()).await;
    for id in [
        id("", "g", "d"),
        id("other", "g", "d"),
        id("", "dubbo", "..:::provider:shop"),
    ] {
        let first = change("1", Some("0"), &[]);
        service.publish(&id, &first).await.expect("an absent text is inserted");
        let second = change("2", Some("0"), &[]);
        assert_eq!(service.publish(&id, &second).await, Err(ConfigError::Replaced));
        // Both replace the same text, so one of them fails.
        let md5 = content_md5("1");
        let (one, other) = (change("3", Some(&md5), &[]), change("4", Some(&md5), &[]));
        let (one, other) = tokio::join!(service.publish(&id, &one), service.publish(&id, &other));
        assert!(one.is_ok() != other.is_ok(), "{one:?} {other:?}");
        service.remove(&id, None).await.expect("removed");
        assert_eq!(text(&service, &id), None);
    }
}

#[tokio::test]
async fn attributes_releases_and_history_belong_to_a_config() {
    let dir = tempfile::tempdir().expect("a directory");
    let service = service(dir.path()).await;
    for id in [id("", "g", "d"), id("other", "g", "d")] {
        let attributes = [("type", "yaml"), ("appName", "shop"), ("config_tags", "a,b")];
        service
            .publish(&id, &change("1", None, &attributes))
            .await
            .expect("published");
        service
            .publish(&id, &change("2", None, &attributes))
            .await
            .expect("published");
        service
            .publish(&id, &change("2", None, &attributes))
            .await
            .expect("nothing changes");
        service
            .publish(&id, &change("beta", None, &[("betaIps", "10.0.0.9")]))
            .await
            .expect("published");
        service
            .publish(&id, &change("tagged", None, &[("tag", "t")]))
            .await
            .expect("published");
        let for_client = |address: &str, tag: &str| {
            let client = ConfigClient {
                address: address.into(),
                tag: tag.into(),
                ..ConfigClient::default()
            };
            let config = service
                .catalog
                .read_config(&service.caller, &id)
                .expect("a configuration");
            let version = &config.release_for(&client)?.stored.version;
            Some((
                version.content.display().into_owned(),
                version.attributes.format.clone(),
            ))
        };
        let text = |text: &str| Some((text.to_owned(), "yaml".to_owned()));
        assert_eq!(for_client("10.0.0.9", ""), text("beta"));
        assert_eq!(for_client("10.0.0.1", "t"), text("tagged"));
        assert_eq!(for_client("10.0.0.1", ""), text("2"));
        let scope = Some(Audience::Addresses(Vec::new()));
        service.remove(&id, scope.clone()).await.expect("removed");
        service.remove(&id, scope.clone()).await.expect("it is gone already");
        assert_eq!(for_client("10.0.0.9", ""), text("2"));

        let found = ConfigSearch {
            tenant: id.namespace.to_string(),
            data_id: "d*".to_owned(),
            config_tags: "b".to_owned(),
            has_wildcards: true,
            ..ConfigSearch::default()
        }
        .run(&service.catalog, &service.caller)
        .await
        .expect("a page");
        assert_eq!(found.items.iter().map(|(id, _)| id).collect::<Vec<_>>(), [&id]);

        service.remove(&id, None).await.expect("removed");
        let kept = service.catalog.config_history(&service.caller, &id).expect("a history");
        let entries = history::entries(&kept);
        let history: Vec<_> = entries
            .iter()
            .map(|entry| (entry.operation, entry.version.content.as_utf8().expect("UTF-8")))
            .collect();
        assert_eq!(history, [("D", "2"), ("U", "1"), ("I", "1")]);
    }
}

#[tokio::test]
async fn listeners_hear_of_changes_of_all_protocols() {
    let dir = tempfile::tempdir().expect("a directory");
    let service = service(dir.path()).await;
    let (public, other) = (id("", "g", "d"), id("other", "g", "d"));
    let heard: [Arc<AtomicUsize>; 2] = Default::default();
    let share = service
        .catalog
        .member()
        .subscription_budget()
        .share([127, 0, 0, 1].into());
    let listen = |id: &ConfigId, heard: &Arc<AtomicUsize>| {
        let heard = heard.clone();
        let on_change = move || _ = heard.fetch_add(1, Ordering::Relaxed);
        service
            .catalog
            .listen(&service.caller, &share, id, Arc::new(NoListeners), on_change)
            .expect("a subscription")
    };
    let subscriptions = [listen(&public, &heard[0]), listen(&other, &heard[1])];
    let client = ConfigClient::default();
    assert!(
        subscriptions
            .iter()
            .all(|subscription| subscription.md5(&client).is_empty())
    );
    let wait = async |expected: [usize; 2]| {
        let deadline = Instant::now() + Duration::from_secs(60);
        while heard.each_ref().map(|heard| heard.load(Ordering::Relaxed)) != expected {
            assert!(Instant::now() < deadline, "{heard:?} instead of {expected:?}");
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    write(&service.member, "/dubbo/config/g/d", Some("1")).await;
    wait([1, 0]).await;
    assert_eq!(subscriptions[0].md5(&client), content_md5("1"));
    service
        .publish(&other, &change("1", None, &[]))
        .await
        .expect("published");
    wait([1, 1]).await;
    service
        .publish(&other, &change("1", None, &[("betaIps", "10.0.0.9")]))
        .await
        .expect("published");
    wait([1, 2]).await;
    // The same text again is no news.
    write(&service.member, "/dubbo/config/g/d", Some("1")).await;
    write(&service.member, "/dubbo/config/g/d", None).await;
    wait([2, 2]).await;
    let tagged = change("2", None, &[("tag", "zone/a")]);
    service.publish(&other, &tagged).await.expect("published");
    wait([2, 3]).await;
    let audience = Audience::Tag("zone/a".to_owned());
    service.remove(&other, Some(audience)).await.expect("removed");
    wait([2, 4]).await;
    drop(subscriptions);
    assert_eq!(service.catalog.listened_config_count(), 0);
}

struct NoListeners;

impl orana_catalog::ListenerSource for NoListeners {
    fn listeners(&self, _: &ConfigId) -> Vec<orana_catalog::ConfigListener> {
        Vec::new()
    }
}
