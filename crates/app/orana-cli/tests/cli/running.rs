//! A running `orana server` for tests, on free ports and with its own data directory.

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

/// The limit for anything that a test waits for. Only a fault reaches it, even on a busy host.
pub(crate) const WAIT_LIMIT: Duration = Duration::from_secs(60);

/// Waits until the condition holds.
pub(crate) fn eventually(what: &str, mut is_true: impl FnMut() -> bool) {
    let start = Instant::now();
    while !is_true() {
        assert!(start.elapsed() < WAIT_LIMIT, "timeout while waiting for {what}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// Sends a signal to a child process.
pub(crate) fn send_signal(process: &Child, signal: Signal) {
    kill_process(Pid::from_child(process), signal).expect("the process exists");
}

/// An address for a server that is started later. Its port is below those that the system assigns, so a
/// server with the port 0 cannot get it meanwhile.
pub(crate) fn free_address() -> String {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let next = || 10_000 + (std::process::id() % 100 * 100 + TAKEN.fetch_add(1, Ordering::Relaxed)) % 10_000;
    let mut addresses = (0..10_000).map(|_| format!("127.0.0.1:{}", next()));
    addresses
        .find(|address| TcpListener::bind(address).is_ok())
        .expect("a free port")
}

/// A server process. It is killed when dropped.
pub(crate) struct Server {
    process: Child,
    /// Its `ready` line.
    ready: String,
}

impl Server {
    /// Starts the server with additional settings and waits for its `ready` line.
    pub(crate) fn start(name: &str, settings: &[&str]) -> Server {
        let data = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(name);
        let _ = fs::remove_dir_all(&data);
        Server::start_with_data(&data, settings)
    }

    /// Starts the server with the data of an earlier one.
    pub(crate) fn start_with_data(data: &Path, settings: &[&str]) -> Server {
        // Their default addresses would conflict with those of other tests.
        let unused_ports = ["--nacos", "--eureka"]
            .into_iter()
            .filter(|flag| !settings.contains(flag));
        let mut process = Command::new(env!("CARGO_BIN_EXE_orana"))
            .args(["server", "--config", "/dev/null", "--zookeeper", "127.0.0.1:0"])
            .args(unused_ports.flat_map(|flag| [flag, "off"]))
            .arg("--data")
            .arg(data)
            .args(settings)
            .env_clear()
            .stderr(Stdio::piped())
            .spawn()
            .expect("the server starts");
        let mut lines = BufReader::new(process.stderr.take().expect("standard error")).lines();
        let mut log = String::new();
        let ready = lines
            .by_ref()
            .map_while(Result::ok)
            .inspect(|line| log.extend([line, "\n"]))
            .find(|line| line.starts_with("ready zookeeper="));
        // Keep reading, so that the server never blocks on a full pipe.
        thread::spawn(move || lines.count());
        let server = Server {
            process,
            ready: ready.unwrap_or_default(),
        };
        assert!(
            !server.ready.is_empty(),
            "the server exited before it was ready:\n{log}"
        );
        server
    }

    /// Starts the members of a new cluster with additional settings.
    pub(crate) fn start_cluster(name: &str, count: usize, settings: &[&str]) -> Vec<Server> {
        let peers: Vec<_> = (0..count).map(|_| free_address()).collect();
        let all = peers.join(",");
        thread::scope(|scope| {
            let start = |peer: &String| {
                let (name, peer, all) = (format!("{name}-{}", peer.replace(':', "-")), peer.clone(), all.clone());
                scope.spawn(move || {
                    let own = ["--peer", &peer, "--peers", &all];
                    Server::start(&name, &[&own, settings].concat())
                })
            };
            let starting: Vec<_> = peers.iter().map(start).collect();
            let started = starting.into_iter().map(|member| member.join().expect("a member"));
            started.collect()
        })
    }

    /// The address of a protocol from the `ready` line.
    pub(crate) fn address(&self, protocol: &str) -> &str {
        let is_protocol = |word: &&str| word.split_once('=').is_some_and(|(name, _)| name == protocol);
        let word = self.ready.split(' ').find(is_protocol).expect("an enabled protocol");
        word.split_once('=').map_or("", |(_, address)| address)
    }

    pub(crate) fn signal(&self, signal: Signal) {
        send_signal(&self.process, signal);
    }

    /// Waits for the end of the process.
    pub(crate) fn ends(&mut self) -> ExitStatus {
        eventually("the end of the server", || {
            self.process.try_wait().expect("its status").is_some()
        });
        self.process.wait().expect("its status")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Fails if the process has already exited.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
