//! The policies of the supervisor, on paused time.

use std::future::pending;

use futures_util::FutureExt;
use tokio::time::{sleep, timeout};

use super::*;

const SECOND: Duration = Duration::from_secs(1);

async fn end_with(exit: TaskExit) {
    assert_eq!(exit, TaskExit::Returned, "panics on purpose");
}

/// Runs forever. The reference count of `_token` shows whether the task is alive.
async fn hold(_token: Arc<()>) {
    pending::<()>().await;
}

fn failure(tasks: &Supervisor) -> Option<TaskFailure> {
    tasks.monitor().wait_for_failure().now_or_never()
}

#[tokio::test(start_paused = true)]
async fn the_first_critical_task_to_exit_is_reported_by_name_and_only_to_its_own_server() {
    for exit in [TaskExit::Returned, TaskExit::Panicked] {
        let tasks = Supervisor::default();
        let other_server = Supervisor::default();
        tasks.spawn_critical("first", end_with(exit));
        tasks.spawn_critical("second", sleep(SECOND));
        sleep(2 * SECOND).await;
        assert_eq!(failure(&tasks), Some(TaskFailure { task: "first", exit }));
        assert_eq!(failure(&other_server), None);
    }
}

#[tokio::test(start_paused = true)]
async fn a_one_time_task_may_return_but_not_panic() {
    let tasks = Supervisor::default();
    tasks.spawn_once("done", end_with(TaskExit::Returned));
    sleep(SECOND).await;
    assert_eq!(failure(&tasks), None);
    tasks.spawn_once("broken", end_with(TaskExit::Panicked));
    let failure = tasks.monitor().wait_for_failure().await;
    assert_eq!(failure.to_string(), "the critical task `broken` panicked");
}

#[tokio::test(start_paused = true)]
async fn restarts_back_off_until_the_task_has_recovered() {
    for exit in [TaskExit::Returned, TaskExit::Panicked] {
        let tasks = Supervisor::default();
        let starts = Arc::new(Mutex::new(Vec::<Instant>::new()));
        tasks.spawn_restarting("flaky", &starts, move |starts| async move {
            starts.lock().push(Instant::now());
            let run = starts.lock().len();
            if run >= 4 {
                sleep(400 * SECOND).await;
            }
            end_with(exit).await;
        });
        for (wait_seconds, restarts, is_failing) in [(1, 3, true), (300, 3, false), (100, 4, true)] {
            sleep(Duration::from_secs(wait_seconds)).await;
            let expected = TaskHealth {
                task: "flaky",
                restarts,
                is_failing,
            };
            assert_eq!(tasks.monitor().health(Instant::now()), [expected]);
        }
        let starts = starts.lock().clone();
        let gaps_ms: Vec<_> = starts.windows(2).map(|pair| (pair[1] - pair[0]).as_millis()).collect();
        assert_eq!(gaps_ms, [100, 200, 400, 400_100]);
        assert_eq!(failure(&tasks), None);
    }
}

#[tokio::test(start_paused = true)]
async fn shutdown_waits_for_graceful_tasks_and_cancels_the_others() {
    let tasks = Supervisor::default();
    let token = Arc::new(());
    tasks.spawn_critical("critical", hold(token.clone()));
    tasks.spawn_once("once", hold(token.clone()));
    tasks.spawn_restarting("restarting", &token, hold);
    tasks.spawn_graceful("graceful", sleep(3 * SECOND));
    let started = Instant::now();
    sleep(SECOND).await;
    tasks.stop().await;
    assert_eq!(started.elapsed(), 3 * SECOND);
    assert_eq!(Arc::strong_count(&token), 1);
    assert_eq!(failure(&tasks), None);
}

#[tokio::test(start_paused = true)]
async fn a_timed_out_shutdown_and_a_dropped_supervisor_abort_their_tasks() {
    let token = Arc::new(());
    let timed_out = Supervisor::default();
    let dropped = Supervisor::new(timed_out.monitor());
    timed_out.spawn_graceful("stuck", hold(token.clone()));
    dropped.spawn_graceful("abandoned", hold(token.clone()));
    assert!(timeout(SECOND, timed_out.stop()).await.is_err());
    drop(dropped);
    sleep(SECOND).await;
    assert_eq!(Arc::strong_count(&token), 1);
    assert_eq!(failure(&timed_out), None);
}

#[tokio::test(start_paused = true)]
async fn a_subtask_restarts_its_parent_only_if_it_panics() {
    for (exit, restarts) in [(TaskExit::Returned, 0), (TaskExit::Panicked, 1)] {
        for joins in [true, false] {
            let tasks = Supervisor::default();
            tasks.spawn_restarting("parent", &Arc::new(()), move |token| async move {
                let mut subtasks = Subtasks::default();
                subtasks.spawn(hold(token)).abort();
                subtasks.spawn(end_with(exit));
                sleep(2 * SECOND).await;
                if joins {
                    while subtasks.join_next().await.is_some() {}
                } else {
                    subtasks.reap();
                }
                pending::<()>().await;
            });
            sleep(3 * SECOND).await;
            let health = tasks.monitor().health(Instant::now());
            assert_eq!(health[0].restarts, restarts, "{exit:?}, joins: {joins}");
            assert_eq!(failure(&tasks), None);
        }
    }
}
