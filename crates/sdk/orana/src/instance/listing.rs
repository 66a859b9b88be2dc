//! Keeps a server in the lists of its callers while it is ready, and waits for their caches when it stops. It knows
//! no HTTP.

use std::time::Duration;

use futures_util::stream::{BoxStream, StreamExt};
use orana_core::ServiceUrl;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::health::HealthState;
use super::{InstanceRegistration, ServiceInstance};
use crate::Application;
use crate::setup_error::SetupResult;

/// The entry of one server in the registries of its application.
pub(super) struct InstanceListing {
    pub(super) application: Application,
    pub(super) registries: Vec<ServiceUrl>,
    pub(super) instance: ServiceInstance,
    pub(super) health: HealthState,
    /// How long callers may still use an instance that has left the registry.
    pub(super) drain_time: Duration,
}

impl InstanceListing {
    /// Follows `readiness` until `stop`. Returns when no caller has the instance any more.
    ///
    /// A stop does not interrupt a registration, which the registry may have applied already.
    ///
    /// # Errors
    /// The first registration has failed in a registry without `check=false`.
    pub(super) async fn run(mut self, readiness: BoxStream<'static, bool>, stop: CancellationToken) -> SetupResult<()> {
        let mut readiness = readiness.fuse();
        let mut registration = None;
        let mut left_at = None;
        loop {
            let is_ready = tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Some(latest) = readiness.next() => latest,
            };
            if is_ready && registration.is_none() {
                registration = Some(self.register().await?);
            } else if !is_ready && let Some(registration) = registration.take() {
                left_at = Some(self.unregister(registration).await);
            }
        }
        if let Some(registration) = registration {
            left_at = Some(self.unregister(registration).await);
        }
        if let Some(left_at) = left_at {
            let rest = self.drain_time.saturating_sub(left_at.elapsed());
            tracing::info!("serving for {rest:.0?} more, until the caches of callers have expired");
            sleep(rest).await;
        }
        Ok(())
    }

    async fn register(&mut self) -> SetupResult<InstanceRegistration> {
        let registered = self
            .application
            .register_instance_in(self.registries.clone(), &self.instance);
        let registration = registered.await?;
        // Once the server has started, its readiness must not depend on the registry.
        for url in &mut self.registries {
            *url = url.edit().set("check", false).build();
        }
        self.health.set_ready(true);
        tracing::info!(
            service = self.instance.service(),
            url = self.instance.url(),
            "instance is ready"
        );
        Ok(registration)
    }

    /// Returns the time from which the registries do not list the instance.
    async fn unregister(&self, registration: InstanceRegistration) -> Instant {
        self.health.set_ready(false);
        registration.unregister().await;
        tracing::info!(
            service = self.instance.service(),
            url = self.instance.url(),
            "instance unregistered"
        );
        Instant::now()
    }
}
