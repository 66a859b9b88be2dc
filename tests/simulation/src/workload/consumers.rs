//! Consumer processes, which record every list that they would use.

use super::{back_off, record_failure};
use crate::clients::Subscriber;
use crate::clients::api::{ApplicationClient, ConsoleClient};
use crate::clients::eureka::EurekaClient;
use crate::clients::nacos_grpc::NacosGrpcClient;
use crate::clients::nacos_http::NacosHttpClient;
use crate::clients::route::Route;
use crate::clients::zookeeper::CuratorClient;
use crate::cluster::Site;
use crate::model::history::{Consumer, with_history};
use crate::model::names::{Protocol, Service, Topic};
use crate::os::process::Process;
use crate::timeline::note;

pub(crate) fn start(site: &Site, service: Service, protocol: Protocol, mut route: Route) -> Process {
    if protocol == Protocol::Eureka && site.plan.has_scoped_pollers {
        route.user = service.scoped_user();
    }
    let host = site.new_client_host();
    let consumer = Consumer {
        host: host.ip,
        site: site.id,
        service,
        protocol,
        views: Vec::new(),
    };
    match protocol {
        Protocol::NacosGrpc => Process::start(&host, consume(consumer, NacosGrpcClient::new(route))),
        Protocol::NacosHttp | Protocol::NacosPersistent => {
            Process::start(&host, consume(consumer, NacosHttpClient::new(route)))
        }
        Protocol::Eureka => Process::start(&host, consume(consumer, EurekaClient::new(route))),
        Protocol::Http => Process::start(&host, consume(consumer, ApplicationClient::new(route))),
        Protocol::ZooKeeper => Process::start(&host, consume(consumer, CuratorClient::new(route))),
        Protocol::Console => Process::start(&host, consume(consumer, ConsoleClient::new(route))),
    }
}

async fn consume(consumer: Consumer, mut client: impl Subscriber) {
    let (service, topic) = (consumer.service, Topic::Service(consumer.service));
    let name = format!("{:?} consumer of {service:?}", consumer.protocol);
    let index = with_history(|history| {
        history.consumers.push(consumer);
        history.consumers.len() - 1
    });
    let mut noted = None;
    loop {
        back_off().await;
        let failure = loop {
            let view = match client.next_list(service).await {
                Ok(view) => view,
                Err(failure) => break failure,
            };
            if noted.as_ref() != Some(&view.addresses) {
                let addresses = Vec::from_iter(view.addresses.iter().map(String::as_str)).join(" ");
                note(topic, format!("{name} at {} has {{{addresses}}}", view.contact.member));
                noted = Some(view.addresses.clone());
            }
            with_history(|history| history.consumers[index].views.push(view));
        };
        record_failure(topic, &name, &failure);
    }
}
