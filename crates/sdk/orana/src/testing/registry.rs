//! One name for the three servers in memory: interfaces, instances and rules.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

use orana_discovery::backend::MemoryRegistry;
use orana_discovery::config_center::MemoryConfigCenter;
use orana_discovery::discovery::MemoryDiscovery;
use orana_rpc::MethodDefinition;

use crate::{Application, Export, Protocol, Provider, SetupError};

/// The group in which Dubbo keeps its rules.
const RULE_GROUP: &str = "dubbo";

/// A registry and config center in memory that no other test sees. It has providers, consumers, rules
/// and the instances of plain services.
///
/// A new client starts with the current providers and rules. A running client learns of a change a moment
/// later, as with a real registry, so a test waits for the effect.
#[derive(Clone)]
pub struct TestRegistry {
    url: String,
    interfaces: MemoryRegistry,
    instances: MemoryDiscovery,
    rules: MemoryConfigCenter,
}

impl TestRegistry {
    /// Creates an empty registry.
    pub fn new() -> TestRegistry {
        static CREATED: AtomicU64 = AtomicU64::new(0);
        let name = format!("orana-test-registry-{}", CREATED.fetch_add(1, Ordering::Relaxed));
        TestRegistry {
            url: format!("memory://{name}"),
            interfaces: MemoryRegistry::named(&name),
            instances: MemoryDiscovery::named(&name),
            rules: MemoryConfigCenter::named(&name),
        }
    }

    /// The address, for code that builds its own [`Application`]. It works only in this process.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// An application with this name that uses the registry.
    pub fn application(&self, name: &str) -> Application {
        match Application::new(name).registry(&self.url) {
            Ok(application) => application,
            Err(error) => unreachable!("each build has the backend `memory`: {error}"),
        }
    }

    /// Provides a service, or a [`MockService`](super::MockService), at a free port of 127.0.0.1 until the result
    /// is dropped. The application of the provider is called `test-provider`. The protocol is `dubbo://`, or
    /// Triple if the service has streams or protobuf messages.
    ///
    /// # Errors
    /// The settings of the service are invalid, or the registry is [disconnected](TestRegistry::disconnect).
    pub async fn serve(&self, service: impl Into<Export>) -> Result<Provider, SetupError> {
        let export: Export = service.into();
        let methods = &export.service.definition().methods;
        let protocol = if methods.iter().any(MethodDefinition::needs_triple) {
            Protocol::Triple
        } else {
            Protocol::Dubbo
        };
        let provider = self.application("test-provider").provider();
        let provider = provider.listen("127.0.0.1:0").protocol(protocol);
        // Otherwise the weight of a provider would depend on its age.
        provider.parameter("warmup", 1).export(export).start().await
    }

    /// Stores a rule as an operator does. `key` is Dubbo's name of the document, such as
    /// `org.example.Stock::.condition-router` or `test-provider.tag-router`.
    ///
    /// # Panics
    /// If no config center would accept the key.
    #[track_caller]
    pub fn set_rule(&self, key: &str, document: &str) {
        if let Err(error) = self.rules.put(RULE_GROUP, key, document) {
            panic!("cannot store the rule `{key}`: {error}");
        }
    }

    /// Removes a rule, if it exists.
    ///
    /// # Panics
    /// If no config center would accept the key.
    #[track_caller]
    pub fn remove_rule(&self, key: &str) {
        if let Err(error) = self.rules.delete(RULE_GROUP, key) {
            panic!("cannot remove the rule `{key}`: {error}");
        }
    }

    /// Starts an outage: no application reaches the registry. Clients keep their providers and rules.
    pub fn disconnect(&self) {
        self.interfaces.disconnect();
        self.instances.disconnect();
        self.rules.disconnect();
    }

    /// Ends the outage. Clients receive what has changed.
    pub fn reconnect(&self) {
        self.interfaces.reconnect();
        self.instances.reconnect();
        self.rules.reconnect();
    }
}

impl Default for TestRegistry {
    fn default() -> TestRegistry {
        TestRegistry::new()
    }
}

impl fmt::Debug for TestRegistry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TestRegistry").field(&self.url).finish()
    }
}
