//! Providers and consumers in one process, through the public API. Registries in memory are shared by name
//! within a process, so each test uses names of its own. `tests/governance_hostile` is a separate program,
//! because it measures the memory of its process.

mod conformance;
mod explain;
mod governance;
mod in_process;
mod many_registries;
mod nested_calls;
mod provider_rules;
mod provider_settings;
mod register_modes;
mod setup;
mod testing;
mod tls;
mod tower_layers;
mod traces;
mod triple;

use std::time::Duration;

/// The limit for anything that a test waits for. Only a fault reaches it, even on a busy host.
const WAIT_LIMIT: Duration = Duration::from_secs(60);
