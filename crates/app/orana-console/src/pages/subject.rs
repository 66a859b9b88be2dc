//! Decides which writes make an open page reload. Whatever else a page shows, such as the state of a callee, is
//! updated by its periodic reload.

use orana_api::change_subject::{ChangeSubject, NamespacePart};
use orana_core::NamespaceId;
use orana_core::audit::ConfigName;

use crate::request::PageRequest;

/// What the page of this request shows.
pub(crate) fn shown_subject(request: &PageRequest) -> ChangeSubject {
    let segments = super::segments(request).unwrap_or_default();
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
    subject_of(&segments, &request.namespace, request.value("path"))
}

/// `node` is the parameter `path` of the tree.
fn subject_of(segments: &[&str], namespace: &str, node: &str) -> ChangeSubject {
    let part = match *segments {
        [] | ["events"] => NamespacePart::All,
        ["services" | "applications"] | ["clients", ..] => NamespacePart::Services,
        ["services" | "instances", id, ..] => NamespacePart::Service(id.to_owned()),
        ["applications", name] => NamespacePart::Application(name.to_owned()),
        ["addresses", address] => NamespacePart::Address(address.to_owned()),
        ["configs", namespace, group, data_id, ..] => {
            return ChangeSubject::Config(ConfigName {
                namespace: NamespaceId::from_stored(namespace),
                group: group.to_owned(),
                data_id: data_id.to_owned(),
            });
        }
        ["configs", ..] => NamespacePart::Configs,
        ["rules", ..] => NamespacePart::Rules,
        ["changes" | "access" | "migration" | "webhooks", ..] => return ChangeSubject::Audit,
        ["tree", ..] => return ChangeSubject::Node(format!("/{}", node.trim_matches('/'))),
        _ => return ChangeSubject::Settings,
    };
    let namespace = namespace.to_owned();
    ChangeSubject::InNamespace {
        namespace: NamespaceId::from_stored(&namespace),
        part,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_page_listens_to_what_it_shows() {
        for (path, topic) in [
            ("", "namespace/dev"),
            ("services", "services/dev"),
            ("services shop consumers", "service/dev/shop"),
            ("instances shop h:1", "service/dev/shop"),
            ("applications shop", "application/dev/shop"),
            ("addresses h", "address/dev/h"),
            ("configs deleted", "configs/dev"),
            ("configs test G a history", "config/test/G/a"),
            ("changes 7", "audit"),
            ("tree", "node/%2Fkafka"),
            ("cluster", "settings"),
        ] {
            let segments = Vec::from_iter(path.split_whitespace());
            let subject = subject_of(&segments, "dev", "kafka/");
            assert_eq!(subject.to_string(), format!("changes:{topic}"));
        }
    }
}
