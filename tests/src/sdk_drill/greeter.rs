//! `org.orana.interop.Greeter` in Rust.

use std::time::Duration;

/// The service that every provider of the Dubbo scenarios exports.
#[orana::service(interface = "org.orana.interop.Greeter")]
pub trait Greeter {
    /// Replies after `millis` milliseconds with the port of the provider, a space and the name.
    async fn greet(&self, name: String, millis: i32) -> orana::Result<String>;
}

/// A provider with the port that consumers call.
#[derive(Debug)]
pub struct GreeterProvider(pub u16);

impl Greeter for GreeterProvider {
    async fn greet(&self, name: String, millis: i32) -> orana::Result<String> {
        if let Ok(millis @ 1..) = u64::try_from(millis) {
            tokio::time::sleep(Duration::from_millis(millis)).await;
        }
        Ok(format!("{} {name}", self.0))
    }
}
