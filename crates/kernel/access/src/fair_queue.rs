//! Lets only a few expensive jobs run at a time, such as password hashes or probes, and shares that capacity fairly.
//!
//! Jobs wait in lanes, usually one per account, and only the first jobs of each lane wait for capacity. A job therefore
//! waits for at most the share of each other lane, however many are queued there. A waiting job belongs to a request, so
//! the limits for connections and requests bound their number.

use std::collections::HashMap;
use std::hash::Hash;
use std::io;
use std::sync::{Arc, Weak};

use orana_member::panic_policy::{Mutex, spawn_blocking};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A queue whose lanes are identified by `Lane`.
pub struct FairQueue<Lane = String> {
    capacity: Arc<Semaphore>,
    /// How many jobs of one lane may run at the same time.
    share: usize,
    #[cfg(test)]
    started: std::sync::atomic::AtomicUsize,
    lanes: Mutex<HashMap<Lane, Weak<Semaphore>>>,
}

/// The first place in a lane. Its holder can still find that an earlier job has done its work, and leave without
/// waiting for capacity.
pub(crate) struct LanePlace<'q, Lane> {
    queue: &'q FairQueue<Lane>,
    permit: OwnedSemaphorePermit,
}

/// Counts a job as running until it is dropped. Blocking work must own it, because it continues if its client disconnects.
pub struct JobPermit {
    _lane: OwnedSemaphorePermit,
    _capacity: OwnedSemaphorePermit,
}

impl<Lane: Eq + Hash> FairQueue<Lane> {
    /// A queue that runs at most `capacity` jobs at a time, and one of each lane.
    pub fn new(capacity: usize) -> FairQueue<Lane> {
        FairQueue::with_share(capacity, 1)
    }

    /// A queue that runs at most `capacity` jobs at a time, and `share` of each lane.
    pub fn with_share(capacity: usize, share: usize) -> FairQueue<Lane> {
        FairQueue {
            share,
            capacity: Arc::new(Semaphore::new(capacity)),
            lanes: Mutex::default(),
            #[cfg(test)]
            started: Default::default(),
        }
    }

    /// Waits until a job of this lane may run.
    ///
    /// # Errors
    /// Never in practice, because the semaphores are not closed.
    pub async fn acquire(&self, lane: Lane) -> io::Result<JobPermit> {
        self.enter(lane).await?.start().await
    }

    /// Like [`FairQueue::acquire`]; `None` if the job would have to wait.
    pub fn try_acquire(&self, lane: Lane) -> Option<JobPermit> {
        Some(JobPermit {
            _lane: self.gate(lane).try_acquire_owned().ok()?,
            _capacity: self.capacity.clone().try_acquire_owned().ok()?,
        })
    }

    /// Waits until the earlier jobs of the lane have ended.
    pub(crate) async fn enter(&self, lane: Lane) -> io::Result<LanePlace<'_, Lane>> {
        let permit = self.gate(lane).acquire_owned().await.map_err(io::Error::other)?;
        Ok(LanePlace { queue: self, permit })
    }

    /// The number of jobs that have started.
    #[cfg(test)]
    pub(crate) fn started(&self) -> usize {
        self.started.load(std::sync::atomic::Ordering::Relaxed)
    }

    fn gate(&self, lane: Lane) -> Arc<Semaphore> {
        let mut lanes = self.lanes.lock();
        if let Some(gate) = lanes.get(&lane).and_then(Weak::upgrade) {
            return gate;
        }
        lanes.retain(|_, gate| gate.strong_count() > 0);
        let gate = Arc::new(Semaphore::new(self.share));
        lanes.insert(lane, Arc::downgrade(&gate));
        gate
    }
}

impl<Lane> LanePlace<'_, Lane> {
    async fn start(self) -> io::Result<JobPermit> {
        let capacity = self.queue.capacity.clone().acquire_owned().await;
        #[cfg(test)]
        self.queue.started.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        Ok(JobPermit {
            _lane: self.permit,
            _capacity: capacity.map_err(io::Error::other)?,
        })
    }

    /// Waits for capacity, and runs the job on a blocking thread.
    pub(crate) async fn run<T: Send + 'static>(self, job: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
        let permit = self.start().await?;
        let done = spawn_blocking(move || {
            let _permit = permit;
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
        let queue = Arc::new(FairQueue::new(1));
        let running = Arc::new(AtomicUsize::new(0));
        let finished = Arc::new(Mutex::new(Vec::new()));
        let real = "real";
        let flood = ["new password", "guessed"];
        let mut jobs = JoinSet::new();
        for lane in flood.into_iter().cycle().take(60).chain([real]) {
            let queue = queue.clone();
            let running = running.clone();
            let finished = finished.clone();
            jobs.spawn(async move {
                let place = queue.enter(lane).await.unwrap();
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
