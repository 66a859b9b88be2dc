//! The service of the examples. In Java: `org.example.peer.Greeter` with `String sayHello(String)`.

/// A greeting service.
#[orana::service(interface = "org.example.peer.Greeter")]
pub(crate) trait Greeter {
    /// A greeting for `name`.
    async fn say_hello(&self, name: String) -> orana::Result<String>;
}

/// Greets every caller with the same text.
#[allow(dead_code, reason = "the consumer example only uses the trait")]
pub(crate) struct Hello;

impl Greeter for Hello {
    async fn say_hello(&self, name: String) -> orana::Result<String> {
        Ok(format!("Hello {name}"))
    }
}
