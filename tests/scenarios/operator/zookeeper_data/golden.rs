//! The data directories that real ZooKeepers have written in `releases.rs`, with the tree that they served and the
//! session that owns its ephemeral nodes.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use orana_migration::zookeeper_data::{MigrationError, ZooKeeperDirectories, ZooKeeperImport};
use orana_tests::TestScenario;
use orana_tests::clients::raw_client::SessionKey;
use orana_tests::host::paths;

pub(super) const LINES: [&str; 6] = ["3.4", "3.5", "3.6", "3.7", "3.8", "3.9"];

/// A copy that a scenario may change.
pub(super) struct GoldenDirectory {
    /// The directory `version-2`.
    pub(super) files: PathBuf,
    pub(super) tree: Vec<String>,
    pub(super) session: SessionKey,
}

impl GoldenDirectory {
    /// Copies the files of a line such as `3.4` to the directory `name` of the scenario.
    pub(super) fn copy(scenario: &TestScenario, line: &str, name: &str) -> Result<GoldenDirectory> {
        let golden = paths::repository().join("crates/shared/orana-wire/tests/golden/zookeeper-data");
        let source = golden.join(line);
        let files = scenario.dir().join(name).join("version-2");
        fs::create_dir_all(&files)?;
        for entry in fs::read_dir(source.join("version-2"))? {
            let entry = entry?;
            fs::copy(entry.path(), files.join(entry.file_name()))?;
        }
        let tree = fs::read_to_string(source.join("tree.txt"))?;
        let session = fs::read_to_string(source.join("session.txt"))?;
        let (id, password) = session
            .trim()
            .split_once(' ')
            .context("expected an id and a password")?;
        Ok(GoldenDirectory {
            files,
            tree: tree.lines().map(str::to_owned).collect(),
            session: SessionKey {
                id: i64::from_str_radix(id, 16)?,
                password: u128::from_str_radix(password, 16)?.to_be_bytes(),
            },
        })
    }

    /// The files of the kind `snapshot` or `log`, the oldest one first.
    pub(super) fn list(&self, kind: &str) -> Result<Vec<PathBuf>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.files)? {
            let path = entry?.path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            if let [prefix, zxid, ..] = name.split('.').collect::<Vec<_>>()[..]
                && prefix == kind
            {
                files.push((i64::from_str_radix(zxid, 16)?, path));
            }
        }
        files.sort();
        Ok(files.into_iter().map(|(_, path)| path).collect())
    }

    pub(super) fn newest(&self, kind: &str) -> Result<PathBuf> {
        self.list(kind)?.pop().with_context(|| format!("there is no {kind}"))
    }

    pub(super) fn read(&self) -> Result<ZooKeeperImport, MigrationError> {
        read_directory(&self.files)
    }
}

/// Reads a `dataDir` that needs no other directory.
pub(super) fn read_directory(directory: &Path) -> Result<ZooKeeperImport, MigrationError> {
    ZooKeeperImport::read(&ZooKeeperDirectories::new(directory, Some(directory)))
}
