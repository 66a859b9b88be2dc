//! A thread pool that delivers one event to very many clients. It writes to the clients one after the
//! other, which is cheaper than waking a task for each. Applying commands continues in parallel.

use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TrySendError, sync_channel};
use std::thread;

use parking_lot::Mutex;

use crate::watches::wakeup::WakeTarget;

/// Maximum number of queued batches, each of [`FAN_OUT_BATCH_SIZE`](crate::watches::wakeup::FAN_OUT_BATCH_SIZE)
/// targets. When the queue is full, clients are woken on their own tasks.
const MAX_QUEUED_BATCHES: usize = 512;

/// A second thread takes over the batches of one that has to share its CPU.
const MIN_THREADS: usize = 2;

/// Maximum number of threads in the pool.
const MAX_THREADS: usize = 8;

type FanOutBatch = Vec<Arc<dyn WakeTarget>>;

/// A handle to the pool. The threads end when the last handle is dropped.
#[derive(Clone)]
pub(crate) struct FanOutPool(SyncSender<FanOutBatch>);

impl FanOutPool {
    /// Starts one thread for every two CPUs, so that the other half is left for the clients' own tasks. With two or
    /// three CPUs, it starts two.
    ///
    /// # Errors
    /// The error of the operating system if a thread cannot be started.
    pub(crate) fn start() -> std::io::Result<FanOutPool> {
        let cpus = thread::available_parallelism().map_or(1, usize::from);
        let (to_threads, batches) = sync_channel(MAX_QUEUED_BATCHES);
        if crate::simulation::is_active() {
            // Without a receiver, each batch is returned to the caller.
            return Ok(FanOutPool(to_threads));
        }
        let batches = Arc::new(Mutex::new(batches));
        for _ in 0..(cpus / 2).clamp(cpus.min(MIN_THREADS), MAX_THREADS) {
            let batches = batches.clone();
            thread::Builder::new()
                .name("orana-fan-out".to_owned())
                .spawn(move || run(&batches))?;
        }
        Ok(FanOutPool(to_threads))
    }

    /// Queues a batch. Returns an empty batch on success, and the given batch if the queue is full.
    pub(crate) fn try_submit(&self, batch: FanOutBatch) -> FanOutBatch {
        match self.0.try_send(batch) {
            Ok(()) => FanOutBatch::new(),
            Err(TrySendError::Full(batch) | TrySendError::Disconnected(batch)) => batch,
        }
    }
}

fn run(batches: &Mutex<Receiver<FanOutBatch>>) {
    loop {
        // Only one idle thread waits for a batch; the others wait for the lock.
        let batch = batches.lock().recv();
        let Ok(batch) = batch else { return };
        batch.iter().for_each(|target| target.run_inline());
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::{Duration, Instant};

    use super::*;
    use crate::watches::wakeup::{FAN_OUT_BATCH_SIZE, PendingWakeups};

    #[derive(Default)]
    struct Client {
        woken: AtomicUsize,
        ran_inline: AtomicUsize,
    }

    impl WakeTarget for Client {
        fn wake(&self) {
            self.woken.fetch_add(1, Ordering::SeqCst);
        }

        fn run_inline(&self) {
            self.ran_inline.fetch_add(1, Ordering::SeqCst);
        }
    }

    /// Wakes `count` targets. Returns how many were woken on their own task and how many ran inline.
    fn wake_targets(count: usize) -> (usize, usize) {
        let client = Arc::new(Client::default());
        let mut wakeups = PendingWakeups::new(FanOutPool::start().expect("threads"));
        (0..count).for_each(|_| wakeups.push(client.clone()));
        wakeups.wake_all();
        let sums = || {
            (
                client.woken.load(Ordering::SeqCst),
                client.ran_inline.load(Ordering::SeqCst),
            )
        };
        let deadline = Instant::now() + Duration::from_secs(60);
        while sums().0 + sums().1 < count {
            assert!(Instant::now() < deadline, "{:?} of {count}", sums());
            thread::yield_now();
        }
        sums()
    }

    #[test]
    fn few_targets_are_woken_and_many_run_inline_exactly_once() {
        assert_eq!(wake_targets(FAN_OUT_BATCH_SIZE - 1), (FAN_OUT_BATCH_SIZE - 1, 0));
        assert_eq!(
            wake_targets(3 * FAN_OUT_BATCH_SIZE + 5),
            (0, 3 * FAN_OUT_BATCH_SIZE + 5)
        );
    }

    #[test]
    fn targets_are_woken_when_the_queue_is_full() {
        let (to_threads, waiting) = sync_channel(1);
        let client = Arc::new(Client::default());
        let mut wakeups = PendingWakeups::new(FanOutPool(to_threads));
        (0..2 * FAN_OUT_BATCH_SIZE).for_each(|_| wakeups.push(client.clone()));
        assert_eq!(client.woken.load(Ordering::SeqCst), FAN_OUT_BATCH_SIZE);
        assert_eq!(waiting.recv().map(|batch| batch.len()), Ok(FAN_OUT_BATCH_SIZE));
    }
}
