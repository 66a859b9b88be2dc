//! Converts service URLs to Nacos instances and back.
//!
//! An instance has the address and port of the URL. Its metadata are the parameters plus `category`,
//! `protocol` and `path`, as in Dubbo's `NacosRegistry.createInstance`. Dubbo and Orana rebuild the URL
//! from these fields. Some URLs cannot be rebuilt exactly: URLs with a user, without a port, or with a
//! parameter of one of the three names. For them the complete URL is stored as well, under
//! [`ORIGINAL_URL_KEY`].
//!
//! Rules and consumers have no port, and some servers identify an instance by address and port only.
//! They get a port that is derived from the URL, which keeps them distinct. Their metadata contain only
//! the complete URL, because only Orana reads these categories.

use std::collections::BTreeMap;

use orana_core::registry::EMPTY_PROTOCOL;
use orana_core::{Address, Category, ServiceUrl, UrlPool};
use serde::Serialize;
use serde::de::{Deserialize, Deserializer, Error, IgnoredAny, MapAccess};

use super::response::truncate;
use crate::lenient_json::{JsonScalar, LenientObject, ObjectFields};

/// The metadata key for a URL that cannot be rebuilt from the other fields.
pub const ORIGINAL_URL_KEY: &str = "orana.url";

/// Metadata keys that Dubbo adds to the parameters.
const CATEGORY: &str = "category";
const PROTOCOL: &str = "protocol";
const PATH: &str = "path";

/// The address of a URL without a host.
const UNSPECIFIED_ADDRESS: &str = "0.0.0.0";

/// One instance of a service.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Instance {
    /// The host as its client spelled it. Java clients put an IPv6 address in brackets.
    pub ip: String,
    /// The port.
    pub port: u16,
    /// Share of the traffic. 1 is the default, 0 means none.
    pub weight: f64,
    /// Whether the server considers the instance healthy.
    pub healthy: bool,
    /// Whether the instance is enabled.
    pub enabled: bool,
    /// Whether the instance is removed when its connection closes.
    pub ephemeral: bool,
    /// The cluster within the service. An empty name is the default cluster.
    pub cluster_name: String,
    /// The parameters of the URL, see the module documentation.
    pub metadata: BTreeMap<String, String>,
}

/// Why an instance cannot be converted to a URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{address}`: {reason}")]
pub struct InstanceUrlError {
    address: String,
    reason: String,
}

impl Instance {
    /// An instance that ends with its connection.
    pub fn new(host: &str, port: u16, metadata: BTreeMap<String, String>) -> Instance {
        Instance {
            ip: without_brackets(host).to_owned(),
            port,
            weight: 1.0,
            healthy: true,
            enabled: true,
            ephemeral: true,
            cluster_name: "DEFAULT".to_owned(),
            metadata,
        }
    }

    /// The normalized address, which identifies the instance within its service.
    pub fn address(&self) -> Address<'_> {
        Address::new(&self.ip, self.port)
    }

    /// Converts a URL. With `dynamic=false` the instance outlives its connection.
    pub fn from_url(url: &ServiceUrl) -> Instance {
        let category = url.category_name();
        let text = url.full_text();
        let host = url.host().unwrap_or(UNSPECIFIED_ADDRESS);
        let port = url.port().unwrap_or_else(|| derive_port(&text));
        let mut instance = Instance {
            ephemeral: url.flag_or("dynamic", true),
            ..Instance::new(host, port, BTreeMap::new())
        };
        let own = |(key, value): (&str, &str)| (key.to_owned(), value.to_owned());
        if url.category() == Some(Category::Providers) {
            instance.metadata = url.parameters().map(own).collect();
        }
        let added = [
            (CATEGORY, category),
            (PROTOCOL, url.protocol().unwrap_or_default()),
            (PATH, url.path().unwrap_or_default()),
        ];
        for (key, value) in added {
            instance
                .metadata
                .entry(key.to_owned())
                .or_insert_with(|| value.to_owned());
        }
        if instance.rebuild_url().as_ref() != Ok(url) {
            instance.metadata.insert(ORIGINAL_URL_KEY.to_owned(), text);
        }
        instance
    }

    /// Converts the instance back to a URL.
    ///
    /// # Errors
    /// The metadata do not describe a valid URL.
    pub fn url(&self, pool: &UrlPool) -> Result<ServiceUrl, InstanceUrlError> {
        let Some(text) = self.metadata.get(ORIGINAL_URL_KEY) else {
            return self.rebuild_url().map(|url| pool.intern(&url));
        };
        let url = pool.parse(text).map_err(|error| self.error(error.to_string()))?;
        match url.protocol() {
            None | Some(EMPTY_PROTOCOL) => Err(self.error(format!("`{}` is never registered", truncate(text, 80)))),
            Some(_) => Ok(url),
        }
    }

    /// Rebuilds the URL as Dubbo does, without the metadata that Dubbo's registry has added.
    fn rebuild_url(&self) -> Result<ServiceUrl, InstanceUrlError> {
        let own = |key: &str| {
            self.metadata
                .get(key)
                .map(String::as_str)
                .filter(|value| !value.is_empty())
        };
        let protocol = own(PROTOCOL).ok_or_else(|| self.error("the metadata have no protocol".into()))?;
        let path = own(PATH)
            .or_else(|| own("interface"))
            .ok_or_else(|| self.error("the metadata have no path".into()))?;
        let is_name = |letter: char| letter.is_ascii_alphanumeric() || "+-._".contains(letter);
        if protocol == EMPTY_PROTOCOL || !protocol.chars().all(is_name) {
            return Err(self.error(format!("invalid protocol `{}`", truncate(protocol, 80))));
        }
        let host = without_brackets(&self.ip);
        if host.is_empty() || host.contains(|letter: char| "/?&@[],".contains(letter) || letter.is_whitespace()) {
            return Err(self.error("the address is missing or invalid".into()));
        }
        let bytes: usize = self
            .metadata
            .iter()
            .map(|(key, value)| key.len() + value.len() + 2)
            .sum();
        if bytes > ServiceUrl::MAX_BYTES || self.metadata.len() > ServiceUrl::MAX_PARAMETERS {
            return Err(self.error(format!("the metadata are too large: {bytes} bytes")));
        }
        let added = |key: &str, value: &str| match key {
            PROTOCOL => value == protocol,
            PATH => value == path,
            CATEGORY => value.is_empty() || value == Category::Providers.name(),
            _ => false,
        };
        let parameters = self.metadata.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let url = ServiceUrl::builder(protocol, host)
            .port(self.port)
            .path(path)
            .extend(parameters.filter(|(key, value)| !added(key, value)))
            .build();
        Ok(url)
    }

    fn error(&self, reason: String) -> InstanceUrlError {
        InstanceUrlError {
            address: format!("{}:{}", truncate(&self.ip, 80), self.port),
            reason,
        }
    }
}

/// Removes the brackets of an IPv6 address.
fn without_brackets(host: &str) -> &str {
    host.strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
        .unwrap_or(host)
}

/// Derives a port from the text of a URL (FNV-1a): always the same port for the same text, rarely the
/// same for another.
fn derive_port(text: &str) -> u16 {
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    u16::try_from(hash % 65_535).unwrap_or_default() + 1
}

/// An instance as decoded. Valid with an address and a port.
pub(super) struct NacosInstanceFields {
    ip: Option<String>,
    port: Option<u16>,
    instance: Instance,
}

/// Metadata. Values that are not scalars and entries beyond the limit are skipped.
#[derive(Default)]
struct NacosMetadataFields(BTreeMap<String, String>);

impl NacosInstanceFields {
    /// The instance, or `None` if it is invalid.
    pub(super) fn into_instance(LenientObject(fields): LenientObject<NacosInstanceFields>) -> Option<Instance> {
        let (ip, port) = fields.ip.zip(fields.port)?;
        Some(Instance {
            ip,
            port,
            ..fields.instance
        })
    }
}

impl<'de> Deserialize<'de> for Instance {
    /// Reads an instance of a client. Absent fields have their defaults, but it needs an address and a port.
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Instance, D::Error> {
        let fields = LenientObject::<NacosInstanceFields>::deserialize(from)?;
        NacosInstanceFields::into_instance(fields).ok_or_else(|| D::Error::custom("an instance needs `ip` and `port`"))
    }
}

impl Default for NacosInstanceFields {
    fn default() -> NacosInstanceFields {
        NacosInstanceFields {
            ip: None,
            port: None,
            instance: Instance {
                ip: String::new(),
                port: 0,
                weight: 1.0,
                healthy: true,
                enabled: true,
                ephemeral: true,
                cluster_name: String::new(),
                metadata: BTreeMap::new(),
            },
        }
    }
}

impl ObjectFields for NacosInstanceFields {
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        let instance = &mut self.instance;
        match key {
            "ip" => self.ip = map.next_value::<JsonScalar>()?.into_text(),
            "port" => self.port = map.next_value::<JsonScalar>()?.integer(),
            "weight" => instance.weight = map.next_value::<JsonScalar>()?.number().unwrap_or(1.0),
            // Beats use the short name.
            "clusterName" | "cluster" => {
                instance.cluster_name = map.next_value::<JsonScalar>()?.into_text().unwrap_or_default();
            }
            "healthy" => instance.healthy = map.next_value::<JsonScalar>()?.flag().unwrap_or(true),
            "enabled" => instance.enabled = map.next_value::<JsonScalar>()?.flag().unwrap_or(true),
            "ephemeral" => instance.ephemeral = map.next_value::<JsonScalar>()?.flag().unwrap_or(true),
            "metadata" => instance.metadata = map.next_value::<LenientObject<NacosMetadataFields>>()?.0.0,
            _ => drop(map.next_value::<IgnoredAny>()?),
        }
        Ok(())
    }
}

impl ObjectFields for NacosMetadataFields {
    fn read_field<'de, A: MapAccess<'de>>(&mut self, key: &str, map: &mut A) -> Result<(), A::Error> {
        // One entry above the limit is kept, so that the conversion to a URL fails with an error.
        if self.0.len() > ServiceUrl::MAX_PARAMETERS {
            map.next_value::<IgnoredAny>()?;
        } else if let Some(value) = map.next_value::<JsonScalar>()?.into_text() {
            self.0.insert(key.to_owned(), value);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::naming::ServiceInfo;
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    /// Simulates a round trip through a server.
    fn returned(instance: &Instance) -> Instance {
        let json = format!("{{\"hosts\":[{}]}}", serde_json::to_string(instance).unwrap());
        let info: ServiceInfo = serde_json::from_str(&json).unwrap();
        info.hosts.unwrap().instances.remove(0)
    }

    #[test]
    fn a_provider_becomes_the_same_instance_as_in_dubbo() {
        let provider = url("dubbo://10.0.0.1:20880/com.a.B?application=shop&interface=com.a.B&side=provider");
        let instance = Instance::from_url(&provider);
        assert_eq!((instance.ip.as_str(), instance.port), ("10.0.0.1", 20880));
        let metadata: Vec<_> = instance
            .metadata
            .iter()
            .map(|(key, value)| format!("{key}={value}"))
            .collect();
        assert_eq!(
            metadata,
            [
                "application=shop",
                "category=providers",
                "interface=com.a.B",
                "path=com.a.B",
                "protocol=dubbo",
                "side=provider"
            ]
        );
        assert_eq!(returned(&instance).url(&UrlPool::new()).unwrap(), provider);
    }

    #[test]
    fn every_url_survives_the_round_trip() {
        for text in [
            "dubbo://127.0.0.1:1/com.a.B$C?interface=com.a.B$C&methods=a,b",
            "dubbo://[fe80::1%25eth0]:2/com.a.B?interface=com.a.B",
            "dubbo://[::1]:2/com.a.B?interface=com.a.B",
            "tri://127.0.0.1:3/some/path?application=a shop&empty=&interface=com.a.B&k=100%25&z=%26%3D",
            "dubbo://ann:pa:ss@127.0.0.1:7/com.a.B?interface=com.a.B",
            "dubbo://h:8/com.a.B?category=providers&interface=com.a.B&path=x&protocol=rmi",
            "dubbo://h:8/com.a.B?default.timeout=7",
            "override://0.0.0.0/com.a.B?category=configurators&dynamic=false&timeout=7",
            "consumer://10.0.0.1/com.a.B?category=consumers&check=false",
            "route://0.0.0.0/com.a.B?category=routers&rule=%3D%3E&k=a&b",
        ] {
            let there = Instance::from_url(&url(text));
            assert_ne!(there.port, 0, "{text}");
            assert_eq!(returned(&there).url(&UrlPool::new()).unwrap(), url(text), "{text}");
        }
    }

    #[test]
    fn a_provider_registered_by_java_is_converted_to_its_url() {
        let json = r#"{"hosts":[{"instanceId":"10.0.0.1#20880#DEFAULT#g@@s","ip":"10.0.0.1","port":20880,"weight":1.0,"healthy":false,
            "enabled":true,"ephemeral":true,"clusterName":"DEFAULT","serviceName":"DEFAULT_GROUP@@providers:com.a.B::","metadata":{
            "side":"provider","interface":"com.a.B","path":"com.a.B","protocol":"dubbo","category":"providers","pid":17,
            "deprecated":false,"nested":{"a":1}},"instanceHeartBeatInterval":5000}]}"#;
        let info: ServiceInfo = serde_json::from_str(json).unwrap();
        let built = info.hosts.unwrap().instances[0].url(&UrlPool::new()).unwrap();
        assert_eq!(
            built,
            url("dubbo://10.0.0.1:20880/com.a.B?deprecated=false&interface=com.a.B&pid=17&side=provider")
        );
    }

    #[test]
    fn rules_and_consumers_of_one_host_are_separate_instances() {
        let port = |text: &str| Instance::from_url(&url(text)).port;
        let one = port("override://0.0.0.0/com.a.B?category=configurators&timeout=7");
        let other = port("override://0.0.0.0/com.a.B?category=configurators&timeout=8");
        assert_ne!(one, other);
        assert_eq!(one, port("override://0.0.0.0/com.a.B?category=configurators&timeout=7"));
    }

    #[test]
    fn the_error_explains_why_an_instance_has_no_url() {
        let reason = |json: &str| {
            let json = format!("{{\"hosts\":[{{\"ip\":\"10.0.0.1\",\"port\":1,{json}}}]}}");
            let info: ServiceInfo = serde_json::from_str(&json).unwrap();
            info.hosts.unwrap().instances[0]
                .url(&UrlPool::new())
                .unwrap_err()
                .to_string()
        };
        for (json, part) in [
            (r#""metadata":{}"#, "no protocol"),
            (r#""metadata":null"#, "no protocol"),
            (r#""metadata":{"protocol":"dubbo"}"#, "no path"),
            (r#""metadata":{"protocol":"du://bo","path":"a"}"#, "`du://bo`"),
            (r#""metadata":{"protocol":"empty","path":"a"}"#, "`empty`"),
            (r#""metadata":{"orana.url":"empty://h/i"}"#, "never registered"),
            (r#""metadata":{"orana.url":""}"#, "empty"),
        ] {
            let reason = reason(json);
            assert!(
                reason.starts_with("`10.0.0.1:1`: ") && reason.contains(part),
                "{json}: {reason}"
            );
        }
        let many: Vec<_> = (0..5000).map(|key| format!("\"{key}\":\"\"")).collect();
        let json = format!(
            "\"metadata\":{{\"protocol\":\"dubbo\",\"path\":\"a\",{}}}",
            many.join(",")
        );
        assert!(reason(&json).contains("bytes"));
    }
}
