//! Explains why consumers ignore a provider that was registered with an empty group or version.

use crate::{ServiceKey, ServiceUrl};

/// Why consumers that request `service` do not call the provider at `url`, although the service looks the
/// same: an empty `group` or `version` differs from none.
pub fn empty_parameter_note(url: &ServiceUrl, service: &ServiceKey) -> Option<String> {
    let requested = [("group", service.group()), ("version", service.version())];
    let is_unexpected = |(key, wanted): &&(&str, Option<&str>)| wanted.is_none() && url.parameter(key) == Some("");
    let (key, _) = requested.iter().find(is_unexpected)?;
    Some(format!(
        "{} is not called by consumers without a {key}, because its registration has an empty `{key}=`; remove the \
         parameter there",
        url.address()
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_group_or_version_is_the_reason_why_a_provider_is_not_called() {
        let note = |parameters: &str, service: &str| {
            let url = ServiceUrl::parse(&format!("dubbo://10.0.0.1:20880/org.Stock?{parameters}")).unwrap();
            empty_parameter_note(&url, &ServiceKey::parse(service))
        };
        let group = note("group=&application=a", "org.Stock").unwrap();
        assert!(
            group.starts_with("10.0.0.1:20880 is not called by consumers without a group"),
            "{group}"
        );
        assert!(note("version=", "org.Stock").unwrap().contains("empty `version=`"));
        for (parameters, service) in [
            ("application=a", "org.Stock"),
            ("group=g", "org.Stock"),
            ("group=", "*/org.Stock"),
        ] {
            assert_eq!(note(parameters, service), None, "{parameters} {service}");
        }
    }
}
