//! One subscription: converts the registry's callbacks into snapshots and sends a `lookup` for anything
//! that a callback leaves open.
//!
//! It knows nothing about connections. It ends with the session or when the receiver of the snapshots is
//! dropped.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use orana_core::{
    Backoff, BoxFuture, CallbackListener, Category, Invocation, Invoker, RpcError, RpcErrorCode, RpcReply, ServiceUrl,
};
use orana_rpc::decode_arguments;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::registry_service::{DecodedUrls, LISTENER_ARGUMENT};
use super::session::SimpleSession;
use super::url_lists::{self, PushedLists};
use crate::backend::{SnapshotReceiver, SnapshotSender};
use crate::error::{RegistryError, RegistryErrorKind};
use crate::query::ServiceQuery;
use crate::snapshot::{ServiceSnapshot, SkippedEntries};

/// Delay before a failed `lookup` is repeated.
const LOOKUP_RETRY_DELAY: Duration = Duration::from_secs(1);

/// Subscribes over `session` and returns the stream once the first lists are complete.
pub(super) async fn subscribe(
    session: &Arc<SimpleSession>,
    query: &ServiceQuery,
) -> Result<SnapshotReceiver, RegistryError> {
    let (sender, receiver) = SnapshotReceiver::channel();
    let url = query.to_url();
    let interface = session.package.notify_listener();
    let subscription = Arc::new(SimpleSubscription {
        query: query.clone(),
        sender,
        state: Mutex::default(),
        lookup_needed: Notify::new(),
        url: ServiceUrl::builder("dubbo", "127.0.0.1").path(interface).build(),
    });
    let listener = CallbackListener::new(interface, Arc::clone(&subscription) as Arc<dyn Invoker>);
    let argument = listener.register_as(LISTENER_ARGUMENT);
    session.call::<()>("subscribe", &url, Some(argument)).await?;
    // Some registries push no initial list, in particular if it would be empty.
    if !subscription.state.lock().initialized {
        let counts = subscription.state.lock().push_counts.clone();
        let listed = session.lookup(query).await?;
        subscription.apply_lookup(&counts, listed);
    }
    let task = run_lookups(Arc::clone(session), subscription, listener, url);
    if !session.spawn_watch(task) {
        let what = "the connection closed during `subscribe`";
        return Err(RegistryError::new(
            RegistryErrorKind::Unreachable,
            Arc::clone(&session.address),
            what,
        ));
    }
    Ok(receiver)
}

/// Sends a `lookup` whenever a callback was incomplete, until the receiver is dropped.
async fn run_lookups(
    session: Arc<SimpleSession>,
    subscription: Arc<SimpleSubscription>,
    listener: CallbackListener,
    url: ServiceUrl,
) {
    loop {
        tokio::select! {
            () = subscription.sender.closed() => break,
            () = subscription.lookup_needed.notified() => {}
        }
        let counts = subscription.state.lock().push_counts.clone();
        match session.lookup(&subscription.query).await {
            Ok(listed) => subscription.apply_lookup(&counts, listed),
            Err(error) => {
                tracing::debug!(%error, "`lookup` failed; it is repeated after a delay");
                subscription.lookup_needed.notify_one();
                sleep(LOOKUP_RETRY_DELAY).await;
            }
        }
    }
    let argument = listener.unregister_as(LISTENER_ARGUMENT);
    // The listener is released, but the registry keeps sending to it. The task ends with the connection.
    let mut backoff = Backoff::new(LOOKUP_RETRY_DELAY, LOOKUP_RETRY_DELAY * 64);
    while let Err(error) = session.call::<()>("unsubscribe", &url, Some(argument.clone())).await {
        tracing::debug!(%error, "cannot unsubscribe; retrying");
        sleep(backoff.next_delay()).await;
    }
}

/// The listener that the registry calls back.
struct SimpleSubscription {
    query: ServiceQuery,
    sender: SnapshotSender,
    state: Mutex<PushState>,
    /// Signals that a callback left some categories open.
    lookup_needed: Notify,
    url: ServiceUrl,
}

#[derive(Default)]
struct PushState {
    /// Number of callbacks that mentioned each category.
    push_counts: PushCounts,
    /// The categories with at least one URL. Used for queries of one interface.
    non_empty: HashSet<Category>,
    /// The interfaces with at least one URL. Used for queries of all interfaces.
    interfaces: HashSet<Arc<str>>,
    /// The invalid entries of the last callback. They stay reported until the next callback, even if a
    /// `lookup` comes in between.
    skipped: SkippedEntries,
    /// Whether the first lists are complete.
    initialized: bool,
}

type PushCounts = BTreeMap<Category, u64>;

impl SimpleSubscription {
    /// Handles a callback.
    fn apply_push(&self, listed: DecodedUrls) {
        if self.query.any_interface() {
            // Some registries push one list for each interface, others one list for all. A `lookup` is
            // complete in both cases.
            return self.lookup_needed.notify_one();
        }
        let PushedLists { mut lists, skipped } = url_lists::pushed_lists(&self.query, listed);
        let mut state = self.state.lock();
        let state = &mut *state;
        for category in lists.keys() {
            *state.push_counts.entry(*category).or_default() += 1;
        }
        let mut snapshot = ServiceSnapshot::new(Arc::clone(self.query.interface()));
        let mut incomplete = false;
        for category in self.query.categories() {
            match lists.remove(category) {
                Some(list) => {
                    match list.is_empty() {
                        true => state.non_empty.remove(category),
                        false => state.non_empty.insert(*category),
                    };
                    snapshot.set(*category, list.into());
                }
                // The category had URLs and the callback does not say that it is empty now, or nothing
                // is known about it yet.
                None if !state.initialized || state.non_empty.contains(category) => incomplete = true,
                None => snapshot.set(*category, Arc::default()),
            }
        }
        state.skipped = skipped.clone();
        snapshot.skipped = skipped;
        self.sender.send(snapshot);
        match (state.initialized, incomplete) {
            (_, false) => state.initialized = true,
            (true, true) => self.lookup_needed.notify_one(),
            // `subscribe` sends the first `lookup` itself.
            (false, true) => {}
        }
    }

    /// Applies the response of a `lookup`. `counts` are the callback counts from before the request.
    fn apply_lookup(&self, counts: &PushCounts, listed: DecodedUrls) {
        let mut state = self.state.lock();
        let state = &mut *state;
        state.initialized = true;
        let mut snapshots = url_lists::lookup_snapshots(&self.query, listed);
        if self.query.any_interface() {
            let current: HashSet<Arc<str>> = snapshots
                .iter()
                .map(|snapshot| Arc::clone(&snapshot.interface))
                .collect();
            for removed in state.interfaces.difference(&current) {
                let empty = |snapshot: ServiceSnapshot, category: &Category| snapshot.with(*category, Vec::new());
                snapshots.push(
                    self.query
                        .categories()
                        .iter()
                        .fold(ServiceSnapshot::new(Arc::clone(removed)), empty),
                );
            }
            state.interfaces = current;
        } else if let Some(snapshot) = snapshots.first_mut() {
            if snapshot.skipped.count == 0 {
                snapshot.skipped = state.skipped.clone();
            }
            // A callback that arrived after the request is newer than the response.
            let newer = |category: &Category| state.push_counts.get(category) != counts.get(category);
            snapshot.categories.retain(|(category, _)| !newer(category));
            for (category, list) in &snapshot.categories {
                match list.is_empty() {
                    true => state.non_empty.remove(category),
                    false => state.non_empty.insert(*category),
                };
            }
        }
        for snapshot in snapshots {
            self.sender.send(snapshot);
        }
    }
}

impl Invoker for SimpleSubscription {
    fn url(&self) -> &ServiceUrl {
        &self.url
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> BoxFuture<'a, Result<RpcReply, RpcError>> {
        Box::pin(async move {
            if invocation.method_name() != "notify" {
                let message = "the listener has only the method `notify`";
                return Err(RpcError::new(RpcErrorCode::MethodNotFound, message));
            }
            match decode_arguments(invocation.arguments(), None).next() {
                Ok(listed) => {
                    self.apply_push(listed);
                    Ok(RpcReply::null())
                }
                Err(error) => {
                    tracing::warn!(interface = &**self.query.interface(), %error, "cannot decode the callback of the registry; sending `lookup` instead");
                    self.lookup_needed.notify_one();
                    Err(error)
                }
            }
        })
    }
}
