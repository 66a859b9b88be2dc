//! Limits the guessing of passwords: for each address, and for each account. The delay of an account spares the
//! addresses that have recently logged in as that account, so that a stranger cannot lock a user out.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use crate::account::sha256;
use crate::caller::{ClientOrigin, ProtocolKind};

const ADDRESS_WINDOW: Duration = Duration::from_secs(60);
const MAX_FAILURES_PER_ADDRESS_AND_NAME: usize = 10;
const MAX_FAILURES_PER_ADDRESS: usize = 60;

/// After this number of failures from unknown addresses, each further one delays the next attempt.
const FREE_FAILURES_PER_ACCOUNT: u32 = 20;
/// Short, because a new pod with the right password must find a gap between the failures of a misconfigured one.
const ACCOUNT_DELAY: Duration = Duration::from_secs(2);
/// The failures of an account are forgotten after this time without one.
const ACCOUNT_WINDOW: Duration = Duration::from_secs(600);

const KNOWN_ADDRESS_LIFETIME: Duration = Duration::from_secs(7 * 86_400);
/// Applications with basic authentication log in with each request.
const AUDIT_INTERVAL: Duration = Duration::from_secs(3600);

/// For the tables of failures. Accounts that exist always have a place.
const MAX_FAILING_ENTRIES: usize = 10_000;
const MAX_KNOWN_ADDRESSES: usize = 100_000;
const PURGE_INTERVAL: Duration = Duration::from_secs(10);

/// Names are hashed, because a wrong name can be long, or be a password.
#[derive(Default)]
pub(crate) struct LoginLimiter {
    addresses: HashMap<IpAddr, AddressFailures>,
    accounts: HashMap<String, AccountFailures>,
    known: HashMap<(String, IpAddr), KnownAddress>,
    purged_at: Option<Instant>,
}

struct AddressFailures {
    since: Instant,
    /// One for each failure.
    names: Vec<String>,
}

struct AccountFailures {
    count: u32,
    last: Instant,
}

struct KnownAddress {
    last_login: Instant,
    audited_at: [Option<Instant>; ProtocolKind::ALL.len()],
}

impl LoginLimiter {
    pub(crate) fn admits(&self, address: IpAddr, name: &str, now: Instant) -> bool {
        let name = sha256(name);
        let is_blocked = self.addresses.get(&address).is_some_and(|failures| {
            let of_name = failures.names.iter().filter(|failed| **failed == name);
            now < failures.since + ADDRESS_WINDOW
                && (failures.names.len() >= MAX_FAILURES_PER_ADDRESS
                    || of_name.count() >= MAX_FAILURES_PER_ADDRESS_AND_NAME)
        });
        let is_delayed = self
            .accounts
            .get(&name)
            .is_some_and(|failures| failures.count >= FREE_FAILURES_PER_ACCOUNT && now < failures.last + ACCOUNT_DELAY);
        !is_blocked && (!is_delayed || self.is_known(address, &name, now))
    }

    /// Invented names are delayed like real ones, so that the answers do not tell them apart.
    pub(crate) fn record_failure(&mut self, address: IpAddr, name: &str, account_exists: bool, now: Instant) {
        self.purge(now);
        let name = sha256(name);
        if self.addresses.len() < MAX_FAILING_ENTRIES || self.addresses.contains_key(&address) {
            let fresh = || AddressFailures {
                since: now,
                names: Vec::new(),
            };
            let failures = self.addresses.entry(address).or_insert_with(fresh);
            if now >= failures.since + ADDRESS_WINDOW {
                *failures = fresh();
            }
            failures.names.push(name.clone());
        }
        let has_resource = account_exists || self.accounts.len() < MAX_FAILING_ENTRIES;
        // After a change of the password, the old pods of an application must not delay the new ones.
        if has_resource && !self.is_known(address, &name, now) {
            let failures = self
                .accounts
                .entry(name)
                .or_insert(AccountFailures { count: 0, last: now });
            failures.count = failures.count.saturating_add(1);
            failures.last = now;
        }
    }

    /// Returns whether this login is news for the audit log.
    pub(crate) fn record_login(&mut self, origin: ClientOrigin, name: &str, now: Instant) -> bool {
        self.purge(now);
        let key = (sha256(name), origin.address);
        if self.known.len() >= MAX_KNOWN_ADDRESSES && !self.known.contains_key(&key) {
            return true;
        }
        let known = self.known.entry(key).or_insert(KnownAddress {
            last_login: now,
            audited_at: Default::default(),
        });
        known.last_login = now;
        let Some(audited_at) = known.audited_at.get_mut(origin.protocol as usize) else {
            return true;
        };
        let is_news = audited_at.is_none_or(|at| now >= at + AUDIT_INTERVAL);
        if is_news {
            *audited_at = Some(now);
        }
        is_news
    }

    fn is_known(&self, address: IpAddr, hashed_name: &str, now: Instant) -> bool {
        let known = self.known.get(&(hashed_name.to_owned(), address));
        known.is_some_and(|known| now < known.last_login + KNOWN_ADDRESS_LIFETIME)
    }

    fn purge(&mut self, now: Instant) {
        if self.purged_at.is_some_and(|at| now < at + PURGE_INTERVAL) {
            return;
        }
        self.purged_at = Some(now);
        self.addresses
            .retain(|_, failures| now < failures.since + ADDRESS_WINDOW);
        self.accounts.retain(|_, failures| now < failures.last + ACCOUNT_WINDOW);
        self.known
            .retain(|_, known| now < known.last_login + KNOWN_ADDRESS_LIFETIME);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(number: u32) -> IpAddr {
        IpAddr::from((0x0a00_0000 + number).to_be_bytes())
    }

    fn origin(protocol: ProtocolKind, number: u32) -> ClientOrigin {
        ClientOrigin {
            protocol,
            address: address(number),
            is_loopback_port: false,
            is_encrypted: true,
            is_proxied: false,
        }
    }

    #[test]
    fn failures_block_one_account_at_one_address_for_a_minute() {
        let mut limiter = LoginLimiter::default();
        let now = Instant::now();
        for _ in 0..MAX_FAILURES_PER_ADDRESS_AND_NAME {
            assert!(limiter.admits(address(1), "ada", now));
            limiter.record_failure(address(1), "ada", true, now);
        }
        assert!(!limiter.admits(address(1), "ada", now));
        assert!(limiter.admits(address(2), "ada", now) && limiter.admits(address(1), "bob", now));
        assert!(limiter.admits(address(1), "ada", now + ADDRESS_WINDOW));
    }

    #[test]
    fn many_addresses_share_the_delay_of_an_account_but_its_owner_is_exempt() {
        let mut limiter = LoginLimiter::default();
        let start = Instant::now();
        limiter.record_login(origin(ProtocolKind::Nacos, 0), "ada", start);
        // Invented names do not take the place of a real one.
        for number in 0..2 * MAX_FAILING_ENTRIES as u32 {
            limiter.record_failure(address(1000 + number), &number.to_string(), false, start);
        }
        let mut answered = 0;
        for guess in 0..2000 {
            let now = start + Duration::from_micros(2500) * guess;
            let stranger = address(1 + guess % 200);
            if limiter.admits(stranger, "ada", now) {
                limiter.record_failure(stranger, "ada", true, now);
                answered += 1;
            }
            assert!(limiter.admits(address(0), "ada", now) && limiter.admits(stranger, "bob", now));
        }
        assert_eq!(answered, FREE_FAILURES_PER_ACCOUNT + 2);
    }

    #[test]
    fn a_repeated_login_is_news_once_an_hour() {
        let mut limiter = LoginLimiter::default();
        let now = Instant::now();
        for (protocol, number, later, is_news) in [
            (ProtocolKind::Eureka, 1, Duration::ZERO, true),
            (ProtocolKind::Eureka, 1, AUDIT_INTERVAL / 2, false),
            (ProtocolKind::Eureka, 2, AUDIT_INTERVAL / 2, true),
            (ProtocolKind::Http, 1, AUDIT_INTERVAL / 2, true),
            (ProtocolKind::Eureka, 1, AUDIT_INTERVAL, true),
        ] {
            assert_eq!(
                limiter.record_login(origin(protocol, number), "ada", now + later),
                is_news
            );
        }
    }
}
