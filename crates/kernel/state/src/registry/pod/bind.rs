//! Decides which pod an instance belongs to, and stores the pod's outage in the instance's setting.
//!
//! A registration is bound in its own command, so no client sees an instance of an unready pod. After the leader has changed
//! a pod's record, it binds the existing instances with [`CommandAction::BindPods`].

use std::collections::BTreeMap;
use std::sync::Arc;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};

use super::{Disruption, Pod, PodBinding, PodClaim, PodIdentity, PodOutage, PodPhase, WATCH_FAILURE};
use crate::command::{Command, CommandAction};
use crate::leases::lease::LeaseOrigin;
use crate::records::area::Area;
use crate::records::record::Record;
use crate::registry::drain;
use crate::registry::gate::peer_group;
use crate::registry::instance::{InstanceRef, address_of_record};
use crate::registry::instance_change::{ChangeOrigin, InstanceChange, InstanceEvent, InstanceObserver};
use crate::registry::process::{Continuity, application_of};
use crate::registry::registration::ClientProtocol;
use crate::registry::setting::{InstanceKey, InstanceSetting};
use crate::registry::suspect::ServiceDirectory;
use crate::state::State;
use crate::tree::change::{ChangeKind, TreeChange};

type Observers = [Arc<dyn InstanceObserver>];

/// The newest leased registration of an instance.
pub(crate) struct Candidate {
    pub(crate) instance: InstanceKey,
    pub(crate) origin: LeaseOrigin,
    pub(crate) application: String,
    pub(crate) peer_group: String,
    /// Whether its client has just moved from a connection that was sound, so that it is no new owner of the address.
    pub(crate) has_reconnected: bool,
}

/// The first instance that a pod has registered with its best claim.
#[derive(Serialize, Deserialize)]
struct Registrant {
    uid: String,
    claim: PodClaim,
    directory: ServiceDirectory,
    instance: InstanceKey,
}

impl Record for Registrant {
    const AREA: Area = Area::PodRegistrants;
    const VERSION: u8 = 1;
}

impl Candidate {
    fn of_entry(directory: &ServiceDirectory, entry: &InstanceRef<'_>) -> Option<Candidate> {
        let class = entry.class().filter(|class| class.is_provider)?;
        if entry.protocol.is_some_and(ClientProtocol::is_copy) {
            return None;
        }
        let address = entry.address(&directory.path)?;
        Some(Candidate {
            origin: entry.state.lease(entry.lease?)?.origin?,
            instance: InstanceKey::of_entry(&directory.path, &entry.name, &address),
            application: application_of(&directory.path, &entry.name).to_owned(),
            peer_group: peer_group(class.kind, &entry.name, entry.protocol, entry.data),
            has_reconnected: false,
        })
    }
}

/// The setting of an instance that belongs to `pod`, or to no known pod.
fn bound(mut setting: InstanceSetting, pod: Option<&Pod>, candidate: &Candidate, now: Timestamp) -> InstanceSetting {
    let before = setting.pod.take();
    setting.pod = match (pod, before) {
        (Some(pod), before) => {
            let is_successor = before.as_ref().is_some_and(|before| before.pod.uid != pod.identity.uid);
            if is_successor {
                setting = setting.passed_on(Continuity::Unrelated, now);
            }
            let continued = before.and_then(|before| before.outage).filter(|_| !is_successor);
            let continued = continued.filter(|outage| outage.phase == pod.phase);
            let outage = pod.phase.is_out_of_service().then(|| PodOutage {
                phase: pod.phase,
                since: continued.as_ref().map_or(now, |outage| outage.since),
                registered_at: candidate.origin.at,
                peer_group: candidate.peer_group.clone(),
                is_needed: continued.is_some_and(|outage| outage.is_needed),
            });
            Some(PodBinding {
                pod: pod.identity.clone(),
                outage,
            })
        }
        // The record of a pod that is gone may have been replaced. A later registration may be that of another pod.
        (None, Some(PodBinding { pod, outage })) => {
            let mut outage = outage.filter(|one| one.phase == PodPhase::Gone);
            if let Some(outage) = outage.as_mut().filter(|_| candidate.has_reconnected) {
                outage.registered_at = candidate.origin.at;
            }
            Some(PodBinding {
                pod,
                outage: outage.filter(|one| candidate.origin.at <= one.registered_at),
            })
        }
        (None, None) => None,
    };
    if setting.is_empty() {
        return InstanceSetting::default();
    }
    setting
}

/// `None` if consumers and operators see no difference.
fn event_between(before: &InstanceSetting, after: &InstanceSetting) -> Option<InstanceEvent> {
    let phase_of = |setting: &InstanceSetting| setting.pod_outage().map(|outage| outage.phase);
    let event_of = |phase: Option<PodPhase>| match phase {
        None => InstanceEvent::PodInService,
        Some(PodPhase::Gone) => InstanceEvent::PodGone,
        Some(phase) if phase.is_ending() => InstanceEvent::PodTerminating,
        Some(_) => InstanceEvent::PodNotReady,
    };
    let event = event_of(phase_of(after));
    if event != event_of(phase_of(before)) {
        return Some(event);
    }
    let only_binding = InstanceSetting {
        pod: after.pod.clone(),
        ..before.clone()
    };
    (only_binding != *after || phase_of(before) != phase_of(after)).then_some(InstanceEvent::Changed)
}

impl State {
    /// The pod to which a registration at `host` belongs, and why.
    pub fn pod_claiming(&self, host: &str, origin: LeaseOrigin, application: &str) -> Option<(Pod, PodClaim)> {
        let pod = self.pod_at(host)?;
        let claim = pod.claim(origin, application)?;
        // The address may have changed hands since the records were last current.
        let failure = self.pod_api_failure(WATCH_FAILURE);
        if failure.is_some_and(|failure| origin.at > failure.since) {
            return None;
        }
        // If the pod's own requests are known to come directly, the same name from elsewhere is another cluster's pod.
        let is_outranked = || {
            self.registrant(host, &pod.identity)
                .is_some_and(|one| one.claim > claim)
        };
        (claim == PodClaim::BySource || !is_outranked()).then_some((pod, claim))
    }

    /// Whether [`CommandAction::BindPods`] would change an instance of the directory whose host `is_wanted`.
    pub fn has_outdated_pod_bindings(&self, directory: &ServiceDirectory, is_wanted: impl Fn(&str) -> bool) -> bool {
        self.candidates(directory, is_wanted).any(|candidate| {
            let before = self.setting_or_default(directory, &candidate.instance);
            let pod = self.pod_of_candidate(&candidate).map(|(pod, _)| pod);
            bound(before.clone(), pod.as_ref(), &candidate, self.at) != before
        })
    }

    /// The directories in which a pod takes an instance out of service.
    pub fn directories_with_pod_outages(&self) -> Vec<ServiceDirectory> {
        if !self.has_pods() {
            return Vec::new();
        }
        let mut directories = self.directories_with_settings();
        directories.retain(|directory| !self.pod_outages(directory).is_empty());
        directories
    }

    /// Binds the instances that a command concerns, except new ones: `process/follow.rs` binds those.
    pub(crate) fn follow_pods(
        &mut self,
        command: &Command,
        changes: &mut Vec<TreeChange>,
        start: usize,
        observers: &Observers,
    ) {
        if !self.has_pods() {
            return;
        }
        let (directory, candidates) = match &command.action {
            CommandAction::BindPods(directory) => (directory.clone(), self.candidates(directory, |_| true).collect()),
            CommandAction::SetInstance(write) => {
                let address = write.instance.address();
                let candidates = self.candidates(&write.directory, |host| host == address.host);
                (write.directory.clone(), candidates.collect())
            }
            // A new process can take over the registration of its predecessor without changing it.
            CommandAction::Register(registration) if registration.key.client.is_none() => {
                let key = &registration.key;
                let directory = ServiceDirectory::new(&key.namespace, &key.directory);
                let is_new = changes[start..].iter().any(|change| change.kind == ChangeKind::Created);
                let Some(address) = address_of_record(&registration.record).filter(|_| !is_new) else {
                    return;
                };
                let candidates = Vec::from_iter(self.candidates(&directory, |host| host == address.host));
                (directory, candidates)
            }
            _ => return self.report_disruptions(&changes[start..], observers),
        };
        for candidate in &candidates {
            self.bind_pod(&directory, candidate, changes, observers);
        }
    }

    pub(crate) fn bind_pod(
        &mut self,
        directory: &ServiceDirectory,
        candidate: &Candidate,
        changes: &mut Vec<TreeChange>,
        observers: &Observers,
    ) {
        let claimed = self.pod_of_candidate(candidate);
        if let Some((pod, claim)) = &claimed {
            self.note_registrant(directory, &candidate.instance, &pod.identity, *claim);
        }
        let pod = claimed.map(|(pod, _)| pod);
        let before = self.setting_or_default(directory, &candidate.instance);
        let after = bound(before.clone(), pod.as_ref(), candidate, self.at);
        if after == before {
            return;
        }
        self.replace_setting(directory, &candidate.instance, &after, changes);
        if let Some(event) = event_between(&before, &after) {
            let bound_to = before.pod.as_ref().map(|binding| &binding.pod);
            let identity = pod.as_ref().map(|pod| &pod.identity).or(bound_to);
            self.report_pod_event(directory, &candidate.instance, event, identity, observers);
        }
    }

    /// A member without quorum does not learn when a pod becomes ready, so its lists have all instances of unready pods.
    pub(crate) fn release_unready_pods(&mut self, changes: &mut Vec<TreeChange>) {
        for directory in self.directories_with_pod_outages() {
            for (instance, outage) in self.pod_outages(&directory) {
                if outage.phase.is_unready() {
                    self.set_pod_outage(&directory, &instance, None, changes);
                }
            }
            self.list_needed_pods(&directory, changes);
        }
    }

    pub(super) fn pod_outages(&self, directory: &ServiceDirectory) -> Vec<(InstanceKey, PodOutage)> {
        let outages = self.settings(directory).filter_map(|stored| {
            let setting = stored.setting.filter(|setting| setting.vacant_since.is_none())?;
            Some((stored.instance, setting.pod?.outage?))
        });
        outages.collect()
    }

    pub(super) fn set_pod_outage(
        &mut self,
        directory: &ServiceDirectory,
        instance: &InstanceKey,
        outage: Option<PodOutage>,
        changes: &mut Vec<TreeChange>,
    ) {
        let mut setting = self.setting_or_default(directory, instance);
        if let Some(binding) = &mut setting.pod {
            binding.outage = outage;
            self.replace_setting(directory, instance, &setting, changes);
        }
    }

    pub(crate) fn pod_of_candidate(&self, candidate: &Candidate) -> Option<(Pod, PodClaim)> {
        let address = candidate.instance.address();
        let claimed = self.pod_claiming(&address.host, candidate.origin, &candidate.application);
        claimed.filter(|(pod, _)| !(self.is_fork() && pod.phase.is_unready()))
    }

    fn candidates(
        &self,
        directory: &ServiceDirectory,
        is_wanted: impl Fn(&str) -> bool,
    ) -> impl Iterator<Item = Candidate> {
        let mut newest: BTreeMap<InstanceKey, Candidate> = BTreeMap::new();
        let entries = self.instances(directory).filter(|entry| {
            drain::applies_to(&directory.path) && entry.address(&directory.path).is_some_and(|at| is_wanted(&at.host))
        });
        for candidate in entries.filter_map(|entry| Candidate::of_entry(directory, &entry)) {
            let known = newest.get(&candidate.instance);
            if known.is_none_or(|known| known.origin.at <= candidate.origin.at) {
                newest.insert(candidate.instance.clone(), candidate);
            }
        }
        newest.into_values()
    }

    fn registrant(&self, host: &str, pod: &PodIdentity) -> Option<Registrant> {
        let stored = Registrant::load(self, &[host]).ok()??;
        Some(stored.value).filter(|registrant| registrant.uid == pod.uid)
    }

    fn note_registrant(
        &mut self,
        directory: &ServiceDirectory,
        instance: &InstanceKey,
        pod: &PodIdentity,
        claim: PodClaim,
    ) {
        let host = instance.address().host;
        if self.registrant(&host, pod).is_none_or(|known| known.claim < claim) {
            let registrant = Registrant {
                uid: pod.uid.clone(),
                claim,
                directory: directory.clone(),
                instance: instance.clone(),
            };
            // The name is not empty and there is no condition, so the write is not rejected.
            let _ = self.write_record(&registrant.put(&[&host]), &mut Vec::new());
        }
    }

    /// Kubernetes reports a kill after the process has lost its connection, so the instance is usually gone by then.
    fn report_disruptions(&self, changes: &[TreeChange], observers: &Observers) {
        for change in changes.iter().filter(|change| change.kind == ChangeKind::DataSet) {
            if let Some(host) = change.path.strip_prefix(Area::Pods.path_prefix())
                && let Ok(before) = Pod::from_bytes(&[host], change.data())
                && let Some(pod) = self.pod_at(host)
                && let Some(disruption) = pod.disruption.filter(|_| pod.disruption != before.disruption)
                && let Some(first) = self.registrant(host, &pod.identity)
            {
                let event = match disruption {
                    Disruption::OutOfMemory(_) => InstanceEvent::PodOutOfMemory,
                    Disruption::Evicted => InstanceEvent::PodEvicted,
                };
                self.report_pod_event(&first.directory, &first.instance, event, Some(&pod.identity), observers);
            }
        }
    }

    fn report_pod_event(
        &self,
        directory: &ServiceDirectory,
        instance: &InstanceKey,
        event: InstanceEvent,
        pod: Option<&PodIdentity>,
        observers: &Observers,
    ) {
        let change = InstanceChange {
            zxid: self.zxid,
            at: self.at,
            namespace: &directory.namespace,
            directory: &directory.path,
            address: instance.address(),
            variant: instance.variant(),
            event,
            origin: if self.is_fork() {
                ChangeOrigin::Provisional
            } else {
                ChangeOrigin::Log
            },
            is_superseded: false,
            identities: &[],
            account: None,
            pod,
        };
        observers.iter().for_each(|observer| observer.instance_changed(&change));
    }
}
