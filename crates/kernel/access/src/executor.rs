//! The one executor for work whose cost a caller can choose, such as a search, an export or a dry run.
//!
//! Jobs run off the threads that serve clients. Only a few run at a time, which bounds their memory, and accounts take
//! turns, so one account can neither fill the executor nor make another wait for its backlog. A job cannot be
//! interrupted: its input must bound its cost, or it must count its work.

use std::time::Duration;

use orana_member::panic_policy::spawn_blocking;

use crate::caller::Caller;
use crate::fair_queue::{FairQueue, JobPermit};

/// A job can take a few seconds and about 100 MB. One account runs at most two: one of them for a large request.
const MAX_RUNNING_JOBS: usize = 4;
const MAX_LARGE_REQUESTS: usize = 3;
/// The longest wait for a turn. Clients have given up by then.
const MAX_WAIT: Duration = Duration::from_secs(30);

tokio::task_local! {
    /// Set while the task runs [`Caller::run_large_request`].
    static LARGE_REQUEST: ();
}

pub(crate) struct Executor {
    jobs: FairQueue<Lane>,
    large_requests: FairQueue<Lane>,
}

#[derive(PartialEq, Eq, Hash)]
struct Lane {
    /// The account, or the address of an anonymous client.
    caller: String,
    /// Other accounts wait for a large request, so its jobs must not wait for the backlog of its own account.
    is_in_large_request: bool,
}

/// Why work has no result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum JobError {
    /// The work has not started.
    #[error("earlier requests are still running; send fewer requests at once, and retry in a few seconds")]
    Busy,
    /// The work has panicked, or the server stops.
    #[error("the request was aborted; the server's log says why")]
    Aborted,
}

impl Default for Executor {
    fn default() -> Executor {
        Executor {
            jobs: FairQueue::new(MAX_RUNNING_JOBS),
            large_requests: FairQueue::new(MAX_LARGE_REQUESTS),
        }
    }
}

fn is_in_large_request() -> bool {
    LARGE_REQUEST.try_with(|()| ()).is_ok()
}

impl Caller {
    /// Runs CPU-bound work in this caller's turn.
    ///
    /// # Errors
    /// [`JobError`]
    pub async fn run_job<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> Result<T, JobError> {
        let permit = self.wait_for_turn(&self.control().executor.jobs).await?;
        let done = spawn_blocking(move || {
            // The job goes on if its client disconnects.
            let _permit = permit;
            job()
        });
        done.await.map_err(|_| JobError::Aborted)
    }

    /// Runs a request in this caller's turn that holds a lot of memory between its jobs, such as an export. It may contain
    /// further large requests.
    ///
    /// # Errors
    /// [`JobError::Busy`]
    pub async fn run_large_request<T>(&self, request: impl Future<Output = T>) -> Result<T, JobError> {
        let mut _permit = None;
        if !is_in_large_request() {
            _permit = self.wait_for_turn(&self.control().executor.large_requests).await?;
        }
        Ok(LARGE_REQUEST.scope((), request).await)
    }

    /// The server's own tasks never wait, because each of them does one thing at a time.
    async fn wait_for_turn(&self, queue: &FairQueue<Lane>) -> Result<Option<JobPermit>, JobError> {
        if self.is_system() {
            return Ok(None);
        }
        let lane = Lane {
            caller: self.name().to_owned(),
            is_in_large_request: is_in_large_request(),
        };
        match tokio::time::timeout(MAX_WAIT, queue.acquire(lane)).await {
            Ok(Ok(permit)) => Ok(Some(permit)),
            Ok(Err(_)) => Err(JobError::Aborted),
            Err(_) => Err(JobError::Busy),
        }
    }
}
