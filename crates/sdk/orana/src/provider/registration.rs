//! Registers a service and keeps it registered while its URL changes.
//!
//! At the start, one successful registry is enough; the others are retried in the background.

use std::time::Duration;

use futures_util::future::FutureExt;
use futures_util::stream::{FuturesUnordered, StreamExt};
use orana_core::ServiceUrl;
use orana_discovery::{Registration, Registry, RegistryError};
use orana_routing::telemetry::Metrics;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};

use crate::setup_error::{SetupError, SetupErrorKind, SetupResult};

/// How long the start waits for the other registries after the first one has succeeded.
const OTHER_REGISTRIES_TIMEOUT: Duration = Duration::from_secs(1);

/// Registers `url` in these registries. Returns the registrations, each with its registry.
///
/// # Errors
/// All registries failed, and `check` is on for at least one of them. Nothing stays registered then.
pub(super) async fn register(url: &ServiceUrl, registries: &[Registry]) -> SetupResult<Vec<(Registry, Registration)>> {
    if let [only] = registries {
        let registration = only.register(url).await.map_err(|error| registry_error(url, error))?;
        return Ok(vec![(only.clone(), registration)]);
    }
    let mut registrations = Vec::new();
    for registry in registries {
        let registration = registry
            .register_in_background(url)
            .map_err(|error| registry_error(url, error))?;
        registrations.push((registry.clone(), registration));
    }
    // These calls report errors as a single registry would. The registrations in `registrations` stay
    // whatever the result is.
    let mut pending: FuturesUnordered<_> = registries
        .iter()
        .map(|registry| async { registry.register(url).await.map(drop) })
        .collect();
    let is_there = |registrations: &[(Registry, Registration)]| registrations.iter().any(is_registered);
    let mut failures = Vec::new();
    let mut deadline = None;
    loop {
        tokio::select! {
            outcome = pending.next() => match outcome {
                Some(Ok(())) => {}
                Some(Err(error)) => failures.push(error),
                None => break,
            },
            () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => break,
        }
        if deadline.is_none() && is_there(&registrations) {
            deadline = Some(Instant::now() + OTHER_REGISTRIES_TIMEOUT);
        }
    }
    drop(pending);
    if !is_there(&registrations) {
        return match combine_errors(url, failures) {
            Some(error) => Err(error),
            // `check` is off for all registries.
            None => Ok(registrations),
        };
    }
    for entry in &registrations {
        if !is_registered(entry) {
            let (registry, _) = entry;
            tracing::warn!(
                registry = registry.address(),
                service = url.path().unwrap_or_default(),
                "service is not registered in this registry yet; retrying in the background"
            );
        }
    }
    Ok(registrations)
}

/// Whether the registry has confirmed the registration.
fn is_registered((_, registration): &(Registry, Registration)) -> bool {
    registration.wait_registered().now_or_never() == Some(true)
}

/// Records the outcome of registering `url` in `metrics`, once per registry.
pub(super) fn record_metrics(
    url: &ServiceUrl,
    outcome: &SetupResult<Vec<(Registry, Registration)>>,
    metrics: &Metrics,
) {
    let Some(service) = url.service_key() else {
        return;
    };
    match outcome {
        Ok(registrations) => registrations
            .iter()
            .for_each(|entry| metrics.record_registration(&service, is_registered(entry))),
        Err(_) => metrics.record_registration(&service, false),
    }
}

/// One error with the messages of all failures. Its source is the first failure.
fn combine_errors(url: &ServiceUrl, mut failures: Vec<RegistryError>) -> Option<SetupError> {
    let all = failures.clone();
    failures.retain(|failure| !all.iter().any(|other| repeats(failure, other)));
    let messages: Vec<_> = failures.iter().map(ToString::to_string).collect();
    let first = failures.into_iter().next()?;
    Some(register_error(url, &messages.join("; ")).with_source(first))
}

/// Whether `failure` is that of the registration of the application, at the server where `other` has failed alike.
/// The program has named that server only once.
fn repeats(failure: &RegistryError, other: &RegistryError) -> bool {
    let Some(server) = failure.address().strip_prefix("service-discovery-registry://") else {
        return false;
    };
    let is_same_server = other.address().rsplit("://").next() == Some(server);
    is_same_server && other.address() != failure.address() && other.kind() == failure.kind()
}

fn registry_error(url: &ServiceUrl, error: RegistryError) -> SetupError {
    register_error(url, &error.to_string()).with_source(error)
}

fn register_error(url: &ServiceUrl, why: &str) -> SetupError {
    const FAILURE: &str = "cannot register";
    // Most backends begin with these words themselves.
    let message = if why.starts_with(FAILURE) {
        why.to_owned()
    } else {
        format!("{FAILURE}: {why}")
    };
    SetupError::new(SetupErrorKind::Registry, message).with_subject(url.path().unwrap_or_default())
}

/// Keeps the registration in `registry` equal to the URL in `desired`, starting with `registration`.
/// Returns the current registration when the sender of `desired` is dropped.
///
/// A changed URL is registered first. The old URL is removed after the registry has accepted the new
/// one, so that consumers never see a list without the service. (Dubbo removes the old URL first.) While
/// the registry rejects or does not answer, the old URL stays registered. The registry client retries
/// both steps.
pub(super) async fn maintain(
    registry: Registry,
    mut registration: Registration,
    mut desired: watch::Receiver<ServiceUrl>,
) -> Registration {
    loop {
        let url = desired.borrow_and_update().clone();
        let next = match url == *registration.url() {
            true => None,
            false => match registry.register_in_background(&url) {
                Ok(next) => Some(next),
                Err(error) => {
                    tracing::warn!(%error, registry = registry.address(), "cannot register the changed service; the previous registration stays");
                    None
                }
            },
        };
        let Some(next) = next else {
            match desired.changed().await {
                Ok(()) => continue,
                Err(_) => return registration,
            }
        };
        tokio::select! {
            settled = next.wait_registered() => match settled {
                // Dropping the old registration removes it in the background.
                true => registration = next,
                false => return registration,
            },
            changed = desired.changed() => if changed.is_err() {
                return registration;
            },
        }
    }
}

/// Registers after `delay` (parameter `delay` of a service), then behaves like [`maintain`]. Registers
/// nothing if the sender of `desired` is dropped earlier.
pub(super) async fn maintain_after(
    delay: Duration,
    registry: Registry,
    mut desired: watch::Receiver<ServiceUrl>,
) -> Option<Registration> {
    tokio::select! {
        () = sleep(delay) => {}
        () = async { while desired.changed().await.is_ok() {} } => return None,
    }
    let url = desired.borrow().clone();
    match registry.register_in_background(&url) {
        Ok(registration) => Some(maintain(registry, registration, desired).await),
        Err(error) => {
            tracing::warn!(%error, registry = registry.address(), "cannot register the service");
            None
        }
    }
}

#[cfg(test)]
mod tests;
