//! `orana services`: lists the services of a server as its API counts them, or the Dubbo services of any
//! registry.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use clap::Args;
use orana_api::services::{ListServices, RemoveService, Service, ServiceState};
use orana_core::{Category, ServiceKey, ServiceUrl};
use orana_discovery::{ServiceQuery, discovery};
use serde::Serialize;

use crate::failure::{CommandError, FailureKind};
use crate::instance::or_dash;
use crate::print;
use crate::query_results::{
    RegistryResult, RegistryStatus, check_all_answered, check_complete, print_tables, query_all,
};
use crate::registry::{Registries, block_on, query_url};
use crate::server_service::{all_pages, service_notes, service_state};
use crate::source_args::SourceArgs;

/// Page size for fetching the whole list, the maximum of the server.
const FETCH_PAGE_SIZE: u32 = 100_000;

/// The arguments of `orana services`.
#[derive(Args)]
pub(crate) struct ServicesCommand {
    #[command(flatten)]
    source: SourceArgs,
    /// List the applications that are registered as a whole, as Dubbo 3 does it, instead of the services
    #[arg(long, conflicts_with_all = ["page", "namespace", "remove"])]
    applications: bool,
    /// Show only this page, counted from 1
    #[arg(long, value_name = "N", conflicts_with = "registry", value_parser = clap::value_parser!(u32).range(1..))]
    page: Option<u32>,
    /// Services per page
    #[arg(long, value_name = "N", default_value_t = 50, requires = "page", value_parser = clap::value_parser!(u32).range(1..=1000))]
    size: u32,
    /// Remove this service from the server, if it has no instances and no consumers. It is NAME, or
    /// NAME@GROUP@NAMESPACE
    #[arg(long, value_name = "SERVICE", conflicts_with_all = ["page", "registry"])]
    remove: Option<String>,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

/// One page of the list.
#[derive(Debug, Serialize)]
struct ServiceList<S> {
    total: usize,
    services: S,
}

/// The fields have the order in which services are sorted.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct ServiceCounts {
    interface: String,
    group: Option<String>,
    version: Option<String>,
    providers: usize,
    consumers: usize,
}

/// A service of a server. Its first fields are those that any registry has.
#[derive(Serialize)]
struct ServerService<'a> {
    #[serde(flatten)]
    counts: ServiceCounts,
    id: &'a str,
    namespace: &'a str,
    /// Such as `DEFAULT_GROUP`. The field `group` is Dubbo's own.
    registry_group: &'a str,
    state: ServiceState,
    taking_calls: usize,
}

/// The services in one registry, for a table or JSON.
#[derive(Serialize)]
struct ServiceListing {
    #[serde(flatten)]
    state: RegistryStatus,
    services: Vec<ServiceCounts>,
}

/// An application that is registered as a whole.
#[derive(Debug, PartialEq, Serialize)]
struct ApplicationCounts {
    application: String,
    /// The number of its processes.
    instances: usize,
    /// The number of services that they provide.
    services: usize,
}

/// The applications in one registry, for a table or JSON.
#[derive(Serialize)]
struct ApplicationListing {
    #[serde(flatten)]
    state: RegistryStatus,
    applications: Vec<ApplicationCounts>,
}

/// The services in several registries, for JSON.
#[derive(Serialize)]
struct AllServiceListings<'a> {
    registries: &'a [ServiceListing],
}

const HEADINGS: [&str; 5] = ["INTERFACE", "GROUP", "VERSION", "PROVIDERS", "CONSUMERS"];

impl ServicesCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        if self.applications {
            return self.list_applications();
        }
        if let Some(registries) = self.source.other_products()
            && self.remove.is_none()
            && self.page.is_none()
        {
            return self.run_registries(&registries);
        }
        match &self.remove {
            Some(service) => self.remove_service(service),
            None => self.list_server(),
        }
    }

    fn remove_service(&self, service: &str) -> Result<(), CommandError> {
        let request = RemoveService {
            id: service.to_owned(),
            namespace: self.source.namespace.resolve(&self.source.server)?,
            ..RemoveService::default()
        };
        let written = self.source.server.send(&request)?;
        if self.json {
            print::json(&written)
        } else {
            print::text(&format!("removed {service}"))
        }
    }

    fn list_server(&self) -> Result<(), CommandError> {
        let ServiceList { total, services } = self.fetch()?;
        services.iter().flat_map(service_notes).for_each(print::note);
        if self.json {
            let services: Vec<_> = services.iter().map(ServerService::new).collect();
            return print::json(&ServiceList { total, services });
        }
        let row = |service: &Service| {
            let more = [service.namespace.clone(), service.group.clone(), service_state(service)];
            [&ServerService::new(service).counts.row()[..], &more].concat()
        };
        let headings = [&HEADINGS[..], &["NAMESPACE", "REGISTRY_GROUP", "STATE"]].concat();
        print::table(&headings, &services.iter().map(row).collect::<Vec<_>>())?;
        if services.len() != total {
            print::text(&format!("{} of {total} services", services.len()))?;
        }
        Ok(())
    }

    /// Lists the applications in each given registry.
    fn list_applications(&self) -> Result<(), CommandError> {
        let registries = match self.source.other_products() {
            Some(registries) => registries,
            None => self.source.server_as_registry(None)?,
        };
        let urls = registries.to_urls()?;
        let addresses = urls.iter().map(|url| {
            discovery::application_registry(url).ok_or_else(|| {
                let scheme = url.protocol().unwrap_or_default();
                CommandError::new(
                    FailureKind::Usage,
                    format!("`{scheme}` registries do not list applications"),
                )
            })
        });
        let addresses = addresses.collect::<Result<Vec<_>, _>>()?;
        let everything = ServiceQuery::from_url(&query_url(&ServiceKey::new("*", None, None), "providers"))?;
        let results = block_on(query_all(&addresses, &everything))?;
        if let [_] = results.as_slice() {
            check_all_answered(&results)?;
        }
        let listing = |result: &RegistryResult| ApplicationListing {
            state: result.state(),
            applications: count_applications(result.outcome.iter().flatten()),
        };
        let listings: Vec<_> = results.iter().map(listing).collect();
        if self.json {
            print::json(&serde_json::json!({ "registries": listings }))?
        } else {
            let row = |one: &ApplicationCounts| {
                [
                    one.application.clone(),
                    one.instances.to_string(),
                    one.services.to_string(),
                ]
            };
            let rows = |listing: &ApplicationListing| listing.applications.iter().map(row).collect();
            let tables: Vec<_> = listings.iter().map(|listing| (&listing.state, rows(listing))).collect();
            print_tables("PROVIDERS", ["APPLICATION", "INSTANCES", "SERVICES"], &tables)?;
        }
        check_complete(&results)
    }

    /// Lists the services of each given registry.
    fn run_registries(&self, registries: &Registries) -> Result<(), CommandError> {
        let everything = query_url(&ServiceKey::new("*", None, None), "providers,consumers");
        let results = registries.query(&everything)?;
        if let [_] = results.as_slice() {
            check_all_answered(&results)?;
        }
        let listings: Vec<ServiceListing> = results.iter().map(ServiceListing::new).collect();
        match listings.as_slice() {
            [only] if self.json => print::json(&ServiceList {
                total: only.services.len(),
                services: &only.services,
            })?,
            _ if self.json => print::json(&AllServiceListings { registries: &listings })?,
            _ => {
                let rows = |listing: &ServiceListing| listing.services.iter().map(ServiceCounts::row).collect();
                let tables: Vec<_> = listings.iter().map(|listing| (&listing.state, rows(listing))).collect();
                print_tables("SERVICES", HEADINGS, &tables)?;
            }
        }
        let complete = check_complete(&results);
        // The process ends now, and freeing 100,000 URLs one by one would take 30 ms.
        std::mem::forget(results);
        complete
    }

    /// Reads the requested page, or else all pages.
    fn fetch(&self) -> Result<ServiceList<Vec<Service>>, CommandError> {
        let namespace = self.source.namespace.resolve(&self.source.server)?;
        let query = |page, size| ListServices {
            namespace: namespace.clone(),
            page: Some(page),
            size: Some(size),
            ..ListServices::default()
        };
        if let Some(page) = self.page {
            let list = self.source.server.send(&query(page, self.size))?;
            return Ok(ServiceList {
                total: list.page.total,
                services: list.services,
            });
        }
        let services = all_pages(
            &self.source.server,
            |page| query(page, FETCH_PAGE_SIZE),
            |list| (list.page, list.services),
        )?;
        Ok(ServiceList {
            total: services.len(),
            services,
        })
    }
}

impl ServerService<'_> {
    fn new(service: &Service) -> ServerService<'_> {
        ServerService {
            counts: ServiceCounts {
                interface: service.interface.clone(),
                group: service.dubbo_group.clone(),
                version: service.version.clone(),
                providers: service.providers,
                consumers: service.consumers,
            },
            id: &service.id,
            namespace: &service.namespace,
            registry_group: &service.group,
            state: service.state,
            taking_calls: service.taking_calls,
        }
    }
}

impl ServiceListing {
    fn new(result: &RegistryResult) -> ServiceListing {
        let services = count_services(result.outcome.iter().flatten());
        let mut state = result.state();
        state.count = state.count.map(|_| services.len());
        ServiceListing { state, services }
    }
}

/// Counts the instances and services of each application.
fn count_applications<'a>(providers: impl Iterator<Item = &'a ServiceUrl>) -> Vec<ApplicationCounts> {
    let mut applications: BTreeMap<&str, (BTreeSet<_>, BTreeSet<_>)> = BTreeMap::new();
    for url in providers {
        let (instances, services) = applications
            .entry(url.parameter("application").unwrap_or_default())
            .or_default();
        // A process has the same start time at all its ports.
        let start = url.parameter("timestamp");
        instances.insert((url.host(), start, url.port().filter(|_| start.is_none())));
        services.insert(url.service_key().map(|service| service.to_string()));
    }
    let counts = |(application, (instances, services)): (&str, (BTreeSet<_>, BTreeSet<_>))| ApplicationCounts {
        application: application.to_owned(),
        instances: instances.len(),
        services: services.len(),
    };
    applications.into_iter().map(counts).collect()
}

/// Counts the providers and consumers of each service.
fn count_services<'a>(urls: impl Iterator<Item = &'a ServiceUrl>) -> Vec<ServiceCounts> {
    let mut counts: HashMap<ServiceKey, (usize, usize)> = HashMap::new();
    for url in urls {
        let Some(key) = url.service_key() else { continue };
        let (providers, consumers) = counts.entry(key).or_default();
        match url.category() {
            Some(Category::Consumers) => *consumers += 1,
            _ => *providers += 1,
        }
    }
    let service = |(key, (providers, consumers)): (ServiceKey, _)| ServiceCounts {
        interface: key.interface().to_owned(),
        group: key.group().map(str::to_owned),
        version: key.version().map(str::to_owned),
        providers,
        consumers,
    };
    let mut services: Vec<ServiceCounts> = counts.into_iter().map(service).collect();
    services.sort_unstable();
    services
}

impl ServiceCounts {
    fn row(&self) -> [String; 5] {
        let or_none = |part: &Option<String>| or_dash(part.clone().filter(|part| !part.is_empty()));
        [
            self.interface.clone(),
            or_none(&self.group),
            or_none(&self.version),
            self.providers.to_string(),
            self.consumers.to_string(),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_with_several_services_and_ports_is_one_instance() {
        let urls = [
            "dubbo://h:1/a.B?application=shop&timestamp=5",
            "dubbo://h:1/a.C?application=shop&timestamp=5",
            "tri://h:2/a.B?application=shop&timestamp=5",
            "dubbo://h:3/a.B?application=shop&timestamp=6",
            "dubbo://h:4/a.B?application=stock",
        ];
        let urls = urls.map(|text| ServiceUrl::parse(text).unwrap());
        let counts = count_applications(urls.iter());
        let counts: Vec<_> = counts
            .iter()
            .map(|one| (&*one.application, one.instances, one.services))
            .collect();
        assert_eq!(counts, [("shop", 2, 2), ("stock", 1, 1)]);
    }
}
