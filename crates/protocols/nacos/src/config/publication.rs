//! Translates the names, publications and queries of Nacos clients.

use std::collections::BTreeMap;

use orana_access::Caller;
use orana_catalog::{
    AttributePatch, Audience, Catalog, Config, ConfigClient, ConfigId, ConfigPatch, NewContent, Publication, Release,
    Version,
};
use orana_core::{Address, NamespaceId};
use orana_member::simulation::{Bug, has_bug};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_wire::nacos::ConfigPublication;
use orana_wire::nacos::config::NacosConfigKey;

use super::ConfigError;

/// Nacos' limits.
const MAX_DATA_ID_CHARS: usize = 256;
const MAX_GROUP_CHARS: usize = 128;
/// The types that Nacos knows.
const FORMATS: [&str; 8] = ["properties", "xml", "json", "text", "html", "yaml", "toml", "unset"];

/// The kind of client that publishes, which decides whether a default value counts as explicitly set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Publisher {
    /// A client library, which fills in what its caller omitted: Java sends `type=text`, and Go and Python send
    /// empty strings.
    Sdk,
    /// A script or a console, whose parameters are all intentional.
    Tool,
}

/// Checks the names with the rules of Nacos. Its clients, and its servers before 2.3, allow the letters of any language.
pub(crate) fn config_id(tenant: &str, group: &str, data_id: &str) -> Result<ConfigId, ConfigError> {
    let is_name = |letter: char| letter.is_alphanumeric() || "_-.:".contains(letter);
    let check = |name: &'static str, value: &str, limit: usize| match value {
        "" => Err(ConfigError::Missing(name)),
        _ if value.chars().count() > limit => Err(ConfigError::Invalid(format!(
            "Param '{name}' is illegal, the param length should not exceed {limit}."
        ))),
        _ if !value.chars().all(is_name) => Err(ConfigError::Invalid(format!(
            "Param '{name}' is illegal, illegal characters should not appear in the param."
        ))),
        _ => Ok(()),
    };
    check("dataId", data_id, MAX_DATA_ID_CHARS)?;
    check("group", group, MAX_GROUP_CHARS)?;
    let namespace = NamespaceId::parse(namespace(tenant))
        .map_err(|error| ConfigError::Invalid(format!("Param 'tenant' is illegal, {error}.")))?;
    Ok(ConfigId::new(&namespace, group, data_id)?)
}

pub(crate) fn config_id_of_key(key: &NacosConfigKey) -> Result<ConfigId, ConfigError> {
    config_id(&key.tenant, key.group.trim(), key.data_id.trim())
}

/// The namespace of a tenant. Older clients write nothing for `public`.
pub(super) fn namespace(tenant: &str) -> &str {
    match tenant.trim() {
        "null" => PUBLIC_NAMESPACE,
        tenant => NamespaceId::name_or_public(tenant),
    }
}

/// The release for `tag`, whatever the client's own tag is. Without `tag`, the release that the client gets.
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

/// Publishes content. The attributes are keyed by the names of the HTTP parameters.
pub(crate) async fn publish(
    catalog: &Catalog,
    caller: &Caller,
    id: &ConfigId,
    publication: ConfigPublication,
    publisher: Publisher,
) -> Result<(), ConfigError> {
    if publication.content.trim().is_empty() {
        return Err(ConfigError::Missing("content"));
    }
    let translated = Publication {
        audience: audience(&publication.attributes),
        replaced_md5: publication.replaced_md5,
        patch: Some(to_patch(publication.content, &publication.attributes, publisher)),
    };
    Ok(catalog.publish(caller, id, &translated).await?)
}

/// Deletes a config, or its canary release for `audience`. Succeeds even if there is nothing to delete.
pub(crate) async fn remove(
    catalog: &Catalog,
    caller: &Caller,
    id: &ConfigId,
    audience: Option<Audience>,
) -> Result<(), ConfigError> {
    let removal = Publication {
        audience,
        patch: None,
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
    let addresses: Vec<String> = addresses
        .map(|address| Address::new(address, 0).host.into_owned())
        .collect();
    match text("tag") {
        _ if !addresses.is_empty() => Some(Audience::Addresses(addresses)),
        "" => None,
        tag => Some(Audience::Tag(tag.to_owned())),
    }
}

/// Builds a patch from the fields that a publish request explicitly sets.
fn to_patch(content: String, parameters: &BTreeMap<String, String>, publisher: Publisher) -> ConfigPatch {
    let named = |name: &str| {
        let value = parameters.get(name)?;
        let is_sdk_default = value.is_empty() || (name == "type" && value == "text");
        (publisher == Publisher::Tool || !is_sdk_default).then(|| value.clone())
    };
    let attributes = AttributePatch {
        format: match named("type") {
            // Nacos stores `text` for types that it does not know.
            Some(format) if !format.is_empty() && !FORMATS.contains(&&*format) => Some("text".to_owned()),
            format => format,
        },
        application: named("appName"),
        tags: named("config_tags"),
        description: named("desc").or_else(|| has_bug(Bug::ErasedDescription).then(String::new)),
        usage: named("use"),
        effect: named("effect"),
        schema: named("schema"),
        claimed_user: named("src_user").unwrap_or_default(),
    };
    ConfigPatch {
        content: Some(NewContent {
            bytes: content.into(),
            data_key: named("encryptedDataKey").filter(|key| !key.is_empty()),
        }),
        attributes,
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
                Ok(NamespaceId::public())
            );
        }
        for (group, data_id) in [
            ("", "d"),
            ("g", ""),
            ("g", "a/b"),
            ("..", "d"),
            ("g", "."),
            ("a b", "d"),
        ] {
            assert!(config_id("", group, data_id).is_err(), "{group} {data_id}");
        }
        assert!(config_id("", "g", &"a".repeat(257)).is_err());
        assert!(config_id("", "...", &"测".repeat(256)).is_ok());
    }

    #[test]
    fn beta_addresses_match_in_any_spelling() {
        for (named, address, expected) in [
            ("[::1]", "::1", true),
            ("10.0.0.1, 0:0:0:0:0:0:0:1", "::1", true),
            ("::ffff:127.0.0.9", "127.0.0.9", true),
            ("FE80::1%eth0", "fe80::1", true),
            ("[::2]", "::1", false),
        ] {
            let parameters = BTreeMap::from([("betaIps".to_owned(), named.to_owned())]);
            let client = ConfigClient {
                address: address.to_owned(),
                ..ConfigClient::default()
            };
            let selected = audience(&parameters).expect("an audience");
            assert_eq!(selected.includes(&client), expected, "{named}");
        }
    }

    #[test]
    fn a_tenant_must_be_a_namespace_id() {
        for tenant in ["a.b", "a:b", "..", "dev@nacos"] {
            assert!(config_id(tenant, "g", "d").is_err(), "{tenant}");
        }
    }

    #[test]
    fn sdk_defaults_name_nothing_and_unknown_types_are_text() {
        for (publisher, sent, format, description) in [
            (Publisher::Sdk, "", None, None),
            (Publisher::Sdk, "text", None, Some("text")),
            (Publisher::Sdk, "yaml", Some("yaml"), Some("yaml")),
            (Publisher::Tool, "", Some(""), Some("")),
            (Publisher::Tool, "text", Some("text"), Some("text")),
            (Publisher::Tool, "exe", Some("text"), Some("exe")),
        ] {
            let parameters = BTreeMap::from(["type", "desc"].map(|name| (name.to_owned(), sent.to_owned())));
            let expected = AttributePatch {
                format: format.map(str::to_owned),
                description: description.map(str::to_owned),
                ..AttributePatch::default()
            };
            let patch = to_patch("a".to_owned(), &parameters, publisher);
            assert_eq!(patch.attributes, expected, "{publisher:?} sends {sent:?}");
        }
    }
}
