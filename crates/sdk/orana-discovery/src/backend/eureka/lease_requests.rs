//! Sends the HTTP requests for one instance in order: register, renew and cancel.

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use futures_util::{StreamExt, stream};
use orana_wire::eureka::{AppInstanceKey, InstanceInfo, InstanceStatus};

use super::api::EurekaApi;
use super::http::EurekaFailure;
use super::layout::{self, InstanceKey};
use super::registrar::{LeaseRequest, LeaseResult};

/// Maximum number of instances that are handled in parallel.
const MAX_CONCURRENT_REQUESTS: usize = 16;

/// The result for each instance.
pub(super) type LeaseResults = Vec<(InstanceKey, Result<LeaseResult, EurekaFailure>)>;

/// Sends all requests, several in parallel.
pub(super) async fn send_all(api: Arc<EurekaApi>, requests: Vec<(InstanceKey, LeaseRequest)>) -> LeaseResults {
    let each = requests.into_iter().map(|(key, request)| {
        let api = Arc::clone(&api);
        async move {
            let result = send(&api, request).await;
            (key, result)
        }
    });
    stream::iter(each)
        .buffer_unordered(MAX_CONCURRENT_REQUESTS)
        .collect()
        .await
}

async fn send(api: &EurekaApi, request: LeaseRequest) -> Result<LeaseResult, EurekaFailure> {
    match request {
        LeaseRequest::Register {
            instance,
            check_existing: false,
            ..
        } => register(api, *instance).await,
        LeaseRequest::Register {
            instance, overridden, ..
        } => replace_instance(api, *instance, overridden).await,
        LeaseRequest::Renew { instance, overridden } => match api.renew(&instance).await? {
            true => Ok(LeaseResult::Renewed),
            false => {
                log_lost(&instance);
                let mut instance = InstanceInfo::clone(&instance);
                instance.last_dirty += 1;
                replace_instance(api, instance, overridden).await
            }
        },
        LeaseRequest::Cancel { id, owner } => {
            if let Some(existing) = api.fetch_instance(&id).await?
                && layout::owner(&existing) == Some(&*owner)
            {
                api.cancel(&id).await?;
            }
            Ok(LeaseResult::Cancelled(id))
        }
    }
}

/// A renewal has shown that the server does not know the instance.
pub(super) fn log_lost(instance: &InstanceInfo) {
    tracing::warn!(
        instance = instance.instance_id,
        "the registry has lost a registration of this application; registering it again"
    );
}

/// Registers an instance under an id that may be in use by another process or by an older state of the
/// same instance. The server keeps the registration with the later timestamp and reports nothing, so
/// ours must be later than the existing one.
///
/// The status override of an operator is known to a server that knows the instance. It is sent only to a
/// server that has lost the instance. Otherwise an override that was just removed would be set again.
async fn replace_instance(
    api: &EurekaApi,
    mut instance: InstanceInfo,
    overridden: InstanceStatus,
) -> Result<LeaseResult, EurekaFailure> {
    match api.fetch_instance(&AppInstanceKey::of(&instance)).await? {
        Some(existing) => {
            instance.last_dirty = instance.last_dirty.max(existing.last_dirty.saturating_add(1));
            instance.overridden_status = InstanceStatus::Unknown;
        }
        None => instance.overridden_status = overridden,
    }
    register(api, instance).await
}

async fn register(api: &EurekaApi, mut instance: InstanceInfo) -> Result<LeaseResult, EurekaFailure> {
    instance.last_dirty = instance.last_dirty.max(unix_millis());
    api.register(&instance).await?;
    Ok(LeaseResult::Registered(Arc::new(instance)))
}

/// Milliseconds since 1970.
fn unix_millis() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
