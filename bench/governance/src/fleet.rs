//! A consumer and its providers: the URLs of `BenchmarkDirectory.java`, a directory with them, and a
//! connector that connects without delay.

use std::sync::Arc;

use anyhow::{Result, ensure};
use orana_core::{
    BoxFuture, Connector, EncodedArguments, Invocation, Invoker, RpcError, RpcReply, ServiceKey, ServiceMethod,
    ServiceUrl, UrlPool,
};
use orana_routing::load_balance::LoadBalancers;
use orana_routing::{Cluster, ClusterInvoker, Directory, DirectoryOptions, GovernanceRules};

pub(crate) const SERVICE: &str = "org.example.orders.OrderService";

/// The application of the providers.
pub(crate) const APPLICATION: &str = "order-service";

/// The host of the consumer.
pub(crate) const CONSUMER: &str = "10.20.0.31";

/// Number of different calls, large enough that the processor cannot predict all branches.
const CALLS: usize = 64;

/// Whether provider URLs have a start time, so that weights depend on the time (warm-up).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProviderWeights {
    Plain,
    Stamped,
}

impl ProviderWeights {
    pub(crate) const ALL: [ProviderWeights; 2] = [ProviderWeights::Plain, ProviderWeights::Stamped];

    /// The name in the Java program.
    pub(crate) fn name(self) -> &'static str {
        match self {
            ProviderWeights::Plain => "plain",
            ProviderWeights::Stamped => "stamped",
        }
    }
}

/// The consumer's URL with the load balancer `balance`.
pub(crate) fn consumer(balance: &str) -> Result<ServiceUrl> {
    Ok(ServiceUrl::parse(&format!(
        "consumer://{CONSUMER}/{SERVICE}?application=shop&interface={SERVICE}&loadbalance={balance}&methods=find,list&register.ip={CONSUMER}\
         &side=consumer&timeout=1000"
    ))?)
}

/// Provider URLs as a registry returns them: equal parts share memory.
pub(crate) fn providers(count: usize, weights: ProviderWeights, pool: &UrlPool) -> Result<Vec<ServiceUrl>> {
    (0..count).map(|number| provider(number, weights, "", pool)).collect()
}

/// The URL of one provider. `more` contains further parameters.
pub(crate) fn provider(number: usize, weights: ProviderWeights, more: &str, pool: &UrlPool) -> Result<ServiceUrl> {
    let host = format!("10.{}.{}.{}", number / 62_500 + 1, number / 250 % 250, number % 250 + 1);
    let env = if number.is_multiple_of(2) { "prod" } else { "stage" };
    let stamp = match weights {
        ProviderWeights::Plain => "",
        ProviderWeights::Stamped => "&timestamp=1700000000000",
    };
    Ok(pool.parse(&format!(
        "dubbo://{host}:20880/{SERVICE}?anyhost=false&application={APPLICATION}&deprecated=false&dubbo=2.0.2&dynamic=true&env={env}\
         &generic=false&interface={SERVICE}&methods=find,list&pid=7&region=r{}&release=3.3.6&side=provider&zone=z{}{stamp}{more}",
        number % 10,
        number % 4
    ))?)
}

/// Calls of `find` with one string argument. Every second one is `vip`.
pub(crate) fn calls() -> Vec<Invocation> {
    let method = Arc::new(ServiceMethod::new(
        ServiceKey::new(SERVICE, None, None),
        "find",
        "Ljava/lang/String;",
    ));
    let call = |number: usize| {
        let text = if number.is_multiple_of(2) {
            "vip".to_owned()
        } else {
            format!("guest-{number}")
        };
        let arguments = EncodedArguments::new(text.into(), 1, |bytes, index| {
            let text = std::str::from_utf8(bytes).ok()?;
            (index == 0).then_some(text.into())
        });
        Invocation::new(Arc::clone(&method), arguments)
    };
    (0..CALLS).map(call).collect()
}

/// A directory with these providers and rules. Waits until it is complete.
pub(crate) async fn directory(
    consumer: ServiceUrl,
    providers: Vec<ServiceUrl>,
    governance: GovernanceRules,
) -> Result<Arc<Directory>> {
    let count = providers.len();
    let directory = Directory::new(consumer, "bench", Arc::new(OpenConnector), DirectoryOptions::default());
    directory.set_governance(governance);
    directory.notify(providers.into());
    directory.settled().await;
    let there = directory.list()?.endpoints().len();
    ensure!(there == count, "{there} of {count} providers are in the list");
    Ok(Arc::new(directory))
}

/// An invoker for `directory` with this cluster strategy.
pub(crate) fn invoker(directory: Arc<Directory>, cluster: Box<dyn Cluster>) -> ClusterInvoker {
    ClusterInvoker::new(directory, LoadBalancers::new(), cluster)
}

/// A connector whose connections are already open.
struct OpenConnector;

/// An invoker that answers immediately.
struct ImmediateInvoker(ServiceUrl);

impl Connector for OpenConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        Box::pin(async move { Ok(Arc::new(ImmediateInvoker(url.clone())) as Arc<dyn Invoker>) })
    }

    fn connect_if_open(&self, url: &ServiceUrl) -> Option<Arc<dyn Invoker>> {
        Some(Arc::new(ImmediateInvoker(url.clone())))
    }

    fn supports(&self, _: &str) -> bool {
        true
    }
}

impl Invoker for ImmediateInvoker {
    fn url(&self) -> &ServiceUrl {
        &self.0
    }

    fn invoke<'a>(&'a self, _: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async { Ok(RpcReply::null()) })
    }
}
