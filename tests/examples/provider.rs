//! A provider:
//! `cargo run --release -p orana-tests --example provider -- --registry zookeeper://127.0.0.1:2181 --port 20880`
//!
//! Serves until SIGTERM or Ctrl-C, then stops gracefully.
#![allow(clippy::print_stdout, reason = "examples print their output")]

mod flags;
mod greeter;

use clap::Parser;

use crate::greeter::{GreeterService, Hello};

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    discovery: flags::DiscoveryFlags,
    /// The port to listen on; 0 selects any free port.
    #[arg(long, default_value_t = 20880)]
    port: u16,
}

#[tokio::main]
async fn main() -> orana::Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let arguments = Arguments::parse();
    let application = arguments.discovery.application("rust-provider")?;
    let stop_requested = orana::shutdown_signal();
    let builder = application
        .provider()
        .listen(arguments.discovery.listen_address(arguments.port));
    let provider = builder.export(GreeterService::new(Hello)).start().await?;
    println!("READY");
    stop_requested.await;
    provider.stop().await;
    application.close().await;
    Ok(())
}
