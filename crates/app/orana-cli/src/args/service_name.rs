//! Reads the name of a service in each form in which a command, the console or a client shows it.

use std::str::FromStr;

use orana_api::service_id::ServiceIdParts;
use orana_api::services::Service;
use orana_core::{ServiceKey, ServiceSelector};

/// The group of a registry, if a name has none.
const DEFAULT_GROUP: &str = "DEFAULT_GROUP";

/// `[GROUP/]INTERFACE[:VERSION]`, `INTERFACE:VERSION:GROUP`, Nacos' `providers:INTERFACE:VERSION:GROUP`, or the name of a
/// plain service. `@REGISTRY_GROUP@NAMESPACE` may follow, as in the ids of the server.
#[derive(Clone, Debug)]
pub(crate) struct ServiceName {
    /// The name of a plain service is its interface.
    pub(crate) key: ServiceKey,
    /// The group in the registry, unless it is the default or not named.
    pub(crate) registry_group: Option<String>,
    pub(crate) namespace: Option<String>,
    /// The name as it was written, without group and namespace. A plain service can have `/` and `:` in its name.
    literal: String,
    text: String,
}

impl FromStr for ServiceName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<ServiceName, &'static str> {
        let (name, registry_group, namespace) = match text.split('@').collect::<Vec<_>>()[..] {
            [group, "", name] => (name, Some(group), None),
            _ => {
                let parts = ServiceIdParts::of(text);
                (parts.name, parts.group, parts.namespace)
            }
        };
        let key = match name.split(':').collect::<Vec<_>>()[..] {
            ["providers" | "consumers", interface, version, group] | [interface, version, group]
                if !name.contains('/') =>
            {
                ServiceKey::new(interface, Some(group), Some(version))
            }
            _ => ServiceKey::parse(name),
        };
        if key.interface().is_empty() {
            return Err("the interface is missing; expected [GROUP/]INTERFACE[:VERSION]");
        }
        Ok(ServiceName {
            key,
            registry_group: registry_group
                .filter(|group| *group != DEFAULT_GROUP)
                .map(str::to_owned),
            namespace: namespace.map(str::to_owned),
            literal: name.to_owned(),
            text: text.to_owned(),
        })
    }
}

impl ServiceName {
    /// Matches every service.
    pub(crate) fn any() -> ServiceName {
        ServiceName::of_interface("*")
    }

    /// Matches every group and version of an interface.
    pub(crate) fn of_interface(interface: &str) -> ServiceName {
        ServiceName {
            key: ServiceKey::new(interface, None, None),
            registry_group: None,
            namespace: None,
            literal: interface.to_owned(),
            text: interface.to_owned(),
        }
    }

    pub(crate) fn is_any(&self) -> bool {
        self.key.interface() == "*"
    }

    /// Whether it has more than the name of a plain service or of an interface.
    fn is_qualified(&self) -> bool {
        self.text.contains([':', '@'])
    }

    /// Keeps the services that have this name. An id names one. Next, the name is taken literally. Else a key without
    /// group or version names all groups or versions.
    pub(crate) fn select(&self, services: &mut Vec<Service>) {
        let has_id = |service: &Service| service.id == self.text;
        let is_in_group = |service: &Service| self.registry_group.as_ref().is_none_or(|group| *group == service.group);
        let has_name = |service: &Service| service.name == self.literal && is_in_group(service);
        if self.is_qualified() && services.iter().any(has_id) {
            services.retain(has_id);
        } else if self.literal != self.key.interface() && services.iter().any(has_name) {
            services.retain(has_name);
        } else {
            let selector = self.selector();
            services.retain(|service| has_id(service) || self.matches(&selector, service));
        }
    }

    /// The Dubbo services that the name selects. An omitted group or version matches all.
    pub(crate) fn selector(&self) -> ServiceSelector {
        ServiceSelector::from_partial_key(&self.key)
    }

    fn matches(&self, selector: &ServiceSelector, service: &Service) -> bool {
        let key = ServiceKey::new(
            &service.interface,
            service.dubbo_group.as_deref(),
            service.version.as_deref(),
        );
        let is_in_group = |group: &str| group == ServiceSelector::ANY || group == service.group;
        selector.matches(&key) && self.registry_group.as_deref().is_none_or(is_in_group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_form_of_a_name_is_read() {
        for (text, key, group, namespace) in [
            ("blue/a.B:1.0", "blue/a.B:1.0", None, None),
            ("a.B:1.0:blue", "blue/a.B:1.0", None, None),
            ("providers:a.B:1.0:blue", "blue/a.B:1.0", None, None),
            ("a.B::", "a.B", None, None),
            ("a.B::@DEFAULT_GROUP@dev", "a.B", None, Some("dev")),
            ("shop@G@public", "shop", Some("G"), Some("public")),
            ("a@b@G@dev", "a@b", Some("G"), Some("dev")),
            ("G@@shop", "shop", Some("G"), None),
        ] {
            let name: ServiceName = text.parse().unwrap();
            assert_eq!(name.key, ServiceKey::parse(key), "{text}");
            assert_eq!(name.registry_group.as_deref(), group, "{text}");
            assert_eq!(name.namespace.as_deref(), namespace, "{text}");
        }
        assert!(":1.0".parse::<ServiceName>().is_err());
    }
}
