//! Plain services, such as the HTTP servers of Spring Cloud: how to be one of their instances, and how to call them.
//!
//! | to | use | feature |
//! |---|---|---|
//! | serve an axum router or a tonic server as an instance | `Application::serve` | `axum` |
//! | register any other server | [`Application::register_instance`] | |
//! | follow the instances of a service | [`Application::instances`] | |
//! | call a service by name with reqwest | `Application::http_client` | `reqwest` |
//! | get the address for one request of any other client | [`InstanceWatch::choose`] | |
//! | balance the requests of a hyper or tonic client | `InstanceWatch::balance`, `InstanceWatch::balance_with` | `tower` |
//! | feed another balancer of tower | `InstanceWatch::discover` | `tower` |
//!
//! All of them work with `orana://`, `nacos://`, `eureka://` and `zookeeper://`.
//!
//! [`Application::instances`]: crate::Application::instances
//! [`Application::register_instance`]: crate::Application::register_instance

#[cfg(any(feature = "reqwest", feature = "tower"))]
mod avoided;
#[cfg(feature = "tower")]
mod balanced_client;
#[cfg(feature = "axum")]
mod connection_shares;
#[cfg(feature = "axum")]
mod connections;
#[cfg(feature = "tower")]
mod discover;
#[cfg(feature = "axum")]
mod health;
#[cfg(feature = "axum")]
mod listing;
#[cfg(feature = "reqwest")]
mod middleware;
mod no_instance;
#[cfg(feature = "axum")]
mod server;
mod watch;

pub use orana_discovery::discovery::{InstanceRegistration, ServiceInstance};

#[cfg(feature = "tower")]
pub use self::balanced_client::BalancedClient;
#[cfg(feature = "reqwest")]
pub use self::middleware::{HttpClient, LoadBalancerMiddleware};
pub(crate) use self::no_instance::ServiceLocation;
pub use self::no_instance::{NoInstanceError, NoInstanceReason};
#[cfg(feature = "axum")]
pub use self::server::InstanceServer;
pub use self::watch::InstanceWatch;
