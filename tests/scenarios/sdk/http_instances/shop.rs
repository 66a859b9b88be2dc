//! An axum server that answers with its port, as the Spring providers do, and the clients that call it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use axum::Router;
use axum::extract::ConnectInfo;
use axum::routing::get;
use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use orana::instance::{InstanceServer, InstanceWatch, ServiceInstance};
use orana::{Application, SetupError};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolPorts;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio::sync::{Barrier, oneshot};
use tokio::task::JoinHandle;
use tower::{BoxError, ServiceExt};

pub(super) const WAIT_LIMIT: Duration = Duration::from_secs(90);
/// Longer than any test.
pub(super) const AN_HOUR: Duration = Duration::from_secs(3600);

/// The number of calls in a count.
const CALLS: u32 = 100;

/// The number of answers of each port.
type PortCounts = BTreeMap<u16, u32>;

/// A running server. It ends with its runtime.
pub(super) struct AxumShop {
    pub(super) port: u16,
    /// A request for `/slow` waits here twice: when it has arrived, and before it is answered.
    pub(super) slow_request: Arc<Barrier>,
    stop: Option<oneshot::Sender<()>>,
    task: JoinHandle<Result<(), SetupError>>,
}

impl AxumShop {
    pub(super) fn start(
        runtime: &Runtime,
        app: &Application,
        configure: impl FnOnce(InstanceServer) -> InstanceServer,
    ) -> Result<AxumShop> {
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
        let port = listener.local_addr()?.port();
        let slow_request = Arc::new(Barrier::new(2));
        let barrier = Arc::clone(&slow_request);
        let slow = move || async move {
            barrier.wait().await;
            barrier.wait().await;
            "done"
        };
        let peer = |ConnectInfo(peer): ConnectInfo<SocketAddr>| async move { peer.ip().to_string() };
        let router = Router::new()
            .route("/port", get(move || async move { port.to_string() }))
            .route("/peer", get(peer))
            .route("/slow", get(slow));
        let (stop, stopped) = oneshot::channel();
        let server = app.serve(listener, router);
        let server = server.shutdown_on(async { stopped.await.unwrap_or_default() });
        Ok(AxumShop {
            port,
            slow_request,
            stop: Some(stop),
            task: runtime.spawn(configure(server).into_future()),
        })
    }

    /// The status and the body of the answer.
    pub(super) fn get(&self, path: &str) -> Result<(u16, String)> {
        orana_tests::clients::http::request(self.port, "GET", path, "", "")
    }

    /// Does what SIGTERM would.
    pub(super) fn begin_stop(&mut self) {
        self.stop = None;
    }

    pub(super) fn wait_for_end(&mut self, runtime: &Runtime) -> Result<Result<(), SetupError>> {
        Ok(runtime.block_on(async { tokio::time::timeout(WAIT_LIMIT, &mut self.task).await })??)
    }
}

/// The address of one protocol adapter of a server.
pub(super) fn registry(ports: ProtocolPorts, scheme: &str) -> String {
    match scheme {
        "orana" => format!("orana://127.0.0.1:{}", ports.http),
        "nacos" => format!("nacos://127.0.0.1:{}", ports.nacos),
        "eureka" => format!("eureka://127.0.0.1:{}?registry-fetch-interval=200", ports.eureka),
        _ => format!("zookeeper://127.0.0.1:{}", ports.zookeeper),
    }
}

pub(super) fn wait_for_ports(watch: &InstanceWatch, expected: &[u16]) -> Result<()> {
    let mut expected = expected.to_vec();
    expected.sort_unstable();
    eventually(WAIT_LIMIT, || {
        let ports: Vec<u16> = watch.current().iter().map(ServiceInstance::port).collect();
        ensure!(ports == expected, "{watch:?} instead of the ports {expected:?}");
        Ok(())
    })
}

/// Checks that hyper and reqwest each send about these percentages of their calls to these ports.
pub(super) fn ensure_shares(runtime: &Runtime, shop: &InstanceWatch, expected: &[(u16, u32)]) -> Result<()> {
    let of_hyper = runtime.block_on(count_with_hyper(shop));
    let of_reqwest = runtime.block_on(count_with_reqwest(shop));
    for counts in [of_hyper.map_err(|error| anyhow!(error))?, of_reqwest?] {
        let is_near = |(port, share): &(u16, u32)| counts.get(port).is_some_and(|count| count.abs_diff(*share) <= 4);
        ensure!(
            counts.len() == expected.len() && expected.iter().all(is_near),
            "{counts:?} instead of {expected:?}"
        );
    }
    Ok(())
}

pub(super) async fn count_with_hyper(shop: &InstanceWatch) -> Result<PortCounts, BoxError> {
    let client = shop.balance(Client::builder(TokioExecutor::new()).build_http());

    let mut counts = PortCounts::new();
    for _ in 0..CALLS {
        let request = http::Request::get("http://shop/port").body(Empty::<Bytes>::new())?;
        let response = client.clone().oneshot(request).await?;

        let body = response.into_body().collect().await?.to_bytes();
        *counts.entry(str::from_utf8(&body)?.parse()?).or_default() += 1;
    }
    Ok(counts)
}

async fn count_with_reqwest(shop: &InstanceWatch) -> Result<PortCounts> {
    let client = reqwest::Client::builder().no_proxy().build()?;
    let mut counts = PortCounts::new();
    for _ in 0..CALLS {
        let url = format!("{}/port", shop.choose()?.url());
        let response = client.get(url).send().await?;

        *counts.entry(response.text().await?.parse()?).or_default() += 1;
    }
    Ok(counts)
}
