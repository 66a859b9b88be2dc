//! The published version of a directory. Calls read it with one atomic load; destroying the directory is
//! final.

use std::ops::Deref;
use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use orana_core::{BoxFuture, ServiceUrl};
use tokio::sync::watch;

use super::DirectoryState;
use crate::call::RoutingCall;
use crate::candidates::Candidates;
use crate::endpoint_list::EndpointList;
use crate::route_cache::RouteCache;
use crate::route_result::RouteResult;
use crate::router::{ExplainStage, RouteReport};
use crate::telemetry::DirectoryCounts;

/// Holds the newest version. The directory task writes it, calls read it.
pub(super) struct VersionCell {
    current: ArcSwap<DirectoryVersion>,
    /// Wakes the calls that wait for the next version.
    changes: watch::Sender<()>,
}

/// One published version: all that a call reads.
pub(super) struct DirectoryVersion {
    pub(super) state: DirectoryState,
    /// The consumer URL with overrides applied.
    pub(super) consumer: ServiceUrl,
    pub(super) list: Arc<EndpointList>,
    /// Why no provider can be called, for error messages.
    pub(super) obstacle: Option<Arc<str>>,
    /// Cached routing results for `list`.
    pub(super) routes: RouteCache,
    /// Whether rules or metadata are being read, after which the list may have other providers.
    pub(super) is_being_read: bool,
    /// See [`EndpointListGuard::expected`].
    pub(super) expected: Option<Arc<DirectoryVersion>>,
}

/// Keeps one version of the endpoint list alive while it is read.
pub struct EndpointListGuard(pub(super) Guard<Arc<DirectoryVersion>>);

impl VersionCell {
    /// Starts with an empty list in the state [`DirectoryState::Waiting`].
    pub(super) fn new(consumer: &ServiceUrl) -> VersionCell {
        VersionCell {
            current: ArcSwap::from_pointee(DirectoryVersion::empty(DirectoryState::Waiting, consumer)),
            changes: watch::Sender::new(()),
        }
    }

    pub(super) fn load(&self) -> Guard<Arc<DirectoryVersion>> {
        self.current.load()
    }

    /// Completes when `known` is no longer the newest version.
    pub(super) fn replaced(&self, known: &EndpointListGuard) -> BoxFuture<'static, ()> {
        let mut changes = self.changes.subscribe();
        if !Arc::ptr_eq(&known.0, &self.load()) {
            changes.mark_changed();
        }
        // The sender is only dropped with the directory.
        Box::pin(async move { changes.changed().await.unwrap_or_default() })
    }

    /// Publishes a version. Does nothing after [`VersionCell::destroy`], which does not wait for the
    /// task: the task may still be about to publish.
    pub(super) fn publish(&self, version: DirectoryVersion) {
        let version = Arc::new(version);
        self.current.rcu(|current| match current.state {
            DirectoryState::Destroyed => Arc::clone(current),
            _ => Arc::clone(&version),
        });
        self.changes.send_replace(());
    }

    /// Drops the list for good.
    pub(super) fn destroy(&self) {
        let consumer = self.load().consumer.clone();
        self.publish(DirectoryVersion::empty(DirectoryState::Destroyed, &consumer));
    }
}

impl DirectoryVersion {
    /// Counts the providers by state, for metrics.
    pub(super) fn provider_counts(&self) -> DirectoryCounts {
        let list = &self.list;
        let valid = list
            .endpoints()
            .iter()
            .filter(|endpoint| endpoint.is_available())
            .count();
        DirectoryCounts {
            all: list.registered(),
            valid,
            to_reconnect: list.listed().saturating_sub(valid),
            disabled: list.registered().saturating_sub(list.listed()),
        }
    }

    fn empty(state: DirectoryState, consumer: &ServiceUrl) -> DirectoryVersion {
        DirectoryVersion {
            state,
            consumer: consumer.clone(),
            list: Arc::default(),
            obstacle: None,
            routes: RouteCache::default(),
            is_being_read: false,
            expected: None,
        }
    }
}

impl EndpointListGuard {
    /// The consumer URL with overrides applied.
    pub fn consumer(&self) -> &ServiceUrl {
        &self.0.consumer
    }

    /// The list by which calls are routed during a change. It also has [placeholders](crate::Endpoint::placeholder) for the
    /// providers whose first connection is being opened, and for those whose successors are still being read. `None` at
    /// all other times.
    pub(crate) fn expected(&self) -> Option<EndpointListGuard> {
        let expected = self.0.expected.as_ref()?;
        Some(EndpointListGuard(Guard::from_inner(Arc::clone(expected))))
    }

    /// Whether there are providers to call, but none of them has had a connection yet.
    pub(crate) fn is_unconnected(&self) -> bool {
        self.0.list.endpoints().is_empty() && self.0.list.listed() > 0
    }

    /// Returns where `call` may go.
    pub(crate) fn route(&self, call: &RoutingCall<'_>) -> Arc<RouteResult> {
        self.0.routes.route(&self.0.list, call)
    }

    /// Returns what each router does with `call`, and where it may go.
    pub(crate) fn explain_route(&self, call: &RoutingCall<'_>) -> (Vec<ExplainStage>, RouteResult) {
        let mut report = RouteReport::recording();
        let (route, _) = self.0.routes.routers().route(&self.0.list, call, &mut report);
        (report.into_stages(), route)
    }

    /// Summarizes why no provider is left for `call`: the number of providers after each stage that
    /// removed some. `configured` is true if there are overrides.
    pub(crate) fn no_provider_reason(&self, call: &RoutingCall<'_>, configured: bool) -> String {
        let list = &self.0.list;
        let mut counts = vec![format!("{} registered", list.registered())];
        if list.listed() != list.registered() || configured {
            counts.push(format!("{} after configurators", list.listed()));
        }
        if list.endpoints().len() != list.listed() {
            counts.push(format!("{} connected", list.endpoints().len()));
        }
        let serving = Candidates::serving(list, call.invocation).len();
        if serving != list.endpoints().len() {
            counts.push(format!("{serving} serve {}", call.method));
        }
        let (stages, _) = self.explain_route(call);
        let effective = stages.iter().filter(|stage| stage.after != stage.before);
        counts.extend(effective.map(|stage| format!("{} after {}", stage.after, stage.rule)));
        counts.join(", ")
    }
}

impl Deref for EndpointListGuard {
    type Target = EndpointList;

    fn deref(&self) -> &EndpointList {
        &self.0.list
    }
}
