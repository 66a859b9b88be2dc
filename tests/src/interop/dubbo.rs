//! Dubbo applications as peers. Providers reply with their port. Consumers call at a steady rate
//! without retries, so that a test can see which provider replied and that no call was lost.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt, thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};

use crate::clients::tree::TreeClient;
use crate::interop::{
    interop_process::InteropProcess,
    program::{GoProgram, InteropProgram, JavaProgram},
};
use crate::scenario::{TestScenario, eventually};

/// The service that every provider exports.
pub const SERVICE: &str = "org.orana.interop.Greeter";

/// Limit for the start of an application while others start as well.
const START_TIMEOUT: Duration = Duration::from_secs(90);

/// Limit until a change in the registry affects calls. Dubbo delays lists by up to 5 s.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(60);

const MAIN: &str = "org.orana.interop.DubboApplication";
const JAVA_33: JavaProgram = JavaProgram {
    project: "dubbo33",
    main: MAIN,
    with_sources_of: &[],
};
const JAVA_27: JavaProgram = JavaProgram {
    project: "dubbo27",
    main: MAIN,
    with_sources_of: &["dubbo33"],
};
const GO: GoProgram = GoProgram { project: "dubbo" };

/// Release of Dubbo.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DubboRelease {
    /// Dubbo Java 3.3.6.
    Java33,
    /// Dubbo Java 2.7.23.
    Java27,
    /// dubbo-go 3.3.0.
    Go,
}

/// Configuration of an application before its start.
#[derive(Debug, Clone)]
pub struct DubboApplication<'a> {
    scenario: &'a TestScenario,
    program: &'a dyn InteropProgram,
    registry: String,
    options: Vec<String>,
}

/// A running provider.
#[derive(Debug)]
pub struct ProviderProcess {
    /// The process.
    pub peer: InteropProcess,
    /// The port of the service, which identifies the provider in replies.
    pub port: u16,
}

/// A running consumer.
#[derive(Debug)]
pub struct ConsumerProcess {
    /// The process.
    pub peer: InteropProcess,
    totals: ConsumerCalls,
}

/// Results of the calls of a consumer in a period.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConsumerCalls {
    /// Successful calls.
    pub ok: u64,
    /// Failed calls.
    pub failed: u64,
    /// Successful calls by the port of the provider.
    pub by: BTreeMap<u16, u64>,
}

impl DubboRelease {
    /// The program of an application.
    pub fn program(self) -> &'static dyn InteropProgram {
        match self {
            DubboRelease::Java33 => &JAVA_33,
            DubboRelease::Java27 => &JAVA_27,
            DubboRelease::Go => &GO,
        }
    }

    /// The number of JVM permits for one application.
    pub fn jvm_count(self) -> usize {
        usize::from(self != DubboRelease::Go)
    }
}

impl fmt::Display for DubboRelease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DubboRelease::Java33 => "java33",
            DubboRelease::Java27 => "java27",
            DubboRelease::Go => "go",
        })
    }
}

impl<'a> DubboApplication<'a> {
    /// An application with the default settings of the framework. Java applications register each
    /// interface.
    pub fn new(scenario: &'a TestScenario, dubbo: DubboRelease, registry: impl Into<String>) -> DubboApplication<'a> {
        DubboApplication::from_program(scenario, dubbo.program(), registry)
    }

    /// An application of any program that accepts the same arguments.
    pub fn from_program(
        scenario: &'a TestScenario,
        program: &'a dyn InteropProgram,
        registry: impl Into<String>,
    ) -> DubboApplication<'a> {
        DubboApplication {
            scenario,
            program,
            registry: registry.into(),
            options: Vec::new(),
        }
    }

    /// Adds an argument of the program, `key=value`.
    pub fn argument(mut self, argument: impl Into<String>) -> DubboApplication<'a> {
        self.options.push(argument.into());
        self
    }

    /// Without configuration and metadata center. Only then the given session timeout has an effect,
    /// because a Java application uses the timeout of the client that connects first.
    pub fn without_centers(self, session: Duration) -> DubboApplication<'a> {
        self.argument("centers=off")
            .argument(format!("session={}", session.as_millis()))
    }

    /// Starts a provider. Does not wait until it is ready, so that several can start concurrently.
    pub fn start_provider(&self, name: &str) -> Result<StartingProgram<ProviderProcess>> {
        self.start_provider_at(name, self.scenario.reserve_port()?)
    }

    /// Starts a provider on a given port, for instance that of a stopped one.
    pub fn start_provider_at(&self, name: &str, port: u16) -> Result<StartingProgram<ProviderProcess>> {
        let peer = self.start_program("provider", name, &[format!("port={port}")])?;
        Ok(StartingProgram(ProviderProcess { peer, port }))
    }

    /// Starts a consumer. It is ready once a call has succeeded.
    pub fn start_consumer(&self, name: &str) -> Result<StartingProgram<ConsumerProcess>> {
        Ok(StartingProgram(ConsumerProcess {
            peer: self.start_program("consumer", name, &[])?,
            totals: ConsumerCalls::default(),
        }))
    }

    fn start_program(&self, role: &str, name: &str, more: &[String]) -> Result<InteropProcess> {
        let mut arguments = vec![
            role.to_owned(),
            format!("registry={}", self.registry),
            format!("name={name}"),
        ];
        arguments.extend(self.options.iter().cloned());
        arguments.extend(more.iter().cloned());
        self.scenario.start_program(self.program, name, &arguments)
    }
}

/// An application that has been started and may not be ready.
#[derive(Debug)]
#[must_use]
pub struct StartingProgram<T>(T);

impl StartingProgram<ProviderProcess> {
    /// Waits until the framework reports the registration.
    pub fn ready(mut self) -> Result<ProviderProcess> {
        self.0.peer.wait_for("READY", START_TIMEOUT)?;
        Ok(self.0)
    }

    /// Waits until its log contains `why`, the reason of a failed start, and kills it.
    pub fn expect_failure(self, why: &str) -> Result<()> {
        let peer = &self.0.peer;
        let output = eventually(START_TIMEOUT, || {
            let output = peer.log().text_from(0);
            ensure!(
                output.contains(why),
                "the log of {} does not contain `{why}`",
                peer.name()
            );
            Ok(output)
        })?;
        ensure!(!output.contains("> READY"), "{} has started nevertheless", peer.name());
        Ok(())
    }
}

impl StartingProgram<ConsumerProcess> {
    /// Waits for its first reply.
    pub fn ready(mut self) -> Result<ConsumerProcess> {
        self.0.peer.wait_for("READY", START_TIMEOUT)?;
        Ok(self.0)
    }
}

impl ConsumerProcess {
    /// Calls since the last count, or since the consumer became ready.
    pub fn count(&mut self) -> Result<ConsumerCalls> {
        let calls = ConsumerCalls::parse(&self.peer.request("COUNT", "CALLS", Duration::from_secs(20))?)?;
        self.totals.add(&calls);
        Ok(calls)
    }

    /// All calls since the last call of this method, however often they were counted.
    pub fn take_totals(&mut self) -> Result<ConsumerCalls> {
        self.count()?;
        Ok(std::mem::take(&mut self.totals))
    }

    /// Calls during the next `period`.
    pub fn count_for(&mut self, period: Duration) -> Result<ConsumerCalls> {
        self.count()?;
        thread::sleep(period);
        self.count()
    }

    /// Makes each call take `time` at the provider.
    pub fn set_delay(&mut self, time: Duration) -> Result<()> {
        self.peer.send_line(&format!("DELAY {}", time.as_millis()))
    }

    /// Waits until `expected` holds for the calls of half a second, and returns them. Earlier calls may
    /// have failed.
    pub fn wait_until(
        &mut self,
        expectation: &str,
        expected: impl Fn(&ConsumerCalls) -> bool,
    ) -> Result<ConsumerCalls> {
        let start = Instant::now();
        loop {
            let calls = self.count_for(Duration::from_millis(500))?;
            if expected(&calls) {
                return Ok(calls);
            }
            if start.elapsed() > CHANGE_TIMEOUT {
                bail!(
                    "{}: {expectation}: not within {CHANGE_TIMEOUT:?}; last: {calls}",
                    self.peer.name()
                );
            }
        }
    }

    /// Waits until exactly these providers reply and no call fails.
    pub fn wait_answered_by(&mut self, ports: &[u16]) -> Result<ConsumerCalls> {
        let wanted = ports.iter().copied().collect::<BTreeSet<_>>();
        self.wait_until(&format!("replies from exactly {wanted:?}"), |calls| {
            calls.failed == 0 && calls.by.keys().copied().collect::<BTreeSet<_>>() == wanted
        })
    }

    /// Takes the totals. Fails if a call failed or if there was no call.
    pub fn ensure_no_failures(&mut self) -> Result<ConsumerCalls> {
        let calls = self.take_totals()?;
        ensure!(calls.ok > 0, "{} has made no call", self.peer.name());
        ensure!(
            calls.failed == 0,
            "{}: calls failed: {calls}\n{}",
            self.peer.name(),
            self.peer.log().tail(40)
        );
        Ok(calls)
    }
}

impl ConsumerCalls {
    fn parse(line: &str) -> Result<ConsumerCalls> {
        let mut calls = ConsumerCalls::default();
        for word in line.split_whitespace() {
            let (key, value) = word
                .split_once('=')
                .with_context(|| format!("`{line}` is not a count"))?;
            let value = value.parse()?;
            match key {
                "ok" => calls.ok = value,
                "failed" => calls.failed = value,
                port => drop(calls.by.insert(port.parse()?, value)),
            }
        }
        Ok(calls)
    }

    fn add(&mut self, other: &ConsumerCalls) {
        self.ok += other.ok;
        self.failed += other.failed;
        for (port, count) in &other.by {
            *self.by.entry(*port).or_default() += count;
        }
    }
}

impl fmt::Display for ConsumerCalls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} succeeded, {} failed, by port {:?}",
            self.ok, self.failed, self.by
        )
    }
}

/// The ports of the registered providers of the service in the tree.
pub fn registered_ports(tree: &TreeClient) -> Result<Vec<u16>> {
    let mut ports = Vec::new();
    for name in tree.children(&format!("/dubbo/{SERVICE}/providers"))? {
        let port = name
            .strip_prefix("dubbo%3A%2F%2F127.0.0.1%3A")
            .and_then(|rest| rest.split_once("%2F"));
        let (port, _) = port.with_context(|| format!("`{name}` is not a provider of dubbo on 127.0.0.1"))?;
        ports.push(port.parse()?);
    }
    ports.sort_unstable();
    Ok(ports)
}

/// The ports of the registered instances of an application in the tree.
pub fn instance_ports(tree: &TreeClient, application: &str) -> Result<Vec<u16>> {
    let names = tree.children(&format!("/services/{application}"))?;
    let ports = names.iter().map(|name| {
        let (_, port) = name
            .split_once(':')
            .with_context(|| format!("`{name}` is not an instance"))?;
        // The name of a remote instance ends with its site.
        Ok(port.split_once('@').map_or(port, |(port, _)| port).parse()?)
    });
    let mut ports = ports.collect::<Result<Vec<u16>>>()?;
    ports.sort_unstable();
    Ok(ports)
}

/// Waits until exactly these providers are registered. Returns the elapsed time.
pub fn wait_registered(tree: &TreeClient, ports: &[u16], timeout: Duration) -> Result<Duration> {
    let start = Instant::now();
    let mut wanted = ports.to_vec();
    wanted.sort_unstable();
    eventually(timeout, || {
        let actual = registered_ports(tree)?;
        ensure!(actual == wanted, "{actual:?} are registered instead of {wanted:?}");
        Ok(())
    })?;
    Ok(start.elapsed())
}
