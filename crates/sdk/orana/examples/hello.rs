//! Provides a service, and calls it through the registry.
//!
//! Start `orana server`, then run `cargo run -p orana --example hello`.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! orana = { path = "…/crates/sdk/orana" }
//! tokio = { version = "1", features = ["full"] }
//! ```
#![allow(clippy::print_stdout, reason = "an example prints its results")]

use orana::{Application, Result};

/// In Java: `String sayHello(String name)`.
#[orana::service(interface = "com.example.api.Greeter")]
trait Greeter {
    async fn say_hello(&self, name: String) -> Result<String>;
}

struct Reception;

impl Greeter for Reception {
    async fn say_hello(&self, name: String) -> Result<String> {
        Ok(format!("Hello {name}"))
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let registry = std::env::var("ORANA_REGISTRY").unwrap_or("zookeeper://127.0.0.1:2181".into());
    let app = Application::new("hello").registry(&registry)?;

    let service = GreeterService::new(Reception);
    let provider = app.provider().listen("127.0.0.1:0").export(service).start().await?;

    let greeter = app.consumer().refer::<GreeterClient>().await?;
    println!("{}", greeter.say_hello("Ada".into()).await?);

    provider.stop().await;
    app.close().await;
    Ok(())
}
