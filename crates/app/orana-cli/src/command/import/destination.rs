//! The tree to which nodes are copied. Remembers in the checkpoint what it writes, and removes only that.

use orana_wire::zookeeper::request::{CreateRequest, PathAndVersion, PathAndWatch};
use orana_wire::zookeeper::{ClientRequest, MultiOp, MultiResult, ServerReply, Stat};
use orana_zookeeper::{RawReply, ReplyError};

use super::checkpoint::ImportCheckpoint;
use super::report::{ImportAction, ImportReport};
use super::zookeeper_session::{ImportSession, describe};
use crate::failure::CommandError;

/// Number of nodes in one request, and of requests that wait for replies.
pub(super) const BATCH_NODES: usize = 500;
/// Maximum size of a transaction. Servers accept 1 MB.
const MAX_MULTI_BYTES: usize = 600 << 10;
/// Where servers keep data of their own.
pub(super) const SERVER_NODES: &str = "/zookeeper";

pub(super) struct DestinationTree {
    pub(super) session: ImportSession,
    pub(super) checkpoint: ImportCheckpoint,
    pub(super) is_dry_run: bool,
}

/// `None` if the write was successful.
pub(super) type WriteOutcome = Option<ReplyError>;

/// The path of a child.
pub(super) fn child_path(parent: &str, name: &str) -> String {
    format!("{}/{name}", parent.trim_end_matches('/'))
}

impl DestinationTree {
    /// Creates nodes. Parents must come before their children.
    pub(super) async fn create(&mut self, nodes: &[MultiOp<'_>]) -> Result<Vec<WriteOutcome>, CommandError> {
        if self.is_dry_run || nodes.is_empty() {
            return Ok(vec![None; nodes.len()]);
        }
        let mut transactions = Vec::new();
        let (mut rest, mut bytes, mut count) = (nodes, 0, 0);
        for node in nodes {
            let size = size(node);
            if count > 0 && (bytes + size > MAX_MULTI_BYTES || count == BATCH_NODES) {
                let (part, remaining) = rest.split_at(count);
                transactions.push(part);
                (rest, bytes, count) = (remaining, 0, 0);
            }
            (bytes, count) = (bytes + size, count + 1);
        }
        transactions.push(rest);
        let requests: Vec<_> = transactions
            .iter()
            .map(|part| ClientRequest::Multi(part.to_vec()))
            .collect();
        let replies = self.session.exchange(&requests).await?;
        let mut outcomes = Vec::with_capacity(nodes.len());
        for (part, reply) in transactions.into_iter().zip(&replies) {
            match self.read_transaction(part.len(), reply) {
                true => outcomes.resize(outcomes.len() + part.len(), None),
                // One node was rejected, so none was created. Alone, the others succeed.
                false => outcomes.extend(self.create_alone(part).await?),
            }
        }
        Ok(outcomes)
    }

    /// Returns false if the transaction had no effect.
    fn read_transaction(&mut self, count: usize, reply: &RawReply) -> bool {
        let Ok(ServerReply::Multi(results)) = reply.result() else {
            return false;
        };
        let created = results.iter().filter_map(|result| match result {
            MultiResult::Create2 { stat, .. } => Some(stat.czxid),
            _ => None,
        });
        let created: Vec<i64> = created.collect();
        if created.len() == count {
            created.iter().for_each(|zxid| self.checkpoint.insert(*zxid));
        }
        created.len() == count
    }

    async fn create_alone(&mut self, nodes: &[MultiOp<'_>]) -> Result<Vec<WriteOutcome>, CommandError> {
        let requests = nodes.iter().map(|node| match node.clone() {
            MultiOp::CreateContainer(create) => ClientRequest::CreateContainer(create),
            MultiOp::CreateTtl(create) => ClientRequest::CreateTtl(create),
            MultiOp::Create(create) | MultiOp::Create2(create) => ClientRequest::Create2(create),
            // No other operation creates a node.
            _ => ClientRequest::Ping,
        });
        let replies = self.session.exchange(&requests.collect::<Vec<_>>()).await?;
        let outcomes = replies.iter().map(|reply| match reply.result() {
            Ok(ServerReply::PathStat(_, stat)) => {
                self.checkpoint.insert(stat.czxid);
                None
            }
            Ok(_) => None,
            Err(ReplyError::NodeExists) => None,
            Err(error) => Some(error),
        });
        Ok(outcomes.collect())
    }

    /// Writes data and ACLs of nodes that exist.
    pub(super) async fn update(&mut self, writes: &[ClientRequest<'_>]) -> Result<Vec<WriteOutcome>, CommandError> {
        if self.is_dry_run || writes.is_empty() {
            return Ok(vec![None; writes.len()]);
        }
        let replies = self.session.exchange(writes).await?;
        let outcomes = writes.iter().zip(&replies).map(|(write, reply)| match reply.result() {
            Ok(ServerReply::Stat(stat)) => {
                if matches!(write, ClientRequest::SetData(_)) {
                    self.checkpoint.insert(stat.mzxid);
                }
                None
            }
            Ok(_) => None,
            Err(error) => Some(error),
        });
        Ok(outcomes.collect())
    }

    /// Removes the nodes at and below `roots` that were imported and not changed since. Returns the number of
    /// changed ones, which stay, and those above them.
    pub(super) async fn remove_imported(
        &mut self,
        roots: Vec<String>,
        report: &mut ImportReport,
    ) -> Result<usize, CommandError> {
        let (mut pending, mut imported, mut kept) = (roots, Vec::new(), 0);
        while !pending.is_empty() {
            let batch = pending.split_off(pending.len().saturating_sub(BATCH_NODES));
            let requests: Vec<_> = batch
                .iter()
                .map(|path| ClientRequest::GetChildren2(read(path, false)))
                .collect();
            let replies = self.session.exchange(&requests).await?;
            for (path, reply) in batch.iter().zip(&replies) {
                let (names, stat) = match reply.result() {
                    Ok(ServerReply::ChildrenStat(names, stat)) => (names, stat),
                    Err(error) if error != ReplyError::NoNode => {
                        report.fail(path, &describe(error));
                        continue;
                    }
                    _ => continue,
                };
                let children = names.iter().map(|name| child_path(path, name));
                pending.extend(children.filter(|child| child != SERVER_NODES));
                if self.checkpoint.is_imported(&stat) {
                    imported.push((path.clone(), stat.version));
                }
            }
        }
        // Each node was found after its parent.
        for batch in imported.rchunks(BATCH_NODES) {
            let nodes = batch.iter().rev();
            if !self.is_dry_run {
                let requests: Vec<_> = nodes.clone().map(delete).collect();
                let replies = self.session.exchange(&requests).await?;
                for ((path, _), reply) in nodes.zip(&replies) {
                    match reply.result() {
                        Ok(_) => report.count(ImportAction::Remove, path)?,
                        Err(ReplyError::NoNode) => {}
                        Err(ReplyError::NotEmpty | ReplyError::BadVersion) => kept += 1,
                        Err(error) => report.fail(path, &describe(error)),
                    }
                }
            } else {
                for (path, _) in nodes {
                    report.count(ImportAction::Remove, path)?;
                }
            }
        }
        Ok(kept)
    }
}

pub(super) fn read(path: &str, watch: bool) -> PathAndWatch<'_> {
    PathAndWatch {
        path: Some(path.into()),
        watch,
    }
}

fn delete((path, version): &(String, i32)) -> ClientRequest<'_> {
    ClientRequest::Delete(PathAndVersion {
        path: Some(path.as_str().into()),
        version: *version,
    })
}

fn size(node: &MultiOp<'_>) -> usize {
    let path = node.path().map_or(0, str::len);
    match node {
        MultiOp::Create(create)
        | MultiOp::Create2(create)
        | MultiOp::CreateContainer(create)
        | MultiOp::CreateTtl(create) => path + create.data.map_or(0, <[u8]>::len) + acl_size(create) + 64,
        _ => path + 64,
    }
}

fn acl_size(create: &CreateRequest<'_>) -> usize {
    create.acl.as_ref().map_or(0, |acl| 64 * acl.len())
}

/// The operation that creates a node of the same kind as one with this stat.
pub(super) fn creation<'a>(mut create: CreateRequest<'a>, original: &Stat) -> MultiOp<'a> {
    /// The owner of a container.
    const CONTAINER: i64 = i64::MIN;
    /// The first byte of the owner of a node with a time to live, which follows.
    const TTL_TYPE: u64 = 0xff;
    match original.ephemeral_owner {
        CONTAINER => {
            create.flags = 4;
            MultiOp::CreateContainer(create)
        }
        owner if (owner as u64) >> 56 == TTL_TYPE => {
            create.flags = 5;
            create.ttl = Some(owner & 0x00ff_ffff_ffff_ffff);
            MultiOp::CreateTtl(create)
        }
        _ => MultiOp::Create2(create),
    }
}

/// Whether the node belongs to a session.
pub(super) fn is_ephemeral(stat: &Stat) -> bool {
    stat.ephemeral_owner != 0 && stat.ephemeral_owner != i64::MIN && (stat.ephemeral_owner as u64) >> 56 != 0xff
}
