//! What happened in a Kubernetes world: the lives of its pods, the outages of the API server, and the lists of consumers.

use std::net::Ipv4Addr;
use std::ops::Range;
use std::time::Duration;

use super::Time;
use super::history::ListView;

#[derive(Default)]
pub(crate) struct PodCluster {
    /// A pod has one entry for each address that it gets.
    pub(crate) pods: Vec<KubernetesPod>,
    /// The positions of the pods that have lost their address, and are waiting for another one.
    pub(crate) rebooted: Vec<usize>,
    /// When the API server did not respond.
    pub(crate) outages: Vec<Range<Time>>,
    pub(crate) lists: Vec<ListView>,
    /// When all pods had long been able to become ready.
    pub(crate) finished: Option<Time>,
}

pub(crate) struct KubernetesPod {
    /// The position of the pod's first entry.
    pub(crate) uid: usize,
    pub(crate) host: Ipv4Addr,
    /// False for a pod of another application, which only takes the address.
    pub(crate) is_provider: bool,
    /// Each with its start. The first one is `Starting`.
    pub(crate) stages: Vec<(Time, Stage)>,
    /// When it sent each registration, and when that was acknowledged.
    pub(crate) registrations: Vec<Range<Time>>,
    pub(crate) exited: Option<Time>,
    pub(crate) gate_opened: Option<Time>,
    /// The resource version of its latest change.
    pub(crate) version: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Starting,
    Ready,
    Failing,
    Terminating,
    Deleted,
    /// It still exists, but a reboot of its node has taken its address and killed its process.
    Rebooted,
}

impl KubernetesPod {
    pub(crate) fn address(&self) -> String {
        format!("{}:8080", self.host)
    }

    /// Its stage, and since when; `None` before it was created.
    pub(crate) fn stage_at(&self, at: Time) -> Option<(Time, Stage)> {
        self.stages.iter().rfind(|(since, _)| *since <= at).copied()
    }

    pub(crate) fn was_ready(&self, during: Range<Time>) -> bool {
        let became_ready = |(since, stage): &(Time, Stage)| *stage == Stage::Ready && during.contains(since);
        matches!(self.stage_at(during.start), Some((_, Stage::Ready))) || self.stages.iter().any(became_ready)
    }
}

impl PodCluster {
    /// Whether an outage that lasts longer than `length` overlaps `during`.
    pub(crate) fn has_outage(&self, length: Duration, during: Range<Time>) -> bool {
        let mut outages = self.outages.iter();
        outages.any(|outage| {
            outage.end - outage.start > length && outage.start <= during.end && during.start <= outage.end
        })
    }
}
