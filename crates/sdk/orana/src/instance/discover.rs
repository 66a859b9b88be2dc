//! Turns the lists of a service into the changes that tower's `Discover` yields.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::stream::{self, BoxStream, Stream, StreamExt, TryStreamExt};
use orana_discovery::discovery::KnownInstances;
use parking_lot::Mutex;
use tokio::sync::watch;
use tower::discover::Change;

use super::watch::next_list;
use super::{InstanceWatch, ServiceInstance};

type InstanceChange = Change<String, ServiceInstance>;

/// The changes of one clone of a watch, from its first poll on. The mutex only keeps the watch `Sync`.
#[derive(Default)]
pub(super) struct ChangeStream(Mutex<Option<BoxStream<'static, InstanceChange>>>);

/// The reader of a clone knows no instance yet.
impl Clone for ChangeStream {
    fn clone(&self) -> ChangeStream {
        ChangeStream::default()
    }
}

impl Stream for InstanceWatch {
    type Item = Result<Change<String, ServiceInstance>, Infallible>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let watch = self.get_mut();
        let started = watch.changes.0.get_mut();
        let changes = started.get_or_insert_with(|| changes_of(watch.lists.clone()));
        changes.poll_next_unpin(context).map(|change| change.map(Ok))
    }
}

impl InstanceWatch {
    /// A `Discover` of the services that `connect` makes for the instances, for a balancer such as tower's
    /// `p2c::Balance`. A changed instance gets a new service.
    ///
    /// That balancer knows no weights, and waits without a limit while there is no instance.
    /// [`balance`](Self::balance) has neither problem.
    pub fn discover<S, F>(
        &self,
        mut connect: F,
    ) -> impl Stream<Item = Result<Change<String, S>, Infallible>> + Unpin + use<S, F>
    where
        F: FnMut(&ServiceInstance) -> S,
    {
        self.clone().map_ok(move |change| match change {
            Change::Insert(address, instance) => Change::Insert(address, connect(&instance)),
            Change::Remove(address) => Change::Remove(address),
        })
    }
}

fn changes_of(mut lists: watch::Receiver<KnownInstances>) -> BoxStream<'static, InstanceChange> {
    lists.mark_changed();
    let nothing: Arc<[ServiceInstance]> = Arc::new([]);
    let batches = stream::unfold((lists, nothing), |(mut lists, known)| async move {
        let list = next_list(&mut lists).await;
        Some((stream::iter(changes_between(&known, &list)), (lists, list)))
    });
    batches.flatten().boxed()
}

/// Insertions come first, so that a balancer is not empty while one instance replaces another.
fn changes_between(old: &[ServiceInstance], new: &[ServiceInstance]) -> Vec<InstanceChange> {
    let mut old = callable_by_address(old);
    let mut changes = Vec::new();
    for (address, instance) in callable_by_address(new) {
        if old.remove(&address) != Some(instance) {
            changes.push(Change::Insert(address, instance.clone()));
        }
    }
    changes.extend(old.into_keys().map(Change::Remove));
    changes
}

fn callable_by_address(instances: &[ServiceInstance]) -> BTreeMap<String, &ServiceInstance> {
    let callable = instances.iter().filter(|instance| instance.weight() > 0.0);
    callable.map(|instance| (instance.address(), instance)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_differences_are_changes() {
        let instance = |port, weight| ServiceInstance::new("shop", "h", port).with_weight(weight);
        let old = [instance(1, 1.0), instance(2, 1.0), instance(3, 1.0), instance(4, 1.0)];
        let new = [
            instance(1, 1.0),
            instance(2, 5.0),
            instance(3, 0.0),
            instance(5, 1.0),
            instance(6, 0.0),
        ];
        let describe = |change| match change {
            Change::Insert(address, _) => format!("+{address}"),
            Change::Remove(address) => format!("-{address}"),
        };
        let changes: Vec<_> = changes_between(&old, &new).into_iter().map(describe).collect();
        assert_eq!(changes, ["+h:2", "+h:5", "-h:3", "-h:4"]);
    }
}
