//! Requests about watches: restore after a reconnect, add persistent watches, check and remove.

use orana_member::{WatchEventKind, WatchKind};
use orana_state::Zxid;
use orana_wire::zookeeper::request::{AddWatchRequest, CheckWatchesRequest, SetWatchesRequest};
use orana_wire::zookeeper::response::number_body;
use orana_wire::zookeeper::{ErrorCode, NullableString};

use crate::read::ReadContext;
use crate::response_queue::ResponseQueue;

/// `addWatch`: adds a persistent or a persistent recursive watch. The node need not exist, and no
/// permission is needed.
pub(crate) fn add(reader: &ReadContext<'_>, xid: i32, request: &AddWatchRequest<'_>, queue: &mut ResponseQueue) {
    let kind = match request.mode {
        0 => WatchKind::Persistent,
        1 => WatchKind::Recursive,
        _ => return reader.reject(xid, ErrorCode::MarshallingError, queue),
    };
    // ZooKeeper never closes a connection that sends a null path here. We do not copy this.
    let Some(path) = request.path.as_deref() else {
        return reader.reject(xid, ErrorCode::MarshallingError, queue);
    };
    if let Err(code) = reader.add_watch(path, kind) {
        return reader.reject(xid, code, queue);
    }
    let zxid = queue.header_zxid(reader.state.zxid(), None);
    queue.reply(xid, zxid, |body| number_body(body, 0));
}

/// `checkWatches`: checks whether the connection has such a watch.
pub(crate) fn check(reader: &ReadContext<'_>, xid: i32, request: &CheckWatchesRequest<'_>, queue: &mut ResponseQueue) {
    let Some(kind) = kind(request.kind) else {
        return reader.reject(xid, ErrorCode::MarshallingError, queue);
    };
    let Some(path) = request.path.as_deref() else {
        return reader.reject(xid, ErrorCode::MarshallingError, queue);
    };
    let found = reader.watcher.contains(path, kind);
    reader.reject(xid, if found { ErrorCode::Ok } else { ErrorCode::NoWatcher }, queue);
}

/// `removeWatches`: removes watches of a kind.
pub(crate) fn remove(reader: &ReadContext<'_>, xid: i32, request: &CheckWatchesRequest<'_>, queue: &mut ResponseQueue) {
    let Some(kind) = kind(request.kind) else {
        return reader.reject(xid, ErrorCode::MarshallingError, queue);
    };
    let found = request
        .path
        .as_deref()
        .is_some_and(|path| reader.watcher.remove(path, kind));
    reader.reject(xid, if found { ErrorCode::Ok } else { ErrorCode::NoWatcher }, queue);
}

/// Converts the number of a watch kind; `Some(None)` means any kind.
fn kind(number: i32) -> Option<Option<WatchKind>> {
    match number {
        1 => Some(Some(WatchKind::Child)),
        2 => Some(Some(WatchKind::Data)),
        3 => Some(None),
        4 => Some(Some(WatchKind::Persistent)),
        5 => Some(Some(WatchKind::Recursive)),
        _ => None,
    }
}

/// `setWatches` and `setWatches2`: sends events for changes that the client has missed, and adds the
/// other watches. `persistent` holds the two lists that only `setWatches2` has.
pub(crate) fn restore(
    reader: &ReadContext<'_>,
    xid: i32,
    request: &SetWatchesRequest<'_>,
    persistent: Option<[Option<&[NullableString<'_>]>; 2]>,
    queue: &mut ResponseQueue,
) {
    let lists = [&request.data, &request.exist, &request.child].map(Option::as_deref);
    let [Some(data), Some(exist), Some(child)] = lists else {
        return reader.reject(xid, ErrorCode::MarshallingError, queue);
    };
    let [Some(persistent), Some(recursive)] = persistent.unwrap_or([Some(&[]), Some(&[])]) else {
        return reader.reject(xid, ErrorCode::MarshallingError, queue);
    };
    // A single null path rejects the whole request.
    if [data, exist, child, persistent, recursive]
        .iter()
        .any(|list| list.iter().any(Option::is_none))
    {
        return reader.reject(xid, ErrorCode::MarshallingError, queue);
    }
    let seen = Zxid(request.relative_zxid);
    let now = reader.state.zxid();
    let mut code = ErrorCode::Ok;
    let mut arm = |path: &str, kind| {
        if let Err(rejected) = reader.add_watch(path, kind) {
            code = rejected;
        }
    };
    // The scopes of the account may have changed since the client set a watch.
    let is_visible = |path: &&str| reader.permissions.may_see(path);
    for path in paths(data).filter(is_visible) {
        match reader.state.node(path) {
            None => queue.push_catch_up_event(now, WatchEventKind::Deleted, path),
            Some(node) if node.stat().mzxid > seen => queue.push_catch_up_event(now, WatchEventKind::DataChanged, path),
            Some(_) => arm(path, WatchKind::Data),
        }
    }
    for path in paths(exist).filter(is_visible) {
        match reader.state.node(path) {
            Some(_) => queue.push_catch_up_event(now, WatchEventKind::Created, path),
            None => arm(path, WatchKind::Data),
        }
    }
    for path in paths(child).filter(is_visible) {
        match reader.state.node(path) {
            None => queue.push_catch_up_event(now, WatchEventKind::Deleted, path),
            Some(node) if node.stat().pzxid > seen => {
                queue.push_catch_up_event(now, WatchEventKind::ChildrenChanged, path)
            }
            Some(_) => arm(path, WatchKind::Child),
        }
    }
    for (list, kind) in [(persistent, WatchKind::Persistent), (recursive, WatchKind::Recursive)] {
        paths(list).for_each(|path| arm(path, kind));
    }
    queue.release_held_events();
    queue.reply_code(xid, now.0, code);
}

fn paths<'a>(list: &'a [NullableString<'_>]) -> impl Iterator<Item = &'a str> {
    list.iter().filter_map(|path| path.as_deref())
}
