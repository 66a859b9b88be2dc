//! The one way in which all commands read a duration, and the one in which they read an address.

use std::fmt;
use std::net::Ipv6Addr;
use std::str::FromStr;
use std::time::Duration;

use orana_api::{InvalidTime, TimeSpan};

const ADDRESS_FORMS: &str = "expected HOST or HOST:PORT, such as 10.0.0.9, shop-1:20880 or [::1]:20880";

/// Reads a number with its unit, as the API does: `500ms`, `90s`, `30m`, `12h` or `7d`.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, InvalidTime> {
    text.parse().map(|TimeSpan(duration)| duration)
}

/// `HOST` or `HOST:PORT`. An IPv6 address needs brackets only before a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Address {
    /// A name or an IP address, without brackets.
    pub(crate) host: String,
    pub(crate) port: Option<u16>,
}

impl Address {
    /// Adds the port, if the address has none.
    pub(crate) fn or_port(self, port: u16) -> Address {
        Address {
            port: self.port.or(Some(port)),
            ..self
        }
    }
}

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Address, &'static str> {
        let is_ipv6 = |host: &str| host.parse::<Ipv6Addr>().is_ok();
        let (host, port) = match text.rsplit_once(':') {
            Some((host, port)) if !is_ipv6(text) && !text.ends_with(']') => {
                (host, Some(port.parse().map_err(|_| ADDRESS_FORMS)?))
            }
            _ => (text, None),
        };
        let is_of_name = |letter: char| letter.is_alphanumeric() || "-._".contains(letter);
        let host = match host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            Some(inner) if is_ipv6(inner) => inner,
            None if is_ipv6(text) || (!host.is_empty() && host.chars().all(is_of_name)) => host,
            _ => return Err(ADDRESS_FORMS),
        };
        let host = host.to_owned();
        Ok(Address { host, port })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            Some(port) if self.host.contains(':') => write!(formatter, "[{}]:{port}", self.host),
            Some(port) => write!(formatter, "{}:{port}", self.host),
            None => formatter.write_str(&self.host),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_a_host_with_or_without_a_port() {
        for (text, expected) in [
            ("10.0.0.9", Some("10.0.0.9")),
            ("shop-1:20880", Some("shop-1:20880")),
            ("::1", Some("::1")),
            ("[::1]", Some("::1")),
            ("[::1]:80", Some("[::1]:80")),
            ("[shop]:80", None),
            ("shop:", None),
            (":80", None),
            ("shop:70000", None),
            ("user@shop:80", None),
            ("dubbo://shop:80", None),
        ] {
            let address = text.parse::<Address>().ok().map(|address| address.to_string());
            assert_eq!(address.as_deref(), expected, "{text}");
        }
    }
}
