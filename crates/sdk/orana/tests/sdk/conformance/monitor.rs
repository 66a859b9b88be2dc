//! Statistics for a monitor: one URL for each key and minute.

use std::sync::Arc;
use std::time::Duration;

use orana::extension::{Filter, Invocation, Invoker, RpcReply};
use orana::{Client, Error};
use orana_core::{BoxFuture, ServiceUrl};
use orana_routing::filter::{FilterContext, FilterPosition, RetainedState, build_chain};
use orana_routing::telemetry::{Monitor, MonitorSink};
use parking_lot::Mutex;

use super::fleet::{Fleet, StockClient};

const MINUTE: Duration = Duration::from_secs(60);

/// Stores the statistics, like a `MonitorService`.
#[derive(Default)]
struct Collected(Mutex<Vec<ServiceUrl>>);

impl MonitorSink for Collected {
    fn collect<'a>(&'a self, statistics: &'a ServiceUrl) -> BoxFuture<'a, Result<(), Error>> {
        self.0.lock().push(statistics.clone());
        Box::pin(async { Ok(()) })
    }
}

impl Collected {
    /// Method, provider, successes and failures of each URL since the last call, sorted.
    fn take(&self) -> Vec<[String; 4]> {
        let urls = std::mem::take(&mut *self.0.lock());
        let mut rows: Vec<_> = urls
            .iter()
            .map(|url| {
                assert_eq!(
                    (url.protocol(), url.parameter("application")),
                    (Some("count"), Some("shop"))
                );
                assert_eq!(url.parameter("interface"), Some("org.example.Stock"));
                ["method", "provider", "success", "failure"].map(|key| url.parameter(key).unwrap().to_owned())
            })
            .collect();
        rows.sort();
        rows
    }
}

/// The filter `monitor` with counters of the test, which decides when they are reported.
struct Counting(Arc<dyn orana_core::Filter>);

impl Filter for Counting {
    async fn invoke(&self, next: &dyn Invoker, invocation: &Invocation) -> orana::Result<RpcReply> {
        self.0.invoke(next, invocation).await
    }
}

#[tokio::test]
async fn a_monitor_gets_one_url_per_method_provider_and_minute() {
    let fleet = Fleet::of("monitored", &[("a", &[]), ("b", &[])]).await;
    let addresses = fleet.providers.iter().map(|provider| provider.address().to_string());
    let addresses: Vec<String> = addresses.collect();
    let monitor = Arc::new(Monitor::new());
    let parts = FilterContext {
        monitor: Some(Arc::clone(&monitor)),
        ..FilterContext::default()
    };
    let url = fleet.refer(&[("monitor", "memory://")]).await.reference().url().clone();
    let filters = build_chain(
        FilterPosition::ConsumerCall,
        &url,
        &parts,
        &RetainedState::default(),
        &[],
    );
    let shop = fleet.shop().consumer_filter(Counting(filters.unwrap().remove(0)));
    let stock = shop.consumer().refer::<StockClient>().retries(0).await.unwrap();
    let calls = async |method: &str, address: &str, item: &str| {
        let pinned = stock.reference().clone().target(address);
        let item = [orana::Value::from(item)];
        let _ = pinned.call(method, &["java.lang.String"], &item).await;
    };
    for _ in 0..3 {
        calls("find", &addresses[0], "x").await;
    }
    calls("find", &addresses[1], "trouble").await;
    calls("count", &addresses[0], "x").await;

    let sink = Arc::new(Collected::default());
    tokio::time::pause();
    let reporting = monitor.report_to(Arc::clone(&sink) as _, MINUTE);
    tokio::time::sleep(MINUTE - Duration::from_secs(1)).await;
    assert!(sink.take().is_empty(), "no statistics before the end of the minute");
    tokio::time::sleep(Duration::from_secs(2)).await;
    let row = |method: &str, address: &str, success: &str| [method, address, success, "0"].map(str::to_owned);
    let mut expected = [
        row("count", &addresses[0], "1"),
        row("find", &addresses[0], "3"),
        // An exception of the service counts as a success.
        row("find", &addresses[1], "1"),
    ];
    expected.sort();
    assert_eq!(sink.take(), expected);
    tokio::time::sleep(MINUTE).await;
    assert!(sink.take().is_empty(), "no statistics for a minute without calls");
    reporting.finish().await;
}
