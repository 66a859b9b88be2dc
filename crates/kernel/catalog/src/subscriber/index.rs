//! Finds the subscriptions of a subject without asking every client. It knows nothing about what a subscription is.

use std::collections::{BTreeSet, HashMap};
use std::hash::Hash;

use ahash::RandomState;

/// Subscriptions `S` by subject `K`. Its owner removes each subscription when it ends, so the limits on subscriptions
/// bound the index.
pub struct SubscriberIndex<K, S>(HashMap<K, BTreeSet<S>, RandomState>);

impl<K, S> Default for SubscriberIndex<K, S> {
    fn default() -> Self {
        SubscriberIndex(HashMap::default())
    }
}

impl<K: Eq + Hash, S: Ord> SubscriberIndex<K, S> {
    /// Adds a subscription, unless the index has it.
    pub fn insert(&mut self, subject: K, subscription: S) {
        self.0.entry(subject).or_default().insert(subscription);
    }

    /// Removes a subscription, and the subject with its last one.
    pub fn remove(&mut self, subject: &K, subscription: &S) {
        if let Some(subscriptions) = self.0.get_mut(subject) {
            subscriptions.remove(subscription);
            if subscriptions.is_empty() {
                self.0.remove(subject);
            }
        }
    }

    /// The subscriptions of a subject, sorted.
    pub fn get<'i>(&'i self, subject: &K) -> impl Iterator<Item = &'i S> + use<'i, K, S> {
        self.0.get(subject).into_iter().flatten()
    }
}
