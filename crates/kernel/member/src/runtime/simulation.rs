//! The few places where the server must know that `orana-simulation` runs it.
//!
//! The simulator replaces clocks, random numbers and sockets in the C library, so most code needs no hook. Without the
//! `simulation` feature, which release builds leave out, every check in this module is constant and compiles to nothing.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_state::LeaseId;

pub use super::clock::SteadyClock;

/// A deliberate bug. Each one proves that the simulator can detect its kind of failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A member forgets its vote when it restarts.
    VolatileVote,
    /// A member acknowledges entries before they are durable.
    EarlyAcknowledgement,
    /// A deposed leader can still expire leases.
    DeposedRevocation,
    /// A member serves the holder of a lock although no quorum confirms its lease.
    UnfencedLock,
    /// A merge ignores what the same clients did later on the quorum side.
    BlindMerge,
    /// A closed connection counts as open while one of its requests is waiting.
    LingeringConnection,
    /// A Nacos client that reconnects twice in a row counts as crashed.
    MistakenReconnect,
    /// A member drops its provisional registrations when quorum is restored.
    DroppedOverlay,
    /// A merge restores a ZooKeeper session that has expired.
    RevivedSession,
    /// A member resends a write after it has reported a timeout.
    ResentTimedOutWrite,
    /// A leader accepts a forwarded write no matter how long the network has delayed it.
    AcceptedDelayedWrite,
    /// After a pause, a member proposes a registration before it notices that the client has given up.
    AbandonedRegistration,
    /// Handlers see the services and configs of all accounts.
    UnfilteredView,
    /// A drain reports "safe to stop" without waiting for subscribers.
    HastyDrain,
    /// Nacos subscribers get no push when a list shrinks.
    LostPush,
    /// Nacos subscribers do not get their lists again after the time is corrected backward.
    IgnoredTimeSetback,
    /// A site link ignores the removals of the other site.
    StaleSiteCopy,
    /// A Nacos config write is acknowledged although it has failed.
    UnwrittenConfig,
    /// A Nacos publish without a description erases the existing one.
    ErasedDescription,
    /// An isolated member serves a polling client's first read of a config.
    OutdatedConfigRead,
    /// Eureka clients get a name with a comma as a list of virtual addresses.
    SplitVirtualAddress,
    /// A viewer's dry run compares with the real values of secrets.
    UnmaskedDryRun,
    /// A rollout takes every response of a health endpoint for a pass.
    BlindRollout,
    /// The readiness gate takes every response of a readiness endpoint for a pass.
    EagerGate,
    /// The record of a pod stays as it is after the pod has given up its address.
    ForgottenPod,
}

/// What the server asks of the simulator. Each method refers to the simulated host that is running.
pub trait Simulator {
    /// The bug that this run plants, if any.
    fn planted_bug(&self) -> Option<Bug>;
    /// The clock of the running process; `None` outside of any process.
    fn clock(&self) -> Option<Arc<SteadyClock>>;
    /// How long the next flush takes.
    fn disk_delay(&self) -> Duration;
    /// The free space on the disk, in bytes.
    fn free_disk_bytes(&self) -> u64;
    /// A leader has decided to expire a lease. Faults can delay the effect indefinitely, so the decision is judged.
    fn record_expiry(&self, lease: LeaseId, at: Instant);
}

thread_local! {
    static SIMULATOR: Cell<Option<&'static dyn Simulator>> = const { Cell::new(None) };
}

/// Puts all servers that run on this thread under simulation.
#[cfg(feature = "simulation")]
pub fn install(simulator: &'static dyn Simulator) {
    SIMULATOR.set(Some(simulator));
}

#[inline]
pub(crate) fn simulator() -> Option<&'static dyn Simulator> {
    if cfg!(feature = "simulation") {
        SIMULATOR.get()
    } else {
        None
    }
}

/// Whether this thread is under simulation. Work must then stay on it, because other threads are not deterministic.
#[inline]
pub fn is_active() -> bool {
    simulator().is_some()
}

/// Whether the simulator has planted this bug.
#[inline]
pub fn has_bug(bug: Bug) -> bool {
    simulator().is_some_and(|simulator| simulator.planted_bug() == Some(bug))
}

/// Waits as long as the simulated disk takes for a flush.
pub(crate) async fn wait_for_disk() {
    if let Some(delay) = simulator().map(Simulator::disk_delay) {
        tokio::time::sleep(delay).await;
    }
}
