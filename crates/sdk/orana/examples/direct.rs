//! A consumer that calls a fixed address without a registry:
//! `cargo run --release -p orana --example direct -- --address 127.0.0.1:20880`
#![allow(clippy::print_stdout, reason = "examples print their output")]

mod greeter;

use std::time::Duration;

use clap::Parser;
use orana::{Application, Client, Value};

use crate::greeter::{Greeter, GreeterClient};

#[derive(Parser)]
struct Arguments {
    /// The address of the provider.
    #[arg(long, default_value = "127.0.0.1:20880")]
    address: String,
    /// Not used by this example; accepted because all examples have it.
    #[arg(long)]
    registry: Option<String>,
    /// The name of the application.
    #[arg(long, default_value = "rust-direct")]
    application: String,
}

#[tokio::main]
async fn main() -> orana::Result<()> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).init();
    let arguments = Arguments::parse();
    if let Some(registry) = &arguments.registry {
        tracing::info!(
            registry,
            "the provider is called at its address; the registry is not used"
        );
    }
    let consumer = Application::new(&arguments.application).consumer();

    // Through the trait, with settings for one call.
    let greeter = consumer.refer::<GreeterClient>().direct(&arguments.address).await?;
    println!("READY");
    let hasty = greeter.with(|calls| calls.timeout(Duration::from_millis(500)).attachment("who", "example"));
    println!("{}", hasty.say_hello("direct".to_owned()).await?);

    // By name, without a trait.
    let any = consumer
        .refer_to("org.example.peer.Greeter")
        .direct(&arguments.address)
        .await?;
    let greeting = any
        .call("sayHello", &["java.lang.String"], &[Value::from("untyped")])
        .await?;
    println!("{}", greeting.as_text().unwrap_or("(no text)"));
    Ok(())
}
