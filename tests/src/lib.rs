//! The harness of the scenarios. Starts the server under test (Orana, or the original product), builds and runs
//! peer programs in Java, Go, Python and JavaScript, and keeps their output for failure messages. The scenarios
//! themselves are in `scenarios/`.

pub mod chaos;
pub mod clients;
pub mod differential;
pub mod durability;
pub mod faults;
pub mod governance;
pub mod host;
pub mod interop;
pub mod live_rules;
pub mod manual;
pub mod nacos_comparison;
pub mod scenario;
pub mod sdk;
pub mod sdk_drill;
pub mod servers;
mod test_tier;

// A dependency only for its features: otherwise the SDK's tests would make `cargo test` compile the server again.
use config as _;

pub use clients::tree::TreeClient;
pub use interop::interop_process::InteropProcess;
pub use interop::program::{GoProgram, InteropProgram, JavaProgram, NodeProgram, PythonProgram};
pub use orana_test_macros::tier;
pub use scenario::{TestScenario, run_scenario};
pub use servers::test_cluster::TestCluster;
pub use servers::test_server::{ServerProduct, ServerSetup, TestServer};
pub use test_tier::{Tier, scenario_size};
