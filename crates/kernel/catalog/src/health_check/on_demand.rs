//! The connections that features open to registered instances: HTTP probes and scrapes for rollouts and the readiness
//! gate, and test calls. They follow the same outbound policy as health checks.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderValue, Request, StatusCode, header};
use http_body_util::{BodyExt, Collected, Limited};
use orana_access::{AccessDenied, Caller, FairQueue};
use orana_api::probes::ProbeReport;
use orana_state::{AccountId, Address, State};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until, timeout};

use super::probe::{self, CHECK_TIMEOUT, CheckResult};
use super::reach::AllowedTargets;
use crate::{Catalog, CatalogError, Instance, View};

/// Spring's health endpoint asks each dependency of the application in turn.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_RUNNING: usize = 512;
/// So that the hanging instances of one owner leave slots for the others.
const MAX_RUNNING_PER_OWNER: usize = 128;
/// Each scrape holds its response in memory.
const MAX_SCRAPES: usize = 16;
const MAX_SCRAPES_PER_OWNER: usize = 4;
const MAX_SCRAPE_BYTES: usize = 8 << 20;
/// A scrape keeps its slot for as long as its response takes at this rate, which bounds the CPU time of each owner.
const SCRAPE_BYTES_PER_SECOND: f64 = 8e6;

/// A `GET` request to the host of a registered instance. It follows no redirect.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HttpProbe {
    /// The instance's host, with the port of the endpoint.
    pub address: Address<'static>,
    /// An absolute path.
    pub path: String,
    /// The `Authorization` header. It is marked as sensitive, so that it is never printed.
    pub authorization: Option<HeaderValue>,
}

impl HttpProbe {
    /// The URL, which has no credentials.
    pub fn url(&self) -> String {
        format!("http://{}{}", self.address, self.path)
    }

    /// The probe and its outcome, for operators.
    pub fn report(&self, outcome: ProbeOutcome) -> ProbeReport {
        ProbeReport {
            url: self.url(),
            status: match outcome {
                ProbeOutcome::Status(status) => Some(status),
                _ => None,
            },
        }
    }

    fn request(&self) -> Option<Request<String>> {
        let mut request = probe::request(&self.address, &self.path, &[])?;
        let authorization = self.authorization.clone().map(|value| (header::AUTHORIZATION, value));
        request.headers_mut().extend(authorization);
        Some(request)
    }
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
    /// The address is outside `health-check-networks`, or the cluster was restored for a drill.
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

/// Limits the probes and the scrapes that run at the same time.
pub(crate) struct ProbeSlots {
    probes: FairQueue<ProbeOwner>,
    scrapes: FairQueue<ProbeOwner>,
}

impl Default for ProbeSlots {
    fn default() -> ProbeSlots {
        ProbeSlots {
            probes: FairQueue::with_share(MAX_RUNNING, MAX_RUNNING_PER_OWNER),
            scrapes: FairQueue::with_share(MAX_SCRAPES, MAX_SCRAPES_PER_OWNER),
        }
    }
}

impl ProbeOwner {
    /// The account if there is one, and otherwise the namespace of the instance.
    pub fn new(account: Option<AccountId>, namespace: &str) -> ProbeOwner {
        account.map_or_else(|| ProbeOwner::Anonymous(namespace.into()), ProbeOwner::Account)
    }
}

/// Whether a service that the caller may not change had one of `addresses` before `provider` was registered. A process
/// that registers both with one account does not count. `everything` is an unrestricted view.
fn belongs_to_others(everything: &View, caller: &Caller, provider: &Instance, addresses: &[Address<'_>]) -> bool {
    let since = |instance: &Instance| instance.registrations.iter().map(|one| one.registered_at).min();
    let account = |instance: &Instance| {
        let leases = instance.registrations.iter().filter_map(|one| one.lease);
        everything.records().account_of_leases(leases)
    };
    let mut others = addresses.iter().flat_map(|address| everything.instances_at(address));
    others.any(|(service, other)| {
        let directory = service.id.directory();
        !caller.may_write(&directory.namespace, &directory.path)
            && since(other) <= since(provider)
            && (account(other).is_none() || account(other) != account(provider))
    })
}

impl Catalog {
    /// Whether this cluster may open connections to the addresses in its state at all.
    ///
    /// # Errors
    /// The reason why it may not.
    pub fn check_outbound(&self) -> Result<(), &'static str> {
        if self.member.read(State::is_drill) {
            return Err("this cluster was restored with `--drill`");
        }
        Ok(())
    }

    /// The address to which the server may send a caller's test call for a provider. Connect to exactly this address,
    /// because another lookup could have another result.
    ///
    /// # Errors
    /// If the outbound policy excludes the address, another team registered it first, or its name does not resolve.
    pub async fn test_call_target(
        self: &Arc<Self>,
        caller: &Caller,
        provider: &Instance,
    ) -> Result<SocketAddr, CatalogError> {
        let target = &provider.address;
        let refuse = |reason: &str| {
            let denial = AccessDenied::Forbidden(format!("the server does not call `{target}`, because {reason}"));
            CatalogError::from(caller.reject("call", &target.to_string(), denial))
        };
        self.check_outbound().map_err(refuse)?;
        // Like the loopback port itself, development mode trusts its callers.
        let reach = if caller.is_local() || caller.is_in_development_mode() {
            AllowedTargets::Everywhere
        } else {
            AllowedTargets::Networks(self.config.health_check_networks.clone())
        };
        let owner = ProbeOwner::new(caller.account_name().as_deref().map(AccountId::new), caller.name());
        let resolving = probe::allowed_addresses(target, &reach, &self.lookups, owner);
        let resolved = match timeout(RESPONSE_TIMEOUT, resolving).await {
            Ok(Ok(resolved)) => resolved,
            Ok(Err(CheckResult::OutOfReach)) => return Err(refuse("it is outside `health-check-networks`")),
            _ => {
                return Err(CatalogError::Conflict(format!(
                    "the server cannot resolve `{}`",
                    target.host
                )));
            }
        };
        // Providers usually listen on IPv4, even if their name has both kinds of addresses.
        let chosen = *resolved.iter().find(|one| one.is_ipv4()).unwrap_or(&resolved[0]);
        let addresses = [
            target.clone(),
            Address::new(chosen.ip().to_canonical().to_string(), chosen.port()),
        ];
        let everything = self.unrestricted_view().await?;
        let asker = caller.clone();
        let provider = provider.clone();
        let is_foreign = caller.run_job(move || belongs_to_others(&everything, &asker, &provider, &addresses));
        if is_foreign.await? {
            return Err(refuse("a service outside your scopes registered that address first"));
        }
        Ok(chosen)
    }

    /// Whether this member can open a TCP connection, which it closes at once. `None` if the outbound policy forbids trying.
    pub async fn can_connect(&self, owner: ProbeOwner, target: &Address<'_>) -> Option<bool> {
        // Waiting never fails.
        let _slot = self.probe_slots.probes.acquire(owner.clone()).await;
        match self.connect(owner, target).await {
            Err(ProbeOutcome::NotAllowed) => None,
            connected => Some(connected.is_ok()),
        }
    }

    async fn connect(&self, owner: ProbeOwner, target: &Address<'_>) -> Result<TcpStream, ProbeOutcome> {
        self.check_outbound().map_err(|_| ProbeOutcome::NotAllowed)?;
        let reach = AllowedTargets::Networks(self.config.health_check_networks.clone());
        match timeout(CHECK_TIMEOUT, probe::connect(target, &reach, &self.lookups, owner)).await {
            Ok(Ok(stream)) => Ok(stream),
            Ok(Err(CheckResult::OutOfReach)) => Err(ProbeOutcome::NotAllowed),
            Ok(Err(CheckResult::Refused)) => Err(ProbeOutcome::Refused),
            Ok(Err(_)) | Err(_) => Err(ProbeOutcome::Unreachable),
        }
    }

    /// Runs one probe, which takes at most four seconds once `owner` has a free slot. The caller bounds the number
    /// of probes that wait.
    pub async fn probe(&self, owner: ProbeOwner, target: &HttpProbe) -> ProbeOutcome {
        // Waiting never fails.
        let _slot = self.probe_slots.probes.acquire(owner.clone()).await;
        let stream = match self.connect(owner, &target.address).await {
            Ok(stream) => stream,
            Err(outcome) => return outcome,
        };
        let Some(request) = target.request() else {
            return ProbeOutcome::NotHttp;
        };
        match timeout(RESPONSE_TIMEOUT, probe::status(stream, request)).await {
            Ok(Some(status)) => ProbeOutcome::Status(status.as_u16()),
            Ok(None) => ProbeOutcome::NotHttp,
            Err(_) => ProbeOutcome::TimedOut,
        }
    }

    /// Like [`Catalog::probe`], but returns the body of a response with status 200.
    ///
    /// # Errors
    /// Any other outcome. A body of more than 8 MiB is [`ProbeOutcome::NotHttp`].
    pub async fn scrape(&self, owner: ProbeOwner, target: &HttpProbe) -> Result<Bytes, ProbeOutcome> {
        // Waiting never fails.
        let _slot = self.probe_slots.scrapes.acquire(owner.clone()).await;
        let stream = self.connect(owner, &target.address).await?;
        let request = target.request().ok_or(ProbeOutcome::NotHttp)?;
        let started = Instant::now();
        let reading = probe::exchange(stream, request, async |response| {
            let status = response.status();
            let body = Limited::new(response.into_body(), MAX_SCRAPE_BYTES)
                .collect()
                .await
                .ok();
            Some((status, body.map(Collected::to_bytes)))
        });
        let response = timeout(RESPONSE_TIMEOUT, reading)
            .await
            .map_err(|_| ProbeOutcome::TimedOut)?;
        let (status, body) = response.ok_or(ProbeOutcome::NotHttp)?;
        let bytes = body.as_ref().map_or(MAX_SCRAPE_BYTES, Bytes::len);
        sleep_until(started + Duration::from_secs_f64(bytes as f64 / SCRAPE_BYTES_PER_SECOND)).await;
        match status {
            StatusCode::OK => body.ok_or(ProbeOutcome::NotHttp),
            other => Err(ProbeOutcome::Status(other.as_u16())),
        }
    }
}
