//! The traffic and the incidents that a group of clients has seen.

use std::collections::BTreeMap;
use std::fmt;

/// The totals of one phase.
#[derive(Default)]
pub(crate) struct Counters {
    /// Pushes of instance lists.
    pub(crate) pushes: usize,
    /// The size of all gRPC messages as they were sent, so after compression.
    pub(crate) received_bytes: usize,
    pub(crate) incidents: BTreeMap<Incident, usize>,
}

/// An event that the Java client would log as a warning or an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Incident {
    RequestTimeout,
    HealthCheckTimeout,
    ConnectTimeout,
    LoginTimeout,
    /// A response that reports a failure, whichever class carries it.
    ErrorResponse {
        code: i64,
    },
    /// A call that ended without a message: its stream was reset, or its connection was closed.
    BrokenCall,
    LoginRejected {
        status: u16,
    },
    /// A connection was refused, or closed during its setup.
    ConnectFailure,
    Reconnect,
    /// The load generator was at its limit of open files, so the server saw a gentler storm than real clients cause.
    SocketWait,
    /// The process started without one of its configs.
    MissedConfig,
    /// Spring Cloud Alibaba would have exited.
    FailedStartup,
}

impl Counters {
    /// The number of incidents of some kinds.
    pub(crate) fn total(&self, is_included: impl Fn(Incident) -> bool) -> usize {
        let included = self.incidents.iter().filter(|(incident, _)| is_included(**incident));
        included.map(|(_, count)| count).sum()
    }
}

impl Incident {
    pub(crate) fn is_timeout(self) -> bool {
        matches!(
            self,
            Incident::RequestTimeout | Incident::HealthCheckTimeout | Incident::ConnectTimeout | Incident::LoginTimeout
        )
    }

    pub(crate) fn is_error_response(self) -> bool {
        matches!(self, Incident::ErrorResponse { .. } | Incident::LoginRejected { .. })
    }
}

/// The name of the incident's row in a report.
impl fmt::Display for Incident {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Incident::RequestTimeout => f.write_str("timeouts of requests"),
            Incident::HealthCheckTimeout => f.write_str("timeouts of health checks"),
            Incident::ConnectTimeout => f.write_str("timeouts of connection attempts"),
            Incident::SocketWait => f.write_str("waits of the load generator for a free socket"),
            Incident::LoginTimeout => f.write_str("timeouts of logins"),
            Incident::ErrorResponse { code } => write!(f, "error responses with code {code}"),
            Incident::BrokenCall => f.write_str("calls that ended without a response"),
            Incident::LoginRejected { status } => write!(f, "logins rejected with status {status}"),
            Incident::ConnectFailure => f.write_str("connections refused or closed during setup"),
            Incident::Reconnect => f.write_str("reconnects"),
            Incident::MissedConfig => f.write_str("configs missing at startup"),
            Incident::FailedStartup => f.write_str("startups that Spring would have aborted"),
        }
    }
}
