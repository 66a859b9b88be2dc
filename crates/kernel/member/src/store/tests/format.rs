//! A data directory in another format is rejected before anything in it is written.
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::{fs, io};

use tempfile::TempDir;

use super::{TestResult, open};
use crate::obsolete_format::EXPORT_AND_IMPORT;
use crate::store::StoreError;
use crate::store::identity::FORMAT;

/// Fails if the directory has a subdirectory.
fn read_files(directory: &Path) -> io::Result<BTreeMap<OsString, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        files.insert(entry.file_name(), fs::read(entry.path())?);
    }
    Ok(files)
}

/// Opens a directory in `format`, checks that no file was added or changed, and returns the error.
fn rejection_of(format: u32) -> io::Result<StoreError> {
    let directory = TempDir::new()?;
    fs::write(
        directory.path().join("identity"),
        format!("Orana data directory\nformat = {format}\n"),
    )?;
    let before = read_files(directory.path())?;

    let error = open(directory.path()).map(drop).expect_err("another format");

    assert_eq!(read_files(directory.path())?, before);
    Ok(error)
}

#[test]
fn an_older_directory_is_left_untouched_with_advice_to_export_it() -> TestResult {
    for format in 1..FORMAT {
        let error = rejection_of(format)?;
        assert!(
            matches!(error, StoreError::ObsoleteFormat { found, .. } if found == format),
            "{error}"
        );
        assert!(error.to_string().ends_with(EXPORT_AND_IMPORT), "{error}");
    }
    Ok(())
}

#[test]
fn a_newer_directory_is_left_untouched() -> TestResult {
    let error = rejection_of(FORMAT + 1)?;
    assert!(
        matches!(error, StoreError::UnknownFormat { found, known: FORMAT, .. } if found == FORMAT + 1),
        "{error}"
    );
    Ok(())
}
