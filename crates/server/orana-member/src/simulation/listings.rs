//! What clients with leased instances have asked for, and the promises about their lists.
//!
//! 1. A member that has answered provisionally lists the instances of the client for a period, also during and after
//!    its merge, as long as its process lives. It must have had all that the client has written at other members.
//! 2. While all members have a stable majority, no list has an ended instance or an outdated record.
//! 3. Two periods after the last fault, the lists have exactly the instances whose clients renew them.
//! 4. ZooKeeper clients never read a fork, and none of their sessions returns.
//!
//! The lists of a lease are *in doubt* if a write can still take effect after a later one, or if a member has
//! forgotten a write that it has answered, through a crash or a snapshot. Then 1 and 2 do not hold, and the lease is the
//! only bound: 3 holds for instances with a lease of their own, and for all instances of an ended lease.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use orana_state::{InstanceChange, InstanceObserver, LeaseId, RegistrationKey, ServiceDirectory, State, Zxid};

use super::instance_port::Receipt;
use crate::MemberHandle;

/// A member collects the renewals of connections some time after it has answered them.
const RENEWAL_DELAY: Duration = Duration::from_millis(200);
/// The end of a connection has no answer. After this time with quorum, it is in the log.
const CLOSING_TIME: Duration = Duration::from_secs(2);

/// One lease of a client, or all leases that one instance gets after another.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct LeaseNumber(pub(super) usize);

/// One run of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProcessId {
    member: usize,
    incarnation: u64,
}

/// What a write asks for.
pub(super) enum RequestedState {
    Listed(RegistrationKey, Vec<u8>),
    Removed(RegistrationKey),
    AllRemoved,
}

#[derive(Clone, PartialEq, Eq)]
enum Expectation {
    Record(Vec<u8>),
    Absent,
    /// A write has no answer yet.
    Open,
}

#[derive(Default)]
struct LeaseHistory {
    instances: BTreeMap<RegistrationKey, Expectation>,
    /// The last write that each member has answered.
    writes: BTreeMap<usize, Zxid>,
    /// The processes that have answered writes, with the number of their snapshots at that time.
    witnesses: Vec<(ProcessId, u64)>,
    granted_by: Option<ProcessId>,
    /// The member at which an answered write may still wait for the log.
    late_copy_at: Option<usize>,
    has_unordered_write: bool,
    /// Promise 1: the process, and the end of the period.
    guard: Option<(ProcessId, Instant)>,
    revoked_at: Option<Instant>,
    is_abandoned: bool,
}

struct RunningMember {
    handle: MemberHandle,
    snapshots: Arc<SnapshotCounter>,
}

#[derive(Default)]
struct SnapshotCounter(AtomicU64);

struct Session {
    granted: Zxid,
    /// The first state that has been seen without it.
    ended: Option<Zxid>,
}

#[derive(Default)]
pub(super) struct Listings {
    members: BTreeMap<usize, RunningMember>,
    leases: Vec<LeaseHistory>,
    sessions: BTreeMap<LeaseId, Session>,
    last_version: u16,
    /// The last state that was checked for promise 2.
    checked: Zxid,
    guards: usize,
    /// Set when clients only renew their leases, and register again if they must.
    pub(super) is_resting: bool,
}

impl InstanceObserver for SnapshotCounter {
    fn instance_changed(&self, _change: &InstanceChange<'_>) {}

    fn state_replaced(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

impl Listings {
    pub(super) fn follow_process(&mut self, member: usize, handle: &MemberHandle) {
        let snapshots = Arc::<SnapshotCounter>::default();
        handle.add_instance_observer(snapshots.clone());
        let handle = handle.clone();
        self.members.insert(member, RunningMember { handle, snapshots });
    }

    pub(super) fn end_process(&mut self, member: usize) {
        self.members.remove(&member);
    }

    pub(super) fn process(&self, member: usize) -> Option<ProcessId> {
        let incarnation = self.members.get(&member)?.handle.local.replica.incarnation();
        Some(ProcessId { member, incarnation })
    }

    /// `None` if the process has ended, or its member was removed.
    fn running(&self, process: ProcessId) -> Option<&RunningMember> {
        let member = self.members.get(&process.member)?;
        let is_running = self.process(process.member) == Some(process) && member.handle.removal().is_none();
        is_running.then_some(member)
    }

    fn serving(&self) -> impl Iterator<Item = (usize, &MemberHandle)> {
        let handles = self.members.iter().map(|(number, member)| (*number, &member.handle));
        handles.filter(|(_, handle)| handle.removal().is_none())
    }

    pub(super) fn begin_lease(&mut self) -> LeaseNumber {
        self.leases.push(LeaseHistory::default());
        LeaseNumber(self.leases.len() - 1)
    }

    /// Differs for each registration.
    pub(super) fn next_version(&mut self) -> u16 {
        self.last_version += 1;
        self.last_version
    }

    pub(super) fn note_session(&mut self, lease: LeaseId, granted: Zxid) {
        self.sessions.insert(lease, Session { granted, ended: None });
    }

    pub(super) fn note_grant(&mut self, number: LeaseNumber, process: Option<ProcessId>, receipt: &Receipt) {
        self.leases[number.0].granted_by = process;
        self.note_witness(number, process, receipt);
    }

    /// Whether the connection of a lease can still be open.
    pub(super) fn has_granting_process(&self, number: LeaseNumber) -> bool {
        let process = self.leases[number.0].granted_by;
        process.is_some_and(|process| self.running(process).is_some())
    }

    pub(super) fn begin_write(&mut self, number: LeaseNumber, member: usize, wish: &RequestedState) {
        let lease = &mut self.leases[number.0];
        lease.has_unordered_write |= lease.late_copy_at.is_some_and(|other| other != member);
        lease.guard.take_if(|(process, _)| process.member != member);
        match wish {
            RequestedState::Listed(key, _) | RequestedState::Removed(key) => {
                _ = lease.instances.insert(key.clone(), Expectation::Open)
            }
            RequestedState::AllRemoved => lease.instances.values_mut().for_each(|one| *one = Expectation::Open),
        }
    }

    pub(super) fn note_unanswered_write(&mut self, number: LeaseNumber) {
        self.leases[number.0].has_unordered_write = true;
    }

    /// `until` is the end of the period that has begun with the request.
    pub(super) fn note_write(
        &mut self,
        number: LeaseNumber,
        process: Option<ProcessId>,
        wish: RequestedState,
        receipt: &Receipt,
        until: Instant,
    ) {
        self.note_witness(number, process, receipt);
        let lease = &mut self.leases[number.0];
        match wish {
            RequestedState::Listed(key, record) => {
                lease.instances.insert(key, Expectation::Record(record));
                self.note_renewal(number, process, receipt, until);
            }
            RequestedState::Removed(key) => {
                lease.instances.insert(key, Expectation::Absent);
            }
            RequestedState::AllRemoved => {
                lease.instances.values_mut().for_each(|one| *one = Expectation::Absent);
                lease.revoked_at = Some(Instant::now());
                lease.guard = None;
            }
        }
    }

    fn note_witness(&mut self, number: LeaseNumber, process: Option<ProcessId>, receipt: &Receipt) {
        let Some((process, member)) = process.and_then(|process| Some((process, self.running(process)?))) else {
            return self.note_unanswered_write(number);
        };
        let snapshots = member.snapshots.0.load(Ordering::Relaxed);
        let lease = &mut self.leases[number.0];
        lease.witnesses.push((process, snapshots));
        let last = lease.writes.entry(process.member).or_default();
        *last = receipt.zxid.max(*last);
        if receipt.has_late_copy {
            lease.late_copy_at = Some(process.member);
        }
    }

    /// `until` is the end of the period that has begun with the request.
    pub(super) fn note_renewal(
        &mut self,
        number: LeaseNumber,
        process: Option<ProcessId>,
        receipt: &Receipt,
        until: Instant,
    ) {
        let (Some(process), Some(base)) = (process, receipt.fork_base) else {
            return;
        };
        let lease = &self.leases[number.0];
        let is_in_fork = |(member, zxid): (&usize, &Zxid)| {
            let is_own = |(witness, _): &(ProcessId, u64)| witness.member != *member || *witness == process;
            *zxid <= base || lease.witnesses.iter().all(is_own)
        };
        // A connection does not learn at once that the fork has ended its lease.
        let is_listed =
            |member: &RunningMember| member.handle.read_instances(|state| lease.compare(state, true).is_ok());
        let is_write = receipt.zxid > Zxid::default();
        if lease.writes.iter().all(is_in_fork) && (is_write || self.running(process).is_some_and(is_listed)) {
            self.guards += 1;
            self.leases[number.0].guard = Some((process, until - RENEWAL_DELAY));
        }
    }

    /// The client has ended the lease, has lost it, or has died.
    pub(super) fn abandon(&mut self, number: LeaseNumber) {
        let lease = &mut self.leases[number.0];
        lease.is_abandoned = true;
        lease.guard = None;
    }

    /// Whether promise 1 forbids this member to close the connection of a client, or to answer that it is unknown.
    pub(super) fn is_guarded(&self, number: LeaseNumber, member: usize) -> bool {
        let lease = &self.leases[number.0];
        let is_guard = |(process, until): (ProcessId, Instant)| {
            process.member == member && self.running(process).is_some() && Instant::now() < until
        };
        !lease.has_unordered_write && lease.guard.is_some_and(is_guard)
    }

    fn is_unconfirmed(&self, lease: &LeaseHistory) -> bool {
        let remembers = |(process, snapshots): &(ProcessId, u64)| {
            let member = self.running(*process);
            // A client that has written at one member only depends on nothing but its overlay.
            member.is_some_and(|member| {
                lease.writes.len() == 1 || member.snapshots.0.load(Ordering::Relaxed) == *snapshots
            })
        };
        // With a lease of its own, an instance depends on the last write only.
        let needed = if lease.granted_by.is_some() { usize::MAX } else { 1 };
        lease.has_unordered_write || !lease.witnesses.iter().rev().take(needed).all(remembers)
    }

    /// Checks the promises 1, 2 and 4. Called whenever all processes wait.
    pub(super) fn check_members(&mut self) -> Result<(), String> {
        if self.leases.is_empty() {
            return Ok(());
        }
        let now = Instant::now();
        for lease in self.leases.iter().filter(|lease| !lease.has_unordered_write) {
            if let Some((process, _)) = lease.guard.filter(|(_, until)| now < *until)
                && let Some(member) = self.running(process)
            {
                let result = member.handle.read_instances(|state| lease.compare(state, true));
                result.map_err(|fault| format!("member {} has answered provisionally, but {fault}", process.member))?;
            }
        }
        for member in self.members.values() {
            member.handle.read(|state| check_sessions(&mut self.sessions, state))?;
        }
        self.check_calm_lists(now)
    }

    fn check_calm_lists(&mut self, now: Instant) -> Result<(), String> {
        let Some((_, first)) = self.serving().next() else {
            return Ok(());
        };
        let zxid = first.read(State::zxid);
        if zxid == self.checked || self.check_calm().is_err() {
            return Ok(());
        }
        for lease in self.leases.iter().filter(|lease| !self.is_unconfirmed(lease)) {
            if lease.revoked_at.is_none_or(|at| now > at + CLOSING_TIME) {
                let result = first.read(|state| lease.compare(state, false));
                result.map_err(|fault| format!("all members have merged, but {fault}"))?;
            }
        }
        self.checked = zxid;
        Ok(())
    }

    pub(super) fn check_quorum(&self) -> Result<(), String> {
        let isolated = self.serving().find(|(_, handle)| !handle.has_quorum());
        isolated.map_or(Ok(()), |(member, _)| Err(format!("member {member} has lost quorum")))
    }

    pub(super) fn check_merged(&self) -> Result<(), String> {
        let provisional = self.serving().find(|(_, handle)| handle.is_provisional());
        provisional.map_or(Ok(()), |(member, _)| Err(format!("member {member} has an overlay")))
    }

    /// Whether all members have a stable majority, no overlay, and the same commands.
    pub(super) fn check_calm(&self) -> Result<(), String> {
        self.check_merged()?;
        let mut zxid = None;
        for (member, handle) in self.serving() {
            let own = handle.read(State::zxid);
            if !handle.has_stable_quorum() || own != *zxid.get_or_insert(own) {
                return Err(format!("member {member} does not keep up with the others"));
            }
        }
        Ok(())
    }

    /// Checks promise 3.
    pub(super) fn check_final(&self) -> Result<(), String> {
        for (member, handle) in self.serving() {
            for lease in &self.leases {
                let result = handle.read_instances(|state| lease.compare_finally(state, self.is_unconfirmed(lease)));
                result.map_err(|fault| format!("at member {member}, {fault}"))?;
            }
        }
        Ok(())
    }
}

impl LeaseHistory {
    /// Unless it `must_be_listed`, an instance may have expired.
    fn compare(&self, state: &State, must_be_listed: bool) -> Result<(), String> {
        for (key, expectation) in &self.instances {
            let name = &key.name;
            match (expectation, state.registration(key)) {
                (Expectation::Absent, Some(_)) => return Err(format!("the ended {name} is listed")),
                (Expectation::Record(record), Some(stored)) if stored.record != record => {
                    return Err(format!("{name} has an outdated record"));
                }
                (Expectation::Record(_), _) if must_be_listed && !is_listed(state, key) => {
                    return Err(format!("the living {name} is not listed"));
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn compare_finally(&self, state: &State, is_unconfirmed: bool) -> Result<(), String> {
        if !self.is_abandoned && !is_unconfirmed {
            return self.compare(state, true);
        }
        for (key, expectation) in &self.instances {
            if self.is_abandoned && state.registration(key).is_some() {
                return Err(format!("{} is listed without a client", key.name));
            }
            let is_renewed =
                !self.is_abandoned && key.client.is_none() && matches!(expectation, Expectation::Record(_));
            if is_renewed && !is_listed(state, key) {
                return Err(format!("the living {} is not listed", key.name));
            }
        }
        Ok(())
    }
}

fn is_listed(state: &State, key: &RegistrationKey) -> bool {
    let Some(lease) = state.registration(key).and_then(|stored| stored.lease) else {
        return false;
    };
    let directory = ServiceDirectory::new(&key.namespace, &key.directory);
    state.suspicion(lease).is_none() || state.listed_directories(lease).contains(&directory)
}

fn check_sessions(sessions: &mut BTreeMap<LeaseId, Session>, state: &State) -> Result<(), String> {
    if state.is_fork() {
        return Err("ZooKeeper clients read a fork".to_owned());
    }
    let zxid = state.zxid();
    for (lease, session) in sessions.iter_mut().filter(|(_, session)| session.granted <= zxid) {
        if state.lease(*lease).is_none() {
            session.ended.get_or_insert(zxid);
        } else if session.ended.is_some_and(|ended| ended < zxid) {
            return Err(format!("the expired session {lease} has returned"));
        }
    }
    Ok(())
}

impl fmt::Display for RequestedState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RequestedState::Listed(key, _) => write!(f, "register {}", key.name),
            RequestedState::Removed(key) => write!(f, "deregister {}", key.name),
            RequestedState::AllRemoved => write!(f, "end the lease"),
        }
    }
}

impl fmt::Display for Listings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} leases of instances, {} of them in doubt, {} provisional answers with a promise",
            self.leases.len(),
            self.leases.iter().filter(|lease| self.is_unconfirmed(lease)).count(),
            self.guards
        )
    }
}
