//! Detects persistent watches that do not report all changes, by comparing the number of children.
//!
//! Servers since 3.8.4 and 3.9.2 do not report a node to a persistent watch if the client may not read
//! it, although the node is in the list of children. This happens if providers with credentials and
//! consumers without use the same directory. Does no I/O; the session calls it once per maintenance
//! interval.

use std::collections::HashSet;

use super::node_path::WatchedPath;

/// Every path is checked once per this number of calls.
const AUDIT_PERIOD: usize = 60;

/// The audit state of one session.
#[derive(Default)]
pub(super) struct WatchAudit {
    /// Paths with changes that the persistent watch did not report.
    unreliable: HashSet<WatchedPath>,
    /// Paths whose last count was wrong. The event may just have been late.
    suspects: HashSet<WatchedPath>,
    /// Paths not yet checked in this period.
    remaining: Vec<WatchedPath>,
}

impl WatchAudit {
    /// Returns the paths to check now: their share of all watched paths, and the suspects.
    pub(super) fn next_paths<'p>(&mut self, paths: impl ExactSizeIterator<Item = &'p WatchedPath>) -> Vec<WatchedPath> {
        let share = paths.len().div_ceil(AUDIT_PERIOD);
        if self.remaining.is_empty() {
            let candidates = paths.filter(|path| **path != WatchedPath::Root && !self.unreliable.contains(*path));
            self.remaining = candidates.cloned().collect();
        }
        let mut due = self.remaining.split_off(self.remaining.len().saturating_sub(share));
        due.extend(
            self.suspects
                .iter()
                .filter(|path| !due.contains(path))
                .cloned()
                .collect::<Vec<_>>(),
        );
        due
    }

    /// Records a count. Returns `true` if it was wrong twice in a row, so the path needs one-shot
    /// watches from now on. One wrong count can be caused by events in transit, but not for a whole
    /// interval.
    pub(super) fn record_count(&mut self, path: &WatchedPath, as_known: bool) -> bool {
        if as_known {
            self.suspects.remove(path);
            return false;
        }
        if self.suspects.insert(path.clone()) {
            return false;
        }
        self.suspects.remove(path);
        self.unreliable.insert(path.clone())
    }

    /// Whether the persistent watch of a path is known to miss changes.
    pub(super) fn is_unreliable(&self, path: &WatchedPath) -> bool {
        self.unreliable.contains(path)
    }

    /// Forgets a path that is no longer watched.
    pub(super) fn forget(&mut self, path: &WatchedPath) {
        self.unreliable.remove(path);
        self.suspects.remove(path);
    }
}

#[cfg(test)]
mod tests {
    use orana_core::Category;

    use super::*;

    fn paths(count: usize) -> Vec<WatchedPath> {
        let path = |nth: usize| WatchedPath::Category(format!("i{nth}").into(), Category::Providers);
        std::iter::once(WatchedPath::Root).chain((1..count).map(path)).collect()
    }

    #[test]
    fn every_path_except_the_root_is_checked_once_per_period() {
        let paths = paths(200);
        let mut audit = WatchAudit::default();
        let mut counted = HashSet::new();
        for _ in 0..AUDIT_PERIOD {
            for path in audit.next_paths(paths.iter()) {
                counted.insert(path);
            }
        }
        assert_eq!(counted.len(), 199);
        assert!(!counted.contains(&WatchedPath::Root));
    }

    #[test]
    fn a_path_is_unreliable_after_two_wrong_counts_in_a_row() {
        let paths = paths(2);
        let path = &paths[1];
        let mut audit = WatchAudit::default();
        assert!(!audit.record_count(path, false));
        assert!(audit.next_paths(paths.iter()).contains(path));
        assert!(!audit.record_count(path, true));
        assert!(!audit.record_count(path, false));
        assert!(!audit.is_unreliable(path));
        assert!(audit.record_count(path, false));
        assert!(audit.is_unreliable(path));
        audit.remaining.clear();
        assert_eq!(audit.next_paths(paths.iter()), []);
    }
}
