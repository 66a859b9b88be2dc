//! Moves from and to other registries: ZooKeeper's data files, and the migration from a running Nacos.
//!
//! ```text
//!  operator ─▶ requests.rs ─▶ check.rs, record.rs
//!  leader   ─▶ leader.rs ─┬─▶ services.rs ─▶ copies.rs, overrides.rs ─┐
//!                         ├─▶ configs.rs, users.rs ───────────────────┼─▶ link.rs ─▶ nacos_api/ ─▶ Nacos
//!                         └─▶ steps.rs ───────────────────────────────┘
//! ```

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used))]

mod check;
mod configs;
mod copies;
mod error;
mod leader;
mod link;
pub mod nacos_api;
mod overrides;
mod recent_writes;
mod record;
mod requests;
mod services;
mod steps;
mod subscriptions;
mod users;
pub mod zookeeper_data;

use std::collections::HashMap;
use std::sync::Arc;

use orana_access::AccessControl;
use orana_api::migration::MigrationComparison;
use orana_catalog::{NewRegistration, ServiceId};
use orana_kernel::{Kernel, SystemCaller};
use orana_member::panic_policy::Mutex;
use orana_member::supervisor::Supervisor;
use orana_member::{MemberQuery, QueryEncoding, wall_time};
use orana_state::LeaseId;
use orana_wire::nacos::Instance;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use self::leader::Observed;
use self::link::LinkState;

/// What the migration needs from this member's adapter for Nacos clients. The server supplies an implementation.
pub trait NacosPort: Send + Sync {
    /// The application of each gRPC connection.
    fn applications(&self) -> Vec<String>;

    /// Asks up to `count` clients to connect again, and returns the lease of each, if it has one. Closes the connections that
    /// have ignored an earlier request.
    fn ask_to_reconnect(&self, count: usize) -> Vec<Option<LeaseId>>;

    /// The registration of a copy on `lease`.
    ///
    /// # Errors
    /// Why Orana would reject the instance.
    fn translate(&self, service: &ServiceId, instance: Instance, lease: LeaseId) -> Result<NewRegistration, String>;
}

/// The migration from Nacos.
pub struct Migration {
    kernel: Arc<Kernel>,
    access: Arc<AccessControl>,
    port: Box<dyn NacosPort>,
    link: Mutex<LinkState>,
    /// `None` unless this member leads a migration.
    observed: Mutex<Option<Arc<Mutex<Observed>>>>,
    /// Whether a service recently had subscribers in Nacos. Drains ask several times a second.
    subscribed: Mutex<HashMap<ServiceId, (bool, Instant)>>,
}

/// Asks for the comparison, or why there is none. Only the leader has an answer other than `None`.
#[derive(Serialize, Deserialize)]
struct ComparisonQuery;

/// Asks a member for the application of each gRPC connection.
#[derive(Serialize, Deserialize)]
struct ConnectionsQuery;

/// Asks a member to reset its share of connections, if `count` of the `of` connections of the cluster are to leave.
#[derive(Serialize, Deserialize)]
struct ReconnectQuery {
    count: usize,
    of: usize,
}

impl MemberQuery for ComparisonQuery {
    const NAME: &'static str = "migration-comparison";
    const ENCODING: QueryEncoding = QueryEncoding::Json;
    type Answer = Option<Result<MigrationComparison, String>>;
}

impl MemberQuery for ConnectionsQuery {
    const NAME: &'static str = "migration-connections";
    type Answer = Vec<String>;
}

impl MemberQuery for ReconnectQuery {
    const NAME: &'static str = "migration-reconnect";
    type Answer = Vec<Option<LeaseId>>;
}

impl Migration {
    /// Creates the feature, and lets it answer the other members.
    pub fn new(kernel: Arc<Kernel>, access: Arc<AccessControl>, port: Box<dyn NacosPort>) -> Arc<Migration> {
        let migration = Arc::new(Migration {
            kernel,
            access,
            port,
            link: Mutex::default(),
            observed: Mutex::default(),
            subscribed: Mutex::default(),
        });
        let members = migration.kernel.members();
        members.answer(&migration, |migration, ComparisonQuery| Ok(migration.own_comparison()));
        members.answer(&migration, |migration, ConnectionsQuery| {
            Ok(migration.port.applications())
        });
        members.answer(&migration, |migration, ReconnectQuery { count, of }| {
            let share = (migration.port.applications().len() * count).div_ceil(of.max(1));
            Ok(migration.port.ask_to_reconnect(share))
        });
        migration
    }

    /// Spawns the task that keeps the link to Nacos, and mirrors it while this member leads.
    pub fn spawn_tasks(self: &Arc<Self>, system: &SystemCaller, tasks: &Supervisor) {
        system.spawn(tasks, "migration", self, Migration::run);
    }

    fn own_comparison(&self) -> Option<Result<MigrationComparison, String>> {
        let observed = self.observed.lock().clone()?;
        if let LinkState::Down(error) = &*self.link.lock() {
            return Some(Err(error.to_string()));
        }
        let comparison = observed.lock().comparison(wall_time());
        comparison.map_err(|error| error.to_string()).transpose()
    }
}
