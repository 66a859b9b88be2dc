//! `org.example.orders.OrderService`, the service that the rules apply to. Every method returns the
//! address of the provider.

use std::time::Duration;

use orana::Result;

/// The name of the interface.
pub const INTERFACE: &str = "org.example.orders.OrderService";

/// Equal to the Java interface in `tests/interop/java/governance`. The result is null if a rule mocks the
/// call.
#[orana::service(interface = "org.example.orders.OrderService")]
#[allow(missing_docs, reason = "as the Java interface")]
pub trait OrderService {
    async fn find(&self, who: String) -> Result<Option<String>>;
    async fn find_page(&self, who: String, page: i32) -> Result<Option<String>>;
    async fn get(&self, id: String) -> Result<Option<String>>;
    async fn get_all(&self) -> Result<Option<String>>;
    async fn list(&self) -> Result<Option<String>>;
    /// Takes `millis` milliseconds.
    async fn save(&self, order: String, millis: i32) -> Result<Option<String>>;
}

/// A provider that only knows its address, `host:port`.
#[derive(Debug, Clone)]
pub struct OrderProvider(pub String);

impl OrderService for OrderProvider {
    async fn find(&self, _: String) -> Result<Option<String>> {
        Ok(Some(self.0.clone()))
    }

    async fn find_page(&self, _: String, _: i32) -> Result<Option<String>> {
        Ok(Some(self.0.clone()))
    }

    async fn get(&self, _: String) -> Result<Option<String>> {
        Ok(Some(self.0.clone()))
    }

    async fn get_all(&self) -> Result<Option<String>> {
        Ok(Some(self.0.clone()))
    }

    async fn list(&self) -> Result<Option<String>> {
        Ok(Some(self.0.clone()))
    }

    async fn save(&self, _: String, millis: i32) -> Result<Option<String>> {
        tokio::time::sleep(Duration::from_millis(u64::try_from(millis).unwrap_or(0))).await;
        Ok(Some(self.0.clone()))
    }
}
