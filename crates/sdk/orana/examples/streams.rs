//! Streams over Triple: from the provider, to the provider, and in both directions.
//!
//! Start `orana server`, then run `cargo run -p orana --example streams`.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! orana = { path = "…/crates/sdk/orana" }
//! tokio = { version = "1", features = ["full"] }
//! futures-util = "0.3"
//! ```
#![allow(clippy::print_stdout, reason = "an example prints its results")]

use std::pin::pin;

use futures_util::stream::{self, TryStreamExt};
use orana::{Application, Result, Stream};

#[orana::service(interface = "com.example.api.Counter")]
trait Counter {
    async fn count_to(&self, last: i32) -> Result<impl Stream<Item = Result<i32>>>;
    async fn sum(&self, numbers: impl Stream<Item = Result<i32>>) -> Result<i32>;
    async fn double(&self, numbers: impl Stream<Item = Result<i32>>) -> Result<impl Stream<Item = Result<i32>>>;
}

struct Abacus;

impl Counter for Abacus {
    async fn count_to(&self, last: i32) -> Result<impl Stream<Item = Result<i32>> + 'static> {
        Ok(stream::iter((1..=last).map(Ok)))
    }

    async fn sum(&self, numbers: impl Stream<Item = Result<i32>> + Send) -> Result<i32> {
        let mut numbers = pin!(numbers);
        let mut sum = 0;
        while let Some(number) = numbers.try_next().await? {
            sum += number;
        }
        Ok(sum)
    }

    async fn double(
        &self,
        numbers: impl Stream<Item = Result<i32>> + Send + 'static,
    ) -> Result<impl Stream<Item = Result<i32>> + 'static> {
        Ok(numbers.map_ok(|number| number * 2))
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let registry = std::env::var("ORANA_REGISTRY").unwrap_or("zookeeper://127.0.0.1:2181".into());
    let app = Application::new("streams").registry(&registry)?;

    let service = CounterService::new(Abacus);
    let provider = app
        .provider()
        .listen("tri://127.0.0.1:0")
        .export(service)
        .start()
        .await?;
    let counter = app.consumer().refer::<CounterClient>().await?;

    let mut numbers = pin!(counter.count_to(3).await?);
    while let Some(number) = numbers.try_next().await? {
        println!("counted {number}");
    }

    let sum = counter.sum(stream::iter([Ok(1), Ok(2), Ok(3)])).await?;
    println!("sum {sum}");

    let answers = counter.double(stream::iter([Ok(10), Ok(20)])).await?;
    let doubled: Vec<i32> = answers.try_collect().await?;
    println!("doubled {doubled:?}");

    provider.stop().await;
    app.close().await;
    Ok(())
}
