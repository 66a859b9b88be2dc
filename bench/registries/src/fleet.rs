//! Registers all providers of some services and keeps them registered. The URLs are those of
//! `org.example.peer.RegistryPeer`.

use anyhow::Result;
use bench_registry::peer_io::{connect, print_line, wait_for_input_end};
use orana_core::ServiceUrl;
use orana_discovery::{Registration, Registry};
use tokio::task::JoinSet;

/// Prints `HELD COUNT` when all providers are registered. Ends with its standard input.
pub(crate) async fn run(fleet: &crate::FleetArguments) -> Result<()> {
    let registry = connect(&fleet.registry).await?;
    let mut urls = Vec::new();
    for service in 0..fleet.services {
        for number in 0..fleet.providers {
            urls.push(provider(&format!("{}{service}", fleet.interface), number)?);
        }
    }
    let held = register_all(&registry, urls, 64).await?;
    print_line(&format!("HELD {}", held.len()));
    wait_for_input_end().await;
    registry.close().await;
    Ok(())
}

/// Registers all URLs with limited concurrency.
pub(crate) async fn register_all(
    registry: &Registry,
    urls: Vec<ServiceUrl>,
    at_once: usize,
) -> Result<Vec<Registration>> {
    let mut held = Vec::with_capacity(urls.len());
    let mut pending = JoinSet::new();
    for url in urls {
        if pending.len() >= at_once
            && let Some(done) = pending.join_next().await
        {
            held.push(done??);
        }
        let registry = registry.clone();
        pending.spawn(async move { registry.register(&url).await });
    }
    while let Some(done) = pending.join_next().await {
        held.push(done??);
    }
    Ok(held)
}

/// The URL of a provider of a service, identified by its address.
pub(crate) fn provider(interface: &str, number: usize) -> Result<ServiceUrl> {
    let (high, low) = (number / 250, number % 250 + 1);
    Ok(ServiceUrl::parse(&format!(
        "dubbo://10.20.{high}.{low}:20880/{interface}?anyhost=false&application=peer&background=false&deprecated=false\
         &dubbo=2.0.2&dynamic=true&generic=false&interface={interface}&methods=sayHello&pid=4711&release=3.3.6\
         &service-name-mapping=true&client=provider&timestamp=1700000000000"
    ))?)
}
