//! Our Redis backend with real servers as they run in production: with TLS, with sentinels, and as a cluster.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use orana_discovery::backend::clean_redis;
use orana_discovery::{RegistryError, RegistryErrorKind};
use orana_tests::scenario::eventually;
use orana_tests::servers::redis::RedisProcess;
use orana_tests::servers::shared_server::RestartableServer;
use orana_tests::{TestScenario, run_scenario, tier};
use orana_tls::{CertificateRequest, create_certificates};
use redis::{Value, cmd};

use super::registry_redis::{
    SERVICE, SUITE_USERS, SubscriptionReader, all_categories, all_services, check_metadata_report, connect, key,
    parse_url, provider, run_suite, runtime, session,
};

/// A sentinel on a busy host pauses for 30 s.
const WAIT_TIMEOUT: Duration = Duration::from_secs(150);

/// The settings of a master or replica with a password.
const REPLICATED: &str = "save \"\"\nrequirepass secret\nmasterauth secret\nrepl-diskless-sync-delay 0\n";

/// An expiry that no test reaches.
const DISTANT_EXPIRY: &str = "99999999999999";

/// A CA, with certificates for this host and for one client.
struct Certificates(PathBuf);

impl Certificates {
    fn create(scenario: &TestScenario, name: &str) -> Result<Certificates> {
        let directory = scenario.dir().join(name);
        let request = CertificateRequest {
            members: vec!["localhost".to_owned()],
            aliases: Vec::new(),
            clients: vec!["shop".to_owned()],
        };
        create_certificates(&directory, &request)?;
        Ok(Certificates(directory))
    }

    /// The settings of a server that requires TLS and a client certificate on `port`.
    fn server(&self, port: u16) -> String {
        let files = self.0.join("localhost");
        let files = files.display();
        format!(
            "tls-port {port}\ntls-cert-file {files}/certificate.pem\ntls-key-file {files}/key.pem\n\
             tls-ca-cert-file {files}/ca.pem\n"
        )
    }

    /// The parameters of a client that trusts the CA.
    fn trust(&self) -> String {
        format!("&ssl-enabled=true&ssl-ca={}/clients/shop/ca.pem", self.0.display())
    }

    /// The parameters of a client that also has a certificate.
    fn identity(&self) -> String {
        let files = self.0.join("clients/shop");
        let files = files.display();
        format!(
            "{}&ssl-certificate={files}/certificate.pem&ssl-key={files}/key.pem",
            self.trust()
        )
    }
}

/// Why a registration at `url` fails.
fn registration_error(url: &str) -> Result<RegistryError> {
    runtime()?.block_on(async {
        let result = connect(url)?.register(&parse_url(&provider(1, ""))?).await;
        result.err().with_context(|| format!("`{url}` works"))
    })
}

fn expect_error(url: &str, kind: RegistryErrorKind, hint: &str) -> Result<()> {
    let error = registration_error(url)?;
    eprintln!("    {error}");
    ensure!(error.kind() == kind, "{url}: {error:?}");
    ensure!(error.to_string().contains(hint), "{url}: {error}");
    Ok(())
}

#[tier(interop)]
fn the_contract_suite_passes_over_tls() {
    run_scenario("redis-tls-suite", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let port = scenario.reserve_port()?;
        let settings = format!("{SUITE_USERS}{}", certificates.server(port));
        let redis = RedisProcess::start_durable(scenario, "redis", &settings)?;
        run_suite(port, vec![redis], &certificates.identity())
    });
}

#[tier(interop)]
fn a_wrong_certificate_is_an_error_that_names_the_parameter() {
    run_scenario("redis-tls-errors", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let foreign = Certificates::create(scenario, "foreign")?;
        let port = scenario.reserve_port()?;
        let settings = format!("bind 127.0.0.1 127.0.0.2\n{}", certificates.server(port));
        let _redis = RedisProcess::start_with(scenario, "redis", &settings, None)?;
        let url = |host: &str, tls: &str| format!("redis://{host}:{port}?{}{tls}", session());
        let rejected = RegistryErrorKind::Rejected;
        let unreachable = RegistryErrorKind::Unreachable;
        expect_error(&url("127.0.0.1", &foreign.identity()), rejected, "set `ssl-ca`")?;
        expect_error(&url("127.0.0.2", &certificates.identity()), rejected, "use a host name")?;
        expect_error(
            &url("127.0.0.1", &certificates.trust()),
            unreachable,
            "`ssl-certificate`",
        )?;
        expect_error(&url("127.0.0.1", ""), unreachable, "`ssl-enabled=true`")
    });
}

#[tier(interop)]
fn clients_follow_a_failover_of_the_sentinels() {
    run_scenario("redis-sentinel", 0, |scenario| {
        let mut master = RedisProcess::start_with(scenario, "master", REPLICATED, Some("secret"))?;
        let settings = format!("{REPLICATED}replicaof 127.0.0.1 {}\n", master.port());
        let replica = RedisProcess::start_with(scenario, "replica", &settings, Some("secret"))?;
        eventually(WAIT_TIMEOUT, || {
            ensure!(replica.text("INFO", ["replication"])?.contains("master_link_status:up"));
            Ok(())
        })?;
        let settings = format!(
            "sentinel monitor shop 127.0.0.1 {} 1\nsentinel auth-pass shop secret\n\
             sentinel down-after-milliseconds shop 3000\nsentinel failover-timeout shop 10000\n",
            master.port()
        );
        let sentinel = RedisProcess::start_sentinel(scenario, "sentinel", &settings, None)?;
        // The first sentinel is down.
        let url = format!(
            "redis://127.0.0.1:{}?backup={}&redis-client=sentinel&master.name=shop&password=secret&session=600000",
            scenario.reserve_port()?,
            sentinel.address()
        );
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let registrant = connect(&url)?;
        let subscriber = connect(&url)?;
        runtime.block_on(registrant.register(&parse_url(&provider(1, ""))?))?;
        let mut reader = SubscriptionReader::new(runtime.block_on(subscriber.watch(&all_categories(SERVICE)?))?);
        reader.wait_for_providers(&runtime, &[1], WAIT_TIMEOUT)?;
        eventually(WAIT_TIMEOUT, || {
            ensure!(replica.hash(&key("providers"))?.len() == 1);
            Ok(())
        })?;

        master.kill()?;
        eventually(WAIT_TIMEOUT, || {
            Ok(runtime.block_on(registrant.register(&parse_url(&provider(2, ""))?))?)
        })?;
        ensure!(replica.hash(&key("providers"))?.len() == 2);
        reader.wait_for_providers(&runtime, &[1, 2], WAIT_TIMEOUT)?;
        check_metadata_report("sentinel", &url)
    });
}

/// Nobody tells the old master here, as in a partition. The sentinel and both masters have TLS and a password.
#[tier(interop)]
fn a_client_leaves_a_master_that_still_answers_when_the_sentinels_name_another() {
    run_scenario("redis-sentinel-switch", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let start_master = |name: &str| -> Result<(RedisProcess, String)> {
            let port = scenario.reserve_port()?;
            let settings = format!("{REPLICATED}{}", certificates.server(port));
            let master = RedisProcess::start_with(scenario, name, &settings, Some("secret"))?;
            Ok((master, port.to_string()))
        };
        let (old, old_port) = start_master("old")?;
        let (new, new_port) = start_master("new")?;
        let port = scenario.reserve_port()?;
        let settings = format!(
            "requirepass secret\ntls-replication yes\n{}sentinel monitor shop 127.0.0.1 {old_port} 1\n",
            certificates.server(port)
        );
        let sentinel = RedisProcess::start_sentinel(scenario, "sentinel", &settings, Some("secret"))?;
        let address = format!("redis://127.0.0.1:{port}?password=secret{}", certificates.identity());
        let rejected = RegistryErrorKind::Rejected;
        expect_error(&address, rejected, "set `redis-client=sentinel`")?;
        expect_error(
            &format!("{address}&redis-client=sentinel"),
            rejected,
            "set `master.name`",
        )?;

        let runtime = runtime()?;
        let _entered = runtime.enter();
        let registrant = connect(&format!("{address}&redis-client=sentinel&master.name=shop"))?;
        runtime.block_on(registrant.register(&parse_url(&provider(1, ""))?))?;
        ensure!(old.hash(&key("providers"))?.len() == 1);
        sentinel.request("SENTINEL", ["REMOVE", "shop"])?;
        sentinel.request("SENTINEL", ["MONITOR", "shop", "127.0.0.1", &new_port, "1"])?;
        eventually(WAIT_TIMEOUT, || {
            runtime.block_on(registrant.register(&parse_url(&provider(1, ""))?))?;
            ensure!(new.hash(&key("providers"))?.len() == 1);
            Ok(())
        })
    });
}

#[tier(interop)]
fn the_contract_suite_passes_on_a_cluster() {
    run_scenario("redis-cluster-suite", 0, |scenario| {
        let nodes = RedisProcess::start_cluster(scenario, &[SUITE_USERS; 3])?;
        run_suite(nodes[0].port(), nodes, "&redis-client=cluster")
    });
}

#[tier(interop)]
fn searches_clean_ups_and_the_metadata_report_reach_all_masters_of_a_cluster() {
    run_scenario("redis-cluster", 0, |scenario| {
        let nodes = RedisProcess::start_cluster(scenario, &[""; 3])?;
        let address = format!("redis://{}", nodes[0].address());
        let url = format!("{address}?redis-client=cluster");
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let backend = connect(&url)?;
        for index in 0..30 {
            runtime.block_on(backend.register(&parse_url(&format!("dubbo://127.0.0.1:1/a.S{index}"))?))?;
        }
        ensure!(runtime.block_on(backend.lookup(&all_services()?))?.len() == 30);
        for node in &nodes {
            let keys: Vec<String> = redis::from_redis_value(node.request("KEYS", ["*"])?)?;
            let key = keys.first().context("a master has no key")?;
            node.request("HSET", [key.as_str(), "dubbo://127.0.0.1:2/a.Expired", "1"])?;
        }
        ensure!(runtime.block_on(clean_redis(&parse_url(&url)?))?.len() == nodes.len());
        runtime.block_on(backend.close());
        for node in &nodes {
            ensure!(node.request("DBSIZE", [""; 0])? == Value::Int(0));
        }

        check_metadata_report("cluster", &format!("{address}?cluster=true"))?;
        let document_key = format!("{SERVICE}:::provider:a.metaData");
        let has_key = |node: &RedisProcess| {
            node.request("EXISTS", [&document_key])
                .is_ok_and(|n| n == Value::Int(1))
        };
        ensure!(nodes.iter().any(has_key), "no master has `{document_key}`");

        let other = nodes.iter().find(|node| node.hash(&key("providers")).is_err());
        let without_parameter = format!("redis://{}", other.context("a master without the key")?.address());
        expect_error(
            &without_parameter,
            RegistryErrorKind::Unsupported,
            "set `redis-client=cluster`",
        )?;
        let single = RedisProcess::start(scenario, "single")?;
        let no_cluster = format!("redis://{}?redis-client=cluster", single.address());
        expect_error(
            &no_cluster,
            RegistryErrorKind::Rejected,
            "remove `redis-client=cluster`",
        )
    });
}

#[tier(interop)]
fn clients_of_a_cluster_with_tls_follow_a_moving_slot_and_a_failover() {
    run_scenario("redis-cluster-changes", 0, |scenario| {
        let certificates = Certificates::create(scenario, "certificates")?;
        let mut tls_ports = Vec::new();
        let mut settings = || -> Result<String> {
            let port = scenario.reserve_port()?;
            tls_ports.push(port);
            let tls = certificates.server(port);
            Ok(format!(
                "{tls}tls-cluster yes\ntls-replication yes\nrepl-diskless-sync-delay 0\n"
            ))
        };
        let mut nodes = RedisProcess::start_cluster(scenario, &[settings()?, settings()?, settings()?])?;
        let replica = RedisProcess::start_node(scenario, "replica", &settings()?, nodes.first())?;
        let backup: Vec<_> = tls_ports.iter().map(|port| format!("127.0.0.1:{port}")).collect();
        let url = format!(
            "redis://{}?backup={}&redis-client=cluster{}",
            backup[0],
            backup.join(","),
            certificates.identity()
        );
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let backend = connect(&url)?;
        let mut reader = SubscriptionReader::new(runtime.block_on(backend.watch(&all_categories(SERVICE)?))?);

        // The slot is empty, so its source sends all commands for the hash on to its target.
        let providers = key("providers");
        let slot = redis::from_redis_value::<u16>(nodes[0].request("CLUSTER", ["KEYSLOT", &providers])?)?.to_string();
        let source = nodes.iter().position(|node| node.hash(&providers).is_ok());
        let source = source.context("no master has the slot")?;
        let target = (source + 1) % nodes.len();
        let source_id = nodes[source].text("CLUSTER", ["MYID"])?;
        let target_id = nodes[target].text("CLUSTER", ["MYID"])?;
        nodes[target].request("CLUSTER", ["SETSLOT", &slot, "IMPORTING", &source_id])?;
        nodes[source].request("CLUSTER", ["SETSLOT", &slot, "MIGRATING", &target_id])?;
        runtime.block_on(backend.register(&parse_url(&provider(1, ""))?))?;
        reader.wait_for_providers(&runtime, &[1], WAIT_TIMEOUT)?;
        for index in [target, source] {
            nodes[index].request("CLUSTER", ["SETSLOT", &slot, "NODE", &target_id])?;
        }
        runtime.block_on(backend.register(&parse_url(&provider(2, ""))?))?;
        reader.wait_for_providers(&runtime, &[1, 2], WAIT_TIMEOUT)?;

        eventually(WAIT_TIMEOUT, || replica.request("CLUSTER", ["REPLICATE", &target_id]))?;
        eventually(WAIT_TIMEOUT, || {
            let replies = replica.request_all(&[cmd("READONLY"), cmd("HLEN").arg(&providers).take()])?;
            ensure!(replies.last() == Some(&Value::Int(2)), "{replies:?}");
            Ok(())
        })?;
        nodes[target].kill()?;
        replica.request("CLUSTER", ["FAILOVER", "TAKEOVER"])?;
        eventually(WAIT_TIMEOUT, || {
            Ok(runtime.block_on(backend.register(&parse_url(&provider(3, ""))?))?)
        })?;
        reader.wait_for_providers(&runtime, &[1, 2, 3], WAIT_TIMEOUT)
    });
}

#[tier(interop)]
fn an_oversized_hash_fails_its_own_subscription_and_no_other() {
    run_scenario("redis-oversized", 0, |scenario| {
        let redis = RedisProcess::start(scenario, "redis")?;
        redis.request("HSET", [key("providers").as_str(), &provider(1, ""), DISTANT_EXPIRY])?;
        redis.request(
            "HSET",
            ["/dubbo/a.Huge/providers", &"x".repeat(65 << 20), DISTANT_EXPIRY],
        )?;
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let backend = connect(&format!("redis://{}?timeout=120000", redis.address()))?;
        let huge_query = all_categories("a.Huge")?;
        let query = all_categories(SERVICE)?;
        let (huge, other) = runtime.block_on(async { tokio::join!(backend.watch(&huge_query), backend.watch(&query)) });
        let error = huge.err().context("the hash was read")?.to_string();
        ensure!(
            error.contains("/dubbo/a.Huge/providers") && error.contains("64 MiB"),
            "{error}"
        );
        let mut reader = SubscriptionReader::new(other?);
        runtime.block_on(backend.register(&parse_url(&provider(2, ""))?))?;
        reader.wait_for_providers(&runtime, &[1, 2], WAIT_TIMEOUT)
    });
}

/// The limit holds for what waits in the client, not for all that a connection has ever carried.
#[tier(interop)]
fn messages_and_replies_that_together_exceed_the_limit_keep_their_connections() {
    run_scenario("redis-allowance", 0, |scenario| {
        let redis = RedisProcess::start_with(scenario, "redis", "client-output-buffer-limit pubsub 0 0 0\n", None)?;
        let providers = key("providers");
        let filler = "x".repeat(12 << 20);
        redis.request("HSET", [providers.as_str(), &filler, DISTANT_EXPIRY])?;
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let backend = connect(&format!("redis://{}?timeout=120000", redis.address()))?;
        let mut reader = SubscriptionReader::new(runtime.block_on(backend.watch(&all_categories(SERVICE)?))?);
        let mut ports = Vec::new();
        for port in 1..=7 {
            redis.request("HSET", [providers.as_str(), &provider(port, ""), DISTANT_EXPIRY])?;
            redis.request("PUBLISH", [&providers, &filler])?;
            ports.push(port);
            reader.wait_for_providers(&runtime, &ports, WAIT_TIMEOUT)?;
        }
        // Each connection for commands asks for the role once.
        ensure!(redis.command_calls("role")? == 1, "the client has connected again");
        Ok(())
    });
}
