//! Calls `org.example.peer.Talk` over Triple or gRPC, and prints each message as a line of JSON.
//!
//! ```text
//! cargo run -p orana-tests --example services -- --protocol tri --port 50051
//! cargo run -p orana-tests --example talk -- count --address tri://127.0.0.1:50051 --text tick --number 3
//! ```
#![allow(clippy::print_stdout, reason = "examples print their output")]

mod flags;
mod talk_service;

use std::pin::pin;
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, ValueEnum};
use futures_util::stream::{self, TryStreamExt};
use orana::call::with_response_context;
use orana::{Application, Client, Result};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use crate::talk_service::{Talk, TalkClient, Word};

#[derive(Clone, Copy, ValueEnum)]
enum TalkMethod {
    Echo,
    Count,
    Join,
    Chat,
}

#[derive(Parser)]
struct Arguments {
    method: TalkMethod,
    /// Call this provider instead of those in a registry: tri://HOST:PORT
    #[arg(long, required_unless_present = "registry")]
    address: Option<String>,
    /// The text of a word; several for join and chat
    #[arg(long, allow_hyphen_values = true)]
    text: Vec<String>,
    /// The number in each word
    #[arg(long, default_value_t = 0, allow_negative_numbers = true)]
    number: i32,
    /// Bytes of data in each word
    #[arg(long, value_name = "BYTES", default_value_t = 0)]
    size: usize,
    /// An attachment of the request; can be repeated
    #[arg(long, value_name = "NAME=TEXT")]
    attachment: Vec<String>,
    /// The limit for the whole call
    #[arg(long, value_name = "MS")]
    timeout: Option<u64>,
    /// Compress the messages
    #[arg(long, value_parser = ["gzip"])]
    compress: Option<String>,
    #[command(flatten)]
    discovery: flags::DiscoveryFlags,
}

#[tokio::main]
async fn main() -> Result<ExitCode> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let arguments = Arguments::parse();
    let application = arguments
        .discovery
        .application("rust-talk")
        .expect("the addresses are valid");
    let error = call(&application, &arguments).await.err();
    let (status, message) = error
        .as_ref()
        .map_or((0, ""), |error| (error.status().0, error.message()));
    println!("{}", json!({"end": status, "message": message}));
    application.close().await;
    Ok(ExitCode::from(u8::from(error.is_some())))
}

async fn connect(application: &Application, arguments: &Arguments) -> Result<TalkClient> {
    let mut builder = application
        .consumer()
        .refer::<TalkClient>()
        .retries(0)
        .timeout(Duration::from_secs(30));
    if let Some(address) = &arguments.address {
        builder = builder.direct(address);
    }
    if let Some(compressor) = &arguments.compress {
        builder = builder.parameter("compressor", compressor);
    }
    let mut calls = builder.await?.reference().clone();
    for attachment in &arguments.attachment {
        let (name, text) = attachment.split_once('=').unwrap_or((attachment, ""));
        calls = calls.attachment(name, text);
    }
    if let Some(millis) = arguments.timeout {
        calls = calls.timeout(Duration::from_millis(millis));
    }
    Ok(TalkClient::over(calls))
}

async fn call(application: &Application, arguments: &Arguments) -> Result<()> {
    let talk = connect(application, arguments).await?;
    let blank = Word {
        number: arguments.number,
        data: vec![b'x'; arguments.size].into(),
        ..Word::default()
    };
    let words: Vec<_> = arguments
        .text
        .iter()
        .cloned()
        .map(|text| Word { text, ..blank.clone() })
        .collect();
    let first = words.first().cloned().unwrap_or(blank);
    match arguments.method {
        TalkMethod::Echo => {
            let (word, response) = with_response_context(talk.echo(first)).await;
            let mut line = describe(&word?);
            line["reply"] = response.attachments.get("peer-reply").into();
            println!("{line}");
        }
        TalkMethod::Count => {
            let mut responses = pin!(talk.count(first).await?);
            while let Some(word) = responses.try_next().await? {
                println!("{}", describe(&word));
            }
        }
        TalkMethod::Join => println!(
            "{}",
            describe(&talk.join(stream::iter(words.into_iter().map(Ok))).await?)
        ),
        TalkMethod::Chat => {
            // `None` ends the requests.
            let (sender, mut receiver) = mpsc::channel(1);
            let requests = stream::poll_fn(move |context| receiver.poll_recv(context).map(Option::flatten));
            let (mut responses, mut words) = (pin!(talk.chat(requests).await?), words.into_iter());
            loop {
                // The answers say why the provider reads no more.
                let _ = sender.send(words.next().map(Ok)).await;
                let Some(word) = responses.try_next().await? else { break };
                println!("{}", describe(&word));
            }
        }
    }
    Ok(())
}

fn describe(word: &Word) -> Value {
    json!({"text": word.text, "number": word.number, "size": word.size, "bytes": word.data.len(), "heard": word.heard})
}
