//! The memory for the watches and subscriptions of all protocol adapters, and each client's share of it.
//!
//! An address gets only a part of what the other addresses leave free. Many applications can share an address, so a
//! connection with few subscriptions may still add more when a connection with many is rejected.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::runtime::panic_policy::Mutex;

/// Enough for some hundred subscriptions.
const SMALL_CONNECTION_BYTES: usize = 512 << 10;
/// The memory of a subscription to a service or configuration, besides its names.
const SUBSCRIPTION_BYTES: usize = 1024;
/// Several tables have their own copy of a name.
const COPIES_OF_NAMES: usize = 4;

/// The budget of one member.
pub struct SubscriptionBudget {
    limit: usize,
    usage: Mutex<BudgetUsage>,
}

#[derive(Default)]
struct BudgetUsage {
    total: usize,
    by_address: HashMap<IpAddr, usize, ahash::RandomState>,
}

/// The part of the budget that one connection or request uses.
#[derive(Clone)]
pub struct ClientShare(Arc<ShareUsage>);

struct ShareUsage {
    budget: Arc<SubscriptionBudget>,
    address: IpAddr,
    /// Changed while the budget is locked.
    bytes: AtomicUsize,
}

/// Memory of a share. Dropping it returns the memory.
pub struct Reservation {
    share: ClientShare,
    bytes: usize,
}

/// A client has reached its share.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "the clients at {address} have as many subscriptions and watches as their share of `max-subscription-bytes` \
     ({limit} bytes) allows; cancel some of them, or raise the setting"
)]
pub struct ShareExceeded {
    address: IpAddr,
    limit: usize,
}

/// The bytes in use after a reservation.
#[derive(Clone, Copy, Debug)]
struct Demand {
    connection: usize,
    address: usize,
    total: usize,
}

/// The address that a per-client limit counts. One host can use any address of an IPv6 network of 64 bits.
pub fn address_group(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

fn is_within_share(demand: Demand, limit: usize) -> bool {
    let left_by_others = limit.saturating_sub(demand.total - demand.address);
    if demand.connection <= SMALL_CONNECTION_BYTES {
        demand.address <= left_by_others / 4 * 3
    } else {
        demand.address <= left_by_others / 2 && demand.total <= limit / 4 * 3
    }
}

impl SubscriptionBudget {
    /// `limit` is in bytes.
    pub fn new(limit: usize) -> Arc<SubscriptionBudget> {
        Arc::new(SubscriptionBudget {
            limit,
            usage: Mutex::default(),
        })
    }

    /// An empty share for a new connection or request from this address.
    pub fn share(self: &Arc<Self>, address: IpAddr) -> ClientShare {
        ClientShare(Arc::new(ShareUsage {
            budget: self.clone(),
            address: address_group(address),
            bytes: AtomicUsize::new(0),
        }))
    }

    /// The bytes that all clients have reserved.
    pub fn used_bytes(&self) -> usize {
        self.usage.lock().total
    }
}

impl ClientShare {
    /// Reserves memory for one subscription whose names have `name_bytes` together.
    ///
    /// # Errors
    /// If the client has reached its share.
    pub fn reserve_subscription(&self, name_bytes: usize) -> Result<Reservation, ShareExceeded> {
        let mut reservation = self.empty_reservation();
        reservation.resize(SUBSCRIPTION_BYTES + COPIES_OF_NAMES * name_bytes)?;
        Ok(reservation)
    }

    pub(crate) fn empty_reservation(&self) -> Reservation {
        Reservation {
            share: self.clone(),
            bytes: 0,
        }
    }
}

impl Reservation {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// A reservation can always shrink.
    pub(crate) fn resize(&mut self, bytes: usize) -> Result<(), ShareExceeded> {
        if bytes == self.bytes {
            return Ok(());
        }
        let share = &*self.share.0;
        let mut usage = share.budget.usage.lock();
        let resized = |used: usize| used - self.bytes + bytes;
        let demand = Demand {
            connection: resized(share.bytes.load(Ordering::Relaxed)),
            address: resized(usage.by_address.get(&share.address).copied().unwrap_or(0)),
            total: resized(usage.total),
        };
        if bytes > self.bytes && !is_within_share(demand, share.budget.limit) {
            return Err(ShareExceeded {
                address: share.address,
                limit: share.budget.limit,
            });
        }
        share.bytes.store(demand.connection, Ordering::Relaxed);
        usage.total = demand.total;
        match demand.address {
            0 => usage.by_address.remove(&share.address),
            used => usage.by_address.insert(share.address, used),
        };
        self.bytes = bytes;
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        // Shrinking cannot fail.
        let _ = self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take_all(share: &ClientShare) -> Vec<Reservation> {
        std::iter::from_fn(|| share.reserve_subscription(0).ok()).collect()
    }

    #[test]
    fn greedy_clients_leave_room_for_others_and_return_what_they_took() {
        let budget = SubscriptionBudget::new(64 << 20);
        let address = |host: u8| IpAddr::from([10, 0, 0, host]);
        let first = take_all(&budget.share(address(1)));
        assert_eq!(budget.used_bytes(), 32 << 20);
        assert!(
            budget.share(address(1)).reserve_subscription(100).is_ok(),
            "a neighbour behind NAT"
        );

        let others: Vec<_> = (2..20).map(|host| take_all(&budget.share(address(host)))).collect();
        assert_eq!(take_all(&budget.share(address(20))).len(), 512);
        drop((first, others));
        assert_eq!(budget.used_bytes(), 0);
        assert!(budget.usage.lock().by_address.is_empty());
    }
}
