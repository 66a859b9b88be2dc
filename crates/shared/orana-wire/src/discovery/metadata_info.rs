//! The metadata document: all services of an application at one revision
//! (`org.apache.dubbo.metadata.MetadataInfo`).

use std::collections::BTreeMap;

use md5::{Digest, Md5};
use orana_core::{ServiceKey, ServiceUrl, UrlPool};
use serde::{Deserialize, Serialize};

use super::instance::ServiceInstance;
use super::parse_object;
use crate::lenient_json::{integer, text};

/// The revision of an application without services.
pub const NO_SERVICES: &str = "0";

/// Parameters that belong to an instance and not to its services, in lower case. They would make the
/// documents of equal instances different.
const INSTANCE_PARAMETERS: [&str; 14] = [
    "monitor",
    "bind.ip",
    "bind.port",
    "qos.enable",
    "qos.host",
    "qos.port",
    "qos.accept.foreign.ip",
    "validation",
    "interfaces",
    "pid",
    "timestamp",
    "heartbeat.timeout",
    "ipv6",
    "anyhost",
];

/// All services of an application at one revision.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetadataInfo {
    /// The application.
    #[serde(default, deserialize_with = "text")]
    pub app: String,
    /// The revision, see [`MetadataInfo::new`]. Consumers only compare it.
    #[serde(default, deserialize_with = "text")]
    pub revision: String,
    /// The services by `[GROUP/]INTERFACE[:VERSION]:PROTOCOL`.
    #[serde(default, deserialize_with = "services")]
    pub services: BTreeMap<String, ServiceInfo>,
}

/// One service of a [`MetadataInfo`], with one protocol.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceInfo {
    /// The group, or empty.
    #[serde(default, deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// The interface.
    #[serde(default, deserialize_with = "text")]
    pub name: String,
    /// The parameters of the provider URL, without those of the instance.
    #[serde(default, deserialize_with = "parameters")]
    pub params: BTreeMap<String, String>,
    /// The path of the provider URL.
    #[serde(default, deserialize_with = "text")]
    pub path: String,
    /// The port. Not positive if the port of the instance is meant.
    #[serde(default, deserialize_with = "integer")]
    pub port: i64,
    /// The protocol.
    #[serde(default, deserialize_with = "text")]
    pub protocol: String,
    /// The version, or empty.
    #[serde(default, deserialize_with = "text", skip_serializing_if = "String::is_empty")]
    pub version: String,
}

/// A text that is not a metadata document.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MetadataInfoError {
    /// The text is too long.
    #[error("the metadata document has {0} bytes, the limit is {limit}", limit = MetadataInfo::MAX_BYTES)]
    TooLong(usize),
    /// The text is not the JSON of a document.
    #[error("the metadata document is not valid JSON: {0}")]
    Json(String),
    /// The document describes another revision than the requested one.
    #[error("the metadata document is for revision `{found}` of `{application}`, not for `{expected}`")]
    OtherRevision {
        /// The application in the document.
        application: String,
        /// The revision in the document.
        found: String,
        /// The requested revision.
        expected: String,
    },
}

impl MetadataInfo {
    /// Maximum length of the JSON form in bytes. A service with 60 methods needs about 2,000.
    pub const MAX_BYTES: usize = 16 * 1024 * 1024;

    /// Creates the document for these provider URLs. Equal services have equal revisions, on every instance.
    pub fn new<'u>(application: &str, providers: impl IntoIterator<Item = &'u ServiceUrl>) -> MetadataInfo {
        let services = providers.into_iter().filter_map(ServiceInfo::from_url);
        let services: BTreeMap<_, _> = services.map(|service| (service.match_key(), service)).collect();
        MetadataInfo {
            app: application.to_owned(),
            revision: revision(application, &services),
            services,
        }
    }

    /// Parses the JSON form. Unknown fields are skipped, and absent ones are empty.
    ///
    /// # Errors
    /// [`MetadataInfoError`] if the text is too long or is not a document.
    pub fn from_json(text: &str) -> Result<MetadataInfo, MetadataInfoError> {
        if text.len() > MetadataInfo::MAX_BYTES {
            return Err(MetadataInfoError::TooLong(text.len()));
        }
        parse_object(text.as_bytes()).map_err(MetadataInfoError::Json)
    }

    /// The JSON form, with sorted keys like that of Java.
    pub fn to_json(&self) -> String {
        // Texts, numbers and maps with text keys always have a JSON form.
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Checks that a store or an instance has answered with the requested revision. An absent revision is
    /// accepted, because some implementations leave it out.
    ///
    /// # Errors
    /// [`MetadataInfoError::OtherRevision`] if the document names another revision.
    pub fn check_revision(self, expected: &str) -> Result<MetadataInfo, MetadataInfoError> {
        if self.revision.is_empty() || self.revision == expected {
            return Ok(self);
        }
        Err(MetadataInfoError::OtherRevision {
            application: self.app,
            found: self.revision,
            expected: expected.to_owned(),
        })
    }

    /// The URLs under which `instance` provides `interface`, as an interface-level registry would list them.
    /// Equal parts are shared through `pool`.
    pub fn provider_urls(&self, instance: &ServiceInstance, interface: &str, pool: &UrlPool) -> Vec<ServiceUrl> {
        let provided = self.services.values().filter(|service| service.name == interface);
        let urls = provided.map(|service| service.provider_url(instance));
        urls.map(|url| pool.intern(&url)).collect()
    }
}

impl ServiceInfo {
    /// The service that a provider URL describes. `None` if the URL has no interface or protocol.
    fn from_url(url: &ServiceUrl) -> Option<ServiceInfo> {
        let interface = url.interface()?;
        let parameter = |key| url.parameter(key).unwrap_or_default().to_owned();
        let kept = url.parameters().filter(|(key, _)| !is_instance_parameter(key));
        Some(ServiceInfo {
            group: parameter("group"),
            name: interface.to_owned(),
            params: kept.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            path: url.path().unwrap_or(interface).to_owned(),
            port: url.port().unwrap_or_default().into(),
            protocol: url.protocol()?.to_owned(),
            version: parameter("version"),
        })
    }

    /// The key in [`MetadataInfo::services`].
    pub fn match_key(&self) -> String {
        let service = ServiceKey::new(&self.name, Some(&self.group), Some(&self.version));
        format!("{service}:{}", self.protocol)
    }

    fn provider_url(&self, instance: &ServiceInstance) -> ServiceUrl {
        let port = u16::try_from(self.port).ok().filter(|port| *port != 0);
        let port = port.unwrap_or_else(|| instance.port_of(&self.protocol));
        let path = match self.path.is_empty() {
            true => &self.name,
            false => &self.path,
        };
        let mut url = ServiceUrl::builder(&self.protocol, &instance.host)
            .port(port)
            .path(path);
        // What an instance says of itself is weaker than the parameters of a service.
        for key in ["timestamp", "ipv6", "heartbeat.timeout"] {
            if let Some(value) = instance.metadata.get(key) {
                url = url.set(key, value);
            }
        }
        for (key, value) in &self.params {
            url = url.set(key, value);
        }
        url = url.set("interface", &self.name);
        if !instance.application.is_empty() {
            url = url.set("application", &instance.application);
        }
        for (key, value) in [("group", &self.group), ("version", &self.version)] {
            if !value.is_empty() {
                url = url.set(key, value);
            }
        }
        url.set_if_absent("side", "provider").build()
    }
}

/// Whether a parameter describes an instance. Settings of a method have the name of the method in front.
fn is_instance_parameter(key: &str) -> bool {
    let key = key.to_ascii_lowercase();
    INSTANCE_PARAMETERS
        .iter()
        .any(|excluded| key == *excluded || key.ends_with(&format!(".{excluded}")))
}

/// The digest of all services, computed as in Java (`MetadataInfo.calRevision`).
fn revision(application: &str, services: &BTreeMap<String, ServiceInfo>) -> String {
    if services.is_empty() {
        return NO_SERVICES.to_owned();
    }
    let mut digest = Md5::new();
    digest.update(application);
    for (key, service) in services {
        let parameters = service.params.iter().map(|(key, value)| format!("{key}={value}"));
        let parameters: Vec<_> = parameters.collect();
        digest.update(format!(
            "{key}{}{}{{{}}}",
            service.port,
            service.path,
            parameters.join(", ")
        ));
    }
    digest.finalize().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Reads a map of texts. `null` is an empty map, and entries with `null` are skipped.
fn parameters<'de, D: serde::Deserializer<'de>>(from: D) -> Result<BTreeMap<String, String>, D::Error> {
    #[derive(Deserialize)]
    struct Text(#[serde(deserialize_with = "text")] String);
    let map: Option<BTreeMap<String, Option<Text>>> = Option::deserialize(from)?;
    let entries = map.into_iter().flatten();
    Ok(entries.filter_map(|(key, value)| Some((key, value?.0))).collect())
}

/// Reads the services. `null` is an empty map, and entries with `null` are skipped.
fn services<'de, D: serde::Deserializer<'de>>(from: D) -> Result<BTreeMap<String, ServiceInfo>, D::Error> {
    let map: Option<BTreeMap<String, Option<ServiceInfo>>> = Option::deserialize(from)?;
    let entries = map.into_iter().flatten();
    Ok(entries.filter_map(|(key, value)| Some((key, value?))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    fn instance() -> ServiceInstance {
        ServiceInstance {
            application: "demo".into(),
            host: "10.0.0.7".into(),
            port: 20880,
            metadata: [("timestamp".to_owned(), "17".to_owned())].into(),
        }
    }

    #[test]
    fn equal_instances_have_one_revision_and_a_changed_service_has_another() {
        let document = |host: &str, rest: &str| {
            let first = url(&format!(
                "dubbo://{host}:1/a.B?application=demo&group=g&methods=say{rest}"
            ));
            MetadataInfo::new("demo", [&first, &url(&format!("tri://{host}:2/a.B?pid=9"))])
        };
        let one = document("10.0.0.1", "&timestamp=1&pid=7&say.timestamp=3");
        let other = document("10.0.0.2", "&timestamp=2&pid=8");
        assert_eq!(one, other);
        assert_eq!(one.services.keys().collect::<Vec<_>>(), ["a.B:tri", "g/a.B:dubbo"]);
        assert_ne!(one.revision, document("10.0.0.1", "&timeout=5").revision);
        assert_eq!(one.revision.len(), 32);
        assert_eq!(MetadataInfo::new("demo", []).revision, NO_SERVICES);
    }

    #[test]
    fn consumers_get_the_urls_that_were_registered() {
        let registered = url(
            "dubbo://10.0.0.7:20881/a.B?application=demo&group=g&interface=a.B&methods=say&pid=7&side=provider&timestamp=17&version=1",
        );
        let document = MetadataInfo::new("demo", [&registered, &url("dubbo://10.0.0.7:20881/a.C")]);
        let read = MetadataInfo::from_json(&document.to_json()).unwrap();
        assert_eq!(read, document);
        let urls = read.provider_urls(&instance(), "a.B", &UrlPool::new());
        let expected = registered.edit().remove("pid").build();
        assert_eq!(urls, [expected]);
    }

    #[test]
    fn a_service_without_a_port_uses_the_endpoint_of_its_protocol() {
        let text = r#"{"app":"go","tag":"","lastUpdatedTime":1,"services":{"a.B:tri":{"name":"a.B","protocol":"tri","port":-1,"params":{"timeout":5,"x":null}},"n":null}}"#;
        let document = MetadataInfo::from_json(text).unwrap();
        let mut instance = instance();
        let port = |instance: &ServiceInstance| {
            let urls = document.provider_urls(instance, "a.B", &UrlPool::new());
            assert_eq!(urls[0].parameter("timeout"), Some("5"));
            urls[0].port()
        };
        assert_eq!(port(&instance), Some(20880));
        instance.set_endpoints(&[super::super::InstanceEndpoint {
            port: 50051,
            protocol: "tri".into(),
        }]);
        assert_eq!(port(&instance), Some(50051));
    }

    #[test]
    fn a_document_of_another_revision_is_rejected() {
        let document = MetadataInfo::new("demo", [&url("dubbo://h:1/a.B")]);
        let revision = document.revision.clone();
        assert!(document.clone().check_revision(&revision).is_ok());
        let error = document.check_revision("r2").unwrap_err().to_string();
        assert!(error.contains(&revision) && error.contains("`r2`"), "{error}");
    }

    #[test]
    fn invalid_documents_are_rejected() {
        for invalid in ["", "null", "[]", "{\"services\":[]}", "{\"services\":{\"a\":1}}"] {
            assert!(
                matches!(MetadataInfo::from_json(invalid), Err(MetadataInfoError::Json(_))),
                "{invalid}"
            );
        }
        let long = format!("{{\"app\":\"{}\"}}", "x".repeat(MetadataInfo::MAX_BYTES));
        assert_eq!(
            MetadataInfo::from_json(&long),
            Err(MetadataInfoError::TooLong(long.len()))
        );
    }
}
