//! Limits the guessing of passwords. Only an address that has sent several different wrong passwords is delayed, so a
//! stranger cannot lock an account out, and a pod with an outdated password does not block its neighbors behind NAT.
//! Tokens and sessions never get here.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use orana_member::address_group;

use crate::account::sha256;
use crate::caller::{ClientOrigin, ProtocolKind};

const ADDRESS_WINDOW: Duration = Duration::from_secs(60);
const MAX_GUESSES_PER_ADDRESS: usize = 60;
const MAX_GUESSES_PER_ADDRESS_AND_NAME: usize = 10;
/// The same while many addresses guess at the account.
const MAX_GUESSES_UNDER_ATTACK: usize = 3;

/// An account counts as attacked after this many guesses from all addresses together.
const ATTACK_GUESSES: u32 = 20;
/// The guesses at an account are forgotten after this time without one.
const ACCOUNT_WINDOW: Duration = Duration::from_secs(600);

/// Applications with basic authentication log in with each request.
const AUDIT_INTERVAL: Duration = Duration::from_secs(3600);

const MAX_FAILING_ENTRIES: usize = 10_000;
const MAX_AUDITED_LOGINS: usize = 100_000;
const PURGE_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct LoginLimiter {
    addresses: HashMap<IpAddr, AddressFailures>,
    /// By the hash of the name. Invented names are treated like real ones, so that responses do not tell them apart.
    accounts: HashMap<String, AccountFailures>,
    audited_at: HashMap<(String, IpAddr, ProtocolKind), Instant>,
    purged_at: Option<Instant>,
}

/// One login with a password.
pub(crate) struct LoginAttempt {
    address: IpAddr,
    guess: Guess,
}

#[derive(Clone, PartialEq)]
struct Guess {
    /// Hashed, because a wrong name can be long, or be a password.
    name: String,
    /// A hash that is equal for equal passwords. `None` if the mechanism does not reveal that.
    password: Option<String>,
}

/// What happens to a [`LoginAttempt`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    Check,
    /// The address has just sent the same wrong password, so it needs no slow hash and is not another guess.
    KnownToFail,
    Delay,
}

struct AddressFailures {
    since: Instant,
    guesses: Vec<Guess>,
}

struct AccountFailures {
    count: u32,
    last: Instant,
}

impl LoginAttempt {
    pub(crate) fn new(address: IpAddr, name: &str, password_hash: Option<String>) -> LoginAttempt {
        LoginAttempt {
            address: address_group(address),
            guess: Guess {
                name: sha256(name),
                password: password_hash,
            },
        }
    }

    /// The same attempt for as long as its outcome is unknown. It counts as a guess, but marks no password as wrong.
    pub(crate) fn unanswered(&self) -> LoginAttempt {
        LoginAttempt {
            address: self.address,
            guess: Guess {
                name: self.guess.name.clone(),
                password: None,
            },
        }
    }

    fn repeats(&self, guesses: &[Guess]) -> bool {
        self.guess.password.is_some() && guesses.contains(&self.guess)
    }
}

/// Makes room in a full table by dropping its older half. Refusing new entries would leave their guesses uncounted.
fn evict_if_full<K, V>(table: &mut HashMap<K, V>, time_of: impl Fn(&V) -> Instant) {
    if table.len() < MAX_FAILING_ENTRIES {
        return;
    }
    let mut times: Vec<Instant> = table.values().map(&time_of).collect();
    let (_, median, _) = times.select_nth_unstable(table.len() / 2);
    table.retain(|_, entry| time_of(entry) > *median);
}

impl LoginLimiter {
    pub(crate) fn admit(&self, attempt: &LoginAttempt, now: Instant) -> Admission {
        let failures = self.addresses.get(&attempt.address);
        let Some(failures) = failures.filter(|failures| now < failures.since + ADDRESS_WINDOW) else {
            return Admission::Check;
        };
        if attempt.repeats(&failures.guesses) {
            return Admission::KnownToFail;
        }
        let name = &attempt.guess.name;
        let account = self.accounts.get(name);
        let limit = if account.is_some_and(|account| account.count >= ATTACK_GUESSES) {
            MAX_GUESSES_UNDER_ATTACK
        } else {
            MAX_GUESSES_PER_ADDRESS_AND_NAME
        };
        let of_name = failures.guesses.iter().filter(|guess| guess.name == *name);
        if of_name.count() >= limit || failures.guesses.len() >= MAX_GUESSES_PER_ADDRESS {
            Admission::Delay
        } else {
            Admission::Check
        }
    }

    pub(crate) fn record_failure(&mut self, attempt: &LoginAttempt, now: Instant) {
        self.purge(now);
        if !self.addresses.contains_key(&attempt.address) {
            evict_if_full(&mut self.addresses, |failures| failures.since);
        }
        evict_if_full(&mut self.accounts, |failures| failures.last);
        let fresh = || AddressFailures {
            since: now,
            guesses: Vec::new(),
        };
        let failures = self.addresses.entry(attempt.address).or_insert_with(fresh);
        if now >= failures.since + ADDRESS_WINDOW {
            *failures = fresh();
        }
        if attempt.repeats(&failures.guesses) {
            return;
        }
        failures.guesses.push(attempt.guess.clone());
        let account = self.accounts.entry(attempt.guess.name.clone());
        let account = account.or_insert(AccountFailures { count: 0, last: now });
        account.count = account.count.saturating_add(1);
        account.last = now;
    }

    /// Takes back one failure that was recorded in advance.
    pub(crate) fn refund(&mut self, attempt: &LoginAttempt) {
        let Some(failures) = self.addresses.get_mut(&attempt.address) else {
            return;
        };
        let Some(position) = failures.guesses.iter().position(|guess| *guess == attempt.guess) else {
            return;
        };
        failures.guesses.swap_remove(position);
        if let Some(account) = self.accounts.get_mut(&attempt.guess.name) {
            account.count = account.count.saturating_sub(1);
        }
    }

    /// Returns whether this login is news for the audit log.
    pub(crate) fn record_login(&mut self, origin: ClientOrigin, name: &str, now: Instant) -> bool {
        self.purge(now);
        let key = (name.to_owned(), origin.address, origin.protocol);
        let is_news = self.audited_at.get(&key).is_none_or(|at| now >= *at + AUDIT_INTERVAL);
        if is_news && self.audited_at.len() < MAX_AUDITED_LOGINS {
            self.audited_at.insert(key, now);
        }
        is_news
    }

    fn purge(&mut self, now: Instant) {
        if self.purged_at.is_some_and(|at| now < at + PURGE_INTERVAL) {
            return;
        }
        self.purged_at = Some(now);
        self.addresses
            .retain(|_, failures| now < failures.since + ADDRESS_WINDOW);
        self.accounts.retain(|_, failures| now < failures.last + ACCOUNT_WINDOW);
        self.audited_at.retain(|_, at| now < *at + AUDIT_INTERVAL);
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

    fn attempt(number: u32, name: &str, password: impl ToString) -> LoginAttempt {
        LoginAttempt::new(address(number), name, Some(password.to_string()))
    }

    /// Returns how many of the wrong passwords are checked.
    fn guess(limiter: &mut LoginLimiter, number: u32, passwords: impl Iterator<Item = u32>, now: Instant) -> usize {
        let mut checked = 0;
        for password in passwords {
            let attempt = attempt(number, "ada", password);
            if limiter.admit(&attempt, now) == Admission::Check {
                limiter.record_failure(&attempt, now);
                checked += 1;
            }
        }
        checked
    }

    #[test]
    fn guesses_delay_one_account_at_one_address_for_a_minute() {
        let mut limiter = LoginLimiter::default();
        let now = Instant::now();
        assert_eq!(guess(&mut limiter, 1, 0..100, now), MAX_GUESSES_PER_ADDRESS_AND_NAME);
        for (number, name, later, expected) in [
            (1, "ada", Duration::ZERO, Admission::Delay),
            (2, "ada", Duration::ZERO, Admission::Check),
            (1, "bob", Duration::ZERO, Admission::Check),
            (1, "ada", ADDRESS_WINDOW, Admission::Check),
        ] {
            assert_eq!(limiter.admit(&attempt(number, name, "right"), now + later), expected);
        }
    }

    #[test]
    fn a_repeated_wrong_password_counts_once_even_during_an_attack() {
        let mut limiter = LoginLimiter::default();
        let now = Instant::now();
        for number in 10..50 {
            guess(&mut limiter, number, 0..100, now);
        }
        assert_eq!(guess(&mut limiter, 1, std::iter::repeat_n(7, 1_000), now), 1);
        assert_eq!(limiter.admit(&attempt(1, "ada", "right"), now), Admission::Check);
    }

    #[test]
    fn an_attack_from_more_addresses_than_the_table_holds_stays_limited_and_spares_a_new_address() {
        let mut limiter = LoginLimiter::default();
        let start = Instant::now();
        for number in 1..2 * MAX_FAILING_ENTRIES as u32 {
            let now = start + Duration::from_micros(number.into());
            let checked = guess(&mut limiter, number, 0..4, now);
            assert!(
                checked == MAX_GUESSES_UNDER_ATTACK || number < ATTACK_GUESSES,
                "{number}"
            );
            assert_eq!(limiter.admit(&attempt(0, "ada", "right"), now), Admission::Check);
        }
        assert!(limiter.addresses.len() <= MAX_FAILING_ENTRIES);
    }

    #[test]
    fn an_unanswered_attempt_counts_until_it_is_refunded() {
        let mut limiter = LoginLimiter::default();
        let now = Instant::now();
        let login = attempt(1, "ada", "right");
        for _ in 0..MAX_GUESSES_PER_ADDRESS_AND_NAME {
            assert_eq!(limiter.admit(&login, now), Admission::Check);
            limiter.record_failure(&login.unanswered(), now);
        }
        assert_eq!(limiter.admit(&login, now), Admission::Delay);
        limiter.refund(&login.unanswered());
        assert_eq!(limiter.admit(&login, now), Admission::Check);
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
