//! A simulated host: the properties that outlive its processes, and that faults change.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::rc::Rc;
use std::sync::Arc;

use orana_member::simulation::SteadyClock;

pub(crate) struct Host {
    pub(crate) ip: Ipv4Addr,
    /// How far its wall clock is ahead.
    pub(crate) clock_offset_seconds: Cell<i64>,
    /// Replaced whenever a process starts.
    pub(crate) process_clock: RefCell<Arc<SteadyClock>>,
    pub(crate) has_slow_disk: Cell<bool>,
    pub(crate) has_full_disk: Cell<bool>,
}

thread_local! {
    static CURRENT: RefCell<Option<Rc<Host>>> = const { RefCell::new(None) };
}

impl Host {
    pub(crate) fn new(ip: Ipv4Addr) -> Rc<Host> {
        Rc::new(Host {
            ip,
            clock_offset_seconds: Cell::new(0),
            process_clock: RefCell::default(),
            has_slow_disk: Cell::new(false),
            has_full_disk: Cell::new(false),
        })
    }

    /// Makes this the current host while `work` runs.
    pub(super) fn enter<T>(self: &Rc<Self>, work: impl FnOnce() -> T) -> T {
        let outer = CURRENT.replace(Some(self.clone()));
        let result = work();
        CURRENT.set(outer);
        result
    }
}

/// The host of the running process, or `None` in a script.
pub(crate) fn current() -> Option<Rc<Host>> {
    CURRENT.with_borrow(Clone::clone)
}

/// The address of the running process.
pub(crate) fn current_ip() -> Ipv4Addr {
    current().map_or(Ipv4Addr::UNSPECIFIED, |host| host.ip)
}
