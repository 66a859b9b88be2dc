//! Probes whether a provider still listens. A crashed provider sends no unregistration, so its port is
//! tried, as in Dubbo (`MulticastRegistry.isExpired`).

use std::io::ErrorKind;
use std::time::Duration;

use orana_core::ServiceUrl;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

/// Delay before the second attempt.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Timeout of one attempt.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The address of a provider.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ProbeTarget {
    /// The host in the provider's URL, without brackets.
    pub(super) host: Box<str>,
    pub(super) port: u16,
}

impl ProbeTarget {
    /// The address to probe for `url`. `None` if the URL serves nothing or has `dynamic=false`.
    pub(super) fn from_url(url: &ServiceUrl) -> Option<ProbeTarget> {
        let serves_nothing = url.has_rule_protocol() || url.protocol() == Some("consumer");
        if serves_nothing || !url.flag_or("dynamic", true) {
            return None;
        }
        let host = url.host()?.trim_start_matches('[').trim_end_matches(']');
        Some(ProbeTarget {
            host: host.into(),
            port: url.port()?,
        })
    }

    /// Tries to connect twice. Returns `true` only if the port is certainly closed. Problems of the
    /// local host prove nothing.
    pub(super) async fn is_dead(&self) -> bool {
        if self.accepts_connection().await {
            return false;
        }
        sleep(RETRY_DELAY).await;
        !self.accepts_connection().await
    }

    async fn accepts_connection(&self) -> bool {
        match timeout(CONNECT_TIMEOUT, TcpStream::connect((&*self.host, self.port))).await {
            Ok(Ok(_)) => true,
            Ok(Err(error)) => !proves_absence(error.kind()),
            Err(_) => false,
        }
    }
}

/// Whether a failed attempt is caused by the remote side. Too many open files, a failed name resolution
/// or a missing network are local problems.
fn proves_absence(kind: ErrorKind) -> bool {
    matches!(
        kind,
        ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset | ErrorKind::HostUnreachable | ErrorKind::TimedOut
    )
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    fn target(text: &str) -> Option<ProbeTarget> {
        ProbeTarget::from_url(&ServiceUrl::parse(text).unwrap())
    }

    #[test]
    fn only_dynamic_providers_are_probed() {
        assert!(target("dubbo://10.0.0.1:20880/a").is_some());
        assert_eq!(&*target("tri://[fe80::1]:50051/a").unwrap().host, "fe80::1");
        for text in [
            "dubbo://10.0.0.1/a",
            "dubbo://10.0.0.1:20880/a?dynamic=false",
            "consumer://10.0.0.1:7/a?category=consumers",
            "override://10.0.0.1:20880/a?category=configurators",
        ] {
            assert_eq!(target(text), None, "{text}");
        }
    }

    #[tokio::test]
    async fn an_open_port_is_alive_and_a_closed_one_is_dead() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let target = ProbeTarget {
            host: "127.0.0.1".into(),
            port: listener.local_addr().unwrap().port(),
        };
        assert!(!target.is_dead().await);
        drop(listener);
        assert!(target.is_dead().await);
    }
}
