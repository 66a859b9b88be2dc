//! What protocol adapters use for leased instances. The same calls work with and without quorum.

use std::pin::pin;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_state::{ClientFingerprint, Command, CommandAction, CommandOutcome, LeaseId, RegistrationKey, State};

use super::ProvisionalStatus;
use super::overlay::{Observers, Overlay, Subject, is_ending};
use super::registry::WriteMode;
use crate::error::{MemberError, UnknownOutcome};
use crate::local_member::LocalMember;
use crate::member_handle::MemberHandle;
use crate::proposer::pause_guard::BACKLOG_DELAY;
use crate::replica::{Completion, IgnoreOutcome};
use crate::runtime::clock::wall_time;
use crate::simulation::{Bug, has_bug};
use crate::watches::wakeup::PendingWakeups;

/// How many lease IDs one renewal tries. A registration gets a new lease ID with each new fork and with the merge.
const MAX_RENEWED_LEASES: usize = 3;

/// The result of offering a command to the overlay.
enum OverlayWrite {
    Done(Result<CommandOutcome, MemberError>),
    /// The command must go to the log.
    NotTaken,
    /// The command must wait for the end of the merge.
    Merging,
}

impl MemberHandle {
    /// As [`MemberHandle::read`], with the provisional registrations. ZooKeeper clients must not get this state.
    pub fn read_instances<R>(&self, read: impl FnOnce(&State) -> R) -> R {
        let registry = &self.local.provisional;
        if registry.has_overlay()
            && let Some(overlay) = &*registry.overlay.read_recursive()
        {
            return read(&overlay.state);
        }
        self.read(read)
    }

    /// `None` while [`MemberHandle::read_instances`] reads the replicated state. Visits all provisional changes.
    pub fn provisional_status(&self) -> Option<ProvisionalStatus> {
        let registry = &self.local.provisional;
        registry.read(|overlay| {
            let mut registrations = 0;
            let mut deregistrations = 0;
            for (subject, change) in &overlay.changes {
                if is_ending(&change.entry.command.action) {
                    deregistrations += usize::from(!matches!(subject, Subject::Instance(_)));
                } else if matches!(subject, Subject::Registration(_)) && subject.lease_in(&overlay.state).is_some() {
                    registrations += 1;
                }
            }
            ProvisionalStatus {
                since: overlay.began_at,
                is_merging: registry.mode() == WriteMode::Merging,
                others_may_lead: overlay.state.suspects_may_live(),
                registrations,
                deregistrations,
                suspects: overlay.state.suspects().count(),
            }
        })
    }

    /// The shared leases that registered the name of `key` before its own lease did.
    pub fn earlier_leases(&self, key: &RegistrationKey) -> Vec<LeaseId> {
        let actions = &self.local.replica.recent_actions;
        let in_fork = |overlay: &Overlay| actions.earlier_leases(key, &overlay.state, Some(overlay));
        let provisional = self.local.provisional.read(in_fork);
        provisional.unwrap_or_else(|| self.read(|state| actions.earlier_leases(key, state, None)))
    }

    /// Whether [`MemberHandle::read_instances`] reads a fork.
    pub fn is_provisional(&self) -> bool {
        self.local.provisional.has_overlay()
    }

    /// The number of provisional changes that this process has written to the log.
    pub fn merged_changes(&self) -> u64 {
        self.local.provisional.merged_commands.load(Ordering::Relaxed)
    }

    /// Whether a minority can have registrations that the log lacks. If so, even the deregistration of an unknown
    /// instance must be proposed, so that no later merge brings it back.
    pub fn minorities_may_register(&self) -> bool {
        self.local.may_have_overlay()
    }

    /// The command that creates a lease for instances. In a cluster its ID is random, so that a minority can grant it,
    /// and can grant it again after the side with quorum has expired it.
    pub fn instance_lease_grant(
        &self,
        period_ms: u32,
        secret: [u8; 16],
        client: Option<ClientFingerprint>,
        random: u64,
    ) -> CommandAction {
        if self.local.may_have_overlay() {
            CommandAction::GrantWithId {
                lease: LeaseId::drawn(random),
                period_ms,
                secret,
                client,
            }
        } else {
            CommandAction::Grant {
                period_ms,
                secret,
                client,
            }
        }
    }

    /// Waits for capacity and proposes a command. Without quorum, one that registers or ends a leased instance, or
    /// its lease, is applied provisionally.
    ///
    /// Right after a pause of the process, it first waits briefly. If the client has closed its connection, the caller
    /// should drop this future, which keeps the outdated command out of the log.
    ///
    /// # Errors
    /// As [`MemberHandle::propose`].
    pub async fn propose_for_instance(&self, command: Command) -> Result<CommandOutcome, MemberError> {
        let local = &*self.local;
        if local.has_backlog_from_pause() && !has_bug(Bug::AbandonedRegistration) {
            tokio::time::sleep(BACKLOG_DELAY).await;
        }
        if !local.may_have_overlay() || Subject::of(&command.action).is_none() {
            return local.propose_with_capacity(command).await;
        }
        let command = command.received(wall_time());
        if let Some(result) = local.write_to_overlay_when_ready(&command).await {
            return result;
        }
        let mut proposal = pin!(local.propose_with_capacity(command.clone()));
        // The client must not have to wait until the member gives up on the command.
        let failure = tokio::select! {
            biased;
            result = &mut proposal => match result {
                Ok(outcome) => return Ok(outcome),
                Err(error) => Some(error),
            },
            () = local.wait_for_mode(|mode| mode == WriteMode::Provisional) => None,
        };
        match (local.write_to_overlay_when_ready(&command).await, failure) {
            // A rejection would wrongly tell the client that the first attempt had no effect either.
            (Some(Err(error)), first) if first.as_ref().is_none_or(MemberError::is_outcome_unknown) => {
                Err(MemberError::OutcomeUnknown(UnknownOutcome::QuorumLost(Box::new(error))))
            }
            (Some(result), _) => result,
            (None, Some(error)) => Err(error),
            (None, None) => proposal.await,
        }
    }

    /// Ends the lease of a closed connection, and does not wait. If that fails, the lease expires. The caller must not
    /// have locked the state for writing.
    pub fn revoke_instance_lease(&self, lease: LeaseId) {
        self.local.revoke_instance_lease(lease);
    }

    /// Checks that a renewal at this member counts: for the leader, or provisionally.
    ///
    /// # Errors
    /// The reason why it does not. The client must try another member.
    pub fn check_renewals(&self) -> Result<(), MemberError> {
        if self.local.begin_overlay_if_due() {
            return Ok(());
        }
        self.check_quorum()
    }

    /// Renews a lease of [`MemberHandle::read_instances`] in memory; nothing is written to the log. Returns false if
    /// the lease does not exist. A lease that was read from a registration needs [`MemberHandle::renew_registration`].
    ///
    /// # Errors
    /// As [`MemberHandle::check_renewals`].
    pub fn renew_lease(&self, id: LeaseId, now: Instant) -> Result<bool, MemberError> {
        self.check_renewals()?;
        let is_renewed = self.lease_deadline(id).map(|deadline| deadline.touch(now)).is_some();
        let in_overlay = (self.local).change_overlay(|overlay, observers| overlay.renew(id, wall_time(), observers));
        Ok(in_overlay.unwrap_or(is_renewed))
    }

    /// Renews the lease of a registration. Returns false if its client must register again.
    ///
    /// `lease` is the one that the caller has read. A provisional registration gets another one in each fork and in
    /// the log, which can have happened since.
    ///
    /// # Errors
    /// As [`MemberHandle::check_renewals`].
    pub fn renew_registration(
        &self,
        key: &RegistrationKey,
        mut lease: LeaseId,
        now: Instant,
    ) -> Result<bool, MemberError> {
        for _ in 0..MAX_RENEWED_LEASES {
            if self.renew_lease(lease, now)? {
                return Ok(true);
            }
            match self.read_instances(|state| state.registration(key)?.lease) {
                Some(current) if current != lease => lease = current,
                _ => break,
            }
        }
        Ok(false)
    }

    /// The time until a lease in the fork expires. `None` if no member of this minority has received a renewal.
    pub(crate) fn provisional_lease_remaining(&self, id: LeaseId) -> Option<Duration> {
        let end = self
            .local
            .provisional
            .read(|overlay| Some(overlay.renewed_at(id)? + overlay.state.lease(id)?.period()));
        end??.checked_duration_since(wall_time())
    }

    /// Waits until [`MemberHandle::read_instances`] has what other members have acknowledged, as far as this member
    /// can learn it.
    ///
    /// # Errors
    /// As [`MemberHandle::catch_up`].
    pub async fn catch_up_with_instances(&self) -> Result<(), MemberError> {
        let local = &self.local;
        if !self.has_other_members() {
            return Ok(());
        }
        local.wait_for_merge().await;
        if local.begin_overlay_if_due() {
            return Ok(());
        }
        tokio::select! {
            biased;
            result = self.catch_up() => result.or_else(|error| local.begin_overlay_if_due().then_some(()).ok_or(error)),
            () = local.wait_for_mode(|mode| mode == WriteMode::Provisional) => Ok(()),
        }
    }
}

impl LocalMember {
    /// See [`MemberHandle::revoke_instance_lease`].
    pub(crate) fn revoke_instance_lease(self: &Arc<Self>, lease: LeaseId) {
        let command = Command::of_server(CommandAction::Revoke(lease));
        if !self.may_have_overlay() {
            return self.submit(command, 64, Arc::new(IgnoreOutcome), 0);
        }
        let command = command.received(wall_time());
        if !self.end_in_overlay(&command) {
            let fallback = ProvisionalFallback {
                member: Arc::downgrade(self),
                command: command.clone(),
            };
            self.submit(command, 64, Arc::new(fallback), 0);
        }
    }

    async fn propose_with_capacity(&self, command: Command) -> Result<CommandOutcome, MemberError> {
        self.proposer.wait_for_capacity().await;
        self.propose(command).await
    }

    async fn wait_for_mode(&self, is_wanted: impl Fn(WriteMode) -> bool) {
        let mut mode = self.provisional.mode.subscribe();
        // This member owns the sender, so there is no error.
        let _ = mode.wait_for(|mode| is_wanted(*mode)).await;
    }

    async fn wait_for_merge(&self) {
        self.wait_for_mode(|mode| mode != WriteMode::Merging).await;
    }

    /// Applies a removal that cannot wait to the overlay, even during a merge, because the merge can fail. Returns
    /// false if the removal must also go to the log. If it gets there before the merged registration, the merge repeats
    /// it.
    fn end_in_overlay(&self, command: &Command) -> bool {
        self.begin_overlay_if_due();
        let is_final = self.change_overlay(|overlay, observers| {
            let is_written = matches!(
                self.write_if_admitted(overlay, command, observers),
                OverlayWrite::Done(_)
            );
            is_written && self.provisional.mode() == WriteMode::Provisional
        });
        is_final == Some(true)
    }

    /// `None` if the command must go to the log.
    async fn write_to_overlay_when_ready(&self, command: &Command) -> Option<Result<CommandOutcome, MemberError>> {
        loop {
            match self.write_to_overlay(command) {
                OverlayWrite::Done(result) => return Some(result),
                OverlayWrite::NotTaken => return None,
                OverlayWrite::Merging => self.wait_for_merge().await,
            }
        }
    }

    fn write_to_overlay(&self, command: &Command) -> OverlayWrite {
        if !self.begin_overlay_if_due() {
            return OverlayWrite::NotTaken;
        }
        let written = self.change_overlay(|overlay, observers| {
            if self.provisional.mode() == WriteMode::Merging {
                return OverlayWrite::Merging;
            }
            self.write_if_admitted(overlay, command, observers)
        });
        written.unwrap_or(OverlayWrite::NotTaken)
    }

    fn write_if_admitted(&self, overlay: &mut Overlay, command: &Command, observers: &Observers) -> OverlayWrite {
        if !overlay.accepts(&command.action) {
            return OverlayWrite::NotTaken;
        }
        let admitted = self.admit_to_overlay(command, &overlay.state, overlay.memory_bytes());
        OverlayWrite::Done(admitted.map(|()| overlay.write(command, wall_time(), observers)))
    }

    /// The state's memory limits also apply to its fork, where even a removal uses memory.
    fn admit_to_overlay(&self, command: &Command, fork: &State, used: u64) -> Result<(), MemberError> {
        let bytes = self.admit_size(command, used, Some(fork))?;
        let is_known = Subject::of(&command.action).is_some_and(|subject| subject.lease_in(fork).is_some());
        let limit = self.state_guard.max_bytes();
        if is_ending(&command.action) && !is_known && used + bytes as u64 > limit {
            return Err(MemberError::StateFull { used, limit });
        }
        Ok(())
    }
}

/// Applies a command provisionally if quorum was lost while it waited.
struct ProvisionalFallback {
    member: Weak<LocalMember>,
    command: Command,
}

impl Completion for ProvisionalFallback {
    fn applied(&self, _tag: u64, _state: &State, _outcome: CommandOutcome, _wakeups: &mut PendingWakeups) {}

    fn failed(&self, _tag: u64, _error: &MemberError, _wakeups: &mut PendingWakeups) {
        if let Some(member) = self.member.upgrade() {
            member.end_in_overlay(&self.command);
        }
    }

    fn is_background(&self) -> bool {
        true
    }
}
