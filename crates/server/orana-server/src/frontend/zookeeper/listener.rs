//! The listening socket. Accepts connections, enforces the connection limits and closes all connections
//! when the server stops.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use orana_member::panic_policy::Mutex;
use orana_tls::TlsPolicy;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::connection_task;
use super::frontend::ZooKeeperFrontend;

/// Delay after a failed `accept`, for example when no file descriptors are left.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// Maximum time for which a stopping member serves clients that make no pause.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The listening socket with its connection limits.
pub struct ZooKeeperListener {
    listener: TcpListener,
    frontend: Arc<ZooKeeperFrontend>,
    /// `None` if clients do not use TLS.
    tls: Option<Arc<TlsPolicy>>,
    connections_by_address: Arc<Mutex<HashMap<IpAddr, usize>>>,
}

impl ZooKeeperListener {
    /// Serves the connections of `listener` once [`ZooKeeperListener::run`] is called.
    pub fn new(
        listener: TcpListener,
        frontend: Arc<ZooKeeperFrontend>,
        tls: Option<Arc<TlsPolicy>>,
    ) -> ZooKeeperListener {
        ZooKeeperListener {
            listener,
            frontend,
            tls,
            connections_by_address: Arc::default(),
        }
    }

    /// Accepts connections until `stopping` becomes true, then lets busy clients finish, and waits up to
    /// `timeout` for all connections to close.
    pub async fn run(self, mut stopping: watch::Receiver<bool>, timeout: Duration) {
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                accepted = self.listener.accept() => match accepted {
                    Ok((stream, peer)) => self.accept(stream, peer, &mut connections, &stopping),
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a connection; retrying");
                        tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                    }
                },
                Some(_) = connections.join_next(), if !connections.is_empty() => {}
                () = wait_for_stop(&mut stopping) => break,
            }
        }
        drop(self.listener);
        // The clients of a single server have no other place to continue.
        let drain_timeout = if self.frontend.member.has_other_members() {
            DRAIN_TIMEOUT
        } else {
            Duration::ZERO
        };
        self.frontend.stop(drain_timeout);
        let all = async { while connections.join_next().await.is_some() {} };
        if tokio::time::timeout(drain_timeout + timeout, all).await.is_err() {
            tracing::warn!("some ZooKeeper connections did not close in time; they are aborted");
        }
    }

    fn accept(&self, stream: TcpStream, peer: SocketAddr, to: &mut JoinSet<()>, stopping: &watch::Receiver<bool>) {
        let config = &self.frontend.config;
        let mut by_address = self.connections_by_address.lock();
        let of_address = by_address.entry(peer.ip()).or_insert(0);
        let per_address = config.max_connections_per_address;
        let refused = if to.len() >= config.max_connections {
            Some(("max-connections", config.max_connections))
        } else if per_address > 0 && *of_address >= per_address {
            Some(("max-connections-per-address", per_address))
        } else {
            None
        };
        if let Some((limit, value)) = refused {
            if *of_address == 0 {
                by_address.remove(&peer.ip());
            }
            drop(by_address);
            self.frontend.stats.connections_refused.fetch_add(1, Relaxed);
            let frontend = &self.frontend;
            frontend.log_client_error(
                peer,
                format_args!("connection refused: the limit `{limit}` ({value}) is reached"),
            );
            return;
        }
        *of_address += 1;
        drop(by_address);
        self.frontend.stats.connections_accepted.fetch_add(1, Relaxed);
        let seat = ConnectionPermit {
            by_address: self.connections_by_address.clone(),
            address: peer.ip(),
        };
        let frontend = self.frontend.clone();
        let Some(tls) = self.tls.clone() else {
            to.spawn(async move {
                let _seat = seat;
                connection_task::serve(stream.into(), peer, Instant::now(), frontend).await;
            });
            return;
        };
        let (accepted_at, mut stopping) = (Instant::now(), stopping.clone());
        to.spawn(async move {
            let _seat = seat;
            // On the heap, because the handshake would enlarge the state of each open connection.
            let handshake = Box::pin(async {
                tokio::select! {
                    accepted = tls.accept(stream) => Some(accepted),
                    () = wait_for_stop(&mut stopping) => None,
                }
            });
            match handshake.await {
                Some(Ok(stream)) => connection_task::serve(stream, peer, accepted_at, frontend).await,
                Some(Err(error)) => {
                    frontend.stats.connections_dropped.fetch_add(1, Relaxed);
                    frontend.log_client_error(peer, format_args!("client disconnected: {error}"));
                }
                None => {}
            }
        });
    }
}

/// Returns when the server stops.
async fn wait_for_stop(stopping: &mut watch::Receiver<bool>) {
    let _ = stopping.wait_for(|stop| *stop).await;
}

/// Counts a connection of an address. Dropping it releases the count.
struct ConnectionPermit {
    by_address: Arc<Mutex<HashMap<IpAddr, usize>>>,
    address: IpAddr,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        let mut by_address = self.by_address.lock();
        if let Some(count) = by_address.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                by_address.remove(&self.address);
            }
        }
    }
}
