//! The time that routing adds to a call: `cargo bench -p orana-routing --bench selection`.
//!
//! A call passes directory, rules and load balancer, and reaches a provider that answers at once.

use std::hint::black_box;
use std::sync::Arc;

use divan::Bencher;
use futures_util::FutureExt;
use orana_core::{
    BoxFuture, Connector, EncodedArguments, Invocation, Invoker, RpcError, RpcReply, ServiceKey, ServiceMethod,
    ServiceUrl,
};
use orana_routing::cluster::FailfastCluster;
use orana_routing::load_balance::LoadBalancers;
use orana_routing::router::{ConditionRouter, RouterChain};
use orana_routing::{ClusterInvoker, Directory, DirectoryOptions, GovernanceRules};
use orana_wire::rule::parse_condition_rule;

const SERVICE: &str = "org.example.OrderService";

const PROVIDER_COUNTS: [usize; 3] = [10, 1_000, 10_000];

const LOAD_BALANCERS: [&str; 7] = [
    "random",
    "roundrobin",
    "leastactive",
    "shortestresponse",
    "consistenthash",
    "adaptive",
    "p2c",
];

const CONDITION_RULE: &str = "
configVersion: v3.0
scope: service
key: org.example.OrderService
enabled: true
force: true
conditions:
  - 'application = shop => region != r0'
  - 'method = find* => zone != z3'
  - 'arguments[0] = vip => region != r1,r2'
";

struct ImmediateConnector;

struct ImmediateProvider(ServiceUrl);

impl Connector for ImmediateConnector {
    fn connect<'a>(&'a self, url: &'a ServiceUrl) -> BoxFuture<'a, Result<Arc<dyn Invoker>, RpcError>> {
        let provider: Arc<dyn Invoker> = Arc::new(ImmediateProvider(url.clone()));
        Box::pin(async { Ok(provider) })
    }

    fn supports(&self, _protocol: &str) -> bool {
        true
    }
}

impl Invoker for ImmediateProvider {
    fn url(&self) -> &ServiceUrl {
        &self.0
    }

    fn invoke<'a>(&'a self, _: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async { Ok(RpcReply::null()) })
    }
}

fn main() {
    divan::main();
}

#[divan::bench(args = PROVIDER_COUNTS)]
fn providers_without_rules(bencher: Bencher<'_, '_>, provider_count: usize) {
    measure_calls(bencher, provider_count, "random", GovernanceRules::default());
}

#[divan::bench(args = PROVIDER_COUNTS)]
fn providers_with_conditions(bencher: Bencher<'_, '_>, provider_count: usize) {
    let key = format!("{SERVICE}::.condition-router");
    let document = parse_condition_rule(&key, CONDITION_RULE).expect("a valid rule");
    let routers = ConditionRouter::of(document.rule().expect("a rule with conditions"));
    let rules = GovernanceRules {
        routers: Arc::new(RouterChain::new(routers)),
        ..GovernanceRules::default()
    };
    measure_calls(bencher, provider_count, "random", rules);
}

#[divan::bench(args = LOAD_BALANCERS)]
fn load_balancer_with_1000_providers(bencher: Bencher<'_, '_>, load_balancer: &str) {
    measure_calls(bencher, 1_000, load_balancer, GovernanceRules::default());
}

fn measure_calls(bencher: Bencher<'_, '_>, provider_count: usize, load_balancer: &str, rules: GovernanceRules) {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let _context = runtime.enter();
    let consumer = url(&format!(
        "consumer://127.0.0.1/{SERVICE}?application=shop&interface={SERVICE}&loadbalance={load_balancer}"
    ));
    let connector = Arc::new(ImmediateConnector);
    let directory = Directory::new(consumer, "bench", connector, DirectoryOptions::default());
    directory.set_governance(rules);
    directory.notify((0..provider_count).map(provider_url).collect::<Vec<_>>().into());
    runtime.block_on(directory.settled());

    let invoker = ClusterInvoker::new(Arc::new(directory), LoadBalancers::new(), Box::new(FailfastCluster));
    let invocation = find_invocation();
    let call = || {
        let outcome = invoker.invoke(black_box(&invocation)).now_or_never();
        outcome.expect("nothing to wait for").expect("a provider")
    };
    // The first call evaluates the rules; later ones use its result.
    call();
    bencher.bench_local(call);
}

fn provider_url(number: usize) -> ServiceUrl {
    let port = 20_000 + number;
    let region = number % 10;
    let zone = number % 4;
    url(&format!(
        "dubbo://127.0.0.1:{port}/{SERVICE}?application=orders&interface={SERVICE}&region=r{region}&zone=z{zone}"
    ))
}

fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).expect("a valid URL")
}

/// The call `find("vip")`. No provider decodes its argument, so it is plain text.
fn find_invocation() -> Invocation {
    let method = ServiceMethod::new(ServiceKey::new(SERVICE, None, None), "find", "Ljava/lang/String;");
    let arguments = EncodedArguments::new("vip".into(), 1, |bytes, _index| {
        std::str::from_utf8(bytes).ok().map(Into::into)
    });
    Invocation::new(Arc::new(method), arguments)
}
