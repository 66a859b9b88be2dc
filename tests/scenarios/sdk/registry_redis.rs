//! Our Redis backend with a real server: the contract suite, and situations that only Redis has.

use std::{
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use futures_util::future::try_join_all;
use orana::{Application, Client};
use orana_core::{BoxFuture, Category, ServiceUrl};
use orana_discovery::{
    RegistryError, RegistryErrorKind, ServiceQuery, ServiceSnapshot,
    backend::{BACKENDS, ConnectionStatus, RegistryBackend, SnapshotReceiver},
    suite::{self, RegistryTestClient, RegistryUnderTest, ScenarioResult, TestCapability, TestLogin},
};
use orana_tests::faults::tcp_proxy::TcpProxy;
use orana_tests::servers::{
    redis::RedisProcess,
    shared_server::{RestartableServer, SharedServer},
};
use orana_tests::{run_scenario, scenario::eventually, tier};
use redis::{Value, cmd};
use tokio::runtime::Runtime;

/// Lifetime of a registration that is not renewed.
const SESSION: Duration = Duration::from_secs(4);

/// Tolerance for a busy host.
const SLACK: Duration = Duration::from_secs(2);

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) const SERVICE: &str = "com.example.redis.Greeter";

/// The account of the contract suite.
pub(super) const SUITE_USERS: &str = "user ann on >secret ~/owned/* ~orana:* &/owned/* +@all\n";

#[tier(interop, endurance)]
fn the_back_end_passes_the_contract_suite() {
    run_scenario("redis-suite", 0, |scenario| {
        let redis = RedisProcess::start_durable(scenario, "redis", SUITE_USERS)?;
        run_suite(redis.port(), vec![redis], "")
    });
}

/// Runs the contract suite with clients that connect to `port` and have these parameters. Several servers are a
/// cluster.
pub(super) fn run_suite(port: u16, servers: Vec<RedisProcess>, parameters: &str) -> Result<()> {
    let server = ServerUnderTest {
        servers: servers.into_iter().map(SharedServer::new).collect(),
        port,
        parameters: parameters.to_owned(),
    };
    let mut failures = Vec::new();
    for scenario in suite::selected_scenarios() {
        // A runtime for each scenario isolates its clients.
        let outcome = runtime()?.block_on(scenario.run(&server));
        eprintln!("    {}: {outcome}", scenario.name);
        if !matches!(outcome, ScenarioResult::Passed(_)) {
            failures.push(format!("{}: {outcome}", scenario.name));
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n"));
    Ok(())
}

/// Applications publish their services in Redis and find each other through it. Those that publish at the
/// same time do not remove each other.
#[tier(interop)]
fn redis_stores_the_metadata_of_applications() {
    run_scenario("redis-metadata", 0, |scenario| {
        let redis = RedisProcess::start(scenario, "redis")?;
        check_metadata_report("single", &format!("redis://{}", redis.address()))?;
        let mapping = redis.hash("dubbo:mapping")?;
        let (_, mapped) = mapping.first().context("a mapping")?;
        ensure!(mapped.split(',').count() == 5, "the mapping is `{mapped}`");
        Ok(())
    });
}

/// A consumer finds five applications that start together with the metadata report `url`. `case` separates the
/// tests of one process.
pub(super) fn check_metadata_report(case: &str, url: &str) -> Result<()> {
    runtime()?.block_on(async {
        let application = |name: &str| {
            let registry = format!("memory://redis-metadata-{case}?register-mode=instance");
            let application = Application::new(name).registry(&registry).unwrap();
            let application = application.metadata_report(url).unwrap();
            application.parameter("metadata-type", "remote")
        };
        let consumer = application("consumer");
        let greeter = consumer.consumer().refer::<GreeterClient>().check(false).await?;
        let names = ["a", "b", "c", "d", "e"];
        let applications = names.map(application);
        let starts = applications.iter().map(|application| {
            let provider = application.provider().listen("127.0.0.1:0");
            provider.export(GreeterService::new(Polite)).start()
        });
        let providers = try_join_all(starts).await?;
        let mut expected: Vec<_> = providers
            .iter()
            .map(|provider| provider.address().to_string())
            .collect();
        expected.sort();
        let start = Instant::now();
        loop {
            let mut known = greeter.reference().addresses();
            known.sort();
            if known == expected {
                break;
            }
            ensure!(start.elapsed() < WAIT_TIMEOUT, "{known:?} instead of {expected:?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        ensure!(greeter.greet("Ada".into()).await? == "Hello Ada", "unexpected reply");
        Ok(())
    })
}

#[orana::service(interface = "com.example.redis.Greeter")]
trait Greeter {
    async fn greet(&self, name: String) -> orana::Result<String>;
}

struct Polite;

impl Greeter for Polite {
    async fn greet(&self, name: String) -> orana::Result<String> {
        Ok(format!("Hello {name}"))
    }
}

/// Foreign data in Redis is skipped with a reason, and the rest is listed.
#[tier(interop)]
fn invalid_data_is_skipped() {
    run_scenario("redis-junk", 0, |scenario| {
        let redis = RedisProcess::start(scenario, "redis")?;
        let distant_expiry = (i64::MAX / 8).to_string();
        let (huge, good) = ("x".repeat(1024 * 1024), provider(1, ""));
        let providers = key("providers");
        for (field, value) in [
            (good.as_str(), distant_expiry.as_str()),
            (&provider(2, ""), "soon"),
            (&provider(3, "&dynamic=false"), "never"),
            ("lock", &distant_expiry),
            (&huge, &distant_expiry),
            ("empty://0.0.0.0/com.example.redis.Greeter", &distant_expiry),
            (&provider(4, ""), "1"),
        ] {
            redis.request("HSET", [providers.as_str(), field, value])?;
        }
        redis.request("HSET", [providers.as_bytes(), b"\xff\xfe", distant_expiry.as_bytes()])?;
        redis.request("SET", [key("routers"), huge.clone()])?;
        redis.request("RPUSH", ["/dubbo/com.example.redis.Other/providers", "a list"])?;
        redis.request("SET", ["/dubbo/com.example.redis.Greeter/metadata", "not ours"])?;
        redis.request("SET", ["/dubbo/strange", "x"])?;
        let many: Vec<_> = (0..3000)
            .map(|nth| {
                cmd("HSET")
                    .arg(format!("/dubbo/com.example.redis.many.S{nth}/providers"))
                    .arg(format!("dubbo://127.0.0.1:9/com.example.redis.many.S{nth}"))
                    .arg(&distant_expiry)
                    .take()
            })
            .collect();
        redis.request_all(&many)?;

        let runtime = runtime()?;
        let _entered = runtime.enter();
        let backend = connect(&format!("redis://{}?{}", redis.address(), session()))?;
        let watching = runtime.block_on(backend.watch(&all_categories(SERVICE)?))?;
        let mut reader = SubscriptionReader::new(watching);
        ensure!(reader.ports() == [1, 3], "{:?}", reader.known);
        let skipped = reader.known.as_ref().context("a snapshot")?.skipped.clone();
        eprintln!("    skipped: {skipped:?}");
        ensure!(skipped.count == 6, "{skipped:?}");
        let first = skipped.first.context("a reason")?;
        ensure!(first.starts_with(&providers) && first.len() < 400, "{first}");

        // Unexpected messages on the channels.
        for channel in ["/dubbo/x/y/z", "/dubbo/", "/dubbo//providers", "/dubbo/none/providers"] {
            redis.request("PUBLISH", [channel, &huge])?;
        }
        redis.request("PUBLISH", [providers.as_bytes(), b"\xff unknown command"])?;
        redis.request("HSET", [providers.as_str(), &provider(5, ""), &distant_expiry])?;
        redis.request("PUBLISH", [providers.as_str(), "register"])?;
        reader.wait_for_providers(&runtime, &[1, 3, 5], WAIT_TIMEOUT)?;
        // The key gets another type, and later the right one again.
        redis.request("DEL", [providers.as_str()])?;
        redis.request("SET", [providers.as_str(), "no hash"])?;
        redis.request("PUBLISH", [providers.as_str(), "register"])?;
        reader.wait_for_providers(&runtime, &[], WAIT_TIMEOUT)?;
        redis.request("DEL", [providers.as_str()])?;
        redis.request("HSET", [providers.as_str(), &provider(6, ""), &distant_expiry])?;
        redis.request("PUBLISH", [providers.as_str(), "register"])?;
        reader.wait_for_providers(&runtime, &[6], WAIT_TIMEOUT)?;

        // A lookup of all services returns everything that is valid.
        let all_services = all_services()?;
        let began = Instant::now();
        let all = runtime.block_on(backend.lookup(&all_services))?;
        eprintln!("    {} services were found in {:?}", all.len(), began.elapsed());
        let many = all
            .iter()
            .filter(|one| one.interface.starts_with("com.example.redis.many."))
            .count();
        ensure!(many == 3000, "{many}");
        ensure!(
            backend.connection_status().borrow().is_connected(),
            "{:?}",
            *backend.connection_status().borrow()
        );
        runtime.block_on(backend.close());
        Ok(())
    });
}

#[tier(interop)]
fn passwords_databases_and_groups_are_used_and_a_wrong_password_causes_no_retry_storm() {
    run_scenario("redis-password", 0, |scenario| {
        let redis = RedisProcess::start_with(
            scenario,
            "redis",
            "save \"\"\nrequirepass secret\nuser ann on >hers ~* &* +@all\n",
            Some("secret"),
        )?;
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let address = redis.address();
        for (login, database) in [
            ("password=secret", 0),
            ("password=secret&db.index=3", 3),
            ("username=ann&password=hers", 0),
            // Dubbo users must set `username`, but Dubbo only sends the password.
            ("username=root&password=secret", 0),
        ] {
            let url = format!("redis://{address}?group=a/b&{login}&{}", session());
            let backend = connect(&url)?;
            runtime.block_on(backend.register(&parse_url(&provider(1, ""))?))?;
            let place = format!("/a/b/{SERVICE}/providers");
            let found = redis.request_all(&[
                cmd("SELECT").arg(database.to_string()).take(),
                cmd("HLEN").arg(&place).take(),
            ])?;
            ensure!(found.last() == Some(&Value::Int(1)), "{login}: {found:?}");
            runtime.block_on(backend.close());
            let left = redis.request_all(&[
                cmd("SELECT").arg(database.to_string()).take(),
                cmd("EXISTS").arg(&place).take(),
            ])?;
            ensure!(left.last() == Some(&Value::Int(0)), "{login}: {left:?}");
        }
        for login in [
            "",
            "password=guess",
            "username=ann&password=guess",
            "password=secret&db.index=99",
        ] {
            let before = redis.info("total_connections_received")?;
            let backend = connect(&format!("redis://{address}?{login}&{}", session()))?;
            let error = runtime.block_on(backend.register(&parse_url(&provider(1, ""))?));
            let error = error.err().with_context(|| format!("`{login}` was accepted"))?;
            ensure!(error.kind() == RegistryErrorKind::Rejected, "{login}: {error}");
            ensure!(!error.to_string().contains("guess"), "{error}");
            thread::sleep(Duration::from_secs(1));
            ensure!(
                matches!(*backend.connection_status().borrow(), ConnectionStatus::Rejected { .. }),
                "{:?}",
                *backend.connection_status().borrow()
            );
            // Two of the connections are from this test.
            let connections = redis.info("total_connections_received")? - before;
            ensure!(connections < 5, "`{login}` made {connections} connections");
        }
        Ok(())
    });
}

/// A provider writes first and publishes then. A subscriber that reads in between must not hide the
/// change from older subscribers.
#[tier(interop)]
fn a_change_that_a_new_subscription_reads_also_reaches_older_ones() {
    run_scenario("redis-between", 0, |scenario| {
        let redis = RedisProcess::start(scenario, "redis")?;
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let backend = connect(&format!("redis://{}?{}", redis.address(), session()))?;
        let mut older = SubscriptionReader::new(runtime.block_on(backend.watch(&all_categories(SERVICE)?))?);
        let distant_expiry = (i64::MAX / 8).to_string();
        let ask = |category: &str| {
            let text = format!("consumer://127.0.0.1/{SERVICE}?category={category}&interface={SERVICE}");
            anyhow::Ok(ServiceQuery::from_url(&parse_url(&text)?)?)
        };
        let (providers, rules) = (ask("providers")?, ask("providers,routers")?);
        for port in 1..=2 {
            redis.request("HSET", [key("providers"), provider(port, ""), distant_expiry.clone()])?;
            // One new subscription, then two concurrent ones.
            let (one, other) = runtime.block_on(async {
                match port {
                    1 => (backend.watch(&providers).await, None),
                    _ => {
                        let (one, other) = tokio::join!(backend.watch(&providers), backend.watch(&rules));
                        (one, Some(other))
                    }
                }
            });
            one?;
            other.transpose()?;
            redis.request("PUBLISH", [key("providers"), "register".to_owned()])?;
            let all: Vec<u16> = (1..=port).collect();
            older.wait_for_providers(&runtime, &all, WAIT_TIMEOUT)?;
        }
        runtime.block_on(backend.close());
        Ok(())
    });
}

/// If the server returns without data, or another one replaces it, everything is registered again
/// before the backend reports a connection.
#[tier(interop)]
fn a_server_that_comes_back_empty_is_a_new_session() {
    run_scenario("redis-empty", 0, |scenario| {
        let mut redis = RedisProcess::start(scenario, "redis")?;
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let backend = connect(&format!("redis://{}?{}", redis.address(), session()))?;
        runtime.block_on(backend.register(&parse_url(&provider(1, ""))?))?;
        let mut reader = SubscriptionReader::new(runtime.block_on(backend.watch(&all_categories(SERVICE)?))?);
        let epoch = backend.connection_status().borrow().epoch().context("a session")?;
        redis.kill()?;
        redis.start()?;
        let mut link = backend.connection_status();
        let again = link.wait_for(|link| link.epoch().is_some_and(|now| now > epoch));
        runtime.block_on(async { tokio::time::timeout(WAIT_TIMEOUT, again).await })??;
        reader.wait_ended(&runtime)?;
        // A single deleted field does not count as data loss: it is written again, and the
        // subscriptions continue.
        for port in [1, 2] {
            runtime.block_on(backend.register(&parse_url(&provider(port, ""))?))?;
        }
        let mut reader = SubscriptionReader::new(runtime.block_on(backend.watch(&all_categories(SERVICE)?))?);
        let removal = [
            cmd("HDEL").arg(key("providers")).arg(provider(1, "")).take(),
            cmd("PUBLISH").arg(key("providers")).arg("unregister").take(),
        ];
        let gone = eventually(WAIT_TIMEOUT, || {
            redis.request_all(&removal)?;
            let gone = Instant::now();
            // The field may be written again before the subscriber reads.
            reader.wait_for_providers(&runtime, &[2], SESSION / 4)?;
            Ok(gone)
        })?;
        reader.wait_for_providers(&runtime, &[1, 2], SESSION / 2 + SLACK)?;
        eprintln!("    what was removed was there again after {:?}", gone.elapsed());
        // Renewals are not published. Others know the expiry.
        ensure!(redis.hash(&key("providers"))?.len() == 2);
        runtime.block_on(backend.close());
        Ok(())
    });
}

#[tier(interop)]
fn one_of_many_consoles_removes_long_expired_registrations() {
    run_scenario("redis-cleaner", 0, |scenario| {
        let redis = RedisProcess::start(scenario, "redis")?;
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let url = format!("redis://{}?{}", redis.address(), session());
        let mut consoles = Vec::new();
        for _ in 0..3 {
            let backend = connect(&url)?;
            let watching = runtime.block_on(backend.watch(&all_services()?))?;
            consoles.push((backend, watching));
        }
        let Value::Array(time) = redis.request("TIME", [""; 0])? else {
            anyhow::bail!("no time")
        };
        let Some(Value::BulkString(seconds)) = time.first() else {
            anyhow::bail!("no time")
        };
        let now: i64 = std::str::from_utf8(seconds)?.parse::<i64>()? * 1000;
        let started = Instant::now();
        let at = |seconds: i64| (now + seconds * 1000).to_string();
        // A provider with a slow clock writes expiries that are in the past here. It must not be
        // removed.
        for (port, more, expiry) in [
            (1, "", at(-60)),
            (2, "&dynamic=false", at(-60)),
            (3, "", at(60)),
            (4, "", "soon".to_owned()),
        ] {
            redis.request("HSET", [key("providers"), provider(port, more), expiry])?;
        }
        let slow = thread::scope(|scope| {
            let slow = scope.spawn(|| -> Result<()> {
                let wait_for_providers = Instant::now() + SESSION * 2;
                while Instant::now() < wait_for_providers {
                    // Three quarters of a session late.
                    let expiry = at(started.elapsed().as_secs() as i64 + 1);
                    redis.request("HSET", [key("providers"), provider(5, ""), expiry])?;
                    thread::sleep(SESSION / 2);
                    ensure!(
                        redis
                            .hash(&key("providers"))?
                            .iter()
                            .any(|(field, _)| *field == provider(5, ""))
                    );
                }
                Ok(())
            });
            slow.join().expect("no panic")
        });
        slow.context("the provider with the slow clock was removed")?;
        eventually(WAIT_TIMEOUT, || {
            let left = redis.hash(&key("providers"))?;
            ensure!(left.iter().all(|(field, _)| *field != provider(1, "")), "{left:?}");
            Ok(())
        })?;
        let mut left: Vec<_> = redis
            .hash(&key("providers"))?
            .into_iter()
            .map(|(field, _)| field)
            .collect();
        left.retain(|field| *field != provider(5, ""));
        left.sort_unstable();
        let mut stay = [provider(2, "&dynamic=false"), provider(3, ""), provider(4, "")];
        stay.sort_unstable();
        ensure!(left == stay, "{left:?}");
        // All three consoles tried to clean up. Together they did so once in half a session, as the
        // number of scans shows.
        let (tries, searches) = (redis.command_calls("set")?, redis.command_calls("scan")?);
        eprintln!("    {tries} tries to clean, {searches} searches, 3 of them first lists");
        ensure!(
            searches.saturating_sub(3) * 2 <= tries,
            "{searches} searches in {tries} tries"
        );
        // Below the root there is no key that Java would take for a service.
        ensure!(redis.request("KEYS", ["/dubbo/*"])? == Value::Array(vec![Value::BulkString(key("providers").into())]));
        for (backend, _watching) in &consoles {
            runtime.block_on(backend.close());
        }
        Ok(())
    });
}

/// The first reachable server is used, and an earlier one as soon as it is back.
#[tier(interop)]
fn failover_uses_the_next_server_and_replicate_registers_at_all_servers() {
    run_scenario("redis-several", 0, |scenario| {
        let (mut one, two) = (
            RedisProcess::start(scenario, "one")?,
            RedisProcess::start(scenario, "two")?,
        );
        let runtime = runtime()?;
        let _entered = runtime.enter();
        let several = |cluster| {
            connect(&format!(
                "redis://{}?backup={}&cluster={cluster}&reconnect.period=500&{}",
                one.address(),
                two.address(),
                session()
            ))
        };
        let failover = several("failover")?;
        let replicate = several("replicate")?;
        runtime.block_on(replicate.register(&parse_url(&provider(1, ""))?))?;
        runtime.block_on(replicate.register(&parse_url(&provider(2, "&dynamic=false"))?))?;
        runtime.block_on(failover.register(&parse_url(&provider(3, ""))?))?;
        ensure!(one.hash(&key("providers"))?.len() == 3);
        eventually(WAIT_TIMEOUT, || {
            ensure!(
                two.hash(&key("providers"))?.len() == 2,
                "{:?}",
                two.hash(&key("providers"))?
            );
            Ok(())
        })?;
        runtime.block_on(replicate.unregister(&parse_url(&provider(2, "&dynamic=false"))?))?;
        eventually(WAIT_TIMEOUT, || {
            ensure!(two.hash(&key("providers"))?.len() == 1);
            Ok(())
        })?;

        // A consumer that reads from the second server only sees the registrations there.
        let epoch = |backend: &Arc<dyn RegistryBackend>| backend.connection_status().borrow().epoch();
        let before = (epoch(&failover), epoch(&replicate));
        let mut reader = SubscriptionReader::new(runtime.block_on(replicate.watch(&all_categories(SERVICE)?))?);
        reader.wait_for_providers(&runtime, &[1, 3], WAIT_TIMEOUT)?;
        one.kill()?;
        eventually(WAIT_TIMEOUT, || {
            // The second server has none of the registrations of the first: a new session.
            ensure!(epoch(&failover) > before.0 && epoch(&failover).is_some());
            // The second server has all replicated registrations: the same session.
            ensure!(epoch(&replicate).is_some() && epoch(&replicate) == before.1);
            Ok(())
        })?;
        reader.wait_for_providers(&runtime, &[1], WAIT_TIMEOUT)?;
        runtime.block_on(failover.register(&parse_url(&provider(4, ""))?))?;
        reader.wait_for_providers(&runtime, &[1, 4], WAIT_TIMEOUT)?;

        // The first server returns without data and is used again.
        one.start()?;
        eventually(WAIT_TIMEOUT, || {
            let actual = one.hash(&key("providers"))?;
            ensure!(actual.iter().any(|(field, _)| *field == provider(1, "")), "{actual:?}");
            Ok(())
        })?;
        eventually(WAIT_TIMEOUT, || {
            ensure!(
                failover.connection_status().borrow().is_connected()
                    && replicate.connection_status().borrow().is_connected()
            );
            ensure!(
                one.info("connected_clients")? >= 4,
                "{}",
                one.info("connected_clients")?
            );
            Ok(())
        })?;
        runtime.block_on(replicate.close());
        runtime.block_on(failover.close());
        for redis in [&one, &two] {
            let left = redis.hash(&key("providers"))?;
            ensure!(left.iter().all(|(field, _)| *field != provider(1, "")), "{left:?}");
        }
        Ok(())
    });
}

#[tier(interop)]
fn unsupported_servers_are_rejected_with_a_clear_error() {
    let runtime = runtime().unwrap();
    let _entered = runtime.enter();
    // Other servers on this port are detected, and retries have a growing delay.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let (count, counted) = std::sync::mpsc::channel();
    thread::spawn(move || {
        use std::io::Write;
        for mut stream in listener.incoming().map_while(Result::ok) {
            let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n<html></html>");
            if count.send(()).is_err() {
                return;
            }
        }
    });
    let backend = connect(&format!("redis://{address}")).unwrap();
    let error = runtime
        .block_on(backend.register(&parse_url(&provider(1, "")).unwrap()))
        .unwrap_err();
    assert_eq!(error.kind(), RegistryErrorKind::Unreachable);
    assert!(error.to_string().contains("not a Redis server"), "{error}");
    thread::sleep(Duration::from_secs(2));
    let attempts = counted.try_iter().count();
    assert!(attempts < 12, "{attempts} attempts in two seconds");
}

/// The server under test for the contract suite.
struct ServerUnderTest {
    servers: Vec<SharedServer<RedisProcess>>,
    port: u16,
    parameters: String,
}

/// A client behind a proxy.
struct ProxiedClient {
    backend: Arc<dyn RegistryBackend>,
    proxy: TcpProxy,
}

impl RegistryUnderTest for ServerUnderTest {
    fn connect(&self, login: TestLogin) -> Result<Arc<dyn RegistryTestClient>, RegistryError> {
        let proxy = TcpProxy::new(self.port).expect("a proxy");
        let (user, group) = match login {
            TestLogin::Anonymous => ("", "dubbo"),
            TestLogin::Owner => ("ann:secret@", "owned"),
            TestLogin::WrongCredentials => ("ann:guess@", "owned"),
        };
        let backend = connect(&format!(
            "redis://{user}{}?group={group}&{}{}",
            proxy.address(),
            session(),
            self.parameters
        ))?;
        Ok(Arc::new(ProxiedClient { backend, proxy }))
    }

    fn supports(&self, _: TestCapability) -> bool {
        true
    }

    fn expiry_time(&self) -> Duration {
        SESSION + SLACK
    }

    fn recovery_time(&self) -> Duration {
        SESSION / 2 + SLACK
    }

    fn restart(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.servers.iter().try_for_each(SharedServer::restart)?;
            if self.servers.len() > 1 {
                for server in &self.servers {
                    let ready = tokio::task::block_in_place(|| server.with_server(RedisProcess::wait_for_cluster));
                    ready.map_err(|error| format!("{error:#}"))?;
                }
            }
            Ok(())
        })
    }

    /// Deletes all data while connections stay open.
    fn delete_all_data(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            for server in &self.servers {
                let wiped = server.with_server(|redis| redis.request("FLUSHALL", [""; 0]));
                wiped.map_err(|error| format!("{error:#}"))?;
            }
            Ok(())
        })
    }
}

impl RegistryTestClient for ProxiedClient {
    fn backend(&self) -> Arc<dyn RegistryBackend> {
        Arc::clone(&self.backend)
    }

    fn disconnect(&self) {
        self.proxy.cut();
    }

    fn reconnect(&self) {
        self.proxy.restore();
    }

    fn expire_session(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async {
            self.proxy.cut();
            tokio::time::sleep(SESSION + Duration::from_millis(100)).await;
            self.proxy.restore();
            Ok(())
        })
    }

    fn crash(&self) {
        self.proxy.cut();
    }
}

/// The state of a subscription.
pub(super) struct SubscriptionReader {
    watching: SnapshotReceiver,
    known: Option<ServiceSnapshot>,
}

impl SubscriptionReader {
    pub(super) fn new(watching: SnapshotReceiver) -> SubscriptionReader {
        let mut reader = SubscriptionReader { watching, known: None };
        reader.catch_up();
        reader
    }

    fn catch_up(&mut self) {
        while let Some(snapshot) = self.watching.try_recv() {
            self.apply(snapshot);
        }
    }

    fn apply(&mut self, snapshot: ServiceSnapshot) {
        match &mut self.known {
            Some(known) => known.merge(snapshot),
            None => self.known = Some(snapshot),
        }
    }

    fn ports(&self) -> Vec<u16> {
        let providers = self.known.as_ref().and_then(|known| known.get(Category::Providers));
        let urls = providers.into_iter().flat_map(|urls| urls.iter());
        let mut ports: Vec<_> = urls.filter_map(ServiceUrl::port).collect();
        ports.sort_unstable();
        ports
    }

    pub(super) fn wait_for_providers(&mut self, runtime: &Runtime, wanted: &[u16], timeout: Duration) -> Result<()> {
        let reached = async {
            while self.ports() != wanted {
                let next = self.watching.recv().await.context("the watch ended")?;
                self.apply(next);
            }
            Ok(())
        };
        let reached = runtime.block_on(async { tokio::time::timeout(timeout, reached).await });
        reached.with_context(|| format!("{:?} instead of {wanted:?} after {timeout:?}", self.ports()))?
    }

    fn wait_ended(&mut self, runtime: &Runtime) -> Result<()> {
        let ended = async { while self.watching.recv().await.is_some() {} };
        let ended = runtime.block_on(async { tokio::time::timeout(WAIT_TIMEOUT, ended).await });
        ended.context("the watch has not ended")
    }
}

pub(super) fn key(category: &str) -> String {
    format!("/dubbo/{SERVICE}/{category}")
}

pub(super) fn provider(port: u16, more: &str) -> String {
    parse_url(&format!("dubbo://127.0.0.1:{port}/{SERVICE}?interface={SERVICE}{more}"))
        .expect("a URL")
        .full_text()
}

pub(super) fn parse_url(text: &str) -> Result<ServiceUrl> {
    Ok(ServiceUrl::parse(text)?)
}

pub(super) fn all_categories(interface: &str) -> Result<ServiceQuery> {
    Ok(ServiceQuery::from_url(&parse_url(&format!(
        "admin://127.0.0.1/{interface}?category=*"
    ))?)?)
}

pub(super) fn all_services() -> Result<ServiceQuery> {
    Ok(ServiceQuery::from_url(&parse_url(
        "admin://127.0.0.1/*?category=*&classifier=*&enabled=*&group=*&interface=*&version=*",
    )?)?)
}

pub(super) fn session() -> String {
    format!("session={}", SESSION.as_millis())
}

pub(super) fn connect(url: &str) -> Result<Arc<dyn RegistryBackend>, RegistryError> {
    let row = BACKENDS
        .iter()
        .find(|row| row.scheme == "redis")
        .expect("the back-end is built in");
    (row.connect)(&ServiceUrl::parse(url).expect("a URL"))
}

pub(super) fn runtime() -> Result<Runtime> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build()
        .context("a runtime")
}

#[tier(interop)]
fn the_command_clean_removes_only_expired_entries() {
    run_scenario("redis-clean", 0, |scenario| {
        let (redis, key) = (RedisProcess::start(scenario, "redis")?, "/dubbo/a.B/providers");
        let entries = [
            ("dubbo://h:1/a.B", "1"),
            ("dubbo://h:2/a.B?dynamic=false", "1"),
            ("dubbo://h:3/a.B", "99999999999999"),
        ];
        redis.request_all(&entries.map(|(url, expiry)| cmd("HSET").arg(key).arg(url).arg(expiry).take()))?;
        let output = std::process::Command::new(orana_tests::host::paths::orana_binary()?)
            .args(["registry", "clean", &format!("redis://{}", redis.address())])
            .output()?;
        ensure!(
            output.stdout == b"removed h:1 from the providers of a.B\nexpired entries removed: 1\n",
            "{output:?}"
        );
        ensure!(redis.hash(key)?.len() == 2 && redis.command_calls("publish")? == 1);
        Ok(())
    });
}
