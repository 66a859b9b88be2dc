//! The gRPC calls to one server: requests and a bidirectional stream. Knows only the message envelope.

use std::sync::Arc;
use std::time::Duration;

use http::Uri;
use http::uri::PathAndQuery;
use orana_core::registry::CLUSTER_ID_HEADER;
use orana_tls::FailureCause;
use orana_wire::nacos::{MAX_MESSAGE_BYTES, NacosRequest, Payload, ResponseError, decode_response, encode_request};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tonic::Request;
use tonic::client::Grpc;
use tonic_prost::ProstCodec;

use super::access_token::AccessToken;
use super::error::NacosRequestError;
use super::grpc_stream::GrpcStream;
use super::http2_connection::Http2Connection;
use super::settings::NacosSettings;
use crate::backend::server_address::ServerAddress;
use crate::backend::tls_hint::with_tls_hint;

/// Timeout for the connection, with the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum number of concurrent requests. Further ones wait.
const MAX_CONCURRENT_REQUESTS: usize = 64;

/// The methods of the two gRPC services, which have no package name.
const UNARY: &str = "/Request/request";
const STREAM: &str = "/BiRequestStream/requestBiStream";

/// Sends requests on a connection. Cheap to clone. The connection closes with its last client.
#[derive(Clone)]
pub(crate) struct NacosGrpcClient {
    /// Shared, because its size would add to that of each future with a client.
    grpc: Arc<Grpc<Http2Connection>>,
    permits: Arc<Semaphore>,
    pub(super) settings: Arc<NacosSettings>,
    /// The server.
    pub(super) server: ServerAddress,
    /// The access token.
    pub(super) token: AccessToken,
    /// Whether the server supports persistent instances over gRPC.
    pub(super) grpc_persistence: bool,
}

impl NacosGrpcClient {
    /// Connects to a server.
    ///
    /// # Errors
    /// A description of the problem.
    pub(super) async fn connect(
        settings: &Arc<NacosSettings>,
        server: &ServerAddress,
        token: &AccessToken,
    ) -> Result<NacosGrpcClient, String> {
        let at = ServerAddress {
            host: server.host.clone(),
            port: settings.grpc_port(server),
        };
        let cannot_connect = |cause: FailureCause| {
            let cause = with_tls_hint(&cause, settings.tls.is_some());
            format!("cannot connect to {at} (gRPC): {cause}")
        };
        let origin = Uri::try_from(settings.origin(&at)).map_err(|error| cannot_connect(FailureCause::of(&error)))?;
        let opening = Box::pin(Http2Connection::open(settings, &at));
        let connection = match timeout(CONNECT_TIMEOUT, opening).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(error)) => return Err(cannot_connect(FailureCause::of(&error))),
            Err(_) => return Err(cannot_connect(FailureCause::other("timeout"))),
        };
        Ok(NacosGrpcClient {
            grpc: Arc::new(Grpc::with_origin(connection, origin).max_decoding_message_size(MAX_MESSAGE_BYTES)),
            permits: Arc::new(Semaphore::new(MAX_CONCURRENT_REQUESTS)),
            settings: Arc::clone(settings),
            server: server.clone(),
            token: token.clone(),
            grpc_persistence: false,
        })
    }

    /// Sends a request with the default timeout, which includes the wait for its turn.
    pub(crate) async fn call<R: NacosRequest>(&self, request: &R) -> Result<R::Response, NacosRequestError> {
        Ok(decode_response(&self.call_undecoded(request).await?)?)
    }

    /// As [`NacosGrpcClient::call`], for a caller that needs the headers of the response.
    pub(crate) async fn call_undecoded<R: NacosRequest>(&self, request: &R) -> Result<Payload, NacosRequestError> {
        let calling = async {
            // The semaphore is never closed.
            let _permit = self.permits.acquire().await;
            if self.token.is_unconfirmed() {
                return Box::pin(self.send_with_unconfirmed_token(request)).await;
            }
            self.send(request).await
        };
        let outcome = timeout(self.settings.request_timeout, calling).await;
        outcome.unwrap_or(Err(NacosRequestError::TimedOut))
    }

    /// A denied request had no effect, so it can be sent again after a login.
    async fn send_with_unconfirmed_token<R: NacosRequest>(&self, request: &R) -> Result<Payload, NacosRequestError> {
        let response = self.send(request).await?;
        match decode_response::<R::Response>(&response)
            .map(drop)
            .map_err(NacosRequestError::from)
        {
            Ok(()) => self.token.confirm(),
            Err(failure) if failure.is_denial() => {
                self.token.replace_unconfirmed(&self.settings, &self.server).await?;
                return self.send(request).await;
            }
            Err(_) => {}
        }
        Ok(response)
    }

    /// Sends a check of the connection. It does not wait for other requests, because a server that is slow
    /// with them would look like a silent one. Also returns the cluster ID, if the response has one.
    pub(super) async fn check<R: NacosRequest>(
        &self,
        request: &R,
        limit: Duration,
    ) -> Result<(R::Response, Option<String>), NacosRequestError> {
        let outcome = timeout(limit, self.send(request)).await;
        let payload = outcome.unwrap_or(Err(NacosRequestError::TimedOut))?;
        let metadata = payload.metadata.as_ref();
        let cluster = metadata.and_then(|metadata| metadata.headers.get(CLUSTER_ID_HEADER));
        Ok((decode_response(&payload)?, cluster.cloned()))
    }

    async fn send<R: NacosRequest>(&self, message: &R) -> Result<Payload, NacosRequestError> {
        let mut headers = self.token.headers();
        // Nacos takes the application of a subscriber from this header, and not from the label.
        headers.insert("app".to_owned(), self.settings.application.to_string());
        let payload = encode_request(message, headers)
            .map_err(|what| NacosRequestError::Fault(ResponseError::Malformed(what)))?;
        // tonic's own limit would reset the call, which looks like the loss of the connection.
        let size = payload.encoded_size();
        if size > MAX_MESSAGE_BYTES {
            let reason = format!("the request has {size} bytes, the limit is {MAX_MESSAGE_BYTES}");
            return Err(NacosRequestError::Fault(ResponseError::Malformed(reason)));
        }
        Box::pin(self.exchange(payload)).await
    }

    async fn exchange(&self, request: Payload) -> Result<Payload, NacosRequestError> {
        let mut grpc = self.ready().await?;
        let codec = ProstCodec::<Payload, Payload>::default();
        let response = grpc.unary(Request::new(request), PathAndQuery::from_static(UNARY), codec);
        Ok(response.await?.into_inner())
    }

    /// The stream. It opens with the first attempt to receive.
    pub(super) fn open_stream(&self) -> GrpcStream {
        let client = self.clone();
        GrpcStream::new(|messages| {
            Box::pin(async move {
                let mut grpc = client.ready().await?;
                let codec = ProstCodec::<Payload, Payload>::default();
                let response = grpc.streaming(Request::new(messages), PathAndQuery::from_static(STREAM), codec);
                Ok(response.await?.into_inner())
            })
        })
    }

    async fn ready(&self) -> Result<Grpc<Http2Connection>, NacosRequestError> {
        let mut grpc = Grpc::clone(&self.grpc);
        match grpc.ready().await {
            Ok(()) => Ok(grpc),
            Err(error) => Err(NacosRequestError::Lost(error.to_string())),
        }
    }
}
