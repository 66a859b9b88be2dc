//! Tests of members through the public API, with real disks, sockets and clocks.

mod cluster;
mod golden;
mod peer;
mod single;
