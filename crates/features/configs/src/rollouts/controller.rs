//! The leader's loop that drives all rollouts. Each has at most one round in flight, so slow instances delay only their own.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use orana_api::rollouts::{Rollout, RolloutState};
use orana_api::{ProblemCode, message};
use orana_catalog::{Author, ConfigId, ConfigPlan, View};
use orana_core::{Revision, Timestamp};
use orana_kernel::SystemCaller;
use orana_member::wall_time;
use orana_state::audit::AuditNote;
use orana_state::{AccountId, Command, CommandAction};
use orana_transport::ApiResult;
use tokio::time::{Instant, MissedTickBehavior};

use super::decision::{decide, find_failure};
use super::listeners::StageableListeners;
use super::neighbors::{Neighbors, waiting_cause};
use super::record::{OpenRollout, deletion, stored_rollouts};
use super::recovery::{find_unrecovered, is_followed};
use super::stages::next_stage;
use super::transition::{Transition, describe_step, plan_transition};
use crate::Configs;

const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A longer time without quorum restarts the bake time. An election is shorter.
const MAX_CHECK_GAP: Duration = Duration::from_secs(10);
const RETENTION: Duration = Duration::from_hours(7 * 24);
/// Each round holds a view and the config's content.
const MAX_ROUNDS: usize = 256;

fn needs_checks(rollout: &Rollout, now: Timestamp) -> bool {
    let has_followed = rollout.instances.iter().any(|one| is_followed(rollout, one, now));
    rollout.audience.is_none() && (rollout.state.is_active() || (has_followed && now - rollout.since < RETENTION))
}

/// Whether the next stage has to wait for another rollout.
fn is_blocked(view: &View, open: &OpenRollout, listeners: &StageableListeners, now: Timestamp) -> bool {
    let rollout = &open.record.rollout;
    let neighbors = Neighbors::read(view.records(), rollout, now);
    open.config.staged().is_some_and(|(_, audience)| {
        let (_, next) = next_stage(rollout, audience, &listeners.hosts, &neighbors, now);
        neighbors.block(audience, &next)
    })
}

impl Configs {
    /// Runs until it is dropped.
    pub(crate) async fn drive_rollouts(self: Arc<Self>, system: SystemCaller) {
        let (this, system) = (&self, &system);
        let mut rounds = FuturesUnordered::new();
        let mut running = BTreeSet::new();
        // The revisions of the records that need no more rounds, so that each is decoded only once.
        let mut settled = BTreeSet::new();
        let mut timer = tokio::time::interval(CHECK_INTERVAL);
        timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // Followers keep these times too, because any of them can be the next leader.
        let mut quorum_since = Instant::now();
        let mut quorum_seen_at = quorum_since;
        loop {
            tokio::select! {
                _ = timer.tick() => {
                    if quorum_seen_at.elapsed() > MAX_CHECK_GAP {
                        quorum_since = Instant::now();
                    }
                    if self.kernel.members().has_quorum() {
                        quorum_seen_at = Instant::now();
                    }
                    let mut due = self.unsettled_rollouts(system, &mut settled);
                    due.retain(|(id, _)| !running.contains(id));
                    // With more rollouts than rounds, each gets its turn.
                    let offset = self.kernel.revision().0.unsigned_abs() as usize % due.len().max(1);
                    due.rotate_left(offset);
                    for (id, changed) in due.into_iter().take(MAX_ROUNDS - running.len()) {
                        running.insert(id.clone());
                        rounds.push(async move { (Box::pin(this.run_round(system, &id, quorum_since)).await, id, changed) });
                    }
                }
                Some((result, id, changed)) = rounds.next() => {
                    running.remove(&id);
                    match result {
                        Ok(true) => {}
                        Ok(false) => _ = settled.insert(changed),
                        Err(error) => tracing::debug!(config = %id, %error, "cannot update a rollout; retrying"),
                    }
                }
            }
        }
    }

    /// Empty unless this member leads. Also deletes the rollouts that ended long ago.
    fn unsettled_rollouts(&self, system: &SystemCaller, settled: &mut BTreeSet<Revision>) -> Vec<(ConfigId, Revision)> {
        if !self.kernel.members().is_in_charge() {
            return Vec::new();
        }
        let now = system.member().expiry_time();
        let records = system.records();
        let known = std::mem::take(settled);
        let mut unsettled = Vec::new();
        for (id, record) in stored_rollouts(&records, None) {
            if !known.contains(&record.changed) {
                unsettled.push((id, record.changed));
            } else if now - record.changed_at > RETENTION {
                let deletion = CommandAction::WriteRecord(deletion(&id, record.changed));
                system.submit(deletion);
            } else {
                settled.insert(record.changed);
            }
        }
        unsettled
    }

    /// Returns whether the rollout needs further rounds.
    async fn run_round(
        self: &Arc<Self>,
        system: &SystemCaller,
        id: &ConfigId,
        quorum_since: Instant,
    ) -> ApiResult<bool> {
        let view = system.view().await?;
        let read = || OpenRollout::read(&view, id);
        let Some(mut open) = read()?.filter(|open| needs_checks(&open.record.rollout, wall_time())) else {
            return Ok(false);
        };
        let stored = open.record.clone();
        let listeners = self.stageable_listeners(&view, &open).await;
        let transition = if open.is_overtaken() {
            Some(Transition::Supersede)
        } else {
            let audience = open.config.staged().map(|(_, audience)| audience);
            self.run_checks(&view, &mut open.record, audience, &listeners).await;
            let now = wall_time();
            let is_stop = |transition: &Transition| !matches!(transition, Transition::Advance | Transition::Complete);
            // Reading all rollouts of the namespace is too expensive for every round.
            if open.record.rollout.state.is_active() && find_failure(&open.record.rollout, now).is_some() {
                Neighbors::read(view.records(), &open.record.rollout, now).mark(&mut open.record.rollout);
            }
            let decided = decide(&open.record.rollout, now - quorum_since.elapsed(), now);
            let is_waiting = decided == Some(Transition::Advance) && is_blocked(&view, &open, &listeners, now);
            let rollout = &mut open.record.rollout;
            if rollout.state == RolloutState::Running {
                rollout.cause = is_waiting.then(waiting_cause);
            } else if rollout.state.is_taken_back() {
                rollout.unrecovered = find_unrecovered(rollout, now);
            }
            decided.filter(|transition| (listeners.late_member.is_none() && !is_waiting) || is_stop(transition))
        };
        // The checks make the record grow, so its author pays for them. Otherwise, replacing the record would earn room.
        let Some(transition) = transition else {
            if open.record != stored {
                // A rejection usually means that an operator has just acted. The next round starts from there.
                let payer = (!stored.account.is_empty()).then(|| AccountId::new(&stored.account));
                let write = CommandAction::WriteRecord(open.write());
                system.member().propose(Command::of_server_for(payer, write)).await?;
            }
            return Ok(true);
        };
        let apply = async |author, mut open, transition| {
            let change = plan_transition(view.records(), &mut open, transition, &listeners);
            let mut plan = ConfigPlan::default();
            change.add_to(&mut plan, &view)?;
            let note = AuditNote::new(change.event, Some(&describe_step(&open.record.rollout)));
            ApiResult::Ok(system.catalog().commit(author, note, plan).await?)
        };
        let applied = apply(Author::ServerFor(&stored.account), open, transition.clone());
        let Err(error) = applied.await else {
            return Ok(true);
        };
        let stop = match transition {
            Transition::Advance | Transition::Complete if !is_permanent(error.code()) => return Err(error),
            Transition::Advance | Transition::Complete => {
                let cause = message!(RolloutBlocked, "the next step was rejected: {reason}", reason = error);
                Transition::Pause(cause)
            }
            stop => stop,
        };
        // Stopping must work even if the author has run out of space. Nobody pays then, so this round's checks are dropped.
        if let Some(open) = read()? {
            apply(Author::Server, open, stop).await?;
        }
        Ok(true)
    }
}

/// Whether a retry would fail too, as with an ACL that was set meanwhile.
fn is_permanent(code: ProblemCode) -> bool {
    !matches!(code, ProblemCode::Unavailable | ProblemCode::PreconditionFailed)
}
