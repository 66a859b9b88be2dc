//! Periodic work of the leader: revoke expired leases, remove unused nodes of the tree, measure free disk
//! space and trigger snapshots. One task, which ends with its member.

use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use orana_state::{Command, CommandAction};

use crate::config::MemberConfig;
use crate::leases::expiry::LeaseExpiry;
use crate::leases::lock_fence;
use crate::local_member::LocalMember;
use crate::raft::Leadership;
use crate::recovery::restore;
use crate::replica::{Completion, IgnoreOutcome};
use crate::store::MemberStore;

/// Maximum number of nodes removed per sweep, so that a sweep cannot fill the proposal queue.
const MAX_REAPED_PER_SWEEP: usize = 10_000;

/// A lease must expire within one tick after its period. Four checks per tick leave room for delays.
pub(crate) fn sweep_interval(config: &MemberConfig) -> Duration {
    (config.tick / 4).clamp(Duration::from_millis(20), Duration::from_millis(500))
}

pub(crate) async fn run(member: Weak<LocalMember>, config: MemberConfig) {
    let interval = sweep_interval(&config);
    let mut timer = tokio::time::interval(interval);
    timer.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let (mut last, mut reaped) = (Instant::now(), Instant::now());
    let mut no_space = false;
    let mut expiry = LeaseExpiry::new(&config, last);
    let mut last_leader = Leadership::Unknown;
    // False after a start of all members, when no client can have renewed its lease elsewhere.
    let mut has_followed = false;
    let mut has_had_stable_quorum = false;
    loop {
        timer.tick().await;
        let Some(member) = member.upgrade() else { return };
        let now = Instant::now();
        let elapsed = now.duration_since(last);
        extend_leases_after_pause(&member, elapsed, interval, now);
        last = now;
        lock_fence::disconnect_unconfirmed(&member.raft, &member.replica, now);
        let store = member.raft.store().ok();
        if let Some(store) = &store {
            measure_disk(&member, store);
        }
        let leader = member.raft.leader();
        has_followed |= matches!(leader, Leadership::Other { .. });
        if leader != last_leader && leader.is_own() {
            if std::mem::take(&mut has_followed) {
                member.replica.lease_deadlines.assume_renewals(now);
            }
            member.replica.lease_deadlines.renew_all(now);
        }
        last_leader = leader;
        let deadlines = &member.replica.lease_deadlines;
        if let Leadership::Own { term } = leader {
            // Without quorum, other members cannot report renewals. An overloaded member receives them late.
            let has_quorum = member.raft.has_quorum();
            if !has_quorum || deadlines.overload.any_member_protects_leases(now) {
                deadlines.extend_all(elapsed.min(2 * interval), now);
            }
            if has_quorum {
                expiry.sweep(&member.proposer, term, now);
            }
        }
        has_had_stable_quorum |= member.cluster.has_stable_quorum();
        if is_disturbed(&member, has_had_stable_quorum) {
            member.lost_connections.note_disturbance(now);
        }
        if deadlines.overload.protects_leases(now) {
            member.lost_connections.note_overload(elapsed, now);
        }
        report_disconnections(&member, now);
        fail_late_commands(&member, config.write_timeout, now);
        let fork = || member.provisional.clone_fork();
        member
            .state_guard
            .review(&member.proposer, fork, member.raft.leader(), Instant::now());
        if leader.is_own() && member.raft.has_quorum() {
            member.state_guard.announce_threshold(&member.proposer);
        }
        let next_log_format = member.cluster.next_log_format();
        if let Some(format) = next_log_format.filter(|_| leader.is_own() && member.raft.has_quorum()) {
            tracing::info!(format, "all members can read this log format: it is used from now on");
            submit(&member, CommandAction::UseLogFormat(format), Arc::new(IgnoreOutcome));
        }
        member.replica.watches.prune(now);
        member.replica.watches.sweep(now + interval / 2).await;
        if leader.is_own() && now.duration_since(reaped) >= config.reap_interval {
            reaped = now;
            reap_nodes(&member);
        }
        if let Some(store) = &store {
            snapshot_if_due(&member, store, &config, &mut no_space).await;
            purge_log(&member, store).await;
        }
    }
}

/// If this task ran much later than scheduled, the process was paused or the threads of the clients were
/// blocked. Renewals could not be received during that time, so all leases are extended.
fn extend_leases_after_pause(member: &LocalMember, gap: Duration, interval: Duration, now: Instant) {
    let pause = gap.saturating_sub(interval);
    if pause > interval {
        if pause > Duration::from_secs(1) {
            tracing::warn!(
                ms = pause.as_millis() as u64,
                "the process was paused: all leases are extended"
            );
            member.lost_connections.note_pause(now);
        }
        member.replica.lease_deadlines.extend_all(pause, now);
    }
}

fn fail_late_commands(member: &LocalMember, write_timeout: Duration, now: Instant) {
    if member.cluster.has_lost_quorum() {
        return member.proposer.time_out_commands(now, now);
    }
    // Alone, a member waits for its own disk only, and the clients have nowhere else to go.
    if (member.raft.has_other_members() || member.disk.has_failed())
        && let Some(start) = now.checked_sub(write_timeout)
    {
        member.proposer.time_out_commands(start, now);
    }
}

fn measure_disk(member: &LocalMember, store: &MemberStore) {
    member.disk.update_journal_reserve(store.reserved_bytes());
    match store.free_bytes() {
        Ok(free) => member.disk.update(free, store.unwritten_bytes()),
        Err(error) => tracing::warn!(%error, "cannot measure free disk space"),
    }
}

/// Without a stable quorum, other members cannot record that a client has moved to them. The first seconds of a new
/// cluster do not count, because it has not failed any client yet.
fn is_disturbed(member: &LocalMember, has_had_stable_quorum: bool) -> bool {
    let is_new = !has_had_stable_quorum && !member.may_have_had_clients && member.cluster.has_quorum();
    member.raft.has_other_members() && !member.cluster.has_stable_quorum() && !is_new
}

/// Tells the leader about providers that have lost their connection to this member, and have not returned.
fn report_disconnections(member: &Arc<LocalMember>, now: Instant) {
    let abandoned = member.lost_connections.take_abandoned(&member.loss_context(), now);
    for lease in abandoned.bound {
        member.revoke_instance_lease(lease);
    }
    for lease in abandoned.resumable {
        if member.lost_connection_grace.is_zero() || !member.replica.state.read().has_listed_providers(lease) {
            continue;
        }
        tracing::debug!(%lease, "the client has not reconnected within `lost-connection-grace`");
        // With this issuer, the state rejects the command if the client has moved to another member.
        let command = Command {
            issuer: Some(lease),
            ..Command::of_server(CommandAction::ReportDisconnection)
        };
        member.proposer.submit(command, 256, Arc::new(IgnoreOutcome), 0);
    }
}

fn reap_nodes(member: &Arc<LocalMember>) {
    // Search a clone: with a million containers this takes a while and must not block writers.
    let state = member.replica.state.read().clone();
    let reapable = state.reapable(member.expiry_time(), MAX_REAPED_PER_SWEEP);
    // The next sweep repeats failed commands.
    let ignore: Arc<dyn Completion> = Arc::new(IgnoreOutcome);
    for path in reapable {
        submit(member, CommandAction::Reap(path), ignore.clone());
    }
}

fn submit(member: &LocalMember, action: CommandAction, completion: Arc<dyn Completion>) {
    let path_bytes = match &action {
        CommandAction::Reap(path) => path.len(),
        _ => 0,
    };
    let command = Command::of_server(action);
    member.proposer.submit(command, 256 + path_bytes, completion, 0);
}

/// Triggers a snapshot after enough bytes or entries of log. A large state is written only after at least
/// its own size of log has been appended, and only if the disk has enough space. `no_space` is true after
/// the warning about missing space was logged, so that it is logged once.
async fn snapshot_if_due(member: &LocalMember, store: &MemberStore, config: &MemberConfig, no_space: &mut bool) {
    let status = member.raft.status();
    let entries = status.last_applied.saturating_sub(status.last_snapshot);
    let log_bytes = store.log_bytes_after(status.last_snapshot);
    let is_due = |bytes| entries > 0 && (log_bytes >= bytes || entries >= config.snapshot_log_entries);
    // Measuring the disk reads the metadata of every file.
    if !is_due(config.snapshot_log_bytes) {
        return;
    }
    let disk = store.disk_usage();
    if !is_due(config.snapshot_log_bytes.max(disk.snapshot_bytes)) {
        return;
    }
    let needed = space_for_snapshot(member, config, disk.snapshot_bytes.saturating_add(log_bytes));
    let unwritten = store.unwritten_bytes();
    let free = disk.free_bytes.map(|free| free.saturating_sub(unwritten));
    let fits = free.is_none_or(|free| free >= needed);
    if fits == *no_space {
        *no_space = !fits;
        if !fits {
            tracing::warn!(
                free,
                needed,
                "not enough free disk space for a snapshot: the log keeps growing until space is freed"
            );
        }
    }
    if !fits {
        return;
    }
    member.raft.trigger_snapshot().await;
}

/// Removes the log entries that the previous snapshot contains. Those since then are kept, because together
/// with that snapshot they replace the current one if it is corrupted.
async fn purge_log(member: &LocalMember, store: &MemberStore) {
    let Some(through) = restore::previous_snapshot_index(store) else {
        return;
    };
    if member.raft.status().last_purged < through {
        member.raft.purge_log(through).await;
    }
}

/// Free bytes required for a snapshot of at most `bytes`: the size of the current snapshot plus the log since
/// then. The same amount of log may be appended while it is written, unless writes are rejected.
fn space_for_snapshot(member: &LocalMember, config: &MemberConfig, bytes: u64) -> u64 {
    if member.disk.is_low() {
        bytes.saturating_add(config.disk_reserve / 4)
    } else {
        bytes.saturating_mul(2).saturating_add(config.disk_reserve)
    }
}
