//! The values of the settings for proxies and for the gRPC port. A `parse…` function that rejects the text returns a
//! description of the accepted values.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;

use super::value::parse_address;

/// The first segments of the paths that are not pages of the console.
const RESERVED_SEGMENTS: [&str; 6] = ["assets", "eureka", "health", "metrics", "nacos", "v1"];

/// Where the server listens for Nacos clients over gRPC, besides the port `nacos`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrpcAddress {
    /// At the port that is 1,000 higher than `nacos`, where clients expect it.
    Derived,
    /// At this address.
    At(SocketAddr),
    /// Nowhere.
    Off,
}

impl GrpcAddress {
    pub(super) fn parse(text: &str) -> Result<GrpcAddress, String> {
        if text == "auto" {
            return Ok(GrpcAddress::Derived);
        }
        let address = parse_address(text).map_err(|expected| format!("`auto`, {expected}"))?;
        Ok(address.map_or(GrpcAddress::Off, GrpcAddress::At))
    }
}

impl fmt::Display for GrpcAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GrpcAddress::Derived => f.write_str("auto"),
            GrpcAddress::At(address) => address.fmt(f),
            GrpcAddress::Off => f.write_str("off"),
        }
    }
}

/// Parses networks and single addresses.
pub(super) fn parse_networks(text: &str) -> Result<Vec<IpNet>, String> {
    let parse = |network: &str| {
        let single = || network.parse::<IpAddr>().ok().map(IpNet::from);
        network.parse().ok().or_else(single)
    };
    let networks = text.split(',').map(str::trim).filter(|network| !network.is_empty());
    let networks = networks.map(parse).collect::<Option<_>>();
    networks.ok_or_else(|| "networks such as `10.0.0.0/8`, separated by commas".to_owned())
}

/// Parses a prefix of paths. The paths without it stay in use, so it must not look like one of them.
pub(super) fn parse_prefix(text: &str) -> Result<String, String> {
    let prefix = text.trim_end_matches('/');
    if prefix.is_empty() {
        return Ok(String::new());
    }
    let Some(path) = prefix.strip_prefix('/').filter(|path| is_plain_path(path)) else {
        return Err("a path of letters, digits, `-` and `_`, such as `/orana`".to_owned());
    };
    let first = path.split('/').next().unwrap_or_default();
    let page = format!("/{first}");
    if RESERVED_SEGMENTS.contains(&first) || orana_console::is_page(&page) || orana_console::is_public(&page) {
        return Err("a path that the server does not use itself, such as `/orana`".to_owned());
    }
    Ok(prefix.to_owned())
}

/// Parses a context path. Nacos clients accept it with or without slashes around it.
pub(super) fn parse_context_path(text: &str) -> Result<String, String> {
    let path = text.trim_matches('/');
    if !path.is_empty() && !is_plain_path(path) {
        return Err("`/`, or a path of letters, digits, `-` and `_`, such as `/registry`".to_owned());
    }
    Ok(format!("/{path}"))
}

fn is_plain_path(relative: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    relative
        .split('/')
        .all(|segment| !segment.is_empty() && segment.bytes().all(is_allowed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_context_path_is_the_root_or_a_plain_path() {
        for (text, expected) in [
            ("", Some("/")),
            ("/", Some("/")),
            ("nacos", Some("/nacos")),
            ("/tools/registry/", Some("/tools/registry")),
            ("/a/../b", None),
            ("/a?b", None),
        ] {
            assert_eq!(parse_context_path(text).ok().as_deref(), expected, "{text}");
        }
    }

    #[test]
    fn a_prefix_is_a_plain_path_that_hides_no_route() {
        for (text, prefix) in [
            ("", ""),
            ("/", ""),
            ("/orana/", "/orana"),
            ("/tools/orana", "/tools/orana"),
        ] {
            assert_eq!(parse_prefix(text).as_deref(), Ok(prefix));
        }
        for text in [
            "orana",
            "//evil",
            "/a/../b",
            "/a\"b",
            "/v1",
            "/nacos/x",
            "/services",
            "/login",
        ] {
            assert!(parse_prefix(text).is_err(), "{text}");
        }
    }
}
