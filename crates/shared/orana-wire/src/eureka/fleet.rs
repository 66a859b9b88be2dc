//! A client's copy of the registry. It is replaced by full lists and updated by deltas; a hash shows
//! whether it equals the server's state.
//!
//! The cache stores a value that the caller derives from each instance, not the instance itself.
//! Instances that are not up are included, since the server counts them in its hash.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;

use super::applications::Applications;
use super::instance::{ActionType, InstanceInfo, InstanceStatus};

/// Identifies an instance by application and id.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct AppInstanceKey {
    /// The name of the application in upper case.
    pub app: Arc<str>,
    /// The instance id, unique within the application.
    pub id: Arc<str>,
}

/// The cached state of an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CachedInstance<T> {
    /// The status.
    pub status: InstanceStatus,
    /// The value that the caller derived from the instance.
    pub value: T,
}

/// The change of one instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InstanceChange<T> {
    /// The instance.
    pub key: AppInstanceKey,
    /// The state before the change; `None` for a new instance.
    pub before: Option<CachedInstance<T>>,
    /// The state after the change; `None` for a removed instance.
    pub after: Option<CachedInstance<T>>,
}

/// A copy of the registry with a value of type `T` for each instance.
#[derive(Clone, Debug)]
pub struct ApplicationsCache<T> {
    members: BTreeMap<AppInstanceKey, CachedInstance<T>>,
}

impl AppInstanceKey {
    /// The key of an instance.
    pub fn of(instance: &InstanceInfo) -> AppInstanceKey {
        AppInstanceKey {
            app: instance.app.as_str().into(),
            id: instance.instance_id.as_str().into(),
        }
    }
}

impl<T: Clone> ApplicationsCache<T> {
    /// Creates an empty cache.
    pub fn new() -> ApplicationsCache<T> {
        ApplicationsCache {
            members: BTreeMap::new(),
        }
    }

    /// Number of instances.
    pub fn len(&self) -> usize {
        self.members.len()
    }

    /// Whether there are no instances. An empty cache needs a full list, not a delta.
    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// The cached state of an instance.
    pub fn get(&self, position: &AppInstanceKey) -> Option<&CachedInstance<T>> {
        self.members.get(position)
    }

    /// All instances, sorted by key.
    pub fn iter(&self) -> impl Iterator<Item = (&AppInstanceKey, &CachedInstance<T>)> {
        self.members.iter()
    }

    /// Replaces the content with a full list and returns the changes.
    pub fn replace(&mut self, whole: Applications, mut read: impl FnMut(&InstanceInfo) -> T) -> Vec<InstanceChange<T>> {
        let mut before = std::mem::take(&mut self.members);
        let mut turns = Vec::with_capacity(whole.instances.len());
        for instance in whole.instances {
            let turn = self.insert(&instance, &mut read);
            // For an instance that is listed twice, the second change keeps the state before the first.
            let known = before.remove(&turn.key).or(turn.before);
            turns.push(InstanceChange { before: known, ..turn });
        }
        turns.extend(before.into_iter().map(|(position, member)| InstanceChange {
            key: position,
            before: Some(member),
            after: None,
        }));
        turns
    }

    /// Applies a delta and returns the changes. Applying the same delta twice is harmless.
    pub fn apply(&mut self, delta: Applications, mut read: impl FnMut(&InstanceInfo) -> T) -> Vec<InstanceChange<T>> {
        let mut turns = Vec::with_capacity(delta.instances.len());
        for instance in delta.instances {
            turns.push(match instance.action {
                ActionType::Added | ActionType::Modified => self.insert(&instance, &mut read),
                ActionType::Deleted => {
                    let position = AppInstanceKey::of(&instance);
                    let before = self.members.remove(&position);
                    InstanceChange {
                        key: position,
                        before,
                        after: None,
                    }
                }
            });
        }
        turns
    }

    /// The hash of this copy in Eureka's format: the count of each status that occurs, for example
    /// `DOWN_1_UP_12_`.
    pub fn hash_code(&self) -> String {
        hash_code(self.members.values().map(|member| member.status))
    }

    fn insert(&mut self, instance: &InstanceInfo, read: &mut impl FnMut(&InstanceInfo) -> T) -> InstanceChange<T> {
        let position = AppInstanceKey::of(instance);
        let member = CachedInstance {
            status: instance.status,
            value: read(instance),
        };
        let before = self.members.insert(position.clone(), member.clone());
        InstanceChange {
            key: position,
            before,
            after: Some(member),
        }
    }
}

/// The hash of a registry with these instances.
pub fn hash_code(instances: impl Iterator<Item = InstanceStatus>) -> String {
    let mut counts = BTreeMap::<InstanceStatus, usize>::new();
    for status in instances {
        *counts.entry(status).or_default() += 1;
    }
    let mut hash = String::new();
    for (status, count) in counts {
        // Writing to a string does not fail.
        let _ = write!(hash, "{}_{count}_", status.name());
    }
    hash
}

impl<T: Clone> Default for ApplicationsCache<T> {
    fn default() -> ApplicationsCache<T> {
        ApplicationsCache::new()
    }
}
