//! Decides what a process publishes for one application: its instance and its metadata document.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orana_core::ServiceUrl;
use orana_wire::discovery::{InstanceEndpoint, MetadataInfo, ServiceInstance, StorageType};

/// Parameters of a provider URL that describe the instance.
const INSTANCE_PARAMETERS: [&str; 3] = ["heartbeat.timeout", "ipv6", "timestamp"];

/// Parameters of a provider URL that consumers need for the metadata service.
const METADATA_SERVICE_PARAMETERS: [&str; 5] = ["prefer.serialization", "dubbo", "release", "side", "ssl-enabled"];

/// The protocols of the metadata service, the preferred one first.
const METADATA_PROTOCOLS: [&str; 2] = ["dubbo", "tri"];

/// The records of an application with at least one service.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Publication {
    pub(super) instance: ServiceInstance,
    pub(super) document: Arc<MetadataInfo>,
    pub(super) interfaces: BTreeSet<Arc<str>>,
    /// URLs that the records cannot contain, because a later URL has the same service and protocol at another
    /// port.
    pub(super) hidden: Vec<ServiceUrl>,
}

impl Publication {
    /// Creates the records for the provider URLs of an application in the order of their registration. `None`
    /// without URLs. The instance keeps the address of `previous` while a URL has it.
    pub(super) fn new(
        application: &str,
        urls: &[ServiceUrl],
        previous: Option<&ServiceInstance>,
        default_storage: StorageType,
    ) -> Option<Publication> {
        let main = main_url(urls, previous)?;
        let document = MetadataInfo::new(application, urls);
        let mut metadata = BTreeMap::new();
        for key in INSTANCE_PARAMETERS {
            if let Some(value) = main.parameter(key) {
                metadata.insert(key.to_owned(), value.to_owned());
            }
        }
        let mut instance = ServiceInstance {
            application: application.to_owned(),
            host: main.host()?.to_owned(),
            port: main.port()?,
            metadata,
        };
        let ports: BTreeMap<&str, u16> = urls.iter().filter_map(|url| url.protocol().zip(url.port())).collect();
        let endpoint = |(protocol, port): (&&str, &u16)| InstanceEndpoint {
            port: *port,
            protocol: (*protocol).to_owned(),
        };
        let endpoints: Vec<_> = ports.iter().map(endpoint).collect();
        instance.set_endpoints(&endpoints);
        instance.set_revision(&document.revision);
        let storage = match urls.iter().find_map(|url| url.parameter("metadata-type")) {
            Some("remote") => StorageType::Remote,
            Some(_) => StorageType::Local,
            None => default_storage,
        };
        instance.set_storage_type(storage);
        if storage == StorageType::Local {
            let of_protocol = |protocol: &&str| endpoints.iter().find(|endpoint| endpoint.protocol == **protocol);
            if let Some(endpoint) = METADATA_PROTOCOLS.iter().find_map(of_protocol) {
                let parameters = METADATA_SERVICE_PARAMETERS.iter();
                let parameters: Vec<_> = parameters
                    .filter_map(|key| Some((*key, main.parameter(key)?)))
                    .collect();
                instance.set_metadata_service(endpoint, &parameters);
            }
        } else {
            instance.metadata.insert("meta-v".to_owned(), "1.0.0".to_owned());
        }
        let is_hidden = |url: &&ServiceUrl| {
            let mut services = document.services.values();
            let port = url.port().map(i64::from);
            let is_listed = services.any(|service| {
                let parameter = |key| url.parameter(key).unwrap_or_default();
                Some(&*service.protocol) == url.protocol()
                    && Some(&*service.name) == url.interface()
                    && (&*service.group, &*service.version) == (parameter("group"), parameter("version"))
                    && Some(service.port) == port
            });
            !is_listed
        };
        Some(Publication {
            interfaces: urls.iter().filter_map(ServiceUrl::interface).map(Arc::from).collect(),
            hidden: urls.iter().filter(is_hidden).cloned().collect(),
            document: Arc::new(document),
            instance,
        })
    }
}

/// The URL whose address identifies the instance: the known one, else the first of the preferred protocol.
fn main_url<'u>(urls: &'u [ServiceUrl], previous: Option<&ServiceInstance>) -> Option<&'u ServiceUrl> {
    let is_previous = |url: &&ServiceUrl| {
        previous.is_some_and(|known| (url.host(), url.port()) == (Some(&*known.host), Some(known.port)))
    };
    let first = |protocol: &&str| urls.iter().find(|url| url.protocol() == Some(*protocol));
    let known = urls.iter().find(is_previous);
    known
        .or_else(|| METADATA_PROTOCOLS.iter().find_map(first))
        .or_else(|| urls.first())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    fn publish(urls: &[ServiceUrl], previous: Option<&ServiceInstance>) -> Publication {
        Publication::new("shop", urls, previous, StorageType::Local).unwrap()
    }

    #[test]
    fn a_process_has_one_instance_for_all_its_ports() {
        let tri = url("tri://10.0.0.1:50051/a.B?side=provider&timestamp=5");
        let dubbo = url("dubbo://10.0.0.1:20880/a.B?dubbo=2.0.2&release=3.3.6&side=provider&timestamp=7");
        let first = publish(std::slice::from_ref(&tri), None);
        assert_eq!(first.instance.id(), "10.0.0.1:50051");
        let both = publish(&[tri.clone(), dubbo.clone()], None);
        assert_eq!(both.instance.id(), "10.0.0.1:20880");
        assert_eq!(both.instance.port_of("tri"), 50051);
        assert_eq!(both.instance.metadata["timestamp"], "7");
        let parameters = r#"{"dubbo":"2.0.2","port":"20880","protocol":"dubbo","release":"3.3.6","side":"provider","version":"1.0.0"}"#;
        assert_eq!(both.instance.metadata["dubbo.metadata-service.url-params"], parameters);
        assert!(both.hidden.is_empty());
        // A later port does not change the address.
        let later = publish(&[tri, dubbo], Some(&first.instance));
        assert_eq!(later.instance.id(), "10.0.0.1:50051");
    }

    #[test]
    fn a_remote_document_needs_no_metadata_service() {
        let remote = publish(&[url("dubbo://h:1/a.B?metadata-type=remote")], None).instance;
        assert_eq!(remote.storage_type(), StorageType::Remote);
        assert_eq!(remote.metadata.get("dubbo.metadata-service.url-params"), None);
        assert_eq!(remote.metadata["meta-v"], "1.0.0");
    }

    #[test]
    fn one_service_at_two_ports_is_reported() {
        let urls = [url("dubbo://h:1/a.B"), url("dubbo://h:2/a.B"), url("dubbo://h:1/a.C")];
        let both = publish(&urls, None);
        assert_eq!(both.hidden, [urls[0].clone()]);
        assert_eq!(both.document.services.len(), 2);
        assert_eq!(Publication::new("shop", &[], None, StorageType::Local), None);
    }
}
