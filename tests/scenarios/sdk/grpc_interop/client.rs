//! The client of the cases. Each function is the case of that name, with the sizes of its description.

use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::stream::{self, StreamExt, TryStreamExt};
use orana::call::{GrpcStatus, with_response_context};
use orana::{Client, Consumer, Error, Stream};
use tokio::sync::mpsc;

use super::WAIT_TIMEOUT;
use super::messages::{
    BoolValue, EchoStatus, Empty, INITIAL_KEY, OutputRequest, Payload, PayloadMessage, ResponseParameters,
    SimpleRequest, TRAILING_KEY, TestService, TestServiceClient,
};

const LARGE_REQUEST: u32 = 271_828;
const LARGE_RESPONSE: u32 = 314_159;
const REQUEST_SIZES: [u32; 4] = [27_182, 8, 1_828, 45_904];
const RESPONSE_SIZES: [u32; 4] = [31_415, 9, 2_653, 58_979];

#[orana::service(interface = "grpc.testing.TestService", protobuf)]
trait MissingMethod {
    async fn unimplemented_call(&self, request: Empty) -> orana::Result<Empty>;
}

#[orana::service(interface = "grpc.testing.UnimplementedService", protobuf)]
trait MissingInterface {
    async fn unimplemented_call(&self, request: Empty) -> orana::Result<Empty>;
}

/// Runs all cases against the server at `url`, on one connection.
pub(super) async fn run_all(consumer: &Consumer, url: &str) -> Result<()> {
    let reference = consumer.refer::<TestServiceClient>().direct(url);
    let client = &reference.clone().check_wait(WAIT_TIMEOUT).await?;
    let compressing = &reference.parameter("compressor", "gzip").await?;

    client.empty_call(Empty {}).await.context("empty_unary")?;
    large_unary(client, None).await.context("large_unary")?;
    large_unary(compressing, None)
        .await
        .context("client_compressed_unary")?;
    for value in [true, false] {
        let called = large_unary(client, Some(BoolValue { value })).await;
        called.context("server_compressed_unary")?;
    }
    client_streaming(client).await.context("client_streaming")?;
    client_streaming(compressing)
        .await
        .context("client_compressed_streaming")?;
    server_streaming(client, &RESPONSE_SIZES.map(|size| (size, false)))
        .await
        .context("server_streaming")?;
    let mixed = [(31_415, true), (92_653, false)];
    server_streaming(client, &mixed)
        .await
        .context("server_compressed_streaming")?;
    ping_pong(client).await.context("ping_pong")?;
    empty_stream(client).await.context("empty_stream")?;
    custom_metadata(client).await.context("custom_metadata")?;
    echo_status(client, "test status message")
        .await
        .context("status_code_and_message")?;
    let special = "\t\ntest with whitespace\r\nand Unicode BMP ☺ and non-BMP 😈\t\n";
    echo_status(client, special).await.context("special_status_message")?;

    let missing = consumer.refer::<MissingMethodClient>().direct(url).await?;
    let called = missing.unimplemented_call(Empty {}).await;
    has_status(called, GrpcStatus::UNIMPLEMENTED).context("unimplemented_method")?;
    let missing = consumer.refer::<MissingInterfaceClient>().direct(url).await?;
    let called = missing.unimplemented_call(Empty {}).await;
    has_status(called, GrpcStatus::UNIMPLEMENTED).context("unimplemented_service")?;

    cancel_after_begin(client).await.context("cancel_after_begin")?;
    cancel_after_first_response(client)
        .await
        .context("cancel_after_first_response")?;
    timeout_on_sleeping_server(client)
        .await
        .context("timeout_on_sleeping_server")?;
    client
        .empty_call(Empty {})
        .await
        .context("a call after the cancelled ones")?;
    Ok(())
}

async fn large_unary(client: &TestServiceClient, response_compressed: Option<BoolValue>) -> Result<()> {
    let request = SimpleRequest {
        response_size: LARGE_RESPONSE,
        payload: Some(Payload::zeros(LARGE_REQUEST)),
        response_compressed,
        response_status: None,
    };
    ensure!(client.unary_call(request).await? == PayloadMessage::zeros(LARGE_RESPONSE));
    Ok(())
}

async fn client_streaming(client: &TestServiceClient) -> Result<()> {
    let requests = REQUEST_SIZES.map(|size| Ok(PayloadMessage::zeros(size)));
    let sum = client.streaming_input_call(stream::iter(requests)).await?;
    ensure!(sum.aggregated_payload_size == 74_922, "{sum:?}");
    Ok(())
}

/// `wanted` has the size of each response, and whether the server compresses it.
async fn server_streaming(client: &TestServiceClient, wanted: &[(u32, bool)]) -> Result<()> {
    let parameters = wanted.iter().map(|&(size, value)| ResponseParameters {
        size,
        compressed: Some(BoolValue { value }),
    });
    let request = OutputRequest {
        response_parameters: parameters.collect(),
        ..OutputRequest::default()
    };
    let responses: Vec<_> = client.streaming_output_call(request).await?.try_collect().await?;
    let expected: Vec<_> = wanted.iter().map(|(size, _)| PayloadMessage::zeros(*size)).collect();
    ensure!(responses == expected);
    Ok(())
}

async fn ping_pong(client: &TestServiceClient) -> Result<()> {
    let (sender, requests) = request_channel();
    let mut responses = pin!(client.full_duplex_call(requests).await?);
    for (request, response) in REQUEST_SIZES.into_iter().zip(RESPONSE_SIZES) {
        sender.send(Ok(ping(request, response))).await?;
        ensure!(responses.try_next().await? == Some(PayloadMessage::zeros(response)));
    }
    drop(sender);
    ensure!(responses.try_next().await?.is_none());
    Ok(())
}

async fn empty_stream(client: &TestServiceClient) -> Result<()> {
    ensure!(full_duplex(client, Vec::new()).await?.is_empty());
    Ok(())
}

async fn custom_metadata(client: &TestServiceClient) -> Result<()> {
    // The second value is the bytes ab ab ab in base64.
    let metadata = [(INITIAL_KEY, "test_initial_metadata_value"), (TRAILING_KEY, "q6ur")];
    let client = client.with(|calls| {
        metadata
            .iter()
            .fold(calls, |calls, (name, text)| calls.attachment(name, text))
    });
    let (called, of_unary) = with_response_context(large_unary(&client, None)).await;
    called?;
    let requests = vec![ping(LARGE_REQUEST, LARGE_RESPONSE)];
    let (called, of_stream) = with_response_context(full_duplex(&client, requests)).await;
    called?;
    for response in [of_unary, of_stream] {
        for (name, text) in metadata {
            ensure!(response.attachments.get(name) == Some(text), "`{name}` in {response:?}");
        }
    }
    Ok(())
}

async fn echo_status(client: &TestServiceClient, message: &str) -> Result<()> {
    let status = Some(EchoStatus {
        code: 2,
        message: message.to_owned(),
    });
    let unary = SimpleRequest {
        response_status: status.clone(),
        ..SimpleRequest::default()
    };
    let streamed = OutputRequest {
        response_status: status,
        ..OutputRequest::default()
    };
    for error in [
        has_status(client.unary_call(unary).await, GrpcStatus::UNKNOWN)?,
        has_status(full_duplex(client, vec![streamed]).await, GrpcStatus::UNKNOWN)?,
    ] {
        ensure!(error.message() == message, "{error}");
    }
    Ok(())
}

/// A caller that drops its call sees no status, so the two cases cancel with an error in the requests.
async fn cancel_after_begin(client: &TestServiceClient) -> Result<()> {
    let called = client.streaming_input_call(stream::iter([Err(cancellation())])).await;
    has_status(called, GrpcStatus::CANCELLED)?;
    Ok(())
}

async fn cancel_after_first_response(client: &TestServiceClient) -> Result<()> {
    let (sender, requests) = request_channel();
    let mut responses = pin!(client.full_duplex_call(requests).await?);
    sender.send(Ok(ping(27_182, 31_415))).await?;
    ensure!(responses.try_next().await?.is_some());
    sender.send(Err(cancellation())).await?;
    has_status(responses.try_next().await, GrpcStatus::CANCELLED)?;
    Ok(())
}

async fn timeout_on_sleeping_server(client: &TestServiceClient) -> Result<()> {
    // The description has 1 ms, which can end before the request is sent.
    for limit in [Duration::from_millis(1), Duration::from_millis(300)] {
        let client = client.with(|calls| calls.deadline(Instant::now() + limit));
        let request = OutputRequest {
            payload: Some(Payload::zeros(27_182)),
            ..OutputRequest::default()
        };
        let call = async {
            let requests = stream::iter([Ok(request)]).chain(stream::pending());
            client.full_duplex_call(requests).await?.try_collect::<Vec<_>>().await
        };
        has_status(call.await, GrpcStatus::DEADLINE_EXCEEDED)?;
    }
    Ok(())
}

/// A request of `size` bytes that asks for one response.
fn ping(size: u32, response_size: u32) -> OutputRequest {
    OutputRequest {
        response_parameters: vec![ResponseParameters {
            size: response_size,
            compressed: None,
        }],
        payload: Some(Payload::zeros(size)),
        response_status: None,
    }
}

async fn full_duplex(client: &TestServiceClient, requests: Vec<OutputRequest>) -> orana::Result<Vec<PayloadMessage>> {
    let responses = client.full_duplex_call(stream::iter(requests).map(Ok)).await?;
    responses.try_collect().await
}

type RequestItem = orana::Result<OutputRequest>;

fn request_channel() -> (mpsc::Sender<RequestItem>, impl Stream<Item = RequestItem>) {
    let (sender, mut receiver) = mpsc::channel(1);
    (sender, stream::poll_fn(move |cx| receiver.poll_recv(cx)))
}

fn cancellation() -> Error {
    Error::from_status(GrpcStatus::CANCELLED, "the caller has cancelled")
}

fn has_status<T>(result: orana::Result<T>, status: GrpcStatus) -> Result<Error> {
    let error = result.err().context("the call has succeeded")?;
    ensure!(error.status() == status, "status {:?}: {error}", error.status());
    Ok(error)
}
