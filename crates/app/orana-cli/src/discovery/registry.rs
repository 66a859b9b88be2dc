//! Command-line arguments that select registries and services, queries to these registries, and the exit
//! codes of their errors.

use std::future::Future;
use std::time::Duration;

use clap::Args;
use futures_util::future::LocalBoxFuture;
use orana::ErrorCode;
use orana_core::registry::empty_parameter_note;
use orana_core::{Category, NamespaceId, ServiceKey, ServiceSelector, ServiceUrl, UrlError, mask_credentials};
use orana_discovery::{Registry, RegistryError, RegistryErrorKind, ServiceQuery, multiple};
use serde::Serialize;
use tokio::time::timeout;

use crate::args::namespace_args::AllNamespacesArgs;
use crate::args::operator_args::OperatorArgs;
use crate::args::output_args::OutputArgs;
use crate::args::server_args::IDLE_TIMEOUT;
use crate::args::service_name::ServiceName;
use crate::args::source_args::SourceArgs;
use crate::discovery::disabled_providers::mark_disabled;
use crate::discovery::instance::ServiceInstance;
use crate::discovery::query_results::{
    RegistryResult, RegistryStatus, check_all_answered, check_complete, print_tables, query_all, query_applications,
};
use crate::discovery::suggestion;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// The URLs of at least one registry, as the user has written them.
pub(crate) struct Registries(Vec<String>);

/// The flags of lists that can come from the server or from other registries.
#[derive(Args)]
pub(crate) struct ListingArgs {
    #[command(flatten)]
    pub(crate) source: SourceArgs,
    #[command(flatten)]
    all: AllNamespacesArgs,
    #[command(flatten)]
    pub(crate) output: OutputArgs,
}

impl ListingArgs {
    /// The namespace filter for a request about `service`, or about all services.
    pub(crate) fn namespace(&self, service: Option<&ServiceName>) -> Result<Option<NamespaceId>, CommandError> {
        self.all.or(|| match service {
            Some(service) => self.source.namespace_of(service),
            None => self.source.namespace.or_default(&self.source.server),
        })
    }

    /// For lists that only the server has.
    pub(crate) fn into_client(self) -> OperatorArgs {
        OperatorArgs::new(self.source.server, self.output)
    }
}

/// Arguments of commands that list the instances or consumers of one service.
#[derive(Args)]
pub(crate) struct ServiceArgs {
    /// Service name, ID, or [GROUP/]INTERFACE[:VERSION]; an omitted group or version matches all
    pub(crate) service: ServiceName,
    #[command(flatten)]
    pub(crate) listing: ListingArgs,
}

impl ServiceArgs {
    /// Prints the instances in `category` as a table or as JSON. An empty list is an error.
    pub(crate) fn list<const N: usize>(
        &self,
        registries: &Registries,
        category: Category,
        headings: [&str; N],
        row: impl Fn(&ServiceInstance) -> [String; N],
    ) -> Result<(), CommandError> {
        let urls = registries.to_urls()?;
        let query = ServiceQuery::from_url(&query_url(&self.service.key, category.name()))?;
        let (mut results, applications) = block_on(async {
            match category {
                Category::Providers => tokio::try_join!(query_all(&urls, &query), query_applications(&urls, &query)),
                Category::Consumers => Ok((self.query_consumers(&urls).await?, Vec::new())),
                _ => Ok((query_all(&urls, &query).await?, Vec::new())),
            }
        })?;
        if let [_] = results.as_slice() {
            check_all_answered(&results)?;
        }
        let mut listings: Vec<InstanceListing> = results.iter().map(InstanceListing::new).collect();
        for ((result, listing), applications) in results.iter_mut().zip(&mut listings).zip(applications) {
            match applications.map(|applications| applications.outcome) {
                Some(Ok(urls)) if result.outcome.is_ok() => listing.add_applications(&urls),
                Some(Err(error)) if result.outcome.is_ok() => result.rejected.push(error),
                _ => {}
            }
        }
        if category == Category::Providers {
            for (url, listing) in urls.iter().zip(&mut listings) {
                if !listing.entries.is_empty() {
                    let mark = async { Ok(mark_disabled(url, &mut listing.entries).await?) };
                    block_on(mark)?;
                }
            }
            let mut entries = listings.iter().flat_map(|listing| &listing.entries).peekable();
            if entries.peek().is_some() && entries.all(|entry| !entry.enabled) {
                let service = &self.service.key;
                print::note(format_args!(
                    "note: all providers of `{service}` are disabled; running consumers keep calling those that they \
                     already had, consumers that start now find none"
                ));
            }
            let urls = results.iter().flat_map(|result| result.outcome.iter().flatten());
            for note in urls.filter_map(|url| empty_parameter_note(url, &self.service.key)) {
                print::note(format_args!("note: {note}"));
            }
        }
        let is_empty = listings.iter().all(|listing| listing.entries.is_empty());
        match listings.as_slice() {
            [only] if self.listing.output.is_structured() => self.listing.output.print(&only.entries)?,
            _ if self.listing.output.is_structured() => self
                .listing
                .output
                .print(&AllInstanceListings { registries: &listings })?,
            [_] if is_empty => {}
            _ => {
                let tables = listings.iter();
                let tables = tables.map(|listing| (&listing.state, listing.entries.iter().map(&row).collect()));
                let counted = category.name().to_uppercase();
                print_tables(&counted, headings, &tables.collect::<Vec<_>>())?;
            }
        }
        check_complete(&results)?;
        if is_empty {
            return Err(self.not_found(category, registries, &urls));
        }
        Ok(())
    }

    /// A registry treats a registered `group=*` as a literal name, so this reads all consumers of the interface and
    /// keeps those that ask for the service.
    async fn query_consumers(&self, registries: &[ServiceUrl]) -> Result<Vec<RegistryResult>, CommandError> {
        let interface = ServiceKey::new(self.service.key.interface(), None, None);
        let query = ServiceQuery::from_url(&query_url(&interface, Category::Consumers.name()))?;
        let mut results = query_all(registries, &query).await?;
        let wanted = self.service.selector();
        let is_wanted = |key: ServiceKey| ServiceSelector::new(key).overlaps(&wanted);
        for result in &mut results {
            if let Ok(consumers) = &mut result.outcome {
                consumers.retain(|url| url.service_key().is_some_and(is_wanted));
            }
        }
        Ok(results)
    }

    /// The error for an empty list, with a suggestion for a misspelled name.
    fn not_found(&self, category: Category, registries: &Registries, urls: &[ServiceUrl]) -> CommandError {
        let hint = block_on(async { Ok(suggest(urls, &self.service.key, category).await) }).unwrap_or_default();
        let (service, address) = (&self.service.key, registries.display_address());
        let hint = hint.map(|hint| format!("; {hint}")).unwrap_or_default();
        let message = format!("no {category} of `{service}` found at {address}{hint}");
        CommandError::new(FailureKind::NotFound, message)
    }
}

/// The instances in one registry, for a table or JSON.
#[derive(Serialize)]
struct InstanceListing {
    #[serde(flatten)]
    state: RegistryStatus,
    entries: Vec<ServiceInstance>,
}

/// The instances in several registries, for JSON.
#[derive(Serialize)]
struct AllInstanceListings<'a> {
    registries: &'a [InstanceListing],
}

impl InstanceListing {
    fn new(result: &RegistryResult) -> InstanceListing {
        let mut listing = InstanceListing {
            state: result.state(),
            entries: result.outcome.iter().flatten().map(ServiceInstance::from_url).collect(),
        };
        listing.arrange();
        listing
    }

    /// Adds providers that are registered with their whole application.
    fn add_applications(&mut self, urls: &[ServiceUrl]) {
        let entry = |url| ServiceInstance {
            registered: "application",
            ..ServiceInstance::from_url(url)
        };
        self.entries.extend(urls.iter().map(entry));
        self.arrange();
    }

    /// Sorts the entries and removes duplicates.
    fn arrange(&mut self) {
        let entries = &mut self.entries;
        // The newest of several entries for one instance counts.
        entries.sort_by(|one, other| {
            let newest_first = other.timestamp.cmp(&one.timestamp);
            one.identity().cmp(&other.identity()).then(newest_first)
        });
        entries.dedup_by(|one, other| one.identity().cmp(&other.identity()).is_eq());
        self.state.count = self.state.count.map(|_| entries.len());
    }
}

/// Suggests a similar service from the first registry that knows one.
async fn suggest(urls: &[ServiceUrl], service: &ServiceKey, category: Category) -> Option<String> {
    for url in urls {
        let registry = Registry::builder(url).build().ok()?;
        let hint = suggest_from(&registry, service, category).await;
        registry.close().await;
        if hint.is_some() {
            return hint;
        }
    }
    None
}

/// Suggests a similar service from one registry.
async fn suggest_from(registry: &Registry, service: &ServiceKey, category: Category) -> Option<String> {
    let all_services = query_url(&ServiceKey::new("*", None, None), category.name());
    let query = ServiceQuery::from_url(&all_services).ok()?;
    let lookup = registry.lookup(&query);
    // The suggestion is optional, so errors and timeouts are ignored.
    let found = timeout(SUGGESTION_TIMEOUT, lookup).await.ok()?.ok()?;
    let mut same_interface = found.iter().filter(|url| url.interface() == Some(service.interface()));
    if let Some(note) = same_interface.find_map(|url| empty_parameter_note(url, service)) {
        return Some(note);
    }
    let known: Vec<ServiceKey> = found.iter().filter_map(ServiceUrl::service_key).collect();
    suggestion::suggest(service, &known)
}

/// Maximum time to find a suggestion.
const SUGGESTION_TIMEOUT: Duration = Duration::from_secs(2);

impl Registries {
    pub(crate) fn new(urls: Vec<String>) -> Registries {
        Registries(urls)
    }

    fn texts(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// The URLs for the SDK, with a short timeout and without a cache file. Contains at least one URL.
    pub(crate) fn to_urls(&self) -> Result<Vec<ServiceUrl>, CommandError> {
        let mut urls = Vec::new();
        for text in self.texts() {
            let url = parse_registry(text).map_err(|error| {
                CommandError::new(
                    FailureKind::Usage,
                    format_args!("invalid registry url `{}`: {error}", mask_credentials(text)),
                )
            })?;
            for url in multiple::expand(&url)? {
                urls.push(for_one_command(&url));
            }
        }
        Ok(urls)
    }

    /// The addresses for messages.
    pub(crate) fn display_address(&self) -> String {
        let display = |text: &str| match ServiceUrl::parse(text) {
            // Without credentials.
            Ok(url) => match url.protocol() {
                Some(scheme) => format!("{scheme}://{}", url.address()),
                None => url.address(),
            },
            Err(_) => mask_credentials(text),
        };
        self.texts().map(display).collect::<Vec<_>>().join(", ")
    }

    /// Suggests a similar service for one without providers.
    pub(crate) async fn suggest(&self, service: &ServiceKey) -> Option<String> {
        suggest(&self.to_urls().ok()?, service, Category::Providers).await
    }

    /// Sends the query to all registries.
    pub(crate) fn query(&self, query: &ServiceUrl) -> Result<Vec<RegistryResult>, CommandError> {
        block_on(query_all(&self.to_urls()?, &ServiceQuery::from_url(query)?))
    }
}

/// Parses the URL of a registry or config center. An address without a scheme means ZooKeeper.
pub(crate) fn parse_registry(text: &str) -> Result<ServiceUrl, UrlError> {
    let url = ServiceUrl::parse(text)?;
    Ok(match url.protocol() {
        Some(_) => url,
        None => url.edit().protocol("zookeeper").build(),
    })
}

/// User and password of a URL.
pub(crate) fn credentials(url: &ServiceUrl) -> Option<(String, String)> {
    let decode = |text: &str| {
        let decoded = orana_core::percent::decode(text).map(|text| text.into_owned());
        decoded.unwrap_or_else(|_| text.to_owned())
    };
    let part = |part: Option<&str>, parameter| match part {
        Some(text) => Some(decode(text)),
        None => url.parameter(parameter).map(str::to_owned),
    };
    let user = part(url.user(), "username").filter(|user| !user.is_empty())?;
    Some((user, part(url.password(), "password").unwrap_or_default()))
}

/// Adds a short timeout, and turns the cache file off.
pub(crate) fn for_one_command(url: &ServiceUrl) -> ServiceUrl {
    let url = url.edit().set("file-cache", "false");
    url.set_if_absent("timeout", IDLE_TIMEOUT.as_millis()).build()
}

/// The query URL for all entries of a service in `categories`.
pub(crate) fn query_url(service: &ServiceKey, categories: &str) -> ServiceUrl {
    ServiceUrl::builder("admin", "127.0.0.1")
        .path(service.interface())
        .set("interface", service.interface())
        .set("group", service.group().unwrap_or("*"))
        .set("version", service.version().unwrap_or("*"))
        .set("classifier", "*")
        .set("enabled", "*")
        .set("category", categories)
        .set("register", "false")
        .build()
}

/// Runs a future to completion.
pub(crate) fn block_on<T>(future: impl Future<Output = Result<T, CommandError>>) -> Result<T, CommandError> {
    // Boxing the future compiles tokio's scheduler once per result type instead of once per caller.
    let future: LocalBoxFuture<'_, _> = Box::pin(future);
    start_runtime()?.block_on(future)
}

pub(crate) fn start_runtime() -> Result<tokio::runtime::Runtime, CommandError> {
    // One thread decodes responses, the other one evaluates them.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    runtime.map_err(|error| CommandError::new(FailureKind::Failed, format_args!("cannot start the runtime: {error}")))
}

impl From<RegistryError> for CommandError {
    fn from(error: RegistryError) -> CommandError {
        CommandError::new(registry_failure_kind(&error), error)
    }
}

fn registry_failure_kind(error: &RegistryError) -> FailureKind {
    match error.kind() {
        RegistryErrorKind::Unreachable | RegistryErrorKind::TimedOut => FailureKind::Unreachable,
        RegistryErrorKind::Rejected => FailureKind::Forbidden,
        RegistryErrorKind::Invalid | RegistryErrorKind::Unsupported => FailureKind::Usage,
        _ => FailureKind::Failed,
    }
}

/// Whether the provider refused to execute the call.
pub(crate) fn rejected_by_provider(error: &orana::Error) -> bool {
    std::error::Error::source(error).is_some_and(|source| source.is::<orana_rpc::dubbo::ErrorResponse>())
}

impl From<orana::Error> for CommandError {
    fn from(error: orana::Error) -> CommandError {
        CommandError::new(failure_kind(&error), error)
    }
}

impl From<orana::SetupError> for CommandError {
    fn from(error: orana::SetupError) -> CommandError {
        CommandError::new(failure_kind(&error.clone().into()), error)
    }
}

/// The kind of the error of a call or a reference.
pub(crate) fn failure_kind(error: &orana::Error) -> FailureKind {
    let of_registry = std::error::Error::source(error).and_then(|source| source.downcast_ref::<RegistryError>());
    match error.code() {
        ErrorCode::Registry if of_registry.is_some() => of_registry.map_or(FailureKind::Failed, registry_failure_kind),
        // The provider was reached but rejected the call.
        _ if rejected_by_provider(error) => FailureKind::Failed,
        ErrorCode::Network | ErrorCode::Registry => FailureKind::Unreachable,
        ErrorCode::NoProvider | ErrorCode::NoInvokerAfterFilter | ErrorCode::MethodNotFound => FailureKind::NotFound,
        ErrorCode::Forbidden | ErrorCode::Authorization => FailureKind::Forbidden,
        ErrorCode::Validation => FailureKind::Usage,
        _ => FailureKind::Failed,
    }
}
