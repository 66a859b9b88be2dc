//! The tree that ZooKeeper clients see: the children of a node, and one node with its owner and its watchers.

pub(crate) mod permissions;

use std::sync::Arc;

use orana_access::{AccessDenied, Caller};
use orana_api::tree::{
    ChildNode, GetNode, ListNodes, Node, NodeAclEntry, NodeEncoding, NodeList, NodeStat, NodeWatchers,
};
use orana_api::{ProblemCode, message};
use orana_catalog::{ClientScope, ConfigId, View, read_tree_node, tree_data};
use orana_core::percent;
use orana_kernel::Blocking;
use orana_kernel::masking::sees_node_secrets;
use orana_kernel::search_words::SearchWords;
use orana_state::registration::PUBLIC_NAMESPACE;
use orana_state::{AclEntry, LeaseId, NodeRef, Permission, State, is_instance_node, path};
use orana_transport::{ApiError, ApiResult, shorten};

use crate::Diagnostics;
use crate::clients::{ClientTable, KnownClient};

const MAX_LISTED_WATCHERS: usize = 50;

/// The letters of ZooKeeper's shell.
const PERMISSION_LETTERS: [(Permission, char); 5] = [
    (Permission::Create, 'c'),
    (Permission::Delete, 'd'),
    (Permission::Read, 'r'),
    (Permission::Write, 'w'),
    (Permission::Admin, 'a'),
];

/// A node that the caller may read.
struct OpenNode<'s> {
    /// As stored.
    path: String,
    node: NodeRef<'s>,
}

/// The path of a request, without a slash at its end.
fn requested_path(path: Option<&str>) -> ApiResult<String> {
    let path = match path.unwrap_or_default().trim_end_matches('/') {
        "" => "/",
        path => path,
    };
    if !path::is_valid(path) {
        let reason = message!(InvalidNodePath, "expected a path such as `/dubbo/config`");
        return Err(ApiError::invalid("path", reason));
    }
    Ok(path.to_owned())
}

fn open_node<'s>(state: &'s State, shown: &str, caller: &Caller) -> ApiResult<OpenNode<'s>> {
    if !permissions::is_visible(caller, shown) {
        caller.check_reading(PUBLIC_NAMESPACE, shown)?;
    }
    let shown_path = || shorten(&shown);
    let path = permissions::stored_path(state, shown, caller).filter(|path| permissions::is_visible(caller, path));
    let Some((node, path)) = path.and_then(|path| Some((state.node(&path)?, path))) else {
        let cause = message!(UnknownNode, "there is no node `{path}`", path = shown_path());
        return Err(ApiError::not_found(cause));
    };
    if !permissions::is_readable(caller, node) {
        let cause = message!(
            ProtectedNode,
            "the ACL of `{path}` denies you read access; ask an administrator",
            path = shown_path()
        );
        caller.reject("access", shown, AccessDenied::Forbidden(cause.text.clone()));
        return Err(ApiError::new(ProblemCode::Forbidden, cause));
    }
    Ok(OpenNode { path, node })
}

fn describe_entry(entry: &AclEntry) -> NodeAclEntry {
    let id = match &*entry.scheme {
        // The rest is the hash of a password.
        "digest" => entry.id.split(':').next().unwrap_or_default(),
        _ => &entry.id,
    };
    let granted = PERMISSION_LETTERS
        .into_iter()
        .filter(|(permission, _)| entry.permissions & *permission as i32 != 0);
    NodeAclEntry {
        scheme: entry.scheme.to_string(),
        id: id.to_owned(),
        permissions: granted.map(|(_, letter)| letter).collect(),
    }
}

fn watchers(table: &ClientTable, path: &str) -> NodeWatchers {
    let watching: Vec<&KnownClient> = table.clients.iter().filter(|client| client.watches(path)).collect();
    let listed = watching.iter().take(MAX_LISTED_WATCHERS);
    NodeWatchers {
        total: watching.len(),
        clients: listed.map(|client| client.describe(None)).collect(),
    }
}

/// The lease that owns a node.
fn lease_of(node: NodeRef<'_>) -> Option<LeaseId> {
    match node.registration() {
        Some(registration) => registration.lease,
        None => Some(LeaseId(node.stat().ephemeral_owner)).filter(|lease| lease.0 != 0),
    }
}

impl<'s> OpenNode<'s> {
    fn visible_children(&self, caller: &Caller) -> Vec<NodeRef<'s>> {
        let sees_all = caller.sees_all_below(PUBLIC_NAMESPACE, &self.path);
        let parent = self.path.trim_end_matches('/');
        let is_visible =
            |child: &NodeRef<'_>| sees_all || permissions::is_visible(caller, &format!("{parent}/{}", child.name()));
        self.node.children().filter(is_visible).collect()
    }

    fn describe_child(&self, name: &str, child: NodeRef<'s>, caller: &Caller) -> ChildNode {
        let opened = OpenNode {
            path: format!("{}/{}", self.path.trim_end_matches('/'), child.name()),
            node: child,
        };
        ChildNode {
            name: name.to_owned(),
            children: permissions::is_readable(caller, child).then(|| opened.child_count(caller)),
            ephemeral: lease_of(child).is_some(),
        }
    }

    fn child_count(&self, caller: &Caller) -> usize {
        if caller.sees_all_below(PUBLIC_NAMESPACE, &self.path) {
            return self.node.stat().num_children as usize;
        }
        self.visible_children(caller).len()
    }

    /// What a ZooKeeper client reads.
    fn data(&self, state: &State) -> Vec<u8> {
        match self.node.registration() {
            Some(registration) => tree_data(state, &self.path, &registration),
            None => self.node.data().unwrap_or_default().to_vec(),
        }
    }

    fn stat(&self, data_length: usize, caller: &Caller) -> NodeStat {
        let stat = self.node.stat();
        NodeStat {
            czxid: format!("{:#x}", stat.czxid),
            mzxid: format!("{:#x}", stat.mzxid),
            pzxid: format!("{:#x}", stat.pzxid),
            ctime: stat.ctime,
            mtime: stat.mtime,
            version: stat.version,
            cversion: stat.cversion,
            aversion: stat.aversion,
            ephemeral_owner: lease_of(self.node).map(|lease| lease.to_string()),
            data_length,
            children: self.child_count(caller),
        }
    }

    /// The id of the service that the node lists, or those of service and instance that it stands for.
    fn service(&self, view: &View, data: &[u8]) -> Option<(String, Option<String>)> {
        let in_tree = view.services();
        let mut in_tree = in_tree.filter(|service| service.id.directory().namespace.is_public());
        let (directory, name) = path::split(&self.path)?;
        let is_registration = self.node.registration().is_some()
            || is_instance_node(directory, name, data, lease_of(self.node).is_some());
        let address = read_tree_node(directory, name, Some(data))
            .filter(|_| is_registration)
            .map(|(_, record)| record.normalized_address().into_owned());
        in_tree.find_map(|service| {
            let listing = &*service.id.directory().path;
            if listing == self.path {
                return Some((service.id.to_string(), None));
            }
            let address = address.as_ref().filter(|_| listing == directory)?;
            let mut instances = service.instances.iter();
            let has_instance = instances.any(|instance| instance.address == *address);
            has_instance.then(|| (service.id.to_string(), Some(address.to_string())))
        })
    }

    fn describe(&self, shown_path: String, table: ClientTable, view: &View, caller: &Caller) -> Node {
        let stored_data = self.data(permissions::tree_of(view.records()));
        let config = permissions::config_at(&self.path);
        let is_protected = config
            .as_ref()
            .is_some_and(|id| id.is_protected(permissions::tree_of(view.records())));
        let may_read = permissions::is_granted(caller, &self.path) && (!is_protected || caller.overrides_acls());
        let (data, encoding) = if may_read {
            permissions::shown_data(&stored_data, sees_node_secrets(caller, &self.path))
        } else {
            (String::new(), NodeEncoding::Redacted)
        };
        let owner = lease_of(self.node).and_then(|lease| table.clients.iter().find(|client| client.holds(lease)));
        let (service, instance) = self.service(view, &stored_data).unzip();
        Node {
            revision: view.revision,
            path: shown_path,
            data,
            encoding,
            stat: self.stat(stored_data.len(), caller),
            acl: self.node.acl().iter().map(describe_entry).collect(),
            owner: owner.map(|client| client.describe(None)),
            watchers: watchers(&table, &self.path),
            parent_watchers: if self.path == "/" {
                NodeWatchers::default()
            } else {
                watchers(&table, path::parent(&self.path))
            },
            unresponsive_members: table.unresponsive_members,
            service,
            instance: instance.flatten(),
            config: config.as_ref().map(ConfigId::to_name),
        }
    }
}

impl Diagnostics {
    /// Lists the children of a node of the tree.
    pub async fn list_nodes(self: &Arc<Self>, caller: &Caller, request: ListNodes) -> ApiResult<NodeList> {
        let path = requested_path(request.path.as_deref())?;
        let pages = self.kernel.pages(&request);
        self.run_job(caller, move |this, caller| {
            let records = this.kernel.records(caller);
            let state = permissions::tree_of(&records);
            let parent = open_node(state, &path, caller)?;
            let words = SearchWords::new(request.q.as_deref());
            let visible = parent.visible_children(caller);
            let mut hidden = 0;
            if caller.sees_all_below(PUBLIC_NAMESPACE, &parent.path) {
                hidden = parent.node.child_count().saturating_sub(visible.len());
            }
            let mut children = Vec::new();
            for child in visible {
                // The search must not find what the mask hides.
                let name = permissions::shown_name(&child.name(), sees_node_secrets(caller, &parent.path)).into_owned();
                if words.is_empty() || words.occur_in(&percent::decode(&name).unwrap_or(name.as_str().into())) {
                    children.push((name, child));
                }
            }
            children.sort_by(|(one, _), (other, _)| one.cmp(other));
            let selected = pages.describing(&children, |(name, child)| parent.describe_child(name, *child, caller))?;
            Ok(NodeList {
                page: selected.page,
                hidden,
                nodes: selected.rows,
            })
        })
        .await
    }

    /// Shows a node of the tree with its data, its ACL, its owner and its watchers.
    pub async fn get_node(self: &Arc<Self>, caller: &Caller, request: GetNode) -> ApiResult<Node> {
        let shown = requested_path(request.path.as_deref())?;
        // The members are asked only about a node that the caller may read.
        let wanted = shown.clone();
        let stored = self.run_job(caller, move |this, caller| {
            let records = this.kernel.records(caller);
            let state = permissions::tree_of(&records);
            open_node(state, &wanted, caller).map(|node| node.path)
        });
        let stored = stored.await?;
        let scope = ClientScope::Nodes(vec![stored.as_str().into(), path::parent(&stored).into()]);
        self.with_clients(caller, scope, move |table, view, caller| {
            let node = open_node(permissions::tree_of(view.records()), &shown, caller)?;
            Ok(node.describe(shown, table, view, caller))
        })
        .await
    }
}
