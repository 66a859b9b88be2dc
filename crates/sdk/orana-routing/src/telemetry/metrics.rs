//! Metrics of calls and registries for Prometheus, with the names of Dubbo 3.3.
//!
//! A call updates a few atomic counters of its method and takes no lock. The text form is only created
//! for a scrape.

mod counters;
mod encoder;
mod recent_calls;
mod registry;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use ahash::AHashMap;
use orana_core::{Filter, Invocation, Invoker, ReplyFuture, RpcErrorCode, ServiceKey, ServiceUrl};
use parking_lot::Mutex;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use tokio::time::Instant;

use self::counters::{MethodCounters, ProcessingCall};
use self::encoder::MetricsCollector;
pub(crate) use self::registry::DirectoryCounts;
use self::registry::RegistryMetrics;
use crate::bounded_map::{BoundedMap, OTHERS};
use crate::call_outcome::CallOutcome;

/// Maximum number of services per side with their own counters. Further services share one name.
const MAX_SERVICES: usize = 2_048;

/// Maximum number of methods with their own counters, over all services. The counters of a method take
/// 4 KiB.
const MAX_METHODS: usize = 8_192;

/// The metrics of a program, all services together. Clones share the counters.
#[derive(Clone, Debug)]
pub struct Metrics(Arc<MetricsStore>);

struct MetricsStore {
    application: Box<str>,
    /// Reference point for times.
    epoch: Instant,
    /// Number of methods with their own counters, over all services.
    methods: AtomicUsize,
    services: Mutex<AHashMap<(bool, ServiceKey), Arc<ServiceMetrics>>>,
    registry: Mutex<RegistryMetrics>,
}

/// The counters of a service on one side. They remain when all references and exports of the service
/// are gone, since counters must never decrease.
struct ServiceMetrics {
    provider: bool,
    key: ServiceKey,
    methods: BoundedMap<MethodCounters>,
}

impl Metrics {
    /// Creates empty metrics. `application` becomes the label `application_name`.
    pub fn new(application: &str) -> Metrics {
        Metrics(Arc::new(MetricsStore {
            application: application.into(),
            epoch: Instant::now(),
            methods: AtomicUsize::new(0),
            services: Mutex::default(),
            registry: Mutex::default(),
        }))
    }

    /// All metrics in the text format of Prometheus (OpenMetrics).
    pub fn text(&self) -> String {
        let mut registry = Registry::default();
        self.register(&mut registry);
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = encode(&mut text, &registry);
        text
    }

    /// Adds all metrics to a registry of the crate `prometheus-client`, together with other metrics of
    /// the program.
    pub fn register(&self, registry: &mut Registry) {
        let application = ("application_name".into(), self.0.application.to_string().into());
        let registry = registry
            .sub_registry_with_prefix("dubbo")
            .sub_registry_with_label(application);
        registry.register_collector(Box::new(MetricsCollector(Arc::clone(&self.0))));
    }
}

impl MetricsStore {
    /// The counters of a method. If there are too many methods, these are the shared counters of its
    /// service.
    fn counters(&self, service: &ServiceMetrics, method: &str) -> Arc<MethodCounters> {
        if let Some(known) = service.methods.get(method) {
            return known;
        }
        let full = self.methods.load(Ordering::Relaxed) >= MAX_METHODS;
        let name = if full { OTHERS } else { method };
        service.methods.get_or_insert_with(name, |_| {
            self.methods.fetch_add(1, Ordering::Relaxed);
            MethodCounters::default()
        })
    }

    fn service(&self, provider: bool, url: &ServiceUrl) -> Arc<ServiceMetrics> {
        let key = url.service_key().unwrap_or_else(|| ServiceKey::new("", None, None));
        let mut services = self.services.lock();
        let full = services.len() >= MAX_SERVICES;
        let key = match full && !services.contains_key(&(provider, key.clone())) {
            true => ServiceKey::new(OTHERS, None, None),
            false => key,
        };
        let service = services.entry((provider, key.clone())).or_insert_with(|| {
            Arc::new(ServiceMetrics {
                provider,
                key,
                methods: BoundedMap::new(),
            })
        });
        Arc::clone(service)
    }

    /// All services, sorted.
    fn services(&self) -> Vec<Arc<ServiceMetrics>> {
        let mut services: Vec<_> = self.services.lock().values().cloned().collect();
        services.sort_by(|a, b| (a.provider, &a.key).cmp(&(b.provider, &b.key)));
        services
    }
}

impl fmt::Debug for MetricsStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Metrics")
            .field("application", &self.application)
            .field("services", &self.services.lock().len())
            .finish()
    }
}

/// Counts the calls of the service of the URL.
pub(crate) struct MetricsFilter {
    store: Arc<MetricsStore>,
    service: Arc<ServiceMetrics>,
}

impl MetricsFilter {
    pub(crate) fn new(provider: bool, url: &ServiceUrl, metrics: &Metrics) -> MetricsFilter {
        MetricsFilter {
            store: Arc::clone(&metrics.0),
            service: metrics.0.service(provider, url),
        }
    }
}

impl Filter for MetricsFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let counters = self.store.counters(&self.service, &invocation.effective_method_name());
        let running_call = ProcessingCall::start(counters);
        let started = Instant::now();
        Box::pin(async move {
            let result = next.invoke(invocation).await;
            if matches!(&result, Err(error) if error.code() == RpcErrorCode::NoInvokerAfterFilter) {
                running_call.record_no_provider();
            }
            let now = Instant::now();
            let (duration, since) = (now - started, now - self.store.epoch);
            running_call.finish(CallOutcome::from_result(&result), duration, since);
            result
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use orana_core::RpcReply;

    use super::*;
    use crate::testing::invokers::{GatedInvoker, answering, call, failing, poll_once, url};

    fn filter(metrics: &Metrics, provider: bool) -> MetricsFilter {
        MetricsFilter::new(provider, &url("group=g&version=1"), metrics)
    }

    /// The value of the metric `name` for the method `say`.
    fn number(metrics: &Metrics, name: &str) -> Option<String> {
        let text = metrics.text();
        let labels = r#"{application_name="shop",interface="i",method="say",group="g",version="1"}"#;
        let line = format!("{name}{labels} ");
        text.lines()
            .find_map(|found| found.strip_prefix(&line))
            .map(str::to_owned)
    }

    #[tokio::test]
    async fn each_result_kind_has_its_counter() {
        let metrics = Metrics::new("shop");
        let filter = filter(&metrics, false);
        let say = call("say");
        filter.invoke(&answering(|| Ok(RpcReply::null())), &say).await.unwrap();
        for code in RpcErrorCode::ALL {
            filter.invoke(&failing(code), &say).await.unwrap_err();
        }
        for (name, expected) in [
            ("total", "16"),
            ("succeed_total", "1"),
            ("business_failed_total", "1"),
            ("timeout_total", "1"),
            ("limit_total", "1"),
            ("failed_total", "15"),
            ("failed_network_total", "1"),
            ("failed_codec_total", "1"),
            ("failed_service_unavailable_total", "2"),
            ("unknown_failed_total", "8"),
            ("processing_total", "0"),
        ] {
            let name = format!("dubbo_consumer_requests_{name}");
            assert_eq!(number(&metrics, &name).as_deref(), Some(expected), "{name}");
        }
        let unavailable = "dubbo_consumer_invoker_no_available_count_total";
        assert_eq!(
            number(&metrics, unavailable).as_deref(),
            Some("1"),
            "no provider after routing"
        );
        assert!(!metrics.text().contains("dubbo_provider"), "no provider was called");
    }

    #[tokio::test(start_paused = true)]
    async fn response_times_are_exported_in_milliseconds() {
        let metrics = Metrics::new("shop");
        let filter = filter(&metrics, true);
        let (gate, say) = (GatedInvoker::new(), call("say"));
        for millis in [3, 40] {
            let mut call = filter.invoke(&gate, &say);
            assert!(poll_once(&mut call).is_none());
            assert_eq!(
                number(&metrics, "dubbo_provider_requests_processing_total").as_deref(),
                Some("1")
            );
            tokio::time::advance(Duration::from_millis(millis)).await;
            gate.open(1);
            call.await.unwrap();
        }
        for (name, expected) in [
            ("last", "40.0"),
            ("min", "3.0"),
            ("max", "40.0"),
            ("sum", "43.0"),
            ("avg", "21.5"),
            ("histogram_count", "2"),
            ("histogram_sum", "43.0"),
            ("p50", "3.072"),
            ("p99", "40.0"),
        ] {
            let name = format!("dubbo_provider_rt_milliseconds_{name}");
            assert_eq!(number(&metrics, &name).as_deref(), Some(expected), "{name}");
        }
        for (name, expected) in [
            ("requests_total_aggregate", "2.0"),
            ("requests_succeed_aggregate", "2.0"),
            ("requests_failed_total_aggregate", "0.0"),
            ("rt_avg_milliseconds_aggregate", "21.5"),
            ("qps_total", "0.0"),
        ] {
            let name = format!("dubbo_provider_{name}");
            assert_eq!(number(&metrics, &name).as_deref(), Some(expected), "{name}");
        }
        let mut registry = prometheus_client::registry::Registry::default();
        metrics.register(&mut registry);
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        assert_eq!(text, metrics.text());
    }

    #[tokio::test]
    async fn a_cancelled_call_is_no_longer_processing() {
        let metrics = Metrics::new("shop");
        let filter = filter(&metrics, true);
        let (gate, say) = (GatedInvoker::new(), call("say"));
        let mut call = filter.invoke(&gate, &say);
        assert!(poll_once(&mut call).is_none());
        drop(call);
        assert_eq!(
            number(&metrics, "dubbo_provider_requests_processing_total").as_deref(),
            Some("0")
        );
    }

    #[tokio::test]
    async fn a_second_reference_continues_the_counters() {
        let metrics = Metrics::new("shop");
        for _ in 0..2 {
            let filter = filter(&metrics, false);
            filter
                .invoke(&answering(|| Ok(RpcReply::null())), &call("say"))
                .await
                .unwrap();
        }
        assert_eq!(number(&metrics, "dubbo_consumer_requests_total").as_deref(), Some("2"));
    }

    #[tokio::test]
    async fn labels_are_escaped_and_services_are_bounded() {
        let metrics = Metrics::new("a\"b\\c\nd");
        filter(&metrics, true)
            .invoke(&answering(|| Ok(RpcReply::null())), &call("say"))
            .await
            .unwrap();
        assert!(metrics.text().contains(r#"application_name="a\"b\\c\nd""#));
        assert!(metrics.text().contains(r#"le="+Inf""#));
        for index in 0..MAX_SERVICES + 10 {
            metrics.0.service(true, &url(&format!("group={index}")));
        }
        assert_eq!(metrics.0.services().len(), MAX_SERVICES + 1);
    }

    #[test]
    fn methods_are_bounded_over_all_services() {
        let metrics = Metrics::new("shop");
        for index in 0..20 {
            let service = metrics.0.service(true, &url(&format!("group={index}")));
            (0..500).for_each(|method| {
                metrics.0.counters(&service, &format!("m{method}"));
            });
        }
        assert!(metrics.0.methods.load(Ordering::Relaxed) <= MAX_METHODS + 20);
    }
}
