//! What a panic does to the server.
//!
//! A panic ends the process, also in a critical task: a server that runs in part misleads its clients.
//! Acknowledged writes are on disk, and a new process continues from there.
//!
//! There are two exceptions. A protocol adapter runs the handler of a read request inside [`isolate`], so a panic fails
//! only that request. The supervisor likewise isolates the background tasks that it can restart. Both can update
//! shared data, and a panic could leave such an update half done, so neither exception applies under a [`Mutex`].

use std::any::Any;
use std::cell::Cell;
use std::future::poll_fn;
use std::io::Write;
use std::ops::{Deref, DerefMut};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::task::Poll;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::task::{JoinError, JoinHandle};

type ErasedOutput = Box<dyn Any + Send>;

/// The number of requests that a panic has ended in this process.
pub static PANICKED_REQUESTS: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The number of [`CountedGuard`]s of this thread.
    static HELD_LOCKS: Cell<usize> = const { Cell::new(0) };
    /// Inside [`isolate`]: the number of locks that the thread held when it entered.
    static ISOLATED_WITH_LOCKS: Cell<Option<usize>> = const { Cell::new(None) };
}

tokio::task_local! {
    /// The name of the supervised task that is running.
    static TASK_NAME: &'static str;
}

/// The handler of a request has panicked. The text is meant for the client.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the request failed because of a bug in Orana; nothing was changed; the log of the server has the details")]
pub struct RequestPanicked;

/// A lock for data that requests share. A panic while it is held ends the process.
#[derive(Debug, Default)]
pub struct Mutex<T>(parking_lot::Mutex<T>);

/// Like [`Mutex`], for data that many threads read at once.
#[derive(Debug, Default)]
pub struct RwLock<T>(parking_lot::RwLock<T>);

/// Holds a lock exclusively. It cannot move to another thread.
pub struct CountedGuard<G>(G);

/// Holds a [`Mutex`].
pub type MutexGuard<'m, T> = CountedGuard<parking_lot::MutexGuard<'m, T>>;

/// Holds a [`RwLock`] for writing.
pub type WriteGuard<'m, T> = CountedGuard<parking_lot::RwLockWriteGuard<'m, T>>;

/// Makes each panic end the process, unless it is isolated. A program calls this once, before it starts the server.
pub fn end_process_on_panic() {
    let report = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        report(panic);
        if !is_isolated() {
            if let Ok(task) = TASK_NAME.try_with(|name| *name) {
                // Not through the logger, which may be what panicked, or may still be buffering at the abort.
                let _ = writeln!(std::io::stderr(), "the server stops because the task `{task}` panicked");
            }
            std::process::abort();
        }
    }));
}

fn is_isolated() -> bool {
    ISOLATED_WITH_LOCKS.get() == Some(HELD_LOCKS.get())
}

/// Runs the handler of a request that changes no shared data. `request` names it in the log.
///
/// # Errors
/// [`RequestPanicked`]. The caller must discard what the handler may have left under a lock of the caller.
pub fn isolate<T>(request: &str, handler: impl FnOnce() -> T) -> Result<T, RequestPanicked> {
    catch_isolated(handler).map_err(|_| report_panic(request))
}

fn catch_isolated<T>(work: impl FnOnce() -> T) -> std::thread::Result<T> {
    let outer = ISOLATED_WITH_LOCKS.replace(Some(HELD_LOCKS.get()));
    let outcome = catch_unwind(AssertUnwindSafe(work));
    ISOLATED_WITH_LOCKS.set(outer);
    outcome
}

/// Runs an update of shared data whose lock is not a [`Mutex`]. A panic ends the process even in an isolated caller.
pub(crate) fn without_isolation<T>(update: impl FnOnce() -> T) -> T {
    let outer = ISOLATED_WITH_LOCKS.take();
    let output = update();
    ISOLATED_WITH_LOCKS.set(outer);
    output
}

/// Runs a background task that can be restarted, and returns its panic as an error.
pub(super) async fn isolate_task<T>(mut task: BoxFuture<'static, T>) -> std::thread::Result<T> {
    poll_fn(|context| match catch_isolated(|| task.as_mut().poll(context)) {
        Ok(polled) => polled.map(Ok),
        Err(panic) => Poll::Ready(Err(panic)),
    })
    .await
}

/// Runs a critical task. After [`end_process_on_panic`], a panic ends the process with a message that names the task.
/// Otherwise it is returned as an error.
pub(super) async fn catch_critical_task(name: &'static str, task: BoxFuture<'static, ()>) -> std::thread::Result<()> {
    TASK_NAME.scope(name, AssertUnwindSafe(task).catch_unwind()).await
}

fn report_panic(request: &str) -> RequestPanicked {
    PANICKED_REQUESTS.fetch_add(1, Ordering::Relaxed);
    tracing::error!(
        request,
        "a request has panicked, and the server continues; please report this bug"
    );
    RequestPanicked
}

/// [`isolate`] for an asynchronous handler.
///
/// # Errors
/// [`RequestPanicked`].
pub async fn isolate_future<F: Future>(request: &str, handler: F) -> Result<F::Output, RequestPanicked> {
    let mut handler = pin!(handler);
    poll_fn(|context| match isolate(request, || handler.as_mut().poll(context)) {
        Ok(polled) => polled.map(Ok),
        Err(panicked) => Poll::Ready(Err(panicked)),
    })
    .await
}

/// [`tokio::task::spawn_blocking`] for a part of a request. The work is isolated if the caller is.
///
/// # Errors
/// If the work panics, or the runtime shuts down before the work starts.
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> + Send {
    let task = spawn_erased(Box::new(move || Box::new(work())));
    async { Ok(*task.await?.downcast().expect("the task returns the output of `work`")) }
}

/// tokio's task code is compiled again for each type of closure, and most operations have a closure of their own.
fn spawn_erased(work: Box<dyn FnOnce() -> ErasedOutput + Send>) -> JoinHandle<ErasedOutput> {
    if !is_isolated() {
        return super::blocking::spawn_blocking(work);
    }
    super::blocking::spawn_blocking(move || match isolate("the blocking part of a request", work) {
        Ok(output) => output,
        // This fails the task without a second panic.
        Err(panicked) => resume_unwind(Box::new(panicked.to_string())),
    })
}

impl<T> Mutex<T> {
    /// Creates an unlocked mutex.
    pub const fn new(value: T) -> Mutex<T> {
        Mutex(parking_lot::Mutex::new(value))
    }

    /// Blocks the thread until it has the lock.
    pub fn lock(&self) -> MutexGuard<'_, T> {
        MutexGuard::new(self.0.lock())
    }

    /// Takes the lock if it is free.
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        self.0.try_lock().map(MutexGuard::new)
    }

    /// The value, for its only owner.
    pub fn get_mut(&mut self) -> &mut T {
        self.0.get_mut()
    }
}

impl<T> RwLock<T> {
    /// Creates an unlocked lock.
    pub const fn new(value: T) -> RwLock<T> {
        RwLock(parking_lot::RwLock::new(value))
    }

    /// Blocks the thread while another one writes. A reader leaves nothing half done, so it may be isolated.
    pub fn read(&self) -> impl Deref<Target = T> {
        self.0.read()
    }

    /// Blocks the thread until it has the lock for itself.
    pub fn write(&self) -> WriteGuard<'_, T> {
        CountedGuard::new(self.0.write())
    }
}

impl<G> CountedGuard<G> {
    fn new(guard: G) -> CountedGuard<G> {
        HELD_LOCKS.set(HELD_LOCKS.get() + 1);
        CountedGuard(guard)
    }
}

impl<G> Drop for CountedGuard<G> {
    fn drop(&mut self) {
        HELD_LOCKS.set(HELD_LOCKS.get() - 1);
    }
}

impl<G: Deref> Deref for CountedGuard<G> {
    type Target = G::Target;

    fn deref(&self) -> &G::Target {
        &self.0
    }
}

impl<G: DerefMut> DerefMut for CountedGuard<G> {
    fn deref_mut(&mut self) -> &mut G::Target {
        &mut self.0
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Command;

    use super::*;

    /// Names the place of the panic for a child process.
    const PLACE: &str = "PANIC_PLACE";

    /// The hook belongs to the process, so each row runs this test again in a child.
    #[tokio::test]
    async fn a_panic_ends_the_process_unless_a_request_only_reads() {
        if let Ok(place) = std::env::var(PLACE) {
            end_process_on_panic();
            panic_in(&place).await;
            let is_request = place != "restarting task";
            assert_eq!(PANICKED_REQUESTS.load(Ordering::Relaxed), u64::from(is_request));
            return;
        }
        for (place, survives) in [
            ("read", true),
            ("read after an await", true),
            ("read after a lock", true),
            ("read under a lock of an adapter", true),
            ("blocking part of a read", true),
            ("read that holds a lock", false),
            ("task of a read", false),
            ("blocking part of a write", false),
            ("background task", false),
            ("critical task", false),
            ("restarting task", true),
            ("update without isolation", false),
        ] {
            let child = Command::new(std::env::current_exe().unwrap())
                .arg("a_panic_ends_the_process_unless_a_request_only_reads")
                .env(PLACE, place)
                .output()
                .unwrap();
            let expected = if survives {
                (Some(0), None)
            } else {
                (None, Some(libc::SIGABRT))
            };
            assert_eq!((child.status.code(), child.status.signal()), expected, "{place}");
        }
    }

    async fn panic_in(place: &str) {
        fn fault() {
            panic!("on purpose");
        }
        let shared = Mutex::new(());
        match place {
            "background task" => drop(tokio::spawn(async { fault() }).await),
            "critical task" => drop(catch_critical_task("test", Box::pin(async { fault() })).await),
            "restarting task" => assert!(isolate_task(Box::pin(async { fault() })).await.is_err()),
            "blocking part of a write" => drop(spawn_blocking(fault).await),
            "read under a lock of an adapter" => {
                let _guard = shared.lock();
                assert_eq!(isolate(place, fault), Err(RequestPanicked));
            }
            _ => {
                let read = async {
                    match place {
                        "read after an await" => tokio::task::yield_now().await,
                        "read after a lock" => drop(shared.lock()),
                        "read that holds a lock" => {
                            let _guard = shared.lock();
                            fault();
                        }
                        "blocking part of a read" => return assert!(spawn_blocking(fault).await.is_err()),
                        "update without isolation" => without_isolation(fault),
                        "task of a read" => drop(tokio::spawn(async { fault() }).await),
                        _ => {}
                    }
                    fault();
                };
                let _ = isolate_future(place, read).await;
            }
        }
    }
}
