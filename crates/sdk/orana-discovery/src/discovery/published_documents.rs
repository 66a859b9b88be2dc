//! The metadata documents that this process has published. Consumers read them from the metadata service of
//! the process, which is one for all its registries.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, LazyLock};

use orana_wire::discovery::MetadataInfo;
use parking_lot::Mutex;

/// The number of revisions kept for each application. Consumers can ask for a revision that was replaced a
/// moment ago.
const MAX_REVISIONS: usize = 16;

/// The documents by application, the newest last.
type DocumentsByApplication = HashMap<Arc<str>, VecDeque<Arc<MetadataInfo>>>;

static DOCUMENTS: LazyLock<Mutex<DocumentsByApplication>> = LazyLock::new(Mutex::default);

/// Adds a document as the newest one of its application.
pub(super) fn publish(document: Arc<MetadataInfo>) {
    let mut documents = DOCUMENTS.lock();
    let revisions = documents.entry(document.app.as_str().into()).or_default();
    revisions.retain(|known| known.revision != document.revision);
    if revisions.len() == MAX_REVISIONS {
        revisions.pop_front();
    }
    revisions.push_back(document);
}

/// The document of a revision. An empty revision is the newest one.
pub(super) fn find(application: &str, revision: &str) -> Option<Arc<MetadataInfo>> {
    let documents = DOCUMENTS.lock();
    let revisions = documents.get(application)?;
    let found = match revision {
        "" => revisions.back(),
        _ => revisions.iter().find(|document| document.revision == revision),
    };
    found.cloned()
}
