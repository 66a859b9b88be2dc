//! Checks the tables of a database against their manifests before fjall opens them. fjall trusts the
//! manifest: one wrong byte can make it allocate gigabytes of memory, and it deletes tables that a
//! corrupted manifest no longer names.
//!
//! This module knows the file layout of lsm-tree 3: `current` names a manifest and its checksum, and the
//! manifest names each table and its checksum. The damage tests fail if a later version changes it.
use std::fs::{self, File};
use std::io::{self, ErrorKind, Read};
use std::path::Path;

use xxhash_rust::xxh3::Xxh3;

use super::error::{ErrorContext, StoreError};

const BUFFER_BYTES: usize = 128 << 10;

/// Checks every file that a manifest of the database names. `ours` is the number of keyspaces besides
/// fjall's own.
pub(super) fn check(database: &Path, ours: usize) -> Result<(), StoreError> {
    let keyspaces = database.join("keyspaces");
    for number in 0..=ours {
        let current = keyspaces.join(number.to_string()).join("current");
        if !current.try_exists().context("inspect", &current)? {
            return Err(StoreError::corrupt(&current, "a file of the database", "nothing"));
        }
    }
    for entry in fs::read_dir(&keyspaces).context("list", &keyspaces)? {
        let keyspace = entry.context("list", &keyspaces)?.path();
        // A keyspace without this file was never completed.
        if keyspace.join("current").is_file() {
            check_keyspace(&keyspace)?;
        }
    }
    Ok(())
}

fn check_keyspace(keyspace: &Path) -> Result<(), StoreError> {
    let path = keyspace.join("current");
    let current = fs::read(&path).context("read", &path)?;
    let Some((number, checksum)) = manifest_of(&current) else {
        return Err(StoreError::corrupt(
            &path,
            "the number and the checksum of a manifest",
            format!("{current:02x?}"),
        ));
    };
    let manifest = keyspace.join(format!("v{number}"));
    check_file(&manifest, checksum)?;
    for (number, checksum) in tables_of(&manifest)? {
        check_file(&keyspace.join("tables").join(number.to_string()), checksum)?;
    }
    Ok(())
}

/// Reads number and checksum of the current manifest.
fn manifest_of(mut current: &[u8]) -> Option<(u64, u128)> {
    let found = (
        u64::from_le_bytes(read_array(&mut current)?),
        u128::from_le_bytes(read_array(&mut current)?),
    );
    // The type of checksum. Only type 0 exists.
    (current == [0]).then_some(found)
}

/// Reads number and checksum of each table from a manifest.
fn tables_of(manifest: &Path) -> Result<Vec<(u64, u128)>, StoreError> {
    let corrupt = |found: String| StoreError::corrupt(manifest, "a list of tables", found);
    let archive = sfa::Reader::new(manifest).map_err(|error| corrupt(format!("{error:?}")))?;
    let section = archive
        .toc()
        .section(b"tables")
        .ok_or_else(|| corrupt("none".to_owned()))?;
    let mut bytes = Vec::new();
    section
        .buf_reader(manifest)
        .and_then(|mut reader| reader.read_to_end(&mut bytes))
        .context("read", manifest)?;
    parse_tables(&mut bytes.as_slice()).ok_or_else(|| corrupt(format!("{} bytes that end early", bytes.len())))
}

/// Parses levels of runs of tables, with number, type of checksum, checksum and sequence number of each
/// table.
fn parse_tables(bytes: &mut &[u8]) -> Option<Vec<(u64, u128)>> {
    let mut tables = Vec::new();
    let [levels] = read_array(bytes)?;
    for _ in 0..levels {
        let [runs] = read_array(bytes)?;
        for _ in 0..runs {
            for _ in 0..u32::from_le_bytes(read_array(bytes)?) {
                let number = u64::from_le_bytes(read_array(bytes)?);
                let [_kind] = read_array(bytes)?;
                let checksum = u128::from_le_bytes(read_array(bytes)?);
                let _sequence: [u8; 8] = read_array(bytes)?;
                tables.push((number, checksum));
            }
        }
    }
    Some(tables)
}

fn read_array<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (first, rest) = bytes.split_first_chunk::<N>()?;
    *bytes = rest;
    Some(*first)
}

fn check_file(path: &Path, expected: u128) -> Result<(), StoreError> {
    let found = match checksum(path) {
        Ok(found) => found,
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return Err(StoreError::corrupt(path, "a file of the database", "nothing"));
        }
        Err(error) => return Err(error).context("read", path),
    };
    if found == expected {
        return Ok(());
    }
    Err(StoreError::corrupt(
        path,
        format!("checksum {expected:032x}"),
        format!("{found:032x}"),
    ))
}

fn checksum(path: &Path) -> io::Result<u128> {
    let mut file = File::open(path)?;
    let mut hasher = Xxh3::new();
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok(hasher.digest128()),
            read => hasher.update(buffer.get(..read).unwrap_or_default()),
        }
    }
}
