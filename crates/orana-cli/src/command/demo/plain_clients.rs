//! The parts of the shop that do not use Dubbo: HTTP servers in Nacos and Eureka, and listeners of a configuration.

use std::net::Ipv4Addr;

use orana::Application;
use orana::instance::{InstanceRegistration, InstanceWatch, ServiceInstance};
use orana_core::ServiceUrl;
use orana_discovery::config_center::{ConfigCenter, ConfigSubscription};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::configs::{GROUP, PAYMENT};
use super::dubbo_shop::GATEWAY_HOST;
use super::environment::{CLIENT_PARAMETERS, Environment};
use super::{failure, with_restarts};
use crate::args::server_args::IDLE_TIMEOUT;
use crate::failure::CommandError;

/// The numbers of the hosts, with their zones.
const SEARCH_HOSTS: [(u8, &str); 3] = [(21, "east"), (22, "east"), (23, "west")];
const PAYMENT_HOSTS: [(u8, &str); 3] = [(31, "east"), (32, "east"), (33, "canary")];
const REPORT_HOSTS: [(u8, &str); 2] = [(41, "east"), (42, "west")];

const HTTP_RESPONSE: &[u8] = b"HTTP/1.1 200 OK\r\ncontent-length: 3\r\nconnection: close\r\n\r\nok\n";

/// The clients run until this is dropped.
#[derive(Default)]
pub(super) struct PlainClients {
    http_servers: JoinSet<()>,
    registrations: Vec<InstanceRegistration>,
    subscribers: Vec<(Application, InstanceWatch)>,
    listeners: Vec<(ConfigCenter, ConfigSubscription)>,
}

/// Returns when all instances are registered, and all listeners have their text.
pub(super) async fn start(environment: &Environment<'_>) -> Result<PlainClients, CommandError> {
    let mut clients = PlainClients::default();
    for (machine, zone) in SEARCH_HOSTS {
        let host = environment.host(machine);
        let registry = environment.nacos_url("mall-search", host);
        clients.serve("mall-search", &registry, host, zone).await?;
    }
    let registry = environment.nacos_url("mall-gateway", environment.host(GATEWAY_HOST));
    let gateway = Application::new("mall-gateway").registry(&registry)?;
    let watch = with_restarts(|| gateway.instances("mall-search")).await?;
    clients.subscribers.push((gateway, watch));

    for (machine, zone) in PAYMENT_HOSTS {
        let url = environment.nacos_url("payment-service", environment.host(machine));
        let url = ServiceUrl::parse(&format!("{url}&labels=zone={zone}")).map_err(failure)?;
        let center = ConfigCenter::builder(&url).build()?;
        let subscription = with_restarts(|| center.subscribe(GROUP, PAYMENT)).await?;
        clients.listeners.push((center, subscription));
    }
    if environment.stage.is_production() {
        let registry = format!("eureka://{}?{CLIENT_PARAMETERS}", environment.server.eureka);
        for (machine, zone) in REPORT_HOSTS {
            let host = environment.host(machine);
            clients.serve("mall-report", &registry, host, zone).await?;
        }
    }
    Ok(clients)
}

impl PlainClients {
    /// Starts an HTTP server, and registers it.
    async fn serve(&mut self, name: &str, registry: &str, host: Ipv4Addr, zone: &str) -> Result<(), CommandError> {
        let listener = TcpListener::bind((host, 0)).await.map_err(failure)?;
        let port = listener.local_addr().map_err(failure)?.port();
        self.http_servers.spawn(serve_requests(listener));
        let instance = ServiceInstance::new(name, &host.to_string(), port).with_zone(zone);
        let application = Application::new(name).registry(registry)?;
        let registration = with_restarts(|| application.register_instance(&instance)).await?;
        self.registrations.push(registration);
        Ok(())
    }
}

/// Answers each request with `ok`, for whoever tries the address of an instance.
async fn serve_requests(listener: TcpListener) {
    while let Ok((mut client, _)) = listener.accept().await {
        let response = async {
            let mut request = Vec::with_capacity(8192);
            client.read_buf(&mut request).await?;
            client.write_all(HTTP_RESPONSE).await
        };
        let _ = timeout(IDLE_TIMEOUT, response).await;
    }
}
