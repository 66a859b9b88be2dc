//! Golden, property and corpus tests of the codecs. `tests/allocation.rs` is a program of its own, because
//! it replaces the allocator.

mod corpus;
mod derive;
mod dubbo_frames;
mod dubbo_golden;
mod golden;
mod hessian_golden;
mod hessian_java_types;
mod hessian_properties;
mod nacos_properties;
mod properties;
mod rule_properties;
mod streams;

// The properties that the fuzz targets check.
#[path = "../../fuzz/invariants.rs"]
mod invariants;
#[path = "../../fuzz/nacos_invariants.rs"]
mod nacos_invariants;
#[path = "../../fuzz/redis_invariants.rs"]
mod redis_invariants;
#[path = "../../fuzz/rule_invariants.rs"]
mod rule_invariants;
#[cfg(feature = "zookeeper-data")]
#[path = "../../fuzz/zookeeper_data_invariants.rs"]
mod zookeeper_data_invariants;
