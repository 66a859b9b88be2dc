//! Reads and writes single configs for the mirror.

use http::{HeaderName, HeaderValue, Method};
use orana_catalog::{CatalogError, ConfigAttributes, ConfigId, ForwardedWrite, Version};
use serde_json::Value;

use super::document::{CONFIGS_V1, CONFIGS_V3};
use super::responses::ConfigDetails;
use super::{ApiVersion, DocumentId, NacosApi, NacosError, fields};

/// Version 1 has no name for the public namespace.
pub(crate) fn tenant(namespace: &orana_core::NamespaceId) -> &str {
    if namespace.is_public() { "" } else { namespace }
}

fn document(id: &ConfigId) -> DocumentId {
    DocumentId::Config {
        namespace: tenant(&id.namespace).to_owned(),
        group: id.group.to_string(),
        key: id.data_id.to_string(),
    }
}

fn to_version(details: ConfigDetails) -> Option<Version> {
    Some(Version {
        content: details.content.filter(|text| !text.is_empty())?.into(),
        data_key: details.encrypted_data_key.unwrap_or_default(),
        attributes: ConfigAttributes {
            format: details.format.unwrap_or_default(),
            application: details.app_name.unwrap_or_default(),
            tags: details.config_tags.unwrap_or_default(),
            description: details.desc.unwrap_or_default(),
            schema: details.schema.unwrap_or_default(),
            ..ConfigAttributes::default()
        },
    })
}

impl NacosApi {
    /// The version in the database of Nacos, which is never older than what its clients get.
    pub(crate) async fn current_config(&self, id: &ConfigId) -> Result<Option<Version>, NacosError> {
        let details = match self.version {
            ApiVersion::V1 => self.stored_v1(id).await?,
            ApiVersion::V3 => self.details_v3(&document(id)).await?,
        };
        Ok(details.and_then(to_version))
    }

    async fn stored_v1(&self, id: &ConfigId) -> Result<Option<ConfigDetails>, NacosError> {
        let name = document(id).fields(self.version);
        let query = [name.clone(), fields([("show", "all")])].concat();
        let Some(body) = self.find(CONFIGS_V1, &query).await? else {
            return Ok(None);
        };
        let text = |body: bytes::Bytes| String::from_utf8_lossy(&body).into_owned();
        let details = serde_json::from_slice::<ConfigDetails>(&body).ok();
        Ok(Some(match details.filter(|details| *details.data_id == *id.data_id) {
            // Clients decrypt the text themselves.
            Some(details) if details.is_decrypted() => ConfigDetails {
                content: self.find(CONFIGS_V1, &name).await?.map(text),
                ..details
            },
            Some(details) => details,
            // r-nacos sends the text, and Nacos sends nothing for a config that does not exist.
            None => ConfigDetails {
                content: Some(text(body)),
                ..ConfigDetails::default()
            },
        }))
    }

    /// The inner error is a refusal that the client of the write must get.
    pub(crate) async fn write_config(&self, write: &ForwardedWrite) -> Result<Result<(), CatalogError>, NacosError> {
        let path = self.path(CONFIGS_V1, CONFIGS_V3);
        let mut form = document(&write.id).fields(self.version);
        let Some(version) = &write.version else {
            return self.send(Method::DELETE, path, &form).await.map(Ok);
        };
        let Some(content) = version.content.as_utf8() else {
            return Ok(Err(CatalogError::Invalid("Nacos stores only UTF-8 text".to_owned())));
        };
        let attributes = &version.attributes;
        let values = fields([
            ("content", content),
            ("type", &attributes.format),
            ("appName", &attributes.application),
            ("desc", &attributes.description),
            (self.path("config_tags", "configTags"), &attributes.tags),
            ("schema", &attributes.schema),
            ("encryptedDataKey", &version.data_key),
        ]);
        form.extend(values.into_iter().filter(|(_, value)| !value.is_empty()));
        let mut api = self.clone();
        if let Some(md5) = write
            .replaced_md5
            .as_ref()
            .and_then(|md5| HeaderValue::try_from(md5).ok())
        {
            api.client = api.client.with_header(HeaderName::from_static("casmd5"), md5);
        }
        match api.send(Method::POST, path, &form).await {
            // The status and the code depend on the release.
            Err(error) if error.mentions("Cas publish") => Ok(Err(CatalogError::Replaced(write.id.to_string()))),
            sent => sent.map(Ok),
        }
    }

    /// Whether some clients get another version of the config. False if the server has no such releases.
    pub(crate) async fn has_beta(&self, id: &ConfigId) -> Result<bool, NacosError> {
        let query = [document(id).fields(self.version), fields([("beta", "true")])].concat();
        let body = self
            .find(self.path(CONFIGS_V1, "/nacos/v3/admin/cs/config/beta"), &query)
            .await?;
        let response: Value = serde_json::from_slice(&body.unwrap_or_default()).unwrap_or_default();
        Ok(response.pointer("/data/content").is_some_and(Value::is_string))
    }
}
