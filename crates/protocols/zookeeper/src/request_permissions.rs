//! Decides whether the role and the grants of a client allow a request. The ACLs of nodes apply in addition.

use std::borrow::Cow;
use std::sync::Arc;

use orana_access::resources::{self, DirectoryEntry, MAX_DIRECTORY_BYTES};
use orana_access::{AccessDenied, Caller, Role};
use orana_core::registry::CLUSTER_ID_PATH;
use orana_state::ensemble::CONFIG_PATH;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{NodeRef, path};
use orana_wire::zookeeper::request::{CreateRequest, SetWatchesRequest};
use orana_wire::zookeeper::{Acl, ClientRequest, MultiOp};

/// The flags of a creation.
const PERSISTENT: i32 = 0;
const EPHEMERAL: i32 = 1;
const CONTAINER: i32 = 4;
const SEQUENTIAL: [i32; 3] = [2, 3, 6];
/// Curator stores its IP address in each node.
const MAX_DIRECTORY_DATA_BYTES: usize = 64;

/// The permissions of a client for one request.
pub(crate) struct RequestPermissions<'a> {
    pub(crate) caller: &'a Caller,
    /// Whether a node exists that the session of the client does not own.
    pub(crate) is_foreign: &'a dyn Fn(&str) -> bool,
}

/// Clients need the directories above their nodes, the list of members and the cluster ID.
pub(crate) fn is_shared(caller: &Caller, path: &str) -> bool {
    matches!(path, CONFIG_PATH | CLUSTER_ID_PATH)
        || (caller.is_guest() && resources::is_top_directory(path))
        || caller.passes_through(path)
}

/// Whether the client may learn that the node exists.
pub(crate) fn may_see(caller: &Caller, path: &str) -> bool {
    caller.sees(PUBLIC_NAMESPACE, path) || is_shared(caller, path)
}

/// Whether the client may list the children of the node. A guest may use a foreign group as a directory, but does not
/// learn the names in it.
pub(crate) fn may_list(caller: &Caller, path: &str) -> bool {
    caller.sees(PUBLIC_NAMESPACE, path) || (is_shared(caller, path) && !caller.is_guest())
}

/// The names of the children that the client may see; `None` if it may see all. A shared directory such as `/services`
/// also has the names of other teams.
pub(crate) fn visible_children<'s>(caller: &Caller, path: &str, node: &NodeRef<'s>) -> Option<Vec<Cow<'s, str>>> {
    if caller.sees_all_below(PUBLIC_NAMESPACE, path) {
        return None;
    }
    let directory = path.trim_end_matches('/');
    let names = node.children().map(|child| child.name());
    Some(
        names
            .filter(|name| may_see(caller, &format!("{directory}/{name}")))
            .collect(),
    )
}

/// The number of nodes below `node` that the client may see. Only shared directories are walked.
pub(crate) fn count_visible(caller: &Caller, path: &str, node: NodeRef<'_>) -> usize {
    if caller.sees_all_below(PUBLIC_NAMESPACE, path) {
        return node.descendants();
    }
    let mut count = 0;
    for child in node.children() {
        let path = format!("{}/{}", path.trim_end_matches('/'), child.name());
        if may_see(caller, &path) {
            count += 1 + count_visible(caller, &path, child);
        }
    }
    count
}

/// The paths of the nodes that a request creates.
pub(crate) fn created_paths<'r>(request: &'r ClientRequest<'_>) -> impl Iterator<Item = &'r str> {
    use ClientRequest as R;
    let (single, ops) = match request {
        R::Create(node) | R::Create2(node) | R::CreateContainer(node) | R::CreateTtl(node) => {
            (node.path.as_deref(), &[][..])
        }
        R::Multi(ops) => (None, &ops[..]),
        _ => (None, &[][..]),
    };
    let of_multi = ops.iter().filter_map(|op| match op {
        MultiOp::Create(node) | MultiOp::Create2(node) | MultiOp::CreateContainer(node) | MultiOp::CreateTtl(node) => {
            node.path.as_deref()
        }
        _ => None,
    });
    single.into_iter().chain(of_multi)
}

fn is_open(node: &CreateRequest<'_>) -> bool {
    node.acl.as_deref() == Some(&[Acl::open_unsafe()])
}

/// Dubbo clients with credentials send the scheme `auth`. `acls.rs` replaces it in these nodes.
fn will_be_open(node: &CreateRequest<'_>) -> bool {
    is_open(node) || matches!(node.acl.as_deref(), Some([only]) if only.scheme.as_deref() == Some("auth"))
}

/// Other clients can use such a node as a parent.
fn is_plain_directory(path: &str, node: &CreateRequest<'_>) -> bool {
    matches!(node.flags, PERSISTENT | CONTAINER)
        && will_be_open(node)
        && path.len() <= MAX_DIRECTORY_BYTES
        && node.data.unwrap_or_default().len() <= MAX_DIRECTORY_DATA_BYTES
}

impl RequestPermissions<'_> {
    /// `None` is a malformed request, which can cost a write.
    pub(crate) fn check(&self, request: Option<&ClientRequest<'_>>) -> Result<(), AccessDenied> {
        use ClientRequest as R;
        match request {
            Some(R::Ping | R::CloseSession | R::WhoAmI | R::Sasl(_)) => Ok(()),
            Some(R::Exists(node) | R::GetData(node)) => self.read(node.path.as_deref()),
            Some(R::GetChildren(node) | R::GetChildren2(node)) => self.list(node.path.as_deref()),
            Some(R::GetAcl(path) | R::GetAllChildrenNumber(path)) => self.read(path.as_deref()),
            Some(R::AddWatch(watch)) => self.read(watch.path.as_deref()),
            Some(R::Sync(_) | R::GetEphemerals(_) | R::CheckWatches(_) | R::RemoveWatches(_)) => self.read(None),
            Some(R::SetWatches(watches)) => self.restore(watches),
            Some(R::SetWatches2(watches)) => self.restore(&watches.one_shot),
            Some(R::MultiRead(ops)) => {
                self.read(None)?;
                // This only audits the first forbidden path. Each operation gets its own result.
                let _ = ops.iter().try_for_each(|op| match op {
                    MultiOp::GetChildren(_) => self.list(op.path()),
                    _ => self.read(op.path()),
                });
                Ok(())
            }
            Some(R::Create(node) | R::Create2(node) | R::CreateContainer(node) | R::CreateTtl(node)) => {
                self.create(node)
            }
            Some(R::Delete(node)) => self.delete(node.path.as_deref()),
            Some(R::SetData(node)) => self.write(node.path.as_deref()),
            Some(R::SetAcl(node)) => self.set_acl(node.path.as_deref()),
            Some(R::Multi(ops)) if !ops.is_empty() => ops.iter().try_for_each(|op| match op {
                MultiOp::Create(node)
                | MultiOp::Create2(node)
                | MultiOp::CreateContainer(node)
                | MultiOp::CreateTtl(node) => self.create(node),
                _ => self.write(op.path()),
            }),
            _ => self.write(None),
        }
    }

    /// For a session whose password everyone can compute. Its end deletes its nodes, so it needs the right to do that.
    pub(crate) fn check_session_end(&self, owned_paths: &[Arc<str>]) -> Result<(), AccessDenied> {
        self.read(None)?;
        owned_paths.iter().try_for_each(|path| self.delete(Some(path)))
    }

    /// A request without a path needs only the role.
    fn read(&self, path: Option<&str>) -> Result<(), AccessDenied> {
        self.caller.require(Role::Reader, "read", path.unwrap_or("/"))?;
        match path {
            Some(path) if !is_shared(self.caller, path) => self.caller.check_reading(PUBLIC_NAMESPACE, path),
            _ => Ok(()),
        }
    }

    fn list(&self, path: Option<&str>) -> Result<(), AccessDenied> {
        self.read(path)?;
        match path {
            Some(path) if !may_list(self.caller, path) => Err(self.caller.reject_resource(PUBLIC_NAMESPACE, path)),
            _ => Ok(()),
        }
    }

    fn restore(&self, watches: &SetWatchesRequest<'_>) -> Result<(), AccessDenied> {
        self.read(None)?;
        let lists = [&watches.data, &watches.exist, &watches.child];
        let mut paths = lists.into_iter().flatten().flatten();
        // This only audits the first forbidden path. A client sends all its watches at once and ignores the response, so
        // a refusal would silently end the others.
        let _ = paths.try_for_each(|path| self.read(path.as_deref()));
        Ok(())
    }

    fn write(&self, path: Option<&str>) -> Result<(), AccessDenied> {
        let path = path.unwrap_or("/");
        self.caller.require(Role::Client, "write", path)?;
        self.caller.check_path(PUBLIC_NAMESPACE, path)
    }

    fn create(&self, node: &CreateRequest<'_>) -> Result<(), AccessDenied> {
        let caller = self.caller;
        let Some(path) = node.path.as_deref() else {
            return self.write(None);
        };
        caller.require(Role::Client, "write", path)?;
        let numbered = SEQUENTIAL.contains(&node.flags).then(|| format!("{path}0000000000"));
        let path = numbered.as_deref().unwrap_or(path);
        if let Some((directory, name)) = path::split(path) {
            caller.check_provider_application(PUBLIC_NAMESPACE, directory, name)?;
        }
        if is_plain_directory(path, node)
            && (is_shared(caller, path) || (!caller.is_guest() && caller.may_prepare_directory(PUBLIC_NAMESPACE, path)))
        {
            return Ok(());
        }
        if caller.is_guest() {
            caller.check_path(PUBLIC_NAMESPACE, path)?;
            let locks_others_out =
                resources::is_top_directory(path) || (resources::is_config_node(path) && !is_open(node));
            return if locks_others_out {
                Err(self.reject_lock(path))
            } else {
                Ok(())
            };
        }
        if node.flags == EPHEMERAL && will_be_open(node) {
            return self.check_entry(path, node.data.unwrap_or_default().len());
        }
        caller.check_path(PUBLIC_NAMESPACE, path)
    }

    /// A consumer removes its own entry.
    fn delete(&self, path: Option<&str>) -> Result<(), AccessDenied> {
        match path {
            Some(path) if !self.caller.writes_everywhere() && !(self.is_foreign)(path) => {
                self.caller.require(Role::Client, "write", path)?;
                self.check_entry(path, 0)
            }
            _ => self.write(path),
        }
    }

    fn check_entry(&self, path: &str, data_bytes: usize) -> Result<(), AccessDenied> {
        if self.caller.may_write(PUBLIC_NAMESPACE, path) {
            return Ok(());
        }
        match path::split(path) {
            Some((directory, name)) if !self.caller.may_write(PUBLIC_NAMESPACE, directory) => {
                self.caller.check_entry(DirectoryEntry {
                    namespace: PUBLIC_NAMESPACE,
                    directory,
                    name,
                    data_bytes,
                    is_ephemeral: true,
                })
            }
            _ => self.caller.check_path(PUBLIC_NAMESPACE, path),
        }
    }

    fn set_acl(&self, path: Option<&str>) -> Result<(), AccessDenied> {
        self.write(path)?;
        match path {
            Some(path)
                if self.caller.is_guest() && (resources::is_top_directory(path) || resources::is_config_node(path)) =>
            {
                Err(self.reject_lock(path))
            }
            _ => Ok(()),
        }
    }

    fn reject_lock(&self, path: &str) -> AccessDenied {
        let reason = "an anonymous client must leave Dubbo's top directories and all configurations open to other \
                      clients; log in as a user of this server (`addauth digest USER:PASSWORD`) to protect the node";
        self.caller
            .reject("protect", path, AccessDenied::Forbidden(reason.to_owned()))
    }
}
