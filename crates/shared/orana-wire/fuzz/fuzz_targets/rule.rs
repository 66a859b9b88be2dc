//! Checks `rule_invariants::rule` with arbitrary bytes. The first byte selects the kind of rule.
#![no_main]

#[path = "../rule_invariants.rs"]
mod invariants;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| invariants::rule(bytes));
