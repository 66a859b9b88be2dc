//! Runs the expensive parts of a feature's work off the threads that serve clients.

use std::sync::Arc;

use orana_access::Caller;
use orana_member::panic_policy::spawn_blocking;
use orana_transport::{ApiError, ApiResult};

/// Gives every feature `self.run_job(…)` and `self.blocking(…)`.
pub trait Blocking<F> {
    /// Runs the work of a request in the kernel's executor, as [`Caller::run_job`] does. `work` gets the same caller.
    fn run_job<T: Send + 'static>(
        &self,
        caller: &Caller,
        work: impl FnOnce(&F, &Caller) -> ApiResult<T> + Send + 'static,
    ) -> impl Future<Output = ApiResult<T>> + Send;

    /// Runs work at once that no caller can repeat at will: that of a background task, or the refresh of a shared cache.
    fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&F) -> ApiResult<T> + Send + 'static,
    ) -> impl Future<Output = ApiResult<T>> + Send;
}

impl<F: Send + Sync + 'static> Blocking<F> for Arc<F> {
    async fn run_job<T: Send + 'static>(
        &self,
        caller: &Caller,
        work: impl FnOnce(&F, &Caller) -> ApiResult<T> + Send + 'static,
    ) -> ApiResult<T> {
        let feature = self.clone();
        let owner = caller.clone();
        caller.run_job(move || work(&feature, &owner)).await?
    }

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
