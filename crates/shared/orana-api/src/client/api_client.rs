//! Sends requests to the API of one server, and decodes its answers and rejections.

use std::convert::Infallible;
use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Extensions, HeaderMap, HeaderName, HeaderValue, Method, Request, Response, header};
use http_body::Body;
use http_body_util::Full;
use orana_core::NamespaceId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tower_service::Service;

use super::body::ResponseBody;
use super::error::{ClientError, ClientFailure, HttpError, Rejection};
use super::http_client::{HttpClient, HttpSettings, within};
use super::transport::{InProcessTransport, NetworkTransport, Transport};
use crate::{EncodedRequest, Endpoint};

/// A client of one server. Clones share the connections.
///
/// Each request fails with a [`ClientError`] unless the status of its response is one of success.
#[derive(Clone)]
pub struct ApiClient {
    transport: Arc<dyn Transport>,
    /// Each request has them.
    headers: HeaderMap,
    /// Time for a request with its response, or with the head of a stream.
    timeout: Duration,
    max_response_bytes: usize,
    /// Of the requests of applications; `None` for `public`.
    pub(super) namespace: Option<Arc<str>>,
}

/// A successful response whose body is not decoded yet.
pub struct EncodedResponse<'a> {
    client: &'a ApiClient,
    target: String,
    response: Response<Bytes>,
}

impl ApiClient {
    /// A client of the server at `origin`, which is `http://HOST:PORT` or `https://HOST:PORT`.
    /// No request is sent twice.
    pub fn new(origin: impl Into<String>, settings: HttpSettings) -> ApiClient {
        ApiClient {
            headers: HeaderMap::new(),
            namespace: None,
            timeout: settings.timeout,
            max_response_bytes: settings.max_response_bytes,
            transport: Arc::new(NetworkTransport {
                origin: origin.into(),
                client: HttpClient::new(settings),
            }),
        }
    }

    /// A client that calls the `router` of the server in the same process, without limits of time and size.
    /// Each request has the `extensions`, such as the caller.
    pub fn in_process<S, B>(router: S, extensions: Extensions) -> ApiClient
    where
        S: Service<Request<Full<Bytes>>, Response = Response<B>, Error = Infallible, Future: Send>,
        S: Clone + Send + Sync + 'static,
        B: Body<Data = Bytes, Error: Error + 'static> + Send + 'static,
    {
        ApiClient {
            transport: Arc::new(InProcessTransport { router, extensions }),
            headers: HeaderMap::new(),
            namespace: None,
            timeout: Duration::MAX,
            max_response_bytes: usize::MAX,
        }
    }

    /// Adds a header to all requests, such as the credentials.
    #[must_use]
    pub fn with_header(mut self, name: HeaderName, value: HeaderValue) -> ApiClient {
        self.headers.append(name, value);
        self
    }

    /// Sets the namespace of the instances, interfaces and documents of applications. Requests of operators name their own.
    #[must_use]
    pub fn in_namespace(mut self, namespace: &NamespaceId) -> ApiClient {
        self.namespace = (!namespace.is_public()).then(|| Arc::from(&**namespace));
        self
    }

    /// Sets the time for a request with its response.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> ApiClient {
        self.timeout = timeout;
        self
    }

    /// Sends a request and decodes its answer.
    pub async fn send<E: Endpoint>(&self, request: &E) -> Result<E::Response, ClientError> {
        self.send_encoded(self.encode(request)?).await?.decode()
    }

    /// The first step of [`ApiClient::send`].
    pub fn encode(&self, request: &impl Endpoint) -> Result<EncodedRequest, ClientError> {
        let encoded = request.encode();
        encoded.map_err(|error| self.error(&request.path(), HttpError::invalid(error)))
    }

    /// The second step of [`ApiClient::send`]. It is not generic, so code that wraps it is compiled only once.
    pub async fn send_encoded(&self, request: EncodedRequest) -> Result<EncodedResponse<'_>, ClientError> {
        let mut client = self.clone();
        if let Some(content_type) = request.content_type {
            client
                .headers
                .insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
        }
        let response = client
            .exchange(request.method, &request.target, request.body.into())
            .await?;
        Ok(EncodedResponse {
            client: self,
            target: request.target,
            response,
        })
    }

    /// Reads the JSON document at `target`, a path with its query.
    pub async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, ClientError> {
        let response = self.exchange(Method::GET, target, Bytes::new()).await?;
        self.decode(target, response.body())
    }

    /// Posts a JSON document to `target`, and decodes the one in the response.
    pub async fn post<T: DeserializeOwned>(&self, target: &str, document: &impl Serialize) -> Result<T, ClientError> {
        let body = serde_json::to_vec(document).map_err(|error| self.error(target, HttpError::invalid(error)))?;
        let response = self.exchange(Method::POST, target, body.into()).await?;
        self.decode(target, response.body())
    }

    /// Sends any request, and reads the whole response. A body is declared as JSON, unless the client has
    /// another `Content-Type`.
    pub async fn exchange(&self, method: Method, target: &str, body: Bytes) -> Result<Response<Bytes>, ClientError> {
        let exchange = async {
            let response = self.transport.open(self.request(method, target, body)?).await?;
            self.collect(response).await
        };
        let response = within(self.timeout, exchange).await;
        let response = response.map_err(|error| self.error(target, error))?;
        if !response.status().is_success() {
            return Err(self.rejected(target, response));
        }
        Ok(response)
    }

    /// Starts a download or a stream of events. The timeout ends with the head of the response.
    pub async fn stream(&self, method: Method, target: &str, body: Bytes) -> Result<ResponseBody, ClientError> {
        let failed = |error| self.error(target, error);
        let request = self.request(method, target, body).map_err(failed)?;
        let response = within(self.timeout, self.transport.open(request)).await;
        let response = response.map_err(failed)?;
        if !response.status().is_success() {
            let response = within(self.timeout, self.collect(response)).await;
            return Err(self.rejected(target, response.map_err(failed)?));
        }
        Ok(response.into_body())
    }

    /// The error of a request for `target`.
    pub fn error(&self, target: &str, failure: impl Into<ClientFailure>) -> ClientError {
        let path = target.split_once('?').map_or(target, |(path, _)| path);
        ClientError {
            url: format!("{}{path}", self.transport.origin()),
            failure: failure.into(),
        }
    }

    fn request(&self, method: Method, target: &str, body: Bytes) -> Result<Request<Bytes>, HttpError> {
        let mut headers = self.headers.clone();
        if !body.is_empty() {
            let json = HeaderValue::from_static("application/json");
            headers.entry(header::CONTENT_TYPE).or_insert(json);
        }
        let request = Request::builder().method(method).uri(target).body(body);
        let mut request = request.map_err(HttpError::invalid)?;
        *request.headers_mut() = headers;
        Ok(request)
    }

    async fn collect(&self, response: Response<ResponseBody>) -> Result<Response<Bytes>, HttpError> {
        let (head, body) = response.into_parts();
        Ok(Response::from_parts(head, body.collect(self.max_response_bytes).await?))
    }

    fn decode<T: DeserializeOwned>(&self, target: &str, body: &[u8]) -> Result<T, ClientError> {
        serde_json::from_slice(body).map_err(|error| self.error(target, ClientFailure::Undecodable(error.to_string())))
    }

    fn rejected(&self, target: &str, response: Response<Bytes>) -> ClientError {
        self.error(target, ClientFailure::Rejected(Box::new(Rejection::new(response))))
    }
}

impl EncodedResponse<'_> {
    /// The headers of the response.
    pub fn headers(&self) -> &HeaderMap {
        self.response.headers()
    }

    /// Decodes the JSON body. Fails with [`ClientFailure::Undecodable`] if it is not a `T`.
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, ClientError> {
        self.client.decode(&self.target, self.response.body())
    }
}

#[cfg(test)]
mod tests {
    use axum::extract::Path;
    use axum::routing::delete;
    use axum::{Extension, Json, Router};
    use http::StatusCode;
    use orana_core::Revision;

    use super::*;
    use crate::drains::{EndDrain, EndedDrain};
    use crate::{Problem, ProblemCode};

    /// Stands for the caller.
    #[derive(Clone)]
    struct Applied(Revision);

    fn client() -> ApiClient {
        let end = async |Path(address): Path<String>, Extension(Applied(revision))| {
            Json(EndedDrain {
                namespace: None,
                address,
                revision,
            })
        };
        let problem = async || {
            (
                StatusCode::NOT_FOUND,
                Json(Problem::new(ProblemCode::NotFound, "no such drain")),
            )
        };
        let router: Router = Router::new()
            .route("/v1/drains/unknown", delete(problem))
            .route(
                "/v1/drains/proxy",
                delete(async || (StatusCode::BAD_GATEWAY, "<h1>down</h1>")),
            )
            .route("/v1/drains/other", delete(async || "{}"))
            .route("/v1/drains/{address}", delete(end));
        let mut extensions = Extensions::new();
        extensions.insert(Applied(Revision(7)));
        ApiClient::in_process(router, extensions)
    }

    fn end_drain(address: &str) -> EndDrain {
        EndDrain {
            namespace: None,
            address: address.to_owned(),
            reason: Some("secret".to_owned()),
        }
    }

    #[tokio::test]
    async fn the_router_gets_the_request_with_the_extensions() {
        let ended = client().send(&end_drain("[::1]:80")).await.unwrap();
        assert_eq!((&*ended.address, ended.revision), ("[::1]:80", Revision(7)));
    }

    #[tokio::test]
    async fn an_error_names_the_path_without_the_query() {
        for (address, expected) in [
            ("unknown", "`/v1/drains/unknown`: status 404 Not Found: no such drain"),
            ("proxy", "`/v1/drains/proxy`: status 502 Bad Gateway: <h1>down</h1>"),
            (
                "other",
                "`/v1/drains/other`: unexpected response: missing field `address` at line 1 column 2",
            ),
        ] {
            let error = client().send(&end_drain(address)).await.unwrap_err();
            assert_eq!(error.to_string(), expected);
        }
    }
}
