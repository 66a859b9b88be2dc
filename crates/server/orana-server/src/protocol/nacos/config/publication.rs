//! Translates the names, publications and queries of Nacos clients.

use std::collections::BTreeMap;

use orana_access::Caller;
use orana_catalog::{
    Audience, Catalog, Config, ConfigAttributes, ConfigClient, ConfigId, Publication, Release, Version,
};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_wire::nacos::ConfigPublication;
use orana_wire::nacos::config::NacosConfigKey;

use super::ConfigError;

/// Nacos' limits.
const MAX_DATA_ID_BYTES: usize = 256;
const MAX_GROUP_BYTES: usize = 128;
const MAX_TENANT_BYTES: usize = 128;
/// The types that Nacos knows.
const FORMATS: [&str; 8] = ["properties", "xml", "json", "text", "html", "yaml", "toml", "unset"];

/// Checks the names with the rules of Nacos.
pub(crate) fn config_id(tenant: &str, group: &str, data_id: &str) -> Result<ConfigId, ConfigError> {
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || "_-.:".contains(letter);
    let check = |name: &str, value: &str, limit: usize| match value {
        "" => Err(ConfigError::Invalid(format!("Required parameter '{name}' is missing"))),
        _ if value.len() > limit => Err(ConfigError::Invalid(format!(
            "Param '{name}' is illegal, the param length should not exceed {limit}."
        ))),
        _ if !value.chars().all(is_name) => Err(ConfigError::Invalid(format!(
            "Param '{name}' is illegal, illegal characters should not appear in the param."
        ))),
        _ => Ok(()),
    };
    check("dataId", data_id, MAX_DATA_ID_BYTES)?;
    check("group", group, MAX_GROUP_BYTES)?;
    let namespace = namespace(tenant);
    check("tenant", namespace, MAX_TENANT_BYTES)?;
    Ok(ConfigId::new(namespace, group, data_id)?)
}

pub(crate) fn config_id_of_key(key: &NacosConfigKey) -> Result<ConfigId, ConfigError> {
    config_id(&key.tenant, key.group.trim(), key.data_id.trim())
}

/// The namespace of a tenant. Older clients write nothing for `public`.
pub(super) fn namespace(tenant: &str) -> &str {
    match tenant.trim() {
        "" | "null" => PUBLIC_NAMESPACE,
        tenant => tenant,
    }
}

/// The release for `tag`, even if the client has another one. Without a tag: the one for the client.
pub(crate) fn find_release<'c>(config: &'c Config, client: &ConfigClient, tag: &str) -> Option<Release<'c>> {
    if tag.is_empty() {
        return config.release_for(client);
    }
    let has_tag = |release: &Release<'_>| matches!(release.audience, Some(Audience::Tag(own)) if own == tag);
    config.releases().find(has_tag)
}

pub(crate) fn format_of(version: &Version) -> &str {
    match &*version.attributes.format {
        "" => "text",
        format => format,
    }
}

/// Publishes a text. Its attributes have the names of the HTTP parameters.
pub(crate) async fn publish(
    catalog: &Catalog,
    caller: &Caller,
    id: &ConfigId,
    publication: ConfigPublication,
) -> Result<(), ConfigError> {
    if publication.content.trim().is_empty() {
        return Err(ConfigError::Invalid("content is blank".to_owned()));
    }
    let translated = Publication {
        audience: audience(&publication.attributes),
        replaced_md5: publication.replaced_md5,
        version: Some(Version {
            content: publication.content.into(),
            attributes: attributes(&publication.attributes),
        }),
    };
    Ok(catalog.publish(caller, id, &translated).await?)
}

/// Removes a configuration, or its canary release for `audience`. An unknown one is no error.
pub(crate) async fn remove(
    catalog: &Catalog,
    caller: &Caller,
    id: &ConfigId,
    audience: Option<Audience>,
) -> Result<(), ConfigError> {
    let removal = Publication {
        audience,
        version: None,
        replaced_md5: None,
    };
    Ok(catalog.publish(caller, id, &removal).await?)
}

fn audience(parameters: &BTreeMap<String, String>) -> Option<Audience> {
    let text = |name: &str| parameters.get(name).map_or("", |text| text.trim());
    let addresses = text("betaIps")
        .split(',')
        .map(str::trim)
        .filter(|address| !address.is_empty());
    let addresses: Vec<String> = addresses.map(str::to_owned).collect();
    match text("tag") {
        _ if !addresses.is_empty() => Some(Audience::Addresses(addresses)),
        "" => None,
        tag => Some(Audience::Tag(tag.to_owned())),
    }
}

/// Absent attributes are empty, as Nacos stores them.
fn attributes(parameters: &BTreeMap<String, String>) -> ConfigAttributes {
    let text = |name: &str| parameters.get(name).cloned().unwrap_or_default();
    ConfigAttributes {
        // Nacos stores `text` for types that it does not know.
        format: match text("type") {
            format if format.is_empty() || FORMATS.contains(&&*format) => format,
            _ => "text".to_owned(),
        },
        application: text("appName"),
        tags: text("config_tags"),
        description: text("desc"),
        usage: text("use"),
        effect: text("effect"),
        schema: text("schema"),
        encrypted_data_key: text("encryptedDataKey"),
        claimed_user: text("src_user"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_tenant_is_the_public_namespace() {
        for tenant in ["", " ", "public", "null"] {
            assert_eq!(
                config_id(tenant, "g", "d").map(|id| id.namespace),
                Ok(PUBLIC_NAMESPACE.into())
            );
        }
        for (group, data_id) in [("", "d"), ("g", ""), ("g", "a/b"), ("g", "\u{6e2c}"), ("a b", "d")] {
            assert!(config_id("", group, data_id).is_err(), "{group} {data_id}");
        }
        assert!(config_id("", "g", &"a".repeat(257)).is_err());
    }

    #[test]
    fn unknown_types_are_text() {
        let format = |name: &str| attributes(&BTreeMap::from([("type".to_owned(), name.to_owned())])).format;
        assert_eq!([format("yaml"), format("exe"), format("")], ["yaml", "text", ""]);
    }
}
