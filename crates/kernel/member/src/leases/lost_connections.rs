//! Decides whether a closed connection means that its client has exited. That is not assumed if this member may be the
//! cause, or if many connections closed together, as they do when a proxy restarts. This file reads no clock.
//!
//! | verdict | a lease that its client can resume | the lease of a Nacos connection |
//! |---|---|---|
//! | the client has exited | its providers may be hidden | revoked |
//! | the client will reconnect | expires after its period | revoked after the reconnect window |
//!
//! An unclear loss is judged again a few seconds later: the client has exited if its proxy still has open connections
//! to another member.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Weak;
use std::time::{Duration, Instant};

use orana_state::LeaseId;

use crate::cluster::shedding::ConnectionTracker;
use crate::leases::{LeaseDeadlines, LeaseHolder};
use crate::runtime::panic_policy::Mutex;

/// The fewest lost connections that count as a mass loss. Fewer could be all clients of a small installation.
const MIN_MASS_LOSS: usize = 10;
/// After a pause, the member needs this time to notice the connections that were closed during it.
const AFTERMATH: Duration = Duration::from_secs(1);
/// A proxy that exits closes all of its connections within this time.
const BURST_TIME: Duration = Duration::from_millis(500);
/// Long enough to hear from the other members whether their connections through a proxy are still open.
const INQUIRY_TIME: Duration = Duration::from_secs(8);
/// A client that was told to move has subscribed again within this time. It does not back off as it does after an error.
const MOVE_TIME: Duration = Duration::from_secs(8);
/// The period of a [`LostLease::Bound`] lease, and so the longest time that the instances of a lost connection wait for
/// their client. Most clients register again within seconds, but nacos-sdk-python 3 does so only on a 30-second timer.
pub const CONNECTION_LEASE_PERIOD: Duration = Duration::from_secs(40);
/// Ends just before the lease would expire, because an expiry could start self-preservation.
const RECONNECT_WINDOW: Duration = CONNECTION_LEASE_PERIOD.saturating_sub(Duration::from_secs(2));
/// How long the instances of a possibly replaced connection stay. The Java client registers again on a 3-second timer.
const REDO_TIME: Duration = Duration::from_secs(5);
/// Caps the losses without a lease, which serve only as evidence. The others are bounded by the number of leases.
const MAX_LOSSES: usize = 100_000;

/// A connection that its client, a proxy or the network has closed.
pub struct ConnectionLoss {
    /// The address of the client.
    pub host: IpAddr,
    /// The trusted proxy through which the connection has come.
    pub proxy: Option<IpAddr>,
    /// Whether the client has announced the end of the connection.
    pub is_clean: bool,
    /// Whether the client was in the middle of a failover, and may have closed the connection in favor of another one.
    pub may_be_replaced: bool,
    /// The lease that the connection has kept alive.
    pub lease: Option<LostLease>,
}

/// The lease of a closed connection.
pub enum LostLease {
    /// The client can resume the lease on a new connection, as with a ZooKeeper session.
    Resumable {
        /// The lease.
        id: LeaseId,
        /// The closed connection.
        holder: Weak<dyn LeaseHolder>,
    },
    /// The client gets a new lease on its next connection, and registers its instances again.
    Bound(LeaseId),
}

/// The connections that have closed lately.
#[derive(Default)]
pub(crate) struct LostConnections(Mutex<LossTable>);

/// The leases whose clients count as gone.
#[derive(Default)]
pub(crate) struct AbandonedLeases {
    pub(crate) resumable: Vec<LeaseId>,
    pub(crate) bound: Vec<LeaseId>,
}

/// What a member knows about itself when it judges losses.
pub(crate) struct LossContext<'c> {
    pub(crate) deadlines: &'c LeaseDeadlines,
    pub(crate) connections: &'c ConnectionTracker,
    /// The setting `lost-connection-grace`.
    pub(crate) grace: Duration,
    /// In a long outage, Nacos clients are served provisionally and have no reason to reconnect.
    pub(crate) has_lost_quorum: bool,
    /// A period throughout which another member has had an open connection through a trusted proxy.
    pub(crate) proxy_uptime: Option<Range<Instant>>,
}

#[derive(Default)]
struct LossTable {
    losses: Vec<RecordedLoss>,
    /// The last time at which this member did not serve its clients well.
    disturbed_at: Option<Instant>,
    /// When this member last resumed after a pause.
    resumed_at: Option<Instant>,
    /// The last loss whose client is expected back.
    interrupted_at: Option<Instant>,
}

struct RecordedLoss {
    loss: ConnectionLoss,
    at: Instant,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq)]
enum Stage {
    Unjudged,
    /// Waits for evidence from the other members.
    Unclear,
    AbandonedAt(Instant),
    /// The loss has been judged, and only serves as evidence for other losses.
    Settled,
}

/// The connections through one proxy, or those through none, around the time of a loss.
#[derive(Clone, Copy, Debug)]
struct Evidence {
    is_proxied: bool,
    lost: usize,
    lost_hosts: usize,
    survivors: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    Exited,
    Unclear,
    WillReconnect,
}

impl Evidence {
    fn verdict(self) -> Verdict {
        let has_lost_proxy = self.is_proxied && self.survivors == 0;
        if (self.lost >= MIN_MASS_LOSS && self.lost > self.survivors) || (has_lost_proxy && self.lost_hosts > 1) {
            Verdict::WillReconnect
        } else if has_lost_proxy {
            Verdict::Unclear
        } else {
            Verdict::Exited
        }
    }
}

impl LostLease {
    fn id(&self) -> LeaseId {
        match self {
            LostLease::Resumable { id, .. } | LostLease::Bound(id) => *id,
        }
    }
}

impl RecordedLoss {
    fn judged_at(&self, grace: Duration) -> Instant {
        match self.loss.lease {
            Some(LostLease::Resumable { .. }) => self.at + grace.max(BURST_TIME),
            _ => self.at + BURST_TIME,
        }
    }

    /// A client that closes its session can disconnect before the lease has ended.
    fn counts_as_lost(&self, deadlines: &LeaseDeadlines) -> bool {
        let has_lease = |lease: &LostLease| deadlines.get(lease.id()).is_some();
        !self.loss.is_clean && self.loss.lease.as_ref().is_none_or(has_lease)
    }

    fn verdict_after_inquiry(&self, proxy_uptime: Option<&Range<Instant>>) -> Verdict {
        if proxy_uptime.is_some_and(|uptime| uptime.start < self.at && self.at + BURST_TIME < uptime.end) {
            Verdict::Exited
        } else {
            Verdict::WillReconnect
        }
    }

    fn next_stage(&self, verdict: Verdict) -> Stage {
        match (verdict, &self.loss.lease) {
            (_, None) | (Verdict::WillReconnect, Some(LostLease::Resumable { .. })) => Stage::Settled,
            (Verdict::Exited, _) if self.loss.may_be_replaced => Stage::AbandonedAt(self.at + REDO_TIME),
            (Verdict::Exited, _) => Stage::AbandonedAt(self.at),
            (Verdict::Unclear, _) => Stage::Unclear,
            (Verdict::WillReconnect, Some(LostLease::Bound(_))) => Stage::AbandonedAt(self.at + RECONNECT_WINDOW),
        }
    }
}

impl LossTable {
    /// The verdicts on the unjudged losses that `is_due` selects, by their positions.
    fn judge(&self, context: &LossContext<'_>, is_due: impl Fn(&RecordedLoss) -> bool) -> Vec<(usize, Verdict)> {
        let mut by_proxy: BTreeMap<Option<IpAddr>, Evidence> = BTreeMap::new();
        let mut verdicts = Vec::new();
        for (position, recorded) in self.losses.iter().enumerate() {
            if recorded.stage != Stage::Unjudged || !is_due(recorded) {
                continue;
            }
            let is_resumable = matches!(recorded.loss.lease, Some(LostLease::Resumable { .. }));
            let excused_at = if is_resumable || !context.has_lost_quorum {
                self.disturbed_at
            } else {
                self.resumed_at
            };
            let is_explained = excused_at.is_some_and(|at| recorded.at < at + AFTERMATH);
            let verdict = if is_explained {
                Verdict::WillReconnect
            } else if !recorded.counts_as_lost(context.deadlines) {
                Verdict::Exited
            } else {
                let proxy = recorded.loss.proxy;
                let evidence = by_proxy.entry(proxy);
                evidence
                    .or_insert_with(|| self.evidence(proxy, recorded.at, context))
                    .verdict()
            };
            verdicts.push((position, verdict));
        }
        verdicts
    }

    fn evidence(&self, proxy: Option<IpAddr>, at: Instant, context: &LossContext<'_>) -> Evidence {
        let is_related = |other: &&RecordedLoss| {
            other.loss.proxy == proxy && at <= other.at + BURST_TIME && other.counts_as_lost(context.deadlines)
        };
        let hosts = Vec::from_iter(self.losses.iter().filter(is_related).map(|other| other.loss.host));
        Evidence {
            is_proxied: proxy.is_some(),
            lost: hosts.len(),
            lost_hosts: BTreeSet::from_iter(hosts).len(),
            survivors: context.connections.open_since(proxy, at),
        }
    }
}

impl LostConnections {
    pub(crate) fn report(&self, loss: ConnectionLoss, deadlines: &LeaseDeadlines, at: Instant) {
        match &loss.lease {
            // The client has resumed or closed its session.
            Some(LostLease::Resumable { id, holder }) if !deadlines.release_holder(*id, holder) => return,
            Some(LostLease::Bound(id)) => {
                if let Some(deadline) = deadlines.get(*id) {
                    deadline.touch(at);
                }
            }
            _ => {}
        }
        let mut table = self.0.lock();
        if loss.lease.is_some() || table.losses.len() < MAX_LOSSES {
            let stage = Stage::Unjudged;
            table.losses.push(RecordedLoss { loss, at, stage });
        }
    }

    /// This member was paused. That explains a closed connection even if the member has lost quorum in the meantime.
    pub(crate) fn note_pause(&self, now: Instant) {
        let mut table = self.0.lock();
        table.disturbed_at = Some(now);
        table.resumed_at = Some(now);
    }

    /// This member has no stable quorum. Clients close their connections for that reason.
    pub(crate) fn note_disturbance(&self, now: Instant) {
        self.0.lock().disturbed_at = Some(now);
    }

    /// This member has been overloaded for the last `time`. Clients close their connections for that reason, and may be
    /// unable to get a new one, so that time does not count toward their reconnect window.
    pub(crate) fn note_overload(&self, time: Duration, now: Instant) {
        let mut table = self.0.lock();
        table.disturbed_at = Some(now);
        table.interrupted_at = Some(now);
        for recorded in &mut table.losses {
            if let Stage::AbandonedAt(due) = &mut recorded.stage {
                *due += time;
            }
        }
    }

    /// Returns the leases whose clients count as gone, each one once.
    pub(crate) fn take_abandoned(&self, context: &LossContext<'_>, now: Instant) -> AbandonedLeases {
        let mut table = self.0.lock();
        let mut held = 0;
        for (position, verdict) in table.judge(context, |recorded| now >= recorded.judged_at(context.grace)) {
            let recorded = &mut table.losses[position];
            recorded.stage = recorded.next_stage(verdict);
            held += usize::from(verdict == Verdict::WillReconnect && recorded.loss.lease.is_some());
            if verdict != Verdict::Exited {
                table.interrupted_at = table.interrupted_at.max(Some(table.losses[position].at));
            }
        }
        if held >= MIN_MASS_LOSS {
            tracing::warn!(
                connections = held,
                "many connections to this member have closed together: their instances stay listed while the clients \
                 reconnect; check the load balancer and the network between the clients and this member"
            );
        }

        let mut abandoned = AbandonedLeases::default();
        for recorded in &mut table.losses {
            if recorded.stage == Stage::Unclear && now >= recorded.at + INQUIRY_TIME {
                recorded.stage = recorded.next_stage(recorded.verdict_after_inquiry(context.proxy_uptime.as_ref()));
            }
            if !matches!(recorded.stage, Stage::AbandonedAt(due) if now >= due) {
                continue;
            }
            recorded.stage = Stage::Settled;
            match recorded.loss.lease {
                Some(LostLease::Bound(id)) => abandoned.bound.push(id),
                Some(LostLease::Resumable { id, .. }) => {
                    let deadline = context.deadlines.get(id);
                    if deadline.is_some_and(|one| !one.is_connected() && !one.is_renewed_after(recorded.at)) {
                        abandoned.resumable.push(id);
                    }
                }
                None => {}
            }
        }
        let relevant_for = 2 * (context.grace + BURST_TIME);
        table
            .losses
            .retain(|recorded| recorded.stage != Stage::Settled || now < recorded.at + relevant_for);
        abandoned
    }

    /// Until when clients of this member may be between two connections, so that no member knows their subscriptions.
    /// `disconnected_at` is the last time at which this member has closed all connections itself.
    pub(crate) fn reconnecting_until(
        &self,
        context: &LossContext<'_>,
        disconnected_at: Option<Instant>,
    ) -> Option<Instant> {
        let table = self.0.lock();
        let unjudged = table.judge(context, |_| true).into_iter();
        let expected_back = unjudged.filter(|(_, verdict)| *verdict != Verdict::Exited);
        let closed_at = context.connections.closed_at();
        let disturbed_at = table.disturbed_at.max(disconnected_at);
        let interruptions = [
            table.interrupted_at,
            expected_back.map(|(position, _)| table.losses[position].at).max(),
            disturbed_at.filter(|at| closed_at.is_some_and(|closed_at| *at < closed_at + MOVE_TIME)),
        ];
        let interrupted_at = interruptions.into_iter().flatten().max();
        let moved_at = context.connections.moved_at();
        let reconnected_by = interrupted_at.map(|at| at + RECONNECT_WINDOW);
        reconnected_by.max(moved_at.map(|at| at + MOVE_TIME))
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::sync::Arc;

    use super::*;
    use crate::{PendingWakeups, TrackedConnection};

    const GRACE: Duration = Duration::from_secs(3);
    const PROXY: Option<IpAddr> = Some(IpAddr::V4(Ipv4Addr::new(10, 0, 0, 100)));

    struct Holder;

    impl LeaseHolder for Holder {
        fn revoked(&self, _: &mut PendingWakeups) {}
        fn replaced(&self) {}
    }

    /// A member at which each client has its own host, and all losses happen at the same time.
    struct Member {
        deadlines: LeaseDeadlines,
        connections: Arc<ConnectionTracker>,
        losses: LostConnections,
        holder: Arc<dyn LeaseHolder>,
        survivors: Vec<TrackedConnection>,
        lost_at: Instant,
        has_lost_quorum: bool,
        are_clients_failing_over: bool,
        proxy_uptime: Option<Range<Instant>>,
    }

    impl Member {
        fn new(survivors: usize, proxy: Option<IpAddr>) -> Member {
            let start = Instant::now();
            let connections = Arc::<ConnectionTracker>::default();
            let connect = |client| connections.begin(client, None, proxy, Box::new(|| {}), start);
            Member {
                survivors: (0..survivors).map(connect).collect(),
                connections,
                deadlines: LeaseDeadlines::default(),
                losses: LostConnections::default(),
                holder: Arc::new(Holder),
                lost_at: start + Duration::from_secs(1),
                has_lost_quorum: false,
                are_clients_failing_over: false,
                proxy_uptime: None,
            }
        }

        fn lose(&self, client: u8, proxy: Option<IpAddr>, is_resumable: bool, is_clean: bool) {
            let id = LeaseId(client.into());
            let holder = Arc::downgrade(&self.holder);
            self.deadlines.insert(id, 40_000, self.lost_at).attach(holder.clone());
            let loss = ConnectionLoss {
                host: Ipv4Addr::new(10, 0, 1, client).into(),
                proxy,
                is_clean,
                may_be_replaced: self.are_clients_failing_over,
                lease: Some(if is_resumable {
                    LostLease::Resumable { id, holder }
                } else {
                    LostLease::Bound(id)
                }),
            };
            self.losses.report(loss, &self.deadlines, self.lost_at);
        }

        fn context(&self) -> LossContext<'_> {
            LossContext {
                deadlines: &self.deadlines,
                connections: &self.connections,
                grace: GRACE,
                has_lost_quorum: self.has_lost_quorum,
                proxy_uptime: self.proxy_uptime.clone(),
            }
        }

        /// After how many seconds how many leases count as abandoned.
        fn abandoned(&self) -> Vec<(u64, usize)> {
            let count_at = |second| {
                let now = self.lost_at + Duration::from_secs(second);
                let abandoned = self.losses.take_abandoned(&self.context(), now);
                (second, abandoned.bound.len() + abandoned.resumable.len())
            };
            (0..60).map(count_at).filter(|(_, count)| *count > 0).collect()
        }
    }

    #[test]
    fn the_other_connections_tell_a_crash_from_a_proxy_restart() {
        for (lost, survivors, proxy, bound_after, resumable_after) in [
            (1, 0, None, 1, Some(3)),
            (9, 0, None, 1, Some(3)),
            (10, 10, None, 1, Some(3)),
            (11, 9, None, 38, None),
            (1, 1, PROXY, 1, Some(3)),
            (1, 0, PROXY, 38, None),
            (2, 0, PROXY, 38, None),
        ] {
            for (is_resumable, after) in [(false, Some(bound_after)), (true, resumable_after)] {
                let member = Member::new(survivors, proxy);
                (0..lost).for_each(|client| member.lose(client, proxy, is_resumable, false));
                let is_reconnecting = member.losses.reconnecting_until(&member.context(), None).is_some();
                let expected = Vec::from_iter(after.map(|after| (after, usize::from(lost))));
                assert_eq!(member.abandoned(), expected, "{lost} lost, {survivors} left, {proxy:?}");
                assert_eq!(is_reconnecting, bound_after > 1);
                assert_eq!(member.survivors.len(), survivors);
            }
        }
    }

    #[test]
    fn a_lone_client_has_crashed_if_its_proxy_has_stayed_up_at_another_member() {
        for (opened_ms, seen_ms, after) in [(0, 7_000, 8), (2_000, 7_000, 38), (0, 900, 38)] {
            let mut member = Member::new(0, PROXY);
            let at = |ms| member.lost_at - Duration::from_secs(1) + Duration::from_millis(ms);
            member.proxy_uptime = Some(at(opened_ms)..at(seen_ms));
            member.lose(0, PROXY, false, false);
            assert_eq!(member.abandoned(), [(after, 1)], "{opened_ms} to {seen_ms}");
            let awaited_until = member.losses.reconnecting_until(&member.context(), None);
            assert_eq!(awaited_until, Some(member.lost_at + RECONNECT_WINDOW));
        }
    }

    #[test]
    fn clients_that_leave_cleanly_never_count_as_lost() {
        let member = Member::new(1, None);
        (0..20).for_each(|client| member.lose(client, None, false, true));
        for client in 20..40 {
            member.lose(client, None, true, false);
            member
                .deadlines
                .remove(LeaseId(client.into()), &mut PendingWakeups::default());
        }
        member.lose(40, None, true, false);
        assert_eq!(member.abandoned(), [(1, 20), (3, 1)]);
    }

    #[test]
    fn a_loss_during_a_disturbance_is_no_crash() {
        let member = Member::new(5, None);
        member.lose(0, None, false, true);
        member.lose(1, None, true, false);
        member.losses.note_disturbance(member.lost_at);
        assert_eq!(member.abandoned(), [(38, 1)]);
    }

    #[test]
    fn a_client_in_a_failover_gets_time_to_register_again() {
        for (is_clean, is_disturbed, after) in [(false, false, 5), (true, false, 5), (true, true, 38)] {
            let mut member = Member::new(5, None);
            member.are_clients_failing_over = true;
            member.lose(0, None, false, is_clean);
            if is_disturbed {
                member.losses.note_disturbance(member.lost_at);
            }
            assert_eq!(member.abandoned(), [(after, 1)]);
        }
    }

    #[test]
    fn in_a_long_outage_only_a_pause_explains_a_closed_nacos_connection() {
        for (was_paused, after) in [(false, 1), (true, 38)] {
            let mut member = Member::new(5, None);
            member.has_lost_quorum = true;
            member.lose(0, None, false, false);
            member.losses.note_disturbance(member.lost_at);
            if was_paused {
                member.losses.note_pause(member.lost_at);
            }
            assert_eq!(member.abandoned(), [(after, 1)]);
        }
    }

    #[test]
    fn the_reconnect_window_does_not_run_during_an_overload() {
        let member = Member::new(5, None);
        member.lose(0, None, false, false);
        let second = Duration::from_secs(1);
        for elapsed in 1..=20 {
            let now = member.lost_at + second * elapsed;
            member.losses.note_overload(second, now);
            assert!(member.losses.take_abandoned(&member.context(), now).bound.is_empty());
        }
        assert_eq!(member.abandoned(), [(57, 1)]);
    }

    #[test]
    fn a_client_that_resumes_its_lease_has_not_abandoned_it() {
        let member = Member::new(5, None);
        member.lose(0, None, true, false);
        let deadline = member.deadlines.get(LeaseId(0)).expect("the lease exists");
        deadline.attach(Arc::downgrade(&member.holder));
        assert_eq!(member.abandoned(), []);
    }
}
