//! `/v1/leases`: leases of several instances, so that a client with many of them sends one renewal for all.
//! The path of a lease contains its secret, so only its client can renew or end it.

use std::sync::Arc;
use std::time::Instant;

use axum::Json;
use axum::body::Body;
use axum::extract::Path;
use axum::extract::rejection::PathRejection;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_api::instances::{GrantedLease, LeaseRequest, MEMBERS_HEADER};
use orana_member::{LeaseHolder, MemberHandle, PendingWakeups};
use orana_state::{CommandAction, CommandEffect, LeaseId};
use serde_json::{Map, Value};
use subtle::ConstantTimeEq;
use tokio::sync::Notify;

use super::instance_server::{InstanceServer, decode_path};
use super::new_instance::parse_ttl;
use crate::config::format_duration;
use crate::http::{ApiError, read_body};
use crate::member_addresses;

const MAX_RETRY_SECONDS: u32 = 3;
const PATH_PREFIX: &str = "/v1/leases/";

/// The right to use a lease: its id and its secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LeaseToken {
    id: LeaseId,
    secret: u128,
}

impl LeaseToken {
    fn to_path(self) -> String {
        format!("{PATH_PREFIX}{:x}-{:x}", self.id.0 as u64, self.secret)
    }

    fn parse(text: &str) -> Option<LeaseToken> {
        let (id, secret) = text.split_once('-')?;
        Some(LeaseToken {
            id: LeaseId(u64::from_str_radix(id, 16).ok()? as i64),
            secret: u128::from_str_radix(secret, 16).ok()?,
        })
    }

    /// Parses the path of a lease, as in [`GrantedLease::lease`].
    fn from_path(path: &str) -> Option<LeaseToken> {
        LeaseToken::parse(path.strip_prefix(PATH_PREFIX)?)
    }

    /// Parses the field or parameter `lease`.
    pub(super) fn from_field(path: &str) -> Result<LeaseToken, ApiError> {
        LeaseToken::from_path(path)
            .ok_or_else(|| ApiError::field("lease", "expected the path of a lease from `POST /v1/leases`"))
    }

    /// The lease, if it still exists. Another member may have granted it a moment ago.
    pub(super) async fn find(self, server: &InstanceServer) -> Result<LeaseId, ApiError> {
        let exists = || {
            let secret = server
                .member()
                .read(|state| state.lease(self.id).map(|lease| lease.secret));
            secret.is_some_and(|secret| bool::from(secret.ct_eq(&self.secret.to_be_bytes())))
        };
        if !exists() {
            server.catch_up().await?;
        }
        if !exists() {
            return Err(ApiError::not_found(
                "the lease does not exist any more; request a new one and register again",
            ));
        }
        Ok(self.id)
    }
}

/// Binds a lease to a stream of events. If the client drops the stream, its connection counts as lost.
pub(super) struct LeaseBinding {
    member: MemberHandle,
    pub(super) lease: LeaseId,
    holder: Arc<StreamHolder>,
    /// Set if the server has ended the stream.
    pub(super) is_released: bool,
    /// A proxy closes connections for its own reasons.
    is_proxied: bool,
}

/// Signals that the stream must end.
#[derive(Default)]
struct StreamHolder(Notify);

impl LeaseBinding {
    pub(super) async fn new(server: &InstanceServer, path: &str) -> Result<LeaseBinding, ApiError> {
        let lease = LeaseToken::from_field(path)?.find(server).await?;
        let holder = Arc::<StreamHolder>::default();
        if let Some(deadline) = server.member().lease_deadline(lease) {
            deadline.attach(Arc::downgrade(&holder) as _);
            deadline.touch(Instant::now());
            server.member().claim_lease(lease);
        }
        Ok(LeaseBinding {
            member: server.member().clone(),
            lease,
            holder,
            is_released: false,
            is_proxied: server.caller.origin().is_proxied,
        })
    }

    /// Waits until the lease has ended, or must be renewed at another member.
    pub(super) async fn ended(&self) {
        self.holder.0.notified().await;
    }
}

impl Drop for LeaseBinding {
    fn drop(&mut self) {
        if !self.is_released && !self.is_proxied {
            self.member
                .report_lost_connection(self.lease, Arc::downgrade(&self.holder) as _, Instant::now());
        }
    }
}

impl LeaseHolder for StreamHolder {
    fn revoked(&self, _: &mut PendingWakeups) {
        self.0.notify_one();
    }

    fn replaced(&self) {
        self.0.notify_one();
    }

    fn isolated(&self) {
        self.0.notify_one();
    }
}

/// Grants a lease for several instances.
#[utoipa::path(
    post,
    path = "/v1/leases",
    operation_id = "grant_lease",
    request_body = LeaseRequest,
    responses((status = 201, description = "The lease.", body = GrantedLease)),
)]
pub(super) async fn grant(server: InstanceServer, body: Body) -> Result<Response, ApiError> {
    let ttl = match &*read_body(body).await? {
        b"" => parse_ttl(None)?,
        body => {
            let fields: Map<String, Value> = serde_json::from_slice(body).map_err(|error| {
                ApiError::new(StatusCode::BAD_REQUEST, format!("the body is no JSON object: {error}"))
            })?;
            match fields.get("ttl") {
                None | Some(Value::Null) => parse_ttl(None)?,
                Some(Value::String(ttl)) => parse_ttl(Some(ttl))?,
                Some(_) => return Err(ApiError::field("ttl", "expected a text")),
            }
        }
    };
    // Clients that return come first, because their leases would expire. Random delays spread the new ones.
    if !server.member().has_capacity() {
        let hint = [(header::RETRY_AFTER, rand::random_range(1..=MAX_RETRY_SECONDS))];
        return Ok((
            hint,
            ApiError::unavailable("too many writes wait; ask again after `Retry-After`"),
        )
            .into_response());
    }
    let granted_leases = &server.api.granted_leases;
    granted_leases.check_room(server.member(), server.client.ip(), Instant::now())?;
    let secret = rand::random();
    let period_ms = ttl.as_millis() as u32;
    let lease = match server.propose(CommandAction::Grant { period_ms, secret }).await?? {
        CommandEffect::Granted(id) => LeaseToken {
            id,
            secret: u128::from_be_bytes(secret),
        },
        _ => return Err(ApiError::unavailable("the lease was not granted")),
    };
    granted_leases.insert(server.client.ip(), lease.id);
    let granted = GrantedLease {
        lease: lease.to_path(),
        ttl: format_duration(ttl),
    };
    let location = [(header::LOCATION, granted.lease.clone())];
    Ok((StatusCode::CREATED, location, Json(granted)).into_response())
}

/// Renews a lease.
#[utoipa::path(
    put,
    path = "/v1/leases/{lease}",
    operation_id = "renew_lease",
    params(("lease" = String, Path)),
    responses((status = 204, description = "The lease was renewed.")),
)]
pub(super) async fn renew(server: InstanceServer, path: LeasePath) -> Result<Response, ApiError> {
    server.member().check_majority()?;
    let lease = find_lease(&server, path).await?;
    if !server.member().renew_lease(lease, Instant::now())? {
        return Err(ApiError::not_found("the lease has expired"));
    }
    let members = [(MEMBERS_HEADER, member_addresses::addresses(server.member()).join(","))];
    Ok((StatusCode::NO_CONTENT, members).into_response())
}

/// Ends a lease, and with it its instances.
#[utoipa::path(
    delete,
    path = "/v1/leases/{lease}",
    operation_id = "revoke_lease",
    params(("lease" = String, Path)),
    responses((status = 204, description = "The lease has ended.")),
)]
pub(super) async fn revoke(server: InstanceServer, path: LeasePath) -> Result<StatusCode, ApiError> {
    let lease = find_lease(&server, path).await?;
    server.propose(CommandAction::Revoke(lease)).await??;
    Ok(StatusCode::NO_CONTENT)
}

type LeasePath = Result<Path<String>, PathRejection>;

async fn find_lease(server: &InstanceServer, path: LeasePath) -> Result<LeaseId, ApiError> {
    let token = LeaseToken::parse(&decode_path(path)?).ok_or_else(|| ApiError::field("lease", "this is no lease"))?;
    token.find(server).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_of_a_lease_identifies_it() {
        for (id, secret) in [(1, 0), (i64::MIN, u128::MAX), (0x1234, 1)] {
            let token = LeaseToken {
                id: LeaseId(id),
                secret,
            };
            assert_eq!(LeaseToken::from_path(&token.to_path()), Some(token));
        }
        for text in ["", "-", "1", "1-", "-1", "g-1", "/v1/leases/", "1-1"] {
            assert_eq!(LeaseToken::from_path(text), None, "{text}");
        }
    }
}
