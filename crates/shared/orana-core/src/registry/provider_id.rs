//! The identity of a provider.

use std::fmt;

use crate::url::{ServiceUrl, non_empty};

/// Identifies a provider in all its registrations: protocol, address, path, group and version.
///
/// Registrations of one provider can differ in all other parameters: a restart changes `timestamp` and
/// `pid`, an override changes `weight`, and another registry may store a simplified URL. An empty group or
/// version counts as absent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct ProviderId<'a> {
    protocol: Option<&'a str>,
    host: Option<&'a str>,
    port: Option<u16>,
    path: Option<&'a str>,
    group: Option<&'a str>,
    version: Option<&'a str>,
}

impl ServiceUrl {
    /// The identity of the provider that this URL describes.
    #[doc(hidden)]
    pub fn provider_id(&self) -> ProviderId<'_> {
        ProviderId {
            protocol: self.protocol(),
            host: self.host(),
            port: self.port(),
            path: self.path(),
            group: self.parameter("group").and_then(non_empty),
            version: self.parameter("version").and_then(non_empty),
        }
    }
}

/// A text that is different for different providers.
impl fmt::Display for ProviderId<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = Option::unwrap_or_default;
        write!(f, "{}://{}", text(self.protocol), text(self.host))?;
        write!(f, ":{}/{}", self.port.unwrap_or_default(), text(self.path))?;
        write!(f, "?group={}&version={}", text(self.group), text(self.version))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn registrations_of_one_provider_have_one_identity() {
        let url = |text| ServiceUrl::parse(text).unwrap();
        let provider = url("dubbo://h:1/a.B?group=g&timestamp=1&weight=7");
        let restarted = url("dubbo://h:1/a.B?group=g&version=&timestamp=2&pid=3");
        assert_eq!(provider.provider_id(), restarted.provider_id());
        for other in [
            "tri://h:1/a.B?group=g",
            "dubbo://h:2/a.B?group=g",
            "dubbo://h:1/a.C?group=g",
            "dubbo://h:1/a.B",
            "dubbo://h:1/a.B?group=g&version=1",
        ] {
            let other = url(other);
            assert_ne!(provider.provider_id(), other.provider_id(), "{other}");
            assert_ne!(provider.provider_id().to_string(), other.provider_id().to_string());
        }
    }
}
