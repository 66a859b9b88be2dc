//! Measures the API and the console with 10,000 services of 100 instances, while 1,000 changes arrive each
//! second. The times include the connection of the client. Also measures how much the index slows writes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use orana_tests::admin_client::{AdminClient, keep_alive, register_all, registration_path};
use orana_tests::frontends::FrontendPorts;
use orana_tests::raw_client::{RawClient, ReceivedFrame, WAIT_TIMEOUT};
use orana_tests::requests::{self, NodeMode};

const SERVICES: usize = 10_000;
const CHANGES_PER_BATCH: usize = 20;
/// Each writer of a burst adds one provider to each service.
const WRITERS: usize = 4;
const BURSTS: usize = 25;
/// The same before each burst, and longer than the index needs to catch up.
const BURST_PAUSE: Duration = Duration::from_millis(1200);
/// The index and the journal ignore a directory with this name. It is as long as `providers`.
const UNINDEXED: &str = "unindexed";

/// Each application has ten services on its own hosts.
fn provider(service: usize, instance: usize) -> String {
    let application = service / 10;
    let address = format!("10.{}.{}.{instance}:20880", application / 250, application % 250);
    registration_path(
        &format!("org.example.Task{service}"),
        &address,
        &format!("application=shop-{application}&release=3.3.6"),
    )
}

/// The 99th percentile in milliseconds. Each request has another number in place of `N`.
fn time_requests(api: &AdminClient, path: &str, count: usize) -> Result<f64> {
    let mut times = Vec::new();
    for number in 0..count {
        std::thread::sleep(Duration::from_millis(10));
        let start = Instant::now();
        api.expect(200, &format!("GET {}", path.replace('N', &number.to_string())), "")?;
        times.push(start.elapsed());
    }
    times.sort();
    Ok(times[count * 99 / 100 - 1].as_secs_f64() * 1e3)
}

/// Returns the session that owns the providers.
fn register_fleet(ports: FrontendPorts) -> Result<RawClient> {
    let mut client = RawClient::connect(ports.zookeeper, 40_000)?;
    for first in (0..SERVICES).step_by(10) {
        register_all(
            &mut client,
            &Vec::from_iter((0..1_000).map(|index| provider(first + index / 100, index % 100))),
        )?;
    }
    Ok(client)
}

/// Keeps up to a hundred requests pending.
fn create_all(client: &mut RawClient, paths: &[String]) -> Result<()> {
    for batch in paths.chunks(100) {
        for path in batch {
            client.queue(&requests::create(path, b"", NodeMode::Persistent));
        }
        client.flush()?;
        for _ in batch {
            let frame = client.receive(WAIT_TIMEOUT)?;
            let is_ok = matches!(&frame, ReceivedFrame::Reply(reply) if reply.is_ok());
            ensure!(is_ok, "a write has failed: {frame:?}");
        }
    }
    Ok(())
}

/// Thousands of creates per second in the directories with this name.
fn write_burst(port: u16, directory: &str, burst: usize) -> Result<f64> {
    let prepare = |writer| {
        let path = |service| provider(service, 100 + burst * WRITERS + writer).replace("providers", directory);
        Ok((
            RawClient::connect(port, 40_000)?,
            Vec::from_iter((0..SERVICES).map(path)),
        ))
    };
    let mut writers: Vec<_> = (0..WRITERS).map(prepare).collect::<Result<_>>()?;
    let start = Instant::now();
    std::thread::scope(|scope| {
        let threads: Vec<_> = writers
            .iter_mut()
            .map(|(client, paths)| scope.spawn(|| create_all(client, paths)))
            .collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().map_err(|_| anyhow!("a writer has panicked"))?)
    })?;
    Ok((WRITERS * SERVICES) as f64 / start.elapsed().as_secs_f64() / 1e3)
}

/// Writes the same names at full speed, in turns into directories that the index ignores and into those that
/// it follows. Returns the medians of both speeds and of the loss in per cent.
pub(crate) fn index_cost(ports: FrontendPorts) -> Result<Vec<f64>> {
    let (mut client, api) = (register_fleet(ports)?, AdminClient::new(ports.http));
    let ignored = (0..SERVICES).map(|service| format!("/dubbo/org.example.Task{service}/{UNINDEXED}"));
    create_all(&mut client, &Vec::from_iter(ignored))?;
    keep_alive(client);
    let mut rounds = Vec::new();
    for burst in 0..BURSTS {
        let measure = |directory| {
            // Index and log catch up, so that the work for one burst does not slow the next one.
            let start = Instant::now();
            api.get("services")?;
            std::thread::sleep(BURST_PAUSE.saturating_sub(start.elapsed()));
            write_burst(ports.zookeeper, directory, burst)
        };
        let (without, with) = if burst % 2 == 0 {
            (measure(UNINDEXED)?, measure("providers")?)
        } else {
            let with = measure("providers")?;
            (measure(UNINDEXED)?, with)
        };
        rounds.push(vec![without, with, 100.0 * (1.0 - with / without)]);
    }
    Ok((0..3).map(|figure| crate::median(&rounds, figure)).collect())
}

pub(crate) fn run(ports: FrontendPorts) -> Result<Vec<f64>> {
    let (mut client, api) = (register_fleet(ports)?, AdminClient::new(ports.http));
    api.get("services")?;
    let is_done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            let (start, mut changes) = (Instant::now(), 0);
            while !is_done.load(Ordering::Relaxed) {
                let batch = (changes..changes + CHANGES_PER_BATCH)
                    .map(|change| provider(change % SERVICES, 100 + change / SERVICES));
                register_all(&mut client, &Vec::from_iter(batch))?;
                changes += CHANGES_PER_BATCH;
                std::thread::sleep(Duration::from_millis(changes as u64).saturating_sub(start.elapsed()));
            }
            Ok(changes as f64 / start.elapsed().as_secs_f64())
        });
        let requests = [
            ("/v1/search?q=taskN", 500),
            ("/v1/services?q=shop-N", 500),
            ("/v1/search?q=10.1.N.7", 200),
            ("/", 100),
            ("/services", 100),
            ("/applications", 100),
            ("/services/org.example.TaskN::", 100),
        ];
        let times = requests.map(|(path, count)| time_requests(&api, path, count));
        is_done.store(true, Ordering::Relaxed);
        times
            .into_iter()
            .chain([writer.join().map_err(|_| anyhow!("the writer has panicked"))?])
            .collect()
    })
}
