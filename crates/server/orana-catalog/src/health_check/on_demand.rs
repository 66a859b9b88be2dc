//! One-off HTTP probes for staged rollouts and the readiness gate. They may reach the same networks as the health
//! checks that remote clients configure.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use orana_member::panic_policy::Mutex;
use orana_state::Address;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::probe::{self, CHECK_TIMEOUT, CheckResult};
use super::reach::AllowedTargets;
use crate::Catalog;

/// Spring's health endpoint asks each dependency of the application in turn.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_RUNNING: usize = 512;
/// So that hanging instances in one namespace leave slots for the others.
const MAX_RUNNING_PER_NAMESPACE: usize = 128;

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

/// Limits the probes that run at the same time.
pub(crate) struct ProbeSlots {
    all: Semaphore,
    by_namespace: Mutex<HashMap<String, Weak<Semaphore>>>,
}

impl Default for ProbeSlots {
    fn default() -> ProbeSlots {
        ProbeSlots {
            all: Semaphore::new(MAX_RUNNING),
            by_namespace: Mutex::default(),
        }
    }
}

impl ProbeSlots {
    fn of_namespace(&self, namespace: &str) -> Arc<Semaphore> {
        let mut by_namespace = self.by_namespace.lock();
        if let Some(slots) = by_namespace.get(namespace).and_then(Weak::upgrade) {
            return slots;
        }
        by_namespace.retain(|_, slots| slots.strong_count() > 0);
        let slots = Arc::new(Semaphore::new(MAX_RUNNING_PER_NAMESPACE));
        by_namespace.insert(namespace.to_owned(), Arc::downgrade(&slots));
        slots
    }
}

impl Catalog {
    /// Runs one probe, which takes at most four seconds once `namespace` has a free slot. The caller bounds the number
    /// of probes that wait.
    pub async fn probe(&self, namespace: &str, target: &HttpProbe) -> ProbeOutcome {
        let own_slots = self.probe_slots.of_namespace(namespace);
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
