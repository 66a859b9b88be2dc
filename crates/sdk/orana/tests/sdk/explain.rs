//! `Reference::explain` with rules and settings from all sources. Registry and config center are
//! in memory.

use std::time::{Duration, Instant};

use orana::config::Layers;
use orana::explain::{Explanation, SourcedValue};
use orana::{Application, Error, ErrorCode, Export, Provider, Reference, Value};
use orana_discovery::config_center::MemoryConfigCenter;

use crate::WAIT_LIMIT;

#[orana::service(interface = "org.example.Stock")]
trait Stock {
    async fn find(&self, item: String) -> orana::Result<Option<String>>;
}

struct Shelf;

impl Stock for Shelf {
    async fn find(&self, item: String) -> orana::Result<Option<String>> {
        match &*item {
            "trouble" => Err(Error::java_exception("org.example.Trouble", "there")),
            _ => Ok(Some(item)),
        }
    }
}

/// One provider of the application `stock` for each region.
async fn fleet(registry: &str, regions: &[&str]) -> Vec<Provider> {
    let mut providers = Vec::new();
    for region in regions {
        let export = Export::from(StockService::new(Shelf))
            .parameter("region", region)
            .parameter("warmup", 0);
        let provider = Application::new("stock").registry(registry).unwrap().provider();
        providers.push(provider.listen("127.0.0.1:0").export(export).start().await.unwrap());
    }
    providers
}

/// The explanation of `find("x")`, as soon as `ready` accepts it.
async fn once(reference: &Reference, ready: impl Fn(&Explanation) -> bool) -> Explanation {
    let start = Instant::now();
    while start.elapsed() < WAIT_LIMIT {
        let explanation = reference.explain("find", &[Value::from("x")]).unwrap();
        if ready(&explanation) {
            return explanation;
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    panic!("{}", reference.explain("find", &[Value::from("x")]).unwrap());
}

fn rule_of(explanation: &Explanation, name: &str) -> String {
    let stage = explanation.stages.iter().find(|stage| stage.name == name);
    stage.map_or_else(String::new, |stage| stage.rule.clone())
}

#[tokio::test]
async fn the_error_of_a_call_summarizes_the_explanation() {
    let registry = "memory://short:1";
    let _providers = fleet(registry, &["east", "west", "west"]).await;
    let rules = MemoryConfigCenter::named("short");
    let application = Application::new("shop").registry(registry).unwrap();
    let calls = application.consumer().refer_to("org.example.Stock").await.unwrap();
    let tags =
        "configVersion: v3.0\nforce: true\ntags:\n- name: gray\n  match: [ { key: region, value: { exact: west } } ]\n";
    rules.put("dubbo", "stock.tag-router", tags).unwrap();
    let conditions = "force: true\nconditions:\n- host = 10.9.9.9 => region = south\n- => region = north\n";
    rules
        .put("dubbo", "org.example.Stock::.condition-router", conditions)
        .unwrap();
    let overrides = "configVersion: v3.0\nkey: org.example.Stock\nscope: service\nconfigs:\n- side: consumer\n  parameters: { timeout: 77 }\n";
    rules
        .put("dubbo", "org.example.Stock::.configurators", overrides)
        .unwrap();
    let gray = calls.attachment("dubbo.tag", "gray");
    let explanation = once(&gray, |now| {
        now.candidates.is_empty() && !rule_of(now, "configurator").is_empty() && !rule_of(now, "tag").is_empty()
    })
    .await;
    let flows: Vec<_> = explanation
        .stages
        .iter()
        .map(|stage| (&*stage.name, stage.before, stage.after))
        .collect();
    assert_eq!(
        flows,
        [
            ("configurator", 3, 3),
            ("reachable", 3, 3),
            ("method", 3, 3),
            ("tag", 3, 2),
            ("condition", 2, 2),
            ("condition", 2, 0)
        ]
    );
    assert!(
        rule_of(&explanation, "configurator").contains("timeout none → 77 for 3 of 3"),
        "{explanation}"
    );
    let short = "no provider available: 3 registered, 3 after configurators, 2 after tag `gray` (rule stock.tag-router line 4), \
                 0 after condition `=> region = north` (rule org.example.Stock::.condition-router line 4)";
    let reason = explanation.no_provider_reason.unwrap();
    assert!(reason.starts_with(short), "{reason}");
    let call = gray.call("find", &["java.lang.String"], &[Value::from("x")]).await;
    let error = call.unwrap_err();
    assert_eq!(error.code(), ErrorCode::NoInvokerAfterFilter);
    assert!(error.to_string().contains(short), "{error}");
}

/// An operator looks at the explanation if a rule has no effect.
#[tokio::test]
async fn an_invalid_document_is_explained_with_its_position_and_the_previous_rule_stays() {
    let registry = "memory://broken:1";
    let _providers = fleet(registry, &["east", "west"]).await;
    let rules = MemoryConfigCenter::named("broken");
    let service = "org.example.Stock::.configurators";
    let overrides = "configVersion: v3.0\nkey: org.example.Stock\nscope: service\nconfigs:\n- side: consumer\n  parameters: { timeout: 77 }\n";
    rules.put("dubbo", service, overrides).unwrap();
    let application = Application::new("shop").registry(registry).unwrap();
    let calls = application.consumer().refer_to("org.example.Stock").await.unwrap();
    once(&calls, |now| now.candidates.len() == 2 && now.timeout.value == 77).await;
    let documents = [
        ("configurator", service),
        ("configurator", "shop.configurators"),
        ("tag", "stock.tag-router"),
        ("condition", "org.example.Stock::.condition-router"),
        ("condition", "stock.condition-router"),
        ("condition", "shop.condition-router"),
    ];
    for (stage, key) in documents {
        rules.put("dubbo", key, "force: true\n  conditions: [\n").unwrap();
        let is_explained = |now: &Explanation| {
            let mut stages = now.stages.iter().filter(|entry| entry.name == stage);
            stages.any(|entry| entry.rule.starts_with(&format!("{key} line 2, column ")))
        };
        let explanation = once(&calls, is_explained).await;
        assert_eq!(explanation.timeout.value, 77, "{explanation}");
        assert_eq!(explanation.candidates.len(), 2, "{explanation}");
    }
    rules.delete("dubbo", service).unwrap();
    let explanation = once(&calls, |now| now.timeout.value != 77).await;
    assert!(!explanation.to_string().contains(service), "{explanation}");
}

#[tokio::test]
async fn each_value_has_its_origin() {
    let registry = "memory://places:1";
    let _providers = fleet(registry, &["east", "west"]).await;
    let file = "dubbo.reference.org.example.Stock.find.timeout=99\ndubbo.consumer.cluster=failfast\n";
    let layers = Layers::new().file("shop.properties", file).unwrap();
    let application = Application::new("shop")
        .registry(registry)
        .unwrap()
        .configure(layers)
        .unwrap();
    let refer = application.consumer().refer_to("org.example.Stock").retries(5);
    let calls = refer.await.unwrap();
    let explanation = once(&calls, |now| now.candidates.len() == 2).await;
    let origin = "shop.properties:1: dubbo.reference.org.example.Stock.find.timeout";
    assert_eq!(explanation.timeout, SourcedValue::new(99, origin));
    let origin = "shop.properties:2: dubbo.consumer.cluster";
    assert_eq!(explanation.cluster, SourcedValue::new("failfast".to_owned(), origin));
    assert_eq!(explanation.retries, SourcedValue::new(5, "code"));
    assert_eq!(
        explanation.loadbalance,
        SourcedValue::new("random".to_owned(), "default")
    );
    let hurried = calls.timeout(Duration::from_millis(7)).explain("find", &[]).unwrap();
    assert_eq!(hurried.timeout, SourcedValue::new(7, "this call"));
}

/// Removes the sources from strong to weak and checks that the next one applies. The order is that of
/// Dubbo 3, which cannot distinguish the defaults of a consumer from its settings for one service.
#[tokio::test]
async fn methods_beat_services_consumers_beat_providers_and_rules_beat_both() {
    let order = ["1", "2", "3", "4", "5", "6", "7"];
    for (silent, strongest) in order.iter().chain(&["1000"]).enumerate() {
        let spoken = |rank: usize, text: &str| match rank > silent {
            true => format!("{text}{rank}\n"),
            false => String::new(),
        };
        let registry = format!("memory://order-{silent}:1");
        let mut export = Export::from(StockService::new(Shelf));
        for (rank, key) in [(3, "find.timeout"), (7, "timeout")] {
            if rank > silent {
                export = export.parameter(key, rank);
            }
        }
        let provider = Application::new("stock").registry(&registry).unwrap().provider();
        let _provider = provider.listen("127.0.0.1:0").export(export).start().await.unwrap();
        let parameters = spoken(1, "    find.timeout: ") + &spoken(4, "    timeout: ") + "    unheard: x\n";
        let rule = format!(
            "configVersion: v3.0\nkey: org.example.Stock\nscope: service\nconfigs:\n- side: consumer\n  parameters:\n{parameters}"
        );
        let rules = MemoryConfigCenter::named(&format!("order-{silent}"));
        rules.put("dubbo", "org.example.Stock::.configurators", &rule).unwrap();
        let file = spoken(2, "dubbo.reference.org.example.Stock.find.timeout=")
            + &spoken(5, "dubbo.reference.org.example.Stock.timeout=")
            + &spoken(6, "dubbo.consumer.timeout=");
        let layers = Layers::new().file("shop.properties", &file).unwrap();
        let application = Application::new("shop")
            .registry(&registry)
            .unwrap()
            .configure(layers)
            .unwrap();
        let calls = application.consumer().refer_to("org.example.Stock").await.unwrap();
        let explanation = once(&calls, |now| {
            now.candidates.len() == 1 && !rule_of(now, "configurator").is_empty()
        })
        .await;
        assert_eq!(explanation.timeout.value.to_string(), *strongest, "{explanation}");
    }
}

#[tokio::test]
async fn a_consumer_without_connections_gives_the_same_explanation() {
    let registry = "memory://nowhere:1";
    let _providers = fleet(registry, &["east", "west"]).await;
    let rule = "force: true\nconditions: [ 'host = 10.1.2.3 => region = west' ]\n";
    let rules = MemoryConfigCenter::named("nowhere");
    rules
        .put("dubbo", "org.example.Stock::.condition-router", rule)
        .unwrap();
    let application = Application::new("shop").registry(registry).unwrap();
    let consumer = application.consumer().host("10.1.2.3").explain_only();
    let calls = consumer.refer_to("org.example.Stock").await.unwrap();
    calls.settled().await;
    let explanation = calls.explain("find", &[]).unwrap();
    assert_eq!(explanation.candidates.len(), 1, "{explanation}");
    assert!(rule_of(&explanation, "reachable").contains("every provider counts as reachable"));
    let call = calls.call("find", &["java.lang.String"], &[Value::from("x")]).await;
    assert_eq!(call.unwrap_err().code(), ErrorCode::Network);
}

#[tokio::test]
async fn each_of_several_registries_has_its_stages_and_its_share() {
    let (near, far) = ("memory://near-explained:1", "memory://far-explained:1");
    let _near = fleet(near, &["east"]).await;
    let _far = fleet(far, &["west", "west"]).await;
    let application = Application::new("shop")
        .registry(&format!("{near}?weight=300"))
        .unwrap()
        .registry(far)
        .unwrap();
    let calls = application.consumer().refer_to("org.example.Stock").await.unwrap();
    let explanation = once(&calls, |now| now.candidates.len() == 3).await;
    assert_eq!(explanation.registered, 3);
    let shares: Vec<_> = explanation.candidates.iter().map(|one| one.probability).collect();
    assert_eq!(shares, [Some(0.75), Some(0.125), Some(0.125)]);
    assert!(
        explanation.stages.iter().all(|stage| stage.rule.contains("(registry ")),
        "{explanation}"
    );
}
