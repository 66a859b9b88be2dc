//! An axum service with a live config, which calls the Spring service `stock` by name.
//!
//! Start `orana server`, publish `size: 50` as `shop.yaml`, then run `cargo run -p orana --example config`.
//! In a project of your own, this file is `src/main.rs`, with these dependencies:
//!
//! ```toml
//! axum = "0.8"
//! orana = { path = "…/crates/sdk/orana", features = ["axum", "reqwest"] }
//! reqwest = { version = "0.13", default-features = false }
//! serde = { version = "1", features = ["derive"] }
//! tokio = { version = "1", features = ["full"] }
//! ```
#![allow(clippy::print_stdout, reason = "an example prints its results")]

use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::{Router, routing::get};
use orana::instance::HttpClient;
use orana::{Application, LiveConfig};
use tokio::net::TcpListener;

#[derive(serde::Deserialize)]
struct Settings {
    size: u32,
}

async fn size(State(settings): State<LiveConfig<Settings>>) -> String {
    settings.current().size.to_string()
}

async fn stock(State(http): State<HttpClient>) -> Result<String, (StatusCode, String)> {
    let response = http.get("http://stock/port").send().await.map_err(bad_gateway)?;
    response.text().await.map_err(bad_gateway)
}

fn bad_gateway(error: impl ToString) -> (StatusCode, String) {
    (StatusCode::BAD_GATEWAY, error.to_string())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let registry = std::env::var("ORANA_REGISTRY").unwrap_or("orana://127.0.0.1:7710?check=false".into());
    let app = Application::new("shop").registry(&registry)?;
    let settings = app.config::<Settings>("shop.yaml").await?;
    let client = reqwest::Client::builder().connect_timeout(Duration::from_secs(2));
    let http = app.http_client(client.build()?);

    let router = Router::new()
        .route("/size", get(size).with_state(settings))
        .route("/stock", get(stock).with_state(http));
    let address = std::env::var("SHOP_ADDRESS").unwrap_or("0.0.0.0:8080".into());
    let listener = TcpListener::bind(address).await?;
    println!("listening on port {}", listener.local_addr()?.port());
    app.serve(listener, router).await?;
    Ok(())
}
