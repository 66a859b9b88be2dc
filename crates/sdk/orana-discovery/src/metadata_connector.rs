//! How a subscriber reaches the metadata services of providers, if that differs from plain text.

use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use orana_core::Connector;

/// The connector of a consumer. Two are equal if they are the same object, because a connector does not show its
/// certificates.
#[derive(Clone)]
pub(crate) struct MetadataConnector(pub(crate) Arc<dyn Connector>);

impl PartialEq for MetadataConnector {
    fn eq(&self, other: &MetadataConnector) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for MetadataConnector {}

impl Hash for MetadataConnector {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.0).cast::<()>().hash(state);
    }
}

impl fmt::Debug for MetadataConnector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MetadataConnector")
    }
}
