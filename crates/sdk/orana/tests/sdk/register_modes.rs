//! Registration of interfaces and of whole applications, with a registry in memory that also is the
//! config center.

use std::time::{Duration, Instant};

use orana::{Application, Client, Provider, Reference, RegisterMode};
use orana_discovery::config_center::MemoryConfigCenter;

use crate::WAIT_LIMIT;

#[orana::service(interface = "org.example.Greeter", version = "1.0.0")]
trait Greeter {
    async fn greet(&self, name: String) -> orana::Result<String>;
}

struct Polite;

impl Greeter for Polite {
    async fn greet(&self, name: String) -> orana::Result<String> {
        Ok(format!("Hello {name}"))
    }
}

fn application(registry: &str, mode: RegisterMode) -> Application {
    Application::new("modes")
        .registry(&format!("memory://{registry}"))
        .unwrap()
        .register_mode(mode)
}

async fn start(application: &Application) -> Provider {
    let provider = application.provider().listen("127.0.0.1:0");
    provider.export(GreeterService::new(Polite)).start().await.unwrap()
}

/// Waits until the reference has exactly the providers at these addresses.
async fn wait_for(reference: &Reference, providers: &[&Provider]) {
    let mut expected: Vec<_> = providers
        .iter()
        .map(|provider| provider.address().to_string())
        .collect();
    expected.sort();
    let mut actual = Vec::new();
    let start = Instant::now();
    while start.elapsed() < WAIT_LIMIT {
        actual = reference.addresses();
        actual.sort();
        if actual == expected {
            return;
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    panic!("{actual:?} instead of {expected:?}");
}

#[tokio::test]
async fn a_consumer_calls_each_provider_once_whatever_its_registrations_are() {
    let modes = [RegisterMode::Interface, RegisterMode::Instance, RegisterMode::All];
    let applications = modes.map(|mode| application("all-modes", mode));
    let mut providers = Vec::new();
    for application in &applications {
        providers.push(start(application).await);
    }
    for application in &applications {
        let greeter = application.consumer().refer::<GreeterClient>().await.unwrap();
        wait_for(greeter.reference(), &providers.iter().collect::<Vec<_>>()).await;
        assert_eq!(greeter.greet("Ada".into()).await.unwrap(), "Hello Ada");
    }
    let greeter = applications[0].consumer().refer::<GreeterClient>().await.unwrap();
    // The last provider has both registrations.
    providers.pop().unwrap().stop().await;
    wait_for(greeter.reference(), &providers.iter().collect::<Vec<_>>()).await;
    providers.pop().unwrap().stop().await;
    wait_for(greeter.reference(), &providers.iter().collect::<Vec<_>>()).await;
}

#[tokio::test]
async fn a_migration_rule_selects_registrations_while_the_consumer_runs() {
    const GROUP: &str = "DUBBO_SERVICEDISCOVERY_MIGRATION";
    const KEY: &str = "modes.migration";
    let center = MemoryConfigCenter::named("migration");
    let (old, new) = (
        application("migration", RegisterMode::Interface),
        application("migration", RegisterMode::Instance),
    );
    let (interface, instance) = (start(&old).await, start(&new).await);
    let greeter = old.consumer().refer::<GreeterClient>().await.unwrap();
    let reference = greeter.reference();
    wait_for(reference, &[&interface, &instance]).await;
    center.put(GROUP, KEY, "step: FORCE_INTERFACE").unwrap();
    wait_for(reference, &[&interface]).await;
    center.put(GROUP, KEY, "step: FORCE_APPLICATION").unwrap();
    wait_for(reference, &[&instance]).await;
    // An invalid text leaves the previous rule in force.
    center.put(GROUP, KEY, "step: sometimes").unwrap();
    // Without `force`, the step does not leave the consumer without providers.
    instance.stop().await;
    wait_for(reference, &[&interface]).await;
    center.put(GROUP, KEY, "step: APPLICATION_FIRST").unwrap();
    let instance = start(&new).await;
    wait_for(reference, &[&interface, &instance]).await;
}
