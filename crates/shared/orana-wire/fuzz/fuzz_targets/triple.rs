//! Checks `invariants::triple` with arbitrary bytes.
#![no_main]

#[path = "../invariants.rs"]
#[allow(dead_code, reason = "each target uses one function")]
mod invariants;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| invariants::triple(bytes));
