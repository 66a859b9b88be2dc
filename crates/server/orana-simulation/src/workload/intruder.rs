//! The development team's account, used against production.

use std::rc::Rc;

use tokio::time::sleep;

use crate::clients::api::{ApplicationClient, ConsoleClient};
use crate::clients::eureka::EurekaClient;
use crate::clients::nacos_grpc::NacosGrpcClient;
use crate::clients::nacos_http::NacosHttpClient;
use crate::clients::registration::Registration;
use crate::clients::route::Route;
use crate::clients::zookeeper::CuratorClient;
use crate::clients::{ConfigListener, Registrar, Subscriber};
use crate::cluster::Site;
use crate::model::Time;
use crate::model::history::{Version, with_history};
use crate::model::names::{InstanceId, Service, Slot, Team, Topic};
use crate::os::clock::now;
use crate::os::random::{millis, pick, random};
use crate::timeline::incident;

pub(crate) async fn attack(site: Rc<Site>, end: Time) {
    while now() < end {
        sleep(millis(1_000..8_000)).await;
        let route = Route {
            user: Some(Team::Development.user()),
            ..site.application_route(Team::Production)
        };
        let target = InstanceId {
            site: site.id,
            service: pick(&[Service::Shop, Service::Pay]),
            slot: Slot::First,
        };
        let (action, has_succeeded) = match random(0..9) {
            0 => (
                "uses Nacos HTTP naming",
                use_service(NacosHttpClient::new(route), target).await,
            ),
            1 => (
                "uses Nacos gRPC naming",
                use_service(NacosGrpcClient::new(route), target).await,
            ),
            2 => ("uses Eureka", use_service(EurekaClient::new(route), target).await),
            3 => (
                "uses /v1 instances",
                use_service(ApplicationClient::new(route), target).await,
            ),
            4 => (
                "uses ZooKeeper discovery",
                use_service(CuratorClient::new(route), target).await,
            ),
            5 => (
                "reads a config through Nacos",
                read_config(NacosHttpClient::new(route)).await,
            ),
            6 => (
                "reads a config through /v1",
                read_config(ConsoleClient::new(route)).await,
            ),
            7 => (
                "reads a config through ZooKeeper",
                read_config(CuratorClient::new(route)).await,
            ),
            _ => (
                "publishes a config",
                NacosGrpcClient::new(route).publish(Version::MAX, false).await.is_ok(),
            ),
        };
        if has_succeeded {
            let intrusion = incident(
                Topic::Cluster,
                format!("the development account {action} in production"),
            );
            with_history(|history| history.intrusions.push(intrusion));
        }
    }
}

/// Returns whether the client could read or register an instance.
async fn use_service(mut client: impl Registrar + Subscriber, target: InstanceId) -> bool {
    let registration = Registration::new(target);
    // The liveness invariant notices if this has an effect.
    let _ = client.deregister(&registration).await;
    client
        .next_list(target.service)
        .await
        .is_ok_and(|view| !view.addresses.is_empty())
        || client.register(&registration).await.is_ok()
}

async fn read_config(mut client: impl ConfigListener) -> bool {
    client.next_config().await.is_ok_and(|(_, view)| view.content.is_some())
}
