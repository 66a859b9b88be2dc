//! Connects the ZooKeeper client to servers with TLS. The client knows plain TCP only: its own support for
//! TLS would add a second library of cryptographic algorithms. Therefore it connects to a port on loopback
//! for each server, and the relay encrypts what passes.
//!
//! The relay uses the certificate of this process, so it serves no process of another user.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use orana_tls::{TlsClient, TlsClientFiles, TlsClientStream, is_trusted_process};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::backend::server_address::ServerAddress;

/// Timeout for a connection to a server, and then for the handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Timeout for the end of a connection.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Delay after a failed `accept`, for example when no file descriptors are left.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(50);

/// The ports on loopback. Dropping it closes them with their connections.
pub(super) struct TlsRelay {
    /// One address for each server, separated by commas.
    pub(super) addresses: String,
    closing: watch::Sender<bool>,
    ports: JoinSet<()>,
}

impl TlsRelay {
    /// Opens one port for each server.
    pub(super) async fn start(servers: &[ServerAddress], files: &TlsClientFiles) -> io::Result<TlsRelay> {
        let (mut addresses, mut ports, closing) = (Vec::new(), JoinSet::new(), watch::Sender::new(false));
        for server in servers {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
            addresses.push(listener.local_addr()?.to_string());
            ports.spawn(accept(listener, server.clone(), files.clone(), closing.subscribe()));
        }
        Ok(TlsRelay {
            addresses: addresses.join(","),
            closing,
            ports,
        })
    }

    /// Waits until the servers have received what the client has sent before its end.
    pub(super) async fn close(mut self) {
        self.closing.send_replace(true);
        let ended = async { while self.ports.join_next().await.is_some() {} };
        if timeout(CLOSE_TIMEOUT, ended).await.is_err() {
            tracing::debug!("a connection with TLS did not close within {CLOSE_TIMEOUT:?}");
        }
    }
}

/// Connects to `server` and waits for an answer. A server that misses the certificate of this client says so
/// only after the handshake.
pub(super) async fn check(server: &ServerAddress, files: &TlsClientFiles) -> io::Result<()> {
    let mut stream = connect(server, files).await?;
    stream.write_all(b"ruok").await?;
    // Some servers refuse this question with a sentence, which is an answer, too.
    stream.read(&mut [0; 64]).await.map(drop)
}

async fn accept(
    listener: TcpListener,
    server: ServerAddress,
    files: TlsClientFiles,
    mut closing: watch::Receiver<bool>,
) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => {
                    let (server, files) = (server.clone(), files.clone());
                    connections.spawn(async move {
                        // The client notices the closed connection and reconnects. If that fails for the
                        // whole session, the next session reports the reason.
                        if let Err(error) = relay(stream, &server, &files).await {
                            tracing::debug!(%server, %error, "connection with TLS failed");
                        }
                    });
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection of the ZooKeeper client; retrying");
                    sleep(ACCEPT_RETRY_DELAY).await;
                }
            },
            Some(_) = connections.join_next() => {}
            () = wait_for_close(&mut closing) => break,
        }
    }
    while connections.join_next().await.is_some() {}
}

async fn wait_for_close(closing: &mut watch::Receiver<bool>) {
    // An error means that the relay was dropped, which ends this task, too.
    let _ = closing.wait_for(|closing| *closing).await;
}

/// Passes all bytes in both directions until one side ends.
async fn relay(mut client: TcpStream, server: &ServerAddress, files: &TlsClientFiles) -> io::Result<()> {
    if !is_trusted_process(client.peer_addr()?, client.local_addr()?)? {
        let message = "refused a connection that is closed already or belongs to another user";
        tracing::warn!(%server, "{message}");
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, message));
    }
    client.set_nodelay(true)?;
    let server = connect(server, files).await?;
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = tokio::io::split(server);
    tokio::select! {
        sent = copy(&mut from_client, &mut to_server) => {
            sent?;
            // The last request may be the end of the session, which the server must receive.
            let ended = async {
                to_server.shutdown().await?;
                copy(&mut from_server, &mut sink()).await.map(drop)
            };
            timeout(CLOSE_TIMEOUT, ended).await.unwrap_or(Ok(()))
        }
        received = copy(&mut from_server, &mut to_client) => received.map(drop),
    }
}

/// Connects to `server` and makes the handshake. The files are read each time, so that renewed certificates
/// are used.
async fn connect(server: &ServerAddress, files: &TlsClientFiles) -> io::Result<TlsClientStream> {
    let client = TlsClient::load(files).map_err(io::Error::other)?;
    let no_response = |_| io::Error::new(io::ErrorKind::TimedOut, "no response");
    let stream = TcpStream::connect((&*server.host, server.port));
    let stream = timeout(CONNECT_TIMEOUT, stream).await.map_err(no_response)??;
    stream.set_nodelay(true)?;
    let handshake = client.connect(&server.host, stream);
    timeout(CONNECT_TIMEOUT, handshake).await.map_err(no_response)?
}
