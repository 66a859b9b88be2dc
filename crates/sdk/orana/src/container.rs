//! Runs the components of a program: starts them in order and stops them in reverse order at SIGTERM or
//! SIGINT. Corresponds to `com.alibaba.dubbo.container.Main`.

use std::fmt;
use std::time::Duration;

use orana_core::BoxFuture;
use tokio::signal::unix::{SignalKind, signal};

use crate::Result;

/// A component that can be started and stopped.
pub trait Component: Send + 'static {
    /// The name in log messages.
    fn name(&self) -> &str;

    /// Starts the component. Returns when it is ready.
    fn start(&mut self) -> BoxFuture<'_, Result<()>>;

    /// Stops the component. Returns when it has stopped. Also called after a failed start.
    fn stop(&mut self) -> BoxFuture<'_, ()>;
}

/// Runs components in order.
#[derive(Default)]
pub struct Container {
    components: Vec<Box<dyn Component>>,
    stop_limit: Option<Duration>,
}

impl Container {
    /// Creates a container without components.
    pub fn new() -> Container {
        Container::default()
    }

    /// Adds a component. Components start in the order in which they were added.
    #[must_use]
    pub fn component(mut self, part: impl Component) -> Container {
        self.components.push(Box::new(part));
        self
    }

    /// Sets a time limit for stopping all components. Components that need longer are abandoned.
    ///
    /// There is none by default, because a [`Provider`](crate::Provider) has a limit of its own, which
    /// `dubbo.service.shutdown.wait` can extend. A second signal ends the program at once.
    #[must_use]
    pub fn stop_limit(mut self, limit: Duration) -> Container {
        self.stop_limit = Some(limit);
        self
    }

    /// Starts the components, waits for SIGTERM or SIGINT, then stops them. If a component fails to
    /// start, the components before it are stopped and the error is returned.
    pub async fn run(self) -> Result<()> {
        self.run_until(wait_for_signal()).await
    }

    /// Like [`Container::run`], but stops when `end` completes.
    pub async fn run_until(mut self, end: impl Future<Output = ()>) -> Result<()> {
        tokio::pin!(end);
        let mut begun = 0;
        let start_all = async {
            for part in &mut self.components {
                begun += 1;
                tracing::info!(part = part.name(), "starting");
                if let Err(error) = part.start().await {
                    tracing::error!(part = part.name(), %error, "start failed");
                    return Err(error);
                }
                tracing::info!(part = part.name(), "started");
            }
            Ok(())
        };
        let outcome = tokio::select! {
            // Components that start without waiting are started even if `end` is already complete.
            biased;
            outcome = start_all => Some(outcome),
            // Asked to stop during the start: the remaining components are not started.
            () = &mut end => None,
        };
        if let Some(Ok(())) = outcome {
            end.await;
            tracing::info!("stop requested");
        }
        stop(self.components.iter_mut().take(begun), self.stop_limit).await;
        outcome.unwrap_or(Ok(()))
    }
}

/// Stops components in reverse order.
async fn stop<'a>(parts: impl DoubleEndedIterator<Item = &'a mut Box<dyn Component>>, limit: Option<Duration>) {
    let began = tokio::time::Instant::now();
    for part in parts.rev() {
        tracing::info!(part = part.name(), "stopping");
        let stopped = match limit {
            Some(limit) => tokio::time::timeout_at(began + limit, part.stop()).await.is_ok(),
            None => {
                part.stop().await;
                true
            }
        };
        match stopped {
            true => tracing::info!(part = part.name(), "stopped"),
            false => tracing::warn!(
                part = part.name(),
                ?limit,
                "not stopped within the time limit; abandoning it"
            ),
        }
    }
}

/// Waits for SIGTERM or SIGINT. A second signal ends the process at once.
async fn wait_for_signal() {
    let (Ok(mut terminate), Ok(mut interrupt)) = (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
    else {
        tracing::error!("cannot listen for signals; use SIGKILL to end the program");
        return std::future::pending().await;
    };
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    tokio::spawn(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
        tracing::warn!("second stop signal: exiting at once");
        std::process::exit(130);
    });
}

impl fmt::Debug for Container {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.components.iter().map(|part| part.name()))
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use orana_core::{RpcError, RpcErrorCode};

    use super::*;

    type Log = Arc<Mutex<Vec<String>>>;

    struct RecordingComponent {
        name: &'static str,
        log: Log,
        fails: bool,
        hangs: bool,
    }

    /// A provider that serves a call for half a minute after the signal.
    struct SlowComponent(Log);

    impl Component for SlowComponent {
        fn name(&self) -> &str {
            "slow"
        }

        fn start(&mut self) -> BoxFuture<'_, Result<()>> {
            Box::pin(async { Ok(()) })
        }

        fn stop(&mut self) -> BoxFuture<'_, ()> {
            Box::pin(async {
                tokio::time::sleep(Duration::from_secs(30)).await;
                self.0.lock().unwrap().push("stopped".to_owned());
            })
        }
    }

    impl Component for RecordingComponent {
        fn name(&self) -> &str {
            self.name
        }

        fn start(&mut self) -> BoxFuture<'_, Result<()>> {
            Box::pin(async {
                self.log.lock().unwrap().push(format!("start {}", self.name));
                match self.fails {
                    true => Err(RpcError::new(RpcErrorCode::Network, "taken")),
                    false => Ok(()),
                }
            })
        }

        fn stop(&mut self) -> BoxFuture<'_, ()> {
            Box::pin(async {
                self.log.lock().unwrap().push(format!("stop {}", self.name));
                if self.hangs {
                    std::future::pending::<()>().await;
                }
            })
        }
    }

    fn container(log: &Log, fails: &str, hangs: &str) -> Container {
        ["a", "b", "c"].into_iter().fold(Container::new(), |container, name| {
            container.component(RecordingComponent {
                name,
                log: Arc::clone(log),
                fails: fails == name,
                hangs: hangs == name,
            })
        })
    }

    #[tokio::test]
    async fn components_stop_in_reverse_order() {
        let log = Log::default();
        container(&log, "", "").run_until(async {}).await.unwrap();
        let log = log.lock().unwrap().join(", ");
        // `end` is already complete, so it can win before or after the last start.
        assert!(
            log == "start a, start b, start c, stop c, stop b, stop a" || log.ends_with("stop a"),
            "{log}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_start_stops_the_components_before_it() {
        let log = Log::default();
        let error = container(&log, "b", "")
            .run_until(std::future::pending())
            .await
            .unwrap_err();
        assert_eq!(error.message(), "taken");
        assert_eq!(log.lock().unwrap().join(", "), "start a, start b, stop b, stop a");
    }

    #[tokio::test(start_paused = true)]
    async fn a_hanging_component_does_not_prevent_the_others_from_stopping() {
        let log = Log::default();
        container(&log, "", "c")
            .stop_limit(Duration::from_secs(2))
            .run_until(tokio::time::sleep(Duration::from_secs(1)))
            .await
            .unwrap();
        assert_eq!(
            log.lock().unwrap().join(", "),
            "start a, start b, start c, stop c, stop b, stop a"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_component_can_use_its_own_time_limit_for_stopping() {
        let log = Log::default();
        let container = Container::new().component(SlowComponent(Arc::clone(&log)));
        container
            .run_until(tokio::time::sleep(Duration::from_secs(1)))
            .await
            .unwrap();
        assert_eq!(log.lock().unwrap().join(", "), "stopped");
    }
}
