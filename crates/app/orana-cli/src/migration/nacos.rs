//! Opens the HTTP API of a Nacos server, or the same API of Orana, for `orana import` and `orana export`.

use orana_core::ServiceUrl;
use orana_migration::nacos_api::{ApiVersion, NacosApi, NacosError};

use crate::args::server_args::{CHANGE_TIMEOUT, ServerArgs, registry_client};
use crate::discovery::registry::credentials;
use crate::failure::client_failure::foreign_failure;
use crate::failure::{CommandError, FailureKind};

const DEFAULT_PORT: u16 = 8848;
/// The parameters that an address may have.
const ADDRESS_PARAMETERS: [&str; 7] = [
    "backup",
    "password",
    "ssl-ca",
    "ssl-certificate",
    "ssl-enabled",
    "ssl-key",
    "username",
];

/// `HOST:PORT` of an address `nacos://…`.
pub(crate) fn server_address(url: &ServiceUrl) -> String {
    let host = url.host().unwrap_or_default();
    format!("{host}:{}", url.port().unwrap_or(DEFAULT_PORT))
}

/// Rejects the parts of an address that would be ignored. The address of a Dubbo application selects a namespace, and
/// a command that passes over that would copy or delete in all of them. `selection` is the option that does it here.
pub(crate) fn check_address(url: &ServiceUrl, selection: &str) -> Result<(), CommandError> {
    let usage = |message: String| Err(CommandError::new(FailureKind::Usage, message));
    let mut keys = url.parameters().map(|(key, _)| key);
    if let Some(key) = keys.find(|key| !ADDRESS_PARAMETERS.contains(key)) {
        return usage(format!(
            "the address of Nacos must not have the parameter `{key}`; `{selection}` selects a namespace"
        ));
    }
    if url
        .path()
        .is_some_and(|path| !["", "nacos"].contains(&path.trim_matches('/')))
    {
        return usage(format!(
            "the address of Nacos can have no other path than `/nacos`; `{selection}` selects a namespace"
        ));
    }
    Ok(())
}

/// Orana itself, which has both versions of the API.
pub(crate) fn api_of_server(server: &ServerArgs, version: ApiVersion) -> Result<NacosApi, CommandError> {
    Ok(NacosApi::of_orana(server.api(CHANGE_TIMEOUT)?, version))
}

/// Another product. Logs in if the address has a user.
pub(crate) async fn connect(url: &ServiceUrl) -> Result<NacosApi, CommandError> {
    let address = server_address(url);
    let user = credentials(url);
    let user = user.as_ref().map(|(name, password)| (&**name, &**password));
    match NacosApi::connect(registry_client(url, &address)?, user).await {
        Err(NacosError::NoAdministrator) => {
            let message = format!(
                "`{address}` needs a user with the role of an administrator; give it in the address, as in \
                 `nacos://USER:PASSWORD@HOST`"
            );
            Err(CommandError::new(FailureKind::Forbidden, message))
        }
        connected => Ok(connected?),
    }
}

impl From<NacosError> for CommandError {
    fn from(error: NacosError) -> CommandError {
        match error {
            NacosError::Request(error) => foreign_failure(error),
            NacosError::Orana(error) => error.into(),
            NacosError::WrongPassword | NacosError::NoAdministrator => CommandError::new(FailureKind::Forbidden, error),
            NacosError::Failed(reason) => CommandError::new(FailureKind::Failed, reason),
        }
    }
}
