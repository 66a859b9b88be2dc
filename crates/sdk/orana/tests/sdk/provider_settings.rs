//! Settings of services in files: export, registries, delay, and the size of requests.

use std::time::{Duration, Instant};

use orana::Application;
use orana::config::Layers;

use crate::WAIT_LIMIT;

#[orana::service(interface = "org.example.Scale")]
trait Scale {
    async fn weigh(&self, load: String) -> orana::Result<i32>;
}

#[orana::service(interface = "org.example.Clock")]
trait Clock {
    async fn now(&self) -> orana::Result<i64>;
}

struct Desk;

impl Scale for Desk {
    async fn weigh(&self, load: String) -> orana::Result<i32> {
        Ok(i32::try_from(load.len()).unwrap_or(i32::MAX))
    }
}

impl Clock for Desk {
    async fn now(&self) -> orana::Result<i64> {
        Ok(0)
    }
}

/// An application with these lines as its configuration file.
fn configured(lines: &[&str]) -> Application {
    let layers = Layers::new().file("dubbo.properties", &lines.join("\n")).unwrap();
    Application::new("office").configure(layers).unwrap()
}

fn interfaces(provider: &orana::Provider) -> Vec<String> {
    let urls = provider.urls();
    urls.iter()
        .filter_map(|url| url.interface())
        .map(str::to_owned)
        .collect()
}

#[tokio::test]
async fn a_service_with_export_false_is_neither_callable_nor_registered() {
    let office = configured(&[
        "dubbo.registry.address=memory://export-off:1",
        "dubbo.service.org.example.Clock.export=false",
    ]);
    let provider = office.provider().listen("127.0.0.1:0");
    let provider = provider.export(ScaleService::new(Desk)).export(ClockService::new(Desk));
    let provider = provider.start().await.unwrap();
    assert_eq!(interfaces(&provider), ["org.example.Scale"]);
    let clock = office.consumer().refer::<ClockClient>().check(false).await.unwrap();
    assert!(clock.now().await.is_err());
}

#[tokio::test]
async fn a_service_is_registered_in_the_selected_registries() {
    let office = configured(&[
        "dubbo.registries.near.address=memory://named-near:1",
        "dubbo.registries.far.address=memory://named-far:1",
        "dubbo.service.org.example.Clock.registry-ids=far",
    ]);
    let provider = office.provider().listen("127.0.0.1:0");
    let provider = provider.export(ScaleService::new(Desk)).export(ClockService::new(Desk));
    let _provider = provider.start().await.unwrap();
    for (registry, has_clock) in [("memory://named-near:1", false), ("memory://named-far:1", true)] {
        let visitor = Application::new("visitor").registry(registry).unwrap();
        let scale = visitor.consumer().refer::<ScaleClient>().await.unwrap();
        assert_eq!(scale.weigh("abc".into()).await.unwrap(), 3);
        let clock = visitor
            .consumer()
            .refer::<ClockClient>()
            .check(has_clock)
            .await
            .unwrap();
        assert_eq!(clock.now().await.is_ok(), has_clock, "{registry}");
    }
    let near_alone = office.consumer().refer::<ClockClient>().parameter("registry", "near");
    assert!(near_alone.check(false).await.unwrap().now().await.is_err());
    let nowhere = office
        .consumer()
        .refer::<ClockClient>()
        .parameter("registry", "nowhere");
    let error = nowhere.await.map(|_| ()).unwrap_err().to_string();
    assert!(error.contains("`nowhere`") && error.contains("`far`"), "{error}");
}

#[tokio::test]
async fn the_payload_setting_limits_the_size_of_requests() {
    let office = configured(&[
        "dubbo.registry.address=memory://large:1",
        "dubbo.protocol.payload=12000000",
    ]);
    let provider = office.provider().listen("127.0.0.1:0").export(ScaleService::new(Desk));
    let _provider = provider.start().await.unwrap();
    let scale = office
        .consumer()
        .refer::<ScaleClient>()
        .retries(0)
        .timeout(WAIT_LIMIT)
        .await
        .unwrap();
    assert_eq!(scale.weigh("x".repeat(10_000_000)).await.unwrap(), 10_000_000);
    assert!(scale.weigh("x".repeat(13_000_000)).await.is_err());
    assert_eq!(scale.weigh("x".into()).await.unwrap(), 1);
}

#[tokio::test]
async fn a_service_with_a_delay_is_registered_later() {
    let office = configured(&[
        "dubbo.registry.address=memory://delayed:1",
        "dubbo.service.org.example.Clock.delay=400",
    ]);
    let started = Instant::now();
    let provider = office.provider().listen("127.0.0.1:0");
    let provider = provider.export(ScaleService::new(Desk)).export(ClockService::new(Desk));
    let provider = provider.start().await.unwrap();
    let clock = office.consumer().refer::<ClockClient>().check(false).await.unwrap();
    while clock.now().await.is_err() {
        assert!(started.elapsed() < WAIT_LIMIT);
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(started.elapsed() >= Duration::from_millis(400));
    assert_eq!(provider.stop().await.unfinished, 0);
}

#[tokio::test]
async fn the_start_does_not_wait_for_a_service_with_a_delay() {
    let office = configured(&[
        "dubbo.registry.address=memory://delayed-for-an-hour:1",
        "dubbo.service.org.example.Clock.delay=3600000",
    ]);
    let provider = office.provider().listen("127.0.0.1:0");
    let provider = provider.export(ScaleService::new(Desk)).export(ClockService::new(Desk));
    let started = tokio::time::timeout(WAIT_LIMIT, provider.start()).await;
    let _provider = started.expect("it does not wait").unwrap();
    let clock = office.consumer().refer::<ClockClient>().check(false).await.unwrap();
    assert!(clock.now().await.is_err());
}

#[tokio::test]
async fn a_setting_that_cannot_be_parsed_stops_the_set_up_and_is_named() {
    let office = Application::new("office");
    let provider = || office.provider().listen("127.0.0.1:0").export(ClockService::new(Desk));
    let reference = || office.consumer().refer::<ClockClient>().check(false);
    let errors = [
        ("`advertise`", provider().advertise("host:x").start().await.err()),
        ("`weight`", provider().parameter("weight", "high").start().await.err()),
        (
            "`now.timeout`",
            reference().direct("h:1").parameter("now.timeout", "3s").await.err(),
        ),
        ("`lazy`", reference().direct("dubbo://h:1?lazy=yes").await.err()),
        ("`check`", office.clone().registry("memory://office?check=no").err()),
        (
            "`check`",
            office.clone().config_center("memory://office?check=no").err(),
        ),
    ];
    for (name, error) in errors {
        let error = error.unwrap_or_else(|| panic!("{name} is accepted"));
        assert_eq!(error.kind(), orana::config::SetupErrorKind::Invalid);
        assert!(error.to_string().contains(name), "{error}");
    }
}
