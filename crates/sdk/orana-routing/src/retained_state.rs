//! State of one service or one provider that survives a change of its URL.
//!
//! An override that changes a parameter rebuilds all filters and circuit breakers. The new ones continue
//! from this state, as with `org.apache.dubbo.rpc.RpcStatus`, whose counters are keyed by
//! `protocol://host:port/path`. Here, group and version belong to the key as well.
//!
//! Limits and settings come from the URL. New values apply to the existing counters.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;

/// State of one service or provider, kept as long as it exists.
///
/// Each filter, and the circuit breakers, add a value of a type that only they know.
#[derive(Default)]
pub struct RetainedState(Mutex<Vec<Arc<dyn Any + Send + Sync>>>);

impl RetainedState {
    /// Returns the value of type `T`. If there is none, creates it with `make`.
    ///
    /// Takes a lock: for use when a filter is built, not for each call.
    pub(crate) fn get_or_insert_with<T: Any + Send + Sync>(&self, make: impl FnOnce() -> T) -> Arc<T> {
        let mut values = self.0.lock();
        let known = values.iter().find_map(|value| Arc::clone(value).downcast().ok());
        known.unwrap_or_else(|| {
            let value = Arc::new(make());
            values.push(Arc::<T>::clone(&value));
            value
        })
    }
}

impl fmt::Debug for RetainedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RetainedState").finish_non_exhaustive()
    }
}
