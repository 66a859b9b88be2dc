//! The body of a response that is still arriving.

use std::error::Error;
use std::fmt;

use bytes::{Bytes, BytesMut};
use http_body::Body;
use http_body_util::BodyExt;
use http_body_util::combinators::UnsyncBoxBody;
use orana_tls::FailureCause;

use super::error::HttpError;

/// A download or a stream of events.
pub struct ResponseBody(UnsyncBoxBody<Bytes, HttpError>);

impl ResponseBody {
    pub(super) fn new(body: impl Body<Data = Bytes, Error: Error + 'static> + Send + 'static) -> ResponseBody {
        let body = body.map_err(|error| HttpError::Closed(FailureCause::of(&error)));
        ResponseBody(body.boxed_unsync())
    }

    /// Waits for the next part, without a timeout. Returns `None` at the end. Cancel safe.
    ///
    /// # Errors
    /// [`HttpError::Closed`] if the connection ends before the body.
    pub async fn next_part(&mut self) -> Result<Option<Bytes>, HttpError> {
        while let Some(frame) = self.0.frame().await {
            if let Ok(part) = frame?.into_data() {
                return Ok(Some(part));
            }
        }
        Ok(None)
    }

    pub(super) async fn collect(mut self, max_bytes: usize) -> Result<Bytes, HttpError> {
        let mut whole = BytesMut::new();
        while let Some(part) = self.next_part().await? {
            if part.len() > max_bytes - whole.len() {
                return Err(HttpError::TooLong(max_bytes));
            }
            whole.extend_from_slice(&part);
        }
        Ok(whole.freeze())
    }
}

impl fmt::Debug for ResponseBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ResponseBody")
    }
}
