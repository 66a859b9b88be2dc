//! An unrelated application that reads and writes at a fixed rate while the processes keep the server busy.
//!
//! It is an open loop: a request is sent when it is due, whatever became of the previous ones, and its latency counts
//! from that moment. A stall of the server therefore shows in every request that it delays.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::Result;
use orana_wire::nacos::config::{ConfigPublishRequest, ConfigQueryRequest, NacosConfigKey};
use orana_wire::nacos::naming::RegisterOp;
use orana_wire::nacos::setup::ConnectionPurpose;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval};

use super::client::{CallError, ClientContext, ClientIdentity, Credentials, StandaloneClient};
use super::plan;
use super::result::Figures;
use crate::latency::LatencyHistogram;
use crate::report::three_digits;

pub(super) const BYSTANDER_IP: Ipv4Addr = Ipv4Addr::new(127, 0, 1, 1);

/// The writes of a connection to one service wait for each other, which those of unrelated applications do not.
const WRITTEN_SERVICES: usize = 64;
const READ_SERVICE: &str = "bystander-reads";
const READ_CONFIG: &str = "bystander";

/// Each operation is due 50 times per second.
const OPERATION_INTERVAL: Duration = Duration::from_millis(20);

/// Longer than a real client waits, so that the percentiles show how late a response was.
const RESPONSE_LIMIT: Duration = Duration::from_secs(10);

pub(super) struct Bystander {
    pub(super) naming: StandaloneClient,
    config: StandaloneClient,
    /// Makes each registration a real change.
    next_revision: AtomicUsize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Operation {
    Registration,
    ServiceQuery,
    ConfigQuery,
}

struct TimedRequest {
    operation: Operation,
    latency: Duration,
    error: Option<CallError>,
}

impl Bystander {
    /// Connects, and creates the data that it reads.
    pub(super) async fn connect(context: &Arc<ClientContext>, credentials: Option<Credentials>) -> Result<Bystander> {
        let identity = || ClientIdentity {
            ip: BYSTANDER_IP,
            application: "bystander".to_owned(),
            credentials: credentials.clone(),
        };
        let bystander = Bystander {
            naming: StandaloneClient::connect(context, identity(), ConnectionPurpose::Naming).await?,
            config: StandaloneClient::connect(context, identity(), ConnectionPurpose::Config).await?,
            next_revision: AtomicUsize::new(0),
        };
        bystander.publish(plan::config_key(READ_CONFIG)).await?;
        let registration = plan::instance_request(READ_SERVICE, RegisterOp::RegisterInstance, BYSTANDER_IP, 0);
        bystander.naming.require(&registration).await?;
        Ok(bystander)
    }

    /// Publishes a config with its planned content.
    pub(super) async fn publish(&self, key: NacosConfigKey) -> Result<()> {
        let content = plan::config_content(&key);
        self.config.require(&ConfigPublishRequest::new(key, &content)).await
    }

    /// Sends requests until `activity` ends. Returns its output, and the figures of the requests.
    pub(super) async fn during<T>(self: &Arc<Self>, activity: impl Future<Output = T>) -> Result<(T, Figures)> {
        let mut requests = JoinSet::new();
        let mut schedule = interval(OPERATION_INTERVAL / Operation::ALL.len() as u32);
        let sending = async {
            for operation in Operation::ALL.into_iter().cycle() {
                let due_at = schedule.tick().await;
                requests.spawn(Arc::clone(self).send(operation, due_at));
            }
        };
        let output = tokio::select! {
            output = activity => output,
            () = sending => unreachable!("the cycle of operations has no end"),
        };
        Ok((output, summarize(&requests.join_all().await)?))
    }

    async fn send(self: Arc<Self>, operation: Operation, due_at: Instant) -> TimedRequest {
        let response = match operation {
            Operation::Registration => {
                let revision = self.next_revision.fetch_add(1, Ordering::Relaxed);
                let service = format!("bystander-writes-{}", revision % WRITTEN_SERVICES);
                let request = plan::instance_request(&service, RegisterOp::RegisterInstance, BYSTANDER_IP, revision);
                self.naming.rpc.request_once(&request, RESPONSE_LIMIT).await
            }
            Operation::ServiceQuery => {
                let request = plan::query_request(READ_SERVICE);
                self.naming.rpc.request_once(&request, RESPONSE_LIMIT).await
            }
            Operation::ConfigQuery => {
                let request = ConfigQueryRequest::new(plan::config_key(READ_CONFIG));
                self.config.rpc.request_once(&request, RESPONSE_LIMIT).await
            }
        };
        TimedRequest {
            operation,
            latency: due_at.elapsed(),
            error: response.err(),
        }
    }
}

impl Operation {
    const ALL: [Operation; 3] = [Operation::Registration, Operation::ServiceQuery, Operation::ConfigQuery];

    fn name(self) -> &'static str {
        match self {
            Operation::Registration => "registration",
            Operation::ServiceQuery => "service query",
            Operation::ConfigQuery => "config query",
        }
    }
}

fn summarize(requests: &[TimedRequest]) -> Result<Figures> {
    let mut figures = Figures::default();
    for operation in Operation::ALL {
        // A rejection must not improve the percentiles, so it counts like a timeout.
        let latencies: Vec<_> = requests
            .iter()
            .filter(|request| request.operation == operation)
            .map(|request| request.error.map_or(request.latency, |_| RESPONSE_LIMIT))
            .collect();
        let name = format!("bystander {} p50 / p99, ms", operation.name());
        if latencies.is_empty() {
            figures.add(name, "no request");
            continue;
        }
        let histogram = LatencyHistogram::of(latencies)?;
        let [p50, p99] = [50.0, 99.0].map(|percentile| three_digits(histogram.percentile_millis(percentile)));
        figures.add(name, format!("{p50} / {p99}"));
    }
    let failed = requests.iter().filter(|request| request.error.is_some()).count();
    figures.add(
        "bystander requests that failed",
        format!("{failed} of {}", requests.len()),
    );
    Ok(figures)
}
