//! Reads the instances of a Eureka server.

use bytes::Bytes;
use http::{HeaderValue, Method, header};
use orana_api::client::{ApiClient, basic_authorization};
use orana_api::imports::RegistrationCopy;
use orana_core::ServiceUrl;
use orana_wire::eureka::decode_applications;

use super::polling::{LiveInstance, LiveInstances, PolledImport, PolledRegistry};
use crate::args::server_args::registry_client;
use crate::discovery::registry::credentials;
use crate::failure::client_failure::foreign_failure;
use crate::failure::{CommandError, FailureKind};

const DEFAULT_PORT: u16 = 8761;
/// The path of Spring's server.
const DEFAULT_PATH: &str = "eureka";

pub(super) struct EurekaRegistry {
    name: String,
    client: ApiClient,
    /// The list of all applications.
    path: String,
}

impl EurekaRegistry {
    pub(super) fn new(url: &ServiceUrl) -> Result<EurekaRegistry, CommandError> {
        let address = format!(
            "{}:{}",
            url.host().unwrap_or_default(),
            url.port().unwrap_or(DEFAULT_PORT)
        );
        let json = HeaderValue::from_static("application/json");
        let mut client = registry_client(url, &address)?.with_header(header::ACCEPT, json);
        if let Some((user, password)) = credentials(url) {
            client = client.with_header(header::AUTHORIZATION, basic_authorization(&user, &password));
        }
        Ok(EurekaRegistry {
            name: format!("eureka://{address}"),
            client,
            path: format!("/{}/apps", url.path().unwrap_or(DEFAULT_PATH).trim_end_matches('/')),
        })
    }
}

impl PolledRegistry for EurekaRegistry {
    fn name(&self) -> &str {
        &self.name
    }

    async fn copy(&mut self, _import: &mut PolledImport<'_>) -> Result<LiveInstances, CommandError> {
        let response = self.client.exchange(Method::GET, &self.path, Bytes::new()).await;
        let body = response.map_err(foreign_failure)?.into_body();
        let applications = decode_applications(&body).map_err(|error| {
            let message = format!("unexpected response from `{}`: {error}", self.name);
            CommandError::new(FailureKind::Failed, message)
        })?;
        let instances = applications.instances.into_iter().map(|mut instance| {
            let name = format!("{}/{}", instance.app, instance.instance_id);
            let client = format!("{}:{}", instance.host_name, instance.port.number);
            // They change with each renewal.
            (instance.last_updated, instance.lease.renewed_at) = (0, 0);
            let copy = RegistrationCopy::Eureka {
                registration: instance.to_json(),
                name: name.clone(),
            };
            let live = LiveInstance {
                service: instance.app,
                client,
                copy,
            };
            (format!("/{name}"), live)
        });
        Ok(instances.collect())
    }

    async fn undo(&mut self, _import: &mut PolledImport<'_>) -> Result<usize, CommandError> {
        // All copies belonged to the lease.
        Ok(0)
    }
}
