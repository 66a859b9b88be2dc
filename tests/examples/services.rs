//! One application with several services. The line `more` on its standard input adds another one while it
//! runs.
//!
//! ```text
//! cargo run -p orana-tests --example services -- --registry zookeeper://127.0.0.1:2181 --protocol tri --port 50051
//! ```
#![allow(clippy::print_stdout, reason = "examples print their output")]

mod errands;
mod flags;
mod greeter;
mod talk_service;

use clap::Parser;
use orana::{Export, Result};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;

use crate::errands::{ErrandServer, ErrandsService};
use crate::greeter::{Greeter, GreeterService, Hello};
use crate::talk_service::{TalkService, WordServer};

#[derive(Parser)]
struct Arguments {
    #[command(flatten)]
    discovery: flags::DiscoveryFlags,
    /// The port on 127.0.0.1
    #[arg(long, default_value_t = 20880)]
    port: u16,
}

#[orana::service(interface = "org.example.peer.Farewell")]
trait Farewell {
    async fn say_bye(&self, name: String) -> Result<String>;
}

impl Farewell for Hello {
    async fn say_bye(&self, name: String) -> Result<String> {
        Ok(format!("Bye {name}"))
    }
}

struct EastGreeter;

impl Greeter for EastGreeter {
    async fn say_hello(&self, name: String) -> Result<String> {
        Ok(format!("Hello {name} from east"))
    }
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let Arguments { discovery, port } = Arguments::parse();
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let application = discovery.application("rust-provider")?;
    let mut builder = application
        .provider()
        .listen(discovery.listen_address(port))
        .export(GreeterService::new(Hello))
        .export(
            Export::new(GreeterService::new(EastGreeter))
                .group("east")
                .version("2.0.0"),
        )
        .export(ErrandsService::new(ErrandServer));
    if discovery.protocol.as_deref() == Some("tri") {
        builder = builder.export(TalkService::new(WordServer));
    }
    let mut provider = builder.start().await?;
    println!("READY");

    let (sender, more) = oneshot::channel();
    std::thread::spawn(|| {
        sender.send(
            std::io::stdin()
                .lines()
                .map_while(Result::ok)
                .any(|line| line.trim() == "more"),
        )
    });
    let serve = async {
        if more.await == Ok(true) {
            provider.export(FarewellService::new(Hello)).await?;
            println!("MORE");
        }
        std::future::pending::<Result<()>>().await
    };
    let outcome = tokio::select! {
        failed = serve => failed,
        _ = terminate.recv() => Ok(()),
        _ = interrupt.recv() => Ok(()),
    };
    provider.stop().await;
    application.close().await;
    Ok(outcome?)
}
