//! The `match` block of a v3.0 document, compiled (`ConditionMatch`, `AddressMatch`).

use std::sync::Arc;

use orana_core::rule::{AddressMatch, OverrideMatch};

use super::override_match::{MismatchReason, mismatch};
use super::url_overlay::UrlOverlay;
use crate::address_match::{AddressPattern, ParsedAddress};
use crate::text_match::{TextPattern, matches_glob};

/// The conditions of a `match` block. All that are present must hold.
#[derive(Clone, Debug)]
pub(super) struct MatchBlock {
    address: Option<AddressMatcher>,
    provider_address: Option<AddressMatcher>,
    services: Vec<TextPattern>,
    applications: Vec<TextPattern>,
    parameters: Vec<(Arc<str>, TextPattern)>,
}

/// A compiled comparison of addresses.
#[derive(Clone, Debug)]
struct AddressMatcher {
    text: Arc<str>,
    /// Set if the text can be an address expression.
    expression: Option<AddressPattern>,
    /// True if the text can contain a `*`.
    wildcard: bool,
}

impl MatchBlock {
    pub(super) fn new(rule: &OverrideMatch) -> MatchBlock {
        let matcher = |rule: &Option<AddressMatch>| rule.as_ref().map(AddressMatcher::new);
        MatchBlock {
            address: matcher(&rule.address),
            provider_address: matcher(&rule.provider_address),
            services: rule.services.iter().map(TextPattern::new).collect(),
            applications: rule.applications.iter().map(TextPattern::new).collect(),
            parameters: rule
                .parameters
                .iter()
                .map(|parameter| (Arc::clone(&parameter.key), TextPattern::new(&parameter.value)))
                .collect(),
        }
    }

    /// Returns why the block can never match, if a pattern is invalid.
    pub(super) fn problem(&self) -> Option<&str> {
        let parameters = self.parameters.iter().map(|(_, pattern)| pattern);
        self.services
            .iter()
            .chain(&self.applications)
            .chain(parameters)
            .find_map(TextPattern::problem)
    }

    /// Returns a remark if an address expression is invalid. It is still compared as a text.
    pub(super) fn address_problem(&self) -> Option<String> {
        let mut matchers = self.address.iter().chain(&self.provider_address);
        matchers.find_map(|matcher| {
            matcher
                .expression
                .as_ref()
                .and_then(|_| AddressPattern::problem(&matcher.text))
        })
    }

    /// Checks all conditions. `host` is the address that the condition `address` is compared with.
    pub(super) fn check<R: MismatchReason>(&self, overlay: &UrlOverlay<'_>, host: &str) -> Result<(), R> {
        let url = overlay.original();
        if let Some(problem) = self.problem() {
            return mismatch(|| format!("its `match` block is invalid: {problem}"));
        }
        if let Some(expected) = &self.address
            && !expected.matches(host, None)
        {
            let expected = &expected.text;
            return mismatch(|| format!("its `match` block requires the address {expected}, but it is {host}"));
        }
        if let Some(expected) = &self.provider_address
            && !expected.matches(url.host().unwrap_or_default(), url.port())
        {
            return mismatch(|| {
                let (expected, actual) = (&expected.text, url.address());
                format!("its `match` block requires the provider {expected}, but it is {actual}")
            });
        }
        if !self.services.is_empty() {
            let key = url.service_key().map(|key| key.to_string());
            if !any_matches(&self.services, key.as_deref()) {
                return mismatch(|| format!("its `match` block excludes the service {}", key.unwrap_or_default()));
            }
        }
        let application = url.parameter("application");
        if !self.applications.is_empty() && !any_matches(&self.applications, application) {
            let application = application.unwrap_or("none");
            return mismatch(|| format!("its `match` block excludes the application {application}"));
        }
        let fails = |(key, pattern): &&(Arc<str>, TextPattern)| !pattern.matches(overlay.value(key));
        match self.parameters.iter().find(fails) {
            Some((key, _)) => mismatch(|| {
                let value = overlay.value(key).unwrap_or("none");
                format!("its `match` block does not accept `{key}` with value {value}")
            }),
            None => Ok(()),
        }
    }
}

fn any_matches(patterns: &[TextPattern], text: Option<&str>) -> bool {
    patterns.iter().any(|pattern| pattern.matches(text))
}

impl AddressMatcher {
    fn new(rule: &AddressMatch) -> AddressMatcher {
        let (text, is_expression, wildcard) = match rule {
            AddressMatch::Cidr(text) => (text, true, false),
            AddressMatch::Wildcard(text) => (text, false, true),
            AddressMatch::Exact(text) => (text, false, false),
        };
        AddressMatcher {
            text: Arc::clone(text),
            expression: is_expression.then(|| AddressPattern::new(text)),
            wildcard,
        }
    }

    /// Returns true if `host`, or `host:port` if there is a port, matches.
    ///
    /// An expression is compared with host and port separately. Java passes both in one text, which its
    /// parser rejects, so that a network never matches a provider there.
    fn matches(&self, host: &str, port: Option<u16>) -> bool {
        if let Some(expression) = &self.expression
            && expression.matches(&ParsedAddress::new(host, port))
        {
            return true;
        }
        let address = port.map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        match self.wildcard {
            true => &*self.text == "0.0.0.0" || matches_glob(&self.text, &address),
            false => *self.text == *address,
        }
    }
}
