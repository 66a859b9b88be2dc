//! Codecs for every protocol that the project speaks: bytes and text to the types of `orana-core`, and
//! back. Clients and servers use the same code.
//!
//! The crate knows no sockets, clocks or state. A decoder borrows from a slice, an encoder appends to a
//! buffer. The input comes from the network, so a decoder must not panic on any bytes.
#![deny(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]
#![cfg_attr(test, allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing))]

pub mod discovery;
pub mod dubbo;
#[cfg(feature = "eureka")]
pub mod eureka;
pub mod hessian;
// Some readers serve only Eureka, others only Nacos.
#[cfg_attr(not(all(feature = "eureka", feature = "nacos")), allow(dead_code))]
mod lenient_json;
pub mod multicast;
#[cfg(feature = "nacos")]
pub mod nacos;
pub mod proxy;
pub mod redis;
pub mod rule;
pub mod spring;
pub mod triple;
pub mod zookeeper;
