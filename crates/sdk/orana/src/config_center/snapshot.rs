//! Stores the last good content of a config on disk, so that an application can start while the config center is
//! unreachable. The file can contain secrets, so only its owner can read it. All methods that touch the file block.

use std::fs::{self, DirBuilder};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use orana_core::ServiceUrl;
use xxhash_rust::xxh3::xxh3_128;

use super::error::ConfigName;

const MAX_READABLE_CHARS: usize = 64;

#[derive(Clone)]
pub(super) struct SnapshotFile {
    path: PathBuf,
}

impl SnapshotFile {
    /// The name depends on everything that selects a config, so no other scope or account ever starts from this file.
    pub(super) fn new(directory: &Path, application: &str, center: &ServiceUrl, name: &ConfigName) -> SnapshotFile {
        let parameters = ["namespace", "root", "contextPath", "username"].map(|key| center.parameter(key));
        let address = center.address();
        let server = [center.protocol(), center.user(), Some(&*address), center.path()];
        let config = [application, &*name.group, &*name.data_id].map(Some);
        let parts = server.into_iter().chain(parameters).chain(config);
        let scope = Vec::from_iter(parts.map(Option::unwrap_or_default)).join("\0");
        let readable = name
            .data_id
            .chars()
            .filter(|c| c.is_ascii_alphanumeric() || "._-".contains(*c));
        let readable: String = readable.take(MAX_READABLE_CHARS).collect();
        SnapshotFile {
            path: directory.join(format!("{:032x}-{readable}", xxh3_128(scope.as_bytes()))),
        }
    }

    pub(super) fn default_directory() -> Option<PathBuf> {
        Some(std::env::home_dir()?.join(".orana").join("snapshots"))
    }

    pub(super) fn read(&self) -> Option<String> {
        fs::read_to_string(&self.path)
            .inspect_err(|error| self.log_failure("read", error))
            .ok()
    }

    /// A failure is only logged, because a read-only file system must not stop the program.
    pub(super) fn write(&self, text: &str) {
        let replace = || -> io::Result<()> {
            let directory = self.path.parent().unwrap_or(Path::new("."));
            let mut builder = DirBuilder::new();
            // On Windows, the directory and the file inherit the parent's ACL.
            #[cfg(unix)]
            std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
            builder.recursive(true).create(directory)?;
            // It is created with the mode 0600.
            let mut file = tempfile::NamedTempFile::new_in(directory)?;
            file.write_all(text.as_bytes())?;
            file.as_file().sync_all()?;
            file.persist(&self.path)?;
            Ok(())
        };
        if let Err(error) = replace() {
            self.log_failure("write", &error);
        }
    }

    pub(super) fn remove(&self) {
        if let Err(error) = fs::remove_file(&self.path) {
            self.log_failure("remove", &error);
        }
    }

    fn log_failure(&self, action: &str, error: &io::Error) {
        if action == "write" || error.kind() != io::ErrorKind::NotFound {
            tracing::warn!(path = %self.path.display(), %error, "cannot {action} the snapshot of a config");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    fn file(directory: &Path, address: &str, group: &str) -> SnapshotFile {
        let name = ConfigName {
            data_id: "../shop.yaml".to_owned(),
            group: group.to_owned(),
            namespace: None,
        };
        SnapshotFile::new(directory, "shop", &ServiceUrl::parse(address).unwrap(), &name)
    }

    #[test]
    fn each_scope_has_its_own_file() {
        let scopes = [
            ("orana://h", "A"),
            ("orana://h", "B"),
            ("orana://g", "A"),
            ("orana://h?namespace=prod", "A"),
            ("orana://ann:pw@h", "A"),
            ("zookeeper://h", "A"),
            ("zookeeper://h/team", "A"),
        ];
        let path = |(address, group)| file(Path::new("d"), address, group).path;
        assert_eq!(BTreeSet::from(scopes.map(path)).len(), scopes.len());
        assert_eq!(
            path(("orana://ann:new@h?check=false", "A")),
            path(("orana://ann:pw@h", "A"))
        );
    }

    #[test]
    fn only_the_owner_can_read_a_snapshot() {
        let home = tempfile::tempdir().unwrap();
        let directory = home.path().join("snapshots");
        let file = file(&directory, "orana://h", "A");
        file.write("a: 1");
        assert_eq!(file.read().as_deref(), Some("a: 1"));
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&directory), mode(&file.path)), (0o700, 0o600));
        assert_eq!(file.path.parent(), Some(&*directory));
    }
}
