//! Measures the API and the console with 10,000 services of 100 instances, while 1,000 changes arrive each
//! second. The times include the connection of the client.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};
use orana_interop::admin_client::{AdminClient, register_all, registration_path};
use orana_interop::frontends::FrontendPorts;
use orana_interop::raw_client::RawClient;

const SERVICES: usize = 10_000;
const CHANGES_PER_BATCH: usize = 20;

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

pub(crate) fn run(ports: FrontendPorts) -> Result<Vec<f64>> {
    let (mut client, api) = (
        RawClient::connect(ports.zookeeper, 40_000)?,
        AdminClient::new(ports.http),
    );
    for first in (0..SERVICES).step_by(10) {
        register_all(
            &mut client,
            &Vec::from_iter((0..1_000).map(|index| provider(first + index / 100, index % 100))),
        )?;
    }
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
