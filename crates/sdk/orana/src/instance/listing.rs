//! Keeps a server in the lists of its callers while it is ready, and waits for their caches when it stops. It knows
//! no HTTP.

use std::time::Duration;

use futures_util::stream::{BoxStream, StreamExt};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::health::HealthState;
use super::{InstanceRegistration, ServiceInstance};
use crate::Application;
use crate::setup_error::SetupResult;

const RETRY_DELAY: Duration = Duration::from_secs(2);

/// The entry of one server in the registries of its application.
pub(super) struct InstanceListing {
    pub(super) application: Application,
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
    /// The first registration has failed. Later ones are repeated.
    pub(super) async fn run(self, readiness: BoxStream<'static, bool>, stop: CancellationToken) -> SetupResult<()> {
        let mut readiness = readiness.fuse();
        let mut is_ready = false;
        let mut registration = None;
        let mut left_at = None;
        loop {
            let has_failed = is_ready && registration.is_none();
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Some(latest) = readiness.next() => is_ready = latest,
                () = sleep(RETRY_DELAY), if has_failed => {}
            }
            if is_ready && registration.is_none() {
                match self.register().await {
                    Ok(new) => registration = Some(new),
                    Err(error) if left_at.is_none() => return Err(error),
                    Err(error) => tracing::warn!(%error, "cannot register the instance again; retrying"),
                }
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

    async fn register(&self) -> SetupResult<InstanceRegistration> {
        let registration = self.application.register_instance(&self.instance).await?;
        self.health.set_ready(true);
        tracing::info!(
            service = self.instance.service(),
            url = self.instance.url(),
            "instance registered"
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
