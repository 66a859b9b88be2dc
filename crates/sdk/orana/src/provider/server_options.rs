//! Server options from files and environment variables: maximum request size, number of connections,
//! shutdown timeout.

use std::time::Duration;

use orana_rpc::dubbo::ServerOptions;

use crate::config::{LayeredConfig, Origin, Settings};

/// The largest length that a frame header can hold.
const MAX_FRAME_SIZE: usize = i32::MAX as usize;

/// The server options: the options of the program, adjusted by the protocol settings of the services.
/// All services share one port, so the largest `payload` (zero or less means unlimited) and the largest
/// `accepts` count. Values from files are weaker than code.
pub(super) fn from_settings<'a>(
    program_options: Option<&ServerOptions>,
    services: impl Iterator<Item = &'a Settings> + Clone,
) -> ServerOptions {
    let mut options = program_options.cloned().unwrap_or_default();
    let number = |settings: &Settings, key: &str| {
        let setting = settings.get(key)?;
        let counts = program_options.is_none() || !matches!(setting.origin, Origin::File { .. });
        setting.value.trim().parse::<i64>().ok().filter(|_| counts)
    };
    let above_zero = |number: i64| usize::try_from(number).ok().filter(|number| *number > 0);
    let size = |settings| {
        number(settings, "payload").map(|program_options| above_zero(program_options).unwrap_or(MAX_FRAME_SIZE))
    };
    let sizes = services
        .clone()
        .map(|settings| size(settings).unwrap_or(options.max_payload));
    options.max_payload = sizes.max().unwrap_or(options.max_payload);
    let accepts = services.filter_map(|settings| above_zero(number(settings, "accepts")?));
    options.max_connections = accepts.max().unwrap_or(options.max_connections);
    options
}

/// The shutdown timeout (`dubbo.service.shutdown.wait`, in milliseconds).
pub(super) fn shutdown_timeout(layered_config: &LayeredConfig) -> Option<Duration> {
    let (program_options, _) = layered_config.property("dubbo.service.shutdown.wait")?;
    program_options.parse().ok().map(Duration::from_millis)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{CodeSettings, Layers};

    fn limited(lines: &str) -> (ServerOptions, Option<Duration>) {
        limited_beside(None, lines)
    }

    fn limited_beside(program_options: Option<&ServerOptions>, lines: &str) -> (ServerOptions, Option<Duration>) {
        let layers = Layers::new().file("dubbo.properties", lines).unwrap();
        let layered_config = LayeredConfig::load(layers).unwrap();
        let services =
            ["a.A", "a.B"].map(|interface| layered_config.service(interface, &[], None, &CodeSettings::default()));
        (
            from_settings(program_options, services.iter()),
            shutdown_timeout(&layered_config),
        )
    }

    #[test]
    fn the_largest_payload_of_all_services_is_used_and_zero_means_unlimited() {
        let default = ServerOptions::default();
        assert_eq!(limited("").0.max_payload, default.max_payload);
        assert_eq!(limited("dubbo.service.a.A.payload=9999999").0.max_payload, 9_999_999);
        assert_eq!(
            limited("dubbo.service.a.A.payload=100").0.max_payload,
            default.max_payload
        );
        assert_eq!(limited("dubbo.provider.payload=100").0.max_payload, 100);
        assert_eq!(limited("dubbo.provider.payload=0").0.max_payload, MAX_FRAME_SIZE);
    }

    #[test]
    fn connection_limit_and_shutdown_timeout_are_read_from_the_config() {
        let (server, stopping) = limited("dubbo.provider.accepts=9\ndubbo.service.shutdown.wait=1500");
        assert_eq!(
            (server.max_connections, stopping),
            (9, Some(Duration::from_millis(1500)))
        );
        assert_eq!(
            limited("dubbo.provider.accepts=0").0.max_connections,
            ServerOptions::default().max_connections
        );
    }

    #[test]
    fn options_set_in_code_are_stronger_than_a_file() {
        let mut program_options = ServerOptions::default();
        program_options.max_payload = 64 << 20;
        let lines = "dubbo.protocol.payload=100\ndubbo.provider.payload=100\ndubbo.provider.accepts=9";
        let (limited, _) = limited_beside(Some(&program_options), lines);
        assert_eq!(
            (limited.max_payload, limited.max_connections),
            (program_options.max_payload, program_options.max_connections)
        );
    }
}
