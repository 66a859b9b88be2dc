//! Scripts direct a world from the outside: they start and kill processes and inject faults.
//!
//! A script is an `async fn` that runs outside of any runtime, so it may only await the functions of this module.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use super::clock::now;
use super::host::Host;
use super::process::Process;
use super::random::RandomStream;

/// Longer than any world lasts.
pub(crate) const FOREVER: Duration = Duration::from_secs(86_400);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

struct Script {
    future: Pin<Box<dyn Future<Output = ()>>>,
    random: RandomStream,
}

thread_local! {
    static WAITING: RefCell<BTreeMap<Duration, Vec<Script>>> = RefCell::default();
    /// Set by the running script when it starts to wait.
    static RESUMES_AT: Cell<Option<Duration>> = const { Cell::new(None) };
}

pub(crate) fn spawn(future: impl Future<Output = ()> + 'static) {
    let script = Script {
        future: Box::pin(future),
        random: RandomStream::fork(),
    };
    schedule(now(), script);
}

pub(crate) async fn wait(duration: Duration) {
    let end = now() + duration;
    std::future::poll_fn(|_| {
        if now() >= end {
            return Poll::Ready(());
        }
        RESUMES_AT.set(Some(end));
        Poll::Pending
    })
    .await;
}

/// Returns false if the condition does not hold within `limit`.
pub(crate) async fn wait_for(limit: Duration, condition: impl Fn() -> bool) -> bool {
    let end = now().saturating_add(limit);
    while !condition() {
        if now() >= end {
            return false;
        }
        wait(POLL_INTERVAL).await;
    }
    true
}

/// Runs `main` in a new process, as a shell runs a command, and returns its result.
pub(crate) async fn execute<T: 'static>(host: &Rc<Host>, main: impl Future<Output = T> + 'static) -> T {
    let result = Rc::new(Cell::new(None));
    let output = result.clone();
    let process = Process::start(host, async move { output.set(Some(main.await)) });
    wait_for(Duration::MAX, || process.is_finished()).await;
    result.take().expect("the process has finished")
}

fn schedule(time: Duration, script: Script) {
    WAITING.with_borrow_mut(|waiting| waiting.entry(time).or_default().push(script));
}

pub(super) fn next_event() -> Option<Duration> {
    WAITING.with_borrow(|waiting| waiting.keys().next().copied())
}

pub(super) fn run_due() {
    while next_event().is_some_and(|time| time <= now()) {
        let (_, scripts) = WAITING.with_borrow_mut(BTreeMap::pop_first).unwrap_or_default();
        for mut script in scripts {
            let mut context = Context::from_waker(Waker::noop());
            if script
                .random
                .enter(|| script.future.as_mut().poll(&mut context))
                .is_pending()
            {
                schedule(RESUMES_AT.take().expect("a script awaits only `wait`"), script);
            }
        }
    }
}
