//! Finds a process that writes the transaction log of a ZooKeeper, which locks nothing. Only Linux tells, and only
//! about the processes that the user may inspect.

use std::fs;
use std::path::{Path, PathBuf};

/// A process that has a log open.
pub(super) struct LogWriter {
    pub(super) process: u32,
    pub(super) file: PathBuf,
}

/// Looks for an open log in `directory`.
pub(super) fn find_log_writer(directory: &Path) -> Option<LogWriter> {
    let directory = directory.canonicalize().ok()?;
    let mut processes = fs::read_dir("/proc").ok()?.flatten();
    processes.find_map(|entry| {
        let process = entry.file_name().to_str()?.parse().ok()?;
        let descriptors = fs::read_dir(entry.path().join("fd")).ok()?.flatten();
        let mut files = descriptors.filter_map(|descriptor| fs::read_link(descriptor.path()).ok());
        let file = files.find(|file| is_log_in(file, &directory))?;
        Some(LogWriter { process, file })
    })
}

fn is_log_in(file: &Path, directory: &Path) -> bool {
    file.parent() == Some(directory) && file.file_stem().is_some_and(|stem| stem == "log")
}
