//! Calls a Java service with beans, an enum, overloads and an exception. `docs/sdk/call-java.md` shows the Java side.
//!
//! Start `orana server` and a provider, such as the example `rust_service`.
//! Then run `cargo run -p orana --example java_service`.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! orana = { path = "…/crates/sdk/orana" }
//! tokio = { version = "1", features = ["full"] }
//! ```
#![allow(clippy::print_stdout, reason = "an example prints its results")]

use orana::exception::caught;
use orana::hessian::java::Exception;
use orana::{Application, Hessian, Result, Value};

#[orana::service(interface = "com.example.api.OrderService")]
trait Orders {
    async fn place(&self, item: String, count: i32) -> Result<Order>;
    async fn find(&self, id: i64) -> Result<Option<Order>>;
    #[method(name = "find")]
    async fn find_by_item(&self, item: String) -> Result<Vec<Order>>;
}

#[derive(Clone, Debug, Hessian)]
#[hessian(class = "com.example.api.Order", rename_all = "camelCase")]
struct Order {
    id: i64,
    item_name: String,
    status: OrderStatus,
    note: Option<String>,
}

#[derive(Clone, Debug, Hessian)]
#[hessian(class = "com.example.api.OrderStatus", rename_all = "SCREAMING_SNAKE_CASE")]
enum OrderStatus {
    Open,
    InDelivery,
}

#[derive(Debug, Hessian)]
#[hessian(class = "com.example.api.SoldOutException")]
struct SoldOut {
    #[hessian(flatten)]
    exception: Exception,
    left: i32,
}

#[tokio::main]
async fn main() -> Result<()> {
    let registry = std::env::var("ORANA_REGISTRY").unwrap_or("zookeeper://127.0.0.1:2181".into());
    let app = Application::new("checkout").registry(&registry)?;
    let orders = app.consumer().refer::<OrdersClient>().retries(0).await?;

    let order = orders.place("tea".into(), 2).await?;
    println!("{order:?}");
    println!("order 99: {:?}", orders.find(99).await?);
    println!("orders of tea: {}", orders.find_by_item("tea".into()).await?.len());

    if let Err(error) = orders.place("tea".into(), 100).await {
        match caught::<SoldOut>(&error) {
            Some(sold_out) => println!("only {} left", sold_out.left),
            None => return Err(error),
        }
    }

    // The same service without a trait.
    let untyped = app.consumer().refer_to("com.example.api.OrderService").await?;
    let found = untyped
        .call_generic("find", Some(&["long"]), &[Value::Long(order.id)])
        .await?;
    println!("item: {:?}", found.get("itemName").and_then(Value::as_text));

    app.close().await;
    Ok(())
}
