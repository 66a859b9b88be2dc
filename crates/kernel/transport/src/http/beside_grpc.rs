//! Serves the requests that share a connection with gRPC calls, as they do behind a proxy that speaks only HTTP/2.
//! `orana-rpc` owns that connection, so they do not pass hyper.

use std::future::poll_fn;
use std::sync::Arc;

use axum::body::Body;
use axum::http::{Request, Response};
use bytes::Bytes;
use futures_util::StreamExt;
use h2::server::SendResponse;
use h2::{Reason, RecvStream, SendStream};

use super::handler::ConnectionHandler;

/// Answers one request, unless the client cancels it.
pub(super) async fn serve(
    handler: Arc<ConnectionHandler>,
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
) {
    let response = tokio::select! {
        response = handler.respond(request.map(request_body)) => response,
        _ = poll_fn(|context| respond.poll_reset(context)) => return,
    };
    let (head, body) = response.into_parts();
    let sent = async {
        let stream = respond.send_response(Response::from_parts(head, ()), false)?;
        send_body(stream, body).await
    };
    if let Err(error) = sent.await {
        tracing::debug!(%error, "cannot send a response over HTTP/2");
    }
}

fn request_body(mut stream: RecvStream) -> Body {
    Body::from_stream(futures_util::stream::poll_fn(move |context| {
        stream.poll_data(context).map_ok(|part| {
            // Fails only if the stream has ended.
            let _ = stream.flow_control().release_capacity(part.len());
            part
        })
    }))
}

/// Passes on only what the client can take, so the request stays open until the client has read its response.
async fn send_body(mut stream: SendStream<Bytes>, body: Body) -> Result<(), h2::Error> {
    let mut parts = body.into_data_stream();
    while let Some(part) = parts.next().await {
        let mut part = part.map_err(|_| Reason::INTERNAL_ERROR)?;
        while !part.is_empty() {
            stream.reserve_capacity(part.len());
            while stream.capacity() == 0 {
                let granted = poll_fn(|context| stream.poll_capacity(context)).await;
                granted.ok_or(Reason::CANCEL)??;
            }
            stream.send_data(part.split_to(stream.capacity().min(part.len())), false)?;
        }
    }
    stream.send_data(Bytes::new(), true)
}
