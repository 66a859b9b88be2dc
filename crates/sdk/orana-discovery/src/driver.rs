//! The task that runs a registry or a config center: executes the steps of the reconciler and
//! stops with the last handle. All decisions are made in other modules.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use orana_core::ServiceUrl;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, sleep_until, timeout};

use crate::backend::ConnectionStatus;
use crate::error::{RegistryError, RegistryErrorKind};
use crate::item_table::{ItemProgress, ItemTable};
use crate::outage_log::OutageLog;
use crate::policy_state::{PolicyState, ProductPolicy};
use crate::reconciler::{ReconcileAction, ReconcileStep, StepDecision, StepOutcome};

/// Timeout for pending unregistrations at shutdown, and for closing the backend.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
/// A watch that ends sooner is restarted with a delay.
const MIN_STREAM_LIFETIME: Duration = Duration::from_secs(1);

/// The output of a task.
pub(crate) enum TaskOutput {
    /// The result of a step.
    Step(Result<(), RegistryError>),
    /// A watch has ended. Its step was already reported as successful when it started.
    Stream { lasted: bool },
    /// The registry lacks a URL. Its step was already reported as successful.
    Removed,
}

type RunningSteps = HashMap<tokio::task::Id, ReconcileStep>;

impl TaskOutput {
    /// The end of a watch that began at `start`.
    pub(crate) fn stream_closed(start: Instant) -> TaskOutput {
        TaskOutput::Stream {
            lasted: start.elapsed() >= MIN_STREAM_LIFETIME,
        }
    }
}

/// Runs until the product is closed.
pub(crate) async fn run<P: ProductPolicy>(shared: Arc<PolicyState<P>>) {
    let mut status = shared.connection_status.clone();
    status.mark_changed();
    let mut backend_alive = true;
    let mut outage_log = OutageLog::default();
    // An application can do a lot between creating a registry and running its tasks. The driver could not have
    // connected before now.
    shared.state.lock().disconnected_since = Some(Instant::now());
    let mut tasks = JoinSet::new();
    let mut steps = RunningSteps::new();
    let background = tokio::spawn(P::run_background(Arc::clone(&shared)));
    while !shared.state.lock().closing {
        let wake = start_due_steps(&shared, &mut tasks, &mut steps);
        tokio::select! {
            changed = status.changed(), if backend_alive => {
                backend_alive = changed.is_ok();
                let current = match backend_alive {
                    true => status.borrow_and_update().clone(),
                    false => ConnectionStatus::Disconnected { reason: "the backend has stopped".into() },
                };
                connection_changed(&shared, &mut outage_log, &current);
            }
            Some(ended) = tasks.join_next_with_id() => task_finished(&shared, &mut steps, ended),
            () = shared.wakeup.notified() => {}
            () = sleep_until(wake.unwrap_or_else(Instant::now)), if wake.is_some() => {}
        }
    }
    let _ = timeout(SHUTDOWN_TIMEOUT, drain_unregistrations(&shared, &mut tasks, &mut steps)).await;
    tasks.shutdown().await;
    background.abort();
    let _ = background.await;
    P::flush(&shared).await;
    if timeout(SHUTDOWN_TIMEOUT, shared.policy.close()).await.is_err() {
        let address = &*shared.address;
        tracing::warn!(
            address,
            "{} connection did not close within {SHUTDOWN_TIMEOUT:?}",
            P::PRODUCT
        );
    }
    // Subscribers learn that no notification will follow.
    shared.state.lock().watches = ItemTable::default();
    shared.state.lock().registrations = ItemTable::default();
    shared.driver_stopped.send_replace(true);
}

/// Starts all due steps. Returns the time of the next one.
fn start_due_steps<P: ProductPolicy>(
    shared: &Arc<PolicyState<P>>,
    tasks: &mut JoinSet<TaskOutput>,
    steps: &mut RunningSteps,
) -> Option<Instant> {
    let mut state = shared.state.lock();
    let now = Instant::now();
    while let Some(step) = state.reconciler.next_step(now) {
        let task = if step.action == ReconcileAction::Watch {
            let Some(watch) = state.watches.get(step.item) else {
                continue;
            };
            let reader = tasks.spawn(P::watch(Arc::clone(shared), Arc::clone(watch), step));
            state.watches.set_reader(step.item, reader.clone());
            reader
        } else {
            let Some(registration) = state.registrations.get(step.item) else {
                continue;
            };
            let url = registration.key.clone();
            let task = tasks.spawn(change_registration(Arc::clone(shared), url, step));
            if step.action == ReconcileAction::Register {
                state.registrations.set_reader(step.item, task.clone());
            }
            task
        };
        steps.insert(task.id(), step);
    }
    // Steps can be unnecessary because the item is already gone; drop its data too.
    let wake = state.reconciler.next_wakeup();
    let gone: Vec<_> = state.reconciler.take_removed();
    gone.into_iter().for_each(|item| state.remove(item));
    wake
}

/// Runs the step of a registration. The task of a dynamic URL then stays until the registry lacks the URL. A
/// persistent URL belongs to the operators, who may delete it.
async fn change_registration<P: ProductPolicy>(
    shared: Arc<PolicyState<P>>,
    url: ServiceUrl,
    step: ReconcileStep,
) -> TaskOutput {
    let change = shared.policy.change_registration(&url, step.action);
    let outcome = shared.with_timeout(change).await;
    if outcome.is_err() || step.action != ReconcileAction::Register || !url.flag_or("dynamic", true) {
        return TaskOutput::Step(outcome);
    }
    step_finished(&shared, step, outcome);
    // The reconciler can start another step now.
    shared.wakeup.notify_one();
    shared.policy.wait_removed(&url).await;
    TaskOutput::Removed
}

/// Reports a change of the connection to the reconciler.
fn connection_changed<P: ProductPolicy>(
    shared: &PolicyState<P>,
    outage_log: &mut OutageLog,
    status: &ConnectionStatus,
) {
    let (address, product) = (&*shared.address, P::PRODUCT);
    let should_log = outage_log.should_log(status);
    match status {
        ConnectionStatus::Connected { epoch } => tracing::info!(address, epoch, "{product} connected"),
        ConnectionStatus::Connecting => tracing::debug!(address, "connecting to the {product}"),
        ConnectionStatus::Disconnected { .. } | ConnectionStatus::Rejected { .. } if should_log => {
            tracing::warn!(
                address,
                ?status,
                "{product} unavailable, reconnecting; the last known state stays in effect"
            );
        }
        ConnectionStatus::Disconnected { .. } | ConnectionStatus::Rejected { .. } => {
            tracing::debug!(address, ?status, "{product} still unavailable");
        }
    }
    let mut state = shared.state.lock();
    let (now, epoch) = (Instant::now(), status.epoch());
    let same_session = epoch.is_some() && state.session == epoch;
    match epoch {
        Some(_) => (state.disconnected_since, state.session) = (None, epoch),
        None => {
            state.disconnected_since.get_or_insert(now);
        }
    }
    for watch in state.watches.items() {
        P::connection_changed(&watch.value, epoch, same_session, now);
    }
    state.reconciler.connection_changed(epoch, now);
}

/// Reports the end of a task to the reconciler.
fn task_finished<P: ProductPolicy>(
    shared: &PolicyState<P>,
    steps: &mut RunningSteps,
    ended: Result<(tokio::task::Id, TaskOutput), JoinError>,
) {
    let (id, ended) = match ended {
        Ok(ended) => ended,
        // A panic in a backend counts as a failed step. An aborted task was already reported.
        Err(error) if error.is_panic() => {
            let message = "the backend panicked, please report this bug";
            (
                error.id(),
                TaskOutput::Step(Err(shared.error(RegistryErrorKind::Failed, message))),
            )
        }
        Err(error) => {
            steps.remove(&error.id());
            return;
        }
    };
    let Some(step) = steps.remove(&id) else { return };
    match ended {
        TaskOutput::Step(outcome) => step_finished(shared, step, outcome),
        TaskOutput::Removed => registration_removed(shared, step),
        TaskOutput::Stream { lasted } => {
            let mut state = shared.state.lock();
            let now = Instant::now();
            state.reconciler.stream_closed(step, lasted, now, fastrand::f64());
            if let Some(watch) = state.watches.get(step.item) {
                P::watch_ended(&watch.value, now);
                watch.progress.send_replace(ItemProgress::Pending);
            }
        }
    }
}

/// Reports to the reconciler that the registry lacks a URL.
fn registration_removed<P: ProductPolicy>(shared: &PolicyState<P>, step: ReconcileStep) {
    // The reconciler may not know yet that the URL has ended with its session.
    let epoch = shared.connection_status.borrow().epoch();
    if epoch.is_some_and(|epoch| epoch != step.epoch) {
        return;
    }
    let mut state = shared.state.lock();
    let restored = state
        .reconciler
        .registration_removed(step, Instant::now(), fastrand::f64());
    if let (Some(delay), Some(registration)) = (restored, state.registrations.get(step.item)) {
        registration.progress.send_replace(ItemProgress::Pending);
        tracing::warn!(
            address = &*shared.address,
            url = %registration.key,
            "another client has removed a registration of this application; registering it again in {delay:.1?}"
        );
    }
}

/// Reports the result of a step to the reconciler and to waiting callers.
pub(crate) fn step_finished<P: ProductPolicy>(
    shared: &PolicyState<P>,
    step: ReconcileStep,
    outcome: Result<(), RegistryError>,
) {
    let step_outcome = match &outcome {
        Ok(()) => StepOutcome::Succeeded,
        Err(error) if error.retryable() || error.kind() == RegistryErrorKind::Rejected => StepOutcome::Failed,
        Err(_) => StepOutcome::Impossible,
    };
    let (decision, item, error, repeated) = {
        let mut state = shared.state.lock();
        let decision = state
            .reconciler
            .step_finished(step, step_outcome, Instant::now(), fastrand::f64());
        let progress = match (decision, &outcome) {
            (StepDecision::Stale, _) => return,
            (StepDecision::Removed, _) => {
                state.remove(step.item);
                return;
            }
            (StepDecision::Settled, Ok(())) => ItemProgress::Settled,
            (_, Ok(())) => ItemProgress::Pending,
            (_, Err(error)) => ItemProgress::Failed {
                error: error.clone(),
                will_retry: decision != StepDecision::GivenUp,
            },
        };
        let Some((item, known)) = state.progress(step.item) else {
            return;
        };
        let repeated = *known.borrow() == progress;
        known.send_replace(progress);
        match outcome {
            Ok(()) => return,
            Err(error) => (decision, item.to_string(), error, repeated),
        }
    };
    let action = match step.action {
        ReconcileAction::Register => "registration",
        ReconcileAction::Unregister => "unregistration",
        ReconcileAction::Watch => "subscription",
    };
    let next = match decision {
        StepDecision::GivenUp => "next attempt in the next session",
        _ => "retrying",
    };
    if repeated {
        tracing::debug!(item, %error, "{action} failed, {next}");
    } else {
        shared.log_failure(&format!("{action} failed, {next}"), &item, &error);
    }
}

/// Finishes pending unregistrations of URLs that would outlive the session.
async fn drain_unregistrations<P: ProductPolicy>(
    shared: &Arc<PolicyState<P>>,
    tasks: &mut JoinSet<TaskOutput>,
    steps: &mut RunningSteps,
) {
    shared.state.lock().reconciler.retain_unregistrations();
    loop {
        start_due_steps(shared, tasks, steps);
        if !shared.state.lock().reconciler.has_pending_unregistrations() {
            return;
        }
        match tasks.join_next_with_id().await {
            Some(ended) => task_finished(shared, steps, ended),
            None => return,
        }
    }
}
