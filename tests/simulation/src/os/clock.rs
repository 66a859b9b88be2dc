//! Simulated time. All hosts share the monotonic clock, and each has its own offset of the wall clock.
#![allow(unsafe_code, reason = "replaces a function of the C library")]

use std::cell::Cell;
use std::ffi::c_int;
use std::time::Duration;

/// The clocks of a new world: a day in 2027.
pub(crate) const EPOCH: Duration = Duration::from_secs(1_800_000_000);

thread_local! {
    static NOW: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// The time since the world was created.
pub(crate) fn now() -> Duration {
    NOW.get()
}

pub(super) fn advance_to(time: Duration) {
    NOW.set(time.max(now()));
}

/// # Safety
/// `time` is valid for a write, as the C library requires.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    if !super::is_simulated() {
        // SAFETY: the arguments are those of the caller.
        return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) } as c_int;
    }
    let offset_seconds = match clock {
        libc::CLOCK_REALTIME => super::host::current().map_or(0, |host| host.clock_offset_seconds.get()),
        _ => 0,
    };
    let now = EPOCH + now();
    let reading = libc::timespec {
        tv_sec: now.as_secs() as i64 + offset_seconds,
        tv_nsec: now.subsec_nanos().into(),
    };
    // SAFETY: the caller provides a valid pointer.
    unsafe { time.write(reading) };
    0
}
