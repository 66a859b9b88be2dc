//! Sends the statistics of calls to a `MonitorService`, as Dubbo's `DubboMonitor` does.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use orana_core::{BoxFuture, ServiceUrl};
use orana_routing::telemetry::{Monitor, MonitorReporter, MonitorSink};
use orana_rpc::{MethodDefinition, ServiceDefinition};
use orana_wire::dubbo::url::{JavaPackage, UrlObject};

use crate::consumer::LazyReference;
use crate::{Application, Client, Reference, Result};

/// The address that stands for the monitor in the registries of the application.
pub(crate) const REGISTRY: &str = "registry";
pub(crate) const DEFAULT_INTERVAL: Duration = Duration::from_secs(60);

/// The monitor of an application. Reports start with its first service or reference, and end with the
/// application.
pub(crate) struct MonitorLink {
    address: String,
    interval: Duration,
    started: OnceLock<(Arc<Monitor>, MonitorReporter)>,
}

#[derive(Clone)]
struct MonitorClient(Reference);

impl MonitorLink {
    pub(crate) fn new(address: &str, interval: Duration) -> MonitorLink {
        MonitorLink {
            address: address.to_owned(),
            interval,
            started: OnceLock::new(),
        }
    }

    /// The counters. `unmonitored` makes the application for the reports, which must not count themselves.
    pub(crate) fn counters(&self, unmonitored: impl FnOnce() -> Application) -> Arc<Monitor> {
        let (monitor, _) = self.started.get_or_init(|| {
            let reference = unmonitored()
                .consumer()
                .refer::<MonitorClient>()
                .group("")
                .version("")
                .retries(0);
            let reference = if self.address == REGISTRY {
                reference
            } else {
                reference.direct(&self.address)
            };
            let monitor = Arc::new(Monitor::new());
            (
                monitor.clone(),
                monitor.report_to(Arc::new(reference.lazy()), self.interval),
            )
        });
        monitor.clone()
    }
}

impl Client for MonitorClient {
    fn definition() -> &'static ServiceDefinition {
        static DEFINITION: OnceLock<ServiceDefinition> = OnceLock::new();
        DEFINITION.get_or_init(|| {
            let collect = MethodDefinition::new("collect", [JavaPackage::Apache.url_class()], "void");
            ServiceDefinition::new("org.apache.dubbo.monitor.MonitorService", vec![collect])
        })
    }

    fn over(reference: Reference) -> MonitorClient {
        MonitorClient(reference)
    }

    fn reference(&self) -> &Reference {
        &self.0
    }
}

impl MonitorSink for LazyReference<MonitorClient> {
    fn collect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<()>> {
        let statistics = UrlObject {
            url,
            package: JavaPackage::Apache,
        };
        Box::pin(async move {
            self.get()
                .await?
                .0
                .call_method(
                    0,
                    orana_rpc::encode_arguments(|arguments| arguments.push(&statistics))?,
                    |_| Ok(()),
                )
                .await
        })
    }
}
