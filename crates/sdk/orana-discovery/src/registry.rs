//! The registry logic that all products share. It keeps registrations and subscriptions alive across failures, and
//! caches results on disk across restarts. It knows no protocol.

use std::path::PathBuf;
use std::sync::Arc;

use orana_core::{Category, Connector, ServiceUrl};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::backend::{ConnectionStatus, RegistryBackend, RegistryBackends};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::metadata_connector::MetadataConnector;
use crate::policy_state::PolicyHandle;
use crate::provider_cache::{EmptyListPolicy, OnEmpty, ProviderCache};
use crate::query::ServiceQuery;
use crate::registration::Registration;
use crate::registry_state::{RegistryPolicy, SubscriptionItem};
use crate::settings::RegistrySettings;
use crate::shared_subscription::SharedSubscription;
use crate::status::ConnectionReport;
use crate::subscription::Subscription;

/// A registry at one address. Cheap to clone. The connection closes with the last clone, registration
/// and subscription.
#[derive(Clone)]
pub struct Registry(pub(crate) Arc<RegistryHandle>);

/// Builds a [`Registry`].
pub struct RegistryBuilder {
    url: ServiceUrl,
    backends: RegistryBackends,
    settings: Option<RegistrySettings>,
    home: Option<PathBuf>,
}

/// Stops the driver when the last reference is dropped.
pub(crate) type RegistryHandle = PolicyHandle<RegistryPolicy>;

impl Registry {
    /// Starts building a registry for `url`: `zookeeper://user:password@host:port?backup=…`,
    /// `memory://name`, …
    pub fn builder(url: &ServiceUrl) -> RegistryBuilder {
        RegistryBuilder {
            url: url.clone(),
            backends: RegistryBackends::built_in(),
            settings: None,
            home: std::env::home_dir(),
        }
    }

    /// Registers a URL and keeps it registered.
    ///
    /// Waits for the result if `check` is on in the settings and in the URL, and the URL has a port.
    /// Otherwise a failed registration is retried in the background.
    ///
    /// # Errors
    /// - With `check`: the registry is unreachable, rejects the URL or fails. The URL is not registered
    ///   then.
    /// - Always: [`RegistryErrorKind::Closed`] and [`RegistryErrorKind::Invalid`].
    pub async fn register(&self, url: &ServiceUrl) -> Result<Registration, RegistryError> {
        let shared = &self.0.shared;
        let (key, progress) = shared.register(url)?;
        // If this future is canceled, dropping the registration unregisters the URL.
        let registration = Registration::new(Arc::clone(&self.0), url.clone(), key);
        // Consumers have no port. Their registration must never keep an application from starting.
        let checked = shared.policy.settings.check && url.flag_or("check", true) && url.port().is_some();
        let until = if checked {
            Instant::now() + shared.policy.settings.timeout
        } else {
            shared.unchecked_deadline()
        };
        match shared.wait(progress, until, checked).await {
            // The long URL would hide the reason, and says nothing about a connection.
            Err(error) if checked && error.kind() == RegistryErrorKind::Unreachable => Err(error),
            Err(error) if checked || error.kind() == RegistryErrorKind::Invalid => {
                Err(error.with_path(url.to_string()))
            }
            _ => Ok(registration),
        }
    }

    /// Registers a URL in the background and keeps it registered. [`Registration::wait_registered`]
    /// waits for the result. Failures are retried.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Closed`] and [`RegistryErrorKind::Invalid`].
    pub fn register_in_background(&self, url: &ServiceUrl) -> Result<Registration, RegistryError> {
        let (key, _) = self.0.shared.register(url)?;
        Ok(Registration::new(Arc::clone(&self.0), url.clone(), key))
    }

    /// Subscribes to the services that match `url`. The first notification is available on return. It
    /// comes from the registry, or from disk if the registry does not respond quickly. Without `check`
    /// it can be [`Freshness::NotReady`](crate::Freshness::NotReady).
    ///
    /// A consumer is also registered, so that other programs see it, unless its URL contains
    /// `register=false`.
    ///
    /// # Errors
    /// - With `check` in the settings and in the URL: the registry rejects the query, or it is unreachable or
    ///   fails and there is no cached result.
    /// - Always: [`RegistryErrorKind::Closed`] and [`RegistryErrorKind::Invalid`].
    pub async fn subscribe(&self, url: &ServiceUrl) -> Result<Subscription, RegistryError> {
        self.subscribe_with(url, None).await
    }

    /// Does the same as [`Registry::subscribe`]. Application-level discovery calls the metadata services of the
    /// providers through `connector`, for example with TLS.
    ///
    /// # Errors
    /// Those of [`Registry::subscribe`].
    pub async fn subscribe_with(
        &self,
        url: &ServiceUrl,
        connector: Option<Arc<dyn Connector>>,
    ) -> Result<Subscription, RegistryError> {
        let shared = &self.0.shared;
        let mut query = ServiceQuery::from_url(url)?;
        query.metadata_connector = connector.map(MetadataConnector);
        let retry = shared.retry_policy(url)?;
        let registration = self.register_consumer(url, &query)?;
        let new = || {
            let policy = EmptyListPolicy {
                on_empty: shared.policy.settings.on_empty,
                grace: shared.policy.settings.recovery_grace,
            };
            SharedSubscription::new(url.clone(), query.clone(), policy)
        };
        let (guard, watch) = self.0.subscribe(query.clone(), retry, new)?;
        let mut subscription = Subscription {
            notifications: watch.value.subscribe(),
            guard: Arc::new(guard),
            _registration: registration.map(Arc::new),
            rejection: None,
        };
        subscription.rejection = self.wait_for_lists(url, &watch).await?;
        subscription.notifications.mark_unchanged();
        Ok(subscription)
    }

    /// Waits until a subscription has its first lists, or until it can go on without them. Returns the error if it
    /// goes on although the registry has rejected it.
    async fn wait_for_lists(
        &self,
        url: &ServiceUrl,
        watch: &SubscriptionItem,
    ) -> Result<Option<RegistryError>, RegistryError> {
        let shared = &self.0.shared;
        let start = Instant::now();
        let quick = shared.wait(watch.progress.subscribe(), shared.unchecked_deadline(), false);
        let Err(mut error) = quick.await else { return Ok(None) };
        if watch.value.known().is_some() {
            return Ok(None);
        }
        let is_rejected = error.kind() == RegistryErrorKind::Rejected;
        if !is_rejected && let Some(snapshot) = shared.load_cached(&watch.key, url).await {
            watch.value.restore(snapshot, Instant::now(), &shared.policy.pool);
            return Ok(None);
        }
        let checked = shared.policy.settings.check && url.flag_or("check", true);
        if checked {
            let until = start + shared.policy.settings.timeout;
            match shared.wait(watch.progress.subscribe(), until, true).await {
                Ok(()) => return Ok(None),
                Err(last) => error = last,
            }
        }
        match checked || error.kind() == RegistryErrorKind::Invalid {
            true => Err(error.with_path(Arc::clone(watch.key.interface()))),
            false => Ok(is_rejected.then_some(error)),
        }
    }

    /// Waits until the registry has answered an existing subscription to `url`: with `check` for `timeout`, otherwise for
    /// `unchecked_limit` or until the first failure.
    #[cfg(feature = "service-discovery-registry")]
    pub(crate) async fn wait_for_answer(
        &self,
        url: &ServiceUrl,
        unchecked_limit: std::time::Duration,
    ) -> Result<(), RegistryError> {
        let (shared, settings) = (&self.0.shared, self.settings());
        let query = ServiceQuery::from_url(url)?;
        let watch = shared.state.lock().watches.find(&query).cloned();
        let progress = watch.ok_or_else(|| shared.closed_error())?.progress.subscribe();
        let limit = match settings.check {
            true => settings.timeout,
            false => settings.timeout.min(unchecked_limit),
        };
        shared.wait(progress, Instant::now() + limit, settings.check).await
    }

    /// Returns the URLs that match `query`, without a subscription. Uses the result of an existing
    /// subscription, otherwise asks the registry. If the registry does not respond, returns the last
    /// result from memory or disk.
    ///
    /// # Errors
    /// The registry does not respond and there is no cached result.
    pub async fn lookup(&self, query: &ServiceQuery) -> Result<Vec<ServiceUrl>, RegistryError> {
        let (urls, _) = self.lookup_readable(query).await?;
        Ok(urls)
    }

    /// Does the same as [`Registry::lookup`], and also returns one error for each service that is missing
    /// because the client may not read it. Only a query for `*` leaves out services.
    ///
    /// # Errors
    /// Those of [`Registry::lookup`].
    pub async fn lookup_readable(
        &self,
        query: &ServiceQuery,
    ) -> Result<(Vec<ServiceUrl>, Vec<RegistryError>), RegistryError> {
        let shared = &self.0.shared;
        let remembered = || {
            let watch = shared.state.lock().watches.find(query).cloned()?;
            Some(watch.value.known()?.urls().cloned().collect::<Vec<_>>())
        };
        let is_fresh = || self.connection_status().borrow().is_connected();
        if let Some(urls) = remembered().filter(|_| is_fresh()) {
            return Ok((urls, Vec::new()));
        }
        let error = match self.request_lookup(query).await {
            Ok(found) => return Ok(found),
            Err(error) => error,
        };
        if let Some(urls) = remembered() {
            return Ok((urls, Vec::new()));
        }
        let subscriber = query.to_url();
        let Some(snapshot) = shared.load_cached(query, &subscriber).await else {
            return Err(error);
        };
        let cache = snapshot.categories.iter().flat_map(|(_, urls)| urls.iter());
        let urls = cache.filter(|url| query.accepts(url)).cloned().collect();
        Ok((urls, Vec::new()))
    }

    /// The status of the connection.
    pub fn connection_status(&self) -> watch::Receiver<ConnectionStatus> {
        self.0.shared.connection_status.clone()
    }

    /// The state of the connection and of the registrations.
    pub fn report(&self) -> ConnectionReport {
        self.0.shared.report()
    }

    /// The address, without credentials.
    pub fn address(&self) -> &str {
        &self.0.shared.address
    }

    /// The settings.
    pub fn settings(&self) -> &RegistrySettings {
        &self.0.shared.policy.settings
    }

    /// Whether all registrations, unregistrations and subscriptions are complete.
    pub fn is_settled(&self) -> bool {
        self.0.shared.state.lock().reconciler.is_settled()
    }

    /// Closes the registry: dynamic URLs are unregistered, subscriptions end, and every later request
    /// fails.
    pub async fn close(&self) {
        self.0.close().await;
    }

    async fn request_lookup(
        &self,
        query: &ServiceQuery,
    ) -> Result<(Vec<ServiceUrl>, Vec<RegistryError>), RegistryError> {
        let shared = &self.0.shared;
        let snapshots = shared.request(shared.policy.backend.lookup(query)).await?;
        let policy = EmptyListPolicy {
            on_empty: OnEmpty::Trust,
            grace: std::time::Duration::ZERO,
        };
        let mut cache = ProviderCache::new(query.clone(), policy);
        let mut rejected = Vec::new();
        for mut snapshot in snapshots {
            rejected.extend(snapshot.rejected.take());
            cache.apply(snapshot, Some(0), Instant::now());
        }
        Ok((cache.notification().urls().cloned().collect(), rejected))
    }

    /// Registers a consumer in the background, so that other programs see it.
    fn register_consumer(&self, url: &ServiceUrl, query: &ServiceQuery) -> Result<Option<Registration>, RegistryError> {
        let consumer = url.protocol() == Some("consumer") || url.parameter("side") == Some("consumer");
        if !consumer || query.any_interface() || !url.flag_or("register", true) {
            return Ok(None);
        }
        let own = url
            .edit()
            .set("category", Category::Consumers.name())
            .set("check", "false")
            .build();
        let (key, _) = self.0.shared.register(&own)?;
        Ok(Some(Registration::new(Arc::clone(&self.0), own, key)))
    }
}

impl RegistryBuilder {
    /// Adds a product, or replaces the implementation of a known one.
    pub fn backend<C>(mut self, scheme: &str, connect: C) -> RegistryBuilder
    where
        C: Fn(&ServiceUrl) -> Result<Arc<dyn RegistryBackend>, RegistryError> + Send + Sync + 'static,
    {
        self.backends = self.backends.with(scheme, connect);
        self
    }

    /// Replaces the table of products.
    pub fn backends(mut self, backends: RegistryBackends) -> RegistryBuilder {
        self.backends = backends;
        self
    }

    /// Sets the policy. The parameters of the URL are ignored then.
    pub fn settings(mut self, settings: RegistrySettings) -> RegistryBuilder {
        self.settings = Some(settings);
        self
    }

    /// The home directory, for the default path of the cache file.
    pub fn home(mut self, home: impl Into<PathBuf>) -> RegistryBuilder {
        self.home = Some(home.into());
        self
    }

    /// Starts to connect and returns immediately. Must be called in a tokio runtime.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the scheme is unknown or a parameter is invalid.
    pub fn build(self) -> Result<Registry, RegistryError> {
        let of_url = self.settings.is_none();
        let mut settings = match self.settings {
            Some(settings) => settings,
            None => RegistrySettings::from_url(&self.url, self.home.as_deref())?,
        };
        // A backend can keep files of its own beside the cache file.
        let file = settings.cache.as_ref().map(|cache| cache.file.to_string_lossy());
        let backend = self.backends.connect(
            &self
                .url
                .edit()
                .extend(file.as_deref().map(|file| ("file", file)))
                .build(),
        )?;
        if of_url && self.url.parameter("recovery-grace").is_none() {
            settings.recovery_grace = settings.recovery_grace.max(backend.recovery_time().unwrap_or_default());
        }
        let status = backend.connection_status();
        let policy = RegistryPolicy::new(settings, backend);
        Ok(Registry(PolicyHandle::start(&self.url, policy, status)))
    }
}
