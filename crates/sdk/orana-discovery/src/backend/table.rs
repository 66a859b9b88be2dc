//! The table of backends by URL scheme.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use orana_core::ServiceUrl;

use super::{BACKENDS, BackendEntry, CheckFn, RegistryBackend};
use crate::error::{RegistryError, RegistryErrorKind};

/// Schemes whose backend is a cargo feature of the same name.
const OPTIONAL_SCHEMES: [&str; 8] = [
    "dubbo",
    "eureka",
    "multicast",
    "nacos",
    "orana",
    "redis",
    "service-discovery-registry",
    "zookeeper",
];

type SharedConnectFn<B> = Arc<dyn Fn(&ServiceUrl) -> Result<Arc<B>, RegistryError> + Send + Sync>;

/// The registry backends: [`BACKENDS`] and those added by the program.
pub type RegistryBackends = BackendTable<dyn RegistryBackend>;

/// Backends by URL scheme. Cheap to clone. `B` is the trait of the backends.
pub struct BackendTable<B: ?Sized + 'static>(Arc<BTreeMap<String, BackendRow<B>>>);

struct BackendRow<B: ?Sized> {
    connect: SharedConnectFn<B>,
    check: CheckFn,
}

impl RegistryBackends {
    /// The built-in backends.
    pub fn built_in() -> RegistryBackends {
        BackendTable::from_entries(BACKENDS)
    }
}

impl<B: ?Sized + 'static> BackendTable<B> {
    /// Builds a table from built-in entries.
    pub(crate) fn from_entries(rows: &[BackendEntry<B>]) -> BackendTable<B> {
        let row = |entry: &BackendEntry<B>| {
            let row = BackendRow {
                connect: Arc::new(entry.connect),
                check: entry.check,
            };
            (entry.scheme.to_owned(), row)
        };
        BackendTable(Arc::new(rows.iter().map(row).collect()))
    }

    /// Adds a backend, or replaces the one for this scheme.
    pub fn with<C>(self, scheme: &str, connect: C) -> BackendTable<B>
    where
        C: Fn(&ServiceUrl) -> Result<Arc<B>, RegistryError> + Send + Sync + 'static,
    {
        let mut table = Arc::unwrap_or_clone(self.0);
        let row = BackendRow {
            connect: Arc::new(connect),
            check: |_| Ok(()),
        };
        table.insert(scheme.to_owned(), row);
        BackendTable(Arc::new(table))
    }

    /// Whether there is a backend for `scheme`.
    pub fn supports(&self, scheme: &str) -> bool {
        self.0.contains_key(scheme)
    }

    /// Creates the backend for `url`, which starts to connect.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the scheme is unknown, and the errors of the backend.
    pub fn connect(&self, url: &ServiceUrl) -> Result<Arc<B>, RegistryError> {
        (self.row(url)?.connect)(url)
    }

    /// Checks `url` without a connection. Of an added backend, only the scheme is known.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] if the scheme is unknown, or a server or a parameter is invalid.
    pub fn check(&self, url: &ServiceUrl) -> Result<(), RegistryError> {
        (self.row(url)?.check)(url)
    }

    fn row(&self, url: &ServiceUrl) -> Result<&BackendRow<B>, RegistryError> {
        let scheme = url.protocol().unwrap_or_default();
        let Some(row) = self.0.get(scheme) else {
            let supported = self.0.keys().map(String::as_str).collect::<Vec<_>>().join("`, `");
            let message = if OPTIONAL_SCHEMES.contains(&scheme) && !BACKENDS.iter().any(|entry| entry.scheme == scheme)
            {
                format!("support for `{scheme}` is not compiled in; enable the cargo feature `{scheme}`")
            } else {
                format!("unknown registry scheme `{scheme}`; supported: `{supported}`")
            };
            return Err(RegistryError::new(RegistryErrorKind::Invalid, url.address(), message));
        };
        Ok(row)
    }
}

impl<B: ?Sized> Clone for BackendRow<B> {
    fn clone(&self) -> BackendRow<B> {
        BackendRow {
            connect: Arc::clone(&self.connect),
            check: self.check,
        }
    }
}

impl<B: ?Sized + 'static> Clone for BackendTable<B> {
    fn clone(&self) -> BackendTable<B> {
        BackendTable(Arc::clone(&self.0))
    }
}

impl<B: ?Sized + 'static> fmt::Debug for BackendTable<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}
