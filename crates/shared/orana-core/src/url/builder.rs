//! Builds a URL from parts, or by changing parts of another URL.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::net::Ipv6Addr;
use std::sync::Arc;

use super::shared_parts::DEFAULT_PREFIX;
use super::{NormalizedParts, ServiceUrl};

/// Builds a [`ServiceUrl`]. Values are passed unescaped; printing the URL escapes them where necessary.
#[derive(Clone, Debug, Default)]
#[must_use = "call `build` to get the URL"]
pub struct UrlBuilder {
    /// Supplies all parts that were not set.
    base: Option<ServiceUrl>,
    protocol: Option<String>,
    user: Option<String>,
    password: Option<String>,
    host: Option<String>,
    /// 0 removes the port.
    port: Option<u16>,
    path: Option<String>,
    /// `None` removes the parameter.
    changes: BTreeMap<String, Option<String>>,
}

impl ServiceUrl {
    /// Creates a builder with a protocol and a host.
    pub fn builder(protocol: &str, host: &str) -> UrlBuilder {
        UrlBuilder::default().protocol(protocol).host(host)
    }

    /// Creates a builder that starts with all parts of this URL.
    pub fn edit(&self) -> UrlBuilder {
        UrlBuilder {
            base: Some(self.clone()),
            ..UrlBuilder::default()
        }
    }
}

impl UrlBuilder {
    /// Sets the protocol.
    pub fn protocol(mut self, protocol: &str) -> UrlBuilder {
        self.protocol = Some(protocol.to_owned());
        self
    }

    /// Sets the host: a name or an address. Brackets are added to a bare IPv6 address.
    pub fn host(mut self, host: &str) -> UrlBuilder {
        self.host = Some(match host.parse::<Ipv6Addr>() {
            Ok(_) => format!("[{host}]"),
            Err(_) => host.to_owned(),
        });
        self
    }

    /// Sets the port; 0 removes it.
    pub fn port(mut self, port: u16) -> UrlBuilder {
        self.port = Some(port);
        self
    }

    /// Sets the path. Leading slashes are removed.
    pub fn path(mut self, path: &str) -> UrlBuilder {
        self.path = Some(path.trim_start_matches('/').to_owned());
        self
    }

    /// Sets the user. An empty user also removes the password.
    pub fn user(mut self, user: &str) -> UrlBuilder {
        self.user = Some(user.to_owned());
        self
    }

    /// Sets the password. It is ignored without a user.
    pub fn password(mut self, password: &str) -> UrlBuilder {
        self.password = Some(password.to_owned());
        self
    }

    /// Sets a parameter. An empty key is ignored.
    pub fn set(mut self, key: &str, value: impl ToString) -> UrlBuilder {
        if !key.is_empty() {
            self.changes.insert(key.to_owned(), Some(value.to_string()));
        }
        self
    }

    /// Sets a parameter unless `key` or `default.key` is present.
    pub fn set_if_absent(self, key: &str, value: impl ToString) -> UrlBuilder {
        if self.parameter(key).is_some() {
            return self;
        }
        self.set(key, value)
    }

    /// Sets every parameter of `parameters`.
    pub fn extend<'a>(self, parameters: impl IntoIterator<Item = (&'a str, &'a str)>) -> UrlBuilder {
        parameters
            .into_iter()
            .fold(self, |builder, (key, value)| builder.set(key, value))
    }

    /// Removes a parameter, including its form `default.key`.
    pub fn remove(mut self, key: &str) -> UrlBuilder {
        let default = format!("{DEFAULT_PREFIX}{key}");
        for key in [key, &default] {
            if self.base.as_ref().is_some_and(|base| base.raw_parameter(key).is_some()) {
                self.changes.insert(key.to_owned(), None);
            } else {
                self.changes.remove(key);
            }
        }
        self
    }

    /// Removes all parameters for which `keep` returns `false`.
    pub fn retain(mut self, mut keep: impl FnMut(&str, &str) -> bool) -> UrlBuilder {
        let gone: Vec<_> = self
            .merged()
            .iter()
            .filter(|(key, value)| !keep(key, value))
            .map(|(key, _)| (*key).to_owned())
            .collect();
        self.changes.extend(gone.into_iter().map(|key| (key, None)));
        self
    }

    /// Removes all parameters.
    pub fn clear_parameters(self) -> UrlBuilder {
        self.retain(|_, _| false)
    }

    /// The current value of a parameter.
    pub fn parameter(&self, key: &str) -> Option<&str> {
        let written = |key: &str| match self.changes.get(key) {
            Some(change) => change.as_deref(),
            None => self.base.as_ref().and_then(|base| base.raw_parameter(key)),
        };
        written(key).or_else(|| written(&format!("{DEFAULT_PREFIX}{key}")))
    }

    /// Builds the URL. It shares memory with the edited URL where possible.
    pub fn build(&self) -> ServiceUrl {
        let base = self.base.as_ref();
        let part = |set: &'_ Option<String>, old: fn(&ServiceUrl) -> Option<&str>| -> String {
            match set {
                Some(set) => set.clone(),
                None => base.and_then(old).unwrap_or_default().to_owned(),
            }
        };
        let (protocol, user, password) = (
            part(&self.protocol, ServiceUrl::protocol),
            part(&self.user, ServiceUrl::user),
            part(&self.password, ServiceUrl::password),
        );
        let (host, path) = (part(&self.host, ServiceUrl::host), part(&self.path, ServiceUrl::path));
        let parts = NormalizedParts {
            protocol: &protocol,
            password: if user.is_empty() { "" } else { &password },
            user: &user,
            host: &host,
            port: self.port.or_else(|| base?.port()).unwrap_or_default(),
            path: &path,
            parameters: self.merged(),
        };
        match base {
            Some(base) if base.0.shared.matches(&parts) => {
                ServiceUrl::with_shared_parts(Arc::clone(&base.0.shared), &parts)
            }
            _ => ServiceUrl::from_parts(&parts),
        }
    }

    /// The parameters of the base with the changes applied, sorted by key.
    fn merged(&self) -> Vec<(&str, Cow<'_, str>)> {
        let mut old = self.base.iter().flat_map(ServiceUrl::parameters).peekable();
        let mut merged = Vec::with_capacity(32);
        for (key, change) in &self.changes {
            while let Some((key, value)) = old.next_if(|(old, _)| *old < key.as_str()) {
                merged.push((key, value.into()));
            }
            old.next_if(|(old, _)| *old == key.as_str());
            if let Some(value) = change {
                merged.push((key.as_str(), value.as_str().into()));
            }
        }
        merged.extend(old.map(|(key, value)| (key, Cow::Borrowed(value))));
        merged
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_url_is_built_from_parts() {
        let url = ServiceUrl::builder("dubbo", "10.0.0.1")
            .port(20880)
            .path("/com.foo.Bar")
            .user("me")
            .password("pw")
            .set("weight", 200)
            .set("dynamic", true)
            .set_if_absent("weight", 100)
            .set_if_absent("side", "provider")
            .set("", "nothing")
            .build();
        assert_eq!(
            url.full_text(),
            "dubbo://me:pw@10.0.0.1:20880/com.foo.Bar?dynamic=true&side=provider&weight=200"
        );
        assert_eq!(url, ServiceUrl::parse(&url.full_text()).unwrap());
    }

    #[test]
    fn an_ipv6_host_gets_its_brackets() {
        let url = ServiceUrl::builder("dubbo", "2001:db8::1").path("i").build();
        assert_eq!(url.full_text(), "dubbo://[2001:db8::1]/i");
        assert_eq!(ServiceUrl::builder("dubbo", "[::1]").build().host(), Some("[::1]"));
    }

    #[test]
    fn a_password_without_a_user_is_ignored() {
        let url = ServiceUrl::parse("a://me:pw@h").unwrap().edit().user("").build();
        assert_eq!((url.user(), url.password()), (None, None));
    }

    #[test]
    fn an_edit_changes_only_the_given_parts() {
        let old = ServiceUrl::parse("dubbo://me:pw@h:1/i?a=1&b=2&pid=3").unwrap();
        assert_eq!(old.edit().build(), old);
        let new = old
            .edit()
            .protocol("tri")
            .host("g")
            .port(0)
            .path("j")
            .set("c", 3)
            .remove("a")
            .build();
        assert_eq!(new.full_text(), "tri://me:pw@g/j?b=2&c=3&pid=3");
        assert_eq!(old.full_text(), "dubbo://me:pw@h:1/i?a=1&b=2&pid=3");
        assert_eq!(old.edit().clear_parameters().build().full_text(), "dubbo://me:pw@h:1/i");
        assert_eq!(
            old.edit().extend([("b", "9"), ("x", "8")]).build().full_text(),
            "dubbo://me:pw@h:1/i?a=1&b=9&pid=3&x=8"
        );
    }

    #[test]
    fn an_edit_of_instance_values_shares_the_other_parts() {
        let old = ServiceUrl::parse("dubbo://h:1/i?a=1&timestamp=2").unwrap();
        let new = old.edit().host("g").port(2).set("timestamp", 3).build();
        assert!(Arc::ptr_eq(&old.0.shared, &new.0.shared));
        assert_ne!(old, new);
        assert_eq!(new.full_text(), "dubbo://g:2/i?a=1&timestamp=3");
    }

    #[test]
    fn a_default_parameter_is_found_until_it_is_removed() {
        let old = ServiceUrl::parse("dubbo://h/i?default.timeout=5").unwrap();
        assert_eq!(old.edit().set_if_absent("timeout", 6).build(), old);
        assert_eq!(old.edit().remove("timeout").build().parameter("timeout"), None);
        let set = old.edit().set("timeout", 7);
        assert_eq!(set.parameter("timeout"), Some("7"));
        assert_eq!(set.build().parameter("timeout"), Some("7"));
        assert_eq!(old.edit().parameter("timeout"), Some("5"));
    }

    /// An operation on the parameters of a builder.
    #[derive(Clone, Debug)]
    enum Step {
        Set(String, String),
        SetIfAbsent(String, String),
        Remove(String),
        RetainShort,
        Build,
    }

    fn step() -> impl Strategy<Value = Step> {
        let key = || "[ab]|timestamp|pid|zz";
        prop_oneof![
            (key(), "[a-c]{0,3}").prop_map(|(key, value)| Step::Set(key, value)),
            (key(), "[a-c&]{0,3}").prop_map(|(key, value)| Step::Set(key, value)),
            (key(), "[a-c]{0,3}").prop_map(|(key, value)| Step::SetIfAbsent(key, value)),
            key().prop_map(Step::Remove),
            Just(Step::RetainShort),
            Just(Step::Build),
        ]
    }

    proptest! {
        #[test]
        fn a_builder_behaves_like_a_map(steps in proptest::collection::vec(step(), 0..20)) {
            let mut model = BTreeMap::from([("a".to_owned(), "1".to_owned()), ("pid".to_owned(), "2".to_owned())]);
            let mut builder = ServiceUrl::parse("x://h/i?pid=2&a=1").unwrap().edit();
            for step in steps {
                builder = match step {
                    Step::Set(key, value) => {
                        model.insert(key.clone(), value.clone());
                        builder.set(&key, value)
                    }
                    Step::SetIfAbsent(key, value) => {
                        model.entry(key.clone()).or_insert_with(|| value.clone());
                        builder.set_if_absent(&key, value)
                    }
                    Step::Remove(key) => {
                        model.remove(&key);
                        builder.remove(&key)
                    }
                    Step::RetainShort => {
                        model.retain(|_, value| value.len() < 2);
                        builder.retain(|_, value| value.len() < 2)
                    }
                    Step::Build => builder.build().edit(),
                };
                for key in ["a", "b", "timestamp", "pid", "zz"] {
                    prop_assert_eq!(builder.parameter(key), model.get(key).map(String::as_str));
                }
            }
            let url = builder.build();
            let expected: Vec<_> = model.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
            prop_assert_eq!(url.parameters().collect::<Vec<_>>(), expected);
            for (key, value) in &model {
                prop_assert_eq!(url.parameter(key), Some(value.as_str()));
            }
            prop_assert_eq!((url.host(), url.path()), (Some("h"), Some("i")));
        }
    }
}
