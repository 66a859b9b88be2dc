//! Reads the body of a request, with a limit for its size and its time.

use std::time::Duration;

use axum::body::Body;
use axum::http::StatusCode;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;

use super::ApiError;

/// Maximum size of a body that describes one thing.
const MAX_BODY_BYTES: usize = 1 << 20;
/// Bytes that are read of a larger body. Most clients read the response only after they have sent everything.
const MAX_IGNORED_BYTES: usize = 32 << 20;
/// Time in which a client must send the body.
const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// Reads the whole body.
pub(crate) async fn read_body(body: Body) -> Result<Bytes, ApiError> {
    read_limited_body(body, MAX_BODY_BYTES).await
}

/// Reads the whole body, if it has at most `limit` bytes.
pub(crate) async fn read_limited_body(body: Body, limit: usize) -> Result<Bytes, ApiError> {
    let read = tokio::time::timeout(BODY_TIMEOUT, collect(body, limit)).await;
    read.unwrap_or_else(|_| {
        let detail = format!("the body did not arrive within {} s", BODY_TIMEOUT.as_secs());
        Err(ApiError::new(StatusCode::REQUEST_TIMEOUT, detail))
    })
}

async fn collect(body: Body, limit: usize) -> Result<Bytes, ApiError> {
    let mut parts = body.into_data_stream();
    let (mut collected, mut size) = (BytesMut::new(), 0_usize);
    while let Some(part) = parts.next().await {
        let part = match part {
            Ok(part) => part,
            Err(_) if size > limit => break,
            Err(error) => return Err(ApiError::new(StatusCode::BAD_REQUEST, error.to_string())),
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
        Err(ApiError::new(StatusCode::PAYLOAD_TOO_LARGE, detail))
    } else {
        Ok(collected.freeze())
    }
}

#[cfg(test)]
mod tests {
    use futures_util::stream;

    use super::*;

    async fn status(parts: usize) -> u16 {
        let part = || Ok::<_, std::io::Error>(Bytes::from(vec![b'a'; 1 << 16]));
        let body = Body::from_stream(stream::iter(std::iter::repeat_with(part).take(parts)));
        let response = axum::response::IntoResponse::into_response(read_body(body).await.map(drop));
        response.status().as_u16()
    }

    #[tokio::test]
    async fn bodies_are_read_up_to_a_limit() {
        assert_eq!(status(0).await, 200);
        assert_eq!(status(16).await, 200);
        assert_eq!(status(17).await, 413);
        assert_eq!(status(1000).await, 413);
    }
}
