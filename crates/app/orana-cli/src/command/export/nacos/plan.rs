//! Compares what this server has with what Nacos has, and decides what to write. It sends no requests.

use std::collections::{BTreeMap, BTreeSet};

use orana_migration::nacos_api::{DocumentId, NacosDocument};
use orana_wire::discovery::ApplicationNames;

/// The group in which Dubbo 3 maps each interface to its applications.
const MAPPING_GROUP: &str = "mapping";
/// Dubbo's revisions are MD5 checksums.
const REVISION_DIGITS: usize = 32;

/// The documents of one server.
pub(super) type Inventory = BTreeMap<DocumentId, NacosDocument>;

/// How a document here relates to that in Nacos.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DocumentStatus {
    /// Nacos lacks it.
    New,
    /// Nacos has other content. The policy decides.
    Changed,
    /// A mapping of Dubbo that gets further applications, and loses none.
    Extended,
    /// Only Nacos has it: it was deleted here, or never imported.
    OnlyInNacos,
}

/// A difference between the two servers.
pub(super) struct PlannedDocument {
    pub(super) status: DocumentStatus,
    /// What would be written, or deleted.
    pub(super) document: NacosDocument,
    /// What Nacos has in its place.
    pub(super) replaced: Option<NacosDocument>,
}

pub(super) struct ExportPlan {
    /// Namespaces come first, and what only Nacos has comes last.
    pub(super) differences: Vec<PlannedDocument>,
    /// The number of documents that need no change.
    pub(super) same: usize,
}

fn is_mapping(id: &DocumentId) -> bool {
    matches!(id, DocumentId::Config { group, .. } if group == MAPPING_GROUP)
}

/// Whether Dubbo applications describe themselves in it. Both servers then have a valid text, and that of Nacos stays.
fn is_description(id: &DocumentId) -> bool {
    let DocumentId::Config { group, key, .. } = id else {
        return false;
    };
    let is_revision = group.len() == REVISION_DIGITS && group.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_definition = group == "dubbo" && matches!(key.split(':').nth(3), Some("provider" | "consumer"));
    is_revision || is_definition
}

/// The mapping with the applications of both servers; `None` if Nacos has them all.
fn extend_mapping(own: &NacosDocument, present: &NacosDocument) -> Option<NacosDocument> {
    let before = ApplicationNames::parse(present.text()?);
    let mut after = before.clone();
    for application in ApplicationNames::parse(own.text()?).iter() {
        after.add(application);
    }
    (after != before).then(|| present.clone().with_text(after.to_string()))
}

impl ExportPlan {
    /// `skipped` names the configurations that exist here, but are not among `own`.
    pub(super) fn new(own: Inventory, mut nacos: Inventory, skipped: &BTreeSet<DocumentId>) -> ExportPlan {
        let total = own.len();
        let mut differences = Vec::new();
        for (id, document) in own {
            let replaced = nacos.remove(&id);
            let (status, document) = match &replaced {
                None => (DocumentStatus::New, document),
                Some(present) if present.content == document.content || is_description(&id) => continue,
                Some(present) if is_mapping(&id) => match extend_mapping(&document, present) {
                    Some(extended) => (DocumentStatus::Extended, extended),
                    None => continue,
                },
                Some(_) => (DocumentStatus::Changed, document),
            };
            differences.push(PlannedDocument {
                status,
                document,
                replaced,
            });
        }
        let same = total - differences.len();
        nacos.retain(|id, _| !is_mapping(id) && !is_description(id) && !skipped.contains(id));
        differences.extend(nacos.into_values().map(|document| PlannedDocument {
            status: DocumentStatus::OnlyInNacos,
            document,
            replaced: None,
        }));
        ExportPlan { differences, same }
    }

    pub(super) fn count(&self, status: DocumentStatus) -> usize {
        self.differences
            .iter()
            .filter(|planned| planned.status == status)
            .count()
    }
}

#[cfg(test)]
mod tests {
    use super::DocumentStatus::{Changed, Extended, New, OnlyInNacos};
    use super::*;

    fn id(name: &str) -> DocumentId {
        let (group, key) = name.split_once('/').unwrap();
        DocumentId::Config {
            namespace: String::new(),
            group: group.to_owned(),
            key: key.to_owned(),
        }
    }

    fn inventory(name: &str, text: Option<&str>) -> Inventory {
        let document = text.map(|text| (id(name), NacosDocument::of_text(id(name), text)));
        document.into_iter().collect()
    }

    #[test]
    fn what_people_write_can_conflict_and_what_dubbo_writes_cannot() {
        let revision = "0123456789abcdef0123456789abcdef/shop";
        for (name, own, nacos, expected) in [
            ("G/a", Some("1"), None, Some((New, "1"))),
            ("G/a", Some("1"), Some("1"), None),
            ("dubbo/a.B::.tag-router", Some("1"), Some("2"), Some((Changed, "1"))),
            ("G/a", None, Some("2"), Some((OnlyInNacos, "2"))),
            ("G/protected", None, Some("2"), None),
            ("mapping/a.B", Some("a,b"), Some("c,a"), Some((Extended, "c,a,b"))),
            ("mapping/a.B", Some("a"), Some("c,a"), None),
            ("mapping/a.B", None, Some("c"), None),
            ("dubbo/a.B:::provider:shop", Some("1"), Some("2"), None),
            (revision, Some("1"), None, Some((New, "1"))),
            (revision, None, Some("2"), None),
        ] {
            let skipped = BTreeSet::from([id("G/protected")]);
            let plan = ExportPlan::new(inventory(name, own), inventory(name, nacos), &skipped);
            let planned = plan.differences.first();
            let found = planned.map(|planned| (planned.status, planned.document.text().unwrap()));
            assert_eq!(found, expected, "{name}: {own:?}, {nacos:?}");
        }
    }
}
