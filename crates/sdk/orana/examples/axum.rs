//! Serves an axum router as an instance of `shop`, so that Spring Cloud can call `http://shop/hello/Ada`.
//!
//! Start `orana server`, then run `cargo run -p orana --example axum`.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! axum = "0.8"
//! orana = { path = "…/crates/sdk/orana", features = ["axum"] }
//! tokio = { version = "1", features = ["full"] }
//! ```
#![allow(clippy::print_stdout, reason = "an example prints its results")]

use axum::Router;
use axum::extract::Path;
use axum::routing::get;
use orana::Application;
use tokio::net::TcpListener;

async fn hello(Path(name): Path<String>) -> String {
    format!("Hello {name}")
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let registry = std::env::var("ORANA_REGISTRY").unwrap_or("nacos://127.0.0.1:8848".into());
    let app = Application::new("shop").registry(&registry)?;

    let address = std::env::var("SHOP_ADDRESS").unwrap_or("0.0.0.0:8080".into());
    let listener = TcpListener::bind(address).await?;
    println!("listening on port {}", listener.local_addr()?.port());

    let router = Router::new().route("/hello/{name}", get(hello));
    app.serve(listener, router).await?;
    Ok(())
}
