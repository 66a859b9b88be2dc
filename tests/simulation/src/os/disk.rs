//! The disks of a world. The members write real files in a directory in memory. This module keeps the content
//! that each file had at its last flush, so that a power failure can take away what was written later.
//!
//! Created, renamed and deleted files survive a power failure even if their directory was not flushed, as
//! with the journals of the usual file systems.
#![allow(unsafe_code, reason = "replaces functions of the C library")]

use std::collections::BTreeMap;
use std::ffi::{c_int, c_long};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use rustix::fs::{SeekFrom, seek};

use super::random::{RandomStream, random};

/// A power failure leaves each sector in its old or in its new state.
const SECTOR_BYTES: usize = 512;

/// The content of each file at its last flush, by inode. `None` if this process has no world.
static FLUSHED_FILES: Mutex<Option<BTreeMap<u64, FileContent>>> = Mutex::new(None);

#[derive(Clone, Default, PartialEq, Eq)]
struct FileContent {
    length: u64,
    /// The file up to its last written page. Journals are much longer than their content.
    written: Vec<u8>,
}

/// What has ended the process whose files are copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProcessExit {
    /// The system still writes all data of the process.
    Killed,
    /// Data that were not flushed are lost, completely or in part.
    PowerFailure,
}

/// Creates the directory of this world, and starts to observe flushes.
pub(super) fn start() {
    remove_root(std::process::id());
    fs::create_dir(root(std::process::id())).expect("shared memory is writable");
    *FLUSHED_FILES.lock() = Some(BTreeMap::new());
}

/// The directory with all files of the world in a real process. Its name always has the same length.
pub(crate) fn root(process_id: u32) -> PathBuf {
    format!("/dev/shm/orana-simulation-{process_id:010}").into()
}

pub(crate) fn remove_root(process_id: u32) {
    // It may not exist.
    let _ = fs::remove_dir_all(root(process_id));
}

/// A path that does not exist yet.
pub(crate) fn new_path() -> PathBuf {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    root(std::process::id()).join(COUNT.fetch_add(1, Ordering::Relaxed).to_string())
}

/// Returns the directory as the next process finds it. That is a copy, because the destructors of the previous process
/// still write to their files.
pub(crate) fn recover_directory(directory: &Path, exit: ProcessExit) -> PathBuf {
    let recovered = new_path();
    if directory.exists() {
        RandomStream::fork()
            .enter(|| copy_directory(directory, &recovered, exit))
            .expect("the files are copied");
        fs::remove_dir_all(directory).expect("the directory is removed");
    }
    recovered
}

fn copy_directory(from: &Path, to: &Path, end: ProcessExit) -> io::Result<()> {
    fs::create_dir(to)?;
    let entries: io::Result<Vec<_>> = fs::read_dir(from)?.collect();
    let mut entries = entries?;
    // The system lists them in any order, but they need random numbers.
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy_directory(&entry.path(), &target, end)?;
        } else {
            copy_file(&entry.path(), &target, end)?;
        }
    }
    Ok(())
}

fn copy_file(from: &Path, to: &Path, end: ProcessExit) -> io::Result<()> {
    let source = File::open(from)?;
    let latest = FileContent::read(&source)?;
    let inode = source.metadata()?.ino();
    let flushed = FLUSHED_FILES
        .lock()
        .as_ref()
        .and_then(|files| files.get(&inode).cloned());
    let (content, flushed) = match end {
        ProcessExit::Killed => (latest, flushed),
        ProcessExit::PowerFailure => {
            let left = flushed.unwrap_or_default().after_power_failure(latest);
            (left.clone(), Some(left))
        }
    };
    let target = File::create_new(to)?;
    target.write_all_at(&content.written, 0)?;
    target.set_len(content.length)?;
    if let (Some(flushed), Some(files)) = (flushed, FLUSHED_FILES.lock().as_mut()) {
        files.insert(target.metadata()?.ino(), flushed);
    }
    Ok(())
}

impl FileContent {
    fn read(file: &File) -> io::Result<FileContent> {
        let length = file.metadata()?.len();
        let mut end = 0;
        while let Ok(next) = seek(file, SeekFrom::Data(end)) {
            end = seek(file, SeekFrom::Hole(next))?;
        }
        let mut written = vec![0; end.min(length) as usize];
        file.read_exact_at(&mut written, 0)?;
        Ok(FileContent { length, written })
    }

    /// The content after a power failure, if `latest` was written and not flushed.
    fn after_power_failure(self, latest: FileContent) -> FileContent {
        if self == latest {
            return self;
        }
        match random(0..4) {
            0 => return self,
            1 => return latest,
            _ => {}
        }
        let (shorter, longer) = (self.length.min(latest.length), self.length.max(latest.length));
        let length = random(shorter..longer + 1);
        // The system writes in order, or not.
        let written_in_order = random(0..2) == 0;
        let sectors = self.written.len().max(latest.written.len()).div_ceil(SECTOR_BYTES);
        let in_order = random(0..sectors as u64 + 1) as usize;
        let mut written = vec![0; sectors * SECTOR_BYTES];
        for (at, sector) in written.chunks_mut(SECTOR_BYTES).enumerate() {
            let is_new = if written_in_order {
                at < in_order
            } else {
                random(0..2) == 0
            };
            let content = if is_new { &latest.written } else { &self.written };
            let content = content.get(at * SECTOR_BYTES..).unwrap_or_default();
            let count = content.len().min(SECTOR_BYTES);
            sector[..count].copy_from_slice(&content[..count]);
        }
        written.truncate(length as usize);
        FileContent { length, written }
    }
}

#[unsafe(no_mangle)]
extern "C" fn fsync(file: c_int) -> c_int {
    flush(file, libc::SYS_fsync)
}

#[unsafe(no_mangle)]
extern "C" fn fdatasync(file: c_int) -> c_int {
    flush(file, libc::SYS_fdatasync)
}

/// Keeps the content of the file. Outside of a world, the kernel flushes it.
fn flush(file: c_int, system_call: c_long) -> c_int {
    let mut files = FLUSHED_FILES.lock();
    let Some(files) = files.as_mut() else {
        // SAFETY: both calls only take the descriptor of the caller.
        return unsafe { libc::syscall(system_call, file) } as c_int;
    };
    // The caller may have opened the file for writing only.
    let path = format!("/proc/self/fd/{file}");
    let reading = File::open(path).and_then(|file| {
        let found = file.metadata()?;
        if found.is_file() {
            files.insert(found.ino(), FileContent::read(&file)?);
        }
        Ok(())
    });
    reading.expect("an open file in memory is readable");
    0
}
