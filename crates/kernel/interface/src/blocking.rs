//! Runs the expensive parts of a request off the threads that serve clients.

use std::sync::Arc;

use orana_access::{Caller, FairQueue, JobPermit};
use orana_member::panic_policy::spawn_blocking;
use orana_transport::{ApiError, ApiResult};

/// Gives every feature `self.blocking(…)`.
pub trait Blocking<F> {
    /// Runs work that takes longer than a task may block its thread.
    fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&F) -> ApiResult<T> + Send + 'static,
    ) -> impl Future<Output = ApiResult<T>> + Send;
}

impl<F: Send + Sync + 'static> Blocking<F> for Arc<F> {
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&F) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<T> {
        let feature = self.clone();
        spawn_blocking(move || work(&feature))
            .await
            .map_err(ApiError::internal)?
    }
}

/// Waits until a job of this caller may run. Accounts take turns, so none can keep the others waiting.
///
/// # Errors
/// If the server stops.
pub async fn wait_for_turn(queue: &FairQueue, caller: &Caller) -> ApiResult<JobPermit> {
    let permit = queue.acquire(caller.name().to_owned()).await;
    permit.map_err(ApiError::internal)
}
