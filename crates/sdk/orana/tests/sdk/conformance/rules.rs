//! The keys of rule documents, the applications to which they apply, and changes of documents.

use std::time::{Duration, Instant};

use orana::{Application, Client, ErrorCode, Export, Reference};
use orana_core::{Category, ServiceUrl};
use orana_discovery::backend::MemoryRegistry;

use super::fleet::{Fleet, STEP_TIMEOUT, StockClient, StockService, becomes, find};

const CONDITIONS: &str = "org.example.Stock::.condition-router";

/// Providers whose region is their name.
const REGIONS: &[(&str, &[(&str, &str)])] = &[("east", &[("region", "east")]), ("west", &[("region", "west")])];

const BOTH: Result<&[&str], ErrorCode> = Ok(&["east", "west"]);

fn only(region: &str) -> String {
    format!("force: true\nconditions: [ '=> region={region}' ]\n")
}

/// An override document of this application that sets a timeout for consumers.
fn timeout(application: &str, timeout: usize) -> String {
    format!(
        "configVersion: v2.7\nscope: application\nkey: {application}\nenabled: true\nconfigs:\n  - side: consumer\n    \
         parameters: {{ timeout: {timeout} }}\n"
    )
}

/// Waits until all providers have this timeout.
async fn timeouts_become(reference: &Reference, expected: usize) {
    let expected = expected.to_string();
    let start = Instant::now();
    let set = |url: &ServiceUrl| url.parameter("timeout") == Some(&*expected);
    while !reference.providers().iter().all(set) {
        assert!(start.elapsed() < STEP_TIMEOUT, "the timeout did not become {expected}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test]
async fn conditions_of_the_consuming_and_of_the_providing_application_both_apply() {
    let fleet = Fleet::of("application-rules", REGIONS).await;
    let stock = fleet.refer(&[]).await;
    becomes(stock.reference(), BOTH).await;
    fleet.write("stock.condition-router", &only("east"));
    becomes(stock.reference(), Ok(&["east"])).await;
    fleet.write("shop.condition-router", &only("west"));
    becomes(stock.reference(), Err(ErrorCode::NoInvokerAfterFilter)).await;
    fleet.documents.delete("dubbo", "stock.condition-router").unwrap();
    becomes(stock.reference(), Ok(&["west"])).await;
}

#[tokio::test]
async fn overrides_of_an_application_apply_to_that_application_only() {
    let fleet = Fleet::of("application-overrides", REGIONS).await;
    let stock = fleet.refer(&[]).await;
    fleet.write("stock.configurators", &timeout("stock", 4321));
    fleet.write("shop.configurators", &timeout("shop", 1234));
    timeouts_become(stock.reference(), 1234).await;
}

#[tokio::test]
async fn documents_of_a_service_are_found_under_the_key_with_colons_only() {
    let fleet = Fleet::empty("colons");
    let serve = |name| StockService::new(fleet.shelf(name));
    let mut providers = Vec::new();
    for region in ["east", "west"] {
        let export = Export::from(serve(region)).group("g").version("1.0.0");
        let export = export.parameter("region", region).parameter("warmup", 1);
        let provider = Application::new("stock")
            .registry(&fleet.registry_url)
            .unwrap()
            .provider();
        providers.push(provider.listen("127.0.0.1:0").export(export).start().await.unwrap());
    }
    let refer = fleet.shop().consumer().refer::<StockClient>().retries(0);
    let stock = refer.group("g").version("1.0.0").await.unwrap();
    for dead in [
        "g/org.example.Stock:1.0.0.condition-router",
        "org.example.Stock.condition-router",
        "org.example.Stock::.condition-router",
        "org.example.Stock:g:1.0.0.condition-router",
    ] {
        // The config center rejects some of these keys, which is fine.
        let _ = fleet.documents.put("dubbo", dead, &only("north"));
    }
    fleet.write("org.example.Stock:1.0.0:g.condition-router", &only("east"));
    becomes(stock.reference(), Ok(&["east"])).await;
}

#[tokio::test]
async fn empty_conditions_keep_the_previous_rule_until_the_document_is_deleted() {
    let fleet = Fleet::of("emptied", REGIONS).await;
    let stock = fleet.refer(&[]).await;
    fleet.write(CONDITIONS, &only("east"));
    becomes(stock.reference(), Ok(&["east"])).await;
    let kept = [
        "force: true\nconditions: []\n",
        "force: true\nenabled: true\n",
        "configVersion: v9.9\nconditions: [ '=> region=west' ]\n",
    ];
    for (round, kept) in kept.into_iter().enumerate() {
        let seen = 5000 + round;
        fleet.write(CONDITIONS, kept);
        // A document that is written later shows that this one has been processed.
        fleet.write("shop.configurators", &timeout("shop", seen));
        timeouts_become(stock.reference(), seen).await;
        becomes(stock.reference(), Ok(&["east"])).await;
    }
    fleet.documents.delete("dubbo", CONDITIONS).unwrap();
    becomes(stock.reference(), BOTH).await;
}

#[tokio::test]
async fn a_condition_without_force_that_matches_no_provider_is_skipped() {
    let fleet = Fleet::of("unforced", REGIONS).await;
    let stock = fleet.refer(&[]).await;
    fleet.write(
        CONDITIONS,
        "force: false\nconditions: [ '=> region=north', '=> region=west' ]\n",
    );
    becomes(stock.reference(), Ok(&["west"])).await;
}

#[tokio::test]
async fn a_compatibility_copy_is_ignored_and_an_old_rule_applies() {
    let fleet = Fleet::of("old-copies", REGIONS).await;
    let stock = fleet.refer(&[]).await;
    let route = |region: &str, copy: &str| {
        format!(
            "route://0.0.0.0/org.example.Stock?category=routers&router=condition&force=true&name={region}{copy}&rule=%3D%3E%20region%3D{region}"
        )
    };
    fleet.register(&route("west", "&compatible_config=true")).await;
    fleet.register(&route("east", "")).await;
    becomes(stock.reference(), Ok(&["east"])).await;
}

#[tokio::test]
async fn a_call_without_a_tag_fails_if_all_providers_have_one() {
    let tagged: &[(&str, &[(&str, &str)])] = &[("a", &[("dubbo.tag", "gray")]), ("b", &[("dubbo.tag", "gray")])];
    let fleet = Fleet::of("all-tagged", tagged).await;
    let stock = fleet.refer(&[]).await;
    becomes(stock.reference(), Err(ErrorCode::NoInvokerAfterFilter)).await;
    let gray = stock.reference().clone().attachment("dubbo.tag", "gray");
    becomes(&gray, Ok(&["a", "b"])).await;
}

#[tokio::test]
async fn an_argument_out_of_range_satisfies_a_mismatch() {
    let fleet = Fleet::of("arguments", REGIONS).await;
    let stock = fleet.refer(&[]).await;
    fleet.write(
        CONDITIONS,
        "force: true\nconditions: [ 'arguments[7] != vip => region=west' ]\n",
    );
    becomes(stock.reference(), Ok(&["west"])).await;
    assert_eq!(find(stock.reference(), "vip").await.unwrap(), "west");
}

/// A whitelist as operators of Java consumers write it: hosts other than these reach no provider.
#[tokio::test]
async fn a_consumer_whose_register_ip_is_not_in_a_whitelist_reaches_no_provider() {
    let fleet = Fleet::of("whitelist", REGIONS).await;
    let refer = |host| {
        let consumer = fleet.shop().consumer().host(host);
        consumer.refer_to("org.example.Stock").retries(0)
    };
    let (listed, barred) = (refer("10.0.0.99").await.unwrap(), refer("10.0.0.5").await.unwrap());
    fleet.write(
        CONDITIONS,
        "force: true\nconditions: [ 'register.ip != 10.0.0.99 =>' ]\n",
    );
    becomes(&barred, Err(ErrorCode::NoInvokerAfterFilter)).await;
    becomes(&listed, BOTH).await;
}

/// Rules can compare every parameter of a consumer. The golden file was written by Dubbo 3.3.6.
#[tokio::test]
async fn a_consumer_has_all_parameters_of_a_consumer_in_java() {
    /// What the program that wrote the file configures.
    const CONFIGURED: [&str; 8] = [
        "add.retries",
        "add.return",
        "add.sent",
        "owner",
        "qos.enable",
        "register-mode",
        "scope",
        "timeout",
    ];
    let golden = include_str!("../../../../../shared/orana-core/tests/golden/urls/dubbo-3.3.6.txt");
    let (_, encoded) = golden.split_once("consumers ").unwrap();
    let java = ServiceUrl::from_node_name(encoded.lines().next().unwrap()).unwrap();
    let fleet = Fleet::empty("java-parameters");
    let refer = fleet
        .shop()
        .consumer()
        .refer::<StockClient>()
        .group("blue")
        .version("1.0.0");
    let stock = refer.check(false).await.unwrap();
    let seen_by_rules = stock.reference().url();
    assert_eq!(seen_by_rules.parameter("register.ip"), seen_by_rules.host());
    let registered = MemoryRegistry::named("java-parameters").list("org.example.Stock", Category::Consumers);
    let [own] = &registered[..] else {
        panic!("{registered:?}");
    };
    assert_eq!(own.parameter("register.ip"), None);
    for (key, value) in java.parameters().filter(|(key, _)| !CONFIGURED.contains(key)) {
        let own = own.parameter(key);
        match key {
            "application" | "interface" | "methods" | "pid" | "timestamp" => assert!(own.is_some(), "{key}"),
            _ => assert_eq!(own, Some(value), "{key}"),
        }
    }
}
