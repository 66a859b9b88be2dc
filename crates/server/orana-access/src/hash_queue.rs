//! The one place that runs slow hashes. Each takes 19 MiB and a processor, so they run one at a time.
//!
//! Jobs wait in lanes, and only the first job of each lane waits for the processor. So a login waits for at most
//! one job of each other lane, however many guesses or changes of passwords are queued there. A waiting job
//! belongs to a request, so the limits for connections and requests bound their number.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Weak};

use orana_member::panic_policy::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The jobs that wait behind each other.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum HashLane {
    /// The logins of one user that exists.
    Login(String),
    /// All changes of passwords.
    NewPassword,
}

pub(crate) struct HashQueue {
    cpu: Arc<Semaphore>,
    lanes: Mutex<HashMap<HashLane, Weak<Semaphore>>>,
}

/// The right to run one job.
pub(crate) struct HashTurn {
    _permits: [OwnedSemaphorePermit; 2],
}

impl HashQueue {
    pub(crate) fn new() -> HashQueue {
        HashQueue {
            cpu: Arc::new(Semaphore::new(1)),
            lanes: Mutex::default(),
        }
    }

    pub(crate) async fn wait(&self, lane: HashLane) -> io::Result<HashTurn> {
        let in_lane = self.gate(lane).acquire_owned().await.map_err(io::Error::other)?;
        let cpu = self.cpu.clone().acquire_owned().await.map_err(io::Error::other)?;
        Ok(HashTurn {
            _permits: [cpu, in_lane],
        })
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

impl HashTurn {
    /// The turn lasts until the job ends, also if its client disconnects.
    pub(crate) async fn run<T: Send + 'static>(self, job: impl FnOnce() -> T + Send + 'static) -> io::Result<T> {
        let done = orana_member::panic_policy::spawn_blocking(move || {
            let _turn = self;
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
        let queue = Arc::new(HashQueue::new());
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
                let turn = queue.wait(lane.clone()).await.unwrap();
                let job = move || {
                    assert_eq!(running.fetch_add(1, SeqCst), 0);
                    std::thread::sleep(std::time::Duration::from_millis(1));
                    finished.lock().push(lane);
                    running.fetch_sub(1, SeqCst);
                };
                turn.run(job).await.unwrap();
            });
        }
        jobs.join_all().await;
        assert!(finished.lock().iter().take(6).any(|lane| *lane == real));
    }
}
