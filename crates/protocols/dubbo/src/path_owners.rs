//! Tracks which sessions have registered the same node. Two processes on one host can register an
//! identical URL. The node belongs to one lease, and when that session ends, the node must remain for the
//! other.

use std::collections::HashMap;
use std::sync::Arc;

use orana_member::panic_policy::Mutex;

/// Ids of the sessions that registered a path, latest last.
#[derive(Default)]
pub(crate) struct PathOwners(Mutex<HashMap<Arc<str>, Vec<u64>>>);

impl PathOwners {
    /// Adds a session.
    pub(crate) fn insert(&self, path: &Arc<str>, number: u64) {
        self.0.lock().entry(path.clone()).or_default().push(number);
    }

    /// Removes a session.
    pub(crate) fn remove(&self, path: &str, number: u64) {
        let mut holders = self.0.lock();
        if let Some(numbers) = holders.get_mut(path) {
            numbers.retain(|known| *known != number);
            if numbers.is_empty() {
                holders.remove(path);
            }
        }
    }

    /// Returns the sessions, latest first.
    pub(crate) fn owners(&self, path: &str) -> Vec<u64> {
        let numbers = self.0.lock().get(path).cloned().unwrap_or_default();
        numbers.into_iter().rev().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_owner_comes_first_and_an_unused_path_is_removed() {
        let (holders, path) = (PathOwners::default(), Arc::from("/dubbo/a/providers/x"));
        holders.insert(&path, 1);
        holders.insert(&path, 2);
        assert_eq!(holders.owners(&path), [2, 1]);
        holders.remove(&path, 2);
        holders.remove(&path, 3);
        assert_eq!(holders.owners(&path), [1]);
        holders.remove(&path, 1);
        assert!(holders.owners(&path).is_empty() && holders.0.lock().is_empty());
    }
}
