//! Writes the provisional changes to the log when quorum has been restored.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use orana_core::Timestamp;
use orana_state::{Command, CommandAction, CommandOutcome, LeaseId, RejectionReason, State};

use super::TICK;
use super::exchange::{self, ClusterView};
use super::overlay::{Overlay, Subject};
use super::plan::{MergeStep, StepKind, repeated_ending, retirement};
use super::registry::WriteMode;
use crate::error::MemberError;
use crate::local_member::LocalMember;
use crate::runtime::blocking::block_in_place;

/// Caps the rounds of a merge. Each round writes what clients and the leader changed during the previous one.
const MAX_ROUNDS: usize = 4;
/// How long a merge waits for the leader to relist instances whose heartbeats it missed.
const MAX_LISTING_WAIT: Duration = Duration::from_millis(1500);
/// The number of commands that are proposed together.
const BATCH_SIZE: usize = 1000;
/// A member that has had quorum for longer than this was on the majority side, so its leader has already expired the
/// unrenewed leases.
const MAX_COMMON_RETURN: Duration = Duration::from_secs(15);

/// One attempt to merge the overlay into the log.
struct Merge<'m> {
    member: &'m LocalMember,
    /// When the merge began. Every lease that was alive then is written, however long the merge takes.
    began_at: Timestamp,
    /// The subjects of earlier rounds.
    written: BTreeSet<Subject>,
    /// The subjects that need no further attempt, because they were rejected or superseded.
    settled: BTreeSet<Subject>,
    applied: u64,
    rejected: u64,
}

/// Returns false if quorum was lost again. The overlay then continues.
pub(super) async fn run(member: &LocalMember, now: Timestamp) -> bool {
    if crate::simulation::has_bug(crate::simulation::Bug::DroppedOverlay) {
        return true;
    }
    let registry = &member.provisional;
    member.change_overlay(|_, _| registry.mode.send_replace(WriteMode::Merging));
    let started = Instant::now();
    let mut merge = Merge {
        member,
        began_at: now,
        written: BTreeSet::new(),
        settled: BTreeSet::new(),
        applied: 0,
        rejected: 0,
    };
    // Registrations must not wait for a quorum that has been lost again.
    let result = tokio::select! {
        biased;
        result = merge.write_all() => result,
        () = wait_for_lost_quorum(member) => Err(MemberError::NoQuorum),
    };
    registry.merged_commands.fetch_add(merge.applied, Ordering::Relaxed);
    if let Err(error) = result {
        tracing::debug!(%error, "the provisional registrations are not in the log yet: they will be written when \
                                 quorum is restored");
        member.change_overlay(|_, _| registry.mode.send_replace(WriteMode::Provisional));
        return false;
    }
    tracing::info!(
        commands = merge.applied,
        rejected = merge.rejected,
        ms = started.elapsed().as_millis() as u64,
        "the provisional registrations and deregistrations are now committed"
    );
    true
}

async fn wait_for_lost_quorum(member: &LocalMember) {
    while member.cluster.has_quorum() {
        tokio::time::sleep(TICK).await;
    }
}

impl Merge<'_> {
    async fn write_all(&mut self) -> Result<(), MemberError> {
        self.wait_for_log().await?;
        let living = self.report_living().await?;
        // The leader may have decided on expiries before the report. From now on, it expires none for a full period.
        self.wait_for_log().await?;
        self.wait_until_listed(&living).await?;
        let replicated = self.member.replica.state.read().clone();
        let silent = self
            .member
            .provisional
            .read(|overlay| overlay.unresponsive_leases(&replicated));
        let mut silent = silent.unwrap_or_default();
        for _ in 0..MAX_ROUNDS {
            if !self.write_round(std::mem::take(&mut silent)).await? {
                break;
            }
        }
        // Until now, clients have been renewing the lease IDs of the fork.
        self.renew_living();
        Ok(())
    }

    /// Waits until the state is current. It then has the commands that have waited here since the outage began.
    async fn wait_for_log(&self) -> Result<(), MemberError> {
        let barrier = Command::of_server(CommandAction::Reject(RejectionReason::NotAttempted));
        match self.member.propose(barrier).await {
            Ok(_) => Ok(()),
            Err(error) if is_outage(&error) => Err(error),
            Err(_) => self.member.cluster.synchronize().await.map_err(MemberError::NoLeader),
        }
    }

    /// Tells the leader of the clients that have renewed here. Returns their leases in the replicated state.
    async fn report_living(&self) -> Result<Vec<LeaseId>, MemberError> {
        let since = Instant::now();
        let living = self.renew_living();
        if self.member.cluster.report_renewals_since(since).await {
            Ok(living)
        } else {
            Err(MemberError::NoQuorum)
        }
    }

    fn renew_living(&self) -> Vec<LeaseId> {
        let member = self.member;
        let replicated = member.replica.state.read().clone();
        let find = |overlay: &Overlay| overlay.healthy_leases_in(&replicated, self.began_at);
        let living = block_in_place(|| member.provisional.read(find)).unwrap_or_default();
        let now = Instant::now();
        for lease in &living {
            if let Some(deadline) = member.replica.lease_deadlines.get(*lease) {
                deadline.touch(now);
            }
        }
        living
    }

    /// The side with quorum may have hidden these leases, or recorded that they missed heartbeats. Its leader undoes
    /// that in its next sweep.
    async fn wait_until_listed(&self, living: &[LeaseId]) -> Result<(), MemberError> {
        let started = Instant::now();
        loop {
            let state = self.member.replica.state.read().clone();
            let is_unconfirmed = |lease: &LeaseId| {
                state.suspicion(*lease).is_some()
                    || state
                        .heartbeat_status(*lease)
                        .is_some_and(|heartbeat_status| heartbeat_status.has_missed_heartbeats)
            };
            if !living.iter().any(is_unconfirmed) || started.elapsed() > MAX_LISTING_WAIT {
                return Ok(());
            }
            self.report_living().await?;
            tokio::time::sleep(TICK).await;
        }
    }

    /// Returns false if there was nothing to write.
    async fn write_round(&mut self, silent: Vec<LeaseId>) -> Result<bool, MemberError> {
        let replicated = self.member.replica.state.read().clone();
        let (mut steps, endings) = block_in_place(|| self.plan(&replicated));
        if steps.is_empty() && endings.is_empty() && silent.is_empty() {
            return Ok(false);
        }
        self.propose_all(endings).await?;
        let mut subjects: Vec<Subject> = steps.iter().map(|step| step.subject.clone()).collect();
        let contacts = steps.iter().filter_map(|step| step.last_contact.as_ref());
        subjects.extend(contacts.map(|contact| contact.instance.clone()));
        let cluster_view = exchange::collect_cluster_view(self.member, &subjects, &silent).await;
        let replica = &self.member.replica;
        let last_action = |subject: &Subject| {
            replica
                .recent_actions
                .last(subject)
                .max(cluster_view.last_action(subject))
        };
        steps.retain(|step| {
            let contact = step.last_contact.as_ref();
            let has_moved = contact.is_some_and(|contact| contact.is_outdated(last_action(&contact.instance)));
            // Should the client still be connected here, it must notice the loss and register again.
            if has_moved
                && let Subject::Registration(key) = &step.subject
                && let Some(lease) = key.client
            {
                replica.lease_deadlines.detach(lease);
            }
            let is_superseded = has_moved || step.is_superseded(last_action(&step.subject));
            if is_superseded {
                self.settled.insert(step.subject.clone());
            }
            !is_superseded
        });
        self.write_steps(steps).await?;
        self.retire(&silent, &cluster_view).await?;
        Ok(true)
    }

    fn plan(&self, replicated: &State) -> (Vec<MergeStep>, Vec<Command>) {
        let actions = &self.member.replica.recent_actions;
        let planned = self.member.provisional.read(|overlay| {
            let mut steps = overlay.plan(replicated, actions, self.began_at);
            // The snapshot arrives before the first round, and the search visits whole services.
            if self.written.is_empty() {
                steps.extend(overlay.undecided_endings(replicated, actions, self.began_at));
            }
            steps.retain(|step| !self.settled.contains(&step.subject));
            let mut subjects: BTreeSet<&Subject> = overlay.changes.keys().chain(&self.written).collect();
            for step in &steps {
                subjects.remove(&step.subject);
            }
            let ending = |subject: &Subject| repeated_ending(subject, replicated, actions.last(subject));
            let endings = subjects.into_iter().filter_map(ending).collect();
            (steps, endings)
        });
        planned.unwrap_or_default()
    }

    async fn write_steps(&mut self, steps: Vec<MergeStep>) -> Result<(), MemberError> {
        let commands = steps.iter().map(MergeStep::timed_command).collect();
        let results = self.propose_all(commands).await?;
        let mut ending_leases = BTreeSet::new();
        for (step, result) in steps.into_iter().zip(results) {
            self.written.insert(step.subject.clone());
            let reason = match result {
                // Another member can have granted the same lease a moment ago.
                Ok(outcome) if matches!(step.kind, StepKind::Grant(_) | StepKind::End) => {
                    self.applied += u64::from(outcome.result.is_ok());
                    continue;
                }
                Ok(CommandOutcome { result: Ok(_), .. }) => {
                    self.applied += 1;
                    // Another minority can have merged the client's deregistration since this round was planned.
                    ending_leases.extend(step.abandoned_lease(&self.member.replica.recent_actions));
                    continue;
                }
                // The next round grants the lease again.
                Ok(CommandOutcome {
                    result: Err(RejectionReason::LeaseGone),
                    ..
                }) => continue,
                Ok(CommandOutcome {
                    result: Err(reason), ..
                }) => reason.to_string(),
                Err(error) => error.to_string(),
            };
            if self.rejected == 0 {
                tracing::warn!(subject = ?step.subject, reason, "a provisional registration is rejected: its client \
                                                                 must register again");
            }
            self.rejected += 1;
            if let Subject::Registration(key) = &step.subject {
                ending_leases.extend(key.client);
            }
            self.settled.insert(step.subject);
        }
        // A client with a shared lease notices only the loss of the lease.
        self.settled.extend(ending_leases.iter().copied().map(Subject::Lease));
        let revocations = ending_leases.into_iter().map(CommandAction::Revoke);
        self.propose_all(revocations.map(Command::of_server).collect()).await?;
        Ok(())
    }

    /// Unlists the instances whose leases were not renewed at any member.
    async fn retire(&self, silent: &[LeaseId], cluster_view: &ClusterView) -> Result<(), MemberError> {
        if !cluster_view.is_complete() || cluster_view.quorum_for > MAX_COMMON_RETURN {
            return Ok(());
        }
        let replicated = self.member.replica.state.read().clone();
        let unheard = silent.iter().filter(|lease| !cluster_view.heard.contains(lease));
        let commands = unheard.flat_map(|lease| retirement(*lease, &replicated)).collect();
        self.propose_all(commands).await.map(drop)
    }

    /// The outer error means that quorum was lost. Each inner error says why one command was not admitted.
    async fn propose_all(
        &self,
        commands: Vec<Command>,
    ) -> Result<Vec<Result<CommandOutcome, MemberError>>, MemberError> {
        let mut results = Vec::with_capacity(commands.len());
        let mut commands = commands.into_iter().peekable();
        while commands.peek().is_some() {
            let batch = commands.by_ref().take(BATCH_SIZE);
            let batch: Vec<_> = batch.map(|command| self.member.propose(command)).collect();
            for outcome in join_all(batch).await {
                match outcome {
                    Err(error) if is_outage(&error) => return Err(error),
                    outcome => results.push(outcome),
                }
            }
        }
        Ok(results)
    }
}

/// Whether the error is temporary, so that a retry can succeed without freeing space first.
fn is_outage(error: &MemberError) -> bool {
    !error.is_out_of_space() && !matches!(error, MemberError::TooLarge(_) | MemberError::DiskReserve { .. })
}
