//! Simulated processes and their scheduler. A process runs until its runtime would block in `epoll_wait`.
#![allow(unsafe_code, reason = "replaces a function of the C library")]

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::os::fd::RawFd;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};
use tokio::task::{JoinHandle, LocalSet};

use super::clock::now;
use super::host::Host;
use super::network;
use super::poller::{Poller, kernel_epoll_wait};
use super::random::{RandomStream, random};

/// A running process, the only one of its host. Dropping it is like `kill -9`.
///
/// Only scripts may start and kill processes, because tokio does not allow that inside another runtime.
pub(crate) struct Process {
    id: usize,
    main: JoinHandle<()>,
}

struct ProcessState {
    id: usize,
    host: Rc<Host>,
    random: RandomStream,
    tasks: LocalSet,
    runtime: Runtime,
    /// Whether the scheduler knows the runtime's epoll descriptor yet.
    is_polled: bool,
    wakes_at: Duration,
    paused_until: Duration,
}

#[derive(Default)]
struct Scheduler {
    processes: Vec<ProcessState>,
    last_id: usize,
    poller: Poller,
}

/// The `epoll_wait` call in which a runtime would have blocked.
#[derive(Clone, Copy)]
struct BlockedCall {
    descriptor: RawFd,
    until: Duration,
}

thread_local! {
    static SCHEDULER: RefCell<Scheduler> = RefCell::default();
    static BLOCKED: Cell<Option<BlockedCall>> = const { Cell::new(None) };
    /// Makes the running process return to the scheduler.
    static YIELD: Cell<Option<Waker>> = const { Cell::new(None) };
}

impl Process {
    pub(crate) fn start(host: &Rc<Host>, main: impl Future<Output = ()> + 'static) -> Process {
        host.process_clock.take();
        let runtime = Builder::new_current_thread().enable_all().build();
        let tasks = LocalSet::new();
        let main = tasks.spawn_local(main);
        SCHEDULER.with_borrow_mut(|scheduler| {
            scheduler.last_id += 1;
            let id = scheduler.last_id;
            scheduler.processes.push(ProcessState {
                id,
                host: host.clone(),
                random: RandomStream::fork(),
                tasks,
                runtime: runtime.expect("a runtime"),
                is_polled: false,
                wakes_at: Duration::ZERO,
                paused_until: Duration::ZERO,
            });
            Process { id, main }
        })
    }

    /// Whether its main function has returned.
    pub(crate) fn is_finished(&self) -> bool {
        self.main.is_finished()
    }

    /// Like `SIGSTOP`, with `SIGCONT` at `time`. Its sockets keep accepting connections and data.
    pub(crate) fn pause_until(&self, time: Duration) {
        SCHEDULER.with_borrow_mut(|scheduler| {
            let index = scheduler
                .index_of(self.id)
                .expect("a process exists until its handle is dropped");
            scheduler.processes[index].paused_until = time;
        });
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let state = SCHEDULER.with_borrow_mut(|scheduler| {
            let index = scheduler
                .index_of(self.id)
                .expect("a process exists until its handle is dropped");
            scheduler.processes.remove(index)
        });
        let ProcessState {
            host,
            mut random,
            tasks,
            runtime,
            ..
        } = state;
        // First, because the destructors of a killed process must not be able to say goodbye.
        random.enter(|| network::close_sockets_of(host.ip));
        let context = runtime.enter();
        drop(tasks);
        drop(context);
    }
}

impl ProcessState {
    fn next_event(&self) -> Duration {
        self.wakes_at.max(self.paused_until)
    }

    fn run_until_blocked(&mut self) -> BlockedCall {
        let blocked = std::future::poll_fn(|context| {
            YIELD.set(Some(context.waker().clone()));
            BLOCKED.take().map_or(Poll::Pending, Poll::Ready)
        });
        self.host
            .enter(|| self.random.enter(|| self.tasks.block_on(&self.runtime, blocked)))
    }
}

impl Scheduler {
    fn index_of(&self, id: usize) -> Option<usize> {
        self.processes.binary_search_by_key(&id, |process| process.id).ok()
    }
}

/// Runs each process that has a due timer or input. Returns whether there was one.
pub(super) fn run_ready() -> bool {
    SCHEDULER.with_borrow_mut(|scheduler| {
        let now = now();
        for id in scheduler.poller.take_ready() {
            if let Some(index) = scheduler.index_of(id) {
                scheduler.processes[index].wakes_at = now;
            }
        }
        let processes = scheduler.processes.iter_mut();
        let mut ready: Vec<_> = processes.filter(|process| process.next_event() <= now).collect();
        if ready.is_empty() {
            return false;
        }
        let first = random(0..ready.len() as u64) as usize;
        ready.rotate_left(first);
        for process in ready {
            let blocked = process.run_until_blocked();
            process.wakes_at = blocked.until;
            if !std::mem::replace(&mut process.is_polled, true) {
                scheduler.poller.add(blocked.descriptor, process.id);
            }
        }
        true
    })
}

pub(super) fn next_event() -> Option<Duration> {
    SCHEDULER.with_borrow(|scheduler| scheduler.processes.iter().map(ProcessState::next_event).min())
}

/// # Safety
/// `events` is valid for writes of `count` events, as the C library requires.
#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(poll: c_int, events: *mut libc::epoll_event, count: c_int, timeout: c_int) -> c_int {
    // SAFETY: the arguments are those of the caller.
    let wait = |timeout| unsafe { kernel_epoll_wait(poll, events, count, timeout) };
    if !super::is_simulated() {
        return wait(timeout);
    }
    let ready = wait(0);
    if ready != 0 || timeout == 0 {
        return ready;
    }
    BLOCKED.set(Some(BlockedCall {
        descriptor: poll,
        until: u64::try_from(timeout).map_or(Duration::MAX, |timeout| now() + Duration::from_millis(timeout)),
    }));
    if let Some(waker) = YIELD.take() {
        waker.wake();
    }
    // Consumes that wakeup, which the scheduler would otherwise take for input.
    wait(0)
}
