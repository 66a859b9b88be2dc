//! For the tests of a program: a registry that is private to one test, and services that answer what the test
//! says. Nothing has to be installed or started, and tests can run in parallel.
//!
//! ```
//! use orana::testing::{MockService, TestRegistry};
//!
//! #[orana::service(interface = "org.example.Stock")]
//! trait Stock {
//!     async fn count(&self, item: String) -> orana::Result<i32>;
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> orana::Result<()> {
//! let registry = TestRegistry::new();
//! let stock = MockService::of::<StockClient>();
//! stock.on("count").returns(3);
//! let _provider = registry.serve(&stock).await?;
//!
//! let client = registry.application("shop").consumer().refer::<StockClient>().await?;
//! assert_eq!(client.count("tea".into()).await?, 3);
//! assert_eq!(stock.calls()[0].argument::<String>(0), "tea");
//! # Ok(())
//! # }
//! ```
//!
//! Calls are real: they pass the routers, retries and timeouts of the consumer, and a port on 127.0.0.1.

mod mock_answer;
mod mock_call;
mod mock_service;
mod registry;

pub use self::mock_answer::AnswerBuilder;
pub use self::mock_call::MockCall;
pub use self::mock_service::MockService;
pub use self::registry::TestRegistry;
