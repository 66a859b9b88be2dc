//! The bodies of requests and responses, with their bytes in the budgets of the admission.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use axum::body::Body;
use bytes::Bytes;
use http_body::{Body as _, Frame, SizeHint};
use orana_member::panic_policy::Mutex;

use super::stream::ReadProgress;
use crate::admission::{ByteClaim, RequestPermit, UNCOUNTED_BYTES};

/// Maximum size of a body from a client without a role.
const MAX_BODY_BYTES_BEFORE_LOGIN: usize = 64 << 10;

type PolledFrame = Poll<Option<Result<Frame<Bytes>, axum::Error>>>;

/// Counts what a handler has read.
pub(super) struct RequestBody {
    pub(super) body: Body,
    /// The bytes count as long as any owner keeps it.
    pub(super) claim: Arc<Mutex<ByteClaim>>,
    pub(super) progress: ReadProgress,
    pub(super) has_role: bool,
    pub(super) received: usize,
}

/// Counts what the client has not read, and keeps the request open until its end.
pub(super) struct ResponseBody {
    /// Taken from `rest` in advance.
    first: Option<Result<Frame<Bytes>, axum::Error>>,
    rest: Body,
    permit: RequestPermit,
}

impl http_body::Body for RequestBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> PolledFrame {
        loop {
            let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
            self.progress.report();
            if let Some(Ok(frame)) = &frame {
                self.received += frame.data_ref().map_or(0, Bytes::len);
            }
            if self.has_role || self.received <= MAX_BODY_BYTES_BEFORE_LOGIN {
                self.claim.lock().set(self.received);
                return Poll::Ready(frame);
            }
            // The rest is read and dropped, because most clients read the response only after they have sent all.
            if !matches!(frame, Some(Ok(_))) {
                let reason = format!("a body before a login has at most {MAX_BODY_BYTES_BEFORE_LOGIN} bytes");
                return Poll::Ready(Some(Err(axum::Error::new(reason))));
            }
        }
    }
}

impl ResponseBody {
    pub(super) fn new(rest: Body, permit: RequestPermit) -> ResponseBody {
        let is_large = rest.size_hint().lower() > UNCOUNTED_BYTES as u64;
        let mut body = ResponseBody {
            first: None,
            rest,
            permit,
        };
        // The bytes are in memory already, even if the client never asks for them.
        if is_large && let Poll::Ready(first) = body.poll_rest(&mut Context::from_waker(Waker::noop())) {
            body.first = first;
        }
        body
    }

    fn poll_rest(&mut self, context: &mut Context<'_>) -> PolledFrame {
        let frame = Pin::new(&mut self.rest).poll_frame(context);
        frame.map_ok(|frame| frame.map_data(|bytes| self.permit.client.count_unsent(bytes)))
    }
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> PolledFrame {
        match self.first.take() {
            Some(first) => Poll::Ready(Some(first)),
            None => self.poll_rest(context),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_none() && self.rest.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let first = self.first.iter().flatten().filter_map(Frame::data_ref);
        let taken: u64 = first.map(|bytes| bytes.len() as u64).sum();
        let rest = self.rest.size_hint().exact();
        rest.map_or_else(SizeHint::new, |rest| SizeHint::with_exact(taken + rest))
    }
}
