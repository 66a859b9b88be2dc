//! Writes the provisional changes to the log when the majority has returned.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use orana_state::{Command, CommandAction, CommandOutcome, LeaseId, RefusalReason, State};

use super::WriteMode;
use super::exchange::{self, Testimony};
use super::overlay::Subject;
use super::plan::{MergeStep, StepKind, repeated_ending, retirement};
use crate::blocking::block_in_place;
use crate::clock::unix_ms;
use crate::error::MemberError;
use crate::local_member::LocalMember;

/// Each round finds what clients and the leader have done during the previous one.
const MAX_ROUNDS: usize = 4;
/// The commands that wait for the log together.
const BATCH_SIZE: usize = 1000;
/// A member that has had a majority for longer did not lose it with this one. Its leader has ended silent leases.
const MAX_COMMON_RETURN: Duration = Duration::from_secs(15);

/// One attempt.
struct Merge<'m> {
    member: &'m LocalMember,
    /// The subjects of earlier rounds.
    written: BTreeSet<Subject>,
    /// Those that need no further attempt, because they were refused or superseded.
    settled: BTreeSet<Subject>,
    applied: u64,
    refused: u64,
}

/// Returns false if the majority was lost again. The overlay then continues.
pub(super) async fn run(member: &LocalMember) -> bool {
    let registry = &member.provisional;
    registry.change(|_| registry.mode.send_replace(WriteMode::Merging));
    let started = Instant::now();
    let mut merge = Merge {
        member,
        written: BTreeSet::new(),
        settled: BTreeSet::new(),
        applied: 0,
        refused: 0,
    };
    let result = merge.write_all().await;
    registry.merged_commands.fetch_add(merge.applied, Ordering::Relaxed);
    if let Err(error) = result {
        tracing::warn!(%error, "the provisional registrations are not in the log yet: the next majority gets them");
        registry.change(|_| registry.mode.send_replace(WriteMode::Provisional));
        return false;
    }
    tracing::info!(
        commands = merge.applied,
        refused = merge.refused,
        ms = started.elapsed().as_millis() as u64,
        "the provisional registrations and deregistrations are ordinary ones now"
    );
    true
}

impl Merge<'_> {
    async fn write_all(&mut self) -> Result<(), MemberError> {
        self.renew_living();
        // It follows the commands that have waited since the outage began, so the state is current afterwards.
        let barrier = Command::of_server(CommandAction::Refuse(RefusalReason::NotAttempted));
        if let Err(error) = self.member.propose(barrier).await
            && is_outage(&error)
        {
            return Err(error);
        }
        let mut silent = self
            .member
            .provisional
            .read(|overlay| overlay.silent_leases())
            .unwrap_or_default();
        for _ in 0..MAX_ROUNDS {
            self.renew_living();
            if !self.write_round(std::mem::take(&mut silent)).await? {
                break;
            }
        }
        self.renew_living();
        Ok(())
    }

    /// Returns false if there was nothing to write.
    async fn write_round(&mut self, silent: Vec<LeaseId>) -> Result<bool, MemberError> {
        let replicated = self.member.replica.state.read().clone();
        let (mut steps, endings) = block_in_place(|| self.plan(&replicated));
        if steps.is_empty() && endings.is_empty() && silent.is_empty() {
            return Ok(false);
        }
        self.propose_all(endings).await?;
        let subjects: Vec<Subject> = steps.iter().map(|step| step.subject.clone()).collect();
        let testimony = exchange::collect_testimony(self.member, &subjects, &silent).await;
        steps.retain(|step| {
            let own = self.member.replica.recent_actions.last(&step.subject);
            let is_superseded = step.is_superseded(own.max(testimony.last_action(&step.subject)));
            if is_superseded {
                self.settled.insert(step.subject.clone());
            }
            !is_superseded
        });
        self.write_steps(steps).await?;
        self.retire(&silent, &testimony).await?;
        Ok(true)
    }

    fn plan(&self, replicated: &State) -> (Vec<MergeStep>, Vec<Command>) {
        let actions = &self.member.replica.recent_actions;
        let planned = self.member.provisional.read(|overlay| {
            let mut steps = overlay.plan(replicated, actions, unix_ms());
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
        let mut incomplete_leases = BTreeSet::new();
        for (step, result) in steps.into_iter().zip(results) {
            self.written.insert(step.subject.clone());
            let reason = match result {
                // Another member can have granted the same lease a moment ago.
                Ok(outcome) if step.kind == StepKind::End || matches!(step.subject, Subject::Lease(_)) => {
                    self.applied += u64::from(outcome.result.is_ok());
                    continue;
                }
                Ok(CommandOutcome { result: Ok(_), .. }) => {
                    self.applied += 1;
                    continue;
                }
                // The next round grants the lease again.
                Ok(CommandOutcome {
                    result: Err(RefusalReason::LeaseGone),
                    ..
                }) => continue,
                Ok(CommandOutcome {
                    result: Err(reason), ..
                }) => reason.to_string(),
                Err(error) => error.to_string(),
            };
            if self.refused == 0 {
                tracing::warn!(subject = ?step.subject, reason, "a provisional registration is refused: its client must register again");
            }
            self.refused += 1;
            if let Subject::Registration(key) = &step.subject {
                incomplete_leases.extend(key.client);
            }
            self.settled.insert(step.subject);
        }
        // A client with a shared lease notices only the loss of the lease.
        self.settled
            .extend(incomplete_leases.iter().copied().map(Subject::Lease));
        let revocations = incomplete_leases.into_iter().map(CommandAction::Revoke);
        self.propose_all(revocations.map(Command::of_server).collect()).await?;
        Ok(())
    }

    /// Keeps instances out of the lists that have renewed nowhere.
    async fn retire(&self, silent: &[LeaseId], testimony: &Testimony) -> Result<(), MemberError> {
        if testimony.majority_for > MAX_COMMON_RETURN {
            return Ok(());
        }
        let replicated = self.member.replica.state.read().clone();
        let deadlines = &self.member.replica.lease_deadlines;
        let now = Instant::now();
        let is_unheard = |lease: &&LeaseId| !testimony.heard.contains(lease) && !deadlines.is_heard(**lease, now);
        let unheard = silent.iter().filter(is_unheard);
        // A later registration of the same instance keeps its lease.
        let unheard = unheard.filter(|lease| !self.is_written_again(&replicated, **lease));
        let commands = unheard.flat_map(|lease| retirement(*lease, &replicated)).collect();
        self.propose_all(commands).await.map(drop)
    }

    fn is_written_again(&self, replicated: &State, lease: LeaseId) -> bool {
        let subject = Subject::renewed_by(replicated, lease);
        let last = self.member.replica.recent_actions.last(&subject);
        let period_ms = replicated.lease(lease).map_or(0, |lease| i64::from(lease.period_ms));
        let now = unix_ms();
        let lives_in_fork = self.member.provisional.read(|overlay| {
            let in_fork = subject.lease_in(&overlay.state);
            in_fork.is_some_and(|lease| !overlay.state.is_suspect(lease))
        });
        lives_in_fork == Some(true) || last.is_some_and(|last| now - last.at < period_ms)
    }

    /// The outer error says that the majority is lost, the inner ones why single commands were not admitted.
    async fn propose_all(
        &self,
        commands: Vec<Command>,
    ) -> Result<Vec<Result<CommandOutcome, MemberError>>, MemberError> {
        let mut results = Vec::with_capacity(commands.len());
        let mut commands = commands.into_iter().peekable();
        while commands.peek().is_some() {
            let batch = commands.by_ref().take(BATCH_SIZE);
            let batch: Vec<_> = batch.map(|command| self.member.propose(command)).collect();
            // A drawn lease would wait for any time.
            let outcomes = tokio::select! {
                biased;
                outcomes = join_all(batch) => outcomes,
                () = self.wait_for_outage() => return Err(MemberError::NoMajority),
            };
            for outcome in outcomes {
                match outcome {
                    Err(error) if is_outage(&error) => return Err(error),
                    outcome => results.push(outcome),
                }
            }
        }
        Ok(results)
    }

    async fn wait_for_outage(&self) {
        while !self.member.cluster.has_lost_majority() {
            tokio::time::sleep(super::TICK).await;
        }
    }

    /// Tells the leader of the clients that have renewed here.
    fn renew_living(&self) {
        let member = self.member;
        let now = Instant::now();
        member.provisional.read(|overlay| {
            let replicated = member.replica.state.read_recursive().clone();
            for (lease, _) in overlay.living_leases(unix_ms()) {
                let stored = Subject::renewed_by(&overlay.state, lease).lease_in(&replicated);
                if let Some(deadline) = stored.and_then(|lease| member.replica.lease_deadlines.get(lease)) {
                    deadline.assume_renewal(now);
                }
            }
        });
    }
}

/// Whether a later attempt can succeed although nothing is deleted.
fn is_outage(error: &MemberError) -> bool {
    !matches!(
        error,
        MemberError::StateFull { .. }
            | MemberError::QuotaExceeded { .. }
            | MemberError::TooLarge(_)
            | MemberError::DiskReserve { .. }
    )
}
