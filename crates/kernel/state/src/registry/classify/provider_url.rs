//! Reads the few parameters of an encoded provider URL that decide its status. This runs for every provider that
//! registers, so it searches the encoded text instead of decoding and splitting the whole URL.

use std::borrow::Cow;
use std::sync::LazyLock;

use memchr::memmem::Finder;
use orana_core::registry::{CONSUMER_PROTOCOL, RuleProtocol};
use orana_core::{Category, percent};

use crate::registry::status::Restriction;

static CATEGORY: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("category%3D"));
static DISABLED: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("disabled%3D"));
static ENABLED: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("enabled%3D"));
static WEIGHT: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new("weight%3D"));

/// False for a rule or a consumer. Dubbo takes the category from the URL, whichever directory contains it.
pub(crate) fn is_provider(url: &str) -> bool {
    let scheme = url.split('%').next().unwrap_or_default();
    let category = parameter(url, &CATEGORY).filter(|category| !category.is_empty());
    scheme != CONSUMER_PROTOCOL
        && RuleProtocol::from_name(scheme).is_none()
        && category.is_none_or(|category| category == Category::Providers.name())
}

/// Follows Dubbo's `RegistryDirectory.toInvokers` and its load balancers.
pub(super) fn restriction(url: &str) -> Option<Restriction> {
    let is_true = |value: &str| value.trim().eq_ignore_ascii_case("true");
    let is_disabled = match parameter(url, &DISABLED) {
        Some(disabled) => is_true(&disabled),
        None => parameter(url, &ENABLED).is_some_and(|enabled| !enabled.trim().is_empty() && !is_true(&enabled)),
    };
    if is_disabled {
        return Some(Restriction::DisabledInUrl);
    }
    let weight: f64 = parameter(url, &WEIGHT)?.trim().parse().ok()?;
    (weight <= 0.0).then_some(Restriction::ZeroWeightInUrl)
}

/// The decoded value of the last `KEY`, or else of the last `default.KEY`. Both `&` and `;` separate parameters.
fn parameter<'u>(url: &'u str, key: &Finder<'_>) -> Option<Cow<'u, str>> {
    let ends_with_separator = |text: &str| text.ends_with("%26") || text.ends_with("%3B") || text.ends_with("%3F");
    let (mut own, mut default) = (None, None);
    for position in key.find_iter(url.as_bytes()) {
        let before = url.get(..position)?;
        if ends_with_separator(before) {
            own = Some(position);
        } else if before.strip_suffix("default.").is_some_and(ends_with_separator) {
            default = Some(position);
        }
    }
    let rest = url.get(own.or(default)? + key.needle().len()..)?;
    let until_ampersand = rest.split("%26").next()?;
    percent::decode(until_ampersand.split("%3B").next()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_parameters_of_the_whole_provider_restrict_it() {
        use Restriction::{DisabledInUrl, ZeroWeightInUrl};
        for (query, expected) in [
            ("", None),
            ("weight=100&enabled=TRUE", None),
            ("weight=0", Some(ZeroWeightInUrl)),
            ("a=1&weight=-1&z=2", Some(ZeroWeightInUrl)),
            ("a=1;weight=0;z=2", Some(ZeroWeightInUrl)),
            ("default.weight=0", Some(ZeroWeightInUrl)),
            ("default.weight=0&weight=5", None),
            ("find.weight=0&metrics.enabled=false", None),
            ("weight=heavy&enabled=", None),
            ("enabled=false&weight=0", Some(DisabledInUrl)),
            ("disabled=true", Some(DisabledInUrl)),
            ("disabled=false&enabled=false", None),
        ] {
            let url = format!("dubbo://h:1/a.B?{query}");
            assert_eq!(restriction(&percent::encode(&url)), expected, "{query}");
        }
    }

    #[test]
    fn rules_and_consumers_are_not_providers() {
        for (url, expected) in [
            ("dubbo://h:1/a.B", true),
            ("tri://h:1/a.B?category=providers&side=provider", true),
            ("dubbo://h:1/a.B?category=routers", false),
            ("override://h:1/a.B", false),
            ("consumer://h/a.B", false),
        ] {
            assert_eq!(is_provider(&percent::encode(url)), expected, "{url}");
        }
    }
}
