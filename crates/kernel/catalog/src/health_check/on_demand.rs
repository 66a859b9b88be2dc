//! One-off HTTP probes for staged rollouts and the readiness gate. They may reach the same networks as the health
//! checks that remote clients configure.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use orana_member::panic_policy::Mutex;
use orana_state::{AccountId, Address};
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::probe::{self, CHECK_TIMEOUT, CheckResult};
use super::reach::AllowedTargets;
use crate::Catalog;

/// Spring's health endpoint asks each dependency of the application in turn.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_RUNNING: usize = 512;
/// So that the hanging instances of one owner leave slots for the others.
const MAX_RUNNING_PER_OWNER: usize = 128;

/// A `GET` request to the host of a registered instance. It follows no redirect and reads no body.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HttpProbe {
    /// The instance's host, with the port of the endpoint.
    pub address: Address<'static>,
    /// An absolute path.
    pub path: String,
}

/// The result of an [`HttpProbe`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbeOutcome {
    /// The instance responded with this status code.
    Status(u16),
    /// It accepted the connection, but did not respond within three seconds.
    TimedOut,
    /// It closed the connection, or does not speak plaintext HTTP on that port.
    NotHttp,
    /// Nothing listens on the port.
    Refused,
    /// There was no connection within a second.
    Unreachable,
    /// The address is outside `health-check-networks`.
    NotAllowed,
}

/// Whose share of the concurrent probes a probe uses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ProbeOwner {
    /// The account that caused the probe, in whichever namespace.
    Account(AccountId),
    /// All anonymous clients in this namespace.
    Anonymous(Arc<str>),
}

/// Limits the probes that run at the same time.
pub(crate) struct ProbeSlots {
    all: Semaphore,
    by_owner: Mutex<HashMap<ProbeOwner, Weak<Semaphore>>>,
}

impl Default for ProbeSlots {
    fn default() -> ProbeSlots {
        ProbeSlots {
            all: Semaphore::new(MAX_RUNNING),
            by_owner: Mutex::default(),
        }
    }
}

impl ProbeOwner {
    /// The account if there is one, and otherwise the namespace of the instance.
    pub fn new(account: Option<AccountId>, namespace: &str) -> ProbeOwner {
        account.map_or_else(|| ProbeOwner::Anonymous(namespace.into()), ProbeOwner::Account)
    }
}

impl ProbeSlots {
    fn of_owner(&self, owner: ProbeOwner) -> Arc<Semaphore> {
        let mut by_owner = self.by_owner.lock();
        if let Some(slots) = by_owner.get(&owner).and_then(Weak::upgrade) {
            return slots;
        }
        by_owner.retain(|_, slots| slots.strong_count() > 0);
        let slots = Arc::new(Semaphore::new(MAX_RUNNING_PER_OWNER));
        by_owner.insert(owner, Arc::downgrade(&slots));
        slots
    }
}

impl Catalog {
    /// Runs one probe, which takes at most four seconds once `owner` has a free slot. The caller bounds the number
    /// of probes that wait.
    pub async fn probe(&self, owner: ProbeOwner, target: &HttpProbe) -> ProbeOutcome {
        let own_slots = self.probe_slots.of_owner(owner);
        // The semaphores are never closed.
        let _slots = (own_slots.acquire().await, self.probe_slots.all.acquire().await);
        let reach = AllowedTargets::Networks(self.config.health_check_networks.clone());
        let connecting = probe::connect(&target.address, &reach, &self.lookup_permits);
        let stream = match timeout(CHECK_TIMEOUT, connecting).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(CheckResult::OutOfReach)) => return ProbeOutcome::NotAllowed,
            Ok(Err(CheckResult::Refused)) => return ProbeOutcome::Refused,
            Ok(Err(_)) | Err(_) => return ProbeOutcome::Unreachable,
        };
        let Some(request) = probe::request(&target.address, &target.path, &[]) else {
            return ProbeOutcome::NotHttp;
        };
        match timeout(RESPONSE_TIMEOUT, probe::status(stream, request)).await {
            Ok(Some(status)) => ProbeOutcome::Status(status.as_u16()),
            Ok(None) => ProbeOutcome::NotHttp,
            Err(_) => ProbeOutcome::TimedOut,
        }
    }
}
