//! Measures all registry products, each with its own server on loopback. Compares Orana's client with
//! that of Dubbo Java: registrations per second, time from a registration to a consumer's list, network
//! traffic of a change with 100 subscribers, and memory for 10,000 providers.
//!
//! ```text
//! cargo xtask bench registries                       all products
//! cargo xtask bench registries --only redis,nacos    some products; `multicast` needs root
//! bench-registries registrant …                      a client, like `org.example.peer.RegistryPeer`
//! ```
#![allow(clippy::print_stdout)] // the program prints its results

mod changes;
mod clients;
mod fleet;
mod holder;
mod isolated;
mod latency;
mod memory;
mod products;
mod rate;
mod registrant;
mod result_table;
mod subscribers;
mod traffic;

use anyhow::{Result, ensure};
use bench_registry::{allocator, watcher};
use clap::{Args, Parser, Subcommand};
use orana_tests::network;

use crate::products::PRODUCTS;
use crate::result_table::ResultTable;

#[global_allocator]
static ALLOCATOR: allocator::CountingAllocator = allocator::CountingAllocator;

#[derive(Parser)]
#[command(
    name = "bench-registries",
    about = "Compares the registry clients of Orana and Dubbo Java"
)]
struct Arguments {
    /// Worker threads of each Orana program.
    #[arg(long, global = true, default_value_t = 2)]
    threads: usize,
    /// Measure only the products with these URL schemes.
    #[arg(long, value_delimiter = ',')]
    only: Vec<String>,
    /// Measure only Orana; quick.
    #[arg(long)]
    orana_only: bool,
    #[command(flatten)]
    settings: BenchmarkSettings,
    #[command(subcommand)]
    role: Option<Role>,
}

/// Settings of the measurement.
#[derive(Args, Clone, Copy)]
pub(crate) struct BenchmarkSettings {
    /// Registrations to measure the rate, each of another service.
    #[arg(long, default_value_t = 2_000)]
    pub(crate) registrations: usize,
    /// Maximum number of concurrent registrations.
    #[arg(long, default_value_t = 8)]
    pub(crate) at_once: usize,
    /// Measured changes of each client.
    #[arg(long, default_value_t = 200)]
    pub(crate) changes: u16,
    /// Changes before the measurement, for Java's compiler.
    #[arg(long, default_value_t = 50)]
    pub(crate) warm: u16,
    /// Subscribers of one service.
    #[arg(long, default_value_t = 100)]
    pub(crate) subscribers: usize,
    /// Providers of that service.
    #[arg(long, default_value_t = 500)]
    pub(crate) providers: usize,
    /// Number of such services in the memory measurement.
    #[arg(long, default_value_t = 20)]
    pub(crate) services: usize,
}

#[derive(Subcommand)]
enum Role {
    /// Executes `ADD PORT`, `REMOVE PORT` and `BURST COUNT CONCURRENCY`.
    Registrant(ServiceArguments),
    /// Prints each provider list that it receives.
    Watcher(ServiceArguments),
    /// Subscribes to a service over many connections, and reports when all have the same list.
    Crowd(SubscribersArguments),
    /// Subscribes to many services and reports the memory for their lists.
    Holder(FleetArguments),
    /// Registers providers of many services and keeps them registered.
    Fleet(FleetArguments),
}

/// One service in a registry.
#[derive(Args)]
struct ServiceArguments {
    /// The registry's URL.
    #[arg(long)]
    registry: String,
    #[arg(long)]
    interface: String,
}

/// One service in one registry with many ports.
#[derive(Args)]
struct SubscribersArguments {
    /// The registry's URL with `{port}` for the port.
    #[arg(long)]
    registry: String,
    #[arg(long)]
    interface: String,
    #[arg(long, value_delimiter = ',')]
    ports: Vec<u16>,
}

/// Many services in a registry: INTERFACE0, INTERFACE1 and so on.
#[derive(Args)]
struct FleetArguments {
    /// The registry's URL.
    #[arg(long)]
    registry: String,
    #[arg(long)]
    interface: String,
    #[arg(long)]
    services: usize,
    #[arg(long)]
    providers: usize,
}

fn main() -> Result<()> {
    let arguments = Arguments::parse();
    let Some(role) = arguments.role else {
        return measure(&arguments);
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(arguments.threads.max(1))
        .enable_all()
        .build()?;
    runtime.block_on(async {
        match role {
            Role::Registrant(service) => registrant::run(&service.registry, &service.interface).await,
            Role::Watcher(service) => watcher::run(&service.registry, &service.interface).await,
            Role::Crowd(crowd) => subscribers::run(&crowd.registry, &crowd.interface, &crowd.ports).await,
            Role::Holder(fleet) => holder::run(&fleet).await,
            Role::Fleet(fleet) => fleet::run(&fleet).await,
        }
    })
}

fn measure(arguments: &Arguments) -> Result<()> {
    let known: Vec<_> = PRODUCTS.iter().map(|product| product.scheme).collect();
    let unknown: Vec<_> = arguments
        .only
        .iter()
        .filter(|wanted| !known.contains(&wanted.as_str()))
        .collect();
    ensure!(unknown.is_empty(), "unknown products {unknown:?}; supported: {known:?}");
    let mut missed = 0;
    for product in PRODUCTS {
        if !arguments.only.is_empty() && !arguments.only.iter().any(|wanted| wanted == product.scheme) {
            continue;
        }
        match (product.is_multicast, network::is_isolated()) {
            (true, false) => {
                missed += isolated::run(product, arguments.orana_only)?;
                continue;
            }
            (false, true) => continue,
            _ => {}
        }
        let clients = clients::for_product(product, arguments.threads, arguments.orana_only);
        println!("{}: {}", product.scheme, product.about);
        let mut figures = ResultTable::default();
        rate::run(product, &clients, &arguments.settings, &mut figures)?;
        latency::run(product, &clients, &arguments.settings, &mut figures)?;
        changes::run(product, &clients, &arguments.settings, &mut figures)?;
        memory::run(product, &clients, &arguments.settings, &mut figures)?;
        missed += figures.print(product.scheme, product.remarks);
        println!();
    }
    println!("{missed}{}", isolated::MISSED_GOALS_SUFFIX);
    Ok(())
}
