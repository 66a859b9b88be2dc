//! Registries with very many rules.

use std::time::Instant;

use orana_core::ServiceUrl;
use orana_discovery::backend::{MemoryRegistry, RegistryBackend};

use super::stage::{STEP_TIMEOUT, Stage, Warnings, resident_mib};

const MANY: usize = 10_000;

async fn publish(stage: &Stage, urls: &[ServiceUrl]) {
    for url in urls {
        stage.registry.register(url).await.unwrap();
    }
}

async fn withdraw(stage: &Stage, urls: &[ServiceUrl]) {
    for url in urls {
        stage.registry.unregister(url).await.unwrap();
    }
}

fn route(number: usize, rule: &str) -> ServiceUrl {
    let text = format!(
        "route://0.0.0.0/org.example.Stock?category=routers&router=condition&dynamic=false&priority={number}&rule={rule}"
    );
    ServiceUrl::parse(&text).unwrap()
}

#[tokio::test]
async fn ten_thousand_registry_rules_apply_and_each_invalid_one_is_reported_once() {
    let center = MemoryRegistry::named("crowd");
    let author = center.connect();
    let only = route(0, "%3D%3E+region%3Deast");
    author.register(&only).await.unwrap();
    for number in 1..MANY / 2 {
        let meant = route(number, &format!("host%3D10.1.1.{number}+%3D%3E+region%3Dwest"));
        author.register(&meant).await.unwrap();
        author.register(&route(number, "this+%3D%3D+is+no+rule")).await.unwrap();
    }
    let warnings = Warnings::listen();
    let before = resident_mib();
    let stage = Stage::set_under("crowd", &["east"]).await;
    assert!(resident_mib() < before + 256, "{before} MiB became {}", resident_mib());
    let logged = warnings.take();
    let invalid_rules: Vec<_> = logged.iter().filter(|logged| logged.contains("character")).collect();
    assert_eq!(invalid_rules.len(), MANY / 2 - 1, "{:?}", logged.first());
    // Warnings are not repeated when a provider comes or goes.
    let one = ServiceUrl::parse("dubbo://127.0.0.1:1/org.example.Stock?region=south&application=stock").unwrap();
    author.register(&one).await.unwrap();
    stage.stays(&["east"]).await;
    author.unregister(&one).await.unwrap();
    stage.stays(&["east"]).await;
    let repeated = warnings.take();
    assert!(
        repeated.iter().all(|logged| !logged.contains("character")),
        "{} are reported again",
        repeated.len()
    );
    author.unregister(&only).await.unwrap();
    stage.becomes(&["east", "north", "west"]).await;
}

#[tokio::test]
async fn an_override_that_disables_all_providers_is_ignored_with_a_warning_as_in_dubbo() {
    let stage = Stage::set("all-disabled").await;
    let warnings = Warnings::listen();
    let all_providers = "override://0.0.0.0/org.example.Stock?category=configurators&dynamic=false&enabled=true";
    let disabled = ServiceUrl::parse(&format!("{all_providers}&disabled=true")).unwrap();
    publish(&stage, std::slice::from_ref(&disabled)).await;
    let logged = warnings.next().await;
    assert_eq!(logged.len(), 1, "{logged:?}");
    assert!(
        logged[0].contains("disabled") && logged[0].contains("skipped=3"),
        "{}",
        logged[0]
    );
    stage.stays(&["east", "north", "west"]).await;
    withdraw(&stage, &[disabled]).await;

    let weightless = ServiceUrl::parse(&format!("{all_providers}&weight=0")).unwrap();
    publish(&stage, std::slice::from_ref(&weightless)).await;
    let weight = || stage.reference().providers()[0].parameter("weight").map(str::to_owned);
    let start = Instant::now();
    while weight().as_deref() != Some("0") {
        assert!(start.elapsed() < STEP_TIMEOUT, "{:?}", weight());
        tokio::task::yield_now().await;
    }
    stage.stays(&["east", "north", "west"]).await;
    withdraw(&stage, &[weightless]).await;
    while weight().as_deref() == Some("0") {
        assert!(start.elapsed() < STEP_TIMEOUT, "{:?}", weight());
        tokio::task::yield_now().await;
    }
    stage.stays(&["east", "north", "west"]).await;
}
