//! A provider:
//! `cargo run --release -p orana --example provider -- --registry zookeeper://127.0.0.1:2181 --port 20880`
//!
//! Serves until SIGTERM or Ctrl-C, then stops gracefully.
#![allow(clippy::print_stdout, reason = "examples print their output")]

mod flags;
mod greeter;

use clap::Parser;
use orana::{Application, Component, Container, Provider};

use crate::greeter::{GreeterService, Hello};

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    discovery: flags::DiscoveryFlags,
    /// The port to listen on; 0 selects any free port.
    #[arg(long, default_value_t = 20880)]
    port: u16,
}

/// The provider as a component of the program.
struct Serving {
    application: Application,
    address: String,
    provider: Option<Provider>,
}

impl Component for Serving {
    fn name(&self) -> &str {
        "provider"
    }

    fn start(&mut self) -> orana::BoxFuture<'_, orana::Result<()>> {
        Box::pin(async {
            let builder = self.application.provider().listen(&self.address);
            let provider = builder.export(GreeterService::new(Hello)).start().await?;
            println!("READY");
            self.provider = Some(provider);
            Ok(())
        })
    }

    fn stop(&mut self) -> orana::BoxFuture<'_, ()> {
        Box::pin(async {
            if let Some(provider) = self.provider.take() {
                provider.stop().await;
            }
            self.application.close().await;
        })
    }
}

#[tokio::main]
async fn main() -> orana::Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let arguments = Arguments::parse();
    let serving = Serving {
        application: arguments.discovery.application("rust-provider"),
        address: arguments.discovery.listen_address(arguments.port),
        provider: None,
    };
    Container::new().component(serving).run().await
}
