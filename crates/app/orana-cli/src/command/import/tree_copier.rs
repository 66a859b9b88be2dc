//! Copies nodes from one tree to another. Reads both, and writes only the differences.
//!
//! ```text
//!  pending paths ─▶ list (children, ACLs) ─▶ parts of 8 MB ─▶ compare ─▶ write ─▶ pending children
//!                                                                                └▶ stat_copier.rs
//! ```
//!
//! The pending nodes are a stack, so memory depends on the depth and the width of the tree, not on its size.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;

use orana_api::imports::RegistrationCopy;
use orana_wire::zookeeper::request::{CreateRequest, SetAclRequest, SetDataRequest};
use orana_wire::zookeeper::{Acl, ClientRequest, MultiOp, ServerReply, Stat};
use orana_zookeeper::{RawReply, ReplyError};

use super::destination::{
    BATCH_NODES, DestinationTree, SERVER_NODES, WriteOutcome, child_path, creation, is_ephemeral, read,
};
use super::live_copies::LiveCopies;
use super::old_clients::{OldClients, is_registration};
use super::report::{ImportAction, ImportReport};
use super::stat_copier::{CopiedContent, CopiedNode, StatCopier};
use super::stateful_clients::StatefulClients;
use super::zookeeper_session::{ImportSession, describe};
use crate::args::server_args::ServerArgs;
use crate::failure::CommandError;

/// Maximum size of the data that are in memory at once, unless one node has more.
const MAX_PART_BYTES: usize = 8 << 20;

pub(super) struct TreeCopier<'a> {
    pub(super) server: &'a ServerArgs,
    pub(super) source: ImportSession,
    pub(super) destination: DestinationTree,
    pub(super) live: LiveCopies,
    pub(super) stats: StatCopier,
    pub(super) clients: OldClients,
    /// The ephemeral nodes whose copies are removed when the current copy ends, unless they still exist. They stay
    /// here until the server has confirmed the removal, so a copy that fails loses none.
    pub(super) stale_ephemerals: HashSet<String>,
    pub(super) stateful_clients: StatefulClients,
    pub(super) report: ImportReport,
    /// Whether to set watches.
    pub(super) is_following: bool,
    /// Hashes of the paths that have watches.
    pub(super) watched: HashSet<u64>,
    /// Whether a copy has begun and not ended, so that nodes may lack their counters.
    pub(super) is_copying: bool,
}

/// A node that is to be compared.
pub(super) struct PendingNode {
    path: String,
    scope: Scope,
    /// False if it is known to be missing in the destination.
    may_exist: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
    /// The node and everything below it.
    Subtree,
    /// The node alone: it is above the wanted ones.
    Ancestor,
    /// The node and its new children, because a watch has fired.
    Changed,
}

/// A node of the source, without its data.
struct ListedNode {
    pending: PendingNode,
    stat: Stat,
    children: Vec<String>,
    /// None for ephemeral nodes.
    acl: Option<RawReply>,
}

/// What both trees contain.
struct NodeReplies {
    /// `None` if the node is ephemeral and has no data.
    data: Option<RawReply>,
    /// Data, ACL and children in the destination.
    existing: Option<((RawReply, RawReply), RawReply)>,
}

/// What is to be written for a node.
enum NodePlan<'r> {
    /// Neither the node nor its children.
    Skip,
    Unchanged(CopiedContent),
    /// A copy of a registration with this data.
    Register(&'r str),
    Create(MultiOp<'r>),
    Update(Vec<ClientRequest<'r>>),
}

/// A node of the destination.
struct ExistingNode<'r> {
    data: &'r [u8],
    acl: Vec<Acl<'r>>,
    stat: Stat,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum NodeChange {
    None,
    Create,
    Update {
        data: bool,
        acl: bool,
    },
    /// It was written in the destination by others.
    Keep,
}

/// `is_imported` tells whether the existing node is as an import has left it.
fn compare(data: &[u8], acl: &[Acl<'_>], existing: Option<&ExistingNode<'_>>, is_imported: bool) -> NodeChange {
    let Some(existing) = existing else {
        return NodeChange::Create;
    };
    // Curator writes the address of its host if there are no data.
    let is_filler =
        |data: &[u8]| data.is_empty() || std::str::from_utf8(data).is_ok_and(|text| text.parse::<IpAddr>().is_ok());
    let has_same_data = data == existing.data || (!is_imported && is_filler(data) && is_filler(existing.data));
    let has_same_acl = sorted(acl) == sorted(&existing.acl);
    match (has_same_data && has_same_acl, is_imported) {
        (true, _) => NodeChange::None,
        (false, true) => NodeChange::Update {
            data: !has_same_data,
            acl: !has_same_acl,
        },
        (false, false) => NodeChange::Keep,
    }
}

/// The order of the entries has no meaning.
fn sorted<'a>(acl: &'a [Acl<'_>]) -> Vec<(Option<&'a str>, Option<&'a str>, i32)> {
    let entries = acl
        .iter()
        .map(|entry| (entry.scheme.as_deref(), entry.id.as_deref(), entry.perms));
    let mut entries: Vec<_> = entries.collect();
    entries.sort_unstable();
    entries
}

/// Servers hide the passwords in the list of a node from clients that may not change it.
fn is_hidden(acl: &[Acl<'_>]) -> bool {
    acl.iter().any(|entry| {
        entry.scheme.as_deref() == Some("digest") && entry.id.as_deref().is_some_and(|id| id.ends_with(":x"))
    })
}

impl PendingNode {
    /// The nodes to start with: `paths` with everything below them, and the nodes above them.
    pub(super) fn roots(paths: &[String]) -> Vec<PendingNode> {
        let mut ancestors: Vec<&str> = Vec::new();
        for path in paths {
            let ends = path.match_indices('/').map(|(end, _)| end).filter(|end| *end > 0);
            ancestors.extend(ends.filter_map(|end| path.get(..end)));
        }
        // Parents come before their children.
        ancestors.sort_unstable();
        ancestors.dedup();
        ancestors.retain(|ancestor| !paths.iter().any(|path| path == ancestor));
        let ancestors = ancestors.into_iter().map(|path| (path, Scope::Ancestor));
        let nodes = ancestors.chain(paths.iter().map(|path| (path.as_str(), Scope::Subtree)));
        let pending = nodes.map(|(path, scope)| PendingNode {
            path: path.to_owned(),
            scope,
            may_exist: true,
        });
        pending.collect()
    }

    pub(super) fn changed(path: String) -> PendingNode {
        PendingNode {
            path,
            scope: Scope::Changed,
            may_exist: true,
        }
    }
}

fn hash(path: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    path.hash(&mut hasher);
    hasher.finish()
}

impl TreeCopier<'_> {
    /// Copies the pending nodes and everything that belongs to them.
    pub(super) async fn copy(&mut self, mut pending: Vec<PendingNode>) -> Result<(), CommandError> {
        self.is_copying = true;
        self.stats.clear();
        while !pending.is_empty() {
            let batch = pending.split_off(pending.len().saturating_sub(BATCH_NODES));
            let height = pending.len();
            self.stats.lower(height);
            let mut listed = self.list(batch).await?.into_iter().peekable();
            while listed.peek().is_some() {
                let (mut part, mut bytes) = (Vec::new(), 0);
                while let Some(node) = listed.next_if(|node| part.is_empty() || bytes + length(node) <= MAX_PART_BYTES)
                {
                    bytes += length(&node);
                    part.push(node);
                }
                pending.extend(self.copy_part(part, height).await?);
            }
            self.stats
                .complete(pending.len(), self.server, &mut self.destination, &mut self.report)
                .await?;
            if !self.destination.is_dry_run {
                self.live.renew_if_due(self.server).await?;
                self.destination.checkpoint.save_if_due(self.server).await?;
            }
            self.report.print_progress();
        }
        if !self.destination.is_dry_run {
            self.live.flush(self.server, &mut self.report).await?;
            self.remove_stale_copies().await?;
        }
        self.is_copying = false;
        Ok(())
    }

    /// Prepares a full copy. No watch reports the nodes that were deleted between two sessions, so every known
    /// ephemeral node counts as stale until it is found again.
    pub(super) fn start_over(&mut self) {
        self.watched.clear();
        self.stale_ephemerals.extend(self.clients.clear());
    }

    async fn remove_stale_copies(&mut self) -> Result<(), CommandError> {
        let deleted = self.find_deleted_ephemerals().await?;
        for path in &deleted {
            // Only the path matters, but outside Dubbo's directories the data must look like an instance.
            let copy = RegistrationCopy::ZooKeeper {
                path: path.clone(),
                data: r#"{"address":"","port":0}"#.to_owned(),
            };
            self.live.remove(self.server, copy, &mut self.report).await?;
        }
        self.live.flush(self.server, &mut self.report).await?;
        self.stale_ephemerals.retain(|path| !deleted.contains(path));
        Ok(())
    }

    /// Asks the source about each stale node, because a copy also misses the nodes below a directory that it cannot
    /// read or write. Those remain stale, so they are checked again after the next copy.
    async fn find_deleted_ephemerals(&self) -> Result<HashSet<String>, CommandError> {
        let stale = Vec::from_iter(&self.stale_ephemerals);
        let mut deleted = HashSet::new();
        for paths in stale.chunks(BATCH_NODES) {
            let requests = paths.iter().map(|path| ClientRequest::Exists(read(path, false)));
            let replies = self.source.exchange(&requests.collect::<Vec<_>>()).await?;
            for (&path, reply) in paths.iter().zip(&replies) {
                let is_deleted = match reply.result() {
                    Ok(ServerReply::Stat(stat)) => !is_ephemeral(&stat),
                    other => matches!(other, Err(ReplyError::NoNode)),
                };
                if is_deleted {
                    deleted.insert(path.clone());
                }
            }
        }
        Ok(deleted)
    }

    /// Reads everything but the data, whose size is known afterwards.
    async fn list(&mut self, batch: Vec<PendingNode>) -> Result<Vec<ListedNode>, CommandError> {
        let requests = batch.iter().flat_map(|node| {
            let watch = self.is_following && node.scope != Scope::Ancestor;
            [
                ClientRequest::GetChildren2(read(&node.path, watch)),
                ClientRequest::GetAcl(Some(node.path.as_str().into())),
            ]
        });
        let mut replies = self.source.exchange(&requests.collect::<Vec<_>>()).await?.into_iter();
        let (mut listed, mut vanished) = (Vec::with_capacity(batch.len()), Vec::new());
        for pending in batch {
            let (Some(children), Some(acl)) = (replies.next(), replies.next()) else {
                break;
            };
            let (names, stat) = match children.result() {
                Ok(ServerReply::ChildrenStat(names, stat)) => (names, stat),
                Err(ReplyError::NoNode) => {
                    self.watched.remove(&hash(&pending.path));
                    match pending.scope {
                        Scope::Changed => vanished.push(pending.path),
                        // It has vanished since its parent was read.
                        _ if pending.path != "/" && !pending.may_exist => {}
                        _ => self
                            .report
                            .fail(&pending.path, "it does not exist in the other registry"),
                    }
                    continue;
                }
                Err(error) => {
                    self.report.fail(&pending.path, &describe(error));
                    continue;
                }
                Ok(_) => continue,
            };
            let children: Vec<String> = names.into_iter().map(|name| name.into_owned()).collect();
            if pending.scope != Scope::Ancestor
                && let Some(warning) = self.stateful_clients.inspect(&pending.path, &children)
            {
                self.report.note(&warning);
            }
            let acl = match (is_ephemeral(&stat), acl.result()) {
                (true, _) => None,
                (false, Ok(_)) => Some(acl),
                (false, Err(error)) => {
                    self.report.fail(&pending.path, &describe(error));
                    continue;
                }
            };
            listed.push(ListedNode {
                pending,
                stat,
                children,
                acl,
            });
        }
        self.remove(vanished).await?;
        Ok(listed)
    }

    /// These nodes do not exist in the source any more.
    async fn remove(&mut self, paths: Vec<String>) -> Result<(), CommandError> {
        let mut nodes = Vec::new();
        for path in paths {
            if self.clients.remove(&path) || self.stale_ephemerals.contains(&path) {
                self.stale_ephemerals.insert(path);
            } else {
                nodes.push(path)
            }
        }
        if nodes.is_empty() || self.destination.checkpoint.is_empty() {
            Ok(())
        } else {
            self.destination
                .remove_imported(nodes, &mut self.report)
                .await
                .map(drop)
        }
    }

    /// Compares and writes nodes. Returns their children that are to be copied. Those will be on the stack of
    /// pending nodes from `height` on.
    async fn copy_part(&mut self, nodes: Vec<ListedNode>, height: usize) -> Result<Vec<PendingNode>, CommandError> {
        let replies = self.read_part(&nodes).await?;
        let mut plans = Vec::with_capacity(nodes.len());
        for (node, replies) in nodes.iter().zip(&replies) {
            plans.push((node, replies, self.plan(node, replies)));
        }
        let creations = plans.iter().filter_map(|(.., plan)| match plan {
            NodePlan::Create(creation) => Some(creation.clone()),
            _ => None,
        });
        let mut created = self
            .destination
            .create(&creations.collect::<Vec<_>>())
            .await?
            .into_iter();
        let updates = plans.iter().flat_map(|(.., plan)| match plan {
            NodePlan::Update(writes) => writes.as_slice(),
            _ => &[],
        });
        let mut updated = self
            .destination
            .update(&updates.cloned().collect::<Vec<_>>())
            .await?
            .into_iter();

        let (mut children, mut vanished) = (Vec::new(), Vec::new());
        for (node, replies, plan) in plans {
            let path = node.pending.path.as_str();
            let mut write = |action, outcome: Option<WriteOutcome>| match outcome.flatten() {
                None => self.report.count(action, path).map(|()| Some(CopiedContent::Written)),
                Some(error) => {
                    self.report.fail(path, &describe(error));
                    Ok(None)
                }
            };
            // `None` if the destination has no node below which the children could be.
            let content = match plan {
                NodePlan::Skip => None,
                NodePlan::Unchanged(content) => Some(content),
                NodePlan::Register(data) => {
                    self.report.count(ImportAction::Register, path)?;
                    if !self.destination.is_dry_run {
                        let copy = RegistrationCopy::ZooKeeper {
                            path: path.to_owned(),
                            data: data.to_owned(),
                        };
                        self.live.insert(self.server, copy, &mut self.report).await?;
                    }
                    None
                }
                NodePlan::Create(_) => write(ImportAction::Create, created.next())?,
                NodePlan::Update(writes) => {
                    let outcomes = updated.by_ref().take(writes.len());
                    let written = write(ImportAction::Update, outcomes.reduce(|one, other| one.or(other)))?;
                    written.or(Some(CopiedContent::Other))
                }
            };
            if let Some(content) = content {
                let copied = CopiedNode {
                    path: path.to_owned(),
                    original: original_stat(node, replies),
                    content,
                };
                self.stats.insert(height, copied);
                self.find_children(node, replies, &mut children, &mut vanished);
            }
        }
        self.remove(vanished).await?;
        Ok(children)
    }

    /// Reads the data of the nodes, and everything about those that may exist in the destination.
    async fn read_part(&mut self, nodes: &[ListedNode]) -> Result<Vec<NodeReplies>, CommandError> {
        // The stat does not tell null from empty data.
        let has_data = |node: &ListedNode| self.is_following || node.stat.data_length > 0 || !is_ephemeral(&node.stat);
        let may_exist = |node: &ListedNode| node.pending.may_exist && !is_ephemeral(&node.stat);
        let source = nodes.iter().filter(|node| has_data(node)).map(|node| {
            let watch = self.is_following && node.pending.scope != Scope::Ancestor;
            ClientRequest::GetData(read(&node.pending.path, watch))
        });
        let source: Vec<_> = source.collect();
        let destination = nodes.iter().filter(|node| may_exist(node)).flat_map(|node| {
            let path = node.pending.path.as_str();
            [
                ClientRequest::GetData(read(path, false)),
                ClientRequest::GetAcl(Some(path.into())),
                ClientRequest::GetChildren2(read(path, false)),
            ]
        });
        let destination: Vec<_> = destination.collect();
        let (source, destination) = tokio::try_join!(
            self.source.exchange(&source),
            self.destination.session.exchange(&destination),
        )?;
        let (mut source, mut destination) = (source.into_iter(), destination.into_iter());
        let replies = nodes.iter().map(|node| NodeReplies {
            data: if has_data(node) { source.next() } else { None },
            existing: if may_exist(node) {
                destination.next().zip(destination.next()).zip(destination.next())
            } else {
                None
            },
        });
        Ok(replies.collect())
    }

    /// Decides what is to be written for a node.
    fn plan<'r>(&mut self, node: &'r ListedNode, replies: &'r NodeReplies) -> NodePlan<'r> {
        let path = node.pending.path.as_str();
        let data = match replies.data.as_ref().map(RawReply::result) {
            Some(Ok(ServerReply::Data(data, _))) => data,
            None | Some(Ok(_)) => Some(&[][..]),
            // Its parent has changed, too, so this is noticed if the import follows.
            Some(Err(ReplyError::NoNode)) => return NodePlan::Skip,
            Some(Err(error)) => {
                self.report.fail(path, &describe(error));
                return NodePlan::Skip;
            }
        };
        if is_ephemeral(&node.stat) {
            let data = data.unwrap_or_default();
            self.clients.insert(path, data, node.stat.ephemeral_owner);
            self.stale_ephemerals.remove(path);
            if is_registration(path, data) {
                let Ok(data) = str::from_utf8(data) else {
                    self.report
                        .fail(path, "the data of this registration is not valid UTF-8");
                    return NodePlan::Skip;
                };
                return NodePlan::Register(data);
            }
            self.report.other_ephemerals += 1;
            return NodePlan::Skip;
        }
        let Some(Ok(ServerReply::Acl(acl, _))) = node.acl.as_ref().map(RawReply::result) else {
            return NodePlan::Skip;
        };
        if is_hidden(&acl) {
            let reason = "only its owner can read its ACL; give the user in the address, as in \
                          `zookeeper://USER:PASSWORD@HOST`";
            self.report.fail(path, reason);
            return NodePlan::Skip;
        }
        let existing = match &replies.existing {
            None => None,
            Some(((data, acl), _)) => match (data.result(), acl.result()) {
                (Ok(ServerReply::Data(data, stat)), Ok(ServerReply::Acl(acl, _))) => Some(ExistingNode {
                    data: data.unwrap_or_default(),
                    acl,
                    stat,
                }),
                (Err(error), _) | (_, Err(error)) if error != ReplyError::NoNode => {
                    let reason = format!("it exists here, but {}", describe(error));
                    self.report.fail(path, &reason);
                    return NodePlan::Skip;
                }
                _ => None,
            },
        };
        let is_imported = existing
            .as_ref()
            .is_some_and(|existing| self.destination.checkpoint.is_imported(&existing.stat));
        let change = compare(data.unwrap_or_default(), &acl, existing.as_ref(), is_imported);
        let path = || Some(path.into());
        match (change, existing) {
            (NodeChange::Create, _) | (_, None) => {
                let create = CreateRequest {
                    path: path(),
                    data,
                    acl: Some(acl),
                    flags: 0,
                    ttl: None,
                };
                NodePlan::Create(creation(create, &node.stat))
            }
            (NodeChange::Update { data: false, .. }, Some(existing)) => {
                let version = existing.stat.aversion;
                NodePlan::Update(vec![set_acl(path(), acl, version)])
            }
            (
                NodeChange::Update {
                    data: true,
                    acl: has_new_acl,
                },
                Some(existing),
            ) => {
                let mut writes = vec![ClientRequest::SetData(SetDataRequest {
                    path: path(),
                    data,
                    version: existing.stat.version,
                })];
                if has_new_acl {
                    writes.push(set_acl(path(), acl, existing.stat.aversion));
                }
                NodePlan::Update(writes)
            }
            (NodeChange::None, Some(existing)) => {
                self.report.count_unchanged();
                NodePlan::Unchanged(CopiedContent::Equal(existing.stat.mzxid))
            }
            (NodeChange::Keep, _) => {
                // The root belongs to the server.
                if node.pending.path != "/" {
                    self.report.keep(&node.pending.path);
                }
                NodePlan::Unchanged(CopiedContent::Other)
            }
        }
    }

    /// Finds the children of a node that are to be copied, and those that exist only in the destination.
    fn find_children(
        &mut self,
        node: &ListedNode,
        replies: &NodeReplies,
        pending: &mut Vec<PendingNode>,
        vanished: &mut Vec<String>,
    ) {
        let parent = node.pending.path.as_str();
        if node.pending.scope == Scope::Ancestor {
            return;
        }
        if self.is_following {
            self.watched.insert(hash(parent));
        }
        let existing = match replies.existing.as_ref().map(|(_, children)| children.result()) {
            Some(Ok(ServerReply::ChildrenStat(names, _))) => names,
            _ => Vec::new(),
        };
        let existing: HashSet<&str> = existing.iter().map(|name| &**name).collect();
        if !existing.is_empty() {
            let names: HashSet<&str> = node.children.iter().map(String::as_str).collect();
            vanished.extend(existing.difference(&names).map(|name| child_path(parent, name)));
        }
        for name in &node.children {
            let path = child_path(parent, name);
            let is_new = node.pending.scope == Scope::Subtree || !self.watched.contains(&hash(&path));
            if is_new && path != SERVER_NODES {
                pending.push(PendingNode {
                    path,
                    scope: Scope::Subtree,
                    may_exist: existing.contains(name.as_str()),
                });
            }
        }
        vanished.retain(|path| path != SERVER_NODES);
    }
}

/// The node can change between two reads. So the version is the one of the data that were read, and the counter
/// the one of the list of children.
fn original_stat(node: &ListedNode, replies: &NodeReplies) -> Stat {
    match replies.data.as_ref().map(RawReply::result) {
        Some(Ok(ServerReply::Data(_, of_data))) => Stat {
            cversion: node.stat.cversion,
            num_children: node.stat.num_children,
            ..of_data
        },
        _ => node.stat,
    }
}

fn set_acl<'r>(path: Option<std::borrow::Cow<'r, str>>, acl: Vec<Acl<'r>>, version: i32) -> ClientRequest<'r> {
    ClientRequest::SetAcl(SetAclRequest {
        path,
        acl: Some(acl),
        version,
    })
}

fn length(node: &ListedNode) -> usize {
    usize::try_from(node.stat.data_length).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn existing(data: &'static [u8], acl: Vec<Acl<'static>>) -> ExistingNode<'static> {
        ExistingNode {
            data,
            acl,
            stat: Stat::default(),
        }
    }

    #[test]
    fn only_imported_nodes_are_updated() {
        let open = || vec![Acl::open_unsafe()];
        let owned = vec![Acl::new(1, "world", "anyone"), Acl::new(31, "digest", "a:b")];
        let reversed = owned.iter().cloned().rev().collect();
        let change = |existing: &ExistingNode<'_>, is_imported| compare(b"new", &owned, Some(existing), is_imported);
        assert_eq!(compare(b"new", &owned, None, false), NodeChange::Create);
        assert_eq!(change(&existing(b"new", reversed), false), NodeChange::None);
        assert_eq!(change(&existing(b"old", owned.clone()), false), NodeChange::Keep);
        let update = |data, acl| NodeChange::Update { data, acl };
        assert_eq!(change(&existing(b"old", owned.clone()), true), update(true, false));
        assert_eq!(change(&existing(b"new", open()), true), update(false, true));
        let filled = existing(b"10.0.0.1", open());
        assert_eq!(compare(b"10.0.0.2", &open(), Some(&filled), false), NodeChange::None);
        assert_eq!(compare(b"10.0.0.2", &open(), Some(&filled), true), update(true, false));
    }

    #[test]
    fn the_nodes_above_the_wanted_ones_come_first() {
        let paths = ["/dubbo/config".to_owned(), "/dubbo/mapping".to_owned(), "/a".to_owned()];
        let roots = PendingNode::roots(&paths);
        let roots: Vec<_> = roots
            .iter()
            .map(|node| (node.path.as_str(), node.scope == Scope::Subtree))
            .collect();
        let expected = [
            ("/dubbo", false),
            ("/dubbo/config", true),
            ("/dubbo/mapping", true),
            ("/a", true),
        ];
        assert_eq!(roots, expected);
    }

    #[test]
    fn hidden_passwords_are_noticed() {
        assert!(is_hidden(&[Acl::new(1, "digest", "ann:x")]));
        assert!(!is_hidden(&[Acl::open_unsafe(), Acl::new(31, "digest", "ann:aGFzaA=")]));
    }
}
