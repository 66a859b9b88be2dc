//! Resources of the host that runs the tests: paths, ports, processes and namespaces.

pub mod network;
pub mod paths;
pub mod ports;
pub mod process;
pub mod release_files;
pub mod syscall_trace;
pub mod systemd_machine;
