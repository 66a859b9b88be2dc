//! What a provider process says about itself, as Spring Cloud and Dubbo put it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::model::names::{CLASSIFIED, INTERFACE, InstanceId, Service, Team};
use crate::os::clock::now;
use crate::os::random::pick;

pub(crate) struct Registration {
    pub(super) instance: InstanceId,
    /// The IP address as this process spells it.
    pub(crate) host: String,
    /// The instance ID, for protocols that have one.
    pub(crate) id: String,
    pub(super) metadata: BTreeMap<&'static str, String>,
    pub(crate) is_persistent: bool,
}

impl Registration {
    pub(crate) fn new(instance: InstanceId) -> Registration {
        let mut metadata = BTreeMap::from([("timestamp", now().as_millis().to_string())]);
        if instance.service.team() == Team::Production {
            metadata.insert("owner", CLASSIFIED.to_owned());
        }
        if let Some(group) = instance.service.dubbo_group() {
            let parameters = [
                ("application", "stock"),
                ("group", group),
                ("interface", INTERFACE),
                ("methods", "count"),
                ("side", "provider"),
                ("version", "1.0"),
            ];
            metadata.extend(parameters.map(|(name, value)| (name, value.to_owned())));
        }
        if instance.service == Service::DubboApplication {
            metadata.insert("dubbo.endpoints", r#"[{"port":8080,"protocol":"tri"}]"#.to_owned());
            metadata.insert("dubbo.metadata.revision", "1f".to_owned());
            metadata.insert("dubbo.metadata.storage-type", "local".to_owned());
        }
        Registration {
            instance,
            host: random_spelling(instance.address().ip()),
            id: format!("{}-{:?}", instance.site.name(), instance.slot).to_lowercase(),
            metadata,
            is_persistent: false,
        }
    }

    /// Makes each list with this instance large enough to be compressed.
    pub(crate) fn add_long_description(&mut self) {
        self.metadata.insert("description", "x".repeat(4_096));
    }

    pub(super) fn port(&self) -> u16 {
        self.instance.address().port()
    }

    /// `HOST:PORT` in this process's spelling.
    pub(crate) fn authority(&self) -> String {
        authority(&self.host, self.port())
    }
}

/// `HOST:PORT` for any spelling of an IP address.
pub(crate) fn authority(host: &str, port: u16) -> String {
    if host.contains(':') {
        format!("[{}]:{port}", host.trim_matches(['[', ']']))
    } else {
        format!("{host}:{port}")
    }
}

/// Go prints an IPv6 address compressed, Java prints it in full, and Spring Cloud Alibaba adds brackets.
pub(crate) fn random_spelling(ip: IpAddr) -> String {
    let IpAddr::V6(ip) = ip else { return ip.to_string() };
    let full = ip.segments().map(|segment| format!("{segment:x}")).join(":");
    pick(&[
        ip.to_string(),
        format!("[{ip}]"),
        format!("[{full}]"),
        full.to_uppercase(),
        full,
    ])
}
