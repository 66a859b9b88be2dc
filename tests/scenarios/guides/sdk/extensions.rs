//! The router, the load balancer and the backend of `docs/sdk/extensions.md`.

use std::sync::Arc;

use orana::extension::{BoxFuture, Category, ConnectionStatus, RegistryBackend, RegistryError, RegistryErrorKind};
use orana::extension::{Candidates, Endpoint, LoadBalance, RouteKey, RouteReport, Router, RouterOutput, RoutingCall};
use orana::extension::{ServiceQuery, ServiceSnapshot, ServiceUrl, SnapshotReceiver};
use orana::{Application, Client, Export, Result};
use orana_tests::tier;
use tokio::sync::watch;

use super::fragments::{CALL_TIMEOUT, Greeter, GreeterClient, GreeterService, Reception, application, provide};

/// Keeps the providers whose parameter `region` equals the attachment `region` of the call.
struct RegionRouter;

impl Router for RegionRouter {
    fn name(&self) -> &str {
        "region"
    }

    fn route_key(&self, call: &RoutingCall<'_>, key: &mut RouteKey) {
        key.push_text(call.invocation.attachments.get("region"));
    }

    fn route<'l>(
        &self,
        call: &RoutingCall<'_>,
        mut candidates: Candidates<'l>,
        _report: &mut RouteReport,
    ) -> Result<RouterOutput<'l>, String> {
        if let Some(region) = call.invocation.attachments.get("region") {
            candidates.retain(|endpoint| endpoint.original().parameter("region") == Some(region));
        }
        Ok(RouterOutput::Set(candidates))
    }
}

/// Sends all calls to the provider with the highest weight.
struct Heaviest;

impl LoadBalance for Heaviest {
    fn select<'l>(&self, call: &RoutingCall<'_>, candidates: &Candidates<'l>) -> Option<&'l Arc<Endpoint>> {
        let weight = |endpoint: &&Arc<Endpoint>| endpoint.weight(&call.method, call.now);
        candidates.iter().max_by_key(weight)
    }
}

/// `fixed://HOST:PORT` lists this one provider for every interface.
struct FixedBackend {
    address: ServiceUrl,
    status: watch::Sender<ConnectionStatus>,
}

impl FixedBackend {
    fn connect(address: &ServiceUrl) -> Result<FixedBackend, RegistryError> {
        Ok(FixedBackend {
            address: address.clone(),
            status: watch::Sender::new(ConnectionStatus::Connected { epoch: 1 }),
        })
    }

    fn snapshot(&self, query: &ServiceQuery) -> ServiceSnapshot {
        let provider = self.address.edit().clear_parameters().protocol("dubbo");
        let provider = provider.path(query.interface()).build();
        let mut snapshot = ServiceSnapshot::new(Arc::clone(query.interface()));
        for category in query.categories() {
            let urls = match category {
                Category::Providers => vec![provider.clone()],
                _ => Vec::new(),
            };
            snapshot = snapshot.with(*category, urls);
        }
        snapshot
    }
}

impl RegistryBackend for FixedBackend {
    fn register<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        let kind = RegistryErrorKind::Unsupported;
        Box::pin(async move { Err(RegistryError::new(kind, self.address.address(), "the list is fixed")) })
    }

    fn unregister<'a>(&'a self, _: &'a ServiceUrl) -> BoxFuture<'a, Result<(), RegistryError>> {
        Box::pin(async { Ok(()) })
    }

    fn watch<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<SnapshotReceiver, RegistryError>> {
        let (sender, receiver) = SnapshotReceiver::channel();
        sender.send(self.snapshot(query));
        // The watch lasts as long as its sender. A real backend sends each changed list from this task.
        tokio::spawn(async move { sender.closed().await });
        Box::pin(async { Ok(receiver) })
    }

    fn lookup<'a>(&'a self, query: &'a ServiceQuery) -> BoxFuture<'a, Result<Vec<ServiceSnapshot>, RegistryError>> {
        Box::pin(async move { Ok(vec![self.snapshot(query)]) })
    }

    fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.status.subscribe()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

/// Answers with its own name.
struct NamedDesk(&'static str);

impl Greeter for NamedDesk {
    async fn say_hello(&self, _: String) -> Result<String> {
        Ok(self.0.to_owned())
    }
}

#[tier(basic)]
#[tokio::main]
async fn the_load_balancer_selects_among_the_providers_that_the_router_keeps() -> Result<()> {
    let app = application("router")?;
    let mut providers = Vec::new();
    for (name, region, weight) in [("a", "east", 1), ("b", "east", 2), ("c", "west", 3)] {
        let export = Export::new(GreeterService::new(NamedDesk(name))).parameter("region", region);
        providers.push(provide(&app, export.parameter("weight", weight).parameter("warmup", 0)).await?);
    }
    let builder = app.consumer().refer::<GreeterClient>().router(RegionRouter);
    let greeter = builder.custom_load_balance("heaviest", Heaviest).await?;

    let all_connected = async {
        while greeter.reference().addresses().len() < providers.len() {
            tokio::time::sleep(std::time::Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(CALL_TIMEOUT, all_connected).await.unwrap();
    let east = greeter.with(|calls| calls.attachment("region", "east"));
    for _ in 0..10 {
        assert_eq!(east.say_hello(String::new()).await?, "b");
        assert_eq!(greeter.say_hello(String::new()).await?, "c");
    }
    Ok(())
}

#[tier(basic)]
#[tokio::main]
async fn a_consumer_finds_its_provider_through_the_back_end() -> Result<()> {
    let provider = provide(&application("fixed")?, GreeterService::new(Reception)).await?;
    let address = provider.address();
    let app = Application::new("shop")
        .registry_backend("fixed", FixedBackend::connect)
        .registry(&format!("fixed://{address}?register=false&file-cache=false"))?;

    let greeter = app.consumer().refer::<GreeterClient>().timeout(CALL_TIMEOUT).await?;
    assert_eq!(greeter.say_hello("Ada".into()).await?, "Hello Ada");
    Ok(())
}
