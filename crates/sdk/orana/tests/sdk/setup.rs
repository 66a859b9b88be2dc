//! What a program says before its first call: addresses, typed settings and its own extensions.

use std::sync::Arc;
use std::time::Duration;

use orana::config::{Layers, SetupErrorKind};
use orana::extension::{Candidates, Endpoint, LoadBalance, RouteReport, Router, RouterOutput, RoutingCall};
use orana::provider::ProviderBuilder;
use orana::{Application, Client, ClusterStrategy, ErrorCode, Export, LoadBalancer, Protocol, Provider};

#[orana::service(interface = "org.example.Desk")]
trait Desk {
    /// The name of the provider.
    async fn who(&self) -> orana::Result<String>;
}

struct Clerk(&'static str);

impl Desk for Clerk {
    async fn who(&self) -> orana::Result<String> {
        Ok(self.0.to_owned())
    }
}

/// Keeps the providers that the attachment `floor` of a call names.
struct FloorRouter;

impl Router for FloorRouter {
    fn name(&self) -> &str {
        "floor"
    }

    fn route<'l>(
        &self,
        call: &RoutingCall<'_>,
        candidates: Candidates<'l>,
        _: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String> {
        let floor = call.invocation.attachments.get("floor");
        let remaining = candidates.filtered(|endpoint| endpoint.url().parameter("floor") == floor);
        Ok(RouterOutput::Set(remaining))
    }
}

struct HighestFloor;

impl LoadBalance for HighestFloor {
    fn select<'l>(&self, _: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        candidates
            .iter()
            .max_by_key(|endpoint| endpoint.url().parameter("floor"))
    }
}

fn application(name: &str) -> Application {
    Application::new(name).registry(&format!("memory://{name}")).unwrap()
}

async fn start(builder: ProviderBuilder, clerk: &'static str) -> Provider {
    let builder = builder.listen("127.0.0.1:0").parameter("warmup", 0);
    builder.export(DeskService::new(Clerk(clerk))).start().await.unwrap()
}

/// The answers of ten calls, once `providers` are connected.
async fn answers(desk: &DeskClient, providers: usize) -> Vec<String> {
    let connected = async {
        while desk.reference().addresses().len() < providers {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(crate::WAIT_LIMIT, connected).await.unwrap();
    let mut answers = Vec::new();
    for _ in 0..10 {
        answers.push(desk.who().await.unwrap());
    }
    answers
}

/// No runtime exists here, so the checks cannot connect.
#[test]
fn a_wrong_registry_address_fails_where_it_is_given() {
    for (address, expected) in [
        ("", "no scheme"),
        ("127.0.0.1:2181", "no scheme"),
        ("zookeeper://a:2181;b:2181", "no scheme"),
        ("zookeper://a:2181", "unknown registry scheme `zookeper`"),
        ("zookeeper://", "host"),
        ("zookeeper://ada:secret@a:21x81", "21x81"),
        ("zookeeper://ada:secret@a:2181?backup=b:x", "`b:x`"),
        ("zookeeper://a:2181?session=soon", "session"),
        ("zookeeper://a:2181?on-empty=never", "on-empty"),
        ("zookeeper://a:2181?register-mode=both", "register-mode"),
        ("nacos://a:8848?timeout=1s", "timeout"),
        ("eureka://a:8761?backup=b:0", "`b:0`"),
        ("orana://a:7710?session=x", "session"),
        (
            "redis://a:6379?register-mode=instance",
            "no application-level registration",
        ),
        ("multicast://10.0.0.1:1234", "10.0.0.1"),
        ("dubbo://a:9090?backup=b:x", "`b:x`"),
        ("service-discovery-registry://a:2181", "`registry`"),
        ("multiple://0.0.0.0?service-registry=consul://a:8500", "`consul`"),
    ] {
        let error = Application::new("shop").registry(address).expect_err(address);
        assert_eq!(error.kind(), SetupErrorKind::Invalid, "{address}");
        assert!(error.to_string().contains(expected), "{address}: {error}");
        assert!(!format!("{error} {error:?}").contains("secret"), "{error:?}");
    }
    for address in ["N/A", "zookeeper://a", "nacos://a:8848;zookeeper://b:2181?backup=c"] {
        Application::new("shop").registry(address).expect(address);
    }
}

#[test]
fn the_other_addresses_are_checked_too() {
    let app = || Application::new("shop");
    let configured = |key: &str, address: &str| app().configure(Layers::new().property(key, address));
    for (result, expected) in [
        (app().config_center("a:2181"), "no scheme"),
        (app().config_center("eureka://a:8761"), "`eureka`"),
        (app().config_center("nacos://a:8848?backup=b:x"), "`b:x`"),
        (app().metadata_report("eureka://a:8761"), "not a metadata report"),
        (app().metadata_report("redis://a:6379?timeout=x"), "timeout"),
        (configured("dubbo.registry.address", "consul://a:8500"), "`consul`"),
        (configured("dubbo.config-center.address", "apollo://a:8080"), "`apollo`"),
        (configured("dubbo.metadata-report.address", "etcd://a:2379"), "`etcd`"),
    ] {
        let error = result.expect_err(expected);
        assert_eq!(error.kind(), SetupErrorKind::Invalid, "{error}");
        assert!(error.to_string().contains(expected), "{expected}: {error}");
    }
}

#[tokio::test]
async fn each_failure_of_a_set_up_has_its_kind_and_converts_into_an_error() {
    let app = application("setup-kinds");
    let absent = app.consumer().refer::<DeskClient>().check_wait(Duration::ZERO).await;
    let message = absent.as_ref().err().unwrap().to_string();
    assert!(message.contains("none is registered in memory://"), "{message}");
    let provider = start(app.provider(), "first").await;
    let taken = app.provider().listen(provider.address().to_string()).start().await;
    let contradiction = app.provider().protocol(Protocol::Dubbo).listen("tri://127.0.0.1:0");
    let lost = Application::new("lost").registry("zookeeper://127.0.0.1:1?timeout=50&file-cache=false");
    let unreachable = lost.unwrap().consumer().refer::<DeskClient>().await;

    for (error, kind, code) in [
        (absent.err(), SetupErrorKind::NoProvider, ErrorCode::NoProvider),
        (taken.err(), SetupErrorKind::Listen, ErrorCode::Network),
        (
            contradiction.start().await.err(),
            SetupErrorKind::Invalid,
            ErrorCode::Validation,
        ),
        (unreachable.err(), SetupErrorKind::Registry, ErrorCode::Registry),
    ] {
        let error = error.unwrap();
        assert_eq!(error.kind(), kind, "{error}");
        assert_eq!(orana::Error::from(error).code(), code);
    }
}

#[tokio::test]
async fn the_typed_settings_of_a_provider_are_registered_under_dubbos_names() {
    let export = Export::new(DeskService::new(Clerk("a")))
        .timeout(Duration::from_secs(3))
        .retries(0)
        .load_balance(LoadBalancer::LeastActive);
    let builder = application("setup-provider").provider().listen("127.0.0.1:0");
    let builder = builder.protocol(Protocol::Triple).tag("gray").weight(50);

    let provider = builder.export(export).start().await.unwrap();

    let url = &provider.urls()[0];
    assert_eq!(url.protocol(), Some("tri"));
    for (key, value) in [
        ("timeout", "3000"),
        ("retries", "0"),
        ("loadbalance", "leastactive"),
        ("dubbo.tag", "gray"),
        ("weight", "50"),
    ] {
        assert_eq!(url.parameter(key), Some(value), "{url}");
    }
}

#[tokio::test]
async fn the_typed_settings_of_a_reference_decide_who_is_called() {
    let app = application("setup-reference");
    let _old = start(app.provider(), "dubbo").await;
    let new = start(app.provider().protocol(Protocol::Triple), "triple").await;
    let _gray = start(app.provider().tag("gray"), "gray").await;
    let refer = || app.consumer().refer::<DeskClient>();

    let triple = refer().protocol(Protocol::Triple).await.unwrap();
    assert_eq!(answers(&triple, 1).await, ["triple"; 10]);

    let dubbo = refer().protocol(Protocol::Dubbo).await.unwrap();
    assert_eq!(answers(&dubbo, 2).await, ["dubbo"; 10]);
    assert_eq!(answers(&dubbo.with(|calls| calls.tag("gray")), 2).await, ["gray"; 10]);
    assert_eq!(answers(&refer().tag("gray").await.unwrap(), 3).await, ["gray"; 10]);

    let in_turn = refer().load_balance(LoadBalancer::RoundRobin).await.unwrap();
    let turns = answers(&in_turn, 3).await;
    assert!(turns.windows(2).all(|pair| pair[0] != pair[1]), "{turns:?}");

    let direct = refer().protocol(Protocol::Triple).direct(&new.address().to_string());
    let direct = direct.cluster(ClusterStrategy::Failfast).await.unwrap();
    assert_eq!(direct.reference().providers()[0].protocol(), Some("tri"));
    let explanation = direct.reference().explain("who", &[]).unwrap().to_string();
    assert!(explanation.contains("failfast"), "{explanation}");
}

#[tokio::test]
async fn a_programs_router_and_load_balancer_apply_without_further_settings() {
    let app = application("setup-extensions");
    let _low = start(app.provider().parameter("floor", 1), "low").await;
    let _high = start(app.provider().parameter("floor", 2), "high").await;
    let refer = || app.consumer().refer::<DeskClient>();

    let balanced = refer().custom_load_balance("highest", HighestFloor).await.unwrap();
    assert_eq!(answers(&balanced, 2).await, ["high"; 10]);

    // The router names no route key, so the result of one call must not be used for the next.
    let routed = refer().router(FloorRouter).await.unwrap();
    for (floor, expected) in [("1", "low"), ("2", "high")] {
        let desk = routed.with(|calls| calls.attachment("floor", floor));
        assert_eq!(answers(&desk, 2).await, [expected; 10]);
    }
}

#[tokio::test]
async fn a_provider_says_once_and_briefly_that_its_registry_is_down() {
    let app = Application::new("shop")
        .registry("zookeeper://127.0.0.1:1?timeout=300")
        .unwrap();
    let builder = app.provider().listen("127.0.0.1:0");
    let error = builder
        .export(DeskService::new(Clerk("Ada")))
        .start()
        .await
        .unwrap_err();
    assert_eq!(error.kind(), SetupErrorKind::Registry);
    let text = error.to_string();
    assert_eq!(text.matches("(registry `").count(), 1, "{text}");
    assert!(!text.contains("dubbo://"), "{text}");
}
