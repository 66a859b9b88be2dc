//! `multiple://`: an address that names several registries (Dubbo's `MultipleRegistry`). It has no
//! backend: callers first replace such an address by the result of [`expand`].
//!
//! - `service-registry` lists the registries for providers.
//! - `reference-registry` lists the registries for consumers. An address can be in both lists.
//! - `separator` separates the addresses of a list, by default `,`.
//!
//! An address whose parameters contain `&` is escaped once, as in Dubbo.

use orana_core::{ServiceUrl, percent};

use crate::error::{RegistryError, RegistryErrorKind};

/// The scheme of these addresses.
pub const SCHEME: &str = "multiple";

/// The parameters.
const SERVICE_REGISTRIES: &str = "service-registry";
const REFERENCE_REGISTRIES: &str = "reference-registry";
const SEPARATOR: &str = "separator";

/// Dubbo's notation for "no registry".
const NO_REGISTRY: &str = "N/A";

/// Returns the registries that `url` names, or `url` itself if it has another scheme.
///
/// The results have `register=false` or `subscribe=false` if they are in only one list. They are merged
/// (`cluster=merge`) and inherit all parameters of `url` that they do not have themselves.
///
/// # Errors
/// - [`RegistryErrorKind::Invalid`]: no registry is named, or an entry is no registry address.
/// - [`RegistryErrorKind::Unsupported`]: an address has the parameter `attachments`.
pub fn expand(url: &ServiceUrl) -> Result<Vec<ServiceUrl>, RegistryError> {
    if url.protocol() != Some(SCHEME) {
        return Ok(vec![url.clone()]);
    }
    let services = parse_addresses(url, SERVICE_REGISTRIES)?;
    let references = parse_addresses(url, REFERENCE_REGISTRIES)?;
    if services.is_empty() && references.is_empty() {
        let message = format!("no registry given: set `{SERVICE_REGISTRIES}` or `{REFERENCE_REGISTRIES}`");
        return Err(RegistryError::new(RegistryErrorKind::Invalid, url.address(), message));
    }
    let only_references = references.iter().filter(|address| !services.contains(address));
    let all = services.iter().chain(only_references);
    let own = |key: &str| ![SERVICE_REGISTRIES, REFERENCE_REGISTRIES, SEPARATOR].contains(&key);
    let registries = all.map(|address| {
        let mut registry = address.edit();
        if !services.contains(address) {
            registry = registry.set("register", false);
        }
        if !references.contains(address) {
            registry = registry.set("subscribe", false);
        }
        for (key, value) in url.parameters().filter(|(key, _)| own(key)) {
            registry = registry.set_if_absent(key, value);
        }
        registry.set_if_absent("cluster", "merge").build()
    });
    Ok(registries.collect())
}

/// The addresses of a list, without duplicates.
fn parse_addresses(url: &ServiceUrl, list: &str) -> Result<Vec<ServiceUrl>, RegistryError> {
    let error = |kind, message: String| RegistryError::new(kind, url.address(), message);
    let separator = url.parameter(SEPARATOR).filter(|text| !text.is_empty()).unwrap_or(",");
    let mut texts: Vec<String> = Vec::new();
    for part in url.parameter(list).unwrap_or_default().split(separator) {
        let whole = match part.contains("://") {
            true => part.into(),
            false => percent::decode(part).map_err(|why| {
                error(
                    RegistryErrorKind::Invalid,
                    format!("invalid escape sequence in `{list}`: {why}"),
                )
            })?,
        };
        let whole = whole.trim();
        match texts.last_mut() {
            _ if whole.is_empty() || whole.eq_ignore_ascii_case(NO_REGISTRY) => {}
            // A part without a scheme belongs to the previous address: `zookeeper://a:1?backup=b:2,c:3`.
            Some(before) if !whole.contains("://") => {
                before.push_str(separator);
                before.push_str(whole);
            }
            _ => texts.push(whole.to_owned()),
        }
    }
    let mut urls = Vec::new();
    for text in texts {
        let invalid = |why: &str| {
            error(
                RegistryErrorKind::Invalid,
                format!("invalid registry address in `{list}`: {why}"),
            )
        };
        let address = ServiceUrl::parse(&text).map_err(|why| invalid(&why.to_string()))?;
        if address.protocol().is_none() || address.host().is_none() || address.protocol() == Some(SCHEME) {
            return Err(invalid(&format!(
                "{}://{}",
                address.protocol().unwrap_or_default(),
                address.address()
            )));
        }
        if address.parameter("attachments").is_some() {
            let message = format!(
                "parameter `attachments` of {} is not supported, remove it",
                address.address()
            );
            return Err(error(RegistryErrorKind::Unsupported, message));
        }
        if !urls.contains(&address) {
            urls.push(address);
        }
    }
    Ok(urls)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expanded(text: &str) -> Result<Vec<String>, RegistryError> {
        let urls = expand(&ServiceUrl::parse(text).unwrap())?;
        Ok(urls.iter().map(ServiceUrl::full_text).collect())
    }

    #[test]
    fn other_addresses_are_unchanged() {
        assert_eq!(
            expanded("zookeeper://h:1?group=g").unwrap(),
            ["zookeeper://h:1?group=g"]
        );
    }

    #[test]
    fn providers_and_consumers_can_use_different_registries() {
        let urls = expanded(
            "multiple://0.0.0.0?check=false&service-registry=zookeeper://a:1,nacos://b:2&reference-registry=nacos://b:2,redis://c:3",
        );
        assert_eq!(
            urls.unwrap(),
            [
                "zookeeper://a:1?check=false&cluster=merge&subscribe=false",
                "nacos://b:2?check=false&cluster=merge",
                "redis://c:3?check=false&cluster=merge&register=false",
            ]
        );
    }

    #[test]
    fn addresses_can_be_escaped_and_contain_commas() {
        let inner = percent::encode("zookeeper://a:1?backup=b:2,c:3&group=g");
        let urls = expanded(&format!(
            "multiple://h?separator=|&reference-registry={inner}|N/A&cluster=prefer"
        ));
        assert_eq!(
            urls.unwrap(),
            ["zookeeper://a:1?backup=b:2,c:3&cluster=prefer&group=g&register=false"]
        );
        let urls = expanded("multiple://h?service-registry=zookeeper://a:1?backup=b:2,c:3,nacos://d:4");
        assert_eq!(
            urls.unwrap(),
            [
                "zookeeper://a:1?backup=b:2,c:3&cluster=merge&subscribe=false",
                "nacos://d:4?cluster=merge&subscribe=false"
            ]
        );
    }

    #[test]
    fn an_address_without_a_registry_is_an_error() {
        let rejected = |text: &str| expanded(text).unwrap_err();
        assert_eq!(rejected("multiple://h").kind(), RegistryErrorKind::Invalid);
        for text in [
            "multiple://h?service-registry=N/A",
            "multiple://h?service-registry=a:1",
            "multiple://h?service-registry=multiple://a",
            "multiple://h?service-registry=%zz",
        ] {
            assert_eq!(rejected(text).kind(), RegistryErrorKind::Invalid, "{text}");
        }
        let error = rejected("multiple://h?service-registry=nacos://a:1?attachments=k=v");
        assert_eq!(error.kind(), RegistryErrorKind::Unsupported);
        assert!(error.to_string().contains("attachments"), "{error}");
    }
}
