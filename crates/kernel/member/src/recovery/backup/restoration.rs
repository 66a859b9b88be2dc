//! Creates a data directory from a backup, for the first member of a new cluster.

use std::fs;
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::Path;

use orana_state::{Area, State};

use super::{BackupChecker, BackupError, BackupHeader, random_id};
use crate::peer::ClusterId;
use crate::raft::LogEnd;
use crate::runtime::clock::wall_time;
use crate::store::{MemberIdentity, MemberStore, StoreError};

const BUFFER_BYTES: usize = 256 << 10;
/// Every new ext4 file system contains this directory.
const LOST_FILES: &str = "lost+found";

/// Why a backup is restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestorePurpose {
    /// The new cluster replaces the original.
    Recovery,
    /// The new cluster runs beside the original, and contacts nothing that the backup names.
    Drill,
}

/// The result of [`restore_backup`].
#[derive(Debug)]
pub struct RestoredBackup {
    /// What the backup says about itself.
    pub header: BackupHeader,
    /// The ID of the new cluster.
    pub cluster: ClusterId,
    /// The names of its webhooks.
    pub webhooks: Vec<String>,
    /// The names of the sites that it follows.
    pub site_links: Vec<String>,
}

/// Creates the data directory of a new cluster with one member.
/// `directory` must be empty or missing. A corrupted backup changes nothing on the disk.
///
/// Leases get their full period when the member starts, so that running applications stay listed until they have
/// registered again. No ZooKeeper session can be resumed.
///
/// # Errors
/// [`BackupError`] if the backup is corrupted, or if the directory cannot be used.
pub fn restore_backup(
    backup: &mut (impl Read + Seek),
    directory: &Path,
    purpose: RestorePurpose,
) -> Result<RestoredBackup, BackupError> {
    expect_empty(directory)?;
    let (header, mut state) = read_backup(backup)?;
    state.set_drill(purpose == RestorePurpose::Drill);
    state.prepare_for_new_cluster(wall_time(), random_id()? as u8);
    let names = |area| state.record_names(area, &[]).map(str::to_owned).collect();
    Ok(RestoredBackup {
        header,
        webhooks: names(Area::Webhooks),
        site_links: names(Area::SiteLinks),
        cluster: create_data_directory(directory, state)?,
    })
}

fn expect_empty(directory: &Path) -> Result<(), BackupError> {
    if directory.exists() && !content(directory)?.is_empty() {
        return Err(BackupError::NotEmpty(directory.to_owned()));
    }
    Ok(())
}

/// Creates the data directory of a new cluster with one member that starts from `state`, and returns the id of the
/// cluster. Leases get their full period when the member starts.
///
/// # Errors
/// [`BackupError`] if `directory` is not empty or cannot be written. Nothing is left behind then.
pub fn create_data_directory(directory: &Path, state: State) -> Result<ClusterId, BackupError> {
    expect_empty(directory)?;
    let existed = directory.exists();
    let cluster = ClusterId(random_id()?);
    create_directory(directory, cluster, state).inspect_err(|_| {
        // The first error is more useful than one of these.
        let _ = remove_content(directory);
        if !existed {
            let _ = fs::remove_dir(directory);
        }
    })?;
    Ok(cluster)
}

fn create_directory(directory: &Path, cluster: ClusterId, state: State) -> Result<(), BackupError> {
    let identity = MemberIdentity {
        member: random_id()?,
        cluster: Some(cluster.0),
    };
    let store = MemberStore::start_restoration(directory)?;
    LogEnd::default().start_cluster(&store, identity, state)?;
    Ok(store.complete_restoration()?)
}

/// Decodes a backup. Reads the file twice: first the checksum, then the state.
///
/// # Errors
/// [`BackupError`] if the backup is corrupted.
pub fn read_backup(file: &mut (impl Read + Seek)) -> Result<(BackupHeader, State), BackupError> {
    let mut checker = BackupChecker::default();
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match file.read(&mut buffer)? {
            0 => break,
            read => checker.update(buffer.get(..read).unwrap_or_default())?,
        }
    }
    let header = checker.finish()?.clone();
    file.seek(SeekFrom::Start(checker.header_bytes() as u64))?;
    let mut input = BufReader::with_capacity(BUFFER_BYTES, file);
    let mut failure = None;
    let blocks = std::iter::from_fn(|| match read_block(&mut input) {
        Ok(block) => block,
        Err(error) => {
            failure = Some(error);
            None
        }
    });
    let state = State::decode(blocks);
    if let Some(error) = failure {
        return Err(error.into());
    }
    let state = state.map_err(|error| BackupError::Corrupt(error.to_string()))?;
    Ok((header, state))
}

/// The next block, or `None` after the last one.
fn read_block(input: &mut impl Read) -> io::Result<Option<Vec<u8>>> {
    let mut length = [0; 4];
    input.read_exact(&mut length)?;
    let length = u64::from(u32::from_le_bytes(length));
    let mut block = Vec::new();
    if input.take(length).read_to_end(&mut block)? as u64 != length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(Some(block).filter(|block| !block.is_empty()))
}

fn content(directory: &Path) -> Result<Vec<fs::DirEntry>, StoreError> {
    let listed = fs::read_dir(directory).and_then(|entries| {
        let entries = entries.filter(|entry| !entry.as_ref().is_ok_and(|entry| entry.file_name() == LOST_FILES));
        entries.collect()
    });
    listed.map_err(|source| StoreError::Io {
        action: "list",
        path: directory.to_owned(),
        source,
    })
}

fn remove_content(directory: &Path) -> io::Result<()> {
    for entry in content(directory).map_err(io::Error::other)? {
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?
        } else {
            fs::remove_file(entry.path())?
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::Write;

    use super::*;
    use crate::store::StoreOptions;

    fn file(bytes: &[u8]) -> File {
        let mut file = tempfile::tempfile().expect("a file");
        file.write_all(bytes).expect("written");
        file.rewind().expect("at the start");
        file
    }

    #[test]
    fn only_a_complete_backup_and_an_empty_directory_are_used() {
        let bytes = super::super::tests::backup();
        let parent = tempfile::tempdir().expect("a directory");
        let directory = parent.path().join("data");
        let corrupt = restore_backup(
            &mut file(&bytes[..bytes.len() - 1]),
            &directory,
            RestorePurpose::Recovery,
        );
        assert!(matches!(corrupt, Err(BackupError::Corrupt(_))));
        assert!(!directory.exists());

        fs::create_dir_all(directory.join(LOST_FILES)).expect("a directory");
        let RestoredBackup { header, cluster, .. } =
            restore_backup(&mut file(&bytes), &directory, RestorePurpose::Recovery).expect("restored");
        assert!(header.cluster.is_some_and(|earlier| earlier != cluster));
        let (store, _) = MemberStore::open(&directory, StoreOptions::default()).expect("a data directory");
        let identity = store.member().expect("a record").expect("an identity");
        assert_eq!(identity.cluster, Some(cluster.0));
        // The log continues after the entries in the backup.
        assert_eq!(store.indexes(), 9..9);
        drop(store);
        let again = restore_backup(&mut file(&bytes), &directory, RestorePurpose::Recovery);
        assert!(matches!(again, Err(BackupError::NotEmpty(_))));
    }

    #[test]
    fn an_interrupted_restoration_is_not_taken_for_an_empty_directory() {
        let directory = tempfile::tempdir().expect("a directory");
        drop(MemberStore::start_restoration(directory.path()).expect("created"));
        let opened = MemberStore::open(directory.path(), StoreOptions::default());
        assert!(matches!(opened, Err(StoreError::HalfRestored { .. })));
    }
}
