//! Reads the instances of a Eureka server.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hyper::{Method, header};
use orana_core::ServiceUrl;
use orana_wire::eureka::decode_applications;
use orana_api::imports::RegistrationCopy;

use super::pipelined_session::credentials;
use super::polling::{LiveInstance, LiveInstances, PolledImport, PolledRegistry};
use crate::admin_client::{AdminClient, CHANGE_TIMEOUT, refusal};
use crate::failure::{CommandError, FailureKind};

const DEFAULT_PORT: u16 = 8761;
/// The path of Spring's server.
const DEFAULT_PATH: &str = "eureka";

pub(super) struct EurekaRegistry {
    name: String,
    client: AdminClient,
    /// The list of all applications.
    path: String,
    authorization: Option<String>,
}

impl EurekaRegistry {
    pub(super) fn new(url: &ServiceUrl) -> EurekaRegistry {
        let address = format!(
            "{}:{}",
            url.host().unwrap_or_default(),
            url.port().unwrap_or(DEFAULT_PORT)
        );
        let authorization = credentials(url).map(|(user, password)| {
            let encoded = STANDARD.encode(format!("{user}:{password}"));
            format!("Basic {encoded}")
        });
        EurekaRegistry {
            name: format!("eureka://{address}"),
            client: AdminClient::foreign(address),
            path: format!("/{}/apps", url.path().unwrap_or(DEFAULT_PATH).trim_end_matches('/')),
            authorization,
        }
    }
}

impl PolledRegistry for EurekaRegistry {
    fn name(&self) -> &str {
        &self.name
    }

    async fn copy(&mut self, _import: &mut PolledImport<'_>) -> Result<LiveInstances, CommandError> {
        let mut headers = vec![(header::ACCEPT, "application/json")];
        if let Some(authorization) = &self.authorization {
            headers.push((header::AUTHORIZATION, authorization));
        }
        let request = self
            .client
            .request_with(Method::GET, &self.path, &headers, Bytes::new(), CHANGE_TIMEOUT);
        let (status, body) = request.await?;
        if !status.is_success() {
            return Err(refusal(&format!("{}{}", self.name, self.path), status, &body));
        }
        let applications = decode_applications(&body).map_err(|error| {
            let message = format!("unexpected answer from `{}`: {error}", self.name);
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
