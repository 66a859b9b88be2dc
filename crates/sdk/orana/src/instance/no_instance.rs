//! The error of a request for which there is no instance.

use std::fmt;
use std::sync::Arc;

use orana_core::ServiceUrl;

use crate::application::describe_scope;
use crate::{Error, ErrorCode};

/// A service has no instance that can be called. The text says where the SDK has looked.
///
/// `?` converts it into an [`Error`] with the code [`Network`](ErrorCode::Network).
#[derive(Clone, PartialEq, Eq)]
pub struct NoInstanceError {
    pub(super) service: Arc<ServiceLocation>,
    pub(super) reason: NoInstanceReason,
}

/// Why there is no instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NoInstanceReason {
    /// The registry lists no healthy instance.
    NotListed,
    /// All instances have the weight 0.
    ZeroWeight,
    /// The registry has not answered since the program started, and the cache file has no list.
    NoAnswer,
}

/// Where a service is looked up.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ServiceLocation {
    pub(super) name: String,
    /// Each registry with the namespace and the group, as far as the product has them.
    scope: String,
}

impl ServiceLocation {
    pub(crate) fn new(name: &str, registries: &[ServiceUrl]) -> ServiceLocation {
        ServiceLocation {
            name: name.to_owned(),
            scope: Vec::from_iter(registries.iter().map(|url| describe_scope(url, "services"))).join(" or "),
        }
    }
}

impl NoInstanceError {
    /// The name of the service.
    pub fn service(&self) -> &str {
        &self.service.name
    }

    /// Why there is no instance.
    pub fn reason(&self) -> NoInstanceReason {
        self.reason
    }
}

impl fmt::Display for NoInstanceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let advice = match self.reason {
            NoInstanceReason::NotListed => "check that the service is running and healthy, and that it registers there",
            NoInstanceReason::ZeroWeight => "all have the weight 0; raise the weight of one",
            NoInstanceReason::NoAnswer => "the registry has not provided a list yet, and none is cached",
        };
        write!(
            f,
            "no instance of `{}` in {}: {advice}",
            self.service.name, self.service.scope
        )
    }
}

/// `main` prints this form, so it is a sentence, too.
impl fmt::Debug for NoInstanceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NoInstanceError({self})")
    }
}

impl std::error::Error for NoInstanceError {}

impl From<NoInstanceError> for Error {
    fn from(error: NoInstanceError) -> Error {
        Error::new(ErrorCode::Network, error.to_string()).with_source(error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_names_the_namespace_and_the_group() {
        for (registry, expected) in [
            (
                "orana://me:pw@h:1",
                "namespace `public`, group `DEFAULT_GROUP` of orana://h:1",
            ),
            (
                "nacos://h:1?namespace=dev&group=SHOP",
                "namespace `dev`, group `SHOP` of nacos://h:1",
            ),
            ("zookeeper://h:1", "`/services` of zookeeper://h:1"),
            ("eureka://h:1", "eureka://h:1"),
        ] {
            let error = NoInstanceError {
                service: Arc::new(ServiceLocation::new("pay", &[ServiceUrl::parse(registry).unwrap()])),
                reason: NoInstanceReason::NotListed,
            };
            let text = error.to_string();
            assert!(
                text.starts_with(&format!("no instance of `pay` in {expected}: ")),
                "{text}"
            );
        }
    }
}
