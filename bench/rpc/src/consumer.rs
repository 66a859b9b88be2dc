//! The consumer. Each of its callers makes one call after the other. It uses the same line protocol as
//! the Java program.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use example_grpc::generated::{Note, echo_client::EchoClient};
use orana_core::{Connector, Invocation, Invoker, RpcError, ServiceKey, ServiceMethod, ServiceUrl};
use orana_rpc::messages::{decode_message_reply, encode_message};
use orana_rpc::{ProtocolConnector, decode_reply, encode_arguments};
use tokio::io::{AsyncBufReadExt, BufReader};
use tonic::transport::Channel;

use crate::order::Order;
use crate::provider::INTERFACE;

const WARMING: u8 = 0;
const MEASURING: u8 = 1;
const FINISHED: u8 = 2;

/// A client of the service, like the one that `#[orana::service]` generates.
struct Echo {
    invoker: Arc<dyn Invoker>,
    text: Arc<ServiceMethod>,
    order: Arc<ServiceMethod>,
    note: Arc<ServiceMethod>,
}

/// The call of one measurement.
#[derive(Clone)]
enum EchoCall {
    Text(Arc<Echo>),
    Order(Arc<Echo>),
    Note(Arc<Echo>),
    Tonic(EchoClient<Channel>),
}

impl Echo {
    async fn connect(address: &str) -> Result<Arc<Echo>> {
        let url = ServiceUrl::parse(&format!("{address}/{INTERFACE}?timeout=10000"))?;
        let method = |name, descriptor| Arc::new(ServiceMethod::new(ServiceKey::parse(INTERFACE), name, descriptor));
        let echo = Echo {
            invoker: ProtocolConnector::default().connect(&url).await?,
            text: method("text", "Ljava/lang/String;"),
            order: method("order", "Lorg/example/peer/Order;"),
            note: method("One", "Lorg/example/Note;"),
        };
        let sample = Order::sample();
        ensure!(echo.text("hi").await? == "hi", "the provider returned another text");
        ensure!(
            echo.order(&sample).await? == sample,
            "the provider returned another object"
        );
        Ok(Arc::new(echo))
    }

    async fn note(&self, note: Note) -> Result<Note, RpcError> {
        let invocation = Invocation::new(Arc::clone(&self.note), encode_message(&note));
        decode_message_reply(&self.invoker.invoke(&invocation).await?)
    }

    async fn text(&self, text: &str) -> Result<String, RpcError> {
        let arguments = encode_arguments(|arguments| arguments.push(text))?;
        let invocation = Invocation::new(Arc::clone(&self.text), arguments);
        decode_reply(&self.invoker.invoke(&invocation).await?)
    }

    async fn order(&self, order: &Order) -> Result<Order, RpcError> {
        let arguments = encode_arguments(|arguments| arguments.push(order))?;
        let invocation = Invocation::new(Arc::clone(&self.order), arguments);
        decode_reply(&self.invoker.invoke(&invocation).await?)
    }
}

/// Executes commands `RUN text|order CALLERS WARM_SECONDS SECONDS` until standard input ends.
pub(crate) async fn run(address: &str) -> Result<()> {
    crate::print_line("READY");
    let mut lines = BufReader::new(tokio::io::stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let words: Vec<&str> = line.split(' ').collect();
        let ["RUN", what, callers, warm, seconds] = words[..] else {
            bail!("unknown command `{line}`");
        };
        let number = |text: &str| text.parse::<u64>().with_context(|| format!("`{text}` is not a number"));
        let call = match what {
            "text" => EchoCall::Text(Echo::connect(address).await?),
            "order" => EchoCall::Order(Echo::connect(address).await?),
            _ if address.starts_with("http://") => EchoCall::Tonic(EchoClient::new(
                Channel::from_shared(address.to_owned())?.connect().await?,
            )),
            _ => EchoCall::Note(Echo::connect(address).await?),
        };
        measure(&call, number(callers)?, number(warm)?, number(seconds)?).await?;
    }
    Ok(())
}

async fn measure(call: &EchoCall, callers: u64, warm: u64, seconds: u64) -> Result<()> {
    let phase = Arc::new(AtomicU8::new(WARMING));
    let callers: Vec<_> = (0..callers)
        .map(|_| tokio::spawn(caller(call.clone(), Arc::clone(&phase))))
        .collect();
    tokio::time::sleep(Duration::from_secs(warm)).await;
    crate::print_line("MEASURING");
    let start = Instant::now();
    phase.store(MEASURING, Ordering::Relaxed);
    tokio::time::sleep(Duration::from_secs(seconds)).await;
    phase.store(FINISHED, Ordering::Relaxed);
    let took = start.elapsed().as_secs_f64();
    let (mut nanos, mut failed) = (Vec::new(), 0_u64);
    for caller in callers {
        let (mine, wrong) = caller.await?;
        nanos.extend(mine);
        failed += wrong;
    }
    nanos.sort_unstable();
    let micros = |quantile: f64| {
        #[allow(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            clippy::cast_precision_loss
        )]
        let index = ((quantile * nanos.len() as f64).ceil() as usize).saturating_sub(1);
        f64::from(nanos.get(index).copied().unwrap_or(0)) / 1e3
    };
    #[allow(clippy::cast_precision_loss, reason = "a rate")]
    let rate = nanos.len() as f64 / took;
    let result = serde_json::json!({
        "calls": nanos.len(), "failed": failed, "seconds": took, "calls_per_second": rate,
        "p50_us": micros(0.5), "p99_us": micros(0.99), "max_us": micros(1.0),
    });
    crate::print_line(&format!("RESULT {result}"));
    Ok(())
}

/// Makes calls until the measurement ends. Returns the duration of each call in nanoseconds, and the
/// number of failed calls.
async fn caller(mut call: EchoCall, phase: Arc<AtomicU8>) -> (Vec<u32>, u64) {
    let text = "x".repeat(100);
    let order = Order::sample();
    let (mut nanos, mut failed) = (Vec::with_capacity(1 << 12), 0);
    loop {
        let begun = phase.load(Ordering::Relaxed);
        let start = Instant::now();
        let right = match &mut call {
            EchoCall::Note(echo) => echo
                .note(Note { text: text.clone() })
                .await
                .is_ok_and(|back| back.text == text),
            EchoCall::Tonic(client) => client
                .one(Note { text: text.clone() })
                .await
                .is_ok_and(|back| back.get_ref().text == text),
            EchoCall::Order(echo) => echo
                .order(&order)
                .await
                .is_ok_and(|back| back.lines.len() == order.lines.len()),
            EchoCall::Text(echo) => echo.text(&text).await.is_ok_and(|back| back.len() == text.len()),
        };
        let took = start.elapsed();
        let ended = phase.load(Ordering::Relaxed);
        // Only calls that start and end within the measured time count.
        if (begun, ended) == (MEASURING, MEASURING) {
            match right {
                true => nanos.push(u32::try_from(took.as_nanos()).unwrap_or(u32::MAX)),
                false => failed += 1,
            }
        }
        if ended == FINISHED {
            return (nanos, failed);
        }
        if !right {
            // Without a connection a call fails without waiting, and the timer would never run.
            tokio::task::yield_now().await;
        }
    }
}
