//! Picks the provider for each call: a directory of endpoints, routing rules, load balancing and a
//! cluster strategy for failures.
//!
//! ```text
//!  lists of URLs ─▶ Directory ─▶ EndpointList        ClusterInvoker ─▶ Cluster (failover, …)
//!  (registry, or fixed)    │        ▲ one atomic load      │ Picker      │
//!                          ▼        └──────────────────────┴─────────────┘
//!                      Connector (makes calls)               LoadBalance: one Endpoint
//! ```
//!
//! This crate knows neither registries nor sockets. Callers pass in the lists, and connections are
//! opened through [`Connector`](orana_core::Connector). Time and randomness are arguments of every
//! decision.

mod address_match;
mod bounded_map;
mod call;
mod call_context;
mod call_outcome;
mod call_wait;
mod candidates;
mod clock;
pub mod cluster;
mod cluster_invoker;
pub mod configurator;
mod directory;
mod endpoint;
mod endpoint_list;
pub mod explain;
pub mod filter;
mod governance;
pub mod load_balance;
mod pick_context;
mod picker;
mod provider_url;
mod retained_state;
mod route_cache;
mod route_key;
mod route_result;
pub mod router;
mod sliding_window;
pub mod telemetry;
#[cfg(test)]
mod testing;
mod text_match;
pub mod work_budget;

pub use call::RoutingCall;
pub use candidates::Candidates;
pub use clock::EpochMillis;
pub use cluster::Cluster;
pub use cluster_invoker::ClusterInvoker;
pub use configurator::Configurator;
pub use directory::{Directory, DirectoryOptions, DirectoryState, ProviderList};
pub use endpoint::{ActiveCall, Endpoint, EndpointStatistics, MethodStatistics};
pub use endpoint_list::EndpointList;
pub use governance::GovernanceRules;
pub use load_balance::LoadBalance;
pub use picker::{Attempt, PickedEndpoint, Picker, PickerGuard, WeakPicker};
pub use provider_url::merge_urls;
pub use route_key::RouteKey;
pub use router::Router;
