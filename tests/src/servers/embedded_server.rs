//! Orana inside the process of a test, on a runtime of its own. Clients use its real sockets.

use std::io::Write;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use anyhow::{Context, Result, anyhow};
use orana_server::config::{ConfigSources, ServerConfig};
use tokio::sync::oneshot;
use tracing::level_filters::LevelFilter;
use tracing::{Dispatch, dispatcher};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::SubscriberExt;

use crate::host::process::LogFile;

/// A running server. Dropping it stops it.
#[derive(Debug)]
pub(crate) struct EmbeddedServer {
    running: Option<ServerThread>,
}

#[derive(Debug)]
struct ServerThread {
    /// The server stops when this is dropped.
    shutdown: oneshot::Sender<()>,
    thread: JoinHandle<Result<()>>,
}

impl EmbeddedServer {
    /// Starts the server and waits until it accepts connections. It writes its log to `log`.
    pub(crate) fn start(sources: &ConfigSources, log: &LogFile) -> Result<EmbeddedServer> {
        let config = ServerConfig::load(sources)?.config;
        let log = Arc::new(log.open()?);
        let (shutdown, shutdown_requested) = oneshot::channel();
        let (ready, became_ready) = std::sync::mpsc::channel();
        let thread = thread::spawn(move || {
            let runtime = runtime_with_log(log.clone())?;
            let on_ready = |report: &orana_server::ReadyReport| {
                let _ = writeln!(&*log, "{report}");
                let _ = ready.send(());
            };
            let shutdown = async { drop(shutdown_requested.await) };
            Ok(runtime.block_on(orana_server::run(config, shutdown, on_ready))?)
        });
        let mut server = EmbeddedServer {
            running: Some(ServerThread { shutdown, thread }),
        };
        if became_ready.recv().is_err() {
            server.stop()?;
            return Err(anyhow!("the server ended during its start"));
        }
        Ok(server)
    }

    /// Stops the server as SIGTERM does, and waits for its end.
    pub(crate) fn stop(&mut self) -> Result<()> {
        let ServerThread { shutdown, thread } = self.running.take().context("the server is not running")?;
        drop(shutdown);
        thread.join().map_err(|_| anyhow!("the server has panicked"))?
    }
}

impl Drop for EmbeddedServer {
    fn drop(&mut self) {
        // The scenario has its result already.
        let _ = self.stop();
    }
}

/// A runtime whose threads log to `log`, like the calling one. Other tests have other servers in this process.
fn runtime_with_log(log: Arc<std::fs::File>) -> Result<tokio::runtime::Runtime> {
    let levels = Targets::new()
        .with_default(LevelFilter::ERROR)
        .with_target("orana", LevelFilter::INFO);
    let lines = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(log);
    let dispatch = Dispatch::new(tracing_subscriber::registry().with(lines).with(levels));
    // The guard would undo this, and it is meant to last as long as the thread.
    let use_log = move || std::mem::forget(dispatcher::set_default(&dispatch));
    use_log();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .on_thread_start(use_log)
        .enable_all()
        .build();
    Ok(runtime?)
}
