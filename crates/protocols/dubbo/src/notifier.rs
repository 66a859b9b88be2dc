//! Delivers provider lists to one subscriber, one after the other, and retries failed deliveries.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use orana_core::{Backoff, BoxFuture, Invocation, Invoker, RpcError, RpcErrorCode, ServiceKey, ServiceMethod};
use orana_rpc::dubbo::Callback;
use orana_wire::dubbo::url::JavaPackage;

use crate::client_session::ClientSession;
use crate::notify_list::NotifyList;
use crate::subscription::{ClientSubscription, NotifyListener};

/// Time in which the subscriber must accept a list.
const NOTIFY_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before the first retry. It doubles up to the maximum.
const RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);

/// A `NotifyListener` in the client process, called back over its connection.
pub(crate) struct RemoteListener {
    callback: Callback,
    package: JavaPackage,
    notify: Arc<ServiceMethod>,
}

impl RemoteListener {
    pub(crate) fn new(callback: Callback, package: JavaPackage) -> RemoteListener {
        let service = ServiceKey::new(callback.interface(), None, None);
        RemoteListener {
            notify: Arc::new(ServiceMethod::new(Arc::new(service), "notify", "Ljava/util/List;")),
            callback,
            package,
        }
    }
}

impl NotifyListener for RemoteListener {
    fn notify<'a>(&'a self, list: &'a NotifyList) -> BoxFuture<'a, Result<(), RpcError>> {
        Box::pin(async move {
            let arguments = list.encoded(self.package).cloned();
            let arguments = arguments
                .ok_or_else(|| RpcError::new(RpcErrorCode::Serialization, "cannot encode the provider list"))?;
            let mut invocation = Invocation::new(Arc::clone(&self.notify), arguments);
            invocation.options.timeout = Some(NOTIFY_TIMEOUT);
            self.callback.invoke(&invocation).await.map(drop)
        })
    }

    fn is_connected(&self) -> bool {
        self.callback.connection().is_open()
    }
}

/// Delivers all pending lists. Returns when none is left or the connection has closed.
pub(crate) async fn deliver(session: Arc<ClientSession>, subscription: Arc<ClientSubscription>) {
    let stats = &session.adapter.stats;
    let mut backoff = Backoff::new(RETRY_DELAY, MAX_RETRY_DELAY);
    let mut queued_at = None;
    while let Some(list) = subscription.next_list() {
        // A list that is sent again keeps its time.
        queued_at = queued_at.or(subscription.take_queue_time());
        let Ok(way) = session.notify_permits.acquire().await else {
            return;
        };
        let result = subscription.listener.notify(&list).await;
        drop(way);
        let Err(error) = result else {
            stats.pushes.fetch_add(1, Relaxed);
            if let Some(queued_at) = queued_at.take() {
                stats.push_delays.record(queued_at.elapsed());
            }
            subscription.mark_notified();
            backoff.reset();
            continue;
        };
        // The error code does not help: a busy subscriber and a disconnected one return the same.
        if !subscription.listener.is_connected() {
            return;
        }
        stats.pushes_failed.fetch_add(1, Relaxed);
        log_failure(&session, &list, &error);
        // An encoding error, such as a list that is too long, would repeat.
        if error.code() != RpcErrorCode::Serialization {
            subscription.requeue(list);
            tokio::time::sleep(backoff.next_delay()).await;
        }
    }
}

fn log_failure(session: &ClientSession, list: &NotifyList, error: &RpcError) {
    let (service, count) = (&list.interface_node, list.urls().len());
    let what = format_args!("cannot deliver {count} urls of `{service}` to a subscriber: {error}");
    session.adapter.log_client_error(session.peer, what);
}
