//! Receives what other Eureka servers pass on, so that a real one can have this server as its peer.
//!
//! The other server decides by the status code of each operation what it does next: after 404, it sends the
//! whole instance. This server passes nothing on, because its members share one state.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures_util::{StreamExt, stream};
use orana_wire::eureka::{ReplicatedOperation, ReplicationAction, ReplicationResult};

use crate::error::EurekaError;
use crate::registrar::{EurekaRegistrar, Renewal, RenewalResult};
use crate::request::InstanceName;

/// Operations that wait for a quorum at the same time. Java's servers wait 0.2 s for the answer to 250.
const MAX_CONCURRENT_OPERATIONS: usize = 250;
/// The newer instances in one answer. Further conflicts have only their status; the next heartbeat repeats them.
const MAX_RETURNED_INSTANCES: usize = 32;

/// Applies the operations of a batch. Those of one instance follow one another, because a cancellation must
/// not overtake its registration. The results have the order of the batch.
pub(crate) async fn apply_batch(
    registrar: &EurekaRegistrar<'_>,
    operations: Vec<ReplicatedOperation>,
) -> Vec<ReplicationResult> {
    let mut by_instance = BTreeMap::<_, Vec<_>>::new();
    for (position, operation) in operations.into_iter().enumerate() {
        let name = (operation.app.clone(), operation.id.clone());
        by_instance.entry(name).or_default().push((position, operation));
    }
    let returned = AtomicUsize::new(0);
    let results =
        stream::iter(by_instance.into_values()).map(|operations| apply_in_order(registrar, operations, &returned));
    let mut results = results.buffer_unordered(MAX_CONCURRENT_OPERATIONS).concat().await;
    results.sort_unstable_by_key(|(position, _)| *position);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Each operation and its result have their position in the batch.
async fn apply_in_order(
    registrar: &EurekaRegistrar<'_>,
    operations: Vec<(usize, ReplicatedOperation)>,
    returned: &AtomicUsize,
) -> Vec<(usize, ReplicationResult)> {
    let mut results = Vec::with_capacity(operations.len());
    for (position, operation) in operations {
        let mut result = apply(registrar, operation).await;
        if result.instance.is_some() && returned.fetch_add(1, Ordering::Relaxed) >= MAX_RETURNED_INSTANCES {
            result.instance = None;
        }
        results.push((position, result));
    }
    results
}

async fn apply(registrar: &EurekaRegistrar<'_>, operation: ReplicatedOperation) -> ReplicationResult {
    let mut newer = None;
    let applied = match apply_operation(registrar, operation).await {
        Ok(RenewalResult::Renewed) => Ok(()),
        Ok(RenewalResult::Newer(instance)) => {
            newer = Some(*instance);
            Ok(())
        }
        Err(error) => Err(error),
    };
    let status = match (&applied, &newer) {
        (Ok(()), None) => 200,
        (Ok(()), Some(_)) => 409,
        (Err(error), _) => error.status().as_u16(),
    };
    ReplicationResult {
        status,
        instance: newer,
    }
}

async fn apply_operation(
    registrar: &EurekaRegistrar<'_>,
    operation: ReplicatedOperation,
) -> Result<RenewalResult, EurekaError> {
    let name = InstanceName {
        app: operation.app,
        id: operation.id,
    };
    let applied = match (operation.action, operation.instance) {
        (Some(ReplicationAction::Heartbeat), _) => {
            let renewal = Renewal {
                last_dirty: operation.last_dirty,
                overridden_status: operation.overridden_status,
                is_replicated: true,
            };
            return registrar.renew(&name, renewal).await;
        }
        (Some(ReplicationAction::Register), Some(instance)) => registrar.register(instance).await,
        (Some(ReplicationAction::Cancel), _) => registrar.cancel(&name).await,
        (Some(ReplicationAction::StatusUpdate), _) => {
            let status = operation.status.unwrap_or_default();
            registrar.set_status(&name, status, operation.last_dirty).await
        }
        (Some(ReplicationAction::DeleteStatusOverride), _) => {
            let status = operation.status;
            registrar.delete_status(&name, status, operation.last_dirty).await
        }
        (Some(ReplicationAction::Register) | None, _) => Err(EurekaError::Invalid(
            "the operation is unknown or has no instance".to_owned(),
        )),
    };
    applied.map(|()| RenewalResult::Renewed)
}
