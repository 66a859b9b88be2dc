//! Several in-memory registries that are disconnected, reject clients or lose their data.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use orana::config::SetupErrorKind;
use orana::instance::ServiceInstance;
use orana::{Application, Client, Provider, Reference};
use orana_core::Category;
use orana_discovery::Registry;
use orana_discovery::backend::MemoryRegistry;
use orana_discovery::discovery::MemoryDiscovery;

use crate::WAIT_LIMIT;

const INTERFACE: &str = "org.example.Desk";

#[orana::service(interface = "org.example.Desk")]
trait Desk {
    async fn who(&self) -> orana::Result<String>;
}

/// Returns its own name.
struct Clerk(&'static str);

impl Desk for Clerk {
    async fn who(&self) -> orana::Result<String> {
        Ok(self.0.to_owned())
    }
}

/// Two registries of a test.
struct Two {
    names: [String; 2],
    centers: [MemoryRegistry; 2],
}

/// The parameters of all registries: short retry intervals, and no retained providers.
const PARAMETERS: &str = "file-cache=false&recovery-grace=0&retry.period=100&timeout=2000";

impl Two {
    fn of(test: &str) -> Two {
        let names = [format!("{test}-one"), format!("{test}-two")];
        let centers = names.each_ref().map(|name| MemoryRegistry::named(name));
        Two { names, centers }
    }

    fn url(&self, nth: usize, more: &str) -> String {
        format!("memory://{}?{PARAMETERS}{more}", self.names[nth])
    }

    /// An application with both registries and additional URL parameters for each.
    fn application(&self, name: &str, more: [&str; 2]) -> Application {
        Application::new(name)
            .registry(&self.url(0, more[0]))
            .unwrap()
            .registry(&self.url(1, more[1]))
            .unwrap()
    }

    /// A provider in one of the registries.
    async fn provider(&self, nth: usize, clerk: &'static str) -> Provider {
        provide(&Application::new("office").registry(&self.url(nth, "")).unwrap(), clerk).await
    }

    /// The number of providers in each registry.
    fn listed(&self) -> [usize; 2] {
        self.centers
            .each_ref()
            .map(|center| center.list(INTERFACE, Category::Providers).len())
    }
}

async fn provide(application: &Application, clerk: &'static str) -> Provider {
    let provider = application.provider().listen("127.0.0.1:0");
    provider.export(DeskService::new(Clerk(clerk))).start().await.unwrap()
}

async fn consume(application: &Application, cluster: &str) -> Reference {
    let refer = application
        .consumer()
        .refer::<DeskClient>()
        .parameter("registry.cluster", cluster);
    refer.await.unwrap().reference().clone()
}

/// The providers that answer many calls. Every call must succeed.
async fn reached(reference: &Reference) -> BTreeSet<String> {
    let mut reached = BTreeSet::new();
    for _ in 0..40 {
        let who = reference.call("who", &[], &[]).await.unwrap();
        reached.insert(who.as_text().unwrap().to_owned());
    }
    reached
}

/// Repeats the calls until the expected providers answer, for some seconds. Every call must succeed.
async fn becomes(reference: &Reference, expected: &[&str]) {
    let expected: BTreeSet<String> = expected.iter().map(|name| (*name).to_owned()).collect();
    let mut seen = BTreeSet::new();
    let start = Instant::now();
    while start.elapsed() < WAIT_LIMIT {
        seen = reached(reference).await;
        if seen == expected {
            return;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!("expected {expected:?}, saw {seen:?}");
}

async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let start = Instant::now();
    while start.elapsed() < WAIT_LIMIT {
        if holds() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("timeout while waiting until {what}");
}

#[tokio::test]
async fn a_provider_is_registered_in_all_registries_without_register_false() {
    let two = Two::of("all");
    let everywhere = provide(&two.application("office", ["", ""]), "a").await;
    assert_eq!(two.listed(), [1, 1]);
    let once = provide(&two.application("office", ["", "&register=false"]), "b").await;
    assert_eq!(two.listed(), [2, 1]);
    everywhere.stop().await;
    assert_eq!(two.listed(), [1, 0]);
    once.stop().await;
}

#[tokio::test]
async fn a_registry_with_subscribe_false_is_not_searched() {
    let two = Two::of("subscribe");
    let _one = two.provider(0, "one").await;
    let _other = two.provider(1, "two").await;
    for cluster in ["zone-aware", "prefer", "merge"] {
        let shop = two.application("shop", ["&subscribe=false", ""]);
        becomes(&consume(&shop, cluster).await, &["two"]).await;
    }
    let nowhere = two.application("shop", ["&subscribe=false", "&subscribe=false"]);
    let error = nowhere.consumer().refer::<DeskClient>().await.err().unwrap();
    assert_eq!(error.kind(), SetupErrorKind::Invalid, "{error}");
}

#[tokio::test]
async fn a_registry_that_has_never_answered_does_not_keep_a_removed_provider() {
    for cluster in ["zone-aware", "prefer", "merge"] {
        let two = Two::of(&format!("silent-{cluster}"));
        two.centers[0].disconnect();
        let provider = two.provider(1, "two").await;
        let reference = consume(&two.application("shop", ["", ""]), cluster).await;
        becomes(&reference, &["two"]).await;
        provider.stop().await;
        until("the address is dropped", || reference.addresses().is_empty()).await;
        let error = reference.call("who", &[], &[]).await.unwrap_err();
        assert_eq!(error.code(), orana::ErrorCode::NoProvider, "{cluster}: {error}");
    }
}

#[tokio::test]
async fn a_registry_that_is_down_at_the_start_is_used_as_soon_as_it_returns() {
    let two = Two::of("down");
    two.centers[0].disconnect();
    // Nothing may wait for this timeout.
    const PATIENT: &str = "&timeout=3600000";
    let _both = provide(&two.application("office", [PATIENT, ""]), "both").await;
    assert_eq!(two.listed(), [0, 1]);
    for cluster in ["zone-aware", "prefer", "merge"] {
        let shop = two.application("shop", [PATIENT, ""]);
        becomes(&consume(&shop, cluster).await, &["both"]).await;
    }

    let shop = two.application("shop", ["&preferred=true", ""]);
    let zone_aware = consume(&shop, "zone-aware").await;
    let merged = consume(&shop, "merge").await;
    two.centers[0].reconnect();
    until("the provider is registered in both registries", || {
        two.listed() == [1, 1]
    })
    .await;
    let _late = two.provider(0, "late").await;
    becomes(&zone_aware, &["both", "late"]).await;
    becomes(&merged, &["both", "late"]).await;
}

#[tokio::test]
async fn if_no_registry_answers_the_error_names_each() {
    let two = Two::of("none");
    two.centers[0].reject(Some("wrong password"));
    two.centers[1].reject(Some("not on the list"));
    let application = two.application("shop", ["", ""]);
    let error = application.consumer().refer::<DeskClient>().await.err().unwrap();
    let message = error.to_string();
    assert!(
        message.contains("wrong password") && message.contains("not on the list"),
        "{message}"
    );
    let provider = application.provider().listen("127.0.0.1:0");
    let error = provider.export(DeskService::new(Clerk("a"))).start().await.unwrap_err();
    let message = error.to_string();
    assert!(
        message.contains("wrong password") && message.contains("not on the list"),
        "{message}"
    );
    two.centers[1].reject(None);
    two.centers[1].disconnect();
    // An unreachable registry is waited for until its timeout.
    let error = application.consumer().refer::<DeskClient>().await.err().unwrap();
    assert_eq!(error.kind(), SetupErrorKind::Registry);
    assert!(error.to_string().contains("the connection is lost"), "{error}");

    // With `check` off, neither registry is needed.
    let unchecked = two.application("shop", ["&check=false", "&check=false"]);
    let refer = unchecked.consumer().refer::<DeskClient>().check(false);
    let reference = refer.await.unwrap().reference().clone();
    let _provider = provide(&unchecked, "patient").await;
    two.centers[1].reconnect();
    until("the provider is available", || reference.is_available()).await;
    becomes(&reference, &["patient"]).await;
}

#[tokio::test]
async fn a_registry_that_goes_down_or_loses_its_data_does_not_affect_calls() {
    let two = Two::of("later");
    let application = two.application("office", ["", ""]);
    let _both = provide(&application, "both").await;
    // Without this time, a consumer that subscribes again before the providers register takes the empty list.
    let shop = two.application("shop", ["&recovery-grace=60000"; 2]);
    let mut references = Vec::new();
    for cluster in ["zone-aware", "prefer", "merge"] {
        references.push(consume(&shop, cluster).await);
    }
    two.centers[0].disconnect();
    let _new = provide(&two.application("office", ["", ""]), "new").await;
    becomes(&references[1], &["both", "new"]).await;
    becomes(&references[2], &["both", "new"]).await;
    becomes(&references[0], &["both", "new"]).await;
    two.centers[0].lose_data();
    two.centers[1].lose_data();
    two.centers[0].reconnect();
    until("all providers are registered again", || two.listed() == [2, 2]).await;
    for reference in &references {
        becomes(reference, &["both", "new"]).await;
    }
}

#[tokio::test]
async fn merged_lists_have_each_provider_once() {
    let two = Two::of("merge");
    let _both = provide(&two.application("office", ["", ""]), "both").await;
    let one = two.provider(0, "one").await;
    let _two = two.provider(1, "two").await;
    let merged = consume(&two.application("shop", ["", ""]), "merge").await;
    becomes(&merged, &["both", "one", "two"]).await;
    assert_eq!(merged.addresses().len(), 3);
    let explained = merged.explain("who", &[]).unwrap();
    assert_eq!(explained.registered, 3);
    for candidate in &explained.candidates {
        assert!((candidate.probability.unwrap() - 1.0 / 3.0).abs() < 0.01, "{explained}");
    }
    // The same setting as in Dubbo: the `cluster` of the last registry.
    let message = two.application("shop", ["", "&cluster=merge"]);
    let refer = message.consumer().refer::<DeskClient>();
    becomes(refer.await.unwrap().reference(), &["both", "one", "two"]).await;
    // The only provider left in one registry is also in the other one.
    one.stop().await;
    becomes(&merged, &["both", "two"]).await;
}

#[tokio::test]
async fn a_later_registry_is_used_only_while_the_first_one_is_down_or_empty() {
    let two = Two::of("prefer");
    let first = two.provider(0, "first").await;
    let _second = two.provider(1, "second").await;
    let reference = consume(&two.application("shop", ["", ""]), "prefer").await;
    becomes(&reference, &["first"]).await;
    let explained = reference.explain("who", &[]).unwrap().to_string();
    assert!(
        explained.contains("`prefer`") && explained.contains("100.0 %"),
        "{explained}"
    );
    two.centers[0].disconnect();
    becomes(&reference, &["second"]).await;
    two.centers[0].reconnect();
    becomes(&reference, &["first"]).await;
    first.stop().await;
    becomes(&reference, &["second"]).await;
    let _again = two.provider(0, "again").await;
    becomes(&reference, &["again"]).await;
    // With both registries down, the last known lists are used.
    two.centers[0].disconnect();
    two.centers[1].disconnect();
    becomes(&reference, &["again"]).await;
}

#[tokio::test]
async fn zone_aware_selects_by_preference_zone_and_weight_of_the_registries() {
    let two = Two::of("zone");
    let _one = two.provider(0, "one").await;
    let _two = two.provider(1, "two").await;
    let consume = |more: [&'static str; 2]| {
        let application = two.application("shop", more);
        // Dubbo's name of the same mode, if it has one.
        async move {
            let refer = application.consumer().refer::<DeskClient>();
            refer
                .parameter("cluster", "zone-aware")
                .await
                .unwrap()
                .reference()
                .clone()
        }
    };
    becomes(&consume(["", ""]).await, &["one", "two"]).await;
    becomes(&consume(["&weight=0", ""]).await, &["two"]).await;
    becomes(&consume(["", "&preferred=true"]).await, &["two"]).await;
    let zoned = consume(["&zone=east", "&zone=west"])
        .await
        .attachment("registry_zone", "east");
    becomes(&zoned, &["one"]).await;
    let forced = zoned
        .attachment("registry_zone", "north")
        .attachment("registry_zone_force", "true");
    assert!(forced.call("who", &[], &[]).await.is_err());
}

#[tokio::test]
async fn an_unknown_registry_mode_is_rejected() {
    let two = Two::of("nonsense");
    let application = two.application("shop", ["", ""]);
    let refer = application.consumer().refer::<DeskClient>();
    let error = refer.parameter("registry.cluster", "nonsense").await.err().unwrap();
    assert_eq!(error.kind(), SetupErrorKind::Invalid);
    assert!(error.to_string().contains("`zone-aware`, `prefer`, `merge`"), "{error}");
}

#[tokio::test]
async fn registries_can_be_different_products() {
    let (ours, theirs) = (
        MemoryRegistry::named("products-ours"),
        MemoryRegistry::named("products-theirs"),
    );
    let with_other = |name: &str| {
        let other = theirs.clone();
        Application::new(name).registry_backend("other", move |_| Ok(other.connect()))
    };
    let both = |name: &str| {
        with_other(name)
            .registry(&format!("memory://products-ours?{PARAMETERS}"))
            .unwrap()
            .registry(&format!("other://somewhere:1?{PARAMETERS}"))
            .unwrap()
    };
    let _both = provide(&both("office"), "both").await;
    assert_eq!(theirs.list(INTERFACE, Category::Providers).len(), 1);
    let only = with_other("office");
    let _only = provide(&only.registry("other://somewhere:1").unwrap(), "theirs").await;
    for (cluster, expected) in [
        ("merge", &["both", "theirs"][..]),
        ("zone-aware", &["both", "theirs"]),
        ("prefer", &["both"]),
    ] {
        becomes(&consume(&both("shop"), cluster).await, expected).await;
    }
    ours.disconnect();
    becomes(&consume(&both("shop"), "prefer").await, &["both", "theirs"]).await;
}

#[tokio::test]
async fn a_multiple_address_merges_all_its_registries() {
    let two = Two::of("multiple");
    let (one, other) = (&two.names[0], &two.names[1]);
    let application = |name: &str| {
        Application::new(name).registry(&format!(
            "multiple://0.0.0.0?{PARAMETERS}&service-registry=memory://{other}&reference-registry=memory://{one},memory://{other}"
        )).unwrap()
    };
    let _both = provide(&application("office"), "multiple").await;
    assert_eq!(two.listed(), [0, 1]);
    let _one = two.provider(0, "one").await;
    let refer = application("shop").consumer().refer::<DeskClient>().await.unwrap();
    becomes(refer.reference(), &["multiple", "one"]).await;
    assert_eq!(refer.reference().addresses().len(), 2);
    let error = Application::new("shop").registry("multiple://0.0.0.0").unwrap_err();
    assert!(error.to_string().contains("reference-registry"), "{error}");
}

#[tokio::test]
async fn overrides_of_any_registry_apply_to_a_provider_and_are_registered_in_all() {
    let two = Two::of("overrides");
    let _provider = provide(&two.application("office", ["", ""]), "governed").await;
    let weights = || {
        two.centers.each_ref().map(|center| {
            let listed = center.list(INTERFACE, Category::Providers);
            listed
                .iter()
                .map(|url| url.number_or("weight", 100))
                .collect::<Vec<i64>>()
        })
    };
    until("it is registered without overrides", || weights() == [[100], [100]]).await;
    let rule = format!("override://0.0.0.0/{INTERFACE}?category=configurators&dynamic=false&weight=7");
    let operator = Registry::builder(&orana_core::ServiceUrl::parse(&two.url(1, "")).unwrap())
        .build()
        .unwrap();
    let written = operator
        .register(&orana_core::ServiceUrl::parse(&rule).unwrap())
        .await
        .unwrap();
    until("both registries have the weight of the override", || {
        weights() == [[7], [7]]
    })
    .await;
    // The override of an unreachable registry stays in force.
    two.centers[1].disconnect();
    tokio::time::sleep(Duration::from_millis(200)).await;
    assert_eq!(weights(), [[7], [7]]);
    two.centers[1].reconnect();
    written.unregister().await.unwrap();
    until("both registries have the original weight", || {
        weights() == [[100], [100]]
    })
    .await;
}

#[tokio::test]
async fn a_plain_service_needs_only_one_of_its_registries() {
    let two = Two::of("plain");
    let servers = two.names.each_ref().map(|name| MemoryDiscovery::named(name));
    let app = two.application("shop", ["", ""]);
    let instances = [1, 2].map(|port| ServiceInstance::new("shop", "h", port));

    servers[0].disconnect();
    let first = app.register_instance(&instances[0]).await.unwrap();
    let shop = app.instances("shop").await.unwrap();
    let ports = || Vec::from_iter(shop.current().iter().map(ServiceInstance::port));
    assert_eq!(ports(), [1]);

    servers[1].disconnect();
    servers[0].reconnect();
    let _second = app.register_instance(&instances[1]).await.unwrap();
    until("the first registry has caught up", || ports() == [1, 2]).await;
    first.unregister().await;
    until("the stale list is ignored", || ports() == [2]).await;
}
