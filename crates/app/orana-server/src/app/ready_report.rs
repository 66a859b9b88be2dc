//! What the server reports once it accepts connections.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// The name of a port's setting, and the bound address unless the port is off.
pub(super) type NamedPort = (&'static str, Option<SocketAddr>);

/// The addresses of a started server. It displays as the line that scripts wait for, such as
/// `ready zookeeper=off http=127.0.0.1:8080 in 12ms`.
#[derive(Debug)]
pub struct ReadyReport {
    pub(super) addresses: Vec<NamedPort>,
    pub(super) startup_time: Duration,
}

impl ReadyReport {
    /// Returns the bound address for a setting such as `http` or `nacos`, or `None` if that port is off.
    pub fn address(&self, setting: &str) -> Option<SocketAddr> {
        let (_, address) = self.addresses.iter().find(|(name, _)| *name == setting)?;
        *address
    }
}

impl fmt::Display for ReadyReport {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("ready")?;
        for (name, address) in &self.addresses {
            match address {
                Some(address) => write!(formatter, " {name}={address}")?,
                None => write!(formatter, " {name}=off")?,
            }
        }
        write!(formatter, " in {}ms", self.startup_time.as_millis())
    }
}
