//! Tests the Dubbo protocol adapter on a real member with rare client behavior.

use std::path::Path;
use std::sync::{Arc, Barrier};
use std::time::{Duration, Instant};

use orana_core::{BoxFuture, RpcError, RpcErrorCode, ServiceUrl};
use orana_member::panic_policy::Mutex;
use orana_member::{MemberConfig, MemberHandle};
use orana_state::{AclEntry, Command, CommandAction, CommandEffect, LeaseId, NodeLifetime, WriteOp, path};
use orana_transport::admission::TransportSettings;

use super::adapter::DubboAdapter;
use super::client_session::ClientSession;
use super::layout::RegistrationNode;
use super::notify_list::NotifyList;
use super::publisher::ListPublisher;
use super::query::SubscriptionQuery;
use super::settings::DubboSettings;
use super::subscription::{ClientSubscription, NotifyListener};

async fn member(dir: &Path) -> MemberHandle {
    let config = MemberConfig::new(dir);
    MemberHandle::start(config, Default::default()).await.expect("a member")
}

fn adapter(member: &MemberHandle) -> Arc<DubboAdapter> {
    let settings = DubboSettings {
        transport: TransportSettings {
            dubbo_session_timeout: Duration::from_secs(60),
            ..TransportSettings::default()
        },
        grace: Duration::ZERO,
        max_urls: 10_000,
    };
    let access = orana_access::AccessControl::new(member.clone(), orana_access::AccessPolicy::open_on_loopback());
    DubboAdapter::new(member.clone(), Arc::new(settings), access)
}

/// Opens a session that never closes.
fn converse(adapter: &Arc<DubboAdapter>) -> Arc<ClientSession> {
    let session = ClientSession::new(adapter.clone(), adapter.next_id(), ([127, 0, 0, 1], 1).into(), None);
    tokio::spawn(session.clone().run(std::future::pending(), || true));
    session
}

/// Returns the lease that owns the registration of `url`.
fn owner(member: &MemberHandle, url: &ServiceUrl) -> Option<LeaseId> {
    let path = RegistrationNode::from_url(url).expect("a place").path;
    member.read(|state| state.node(&path).map(|node| LeaseId(node.stat().ephemeral_owner)))
}

/// Executes a command that no Dubbo client would send.
async fn perform(member: &MemberHandle, issuer: Option<LeaseId>, action: CommandAction) -> CommandEffect {
    let command = Command {
        issuer,
        identities: Arc::from([]),
        received_at: None,
        payer: None,
        action,
    };
    let outcome = member.propose(command).await.expect("an outcome");
    outcome.result.expect("an effect")
}

fn url(text: &str) -> ServiceUrl {
    ServiceUrl::parse(text).expect("a url")
}

async fn eventually(what: &str, mut check: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !check() {
        assert!(Instant::now() < deadline, "timeout while waiting until {what}");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Records received lists. Returns the queued errors first.
#[derive(Clone, Default)]
struct Subscriber {
    received: Arc<Mutex<Vec<usize>>>,
    errors: Arc<Mutex<Vec<RpcError>>>,
}

impl NotifyListener for Subscriber {
    fn notify<'a>(&'a self, list: &'a NotifyList) -> BoxFuture<'a, Result<(), RpcError>> {
        Box::pin(async move {
            if let Some(error) = self.errors.lock().pop() {
                return Err(error);
            }
            self.received.lock().push(list.registered().len());
            Ok(())
        })
    }

    fn is_connected(&self) -> bool {
        true
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_list_is_delivered_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let adapter = adapter(&member(dir.path()).await);
    let session = converse(&adapter);
    let subscriber = Subscriber::default();
    // The error of a Java client without a free thread.
    let busy = RpcError::new(RpcErrorCode::Network, "rejected with 100");
    subscriber.errors.lock().push(busy);
    let received = || subscriber.received.lock().clone();
    let query = url("consumer://h/a.B?category=providers");
    let subscribed = session.subscribe(&query, 1, Box::new(subscriber.clone()));
    subscribed.await.expect("subscribed");
    eventually("the list is delivered again", || received() == [0]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_url_unregistered_during_lease_recovery_stays_removed() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = member(dir.path()).await;
    let session = converse(&adapter(&member));
    let urls: Vec<ServiceUrl> = (0..300).map(|n| url(&format!("dubbo://h:1/a.B?n={n:03}"))).collect();
    for url in &urls {
        session.register(url).await.expect("registered");
    }
    let owner = |url| owner(&member, url);
    let lost = owner(&urls[0]).expect("it is there");
    perform(&member, None, CommandAction::Revoke(lost)).await;
    eventually("the recovery has begun", || owner(&urls[0]).is_some()).await;
    for url in urls[1..].iter().rev().take(100) {
        session.unregister(url).await.expect("unregistered");
    }
    eventually("the other registrations are restored", || {
        urls[..200].iter().all(|url| owner(url).is_some())
    })
    .await;
    tokio::time::sleep(Duration::from_millis(200)).await;
    let ghosts = urls[200..].iter().filter(|url| owner(url).is_some()).count();
    assert_eq!(ghosts, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_registration_that_cannot_be_restored_does_not_affect_others() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = member(dir.path()).await;
    let session = converse(&adapter(&member));
    let (good, bad) = (url("dubbo://h:1/a.B"), url("dubbo://h:1/a.C"));
    for url in [&good, &bad] {
        session.register(url).await.expect("registered");
    }
    // Replace one of the directories with an ephemeral node, which cannot have children.
    let grant = CommandAction::Grant {
        period_ms: 60_000,
        secret: [1; 16],
        client: None,
    };
    let CommandEffect::Granted(other) = perform(&member, None, grant).await else {
        panic!("no lease");
    };
    let node = RegistrationNode::from_url(&bad).expect("a place");
    let directory: Arc<str> = path::parent(&node.path).into();
    let delete = |path: &Arc<str>| WriteOp::Delete {
        path: path.clone(),
        version: -1,
    };
    let create = WriteOp::Create {
        path: directory.clone(),
        data: None,
        acl: vec![AclEntry::open()],
        lifetime: NodeLifetime::Ephemeral,
        sequential: false,
    };
    let writes = vec![delete(&node.path), delete(&directory), create];
    perform(&member, Some(other), CommandAction::Multi(writes)).await;
    let lost = owner(&member, &good).expect("it is there");
    perform(&member, None, CommandAction::Revoke(lost)).await;
    eventually("the valid registration is restored", || owner(&member, &good).is_some()).await;
    let lease = owner(&member, &good);
    // The failed registration is retried once a second.
    tokio::time::sleep(Duration::from_millis(2500)).await;
    assert_eq!(owner(&member, &good), lease);
    perform(&member, None, CommandAction::Revoke(other)).await;
    eventually("the other registration is restored", || owner(&member, &bad).is_some()).await;
    assert_eq!((owner(&member, &good), owner(&member, &bad)), (lease, lease));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_root_is_watched_while_a_wildcard_subscription_exists() {
    let dir = tempfile::tempdir().expect("a directory");
    let member = member(dir.path()).await;
    let publisher = ListPublisher::new(member.clone());
    let query = SubscriptionQuery::from_url(&url("admin://h?interface=*")).expect("a question");
    let share = member.subscription_budget().share([127, 0, 0, 1].into());
    let subscription = |number| {
        let listener = Box::new(Subscriber::default());
        let reservation = share.reserve_subscription(0).expect("no limit");
        ClientSubscription::new(number, query.clone(), listener, Arc::default(), reservation)
    };
    publisher.subscribe(&query, &subscription(0));
    let both = Barrier::new(2);
    for number in 1..20_000 {
        // One subscriber joins while the last one leaves.
        std::thread::scope(|scope| {
            let coming = subscription(number);
            scope.spawn(|| {
                both.wait();
                publisher.unsubscribe(&query, number - 1);
            });
            both.wait();
            publisher.subscribe(&query, &coming);
        });
        assert_eq!(member.watch_stats().paths, 1, "after {number} of them");
    }
}
