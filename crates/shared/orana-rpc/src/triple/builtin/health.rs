//! `grpc.health.v1.Health`: a service is healthy while it is exported and the port accepts calls.

use futures_util::stream;
use orana_core::{BoxFuture, EncodedArguments, GrpcStatus, MethodKind, RpcError, RpcReply};

use crate::exporter::Exporter;
use crate::messages::{decode_message, encode_message_reply, protobuf_responses};
use crate::service::{MethodDefinition, Service, ServiceDefinition};

/// The compiled `health.proto`.
pub(super) const DESCRIPTORS: &[u8] = include_bytes!("health.binpb");

#[derive(Clone, PartialEq, prost::Message)]
struct HealthCheckRequest {
    /// The name of a service. Empty for the whole port.
    #[prost(string, tag = "1")]
    service: String,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct HealthCheckResponse {
    #[prost(enumeration = "ServingStatus", tag = "1")]
    status: i32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Enumeration)]
enum ServingStatus {
    Unknown = 0,
    Serving = 1,
    NotServing = 2,
    ServiceUnknown = 3,
}

/// The health service of one port.
pub(super) struct HealthService {
    definition: ServiceDefinition,
    exporter: Exporter,
}

impl HealthService {
    pub(super) fn new(exporter: Exporter) -> HealthService {
        let (request, response) = (
            "grpc.health.v1.HealthCheckRequest",
            "grpc.health.v1.HealthCheckResponse",
        );
        let methods = vec![
            MethodDefinition::protobuf("Check", request, response),
            MethodDefinition::protobuf("Watch", request, response).with_kind(MethodKind::ServerStream),
        ];
        HealthService {
            definition: ServiceDefinition::new("grpc.health.v1.Health", methods).with_file_descriptors(DESCRIPTORS),
            exporter,
        }
    }
}

impl Service for HealthService {
    fn definition(&self) -> &ServiceDefinition {
        &self.definition
    }

    fn call<'a>(&'a self, method: usize, arguments: &'a EncodedArguments) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            let HealthCheckRequest { service } = decode_message(arguments)?;
            if method == 1 {
                return Ok(watch(self.exporter.clone(), service));
            }
            match status(&self.exporter, &service) {
                ServingStatus::ServiceUnknown => {
                    let message = format!("service `{service}` is not exported here");
                    Err(RpcError::from_status(GrpcStatus::NOT_FOUND, message))
                }
                status => Ok(encode_message_reply(&HealthCheckResponse { status: status.into() })),
            }
        })
    }
}

/// The status of a service, which can have a group and a version: `[group/]interface[:version]`.
fn status(exporter: &Exporter, service: &str) -> ServingStatus {
    let is_known = || {
        let keys = exporter.keys();
        keys.iter()
            .any(|key| key.interface() == service || key.to_string() == service)
    };
    match () {
        () if !service.is_empty() && !is_known() => ServingStatus::ServiceUnknown,
        () if exporter.accepts_calls() => ServingStatus::Serving,
        () => ServingStatus::NotServing,
    }
}

/// Sends the status, and again after each change. The stream ends when the port accepts no more calls, so
/// that it does not delay the shutdown.
fn watch(exporter: Exporter, service: String) -> RpcReply {
    let changes = exporter.changes();
    let start = (exporter, service, changes, None);
    protobuf_responses(stream::try_unfold(
        start,
        async |(exporter, service, mut changes, last)| {
            if last == Some(ServingStatus::NotServing) {
                return Ok(None);
            }
            loop {
                changes.borrow_and_update();
                let now = status(&exporter, &service);
                if last != Some(now) {
                    let response = HealthCheckResponse { status: now.into() };
                    return Ok(Some((response, (exporter, service, changes, Some(now)))));
                }
                if changes.changed().await.is_err() {
                    return Ok(None);
                }
            }
        },
    ))
}
