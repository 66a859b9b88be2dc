//! An HTTP server and a Dubbo provider in one program, as `docs/sdk/axum.md` shows them.

use std::time::Duration;

use anyhow::{Result, ensure};
use axum::Router;
use orana::Application;
use orana::testing::TestRegistry;
use orana_tests::tier;
use tokio::net::TcpListener;
use tokio::sync::oneshot;

use super::fragments::{Greeter, GreeterClient, GreeterService, Reception};

async fn run(registry: &str, stop: oneshot::Receiver<()>) -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let router = Router::new();
    let service = GreeterService::new(Reception);

    let web = Application::new("shop").registry(registry)?;
    let dubbo = Application::new("shop-dubbo").registry(registry)?;
    let provider = dubbo.provider().listen("127.0.0.1:0").export(service).start().await?;
    let server = web.serve(listener, router);

    let server = server.drain_time(Duration::ZERO).shutdown_on(async {
        let _ = stop.await;
    });

    let served = server.await;
    provider.stop().await;
    dubbo.close().await;
    served?;

    Ok(())
}

#[tier(basic)]
#[tokio::main]
async fn one_program_serves_http_and_dubbo_and_stops_both() -> Result<()> {
    let registry = TestRegistry::new();
    let (stop, stopped) = oneshot::channel();
    let caller = async {
        let app = registry.application("checkout");
        let mut shop = app.instances("shop").await?;
        while shop.current().is_empty() {
            shop.changed().await;
        }
        ensure!(shop.current().len() == 1);
        let greeter = app.consumer().refer::<GreeterClient>();
        let greeter = greeter.timeout(Duration::from_secs(60)).await?;
        ensure!(greeter.say_hello("Ada".into()).await? == "Hello Ada");
        drop(stop);
        Ok(greeter)
    };
    let ((), greeter) = tokio::try_join!(run(registry.url(), stopped), caller)?;
    ensure!(greeter.say_hello("Ada".into()).await.is_err());
    Ok(())
}
