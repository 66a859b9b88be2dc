//! Two filters: the consumer sends a key with each call, and the provider rejects calls without it.
//!
//! Start `orana server`, then run `cargo run -p orana --example filter`.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! orana = { path = "…/crates/sdk/orana" }
//! tokio = { version = "1", features = ["full"] }
//! ```
#![allow(clippy::print_stdout, reason = "an example prints its results")]

use orana::extension::{Filter, Invocation, Invoker, RpcReply};
use orana::{Application, Error, Result};

/// Adds the key to each call.
struct SendKey(&'static str);

impl Filter for SendKey {
    async fn invoke(&self, next: &dyn Invoker, invocation: &Invocation) -> Result<RpcReply> {
        let mut invocation = invocation.clone();
        invocation.attachments.set("api-key", self.0);
        next.invoke(&invocation).await
    }
}

/// Rejects each call without the key.
struct RequireKey(&'static str);

impl Filter for RequireKey {
    async fn invoke(&self, next: &dyn Invoker, invocation: &Invocation) -> Result<RpcReply> {
        if invocation.attachments.get("api-key") != Some(self.0) {
            return Err(Error::java_exception("java.lang.SecurityException", "wrong key"));
        }
        println!("admitted {}", invocation.method_name());
        next.invoke(invocation).await
    }
}

#[orana::service(interface = "com.example.api.Vault")]
trait Vault {
    async fn open(&self) -> Result<String>;
}

struct Cellar;

impl Vault for Cellar {
    async fn open(&self) -> Result<String> {
        Ok("gold".into())
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let registry = std::env::var("ORANA_REGISTRY").unwrap_or("zookeeper://127.0.0.1:2181".into());
    let app = Application::new("vault").registry(&registry)?;
    let app = app.provider_filter(RequireKey("sesame"));

    let service = VaultService::new(Cellar);
    let provider = app.provider().listen("127.0.0.1:0").export(service).start().await?;

    for key in ["sesame", "barley"] {
        let vault = app.consumer().refer::<VaultClient>().filter(SendKey(key)).await?;
        match vault.open().await {
            Ok(content) => println!("{key}: {content}"),
            Err(error) => println!("{key}: {}", error.message()),
        }
    }

    provider.stop().await;
    app.close().await;
    Ok(())
}
