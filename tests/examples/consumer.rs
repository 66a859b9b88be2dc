//! A consumer:
//! `cargo run --release -p orana-tests --example consumer -- --registry zookeeper://127.0.0.1:2181`
//!
//! Makes calls and prints the responses, once or at a constant rate.
#![allow(clippy::print_stdout, reason = "examples print their output")]

mod flags;
mod greeter;

use std::time::Duration;

use clap::Parser;

use crate::greeter::{Greeter, GreeterClient};

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    discovery: flags::DiscoveryFlags,
    /// The number of calls; 0 for no limit.
    #[arg(long, default_value_t = 1)]
    calls: u64,
    /// Calls per second.
    #[arg(long, default_value_t = 10)]
    rate: u32,
}

#[tokio::main]
async fn main() -> orana::Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let mut arguments = Arguments::parse();
    arguments
        .discovery
        .registry
        .get_or_insert("zookeeper://127.0.0.1:2181".into());
    let application = arguments.discovery.application("rust-consumer")?;
    let mut greeter = application.consumer().refer::<GreeterClient>();
    if let Some(protocol) = &arguments.discovery.protocol {
        greeter = greeter.parameter("protocol", protocol);
    }
    let greeter = greeter.await?;
    println!("READY");
    let mut tick = tokio::time::interval(Duration::from_secs(1) / arguments.rate.max(1));
    let mut calls = 0;
    while arguments.calls == 0 || calls < arguments.calls {
        tick.tick().await;
        calls += 1;
        match greeter.say_hello(format!("Rust {calls}")).await {
            Ok(greeting) => println!("{greeting}"),
            Err(error) => eprintln!("{error}"),
        }
    }
    application.close().await;
    Ok(())
}
