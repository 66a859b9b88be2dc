//! `orana instance watch SERVICE`: prints one line for each added, removed or changed instance until it is
//! interrupted.

mod polling;
mod revisions;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::Args;
use orana_core::registry::empty_parameter_note;
use orana_core::{Category, ServiceKey, escape_control};
use orana_discovery::backend::ConnectionStatus;
use orana_discovery::{Notification, Registry, ServiceQuery, Subscription, discovery};
use serde::Serialize;
use tokio::task::JoinSet;

use crate::discovery::instance::ServiceInstance;
use crate::discovery::registry::{Registries, ServiceArgs, block_on, query_url};
use crate::discovery::server_service::ListSource;
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;
use crate::terminal::table_cell::utc;

/// The arguments of `orana instance watch`.
#[derive(Args)]
pub(crate) struct WatchCommand {
    #[command(flatten)]
    about: ServiceArgs,
    /// Also watch the consumers
    #[arg(long)]
    consumers: bool,
}

/// One line of output.
#[derive(Debug, PartialEq, Serialize)]
struct WatchLine {
    time: String,
    /// The registry, if several are watched.
    #[serde(skip_serializing_if = "Option::is_none")]
    registry: Option<String>,
    #[serde(flatten)]
    event: ListingEvent,
}

#[derive(Debug, PartialEq, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
enum ListingEvent {
    /// A new instance.
    Added {
        category: &'static str,
        entry: Box<ServiceInstance>,
    },
    /// An instance that is no longer registered.
    Removed {
        category: &'static str,
        entry: Box<ServiceInstance>,
    },
    /// An instance with changed URL parameters.
    Changed {
        category: &'static str,
        address: String,
        changes: Vec<ChangedParameter>,
    },
    /// The registry is unreachable. Known instances may be out of date.
    Lost { reason: String },
    /// The registry is reachable again.
    Connected,
}

#[derive(Debug, PartialEq, Serialize)]
struct ChangedParameter {
    parameter: String,
    from: Option<String>,
    to: Option<String>,
}

/// The known instances by category and identity.
#[derive(Default)]
struct KnownInstances(BTreeMap<(&'static str, String), ServiceInstance>);

impl WatchCommand {
    pub(crate) fn run(self) -> Result<(), CommandError> {
        match self.about.find()? {
            ListSource::Server(found) => self.poll(found.namespace.as_ref()),
            ListSource::Registries(registries) => block_on(self.watch(registries)),
        }
    }

    async fn watch(self, source: Registries) -> Result<(), CommandError> {
        let urls = source.to_urls()?;
        let several = urls.len() > 1;
        let mut registries = Vec::new();
        for url in &urls {
            let applications = discovery::application_registry(url);
            let applications = applications.map(|url| Registry::builder(&url).build());
            registries.push((Registry::builder(url).build()?, applications.transpose()?));
        }
        let watch = Arc::new(self);
        let mut tasks = JoinSet::new();
        for (registry, applications) in registries.clone() {
            tasks.spawn(Arc::clone(&watch).watch_registry(registry, applications, several));
        }
        tokio::select! {
            Some(ended) = tasks.join_next() => ended.map_err(|error| CommandError::new(FailureKind::Failed, error))?,
            _ = tokio::signal::ctrl_c() => {
                tasks.shutdown().await;
                for (registry, applications) in registries {
                    registry.close().await;
                    if let Some(applications) = applications {
                        applications.close().await;
                    }
                }
                Ok(())
            }
        }
    }

    /// Prints the changes in one registry until it closes. If there are several, each line names its
    /// registry. `applications` lists the applications of the same product.
    async fn watch_registry(
        self: Arc<Self>,
        registry: Registry,
        applications: Option<Registry>,
        several: bool,
    ) -> Result<(), CommandError> {
        let (watch, name) = (&self, &several.then(|| registry.address().to_owned()));
        let categories = if watch.consumers {
            "providers,consumers"
        } else {
            "providers"
        };
        let mut query = query_url(&watch.about.service.key, categories);
        // Reports an unreachable registry immediately instead of after the subscription's timeout. If
        // several registries are watched, this one may come later.
        let first = registry
            .lookup(&ServiceQuery::from_url(&query_url(
                &watch.about.service.key,
                "providers",
            ))?)
            .await;
        if let Err(error) = first {
            if name.is_none() {
                return Err(error.into());
            }
            query = query.edit().set("check", false).build();
            let reason = error.to_string();
            watch.print_events(name, vec![ListingEvent::Lost { reason }])?;
        }
        let mut subscription = registry.subscribe(&query).await?;
        let query = query.edit().set("check", false).build();
        let mut applications = match applications {
            Some(applications) => Some(applications.subscribe(&query).await?),
            None => None,
        };
        let mut status = registry.connection_status();
        let mut known = KnownInstances::default();
        let mut connected = status.borrow_and_update().is_connected();
        let mut update = |subscription: &Subscription, applications: &Option<Subscription>| {
            let applications = applications.as_ref().map(Subscription::current);
            known.update(&subscription.current(), applications.as_deref())
        };
        let events = update(&subscription, &applications);
        let is_empty = events.is_empty();
        watch.print_events(name, events)?;
        if is_empty && connected {
            let place = name.as_ref().map(|name| format!(" at {name}")).unwrap_or_default();
            print::note(format_args!(
                "no providers of `{}` yet{place}; waiting for changes, press Ctrl-C to stop",
                watch.about.service.key
            ));
        }
        loop {
            tokio::select! {
                notification = subscription.changed() => match notification {
                    Some(_) => watch.print_events(name, update(&subscription, &applications))?,
                    None => {
                        let message = format!("the registry closed the subscription to `{}`", watch.about.service.key);
                        return Err(CommandError::new(FailureKind::Unreachable, message));
                    }
                },
                Some(_) = async { applications.as_mut()?.changed().await } => {
                    watch.print_events(name, update(&subscription, &applications))?;
                }
                changed = status.changed() => {
                    if changed.is_err() {
                        return Err(CommandError::new(FailureKind::Unreachable, "the registry client was closed"));
                    }
                    let event = match (&*status.borrow_and_update(), connected) {
                        (ConnectionStatus::Connected { .. }, false) => ListingEvent::Connected,
                        (ConnectionStatus::Disconnected { reason } | ConnectionStatus::Rejected { reason }, true) => {
                            ListingEvent::Lost { reason: reason.to_string() }
                        }
                        _ => continue,
                    };
                    connected = event == ListingEvent::Connected;
                    watch.print_events(name, vec![event])?;
                }
            }
        }
    }

    /// Prints events. `registry` is the name of the registry if several are watched.
    fn print_events(&self, registry: &Option<String>, events: Vec<ListingEvent>) -> Result<(), CommandError> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let output = self.about.listing.output;
        for event in events {
            let time = utc(i64::try_from(now.as_millis()).unwrap_or(i64::MAX));
            let (registry, note) = (registry.clone(), event.note(&self.about.service.key));
            if output.is_structured() {
                output.print_item(&WatchLine { time, registry, event })?;
            } else {
                let place = registry.map(|registry| format!("{registry}  ")).unwrap_or_default();
                let mut line = format!("{time}  {place}{}", event.describe());
                if let ListingEvent::Added { entry, .. } = &event
                    && output.is_wide()
                {
                    line.push_str(&format!("  {}", entry.url));
                }
                print::text(&escape_control(&line))?;
            }
            if let Some(note) = note {
                print::note(format_args!("note: {note}"));
            }
        }
        Ok(())
    }
}

impl KnownInstances {
    /// Applies complete lists and returns the differences. A provider that is in both counts once, as it is
    /// in the first.
    fn update(&mut self, interfaces: &Notification, applications: Option<&Notification>) -> Vec<ListingEvent> {
        let mut entries = Vec::new();
        let mut categories = Vec::new();
        let services = applications
            .into_iter()
            .chain([interfaces])
            .flat_map(|one| &one.services);
        for list in services.flat_map(|service| &service.lists) {
            let category = list.category.name();
            categories.push(category);
            entries.extend(list.urls.iter().map(|url| (category, ServiceInstance::from_url(url))));
        }
        self.replace(&categories, entries)
    }

    /// Replaces the instances of these categories, and returns the differences.
    fn replace(&mut self, categories: &[&str], entries: Vec<(&'static str, ServiceInstance)>) -> Vec<ListingEvent> {
        let mut now = BTreeMap::new();
        for (category, entry) in entries {
            now.insert(
                (category, format!("{:?} {:?}", entry.identity(), entry.service_id)),
                entry,
            );
        }
        let mut events = Vec::new();
        for (key, entry) in &self.0 {
            // Categories that are not in the notification are unchanged.
            if !now.contains_key(key) && categories.contains(&key.0) {
                events.push(ListingEvent::Removed {
                    category: key.0,
                    entry: Box::new(entry.clone()),
                });
            }
        }
        self.0
            .retain(|key, _| now.contains_key(key) || !categories.contains(&key.0));
        for (key, entry) in now {
            match self.0.get(&key) {
                Some(before) if *before == entry => {}
                Some(before) => events.push(ListingEvent::Changed {
                    category: key.0,
                    address: entry.address.clone(),
                    changes: changed_parameters(before, &entry),
                }),
                None => events.push(ListingEvent::Added {
                    category: key.0,
                    entry: Box::new(entry.clone()),
                }),
            }
            self.0.insert(key, entry);
        }
        events
    }
}

/// Returns the parameters that differ between two URLs.
fn changed_parameters(before: &ServiceInstance, after: &ServiceInstance) -> Vec<ChangedParameter> {
    let parameters = |entry: &ServiceInstance| -> BTreeMap<String, String> {
        match orana_core::ServiceUrl::parse(&entry.url) {
            Ok(url) => url
                .parameters()
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect(),
            Err(_) => BTreeMap::new(),
        }
    };
    let (before, after) = (parameters(before), parameters(after));
    let mut keys: Vec<&String> = before.keys().chain(after.keys()).collect();
    keys.sort_unstable();
    keys.dedup();
    let differs = |key: &&String| before.get(*key) != after.get(*key);
    let change = |key: &String| ChangedParameter {
        from: before.get(key).cloned(),
        to: after.get(key).cloned(),
        parameter: key.clone(),
    };
    keys.into_iter().filter(differs).map(change).collect()
}

impl ListingEvent {
    /// The reason why consumers of `service` do not call a new provider.
    fn note(&self, service: &ServiceKey) -> Option<String> {
        match self {
            ListingEvent::Added { category, entry } if *category == Category::Providers.name() => {
                empty_parameter_note(&orana_core::ServiceUrl::parse(&entry.url).ok()?, service)
            }
            _ => None,
        }
    }

    fn describe(&self) -> String {
        let about = |entry: &ServiceInstance| {
            let mut about = entry.address.clone();
            let details = [
                ("application", &entry.application),
                ("group", &entry.group),
                ("version", &entry.version),
                ("service", &entry.service_id),
            ];
            for (name, value) in details {
                if let Some(value) = value {
                    about.push_str(&format!("  {name} {value}"));
                }
            }
            about
        };
        match self {
            ListingEvent::Added { category, entry } => format!("+ {category}  {}", about(entry)),
            ListingEvent::Removed { category, entry } => format!("- {category}  {}", about(entry)),
            ListingEvent::Changed {
                category,
                address,
                changes,
            } => {
                let none = || "none".to_owned();
                let changes: Vec<_> = changes
                    .iter()
                    .map(|change| {
                        let (from, to) = (change.from.clone(), change.to.clone());
                        let (from, to) = (from.unwrap_or_else(none), to.unwrap_or_else(none));
                        format!("{} {from} → {to}", change.parameter)
                    })
                    .collect();
                format!("~ {category}  {address}  {}", changes.join(", "))
            }
            ListingEvent::Lost { reason } => format!("! registry unreachable: {reason}"),
            ListingEvent::Connected => "! registry reachable again".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;
    use orana_discovery::{CategoryList, Freshness, ListStatus, ServiceLists, SkippedEntries};

    use super::*;

    fn notification(urls: &[&str]) -> Notification {
        Notification {
            services: vec![Arc::new(ServiceLists {
                interface: "i".into(),
                lists: vec![CategoryList {
                    category: Category::Providers,
                    urls: urls.iter().map(|url| ServiceUrl::parse(url).unwrap()).collect(),
                    status: ListStatus::Listed,
                }],
                skipped: SkippedEntries::default(),
            })],
            freshness: Freshness::Fresh,
        }
    }

    #[test]
    fn a_new_provider_with_an_empty_version_has_a_note() {
        let urls = ["dubbo://h:1/i?version=", "dubbo://h:2/i"];
        let events = KnownInstances::default().update(&notification(&urls), None);
        let notes: Vec<_> = events
            .iter()
            .filter_map(|event| event.note(&ServiceKey::parse("i")))
            .collect();
        assert!(
            matches!(&notes[..], [note] if note.starts_with("h:1 is not called")),
            "{notes:?}"
        );
    }

    #[test]
    fn only_differences_between_lists_are_printed() {
        let mut known = KnownInstances::default();
        let sentences = |known: &mut KnownInstances, urls: &[&str]| -> Vec<String> {
            let events = known.update(&notification(urls), None);
            events.iter().map(ListingEvent::describe).collect()
        };
        assert_eq!(
            sentences(&mut known, &["dubbo://h:1/i?application=a", "dubbo://h:2/i"]),
            ["+ providers  h:1  application a", "+ providers  h:2"]
        );
        assert_eq!(
            sentences(&mut known, &["dubbo://h:1/i?application=a&weight=5", "dubbo://h:3/i"]),
            [
                "- providers  h:2",
                "~ providers  h:1  weight none → 5",
                "+ providers  h:3"
            ]
        );
        assert!(sentences(&mut known, &["dubbo://h:3/i", "dubbo://h:1/i?application=a&weight=5"]).is_empty());
        assert_eq!(sentences(&mut known, &[]).len(), 2);
        assert!(known.update(&Notification::not_ready(), None).is_empty());
    }
}
