//! Moves data from and to other registries.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

pub mod zookeeper_data;
