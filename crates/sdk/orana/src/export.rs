//! A service to export, with its registration settings.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use orana_routing::filter::CustomFilter;
use orana_rpc::Service;

use crate::extension::{Filter, custom_filter};
use crate::typed_settings::{LoadBalancer, java_int, timeout_millis};

/// A service with the settings of its registration. Any [`Service`] converts into an `Export` with
/// default settings. To change them:
/// `Export::new(GreeterService::new(Polite)).group("blue").retries(0)`.
pub struct Export {
    pub(crate) service: Arc<dyn Service>,
    pub(crate) group: Option<String>,
    pub(crate) version: Option<String>,
    pub(crate) parameters: Vec<(String, String)>,
    pub(crate) filters: Vec<CustomFilter>,
    pub(crate) register: bool,
}

impl Export {
    /// Exports `service` with the group and version of its definition.
    pub fn new(service: impl Service) -> Export {
        let definition = service.definition();
        Export {
            group: definition.group.clone().map(Cow::into_owned),
            version: definition.version.clone().map(Cow::into_owned),
            service: Arc::new(service),
            parameters: Vec::new(),
            filters: Vec::new(),
            register: true,
        }
    }

    /// Sets the group. An empty text means no group.
    #[must_use]
    pub fn group(mut self, group: &str) -> Export {
        self.group = Some(group.to_owned()).filter(|group| !group.is_empty());
        self
    }

    /// Sets the version. An empty text means no version.
    #[must_use]
    pub fn version(mut self, version: &str) -> Export {
        self.version = Some(version.to_owned()).filter(|version| !version.is_empty());
        self
    }

    /// Sets the timeout of consumers that set none.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> Export {
        self.parameter("timeout", timeout_millis(timeout))
    }

    /// Sets the retries of consumers that set none. Use 0 if a call must not run twice.
    #[must_use]
    pub fn retries(self, retries: u32) -> Export {
        self.parameter("retries", java_int(retries))
    }

    /// Sets the load balancer of consumers that set none. Java has no [`LoadBalancer::PowerOfTwoChoices`].
    #[must_use]
    pub fn load_balance(self, balancer: LoadBalancer) -> Export {
        self.parameter("loadbalance", balancer)
    }

    /// Sets any other parameter by its name in Dubbo, such as `executes`, or `find.retries` for one method.
    #[must_use]
    pub fn parameter(mut self, key: &str, value: impl ToString) -> Export {
        self.parameters.push((key.to_owned(), value.to_string()));
        self
    }

    /// Adds a filter around calls of this service. It runs after the filters of the application.
    #[must_use]
    pub fn filter(mut self, filter: impl Filter) -> Export {
        self.filters.push(custom_filter(filter));
        self
    }

    /// Whether the service is registered. If not, only consumers that know the address can call it.
    #[must_use]
    pub fn register(mut self, register: bool) -> Export {
        self.register = register;
        self
    }
}

impl<S: Service> From<S> for Export {
    fn from(service: S) -> Export {
        Export::new(service)
    }
}
