//! The signals that ask a program to stop.

use std::io;

#[cfg(unix)]
use tokio::signal::unix::{Signal, SignalKind, signal};
#[cfg(windows)]
use tokio::signal::windows::{CtrlBreak, CtrlC, ctrl_break, ctrl_c};

/// The exit code of a program that a signal has interrupted, as shells report it.
const INTERRUPTED: i32 = 130;

/// Completes when the program gets SIGTERM, as from Kubernetes or systemd, or SIGINT, as from Ctrl-C. A second
/// signal ends the process at once. On Windows, the signals are Ctrl-Break and Ctrl-C.
///
/// The signals are caught from the call of this function on, not only while its result is awaited.
///
/// ```no_run
/// # async fn run(provider: orana::Provider) {
/// orana::shutdown_signal().await;
/// provider.stop().await;
/// # }
/// ```
///
/// # Panics
/// If it is called outside of a tokio runtime.
pub fn shutdown_signal() -> impl Future<Output = ()> + Send + 'static {
    let signals = StopSignals::listen();
    async move {
        let mut signals = match signals {
            Ok(signals) => signals,
            Err(error) => {
                tracing::error!(%error, "cannot listen for signals; the application cannot stop gracefully");
                return std::future::pending().await;
            }
        };
        signals.next().await;
        // The handlers stay installed, so nothing else would end a program that hangs while it stops. The task
        // ends with the runtime.
        tokio::spawn(async move {
            signals.next().await;
            tracing::warn!("second stop signal: exiting at once");
            std::process::exit(INTERRUPTED);
        });
    }
}

#[cfg(unix)]
struct StopSignals {
    terminate: Signal,
    interrupt: Signal,
}

#[cfg(windows)]
struct StopSignals {
    terminate: CtrlBreak,
    interrupt: CtrlC,
}

impl StopSignals {
    #[cfg(unix)]
    fn listen() -> io::Result<StopSignals> {
        Ok(StopSignals {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
        })
    }

    #[cfg(windows)]
    fn listen() -> io::Result<StopSignals> {
        Ok(StopSignals {
            terminate: ctrl_break()?,
            interrupt: ctrl_c()?,
        })
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
