//! Gives copied nodes the sequence counters, versions and times of their originals.
//!
//! Each child that the import creates advances the counter of its parent. So a node waits here until everything
//! below it is copied.

use orana_api::imports::{ImportStats, ImportedStats, NodeStatCopy, OriginalStat};
use orana_core::Timestamp;
use orana_wire::zookeeper::{ClientRequest, ServerReply, Stat};
use orana_zookeeper::ReplyError;

use super::destination::{BATCH_NODES, DestinationTree, read};
use super::report::ImportReport;
use super::zookeeper_session::describe;
use crate::args::server_args::{CHANGE_TIMEOUT, ServerArgs};
use crate::failure::CommandError;

/// Maximum size of the paths in one request, unless one path has more.
const MAX_REQUEST_BYTES: usize = 400 << 10;

/// A node that exists in both trees.
pub(super) struct CopiedNode {
    pub(super) path: String,
    /// Its stat in the source.
    pub(super) original: Stat,
    pub(super) content: CopiedContent,
}

/// How data and ACL in the destination relate to those in the source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CopiedContent {
    /// The import has just written them.
    Written,
    /// They were equal when the node had this `mzxid`.
    Equal(i64),
    /// The destination keeps its own.
    Other,
}

pub(super) struct StatCopier {
    /// The address of the other registry.
    source: String,
    /// Each node with the height of the stack of pending nodes at which its descendants begin. Heights ascend.
    waiting: Vec<(usize, CopiedNode)>,
    /// Nodes whose descendants are copied.
    ready: Vec<CopiedNode>,
}

/// The number of the next sequential child. ZooKeeper counts the children that were ever created, and reports
/// twice that number minus the present children as `cversion`, which can overflow.
fn counter(stat: &Stat) -> i32 {
    let twice = stat.cversion.wrapping_add(stat.num_children).cast_unsigned();
    twice.div_ceil(2).cast_signed()
}

/// What the copy lacks; `None` if nothing. `is_imported` tells whether the copy is as an import has left it.
fn difference(node: &CopiedNode, copy: &Stat, is_imported: bool) -> Option<NodeStatCopy> {
    let original = &node.original;
    let follows_original = match node.content {
        _ if node.path == "/" => false,
        CopiedContent::Written => is_imported,
        // Clients can raise the version with the same data. It must not go back then.
        CopiedContent::Equal(mzxid) => mzxid == copy.mzxid && (is_imported || original.version >= copy.version),
        CopiedContent::Other => false,
    };
    let history = |stat: &Stat| (stat.version, stat.aversion, stat.ctime, stat.mtime);
    let lacks_history = follows_original && history(original) != history(copy);
    if !lacks_history && counter(original) <= counter(copy) {
        return None;
    }
    Some(NodeStatCopy {
        path: node.path.clone(),
        counter: counter(original),
        original: lacks_history.then_some(OriginalStat {
            expected_mzxid: copy.mzxid,
            version: original.version,
            aversion: original.aversion,
            ctime: Timestamp::from_millis(original.ctime),
            mtime: Timestamp::from_millis(original.mtime),
        }),
    })
}

/// Sends counters, versions or times to the server.
pub(super) async fn send_stats(server: &ServerArgs, request: &ImportStats) -> Result<ImportedStats, CommandError> {
    let response = server.api(CHANGE_TIMEOUT)?.send(request).await;
    response.map_err(|error| match CommandError::from(error) {
        CommandError::Message(kind, mut message) => {
            message.text = format!("the server cannot keep counters, versions and times: {message}");
            CommandError::Message(kind, message)
        }
        other => other,
    })
}

impl StatCopier {
    pub(super) fn new(source: &str) -> StatCopier {
        StatCopier {
            source: source.to_owned(),
            waiting: Vec::new(),
            ready: Vec::new(),
        }
    }

    fn request(&self, nodes: Vec<NodeStatCopy>) -> ImportStats {
        ImportStats {
            source: self.source.clone(),
            nodes,
            configs: Vec::new(),
        }
    }

    /// Fails if the server would reject the stats. A tree without its counters is worse than none.
    pub(super) async fn check_server(&self, server: &ServerArgs) -> Result<(), CommandError> {
        send_stats(server, &self.request(Vec::new())).await.map(drop)
    }

    /// Forgets the nodes of a copy that has failed.
    pub(super) fn clear(&mut self) {
        self.waiting.clear();
        self.ready.clear();
    }

    /// Adds a node whose children will be on the stack of pending nodes from `height` on.
    pub(super) fn insert(&mut self, height: usize, node: CopiedNode) {
        if node.original.num_children == 0 {
            self.ready.push(node);
        } else {
            self.waiting.push((height, node));
        }
    }

    /// The stack was cut to `height`. The children of the nodes that were taken will be there.
    pub(super) fn lower(&mut self, height: usize) {
        let higher = self.waiting.iter_mut().rev().take_while(|(own, _)| *own > height);
        higher.for_each(|(own, _)| *own = height);
    }

    /// The nodes that have no descendant in a stack of this height.
    fn take_ready(&mut self, height: usize) -> Vec<CopiedNode> {
        while let Some((_, node)) = self.waiting.pop_if(|(own, _)| *own >= height) {
            self.ready.push(node);
        }
        std::mem::take(&mut self.ready)
    }

    /// Completes the nodes that have no descendant in the stack of pending nodes, which has this height.
    pub(super) async fn complete(
        &mut self,
        height: usize,
        server: &ServerArgs,
        destination: &mut DestinationTree,
        report: &mut ImportReport,
    ) -> Result<(), CommandError> {
        let nodes = self.take_ready(height);
        if destination.is_dry_run {
            return Ok(());
        }
        for batch in nodes.chunks(BATCH_NODES) {
            let mut differences = compare(batch, destination, report).await?.into_iter().peekable();
            while differences.peek().is_some() {
                let mut part: Vec<NodeStatCopy> = Vec::new();
                let mut bytes = 0;
                while let Some(node) = differences.next_if(|_| bytes < MAX_REQUEST_BYTES) {
                    bytes += node.path.len();
                    part.push(node);
                }
                let response = send_stats(server, &self.request(part)).await?;
                if let Some(zxid) = response.zxid {
                    destination.checkpoint.insert(zxid);
                }
                for rejected in response.rejected {
                    report.fail(&rejected.name, &format!("versions and times: {}", rejected.reason));
                }
            }
            // The session may be at another member than the API, and must not read the previous versions.
            destination.session.synchronize().await?;
        }
        Ok(())
    }
}

/// Reads the stats of the copies, and returns what they lack.
async fn compare(
    nodes: &[CopiedNode],
    destination: &mut DestinationTree,
    report: &mut ImportReport,
) -> Result<Vec<NodeStatCopy>, CommandError> {
    let requests = nodes.iter().map(|node| ClientRequest::Exists(read(&node.path, false)));
    let replies = destination.session.exchange(&requests.collect::<Vec<_>>()).await?;
    let mut differences = Vec::new();
    for (node, reply) in nodes.iter().zip(&replies) {
        match reply.result() {
            Ok(ServerReply::Stat(copy)) => {
                let is_imported = destination.checkpoint.is_imported(&copy);
                if node.content == CopiedContent::Written && !is_imported {
                    report.fail(&node.path, "a client has written it here during the import");
                }
                differences.extend(difference(node, &copy, is_imported));
            }
            // A client has deleted it, with its counter.
            Err(ReplyError::NoNode) => {}
            Err(error) => report.fail(&node.path, &describe(error)),
            Ok(_) => report.fail(&node.path, "the server did not respond with its stat"),
        }
    }
    Ok(differences)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stat(created: i32, num_children: i32, version: i32) -> Stat {
        Stat {
            cversion: created.wrapping_mul(2).wrapping_sub(num_children),
            num_children,
            version,
            mzxid: 9,
            ..Stat::default()
        }
    }

    fn node(path: &str, original: Stat, content: CopiedContent) -> CopiedNode {
        CopiedNode {
            path: path.to_owned(),
            original,
            content,
        }
    }

    #[test]
    fn the_counter_follows_from_the_version_and_the_number_of_children() {
        // The second one is the root of a new server.
        for (created, children) in [(0, 0), (0, 1), (3, 3), (3, 1), (3, 0), (1 << 30, 5), (i32::MAX, 0)] {
            assert_eq!(counter(&stat(created, children, 0)), created, "{created} {children}");
        }
    }

    #[test]
    fn each_copy_gets_the_counter_and_only_an_unchanged_one_the_version() {
        use CopiedContent::{Equal, Other, Written};
        let lacks = |content, copy: Stat, is_imported| {
            let found = difference(&node("/a", stat(3, 1, 5), content), &copy, is_imported)?;
            Some((found.counter, found.original.map(|original| original.version)))
        };
        assert_eq!(lacks(Written, stat(1, 1, 0), true), Some((3, Some(5))));
        assert_eq!(lacks(Written, stat(1, 1, 0), false), Some((3, None)));
        assert_eq!(lacks(Other, stat(1, 1, 0), true), Some((3, None)));
        assert_eq!(lacks(Equal(9), stat(3, 0, 5), true), None);
        assert_eq!(lacks(Equal(9), stat(3, 1, 4), false), Some((3, Some(5))));
        assert_eq!(lacks(Equal(8), stat(3, 1, 4), false), None);
        // The original was deleted and created again, or a client has raised the version here.
        assert_eq!(lacks(Equal(9), stat(7, 1, 6), true), Some((3, Some(5))));
        assert_eq!(lacks(Equal(9), stat(7, 1, 6), false), None);
    }

    #[test]
    fn a_node_waits_for_its_descendants() {
        let mut copier = StatCopier::new("old");
        let ready = |copier: &mut StatCopier, height| -> Vec<String> {
            copier.take_ready(height).into_iter().map(|node| node.path).collect()
        };
        copier.insert(2, node("/a", stat(1, 1, 0), CopiedContent::Written));
        copier.insert(2, node("/leaf", stat(0, 0, 0), CopiedContent::Written));
        assert_eq!(ready(&mut copier, 3), ["/leaf"]);
        // One batch takes `/a/b` and two other nodes. The child of `/a/b` is then at the bottom.
        copier.lower(0);
        copier.insert(0, node("/a/b", stat(1, 1, 0), CopiedContent::Written));
        assert!(ready(&mut copier, 1).is_empty());
        assert_eq!(ready(&mut copier, 0), ["/a/b", "/a"]);
    }
}
