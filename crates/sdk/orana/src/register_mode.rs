//! Dubbo 3 has two kinds of registrations: one record for each interface, or one for the whole process.
//! Decides at which addresses a program uses them. No I/O.

use std::fmt;

use orana_core::ServiceUrl;
use orana_discovery::{RegistryError, RegistryErrorKind, discovery};
use orana_routing::configurator::ServiceSide;

/// Which records providers have in a registry (`register-mode`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RegisterMode {
    /// One record for each interface. Consumers of every Dubbo release find such providers.
    Interface,
    /// One record for the whole process. Only consumers with Dubbo 3 find such providers.
    Instance,
    /// Both, as in Dubbo 3. A registry without instances gets the records of the interfaces.
    #[default]
    All,
}

/// The parameter of a registry.
pub(crate) const PARAMETER: &str = "register-mode";

const MODES: [(&str, RegisterMode); 3] = [
    ("interface", RegisterMode::Interface),
    ("instance", RegisterMode::Instance),
    ("all", RegisterMode::All),
];

/// The addresses that one side of a program uses for the registry at `url`: that of the interfaces, then that
/// of the applications. Consumers look for both kinds of registrations, whatever the mode is.
///
/// # Errors
/// The mode is unknown, or the registry does not have the one that it demands.
pub(crate) fn addresses(url: &ServiceUrl, side: ServiceSide) -> Result<Vec<ServiceUrl>, RegistryError> {
    if is_application_registry(url) {
        return Ok(vec![url.clone()]);
    }
    let error = |kind, message: String| RegistryError::new(kind, url.address(), message);
    let name = url.parameter(PARAMETER).filter(|name| !name.is_empty());
    let mode = match (name, url.parameter("registry-type")) {
        (Some(name), _) => RegisterMode::from_name(name).ok_or_else(|| {
            let message = format!("invalid `{PARAMETER}={name}`: use `interface`, `instance` or `all`");
            error(RegistryErrorKind::Invalid, message)
        })?,
        (None, Some("service")) => RegisterMode::Instance,
        (None, _) => RegisterMode::default(),
    };
    // Only this program registers in its memory.
    let is_private = url.protocol() == Some("memory") && name.is_none();
    let Some(applications) = discovery::application_registry(url).filter(|_| !is_private) else {
        if mode == RegisterMode::Instance {
            let scheme = url.protocol().unwrap_or_default();
            let message = format!("`{scheme}` has no application-level registration; use `{PARAMETER}=interface`");
            return Err(error(RegistryErrorKind::Unsupported, message));
        }
        if (side, mode, is_private) == (ServiceSide::Provider, RegisterMode::All, false) {
            static LOGGED: std::sync::Once = std::sync::Once::new();
            let registry = url.address();
            LOGGED.call_once(|| {
                tracing::info!(
                    registry,
                    "no application-level registration here; services are registered by interface"
                )
            });
        }
        return Ok(vec![url.clone()]);
    };
    Ok(match (side, mode) {
        (ServiceSide::Provider, RegisterMode::Interface) => vec![url.clone()],
        (_, RegisterMode::Instance) => vec![url.edit().set(PARAMETER, mode).build(), applications],
        _ => vec![url.clone(), applications],
    })
}

/// Whether providers are registered at one of these [`addresses`]. Rules are read from all of them.
pub(crate) fn has_providers(url: &ServiceUrl) -> bool {
    let is_excluded = !is_application_registry(url) && url.parameter(PARAMETER) == Some("instance");
    !is_excluded && url.flag_or("register", true)
}

/// Whether a registry lists applications instead of interfaces.
pub(crate) fn is_application_registry(url: &ServiceUrl) -> bool {
    url.protocol() == Some(discovery::SCHEME)
}

/// Whether `next` lists the applications of the product in which `url` lists interfaces.
pub(crate) fn is_same_product(url: &ServiceUrl, next: &ServiceUrl) -> bool {
    is_application_registry(next) && next.parameter("registry") == url.protocol() && url.address() == next.address()
}

impl RegisterMode {
    fn from_name(name: &str) -> Option<RegisterMode> {
        let (_, mode) = MODES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name))?;
        Some(*mode)
    }
}

impl fmt::Display for RegisterMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let own = MODES.iter().find(|(_, mode)| mode == self);
        f.write_str(own.map_or("interface", |(name, _)| name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str, side: ServiceSide) -> Result<Vec<(String, bool)>, String> {
        let addresses = addresses(&ServiceUrl::parse(text).unwrap(), side).map_err(|error| error.to_string())?;
        let scheme = |url: &ServiceUrl| (url.protocol().unwrap().to_owned(), has_providers(url));
        Ok(addresses.iter().map(scheme).collect())
    }

    #[test]
    fn the_mode_selects_the_registrations_of_providers() {
        let (interfaces, applications) = ("zookeeper", discovery::SCHEME);
        let provider = |text: &str| of(text, ServiceSide::Provider).unwrap();
        let expected = |list: &[(&str, bool)]| -> Vec<_> {
            list.iter()
                .map(|(scheme, used)| ((*scheme).to_owned(), *used))
                .collect()
        };
        assert_eq!(
            provider("zookeeper://h:1?register-mode=interface"),
            expected(&[(interfaces, true)])
        );
        assert_eq!(
            provider("zookeeper://h:1"),
            expected(&[(interfaces, true), (applications, true)])
        );
        for instance in ["register-mode=instance", "registry-type=service"] {
            assert_eq!(
                provider(&format!("zookeeper://h:1?{instance}")),
                expected(&[(interfaces, false), (applications, true)])
            );
        }
        assert_eq!(
            provider("zookeeper://h:1?register-mode=all&register=false"),
            expected(&[(interfaces, false), (applications, false)])
        );
        let explicit = "service-discovery-registry://h:1?registry=zookeeper";
        assert_eq!(provider(explicit), expected(&[(applications, true)]));
    }

    #[test]
    fn consumers_use_both_kinds_of_registrations() {
        let schemes = |text: &str| -> Vec<_> {
            let addresses = of(text, ServiceSide::Consumer).unwrap();
            addresses.into_iter().map(|(scheme, _)| scheme).collect()
        };
        for mode in ["interface", "instance", "all", ""] {
            let text = format!("zookeeper://h:1?register-mode={mode}");
            assert_eq!(schemes(&text), ["zookeeper", discovery::SCHEME]);
        }
        assert_eq!(schemes("memory://h"), ["memory"]);
        assert_eq!(schemes("memory://h?register-mode=all"), ["memory", discovery::SCHEME]);
    }

    #[test]
    fn a_registry_without_applications_accepts_all_modes_but_instance() {
        let provider = |text: &str| of(text, ServiceSide::Provider);
        for mode in ["interface", "all", ""] {
            let addresses = provider(&format!("redis://h:1?register-mode={mode}"));
            assert_eq!(addresses.unwrap(), [("redis".to_owned(), true)]);
        }
        let rejected = provider("redis://h:1?register-mode=instance").unwrap_err();
        assert!(
            rejected.contains("`redis` has no application-level registration"),
            "{rejected}"
        );
        let invalid = provider("zookeeper://h:1?register-mode=both").unwrap_err();
        assert!(invalid.contains("register-mode=both"), "{invalid}");
    }
}
