//! The replicated state, and how log entries change it.

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_core::Timestamp;

use crate::clock::{RetentionClock, next_time};
use crate::command::{Command, CommandAction, LogEntry};
use crate::fork::Fork;
use crate::growth_ledger::GrowthLedger;
use crate::id::{LeaseId, Zxid};
use crate::leases::heartbeat_status::HeartbeatStatus;
use crate::leases::lease::Lease;
use crate::leases::lease_table::LeaseTable;
use crate::leases::members::Members;
use crate::outcome::{AppliedEntry, CommandEffect, CommandOutcome, RejectionReason};
use crate::records::system::SYSTEM_PREFIX;
use crate::registry::drain::DrainScope;
use crate::registry::instance_change::InstanceObserver;
use crate::registry::process::ClientFingerprint;
use crate::registry::suspect::{HiddenEntries, Suspicion};
use crate::tree::acl::{AclDecisions, AclEntry, AclTable, Permission};
use crate::tree::change::TreeChange;
use crate::tree::node::{NodeOwner, NodeSlot, TreeNode};
use crate::tree::owner_list::OwnerList;
use crate::tree::query::{NodeRef, StateStats};
use crate::tree::{NodeTree, PathBuilder};

/// The replicated state. Cloning is cheap: clones share memory until one of them is changed.
#[derive(Clone)]
pub struct State {
    pub(crate) tree: NodeTree,
    pub(crate) acls: AclTable,
    /// The cached ACL checks of the current command. Not part of a snapshot.
    pub(crate) decisions: AclDecisions,
    pub(crate) leases: LeaseTable<Lease>,
    /// The heartbeat status of the leases whose clients promise to renew them early.
    pub(crate) silences: LeaseTable<HeartbeatStatus>,
    /// The leases whose clients may have exited.
    pub(crate) suspicions: Arc<BTreeMap<LeaseId, Suspicion>>,
    pub(crate) hidden: Arc<HiddenEntries>,
    pub(crate) members: Members,
    pub(crate) zxid: Zxid,
    pub(crate) index: u64,
    pub(crate) at: Timestamp,
    pub(crate) retention_clock: RetentionClock,
    /// Term of the leader that has written the current entry. Not part of a snapshot.
    pub(crate) term: u64,
    pub(crate) ephemerals: usize,
    pub(crate) bytes: u64,
    pub(crate) ledger: GrowthLedger,
    /// Containers and nodes with a time to live.
    pub(crate) reapable_nodes: OwnerList,
    pub(crate) log_format: u32,
    /// The root of the system part; `NONE` as long as it is empty.
    pub(crate) system_root: NodeSlot,
    /// `None` for the replicated state. Not part of a snapshot.
    pub(crate) fork: Option<Fork>,
}

/// Paths that always exist and cannot be deleted.
pub(crate) const RESERVED: [&str; 4] = ["/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"];

impl Default for State {
    fn default() -> State {
        State::new()
    }
}

impl State {
    /// Creates the state of a new data directory: the reserved nodes, and zxids that start at
    /// [`Zxid::ORIGIN`].
    pub fn new() -> State {
        let mut acls = AclTable::new();
        let read_only = AclEntry {
            permissions: Permission::Read as i32,
            scheme: "world".into(),
            id: "anyone".into(),
        };
        let read_only = acls.acquire(vec![read_only]);
        let reserved = |name: &str, data| {
            TreeNode::new(
                name.as_bytes(),
                data,
                NodeOwner::Persistent,
                AclTable::OPEN,
                Zxid(0),
                Timestamp::UNIX_EPOCH,
            )
        };
        let mut tree = NodeTree::with_root(reserved("", Some(&b""[..])));
        let zookeeper = tree.insert(
            tree.index_key(NodeSlot::ROOT, b"zookeeper"),
            reserved("zookeeper", Some(b"")),
        );
        tree.insert(tree.index_key(zookeeper, b"quota"), reserved("quota", Some(b"")));
        let mut config = reserved("config", Some(b""));
        // As in ZooKeeper: readable by everyone, not writable, and the ACL was never set.
        config.acl = read_only;
        config.aversion = -1;
        tree.insert(tree.index_key(zookeeper, b"config"), config);
        State {
            tree,
            acls,
            decisions: AclDecisions::default(),
            leases: LeaseTable::default(),
            silences: LeaseTable::default(),
            suspicions: Arc::default(),
            hidden: Arc::default(),
            members: Members::default(),
            zxid: Zxid::ORIGIN,
            index: 0,
            at: Timestamp::UNIX_EPOCH,
            retention_clock: RetentionClock::default(),
            term: 0,
            ephemerals: 0,
            bytes: RESERVED.iter().map(|path| path.len() as u64).sum(),
            ledger: GrowthLedger::default(),
            reapable_nodes: OwnerList::NONE,
            log_format: crate::log_format::BASE,
            system_root: NodeSlot::NONE,
            fork: None,
        }
    }

    /// Applies all commands of a log entry and returns their outcomes and changes.
    pub fn apply(&mut self, entry: &LogEntry) -> AppliedEntry {
        let mut applied = AppliedEntry::default();
        self.start_entry(entry.index, entry.at);
        for command in &entry.commands {
            let outcome = self.apply_command(command, &mut applied.changes);
            applied.outcomes.push(outcome);
        }
        applied
    }

    /// Starts a new log entry, whose commands are then applied with [`State::apply_command`]. For callers
    /// that must do work between two commands.
    pub fn start_entry(&mut self, index: u64, at: Timestamp) {
        debug_assert!(index > self.index || index == 0, "entries are applied in order");
        self.index = index;
        self.at = next_time(self.at, at);
        self.retention_clock.advance(self.at);
    }

    /// Sets the term in which the sender of the following commands leads, or 0 if it does not lead.
    pub fn set_term(&mut self, term: u64) {
        self.term = term;
    }

    /// Applies one command of the current log entry and appends the changes to `changes`.
    pub fn apply_command(&mut self, command: &Command, changes: &mut Vec<TreeChange>) -> CommandOutcome {
        self.apply_observed(command, changes, &[])
    }

    /// Like [`State::apply_command`], and tells `observers` how the command has changed instances.
    pub fn apply_observed(
        &mut self,
        command: &Command,
        changes: &mut Vec<TreeChange>,
        observers: &[Arc<dyn InstanceObserver>],
    ) -> CommandOutcome {
        // An idle cluster keeps its zxid.
        if !matches!(
            command.action,
            CommandAction::Checkpoint | CommandAction::SetPressureThreshold(_)
        ) {
            self.advance_zxid();
        }
        self.decisions.clear();
        let start = changes.len();
        let account = self.payer(command);
        // The command may end its lease.
        let affected = self
            .has_pods()
            .then(|| self.lease(self.affected_lease(command)?)?.origin);
        let mut origin = affected.flatten();
        let pending_charge = self.prepare_charge(command);
        let result = match command.issuer {
            // The lease may have ended after this command was proposed.
            Some(lease) if !self.leases.contains_key(&lease) => Err(RejectionReason::LeaseGone),
            Some(lease) if self.has_moved(lease) => Err(RejectionReason::LeaseMoved),
            _ => self
                .check_share(command, &pending_charge)
                .and_then(|()| self.execute(command, changes)),
        };
        if let Ok(effect) = &result {
            self.end_releases_of_deleted_configs(changes, start);
            self.audit_command(command, &changes[start..]);
            origin = self.note_origin(command, effect, &changes[start..]).or(origin);
            if !observers.is_empty() {
                self.report_instances(command, account, origin, effect, &changes[start..], observers);
            }
        }
        // Update the derived facts. Each step changes only its own facts and touches the affected entries.
        if self.system_root != NodeSlot::NONE {
            self.follow_znodes(changes, start);
            self.follow_settings(changes, start);
            self.follow_processes(command, origin, changes, start, observers);
            if result.is_ok() {
                self.follow_pods(command, changes, start, observers);
            }
            self.follow_minimums(command, changes, start);
            let with_copies = self.touched_copy_directories(command, &result, &changes[start..]);
            self.follow_site_copies(&with_copies, changes, observers);
            self.follow_kinds(changes, start);
        }
        self.derive_events(changes, start);
        self.charge(command, &result, pending_charge);
        CommandOutcome {
            zxid: self.zxid,
            result,
        }
    }

    pub(crate) fn advance_zxid(&mut self) {
        self.zxid = self.zxid.next();
        // The zxid becomes the id of the lease that the command creates, and an imported session can have any id.
        while self.leases.contains_key(&LeaseId(self.zxid.0)) {
            self.zxid = self.zxid.next();
        }
    }

    fn execute(&mut self, command: &Command, changes: &mut Vec<TreeChange>) -> Result<CommandEffect, RejectionReason> {
        match &command.action {
            CommandAction::Grant {
                period_ms,
                secret,
                client,
            } => Ok(self.grant(LeaseId(self.zxid.0), *period_ms, *secret, *client)),
            // Two members have generated the same random ID.
            CommandAction::GrantWithId { lease, .. }
                if self.leases.contains_key(lease) || lease.0 >= Zxid::ORIGIN.0 =>
            {
                Err(RejectionReason::BadArguments)
            }
            CommandAction::GrantWithId {
                lease,
                period_ms,
                secret,
                client,
            } => Ok(self.grant(*lease, *period_ms, *secret, *client)),
            CommandAction::Revoke(lease) => self.revoke(*lease, changes),
            CommandAction::Write(write) => self.write(command, write, changes),
            CommandAction::Multi(writes) => Ok(CommandEffect::Multi(self.multi(command, writes, changes))),
            CommandAction::Reap(path) => self.reap(path, changes),
            CommandAction::Reject(rejection) => Err(*rejection),
            // A new leader has since given the lease a full period.
            CommandAction::Expire { term, .. } if *term != self.term => Err(RejectionReason::LeaseRenewed),
            CommandAction::Expire { lease, .. } => self.revoke(*lease, changes),
            CommandAction::Attach {
                lease,
                attachments,
                period_ms,
            } => self.attach(*lease, *attachments, *period_ms),
            CommandAction::UseLogFormat(format) => {
                self.log_format = self.log_format.max(*format);
                Ok(CommandEffect::LogFormatChanged)
            }
            CommandAction::Register(registration) => self.register(command, registration, changes),
            CommandAction::Deregister { key, ends_lease } => self.deregister(key, *ends_lease, changes),
            CommandAction::Audited(change) => self.apply_audited(command, change, changes),
            CommandAction::SetInstance(write) => self.set_instance(command, write, changes),
            CommandAction::RemoveDirectory(directory) => self.remove_directory(directory, changes),
            CommandAction::WriteRecord(write) => self.write_record_or_drain(write, &DrainScope::default(), changes),
            CommandAction::ReportHeartbeatStatus { term, .. } if *term != self.term => {
                Err(RejectionReason::LeaseRenewed)
            }
            CommandAction::ReportHeartbeatStatus {
                lease,
                has_missed_heartbeats,
                ..
            } => self.report_heartbeat_status(*lease, *has_missed_heartbeats, changes),
            CommandAction::Preserve { term, .. } if *term != self.term => Err(RejectionReason::LeaseRenewed),
            CommandAction::Preserve { lease, .. } => self.preserve(*lease, changes),
            CommandAction::ForgetDeletedConfig(path) => self.forget_deleted_config(path),
            CommandAction::ImportStats(import) => Ok(self.import_stats(import, changes)),
            CommandAction::WriteSiteCopies(write) => self.write_site_copies(write, changes),
            CommandAction::ReportDisconnection => self.report_disconnection(command.issuer),
            CommandAction::Hide { lease, directories } => self.hide(*lease, directories, changes),
            CommandAction::SetPressureThreshold(bytes) => Ok(self.set_pressure_threshold(*bytes)),
            // `follow_pods` does the work of `BindPods`.
            CommandAction::NoteDeregistration(_) | CommandAction::Checkpoint | CommandAction::BindPods(_) => {
                Ok(CommandEffect::Logged)
            }
        }
    }

    pub(crate) fn grant(
        &mut self,
        id: LeaseId,
        period_ms: u32,
        secret: [u8; 16],
        client: Option<ClientFingerprint>,
    ) -> CommandEffect {
        let lease = Lease {
            period_ms,
            secret,
            client,
            owned: 0,
            owned_nodes: OwnerList::NONE,
            is_orphaned: false,
            account: None,
            origin: None,
        };
        self.leases.insert(id, lease);
        CommandEffect::Granted(id)
    }

    pub(crate) fn set_period(&mut self, id: LeaseId, period_ms: u32) {
        if self.leases.get(&id).is_some_and(|lease| lease.period_ms != period_ms)
            && let Some(lease) = self.leases.get_mut(&id)
        {
            lease.period_ms = period_ms;
        }
    }

    pub(crate) fn revoke(
        &mut self,
        id: LeaseId,
        changes: &mut Vec<TreeChange>,
    ) -> Result<CommandEffect, RejectionReason> {
        let lease = *self.leases.get(&id).ok_or(RejectionReason::LeaseGone)?;
        // Ephemeral nodes have no children, so no cached parent path changes.
        let mut paths = PathBuilder::new();
        let mut next = lease.owned_nodes.first.some();
        while let Some(slot) = next {
            next = self.tree.node(slot).next_owned.some();
            let path = paths.of(&self.tree, slot);
            self.remove_node(slot, path, changes);
        }
        self.leases.remove(&id);
        self.forget_attachment(id);
        self.forget_heartbeat_status(id);
        self.end_suspicion(id, changes);
        Ok(CommandEffect::Revoked)
    }

    /// The newest format of log entries that may be written. Members that cannot read it cannot take part.
    pub fn log_format(&self) -> u32 {
        self.log_format
    }

    /// Index of the latest log entry.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// The id of the latest command.
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// The time of the latest log entry.
    pub fn at(&self) -> Timestamp {
        self.at
    }

    /// Returns the node at `path`. The empty path is the root.
    pub fn node(&self, path: &str) -> Option<NodeRef<'_>> {
        let znode = self.tree.find(path);
        if znode.is_none_or(|slot| !self.tree.node(slot).is_listed)
            && let Some(slot) = self.visible_registration(path)
        {
            return Some(NodeRef::of_registration(self, slot));
        }
        znode.map(|slot| NodeRef::new(self, slot))
    }

    /// Returns the lease, if it exists.
    pub fn lease(&self, id: LeaseId) -> Option<&Lease> {
        self.leases.get(&id)
    }

    /// All leases, sorted by id.
    pub fn leases(&self) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.leases.iter().map(|(id, lease)| (*id, lease))
    }

    /// The leases that can be ZooKeeper sessions: all but those that own only registrations of other protocols.
    pub fn sessions(&self) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.leases()
            .filter(|(id, lease)| lease.owned == 0 || self.owned_paths(*id).next().is_some())
    }

    /// The full paths of the nodes that a lease owns, in the order of creation. Registrations of other
    /// protocols are not included.
    pub fn owned_paths(&self, id: LeaseId) -> impl Iterator<Item = Arc<str>> + '_ {
        let lease = self.leases.get(&id);
        let first = lease.map_or(NodeSlot::NONE, |lease| lease.owned_nodes.first);
        let mut paths = PathBuilder::new();
        let paths = self.owned_from(first).map(move |slot| paths.of(&self.tree, slot));
        paths.filter(|path| !path.starts_with(SYSTEM_PREFIX))
    }

    /// Returns the counters of the state.
    pub fn stats(&self) -> StateStats {
        StateStats {
            nodes: self.tree.len(),
            ephemerals: self.ephemerals,
            leases: self.leases.len(),
            bytes: self.bytes,
            zxid: self.zxid,
            index: self.index,
        }
    }
}

#[cfg(test)]
mod tests;
