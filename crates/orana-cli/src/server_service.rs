//! The providers and consumers of a service as `orana server` reports them. The server decides what counts,
//! so these lists agree with `orana services` and with the console.

use orana_api::processes::{Consumer, Process, ServiceInstance};
use orana_api::services::{ListConsumers, ListInstances, ListServices, Service, ServiceList, ServiceState};
use orana_api::{Endpoint, MAX_PAGE_SIZE, Page};
use serde::Serialize;

use crate::failure::{CommandError, FailureKind};
use crate::namespace_args::PUBLIC;
use crate::print;
use crate::registry::{Registries, ServiceArgs};
use crate::server_args::ServerArgs;
use crate::service_name::ServiceName;
use crate::table_cell::{TableCell, Time, row};

/// Which source a command asks, for `--help`.
pub(crate) const SOURCE_HELP: &str = "\
The list of the server has the clients of all protocols. With --registry, it is what a Dubbo client reads there.";

/// The services of a server that match a name.
pub(crate) struct ServerServices<'a> {
    server: &'a ServerArgs,
    name: &'a ServiceName,
    pub(crate) services: Vec<Service>,
    /// A similar name, if there is no service.
    nearest: Option<String>,
}

/// Who lists the providers and consumers of a service.
pub(crate) enum ListSource<'a> {
    Server(ServerServices<'a>),
    Registries(Registries),
}

/// A provider or a consumer with its service.
#[derive(Serialize)]
struct ServiceEntry<'a, T> {
    service: &'a str,
    interface: &'a str,
    group: &'a Option<String>,
    version: &'a Option<String>,
    #[serde(flatten)]
    entry: T,
}

impl ServiceArgs {
    pub(crate) fn find(&self) -> Result<ListSource<'_>, CommandError> {
        let source = &self.source;
        if let Some(products) = source.other_products_for(&self.service)? {
            return Ok(ListSource::Registries(products));
        }
        let found = ServerServices::find(&source.server, &self.service, source.namespace_of(&self.service)?)?;
        // Only the instances themselves can tell whether they provide such a service.
        let is_unknown = |service: &Service| service.state == ServiceState::Unknown && service.namespace == PUBLIC;
        if !found.services.is_empty() && found.services.iter().all(is_unknown) {
            let group = self.service.registry_group.as_deref();
            return Ok(ListSource::Registries(source.server_as_registry(group)?));
        }
        Ok(ListSource::Server(found))
    }
}

impl<'a> ServerServices<'a> {
    /// Without a namespace, it looks in all.
    pub(crate) fn find(
        server: &'a ServerArgs,
        name: &'a ServiceName,
        namespace: Option<String>,
    ) -> Result<ServerServices<'a>, CommandError> {
        let query = |page| ListServices {
            q: Some(name.key.interface().to_owned()),
            namespace: namespace.clone(),
            page: Some(page),
            size: Some(MAX_PAGE_SIZE),
            ..ListServices::default()
        };
        let mut nearest = None;
        let split = |list: ServiceList| {
            nearest = list.nearest;
            (list.page, list.services)
        };
        let mut services = all_pages(server, query, split)?;
        name.select(&mut services);
        Ok(ServerServices {
            server,
            name,
            services,
            nearest,
        })
    }

    /// The instances of one of the services.
    pub(crate) fn instances(&self, service: &Service) -> Result<Vec<ServiceInstance>, CommandError> {
        let query = |page| ListInstances {
            id: service.id.clone(),
            namespace: Some(service.namespace.clone()),
            page: Some(page),
            size: Some(MAX_PAGE_SIZE),
            ..ListInstances::default()
        };
        all_pages(self.server, query, |list| (list.page, list.instances))
    }

    /// The consumers of one of the services.
    pub(crate) fn consumers(&self, service: &Service) -> Result<Vec<Consumer>, CommandError> {
        let query = |page| ListConsumers {
            id: service.id.clone(),
            namespace: Some(service.namespace.clone()),
            page: Some(page),
            size: Some(MAX_PAGE_SIZE),
            ..ListConsumers::default()
        };
        all_pages(self.server, query, |list| (list.page, list.consumers))
    }

    pub(crate) fn print_providers(&self, is_json: bool) -> Result<(), CommandError> {
        let mut entries = Vec::new();
        for service in &self.services {
            service_notes(service).into_iter().for_each(print::note);
            let instances = self.instances(service)?;
            entries.extend(
                instances
                    .into_iter()
                    .map(|instance| ServiceEntry::new(service, instance)),
            );
        }
        let headings = [
            "ADDRESS",
            "APPLICATION",
            "GROUP",
            "VERSION",
            "WEIGHT",
            "RELEASE",
            "STARTED",
            "NAMESPACE",
            "THROUGH",
            "STATE",
        ];
        self.print("providers", &entries, headings, provider_row, is_json)
    }

    pub(crate) fn print_consumers(&self, is_json: bool) -> Result<(), CommandError> {
        let mut entries = Vec::new();
        for service in &self.services {
            let consumers = self.consumers(service)?;
            entries.extend(
                consumers
                    .into_iter()
                    .map(|consumer| ServiceEntry::new(service, consumer)),
            );
        }
        let headings = [
            "ADDRESS",
            "APPLICATION",
            "GROUP",
            "VERSION",
            "RELEASE",
            "STARTED",
            "NAMESPACE",
            "THROUGH",
            "CLIENT",
        ];
        self.print("consumers", &entries, headings, consumer_row, is_json)
    }

    /// An empty list is an error, as with a registry.
    fn print<T: Serialize, const N: usize>(
        &self,
        category: &str,
        entries: &[T],
        headings: [&str; N],
        to_row: impl Fn(&T) -> [String; N],
        is_json: bool,
    ) -> Result<(), CommandError> {
        if is_json {
            print::json(&entries)?;
        } else if !entries.is_empty() {
            print::table(&headings, &entries.iter().map(to_row).collect::<Vec<_>>())?;
        }
        if !entries.is_empty() {
            return Ok(());
        }
        let mut message = format!("the server has no {category} of `{}`", self.name.key);
        if let Some(nearest) = &self.nearest {
            message.push_str(&format!("; did you mean `{nearest}`?"));
        }
        Err(CommandError::new(FailureKind::NotFound, message))
    }
}

impl<'a, T> ServiceEntry<'a, T> {
    fn new(service: &'a Service, entry: T) -> ServiceEntry<'a, T> {
        ServiceEntry {
            service: &service.id,
            interface: &service.interface,
            group: &service.dubbo_group,
            version: &service.version,
            entry,
        }
    }
}

/// Reads pages until all rows are there. `query` gets the number of a page.
pub(crate) fn all_pages<E: Endpoint, T>(
    server: &ServerArgs,
    query: impl Fn(u32) -> E,
    mut split: impl FnMut(E::Response) -> (Page, Vec<T>),
) -> Result<Vec<T>, CommandError> {
    let mut all = Vec::new();
    for number in 1.. {
        let (page, rows) = split(server.send(&query(number))?);
        // Rows may have gone in the meantime.
        let is_empty = rows.is_empty();
        all.extend(rows);
        if is_empty || all.len() >= page.total {
            break;
        }
    }
    Ok(all)
}

/// What the consumers of a service get.
pub(crate) fn service_state(service: &Service) -> String {
    match service.state {
        ServiceState::Degraded => format!("degraded ({} of {})", service.taking_calls, service.providers),
        ServiceState::Blocked => "blocked by a rule".to_owned(),
        ServiceState::NoProvider => "no provider".to_owned(),
        other => other.to_string(),
    }
}

/// The rule that blocks a service, and the entries that are no providers.
pub(crate) fn service_notes(service: &Service) -> Vec<String> {
    let id = &service.id;
    let blocked = service.blocked_by.iter().map(|blocking| {
        let names = blocking.consumers.join(", ");
        let consumers = if blocking.count == 1 { "consumer" } else { "consumers" };
        format!(
            "note: {} leaves {} {consumers} of `{id}` without a provider: {names}",
            blocking.rule, blocking.count
        )
    });
    let ignored = service.ignored.iter();
    let ignored = ignored.map(|entry| {
        format!(
            "note: an entry of `{id}` is no provider: {}: `{}`",
            entry.reason, entry.name
        )
    });
    blocked.chain(ignored).collect()
}

/// The health of an instance with its reason.
pub(crate) fn health(process: &Process) -> String {
    let mut text = process.state.to_string();
    match (&process.switched_off_by, &process.reason) {
        (Some(user), _) => text.push_str(&format!(" by {user}")),
        (None, Some(reason)) => text.push_str(&format!(" ({reason})")),
        (None, None) => {}
    }
    if let Some(at) = process.switched_off_at {
        text.push_str(&format!(" at {}", Time(at).text()));
    }
    if process.provisional {
        text.push_str(", provisional");
    }
    text
}

/// The protocol of its registration, or the other site that has it.
fn through(process: &Process) -> String {
    match &process.site {
        Some(site) => format!("site {site}"),
        None => process.registered_through.to_string(),
    }
}

fn provider_row(provider: &ServiceEntry<'_, ServiceInstance>) -> [String; 10] {
    let process = &provider.entry.process;
    row([
        &process.address,
        &process.application,
        provider.group,
        provider.version,
        &process.weight,
        &process.release,
        &Time(process.started_at),
        &provider.entry.namespace,
        &through(process),
        &health(process),
    ])
}

fn consumer_row(listed: &ServiceEntry<'_, Consumer>) -> [String; 9] {
    let consumer = &listed.entry;
    row([
        &consumer.address,
        &consumer.application,
        listed.group,
        listed.version,
        &consumer.release,
        &consumer.started_at.map(Time),
        &consumer.namespace,
        &consumer.registered_through.to_string(),
        &consumer.client_version,
    ])
}
