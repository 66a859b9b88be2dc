//! `mock`: responds to calls without a provider, either always or only after a failure (`MockClusterInvoker`,
//! `MockInvoker`). This module parses the setting and decides when it applies; [`MockAnswers`] creates the reply.

use std::borrow::Cow;
use std::sync::Arc;

use orana_core::{Invocation, Invoker, ReplyFuture, RpcError, RpcErrorCode, RpcReply, ServiceUrl, percent};

/// The parsed value of the parameter `mock`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MockRule {
    /// No mock.
    Off,
    /// `force:…`: the mock always answers; no provider is called.
    Force(MockAction),
    /// `fail:…`: the mock answers if the call fails, except for exceptions of the service.
    Fail(MockAction),
}

/// How the mock answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MockAction {
    /// `return …`
    Return(MockValue),
    /// `throw` or `throw com.x.Exception`. Without a class, the call fails with an RPC error.
    Throw(Option<Box<str>>),
    /// A mock implementation in the program: the one with this name, or the one for the interface.
    Implementation(Option<Box<str>>),
}

/// A value to return. It is converted to the return type of the method.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MockValue {
    /// `null` or no value.
    Null,
    /// `empty`: an empty object or collection.
    Empty,
    /// Any other text: JSON, or the text itself if the method returns a string.
    Text(Box<str>),
}

/// Creates the replies of mocks.
pub trait MockAnswers: Send + Sync + 'static {
    /// Answers `invocation`. An exception of the service is an error with its class.
    fn respond<'a>(&'a self, invocation: &'a Invocation, action: &'a MockAction) -> ReplyFuture<'a>;
}

/// Wraps a reference and answers calls from its `mock` setting.
pub struct MockClusterInvoker {
    next: Arc<dyn Invoker>,
    consumer: Box<dyn Fn() -> ServiceUrl + Send + Sync>,
    answers: Arc<dyn MockAnswers>,
}

impl MockRule {
    /// Parses the parameter `mock`. As in Dubbo, every text that starts with `force` forces the mock. A
    /// percent-encoded text, as consoles write into override URLs, is decoded first.
    pub fn parse(text: &str) -> MockRule {
        let text = text.trim();
        let decoded = percent::decode(text).unwrap_or(Cow::Borrowed(text));
        let text = decoded.trim();
        if text.is_empty() || text == "false" || text == "0" || text.eq_ignore_ascii_case("null") || text == "N/A" {
            return MockRule::Off;
        }
        match text.strip_prefix("force") {
            Some(rest) => MockRule::Force(MockAction::parse(rest.strip_prefix(':').unwrap_or(text))),
            None => MockRule::Fail(MockAction::parse(text.strip_prefix("fail:").unwrap_or(text))),
        }
    }
}

impl MockAction {
    fn parse(text: &str) -> MockAction {
        // Rules use backquotes where double quotes would have to be escaped.
        let text = text.trim().replace('`', "\"");
        match &*text {
            "" | "true" | "default" | "fail" | "force" => return MockAction::Implementation(None),
            "return" => return MockAction::Return(MockValue::Null),
            "throw" => return MockAction::Throw(None),
            _ => {}
        }
        if let Some(value) = text.strip_prefix("return ") {
            return MockAction::Return(match value.trim() {
                "" | "null" => MockValue::Null,
                "empty" => MockValue::Empty,
                value => MockValue::Text(value.into()),
            });
        }
        if let Some(class) = text.strip_prefix("throw ") {
            let class = Some(class.trim()).filter(|class| !class.is_empty());
            return MockAction::Throw(class.map(Box::from));
        }
        MockAction::Implementation(Some(text.into()))
    }
}

impl MockClusterInvoker {
    /// Wraps `next`. `consumer` returns the consumer URL with overrides applied, which holds the
    /// parameter `mock`.
    pub fn new(
        next: Arc<dyn Invoker>,
        consumer: impl Fn() -> ServiceUrl + Send + Sync + 'static,
        answers: Arc<dyn MockAnswers>,
    ) -> MockClusterInvoker {
        MockClusterInvoker {
            next,
            consumer: Box::new(consumer),
            answers,
        }
    }

    async fn respond(
        &self,
        invocation: &Invocation,
        action: &MockAction,
        failed: Option<RpcError>,
    ) -> Result<RpcReply, RpcError> {
        match self.answers.respond(invocation, action).await {
            Ok(reply) => Ok(reply),
            Err(error) if error.exception().is_some() => Err(error),
            Err(error) => Err(match failed {
                None => error
                    .with_invocation(invocation)
                    .append_message("from the `mock` setting"),
                Some(failed) => error.with_invocation(invocation).append_message(format!(
                    "from the `mock` setting, used because the call failed: {failed}"
                )),
            }),
        }
    }
}

impl Invoker for MockClusterInvoker {
    fn url(&self) -> &ServiceUrl {
        self.next.url()
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let consumer = (self.consumer)();
        let mock = consumer
            .method_parameter(&invocation.effective_method_name(), "mock")
            .map(MockRule::parse);
        match mock {
            None | Some(MockRule::Off) => self.next.invoke(invocation),
            Some(MockRule::Force(action)) => Box::pin(async move {
                tracing::debug!(call = %invocation.method(), "call answered by `mock`");
                self.respond(invocation, &action, None).await
            }),
            Some(MockRule::Fail(action)) => Box::pin(async move {
                match self.next.invoke(invocation).await {
                    Err(error) if error.code() != RpcErrorCode::Business => {
                        tracing::warn!(%error, "call failed; answered by `mock`");
                        self.respond(invocation, &action, Some(error)).await
                    }
                    outcome => outcome,
                }
            }),
        }
    }

    fn is_available(&self) -> bool {
        self.next.is_available()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> MockAction {
        MockAction::Return(MockValue::Text(text.into()))
    }

    #[test]
    fn every_form_of_mock_is_parsed() {
        for off in ["", " ", "false", "0", "null", "N/A"] {
            assert_eq!(MockRule::parse(off), MockRule::Off, "{off}");
        }
        for (written, expected) in [
            (
                "force:return null",
                MockRule::Force(MockAction::Return(MockValue::Null)),
            ),
            (
                "force%3Areturn+null",
                MockRule::Force(MockAction::Return(MockValue::Null)),
            ),
            ("return 100%", MockRule::Fail(text("100%"))),
            ("force:return", MockRule::Force(MockAction::Return(MockValue::Null))),
            (
                "force:return empty",
                MockRule::Force(MockAction::Return(MockValue::Empty)),
            ),
            ("force:return `a`", MockRule::Force(text("\"a\""))),
            ("force: return 5", MockRule::Force(text("5"))),
            ("force", MockRule::Force(MockAction::Implementation(None))),
            ("force:true", MockRule::Force(MockAction::Implementation(None))),
            ("fail:return {\"a\": 1}", MockRule::Fail(text("{\"a\": 1}"))),
            ("return null", MockRule::Fail(MockAction::Return(MockValue::Null))),
            ("true", MockRule::Fail(MockAction::Implementation(None))),
            ("default", MockRule::Fail(MockAction::Implementation(None))),
            ("fail", MockRule::Fail(MockAction::Implementation(None))),
            ("throw", MockRule::Fail(MockAction::Throw(None))),
            (
                "force:throw com.x.Y",
                MockRule::Force(MockAction::Throw(Some("com.x.Y".into()))),
            ),
            (
                "com.x.ShopMock",
                MockRule::Fail(MockAction::Implementation(Some("com.x.ShopMock".into()))),
            ),
        ] {
            assert_eq!(MockRule::parse(written), expected, "{written}");
        }
    }
}
