//! Builds a URL from decoded parts, for protocols that transfer URLs as objects instead of text.

use std::borrow::Cow;
use std::net::Ipv6Addr;
use std::sync::Arc;

use super::normalized_parts::sort_parameters;
use super::{NormalizedParts, ServiceUrl};

/// The unescaped parts of a URL. An empty part is absent.
#[derive(Clone, Debug, Default)]
pub struct UrlParts<'a> {
    /// The protocol.
    pub protocol: Cow<'a, str>,
    /// The user.
    pub user: Cow<'a, str>,
    /// The password. It is ignored without a user.
    pub password: Cow<'a, str>,
    /// A name or an address. Brackets are added to a bare IPv6 address.
    pub host: Cow<'a, str>,
    /// 0 means no port.
    pub port: u16,
    /// The path. Leading slashes are removed.
    pub path: Cow<'a, str>,
    /// The parameters in any order. The last value of a repeated key wins; empty keys are ignored.
    pub parameters: Vec<(Cow<'a, str>, Cow<'a, str>)>,
}

impl UrlParts<'_> {
    /// Builds the same URL as a [`UrlBuilder`](super::UrlBuilder), without intermediate copies.
    ///
    /// `neighbor` is another URL, usually of the same service. The result shares memory with it where
    /// possible.
    pub fn build(self, neighbor: Option<&ServiceUrl>) -> ServiceUrl {
        let written = self.parameters.iter().filter(|(key, _)| !key.is_empty());
        let mut parameters = written.map(|(key, value)| (&**key, Cow::Borrowed(&**value))).collect();
        sort_parameters(&mut parameters);
        let bracketed = self
            .host
            .parse::<Ipv6Addr>()
            .is_ok()
            .then(|| format!("[{}]", self.host));
        let parts = NormalizedParts {
            protocol: &self.protocol,
            password: if self.user.is_empty() { "" } else { &self.password },
            user: &self.user,
            host: bracketed.as_deref().unwrap_or(&self.host),
            port: self.port,
            path: self.path.trim_start_matches('/'),
            parameters,
        };
        match neighbor {
            Some(neighbor) if neighbor.0.shared.matches(&parts) => {
                ServiceUrl::with_shared_parts(Arc::clone(&neighbor.0.shared), &parts)
            }
            _ => ServiceUrl::from_parts(&parts),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_and_builder_give_the_same_url() {
        for (host, user) in [("10.0.0.1", "me"), ("2001:db8::1", ""), ("[::1]", "me")] {
            let parameters = [
                ("weight", "100"),
                ("a", "1"),
                ("", "x"),
                ("weight", "200"),
                ("b.timeout", ""),
            ];
            let parts = UrlParts {
                protocol: "dubbo".into(),
                user: user.into(),
                password: "pw".into(),
                host: host.into(),
                port: 20880,
                path: "//com.foo.Bar".into(),
                parameters: parameters.map(|(key, value)| (key.into(), value.into())).to_vec(),
            };
            let builder = ServiceUrl::builder("dubbo", host).port(20880).path("//com.foo.Bar");
            let built = builder.user(user).password("pw").extend(parameters).build();
            assert_eq!(parts.clone().build(None), built);
            let neighbor = built.edit().port(1).build();
            assert_eq!(parts.build(Some(&neighbor)), built);
        }
    }
}
