//! `orana application`: lists the applications of the server, or the Dubbo 3 applications in another registry.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Args, Subcommand};
use orana_api::MAX_PAGE_SIZE;
use orana_api::applications::ListApplications;
use orana_core::{ServiceKey, ServiceUrl};
use orana_discovery::{ServiceQuery, discovery};
use serde::Serialize;

use crate::args::namespace_args::note_if_empty;
use crate::discovery::query_results::{
    RegistryResult, RegistryStatus, check_all_answered, check_complete, print_tables, query_all,
};
use crate::discovery::registry::{ListingArgs, Registries, block_on, query_url};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::table_cell::row;

/// The verbs of `orana application`.
#[derive(Subcommand)]
pub(crate) enum ApplicationCommand {
    /// List applications with their instance counts and Dubbo versions (the default)
    List(ListArgs),
}

impl ApplicationCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self {
            ApplicationCommand::List(arguments) => arguments.run(),
        }
    }
}

#[derive(Args)]
pub(crate) struct ListArgs {
    /// Filter by words in the name
    #[arg(conflicts_with = "registry")]
    words: Option<String>,
    #[command(flatten)]
    listing: ListingArgs,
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

impl ListArgs {
    fn run(self) -> Result<(), CommandError> {
        match self.listing.source.other_products() {
            Some(registries) if self.words.is_none() => self.list_registries(&registries),
            _ => self.list_server(),
        }
    }

    fn list_server(self) -> Result<(), CommandError> {
        let namespace = self.listing.namespace(None)?;
        let client = self.listing.into_client();
        let list = client.send(&ListApplications {
            q: self.words,
            namespace: namespace.clone(),
            size: Some(MAX_PAGE_SIZE),
            ..ListApplications::default()
        })?;
        note_if_empty(list.page.total, namespace.as_ref());
        let rows = list.applications.iter().map(|one| {
            row([
                &one.name,
                &one.instances,
                &one.services_provided,
                &one.services_called,
                &one.releases,
                &one.namespace,
            ])
        });
        let headings = [
            "NAME",
            "INSTANCES",
            "SERVICES_PROVIDED",
            "SERVICES_CALLED",
            "RELEASES",
            "NAMESPACE",
        ];
        client.print_rows(&list, headings, rows, Some(list.page.total))
    }

    fn list_registries(&self, registries: &Registries) -> Result<(), CommandError> {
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
        if self.listing.output.is_structured() {
            self.listing
                .output
                .print(&serde_json::json!({ "registries": listings }))?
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
