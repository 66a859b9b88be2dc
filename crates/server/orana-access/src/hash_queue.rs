//! The one place that runs slow hashes. Each takes 19 MiB and a core, so only a few run at a time.
//!
//! Jobs wait in lanes, and only the first job of each lane waits for a thread. So a login waits for at most
//! one job of each other lane, however many guesses or changes of passwords are queued there. A waiting job
//! belongs to a request, so the limits for connections and requests bound their number.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Weak};

use orana_member::panic_policy::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// Bounds the memory of the hashes to 76 MiB. It does not follow the number of cores: after a restart, the hashes compete
/// with the threads that serve clients, and a client that gets no login in time cannot start.
const MAX_RUNNING: usize = 4;

/// The jobs that wait behind each other.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum HashLane {
    /// The logins of one user that exists.
    Login(String),
    /// All changes of passwords.
    NewPassword,
}

pub(crate) struct HashQueue {
    threads: Arc<Semaphore>,
    #[cfg(test)]
    completed: std::sync::atomic::AtomicUsize,
    lanes: Mutex<HashMap<HashLane, Weak<Semaphore>>>,
}

/// The first place in a lane. Its holder can still find that an earlier job has done its work, and leave without
/// waiting for a thread.
pub(crate) struct LanePlace<'q> {
    queue: &'q HashQueue,
    permit: OwnedSemaphorePermit,
}

impl HashQueue {
    pub(crate) fn new() -> HashQueue {
        HashQueue::with_threads(MAX_RUNNING)
    }

    fn with_threads(threads: usize) -> HashQueue {
        HashQueue {
            threads: Arc::new(Semaphore::new(threads)),
            lanes: Mutex::default(),
            #[cfg(test)]
            completed: Default::default(),
        }
    }

    /// Waits until the earlier jobs of the lane have ended.
    pub(crate) async fn enter(&self, lane: HashLane) -> io::Result<LanePlace<'_>> {
        let permit = self.gate(lane).acquire_owned().await.map_err(io::Error::other)?;
        Ok(LanePlace { queue: self, permit })
    }

    /// The number of jobs that have run.
    #[cfg(test)]
    pub(crate) fn completed(&self) -> usize {
        self.completed.load(std::sync::atomic::Ordering::Relaxed)
    }

    fn gate(&self, lane: HashLane) -> Arc<Semaphore> {
        let mut lanes = self.lanes.lock();
        if let Some(gate) = lanes.get(&lane).and_then(Weak::upgrade) {
            return gate;
        }
        lanes.retain(|_, gate| gate.strong_count() > 0);
        let gate = Arc::new(Semaphore::new(1));
        lanes.insert(lane, Arc::downgrade(&gate));
        gate
    }
}

impl LanePlace<'_> {
    /// Waits for a thread and runs the job. Place and thread are held until the job ends, also if its client disconnects.
    pub(crate) async fn run<T: Send + 'static>(self, job: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
        let thread = self.queue.threads.clone().acquire_owned().await;
        let permits = (self.permit, thread.map_err(io::Error::other)?);
        #[cfg(test)]
        self.queue.completed.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        let done = orana_member::panic_policy::spawn_blocking(move || {
            let _permits = permits;
            job()
        });
        done.await.map_err(io::Error::other)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;
    use std::sync::atomic::Ordering::SeqCst;

    use tokio::task::JoinSet;

    use super::*;

    #[tokio::test]
    async fn jobs_run_one_at_a_time_and_a_full_lane_delays_no_other() {
        let queue = Arc::new(HashQueue::with_threads(1));
        let running = Arc::new(AtomicUsize::new(0));
        let finished = Arc::new(Mutex::new(Vec::new()));
        let real = HashLane::Login("real".into());
        let flood = [HashLane::NewPassword, HashLane::Login("guessed".into())];
        let mut jobs = JoinSet::new();
        for lane in flood.into_iter().cycle().take(60).chain([real.clone()]) {
            let queue = queue.clone();
            let running = running.clone();
            let finished = finished.clone();
            jobs.spawn(async move {
                let place = queue.enter(lane.clone()).await.unwrap();
                let job = move || {
                    assert_eq!(running.fetch_add(1, SeqCst), 0);
                    std::thread::sleep(std::time::Duration::from_millis(1));
                    finished.lock().push(lane);
                    running.fetch_sub(1, SeqCst);
                };
                place.run(job).await.unwrap();
            });
        }
        jobs.join_all().await;
        assert!(finished.lock().iter().take(6).any(|lane| *lane == real));
    }
}
