//! Gives a world its own time and random numbers. The C functions that the standard library and all crates
//! call for them are replaced in the test program. They serve the threads of simulated worlds; for all other
//! threads they pass the call to the kernel.
//!
//! Each process of a world has a runtime. All of them share one thread, and [`run_until_idle`] lets one
//! continue until it would wait. So their order is up to the world, and time passes only if all of them wait.
#![allow(unsafe_code, reason = "replaces functions of the C library")]

use std::cell::{Cell, RefCell};
use std::ffi::{c_int, c_long, c_uint, c_void};
use std::ops::Range;
use std::task::{Poll, Waker};
use std::time::Duration;

use tokio::runtime::Runtime;

/// The clock of a new world: a day in 2027, in nanoseconds.
const START: u64 = 1_800_000_000_000_000_000;

thread_local! {
    /// Nanoseconds since 1970. 0 outside of a world.
    static CLOCK: Cell<u64> = const { Cell::new(0) };
    static RANDOM: Cell<u64> = const { Cell::new(0) };
    /// When the running process wants to continue, once it waits.
    static WAKE_TIME: Cell<Option<u64>> = const { Cell::new(None) };
    /// Wakes the future that ends [`run_until_idle`].
    static STEP_WAKER: RefCell<Option<Waker>> = const { RefCell::new(None) };
}

/// Makes this thread a world. The thread must be new, because some crates keep random numbers per thread.
pub(super) fn create_world(seed: u64) {
    // Its keys are the same for all threads, so no world may provide them.
    ahash::RandomState::new();
    RANDOM.set(seed);
    CLOCK.set(START);
    super::disk::start();
}

/// Whether this thread is a world.
pub(crate) fn is_active() -> bool {
    CLOCK.get() != 0
}

/// Time since the world was created.
pub(super) fn now() -> Duration {
    Duration::from_nanos(CLOCK.get() - START)
}

/// Advances the clock.
pub(super) fn sleep_until(time: Duration) {
    CLOCK.set(CLOCK.get().max(START + time.as_nanos() as u64));
}

/// A random number in `range`.
pub(super) fn random(range: Range<u64>) -> u64 {
    range.start + next_random() % (range.end - range.start)
}

/// SplitMix64.
fn next_random() -> u64 {
    let state = RANDOM.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
    RANDOM.set(state);
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// Runs the tasks of a process until all of them wait. Returns the time of its next timer.
pub(super) fn run_until_idle(process: &Runtime) -> Duration {
    let idle = std::future::poll_fn(|context| match WAKE_TIME.get() {
        Some(time) => Poll::Ready(time),
        None => {
            STEP_WAKER.set(Some(context.waker().clone()));
            Poll::Pending
        }
    });
    let time = process.block_on(idle);
    WAKE_TIME.set(None);
    Duration::from_nanos(time.saturating_sub(START))
}

/// # Safety
/// `time` is valid for a write, as the C library demands.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> c_int {
    let now = CLOCK.get();
    if now == 0 {
        // SAFETY: the arguments are those of the caller.
        return unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) } as c_int;
    }
    let now = libc::timespec {
        tv_sec: (now / 1_000_000_000) as i64,
        tv_nsec: (now % 1_000_000_000) as c_long,
    };
    // SAFETY: the caller provides a valid pointer.
    unsafe { time.write(now) };
    0
}

/// # Safety
/// `bytes` is valid for writes of `count` bytes, as the C library demands.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(bytes: *mut c_void, count: usize, flags: c_uint) -> isize {
    if !is_active() {
        // SAFETY: the arguments are those of the caller.
        return unsafe { libc::syscall(libc::SYS_getrandom, bytes, count, flags) } as isize;
    }
    for at in 0..count {
        // SAFETY: the caller provides `count` bytes.
        unsafe { bytes.cast::<u8>().add(at).write(next_random() as u8) };
    }
    count as isize
}

/// A runtime calls this function when it has nothing to do.
///
/// # Safety
/// `events` is valid for writes of `count` events, as the C library demands.
#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(poll: c_int, events: *mut libc::epoll_event, count: c_int, timeout: c_int) -> c_int {
    let wait = |timeout: c_int| {
        let no_signals = std::ptr::null::<c_void>();
        // SAFETY: the arguments are those of the caller.
        unsafe { libc::syscall(libc::SYS_epoll_pwait, poll, events, count, timeout, no_signals, 8) as c_int }
    };
    if !is_active() {
        return wait(timeout);
    }
    // The runtime may have been woken by itself.
    let ready = wait(0);
    if ready != 0 || timeout == 0 {
        return ready;
    }
    let delay = u64::try_from(timeout).map_or(u64::MAX / 2, |milliseconds| milliseconds * 1_000_000);
    WAKE_TIME.set(Some(CLOCK.get().saturating_add(delay)));
    if let Some(waker) = STEP_WAKER.take() {
        waker.wake();
    }
    0
}
