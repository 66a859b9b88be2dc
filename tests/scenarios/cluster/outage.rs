//! Three members, of which two are lost: clients of the third one can read, and nothing ends that cannot
//! continue later.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use orana_tests::clients::{
    nacos_connection::NacosConnection,
    node_writer::NodeWriter,
    raw_client::{ConnectOptions, RawClient, RawError},
    registry_client::DubboRegistryClient,
    requests::{self, NodeMode},
};
use orana_tests::faults::cluster_drill::{self, SESSION_MS, finish};
use orana_tests::interop::dubbo::{DubboApplication, DubboRelease, SERVICE};
use orana_tests::servers::protocol_cluster::ProtocolCluster;
use orana_tests::{
    ServerProduct, TestCluster, TestScenario, TreeClient, run_scenario, scenario::eventually,
    sdk::programs::BuiltBinary, tier,
};
use orana_wire::dubbo::url::JavaPackage;
use orana_wire::nacos::setup::HealthCheckRequest;
use orana_wire::zookeeper::ErrorCode;

/// The setting `write-timeout`. A reader that waits as long has waited for a quorum.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum time until members have changed their roles.
const REACTION_TIMEOUT: Duration = Duration::from_secs(20);

fn run_cluster(name: &str, test: impl FnOnce(&TestScenario, &mut TestCluster) -> Result<()>) {
    cluster_drill::run_cluster(name, ServerProduct::Orana, test);
}

/// A member that cannot tell whether the others are running opens a session only for a client that keeps asking.
fn connect_with_retries(port: u16) -> Result<RawClient> {
    eventually(REACTION_TIMEOUT, || Ok(RawClient::connect(port, SESSION_MS)?))
}

/// Restarts all members with a setting of their own.
fn configure(cluster: &mut TestCluster, settings: &[(&str, Vec<String>)]) -> Result<()> {
    for number in 0..3 {
        cluster.terminate(number)?;
        for (key, values) in settings {
            cluster.server(number).change_setting(key, &values[number]);
        }
    }
    cluster.restart(&[0, 1, 2])
}

#[tier(interop)]
fn new_clients_read_without_quorum_and_keep_their_session_after_it() {
    run_cluster("outage-readers", |_, cluster| {
        configure(
            cluster,
            &[("write-timeout", vec![format!("{}s", WRITE_TIMEOUT.as_secs()); 3])],
        )?;
        let (followers, leader) = cluster.roles()?;
        let mut writer = NodeWriter::start(cluster.ports(), leader, "/known", SESSION_MS)?;
        for (survivor, lost) in [
            (followers[0], [leader, followers[1]]),
            (leader, [followers[0], followers[1]]),
        ] {
            let port = cluster.ports()[survivor].number;
            // The end of this session follows `/known` in the log, so the survivor has applied both.
            RawClient::connect(port, SESSION_MS)?.close()?;
            cluster.ports()[survivor].allow_disconnects();
            cluster.kill(&lost)?;
            let started = Instant::now();
            let mut client = RawClient::connect(port, SESSION_MS)?;
            ensure!(client.call(&requests::exists("/known"))?.is_ok(), "the data is missing");
            let waited = started.elapsed();
            ensure!(waited < WRITE_TIMEOUT, "a new client could read after {waited:.1?}");
            let text = cluster.server(survivor).four_letter_word("srvr")?;
            ensure!(text.contains("Mode: read-only"), "{text}");
            ensure!(cluster.server(survivor).status()?["cluster"]["quorum"] == false);

            // A write whose outcome is unknown ends the connection. Later ones are rejected.
            let session = client.session();
            let resume = || RawClient::open(port, &ConnectOptions::resume(SESSION_MS, session));
            let mut client = eventually(REACTION_TIMEOUT, || {
                let mut client = resume()?;
                let written = client.call(&requests::create("/maybe", b"", NodeMode::Persistent))?;
                ensure!(written.header.err == ErrorCode::OperationTimeout.as_i32());
                let rejected = client.call(&requests::create("/rejected", b"", NodeMode::Persistent))?;
                ensure!(rejected.header.err == ErrorCode::OperationTimeout.as_i32());
                Ok(client)
            })?;
            ensure!(client.call(&requests::exists("/known"))?.is_ok());
            // Nothing is written for a client that has only read.
            let started = Instant::now();
            RawClient::connect(port, SESSION_MS)?.close()?;
            let waited = started.elapsed();
            ensure!(waited < WRITE_TIMEOUT, "a reader took {waited:.1?}");

            cluster.restart(&lost)?;
            eventually(REACTION_TIMEOUT, || {
                let read = client.call(&requests::exists("/known"));
                ensure!(read.is_err(), "the connection with a refused write stays open");
                Ok(())
            })?;
            let mut client = eventually(REACTION_TIMEOUT, || Ok(resume()?))?;
            ensure!(
                !client.call(&requests::exists("/rejected"))?.is_ok(),
                "a refused write has appeared"
            );
            let path = format!("/owned-{survivor}");
            let created = client.call(&requests::create(&path, b"", NodeMode::Ephemeral))?;
            ensure!(created.is_ok(), "the session cannot write after the outage");
            let other = cluster.ports()[lost[0]].number;
            let resume = ConnectOptions::resume(SESSION_MS, session).last_seen(created.header.zxid);
            let mut moved = RawClient::open(other, &resume).context("the session cannot move")?;
            ensure!(
                moved.call(&requests::exists(&path))?.is_ok(),
                "the session has lost its node"
            );
            moved.close()?;
            writer.ensure_alive()?;
        }
        finish(cluster, vec![writer])?;
        Ok(())
    });
}

#[tier(interop)]
fn new_consumers_start_without_quorum_and_register_after_it() {
    run_scenario("outage-consumers", 3, |scenario| {
        let mut cluster = TestCluster::start(scenario, ServerProduct::Orana, 3, cluster_drill::TICK)?;
        let addresses = cluster.addresses();
        let registry = format!("zookeeper://{}?backup={}", addresses[0], addresses[1..].join(","));
        let java = |release| DubboApplication::new(scenario, release, &registry);
        let provider = java(DubboRelease::Java33).start_provider("provider")?.ready()?;
        let sdk = BuiltBinary(env!("CARGO_BIN_EXE_sdk-drill").into());
        let applications = [
            ("sdk", DubboApplication::from_program(scenario, &sdk, &registry)),
            ("java33", java(DubboRelease::Java33)),
            // Last, because it stops retrying its registration after 40 seconds.
            ("java27", java(DubboRelease::Java27)),
        ];

        cluster.kill(&[1, 2])?;
        eventually(REACTION_TIMEOUT, || {
            ensure!(cluster.server(0).log().text_from(0).contains("writes are rejected"));
            Ok(())
        })?;
        let mut consumers = Vec::new();
        for (name, application) in &applications {
            let started = Instant::now();
            let mut consumer = application.start_consumer(name)?.ready().context(*name)?;
            consumer.wait_answered_by(&[provider.port])?;
            eprintln!("{name} calls after {:.1?}", started.elapsed());
            consumers.push(consumer);
        }

        cluster.restart(&[1, 2])?;
        let tree = TreeClient::new(addresses[1].as_str())?;
        eventually(Duration::from_secs(60), || {
            let registered = tree.children(&format!("/dubbo/{SERVICE}/consumers"))?;
            ensure!(registered.len() == consumers.len(), "{registered:?}");
            Ok(())
        })
    });
}

#[tier(basic)]
fn clients_are_not_sent_to_members_that_are_just_returning() {
    /// The time for which a client without a lease stays at a member whose peers may have quorum.
    const MAX_WAIT: Duration = Duration::from_secs(5);
    run_scenario("outage-return", 0, |scenario| {
        let mut cluster = ProtocolCluster::start(scenario, 3, &[])?;
        cluster.members.terminate(1)?;
        cluster.members.terminate(2)?;
        let connection = NacosConnection::open(cluster.ports[0].nacos)?;
        std::thread::sleep(MAX_WAIT);
        connection.call(&HealthCheckRequest {})?;

        let started = Instant::now();
        cluster.members.restart(&[1, 2])?;
        eventually(REACTION_TIMEOUT, || {
            ensure!(cluster.members.server(0).status()?["cluster"]["quorum"] == true);
            Ok(())
        })?;
        let is_served = connection.call(&HealthCheckRequest {}).is_ok();
        ensure!(is_served || started.elapsed() >= MAX_WAIT, "the client was shed");
        Ok(())
    });
}

#[tier(quick)]
fn a_resumed_session_belongs_to_its_latest_connection() {
    run_cluster("resume-twice", |_, cluster| {
        let ports: Vec<u16> = cluster.ports().iter().map(|port| port.number).collect();
        for round in 0..50 {
            let mut first = RawClient::connect(ports[round % 3], SESSION_MS)?;
            let resume = ConnectOptions::resume(SESSION_MS, first.session());
            let write = |name: &str| format!("/{name}-{round}");
            let mut second = RawClient::open(ports[(round + 1) % 3], &resume)?;
            let stale = first.call(&requests::create(&write("first"), b"", NodeMode::Persistent));
            ensure!(
                !stale.is_ok_and(|reply| reply.is_ok()),
                "the first connection still writes"
            );
            let mut third = RawClient::open(ports[(round + 2) % 3], &resume)?;
            let stale = second.call(&requests::create(&write("second"), b"", NodeMode::Persistent));
            ensure!(
                !stale.is_ok_and(|reply| reply.is_ok()),
                "the second connection still writes"
            );
            let latest = third.call(&requests::create(&write("third"), b"", NodeMode::Persistent))?;
            ensure!(latest.is_ok());
        }
        Ok(())
    });
}

#[tier(interop)]
fn new_clients_read_while_the_quorum_is_frozen() {
    run_cluster("outage-frozen", |_, cluster| {
        let (followers, leader) = cluster.roles()?;
        let frozen = [leader, followers[1]];
        frozen.iter().try_for_each(|member| cluster.pause(*member))?;
        let mut client = connect_with_retries(cluster.ports()[followers[0]].number)?;
        ensure!(client.call(&requests::exists("/"))?.is_ok());

        frozen.iter().try_for_each(|member| cluster.resume(*member))?;
        cluster.roles()?;
        let resume = ConnectOptions::resume(SESSION_MS, client.session());
        let port = cluster.ports()[followers[0]].number;
        eventually(REACTION_TIMEOUT, || {
            let create = requests::create("/after", b"", NodeMode::Ephemeral);
            ensure!(
                RawClient::open(port, &resume)?.call(&create)?.is_ok(),
                "the session cannot write"
            );
            Ok(())
        })
    });
}

#[tier(interop)]
fn a_session_that_was_opened_during_an_outage_can_move_at_once_after_it() {
    run_cluster("outage-move", |_, cluster| {
        let (followers, leader) = cluster.roles()?;
        followers.iter().try_for_each(|member| cluster.pause(*member))?;
        // The write of this session makes the leader delay its next attempts to send the log.
        let _first = connect_with_retries(cluster.ports()[leader].number)?;
        std::thread::sleep(WRITE_TIMEOUT);
        let client = connect_with_retries(cluster.ports()[leader].number)?;
        let resume = ConnectOptions::resume(SESSION_MS, client.session());
        followers.iter().try_for_each(|member| cluster.resume(*member))?;
        let started = Instant::now();
        let mut moved = loop {
            match RawClient::open(cluster.ports()[followers[0]].number, &resume) {
                // A real client tries again.
                Err(RawError::Closed) if started.elapsed() < REACTION_TIMEOUT => {}
                opened => break opened.context("the session cannot move")?,
            }
        };
        ensure!(moved.call(&requests::exists("/"))?.is_ok());
        Ok(())
    });
}

#[tier(interop)]
fn a_member_that_starts_alone_serves_reads() {
    run_cluster("outage-start", |_, cluster| {
        let writer = NodeWriter::start(cluster.ports(), 0, "/known", SESSION_MS)?;
        cluster.kill(&[0, 1, 2])?;
        cluster.restart(&[1])?;
        let mut client = RawClient::connect(cluster.ports()[1].number, SESSION_MS)?;
        ensure!(client.call(&requests::exists("/"))?.is_ok());
        cluster.restart(&[0, 2])?;
        finish(cluster, vec![writer])?;
        Ok(())
    });
}

#[tier(interop)]
fn registrations_over_dubbo_stay_until_the_application_is_back_at_another_member() {
    run_cluster("outage-dubbo", |scenario, cluster| {
        let ports: Vec<u16> = (0..3).map(|_| scenario.reserve_port()).collect::<Result<_>>()?;
        let addresses = ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        let timeout = Duration::from_secs(6);
        let timeouts = vec![format!("{}s", timeout.as_secs()); 3];
        configure(cluster, &[("dubbo", addresses), ("dubbo-session-timeout", timeouts)])?;
        let (followers, leader) = cluster.roles()?;
        let (lost, other) = (followers[0], followers[1]);
        let connect = |member: usize| DubboRegistryClient::connect(ports[member], JavaPackage::Apache);
        let provider = |port: u16| format!("dubbo://127.0.0.1:{port}/a.Service?category=providers&interface=a.Service");
        // Each connection has a lease of its own.
        let mut applications = Vec::new();
        for port in [1, 2] {
            let mut application = connect(lost)?;
            application.register(&provider(port))?;
            applications.push(application);
        }
        let mut observer = connect(leader)?;
        let mut listed = || -> Result<Vec<u16>> {
            let query = "consumer://127.0.0.1/a.Service?category=providers&interface=a.Service";
            let urls = observer.lookup(query)?;
            let mut ports: Vec<u16> = urls.iter().filter_map(|url| url.port()).collect();
            ports.sort_unstable();
            Ok(ports)
        };
        let started = Instant::now();
        cluster.kill(&[lost])?;
        ensure!(listed()? == [1, 2], "a registration has ended with its member");
        let mut returned = connect(other)?;
        returned.register(&provider(1))?;
        eventually(REACTION_TIMEOUT, || {
            // A silent application would lose its session, too.
            returned.lookup(&provider(1))?;
            let ports = listed()?;
            ensure!(ports == [1], "{ports:?} are registered");
            Ok(())
        })?;
        let ended = started.elapsed();
        ensure!(
            ended > timeout / 2,
            "the registration of the lost application has ended after {ended:.1?}"
        );
        ensure!(listed()? == [1], "the returned application is not listed");
        cluster.restart(&[lost])
    });
}
