//! Answers requests for the naming service.

use std::collections::BTreeSet;
use std::sync::Arc;

use orana_catalog::{Requester, ServiceId};
use orana_member::panic_policy::MutexGuard;
use orana_state::LeaseId;
use orana_wire::nacos::naming::{NacosServiceKey, RegisterOp};
use orana_wire::nacos::server_response::{NoFields, encode_failure, encode_success};
use orana_wire::nacos::{ClientRequest, Instance};
use serde::Serialize;

use super::client_connection::Subscriptions;
use super::connection_lease::{LeaseError, was_granted_to};
use super::previous_connections::abandoned_leases;
use super::push_queue::Push;
use super::request::{FAILURE, OVER_LIMIT, RequestContext};
use super::response::{ListMessage, Response};
use super::service_topics::TopicId;
use crate::naming::{EarlierWrites, InstanceFilter, NameStyle, NamingError, service_id};

/// Maximum number of services that one connection subscribes to.
const MAX_SUBSCRIPTIONS: usize = 20_000;

/// Why a request has failed, with its code.
struct RequestFailure {
    code: i64,
    message: String,
}

/// The answer to a registration.
#[derive(Serialize)]
struct ChangedInstances {
    #[serde(rename = "type")]
    operation: RegisterOp,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ListedServices {
    count: usize,
    service_names: Vec<String>,
}

impl From<NamingError> for RequestFailure {
    fn from(error: NamingError) -> RequestFailure {
        RequestFailure {
            code: error.grpc_code(),
            message: error.to_string(),
        }
    }
}

impl From<LeaseError> for RequestFailure {
    fn from(error: LeaseError) -> RequestFailure {
        RequestFailure {
            code: FAILURE,
            message: error.to_string(),
        }
    }
}

/// Answers a request. Those for other services were answered before.
pub(super) async fn respond(context: &RequestContext<'_>, request: ClientRequest) -> Response {
    let kind = context.response_kind;
    let result = match request {
        ClientRequest::ChangeInstances {
            service,
            operation,
            instances,
            is_persistent,
        } => {
            // Boxed, so that the futures of cheap reads stay small.
            let changed = Box::pin(change_instances(
                context,
                &service,
                operation,
                &instances,
                is_persistent,
            ))
            .await;
            changed.map(|()| encode_success(kind, ChangedInstances { operation }).into())
        }
        ClientRequest::QueryService {
            service,
            clusters,
            healthy_only,
        } => query(context, &service, &InstanceFilter { clusters, healthy_only }).await,
        ClientRequest::SubscribeService {
            service,
            clusters,
            subscribe,
        } => change_subscription(context, &service, clusters, subscribe).await,
        ClientRequest::ListServices { service, page, size } => {
            Box::pin(list_services(context, &service, page, size)).await
        }
        _ => Ok(encode_success(kind, NoFields {}).into()),
    };
    result.unwrap_or_else(|failure| encode_failure(kind, FAILURE, failure.code, &failure.message).into())
}

async fn list_services(
    context: &RequestContext<'_>,
    key: &NacosServiceKey,
    page: i64,
    size: i64,
) -> Result<Response, RequestFailure> {
    let [page, size] = [page, size].map(|number| u64::try_from(number).unwrap_or_default());
    let naming = &context.adapter.naming;
    let page = naming
        .services(&context.caller, &key.namespace, &key.group_name, page, size)
        .await?;
    let fields = ListedServices {
        count: page.count,
        service_names: page.names,
    };
    Ok(encode_success(context.response_kind, fields).into())
}

/// The service, if the client's scopes include it.
fn permitted_service(context: &RequestContext<'_>, key: &NacosServiceKey) -> Result<ServiceId, NamingError> {
    let service = service_id(&key.namespace, &key.group_name, &key.service_name)?;
    let directory = service.directory();
    context.caller.check_reading(&directory.namespace, &directory.path)?;
    Ok(service)
}

async fn change_instances(
    context: &RequestContext<'_>,
    service: &NacosServiceKey,
    operation: RegisterOp,
    instances: &[Instance],
    is_persistent: bool,
) -> Result<(), RequestFailure> {
    let naming = &context.adapter.naming;
    let caller = &context.caller;
    let service = permitted_service(context, service)?;
    if is_persistent {
        for instance in instances {
            let persistent = Instance {
                ephemeral: false,
                ..instance.clone()
            };
            match operation {
                RegisterOp::DeregisterInstance => {
                    naming
                        .deregister(caller, &service, &persistent, Requester::NacosPersistent)
                        .await?
                }
                _ => naming.register(caller, &service, persistent).await?,
            }
        }
        return Ok(());
    }
    let connection = context.connection;
    let earlier_writes = connection.lease.begin_write();
    if operation == RegisterOp::DeregisterInstance {
        for instance in instances {
            // Boxed, so that the future of a registration stays small.
            Box::pin(deregister(context, &service, instance)).await?;
        }
        connection.lease.settle_write();
        return Ok(());
    }
    let lease = connection.get_or_grant_lease().await?;
    let other_leases = naming
        .publish(caller, &service, instances, lease, earlier_writes)
        .await?;
    connection.lease.settle_write();
    let is_own = |other: &LeaseId| was_granted_to(&context.adapter.member, *other, connection.fingerprint());
    if other_leases.iter().any(is_own) {
        connection.note_reconnect();
    }
    if operation == RegisterOp::BatchRegisterInstance && !other_leases.is_empty() {
        Box::pin(replace_abandoned_batches(context, &service, lease, &other_leases)).await?;
    }
    // If this connection has closed in the meantime, only the earlier registrations keep the instances listed.
    if connection.lease().is_some() {
        context.adapter.previous.review(other_leases);
    }
    Ok(())
}

/// Withdraws what the client has registered on this connection, or on one that it has abandoned.
async fn deregister(context: &RequestContext<'_>, service: &ServiceId, instance: &Instance) -> Result<(), NamingError> {
    let naming = &context.adapter.naming;
    let caller = &context.caller;
    let client = context.connection.fingerprint();
    let current = context.connection.lease();
    let earlier = naming
        .earlier_connections(caller, service, instance, client, current)
        .await?;
    let abandoned = abandoned_leases(context, service, earlier).await?;
    let leases = current.into_iter().chain(abandoned).collect();
    let requester = Requester::NacosConnection { client, leases };
    naming.deregister(caller, service, instance, requester).await
}

/// A client deregisters part of a batch by sending the rest again. If it has reconnected in between, the instances that
/// it leaves out belong to its previous connection.
async fn replace_abandoned_batches(
    context: &RequestContext<'_>,
    service: &ServiceId,
    lease: LeaseId,
    other_leases: &[LeaseId],
) -> Result<(), NamingError> {
    let naming = &context.adapter.naming;
    let names_of = |lease: LeaseId| -> BTreeSet<Arc<str>> {
        let keys = naming.published_keys(service, lease);
        keys.into_iter().map(|key| key.name).collect()
    };
    let remaining = names_of(lease);
    let mut candidates: BTreeSet<LeaseId> = other_leases.iter().copied().collect();
    candidates.retain(|other| !names_of(*other).is_subset(&remaining));
    for abandoned in abandoned_leases(context, service, candidates).await? {
        naming
            .publish(&context.caller, service, &[], abandoned, EarlierWrites::Unknown)
            .await?;
    }
    Ok(())
}

async fn query(
    context: &RequestContext<'_>,
    service: &NacosServiceKey,
    filter: &InstanceFilter,
) -> Result<Response, RequestFailure> {
    let id = TopicId {
        service: permitted_service(context, service)?,
        clusters: filter.clusters.clone(),
    };
    let naming = &context.adapter.naming;
    let list = naming
        .query(&context.caller, &id.service, filter, NameStyle::Plain)
        .await?;
    // A subscriber that also polls keeps the response. If that has a change which is being coalesced and is then undone,
    // no push would ever correct it.
    let services = context.connection.services.lock();
    let subscription = services.get(&id).filter(|_| !filter.healthy_only);
    let has_left_cursor = subscription.is_some_and(|one| !one.topic.agrees_with(one.number, list.content_hash()));
    if has_left_cursor {
        replace_subscription(context, services, &id, true)?;
    }
    let message = ListMessage::response(context.response_kind, &id.service, list).map_err(|error| RequestFailure {
        code: FAILURE,
        message: error.to_string(),
    })?;
    Ok(Response::List(message))
}

async fn change_subscription(
    context: &RequestContext<'_>,
    service: &NacosServiceKey,
    clusters: String,
    subscribe: bool,
) -> Result<Response, RequestFailure> {
    let id = TopicId {
        service: permitted_service(context, service)?,
        clusters,
    };
    replace_subscription(context, context.connection.services.lock(), &id, subscribe)?;
    // After subscribing, so that no change is missed.
    query(context, service, &id.filter()).await
}

/// Ends the client's subscription to a topic, if it has one. With `subscribe`, it gets a new one with its own push.
fn replace_subscription(
    context: &RequestContext<'_>,
    mut services: MutexGuard<'_, Subscriptions>,
    id: &TopicId,
    subscribe: bool,
) -> Result<(), RequestFailure> {
    let ended = if subscribe {
        if services.len() >= MAX_SUBSCRIPTIONS && !services.contains_key(id) {
            return Err(RequestFailure {
                code: OVER_LIMIT,
                message: format!("one connection can subscribe to {MAX_SUBSCRIPTIONS} services"),
            });
        }
        let topics = &context.adapter.topics;
        let subscription = topics.subscribe(&context.caller, context.connection, id)?;
        services.insert(subscription.topic.id.clone(), subscription)
    } else {
        services.remove(id)
    };
    drop(services);
    if let Some(ended) = ended {
        let push = Push::Service(ended.topic.clone(), ended.number);
        context.connection.pushes.remove(&push);
    }
    Ok(())
}
