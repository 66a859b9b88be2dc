//! Fault injection: network partitions, failing disks and malformed input.

pub mod cluster_drill;
pub mod disks;
pub mod malformed;
pub mod peer_network;
pub mod tcp_proxy;
