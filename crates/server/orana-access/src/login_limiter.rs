//! Limits the guessing of passwords. The limits belong to the address of the client, so that a stranger
//! cannot lock a user out.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use crate::account::sha256;

const WINDOW: Duration = Duration::from_secs(60);
const MAX_FAILURES_PER_ACCOUNT: usize = 10;
const MAX_FAILURES_PER_ADDRESS: usize = 60;
const MAX_ADDRESSES: usize = 10_000;

/// For each address, the start of its window and the hashed account name of each failure.
#[derive(Default)]
pub(crate) struct LoginLimiter(HashMap<IpAddr, (Instant, Vec<String>)>);

impl LoginLimiter {
    pub(crate) fn admits(&self, address: IpAddr, name: &str, now: Instant) -> bool {
        self.0
            .get(&address)
            .filter(|(since, _)| now < *since + WINDOW)
            .is_none_or(|(_, failures)| {
                let name = sha256(name);
                failures.len() < MAX_FAILURES_PER_ADDRESS
                    && failures.iter().filter(|failed| **failed == name).count() < MAX_FAILURES_PER_ACCOUNT
            })
    }

    pub(crate) fn record_failure(&mut self, address: IpAddr, name: &str, now: Instant) {
        self.0.retain(|_, (since, _)| now < *since + WINDOW);
        if self.0.len() < MAX_ADDRESSES || self.0.contains_key(&address) {
            self.0.entry(address).or_insert((now, Vec::new())).1.push(sha256(name));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_block_one_account_at_one_address_for_a_minute() {
        let (mut limiter, now) = (LoginLimiter::default(), Instant::now());
        let [stranger, owner] = [1, 2].map(|last| IpAddr::from([10, 0, 0, last]));
        for _ in 0..MAX_FAILURES_PER_ACCOUNT {
            assert!(limiter.admits(stranger, "ada", now));
            limiter.record_failure(stranger, "ada", now);
        }
        assert!(!limiter.admits(stranger, "ada", now));
        assert!(limiter.admits(owner, "ada", now) && limiter.admits(stranger, "bob", now));
        assert!(limiter.admits(stranger, "ada", now + WINDOW));
    }
}
