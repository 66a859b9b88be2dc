//! The SDK over `tri://`: streams, one port for all protocols, and methods that are never sent twice.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::stream::{self, StreamExt, TryStreamExt};
use orana::provider::ProviderBuilder;
use orana::{Application, ErrorCode, Result, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::WAIT_LIMIT;

#[orana::service(interface = "org.example.Bank")]
trait Bank {
    async fn balance(&self, delay: i32) -> Result<i32>;
    #[orana(once)]
    async fn pay(&self, delay: i32) -> Result<i32>;
    async fn double(&self, amounts: impl Stream<Item = Result<i32>>) -> Result<impl Stream<Item = Result<i32>>>;
    async fn installments(&self, amount: i32) -> Result<impl Stream<Item = Result<i32>>>;
}

/// Counts its calls.
#[derive(Clone, Default)]
struct SlowBank(Arc<AtomicUsize>);

impl Bank for SlowBank {
    async fn balance(&self, delay: i32) -> Result<i32> {
        self.0.fetch_add(1, Ordering::SeqCst);
        tokio::time::sleep(Duration::from_millis(delay.unsigned_abs().into())).await;
        Ok(7)
    }

    async fn pay(&self, delay: i32) -> Result<i32> {
        self.balance(delay).await
    }

    async fn double(
        &self,
        amounts: impl Stream<Item = Result<i32>> + Send + 'static,
    ) -> Result<impl Stream<Item = Result<i32>> + 'static> {
        if let Some(context) = orana::Context::current() {
            context.set_response_header("currency", "AUD");
            context.set_response_attachment("fee", "0");
        }
        Ok(amounts.map_ok(|amount| amount * 2))
    }

    /// Two installments, and then none for ever.
    async fn installments(&self, amount: i32) -> Result<impl Stream<Item = Result<i32>> + 'static> {
        Ok(stream::iter([Ok(amount / 2), Ok(amount - amount / 2)]).chain(stream::pending()))
    }
}

fn bank(registry: &str) -> (Application, ProviderBuilder, SlowBank) {
    let (application, bank) = (
        Application::new("bank").registry(registry).unwrap(),
        SlowBank::default(),
    );
    let provider = application
        .provider()
        .listen("tri://127.0.0.1:0")
        .export(BankService::new(bank.clone()));
    (application, provider, bank)
}

#[tokio::test]
async fn one_port_serves_streams_dubbo_and_json() -> anyhow::Result<()> {
    let (application, provider, _) = bank("memory://one-port?register-mode=instance");
    let provider = provider.start().await?;
    let client = application.consumer().refer::<BankClient>().await?;
    let doubled: Vec<_> = client.double(stream::iter([Ok(1), Ok(2)])).await?.try_collect().await?;
    assert_eq!(doubled, [2, 4]);

    let direct = application
        .consumer()
        .refer_to("org.example.Bank")
        .direct(&format!("dubbo://{}", provider.address()))
        .await?;
    assert_eq!(direct.call("balance", &["int"], &[0.into()]).await?, 7.into());

    for (header, expected) in [("Accept: */*", "\r\n\r\n7"), ("Sec-Fetch-Site: cross-site", "\"403\"}")] {
        let (mut socket, mut response) = (tokio::net::TcpStream::connect(provider.address()).await?, String::new());
        socket
            .write_all(format!("GET /org.example.Bank/balance?delay=0 HTTP/1.0\r\n{header}\r\n\r\n").as_bytes())
            .await?;
        socket.read_to_string(&mut response).await?;
        assert!(response.ends_with(expected), "{response}");
    }
    Ok(())
}

#[tokio::test]
async fn a_stream_has_headers_at_its_start_and_attachments_at_its_end() -> anyhow::Result<()> {
    let (application, provider, _) = bank("memory://stream-metadata");
    let _provider = provider.start().await?;
    let client = application.consumer().refer::<BankClient>().await?;
    for (messages, fee) in [(1, None), (2, Some("0"))] {
        let read = async {
            let doubled = client.double(stream::iter([Ok(1)])).await?;
            doubled.take(messages).try_collect::<Vec<_>>().await
        };
        let (doubled, response) = orana::call::with_response_context(read).await;
        assert_eq!(doubled?, [2]);
        assert_eq!(response.attachments.get("currency"), Some("AUD"));
        assert_eq!(response.attachments.get("fee"), fee);
    }
    Ok(())
}

#[tokio::test]
async fn streams_cannot_be_registered_as_dubbo() {
    let error = bank("memory://no-triple")
        .1
        .listen("127.0.0.1:0")
        .start()
        .await
        .unwrap_err();
    assert!(error.to_string().contains("listen on `tri://"), "{error}");
}

#[tokio::test]
async fn a_method_marked_once_is_not_repeated_after_a_timeout() -> Result<()> {
    let (application, provider, calls) = bank("memory://once");
    let _provider = provider.start().await?;
    let client = application
        .consumer()
        .refer::<BankClient>()
        .timeout(Duration::from_secs(1))
        .await?;
    assert_eq!(client.balance(60_000).await.unwrap_err().code(), ErrorCode::Timeout);
    assert_eq!(calls.0.swap(0, Ordering::SeqCst), 3);
    assert_eq!(client.pay(60_000).await.unwrap_err().code(), ErrorCode::Timeout);
    assert_eq!(calls.0.load(Ordering::SeqCst), 1);
    Ok(())
}

#[tokio::test]
async fn the_mock_answers_while_the_breaker_is_open() -> Result<()> {
    let (application, provider, calls) = bank("memory://breaker");
    let _provider = provider.start().await?;
    let consumer = application
        .consumer()
        .parameter("mock", "fail:return 0")
        .parameter("circuitbreaker", true)
        .parameter("circuitbreaker.minimum", 2);
    let client = consumer
        .refer::<BankClient>()
        .retries(0)
        .timeout(Duration::from_secs(1))
        .await?;
    for delay in [60_000, 60_000, 0, 0] {
        assert_eq!(client.balance(delay).await?, 0);
    }
    assert_eq!(calls.0.load(Ordering::SeqCst), 2);
    Ok(())
}

#[tokio::test]
async fn json_arguments_can_have_the_names_of_the_parameters() -> anyhow::Result<()> {
    let provider = bank("memory://named-arguments").1.start().await?;
    for (body, expected) in [
        (r#"{"delay":0}"#, "\r\n\r\n7"),
        (r#"{"pause":0}"#, "no argument `delay`"),
    ] {
        let (mut socket, mut response) = (tokio::net::TcpStream::connect(provider.address()).await?, String::new());
        let head = "POST /org.example.Bank/balance HTTP/1.0\r\ncontent-type: application/json";
        let request = format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        socket.write_all(request.as_bytes()).await?;
        socket.read_to_string(&mut response).await?;
        assert!(response.contains(expected), "{response}");
    }
    Ok(())
}

#[tokio::test]
async fn a_json_caller_gets_a_stream_as_events_and_its_error_as_the_last_one() -> anyhow::Result<()> {
    let provider = bank("memory://events").1.start().await?;
    let (mut socket, mut response) = (tokio::net::TcpStream::connect(provider.address()).await?, String::new());
    let request = "GET /org.example.Bank/installments?amount=5 HTTP/1.0\r\ntri-service-timeout: 500\r\n\r\n";
    socket.write_all(request.as_bytes()).await?;
    socket.read_to_string(&mut response).await?;
    let events = "data:2\n\ndata:3\n\ndata:{\"message\":\"the call deadline was exceeded\",\"status\":\"504\"}\n\n";
    assert!(
        response.contains("text/event-stream") && response.ends_with(events),
        "{response}"
    );
    Ok(())
}

#[tokio::test]
async fn calls_that_fail_at_once_leave_the_thread_to_other_tasks() -> Result<()> {
    let (application, provider, _) = bank("memory://late-provider");
    let client = application.consumer().refer::<BankClient>().check(false).await?;
    let _provider = tokio::spawn(provider.start());
    // A timer of the runtime could not end the loop.
    let start = std::time::Instant::now();
    while let Err(error) = client.balance(0).await {
        assert!(start.elapsed() < WAIT_LIMIT, "{error}");
    }
    Ok(())
}

#[tokio::test]
async fn a_stream_outlasts_the_registration_of_its_stopping_provider() {
    let application = Application::new("bank").registry("memory://stopping-bank:1").unwrap();
    let provider = application
        .provider()
        .listen("tri://127.0.0.1:0")
        .stop_limit(WAIT_LIMIT);
    let provider = provider
        .export(BankService::new(SlowBank::default()))
        .start()
        .await
        .unwrap();
    let bank = application.consumer().refer::<BankClient>().await.unwrap();
    let (amounts, receiver) = tokio::sync::mpsc::channel(1);
    let requests = futures_util::stream::unfold(receiver, |mut receiver| async move {
        Some((Ok(receiver.recv().await?), receiver))
    });
    let mut doubled = std::pin::pin!(bank.double(requests).await.unwrap());
    amounts.send(1).await.unwrap();
    assert_eq!(doubled.next().await.unwrap().unwrap(), 2);

    let stopping = tokio::spawn(provider.stop());
    // Longer than the provider keeps its port open.
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    amounts.send(2).await.unwrap();
    assert_eq!(doubled.next().await.unwrap().unwrap(), 4);
    drop(amounts);
    assert!(doubled.next().await.is_none());
    assert_eq!(stopping.await.unwrap().unfinished, 0);
}
