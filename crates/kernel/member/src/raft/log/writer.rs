//! The writer thread of the log. It writes all queued jobs in order and then flushes once. A second
//! thread frees memory and disk space and keeps the journal reserve, so that appends do not wait for it.
use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use openraft::EntryPayload;
use openraft::storage::IOFlushed;
use tokio::sync::{mpsc, oneshot};

use super::{BatchOrigin, MAX_CACHED_BYTES, RaftEntry, SharedLog, TypeConfig, encode};
use crate::store::StoreError;

/// Far more than the engine sends during a flush. If the disk hangs, the engine waits when the queue is full.
const MAX_QUEUED_JOBS: usize = 1024;
/// Interval between two checks whether memory of past appends can be released.
const MEMORY_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum age of the flushed marker while the log is being written.
const MARKER_FLUSH_INTERVAL: Duration = Duration::from_secs(1);

/// A write request. One thread handles all of them, because Raft requires votes and entries to be written
/// in order.
pub(super) enum WriteJob {
    Append {
        entries: Vec<RaftEntry>,
        callback: IOFlushed<TypeConfig>,
    },
    Vote {
        vote: Vec<u8>,
        reply: oneshot::Sender<io::Result<()>>,
    },
    Truncate {
        from: u64,
    },
    Purge {
        through: u64,
        name: Vec<u8>,
    },
}

/// Handle to both threads. Dropping it ends them.
pub(super) struct LogWriter {
    /// `None` only while dropping.
    jobs: Option<mpsc::Sender<WriteJob>>,
    threads: Vec<JoinHandle<()>>,
}

impl LogWriter {
    pub(super) fn start(shared: Arc<SharedLog>) -> Result<LogWriter, StoreError> {
        let (jobs, waiting) = mpsc::channel(MAX_QUEUED_JOBS);
        // One queued request is enough, because it reclaims everything up to the latest purge.
        let (reclaim_requests, requests) = sync_channel(1);
        let reclaiming = ReclaimThread {
            shared: shared.clone(),
            requests,
        };
        let writing = WriterThread {
            shared,
            reclaim_requests,
            failure: None,
            marker_flushed: Instant::now(),
            encode_capacity: 0,
        };
        if crate::simulation::is_active() {
            tokio::spawn(writing.run_simulated(waiting));
            return Ok(LogWriter {
                jobs: Some(jobs),
                threads: Vec::new(),
            });
        }
        let threads = vec![
            spawn("orana-log", move || writing.run(waiting))?,
            spawn("orana-reclaim", move || reclaiming.run())?,
        ];
        Ok(LogWriter {
            jobs: Some(jobs),
            threads,
        })
    }

    pub(super) async fn send(&self, job: WriteJob) -> io::Result<()> {
        let Some(jobs) = &self.jobs else {
            return Err(writer_stopped());
        };
        jobs.send(job).await.map_err(|_| writer_stopped())
    }

    /// Writes the vote and waits until it is durable.
    pub(super) async fn save_vote(&self, vote: Vec<u8>) -> io::Result<()> {
        let (reply, done) = oneshot::channel();
        self.send(WriteJob::Vote { vote, reply }).await?;
        done.await.map_err(|_| writer_stopped())?
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.jobs = None;
        for thread in self.threads.drain(..) {
            if crate::runtime::blocking::block_in_place(|| thread.join()).is_err() {
                tracing::error!("a log thread panicked");
            }
        }
    }
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, StoreError> {
    let spawned = std::thread::Builder::new().name(name.to_owned()).spawn(run);
    spawned.map_err(|source| StoreError::Io {
        action: "start thread",
        path: name.into(),
        source,
    })
}

fn writer_stopped() -> io::Error {
    io::Error::other("the log writer has stopped")
}

/// Appends that were written since the last flush.
#[derive(Default)]
struct UnflushedAppends {
    callbacks: Vec<(IOFlushed<TypeConfig>, io::Result<()>)>,
    last_batch: Option<BatchOrigin>,
}

struct WriterThread {
    shared: Arc<SharedLog>,
    reclaim_requests: SyncSender<()>,
    /// Set after the first failed write. The content of the disk is unknown then, so no further write is
    /// attempted.
    failure: Option<String>,
    marker_flushed: Instant,
    /// Initial buffer capacity for an encoded entry, learned from the size of previous entries.
    encode_capacity: usize,
}

impl WriterThread {
    fn run(mut self, mut waiting: mpsc::Receiver<WriteJob>) {
        let mut jobs = Vec::new();
        let mut unflushed = UnflushedAppends::default();
        while waiting.blocking_recv_many(&mut jobs, MAX_QUEUED_JOBS) > 0 {
            for job in jobs.drain(..) {
                if !matches!(job, WriteJob::Append { .. }) {
                    self.flush(&mut unflushed);
                }
                self.execute(job, &mut unflushed);
            }
            self.flush(&mut unflushed);
            // No caller waits for this thread now.
            self.shared.evict_entries(0, MAX_CACHED_BYTES);
            self.refresh_marker();
        }
        self.shared.pass_committed();
    }

    /// The same as [`WriterThread::run`] on a disk that takes its time.
    async fn run_simulated(mut self, mut waiting: mpsc::Receiver<WriteJob>) {
        use crate::simulation::{Bug, has_bug, wait_for_disk};
        let mut jobs = Vec::new();
        let mut unflushed = UnflushedAppends::default();
        while self.receive_simulated(&mut waiting, &mut jobs).await > 0 {
            for job in jobs.drain(..) {
                let job = match job {
                    WriteJob::Vote { reply, .. } if has_bug(Bug::VolatileVote) => {
                        let _ = reply.send(Ok(()));
                        continue;
                    }
                    WriteJob::Append { entries, callback } if has_bug(Bug::EarlyAcknowledgement) => {
                        callback.io_completed(Ok(()));
                        tokio::time::sleep(Duration::from_millis(100)).await;
                        let callback = IOFlushed::noop();
                        WriteJob::Append { entries, callback }
                    }
                    job => job,
                };
                if !matches!(job, WriteJob::Append { .. }) {
                    wait_for_disk().await;
                    self.flush(&mut unflushed);
                }
                self.execute(job, &mut unflushed);
            }
            wait_for_disk().await;
            self.flush(&mut unflushed);
            self.shared.evict_entries(0, MAX_CACHED_BYTES);
            self.refresh_marker();
        }
    }

    /// Waits for jobs and returns their number. Meanwhile, it saves the commit index in place of [`ReclaimThread`].
    async fn receive_simulated(&self, waiting: &mut mpsc::Receiver<WriteJob>, jobs: &mut Vec<WriteJob>) -> usize {
        loop {
            let receive = waiting.recv_many(jobs, MAX_QUEUED_JOBS);
            if let Ok(count) = tokio::time::timeout(MEMORY_CHECK_INTERVAL, receive).await {
                return count;
            }
            if let Err(error) = self.shared.save_last_commit() {
                tracing::warn!(%error, "cannot save the commit index");
            }
        }
    }

    fn flush(&mut self, unflushed: &mut UnflushedAppends) {
        if unflushed.callbacks.is_empty() {
            return;
        }
        self.shared.pass_committed();
        let flushed = self.try_write(|shared| Ok(shared.timings.measure_flush(|| shared.store.flush())?));
        // Before the callbacks, so that the proposer can send the next batch while they run.
        if let (Ok(()), Some(batch)) = (&flushed, unflushed.last_batch.take()) {
            self.shared.durable_batch.send_replace(Some(batch));
        }
        for (callback, written) in unflushed.callbacks.drain(..) {
            let flushed = flushed.as_ref().map_err(|error| io::Error::other(error.to_string()));
            callback.io_completed(written.and(flushed.copied()));
        }
    }

    /// Executes a job. Appends are completed by the next flush. If another job fails, all later ones fail,
    /// too.
    fn execute(&mut self, job: WriteJob, unflushed: &mut UnflushedAppends) {
        match job {
            WriteJob::Append { entries, callback } => {
                let mut capacity = self.encode_capacity;
                let written = self.try_write(|shared| append(shared, &entries, &mut capacity));
                self.encode_capacity = capacity;
                unflushed.last_batch = entries.iter().rev().find_map(origin).or(unflushed.last_batch);
                unflushed.callbacks.push((callback, written));
            }
            WriteJob::Vote { vote, reply } => {
                let saved = self.try_write(|shared| Ok(shared.store.save_vote(&vote)?));
                if reply.send(saved).is_err() {
                    tracing::debug!("the engine no longer waits for its vote");
                }
            }
            WriteJob::Truncate { from } => {
                // A failure is logged, and the next write is rejected.
                let _ = self.try_write(|shared| Ok(shared.store.truncate_from(from)?));
            }
            WriteJob::Purge { through, name } => {
                let _ = self.try_write(|shared| Ok(shared.store.purge_through(through, &name)?));
                // An error means that a request is already queued.
                let _ = self.reclaim_requests.try_send(());
            }
        }
    }

    fn try_write(&mut self, write: impl FnOnce(&SharedLog) -> io::Result<()>) -> io::Result<()> {
        if let Some(failure) = &self.failure {
            return Err(io::Error::other(format!(
                "the log rejects writes after a failure: {failure}"
            )));
        }
        let done = write(&self.shared);
        if let Err(error) = &done {
            tracing::error!(%error, "cannot write the log");
            self.failure = Some(error.to_string());
        }
        done
    }

    /// Called after the callbacks, so it can only delay the next write, and only once per interval.
    fn refresh_marker(&mut self) {
        if self.marker_flushed.elapsed() > MARKER_FLUSH_INTERVAL {
            // A failure is logged, and the next write is rejected.
            let _ = self.try_write(|shared| Ok(shared.store.flush_marker()?));
            self.marker_flushed = Instant::now();
        }
    }
}

impl SharedLog {
    /// Writes the commit index if no flush has followed it. A member that starts without quorum shows its
    /// clients the entries up to this index.
    fn save_last_commit(&self) -> Result<(), StoreError> {
        if self.committed.lock().is_none() {
            return Ok(());
        }
        self.pass_committed();
        self.store.flush_marker()
    }

    /// The store writes the commit index with its next flush.
    fn pass_committed(&self) {
        let committed = self.committed.lock().take();
        if committed.is_some()
            && let Ok(committed) = encode(&committed)
        {
            self.store.save_committed(&committed);
        }
    }
}

fn origin(entry: &RaftEntry) -> Option<BatchOrigin> {
    match &entry.payload {
        EntryPayload::Normal(entry) => Some(entry.first.origin),
        _ => None,
    }
}

fn append(shared: &SharedLog, entries: &[RaftEntry], capacity: &mut usize) -> io::Result<()> {
    let mut encoded = Vec::with_capacity(entries.len());
    for entry in entries {
        let mut bytes = Vec::with_capacity(*capacity);
        postcard::to_extend(entry, &mut bytes).map_err(io::Error::other)?;
        *capacity = bytes.len().max(*capacity - *capacity / 8);
        encoded.push((entry.log_id.index, bytes));
    }
    let sizes: Vec<usize> = encoded.iter().map(|(_, bytes)| bytes.len()).collect();
    shared.store.append(encoded.into_iter())?;
    let mut cache = shared.cache.lock();
    for (entry, bytes) in entries.iter().zip(sizes) {
        cache.mark_stored(entry.log_id, bytes);
    }
    Ok(())
}

struct ReclaimThread {
    shared: Arc<SharedLog>,
    requests: Receiver<()>,
}

impl ReclaimThread {
    fn run(self) {
        let store = &self.shared.store;
        loop {
            let reserved = store.replenish_reserve();
            let done = match self.requests.recv_timeout(MEMORY_CHECK_INTERVAL) {
                Ok(()) => store.reclaim(),
                Err(RecvTimeoutError::Timeout) => store
                    .release_idle_memory()
                    .and_then(|()| self.shared.save_last_commit()),
                Err(RecvTimeoutError::Disconnected) => return,
            };
            // The next purge reclaims the rest.
            if let Err(error) = reserved.and(done) {
                tracing::warn!(%error, "cannot free disk space or memory of the log");
            }
        }
    }
}

impl From<StoreError> for io::Error {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::Io { ref source, .. } => io::Error::new(source.kind(), error.to_string()),
            other => io::Error::other(other),
        }
    }
}
