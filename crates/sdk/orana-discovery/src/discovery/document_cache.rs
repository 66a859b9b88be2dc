//! Metadata documents on disk, one file for each revision. A revision never changes, so a restarted consumer
//! asks no provider for it. A failure only costs such a request.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use orana_core::percent;
use orana_wire::discovery::MetadataInfo;
use tokio::task::spawn_blocking;

/// Above this number of files, the oldest ones are deleted.
const MAX_FILES: usize = 500;

/// A directory of documents. Several processes can share it.
pub(super) struct DocumentCache(pub(super) PathBuf);

impl DocumentCache {
    pub(super) async fn load(&self, application: &str, revision: &str) -> Option<MetadataInfo> {
        let file = self.file(application, revision);
        let read = move || MetadataInfo::from_json(&fs::read_to_string(file).ok()?).ok();
        spawn_blocking(read).await.ok()??.check_revision(revision).ok()
    }

    pub(super) async fn save(&self, application: &str, document: &MetadataInfo) {
        let (directory, file, text) = (
            self.0.clone(),
            self.file(application, &document.revision),
            document.to_json(),
        );
        if let Ok(Err(error)) = spawn_blocking(move || write(&directory, &file, &text)).await {
            tracing::warn!(directory = %self.0.display(), %error, "cannot cache a metadata document");
        }
    }

    /// Other programs choose both names, so they are escaped.
    fn file(&self, application: &str, revision: &str) -> PathBuf {
        self.0.join(format!(
            "{}@{}.json",
            percent::encode(application),
            percent::encode(revision)
        ))
    }
}

fn write(directory: &Path, file: &Path, text: &str) -> io::Result<()> {
    let mut builder = fs::DirBuilder::new();
    // Documents contain the tokens of services. On Windows, the directory inherits its parent's ACL.
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(directory)?;
    // A reader ignores an incomplete file, because it is no valid JSON.
    fs::write(file, text)?;
    let entries = fs::read_dir(directory)?.flatten();
    let mut files: Vec<_> = entries
        .filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path())))
        .collect();
    files.sort_unstable();
    files
        .iter()
        .rev()
        .skip(MAX_FILES)
        .try_for_each(|(_, file)| fs::remove_file(file))
}

#[cfg(test)]
mod tests {
    use orana_core::ServiceUrl;

    use super::*;

    #[tokio::test]
    async fn only_a_complete_document_of_the_same_application_is_loaded() {
        let directory = tempfile::tempdir().unwrap();
        let cache = DocumentCache(directory.path().join("documents"));
        let document = MetadataInfo::new("shop", &[ServiceUrl::parse("dubbo://h:1/a.B").unwrap()]);
        cache.save("../shop", &document).await;
        assert_eq!(fs::read_dir(&cache.0).unwrap().count(), 1);
        assert_eq!(
            cache.load("../shop", &document.revision).await.as_ref(),
            Some(&document)
        );
        assert_eq!(cache.load("cart", &document.revision).await, None);
        fs::write(cache.file("../shop", &document.revision), "{\"app\"").unwrap();
        assert_eq!(cache.load("../shop", &document.revision).await, None);
    }
}
