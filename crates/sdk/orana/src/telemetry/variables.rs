//! The standard `OTEL_*` variables that the OpenTelemetry crates leave to the program. The environment is an
//! argument.

use std::path::PathBuf;
use std::time::Duration;

use orana_tls::TlsClientFiles;

use crate::SetupError;

/// The default of the specification.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// How spans reach the collector.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct CollectorSettings {
    /// The time for one request.
    pub(super) timeout: Duration,
    /// `None` for a collector without TLS.
    pub(super) tls: Option<TlsClientFiles>,
}

/// A variable that is set and not empty.
struct Variable {
    name: String,
    value: String,
}

impl CollectorSettings {
    /// Returns `None` if the variables turn the export off.
    ///
    /// # Errors
    /// A variable asks for something that the exporter cannot do.
    pub(super) fn read(environment: impl Fn(&str) -> Option<String>) -> Result<Option<CollectorSettings>, SetupError> {
        let variable = |name: &str| {
            let value = environment(name)?.trim().to_owned();
            let name = name.to_owned();
            (!value.is_empty()).then_some(Variable { name, value })
        };
        let of_exporter = |suffix: &str| {
            variable(&format!("OTEL_EXPORTER_OTLP_TRACES_{suffix}"))
                .or_else(|| variable(&format!("OTEL_EXPORTER_OTLP_{suffix}")))
        };
        if variable("OTEL_SDK_DISABLED").is_some_and(|disabled| disabled.is("true")) {
            return Ok(None);
        }
        match variable("OTEL_TRACES_EXPORTER") {
            Some(exporter) if exporter.is("none") => return Ok(None),
            Some(exporter) if !exporter.is("otlp") => return Err(exporter.reject("use `otlp` or `none`")),
            _ => {}
        }
        if let Some(protocol) = of_exporter("PROTOCOL")
            && !protocol.is("http/protobuf")
        {
            return Err(protocol.reject("use `http/protobuf` and the HTTP port of the collector, usually 4318"));
        }
        if let Some(compression) = of_exporter("COMPRESSION")
            && !compression.is("gzip")
            && !compression.is("none")
        {
            return Err(compression.reject("use `gzip` or `none`"));
        }
        let timeout = match of_exporter("TIMEOUT") {
            Some(timeout) => timeout.milliseconds()?,
            None => DEFAULT_TIMEOUT,
        };
        let uses_tls = match of_exporter("ENDPOINT") {
            Some(endpoint) => endpoint.is_https()?,
            None => false,
        };
        let file = |suffix: &str| of_exporter(suffix).map(|file| PathBuf::from(file.value));
        let tls = uses_tls.then(|| TlsClientFiles {
            ca: file("CERTIFICATE"),
            certificate: file("CLIENT_CERTIFICATE"),
            key: file("CLIENT_KEY"),
        });
        Ok(Some(CollectorSettings { timeout, tls }))
    }
}

impl Variable {
    fn is(&self, word: &str) -> bool {
        self.value.eq_ignore_ascii_case(word)
    }

    fn milliseconds(&self) -> Result<Duration, SetupError> {
        match self.value.parse() {
            Ok(0) | Err(_) => Err(self.reject("use a positive number of milliseconds")),
            Ok(milliseconds) => Ok(Duration::from_millis(milliseconds)),
        }
    }

    fn is_https(&self) -> Result<bool, SetupError> {
        match self.value.split_once("://") {
            Some(("https", _)) => Ok(true),
            Some(("http", _)) => Ok(false),
            _ => Err(self.reject("use a URL that starts with `http://` or `https://`")),
        }
    }

    fn reject(&self, hint: &str) -> SetupError {
        let message = format!("cannot export traces with `{}={}`; {hint}", self.name, self.value);
        SetupError::invalid(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `variables` are words of the form `NAME=VALUE`, where `*` stands for `OTEL_EXPORTER_OTLP_`.
    fn read(variables: &str) -> Result<Option<CollectorSettings>, SetupError> {
        let variables = variables.replace('*', "OTEL_EXPORTER_OTLP_");
        CollectorSettings::read(|wanted| {
            let mut pairs = variables.split(' ').filter_map(|word| word.split_once('='));
            let (_, value) = pairs.find(|(name, _)| *name == wanted)?;
            Some(value.to_owned())
        })
    }

    #[test]
    fn the_variable_for_traces_wins_over_the_general_one() {
        for (variables, milliseconds) in [
            ("", 10_000),
            ("*TIMEOUT=5", 5),
            ("*TIMEOUT=5 *TRACES_TIMEOUT=7", 7),
            ("*TIMEOUT=5 *TRACES_TIMEOUT=", 5),
            ("*PROTOCOL=grpc *TRACES_PROTOCOL=http/protobuf", 10_000),
        ] {
            let settings = read(variables).unwrap().unwrap();
            assert_eq!(settings.timeout.as_millis(), milliseconds, "{variables}");
        }
    }

    #[test]
    fn certificates_are_read_only_for_https() {
        let tls = |endpoint: &str| {
            let variables = format!("*ENDPOINT={endpoint} *CERTIFICATE=ca *CLIENT_CERTIFICATE=own *CLIENT_KEY=key");
            read(&variables).unwrap().unwrap().tls
        };
        assert_eq!(tls("http://collector:4318"), None);
        let files = TlsClientFiles {
            ca: Some("ca".into()),
            certificate: Some("own".into()),
            key: Some("key".into()),
        };
        assert_eq!(tls("https://collector:4318"), Some(files));
    }

    #[test]
    fn two_variables_turn_the_export_off() {
        for variables in ["OTEL_SDK_DISABLED=TRUE *PROTOCOL=grpc", "OTEL_TRACES_EXPORTER=none"] {
            assert_eq!(read(variables).unwrap(), None, "{variables}");
        }
    }

    #[test]
    fn a_value_that_the_exporter_cannot_follow_is_rejected_with_its_name() {
        for variable in [
            "OTEL_TRACES_EXPORTER=zipkin",
            "OTEL_EXPORTER_OTLP_PROTOCOL=grpc",
            "OTEL_EXPORTER_OTLP_COMPRESSION=zstd",
            "OTEL_EXPORTER_OTLP_TIMEOUT=10s",
            "OTEL_EXPORTER_OTLP_TIMEOUT=0",
            "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=collector:4318",
        ] {
            let error = read(variable).unwrap_err().to_string();
            assert!(error.contains(variable), "{error}");
        }
    }
}
