//! Feeds provider lists and rules into the directory of one reference, for as long as the reference
//! exists.
//!
//! One task receives all changes. Rules reach the directory together with the providers to which they apply:
//! the documents of the providing application are read, with a timeout, before its first list is
//! published. Calls that have no other provider wait meanwhile.

use std::collections::HashSet;
use std::sync::{Arc, Weak};

use futures_util::stream::{self, BoxStream, SelectAll, StreamExt};
use orana_core::{Category, ServiceKey, ServiceUrl};
use orana_discovery::config_center::ConfigCenter;
use orana_discovery::{Notification, Subscription};
use orana_routing::{Directory, ProviderList};
use tokio_util::task::AbortOnDropHandle;

use super::consumer_rules::ConsumerRules;
use super::document_kind::RuleDocumentKind;
use super::document_watch::{RuleChange, RuleChangeStream, watch_documents};
use super::merged_registries::MergedRegistries;
use super::rule_observer::RuleObserver;

/// Receives the changes for one directory and publishes their results.
pub(crate) struct DirectoryUpdater {
    directory: Weak<Directory>,
    service: ServiceKey,
    config_center: Option<ConfigCenter>,
    observer: RuleObserver,
    rules: ConsumerRules,
    registries: MergedRegistries,
    /// Changes of the documents for the consumer, whose keys never change.
    consumer_changes: RuleChangeStream,
    /// Changes of the documents for `provider_application`.
    provider_changes: RuleChangeStream,
    provider_application: Option<Box<str>>,
    /// The list that was last published to the directory.
    published: Option<Arc<[ServiceUrl]>>,
}

/// Notifications of several registries, each with the index of its registry.
type NotificationStream = SelectAll<BoxStream<'static, (usize, Arc<Notification>)>>;

impl DirectoryUpdater {
    /// Subscribes to the documents whose keys are already known. `rules` holds the initial rules, and
    /// `registries` the registries without a notification.
    pub(crate) async fn new(
        directory: &Arc<Directory>,
        service: ServiceKey,
        application: &str,
        rules: ConsumerRules,
        config_center: Option<ConfigCenter>,
        observer: RuleObserver,
        registries: MergedRegistries,
    ) -> DirectoryUpdater {
        let mut updater = DirectoryUpdater {
            directory: Arc::downgrade(directory),
            service,
            config_center,
            observer,
            rules,
            registries,
            consumer_changes: RuleChangeStream::new(),
            provider_changes: RuleChangeStream::new(),
            provider_application: None,
            published: None,
        };
        let migration = updater
            .registries
            .has_both_kinds()
            .then_some(RuleDocumentKind::Migration);
        let kinds: Vec<_> = RuleDocumentKind::CONSUMER_KINDS.into_iter().chain(migration).collect();
        updater.consumer_changes = updater.subscribe(&kinds, application).await;
        updater.publish_rules();
        updater
    }

    /// Publishes the current provider lists, then starts the task that publishes every change. The task and
    /// its subscriptions end when the handle is dropped.
    pub(crate) async fn start(mut self, subscriptions: Vec<Subscription>) -> AbortOnDropHandle<()> {
        let mut notifications = NotificationStream::new();
        for (registry, subscription) in subscriptions.into_iter().enumerate() {
            self.registries.update(registry, subscription.current());
            notifications.push(notifications_of(registry, subscription));
        }
        self.update_directory().await;
        self.follow(notifications)
    }

    fn follow(mut self, mut notifications: NotificationStream) -> AbortOnDropHandle<()> {
        AbortOnDropHandle::new(tokio::spawn(async move {
            loop {
                tokio::select! {
                    next = notifications.next() => {
                        let Some((registry, notification)) = next else { return };
                        self.registries.update(registry, notification);
                        if !self.update_directory().await {
                            return;
                        }
                    }
                    Some(change) = self.consumer_changes.next() => {
                        self.apply(&change);
                        if change.kind == RuleDocumentKind::Migration && !self.update_directory().await {
                            return;
                        }
                    }
                    Some(change) = self.provider_changes.next() => self.apply(&change),
                }
            }
        }))
    }

    /// Publishes the merged provider list. Returns `false` if the directory no longer exists.
    async fn update_directory(&mut self) -> bool {
        let providers = self.registries.providers(self.rules.migration(), &self.service);
        // A registry that has never responded must not keep providers that the others have removed.
        let providers = providers.or_else(|| self.published.as_ref().map(|_| Arc::default()));
        let has_new_application = self
            .watch_provider_documents(providers.as_deref().unwrap_or_default())
            .await;
        let Some(directory) = self.directory.upgrade() else {
            return false;
        };
        // Rebuilding many rules whenever a provider comes or goes would delay calls.
        let has_new_rules = self.apply_registry_rules() || has_new_application;
        let Some(providers) = providers else {
            // The directory waits for the first notification about providers.
            if has_new_rules {
                self.publish_rules();
            }
            return true;
        };
        if let Some(metrics) = self.observer.metrics() {
            metrics.record_notification(&self.service, providers.len());
            metrics.record_skipped(&self.service, self.registries.skipped());
        }
        self.published = Some(Arc::clone(&providers));
        let list = ProviderList {
            providers,
            awaited: self.registries.awaited(),
            is_being_read: self.registries.is_being_read(),
        };
        directory.update(list, has_new_rules.then(|| self.rules.governance()));
        true
    }

    /// Subscribes to the documents of the providing application if it has changed, and returns whether it has.
    async fn watch_provider_documents(&mut self, providers: &[ServiceUrl]) -> bool {
        let application = providers.first().and_then(|first| first.parameter("application"));
        let Some(application) = application.filter(|application| !application.is_empty()) else {
            return false;
        };
        if self.provider_application.as_deref() == Some(application) {
            return false;
        }
        self.provider_application = Some(application.into());
        self.withdraw_removed(providers, application);
        self.rules.forget_provider_rules();
        self.provider_changes = self.subscribe(&RuleDocumentKind::PROVIDER_KINDS, application).await;
        true
    }

    /// Stops calling providers that are no longer listed. New providers must wait for the rules of `application`.
    fn withdraw_removed(&self, providers: &[ServiceUrl], application: &str) {
        let Some(directory) = self.directory.upgrade() else {
            return;
        };
        let registered: HashSet<_> = providers.iter().collect();
        let published = self.published.iter().flat_map(|list| list.iter());
        let awaited = format!("new providers wait until the rules of their application `{application}` are read");
        let list = ProviderList {
            providers: published.filter(|url| registered.contains(url)).cloned().collect(),
            awaited: Some(awaited.into()),
            is_being_read: true,
        };
        directory.update(list, None);
    }

    /// Applies the rules that registries list as URLs, and returns whether they have changed.
    fn apply_registry_rules(&mut self) -> bool {
        let mut changed = false;
        for category in [Category::Configurators, Category::Routers] {
            let list = self.registries.rules(category);
            if let Some(notes) = list.and_then(|urls| self.rules.update_urls(category, &urls)) {
                changed = true;
                self.warn(notes);
            }
        }
        changed
    }

    /// Subscribes to these documents, applies their current content, and returns a stream of changes.
    async fn subscribe(&mut self, kinds: &[RuleDocumentKind], application: &str) -> RuleChangeStream {
        let Some(config_center) = &self.config_center else {
            return RuleChangeStream::new();
        };
        let (now, changes) = watch_documents(config_center, kinds, application, &self.service).await;
        now.iter().for_each(|change| self.record(change));
        changes
    }

    /// Applies a changed document and publishes the rules.
    fn apply(&mut self, change: &RuleChange) {
        self.record(change);
        self.publish_rules();
    }

    fn record(&mut self, change: &RuleChange) {
        let notes = self.rules.update(change);
        match change.value.text {
            Some(_) => tracing::info!(rule = %change.key, service = %self.service, "rule document loaded"),
            None => tracing::debug!(rule = %change.key, service = %self.service, "rule document does not exist"),
        }
        self.warn(self.observer.observe(change, notes));
    }

    fn publish_rules(&self) {
        if let Some(directory) = self.directory.upgrade() {
            directory.set_governance(self.rules.governance());
        }
    }

    fn warn(&self, notes: Vec<String>) {
        for note in notes {
            tracing::warn!(service = %self.service, "{note}");
        }
    }
}

/// Yields each notification of a subscription together with the index of its registry.
pub(crate) fn notifications_of(
    registry: usize,
    subscription: Subscription,
) -> BoxStream<'static, (usize, Arc<Notification>)> {
    let next = move |mut subscription: Subscription| async move {
        let notification = subscription.changed().await?;
        Some(((registry, notification), subscription))
    };
    stream::unfold(subscription, next).boxed()
}

#[cfg(test)]
mod tests;
