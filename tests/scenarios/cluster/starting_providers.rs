//! A Dubbo provider on ZooKeeper starts while the member that it tries first is isolated. Dubbo retries a failed
//! registration only once and then exits, so the member must send the provider to the majority right away.

use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::admin_client::AdminClient;
use orana_tests::clients::raw_client::{ConnectOptions, RawClient, RawError};
use orana_tests::clients::requests::{self, NodeMode};
use orana_tests::faults::peer_network::PeerNetwork;
use orana_tests::host::paths;
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease};
use orana_tests::scenario::eventually;
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{run_scenario, tier};
use orana_wire::zookeeper::ErrorCode;

use super::partitions::for_each_partition;

/// Dubbo's default session timeout.
const SESSION_MS: i32 = 60_000;
/// Dubbo configures Curator with `RetryNTimes(1, 1000)`.
const RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_WAIT: Duration = Duration::from_secs(45);

/// The ZooKeeper ports that a provider knows, in the order in which it tries them.
#[derive(Clone, Copy)]
struct Servers {
    isolated: u16,
    leader: u16,
}

impl Servers {
    fn of(cluster: &ProtocolCluster, isolated: usize) -> Result<Servers> {
        Ok(Servers {
            isolated: cluster.ports[isolated].zookeeper,
            leader: cluster.ports[cluster.members.roles()?.1].zookeeper,
        })
    }

    fn connect(self) -> Result<RawClient> {
        match RawClient::connect(self.isolated, SESSION_MS) {
            Err(RawError::Closed) => Ok(RawClient::connect(self.leader, SESSION_MS)?),
            opened => Ok(opened?),
        }
    }

    /// Makes two attempts, and fails over between them only if the member has closed the connection.
    fn register(self, mut client: RawClient, path: &str) -> Result<()> {
        let create = requests::create(path, b"", NodeMode::Ephemeral);
        if client.call(&create).is_ok_and(|reply| reply.is_ok()) {
            return Ok(());
        }
        thread::sleep(RETRY_DELAY);
        if client.call(&requests::exists("/")).is_err() {
            let resume = ConnectOptions::resume(SESSION_MS, client.session());
            client = RawClient::open(self.leader, &resume).context("the session cannot move")?;
        }
        let code = client.call(&create)?.header.err;
        // In a one-way partition, the first attempt can reach the leader.
        let is_registered = code == ErrorCode::Ok.as_i32() || code == ErrorCode::NodeExists.as_i32();
        ensure!(is_registered, "the retry for {path} failed with error code {code}");
        Ok(())
    }
}

#[tier(basic)]
fn a_provider_that_connects_during_a_partition_registers_with_one_retry() {
    for_each_partition("start-in-partition", 0, |_, cluster, member, isolate| {
        let servers = Servers::of(cluster, member)?;
        isolate()?;
        thread::sleep(Duration::from_secs(1));
        servers.register(servers.connect()?, "/before-detection")?;
        servers.register(servers.connect()?, "/after-detection")
    });
}

#[tier(basic)]
fn a_provider_that_connected_before_a_partition_registers_with_one_retry() {
    for_each_partition("start-before-partition", 0, |_, cluster, member, isolate| {
        let servers = Servers::of(cluster, member)?;
        let clients: Vec<RawClient> = (0..8).map(|_| servers.connect()).collect::<Result<_>>()?;
        isolate()?;
        // One provider per second covers each stage in which the member learns of the partition.
        thread::scope(|scope| {
            let mut providers = Vec::new();
            for (second, client) in clients.into_iter().enumerate() {
                providers.push(scope.spawn(move || servers.register(client, &format!("/second-{second}"))));
                thread::sleep(Duration::from_secs(1));
            }
            providers
                .into_iter()
                .try_for_each(|provider| provider.join().expect("a provider does not panic"))
        })
    });
}

#[tier(basic)]
fn commands_read_from_an_isolated_member() {
    for (name, command) in [("sdk", "service list"), ("cli", "znode list /")] {
        run_scenario(&format!("read-in-partition-{name}"), 0, |scenario| {
            let (cluster, network) = PeerNetwork::start_with_protocols(scenario)?;
            let ports = cluster.ports[0];
            let mut writer = RawClient::connect(ports.zookeeper, SESSION_MS)?;
            network.drop_packets_of(0)?;
            // The write fails once the member knows that it is isolated.
            let written = writer.call(&requests::create("/lost", b"", NodeMode::Persistent));
            ensure!(!written.is_ok_and(|reply| reply.is_ok()));

            let output = Command::new(paths::orana_binary()?)
                .args(command.split(' '))
                .args(["--registry", &format!("zookeeper://127.0.0.1:{}", ports.zookeeper)])
                .env_remove("ORANA_BIN")
                .output()?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            Ok(())
        });
    }
}

#[tier(interop)]
fn dubbo_providers_find_the_majority_and_consumers_start_without_it() {
    for_each_partition("start-dubbo", 3, |scenario, cluster, member, isolate| {
        let Servers { isolated, leader } = Servers::of(cluster, member)?;
        let application = |release, registry: &str| DubboApplication::new(scenario, release, registry);
        let majority = format!("zookeeper://127.0.0.1:{leader}");
        let known = application(DubboRelease::Java33, &majority)
            .start_provider("known")?
            .ready()?;
        isolate()?;
        let api = AdminClient::new(cluster.ports[member].http);
        eventually(MAX_WAIT, || api.expect(503, "GET /health/writable", ""))?;

        // The provider opens two sessions, and picks a server at random for each.
        let both = format!("{majority}?backup=127.0.0.1:{isolated}");
        drop(
            application(DubboRelease::Java33, &both)
                .start_provider("new")?
                .ready()?,
        );

        let minority = format!("zookeeper://127.0.0.1:{isolated}");
        for (name, release) in [("java27", DubboRelease::Java27), ("java33", DubboRelease::Java33)] {
            let started = Instant::now();
            let mut consumer = application(release, &minority)
                .start_consumer(name)?
                .ready()
                .context(name)?;
            consumer.wait_answered_by(&[known.port])?;
            eprintln!("{name} calls after {:.1?}", started.elapsed());
        }
        Ok(())
    });
}
