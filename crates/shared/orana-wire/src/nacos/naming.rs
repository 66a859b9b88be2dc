//! The messages of the naming service: register, subscribe, query and list services, and the instances
//! of a service.

use serde::de::Deserializer;
use serde::{Deserialize, Serialize};

use super::instance::{Instance, NacosInstanceFields};
use super::response::{requests, responses};
use super::{MAX_INSTANCES, MAX_NAMES};
use crate::lenient_json::{JsonScalar, bounded_list, integer, text};

/// The service of a request. The group is the Nacos group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NacosServiceKey {
    /// The namespace, `public` by default.
    pub namespace: String,
    /// The name without the group.
    pub service_name: String,
    /// The Nacos group.
    pub group_name: String,
}

/// The operation of a registration request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum RegisterOp {
    /// Registers an instance.
    RegisterInstance,
    /// Removes everything that the connection registered for the service. Nacos ignores the instance in
    /// the request.
    DeregisterInstance,
    /// Registers several instances, which replace all instances of this connection for the service.
    BatchRegisterInstance,
}

requests! {
    "naming";

    /// Registers an ephemeral instance in place of the previous one of this connection, or removes it.
    InstanceRequest -> InstanceResponse {
        #[serde(flatten)] service: NacosServiceKey,
        #[serde(rename = "type")] operation: RegisterOp,
        instance: Instance,
    }

    /// Registers several ephemeral instances in place of the previous ones (2.1.1 and newer).
    BatchInstanceRequest -> BatchInstanceResponse {
        #[serde(flatten)] service: NacosServiceKey,
        #[serde(rename = "type")] operation: RegisterOp,
        instances: Vec<Instance>,
    }

    /// Registers or removes a persistent instance (2.3 and newer).
    PersistentInstanceRequest -> InstanceResponse {
        #[serde(flatten)] service: NacosServiceKey,
        #[serde(rename = "type")] operation: RegisterOp,
        instance: Instance,
    }

    /// Starts or ends a subscription to `clusters` (comma-separated, or all) and lists the instances.
    SubscribeServiceRequest -> SubscribeServiceResponse {
        #[serde(flatten)] service: NacosServiceKey,
        subscribe: bool,
        clusters: String,
    }

    /// Queries the instances of a service without a subscription. `udp_port` receives pushes, 0 for none.
    ServiceQueryRequest -> QueryServiceResponse {
        #[serde(flatten)] service: NacosServiceKey,
        cluster: String,
        healthy_only: bool,
        udp_port: u16,
    }

    /// Lists the service names of a group, page by page from 1. The service name in the key is ignored.
    ServiceListRequest -> ServiceListResponse {
        #[serde(flatten)] service: NacosServiceKey,
        page_no: u32,
        page_size: u32,
    }
}

responses! {
    /// Result of a registration or removal.
    InstanceResponse {
        /// The operation.
        #[serde(rename = "type", deserialize_with = "text")]
        operation: String,
    }

    /// Result of a batch registration.
    BatchInstanceResponse {
        /// `batchRegisterInstance` if the server replaced the existing instances.
        #[serde(rename = "type", deserialize_with = "text")]
        operation: String,
    }

    /// The instances of the service after subscribing or unsubscribing.
    SubscribeServiceResponse {
        /// The service.
        service_info: Option<ServiceInfo>,
    }

    /// The instances of a service. (The class name does not match that of the request.)
    QueryServiceResponse {
        /// The service.
        service_info: Option<ServiceInfo>,
    }

    /// A page of service names.
    ServiceListResponse {
        /// Number of names on all pages.
        #[serde(deserialize_with = "integer")]
        count: i64,
        /// The names of this page, at most [`MAX_NAMES`].
        #[serde(deserialize_with = "names")]
        service_names: Vec<String>,
    }
}

impl BatchInstanceResponse {
    /// Whether the server added the instances to the existing ones instead of replacing them. r-nacos
    /// does so and returns the operation of a single registration.
    pub fn kept_existing(&self) -> bool {
        self.operation == "registerInstance"
    }
}

/// A service with its instances, in a response or a push.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceInfo {
    /// The name. Some servers prepend the group: `group@@name`.
    #[serde(deserialize_with = "text")]
    pub name: String,
    /// The group.
    #[serde(deserialize_with = "text")]
    pub group_name: String,
    /// The server's clock when it created the list, in milliseconds. A lower value means an older list.
    #[serde(deserialize_with = "integer")]
    pub last_ref_time: i64,
    /// The instances. `None` if the message does not contain the field, which differs from an empty
    /// list.
    #[serde(deserialize_with = "hosts")]
    pub hosts: Option<ServiceHosts>,
}

/// The instances of a service.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ServiceHosts {
    /// The valid instances.
    pub instances: Vec<Instance>,
    /// Number of entries that were invalid or above the limit.
    pub skipped: usize,
}

impl ServiceInfo {
    /// The name without the group.
    pub fn plain_name(&self) -> &str {
        self.name.split_once("@@").map_or(&*self.name, |(_, name)| name)
    }
}

fn hosts<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<ServiceHosts>, D::Error> {
    let list = bounded_list(deserializer, MAX_INSTANCES, NacosInstanceFields::into_instance)?;
    Ok(list.items.map(|instances| ServiceHosts {
        instances,
        skipped: list.skipped,
    }))
}

fn names<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let list = bounded_list(deserializer, MAX_NAMES, JsonScalar::into_text)?;
    Ok(list.items.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::collections::HashMap;

    use super::super::{decode_response, encode_request};
    use super::*;

    #[test]
    fn a_request_has_the_json_format_of_nacos() {
        let position = NacosServiceKey {
            namespace: "public".into(),
            service_name: "providers:com.a.B::".into(),
            group_name: "DEFAULT_GROUP".into(),
        };
        let payload = encode_request(
            &SubscribeServiceRequest::new(position, true, String::new()),
            HashMap::new(),
        )
        .unwrap();
        assert_eq!(payload.kind(), "SubscribeServiceRequest");
        let json: serde_json::Value = serde_json::from_slice(payload.body()).unwrap();
        let expected = serde_json::json!({
            "headers": {}, "namespace": "public", "serviceName": "providers:com.a.B::", "groupName": "DEFAULT_GROUP",
            "module": "naming", "subscribe": true, "clusters": "",
        });
        assert_eq!(json, expected);
    }

    #[test]
    fn a_list_with_invalid_entries_is_decoded() {
        let json = r#"{"resultCode":200,"errorCode":0,"message":null,"serviceInfo":{"name":"DEFAULT_GROUP@@providers:com.a.B::",
            "groupName":"DEFAULT_GROUP","clusters":"","lastRefTime":1700000000000,"allIPs":false,"hosts":[
            {"ip":"10.0.0.1","port":1,"metadata":{"protocol":"dubbo"},"enabled":true,"more":{}}, null, 7, "host", [1],
            {"ip":"10.0.0.2","port":"2","metadata":null}]}}"#;
        let payload = super::super::Payload::new("SubscribeServiceResponse", json.to_owned(), HashMap::new());
        let info = decode_response::<SubscribeServiceResponse>(&payload)
            .unwrap()
            .service_info
            .unwrap();
        assert_eq!(info.plain_name(), "providers:com.a.B::");
        assert_eq!(info.last_ref_time, 1_700_000_000_000);
        let hosts = info.hosts.unwrap();
        assert_eq!((hosts.instances.len(), hosts.skipped), (2, 4));
        assert_eq!(hosts.instances[1].port, 2);
    }

    #[test]
    fn a_missing_list_differs_from_an_empty_list() {
        let read = |json: &str| serde_json::from_str::<ServiceInfo>(json).unwrap();
        assert_eq!(read("{}").hosts, None);
        assert_eq!(read(r#"{"hosts":null}"#).hosts, None);
        assert_eq!(read(r#"{"hosts":[]}"#).hosts, Some(ServiceHosts::default()));
    }

    #[test]
    fn a_page_of_names_is_decoded() {
        let json = r#"{"resultCode":200,"count":2,"serviceNames":["a",null,"b"]}"#;
        let payload = super::super::Payload::new("ServiceListResponse", json.to_owned(), HashMap::new());
        let page: ServiceListResponse = decode_response(&payload).unwrap();
        assert_eq!((page.count, page.service_names), (2, vec!["a".into(), "b".into()]));
    }
}
