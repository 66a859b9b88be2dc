//! Checks `redis_invariants::redis` with arbitrary bytes.
#![no_main]

#[path = "../redis_invariants.rs"]
mod invariants;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| invariants::redis(bytes));
