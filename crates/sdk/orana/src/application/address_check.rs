//! Checks the addresses of registries, config centers and metadata reports where they are given. No
//! connection is opened.

use orana_core::ServiceUrl;
use orana_discovery::backend::RegistryBackends;
use orana_discovery::config_center::{ConfigBackends, ConfigSettings};
use orana_discovery::{RegistrySettings, discovery, multiple};
use orana_routing::configurator::ServiceSide;

use super::parameter_check::{self, Finding};
use super::registry_error;
use crate::config::{LayeredConfig, NOT_AVAILABLE, UNESCAPED_PASSWORD, check_parameters, has_cut_password};
use crate::register_mode;
use crate::setup_error::{SetupError, SetupResult};

/// Checks the text that a program gives as its registry. It can hold several addresses, or `N/A`.
pub(super) fn check_registry_text(text: &str, backends: &RegistryBackends) -> SetupResult<()> {
    for address in text.split([';', '|']).map(str::trim) {
        if !address.eq_ignore_ascii_case(NOT_AVAILABLE) {
            check_scheme(address, "registry")?;
        }
    }
    for endpoint in LayeredConfig::default().registries(&[text.to_owned()])? {
        check_registry(&endpoint.url, backends)?;
    }
    Ok(())
}

pub(super) fn check_registry(address: &ServiceUrl, backends: &RegistryBackends) -> SetupResult<()> {
    check_types(address, "registry")?;
    let check = || {
        for url in multiple::expand(address)? {
            backends.check(&url)?;
            RegistrySettings::from_url(&url, None)?;
            register_mode::addresses(&url, ServiceSide::Consumer)?;
        }
        Ok(())
    };
    check().map_err(|error| registry_error("registry", error))?;
    for url in multiple::expand(address).unwrap_or_default() {
        check_names(&url, parameter_check::of_registry(&url), "registry")?;
    }
    Ok(())
}

/// `known` has the parameters with an effect, unless only the program knows them.
fn check_names(url: &ServiceUrl, known: Option<Vec<&str>>, subject: &str) -> SetupResult<()> {
    for finding in known
        .map(|known| parameter_check::findings(url, &known))
        .unwrap_or_default()
    {
        match finding {
            Finding::Error(message) => {
                return Err(SetupError::invalid(message)
                    .with_subject(subject)
                    .with_address(url.address()));
            }
            Finding::Warning(message) => tracing::warn!(address = url.address(), "{subject}: {message}"),
        }
    }
    Ok(())
}

pub(super) fn check_config_center(url: &ServiceUrl) -> SetupResult<()> {
    check_types(url, "config center")?;
    let check = || {
        ConfigBackends::built_in().check(url)?;
        ConfigSettings::from_url(url).map(drop)
    };
    check().map_err(|error| registry_error("config center", error))?;
    check_names(url, parameter_check::of_config_center(url), "config center")
}

pub(super) fn check_metadata_report(url: &ServiceUrl) -> SetupResult<()> {
    check_types(url, "metadata report")?;
    discovery::check_metadata_report(url).map_err(|error| registry_error("metadata report", error))
}

/// Parses the address of `subject`. No error repeats the text, which can contain a password.
pub(super) fn parse_address(text: &str, subject: &str) -> SetupResult<ServiceUrl> {
    check_scheme(text, subject)?;
    let invalid = |why: &str| SetupError::invalid(format!("invalid address: {why}")).with_subject(subject);
    let url = ServiceUrl::parse(text).map_err(|error| invalid(&error.to_string()))?;
    if has_cut_password(&url) {
        return Err(invalid(UNESCAPED_PASSWORD));
    }
    Ok(url)
}

fn check_types(url: &ServiceUrl, subject: &str) -> SetupResult<()> {
    check_parameters(url).map_err(|reason| {
        SetupError::invalid(reason)
            .with_subject(subject)
            .with_address(url.address())
    })
}

/// Without a scheme, Dubbo would assume its own registry, which hardly anyone means.
fn check_scheme(address: &str, subject: &str) -> SetupResult<()> {
    if address.contains("://") {
        return Ok(());
    }
    let message = "the address has no scheme; write it like `zookeeper://HOST:2181` or `nacos://HOST:8848`";
    Err(SetupError::invalid(message).with_subject(subject))
}
