//! Combines a directory, load balancers and a cluster strategy into one invoker: the core of a
//! reference.

use std::sync::Arc;
use std::time::Instant;

use orana_core::{Invocation, Invoker, ReplyFuture, RpcError, ServiceUrl};

use crate::cluster::{Cluster, with_total_timeout};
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

    fn execute<'a>(&'a self, invocation: &'a Invocation) -> ReplyFuture<'a> {
        let picker = Picker::new(&self.context);
        match invocation.options.once {
            true => crate::cluster::FailfastCluster.execute(invocation, picker),
            false => self.cluster.execute(invocation, picker),
        }
    }

    /// Waits for the first connections to a new list, at most as long as an attempt may take.
    async fn wait_for_connections(&self, invocation: &Invocation) {
        let directory = &self.context.directory;
        let configured = || {
            directory
                .configured_consumer()
                .method_timeout(&invocation.effective_method_name())
        };
        let mut limit = invocation.options.timeout.unwrap_or_else(configured);
        if let Some(deadline) = invocation.options.deadline {
            limit = limit.min(deadline.saturating_duration_since(Instant::now()));
        }
        // After the limit, the strategy reports that no provider can be reached.
        let _ = tokio::time::timeout(limit, directory.settled()).await;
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
        if !self.context.directory.is_connecting() {
            return self.execute(invocation);
        }
        Box::pin(async move {
            // The wait is a part of the total time.
            let consumer = self.context.directory.configured_consumer();
            let limited = with_total_timeout(invocation, self.cluster.total_timeout(&consumer, invocation));
            let invocation = limited.as_ref().unwrap_or(invocation);
            self.wait_for_connections(invocation).await;
            self.execute(invocation).await
        })
    }

    fn is_available(&self) -> bool {
        let list = self.context.directory.list();
        list.is_ok_and(|list| list.endpoints().iter().any(|endpoint| endpoint.is_available()))
    }
}
