//! The service `grpc.testing.TestService`, with the fields that the cases use.

use orana::{Result, Stream};
use prost::Message;

/// The server returns these two entries of the request's metadata, at the start and at the end of its response.
pub(super) const INITIAL_KEY: &str = "x-grpc-test-echo-initial";
pub(super) const TRAILING_KEY: &str = "x-grpc-test-echo-trailing-bin";

#[orana::service(interface = "grpc.testing.TestService", protobuf)]
pub(super) trait TestService {
    async fn empty_call(&self, request: Empty) -> Result<Empty>;
    async fn unary_call(&self, request: SimpleRequest) -> Result<PayloadMessage>;
    async fn streaming_input_call(&self, requests: impl Stream<Item = Result<PayloadMessage>>) -> Result<PayloadSum>;
    async fn streaming_output_call(&self, request: OutputRequest)
    -> Result<impl Stream<Item = Result<PayloadMessage>>>;
    async fn full_duplex_call(
        &self,
        requests: impl Stream<Item = Result<OutputRequest>>,
    ) -> Result<impl Stream<Item = Result<PayloadMessage>>>;
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Empty {}

#[derive(Clone, PartialEq, Message)]
pub(super) struct BoolValue {
    #[prost(bool, tag = "1")]
    pub(super) value: bool,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Payload {
    #[prost(bytes = "vec", tag = "2")]
    pub(super) body: Vec<u8>,
}

/// The status with which the server must end the call.
#[derive(Clone, PartialEq, Message)]
pub(super) struct EchoStatus {
    #[prost(int32, tag = "1")]
    pub(super) code: i32,
    #[prost(string, tag = "2")]
    pub(super) message: String,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct SimpleRequest {
    #[prost(uint32, tag = "2")]
    pub(super) response_size: u32,
    #[prost(message, optional, tag = "3")]
    pub(super) payload: Option<Payload>,
    #[prost(message, optional, tag = "6")]
    pub(super) response_compressed: Option<BoolValue>,
    #[prost(message, optional, tag = "7")]
    pub(super) response_status: Option<EchoStatus>,
}

/// `SimpleResponse`, `StreamingInputCallRequest` and `StreamingOutputCallResponse`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct PayloadMessage {
    #[prost(message, optional, tag = "1")]
    pub(super) payload: Option<Payload>,
}

/// `StreamingInputCallResponse`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct PayloadSum {
    #[prost(uint64, tag = "1")]
    pub(super) aggregated_payload_size: u64,
}

/// `StreamingOutputCallRequest`.
#[derive(Clone, PartialEq, Message)]
pub(super) struct OutputRequest {
    #[prost(message, repeated, tag = "2")]
    pub(super) response_parameters: Vec<ResponseParameters>,
    #[prost(message, optional, tag = "3")]
    pub(super) payload: Option<Payload>,
    #[prost(message, optional, tag = "7")]
    pub(super) response_status: Option<EchoStatus>,
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct ResponseParameters {
    #[prost(uint32, tag = "1")]
    pub(super) size: u32,
    #[prost(message, optional, tag = "3")]
    pub(super) compressed: Option<BoolValue>,
}

impl Payload {
    pub(super) fn zeros(size: u32) -> Payload {
        Payload {
            body: vec![0; size as usize],
        }
    }
}

impl PayloadMessage {
    pub(super) fn zeros(size: u32) -> PayloadMessage {
        PayloadMessage {
            payload: Some(Payload::zeros(size)),
        }
    }
}
