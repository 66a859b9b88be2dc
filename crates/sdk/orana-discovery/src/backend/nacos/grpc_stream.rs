//! The bidirectional gRPC stream of a connection: the server pushes, and the client acknowledges.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::Stream;
use orana_core::BoxFuture;
use orana_wire::nacos::Payload;
use tokio::sync::mpsc::{self, error::TrySendError};
use tonic::Streaming;

use super::error::NacosRequestError;

/// The maximum number of messages for which the server has no room. One acknowledgment is sent for each
/// service, and all services can change at once.
const MAX_QUEUED_MESSAGES: usize = 16_384;

/// A call that waits for the head of its response.
type PendingCall = BoxFuture<'static, Result<Streaming<Payload>, NacosRequestError>>;

/// A running stream. Dropping it ends the call.
pub(super) struct GrpcStream {
    outgoing: mpsc::Sender<Payload>,
    /// Nacos sends the head with its first push, which may never come.
    call: PendingCall,
    /// `None` until the head has arrived.
    incoming: Option<Box<Streaming<Payload>>>,
}

/// The messages of the client, as the request of the call.
pub(super) struct OutgoingMessages(mpsc::Receiver<Payload>);

impl GrpcStream {
    pub(super) fn new(start_call: impl FnOnce(OutgoingMessages) -> PendingCall) -> GrpcStream {
        let (outgoing, queued) = mpsc::channel(MAX_QUEUED_MESSAGES);
        GrpcStream {
            outgoing,
            call: start_call(OutgoingMessages(queued)),
            incoming: None,
        }
    }

    /// Queues a message.
    ///
    /// # Errors
    /// The stream has ended, or the server does not read it.
    pub(super) fn send(&self, message: Payload) -> Result<(), NacosRequestError> {
        let reason = match self.outgoing.try_send(message) {
            Ok(()) => return Ok(()),
            Err(TrySendError::Full(_)) => "the server does not read acknowledgements",
            Err(TrySendError::Closed(_)) => "the stream is closed",
        };
        Err(NacosRequestError::Lost(reason.to_owned()))
    }

    /// The next message of the server; `None` if it has ended the call with success. Cancel safe. Must not
    /// be called after the end or an error.
    pub(super) async fn receive(&mut self) -> Result<Option<Payload>, NacosRequestError> {
        let incoming = match &mut self.incoming {
            Some(incoming) => incoming,
            missing => missing.insert(Box::new((&mut self.call).await?)),
        };
        Ok(incoming.message().await?)
    }
}

impl Stream for OutgoingMessages {
    type Item = Payload;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Payload>> {
        self.0.poll_recv(context)
    }
}
