//! Provides a Java interface until SIGTERM or Ctrl-C. `docs/sdk/provide.md` shows the Java application that calls it.
//!
//! Start `orana server`, then run `cargo run -p orana --example rust_service`.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! orana = { path = "…/crates/sdk/orana" }
//! tokio = { version = "1", features = ["full"] }
//! ```
#![allow(clippy::print_stdout, reason = "an example prints its results")]

use orana::exception::throw;
use orana::hessian::java::Exception;
use orana::{Application, Hessian, Result};
use tokio::sync::Mutex;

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

const IN_STOCK: i32 = 5;

#[derive(Default)]
struct OrderBook {
    orders: Mutex<Vec<Order>>,
}

impl Orders for OrderBook {
    async fn place(&self, item: String, count: i32) -> Result<Order> {
        if count > IN_STOCK {
            return Err(throw(&SoldOut {
                exception: Exception::new(format!("not enough {item}")),
                left: IN_STOCK,
            }));
        }
        let mut orders = self.orders.lock().await;
        let order = Order {
            id: orders.len() as i64 + 1,
            item_name: item,
            status: OrderStatus::Open,
            note: None,
        };
        orders.push(order.clone());
        Ok(order)
    }

    async fn find(&self, id: i64) -> Result<Option<Order>> {
        let orders = self.orders.lock().await;
        Ok(orders.iter().find(|order| order.id == id).cloned())
    }

    async fn find_by_item(&self, item: String) -> Result<Vec<Order>> {
        let orders = self.orders.lock().await;
        Ok(orders.iter().filter(|order| order.item_name == item).cloned().collect())
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let registry = std::env::var("ORANA_REGISTRY").unwrap_or("zookeeper://127.0.0.1:2181".into());
    let app = Application::new("orders").registry(&registry)?;

    let service = OrdersService::new(OrderBook::default());
    let provider = app.provider().listen("127.0.0.1:0").export(service).start().await?;
    println!("listening on {}", provider.address());

    provider.run().await;
    app.close().await;
    Ok(())
}
