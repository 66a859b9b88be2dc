//! `token`: rejects callers that do not send the token of the service
//! (`org.apache.dubbo.rpc.filter.TokenFilter`).
//!
//! Consumers receive the token from the registry. The `dubbo://` server checks it before it decodes the
//! arguments. This filter covers calls that arrive in any other way.

use std::sync::Arc;

use orana_core::{Filter, Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode, ServiceUrl};

use crate::call_context::CallContext;

/// Compares the token attachment of a call with the token of the URL.
pub(super) struct TokenFilter {
    url: ServiceUrl,
    token: Box<str>,
    call_context: Arc<dyn CallContext>,
}

impl TokenFilter {
    /// `None` if the URL has no token.
    pub(super) fn new(url: &ServiceUrl, context: &Arc<dyn CallContext>) -> Option<TokenFilter> {
        let token = url.parameter("token").filter(|token| !token.is_empty())?;
        Some(TokenFilter {
            url: url.clone(),
            token: token.into(),
            call_context: Arc::clone(context),
        })
    }

    fn invalid_token_error(&self, invocation: &Invocation) -> RpcError {
        let consumer = self.call_context.caller().map(|caller| caller.ip().to_string());
        let message = format!(
            "Invalid token! Forbid invoke remote service {} method {} from consumer {} to provider {}",
            self.url.interface().unwrap_or_default(),
            invocation.effective_method_name(),
            consumer.as_deref().unwrap_or("unknown"),
            self.url.address(),
        );
        RpcError::new(RpcErrorCode::Unknown, message).with_invocation(invocation)
    }
}

/// Compares in constant time, so that the duration does not reveal the position of the first
/// difference.
fn constant_time_eq(expected: &[u8], received: &[u8]) -> bool {
    let differences = expected.iter().zip(received).fold(0, |all, (a, b)| all | (a ^ b));
    expected.len() == received.len() && std::hint::black_box(differences) == 0
}

impl Filter for TokenFilter {
    fn invoke<'a>(&'a self, next: &'a dyn Invoker, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let received = invocation.attachments.get("token").unwrap_or_default();
        if constant_time_eq(self.token.as_bytes(), received.as_bytes()) {
            return next.invoke(invocation);
        }
        // The address of the caller is only available while the future is polled.
        Box::pin(async { Err(self.invalid_token_error(invocation)) })
    }
}

#[cfg(test)]
mod tests {
    use orana_core::RpcReply;

    use super::*;
    use crate::call_context::NoCallContext;
    use crate::testing::invokers::{answering, call, url};

    #[tokio::test]
    async fn only_the_exact_token_is_accepted() {
        let context: Arc<dyn CallContext> = Arc::new(NoCallContext);
        let token = TokenFilter::new(&url("token=s3cret"), &context).unwrap();
        let service = answering(|| Ok(RpcReply::null()));
        for (shown, admitted) in [
            (Some("s3cret"), true),
            (Some("s3cre"), false),
            (Some("s3cretx"), false),
            (Some(""), false),
            (None, false),
        ] {
            let mut say = call("say");
            if let Some(shown) = shown {
                say.attachments.set("token", shown);
            }
            let result = token.invoke(&service, &say).await;
            assert_eq!(result.is_ok(), admitted, "{shown:?}");
            if let Err(error) = result {
                assert_eq!(error.code(), RpcErrorCode::Unknown);
                assert!(
                    error
                        .message()
                        .starts_with("Invalid token! Forbid invoke remote service i method say")
                );
                assert!(!error.to_string().contains("s3cret"));
            }
        }
    }

    #[test]
    fn a_service_without_a_token_has_no_token_filter() {
        let context: Arc<dyn CallContext> = Arc::new(NoCallContext);
        assert!(TokenFilter::new(&url("token="), &context).is_none() && TokenFilter::new(&url(""), &context).is_none());
    }
}
