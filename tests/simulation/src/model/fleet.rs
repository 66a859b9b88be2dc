//! What happened in a rollout world: the pods of one application, the lists of its consumers, and its config changes.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::ops::Range;
use std::time::Duration;

use super::Time;
use super::history::{ListView, Version};

#[derive(Default)]
pub(crate) struct Fleet {
    pub(crate) pods: Vec<Pod>,
    pub(crate) lists: Vec<ListView>,
    pub(crate) changes: BTreeMap<Version, ConfigChange>,
    /// The delay of the readiness gate; `None` if it probes.
    pub(crate) gate_delay: Option<Duration>,
    /// While this is set, a dependency of all pods is down.
    pub(crate) has_outage: bool,
    /// When the operator had finished.
    pub(crate) finished: Option<Time>,
}

/// A process with an address of its own.
pub(crate) struct Pod {
    pub(crate) host: Ipv4Addr,
    pub(crate) started: Time,
    /// When its readiness endpoint starts to pass.
    pub(crate) ready: Time,
    /// When it was first registered. A registration after a fault that threatens quorum may be provisional, so that the
    /// gate never sees it. In that case, this is the last one of that disturbance.
    pub(crate) registered: Option<Time>,
    /// When it deregistered and registered again, as Spring does on a refresh. The second registration may be
    /// provisional too, so a refresh during such a disturbance lasts until the pod's last registration in it.
    pub(crate) refreshes: Vec<Range<Time>>,
    /// Each version that it has switched to.
    pub(crate) versions: Vec<(Time, Version)>,
}

/// One version of the config.
pub(crate) struct ConfigChange {
    /// Whether it makes all requests fail.
    pub(crate) is_bad: bool,
    pub(crate) sent: Time,
    /// Whether a request that wrote it has an unknown outcome, so that it may be ordered after later ones.
    pub(crate) is_in_doubt: bool,
    /// Whether the operator aborted its rollout or published over it, or a dependency failed meanwhile.
    pub(crate) is_disrupted: bool,
    /// When the operator saw its rollout stop, and in which state.
    pub(crate) outcome: Option<(Time, String)>,
}

impl Pod {
    pub(crate) fn address(&self) -> String {
        format!("{}:8080", self.host)
    }

    pub(crate) fn version(&self) -> Option<Version> {
        self.versions.last().map(|(_, version)| *version)
    }
}

impl Fleet {
    pub(crate) fn is_bad(&self, version: Version) -> bool {
        self.changes.get(&version).is_some_and(|change| change.is_bad)
    }
}
