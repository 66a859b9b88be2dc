//! The stream of one client. Sends the requests of the server, and receives setup and acknowledgments. The
//! connection counts as open as long as this stream exists.

use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::Stream;
use orana_core::{GrpcStatus, MessageStream, RpcError};
use orana_wire::nacos::{ClientMessage, Payload};
use tokio::time::Sleep;

use super::channel::ClientChannel;
use super::client_connection::ClientConnection;
use super::push_queue::{Push, PushQueue};
use super::response::AcceptedEncoding;

/// Time in which a client describes itself.
const SETUP_TIMEOUT: Duration = Duration::from_secs(20);

/// Both directions of the stream. Its messages for the client have their gRPC prefix.
pub(super) struct ClientStream {
    channel: Arc<ClientChannel>,
    /// The trusted proxy through which the connection has come.
    proxy: Option<IpAddr>,
    messages: MessageStream,
    pushes: Arc<PushQueue>,
    state: StreamState,
}

enum StreamState {
    /// The client has not described itself yet.
    New(Pin<Box<Sleep>>),
    Open(Arc<ClientConnection>),
}

impl ClientStream {
    pub(super) fn new(
        channel: Arc<ClientChannel>,
        proxy: Option<IpAddr>,
        encoding: AcceptedEncoding,
        messages: MessageStream,
    ) -> ClientStream {
        ClientStream {
            pushes: Arc::new(PushQueue::new(channel.adapter.traffic.clone(), encoding)),
            channel,
            proxy,
            messages,
            state: StreamState::New(Box::pin(tokio::time::sleep(SETUP_TIMEOUT))),
        }
    }

    /// Processes a message of the client. Returns false if the server rejects it.
    fn receive(&mut self, message: &[u8]) -> bool {
        let read = Payload::read(message).and_then(|payload| Ok((ClientMessage::read(&payload)?, payload)));
        let (message, payload) = match read {
            Ok(read) => read,
            Err(error) => {
                tracing::debug!(peer = %self.channel.peer, %error, "a message of a Nacos client cannot be read");
                return false;
            }
        };
        match (message, &self.state) {
            (ClientMessage::Setup(setup), StreamState::New(_)) => {
                if self.channel.adapter.connections.is_stopping() || self.channel.adapter.member.removal().is_some() {
                    return false;
                }
                if setup.expects_abilities {
                    self.pushes.push(Push::Abilities);
                }
                let address = payload.metadata.map(|metadata| metadata.client_ip).unwrap_or_default();
                let connection = ClientConnection::new(
                    &self.channel.adapter,
                    self.channel.peer,
                    self.proxy,
                    &address,
                    setup,
                    self.pushes.clone(),
                );
                tracing::debug!(peer = %self.channel.peer, client = connection.setup.client_version, "a Nacos client has connected");
                self.channel.adapter.connections.insert(connection.clone());
                *self.channel.connection.lock() = Some(connection.clone());
                self.state = StreamState::Open(connection);
            }
            (ClientMessage::Acknowledgement { request_id, is_success }, StreamState::Open(connection)) => {
                connection.hear();
                self.pushes.acknowledge(&request_id, is_success);
            }
            (_, StreamState::Open(connection)) => connection.hear(),
            (_, StreamState::New(_)) => return false,
        }
        true
    }
}

impl Stream for ClientStream {
    type Item = Result<Bytes, RpcError>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = &mut *self;
        while let Poll::Ready(received) = Pin::new(&mut this.messages).poll_next(context) {
            match received {
                Some(Ok(message)) if this.receive(&message) => {}
                Some(Ok(_)) => return closed(),
                Some(Err(_)) => return Poll::Ready(None),
                None => {
                    if let StreamState::Open(connection) = &this.state {
                        connection.note_stream_closed();
                    }
                    return Poll::Ready(None);
                }
            }
        }
        if let StreamState::New(timer) = &mut this.state
            && timer.as_mut().poll(context).is_ready()
        {
            return closed();
        }
        match ready!(this.pushes.poll_next(context, Instant::now())) {
            Some(message) => Poll::Ready(Some(Ok(message))),
            None => closed(),
        }
    }
}

/// Ends the stream with an error, so that the client connects again. Some clients do not notice another end.
fn closed() -> Poll<Option<Result<Bytes, RpcError>>> {
    let error = RpcError::from_status(GrpcStatus::UNAVAILABLE, "the server has closed the connection");
    Poll::Ready(Some(Err(error)))
}

impl Drop for ClientStream {
    fn drop(&mut self) {
        if let StreamState::Open(connection) = &self.state {
            // A later stream of the same channel may have replaced this one.
            let is_own = |current: &mut Arc<ClientConnection>| Arc::ptr_eq(current, connection);
            self.channel.connection.lock().take_if(is_own);
            if let Some(lease) = connection.lease() {
                self.channel
                    .adapter
                    .catalog
                    .record_closed_connection(lease, connection.fingerprint());
            }
            self.channel.adapter.connections.remove(connection);
        }
    }
}
