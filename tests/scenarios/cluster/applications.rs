//! Dubbo applications call each other 500 times per second without retries, while the three members of their
//! registry are killed, frozen, restarted and wiped. No call fails, no registration vanishes, and consumers
//! learn of providers that start and stop in the meantime.
//!
//! In the part `releases`, Dubbo 2.7.23 and dubbo-go take part beside 3.3.6, and all failures happen. Tier 2
//! has the chaos test instead.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Result, anyhow, ensure};
use orana_tests::faults::cluster_drill::wait_for_new_voters;
use orana_tests::interop::dubbo::{ConsumerProcess, DubboApplication, DubboRelease, registered_ports, wait_registered};
use orana_tests::{ServerProduct, TestCluster, TestScenario, Tier, TreeClient, run_scenario, tier};

/// Calls of all consumers together.
const CALLS_PER_SECOND: usize = 500;
const TICK: Duration = Duration::from_secs(1);
/// Curator declares a session expired by its own clock.
const SESSION: Duration = Duration::from_secs(12);
/// Limit until a new provider is registered.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(30);
/// Longer than a client waits for a silent server: two thirds of its session.
const FREEZE: Duration = Duration::from_secs(10);

#[tier(upstream, releases)]
fn applications_notice_nothing_when_members_are_lost() {
    let is_long = Tier::current() == Tier::Releases;
    let releases = match is_long {
        true => &[DubboRelease::Java33, DubboRelease::Java27, DubboRelease::Go][..],
        false => &[DubboRelease::Java33],
    };
    let jvms: usize = releases.iter().map(|release| release.jvm_count()).sum();
    run_scenario("cluster-applications", 2 * jvms + 1, |scenario| {
        let product = ServerProduct::under_test();
        let mut cluster = TestCluster::start(scenario, product, 3, TICK)?;
        let mut applications = RunningApplications::start(scenario, &cluster, releases)?;
        let monitor = RegistrationMonitor::start(&cluster, applications.steady_ports(releases))?;

        let (_, leader) = cluster.roles()?;
        cluster.kill(&[leader])?;
        let mut late = applications.java33.start_provider("late")?.ready()?;
        applications.wait_answered_by(&[late.port])?;
        cluster.restart(&[leader])?;
        applications.check_calls("the leader was killed while a provider started")?;

        rolling_restart(&mut cluster)?;
        applications.check_calls("all members were restarted one after the other")?;

        if is_long {
            let (followers, _) = cluster.roles()?;
            cluster.kill(&followers[..1])?;
            thread::sleep(SESSION);
            cluster.restart(&followers[..1])?;
            applications.check_calls("a follower was killed")?;

            let (_, leader) = cluster.roles()?;
            cluster.pause(leader)?;
            thread::sleep(FREEZE);
            cluster.resume(leader)?;
            thread::sleep(SESSION);
            applications.check_calls("the leader was frozen")?;

            let (followers, _) = cluster.roles()?;
            cluster.wipe(followers[0])?;
            if product == ServerProduct::Orana {
                wait_for_new_voters(&mut cluster, 1)?;
            }
            thread::sleep(SESSION);
            applications.check_calls("a member has lost its disk")?;
        }

        // Once it has lost its connection to the registry, dubbo-go 3.3.0 fails calls when a provider stops.
        // It does so with a single ZooKeeper, too.
        applications
            .consumers
            .retain(|(release, _)| *release != DubboRelease::Go);
        ensure!(late.peer.stop(Duration::from_secs(30))?.code().is_some());
        applications.wait_answered_by(&[])?;
        applications.check_calls("a provider has stopped")?;
        monitor.stop()?;
        for address in cluster.addresses() {
            let tree = TreeClient::new(address)?;
            wait_registered(&tree, &applications.ports, REGISTRATION_TIMEOUT)?;
        }
        Ok(())
    });
}

fn rolling_restart(cluster: &mut TestCluster) -> Result<()> {
    let (followers, leader) = cluster.roles()?;
    for member in followers.into_iter().chain([leader]) {
        cluster.terminate(member)?;
        cluster.restart(&[member])?;
    }
    Ok(())
}

/// One provider and one consumer of each release.
struct RunningApplications<'a> {
    java33: DubboApplication<'a>,
    consumers: Vec<(DubboRelease, ConsumerProcess)>,
    /// The ports of the providers.
    ports: Vec<u16>,
    /// The providers, which end with this value.
    _providers: Vec<orana_tests::interop::dubbo::ProviderProcess>,
    counted: Instant,
}

impl<'a> RunningApplications<'a> {
    fn start(
        scenario: &'a TestScenario,
        cluster: &TestCluster,
        releases: &[DubboRelease],
    ) -> Result<RunningApplications<'a>> {
        let rate = CALLS_PER_SECOND / releases.len();
        let application = |release| {
            let registry = connect_string(cluster, release);
            let application = DubboApplication::new(scenario, release, registry).without_centers(SESSION);
            application.argument(format!("rate={rate}"))
        };
        let starting = releases.iter().map(|release| {
            let name = format!("provider-{release}");
            application(*release).start_provider(&name)
        });
        let starting = starting.collect::<Result<Vec<_>>>()?;
        let providers = starting.into_iter().map(|starting| starting.ready());
        let providers = providers.collect::<Result<Vec<_>>>()?;
        let starting = releases.iter().map(|release| {
            let name = format!("consumer-{release}");
            Ok((*release, application(*release).start_consumer(&name)?))
        });
        let starting = starting.collect::<Result<Vec<_>>>()?;
        let consumers = starting.into_iter().map(|(release, one)| Ok((release, one.ready()?)));
        let mut running = RunningApplications {
            java33: application(DubboRelease::Java33),
            consumers: consumers.collect::<Result<_>>()?,
            ports: providers.iter().map(|provider| provider.port).collect(),
            _providers: providers,
            counted: Instant::now(),
        };
        running.wait_answered_by(&[])?;
        for (_, consumer) in &mut running.consumers {
            consumer.take_totals()?;
        }
        running.counted = Instant::now();
        Ok(running)
    }

    /// The ports of the providers whose registrations never change. dubbo-go 3.3.0 deletes and repeats its
    /// registration when it reconnects.
    fn steady_ports(&self, releases: &[DubboRelease]) -> Vec<u16> {
        let providers = releases.iter().zip(&self.ports);
        let steady = providers.filter(|(release, _)| **release != DubboRelease::Go);
        steady.map(|(_, port)| *port).collect()
    }

    /// Waits until all consumers call exactly the providers and those at `more`.
    fn wait_answered_by(&mut self, more: &[u16]) -> Result<()> {
        let start = Instant::now();
        let ports = [&self.ports, more].concat();
        for (release, consumer) in &mut self.consumers {
            // dubbo-go 3.3.0 closes its own listener when it reconnects, and misses later providers.
            if *release != DubboRelease::Go || more.is_empty() {
                consumer.wait_answered_by(&ports)?;
            }
        }
        eprintln!("all consumers call {ports:?} after {:.1?}", start.elapsed());
        Ok(())
    }

    /// Fails if a call has failed since the previous check.
    fn check_calls(&mut self, event: &str) -> Result<()> {
        let elapsed = self.counted.elapsed();
        for (_, consumer) in &mut self.consumers {
            let calls = consumer.ensure_no_failures()?;
            eprintln!("{event}: {}: {calls} in {elapsed:.1?}", consumer.peer.name());
        }
        self.counted = Instant::now();
        Ok(())
    }
}

/// The address of a registry with several members, in the notation of the release.
fn connect_string(cluster: &TestCluster, release: DubboRelease) -> String {
    let addresses = cluster.addresses();
    match release {
        DubboRelease::Go => addresses.join(","),
        _ => format!("zookeeper://{}?backup={}", addresses[0], addresses[1..].join(",")),
    }
}

/// Reads the registrations from each member without a pause.
struct RegistrationMonitor {
    stop: Arc<AtomicBool>,
    threads: Vec<JoinHandle<Result<()>>>,
}

impl RegistrationMonitor {
    /// `expected` are the ports of providers that must always be registered.
    fn start(cluster: &TestCluster, expected: Vec<u16>) -> Result<RegistrationMonitor> {
        let stop = Arc::new(AtomicBool::new(false));
        let reads = Arc::new(AtomicUsize::new(0));
        let watch = |address: String| {
            let (stop, reads, expected) = (stop.clone(), reads.clone(), expected.clone());
            let tree = TreeClient::new(address.as_str())?;
            Ok(thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    // Stopped and frozen members do not answer.
                    if let Ok(found) = registered_ports(&tree) {
                        let missing: Vec<_> = expected.iter().filter(|port| !found.contains(port)).collect();
                        ensure!(missing.is_empty(), "{missing:?} are not registered at {address}");
                        reads.fetch_add(1, Ordering::Relaxed);
                    }
                    thread::sleep(Duration::from_millis(20));
                }
                ensure!(reads.load(Ordering::Relaxed) > 0, "no member has answered");
                Ok(())
            }))
        };
        let threads = cluster.addresses().into_iter().map(watch).collect::<Result<_>>()?;
        Ok(RegistrationMonitor { stop, threads })
    }

    /// Fails if a registration was missing.
    fn stop(self) -> Result<()> {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread.join().map_err(|_| anyhow!("a monitor panicked"))??;
        }
        Ok(())
    }
}
