//! Answers ZooKeeper's read requests: reads the state and encodes the reply directly into the response
//! queue. The state cannot change meanwhile, so a new watch misses no change, and replies and events are
//! in order.

use std::borrow::Cow;

use bytes::BytesMut;
use orana_catalog::session_tree_data;
use orana_core::registry::CLUSTER_ID_PATH;
use orana_member::{ClientShare, MemberHandle, WatchHandle, WatchKind};
use orana_state::acl::AclDecisions;
use orana_state::system::SYSTEM_PREFIX;
use orana_state::{ClientIdentity, LeaseId, NodeRef, Permission, State};
use orana_wire::zookeeper::header::PING_XID;
use orana_wire::zookeeper::request::PathAndWatch;
use orana_wire::zookeeper::response::{
    acl_body, children_body, data_body, identities_body, number_body, paths_body, stat_body, token_body,
};
use orana_wire::zookeeper::{self as wire, ClientRequest, ErrorCode, MultiOp, MultiResult, NullableString, multi};

use crate::access::ConnectionPermissions;
use crate::auth::identity_parts;
use crate::command::{self, wire_stat};
use crate::request_permissions::{count_visible, visible_children};
use crate::response_cache::{ResponseCache, ResponseKind};
use crate::response_queue::ResponseQueue;
use crate::watch;

/// Smaller directories and smaller data are encoded for each request instead of cached.
const MIN_SHARED_CHILDREN: usize = 8;
const MIN_SHARED_DATA_BYTES: usize = 2048;
/// Enough for an admin console that watches four directories of each of 50,000 services.
pub(crate) const MAX_WATCHES_PER_CONNECTION: usize = 250_000;

/// Everything that a read needs.
pub(crate) struct ReadContext<'a> {
    pub(crate) state: &'a State,
    pub(crate) member: &'a MemberHandle,
    pub(crate) response_cache: &'a ResponseCache,
    pub(crate) watcher: &'a WatchHandle,
    pub(crate) lease: LeaseId,
    pub(crate) identities: &'a [ClientIdentity],
    pub(crate) share: &'a ClientShare,
    pub(crate) permissions: &'a ConnectionPermissions,
    /// Clients close their connection if a reply has more data.
    pub(crate) max_data_bytes: usize,
}

impl ReadContext<'_> {
    /// Answers one read request.
    pub(crate) fn respond(&self, xid: i32, request: &ClientRequest<'_>, queue: &mut ResponseQueue) {
        match request {
            ClientRequest::Ping => {
                queue.release_unused_memory();
                let zxid = queue.header_zxid(self.state.zxid(), None);
                queue.reply_code(PING_XID, zxid, ErrorCode::Ok);
            }
            ClientRequest::Exists(request) => self.exists(xid, request, queue),
            ClientRequest::GetData(request) => self.get_data(xid, request, queue),
            ClientRequest::GetChildren(request) => self.get_children(xid, request, ResponseKind::Children, queue),
            ClientRequest::GetChildren2(request) => {
                self.get_children(xid, request, ResponseKind::ChildrenWithStat, queue)
            }
            ClientRequest::GetAcl(path) => self.get_acl(xid, path, queue),
            // Without other members, the state is always the latest one.
            ClientRequest::Sync(path) => command::sync_reply(queue, xid, self.state.zxid().0, path.as_deref()),
            ClientRequest::MultiRead(ops) => self.multi_read(xid, ops, queue),
            ClientRequest::GetEphemerals(prefix) => self.get_ephemerals(xid, prefix, queue),
            ClientRequest::GetAllChildrenNumber(path) => self.count_descendants(xid, path, queue),
            ClientRequest::WhoAmI => self.who_am_i(xid, queue),
            ClientRequest::Sasl(_) => {
                // The reply of a ZooKeeper server without SASL: no token and no identity.
                queue.release_held_events();
                queue.reply(xid, 0, |body| token_body(body, None));
            }
            ClientRequest::AddWatch(request) => watch::add(self, xid, request, queue),
            ClientRequest::CheckWatches(request) => watch::check(self, xid, request, queue),
            ClientRequest::RemoveWatches(request) => watch::remove(self, xid, request, queue),
            ClientRequest::SetWatches(request) => watch::restore(self, xid, request, None, queue),
            ClientRequest::SetWatches2(request) => {
                let persistent = [request.persistent.as_deref(), request.recursive.as_deref()];
                watch::restore(self, xid, &request.one_shot, Some(persistent), queue);
            }
            // All other requests are handled before this point.
            _ => self.reject(xid, ErrorCode::Unimplemented, queue),
        }
    }

    pub(crate) fn reject(&self, xid: i32, code: ErrorCode, queue: &mut ResponseQueue) {
        let zxid = queue.header_zxid(self.state.zxid(), None);
        queue.reply_code(xid, zxid, code);
    }

    fn reject_at(&self, xid: i32, code: ErrorCode, path: &str, queue: &mut ResponseQueue) {
        let zxid = queue.header_zxid(self.state.zxid(), Some(path));
        queue.reply_code(xid, zxid, code);
    }

    /// Returns the node if it exists and the client may read it.
    fn readable(&self, path: &str) -> Result<NodeRef<'_>, ErrorCode> {
        let node = self.state.node(path).ok_or(ErrorCode::NoNode)?;
        if node.permits(Permission::Read, self.identities) {
            Ok(node)
        } else {
            Err(ErrorCode::NoAuth)
        }
    }

    /// Adds a watch unless the connection has reached its limit.
    pub(crate) fn add_watch(&self, path: &str, kind: WatchKind) -> Result<(), ErrorCode> {
        // Events of the system part are only for the server itself.
        if path.starts_with(SYSTEM_PREFIX) {
            return Err(ErrorCode::BadArguments);
        }
        if self.watcher.len() >= MAX_WATCHES_PER_CONNECTION && !self.watcher.contains(path, None) {
            return Err(ErrorCode::OperationTimeout);
        }
        self.watcher
            .add_within(self.share, path, kind)
            .map_err(|_| ErrorCode::OperationTimeout)
    }

    fn exists(&self, xid: i32, request: &PathAndWatch<'_>, queue: &mut ResponseQueue) {
        let Some(path) = request.path.as_deref() else {
            return self.reject(xid, ErrorCode::MarshallingError, queue);
        };
        if path.contains('\0') {
            return self.reject(xid, ErrorCode::BadArguments, queue);
        }
        let node = self.state.node(path);
        if node.is_some_and(|node| !node.permits(Permission::Read, self.identities)) {
            return self.reject_at(xid, ErrorCode::NoAuth, path, queue);
        }
        let zxid = queue.header_zxid(self.state.zxid(), Some(path));
        // `exists` also watches nodes that do not exist yet.
        if request.watch
            && let Err(code) = self.add_watch(path, WatchKind::Data)
        {
            return queue.reply_code(xid, zxid, code);
        }
        match node {
            Some(node) => queue.reply(xid, zxid, |body| stat_body(body, &self.node_stat(path, &node))),
            None => queue.reply_code(xid, zxid, ErrorCode::NoNode),
        }
    }

    fn get_data(&self, xid: i32, request: &PathAndWatch<'_>, queue: &mut ResponseQueue) {
        let Some(path) = request.path.as_deref() else {
            return self.reject(xid, ErrorCode::MarshallingError, queue);
        };
        if path == CLUSTER_ID_PATH {
            let id = self.member.cluster_id_for_clients();
            let zxid = queue.header_zxid(self.state.zxid(), None);
            return queue.reply(xid, zxid, |body| {
                data_body(body, Some(id.as_bytes()), &wire::Stat::default())
            });
        }
        let node = self.readable_and_watch(path, request.watch, WatchKind::Data);
        let node = match node.and_then(|node| self.check_size(node)) {
            Ok(node) => node,
            Err(code) => return self.reject_at(xid, code, path, queue),
        };
        let zxid = queue.header_zxid(self.state.zxid(), Some(path));
        if let Some(data) = self.registration_data(path, &node) {
            return queue.reply(xid, zxid, |body| {
                data_body(body, Some(&data), &self.node_stat(path, &node))
            });
        }
        let encode = |body: &mut BytesMut| data_body(body, node.data(), &wire_stat(&node.stat()));
        if node.data().map_or(0, <[u8]>::len) < MIN_SHARED_DATA_BYTES {
            return queue.reply(xid, zxid, encode);
        }
        let body = self
            .response_cache
            .get(path, ResponseKind::Data, node.revision(), encode);
        queue.reply_shared(xid, zxid, body);
    }

    fn get_children(&self, xid: i32, request: &PathAndWatch<'_>, kind: ResponseKind, queue: &mut ResponseQueue) {
        let Some(path) = request.path.as_deref() else {
            return self.reject(xid, ErrorCode::MarshallingError, queue);
        };
        let node = match self.readable_and_watch(path, request.watch, WatchKind::Child) {
            Ok(node) => node,
            Err(code) => return self.reject_at(xid, code, path, queue),
        };
        let zxid = queue.header_zxid(self.state.zxid(), Some(path));
        let stat = || (kind == ResponseKind::ChildrenWithStat).then(|| wire_stat(&node.stat()));
        if let Some(names) = self.filtered_children(path, &node) {
            let names = names.iter().map(|name| name.as_bytes());
            return queue.reply(xid, zxid, |body| children_body(body, names, stat().as_ref()));
        }
        let encode = |body: &mut BytesMut| {
            children_body(body, node.children().map(|child| child.name_bytes()), stat().as_ref());
        };
        if node.child_count() < MIN_SHARED_CHILDREN {
            return queue.reply(xid, zxid, encode);
        }
        let body = self.response_cache.get(path, kind, node.revision(), encode);
        queue.reply_shared(xid, zxid, body);
    }

    /// `None` if the client's scopes hide no child.
    fn filtered_children<'s>(&self, path: &str, node: &NodeRef<'s>) -> Option<Vec<Cow<'s, str>>> {
        visible_children(&self.permissions.restricted_caller()?, path, node)
    }

    /// Returns a readable node, and watches it if `watch` is set. A failed read adds no watch.
    fn readable_and_watch(&self, path: &str, watch: bool, kind: WatchKind) -> Result<NodeRef<'_>, ErrorCode> {
        let node = self.readable(path)?;
        if watch {
            self.add_watch(path, kind)?;
        }
        Ok(node)
    }

    /// Clients of other protocols can write larger configurations. A watch stays, so the client learns of a
    /// smaller text.
    fn check_size<'s>(&self, node: NodeRef<'s>) -> Result<NodeRef<'s>, ErrorCode> {
        if node.data().is_some_and(|data| data.len() > self.max_data_bytes) {
            return Err(ErrorCode::MarshallingError);
        }
        Ok(node)
    }

    fn get_acl(&self, xid: i32, path: &NullableString<'_>, queue: &mut ResponseQueue) {
        let Some(path) = path.as_deref() else {
            return self.reject(xid, ErrorCode::MarshallingError, queue);
        };
        let Some(node) = self.state.node(path) else {
            return self.reject_at(xid, ErrorCode::NoNode, path, queue);
        };
        let admin = node.permits(Permission::Admin, self.identities);
        if !admin && !node.permits(Permission::Read, self.identities) {
            return self.reject_at(xid, ErrorCode::NoAuth, path, queue);
        }
        let zxid = queue.header_zxid(self.state.zxid(), Some(path));
        // Clients without the admin permission do not see the hash of a digest.
        let masked: Vec<String> = node
            .acl()
            .iter()
            .map(|entry| mask_digest(&entry.scheme, &entry.id, admin))
            .collect();
        let entries = node.acl().iter().zip(&masked);
        let entries = entries.map(|(entry, id)| wire::Acl::new(entry.permissions, &entry.scheme, id));
        queue.reply(xid, zxid, |body| acl_body(body, entries, &wire_stat(&node.stat())));
    }

    fn multi_read(&self, xid: i32, ops: &[MultiOp<'_>], queue: &mut ResponseQueue) {
        queue.release_held_events();
        let zxid = self.state.zxid().0;
        let all_write = !ops.is_empty() && ops.iter().all(|op| op.kind() == multi::MultiOpKind::Write);
        // ZooKeeper stops at the first operation without a path, and executes nothing if the request has
        // only writes.
        let reach = if all_write {
            0
        } else {
            ops.iter().take_while(|op| op.path().is_some()).count()
        };
        let code = if reach == ops.len() {
            ErrorCode::Ok
        } else {
            ErrorCode::MarshallingError
        };
        self.write_read_results(xid, zxid, code, ops.get(..reach).unwrap_or_default(), queue);
    }

    /// Queues the results of the reads with this error code.
    fn write_read_results(&self, xid: i32, zxid: i64, code: ErrorCode, ops: &[MultiOp<'_>], queue: &mut ResponseQueue) {
        let mut body = BytesMut::new();
        let mut registered;
        let mut decisions = AclDecisions::default();
        for op in ops {
            let result = match op {
                MultiOp::GetData(request) => {
                    let path = request.path.as_deref().unwrap_or_default();
                    let node = self
                        .read_part(request, WatchKind::Data, &mut decisions)
                        .and_then(|node| self.check_size(node));
                    registered = node.as_ref().ok().and_then(|node| self.registration_data(path, node));
                    node.map(|node| MultiResult::GetData {
                        data: registered.as_deref().or(node.data()),
                        stat: self.node_stat(path, &node),
                    })
                }
                MultiOp::GetChildren(request) => {
                    let path = request.path.as_deref().unwrap_or_default();
                    self.read_part(request, WatchKind::Child, &mut decisions).map(|node| {
                        let all = || node.children().map(|child| child.name()).collect();
                        MultiResult::GetChildren(self.filtered_children(path, &node).unwrap_or_else(all))
                    })
                }
                _ => Err(ErrorCode::MarshallingError),
            };
            let result = result.unwrap_or_else(|code| MultiResult::Error(code.as_i32()));
            multi::put_result(&mut body, &result);
            // A request of 1 MB can ask for the same megabyte thousands of times.
            if !queue.has_room_for(body.len()) {
                return queue.close_on_overflow();
            }
        }
        multi::put_end_of_results(&mut body);
        queue.reply_code_with(xid, zxid, code, |out| out.extend_from_slice(&body));
    }

    fn read_part(
        &self,
        request: &PathAndWatch<'_>,
        kind: WatchKind,
        decisions: &mut AclDecisions,
    ) -> Result<NodeRef<'_>, ErrorCode> {
        let path = request.path.as_deref().ok_or(ErrorCode::MarshallingError)?;
        let is_in_scope = match kind {
            WatchKind::Child => self.permissions.may_list(path),
            _ => self.permissions.may_see(path),
        };
        if !is_in_scope {
            return Err(ErrorCode::NoAuth);
        }
        let node = self.state.node(path).ok_or(ErrorCode::NoNode)?;
        if !node.permits_again(decisions, Permission::Read, self.identities) {
            return Err(ErrorCode::NoAuth);
        }
        if request.watch {
            self.add_watch(path, kind)?;
        }
        Ok(node)
    }

    fn get_ephemerals(&self, xid: i32, prefix: &NullableString<'_>, queue: &mut ResponseQueue) {
        let prefix = prefix.as_deref().unwrap_or_default();
        let all = matches!(prefix.trim(), "" | "/");
        let paths = self
            .state
            .owned_paths(self.lease)
            .filter(|path| all || path.starts_with(prefix));
        let paths: Vec<_> = paths.collect();
        queue.release_held_events();
        queue.reply(xid, self.state.zxid().0, |body| {
            paths_body(body, paths.iter().map(|path| path.as_bytes()))
        });
    }

    fn count_descendants(&self, xid: i32, path: &NullableString<'_>, queue: &mut ResponseQueue) {
        let Some(path) = path.as_deref() else {
            return self.reject(xid, ErrorCode::MarshallingError, queue);
        };
        match self.readable(path) {
            Ok(node) => {
                let count = match self.permissions.restricted_caller() {
                    Some(caller) => count_visible(&caller, path, node),
                    None => node.descendants(),
                };
                queue.release_held_events();
                queue.reply(xid, self.state.zxid().0, |body| number_body(body, count as i32));
            }
            Err(code) => self.reject_at(xid, code, path, queue),
        }
    }

    fn who_am_i(&self, xid: i32, queue: &mut ResponseQueue) {
        let zxid = queue.header_zxid(self.state.zxid(), None);
        let shown: Vec<_> = self.identities.iter().map(identity_parts).collect();
        let identity = |(scheme, user): &(&'_ str, &'_ str)| (scheme.to_string(), user.to_string());
        let shown: Vec<(String, String)> = shown.iter().map(identity).collect();
        let identities = shown.iter().map(|(scheme, user)| wire::AuthIdentity {
            scheme: Some(scheme.as_str().into()),
            user: Some(user.as_str().into()),
        });
        queue.reply(xid, zxid, |body| identities_body(body, identities));
    }

    /// The data of a node that stands for a registration of another protocol.
    fn registration_data(&self, path: &str, node: &NodeRef<'_>) -> Option<Vec<u8>> {
        Some(session_tree_data(self.state, self.lease, path, &node.registration()?))
    }

    fn node_stat(&self, path: &str, node: &NodeRef<'_>) -> wire::Stat {
        let mut stat = node.stat();
        if let Some(data) = self.registration_data(path, node) {
            stat.data_length = data.len() as i32;
        }
        wire_stat(&stat)
    }
}

fn mask_digest(scheme: &str, id: &str, admin: bool) -> String {
    match id.split_once(':') {
        Some((user, _)) if scheme == "digest" && !admin => format!("{user}:x"),
        _ => id.to_owned(),
    }
}
