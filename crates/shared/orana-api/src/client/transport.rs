//! The two ways to the API: over the network, and to the router of the server in the same process.

use std::convert::Infallible;
use std::error::Error;
use std::future::poll_fn;
use std::pin::Pin;

use bytes::Bytes;
use http::{Extensions, Request, Response};
use http_body::Body;
use http_body_util::Full;
use tower_service::Service;

use super::body::ResponseBody;
use super::error::HttpError;
use super::http_client::HttpClient;

type PendingResponse<'a> = Pin<Box<dyn Future<Output = Result<Response<ResponseBody>, HttpError>> + Send + 'a>>;

/// Delivers a request whose URI has only a path and a query.
pub(super) trait Transport: Send + Sync {
    /// `SCHEME://HOST:PORT`; empty in the process of the server.
    fn origin(&self) -> &str;

    /// Completes as soon as the head of the response is known.
    fn open(&self, request: Request<Bytes>) -> PendingResponse<'_>;
}

pub(super) struct NetworkTransport {
    pub(super) origin: String,
    pub(super) client: HttpClient,
}

pub(super) struct InProcessTransport<S> {
    pub(super) router: S,
    /// Each request gets a copy. They tell the router who the caller is.
    pub(super) extensions: Extensions,
}

impl Transport for NetworkTransport {
    fn origin(&self) -> &str {
        &self.origin
    }

    fn open(&self, mut request: Request<Bytes>) -> PendingResponse<'_> {
        Box::pin(async move {
            let url = format!("{}{}", self.origin, request.uri());
            *request.uri_mut() = url.parse().map_err(HttpError::invalid)?;
            self.client.open(request).await
        })
    }
}

impl<S, B> Transport for InProcessTransport<S>
where
    S: Service<Request<Full<Bytes>>, Response = Response<B>, Error = Infallible, Future: Send> + Clone + Send + Sync,
    B: Body<Data = Bytes, Error: Error + 'static> + Send + 'static,
{
    fn origin(&self) -> &str {
        ""
    }

    fn open(&self, mut request: Request<Bytes>) -> PendingResponse<'_> {
        request.extensions_mut().extend(self.extensions.clone());
        let mut router = self.router.clone();
        Box::pin(async move {
            let Ok(()) = poll_fn(|context| router.poll_ready(context)).await;
            let Ok(response) = router.call(request.map(Full::new)).await;
            Ok(response.map(ResponseBody::new))
        })
    }
}
