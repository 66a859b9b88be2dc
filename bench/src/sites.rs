//! `cargo xtask bench sites`: the time in which a change reaches another site, the first copy, and the traffic at rest.
//!
//! It has no peer. The site `east` follows `west` through a relay with delay, first while `west` has few instances,
//! and then with a new link while it has many.

mod relay;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use askama::Template;
use clap::Args;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use hyper::header::{AUTHORIZATION, HeaderValue};
use orana::Application;
use orana_api::accounts::{AddServiceAccount, Role, SetUp};
use orana_api::client::{ApiClient, HttpSettings};
use orana_api::instances::InstanceRequest;
use orana_api::sites::{AddSite, LinkState, ListSites, RemoveSite};
use tokio::time::{sleep, timeout};

use self::relay::DelayRelay;
use crate::host;
use crate::latency::LatencyHistogram;
use crate::nacos_client::{INSTANCES_PER_SERVICE, service_name};
use crate::product::all_protocols::AllProtocols;
use crate::report::grouped_digits;

/// The size of the small site.
const FEW_INSTANCES: usize = 2 * INSTANCES_PER_SERVICE;
/// The leases outlast the run.
const LEASE: Duration = Duration::from_secs(3_600);
/// Services whose instances register at the same time.
const CONCURRENT_SERVICES: usize = 64;
/// A change or a copy that takes longer is lost.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(600);
/// The time between two looks at a link. It limits the precision of the first copy.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The pause before each change. It is no multiple of a timer of the server.
const CHANGE_INTERVAL: Duration = Duration::from_millis(137);
const MAX_RESPONSE_BYTES: usize = 16 << 20;

/// The sizes of a run.
#[derive(Args)]
pub(crate) struct SiteArguments {
    /// The instances of the large site
    #[arg(long, value_name = "N", default_value_t = 100_000)]
    instances: usize,
    /// The delay of the link in each direction
    #[arg(long, value_name = "MILLISECONDS", default_value_t = 50)]
    delay: u64,
    /// The changes whose arrival is timed
    #[arg(long, value_name = "N", default_value_t = 100)]
    changes: usize,
    /// How long the traffic at rest is counted
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    rest: u64,
}

#[derive(Template)]
#[template(path = "sites.md")]
struct SiteReport {
    date: String,
    host: String,
    delay: u64,
    changes: usize,
    rest: u64,
    rows: Vec<LinkFigures>,
}

/// The figures for one size of `west`.
struct LinkFigures {
    instances: String,
    copy_seconds: f64,
    copy_bytes: String,
    arrival_p50_millis: f64,
    arrival_p99_millis: f64,
    resting_bytes_per_second: f64,
}

/// A server with the client of its administrator.
struct MeasuredSite {
    server: AllProtocols,
    api: ApiClient,
}

/// Both sites, and the network between them.
struct SitePair {
    east: MeasuredSite,
    west: MeasuredSite,
    relay: DelayRelay,
    /// With it, `east` reads `west`.
    token: String,
    /// One for each service of `west`.
    leases: Vec<String>,
}

/// Measures a small and a large site, and returns the report in Markdown.
pub(crate) async fn run(arguments: &SiteArguments) -> Result<String> {
    ensure!(
        arguments.instances >= FEW_INSTANCES && arguments.changes > 0 && arguments.rest > 0,
        "a run needs at least {FEW_INSTANCES} instances, one change and one second of rest"
    );
    let mut sites = SitePair::start(Duration::from_millis(arguments.delay)).await?;
    let mut rows = Vec::new();
    for size in [FEW_INSTANCES, arguments.instances] {
        eprintln!("sites: {} instances", grouped_digits(size));
        let figures = sites.measure(size, arguments).await;
        rows.push(figures.with_context(|| format!("with {size} instances"))?);
    }
    let report = SiteReport {
        date: chrono::Utc::now().date_naive().to_string(),
        host: host::describe()?,
        delay: arguments.delay,
        changes: arguments.changes,
        rest: arguments.rest,
        rows,
    };
    Ok(report.render()?)
}

impl MeasuredSite {
    async fn start(name: &str) -> Result<MeasuredSite> {
        let mut server = AllProtocols::start_with(&[format!("--site={name}")]).await?;
        let settings = HttpSettings::new(ARRIVAL_TIMEOUT, MAX_RESPONSE_BYTES);
        let api = ApiClient::new(format!("http://{}", server.http), settings);
        let set_up = SetUp {
            secret: server.setup_secret().await?.into(),
            name: "admin".to_owned(),
            password: "only-for-the-benchmark".into(),
        };
        let session_token = api.send(&set_up).await?.session_token.expose().to_owned();
        let api = api.with_header(
            AUTHORIZATION,
            HeaderValue::from_str(&format!("Bearer {session_token}"))?,
        );
        Ok(MeasuredSite { server, api })
    }

    /// Registers the instances of a service with one lease, and returns the lease.
    async fn start_service(&self, service: usize) -> Result<String> {
        let lease = self.api.grant_lease(LEASE).await?.lease;
        for number in 0..INSTANCES_PER_SERVICE {
            let instance = instance(&service_name(service), service * INSTANCES_PER_SERVICE + number, &lease);
            self.api.register(&instance).await?;
        }
        Ok(lease)
    }
}

impl SitePair {
    async fn start(delay: Duration) -> Result<SitePair> {
        let east = MeasuredSite::start("east").await?;
        let west = MeasuredSite::start("west").await?;
        let reader = AddServiceAccount {
            name: "east".to_owned(),
            role: Some(Role::Reader),
            ..AddServiceAccount::default()
        };
        Ok(SitePair {
            token: west.api.send(&reader).await?.token.expose().to_owned(),
            relay: DelayRelay::start(west.server.http, delay).await?,
            east,
            west,
            leases: Vec::new(),
        })
    }

    /// Adds services to `west` until it has `size` instances, and measures a new link.
    async fn measure(&mut self, size: usize, arguments: &SiteArguments) -> Result<LinkFigures> {
        let services = stream::iter(self.leases.len()..size.div_ceil(INSTANCES_PER_SERVICE));
        let starts = services.map(|service| self.west.start_service(service));
        let leases: Vec<_> = starts.buffer_unordered(CONCURRENT_SERVICES).try_collect().await?;
        self.leases.extend(leases);
        let instance_count = self.leases.len() * INSTANCES_PER_SERVICE;

        self.relay.take_bytes();
        let copied = timeout(ARRIVAL_TIMEOUT, self.time_first_copy(instance_count)).await;
        let copy_time = copied.context("the first copy does not end")??;
        let copy_bytes = self.relay.take_bytes();
        let resting_bytes_per_second = self.traffic_at_rest(Duration::from_secs(arguments.rest)).await?;
        let arrivals = self.time_changes(arguments.changes).await?;

        let removal = RemoveSite {
            name: "west".to_owned(),
            reason: None,
        };
        self.east.api.send(&removal).await?;
        Ok(LinkFigures {
            instances: grouped_digits(instance_count),
            copy_seconds: copy_time.as_secs_f64(),
            copy_bytes: grouped_digits(copy_bytes),
            arrival_p50_millis: arrivals.percentile_millis(50.0),
            arrival_p99_millis: arrivals.percentile_millis(99.0),
            resting_bytes_per_second,
        })
    }

    /// From the request for the link until the lists of `east` have all instances.
    async fn time_first_copy(&self, instance_count: usize) -> Result<Duration> {
        let link = AddSite {
            name: "west".to_owned(),
            urls: vec![format!("http://{}", self.relay.address)],
            token: Some(self.token.as_str().into()),
            max_instances: Some(2 * instance_count + 100_000),
            ..AddSite::default()
        };
        let started_at = Instant::now();
        self.east.api.send(&link).await?;
        loop {
            let links = self.east.api.send(&ListSites {}).await?.links;
            let link = links.first().context("the link is gone")?;
            ensure!(link.state != LinkState::Rejected, "the link is rejected: {link:?}");
            if link.state == LinkState::Following && link.shown_count == instance_count {
                return Ok(started_at.elapsed());
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Bytes per second. The applications of a site at rest renew their leases, so each one is renewed meanwhile.
    async fn traffic_at_rest(&self, period: Duration) -> Result<f64> {
        let started_at = Instant::now();
        self.relay.take_bytes();
        for lease in &self.leases {
            self.west.api.renew_lease(lease).await?;
        }
        sleep(period.saturating_sub(started_at.elapsed())).await;
        Ok(self.relay.take_bytes() as f64 / started_at.elapsed().as_secs_f64())
    }

    /// From the request of a registration in `west` until a Nacos subscriber in `east` has decoded a list with it.
    async fn time_changes(&self, count: usize) -> Result<LatencyHistogram> {
        let service = format!("changing-{}", self.leases.len());
        let subscriber = Application::new("subscriber").registry(&format!("nacos://{}", self.east.server.nacos))?;
        let mut watch = subscriber.instances(&service).await?;
        let lease = self.west.api.grant_lease(LEASE).await?.lease;
        let mut times = Vec::new();
        for number in 0..count {
            sleep(CHANGE_INTERVAL).await;
            let requested_at = Instant::now();
            self.west.api.register(&instance(&service, number, &lease)).await?;
            let arrival = async { while watch.changed().await.len() <= number {} };
            timeout(ARRIVAL_TIMEOUT, arrival).await.context("a change is lost")?;
            times.push(requested_at.elapsed());
        }
        drop(watch);
        subscriber.close().await;
        self.west.api.end_lease(&lease).await?;
        LatencyHistogram::of(times)
    }
}

/// Nothing listens at its address, and nothing connects to it.
fn instance(service: &str, number: usize, lease: &str) -> InstanceRequest {
    let host = Ipv4Addr::from_bits(Ipv4Addr::new(127, 1, 0, 1).to_bits() + number as u32);
    InstanceRequest {
        service: service.to_owned(),
        address: Some(format!("{host}:8080")),
        metadata: BTreeMap::from([
            ("version".to_owned(), "1.0".to_owned()),
            ("pod".to_owned(), format!("{service}-{number:05x}")),
        ]),
        lease: Some(lease.to_owned()),
        ..InstanceRequest::default()
    }
}

#[cfg(test)]
mod interop {
    use super::*;

    #[tokio::test]
    #[ignore = "tier 2: cargo xtask interop"]
    async fn a_tiny_run_reports_both_sizes() {
        let arguments = SiteArguments {
            instances: 2_000,
            delay: 50,
            changes: 10,
            rest: 2,
        };
        let report = run(&arguments).await.unwrap();
        eprintln!("{report}");
        assert!(report.contains("| 100 |") && report.contains("| 2,000 |"), "{report}");
    }
}
