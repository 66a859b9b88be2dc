//! Decides whether an override applies to a URL, with the first reason if it does not
//! (`AbstractConfigurator.configure`).
//!
//! | | with `configVersion` (documents) | without (override URLs of Dubbo 2.6) |
//! |---|---|---|
//! | side | required, must be the side that uses the URL | none or `*`: both sides |
//! | host | `0.0.0.0`, or the address of the process on that side | see below |
//! | port | ignored; documents use `providerAddresses` | must be the provider's port |
//!
//! In an override URL, a host with a port is the provider's address. A host without a port is the
//! consumer's address; at a provider, only `0.0.0.0` matches then.
//!
//! Then, in both cases: the list of providers, the application, the service with group and version, and
//! finally the `match` block or, if there is none, the parameters with `~`.

use std::sync::Arc;

use orana_core::{ServiceKey, ServiceUrl};

use super::compiled_override::CompiledOverride;
use super::url_overlay::UrlOverlay;
use super::{OverrideContext, ServiceSide};
use crate::address_match::strip_brackets;

/// The host of a rule for all hosts.
const ANY_HOST: &str = "0.0.0.0";

/// The URL hosts that an override can apply to in one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HostScope<'r> {
    /// Every host.
    AnyHost,
    /// Only this host.
    Host(&'r str),
}

/// Why an override does not apply: a `String` for explanations, or `()` for calls, which do not pay for a
/// text.
pub(super) trait MismatchReason {
    fn new(describe: impl FnOnce() -> String) -> Self;
}

impl MismatchReason for String {
    fn new(describe: impl FnOnce() -> String) -> String {
        describe()
    }
}

impl MismatchReason for () {
    fn new(_: impl FnOnce() -> String) {}
}

/// The result of a condition that does not hold.
pub(super) fn mismatch<T, R: MismatchReason>(describe: impl FnOnce() -> String) -> Result<T, R> {
    Err(R::new(describe))
}

impl CompiledOverride {
    /// Checks the conditions that do not depend on the single URL.
    pub(super) fn host_scope<R: MismatchReason>(&self, context: &OverrideContext<'_>) -> Result<HostScope<'_>, R> {
        let (side, host) = (context.side.name(), &self.host);
        if !self.enabled {
            return mismatch(|| "it is disabled".into());
        }
        if self.parameters.is_empty() {
            return mismatch(|| match &self.forbidden[..] {
                [] => "it sets no parameter".into(),
                forbidden => format!(
                    "it only sets parameters that rules are not allowed to set: {}",
                    forbidden.join(", ")
                ),
            });
        }
        if host.is_empty() {
            return mismatch(|| "it has no host".into());
        }
        match self.side.as_deref() {
            None if self.versioned => {
                return mismatch(|| "it has no `side`, which rules of Dubbo 2.7 and later require".into());
            }
            Some(own) if own != side && (self.versioned || own != "*") => {
                return mismatch(|| format!("its side is {own}, this is a {side}"));
            }
            _ => {}
        }
        if &**host == ANY_HOST {
            return Ok(HostScope::AnyHost);
        }
        let selects_provider = match context.side {
            ServiceSide::Consumer => !self.versioned && self.port.is_some(),
            ServiceSide::Provider if !self.versioned && self.port.is_none() => {
                return mismatch(|| {
                    format!("its address {host} has no port and selects a consumer, this is a provider")
                });
            }
            ServiceSide::Provider => true,
        };
        if selects_provider {
            return Ok(HostScope::Host(strip_brackets(host)));
        }
        if strip_brackets(host) != strip_brackets(context.local_host) {
            return mismatch(|| format!("its address is {host}, this {side} is at {}", context.local_host));
        }
        Ok(HostScope::AnyHost)
    }

    /// Checks whether the override applies to the URL.
    pub(super) fn check<R: MismatchReason>(
        &self,
        overlay: &UrlOverlay<'_>,
        context: &OverrideContext<'_>,
    ) -> Result<(), R> {
        match (self.host_scope::<R>(context)?, overlay.original().host()) {
            (HostScope::Host(expected), Some(host)) if expected != strip_brackets(host) => {
                mismatch(|| format!("its address is {}, the provider is at {host}", self.host))
            }
            _ => self.check_in_scope(overlay, context),
        }
    }

    /// The same for a URL whose host is in the override's [`HostScope`].
    pub(super) fn check_in_scope<R: MismatchReason>(
        &self,
        overlay: &UrlOverlay<'_>,
        context: &OverrideContext<'_>,
    ) -> Result<(), R> {
        let url = overlay.original();
        let Some(host) = url.host() else {
            return mismatch(|| "the url has no host".into());
        };
        if let Some(port) = self.port
            && !self.versioned
            && url.port() != Some(port)
        {
            return mismatch(|| {
                let actual = url.port().map_or("none".to_owned(), |port| port.to_string());
                format!("its port is {port}, the url has port {actual}")
            });
        }
        if let Some(listed) = &self.providers
            && !overlay
                .provider_texts()
                .iter()
                .any(|text| listed.contains(text.as_str()))
        {
            return mismatch(|| format!("{} is not in its `providerAddresses`", url.address()));
        }
        let application = url.parameter("application");
        if let Some(expected) = &self.application
            && application != Some(expected)
        {
            let application = application.unwrap_or("none");
            return mismatch(|| format!("its application is {expected}, this is {application}"));
        }
        if let Some(expected) = &self.service
            && !is_service(url, expected)
        {
            return mismatch(|| {
                let actual = url.service_key().map(|key| key.to_string()).unwrap_or_default();
                format!("its service is {expected}, this is {actual}")
            });
        }
        if let Some(block) = &self.match_block {
            let own_host = match context.side {
                ServiceSide::Consumer => context.local_host,
                ServiceSide::Provider => host,
            };
            return block.check(overlay, own_host);
        }
        let fails = |(key, value): &&(Arc<str>, Arc<str>)| overlay.value(key) != Some(value);
        match self.conditions.iter().find(fails) {
            Some((key, value)) => mismatch(|| {
                let actual = overlay.value(key).unwrap_or("none");
                format!("it requires `{key}` to be {value}, but it is {actual}")
            }),
            None => Ok(()),
        }
    }
}

/// Compares the complete service key. A group or version that only one side has makes it another service.
fn is_service(url: &ServiceUrl, key: &ServiceKey) -> bool {
    let part = |key| url.parameter(key).filter(|part| !part.is_empty());
    url.interface() == Some(key.interface()) && part("group") == key.group() && part("version") == key.version()
}
