//! Registries, config centers and metadata reports: combines an address and its settings into a
//! URL.

use std::fmt;

use orana_core::{ServiceUrl, is_secret_name, mask_credentials, percent};
use orana_discovery::backend::{BACKENDS, COMMON_PARAMETERS};
use orana_discovery::config_center::CONFIG_BACKENDS;

use super::error::ConfigError;
use super::origin::Origin;
use super::secret::redacted;
use super::settings::{Setting, Settings};

/// A registry, a config center or a metadata report.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct EndpointConfig {
    /// The identifier, from `dubbo.registries.ID.address`.
    pub(crate) id: Option<String>,
    /// The address and its parameters: `zookeeper://127.0.0.1:2181?backup=…`. Can contain credentials.
    pub(crate) url: ServiceUrl,
    /// The origin of the address.
    pub(crate) origin: Origin,
    /// Whether services and references without `registry-ids` use it (`default`, true unless set).
    pub(crate) default: bool,
    /// All settings, including settings that are not part of the URL.
    pub(crate) settings: Settings,
}

/// The key of the address.
pub(super) const ADDRESS: &str = "address";

/// The address that stands for no registry.
pub(crate) const NOT_AVAILABLE: &str = "N/A";

/// The endpoints at an address. `;` and `|` separate several endpoints (`UrlUtils.parseURLs`).
/// Parameters in the address win over separate settings.
///
/// # Errors
/// [`ConfigError::Address`].
pub(super) fn endpoints(id: Option<&str>, settings: &Settings) -> Result<Vec<EndpointConfig>, ConfigError> {
    let Some(address) = settings.get(ADDRESS) else {
        return Ok(Vec::new());
    };
    settings.check_of_address()?;
    let texts = address.value.split([';', '|']).map(str::trim);
    texts
        .filter(|text| !text.is_empty() && !text.eq_ignore_ascii_case(NOT_AVAILABLE))
        .map(|text| {
            Ok(EndpointConfig {
                id: id.or_else(|| settings.text("id")).map(str::to_owned),
                url: url(text, settings, address)?,
                origin: address.origin.clone(),
                default: settings.flag_or("default", true),
                settings: settings.clone(),
            })
        })
        .collect()
}

pub(crate) const UNESCAPED_PASSWORD: &str = "the password seems to contain one of `/?#;|&`; write it percent-encoded as `USER:PASSWORD@HOST`, such as `%2F` for `/`";

/// Whether a password has ended the host early. Its beginning would then appear as the host or the port in each log line.
pub(crate) fn has_cut_password(url: &ServiceUrl) -> bool {
    let ends_password = |(key, value): (&str, &str)| key.contains('@') || (value.contains('@') && !is_parameter(key));
    url.path().is_some_and(|path| path.contains('@')) || url.parameters().any(ends_password)
}

/// Whether `key` is a real parameter, whose value may contain `@`, and not a part of a password.
fn is_parameter(key: &str) -> bool {
    const UNDESCRIBED: [&str; 5] = [
        "application",
        "metadata-report",
        "reference-registry",
        "service-registry",
        "username",
    ];
    let of_registries = BACKENDS.iter().flat_map(|entry| entry.description.parameters);
    let of_centers = CONFIG_BACKENDS.iter().flat_map(|entry| entry.description.parameters);
    let mut described = COMMON_PARAMETERS.iter().chain(of_registries).chain(of_centers);
    is_secret_name(key) || UNDESCRIBED.contains(&key) || described.any(|parameter| parameter.name == key)
}

fn url(text: &str, settings: &Settings, address: &Setting) -> Result<ServiceUrl, ConfigError> {
    // Members of a cluster can be listed without a protocol: `a:2181,b:2181`.
    let (first, backup) = match text.split_once(',') {
        Some((first, more)) if !text.contains("://") && !text.contains('?') => (first.trim(), Some(more)),
        _ => (text, None),
    };
    // If a password contains `;` or `|`, the text ends within it, and only the whole value shows that.
    let given = || redacted(ADDRESS, &address.value);
    let parsed = ServiceUrl::parse(first).map_err(|error| ConfigError::Address {
        given: given(),
        origin: address.origin.clone(),
        why: error.to_string(),
    })?;
    let may_be_rest_of_password =
        !text.contains("://") && !address.value.starts_with(text) && mask_credentials(&address.value) != address.value;
    if has_cut_password(&parsed) || may_be_rest_of_password {
        return Err(ConfigError::Address {
            given: given(),
            origin: address.origin.clone(),
            why: UNESCAPED_PASSWORD.to_owned(),
        });
    }
    if parsed.host().is_none() {
        return Err(ConfigError::Address {
            given: given(),
            origin: address.origin.clone(),
            why: "it has no host".to_owned(),
        });
    }
    let mut url = parsed.edit();
    if parsed.protocol().is_none() {
        url = url.protocol(settings.text("protocol").unwrap_or("dubbo"));
    }
    if let (None, Some(user)) = (parsed.user(), settings.text("username")) {
        let encode = |text: &str| percent::encode(text).replace('+', "%20");
        let password = settings.text("password").unwrap_or_default();
        url = url.user(&encode(user)).password(&encode(password));
    }
    if let (None, Some(port)) = (parsed.port(), settings.number("port")) {
        url = url.port(port);
    }
    if let Some(backup) = backup {
        let members: Vec<&str> = backup.split(',').map(str::trim).collect();
        url = url.set("backup", members.join(","));
    }
    for (key, value) in settings.parameters().filter(|(key, _)| *key != ADDRESS) {
        url = url.set_if_absent(key, value);
    }
    Ok(url.build())
}

/// Prints no credentials.
impl fmt::Debug for EndpointConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint")
            .field("id", &self.id)
            .field("address", &self.url.address())
            .field("origin", &self.origin)
            .finish_non_exhaustive()
    }
}
