//! Members check each other. Every few seconds, each one asks the others for their [`MemberLoad`], compares clocks and
//! state digests with them, and decides whether its own clients would be better off elsewhere.
//!
//! ```text
//!  loads of all members ─┬─▶ clocks.rs   the time that a quorum agrees on, and this member's skew
//!                        ├─▶ digests.rs  whether a quorum has this member's state
//!                        └─▶ fitness.rs  whether this member sheds its clients and reports that it is not ready
//! ```

mod clocks;
pub(crate) mod digests;
mod fitness;

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use orana_core::Timestamp;
use orana_state::{Command, CommandAction};

pub use self::clocks::MAX_CLOCK_SKEW;
use self::clocks::{ClockReadings, ClockTracker};
use self::digests::{CheckpointSchedule, DigestReport};
pub use self::digests::{StateCheck, StateDigest};
pub use self::fitness::UnfitReason;
use crate::cluster::membership::MemberRole;
use crate::cluster::{ClusterMember, MemberLoad};
use crate::peer::MemberId;
use crate::proposer::Proposer;
use crate::raft::RaftEngine;
use crate::replica::IgnoreOutcome;
use crate::runtime::clock::{step_wall_time, system_time, wall_time};

const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The results of the latest check.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct HealthStatus {
    /// How far this host's system clock is ahead of the time of the cluster, in milliseconds.
    pub(crate) clock_skew_ms: i64,
    /// Set while the clock is in doubt: the time that has certainly been reached.
    pub(crate) certain_time: Option<Timestamp>,
    pub(crate) state_check: StateCheck,
    pub(crate) unfit: Option<UnfitReason>,
    /// The start and the end of a period throughout which another member has had a connection through a trusted proxy.
    pub(crate) proxy_uptime: Option<(Instant, Instant)>,
}

/// The response of one member.
struct MemberSample {
    is_voter: bool,
    load: MemberLoad,
    /// How far its system clock is ahead of this member's wall time, in milliseconds.
    clock_offset_ms: i64,
}

/// What a member remembers between two checks.
pub(crate) struct HealthMonitor {
    cluster: Arc<ClusterMember>,
    raft: Arc<RaftEngine>,
    proposer: Arc<Proposer>,
    clock: ClockTracker,
    checkpoints: CheckpointSchedule,
}

impl HealthMonitor {
    pub(crate) fn new(cluster: Arc<ClusterMember>, raft: Arc<RaftEngine>, proposer: Arc<Proposer>) -> HealthMonitor {
        let now = Instant::now();
        let last_entry_at = proposer.replica().read_state().at();
        HealthMonitor {
            clock: ClockTracker::new(last_entry_at, now),
            checkpoints: CheckpointSchedule::new(now),
            cluster,
            raft,
            proposer,
        }
    }

    /// Runs until it is dropped.
    pub(crate) async fn run(mut self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            self.check().await;
        }
    }

    pub(crate) async fn check(&mut self) {
        let mut others = self.raft.members();
        let voters = others.iter().filter(|(one, _)| one.role != MemberRole::Learner).count();
        let own_id = self.raft.status().member;
        let own = others.extract_if(.., |(one, _)| one.member == own_id).next();
        let is_voter = own.is_some_and(|(own, _)| own.role != MemberRole::Learner);
        let asked_at = Instant::now();
        let asked = others.iter().map(|(one, _)| self.sample(one.member, one.role));
        let others: Vec<MemberSample> = join_all(asked).await.into_iter().flatten().collect();
        let own = MemberSample {
            is_voter,
            load: self.cluster.load(),
            clock_offset_ms: system_time().as_millis() - wall_time().as_millis(),
        };

        let is_superseded = self.cluster.has_lost_quorum() && self.cluster.find_other_cluster().await.is_some();

        let previous = *self.cluster.health.lock();
        let clock_skew_ms = self.compare_clocks(&own, &others, voters);
        let state_check = self
            .compare_digests(&own, &others, voters)
            .unwrap_or(previous.state_check);
        let own_load = MemberLoad {
            state_check,
            ..own.load
        };
        let other_loads = Vec::from_iter(others.iter().map(|other| other.load));
        let proxied_ages = other_loads.iter().filter_map(|load| load.oldest_proxied_connection);
        let proxied_since = proxied_ages.max().and_then(|age| Instant::now().checked_sub(age));
        let status = HealthStatus {
            proxy_uptime: proxied_since.map(|since| (since, asked_at)),
            clock_skew_ms,
            certain_time: self.clock.certain_time(Instant::now()),
            state_check,
            unfit: is_superseded
                .then_some(UnfitReason::Superseded)
                .or(fitness::unfit_reason(&own_load, &other_loads)),
        };
        *self.cluster.health.lock() = status;
        log_changes(previous, status);
        // Without a leader, a diverged member may be the only one with the whole log. It hands over leadership at once.
        self.raft
            .set_may_campaign(state_check != StateCheck::Outvoted || self.cluster.has_lost_quorum());
    }

    /// `None` if the member does not respond.
    async fn sample(&self, member: MemberId, role: MemberRole) -> Option<MemberSample> {
        let sent = Instant::now();
        let load = self.cluster.ask_load(member).await?;
        let read_at = wall_time() - sent.elapsed() / 2;
        Some(MemberSample {
            is_voter: role != MemberRole::Learner,
            clock_offset_ms: load.system_time.as_millis() - read_at.as_millis(),
            load,
        })
    }

    /// Corrects the wall time if that is due, and returns the skew of this host.
    fn compare_clocks(&mut self, own: &MemberSample, others: &[MemberSample], voters: usize) -> i64 {
        let other_voters = others.iter().filter(|other| other.is_voter);
        let readings = ClockReadings {
            own: own.clock_offset_ms,
            is_voter: own.is_voter,
            others: other_voters.map(|other| other.clock_offset_ms).collect(),
            voters,
        };
        if let Some(step_ms) = self.clock.observe(&readings, wall_time(), Instant::now()) {
            tracing::warn!(
                step_ms,
                "adopting the time on which the system clocks of a quorum agree"
            );
            step_wall_time(step_ms);
            if step_ms < 0 {
                self.proposer.replica().time_setbacks.send_replace(());
            }
        }
        readings.skew()
    }

    /// Returns `None` if there is nothing new to compare.
    fn compare_digests(&mut self, own: &MemberSample, others: &[MemberSample], voters: usize) -> Option<StateCheck> {
        let index_of = |sample: &MemberSample| sample.load.digest.map(|digest| digest.index);
        let has_gaps = index_of(own).is_none() || others.iter().any(|other| index_of(other) != index_of(own));
        let cost = self.proposer.replica().checkpoints.cost();
        if !others.is_empty() && self.raft.has_quorum() && self.checkpoints.start_if_due(has_gaps, cost, Instant::now())
        {
            let checkpoint = Command::of_server(CommandAction::Checkpoint);
            self.proposer.submit(checkpoint, 64, Arc::new(IgnoreOutcome), 0);
        }
        let report = |sample: &MemberSample| {
            Some(DigestReport {
                digest: sample.load.digest?,
                build: sample.load.build,
                is_voter: sample.is_voter,
            })
        };
        let others = Vec::from_iter(others.iter().filter_map(report));
        digests::judge(own.load.state_check, report(own)?, &others, voters)
    }
}

fn log_changes(previous: HealthStatus, current: HealthStatus) {
    let is_skewed = |status: HealthStatus| Duration::from_millis(status.clock_skew_ms.unsigned_abs()) > MAX_CLOCK_SKEW;
    if is_skewed(current) && !is_skewed(previous) {
        tracing::warn!(
            skew_ms = current.clock_skew_ms,
            "the system clock of this host differs from the time of the cluster; check its time synchronization"
        );
    }
    match current.state_check {
        check if check == previous.state_check => {}
        StateCheck::Outvoted => tracing::error!(
            "the state of this member differs from that of a quorum; run `orana cluster resync` for it, and report the \
             bug"
        ),
        StateCheck::Disputed => tracing::warn!(
            "the state of this member differs from that of another member, and no quorum with one build can say which is right"
        ),
        StateCheck::Unchecked | StateCheck::Matches => {}
    }
    if current.unfit != previous.unfit
        && let Some(reason) = current.unfit
    {
        tracing::warn!("shedding all clients to the other members: {reason}");
    }
}
