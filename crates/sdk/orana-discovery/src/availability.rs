//! Waits for an unavailable registry or config center, and creates the errors about it.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

use crate::backend::ConnectionStatus;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::item_table::ItemProgress;
use crate::policy_state::{PolicyState, ProductPolicy};

impl<P: ProductPolicy> PolicyState<P> {
    /// Waits for an item until `until`. With `patient`, transient errors are ignored until then. Without
    /// it, the first error ends the wait.
    ///
    /// # Errors
    /// The item failed, or the wait timed out.
    pub(crate) async fn wait(
        &self,
        mut progress: watch::Receiver<ItemProgress>,
        until: Instant,
        patient: bool,
    ) -> Result<(), RegistryError> {
        let mut status = self.connection_status.clone();
        let mut last = None;
        loop {
            match progress.borrow_and_update().clone() {
                ItemProgress::Settled | ItemProgress::Gone => return Ok(()),
                ItemProgress::Pending => {}
                ItemProgress::Failed { error, will_retry } => {
                    use RegistryErrorKind::{TimedOut, Unreachable};
                    if !(patient && will_retry && matches!(error.kind(), TimedOut | Unreachable)) {
                        return Err(error);
                    }
                    last = Some(error);
                }
            }
            match &*status.borrow_and_update() {
                ConnectionStatus::Rejected { reason } => {
                    return Err(self.error(RegistryErrorKind::Rejected, reason.clone()));
                }
                ConnectionStatus::Disconnected { reason } if !patient => {
                    return Err(self.error(RegistryErrorKind::Unreachable, reason.clone()));
                }
                _ => {}
            }
            tokio::select! {
                changed = progress.changed() => changed.map_err(|_| self.closed_error())?,
                Ok(()) = status.changed() => {}
                () = sleep_until(until) => return Err(last.unwrap_or_else(|| self.unavailable_error())),
            }
        }
    }

    /// Waits for the connection, then runs a request with the timeout of the settings.
    pub(crate) async fn request<T>(
        &self,
        request: impl Future<Output = Result<T, RegistryError>>,
    ) -> Result<T, RegistryError> {
        drop(self.lock_open()?);
        let mut status = self.connection_status.clone();
        let decided = status.wait_for(|status| *status != ConnectionStatus::Connecting);
        let decided = timeout(self.policy.timeout(), decided).await;
        if !decided.is_ok_and(|status| status.is_ok_and(|status| status.is_connected())) {
            return Err(self.unavailable_error());
        }
        self.with_timeout(request).await
    }

    /// Runs a request with the timeout of the settings.
    pub(crate) async fn with_timeout<T>(
        &self,
        request: impl Future<Output = Result<T, RegistryError>>,
    ) -> Result<T, RegistryError> {
        let limit = self.policy.timeout();
        timeout(limit, request).await.unwrap_or_else(|_| {
            let message = format!("no response from the {} within {limit:?}", P::PRODUCT);
            Err(self.error(RegistryErrorKind::TimedOut, message))
        })
    }

    /// The deadline of an unchecked request. The caller waits briefly, so that a quick success is
    /// visible on return. While disconnected, the time counts from the disconnect: a program with a
    /// hundred services waits for an unreachable registry only once.
    pub(crate) fn unchecked_deadline(&self) -> Instant {
        let is_up = self.connection_status.borrow().is_connected();
        let down_since = self.state.lock().disconnected_since.filter(|_| !is_up);
        let max_wait = self.policy.timeout().min(Duration::from_millis(500));
        down_since.unwrap_or_else(Instant::now) + max_wait
    }

    pub(crate) fn closed_error(&self) -> RegistryError {
        let message = format!("the {} was closed by this application", P::PRODUCT);
        self.error(RegistryErrorKind::Closed, message)
    }

    /// The error for a request that gets no response now.
    fn unavailable_error(&self) -> RegistryError {
        let product = P::PRODUCT;
        let (kind, message) = match &*self.connection_status.borrow() {
            ConnectionStatus::Rejected { reason } => (
                RegistryErrorKind::Rejected,
                format!("the {product} refuses the connection: {reason}"),
            ),
            status => {
                let message = match status {
                    ConnectionStatus::Disconnected { reason } => format!("cannot connect to the {product}: {reason}"),
                    ConnectionStatus::Connecting => format!("cannot connect to the {product} in time"),
                    _ => format!("no response from the {product} in time"),
                };
                (RegistryErrorKind::Unreachable, message)
            }
        };
        self.error(kind, message)
    }
}
