//! Random numbers that depend only on the seed.
//!
//! Each purpose has its own stream. A change to the server that sends one more packet or creates one more hash map then
//! leaves the scripted faults of a seed as they were, so a failing seed stays useful while its bug is being fixed.
#![allow(unsafe_code, reason = "replaces a function of the C library")]

use std::cell::Cell;
use std::ffi::{c_uint, c_void};
use std::ops::Range;
use std::time::Duration;

/// A SplitMix64 generator. Its output must never change, or recorded seeds would describe other worlds.
#[derive(Clone, Copy)]
pub(super) struct RandomStream(u64);

thread_local! {
    /// The stream of the running script or process, and otherwise that of the scheduler and the network.
    static CURRENT: Cell<RandomStream> = const { Cell::new(RandomStream(0)) };
    /// The stream behind `getrandom`.
    static ENTROPY: Cell<RandomStream> = const { Cell::new(RandomStream(0)) };
}

impl RandomStream {
    /// A new stream, seeded from the current one.
    pub(super) fn fork() -> RandomStream {
        RandomStream(CURRENT.with(next))
    }

    /// Makes this the current stream while `work` runs.
    pub(super) fn enter<T>(&mut self, work: impl FnOnce() -> T) -> T {
        let outer = CURRENT.replace(*self);
        let result = work();
        *self = CURRENT.replace(outer);
        result
    }
}

/// By default, ahash mixes memory addresses into its keys, and those differ from run to run.
struct HashKeys;

impl ahash::random_state::RandomSource for HashKeys {
    fn gen_hasher_seed(&self) -> usize {
        ENTROPY.with(next) as usize
    }
}

pub(super) fn control_hash_keys() {
    ahash::random_state::set_random_source(HashKeys).expect("no hash map exists yet");
}

pub(crate) fn set_seed(seed: u64) {
    CURRENT.set(RandomStream(seed));
    ENTROPY.set(RandomStream::fork());
}

/// Makes choices without advancing the current stream, so that adding them leaves the rest of a recorded seed as it was.
pub(crate) fn independently<T>(choose: impl FnOnce() -> T) -> T {
    RandomStream(!CURRENT.get().0).enter(choose)
}

fn next(stream: &Cell<RandomStream>) -> u64 {
    let state = stream.get().0.wrapping_add(0x9e37_79b9_7f4a_7c15);
    stream.set(RandomStream(state));
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

/// A number in `range`, which must not be empty.
pub(crate) fn random(range: Range<u64>) -> u64 {
    range.start + CURRENT.with(next) % (range.end - range.start)
}

/// A duration in a range of milliseconds.
pub(crate) fn millis(range: Range<u64>) -> Duration {
    Duration::from_millis(random(range))
}

/// True once in `count` times.
pub(crate) fn one_in(count: u64) -> bool {
    random(0..count) == 0
}

/// One of `items`, which must not be empty.
pub(crate) fn pick<T: Clone>(items: &[T]) -> T {
    items[random(0..items.len() as u64) as usize].clone()
}

/// `count` of the items, or all if there are fewer, in random order.
pub(crate) fn sample<T: Clone>(items: &[T], count: u64) -> Vec<T> {
    let mut shuffled = items.to_vec();
    shuffled.sort_by_cached_key(|_| CURRENT.with(next));
    shuffled.truncate(count as usize);
    shuffled
}

/// # Safety
/// `bytes` is valid for writes of `count` bytes, as the C library requires.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(bytes: *mut c_void, count: usize, flags: c_uint) -> isize {
    if !super::is_simulated() {
        // SAFETY: the arguments are those of the caller.
        return unsafe { libc::syscall(libc::SYS_getrandom, bytes, count, flags) } as isize;
    }
    for at in 0..count {
        // SAFETY: the caller provides `count` bytes.
        unsafe { bytes.cast::<u8>().add(at).write(ENTROPY.with(next) as u8) };
    }
    count as isize
}
