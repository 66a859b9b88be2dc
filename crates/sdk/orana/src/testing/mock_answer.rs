//! What a mock answers, and which answer a call gets.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use orana_core::RpcReply;
use orana_rpc::encode_reply;
use orana_wire::hessian::ToHessian;
use parking_lot::Mutex;

use super::MockCall;
use super::mock_service::MockState;
use crate::{Error, Result};

type ReplyFunction = dyn Fn(&MockCall) -> Result<RpcReply> + Send + Sync;

/// Sets the answer of a method. Created by [`MockService::on`](super::MockService::on).
#[must_use = "the method has no response until `returns`, `throws`, `fails` or `answers` is called"]
pub struct AnswerBuilder<'a> {
    state: &'a Mutex<MockState>,
    method: String,
    delay: Duration,
    once: bool,
}

#[derive(Clone)]
pub(super) struct MockAnswer {
    pub(super) delay: Duration,
    pub(super) reply: Arc<ReplyFunction>,
}

/// The answers of one method.
#[derive(Default)]
pub(super) struct AnswerQueue {
    once: VecDeque<MockAnswer>,
    standing: Option<MockAnswer>,
}

impl<'a> AnswerBuilder<'a> {
    pub(super) fn new(state: &'a Mutex<MockState>, method: &str) -> AnswerBuilder<'a> {
        AnswerBuilder {
            state,
            method: method.to_owned(),
            delay: Duration::ZERO,
            once: false,
        }
    }

    /// Answers only after `delay`, for example to cause a timeout.
    pub fn after(mut self, delay: Duration) -> AnswerBuilder<'a> {
        self.delay = delay;
        self
    }

    /// Uses the answer for one call. Such answers are used first, in the order in which they were set.
    pub fn once(mut self) -> AnswerBuilder<'a> {
        self.once = true;
        self
    }

    /// Returns `value`. A method without a result returns `()`.
    pub fn returns(self, value: impl ToHessian) {
        let reply = encode_reply(&value);
        self.set(Arc::new(move |_| reply.clone()));
    }

    /// Throws a Java exception of this class, such as `java.lang.IllegalStateException`.
    pub fn throws(self, class: &str, message: &str) {
        self.fails(Error::java_exception(class, message));
    }

    /// Fails as an implementation that returns `error`. [`throw`](crate::exception::throw) makes the error for an
    /// exception with fields.
    pub fn fails(self, error: Error) {
        self.set(Arc::new(move |_| Err(error.clone())));
    }

    /// Computes the result from the call.
    pub fn answers<T: ToHessian>(self, answer: impl Fn(&MockCall) -> Result<T> + Send + Sync + 'static) {
        self.set(Arc::new(move |call| encode_reply(&answer(call)?)));
    }

    fn set(self, reply: Arc<ReplyFunction>) {
        let answer = MockAnswer {
            delay: self.delay,
            reply,
        };
        let mut state = self.state.lock();
        let queue = state.answers.entry(self.method).or_default();
        if self.once {
            queue.once.push_back(answer);
        } else {
            queue.standing = Some(answer);
        }
    }
}

impl AnswerQueue {
    pub(super) fn next_answer(&mut self) -> Option<MockAnswer> {
        self.once.pop_front().or_else(|| self.standing.clone())
    }
}

impl fmt::Debug for AnswerBuilder<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AnswerBuilder")
            .field("method", &self.method)
            .finish_non_exhaustive()
    }
}
