//! The errors of a program's own code in a service, as `docs/sdk/provide.md` shows them.

use orana::testing::TestRegistry;
use orana::{Error, ErrorCode, Result};
use orana_tests::tier;

#[orana::service(interface = "com.example.api.Counter")]
trait Counter {
    async fn count(&self, text: String) -> Result<i32>;
}

/// The same interface, with an error type of the program.
#[orana::service(interface = "com.example.api.Counter")]
trait OwnCounter {
    async fn count(&self, text: String) -> Result<i32, CountError>;
}

#[derive(Debug)]
struct CountError(Error);

impl From<Error> for CountError {
    fn from(error: Error) -> CountError {
        CountError(error)
    }
}

impl From<CountError> for Error {
    fn from(error: CountError) -> Error {
        error.0
    }
}

fn failed(error: impl std::fmt::Display) -> Error {
    Error::new(ErrorCode::Business, format!("{error:#}"))
}

struct Parser;

impl Counter for Parser {
    async fn count(&self, text: String) -> Result<i32> {
        assert!(!text.is_empty(), "no text");
        let count: i32 = text.parse().map_err(failed)?;
        Ok(count)
    }
}

#[tier(basic)]
#[tokio::main]
async fn an_error_or_a_panic_of_a_method_is_a_runtime_exception() -> anyhow::Result<()> {
    let registry = TestRegistry::new();
    let _provider = registry.serve(CounterService::new(Parser)).await?;
    let consumer = registry.application("shop").consumer();
    let counter = consumer.refer::<OwnCounterClient>();
    let counter = counter.timeout(std::time::Duration::from_secs(60)).await?;

    for text in ["many", ""] {
        let Err(CountError(error)) = counter.count(text.into()).await else {
            anyhow::bail!("`{text}` is no number");
        };
        let class = error.exception().map(|exception| &*exception.class);
        anyhow::ensure!(class == Some("java.lang.RuntimeException"), "{error}");
    }
    anyhow::ensure!(counter.count("3".into()).await.ok() == Some(3));
    Ok(())
}
