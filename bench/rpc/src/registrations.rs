//! One application with 100 interfaces and 50 instances, registered by interface and by instance: the size in
//! the registry, and the time until 200 consumers of five interfaces each know all instances after a restart.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures_util::future::{join_all, try_join_all};
use orana_core::ServiceUrl;
use orana_discovery::discovery::MetadataService;
use orana_discovery::{Registration, Registry, Subscription};
use orana_rpc::dubbo::{RpcServer, ServerOptions};
use orana_tests::{ServerProduct, ServerSetup, TestScenario};

const INTERFACES: usize = 100;
const INSTANCES: usize = 50;
const CONSUMERS: usize = 200;

pub(crate) fn run() -> Result<()> {
    println!(
        "{:<16}{:>10}{:>12}{:>24}",
        "register-mode", "records", "bytes", "restart known after"
    );
    let (_, all_bytes) = measure("interface", "zookeeper", "local")?;
    let (records, bytes) = measure("instance", "service-discovery-registry", "local")?;
    measure("instance, remote", "service-discovery-registry", "remote")?;
    let share = 100.0 * bytes as f64 / all_bytes as f64;
    let verdict = if records == INSTANCES as u64 && share < 3.0 {
        "reached"
    } else {
        "MISSED"
    };
    println!("  instance: {share:.1} % of the bytes, with mappings; goals: 50 records and less than 3 % {verdict}");
    Ok(())
}

fn measure(mode: &str, scheme: &str, storage: &str) -> Result<(u64, u64)> {
    let scenario = TestScenario::start("bench-registrations", 0)?;
    let server = scenario.start_server(ServerSetup::new(ServerProduct::Orana))?;
    let address = ServiceUrl::parse(&format!(
        "{scheme}://{}?registry=zookeeper&metadata-type={storage}&timeout=60000",
        server.address()
    ))?;
    tokio::runtime::Runtime::new()?.block_on(async {
        let mut metadata_services = Vec::new();
        for (instance, port) in (1..=INSTANCES).flat_map(|instance| [(instance, 20880), (instance, 20881)]) {
            let address = format!("127.0.1.{instance}:{port}");
            let url = ServiceUrl::parse(&format!("dubbo://{address}/org.apache.dubbo.metadata.MetadataService"))?;
            let server = RpcServer::bind(address, ServerOptions::default()).await?;
            metadata_services.push((server.serve(url, Arc::new(MetadataService::new("shop")))?, server));
        }
        let before = start_instances(&address, 20880).await?;
        let status = server.status()?;
        let size = status["ephemerals"].as_u64().zip(status["bytes"]["tree"].as_u64());
        let (records, bytes) = size.context("unexpected status")?;

        let mut subscriptions = Vec::new();
        for consumer in 0..CONSUMERS {
            let registry = Registry::builder(&address).build()?;
            for interface in (0..5).map(|offset| interface(consumer * 5 + offset)) {
                let query = ServiceUrl::parse(&format!(
                    "consumer://127.0.0.1/{interface}?category=providers&register=false"
                ))?;
                subscriptions.push(registry.subscribe(&query).await?);
            }
        }
        wait_for_port(&mut subscriptions, 20880).await?;
        let start = Instant::now();
        join_all(before.iter().map(|(registry, _)| registry.close())).await;
        let _after = start_instances(&address, 20881).await?;
        wait_for_port(&mut subscriptions, 20881).await?;
        println!("{mode:<16}{records:>10}{bytes:>12}{:>24.2?}", start.elapsed());
        Ok((records, bytes))
    })
}

fn interface(number: usize) -> String {
    format!("org.example.shop.api.Order{}Service", number % INTERFACES)
}

/// The URLs have the parameters of Dubbo 3.3.6.
async fn start_instances(address: &ServiceUrl, port: u16) -> Result<Vec<(Registry, Vec<Registration>)>> {
    let start = async |instance| {
        let registry = Registry::builder(address).build()?;
        let register = async |interface: String| {
            let url = format!(
                "dubbo://127.0.1.{instance}:{port}/{interface}?application=shop&deprecated=false&dubbo=2.0.2\
                 &dynamic=true&generic=false&interface={interface}&methods=cancel,create,find,list,update\
                 &prefer.serialization=hessian2,fastjson2&release=3.3.6&service-name-mapping=true&side=provider\
                 &timestamp=17000000{port}"
            );
            anyhow::Ok(registry.register(&ServiceUrl::parse(&url)?).await?)
        };
        let registrations = try_join_all((0..INTERFACES).map(interface).map(register)).await?;
        Ok((registry, registrations))
    };
    try_join_all((1..=INSTANCES).map(start)).await
}

async fn wait_for_port(subscriptions: &mut [Subscription], port: u16) -> Result<()> {
    for subscription in subscriptions {
        while !subscription
            .current()
            .urls()
            .map(ServiceUrl::port)
            .eq([Some(port); INSTANCES])
        {
            tokio::time::timeout(Duration::from_secs(60), subscription.changed())
                .await?
                .context("the registry was closed")?;
        }
    }
    Ok(())
}
