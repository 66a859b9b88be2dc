//! The module `testing`. The example `test` has its common uses.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use orana::config::SetupErrorKind;
use orana::instance::ServiceInstance;
use orana::testing::{MockService, TestRegistry};
use orana::{Client, Protocol, Stream, Value};

use crate::WAIT_LIMIT;

const CONDITIONS: &str = "org.example.Stock::.condition-router";

#[derive(orana::Hessian, Clone, Debug, PartialEq)]
#[hessian(class = "org.example.Item")]
struct Item {
    name: String,
}

#[orana::service(interface = "org.example.Stock")]
trait Stock {
    async fn count_all(&self, item: String) -> orana::Result<i32>;
    async fn swap(&self, old: Item, new: Item) -> orana::Result<Item>;
}

#[orana::service(interface = "org.example.Feed")]
trait Feed {
    async fn count(&self) -> orana::Result<i32>;
    async fn list(&self, item: String) -> orana::Result<impl Stream<Item = orana::Result<String>>>;
}

async fn client_of(registry: &TestRegistry) -> StockClient {
    let consumer = registry.application("shop").consumer().timeout(WAIT_LIMIT);
    consumer.refer::<StockClient>().await.unwrap()
}

async fn wait_until(mut condition: impl AsyncFnMut() -> bool) {
    let waiting = async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(WAIT_LIMIT, waiting).await.unwrap();
}

fn panic_of(action: impl FnOnce()) -> String {
    *catch_unwind(AssertUnwindSafe(action)).unwrap_err().downcast().unwrap()
}

#[tokio::test]
async fn two_registries_share_no_provider() {
    let used = TestRegistry::new();
    let other = TestRegistry::new();
    let _provider = used.serve(&MockService::of::<StockClient>()).await.unwrap();
    assert_eq!(client_of(&used).await.reference().addresses().len(), 1);
    let reference = other.application("shop").consumer().refer::<StockClient>();
    let error = reference.check_wait(Duration::ZERO).await.unwrap_err();
    assert_eq!(error.kind(), SetupErrorKind::NoProvider, "{error}");
}

#[tokio::test]
async fn rules_apply_and_an_outage_holds_their_changes_back() {
    let registry = TestRegistry::new();
    let stock = MockService::of::<StockClient>();
    stock.on("countAll").returns(3);
    let _provider = registry.serve(&stock).await.unwrap();
    registry.set_rule(CONDITIONS, "conditions: ['method = countAll => false']");
    let client = client_of(&registry).await;
    let is_called = async || client.count_all("tea".into()).await.is_ok();
    assert!(!is_called().await, "a new client starts with the rule");

    registry.disconnect();
    registry.remove_rule(CONDITIONS);
    assert!(registry.serve(&stock).await.is_err());
    assert!(!is_called().await);
    registry.reconnect();
    wait_until(is_called).await;
}

#[tokio::test]
async fn plain_instances_are_listed() {
    let registry = TestRegistry::new();
    let instance = ServiceInstance::new("shop", "10.0.0.5", 8080);
    let _registration = registry.application("shop").register_instance(&instance).await.unwrap();
    let shops = registry.application("web").instances("shop").await.unwrap();
    assert_eq!(shops.current()[0].address(), "10.0.0.5:8080");
}

#[tokio::test]
async fn answers_for_one_call_come_first() {
    let registry = TestRegistry::new();
    let stock = MockService::of::<StockClient>();
    stock.on("count_all").returns(9);
    stock.on("count_all").once().returns(1);
    stock.on("countAll").once().returns(2);
    let _provider = registry.serve(&stock).await.unwrap();
    let client = client_of(&registry).await;
    for expected in [1, 2, 9, 9] {
        assert_eq!(client.count_all("tea".into()).await.unwrap(), expected);
    }
}

#[tokio::test]
async fn a_response_is_computed_from_beans_over_both_protocols() {
    for protocol in [Protocol::Dubbo, Protocol::Triple] {
        let registry = TestRegistry::new();
        let stock = MockService::of::<StockClient>();
        stock.on("swap").answers(|call| Ok(call.argument::<Item>(1)));
        let provider = registry.application("stock").provider().listen("127.0.0.1:0");
        let _provider = provider.protocol(protocol).export(&stock).start().await.unwrap();
        let client = client_of(&registry)
            .await
            .with(|calls| calls.attachment("tenant", "east"));

        let [old, new] = ["tea", "rice"].map(|name| Item { name: name.into() });
        assert_eq!(client.swap(old, new.clone()).await.unwrap(), new);
        assert_eq!(stock.calls()[0].attachment("tenant"), Some("east"));
    }
}

#[tokio::test]
async fn an_interface_without_a_trait_is_mocked() {
    let registry = TestRegistry::new();
    let prices = MockService::of_interface("org.example.Prices").with_method("find", &["java.lang.String"]);
    prices.on("find").returns("cheap");
    let _provider = registry.serve(&prices).await.unwrap();
    let consumer = registry.application("shop").consumer().timeout(WAIT_LIMIT);
    let reference = consumer.refer_to("org.example.Prices").await.unwrap();
    let tea = [Value::from("tea")];
    let typed = reference.call("find", &["java.lang.String"], &tea).await;
    assert_eq!(typed.unwrap(), Value::from("cheap"));
    let generic = reference.call_generic("find", None, &tea).await;
    assert_eq!(generic.unwrap(), Value::from("cheap"));
}

#[tokio::test]
async fn an_unexpected_call_fails_and_so_does_the_test() {
    let registry = TestRegistry::new();
    let stock = MockService::of::<StockClient>();
    let _provider = registry.serve(&stock).await.unwrap();
    let error = client_of(&registry).await.count_all("tea".into()).await.unwrap_err();
    assert!(
        error.message().contains(r#"no response for countAll("tea")"#),
        "{error}"
    );
    assert_eq!(
        panic_of(|| drop(stock)),
        r#"the mock of `org.example.Stock` had no response for: countAll("tea")"#
    );
}

#[test]
fn an_unknown_method_is_rejected_at_once() {
    let stock = MockService::of::<StockClient>();
    assert_eq!(
        panic_of(|| stock.on("cuont").returns(1)),
        "`org.example.Stock` has no method `cuont`; its methods: countAll, swap"
    );
}

#[tokio::test]
async fn only_the_plain_methods_of_a_service_with_streams_are_mocked() {
    let registry = TestRegistry::new();
    let feed = MockService::of::<FeedClient>();
    assert!(panic_of(|| feed.on("list").returns(1)).contains("has streams"));
    feed.on("count").returns(1);
    let _provider = registry.serve(&feed).await.unwrap();
    let consumer = registry.application("shop").consumer().timeout(WAIT_LIMIT);
    let client = consumer.refer::<FeedClient>().await.unwrap();
    assert_eq!(client.count().await.unwrap(), 1);
}

#[test]
fn the_code_in_the_manual_is_that_of_the_example() {
    let page = include_str!("../../../../../docs/sdk/testing.md");
    let example = include_str!("../../examples/test.rs");
    let blocks: Vec<&str> = page.split("```rust\n").skip(1).collect();
    assert!(!blocks.is_empty());
    for block in blocks {
        let (code, _) = block.split_once("```").unwrap();
        assert!(example.contains(code), "the example lacks:\n{code}");
    }
}
