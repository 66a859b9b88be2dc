//! Metrics and the access log of an application.

use std::time::{Duration, Instant};

use orana::telemetry::{AccessLogLimits, Metrics};
use orana::{Client, ErrorCode, Export};

use super::fleet::{Fleet, STEP_TIMEOUT, StockClient, StockService, becomes, find};

/// The value of the metric with all of these labels.
fn number(metrics: &Metrics, name: &str, labels: &[&str]) -> Option<f64> {
    let text = metrics.text();
    let is_it = |line: &&str| {
        let found = line.strip_prefix(name).is_some_and(|rest| rest.starts_with('{'));
        found && labels.iter().all(|label| line.contains(label))
    };
    text.lines().find(is_it)?.rsplit(' ').next()?.parse().ok()
}

#[tokio::test]
async fn metrics_have_the_names_of_dubbo() {
    let fleet = Fleet::of("counted", &[("a", &[]), ("b", &[])]).await;
    let metrics = Metrics::new("shop");
    let shop = fleet.shop().metrics(&metrics);
    let export = Export::from(StockService::new(fleet.shelf("own"))).group("own");
    let provider = shop
        .provider()
        .listen("127.0.0.1:0")
        .export(export)
        .start()
        .await
        .unwrap();
    let own = shop.consumer().refer::<StockClient>().group("own").await.unwrap();
    find(own.reference(), "x").await.unwrap();
    let stock = shop.consumer().refer::<StockClient>().retries(0).await.unwrap();
    becomes(stock.reference(), Ok(&["a", "b"])).await;
    let conditions = "org.example.Stock::.condition-router";
    fleet.write(conditions, "conditions: ['=> false']\n");
    becomes(stock.reference(), Err(ErrorCode::NoInvokerAfterFilter)).await;
    let address = fleet.providers[0].address();
    let disabled = format!(
        "key: org.example.Stock\nconfigs: [{{ side: consumer, providerAddresses: ['{address}'], parameters: {{ disabled: true }} }}]\n"
    );
    fleet.write("org.example.Stock::.configurators", &disabled);

    let (of_own, of_others) = (r#"group="own""#, r#"group="""#);
    let rule = format!("key=\"{conditions}\"");
    let expected: &[(&str, &[&str], f64)] = &[
        ("dubbo_application_info_total", &[r#"application_name="shop""#], 1.0),
        ("dubbo_provider_requests_total", &[of_own, r#"method="find""#], 1.0),
        ("dubbo_consumer_requests_total", &[of_own, r#"method="find""#], 1.0),
        ("dubbo_registry_register_service_succeed_total", &[of_own], 1.0),
        ("dubbo_registry_subscribe_service_num_succeed_total", &[of_others], 1.0),
        ("dubbo_registry_notify_num_last", &[of_others], 2.0),
        ("dubbo_registry_directory_num_all", &[of_others], 2.0),
        ("dubbo_registry_directory_num_valid_total", &[of_others], 1.0),
        ("dubbo_registry_directory_num_disable_total", &[of_others], 1.0),
        ("dubbo_configcenter_total", &[&rule, r#"change_type="ADDED""#], 1.0),
        ("dubbo_thread_pool_core_size", &[], 1.0),
    ];
    let start = Instant::now();
    for (name, labels, value) in expected {
        while number(&metrics, name, labels) != Some(*value) {
            assert!(
                start.elapsed() < STEP_TIMEOUT,
                "{name} {labels:?} is not {value}:\n{}",
                metrics.text()
            );
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
    let no_provider = "dubbo_consumer_invoker_no_available_count_total";
    assert!(number(&metrics, no_provider, &[of_others]).unwrap() >= 1.0);
    provider.stop().await;
}

#[tokio::test]
async fn the_access_log_has_a_line_for_each_served_call() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("logs/access.log");
    let fleet = Fleet::empty("logged");
    let stock = fleet.shop().access_log_files(AccessLogLimits::default()).unwrap();
    let provider = stock.provider().listen("127.0.0.1:0");
    let provider = provider.parameter("accesslog", file.display());
    let provider = provider
        .export(StockService::new(fleet.shelf("a")))
        .start()
        .await
        .unwrap();
    find(fleet.refer(&[]).await.reference(), "tea").await.unwrap();
    provider.stop().await;
    drop(stock);

    let start = Instant::now();
    let line = r#"org.example.Stock find(java.lang.String) ["tea"]"#;
    while !std::fs::read_to_string(&file).is_ok_and(|text| text.contains(line)) {
        assert!(start.elapsed() < STEP_TIMEOUT, "{:?}", std::fs::read_to_string(&file));
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
