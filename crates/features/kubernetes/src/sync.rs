//! Writes pods to the state, and then binds the instances at their addresses.
//!
//! An instance that registers after its pod's record was written binds itself, and an earlier one is in the view that is taken
//! after the write. So none is missed, whenever it registers.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use futures_util::future::join_all;
use orana_catalog::{Instance, UnrestrictedView};
use orana_core::Timestamp;
use orana_kernel::{SystemCaller, record_change as change_of_records};
use orana_member::simulation::{Bug, has_bug};
use orana_state::pod::{Pod, PodApiFailure};
use orana_state::{Area, CommandAction, Record, RecordWrite, ServiceDirectory};
use orana_transport::{ApiError, ApiResult};

use crate::record::{RecordChange, ended, record_change};

const MAX_WRITES_PER_COMMAND: usize = 500;

/// The records that a batch of pods changes, by IP address.
#[derive(Default)]
pub(crate) struct PodWrites {
    /// The pods that others replace. Their instances are bound first, because that needs their records.
    ended: BTreeMap<String, Pod>,
    latest: BTreeMap<String, Pod>,
}

impl PodWrites {
    /// Notes that `seen` has the address `host`. A later call wins.
    pub(crate) fn add(&mut self, system: &SystemCaller, host: String, seen: Pod) {
        match record_change(self.pod_at(system, &host).as_ref(), seen) {
            RecordChange::Keep => {}
            RecordChange::Write(pod) => {
                let is_replaced = |earlier: &Pod| earlier.identity.uid != pod.identity.uid;
                if let Some(earlier) = self.latest.insert(host.clone(), pod.clone()).filter(is_replaced) {
                    self.ended.entry(host).or_insert(earlier);
                }
            }
            RecordChange::Replace { ended, successor } => {
                self.ended.entry(host.clone()).or_insert(*ended);
                self.latest.insert(host, successor);
            }
        }
    }

    /// Notes that the pod with this `uid` no longer has the address `host`.
    pub(crate) fn release(&mut self, system: &SystemCaller, host: String, uid: &str, now: Timestamp) {
        let own = self.pod_at(system, &host).filter(|pod| pod.identity.uid == uid);
        if let Some(pod) = own.filter(|_| !has_bug(Bug::ForgottenPod)) {
            self.add(system, host, ended(pod, now));
        }
    }

    fn pod_at(&self, system: &SystemCaller, host: &str) -> Option<Pod> {
        let pending = self.latest.get(host).cloned();
        pending.or_else(|| system.member().read(|state| state.pod_at(host)))
    }

    pub(crate) async fn commit(self, system: &SystemCaller) -> ApiResult<()> {
        write_pods(system, self.ended).await?;
        write_pods(system, self.latest).await
    }
}

async fn write_pods(system: &SystemCaller, pods: BTreeMap<String, Pod>) -> ApiResult<()> {
    if pods.is_empty() {
        return Ok(());
    }
    write_records(system, pods.iter().map(|(host, pod)| pod.put(&[host])).collect()).await?;
    bind_instances(system, Some(pods.into_keys().collect())).await
}

async fn write_records(system: &SystemCaller, writes: Vec<RecordWrite>) -> ApiResult<()> {
    for batch in writes.chunks(MAX_WRITES_PER_COMMAND) {
        let change = Box::new(change_of_records(batch));
        system.propose(CommandAction::Audited(change)).await?.result?;
    }
    Ok(())
}

/// Replaces each recorded pod for which `change`, given its address, returns a new one.
pub(crate) async fn rewrite_pods(system: &SystemCaller, change: impl Fn(&str, Pod) -> Option<Pod>) -> ApiResult<()> {
    let state = system.member().clone_state();
    let hosts = state.record_names(Area::Pods, &[]);
    let changed = hosts.filter_map(|host| Some((host.to_owned(), change(host, state.pod_at(host)?)?)));
    let changed = BTreeMap::from_iter(changed);
    drop(state);
    write_pods(system, changed).await
}

/// Deletes the records of the pods that are `is_obsolete`. The bindings of their instances stay.
pub(crate) async fn delete_pods(system: &SystemCaller, is_obsolete: impl Fn(&Pod) -> bool) -> ApiResult<()> {
    let state = system.member().clone_state();
    let mut deletions = Vec::new();
    for host in state.record_names(Area::Pods, &[]) {
        if state.pod_at(host).is_none_or(|pod| is_obsolete(&pod)) {
            let areas = [Area::PodRegistrants, Area::Pods].into_iter();
            let stored = areas.filter(|area| state.record(*area, &[host]).is_some());
            deletions.extend(stored.map(|area| RecordWrite::new(area, &[host], None)));
        }
    }
    drop(state);
    write_records(system, deletions).await
}

/// Records a failure, or its end. A failure that continues keeps its start. Returns whether anything has changed.
pub(crate) async fn set_failure(system: &SystemCaller, key: &str, failure: Option<PodApiFailure>) -> ApiResult<bool> {
    let write = match (system.member().read(|state| state.pod_api_failure(key)), failure) {
        (None, Some(failure)) => failure.put(&[key]),
        (Some(_), None) => PodApiFailure::delete(&[key]),
        _ => return Ok(false),
    };
    write_records(system, vec![write]).await?;
    Ok(true)
}

/// Brings the bindings of the instances at these hosts up to date; `None` stands for all hosts.
pub(crate) async fn bind_instances(system: &SystemCaller, hosts: Option<HashSet<String>>) -> ApiResult<()> {
    let view = system.view().await?;
    let search = orana_member::panic_policy::spawn_blocking(move || outdated_directories(&view, hosts.as_ref()));
    let directories = search
        .await
        .map_err(|_| ApiError::unavailable("the server is stopping"))?;
    let commands = directories.into_iter().map(CommandAction::BindPods);
    for outcome in join_all(commands.map(|command| system.propose(command))).await {
        outcome?.result?;
    }
    Ok(())
}

fn outdated_directories(view: &UnrestrictedView, hosts: Option<&HashSet<String>>) -> BTreeSet<ServiceDirectory> {
    let is_wanted = |host: &str| hosts.is_none_or(|hosts| hosts.contains(host));
    let is_at_host = |instance: &Instance| is_wanted(&instance.address.host);
    let services = view
        .services()
        .filter(|service| service.instances.iter().any(is_at_host));
    let mut directories = BTreeSet::from_iter(services.map(|service| service.id.directory().clone()));
    directories.retain(|directory| view.state().has_outdated_pod_bindings(directory, is_wanted));
    directories
}
