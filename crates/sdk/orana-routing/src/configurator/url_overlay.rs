//! A URL with the overrides applied so far. Allocates only when a value changes, and for rules that list
//! providers.

use std::cell::OnceCell;

use orana_core::{ServiceUrl, UrlBuilder};

use super::ServiceSide;

/// A URL while overrides are applied to it.
pub(super) struct UrlOverlay<'u> {
    original: &'u ServiceUrl,
    side: ServiceSide,
    edited: Option<UrlBuilder>,
    provider_texts: OnceCell<[String; 5]>,
}

impl<'u> UrlOverlay<'u> {
    pub(super) fn new(original: &'u ServiceUrl, side: ServiceSide) -> UrlOverlay<'u> {
        UrlOverlay {
            original,
            side,
            edited: None,
            provider_texts: OnceCell::new(),
        }
    }

    /// The URL without any override. Conditions on the identity use it.
    pub(super) fn original(&self) -> &'u ServiceUrl {
        self.original
    }

    /// The entries of a list `providerAddresses` that stand for the provider.
    pub(super) fn provider_texts(&self) -> &[String; 5] {
        self.provider_texts.get_or_init(|| {
            let host = self.original.host().unwrap_or_default();
            let port = self.original.port().unwrap_or(0);
            [
                host.to_owned(),
                format!("{host}:{port}"),
                "0.0.0.0".to_owned(),
                "0.0.0.0:*".to_owned(),
                format!("0.0.0.0:{port}"),
            ]
        })
    }

    /// The current value of a parameter.
    pub(super) fn value(&self, key: &str) -> Option<&str> {
        match &self.edited {
            // A provider URL merged by a consumer still has `side=provider`.
            _ if key == "side" => Some(self.side.name()),
            Some(edited) => edited.parameter(key),
            None => self.original.parameter(key),
        }
    }

    /// Sets a parameter.
    pub(super) fn set(&mut self, key: &str, value: &str) {
        let edited = self.edited.take().unwrap_or_else(|| self.original.edit());
        self.edited = Some(edited.set(key, value));
    }

    /// Returns the resulting URL, or a clone of the original if nothing changed.
    pub(super) fn into_url(self) -> ServiceUrl {
        match self.edited.map(|edited| edited.build()) {
            Some(url) if url != *self.original => url,
            _ => self.original.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn contains(texts: &[&str], address: &str) -> bool {
        let url = ServiceUrl::parse(&format!("dubbo://{address}/i")).unwrap();
        let overlay = UrlOverlay::new(&url, ServiceSide::Provider);
        overlay
            .provider_texts()
            .iter()
            .any(|text| texts.contains(&text.as_str()))
    }

    #[test]
    fn a_provider_matches_by_address_or_host() {
        assert!(contains(&["10.0.0.1:20880"], "10.0.0.1:20880"));
        assert!(!contains(&["10.0.0.1:20880"], "10.0.0.1:20881"));
        assert!(!contains(&["10.0.0.1:2088"], "10.0.0.1:20880"));
        assert!(contains(&["10.0.0.2:1", "10.0.0.1"], "10.0.0.1:20880"));
        assert!(contains(&["10.0.0.1:1", "10.0.0.1:20880"], "10.0.0.1:20880"));
        assert!(contains(&["[fd00::1]:20880"], "[fd00::1]:20880") && contains(&["[fd00::1]"], "[fd00::1]:20880"));
    }

    #[test]
    fn zeros_match_every_host_at_one_port_or_at_all_ports() {
        for text in ["0.0.0.0", "0.0.0.0:*", "0.0.0.0:20880"] {
            assert!(contains(&[text], "10.0.0.1:20880"), "{text}");
        }
        assert!(!contains(&["0.0.0.0:20881"], "10.0.0.1:20880"));
    }

    #[test]
    fn parts_of_addresses_and_networks_do_not_match() {
        for text in [
            "10.0.0",
            "10.0.0.1:*",
            "10.0.0.0/8",
            "10.0.0.*",
            " 10.0.0.1",
            ":20880",
            "",
        ] {
            assert!(!contains(&[text], "10.0.0.1:20880"), "{text}");
        }
    }
}
