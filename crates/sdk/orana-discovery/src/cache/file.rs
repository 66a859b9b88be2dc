//! Reads and writes Dubbo's cache file: lists of URLs by service key. Dubbo and this crate can read each
//! other's files. All functions block.
//!
//! A save replaces the file atomically and keeps the entries of other services, so several processes can
//! share a file. As in Dubbo, the file `….lock` serializes the writers.

use std::collections::{HashMap, HashSet};
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use orana_core::{ServiceUrl, UrlPool};
use parking_lot::{Mutex, MutexGuard};

use super::properties::{self, PropertiesError, PropertiesReader};
use crate::snapshot::SkippedEntries;

/// File locks belong to the process. This mutex serializes its threads.
static SAVE_LOCK: Mutex<()> = Mutex::new(());

/// Temporary files of killed processes are removed after this time.
const STALE_FILE_AGE: Duration = Duration::from_secs(3600);

/// The delay between two attempts to lock the file.
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(25);

/// Attempts before a read continues without the lock. A read works without it, and the start of a
/// program waits for it.
const READ_LOCK_ATTEMPTS: u32 = 4;

/// Attempts before a save fails: one second in total. Other writers hold the lock for milliseconds. The
/// last save before the process exits has no second chance.
const SAVE_LOCK_ATTEMPTS: u32 = 40;

/// A cache file.
#[derive(Clone, Debug)]
pub struct CacheFile {
    path: PathBuf,
}

/// The content of a cache file.
#[derive(Debug, Default)]
pub struct CachedLists {
    /// The URLs by service key. An empty category is stored as an `empty://` URL.
    pub lists: HashMap<String, Vec<ServiceUrl>>,
    /// Invalid URLs. The first one is described with its key.
    pub skipped: SkippedEntries,
}

/// An error with the path of the cache file.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CacheError {
    /// Another process holds the lock.
    #[error("another process holds the lock of the cache file `{path}`")]
    Locked {
        /// Path of the file.
        path: PathBuf,
    },
    /// An I/O operation failed.
    #[error("cannot {what} the cache file `{path}`")]
    Io {
        /// The failed operation.
        what: &'static str,
        /// Path of the file.
        path: PathBuf,
        /// The error of the operating system.
        source: io::Error,
    },
}

/// Holds the lock until dropped.
struct FileLock {
    // Closing any handle of the file releases the lock, so no other thread may open it before.
    _file: File,
    _saver: MutexGuard<'static, ()>,
}

impl CacheFile {
    /// The cache file at `path`. Does not open it.
    pub fn new(path: impl Into<PathBuf>) -> CacheFile {
        CacheFile { path: path.into() }
    }

    /// Path of the file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Reads the file. A missing file is empty. A corrupted file is renamed to `….damaged` with a warning
    /// and treated as empty. It is not renamed while another process holds the lock, because that
    /// process may still be writing.
    ///
    /// # Errors
    /// [`CacheError::Io`].
    pub fn read(&self, pool: &UrlPool) -> Result<CachedLists, CacheError> {
        // Dubbo writes the file in place, so wait briefly for a writer to finish. Continue without the
        // lock if it stays taken.
        let lock = self.lock_with_retry(READ_LOCK_ATTEMPTS).ok();
        let mut cached = CachedLists::default();
        self.for_each_entry(lock.as_ref(), |key, value| {
            let urls = parse_urls(&key, &value, pool, &mut cached.skipped);
            cached.lists.insert(key, urls);
            Ok(())
        })?;
        Ok(cached)
    }

    /// Replaces the lists of the given keys and keeps all others.
    ///
    /// # Errors
    /// [`CacheError::Locked`], which is temporary, or [`CacheError::Io`]. The file is unchanged then.
    pub fn save(&self, lists: &[(String, Vec<ServiceUrl>)]) -> Result<(), CacheError> {
        let lock = self.lock_with_retry(SAVE_LOCK_ATTEMPTS)?;
        self.remove_leftovers();
        let new = self.sibling_path(&format!("{}.tmp", std::process::id()));
        let written = self
            .write(&new, lists, &lock)
            .and_then(|()| fs::rename(&new, &self.path).map_err(|source| self.io("replace", source)));
        if written.is_err() {
            let _ = fs::remove_file(&new);
        }
        written
    }

    fn write(&self, new: &Path, lists: &[(String, Vec<ServiceUrl>)], lock: &FileLock) -> Result<(), CacheError> {
        let failed = |source| self.io("write", source);
        let mut out = BufWriter::new(File::create(new).map_err(failed)?);
        out.write_all(b"#Dubbo Registry Cache\n").map_err(failed)?;
        let ours: HashSet<&str> = lists.iter().map(|(key, _)| key.as_str()).collect();
        self.for_each_entry(Some(lock), |key, value| {
            if ours.contains(key.as_str()) {
                return Ok(());
            }
            write_entry(&mut out, &key, [value.as_str()])
        })?;
        for (key, urls) in lists {
            write_entry(&mut out, key, urls.iter().map(ServiceUrl::full_text)).map_err(failed)?;
        }
        let file = out.into_inner().map_err(|error| failed(error.into_error()))?;
        file.sync_all().map_err(failed)
    }

    /// Calls `each` for every entry. Without the lock, a corrupted file is not renamed, because another
    /// process may be writing it.
    fn for_each_entry(
        &self,
        lock: Option<&FileLock>,
        mut each: impl FnMut(String, String) -> io::Result<()>,
    ) -> Result<(), CacheError> {
        let file = match File::open(&self.path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            Err(error) => return Err(self.io("open", error)),
        };
        for entry in PropertiesReader::new(BufReader::new(file)) {
            match entry {
                Ok((key, value)) => each(key, value).map_err(|source| self.io("write", source))?,
                Err(PropertiesError::Read(source)) => return Err(self.io("read", source)),
                Err(PropertiesError::Corrupt { line, why }) if lock.is_none() => {
                    let path = self.path.display();
                    tracing::warn!(%path, line, "cache file corrupted or currently written by another process: {why}");
                    return Ok(());
                }
                Err(PropertiesError::Corrupt { line, why }) => {
                    let aside = self.sibling_path("damaged");
                    fs::rename(&self.path, &aside).map_err(|source| self.io("rename", source))?;
                    tracing::warn!(
                        path = %self.path.display(), line, aside = %aside.display(),
                        "corrupted cache file renamed: {why}"
                    );
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    /// Takes the lock. Retries while another process holds it.
    fn lock_with_retry(&self, tries: u32) -> Result<FileLock, CacheError> {
        for _ in 1..tries {
            match self.lock() {
                Err(CacheError::Locked { .. }) => std::thread::sleep(LOCK_RETRY_DELAY),
                lock => return lock,
            }
        }
        self.lock()
    }

    fn lock(&self) -> Result<FileLock, CacheError> {
        let save_guard = SAVE_LOCK.lock();
        let path = self.sibling_path("lock");
        let failed = |source| self.io("lock", source);
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory).map_err(failed)?;
        }
        // Dubbo deletes the lock file. Check that the locked file still exists under its name.
        for _ in 0..3 {
            let mut options = OpenOptions::new();
            let file = options
                .write(true)
                .create(true)
                .truncate(false)
                .open(&path)
                .map_err(failed)?;
            match try_lock(&file) {
                Ok(()) => {}
                Err(TryLockError::WouldBlock) => break,
                Err(TryLockError::Error(error)) => return Err(failed(error)),
            }
            if has_path(&file, &path).map_err(failed)? {
                return Ok(FileLock {
                    _file: file,
                    _saver: save_guard,
                });
            }
        }
        Err(CacheError::Locked {
            path: self.path.clone(),
        })
    }

    /// The path of the file with `.suffix` appended.
    fn sibling_path(&self, suffix: &str) -> PathBuf {
        let mut path = self.path.clone().into_os_string();
        path.push(".");
        path.push(suffix);
        path.into()
    }

    fn remove_leftovers(&self) {
        let (Some(directory), Some(name)) = (self.path.parent(), self.path.file_name().and_then(|name| name.to_str()))
        else {
            return;
        };
        let now = SystemTime::now();
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let file = entry.file_name();
            let middle = file
                .to_str()
                .and_then(|file| file.strip_prefix(name)?.strip_prefix('.')?.strip_suffix(".tmp"));
            let old = || {
                let written = entry.metadata().and_then(|metadata| metadata.modified());
                written.is_ok_and(|written| now.duration_since(written).is_ok_and(|age| age > STALE_FILE_AGE))
            };
            if middle.is_some_and(|middle| middle.parse::<u32>().is_ok()) && old() {
                let _ = fs::remove_file(entry.path());
            }
        }
    }

    fn io(&self, what: &'static str, source: io::Error) -> CacheError {
        CacheError::Io {
            what,
            path: self.path.clone(),
            source,
        }
    }
}

/// Takes the kind of lock that Java's `FileChannel` takes. On Unix, `File::try_lock` takes another kind.
#[cfg(unix)]
fn try_lock(file: &File) -> Result<(), TryLockError> {
    use rustix::fs::{FlockOperation, fcntl_lock};
    use rustix::io::Errno;

    fcntl_lock(file, FlockOperation::NonBlockingLockExclusive).map_err(|error| match error {
        Errno::ACCESS | Errno::AGAIN => TryLockError::WouldBlock,
        error => TryLockError::Error(error.into()),
    })
}

#[cfg(not(unix))]
fn try_lock(file: &File) -> Result<(), TryLockError> {
    file.try_lock()
}

/// Whether `path` still names the open file.
#[cfg(unix)]
fn has_path(file: &File, path: &Path) -> io::Result<bool> {
    use std::os::unix::fs::MetadataExt;

    let held = file.metadata()?.ino();
    Ok(fs::metadata(path).is_ok_and(|named| named.ino() == held))
}

/// Without inode numbers, any file at `path` counts.
#[cfg(not(unix))]
fn has_path(_file: &File, path: &Path) -> io::Result<bool> {
    path.try_exists()
}

fn write_entry(out: &mut impl Write, key: &str, parts: impl IntoIterator<Item = impl AsRef<str>>) -> io::Result<()> {
    properties::write_key(out, key)?;
    for (index, part) in parts.into_iter().enumerate() {
        if index > 0 {
            out.write_all(b" ")?;
        }
        properties::write_value(out, part.as_ref())?;
    }
    out.write_all(b"\n")
}

/// Parses the URLs of a value. They are separated by spaces, but URLs can contain unescaped spaces: a
/// part without `://` belongs to the previous URL.
pub(super) fn parse_urls(key: &str, value: &str, pool: &UrlPool, skipped: &mut SkippedEntries) -> Vec<ServiceUrl> {
    let mut texts: Vec<String> = Vec::new();
    for piece in value.split_ascii_whitespace() {
        match texts.last_mut() {
            Some(last) if !piece.contains("://") => {
                last.push(' ');
                last.push_str(piece);
            }
            _ => texts.push(piece.to_owned()),
        }
    }
    let mut urls = Vec::with_capacity(texts.len());
    for text in texts {
        match pool.parse(&text) {
            Ok(url) if url.protocol().is_some() => urls.push(url),
            Ok(_) => skipped.add(|| format!("`{key}`: url without a protocol")),
            Err(error) => skipped.add(|| format!("`{key}`: {error}")),
        }
    }
    urls
}

#[cfg(test)]
mod process_tests;

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> ServiceUrl {
        ServiceUrl::parse(text).unwrap()
    }

    pub(super) fn file() -> (tempfile::TempDir, CacheFile) {
        let directory = tempfile::tempdir().unwrap();
        let file = CacheFile::new(directory.path().join("below/dubbo-registry-shop-h-1.cache"));
        (directory, file)
    }

    pub(super) fn read(file: &CacheFile) -> HashMap<String, Vec<ServiceUrl>> {
        file.read(&UrlPool::new()).unwrap().lists
    }

    pub(super) fn entry(key: &str, urls: &[&str]) -> (String, Vec<ServiceUrl>) {
        (key.to_owned(), urls.iter().map(|text| url(text)).collect())
    }

    #[test]
    fn what_is_saved_is_read_and_other_keys_survive() {
        let (_directory, file) = file();
        assert!(read(&file).is_empty());
        let empty = "empty://h/com.a.B?category=routers";
        let first = entry("g/com.a.B:1.0.0", &["dubbo://h:1/com.a.B?group=g&x=中", empty]);
        file.save(std::slice::from_ref(&first)).unwrap();
        let second = entry("com.a.C", &["dubbo://h:1/com.a.C"]);
        file.save(std::slice::from_ref(&second)).unwrap();
        assert_eq!(read(&file), HashMap::from([first.clone(), second]));
        let second = entry("com.a.C", &[]);
        file.save(std::slice::from_ref(&second)).unwrap();
        assert_eq!(read(&file), HashMap::from([first, second]));
        let names: Vec<_> = fs::read_dir(file.path().parent().unwrap()).unwrap().collect();
        assert_eq!(names.len(), 2, "the file and its lock: {names:?}");
    }

    #[test]
    fn a_url_with_spaces_survives() {
        let (_directory, file) = file();
        let entry = entry("i", &["route://0.0.0.0/i?rule=a => b c", "dubbo://h:1/i"]);
        file.save(std::slice::from_ref(&entry)).unwrap();
        assert_eq!(read(&file), HashMap::from([entry]));
    }

    #[test]
    fn a_corrupt_file_is_renamed_and_the_next_save_works() {
        let (_directory, file) = file();
        file.save(&[entry("i", &["dubbo://h:1/i"])]).unwrap();
        fs::write(file.path(), b"i=\\uZZZZ\n").unwrap();
        assert!(read(&file).is_empty());
        assert!(!file.path().exists());
        assert_eq!(fs::read(file.sibling_path("damaged")).unwrap(), b"i=\\uZZZZ\n");
        fs::write(file.path(), b"\0\0\0").unwrap();
        file.save(&[entry("i", &["dubbo://h:2/i"])]).unwrap();
        assert_eq!(read(&file), HashMap::from([entry("i", &["dubbo://h:2/i"])]));
    }

    #[test]
    fn invalid_urls_are_skipped_and_counted() {
        let (_directory, file) = file();
        fs::create_dir_all(file.path().parent().unwrap()).unwrap();
        fs::write(file.path(), "server.port=8080\ni=dubbo\\://h\\:1/i dubbo\\://h\\:x/i\n").unwrap();
        let cached = file.read(&UrlPool::new()).unwrap();
        assert_eq!(cached.lists["i"], [url("dubbo://h:1/i")]);
        assert_eq!(cached.skipped.count, 2);
        // Entries of other programs are preserved.
        file.save(&[entry("i", &[])]).unwrap();
        assert!(fs::read_to_string(file.path()).unwrap().contains("server.port=8080\n"));
    }

    #[test]
    fn a_file_that_cannot_be_written_is_an_error_and_stays_as_it_was() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        fs::write(&path, "").unwrap();
        let error = CacheFile::new(path.join("below.cache")).save(&[]).unwrap_err();
        assert!(matches!(error, CacheError::Io { .. }), "{error}");
        assert!(error.to_string().contains("below.cache"));
    }

    #[test]
    fn concurrent_saves_of_threads_lose_no_entry() {
        let (_directory, file) = file();
        std::thread::scope(|scope| {
            for thread in 0..8 {
                let file = &file;
                scope.spawn(move || {
                    for round in 0..10 {
                        let key = format!("i{thread}");
                        file.save(&[entry(&key, &[&format!("dubbo://h:{}/{key}", round + 1)])])
                            .unwrap();
                    }
                });
            }
        });
        let lists = read(&file);
        assert_eq!(lists.len(), 8);
        assert!(lists.values().all(|urls| urls[0].port() == Some(10)));
    }

    #[test]
    fn old_temporary_files_of_killed_processes_are_removed() {
        let (_directory, file) = file();
        file.save(&[]).unwrap();
        let (old, new) = (file.sibling_path("1.tmp"), file.sibling_path("2.tmp"));
        fs::write(&new, "").unwrap();
        File::create(&old)
            .unwrap()
            .set_modified(SystemTime::now() - 2 * STALE_FILE_AGE)
            .unwrap();
        file.save(&[]).unwrap();
        assert_eq!((old.exists(), new.exists()), (false, true));
    }
}
