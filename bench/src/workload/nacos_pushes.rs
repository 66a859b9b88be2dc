//! Instances register one after the other, and subscribers learn of them over the gRPC protocol of Nacos 2.
//!
//! Each subscriber is an application of the SDK with a connection of its own. The time to notify is taken for each
//! pair of subscriber and instance: from the request of the registration to the first decoded list with it.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::future::try_join_all;
use orana::Application;
use orana::instance::InstanceWatch;

use super::Workload;
use crate::latency::LatencyHistogram;
use crate::nacos_client::{self, NacosClient};
use crate::product::Product;
use crate::product::nacos_server::NacosServer;
use crate::result::{Metric, Sample};

const INSTANCES: usize = 8;

/// The registrations keep this pace and do not wait for the pushes. Otherwise all of them would fall into the same
/// phase of a server that pushes on a timer.
const REGISTRATION_INTERVAL: Duration = Duration::from_millis(260);

pub(crate) struct NacosPushes {
    product: Product,
    subscriber_count: usize,
}

impl Workload for NacosPushes {
    async fn start(product: Product, subscriber_count: usize) -> Result<NacosPushes> {
        Ok(NacosPushes {
            product,
            subscriber_count,
        })
    }

    async fn round(&mut self) -> Result<Vec<Sample>> {
        let server = NacosServer::start(self.product).await?;
        let mut applications = Vec::new();
        let mut watches = Vec::new();
        for _ in 0..self.subscriber_count {
            let application = Application::new("subscriber").registry(&format!("nacos://{}", server.address))?;
            watches.push(application.instances(&nacos_client::service_name(0)).await?);
            applications.push(application);
        }

        let subscribers = try_join_all(watches.iter_mut().map(follow));
        let (requested_at, subscribers) = tokio::try_join!(register_instances(&server), subscribers)?;
        let mut delays = Vec::new();
        for received_at in subscribers {
            for (received_at, requested_at) in received_at.into_iter().zip(&requested_at) {
                delays.push(received_at - *requested_at);
            }
        }

        drop(watches);
        for application in applications {
            application.close().await;
        }
        let delays = LatencyHistogram::of(delays)?;
        Ok(vec![
            Metric::NotificationP50.sample(delays.percentile_millis(50.0)),
            Metric::NotificationP99.sample(delays.percentile_millis(99.0)),
        ])
    }
}

/// Returns the moment at which each registration was requested.
async fn register_instances(server: &NacosServer) -> Result<Vec<Instant>> {
    let mut client = NacosClient::connect(server.address).await?;
    let mut requested_at = Vec::new();
    for instance in 0..INSTANCES {
        tokio::time::sleep(REGISTRATION_INTERVAL).await;
        requested_at.push(Instant::now());
        client.register(instance).await?;
    }
    Ok(requested_at)
}

/// Returns the moment at which each instance was first in a list.
async fn follow(watch: &mut InstanceWatch) -> Result<Vec<Instant>> {
    let mut received_at = Vec::new();
    while received_at.len() < INSTANCES {
        let list = watch.changed().await;
        let now = Instant::now();
        let addresses: Vec<_> = list.iter().map(|instance| instance.address()).collect();
        let expected: Vec<_> = (0..list.len()).map(nacos_client::instance_address).collect();
        ensure!(addresses == expected, "a push has the instances {addresses:?}");
        ensure!(list.len() >= received_at.len(), "a push has lost an instance");
        // One push can bring several instances.
        received_at.resize(list.len(), now);
    }
    Ok(received_at)
}
