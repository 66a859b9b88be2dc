//! A test environment without sockets: simulated providers behind a directory and a cluster strategy.

use std::borrow::Cow;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use orana_core::{
    BoxFuture, Connector, EncodedArguments, Invocation, Invoker, ReplyLayout, RpcError, RpcErrorCode, RpcReply,
    ServiceKey, ServiceMethod, ServiceUrl,
};
use orana_routing::cluster::{ClusterContext, NoMergers, create};
use orana_routing::load_balance::LoadBalancers;
use orana_routing::{ClusterInvoker, Directory};
use parking_lot::Mutex;

/// The simulated providers, by port.
#[derive(Default)]
pub(crate) struct Network {
    /// The ports of all calls, in order.
    called: Mutex<Vec<u16>>,
    /// The providers without a connection.
    down: Mutex<HashMap<u16, Arc<AtomicBool>>>,
    /// The providers whose calls fail.
    failing: Mutex<Vec<u16>>,
}

struct Connections(Arc<Network>);

struct Far {
    url: ServiceUrl,
    port: u16,
    down: Arc<AtomicBool>,
    network: Arc<Network>,
}

impl Network {
    /// The ports called since the last use of this function.
    pub(crate) fn called(&self) -> Vec<u16> {
        std::mem::take(&mut *self.called.lock())
    }

    /// Disconnects or reconnects a provider.
    pub(crate) fn down(&self, port: u16, down: bool) {
        self.switch(port).store(down, Ordering::Relaxed);
    }

    /// Makes the calls to exactly these providers fail.
    pub(crate) fn fail(&self, ports: &[u16]) {
        *self.failing.lock() = ports.to_vec();
    }

    fn switch(&self, port: u16) -> Arc<AtomicBool> {
        Arc::clone(self.down.lock().entry(port).or_default())
    }
}

impl Connector for Connections {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        let port = url.port().unwrap();
        let far = Far {
            url: url.clone(),
            port,
            down: self.0.switch(port),
            network: Arc::clone(&self.0),
        };
        Box::pin(async { Ok(Arc::new(far) as Arc<dyn Invoker>) })
    }

    fn supports(&self, protocol: &str) -> bool {
        protocol == "dubbo"
    }
}

impl Invoker for Far {
    fn url(&self) -> &ServiceUrl {
        &self.url
    }

    fn invoke<'a>(&'a self, _: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async {
            self.network.called.lock().push(self.port);
            match self.network.failing.lock().contains(&self.port) {
                true => Err(RpcError::new(RpcErrorCode::Network, "connection reset")),
                false => Ok(RpcReply::new(ReplyLayout::Value, self.port.to_string().into())),
            }
        })
    }

    fn is_available(&self) -> bool {
        !self.down.load(Ordering::Relaxed)
    }
}

pub(crate) fn urls(texts: &[&str]) -> Arc<[ServiceUrl]> {
    texts.iter().map(|text| ServiceUrl::parse(text).unwrap()).collect()
}

/// A cluster invoker for these providers. `query` holds the consumer's parameters.
pub(crate) async fn reference(query: &str, providers: &[&str]) -> (Arc<Network>, ClusterInvoker) {
    let network = Arc::new(Network::default());
    let consumer = ServiceUrl::parse(&format!("consumer://me/i?{query}")).unwrap();
    let connector = Arc::new(Connections(Arc::clone(&network)));
    let directory = Directory::fixed(consumer.clone(), urls(providers), connector);
    directory.settled().await;
    while directory.list().unwrap().endpoints().len() < providers.len() {
        tokio::task::yield_now().await;
    }
    let parts = ClusterContext {
        consumer: &consumer,
        mergers: Arc::new(NoMergers),
    };
    let strategy = create(consumer.parameter("cluster").unwrap_or("failover"), &parts).unwrap();
    (
        network,
        ClusterInvoker::new(Arc::new(directory), LoadBalancers::new(), strategy),
    )
}

/// The port of the provider that answers the call.
pub(crate) async fn call(invoker: &ClusterInvoker, method: &str, argument: &str) -> Result<u16, RpcErrorCode> {
    let text: fn(&[u8], usize) -> Option<Cow<'_, str>> = |bytes, _| std::str::from_utf8(bytes).ok().map(Cow::Borrowed);
    let method = ServiceMethod::new(ServiceKey::new("i", None, None), method, "");
    let argument = EncodedArguments::new(argument.to_owned().into(), 1, text);
    let reply = invoker.invoke(&Invocation::new(Arc::new(method), argument)).await;
    let reply = reply.map_err(|error| error.code())?;
    Ok(std::str::from_utf8(reply.bytes()).unwrap().parse().unwrap())
}
