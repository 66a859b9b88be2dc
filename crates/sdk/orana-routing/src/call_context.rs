//! Data about the call that a provider serves, beyond its invocation. The server provides it.

use std::net::SocketAddr;
use std::sync::Arc;

use orana_core::EncodedArguments;

/// Data about the call that the current task serves, beyond its invocation
/// (`org.apache.dubbo.rpc.RpcContext`).
///
/// The server implements this trait. Its methods are only called while the future of the call is
/// polled.
pub trait CallContext: Send + Sync + 'static {
    /// Address of the caller. `None` for a call from this process, or outside of a call.
    fn caller(&self) -> Option<SocketAddr> {
        None
    }

    /// Adds the attachment `name` to the response.
    fn set_response_attachment(&self, name: &'static str, text: Arc<str>) {
        let _ = (name, text);
    }

    /// Appends the arguments to an access log line, as a JSON list. A context that cannot decode them
    /// appends an empty list.
    fn write_arguments(&self, arguments: &EncodedArguments, out: &mut String) {
        let _ = arguments;
        out.push_str("[]");
    }
}

/// A context without any data.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoCallContext;

impl CallContext for NoCallContext {}
