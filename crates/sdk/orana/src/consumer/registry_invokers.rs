//! Builds the invokers of a reference: one for each registry, or one for all registries if their lists
//! are merged.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use orana_core::rule::{MigrationSettings, MigrationStep};
use orana_core::{ServiceKey, ServiceUrl};
use orana_discovery::backend::ConnectionStatus;
use orana_discovery::{Freshness, Registry, RegistryError, Subscription};
use tokio::time::{Instant, sleep};

use super::ReferenceBuilder;
use crate::application::{describe_scope, registry_error};
use crate::config::{LayeredConfig, check_parameters};
use crate::governance::{ConsumerRules, DirectoryUpdater, MergedRegistries, RegistrationKind};
use crate::register_mode;
use crate::registry_invoker::RegistryInvoker;
use crate::registry_mode::RegistryMode;
use crate::setup_error::{SetupError, SetupErrorKind, SetupResult};
use crate::typed_settings::Protocol;

/// How often the registries are polled for their first answer.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The subscription of a reference in one registry.
struct RegistrySubscription {
    registry: Registry,
    subscription: Subscription,
    /// Whether it adds the applications of a product to its interfaces.
    is_addition: bool,
}

impl<C> ReferenceBuilder<C> {
    /// The mode in which several registries are combined.
    pub(super) fn registry_mode(
        &self,
        registries: &[(ServiceUrl, Registry)],
        url: &ServiceUrl,
        service: &Arc<ServiceKey>,
    ) -> SetupResult<RegistryMode> {
        let (mode, note) = RegistryMode::resolve(url, registries.iter().map(|(url, _)| url))
            .map_err(|reason| SetupError::invalid(reason).with_subject(service))?;
        if let Some(note) = note {
            tracing::warn!(%service, "{note}");
        }
        Ok(mode)
    }

    /// Creates one invoker for each registry, or one for all if they are merged. The interfaces and the
    /// applications of one product are one registry here. With several registries, one that does not answer
    /// does not block the others; it is used as soon as it answers.
    ///
    /// # Errors
    /// `check` is on and none of the registries answers, or all of them reject the subscription.
    pub(super) async fn registry_invokers(
        &self,
        registries: Vec<(ServiceUrl, Registry)>,
        mode: RegistryMode,
        url: &ServiceUrl,
        service: &Arc<ServiceKey>,
        check: bool,
    ) -> SetupResult<Vec<RegistryInvoker>> {
        let selected = |(url, _): &(ServiceUrl, Registry)| url.flag_or("subscribe", true);
        let selected: Vec<_> = registries.into_iter().filter(selected).collect();
        let products = selected.chunk_by(|(url, _), (next, _)| register_mode::is_same_product(url, next));
        let products: Vec<_> = products.map(<[_]>::to_vec).collect();
        let several = products.len() > 1;
        let groups = match mode {
            RegistryMode::Merge if several => vec![selected],
            _ => products,
        };
        let invokers = groups
            .iter()
            .map(|group| self.registry_invoker(group, url, service, check && !several));
        let (registry_invokers, registry_subscriptions): (Vec<_>, Vec<_>) =
            try_join_all(invokers).await?.into_iter().unzip();
        let registry_subscriptions: Vec<_> = registry_subscriptions.into_iter().flatten().collect();
        if several && check {
            wait_for_any(&registry_subscriptions)
                .await
                .map_err(|reason| SetupError::new(SetupErrorKind::Registry, reason).with_subject(service))?;
        }
        let deciding = registry_subscriptions.iter().filter(|entry| !entry.is_addition);
        Subscription::check_any_allowed(deciding.map(|entry| &entry.subscription))
            .map_err(|error| registry_error(service, error))?;
        Ok(registry_invokers)
    }

    /// Creates the invoker for one registry, or for several with merged lists, and subscribes to
    /// providers and rules.
    async fn registry_invoker(
        &self,
        registries: &[(ServiceUrl, Registry)],
        url: &ServiceUrl,
        service: &Arc<ServiceKey>,
        check: bool,
    ) -> SetupResult<(RegistryInvoker, Vec<RegistrySubscription>)> {
        let application = &self.consumer.application;
        let mut addresses: Vec<_> = registries.iter().map(|(url, _)| url.address()).collect();
        addresses.dedup();
        let products = registries.chunk_by(|(url, _), (next, _)| register_mode::is_same_product(url, next));
        let scopes = products.filter_map(<[_]>::first).map(|(url, _)| provider_scope(url));
        let scope = Vec::from_iter(scopes).join(" or ");
        let directory = Arc::new(self.directory(url, &addresses.join(", ")).with_scope(&scope));
        let rules = ConsumerRules::new(url.host().unwrap_or_default(), self.code_rules.clone());
        let metrics = application.rule_observer.metrics();
        let config_center = application.config_center_for(registries)?;
        let updater_start = DirectoryUpdater::new(
            &directory,
            ServiceKey::clone(service),
            application.name(),
            rules,
            config_center.clone(),
            application.rule_observer.clone(),
            MergedRegistries::new(
                registries
                    .iter()
                    .map(|(url, _)| match register_mode::is_application_registry(url) {
                        true => RegistrationKind::Application,
                        false => RegistrationKind::Interface,
                    }),
                migration_settings(url, &application.layered_config()),
                u32::try_from(RandomState::new().hash_one(()) % 100).unwrap_or_default(),
            ),
        );
        let subscriptions_start = join_all(registries.iter().map(|(registry_url, registry)| async {
            // The registry with the interfaces answers for its product.
            let is_addition = registries.len() > 1 && register_mode::is_application_registry(registry_url);
            // A consumer that only explains must stay invisible to other programs.
            let registers = self.consumer.connects && registry_url.flag_or("register", true) && !is_addition;
            let query = subscription_url(url, check && !is_addition, registers);
            let subscription = if register_mode::is_application_registry(registry_url) {
                registry
                    .subscribe_with(&query, self.consumer.tls_connector.clone())
                    .await
            } else {
                registry.subscribe(&query).await
            };
            if let Some(metrics) = metrics.filter(|_| !is_addition) {
                let answered = |subscription: &Subscription| subscription.current().freshness != Freshness::NotReady;
                metrics.record_subscription(service, subscription.as_ref().is_ok_and(answered));
            }
            let subscription = subscription?;
            Ok::<_, RegistryError>(RegistrySubscription {
                registry: registry.clone(),
                subscription,
                is_addition,
            })
        }));
        let (updater, registry_subscriptions) = tokio::join!(updater_start, subscriptions_start);
        let registry_subscriptions: Vec<RegistrySubscription> = registry_subscriptions
            .into_iter()
            .collect::<Result<_, _>>()
            .map_err(|error| registry_error(service, error))?;
        let subscriptions: Vec<_> = registry_subscriptions
            .iter()
            .map(|entry| entry.subscription.clone())
            .collect();
        let updater_guard = updater.start(subscriptions.clone()).await;
        let registry_invoker = RegistryInvoker {
            registry_url: registries.first().map(|(url, _)| url.clone()),
            invoker: self.cluster_invoker(directory, url, service)?,
            registries: registries.iter().map(|(_, registry)| registry.clone()).collect(),
            subscriptions,
            _updater: Some(updater_guard),
            _config_center: config_center,
        };
        Ok((registry_invoker, registry_subscriptions))
    }

    /// Creates the invoker for providers with fixed addresses.
    pub(super) fn direct_invoker(&self, url: &ServiceUrl, service: &Arc<ServiceKey>) -> SetupResult<RegistryInvoker> {
        let directory = Arc::new(self.directory(url, "a fixed list"));
        let rules = ConsumerRules::new(url.host().unwrap_or_default(), self.code_rules.clone());
        directory.set_governance(rules.governance());
        directory.notify(self.direct_urls(service)?);
        Ok(RegistryInvoker {
            registry_url: None,
            invoker: self.cluster_invoker(directory, url, service)?,
            registries: Vec::new(),
            subscriptions: Vec::new(),
            _updater: None,
            _config_center: None,
        })
    }

    /// The fixed addresses as provider URLs, in the form in which a registry would list them.
    fn direct_urls(&self, service: &ServiceKey) -> SetupResult<Arc<[ServiceUrl]>> {
        let provider = |text: &String| {
            let whole = match text.contains("://") {
                true => text.clone(),
                false if self.service.needs_triple() || self.protocol == Some(Protocol::Triple) => {
                    format!("tri://{text}")
                }
                false => format!("dubbo://{text}"),
            };
            let url = ServiceUrl::parse(&whole).map_err(|error| {
                SetupError::invalid(format!("invalid provider address `{text}`: {error}")).with_subject(service)
            })?;
            check_parameters(&url).map_err(|reason| {
                SetupError::invalid(reason)
                    .with_subject(service)
                    .with_address(url.address())
            })?;
            // A path in the address is the provider's own (`contextpath`, `path`).
            let path = url.path().unwrap_or(service.interface()).to_owned();
            let mut url = url.edit().path(&path).set("interface", service.interface());
            if let Some(group) = service.group().filter(|group| *group != "*") {
                url = url.set_if_absent("group", group);
            }
            if let Some(version) = service.version().filter(|version| *version != "*") {
                url = url.set_if_absent("version", version);
            }
            Ok(url.build())
        };
        self.direct.iter().map(provider).collect()
    }
}

/// Where a registry looks up Dubbo providers.
fn provider_scope(registry: &ServiceUrl) -> String {
    match registry.parameter("registry") {
        Some(product) if register_mode::is_application_registry(registry) => {
            describe_scope(&registry.edit().protocol(product).build(), "services")
        }
        _ => describe_scope(registry, "dubbo"),
    }
}

/// How this program selects among several kinds of registrations, without a rule.
fn migration_settings(url: &ServiceUrl, layered_config: &LayeredConfig) -> MigrationSettings {
    let parameter = |key| url.parameter(key).filter(|value| !value.is_empty());
    let property = |key| layered_config.property(key).map(|(value, _)| value);
    let step = parameter("migration.step")
        .or_else(|| property("dubbo.application.migration.step"))
        .or_else(|| property("dubbo.application.service-discovery.migration"));
    let threshold = parameter("migration.threshold").or_else(|| property("dubbo.application.migration.threshold"));
    MigrationSettings {
        step: step.and_then(MigrationStep::from_name),
        threshold: threshold.and_then(|text| text.parse().ok()),
        // Dubbo's spelling.
        proportion: parameter("migration.promotion").and_then(|text| text.parse().ok()),
        force: parameter("migration.force").map(|text| text.eq_ignore_ascii_case("true")),
    }
}

/// The subscription URL: the consumer's URL with all categories that affect calls. The registry also
/// registers the consumer, unless `register` is `false`. As in Dubbo, only rules see `register.ip`; the
/// registered URL has it as its host.
fn subscription_url(url: &ServiceUrl, check: bool, register: bool) -> ServiceUrl {
    let query = url
        .edit()
        .remove("register.ip")
        .set("category", "providers,configurators,routers")
        .set("check", check);
    match register {
        true => query.build(),
        false => query.set("register", false).build(),
    }
}

/// Waits until one of several registries has answered. If `check` is off for all of them, returns at
/// once.
///
/// # Errors
/// No registry has answered in time, or all registries with `check=true` refuse the connection. The
/// limit is the longest timeout of the registries with `check=true`. The text gives the reason for each
/// registry.
async fn wait_for_any(registry_subscriptions: &[RegistrySubscription]) -> Result<(), String> {
    let checked = || {
        registry_subscriptions
            .iter()
            .filter(|entry| entry.registry.settings().check)
    };
    let Some(timeout) = checked().map(|entry| entry.registry.settings().timeout).max() else {
        return Ok(());
    };
    let deadline = Instant::now() + timeout;
    loop {
        let has_responded =
            |entry: &RegistrySubscription| entry.subscription.current().freshness != Freshness::NotReady;
        if registry_subscriptions.iter().any(has_responded) {
            return Ok(());
        }
        let is_rejected = |entry: &RegistrySubscription| {
            matches!(
                *entry.registry.connection_status().borrow(),
                ConnectionStatus::Rejected { .. }
            )
        };
        if checked().all(is_rejected) || Instant::now() >= deadline {
            let reason: Vec<_> = registry_subscriptions
                .iter()
                .map(|entry| unavailable_reason(&entry.registry))
                .collect();
            return Err(format!("no registry is responding: {}", reason.join("; ")));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Why a registry has not answered.
fn unavailable_reason(registry: &Registry) -> String {
    let address = registry.address();
    match &*registry.connection_status().borrow() {
        ConnectionStatus::Rejected { reason } => {
            format!("{address} refuses the connection: {reason}")
        }
        ConnectionStatus::Disconnected { reason } => format!("{address} is unreachable: {reason}"),
        ConnectionStatus::Connecting | ConnectionStatus::Connected { .. } => {
            format!("{address} did not respond in time")
        }
    }
}
