//! Settings of the `multicast://` registry, parsed from its URL.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use orana_core::ServiceUrl;

use crate::backend::parameter_reader::ParameterReader;
use crate::backend::{BackendDescription, UrlParameter, parameter};
use crate::error::RegistryError;

/// Limit for the response timeout, because a subscription has to return within its own timeout.
const MAX_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Shortest interval between two rounds.
const MIN_REPEAT_INTERVAL: Duration = Duration::from_millis(500);

/// Shortest interval between two probes.
const MIN_PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// The description in `orana registries`.
pub(super) const DESCRIPTION: BackendDescription = BackendDescription {
    product: "no server: a multicast group as in Dubbo 2.5 to 3.3, IPv4 or IPv6",
    port: Some(1234),
    parameters: DESCRIPTION_PARAMETERS,
};

const DESCRIPTION_PARAMETERS: &[UrlParameter] = &[
    parameter(
        "answers",
        "500 ms",
        "time to wait for responses before the first list counts as complete",
    ),
    parameter(
        "clean",
        "true",
        "whether providers that seem dead are removed from the lists",
    ),
    parameter(
        "network.interface",
        "the one with the route to the group",
        "network interface for the group, by name or address",
    ),
    parameter(
        "repeat",
        "30000 ms",
        "interval at which registrations and subscriptions are repeated; 0 disables it",
    ),
    parameter(
        "session",
        "60000 ms",
        "interval at which the ports of providers are probed; a dead provider is listed until the next probe",
    ),
    parameter(
        "ttl",
        "1",
        "number of networks that a datagram may reach; 1 is the local network only",
    ),
    parameter(
        "unicast",
        "false",
        "whether responses are sent to this host only; set it only if a single process on the host uses the group",
    ),
];

/// Settings of one group. They do not change while the backend runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MulticastSettings {
    /// Address and port of the group.
    pub(super) group: SocketAddr,
    /// The same for log messages and errors.
    pub(super) address: Arc<str>,
    /// The configured network interface, by name or address.
    pub(super) interface: Option<Box<str>>,
    /// Number of networks that a datagram may reach.
    pub(super) ttl: u8,
    /// Whether responses are sent to this host only.
    pub(super) unicast: bool,
    /// Whether providers that seem dead are removed from the lists.
    pub(super) remove_dead: bool,
    /// Interval between two probes of the providers' ports.
    pub(super) probe_interval: Duration,
    /// Interval between two rounds. `None`: nothing is repeated.
    pub(super) repeat_interval: Option<Duration>,
    /// How long to wait for responses before the first list counts as complete.
    pub(super) response_timeout: Duration,
    /// Timeout of a request of the program.
    pub(super) request_timeout: Duration,
}

impl MulticastSettings {
    /// Parses the URL of a registry. The host must be an IP address.
    ///
    /// # Errors
    /// [`Invalid`](crate::RegistryErrorKind::Invalid) with the name of the invalid parameter.
    pub(super) fn from_url(url: &ServiceUrl) -> Result<MulticastSettings, RegistryError> {
        let parameters = ParameterReader::new(url, DESCRIPTION, "")?;
        let address = &parameters.address;
        let group = parameters
            .servers
            .first()
            .and_then(|server| Some(SocketAddr::new(server.host.parse::<IpAddr>().ok()?, server.port)))
            .filter(|group| group.ip().is_multicast())
            .ok_or_else(|| {
                parameters.invalid(format!(
                    "`{address}` is not a multicast address; use 224.0.0.0 to 239.255.255.255, or an IPv6 address that \
                     starts with `ff`"
                ))
            })?;
        let response_timeout = parameters.millis("answers")?;
        if response_timeout > MAX_RESPONSE_TIMEOUT {
            return Err(parameters.invalid(format!(
                "`answers` must not exceed {} ms",
                MAX_RESPONSE_TIMEOUT.as_millis()
            )));
        }
        let repeat_interval = parameters.millis("repeat")?;
        let interface = url.parameter("network.interface").map(str::trim);
        Ok(MulticastSettings {
            group,
            interface: interface.filter(|name| !name.is_empty()).map(Box::from),
            ttl: parameters.number("ttl")?,
            unicast: parameters.flag("unicast"),
            remove_dead: parameters.flag("clean"),
            probe_interval: parameters.millis("session")?.max(MIN_PROBE_INTERVAL),
            repeat_interval: (!repeat_interval.is_zero()).then(|| repeat_interval.max(MIN_REPEAT_INTERVAL)),
            response_timeout,
            request_timeout: parameters.duration("timeout")?,
            address: parameters.address,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::RegistryErrorKind;

    fn settings(text: &str) -> Result<MulticastSettings, RegistryError> {
        MulticastSettings::from_url(&ServiceUrl::parse(text).unwrap())
    }

    #[test]
    fn an_address_without_parameters_uses_the_defaults() {
        let settings = settings("multicast://224.5.6.7").unwrap();
        assert_eq!(settings.group, "224.5.6.7:1234".parse().unwrap());
        assert_eq!(&*settings.address, "224.5.6.7:1234");
        assert_eq!((settings.ttl, settings.unicast, settings.remove_dead), (1, false, true));
        assert_eq!(
            (settings.repeat_interval, settings.interface),
            (Some(Duration::from_secs(30)), None)
        );
    }

    #[test]
    fn groups_may_be_ipv4_or_ipv6() {
        let settings =
            settings("multicast://[ff05::1:2]:4321?ttl=3&repeat=0&unicast=true&network.interface=eth0").unwrap();
        assert_eq!(settings.group, "[ff05::1:2]:4321".parse().unwrap());
        assert_eq!(
            (settings.ttl, settings.repeat_interval, settings.unicast),
            (3, None, true)
        );
        assert_eq!(settings.interface.as_deref(), Some("eth0"));
    }

    #[test]
    fn invalid_groups_and_parameters_are_rejected() {
        for text in [
            "multicast://10.0.0.1:1234",
            "multicast://[::1]:1234",
            "multicast://groups.example.org:1234",
            "multicast://224.5.6.7?ttl=256",
            "multicast://224.5.6.7?session=soon",
            "multicast://224.5.6.7?answers=60000",
        ] {
            assert_eq!(settings(text).unwrap_err().kind(), RegistryErrorKind::Invalid, "{text}");
        }
        let error = settings("multicast://10.0.0.1").unwrap_err();
        assert!(error.to_string().contains("224.0.0.0"), "{error}");
    }
}
