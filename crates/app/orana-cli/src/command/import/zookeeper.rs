//! Imports from ZooKeeper: all nodes, and the live registrations. With `--follow`, watches report the
//! changes.

use std::collections::HashSet;
use std::convert::Infallible;
use std::time::{Duration, Instant};

use orana_core::ServiceUrl;
use orana_wire::zookeeper::{ClientRequest, ServerReply};
use orana_zookeeper::{RawReply, ReplyError};

use super::checkpoint::ImportCheckpoint;
use super::destination::{DestinationTree, read};
use super::live_copies::{COPY_TTL, LiveCopies};
use super::old_clients::OldClients;
use super::report::ImportReport;
use super::stat_copier::StatCopier;
use super::stateful_clients::StatefulClients;
use super::tree_copier::{PendingNode, TreeCopier};
use super::zookeeper_session::{ImportSession, ServerEndpoints};
use super::{ImportCommand, stop_signal};
use crate::failure::{CommandError, FailureKind};
use crate::terminal::print;

/// How often sessions and copies are renewed.
const TICK: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How often everything is compared again: ZooKeeper does not report changes of ACLs.
const FULL_COPY_INTERVAL: Duration = Duration::from_secs(3600);
/// The stat that clients get has the owner 0 for both kinds.
const HIDDEN_KINDS: &str = "note: ZooKeeper does not tell clients which nodes are containers or have a time to live, so \
    their copies are persistent; `--from zookeeper-data:DIR` keeps both kinds";

pub(super) struct ZooKeeperImport<'a> {
    command: &'a ImportCommand,
    source: ServerEndpoints,
    destination: ServerEndpoints,
    /// The nodes to copy, with everything below them.
    paths: Vec<String>,
    /// Names the checkpoint.
    name: String,
}

impl ZooKeeperImport<'_> {
    pub(super) fn new<'a>(command: &'a ImportCommand, url: &ServiceUrl) -> Result<ZooKeeperImport<'a>, CommandError> {
        let usage = |message: String| Err(CommandError::new(FailureKind::Usage, message));
        if let Some(path) = url.path() {
            return usage(format!("the address must not have a path; use `--only /{path}`"));
        }
        let mut paths = command.only.clone();
        for path in &mut paths {
            if !path.starts_with('/') {
                return usage(format!("invalid path `{path}`: it must start with `/`"));
            }
            path.truncate(path.trim_end_matches('/').len().max(1));
        }
        // Each node is copied once.
        paths.sort_unstable();
        paths.dedup();
        let named = paths.clone();
        paths.retain(|path| !named.iter().any(|other| is_below(path, other)));
        if paths.is_empty() {
            paths.push("/".to_owned());
        }
        let source = ServerEndpoints::from_url(url)?;
        let destination = ServerEndpoints::destination(command.zookeeper.as_deref(), &command.server, &source)?;
        let mut addresses = source.addresses.clone();
        addresses.sort_unstable();
        Ok(ZooKeeperImport {
            command,
            name: format!("zookeeper://{}", addresses.join(",")),
            source,
            destination,
            paths,
        })
    }

    async fn open_destination(&self) -> Result<DestinationTree, CommandError> {
        let session = ImportSession::open(&self.destination).await?;
        let replies = session.exchange(&[ClientRequest::Exists(read("/", false))]).await?;
        let is_rejected = |reply: &RawReply| reply.result().is_err_and(|error| error == ReplyError::NoAuth);
        if replies.iter().any(is_rejected) {
            let message = "the port for ZooKeeper clients needs a login; use `--user NAME` or ORANA_TOKEN, and \
                           `--allow-plain` if that port has no TLS";
            return Err(CommandError::new(FailureKind::Forbidden, message));
        }
        Ok(DestinationTree {
            session,
            checkpoint: ImportCheckpoint::load(&self.command.server, &self.name).await?,
            is_dry_run: self.command.dry_run,
        })
    }

    /// Removes what was imported.
    pub(super) async fn undo(&self) -> Result<(), CommandError> {
        let server = &self.command.server;
        let mut destination = self.open_destination().await?;
        if destination.checkpoint.is_empty() && destination.checkpoint.lease.is_none() {
            let message = format!("nothing was imported from `{}`", self.name);
            return Err(CommandError::new(FailureKind::NotFound, message));
        }
        let mut report = ImportReport::new(self.command.dry_run);
        if let Some(lease) = destination.checkpoint.lease.take()
            && !self.command.dry_run
        {
            LiveCopies::end(server, &lease).await?;
        }
        let kept = destination.remove_imported(self.paths.clone(), &mut report).await?;
        if !self.command.dry_run {
            if self.command.only.is_empty() && !report.has_failures() {
                destination.checkpoint.clear();
            }
            destination.checkpoint.save(server).await?;
        }
        report.finish_undo(kept)
    }

    /// Copies everything, and with `--follow` the changes until this process is stopped.
    pub(super) async fn run(&self) -> Result<(), CommandError> {
        let source = ImportSession::open(&self.source).await?;
        let mut copier = TreeCopier {
            server: &self.command.server,
            source,
            destination: self.open_destination().await?,
            live: LiveCopies::default(),
            stats: StatCopier::new(&self.name),
            clients: OldClients::default(),
            stale_ephemerals: HashSet::new(),
            stateful_clients: StatefulClients::default(),
            report: ImportReport::new(self.command.dry_run),
            is_following: self.command.follow,
            watched: HashSet::new(),
            is_copying: false,
        };
        if is_same_tree(&copier.source, &copier.destination.session).await? {
            let message = "source and destination are the same server, or one has started from the data of the other; \
                           specify Orana with `--server` and the other one with `--from`, or import into an Orana \
                           without this data";
            return Err(CommandError::new(FailureKind::Usage, message));
        }
        if !self.command.dry_run {
            copier.stats.check_server(&self.command.server).await?;
        }
        copier.report.note(HIDDEN_KINDS);
        let copied = if self.command.follow {
            let stop = stop_signal()?;
            tokio::select! {
                followed = self.follow(&mut copier) => followed,
                () = stop => Ok(()),
            }
        } else {
            self.copy_all(&mut copier).await
        };
        if !self.command.dry_run {
            let server = &self.command.server;
            copier.destination.checkpoint.set_lease(copier.live.lease());
            // The nodes that were written are known, even if the import has failed.
            let saved = copier.destination.checkpoint.save(server).await;
            copied?;
            saved?;
            copier.live.finish(server).await?;
        } else {
            copied?;
        }
        if copier.is_copying {
            let message = "the import stopped during a copy, so nodes may lack their counters; run it again";
            return Err(CommandError::new(FailureKind::Partial, message));
        }
        if self.command.follow {
            copier.report.finish_following()
        } else {
            copier.report.finish()
        }
    }

    async fn copy_all(&self, copier: &mut TreeCopier<'_>) -> Result<(), CommandError> {
        copier.copy(PendingNode::roots(&self.paths)).await?;
        if self.command.only.is_empty() && !copier.report.has_failures() {
            copier.destination.checkpoint.forget_unused();
        }
        Ok(())
    }

    /// Follows the source until it is gone for longer than the copies stay.
    ///
    /// While applications may depend on the copies, every error is retried, because a server that restarts or is
    /// overloaded can respond with any status.
    async fn follow(&self, copier: &mut TreeCopier<'_>) -> Result<(), CommandError> {
        let mut in_sync_at = None;
        loop {
            let Err(error) = self.follow_session(copier, &mut in_sync_at).await;
            let has_copies = in_sync_at.is_some_and(|at| at.elapsed() < COPY_TTL);
            match &error {
                CommandError::Message(kind, reason) if has_copies || *kind == FailureKind::Unreachable => {
                    print::note(format_args!("{reason}; connecting again"));
                }
                _ => return Err(error),
            }
            if !self.reconnect(copier).await? {
                print::note("the other registry is gone, and its copied registrations were removed");
                return Ok(());
            }
        }
    }

    /// Copies everything, then each change, until a connection breaks.
    async fn follow_session(
        &self,
        copier: &mut TreeCopier<'_>,
        in_sync_at: &mut Option<Instant>,
    ) -> Result<Infallible, CommandError> {
        let server = &self.command.server;
        loop {
            copier.start_over();
            self.copy_all(copier).await?;
            copier.destination.checkpoint.set_lease(copier.live.lease());
            // Failures are printed, and the next full copy tries again.
            let _ = copier.report.finish();
            let copied = Instant::now();
            while copied.elapsed() < FULL_COPY_INTERVAL {
                *in_sync_at = Some(Instant::now());
                for line in copier.clients.take_report() {
                    print::text(&line)?;
                }
                let changed = copier.source.wait_for_changes(TICK).await?;
                let pending = changed.into_iter().map(PendingNode::changed).collect();
                copier.copy(pending).await?;
                copier.source.ping().await?;
                copier.destination.session.ping().await?;
                copier.live.renew_if_due(server).await?;
                copier.destination.checkpoint.save_if_due(server).await?;
            }
        }
    }

    /// Returns false if the source is gone.
    async fn reconnect(&self, copier: &mut TreeCopier<'_>) -> Result<bool, CommandError> {
        let mut lost = Instant::now();
        // If the source is gone, the copies have their full time from now on.
        let _ = copier.live.renew(&self.command.server).await;
        loop {
            tokio::time::sleep(RETRY_DELAY).await;
            let source = ImportSession::open(&self.source).await;
            match (source, ImportSession::open(&self.destination).await) {
                (Ok(source), Ok(destination)) => {
                    copier.source = source;
                    // The checkpoint stays: it has marks that are not saved yet.
                    copier.destination.session = destination;
                    return Ok(true);
                }
                (Ok(_), Err(_)) => lost = Instant::now(),
                (Err(_), _) if lost.elapsed() >= COPY_TTL => return Ok(false),
                (Err(_), _) => {}
            }
        }
    }
}

fn is_below(path: &str, ancestor: &str) -> bool {
    let rest = path.strip_prefix(ancestor.trim_end_matches('/'));
    path != ancestor && rest.is_some_and(|rest| rest.starts_with('/'))
}

/// Whether both sessions see one tree. The transaction that has created a node of another server can have the
/// same number, but not the same time.
async fn is_same_tree(source: &ImportSession, destination: &ImportSession) -> Result<bool, CommandError> {
    let root = [ClientRequest::GetChildren2(read("/", false))];
    let mut children = Vec::new();
    for session in [source, destination] {
        let replies = session.exchange(&root).await?;
        let names = match replies.first().map(|reply| reply.result()) {
            Some(Ok(ServerReply::ChildrenStat(names, _))) => names,
            _ => Vec::new(),
        };
        let mut names: Vec<String> = names.iter().map(|name| format!("/{name}")).collect();
        names.sort_unstable();
        let requests: Vec<_> = names
            .iter()
            .map(|path| ClientRequest::Exists(read(path, false)))
            .collect();
        let replies = session.exchange(&requests).await?;
        let stats = replies.iter().map(|reply| match reply.result() {
            Ok(ServerReply::Stat(stat)) => (stat.czxid, stat.ctime),
            _ => (0, 0),
        });
        children.push(
            names
                .into_iter()
                .zip(stats)
                .filter(|(_, (czxid, _))| *czxid != 0)
                .collect::<Vec<_>>(),
        );
    }
    Ok(children.first() == children.last() && children.first().is_some_and(|children| !children.is_empty()))
}
