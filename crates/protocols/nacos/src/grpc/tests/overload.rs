//! Tests what happens to leases while the scheduler holds clients back.

use orana_member::supervisor::Supervisor;
use orana_state::{Command, CommandEffect};
use orana_transport::scheduler::{RequestPriority, Turn, TurnRequest};
use tokio::time::Instant;

use super::*;
use crate::naming::EarlierWrites;

const LEASE_PERIOD: Duration = Duration::from_secs(4);

/// An adapter whose scheduler reports to its member.
async fn monitored_adapter(dir: &Path, tasks: &Supervisor) -> Arc<NacosGrpcAdapter> {
    let (catalog, access, _) = start_catalog(dir).await;
    let scheduler = Arc::<Scheduler>::default();
    scheduler.spawn_tasks(catalog.member().clone(), tasks);
    NacosGrpcAdapter::new(catalog.clone(), false, access, NamingService::new(catalog), scheduler)
}

/// Registers an instance on a lease that no connection renews, as a restart or a crash leaves it.
async fn register_without_connection(adapter: &NacosGrpcAdapter, port: u16) {
    let member = &adapter.member;
    let grant = member.instance_lease_grant(LEASE_PERIOD.as_millis() as u32, [0; 16], None, 1);
    let granted = member.propose_for_instance(Command::of_server(grant)).await;
    let Ok(CommandEffect::Granted(lease)) = granted.expect("a write").result else {
        panic!("no lease");
    };
    let service = service_id("", "", "shop").expect("a service");
    let instances = [Instance::new("10.0.0.1", port, BTreeMap::new())];
    let caller = caller(adapter);
    let published = adapter
        .naming
        .publish(&caller, &service, &instances, lease, EarlierWrites::Settled);
    published.await.expect("registered");
}

/// Takes all turns for writes in the name of another client, so that further writes have to wait.
fn take_all_write_turns(adapter: &NacosGrpcAdapter) -> Vec<Turn> {
    let other = adapter
        .access
        .anonymous(origin_without_port(([127, 0, 0, 2], 1).into()));
    let request = TurnRequest::new(RequestPriority::Write, &other);
    std::iter::from_fn(|| adapter.scheduler.wait_for_turn(request).now_or_never()?.ok()).collect()
}

/// Sends a registration that is shed. Returns the ports in the list afterward.
async fn register_in_vain(client: &TestClient, port: u16) -> Vec<u16> {
    let instance = Instance::new("10.0.0.1", port, BTreeMap::new());
    let response = client
        .call(InstanceRequest::new(service(), RegisterOp::RegisterInstance, instance))
        .await;
    assert!(matches!(response, Err(ResponseError::Rejected { code: 503, .. })));
    client.ports().await
}

#[tokio::test]
async fn an_instance_stays_listed_while_its_returning_client_is_held_back_for_longer_than_its_lease() {
    let dir = tempfile::tempdir().expect("a directory");
    let tasks = Supervisor::default();
    let adapter = monitored_adapter(dir.path(), &tasks).await;
    let returning = TestClient::connect(&adapter, 1).await;
    register_without_connection(&adapter, 8080).await;
    let turns = take_all_write_turns(&adapter);

    let started_at = Instant::now();
    while started_at.elapsed() < 2 * LEASE_PERIOD {
        assert_eq!(register_in_vain(&returning, 8080).await, [8080]);
    }

    assert!(adapter.member.is_overloaded(std::time::Instant::now()));
    drop(turns);
    returning.register(8080).await;
}

#[tokio::test]
async fn a_dead_instance_expires_while_one_noisy_client_is_held_back() {
    let dir = tempfile::tempdir().expect("a directory");
    let tasks = Supervisor::default();
    let adapter = monitored_adapter(dir.path(), &tasks).await;
    let noisy = TestClient::connect(&adapter, 1).await;
    // A client whose registrations are refused never gets a lease, and must not pass for one that is returning.
    let nameless = NacosServiceKey {
        service_name: String::new(),
        ..service()
    };
    let instance = Instance::new("10.0.0.1", 1, BTreeMap::new());
    let refused = InstanceRequest::new(nameless, RegisterOp::RegisterInstance, instance);
    assert!(noisy.call(refused).await.is_err());
    register_without_connection(&adapter, 8080).await;
    let _turns = take_all_write_turns(&adapter);

    let expiry = async { while !register_in_vain(&noisy, 2).await.is_empty() {} };

    timeout(Duration::from_secs(60), expiry)
        .await
        .expect("the lease expires");
}
