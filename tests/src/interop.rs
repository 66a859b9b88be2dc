//! Builds and drives real client libraries, each in a process of its own.

pub(crate) mod class_archive;
pub mod dubbo;
pub mod interop_process;
pub mod interop_suite;
pub mod jvm_permits;
pub mod nacos_config_client;
pub mod nacos_sdk;
pub mod program;
pub mod upstream_suites;
