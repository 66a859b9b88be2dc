//! The leader's loop that sends messages. Each target has at most one request in flight, so a dead receiver delays neither
//! the other targets nor anything else.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use orana_api::ProblemCode;
use orana_api::client::{ConnectionMode, HttpClient, HttpSettings};
use orana_api::problems::ProblemSeverity;
use orana_api::webhooks::WebhookDelivery;
use orana_core::{NamespaceId, Revision};
use orana_kernel::audit::{is_routine, namespaces_of};
use orana_kernel::{Blocking, SystemCaller, record_change};
use orana_member::wall_time;
use orana_state::audit::AuditEntry;
use orana_state::drain::WHOLE_SITE;
use orana_state::{CommandAction, Record};
use orana_tls::{TlsClient, TlsClientFiles};
use orana_transport::{ApiError, ApiResult, shorten};
use tokio::time::MissedTickBehavior;

use super::format::{MessageBudget, OutgoingMessage, build_request, check_response};
use super::plan::{Notification, NotificationKind, ProblemHistory, WebhookProgress};
use super::{DeliveryHistory, WebhookTarget, unknown_webhook};
use crate::Diagnostics;
use crate::events::type_of_change;
use crate::inventory::problems::short_hash;

/// A target gets at most one message in each round. DingTalk blocks a robot that sends more than 20 in a minute.
const ROUND_INTERVAL: Duration = Duration::from_secs(5);
const MAX_RETRY_DELAY: Duration = Duration::from_mins(5);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_RESPONSE_BYTES: usize = 64 << 10;
/// Of the audit log, for one target in one round.
const MAX_SCANNED_ENTRIES: usize = 1_000;

/// What the leader keeps in memory about a target.
#[derive(Clone, Copy, Default)]
struct Schedule {
    /// The audit log has nothing new for the target up to this revision.
    scanned: Revision,
    failures: u32,
    retry_at: Option<Instant>,
}

/// A message, with the progress to store once the receiver has accepted it.
struct PlannedMessage {
    target: WebhookTarget,
    message: OutgoingMessage,
    progress: WebhookProgress,
    /// The stored progress that the plan starts from.
    previous: (WebhookProgress, Revision),
}

fn retry_delay(failures: u32) -> Duration {
    (ROUND_INTERVAL * 2u32.pow(failures.saturating_sub(1).min(8))).min(MAX_RETRY_DELAY)
}

/// The namespaces that a change concerns, for a target that is limited to `wanted`. A drain often names none.
fn concerned_namespaces(entry: &AuditEntry, system: &SystemCaller, wanted: &[NamespaceId]) -> Vec<NamespaceId> {
    match entry.note.event.drain().filter(|drain| drain.namespace.is_none()) {
        None => namespaces_of(entry).into_iter().map(NamespaceId::from_stored).collect(),
        Some(drain) if drain.address == WHOLE_SITE => wanted.to_vec(),
        Some(drain) => {
            let drained = system.drained_namespaces(&drain.address, entry.zxid).into_iter();
            drained
                .filter(|name| wanted.is_empty() || wanted.contains(name))
                .collect()
        }
    }
}

/// The changes after the revision in `progress`, which advances. They name what changed, but have no content and no reason.
fn take_changes(
    system: &SystemCaller,
    progress: &mut WebhookProgress,
    namespaces: &[NamespaceId],
    budget: &mut MessageBudget,
) -> Vec<Notification> {
    let mut changes = Vec::new();
    let (entries, _) = system.records().audit_log_after(progress.revision, MAX_SCANNED_ENTRIES);
    for entry in entries {
        let previous = std::mem::replace(&mut progress.revision, entry.zxid);
        if type_of_change(&entry).is_none() || is_routine(&entry) {
            continue;
        }
        let event = &entry.note.event;
        // A rule URL can have parameters that are secret.
        let subject = match event.routing_changes().first() {
            Some(change) => change.interface.clone(),
            None => event.subject(),
        };
        let author = [&entry.user, &entry.address].into_iter().find(|name| !name.is_empty());
        let author = author.map_or("Orana", String::as_str);
        let change = Notification {
            kind: NotificationKind::Change,
            id: entry.zxid.to_string(),
            severity: ProblemSeverity::Info,
            namespaces: concerned_namespaces(&entry, system, namespaces),
            summary: shorten(&format!("{} {subject}, by {author}", event.action())),
            at: Some(entry.at),
        };
        if !change.is_within(namespaces) {
            continue;
        }
        if !budget.admits(&change) {
            progress.revision = previous;
            break;
        }
        changes.push(change);
    }
    changes
}

fn plan_message(
    system: &SystemCaller,
    name: &str,
    history: &ProblemHistory,
    scanned: Revision,
) -> ApiResult<PlannedMessage> {
    let records = system.records();
    let target = WebhookTarget::read(&records, name)?;
    let stored = records
        .get::<WebhookProgress>(&[name])?
        .ok_or_else(|| unknown_webhook(name))?;
    let mut progress = stored.value.clone();
    progress.revision = progress.revision.max(scanned);
    let mut budget = MessageBudget::new(target.format);
    let mut notifications = progress.advance(history, &target.namespaces, &mut budget);
    if target.changes {
        notifications.extend(take_changes(system, &mut progress, &target.namespaces, &mut budget));
    }
    // A retry keeps its ID, even on a new leader, unless it has more to report.
    let mut identity = vec![
        name.to_owned(),
        stored.value.sequence.to_string(),
        stored.created.to_string(),
    ];
    identity.extend(notifications.iter().map(|one| format!("{:?} {}", one.kind, one.id)));
    progress.sequence += 1;
    Ok(PlannedMessage {
        target,
        message: OutgoingMessage {
            id: format!("msg_{}", short_hash(&identity)),
            notifications,
        },
        progress,
        previous: (stored.value, stored.changed),
    })
}

/// Sends one request. Redirects are not followed, and no error contains the URL.
pub(super) async fn deliver(target: &WebhookTarget, message: &OutgoingMessage) -> WebhookDelivery {
    let at = wall_time();
    let attempt = async {
        let needs_tls = std::iter::once(&target.url)
            .chain(&target.proxy)
            .any(|url| url.expose().starts_with("https:"));
        let tls = needs_tls.then(|| TlsClient::load(&TlsClientFiles::default()));
        let client = HttpClient::new(HttpSettings {
            tls: tls.transpose().map_err(|error| error.to_string())?,
            connections: ConnectionMode::OnePerRequest,
            proxy: target.proxy.clone(),
            ..HttpSettings::new(RESPONSE_TIMEOUT, MAX_RESPONSE_BYTES)
        });
        let request = build_request(target, message, at).map_err(|error| error.to_string())?;
        let response = client.send(request.map(Into::into)).await;
        let response = response.map_err(|error| format!("cannot reach the receiver: {error}"))?;
        check_response(target.format, target.url.expose(), response.status(), response.body())
    };
    WebhookDelivery {
        id: message.id.clone(),
        at,
        notifications: message.notifications.len(),
        error: attempt.await.err(),
    }
}

fn sends_webhooks(system: &SystemCaller) -> bool {
    let member = system.member();
    member.is_leader() && member.has_quorum() && system.records().entries::<WebhookTarget>().next().is_some()
}

impl Diagnostics {
    /// Runs until it is dropped. Without targets, or at a follower, it only waits.
    pub(crate) async fn send_webhooks(self: Arc<Self>, system: SystemCaller) {
        loop {
            tokio::time::sleep(ROUND_INTERVAL).await;
            if sends_webhooks(&system) {
                Box::pin(self.send_while_leading(&system)).await;
            }
        }
    }

    async fn send_while_leading(self: &Arc<Self>, system: &SystemCaller) {
        let mut history = Arc::new(ProblemHistory::default());
        // `None` while a request is in flight.
        let mut schedules: BTreeMap<String, Option<Schedule>> = BTreeMap::new();
        let mut in_flight = FuturesUnordered::new();
        let mut rounds = tokio::time::interval(ROUND_INTERVAL);
        rounds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while sends_webhooks(system) {
            tokio::select! {
                biased;
                Some((name, schedule)) = in_flight.next() => {
                    schedules.insert(name, Some(schedule));
                    continue;
                }
                _ = rounds.tick() => {}
            }
            match self.problem_report(system.viewer(), None).await {
                Ok(report) => Arc::make_mut(&mut history).add_round(&report.separate, &report.muted, &report.accounts),
                Err(error) => tracing::debug!(%error, "cannot collect the problems for webhooks; retrying"),
            }
            let names = WebhookTarget::names(&system.records());
            schedules.retain(|name, schedule| names.contains(name) || schedule.is_none());
            for name in names {
                let schedule = schedules.entry(name.clone()).or_insert(Some(Schedule::default()));
                let is_due = |schedule: &mut Schedule| schedule.retry_at.is_none_or(|at| at <= Instant::now());
                if let Some(schedule) = schedule.take_if(is_due) {
                    in_flight.push(self.serve_target(system, name, history.clone(), schedule));
                }
            }
        }
    }

    async fn serve_target(
        self: &Arc<Self>,
        system: &SystemCaller,
        name: String,
        history: Arc<ProblemHistory>,
        schedule: Schedule,
    ) -> (String, Schedule) {
        let schedule = match self.notify_target(system, &name, history, schedule.scanned).await {
            Ok(scanned) => Schedule {
                scanned,
                ..Schedule::default()
            },
            Err(error) => {
                let failures = schedule.failures + 1;
                if failures == 1 {
                    tracing::warn!(webhook = name, %error, "cannot notify a webhook; retrying");
                }
                Schedule {
                    failures,
                    retry_at: Some(Instant::now() + retry_delay(failures)),
                    ..schedule
                }
            }
        };
        (name, schedule)
    }

    /// Sends what is new for a target. Returns the revision up to which it needs nothing more from the audit log.
    async fn notify_target(
        self: &Arc<Self>,
        system: &SystemCaller,
        name: &str,
        history: Arc<ProblemHistory>,
        scanned: Revision,
    ) -> ApiResult<Revision> {
        let (planner, owned_name) = (system.clone(), name.to_owned());
        let plan = move |_: &Diagnostics| plan_message(&planner, &owned_name, &history, scanned);
        let planned = self.blocking(plan).await?;
        if planned.message.notifications.is_empty() {
            return Ok(planned.progress.revision);
        }
        let delivery = deliver(&planned.target, &planned.message).await;
        let (previous, changed) = planned.previous;
        let progress = if delivery.error.is_none() {
            planned.progress
        } else {
            previous
        };
        let deliveries = DeliveryHistory::read(&system.records(), name)?.value;
        // The condition keeps both records from coming back after the target was deleted.
        let writes = vec![
            progress.put(&[name]).expecting(changed),
            deliveries.with(delivery.clone()).put(&[name]),
        ];
        system
            .propose(CommandAction::Audited(record_change(writes).into()))
            .await?
            .result?;
        match delivery.error {
            None => Ok(progress.revision),
            Some(error) => Err(ApiError::new(ProblemCode::BadGateway, error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_retry_delay_doubles_up_to_five_minutes() {
        for (case, failures, seconds) in [
            ("the first retry waits one round", 1, 5),
            ("the second one twice as long", 2, 10),
            ("the last delay below the limit", 6, 160),
            ("the limit", 7, 300),
            ("a receiver that never returns", u32::MAX, 300),
        ] {
            assert_eq!(retry_delay(failures), Duration::from_secs(seconds), "{case}");
        }
    }
}
