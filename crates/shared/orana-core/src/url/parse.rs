//! Parses URL texts in the same order as Dubbo: parameters, fragment, protocol, path, credentials, backup
//! addresses, port (`org.apache.dubbo.common.URLStrParser`).

use std::borrow::Cow;

use super::normalized_parts::sort_parameters;
use super::{NormalizedParts, ServiceUrl, UrlError};
use crate::percent;

/// Decodes the name of a ZooKeeper node.
pub(super) fn decode_node_name(name: &str) -> Result<Cow<'_, str>, UrlError> {
    // An escape has three bytes, so a longer name exceeds the limit in any case.
    if name.len() > 3 * ServiceUrl::MAX_BYTES {
        return Err(UrlError::TooLong { bytes: name.len() });
    }
    Ok(percent::decode(name)?)
}

/// Splits a URL text into its parts.
pub(super) fn parse_parts(text: &str) -> Result<NormalizedParts<'_>, UrlError> {
    if text.len() > ServiceUrl::MAX_BYTES {
        return Err(UrlError::TooLong { bytes: text.len() });
    }
    let offset = |part: &str| part.as_ptr().addr() - text.as_ptr().addr();
    let (rest, query) = split(text, '?');
    let (location, fragment) = split(rest, '#');
    let mut parameters = parse_parameters(query).map_err(|pair| UrlError::TooManyParameters { at: offset(pair) })?;
    let (protocol, rest) = match location.split_once("://") {
        Some((protocol, rest)) => (Some(protocol), rest),
        // `file:/a/b` has a protocol and a path but no address. The slash belongs to the path.
        None => match location.find(":/") {
            Some(colon) => (location.get(..colon), location.get(colon + 1..).unwrap_or_default()),
            None => (None, location),
        },
    };
    if protocol == Some("") {
        return Err(UrlError::MissingProtocol { at: 0 });
    }
    // Dubbo ignores a fragment. After a password with a `#`, it would ignore the host as well.
    if fragment.contains('@') && !rest.contains('/') {
        return Err(UrlError::HashInCredentials { at: location.len() });
    }
    let (address, path) = split(rest, '/');
    let (credentials, hosts) = address.rsplit_once('@').unwrap_or(("", address));
    let (user, password) = split(credentials, ':');
    if user.is_empty() && !password.is_empty() {
        return Err(UrlError::MissingUser { at: offset(user) });
    }
    let (first, further) = split(hosts, ',');
    add_backup(&mut parameters, further);
    let (host, port) = match split_port(first) {
        Some((host, port)) => (host, parse_port(port).ok_or(UrlError::Port { at: offset(port) })?),
        None => (first, 0),
    };
    let parts = NormalizedParts {
        protocol: protocol.unwrap_or_default(),
        user,
        password,
        host,
        port,
        path: path.trim_start_matches('/'),
        parameters,
    };
    if parts.is_empty() {
        return Err(UrlError::Empty);
    }
    Ok(parts)
}

/// The text before and after the first `mark`.
fn split(text: &str, mark: char) -> (&str, &str) {
    text.split_once(mark).unwrap_or((text, ""))
}

/// Splits an address at the colon before the port.
///
/// The last colon of `[::1]` and of `fe80::1%en0` does not start a port.
pub(super) fn split_port(address: &str) -> Option<(&str, &str)> {
    let (host, port) = address.rsplit_once(':')?;
    (!port.ends_with(']') && !port.contains('%')).then_some((host, port))
}

/// Parses a port. 0 and a negative port mean no port.
fn parse_port(digits: &str) -> Option<u16> {
    match digits.strip_prefix('-') {
        Some(digits) => digits.parse::<u32>().ok().map(|_| 0),
        None => digits.parse().ok(),
    }
}

/// Parses the query. Fails with the first parameter over the limit.
fn parse_parameters(query: &str) -> Result<Vec<(&str, Cow<'_, str>)>, &str> {
    let mut parameters = Vec::with_capacity(32);
    for pair in query.split('&').flat_map(|pairs| pairs.split(';')) {
        let (key, value) = split(pair.trim_start_matches('='), '=');
        if key.is_empty() {
            continue;
        }
        if parameters.len() == ServiceUrl::MAX_PARAMETERS {
            return Err(pair);
        }
        parameters.push((key, value.into()));
    }
    sort_parameters(&mut parameters);
    Ok(parameters)
}

/// Adds the addresses after the first one to the front of the parameter `backup`.
fn add_backup<'a>(parameters: &mut Vec<(&'a str, Cow<'a, str>)>, further: &'a str) {
    if further.is_empty() {
        return;
    }
    match parameters.binary_search_by_key(&"backup", |(key, _)| key) {
        Ok(found) => {
            if let Some((_, value)) = parameters.get_mut(found) {
                *value = format!("{further},{value}").into();
            }
        }
        Err(position) => parameters.insert(position, ("backup", further.into())),
    }
}
