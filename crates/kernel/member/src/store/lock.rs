//! Ensures that only one process uses a data directory.
use std::fs::{File, OpenOptions};
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use rustix::fs::FlockOperation;

use super::error::{ErrorContext, StoreError};

/// The system releases the lock of a killed process only after it has closed all of its connections, which
/// may be thousands.
pub(super) const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
const LOCK_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The lock on a data directory. The operating system releases it when the process ends, even after a
/// crash.
#[derive(Debug)]
pub(super) struct DirectoryLock {
    /// The lock belongs to this open file.
    _file: File,
}

impl DirectoryLock {
    /// Waits up to `timeout` for another process to release the lock.
    pub(super) fn acquire(directory: &Path, timeout: Duration) -> Result<Self, StoreError> {
        let path = directory.join("lock");
        let mut file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
            .context("open the lock file", &path)?;
        let deadline = Instant::now() + timeout;
        let mut logged = false;
        loop {
            match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => break,
                Err(rustix::io::Errno::WOULDBLOCK) => {}
                other => other.context("lock", &path)?,
            }
            let owner = std::fs::read_to_string(&path).context("read the lock file", &path)?;
            let owner = owner.trim();
            if Instant::now() >= deadline {
                return Err(StoreError::Locked {
                    directory: directory.to_owned(),
                    owner: owner.to_owned(),
                });
            }
            if !std::mem::replace(&mut logged, true) {
                let directory = directory.display();
                tracing::info!(%directory, owner, ?timeout, "waiting for another process to release the data directory");
            }
            std::thread::sleep(LOCK_POLL_INTERVAL);
        }
        file.set_len(0).context("write the lock file", &path)?;
        writeln!(file, "{}", std::process::id()).context("write the lock file", &path)?;
        Ok(Self { _file: file })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_waits_for_the_lock_of_a_process_that_is_ending() -> Result<(), StoreError> {
        let directory = tempfile::tempdir().expect("a directory");
        let ending = DirectoryLock::acquire(directory.path(), Duration::ZERO)?;
        let rejected = DirectoryLock::acquire(directory.path(), Duration::from_millis(50));
        let owner = std::process::id().to_string();
        assert!(matches!(rejected, Err(StoreError::Locked { owner: found, .. }) if found == owner));
        std::thread::scope(|scope| {
            scope.spawn(move || {
                std::thread::sleep(Duration::from_millis(100));
                drop(ending);
            });
            DirectoryLock::acquire(directory.path(), LOCK_TIMEOUT).map(drop)
        })
    }
}
