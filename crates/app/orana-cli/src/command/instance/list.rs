//! `orana instance list` and `get`: instances of every protocol, including the providers of Dubbo interfaces.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Args;
use orana_api::applications::GetAddress;
use orana_api::instances::ListedInstance;
use orana_api::processes::{self, Process};
use orana_api::services::{Service, ServiceKind};
use orana_api::{MAX_PAGE_SIZE, Protocol};
use orana_core::{Address, Category, NamespaceId};
use serde::Serialize;

use super::{InstanceArgs, suspects};
use crate::args::grammar::parse_address;
use crate::args::namespace_args::note_if_empty;
use crate::args::operator_args::OperatorArgs;
use crate::args::server_args::{RESPONSE_TIMEOUT, ServerArgs};
use crate::args::service_name::ServiceName;
use crate::discovery::instance::{ServiceInstance, or_dash};
use crate::discovery::registry::{ListingArgs, Registries, ServiceArgs};
use crate::discovery::server_service::{ListSource, SOURCE_HELP, ServerServices, ServiceEntry, health, service_notes};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::{row, utc};

const HEADINGS: [&str; 10] = [
    "ADDRESS",
    "APPLICATION",
    "GROUP",
    "VERSION",
    "WEIGHT",
    "RELEASE",
    "STARTED",
    "NAMESPACE",
    "SOURCE",
    "STATE",
];
const WIDE_HEADINGS: [&str; 6] = ["ZONE", "POD", "NODE", "ID", "EXPIRES_IN", "METADATA"];

#[derive(Args)]
#[command(after_help = SOURCE_HELP)]
pub(crate) struct ListArgs {
    /// Service name, ID, or [GROUP/]INTERFACE[:VERSION]; an omitted group or version matches all [default: all services]
    service: Option<ServiceName>,
    /// List everything registered at this host or address, including consumers
    #[arg(long, value_name = "HOST[:PORT]", value_parser = parse_address, conflicts_with_all = ["service", "registry"])]
    address: Option<String>,
    /// List the instances that missed heartbeats or lost their connection but have not been removed yet
    #[arg(long, conflicts_with_all = ["service", "address", "registry"])]
    suspect: bool,
    #[command(flatten)]
    listing: ListingArgs,
}

#[derive(Serialize)]
struct InstanceDetails {
    #[serde(flatten)]
    instance: processes::ServiceInstance,
    /// The ID that `renew` and `deregister` take, for services with HTTP registrations.
    id: Option<String>,
    expires_in_ms: Option<u64>,
}

type InstanceEntry<'a> = ServiceEntry<'a, InstanceDetails>;

impl ListArgs {
    pub(super) fn run(self) -> Result<(), CommandError> {
        let listing = self.listing;
        if let Some(address) = self.address {
            return list_address(address, listing.namespace(None)?, &listing.into_client());
        }
        if self.suspect {
            return suspects::list(listing.namespace(None)?, &listing.into_client());
        }
        if self.service.is_none() && listing.source.other_products().is_some() {
            let message = "name a service to list its instances in another registry; `orana services` lists them";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        let service = self.service.unwrap_or_else(ServiceName::any);
        let about = ServiceArgs { service, listing };
        match about.find()? {
            ListSource::Server(found) => list_server(&about, &found),
            ListSource::Registries(registries) => list_registries(&about, &registries),
        }
    }
}

pub(super) fn get(arguments: &InstanceArgs) -> Result<(), CommandError> {
    let (found, service) = arguments.find_service()?;
    let client = &arguments.client;
    let entries = read_instances(client.as_ref(), &found, &service)?;
    let Some(entry) = entries.iter().find(|one| {
        [&one.entry.instance.process.address, &one.entry.instance.called_address].contains(&&arguments.address)
    }) else {
        let message = format!("`{}` has no instance at {}", service.id, arguments.address);
        return Err(CommandError::new(FailureKind::NotFound, message));
    };
    if client.is_structured() {
        return client.print(entry);
    }
    let names = HEADINGS.into_iter().chain(WIDE_HEADINGS);
    let values = provider_row(entry).into_iter().chain(wide_row(&entry.entry));
    let rows: Vec<_> = names
        .zip(values)
        .map(|(name, value)| [name.to_lowercase(), value])
        .collect();
    print::rows(&rows)
}

fn list_server(about: &ServiceArgs, found: &ServerServices<'_>) -> Result<(), CommandError> {
    let output = about.listing.output;
    let is_all_services = about.service.is_any();
    let mut entries = Vec::new();
    for service in &found.services {
        service_notes(service).into_iter().for_each(print::note);
        match read_instances(&about.listing.source.server, found, service) {
            // One service that an ACL protects, or that has just been deleted, must not hide all others.
            Err(CommandError::Message(FailureKind::Forbidden | FailureKind::NotFound, reason)) if is_all_services => {
                print::note(format_args!("warning: skipped `{}`: {reason}", service.id));
            }
            instances => entries.extend(instances?),
        }
    }
    if output.is_structured() {
        output.print(&entries)?;
    } else if !entries.is_empty() {
        print_table(&entries, is_all_services, output.is_wide())?;
    }
    if entries.is_empty() && !is_all_services {
        return Err(found.not_found("instances"));
    }
    note_if_empty(entries.len(), found.namespace.as_ref());
    Ok(())
}

fn read_instances<'a>(
    server: &ServerArgs,
    found: &ServerServices<'_>,
    service: &'a Service,
) -> Result<Vec<InstanceEntry<'a>>, CommandError> {
    let instances = found.instances(service)?;
    let registrations = http_registrations(server, service)?;
    let entries = instances.into_iter().map(|instance| {
        let registration = registrations
            .iter()
            .find(|one| Address::parse(&one.address) == Address::parse(&instance.process.address));
        let details = InstanceDetails {
            id: registration.map(|one| one.id.clone()),
            expires_in_ms: registration.and_then(|one| one.expires_in_ms),
            instance,
        };
        ServiceEntry::new(service, details)
    });
    Ok(entries.collect())
}

/// Only the registration API knows IDs and remaining TTLs. It addresses a service by its bare name.
fn http_registrations(server: &ServerArgs, service: &Service) -> Result<Vec<ListedInstance>, CommandError> {
    let has_bare_name = service.kind == ServiceKind::Plain && service.id == service.name;
    if !has_bare_name || !service.registered_through.contains(&Protocol::Http) {
        return Ok(Vec::new());
    }
    let api = server.api(RESPONSE_TIMEOUT)?;
    match server.wait(async { Ok(api.instances(&service.name).await?.instances) }) {
        // A viewer may see the instances, but may not use the API of applications.
        Err(CommandError::Message(FailureKind::Forbidden, _)) => Ok(Vec::new()),
        listed => listed,
    }
}

fn print_table(entries: &[InstanceEntry<'_>], shows_service: bool, is_wide: bool) -> Result<(), CommandError> {
    let mut headings = Vec::from_iter(shows_service.then_some("SERVICE"));
    headings.extend(HEADINGS);
    if is_wide {
        headings.extend(WIDE_HEADINGS);
    }
    let rows = entries.iter().map(|entry| {
        let mut cells = Vec::from_iter(shows_service.then(|| entry.service.to_owned()));
        cells.extend(provider_row(entry));
        if is_wide {
            cells.extend(wide_row(&entry.entry));
        }
        cells
    });
    print::table_omitting(&headings, &print::DUBBO_COLUMNS, &rows.collect::<Vec<_>>())
}

/// The protocol of its registration, or the other site that has it.
fn source(process: &Process) -> String {
    match &process.site {
        Some(site) => format!("site {site}"),
        None => process.registered_through.to_string(),
    }
}

fn provider_row(provider: &InstanceEntry<'_>) -> [String; 10] {
    let process = &provider.entry.instance.process;
    row([
        &provider.entry.instance.called_address,
        &process.application,
        provider.group,
        provider.version,
        &process.weight,
        &process.release,
        &process.started_at,
        &provider.entry.instance.namespace,
        &source(process),
        &health(process),
    ])
}

fn wide_row(details: &InstanceDetails) -> [String; 6] {
    let pod = details.instance.process.pod.as_ref();
    let metadata = details.instance.parameters.iter();
    let metadata: Vec<String> = metadata.map(|(key, value)| format!("{key}={value}")).collect();
    row([
        &details.instance.process.zone,
        &pod.map(|pod| pod.name.clone()),
        &pod.map(|pod| pod.node.clone()),
        &details.id,
        &details
            .expires_in_ms
            .map(|millis| format!("{}s", millis.div_ceil(1000))),
        &metadata.join(" "),
    ])
}

fn list_address(host: String, namespace: Option<NamespaceId>, client: &OperatorArgs) -> Result<(), CommandError> {
    let found = client.send(&GetAddress {
        host,
        namespace: namespace.clone(),
        size: Some(MAX_PAGE_SIZE),
        ..GetAddress::default()
    })?;
    note_if_empty(found.page.total, namespace.as_ref());
    let rows = found.registrations.iter().map(|registration| {
        let process = &registration.process;
        row([
            &registration.service,
            &process.side.to_string(),
            &process.address,
            &process.application,
            &health(process),
        ])
    });
    let headings = ["SERVICE", "SIDE", "ADDRESS", "APPLICATION", "STATE"];
    client.print_rows(&found, headings, rows, Some(found.page.total))
}

fn list_registries(about: &ServiceArgs, registries: &Registries) -> Result<(), CommandError> {
    let headings = [
        "ADDRESS",
        "APPLICATION",
        "GROUP",
        "VERSION",
        "WEIGHT",
        "ENABLED",
        "RELEASE",
        "REGISTERED",
        "STARTED",
    ];
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    about.list(registries, Category::Providers, headings, |entry| {
        registry_row(entry, now)
    })
}

fn registry_row(entry: &ServiceInstance, now: Duration) -> [String; 9] {
    let started = or_dash(entry.timestamp.map(utc));
    // No session removes a static entry, so its age shows whether it is left over.
    let now = i64::try_from(now.as_millis()).unwrap_or(i64::MAX);
    let age = entry.timestamp.map(|started| now.saturating_sub(started) / 86_400_000);
    [
        entry.address.clone(),
        or_dash(entry.application.clone()),
        or_dash(entry.group.clone()),
        or_dash(entry.version.clone()),
        entry.weight.to_string(),
        match (entry.enabled, entry.is_overridden) {
            (true, _) => "yes",
            (false, true) => "no (override)",
            (false, false) => "no",
        }
        .to_owned(),
        or_dash(entry.release.clone()),
        entry.registered.to_owned(),
        match (entry.dynamic, age) {
            (true, _) => started,
            (false, Some(days)) => format!("{started} (static, {days} days old)"),
            (false, None) => format!("{started} (static)"),
        },
    ]
}
