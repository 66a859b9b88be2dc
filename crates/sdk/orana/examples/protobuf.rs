//! A gRPC service with protobuf messages, without a `.proto` file and without a build script.
//!
//! Start `orana server`, then run `cargo run -p orana --example protobuf`.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! orana = { path = "…/crates/sdk/orana" }
//! tokio = { version = "1", features = ["full"] }
//! prost = "0.14"
//! ```
#![allow(clippy::print_stdout, reason = "an example prints its results")]

use orana::call::GrpcStatus;
use orana::{Application, Error, Result};

#[derive(Clone, PartialEq, prost::Message)]
struct PriceRequest {
    #[prost(string, tag = "1")]
    item: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Price {
    #[prost(int64, tag = "1")]
    cents: i64,
}

/// In a `.proto` file: `service Prices { rpc GetPrice(PriceRequest) returns (Price); }` in `package shop;`.
#[orana::service(interface = "shop.Prices", protobuf)]
trait Prices {
    async fn get_price(&self, request: PriceRequest) -> Result<Price>;
}

struct PriceList;

impl Prices for PriceList {
    async fn get_price(&self, request: PriceRequest) -> Result<Price> {
        match request.item.as_str() {
            "tea" => Ok(Price { cents: 350 }),
            other => Err(Error::from_status(GrpcStatus::NOT_FOUND, format!("no {other} here"))),
        }
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let registry = std::env::var("ORANA_REGISTRY").unwrap_or("zookeeper://127.0.0.1:2181".into());
    let app = Application::new("prices").registry(&registry)?;

    let service = PricesService::new(PriceList);
    let provider = app
        .provider()
        .listen("tri://127.0.0.1:0")
        .export(service)
        .start()
        .await?;
    let prices = app.consumer().refer::<PricesClient>().await?;

    for item in ["tea", "coffee"] {
        match prices.get_price(PriceRequest { item: item.into() }).await {
            Ok(price) => println!("{item}: {} cents", price.cents),
            Err(error) => println!("{item}: {}, {}", error.status(), error.message()),
        }
    }

    provider.stop().await;
    app.close().await;
    Ok(())
}
