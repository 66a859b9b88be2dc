//! An HTTP request to the configuration service.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::extract::{FromRequest, Request};
use axum::response::{IntoResponse, Response};
use orana_access::Caller;
use orana_catalog::{Catalog, Config, ConfigClient, ConfigId, MAX_CONFIG_BYTES};
use orana_transport::http::{LargeBodyPermit, read_in_turn};

use super::{ConfigError, Publisher, config_id};
use crate::NacosAdapter;
use crate::http::{RequestParameters, admitted_caller, read_supported};

/// A form has up to three bytes for each one of a text.
const MAX_FORM_BYTES: usize = 3 * MAX_CONFIG_BYTES + (64 << 10);

/// Parameters and client of a request.
pub(super) struct ConfigRequest {
    pub(super) adapter: Arc<NacosAdapter>,
    pub(super) caller: Caller,
    pub(super) parameters: RequestParameters,
    _permit: Option<LargeBodyPermit>,
}

impl ConfigRequest {
    /// The first of these parameters that is not empty.
    pub(super) fn text(&self, names: &[&str]) -> &str {
        let mut texts = names.iter().map(|name| self.parameters.text(name));
        texts.find(|text| !text.is_empty()).unwrap_or_default()
    }

    /// A number; `default` if it is missing.
    pub(super) fn number(&self, name: &str, default: usize) -> Result<usize, ConfigError> {
        match self.parameters.text(name) {
            "" => Ok(default),
            text => text
                .parse()
                .map_err(|_| ConfigError::Invalid(format!("Param '{name}' is illegal, it must be a number."))),
        }
    }

    /// The numbers in `ids`.
    pub(super) fn numeric_ids(&self) -> Result<BTreeSet<i64>, ConfigError> {
        let ids = self
            .text(&["ids"])
            .split(',')
            .map(str::trim)
            .filter(|id| !id.is_empty());
        let invalid = |_| ConfigError::Invalid("Param 'ids' is illegal, it must be a list of numbers.".to_owned());
        ids.map(|id| id.parse().map_err(invalid)).collect()
    }

    /// A header, unless it is empty.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        Some(self.parameters.header(name).trim()).filter(|value| !value.is_empty())
    }

    /// The configuration that the request names. Newer APIs use other names for tenant and group.
    pub(super) fn config_id(&self) -> Result<ConfigId, ConfigError> {
        config_id(
            self.text(&["tenant", "namespaceId"]),
            self.text(&["group", "groupName"]),
            self.text(&["dataId"]),
        )
    }

    pub(super) fn catalog(&self) -> &Arc<Catalog> {
        &self.adapter.catalog
    }

    /// Reads the configuration that the request names.
    pub(super) fn config(&self) -> Result<Config, ConfigError> {
        Ok(self.catalog().read_config(&self.caller, &self.config_id()?)?)
    }

    /// As [`ConfigRequest::config`], for a client that may have seen a newer version at another member.
    pub(super) async fn current_config(&self) -> Result<Config, ConfigError> {
        self.catalog()
            .prepare_polled_read(&self.caller, &self.config_id()?)
            .await?;
        self.config()
    }

    /// SDKs identify themselves with one of these headers.
    pub(super) fn publisher(&self) -> Publisher {
        let agent = self.header("User-Agent").unwrap_or_default();
        let has_sdk_header = self
            .header("Client-Version")
            .or(self.header("Client-RequestTS"))
            .is_some();
        if has_sdk_header || agent.starts_with("Nacos-") {
            Publisher::Sdk
        } else {
            Publisher::Tool
        }
    }

    pub(super) fn client(&self) -> ConfigClient {
        ConfigClient {
            address: self.caller.origin().address.to_canonical().to_string(),
            tag: self.header("Vipserver-Tag").unwrap_or_default().to_owned(),
            ..ConfigClient::default()
        }
    }
}

impl FromRequest<Arc<NacosAdapter>> for ConfigRequest {
    type Rejection = Response;

    async fn from_request(request: Request, adapter: &Arc<NacosAdapter>) -> Result<ConfigRequest, Response> {
        let caller = admitted_caller(adapter, &request).map_err(IntoResponse::into_response)?;
        let (parts, body) = request.into_parts();
        let (body, permit) = read_in_turn(body, &caller);
        let parameters = read_supported(Request::from_parts(parts, body), MAX_FORM_BYTES).await?;
        Ok(ConfigRequest {
            adapter: adapter.clone(),
            caller,
            parameters,
            _permit: permit,
        })
    }
}
