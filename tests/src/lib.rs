//! The harness of the scenarios. Starts the server under test (Orana, or the original product), builds and runs
//! peer programs in Java, Go, Python and JavaScript, and keeps their output for failure messages. The scenarios
//! themselves are in `scenarios/`.

pub mod admin_client;
pub mod bystander;
mod class_archive;
pub mod cli_check;
pub mod cluster_drill;
pub mod differential;
pub mod disks;
pub mod dubbo;
pub mod durability;
mod embedded_server;
pub mod eureka;
pub mod frontends;
pub mod governance;
pub mod health;
pub mod http;
pub mod jvm_permits;
pub mod live_rules;
pub mod malformed;
pub mod nacos_config_peer;
pub mod nacos_sdk;
pub mod nacos_server;
pub mod network;
pub mod node_writer;
pub mod paths;
pub mod peer;
pub mod peer_network;
pub mod peer_suite;
pub mod ports;
pub mod process;
pub mod program;
pub mod raw_client;
pub mod raw_connection;
pub mod redis;
pub mod registry_client;
pub mod requests;
pub mod scenario;
pub mod sdk;
pub mod sdk_drill;
pub mod shared_server;
pub mod syscall_trace;
pub mod tcp_proxy;
pub mod test_cluster;
pub mod test_server;
mod test_tier;
pub mod tree;

pub use orana_test_macros::tier;
pub use peer::PeerProcess;
pub use program::{GoProgram, JavaProgram, NodeProgram, PeerProgram, PythonProgram};
pub use scenario::{TestScenario, run_scenario};
pub use test_cluster::TestCluster;
pub use test_server::{ServerProduct, ServerSetup, TestServer};
pub use test_tier::{Tier, scenario_size};
pub use tree::TreeClient;
