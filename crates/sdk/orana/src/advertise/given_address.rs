//! Addresses that a program or Dubbo's environment variables give. An address that cannot be parsed is an error
//! with the name of its source. The environment is an argument.

use std::ffi::OsString;
use std::net::{IpAddr, Ipv6Addr};

use super::host_text;
use crate::setup_error::{SetupError, SetupResult};

/// A host, a port, or both.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GivenAddress {
    /// An IPv6 address has its brackets.
    pub(crate) host: Option<String>,
    pub(crate) port: Option<u16>,
}

/// What an address is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AddressUse {
    /// Other programs connect to it, so it is neither `0.0.0.0` nor port 0.
    Advertise,
    /// This program listens on it.
    Listen,
}

/// Returns the value of an environment variable.
pub(crate) type VariableReader<'a> = &'a dyn Fn(&str) -> Option<OsString>;

impl GivenAddress {
    /// Parses `host` or `host:port`. `source` names the method or the variable in an error.
    pub(crate) fn parse(source: &str, text: &str, purpose: AddressUse) -> SetupResult<GivenAddress> {
        let text = text.trim();
        if text.is_empty() {
            return Ok(GivenAddress::default());
        }
        // An IPv6 address without brackets has colons too, but more than one.
        let joined = text
            .rsplit_once(':')
            .filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
        let host = joined.map_or(text, |(host, _)| host);
        let host = parse_host(host, purpose).map_err(|expected| rejection(source, text, expected))?;
        let port = joined.map(|(_, port)| parse_port(port, purpose)).transpose();
        Ok(GivenAddress {
            host: Some(host),
            port: port.map_err(|expected| rejection(source, text, expected))?,
        })
    }

    /// Reads `DUBBO_IP_TO_REGISTRY` and `DUBBO_PORT_TO_REGISTRY`, or their twins with `_TO_BIND`. As in Dubbo, a
    /// variable with the protocol in front wins: `TRI_DUBBO_PORT_TO_REGISTRY`. Without a protocol of Dubbo, the port
    /// is not read, since it is that of another server.
    pub(crate) fn from_variables(
        read: VariableReader<'_>,
        protocol: Option<&str>,
        purpose: AddressUse,
    ) -> SetupResult<GivenAddress> {
        let (host_name, port_name) = match purpose {
            AddressUse::Advertise => ("DUBBO_IP_TO_REGISTRY", "DUBBO_PORT_TO_REGISTRY"),
            AddressUse::Listen => ("DUBBO_IP_TO_BIND", "DUBBO_PORT_TO_BIND"),
        };
        let mut address = match first_variable(read, protocol, host_name)? {
            Some((name, text)) => GivenAddress::parse(&name, &text, purpose)?,
            None => GivenAddress::default(),
        };
        if protocol.is_none() {
            address.port = None;
        } else if let Some((name, text)) = first_variable(read, protocol, port_name)? {
            let port = parse_port(text.trim(), purpose).map_err(|expected| rejection(&name, &text, expected))?;
            address.port.get_or_insert(port);
        }
        Ok(address)
    }
}

/// The name and the value of the variable for the protocol, or else of the general one. A blank one counts as absent.
fn first_variable(
    read: VariableReader<'_>,
    protocol: Option<&str>,
    general: &str,
) -> SetupResult<Option<(String, String)>> {
    let of_protocol = protocol.map(|protocol| format!("{}_{general}", protocol.to_ascii_uppercase()));
    for name in of_protocol.into_iter().chain([general.to_owned()]) {
        match read(&name).unwrap_or_default().into_string() {
            Ok(text) if text.trim().is_empty() => {}
            Ok(text) => return Ok(Some((name, text))),
            Err(bytes) => return Err(rejection(&name, &bytes.to_string_lossy(), "a UTF-8 string")),
        }
    }
    Ok(None)
}

/// The error describes what is expected.
fn parse_host(text: &str, purpose: AddressUse) -> Result<String, &'static str> {
    let in_brackets = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let ip = match in_brackets {
        Some(inner) => inner.parse::<Ipv6Addr>().map(IpAddr::from),
        None => text.parse::<IpAddr>(),
    };
    let is_name = text
        .chars()
        .all(|one| one.is_ascii_alphanumeric() || "-._".contains(one))
        && text.chars().any(|one| one.is_ascii_alphabetic());
    match ip {
        Ok(ip) if ip.is_unspecified() && purpose == AddressUse::Advertise => {
            Err("an address that other hosts can connect to")
        }
        Ok(ip) => Ok(host_text(ip)),
        Err(_) if is_name => Ok(text.to_owned()),
        Err(_) => Err("an IP address or a host name"),
    }
}

/// The error describes what is expected.
fn parse_port(text: &str, purpose: AddressUse) -> Result<u16, &'static str> {
    let port = text.parse::<u16>().ok();
    match purpose {
        AddressUse::Advertise => port.filter(|port| *port > 0).ok_or("a port from 1 to 65535"),
        AddressUse::Listen => port.ok_or("a port from 0 to 65535"),
    }
}

fn rejection(source: &str, text: &str, expected: &str) -> SetupError {
    SetupError::invalid(format!("`{source}` is `{}`; expected {expected}", text.escape_debug()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(variables: &[(&str, &str)], protocol: Option<&str>, purpose: AddressUse) -> SetupResult<GivenAddress> {
        let find = |wanted: &str| {
            let (_, value) = variables.iter().find(|(name, _)| *name == wanted)?;
            Some(OsString::from(value))
        };
        GivenAddress::from_variables(&find, protocol, purpose)
    }

    #[test]
    fn hosts_with_and_without_a_port_are_understood() {
        for (text, host, port) in [
            ("10.0.0.1", "10.0.0.1", None),
            (" shop_1.example.org:30881 ", "shop_1.example.org", Some(30881)),
            ("fd00::1", "[fd00::1]", None),
            ("[fd00::1]", "[fd00::1]", None),
            ("[fd00::1]:7", "[fd00::1]", Some(7)),
        ] {
            let address = GivenAddress::parse("advertise", text, AddressUse::Advertise).unwrap();
            assert_eq!((address.host.as_deref(), address.port), (Some(host), port), "{text}");
        }
    }

    #[test]
    fn an_address_that_nobody_can_call_is_rejected() {
        for text in [
            "host:x",
            "host:",
            ":80",
            "host:0",
            "0.0.0.0",
            "[::]:80",
            "10.0.0.256",
            "http://host",
            "a b",
        ] {
            let error = GivenAddress::parse("advertise", text, AddressUse::Advertise).unwrap_err();
            assert!(
                error.to_string().starts_with(&format!("`advertise` is `{text}`")),
                "{error}"
            );
        }
    }

    #[test]
    fn every_variable_that_cannot_be_parsed_is_rejected_with_its_name() {
        for (end, purpose) in [("REGISTRY", AddressUse::Advertise), ("BIND", AddressUse::Listen)] {
            for (part, value) in [
                ("PORT", "30881/tcp"),
                ("PORT", "65536"),
                ("PORT", "-1"),
                ("IP", "10.0.0.1/24"),
            ] {
                for prefix in ["", "TRI_"] {
                    let name = format!("{prefix}DUBBO_{part}_TO_{end}");
                    let error = read(&[(&name, value)], Some("tri"), purpose).unwrap_err();
                    assert!(
                        error.to_string().starts_with(&format!("`{name}` is `{value}`")),
                        "{error}"
                    );
                }
            }
        }
    }

    #[cfg(unix)]
    #[test]
    fn a_variable_that_is_not_unicode_is_rejected() {
        use std::os::unix::ffi::OsStringExt;
        let bytes = |_: &str| Some(OsString::from_vec(vec![0xff]));
        let error = GivenAddress::from_variables(&bytes, None, AddressUse::Advertise).unwrap_err();
        assert!(error.to_string().starts_with("`DUBBO_IP_TO_REGISTRY`"), "{error}");
    }

    #[test]
    fn the_variable_of_the_protocol_wins_and_another_server_takes_only_the_host() {
        let variables = [
            ("DUBBO_IP_TO_REGISTRY", "10.0.0.1"),
            ("TRI_DUBBO_IP_TO_REGISTRY", ""),
            ("DUBBO_PORT_TO_REGISTRY", "1"),
            ("TRI_DUBBO_PORT_TO_REGISTRY", "2"),
        ];
        for (protocol, port) in [(Some("dubbo"), Some(1)), (Some("tri"), Some(2)), (None, None)] {
            let address = read(&variables, protocol, AddressUse::Advertise).unwrap();
            assert_eq!((address.host.as_deref(), address.port), (Some("10.0.0.1"), port));
        }
    }
}
