//! The service URL `protocol://user:password@host:port/path?key=value&…`, the format of every entry in a
//! Dubbo registry (`org.apache.dubbo.common.URL`).
//!
//! ```text
//!   text ──parse──▶ parts ◀──build── builder
//!                     │
//!                     ▼
//!   shared parts (equal for all providers of a service) + instance text + port = ServiceUrl ──print──▶ text
//! ```
//!
//! Values are stored unescaped. The text form escapes only characters that would end the part they are in. A
//! ZooKeeper node name is the whole text, percent-encoded once. A value that is itself a URL or a rule is
//! encoded and decoded by the code that knows its key.

mod address;
mod builder;
mod normalized_parts;
mod parse;
mod pool;
mod print;
mod secrets;
mod shared_parts;
#[cfg(test)]
mod tests;
mod typed_parameters;
mod url_parts;

use std::hash::{Hash, Hasher};
use std::sync::Arc;

pub use self::builder::UrlBuilder;
use self::normalized_parts::NormalizedParts;
pub use self::pool::UrlPool;
pub use self::secrets::mask_credentials;
use self::shared_parts::SharedUrlParts;
pub use self::typed_parameters::ParameterError;
pub use self::url_parts::UrlParts;
use crate::key::ServiceKey;
use crate::percent;
use crate::registry::Category;

/// An immutable service URL. Cloning is cheap. Two URLs are equal if all their parts are equal.
#[derive(Clone)]
pub struct ServiceUrl(Arc<UrlFields>);

/// A text that is not a service URL, with the byte offset of the fault. For a node name the offset refers to
/// the decoded text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UrlError {
    /// The text is empty or contains only separators: `/`, `?`.
    #[error("the url is empty")]
    Empty,
    /// The text is longer than [`ServiceUrl::MAX_BYTES`].
    #[error("the url has {bytes} bytes, the limit is {}", ServiceUrl::MAX_BYTES)]
    TooLong {
        /// The length of the text.
        bytes: usize,
    },
    /// There are more than [`ServiceUrl::MAX_PARAMETERS`] parameters.
    #[error(
        "the parameter at {at} exceeds the limit of {} parameters",
        ServiceUrl::MAX_PARAMETERS
    )]
    TooManyParameters {
        /// The offset of the first parameter over the limit.
        at: usize,
    },
    /// There is no protocol before `://` or `:/`.
    #[error("the protocol before `:/` is missing at {at}")]
    MissingProtocol {
        /// The offset at which it is expected.
        at: usize,
    },
    /// There is a password but no user.
    #[error("the user before the password is missing at {at}")]
    MissingUser {
        /// The offset at which it is expected.
        at: usize,
    },
    /// The user or the password contains a `#`, which ends the address.
    #[error("user and password must not contain the `#` at {at}, write `#` as `%23`")]
    HashInCredentials {
        /// The offset of the `#`.
        at: usize,
    },
    /// The text after the last `:` of the address is not a port.
    #[error("the port at {at} is not a number up to 65535")]
    Port {
        /// The offset of the port.
        at: usize,
    },
    /// The node name cannot be percent-decoded.
    #[error(transparent)]
    Escape(#[from] percent::DecodeError),
}

/// The content of a [`ServiceUrl`], shared by its clones.
struct UrlFields {
    shared: Arc<SharedUrlParts>,
    /// The values that `shared` leaves out, each followed by `&`, then the host.
    instance_text: Box<str>,
    /// 0 means no port.
    port: u16,
}

impl ServiceUrl {
    /// Maximum length of a URL text in bytes. A provider of an interface with 60 methods needs about 1,000.
    pub const MAX_BYTES: usize = 256 * 1024;

    /// Maximum number of parameters in a URL text.
    pub const MAX_PARAMETERS: usize = 4096;

    /// Parses a URL in plain text form.
    pub fn parse(text: &str) -> Result<ServiceUrl, UrlError> {
        parse::parse_parts(text).map(|parts| ServiceUrl::from_parts(&parts))
    }

    /// Parses the name of a ZooKeeper node, which is a percent-encoded URL.
    pub fn from_node_name(name: &str) -> Result<ServiceUrl, UrlError> {
        ServiceUrl::parse(&parse::decode_node_name(name)?)
    }

    /// The service key of the URL in the name of a ZooKeeper node, `None` if it names no interface. Much
    /// faster than [`ServiceUrl::from_node_name`], for callers that need nothing else of many nodes.
    #[doc(hidden)]
    pub fn service_key_of_node(name: &str) -> Result<Option<ServiceKey>, UrlError> {
        let text = parse::decode_node_name(name)?;
        let parts = parse::parse_parts(&text)?;
        let written = |key: &str| {
            let position = parts.parameters.binary_search_by_key(&key, |(key, _)| key).ok()?;
            parts.parameters.get(position).map(|(_, value)| &**value)
        };
        let parameter = |key: &str, default_key: &str| written(key).or_else(|| written(default_key));
        let interface = parameter("interface", "default.interface").and_then(non_empty);
        Ok(interface.or(non_empty(parts.path)).map(|interface| {
            ServiceKey::new(
                interface,
                parameter("group", "default.group"),
                parameter("version", "default.version"),
            )
        }))
    }

    /// Whether both are clones of the same URL. Compares pointers only: distinct URLs can still be equal.
    #[doc(hidden)]
    pub fn ptr_eq(&self, other: &ServiceUrl) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// The protocol: `dubbo`, `tri`, `consumer`, `override`, …
    pub fn protocol(&self) -> Option<&str> {
        non_empty(self.0.shared.heads()[0])
    }

    /// The user name.
    pub fn user(&self) -> Option<&str> {
        non_empty(self.0.shared.heads()[1])
    }

    /// The password.
    pub fn password(&self) -> Option<&str> {
        non_empty(self.0.shared.heads()[2])
    }

    /// The host: a name, an IPv4 address, or an IPv6 address as written.
    pub fn host(&self) -> Option<&str> {
        non_empty(self.0.shared.host(&self.0.instance_text))
    }

    /// The port. Port 0 is treated as absent.
    pub fn port(&self) -> Option<u16> {
        Some(self.0.port).filter(|port| *port != 0)
    }

    /// The path without leading slashes.
    pub fn path(&self) -> Option<&str> {
        non_empty(self.0.shared.heads()[3])
    }

    /// The value of a parameter.
    ///
    /// Providers of old releases write `default.timeout` instead of `timeout`. The value is found under both
    /// names; if the URL has both parameters, `timeout` wins.
    pub fn parameter(&self, key: &str) -> Option<&str> {
        self.0.shared.value(key, &self.0.instance_text)
    }

    /// The value of `method.key` if present and not empty, otherwise the value of `key`
    /// (`URL.getMethodParameter`).
    pub fn method_parameter(&self, method: &str, key: &str) -> Option<&str> {
        self.0
            .shared
            .find(&[method, ".", key], &self.0.instance_text)
            .and_then(non_empty)
            .or_else(|| self.parameter(key))
    }

    /// All parameters as written, sorted by key.
    pub fn parameters(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.shared.parameters(&self.0.instance_text)
    }

    /// The service interface: the parameter `interface`, or else the path.
    pub fn interface(&self) -> Option<&str> {
        self.parameter("interface").and_then(non_empty).or_else(|| self.path())
    }

    /// The key of the service, or `None` if the URL names no interface.
    pub fn service_key(&self) -> Option<ServiceKey> {
        let interface = self.interface()?;
        Some(ServiceKey::new(
            interface,
            self.parameter("group"),
            self.parameter("version"),
        ))
    }

    /// The category. The default is [`Category::Providers`]; `None` if the parameter `category` has an
    /// unknown value.
    pub fn category(&self) -> Option<Category> {
        Category::from_name(self.category_name())
    }

    /// The name of the category. The default is `providers`.
    #[doc(hidden)]
    pub fn category_name(&self) -> &str {
        self.parameter("category")
            .and_then(non_empty)
            .unwrap_or(Category::Providers.name())
    }

    /// Creates a URL that shares nothing with other URLs.
    fn from_parts(parts: &NormalizedParts<'_>) -> ServiceUrl {
        ServiceUrl::with_shared_parts(Arc::new(SharedUrlParts::new(parts)), parts)
    }

    /// Creates a URL from `parts`. `shared` must match them.
    fn with_shared_parts(shared: Arc<SharedUrlParts>, parts: &NormalizedParts<'_>) -> ServiceUrl {
        ServiceUrl(Arc::new(UrlFields {
            instance_text: shared_parts::instance_text(parts),
            port: parts.port,
            shared,
        }))
    }

    /// The value of `key` as written, ignoring `default.key`.
    fn raw_parameter(&self, key: &str) -> Option<&str> {
        self.0.shared.find(&[key], &self.0.instance_text)
    }

    fn parts(&self) -> NormalizedParts<'_> {
        let [protocol, user, password, path] = self.0.shared.heads();
        NormalizedParts {
            protocol,
            user,
            password,
            host: self.0.shared.host(&self.0.instance_text),
            port: self.0.port,
            path,
            parameters: self.parameters().map(|(key, value)| (key, value.into())).collect(),
        }
    }
}

impl PartialEq for ServiceUrl {
    fn eq(&self, other: &ServiceUrl) -> bool {
        let (one, two) = (&*self.0, &*other.0);
        self.ptr_eq(other)
            || (one.port == two.port
                && one.instance_text == two.instance_text
                && (Arc::ptr_eq(&one.shared, &two.shared) || one.shared == two.shared))
    }
}

impl Eq for ServiceUrl {}

impl Hash for ServiceUrl {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.shared.digest.hash(state);
        self.0.instance_text.hash(state);
        self.0.port.hash(state);
    }
}

impl std::str::FromStr for ServiceUrl {
    type Err = UrlError;

    fn from_str(text: &str) -> Result<ServiceUrl, UrlError> {
        ServiceUrl::parse(text)
    }
}

/// An empty part counts as absent.
pub(crate) fn non_empty(part: &str) -> Option<&str> {
    (!part.is_empty()).then_some(part)
}
