//! Counts rule documents in the metrics of the application and removes duplicate warnings. All
//! references and services of an application read the same documents; a problem in a document is logged
//! once.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use orana_routing::telemetry::Metrics;
use parking_lot::Mutex;

use super::document_watch::RuleChange;

/// The observer of one application. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct RuleObserver {
    metrics: Option<Metrics>,
    reported: Arc<Mutex<ReportedNotes>>,
}

/// For each existing document: a hash of its newest text, and hashes of the warnings already reported
/// for that text.
#[derive(Default)]
struct ReportedNotes {
    documents: HashMap<Arc<str>, (u64, HashSet<u64>)>,
    hasher: RandomState,
}

impl RuleObserver {
    /// Uses `metrics` from now on.
    pub(crate) fn with_metrics(self, metrics: Option<Metrics>) -> RuleObserver {
        RuleObserver { metrics, ..self }
    }

    pub(crate) fn metrics(&self) -> Option<&Metrics> {
        self.metrics.as_ref()
    }

    /// Records the new content of a document. Returns the `notes` that no other reference or service has
    /// reported yet.
    pub(crate) fn observe(&self, change: &RuleChange, mut notes: Vec<String>) -> Vec<String> {
        if change.value.problem.is_some() {
            return notes;
        }
        let text = change.value.text.as_deref();
        if let Some(metrics) = &self.metrics {
            metrics.record_document(change.kind.group(), &change.key, text);
        }
        let mut known = self.reported.lock();
        let ReportedNotes { documents, hasher } = &mut *known;
        let Some(text) = text else {
            documents.remove(&change.key);
            return notes;
        };
        let text = hasher.hash_one(text);
        let (newest, seen) = documents.entry(Arc::clone(&change.key)).or_default();
        if *newest != text {
            (*newest, *seen) = (text, HashSet::new());
        }
        notes.retain(|note| seen.insert(hasher.hash_one(note)));
        notes
    }
}
