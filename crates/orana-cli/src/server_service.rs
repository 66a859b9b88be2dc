//! The providers and consumers of a service as `orana server` reports them. The server decides what counts,
//! so these lists agree with `orana services` and with the console.

use clap::Args;
use orana_api::client::{ApiClient, ClientError};
use orana_api::processes::{Consumer, Process, ServiceInstance};
use orana_api::services::{ListConsumers, ListInstances, ListServices, Service, ServiceList, ServiceState};
use orana_api::{Endpoint, MAX_PAGE_SIZE, Page};
use orana_core::ServiceKey;
use serde::Serialize;

use crate::failure::{CommandError, FailureKind};
use crate::namespace_args::NamespaceArgs;
use crate::print;
use crate::registry::{ServiceArgs, block_on};
use crate::server_args::{ANSWER_TIMEOUT, ServerArgs};
use crate::table_cell::{TableCell, Time, row};

/// Which source a command asks, for `--help`.
pub(crate) const SOURCE_HELP: &str = "\
With --server or --namespace, the list is that of `orana server`, with the clients of all protocols. With --registry, it
is what a Dubbo client reads there. With neither, the default server is asked, and then the default registry.";

/// Arguments for asking a server instead of a registry.
#[derive(Args)]
pub(crate) struct ServerServiceArgs {
    #[command(flatten)]
    server: ServerArgs,
    #[command(flatten)]
    namespace: NamespaceArgs,
}

/// The services of a server that match a name.
pub(crate) struct ServerServices<'a> {
    api: ApiClient,
    about: &'a ServiceArgs,
    services: Vec<Service>,
    /// A similar name, if there is no service.
    nearest: Option<String>,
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

impl ServerServiceArgs {
    /// `None` if the command is to ask a registry: the user has named one, or has named nothing and no server
    /// answers at the default address.
    pub(crate) fn find<'a>(&self, about: &'a ServiceArgs) -> Result<Option<ServerServices<'a>>, CommandError> {
        let needs_server = self.server.is_given() || self.namespace.is_given();
        if !needs_server && about.names_registry() {
            return Ok(None);
        }
        let namespace = self.namespace.resolve(&self.server)?;
        let api = self.server.api(ANSWER_TIMEOUT)?;
        let query = |page| ListServices {
            q: Some(about.service.interface().to_owned()),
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
        let mut services = match self.server.wait(async { Ok(all_pages(&api, query, split).await?) }) {
            Err(_) if !needs_server => return Ok(None),
            services => services?,
        };
        services.retain(|service| is_named(service, &about.service) || service.id == about.service.to_string());
        // Only the instances themselves can tell whether they provide such a service.
        if !needs_server && services.iter().any(|service| service.state == ServiceState::Unknown) {
            return Ok(None);
        }
        Ok(Some(ServerServices {
            api,
            about,
            services,
            nearest,
        }))
    }
}

impl ServerServices<'_> {
    pub(crate) fn print_providers(&self) -> Result<(), CommandError> {
        let mut entries = Vec::new();
        for service in &self.services {
            service_notes(service).into_iter().for_each(print::note);
            let query = |page| ListInstances {
                id: service.id.clone(),
                page: Some(page),
                size: Some(MAX_PAGE_SIZE),
                ..ListInstances::default()
            };
            let instances =
                block_on(async { Ok(all_pages(&self.api, query, |list| (list.page, list.instances)).await?) })?;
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
        self.print("providers", &entries, headings, provider_row)
    }

    pub(crate) fn print_consumers(&self) -> Result<(), CommandError> {
        let mut entries = Vec::new();
        for service in &self.services {
            let query = |page| ListConsumers {
                id: service.id.clone(),
                page: Some(page),
                size: Some(MAX_PAGE_SIZE),
                ..ListConsumers::default()
            };
            let consumers =
                block_on(async { Ok(all_pages(&self.api, query, |list| (list.page, list.consumers)).await?) })?;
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
        self.print("consumers", &entries, headings, consumer_row)
    }

    /// An empty list is an error, as with a registry.
    fn print<T: Serialize, const N: usize>(
        &self,
        category: &str,
        entries: &[T],
        headings: [&str; N],
        to_row: impl Fn(&T) -> [String; N],
    ) -> Result<(), CommandError> {
        if self.about.json {
            print::json(&entries)?;
        } else if !entries.is_empty() {
            print::table(&headings, &entries.iter().map(to_row).collect::<Vec<_>>())?;
        }
        if !entries.is_empty() {
            return Ok(());
        }
        let mut message = format!("the server has no {category} of `{}`", self.about.service);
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
pub(crate) async fn all_pages<E: Endpoint, T>(
    api: &ApiClient,
    query: impl Fn(u32) -> E,
    mut split: impl FnMut(E::Response) -> (Page, Vec<T>),
) -> Result<Vec<T>, ClientError> {
    let mut all = Vec::new();
    for number in 1.. {
        let (page, rows) = split(api.send(&query(number)).await?);
        // Rows may have gone in the meantime.
        let is_empty = rows.is_empty();
        all.extend(rows);
        if is_empty || all.len() >= page.total {
            break;
        }
    }
    Ok(all)
}

/// A key without group or version matches all groups or versions.
fn is_named(service: &Service, key: &ServiceKey) -> bool {
    let matches = |wanted: Option<&str>, actual: Option<&str>| matches!(wanted, None | Some("*")) || wanted == actual;
    matches(Some(key.interface()), Some(&service.interface))
        && matches(key.group(), service.dubbo_group.as_deref())
        && matches(key.version(), service.version.as_deref())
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
        format!(
            "note: {} leaves {} consumers of `{id}` without a provider: {names}",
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
    text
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
        &process.registered_through.to_string(),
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
