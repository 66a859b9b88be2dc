//! The simulator's side of the hooks in `orana_member::simulation`.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_member::simulation::{self, Bug, Simulator, SteadyClock};
use orana_state::LeaseId;

use crate::os::host;
use crate::os::random::random;

const MAX_FLUSH_MICROSECONDS: u64 = 2_000;
const MAX_SLOW_FLUSH_MICROSECONDS: u64 = 200_000;

struct Hooks {
    planted_bug: Option<Bug>,
}

thread_local! {
    static EXPIRIES: RefCell<Vec<(LeaseId, Instant)>> = RefCell::default();
}

pub(crate) fn install(planted_bug: Option<Bug>) {
    simulation::install(Box::leak(Box::new(Hooks { planted_bug })));
}

/// The times at which leaders have decided to expire a lease.
pub(crate) fn expiries(lease: LeaseId) -> Vec<Instant> {
    EXPIRIES.with_borrow(|all| {
        all.iter()
            .filter(|(expired, _)| *expired == lease)
            .map(|(_, at)| *at)
            .collect()
    })
}

impl Simulator for Hooks {
    fn planted_bug(&self) -> Option<Bug> {
        self.planted_bug
    }

    fn clock(&self) -> Option<Arc<SteadyClock>> {
        host::current().map(|host| host.process_clock.borrow().clone())
    }

    fn disk_delay(&self) -> Duration {
        let is_slow = host::current().is_some_and(|host| host.has_slow_disk.get());
        let limit = if is_slow {
            MAX_SLOW_FLUSH_MICROSECONDS
        } else {
            MAX_FLUSH_MICROSECONDS
        };
        Duration::from_micros(random(0..limit))
    }

    fn free_disk_bytes(&self) -> u64 {
        let is_full = host::current().is_some_and(|host| host.has_full_disk.get());
        if is_full { 0 } else { 100 << 30 }
    }

    fn record_expiry(&self, lease: LeaseId, at: Instant) {
        EXPIRIES.with_borrow_mut(|expiries| expiries.push((lease, at)));
    }
}
