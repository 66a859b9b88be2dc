//! What is written through the API of Nacos: namespaces, configurations and persistent instances.

use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};

use http::Method;
use orana_core::percent;
use orana_wire::nacos::Instance;

use super::answers::{ConfigurationDetails, ConfigurationRow, NamespaceRow};
use super::api::{CONFIGS, NAMESPACES, NacosApi, decode};
use crate::failure::CommandError;

const INSTANCE: &str = "/nacos/v1/ns/instance";

/// Identifies a document. An empty namespace is the public one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DocumentId {
    Namespace(String),
    Configuration {
        namespace: String,
        group: String,
        key: String,
    },
    Instance {
        namespace: String,
        /// `GROUP@@NAME`
        service: String,
        ip: String,
        port: u16,
    },
}

pub(super) struct NacosDocument {
    pub(super) id: DocumentId,
    /// The hash of the content, as [`DocumentId::read`] returns it.
    pub(super) content: u64,
    /// The parameters of the request that writes it, without those of the id.
    fields: Vec<(&'static str, String)>,
}

pub(super) enum DocumentChange {
    Unchanged,
    /// The destination has other content that was not imported.
    Keep,
    Refused(String),
    Written {
        is_new: bool,
    },
}

fn hash(content: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    hasher.finish()
}

/// For the journal.
impl fmt::Display for DocumentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [kind, parts @ ..] = match self {
            DocumentId::Namespace(id) => ["namespace", id, "", "", ""].map(str::to_owned),
            DocumentId::Configuration { namespace, group, key } => {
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
    pub(super) fn parse(text: &str) -> Option<DocumentId> {
        let parts = text
            .split('/')
            .map(|part| Some(percent::decode(part).ok()?.into_owned()));
        let parts: Option<Vec<String>> = parts.collect();
        let [kind, namespace, group, name, port] = <[String; 5]>::try_from(parts?).ok()?;
        Some(match &*kind {
            "namespace" => DocumentId::Namespace(namespace),
            "configuration" => DocumentId::Configuration {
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

    pub(super) fn instance(namespace: &str, service: &str, instance: &Instance) -> DocumentId {
        DocumentId::Instance {
            namespace: namespace.to_owned(),
            service: service.to_owned(),
            ip: instance.ip.clone(),
            port: instance.port,
        }
    }

    /// The path for `--only` and messages: `/NAMESPACE/GROUP/NAME`.
    pub(super) fn path(&self) -> String {
        let public = |namespace: &str| match namespace {
            "" => "public".to_owned(),
            namespace => namespace.to_owned(),
        };
        match self {
            DocumentId::Namespace(id) => format!("/{}", public(id)),
            DocumentId::Configuration { namespace, group, key } => format!("/{}/{group}/{key}", public(namespace)),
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
    fn fields(&self) -> Vec<(&'static str, String)> {
        match self {
            DocumentId::Namespace(id) => vec![("namespaceId", id.clone()), ("customNamespaceId", id.clone())],
            DocumentId::Configuration { namespace, group, key } => vec![
                ("tenant", namespace.clone()),
                ("group", group.clone()),
                ("dataId", key.clone()),
            ],
            DocumentId::Instance {
                namespace,
                service,
                ip,
                port,
            } => vec![
                ("namespaceId", namespace.clone()),
                ("serviceName", service.clone()),
                ("ip", ip.clone()),
                ("port", port.to_string()),
                ("ephemeral", "false".to_owned()),
            ],
        }
    }

    fn api_path(&self) -> &'static str {
        match self {
            DocumentId::Namespace(_) => NAMESPACES,
            DocumentId::Configuration { .. } => CONFIGS,
            DocumentId::Instance { .. } => INSTANCE,
        }
    }

    /// The hash of the content; `None` if the document does not exist.
    pub(super) async fn read(&self, server: &NacosApi) -> Result<Option<u64>, CommandError> {
        if let DocumentId::Namespace(id) = self {
            let namespaces = server.namespaces().await?;
            let found = namespaces.iter().find(|namespace| namespace.id == *id);
            return Ok(found.map(|namespace| hash(&namespace.name)));
        }
        let fields = self.fields();
        let fields: Vec<_> = fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let mut found = server.find(self.api_path(), &fields).await?;
        // The request finds only instances of the cluster that it names.
        if let (None, DocumentId::Instance { namespace, service, .. }) = (&found, self) {
            for cluster in server.clusters(namespace, service).await? {
                let fields = [&fields[..], &[("clusterName", &cluster)]].concat();
                found = found.or(server.find(self.api_path(), &fields).await?);
            }
        }
        let Some(body) = found else { return Ok(None) };
        Ok(Some(match self {
            DocumentId::Instance { .. } => instance_content(&decode(INSTANCE, &body)?),
            _ => hash(String::from_utf8_lossy(&body)),
        }))
    }

    pub(super) async fn remove(&self, server: &NacosApi) -> Result<(), CommandError> {
        let fields = self.fields();
        let fields: Vec<_> = fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
        server.send(Method::DELETE, self.api_path(), &fields).await.map(drop)
    }
}

fn instance_content(instance: &Instance) -> u64 {
    let content = hash((
        instance.weight.to_bits(),
        metadata_text(instance),
        &instance.cluster_name,
    ));
    // Journals of earlier imports have the hashes of enabled instances without this field.
    if instance.enabled {
        content
    } else {
        hash((content, false))
    }
}

/// A JSON object with sorted keys.
fn metadata_text(instance: &Instance) -> String {
    // Texts can always be encoded.
    serde_json::to_string(&instance.metadata).unwrap_or_default()
}

/// The parameters that have a value.
fn present<const N: usize>(fields: [(&'static str, Option<String>); N]) -> Vec<(&'static str, String)> {
    let fields = fields.into_iter().filter_map(|(name, value)| Some((name, value?)));
    fields.filter(|(_, value)| !value.is_empty()).collect()
}

impl NacosDocument {
    /// `None` for the public namespace, which exists everywhere.
    pub(super) fn namespace(row: &NamespaceRow) -> Option<NacosDocument> {
        let is_public = row.id.is_empty() || row.id == "public";
        (!is_public).then(|| NacosDocument {
            id: DocumentId::Namespace(row.id.clone()),
            content: hash(&row.name),
            fields: vec![
                ("namespaceName", row.name.clone()),
                ("namespaceDesc", row.description.clone()),
            ],
        })
    }

    /// `None` if the row has no text.
    pub(super) fn configuration(namespace: &str, row: &ConfigurationRow) -> Option<NacosDocument> {
        let content = row.content.as_deref()?;
        let mut fields = present([
            ("type", row.format.clone()),
            ("appName", row.app_name.clone()),
            ("encryptedDataKey", row.encrypted_data_key.clone()),
        ]);
        fields.push(("content", content.to_owned()));
        Some(NacosDocument {
            id: DocumentId::Configuration {
                namespace: namespace.to_owned(),
                group: row.group.clone(),
                key: row.data_id.clone(),
            },
            content: hash(content),
            fields,
        })
    }

    /// A persistent instance.
    pub(super) fn instance(namespace: &str, service: &str, instance: &Instance) -> NacosDocument {
        NacosDocument {
            id: DocumentId::instance(namespace, service, instance),
            content: instance_content(instance),
            fields: vec![
                ("weight", instance.weight.to_string()),
                ("enabled", instance.enabled.to_string()),
                ("healthy", instance.healthy.to_string()),
                ("clusterName", instance.cluster_name.clone()),
                ("metadata", metadata_text(instance)),
            ],
        }
    }

    /// Compares the document with the one in the destination, and writes it if necessary. `imported` is the
    /// content that was imported earlier.
    pub(super) async fn copy(
        &self,
        source: &NacosApi,
        destination: &NacosApi,
        imported: Option<u64>,
        is_dry_run: bool,
    ) -> Result<DocumentChange, CommandError> {
        let existing = self.id.read(destination).await?;
        match existing {
            Some(existing) if existing == self.content => return Ok(DocumentChange::Unchanged),
            Some(existing) if imported != Some(existing) => return Ok(DocumentChange::Keep),
            _ => {}
        }
        let is_new = existing.is_none();
        if is_dry_run {
            return Ok(DocumentChange::Written { is_new });
        }
        let mut fields = self.id.fields();
        fields.extend(self.fields.iter().cloned());
        fields.extend(self.read_description(source).await);
        let fields: Vec<_> = fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
        // Namespaces are changed with another method than they are created with.
        let method = match self.id {
            DocumentId::Namespace(_) if !is_new => Method::PUT,
            _ => Method::POST,
        };
        match destination.send(method, self.id.api_path(), &fields).await {
            Ok(_) => Ok(DocumentChange::Written { is_new }),
            Err(error @ CommandError::Message(crate::failure::FailureKind::Unreachable, _)) => Err(error),
            Err(error) => Ok(DocumentChange::Refused(error.message().to_owned())),
        }
    }

    /// The description and the tags of a configuration, which lists leave out. r-nacos does not tell them at
    /// all.
    async fn read_description(&self, source: &NacosApi) -> Vec<(&'static str, String)> {
        let DocumentId::Configuration { .. } = self.id else {
            return Vec::new();
        };
        let mut fields = self.id.fields();
        fields.push(("show", "all".to_owned()));
        let fields: Vec<_> = fields.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let Ok(details) = source.get::<ConfigurationDetails>(CONFIGS, &fields).await else {
            return Vec::new();
        };
        present([
            ("desc", details.desc),
            ("config_tags", details.config_tags),
            ("schema", details.schema),
        ])
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn ids_are_read_from_the_journal() {
        let instance = Instance::new("::1", 80, BTreeMap::new());
        let configuration = from_value(json!({"dataId": "a/b", "group": "G", "content": "1", "type": null})).unwrap();
        let configuration = NacosDocument::configuration("dev", &configuration).map(|document| document.id);
        let namespace = from_value(json!({"namespace": "dev", "namespaceShowName": "Dev", "namespaceDesc": null}));
        let namespace = NacosDocument::namespace(&namespace.unwrap());
        let ids = [
            configuration,
            namespace.map(|document| document.id),
            Some(DocumentId::instance("", "G@@shop", &instance)),
        ];
        for id in ids.into_iter().flatten() {
            assert_eq!(DocumentId::parse(&id.to_string()), Some(id));
        }
        assert_eq!(
            DocumentId::instance("", "G@@shop", &instance).path(),
            "/public/G/shop/::1:80"
        );
        assert_eq!(DocumentId::parse("x/1/2/3/4"), None);
    }

    #[test]
    fn a_written_instance_is_the_same_when_it_is_read() {
        let instance = Instance {
            ephemeral: false,
            ..Instance::new("10.0.0.1", 80, BTreeMap::from([("a".to_owned(), "b".to_owned())]))
        };
        let written = NacosDocument::instance("", "G@@shop", &instance);
        let read = json!({"ip": "10.0.0.1", "port": 80, "clusterName": "DEFAULT", "weight": 1.0,
            "healthy": true, "metadata": {"a": "b"}});
        assert_eq!(written.content, instance_content(&from_value(read).unwrap()));
    }
}
