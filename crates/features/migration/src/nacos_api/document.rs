//! What is written through the API of Nacos: namespaces, configurations and persistent instances.

#![allow(
    clippy::missing_errors_doc,
    reason = "each request fails with the cases of `NacosError`"
)]

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

use http::Method;
use orana_core::{PUBLIC_NAMESPACE, percent};
use orana_wire::nacos::Instance;

use super::responses::ConfigDetails;
use super::{ApiVersion, Fields, NAMESPACES_V1, NacosApi, NacosError, decode, fields};

pub(super) const CONFIGS_V1: &str = "/nacos/v1/cs/configs";
pub(super) const CONFIGS_V3: &str = "/nacos/v3/admin/cs/config";
const INSTANCE_V1: &str = "/nacos/v1/ns/instance";

/// Identifies a document. An empty namespace is the public one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the fields have the names that Nacos uses")]
pub enum DocumentId {
    /// By its ID.
    Namespace(String),
    /// A config. `key` is its data ID.
    Config {
        namespace: String,
        group: String,
        key: String,
    },
    /// A persistent instance.
    Instance {
        namespace: String,
        /// `GROUP@@NAME`
        service: String,
        ip: String,
        port: u16,
    },
}

/// A namespace, a config or a persistent instance, with its content.
#[derive(Clone, Debug)]
pub struct NacosDocument {
    /// Which one it is.
    pub id: DocumentId,
    /// The hash of the content, as [`DocumentId::read`] returns it.
    pub content: u64,
    /// Of a configuration, if the server tells them.
    pub times: Option<DocumentTimes>,
    /// The parameters of the request that writes it in version 3, without those of the id.
    fields: Fields,
}

/// Milliseconds since 1970.
#[derive(Clone, Copy, Debug)]
pub struct DocumentTimes {
    /// The first write.
    pub created_at: i64,
    /// The latest write.
    pub modified_at: i64,
}

/// Version 3 calls the public namespace by its name.
pub(super) fn namespace_parameter(namespace: &str, version: ApiVersion) -> String {
    if namespace.is_empty() && version == ApiVersion::V3 {
        PUBLIC_NAMESPACE.to_owned()
    } else {
        namespace.to_owned()
    }
}

fn hash(content: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    hasher.finish()
}

/// For the checkpoint.
impl fmt::Display for DocumentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [kind, parts @ ..] = match self {
            DocumentId::Namespace(id) => ["namespace", id, "", "", ""].map(str::to_owned),
            DocumentId::Config { namespace, group, key } => {
                ["configuration", namespace, group, key, ""].map(str::to_owned)
            }
            DocumentId::Instance {
                namespace,
                service,
                ip,
                port,
            } => ["instance", namespace, service, ip, &port.to_string()].map(str::to_owned),
        };
        f.write_str(&kind)?;
        parts
            .iter()
            .try_for_each(|part| write!(f, "/{}", percent::encode(part)))
    }
}

impl DocumentId {
    /// The inverse of its `Display`.
    pub fn parse(text: &str) -> Option<DocumentId> {
        let parts = text
            .split('/')
            .map(|part| Some(percent::decode(part).ok()?.into_owned()));
        let parts: Option<Vec<String>> = parts.collect();
        let [kind, namespace, group, name, port] = <[String; 5]>::try_from(parts?).ok()?;
        Some(match &*kind {
            "namespace" => DocumentId::Namespace(namespace),
            "configuration" => DocumentId::Config {
                namespace,
                group,
                key: name,
            },
            "instance" => DocumentId::Instance {
                namespace,
                service: group,
                ip: name,
                port: port.parse().ok()?,
            },
            _ => return None,
        })
    }

    /// `service` is `GROUP@@NAME`.
    pub fn instance(namespace: &str, service: &str, instance: &Instance) -> DocumentId {
        DocumentId::Instance {
            namespace: namespace.to_owned(),
            service: service.to_owned(),
            ip: instance.ip.clone(),
            port: instance.port,
        }
    }

    /// Empty for the public namespace.
    pub fn namespace(&self) -> &str {
        match self {
            DocumentId::Namespace(namespace)
            | DocumentId::Config { namespace, .. }
            | DocumentId::Instance { namespace, .. } => namespace,
        }
    }

    /// The path for `--only` and messages: `/NAMESPACE/GROUP/NAME`.
    pub fn path(&self) -> String {
        let public = |namespace: &str| match namespace {
            "" => "public".to_owned(),
            namespace => namespace.to_owned(),
        };
        match self {
            DocumentId::Namespace(id) => format!("/{}", public(id)),
            DocumentId::Config { namespace, group, key } => format!("/{}/{group}/{key}", public(namespace)),
            DocumentId::Instance {
                namespace,
                service,
                ip,
                port,
            } => {
                let service = service.replacen("@@", "/", 1);
                format!("/{}/{service}/{ip}:{port}", public(namespace))
            }
        }
    }

    /// The parameters that name the document in requests.
    pub(super) fn fields(&self, version: ApiVersion) -> Fields {
        let namespace = namespace_parameter(self.namespace(), version);
        let namespace = namespace.as_str();
        match (self, version) {
            // Each method has another name for it.
            (DocumentId::Namespace(_), ApiVersion::V1) => fields([
                ("namespaceId", namespace),
                ("customNamespaceId", namespace),
                ("namespace", namespace),
            ]),
            (DocumentId::Namespace(_), ApiVersion::V3) => fields([("namespaceId", namespace)]),
            (DocumentId::Config { group, key, .. }, ApiVersion::V1) => {
                fields([("tenant", namespace), ("group", group), ("dataId", key)])
            }
            (DocumentId::Config { group, key, .. }, ApiVersion::V3) => {
                fields([("namespaceId", namespace), ("groupName", group), ("dataId", key)])
            }
            (DocumentId::Instance { service, ip, port, .. }, _) => {
                let mut named = fields([
                    ("namespaceId", namespace),
                    ("ip", ip),
                    ("port", &port.to_string()),
                    ("ephemeral", "false"),
                ]);
                match service.split_once("@@") {
                    Some((group, name)) if version == ApiVersion::V3 => {
                        named.extend(fields([("groupName", group), ("serviceName", name)]));
                    }
                    _ => named.push(("serviceName", service.clone())),
                }
                named
            }
        }
    }

    fn api_path(&self, version: ApiVersion) -> &'static str {
        match (self, version) {
            (DocumentId::Namespace(_), ApiVersion::V1) => NAMESPACES_V1,
            (DocumentId::Namespace(_), ApiVersion::V3) => "/nacos/v3/admin/core/namespace",
            (DocumentId::Config { .. }, ApiVersion::V1) => CONFIGS_V1,
            (DocumentId::Config { .. }, ApiVersion::V3) => CONFIGS_V3,
            (DocumentId::Instance { .. }, ApiVersion::V1) => INSTANCE_V1,
            (DocumentId::Instance { .. }, ApiVersion::V3) => "/nacos/v3/admin/ns/instance",
        }
    }

    /// The hash of the content; `None` if the document does not exist. The server must have version 1.
    pub async fn read(&self, server: &NacosApi) -> Result<Option<u64>, NacosError> {
        if let DocumentId::Namespace(_) = self {
            let namespaces = server.namespaces().await?;
            let found = namespaces.iter().find(|namespace| namespace.id == *self);
            return Ok(found.map(|namespace| namespace.content));
        }
        let path = self.api_path(ApiVersion::V1);
        let mut found = server.find(path, &self.fields(ApiVersion::V1)).await?;
        // The request finds only instances of the cluster that it names.
        if let (None, DocumentId::Instance { namespace, service, .. }) = (&found, self) {
            for cluster in server.clusters(namespace, service).await? {
                let mut query = self.fields(ApiVersion::V1);
                query.push(("clusterName", cluster));
                found = found.or(server.find(path, &query).await?);
            }
        }
        let Some(body) = found else { return Ok(None) };
        Ok(Some(match self {
            DocumentId::Instance { .. } => instance_content(&decode(path, &body)?),
            _ => hash(String::from_utf8_lossy(&body)),
        }))
    }

    /// Removes the document from Orana, which needs no cluster to find an instance.
    pub async fn remove(&self, server: &NacosApi) -> Result<(), NacosError> {
        let version = server.version;
        server
            .send(Method::DELETE, self.api_path(version), &self.fields(version))
            .await
    }
}

fn instance_content(instance: &Instance) -> u64 {
    hash((
        instance.weight.to_bits(),
        metadata_text(instance),
        &instance.cluster_name,
        instance.enabled,
    ))
}

/// A JSON object with sorted keys.
fn metadata_text(instance: &Instance) -> String {
    // Texts can always be encoded.
    serde_json::to_string(&instance.metadata).unwrap_or_default()
}

/// The parameters that have a value.
fn present<const N: usize>(fields: [(&'static str, Option<String>); N]) -> Fields {
    let fields = fields.into_iter().filter_map(|(name, value)| Some((name, value?)));
    fields.filter(|(_, value)| !value.is_empty()).collect()
}

impl NacosDocument {
    /// `None` for the public namespace, which exists everywhere.
    pub fn namespace(id: &str, name: &str, description: &str) -> Option<NacosDocument> {
        let is_public = id.is_empty() || id == PUBLIC_NAMESPACE;
        (!is_public).then(|| NacosDocument {
            id: DocumentId::Namespace(id.to_owned()),
            content: hash(name),
            times: None,
            fields: fields([("namespaceName", name), ("namespaceDesc", description)]),
        })
    }

    /// `None` if it has no text.
    pub(super) fn config(id: DocumentId, details: ConfigDetails) -> Option<NacosDocument> {
        let text = details.content?;
        let times = DocumentTimes {
            created_at: details.create_time,
            modified_at: details.modify_time,
        };
        let attributes = NacosDocument {
            id,
            content: 0,
            times: (times.created_at > 0 && times.modified_at > 0).then_some(times),
            fields: present([
                ("type", details.format),
                ("appName", details.app_name),
                ("encryptedDataKey", details.encrypted_data_key),
                ("desc", details.desc),
                ("configTags", details.config_tags),
                ("schema", details.schema),
            ]),
        };
        Some(attributes.with_text(text))
    }

    /// A configuration without attributes.
    pub fn of_text(id: DocumentId, text: &str) -> NacosDocument {
        let blank = NacosDocument {
            id,
            content: 0,
            times: None,
            fields: Fields::new(),
        };
        blank.with_text(text.to_owned())
    }

    /// A persistent instance.
    pub fn instance(namespace: &str, service: &str, instance: &Instance) -> NacosDocument {
        NacosDocument {
            id: DocumentId::instance(namespace, service, instance),
            content: instance_content(instance),
            times: None,
            fields: vec![
                ("weight", instance.weight.to_string()),
                ("enabled", instance.enabled.to_string()),
                ("healthy", instance.healthy.to_string()),
                ("clusterName", instance.cluster_name.clone()),
                ("metadata", metadata_text(instance)),
            ],
        }
    }

    pub(crate) fn field(&self, wanted: &str) -> Option<&str> {
        let found = self.fields.iter().find(|(name, _)| *name == wanted);
        found.map(|(_, value)| value.as_str())
    }

    /// The text of a configuration.
    pub fn text(&self) -> Option<&str> {
        self.field("content")
    }

    /// The same configuration with another text.
    pub fn with_text(mut self, text: String) -> NacosDocument {
        self.content = hash(&text);
        self.fields.retain(|(name, _)| *name != "content");
        self.fields.push(("content", text));
        self
    }

    /// The content for a comparison by people: the text of a configuration, or else a line for each field.
    pub fn describe(&self) -> String {
        if let Some(text) = self.text() {
            return text.to_owned();
        }
        let lines: Vec<String> = self
            .fields
            .iter()
            .map(|(name, value)| format!("{name}: {value}\n"))
            .collect();
        lines.concat()
    }

    /// Creates or replaces the document.
    pub async fn write(&self, server: &NacosApi, is_new: bool) -> Result<(), NacosError> {
        let version = server.version;
        let mut form = self.id.fields(version);
        form.extend(self.fields.iter().cloned());
        if self.text().is_some() && !is_new {
            // A publish keeps the attributes that it omits, so clear those that the original no longer has.
            for name in ["type", "appName", "desc", "configTags", "schema"] {
                if self.field(name).is_none() {
                    form.push((name, String::new()));
                }
            }
        }
        if version == ApiVersion::V1 {
            for (name, earlier_name) in [("configTags", "config_tags"), ("namespaceName", "namespaceShowName")] {
                form.extend(self.field(name).map(|value| (earlier_name, value.to_owned())));
            }
        }
        // Namespaces are changed with another method than they are created with.
        let method = match self.id {
            DocumentId::Namespace(_) if !is_new => Method::PUT,
            _ => Method::POST,
        };
        server.send(method, self.id.api_path(version), &form).await
    }

    /// Removes the document from the server that has listed it.
    pub async fn remove(&self, server: &NacosApi) -> Result<(), NacosError> {
        let mut query = self.id.fields(server.version);
        query.extend(self.field("clusterName").map(|name| ("clusterName", name.to_owned())));
        server
            .send(Method::DELETE, self.id.api_path(server.version), &query)
            .await
    }
}
