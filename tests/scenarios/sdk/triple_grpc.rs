//! `tri://` with gRPC for Python in both directions: all kinds of methods, status codes, metadata, gzip and
//! messages of 5 MB.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use futures_util::{StreamExt, stream};
use orana_core::{Connector, Invoker, MethodKind, RpcError, ServiceUrl};
use orana_rpc::{
    dubbo::{RpcServer, ServerOptions},
    messages::{decode_message_reply, decode_protobuf_stream, encode_message, protobuf_requests, response_messages},
    reply_attachments,
    triple::TripleConnector,
};
use orana_tests::interop::{interop_process::InteropProcess, program::PythonProgram};
use orana_tests::{TestScenario, run_scenario, tier};
use talk::{Talk, Word, call, word};

// The service is the one of the tests of `orana-rpc`.
#[allow(dead_code, reason = "those tests also use its counters")]
#[path = "../../../crates/shared/orana-rpc/tests/dubbo/talk.rs"]
mod talk;

const PYTHON: PythonProgram = PythonProgram {
    project: "grpc",
    script: "peer.py",
};

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

#[tier(quick)]
fn python_calls_our_service() {
    run_scenario("triple-grpc-server", 0, |scenario| {
        let runtime = tokio::runtime::Runtime::new()?;
        let mut options = ServerOptions::default();
        options.http = true;
        let server = runtime.block_on(RpcServer::bind("127.0.0.1:0", options))?;
        let port = server.local_addr().port();
        let _exported = server.serve(url(port, "")?, Arc::new(Talk::new()))?;
        for compression in ["identity", "gzip"] {
            let mut checks = start_python(scenario, &["check", &port.to_string(), compression])?;
            let result = checks.wait_for("RESULT", WAIT_TIMEOUT)?;
            ensure!(result == "ok", "{compression}: {result}");
        }
        Ok(())
    });
}

#[tier(quick)]
fn we_call_a_service_in_python() {
    run_scenario("triple-grpc-client", 0, |scenario| {
        let runtime = tokio::runtime::Runtime::new()?;
        for compression in ["identity", "gzip"] {
            let port = scenario.reserve_port()?;
            let mut service = start_python(scenario, &["serve", &port.to_string(), compression])?;
            service.wait_for("READY", WAIT_TIMEOUT)?;
            let url = url(port, &format!("compressor={compression}"))?;
            runtime
                .block_on(call_all(&url))
                .with_context(|| format!("with {compression}"))?;
        }
        Ok(())
    });
}

fn start_python(scenario: &TestScenario, arguments: &[&str]) -> Result<InteropProcess> {
    scenario.start_program(&PYTHON, &arguments.join("-"), arguments)
}

fn url(port: u16, parameters: &str) -> Result<ServiceUrl> {
    let url = format!("tri://127.0.0.1:{port}/{}?timeout=20000&{parameters}", talk::INTERFACE);
    Ok(ServiceUrl::parse(&url)?)
}

async fn call_all(url: &ServiceUrl) -> Result<()> {
    let talk = TripleConnector::default().connect(url).await?;
    let mut invocation = call("Echo", MethodKind::Unary, encode_message(&word("hi", 3)));
    invocation.attachments.set("peer-name", "Zoë");
    let reply = talk.invoke(&invocation).await?;
    let echoed: Word = decode_message_reply(&reply)?;
    ensure!(echoed.number == 3 && echoed.heard.get("peer-name").is_some_and(|name| name == "Zoë"));
    ensure!(reply_attachments(&reply).get("peer-reply") == Some("hi"));
    let rejected = call(
        "Echo",
        MethodKind::Unary,
        encode_message(&word("status:5:gone ü+ 100 %", 0)),
    );
    let error = talk.invoke(&rejected).await.err().context("a status other than OK")?;
    ensure!(error.status().0 == 5 && error.message() == "gone ü+ 100 %", "{error}");

    let large = Word {
        data: vec![7; 5_000_000],
        ..word("x", 2)
    };
    let counted = words(&*talk, "Count", MethodKind::ServerStream, vec![large.clone()]).await;
    let counted: Vec<Word> = counted.into_iter().collect::<Result<_, _>>()?;
    ensure!(counted.len() == 2 && counted.iter().all(|word| word.data.len() == 5_000_000));
    let late = words(
        &*talk,
        "Count",
        MethodKind::ServerStream,
        vec![word("status:9:late", 2)],
    )
    .await;
    ensure!(
        late.len() == 3
            && late
                .last()
                .is_some_and(|last| matches!(last, Err(error) if error.status().0 == 9))
    );

    let requests = protobuf_requests(stream::iter([large.clone(), large].map(Ok)));
    let joined = talk.invoke(&call("Join", MethodKind::ClientStream, requests)).await?;
    let joined: Word = decode_message_reply(&joined)?;
    ensure!(
        joined.number == 2 && joined.size == 10_000_000,
        "{} {}",
        joined.number,
        joined.size
    );

    let chat = ["a", "b", "bye", "c"].map(|text| word(text, 1)).to_vec();
    let responses = words(&*talk, "Chat", MethodKind::BidirectionalStream, chat).await;
    let responses: Vec<Word> = responses.into_iter().collect::<Result<_, _>>()?;
    ensure!(responses == [word("a", 1), word("b", 1)], "{responses:?}");
    Ok(())
}

/// The response messages of a call.
async fn words(talk: &dyn Invoker, method: &str, kind: MethodKind, requests: Vec<Word>) -> Vec<Result<Word, RpcError>> {
    let arguments = match (kind.has_request_stream(), requests.first()) {
        (false, Some(request)) => encode_message(request),
        _ => protobuf_requests(stream::iter(requests).map(Ok)),
    };
    let reply = talk.invoke(&call(method, kind, arguments)).await;
    match reply.and_then(|reply| response_messages(&reply)) {
        Ok(messages) => decode_protobuf_stream(messages).collect().await,
        Err(error) => vec![Err(error)],
    }
}
