//! A provider and a consumer in one process, with an in-memory registry.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use orana::config::SetupErrorKind;
use orana::provider::MethodDefinition;
use orana::{Application, Client, Context, Error, ErrorCode, Export, Value};

use crate::WAIT_LIMIT;

/// A shop.
#[orana::service(interface = "org.example.Shop", version = "1.0.0")]
trait Shop {
    /// The price of `item`.
    async fn price_of(&self, item: String) -> orana::Result<i64>;
    /// The prices of several items.
    #[method(name = "priceOf")]
    async fn prices_of(&self, items: Vec<String>) -> orana::Result<HashMap<String, i64>>;
    /// Removes `count` of `item` from the stock.
    async fn buy(&self, item: String, #[java("java.lang.Integer")] count: i32) -> orana::Result<()>;
    /// The number of calls of `note`.
    async fn noted(&self) -> orana::Result<i32>;
    /// A one-way method.
    #[method(one_way)]
    async fn note(&self, text: String) -> orana::Result<()>;
    /// Its parameter names could collide with names in generated code.
    async fn odd(&self, arguments: String, method: i32, input: bool, out: i64) -> orana::Result<String>;
    /// The name of the thread on which the call started.
    #[method(blocking)]
    async fn thread(&self) -> orana::Result<String>;
    /// Takes `millis` to answer.
    async fn slow(&self, millis: u32) -> orana::Result<Option<String>>;
}

#[derive(Default)]
struct Corner {
    noted: AtomicU32,
}

impl Shop for Corner {
    async fn price_of(&self, item: String) -> orana::Result<i64> {
        let context = Context::current().expect("a call is under way");
        context.set_response_attachment("caller", context.application().unwrap_or("unknown"));
        if let Some(tag) = context.attachments().get("tag") {
            context.set_response_attachment("tagged", tag);
        }
        Ok(item.len() as i64)
    }

    async fn prices_of(&self, items: Vec<String>) -> orana::Result<HashMap<String, i64>> {
        Ok(items
            .into_iter()
            .map(|item| (item.clone(), item.len() as i64))
            .collect())
    }

    async fn buy(&self, item: String, count: i32) -> orana::Result<()> {
        match count {
            0..10 => Ok(()),
            10..100 => Err(Error::java_exception(
                "org.example.SoldOut",
                format!("no {count} of {item}"),
            )),
            _ => panic!("unexpected count {count}"),
        }
    }

    async fn noted(&self) -> orana::Result<i32> {
        Ok(self.noted.load(Ordering::SeqCst) as i32)
    }

    async fn note(&self, _: String) -> orana::Result<()> {
        self.noted.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }

    async fn odd(&self, arguments: String, method: i32, input: bool, out: i64) -> orana::Result<String> {
        Ok(format!("{arguments} {method} {input} {out}"))
    }

    async fn thread(&self) -> orana::Result<String> {
        Ok(format!("{:?}", std::thread::current().id()))
    }

    async fn slow(&self, millis: u32) -> orana::Result<Option<String>> {
        tokio::time::sleep(Duration::from_millis(millis.into())).await;
        Ok(None)
    }
}

/// An application with its own registry.
fn application(name: &str) -> Application {
    Application::new(name).registry(&format!("memory://{name}:1")).unwrap()
}

#[tokio::test]
async fn a_service_is_found_through_the_registry_and_called_through_its_trait() {
    let app = application("typed");
    let provider = app
        .provider()
        .listen("127.0.0.1:0")
        .export(ShopService::new(Corner::default()))
        .start()
        .await
        .unwrap();
    let shop = app.consumer().refer::<ShopClient>().await.unwrap();
    assert_eq!(shop.price_of("apple".into()).await.unwrap(), 5);
    let prices = shop.prices_of(vec!["fig".into(), "plum".into()]).await.unwrap();
    assert_eq!(prices, HashMap::from([("fig".to_owned(), 3), ("plum".to_owned(), 4)]));
    assert_eq!(shop.slow(1).await.unwrap(), None);
    assert_eq!(shop.odd("a".into(), 1, true, 2).await.unwrap(), "a 1 true 2");
    assert_eq!(shop.reference().addresses(), [provider.address().to_string()]);
    provider.stop().await;
    // Until the consumer receives the new list, the provider is listed but unreachable.
    let gone = async {
        loop {
            let error = shop.price_of("apple".into()).await.unwrap_err();
            if error.code() == ErrorCode::NoProvider {
                return;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(WAIT_LIMIT, gone)
        .await
        .expect("the list becomes empty");
}

#[tokio::test]
async fn the_trait_defines_the_java_signatures() {
    let definition = ShopClient::definition();
    assert_eq!(definition.interface, "org.example.Shop");
    assert_eq!(definition.version.as_deref(), Some("1.0.0"));
    let methods: Vec<_> = definition
        .methods
        .iter()
        .map(|method| (&*method.name, &*method.descriptor, &*method.returns))
        .collect();
    assert_eq!(
        methods,
        [
            ("priceOf", "Ljava/lang/String;", "long"),
            ("priceOf", "Ljava/util/List;", "java.util.Map"),
            ("buy", "Ljava/lang/String;Ljava/lang/Integer;", "void"),
            ("noted", "", "int"),
            ("note", "Ljava/lang/String;", "void"),
            ("odd", "Ljava/lang/String;IZJ", "java.lang.String"),
            ("thread", "", "java.lang.String"),
            ("slow", "J", "java.lang.String"),
        ]
    );
    let methods_where = |accepts: fn(&MethodDefinition) -> bool| {
        let methods = definition.methods.iter().filter(|method| accepts(method));
        methods.map(|method| &*method.name).collect::<Vec<_>>()
    };
    assert_eq!(methods_where(|method| method.one_way), ["note"]);
    assert_eq!(
        methods_where(|method| method.placement == orana::macros::CallPlacement::BlockingPool),
        ["thread"]
    );
}

#[tokio::test]
async fn a_blocking_method_runs_on_its_own_thread_from_the_first_call_on() {
    let app = application("blocking");
    let builder = app.provider().listen("127.0.0.1:0");
    let _provider = builder
        .export(ShopService::new(Corner::default()))
        .start()
        .await
        .unwrap();
    let shop = app.consumer().refer::<ShopClient>().await.unwrap();
    // All tasks of this test run on one thread.
    let own = format!("{:?}", std::thread::current().id());
    assert_ne!(shop.thread().await.unwrap(), own);
}

#[tokio::test]
async fn exceptions_keep_their_class_and_a_panic_only_fails_its_own_call() {
    let app = application("thrown");
    let builder = app.provider().listen("127.0.0.1:0");
    let _provider = builder
        .export(ShopService::new(Corner::default()))
        .start()
        .await
        .unwrap();
    let shop = app.consumer().refer::<ShopClient>().await.unwrap();
    shop.buy("fig".into(), 1).await.unwrap();
    let error = shop.buy("fig".into(), 12).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::Business, "{error}");
    let exception = error.exception().unwrap();
    assert_eq!(&*exception.class, "org.example.SoldOut");
    assert_eq!(exception.message.as_deref(), Some("no 12 of fig"));
    let error = shop.buy("fig".into(), 1000).await.unwrap_err();
    assert!(!error.to_string().is_empty());
    shop.buy("fig".into(), 1).await.unwrap();
}

#[tokio::test]
async fn a_call_has_request_and_response_attachments_a_timeout_and_a_target() {
    let app = application("settled");
    let shops = [(); 2].map(|()| {
        app.provider()
            .listen("127.0.0.1:0")
            .export(ShopService::new(Corner::default()))
    });
    let mut providers = Vec::new();
    for shop in shops {
        providers.push(shop.start().await.unwrap());
    }
    let shop = app.consumer().refer::<ShopClient>().retries(0).await.unwrap();

    let tagged = shop.with(|calls| calls.attachment("tag", "blue"));
    let (price, answered) = orana::call::with_response_context(tagged.price_of("fig".into())).await;
    assert_eq!(price.unwrap(), 3);
    assert_eq!(answered.attachments.get("tagged"), Some("blue"));
    assert_eq!(answered.attachments.get("caller"), Some("settled"));
    let provider = answered.provider.unwrap();
    assert!(
        providers.iter().any(|one| one.address().to_string() == *provider),
        "{provider}"
    );

    let hasty = shop.with(|calls| calls.timeout(Duration::from_millis(100)));
    let error = hasty.slow(60_000).await.unwrap_err();
    assert_eq!(error.code(), ErrorCode::Timeout, "{error}");
    shop.slow(1).await.unwrap();

    let second = providers[1].address().to_string();
    let pinned = shop.with(|calls| calls.target(&second));
    for _ in 0..10 {
        pinned.note("here".into()).await.unwrap();
    }
    let noted = async {
        while pinned.noted().await.unwrap() < 10 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(WAIT_LIMIT, noted).await.expect("all calls arrive");
    assert_eq!(pinned.noted().await.unwrap(), 10);
    let first = providers[0].address().to_string();
    assert_eq!(shop.with(|calls| calls.target(&first)).noted().await.unwrap(), 0);
}

#[tokio::test]
async fn a_service_can_be_called_without_its_trait() {
    let app = application("untyped");
    let builder = app.provider().listen("127.0.0.1:0");
    let _provider = builder
        .export(ShopService::new(Corner::default()))
        .start()
        .await
        .unwrap();
    let shop = app
        .consumer()
        .refer_to("org.example.Shop")
        .version("1.0.0")
        .await
        .unwrap();
    let price = shop
        .call("priceOf", &["java.lang.String"], &[Value::from("apple")])
        .await
        .unwrap();
    assert_eq!(price.as_integer(), Some(5));
    let types = ["java.util.List"];
    let prices = shop
        .call_generic("priceOf", Some(&types), &[Value::list([Value::from("fig")])])
        .await
        .unwrap();
    assert_eq!(prices.get("fig").and_then(Value::as_integer), Some(3));
    let error = shop
        .call_generic("buy", None, &[Value::from("fig"), Value::Int(12)])
        .await
        .unwrap_err();
    let exception = error.exception().unwrap();
    assert_eq!(&*exception.class, "org.example.SoldOut");
    assert_eq!(exception.message.as_deref(), Some("no 12 of fig"));
    let error = shop.call("sellAll", &[], &[]).await.unwrap_err();
    assert!(error.to_string().contains("sellAll"), "{error}");
}

#[tokio::test]
async fn groups_and_versions_are_different_services_at_one_port() {
    let app = application("groups");
    let export = |group: &str| Export::new(ShopService::new(Corner::default())).group(group);
    let builder = app.provider().listen("127.0.0.1:0");
    let _provider = builder.export(export("a")).export(export("b")).start().await.unwrap();
    for group in ["a", "b", "*", "c,b"] {
        let shop = app.consumer().refer::<ShopClient>().group(group).await.unwrap();
        assert_eq!(shop.price_of("fig".into()).await.unwrap(), 3, "{group}");
    }
    for group in ["", "c"] {
        let refer = app.consumer().refer::<ShopClient>().group(group);
        let error = refer.check_wait(Duration::from_millis(100)).await.err().unwrap();
        assert_eq!(error.kind(), SetupErrorKind::NoProvider, "{group}: {error}");
    }
}

#[tokio::test]
async fn no_call_fails_when_a_provider_stops() {
    let app = application("graceful");
    let start = || async {
        let builder = app.provider().listen("127.0.0.1:0");
        builder
            .export(ShopService::new(Corner::default()))
            .start()
            .await
            .unwrap()
    };
    let mut current = start().await;
    let shop = app
        .consumer()
        .refer::<ShopClient>()
        .retries(0)
        .timeout(WAIT_LIMIT)
        .await
        .unwrap();
    let failed = Arc::new(AtomicU32::new(0));
    let made = Arc::new(AtomicU32::new(0));
    let callers: Vec<_> = (0..8)
        .map(|_| {
            let (shop, failed, made) = (shop.clone(), Arc::clone(&failed), Arc::clone(&made));
            tokio::spawn(async move {
                loop {
                    if let Err(error) = shop.slow(3).await {
                        eprintln!("{error}");
                        failed.fetch_add(1, Ordering::SeqCst);
                    }
                    made.fetch_add(1, Ordering::SeqCst);
                }
            })
        })
        .collect();
    for _ in 0..5 {
        let before = made.load(Ordering::SeqCst);
        let next = start().await;
        let address = next.address().to_string();
        let in_use = async {
            while made.load(Ordering::SeqCst) < before + 50 || !shop.reference().addresses().contains(&address) {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(WAIT_LIMIT, in_use)
            .await
            .expect("the consumer knows the next provider");
        current.stop().await;
        current = next;
    }
    for caller in callers {
        caller.abort();
    }
    assert_eq!(failed.load(Ordering::SeqCst), 0, "of {}", made.load(Ordering::SeqCst));
}

#[tokio::test]
async fn a_lazy_reference_does_not_connect_before_its_first_use() {
    let is_connected = Arc::new(std::sync::atomic::AtomicBool::new(false));
    let on_connect = Arc::clone(&is_connected);
    let app = Application::new("lazy").registry_backend("watched", move |_| {
        on_connect.store(true, std::sync::atomic::Ordering::Relaxed);
        Ok(orana_discovery::backend::MemoryRegistry::named("lazy").connect())
    });
    let app = app.registry("watched://here:1?file-cache=false").unwrap();
    let refer = app.consumer().refer::<ShopClient>();
    let shop = refer.check_wait(Duration::from_millis(50)).lazy();
    tokio::task::yield_now().await;
    assert!(
        !is_connected.load(std::sync::atomic::Ordering::Relaxed),
        "a registry is already connected"
    );
    assert_eq!(shop.get().await.err().unwrap().kind(), SetupErrorKind::NoProvider);
    // A failed creation is retried; a created reference is reused.
    let _provider = app
        .provider()
        .listen("127.0.0.1:0")
        .export(ShopService::new(Corner::default()))
        .start()
        .await
        .unwrap();
    let made = shop.get().await.unwrap();
    assert_eq!(made.price_of("fig".into()).await.unwrap(), 3);
    assert!(std::ptr::eq(made, shop.get().await.unwrap()));
}

#[tokio::test]
async fn an_unregistered_provider_can_listen_on_all_addresses() {
    for application in [Application::new("bare"), application("everywhere")] {
        let provider = application
            .provider()
            .listen("0.0.0.0:0")
            .export(ShopService::new(Corner::default()))
            .start()
            .await
            .unwrap();
        let address = format!("127.0.0.1:{}", provider.address().port());
        let shop = application
            .consumer()
            .refer::<ShopClient>()
            .direct(&address)
            .await
            .unwrap();
        assert_eq!(shop.price_of("fig".into()).await.unwrap(), 3);
    }
}

#[tokio::test]
async fn without_registry_and_address_the_error_explains_what_to_do() {
    let error = Application::new("lost")
        .consumer()
        .refer::<ShopClient>()
        .await
        .err()
        .unwrap();
    assert_eq!(error.kind(), SetupErrorKind::Invalid);
    assert!(error.to_string().contains("direct"), "{error}");
}

/// Two methods with the same Java signature.
#[orana::service(interface = "org.example.Twins")]
trait Twins {
    async fn sum(&self, of: Vec<i32>) -> orana::Result<i32>;
    #[method(name = "sum")]
    async fn sum_of_longs(&self, of: Vec<i64>) -> orana::Result<i64>;
}

struct Adding;

impl Twins for Adding {
    async fn sum(&self, of: Vec<i32>) -> orana::Result<i32> {
        Ok(of.iter().sum())
    }

    async fn sum_of_longs(&self, of: Vec<i64>) -> orana::Result<i64> {
        Ok(of.iter().sum())
    }
}

#[tokio::test]
async fn methods_with_the_same_java_signature_are_not_exported() {
    let builder = Application::new("twins").provider().listen("127.0.0.1:0");
    let error = builder.export(TwinsService::new(Adding)).start().await.unwrap_err();
    assert_eq!(error.kind(), SetupErrorKind::Invalid);
    assert!(error.to_string().contains("sum(java.util.List)"), "{error}");
}

#[tokio::test]
async fn an_application_closes_only_its_own_registries() {
    let b = Application::new("b").registry("memory://leaving:1").unwrap();
    let builder = b.provider().listen("127.0.0.1:0");
    let _provider = builder
        .export(ShopService::new(Corner::default()))
        .start()
        .await
        .unwrap();
    Application::new("a")
        .registry("memory://leaving:1")
        .unwrap()
        .close()
        .await;
    let shop = Application::new("c")
        .registry("memory://leaving:1")
        .unwrap()
        .consumer()
        .refer::<ShopClient>()
        .await
        .unwrap();
    assert_eq!(shop.price_of("fig".into()).await.unwrap(), 3);
}

#[tokio::test]
async fn a_consumer_is_registered_unless_its_registry_disables_it() {
    use orana_discovery::{Registry, ServiceQuery};
    let provider = Application::new("p")
        .registry("memory://quiet:1")
        .unwrap()
        .provider()
        .listen("127.0.0.1:0");
    let _provider = provider
        .export(ShopService::new(Corner::default()))
        .start()
        .await
        .unwrap();
    let url = orana_core::ServiceUrl::parse("memory://quiet:1").unwrap();
    let registry = Registry::builder(&url).build().unwrap();
    let asked = orana_core::ServiceUrl::parse("admin://h/org.example.Shop?category=consumers&version=*").unwrap();
    let consumers = || async { registry.lookup(&ServiceQuery::from_url(&asked).unwrap()).await.unwrap() };
    let quiet = Application::new("q")
        .registry("memory://quiet:1?register=false")
        .unwrap();
    let _quiet = quiet.consumer().refer::<ShopClient>().await.unwrap();
    assert!(consumers().await.is_empty());
    let loud = Application::new("l").registry("memory://quiet:1").unwrap();
    let shop = loud.consumer().refer::<ShopClient>().await.unwrap();
    let becomes = async |count: usize| {
        let there = async {
            while consumers().await.len() != count {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(WAIT_LIMIT, there).await
    };
    becomes(1).await.expect("the other consumer is listed");
    let listed = consumers().await;
    assert_eq!(listed[0].parameter("application"), Some("l"));
    drop(shop);
    becomes(0).await.expect("it is removed with its reference");
}
