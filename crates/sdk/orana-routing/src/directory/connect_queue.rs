//! The queue of connection attempts of one directory. Limits concurrency and prefers new providers to
//! retries. It does not know what a failure means for the list.

use std::collections::VecDeque;
use std::sync::Arc;

use ahash::{HashMap, HashMapExt};
use orana_core::{Connector, Invoker, RpcError, RpcErrorCode, ServiceUrl};
use tokio::task::{AbortHandle, Id, JoinError, JoinSet};

/// Running and queued attempts, at most one for each listed URL.
pub(super) struct ConnectQueue {
    connector: Arc<dyn Connector>,
    max_concurrent: usize,
    tasks: JoinSet<ConnectResult>,
    /// Running attempts by task. The result of a canceled attempt is ignored, because it is no longer
    /// in this map. It cannot be mistaken for the result of a later attempt to the same URL.
    running: HashMap<Id, ConnectAttempt>,
    /// Number of running attempts that are retries.
    running_retries: usize,
    new_urls: VecDeque<ServiceUrl>,
    retry_urls: VecDeque<ServiceUrl>,
}

/// A running connection attempt.
struct ConnectAttempt {
    url: ServiceUrl,
    is_retry: bool,
    task: AbortHandle,
}

/// The result of an attempt.
pub(super) type ConnectResult = Result<Arc<dyn Invoker>, RpcError>;

impl ConnectQueue {
    /// Runs at most `max_concurrent` attempts at a time.
    pub(super) fn new(connector: Arc<dyn Connector>, max_concurrent: usize) -> ConnectQueue {
        ConnectQueue {
            connector,
            max_concurrent: max_concurrent.max(1),
            tasks: JoinSet::new(),
            running: HashMap::new(),
            running_retries: 0,
            new_urls: VecDeque::new(),
            retry_urls: VecDeque::new(),
        }
    }

    /// Queues first attempts.
    pub(super) fn connect(&mut self, urls: Vec<ServiceUrl>) {
        self.new_urls.extend(urls);
        self.start_queued();
    }

    /// Queues retries for URLs that could not be reached before.
    pub(super) fn retry(&mut self, urls: Vec<ServiceUrl>) {
        self.retry_urls.extend(urls);
        self.start_queued();
    }

    /// Cancels all attempts, queued or running, for which `wanted` returns false.
    pub(super) fn retain(&mut self, wanted: impl Fn(&ServiceUrl) -> bool) {
        self.new_urls.retain(&wanted);
        self.retry_urls.retain(&wanted);
        let cancelled = self.running.iter().filter(|(_, attempt)| !wanted(&attempt.url));
        let cancelled: Vec<Id> = cancelled.map(|(id, _)| *id).collect();
        for id in cancelled {
            if let Some(attempt) = self.remove(id) {
                attempt.task.abort();
            }
        }
        self.start_queued();
    }

    /// Waits for the next result; `None` if no attempt is running. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<(ServiceUrl, ConnectResult)> {
        loop {
            let joined = self.tasks.join_next_with_id().await?;
            if let Some(result) = self.finish(joined) {
                return Some(result);
            }
        }
    }

    /// Returns a result that is already available.
    pub(super) fn try_next(&mut self) -> Option<(ServiceUrl, ConnectResult)> {
        loop {
            let joined = self.tasks.try_join_next_with_id()?;
            if let Some(result) = self.finish(joined) {
                return Some(result);
            }
        }
    }

    fn finish(&mut self, joined: Result<(Id, ConnectResult), JoinError>) -> Option<(ServiceUrl, ConnectResult)> {
        let (id, outcome) = match joined {
            Ok(result) => result,
            // Canceled attempts are already removed. What remains is a panic in protocol code;
            // reporting it as a failure lets the URL be retried.
            Err(error) => {
                let message = format!("the connection attempt panicked: {error}");
                (error.id(), Err(RpcError::new(RpcErrorCode::Unknown, message)))
            }
        };
        let attempt = self.remove(id)?;
        self.start_queued();
        Some((attempt.url, outcome))
    }

    fn start_queued(&mut self) {
        while self.running.len() < self.max_concurrent {
            let (url, is_retry) = if let Some(url) = self.new_urls.pop_front() {
                (url, false)
            } else if self.running_retries < self.max_concurrent_retries()
                && let Some(url) = self.retry_urls.pop_front()
            {
                (url, true)
            } else {
                return;
            };
            let (connector, to) = (Arc::clone(&self.connector), url.clone());
            let task = self.tasks.spawn(async move { connector.connect(&to).await });
            self.running_retries += usize::from(is_retry);
            self.running.insert(task.id(), ConnectAttempt { url, is_retry, task });
        }
    }

    /// Half of the slots are reserved for new providers, because retries of dead addresses never end and
    /// each takes a full timeout.
    fn max_concurrent_retries(&self) -> usize {
        self.max_concurrent.div_ceil(2)
    }

    fn remove(&mut self, id: Id) -> Option<ConnectAttempt> {
        let attempt = self.running.remove(&id)?;
        self.running_retries -= usize::from(attempt.is_retry);
        Some(attempt)
    }
}

#[cfg(test)]
mod tests;
