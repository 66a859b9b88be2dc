//! What a page shows, as a topic of `/v1/events`. The topic reports only the writes that concern its subject.

use std::fmt;

use orana_core::audit::ConfigName;
use orana_core::{NamespaceId, percent};

/// Displays as its topic, such as `changes:service/public/shop`. The names in a topic are percent-encoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeSubject {
    /// Only what every subject includes: namespaces, drains, sites and the settings of services.
    Settings,
    /// The audit log.
    Audit,
    /// The node of the tree with this path, and its children.
    Node(String),
    /// A configuration, with its canary releases.
    Config(ConfigName),
    /// A part of a namespace.
    InNamespace {
        /// The id of the namespace.
        namespace: NamespaceId,
        /// The part.
        part: NamespacePart,
    },
}

/// The part of a namespace that a [`ChangeSubject`] stands for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NamespacePart {
    /// Its services, rules and configurations.
    All,
    /// Its services and rules.
    Services,
    /// Its configurations, except those that Dubbo writes by itself.
    Configs,
    /// Its rules.
    Rules,
    /// The service with this id.
    Service(String),
    /// The services that this application provides.
    Application(String),
    /// The registrations of the host of this address.
    Address(String),
}

impl ChangeSubject {
    /// Returns `None` for any other topic.
    pub fn parse(topic: &str) -> Option<ChangeSubject> {
        let names = topic.strip_prefix("changes:")?.split('/').map(percent::decode);
        let names: Vec<_> = names.collect::<Result<_, _>>().ok()?;
        let names: Vec<&str> = names.iter().map(|name| &**name).collect();
        let (namespace, part) = match names[..] {
            ["settings"] => return Some(ChangeSubject::Settings),
            ["audit"] => return Some(ChangeSubject::Audit),
            ["node", path] => return Some(ChangeSubject::Node(path.to_owned())),
            ["config", namespace, group, data_id] => {
                return Some(ChangeSubject::Config(ConfigName {
                    namespace: NamespaceId::from_stored(namespace),
                    group: group.to_owned(),
                    data_id: data_id.to_owned(),
                }));
            }
            ["namespace", namespace] => (namespace, NamespacePart::All),
            ["services", namespace] => (namespace, NamespacePart::Services),
            ["configs", namespace] => (namespace, NamespacePart::Configs),
            ["rules", namespace] => (namespace, NamespacePart::Rules),
            ["service", namespace, id] => (namespace, NamespacePart::Service(id.to_owned())),
            ["application", namespace, name] => (namespace, NamespacePart::Application(name.to_owned())),
            ["address", namespace, address] => (namespace, NamespacePart::Address(address.to_owned())),
            _ => return None,
        };
        let namespace = namespace.to_owned();
        Some(ChangeSubject::InNamespace {
            namespace: NamespaceId::from_stored(&namespace),
            part,
        })
    }

    fn names(&self) -> Vec<&str> {
        match self {
            ChangeSubject::Settings => vec!["settings"],
            ChangeSubject::Audit => vec!["audit"],
            ChangeSubject::Node(path) => vec!["node", path],
            ChangeSubject::Config(name) => vec!["config", &name.namespace, &name.group, &name.data_id],
            ChangeSubject::InNamespace { namespace, part } => match part {
                NamespacePart::All => vec!["namespace", namespace],
                NamespacePart::Services => vec!["services", namespace],
                NamespacePart::Configs => vec!["configs", namespace],
                NamespacePart::Rules => vec!["rules", namespace],
                NamespacePart::Service(id) => vec!["service", namespace, id],
                NamespacePart::Application(name) => vec!["application", namespace, name],
                NamespacePart::Address(address) => vec!["address", namespace, address],
            },
        }
    }
}

impl fmt::Display for ChangeSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = Vec::from_iter(self.names().into_iter().map(percent::encode));
        write!(f, "changes:{}", names.join("/"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_names_its_subject_without_a_comma() {
        for topic in [
            "changes:settings",
            "changes:audit",
            "changes:node/%2Fdubbo%2Fa.B",
            "changes:config/dev/G/a.yaml",
            "changes:namespace/dev",
            "changes:services/dev",
            "changes:configs/dev",
            "changes:rules/dev",
            "changes:service/dev/a.B%3A1%3Ax%2Cy",
            "changes:application/dev/shop",
            "changes:address/dev/10.0.0.1%3A80",
        ] {
            let subject = ChangeSubject::parse(topic);
            assert_eq!(subject.map(|subject| subject.to_string()).as_deref(), Some(topic));
        }
        for other in ["overview", "changes:", "changes:service/dev", "changes:rules/%"] {
            assert_eq!(ChangeSubject::parse(other), None, "{other}");
        }
    }
}
