//! Translates ZooKeeper's write requests to commands, and the outcomes of commands to replies.

use std::sync::{Arc, LazyLock};

use orana_core::Category;
use orana_core::registry::tree::{category_of_directory, is_application_directory};
use orana_state::{
    AclEntry, CommandAction, CommandEffect, CommandOutcome, LeaseId, NodeLifetime, NodeStat, RejectionReason, WriteOp,
    is_registration_node, path,
};
use orana_wire::zookeeper::record::Record;
use orana_wire::zookeeper::request::{CreateRequest, PathAndVersion, SetDataRequest};
use orana_wire::zookeeper::response::{number_body, path_body, path_stat_body, stat_body};
use orana_wire::zookeeper::{self as wire, ClientRequest, ErrorCode, MultiOp, MultiResult, OpCode, multi};

use crate::error::rejection_code;
use crate::response_queue::ResponseQueue;

/// The format of the reply to a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ReplyKind {
    /// A connect response for a new session, with or without the `readOnly` byte.
    Session {
        timeout_ms: u32,
        read_only: Option<bool>,
        /// The id, if it is known before the command is applied.
        drawn: Option<LeaseId>,
    },
    /// The created path.
    Path,
    /// The created path and its stat.
    PathAndStat,
    /// Only the header.
    Header,
    /// The stat.
    Stat,
    /// One result for each operation of a multi.
    Multi(Box<[OpCode]>),
    /// This error code, independent of the outcome.
    Code(ErrorCode),
    /// This error code with an empty result list. ZooKeeper answers a multi with a null path in this way.
    EmptyMulti(ErrorCode),
    /// Only the header; afterwards the connection closes.
    Close,
    /// The path of a `sync`, or -1 without one.
    Sync(Option<Box<str>>),
    /// The list of members.
    Members,
}

/// Translates a write to an action and the format of its reply. Returns `None` for a read. With
/// `dubbo_directories`, ephemeral nodes of Dubbo are created with their missing parents.
pub(crate) fn to_action(request: &ClientRequest<'_>, dubbo_directories: bool) -> Option<(CommandAction, ReplyKind)> {
    let single_write = |write: WriteOp, reply_kind: ReplyKind| Some((CommandAction::Write(write), reply_kind));
    let plain_create = |create: &CreateRequest<'_>| {
        let write = create_write(create, CreateMode::Plain);
        if dubbo_directories {
            with_dubbo_directories(write)
        } else {
            write
        }
    };
    match request {
        ClientRequest::Create(create) => single_write(plain_create(create), ReplyKind::Path),
        ClientRequest::Create2(create) => single_write(plain_create(create), ReplyKind::PathAndStat),
        ClientRequest::CreateContainer(create) => {
            single_write(create_write(create, CreateMode::Container), ReplyKind::PathAndStat)
        }
        ClientRequest::CreateTtl(create) => single_write(create_write(create, CreateMode::Ttl), ReplyKind::PathAndStat),
        ClientRequest::Delete(delete) => single_write(delete_write(delete), ReplyKind::Header),
        ClientRequest::SetData(set) => single_write(set_data_write(set), ReplyKind::Stat),
        ClientRequest::SetAcl(set) => single_write(
            with_path(&set.path, RejectionReason::BadArguments, |path| WriteOp::SetAcl {
                path,
                acl: acl(set.acl.as_deref()),
                version: set.version,
            }),
            ReplyKind::Stat,
        ),
        ClientRequest::Multi(ops) => Some(multi_action(ops)),
        ClientRequest::Reconfig(_) => Some((
            CommandAction::Reject(RejectionReason::BadArguments),
            ReplyKind::Code(ErrorCode::ReconfigDisabled),
        )),
        _ => None,
    }
}

fn multi_action(ops: &[MultiOp<'_>]) -> (CommandAction, ReplyKind) {
    if ops.iter().any(|op| op.path().is_none()) {
        let reply_kind = ReplyKind::EmptyMulti(ErrorCode::MarshallingError);
        return (CommandAction::Reject(RejectionReason::Malformed), reply_kind);
    }
    let mut writes = Vec::with_capacity(ops.len());
    for op in ops {
        let write = match op {
            MultiOp::Create(create) | MultiOp::Create2(create) => create_write(create, CreateMode::Plain),
            MultiOp::CreateContainer(create) => create_write(create, CreateMode::Container),
            MultiOp::CreateTtl(create) => create_write(create, CreateMode::Ttl),
            MultiOp::Delete(delete) => delete_write(delete),
            MultiOp::SetData(set) => set_data_write(set),
            MultiOp::Check(check) => with_path(&check.path, RejectionReason::Malformed, |path| WriteOp::Check {
                path,
                version: check.version,
            }),
            MultiOp::GetData(_) | MultiOp::GetChildren(_) => {
                return (
                    CommandAction::Reject(RejectionReason::Malformed),
                    ReplyKind::Code(ErrorCode::MarshallingError),
                );
            }
        };
        writes.push(write);
    }
    (
        CommandAction::Multi(writes),
        ReplyKind::Multi(ops.iter().map(MultiOp::op).collect()),
    )
}

/// Maximum time to live: 40 bits of milliseconds.
const MAX_TTL_MS: u64 = (1 << 40) - 1;

/// The kind of a create operation. Each kind accepts only the flags that clients send with it. ZooKeeper 3.8
/// accepts other combinations, and one of them crashes it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum CreateMode {
    Plain,
    Container,
    Ttl,
}

fn create_write(create: &CreateRequest<'_>, mode: CreateMode) -> WriteOp {
    let ttl = create.ttl.and_then(|ms| u64::try_from(ms).ok()).unwrap_or(0);
    let (lifetime, sequential) = match (mode, create.flags) {
        (CreateMode::Plain, 0) => (NodeLifetime::Persistent, false),
        (CreateMode::Plain, 1) => (NodeLifetime::Ephemeral, false),
        (CreateMode::Plain, 2) => (NodeLifetime::Persistent, true),
        (CreateMode::Plain, 3) => (NodeLifetime::Ephemeral, true),
        // go-zookeeper's `Create` and `Multi` send the container flag with a plain create. ZooKeeper makes a
        // persistent node of it, so these applications have never had to cope with the node being deleted.
        (CreateMode::Plain, 4) => (NodeLifetime::Persistent, false),
        (CreateMode::Container, 4) => (NodeLifetime::Container, false),
        (CreateMode::Ttl, 5) => (NodeLifetime::Ttl(ttl), false),
        (CreateMode::Ttl, 6) => (NodeLifetime::Ttl(ttl), true),
        _ => return WriteOp::Reject(RejectionReason::BadArguments),
    };
    // ZooKeeper checks the TTL before the path.
    if lifetime == NodeLifetime::Ttl(0) || matches!(lifetime, NodeLifetime::Ttl(ms) if ms > MAX_TTL_MS) {
        return WriteOp::Reject(RejectionReason::BadArguments);
    }
    with_path(&create.path, RejectionReason::Malformed, |path| WriteOp::Create {
        path,
        data: create.data.map(<[u8]>::to_vec),
        acl: acl(create.acl.as_deref()),
        lifetime,
        sequential,
    })
}

fn delete_write(delete: &PathAndVersion<'_>) -> WriteOp {
    with_path(&delete.path, RejectionReason::Malformed, |path| WriteOp::Delete {
        path,
        version: delete.version,
    })
}

fn set_data_write(set: &SetDataRequest<'_>) -> WriteOp {
    with_path(&set.path, RejectionReason::BadArguments, |path| WriteOp::SetData {
        path,
        data: set.data.map(<[u8]>::to_vec),
        version: set.version,
    })
}

/// Lets an ephemeral node of Dubbo create its missing directories. Dubbo's Java clients create each
/// directory only once and remember that. When a server with an empty tree has replaced the old one, they
/// register below directories that do not exist.
fn with_dubbo_directories(write: WriteOp) -> WriteOp {
    let siblings = match &write {
        WriteOp::Create {
            path,
            data,
            lifetime: NodeLifetime::Ephemeral,
            sequential: false,
            ..
        } => dubbo_siblings(path, data.as_deref().unwrap_or_default()),
        _ => None,
    };
    match (write, siblings) {
        (
            WriteOp::Create {
                path,
                data,
                acl,
                lifetime,
                ..
            },
            Some(siblings),
        ) => WriteOp::CreateWithParents {
            path,
            data,
            acl,
            lifetime,
            siblings,
        },
        (write, _) => write,
    }
}

/// The directories to create beside the parent of `node`. `None` if the node is not a registration in a Dubbo registry.
fn dubbo_siblings(node: &str, data: &[u8]) -> Option<Vec<Arc<str>>> {
    /// Consumers also watch the directories of rules, which may be empty.
    static ALL_BUT_PROVIDERS: LazyLock<Vec<Arc<str>>> = LazyLock::new(|| {
        let others = Category::ALL
            .into_iter()
            .filter(|category| *category != Category::Providers);
        others.map(|category| Arc::from(category.name())).collect()
    });
    let (directory, name) = path::split(node)?;
    if !is_registration_node(directory, name, data) {
        return None;
    }
    match category_of_directory(directory) {
        Some(Category::Providers) => Some(ALL_BUT_PROVIDERS.clone()),
        Some(_) => Some(Vec::new()),
        None => is_application_directory(directory).then(Vec::new),
    }
}

fn with_path(
    path: &wire::NullableString<'_>,
    null: RejectionReason,
    write: impl FnOnce(Arc<str>) -> WriteOp,
) -> WriteOp {
    match path {
        Some(path) => write(Arc::from(&**path)),
        None => WriteOp::Reject(null),
    }
}

/// Converts an ACL. Nearly all clients send the open list, so its texts are shared.
fn acl(list: Option<&[wire::Acl<'_>]>) -> Vec<AclEntry> {
    static OPEN: LazyLock<AclEntry> = LazyLock::new(AclEntry::open);
    let entry = |entry: &wire::Acl<'_>| {
        if entry.perms == OPEN.permissions
            && entry.scheme.as_deref() == Some("world")
            && entry.id.as_deref() == Some("anyone")
        {
            return OPEN.clone();
        }
        // The state rejects an empty scheme. It also rejects an empty id, except for the scheme `auth`.
        let text = |text: &wire::NullableString<'_>| Arc::from(text.as_deref().unwrap_or_default());
        AclEntry {
            permissions: entry.perms,
            scheme: text(&entry.scheme),
            id: text(&entry.id),
        }
    };
    list.unwrap_or_default().iter().map(entry).collect()
}

/// Queues the reply to an applied write. Replies that open or close a session are handled by the
/// connection.
pub(crate) fn reply(queue: &mut ResponseQueue, xid: i32, reply_kind: &ReplyKind, outcome: &CommandOutcome) {
    let zxid = outcome.zxid.0;
    match (&outcome.result, reply_kind) {
        (_, ReplyKind::Code(code)) => queue.reply_code(xid, zxid, *code),
        (_, ReplyKind::EmptyMulti(code)) => {
            queue.reply_code_with(xid, zxid, *code, multi::put_end_of_results);
        }
        (Err(rejection), _) => queue.reply_code(xid, zxid, rejection_code(*rejection)),
        (Ok(CommandEffect::Created { path, .. }), ReplyKind::Path) => {
            queue.reply(xid, zxid, |body| path_body(body, path))
        }
        (Ok(CommandEffect::Created { path, stat }), ReplyKind::PathAndStat) => {
            queue.reply(xid, zxid, |body| path_stat_body(body, path, &wire_stat(stat)));
        }
        (Ok(CommandEffect::DataSet(stat) | CommandEffect::AclSet(stat)), ReplyKind::Stat) => {
            queue.reply(xid, zxid, |body| stat_body(body, &wire_stat(stat)));
        }
        (Ok(_), ReplyKind::Sync(path)) => sync_reply(queue, xid, zxid, path.as_deref()),
        (Ok(CommandEffect::Multi(results)), ReplyKind::Multi(ops)) => queue.reply(xid, zxid, |body| {
            for (result, op) in results.iter().zip(ops) {
                multi::put_result(body, &multi_result(result, *op));
            }
            multi::put_end_of_results(body);
        }),
        (Ok(_), _) => queue.reply_code(xid, zxid, ErrorCode::Ok),
    }
}

/// Responds to a `sync`, after all pending events.
pub(crate) fn sync_reply(queue: &mut ResponseQueue, xid: i32, zxid: i64, path: Option<&str>) {
    queue.release_held_events();
    match path {
        Some(path) => queue.reply(xid, zxid, |body| path_body(body, path)),
        None => queue.reply(xid, zxid, |body| number_body(body, -1)),
    }
}

fn multi_result<'a>(result: &'a Result<CommandEffect, RejectionReason>, op: OpCode) -> MultiResult<'a> {
    match result {
        Ok(CommandEffect::Created { path, .. }) if op == OpCode::Create => {
            MultiResult::Create { path: (&**path).into() }
        }
        Ok(CommandEffect::Created { path, stat }) => MultiResult::Create2 {
            path: (&**path).into(),
            stat: wire_stat(stat),
        },
        Ok(CommandEffect::DataSet(stat)) => MultiResult::SetData(wire_stat(stat)),
        Ok(CommandEffect::Checked) => MultiResult::Check,
        Ok(_) => MultiResult::Delete,
        Err(rejection) => MultiResult::Error(rejection_code(*rejection).as_i32()),
    }
}

/// Converts a stat to its wire form.
pub(crate) fn wire_stat(stat: &NodeStat) -> wire::Stat {
    wire::Stat {
        czxid: stat.czxid.0,
        mzxid: stat.mzxid.0,
        ctime: stat.ctime.as_millis(),
        mtime: stat.mtime.as_millis(),
        version: stat.version,
        cversion: stat.cversion,
        aversion: stat.aversion,
        ephemeral_owner: stat.ephemeral_owner,
        data_length: stat.data_length,
        num_children: stat.num_children,
        pzxid: stat.pzxid.0,
    }
}

/// Whether ZooKeeper assigns a zxid to malformed requests of this operation.
pub(crate) fn consumes_zxid(op: OpCode) -> bool {
    matches!(
        op,
        OpCode::Create
            | OpCode::Create2
            | OpCode::CreateContainer
            | OpCode::CreateTtl
            | OpCode::Delete
            | OpCode::SetData
            | OpCode::SetAcl
            | OpCode::Multi
    )
}

const _: () = assert!(<wire::Stat as Record>::MIN_LEN == wire::Stat::LEN);

#[cfg(test)]
mod tests {
    use super::*;

    /// The siblings that an ephemeral create requests, or `None` if it creates no directories.
    fn siblings(path: &'static str, flags: i32, dubbo_directories: bool) -> Option<Vec<Arc<str>>> {
        let create = CreateRequest {
            path: Some(path.into()),
            data: Some(br#"{"name":"shop","id":"h:1","address":"h","port":1,"registrationTimeUTC":1}"#),
            acl: Some(vec![wire::Acl::open_unsafe()]),
            flags,
            ttl: None,
        };
        match to_action(&ClientRequest::Create(create), dubbo_directories) {
            Some((CommandAction::Write(WriteOp::CreateWithParents { siblings, .. }), _)) => Some(siblings),
            Some((CommandAction::Write(WriteOp::Create { .. }), _)) => None,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn only_ephemeral_nodes_of_dubbo_create_their_directories() {
        let others = ["consumers", "routers", "configurators"].map(Arc::from).to_vec();
        let provider = "/dubbo/a.B/providers/dubbo%3A%2F%2Fh%3A1%2Fa.B";
        assert_eq!(siblings("/dubbo/a.B/providers/lock", 1, true), None, "a lock");
        assert_eq!(siblings("/services/shop/leader", 1, true), None, "a lock");
        assert_eq!(siblings(provider, 1, true), Some(others));
        assert_eq!(
            siblings("/dubbo/a.B/consumers/consumer%3A%2F%2Fh%2Fa.B", 1, true),
            Some(Vec::new())
        );
        assert_eq!(siblings("/services/shop/h:1", 1, true), Some(Vec::new()));
        assert_eq!(siblings(provider, 1, false), None, "disabled");
        assert_eq!(siblings(provider, 0, true), None, "persistent");
        assert_eq!(siblings(provider, 3, true), None, "sequential");
        assert_eq!(siblings("/locks/a.B/u", 1, true), None, "not a registry");
    }
}
