//! The start and the stop of an instance, with a registry in memory.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana::config::SetupErrorKind;
use orana::instance::{InstanceWatch, ServiceInstance};
use orana::{Application, ErrorCode};
use orana_tests::scenario::eventually;
use orana_tests::tier;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::sync::{oneshot, watch};

use super::shop::{AN_HOUR, AxumShop, WAIT_LIMIT, count_with_hyper, wait_for_ports};

/// An application `shop` with a registry of its own, and the list of its instances.
struct ShopRegistry {
    app: Application,
    instances: InstanceWatch,
    runtime: Runtime,
}

impl ShopRegistry {
    fn new(name: &str) -> Result<ShopRegistry> {
        let runtime = Runtime::new()?;
        let app = Application::new("shop").registry(&format!("memory://lifecycle-{name}"))?;
        Ok(ShopRegistry {
            instances: runtime.block_on(app.instances("shop"))?,
            app,
            runtime,
        })
    }
}

/// Waits until the instance is alive, and ready or not.
fn wait_for_health(shop: &AxumShop, is_ready: bool) -> Result<()> {
    let up = (200, r#"{"status":"UP"}"#.to_owned());
    let out_of_service = (503, r#"{"status":"OUT_OF_SERVICE"}"#.to_owned());
    let expected = if is_ready { &up } else { &out_of_service };
    eventually(WAIT_LIMIT, || {
        for path in ["/actuator/health", "/actuator/health/readiness"] {
            let response = shop.get(path)?;
            ensure!(response == *expected, "{path}: {response:?}");
        }
        ensure!(shop.get("/actuator/health/liveness")? == up);
        Ok(())
    })
}

#[tier(basic)]
fn an_instance_is_listed_and_healthy_only_between_its_readiness_and_its_stop() -> Result<()> {
    let ShopRegistry {
        app,
        instances,
        runtime,
    } = &ShopRegistry::new("ready")?;
    let (filled, cache_is_filled) = oneshot::channel::<()>();
    let cache_is_filled = async { cache_is_filled.await.unwrap_or_default() };
    let mut shop = AxumShop::start(runtime, app, |server| {
        server.ready_when(cache_is_filled).drain_time(AN_HOUR)
    })?;
    wait_for_health(&shop, false)?;
    ensure!(instances.current().is_empty());

    drop(filled);
    wait_for_ports(instances, &[shop.port])?;
    wait_for_health(&shop, true)?;

    shop.begin_stop();
    wait_for_ports(instances, &[])?;
    wait_for_health(&shop, false)?;
    ensure!(shop.get("/peer")? == (200, "127.0.0.1".to_owned()));
    Ok(())
}

#[tier(basic)]
fn an_instance_leaves_and_returns_with_its_readiness() -> Result<()> {
    let ShopRegistry {
        app,
        instances,
        runtime,
    } = &ShopRegistry::new("handle")?;
    let (database, database_is_up) = watch::channel(true);
    let shop = AxumShop::start(runtime, app, |server| server.ready_while(database_is_up))?;
    wait_for_ports(instances, &[shop.port])?;

    database.send(false)?;
    wait_for_ports(instances, &[])?;
    wait_for_health(&shop, false)?;

    database.send(true)?;
    drop(database);
    wait_for_ports(instances, &[shop.port])?;
    wait_for_health(&shop, true)
}

#[tier(basic)]
fn a_server_registers_with_its_settings() -> Result<()> {
    let ShopRegistry {
        app,
        instances,
        runtime,
    } = ShopRegistry::new("settings")?;
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
    let port = listener.local_addr()?.port();
    let router = axum::Router::new();
    let fill_cache = tokio::task::yield_now;
    runtime.spawn(async move {
        app.serve(listener, router)
            .weight(3.0)
            .zone("east")
            .metadata("version", "1.4")
            .ready_when(fill_cache())
            .drain_time(Duration::from_secs(10))
            .await?;
        anyhow::Ok(())
    });
    wait_for_ports(&instances, &[port])?;
    let instance = instances.choose()?;
    ensure!(
        instance.weight() == 3.0 && instance.zone() == Some("east"),
        "{instance:?}"
    );
    ensure!(instance.metadata()["version"] == "1.4");
    Ok(())
}

#[tier(basic)]
fn a_server_that_was_never_ready_stops_without_a_drain() -> Result<()> {
    let ShopRegistry { app, runtime, .. } = &ShopRegistry::new("never")?;
    let never = std::future::pending();
    let mut shop = AxumShop::start(runtime, app, |server| server.ready_when(never).drain_time(AN_HOUR))?;
    shop.begin_stop();
    Ok(shop.wait_for_end(runtime)??)
}

#[tier(basic)]
fn a_running_request_is_answered_after_the_port_has_closed() -> Result<()> {
    let ShopRegistry { app, runtime, .. } = &ShopRegistry::new("finish")?;
    let mut shop = AxumShop::start(runtime, app, |server| {
        server.drain_time(Duration::ZERO).stop_limit(AN_HOUR)
    })?;
    let port = shop.port;
    let request = thread::spawn(move || orana_tests::clients::http::request(port, "GET", "/slow", "", ""));
    runtime.block_on(shop.slow_request.wait());

    shop.begin_stop();
    eventually(WAIT_LIMIT, || shop.get("/port").err().context("the port is open"))?;

    runtime.block_on(shop.slow_request.wait());
    ensure!(request.join().ok().context("a panic")?? == (200, "done".to_owned()));
    Ok(shop.wait_for_end(runtime)??)
}

#[tier(basic)]
fn the_stop_limit_ends_a_request_that_hangs() -> Result<()> {
    let ShopRegistry { app, runtime, .. } = &ShopRegistry::new("limit")?;
    let limit = Duration::from_millis(100);
    let mut shop = AxumShop::start(runtime, app, |server| {
        server.drain_time(Duration::ZERO).stop_limit(limit)
    })?;
    let port = shop.port;
    let request = thread::spawn(move || orana_tests::clients::http::request(port, "GET", "/slow", "", ""));
    runtime.block_on(shop.slow_request.wait());

    shop.begin_stop();

    shop.wait_for_end(runtime)??;
    ensure!(request.join().ok().context("a panic")?.is_err());
    Ok(())
}

#[tier(basic)]
fn a_program_chooses_its_address_and_its_own_health_answers() -> Result<()> {
    let ShopRegistry {
        app,
        instances,
        runtime,
    } = &ShopRegistry::new("own")?;
    let shop = AxumShop::start(runtime, app, |server| {
        server.advertise("shop.internal:80").health_routes(false)
    })?;
    wait_for_ports(instances, &[80])?;
    ensure!(instances.choose()?.url() == "http://shop.internal:80");
    ensure!(shop.get("/actuator/health")?.0 == 404);
    Ok(())
}

#[tier(basic)]
fn a_server_that_cannot_register_ends_with_the_reason() -> Result<()> {
    let ShopRegistry { app, runtime, .. } = &ShopRegistry::new("errors")?;
    let without_registry = AxumShop::start(runtime, &Application::new("shop"), |server| server)?;
    let negative = AxumShop::start(runtime, app, |server| server.weight(-1.0))?;
    for (mut shop, reason) in [(without_registry, "has no registry"), (negative, "the weight `-1`")] {
        let error = shop.wait_for_end(runtime)?.err().context("no error")?;
        ensure!(
            error.kind() == SetupErrorKind::Invalid && error.to_string().contains(reason),
            "{error}"
        );
    }
    Ok(())
}

#[tier(basic)]
fn a_request_without_an_instance_fails_and_does_not_wait() -> Result<()> {
    let ShopRegistry { instances, runtime, .. } = &ShopRegistry::new("empty")?;
    let error = runtime
        .block_on(count_with_hyper(instances))
        .err()
        .context("no error")?;
    let error = orana::tower::to_error(error);
    ensure!(
        error.code() == ErrorCode::Network && error.to_string().contains("no instance of `shop`"),
        "{error}"
    );
    Ok(())
}

#[tier(basic)]
fn reqwest_calls_a_service_by_name_and_skips_an_instance_that_is_gone() -> Result<()> {
    let ShopRegistry {
        app,
        instances,
        runtime,
    } = &ShopRegistry::new("reqwest")?;
    let shop = AxumShop::start(runtime, app, |server| server)?;
    let _crashed = runtime.block_on(app.register_instance(&ServiceInstance::new("shop", "127.0.0.1", 1)))?;
    wait_for_ports(instances, &[1, shop.port])?;
    runtime.block_on(async {
        for _ in 0..10 {
            let http = app.http_client(reqwest::Client::new());
            let port = http.get("http://shop/port").send().await?.text().await?;

            ensure!(port == shop.port.to_string());
        }
        let missing = app.http_client(reqwest::Client::new()).get("lb://Pay/").send().await;
        let error = missing.err().context("no error")?.to_string();
        ensure!(error.contains("no instance of `Pay`"), "{error}");
        Ok(())
    })
}
