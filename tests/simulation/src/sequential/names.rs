//! How each protocol names a service, an instance or a config.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::model::{FullName, InstanceId};
use crate::clients::http::encode;
use crate::clients::registration::{authority, random_spelling};
use crate::os::random::pick;

/// The host of all instances. Each request spells it anew.
#[derive(Clone, Copy)]
pub(super) struct InstanceHost(IpAddr);

impl InstanceHost {
    pub(super) fn draw() -> InstanceHost {
        let ipv4 = Ipv4Addr::new(10, 1, 1, 1);
        let ipv6 = Ipv6Addr::new(0xfd00, 0, 0, 0, 0, 0, 1, 0xa);
        InstanceHost(pick(&[ipv4.into(), ipv6.into()]))
    }

    pub(super) fn any_spelling(self) -> String {
        random_spelling(self.0)
    }

    pub(super) fn any_address(self, port: u16) -> String {
        authority(&self.any_spelling(), port)
    }
}

impl FullName {
    pub(super) fn service_path(&self) -> String {
        format!("/v1/services/{}@{}@{}", encode(self.name), self.group, self.namespace)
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
        format!("/eureka/apps/{}", encode(&self.name.to_uppercase()))
    }

    pub(super) fn http_path(&self) -> String {
        format!("/v1/instances/{}", encode(self.name))
    }

    pub(super) fn config_path(&self) -> String {
        format!("/v1/configs/{}/{}/{}", self.namespace, self.group, encode(self.name))
    }

    pub(super) fn config_fields<'a>(&self) -> Vec<(&'static str, &'a str)> {
        vec![("tenant", self.namespace), ("group", self.group), ("dataId", self.name)]
    }

    pub(super) fn config_node(&self) -> String {
        format!("/dubbo/config/{}/{}", self.group, self.name.replace("___", "$"))
    }

    pub(super) fn document_path(&self) -> String {
        format!("/v1/documents{}", self.config_node())
    }
}

impl InstanceId {
    pub(super) fn eureka_id(&self) -> String {
        format!("eureka-{}", self.port)
    }

    pub(super) fn eureka_path(&self) -> String {
        format!("{}/{}", self.service.eureka_path(), self.eureka_id())
    }

    pub(super) fn zookeeper_id(&self, client: usize) -> String {
        format!("zookeeper{client}-{}", self.port)
    }

    pub(super) fn zookeeper_path(&self, client: usize) -> String {
        format!("{}/{}", self.service.directory(), self.zookeeper_id(client))
    }
}
