//! The ACLs in the writes of ZooKeeper clients: keeps the nodes open that all applications share, and audits
//! changes of lists.

use std::slice;

use orana_access::{Caller, resources};
use orana_core::audit::AuditEvent;
use orana_state::audit::{AuditNote, AuditedChange};
use orana_state::growth::MAX_CREATED_DEPTH;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{AclEntry, Command, CommandAction, NodeLifetime, Permission, State, WriteOp, path};

use crate::request_permissions::is_shared;

/// The entries of a list that the audit log names.
const MAX_DESCRIBED_ENTRIES: usize = 8;

fn is_open(acl: &[AclEntry]) -> bool {
    matches!(acl, [only] if only.permissions == 31 && &*only.scheme == "world")
}

fn writes(action: &mut CommandAction) -> &mut [WriteOp] {
    match action {
        CommandAction::Write(write) => slice::from_mut(write),
        CommandAction::Multi(writes) => writes,
        _ => &mut [],
    }
}

/// Whether the action creates a node with another list than the open one.
pub(crate) fn creates_protected_node(action: &mut CommandAction) -> bool {
    writes(action).iter().any(
        |write| matches!(write, WriteOp::Create { acl, .. } | WriteOp::CreateWithParents { acl, .. } if !is_open(acl)),
    )
}

/// Whether the action sets an ACL, or writes to a protected node or below one.
pub(crate) fn depends_on_acls(state: &State, action: &mut CommandAction) -> bool {
    use Permission::{Create, Delete, Read, Write};
    let is_protected = |path: &str| {
        let node = state.node(path);
        node.is_some_and(|node| !([Read, Write, Create, Delete].into_iter()).all(|wanted| node.permits(wanted, &[])))
    };
    // Another connection may have just created it with an ACL. Dubbo's nodes stay open, and are often missing.
    let may_be_protected =
        |path: &str| is_protected(path) || (state.node(path).is_none() && !resources::is_registry_node(path));
    let depends = |write: &WriteOp| match write {
        WriteOp::SetAcl { .. } => true,
        WriteOp::Reject(_) => false,
        // Missing parents are created below the nearest directory that exists.
        WriteOp::CreateWithParents { path, .. } => {
            let directories = path.match_indices('/').take(MAX_CREATED_DEPTH + 1);
            directories.map(|(end, _)| &path[..end.max(1)]).any(is_protected)
        }
        WriteOp::Create { path, .. } | WriteOp::Delete { path, .. } => may_be_protected(path::parent(path)),
        WriteOp::SetData { path, .. } | WriteOp::Check { path, .. } => may_be_protected(path),
    };
    creates_protected_node(action) || writes(action).iter().any(depends)
}

/// A Dubbo client with credentials creates each node with the scheme `auth`, which would lock out the applications
/// that have other accounts. The grants of the accounts protect these nodes instead.
fn stays_open(caller: &Caller, path: &str) -> bool {
    if caller.account().is_none() {
        return caller.is_guest() && resources::is_top_directory(path);
    }
    resources::is_registry_node(path)
        || is_shared(caller, path)
        || (!caller.may_write(PUBLIC_NAMESPACE, path) && caller.may_prepare_directory(PUBLIC_NAMESPACE, path))
}

/// Any client may create a config group as a directory, but Dubbo 2.7 reads the data of such a node as a global setting.
/// The data is dropped instead of rejected, because Curator stores its IP address in each directory that it creates.
pub(crate) fn clear_foreign_groups(action: &mut CommandAction, may_write: impl Fn(&str) -> bool) {
    for write in writes(action) {
        if let WriteOp::Create { path, data, .. } | WriteOp::CreateWithParents { path, data, .. } = write
            && resources::is_config_group(path)
            && !may_write(path)
        {
            *data = Some(Vec::new());
        }
    }
}

/// Keeps shared nodes open. Returns a command that must precede the action, if one is needed.
pub(crate) fn keep_shared_nodes_open(caller: &Caller, action: &mut CommandAction) -> Option<Command> {
    for write in writes(action) {
        if let WriteOp::Create { path, acl, .. } | WriteOp::CreateWithParents { path, acl, .. } = write
            && matches!(&acl[..], [only] if &*only.scheme == "auth")
            && stays_open(caller, path)
        {
            *acl = vec![AclEntry::open()];
        }
    }
    // Missing parents get the list of their node.
    let CommandAction::Write(WriteOp::CreateWithParents {
        path,
        data,
        acl,
        lifetime,
        ..
    }) = action
    else {
        return None;
    };
    if is_open(acl) || (!caller.is_guest() && caller.writes_everywhere()) {
        return None;
    }
    match path.split('/').take(3).collect::<Vec<_>>()[..] {
        ["", "dubbo", "config" | "mapping" | "metadata"] => {
            *action = CommandAction::Write(WriteOp::Create {
                path: path.clone(),
                data: data.take(),
                acl: std::mem::take(acl),
                lifetime: *lifetime,
                sequential: false,
            });
            None
        }
        ["", root @ ("dubbo" | "services"), _] => Some(Command::of_server(CommandAction::Write(WriteOp::Create {
            path: format!("/{root}").into(),
            data: Some(Vec::new()),
            acl: vec![AclEntry::open()],
            lifetime: NodeLifetime::Persistent,
            sequential: false,
        }))),
        _ => None,
    }
}

/// Gives the change of an ACL its entry in the audit log.
pub(crate) fn audited(action: CommandAction) -> CommandAction {
    let CommandAction::Write(WriteOp::SetAcl { path, acl, version }) = action else {
        return action;
    };
    let entries: Vec<_> = acl.iter().take(MAX_DESCRIBED_ENTRIES).map(describe).collect();
    let event = AuditEvent::AclSet { path: path.to_string() };
    CommandAction::Audited(Box::new(AuditedChange {
        note: Some(AuditNote::new(event, Some(&entries.join(", ")))),
        writes: vec![WriteOp::SetAcl { path, acl, version }],
        ..AuditedChange::default()
    }))
}

/// As ZooKeeper's shell writes an entry, but without the hash of a digest.
fn describe(entry: &AclEntry) -> String {
    let id = match &*entry.scheme {
        "digest" => entry.id.split(':').next().unwrap_or_default(),
        // Clients put anything there, also a password.
        "auth" => "",
        _ => &entry.id,
    };
    let granted = "rwcda"
        .chars()
        .zip([1, 2, 4, 8, 16])
        .filter(|(_, bit)| entry.permissions & bit != 0);
    let letters: String = granted.map(|(letter, _)| letter).collect();
    format!("{}:{id}:{letters}", entry.scheme)
}
