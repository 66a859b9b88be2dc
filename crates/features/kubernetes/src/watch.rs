//! The leader's loop that lists and watches pods, and fails open when the API server stops responding.
//!
//! A quiet cluster and a dead connection look the same, so each watch request lasts only a few seconds. Each new leader starts
//! with a list, because it must not write older pods than its predecessor has.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use orana_core::Timestamp;
use orana_kernel::SystemCaller;
use orana_member::wall_time;
use orana_state::Area;
use orana_state::pod::{GATE_FAILURE, Pod, PodApiFailure, PodPhase, WATCH_FAILURE};
use orana_transport::{ApiError, ApiResult};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::Kubernetes;
use crate::addresses::PodAddresses;
use crate::api::{PodApi, PodApiError, PodEvent};
use crate::object::PodObject;
use crate::record::ended;
use crate::sync::{PodWrites, bind_instances, delete_pods, rewrite_pods, set_failure};

const LEADER_CHECK_INTERVAL: Duration = Duration::from_millis(250);
const WATCH_DURATION: Duration = Duration::from_secs(10);
/// For a page of the list, the start of a watch, and its end beyond [`WATCH_DURATION`].
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// The shortest time between the starts of two attempts.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a list has failed. A list is expensive for an API server that is struggling.
const LIST_RETRY_INTERVAL: Duration = Duration::from_secs(3);
/// Without a response for this long, the records count as outdated.
const MAX_SILENCE: Duration = Duration::from_secs(15);
/// Without a response for this long, the instances of unready pods are listed again.
const UNREADY_RELEASE_TIME: Duration = Duration::from_mins(1);
/// How long the record of a pod that is gone stays, and how often such records are deleted.
const GONE_RETENTION: Duration = Duration::from_mins(5);
/// Caps the events that share one write.
const MAX_BATCH: usize = 500;

/// Why the watch has to start over.
enum WatchError {
    Api(PodApiError),
    /// Events have been lost, because this member cannot write.
    Write(ApiError),
}

/// The watch of one term as the leader.
struct PodWatch<'w> {
    feature: &'w Kubernetes,
    api: &'w dyn PodApi,
    system: &'w SystemCaller,
    /// The resource version up to which the records are current; `None` if the pods have to be listed.
    version: Option<String>,
    addresses: PodAddresses,
    /// The latest response, or the start of the term.
    heard: Instant,
    cleaned: Instant,
}

impl From<PodApiError> for WatchError {
    fn from(error: PodApiError) -> WatchError {
        WatchError::Api(error)
    }
}

impl From<ApiError> for WatchError {
    fn from(error: ApiError) -> WatchError {
        WatchError::Write(error)
    }
}

/// Limits the wait for the API server.
pub(crate) async fn in_time<T>(request: impl Future<Output = Result<T, PodApiError>>) -> Result<T, PodApiError> {
    timeout(RESPONSE_TIMEOUT, request)
        .await
        .unwrap_or_else(|_| Err(no_response()))
}

fn no_response() -> PodApiError {
    PodApiError::Failed("the API server does not respond".to_owned())
}

/// Whether an event is not newer than the `known` resource version. Versions that are no numbers cannot be compared.
fn is_repeated(version: &str, known: &str) -> bool {
    matches!((version.parse::<u64>(), known.parse::<u64>()), (Ok(version), Ok(known)) if version <= known)
}

/// Stops hiding anything, after the setting `kubernetes` has been removed.
async fn forget_pods(system: &SystemCaller) -> ApiResult<()> {
    let areas = [Area::Pods, Area::PodWatch];
    let has_records = |area| {
        system
            .member()
            .read(|state| state.record_names(area, &[]).next().is_some())
    };
    if !areas.into_iter().any(has_records) {
        return Ok(());
    }
    let unknown = |pod| Pod {
        phase: PodPhase::Unknown,
        ..pod
    };
    rewrite_pods(system, |_, pod| pod.phase.is_out_of_service().then(|| unknown(pod))).await?;
    delete_pods(system, |_| true).await?;
    set_failure(system, WATCH_FAILURE, None).await?;
    set_failure(system, GATE_FAILURE, None).await.map(drop)
}

impl Kubernetes {
    /// Runs until it is dropped.
    pub(crate) async fn follow_pods(self: Arc<Self>, system: SystemCaller) {
        loop {
            sleep(LEADER_CHECK_INTERVAL).await;
            if !self.kernel.members().is_in_charge() {
                continue;
            }
            let Some(api) = &self.api else {
                if let Err(error) = forget_pods(&system).await {
                    tracing::debug!(%error, "cannot remove the recorded pods; retrying");
                }
                continue;
            };
            let watch = PodWatch {
                feature: &self,
                api: api.as_ref(),
                system: &system,
                version: None,
                addresses: PodAddresses::default(),
                heard: Instant::now(),
                cleaned: Instant::now(),
            };
            tokio::select! {
                biased;
                () = self.lose_leadership() => self.gates.retain(|_| false),
                () = Box::pin(watch.run()) => {}
            }
        }
    }

    async fn lose_leadership(&self) {
        while self.kernel.members().is_in_charge() {
            sleep(LEADER_CHECK_INTERVAL).await;
        }
    }
}

impl PodWatch<'_> {
    async fn run(mut self) {
        loop {
            let mut next_attempt = Instant::now() + RETRY_INTERVAL;
            let outcome = match self.version.clone() {
                Some(version) => self.watch(version).await,
                None => self.list().await,
            };
            let outcome = match outcome {
                Ok(()) => self.delete_gone_pods().await,
                Err(WatchError::Write(error)) => Err(error),
                Err(WatchError::Api(error)) => {
                    if self.version.is_none() {
                        next_attempt = Instant::now() + LIST_RETRY_INTERVAL;
                    }
                    self.fail_open(error).await
                }
            };
            if let Err(error) = outcome {
                tracing::debug!(%error, "cannot record pods; listing them again");
                self.version = None;
            }
            sleep_until(next_attempt).await;
        }
    }

    async fn list(&mut self) -> Result<(), WatchError> {
        // The previous leader's last writes must be in the state, because pods are compared with it.
        self.feature.kernel.catch_up().await?;
        let listed_at = wall_time();
        self.addresses = PodAddresses::default();
        let mut token = None;
        let version = loop {
            let page = in_time(self.api.list(token)).await?;
            self.heard = Instant::now();
            let mut writes = PodWrites::default();
            for pod in &page.pods {
                self.observe(pod, pod.to_record(wall_time()), &mut writes);
            }
            writes.commit(self.system).await?;
            token = page.next;
            if token.is_none() {
                break page.version;
            }
        };
        self.feature.gates.retain(|uid| self.addresses.contains(uid));
        // During an outage, a VM or another cluster's pod may have taken over the address of a deleted pod.
        let failure = self.system.member().read(|state| state.pod_api_failure(WATCH_FAILURE));
        let gone_at = failure.map_or(listed_at, |failure| failure.since);
        let end_if_absent = |host: &str, pod: Pod| {
            let is_absent = pod.phase != PodPhase::Gone && !self.addresses.has_address(&pod.identity.uid, host);
            is_absent.then(|| ended(pod, gone_at))
        };
        rewrite_pods(self.system, end_if_absent).await?;
        if set_failure(self.system, WATCH_FAILURE, None).await? {
            tracing::info!("the Kubernetes API server responds again");
        }
        // This also completes the work of a leader that stopped between a write and its bindings.
        bind_instances(self.system, None).await?;
        self.version = Some(version);
        Ok(())
    }

    async fn watch(&mut self, version: String) -> Result<(), WatchError> {
        let deadline = Instant::now() + WATCH_DURATION + RESPONSE_TIMEOUT;
        let events = in_time(self.api.watch(version, WATCH_DURATION)).await?;
        let mut batches = events.ready_chunks(MAX_BATCH);
        // An event that has arrived is read even after the deadline, so a backlog is no timeout.
        while let Some(batch) = tokio::time::timeout_at(deadline, batches.next())
            .await
            .map_err(|_| no_response())?
        {
            let mut writes = PodWrites::default();
            let outcome = batch.into_iter().try_for_each(|event| {
                self.note(event?, &mut writes);
                Ok::<(), PodApiError>(())
            });
            writes.commit(self.system).await?;
            outcome?;
        }
        self.heard = Instant::now();
        Ok(())
    }

    fn note(&mut self, event: PodEvent, writes: &mut PodWrites) {
        let now = wall_time();
        self.heard = Instant::now();
        let version = match &event {
            PodEvent::Changed(pod) | PodEvent::Deleted(pod) => pod.version(),
            PodEvent::Bookmark(version) => version,
        };
        if self.version.as_ref().is_some_and(|known| is_repeated(version, known)) {
            return;
        }
        self.version = Some(version.to_owned());
        match &event {
            PodEvent::Changed(pod) => self.observe(pod, pod.to_record(now), writes),
            PodEvent::Deleted(pod) => self.observe(pod, ended(pod.to_record(now), now), writes),
            PodEvent::Bookmark(_) => {}
        }
    }

    fn observe(&mut self, pod: &PodObject, record: Pod, writes: &mut PodWrites) {
        self.feature.gates.observe(pod, &record);
        let mut addresses = Vec::from_iter(pod.addresses());
        for address in addresses.iter().filter(|_| !pod.uses_host_network()) {
            writes.add(self.system, address.to_string(), record.clone());
        }
        if record.phase == PodPhase::Gone {
            addresses.clear();
        }
        for address in self.addresses.replace(pod.uid(), &addresses) {
            writes.release(self.system, address.to_string(), pod.uid(), wall_time());
        }
    }

    async fn delete_gone_pods(&mut self) -> ApiResult<()> {
        if self.cleaned.elapsed() < GONE_RETENTION {
            return Ok(());
        }
        self.cleaned = Instant::now();
        let oldest = wall_time() - GONE_RETENTION;
        delete_pods(self.system, |pod| pod.until.is_some_and(|until| until < oldest)).await
    }

    async fn fail_open(&mut self, error: PodApiError) -> ApiResult<()> {
        let silence = self.heard.elapsed();
        if error == PodApiError::Outdated {
            self.version = None;
        }
        let recorded = self.system.member().read(|state| state.pod_api_failure(WATCH_FAILURE));
        if recorded.is_none() && silence < MAX_SILENCE {
            return Ok(());
        }
        // Only a list restores the pods that are released below.
        self.version = None;
        let since: Timestamp = recorded.map_or(wall_time() - silence, |failure| failure.since);
        let reason = error.to_string();
        if set_failure(self.system, WATCH_FAILURE, Some(PodApiFailure { since, reason })).await? {
            tracing::warn!(%error, "cannot watch Kubernetes pods; no further instance is hidden until that works again");
            bind_instances(self.system, None).await?;
        }
        if wall_time() - since < UNREADY_RELEASE_TIME {
            return Ok(());
        }
        let unknown = |pod| Pod {
            phase: PodPhase::Unknown,
            ..pod
        };
        rewrite_pods(self.system, |_, pod| pod.phase.is_unready().then(|| unknown(pod))).await
    }
}
