//! Two well-behaved clients beside a hostile one: one pings, and one writes. The server must keep answering them,
//! so that they keep their connections and sessions.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use orana_wire::zookeeper::ClientRequest;

use crate::clients::{raw_client::RawClient, requests};
use crate::servers::test_server::TestServer;

const SESSION_MS: i32 = 10_000;
/// A ZooKeeper client gives its connection up after two thirds of its session timeout without an answer.
const READ_TIMEOUT: Duration = Duration::from_millis(SESSION_MS as u64 * 2 / 3);
const INTERVAL: Duration = Duration::from_millis(10);

/// The running clients.
#[derive(Debug)]
pub struct Bystanders {
    stopped: Arc<AtomicBool>,
    /// Each returns its longest wait.
    clients: [JoinHandle<Result<Duration>>; 2],
}

impl Bystanders {
    /// Connects the clients.
    pub fn start(server: &TestServer) -> Result<Bystanders> {
        let stopped = Arc::new(AtomicBool::new(false));
        let repeat = |request: ClientRequest<'static>| -> Result<_> {
            let client = RawClient::connect(server.port(), SESSION_MS)?;
            let stopped = stopped.clone();
            Ok(thread::spawn(move || repeat_until_stopped(client, &request, &stopped)))
        };
        let clients = [
            repeat(ClientRequest::Ping)?,
            repeat(requests::set_data("/missing", b""))?,
        ];
        Ok(Bystanders { stopped, clients })
    }

    /// Stops the clients, and describes their longest wait. Fails if a real client would have lost its connection.
    pub fn ensure_undisturbed(self) -> Result<String> {
        self.stopped.store(true, Ordering::Relaxed);
        let mut longest = Duration::ZERO;
        for client in self.clients {
            longest = longest.max(client.join().map_err(|_| anyhow!("a bystander has panicked"))??);
        }
        ensure!(longest < READ_TIMEOUT, "another client got no answer for {longest:.1?}");
        Ok(format!("other clients waited for at most {longest:.1?}"))
    }
}

fn repeat_until_stopped(mut client: RawClient, request: &ClientRequest<'_>, stopped: &AtomicBool) -> Result<Duration> {
    let mut longest = Duration::ZERO;
    while !stopped.load(Ordering::Relaxed) {
        let start = Instant::now();
        client.call(request).context("the request of a bystander has failed")?;
        longest = longest.max(start.elapsed());
        thread::sleep(INTERVAL);
    }
    client.close()?;
    Ok(longest)
}
