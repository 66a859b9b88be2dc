//! Access to the response context: the provider that answered, and the attachments of its response.

use std::cell::RefCell;
use std::sync::Arc;

use orana_core::{Attachments, RpcReply};

tokio::task_local! {
    static RESPONSE: RefCell<Option<RpcReply>>;
}

/// The provider that answered a call, and its response attachments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResponseContext {
    /// The provider, `host:port`. `None` if the call failed; the error then names the provider.
    pub provider: Option<Arc<str>>,
    /// The attachments of the response.
    pub attachments: Attachments,
}

/// Runs `call` and returns its output together with the context of the last response in it. A stream has
/// attachments at its end, so read it within `call`.
///
/// ```no_run
/// # async fn f(greeter: impl Future<Output = orana::Result<String>>) -> orana::Result<()> {
/// let (greeting, response) = orana::call::with_response_context(greeter).await;
/// println!("{} from {:?}", greeting?, response.attachments.get("region"));
/// # Ok(())
/// # }
/// ```
pub async fn with_response_context<F: Future>(call: F) -> (F::Output, ResponseContext) {
    RESPONSE
        .scope(RefCell::new(None), async {
            let output = call.await;
            let reply = RESPONSE.with(RefCell::take);
            let answered = reply.map(|reply| ResponseContext {
                provider: reply.provider().cloned(),
                attachments: orana_rpc::reply_attachments(&reply),
            });
            (output, answered.unwrap_or_default())
        })
        .await
}

/// Records the response for the surrounding [`with_response_context`].
pub(crate) fn record(reply: &RpcReply) {
    // Fails outside of `with_response_context`; the response is not needed then.
    let _ = RESPONSE.try_with(|answered| answered.replace(Some(reply.clone())));
}
