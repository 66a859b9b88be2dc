//! Starts and ends drains, and finds out when it is safe to stop a drained instance.
//!
//! ```text
//!  telling ── every subscriber has read the new list ─▶ applying ── the apply time has passed ─▶ safe
//! ```

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_member::panic_policy::Mutex;
use orana_member::unix_ms;
use orana_state::audit::{AuditedChange, describe_client};
use orana_state::system::RecordRef;
use orana_state::{InstanceAddress, RecordWrite, RefusalReason, ServiceDirectory, Zxid, drain};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::api::record_change;
use crate::governance::dry_run;
use crate::inventory::{ServiceKind, ServiceSummary, addresses, read_consumers};
use crate::members::MemberQuery;
use crate::paging::merge;
use crate::{AdminApi, ApiError, ApiRequest, ApiResult, ServiceSubscriber, monitor};

const MAX_WAIT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// After this time, the clients of a member that does not answer have moved to another one, and a process
/// without registrations does not reconnect any more.
const RECONNECT_MS: i64 = 60_000;
const MAX_LISTED_NAMES: usize = 20;
/// Each new drain changes this record, so that two of them cannot take the last two instances together.
const SEQUENCE: [&str; 1] = ["drain-sequence"];

/// A drain in the state. Times are milliseconds since 1970.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct DrainRecord {
    pub(crate) address: String,
    by: String,
    reason: String,
    until: Option<i64>,
    /// The start times of the processes with whose end the drain ends.
    processes: BTreeSet<i64>,
    directories: Vec<ServiceDirectory>,
    applications: BTreeSet<String>,
    apply_ms: i64,
    #[serde(skip)]
    created: Zxid,
    #[serde(skip)]
    pub(crate) changed: Zxid,
    #[serde(skip)]
    at: i64,
}

/// The observations of this member, by the command that has created the drain.
#[derive(Default)]
pub(crate) struct DrainProgress {
    told_at: Mutex<HashMap<Zxid, i64>>,
    process_seen_at: Mutex<HashMap<Zxid, i64>>,
}

impl DrainRecord {
    fn decode(record: RecordRef<'_>) -> DrainRecord {
        let (address, created, changed, at) = (
            record.name.to_owned(),
            record.created,
            record.changed,
            record.changed_at,
        );
        DrainRecord {
            address,
            created,
            changed,
            at,
            ..serde_json::from_slice(record.data).unwrap_or_default()
        }
    }

    pub(crate) fn all(api: &AdminApi) -> Vec<DrainRecord> {
        api.member
            .read(|state| state.records(&[drain::AREA]).map(DrainRecord::decode).collect())
    }

    fn find(api: &AdminApi, request: &ApiRequest) -> Result<DrainRecord, ApiError> {
        let address = addresses::parse(request, "address")?.to_string();
        let found = api
            .member
            .read(|state| state.record(&[drain::AREA, &address]).map(DrainRecord::decode));
        found
            .filter(|drain| drain.is_visible(request))
            .ok_or_else(|| ApiError::not_found(format!("`{address}` is not drained")))
    }

    pub(crate) fn is_visible(&self, request: &ApiRequest) -> bool {
        let sees = |directory: &ServiceDirectory| {
            let sees_application = |name| request.caller.sees(&directory.namespace, &format!("/services/{name}"));
            request.caller.sees(&directory.namespace, &directory.path) || self.applications.iter().all(sees_application)
        };
        request.caller.patterns().is_none() || (!self.directories.is_empty() && self.directories.iter().all(sees))
    }

    /// The change with the records that start or end this drain.
    pub(crate) async fn to_change(
        &self,
        api: &Arc<AdminApi>,
        records: Vec<RecordWrite>,
    ) -> Result<AuditedChange, ApiError> {
        let searched = Some(Zxid(api.revision()));
        let (services, address) = (api.services().await?, InstanceAddress::parse(&self.address));
        let found = services.iter().filter(|service| service.may_have(&address));
        let directories = found.map(|service| service.directory.clone()).collect();
        Ok(AuditedChange {
            drain_scope: drain::DrainScope { directories, searched },
            ..record_change(records)
        })
    }

    pub(crate) fn to_json(&self) -> Value {
        json!({
            "id": self.address,
            "address": self.address,
            "revision": self.created.0,
            "at": self.at,
            "until": self.until,
            "until_exit": !self.processes.is_empty(),
            "by": self.by,
            "reason": self.reason,
            "services": self.directories.len(),
        })
    }

    /// Asks all members for the subscribers. Returns their number, those with an old list, the number of
    /// silent members, and the time from which a stop is safe.
    async fn observe(&self, api: &AdminApi) -> (usize, Vec<ServiceSubscriber>, usize, Option<i64>) {
        let query = MemberQuery::Subscribers(self.directories.clone(), self.created.0);
        let (mut subscribers, silent) = api.ask_members::<ServiceSubscriber>(&query).await;
        // A client that polls may have asked several members. Its newest list counts.
        subscribers.sort_unstable_by(|one, other| other.cmp(one));
        subscribers.dedup_by_key(|subscriber| (subscriber.frontend, subscriber.address));
        let (total, now, mut told_at) = (subscribers.len(), unix_ms(), api.drains.told_at.lock());
        subscribers.retain(|subscriber| subscriber.revision < self.created.0);
        if !subscribers.is_empty() || (silent > 0 && now - self.at < RECONNECT_MS) {
            told_at.remove(&self.created);
            return (total, subscribers, silent, None);
        }
        (
            total,
            subscribers,
            silent,
            Some(*told_at.entry(self.created).or_insert(now) + self.apply_ms),
        )
    }

    pub(crate) async fn status(&self, api: &Arc<AdminApi>) -> ApiResult {
        let (total, behind, silent, safe_at) = self.observe(api).await;
        let directories = if behind.is_empty() {
            Vec::new()
        } else {
            self.directories.clone()
        };
        let consumers = api
            .blocking(move |api| {
                api.member.read(|state| {
                    directories
                        .iter()
                        .take(MAX_LISTED_NAMES)
                        .flat_map(|directory| read_consumers(state, directory))
                        .collect::<Vec<_>>()
                })
            })
            .await?;
        let describe = |subscriber: &ServiceSubscriber| {
            let consumer = consumers
                .iter()
                .find(|consumer| consumer.lease.is_some() && consumer.lease == subscriber.lease);
            json!({
                "client": subscriber.address.ip(),
                "frontend": subscriber.frontend,
                "application": consumer.map(|consumer| consumer.application()),
            })
        };
        let is_safe = safe_at.is_some_and(|at| at <= unix_ms());
        let missing: Vec<_> = behind.iter().take(MAX_LISTED_NAMES).map(describe).collect();
        let calls = monitor::calls_at(api, &self.address)
            .await
            .map_or("unknown".into(), Value::from);
        Ok(merge(
            self.to_json(),
            json!({
                "state": if is_safe { "safe" } else if safe_at.is_some() { "applying" } else { "telling" },
                "safe": is_safe,
                "safe_at": safe_at,
                "consumers": {"total": total, "told": total - behind.len(), "missing": missing},
                "silent_members": silent,
                "calls_last_minute": calls,
            }),
        ))
    }

    /// The reason why the drain is over at the time `now`.
    pub(crate) async fn end_reason(&self, api: &Arc<AdminApi>, now: i64) -> Result<Option<&'static str>, ApiError> {
        if self.until.is_some_and(|until| until <= now) {
            return Ok(Some("its time is over"));
        }
        if self.processes.is_empty() {
            return Ok(None);
        }
        let providers = addresses::providers_at(api, InstanceAddress::parse(&self.address)).await?;
        let mut seen_at = api.drains.process_seen_at.lock();
        let seen_at = seen_at.entry(self.created).or_insert(now);
        if providers
            .iter()
            .any(|(_, provider)| self.processes.contains(&provider.started_at()))
        {
            *seen_at = now;
            return Ok(None);
        }
        Ok((!providers.is_empty() || now - *seen_at > RECONNECT_MS).then_some("the process has ended"))
    }
}

impl DrainProgress {
    /// Observes the drains that no client asks about, and forgets those that have ended.
    pub(crate) async fn update(&self, api: &AdminApi, drains: &[DrainRecord]) {
        for times in [&self.told_at, &self.process_seen_at] {
            times
                .lock()
                .retain(|created, _| drains.iter().any(|drain| drain.created == *created));
        }
        for drain in drains {
            if !self.told_at.lock().contains_key(&drain.created) {
                drain.observe(api).await;
            }
        }
    }
}

pub(crate) async fn list(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let drains = DrainRecord::all(api)
        .into_iter()
        .filter(|drain| drain.is_visible(request) && request.search().occur_in(&drain.address));
    api.page_of(
        request,
        "drains",
        &drains.map(|drain| drain.to_json()).collect::<Vec<_>>(),
    )
}

pub(crate) async fn get(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let deadline = Instant::now() + request.duration("wait")?.unwrap_or_default().min(MAX_WAIT);
    loop {
        let drain = DrainRecord::find(api, request)?;
        if Instant::now() >= deadline
            || *api.stopping.borrow()
            || drain.observe(api).await.3.is_some_and(|safe_at| safe_at <= unix_ms())
        {
            return drain.status(api).await;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

pub(crate) async fn start(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    request.duration("wait")?;
    // Each round is lost only to another drain that has succeeded.
    loop {
        let sequence = api
            .member
            .read(|state| state.record(&SEQUENCE).map_or(Zxid(0), |record| record.changed));
        let drain = plan(api, request).await?;
        let record = RecordWrite::new(
            &[drain::AREA, &drain.address],
            Some(serde_json::to_vec(&drain).map_err(ApiError::internal)?),
        );
        let next = RecordWrite::new(&SEQUENCE, Some(Vec::new())).expecting(sequence);
        let change = drain.to_change(api, vec![record, next]).await?;
        match api.commit(request, "drain", &drain.address, change).await? {
            Err(RefusalReason::BadVersion) => {}
            Err(refusal) => return Err(refusal.into()),
            Ok(_) => {
                // Most subscribers read the new list within this time.
                tokio::time::sleep(POLL_INTERVAL).await;
                return get(api, request).await;
            }
        }
    }
}

async fn plan(api: &Arc<AdminApi>, request: &ApiRequest) -> Result<DrainRecord, ApiError> {
    let (target, is_forced, until_exit) = (
        addresses::parse(request, "address")?,
        request.flag("force")?,
        request.flag("until_exit")?,
    );
    let (until, providers) = (
        request.deadline("for")?,
        addresses::providers_at(api, target.clone()).await?,
    );
    if providers.is_empty() && (!is_forced || until_exit || request.caller.patterns().is_some()) {
        return Err(ApiError::not_found(format!(
            "no instance is registered at `{target}`; check the address, or use `force` to drain it in advance"
        )));
    }
    // A drain also hides the instances that register later, whichever service they have.
    let existing = api.member.read(|state| {
        state
            .record(&[drain::AREA, &target.to_string()])
            .map(DrainRecord::decode)
    });
    if request.caller.patterns().is_some()
        && (target.port == 0 || existing.as_ref().is_some_and(|drain| !drain.is_visible(request)))
    {
        let reason = "an account with patterns can drain only its own instances, as `HOST:PORT`";
        return Err(request
            .caller
            .refuse(
                "drain",
                &target.to_string(),
                orana_access::AccessDenied::Forbidden(reason.into()),
            )
            .into());
    }
    let existing = existing.unwrap_or_default();
    let (mut emptied, mut services) = (Vec::new(), Vec::new());
    for group in providers.chunk_by(|(one, _), (other, _)| one.id == other.id) {
        let service: &ServiceSummary = &group[0].0;
        service.check_change(&request.caller)?;
        let listed = group.iter().filter(|(_, provider)| provider.state == "ok").count();
        // A mapping outlives the providers of an interface, so it is no proof of another instance.
        emptied.extend((listed > 0 && listed + service.unconfirmed >= service.taking_calls).then_some(&*service.id));
        services.push(service);
    }
    if emptied.is_empty() && !is_forced {
        emptied = dry_run::stranded_without(&api.member.clone_state(), &services, &target, request).await?;
    }
    if !emptied.is_empty() && !is_forced {
        emptied.truncate(MAX_LISTED_NAMES);
        let detail = format!(
            "`{target}` is the last instance of {} that consumers can call; start or enable another one, or use `--force`",
            emptied.join(", ")
        );
        request.caller.refuse(
            "drain",
            &target.to_string(),
            orana_access::AccessDenied::Forbidden(detail.clone()),
        );
        return Err(ApiError::conflict(detail).with("services", emptied));
    }
    let apply_time = |kind| {
        if kind == ServiceKind::Plain {
            api.config.plain_apply_time
        } else {
            api.config.dubbo_apply_time
        }
    };
    let [user, _, client] = describe_client(request.caller.identities());
    Ok(DrainRecord {
        address: target.to_string(),
        by: if user.is_empty() { client } else { user }.to_owned(),
        reason: request.reason(),
        until,
        processes: providers
            .iter()
            .filter(|_| until_exit)
            .map(|(_, provider)| provider.started_at())
            .collect(),
        directories: Vec::from_iter(
            providers
                .iter()
                .map(|(service, _)| service.directory.clone())
                .chain(existing.directories)
                .collect::<BTreeSet<_>>(),
        ),
        applications: providers
            .iter()
            .map(|(_, provider)| provider.application().to_owned())
            .chain(existing.applications)
            .collect(),
        apply_ms: providers
            .iter()
            .map(|(_, provider)| apply_time(provider.kind).as_millis() as i64)
            .fold(existing.apply_ms, i64::max),
        ..DrainRecord::default()
    })
}

pub(crate) async fn end(api: &Arc<AdminApi>, request: &ApiRequest) -> ApiResult {
    let drain = DrainRecord::find(api, request)?;
    let removal = RecordWrite::new(&[drain::AREA, &drain.address], None);
    let change = drain.to_change(api, vec![removal]).await?;
    Ok(json!({
        "address": drain.address,
        "revision": api.commit(request, "end drain", &drain.address, change).await??.0,
    }))
}
