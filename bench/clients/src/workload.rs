//! The work of each benchmark. A function returns the figures in the order of the table in `main.rs`.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use bench_zookeeper::usage::ResourceUsage;
use orana::Application;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::http_load::{HttpLoad, HttpTarget, request};

const INSTANCES: usize = 100_000;
const INSTANCES_PER_SERVICE: usize = 50;
/// Number of changes that each subscriber learns of.
const CHANGES: usize = 5;
/// `{"zone":"east","version":"1.0"}`
const METADATA: &str = "%7B%22zone%22%3A%22east%22%2C%22version%22%3A%221.0%22%7D";

const REGISTRATIONS: HttpLoad = HttpLoad {
    count: INSTANCES,
    rate: None,
    request: |number| {
        request(
            &format!("POST /nacos/v1/ns/instance?{}&metadata={METADATA}", instance(number)),
            "",
        )
    },
    is_right: |body| body == b"ok",
};

const LIST_LINE: &str = "GET /nacos/v1/ns/instance/list?serviceName=service-0";

const PLAIN_LISTS: HttpLoad = HttpLoad {
    count: 200_000,
    rate: None,
    request: |_| request(LIST_LINE, ""),
    is_right: is_whole_list,
};

/// nacos-client 1.4 offers these encodings with each request.
const JAVA_LISTS: HttpLoad = HttpLoad {
    request: |_| {
        [
            LIST_LINE,
            " HTTP/1.1\r\nHost: 127.0.0.1:8848\r\nAccept-Encoding: gzip,deflate,sdch\r\n\r\n",
        ]
        .concat()
    },
    ..PLAIN_LISTS
};

pub(crate) fn run(name: &str, target: HttpTarget) -> Result<Vec<f64>> {
    let mut runtime = match name {
        "beats" | "memory" => tokio::runtime::Builder::new_current_thread(),
        // One thread cannot ask for lists or decode pushes as fast as Orana sends them.
        _ => tokio::runtime::Builder::new_multi_thread(),
    };
    runtime.enable_all().build()?.block_on(async {
        match name {
            "registrations" => throughput(REGISTRATIONS, target).await,
            "lists" => lists(JAVA_LISTS, target).await,
            "plain-lists" => lists(PLAIN_LISTS, target).await,
            "beats" => beats(target).await,
            "pushes" => pushes(target).await,
            "memory" => memory(target).await,
            _ => bail!("unknown benchmark `{name}`"),
        }
    })
}

pub(crate) fn idle(process: u32, log: &str) -> Result<Vec<f64>> {
    let ready = log
        .lines()
        .find_map(|line| line.strip_prefix("ready ")?.rsplit(' ').next()?.strip_suffix("ms"));
    std::thread::sleep(Duration::from_secs(2));
    Ok(vec![
        ready.context("no `ready` line")?.parse()?,
        memory_bytes(process, "VmRSS:")? / 1e6,
        memory_bytes(process, "VmHWM:")? / 1e6,
    ])
}

/// The parameters that identify an instance.
fn instance(number: usize) -> String {
    let (service, [_, a, b, c]) = (number / INSTANCES_PER_SERVICE, (number as u32).to_be_bytes());
    format!("serviceName=DEFAULT_GROUP%40%40service-{service}&ip=127.{a}.{b}.{c}&port=8080")
}

async fn throughput(load: HttpLoad, target: HttpTarget) -> Result<Vec<f64>> {
    let usage = load.run(target).await?;
    let each = |time| ResourceUsage::micros_each(time, load.count as u64);
    Ok(vec![1000.0 / each(usage.wall), each(usage.server), each(usage.loader)])
}

async fn lists(load: HttpLoad, target: HttpTarget) -> Result<Vec<f64>> {
    HttpLoad {
        count: INSTANCES_PER_SERVICE,
        ..REGISTRATIONS
    }
    .run(target)
    .await?;
    throughput(load, target).await
}

/// Whether a body has the size of the list. The last field of the format gzip is the size of its content.
fn is_whole_list(body: &[u8]) -> bool {
    let size = match body {
        [0x1f, 0x8b, .., a, b, c, d] => u32::from_le_bytes([*a, *b, *c, *d]) as usize,
        _ => body.len(),
    };
    size > 200 * INSTANCES_PER_SERVICE
}

async fn beats(target: HttpTarget) -> Result<Vec<f64>> {
    REGISTRATIONS.run(target).await?;
    let load = HttpLoad {
        count: INSTANCES,
        rate: Some(20_000),
        request: |number| request(&format!("PUT /nacos/v1/ns/instance/beat?{}", instance(number)), ""),
        is_right: |body| body.windows(5).any(|code| code == b"10200"),
    };
    let usage = load.run(target).await?;
    Ok(vec![
        load.count as f64 / usage.wall.as_secs_f64() / 1000.0,
        usage.server.div_duration_f64(usage.wall),
    ])
}

/// From the start of a registration until each subscriber has decoded the new list.
async fn pushes(target: HttpTarget) -> Result<Vec<f64>> {
    let mut subscribers = JoinSet::new();
    for _ in 0..1000 {
        let application = Application::new("subscriber").registry(&format!("nacos://127.0.0.1:{}", target.port));
        let mut watch = application.instances("service-0").await?;
        subscribers.spawn(async move {
            let (mut times, mut known) = ([Instant::now(); CHANGES], 0);
            for (number, time) in times.iter_mut().enumerate() {
                // One message can contain two changes.
                while known <= number {
                    known = watch.changed().await.len();
                }
                *time = Instant::now();
            }
            // The watch stays, because its end would delay the other subscribers.
            (times, watch)
        });
    }
    let mut starts = Vec::new();
    for number in 0..CHANGES {
        sleep(Duration::from_millis(1200)).await;
        starts.push(Instant::now());
        let path = format!("/nacos/v1/ns/instance?{}", instance(number));
        tokio::task::spawn_blocking(move || orana_tests::http::request(target.port, "POST", &path, "", "")).await??;
    }
    let mut delays = Vec::new();
    for (times, _watch) in timeout(Duration::from_secs(10), subscribers.join_all()).await? {
        delays.extend(
            times
                .iter()
                .zip(&starts)
                .map(|(time, start)| (*time - *start).as_secs_f64() * 1000.0),
        );
    }
    delays.sort_by(f64::total_cmp);
    Ok(vec![delays[delays.len() / 2], delays[delays.len() * 99 / 100]])
}

async fn memory(target: HttpTarget) -> Result<Vec<f64>> {
    let load = HttpLoad {
        count: 1_000_000,
        rate: None,
        request: |number| {
            let service = number / INSTANCES_PER_SERVICE;
            let names =
                format!(r#""service":"service-{service}","id":"{number:020}","address":"host-{number:010}:8080""#);
            request(
                "POST /v1/instances",
                &format!(r#"{{{names},"metadata":{{"zone":"east","version":"1.0"}},"ttl":"1h"}}"#),
            )
        },
        is_right: |body| body.starts_with(b"{\"id\""),
    };
    let before = memory_bytes(target.process, "VmRSS:")?;
    load.run(target).await?;
    // Snapshots and the log need memory for some seconds.
    sleep(Duration::from_secs(15)).await;
    Ok(vec![
        (memory_bytes(target.process, "VmRSS:")? - before) / load.count as f64,
    ])
}

fn memory_bytes(process: u32, field: &str) -> Result<f64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status"))?;
    let kilobytes = status
        .lines()
        .find_map(|line| line.strip_prefix(field)?.strip_suffix("kB"));
    Ok(kilobytes.context("no such field")?.trim().parse::<f64>()? * 1024.0)
}
