//! The two gRPC services of Nacos, for the server of `orana-rpc`.

use std::net::SocketAddr;
use std::sync::Arc;

use orana_access::ProtocolKind;
use orana_core::{
    BoxFuture, EncodedArguments, GrpcStatus, MessageStream, MethodKind, RpcError, RpcReply, ServiceUrl, ValueEncoding,
};
use orana_rpc::messages::request_stream;
use orana_rpc::{Context, MethodDefinition, Service, ServiceDefinition};
use orana_transport::admission::RequestPermit;
use orana_wire::nacos::Payload;

use super::client_stream::ClientStream;
use super::response::AcceptedEncoding;
use super::{NacosGrpcAdapter, request};

/// The name of the only message type.
const MESSAGE: &str = "Payload";

/// `Request.request`: answers requests of clients.
pub(super) struct RequestService {
    definition: ServiceDefinition,
    adapter: Arc<NacosGrpcAdapter>,
}

/// `BiRequestStream.requestBiStream`: carries requests of the server.
pub(super) struct StreamService {
    definition: ServiceDefinition,
    adapter: Arc<NacosGrpcAdapter>,
}

impl RequestService {
    pub(super) fn new(adapter: Arc<NacosGrpcAdapter>) -> RequestService {
        let method = MethodDefinition::protobuf("request", MESSAGE, MESSAGE);
        RequestService {
            definition: ServiceDefinition::new("Request", vec![method]),
            adapter,
        }
    }
}

impl StreamService {
    pub(super) fn new(adapter: Arc<NacosGrpcAdapter>) -> StreamService {
        let method = MethodDefinition::protobuf("requestBiStream", MESSAGE, MESSAGE);
        let method = method.with_kind(MethodKind::BidirectionalStream);
        StreamService {
            definition: ServiceDefinition::new("BiRequestStream", vec![method]),
            adapter,
        }
    }

    /// A client sends its token only with a request, and an idle one sends none. Its stream has its own checks for
    /// signs of life.
    fn admit_stream(&self, permit: &RequestPermit) {
        let anonymous = self.adapter.access.anonymous(permit.route.origin(ProtocolKind::Nacos));
        if anonymous.role().is_some() {
            permit.client.note_login();
        } else {
            permit.waive_login_deadline();
        }
    }
}

/// The URL under which a service is exported.
pub(super) fn service_url(service: &dyn Service, port: u16) -> ServiceUrl {
    ServiceUrl::builder("tri", "127.0.0.1")
        .port(port)
        .path(&service.definition().interface)
        .build()
}

/// Declares that this adapter frames the responses of the current call. Returns its client, and what that can read.
fn begin_call() -> Result<(SocketAddr, AcceptedEncoding), RpcError> {
    let no_connection = || RpcError::from_status(GrpcStatus::UNAVAILABLE, "the call has no connection");
    let context = Context::current().ok_or_else(no_connection)?;
    let caller = context.caller().ok_or_else(no_connection)?;
    context.use_framed_responses();
    let encoding = if context.accepts_gzip() {
        AcceptedEncoding::Gzip
    } else {
        AcceptedEncoding::Identity
    };
    Ok((caller, encoding))
}

impl Service for RequestService {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, _: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let (caller, encoding) = begin_call()?;
            let traffic = &self.adapter.traffic;
            let payload = Payload::read(arguments.bytes())
                .inspect_err(|_| traffic.record_request(true))
                .map_err(|error| RpcError::from_status(GrpcStatus::INVALID_ARGUMENT, error))?;
            let response = request::respond(&self.adapter, caller, &payload).await;
            traffic.record_request(response.is_error());
            Ok(RpcReply::protobuf(response.frame(encoding)))
        })
    }
}

impl Service for StreamService {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, _: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            RequestPermit::of_current_call(|permit| self.admit_stream(permit));
            let proxy = RequestPermit::of_current_call(|permit| permit.route.proxy).flatten();
            let (caller, encoding) = begin_call()?;
            let stream = ClientStream::new(
                self.adapter.clone(),
                caller,
                proxy,
                encoding,
                request_stream(arguments)?,
            );
            Ok(RpcReply::stream(ValueEncoding::Protobuf, MessageStream::new(stream)))
        })
    }
}
