//! A deterministic operating system for the processes of one simulated world.
//!
//! This binary defines the C library's functions for time, random numbers, sockets and flushes itself. On the thread of
//! the world they are simulated, and on all other threads they call the kernel. So the server and all of its libraries
//! run unmodified, with their usual `TcpStream`, `Instant` and `HashMap`.
//!
//! Each simulated process has a tokio runtime of its own, and all of them share that one thread. Time advances only
//! when every process is waiting.

pub(crate) mod clock;
pub(crate) mod disk;
pub(crate) mod host;
pub(crate) mod network;
mod poller;
pub(crate) mod process;
pub(crate) mod random;
pub(crate) mod script;
mod socket_calls;

use std::cell::Cell;
use std::time::Duration;

thread_local! {
    static IS_SIMULATED: Cell<bool> = const { Cell::new(false) };
}

/// Turns this thread into a world. The thread must be new, because some crates keep random numbers per thread.
pub(crate) fn boot(seed: u64) {
    random::set_seed(seed);
    random::control_hash_keys();
    disk::start();
    IS_SIMULATED.set(true);
}

fn is_simulated() -> bool {
    IS_SIMULATED.get()
}

/// Runs the world until its clock shows `end`.
pub(crate) fn run_until(end: Duration) {
    random::RandomStream::fork().enter(|| run_events(end));
}

fn run_events(end: Duration) {
    loop {
        script::run_due();
        network::deliver_due();
        while process::run_ready() {}
        network::collect_sent();
        if clock::now() >= end {
            return;
        }
        let events = [script::next_event(), network::next_event(), process::next_event()];
        clock::advance_to(events.into_iter().flatten().fold(end, Duration::min));
    }
}
