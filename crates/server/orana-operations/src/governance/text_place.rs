//! Where a rule or a configuration is stored: a node below `/dubbo/config`, or a record of another namespace.

use std::sync::Arc;

use orana_access::{Caller, subject_of_key};
use orana_state::audit::AuditedChange;
use orana_state::history::{CONFIG_AREA, CONFIG_AREA_PATH};
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{AclEntry, NodeLifetime, Permission, RecordWrite, State, WriteOp, Zxid, path};
use serde::Serialize;
use serde_json::{Value, json};

use crate::inventory::{ServiceKind, ServiceSummary};
use crate::masking::mask_text;
use crate::paging::merge;
use crate::{ApiError, ApiRequest};

pub(super) const CONFIG_ROOT: &str = "/dubbo/config";
const MAX_NAME_BYTES: usize = 512;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct TextPlace {
    pub(crate) namespace: String,
    pub(crate) group: String,
    pub(crate) key: String,
}

/// A planned change of one text. An empty text does not exist.
#[derive(Clone)]
pub(super) struct TextWrite {
    pub(super) place: TextPlace,
    pub(super) before: String,
    pub(super) after: String,
    /// The command that has written `before`; 0 if there is no node.
    pub(super) changed: Zxid,
}

pub(super) fn etag(changed: Zxid) -> String {
    format!("\"{}\"", changed.0)
}

pub(super) fn unified_diff(before: &str, after: &str, sees_secrets: bool) -> String {
    let [before, after] = [before, after].map(|text| mask_text(text, sees_secrets));
    let diff = similar::TextDiff::configure()
        .timeout(std::time::Duration::from_millis(100))
        .diff_lines(&*before, &*after);
    diff.unified_diff().missing_newline_hint(false).to_string()
}

pub(super) fn create_node(path: &str, data: &str) -> WriteOp {
    WriteOp::CreateWithParents {
        path: path.into(),
        data: Some(data.into()),
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Persistent,
        siblings: Vec::new(),
    }
}

/// The keys of the rules of a service and of the applications that provide it.
pub(crate) fn rule_keys(state: &State, service: &ServiceSummary) -> Vec<String> {
    let (id, mut keys) = (service.rule_id(), Vec::new());
    if service.kind != ServiceKind::Plain && state.node(CONFIG_ROOT).is_some() {
        for subject in [&*id].into_iter().chain(service.applications(false)) {
            keys.extend([".configurators", ".condition-router", ".tag-router"].map(|kind| [subject, kind].concat()));
        }
    }
    keys.retain(|key| {
        state
            .node(&[CONFIG_ROOT, "/dubbo/", key].concat())
            .and_then(|node| node.data())
            .is_some_and(|data| !data.is_empty())
    });
    keys
}

impl TextPlace {
    fn new(namespace: &str, group: &str, key: &str) -> TextPlace {
        TextPlace {
            namespace: namespace.into(),
            group: group.into(),
            key: key.into(),
        }
    }

    pub(super) fn of_rule(key: &str) -> TextPlace {
        TextPlace::new(
            PUBLIC_NAMESPACE,
            if key.ends_with(".migration") {
                "DUBBO_SERVICEDISCOVERY_MIGRATION"
            } else {
                "dubbo"
            },
            key,
        )
    }

    pub(super) fn of_request(request: &ApiRequest) -> Result<TextPlace, ApiError> {
        let key = request.required("key")?;
        match request.text("namespace") {
            Some(namespace) => TextPlace::new(&namespace, &request.required("group")?, &key).checked(),
            None if subject_of_key(&key) != key => TextPlace::of_rule(&key).checked(),
            None => Err(ApiError::field(
                "key",
                "expected `APPLICATION` or `INTERFACE:VERSION:GROUP`, then `.configurators`, \
                 `.condition-router` or `.tag-router`",
            )),
        }
    }

    pub(super) fn checked(self) -> Result<TextPlace, ApiError> {
        for (field, name) in ["namespace", "group", "key"].into_iter().zip(self.names()) {
            if name.len() > MAX_NAME_BYTES || name.contains('/') || !path::is_valid(&format!("/{name}")) {
                return Err(ApiError::field(
                    field,
                    "expected a name of at most 512 bytes, without `/` and control characters",
                ));
            }
        }
        Ok(self)
    }

    pub(crate) fn of_path(path: &str) -> Option<TextPlace> {
        let (namespace, rest) = match path.strip_prefix(CONFIG_AREA_PATH) {
            Some(rest) => rest.split_once('/')?,
            None => (PUBLIC_NAMESPACE, path.strip_prefix("/dubbo/config/")?),
        };
        rest.split_once('/')
            .map(|(group, key)| TextPlace::new(namespace, group, key))
    }

    /// The places that have a text, sorted.
    pub(crate) fn all(state: &State) -> Vec<TextPlace> {
        let mut places = Vec::new();
        for group in state.node(CONFIG_ROOT).iter().flat_map(|root| root.children()) {
            let texts = group
                .children()
                .filter(|node| node.data().is_some_and(|data| !data.is_empty()));
            places.extend(texts.map(|node| TextPlace::new(PUBLIC_NAMESPACE, &group.name(), &node.name())));
        }
        for namespace in state
            .record_names(&[CONFIG_AREA])
            .filter(|namespace| *namespace != PUBLIC_NAMESPACE)
        {
            for group in state.record_names(&[CONFIG_AREA, namespace]) {
                places.extend(
                    state
                        .records(&[CONFIG_AREA, namespace, group])
                        .map(|record| TextPlace::new(namespace, group, record.name)),
                );
            }
        }
        places.sort_unstable();
        places
    }

    pub(super) fn names(&self) -> [&str; 3] {
        [&self.namespace, &self.group, &self.key]
    }

    fn record_names(&self) -> Option<[&str; 4]> {
        (self.namespace != PUBLIC_NAMESPACE).then_some([CONFIG_AREA, &self.namespace, &self.group, &self.key])
    }

    /// The node in the namespace `public`. Patterns use this path in all namespaces.
    pub(crate) fn tree_path(&self) -> String {
        format!("{CONFIG_ROOT}/{}/{}", self.group, self.key)
    }

    pub(super) fn history_path(&self) -> String {
        self.record_names().map_or_else(
            || self.tree_path(),
            |_| [CONFIG_AREA_PATH, &self.names().join("/")].concat(),
        )
    }

    pub(crate) fn is_rule(&self) -> bool {
        subject_of_key(&self.key) != self.key && *self == TextPlace::of_rule(&self.key)
    }

    /// Of a rule: the id of its service or the name of its application, and its kind.
    pub(crate) fn subject_and_kind(&self) -> (&str, &str) {
        self.key.rsplit_once('.').unwrap_or_default()
    }

    /// Whether the providers or consumers of a service read this rule.
    pub(crate) fn governs(&self, service: &ServiceSummary) -> bool {
        let (subject, _) = self.subject_and_kind();
        service.kind == ServiceKind::Interface
            && *service.directory.namespace == *self.namespace
            && (service.id.split('@').next() == Some(subject) || service.involves(subject))
    }

    /// Whether this is a rule of a service that the patterns of the client include.
    pub(super) fn has_visible_service(&self, caller: &Caller, services: &[Arc<ServiceSummary>]) -> bool {
        self.is_rule()
            && services
                .iter()
                .any(|service| service.id == self.subject_and_kind().0 && service.is_visible(caller))
    }

    pub(crate) fn is_visible(&self, caller: &Caller, services: &[Arc<ServiceSummary>]) -> bool {
        caller.sees(&self.namespace, &self.tree_path()) || self.has_visible_service(caller, services)
    }

    /// Whether a ZooKeeper access list hides the text or one of its versions.
    pub(super) fn is_protected(&self, state: &State) -> bool {
        let path = self.history_path();
        state.has_protected_versions(&path)
            || state
                .node(&path)
                .is_some_and(|node| !node.permits(Permission::Read, &[]))
    }

    pub(super) fn decode(&self, data: &[u8]) -> String {
        match self.record_names() {
            None => String::from_utf8_lossy(data).into_owned(),
            Some(_) => serde_json::from_slice::<Value>(data).unwrap_or_default()["content"]
                .as_str()
                .unwrap_or_default()
                .to_owned(),
        }
    }

    /// The present text, as a write that changes nothing yet.
    pub(super) fn read(&self, state: &State) -> TextWrite {
        let stored = match self.record_names() {
            None => state
                .node(&self.tree_path())
                .map(|node| (node.data().unwrap_or_default(), node.stat().mzxid)),
            Some(names) => state.record(&names).map(|record| (record.data, record.changed)),
        };
        let (data, changed) = stored.unwrap_or_default();
        let before = self.decode(data);
        TextWrite {
            place: self.clone(),
            after: before.clone(),
            before,
            changed,
        }
    }
}

impl TextWrite {
    /// The change is refused if another client has written the text since it was read.
    pub(super) fn add_to(&self, change: &mut AuditedChange, state: &State) {
        if let Some(names) = self.place.record_names() {
            // The record also has the attributes that Nacos clients have set.
            let stored = state
                .record(&names)
                .and_then(|record| serde_json::from_slice(record.data).ok())
                .unwrap_or(json!({}));
            let data =
                (!self.after.is_empty()).then(|| merge(stored, json!({"content": self.after})).to_string().into());
            return change
                .records
                .push(RecordWrite::new(&names, data).expecting(self.changed));
        }
        let path: Arc<str> = self.place.tree_path().into();
        change.expected.push((path.clone(), self.changed));
        change.writes.push(match (self.changed, &*self.after) {
            (Zxid(0), text) => create_node(&path, text),
            (_, "") => WriteOp::Delete { path, version: -1 },
            (_, text) => WriteOp::SetData {
                path,
                data: Some(text.into()),
                version: -1,
            },
        });
    }
}
