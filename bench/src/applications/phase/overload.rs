//! Additional clients send requests at a rising rate until the server falls behind, and then at two and four times
//! its peak.
//!
//! Half of the requests are registrations with new metadata, a quarter are queries and a quarter subscriptions. The
//! load is an open loop without retries. A response is useful if it is a success and arrives within the Java client's
//! timeout. The processes keep running, and should not lose an instance.
//!
//! The load generator needs about as much CPU for a request as the server does. It reaches the planned rates only if the
//! server is limited to a fraction of the host's CPUs, so compare each rate with the one that was offered.

use std::fmt;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use orana_wire::nacos::naming::RegisterOp;
use orana_wire::nacos::setup::{ConnectionPurpose, HealthCheckRequest};
use parking_lot::Mutex;
use tokio::time::sleep;

use crate::applications::client::{ClientIdentity, Incident, REQUEST_TIMEOUT, ServerMessage, StandaloneClient};
use crate::applications::plan::{self, ServiceId};
use crate::applications::result::Figures;
use crate::applications::testbed::Testbed;
use crate::report::three_digits;

/// A smaller run has one client for every two processes.
pub(in crate::applications) const MAX_CLIENTS: usize = 1_001;
const FIRST_CLIENT_IP: Ipv4Addr = Ipv4Addr::new(127, 0, 2, 1);

const REQUEST_MIX: [RequestKind; 4] = [
    RequestKind::Registration,
    RequestKind::Query,
    RequestKind::Registration,
    RequestKind::Subscription,
];

/// Requests per second in the first step.
const FIRST_RATE: f64 = 1_000.0;
const RATE_FACTOR: f64 = 1.5;
const MAX_STEPS: usize = 14;
const STEP_DURATION: Duration = Duration::from_secs(2);

/// The server has fallen behind when less than this share of a step's rate is useful.
const MIN_USEFUL_SHARE: f64 = 0.85;

/// At twice the capacity, a queue needs this long to delay its responses beyond the timeout.
const BUILD_UP_DURATION: Duration = Duration::from_secs(6);
const OVERLOAD_DURATION: Duration = Duration::from_secs(6);

const OVERLOAD_FACTORS: [f64; 2] = [2.0, 4.0];
const HEALTH_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The requests that are due within this time are sent together.
const BATCH_INTERVAL: Duration = Duration::from_millis(5);

struct OverloadClient {
    client: StandaloneClient,
    ip: Ipv4Addr,
    /// Has no subscribers, so that the load does not depend on the number of processes.
    own_service: String,
    read_service: String,
}

struct OpenLoop {
    clients: Vec<OverloadClient>,
    next_number: AtomicUsize,
    step: Mutex<StepCounts>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum RequestKind {
    Registration,
    Query,
    Subscription,
}

#[derive(Default)]
struct StepCounts {
    sent: usize,
    useful: usize,
    useful_registrations: usize,
}

/// Requests per second during a step.
struct StepRates {
    /// Below the planned rate if the load generator is the limit.
    offered: f64,
    useful: f64,
    /// Part of `useful`. Cheap reads can hide that no write succeeds.
    useful_registrations: f64,
}

pub(super) async fn run(testbed: &Testbed<'_>) -> Result<Figures> {
    let load = Arc::new(OpenLoop::connect(testbed).await?);
    let meter = testbed.start_meter()?;
    testbed.standalone_context.take_counters();
    let mut figures = Figures::default();
    let peak = find_peak(&load, &mut figures).await;

    figures.add_number("peak of useful responses per second", peak);
    for factor in OVERLOAD_FACTORS {
        load.offer(factor * peak, BUILD_UP_DURATION).await;
        let (rates, slowest) = tokio::join!(
            load.offer(factor * peak, OVERLOAD_DURATION),
            load.slowest_health_check(OVERLOAD_DURATION),
        );
        let step = format!("at {factor} times the peak");
        figures.add(format!("{step}: offered / useful / writes, 1/s"), &rates);
        figures.add_number(format!("{step}: useful, % of the peak"), 100.0 * rates.useful / peak);
        figures.add_number(format!("{step}: slowest health check, s"), slowest.as_secs_f64());
    }

    let recovered = testbed.wait_until_settled().await;
    sleep(REQUEST_TIMEOUT.max(testbed.arguments.settle_time())).await;
    let afterward = load.offer(FIRST_RATE, STEP_DURATION).await;
    let counters = testbed.standalone_context.take_counters();
    figures.add("after a pause: offered / useful / writes, 1/s", afterward);
    figures.add_count(
        "reconnects of the load",
        counters.total(|incident| incident == Incident::Reconnect),
    );
    figures.add_count("timeouts of the load", counters.total(Incident::is_timeout));
    figures.add_count(
        "error responses to the load",
        counters.total(Incident::is_error_response),
    );
    figures.add("from the overload until all processes have settled, s", recovered);
    figures.append(meter.finish(&testbed.population)?);
    Ok(figures)
}

/// Raises the rate until the server falls behind. Returns the highest useful rate.
async fn find_peak(load: &Arc<OpenLoop>, figures: &mut Figures) -> f64 {
    let mut rate = FIRST_RATE;
    let mut peak: f64 = 0.0;
    let mut was_behind = false;
    for step in 1..=MAX_STEPS {
        let rates = load.offer(rate, STEP_DURATION).await;
        peak = peak.max(rates.useful);
        let is_behind = rates.useful < MIN_USEFUL_SHARE * rate;
        figures.add(format!("step {step}: offered / useful / writes, 1/s"), rates);
        // One slow step can be a snapshot or a slow flush.
        if is_behind && was_behind {
            break;
        }
        was_behind = is_behind;
        rate *= RATE_FACTOR;
    }
    peak
}

impl OpenLoop {
    async fn connect(testbed: &Testbed<'_>) -> Result<OpenLoop> {
        let mut clients = Vec::new();
        // Odd, so that each client sends every kind of request.
        let count = MAX_CLIENTS.min((testbed.arguments.processes / 2) | 1);
        for number in 0..count {
            let ip = plan::nth_ip(FIRST_CLIENT_IP, number);
            let identity = ClientIdentity {
                ip,
                application: "overload".to_owned(),
                credentials: testbed.accounts.of(ServiceId(number)),
            };
            let context = &testbed.standalone_context;
            clients.push(OverloadClient {
                client: StandaloneClient::connect(context, identity, ConnectionPurpose::Naming).await?,
                ip,
                own_service: format!("overload-{number}"),
                read_service: testbed.population.plan.small_service(number).name(),
            });
        }
        Ok(OpenLoop {
            clients,
            next_number: AtomicUsize::new(0),
            step: Mutex::default(),
        })
    }

    /// Sends `rate` requests per second. A response counts for the step in which it arrives.
    async fn offer(self: &Arc<Self>, rate: f64, duration: Duration) -> StepRates {
        *self.step.lock() = StepCounts::default();
        let started_at = Instant::now();
        let mut spawned = 0;
        while started_at.elapsed() < duration {
            sleep(BATCH_INTERVAL).await;
            let due = (started_at.elapsed().as_secs_f64() * rate) as usize;
            for _ in spawned..due {
                tokio::spawn(Arc::clone(self).send(started_at + duration));
            }
            spawned = due;
        }
        let seconds = started_at.elapsed().as_secs_f64();
        let counts = self.step.lock();
        StepRates {
            offered: counts.sent as f64 / seconds,
            useful: counts.useful as f64 / seconds,
            useful_registrations: counts.useful_registrations as f64 / seconds,
        }
    }

    /// Sends health checks on the connections of the load. One that fails counts like a timeout.
    async fn slowest_health_check(&self, duration: Duration) -> Duration {
        let started_at = Instant::now();
        let mut slowest = Duration::ZERO;
        for OverloadClient { client, .. } in self.clients.iter().cycle() {
            if started_at.elapsed() >= duration - REQUEST_TIMEOUT {
                break;
            }
            let sent_at = Instant::now();
            let response = client.rpc.request_once(&HealthCheckRequest {}, REQUEST_TIMEOUT).await;
            slowest = slowest.max(response.map_or(REQUEST_TIMEOUT, |_| sent_at.elapsed()));
            sleep(HEALTH_CHECK_INTERVAL).await;
        }
        slowest
    }

    /// Ends within the request timeout. A request that the load generator has not started by `step_end` is dropped, so
    /// that its backlog does not add to the rate of the next step.
    async fn send(self: Arc<Self>, step_end: Instant) {
        if Instant::now() >= step_end {
            return;
        }
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let kind = REQUEST_MIX[number % REQUEST_MIX.len()];
        self.step.lock().sent += 1;
        if self.clients[number % self.clients.len()].send(kind, number).await {
            let mut counts = self.step.lock();
            counts.useful += 1;
            counts.useful_registrations += usize::from(kind == RequestKind::Registration);
        }
    }
}

impl OverloadClient {
    /// Returns whether the response was useful.
    async fn send(&self, kind: RequestKind, revision: usize) -> bool {
        let rpc = &self.client.rpc;
        let response = match kind {
            RequestKind::Registration => {
                let operation = RegisterOp::RegisterInstance;
                let request = plan::instance_request(&self.own_service, operation, self.ip, revision);
                rpc.request_once(&request, REQUEST_TIMEOUT).await
            }
            RequestKind::Query => {
                let request = plan::query_request(&self.read_service);
                rpc.request_once(&request, REQUEST_TIMEOUT).await
            }
            RequestKind::Subscription => {
                let request = plan::subscribe_request(&self.read_service);
                rpc.request_once(&request, REQUEST_TIMEOUT).await
            }
        };
        response.is_ok_and(|response| match response.message {
            // The service has instances, so an empty list is a wrong answer.
            ServerMessage::List(list) => list.instances.digest != 0,
            ServerMessage::Other(_) => kind == RequestKind::Registration,
        })
    }
}

impl fmt::Display for StepRates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rates = [self.offered, self.useful, self.useful_registrations];
        f.write_str(&rates.map(three_digits).join(" / "))
    }
}
