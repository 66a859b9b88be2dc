//! Peers that violate the protocol, and invalid registry entries, do not affect others: the example
//! consumer continues with the correct providers, and the example provider with the correct consumers.

use std::{
    io::Write,
    net::{Ipv4Addr, TcpStream},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Result, ensure};
use orana_tests::servers::health;
use orana_tests::{
    InteropProcess, TestScenario, TreeClient, run_scenario,
    sdk::{
        faulty_provider::{FaultyProvider, ProtocolFault},
        programs::BuiltBinary,
    },
    tier,
};

const SERVICE: &str = "org.example.peer.Greeter";
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

/// Number of calls, and the call after which the consumer should avoid every faulty provider. It trusts
/// a connection that replies to heartbeats for five seconds, and its calls are slow.
const CALLS: usize = 500;
const LEARNING_CALLS: usize = 300;

/// Maximum number of later calls to a faulty provider, which test whether it works again.
const MAX_LATER_CALLS: usize = 5;

#[tier(interop, upstream)]
fn a_consumer_avoids_faulty_providers() {
    run_scenario("sdk-impostors", 0, |scenario| {
        let registry = scenario.start_default_server()?;
        let tree = TreeClient::new(registry.address())?;
        let registry = format!("zookeeper://{}", registry.address());
        let _good = [
            provider(scenario, "good-1", &registry)?,
            provider(scenario, "good-2", &registry)?,
        ];
        // As old as the correct providers. Otherwise those would still warm up and get few calls.
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis();
        let mut faulty = Vec::new();
        for fault in ProtocolFault::ALL {
            let provider = fault.start_provider()?;
            // A retry would hide the result of the first attempt.
            let url = format!(
                "dubbo://{}/{SERVICE}?application=impostor&dubbo=2.0.2&interface={SERVICE}&methods=sayHello\
                 &retries=0&side=provider&timeout=200&timestamp={now}",
                provider.address
            );
            put(&tree, "providers", &encoded(&url))?;
            faulty.push(provider);
        }
        for invalid in [
            "no url at all",
            "%ZZ",
            "dubbo%3A%2F%2F",
            "magic%3A%2F%2F127.0.0.1%3A1%2Forg.example.peer.Greeter%3Fside%3Dprovider",
            &"x".repeat(900_000),
        ] {
            put(&tree, "providers", invalid)?;
        }
        put(
            &tree,
            "routers",
            &encoded(&format!("magic://0.0.0.0/{SERVICE}?category=routers&rule=who+knows")),
        )?;
        put(&tree, "configurators", "%%%")?;

        let consumer = BuiltBinary::example("consumer")?;
        let flags = format!("--registry {registry} --application victim --calls {CALLS} --rate 20");
        let mut consumer = scenario.start_program(&consumer, "consumer", &words(&flags))?;
        consumer.wait_for("READY", WAIT_TIMEOUT)?;
        let mut output = Vec::new();
        consumer.wait_until(WAIT_TIMEOUT, |line| {
            output.push(line.to_owned());
            number(line).filter(|number| *number >= LEARNING_CALLS)
        })?;
        let before: Vec<usize> = faulty.iter().map(FaultyProvider::calls).collect();
        output.extend(consumer.finish(WAIT_TIMEOUT)?);
        let greeted = output.iter().filter(|line| number(line).is_some()).count();
        let late = output
            .iter()
            .filter_map(|line| number(line))
            .filter(|number| *number > LEARNING_CALLS);
        let late = late.count();
        let log = consumer.log().text_from(0);
        eprintln!(
            "{greeted} of {CALLS} greeted, {late} of the last {}; {} lines, {} bytes of log",
            CALLS - LEARNING_CALLS,
            log.lines().count(),
            log.len()
        );
        ensure!(output.len() == greeted, "unexpected output: {output:?}");
        // The log mentions each faulty provider, but not for every call, and none keeps its share of
        // the calls.
        for (provider, before) in faulty.iter().zip(before) {
            let FaultyProvider { fault, address, .. } = provider;
            let mentions = log.lines().filter(|line| line.contains(&address.to_string())).count();
            let since = provider.calls() - before;
            eprintln!("{fault:?} at {address}: {mentions} lines, {before} calls, then {since}");
            ensure!(mentions > 0, "the log does not mention {fault:?} at {address}");
            ensure!(
                since <= MAX_LATER_CALLS,
                "{fault:?} was called {since} times after it should have been avoided"
            );
        }
        ensure!(
            CALLS - LEARNING_CALLS - late <= 2 * MAX_LATER_CALLS,
            "only {late} of the last {} calls were answered",
            CALLS - LEARNING_CALLS
        );
        ensure!(log.len() < 1 << 20, "{} bytes of log", log.len());
        Ok(())
    });
}

#[tier(interop, upstream)]
fn a_provider_tolerates_faulty_consumers() {
    run_scenario("sdk-bad-consumers", 0, |scenario| {
        let registry = scenario.start_default_server()?;
        let registry = format!("zookeeper://{}", registry.address());
        let (mut provider, port) = provider(scenario, "provider", &registry)?;
        let request = |length: u32, body: &[u8]| {
            let mut frame = vec![0xda, 0xbb, 0xc2, 0, 0, 0, 0, 0, 0, 0, 0, 7];
            frame.extend_from_slice(&length.to_be_bytes());
            frame.extend_from_slice(body);
            frame
        };
        let mut response = request(3, b"\x91\x01x");
        response[2] = 0x02;
        let mut strange = request(4, b"\x91\x01xx");
        strange[2] = 0xdf;
        let mut streams = Vec::new();
        for bytes in [
            b"GET / HTTP/1.1\r\n\r\n".repeat(5000),
            request(100, b"\x052.0.2"),
            request(i32::MAX.cast_unsigned(), &[b'x'; 65_536]),
            request(u32::MAX, &[b'x'; 65_536]),
            request(200, &[0xff; 200]),
            request(64, &[b'V'; 64]),
            response,
            strange,
            vec![0xda],
        ] {
            for _ in 0..20 {
                let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
                // The provider may have closed the connection already.
                let _ = stream.write_all(&bytes);
                streams.push(stream);
            }
        }
        let consumer = BuiltBinary::example("consumer")?;
        let flags = format!("--registry {registry} --application good --calls 60 --rate 20");
        let mut consumer = scenario.start_program(&consumer, "consumer", &words(&flags))?;
        let output = consumer.finish(WAIT_TIMEOUT)?;
        ensure!(
            output.iter().filter(|line| line.starts_with("Hello Rust ")).count() == 60,
            "{output:?}"
        );
        let peak = health::peak_mib(provider.process().id())?;
        let log = provider.log().length();
        eprintln!(
            "{} strange connections; peak {peak} MiB, {log} bytes of log",
            streams.len()
        );
        ensure!(peak < 100, "the provider took {peak} MiB");
        ensure!(log < 1 << 20, "{log} bytes of log");
        drop(streams);
        let status = provider.process().terminate(Duration::from_secs(20))?;
        ensure!(status.success(), "the provider ended with {status}");
        Ok(())
    });
}

fn provider(scenario: &TestScenario, name: &str, registry: &str) -> Result<(InteropProcess, u16)> {
    let port = scenario.reserve_port()?;
    let flags = format!("--registry {registry} --application {name} --port {port}");
    let mut provider = scenario.start_program(&BuiltBinary::example("provider")?, name, &words(&flags))?;
    provider.wait_for("READY", WAIT_TIMEOUT)?;
    Ok((provider, port))
}

/// The number of the call in a line.
fn number(line: &str) -> Option<usize> {
    line.strip_prefix("Hello Rust ")?.parse().ok()
}

fn put(tree: &TreeClient, category: &str, name: &str) -> Result<()> {
    tree.put(&format!("/dubbo/{SERVICE}/{category}/{name}"), "")
}

/// The name of a node: everything but letters and digits as `%XX`.
fn encoded(url: &str) -> String {
    let letter = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'.' | b'-' => char::from(byte).to_string(),
        other => format!("%{other:02X}"),
    };
    url.bytes().map(letter).collect()
}

fn words(text: &str) -> Vec<String> {
    text.split(' ').map(str::to_owned).collect()
}
