//! Overrides for providers that change while calls are served. Registry and config center are in
//! memory.

use std::sync::Arc;
use std::time::{Duration, Instant};

use orana::{Application, Client, ErrorCode, Export, Provider};
use orana_core::{Category, ServiceUrl};
use orana_discovery::backend::MemoryRegistry;
use orana_discovery::config_center::MemoryConfigCenter;
use orana_discovery::{Registration, Registry};
use tokio::sync::Notify;

use crate::WAIT_LIMIT;

#[orana::service(interface = "org.example.Till")]
trait Till {
    async fn ring(&self, sum: i64) -> orana::Result<i64>;
    async fn hold(&self) -> orana::Result<String>;
}

/// Blocks calls of `hold` until the test releases them.
#[derive(Default)]
struct Drawer {
    entered: Notify,
    open: Notify,
}

struct Shared(Arc<Drawer>);

impl Till for Shared {
    async fn ring(&self, sum: i64) -> orana::Result<i64> {
        Ok(sum)
    }

    async fn hold(&self) -> orana::Result<String> {
        self.0.entered.notify_one();
        self.0.open.notified().await;
        Ok("held".to_owned())
    }
}

const OF_SERVICE: &str = "org.example.Till::.configurators";

struct Shop {
    application: Application,
    registry: MemoryRegistry,
    rules: MemoryConfigCenter,
    drawer: Arc<Drawer>,
}

impl Shop {
    fn new(name: &str) -> Shop {
        Shop {
            application: Application::new("shop")
                .registry(&format!("memory://{name}:1"))
                .unwrap(),
            registry: MemoryRegistry::named(name),
            rules: MemoryConfigCenter::named(name),
            drawer: Arc::default(),
        }
    }

    async fn provide(&self, parameters: &[(&str, &str)]) -> Provider {
        let export = Export::from(TillService::new(Shared(Arc::clone(&self.drawer)))).parameter("weight", 50);
        let export = parameters
            .iter()
            .fold(export, |export, (key, value)| export.parameter(key, value));
        let builder = self.application.provider().listen("127.0.0.1:0");
        builder.export(export).start().await.unwrap()
    }

    async fn client(&self) -> TillClient {
        let consumer = self.application.consumer().parameter("retries", 0);
        consumer.refer::<TillClient>().await.unwrap()
    }

    fn rule(&self, parameters: &str) {
        let text = format!(
            "configVersion: v3.0\nscope: service\nkey: org.example.Till\nconfigs:\n  - side: provider\n    parameters: {{ {parameters} }}\n"
        );
        self.rules.put("dubbo", OF_SERVICE, &text).unwrap();
    }

    fn no_rule(&self) {
        self.rules.delete("dubbo", OF_SERVICE).unwrap();
    }

    fn registered(&self) -> Vec<ServiceUrl> {
        self.registry.list("org.example.Till", Category::Providers)
    }

    fn values(&self, key: &str) -> Vec<String> {
        let urls = self.registered();
        let values = urls.iter().map(|url| url.parameter(key).unwrap_or("none").to_owned());
        values.collect()
    }
}

/// Waits until the condition holds.
async fn until(what: &str, mut is: impl FnMut() -> bool) {
    let start = Instant::now();
    while start.elapsed() < WAIT_LIMIT {
        if is() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("timeout while waiting until {what}");
}

#[tokio::test]
async fn a_changed_weight_is_registered_without_failed_calls_and_deleting_the_rule_restores_the_url() {
    let shop = Shop::new("provider-weight");
    let provider = shop.provide(&[]).await;
    let till = shop.client().await;
    let original = shop.registered();
    assert_eq!(original, provider.urls());

    let calling: tokio::task::JoinHandle<orana::Result<Vec<String>>> = tokio::spawn(async move {
        let mut calls = 0;
        loop {
            till.ring(calls).await?;
            calls += 1;
            tokio::time::sleep(Duration::from_millis(1)).await;
            if calls > 400 {
                return Ok(till.reference().addresses());
            }
        }
    });
    for weight in [0, 7, 200] {
        shop.rule(&format!("weight: {weight}"));
        until("the weight", || shop.values("weight") == [weight.to_string()]).await;
        assert_eq!(provider.urls(), shop.registered());
        let others = provider.urls()[0].edit().set("weight", 50).build();
        assert_eq!(others, original[0], "nothing else has changed");
    }
    shop.no_rule();
    until("the original", || shop.registered() == original).await;
    let addresses = calling.await.unwrap().expect("no call fails");
    assert_eq!(addresses, [provider.address().to_string()]);

    provider.stop().await;
    assert!(shop.registered().is_empty());
}

#[tokio::test]
async fn a_limit_applies_to_the_next_call_and_running_calls_finish() {
    let shop = Shop::new("provider-executes");
    let provider = shop.provide(&[]).await;
    let till = Arc::new(shop.client().await);
    let hold = || {
        let till = Arc::clone(&till);
        tokio::spawn(async move { till.hold().await })
    };
    let before = hold();
    shop.drawer.entered.notified().await;

    shop.rule("hold.executes: 1");
    until("the limit", || shop.values("hold.executes") == ["1"]).await;
    let within = hold();
    shop.drawer.entered.notified().await;
    let error = till.hold().await.unwrap_err();
    assert!(error.to_string().contains("executes=\"1\""), "{error}");
    assert_eq!(till.ring(3).await.unwrap(), 3, "the other method has no limit");

    shop.no_rule();
    until("no limit", || shop.values("hold.executes") == ["none"]).await;
    let after = hold();
    shop.drawer.entered.notified().await;
    for call in [before, within, after] {
        shop.drawer.open.notify_waiters();
        shop.drawer.open.notify_one();
        assert_eq!(call.await.unwrap().unwrap(), "held");
    }
    drop(provider);
}

#[tokio::test]
async fn running_calls_count_for_a_limit_after_any_rule_change() {
    let shop = Shop::new("provider-counts");
    let provider = shop.provide(&[("hold.executes", "1"), ("timeout", "60000")]).await;
    let till = Arc::new(shop.client().await);
    let hold = || {
        let till = Arc::clone(&till);
        tokio::spawn(async move { till.hold().await })
    };
    let first = hold();
    shop.drawer.entered.notified().await;

    shop.rule("weight: 7");
    until("the weight", || shop.values("weight") == ["7"]).await;
    let rejected = tokio::time::timeout(WAIT_LIMIT, till.hold()).await;
    let error = rejected.expect("the call is refused at once").unwrap_err();
    assert!(error.to_string().contains("executes=\"1\""), "{error}");

    shop.rule("hold.executes: 2");
    until("the limit", || shop.values("hold.executes") == ["2"]).await;
    let second = hold();
    shop.drawer.entered.notified().await;
    let error = till.hold().await.unwrap_err();
    assert!(error.to_string().contains("executes=\"2\""), "{error}");

    shop.drawer.open.notify_waiters();
    for call in [first, second] {
        assert_eq!(call.await.unwrap().unwrap(), "held");
    }
    drop(provider);
}

#[tokio::test]
async fn existing_rules_apply_to_the_first_registration() {
    let shop = Shop::new("provider-early");
    let text = "configVersion: v3.0\nscope: application\nkey: shop\nconfigs: [ { side: provider, parameters: { weight: 9, dubbo.tag: gray } } ]";
    shop.rules.put("dubbo", "shop.configurators", text).unwrap();
    let provider = shop.provide(&[]).await;
    assert_eq!(
        (shop.values("weight"), shop.values("dubbo.tag")),
        (vec!["9".into()], vec!["gray".into()])
    );
    shop.rules.delete("dubbo", "shop.configurators").unwrap();
    until("the original", || {
        shop.values("weight") == ["50"] && shop.values("dubbo.tag") == ["none"]
    })
    .await;
    drop(provider);
}

#[tokio::test]
async fn an_override_url_in_the_registry_applies_and_the_provider_is_not_listed_as_consumer() {
    let shop = Shop::new("provider-url");
    let provider = shop.provide(&[]).await;
    let original = shop.registered();
    let operator = Registry::builder(&ServiceUrl::parse("memory://provider-url:1").unwrap())
        .build()
        .unwrap();
    let address = provider.address();
    let rule = format!(
        "override://{address}/org.example.Till?category=configurators&dynamic=false&enabled=true&interface=org.example.Till&weight=3"
    );
    let rule: Registration = operator.register(&ServiceUrl::parse(&rule).unwrap()).await.unwrap();
    until("the weight", || shop.values("weight") == ["3"]).await;
    rule.unregister().await.unwrap();
    until("the original", || shop.registered() == original).await;
    assert!(shop.registry.list("org.example.Till", Category::Consumers).is_empty());
    drop(provider);
}

#[tokio::test]
async fn an_invalid_or_impossible_rule_changes_nothing() {
    let shop = Shop::new("provider-broken");
    let provider = shop.provide(&[]).await;
    let till = shop.client().await;
    shop.rule("weight: 3");
    until("the weight", || shop.values("weight") == ["3"]).await;
    shop.rules.put("dubbo", OF_SERVICE, "configs: [ no rule").unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    shop.rule("weight: 4, service.filter: unknown-filter");
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(shop.values("weight"), ["3"]);
    shop.rule("weight: 5, need-reexport: false");
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(shop.values("weight"), ["3"]);
    assert_eq!(till.ring(1).await.unwrap(), 1);
    shop.rule("weight: 6");
    until("the weight", || shop.values("weight") == ["6"]).await;
    drop(provider);
}

#[tokio::test]
async fn token_true_generates_a_token_that_consumers_get_from_the_registry() {
    let shop = Shop::new("provider-token");
    let provider = shop.provide(&[("token", "true")]).await;
    let token = shop.values("token").remove(0);
    assert_eq!(token.len(), 36, "{token}");
    assert_eq!(shop.client().await.ring(1).await.unwrap(), 1);

    let stranger = shop.application.consumer().refer::<TillClient>();
    let direct = format!("dubbo://{}/org.example.Till", provider.address());
    let stranger = stranger.direct(&direct).await.unwrap();
    let error = stranger.ring(1).await.unwrap_err();
    assert!(error.to_string().contains("Invalid token"), "{error}");
    assert!(!error.to_string().contains(&token));

    // A rule removes the token. After the rule is deleted, the original token returns.
    shop.rule("token: false");
    until("no token", || shop.values("token") == ["none"]).await;
    assert_eq!(stranger.ring(2).await.unwrap(), 2);
    shop.no_rule();
    until("the token", || shop.values("token") == [token.clone()]).await;
    let error = stranger.ring(1).await.unwrap_err();
    assert_ne!(error.code(), ErrorCode::NoInvokerAfterFilter, "{error}");
    let other = Shop::new("provider-token-of-another");
    let second = other.provide(&[("token", "default")]).await;
    assert_ne!(other.values("token"), [token]);
    drop((provider, second));
}

#[tokio::test]
async fn an_unregistered_service_follows_rules_and_stays_unregistered() {
    let shop = Shop::new("provider-unseen");
    let export = Export::from(TillService::new(Shared(Arc::clone(&shop.drawer)))).register(false);
    let builder = shop.application.provider().listen("127.0.0.1:0").export(export);
    let provider = builder.start().await.unwrap();
    let direct = format!("dubbo://{}/org.example.Till", provider.address());
    let till = shop.application.consumer().refer::<TillClient>().direct(&direct);
    let till = till.parameter("retries", 0).await.unwrap();
    assert_eq!(till.ring(1).await.unwrap(), 1);
    shop.rule("token: s3cret");
    until("the rule", || provider.urls()[0].parameter("token").is_some()).await;
    assert!(till.ring(1).await.unwrap_err().to_string().contains("Invalid token"));
    assert!(shop.registered().is_empty());
}
