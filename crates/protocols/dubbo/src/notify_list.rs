//! The complete result of a query, encoded once for all of its subscribers.

use std::sync::{Arc, OnceLock};

use orana_core::{EncodedArguments, ServiceUrl};
use orana_rpc::encode_arguments;
use orana_wire::dubbo::url::{JavaPackage, UrlList};

/// The argument of `NotifyListener.notify`. Two lists are equal if they have the same interface and URLs.
#[derive(Debug)]
pub(crate) struct NotifyList {
    /// The interface, as the name of its node.
    pub(crate) interface_node: Arc<str>,
    urls: Vec<ServiceUrl>,
    /// Number of registered URLs. The URLs behind them are `empty://` URLs.
    registered: usize,
    /// One encoding for each Java package of Dubbo.
    encoded: [OnceLock<Option<EncodedArguments>>; 2],
}

impl NotifyList {
    /// Creates the list from the registered URLs and the `empty://` URLs.
    pub(crate) fn new(service: Arc<str>, registered: Vec<ServiceUrl>, empty: Vec<ServiceUrl>) -> NotifyList {
        let count = registered.len();
        let mut urls = registered;
        urls.extend(empty);
        NotifyList {
            interface_node: service,
            urls,
            registered: count,
            encoded: Default::default(),
        }
    }

    /// All URLs.
    pub(crate) fn urls(&self) -> &[ServiceUrl] {
        &self.urls
    }

    /// The registered URLs.
    pub(crate) fn registered(&self) -> &[ServiceUrl] {
        self.urls.get(..self.registered).unwrap_or_default()
    }

    /// The list in encoded form, created on first use. `None` if it cannot be encoded.
    pub(crate) fn encoded(&self, package: JavaPackage) -> Option<&EncodedArguments> {
        let [apache, alibaba] = &self.encoded;
        let encoding = match package {
            JavaPackage::Apache => apache,
            JavaPackage::Alibaba => alibaba,
        };
        let urls = &self.urls;
        encoding
            .get_or_init(|| encode_arguments(|arguments| arguments.push(&UrlList { urls, package })).ok())
            .as_ref()
    }
}

impl PartialEq for NotifyList {
    fn eq(&self, other: &NotifyList) -> bool {
        self.interface_node == other.interface_node && self.urls == other.urls
    }
}
