//! Receives what other Eureka servers pass on, so that a real one can have this server as its peer.
//!
//! The other server decides by the status code of each operation what it does next: after 404, it sends the
//! whole instance. This server passes nothing on, because its members share one state.

use futures_util::{StreamExt, stream};
use orana_wire::eureka::{ReplicatedOperation, ReplicationAction, ReplicationResult};

use super::error::EurekaError;
use super::registrar::{EurekaRegistrar, Renewal, RenewalResult};
use super::request::InstanceName;

/// Operations that wait for a majority at the same time. Java's servers wait 0.2 s for the answer to 250.
const MAX_CONCURRENT_OPERATIONS: usize = 250;

/// Applies the operations of a batch. The results have the same order.
pub(super) async fn apply_batch(
    registrar: &EurekaRegistrar,
    operations: Vec<ReplicatedOperation>,
) -> Vec<ReplicationResult> {
    let results = stream::iter(operations).map(|operation| apply(registrar, operation));
    results.buffered(MAX_CONCURRENT_OPERATIONS).collect().await
}

async fn apply(registrar: &EurekaRegistrar, operation: ReplicatedOperation) -> ReplicationResult {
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
    registrar: &EurekaRegistrar,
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
        (Some(ReplicationAction::Register), Some(instance)) => registrar.register(instance, true).await,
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
