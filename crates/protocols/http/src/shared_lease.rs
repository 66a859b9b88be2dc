//! `/v1/leases`: leases of several instances, so that a client with many of them sends one renewal for all.
//! The path of a lease contains its secret, so only its client can renew or end it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::Json;
use axum::body::Body;
use axum::extract::Path;
use axum::extract::rejection::PathRejection;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use orana_api::instances::{GrantedLease, INSTANCES_HEADER, LeaseRequest, MEMBERS_HEADER, PROVISIONAL_HEADER};
use orana_member::{LeaseHolder, MemberHandle, PendingWakeups};
use orana_state::{CommandAction, CommandEffect, LeaseId, RejectionReason};
use orana_transport::ApiError;
use orana_transport::http::read_body;
use orana_transport::member_addresses::{self, AdvertisedPort};
use orana_transport::units::format_duration;
use serde_json::{Map, Value};
use sha1::{Digest, Sha1};
use subtle::ConstantTimeEq;
use tokio::sync::Notify;

use crate::instance_server::{InstanceServer, decode_path};
use crate::new_instance::parse_ttl;

const MAX_RETRY_SECONDS: u32 = 3;
/// How often a binding looks whether quorum has been restored.
const CLAIM_INTERVAL: Duration = Duration::from_secs(1);
const PATH_PREFIX: &str = "/v1/leases/";

/// The right to use a lease: its id and its secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeaseToken {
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
    pub(crate) fn from_field(path: &str) -> Result<LeaseToken, ApiError> {
        LeaseToken::from_path(path)
            .ok_or_else(|| ApiError::field("lease", "expected the path of a lease from `POST /v1/leases`"))
    }

    /// The lease, if it still exists. Another member may have granted it a moment ago.
    pub(crate) async fn find(self, server: &InstanceServer) -> Result<LeaseId, ApiError> {
        if self.exists(server).await? {
            Ok(self.id)
        } else {
            Err(unknown_lease())
        }
    }

    /// As [`LeaseToken::find`], but also a lease that only a minority can have. The log must know what its client
    /// has ended, or the merge would bring it back.
    pub(crate) async fn find_to_end(self, server: &InstanceServer) -> Result<LeaseId, ApiError> {
        if self.exists(server).await? {
            return Ok(self.id);
        }
        let member = server.member();
        if member.minorities_may_register() && self.is_owner(self.stored_secret(member)) {
            return Ok(self.id);
        }
        Err(unknown_lease())
    }

    /// An ID has only 51 bits, so a GPU finds another secret for it within days. It therefore counts as proof only
    /// while this member has no `stored` secret, that is, for a lease from the other side of a partition.
    fn is_owner(self, stored: Option<[u8; 16]>) -> bool {
        let secret = self.secret.to_be_bytes();
        match stored {
            Some(stored) => stored.ct_eq(&secret).into(),
            None => self.id == LeaseId::drawn(id_source(secret)),
        }
    }

    async fn exists(self, server: &InstanceServer) -> Result<bool, ApiError> {
        let has_secret = || {
            let secret = self.stored_secret(server.member());
            secret.is_some_and(|secret| bool::from(secret.ct_eq(&self.secret.to_be_bytes())))
        };
        if has_secret() {
            return Ok(true);
        }
        server.member().catch_up_with_instances().await?;
        Ok(has_secret())
    }

    fn stored_secret(self, member: &MemberHandle) -> Option<[u8; 16]> {
        member.read_instances(|state| state.lease(self.id).map(|lease| lease.secret))
    }
}

/// In a cluster, the ID of a lease is derived from its secret. A member that does not know the lease yet can therefore
/// still tell its owner from a client that has only seen its ID. This needs only SHA-1's resistance to preimages.
fn id_source(secret: [u8; 16]) -> u64 {
    let hash = Sha1::digest(secret);
    hash.iter().take(8).fold(0, |id, byte| id << 8 | u64::from(*byte))
}

fn unknown_lease() -> ApiError {
    ApiError::not_found("the lease does not exist anymore; request a new one and register again")
}

/// Binds a lease to a stream of events. If the client drops the stream, its connection counts as lost.
pub(crate) struct LeaseBinding {
    member: MemberHandle,
    pub(crate) lease: LeaseId,
    holder: Arc<StreamHolder>,
    /// False while the lease has no deadline here, because another member of a minority has granted it.
    is_attached: bool,
    /// A claim needs the log, so it waits for the end of an outage.
    is_claimed: bool,
    /// Set if the server has ended the stream.
    pub(crate) is_released: bool,
    /// A proxy closes connections for its own reasons.
    is_proxied: bool,
    host: std::net::IpAddr,
}

/// Signals that the stream must end.
#[derive(Default)]
struct StreamHolder(Notify);

impl LeaseBinding {
    pub(crate) async fn new(server: &InstanceServer, path: &str) -> Result<LeaseBinding, ApiError> {
        let lease = LeaseToken::from_field(path)?.find(server).await?;
        let mut binding = LeaseBinding {
            member: server.member().clone(),
            lease,
            holder: Arc::default(),
            is_attached: false,
            is_claimed: false,
            is_released: false,
            is_proxied: server.caller.origin().is_proxied,
            host: server.client.ip(),
        };
        binding.claim();
        Ok(binding)
    }

    /// Takes the lease from its previous stream, as far as this member can do that now.
    fn claim(&mut self) {
        let is_provisional = self.member.is_provisional();
        if !self.is_attached
            && let Some(deadline) = self.member.lease_deadline(self.lease)
        {
            deadline.attach(Arc::downgrade(&self.holder) as _);
            deadline.touch(Instant::now());
            self.is_attached = true;
        }
        if self.is_attached && !is_provisional {
            self.member.claim_lease(self.lease);
        }
        self.is_claimed = !is_provisional;
    }

    /// Waits until the lease has ended, or must be renewed at another member. Cancel safe.
    pub(crate) async fn ended(&mut self) {
        while !self.is_claimed {
            let is_notified = tokio::time::timeout(CLAIM_INTERVAL, self.holder.0.notified())
                .await
                .is_ok();
            if is_notified || self.member.read_instances(|state| state.lease(self.lease).is_none()) {
                return;
            }
            self.claim();
        }
        self.holder.0.notified().await;
    }
}

impl Drop for LeaseBinding {
    fn drop(&mut self) {
        if !self.is_released && !self.is_proxied {
            let loss = orana_member::ConnectionLoss {
                host: self.host,
                proxy: None,
                is_clean: false,
                may_be_replaced: false,
                lease: Some(orana_member::LostLease::Resumable {
                    id: self.lease,
                    holder: Arc::downgrade(&self.holder) as _,
                }),
            };
            self.member.report_lost_connection(loss, Instant::now());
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
pub(crate) async fn grant(server: InstanceServer, body: Body) -> Result<Response, ApiError> {
    let ttl = match &*read_body(body).await? {
        b"" => parse_ttl(None)?,
        body => {
            let fields: Map<String, Value> = serde_json::from_slice(body).map_err(|error| {
                ApiError::of_status(
                    StatusCode::BAD_REQUEST,
                    format!("the body is not a JSON object: {error}"),
                )
            })?;
            match fields.get("ttl") {
                None | Some(Value::Null) => parse_ttl(None)?,
                Some(Value::String(ttl)) => parse_ttl(Some(ttl))?,
                Some(_) => return Err(ApiError::field("ttl", "expected a string")),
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
    let grant = server
        .member()
        .instance_lease_grant(period_ms, secret, None, id_source(secret));
    let lease = match server.propose_for_lease(grant).await?? {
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
    responses((
        status = 204,
        description = "The lease was renewed.",
        headers(
            ("orana-instances" = u32, description = "The number of instances that the lease owns."),
            ("orana-provisional" = bool, description = "Present while the member has lost quorum."),
        ),
    )),
)]
pub(crate) async fn renew(server: InstanceServer, path: LeasePath) -> Result<Response, ApiError> {
    server.member().check_renewals()?;
    let token = token_in(path)?;
    let is_renewed = token.exists(&server).await? && server.member().renew_lease(token.id, Instant::now())?;
    server.catalog().admit_renewal(&server.caller, token.id)?;
    if !is_renewed {
        return Err(unknown_lease());
    }
    let members = [(
        MEMBERS_HEADER,
        member_addresses::addresses(server.member(), AdvertisedPort::Api).join(","),
    )];
    let provisional = server
        .member()
        .is_provisional()
        .then_some([(PROVISIONAL_HEADER, "true")]);
    let owned = server
        .member()
        .read_instances(|state| state.lease(token.id).map(|lease| lease.owned));
    let instances = owned.map(|count| [(INSTANCES_HEADER, count.to_string())]);
    Ok((StatusCode::NO_CONTENT, members, instances, provisional, ()).into_response())
}

/// Revokes a lease, and with it its instances.
#[utoipa::path(
    delete,
    path = "/v1/leases/{lease}",
    operation_id = "revoke_lease",
    params(("lease" = String, Path)),
    responses((status = 204, description = "The lease was revoked.")),
)]
pub(crate) async fn revoke(server: InstanceServer, path: LeasePath) -> Result<StatusCode, ApiError> {
    let lease = token_in(path)?.find_to_end(&server).await?;
    match server.propose_for_lease(CommandAction::Revoke(lease)).await? {
        Ok(_) => Ok(StatusCode::NO_CONTENT),
        Err(RejectionReason::LeaseGone) => Err(unknown_lease()),
        Err(rejection) => Err(rejection.into()),
    }
}

type LeasePath = Result<Path<String>, PathRejection>;

fn token_in(path: LeasePath) -> Result<LeaseToken, ApiError> {
    LeaseToken::parse(&decode_path(path)?).ok_or_else(|| ApiError::field("lease", "this is not a lease"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_that_only_matches_the_id_does_not_own_a_known_lease() {
        let secret = 7_u128;
        let id = LeaseId::drawn(id_source(secret.to_be_bytes()));
        let token = LeaseToken { id, secret };
        assert!(token.is_owner(None) && token.is_owner(Some(secret.to_be_bytes())));
        assert!(!token.is_owner(Some([1; 16])));
        assert!(!LeaseToken { id, secret: 8 }.is_owner(None));
    }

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
