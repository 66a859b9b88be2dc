//! Limits the log lines and audit entries that clients can cause, however many addresses they have.

use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant};

use crate::LogThrottle;

const LOG_INTERVAL: Duration = Duration::from_secs(10);
const MAX_LOG_LINES: u32 = 30;

/// The addresses that count as one client: an IPv4 address, or an IPv6 network of 64 bits, of which one host can use
/// any address.
pub fn client_network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

/// Admits a number of events per interval for each [`client_network`], and a total for all of them together.
#[derive(Debug)]
pub struct ClientThrottle {
    by_network: LogThrottle<IpAddr>,
    total: LogThrottle,
    suppressed: u64,
}

impl ClientThrottle {
    /// Admits `per_network` events of one client and `total` events of all clients in each `interval`.
    pub fn new(per_network: u32, total: u32, interval: Duration) -> ClientThrottle {
        ClientThrottle {
            by_network: LogThrottle::with_burst(per_network, interval),
            total: LogThrottle::with_burst(total, interval),
            suppressed: 0,
        }
    }

    /// The limits for warnings about clients: every 10 seconds, one line for each client and 30 in total.
    pub fn for_log() -> ClientThrottle {
        ClientThrottle::new(1, MAX_LOG_LINES, LOG_INTERVAL)
    }

    /// Returns `None` if the event must not be recorded. Otherwise returns the number of events, of any client, that
    /// were suppressed since the last admitted one.
    pub fn admit(&mut self, client: IpAddr, now: Instant) -> Option<u64> {
        // In this order, one noisy client does not use up the total.
        if self.by_network.admit(client_network(client), now).is_some() && self.total.admit((), now).is_some() {
            return Some(std::mem::take(&mut self.suppressed));
        }
        self.suppressed += 1;
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(network: u16, host: u16) -> IpAddr {
        Ipv6Addr::new(0x2001, 0xdb8, 0, network, 0, 0, 0, host).into()
    }

    #[test]
    fn an_ipv6_network_counts_as_one_client_and_leaves_room_for_others() {
        let (mut throttle, now) = (ClientThrottle::for_log(), Instant::now());
        let admitted = (0..1000).filter_map(|number| throttle.admit(host(1, number), now));
        assert_eq!(admitted.count(), 1);
        assert_eq!(throttle.admit(host(2, 0), now), Some(999));
    }

    #[test]
    fn many_networks_share_one_total() {
        let (mut throttle, now) = (ClientThrottle::for_log(), Instant::now());
        let admitted = (0..1000).filter_map(|number| throttle.admit(host(number, 0), now));
        assert_eq!(admitted.count(), 30);
        assert_eq!(throttle.admit(host(0, 0), now + LOG_INTERVAL), Some(970));
    }
}
