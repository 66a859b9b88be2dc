//! Reads the body of a request, with a limit for its size and its time.

use std::sync::{Arc, OnceLock};

use axum::body::{Body, HttpBody};
use axum::http::StatusCode;
use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, stream};
use orana_access::{Caller, JobPermit};
use tokio::time::{Instant, timeout_at};

use crate::ApiError;
use crate::http::timeouts::BODY_TIMEOUT;

/// Maximum size of a body that describes one thing.
const MAX_BODY_BYTES: usize = 1 << 20;
/// Bytes that are read of a larger body. Most clients read the response only after they have sent everything.
const MAX_IGNORED_BYTES: usize = 32 << 20;
/// Reads the whole body.
pub async fn read_body(body: Body) -> Result<Bytes, ApiError> {
    read_limited_body(body, MAX_BODY_BYTES).await
}

/// Holds a request's place among the large bodies in memory, once it needs one.
#[derive(Clone, Default)]
pub struct LargeBodyPermit(Arc<OnceLock<JobPermit>>);

/// Makes a body wait for its caller's turn as soon as more than a megabyte of it has arrived, so a request that only
/// announces a body keeps nobody waiting. Keep the permit for as long as the content.
pub fn read_in_turn(body: Body, caller: &Caller) -> (Body, Option<LargeBodyPermit>) {
    const LARGE_BODY_BYTES: usize = 1 << 20;
    if body
        .size_hint()
        .upper()
        .is_some_and(|bytes| bytes <= LARGE_BODY_BYTES as u64)
    {
        return (body, None);
    }
    let permit = LargeBodyPermit::default();
    let slot = permit.clone();
    let caller = caller.clone();
    let mut received = 0;
    let parts = body.into_data_stream().then(move |part| {
        received += part.as_ref().map_or(0, Bytes::len);
        let waiter = (received > LARGE_BODY_BYTES && slot.0.get().is_none()).then(|| (caller.clone(), slot.clone()));
        async move {
            if let Some((caller, slot)) = waiter {
                let admitted = caller.admit_large_body().await.map_err(axum::Error::new)?;
                slot.0.get_or_init(|| admitted);
            }
            part
        }
    });
    (Body::from_stream(parts), Some(permit))
}

/// Reads the whole body, if it has at most `limit` bytes.
pub async fn read_limited_body(body: Body, limit: usize) -> Result<Bytes, ApiError> {
    let read = tokio::time::timeout(BODY_TIMEOUT, collect(body, limit)).await;
    read.map_err(|_| timed_out())?
}

/// Returns the content of a body, and leaves the body readable from its start. Returns `None` if there is no body, or
/// if it exceeds `limit` bytes. `on_buffered` is called with the number of bytes held so far.
pub(super) async fn peek_body(
    body: &mut Body,
    limit: usize,
    mut on_buffered: impl FnMut(usize),
) -> Result<Option<Bytes>, ApiError> {
    if body.is_end_stream() || body.size_hint().lower() > limit as u64 {
        return Ok(None);
    }
    let deadline = Instant::now() + BODY_TIMEOUT;
    let mut rest = std::mem::take(body).into_data_stream();
    let mut buffer = BytesMut::new();
    while let Some(part) = timeout_at(deadline, rest.next()).await.map_err(|_| timed_out())? {
        let part = part.map_err(|error| ApiError::of_status(StatusCode::BAD_REQUEST, error.to_string()))?;
        buffer.extend_from_slice(&part);
        on_buffered(buffer.len());
        if buffer.len() > limit {
            *body = Body::from_stream(stream::iter([Ok(buffer.freeze())]).chain(rest));
            return Ok(None);
        }
    }
    let content = buffer.freeze();
    *body = Body::from(content.clone());
    Ok(Some(content))
}

fn timed_out() -> ApiError {
    let detail = format!("the body did not arrive within {} s", BODY_TIMEOUT.as_secs());
    ApiError::of_status(StatusCode::REQUEST_TIMEOUT, detail)
}

async fn collect(body: Body, limit: usize) -> Result<Bytes, ApiError> {
    let mut parts = body.into_data_stream();
    let (mut collected, mut size) = (BytesMut::new(), 0_usize);
    while let Some(part) = parts.next().await {
        let part = match part {
            Ok(part) => part,
            Err(_) if size > limit => break,
            Err(error) => return Err(ApiError::of_status(StatusCode::BAD_REQUEST, error.to_string())),
        };
        size += part.len();
        if size > MAX_IGNORED_BYTES.max(limit) {
            break;
        }
        if size > limit {
            collected = BytesMut::new();
        } else {
            collected.extend_from_slice(&part);
        }
    }
    if size > limit {
        let detail = format!("the body exceeds {limit} bytes");
        Err(ApiError::of_status(StatusCode::PAYLOAD_TOO_LARGE, detail))
    } else {
        Ok(collected.freeze())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn status(parts: usize) -> u16 {
        let part = || Ok::<_, std::io::Error>(Bytes::from(vec![b'a'; 1 << 16]));
        let body = Body::from_stream(stream::iter(std::iter::repeat_with(part).take(parts)));
        let response = axum::response::IntoResponse::into_response(read_body(body).await.map(drop));
        response.status().as_u16()
    }

    #[tokio::test]
    async fn peeking_stops_at_the_limit_and_keeps_the_whole_body() {
        for (limit, is_peeked, expected_bytes) in [(6, true, 6), (5, false, 6), (3, false, 4)] {
            let mut body = Body::from_stream(stream::iter(["ab", "cd", "ef"].map(Ok::<_, std::io::Error>)));
            let mut buffered = 0;
            let peeked = peek_body(&mut body, limit, |bytes| buffered = bytes).await;
            assert_eq!(peeked.ok(), Some(is_peeked.then(|| Bytes::from("abcdef"))));
            assert_eq!(buffered, expected_bytes);
            assert_eq!(read_body(body).await.ok(), Some(Bytes::from("abcdef")));
        }
    }

    #[tokio::test]
    async fn bodies_are_read_up_to_a_limit() {
        assert_eq!(status(0).await, 200);
        assert_eq!(status(16).await, 200);
        assert_eq!(status(17).await, 413);
        assert_eq!(status(1000).await, 413);
    }
}
