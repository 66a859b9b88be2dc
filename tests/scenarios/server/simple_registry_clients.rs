//! Our server as a `dubbo://` registry, tested with a client that the test controls step by step:
//! notifications, the effect of closed connections, and clients that misbehave.

use std::{
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use orana_tests::clients::registry_client::DubboRegistryClient;
use orana_tests::servers::health;
use orana_tests::{
    ServerProduct, ServerSetup, TestScenario, TestServer, TreeClient, run_scenario, scenario::eventually, tier,
};
use orana_wire::dubbo::JavaPackage::{self, Alibaba, Apache};

/// Limit until a change or the end of a connection is visible to all clients. Silent clients are
/// removed much later where a test distinguishes the two.
const REACTION_TIMEOUT: Duration = Duration::from_secs(6);
/// How long the test waits for an unexpected notification.
const SILENCE_PERIOD: Duration = Duration::from_millis(700);
const SERVICE: &str = "org.example.Shop";

struct RegistryServer {
    server: TestServer,
    port: u16,
}

impl RegistryServer {
    fn start(scenario: &TestScenario, settings: &[(&str, &str)]) -> Result<RegistryServer> {
        let port = scenario.reserve_port()?;
        let mut setup =
            ServerSetup::new(ServerProduct::Orana).setting(ServerProduct::Orana, "dubbo", &format!("127.0.0.1:{port}"));
        for (key, value) in settings {
            setup = setup.setting(ServerProduct::Orana, key, value);
        }
        let server = scenario.start_server(setup)?;
        Ok(RegistryServer { server, port })
    }

    fn client(&self, package: JavaPackage) -> Result<DubboRegistryClient> {
        DubboRegistryClient::connect(self.port, package)
    }

    fn tree(&self) -> Result<TreeClient> {
        TreeClient::new(self.server.address())
    }
}

fn provider(port: u16, more: &str) -> String {
    format!("dubbo://127.0.0.1:{port}/{SERVICE}?interface={SERVICE}&side=provider{more}")
}

fn consumer(more: &str) -> String {
    format!("consumer://127.0.0.1/{SERVICE}?interface={SERVICE}&category=providers,configurators,routers{more}")
}

fn directory(category: &str) -> String {
    format!("/dubbo/{SERVICE}/{category}")
}

#[tier(basic)]
fn notifications_have_complete_lists_and_explicitly_empty_ones() {
    run_scenario("simple-lists", 0, |scenario| {
        let registry = RegistryServer::start(scenario, &[])?;
        let (mut first, mut second) = (registry.client(Apache)?, registry.client(Alibaba)?);
        let mut watcher = registry.client(Alibaba)?;

        // The first notification precedes the response. It has an explicitly empty entry for each
        // category.
        watcher.subscribe(&consumer(""), 7)?;
        let received = watcher.next_notification(Duration::from_millis(1))?;
        let empty: Vec<_> = received
            .urls
            .iter()
            .map(|url| (url.protocol(), url.parameter("category")))
            .collect();
        let expected = ["providers", "configurators", "routers"].map(|name| (Some("empty"), Some(name)));
        ensure!(received.listener == 7 && empty == expected, "{received:?}");

        first.register(&provider(1, ""))?;
        ensure!(watcher.next_notification(REACTION_TIMEOUT)?.ports() == [1]);
        second.register(&provider(2, ""))?;
        let received = watcher.next_notification(REACTION_TIMEOUT)?;
        ensure!(received.ports() == [1, 2] && received.urls.len() == 4, "{received:?}");
        // No client here has subscribed to this group and version.
        second.register(&provider(3, "&group=g&version=2"))?;
        second.register(&provider(2, ""))?;
        ensure!(
            watcher.next_notification(SILENCE_PERIOD).is_err(),
            "a notification without a change"
        );
        ensure!(first.lookup(&consumer("&group=*&version=*"))?.len() == 3);
        ensure!(first.lookup(&consumer(""))?.len() == 2);

        // Changes through the ZooKeeper port are notified as well.
        let tree = registry.tree()?;
        let name = orana_core::ServiceUrl::parse(&provider(4, ""))?.to_node_name();
        let path = format!("{}/{name}", directory("providers"));
        tree.put(&path, "")?;
        ensure!(watcher.next_notification(REACTION_TIMEOUT)?.ports() == [1, 2, 4]);
        tree.delete(&path)?;
        ensure!(watcher.next_notification(REACTION_TIMEOUT)?.ports() == [1, 2]);
        ensure!(tree.children(&directory("providers"))?.len() == 3);
        ensure!(
            tree.owner(&format!(
                "{}/{}",
                directory("providers"),
                tree.children(&directory("providers"))?[0]
            ))?
            .is_some()
        );

        // The end of a connection removes its registrations, except persistent ones.
        let rule = format!("override://0.0.0.0/{SERVICE}?category=configurators&dynamic=false&timeout=9");
        second.register(&rule)?;
        watcher.wait_notification(REACTION_TIMEOUT, |received| {
            received.urls.iter().any(|url| url.protocol() == Some("override"))
        })?;
        let start = Instant::now();
        drop(second);
        let received = watcher.wait_notification(REACTION_TIMEOUT, |received| received.ports() == [1])?;
        eprintln!("the end of a connection was notified after {:?}", start.elapsed());
        ensure!(
            received.urls.iter().any(|url| url.protocol() == Some("override")),
            "{received:?}"
        );
        first.unregister(&provider(1, ""))?;
        watcher.wait_notification(REACTION_TIMEOUT, |received| received.ports().is_empty())?;
        first.unregister(&rule)?;
        watcher.wait_notification(REACTION_TIMEOUT, |received| received.urls.len() == 3)?;
        ensure!(tree.children(&directory("configurators"))?.is_empty());

        // No notifications after `unsubscribe`.
        watcher.unsubscribe(&consumer(""), 7)?;
        first.register(&provider(1, ""))?;
        ensure!(
            watcher.next_notification(SILENCE_PERIOD).is_err(),
            "a notification after `unsubscribe`"
        );
        // The registry never notifies that it has no members itself, because clients would believe it.
        let own = "org.apache.dubbo.registry.RegistryService";
        watcher.subscribe(&format!("consumer://127.0.0.1/{own}?interface={own}"), 8)?;
        ensure!(
            watcher.next_notification(SILENCE_PERIOD).is_err(),
            "a notification about the registry itself"
        );
        health::ensure_no_panic(registry.server.log())
    });
}

#[tier(basic)]
fn a_subscription_to_all_interfaces_gets_one_notification_for_each() {
    run_scenario("simple-all", 0, |scenario| {
        let registry = RegistryServer::start(scenario, &[])?;
        let mut client = registry.client(Apache)?;
        let shop = |n: u16| format!("dubbo://127.0.0.1:{n}/org.example.Shop{n}?side=provider");
        for n in 1..=50 {
            client.register(&shop(n))?;
        }
        let mut admin = registry.client(Apache)?;
        admin.subscribe(
            "admin://127.0.0.1?interface=*&group=*&version=*&category=*&enabled=*",
            1,
        )?;
        let mut seen = std::collections::BTreeSet::new();
        while seen.len() < 50 {
            let received = admin.next_notification(REACTION_TIMEOUT)?;
            let interfaces: std::collections::BTreeSet<_> = received
                .urls
                .iter()
                .filter_map(|url| url.interface().map(str::to_owned))
                .collect();
            ensure!(interfaces.len() == 1, "several interfaces in one list: {interfaces:?}");
            seen.extend(interfaces);
        }
        client.register(&shop(51))?;
        admin.wait_notification(REACTION_TIMEOUT, |received| received.ports() == [51])?;
        client.unregister(&shop(51))?;
        admin.wait_notification(REACTION_TIMEOUT, |received| {
            received
                .urls
                .iter()
                .all(|url| url.interface() == Some("org.example.Shop51"))
        })?;
        // A service whose node was deleted can be registered again.
        let tree = registry.tree()?;
        tree.delete("/dubbo/org.example.Shop51/providers")?;
        tree.delete("/dubbo/org.example.Shop51")?;
        thread::sleep(SILENCE_PERIOD);
        client.register(&shop(51))?;
        admin.wait_notification(REACTION_TIMEOUT, |received| received.ports() == [51])?;
        client.unregister(&shop(51))?;
        ensure!(admin.lookup("admin://127.0.0.1?interface=*&group=*&version=*")?.len() == 50);
        Ok(())
    });
}

#[tier(basic)]
fn a_url_that_two_connections_registered_stays_until_both_are_closed() {
    run_scenario("simple-twice", 0, |scenario| {
        let registry = RegistryServer::start(scenario, &[("dubbo-grace", "1s")])?;
        let tree = registry.tree()?;
        let (mut first, mut second) = (registry.client(Apache)?, registry.client(Apache)?);
        first.register(&provider(1, ""))?;
        second.register(&provider(1, ""))?;
        first.unregister(&provider(1, ""))?;
        ensure!(tree.children(&directory("providers"))?.len() == 1);
        first.register(&provider(1, ""))?;
        drop(first);
        // Longer than the grace period.
        thread::sleep(Duration::from_secs(2));
        ensure!(
            tree.children(&directory("providers"))?.len() == 1,
            "the URL was removed with the first connection"
        );
        let start = Instant::now();
        drop(second);
        eventually(REACTION_TIMEOUT, || {
            ensure!(
                tree.children(&directory("providers"))?.is_empty(),
                "the URL still exists"
            );
            Ok(())
        })?;
        ensure!(
            start.elapsed() >= Duration::from_secs(1),
            "removed after {:?}, before the end of the grace period",
            start.elapsed()
        );
        Ok(())
    });
}

#[tier(interop)]
fn thousands_of_registrations_survive_a_restart_and_get_new_owners() {
    const COUNT: u16 = 5_000;
    run_scenario("simple-restart", 0, |scenario| {
        let mut registry = RegistryServer::start(scenario, &[("dubbo-session-timeout", "8s")])?;
        let urls: Vec<String> = (1..=COUNT).map(|n| provider(n, "")).collect();
        let mut owner = registry.client(Apache)?;
        let start = Instant::now();
        owner.register_all(&urls)?;
        eprintln!("{COUNT} registrations in {:?}", start.elapsed());
        let count = |registry: &RegistryServer| -> Result<usize> {
            Ok(registry.tree()?.children(&directory("providers"))?.len())
        };
        ensure!(count(&registry)? == usize::from(COUNT));

        registry.server.kill()?;
        let up = registry.server.restart()?;
        let start = Instant::now();
        ensure!(
            count(&registry)? == usize::from(COUNT),
            "registrations were lost in the restart"
        );
        let mut watcher = registry.client(Alibaba)?;
        watcher.subscribe(&consumer(""), 1)?;
        ensure!(watcher.next_notification(REACTION_TIMEOUT)?.ports().len() == usize::from(COUNT));
        let mut owner = registry.client(Apache)?;
        owner.register_all(&urls)?;
        eprintln!("up after {up:?}, registered again {:?} later", start.elapsed());
        // The old lease expires without an effect.
        while start.elapsed() < Duration::from_secs(11) {
            // Both clients reply to heartbeats here.
            let _ = owner.next_notification(Duration::from_millis(100));
            let _ = watcher.next_notification(Duration::from_millis(100));
        }
        ensure!(
            count(&registry)? == usize::from(COUNT),
            "registrations were removed with the old lease"
        );
        let start = Instant::now();
        drop(owner);
        watcher.wait_notification(REACTION_TIMEOUT, |received| received.ports().is_empty())?;
        eprintln!("all of them gone {:?} after their connection", start.elapsed());
        ensure!(count(&registry)? == 0);
        health::ensure_no_panic(registry.server.log())
    });
}

#[tier(interop)]
fn a_stop_or_a_pause_of_the_server_removes_no_active_client() {
    run_scenario("simple-stop", 0, |scenario| {
        let mut registry = RegistryServer::start(scenario, &[("dubbo-session-timeout", "3s")])?;
        let mut owner = registry.client(Apache)?;
        owner.register(&provider(1, ""))?;
        let mut other = registry.client(Apache)?;
        other.register(&provider(2, ""))?;
        let names = |registry: &RegistryServer| registry.tree()?.children(&directory("providers"));

        // After the pause, all clients seem to have been silent.
        registry.server.process()?.pause()?;
        thread::sleep(Duration::from_secs(5));
        registry.server.process()?.resume()?;
        let start = Instant::now();
        while start.elapsed() < Duration::from_secs(4) {
            let _ = owner.next_notification(Duration::from_millis(100));
            let _ = other.next_notification(Duration::from_millis(100));
            ensure!(names(&registry)?.len() == 2, "a registration was lost in the pause");
        }
        owner.register(&provider(3, ""))?;

        let start = Instant::now();
        let status = registry.server.terminate()?;
        eprintln!("the server ended after {:?}", start.elapsed());
        ensure!(status.success(), "the server ended with {status}");
        // The server starts the timeout during its start.
        let start = Instant::now();
        registry.server.restart()?;
        ensure!(names(&registry)?.len() == 3, "a registration was lost in the restart");
        let mut owner = registry.client(Apache)?;
        owner.register(&provider(1, ""))?;
        owner.register(&provider(3, ""))?;
        // The registration of a client that does not return is kept until the timeout.
        while names(&registry)?.len() == 3 {
            ensure!(start.elapsed() < Duration::from_secs(15), "the URL is still registered");
            let _ = owner.next_notification(Duration::from_millis(100));
        }
        ensure!(
            start.elapsed() > Duration::from_secs(2),
            "gone after {:?}",
            start.elapsed()
        );
        ensure!(names(&registry)?.len() == 2);
        health::ensure_no_panic(registry.server.log())
    });
}

#[tier(interop)]
fn unresponsive_clients_and_clients_that_do_not_read_are_disconnected_without_effect_on_others() {
    run_scenario("simple-rude", 0, |scenario| {
        let settings = [("dubbo-session-timeout", "3s"), ("max-out-queue-bytes", "4096")];
        let mut registry = RegistryServer::start(scenario, &settings)?;
        let process = registry.server.process()?.id();
        let tree = registry.tree()?;
        let mut owner = registry.client(Apache)?;
        let long = "x".repeat(1000);
        let urls: Vec<String> = (1..=1000).map(|n| provider(n, &format!("&note={long}"))).collect();
        owner.register_all(&urls)?;

        // This client requests a megabyte many times and reads nothing.
        let mut slow = registry.client(Apache)?;
        for listener in 1..=200 {
            slow.send_request("subscribe", &consumer(""), Some(listener))?;
        }
        // This client registers and then sends nothing, like a blocked process.
        let mut silent = registry.client(Apache)?;
        let start = Instant::now();
        silent.register("dubbo://127.0.0.1:1/org.example.Silent")?;
        let registered = || -> Result<usize> { Ok(tree.children("/dubbo/org.example.Silent/providers")?.len()) };
        ensure!(registered()? == 1);
        // These clients stay active.
        owner.register(&urls[0])?;
        let mut watcher = registry.client(Apache)?;
        watcher.subscribe(&consumer(""), 1)?;
        ensure!(watcher.next_notification(REACTION_TIMEOUT)?.ports().len() == 1000);
        while registered()? == 1 {
            ensure!(
                start.elapsed() < Duration::from_secs(15),
                "the silent client is still registered"
            );
            // Both clients stay active and must not be removed.
            owner.register(&urls[0])?;
            let _ = watcher.next_notification(Duration::from_millis(100));
        }
        eprintln!("the silent client was removed after {:?}", start.elapsed());
        ensure!(
            start.elapsed() > Duration::from_secs(2),
            "too early: {:?}",
            start.elapsed()
        );
        owner.unregister(&urls[999])?;
        watcher.wait_notification(REACTION_TIMEOUT, |received| received.ports().len() == 999)?;
        let peak = health::peak_mib(process)?;
        eprintln!("the server used {peak} MiB");
        ensure!(peak < 256, "the server used {peak} MiB");
        health::wait_for_line(registry.server.log(), 0, &["does not read"], REACTION_TIMEOUT)?;
        drop(slow);
        health::ensure_no_panic(registry.server.log())
    });
}

#[tier(basic)]
fn limits_are_named_in_errors_and_bad_requests_get_a_response() {
    run_scenario("simple-limits", 0, |scenario| {
        let settings = [("dubbo-max-urls", "2")];
        let mut registry = RegistryServer::start(scenario, &settings)?;
        let mut client = registry.client(Apache)?;
        let rejection = |result: Result<()>| result.err().map(|error| error.to_string()).unwrap_or_default();
        client.register(&provider(1, ""))?;
        client.register(&provider(2, ""))?;
        client.register(&provider(1, ""))?;
        let received = rejection(client.register(&provider(3, "")));
        ensure!(received.contains("dubbo-max-urls"), "{received}");
        client.unregister(&provider(1, ""))?;
        client.register(&provider(3, ""))?;
        client.subscribe(&consumer("&group=a"), 1)?;
        client.subscribe(&consumer("&group=b"), 2)?;
        let received = rejection(client.subscribe(&consumer("&group=c"), 3));
        ensure!(received.contains("callbacks"), "{received}");
        client.unsubscribe(&consumer("&group=a"), 1)?;
        client.subscribe(&consumer("&group=c"), 3)?;

        for (url, word) in [
            ("dubbo://127.0.0.1:1", "interface"),
            ("dubbo://127.0.0.1:1/*", "interface"),
            ("dubbo://127.0.0.1:1/a.B?category=a/b", "category"),
        ] {
            let received = rejection(client.register(url));
            ensure!(received.contains(word), "{url}: {received}");
        }
        let long = format!("dubbo://127.0.0.1:1/a.B?note={}", "x".repeat(100_000));
        let received = rejection(client.register(&long));
        ensure!(received.contains("bytes"), "{received}");
        for odd in [
            "dubbo://h:1/a.B$C",
            "dubbo://h:1/a.B%25?x=1 2",
            "dubbo://h:1/中.文?名=值:1",
            "dubbo://h:1/..",
            "dubbo://h:1/a/b",
        ] {
            let mut fresh = registry.client(Alibaba)?;
            // The request may be rejected, but there must be a response.
            let taken = rejection(fresh.register(odd));
            let found = fresh.lookup(&odd.replace("dubbo://", "consumer://"))?.len();
            ensure!(
                taken.is_empty() == (found == 1),
                "{odd}: `{taken}`, and {found} are found"
            );
        }

        // Malformed data only closes its own connection.
        let noise: [&[u8]; 5] = [
            b"GET / HTTP/1.1\r\n\r\n",
            &[0xff; 4096],
            b"\xda\xbb\xc2\0\0\0\0\0\0\0\0\x01\xff\xff\xff\xff",
            b"\xda\xbb\xc2\0\0\0\0\0\0\0\0\x01\0\0\0\x04\x01\x02\x03\x04",
            b"\xda\xbb\x02\x14\0\0\0\0\0\0\0\x01\0\0\0\x01\x92",
        ];
        for bytes in noise {
            let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, registry.port))?;
            stream.write_all(bytes)?;
            stream.set_read_timeout(Some(Duration::from_millis(300)))?;
            let _ = stream.read(&mut [0; 1024]);
        }
        let mut random = 1u64;
        for length in 1..200usize {
            let mut bytes = b"\xda\xbb\xc2\0\0\0\0\0\0\0\0\x01\0\0".to_vec();
            bytes.extend(u16::try_from(length)?.to_be_bytes());
            bytes.extend(
                b"\x052.0.20-org.apache.dubbo.registry.RegistryService"
                    .iter()
                    .take(length),
            );
            while bytes.len() < 16 + length {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                bytes.push((random >> 33) as u8);
            }
            TcpStream::connect((Ipv4Addr::LOCALHOST, registry.port))?.write_all(&bytes)?;
        }
        client.register(&provider(3, ""))?;
        health::ensure_healthy(&mut registry.server)
    });
}
