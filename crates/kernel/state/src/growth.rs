//! How much memory the state takes, and what a command would add. A member asks before it proposes the command.
//!
//! The state itself enforces only each account's [share](crate::account_share), whose limit it learns from the log.

use std::collections::BTreeMap;

use orana_core::NamespaceId;
use orana_core::registry::tree;

use crate::command::{Command, CommandAction, NodeLifetime, WriteOp};
use crate::path;
use crate::records::area::{Area, AreaGrowth};
use crate::records::history;
use crate::records::system::RecordWrite;
use crate::registry::registration::{PUBLIC_NAMESPACE, Registration, RegistrationOwner};
use crate::state::State;
use crate::tree::acl::{AclEntry, entry_bytes};
use crate::tree::node::NodeSlot;

/// The memory of a node besides its path and data: its place in the tree and in the indexes.
const NODE_BYTES: u64 = 200;
/// The memory of a lease with its deadline.
pub(crate) const LEASE_BYTES: u64 = 200;
/// Larger nodes are data, wherever they are.
const MAX_METADATA_BYTES: usize = 256 << 10;
/// The most directories that one write may create. The size of their paths grows with the square of their number.
pub const MAX_CREATED_DEPTH: usize = 32;

/// A new text has a node, a node for its history, and a version; its entry in the audit log names it.
const NODES_OF_TEXT: usize = 4;
/// Dubbo's root, an interface and a category. Their parents usually exist.
const USUAL_DEPTH: usize = 3;

/// What a command stores. Later ones are accepted for longer when memory is short.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum GrowthKind {
    /// Configurations, persistent instances, and all other nodes that stay.
    Data,
    /// The directories, mappings and metadata that Dubbo needs to register an instance.
    Directory,
    /// Instances and other nodes that end with a lease.
    Leased,
    /// Leases, and the other records that the server keeps about its clients.
    Session,
    /// Drains and accounts.
    Control,
}

/// What a command adds to the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Growth<'c> {
    /// Of several writes, the least important one counts.
    pub kind: GrowthKind,
    /// `None` for what belongs to no namespace. The tree belongs to `public`.
    pub namespace: Option<&'c str>,
}

impl<'c> Growth<'c> {
    fn new(kind: GrowthKind, namespace: Option<&'c str>) -> Option<Growth<'c>> {
        let namespace = namespace.map(NamespaceId::owner_of);
        Some(Growth { kind, namespace })
    }

    fn of_record(write: &'c RecordWrite) -> Option<Growth<'c>> {
        write.data.as_ref()?;
        match write.area.growth() {
            AreaGrowth::NamespaceData => Growth::new(GrowthKind::Data, write.key.first().map(|namespace| &**namespace)),
            AreaGrowth::Global(kind) => Growth::new(kind, None),
        }
    }
}

/// The namespace of the config or canary release whose content is at `path`.
pub fn namespace_of_config(path: &str) -> &str {
    path.strip_prefix(history::CONFIG_AREA_PATH)
        .or_else(|| path.strip_prefix(history::CANARY_AREA_PATH))
        .and_then(|names| names.split_once('/'))
        .map_or(PUBLIC_NAMESPACE, |(namespace, _)| namespace)
}

/// The kind of a node without a lease.
fn kind_of_node(path: &str, data: Option<&[u8]>) -> GrowthKind {
    let bytes = path.len() + data.map_or(0, <[u8]>::len);
    let is_dubbo = path == "/dubbo" || (path.starts_with("/dubbo/") && !path.starts_with("/dubbo/config/"));
    let is_service = path == "/services" || tree::is_application_directory(path);
    if bytes <= MAX_METADATA_BYTES && (is_dubbo || is_service) {
        GrowthKind::Directory
    } else {
        GrowthKind::Data
    }
}

fn depth(path: &str) -> usize {
    memchr::memchr_iter(b'/', path.as_bytes()).count()
}

impl Command {
    fn writes(&self) -> &[WriteOp] {
        match &self.action {
            CommandAction::Write(write) => std::slice::from_ref(write),
            CommandAction::Multi(writes) => writes,
            CommandAction::Audited(change) => &change.writes,
            _ => &[],
        }
    }

    /// Whether the command may create more than [`MAX_CREATED_DEPTH`] directories above one node.
    pub fn is_too_deep(&self) -> bool {
        if let CommandAction::Register(registration) = &self.action {
            return depth(&registration.key.directory) > MAX_CREATED_DEPTH;
        }
        if let CommandAction::WriteSiteCopies(write) = &self.action {
            return depth(&write.directory.path) > MAX_CREATED_DEPTH;
        }
        let is_too_deep = |write: &WriteOp| match write {
            WriteOp::CreateWithParents { path, .. } => depth(path::parent(path)) > MAX_CREATED_DEPTH,
            _ => false,
        };
        self.writes().iter().any(is_too_deep)
    }

    /// An estimate of the memory that the writes of the command take besides their own size: nodes, the paths of
    /// new directories, ACLs, and versions of texts.
    pub fn overhead_bytes(&self) -> usize {
        if let CommandAction::WriteSiteCopies(write) = &self.action {
            // A copy that is shown has a second node.
            let of_nodes = 2 * write.copies.len() * (NODE_BYTES as usize + write.directory.path.len());
            return of_nodes + write.data_len();
        }
        if let CommandAction::Register(Registration { key, .. }) = &self.action {
            return depth(&key.directory).saturating_sub(USUAL_DEPTH) * (NODE_BYTES as usize + key.directory.len());
        }
        let of_write = |write: &WriteOp| {
            let (path, directories) = match write {
                WriteOp::CreateWithParents { path, .. } => (path, depth(path).saturating_sub(USUAL_DEPTH + 1)),
                WriteOp::Create { path, .. } | WriteOp::SetData { path, .. } => (path, 0),
                _ => return 0,
            };
            let node_bytes = NODE_BYTES as usize;
            let of_directories = directories * (node_bytes + path.len());
            if history::is_text(path) {
                of_directories + NODES_OF_TEXT * (node_bytes + path.len()) + write.data_len()
            } else {
                of_directories + node_bytes
            }
        };
        let records = match &self.action {
            CommandAction::Audited(change) => &change.records[..],
            _ => &[],
        };
        let texts = records
            .iter()
            .filter(|write| matches!(write.area, Area::Configs | Area::CanaryReleases));
        let versions: usize = texts.flat_map(|write| &write.data).map(Vec::len).sum();
        let writes = self.writes().iter();
        versions
            + writes
                .map(|write| of_write(write) + self.acl_bytes(write))
                .sum::<usize>()
    }

    /// The memory of a write's ACL if no other node has the same one. An entry with the scheme `auth` becomes one entry for
    /// each identity of the client, so a short request can store a long list.
    fn acl_bytes(&self, write: &WriteOp) -> usize {
        let (WriteOp::Create { acl, .. } | WriteOp::CreateWithParents { acl, .. } | WriteOp::SetAcl { acl, .. }) =
            write
        else {
            return 0;
        };
        if matches!(&acl[..], [only] if *only.scheme == *"world") {
            return 0;
        }
        let of_entry = |entry: &AclEntry| match &*entry.scheme {
            "auth" => self
                .identities
                .iter()
                .map(|one| entry_bytes(&one.scheme, &one.id))
                .sum(),
            scheme => entry_bytes(scheme, &entry.id),
        };
        acl.iter().map(of_entry).sum()
    }

    /// `None` if the command removes things, or replaces them by things that are not larger. `stored_bytes` gives
    /// the size of the data of a node.
    pub fn growth(&self, stored_bytes: impl Fn(&str) -> usize) -> Option<Growth<'_>> {
        let public = Some(PUBLIC_NAMESPACE);
        let of_write = |write: &WriteOp| match write {
            WriteOp::Create {
                path, data, lifetime, ..
            }
            | WriteOp::CreateWithParents {
                path, data, lifetime, ..
            } => {
                let is_small = path.len() + data.as_ref().map_or(0, Vec::len) <= MAX_METADATA_BYTES;
                if *lifetime == NodeLifetime::Ephemeral && is_small {
                    Growth::new(GrowthKind::Leased, public)
                } else {
                    Growth::new(kind_of_node(path, data.as_deref()), public)
                }
            }
            WriteOp::SetData { path, data, .. } => {
                let bytes = data.as_ref().map_or(0, Vec::len);
                // The history keeps the previous text of a configuration.
                let replaced = if history::is_text(path) { 0 } else { stored_bytes(path) };
                Growth::new(kind_of_node(path, data.as_deref()), public).filter(|_| bytes > replaced)
            }
            WriteOp::SetAcl { .. } => Growth::new(GrowthKind::Data, public),
            WriteOp::Delete { .. } | WriteOp::Check { .. } | WriteOp::Reject(_) => None,
        };
        let records = match &self.action {
            CommandAction::Grant { .. } | CommandAction::GrantWithId { .. } => {
                return Growth::new(GrowthKind::Session, None);
            }
            CommandAction::Register(registration) => {
                let kind = match registration.owner {
                    RegistrationOwner::Persistent => GrowthKind::Data,
                    _ => GrowthKind::Leased,
                };
                return Growth::new(kind, Some(&registration.key.namespace));
            }
            // Local instances are more important, so copies cannot use their reserve.
            CommandAction::WriteSiteCopies(write) if !write.copies.is_empty() => {
                return Growth::new(GrowthKind::Data, Some(&write.directory.namespace));
            }
            CommandAction::SetInstance(write) if !write.setting.is_empty() => {
                return Growth::new(GrowthKind::Leased, Some(&write.directory.namespace));
            }
            CommandAction::WriteRecord(write) => std::slice::from_ref(write),
            CommandAction::Audited(change) => &change.records[..],
            _ => &[],
        };
        let parts = self
            .writes()
            .iter()
            .filter_map(of_write)
            .chain(records.iter().filter_map(Growth::of_record));
        parts.min_by_key(|growth| (growth.kind, growth.namespace.is_none()))
    }
}

impl State {
    /// An estimate of the memory of the state, in bytes. Reading it is cheap. The audit log does not count: it has
    /// its own limits, and no operator could free its memory.
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes_with_audit_log()
            .saturating_sub(self.audit_log_bytes(NODE_BYTES))
    }

    /// The size of a node's data, or 0 if there is no such node.
    pub fn data_bytes(&self, path: &str) -> usize {
        self.node(path).and_then(|node| node.data()).map_or(0, <[u8]>::len)
    }

    pub(crate) fn memory_bytes_with_audit_log(&self) -> u64 {
        let of_nodes = self.bytes + self.tree.len() as u64 * NODE_BYTES;
        let of_leases = self.leases.len() as u64 * LEASE_BYTES;
        of_nodes + of_leases + self.acls.bytes()
    }

    /// An estimate of the memory of each namespace, in bytes: its instances, settings and configurations with their
    /// history. `public` also has the tree. Visits all nodes.
    pub fn namespace_bytes(&self) -> BTreeMap<NamespaceId, u64> {
        let mut sizes = BTreeMap::new();
        let mut add = |namespace: &str, bytes: u64| {
            let owner = NamespaceId::from_stored(namespace).owner();
            *sizes.entry(owner).or_default() += bytes;
        };
        add(PUBLIC_NAMESPACE, self.bytes_below(NodeSlot::ROOT));
        let by_namespace = Area::ALL
            .iter()
            .filter(|area| area.growth() == AreaGrowth::NamespaceData);
        for area in by_namespace.filter_map(|area| self.system_node(&[area.name()])) {
            for namespace in self.tree.children(area) {
                add(self.tree.node(namespace).system_name(), self.bytes_below(namespace));
            }
        }
        for (path, versions) in self.histories().filter(|(path, _)| !self.stored_text(path).is_empty()) {
            add(namespace_of_config(path), self.bytes_below(versions));
        }
        if let Some(area) = self.system_node(&[Area::ConfigAttributes.name()]) {
            for attributes in self.tree.children(area) {
                let path = self.tree.node(attributes).system_name();
                add(namespace_of_config(path), self.bytes_of(attributes));
            }
        }
        sizes
    }

    pub(crate) fn bytes_below(&self, top: NodeSlot) -> u64 {
        self.tree.descendants(top).map(|slot| self.bytes_of(slot)).sum()
    }

    fn bytes_of(&self, slot: NodeSlot) -> u64 {
        let data = self.tree.node(slot).data().map_or(0, <[u8]>::len);
        (self.tree.name_len(slot) + data) as u64 + NODE_BYTES
    }
}

#[cfg(test)]
mod tests {
    use orana_core::Revision;

    use super::*;
    use crate::LeaseId;

    fn create(path: &str, bytes: usize, lifetime: NodeLifetime) -> WriteOp {
        WriteOp::CreateWithParents {
            path: path.into(),
            data: Some(vec![0; bytes]),
            acl: Vec::new(),
            lifetime,
            siblings: Vec::new(),
        }
    }

    fn set_data(path: &str, bytes: usize) -> WriteOp {
        WriteOp::SetData {
            path: path.into(),
            data: Some(vec![0; bytes]),
            version: -1,
        }
    }

    #[test]
    fn each_command_has_its_kind_of_growth() {
        use CommandAction::{Multi, Revoke, Write, WriteRecord};
        use GrowthKind::{Control, Data, Directory, Leased};
        use NodeLifetime::{Ephemeral, Persistent};
        for (action, expected) in [
            (Write(create("/a", 1, Persistent)), Some(Data)),
            (Write(create("/a", 1, Ephemeral)), Some(Leased)),
            (Write(create("/a", 1 << 20, Ephemeral)), Some(Data)),
            (Write(create("/dubbo/a.Shop/providers", 0, Persistent)), Some(Directory)),
            (Write(create("/dubbo/config/dubbo/a", 1, Persistent)), Some(Data)),
            (Write(set_data("/a", 10)), None),
            (Write(set_data("/a", 11)), Some(Data)),
            (Write(set_data("/dubbo/config/dubbo/a", 10)), Some(Data)),
            (
                Multi(vec![create("/a", 1, Ephemeral), create("/b", 1, Persistent)]),
                Some(Data),
            ),
            (
                WriteRecord(RecordWrite::new(Area::Drains, &["h"], Some(Vec::new()))),
                Some(Control),
            ),
            (
                WriteRecord(RecordWrite::new(Area::Drafts, &["a"], Some(Vec::new()))),
                Some(Data),
            ),
            (WriteRecord(RecordWrite::new(Area::Drafts, &["a"], None)), None),
            (
                WriteRecord(RecordWrite::new(Area::ClosedSessions, &["a"], Some(Vec::new()))),
                Some(GrowthKind::Session),
            ),
            (Revoke(LeaseId(1)), None),
        ] {
            let command = Command::of_server(action);
            assert_eq!(
                command.growth(|_| 10).map(|growth| growth.kind),
                expected,
                "{command:?}"
            );
        }
    }

    #[test]
    fn the_estimate_of_a_multi_covers_its_growth() {
        for directory in ["/a", "/dubbo/config/dubbo"] {
            let writes = (0..1000).map(|number| {
                let mut write = create(&format!("{directory}/{number}"), 1, NodeLifetime::Persistent);
                if let WriteOp::CreateWithParents { acl, .. } = &mut write {
                    acl.push(crate::AclEntry::open());
                }
                write
            });
            let command = Command::of_server(CommandAction::Multi(writes.collect()));
            let mut state = State::new();
            let before = state.memory_bytes();
            state.apply_command(&command, &mut Vec::new());
            let growth = state.memory_bytes() - before;
            let estimate = postcard::to_vec(&command).expect("bytes").len() + command.overhead_bytes();
            assert!(
                (growth..2 * growth).contains(&(estimate as u64)),
                "{estimate} for {growth}"
            );
        }
    }

    #[test]
    fn the_estimate_covers_acls_that_expand_to_all_identities_of_the_client() {
        let identity = |number: u32| crate::ClientIdentity {
            scheme: "digest".into(),
            id: format!("{number:0200}:x").into(),
        };
        let entry = |scheme: &str, id: String| AclEntry {
            scheme: scheme.into(),
            id: id.into(),
            ..AclEntry::open()
        };
        let writes = (0..100).map(|number| WriteOp::Create {
            path: format!("/{number}").into(),
            data: None,
            acl: vec![entry("auth", String::new()), entry("ip", format!("10.0.0.{number}"))],
            lifetime: NodeLifetime::Persistent,
            sequential: false,
        });
        let command = Command {
            identities: (0..30).map(identity).collect(),
            ..Command::of_server(CommandAction::Multi(writes.collect()))
        };
        let mut state = State::new();
        let before = state.memory_bytes();
        state.apply_command(&command, &mut Vec::new());
        let growth = state.memory_bytes() - before;
        let estimate = postcard::to_vec(&command).expect("bytes").len() + command.overhead_bytes();
        assert!(
            (growth..2 * growth).contains(&(estimate as u64)),
            "{estimate} for {growth}"
        );
    }

    #[test]
    fn the_audit_log_does_not_count() {
        let mut state = State::new();
        let event = orana_core::audit::AuditEvent::BackupStarted { revision: Revision(1) };
        let change = crate::audit::AuditedChange {
            note: Some(crate::audit::AuditNote::new(event, None)),
            ..Default::default()
        };
        let command = Command::of_server(CommandAction::Audited(change.into()));
        state.apply_command(&command, &mut Vec::new());
        let before = state.memory_bytes();
        for _ in 0..100 {
            state.apply_command(&command, &mut Vec::new());
        }
        assert_eq!(state.memory_bytes(), before);
    }

    #[test]
    fn a_write_creates_a_limited_number_of_directories() {
        for (directories, is_too_deep) in [(32, false), (33, true)] {
            let write = create(&"/a".repeat(directories + 1), 0, NodeLifetime::Persistent);
            assert_eq!(
                Command::of_server(CommandAction::Write(write)).is_too_deep(),
                is_too_deep
            );
        }
    }
}
