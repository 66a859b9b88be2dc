//! Tests of registries through the public API. `tests/memory.rs` is a program of its own, because it
//! replaces the allocator.

mod cache;
mod fake_nacos;
mod fixture;
mod nacos;
mod outage;
mod registry;
mod silence;
mod simple_retry;
