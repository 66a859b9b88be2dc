//! Sends numbered HTTP/1.1 requests over persistent connections, one request at a time on each. It writes the
//! requests beforehand and parses as little as possible, because it shares the processors with the server.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bench_zookeeper::usage::{ResourceUsage, UsageMeter};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

const CONNECTIONS: usize = 256;

/// A server under load.
#[derive(Clone, Copy)]
pub(crate) struct HttpTarget {
    pub(crate) port: u16,
    pub(crate) process: u32,
}

/// The requests of one measurement.
#[derive(Clone, Copy)]
pub(crate) struct HttpLoad {
    pub(crate) count: usize,
    /// Requests per second; `None` sends as fast as the server answers.
    pub(crate) rate: Option<u32>,
    /// Returns the request with a number.
    pub(crate) request: fn(usize) -> String,
    /// Checks the body of a response.
    pub(crate) is_right: fn(&[u8]) -> bool,
}

/// `line` is method and path.
pub(crate) fn request(line: &str, body: &str) -> String {
    format!(
        "{line} HTTP/1.1\r\nHost: 127.0.0.1:8848\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

impl HttpLoad {
    pub(crate) async fn run(self, target: HttpTarget) -> Result<ResourceUsage> {
        let requests: Arc<[String]> = (0..self.count).map(self.request).collect();
        let mut streams = Vec::new();
        for _ in 0..CONNECTIONS.min(self.count) {
            streams.push(TcpStream::connect(("127.0.0.1", target.port)).await?);
        }
        let (meter, start, next) = (UsageMeter::start(&[target.process])?, Instant::now(), Arc::default());
        let senders: JoinSet<_> = streams
            .into_iter()
            .map(|stream| self.send(stream, start, Arc::clone(&requests), Arc::clone(&next)))
            .collect();
        senders.join_all().await.into_iter().collect::<Result<()>>()?;
        meter.stop()
    }

    async fn send(
        self,
        mut stream: TcpStream,
        start: Instant,
        requests: Arc<[String]>,
        next: Arc<AtomicUsize>,
    ) -> Result<()> {
        let mut buffer = Vec::with_capacity(64 << 10);
        while let number = next.fetch_add(1, Ordering::Relaxed)
            && let Some(request) = requests.get(number)
        {
            if let Some(rate) = self.rate {
                sleep_until(start + Duration::from_secs(number as u64) / rate).await;
            }
            stream.write_all(request.as_bytes()).await?;
            buffer.clear();
            let body = loop {
                ensure!(
                    stream.read_buf(&mut buffer).await? > 0,
                    "the server has closed the connection"
                );
                if let Some(body) = complete_body(&buffer)? {
                    break body;
                }
            };
            ensure!(
                buffer.starts_with(b"HTTP/1.1 20") && (self.is_right)(body),
                "unexpected response: {:.500}",
                String::from_utf8_lossy(&buffer)
            );
        }
        Ok(())
    }
}

fn complete_body(response: &[u8]) -> Result<Option<&[u8]>> {
    let Some(end) = response.windows(4).position(|bytes| bytes == b"\r\n\r\n") else {
        return Ok(None);
    };
    let length = std::str::from_utf8(&response[..end])?
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "));
    let length: usize = length.context("a response without `content-length`")?.parse()?;
    Ok(response.get(end + 4..end + 4 + length))
}
