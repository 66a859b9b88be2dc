//! Holds the overlay of a member, and records where writes for leased instances currently go.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::RwLock;
use tokio::sync::watch;

use super::overlay::Overlay;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WriteMode {
    /// Commands go to the log.
    Replicated,
    /// Commands for leased instances go to the overlay.
    Provisional,
    /// Commands for leased instances wait. Readers still get the overlay.
    Merging,
}

/// The provisional registrations of one member.
pub(crate) struct ProvisionalRegistry {
    pub(super) is_enabled: bool,
    /// As in [`MassExpiryConfig::min_remaining_percent`](crate::MassExpiryConfig::min_remaining_percent).
    pub(super) min_remaining_percent: usize,
    /// Its holder never waits for the state, so a reader of the state may lock it.
    pub(super) overlay: RwLock<Option<Overlay>>,
    /// Whether there is an overlay, for readers that must not pay for its lock.
    pub(super) has_overlay: AtomicBool,
    /// Changes only while `overlay` is locked for writing.
    pub(super) mode: watch::Sender<WriteMode>,
    pub(super) merged_commands: AtomicU64,
}

impl ProvisionalRegistry {
    pub(crate) fn new(is_enabled: bool, min_remaining_percent: usize) -> ProvisionalRegistry {
        ProvisionalRegistry {
            is_enabled,
            min_remaining_percent,
            overlay: RwLock::default(),
            has_overlay: AtomicBool::new(false),
            mode: watch::Sender::new(WriteMode::Replicated),
            merged_commands: AtomicU64::new(0),
        }
    }

    pub(super) fn mode(&self) -> WriteMode {
        *self.mode.borrow()
    }

    /// A copy of the state with the provisional registrations; `None` if there are none.
    pub(crate) fn clone_fork(&self) -> Option<orana_state::State> {
        self.read(|overlay| overlay.state.clone())
    }

    pub(super) fn has_overlay(&self) -> bool {
        self.has_overlay.load(Ordering::Acquire)
    }

    /// `None` if there is no overlay.
    pub(super) fn read<R>(&self, read: impl FnOnce(&Overlay) -> R) -> Option<R> {
        if !self.has_overlay() {
            return None;
        }
        self.overlay.read_recursive().as_ref().map(read)
    }
}
