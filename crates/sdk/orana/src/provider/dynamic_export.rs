//! An exported service that follows the rules of registries and config center.
//!
//! ```text
//!   configuration documents ─┐                                    ┌─▶ ExportedService: filters
//!   registry URLs ───────────┴─▶ ProviderRules ─▶ effective URL ──┤
//!                                                                 └─▶ registrar of each registry
//! ```

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{OptionFuture, join_all};
use futures_util::stream::{BoxStream, SelectAll, StreamExt};
use orana_core::{Category, ServiceUrl};
use orana_discovery::config_center::ConfigCenter;
use orana_discovery::{Notification, Registration, Registry};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::task::AbortOnDropHandle;

use super::exported_service::{ExportedService, ReexportOutcome};
use super::provider_rules::ProviderRules;
use super::registration;
use crate::governance::{RuleChange, RuleDocumentKind, RuleObserver, notifications_of, watch_documents};
use crate::provider_url;

/// The documents that apply to providers.
const DOCUMENTS: [RuleDocumentKind; 2] = [
    RuleDocumentKind::ApplicationOverrides,
    RuleDocumentKind::ServiceOverrides,
];

/// The URL of a service before rules are applied.
pub(super) struct OriginalUrl {
    pub(super) url: ServiceUrl,
    /// The value of `token=true`. Generated once, so that the token returns to the same value when a
    /// rule is removed.
    pub(super) token: String,
}

/// The rule sources of a service, and the rules known so far.
pub(super) struct RuleSources {
    rules: ProviderRules,
    observer: RuleObserver,
    updates: SelectAll<BoxStream<'static, RuleUpdate>>,
}

/// A change from one of the sources.
enum RuleUpdate {
    Document(RuleChange),
    Urls {
        registry: usize,
        notification: Arc<Notification>,
    },
}

/// A service that is exported and registered as its rules demand. Dropping it stops following the rules.
pub(super) struct DynamicExport {
    service: Arc<ExportedService>,
    registered_url: watch::Receiver<ServiceUrl>,
    /// Stopping the task drops the sender of the registered URL. The registrars then end, and their
    /// registrations are dropped.
    _follower: AbortOnDropHandle<()>,
    registrars: Vec<JoinHandle<Option<Registration>>>,
}

impl OriginalUrl {
    /// The URL with these rules applied.
    pub(super) fn with_rules(&self, rules: &ProviderRules) -> ServiceUrl {
        provider_url::resolve_token(&rules.apply(&self.url), &self.token)
    }

    /// The URL without any rule.
    pub(super) fn without_rules(&self) -> ServiceUrl {
        provider_url::resolve_token(&self.url, &self.token)
    }
}

impl RuleSources {
    /// Subscribes to documents and registry URLs, and applies the rules that exist now. Sources that do
    /// not answer in time are applied later.
    pub(super) async fn subscribe(
        original: &OriginalUrl,
        application: &str,
        config_center: Option<&ConfigCenter>,
        registries: &[Registry],
        observer: RuleObserver,
    ) -> RuleSources {
        let url = &original.url;
        let service = url.service_key();
        let documents = config_center.zip(service.as_ref());
        let documents = OptionFuture::from(
            documents.map(|(config_center, service)| watch_documents(config_center, &DOCUMENTS, application, service)),
        );
        let query = rules_query(url);
        let lists = join_all(registries.iter().map(|registry| registry.subscribe(&query)));
        let (documents, lists) = tokio::join!(documents, lists);

        let mut sources = RuleSources {
            rules: ProviderRules::default(),
            observer,
            updates: SelectAll::new(),
        };
        if let Some((now, changes)) = documents {
            for change in now {
                sources.apply(url, RuleUpdate::Document(change));
            }
            sources.updates.push(changes.map(RuleUpdate::Document).boxed());
        }
        for (registry, subscription) in lists.into_iter().enumerate() {
            match subscription {
                Ok(subscription) => {
                    let notification = subscription.current();
                    sources.apply(url, RuleUpdate::Urls { registry, notification });
                    let updates = notifications_of(registry, subscription);
                    let update = |(registry, notification)| RuleUpdate::Urls { registry, notification };
                    sources.updates.push(updates.map(update).boxed());
                }
                Err(error) => {
                    tracing::warn!(%error, service = %query, "cannot subscribe to the rules of a registry; they are \
                                                              not in effect")
                }
            }
        }
        sources
    }

    pub(super) fn rules(&self) -> &ProviderRules {
        &self.rules
    }

    fn apply(&mut self, service_url: &ServiceUrl, update: RuleUpdate) {
        let notes = match &update {
            RuleUpdate::Document(change) => {
                let notes = self.rules.update(change);
                self.observer.observe(change, notes)
            }
            RuleUpdate::Urls { registry, notification } => match notification.list(Category::Configurators) {
                Some(list) => self.rules.update_urls(*registry, &list.urls),
                // Without a notification about rules, the known rules stay in force.
                None => return,
            },
        };
        for note in notes {
            tracing::warn!(service = service_url.path().unwrap_or_default(), "{note}");
        }
    }
}

impl DynamicExport {
    /// Starts the task that follows `sources`. The service is not registered yet.
    pub(super) fn new(original: OriginalUrl, exposed: Arc<ExportedService>, sources: RuleSources) -> DynamicExport {
        let (desired_sender, desired) = watch::channel(provider_url::for_registry(&exposed.url()));
        let follower = tokio::spawn(watch_rules(original, Arc::clone(&exposed), sources, desired_sender));
        DynamicExport {
            service: exposed,
            registered_url: desired,
            _follower: AbortOnDropHandle::new(follower),
            registrars: Vec::new(),
        }
    }

    /// Keeps the service registered in one more registry.
    pub(super) fn keep_registered(&mut self, registry: Registry, registration: Registration) {
        let keeping = registration::maintain(registry, registration, self.registered_url.clone());
        self.registrars.push(tokio::spawn(async { Some(keeping.await) }));
    }

    /// Registers the service in one more registry after `delay`, and keeps it registered.
    pub(super) fn register_after(&mut self, delay: Duration, registry: Registry) {
        let keeping = registration::maintain_after(delay, registry, self.registered_url.clone());
        self.registrars.push(tokio::spawn(keeping));
    }

    /// The URL as registries should have it.
    pub(super) fn url(&self) -> ServiceUrl {
        self.registered_url.borrow().clone()
    }

    /// Stops following rules. Returns the exported service, which can be called until it is dropped, and
    /// the registrar tasks, which end with their current registration.
    pub(super) fn into_parts(self) -> (Arc<ExportedService>, Vec<JoinHandle<Option<Registration>>>) {
        (self.service, self.registrars)
    }
}

/// Applies all rule changes. Never returns: the registrations live as long as this task.
async fn watch_rules(
    original: OriginalUrl,
    exposed: Arc<ExportedService>,
    mut sources: RuleSources,
    desired: watch::Sender<ServiceUrl>,
) {
    let service = original.url.path().unwrap_or_default();
    let mut rejected = None;
    while let Some(update) = sources.updates.next().await {
        sources.apply(&original.url, update);
        let next = original.with_rules(sources.rules());
        match exposed.update_url(&next) {
            Ok(ReexportOutcome::Applied) => {
                let registered = provider_url::for_registry(&next);
                let changed = *desired.borrow() != registered;
                tracing::info!(service, registered = changed, "rules changed the service");
                if changed {
                    desired.send_replace(registered);
                }
                rejected = None;
            }
            Ok(ReexportOutcome::Unchanged) => rejected = None,
            Ok(ReexportOutcome::Declined) => tracing::debug!(service, "`need-reexport=false`: rule change ignored"),
            Err(error) if rejected.as_ref() != Some(&next) => {
                tracing::warn!(service, %error, "rule change cannot be applied; the service stays as it is");
                rejected = Some(next);
            }
            Err(_) => {}
        }
    }
    // All sources have closed. The service stays as it is.
    std::future::pending().await
}

/// The subscription URL of a provider. The protocol `provider` keeps it out of the consumer list.
fn rules_query(url: &ServiceUrl) -> ServiceUrl {
    url.edit()
        .protocol("provider")
        .set("category", Category::Configurators.name())
        .set("check", false)
        .build()
}
