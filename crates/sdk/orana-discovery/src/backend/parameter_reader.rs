//! Reads the parameters of a registry's URL. Names and defaults are those of the table that documents them.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use orana_core::{ParameterError, ServiceUrl};

use super::server_address::{ServerAddress, join_servers, parse_servers};
use super::{BackendDescription, COMMON_PARAMETERS, UrlParameter};
use crate::error::{RegistryError, RegistryErrorKind};

/// Longer times do not fit into the protocols of some products and mean the same: 24 days.
const MAX_DURATION: Duration = Duration::from_secs(24 * 24 * 60 * 60);

/// The servers and parameters of a URL.
pub(crate) struct ParameterReader<'u> {
    url: &'u ServiceUrl,
    table: &'static [UrlParameter],
    /// The servers in their order, without duplicates.
    pub(crate) servers: Vec<ServerAddress>,
    /// The servers as `host:port,host:port`, without credentials.
    pub(crate) address: Arc<str>,
}

impl<'u> ParameterReader<'u> {
    /// Parses the servers. `backup` lists the further ones.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] with the invalid address.
    pub(crate) fn new(
        url: &'u ServiceUrl,
        description: BackendDescription,
        backup: &str,
    ) -> Result<ParameterReader<'u>, RegistryError> {
        let servers = parse_servers(url, backup, description.port.unwrap_or_default())?;
        Ok(ParameterReader {
            url,
            table: description.parameters,
            address: join_servers(&servers).into(),
            servers,
        })
    }

    /// A parameter that is present and not blank.
    pub(crate) fn get(&self, name: &str) -> Option<&'u str> {
        self.url.parameter(name).filter(|value| !value.is_empty())
    }

    /// A parameter or its default.
    pub(crate) fn text(&self, name: &str) -> &'u str {
        self.get(name).unwrap_or_else(|| self.default_value(name))
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.url.flag_or(name, self.default_value(name) == "true")
    }

    /// A number or its default.
    ///
    /// # Errors
    /// [`RegistryErrorKind::Invalid`] with the parameter, as for all following methods.
    pub(crate) fn number<T: FromStr>(&self, name: &str) -> Result<T, RegistryError> {
        let given = self
            .url
            .try_number(name)
            .map_err(|error| self.parameter_error(&error))?;
        let number = given.or_else(|| self.default_value(name).parse().ok());
        number.ok_or_else(|| self.invalid(format!("`{name}` is required")))
    }

    /// A number greater than 0, or its default.
    pub(crate) fn positive(&self, name: &str) -> Result<usize, RegistryError> {
        match self.number(name)? {
            0 => Err(self.zero_error(name)),
            number => Ok(number),
        }
    }

    /// A time in milliseconds, or its default. It can be 0.
    pub(crate) fn millis(&self, name: &str) -> Result<Duration, RegistryError> {
        Ok(Duration::from_millis(self.number(name)?).min(MAX_DURATION))
    }

    /// A time in milliseconds greater than 0, or its default.
    pub(crate) fn duration(&self, name: &str) -> Result<Duration, RegistryError> {
        self.duration_or(name, self.millis(name)?)
    }

    /// A time in milliseconds greater than 0, or `default`.
    pub(crate) fn duration_or(&self, name: &str, default: Duration) -> Result<Duration, RegistryError> {
        match self.url.try_millis(name) {
            Ok(Some(Duration::ZERO)) => Err(self.zero_error(name)),
            Ok(time) => Ok(time.unwrap_or(default).min(MAX_DURATION)),
            Err(error) => Err(self.parameter_error(&error)),
        }
    }

    pub(crate) fn invalid(&self, message: impl Into<Arc<str>>) -> RegistryError {
        RegistryError::new(RegistryErrorKind::Invalid, Arc::clone(&self.address), message)
    }

    fn parameter_error(&self, error: &ParameterError) -> RegistryError {
        self.invalid(error.to_string())
    }

    fn zero_error(&self, name: &str) -> RegistryError {
        self.invalid(format!("invalid `{name}=0`: must be greater than 0"))
    }

    /// The documented default without its unit.
    fn default_value(&self, name: &str) -> &'static str {
        let documented = self.table.iter().chain(COMMON_PARAMETERS).find(|row| row.name == name);
        let default = documented.map_or("", |row| row.default);
        default.split(' ').next().unwrap_or_default()
    }
}
