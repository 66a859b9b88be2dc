//! Checks what an administrator sets for a link.

use std::net::IpAddr;
use std::time::Duration;

use http::Uri;
use orana_access::{AccessScopes, site_key_of_token};
use orana_api::sites::{AddSite, SITE_NAME_RULE, is_site_name};
use orana_catalog::LinkRecord;
use orana_core::Revision;
use orana_transport::{ApiError, ApiResult};

const DEFAULT_KEEP: Duration = Duration::from_secs(600);
const MIN_KEEP: Duration = Duration::from_secs(1);
/// The longest time for which a follower keeps copies without an answer.
pub(crate) const MAX_KEEP: Duration = Duration::from_secs(7 * 86_400);
const DEFAULT_MAX_INSTANCES: usize = 200_000;
const MAX_URLS: usize = 16;
const MAX_URL_BYTES: usize = 512;
const MAX_CA_BYTES: usize = 512 << 10;

/// The places that a link copies. Both sites apply it.
pub(crate) fn link_filter(namespaces: &[String], services: &[String]) -> ApiResult<AccessScopes> {
    let of_namespaces = namespaces.iter().map(|name| format!("namespace:{name}"));
    let of_services = services.iter().map(|pattern| format!("service:{pattern}"));
    let scopes: Vec<String> = of_namespaces.chain(of_services).collect();
    AccessScopes::parse(&scopes).map_err(|reason| ApiError::field("services", reason))
}

/// The link that a request describes. `own_site` is the name of this site.
pub(crate) fn check_link(own_site: Option<&str>, request: &AddSite) -> ApiResult<LinkRecord> {
    if !is_site_name(&request.name) {
        return Err(ApiError::field("name", format!("expected {SITE_NAME_RULE}")));
    }
    let Some(own_site) = own_site else {
        let detail = "this site has no name; start its members with `--site NAME` before it follows another one";
        return Err(ApiError::conflict(detail));
    };
    if own_site == request.name {
        let reason = format!("`{own_site}` is the name of this site; each site needs a name of its own");
        return Err(ApiError::field("name", reason));
    }
    if !(1..=MAX_URLS).contains(&request.urls.len()) {
        return Err(ApiError::field("urls", format!("expected 1 to {MAX_URLS} addresses")));
    }
    let urls = request.urls.iter().map(|url| check_url(url, request.allow_plain));
    let urls: Result<Vec<String>, &str> = urls.collect();
    let urls = urls.map_err(|reason| ApiError::field("urls", reason))?;
    let keep = request.keep.map_or(DEFAULT_KEEP, |keep| keep.0);
    if !(MIN_KEEP..=MAX_KEEP).contains(&keep) {
        return Err(ApiError::field("keep", "expected a duration from `1s` to `7d`"));
    }
    if request.max_instances == Some(0) {
        return Err(ApiError::field("max_instances", "expected at least 1"));
    }
    if request.ca.as_ref().is_some_and(|ca| ca.len() > MAX_CA_BYTES) {
        return Err(ApiError::field("ca", format!("expected at most {MAX_CA_BYTES} bytes")));
    }
    if request.ca.as_ref().is_some_and(|ca| ca.contains("PRIVATE KEY")) {
        return Err(ApiError::field("ca", "expected only certificates, and no private key"));
    }
    for (field, names) in [("namespaces", &request.namespaces), ("services", &request.services)] {
        if names.iter().any(|name| name.is_empty() || name.contains([':', '@'])) {
            let reason = "expected names or patterns such as `shop*`, without version, group, `:` and `@`";
            return Err(ApiError::field(field, reason));
        }
    }
    link_filter(&request.namespaces, &request.services)?;
    let key = request
        .token
        .as_ref()
        .map(|token| site_key_of_token(token.expose()))
        .transpose();
    Ok(LinkRecord {
        name: request.name.clone(),
        urls,
        key: key.map_err(|error| ApiError::field("token", error))?,
        ca: request.ca.clone(),
        namespaces: request.namespaces.clone(),
        services: request.services.clone(),
        keep,
        max_instances: request.max_instances.unwrap_or(DEFAULT_MAX_INSTANCES),
        changed: Revision(0),
    })
}

/// The error does not quote the text, which may contain a password.
fn check_url(text: &str, allows_plain: bool) -> Result<String, &'static str> {
    const EXPECTED: &str = "expected addresses such as `https://west:7710`, without a user and a query";
    let uri: Uri = text.parse().map_err(|_| EXPECTED)?;
    let (Some(scheme @ ("http" | "https")), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
        return Err(EXPECTED);
    };
    if text.len() > MAX_URL_BYTES || authority.as_str().contains('@') || uri.query().is_some() {
        return Err(EXPECTED);
    }
    let host = authority.host().trim_matches(['[', ']']);
    let is_loopback = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if scheme == "http" && !is_loopback && !allows_plain {
        return Err("a link to another host needs `https://`; `--allow-plain-link` allows one without TLS");
    }
    Ok(format!("{scheme}://{authority}{}", uri.path().trim_end_matches('/')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_text_needs_loopback_or_permission() {
        for (text, allows_plain, expected) in [
            ("https://west:7710/", false, Some("https://west:7710")),
            ("http://127.0.0.2:1", false, Some("http://127.0.0.2:1")),
            ("http://[::1]:1", false, Some("http://[::1]:1")),
            ("http://west:7710", false, None),
            ("http://west:7710", true, Some("http://west:7710")),
            ("west:7710", true, None),
            ("ftp://west", true, None),
            ("https://ann:secret@west", true, None),
            ("https://west?token=1", true, None),
        ] {
            assert_eq!(check_url(text, allows_plain).ok().as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn the_record_of_a_link_does_not_contain_its_token() {
        let request = AddSite {
            name: "west".to_owned(),
            urls: vec!["https://west:7710".to_owned()],
            token: Some("orana_east_0123456789abcdef".into()),
            ..AddSite::default()
        };
        let stored = check_link(Some("east"), &request).unwrap().save().data.unwrap();
        assert!(!String::from_utf8(stored).unwrap().contains("0123456789abcdef"));
        assert!(check_link(Some("west"), &request).is_err());
        assert!(check_link(None, &request).is_err());
    }
}
