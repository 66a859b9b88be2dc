//! Tests code that calls a Dubbo service, without a registry and without that service.
//!
//! Run the tests with `cargo test --example test`. `cargo run --example test` shows the same steps.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! orana = { path = "…/crates/sdk/orana" }
//! tokio = { version = "1", features = ["full"] }
//! ```
#![allow(clippy::print_stdout, reason = "examples print their output")]

use std::time::Duration;

use orana::testing::{MockService, TestRegistry};
use orana::{Application, ErrorCode};

#[orana::service(interface = "org.example.Stock")]
trait Stock {
    async fn count(&self, item: String) -> orana::Result<i32>;
    async fn reserve(&self, item: String, amount: i32) -> orana::Result<()>;
}

/// The code under test.
struct Shop {
    stock: StockClient,
}

impl Shop {
    async fn connect(app: &Application) -> orana::Result<Shop> {
        let stock = app.consumer().refer::<StockClient>();
        let stock = stock.timeout(Duration::from_secs(3)).retries(0).await?;
        Ok(Shop { stock })
    }

    async fn order(&self, item: &str) -> orana::Result<&'static str> {
        match self.stock.count(item.to_owned()).await {
            Ok(0) => return Ok("sold out"),
            Ok(_) => {}
            Err(error) if error.code() == ErrorCode::Timeout => return Ok("try again later"),
            Err(error) => return Err(error),
        }
        self.stock.reserve(item.to_owned(), 1).await?;
        Ok("ordered")
    }
}

#[tokio::main]
async fn main() -> orana::Result<()> {
    let registry = TestRegistry::new();
    let stock = MockService::of::<StockClient>();
    stock.on("count").returns(0);
    let _provider = registry.serve(&stock).await?;

    let shop = Shop::connect(&registry.application("shop")).await?;
    println!("tea: {}", shop.order("tea").await?);
    println!("the mock received {}", stock.calls()[0]);
    Ok(())
}

#[tokio::test]
async fn an_order_reserves_the_item() -> orana::Result<()> {
    let registry = TestRegistry::new();
    let stock = MockService::of::<StockClient>();
    stock.on("count").returns(3);
    stock.on("reserve").returns(());
    let _provider = registry.serve(&stock).await?;

    let shop = Shop::connect(&registry.application("shop")).await?;
    assert_eq!(shop.order("tea").await?, "ordered");

    let reserve = &stock.calls()[1];
    assert_eq!(reserve.method(), "reserve");
    assert_eq!(reserve.argument::<String>(0), "tea");
    assert_eq!(reserve.argument::<i32>(1), 1);
    assert_eq!(reserve.attachment("remote.application"), Some("shop"));
    Ok(())
}

#[tokio::test]
async fn the_shop_handles_a_slow_and_a_failing_stock() -> orana::Result<()> {
    let registry = TestRegistry::new();
    let stock = MockService::of::<StockClient>();
    let _provider = registry.serve(&stock).await?;
    let shop = Shop::connect(&registry.application("shop")).await?;

    stock.on("count").after(Duration::from_secs(60)).returns(3);
    assert_eq!(shop.order("tea").await?, "try again later");

    stock.on("count").throws("java.lang.IllegalStateException", "closed");
    let error = shop.order("tea").await.unwrap_err();
    assert_eq!(error.message(), "java.lang.IllegalStateException: closed");
    Ok(())
}

#[tokio::test]
async fn orders_go_on_without_the_registry() -> orana::Result<()> {
    let registry = TestRegistry::new();
    let stock = MockService::of::<StockClient>();
    stock.on("count").returns(0);
    let _provider = registry.serve(&stock).await?;
    let shop = Shop::connect(&registry.application("shop")).await?;

    registry.disconnect();
    assert_eq!(shop.order("tea").await?, "sold out");
    Ok(())
}
