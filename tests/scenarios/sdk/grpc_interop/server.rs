//! The server of the cases, written as a user of the SDK would write it.

use std::pin::pin;

use futures_util::stream::{self, TryStreamExt};
use orana::call::GrpcStatus;
use orana::{Context, Error, Result, Stream};

use super::messages::{
    EchoStatus, Empty, INITIAL_KEY, OutputRequest, PayloadMessage, PayloadSum, SimpleRequest, TRAILING_KEY, TestService,
};

pub(super) struct TestServer;

impl TestService for TestServer {
    async fn empty_call(&self, request: Empty) -> Result<Empty> {
        Ok(request)
    }

    async fn unary_call(&self, request: SimpleRequest) -> Result<PayloadMessage> {
        echo_metadata();
        echo_status(request.response_status)?;
        Ok(PayloadMessage::zeros(request.response_size))
    }

    async fn streaming_input_call(
        &self,
        requests: impl Stream<Item = Result<PayloadMessage>> + Send,
    ) -> Result<PayloadSum> {
        let mut requests = pin!(requests);
        let mut sum = PayloadSum::default();
        while let Some(request) = requests.try_next().await? {
            sum.aggregated_payload_size += request.payload.unwrap_or_default().body.len() as u64;
        }
        Ok(sum)
    }

    async fn streaming_output_call(
        &self,
        request: OutputRequest,
    ) -> Result<impl Stream<Item = Result<PayloadMessage>> + 'static> {
        responses(request)
    }

    async fn full_duplex_call(
        &self,
        requests: impl Stream<Item = Result<OutputRequest>> + Send + 'static,
    ) -> Result<impl Stream<Item = Result<PayloadMessage>> + 'static> {
        echo_metadata();
        let replies = requests.and_then(|request| std::future::ready(responses(request)));
        Ok(replies.try_flatten())
    }
}

fn responses(request: OutputRequest) -> Result<impl Stream<Item = Result<PayloadMessage>> + use<>> {
    echo_status(request.response_status)?;
    let wanted = request.response_parameters.into_iter();
    Ok(stream::iter(
        wanted.map(|wanted| Ok(PayloadMessage::zeros(wanted.size))),
    ))
}

fn echo_status(status: Option<EchoStatus>) -> Result<()> {
    match status.filter(|status| status.code != 0) {
        Some(status) => {
            let code = u8::try_from(status.code).map_or(GrpcStatus::UNKNOWN, GrpcStatus);
            Err(Error::from_status(code, status.message))
        }
        None => Ok(()),
    }
}

fn echo_metadata() {
    let Some(context) = Context::current() else { return };
    if let Some(text) = context.attachments().get(INITIAL_KEY) {
        context.set_response_header(INITIAL_KEY, text);
    }
    // Bytes that are UTF-8 arrive as a text, without `-bin`. Others keep the suffix and stay in base64.
    for name in [TRAILING_KEY, TRAILING_KEY.trim_end_matches("-bin")] {
        if let Some(text) = context.attachments().get(name) {
            context.set_response_attachment(name, text);
        }
    }
}
