//! Registrations, heartbeats and lists over the HTTP API of Nacos.
//!
//! Each round starts a new server. Otherwise the instances of earlier rounds would expire during a measurement.

use anyhow::{Result, ensure};
use memchr::memmem;

use super::{CLIENTS, Workload};
use crate::load::{self, Caller};
use crate::nacos_client::{INSTANCES_PER_SERVICE, NacosClient};
use crate::product::Product;
use crate::product::nacos_server::NacosServer;
use crate::result::Sample;

/// The services that heartbeats and lists refer to.
const SERVICES: usize = 40;
const INSTANCES: usize = SERVICES * INSTANCES_PER_SERVICE;

/// Registrations of new instances.
pub(crate) struct NacosRegistrations {
    product: Product,
    count: usize,
}

/// Heartbeats of registered instances.
pub(crate) struct NacosBeats {
    product: Product,
    count: usize,
}

/// Lists of services that do not change.
pub(crate) struct NacosLists {
    product: Product,
    count: usize,
}

struct InstanceRegistrar(NacosClient);
struct BeatSender(NacosClient);
struct InstanceLister(NacosClient);

impl Workload for NacosRegistrations {
    async fn start(product: Product, count: usize) -> Result<NacosRegistrations> {
        Ok(NacosRegistrations { product, count })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        let server = NacosServer::start(self.product).await?;
        let registrars = connect_callers(&server, InstanceRegistrar).await?;
        let samples = load::measure(registrars, self.count, &[server.process.id()?]).await?;
        check_stored(&server, self.count).await?;
        Ok(samples)
    }
}

impl Workload for NacosBeats {
    async fn start(product: Product, count: usize) -> Result<NacosBeats> {
        Ok(NacosBeats { product, count })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        measure_with_instances(self.product, self.count, BeatSender).await
    }
}

impl Workload for NacosLists {
    async fn start(product: Product, count: usize) -> Result<NacosLists> {
        Ok(NacosLists { product, count })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        measure_with_instances(self.product, self.count, InstanceLister).await
    }
}

impl Caller for InstanceRegistrar {
    async fn call(&mut self, number: usize) -> Result<()> {
        self.0.register(number).await
    }
}

impl Caller for BeatSender {
    async fn call(&mut self, number: usize) -> Result<()> {
        self.0.beat(number % INSTANCES).await
    }
}

impl Caller for InstanceLister {
    /// Only counts the instances, because decoding a list would take longer than serving it. Each list is decoded
    /// once after the round.
    async fn call(&mut self, number: usize) -> Result<()> {
        let list = self.0.list(number % SERVICES).await?;
        let listed = memmem::find_iter(&list, br#""ip":"#).count();
        ensure!(listed == INSTANCES_PER_SERVICE, "a list has {listed} instances");
        Ok(())
    }
}

/// Measures `count` requests to a new server that has [`INSTANCES`] instances.
async fn measure_with_instances<C: Caller>(
    product: Product,
    count: usize,
    new_caller: fn(NacosClient) -> C,
) -> Result<Vec<Sample>> {
    let server = NacosServer::start(product).await?;
    load::send(connect_callers(&server, InstanceRegistrar).await?, INSTANCES).await?;
    let callers = connect_callers(&server, new_caller).await?;
    let samples = load::measure(callers, count, &[server.process.id()?]).await?;
    check_stored(&server, INSTANCES).await?;
    Ok(samples)
}

async fn connect_callers<C>(server: &NacosServer, new_caller: fn(NacosClient) -> C) -> Result<Vec<C>> {
    let mut callers = Vec::new();
    for _ in 0..CLIENTS {
        callers.push(new_caller(NacosClient::connect(server.address).await?));
    }
    Ok(callers)
}

async fn check_stored(server: &NacosServer, instance_count: usize) -> Result<()> {
    let mut client = NacosClient::connect(server.address).await?;
    client.check_stored(instance_count).await
}
