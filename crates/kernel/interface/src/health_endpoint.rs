//! Finds the health endpoint of an instance, for staged rollouts and the readiness gate.
//!
//! A registration can choose the port and the path, but never the host: probes go only to the address that consumers call.

use http::Uri;
use orana_catalog::{HttpProbe, Instance};
use orana_state::{ClientProtocol, InstanceKind, InstanceRecord};
use orana_transport::{ApiError, ApiResult};
use orana_wire::eureka::decode_instance;
use orana_wire::spring::ManagementMetadata;

const MAX_PATH_BYTES: usize = 256;

/// What an operator has set instead of the values in the registration.
#[derive(Clone, Copy, Default)]
pub struct EndpointOverrides<'a> {
    /// Replaces the port that the instance's metadata names.
    pub port: Option<u16>,
    /// Replaces the default path.
    pub path: Option<&'a str>,
}

impl EndpointOverrides<'_> {
    /// `fields` are the names of the port and the path in the request.
    pub fn validate(self, fields: [&str; 2]) -> ApiResult<()> {
        let [port_field, path_field] = fields;
        if self.port == Some(0) {
            return Err(ApiError::field(port_field, "expected a port from 1 to 65535"));
        }
        let is_valid =
            |path: &str| path.starts_with('/') && path.len() <= MAX_PATH_BYTES && path.parse::<Uri>().is_ok();
        if !self.path.is_none_or(is_valid) {
            let expected = format!("expected a path such as `/actuator/health`, of at most {MAX_PATH_BYTES} bytes");
            return Err(ApiError::field(path_field, expected));
        }
        Ok(())
    }
}

/// The probe for an instance; `None` if it has no known plaintext HTTP port. `suffix` is added to a path that comes from
/// the registration, and selects a health group such as `/readiness`.
pub fn health_probe(instance: &Instance, overrides: EndpointOverrides<'_>, suffix: &str) -> Option<HttpProbe> {
    let primary = instance.primary();
    let record = instance.record();
    let of_eureka = (primary.protocol == Some(ClientProtocol::Eureka)).then(|| eureka_endpoint(&record));
    let (port, path) = match of_eureka.flatten() {
        Some((port, path)) => (Some(port), path),
        None => spring_endpoint(&record, primary.kind),
    };
    Some(HttpProbe {
        address: instance.address.with_port(overrides.port.or(port)?).into_owned(),
        path: overrides.path.map_or_else(|| path + suffix, str::to_owned),
    })
}

/// Spring puts its context path only into `healthCheckUrl`.
fn eureka_endpoint(record: &InstanceRecord) -> Option<(u16, String)> {
    let instance = decode_instance(record.details.as_ref()?.as_bytes()).ok()?;
    let url: Uri = instance.health_check_url?.parse().ok()?;
    let is_usable = url.scheme_str() == Some("http") && url.path().len() <= MAX_PATH_BYTES;
    is_usable.then(|| {
        (
            url.port_u16().unwrap_or(80),
            url.path().trim_end_matches('/').to_owned(),
        )
    })
}

fn spring_endpoint(record: &InstanceRecord, kind: InstanceKind) -> (Option<u16>, String) {
    let management = ManagementMetadata::read(&record.metadata);
    let has_tls =
        record.tls_port == Some(record.port) || record.metadata.get("secure").is_some_and(|one| one == "true");
    let own_port = (kind == InstanceKind::Plain && !has_tls).then_some(record.port);
    (management.port.or(own_port), management.health_path())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_plaintext_http_port_is_probed() {
        for (kind, metadata, expected) in [
            (InstanceKind::Plain, None, Some(8080)),
            (InstanceKind::Plain, Some(("management.port", "9090")), Some(9090)),
            (InstanceKind::Plain, Some(("secure", "true")), None),
            (InstanceKind::DubboApplication, None, None),
            (
                InstanceKind::DubboApplication,
                Some(("management.port", "9090")),
                Some(9090),
            ),
        ] {
            let metadata = metadata.map(|(key, value)| (key.to_owned(), value.to_owned()));
            let record = InstanceRecord::new("10.0.0.1", 8080, metadata.into_iter().collect());
            assert_eq!(spring_endpoint(&record, kind).0, expected, "{record:?}");
        }
    }

    #[test]
    fn an_invalid_override_names_its_field() {
        for (port, path, field) in [
            (Some(0), None, "port"),
            (None, Some("health"), "path"),
            (None, Some("/a b"), "path"),
            (None, Some("http://169.254.169.254/"), "path"),
        ] {
            let error = EndpointOverrides { port, path }.validate(["port", "path"]).unwrap_err();
            assert_eq!(error.into_problem().field.as_deref(), Some(field));
        }
    }
}
