//! Decides whether a registration continues the previous one at its address.
//!
//! No client protocol says "I am the same process as before", so [`continuity`] infers it from ranked evidence, and says how
//! sure it is. Each caller decides what an uncertain answer means for it, and picks the side that fails no call:
//!
//! | [`Continuity`] | readiness gate | overrides | drain until exit |
//! |---|---|---|---|
//! | `Same` | does not hold | stay | stays |
//! | `ProbablySame` | does not hold | stay | ends after a while |
//! | `Unknown` | does not hold | are inherited | ends after a while |
//! | `ProbablyNew` | does not hold | are inherited | ends |
//! | `New` | holds | are inherited | ends |
//! | `Unrelated` | holds | end | ends |
//!
//! `process/follow.rs` asks this question for each command. The catalog's `process.rs` joins connections into processes.

mod follow;

use std::time::Duration;

use orana_core::Timestamp;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use crate::id::LeaseId;
use crate::registry::instance_change::InstanceEvent;

pub use follow::EntryParts;
pub(crate) use follow::{Movement, application_of};

/// Spring deregisters and registers again within this time when it refreshes its config. Most JVMs take longer to restart.
const REFRESH_WINDOW: Duration = Duration::from_secs(5);
/// The same for a client with a connection, which it only has to reopen. A small application restarts in two seconds.
const CONNECTED_REFRESH_WINDOW: Duration = Duration::from_secs(1);
/// After a connection has closed, the Java client of Nacos registers again on a 3-second timer.
const REDO_WINDOW: Duration = Duration::from_secs(4);
/// How long a process that vanished without deregistering is expected back.
pub const RECONNECT_WINDOW: Duration = Duration::from_hours(1);

/// A hash of what a client reports about itself on each connection. It prevents accidents and is not a credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientFingerprint(pub [u8; 4]);

/// What one registration reveals about its process. A field is `None` if the registration does not tell.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The `timestamp` that Dubbo puts into a provider's URL, and into the metadata of an application's instance.
    pub started_at: Option<Timestamp>,
    /// The session or connection that has registered it.
    pub connection: Option<LeaseId>,
    /// A hash of the application in a Dubbo URL. Every other directory belongs to one application.
    pub application: Option<u64>,
    /// A hash of the host name in Spring's default Eureka ID. In Kubernetes, it is the name of the pod.
    pub host_name: Option<u64>,
    /// A hash of the UID of its Kubernetes pod.
    pub pod: Option<u64>,
    /// Whether the process is a Spring Cloud application, which registers again after a config refresh.
    pub may_refresh: bool,
}

/// How a registration has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Ending {
    /// Its client stopped sending heartbeats, as a process does that has crashed, hangs or is isolated.
    Expired,
    /// Its connection closed, usually because the process exited.
    Disconnected,
    /// Its client removed it, or closed its session.
    Deregistered,
}

/// The time for which an address had no registration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vacancy {
    /// How the previous registration ended.
    pub ending: Ending,
    /// The time until the next registration.
    pub duration: Duration,
}

/// How a registration relates to the previous one at its address. The closest relation sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Continuity {
    /// It has the same start time, session or connection.
    Same,
    /// It overlaps the previous one, or follows it as quickly as a reconnect or a config refresh does.
    ProbablySame,
    /// The previous one vanished in this way, and nothing tells whether its process has returned.
    Unknown(Ending),
    /// It follows a deregistration quickly, but not in the way of a config refresh.
    ProbablyNew,
    /// It has another start time, or follows a deregistration. It may be a restart of the same application on a VM.
    New,
    /// It belongs to another application or another pod.
    Unrelated,
}

impl ClientFingerprint {
    /// `host` is the address that the client reports, which a load balancer does not change.
    pub fn new(host: &str, application: &str) -> ClientFingerprint {
        let hash = xxh3_64(format!("{host}\0{application}").as_bytes());
        ClientFingerprint((hash as u32).to_le_bytes())
    }
}

impl Ending {
    /// How a registration ends that is removed with this event.
    pub fn of(event: InstanceEvent, is_from_client: bool) -> Ending {
        match event {
            InstanceEvent::Removed | InstanceEvent::Closed if is_from_client => Ending::Deregistered,
            InstanceEvent::Removed | InstanceEvent::Closed => Ending::Disconnected,
            _ => Ending::Expired,
        }
    }
}

/// How `next` relates to `previous`. `vacancy` is `None` if `previous` still existed when `next` was registered.
pub fn continuity(previous: &Evidence, vacancy: Option<Vacancy>, next: &Evidence) -> Continuity {
    let differs = |one: Option<u64>, other: Option<u64>| one.zip(other).is_some_and(|(one, other)| one != other);
    if differs(previous.pod, next.pod)
        || differs(previous.application, next.application)
        || differs(previous.host_name, next.host_name)
    {
        return Continuity::Unrelated;
    }
    match (previous.started_at, next.started_at) {
        (Some(one), Some(other)) if one == other => return Continuity::Same,
        (Some(_), Some(_)) => return Continuity::New,
        _ if previous.connection.is_some() && previous.connection == next.connection => return Continuity::Same,
        _ => {}
    }
    let Some(Vacancy { ending, duration }) = vacancy else {
        return Continuity::ProbablySame;
    };
    let is_like_refresh = next.may_refresh && (next.connection.is_none() || duration <= CONNECTED_REFRESH_WINDOW);
    match ending {
        Ending::Deregistered if duration > REFRESH_WINDOW => Continuity::New,
        Ending::Deregistered if is_like_refresh => Continuity::ProbablySame,
        Ending::Deregistered => Continuity::ProbablyNew,
        _ if duration > RECONNECT_WINDOW => Continuity::New,
        Ending::Disconnected if duration <= REDO_WINDOW => Continuity::ProbablySame,
        Ending::Disconnected | Ending::Expired => Continuity::Unknown(ending),
    }
}

#[cfg(test)]
mod tests {
    use super::Continuity::{New, ProbablyNew, ProbablySame, Same, Unknown, Unrelated};
    use super::Ending::{Deregistered, Disconnected, Expired};
    use super::*;

    fn after(ending: Ending, seconds: u64) -> Option<Vacancy> {
        let duration = Duration::from_secs(seconds);
        Some(Vacancy { ending, duration })
    }

    #[test]
    fn exact_evidence_decides_however_the_previous_registration_ended() {
        let dubbo = |application, start| Evidence {
            application: Some(application),
            started_at: Some(Timestamp::from_secs(start)),
            connection: Some(LeaseId(1)),
            ..Evidence::default()
        };
        let pod = |name| Evidence {
            host_name: Some(name),
            ..Evidence::default()
        };
        let with_uid = |uid| Evidence {
            pod: Some(uid),
            ..dubbo(1, 10)
        };
        let session = Evidence {
            connection: Some(LeaseId(1)),
            ..Evidence::default()
        };
        for (previous, next, expected) in [
            (dubbo(1, 10), dubbo(1, 10), Same),
            (dubbo(1, 10), dubbo(1, 11), New),
            (dubbo(1, 10), dubbo(2, 10), Unrelated),
            (pod(1), pod(2), Unrelated),
            (with_uid(1), with_uid(2), Unrelated),
            (session.clone(), session, Same),
        ] {
            for vacancy in [
                None,
                after(Deregistered, 1),
                after(Deregistered, 60),
                after(Expired, 60),
            ] {
                assert_eq!(continuity(&previous, vacancy, &next), expected, "{next:?} {vacancy:?}");
            }
        }
    }

    #[test]
    fn without_exact_evidence_the_vacancy_decides() {
        for (vacancy, may_refresh, expected) in [
            (None, false, ProbablySame),
            (after(Deregistered, 5), true, ProbablySame),
            (after(Deregistered, 5), false, ProbablyNew),
            (after(Deregistered, 6), true, New),
            (after(Disconnected, 3), false, ProbablySame),
            (after(Disconnected, 5), true, Unknown(Disconnected)),
            (after(Expired, 1), true, Unknown(Expired)),
            (after(Expired, 3_601), true, New),
        ] {
            let evidence = Evidence {
                may_refresh,
                ..Evidence::default()
            };
            assert_eq!(continuity(&evidence, vacancy, &evidence), expected, "{vacancy:?}");
        }
    }

    #[test]
    fn a_fast_restart_over_a_new_connection_is_no_refresh() {
        let spring = |connection| Evidence {
            connection: Some(LeaseId(connection)),
            may_refresh: true,
            ..Evidence::default()
        };
        assert_eq!(continuity(&spring(1), after(Deregistered, 1), &spring(2)), ProbablySame);
        assert_eq!(continuity(&spring(1), after(Deregistered, 2), &spring(2)), ProbablyNew);
    }
}
