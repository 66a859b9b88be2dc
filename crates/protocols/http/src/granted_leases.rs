//! Limits the leases that one address gets from `POST /v1/leases`. A lease needs no connection and belongs to no
//! namespace, so no other limit covers it.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use orana_member::MemberHandle;
use orana_member::panic_policy::Mutex;
use orana_state::LeaseId;
use orana_transport::ApiError;

/// An address gets one lease for this many bytes of `max-state-bytes`: about 2 % of it.
const STATE_BYTES_FOR_EACH_LEASE: u64 = 10_000;
const MIN_LEASES: usize = 500;
/// Minimum time between two searches for ended leases.
const PRUNE_INTERVAL: Duration = Duration::from_secs(5);

/// The leases that this member has granted since its start.
#[derive(Default)]
pub(crate) struct GrantedLeases(Mutex<LeaseOwners>);

#[derive(Default)]
struct LeaseOwners {
    by_address: HashMap<IpAddr, Vec<LeaseId>>,
    pruned_at: Option<Instant>,
}

impl GrantedLeases {
    pub(crate) fn check_room(&self, member: &MemberHandle, address: IpAddr, now: Instant) -> Result<(), ApiError> {
        let limit = usize::try_from(member.state_usage().max_bytes / STATE_BYTES_FOR_EACH_LEASE).unwrap_or(usize::MAX);
        let limit = limit.max(MIN_LEASES);
        let mut owners = self.0.lock();
        if owners.pruned_at.is_none_or(|at| now >= at + PRUNE_INTERVAL) {
            owners.pruned_at = Some(now);
            member.read_instances(|state| {
                owners.by_address.retain(|_, leases| {
                    leases.retain(|lease| state.lease(*lease).is_some());
                    !leases.is_empty()
                });
            });
        }
        if owners.by_address.get(&address).map_or(0, Vec::len) < limit {
            return Ok(());
        }
        Err(ApiError::unavailable(format!(
            "the clients at {address} have {limit} leases, their share of `max-state-bytes`; use one lease for each process"
        )))
    }

    pub(crate) fn insert(&self, address: IpAddr, lease: LeaseId) {
        self.0.lock().by_address.entry(address).or_default().push(lease);
    }
}
