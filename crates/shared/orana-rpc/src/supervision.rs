//! Lets a program that accepts connections itself bound what they cost, over all of its ports. The server reports
//! calls and buffered bytes, and obeys; it does not know the limits.
//!
//! See [`RpcServer::without_port`](crate::dubbo::RpcServer::without_port) and [`serve_direct`](crate::triple::serve_direct).

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use http::{HeaderMap, Request};
use orana_core::BoxFuture;

/// Watches one connection.
pub trait ConnectionSupervisor: Debug + Send + Sync {
    /// Admits a call. `headers` are those of a call over HTTP/2.
    ///
    /// # Errors
    /// The reason for a rejection, which the caller receives.
    fn admit_call(self: Arc<Self>, headers: Option<&HeaderMap>) -> Result<CallPermit, String>;

    /// Creates a claim of no bytes.
    fn claim(&self, direction: MessageDirection) -> Box<dyn BufferClaim>;

    /// The caller has sent bytes over `dubbo://`, if only a heartbeat.
    fn note_input(&self);

    /// Serves or rejects a request over HTTP/2 that is no gRPC call.
    fn serve_plain(&self, request: Request<RecvStream>, respond: SendResponse<Bytes>) -> BoxFuture<'static, ()>;

    /// Ready when the connection must close at once.
    fn poll_closed(&self, context: &mut Context<'_>) -> Poll<()>;
}

/// Lives until the response of a call is sent. The service gets it from [`Context::permit`](crate::Context::permit).
pub type CallPermit = Arc<dyn Any + Send + Sync>;

/// Counts the bytes of one buffer until it is dropped.
pub trait BufferClaim: Debug + Send + Sync {
    /// Reports the present number of bytes.
    fn set(&mut self, bytes: usize);

    /// Reports a message that other connections may be sending, too, from the same memory.
    fn set_shared(&mut self, message: &[u8]) {
        self.set(message.len());
    }
}

/// Who has sent the bytes of a buffer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageDirection {
    /// The caller.
    Incoming,
    /// The server.
    Outgoing,
}

/// An admitted call with the supervisor of its connection.
#[derive(Clone, Debug)]
pub(crate) struct SupervisedCall {
    pub(crate) supervisor: Arc<dyn ConnectionSupervisor>,
    pub(crate) permit: CallPermit,
}

/// A message that counts, with its call, as long as any part of it is in memory.
struct CountedMessage {
    _claim: Box<dyn BufferClaim>,
    _permit: CallPermit,
    bytes: Bytes,
}

impl SupervisedCall {
    pub(crate) fn admit(
        supervisor: &Arc<dyn ConnectionSupervisor>,
        headers: Option<&HeaderMap>,
    ) -> Result<SupervisedCall, String> {
        Ok(SupervisedCall {
            permit: Arc::clone(supervisor).admit_call(headers)?,
            supervisor: Arc::clone(supervisor),
        })
    }

    pub(crate) fn claim(&self, direction: MessageDirection, bytes: usize) -> Box<dyn BufferClaim> {
        let mut claim = self.supervisor.claim(direction);
        claim.set(bytes);
        claim
    }
}

/// Counts a message of a supervised call until its last part is dropped.
pub(crate) fn count_message(call: Option<&SupervisedCall>, direction: MessageDirection, bytes: Bytes) -> Bytes {
    let Some(call) = call else { return bytes };
    let mut claim = call.supervisor.claim(direction);
    match direction {
        MessageDirection::Incoming => claim.set(bytes.len()),
        MessageDirection::Outgoing => claim.set_shared(&bytes),
    }
    Bytes::from_owner(CountedMessage {
        _claim: claim,
        _permit: Arc::clone(&call.permit),
        bytes,
    })
}

impl AsRef<[u8]> for CountedMessage {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
