//! Clients with leased instances. Each registers, renews, changes and ends its instances, or dies without a word.
//! `listings.rs` has the promises that the members give them.

use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::{Duration, Instant};

use orana_state::{
    ClientProtocol, CommandAction, InstanceKind, InstanceRecord, LeaseId, Registration, RegistrationKey,
    RegistrationOwner,
};
use tokio::runtime::Runtime;
use tokio::time::sleep;

use super::clients::{ClientAccess, ClientRequest};
use super::instance_port::{InstanceConnection, InstanceRequest, InstanceResponse, Receipt};
use super::listings::{LeaseNumber, RequestedState};
use super::log;
use super::system::random;

/// The longest period of a lease.
pub(super) const MAX_PERIOD: Duration = Duration::from_secs(7);
const MIN_PERIOD_MS: u64 = 3_000;
const RETRY_DELAY: Duration = Duration::from_millis(150);
/// A write waits until its member has noticed an outage, or has given up.
const LONG_TIMEOUT: Duration = Duration::from_secs(6);
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LeaseKind {
    /// One instance, as with Eureka.
    Own,
    /// One instance that is unhealthy before it expires, as with Nacos 1.
    Beat,
    /// Several instances, and the client can take the lease to another member, as the SDK does.
    Shared,
    /// Several instances that end with the connection, as with Nacos 2.
    Connection,
}

/// When a client tries the next member, apart from the end of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mobility {
    /// It is on the same side of each cut as its member.
    Never,
    /// Also when it is rejected, or gets no answer.
    WhenRejected,
    /// Also without a reason, as behind a load balancer.
    AtRandom,
}

struct InstanceClient {
    access: Arc<ClientAccess>,
    member: usize,
    kind: LeaseKind,
    mobility: Mobility,
    period: Duration,
    number: LeaseNumber,
    /// Unless each instance has its own.
    lease: Option<LeaseId>,
    connection: Option<Arc<InstanceConnection>>,
}

/// Starts a client of each kind at a member.
pub(super) fn spawn_clients(runtime: &Runtime, access: &Arc<ClientAccess>, member: usize) {
    use LeaseKind::{Beat, Connection, Own, Shared};
    for kind in [Own, Own, Beat, Shared, Shared, Connection] {
        let client = InstanceClient {
            access: access.clone(),
            member,
            kind,
            mobility: [Mobility::Never, Mobility::WhenRejected, Mobility::AtRandom][random(0..3) as usize],
            period: random_period(),
            number: LeaseNumber::default(),
            lease: None,
            connection: None,
        };
        runtime.spawn(client.run());
    }
    runtime.spawn(hold_sessions(access.clone(), member));
}

fn random_period() -> Duration {
    Duration::from_millis(random(MIN_PERIOD_MS..MAX_PERIOD.as_millis() as u64))
}

impl InstanceClient {
    /// Is one application after the other.
    async fn run(mut self) {
        let mut is_same_instance = false;
        loop {
            sleep(Duration::from_millis(random(100..700))).await;
            if !is_same_instance {
                self.number = self.access.listings.lock().begin_lease();
            }
            let has_deregistered = self.live().await == Break(true);
            // An application that restarts has the name of its predecessor.
            is_same_instance = has_deregistered && self.lease.is_none() && random(0..2) == 0;
            if !is_same_instance {
                self.access.listings.lock().abandon(self.number);
            }
            self.lease = None;
            self.connection = None;
        }
    }

    /// Breaks with true after a deregistration, and with false if the client has died or has lost its shared lease.
    async fn live(&mut self) -> ControlFlow<bool> {
        if matches!(self.kind, LeaseKind::Shared | LeaseKind::Connection) {
            self.request_lease().await;
        }
        self.register(0).await?;
        loop {
            sleep(Duration::from_millis(random(200..self.period.as_millis() as u64 / 3))).await;
            self.renew().await?;
            if self.access.listings.lock().is_resting {
                continue;
            }
            let is_moving = self.mobility == Mobility::AtRandom && self.connection.is_none() && random(0..3) == 0;
            if is_moving {
                self.member = self.access.next_member(self.member);
            }
            // A merge must choose between two members if a client writes soon after it has moved.
            let choices = if is_moving { 10 } else { 20 };
            match (random(0..choices), self.lease) {
                (0 | 1, _) => self.register(0).await?,
                (2 | 3, Some(_)) => self.register(1).await?,
                (4, Some(_)) => self.deregister(1).await?,
                (5, _) => return Break(false),
                (6 | 7, Some(lease)) => return self.end_lease(lease).await,
                (6 | 7, None) => {
                    self.deregister(0).await?;
                    return Break(true);
                }
                _ => {}
            }
        }
    }

    async fn request_lease(&mut self) {
        let period_ms = self.period.as_millis() as u32;
        while self.lease.is_none() {
            let request = match self.kind {
                LeaseKind::Connection => InstanceRequest::Connect(period_ms),
                _ => InstanceRequest::Grant(period_ms),
            };
            let process = self.access.listings.lock().process(self.member);
            if let InstanceResponse::Done(receipt) = self.call(request).await {
                self.access.listings.lock().note_grant(self.number, process, &receipt);
                self.lease = receipt.lease;
                self.connection = receipt.connection;
            }
        }
    }

    async fn renew(&mut self) -> ControlFlow<bool> {
        loop {
            let request = match (&self.connection, self.lease) {
                (Some(connection), _) => InstanceRequest::Ping(connection.clone()),
                (None, Some(lease)) => InstanceRequest::RenewLease(lease),
                (None, None) => InstanceRequest::RenewInstance(self.key(0)),
            };
            let process = self.access.listings.lock().process(self.member);
            let until = Instant::now() + self.period;
            match self.call(request).await {
                InstanceResponse::Done(receipt) => {
                    let mut listings = self.access.listings.lock();
                    listings.note_renewal(self.number, process, &receipt, until);
                    return Continue(());
                }
                InstanceResponse::Unknown if self.lease.is_some() => return Break(false),
                InstanceResponse::Unknown => return self.register(0).await,
                InstanceResponse::Failed | InstanceResponse::Rejected => {}
            }
        }
    }

    async fn register(&mut self, instance: u8) -> ControlFlow<bool> {
        let period_ms = self.period.as_millis() as u32;
        let secret = [1; 16];
        let owner = match (self.lease, self.kind) {
            (Some(lease), _) => RegistrationOwner::Lease(lease),
            (None, LeaseKind::Beat) => RegistrationOwner::HeartbeatLease {
                unhealthy_after_ms: period_ms / 2,
                period_ms,
                secret,
            },
            (None, _) => RegistrationOwner::OwnLease { period_ms, secret },
        };
        let key = self.key(instance);
        loop {
            let version = self.access.listings.lock().next_version();
            let record = InstanceRecord::new(&key.name, version, Default::default()).encode();
            let action = CommandAction::Register(Registration {
                key: key.clone(),
                kind: InstanceKind::Plain,
                record: record.clone(),
                owner: owner.clone(),
            });
            if self
                .write(
                    InstanceRequest::Write(action),
                    RequestedState::Listed(key.clone(), record),
                )
                .await?
            {
                return Continue(());
            }
        }
    }

    async fn deregister(&mut self, instance: u8) -> ControlFlow<bool> {
        let key = self.key(instance);
        let action = CommandAction::Deregister {
            key: key.clone(),
            ends_lease: self.lease.is_none(),
        };
        while !self
            .write(
                InstanceRequest::Write(action.clone()),
                RequestedState::Removed(key.clone()),
            )
            .await?
        {}
        Continue(())
    }

    async fn end_lease(&mut self, lease: LeaseId) -> ControlFlow<bool> {
        loop {
            let request = match &self.connection {
                Some(connection) => InstanceRequest::Close(connection.clone()),
                None => InstanceRequest::Write(CommandAction::Revoke(lease)),
            };
            if self.write(request, RequestedState::AllRemoved).await? {
                return Break(true);
            }
        }
    }

    /// Continues with false if the client must try again.
    async fn write(&mut self, request: InstanceRequest, wish: RequestedState) -> ControlFlow<bool, bool> {
        let member = self.member;
        let process = self.access.listings.lock().process(member);
        let until = Instant::now() + self.period;
        self.access.listings.lock().begin_write(self.number, member, &wish);
        log(format_args!("{:?} asks member {member}: {wish}", self.number));
        let response = self.call(request).await;
        let mut listings = self.access.listings.lock();
        match response {
            InstanceResponse::Done(receipt) => {
                listings.note_write(self.number, process, wish, &receipt, until);
                Continue(true)
            }
            InstanceResponse::Unknown => Break(false),
            InstanceResponse::Failed => {
                listings.note_unanswered_write(self.number);
                Continue(false)
            }
            InstanceResponse::Rejected => Continue(false),
        }
    }

    /// Chooses the member for the next request, too.
    async fn call(&mut self, request: InstanceRequest) -> InstanceResponse {
        let access = self.access.clone();
        let member = self.member;
        let is_bound = self.mobility == Mobility::Never || self.connection.is_some();
        if self.connection.is_some() && !access.listings.lock().has_granting_process(self.number) {
            return InstanceResponse::Unknown;
        }
        let max_wait = if is_bound || random(0..2) == 0 {
            LONG_TIMEOUT
        } else {
            SHORT_TIMEOUT
        };
        let response = if access.is_serving(member) {
            let response = access.call(member, max_wait, |response| ClientRequest::Instance(request, response));
            response.await.unwrap_or(InstanceResponse::Failed)
        } else {
            InstanceResponse::Rejected
        };
        let outcome = match &response {
            InstanceResponse::Done(Receipt { fork_base: None, .. }) => "done",
            InstanceResponse::Done(_) => "done provisionally",
            InstanceResponse::Unknown => "unknown",
            InstanceResponse::Failed => "failed",
            InstanceResponse::Rejected => "refused",
        };
        log(format_args!(
            "{:?} ({:?}) at member {member}: {outcome}",
            self.number, self.kind
        ));
        access.history.lock().observe((self.number, outcome));
        if matches!(response, InstanceResponse::Unknown) && access.listings.lock().is_guarded(self.number, member) {
            let promise = format!(
                "member {member} has answered provisionally, but has lost {:?}",
                self.number
            );
            access.history.lock().fail(promise);
        }
        if matches!(response, InstanceResponse::Failed | InstanceResponse::Rejected) {
            if !is_bound || !access.is_serving(member) {
                self.member = access.next_member(member);
            }
            sleep(RETRY_DELAY).await;
        }
        response
    }

    fn key(&self, instance: u8) -> RegistrationKey {
        RegistrationKey {
            namespace: "public".into(),
            directory: format!("/services/{}", self.number.0 % 3).into(),
            name: format!("instance-{}-{instance}", self.number.0).into(),
            protocol: ClientProtocol::Http,
            client: self.lease,
        }
    }
}

/// Keeps one ZooKeeper session after the other at a member. Its connection renews it also without quorum.
async fn hold_sessions(access: Arc<ClientAccess>, member: usize) {
    let call = |request| {
        access.call(member, LONG_TIMEOUT, |response| {
            ClientRequest::Instance(request, response)
        })
    };
    loop {
        sleep(RETRY_DELAY).await;
        let period = random_period();
        let process = access.listings.lock().process(member);
        let Some(InstanceResponse::Done(Receipt {
            zxid,
            lease: Some(lease),
            connection: Some(connection),
            ..
        })) = call(InstanceRequest::OpenSession(period.as_millis() as u32)).await
        else {
            continue;
        };
        access.listings.lock().note_session(lease, zxid);
        while access.listings.lock().process(member) == process
            && let Some(InstanceResponse::Done(_)) = call(InstanceRequest::Ping(connection.clone())).await
        {
            sleep(period / 4).await;
        }
    }
}
