//! How each protocol names a service or a configuration.

use orana_api::configs::ConfigPath;
use orana_api::encode_segment;
use orana_tests::clients::protocol_clients::HOST;

use super::model::{FullName, InstanceId};

impl FullName {
    pub(super) fn service_id(&self) -> String {
        format!("{}@{}@{}", self.name, self.group, self.namespace)
    }

    pub(super) fn service_fields(&self) -> Vec<(&'static str, &'static str)> {
        vec![
            ("namespaceId", self.namespace),
            ("groupName", self.group),
            ("serviceName", self.name),
        ]
    }

    pub(super) fn directory(&self) -> String {
        match self.group {
            "DEFAULT_GROUP" => format!("/services/{}", self.name),
            group => format!("/{group}/{}", self.name),
        }
    }

    pub(super) fn eureka_path(&self) -> String {
        format!("apps/{}", encode_segment(&self.name.to_uppercase()))
    }

    pub(super) fn http_path(&self) -> String {
        format!("/v1/instances/{}", encode_segment(self.name))
    }

    pub(super) fn config_path(&self) -> ConfigPath {
        ConfigPath::new(self.namespace, self.group, self.name)
    }

    pub(super) fn config_fields(&self) -> Vec<(&'static str, &'static str)> {
        vec![("tenant", self.namespace), ("group", self.group), ("dataId", self.name)]
    }

    pub(super) fn config_node(&self) -> String {
        format!("/dubbo/config/{}/{}", self.group, self.name.replace("___", "$"))
    }
}

impl InstanceId {
    pub(super) fn address(&self) -> String {
        format!("{HOST}:{}", self.port)
    }

    pub(super) fn eureka_path(&self) -> String {
        format!("{}/eureka-{}", self.service.eureka_path(), self.port)
    }
}
