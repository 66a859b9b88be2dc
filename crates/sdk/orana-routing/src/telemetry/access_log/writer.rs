//! Writes access logs in a thread of its own. A bounded queue ensures that calls never wait for the
//! disk.
//!
//! When the [`AccessLog`] is dropped, the thread writes the queued lines and ends.

use std::collections::HashMap;
use std::fs::{File, OpenOptions};
use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use chrono::{DateTime, Local, NaiveDate};

use super::rotation::rotate;

/// Maximum number of queued lines, as in Dubbo. Further lines are dropped and counted.
const QUEUE_CAPACITY: usize = 5_000;

/// Maximum time before a line is written to its file.
const FLUSH_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum number of open files.
const MAX_OPEN_FILES: usize = 64;

/// Limits for the files of each access log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AccessLogLimits {
    /// Maximum size of a file in bytes. A single longer line gets a file of its own.
    pub max_file_bytes: u64,
    /// Maximum number of archived files. The oldest files are removed.
    pub max_old_files: usize,
}

/// 256 MiB and 30 files: less than 8 GiB per log, and one month for a small log.
impl Default for AccessLogLimits {
    fn default() -> AccessLogLimits {
        AccessLogLimits {
            max_file_bytes: 256 << 20,
            max_old_files: 30,
        }
    }
}

/// Writes access logs to files, with a new file every day and whenever a file is full. Create one per
/// program.
#[derive(Debug)]
pub struct AccessLog {
    /// `None` only while this is dropped.
    queue: Option<SyncSender<QueuedLine>>,
    dropped: Arc<AtomicU64>,
    writer: Option<JoinHandle<()>>,
}

/// The local time of `at`, as in Dubbo. Times before 1970 or after 9999, which only file systems return,
/// count as 1970.
pub(super) fn local_time(at: SystemTime) -> DateTime<Local> {
    let since = at.duration_since(UNIX_EPOCH).unwrap_or_default();
    let seconds = i64::try_from(since.as_secs())
        .ok()
        .filter(|seconds| *seconds < 253_402_300_800);
    let utc = DateTime::from_timestamp(seconds.unwrap_or(0), since.subsec_nanos());
    utc.unwrap_or_default().with_timezone(&Local)
}

/// A line with its target file.
#[derive(Debug)]
struct QueuedLine {
    path: Arc<Path>,
    line: String,
    day: NaiveDate,
}

impl AccessLog {
    /// Starts the writer thread.
    pub fn start() -> io::Result<AccessLog> {
        AccessLog::start_with_limits(AccessLogLimits::default())
    }

    /// Like [`AccessLog::start`], with other limits.
    pub fn start_with_limits(limits: AccessLogLimits) -> io::Result<AccessLog> {
        let (queue, entries) = sync_channel(QUEUE_CAPACITY);
        let dropped = Arc::new(AtomicU64::new(0));
        let writer = LogFileWriter {
            files: HashMap::new(),
            dropped: Arc::clone(&dropped),
            limits,
            failing: false,
        };
        let thread = std::thread::Builder::new().name("access-log".to_owned());
        Ok(AccessLog {
            queue: Some(queue),
            dropped,
            writer: Some(thread.spawn(move || writer.run(&entries))?),
        })
    }

    /// Queues a line for a file. If the queue is full, the line is dropped and counted.
    pub(super) fn write(&self, path: &Arc<Path>, line: String, day: NaiveDate) {
        let entry = QueuedLine {
            path: Arc::clone(path),
            line,
            day,
        };
        let queued = self.queue.as_ref().map(|queue| queue.try_send(entry));
        if let Some(Err(TrySendError::Full(_) | TrySendError::Disconnected(_))) = queued {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

/// Writes the queued lines and ends the thread.
impl Drop for AccessLog {
    fn drop(&mut self) {
        drop(self.queue.take());
        if let Some(writer) = self.writer.take() {
            // If the thread has panicked, there is nothing to clean up.
            let _ = writer.join();
        }
    }
}

struct LogFileWriter {
    files: HashMap<Arc<Path>, OpenLogFile>,
    dropped: Arc<AtomicU64>,
    limits: AccessLogLimits,
    /// The last write failed, and the failure was logged.
    failing: bool,
}

/// An open log file.
struct OpenLogFile {
    file: BufWriter<File>,
    day: NaiveDate,
    /// Size of the file, including buffered lines.
    bytes: u64,
}

impl LogFileWriter {
    fn run(mut self, entries: &Receiver<QueuedLine>) {
        let mut last_flush = Instant::now();
        loop {
            let wait = FLUSH_INTERVAL.saturating_sub(last_flush.elapsed());
            let ended = match entries.recv_timeout(wait) {
                Ok(entry) => {
                    let result = self.write(&entry);
                    self.handle_result(&entry.path, result);
                    false
                }
                Err(RecvTimeoutError::Timeout) => false,
                Err(RecvTimeoutError::Disconnected) => true,
            };
            if ended || last_flush.elapsed() >= FLUSH_INTERVAL {
                self.flush();
                last_flush = Instant::now();
            }
            if ended {
                return;
            }
        }
    }

    fn write(&mut self, entry: &QueuedLine) -> io::Result<()> {
        let line_bytes = entry.line.len() as u64 + 1;
        // A late line of the previous day goes to the current file.
        let current = self
            .files
            .get(&entry.path)
            .is_some_and(|open| entry.day <= open.day && self.limits.has_room(open.bytes, line_bytes));
        if !current {
            let mut day = entry.day;
            if let Some(mut old) = self.files.remove(&entry.path) {
                old.file.flush()?;
                day = day.max(old.day);
            }
            if self.files.len() >= MAX_OPEN_FILES {
                let message = format!("too many access log files are open (limit: {MAX_OPEN_FILES})");
                return Err(io::Error::other(message));
            }
            let open = self.open(&entry.path, day, line_bytes)?;
            self.files.insert(Arc::clone(&entry.path), open);
        }
        match self.files.get_mut(&entry.path) {
            Some(open) => {
                open.bytes = open.bytes.saturating_add(line_bytes);
                writeln!(open.file, "{}", entry.line)
            }
            None => Ok(()),
        }
    }

    /// Opens the file for lines of `day`. An existing file of another day, or without room for
    /// `line_bytes`, is archived first.
    fn open(&self, path: &Path, day: NaiveDate, line_bytes: u64) -> io::Result<OpenLogFile> {
        if let Some(directory) = path.parent().filter(|directory| !directory.as_os_str().is_empty()) {
            std::fs::create_dir_all(directory)?;
        }
        // Check the file again, since another process that writes it may have archived it already.
        if let Ok(metadata) = std::fs::metadata(path)
            && let Ok(modified) = metadata.modified()
        {
            let last_day = local_time(modified).date_naive();
            if metadata.is_file() && (last_day != day || !self.limits.has_room(metadata.len(), line_bytes)) {
                rotate(path, last_day, self.limits.max_old_files)?;
            }
        }
        let file = OpenOptions::new().create(true).append(true).open(path)?;
        Ok(OpenLogFile {
            bytes: file.metadata()?.len(),
            file: BufWriter::new(file),
            day,
        })
    }

    fn flush(&mut self) {
        let mut failed = None;
        for (path, open) in &mut self.files {
            if let Err(error) = open.file.flush() {
                failed = Some((Arc::clone(path), error));
            }
        }
        if let Some((path, error)) = failed {
            self.handle_result(&path, Err(error));
        }
        let dropped = self.dropped.swap(0, Ordering::Relaxed);
        if dropped > 0 {
            tracing::warn!(lines = dropped, "access log lines dropped because the disk is too slow");
        }
    }

    /// Logs a failure once when it starts. The file is reopened for the next line.
    fn handle_result(&mut self, path: &Arc<Path>, result: io::Result<()>) {
        match result {
            Ok(()) => self.failing = false,
            Err(error) => {
                if let Some(OpenLogFile { file, .. }) = self.files.remove(path) {
                    // Discard the buffer. Otherwise dropping the file would try to write it again.
                    let _ = file.into_parts();
                }
                if !std::mem::replace(&mut self.failing, true) {
                    tracing::warn!(path = %path.display(), %error, "failed to write access log, its lines are lost");
                }
            }
        }
    }
}

impl AccessLogLimits {
    /// Whether a file of `bytes` bytes has room for another line. An empty file accepts any line.
    fn has_room(&self, bytes: u64, line_bytes: u64) -> bool {
        bytes == 0 || bytes.saturating_add(line_bytes) <= self.max_file_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::super::rotation::archive_path;
    use super::*;

    fn today() -> NaiveDate {
        Local::now().date_naive()
    }

    #[test]
    fn a_file_of_another_day_is_archived_without_overwriting_others() {
        let directory = tempfile::tempdir().unwrap();
        let path: Arc<Path> = directory.path().join("access.log").into();
        let yesterday = SystemTime::now() - Duration::from_secs(86_400);
        let aside = archive_path(&path, local_time(yesterday).date_naive(), 0);
        std::fs::write(&aside, "older\n").unwrap();
        std::fs::write(&path, "old\n").unwrap();
        let file = OpenOptions::new().append(true).open(&path).unwrap();
        file.set_modified(yesterday).unwrap();
        let log = AccessLog::start().unwrap();
        log.write(&path, "new".to_owned(), today());
        drop(log);
        let read = |path: &Path| std::fs::read_to_string(path).unwrap();
        assert_eq!(read(&path), "new\n");
        assert_eq!(read(&aside), "older\n");
        assert_eq!(
            read(&archive_path(&path, local_time(yesterday).date_naive(), 1)),
            "old\n"
        );
    }

    #[test]
    fn a_new_day_starts_a_new_file() {
        let directory = tempfile::tempdir().unwrap();
        let path: Arc<Path> = directory.path().join("access.log").into();
        let log = AccessLog::start().unwrap();
        log.write(&path, "today".to_owned(), today());
        log.write(&path, "tomorrow".to_owned(), today().succ_opt().unwrap());
        drop(log);
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "tomorrow\n");
        let aside = archive_path(&path, today(), 0);
        assert_eq!(std::fs::read_to_string(aside).unwrap(), "today\n");
    }

    #[test]
    fn a_full_file_is_archived_and_the_oldest_archives_are_removed() {
        let directory = tempfile::tempdir().unwrap();
        let path: Arc<Path> = directory.path().join("access.log").into();
        let strangers = ["access.log.20010101.gz", "other.log.20010101"];
        for stranger in strangers.iter().chain(&["access.log.20010101"]) {
            std::fs::write(directory.path().join(stranger), "old\n").unwrap();
        }
        let limits = AccessLogLimits {
            max_file_bytes: 10,
            max_old_files: 2,
        };
        let now = today();
        // The second log continues the file of the first one.
        for lines in [
            &["a 1", "a 2", "b 1", "b 2", "c 1"][..],
            &["c 2", "longer than a file", "e"],
        ] {
            let log = AccessLog::start_with_limits(limits).unwrap();
            lines.iter().for_each(|line| log.write(&path, (*line).to_owned(), now));
        }
        let mut files: Vec<(String, String)> = std::fs::read_dir(directory.path())
            .unwrap()
            .map(|entry| entry.unwrap())
            .map(|entry| {
                (
                    entry.file_name().into_string().unwrap(),
                    std::fs::read_to_string(entry.path()).unwrap(),
                )
            })
            .collect();
        files.sort();
        let aside = |number| {
            let name = archive_path(Path::new("access.log"), now, number);
            name.into_os_string().into_string().unwrap()
        };
        let expected = [
            ("access.log".to_owned(), "e\n"),
            (strangers[0].to_owned(), "old\n"),
            (aside(2), "c 1\nc 2\n"),
            (aside(3), "longer than a file\n"),
            (strangers[1].to_owned(), "old\n"),
        ];
        assert_eq!(files, expected.map(|(name, text)| (name, text.to_owned())));
    }

    #[test]
    fn a_broken_file_does_not_affect_other_files() {
        let directory = tempfile::tempdir().unwrap();
        let good: Arc<Path> = directory.path().join("good.log").into();
        let bad: Arc<Path> = directory.path().into();
        let log = AccessLog::start().unwrap();
        for _ in 0..3 {
            log.write(&bad, "lost".to_owned(), today());
            log.write(&good, "kept".to_owned(), today());
        }
        drop(log);
        assert_eq!(std::fs::read_to_string(&good).unwrap(), "kept\nkept\nkept\n");
    }

    #[test]
    fn lines_are_dropped_and_counted_if_the_queue_is_full() {
        let (queue, entries) = sync_channel(1);
        let log = AccessLog {
            queue: Some(queue),
            dropped: Arc::default(),
            writer: None,
        };
        let path: Arc<Path> = Path::new("x").into();
        (0..5).for_each(|_| log.write(&path, "line".to_owned(), today()));
        assert_eq!(log.dropped.load(Ordering::Relaxed), 4);
        drop(entries);
    }
}
