//! Combines a directory, load balancers and a cluster strategy into one invoker: the core of a
//! reference.

use std::sync::Arc;
use std::time::Instant;

use futures_util::FutureExt;
use futures_util::future::select_all;
use orana_core::{ConnectionState, Invocation, Invoker, ReplyFuture, RpcError, ServiceUrl};
use tokio::sync::Semaphore;

use crate::call_wait::MAX_WAITING_CALLS;
use crate::cluster::{Cluster, FailfastCluster};
use crate::directory::Directory;
use crate::endpoint::{OutlierDetector, OutlierSettings};
use crate::explain::{self, ExplainRequest, Explanation};
use crate::load_balance::LoadBalancers;
use crate::pick_context::{PickContext, StickyEndpoint};
use crate::picker::Picker;

/// Calls the providers of a directory (`AbstractClusterInvoker`).
pub struct ClusterInvoker {
    context: Arc<PickContext>,
    cluster: Box<dyn Cluster>,
}

impl ClusterInvoker {
    /// Calls providers of `directory`, picked by one of `balancers`. `cluster` decides how a failure is
    /// handled.
    pub fn new(directory: Arc<Directory>, balancers: LoadBalancers, cluster: Box<dyn Cluster>) -> ClusterInvoker {
        ClusterInvoker {
            context: Arc::new(PickContext {
                outliers: OutlierSettings::from_url(directory.consumer())
                    .map(|settings| OutlierDetector::new(settings, Instant::now())),
                directory,
                balancers,
                sticky: StickyEndpoint::default(),
                waiting_calls: Semaphore::new(MAX_WAITING_CALLS),
            }),
            cluster,
        }
    }

    /// The directory that supplies the providers.
    pub fn directory(&self) -> &Arc<Directory> {
        &self.context.directory
    }

    /// Explains where such a call would go now and why. Calls no provider and changes no state.
    pub fn explain(&self, request: &ExplainRequest<'_>) -> Explanation {
        explain::builder::explain(&self.context, request)
    }

    /// The error that a call returns now if no provider can be called.
    pub fn unavailable_error(&self) -> RpcError {
        match self.context.directory.list() {
            Ok(_) => self.context.directory.unreachable_error(),
            Err(error) => error,
        }
    }
}

impl Invoker for ClusterInvoker {
    fn url(&self) -> &ServiceUrl {
        self.context.directory.consumer()
    }

    fn invoke<'a>(&'a self, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let picker = Picker::new(&self.context);
        match invocation.options.once {
            true => FailfastCluster.execute(invocation, picker),
            false => self.cluster.execute(invocation, picker),
        }
    }

    fn is_available(&self) -> bool {
        let list = self.context.directory.list();
        list.is_ok_and(|list| list.endpoints().iter().any(|endpoint| endpoint.is_available()))
    }

    fn connection_state(&self) -> ConnectionState {
        let directory = &self.context.directory;
        let version = directory.version();
        let expected = version.expected();
        let endpoints = expected.as_ref().unwrap_or(&version).endpoints();
        match directory.awaited_events(&version, endpoints) {
            Some(events) => ConnectionState::Connecting(Box::pin(select_all(events).map(drop))),
            None if self.is_available() => ConnectionState::Open,
            None => ConnectionState::Down,
        }
    }
}
