//! Rejects writes before the disk is full. After a failed write, the store must be opened again
//! (`disk_recovery.rs`), so the member stops accepting writes while free space is below a reserve, and accepts
//! them again by itself later. It also rejects them after a failure, until the store is open again.
//!
//! Clients must be able to open a session and read in the meantime, and expired sessions must be removed.
//! Such essential commands may use three quarters of the reserve. If other programs have filled the disk
//! completely, they are written into the journal reserve of the store, which is allocated in advance.
//! Registrations may use half of the reserve: an application exits if its first one is rejected, and a load
//! balancer needs some seconds to notice that this member should get no more clients.
//!
//! Free space is measured periodically by the caller of [`DiskReserve::update`], and on demand when the
//! writes admitted since the last measurement could have used it up.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use orana_state::growth::GrowthKind;
use orana_state::{Command, CommandAction};
use parking_lot::Mutex;

use crate::error::{EngineError, MemberError};

/// Upper bound for the size of a log entry with one small command, besides the command itself.
const ENTRY_OVERHEAD_BYTES: u64 = 512;

/// How much of the reserve a write may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskPriority {
    Ordinary,
    Registration,
    Essential,
}

impl DiskPriority {
    /// The priority of a command that is not essential.
    pub(crate) fn of(command: &Command) -> DiskPriority {
        let growth = command.growth(|_| 0).map(|growth| growth.kind);
        let is_registration = matches!(growth, Some(GrowthKind::Directory | GrowthKind::Leased));
        if is_registration || matches!(command.action, CommandAction::Deregister { .. }) {
            DiskPriority::Registration
        } else {
            DiskPriority::Ordinary
        }
    }
}

pub(crate) struct DiskReserve {
    dir: PathBuf,
    reserve: u64,
    free: AtomicU64,
    /// Bytes that will still be written even if no further write is admitted.
    committed_bytes: AtomicU64,
    /// Bytes of writes admitted since the last measurement.
    admitted: AtomicU64,
    /// Remaining bytes of the journal reserve.
    journal_reserve: AtomicU64,
    low: AtomicBool,
    /// Why the store is closed.
    failure: Mutex<Option<EngineError>>,
    has_failed: AtomicBool,
}

impl DiskReserve {
    pub(crate) fn new(dir: PathBuf, reserve: u64) -> DiskReserve {
        DiskReserve {
            dir,
            reserve,
            free: AtomicU64::new(u64::MAX),
            committed_bytes: AtomicU64::new(0),
            admitted: AtomicU64::new(0),
            journal_reserve: AtomicU64::new(0),
            low: AtomicBool::new(false),
            failure: Mutex::new(None),
            has_failed: AtomicBool::new(false),
        }
    }

    /// The reason for which the store is closed, or `None` once it is open again.
    pub(crate) fn set_failure(&self, reason: Option<EngineError>) {
        self.has_failed.store(reason.is_some(), Ordering::Release);
        *self.failure.lock() = reason;
    }

    pub(crate) fn failure(&self) -> Option<EngineError> {
        self.failure.lock().clone()
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Acquire)
    }

    /// Stores a new measurement: `free` bytes on the file system, of which `committed` bytes will be
    /// written in any case. Logs when the member starts or stops rejecting writes.
    pub(crate) fn update(&self, free: u64, committed: u64) {
        let free = free.saturating_sub(committed);
        self.free.store(free, Ordering::Relaxed);
        self.committed_bytes.store(committed, Ordering::Relaxed);
        self.admitted.store(0, Ordering::Relaxed);
        let short = free < self.reserve;
        if short != self.low.swap(short, Ordering::Relaxed) {
            let (dir, reserve) = (self.dir.display(), self.reserve);
            if short {
                tracing::error!(%dir, free, reserve, "free disk space is below the reserve: writes are rejected until \
                                                      space is freed");
            } else {
                tracing::info!(%dir, free, reserve, "free disk space is above the reserve again: writes are accepted");
            }
        }
    }

    /// Stores the measured size of the journal reserve. Only half of it is used, because the measurement may
    /// be older than the latest commands.
    pub(crate) fn update_journal_reserve(&self, bytes: u64) {
        self.journal_reserve.store(bytes / 2, Ordering::Relaxed);
    }

    /// Checks whether a write of this size may be accepted.
    pub(crate) fn admit(&self, priority: DiskPriority, bytes: usize) -> Result<(), MemberError> {
        let is_essential = priority == DiskPriority::Essential;
        if self.has_failed() {
            // Essential commands wait in memory.
            return match self.failure().filter(|_| !is_essential) {
                Some(reason) => Err(MemberError::DiskFailure(reason)),
                None => Ok(()),
            };
        }
        let admitted = self.admitted.load(Ordering::Relaxed);
        let limit = match priority {
            DiskPriority::Ordinary => self.reserve,
            DiskPriority::Registration => self.reserve / 2,
            DiskPriority::Essential => self.reserve / 4,
        };
        // Every write goes to a journal first and to a table later, hence twice the size.
        let mut free = self.free.load(Ordering::Relaxed).saturating_sub(2 * admitted);
        if free < limit && !self.is_low() {
            // This is only an estimate. Measure before rejecting a write.
            if let Ok(measured) = crate::store::free_bytes(&self.dir) {
                // Swap to zero, so that two concurrent measurements do not count these bytes twice.
                let admitted = self.admitted.swap(0, Ordering::Relaxed);
                let committed = self.committed_bytes.fetch_add(admitted, Ordering::Relaxed) + admitted;
                self.update(measured, committed);
                free = self.free.load(Ordering::Relaxed);
            }
        }
        let fits_journal_reserve = || {
            let needed = bytes as u64 + ENTRY_OVERHEAD_BYTES;
            self.journal_reserve
                .try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(needed))
                .is_ok()
        };
        if free >= limit || (is_essential && fits_journal_reserve()) {
            self.admitted.fetch_add(bytes as u64, Ordering::Relaxed);
            return Ok(());
        }
        Err(MemberError::DiskReserve {
            dir: self.dir.clone(),
            free,
            reserve: self.reserve,
        })
    }

    pub(crate) fn is_low(&self) -> bool {
        self.low.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::DiskPriority::{Essential, Ordinary, Registration};
    use super::*;

    #[test]
    fn writes_are_rejected_below_the_reserve_and_accepted_above_it() {
        let disk = DiskReserve::new("d".into(), 1000);
        assert!(disk.admit(Ordinary, 0).is_ok());
        disk.update(999, 0);
        assert!(matches!(
            disk.admit(Ordinary, 0),
            Err(MemberError::DiskReserve { free: 999, .. })
        ));
        assert!(disk.admit(Essential, 0).is_ok() && disk.is_low());
        assert!(disk.admit(Registration, 0).is_ok());
        disk.update(499, 0);
        assert!(disk.admit(Registration, 0).is_err() && disk.admit(Essential, 0).is_ok());
        disk.update(249, 0);
        assert!(disk.admit(Essential, 0).is_err());
        disk.update(1000, 0);
        assert!(disk.admit(Ordinary, 0).is_ok() && !disk.is_low());
    }

    #[test]
    fn essential_commands_are_written_into_the_journal_reserve_if_the_disk_is_full() {
        let disk = DiskReserve::new("d".into(), 1000);
        disk.update(0, 0);
        assert!(disk.admit(Essential, 100).is_err());
        disk.update_journal_reserve(4000);
        for _ in 0..3 {
            assert!(disk.admit(Ordinary, 0).is_err() && disk.admit(Essential, 100).is_ok());
        }
        assert!(disk.admit(Essential, 100).is_err(), "the reserve is used up");
    }

    #[test]
    fn after_a_failure_only_essential_commands_wait_for_the_disk() {
        let disk = DiskReserve::new("d".into(), 0);
        let failure = EngineError::storage("no such device");
        disk.set_failure(Some(failure.clone()));
        assert!(matches!(disk.admit(Ordinary, 0), Err(MemberError::DiskFailure(reason)) if reason == failure));
        assert!(disk.admit(Essential, 0).is_ok());
        disk.set_failure(None);
        assert!(disk.admit(Ordinary, 0).is_ok());
    }

    #[test]
    fn writes_since_the_last_measurement_count_as_used_space() {
        let disk = DiskReserve::new("d".into(), 1000);
        disk.update(1500, 0);
        assert!(disk.admit(Ordinary, 250).is_ok());
        assert!(disk.admit(Ordinary, 1).is_ok());
        assert!(disk.admit(Ordinary, 1).is_err());
        disk.update(1400, 0);
        assert!(disk.admit(Ordinary, 1).is_ok());
    }

    #[test]
    fn space_committed_to_pending_writes_is_not_free() {
        let disk = DiskReserve::new("d".into(), 1000);
        disk.update(1500, 500);
        assert!(disk.admit(Ordinary, 0).is_ok());
        disk.update(1500, 501);
        assert!(disk.admit(Ordinary, 0).is_err() && disk.is_low());
    }
}
