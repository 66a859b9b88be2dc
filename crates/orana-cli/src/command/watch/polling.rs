//! Watches what the SDK cannot subscribe to: plain services, and all in other namespaces than `public`. It reads the
//! lists of the server again and again.

use std::time::Duration;

use orana_api::services::Service;
use orana_core::{Category, ServiceUrl};

use super::{KnownInstances, ListingEvent, WatchCommand};
use crate::failure::{CommandError, FailureKind};
use crate::instance::ServiceInstance;
use crate::namespace_args::PUBLIC;
use crate::print;
use crate::server_service::ServerServices;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl WatchCommand {
    /// Whether the server knows the name in `public`, but not as a Dubbo interface.
    pub(super) fn is_plain_service(&self) -> Result<bool, CommandError> {
        if self.source.other_products().is_some() {
            return Ok(false);
        }
        let found = ServerServices::find(&self.source.server, &self.service, Some(PUBLIC.to_owned()))?;
        Ok(found.services.iter().any(|service| !service.id.contains(':')))
    }

    pub(super) fn poll(&self, namespace: &str) -> Result<(), CommandError> {
        let categories = [Category::Providers.name(), Category::Consumers.name()];
        let mut known = KnownInstances::default();
        let first = self.read(namespace)?;
        if first.is_empty() {
            let service = &self.service.key;
            print::note(format_args!(
                "no providers of `{service}` yet; waiting for changes, press Ctrl-C to stop"
            ));
        }
        self.print_events(&None, known.replace(&categories, first))?;
        let mut is_lost = false;
        loop {
            std::thread::sleep(POLL_INTERVAL);
            match self.read(namespace) {
                Ok(entries) => {
                    if std::mem::take(&mut is_lost) {
                        self.print_events(&None, vec![ListingEvent::Connected])?;
                    }
                    self.print_events(&None, known.replace(&categories, entries))?;
                }
                Err(CommandError::Message(FailureKind::Unreachable, reason)) => {
                    if !std::mem::replace(&mut is_lost, true) {
                        self.print_events(&None, vec![ListingEvent::Lost { reason }])?;
                    }
                }
                // The service has gone between two requests.
                Err(CommandError::Message(FailureKind::NotFound, _)) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// The instances that clients get, by category.
    fn read(&self, namespace: &str) -> Result<Vec<(&'static str, ServiceInstance)>, CommandError> {
        let found = ServerServices::find(&self.source.server, &self.service, Some(namespace.to_owned()))?;
        let mut entries = Vec::new();
        for service in &found.services {
            for instance in found.instances(service)? {
                let process = instance.process;
                if !process.takes_calls {
                    continue;
                }
                let mut parameters = instance.parameters;
                parameters.insert("application".to_owned(), process.application);
                parameters.extend(process.weight.map(|weight| ("weight".to_owned(), weight.to_string())));
                let entry = to_entry(service, &process.protocol, &process.address, parameters);
                entries.extend(entry.map(|entry| (Category::Providers.name(), entry)));
            }
            if self.consumers {
                for consumer in found.consumers(service)? {
                    let application = consumer.application.map(|name| ("application".to_owned(), name));
                    let entry = to_entry(service, "consumer", &consumer.address, application);
                    entries.extend(entry.map(|entry| (Category::Consumers.name(), entry)));
                }
            }
        }
        Ok(entries)
    }
}

/// `None` if no URL can have this address.
fn to_entry(
    service: &Service,
    protocol: &str,
    address: &str,
    parameters: impl IntoIterator<Item = (String, String)>,
) -> Option<ServiceInstance> {
    let url = ServiceUrl::parse(&format!("{protocol}://{address}")).ok()?;
    let mut url = url.edit().path(service.interface.as_str());
    for (name, value) in parameters {
        url = url.set(name.as_str(), value);
    }
    Some(ServiceInstance::from_url(&url.build()))
}
