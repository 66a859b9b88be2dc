//! Runs a peer program that has many scenarios in one process. Receives the result of each scenario,
//! and on request disconnects a proxy or restarts the server.
//! `tests/interop/java/stage/src/orana/stage/ScenarioRunner.java` defines the protocol, which the Go and Python
//! programs use as well.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};

use crate::faults::tcp_proxy::TcpProxy;
use crate::interop::program::InteropProgram;
use crate::scenario::TestScenario;
use crate::servers::{test_cluster::TestCluster, test_server::ServerSetup};

/// A peer program and its expected result.
pub struct InteropSuite<'a> {
    /// The program. Its arguments are the addresses of the servers and the name of the product.
    pub program: &'a dyn InteropProgram,
    /// The number of scenarios. A missing scenario is a failure.
    pub scenarios: usize,
    /// Limit for all scenarios together.
    pub timeout: Duration,
}

/// The state of a run.
struct SuiteRun {
    cluster: TestCluster,
    proxies: HashMap<String, TcpProxy>,
    played: usize,
    failures: Vec<String>,
}

impl InteropSuite<'_> {
    /// Starts a server and the program, and runs all scenarios. Fails with the message of each failed
    /// scenario.
    pub fn run(&self, scenario: &TestScenario, setup: ServerSetup) -> Result<()> {
        self.run_with(scenario, TestCluster::of_one(scenario.start_server(setup)?))
    }

    /// Like [`InteropSuite::run`], with running servers.
    pub fn run_with(&self, scenario: &TestScenario, mut cluster: TestCluster) -> Result<()> {
        let arguments = [cluster.addresses().join(","), cluster.server(0).product().to_string()];
        let mut performance = SuiteRun {
            cluster,
            proxies: HashMap::new(),
            played: 0,
            failures: Vec::new(),
        };
        let mut peer = scenario.start_program(self.program, "peer", &arguments)?;
        let deadline = Instant::now() + self.timeout;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            let line = peer
                .wait_until(left, |line| {
                    line.split_once(' ')
                        .map(|(word, rest)| (word.to_owned(), rest.to_owned()))
                })
                .with_context(|| {
                    format!(
                        "after {} scenarios; {}",
                        performance.played,
                        performance.failures.join("; ")
                    )
                })?;
            match (line.0.as_str(), line.1) {
                ("SCENARIO", outcome) => performance.record_outcome(&outcome),
                ("ASK", question) => {
                    let (number, question) = question.split_once(' ').context("a numbered request")?;
                    let response = performance.handle_request(question)?;
                    peer.send_line(&format!("{number} {response}"))?;
                }
                ("SCENARIOS", count) => return performance.check(self.scenarios, &count),
                _ => {}
            }
        }
    }
}

impl SuiteRun {
    fn record_outcome(&mut self, outcome: &str) {
        self.played += 1;
        eprintln!("    {outcome}");
        if !outcome.contains(" ok ") || outcome.contains(" failed ") {
            self.failures.push(outcome.to_owned());
        }
    }

    fn handle_request(&mut self, question: &str) -> Result<String> {
        let (verb, about) = question.split_once(' ').unwrap_or((question, ""));
        match verb {
            "wire" => {
                // Each one leads to another member.
                let ports = self.cluster.ports();
                let proxy = TcpProxy::new(ports[self.proxies.len() % ports.len()].number)?;
                let address = proxy.address().to_string();
                self.proxies.insert(address.clone(), proxy);
                return Ok(address);
            }
            "cut" => self.proxy(about)?.cut(),
            "restore" => self.proxy(about)?.restore(),
            "kill" => self.cluster.kill(&self.members(about)?)?,
            "stop" => {
                for member in self.members(about)? {
                    self.cluster.terminate(member)?;
                }
            }
            "start" => self.cluster.restart(&self.members(about)?)?,
            _ => bail!("unknown request `{question}`"),
        }
        Ok("done".to_owned())
    }

    /// The member with the given number, or all.
    fn members(&self, number: &str) -> Result<Vec<usize>> {
        match number {
            "" => Ok((0..self.cluster.ports().len()).collect()),
            number => Ok(vec![number.parse()?]),
        }
    }

    fn proxy(&self, address: &str) -> Result<&TcpProxy> {
        self.proxies
            .get(address)
            .with_context(|| format!("no proxy at {address}"))
    }

    fn check(&self, expected: usize, output: &str) -> Result<()> {
        ensure!(
            self.failures.is_empty(),
            "{} of {} scenarios failed:\n  {}",
            self.failures.len(),
            self.played,
            self.failures.join("\n  ")
        );
        ensure!(
            self.played == expected && output.trim() == expected.to_string(),
            "{expected} scenarios expected, {} were run, the program reports {output}",
            self.played
        );
        Ok(())
    }
}
