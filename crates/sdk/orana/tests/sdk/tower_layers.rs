//! Clients as services of tower, its layers as filters on both sides, and instances as its `Discover`.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use orana::instance::ServiceInstance;
use orana::tower::{FilterCall, NamedCall, NextService, to_error};
use orana::{Application, Client, Context, Error, ErrorCode, Export, Protocol, Provider, Value};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use tower::balance::p2c::Balance;
use tower::layer::layer_fn;
use tower::limit::ConcurrencyLimitLayer;
use tower::load::{CompleteOnResponse, PendingRequestsDiscover};
use tower::timeout::TimeoutLayer;
use tower::{BoxError, Service, ServiceBuilder, ServiceExt, service_fn};

use crate::WAIT_LIMIT;

const SHORT: Duration = Duration::from_millis(100);

#[orana::service(interface = "org.example.Greeter")]
trait Greeter {
    async fn say_hello(&self, name: String) -> orana::Result<String>;
    async fn add(&self, one: i32, other: i32) -> orana::Result<i32>;
    /// The attachment `tenant`, from the context.
    async fn tenant(&self) -> orana::Result<Option<String>>;
    /// Returns when the test opens the gate.
    async fn hold(&self) -> orana::Result<()>;
}

/// Holds calls, and counts them.
struct Gate {
    open: Semaphore,
    held: watch::Sender<usize>,
}

/// Counts a call also if it is canceled.
struct HeldCall<'a>(&'a Gate);

impl Drop for HeldCall<'_> {
    fn drop(&mut self) {
        self.0.held.send_modify(|count| *count -= 1);
    }
}

struct Reception(Arc<Gate>);

impl Greeter for Reception {
    async fn say_hello(&self, name: String) -> orana::Result<String> {
        if name.is_empty() {
            return Err(Error::java_exception("java.lang.IllegalArgumentException", "no name"));
        }
        Ok(format!("Hello {name}"))
    }

    async fn add(&self, one: i32, other: i32) -> orana::Result<i32> {
        Ok(one + other)
    }

    async fn tenant(&self) -> orana::Result<Option<String>> {
        let context = Context::current().expect("a call is under way");
        Ok(context.attachments().get("tenant").map(str::to_owned))
    }

    async fn hold(&self) -> orana::Result<()> {
        self.0.held.send_modify(|count| *count += 1);
        let _held = HeldCall(&self.0);
        self.0.open.acquire().await.unwrap().forget();
        Ok(())
    }
}

/// A provider, and a client without layers.
struct Shop {
    gate: Arc<Gate>,
    greeter: GreeterClient,
    _provider: Provider,
}

fn application(name: &str) -> Application {
    let app = Application::new("shop").registry(&format!("memory://tower-{name}"));
    let app = app.unwrap().parameter("retries", 0);
    app.parameter("timeout", WAIT_LIMIT.as_millis())
}

impl Shop {
    async fn start(app: &Application, change: impl FnOnce(Export) -> Export) -> Shop {
        Shop::start_with(Protocol::Dubbo, app, change).await
    }

    async fn start_with(protocol: Protocol, app: &Application, change: impl FnOnce(Export) -> Export) -> Shop {
        let gate = Arc::new(Gate {
            open: Semaphore::new(0),
            held: watch::Sender::new(0),
        });
        let export = change(Export::new(GreeterService::new(Reception(Arc::clone(&gate)))));
        let provider = app.provider().protocol(protocol).listen("127.0.0.1:0");
        let provider = provider.export(export).start().await;
        Shop {
            gate,
            _provider: provider.unwrap(),
            greeter: app.consumer().refer::<GreeterClient>().await.unwrap(),
        }
    }

    async fn wait_until_held(&self, calls: usize) {
        let mut held = self.gate.held.subscribe();
        let reached = timeout(WAIT_LIMIT, held.wait_for(|count| *count == calls)).await;
        assert!(reached.is_ok(), "the gate does not hold {calls} calls");
    }
}

fn spawn_hold(greeter: &GreeterClient) -> tokio::task::JoinHandle<orana::Result<()>> {
    let greeter = greeter.clone();
    tokio::spawn(async move { greeter.hold().await })
}

#[tokio::test]
async fn each_method_of_a_client_is_a_service() -> Result<(), BoxError> {
    let shop = Shop::start(&application("methods"), |export| export).await;
    let greeter = &shop.greeter;

    let mut say_hello = ServiceBuilder::new()
        .timeout(Duration::from_secs(30))
        .concurrency_limit(10)
        .service(greeter.to_service(GreeterClient::say_hello));
    let greeting = say_hello.ready().await?.call("Ada".to_owned()).await?;

    assert_eq!(greeting, "Hello Ada");
    let thrown = say_hello.oneshot(String::new()).await.map_err(to_error).unwrap_err();
    assert_eq!(
        &*thrown.exception().unwrap().class,
        "java.lang.IllegalArgumentException"
    );
    assert_eq!(greeter.to_service(GreeterClient::add).oneshot((2, 3)).await?, 5);
    let hold = ServiceBuilder::new()
        .timeout(SHORT)
        .service(greeter.to_service(GreeterClient::hold));
    assert_eq!(to_error(hold.oneshot(()).await.unwrap_err()).code(), ErrorCode::Timeout);
    Ok(())
}

#[tokio::test]
async fn a_reference_is_a_service_of_calls_by_name() -> Result<(), BoxError> {
    let shop = Shop::start(&application("names"), |export| export).await;
    let reference = shop.greeter.reference().clone();

    let call = NamedCall::new("sayHello").argument("java.lang.String", "Ada");
    let greeting = reference.oneshot(call).await?;

    assert_eq!(greeting, Value::from("Hello Ada"));
    Ok(())
}

#[tokio::test]
async fn a_provider_sheds_the_calls_above_its_limit() {
    for protocol in [Protocol::Triple, Protocol::Dubbo] {
        let limits = ServiceBuilder::new().load_shed().concurrency_limit(1);
        let app = application(&format!("shed-{protocol:?}")).provider_layer(limits);
        let shop = Shop::start_with(protocol, &app, |export| export).await;
        let first = spawn_hold(&shop.greeter);
        shop.wait_until_held(1).await;

        let rejected = shop.greeter.add(1, 1).await.unwrap_err();
        // Neither protocol has a status of its own for a limit.
        assert_eq!(rejected.code(), ErrorCode::Network, "{rejected}");
        assert!(
            rejected.retryable() && rejected.message().contains("overloaded"),
            "{rejected}"
        );

        shop.gate.open.add_permits(1);
        first.await.unwrap().unwrap();
        assert_eq!(shop.greeter.add(1, 1).await.unwrap(), 2);
    }
}

#[tokio::test]
async fn the_references_of_an_application_wait_for_one_limit() {
    let app = application("limit");
    let shop = Shop::start(&app, |export| export).await;
    let consumer = app.consumer_layer(ConcurrencyLimitLayer::new(1)).consumer();
    let first = spawn_hold(&consumer.refer::<GreeterClient>().await.unwrap());
    let second = spawn_hold(&consumer.refer::<GreeterClient>().await.unwrap());
    shop.wait_until_held(1).await;

    // Without the limit, the second call would arrive before this later one returns.
    shop.greeter.add(1, 1).await.unwrap();
    assert_eq!(*shop.gate.held.borrow(), 1);

    shop.gate.open.add_permits(2);
    first.await.unwrap().unwrap();
    second.await.unwrap().unwrap();
}

#[tokio::test]
async fn the_time_out_of_a_layer_cancels_the_service() {
    let with_timeout = |export: Export| export.layer(TimeoutLayer::new(SHORT));
    let shop = Shop::start_with(Protocol::Triple, &application("timeout"), with_timeout).await;

    let error = shop.greeter.hold().await.unwrap_err();

    assert_eq!(error.code(), ErrorCode::Timeout, "{error}");
    assert!(error.message().contains("tower layer"), "{error}");
    shop.wait_until_held(0).await;
}

#[tokio::test]
async fn behind_a_buffer_a_rate_limit_counts_and_the_context_survives() {
    let two_an_hour = ServiceBuilder::new().buffer(8).rate_limit(2, Duration::from_secs(3600));
    let shop = Shop::start(&application("rate"), |export| export.layer(two_an_hour)).await;

    for tenant in ["red", "blue"] {
        let greeter = shop.greeter.with(|calls| calls.attachment("tenant", tenant));
        assert_eq!(greeter.tenant().await.unwrap().as_deref(), Some(tenant));
    }
    let impatient = shop.greeter.with(|calls| calls.timeout(5 * SHORT));
    assert_eq!(impatient.tenant().await.unwrap_err().code(), ErrorCode::Timeout);
}

#[tokio::test]
async fn a_layer_of_a_reference_changes_calls() -> orana::Result<()> {
    let app = application("change");
    let _shop = Shop::start(&app, |export| export).await;

    let layers = ServiceBuilder::new()
        .buffer(100)
        .rate_limit(50, Duration::from_secs(1))
        .map_request(|mut call: FilterCall| {
            call.invocation.attachments.set("tenant", "red");
            call
        });
    let greeter = app.consumer().refer::<GreeterClient>().layer(layers).await?;

    assert_eq!(greeter.tenant().await?.as_deref(), Some("red"));
    let thrown = greeter.say_hello(String::new()).await.unwrap_err();
    assert_eq!(thrown.code(), ErrorCode::Business);
    Ok(())
}

#[tokio::test]
async fn a_layer_can_have_two_attempts_at_a_time() {
    let twice = layer_fn(|next: NextService| {
        service_fn(move |call: FilterCall| {
            let first = next.clone().oneshot(call.clone());
            let second = next.clone().oneshot(call);
            async move { tokio::try_join!(first, second).map(|(reply, _)| reply) }
        })
    });
    let shop = Shop::start(&application("twice"), |export| export.layer(twice)).await;

    let call = spawn_hold(&shop.greeter);
    shop.wait_until_held(2).await;

    shop.gate.open.add_permits(2);
    call.await.unwrap().unwrap();
}

#[tokio::test]
async fn the_balancer_of_tower_follows_the_instances() -> Result<(), BoxError> {
    let app = application("discover");
    let instance = |port| ServiceInstance::new("shop", "127.0.0.1", port);
    let first = app.register_instance(&instance(1)).await?;
    let _second = app.register_instance(&instance(2)).await?;
    let _weightless = app.register_instance(&instance(3).with_weight(0.0)).await?;
    let mut shop = app.instances("shop").await?;
    let connect = |instance: &ServiceInstance| {
        let port = instance.port();
        service_fn(move |()| std::future::ready(Ok::<u16, Infallible>(port)))
    };

    let services = PendingRequestsDiscover::new(shop.discover(connect), CompleteOnResponse::default());
    let mut balancer = Balance::new(services);

    let mut ports = BTreeSet::new();
    for _ in 0..100 {
        ports.insert(balancer.ready().await?.call(()).await?);
    }
    assert_eq!(ports, BTreeSet::from([1, 2]));
    first.unregister().await;
    timeout(WAIT_LIMIT, shop.changed()).await?;
    for _ in 0..20 {
        assert_eq!(balancer.ready().await?.call(()).await?, 2);
    }
    Ok(())
}
