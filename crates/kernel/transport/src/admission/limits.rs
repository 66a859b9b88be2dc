//! Derives the limits for connections and requests from the settings, and decides whether one more fits.

use std::time::Duration;

use super::settings::{HostCapacity, TransportSettings};

/// Files that clients cannot take: those of the store, of the other members, and of health checks. A process with
/// fewer than twice as many keeps half of its files.
const RESERVED_FILES: usize = 1024;
/// A client has this many times `handshake-timeout` for its login, because a person may type it.
const LOGIN_TIMEOUT_FACTOR: u32 = 6;

/// The limits over all client ports.
#[derive(Clone, Copy, Debug)]
pub(super) struct AdmissionLimits {
    pub(super) connections: usize,
    pub(super) is_limited_by_files: bool,
    /// Zero chooses it by the present use.
    per_address: usize,
    /// Connections beyond the limit: so many that are closing, and on each HTTP port so many that get one response. They come
    /// out of the reserve of files.
    pub(super) spare: usize,
    pub(super) requests_per_address: usize,
    pub(super) handshake_timeout: Duration,
    pub(super) login_timeout: Duration,
    /// Replaces the other timeouts for `dubbo://`, whose clients are silent until the server sends a heartbeat.
    pub(super) dubbo_timeout: Duration,
}

/// Why a connection, a request or a session is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LimitReached {
    /// `max-connections`, with its value.
    #[error("the limit `max-connections` ({0}) is reached")]
    Connections(usize),
    /// The open file limit, with the connections that it allows.
    #[error("{0} connections are open, which is all that the open file limit allows; raise it with `ulimit -n`")]
    OpenFiles(usize),
    /// `max-connections-per-address`, with its value.
    #[error("the limit `max-connections-per-address` ({0}) is reached; if this is a proxy, set `trusted-proxies`")]
    AddressConnections(usize),
    /// The limit on the open requests of all clients.
    #[error("{0} requests are open; the limit follows from `max-connections`")]
    Requests(usize),
    /// The limit on the open requests of one address.
    #[error("this address has {0} open requests; the limit follows from `max-connections-per-address`")]
    AddressRequests(usize),
    /// The limit on one address's ZooKeeper sessions without a login.
    #[error("this address has {0} sessions that have not logged in; check the credentials of its clients")]
    UnauthenticatedSessions(usize),
}

/// The open connections, from the view of one address.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConnectionUse {
    pub(super) total: usize,
    /// `None` for a trusted proxy.
    pub(super) of_address: Option<usize>,
    /// Those of other addresses that have logged in, and so do not give way.
    pub(super) settled_elsewhere: usize,
}

impl AdmissionLimits {
    pub(super) fn new(config: &TransportSettings, host: HostCapacity) -> AdmissionLimits {
        let files = host
            .open_files
            .map_or(usize::MAX, |files| usize::try_from(files).unwrap_or(usize::MAX));
        let reserve = RESERVED_FILES.min(files / 2);
        let wanted = config.connection_limit(host);
        let connections = wanted.min(files - reserve);
        let per_address = config.max_connections_per_address;
        let of_one_address = if per_address == 0 {
            share(connections)
        } else {
            per_address
        };
        AdmissionLimits {
            connections,
            is_limited_by_files: connections < wanted,
            per_address,
            spare: (reserve / 32).max(2),
            requests_per_address: of_one_address.max(config.max_requests_per_connection),
            handshake_timeout: config.handshake_timeout,
            login_timeout: config.handshake_timeout.saturating_mul(LOGIN_TIMEOUT_FACTOR),
            dubbo_timeout: config.dubbo_session_timeout.max(config.handshake_timeout),
        }
    }

    /// The rejection when all places are taken.
    pub(super) fn exhausted(&self) -> LimitReached {
        if self.is_limited_by_files {
            LimitReached::OpenFiles(self.connections)
        } else {
            LimitReached::Connections(self.connections)
        }
    }

    /// Checks whether one more connection fits. The automatic limit is high, because a whole cluster of
    /// applications can be behind one address, but it always leaves room for other addresses.
    pub(super) fn check_connection(&self, open: ConnectionUse) -> Result<(), LimitReached> {
        let per_address = match self.per_address {
            0 => share(self.connections.saturating_sub(open.settled_elsewhere)).max(1),
            given => given,
        };
        if open.of_address.is_some_and(|count| count >= per_address) {
            Err(LimitReached::AddressConnections(per_address))
        } else if open.total >= self.connections {
            Err(self.exhausted())
        } else {
            Ok(())
        }
    }

    /// Checks whether one more request fits.
    pub(super) fn check_request(&self, total: usize, of_address: usize) -> Result<(), LimitReached> {
        if of_address >= self.requests_per_address {
            Err(LimitReached::AddressRequests(of_address))
        } else if total >= self.connections.max(self.requests_per_address).saturating_mul(4) {
            Err(LimitReached::Requests(total))
        } else {
            Ok(())
        }
    }
}

/// What one address may take of the places that others have left: three quarters.
fn share(places: usize) -> usize {
    places - places / 4
}

#[cfg(test)]
mod tests {
    use super::super::settings::{HostCapacity, TransportSettings};
    use super::*;

    fn config() -> TransportSettings {
        TransportSettings {
            max_connections: 20_000,
            ..TransportSettings::default()
        }
    }

    #[test]
    fn connections_leave_a_reserve_of_files() {
        for (files, connections) in [
            (None, 20_000),
            (Some(1 << 20), 20_000),
            (Some(20_000), 18_976),
            (Some(1024), 512),
            (Some(256), 128),
        ] {
            let limits = AdmissionLimits::new(
                &config(),
                HostCapacity {
                    open_files: files,
                    ..HostCapacity::UNLIMITED
                },
            );
            assert_eq!(limits.connections, connections, "{files:?}");
        }
    }

    #[test]
    fn an_address_gets_three_quarters_of_what_the_others_leave() {
        let limits = AdmissionLimits::new(&config(), HostCapacity::UNLIMITED);
        for (total, of_address, settled_elsewhere, expected) in [
            (14_999, Some(14_999), 0, Ok(())),
            (15_000, Some(15_000), 0, Err(LimitReached::AddressConnections(15_000))),
            (15_000, None, 0, Ok(())),
            (18_750, Some(3750), 15_000, Err(LimitReached::AddressConnections(3750))),
            // Connections without a login do not shrink the share of others.
            (19_999, Some(9000), 0, Ok(())),
            (19_999, Some(0), 19_999, Ok(())),
            (20_000, Some(0), 20_000, Err(LimitReached::Connections(20_000))),
        ] {
            let open = ConnectionUse {
                total,
                of_address,
                settled_elsewhere,
            };
            assert_eq!(limits.check_connection(open), expected, "{open:?}");
        }
    }
}
