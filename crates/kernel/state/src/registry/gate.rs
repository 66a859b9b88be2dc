//! The readiness gate keeps a new process out of all lists until it is ready.
//!
//! The command that registers an instance also puts it on hold, so no client ever sees it early. The hold is a field of
//! the instance's [setting](crate::setting::InstanceSetting). The leader probes the instance and removes the hold.
//!
//! ```text
//!  system part: readiness-gates / NAMESPACE / "*" or "/services/shop"            GatePolicy
//! ```
//!
//! A running process must never be held, so the gate holds only what [`process`](crate::process) calls new.

mod follow;
#[cfg(test)]
mod tests;

use std::time::Duration;

use orana_core::{NamespaceId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::records::area::Area;
use crate::records::record::Record;
use crate::registry::setting::{InstanceKey, StoredSetting};
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;

pub(crate) use follow::peer_group;

/// In place of a directory: the policy of all services in the namespace.
pub const WHOLE_NAMESPACE: &str = "*";
/// The default of [`GatePolicy::min_serving_percent`]. It also applies to the unready pods of a service without a gate.
pub const DEFAULT_MIN_SERVING_PERCENT: u8 = 25;

/// The policy of a service or a namespace. The state machine reads it, so changing it needs a new log format.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatePolicy {
    /// False exempts a service from the policy of its namespace.
    pub is_enabled: bool,
    /// False if only `delay` opens the gate.
    pub has_probe: bool,
    /// How long an instance is held if no probe can tell whether it is ready.
    pub delay: Duration,
    /// How long an instance is held although its probe fails.
    pub max_wait: Duration,
    /// Instances are released early to keep this share of the serving and held instances serving, and at least one.
    pub min_serving_percent: u8,
}

impl Record for GatePolicy {
    const AREA: Area = Area::ReadinessGates;
    const VERSION: u8 = 1;
}

/// Keeps one instance out of the lists. Stored by position.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// When the process registered.
    pub since: Timestamp,
    /// The key of the policy in [`Area::ReadinessGates`]: a namespace, and a directory or [`WHOLE_NAMESPACE`].
    pub policy: [String; 2],
    /// Names the instances that can stand in for it: those with its Dubbo version and group, or with its kind, in its
    /// Nacos cluster.
    pub peer_group: String,
    /// What the gate waits for.
    pub reason: HoldReason,
}

/// What the gate waits for. Stored by position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HoldReason {
    /// The first probe has not finished.
    FirstProbe,
    /// The probe fails.
    NotReady,
    /// The delay, because there is no probe or its result says nothing about readiness.
    Delay,
    /// The maximum wait is over, so the instance is listed. The gate goes on probing it, only to report it.
    TimedOut,
}

/// The keys of the policies that can apply to an instance, the most specific one first. `application` is that of a Dubbo
/// interface, whose policy covers all its interfaces.
pub fn policy_keys(directory: &ServiceDirectory, application: &str) -> [[String; 2]; 3] {
    let namespace = NamespaceId::owner_of(&directory.namespace);
    [
        [directory.namespace.to_string(), directory.path.to_string()],
        [namespace.to_owned(), format!("/services/{application}")],
        [namespace.to_owned(), WHOLE_NAMESPACE.to_owned()],
    ]
}

/// Whether `serving` instances are enough to keep `held` others waiting.
pub(crate) fn can_hold(serving: usize, held: usize, min_serving_percent: u8) -> bool {
    serving > 0 && serving * 100 >= (serving + held) * usize::from(min_serving_percent)
}

impl Hold {
    /// Whether it keeps its instance out of the lists.
    pub fn is_in_effect(&self) -> bool {
        self.reason != HoldReason::TimedOut
    }

    /// The policy that caused the hold; `None` if it has been deleted or disabled since.
    pub fn policy(&self, state: &State) -> Option<GatePolicy> {
        let [namespace, directory] = &self.policy;
        let stored = GatePolicy::load(state, &[namespace, directory]).ok()??;
        Some(stored.value).filter(|policy| policy.is_enabled)
    }
}

impl State {
    /// Whether a readiness gate has ever been set. Without one, the gate costs one lookup per command.
    pub fn has_gates(&self) -> bool {
        self.system_node(&[Area::ReadinessGates.name()]).is_some()
    }

    /// The instances that are on hold, or whose hold has timed out.
    pub fn holds(&self) -> Vec<(ServiceDirectory, InstanceKey, Hold)> {
        if !self.has_gates() {
            return Vec::new();
        }
        let mut holds = Vec::new();
        for directory in self.directories_with_settings() {
            let of_directory = self.holds_in(&directory).into_iter();
            holds.extend(of_directory.map(|(instance, hold)| (directory.clone(), instance, hold)));
        }
        holds
    }

    fn holds_in(&self, directory: &ServiceDirectory) -> Vec<(InstanceKey, Hold)> {
        let hold_of = |stored: StoredSetting| {
            // A setting whose instance is gone keeps its hold only in case the client reconnects.
            let setting = stored.setting.filter(|setting| setting.vacant_since.is_none())?;
            Some((stored.instance, setting.hold?))
        };
        self.settings(directory).filter_map(hold_of).collect()
    }

    /// The most specific policy, with its key: that of the service, of the application that provides it, or of the
    /// namespace. A policy that cannot be read gates nothing.
    pub fn gate_policy(&self, directory: &ServiceDirectory, application: &str) -> Option<([String; 2], GatePolicy)> {
        let key = policy_keys(directory, application)
            .into_iter()
            .find(|[namespace, path]| self.record(Area::ReadinessGates, &[namespace, path]).is_some())?;
        let policy = GatePolicy::load(self, &[&key[0], &key[1]]).ok()??.value;
        policy.is_enabled.then_some((key, policy))
    }
}
