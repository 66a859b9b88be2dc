//! Watches a service on the server by rereading the list of `orana instance list` whenever it may have changed.

use orana_api::services::Service;
use orana_core::{Category, NamespaceId, ServiceUrl};

use super::revisions::RevisionStream;
use super::{KnownInstances, ListingEvent, WatchCommand};
use crate::args::namespace_args::describe_namespaces;
use crate::discovery::instance::ServiceInstance;
use crate::discovery::server_service::ServerServices;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

impl WatchCommand {
    pub(super) fn poll(&self, namespace: Option<&NamespaceId>) -> Result<(), CommandError> {
        let categories = [Category::Providers.name(), Category::Consumers.name()];
        let mut known = KnownInstances::default();
        let first = self.read(namespace)?;
        if first.is_empty() {
            let service = &self.about.service.key;
            print::note(format_args!(
                "no instances of `{service}` in {} yet; waiting for changes, press Ctrl-C to stop",
                describe_namespaces(namespace)
            ));
        }
        self.print_events(&None, known.replace(&categories, first))?;
        let mut is_lost = false;
        let mut revisions = RevisionStream::new(&self.about.listing.source.server)?;
        loop {
            revisions.wait();
            match self.read(namespace) {
                Ok(entries) => {
                    if std::mem::take(&mut is_lost) {
                        self.print_events(&None, vec![ListingEvent::Connected])?;
                    }
                    self.print_events(&None, known.replace(&categories, entries))?;
                }
                Err(CommandError::Message(FailureKind::Unreachable, reason)) => {
                    revisions.back_off();
                    if !std::mem::replace(&mut is_lost, true) {
                        self.print_events(&None, vec![ListingEvent::Lost { reason: reason.text }])?;
                    }
                }
                // The service has gone between two requests.
                Err(CommandError::Message(FailureKind::NotFound, _)) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// The instances that clients get, by category.
    fn read(&self, namespace: Option<&NamespaceId>) -> Result<Vec<(&'static str, ServiceInstance)>, CommandError> {
        let found = ServerServices::find(
            &self.about.listing.source.server,
            &self.about.service,
            namespace.cloned(),
        )?;
        let mut entries = Vec::new();
        for service in &found.services {
            for instance in found.instances(service)? {
                let process = instance.process;
                if !process.serving {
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
    Some(ServiceInstance {
        service_id: Some(service.id.clone()),
        ..ServiceInstance::from_url(&url.build())
    })
}
